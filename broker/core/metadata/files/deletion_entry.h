/* The bytes of a deletion record, which says what one broker's coordinators knew of a topic at its deletion.
 * A record is a list of entries. Each has all fields, and those that its kind does not use are zero. A reader
 * skips the kinds that it does not know. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_DELETION_ENTRY_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_DELETION_ENTRY_H

#include "common/buf.h"
#include "protocol/wire.h"

#define DELETION_RECORD_BYTES_MAX (256u << 20)
#define DELETION_OF_POSITIONS     (-1) /* as the partition of a transaction that commits offsets */

/* The values of both enums are stored. */
enum deletion_kind {
    DELETION_COORDINATOR, /* the internal topic `name` had `partition` shards */
    DELETION_SHARD,    /* the next entries are all that this partition of `name` had; it ended at `offset` */
    DELETION_COMMIT,   /* a consumer group's offset; with a producer_id from 0 on, in an open transaction */
    DELETION_START,    /* a share group's start offset */
    DELETION_FINISHED, /* that group had also finished the records from `offset` to last_offset */
    DELETION_TXN,      /* a transaction without a marker in the partition; `offset` is its floor, or -1 */
};

enum deletion_decision { DELETION_UNDECIDED, DELETION_COMMITS, DELETION_ABORTS };

struct deletion_entry {
    uint8_t kind;     /* enum deletion_kind */
    uint8_t decision; /* enum deletion_decision */
    int32_t partition;
    int64_t offset;
    int64_t last_offset;
    int64_t producer_id;
    int16_t first_epoch; /* a transaction's batches have a producer epoch from this one to the next */
    int16_t last_epoch;
    int64_t started_ms; /* wall clock */
    union {
        int32_t timeout_ms;   /* of a transaction */
        int32_t leader_epoch; /* of a commit; -1: none */
    };
    struct str name; /* of the group, or the transactional id */
    struct str metadata;
};

void deletion_entry_put(struct buf *to, const struct deletion_entry *entry);
/* The texts point into the reader's bytes. Returns false at the end, and when the reader has failed. */
bool deletion_entry_next(struct wire_reader *reader, struct deletion_entry *ret);

/* Writes and reads a text after its length. */
void deletion_text_put(struct buf *to, struct str text);
struct str deletion_text_read(struct wire_reader *reader);
/* Appends the CRC-32C with which a file or an object ends. */
void deletion_bytes_seal(struct buf *to);
/* Returns a reader of the bytes before that CRC. It has failed with PST_CORRUPT if the CRC is wrong. */
struct wire_reader deletion_bytes_open(struct str sealed);

#endif
