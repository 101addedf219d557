/* Internals of the local provider, which serves a standalone broker. A change is encoded as records,
 * written to disk and then published as the next image.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_LOCAL_H
#define PENSTOCK_BROKER_CORE_METADATA_LOCAL_H

#include "broker/core/metadata/files/local_log.h"
#include "broker/core/metadata/image/record.h"
#include "broker/core/metadata/image/record_versions.h"
#include "broker/core/metadata/metadata_internal.h"
#include "protocol/error_codes.h"

struct local_metadata {
    struct metadata md;
    struct local_log *log;
    struct record_batch_builder *builder;
    struct buf frame; /* the record being encoded */
    int32_t epoch;
    bool is_open;            /* the start is complete, so the image may replace the files */
    int64_t producer_id_min; /* lower ids may be in use, although the metadata does not say so */
    struct str voters;       /* the KRaftVoters record, kept for snapshots; owned */
};

static inline struct local_metadata *local_metadata_of(struct metadata *md)
{
    return CONTAINER_OF(md, struct local_metadata, md);
}

/* The features of a new cluster, at the levels that Penstock writes. */
#define LOCAL_FEATURE_COUNT 3
extern const struct local_feature {
    const char *name;
    int16_t level;
} local_features[LOCAL_FEATURE_COUNT];
/* Sets them if the image has no metadata.version. */
MUST_CHECK enum pst_status local_replace_lost_features(struct image_change *change);

struct local_loading {
    struct local_scan *scan;
    int64_t now_ms;
    const char *const *log_dirs; /* their folders are added as topics, with a line in `text` for each */
    unsigned log_dir_count;
    struct buf *text;
    char *reason;              /* of a failure; METADATA_REASON_MAX bytes */
    bool has_open_transaction; /* out */
    bool has_too_new_record;   /* out: see struct replay */
};

/* The steps of an opening, in order. After local_new, metadata_close frees the provider. */
MUST_CHECK enum pst_status local_new(const struct metadata_settings *settings, struct local_metadata **ret);
/* Builds the image, and writes nothing. After a loss it also moves the scan's end to an unused offset. */
MUST_CHECK enum pst_status local_load(struct local_metadata *local, struct local_loading *loading);
/* Replaces the files by the image, unless they are intact. */
MUST_CHECK enum pst_status local_open_files(struct local_metadata *local, const struct local_scan *scan,
                                            char *reason);
MUST_CHECK enum pst_status local_begin_epoch(struct local_metadata *local, bool abort_transaction);

/* Writes the folder again if it is not intact. No write may be in progress. */
MUST_CHECK enum pst_status local_restore_files(struct local_metadata *local);
/* Does the same for the folder and the second copy, and logs a failure. */
void local_check_files(struct local_metadata *local);
size_t local_credential_count(const struct metadata_image *image);
/* Whether a start goes on with `image`, although the scan has found a loss. */
bool local_start_accepts_loss(const struct local_scan *scan, const struct metadata_image *image);

/* The local implementations of struct metadata_provider (metadata_internal.h). */
enum pst_status local_snapshot(struct metadata *md);
void local_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                         bool validate_only, struct arena *arena, struct metadata_op *op);
void local_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                              unsigned count, struct metadata_op *op);
void local_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                               unsigned count, struct metadata_op *op);
void local_store_configs(struct metadata *md, enum metadata_resource type, struct str name,
                         const struct metadata_config *configs, unsigned count, struct arena *arena,
                         struct metadata_op *op);

/* One batch under construction. After a failure it ignores further records and the commit returns the
 * error, so callers check only the commit. */
struct local_write {
    struct metadata *md;
    struct image_change change;
    int64_t now_ms;
    unsigned new_partitions;
    bool begun; /* `change` is valid */
    enum pst_status status;
};

void local_write_begin(struct metadata *md, struct local_write *write);
void local_write_add(struct local_write *write, enum metadata_record_type type, int16_t version,
                     const struct message_schema *schema, const void *message);
/* Returns the image as it will be after the commit. */
const struct metadata_image *local_write_image(const struct local_write *write);

/* Commits the write (append, sync, publish), or abandons it if `validate_only` is set, and stores the outcome
 * in the operation. Returns the operation's error, for the caller to copy to the items. */
enum kafka_error local_write_end(struct local_write *write, bool validate_only, struct metadata_op *op);
/* Validates a replica list that a client has chosen. Returns the error message, or NULL if the list is
 * valid. *factor is the length that all lists of a topic must share; pass 0 with the first list, which
 * sets it. */
const char *local_assignment_fault(const struct metadata_image *image,
                                   const struct metadata_assignment *assignment, int32_t *factor,
                                   struct arena *arena);

/* local_partition_record describes the whole partition in one record, which borrows the partition's lists. It
 * returns the record's version. */
struct partition_record;
int16_t local_partition_record(const struct metadata_image *image, const struct metadata_topic *topic,
                               const struct metadata_partition *p, struct partition_record *ret);

#endif
