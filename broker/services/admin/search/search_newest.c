/* Searches for the newest records first. Each round reads an older piece of every partition, and sends its
 * matches in timestamp order.
 *
 * A search resumes below an offset, so offsets decide the order within a partition: a record counts as no
 * older than its predecessors, whatever timestamp its producer gave it. */
#include "broker/services/admin/search/search.h"

#include <stdlib.h>

#define SPAN_FILTERED    1000 /* offsets per partition in the first round of a filtered search */
#define SPAN_GROWTH      4
#define SPAN_MAX         (INT64_C(1) << 40)
#define TAIL_US          500000 /* search_tail reads no further back after this time */
#define ROUNDS_PER_CLAIM 6      /* a round holds this fraction of memory_claim_limit */

struct found_record {
    int64_t time_ms;
    int64_t offset;
    struct search_source *source;
    struct buf line;
};

/* The newest matches so far, newest first, and no more than are still wanted. */
struct search_round {
    uint32_t count;
    uint32_t limit;    /* falls during a round if the lines need too much memory */
    int64_t latest_ms; /* the largest timestamp in the piece that is being read */
    struct found_record at[];
};

static bool is_newer(const struct found_record *a, const struct found_record *b)
{
    return a->time_ms != b->time_ms ? a->time_ms > b->time_ms : a->offset > b->offset;
}

static void free_found_line(struct search *search, struct found_record *one)
{
    search->round_bytes -= one->line.length;
    buf_free(&one->line);
}

/* Gives up older matches until the line of `one` fits; a later round finds them again. Returns PST_FULL if
 * that match has to wait too, and PST_BUSY if there is no room even for a single line. */
static enum pst_status make_room_in_round(struct search *search, const struct found_record *one, size_t bytes)
{
    struct search_round *round = search->round;

    while (round->count > 0) {
        struct found_record *oldest = &round->at[round->count - 1];

        if (round->count < round->limit &&
            search->round_bytes + bytes <= memory_claim_limit() / ROUNDS_PER_CLAIM &&
            search_may_hold(search, bytes))
            return PST_OK;
        round->limit = round->count;
        if (!is_newer(one, oldest))
            return PST_FULL;
        free_found_line(search, oldest);
        round->count--;
    }
    return search_may_hold(search, bytes) ? PST_OK : PST_BUSY;
}

static enum pst_status keep_newest(struct search *search, struct search_source *source,
                                   const struct record_batch_info *batch, const struct record *record)
{
    struct search_round *round = search->round;
    const struct buf *text = &search->display.text;
    struct found_record one = {.offset = record->offset, .source = source};
    enum pst_status status;
    uint32_t at;

    if (record->timestamp_ms > round->latest_ms)
        round->latest_ms = record->timestamp_ms;
    one.time_ms = round->latest_ms;
    if (round->count == round->limit && !is_newer(&one, &round->at[round->count - 1]))
        return PST_OK;
    status = search_write_line(search, source, batch, record);
    if (status != PST_OK)
        return status;
    status = make_room_in_round(search, &one, text->length);
    if (status != PST_OK)
        return status == PST_FULL ? PST_OK : status;
    buf_init(&one.line, text->length);
    buf_append_str(&one.line, buf_view(text));
    search->round_bytes += one.line.length;
    for (at = round->count++; at > 0 && is_newer(&one, &round->at[at - 1]); at--)
        round->at[at] = round->at[at - 1];
    round->at[at] = one;
    return one.line.status;
}

/* Also called when the search has ended. Drops the matches of a partition whose piece was not read to its
 * end, because a resumed search reads that piece again. */
static void send_round(struct search *search)
{
    struct search_round *round = search->round;

    for (uint32_t i = 0; i < round->count; i++) {
        struct found_record *one = &round->at[i];
        bool is_whole = one->source->from < one->source->high;

        if (is_whole) {
            buf_append_str(&search->call->response_body, buf_view(&one->line));
            search->found++;
        }
        free_found_line(search, one);
        if (is_whole && (one->source->returned < 0 || one->offset < one->source->returned))
            one->source->returned = one->offset;
    }
    round->count = 0;
    round->limit = search->limit - search->found;
}

/* Lowers the end of each range. Matches that were not sent stay in the range, for a resumed search. */
static void move_ends(struct search *search, bool was_full)
{
    for (int32_t i = 0; i < search->source_count; i++) {
        struct search_source *source = &search->sources[i];

        if (!was_full)
            source->high = source->from;
        else if (source->returned >= 0)
            source->high = source->returned;
        source->returned = -1;
    }
}

static bool read_round(struct search *search, int64_t span)
{
    /* in case the search ends before this partition is read */
    for (int32_t i = 0; i < search->source_count; i++)
        search->sources[i].from = search->sources[i].high;
    for (int32_t i = 0; i < search->source_count; i++) {
        struct search_source *source = &search->sources[i];
        int64_t offset = source->high - source->low > span ? source->high - span : source->low;

        search->round->latest_ms = INT64_MIN;
        while (offset < source->high && search_piece(search, source, &offset, source->high, keep_newest)) {
            if (!search_continues(search))
                return false;
        }
        source->from = source->high - source->low > span ? source->high - span : source->low;
    }
    return true;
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
    return search->round;
}

void search_newest(struct search *search)
{
    struct search_round *round = new_round(search);
    int64_t span = first_span(search);
    bool goes_on = round != NULL;

    while (goes_on && is_more_left(search, 0)) {
        bool was_full;

        goes_on = read_round(search, span);
        was_full = round->count == round->limit || round->limit < search->limit - search->found;
        send_round(search);
        move_ends(search, was_full);
        goes_on = goes_on && search_continues(search);
        span = was_full ? narrower_span(span) : wider_span(span);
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
        continues = read_round(search, span) && round->count < round->limit && is_more_left(search, span) &&
                    search_age_us(search) < TAIL_US;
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
    search->newest = false;
    for (int32_t i = 0; i < search->source_count; i++)
        search->sources[i].low = search->sources[i].high;
}
