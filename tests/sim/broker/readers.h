/* Consumers, which compare each response with the ledger. Each function reads the client's topic, and returns
 * false after an error. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_READERS_H
#define PENSTOCK_TESTS_SIM_BROKER_READERS_H

#include "tests/sim/broker/client.h"

/* Waits for new records at the end. */
bool read_newest(struct client *client);
/* Reads to the end, from the start or from a random offset. */
bool read_older(struct client *client);
/* Reads everything before any client writes, and settles what a power cut has taken. Needs losses_read. */
bool read_after_start(struct client *client);
/* Reads everything, and also returns false while a transaction is open or retention is overdue. */
bool read_at_rest(struct client *client);

#endif
