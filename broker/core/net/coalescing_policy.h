/* Decides when a connection's reads are coalesced (coalescing.c).  Only a client that sends large requests
 * back to back, without waiting for responses, qualifies.  Pure arithmetic; the connection's loop owns the
 * state. */
#ifndef PENSTOCK_BROKER_CORE_NET_COALESCING_POLICY_H
#define PENSTOCK_BROKER_CORE_NET_COALESCING_POLICY_H

#include <stddef.h>
#include <stdint.h>

/* The longest time by which coalescing delays a request. */
#define COALESCING_DELAY_US 500

/* All zero for a new connection. */
struct coalescing_policy {
    int64_t read_us;        /* the time of the last read with complete frames */
    unsigned credit;        /* frames that arrived back to back, less a penalty for each timeout */
    unsigned in_flight_max; /* the most requests that the client has shown to keep in flight */
};

/* Records a read that completed `frames` frames (at least one) with `bytes` in total. `unanswered` requests,
 * these included, have no response yet, as when they wait for a sync. Returns how many bytes the next read
 * should wait for, or 0 if it should not wait. */
size_t coalescing_policy_on_read(struct coalescing_policy *policy, int64_t now_us, unsigned frames,
                                 size_t bytes, unsigned unanswered);
/* Records that the bytes did not arrive within COALESCING_DELAY_US. */
void coalescing_policy_on_timeout(struct coalescing_policy *policy);

#endif
