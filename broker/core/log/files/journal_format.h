/* The bytes of the journal's files (../JOURNAL.md). A file is a series of rounds, and each round begins in a
 * new block, so a torn write harms no earlier one. Numbers are big-endian.
 *
 *     round: magic (4), CRC-32C of the rest (4), version (4), length (4), run (8), number (8), oldest (8),
 *            ranges, zeros up to the end of a block
 *     range: ticket (16), position (4), length (4), the segment's bytes
 *
 * A round's length covers its header and its ranges. Threads: any; the functions only touch
 * their arguments. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_JOURNAL_FORMAT_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_JOURNAL_FORMAT_H

#include "common/str.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

#define JOURNAL_VERSION         1u
#define JOURNAL_BLOCK_BYTES     4096
#define JOURNAL_HEADER_BYTES    40u
#define JOURNAL_RANGE_BYTES     24u       /* without the segment's bytes */
#define JOURNAL_ROUND_BYTES_MAX (4 << 20) /* with its zeros */

struct journal_round {
    size_t position; /* in its file */
    uint32_t version;
    uint64_t run;      /* random, and the same in all rounds from a start to a stop of the broker */
    uint64_t number;   /* 1 for the first round of a run */
    uint64_t oldest;   /* the ranges of all rounds below this number are synced in their segments */
    struct str ranges; /* borrowed from the parsed bytes */
};

/* Says that the segment with this ticket has these bytes at this position. */
struct journal_range {
    struct uuid ticket;
    int64_t position;
    struct str bytes; /* borrowed */
};

/* Returns the bytes that a round with ranges of this size takes in its file. */
size_t journal_round_bytes(size_t ranges_bytes);
/* Writes the header of a range to `to`. The caller puts the segment's bytes after it. */
void journal_range_put(uint8_t to[static JOURNAL_RANGE_BYTES], const struct uuid *ticket, int64_t position,
                       size_t size_bytes);
/* Writes the header and the zeros around round->ranges, which begin at to + JOURNAL_HEADER_BYTES. `to` has
 * room for journal_round_bytes. The version is always JOURNAL_VERSION. */
void journal_round_put(uint8_t *to, const struct journal_round *round);

/* Finds the first intact round that begins at a block at or after *position, a multiple of the block size,
 * and moves *position past it. Returns false if there is none. A round of another version has only its
 * position and its version set. */
bool journal_next_round(struct str file, size_t *position, struct journal_round *ret);
/* Takes the first range off a round's ranges. Returns false if no whole range is left. */
bool journal_next_range(struct str *ranges, struct journal_range *ret);

#endif
