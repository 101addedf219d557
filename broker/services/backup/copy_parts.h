/* Puts the bytes of a captured log into the bucket, except those that are there already. Blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_COPY_PARTS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_COPY_PARTS_H

#include "broker/core/partition/partition_tier.h"
#include "broker/services/backup/backup_task.h"

/* One thread owns it, and zeroes the fields that are not inputs. */
struct copy_upload {
    /* in */
    struct tier *tier;
    const struct partition *partition;
    const struct backup_folder *folder; /* listed */
    const struct stored_copy *previous; /* zeroed if there is none */
    struct log_capture *capture;        /* its segments are released one by one */
    struct backup_version version;      /* for new parts */
    /* out */
    struct copy_list list; /* points into the capture; the owner frees it, also after a failure */
    bool has_changes;      /* the parts are not exactly those of the previous list */
    /* private */
    size_t next_previous;
};

/* Returns PST_CORRUPT if the bytes to upload are damaged, and PST_AGAIN if the partition is deleted. */
MUST_CHECK enum pst_status copy_upload_parts(struct copy_upload *upload);

#endif
