/* How far the daemon is, for whoever asks before it serves.
 *
 * Written by the threads that start and stop the broker, read by any. */
#ifndef PENSTOCK_BROKER_SERVER_HEALTH_H
#define PENSTOCK_BROKER_SERVER_HEALTH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum health_state {
    HEALTH_STARTING,
    HEALTH_RECOVERING, /* reads logs that were not closed */
    HEALTH_SERVING,
    HEALTH_FAILED, /* every log directory has failed */
    HEALTH_STOPPING,
};

enum health_membership {
    MEMBERSHIP_FULL, /* or a single node */
    MEMBERSHIP_CATCHING_UP,
    MEMBERSHIP_FENCED,
    MEMBERSHIP_UNREGISTERED,
};

struct health {
    _Atomic int membership;         /* enum health_membership, while it serves */
    bool was_in_sync;               /* since the start; private to readiness.c */
    _Atomic int state;              /* enum health_state */
    _Atomic int64_t verified_bytes; /* of a recovery */
    _Atomic int64_t total_bytes;
};

#endif
