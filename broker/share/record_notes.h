/* The rules that need a look at each record: the filter, expiry and ordering by key.
 *
 * A batch is opened once, when it enters the in-flight records, and each record that passes the filter gets a
 * note. Offsets below `end` without a note are archived. Thread: the owner. */
#ifndef PENSTOCK_BROKER_SHARE_RECORD_NOTES_H
#define PENSTOCK_BROKER_SHARE_RECORD_NOTES_H

#include "broker/partition/batch_reader.h"
#include "broker/share/served_group.h"

#define TTL_HEADER          "penstock-ttl-ms"

/* A batch enters whole, but takes the in-flight records at most this far beyond max_record_locks. */
#define BATCH_OVERSHOOT_MAX 20000

struct record_note {
    int64_t offset;
    int64_t expires_ms; /* wall clock; INT64_MAX: never */
    uint64_t key_hash;  /* 0: not ordered */
    bool is_held;       /* an earlier record with the same key is unfinished */
};

/* A zeroed struct is empty; the owner frees `at`. */
struct record_notes {
    struct record_note *at; /* by offset */
    size_t count;
    size_t capacity;
    int64_t end;            /* the records below this offset have been looked at */
    int64_t bad_ttl_offset; /* set to 1 + the offset of a record whose TTL_HEADER is not a number */
};

/* Takes notes on the records of the reader's batch from notes->end on, and adds them to `flight`. Sets
 * notes->end and the reader's offset past the batch, unless the in-flight records are full before. Fails as
 * batch_reader_record does, and keeps the notes up to there. */
MUST_CHECK enum pst_status record_notes_add(struct record_notes *notes, struct in_flight *flight,
                                            const struct record_rules *rules, struct batch_reader *reader);
/* Adds the offsets up to `last`, whose records cannot be looked at, so that no rule applies to them. Fails
 * with PST_NOMEM. */
MUST_CHECK enum pst_status record_notes_add_unread(struct record_notes *notes, struct in_flight *flight,
                                                   int64_t last);
/* Passes over the offsets up to `last`, which have no record for the group. */
void record_notes_pass(struct record_notes *notes, struct in_flight *flight, int64_t last);
/* Drops the notes of finished records, gives up expired ones, and works out is_held. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status record_notes_review(struct record_notes *notes, struct in_flight *flight,
                                               int64_t wall_ms);
/* Narrows a range to its first run of consecutive records that are not held. Returns false if there is none.
 */
bool record_notes_first_run(const struct record_notes *notes, int64_t *first, int64_t *last);

#endif
