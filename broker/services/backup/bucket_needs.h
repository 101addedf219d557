/* What a set of manifests needs from the bucket. One thread owns it. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_NEEDS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_NEEDS_H

#include "broker/services/backup/manifest_index.h"

struct bucket_needs {
    struct hashmap *partitions;
    struct hashmap *packs;
    struct hashmap *keys; /* are needed although no manifest names them */
    bool has_every_segment;
    /* These are sets of topics. */
    struct hashmap *topics;   /* a manifest has them */
    struct hashmap *dropped;  /* they were deleted, and their period has passed */
    struct hashmap *stored;   /* they have objects */
    struct hashmap *complete; /* one manifest has all their partitions */
    struct hashmap *segments; /* the names of those in the manifests, without their partitions */
};

struct key_list { /* begins zeroed, and owns the keys */
    char **at;
    size_t count;
    size_t capacity;
};

/* The two that add return false if out of memory. */
MUST_CHECK bool key_list_add(struct key_list *list, struct str key);
void key_list_free(struct key_list *list);
MUST_CHECK bool topic_set_add(struct hashmap *set, const struct uuid *topic_id);
bool topic_set_has(const struct hashmap *set, const struct uuid *topic_id);
/* Writes the topic's empty object in DROPPED_FOLDER or ERASED_FOLDER. Blocks. */
MUST_CHECK enum pst_status bucket_flag_topic(const struct manifest_index *index, const char *folder,
                                             const struct uuid *topic_id, struct store_error *error);

/* This and bucket_needs_add return false if out of memory. Free the needs in any case. */
MUST_CHECK bool bucket_needs_init(struct bucket_needs *needs);
void bucket_needs_free(struct bucket_needs *needs);
/* Adds a series, given its first and its last manifest. `last` is NULL if the logs may have grown since. */
MUST_CHECK bool bucket_needs_add(struct bucket_needs *needs, const struct bucket_manifest *first,
                                 const struct bucket_manifest *last);

/* Both are false while a manifest has the topic. The second says that the topic has no objects either. */
bool bucket_needs_is_dropped(const struct bucket_needs *needs, const struct uuid *topic_id);
bool bucket_needs_no_trace_of(const struct bucket_needs *needs, const struct uuid *topic_id);
bool bucket_needs_pack(const struct bucket_needs *needs, struct run_id pack);
/* An object is needed unless some log begins after it, and no log overlaps it. */
bool bucket_needs_object(const struct bucket_needs *needs, const struct partition_key *key,
                         const struct tier_object *object);
/* Whether compaction has passed the object, and every log has other objects for its offsets. That is so if
 * the topic was tiered after the compaction. */
bool bucket_needs_is_superseded(const struct bucket_needs *needs, const struct partition_key *key,
                                const struct tier_object *object);
/* Whether no log names the object, and each has its own records for those offsets, or the topic has no such
 * partition. The answer covers only the manifests that were added as `first`. */
bool bucket_needs_is_abandoned(const struct bucket_needs *needs, const struct partition_key *key,
                               const struct tier_object *object);
bool bucket_needs_has_copy(const struct bucket_needs *needs, const struct partition_key *key);

#endif
