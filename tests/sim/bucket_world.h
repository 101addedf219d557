/* Brokers that have only offsets, around the real publisher, packer, peers and sweep. They share the memory
 * store. */
#ifndef PENSTOCK_TESTS_SIM_BUCKET_WORLD_H
#define PENSTOCK_TESTS_SIM_BUCKET_WORLD_H

#include "broker/services/backup/peer_manifests.h"
#include "broker/services/backup/sweep.h"
#include "tests/sim/memory_store.h"

#define WORLD_CLUSTER   "c"
#define WORLD_NODES_MAX 3
#define WORLD_TOPICS    3
#define WORLD_DAY_MS    INT64_C(86400000)
#define WORLD_PERIOD_MS (7 * WORLD_DAY_MS)

/* A topic has one partition, and each record one byte. */
struct world_topic {
    struct uuid id;
    int64_t start;
    int64_t end;
    int32_t epoch;
    unsigned leader;
    struct manifest_log uploaded; /* only its objects */
};

struct world_node {
    struct world_history *history;
    char *dir;
    struct publisher publisher;
    struct peer_manifests peers;
    struct bucket_sweeper sweeper;
    bool is_loaded;
    bool is_busy;
    int64_t published_ms;
};

/* A single node or a cluster. */
struct world_history {
    struct world_node nodes[WORLD_NODES_MAX];
    unsigned node_count; /* 0: the history is not in use */
    struct world_topic topics[WORLD_TOPICS];
    const char *host; /* a clone begins with its original's */
    int64_t period_ms;
    int64_t silence_ms;
    int64_t generation;
    int64_t metadata_offset;
    bool was_silent; /* for longer than its manifests last, so a clone may have let its segments go */
};

void world_begin(struct world_history *history, unsigned node_count);
/* Copies the disks block by block, even in the middle of a round. */
void world_clone(const struct world_history *from, struct world_history *to);
/* Puts a single node back to this round, in a later generation and with later epochs. */
void world_restore(struct world_history *history, const struct bucket_manifest *round, int32_t epoch);
void world_end(struct world_history *history);

void world_recreate_topic(struct world_history *history, unsigned index);
void world_expire(struct world_topic *topic, int64_t start);
/* The leader closes the segment, and uploads it. */
void world_upload(struct world_history *history, unsigned index);
struct tier_key world_object_key(const struct uuid *topic_id, const struct tier_object *object);

void world_restart(struct world_node *node);
void world_replace_disk(struct world_node *node);
enum pst_status world_round(struct world_node *node);
enum pst_status world_sweep(struct world_node *node);

/* Fails the test unless the store has all that the manifest names, without a gap. */
void world_expect_whole(const struct bucket_manifest *manifest, bool with_segments);

#endif
