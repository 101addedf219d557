/* Two transactional producers, one for each version of the protocol. A transaction can stay open across steps
 * and restarts. After any error the producer begins a new session, which aborts its transaction. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_TRANSACTIONS_H
#define PENSTOCK_TESTS_SIM_BROKER_TRANSACTIONS_H

#include "tests/sim/broker/client.h"

/* Adds records, and sometimes an offset. Then it commits, aborts, gives up or leaves the transaction open. */
bool transact(struct client *client);
/* Adds records, and returns whether it could commit them. */
bool transact_and_commit(struct client *client);
/* Commits with records of the synced topic. Then it begins a transaction in an unsynced one, and cuts the
 * power. */
bool transact_across_power_cut(struct client *client);

#endif
