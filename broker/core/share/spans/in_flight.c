/* "A record's life" in ../README.md shows the states of a span and the usual transitions. There are three
 * more: in_flight_skip archives available offsets, ACK_GAP archives acquired ones, and ACK_UNDO makes
 * acquired ones available without counting the delivery. */
#include "broker/core/share/spans/in_flight.h"

#include "common/minmax.h"
#include "common/random.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define STORED_SESSION_OWNER   INT64_MAX /* stands for any session in a stored lock */

/* While dead letters cannot be written, their reasons add up. Beyond these sizes, new ones are left out. */
#define ALL_REASONS_BYTES_MAX  (4 << 20)
#define REASON_BYTES_PER_ENTRY 256 /* of entries_max */

#define BATCH_ENTRIES_SPARE    100 /* the rest of a batch exceeds entries_max by at most this */

/* ---- the list ---- */

static int64_t span_size(const struct span *span)
{
    return span->last - span->first + 1;
}

static bool is_span_finished(const struct span *span)
{
    return span->state == RECORD_ACKNOWLEDGED || span->state == RECORD_ARCHIVED;
}

static bool is_span_skipped(const struct span *span)
{
    return span->state == RECORD_ARCHIVED && span->delivery_count == 0;
}

static bool is_span_due(const struct span *span)
{
    return span->state == RECORD_AVAILABLE && (span->due_ms == 0 || span->awaits_turn) &&
           !span->is_behind_key;
}

static bool is_span_waiting_suspect(const struct span *span)
{
    return is_span_due(span) && span->cause == CAUSE_OF_SUSPECT && !span->is_admitted;
}

static bool is_span_ready(const struct span *span)
{
    return is_span_due(span) && !is_span_waiting_suspect(span);
}

static bool are_spans_alike(const struct span *a, const struct span *b)
{
    return a->state == b->state && a->delivery_count == b->delivery_count && a->owner == b->owner &&
           a->due_ms == b->due_ms && a->cause == b->cause && a->is_dirty == b->is_dirty &&
           a->is_behind_key == b->is_behind_key && a->is_admitted == b->is_admitted &&
           a->awaits_turn == b->awaits_turn && a->reason == NULL && b->reason == NULL;
}

static bool is_receipt_owner(uint64_t owner)
{
    return (owner & RECEIPT_OWNER_BIT) != 0;
}

/* Gives a span without a reason its own copy of one. Without the memory for that, it gets none. */
static void set_span_reason(struct in_flight *flight, struct span *span, struct str reason)
{
    size_t length = min_size(reason.length, REASON_BYTES_MAX);

    span->reason = length == 0 ? NULL : malloc(length);
    span->reason_length = span->reason == NULL ? 0 : (uint16_t)length;
    if (span->reason != NULL)
        memcpy(span->reason, reason.at, length);
    flight->reason_bytes += span->reason_length;
}

static void clear_span_reason(struct in_flight *flight, struct span *span)
{
    flight->reason_bytes -= span->reason_length;
    free(span->reason);
    span->reason = NULL;
    span->reason_length = 0;
}

/* `sign` is 1 or -1. */
static void add_span_to_sums(struct in_flight *flight, const struct span *span, int64_t sign)
{
    int64_t size = sign * span_size(span);

    flight->by_state[span->state] += size;
    flight->entries += is_span_finished(span) ? sign : size;
    flight->admitted += span->is_admitted ? size : 0;
    if (is_span_ready(span))
        flight->ready += size;
    else if (is_span_waiting_suspect(span))
        flight->suspects += size;
    else if (span->state == RECORD_AVAILABLE && span->due_ms != 0 && !span->awaits_turn)
        flight->delayed += size;
}

/* Every change of a span lies between these two calls, which keep the sums and the tree current. */
static void begin_span_change(struct in_flight *flight, const struct span *span)
{
    add_span_to_sums(flight, span, -1);
}

