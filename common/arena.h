/* An arena allocator with a budget. Each request has one arena.
 *
 * Memory from an arena is never freed individually. References to other objects (a segment, a metadata
 * image) are registered as cleanups, which run in reverse order when the arena is cleared. Exceeding the
 * budget means that the peer requested too much, and the caller responds with a protocol error.
 * Thread: only the owner. */
#ifndef PENSTOCK_COMMON_ARENA_H
#define PENSTOCK_COMMON_ARENA_H

#include "common/status.h"
#include "common/str.h"

#include <stddef.h>

struct arena;

/* `budget_bytes` limits the total allocated between two clears, with each size rounded up to 16 bytes.
 * Returns NULL if out of memory. */
struct arena *arena_new(size_t budget_bytes);
void arena_free(struct arena *arena);

/* Applies to later allocations; existing ones stay valid. */
void arena_set_budget(struct arena *arena, size_t budget_bytes);

/* Runs the cleanups and frees the memory, except for one block that is kept for the next request. */
void arena_clear(struct arena *arena);

/* Returns 16-byte aligned memory, not zeroed, or NULL if over budget or out of memory. A size of 0 returns
 * a valid pointer. */
void *arena_alloc(struct arena *arena, size_t size_bytes);
void *arena_alloc_zero(struct arena *arena, size_t size_bytes);
/* Allocates `count` zeroed elements. Returns NULL if the size overflows. */
void *arena_array(struct arena *arena, size_t count, size_t element_bytes);
/* Returns a NUL-terminated copy, or NULL if `s` is null or the allocation fails. */
char *arena_str_dup(struct arena *arena, struct str s);
char *arena_printf(struct arena *arena, const char *format, ...) PRINTF_LIKE(2, 3);

/* Calls function(arg) at the next clear. On PST_NOMEM nothing is registered and the caller still owns
 * `arg`. */
MUST_CHECK enum pst_status arena_on_clear(struct arena *arena, void (*function)(void *arg), void *arg);

size_t arena_used_bytes(const struct arena *arena);

#endif
