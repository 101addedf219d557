/* The in-flight records of a share partition: a state machine without I/O.
 *
 * Every offset from the start offset to the end offset is in one span, so the cost of an operation depends on
 * the number of ranges and not of records. Changes leave the list untidy: call in_flight_settle after them.
 * If memory runs out, is_broken is set and the owner must discard the state. Times are monotonic. Thread: the
 * owner. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SPANS_IN_FLIGHT_H
#define PENSTOCK_BROKER_CORE_SHARE_SPANS_IN_FLIGHT_H

#include "broker/core/share/spans/counts.h"
#include "broker/core/share/spans/span_tree.h"
#include "broker/core/share/spans/state_batch.h"
#include "broker/core/share/spans/unaccepted.h"
#include "common/str.h"
#include "protocol/error_codes.h"

#define BACKOFF_STEPS_MAX   32
#define LOCK_MS_MIN         1000
#define DUE_MS_MAX          604800000 /* the longest lock or back-off: seven days */
#define REASON_BYTES_MAX    1000
/* The owner of a session never has this bit. Only locks with it go on after a load, because a session does
 * not outlast its leader. */
#define RECEIPT_OWNER_BIT   (UINT64_C(1) << 63)

/* The bounds of the state, in entries. Each unfinished record is an entry, and so is each finished span. No
 * acknowledgement raises their number. A stored range takes 20 bytes, so a snapshot with the longest group id
 * fits into the 1 MiB that Kafka's share coordinator writes at most. That coordinator drops our tagged
 * fields. */
#define STATE_ENTRIES_FULL  45000 /* no new batch enters */
#define STATE_ENTRIES_MAX   50000 /* not even the rest of a batch */
/* The rest of a batch takes the locks at most this far beyond max_record_locks. */
#define BATCH_OVERSHOOT_MAX 20000

/* If a worker goes silent, any record that it held may have crashed it. In a queue with three or more
 * deliveries, such a record becomes a suspect if only its last delivery is left. A suspect is not ready until
 * it is admitted (../suspects.h). The cause of an unfinished span marks it as a suspect. */
#define CAUSE_OF_SUSPECT    CAUSE_TIMED_OUT
#define SUSPECT_WAIT_LOCKS  10 /* after so many lock periods, a suspect is admitted out of turn */

/* What the partitions of a queue on one broker share. It starts zeroed. */
struct crash_isolation {
    uint64_t random;       /* lengthens the back-offs after lost deliveries */
    bool must_wake_others; /* partitions may be able to admit suspects that have had to wait */
};

struct delivery_rules {
    int32_t lock_duration_ms;
    int32_t delivery_count_limit;
    int32_t max_record_locks;
    bool has_dead_letters;
    bool retries_for_ever; /* delivery_count_limit then only decides when a failing record goes out alone */
    struct crash_isolation *isolation; /* NULL unless the group is a queue */
    unsigned backoff_count;
    int32_t
        backoff_ms[BACKOFF_STEPS_MAX]; /* after the first delivery, the second, ...; the last one repeats */
};

struct in_flight {
    const struct delivery_rules *rules;
    struct share_counts *counts;
    int64_t start; /* everything below is finished */
    int64_t end;   /* nothing from here on has been looked at */
    struct span_tree spans;
    struct unaccepted unaccepted;
    /* If set, it is called for offsets that will not be delivered any more. Of the functions that change the
     * state, it may call only in_flight_set_behind_key. */
    void (*on_done)(void *arg, struct in_flight *flight, int64_t first, int64_t last);
    void *arg;
    bool is_dirty;      /* there is something to store */
    bool has_new_locks; /* of receipts; the next write stores them, but they do not ask for one */
    bool is_broken;
    int64_t by_state[RECORD_ARCHIVED + 1]; /* offsets */
    int64_t ready;                         /* available offsets that may be acquired now */
    int64_t delayed;                       /* available offsets in their back-off */
    int64_t suspects;                      /* available offsets that wait only to be admitted */
    int64_t admitted;                      /* available or acquired offsets */
    int64_t entries;
    int64_t entries_max;             /* how many the memory allows; 0: any number */
    int64_t reason_bytes;            /* of all spans */
    int64_t dropped[ARCHIVE_CAUSES]; /* offsets given up without a dead letter; the owner resets them */
    int64_t next_due_ms; /* when to call in_flight_tick, as of in_flight_settle; INT64_MAX: never */
};

/* Begins with valid stored batches in offset order. Offsets between them count as never delivered, and
 * offsets from `limit` on are dropped. The caller has made their times monotonic. */
void in_flight_load(struct in_flight *flight, int64_t start, const struct state_batch *batches,
                    uint32_t count, int64_t limit);
void in_flight_free(struct in_flight *flight);

/* Joins equal neighbours, and moves the start offset over finished records. */
void in_flight_settle(struct in_flight *flight);

/* Returns how many more offsets may enter; 0 or less if none. Records that are finished, in their back-off or
 * behind their key do not count toward max_record_locks. */
int64_t in_flight_room(const struct in_flight *flight);
/* The same for the rest of a batch that has begun to enter. */
int64_t in_flight_room_in_batch(const struct in_flight *flight);

static inline bool in_flight_lacks_memory(const struct in_flight *flight)
{
    return flight->entries_max > 0 && flight->entries >= flight->entries_max;
}

