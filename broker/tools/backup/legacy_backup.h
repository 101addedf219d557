/* Reads the metadata and the reports of the layout that backup_format.h describes.
 *
 * Functions that return false after printing an error are for the main thread. The others are for
 * any thread. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_LEGACY_BACKUP_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_LEGACY_BACKUP_H

#include "broker/tools/backup/bucket_contents.h"

#define LEGACY_HEAD "legacy" /* the ids are legacy-GENERATION-TIMELINE */

/* Lists the snapshots, reports, owners and restores. Returns false after printing an error. */
bool legacy_list(struct bucket_contents *bucket);
/* Reads the chosen metadata and its reports. Beside manifests, it does so only if they may be of use, as
 * during a rolling upgrade. Returns false after printing an error. */
bool legacy_read(struct bucket_contents *bucket);
/* Returns false after printing an error if an earlier timeline has topics that the metadata lacks. */
bool legacy_require_timeline(const struct bucket_contents *bucket);

/* Whether this is the last write of a generation and timeline, and no higher one has written since. */
bool legacy_is_head(const struct legacy_backup *legacy, const struct legacy_object *listed);
struct tier_key legacy_head_id(const struct backup_version *version);
/* Whether the choice of a head and a time includes an object. */
bool legacy_includes(const struct bucket_contents *bucket, const struct backup_version *version,
                     int64_t stored_ms);
/* Returns the partition's latest entry in the reports, or NULL. */
const struct backup_progress *legacy_find_progress(const struct legacy_backup *legacy,
                                                   const struct uuid *topic_id, int32_t partition);
/* Downloads a snapshot, report or list. The caller frees *ret after a failure too. */
MUST_CHECK enum pst_status legacy_download(struct store *store, const char *key, struct buf *ret,
                                           struct store_error *error);

#endif
