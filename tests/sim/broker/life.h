/* Runs a history, as one life of the broker after another. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_LIFE_H
#define PENSTOCK_TESTS_SIM_BROKER_LIFE_H

#include "tests/sim/broker/steps.h"

struct run_options {
    const char *root; /* the parent of the log directories, which must not exist */
    bool is_verbose;
    bool reports_known;
};

/* Leaves the result in `run`. Returns false after a finding; a crash of the broker is one too. */
bool history_run(const struct history *history, const struct run_options *options);

/* ---- the steps that end a life ---- */

bool life_stop(struct client *client);
/* The history goes on, and the crash comes before one of the next file operations or after one of the next
 * steps. */
bool life_plan_kill(struct client *client);
bool life_plan_power_cut(struct client *client);
/* The cut comes before the file operation with this number, or at once with 0. */
void life_cut_power_before(unsigned operation, struct dice *dice);
/* While crashes are held, neither file operations nor steps count towards a planned one. */
void life_hold_crashes(bool are_held);

#endif
