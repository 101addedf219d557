#include "common/os/memory_budget.h"

#include "common/list.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/memory.h"

#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>

#define TINY_CLAIM_BYTES   (256u << 10)
#define SMALL_CLAIM_BYTES  (6u << 20)
#define SMALL_MEMORY_BYTES (UINT64_C(2) << 30)

#define SHORTAGE_GAP_US    2000000 /* longer than any reader waits before it tries again */
#define SHORTAGE_CYCLE_US  3000000
#define SHORTAGE_REPORT_US 5000000
#define SHORTAGE_REPEAT_US 60000000

static struct {
    const struct clock *clock;
    void (*report)(size_t wanted_bytes);
    pthread_mutex_t lock; /* protects the monotonic times below */
    int64_t began_us;
    int64_t ends_us;
    int64_t report_us;
} shortage = {.lock = PTHREAD_MUTEX_INITIALIZER};

static pthread_once_t budget_once = PTHREAD_ONCE_INIT;
static size_t budget_bytes;
static _Atomic size_t claimed_bytes;
static _Atomic int64_t lasting_state_bytes;
static _Atomic int64_t cache_bytes;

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
    return atomic_load(&claimed_bytes) + (size_t)memory_state_used();
}

size_t memory_claim_limit(void)
{
    return memory_budget_size() / 4 * 3;
}

void memory_state_add(int64_t bytes)
{
    if (bytes != 0)
        atomic_fetch_add(&lasting_state_bytes, bytes);
}

int64_t memory_state_used(void)
{
    return atomic_load(&lasting_state_bytes);
}

int64_t memory_state_limit(void)
{
    return (int64_t)(memory_budget_size() / 4);
}

void memory_cache_add(int64_t bytes)
{
    atomic_fetch_add(&cache_bytes, bytes);
}

size_t memory_cache_limit(void)
{
    return (size_t)memory_state_limit() / 2;
}

void memory_budget_watch(const struct clock *clock, void (*report)(size_t wanted_bytes))
{
    shortage.clock = clock;
    shortage.report = report;
}

static void note_refused_claim(size_t wanted_bytes)
{
    int64_t now_us;
    bool is_due;

    if (shortage.clock == NULL)
        return;
    pthread_mutex_lock(&shortage.lock);
    now_us = clock_monotonic_us(shortage.clock);
    if (now_us >= shortage.ends_us) {
        shortage.began_us = now_us;
        shortage.report_us = now_us + SHORTAGE_REPORT_US;
    }
    shortage.ends_us = now_us + SHORTAGE_GAP_US;
    is_due = now_us >= shortage.report_us;
    if (is_due)
        shortage.report_us = now_us + SHORTAGE_REPEAT_US;
    pthread_mutex_unlock(&shortage.lock);
    if (is_due)
        shortage.report(wanted_bytes);
}

bool memory_budget_is_wanted(void)
{
    int64_t now_us;
    bool is_wanted;

    if (shortage.clock == NULL)
        return false;
    pthread_mutex_lock(&shortage.lock);
    now_us = clock_monotonic_us(shortage.clock);
    is_wanted =
        now_us < shortage.ends_us && (now_us - shortage.began_us) % SHORTAGE_CYCLE_US < SHORTAGE_GAP_US;
    pthread_mutex_unlock(&shortage.lock);
    return is_wanted;
}

/* Returns how much all claims together may hold when this one has grown to `bytes`. */
static size_t limit_for_claim(const struct memory_claim *claim, size_t bytes)
{
    if (bytes <= claim->granted_bytes || bytes <= TINY_CLAIM_BYTES)
        return SIZE_MAX;
    if (bytes > SMALL_CLAIM_BYTES)
        return memory_claim_limit();
    return memory_budget_size() - (size_t)min_i64(memory_state_used() + cache_bytes, memory_state_limit());
}

static enum pst_status grow_memory_claim(struct memory_claim *claim, size_t more_bytes)
{
    size_t limit = limit_for_claim(claim, claim->bytes + more_bytes);
    size_t claimed = atomic_load(&claimed_bytes);

    if (claim->bytes + more_bytes > limit)
        return PST_FULL;
    do {
        if (claimed + more_bytes > limit) {
            note_refused_claim(claim->bytes + more_bytes);
            return PST_BUSY;
        }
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

static bool resize_claimed_buf(struct buf_account *account, size_t from_bytes, size_t to_bytes)
{
    struct claimed_bufs *bufs = CONTAINER_OF(account, struct claimed_bufs, account);
    enum pst_status status = memory_claim_set(bufs->claim, &bufs->bytes, bufs->bytes - from_bytes + to_bytes);

    if (bufs->refusal == PST_OK)
        bufs->refusal = status;
    return status == PST_OK;
}

void claimed_bufs_init(struct claimed_bufs *bufs, struct memory_claim *claim)
{
    *bufs = (struct claimed_bufs){.account.resize = resize_claimed_buf, .claim = claim};
}

bool memory_claim_may_stay(const struct memory_claim *claim)
{
    /* Large claims cannot take the last quarter, so slow downloads cannot keep a small one from staying. */
    if (claim->bytes <= SMALL_CLAIM_BYTES && atomic_load(&claimed_bytes) <= memory_budget_size() / 8 * 7)
        return true;
    if (atomic_load(&claimed_bytes) - claim->bytes <= memory_budget_size() / 2)
        return true;
    note_refused_claim(claim->bytes); /* its owner has to wait too */
    return false;
}
