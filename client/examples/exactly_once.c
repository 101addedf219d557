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

static pst_err_t send_position_after(const struct pst_message *last)
{
    struct pst_commit position = PST_COMMIT_INIT;
    const struct pst_membership *group;
    pst_err_t code;

    position.topic = last->topic;
    position.partition = last->partition;
    position.offset = last->offset + 1;
    position.leader_epoch = last->leader_epoch;
    check(pst_consumer_membership(consumer, &group, &error));
    code = pst_transaction_send_offsets(producer, group, &position, 1, 30000, &error);
    pst_result_free(group);
    return code;
}

/* The messages are from one partition.  No poll, and so no rebalance, happens inside the transaction. */
static pst_err_t copy_in_transaction(const struct pst_message *messages, size_t count, const char *output)
{
    pst_err_t code = pst_transaction_begin(producer, &error);

    for (size_t i = 0; i < count && code == PST_ERR_NONE; i++) {
        struct pst_record record = PST_RECORD_INIT;

        record.topic = output;
        record.key = messages[i].key;
        record.key_bytes = messages[i].key_bytes;
        record.value = messages[i].value;
        record.value_bytes = messages[i].value_bytes;
        code = pst_produce(producer, &record, NULL, &error);
    }
    if (code == PST_ERR_NONE)
        code = send_position_after(&messages[count - 1]);
    if (code != PST_ERR_NONE)
        return code;
    do /* after these errors, only another commit can tell whether the first one succeeded */
        code = pst_transaction_commit(producer, 30000, &error);
    while ((pst_err_is_retriable(code) || code == PST_ERR_TLS || code == PST_ERR_AUTHENTICATION) &&
           has_failed(code));
    return code;
}

static void copy_next_records(const char *output)
{
    static struct pst_message messages[RECORDS_PER_TRANSACTION];
    size_t count;
    pst_err_t code =
        pst_consumer_poll_batch(consumer, 200, messages, RECORDS_PER_TRANSACTION, &count, &error);

    if (code == PST_ERR_TIMED_OUT || has_failed(code))
        return;
    if (has_failed(copy_in_transaction(messages, count, output))) {
        while (has_failed(pst_transaction_abort(producer, 30000, &error)))
            continue;
        check(pst_consumer_seek(consumer, messages[0].topic, messages[0].partition, messages[0].offset,
                                &error));
    }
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
    check(pst_config_set(config, "isolation.level", "read_committed", &error));
    check(pst_config_set(config, "auto.offset.reset", "earliest", &error));
    check(pst_client_new(config, &client, &error));
    pst_config_free(config);

    check(pst_producer_new(client, NULL, NULL, &producer, &error));
    while (has_failed(pst_transactions_init(producer, 30000, &error)))
        continue;
    check(pst_consumer_new(client, &consumer, &error));
    check(pst_consumer_subscribe(consumer, &input, 1, NULL, NULL, &error));
    while (!stopping)
        copy_next_records(argv[3]);

    pst_consumer_free(consumer);
    pst_producer_free(producer);
    pst_client_free(client);
    return 0;
}
