/* Downloads and checks parts of a bucket's objects. Bytes can change on their way, so only damage that is
 * found several times counts.
 *
 * Any thread. The functions block, and fill the error when they fail. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_READS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_READS_H

#include "broker/tools/backup/bucket_contents.h"

#define DOWNLOAD_ATTEMPTS 3

/* Whole batches of one segment. */
struct bucket_range {
    struct tier_key key;
    int64_t position;
    int64_t size_bytes;
    uint32_t crc;
};

/* Whether the object is at fault. Any other failure says nothing about it. */
bool bucket_is_damage(enum pst_status status);
/* Fills the error for the result of a decoder, and returns that result. */
enum pst_status bucket_explain(const char *key, enum pst_status status, struct store_error *error);

/* Checks by the listing that the object has this size, and can be downloaded. */
MUST_CHECK enum pst_status bucket_check_listed(const struct bucket_contents *bucket, const char *key,
                                               int64_t size_bytes, struct store_error *error);
/* `to` gives only the destination. */
MUST_CHECK enum pst_status bucket_read_range(struct store *store, const struct bucket_range *range,
                                             struct store_download to, struct store_error *error);
/* Leaves *ret zeroed after a failure. */
MUST_CHECK enum pst_status bucket_read_tail(struct store *store, const char *key,
                                            const struct tier_object *object, struct tier_tail *ret,
                                            struct store_error *error);
/* Decodes a KRaft snapshot. Sets *ret only on success, and the caller releases it. */
MUST_CHECK enum pst_status bucket_load_image(struct str snapshot, const struct metadata_image **ret,
                                             struct store_error *error);

/* Calls `run` with each index below `count`, on several threads, and shows the progress in `unit`. Main
 * thread only. Returns false after printing the first error; the store is then cancelled. */
bool bucket_run_parallel(const struct bucket_contents *bucket, const char *unit, size_t count,
                         enum pst_status (*run)(void *arg, size_t index, struct store_error *error),
                         void *arg);

#endif
