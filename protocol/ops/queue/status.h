/* The status of a queue. The command line, the JSON API and the metrics all get it here.
 * Thread: any that may block. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_STATUS_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_STATUS_H

#include "common/buf.h"
#include "protocol/ops/transactions/holder.h"

#define QUEUE_UNKNOWN (-1)

/* The first five count jobs. They are read one after another, so a job that moves meanwhile can be in two of
 * them, or in none. */
struct queue_status {
    int64_t ready;   /* waiting for a worker, or for an earlier job with their key */
    int64_t running; /* locked by a worker */
    int64_t delayed; /* in the delay topic, or waiting for a retry */
    int64_t dead;    /* given up, and not sent back, discarded or removed by retention */
    int64_t held;    /* in or behind an open transaction */
    /* Of the oldest job that is ready, running, held or waiting for a retry, by its timestamp; 0 without one.
     */
    int64_t oldest_age_ms;
    bool is_paused;           /* as its leaders report it; queue_status_put leaves it out */
    struct txn_holder holder; /* the oldest of those transactions; see queue_status_name_holders */
};

/* Fills ret[i] for names[i]; the names must differ. A figure is QUEUE_UNKNOWN if any part of it is: because a
 * broker does not respond, a topic is missing, or the user may not describe a topic or a group. It never
 * retries or calls sender->wait, and does not ask a broker again that has failed to respond. */
void queue_status_read(struct request_sender *sender, const struct str *names, size_t count,
                       struct queue_status *ret);

/* Then looks up the ids of their transactions, which the arena keeps. */
void queue_status_name_holders(struct request_sender *sender, struct arena *arena,
                               struct queue_status *statuses, size_t count);

/* Writes the field "status" into an open JSON object. */
void queue_status_put(const struct queue_status *status, struct buf *to);

#endif
