/* Looks up offsets of partitions that other brokers lead. Lookups are collected and then sent to all
 * leaders at once.
 *
 * The broker sends the requests as itself, so the caller must check permissions. Thread: any that may
 * block. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_LEADER_OFFSETS_H
#define PENSTOCK_BROKER_ADMIN_STATS_LEADER_OFFSETS_H

#include "common/buf.h"
#include "protocol/offset_times.h"

#define LEADER_OFFSETS_MS 2000 /* how long to wait for a leader's response */

struct api_env;
struct metadata_image;

struct leader_offsets {
    const struct api_env *api;

    /* private */
    const struct metadata_image *image;
    struct buf lookups;
};

void leader_offsets_begin(struct leader_offsets *offsets, const struct api_env *api);
/* Queues a lookup of the first offset at or after time_ms, which may also be an enum offset_time.
 * leader_offsets_end stores the offset in *ret, or -1 if there is none; without a response, *ret is
 * unchanged. `topic` and `ret` are borrowed until then. Returns false if no other broker leads the
 * partition. */
bool leader_offsets_want(struct leader_offsets *offsets, struct str topic, int32_t partition, int64_t time_ms,
                         int64_t *ret);
/* Sends the requests, waits for the responses, and frees the lookups. */
void leader_offsets_end(struct leader_offsets *offsets);

#endif
