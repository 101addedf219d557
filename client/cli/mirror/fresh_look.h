/* Makes the brokers look at the source anew, for a status that a switch can rely on. Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_FRESH_LOOK_H
#define PENSTOCK_CLIENT_CLI_MIRROR_FRESH_LOOK_H

#include "client/cli/core/cli.h"

/* Waits until the copies of the named topics have heard of the source's ends since the call, and the topics
 * and the groups' offsets were copied after that. Returns NULL then. Otherwise it gives up, and returns a
 * static text that says what is missing. It prints nothing. */
const char *fresh_look_await(const struct cli *cli);

#endif
