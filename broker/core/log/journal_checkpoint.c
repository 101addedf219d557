/* The checkpoint syncs the segments of all logs that have ranges in the journal's old file, while rounds go
 * on in the other one. It takes one log at a time, so a round's sync never waits behind much of it. For very
 * many logs it syncs the whole file system once, and each log then only raises its recovery point. */
#include "broker/core/log/journal_internal.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/flusher.h"
#include "broker/core/log/log_internal.h"

/* No switch happens during a checkpoint, so this needs no lock. */
static unsigned old_file_index(const struct journal *journal)
{
    return 1 - journal->current;
}

static bool has_many_users(struct journal *journal)
{
    const struct list *users = &journal->users[old_file_index(journal)];
    unsigned count = 0;

    pthread_mutex_lock(&journal->lock);
    for (const struct list *link = users->next; link != users && count <= SINGLE_SYNCS_MAX; link = link->next)
        count++;
    pthread_mutex_unlock(&journal->lock);
    return count > SINGLE_SYNCS_MAX;
}

/* The error of a whole file system may be another file's, so each log then finds out for itself. */
static enum checkpoint_step begin_checkpoint(struct journal *journal)
{
    if (journal->sync_all == NULL || !has_many_users(journal))
        return CHECKPOINT_FLUSH_LOGS;
    if (journal->sync_all(journal->files[0].fd) == 0)
        return CHECKPOINT_NOTE_LOGS;
    journal->sync_all = NULL;
    return CHECKPOINT_FLUSH_LOGS;
}

/* Returns PST_EOF if no log is left, and PST_CLOSED once the journal is stopped. A log stays on the list
 * until it is synced, unless it leaves by itself. */
static enum pst_status sync_next_user(struct journal *journal)
{
    unsigned old = old_file_index(journal);
    struct sync_point point;
    struct journal_use *use;
    enum pst_status status;
    struct log *log;

    pthread_mutex_lock(&journal->lock);
    if (journal->is_stopped || list_is_empty(&journal->users[old])) {
        status = journal->is_stopped ? PST_CLOSED : PST_EOF;
        pthread_mutex_unlock(&journal->lock);
        return status;
    }
    use = CONTAINER_OF(journal->users[old].next, struct journal_use, link);
    log = CONTAINER_OF(use - old, struct log, journaled.uses);
    point = use->point;
    log_job_started(log);
    pthread_mutex_unlock(&journal->lock);
    status = journal->step == CHECKPOINT_NOTE_LOGS ? flusher_note_synced(log, &point) : log_flush(log);
    pthread_mutex_lock(&journal->lock);
    if (status == PST_OK)
        list_remove(&use->link);
    pthread_mutex_unlock(&journal->lock);
    log_job_ended(log);
    return status;
}

/* What lies beyond the old file's last round is from an earlier turn. A failure leaves it to the next one. */
static void end_checkpoint(struct journal *journal, bool is_complete)
{
    if (is_complete &&
        journal_file_erase_stale(&journal->files[old_file_index(journal)], journal->dir) == PST_IO)
        journal_fail(journal, "truncating", PST_IO);
    journal->step = CHECKPOINT_BEGIN;
    journal->counts[JOURNAL_CHECKPOINTS] += is_complete;
    pthread_mutex_lock(&journal->lock);
    journal->old_state = is_complete ? OLD_FILE_SYNCED : OLD_FILE_UNSYNCED;
    pthread_mutex_unlock(&journal->lock);
}

void journal_run_checkpoint(struct worker_job *job)
{
    struct journal *journal = CONTAINER_OF(job, struct journal, checkpoint);
    enum pst_status status;

    if (journal->step == CHECKPOINT_BEGIN)
        journal->step = begin_checkpoint(journal);
    while ((status = sync_next_user(journal)) == PST_OK) {
        if (!journal_may_keep_thread(journal)) {
            workers_submit(journal->env->syncers, job);
            return;
        }
    }
    end_checkpoint(journal, status == PST_EOF && !log_dir_is_offline(journal->dir));
}
