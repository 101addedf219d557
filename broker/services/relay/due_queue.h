/* A priority queue of waiting records, by due time and then first offset, that keeps most of them on disk.
 *
 * New entries go into a heap. When that is full, half of it is sorted and written as a run to a file without
 * a name. A second heap has the first entry of each run. Nothing here outlives the process: the queue is
 * rebuilt from the log. Thread: the owner; the functions may block. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_DUE_QUEUE_H
#define PENSTOCK_BROKER_SERVICES_RELAY_DUE_QUEUE_H

#include "common/os/file_ops.h"

#include <stdint.h>

#define DUE_RUN_ENTRIES 1024

struct due_entry {
    int64_t due_ms;
    int64_t offset;
    int64_t first_offset; /* the one that its producer got; lower than `offset` after a move */
    uint32_t position;    /* of the record in its batch, in bytes; 0: unknown, or the batch is compressed */
    uint32_t length;      /* of the record in bytes; an upper bound if `position` is 0 */
    uint32_t crc;         /* CRC-32C of those bytes */
    uint32_t has_key : 1;
    uint32_t has_default_delay : 1;
    uint32_t run : 30; /* private */
};

struct due_queue;

/* The file is made in the directory `dir` when it is needed. Returns NULL if out of memory. */
struct due_queue *due_queue_new(const struct file_ops *files, const char *dir);
void due_queue_free(struct due_queue *queue); /* accepts NULL */

/* Fails only with PST_NOMEM. While the file cannot be written, the entries stay in memory. */
MUST_CHECK enum pst_status due_queue_add(struct due_queue *queue, const struct due_entry *entry);
/* Returns NULL if the queue is empty. The entry is valid until the next change. */
const struct due_entry *due_queue_first(const struct due_queue *queue);
/* Removes the first entry, which must exist. After PST_IO the queue has lost entries. */
MUST_CHECK enum pst_status due_queue_pop(struct due_queue *queue);

#endif