static void end_span_change(struct in_flight *flight, struct span *span)
{
    static const uint8_t marks_by_state[RECORD_ARCHIVED + 1] = {[RECORD_AVAILABLE] = SPAN_AVAILABLE,
                                                                [RECORD_ACQUIRED] = SPAN_ACQUIRED,
                                                                [RECORD_ARCHIVING] = SPAN_ARCHIVING};

    add_span_to_sums(flight, span, 1);
    span->marks = marks_by_state[span->state] | SPAN_UNSETTLED;
    if (is_span_ready(span))
        span->marks |= SPAN_READY;
    if (is_span_waiting_suspect(span))
        span->marks |= span->awaits_turn ? SPAN_SUSPECT : SPAN_NEW_SUSPECT;
    if (span->is_dirty)
        span->marks |= SPAN_DIRTY;
    span_tree_update(span);
}

static void set_span_last(struct in_flight *flight, struct span *span, int64_t last)
{
    begin_span_change(flight, span);
    span->last = last;
    end_span_change(flight, span);
}

static void set_span_due(struct in_flight *flight, struct span *span, int64_t due_ms)
{
    begin_span_change(flight, span);
    span->due_ms = due_ms;
    end_span_change(flight, span);
}

static void set_span_dirty(struct in_flight *flight, struct span *span, bool is_dirty)
{
    begin_span_change(flight, span);
    span->is_dirty = is_dirty;
    end_span_change(flight, span);
}

/* Inserts a copy of `like` that begins at `first`. Returns false if out of memory. */
static bool insert_span(struct in_flight *flight, struct span *previous, const struct span *like,
                        int64_t first)
{
    struct span *span = malloc(sizeof *span);

    if (span == NULL) {
        flight->is_broken = true;
        return false;
    }
    *span = *like;
    span->first = first;
    set_span_reason(flight, span, span_reason(like));
    span_tree_insert(&flight->spans, previous, span);
    end_span_change(flight, span);
    return true;
}

static void delete_span(struct in_flight *flight, struct span *span)
{
    add_span_to_sums(flight, span, -1);
    span_tree_remove(&flight->spans, span);
    clear_span_reason(flight, span);
    free(span);
}

/* Adds the offsets from the end offset to value.last. */
static void append_span(struct in_flight *flight, struct span value)
{
    struct span *tail = flight->spans.tail;

    if (value.last < flight->end)
        return;
    if (tail != NULL && are_spans_alike(tail, &value))
        set_span_last(flight, tail, value.last);
    else if (!insert_span(flight, tail, &value, flight->end))
        return;
    flight->end = value.last + 1;
    flight->is_dirty |= value.is_dirty && value.state != RECORD_ACQUIRED;
}

/* Moves the offsets from `offset` on into a new span after this one. Returns false if out of memory. */
static bool split_span(struct in_flight *flight, struct span *span, int64_t offset)
{
    if (!insert_span(flight, span, span, offset))
        return false;
    set_span_last(flight, span, offset - 1);
    return true;
}

struct span *in_flight_find(struct in_flight *flight, int64_t offset)
{
    return span_tree_find(&flight->spans, offset);
}

/* Returns a span that begins at `first` and ends at `last` or earlier. If memory runs out, it may
 * be larger. */
static struct span *cut_span(struct in_flight *flight, int64_t first, int64_t last)
{
    struct span *span = in_flight_find(flight, first);

    if (span->first < first && split_span(flight, span, first))
        span = span->next;
    if (span->last > last)
        split_span(flight, span, last + 1);
    return span;
}

struct span *in_flight_next(struct in_flight *flight, int64_t offset, unsigned marks)
{
    if (offset >= flight->end || flight->spans.root == NULL ||
        (flight->spans.root->subtree_marks & marks) == 0)
        return NULL;
    return span_tree_marked(in_flight_find(flight, offset), marks);
}

/* Returns the first offsets of the range that have one of the marks as a span of their own, or NULL. */
static struct span *cut_marked_span(struct in_flight *flight, int64_t first, int64_t last, unsigned marks)
{
    const struct span *span = first > last ? NULL : in_flight_next(flight, first, marks);

    return span == NULL || span->first > last ? NULL : cut_span(flight, max_i64(first, span->first), last);
}

