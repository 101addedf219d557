/* A manifest says what one broker had at one moment, and which objects hold that. README.md has the rules.
 *
 *   CLUSTER/manifests/TIME-RUN-NUMBER-BASE
 *   CLUSTER/packs/RUN-NUMBER                 parts of any logs, with nothing between them
 *   CLUSTER/dropped/TOPIC_ID                 empty; the sweep is deleting this topic's objects
 *   CLUSTER/erased/TOPIC_ID                  empty; manifests may name this topic, but its records are gone
 *   CLUSTER/topics/NAME/ID/deletion-RUN      a deletion record (core/metadata/files/deletion_entry.h)
 *
 * A stored manifest is a format number, a zstd frame and a CRC-32C. A full manifest is its own base. The
 * others are compressed with the content of their base as the dictionary. Any thread; needs no broker. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_MANIFEST_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BUCKET_MANIFEST_H

#include "broker/core/log/files/tier_object.h"
#include "broker/services/backup/backup_format.h"

#define MANIFESTS_FOLDER     "manifests/"
#define PACKS_FOLDER         "packs/"
#define DROPPED_FOLDER       "dropped/"
#define ERASED_FOLDER        "erased/"
#define MANIFEST_HOST_BYTES  256
#define MANIFEST_UNKNOWN_END (INT64_MAX - 1) /* the end_offset of a log that its broker could not read */

/* ---- names. A parser takes the last part of a key, and returns false for another form. ---- */

struct manifest_name {
    struct run_id id;
    int64_t base;    /* the number of a full manifest of the same run */
    int64_t time_ms; /* of the cut, by the writer's wall clock */
};

struct run_ids { /* begins zeroed; the owner frees `at` */
    struct run_id *at;
    size_t count;
    size_t capacity;
};

static inline bool run_id_equal(struct run_id a, struct run_id b)
{
    return a.run == b.run && a.number == b.number;
}

uint64_t run_of_incarnation(const struct uuid *incarnation);
struct tier_key run_id_text(struct run_id id); /* RUN-NUMBER, as users see it */
bool run_id_parse(struct str text, struct run_id *ret);
bool run_ids_has(const struct run_ids *ids, struct run_id id);
/* Whether the list has the run with at least this number. */
bool run_ids_reach(const struct run_ids *ids, struct run_id id);
/* The first adds a missing id. The second keeps only the highest number of the run. False: out of memory. */
MUST_CHECK bool run_ids_add(struct run_ids *ids, struct run_id id);
MUST_CHECK bool run_ids_raise(struct run_ids *ids, struct run_id id);
MUST_CHECK bool run_ids_raise_all(struct run_ids *ids, const struct run_ids *others);

struct tier_key bucket_manifest_key(const char *cluster_id, const struct manifest_name *name);
bool manifest_name_parse(struct str text, struct manifest_name *ret);
struct tier_key bucket_pack_key(const char *cluster_id, struct run_id pack);
/* `folder` is DROPPED_FOLDER or ERASED_FOLDER. */
struct tier_key bucket_topic_flag_key(const char *cluster_id, const char *folder,
                                      const struct uuid *topic_id);
struct tier_key bucket_deletion_key(const char *cluster_id, struct str topic, const struct uuid *topic_id,
                                    uint64_t run);

/* ---- contents. Each struct begins zeroed, and owns all that it points to. ---- */

/* One replica. */
struct manifest_log {
    struct uuid topic_id;
    int32_t partition;
    int64_t start_offset;
    int64_t end_offset;  /* the high watermark; without a copy, the bucket may end before it */
    int64_t needed_from; /* the sweep spares the objects from here to end_offset; usually start_offset */
    /* Below tier_partition_prefix, and sorted by next_offset. They are of one history, and may overlap. */
    struct tier_object *objects;
    size_t object_count;
    size_t object_capacity;
    /* The rest of the log. Followers and brokers without a backup have none. A copy that is left from an
     * earlier round has an earlier time_ms, and the objects may have passed its end. */
    bool has_copy;
    bool is_final;        /* the broker has stopped cleanly after the copy, and knew of no other leader */
    int32_t leader_epoch; /* in which the copy was made */
    struct copy_list copy;
    char *copy_texts; /* holds the copy's epochs and producers */
    /* The parts that the next copy has so far, without its texts and transactions. Segments may be missing
     * anywhere, so nothing can be restored from them. */
    struct copy_list pending;
    /* These are not stored. */
    int64_t local_bytes;    /* the size of the log from which this run has made the copy, or -1 */
    int64_t copied_from;    /* where the objects ended then */
    int32_t compared_epoch; /* in which this run has compared the log with its peers' entries */
};

