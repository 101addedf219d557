/* Opens and closes a journal, queues the logs that wait for it, and starts its jobs. */
#include "broker/core/log/journal_internal.h"

#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "common/bytes.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/monotonic_cond.h"
#include "common/os/turn.h"

#include <stdio.h>
#include <stdlib.h>

#define DISK_SHARE_DIVISOR 200                  /* each file takes at most 0.5 % of the disk */
#define FILE_BYTES_MIN     (INT64_C(256) << 10) /* smaller files would need a checkpoint every few rounds */

static _Atomic int64_t forced_file_bytes;

void journal_force_file_bytes(int64_t size_bytes)
{
    forced_file_bytes = size_bytes;
}

/* Returns 0 if the directory needs no journal. */
static int64_t choose_file_bytes(const struct log_dir *dir)
{
    int64_t total_bytes, free_bytes, size_bytes;

    if (forced_file_bytes > 0)
        return forced_file_bytes;
    if (log_dir_is_in_memory(dir) || log_dir_space(dir, &total_bytes, &free_bytes) != PST_OK)
        return 0;
    size_bytes = min_i64(total_bytes / DISK_SHARE_DIVISOR, JOURNAL_FILE_BYTES_MAX);
    return size_bytes < FILE_BYTES_MIN ? 0 : size_bytes - size_bytes % JOURNAL_BLOCK_BYTES;
}

enum pst_status journal_open(struct log_dir *dir, const struct log_env *env, sync_all_fn *sync)
{
    struct worker_job job = {.held_while = log_dir_stalled_flag(dir), .may_use_spare = true};
    int64_t file_bytes = choose_file_bytes(dir);
    struct journal *journal;

    if (file_bytes == 0)
        return PST_OK;
    journal = malloc(sizeof *journal);
    if (journal == NULL)
        return PST_NOMEM;
    *journal = (struct journal){.dir = dir,
                                .env = env,
                                .file_bytes_max = file_bytes,
                                .writer = job,
                                .checkpoint = job,
                                .run = load_be64(uuid_random().bytes),
                                .next_number = 1,
                                .oldest = 1,
                                .first_current = 1,
                                .sync_all = sync};
    journal->writer.run = journal_run_writer;
    journal->checkpoint.run = journal_run_checkpoint;
    pthread_mutex_init(&journal->lock, NULL);
    monotonic_cond_init(&journal->gathered);
    list_init(&journal->queue);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++) {
        list_init(&journal->users[i]);
        journal->files[i].fd = -1;
    }
    log_dir_set_journal(dir, journal);
    return PST_OK;
}

/* The logs have removed their tickets, so a crash in between leaves nothing to replay, and no sign
 * of damage. */
enum pst_status journal_remove(struct journal *journal)
{
    enum pst_status status = PST_OK;
    char path[PATH_BYTES];

    if (journal == NULL || journal->files[0].fd < 0)
        return PST_OK;
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT && status == PST_OK; i++) {
        journal_file_close(&journal->files[i], journal->dir);
        status =
            file_unlink(log_dir_files(journal->dir), journal_path_to(path, log_dir_path(journal->dir), i));
    }
    return status == PST_OK ? file_sync_dir(log_dir_files(journal->dir), log_dir_path(journal->dir)) : status;
}

void journal_close(struct log_dir *dir)
{
    struct journal *journal = log_dir_journal(dir);

    if (journal == NULL)
        return;
    ASSERT(journal->writer_state == WRITER_IDLE && journal->old_state != OLD_FILE_SYNCING);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        journal_file_close(&journal->files[i], dir);
    free(journal->round);
    pthread_cond_destroy(&journal->gathered);
    pthread_mutex_destroy(&journal->lock);
    free(journal);
    log_dir_set_journal(dir, NULL);
}

uint64_t journal_count(const struct journal *journal, enum journal_counter counter)
{
    return journal == NULL ? 0 : journal->counts[counter];
}

void journal_fail(struct journal *journal, const char *operation, enum pst_status status)
{
    char text[128];

    snprintf(text, sizeof text, "%s the journal failed: %s", operation, pst_status_text(status));
    LOG_ERROR("journal.failed", "dir=%s operation=%s reason=\"%s\"", log_dir_path(journal->dir), operation,
              pst_status_text(status));
    log_dir_fail(journal->dir, text);
}

