/* A group member in the application's own event loop, which needs no timer.  It prints each record, until
 * SIGINT or SIGTERM stops it. */
#include <penstock/penstock.h>

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/signalfd.h>

#define POLLS_PER_TURN 1000 /* a backlog must not starve the loop's other descriptors */

/* The descriptor stays readable until a poll times out.  Returns a fatal error, or 0. */
static pst_err_t on_readable(struct pst_consumer *consumer, struct pst_error *error)
{
    pst_err_t code = PST_ERR_NONE;

    for (int i = 0; i < POLLS_PER_TURN && code != PST_ERR_TIMED_OUT; i++) {
        struct pst_message message;

        code = pst_consumer_poll(consumer, 0, &message, error);
        if (code == PST_ERR_NONE) {
            printf("%.*s\n", (int)message.value_bytes,
                   message.value != NULL ? (const char *)message.value : "");
            fflush(stdout); /* the next poll counts the record as done */
        } else if (pst_err_is_fatal(code)) {
            return code;
        } else if (code != PST_ERR_TIMED_OUT) {
            fprintf(stderr, "%s\n", error->text);
        }
    }
    return PST_ERR_NONE;
}

static int open_stop_signals(void)
{
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    return signalfd(-1, &signals, SFD_CLOEXEC);
}

static pst_err_t run_loop(struct pst_consumer *consumer, struct pst_error *error)
{
    struct pollfd fds[] = {{.fd = open_stop_signals(), .events = POLLIN}, {.events = POLLIN}};
    pst_err_t code = pst_consumer_fd(consumer, &fds[1].fd, error);

    while (code == PST_ERR_NONE && fds[0].revents == 0) {
        if (fds[0].fd < 0 || (poll(fds, 2, -1) < 0 && errno != EINTR)) {
            *error = (struct pst_error){PST_ERR_SYSTEM, "cannot wait for the descriptors"};
            return error->code;
        }
        if (fds[1].revents != 0)
            code = on_readable(consumer, error);
    }
    return code;
}

static void log_event(const struct pst_event *event, void *arg)
{
    (void)arg;
    fprintf(stderr, "%s: %s\n", pst_event_name(event->type), event->text);
}

int main(int argc, char **argv)
{
    struct pst_consumer *consumer = NULL;
    struct pst_client *client = NULL;
    struct pst_config *config;
    struct pst_error error;
    const char *topic;
    bool failed;

    if (argc != 4) {
        fprintf(stderr, "usage: event_loop BOOTSTRAP TOPIC GROUP\n");
        return 2;
    }
    topic = argv[2];
    config = pst_config_new();
    pst_config_on_event(config, log_event, NULL);
    failed = pst_config_set(config, "bootstrap.servers", argv[1], &error) ||
             pst_config_set(config, "group.id", argv[3], &error) || pst_client_new(config, &client, &error) ||
             pst_consumer_new(client, &consumer, &error) ||
             pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error) || run_loop(consumer, &error) ||
             pst_consumer_close(consumer, 30000, &error);
    if (failed)
        fprintf(stderr, "%s\n", error.text);
    pst_consumer_free(consumer);
    pst_client_free(client);
    pst_config_free(config);
    return failed;
}
