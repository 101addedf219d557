/* The records of one partition that one ShareFetch response has acquired. The response has whole batches,
 * and only the records in its acquired ranges belong to this member.
 *
 * Thread: the reactor creates a delivery, and the application's thread owns it from the poll that
 * takes it. */
#ifndef PENSTOCK_CLIENT_SHARE_SHARE_DELIVERY_H
#define PENSTOCK_CLIENT_SHARE_SHARE_DELIVERY_H

#include "client/core/error.h"
#include "common/buf.h"
#include "common/list.h"
#include "common/uuid.h"
#include "protocol/link/frame_ref.h"

/* for each list of records, partitions or acknowledgements */
#define SHARE_LIST_BYTES_MAX ((size_t)1 << 30)
#define SHARE_ACK_GAP        0 /* the offset has no record; the others are pst_acknowledgement */

struct share_fetch_response_partition_data;

struct share_ack_range {
    struct uuid topic_id;
    int32_t partition;
    int8_t type;
    int64_t first;
    int64_t last;
};

/* A release or a rejection with Penstock's extensions, which apply to a whole request.  So each such record
 * gets a request of its own.  One allocation. */
struct share_failure {
    struct list link;
    struct share_ack_range range;
    int32_t delay_ms; /* or PST_DELAY_DEFAULT */
    bool undoes_delivery;
    char reason[]; /* may be empty */
};

struct share_acquired_range {
    int64_t first;
    int64_t last;
    int16_t delivery_count;
};

struct share_held_record {
    struct pst_share_message message;
    int8_t ack;                    /* enum pst_acknowledgement; 0: none yet */
    struct share_failure *failure; /* replaces `ack`; owned; may be NULL */
    bool is_settled;               /* its final acknowledgement has been listed */
};

struct share_delivery {
    struct list link;
    struct share_client_session *session;
    uint64_t generation; /* of the session */
    const char *topic;
    struct uuid topic_id;
    int32_t partition;
    int64_t arrived_us; /* monotonic */
    bool can_undo;      /* its broker can take a record back without counting the delivery */
    bool can_delay;     /* its broker can release a record with a delay */

    /* after share_delivery_read */
    bool is_read;
    struct share_held_record *records; /* by ascending offset */
    size_t count;
    size_t returned; /* how many of them polls have returned */

    /* private */
    struct frame_ref *frame;
    struct str bytes;
    struct buf held;
    struct buf walkers;
    int8_t other_ack; /* for acquired offsets that are not in `records`; -1 once it has been listed */
    size_t range_count;
    struct share_acquired_range ranges[];
};

/* Takes a reference to the frame, which holds `from`'s records. The caller sets the fields before `is_read`.
 * Returns NULL if memory runs out, or if the acquired ranges are negative, reversed or overlap. */
struct share_delivery *share_delivery_new(const struct share_fetch_response_partition_data *from,
                                          struct frame_ref *frame);
void share_delivery_free(struct share_delivery *delivery);

/* Fills `records`. After PST_ERR_CORRUPT or PST_ERR_NO_MEMORY it has those that precede the failure, and the
 * remaining offsets will be released. */
pst_err_t share_delivery_read(struct share_delivery *delivery, bool check_crcs, struct pst_error *error);
/* Returns NULL unless a poll has returned this offset. */
struct share_held_record *share_delivery_find(struct share_delivery *delivery, int64_t offset);
/* Settles the records that have a failure, and moves these to the end of `to`. */
void share_delivery_take_failures(struct share_delivery *delivery, struct list *to);
/* Appends a struct share_ack_range to `to` for what has not been listed before, by ascending offset. The
 * first `release_count` records are released unless they have a final acknowledgement. */
void share_delivery_list_acks(struct share_delivery *delivery, size_t release_count, struct buf *to);

#endif
