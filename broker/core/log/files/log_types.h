/* Types that both log.h and the files of this folder need. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_LOG_TYPES_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_LOG_TYPES_H

#include <stdbool.h>
#include <stdint.h>

/* A compressed batch that inflates beyond this size is treated as hostile. zstd can reach such a ratio, a
 * few hundred times the default max.message.bytes, on a batch of equal records. */
#define BATCH_INFLATED_BYTES_MAX (256u << 20)

/* The ids of the broker's own producers, which controllers never reach. Their state
 * is kept for at least PRODUCER_LASTING_MS, or for ever, whatever producer.id.expiration.ms says. */
#define PRODUCER_ID_OWN_MASK     (((int64_t)1 << 61) - 1) /* the bits that tell them apart */
#define PRODUCER_IDS_LASTING     ((int64_t)2 << 61)
#define PRODUCER_IDS_PERMANENT   ((int64_t)3 << 61)
#define PRODUCER_LASTING_MS      ((int64_t)30 * 86400000)

enum append_origin {
    APPEND_FROM_CLIENT,      /* a Produce request: everything is checked */
    APPEND_FROM_COORDINATOR, /* the broker's own records and markers: control batches are allowed */
    APPEND_FROM_LEADER,      /* replication: offsets and epochs are kept and must follow the end */
};

enum log_txn_state {
    LOG_TXN_OPEN,     /* the producer's transaction has records in this log */
    LOG_TXN_NONE,     /* the producer's next transactional batch needs txn_verified */
    LOG_TXN_FENCED,   /* the producer id now has a higher epoch */
    LOG_TXN_IN_DOUBT, /* open, but it accepts only an abort until its coordinator has confirmed it */
};

/* A transaction that has records in a log, and no marker. */
struct log_open_txn {
    int64_t producer_id;
    int64_t first_offset;
    int64_t age_ms;            /* since it was first listed */
    int32_t coordinator_epoch; /* of the producer's last marker; -1: none */
    uint32_t guard;            /* see log_txn_guard */
    int16_t producer_epoch;
    bool is_in_doubt;
};

/* A log's state for one producer. */
struct log_producer {
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t last_sequence;
    int64_t last_offset; /* of its newest data batch; -1 if only markers are known */
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch;
    int64_t txn_first_offset; /* -1: no open transaction */
};

/* What is known about records that are set aside (set_aside.h), from the least valuable kind to the most
 * valuable. */
enum set_aside_kind {
    SET_ASIDE_NOTHING = -1, /* no folder: they were never acknowledged to a producer with acks=all */
    SET_ASIDE_OBSOLETE,     /* the leader has deleted them, or the replica is copied again */
    SET_ASIDE_UNCERTAIN,    /* nothing shows that they were acknowledged, but they may have been */
    SET_ASIDE_COMMITTED,    /* they were below the high watermark, or an unclean election dropped them */
    SET_ASIDE_KIND_COUNT,
};

/* The folders with records that were renamed to "TOPIC-N.ID-stray" as a whole. They never expire. */
struct stray_folders {
    unsigned count;
    int64_t bytes;
    char largest[256]; /* its name */
};

/* The sizes of the segment files that are set aside in one log directory, which owns this struct. */
struct set_aside_totals {
    _Atomic int64_t bytes[SET_ASIDE_KIND_COUNT];
    struct stray_folders strays; /* under a lock of set_aside.c */
};

/* A segment's files stay open and readable until its last reference is released. Any thread. */
struct segment;
void segment_ref(struct segment *segment);
void segment_unref(struct segment *segment);

/* Call this before you read `length` bytes of an open segment, so that clients do not get unverified what the
 * read loads from the disk (intact_ranges.h). Returns how many of the bytes need no verification.
 * Any thread. */
int64_t segment_note_read(const struct segment *segment, int64_t position, int64_t length);
/* The same for bytes that the caller has found not to be cached. */
void segment_note_cold(const struct segment *segment, int64_t position);

#endif
