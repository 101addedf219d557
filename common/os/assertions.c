#include "common/os/assertions.h"

#include <stdatomic.h>
#include <stddef.h>

#define OWNERS_MAX      1024 /* further objects are not checked */
#define OWN_OBJECTS_MAX 4    /* of one thread */

/* All accesses are relaxed. A lock would order the threads, and so hide their races from TSan. */
static _Atomic(const void *) owned_objects[OWNERS_MAX];
static _Thread_local struct {
    const void *object;
    unsigned slot; /* in owned_objects, or OWNERS_MAX */
} own_objects[OWN_OBJECTS_MAX];
static _Thread_local unsigned own_count;

static bool is_own_object(const void *object)
{
    for (unsigned i = 0; i < own_count; i++) {
        if (own_objects[i].object == object)
            return true;
    }
    return false;
}

static unsigned take_owner_slot(const void *object)
{
    for (unsigned i = 0; i < OWNERS_MAX; i++) {
        const void *none = NULL;

        if (atomic_compare_exchange_strong_explicit(&owned_objects[i], &none, object, memory_order_relaxed,
                                                    memory_order_relaxed))
            return i;
    }
    return OWNERS_MAX;
}

void thread_set_owned(const void *object)
{
    while (object == NULL && own_count > 0) {
        unsigned slot = own_objects[--own_count].slot;

        if (slot < OWNERS_MAX)
            atomic_store_explicit(&owned_objects[slot], NULL, memory_order_relaxed);
    }
    if (object == NULL || is_own_object(object))
        return;
    BUG_ON(own_count == OWN_OBJECTS_MAX);
    own_objects[own_count].object = object;
    own_objects[own_count++].slot = take_owner_slot(object);
}

bool thread_may_use(const void *object)
{
    if (object == NULL || is_own_object(object))
        return true;
    for (unsigned i = 0; i < OWNERS_MAX; i++) {
        if (atomic_load_explicit(&owned_objects[i], memory_order_relaxed) == object)
            return false;
    }
    return true;
}
