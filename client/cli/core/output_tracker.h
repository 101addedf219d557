/* Standard output of a group's member: records that its reader did not take must not be committed.
 *
 * A pipe holds some thousand records ahead of its reader.  When the reader ends (`| head -3`), the kernel
 * still tells how many bytes were left in it; this module finds the records they belong to.  Of a socket it
 * tells that only while the reader is there: some records that were read may count as unread then. */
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
    FILE *out; /* where records are printed; collected in memory until outlet_write */
    char *bytes;
    size_t length;
    bool is_pipe;
    bool is_socket;                /* as Node.js gives its children */
    bool failed;                   /* to write */
    int64_t written;               /* bytes, to standard output */
    int64_t taken;                 /* of them by the reader of a socket, at least */
    struct outlet_record *records; /* the last ones, oldest first: those that may lie in the pipe */
    size_t count, capacity;
};

/* False: out of memory. */
bool outlet_open(struct outlet *outlet);
void outlet_close(struct outlet *outlet);
/* The record printed last was this one; `part` is the caller's number for its partition.  False: out of
 * memory. */
bool outlet_note(struct outlet *outlet, uint64_t part, int64_t offset);
/* Writes what was printed since the last call.  False: it could not be; errno says why. */
bool outlet_write(struct outlet *outlet);
/* At the end: gives the reader a moment to take what is in the pipe.  False: the reader has ended
 * before it took everything, or writing has failed. */
bool outlet_drain(struct outlet *outlet);
/* The oldest record that did not reach the reader, and those after it; *ret_count 0: all did. */
const struct outlet_record *outlet_unread(const struct outlet *outlet, size_t *ret_count);

#endif
