/* The rules that need a look at each record: the filter, expiry and ordering by key.
 *
 * A batch is opened once, when it enters the in-flight records. Records that fail the filter are archived,
 * and those that have a key to order by or an expiry time get a note. The notes of a key form a list, so
 * finishing a record lets the next one go without a search. Thread: the owner. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_RECORD_NOTES_H
#define PENSTOCK_BROKER_CORE_SHARE_RECORD_NOTES_H

#include "broker/core/partition/batch_reader.h"
#include "broker/core/share/served_group.h"

#define TTL_HEADER "penstock-ttl-ms"

struct record_note;

/* A zeroed struct is empty. */
struct record_notes {
    struct record_note *at; /* by offset; those of finished records stay until the array is full */
    uint32_t count;
    uint32_t capacity;
    uint32_t open_count; /* of records that may still be delivered */
    uint32_t key_mask;
    int32_t *last_of_keys;    /* a hash table of key_mask + 1 indexes into `at` */
    int64_t next_expiry_ms;   /* wall clock; no open note expires earlier */
    int64_t end;              /* the records below this offset have been looked at */
    int64_t bad_ttl_offset;   /* set to 1 + the offset of a record whose TTL_HEADER is not a number */
    int64_t undecided_offset; /* likewise, of a record that passes because the filter cannot be evaluated */
};

/* Frees the notes, and undoes their effect on the order of `flight`. They can be taken again afterwards. */
void record_notes_clear(struct record_notes *notes, struct in_flight *flight);
/* Gives back the memory of finished records, if that is most of it. Returns the bytes that the notes hold
 * then. */
size_t record_notes_trim(struct record_notes *notes);
/* Moves notes->end over the offsets that will not be delivered any more. */
void record_notes_skip_done(struct record_notes *notes, struct in_flight *flight);
/* Takes notes on the records of the reader's batch from notes->end on, and adds them to `flight`. Sets
 * notes->end and the reader's offset past the batch, unless the in-flight records are full before. Fails as
 * batch_reader_record does, and keeps the notes up to there. */
MUST_CHECK enum pst_status record_notes_add(struct record_notes *notes, struct in_flight *flight,
                                            const struct record_rules *rules, struct batch_reader *reader);
/* Adds the offsets up to `last`, as far as there is room, so that no rule applies to them. */
void record_notes_add_unread(struct record_notes *notes, struct in_flight *flight, int64_t last);
/* Passes over the offsets up to `last`, which have no record for the group. */
void record_notes_pass(struct record_notes *notes, struct in_flight *flight, int64_t last);
/* Gives up the available records that have expired, and returns their number. */
int64_t record_notes_expire(struct record_notes *notes, struct in_flight *flight, int64_t wall_ms);

#endif
