/* Fills every field of any message version with random values, using only the schema tables. Exits if the
 * arena runs out. */
#ifndef PENSTOCK_TESTS_SUPPORT_MESSAGE_FILL_H
#define PENSTOCK_TESTS_SUPPORT_MESSAGE_FILL_H

#include "common/arena.h"
#include "protocol/message.h"

/* *seed is the generator's non-zero state; the same seed gives the same message. Arrays get up to three
 * elements, and nullable fields are sometimes null. */
void message_fill(const struct message_schema *schema, int16_t version, uint64_t *seed, struct arena *arena,
                  void *message);

#endif
