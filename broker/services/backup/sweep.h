/* The sweep is the only part of a broker that deletes objects. Any number of brokers may sweep at once, also
 * clones. README.md has the rules. Any thread; blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_SWEEP_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_SWEEP_H

#include "broker/services/backup/manifest_index.h"

/* `run` is the sweeping broker's, and must have published a round. Its period applies to damaged manifests
 * and to the objects of earlier releases. Returns PST_AGAIN if another sweep has come in between, and
 * PST_CORRUPT or PST_UNSUPPORTED while a manifest that has not expired is unreadable. */
MUST_CHECK enum pst_status bucket_sweep(struct manifest_index *index, uint64_t run, int64_t period_ms,
                                        struct store_error *error);

#endif
