/* Where an observer is in the metadata log of the controllers, and what follows from their answers.
 *
 * Pure: no I/O, no clock, no thread of its own.  Answers hold records that are not committed yet.  They are
 * kept here, and cut again when the next leader does not have them. */
#ifndef PENSTOCK_BROKER_METADATA_QUORUM_TAIL_H
#define PENSTOCK_BROKER_METADATA_QUORUM_TAIL_H

#include "broker/metadata/image/batch.h"
#include "broker/metadata/image/snapshot_file.h"
#include "common/list.h"
#include "protocol/link/frame_ref.h"

#include "msg/fetch.h"

/* A batch where it was received. */
struct tail_batch {
    struct list link;
    struct frame_ref *frame; /* a reference */
    const uint8_t *at;
    struct record_batch_info info;
};

void tail_batch_free(struct tail_batch *batch);
void tail_batches_free(struct list *batches);

#define TAIL_HOST_BYTES 256u
#define TAIL_TEXT_BYTES 400u

struct quorum_tail {
    int32_t leader_id; /* -1: not known */
    int32_t leader_epoch;
    char leader_host[TAIL_HOST_BYTES]; /* "": not known */
    uint16_t leader_port;
    int64_t end_offset; /* of the next record to fetch */
    int32_t last_epoch; /* of the record before */
    int64_t high_watermark;
    struct snapshot_id committed; /* everything before it has been given away */
    struct list waiting;          /* struct tail_batch, not committed yet */
    char text[TAIL_TEXT_BYTES];   /* why, in words */
};

/* Begins behind a snapshot, or with {0, 0}. */
void quorum_tail_init(struct quorum_tail *tail, struct snapshot_id from);
/* The same later on; the leader stays. */
void quorum_tail_restart(struct quorum_tail *tail, struct snapshot_id from);
/* The next request has epoch 0, and its response names the leader. */
void quorum_tail_forget_leader(struct quorum_tail *tail);
void quorum_tail_drop(struct quorum_tail *tail); /* frees what waits */

/* What to ask next. */
struct tail_question {
    struct fetch_request request;
    struct fetch_request_topic topic;
    struct fetch_request_partition partition;
};
void quorum_tail_ask(const struct quorum_tail *tail, int32_t node_id, const char *cluster_id,
                     const struct uuid *directory, struct tail_question *ret);

enum tail_advice {
    TAIL_GO_ON,    /* ask the same controller again */
    TAIL_MOVE,     /* ask the leader, whose address is known */
    TAIL_TRY_NEXT, /* ask any other controller; `text` says why */
    TAIL_SNAPSHOT, /* fetch *ret_snapshot */
    TAIL_DIVERGED, /* the controllers do not have what was committed; `text` */
    TAIL_FAULT,    /* this controller is of another cluster, or its response is damaged; `text` */
};

/* Takes an answer; `frame` has its bytes.  Batches that are committed by now are appended to `committed`, and
 * are the caller's. */
enum tail_advice quorum_tail_take(struct quorum_tail *tail, const struct fetch_response *answer,
                                  struct frame_ref *frame, struct list *committed,
                                  struct snapshot_id *ret_snapshot);

#endif
