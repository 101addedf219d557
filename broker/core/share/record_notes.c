#include "broker/core/share/record_notes.h"

#include "broker/core/metadata/configs/record_selector.h"
#include "common/bisect.h"
#include "common/minmax.h"

#include <stdlib.h>

#define NO_NOTE     (-1)
#define NOTES_MIN   64u
#define NEVER_MS    INT64_MAX
/* The expiry time of a record that a member held when a new filter came, and that does not pass it. */
#define FILTERED_MS INT64_MIN

struct record_note {
    int64_t offset;
    int64_t expires_ms; /* wall clock */
    uint64_t key_hash;  /* 0: not ordered */
    /* the open notes with the same key; a note that is done keeps the links that it had */
    int32_t previous;
    int32_t next;
    bool is_done;
};

/* ---- the notes of a key ---- */

static void link_note_to_key(struct record_notes *notes, int32_t index)
{
    struct record_note *note = &notes->at[index];
    int32_t *table = notes->last_of_keys;
    uint32_t slot = (uint32_t)(note->key_hash >> 1) & notes->key_mask;

    note->previous = note->next = NO_NOTE;
    if (note->key_hash == 0)
        return;
    while (table[slot] != NO_NOTE && notes->at[table[slot]].key_hash != note->key_hash)
        slot = (slot + 1) & notes->key_mask;
    note->previous = table[slot];
    table[slot] = index;
    while (note->previous != NO_NOTE && notes->at[note->previous].is_done)
        note->previous = notes->at[note->previous].previous;
    if (note->previous != NO_NOTE)
        notes->at[note->previous].next = index;
}

static void close_record_note(struct record_notes *notes, struct in_flight *flight, struct record_note *note)
{
    struct record_note *next = note->next == NO_NOTE ? NULL : &notes->at[note->next];

    note->is_done = true;
    notes->open_count--;
    if (next != NULL)
        next->previous = note->previous;
    if (note->previous != NO_NOTE)
        notes->at[note->previous].next = note->next;
    else if (next != NULL)
        in_flight_set_behind_key(flight, next->offset, next->offset, false);
}

static uint32_t first_note_from(const struct record_notes *notes, int64_t offset)
{
    size_t at;

    BISECT(at, notes->count, notes->at[at].offset < offset);
    return (uint32_t)at;
}

static void close_record_notes(void *arg, struct in_flight *flight, int64_t first, int64_t last)
{
    struct record_notes *notes = arg;

    for (uint32_t i = first_note_from(notes, first); i < notes->count && notes->at[i].offset <= last; i++)
        if (!notes->at[i].is_done)
            close_record_note(notes, flight, &notes->at[i]);
}

/* ---- the array ---- */

static void append_record_note(struct record_notes *notes, const struct record_note *note)
{
    notes->at[notes->count] = *note;
    link_note_to_key(notes, (int32_t)notes->count++);
    notes->next_expiry_ms = min_i64(notes->next_expiry_ms, note->expires_ms);
}

/* Moves the open notes into a new array with room for more. Returns false if out of memory. */
static bool compact_record_notes(struct record_notes *notes)
{
    struct record_notes old = *notes;
    uint32_t capacity = old.open_count + old.open_count / 2 + NOTES_MIN;
    uint32_t slot_count = NOTES_MIN;
    struct record_note *at;

    while (slot_count < capacity + capacity / 2)
        slot_count *= 2;
    at = malloc(capacity * sizeof *at + slot_count * sizeof *notes->last_of_keys);
    if (at == NULL)
        return false;
    notes->at = at;
    notes->count = 0;
    notes->capacity = capacity;
    notes->key_mask = slot_count - 1;
    notes->last_of_keys = (int32_t *)(at + capacity);
    notes->next_expiry_ms = NEVER_MS;
    for (uint32_t slot = 0; slot < slot_count; slot++)
        notes->last_of_keys[slot] = NO_NOTE;
    for (uint32_t i = 0; i < old.count; i++)
        if (!old.at[i].is_done)
            append_record_note(notes, &old.at[i]);
    free(old.at);
    return true;
}

size_t record_notes_trim(struct record_notes *notes)
{
    if (notes->at == NULL)
        return 0;
    if (notes->capacity > 4 * (notes->open_count + NOTES_MIN))
        compact_record_notes(notes); /* after a failure they stay as they are */
    return notes->capacity * sizeof *notes->at + (notes->key_mask + 1) * sizeof *notes->last_of_keys;
}

void record_notes_clear(struct record_notes *notes, struct in_flight *flight)
{
    in_flight_set_behind_key(flight, flight->start, flight->end - 1, false);
    flight->on_done = NULL;
    free(notes->at);
    *notes = (struct record_notes){0};
}

/* ---- taking notes ---- */

/* The last such header counts, as in Kafka's clients. A record with an invalid one is delivered. */
static int64_t expiry_of_record(struct record_notes *notes, const struct record *record)
{
    struct str headers = record->raw_headers;
    struct record_header header;
    int64_t expires_ms = NEVER_MS;
    int64_t ttl_ms;

    while (record_header_next(&headers, &header)) {
        if (!str_equal(header.key, STR_LITERAL(TTL_HEADER)))
            continue;
        expires_ms = NEVER_MS;
        if (!str_parse_i64(header.value, &ttl_ms) || ttl_ms < 0)
            notes->bad_ttl_offset = record->offset + 1;
        else if (record->timestamp_ms >= 0 && ttl_ms < INT64_MAX - record->timestamp_ms)
            expires_ms = record->timestamp_ms + ttl_ms;
    }
    return expires_ms;
}

