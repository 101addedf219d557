/* Reads the batches of one log of a manifest, in bounded memory. Every way back from the bucket gets its
 * bytes here, and only after their CRC has matched. Bytes can change on their way, so only damage that is
 * found several times counts.
 *
 * Any thread; needs no broker. The functions block, and fill the error when they fail. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_ENTRY_READER_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_ENTRY_READER_H

#include "broker/services/backup/bucket_manifest.h"
#include "common/store/store.h"

#define DOWNLOAD_ATTEMPTS 3
#define DAMAGE_ADVICE     "put back an intact copy of the object"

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
/* `to` gives only the destination. */
MUST_CHECK enum pst_status bucket_read_range(struct store *store, const struct bucket_range *range,
                                             struct store_download to, struct store_error *error);
/* Leaves *ret zeroed after a failure. */
MUST_CHECK enum pst_status bucket_read_tail(struct store *store, const char *key,
                                            const struct tier_object *object, struct tier_tail *ret,
                                            struct store_error *error);

/* The caller sets the fields up to `error`, which it only lends. */
struct entry_reader {
    struct store *store;
    const struct manifest_log *entry;
    struct tier_key prefix; /* tier_partition_prefix */
    struct tier_key (*key_of_part)(const struct entry_reader *reader, const struct copy_part *part);
    const void *owner; /* for key_of_part */
    /* Runs before the batches of an object, or without a tail before those of the copy. May be NULL. */
    enum pst_status (*enter)(struct entry_reader *reader, const struct tier_tail *tail);
    /* Gets whole batches in order, and may change them. Some may lie outside `offset` to `limit`. */
    enum pst_status (*take)(struct entry_reader *reader, uint8_t *bytes, size_t size_bytes);
    /* Without `take`, the bytes go into this file, which keeps those that it has already. With -1, they are
     * only checked. */
    int fd;
    bool skips_gaps; /* otherwise an offset that neither an object nor the copy covers gives PST_NOT_FOUND */
    struct store_error *error;
    int64_t file_bytes; /* where the next bytes go */
    /* The present object or copy supplies these offsets. */
    int64_t offset;
    int64_t limit;
    bool blames_store; /* the failure is in `error`; otherwise it comes from a callback or a gap */
};

/* Reads the offsets from `first` to before `end`, until a callback returns anything but PST_OK. */
MUST_CHECK enum pst_status entry_read(struct entry_reader *reader, int64_t first, int64_t end);
/* These two are for a caller that chooses the pieces itself. The first reads the chunks between the reader's
 * `offset` and `limit`, and the caller frees *ret_tail after a failure too. */
MUST_CHECK enum pst_status entry_read_object(struct entry_reader *reader, const struct tier_object *object,
                                             struct tier_tail *ret_tail);
MUST_CHECK enum pst_status entry_read_part(struct entry_reader *reader, const struct copy_part *part);
struct tier_key entry_object_key(const struct entry_reader *reader, const struct tier_object *object);
MUST_CHECK enum pst_status entry_read_tail(struct entry_reader *reader, const struct tier_object *object,
                                           struct tier_tail *ret);

#endif
