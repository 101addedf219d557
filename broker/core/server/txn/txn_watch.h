/* Aborts the transactions that are open in a partition although their coordinator has forgotten them, and
 * sets partition.txn_troubles for those that it cannot end, or that stay open for long.
 * broker/core/txn/README.md explains the rules. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_TXN_TXN_WATCH_H
#define PENSTOCK_BROKER_CORE_SERVER_TXN_TXN_WATCH_H

#include "common/os/completion.h"
#include "common/os/ticker.h"
#include "common/status.h"

struct api_env;
struct partition_table;

/* The owner embeds it, zeroed. It belongs to the ticker's thread while that runs. */
struct txn_watch {
    const struct api_env *api;
    struct ticker ticker;
    struct completion settled;
    bool has_settled;
    size_t cursor;      /* of log_manager_each_busy */
    int64_t started_ms; /* monotonic */
    int64_t pause_ms;   /* after the last pass */
    int64_t
        full_pass_ms; /* the monotonic time of the next pass that includes transactions that are merely old */
};

/* Puts all open transactions in doubt. Call it before a coordinator can write a marker. Fails
 * with PST_NOMEM. */
MUST_CHECK enum pst_status txn_watch_doubt_all(struct partition_table *partition_table);
/* The coordinators must run from the start to the stop. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status txn_watch_start(struct txn_watch *watch, const struct api_env *api);
/* Waits until no transaction is in doubt, for about two seconds at most. Call it once or never. */
void txn_watch_await(struct txn_watch *watch);
void txn_watch_stop(struct txn_watch *watch); /* does nothing if the watch has not started */

#endif
