/* The settings of a share group that apply to its partitions. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_CONFIG_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_CONFIG_H

#include "common/str.h"

struct broker_options;
struct metadata_image;

/* Where a group starts to read a partition for which it has no start offset. */
enum share_reset {
    SHARE_RESET_LATEST,
    SHARE_RESET_EARLIEST,
    SHARE_RESET_BY_DURATION,
};

struct share_config {
    int32_t lock_duration_ms;     /* penstock.share.lock.ms or share.record.lock.duration.ms */
    int32_t delivery_count_limit; /* penstock.share.max.attempts or share.delivery.count.limit: 1 to 25 */
    int32_t max_record_locks; /* penstock.share.max.locks or share.partition.max.record.locks: 100 to 20000 */
    enum share_reset reset;   /* share.auto.offset.reset */
    int64_t reset_duration_ms; /* how far back SHARE_RESET_BY_DURATION starts */
    bool read_committed;       /* share.isolation.level */
    bool renew_enabled;        /* share.renew.acknowledge.enable */
    bool has_dead_letters;
    bool retries_for_ever; /* it has no dead letters, and nobody has set a limit of deliveries */
};

/* Returns the effective values, clamped to the broker's limits. It looks up each setting by name, so keep
 * the result instead of calling it for every request. `image` may be NULL. */
struct share_config share_config_get(struct str group_id, const struct metadata_image *image,
                                     const struct broker_options *options);
/* Returns the waits before the retries of the group that has `config`, as a list of milliseconds. The result
 * may be empty, and borrows from the image. */
struct str share_config_backoff(const struct share_config *config, const struct metadata_image *image,
                                struct str group_id);

/* Returns true if share.version allows share groups. A standalone broker always serves them. */
bool share_groups_enabled(const struct metadata_image *image, bool is_clustered);

#endif
