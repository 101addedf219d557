/* Sends the requests of one redrive to leaders and to its coordinator, and retries them.
 *
 * A function that returns false has described the failure in the result. Thread: the run's; all functions
 * block. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_REQUESTS_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_REQUESTS_H

#include "protocol/error_codes.h"
#include "protocol/ops/redrive/redrive_types.h"

#define REDRIVE_ARENA_BYTES (272u << 20)
#define MALFORMED_RESPONSE  KAFKA_UNKNOWN_SERVER_ERROR

struct redrive_client {
    const struct redrive_host *host;
    struct redrive_result *result;
    struct arena *arena;   /* lives as long as the run */
    struct arena *scratch; /* is cleared by each request */
    struct str group;      /* has the progress */
    int32_t coordinator;   /* -1: unknown */

    /* written by progress_group.h */
    struct str member_id; /* null: the run is not a member */
    int32_t generation;
    int64_t heartbeat_us; /* when the next one is due */
};

struct redrive_topic {
    struct str name;
    struct uuid id;
    int32_t partition_count; /* when the run began */
    int32_t *leaders;        /* -1: unknown */
};

struct redrive_request {
    struct outgoing_request exchange; /* without `broker`; a NULL arena stands for the client's scratch */
    enum kafka_error (*error_of)(const void *response);
    struct redrive_topic *topic; /* if set, the request goes to the leader of `partition` */
    int32_t partition;
    bool is_for_coordinator;
    bool was_retried; /* out */
};

/* Returns the Kafka error code of the last attempt. */
enum kafka_error redrive_request(struct redrive_client *client, struct redrive_request *request);

/* Describes a failure, followed by the text of `error` unless that is 0. Returns false. */
bool redrive_fail(struct redrive_client *client, enum kafka_error error, const char *format, ...)
    PRINTF_LIKE(3, 4);
bool redrive_out_of_memory(struct redrive_client *client);

bool redrive_topic_open(struct redrive_client *client, struct str name, struct redrive_topic *ret);

enum redrive_bound { BOUND_START, BOUND_LAST_STABLE, BOUND_HIGH_WATERMARK };
bool redrive_find_bound(struct redrive_client *client, struct redrive_topic *topic, int32_t partition,
                        enum redrive_bound bound, int64_t *ret);

static inline int64_t redrive_now_us(const struct redrive_client *client)
{
    return clock_monotonic_us(client->host->clock);
}

#endif
