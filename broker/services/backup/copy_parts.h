/* Puts the bytes of a captured log into packs, except those that are there already. Blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_COPY_PARTS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_COPY_PARTS_H

#include "broker/core/log/upload/log_capture.h"
#include "broker/services/backup/packer.h"

/* One thread owns it, and zeroes the fields that are not inputs. */
struct copy_upload {
    /* in */
    struct packer *packer;
    const struct copy_list *previous; /* zeroed if there is none */
    struct log_capture *capture;      /* its segments are released one by one */
    int32_t node_id;
    int64_t
        allowed_bytes; /* it begins no segment after packing this much, unless the log needs very little */
    /* out */
    struct copy_list list; /* points into the capture; the owner frees it, also after a failure */
    size_t current_count;  /* of the previous parts that the log still has */
    int64_t failed_offset;
    int64_t packed_bytes;
    bool is_partial; /* the list lacks some segments because of allowed_bytes */
    /* private */
    size_t next_previous;
};

/* Fails like packer_add. Returns PST_CORRUPT if the bytes to upload are damaged. */
MUST_CHECK enum pst_status copy_upload_parts(struct copy_upload *upload);

#endif
