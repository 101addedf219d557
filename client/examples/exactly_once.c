/* Copies the keys and values of one topic to another until SIGINT or SIGTERM.  A consumer with
 * isolation.level=read_committed sees each record once, even if this program is killed and started again.
 *
 *     exactly_once BOOTSTRAP INPUT OUTPUT TRANSACTIONAL_ID
 *
 * Instances share the input's partitions.  Give each its own id, and the same one after a restart. */
#include <penstock/penstock.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RECORDS_PER_TRANSACTION 500

static struct pst_consumer *consumer;
static struct pst_producer *producer;
static struct pst_error error;
static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    (void)number;
    stopping = 1;
}

static void check(pst_err_t code)
{
    if (code != PST_ERR_NONE) {
        fprintf(stderr, "%s\n", error.text);
        exit(1);
    }
}

/* Prints an error and pauses, so that the caller can try again.  Exiting is safe at any point. */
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

/* Copies records until the transaction is large enough, or the input pauses. */
static pst_err_t copy_records(const char *output)
{
    pst_err_t code = PST_ERR_NONE;

    for (int count = 0; count < RECORDS_PER_TRANSACTION && code == PST_ERR_NONE; count++) {
        struct pst_record record = PST_RECORD_INIT;
        struct pst_message message;

        code = pst_consumer_poll(consumer, count == 0 ? 200 : 0, &message, &error);
        if (code == PST_ERR_TIMED_OUT || has_failed(code))
            return PST_ERR_NONE;
        record.topic = output;
        record.key = message.key;
        record.key_bytes = message.key_bytes;
        record.value = message.value;
        record.value_bytes = message.value_bytes;
        code = pst_produce(producer, &record, NULL, &error);
    }
    return code;
}

static void run_transaction(const char *output)
{
    pst_err_t code;

    check(pst_transaction_begin(producer, &error));
    code = copy_records(output);
    if (code == PST_ERR_NONE) {
        do
            code = pst_transaction_commit_consumed(producer, consumer, 30000, &error);
        while (pst_err_is_retriable(code) && has_failed(code));
    }
    if (code == PST_ERR_REVOKED || has_failed(code))
        while (has_failed(pst_transaction_abort_and_rewind(producer, consumer, 30000, &error)))
            continue;
}

int main(int argc, char **argv)
{
    struct pst_config *config;
    struct pst_client *client;
    const char *input;

    if (argc != 5) {
        fprintf(stderr, "usage: %s BOOTSTRAP INPUT OUTPUT TRANSACTIONAL_ID\n", argv[0]);
        return 2;
    }
    input = argv[2];
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    config = pst_config_new();
    check(pst_config_set(config, "bootstrap.servers", argv[1], &error));
    check(pst_config_set(config, "transactional.id", argv[4], &error));
    check(pst_config_set(config, "group.id", "exactly-once", &error));
    check(pst_config_set(config, "group.instance.id", argv[4], &error)); /* a restart needs no rebalance */
    check(pst_config_set(config, "enable.auto.commit", "false", &error));
    check(pst_client_new(config, &client, &error));
    pst_config_free(config);

    check(pst_producer_new(client, NULL, NULL, &producer, &error));
    while (has_failed(pst_transactions_init(producer, 30000, &error)))
        continue;
    check(pst_consumer_new(client, &consumer, &error));
    check(pst_consumer_subscribe(consumer, &input, 1, NULL, NULL, &error));
    while (!stopping)
        run_transaction(argv[3]);

    pst_consumer_free(consumer);
    pst_producer_free(producer);
    pst_client_free(client);
    return 0;
}
