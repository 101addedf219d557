/* A deleted log gets no marker for a transaction that was open, so only its coordinator knows the outcome.
 * These functions fill deleted->decided.unfinished. Main thread only. They block, and return false after
 * printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_UNDELETE_TXN_OUTCOMES_H
#define PENSTOCK_BROKER_TOOLS_UNDELETE_TXN_OUTCOMES_H

#include "broker/tools/undelete/deleted_topic.h"

/* Finds the transactions, and fails if an outcome is lost. If `waits` is set, it waits until they
 * have ended. */
bool txn_outcomes_find(struct deleted_topic *deleted, bool waits);
/* Waits for the round with the remaining outcomes. Closing the topic brings that round forward. Then updates
 * the positions. */
bool txn_outcomes_await(struct deleted_topic *deleted);

#endif
