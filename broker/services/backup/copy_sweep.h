/* Deletes the copies that are no longer needed. Runs in a task; blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_COPY_SWEEP_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_COPY_SWEEP_H

#include "broker/services/backup/backup_task.h"

/* Whether the listing has a keep object for the list with this version. */
bool copy_is_kept(const struct backup_folder *folder, const struct backup_version *version);

/* Deletes the listed lists below `oldest` that are not kept, and then the parts below it that the other lists
 * do not need. A part that is being uploaded has the version of its future list, so it stays. */
MUST_CHECK enum pst_status copy_sweep(const struct backup_task *task, const struct backup_folder *folder,
                                      const struct backup_version *oldest);

#endif
