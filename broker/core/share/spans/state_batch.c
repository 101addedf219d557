#include "broker/core/share/spans/state_batch.h"

#include "common/bisect.h"
#include "common/minmax.h"

#include <stdlib.h>
#include <string.h>

/* A few small changes to a long list are made in place. */
#define LONG_LIST_BATCHES 128
#define SPLICES_MAX       8
#define TOUCHED_MAX       16 /* batches that one such change overlaps or adjoins */

bool state_batches_are_valid(int64_t start_offset, const struct state_batch *batches, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct state_batch *batch = &batches[i];

        if (batch->first_offset < 0 || batch->first_offset > batch->last_offset ||
            batch->last_offset >= SHARE_OFFSET_MAX || batch->delivery_state < RECORD_AVAILABLE ||
            batch->delivery_state > RECORD_ARCHIVED || batch->delivery_count < 0)
            return false;
    }
    return start_offset >= -1 && start_offset <= SHARE_OFFSET_MAX;
}

static bool are_state_batches_alike(const struct state_batch *a, const struct state_batch *b)
{
    return a->delivery_state == b->delivery_state && a->delivery_count == b->delivery_count &&
           a->due_ms == b->due_ms && a->wait_ms == b->wait_ms && a->lock_owner == b->lock_owner &&
           a->cause == b->cause;
}

static void append_state_batch(struct state_batches *to, const struct state_batch *like, int64_t first,
                               int64_t last)
{
    struct state_batch *tail = to->count == 0 ? NULL : &to->at[to->count - 1];

    if (tail == NULL || tail->last_offset + 1 != first || !are_state_batches_alike(tail, like)) {
        tail = &to->at[to->count++];
        *tail = *like;
        tail->first_offset = first;
    }
    tail->last_offset = last;
}

static bool outranks(const struct state_batch *a, const struct state_batch *b)
{
    return a->delivery_count != b->delivery_count ? a->delivery_count > b->delivery_count
                                                  : a->delivery_state > b->delivery_state;
}

/* Returns how many batches of a sorted list end below `limit`. */
static uint32_t count_state_batches_below(const struct state_batch *batches, uint32_t count, int64_t limit)
{
    size_t at;

    BISECT(at, count, batches[at].last_offset < limit);
    return (uint32_t)at;
}

/* Sweeps over two sorted lists from the offset `at` on. The first has no equal neighbours. `to` has room for
 * twice their batches. */
static void overlay_state_batches(const struct state_batch *lists[2], const uint32_t counts[2], int64_t at,
                                  struct state_batches *to)
{
    uint32_t next[2] = {0, 0};

    for (;;) {
        const struct state_batch *winner = NULL;
        int64_t until = INT64_MAX; /* the next offset at which a batch begins or has ended */

        for (unsigned side = 0; side < 2; side++) {
            const struct state_batch *batch;
            int64_t edge;

            while (next[side] < counts[side] && lists[side][next[side]].last_offset < at)
                next[side]++;
            if (next[side] == counts[side])
                continue;
            batch = &lists[side][next[side]];
            edge = batch->first_offset > at ? batch->first_offset : batch->last_offset + 1;
            until = min_i64(edge, until);
            if (batch->first_offset <= at && (winner == NULL || !outranks(winner, batch)))
                winner = batch;
        }
        if (until == INT64_MAX)
            return;
        if (winner != NULL)
            append_state_batch(to, winner, at, until - 1);
        at = until;
        /* A write changes a few of what may be many thousands of batches. */
        if (next[0] < counts[0] && winner == &lists[0][next[0]] && winner->last_offset < at) {
            int64_t limit = next[1] < counts[1] ? lists[1][next[1]].first_offset : INT64_MAX;
            uint32_t unchanged = count_state_batches_below(winner + 1, counts[0] - next[0] - 1, limit);

            memcpy(&to->at[to->count], winner + 1, unchanged * sizeof *winner);
            to->count += unchanged;
            next[0] += unchanged;
            at = lists[0][next[0]].last_offset + 1;
        }
    }
}