/* Returns the span that has its offsets afterwards. */
static struct span *settle_span(struct in_flight *flight, struct span *span)
{
    if (span->previous != NULL && are_spans_alike(span->previous, span))
        span = span->previous;
    while (span->next != NULL && are_spans_alike(span, span->next)) {
        if (span->next->origin_size > span->origin_size)
            span->origin_size = span->next->origin_size;
        set_span_last(flight, span, span->next->last);
        delete_span(flight, span->next);
    }
    if (span->state == RECORD_ACQUIRED && span_size(span) > span->origin_size)
        span->origin_size = (uint32_t)span_size(span);
    span->marks &= (uint8_t)~SPAN_UNSETTLED;
    span_tree_update(span);
    return span;
}

void in_flight_settle(struct in_flight *flight)
{
    struct span_tree *spans = &flight->spans;

    while (spans->head != NULL && is_span_finished(spans->head)) {
        flight->start = spans->head->last + 1;
        delete_span(flight, spans->head);
    }
    for (struct span *span = spans->head; (span = span_tree_marked(span, SPAN_UNSETTLED)) != NULL;)
        span = settle_span(flight, span)->next;
    flight->next_due_ms = spans->root == NULL ? INT64_MAX : spans->root->subtree_due_ms;
}

static int64_t count_free_locks(const struct in_flight *flight)
{
    return flight->rules->max_record_locks - flight->ready - flight->by_state[RECORD_ACQUIRED] -
           flight->by_state[RECORD_ARCHIVING];
}

static int64_t count_free_entries(const struct in_flight *flight, int64_t limit, int64_t spare)
{
    if (flight->entries_max > 0)
        limit = min_i64(limit, flight->entries_max + min_i64(spare, flight->entries_max));
    return limit - flight->entries;
}

int64_t in_flight_room(const struct in_flight *flight)
{
    return min_i64(count_free_locks(flight), count_free_entries(flight, STATE_ENTRIES_FULL, 0));
}

int64_t in_flight_room_in_batch(const struct in_flight *flight)
{
    return min_i64(count_free_locks(flight) + BATCH_OVERSHOOT_MAX,
                   count_free_entries(flight, STATE_ENTRIES_MAX, BATCH_ENTRIES_SPARE));
}

static bool has_deliveries_left(const struct delivery_rules *rules, const struct span *span)
{
    return rules->retries_for_ever || span->delivery_count < rules->delivery_count_limit;
}

/* With two deliveries, one lost worker would make all its records run one at a time. */
static bool makes_suspect(const struct delivery_rules *rules, int16_t lost_delivery)
{
    return rules->isolation != NULL && rules->delivery_count_limit > 2 &&
           lost_delivery == rules->delivery_count_limit - 1;
}

/* A session's lock does not outlast its leader. A queue stores it anyway, so that its delivery counts. */
static bool is_lock_stored(const struct delivery_rules *rules, uint64_t owner)
{
    return is_receipt_owner(owner) || rules->isolation != NULL;
}

/* A session held the loaded span under an earlier leader. If that was its last delivery, the span gets a lock
 * that has already ended, so that the next tick gives it up. */
static void count_interrupted_delivery(const struct delivery_rules *rules, struct span *span)
{
    span->delivery_count++;
    span->cause = makes_suspect(rules, span->delivery_count) ? CAUSE_OF_SUSPECT : CAUSE_UNKNOWN;
    span->due_ms = 0;
    if (has_deliveries_left(rules, span))
        return;
    span->state = RECORD_ACQUIRED;
    span->owner = STORED_SESSION_OWNER;
    span->due_ms = 1;
}

static struct span span_of_stored(const struct delivery_rules *rules, const struct state_batch *batch,
                                  int64_t limit)
{
    struct span span = {.last = min_i64(batch->last_offset, limit - 1),
                        .origin_size =
                            (uint32_t)min_i64(batch->last_offset - batch->first_offset + 1, UINT32_MAX),
                        .delivery_count = batch->delivery_count,
                        .state = batch->delivery_state == RECORD_ACQUIRED ? RECORD_AVAILABLE
                                                                          : (uint8_t)batch->delivery_state};

    if (span.state == RECORD_ARCHIVING)
        span.cause = (uint8_t)batch->cause < ARCHIVE_CAUSES ? (uint8_t)batch->cause : CAUSE_UNKNOWN;
    if (span.state == RECORD_AVAILABLE) {
        span.due_ms = batch->due_ms;
        /* Release 0.7.0 has stored some suspects with CAUSE_EXHAUSTED. */
        if ((batch->cause == CAUSE_OF_SUSPECT || batch->cause == CAUSE_EXHAUSTED) &&
            makes_suspect(rules, span.delivery_count))
            span.cause = CAUSE_OF_SUSPECT;
        if (batch->lock_owner == STORED_SESSION_OWNER && span.delivery_count < INT16_MAX)
            count_interrupted_delivery(rules, &span);
    }
    if (span.due_ms != 0 && is_receipt_owner((uint64_t)batch->lock_owner) &&
        span.delivery_count < INT16_MAX) {
        span.state = RECORD_ACQUIRED;
        span.owner = (uint64_t)batch->lock_owner;
        span.delivery_count++;
        span.is_admitted = span.cause == CAUSE_OF_SUSPECT;
    }
    return span;
}

