/* Takes a simulated log through every kind of window (broker/core/log/window.h), and checks that crashes met
 * each. One thread. */
#ifndef PENSTOCK_TESTS_SIM_SIM_WINDOW_H
#define PENSTOCK_TESTS_SIM_SIM_WINDOW_H

#include "tests/harness/c/log_fixture.h"
#include "tests/sim/dice.h"

/* Call this before the log is opened. Consecutive values of `turn` cycle through the three append modes.
 * Segments get `segment_bytes`, or so much more that a window has to be extended. */
void sim_window_configure(struct log_fixture *fixture, struct dice *dice, uint64_t turn,
                          int64_t segment_bytes);
/* Call this before each step. In most runs the workers keep up with the log, as they must for appends to
 * find a window ready. */
void sim_window_run_jobs(struct log_fixture *fixture, struct dice *dice);
/* Picks one event: a second passes, the log goes quiet, or its rate becomes that of a busy partition. */
void sim_window_step(struct log_fixture *fixture, struct dice *dice);
/* Counts the state in which a crash finds the log, which may be NULL. Takes no lock. */
void sim_window_note_crash(const struct log *log);
/* Prints the counts since the last call, and fails the test if too few crashes met one of the states. */
void sim_window_expect_coverage(void);
/* Whether the active segment is being trimmed. That state is short, so a simulation with few crashes has to
 * aim at it. `log` may be NULL. */
bool sim_window_is_closing(const struct log *log);

#endif
