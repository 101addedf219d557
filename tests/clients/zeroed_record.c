/* Sends a zero-initialised record and a record dated 1970. For each delivery, prints the timestamp and
 * whether the library's thread blocks SIGTERM, which an application that uses sigwait relies on. */
#include <penstock/penstock.h>
#include <signal.h>
#include <stdio.h>

static void print_delivery(const struct pst_delivery *delivery, void *arg)
{
    sigset_t blocked;

    (void)arg;
    pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    printf("%lld %d\n", (long long)delivery->timestamp_ms, sigismember(&blocked, SIGTERM));
}

int main(int argc, char **argv)
{
    const struct pst_record zeroed = {.topic = "zeroed"};
    const struct pst_record old = {.topic = "zeroed", .timestamp_ms = PST_TIMESTAMP_EPOCH};
    struct pst_config *config = pst_config_new();
    struct pst_client *client = NULL;
    struct pst_producer *producer = NULL;
    struct pst_error error = {0};

    if (argc != 2 || pst_config_set(config, "bootstrap.servers", argv[1], &error) ||
        pst_client_new(config, &client, &error) ||
        pst_producer_new(client, print_delivery, NULL, &producer, &error) ||
        pst_produce(producer, &zeroed, NULL, &error) || pst_produce(producer, &old, NULL, &error) ||
        pst_producer_flush(producer, 60000, &error))
        fprintf(stderr, "%s\n", error.text);
    pst_producer_free(producer);
    pst_client_free(client);
    pst_config_free(config);
    return error.code != 0;
}
