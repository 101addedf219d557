#include "common/os/assertions.h"

#include <stdatomic.h>
#include <stddef.h>

#define OWNERS_MAX 1024 /* the objects of further threads are not checked */

/* All accesses are relaxed. A lock would order the threads, and so hide their races from TSan. */
static _Atomic(const void *) owned_objects[OWNERS_MAX];
static _Thread_local const void *own_object;
static _Thread_local unsigned own_slot;

void thread_set_owned(const void *object)
{
    if (own_object != NULL && own_slot < OWNERS_MAX)
        atomic_store_explicit(&owned_objects[own_slot], NULL, memory_order_relaxed);
    own_object = object;
    for (own_slot = 0; object != NULL && own_slot < OWNERS_MAX; own_slot++) {
        const void *none = NULL;

        if (atomic_compare_exchange_strong_explicit(&owned_objects[own_slot], &none, object,
                                                    memory_order_relaxed, memory_order_relaxed))
            return;
    }
}

bool thread_may_use(const void *object)
{
    if (object == own_object || object == NULL)
        return true;
    for (unsigned i = 0; i < OWNERS_MAX; i++) {
        if (atomic_load_explicit(&owned_objects[i], memory_order_relaxed) == object)
            return false;
    }
    return true;
}
