/* Implements common/os/workers.h without threads: jobs wait until the simulation runs them, in a random
 * order. A program that links inline_workers.o uses these workers instead of the real ones. */
#ifndef PENSTOCK_TESTS_SIM_INLINE_WORKERS_H
#define PENSTOCK_TESTS_SIM_INLINE_WORKERS_H

#include "common/os/workers.h"
#include "tests/sim/dice.h"

/* Runs one job; jobs with the same ordering key keep their order. Returns false if there is no job. */
bool inline_workers_run(struct workers *workers, struct dice *dice);
/* Queues all delayed jobs. These pools have no clock, so nothing else ends a delay. */
void inline_workers_end_delays(struct workers *workers);

#endif
