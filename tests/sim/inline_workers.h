/* common/os/workers.h without threads: jobs wait until the simulation runs them, in an order the dice choose.
 * A program that links inline_workers.o has these instead of the real ones. */
#ifndef PENSTOCK_TESTS_SIM_INLINE_WORKERS_H
#define PENSTOCK_TESTS_SIM_INLINE_WORKERS_H

#include "common/os/workers.h"
#include "tests/sim/dice.h"

/* Runs one job; lanes keep their order.  False: there is none. */
bool inline_workers_run(struct workers *workers, struct dice *dice);

#endif
