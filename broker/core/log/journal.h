/* The journal of a data directory makes the appends of all its logs durable with one write and one sync.
 *
 * Records still go into their segments. A round copies the bytes that producers wait for into a journal file,
 * and the segments are synced later and more seldom, by a checkpoint. After a crash, files/journal_replay.h
 * writes the bytes back. The journal is only a faster way to complete log_flush_wait: it may always tell a
 * log to sync itself. JOURNAL.md has the design.
 *
 * Threads: any, unless a function says otherwise. Rounds and checkpoints are jobs on the syncers. */
#ifndef PENSTOCK_BROKER_CORE_LOG_JOURNAL_H
#define PENSTOCK_BROKER_CORE_LOG_JOURNAL_H

#include "broker/core/log/files/journal_file.h"
#include "broker/core/log/files/sync_batch.h"
#include "broker/core/log/log.h"
#include "broker/core/log/ticket.h"
#include "common/list.h"

struct journal;

/* ---- for the owner of the directory ---- */

/* Gives the directory a journal, which log_dir_journal returns, unless it is in memory or very small. It
 * creates no file yet. Call it after journal_replay, and before a log is opened. `env` must outlive the
 * journal, and `sync` may be NULL. Returns PST_OK or PST_NOMEM. */
MUST_CHECK enum pst_status journal_open(struct log_dir *dir, const struct log_env *env, sync_all_fn *sync);
/* Call this about once a second. Never blocks. This and the next two functions accept NULL. */
void journal_tick(struct journal *journal);
/* Ends rounds and checkpoints for good, so logs sync themselves and the files stay as they are. Jobs that
 * have begun end soon. Never blocks. */
void journal_stop(struct journal *journal);
/* Durably removes the files. All logs of the directory must have closed without an error, and the syncers
 * must be drained. Blocks. */
MUST_CHECK enum pst_status journal_remove(struct journal *journal);
/* Frees the directory's journal, if it has one, and leaves the files. The logs must be closed, and the
 * syncers drained. */
void journal_close(struct log_dir *dir);

enum journal_counter {
    JOURNAL_ROUNDS,
    JOURNAL_WRITTEN_BYTES, /* of the rounds, with their headers and padding */
    JOURNAL_CHECKPOINTS,
    JOURNAL_REFUSALS, /* a log has had to sync itself because the journal had no room */
    JOURNAL_COUNTER_COUNT
};
/* Returns the total since the journal was opened, or 0 for NULL. */
uint64_t journal_count(const struct journal *journal, enum journal_counter counter);

/* Gives the journals that this process opens from now on files of this size, also in memory, so that a
 * simulation reaches checkpoints. It is a multiple of 4096, from 12 KiB to 32 MiB; 0 restores the default. */
void journal_force_file_bytes(int64_t size_bytes);

/* ---- for a log ---- */

/* A journal file holds ranges of the log up to this point. */
struct journal_use {
    struct list link;
    struct sync_point point;
};

/* The part of a log that belongs to the journal. The journal's lock guards the uses. */
struct journal_member {
    struct list link;        /* in the queue for the next round, or in a round */
    struct sync_point point; /* what that round makes durable */
    struct journal_use uses[JOURNAL_FILE_COUNT];
};

void journal_member_init(struct journal_member *member);
/* Queues the log for the next round, which ends with a call of flusher_end_round or flusher_sync_alone.
 * Returns false if the log has to sync itself. The caller has set flush_busy, and holds no lock. */
bool journal_submit(struct log *log);
/* These two tell a round that waits for more batches that they have come: the first for each published batch
 * that needs a sync, under state_lock, and the second for a waiter of a log that is being flushed already. */
void journal_note_batch(struct log *log, bool is_paced);
void journal_note_waiter(struct log *log);
/* Takes the log off the checkpoints' lists, after it has been flushed or deleted. A checkpoint may still have
 * a job of the log (log_job_started). */
void journal_forget(struct log *log);

#endif
