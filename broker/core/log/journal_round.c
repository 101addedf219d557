/* The journal's writer. A round takes all queued logs, copies what each has appended since it was last
 * durable, writes and syncs that once, and completes the waiters. The logs that queue meanwhile form the next
 * round.
 *
 * A round takes no log's sync_lock, so neither a checkpoint nor a seal delays it. Nor does it wait for room:
 * a log that does not fit syncs itself. */
#include "broker/core/log/journal_internal.h"

#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/flusher.h"
#include "broker/core/log/log_internal.h"
#include "common/minmax.h"
#include "common/os/mail_batch.h"
#include "common/os/monotonic_cond.h"

#include <stdalign.h>
#include <stdlib.h>

/* Writing more than this twice costs more than a sync of the log's own. A mapped log has the higher bound,
 * because its sync also writes the zeros of its window, and write-protects the pages. */
#define WRITTEN_RANGE_BYTES_MAX   (INT64_C(100) << 10)
#define MAPPED_RANGE_BYTES_MAX    (INT64_C(1) << 20)
/* On a saturated disk, this much is worth the requests that a sync of its own takes. */
#define SATURATED_RANGE_BYTES_MAX (INT64_C(40) << 10)
/* A log that has found no room counts as syncing itself for this long, and gives up its window. */
#define REFUSED_US                (INT64_C(10) * 1000 * 1000)
/* The files are switched or erased at least this often. A record is gone from them after three such steps. */
#define TURN_US                   (INT64_C(30) * 1000 * 1000)

static struct log *log_of_member(struct list *link)
{
    return CONTAINER_OF(link, struct log, journaled.link);
}

static int64_t journal_now_us(const struct journal *journal)
{
    return clock_monotonic_us(journal->env->clock);
}

/* ---- the files ---- */

/* A failure that is no I/O error only means that the journal has no room now. */
static bool journal_succeeds(struct journal *journal, const char *operation, enum pst_status status)
{
    if (status == PST_IO)
        journal_fail(journal, operation, status);
    return status == PST_OK;
}

static bool create_journal_files(struct journal *journal)
{
    enum pst_status status = log_dir_needs_cleanup(journal->dir) ? PST_NOSPACE : PST_OK;

    for (unsigned i = 0; i < JOURNAL_FILE_COUNT && status == PST_OK; i++) {
        status = journal_file_create(&journal->files[i], journal->dir, i);
        if (status == PST_OK)
            status = journal_file_grow(&journal->files[i], journal->dir, JOURNAL_BLOCK_BYTES,
                                       journal->file_bytes_max);
    }
    if (status == PST_OK)
        status = file_sync_dir(log_dir_files(journal->dir), log_dir_path(journal->dir));
    journal->has_files = journal_succeeds(journal, "creating", status);
    return journal->has_files;
}

/* Returns false if the other file is not free. */
static bool switch_journal_files(struct journal *journal)
{
    bool switches;

    pthread_mutex_lock(&journal->lock);
    switches = journal->old_state == OLD_FILE_FREE && !journal->is_stopped;
    if (switches) {
        journal->current = 1 - journal->current;
        journal->old_state = OLD_FILE_SYNCING;
        journal->due_us = journal_now_us(journal) + TURN_US;
    }
    pthread_mutex_unlock(&journal->lock);
    if (!switches)
        return false;
    journal->first_current = journal->next_number;
    journal->has_ranges = false;
    checkpoint_load_note_begin(&journal->load, journal_now_us(journal));
    workers_submit(journal->env->syncers, &journal->checkpoint);
    return true;
}

/* A round with ranges leaves one block, for an empty round that ends the checkpoint. */
static bool grow_current_file(struct journal *journal, size_t round_bytes)
{
    struct journal_file *file = &journal->files[journal->current];
    int64_t end = file->position + (int64_t)round_bytes + JOURNAL_BLOCK_BYTES;

    return journal_succeeds(journal, "extending",
                            journal_file_grow(file, journal->dir, end, journal->file_bytes_max));
}

/* Appends a round, whose ranges begin at bytes + JOURNAL_HEADER_BYTES, to the current file. The old file is
 * free only once a durable round says so. Otherwise a replay would take its reuse for damage. */
static bool append_round(struct journal *journal, uint8_t *bytes, size_t ranges_bytes)
{
    struct journal_round round = {.run = journal->run,
                                  .number = journal->next_number,
                                  .ranges = str_of_bytes(bytes + JOURNAL_HEADER_BYTES, ranges_bytes)};
    size_t size_bytes = journal_round_bytes(ranges_bytes);
    enum pst_status status;
    bool frees_old_file;
    int64_t began_us;

    pthread_mutex_lock(&journal->lock);
    frees_old_file = journal->old_state == OLD_FILE_SYNCED;
    pthread_mutex_unlock(&journal->lock);
    round.oldest = frees_old_file ? journal->first_current : journal->oldest;
    journal_round_put(bytes, &round);
    began_us = journal_now_us(journal);
    status = journal_file_append(&journal->files[journal->current], journal->dir, bytes, size_bytes);
    if (!journal_succeeds(journal, "writing", status))
        return false;
    log_dir_note_sync(journal->dir, journal_now_us(journal) - began_us);
    journal->next_number++;
    journal->oldest = round.oldest;
    journal->counts[JOURNAL_ROUNDS]++;
    journal->counts[JOURNAL_WRITTEN_BYTES] += size_bytes;
    if (frees_old_file && ranges_bytes > 0) /* an empty round comes up to a tick after the checkpoint */
        checkpoint_load_note_end(&journal->load, began_us);
    if (frees_old_file) {
        journal_file_rewind(&journal->files[1 - journal->current]);
        pthread_mutex_lock(&journal->lock);
        journal->old_state = OLD_FILE_FREE;
        pthread_mutex_unlock(&journal->lock);
    }
    return true;
}