void in_flight_load(struct in_flight *flight, int64_t start, const struct state_batch *batches,
                    uint32_t count, int64_t limit)
{
    flight->start = flight->end = min_i64(start, limit);
    for (uint32_t i = 0; i < count && batches[i].first_offset < limit; i++) {
        in_flight_extend(flight, batches[i].first_offset - 1);
        append_span(flight, span_of_stored(flight->rules, &batches[i], limit));
    }
    in_flight_settle(flight);
}

void in_flight_free(struct in_flight *flight)
{
    while (flight->spans.head != NULL)
        delete_span(flight, flight->spans.head);
}

/* ---- transitions ---- */

static void move_span(struct in_flight *flight, struct span *span, enum record_state state)
{
    struct crash_isolation *isolation = flight->rules->isolation;

    if (span->is_admitted && isolation != NULL)
        isolation->must_wake_others = true;
    begin_span_change(flight, span);
    span->state = (uint8_t)state;
    span->cause = CAUSE_UNKNOWN;
    clear_span_reason(flight, span);
    span->owner = 0;
    span->is_admitted = span->awaits_turn = false;
    span->due_ms = 0;
    span->is_dirty = flight->is_dirty = true;
    if (state != RECORD_AVAILABLE)
        span->is_behind_key = false;
    end_span_change(flight, span);
    if (state != RECORD_AVAILABLE && flight->on_done != NULL)
        flight->on_done(flight->arg, flight, span->first, span->last);
}

static void give_up_span(struct in_flight *flight, struct span *span, enum archive_cause cause)
{
    unaccepted_add(&flight->unaccepted,
                   flight->rules->has_dead_letters ? UNACCEPTED_GIVEN_UP : UNACCEPTED_DROPPED, span->first,
                   span->last + 1);
    move_span(flight, span, flight->rules->has_dead_letters ? RECORD_ARCHIVING : RECORD_ARCHIVED);
    if (span->state == RECORD_ARCHIVING)
        span->cause = (uint8_t)cause;
    else
        flight->dropped[cause] += span_size(span);
}

/* Returns the end of the back-off after a failed delivery, or 0 if there is none. */
static int64_t backoff_end_ms(const struct delivery_rules *rules, const struct span *span, int64_t now_ms)
{
    unsigned step = (unsigned)span->delivery_count < rules->backoff_count ? (unsigned)span->delivery_count
                                                                          : rules->backoff_count;

    /* now_ms is rounded down, so one more millisecond keeps the record from coming early */
    return step == 0 || rules->backoff_ms[step - 1] == 0 ? 0 : now_ms + rules->backoff_ms[step - 1] + 1;
}

static void release_span(struct in_flight *flight, struct span *span, int64_t due_ms)
{
    if (!has_deliveries_left(flight->rules, span)) {
        flight->counts->exhausted += (uint64_t)span_size(span);
        give_up_span(flight, span, CAUSE_EXHAUSTED);
        return;
    }
    move_span(flight, span, RECORD_AVAILABLE);
    set_span_due(flight, span, due_ms);
}

static void set_span_cause(struct in_flight *flight, struct span *span, enum archive_cause cause)
{
    begin_span_change(flight, span);
    span->cause = (uint8_t)cause;
    end_span_change(flight, span);
}

static void undo_span_delivery(struct in_flight *flight, struct span *span)
{
    enum archive_cause cause = (enum archive_cause)span->cause;

    move_span(flight, span, RECORD_AVAILABLE);
    span->delivery_count--;
    set_span_cause(flight, span, cause);
}

