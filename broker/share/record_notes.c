#include "broker/share/record_notes.h"

#include "common/array.h"

#include <stdlib.h>

/* The last such header counts, as in Kafka's clients. A record with an invalid one is delivered. */
static int64_t expiry_of_record(struct record_notes *notes, const struct record *record)
{
    struct str headers = record->raw_headers;
    struct record_header header;
    int64_t expires_ms = INT64_MAX;
    int64_t ttl_ms;

    while (record_header_next(&headers, &header)) {
        if (!str_equal(header.key, STR_LITERAL(TTL_HEADER)))
            continue;
        expires_ms = INT64_MAX;
        if (!str_parse_i64(header.value, &ttl_ms) || ttl_ms < 0)
            notes->bad_ttl_offset = record->offset + 1;
        else if (record->timestamp_ms >= 0 && ttl_ms < INT64_MAX - record->timestamp_ms)
            expires_ms = record->timestamp_ms + ttl_ms;
    }
    return expires_ms;
}

static enum pst_status add_record_note(struct record_notes *notes, struct in_flight *flight,
                                       struct record_note note)
{
    if (!ARRAY_RESERVE(notes->at, notes->capacity, notes->count + 1))
        return PST_NOMEM;
    notes->at[notes->count++] = note;
    in_flight_extend(flight, note.offset);
    notes->end = note.offset + 1;
    return flight->is_broken ? PST_NOMEM : PST_OK;
}

void record_notes_pass(struct record_notes *notes, struct in_flight *flight, int64_t last)
{
    in_flight_skip(flight, flight->end, last);
    notes->end = last >= notes->end ? last + 1 : notes->end;
}

static bool has_room_for_note(const struct in_flight *flight, int64_t offset)
{
    return offset < flight->end || in_flight_room(flight) > -BATCH_OVERSHOOT_MAX;
}

static enum pst_status note_one_record(struct record_notes *notes, struct in_flight *flight,
                                       const struct record_rules *rules, const struct record *record)
{
    struct record_note note = {.offset = record->offset, .expires_ms = INT64_MAX};

    if (!extra_filter_matches(str_of_bytes(rules->filter, rules->filter_length), record->raw_headers)) {
        if (record->offset >= flight->end)
            flight->counts->filtered++;
        record_notes_pass(notes, flight, record->offset);
        return PST_OK;
    }
    if (rules->has_expiry)
        note.expires_ms = expiry_of_record(notes, record);
    if (rules->is_ordered && !str_is_null(record->key))
        note.key_hash = str_hash(record->key) | 1;
    return add_record_note(notes, flight, note);
}

enum pst_status record_notes_add(struct record_notes *notes, struct in_flight *flight,
                                 const struct record_rules *rules, struct batch_reader *reader)
{
    enum pst_status status;

    while ((status = batch_reader_record(reader)) == PST_OK) {
        record_notes_pass(notes, flight, reader->record.offset - 1);
        if (has_room_for_note(flight, reader->record.offset))
            status = note_one_record(notes, flight, rules, &reader->record);
        reader->offset = notes->end;
        if (status != PST_OK || notes->end <= reader->record.offset)
            return status;
    }
    if (status != PST_EOF)
        return status;
    record_notes_pass(notes, flight, reader->batch.last_offset);
    return PST_OK;
}

enum pst_status record_notes_add_unread(struct record_notes *notes, struct in_flight *flight, int64_t last)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && notes->end <= last && has_room_for_note(flight, notes->end))
        status = add_record_note(notes, flight,
                                 (struct record_note){.offset = notes->end, .expires_ms = INT64_MAX});
    return status;
}

/* Adds a hash to a table with open addressing and free slots. Returns true if it was there already. */
static bool has_seen_key(uint64_t *table, size_t mask, uint64_t hash)
{
    size_t slot = (size_t)(hash >> 1) & mask;

    while (table[slot] != 0 && table[slot] != hash)
        slot = (slot + 1) & mask;
    if (table[slot] == hash)
        return true;
    table[slot] = hash;
    return false;
}

static enum pst_status hold_repeated_keys(struct record_notes *notes)
{
    uint64_t *seen = NULL;
    size_t size = 16;

    while (size < notes->count * 2)
        size *= 2;
    for (size_t i = 0; i < notes->count; i++) {
        struct record_note *note = &notes->at[i];

        if (note->key_hash != 0 && seen == NULL && (seen = calloc(size, sizeof *seen)) == NULL)
            return PST_NOMEM;
        note->is_held = note->key_hash != 0 && has_seen_key(seen, size - 1, note->key_hash);
    }
    free(seen);
    return PST_OK;
}

enum pst_status record_notes_review(struct record_notes *notes, struct in_flight *flight, int64_t wall_ms)
{
    int64_t at = flight->start;
    size_t kept = 0;

    for (size_t i = 0; i < notes->count && !flight->is_broken; i++) {
        const struct record_note *note = &notes->at[i];
        uint8_t state;

        if (note->offset < at)
            continue;
        if (note->offset > at)
            in_flight_skip(flight, at, note->offset - 1);
        at = note->offset + 1;
        state = in_flight_find(flight, note->offset)->state;
        if (state == RECORD_AVAILABLE && note->expires_ms <= wall_ms)
            in_flight_expire(flight, note->offset);
        else if (state == RECORD_AVAILABLE || state == RECORD_ACQUIRED)
            notes->at[kept++] = *note;
    }
    notes->count = kept;
    in_flight_skip(flight, at, notes->end - 1);
    return flight->is_broken ? PST_NOMEM : hold_repeated_keys(notes);
}

bool record_notes_first_run(const struct record_notes *notes, int64_t *first, int64_t *last)
{
    size_t low = 0;
    size_t high = notes->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (notes->at[middle].offset < *first)
            low = middle + 1;
        else
            high = middle;
    }
    while (low < notes->count && notes->at[low].offset <= *last && notes->at[low].is_held)
        low++;
    if (low == notes->count || notes->at[low].offset > *last)
        return false;
    *first = notes->at[low].offset;
    while (low + 1 < notes->count && notes->at[low].offset < *last && !notes->at[low + 1].is_held &&
           notes->at[low + 1].offset == notes->at[low].offset + 1)
        low++;
    *last = notes->at[low].offset;
    return true;
}
