/* Cuts the power, and remembers which partitions have really lost offsets. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_POWER_CUT_H
#define PENSTOCK_TESTS_SIM_BROKER_POWER_CUT_H

#include "common/str.h"

/* Replaces the data directory with what the cut leaves of it, and stored_logs.h then knows what is gone. The
 * process must end afterwards. */
void power_cut(const char *root);
/* Whether a cut since the last power_cut_forget has taken offsets of "TOPIC-N". */
bool power_cut_has_hit(struct str partition);
bool power_cut_has_ever_hit(struct str partition);
void power_cut_forget(void);

#endif