/* It is the same in a full manifest and in those that are based on it. */
struct manifest_header {
    int32_t node_id;
    bool is_standalone;
    bool has_backup; /* otherwise the broker only tiers */
    /* It has nothing to restore. Without ancestors it opens a run, and with them it forgets them and releases
     * `kept`. */
    bool is_empty;
    int64_t generation; /* TIER_GENERATION_CONFIG */
    int64_t period_ms;  /* for which it stays after it was replaced */
    int64_t silence_ms; /* its run may still go on for this long after a manifest */
    char host[MANIFEST_HOST_BYTES];
    bool records_deletions;   /* its broker uploads deletion records, which releases up to 0.7.0 do not */
    uint64_t writer_hash;     /* of penstock.tier.writer; 0: that is empty */
    struct run_ids ancestors; /* it replaces these manifests, and the earlier ones of their runs */
    /* Manifests with records that the broker has lost since, or that another machine or directory has
     * written. For the latter, the list also has their run with the number 0. */
    struct run_ids kept;
    struct run_ids registered; /* the runs of the cluster's other brokers, with their node ids as numbers */
};

struct bucket_manifest {
    struct manifest_name name;
    struct manifest_header header;
    bool is_one_moment; /* a single node's metadata and all its logs, as kill -9 could have left them */
    bool has_authorizer;
    int64_t metadata_offset;
    struct buf metadata; /* a KRaft snapshot, as in struct backup_snapshot */
    struct uuid *topics; /* all of the metadata, sorted */
    size_t topic_count;
    size_t topic_capacity;
    struct manifest_log *logs; /* sorted by topic id and partition */
    size_t log_count;
    size_t log_capacity;
};

/* These leave their argument zeroed. */
void bucket_manifest_free(struct bucket_manifest *manifest);
void manifest_header_free(struct manifest_header *header);
void manifest_log_free(struct manifest_log *log);

void manifest_log_drop_copy(struct manifest_log *log); /* with the pending parts */

/* These cover all that the entry needs from packs: the parts of its copy, and then the pending ones. */
size_t manifest_log_part_count(const struct manifest_log *log);
struct copy_part *manifest_log_part(const struct manifest_log *log, size_t index);
/* Returns the list on which the next copy builds, or NULL. `log` may be NULL. */
const struct copy_list *manifest_log_latest_parts(const struct manifest_log *log);

/* These return NULL or false if out of memory. Call bucket_manifest_sort after the last addition. */
struct manifest_log *bucket_manifest_add_log(struct bucket_manifest *manifest, const struct uuid *topic_id,
                                             int32_t partition);
MUST_CHECK bool bucket_manifest_add_topic(struct bucket_manifest *manifest, const struct uuid *topic_id);
MUST_CHECK bool manifest_log_add_object(struct manifest_log *log, const struct tier_object *object);
/* Duplicates the copy. The log must have none. */
MUST_CHECK bool manifest_log_set_copy(struct manifest_log *log, const struct copy_list *copy);
MUST_CHECK bool manifest_log_set_pending(struct manifest_log *log,
                                         const struct copy_list *list); /* likewise */
void bucket_manifest_sort(struct bucket_manifest *manifest);

struct manifest_log *bucket_manifest_find(const struct bucket_manifest *manifest, const struct uuid *topic_id,
                                          int32_t partition); /* or NULL */
bool bucket_manifest_has_topic(const struct bucket_manifest *manifest, const struct uuid *topic_id);
/* Returns the size of all objects and parts that the manifest names. */
int64_t bucket_manifest_bytes(const struct bucket_manifest *manifest);
bool manifest_log_names_object(const struct manifest_log *log, const struct tier_object *object);
/* Returns the offset up to which the entry's objects follow needed_from without a gap. */
int64_t manifest_log_named_end(const struct manifest_log *log);
/* Returns the offset at which the copy or the objects end, whichever is later. */
int64_t manifest_log_saved_end(const struct manifest_log *log);
int64_t manifest_log_saved_epoch(const struct manifest_log *log); /* likewise; -1: none */
/* Whether a restore prefers `a` to another broker's entry for the partition. `b` may be NULL. */
bool manifest_log_outranks(const struct manifest_log *a, const struct manifest_log *b);

/* Each of these initializes its result, which the caller frees after a failure too. `base` is the content of
 * the base, or empty for a full manifest. Errors: PST_CORRUPT, PST_UNSUPPORTED for a later format, PST_NOMEM,
 * PST_FULL. */
MUST_CHECK enum pst_status bucket_manifest_encode(const struct bucket_manifest *manifest,
                                                  struct buf *content);
MUST_CHECK enum pst_status bucket_manifest_decode(struct str content, struct bucket_manifest *ret);
MUST_CHECK enum pst_status bucket_manifest_compress(struct str content, struct str base, struct buf *stored);
/* Encodes and compresses a full manifest. */
MUST_CHECK enum pst_status bucket_manifest_store(const struct bucket_manifest *manifest, struct buf *stored);
MUST_CHECK enum pst_status bucket_manifest_expand(struct str stored, struct str base, struct buf *content);

#endif
