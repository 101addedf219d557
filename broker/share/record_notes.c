#include "broker/share/record_notes.h"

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

static bool add_record_note(struct record_notes *notes, const struct record_rules *rules,
                            const struct record *record)
{
    if (notes->count == notes->capacity) {
        size_t capacity = notes->capacity == 0 ? 64 : notes->capacity * 2;
        struct record_note *at = realloc(notes->at, capacity * sizeof *at);

        if (at == NULL)
            return false;
        notes->at = at;
        notes->capacity = capacity;
    }
    notes->at[notes->count++] = (struct record_note){
        .offset = record->offset,
        .expires_ms = rules->has_expiry ? expiry_of_record(notes, record) : INT64_MAX,
        .key_hash = rules->is_ordered && !str_is_null(record->key) ? str_hash(record->key) | 1 : 0};
    return true;
}

void record_notes_pass(struct record_notes *notes, struct in_flight *flight, int64_t last)
{
    in_flight_skip(flight, flight->end, last);
    notes->end = last >= notes->end ? last + 1 : notes->end;
}

enum pst_status record_notes_add(struct record_notes *notes, struct in_flight *flight,
                                 const struct record_rules *rules, struct record_walker *records,
                                 int64_t last)
{
    struct str filter = str_of_bytes(rules->filter, rules->filter_length);
    struct record record;
    enum pst_status status;

    while ((status = record_walker_next(records, &record)) == PST_OK) {
        bool is_new = record.offset >= flight->end;

        if (record.offset > last)
            return PST_CORRUPT;
        if (record.offset < notes->end)
            continue;
        record_notes_pass(notes, flight, record.offset - 1);
        if (is_new && in_flight_room(flight) <= -BATCH_OVERSHOOT_MAX)
            return PST_OK;
        if (!extra_filter_matches(filter, record.raw_headers)) {
            flight->counts->filtered += is_new;
            record_notes_pass(notes, flight, record.offset);
            continue;
        }
        if (!add_record_note(notes, rules, &record))
            return PST_NOMEM;
        in_flight_extend(flight, record.offset);
        notes->end = record.offset + 1;
        if (flight->is_broken)
            return PST_NOMEM;
    }
    if (status != PST_EOF)
        return PST_CORRUPT;
    record_notes_pass(notes, flight, last);
    return PST_OK;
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
