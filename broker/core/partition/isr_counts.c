#include "broker/core/partition/isr_counts.h"

#include <stdatomic.h>

static _Atomic uint64_t shrinks, expands, failures;

struct isr_counts isr_counts(void)
{
    return (struct isr_counts){.shrinks = atomic_load_explicit(&shrinks, memory_order_relaxed),
                               .expands = atomic_load_explicit(&expands, memory_order_relaxed),
                               .failures = atomic_load_explicit(&failures, memory_order_relaxed)};
}

void isr_counts_note(int32_t before, int32_t after)
{
    if (before == after || before == 0 || after == 0)
        return;
    atomic_fetch_add_explicit(after < before ? &shrinks : &expands, 1, memory_order_relaxed);
}

void isr_counts_note_failure(void)
{
    atomic_fetch_add_explicit(&failures, 1, memory_order_relaxed);
}
