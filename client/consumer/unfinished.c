#include "client/consumer/unfinished.h"

#include "common/array.h"
#include "common/bisect.h"

#include <stdlib.h>
#include <string.h>

static bool reserve_range(struct unfinished *set)
{
    if (set->end < set->capacity)
        return true;
    if (set->head <= set->end / 2)
        return ARRAY_RESERVE(set->ranges, set->capacity, set->end + 1);
    memmove(set->ranges, set->ranges + set->head, (set->end - set->head) * sizeof *set->ranges);
    set->end -= set->head;
    set->head = 0;
    return true;
}

static bool extend_last_range(struct unfinished *set, const struct pst_message *message)
{
    struct unfinished_range *range;

    if (set->head == set->end)
        return false;
    range = &set->ranges[set->end - 1];
    if (message->offset <= range->last) /* only in a malformed log */
        return true;
    if (range->generation != message->generation || range->epoch != message->leader_epoch)
        return false;
    if (range->last != message->offset - 1) {
        if (set->has_single_marks || set->end - set->head < UNFINISHED_RANGES_MAX)
            return false;
        set->merged_end = message->offset;
    }
    range->last = message->offset;
    return true;
}

bool unfinished_add(struct unfinished *set, const struct pst_message *messages, size_t count)
{
    for (const struct pst_message *it = messages; it < messages + count; it++) {
        if (extend_last_range(set, it))
            continue;
        if (!reserve_range(set)) {
            unfinished_remove_from(set, messages[0].offset);
            return false;
        }
        set->ranges[set->end++] = (struct unfinished_range){
            .first = it->offset, .last = it->offset, .epoch = it->leader_epoch, .generation = it->generation};
    }
    return true;
}

/* Returns the index of the first range that does not end before `offset`. */
static size_t search_ranges(const struct unfinished *set, int64_t offset)
{
    size_t at;

    BISECT(at, set->end - set->head, set->ranges[set->head + at].last < offset);
    return set->head + at;
}

bool unfinished_remove(struct unfinished *set, int64_t offset, uint32_t generation)
{
    struct unfinished_range *range;
    size_t at;

    if (set->head < set->end) { /* records tend to finish in order, which needs no search and no memory */
        range = &set->ranges[set->head];
        if (offset == range->first && generation == range->generation) {
            set->has_single_marks = true;
            set->head += range->first++ == range->last;
            return true;
        }
    }
    if (!reserve_range(set))
        return false;
    set->has_single_marks = true;
    at = search_ranges(set, offset);
    range = &set->ranges[at];
    if (at == set->end || offset < range->first ||
        (generation != GENERATION_ANY && generation != range->generation))
        return true;
    if (range->first == range->last) { /* few ranges precede this one */
        memmove(set->ranges + set->head + 1, set->ranges + set->head, (at - set->head) * sizeof *range);
        set->head++;
    } else if (offset == range->first) {
        range->first++;
    } else if (offset == range->last) {
        range->last--;
    } else {
        memmove(range + 1, range, (set->end - at) * sizeof *range);
        set->end++;
        range[0].last = offset - 1;
        range[1].first = offset + 1;
    }
    return true;
}

void unfinished_remove_through(struct unfinished *set, int64_t offset, uint32_t generation)
{
    for (; set->head < set->end; set->head++) {
        struct unfinished_range *range = &set->ranges[set->head];

        if (range->first > offset ||
            (generation != GENERATION_ANY && (int32_t)(range->generation - generation) > 0))
            return;
        if (range->last > offset) {
            range->first = offset + 1;
            return;
        }
    }
}

void unfinished_remove_from(struct unfinished *set, int64_t offset)
{
    size_t at = search_ranges(set, offset);

    if (at < set->end && set->ranges[at].first < offset)
        set->ranges[at++].last = offset - 1;
    set->end = at;
    if (set->merged_end > offset)
        set->merged_end = offset;
}

int64_t unfinished_count(const struct unfinished *set)
{
    int64_t count = 0;

    for (size_t i = set->head; i < set->end; i++)
        count += set->ranges[i].last - set->ranges[i].first + 1;
    return count;
}

void unfinished_free(struct unfinished *set)
{
    free(set->ranges);
    *set = (struct unfinished){0};
}