static enum pst_status add_record_note(struct record_notes *notes, struct in_flight *flight,
                                       const struct record_note *note)
{
    if (note->key_hash != 0 || note->expires_ms != NEVER_MS) {
        if (notes->count == notes->capacity && !compact_record_notes(notes))
            return PST_NOMEM;
        append_record_note(notes, note);
        notes->open_count++;
        flight->on_done = close_record_notes;
        flight->arg = notes;
        if (notes->at[notes->count - 1].previous != NO_NOTE)
            in_flight_set_behind_key(flight, note->offset, note->offset, true);
    }
    in_flight_extend(flight, note->offset);
    notes->end = note->offset + 1;
    return flight->is_broken ? PST_NOMEM : PST_OK;
}

void record_notes_pass(struct record_notes *notes, struct in_flight *flight, int64_t last)
{
    if (last < notes->end)
        return;
    in_flight_skip(flight, notes->end, last);
    notes->end = last + 1;
}

void record_notes_skip_done(struct record_notes *notes, struct in_flight *flight)
{
    const struct span *span = in_flight_next(flight, notes->end, SPAN_AVAILABLE | SPAN_ACQUIRED);

    notes->end = max_i64(notes->end, span == NULL ? flight->end : span->first);
}

static bool has_room_for_note(const struct in_flight *flight, int64_t offset)
{
    return offset < flight->end || in_flight_room_in_batch(flight) > 0;
}

static enum pst_status note_one_record(struct record_notes *notes, struct in_flight *flight,
                                       const struct record_rules *rules, const struct record *record,
                                       enum pst_status selection)
{
    struct record_note note = {.offset = record->offset, .expires_ms = NEVER_MS};
    int state = note.offset < flight->end ? in_flight_find(flight, note.offset)->state : RECORD_AVAILABLE;
    bool passes = selection != PST_NOT_FOUND;

    if (state != RECORD_ACQUIRED && (state != RECORD_AVAILABLE || !passes)) {
        if (state == RECORD_AVAILABLE)
            flight->counts->filtered += (uint64_t)in_flight_drop(flight, note.offset, note.offset);
        record_notes_pass(notes, flight, note.offset);
        return PST_OK;
    }
    if (selection == PST_INVALID)
        notes->undecided_offset = note.offset + 1;
    if (!passes)
        note.expires_ms = FILTERED_MS;
    else if (rules->has_expiry)
        note.expires_ms = expiry_of_record(notes, record);
    if (rules->is_ordered && !str_is_null(record->key))
        note.key_hash = str_hash(record->key) | 1;
    return add_record_note(notes, flight, &note);
}

static enum pst_status note_selected_records(struct record_notes *notes, struct in_flight *flight,
                                             const struct record_rules *rules,
                                             const struct record_selector *selector,
                                             struct batch_reader *reader)
{
    enum pst_status status;

    while ((status = batch_reader_record(reader)) == PST_OK) {
        record_notes_pass(notes, flight, reader->record.offset - 1);
        if (has_room_for_note(flight, reader->record.offset))
            status = note_one_record(notes, flight, rules, &reader->record,
                                     record_selector_test(selector, &reader->record, reader->step));
        reader->offset = notes->end;
        if (status != PST_OK || notes->end <= reader->record.offset)
            return status;
    }
    if (status != PST_EOF)
        return status;
    record_notes_pass(notes, flight, reader->batch.last_offset);
    return PST_OK;
}

enum pst_status record_notes_add(struct record_notes *notes, struct in_flight *flight,
                                 const struct record_rules *rules, struct batch_reader *reader)
{
    struct record_selector selector;
    enum pst_status status =
        record_selector_open(str_of_bytes(rules->filter, rules->filter_length), &selector, reader->step);

    if (status == PST_OK)
        status = note_selected_records(notes, flight, rules, &selector, reader);
    record_selector_close(&selector);
    return status;
}

void record_notes_add_unread(struct record_notes *notes, struct in_flight *flight, int64_t last)
{
    last = min_i64(last, flight->end - 1 + max_i64(in_flight_room_in_batch(flight), 0));
    in_flight_extend(flight, last);
    notes->end = max_i64(notes->end, last + 1);
}

/* ---- expiry ---- */

int64_t record_notes_expire(struct record_notes *notes, struct in_flight *flight, int64_t wall_ms)
{
    int64_t count = 0;

    if (notes->next_expiry_ms > wall_ms)
        return 0;
    notes->next_expiry_ms = NEVER_MS;
    for (uint32_t i = 0; i < notes->count; i++) {
        const struct record_note *note = &notes->at[i];

        if (note->is_done)
            continue;
        if (note->expires_ms == FILTERED_MS)
            flight->counts->filtered += (uint64_t)in_flight_drop(flight, note->offset, note->offset);
        else if (note->expires_ms <= wall_ms)
            count += in_flight_give_up(flight, note->offset, note->offset, CAUSE_EXPIRED);
        if (!notes->at[i].is_done) /* it is young enough, or a member holds it */
            notes->next_expiry_ms = min_i64(notes->next_expiry_ms, note->expires_ms);
    }
    return count;
}
