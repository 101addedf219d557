/* Reports how closely a broker follows its controllers. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_QUORUM_STATE_H
#define PENSTOCK_BROKER_CORE_METADATA_QUORUM_STATE_H

#include <stdbool.h>
#include <stdint.h>

struct metadata;

struct quorum_state {
    int64_t silence_us;  /* since the active controller's last usable Fetch response */
    int64_t lag_records; /* records known to be committed but not yet applied */
};

/* Returns zeros for a standalone broker. */
struct quorum_state quorum_state_of(struct metadata *md);
/* Returns why the broker can no longer follow its controllers. The string lives as long as `md`. Returns
 * NULL if the broker can follow them or is standalone. */
const char *quorum_failure(struct metadata *md);
/* While `wanted`, the heartbeats ask the controllers to fence this broker. Never blocks; only in
 * a cluster. */
void quorum_want_fence(struct metadata *md, bool wanted);
/* Records that the control thread does not apply what the controllers send. Only in a cluster. */
void quorum_set_behind(struct metadata *md, bool is_behind);
/* Returns false for a standalone broker, whose changes take effect only when that thread applies them. */
bool quorum_is_behind(struct metadata *md);

#define STALE_ACLS_MS 10000

/* Returns true if the broker is behind, or has not heard from a controller for STALE_ACLS_MS. */
static inline bool quorum_may_be_stale(struct metadata *md)
{
    return quorum_is_behind(md) || quorum_state_of(md).silence_us / 1000 > STALE_ACLS_MS;
}

#endif
