/* Runs the steps on the clients' threads, so that they overlap. Thread: the first of the life. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_ACTORS_H
#define PENSTOCK_TESTS_SIM_BROKER_ACTORS_H

#include "tests/sim/broker/steps.h"

/* Waits until the step's actor is free, begins the step, and waits for the step's pause. A client's thread
 * calls `ended` after the step. */
void actors_begin_step(const struct step *step, void (*ended)(void));
/* Waits for all steps, and ends the threads. */
void actors_finish(void);

#endif
