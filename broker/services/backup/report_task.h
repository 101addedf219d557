/* Replaces this broker's report in the bucket. backup_task.h says which thread owns a task. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_REPORT_TASK_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_REPORT_TASK_H

#include "broker/services/backup/backup_task.h"

struct report_task {
    struct backup_task task;
    /* in: what the broker knows. The task adds the earlier entries of the other partitions that still exist.
     */
    struct backup_report report;
};

enum pst_status report_task_run(struct backup_task *task, struct backup_folder *folder);

#endif
