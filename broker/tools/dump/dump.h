/* Shared by the files of `penstock dump`, which reads files and contacts no broker. The files may belong
 * to a running broker or to Apache Kafka, and may be damaged. */
#ifndef PENSTOCK_BROKER_TOOLS_DUMP_DUMP_H
#define PENSTOCK_BROKER_TOOLS_DUMP_DUMP_H

#include "broker/tools/data_dir.h"
#include "client/cli/core/cli.h"
#include "protocol/record_batch.h"

/* The state of --export (dump_export.c). */
struct dump_export {
    bool is_on;
    bool includes_open; /* --open-transactions */
    bool is_first_pass; /* only markers are collected, and problems are left to the second pass */
    bool lacks_memory;
    int32_t partition;             /* of the current folder; -1: unknown */
    struct export_marker *markers; /* of the current folder */
    size_t marker_count;
    size_t marker_capacity;
    int64_t open_count; /* records that were left out because they have no marker */
};

struct dump {
    struct cli cli;
    bool records;  /* -r: also print the records of each batch */
    bool problems; /* -q or --verify: print only problems */
    bool verify;   /* --verify: also check that a partition's files are consistent */
    int64_t from_offset;
    int64_t count_max; /* batches or entries per file; -1: all */
    struct dump_export export;

    const char *path;     /* the current file */
    int64_t next_offset;  /* the offset after the current partition's segments so far */
    int64_t end_position; /* the journal has the current segment from here on; -1: it does not */
    uint64_t file_count;
    uint64_t problem_count;
    uint64_t bytes;       /* bytes of batches read */
    uint64_t bytes_total; /* size of all segments, with --verify */
    struct cli_progress progress;

    /* for verify_partition */
    struct workers *workers;
    struct data_dir data_dir; /* of the last partition */
};

/* Prints the file, the byte position and the message on stderr, and counts a problem. */
void dump_problem(struct dump *dump, int64_t position, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Each function dumps one open file of its kind, and returns false after printing an error if it cannot be
 * read. */
bool dump_batches(struct dump *dump, FILE *file);
bool dump_offset_index(struct dump *dump, FILE *file);
bool dump_time_index(struct dump *dump, FILE *file);
bool dump_txn_index(struct dump *dump, FILE *file);
bool dump_producer_snapshot(struct dump *dump, FILE *file);
bool dump_text(struct dump *dump, FILE *file);

/* Returns the base offset in the name of a segment or index. */
int64_t base_offset_of(const char *path);

/* Checks that an index entry points to a batch that can hold its offset. `log` is the segment file;
 * nothing is checked if it is NULL. */
void verify_index_entry(struct dump *dump, FILE *log, int64_t entry_position, int64_t offset,
                        int64_t batch_position);
FILE *verify_open_segment(const struct dump *dump);
/* Parses a text file with the broker's own parser, and reports a problem if that fails. */
bool verify_text(struct dump *dump, FILE *file);

/* If `path` is a partition's folder, reports the segments that a start would find missing, short or stale. */
void verify_partition(struct dump *dump, const char *path);
/* Returns data_dir_unreplayed if `path` is a folder in a data directory, and NULL otherwise. */
const struct unreplayed_segment *dump_unreplayed(struct dump *dump, const char *path);

/* Prints one record. Metadata, group and transaction records are decoded; the file's directory gives the
 * topic. */
void dump_record(const struct dump *dump, const struct record_batch_info *batch, const struct record *record);

/* These two begin the first and the second pass over a folder or a single segment. */
void export_begin(struct dump *dump, const char *path);
void export_begin_printing(struct dump *dump);
/* Takes each intact batch of both passes, and returns whether its records are to be printed. */
bool export_wants_batch(struct dump *dump, const uint8_t *bytes, const struct record_batch_info *batch);
void export_record(const struct dump *dump, const struct record *record);
/* Frees the state, and says what was left out. Returns false after printing an error. */
bool export_end(struct dump *dump);

#endif