/* Releases a span whose worker has gone silent. */
static void release_lost_span(struct in_flight *flight, struct span *span, int64_t due_ms)
{
    release_span(flight, span, due_ms);
    if (makes_suspect(flight->rules, span->delivery_count))
        set_span_cause(flight, span, CAUSE_OF_SUSPECT);
}

/* Records that return together would be lost together again. So in a queue, this ends only the lock of the
 * span's first record, and makes its back-off a random 0 to 50 % longer. Returns the span that it has
 * released. */
static struct span *back_off_lost_span(struct in_flight *flight, struct span *span, int64_t now_ms)
{
    struct crash_isolation *isolation = flight->rules->isolation;
    int64_t due_ms = backoff_end_ms(flight->rules, span, now_ms);

    if (isolation != NULL && due_ms != 0 && has_deliveries_left(flight->rules, span)) {
        if (isolation->random == 0)
            isolation->random = (uint64_t)now_ms | 1;
        due_ms += (int64_t)(random_next(&isolation->random) % (uint64_t)((due_ms - now_ms + 1) / 2));
        span = cut_span(flight, span->first, span->first);
    }
    release_lost_span(flight, span, due_ms);
    return span;
}

static void end_span_lock(struct in_flight *flight, struct span *span, int64_t now_ms)
{
    span = back_off_lost_span(flight, span, now_ms);
    flight->counts->timed_out += (uint64_t)span_size(span);
    if (span->state == RECORD_ARCHIVING)
        span->cause = CAUSE_TIMED_OUT;
}

static void admit_span(struct in_flight *flight, struct span *span)
{
    begin_span_change(flight, span);
    span->is_admitted = true;
    span->awaits_turn = false;
    span->due_ms = 0;
    end_span_change(flight, span);
}

void in_flight_admit_suspect(struct in_flight *flight)
{
    const struct span *span = in_flight_next(flight, flight->start, SPAN_SUSPECT | SPAN_NEW_SUSPECT);

    if (span != NULL)
        admit_span(flight, cut_span(flight, span->first, span->first));
}

void in_flight_defer_suspects(struct in_flight *flight, int64_t now_ms)
{
    struct span *span;

    while ((span = in_flight_next(flight, flight->start, SPAN_NEW_SUSPECT)) != NULL) {
        begin_span_change(flight, span);
        span->awaits_turn = true;
        span->due_ms = now_ms + (int64_t)flight->rules->lock_duration_ms * SUSPECT_WAIT_LOCKS;
        end_span_change(flight, span);
    }
}

void in_flight_extend(struct in_flight *flight, int64_t last)
{
    append_span(flight, (struct span){.last = last, .state = RECORD_AVAILABLE});
}

void in_flight_set_behind_key(struct in_flight *flight, int64_t first, int64_t last, bool is_behind)
{
    struct span *span;

    while ((span = cut_marked_span(flight, first, last, SPAN_AVAILABLE | SPAN_ACQUIRED)) != NULL) {
        begin_span_change(flight, span);
        span->is_behind_key = is_behind;
        end_span_change(flight, span);
        first = span->last + 1;
    }
    append_span(flight, (struct span){.last = last, .state = RECORD_AVAILABLE, .is_behind_key = is_behind});
}

int16_t in_flight_acquire(struct in_flight *flight, int64_t first, int64_t last, uint64_t owner,
                          int64_t now_ms)
{
    int64_t due_ms = now_ms + flight->rules->lock_duration_ms;
    bool is_stored = is_lock_stored(flight->rules, owner);
    struct span *span;

    flight->counts->delivered += (uint64_t)(last - first + 1);
    flight->has_new_locks |= is_stored;
    if (first == flight->end) {
        append_span(flight, (struct span){.last = last,
                                          .due_ms = due_ms,
                                          .owner = owner,
                                          .delivery_count = 1,
                                          .state = RECORD_ACQUIRED,
                                          .is_dirty = is_stored});
        return 1;
    }
    span = cut_span(flight, first, last);
    if (span->delivery_count > 0)
        flight->counts->redelivered += (uint64_t)(last - first + 1);
    begin_span_change(flight, span);
    span->state = RECORD_ACQUIRED;
    span->owner = owner;
    span->is_dirty |= is_stored;
    span->due_ms = due_ms;
    if (span->delivery_count < INT16_MAX)
        span->delivery_count++;
    end_span_change(flight, span);
    return span->delivery_count;
}