static enum old_file_state old_file_state(struct journal *journal)
{
    enum old_file_state state;

    pthread_mutex_lock(&journal->lock);
    state = journal->old_state;
    pthread_mutex_unlock(&journal->lock);
    return state;
}

/* Writes an empty round if a checkpoint has ended, and no round has recorded that yet. */
static void record_checkpoint(struct journal *journal)
{
    alignas(JOURNAL_BLOCK_BYTES) uint8_t block[JOURNAL_BLOCK_BYTES];

    if (old_file_state(journal) == OLD_FILE_SYNCED && !log_dir_is_offline(journal->dir))
        append_round(journal, block, 0);
}

static bool make_journal_room(struct journal *journal, size_t round_bytes)
{
    if (!journal->has_files && !create_journal_files(journal))
        return false;
    if (grow_current_file(journal, round_bytes))
        return true;
    record_checkpoint(journal);
    return journal->has_ranges && !log_dir_is_offline(journal->dir) && switch_journal_files(journal) &&
           grow_current_file(journal, round_bytes);
}

/* No log needs either file, so the journal gives up its records, its space and its memory. */
static void erase_journal_files(struct journal *journal)
{
    bool is_erased = true;

    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        is_erased &= journal_succeeds(journal, "truncating",
                                      journal_file_erase_stale(&journal->files[i], journal->dir));
    free(journal->round);
    journal->round = NULL;
    pthread_mutex_lock(&journal->lock);
    journal->due_us = is_erased ? 0 : journal_now_us(journal) + TURN_US;
    pthread_mutex_unlock(&journal->lock);
}

static void do_due_work(struct journal *journal)
{
    record_checkpoint(journal);
    if (old_file_state(journal) != OLD_FILE_FREE || log_dir_is_offline(journal->dir) ||
        journal->due_us == 0 || journal_now_us(journal) < journal->due_us)
        return;
    if (journal->has_ranges)
        switch_journal_files(journal);
    else
        erase_journal_files(journal);
}

/* ---- a round ---- */

/* Copies with pread, because a worker may unmap the window at any time. */
static bool copy_range(struct journal *journal, const struct segment *segment, const struct uuid *ticket,
                       int64_t position, size_t size_bytes)
{
    size_t room_bytes =
        (size_t)min_i64(JOURNAL_ROUND_BYTES_MAX, journal->file_bytes_max - JOURNAL_BLOCK_BYTES);
    size_t ranges_bytes = journal->ranges_bytes + JOURNAL_RANGE_BYTES + size_bytes;
    uint8_t *range;

    if (journal->round == NULL)
        journal->round = aligned_alloc(JOURNAL_BLOCK_BYTES, room_bytes);
    if (journal->round == NULL || journal_round_bytes(ranges_bytes) > room_bytes)
        return false;
    range = journal->round + JOURNAL_HEADER_BYTES + journal->ranges_bytes;
    if (file_read_exactly(segment->fd, range + JOURNAL_RANGE_BYTES, size_bytes, position) != PST_OK)
        return false;
    journal_range_put(range, ticket, position, size_bytes);
    journal->ranges_bytes = ranges_bytes;
    return true;
}

static int64_t awaited_range_bytes(const struct log *log)
{
    return log_active(log)->size_bytes - log->ticket.durable_bytes;
}

bool journal_is_saturated_for(const struct journal *journal, const struct log *log)
{
    return awaited_range_bytes(log) > SATURATED_RANGE_BYTES_MAX &&
           checkpoint_load_is_saturated(&journal->load, journal_now_us(journal));
}

bool journal_takes(const struct log *log)
{
    return ticket_is_usable(log) && log->unflushed_since_ms == 0 && /* flush.ms needs a real sync */
           awaited_range_bytes(log) <=
               (log_is_mapped(log) ? MAPPED_RANGE_BYTES_MAX : WRITTEN_RANGE_BYTES_MAX);
}

