/* The names and contents of the objects that a backup adds to those of remote/keys.h:
 *
 *   CLUSTER/metadata/snapshot-VERSION
 *   CLUSTER/progress/NODE/report-VERSION
 *   CLUSTER/topics/TOPIC/TOPIC_ID/copies/PARTITION/list-VERSION
 *   CLUSTER/topics/TOPIC/TOPIC_ID/copies/PARTITION/keep-VERSION                      protects that list
 *   CLUSTER/topics/TOPIC/TOPIC_ID/copies/PARTITION/part-VERSION-BASE-POSITION-CRC    bytes of a segment
 *
 * A snapshot, report or list begins with a format number, and ends with the CRC-32C of all before it. Numbers
 * are big-endian. Any thread; needs no broker. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_FORMAT_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_FORMAT_H

#include "broker/core/log/files/txn_index.h"
#include "broker/services/tier/remote/keys.h"
#include "common/buf.h"

#define BACKUP_OBJECT_BYTES_MAX (1u << 30) /* except for parts */

/* ---- names ---- */

/* Versions are compared field by field, and the greatest one applies. No field is negative. */
struct backup_version {
    int64_t generation; /* rises with each restore */
    int64_t timeline;   /* rises when an old copy of the data directories is put back */
    int64_t epoch;      /* of a copy: its leader epoch */
    int64_t offset;     /* the end of a copy, or the last offset in a snapshot */
    int64_t time_ms; /* when the object was written; later than its predecessor's, whatever the clock says */
    int64_t node_id;
};

enum backup_kind { BACKUP_SNAPSHOT, BACKUP_REPORT, BACKUP_LIST, BACKUP_KEEP, BACKUP_PART };

struct backup_object {
    enum backup_kind kind;
    struct backup_version version;
    int64_t size_bytes; /* not in the name */
    /* only for a part */
    int64_t base_offset; /* of its segment */
    int64_t position;    /* of its first byte in that segment */
    uint32_t crc;
};

int backup_version_compare(const struct backup_version *a, const struct backup_version *b);

struct tier_key backup_metadata_prefix(const char *cluster_id);
struct tier_key backup_progress_prefix(const char *cluster_id);
struct tier_key backup_report_prefix(const char *cluster_id, int64_t node_id);
struct tier_key backup_copy_prefix(const char *cluster_id, struct str topic, const struct uuid *topic_id,
                                   int32_t partition);
struct tier_key backup_object_key(const char *prefix, const struct backup_object *object);
/* Takes the last part of a key. Returns false for another form. */
bool backup_object_parse(struct str name, struct backup_object *ret);

/* Each restore leaves an empty object CLUSTER/restores/GENERATION-EPOCH. */
struct past_restore {
    int64_t generation;
    int64_t first_epoch; /* its leader epochs begin here, and all earlier ones are lower */
};

/* Takes the last part of a key. Returns false for another form. */
bool backup_restore_parse(struct str name, struct past_restore *ret);

/* The parts of CLUSTER/topics/TOPIC/ID/[copies/]PARTITION/NAME. The texts point into the key. */
struct partition_key {
    struct str topic; /* not checked */
    struct uuid id;
    int64_t index;
    struct str name;
    bool is_of_copy;
};

/* Returns false for another form, and for an id or an index that a broker would spell differently. */
bool backup_split_key(struct str key, struct partition_key *ret);
/* Likewise for CLUSTER/topics/TOPIC/ID/deletion-RUN. Sets only the topic and the id. */
bool backup_split_deletion_key(struct str key, struct partition_key *ret);

/* ---- contents ----
 * An encoder initializes `to`, whose status shows a failure. A decoder returns PST_CORRUPT, PST_UNSUPPORTED
 * for a later format, or PST_NOMEM. Its result points into `bytes`, and must be freed after a failure too. */

struct wire_reader;

bool backup_content_is_intact(struct str bytes); /* by its CRC */
/* Reads an i64 that must lie in this range. Returns `min` after an error. */
int64_t backup_read_number(struct wire_reader *reader, int64_t min, int64_t max);

struct backup_snapshot {
    bool has_authorizer;
    struct str content; /* a KRaft snapshot */
};

MUST_CHECK enum pst_status backup_snapshot_decode(struct str bytes, struct backup_snapshot *ret);

#define BACKUP_NEVER_COMPLETE 0 /* as complete_ms: the partition's first backup has not finished */

/* The bucket has the partition up to end_offset, and with that all that was committed before complete_ms. */
struct backup_progress {
    struct uuid topic_id;
    int32_t partition;
    int64_t end_offset;
    int64_t complete_ms;
    bool is_final; /* the broker has stopped cleanly then, and knew of no other leader */
};

struct backup_report {
    struct backup_progress *entries; /* malloc'ed; the owner frees it */
    size_t count;
    size_t capacity;
};

MUST_CHECK enum pst_status backup_report_decode(struct str bytes, struct backup_report *ret);

/* A run is one start of a broker. It numbers its packs and manifests with one counter, from 1 on. */
struct run_id {
    uint64_t run; /* random; 0: none */
    int64_t number;
};

/* Whole batches of one segment. */
struct copy_part {
    struct backup_object object;
    int64_t next_offset;   /* after its last batch */
    int64_t last_position; /* of that batch in the segment */
    uint32_t last_crc;     /* of that batch's whole header */
    uint64_t inode;        /* of the file in which the list's writer has these bytes */
    /* Only in a manifest. Otherwise these are zero, and the part is an object of its own. */
    struct run_id pack;
    int64_t pack_position;
    int64_t pack_bytes; /* the size of the whole pack */
};

/* One consistent copy of a log. */
struct copy_list {
    int64_t time_ms;        /* it has all that was committed before this time; -1: unknown */
    int64_t start_offset;   /* of the whole log */
    int64_t local_start;    /* the records from start_offset up to here are in the partition's objects */
    int64_t end_offset;     /* the high watermark; transactions may be open there */
    int64_t first_dirty;    /* as log_first_dirty */
    int64_t cleaned_offset; /* as log_cleaned_offset, or first_dirty if the copy does not name it */
    bool names_cleaned_offset;
    int32_t last_epoch; /* of the last record; -1: unknown */
    int64_t first_base; /* the base offsets of the first and the last segment, which may have no parts */
    int64_t last_base;
    struct str epochs;        /* the text of leader-epoch-checkpoint */
    int64_t producers_offset; /* of the producer snapshot, at most last_base; -1: there is none */
    struct str producers;
    struct txn_index_found aborted; /* those with a marker below last_base, in its order */
    struct copy_part *parts;        /* in the log's order */
    size_t part_count;
    size_t part_capacity;
};

void copy_list_encode(const struct copy_list *list, struct buf *to);
MUST_CHECK enum pst_status copy_list_decode(struct str bytes, struct copy_list *ret);
void copy_list_free(struct copy_list *list);
int64_t copy_list_bytes(const struct copy_list *list); /* of all parts */

#endif
