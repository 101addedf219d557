/* Writes the dead letters of a share partition (KIP-1191).
 *
 * A record is stored as archiving, then its dead letter is written, and only then is it archived. So a crash
 * or a change of leader can repeat a dead letter, but cannot lose one. Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_DEAD_LETTERS_H
#define PENSTOCK_BROKER_CORE_SHARE_DEAD_LETTERS_H

#include "broker/core/share/share_partition.h"

/* Begins to write the next batch of dead letters, unless there are none, one is in progress, or a failure was
 * too recent. Call it while no write of the state is in progress. */
void dead_letters_send(struct share_partition *share);
/* Returns a static text that says what to do about share->dead_letter_error. Any thread. */
const char *advice_on_dead_letter_error(enum kafka_error error);

#endif
