/* Puts the metadata into the bucket, unless another broker has done so. backup_task.h says which thread owns
 * a task. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_SNAPSHOT_TASK_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_SNAPSHOT_TASK_H

#include "broker/services/backup/backup_task.h"

/* After a success, task.timeline is the timeline in which the broker writes. */
struct snapshot_task {
    struct backup_task task;
    int64_t wanted_offset; /* in: the snapshot must contain this record */
    bool has_leftovers;    /* out: a later run will have something to delete */
};

enum pst_status snapshot_task_run(struct backup_task *task, struct backup_folder *folder);

#endif