/* Returns the number of available offsets that wait only for an earlier record with their key. */
static inline int64_t in_flight_behind_keys(const struct in_flight *flight)
{
    return flight->by_state[RECORD_AVAILABLE] - flight->ready - flight->delayed - flight->suspects;
}

static inline struct str span_reason(const struct span *span)
{
    return span->reason == NULL ? str_null() : str_of_bytes(span->reason, span->reason_length);
}

/* Returns the span of an offset in [start, end). */
struct span *in_flight_find(struct in_flight *flight, int64_t offset);
/* Returns the first span with one of the marks (enum span_mark) that ends at or after `offset`, or NULL. */
struct span *in_flight_next(struct in_flight *flight, int64_t offset, unsigned marks);

/* ---- acquisition ---- */

/* Adds the offsets from the end offset to `last` as available. */
void in_flight_extend(struct in_flight *flight, int64_t last);
/* Sets is_behind_key for the available and acquired offsets of the range. New offsets are added as available;
 * `first` must not be above the end offset. */
void in_flight_set_behind_key(struct in_flight *flight, int64_t first, int64_t last, bool is_behind);
/* Acquires offsets that are in one available span, or that begin at the end offset. Returns their new
 * delivery count. */
int16_t in_flight_acquire(struct in_flight *flight, int64_t first, int64_t last, uint64_t owner,
                          int64_t now_ms);
/* Admits the first suspect that waits, if there is one. */
void in_flight_admit_suspect(struct in_flight *flight);
/* Starts the SUSPECT_WAIT_LOCKS of the waiting suspects for which they have not started yet. */
void in_flight_defer_suspects(struct in_flight *flight, int64_t now_ms);
/* Archives the offsets of the range that are available or new, and returns their number. `first` must not be
 * above the end offset. An empty range does nothing. */
int64_t in_flight_skip(struct in_flight *flight, int64_t first, int64_t last);
/* The same for offsets that may have records, which it notes as dropped. */
int64_t in_flight_drop(struct in_flight *flight, int64_t first, int64_t last);
/* Gives up the available offsets of the range, and returns their number. */
int64_t in_flight_give_up(struct in_flight *flight, int64_t first, int64_t last, enum archive_cause cause);

/* ---- acknowledgement ---- */

enum ack_type { ACK_GAP, ACK_ACCEPT, ACK_RELEASE, ACK_REJECT, ACK_RENEW }; /* the values are Kafka's */

struct ack_batch {
    int64_t first;
    int64_t last;
    const int8_t *types; /* enum ack_type: one for all offsets, or one for each */
    int32_t type_count;
};

/* Returns true if the batches are in order, do not overlap, and have valid types up to `type_max`. */
bool ack_batches_are_valid(const struct ack_batch *batches, uint32_t count, enum ack_type type_max);
/* Applies all of the valid batches or none. Offsets below the start offset are ignored. Returns KAFKA_NONE,
 * INVALID_REQUEST for an offset that was never acquired, or INVALID_RECORD_STATE for one that `owner` does
 * not hold. */
MUST_CHECK enum kafka_error in_flight_acknowledge(struct in_flight *flight, uint64_t owner,
                                                  const struct ack_batch *batches, uint32_t count,
                                                  int64_t now_ms);

#define ACK_UNDO      (-1) /* for in_flight_acknowledge_held: a release that does not count the delivery */
#define GROUP_BACKOFF (-1) /* as a delay */

/* What a worker can add to an acknowledgement by receipt. */
struct ack_options {
    int32_t delay_ms;  /* of a release, or GROUP_BACKOFF, which is none for ACK_UNDO */
    int32_t lock_ms;   /* of a renewal; 0: the group's */
    struct str reason; /* why the delivery has failed; or null */
};

/* Applies one type to a range, if `owner` (not 0) holds all of it. Otherwise returns false and changes
 * nothing. */
MUST_CHECK bool in_flight_acknowledge_held(struct in_flight *flight, uint64_t owner,
                                           const struct ack_batch *batch, const struct ack_options *options,
                                           int64_t now_ms);
bool in_flight_has_session_locks(struct in_flight *flight);
/* Returns when the lock of the owner's first record ends, or 0 if it holds no record. */
int64_t in_flight_lock_end_ms(struct in_flight *flight, uint64_t owner);
/* Releases all records of a session that has ended. Only those that are retried beyond delivery_count_limit
 * get a back-off. */
void in_flight_release_all(struct in_flight *flight, uint64_t owner, int64_t now_ms);
/* Releases all records of a session whose worker has vanished, with the back-off of an ended lock. */
void in_flight_lose_all(struct in_flight *flight, uint64_t owner, int64_t now_ms);
/* Ends the locks, the back-offs and the waits of suspects that are due. */
void in_flight_tick(struct in_flight *flight, int64_t now_ms);
/* Archives the records of the range that were waiting for their dead letter, and returns their number. */
int64_t in_flight_archive(struct in_flight *flight, int64_t first, int64_t last);

/* ---- storing ---- */

/* Returns the changes since the last call in a malloc'ed array, which is NULL if there are none. Call it on a
 * settled state. An acquired record is stored as it was before its delivery, with the lock of a receipt. The
 * times are monotonic. A reason is never stored, because it may quote a record that is later erased. */
struct state_batch *in_flight_take_changes(struct in_flight *flight, uint32_t *ret_count);
/* Marks everything as changed. */
void in_flight_touch(struct in_flight *flight);

#endif
