/* A reminder is a record that waits in a delay topic until the history ends. The records around it are
 * delivered at once and expire, so the broker moves the reminder to the end of the log, again and again. This
 * file has both the client and the model. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_REMINDERS_H
#define PENSTOCK_TESTS_SIM_BROKER_REMINDERS_H

#include "tests/sim/broker/client.h"

bool send_reminders(struct client *client);
/* Sends reminders, and plans a cut once the log has a copy of one, or once retention has deleted the
 * original. Gives up after a few seconds, because a full disk or a paused cleanup prevents the move. */
bool cut_power_during_move(struct client *client);
/* Creates the topics, and plans a cut for the first attempt. */
bool cut_power_during_creation(struct client *client);

void reminders_before_power_cut(const char *root);
void reminders_end_life(enum ending ending);
/* Ends the delay. Each reminder must then arrive exactly once. */
void collect_reminders(struct client *client);

#endif
