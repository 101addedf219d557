/* The ranges of one log that wait for writeback, and the seals that wait for those ranges.
 *
 * The writes run on the directory's own pool, where the logs take turns step by step. No sync queues behind
 * them, and a log can be closed or deleted without waiting for its turn, or for its running step.
 *
 * Threads: any. No function waits for the disk. The caller may hold any lock of the log but flush_lock. */
#ifndef PENSTOCK_BROKER_CORE_LOG_WRITEBACK_QUEUE_H
#define PENSTOCK_BROKER_CORE_LOG_WRITEBACK_QUEUE_H

#include "common/os/workers.h"

struct log;

/* A seal, or a range of a segment. The fields are private. */
struct writeback_entry {
    struct list link;
    struct worker_job *seal; /* NULL for a range */
    int64_t base_offset;
    int64_t end_position;
    int64_t size_bytes; /* still to be written, below end_position */
};

/* Queues the size_bytes below end_position, which the caller has counted in the backlog of the log's
 * directory. The queue subtracts them, also if it cannot write them. */
void writeback_queue_range(struct log *log, int64_t base_offset, int64_t end_position, int64_t size_bytes);
/* Submits the seal to the syncers once the log's queued ranges are written. Seals keep their order. The
 * caller keeps `entry` until the seal runs. */
void writeback_queue_seal(struct log *log, struct writeback_entry *entry, struct worker_job *seal);
/* Runs a sync on the directory's pool, on a spare thread if the steps occupy the others. Returns false if the
 * log has no such pool. */
bool writeback_submit_sync(struct log *log, struct worker_job *sync);
/* Drops the queued ranges and submits the waiting seals. Afterwards only what log.jobs counts uses
 * the log. */
void writeback_queue_cancel(struct log *log);

#endif
