/* Lists and dismisses the brokers' losses of records, for the command line and the JSON API.
 *
 * The operator dismisses losses by a digest of their ids. A loss that appears or grows after the operator has
 * looked changes the digest, and the brokers get the ids themselves, so no unseen loss is dismissed.
 *
 * Thread: the sender's; the functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_LOSSES_H
#define PENSTOCK_PROTOCOL_OPS_LOSSES_H

#include "common/buf.h"
#include "protocol/ops/sender.h"

#include "msg/describe_log_dirs.h"

#define LOSSES_DIGEST_BYTES 13 /* with the NUL */

struct reported_loss {
    int32_t broker;
    struct str dir;
    const struct describe_log_dirs_response_loss *facts;
};

/* Set `sender` and `arena`, and leave the rest zero. All data is in the arena. */
struct cluster_losses {
    struct request_sender *sender;
    struct arena *arena;
    struct reported_loss *at; /* grouped by broker */
    size_t count;
};

/* Adds the losses of one broker. Needs DESCRIBE on the cluster. */
MUST_CHECK enum kafka_error cluster_losses_add(struct cluster_losses *losses, int32_t broker);
/* Returns `to`. The digest does not depend on the order of the brokers. */
const char *cluster_losses_digest(const struct cluster_losses *losses, char to[LOSSES_DIGEST_BYTES]);
/* Dismisses all the losses, and needs ALTER on the cluster. After an error it goes on with the other brokers,
 * and returns the first error, whose broker is in *ret_broker. KAFKA_KAFKA_STORAGE_ERROR means that a log
 * directory cannot be written. */
MUST_CHECK enum kafka_error cluster_losses_dismiss(const struct cluster_losses *losses, int32_t *ret_broker);

/* Writes the members of a loss into an open JSON object. */
void reported_loss_put_json(struct buf *to, const struct reported_loss *loss);

#endif
