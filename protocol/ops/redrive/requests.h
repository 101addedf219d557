/* The client of one redrive, and how it reports failures.
 *
 * A function that returns false has described the failure in the result. Thread: the run's; all functions
 * block. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_REQUESTS_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_REQUESTS_H

#include "protocol/ops/blocking_client.h"
#include "protocol/ops/redrive/redrive_types.h"

struct redrive_client {
    const struct redrive_host *host;
    struct redrive_result *result;
    struct blocking_client base;
    struct str group; /* has the progress */

    /* written by progress_group.h */
    struct str member_id; /* null: the run is not a member */
    int32_t generation;
    int64_t heartbeat_us; /* when the next one is due */
};

/* Describes a failure, followed by the text of `error` unless that is 0. Returns false. */
bool redrive_fail(struct redrive_client *client, enum kafka_error error, const char *format, ...)
    PRINTF_LIKE(3, 4);
bool redrive_out_of_memory(struct redrive_client *client);

bool redrive_topic_open(struct redrive_client *client, struct str name, struct routed_topic *ret);
bool redrive_find_bound(struct redrive_client *client, struct routed_topic *topic, int32_t partition,
                        enum partition_bound bound, int64_t *ret);

static inline int64_t redrive_now_us(const struct redrive_client *client)
{
    return clock_monotonic_us(client->host->clock);
}

#endif
