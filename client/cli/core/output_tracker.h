/* Tracks the standard output of a group member, so that records which the reader never took are not
 * committed.
 *
 * A pipe buffers some thousand records. When the reader exits (`| head -3`), the kernel still reports how
 * many bytes are left in the pipe, and this module finds the records that they belong to. For a socket the
 * kernel reports this only while the reader is connected, so some records that were read may count as
 * unread. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_OUTPUT_TRACKER_H
#define PENSTOCK_CLIENT_CLI_CORE_OUTPUT_TRACKER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

struct output_tracker_record {
    int64_t end; /* bytes of output up to the end of this record */
    uint64_t part;
    int64_t offset;
};

struct output_tracker {
    FILE *out; /* records are printed here, and buffered in memory until output_tracker_write */
    char *bytes;
    size_t length;
    bool is_pipe;
    bool is_socket;                        /* Node.js gives its child processes sockets */
    bool failed;                           /* a write has failed */
    int64_t written;                       /* bytes written to standard output */
    int64_t taken;                         /* a lower bound of the bytes that a socket's reader has taken */
    struct output_tracker_record *records; /* the records that may still be in the pipe, oldest first */
    size_t count, capacity;
};

/* Returns false if memory runs out. */
bool output_tracker_open(struct output_tracker *tracker);
void output_tracker_close(struct output_tracker *tracker);
/* Remembers the record that was just printed. `part` is the caller's ID for its partition. Returns false
 * if memory runs out. */
bool output_tracker_note(struct output_tracker *tracker, uint64_t part, int64_t offset);
/* Writes everything printed since the last call. Returns false and sets errno on failure. */
bool output_tracker_write(struct output_tracker *tracker);
/* Waits up to a second for the reader to empty the pipe. Returns false if the reader exited before it took
 * everything, or if a write has failed. */
bool output_tracker_drain(struct output_tracker *tracker);
/* Returns the records that did not reach the reader, oldest first. */
const struct output_tracker_record *output_tracker_unread(const struct output_tracker *tracker,
                                                          size_t *ret_count);

#endif
