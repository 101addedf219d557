/* One budget for the memory in which the process reads and decompresses records for its users: a quarter of
 * memory_size_bytes, and at most 1 GB.
 *
 * Nobody waits for the budget. A claim that is refused gives back what it holds, and tries again later, so
 * claims cannot deadlock. Large claims leave a quarter of the budget to small ones, and tiny ones always
 * succeed. Threads: any; a claim belongs to its owner. */
#ifndef PENSTOCK_COMMON_OS_MEMORY_BUDGET_H
#define PENSTOCK_COMMON_OS_MEMORY_BUDGET_H

#include "common/buf.h"
#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MEMORY_BUDGET_BYTES_MAX (1u << 30)

struct clock;

/* What one reader holds. A zeroed claim is empty. */
struct memory_claim {
    size_t bytes;
    size_t granted_bytes; /* up to this size the claim is counted, but never refused */
};

/* Changes one part of a claim from *part_bytes to `bytes`. A part can always shrink. Otherwise nothing
 * changes after an error: PST_BUSY if other claims hold the memory, and PST_FULL if the claim can never be so
 * large. */
MUST_CHECK enum pst_status memory_claim_set(struct memory_claim *claim, size_t *part_bytes, size_t bytes);
/* Gives one part of a claim back. */
void memory_claim_drop(struct memory_claim *claim, size_t *part_bytes);
/* Returns whether the other claims leave so much room that the owner may hold this one while it is idle. */
bool memory_claim_may_stay(const struct memory_claim *claim);

/* Makes buffers a part of a claim: give them `account` with buf_set_account, and free them before
 * the claim. */
struct claimed_bufs {
    struct buf_account account;
    struct memory_claim *claim;
    size_t bytes;
    enum pst_status refusal; /* the first error of memory_claim_set; the owner may clear it */
};

void claimed_bufs_init(struct claimed_bufs *bufs, struct memory_claim *claim);

/* Returns the size in bytes that a claim can reach at most. */
size_t memory_claim_limit(void);
size_t memory_budget_used(void); /* in bytes */

/* State that stays for long and cannot be given back, like that of share groups, gets the quarter that large
 * claims leave. So it never keeps a claim waiting for good. Nothing is refused: its owners count what they
 * hold, and stop growing at the limit. All three are in bytes. */
void memory_state_add(int64_t bytes);
int64_t memory_state_used(void);
int64_t memory_state_limit(void);

/* A cache shares that quarter, and keeps itself within half of it. Both are in bytes. */
void memory_cache_add(int64_t bytes);
size_t memory_cache_limit(void);

/* A shortage lasts for as long as claims keep getting PST_BUSY. After 5 seconds of it, and then once a
 * minute, a thread that is refused calls `report` with the size that its claim asked for. Without this call,
 * no shortage is noticed. Call it before other threads start. */
void memory_budget_watch(const struct clock *clock, void (*report)(size_t wanted_bytes));
/* Returns whether owners that wait for a client have to give their memory back, and may not take it again
 * yet. They do so all at once, because a large claim may need the memory of all. That holds for two of every
 * three seconds of a shortage, so they too make progress. */
bool memory_budget_is_wanted(void);

/* For tests: replaces the size of the budget. */
void memory_budget_set(size_t bytes);

#endif