/* Archives the offsets of the range that are in flight and have the mark, and returns their number. */
static int64_t archive_spans(struct in_flight *flight, int64_t first, int64_t last, enum span_mark mark)
{
    struct span *span;
    int64_t count = 0;

    while ((span = cut_marked_span(flight, first, last, mark)) != NULL) {
        move_span(flight, span, RECORD_ARCHIVED);
        count += span_size(span);
        first = span->last + 1;
    }
    return count;
}

int64_t in_flight_skip(struct in_flight *flight, int64_t first, int64_t last)
{
    int64_t count = archive_spans(flight, first, last, SPAN_AVAILABLE);

    if (first > last || last < flight->end)
        return count;
    count += last - flight->end + 1;
    append_span(flight, (struct span){.last = last, .state = RECORD_ARCHIVED, .is_dirty = true});
    return count;
}

int64_t in_flight_drop(struct in_flight *flight, int64_t first, int64_t last)
{
    for (const struct span *span = in_flight_next(flight, first, SPAN_AVAILABLE);
         span != NULL && span->first <= last; span = in_flight_next(flight, span->last + 1, SPAN_AVAILABLE))
        unaccepted_add(&flight->unaccepted, UNACCEPTED_DROPPED, max_i64(first, span->first),
                       min_i64(last, span->last) + 1);
    unaccepted_add(&flight->unaccepted, UNACCEPTED_DROPPED, flight->end, last + 1);
    return in_flight_skip(flight, first, last);
}

int64_t in_flight_give_up(struct in_flight *flight, int64_t first, int64_t last, enum archive_cause cause)
{
    struct span *span;
    int64_t count = 0;

    while ((span = cut_marked_span(flight, first, last, SPAN_AVAILABLE)) != NULL) {
        give_up_span(flight, span, cause);
        count += span_size(span);
        first = span->last + 1;
    }
    return count;
}

int64_t in_flight_archive(struct in_flight *flight, int64_t first, int64_t last)
{
    return archive_spans(flight, first, last, SPAN_ARCHIVING);
}

bool in_flight_has_session_locks(struct in_flight *flight)
{
    const struct span *span = span_tree_marked(flight->spans.head, SPAN_ACQUIRED);

    while (span != NULL && is_receipt_owner(span->owner))
        span = span_tree_marked(span->next, SPAN_ACQUIRED);
    return span != NULL;
}

int64_t in_flight_lock_end_ms(struct in_flight *flight, uint64_t owner)
{
    const struct span *span = span_tree_marked(flight->spans.head, SPAN_ACQUIRED);

    while (span != NULL && span->owner != owner)
        span = span_tree_marked(span->next, SPAN_ACQUIRED);
    return span == NULL ? 0 : span->due_ms;
}

/* Without a back-off, a record that makes its worker exit would be the first that each new worker gets. */
void in_flight_release_all(struct in_flight *flight, uint64_t owner, int64_t now_ms)
{
    const struct delivery_rules *rules = flight->rules;

    for (struct span *span = flight->spans.head; (span = span_tree_marked(span, SPAN_ACQUIRED)) != NULL;
         span = span->next) {
        if (span->owner != owner)
            continue;
        flight->counts->released += (uint64_t)span_size(span);
        release_lost_span(
            flight, span,
            span->delivery_count < rules->delivery_count_limit ? 0 : backoff_end_ms(rules, span, now_ms));
    }
}

void in_flight_lose_all(struct in_flight *flight, uint64_t owner, int64_t now_ms)
{
    for (struct span *span = flight->spans.head; (span = span_tree_marked(span, SPAN_ACQUIRED)) != NULL;
         span = span->next) {
        if (span->owner != owner)
            continue;
        span = back_off_lost_span(flight, span, now_ms);
        flight->counts->released += (uint64_t)span_size(span);
    }
}

