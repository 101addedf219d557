/* The client and the model of a topic whose files get other contents under the same names: it is deleted,
 * created again and truncated. It is synced in every history, and its steps run one at a time. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_SCRATCH_H
#define PENSTOCK_TESTS_SIM_BROKER_SCRATCH_H

#include "tests/sim/broker/client.h"

#define SCRATCH_TOPIC "scratch"

/* Writes, removes records, writes again, and may then cut the power. */
bool rewrite_scratch_topic(struct client *client);
/* Reads the whole topic, and compares it with the model. Returns false if the broker does not serve it. */
bool read_scratch_topic(struct client *client);

#endif
