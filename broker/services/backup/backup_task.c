#include "broker/services/backup/backup_task.h"

#include "broker/services/tier/tier.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/logger.h"

#include <stdio.h>
#include <stdlib.h>

#define FIRST_PAUSE_MS      INT64_C(50)
#define PAUSE_DOUBLINGS_MAX 10

static void run_backup_task(struct worker_job *job)
{
    struct backup_task *task = CONTAINER_OF(job, struct backup_task, job);
    struct store_error error = {0};
    struct backup_folder folder = {.store = tier_store(task->settings->tier), .error = &error};
    enum pst_status status;

    tier_lower_priority();
    status = task->run(task, &folder);
    backup_folder_free(&folder);
    if (status != PST_OK && status != PST_AGAIN && status != PST_CLOSED) {
        if (error.status != status)
            store_fail(&error, status, "check the broker's memory and log directories", "cannot write %s: %s",
                       folder.prefix.text, pst_status_text(status));
        if (asprintf(&task->new_error, "%s; %s", error.text, error.advice) < 0)
            task->new_error = NULL;
    }
    task->new_outcome = status;
    atomic_store(&task->has_ended, true);
}

bool backup_task_is_ready(const struct backup_task *task, int64_t pause_max_ms)
{
    int64_t pause_ms = min_i64(FIRST_PAUSE_MS << min_i64(task->failures, PAUSE_DOUBLINGS_MAX), pause_max_ms);

    if (task->is_busy)
        return false;
    return task->failures == 0 ||
           clock_monotonic_us(task->settings->clock) >= task->ended_us + pause_ms * 1000;
}

void backup_task_submit(struct backup_task *task, struct workers *pool, int64_t timeline)
{
    task->is_busy = true;
    task->timeline = timeline;
    task->job = (struct worker_job){.run = run_backup_task};
    workers_submit(pool, &task->job);
}

bool backup_task_collect(struct backup_task *task)
{
    if (!task->is_busy || !atomic_exchange(&task->has_ended, false))
        return false;
    if (task->new_error != NULL && task->new_outcome != task->outcome)
        LOG_WARN("backup.failed", "reason=\"%s\"", task->new_error);
    free(task->error);
    task->error = task->new_error;
    task->new_error = NULL;
    task->outcome = task->new_outcome;
    task->is_busy = false;
    task->failures = task->outcome == PST_OK ? 0 : task->failures + 1;
    task->ended_us = clock_monotonic_us(task->settings->clock);
    return task->outcome == PST_OK;
}

bool backup_task_is_stuck(const struct backup_task *task)
{
    return task->failures > 2 && (task->outcome == PST_CORRUPT || task->outcome == PST_BUSY ||
                                  task->outcome == PST_OFFLINE || task->outcome == PST_UNSUPPORTED);
}

void backup_task_free(struct backup_task *task)
{
    free(task->error);
    free(task->new_error);
}

struct backup_version backup_task_version(const struct backup_task *task)
{
    return (struct backup_version){.generation = tier_generation(task->settings->tier),
                                   .timeline = task->timeline,
                                   .node_id = task->settings->node_id};
}

enum pst_status backup_task_put(const struct backup_task *task, const struct backup_folder *folder,
                                const struct backup_object *object, struct buf *content)
{
    enum pst_status status = tier_check_owner(task->settings->tier, folder->error);

    if (status == PST_OK)
        return backup_folder_put(folder, object, content);
    buf_free(content);
    return status;
}

enum pst_status backup_task_delete(const struct backup_task *task, const struct backup_folder *folder,
                                   const struct backup_object *object)
{
    enum pst_status status = tier_check_owner(task->settings->tier, folder->error);

    return status == PST_OK ? backup_folder_delete(folder, object) : status;
}

bool backup_note_cleanup(const struct backup_folder *folder, enum pst_status status)
{
    if (status != PST_OK && status != PST_AGAIN && status != PST_CLOSED)
        LOG_WARN("backup.cleanup.failed", "prefix=%s reason=\"%s\"", folder->prefix.text,
                 status == PST_NOMEM ? pst_status_text(status) : folder->error->text);
    return status != PST_OK;
}
