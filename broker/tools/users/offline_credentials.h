/* Changes SCRAM credentials in a data directory while no daemon uses it. This creates users before the
 * first start, and helps administrators who have locked themselves out. */
#ifndef PENSTOCK_BROKER_TOOLS_USERS_OFFLINE_CREDENTIALS_H
#define PENSTOCK_BROKER_TOOLS_USERS_OFFLINE_CREDENTIALS_H

#include "broker/core/metadata/credentials.h"
#include "common/buf.h"

/* Works like metadata_alter_credentials; each credential gets its own error. Blocks.
 *
 * `dir` is the entry of log.dirs that holds the metadata. It may also be new or empty; it then becomes the
 * data directory of a new cluster, owned by the broker `node_id`. Otherwise `node_id` is ignored.
 *
 * Unless `ret_mechanisms` is NULL, it gets the bit 1 << mechanism for each credential that the first user of
 * the list had before.
 *
 * Errors, all explained in `reason`:
 * - PST_BUSY: a daemon is using the directory.
 * - PST_INVALID: the metadata is in another directory, or the first user would be deleted and leave allows
 * behind.
 * - PST_NOMEM, PST_NOSPACE, PST_DENIED, PST_IO, PST_CORRUPT, PST_UNSUPPORTED. */
MUST_CHECK enum pst_status offline_alter_credentials(const char *dir, int32_t node_id,
                                                     struct metadata_altered_credential *credentials,
                                                     unsigned count, unsigned *ret_mechanisms,
                                                     struct buf *reason);

#endif
