/* A segment in the object store: the unchanged bytes of its .log file, followed by a tail.
 *
 * The name is NEXT-FIRST-LAST_EPOCH-UPLOADER_EPOCH-TIMESTAMP-LOG_BYTES-SIZE-LAST_CRC.seg, in decimal numbers
 * of fixed width, so a listing is sorted by end offset. The tail's numbers are big-endian:
 *
 *   u32  "PTL" and the version, 0
 *   i64  the first offset, and the next offset
 *   u32  the numbers of chunks and aborted transactions, and the sizes of the snapshot and the epochs
 *        for each chunk: i64 next offset, i64 largest timestamp, u32 size, u32 CRC-32C
 *        for each aborted transaction: the four i64 of struct aborted_txn
 *        the producer snapshot and the leader epochs, in the formats of their files
 *   u32  the CRC-32C of the tail up to here
 *
 * Threads: any; needs no broker. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_TIER_OBJECT_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_TIER_OBJECT_H

#include "broker/core/log/files/txn_index.h"
#include "common/buf.h"

#define TIER_OBJECT_NAME_BYTES 128 /* with the NUL */
#define TIER_TAIL_BYTES_MAX    (1u << 30)

/* What an object's name says. Earlier compaction or an accepted loss may have left offsets without a batch,
 * also at the end of an object, or in all of it. */
struct tier_object {
    int64_t first_offset;
    int64_t next_offset;      /* the base offset of the next segment */
    int64_t max_timestamp_ms; /* the file's modification time if no batch has a timestamp */
    int64_t log_bytes;        /* the tail begins here */
    int64_t size_bytes;       /* with the tail */
    int32_t last_epoch;       /* the leader epoch at next_offset - 1; -1: none */
    int32_t uploader_epoch;
    uint32_t last_crc; /* of the last batch */
};

void tier_object_format(const struct tier_object *object, char ret[static TIER_OBJECT_NAME_BYTES]);
/* Takes the last part of a key. Returns false for anything that tier_object_format does not produce. */
bool tier_object_parse(struct str name, struct tier_object *ret);

/* Whole batches. Each chunk begins at the position and the offset where the one before it ends. */
struct tier_chunk {
    int64_t position;
    int64_t first_offset;
    int64_t next_offset;      /* after its last batch */
    int64_t max_timestamp_ms; /* -1: none */
    uint32_t size_bytes;
    uint32_t crc;
};

/* Owns all that it points to. */
struct tier_tail {
    int64_t first_offset;
    int64_t next_offset;
    struct tier_chunk *chunks;
    unsigned chunk_count;
    struct aborted_txn *aborted; /* all that overlap the object, in the order of their markers */
    unsigned aborted_count;
    struct buf snapshot; /* the producers at next_offset, for producer_snapshot_decode */
    struct buf epochs;   /* from the log start up to next_offset, for epoch_cache_parse */
};

/* Initializes `to`, whose status shows a failure. */
void tier_tail_encode(const struct tier_tail *tail, struct buf *to);
/* Decodes the object's bytes from log_bytes on. Returns PST_CORRUPT, also if they contradict the name,
 * PST_UNSUPPORTED for a later version, or PST_NOMEM; *ret is then zeroed. */
MUST_CHECK enum pst_status tier_tail_decode(const struct tier_object *object, struct str bytes,
                                            struct tier_tail *ret);
void tier_tail_free(struct tier_tail *tail); /* accepts a zeroed tail, and leaves one */
/* Returns the index of the first chunk that ends above `offset`, or chunk_count. */
unsigned tier_tail_find(const struct tier_tail *tail, int64_t offset);

#endif
