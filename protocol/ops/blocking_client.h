/* Sends requests to the leader of a partition or the coordinator of a group. After a retriable error, the
 * client looks that broker up again and repeats the request, for up to BLOCKING_TIMEOUT_MS.
 *
 * The functions return the error of the last attempt. Thread: the operation's; they block. */
#ifndef PENSTOCK_PROTOCOL_OPS_BLOCKING_CLIENT_H
#define PENSTOCK_PROTOCOL_OPS_BLOCKING_CLIENT_H

#include "common/os/clock.h"
#include "common/uuid.h"
#include "protocol/ops/sender.h"

#define BLOCKING_TIMEOUT_MS  30000
#define BLOCKING_ARENA_BYTES (272u << 20)
#define MALFORMED_RESPONSE   KAFKA_UNKNOWN_SERVER_ERROR

struct fetch_response_partition_data;

struct blocking_client {
    struct request_sender *sender;
    const struct clock *clock;
    struct arena *arena;   /* lives as long as the client */
    struct arena *scratch; /* is cleared by each request */
    int32_t coordinator;   /* of the client's only group; -1: unknown */
    bool uses_names;       /* the brokers may be too old for topic ids */
};

struct routed_topic {
    struct str name;
    struct uuid id;          /* zero: unknown */
    int32_t partition_count; /* when the topic was opened */
    int32_t *leaders;        /* -1: unknown */
};

struct routed_request {
    struct outgoing_request exchange; /* a NULL arena stands for the client's scratch */
    enum kafka_error (*error_of)(const void *response);
    struct routed_topic *topic; /* if set, the request goes to the leader of `partition` */
    int32_t partition;
    struct str group;         /* unless null, the request goes to its coordinator */
    bool is_transactional_id; /* `group` is one */
    bool names_broker;        /* the request goes to exchange.broker */
    bool was_retried;         /* out */
};

/* Returns false if out of memory. The client must be freed in both cases; a zeroed one may be. */
MUST_CHECK bool blocking_client_init(struct blocking_client *client, struct request_sender *sender,
                                     const struct clock *clock);
void blocking_client_free(struct blocking_client *client);

/* Borrows the name. Does not wait for a topic that does not exist. */
enum kafka_error blocking_open_topic(struct blocking_client *client, struct str name,
                                     struct routed_topic *ret);
enum kafka_error blocking_request(struct blocking_client *client, struct routed_request *request);

enum partition_bound { BOUND_START, BOUND_LAST_STABLE, BOUND_HIGH_WATERMARK };
enum kafka_error blocking_find_bound(struct blocking_client *client, struct routed_topic *topic,
                                     int32_t partition, enum partition_bound bound, int64_t *ret);

struct blocking_fetch {
    int64_t offset; /* must be below the partition's end */
    int32_t bytes_max;
    bool reads_committed;
    struct arena *arena; /* as in struct routed_request */

    /* out, after a success */
    struct str batches; /* empty only if the client is throttled; the last one may be cut off */
    const struct fetch_response_partition_data *data; /* may be NULL if `batches` is empty */
    int32_t throttle_ms;
};
enum kafka_error blocking_fetch(struct blocking_client *client, struct routed_topic *topic, int32_t partition,
                                struct blocking_fetch *fetch);

struct blocking_produce {
    struct str batch; /* needs a producer id, so that the leader recognizes a retry */
    int32_t wait_ms;  /* of one attempt, for all in-sync replicas */

    /* out */
    int64_t base_offset; /* after a success */
    int32_t throttle_ms;
    struct str refusal; /* the leader's message, or empty; valid until the next request */
    bool was_retried;
};
enum kafka_error blocking_produce(struct blocking_client *client, struct routed_topic *topic,
                                  int32_t partition, struct blocking_produce *produce);

#endif
