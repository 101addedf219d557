#include "broker/core/api/data/response_slice.h"

static void release_segment(void *segment)
{
    segment_unref(segment);
}

static void note_cold_segment(void *segment, int64_t position)
{
    segment_note_cold(segment, position);
}

struct response_slice response_slice_take(struct log_slice *from)
{
    struct response_slice slice = {.fd = from->fd,
                                   .file_position = from->position_bytes,
                                   .length_bytes = from->length_bytes,
                                   .hot = from->hot,
                                   .cold_bytes = from->cold_bytes,
                                   .release = release_segment,
                                   .on_cold = note_cold_segment,
                                   .owner = from->segment};

    from->segment = NULL;
    return slice;
}
