#include "common/os/logged_causes.h"

#include <stdatomic.h>

#define BUCKETS  128u
#define WAYS     8u /* with one slot for a hash, two alternating causes could evict each other every time */
#define REPEAT_S 60

static struct logged_cause {
    _Atomic uint64_t id;
    _Atomic uint64_t generation;
    _Atomic int64_t quiet_until_s;
    _Atomic unsigned repeated;
} causes[BUCKETS][WAYS];

/* Returns the slot of the cause, or else the slot in its bucket that was logged longest ago. */
static struct logged_cause *slot_of_cause(uint64_t cause)
{
    struct logged_cause *ways = causes[cause % BUCKETS];
    struct logged_cause *oldest = ways;

    for (unsigned i = 0; i < WAYS; i++) {
        if (atomic_load(&ways[i].id) == cause)
            return &ways[i];
        if (atomic_load(&ways[i].quiet_until_s) < atomic_load(&oldest->quiet_until_s))
            oldest = &ways[i];
    }
    return oldest;
}

bool logged_cause_is_due(uint64_t cause, uint64_t generation, int64_t now_s, unsigned *ret_repeated)
{
    struct logged_cause *slot = slot_of_cause(cause);
    bool is_known = atomic_load(&slot->id) == cause;

    if (is_known && now_s < atomic_load(&slot->quiet_until_s) &&
        generation == atomic_load(&slot->generation)) {
        atomic_fetch_add(&slot->repeated, 1);
        return false;
    }
    *ret_repeated = atomic_exchange(&slot->repeated, 0);
    if (!is_known)
        *ret_repeated = 0;
    atomic_store(&slot->id, cause);
    atomic_store(&slot->generation, generation);
    atomic_store(&slot->quiet_until_s, now_s + REPEAT_S);
    return true;
}
