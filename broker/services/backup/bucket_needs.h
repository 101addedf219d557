/* What a set of manifests needs from the bucket. One thread owns it. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_NEEDS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_NEEDS_H

#include "broker/services/backup/bucket_manifest.h"

struct bucket_needs {
    struct hashmap *topics;
    struct hashmap *partitions;
    struct hashmap *packs;
};

/* This and bucket_needs_add return false if out of memory. Free the needs in any case. */
MUST_CHECK bool bucket_needs_init(struct bucket_needs *needs);
void bucket_needs_free(struct bucket_needs *needs);
/* Adds a series, given its first and its last manifest. `last` is NULL if the logs may have grown since. */
MUST_CHECK bool bucket_needs_add(struct bucket_needs *needs, const struct bucket_manifest *first,
                                 const struct bucket_manifest *last);

bool bucket_needs_topic(const struct bucket_needs *needs, const struct uuid *topic_id);
bool bucket_needs_pack(const struct bucket_needs *needs, struct run_id pack);
/* An object is needed unless some log begins after it, and no log overlaps it. */
bool bucket_needs_object(const struct bucket_needs *needs, const struct partition_key *key,
                         const struct tier_object *object);
bool bucket_needs_has_copy(const struct bucket_needs *needs, const struct partition_key *key);

#endif
