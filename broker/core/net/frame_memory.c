#include "broker/core/net/frame_memory.h"

#include <stdatomic.h>

bool frame_memory_is_short(const struct frame_memory *memory)
{
    return memory->bytes_max > 0 &&
           atomic_load_explicit(&memory->bytes_held, memory_order_relaxed) >= memory->bytes_max;
}

bool frame_memory_take(struct frame_memory *memory, size_t bytes)
{
    bool is_only_frame = atomic_fetch_add(&memory->large_frames, 1) == 0;
    int64_t held = atomic_load_explicit(&memory->bytes_held, memory_order_relaxed);

    do {
        if (memory->bytes_max > 0 && held >= memory->bytes_max && !is_only_frame) {
            atomic_fetch_sub(&memory->large_frames, 1);
            return false;
        }
    } while (!atomic_compare_exchange_weak(&memory->bytes_held, &held, held + (int64_t)bytes));
    return true;
}

void frame_memory_end(struct frame_memory *memory)
{
    atomic_fetch_sub(&memory->large_frames, 1);
}

void frame_memory_count(struct frame_memory *memory, int64_t bytes)
{
    atomic_fetch_add(&memory->bytes_held, bytes);
}
