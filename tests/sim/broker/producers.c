#include "tests/sim/broker/producers.h"

#include "common/bug.h"
#include "tests/sim/broker/admin.h"
#include "tests/sim/broker/life.h"
#include "tests/sim/broker/scheduler.h"

#include "msg/init_producer_id.h"

#define BURST_CONNECTIONS 4
#define BURST_BATCHES     2 /* on each connection */

static unsigned large_batches_in_flight;

static struct {
    struct idempotent_producer {
        struct producer_session session;
        struct outgoing_batch last;
    } at[2];
} * producers;
LASTING(producers)

bool producer_session_begin(struct client *client, struct producer_session *session)
{
    struct init_producer_id_request request = {.transactional_id = str_of(session->transactional_id),
                                               .transaction_timeout_ms = TXN_TIMEOUT_MS,
                                               .producer_id = -1,
                                               .producer_epoch = -1};
    struct init_producer_id_response response = {0};

    if (!ASK_PATIENTLY(client, API_INIT_PRODUCER_ID, 4, request, response, response.error_code))
        return false;
    session->has_id = true;
    session->id = response.producer_id;
    session->epoch = response.producer_epoch;
    memset(session->sequences, 0, sizeof session->sequences);
    return true;
}

static struct outgoing_batch draw_batch(struct client *client, struct producer_session *session,
                                        struct sent_txn *txn)
{
    struct outgoing_batch batch = {
        .topic = topic_names[client->topic], .producer_id = -1, .epoch = -1, .sequence = -1};

    batch.codec = dice_hit(&client->dice, 6) ? COMPRESS_LZ4 : COMPRESS_NONE;
    batch.count = 1 + dice_roll(&client->dice, BATCH_RECORDS_MAX);
    for (unsigned i = 0; i < batch.count; i++)
        batch.contents[i] = ledger_add_record(client->topic, txn, &client->dice)->content;
    if (session != NULL) {
        batch.transactional_id = session->transactional_id;
        batch.adds_partition = session->adds_partitions;
        batch.producer_id = session->id;
        batch.epoch = session->epoch;
        batch.sequence = session->sequences[client->topic];
        session->sequences[client->topic] += (int32_t)batch.count;
    }
    return batch;
}

static enum kafka_error send_batch(struct client *client, const struct outgoing_batch *batch)
{
    enum kafka_error error;
    unsigned attempts = 0;
    int64_t offset = -1;

    do {
        error = produce_batch(client, batch, &offset);
    } while (should_retry(error, &attempts));
    for (unsigned i = 0; i < batch->count && error == KAFKA_NONE; i++) {
        struct sent_record *record = &ledger->records[batch->contents[i].id];

        ledger_place(record, offset + i);
        record->is_acknowledged = true;
    }
    return error;
}

bool produce_in_txn(struct client *client, struct producer_session *session, struct sent_txn *txn)
{
    struct outgoing_batch batch = draw_batch(client, session, txn);

    return send_batch(client, &batch) == KAFKA_NONE;
}

bool produce_plainly(struct client *client)
{
    return create_topic(client) && produce_in_txn(client, NULL, NULL);
}

static void *send_large_batches(void *arg)
{
    struct client *client = arg;

    scheduler_never_preempt(); /* like an actor */
    for (unsigned i = 0; i < BURST_BATCHES; i++) {
        struct sent_record *record;
        struct outgoing_batch batch = {
            .topic = topic_names[client->topic], .producer_id = -1, .epoch = -1, .sequence = -1, .count = 1};

        scheduler_sleep(dice_roll(&client->dice, MS));
        record = ledger_add_record(client->topic, NULL, &client->dice);
        record->content.value_bytes = 2000 + (int)dice_roll(&client->dice, 6000);
        batch.contents[0] = record->content;
        large_batches_in_flight++;
        send_batch(client, &batch);
        large_batches_in_flight--;
    }
    return NULL;
}

bool produce_burst(struct client *client)
{
    struct client connections[BURST_CONNECTIONS];
    pthread_t threads[BURST_CONNECTIONS];

    if (!create_topic(client))
        return false;
    for (unsigned i = 0; i < BURST_CONNECTIONS; i++) {
        client_init(&connections[i], i);
        connections[i].dice = dice_of(client->dice.state + i);
        connections[i].topic = client->topic;
        BUG_ON(pthread_create(&threads[i], NULL, send_large_batches, &connections[i]) != 0);
    }
    if (dice_hit(&client->dice, 2))
        life_cut_power_before(3 + dice_roll(&client->dice, 10), &client->dice);
    for (unsigned i = 0; i < BURST_CONNECTIONS; i++) {
        pthread_join(threads[i], NULL);
        arena_free(connections[i].arena);
    }
    return true;
}

bool producers_are_in_burst(void)
{
    return large_batches_in_flight > 1;
}

static bool send_last_batch(struct client *client, struct idempotent_producer *producer)
{
    enum kafka_error error = send_batch(client, &producer->last);

    if (error != KAFKA_NONE && !kafka_error_is_retriable(error))
        *producer = (struct idempotent_producer){0};
    return error == KAFKA_NONE;
}

/* As in Kafka, a log that is opened may forget a producer whose records it no longer has. */
static bool is_last_batch_gone(const struct idempotent_producer *producer)
{
    for (unsigned i = 0; i < producer->last.count; i++) {
        const struct sent_record *record = &ledger->records[producer->last.contents[i].id];

        if (record->is_lost || (record->removed_us != 0 && !record->is_compacted))
            return true;
    }
    return false;
}

bool produce_idempotently(struct client *client)
{
    struct idempotent_producer *producer = &producers->at[client->index];

    if (is_last_batch_gone(producer))
        *producer = (struct idempotent_producer){0};
    if (producer->last.count > 0 &&
        (!ledger->records[producer->last.contents->id].is_acknowledged || dice_hit(&client->dice, 4))) {
        if (!send_last_batch(client, producer))
            return false;
        REACHED(batches_repeated);
    }
    if (!create_topic(client) ||
        !(producer->session.has_id || producer_session_begin(client, &producer->session)))
        return false;
    producer->last = draw_batch(client, &producer->session, NULL);
    return send_last_batch(client, producer);
}
