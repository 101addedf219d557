/* Like exactly_once.c, but a pool of threads processes the records of each transaction, in any order.
 *
 *     exactly_once_pool BOOTSTRAP INPUT OUTPUT TRANSACTIONAL_ID [KEY=VALUE...]
 *
 * Instances share the input's partitions.  Give each its own id, and the same one after a restart.  The
 * further arguments are client settings, such as group.protocol=consumer. */
#include <penstock/penstock.h>

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define WORKERS        4
#define QUEUE_SIZE     100
#define TRANSACTION_MS 500

static struct pst_consumer *consumer;
static struct pst_producer *producer;
static const char *output;
static struct pst_error error; /* of the main thread */
static _Atomic bool stopping;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static const struct pst_message *queue[QUEUE_SIZE]; /* NULL ends a worker */
static size_t added, taken;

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
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
    return message;
}

/* A worker marks every record, as done or as failed, because a commit and an abort both wait for that. */
static void *work(void *arg)
{
    const struct pst_message *message;

    while ((message = take_job()) != NULL) {
        struct pst_record record = PST_RECORD_INIT;
        struct pst_error why;

        record.topic = output;
        record.key = message->key;
        record.key_bytes = message->key_bytes;
        record.value = message->value;
        record.value_bytes = message->value_bytes;
        if (pst_produce(producer, &record, NULL, &why) == PST_ERR_NONE) {
            pst_consumer_mark(consumer, message, NULL);
        } else {
            fprintf(stderr, "%s\n", why.text);
            pst_consumer_mark_failed(consumer, message, NULL);
        }
        pst_message_release(message);
    }
    return arg;
}

/* Exiting is safe at any point: the next owner of the partitions repeats the open transaction. */
static void check(pst_err_t code)
{
    if (code != PST_ERR_NONE) {
        fprintf(stderr, "%s\n", error.text);
        _exit(1);
    }
}

/* Prints an error and pauses, so that the caller can try again. */
static bool has_failed(pst_err_t code)
{
    if (code == PST_ERR_NONE)
        return false;
    if (pst_err_is_fatal(code) || stopping)
        check(code);
    fprintf(stderr, "%s\n", error.text);
    sleep(1);
    return true;
}

static int64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void hand_out_records(int64_t until_ms)
{
    for (int64_t left_ms; (left_ms = until_ms - now_ms()) > 0;) {
        struct pst_message message;
        const struct pst_message *kept;
        pst_err_t code = pst_consumer_poll(consumer, left_ms, &message, &error);

        if (code == PST_ERR_TIMED_OUT || has_failed(code))
            return;
        check(pst_consumer_keep(consumer, &message, &kept, &error));
        add_job(kept);
    }
}

static void run_transaction(void)
{
    pst_err_t code;

    check(pst_transaction_begin(producer, &error));
    hand_out_records(now_ms() + TRANSACTION_MS);
    do
        code = pst_transaction_commit_consumed(producer, consumer, 30000, &error);
    while (pst_err_is_retriable(code) && has_failed(code));
    if (code == PST_ERR_REVOKED) /* a member has joined or left */
        fprintf(stderr, "%s\n", error.text);
    else if (!has_failed(code))
        return;
    while (has_failed(pst_transaction_abort_and_rewind(producer, consumer, 30000, &error)))
        continue;
}

static struct pst_client *open_client(int argc, char **argv)
{
    struct pst_config *config = pst_config_new();
    struct pst_client *client;

    check(pst_config_set(config, "bootstrap.servers", argv[1], &error));
    check(pst_config_set(config, "transactional.id", argv[4], &error));
    check(pst_config_set(config, "group.id", "exactly-once-pool", &error));
    check(pst_config_set(config, "enable.auto.commit", "false", &error));
    check(pst_config_set(config, "enable.auto.offset.store", "false", &error));
    for (int i = 5; i < argc; i++) {
        char *equals = strchr(argv[i], '=');

        if (equals != NULL)
            *equals = '\0';
        check(pst_config_set(config, argv[i], equals != NULL ? equals + 1 : "", &error));
    }
    check(pst_client_new(config, &client, &error));
    pst_config_free(config);
    return client;
}

static void on_signal(int number)
{
    (void)number;
    stopping = true;
}

int main(int argc, char **argv)
{
    pthread_t workers[WORKERS];
    struct pst_client *client;
    const char *input;

    if (argc < 5) {
        fprintf(stderr, "usage: %s BOOTSTRAP INPUT OUTPUT TRANSACTIONAL_ID [KEY=VALUE...]\n", argv[0]);
        return 2;
    }
    input = argv[2];
    output = argv[3];
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    client = open_client(argc, argv);
    check(pst_producer_new(client, NULL, NULL, &producer, &error));
    while (has_failed(pst_transactions_init(producer, 30000, &error)))
        continue;
    check(pst_consumer_new(client, &consumer, &error));
    check(pst_consumer_subscribe(consumer, &input, 1, NULL, NULL, &error));
    for (int i = 0; i < WORKERS; i++) {
        if (pthread_create(&workers[i], NULL, work, NULL) != 0) {
            fprintf(stderr, "cannot start the workers\n");
            return 1;
        }
    }
    while (!stopping)
        run_transaction();

    for (int i = 0; i < WORKERS; i++)
        add_job(NULL);
    for (int i = 0; i < WORKERS; i++)
        pthread_join(workers[i], NULL);
    pst_consumer_free(consumer);
    pst_producer_free(producer);
    pst_client_free(client);
    return 0;
}
