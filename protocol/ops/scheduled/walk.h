/* Lists, finds, cancels and reschedules the records of a delay topic, one partition after the other. The
 * command line and the JSON API share this.
 * Thread: the owner; the functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_SCHEDULED_WALK_H
#define PENSTOCK_PROTOCOL_OPS_SCHEDULED_WALK_H

#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/messages.h"
#include "protocol/ops/sender.h"
#include "protocol/record_batch.h"

#define SCHEDULED_PLACE_BYTES 160
#define SCHEDULED_CANCEL      (-1) /* instead of a due time */
#define SCHEDULED_IDS_MAX     100

/* A record without a value that changes a waiting one. */
struct scheduled_change {
    struct str key;
    struct record_header headers[2];
    int32_t header_count;
};

/* The caller sets the fields "in", and zeroes the rest. The strings are borrowed. */
struct scheduled_walk {
    /* in */
    struct request_sender *sender;
    struct arena *arena; /* for responses; the sender may clear it before each request */
    /* Gives the program's producer up to SCHEDULED_IDS_MAX records for `partition` at once, with acks=all. */
    enum kafka_error (*produce)(struct scheduled_walk *walk, struct scheduled_change *changes, size_t count,
                                int64_t *ret_last_offset);
    void (*show)(struct scheduled_walk *walk, const scheduled_record *record);
    struct str topic;
    int32_t first_partition;
    int32_t end_partition; /* exclusive */
    struct str id;         /* of the one record that is wanted, or null */
    int64_t offset;        /* of that record, or -1 */

    /* out */
    int32_t partition;  /* after an error, where it has happened */
    int64_t count;      /* of the records that were shown */
    bool is_incomplete; /* a leader has not read its newest records, or the result of a change is unknown */
    bool is_too_late;   /* a record has left before the change reached it */

    /* private */
    enum scheduled_mode mode; /* 0: the walk has not begun */
    bool has_found;
    int64_t cursor[CURSOR_LENGTH];
    int64_t waited_us;
};

/* Shows the undelivered records, or the one that is wanted in any state. Stops after `limit` records, or soon
 * after `duration_us`. Returns a Kafka error code. */
MUST_CHECK enum kafka_error scheduled_walk_read(struct scheduled_walk *walk, int64_t limit,
                                                int64_t duration_us);
/* Says where the read has stopped. Returns `text`, or NULL at the end. */
const char *scheduled_walk_place(const struct scheduled_walk *walk, char text[SCHEDULED_PLACE_BYTES]);
/* Makes a new walk continue at such a place. Returns false if the text is not from a walk like this one. */
MUST_CHECK bool scheduled_walk_resume(struct scheduled_walk *walk, struct str place);

/* Cancels the wanted record or gives it another due time, in each partition where it waits, and shows the
 * result. Returns the first Kafka error code; the other partitions are changed nevertheless. */
MUST_CHECK enum kafka_error scheduled_walk_change(struct scheduled_walk *walk, int64_t due_ms);
/* Does the same for up to SCHEDULED_IDS_MAX ids, whose cancellations share a sync. Gives each id the outcome
 * "cancelled", "not_delayed" or "pending". After an error, the outcomes mean nothing. */
MUST_CHECK enum kafka_error scheduled_walk_cancel(struct scheduled_walk *walk, const struct str *ids,
                                                  size_t count, const char **ret_outcomes);

const char *scheduled_state_name(int8_t state);
/* Returns a static text that explains an error of a walk. */
const char *scheduled_error_text(enum kafka_error error);

#endif
