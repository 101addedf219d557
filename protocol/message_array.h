/* Allocates the array fields of messages (message.h). */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_ARRAY_H
#define PENSTOCK_PROTOCOL_MESSAGE_ARRAY_H

#include "common/arena.h"

/* Gives `field`, such as response->topics, `count` zeroed elements in the arena, and sets its count. If the
 * arena is full, it leaves the field empty and returns false. */
#define MESSAGE_ARRAY(arena, field, count)                                                                   \
    message_array(arena, &(field), &field##_count, (size_t)(count), sizeof *(field))

MUST_CHECK static inline bool message_array(struct arena *arena, void *ret_array, int32_t *ret_count,
                                            size_t count, size_t element_bytes)
{
    void *elements = arena_array(arena, count, element_bytes);

    memcpy(ret_array, &elements, sizeof elements);
    *ret_count = elements == NULL ? 0 : (int32_t)count;
    return elements != NULL;
}

#endif