/* Adds the log's bytes that are not durable yet. Returns false if it has to sync itself. */
static bool add_log_range(struct journal *journal, struct log *log)
{
    int64_t position, size_bytes;
    struct segment *segment;
    struct uuid ticket;
    bool is_added;

    pthread_mutex_lock(&log->state_lock);
    is_added = journal_takes(log);
    log->journaled.point = ticket_sync_point(log);
    ticket = log->ticket.name.id;
    position = log->ticket.durable_bytes;
    size_bytes = log->journaled.point.size_bytes - position;
    segment = log_active(log);
    segment_ref(segment);
    pthread_mutex_unlock(&log->state_lock);
    if (is_added && size_bytes > 0)
        is_added = segment->fd >= 0 && copy_range(journal, segment, &ticket, position, (size_t)size_bytes);
    segment_unref(segment);
    return is_added;
}

/* Puts the logs on the list of the current file's checkpoint. */
static void note_journal_users(struct journal *journal, struct list *logs)
{
    journal->has_ranges = true;
    pthread_mutex_lock(&journal->lock);
    if (journal->due_us == 0)
        journal->due_us = journal_now_us(journal) + TURN_US;
    LIST_FOR_EACH (link, logs) {
        struct journal_member *member = &log_of_member(link)->journaled;
        struct journal_use *use = &member->uses[journal->current];

        use->point = member->point;
        if (list_is_empty(&use->link))
            list_push_back(&journal->users[journal->current], &use->link);
    }
    pthread_mutex_unlock(&journal->lock);
}

/* Returns whether the logs are durable up to their points. */
static bool write_round(struct journal *journal, struct list *logs)
{
    size_t ranges_bytes = journal->ranges_bytes;

    if (ranges_bytes == 0)
        return true;
    if (log_dir_is_offline(journal->dir) || !make_journal_room(journal, journal_round_bytes(ranges_bytes)))
        return false;
    note_journal_users(journal, logs);
    return append_round(journal, journal->round, ranges_bytes);
}

void journal_note_refusal(struct journal *journal, struct log *log)
{
    journal->counts[JOURNAL_REFUSALS]++;
    log->ticket.refused_until_us = journal_now_us(journal) + REFUSED_US;
}

static void run_round(struct journal *journal, struct list *logs, bool is_stopped,
                      struct round_outcome *outcome)
{
    int64_t began_us = journal_now_us(journal);
    struct mail_batch mail;
    bool is_durable;

    journal->ranges_bytes = 0;
    LIST_FOR_EACH (link, logs) {
        if (is_stopped || !add_log_range(journal, log_of_member(link))) {
            list_remove(link);
            flusher_sync_alone(log_of_member(link));
        }
    }
    is_durable = write_round(journal, logs);
    outcome->late = journal->paced_batches; /* before any answer can cause more */
    outcome->sync_us = journal_now_us(journal) - began_us;
    mail_batch_begin(&mail); /* an event loop wakes once for all its producers and consumers */
    LIST_FOR_EACH (link, logs) {
        struct log *log = log_of_member(link);

        list_remove(link);
        if (is_durable) {
            flusher_end_round(log, &log->journaled.point);
        } else {
            journal_note_refusal(journal, log);
            flusher_sync_alone(log);
        }
    }
    mail_batch_end(&mail);
}

/* Waits as sizing/round_pace.h says. The caller holds the lock. */
static void gather_batches(struct journal *journal)
{
    int64_t until_us = clock_monotonic_us(&real_clock) + journal_wait_us(journal);

    journal->writer_state = WRITER_GATHERING;
    while (journal->writer_state == WRITER_GATHERING && clock_monotonic_us(&real_clock) < until_us)
        monotonic_cond_wait(&journal->gathered, &journal->lock, until_us);
    journal->writer_state = WRITER_BUSY;
}

/* Returns false once there is nothing more to do, and the job has ended. */
static bool run_writer_step(struct journal *journal, bool may_wait)
{
    struct round_outcome outcome = {.at_first = journal->paced_batches};
    bool is_due, is_stopped, has_work;
    struct list logs;

    list_init(&logs);
    pthread_mutex_lock(&journal->lock);
    if (may_wait && !list_is_empty(&journal->queue))
        gather_batches(journal);
    list_move_all(&logs, &journal->queue);
    outcome.taken = atomic_exchange(&journal->paced_batches, 0);
    journal->has_urgent_batch = false;
    journal->has_ended_turn = false;
    is_stopped = journal->is_stopped;
    is_due = journal->is_due && !is_stopped;
    journal->is_due = false;
    pthread_mutex_unlock(&journal->lock);
    run_round(journal, &logs, is_stopped, &outcome);
    if (is_due)
        do_due_work(journal);
    pthread_mutex_lock(&journal->lock);
    if (outcome.taken > 0)
        round_pace_note(&journal->pace, &outcome);
    has_work = journal_has_work(journal);
    journal->writer_state = has_work ? WRITER_BUSY : WRITER_IDLE;
    pthread_mutex_unlock(&journal->lock);
    return has_work;
}

void journal_run_writer(struct worker_job *job)
{
    struct journal *journal = CONTAINER_OF(job, struct journal, writer);
    bool keeps_thread = journal_may_keep_thread(journal);

    while (run_writer_step(journal, keeps_thread)) {
        if (!keeps_thread || log_dir_is_stalled(journal->dir)) {
            workers_submit(journal->env->syncers, job);
            return;
        }
    }
}
