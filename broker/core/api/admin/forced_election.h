/* ElectLeaders in a cluster. The replicas of a partition without a leader are not electable while they wait
 * for an absent one. So before an unclean election is forwarded, the broker tells them to stop waiting, and
 * gives them time to find the most complete of them. Thread: the call's loop. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_FORCED_ELECTION_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_FORCED_ELECTION_H

#include "broker/core/request/call.h"

/* Takes the place of forward_call. */
void forced_election_forward(struct call *call);

#endif