void in_flight_tick(struct in_flight *flight, int64_t now_ms)
{
    struct span *span;

    while ((span = span_tree_first_due(&flight->spans)) != NULL && span->due_ms <= now_ms) {
        if (span->state == RECORD_ACQUIRED)
            end_span_lock(flight, span, now_ms);
        else if (span->awaits_turn)
            admit_span(flight, span);
        else
            set_span_due(flight, span, 0);
    }
}

/* ---- acknowledgement ---- */

bool ack_batches_are_valid(const struct ack_batch *batches, uint32_t count, enum ack_type type_max)
{
    int64_t previous = -1;

    for (uint32_t i = 0; i < count; i++) {
        const struct ack_batch *batch = &batches[i];

        if (batch->first <= previous || batch->first > batch->last || batch->type_count < 1 ||
            (batch->type_count > 1 && batch->last - batch->first != batch->type_count - 1))
            return false;
        for (int32_t k = 0; k < batch->type_count; k++) {
            if (batch->types[k] < ACK_GAP || batch->types[k] > (int8_t)type_max)
                return false;
        }
        previous = batch->last;
    }
    return true;
}

static enum kafka_error check_ack_batch(struct in_flight *flight, uint64_t owner,
                                        const struct ack_batch *batch)
{
    if (batch->last >= flight->end)
        return flight->spans.head == NULL ? KAFKA_INVALID_RECORD_STATE : KAFKA_INVALID_REQUEST;
    for (int64_t at = max_i64(batch->first, flight->start); at <= batch->last;) {
        const struct span *span = in_flight_find(flight, at);

        /* A range may reach over offsets that the broker has skipped, because Kafka would have delivered
         * them. */
        if (span->owner != owner && !is_span_skipped(span))
            return KAFKA_INVALID_RECORD_STATE;
        at = span->last + 1;
    }
    return KAFKA_NONE;
}

static void acknowledge_span(struct in_flight *flight, struct span *span, enum ack_type type, int64_t now_ms)
{
    uint64_t size = (uint64_t)span_size(span);

    switch (type) {
    case ACK_GAP:
        move_span(flight, span, RECORD_ARCHIVED);
        break;
    case ACK_ACCEPT:
        flight->counts->accepted += size;
        move_span(flight, span, RECORD_ACKNOWLEDGED);
        break;
    case ACK_RELEASE:
        flight->counts->released += size;
        release_span(flight, span, backoff_end_ms(flight->rules, span, now_ms));
        break;
    case ACK_REJECT:
        flight->counts->rejected += size;
        give_up_span(flight, span, CAUSE_REJECTED);
        break;
    case ACK_RENEW:
        set_span_due(flight, span, now_ms + flight->rules->lock_duration_ms);
        break;
    }
}

static void apply_ack_batch(struct in_flight *flight, const struct ack_batch *batch, int64_t now_ms)
{
    for (int64_t at = max_i64(batch->first, flight->start); at <= batch->last;) {
        int8_t type = batch->types[batch->type_count == 1 ? 0 : at - batch->first];
        int64_t last = batch->type_count == 1 ? batch->last : at;

        while (last < batch->last && batch->types[last + 1 - batch->first] == type)
            last++;
        while (at <= last) {
            struct span *span = cut_span(flight, at, last);

            if (span->state == RECORD_ACQUIRED)
                acknowledge_span(flight, span, (enum ack_type)type, now_ms);
            at = span->last + 1;
        }
    }
}

enum kafka_error in_flight_acknowledge(struct in_flight *flight, uint64_t owner,
                                       const struct ack_batch *batches, uint32_t count, int64_t now_ms)
{
    for (uint32_t i = 0; i < count; i++) {
        enum kafka_error error = check_ack_batch(flight, owner, &batches[i]);

        if (error != KAFKA_NONE)
            return error;
    }
    for (uint32_t i = 0; i < count; i++)
        apply_ack_batch(flight, &batches[i], now_ms);
    return KAFKA_NONE;
}

static bool holds_whole_batch(struct in_flight *flight, uint64_t owner, const struct ack_batch *batch)
{
    if (batch->first < flight->start || batch->first > batch->last || batch->last >= flight->end)
        return false;
    for (int64_t at = batch->first; at <= batch->last;) {
        const struct span *span = in_flight_find(flight, at);

        if (span->owner != owner)
            return false;
        at = span->last + 1;
    }
    return true;
}

