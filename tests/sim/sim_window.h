/* Takes a simulated log through every kind of window (broker/log/window.h), and checks that crashes met each.
 * One thread. */
#ifndef PENSTOCK_TESTS_SIM_SIM_WINDOW_H
#define PENSTOCK_TESTS_SIM_SIM_WINDOW_H

#include "tests/sim/dice.h"
#include "tests/support/log_fixture.h"

/* To be called before the log is opened.  Consecutive values of `turn` go through the three append modes.
 * Segments get `segment_bytes`, or so much more that a window has to be extended. */
void sim_window_configure(struct log_fixture *fixture, struct dice *dice, uint64_t turn,
                          int64_t segment_bytes);
/* To be called before each step.  In most runs the workers keep up with the log, as they must for
 * appends to find a window ready. */
void sim_window_run_jobs(struct log_fixture *fixture, struct dice *dice);
/* One of: a second passes, the log goes quiet, or its rate is that of a busy partition from now on. */
void sim_window_step(struct log_fixture *fixture, struct dice *dice);
/* Counts the state in which a crash finds the log; NULL is fine.  Takes no lock. */
void sim_window_note_crash(const struct log *log);
/* Prints the counts, and fails the test if too few crashes met one of the states. */
void sim_window_expect_coverage(void);

#endif
