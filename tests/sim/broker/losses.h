/* Compares the losses that the broker reports with what the power cuts have taken. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_LOSSES_H
#define PENSTOCK_TESTS_SIM_BROKER_LOSSES_H

#include "tests/sim/broker/client.h"

/* Reads the report into the client's arena. A loss in a partition that has lost no byte is a finding. */
bool losses_read(struct client *client);
/* These three use that report. */
bool losses_cover(unsigned topic, int64_t offset);
void losses_check_survivor(unsigned topic, int64_t offset);
bool losses_dismiss(struct client *client);

#endif
