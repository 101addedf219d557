/* Lists what one cluster has in a bucket. Main thread only.
 *
 * The functions block, and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_CONTENTS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_CONTENTS_H

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/files/tier_object.h"
#include "broker/core/metadata/image/image.h"
#include "broker/services/backup/backup_reader.h"
#include "client/cli/core/cli.h"
#include "common/store/store.h"

struct bucket_partition {
    struct tier_object *objects; /* in the order of their ends */
    size_t object_count;
    size_t object_capacity;
    struct tier_object *strays; /* those that a leader has marked as not in its log; in the same order */
    size_t stray_count;
    size_t stray_capacity;
    size_t dropped_count;      /* strays that are left out of `objects` */
    size_t kept_count;         /* copies with a keep- object */
    struct start_marker start; /* zero: there is none */
    int64_t wrong_size_end;    /* of the last object that is left out because of its size; 0: none */
    bool has_copy;
};

struct bucket_topic {
    struct uuid id;
    bool is_in_metadata;
    bool is_deleted;
    struct bucket_partition *partitions;
    int32_t partition_count; /* may exceed that of the metadata */
    size_t partition_capacity;
    char name[];
};

struct bucket_contents {
    const struct cli *cli; /* borrowed, as is the store */
    struct store *store;
    char cluster_id[CLUSTER_ID_LENGTH_MAX + 1];
    int64_t generation;            /* of the last owner */
    int32_t highest_epoch;         /* of all leader epochs that the names and the metadata show */
    struct past_restore *restores; /* oldest first */
    size_t restore_count;
    size_t restore_capacity;
    struct stored_snapshot metadata;
    const struct metadata_image *image; /* NULL: the bucket has no backup, only tiered topics */
    struct backup_report report;
    struct bucket_topic **topics; /* by name */
    size_t topic_count;
    size_t topic_capacity;
    struct hashmap *topics_by_id;
};

/* If `cluster_id` is NULL, the bucket must have only one cluster. `timeline` is as for backup_read_snapshot.
 * Free *ret after a failure too. */
bool bucket_contents_read(const struct cli *cli, struct store *store, const char *cluster_id,
                          int64_t timeline, struct bucket_contents *ret);
void bucket_contents_free(struct bucket_contents *bucket);
/* Prints the store's error with its advice, and returns false. */
bool bucket_fail(const struct bucket_contents *bucket, const struct store_error *error);

/* Writes the next owner, which stops the writes of all earlier ones. `token` identifies this restore. */
bool bucket_take_over(const struct bucket_contents *bucket, const struct uuid *token);
/* Checks that no other restore has taken the bucket meanwhile, and records this one. */
bool bucket_record_restore(const struct bucket_contents *bucket, const struct uuid *token,
                           int32_t first_epoch);

#endif
