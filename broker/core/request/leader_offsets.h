/* Looks up offsets of partitions that other brokers lead. Lookups are collected and then sent to all
 * leaders at once.
 *
 * Thread: any, except where a function blocks. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_LEADER_OFFSETS_H
#define PENSTOCK_BROKER_CORE_REQUEST_LEADER_OFFSETS_H

#include "broker/core/request/leaders.h"
#include "protocol/groups/consumer_lag.h"
#include "protocol/offset_times.h"

#define LEADER_OFFSETS_VERSION 7 /* of ListOffsets */

struct list_offsets_request;
struct metadata_image;

struct leader_offsets {
    const struct api_env *api;
    bool reads_committed; /* the end is the last stable offset; may be set after leader_offsets_begin */

    /* private */
    const struct metadata_image *image;
    struct leaders leaders;
};

/* `user` is as in struct peer_calls. */
void leader_offsets_begin(struct leader_offsets *offsets, const struct api_env *api,
                          const struct principal *user);
/* Queues a lookup of the first offset at or after time_ms, which may also be an enum offset_time.
 * leader_offsets_end stores the offset in *ret, or -1 if there is none; without a response, *ret is
 * unchanged. For TIME_MAX_TIMESTAMP it stores the timestamp instead. `topic` and `ret` are borrowed until
 * then. Returns false if no other broker leads the partition. */
bool leader_offsets_want(struct leader_offsets *offsets, struct str topic, int32_t partition, int64_t time_ms,
                         int64_t *ret);
/* Likewise queues the lookups for all fields of *range except `committed`, which the caller has set. */
bool leader_offsets_want_range(struct leader_offsets *offsets, struct str topic, int32_t partition,
                               struct consumer_offsets *range);
/* Sends the requests, frees the lookups after the last response, and calls `done`. It runs on the peers
 * thread or before this function returns, must not block, and may free *offsets. */
void leader_offsets_send(struct leader_offsets *offsets, void (*done)(void *arg), void *arg);
/* Like leader_offsets_send, but blocks until the end. */
void leader_offsets_end(struct leader_offsets *offsets);

/* Fills a consumer's ListOffsets request, whose timestamp is the items' variant. Returns false if out of
 * memory. */
bool leader_offsets_fill(struct arena *arena, const struct leader_request *request,
                         struct list_offsets_request *body);

#endif
