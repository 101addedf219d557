/* The memory that incomplete frames take together, over all connections of a process.
 *
 * Of small frames it counts what has been received; a large one takes its whole length first, so that it can
 * be finished.  As in Kafka the last one may go over the limit, so that a frame larger than the limit passes,
 * too; and one may always be received, whatever the small ones hold.  Threads: any. */
#ifndef PENSTOCK_BROKER_NET_FRAME_MEMORY_H
#define PENSTOCK_BROKER_NET_FRAME_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct frame_memory {
    _Atomic int64_t bytes_max; /* queued.max.request.bytes; 0 or less: no limit */
    _Atomic int64_t bytes_held;
    _Atomic unsigned large_frames; /* being received */
    _Atomic unsigned waiting;      /* connections that are not read until there is memory again */
};

/* Nothing more should be received than can be used up at once. */
bool frame_memory_is_short(const struct frame_memory *memory);
/* For a large frame, until frame_memory_end; the bytes stay counted.  False: others must finish first. */
bool frame_memory_take(struct frame_memory *memory, size_t bytes);
void frame_memory_end(struct frame_memory *memory);
/* What is there already, or (negative) is no more. */
void frame_memory_count(struct frame_memory *memory, int64_t bytes);

#endif
