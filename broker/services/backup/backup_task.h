/* The pieces of work that wait for the store.
 *
 * Threads: the backup's thread owns a task, except between backup_task_submit and backup_task_collect, when a
 * thread of a pool does. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_TASK_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_TASK_H

#include "broker/services/backup/backup_folder.h"
#include "broker/services/backup/backup_settings.h"
#include "common/os/workers.h"

#include <stdatomic.h>

/* The bucket is checked this often without a change, because a lifecycle rule may have removed an object. */
#define BACKUP_RECHECK_ROUNDS 100

/* The owner embeds it, and sets the first two fields. */
struct backup_task {
    const struct backup_settings *settings;
    /* Fills the folder's prefix, and does the work. */
    enum pst_status (*run)(struct backup_task *task, struct backup_folder *folder);
    int64_t timeline; /* in */

    /* Only the backup's thread uses these. */
    bool is_busy;
    unsigned failures;       /* in a row */
    int64_t ended_us;        /* monotonic */
    enum pst_status outcome; /* of the last run */
    char *error;             /* of the last run; malloc'ed, or NULL */

    /* private */
    struct worker_job job;
    _Atomic bool has_ended;
    enum pst_status new_outcome;
    char *new_error;
};

/* Whether the task is neither busy nor pausing after a failure. */
bool backup_task_is_ready(const struct backup_task *task, int64_t pause_max_ms);
void backup_task_submit(struct backup_task *task, struct workers *pool, int64_t timeline);
/* Takes the task back if it has ended, and returns true if it has just succeeded. */
bool backup_task_collect(struct backup_task *task);
/* Whether the last run has failed for a reason that a quick retry does not change. */
bool backup_task_is_stuck(const struct backup_task *task);
void backup_task_free(struct backup_task *task);

/* For run(): a version with the broker's generation, timeline and id. */
struct backup_version backup_task_version(const struct backup_task *task);
/* For run(): like the folder's functions, but they first check that the broker still owns the bucket. */
MUST_CHECK enum pst_status backup_task_put(const struct backup_task *task, const struct backup_folder *folder,
                                           const struct backup_object *object, struct buf *content);
MUST_CHECK enum pst_status backup_task_delete(const struct backup_task *task,
                                              const struct backup_folder *folder,
                                              const struct backup_object *object);
/* For run(): logs a failure to delete old objects. Returns true if a later run must try again. */
bool backup_note_cleanup(const struct backup_folder *folder, enum pst_status status);

#endif
