/* Closes all logs in parallel at shutdown. If many have files to write, they are synced together. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/sync_batch.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/log_manager_internal.h"

#include <stdlib.h>

struct close_job {
    struct worker_job job;
    struct manager_log *entry;
    struct sync_batch *batch; /* NULL: the log syncs its own files */
    enum pst_status status;
};

/* Like log_close, but the batch makes the records and the new files durable. */
static enum pst_status close_in_batch(struct log *log, struct sync_batch *batch)
{
    struct segment *active = log_active(log);
    const struct file_ops *files = active->files;
    enum pst_status status;

    segment_ref(active); /* the segment may outlive the batch */
    log->env.files = active->files = sync_batch_enter(batch);
    atomic_store(&log->recovery_point, log->end_offset);
    status = log_close(log);
    sync_batch_leave();
    active->files = files;
    segment_unref(active);
    return status;
}

static void run_close(struct worker_job *job)
{
    struct close_job *close_job = CONTAINER_OF(job, struct close_job, job);
    struct log *log = close_job->entry->log;

    close_job->status = close_job->batch == NULL ? log_close(log) : close_in_batch(log, close_job->batch);
}

/* The shutdown state of one directory. */
struct dir_shutdown {
    struct manager_dir *dir;
    struct offset_checkpoint *ends; /* the recovery points to save once everything is durable */
    struct sync_batch *batch;       /* NULL: its logs are synced one by one */
    enum pst_status status;
};

static void begin_ending(const struct log_manager *manager, struct dir_shutdown *ending, unsigned dir,
                         struct manager_log *const *entries, size_t count)
{
    unsigned unsettled = 0;

    *ending = (struct dir_shutdown){.dir = &manager->dirs[dir], .ends = offset_checkpoint_new()};
    if (ending->ends == NULL)
        ending->status = PST_NOMEM;
    for (size_t i = 0; i < count && ending->status == PST_OK; i++) {
        const struct manager_log *entry = entries[i];

        if (entry->dir != dir)
            continue;
        if (entry->log->closed_end != entry->log->end_offset)
            unsettled++;
        if (log_may_lack_synced(entry->log)) /* as in every other checkpoint of the recovery points */
            continue;
        ending->status = offset_checkpoint_add(ending->ends, str_of_bytes(entry->topic, entry->topic_length),
                                               entry->partition, entry->log->end_offset);
    }
    if (unsettled > SINGLE_SYNCS_MAX && log_manager_sync_dir(manager, ending->dir))
        ending->batch = sync_batch_new(manager->env.files);
}

/* Saves the recovery points last, because they must not exceed what is durable. */
static enum pst_status end_dir(const struct log_manager *manager, struct dir_shutdown *ending)
{
    struct log_dir *dir = ending->dir->dir;

    if (ending->status == PST_OK && ending->batch != NULL) {
        ending->status =
            sync_batch_finish(ending->batch, manager->settings.sync_all, log_dir_descriptor(dir));
        if (ending->status == PST_IO)
            log_dir_fail(dir, "syncing all partitions failed");
    }
    if (ending->status == PST_OK && !log_dir_is_offline(dir))
        ending->status = offset_checkpoint_save(ending->ends, manager->env.files, log_dir_path(dir),
                                                CHECKPOINT_RECOVERY_POINT_FILE);
    sync_batch_free(ending->batch);
    offset_checkpoint_free(ending->ends);
    return ending->status;
}

static void close_all(const struct log_manager *manager, struct dir_shutdown *endings, struct close_job *jobs,
                      struct manager_log **entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        jobs[i] = (struct close_job){
            .job.run = run_close, .entry = entries[i], .batch = endings[entries[i]->dir].batch};
        workers_submit(manager->env.workers, &jobs[i].job);
    }
    workers_drain(manager->env.workers);
    for (size_t i = 0; i < count; i++) {
        if (jobs[i].status != PST_OK)
            endings[entries[i]->dir].status = jobs[i].status;
        log_manager_entry_free(entries[i]);
    }
}

void log_manager_close_logs(struct log_manager *manager)
{
    size_t count;
    struct manager_log **entries = log_manager_hold_all(manager, &count);
    struct close_job *jobs = calloc(count + 1, sizeof *jobs);
    struct dir_shutdown *endings = calloc(manager->dir_count, sizeof *endings);

    if (entries != NULL && jobs != NULL && endings != NULL) {
        for (unsigned i = 0; i < manager->dir_count; i++)
            begin_ending(manager, &endings[i], i, entries, count);
        close_all(manager, endings, jobs, entries, count);
        for (unsigned i = 0; i < manager->dir_count; i++)
            manager->dirs[i].closed = end_dir(manager, &endings[i]) == PST_OK;
    }
    free(endings);
    free(jobs);
    free(entries);
}
