/* Applies penstock.apply.file and penstock.create.topics when the broker starts.  Thread: main. */
#ifndef PENSTOCK_BROKER_SERVICES_APPLY_APPLY_AT_START_H
#define PENSTOCK_BROKER_SERVICES_APPLY_APPLY_AT_START_H

#include "common/buf.h"

struct broker_options;
struct node_health;
struct socket_server;
struct start_apply;

/* Reads the file and the list.  *ret stays NULL if neither option is set.
 * The caller frees *ret even after a failure, which is explained in `messages`. */
MUST_CHECK enum pst_status start_apply_new(const struct broker_options *options, struct start_apply **ret,
                                           struct buf *messages);
/* Call it once the loops run.  A standalone broker makes the changes now, and returns PST_INVALID if an
 * ACL fails.  A node of a cluster does that only for the ACLs that take access away, or for all if the file
 * has dropped one.  A thread makes its other changes, and tries again, because a topic may need brokers that
 * start only when this one is ready. */
MUST_CHECK enum pst_status start_apply_run(struct start_apply *apply, struct socket_server *network,
                                           struct buf *messages);
/* Reports what is left of the file, until the cluster matches a corrected one.  Thread: any. */
void start_apply_health(struct start_apply *apply, struct node_health *health);
/* Waits for a request in progress, so the loops must still run.  A second call does nothing. */
void start_apply_stop(struct start_apply *apply);
void start_apply_free(struct start_apply *apply);

#endif
