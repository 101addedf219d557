/* What consumers can read of a partition: according to the local replica, or else to its leader.
 *
 * The caller has checked the permissions of `user`, for whom leaders are asked. Thread: any that
 * may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_READABLE_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_READABLE_H

#include "common/str.h"

#include <stdint.h>

struct api_env;
struct principal;

struct readable_range {
    int32_t partition; /* in */
    bool is_known;     /* false if the partition is offline or its leader has not responded */
    int64_t start;
    int64_t last_stable;
    int64_t high_watermark;
};

void readable_ranges(const struct api_env *api, const struct principal *user, struct str topic,
                     struct readable_range *ranges, size_t count);
struct readable_range readable_range_of(const struct api_env *api, const struct principal *user,
                                        struct str topic, int32_t partition);
/* Like topic_offset_at. Returns -1 if the leader has not responded. */
int64_t readable_offset_at(const struct api_env *api, const struct principal *user, struct str topic,
                           int32_t partition, int64_t time_ms, int64_t end_offset, int64_t *store_wait_us);

#endif
