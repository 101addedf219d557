/* Searches in order of time across partitions, the newest or the oldest records first. Each round reads the
 * next piece of every partition. It sends only those matches that no unread record can precede, and a later
 * round finds the others again.
 *
 * A search resumes at an offset, so offsets decide the order within a partition: a record counts as no older
 * than its predecessors, whatever timestamp its producer gave it. */
#include "broker/services/admin/search/search.h"

#include "common/minmax.h"

#include <stdlib.h>

#define SPAN_FILTERED    1000 /* offsets per partition in the first round of a filtered search */
#define SPAN_GROWTH      4
#define SPAN_MAX         (INT64_C(1) << 40)
#define TAIL_US          500000 /* search_tail reads no further back after this time */
#define ROUNDS_PER_CLAIM 6      /* a round holds this fraction of memory_claim_limit */

struct found_record {
    int64_t rank; /* see rank_of */
    int64_t offset;
    struct search_source *source;
    struct buf line;
};

/* The first matches so far, in their order, and no more than are still wanted. */
struct search_round {
    uint32_t count;
    uint32_t limit;    /* falls during a round if the lines need too much memory */
    int64_t latest_ms; /* the largest timestamp of a match in the piece that is being read */
    struct found_record at[];
};

/* Turns a time or an offset into a number that rises in the search's direction. */
static int64_t rank_of(const struct search *search, int64_t value)
{
    return search->newest ? ~value : value;
}

static bool comes_before(const struct search *search, const struct found_record *a,
                         const struct found_record *b)
{
    return a->rank != b->rank ? a->rank < b->rank : rank_of(search, a->offset) < rank_of(search, b->offset);
}

void search_note_time(const struct search *search, struct search_source *source, int64_t time_ms)
{
    if (!search->newest || source->edge_rank == INT64_MIN)
        source->edge_rank = max_i64(source->edge_rank, rank_of(search, time_ms));
}

static void postpone_match(const struct search *search, const struct found_record *one)
{
    struct search_source *source = one->source;

    if (source->postponed < 0 || rank_of(search, one->offset) < rank_of(search, source->postponed))
        source->postponed = one->offset;
}

static void free_found_line(struct search *search, struct found_record *one)
{
    search->round_bytes -= one->line.length;
    buf_free(&one->line);
}

/* Postpones later matches until the line of `one` fits. Returns PST_FULL if that match has to wait too, and
 * PST_BUSY if there is no room even for a single line. */
static enum pst_status make_room_in_round(struct search *search, const struct found_record *one, size_t bytes)
{
    struct search_round *round = search->round;

    while (round->count > 0) {
        struct found_record *last = &round->at[round->count - 1];

        if (round->count < round->limit &&
            search->round_bytes + bytes <= memory_claim_limit() / ROUNDS_PER_CLAIM &&
            search_may_hold(search, bytes))
            return PST_OK;
        round->limit = round->count;
        if (!comes_before(search, one, last))
            return PST_FULL;
        postpone_match(search, last);
        free_found_line(search, last);
        round->count--;
    }
    return search_may_hold(search, bytes) ? PST_OK : PST_BUSY;
}

static enum pst_status keep_match(struct search *search, struct search_source *source,
                                  const struct record_batch_info *batch, const struct record *record)
{
    struct search_round *round = search->round;
    const struct buf *text = &search->display.text;
    struct found_record one = {.offset = record->offset, .source = source};
    enum pst_status status = PST_FULL;
    uint32_t at;

    round->latest_ms = max_i64(round->latest_ms, record->timestamp_ms);
    one.rank = rank_of(search, round->latest_ms);
    source->edge_rank = max_i64(source->edge_rank, one.rank);
    if (round->count < round->limit || comes_before(search, &one, &round->at[round->count - 1])) {
        status = search_write_line(search, source, batch, record);
        if (status != PST_OK)
            return status;
        status = make_room_in_round(search, &one, text->length);
    }
    if (status == PST_FULL) {
        postpone_match(search, &one);
        return search->newest ? PST_OK : PST_EOF; /* upwards, the piece's other matches come later still */
    }
    if (status != PST_OK)
        return status;
    buf_init(&one.line, text->length);
    buf_append_str(&one.line, buf_view(text));
    search->round_bytes += one.line.length;
    for (at = round->count++; at > 0 && comes_before(search, &one, &round->at[at - 1]); at--)
        round->at[at] = round->at[at - 1];
    round->at[at] = one;
    return one.line.status;
}

/* Returns false if the search has ended. Downwards, a piece counts only if it was read to its end. */
static bool read_next_piece(struct search *search, struct search_source *source, int64_t span)
{
    int64_t length = min_i64(span, source->high - source->low);
    int64_t first = search->newest ? source->high - length : source->low;
    int64_t offset = first, end = first + length;
    bool has_more = true, goes_on = true;

    search->round->latest_ms = INT64_MIN;
    while (has_more && goes_on && offset < end && (search->newest || source->postponed < 0)) {
        has_more = search_piece(search, source, &offset, end, keep_match);
        goes_on = !has_more || search_continues(search);
    }
    if (!search->newest)
        source->reached = has_more ? min_i64(offset, end) : end;
    else if (goes_on)
        source->reached = first;
    else
        source->edge_rank = INT64_MIN;
    if (rank_of(search, source->reached) > rank_of(search, source->tested_to))
        source->tested_to = source->reached;
    return goes_on;
}

