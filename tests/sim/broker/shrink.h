/* Makes a failing history shorter. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_SHRINK_H
#define PENSTOCK_TESTS_SIM_BROKER_SHRINK_H

#include "tests/sim/broker/steps.h"

/* Removes steps as long as `still_fails` holds, which it calls at most a few hundred times. */
void history_shrink(struct history *history, bool (*still_fails)(const struct history *history));

#endif
