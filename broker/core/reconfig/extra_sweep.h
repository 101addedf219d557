/* Maintains the stored extra settings. Thread: control.
 *
 * - Those of deleted topics are keyed by topic id, so they only take up room until they are removed, like
 *   notes without their extra setting. In a cluster the unfenced broker with the lowest id removes them.
 * - With an authorizer, a link without a user is bound to the topic that it names (see topic_links.h). Every
 *   unfenced broker does that, because the one with the lowest id may be Apache Kafka's.
 * - Every broker logs those that Penstock would have refused, but that an earlier release has stored, or
 *   that were written directly to the controllers. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_EXTRA_SWEEP_H
#define PENSTOCK_BROKER_CORE_RECONFIG_EXTRA_SWEEP_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/metadata.h"
#include "common/os/workers.h"

#define STALE_PREFIXES_MAX 16u /* beyond that, all keys are searched */

/* A key is stale if its topic or its extra setting is gone. */
enum stale_keys {
    STALE_KEYS_ANYWHERE,       /* only a scan of all keys finds them */
    STALE_KEYS_UNDER_PREFIXES, /* each begins with one of stale_prefixes, or is being removed */
};

enum sweep_state {
    SWEEP_IDLE,
    SWEEP_RUNNING,
    SWEEP_WANTED, /* one is queued, or follows the one that is running */
};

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
    enum stale_keys stale_keys;
    char stale_prefixes[STALE_PREFIXES_MAX][EXTRA_KEY_BYTES_MAX];
    unsigned stale_prefix_count;
    enum sweep_state state;
    uint32_t ignored_crc; /* of the settings that were logged last */
};

/* A metadata subscriber; `arg` is the struct. */
void extra_sweep_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

#endif