/* Records that are retried leave half of the room to dead letters. Their span may be split, with a copy of
 * the reason for each record. */
static bool has_room_for_reason(const struct in_flight *flight, const struct span *span, struct str reason)
{
    int64_t bytes = flight->reason_bytes;

    if (span->state == RECORD_AVAILABLE)
        bytes = 2 * (bytes + span_size(span) * (int64_t)min_size(reason.length, REASON_BYTES_MAX));
    return bytes < ALL_REASONS_BYTES_MAX &&
           (flight->entries_max == 0 || bytes < flight->entries_max * REASON_BYTES_PER_ENTRY);
}

static void acknowledge_held_span(struct in_flight *flight, struct span *span, int8_t type,
                                  const struct ack_options *options, int64_t now_ms)
{
    int64_t retry_ms = options->delay_ms > 0 ? now_ms + options->delay_ms + 1 : 0;

    if (type == ACK_UNDO) {
        undo_span_delivery(flight, span);
        set_span_due(flight, span, retry_ms);
    } else if (type == ACK_RENEW) {
        span->is_dirty = flight->is_dirty = true;
        set_span_due(flight, span,
                     now_ms + (options->lock_ms > 0 ? options->lock_ms : flight->rules->lock_duration_ms));
    } else if (type == ACK_RELEASE && options->delay_ms != GROUP_BACKOFF) {
        flight->counts->released += (uint64_t)span_size(span);
        release_span(flight, span, retry_ms);
    } else {
        acknowledge_span(flight, span, (enum ack_type)type, now_ms);
    }
    if ((type == ACK_RELEASE || type == ACK_REJECT) && !is_span_finished(span) &&
        has_room_for_reason(flight, span, options->reason))
        set_span_reason(flight, span, options->reason);
}

bool in_flight_acknowledge_held(struct in_flight *flight, uint64_t owner, const struct ack_batch *batch,
                                const struct ack_options *options, int64_t now_ms)
{
    if (!holds_whole_batch(flight, owner, batch))
        return false;
    for (int64_t at = batch->first; at <= batch->last;) {
        struct span *span = cut_span(flight, at, batch->last);

        acknowledge_held_span(flight, span, batch->types[0], options, now_ms);
        at = span->last + 1;
    }
    return true;
}

/* ---- storing ---- */

static struct state_batch stored_form_of(const struct delivery_rules *rules, const struct span *span)
{
    struct state_batch batch = {.first_offset = span->first,
                                .last_offset = span->last,
                                .delivery_state = (int8_t)span->state,
                                .delivery_count = span->delivery_count,
                                .cause = (int8_t)span->cause,
                                .due_ms = span->awaits_turn ? 0 : span->due_ms};

    if (span->state != RECORD_ACQUIRED)
        return batch;
    batch.delivery_state = RECORD_AVAILABLE;
    batch.delivery_count--;
    if (is_receipt_owner(span->owner)) {
        batch.lock_owner = (int64_t)span->owner;
    } else {
        batch.lock_owner = is_lock_stored(rules, span->owner) ? STORED_SESSION_OWNER : 0;
        batch.due_ms = 0;
    }
    return batch;
}

struct state_batch *in_flight_take_changes(struct in_flight *flight, uint32_t *ret_count)
{
    struct span *first = span_tree_marked(flight->spans.head, SPAN_DIRTY);
    struct state_batch *batches;
    size_t count = 0;

    *ret_count = 0;
    flight->is_dirty = flight->has_new_locks = false;
    for (struct span *span = first; span != NULL; span = span_tree_marked(span->next, SPAN_DIRTY))
        count++;
    batches = count == 0 ? NULL : malloc(count * sizeof *batches);
    flight->is_broken |= count > 0 && batches == NULL;
    for (struct span *span = first; span != NULL && batches != NULL;
         span = span_tree_marked(span->next, SPAN_DIRTY)) {
        batches[(*ret_count)++] = stored_form_of(flight->rules, span);
        set_span_dirty(flight, span, false);
    }
    return batches;
}

void in_flight_touch(struct in_flight *flight)
{
    flight->is_dirty = true;
    for (struct span *span = flight->spans.head; span != NULL; span = span->next)
        set_span_dirty(flight, span, true);
}
