#include "common/os/memory_budget.h"

#include "common/os/memory.h"

#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>

#define TINY_CLAIM_BYTES   (256u << 10)
#define SMALL_CLAIM_BYTES  (6u << 20)
#define SMALL_MEMORY_BYTES (UINT64_C(2) << 30)

static pthread_once_t budget_once = PTHREAD_ONCE_INIT;
static size_t budget_bytes;
static _Atomic size_t claimed_bytes;

/* glibc keeps freed blocks of up to 32 MB in each thread's arena, which a small container cannot afford. */
static void return_large_blocks_at_once(void)
{
#ifdef M_MMAP_THRESHOLD
    mallopt(M_MMAP_THRESHOLD, 2 << 20);
    mallopt(M_TRIM_THRESHOLD, 4 << 20);
#endif
}

static void measure_memory_budget(void)
{
    uint64_t memory_bytes = memory_size_bytes();

    budget_bytes = memory_bytes / 4 < MEMORY_BUDGET_BYTES_MAX ? memory_bytes / 4 : MEMORY_BUDGET_BYTES_MAX;
    if (memory_bytes <= SMALL_MEMORY_BYTES)
        return_large_blocks_at_once();
}

static size_t memory_budget_size(void)
{
    pthread_once(&budget_once, measure_memory_budget);
    return budget_bytes;
}

void memory_budget_set(size_t bytes)
{
    pthread_once(&budget_once, measure_memory_budget);
    budget_bytes = bytes;
}

size_t memory_budget_used(void)
{
    return atomic_load(&claimed_bytes);
}

size_t memory_claim_limit(void)
{
    return memory_budget_size() / 4 * 3;
}

/* Returns how much all claims together may hold when this one has grown to `bytes`. */
static size_t limit_for_claim(const struct memory_claim *claim, size_t bytes)
{
    if (bytes <= claim->granted_bytes || bytes <= TINY_CLAIM_BYTES)
        return SIZE_MAX;
    return bytes <= SMALL_CLAIM_BYTES ? memory_budget_size() : memory_claim_limit();
}

static enum pst_status grow_memory_claim(struct memory_claim *claim, size_t more_bytes)
{
    size_t limit = limit_for_claim(claim, claim->bytes + more_bytes);
    size_t claimed = atomic_load(&claimed_bytes);

    if (claim->bytes + more_bytes > limit)
        return PST_FULL;
    do {
        if (claimed + more_bytes > limit)
            return PST_BUSY;
    } while (!atomic_compare_exchange_weak(&claimed_bytes, &claimed, claimed + more_bytes));
    claim->bytes += more_bytes;
    return PST_OK;
}

static void shrink_memory_claim(struct memory_claim *claim, size_t fewer_bytes)
{
    if (fewer_bytes == 0)
        return;
    atomic_fetch_sub(&claimed_bytes, fewer_bytes);
    claim->bytes -= fewer_bytes;
}

enum pst_status memory_claim_set(struct memory_claim *claim, size_t *part_bytes, size_t bytes)
{
    enum pst_status status = PST_OK;

    if (bytes > *part_bytes)
        status = grow_memory_claim(claim, bytes - *part_bytes);
    else
        shrink_memory_claim(claim, *part_bytes - bytes);
    if (status == PST_OK)
        *part_bytes = bytes;
    return status;
}

void memory_claim_drop(struct memory_claim *claim, size_t *part_bytes)
{
    shrink_memory_claim(claim, *part_bytes);
    *part_bytes = 0;
}

bool memory_claim_may_stay(const struct memory_claim *claim)
{
    /* Large claims cannot take the last quarter, so slow downloads cannot keep a small one from staying. */
    if (claim->bytes <= SMALL_CLAIM_BYTES && atomic_load(&claimed_bytes) <= memory_budget_size() / 8 * 7)
        return true;
    return atomic_load(&claimed_bytes) - claim->bytes <= memory_budget_size() / 2;
}
