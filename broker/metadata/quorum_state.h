/* How well a broker follows its controllers.  Any thread. */
#ifndef PENSTOCK_BROKER_METADATA_QUORUM_STATE_H
#define PENSTOCK_BROKER_METADATA_QUORUM_STATE_H

#include <stdint.h>

struct metadata;

struct quorum_state {
    int64_t silence_us;  /* since an active controller last sent a usable Fetch response */
    int64_t lag_records; /* committed, as far as this broker knows, and not applied yet */
};

/* All zero for a single node. */
struct quorum_state quorum_state_of(struct metadata *md);
/* Why the broker cannot follow its controllers any more; lives as long as `md`.  NULL: it can, or it has
 * none. */
const char *quorum_failure(struct metadata *md);

#endif
