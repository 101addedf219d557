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

struct outlet_record {
    int64_t end; /* bytes of output up to the end of this record */
    uint64_t part;
    int64_t offset;
};

struct outlet {
    FILE *out; /* records are printed here, and buffered in memory until outlet_write */
    char *bytes;
    size_t length;
    bool is_pipe;
    bool is_socket;                /* Node.js gives its child processes sockets */
    bool failed;                   /* a write has failed */
    int64_t written;               /* bytes written to standard output */
    int64_t taken;                 /* a lower bound of the bytes that a socket's reader has taken */
    struct outlet_record *records; /* the records that may still be in the pipe, oldest first */
    size_t count, capacity;
};

/* Returns false if memory runs out. */
bool outlet_open(struct outlet *outlet);
void outlet_close(struct outlet *outlet);
/* Remembers the record that was just printed. `part` is the caller's ID for its partition. Returns false
 * if memory runs out. */
bool outlet_note(struct outlet *outlet, uint64_t part, int64_t offset);
/* Writes everything printed since the last call. Returns false and sets errno on failure. */
bool outlet_write(struct outlet *outlet);
/* Waits up to a second for the reader to empty the pipe. Returns false if the reader exited before it took
 * everything, or if a write has failed. */
bool outlet_drain(struct outlet *outlet);
/* Returns the records that did not reach the reader, oldest first. */
const struct outlet_record *outlet_unread(const struct outlet *outlet, size_t *ret_count);

#endif
