/* Reads a backup from a store. Any thread; needs no broker.
 *
 * All functions block. They fill `error` when they fail: with PST_NOT_FOUND if the bucket has no such backup,
 * PST_CORRUPT if an object is damaged or a part is missing, or another status of the store or the disk. The
 * caller frees a result after a failure too. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_READER_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_READER_H

#include "broker/services/backup/backup_format.h"

#define BACKUP_LAST_TIMELINE (-1)

struct metadata_image;
struct store;
struct store_error;

/* Reads the newest metadata of one timeline of the last generation. PST_INVALID: there is no such timeline.
 */
MUST_CHECK enum pst_status backup_read_snapshot(struct store *store, const char *cluster_id, int64_t timeline,
                                                struct stored_snapshot *ret, struct store_error *error);
/* Sets *ret only on success. The caller releases it. */
MUST_CHECK enum pst_status backup_load_image(const struct stored_snapshot *stored,
                                             const struct metadata_image **ret, struct store_error *error);

/* Reads what all brokers have reported from the timeline of that metadata on, which may be nothing. Fails
 * with PST_CORRUPT if a report shows that later metadata is missing. */
MUST_CHECK enum pst_status backup_read_progress(struct store *store, const char *cluster_id,
                                                const struct stored_snapshot *metadata,
                                                struct backup_report *ret, struct store_error *error);
/* Returns the partition's latest entry in that result, or NULL. */
const struct backup_progress *backup_find_progress(const struct backup_report *report,
                                                   const struct uuid *topic_id, int32_t partition);
/* Adds entries, and keeps the latest one of each partition. Returns false if out of memory. */
MUST_CHECK bool backup_report_merge(struct backup_report *to, const struct backup_report *from);

/* Reads the list of the newest copy. `prefix` is the result of backup_copy_prefix. */
MUST_CHECK enum pst_status backup_read_copy(struct store *store, const char *prefix, struct stored_copy *ret,
                                            struct store_error *error);
/* Any partition may have both a copy and objects. Returns whether a restore takes the copy, given the last
 * epoch and the end of the objects. */
bool backup_prefers_copy(const struct stored_copy *copy, int32_t last_epoch, int64_t next_offset);
/* Checks that all parts exist with their sizes. With `reads_all`, it checks their CRCs too. */
MUST_CHECK enum pst_status backup_verify_copy(struct store *store, const struct stored_copy *copy,
                                              bool reads_all, struct store_error *error);
/* Fills an empty directory with the log as a crash would have left it. The caller syncs the files, and gives
 * the list's cleaned_offset to log_open. */
MUST_CHECK enum pst_status backup_download_copy(struct store *store, const struct stored_copy *copy,
                                                const char *dir_path, struct store_error *error);

#endif
