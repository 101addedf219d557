/* Maintains the stored extra settings. Thread: control.
 *
 * - Those of deleted topics are keyed by topic id, so they only take up room until they are removed, like
 *   notes without their extra setting. In a cluster the unfenced broker with the lowest id removes them.
 * - With an authorizer, a link without a user is bound to the topic that it names
 * (metadata/configs/topic_links.h). Every unfenced broker does that, because the one with the lowest id may
 * run an earlier release.
 * - Every broker logs those that Penstock would have refused, but that an earlier release has stored, or
 *   that were written directly to the controllers. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_EXTRA_SWEEP_H
#define PENSTOCK_BROKER_CORE_RECONFIG_EXTRA_SWEEP_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/metadata.h"
#include "common/os/workers.h"

#define STALE_PREFIXES_MAX 16u /* beyond that, all keys are searched */

struct extra_sweep { /* begins zeroed, except for the first four fields */
    struct metadata *metadata;
    struct workers *control;
    const struct broker_options *options;
    int32_t node_id;

    /* private */
    struct worker_job job;
    struct metadata_op op;
    struct arena *arena;
    struct metadata_config *writes; /* in the arena */
    unsigned write_count;
    bool is_tidy; /* every stale key begins with one of the prefixes, or is being removed */
    char stale_prefixes[STALE_PREFIXES_MAX][EXTRA_KEY_BYTES_MAX];
    unsigned stale_prefix_count;
    bool is_busy;
    bool is_wanted_again;
    uint32_t ignored_crc; /* of the settings that were logged last */
};

/* A metadata subscriber; `arg` is the struct. */
void extra_sweep_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

#endif
