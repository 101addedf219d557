/* A group member that hands its records to a pool of threads.  They finish in any order, and the consumer
 * commits only up to the first unfinished record, so a crash loses nothing.  SIGINT or SIGTERM stops it. */
#include <penstock/penstock.h>

#include <pthread.h>
#include <signal.h>
#include <stdio.h>

#define WORKERS    4
#define QUEUE_SIZE 100

static struct pst_consumer *consumer;
static _Atomic bool stopping;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static const struct pst_message *queue[QUEUE_SIZE]; /* NULL ends a worker */
static size_t added, taken, finished;

static void add_job(const struct pst_message *message)
{
    pthread_mutex_lock(&lock);
    while (added - taken == QUEUE_SIZE)
        pthread_cond_wait(&changed, &lock);
    queue[added++ % QUEUE_SIZE] = message;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

static const struct pst_message *take_job(void)
{
    const struct pst_message *message;

    pthread_mutex_lock(&lock);
    while (taken == added)
        pthread_cond_wait(&changed, &lock);
    message = queue[taken++ % QUEUE_SIZE];
    pthread_mutex_unlock(&lock);
    return message;
}

static void *work(void *arg)
{
    const struct pst_message *message;

    while ((message = take_job()) != NULL) {
        printf("%.*s\n", (int)message->value_bytes,
               message->value != NULL ? (const char *)message->value : "");
        fflush(stdout);
        pst_consumer_mark(consumer, message, NULL);
        pst_message_release(message);
        pthread_mutex_lock(&lock);
        finished++;
        pthread_cond_broadcast(&changed);
        pthread_mutex_unlock(&lock);
    }
    return arg;
}

/* The consumer commits after this callback.  Without the wait, the next owner would repeat
 * unfinished jobs. */
static void on_rebalance(struct pst_consumer *member, enum pst_rebalance event,
                         const struct pst_partition_name *partitions, size_t count, void *arg)
{
    (void)member, (void)partitions, (void)count, (void)arg;
    pthread_mutex_lock(&lock);
    while (event != PST_REBALANCE_ASSIGNED && finished < added)
        pthread_cond_wait(&changed, &lock);
    pthread_mutex_unlock(&lock);
}

static pst_err_t hand_out_records(struct pst_error *error)
{
    while (!stopping) {
        struct pst_message message;
        const struct pst_message *kept;
        pst_err_t code = pst_consumer_poll(consumer, 200, &message, error);

        if (code == PST_ERR_NONE) {
            if (pst_consumer_keep(consumer, &message, &kept, error) != PST_ERR_NONE)
                return error->code;
            add_job(kept);
        } else if (pst_err_is_fatal(code)) {
            return code;
        } else if (code != PST_ERR_TIMED_OUT) {
            fprintf(stderr, "%s\n", error->text);
        }
    }
    return PST_ERR_NONE;
}

static bool run_pool(struct pst_error *error)
{
    pthread_t workers[WORKERS];
    int count = 0;
    bool ok;

    while (count < WORKERS && pthread_create(&workers[count], NULL, work, NULL) == 0)
        count++;
    *error = (struct pst_error){PST_ERR_SYSTEM, "cannot start the workers"};
    ok = count == WORKERS && hand_out_records(error) == PST_ERR_NONE;
    ok = pst_consumer_close(consumer, 30000, ok ? error : NULL) == PST_ERR_NONE && ok;
    for (int i = 0; i < count; i++)
        add_job(NULL);
    for (int i = 0; i < count; i++)
        pthread_join(workers[i], NULL);
    return ok;
}

static void log_event(const struct pst_event *event, void *arg)
{
    (void)arg;
    fprintf(stderr, "%s: %s\n", pst_event_name(event->type), event->text);
}

static void stop(int signal_number)
{
    (void)signal_number;
    stopping = true;
}

int main(int argc, char **argv)
{
    struct pst_client *client = NULL;
    struct pst_config *config;
    struct pst_error error;
    const char *topic;
    bool failed;

    if (argc != 4) {
        fprintf(stderr, "usage: worker_pool BOOTSTRAP TOPIC GROUP\n");
        return 2;
    }
    topic = argv[2];
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    config = pst_config_new();
    pst_config_on_event(config, log_event, NULL);
    failed = pst_config_set(config, "bootstrap.servers", argv[1], &error) ||
             pst_config_set(config, "group.id", argv[3], &error) ||
             pst_config_set(config, "enable.auto.offset.store", "false", &error) ||
             pst_client_new(config, &client, &error) || pst_consumer_new(client, &consumer, &error) ||
             pst_consumer_subscribe(consumer, &topic, 1, on_rebalance, NULL, &error) || !run_pool(&error);
    if (failed)
        fprintf(stderr, "%s\n", error.text);
    pst_consumer_free(consumer);
    pst_client_free(client);
    pst_config_free(config);
    return failed;
}
