/* What one cluster has in a bucket, as of the chosen round. "Legacy" is the layout from before the manifests.
 *
 * The main thread reads the contents, and then any thread may use them. Functions that return a bool block,
 * and return false after printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_CONTENTS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_CONTENTS_H

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/metadata/image/image.h"
#include "broker/services/backup/manifest_index.h"
#include "broker/tools/backup/store_flags.h"

/* What the names in a partition's folder say. */
struct bucket_partition {
    struct tier_object *objects; /* in the order of their ends */
    size_t object_count;
    size_t object_capacity;
    /* Only the legacy layout has the rest. */
    struct tier_object *strays; /* those that a leader has marked as not in its log; in the same order */
    size_t stray_count;
    size_t stray_capacity;
    size_t kept_count;         /* copies with a keep- object */
    struct start_marker start; /* zero: there is none */
    bool has_copy;
    bool has_later_copy;        /* which the choice of a time or a head leaves out */
    struct backup_version copy; /* the newest one */
};

struct bucket_topic {
    struct uuid id;
    bool is_in_metadata;
    bool is_deleted;
    bool is_erased;    /* and deleted */
    bool has_returned; /* it was erased, and an old copy of a disk has brought it back */
    struct bucket_partition *partitions;
    int32_t partition_count; /* in the legacy layout, it may exceed that of the metadata */
    size_t partition_capacity;
    char name[];
};

struct legacy_object {
    struct backup_object object;
    int64_t stored_ms;
};

struct legacy_backup {
    struct legacy_object *objects; /* the snapshots and reports */
    size_t count;
    size_t capacity;
    struct past_restore *restores; /* oldest first */
    size_t restore_count;
    size_t restore_capacity;
    bool is_used;
    struct backup_version head; /* later generations and timelines do not count */
    bool has_later_head;
    struct backup_report report;
};

struct bucket_metadata {
    const struct metadata_image *image; /* NULL: the bucket has only tiered topics in the legacy layout */
    int64_t offset;
    int64_t time_ms;
    int64_t stored_ms; /* of a manifest, by the store's clock */
    int64_t generation;
    bool has_authorizer;
    bool has_backup; /* otherwise the brokers only tier */
};

struct bucket_contents {
    const struct cli *cli; /* borrowed, as are the flags */
    const struct store_flags *flags;
    struct store *store;
    char cluster_id[CLUSTER_ID_LENGTH_MAX + 1];
    struct manifest_index index;
    struct legacy_backup legacy;
    int64_t generation;             /* the highest of all histories */
    int32_t highest_epoch;          /* likewise, of the leader epochs */
    struct run_ids heads;           /* of the chosen history */
    struct bucket_manifest *rounds; /* one for each broker; none in the legacy layout */
    size_t round_count;
    struct bucket_metadata metadata;
    struct bucket_topic **topics; /* by name */
    size_t topic_count;
    size_t topic_capacity;
    struct hashmap *topics_by_id;
    struct hashmap *listed; /* a struct store_entry for each key below topics/ and packs/ */
};

struct bucket_topic *bucket_find_topic(const struct bucket_contents *bucket,
                                       const struct uuid *id); /* or NULL */
/* Returns the topic of this name that is not deleted, or NULL after printing an error. It may be unknown to
 * the metadata. */
const struct bucket_topic *bucket_require_topic(const struct bucket_contents *bucket, const char *name);
bool bucket_topic_is_tiered(const struct bucket_contents *bucket, const struct bucket_topic *topic);
/* Whether all logs and the metadata are from one moment. */
bool bucket_is_one_moment(const struct bucket_contents *bucket);

#define ROUND_TIME_BYTES 48

/* Formats a time with its milliseconds, so that --at finds the same round. */
const char *bucket_round_time(int64_t time_ms, char text[ROUND_TIME_BYTES]);

/* ---- for the modules that fill and read the contents ---- */

/* These print an error, and return false. */
bool bucket_fail(const struct bucket_contents *bucket, const struct store_error *error);
bool bucket_lacks_memory(const struct bucket_contents *bucket);
/* Lists a folder of the cluster. */
bool bucket_list_folder(const struct bucket_contents *bucket, const char *folder,
                        enum pst_status (*visit)(void *context, const struct store_entry *entry),
                        void *context);
void bucket_note_epoch(struct bucket_contents *bucket, int64_t epoch);
void bucket_note_epochs(struct bucket_contents *bucket, const struct metadata_image *image);
/* Whether the metadata has the topic that flags->deleted_topic asks for. */
bool bucket_wants_image(const struct bucket_contents *bucket, const struct metadata_image *image);
bool bucket_wants_topic_id(const struct bucket_contents *bucket, const struct uuid *id); /* likewise */

#endif
