/* What the logs knew about producers when the broker started. After a backup was restored, that may be newer
 * than the metadata and __transaction_state, because the files were copied one after another.
 *
 * Threads: the control thread fills it before the coordinators start; after that, any thread reads it. */
#ifndef PENSTOCK_BROKER_CORE_TXN_LOGGED_PRODUCERS_H
#define PENSTOCK_BROKER_CORE_TXN_LOGGED_PRODUCERS_H

#include "common/status.h"

#include <stdint.h>

struct logged_producers;
struct partition_table;

/* Reads the producers of all partitions. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status logged_producers_read(struct partition_table *partition_table,
                                                 struct logged_producers **ret);
void logged_producers_free(struct logged_producers *logged); /* accepts NULL */

/* Returns the highest id, or -1. Ignores ids from 2^61 on, which the broker's own producers use or a client
 * has made up. */
int64_t logged_producers_highest_id(const struct logged_producers *logged);
/* Returns the highest epoch of a transactional producer, or -1. `logged` may be NULL. */
int16_t logged_producers_epoch(const struct logged_producers *logged, int64_t producer_id);

#endif
