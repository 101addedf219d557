/* The daemon's state, for health checks, which work even before it serves clients.
 *
 * The threads that start and stop the broker write it, and any thread may read it. */
#ifndef PENSTOCK_BROKER_SERVER_HEALTH_H
#define PENSTOCK_BROKER_SERVER_HEALTH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum health_state {
    HEALTH_STARTING,
    HEALTH_RECOVERING, /* recovering logs after an unclean shutdown */
    HEALTH_SERVING,
    HEALTH_FAILED, /* every log directory has failed */
    HEALTH_STOPPING,
};

enum health_membership {
    MEMBERSHIP_FULL, /* also for a standalone broker */
    MEMBERSHIP_CATCHING_UP,
    MEMBERSHIP_FENCED,
    MEMBERSHIP_UNREGISTERED,
};

struct health {
    _Atomic int membership;         /* enum health_membership, while serving */
    bool was_in_sync;               /* at some time since the start; private to readiness.c */
    _Atomic int state;              /* enum health_state */
    _Atomic int64_t verified_bytes; /* progress of a recovery */
    _Atomic int64_t total_bytes;
};

#endif
