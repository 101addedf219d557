/* Gathers the parts of many logs into few objects. One thread owns a packer; the functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_PACKER_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_PACKER_H

#include "broker/services/backup/publisher.h"

#define PACK_UPLOADS_MAX 8

struct open_pack {
    struct run_id id;
    uint8_t *bytes; /* owned; NULL until the first part */
    size_t length;
    uint32_t crc; /* of those bytes, which spares the store a pass over them */
};

/* The owner sets the first three fields, and zeroes the rest. */
struct packer {
    struct publisher *publisher;
    struct store_error *error;
    struct workers *uploaders; /* NULL: the owner's thread uploads */
    enum pst_status status;    /* the first failure of the store; all later calls return it */
    /* private */
    bool drops_unused_bytes; /* this round abandons every pack that has any */
    struct open_pack fresh;
    struct open_pack moved; /* in such a round, it takes the parts of the abandoned packs */
    struct pack_upload *uploads[PACK_UPLOADS_MAX]; /* under way, oldest first */
    size_t upload_count;
    size_t buffered_bytes;     /* of those */
    struct hashmap *sizes;     /* of the packs that it has uploaded */
    struct hashmap *abandoned; /* the packs whose parts must be uploaded again */
};

/* Abandons the packs of `last` that are lost, mostly unused, or shared with a topic that `next` lacks.
 * Once in each eighth of the period, it abandons all packs with unused bytes, which may be deleted records.
 * Returns false if out of memory. */
MUST_CHECK bool packer_plan(struct packer *packer, const struct bucket_manifest *last,
                            const struct bucket_manifest *next, const struct run_ids *lost);
bool packer_may_reuse(const struct packer *packer, const struct copy_part *part);
/* Reads the part from its position in `fd`, and assigns its pack. A failure that leaves packer->status alone
 * is one of that file, and does not fill the error. */
MUST_CHECK enum pst_status packer_add(struct packer *packer, struct copy_part *part, int fd);
/* Uploads the last pack, and waits for all. It must follow packer_add. Even after a failure, it sets
 * pack_bytes in the parts whose packs are in the store. */
MUST_CHECK enum pst_status packer_finish(struct packer *packer, struct bucket_manifest *manifest);
void packer_free(struct packer *packer);

#endif
