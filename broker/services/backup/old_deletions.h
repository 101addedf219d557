/* Releases without manifests noted deleted topics in the data directory until their objects were gone. No
 * manifest has those topics, so the sweep would spare them for ever. Any thread; blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_OLD_DELETIONS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_OLD_DELETIONS_H

#include "broker/services/backup/backup_settings.h"
#include "common/store/store.h"

/* Marks each topic as dropped once the period has passed, and then removes the file. Only the store can make
 * it fail. */
MUST_CHECK enum pst_status backup_drop_old_deletions(const struct backup_settings *settings,
                                                     struct store_error *error);

#endif
