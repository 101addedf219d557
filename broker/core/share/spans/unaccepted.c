#include "broker/core/share/spans/unaccepted.h"

#include "common/minmax.h"

#define FIRST_BOUND(ranges, kind) ((ranges)->bounds[(int64_t)(kind)*2])
#define END_BOUND(ranges, kind)   ((ranges)->bounds[(int64_t)(kind)*2 + 1])

struct unaccepted unaccepted_of(const int64_t *bounds, int32_t count)
{
    struct unaccepted ranges = {.count = 2 * UNACCEPTED_KINDS};

    if (count != ranges.count)
        return (struct unaccepted){0};
    for (int32_t i = 0; i < count; i++) {
        if (bounds[i] < 0)
            return (struct unaccepted){0};
        ranges.bounds[i] = bounds[i];
    }
    return ranges;
}

struct unaccepted unaccepted_below(int64_t end)
{
    struct unaccepted ranges = {.count = 2 * UNACCEPTED_KINDS};

    unaccepted_add(&ranges, UNACCEPTED_DROPPED, 0, end);
    return ranges;
}

void unaccepted_add(struct unaccepted *ranges, enum unaccepted_kind kind, int64_t first, int64_t end)
{
    bool is_empty = FIRST_BOUND(ranges, kind) >= END_BOUND(ranges, kind);

    if (first >= end)
        return;
    FIRST_BOUND(ranges, kind) = is_empty ? first : min_i64(FIRST_BOUND(ranges, kind), first);
    END_BOUND(ranges, kind) = is_empty ? end : max_i64(END_BOUND(ranges, kind), end);
}

void unaccepted_limit(struct unaccepted *ranges, int64_t start, int64_t end)
{
    for (enum unaccepted_kind kind = UNACCEPTED_DROPPED; kind < UNACCEPTED_KINDS; kind++) {
        END_BOUND(ranges, kind) = min_i64(END_BOUND(ranges, kind), end);
        if (END_BOUND(ranges, kind) <= start)
            FIRST_BOUND(ranges, kind) = END_BOUND(ranges, kind) = 0;
    }
}

void unaccepted_merge(struct unaccepted *stored, const struct unaccepted *written)
{
    if (stored->count == 0 || written->count == 0) {
        *stored = *written;
        return;
    }
    for (enum unaccepted_kind kind = UNACCEPTED_DROPPED; kind < UNACCEPTED_KINDS; kind++) {
        /* The leader's range begins above the stored one only if it has forgotten that. */
        if (FIRST_BOUND(written, kind) >= END_BOUND(stored, kind))
            FIRST_BOUND(stored, kind) = END_BOUND(stored, kind) = 0;
        unaccepted_add(stored, kind, FIRST_BOUND(written, kind), END_BOUND(written, kind));
    }
}

bool unaccepted_may_have(const struct unaccepted *ranges, enum unaccepted_kind kind, int64_t offset)
{
    return ranges->count == 0 || (offset >= FIRST_BOUND(ranges, kind) && offset < END_BOUND(ranges, kind));
}
