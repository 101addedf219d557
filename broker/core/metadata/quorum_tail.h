/* An observer's position in the controllers' metadata log, and its next step after each Fetch response.
 *
 * This is a pure state machine, without I/O, clock or thread. Responses can contain uncommitted records.
 * The tail buffers them, and truncates them if the next leader does not have them. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_QUORUM_TAIL_H
#define PENSTOCK_BROKER_CORE_METADATA_QUORUM_TAIL_H

#include "broker/core/metadata/image/batch.h"
#include "broker/core/metadata/image/snapshot_file.h"
#include "common/list.h"
#include "protocol/link/frame_ref.h"

#include "msg/fetch.h"

/* A batch, in place in the response frame that delivered it. */
struct tail_batch {
    struct list link;
    struct frame_ref *frame; /* the batch holds a reference */
    const uint8_t *at;
    struct record_batch_info info;
};

void tail_batch_free(struct tail_batch *batch);
void tail_batches_free(struct list *batches);

/* The log of a quorum that replaces another begins at least this far after any offset of the old one. */
#define NEW_QUORUM_OFFSET_GAP (INT64_C(1) << 32)

#define TAIL_HOST_BYTES       256u
#define TAIL_TEXT_BYTES       400u

struct quorum_tail {
    int32_t leader_id; /* -1: unknown */
    int32_t leader_epoch;
    char leader_host[TAIL_HOST_BYTES]; /* "": unknown */
    uint16_t leader_port;
    int64_t end_offset; /* of the next record to fetch */
    int32_t last_epoch; /* of the record before end_offset */
    int64_t high_watermark;
    struct snapshot_id committed; /* all records before it were handed to the caller */
    struct list waiting;          /* struct tail_batch, not yet committed */
    char text[TAIL_TEXT_BYTES];   /* the reason for the last advice */
};

/* Starts at the end of a snapshot, or at {0, 0}. */
void quorum_tail_init(struct quorum_tail *tail, struct snapshot_id from);
/* Moves to a new position, but keeps the known leader. */
void quorum_tail_restart(struct quorum_tail *tail, struct snapshot_id from);
/* Makes the next request use epoch 0, so that its response names the leader. */
void quorum_tail_forget_leader(struct quorum_tail *tail);
void quorum_tail_drop(struct quorum_tail *tail); /* frees the uncommitted batches */

/* The next Fetch request, with the arrays that it points to. */
struct tail_fetch {
    struct fetch_request request;
    struct fetch_request_topic topic;
    struct fetch_request_partition partition;
};
void quorum_tail_fill_request(const struct quorum_tail *tail, int32_t node_id, const char *cluster_id,
                              const struct uuid *directory, struct tail_fetch *ret);

enum tail_advice {
    TAIL_CONTINUE, /* fetch from the same controller again */
    TAIL_REPEAT,   /* ask the same controller, which may not be the leader, with the new epoch */
    TAIL_MOVE,     /* fetch from the leader, whose address is known */
    TAIL_TRY_NEXT, /* try another controller; `text` says why */
    TAIL_SNAPSHOT, /* fetch *ret_snapshot */
    TAIL_DIVERGED, /* the controllers have lost committed records; see `text` */
    TAIL_FAULT,    /* the controller is of another cluster, or its response is damaged; see `text` */
};

/* Processes a Fetch response, whose bytes are in `frame`. Appends the batches that are now committed to
 * `committed`; the caller owns them. */
enum tail_advice quorum_tail_take(struct quorum_tail *tail, const struct fetch_response *response,
                                  struct frame_ref *frame, struct list *committed,
                                  struct snapshot_id *ret_snapshot);

#endif
