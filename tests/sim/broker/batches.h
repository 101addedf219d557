/* Produces and fetches records whose bytes follow from a few numbers. All results are in the
 * client's arena. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_BATCHES_H
#define PENSTOCK_TESTS_SIM_BROKER_BATCHES_H

#include "protocol/message.h"
#include "protocol/record_batch_builder.h"
#include "tests/sim/broker/client.h"

#define TOMBSTONE         (-1)
#define BATCH_RECORDS_MAX 4
#define ID_HEADER         "id"

struct content {
    unsigned id; /* in a header; it also decides the value's bytes */
    char key;
    int value_bytes; /* or TOMBSTONE */
    int64_t timestamp_ms;
    int delay_ms; /* only for sending a delayed job */
};

struct outgoing_batch {
    const char *topic;
    const char *transactional_id; /* may be NULL */
    bool adds_partition;          /* as in version 2 of the transaction protocol */
    int64_t producer_id;          /* or -1, like the next two */
    int16_t epoch;
    int32_t sequence;
    enum compress_codec codec;
    unsigned count;
    struct content contents[BATCH_RECORDS_MAX];
};

struct fetched_record {
    struct content content;
    int64_t offset;
    bool is_aborted; /* a read_committed consumer would skip it */
};

struct fetched {
    /* the request */
    int64_t from;
    bool reads_committed;
    int32_t bytes_max, wait_ms;
    /* the response */
    int64_t began_us;
    int64_t start, stable_end, end;
    int64_t next; /* the offset after the last batch */
    struct fetched_record *records;
    unsigned count;
};

/* Returns KAFKA_NETWORK_EXCEPTION without a response. */
enum kafka_error produce_batch(struct client *client, const struct outgoing_batch *batch,
                               int64_t *ret_offset);
/* Fetches once. If `from` lies below the log's start, it moves there. */
bool fetch_batches(struct client *client, const char *topic, struct fetched *fetched);
/* Sets `records`, `count` and `next`. Bytes that no client has written are a finding. */
void decode_batches(struct client *client, struct wire_records bytes, struct fetched *fetched);

#endif
