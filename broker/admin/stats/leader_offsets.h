/* Offsets of partitions that other brokers lead: questions are collected, then all leaders are asked at once.
 *
 * The broker asks in its own name, so the caller sees to permissions.  Thread: one that may block. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_LEADER_OFFSETS_H
#define PENSTOCK_BROKER_ADMIN_STATS_LEADER_OFFSETS_H

#include "common/buf.h"
#include "protocol/offset_times.h"

#define LEADER_OFFSETS_MS 2000 /* that a leader has to answer */

struct api_env;
struct metadata_image;

struct leader_offsets {
    const struct api_env *api;

    /* private */
    const struct metadata_image *image;
    struct buf questions;
};

void leader_offsets_begin(struct leader_offsets *offsets, const struct api_env *api);
/* The first offset from that time (or enum offset_time) on, or -1 where there is none, will go to *ret;
 * without an answer *ret stays as it is.  Topic and *ret are borrowed until the end.  False: no other broker
 * leads the partition. */
bool leader_offsets_want(struct leader_offsets *offsets, struct str topic, int32_t partition, int64_t time_ms,
                         int64_t *ret);
/* Asks, waits, and frees what was collected. */
void leader_offsets_end(struct leader_offsets *offsets);

#endif