static bool read_round(struct search *search, int64_t span)
{
    for (int32_t i = 0; i < search->source_count; i++) {
        struct search_source *source = &search->sources[i];

        source->reached = search->newest ? source->high : source->low;
        source->postponed = -1;
        source->edge_rank = INT64_MIN;
    }
    for (int32_t i = 0; i < search->source_count; i++) {
        if (!read_next_piece(search, &search->sources[i], span))
            return false;
    }
    return true;
}

/* Returns the lowest rank that an unread record can have, or INT64_MAX if the round has read all. */
static int64_t lowest_unread_rank(const struct search *search)
{
    int64_t rank = INT64_MAX;

    for (int32_t i = 0; i < search->source_count; i++) {
        const struct search_source *source = &search->sources[i];

        if (!source->failed && source->reached != (search->newest ? source->low : source->high))
            rank = min_i64(rank, source->edge_rank);
    }
    return rank;
}

/* Sends the matches that no unread record can precede, or with `may_break_order` the others too. Takes all
 * before a partition's first unsent match out of its range. Returns whether it has sent all that the round
 * has kept. */
static bool send_round(struct search *search, bool may_break_order)
{
    int64_t last_rank = lowest_unread_rank(search);
    struct search_round *round = search->round;
    bool is_all = true;

    for (uint32_t i = 0; i < round->count; i++) {
        struct found_record *one = &round->at[i];

        if ((one->rank <= last_rank || may_break_order) &&
            (!search->newest || one->offset >= one->source->reached)) {
            buf_append_str(&search->call->response_body, buf_view(&one->line));
            search->found++;
            search->broke_order |= one->rank > last_rank;
        } else {
            postpone_match(search, one);
            is_all = false;
        }
        free_found_line(search, one);
    }
    round->count = 0;
    round->limit = search->limit - search->found;
    for (int32_t i = 0; i < search->source_count; i++) {
        struct search_source *source = &search->sources[i];

        if (search->newest)
            source->high = max_i64(source->reached, source->postponed + 1);
        else
            source->low = source->postponed >= 0 ? source->postponed : source->reached;
    }
    return is_all;
}

/* Returns whether any partition has more than `span` offsets left. */
static bool is_more_left(const struct search *search, int64_t span)
{
    for (int32_t i = 0; i < search->source_count; i++) {
        if (search->sources[i].high - search->sources[i].low > span)
            return true;
    }
    return false;
}

static int64_t first_span(const struct search *search)
{
    return record_filter_is_empty(&search->filter) ? (int64_t)search->limit : SPAN_FILTERED;
}

static int64_t wider_span(int64_t span)
{
    return span < SPAN_MAX ? span * SPAN_GROWTH : span;
}

/* A round that had no memory for all its matches has written the other lines in vain. */
static int64_t narrower_span(int64_t span)
{
    return (span + SPAN_GROWTH - 1) / SPAN_GROWTH;
}

/* Returns NULL, and ends the search, if out of memory. */
static struct search_round *new_round(struct search *search)
{
    search->round = calloc(1, sizeof *search->round + search->limit * sizeof search->round->at[0]);
    if (search->round == NULL)
        search->reason = "out of memory";
    else
        search->round->limit = search->limit;
    for (int32_t i = 0; i < search->source_count; i++)
        search->sources[i].tested_to = search->newest ? search->sources[i].high : search->sources[i].low;
    return search->round;
}

void search_in_order(struct search *search)
{
    struct search_round *round = new_round(search);
    int64_t span = first_span(search);
    bool goes_on = round != NULL;

    for (bool is_first = true; goes_on && is_more_left(search, 0); is_first = false) {
        bool lacked_room, has_sent_all;

        goes_on = read_round(search, span);
        lacked_room = round->limit < search->limit - search->found;
        /* If not even one round fits into the search's limits, waiting for the order would never end. */
        has_sent_all = send_round(search, is_first && !goes_on);
        goes_on = goes_on && search_continues(search);
        span = lacked_room && has_sent_all ? narrower_span(span) : wider_span(span);
    }
    if (search->reason == NULL)
        search->reason = "end";
    free(round);
}

void search_tail(struct search *search)
{
    struct search_round *round = new_round(search);
    bool continues = round != NULL;

    for (int64_t span = first_span(search); continues; span = wider_span(span)) {
        continues =
            read_round(search, span) && is_more_left(search, span) && search_age_us(search) < TAIL_US &&
            (round->count < round->limit || round->at[round->count - 1].rank > lowest_unread_rank(search));
        while (round->count > 0) {
            struct found_record *one = &round->at[--round->count];

            if (!continues) { /* otherwise the next round finds it again */
                buf_append_str(&search->call->response_body, buf_view(&one->line));
                search->found++;
                search->limit++;
            }
            free_found_line(search, one);
        }
    }
    free(round);
    search->round = NULL;
    search->newest = false;
    for (int32_t i = 0; i < search->source_count; i++)
        search->sources[i].low = search->sources[i].high;
}
