/* What journal.c, journal_round.c and journal_checkpoint.c share.
 *
 * Two jobs use the files. The writer runs the rounds in the current file. When that is full or old, the
 * writer switches to the other one, and the checkpoint syncs the logs that have used the old one. */
#ifndef PENSTOCK_BROKER_CORE_LOG_JOURNAL_INTERNAL_H
#define PENSTOCK_BROKER_CORE_LOG_JOURNAL_INTERNAL_H

#include "broker/core/log/journal.h"
#include "broker/core/log/sizing/checkpoint_load.h"
#include "broker/core/log/sizing/round_pace.h"

#include <pthread.h>

/* The state of the file that is not the current one. It passes through them in this order. */
enum old_file_state {
    OLD_FILE_FREE,     /* the writer may switch to it */
    OLD_FILE_SYNCING,  /* the checkpoint's job is queued or running */
    OLD_FILE_UNSYNCED, /* only if that job has lacked memory or a descriptor; the next tick repeats it */
    OLD_FILE_SYNCED,   /* no round has yet recorded that it is no longer needed */
};

enum writer_state {
    WRITER_IDLE,
    WRITER_BUSY,      /* its job is queued or running */
    WRITER_GATHERING, /* that job waits briefly for more batches */
};

struct journal {
    struct log_dir *dir;
    const struct log_env *env;
    int64_t file_bytes_max;
    struct worker_job writer, checkpoint;

    pthread_mutex_t lock; /* never held across I/O; only a log's flush_lock is taken under it */
    struct list queue;    /* the logs that wait for the next round */
    struct list users[JOURNAL_FILE_COUNT]; /* the logs that need each file */
    unsigned current;                      /* changed only by the writer */
    enum old_file_state old_state;
    int64_t due_us; /* monotonic; when the files are next switched or erased; 0: they hold no records */
    bool is_due;    /* that time has passed, and the writer has yet to act */
    /* The turn that has queued a log is over. Until then, urgent batches start no round. */
    bool has_ended_turn;
    enum writer_state writer_state;
    pthread_cond_t gathered; /* signalled when WRITER_GATHERING ends early */
    struct round_pace pace;
    bool is_stopped;

    /* These belong to the writer, but the old file belongs to the checkpoint while it is syncing. */
    struct journal_file files[JOURNAL_FILE_COUNT];
    bool has_files;  /* both exist, durably */
    bool has_ranges; /* the current file has got some in this turn */
    uint64_t run;    /* this and the next two: as in struct journal_round */
    uint64_t next_number;
    uint64_t oldest;
    uint64_t first_current; /* the number of the current file's first round */
    uint8_t *round;         /* aligned to a block, with room for the largest; NULL until there is a range */
    size_t ranges_bytes;    /* in `round`, after its header */
    struct checkpoint_load load;

    /* These belong to the checkpoint. */
    sync_all_fn *sync_all; /* NULL: there is none, or it has failed */
    enum checkpoint_step { CHECKPOINT_BEGIN, CHECKPOINT_FLUSH_LOGS, CHECKPOINT_NOTE_LOGS } step;

    /* Since the last round began. No lock. */
    _Atomic unsigned paced_batches; /* those of clients, and those with is_paced */
    _Atomic bool has_urgent_batch;  /* any other; its writer's work would not grow with a wait */

    _Atomic uint64_t counts[JOURNAL_COUNTER_COUNT];
};

/* ---- journal.c ---- */

/* Whether the writer has something to do. The caller holds the lock. */
bool journal_has_work(const struct journal *journal);
/* Returns how long the next round may wait for more batches. The caller holds the lock. */
int64_t journal_wait_us(const struct journal *journal);
/* Whether a job may go on to its next step, or has to queue again so that the only syncer runs other jobs. */
bool journal_may_keep_thread(const struct journal *journal);
/* Takes the directory offline after an I/O error (invariant 6). The files stay for the next start. */
void journal_fail(struct journal *journal, const char *operation, enum pst_status status);

/* ---- the jobs ---- */

/* Whether a round should take the bytes that the log has waiting. The caller holds the log's state_lock. */
bool journal_takes(const struct log *log);
/* Whether the log should sync itself although a round would take its bytes, because the disk cannot write
 * them twice. The caller holds the log's state_lock. */
bool journal_is_saturated_for(const struct journal *journal, const struct log *log);
/* Counts a refusal, and makes the log give up its window. */
void journal_note_refusal(struct journal *journal, struct log *log);
void journal_run_writer(struct worker_job *job);
void journal_run_checkpoint(struct worker_job *job);

#endif
