/* Writes the standard output of a consumer, and tells which records are written.  Main thread.
 *
 * A consumer that commits prints the records of one poll, and notes where each ends.  It must stay in its
 * group while a pipe or a socket is full, so the writes of noted records do not block there. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_OUTPUT_TRACKER_H
#define PENSTOCK_CLIENT_CLI_CORE_OUTPUT_TRACKER_H

#include "client/cli/core/cli.h"
#include "common/buf.h"

#define OUTPUT_TRACKER_RECORDS 512

struct output_tracker {
    struct buf out; /* the caller prints records here; it is empty once all are written */
    bool failed;    /* the reader has exited, or an error was printed; nothing more is written */
    enum { OUTPUT_DEVICE, OUTPUT_FILE, OUTPUT_PIPE, OUTPUT_SOCKET } kind; /* a terminal is a device */
    size_t noted_count, written_count; /* of the records since output_tracker_restart */

    /* private */
    const struct cli *cli;
    size_t written_bytes;                /* of `out` */
    size_t ends[OUTPUT_TRACKER_RECORDS]; /* of the noted records, in `out` */
    bool needs_sync, has_synced_name, has_sync_failed;
};

void output_tracker_open(struct output_tracker *tracker, const struct cli *cli);
/* Writes of whole records may leave each page of a pipe half empty.  This doubles a pipe of the default size,
 * or a socket's buffer, if the kernel allows that, so that it holds as much as a reader expects who waits for
 * the exit. */
void output_tracker_grow_pipe(struct output_tracker *tracker);
/* Also accepts a tracker that is all zeros. */
void output_tracker_close(struct output_tracker *tracker);
/* Forgets the noted records, but still writes their bytes. */
void output_tracker_restart(struct output_tracker *tracker);
/* Notes the record that was just printed.  There is room for OUTPUT_TRACKER_RECORDS. */
void output_tracker_note(struct output_tracker *tracker);
/* Writes what was printed.  If records were noted and the reader is slow, it returns after about timeout_ms.
 * Returns whether everything is written. */
bool output_tracker_write(struct output_tracker *tracker, int timeout_ms);
/* Drops the noted records of which no byte is written yet. */
void output_tracker_discard(struct output_tracker *tracker);
/* If the output is a file, makes its name and its written bytes durable.  A failure prints an error and sets
 * `failed`.  All later calls then fail too, because the kernel may have dropped the bytes. */
bool output_tracker_sync(struct output_tracker *tracker);

#endif
