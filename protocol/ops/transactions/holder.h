/* Names the open transaction that holds back the records of a queue, a group or a partition. The leader knows
 * only its producer id. The transactional id comes from a coordinator, which checks the user's permission.
 *
 * Thread: the sender's; the functions that take one block. They never retry, and do not call sender->wait. */
#ifndef PENSTOCK_PROTOCOL_OPS_TRANSACTIONS_HOLDER_H
#define PENSTOCK_PROTOCOL_OPS_TRANSACTIONS_HOLDER_H

#include "common/buf.h"
#include "protocol/ops/health/cluster_health.h"
#include "protocol/ops/records/ranges.h"

#define HOLDERS_OF_HEALTH_MAX 10
#define HOLDER_TEXT_BYTES_MAX (1u << 20) /* enough for the longest id, even if it is escaped */

/* A zeroed one stands for no transaction. */
struct txn_holder {
    char topic[250]; /* with `partition`, one that it holds; empty: there is no transaction */
    int32_t partition;
    int64_t producer_id;
    int64_t open_ms;
    bool is_hanging; /* the broker cannot end it */

    /* from holders_name */
    struct str id; /* null if no coordinator lists it for this user */
    bool is_abortable;
};

static inline bool holder_exists(const struct txn_holder *holder)
{
    return holder->topic[0] != '\0';
}

/* Takes the transaction of the range's last response, unless *holder is older. */
void holder_take_older(struct txn_holder *holder, const struct record_range *range);
/* Looks the ids up, and copies them into the arena. The holders are `stride` bytes apart. It sends nothing
 * unless one of them exists. */
void holders_name(struct request_sender *sender, struct arena *arena, struct txn_holder *first, size_t count,
                  size_t stride);
/* Finds and names the transactions that fail this check, each once, and returns how many there are. It leaves
 * out those in topics that the user may not describe. ret_leaders[i] has reported ret[i]. */
size_t holders_of_health(struct request_sender *sender, struct arena *arena,
                         const struct cluster_health *health, enum health_check check,
                         struct txn_holder ret[HOLDERS_OF_HEALTH_MAX],
                         int32_t ret_leaders[HOLDERS_OF_HEALTH_MAX]);

/* Appends "the transaction 'import', which has been open for 12s in orders 0", and what ends it.
 * `cluster_flags` go into that command. The text has the id's bytes, so a terminal needs it escaped. */
void holder_describe(const struct txn_holder *holder, const char *cluster_flags, struct buf *to);
/* Writes the field "held_by" into an open JSON object, if the holder exists. */
void holder_put(const struct txn_holder *holder, struct buf *to);

#endif
