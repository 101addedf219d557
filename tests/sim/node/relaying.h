/* The node with its relay. */
#ifndef PENSTOCK_TESTS_SIM_NODE_RELAYING_H
#define PENSTOCK_TESTS_SIM_NODE_RELAYING_H

#include "broker/services/relay/relay.h"
#include "tests/sim/node/network.h"
#include "tests/sim/node/records.h"

extern struct relay *node_relay;

/* These include node_open and node_close. */
void relaying_open(void);
void relaying_close(void);
/* The topic must have one link. */
struct relay_status relaying_status(const char *topic);
/* Returns `part` if the topic's problem contains it, and otherwise the whole problem or "none". */
const char *relaying_problem(const char *topic, const char *part);

#define assert_problem(topic, part) assert_string_equal(relaying_problem(topic, part), part)

/* Takes a write of position notes and returns true, or returns false for other settings. */
bool relaying_take_notes(const struct metadata_config *configs, unsigned count, struct metadata_op *op);
/* Returns true if the relay has written a note since relaying_open. */
bool relaying_has_note(void);
/* Puts the last of these notes into the image. */
void relaying_publish_note(void);

#endif
