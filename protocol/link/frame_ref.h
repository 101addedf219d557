/* A reference-counted response, so that a consumer can read fetched records without copying them.
 *
 * Thread: any.  The bytes never change after they are received. */
#ifndef PENSTOCK_PROTOCOL_LINK_FRAME_REF_H
#define PENSTOCK_PROTOCOL_LINK_FRAME_REF_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

struct frame_ref {
    _Atomic unsigned count;
    size_t length;
    uint8_t bytes[];
};

/* Returns a frame with one reference, or NULL if memory runs out. */
static inline struct frame_ref *frame_ref_new(size_t length)
{
    struct frame_ref *frame = malloc(sizeof *frame + length);

    if (frame == NULL)
        return NULL;
    atomic_init(&frame->count, 1);
    frame->length = length;
    return frame;
}

static inline struct frame_ref *frame_ref_share(struct frame_ref *frame)
{
    atomic_fetch_add_explicit(&frame->count, 1, memory_order_relaxed);
    return frame;
}

static inline void frame_ref_drop(struct frame_ref *frame)
{
    if (frame != NULL && atomic_fetch_sub_explicit(&frame->count, 1, memory_order_acq_rel) == 1)
        free(frame);
}

#endif
