/* What the parts of `penstock dump` share.  Everything is read from files, no broker is asked; the files may
 * be those of a running broker, of Apache Kafka, or damaged. */
#ifndef PENSTOCK_CLIENT_CLI_OFFLINE_DUMP_H
#define PENSTOCK_CLIENT_CLI_OFFLINE_DUMP_H

#include "client/cli/core/cli.h"
#include "protocol/record_batch.h"

struct dump {
    struct cli cli;
    bool records;  /* -r: also the records of the batches */
    bool problems; /* -q: only what is wrong */
    bool verify;   /* --verify: also whether the files of a partition fit together */
    int64_t from_offset;
    int64_t count_max; /* batches or entries per file; -1: all */

    const char *path;    /* of the current file */
    int64_t next_offset; /* of the current partition: after the segments seen */
    uint64_t file_count;
    uint64_t problem_count;
    uint64_t bytes;       /* of batches */
    uint64_t bytes_total; /* of the segments to come, with --verify */
    struct cli_progress progress;
};

/* A line on stderr that names the file and the place in it; counts as a problem. */
void dump_problem(struct dump *dump, int64_t position, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Each dumps one open file of its kind; false when reading failed (complained). */
bool dump_batches(struct dump *dump, FILE *file);
bool dump_offset_index(struct dump *dump, FILE *file);
bool dump_time_index(struct dump *dump, FILE *file);
bool dump_txn_index(struct dump *dump, FILE *file);
bool dump_producer_snapshot(struct dump *dump, FILE *file);
bool dump_text(struct dump *dump, FILE *file);

/* What the name of a segment or index says: the offset it begins with. */
int64_t base_offset_of(const char *path);

/* verify.c: whether an index entry leads to the batch with its offset; `log` is the segment's file, NULL: not
 * there. */
void verify_place(struct dump *dump, FILE *log, int64_t entry_position, int64_t offset,
                  int64_t batch_position);
FILE *verify_open_segment(const struct dump *dump);
/* A text file as the daemon reads it; others than those it knows are fine. */
bool verify_text(struct dump *dump, FILE *file);

/* One record, decoded where its topic (from the file's folder) tells how: metadata, groups, transactions. */
void dump_record(const struct dump *dump, const struct record_batch_info *batch, const struct record *record);

#endif