/* ---- the jobs ---- */

bool journal_may_keep_thread(const struct journal *journal)
{
    return workers_thread_count(journal->env->syncers) > 1 && !log_dir_is_stalled(journal->dir);
}

bool journal_has_work(const struct journal *journal)
{
    return (!list_is_empty(&journal->queue) && (journal->has_ended_turn || journal->paced_batches > 0)) ||
           (journal->is_due && !journal->is_stopped);
}

int64_t journal_wait_us(const struct journal *journal)
{
    return journal->has_urgent_batch ? 0 : round_pace_wait_us(&journal->pace, journal->paced_batches);
}

/* Starts the writer if it has work, or ends its wait if it has enough. */
static void wake_writer(void *arg)
{
    struct journal *journal = arg;
    enum writer_state state;
    bool wakes;

    pthread_mutex_lock(&journal->lock);
    journal->has_ended_turn = !list_is_empty(&journal->queue);
    state = journal->writer_state;
    wakes = state == WRITER_IDLE ? journal_has_work(journal)
                                 : state == WRITER_GATHERING && journal_wait_us(journal) == 0;
    if (wakes)
        journal->writer_state = WRITER_BUSY;
    pthread_mutex_unlock(&journal->lock);
    if (wakes && state == WRITER_IDLE)
        workers_submit(journal->env->syncers, &journal->writer);
    else if (wakes)
        pthread_cond_signal(&journal->gathered);
}

void journal_tick(struct journal *journal)
{
    bool repeats_checkpoint;

    if (journal == NULL || log_dir_is_offline(journal->dir))
        return;
    pthread_mutex_lock(&journal->lock);
    repeats_checkpoint = journal->old_state == OLD_FILE_UNSYNCED && !journal->is_stopped;
    if (repeats_checkpoint)
        journal->old_state = OLD_FILE_SYNCING;
    journal->is_due |= journal->old_state == OLD_FILE_SYNCED ||
                       (journal->old_state == OLD_FILE_FREE && journal->due_us != 0 &&
                        clock_monotonic_us(journal->env->clock) >= journal->due_us);
    pthread_mutex_unlock(&journal->lock);
    if (repeats_checkpoint)
        workers_submit(journal->env->syncers, &journal->checkpoint);
    wake_writer(journal);
}

void journal_stop(struct journal *journal)
{
    if (journal == NULL)
        return;
    pthread_mutex_lock(&journal->lock);
    journal->is_stopped = true;
    pthread_mutex_unlock(&journal->lock);
}

/* ---- the logs ---- */

void journal_member_init(struct journal_member *member)
{
    list_init(&member->link);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        list_init(&member->uses[i].link);
}

void journal_note_batch(struct log *log, bool is_paced)
{
    if (!journal_takes(log))
        return;
    if (is_paced)
        log_dir_journal(log->dir)->paced_batches++;
    else
        log_dir_journal(log->dir)->has_urgent_batch = true;
}

/* The requests that an event loop reads in one turn share a round, so the writer wakes after that turn. */
void journal_note_waiter(struct log *log)
{
    if (log->ticket.state == TICKET_VALID)
        turn_defer(wake_writer, log_dir_journal(log->dir));
}

bool journal_submit(struct log *log)
{
    struct journal *journal = log_dir_journal(log->dir);
    bool is_taken, is_refused;

    pthread_mutex_lock(&log->state_lock);
    is_taken = journal_takes(log);
    is_refused = is_taken && journal_is_saturated_for(journal, log);
    pthread_mutex_unlock(&log->state_lock);
    if (is_refused)
        journal_note_refusal(journal, log);
    if (!is_taken || is_refused)
        return false;
    pthread_mutex_lock(&journal->lock);
    list_push_back(&journal->queue, &log->journaled.link);
    pthread_mutex_unlock(&journal->lock);
    turn_defer(wake_writer, journal);
    return true;
}

void journal_forget(struct log *log)
{
    struct journal *journal = log_dir_journal(log->dir);

    if (journal == NULL)
        return;
    pthread_mutex_lock(&journal->lock);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        list_remove(&log->journaled.uses[i].link);
    pthread_mutex_unlock(&journal->lock);
}