/* Finds the batches that a change overlaps or adjoins, and returns their number. */
static uint32_t find_touched_batches(const struct state_batches *list, const struct state_batch *change,
                                     uint32_t *ret_first)
{
    uint32_t end = count_state_batches_below(list->at, list->count, change->last_offset + 1);

    if (end < list->count && list->at[end].first_offset <= change->last_offset + 1)
        end++;
    *ret_first = count_state_batches_below(list->at, list->count, change->first_offset - 1);
    return end - *ret_first;
}

static bool can_splice_changes(const struct state_batches *to, const struct state_batch *changes,
                               uint32_t count)
{
    uint32_t first;

    if (to->count < LONG_LIST_BATCHES || count > SPLICES_MAX ||
        to->capacity - to->count < count * (TOUCHED_MAX + 2))
        return false;
    for (uint32_t i = 0; i < count; i++) /* the change before this one can add a neighbour */
        if (find_touched_batches(to, &changes[i], &first) + 1 > TOUCHED_MAX)
            return false;
    return true;
}

static void splice_change(struct state_batches *to, const struct state_batch *change)
{
    uint32_t first;
    uint32_t touched = find_touched_batches(to, change, &first);
    struct state_batch *place = &to->at[first];
    const struct state_batch *lists[2] = {place, change};
    const uint32_t counts[2] = {touched, 1};
    struct state_batch room[2 * (TOUCHED_MAX + 1)];
    struct state_batches merged = {.at = room};

    overlay_state_batches(lists, counts, 0, &merged);
    if (merged.count != touched)
        memmove(place + merged.count, place + touched, (to->count - first - touched) * sizeof *place);
    memcpy(place, merged.at, merged.count * sizeof *place);
    to->count = to->count - touched + merged.count;
}

static void drop_state_below(struct state_batches *list, int64_t start_offset)
{
    uint32_t dropped = count_state_batches_below(list->at, list->count, start_offset);

    list->count -= dropped;
    if (dropped > 0)
        memmove(list->at, list->at + dropped, list->count * sizeof *list->at);
    if (list->count > 0)
        list->at[0].first_offset = max_i64(list->at[0].first_offset, start_offset);
}

static bool is_in_offset_order(const struct state_batch *batches, uint32_t count)
{
    for (uint32_t i = 1; i < count; i++) {
        if (batches[i].first_offset <= batches[i - 1].last_offset)
            return false;
    }
    return true;
}

/* A merge sort, in which merging also resolves the overlaps. */
static enum pst_status merge_unordered(struct state_batches *to, const struct state_batch *batches,
                                       uint32_t count, int64_t start_offset)
{
    struct state_batches halves[2] = {{0}, {0}};
    enum pst_status status = state_batches_merge(&halves[0], batches, count / 2, start_offset);

    if (status == PST_OK)
        status = state_batches_merge(&halves[1], batches + count / 2, count - count / 2, start_offset);
    if (status == PST_OK)
        status = state_batches_merge(&halves[0], halves[1].at, halves[1].count, start_offset);
    if (status == PST_OK)
        status = state_batches_merge(to, halves[0].at, halves[0].count, start_offset);
    free(halves[0].at);
    free(halves[1].at);
    return status;
}

enum pst_status state_batches_merge(struct state_batches *to, const struct state_batch *batches,
                                    uint32_t count, int64_t start_offset)
{
    const struct state_batch *lists[2] = {to->at, batches};
    const uint32_t counts[2] = {to->count, count};
    struct state_batches merged = {0};

    if (to->count == 0 && count == 0)
        return PST_OK;
    if (!is_in_offset_order(batches, count))
        return merge_unordered(to, batches, count, start_offset);
    if (can_splice_changes(to, batches, count)) {
        for (uint32_t i = 0; i < count; i++)
            splice_change(to, &batches[i]);
        drop_state_below(to, start_offset);
        return PST_OK;
    }
    merged.capacity = 2 * ((size_t)to->count + count);
    merged.at = malloc(merged.capacity * sizeof *merged.at);
    if (merged.at == NULL)
        return PST_NOMEM;
    overlay_state_batches(lists, counts, start_offset, &merged);
    free(to->at);
    *to = merged;
    return PST_OK;
}
