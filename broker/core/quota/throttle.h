/* Charges one request to its client's quotas, and computes how long to mute the connection.
 *
 * Threads: only the thread that currently handles the request. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_THROTTLE_H
#define PENSTOCK_BROKER_CORE_QUOTA_THROTTLE_H

#include "broker/core/quota/quotas.h"

/* A zeroed struct means an unlimited request. The caller sets `client` to a reference, and drops it later. */
struct throttle {
    struct quota_client *client;
    int64_t until_ms;     /* private */
    enum quota_kind kind; /* private: the quota with the longest throttle time */
};

/* Records the request's usage; `client` must be set. The request's throttle time is the longest of all its
 * quotas. */
void throttle_use(struct throttle *throttle, enum quota_kind kind, int64_t amount);
/* Records created or deleted partitions. Returns false if they are rejected, which happens only with
 * `strict`. */
bool throttle_mutate(struct throttle *throttle, uint32_t partitions, bool strict);
/* Returns the remaining throttle time, or 0 if the request is not throttled or has no client. */
int32_t throttle_left_ms(const struct throttle *throttle);

/* Like throttle_left_ms, but also records the throttling for the metrics. Call it when the response is
 * sent. */
int32_t throttle_begin_wait(const struct throttle *throttle);

/* ---- thread time (request_percentage) ---- */

/* Charges this thread's time to the client until work_end. Returns false and starts nothing if the client
 * is NULL or has no such quota, or if the thread is already being charged. */
bool work_begin(struct quota_client *client);
void work_end(void);
/* Records the time that this thread has spent on the request so far; `client` must be set. */
void throttle_use_work(struct throttle *throttle);

#endif
