/* What the disk limit may take from one log. manager/limit_plan.h chooses among the logs of a directory.
 *
 * Threads: any that may wait for the disk, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_LIMIT_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_LIMIT_H

#include "broker/core/log/log.h"

#define LIMIT_SEGMENT_BYTES_MIN (INT64_C(1) << 20)
/* Above the limit, the owner of a floor needs two rounds, a second apart, to find it. */
#define FLOOR_WAIT_US           8000000
#define LIMIT_DEAD_LETTERS_TEXT "holds dead letters; redrive or discard them"

/* The limit may take the segments that end at or below an offset. */
struct limit_bound {
    int64_t end_offset;
    int64_t ready_offset; /* the segments from here to end_offset wait for the object store */
    const char *reason;   /* static; why the records from end_offset on stay, as in "the topic ..." */
    int64_t awaited_end;  /* end_offset may rise this far once the floor is known; 0: no floor is awaited */
    bool is_unconfirmed;  /* no record may go before log_confirm_floor */
};

/* `config` is the log's. Takes no lock, and never blocks. */
struct limit_bound log_limit_bound(const struct log *log, const struct log_config *config);
/* Returns the size of the segments that end above `offset`. Never blocks. */
int64_t log_bytes_above(struct log *log, int64_t offset);
/* Returns the size of the indexes and snapshots of those segments, and measures the files that have changed.
 */
int64_t log_side_bytes_above(struct log *log, int64_t offset);
/* Whether the limit needs the space of the finished records above a floor that moves, so that all segments
 * count for log_kept_bytes. `config` is the log's. Never blocks. */
bool log_limit_wants_moves(const struct log *log, const struct log_config *config);

/* A log with config.floor loses only records below this offset: its own floor, or its leader's. This function
 * and the next three never block. */
int64_t log_limit_floor(const struct log *log);
/* Adopts the log_kept_from of the leader, which had this high watermark. The caller keeps the log's role from
 * changing. */
void log_follow_floor(struct log *log, int64_t floor, int64_t high_watermark);
void log_forget_leader_floor(struct log *log); /* for a new leader epoch */
/* Begins the few seconds for which limit_bound.awaited_end lasts, once in each leader epoch. */
void log_await_floor(struct log *log);

/* In a cluster, another broker can reset the reader of a log with LOG_FLOOR_WAITS. So the limit deletes jobs
 * only below the start offset that the coordinator has stored, and only for three seconds from `asked_us`,
 * the monotonic time before the request for that offset. One thread calls this function. It and the next
 * never block. */
void log_confirm_floor(struct log *log, int64_t stored_start, int64_t asked_us);
/* Begins the few seconds after which all jobs count as unfinished, until log_confirm_floor is called. */
void log_await_confirmation(struct log *log);

struct limit_segment {
    int64_t end_offset;
    int64_t size_bytes;
    int64_t side_bytes; /* as log_side_bytes_above has last measured them */
    int64_t newest_ms;  /* wall clock, from 0 to the present */
    bool is_active;
    bool is_gap;      /* it goes only together with the next segment */
    bool has_expired; /* by retention.ms */
};

/* Describes the local segment that holds `offset`, or else the first one. Returns false at the log's end.
 *
 * Unless read_bytes is NULL, the time is verified, and *read_bytes grows by what had to be read for that. The
 * result is then also false if the segment cannot be read now. */
bool log_limit_segment(struct log *log, int64_t offset, int64_t *read_bytes, struct limit_segment *ret);
/* Returns the timestamp of the first local batch, or -1. */
int64_t log_first_batch_time(struct log *log);

/* Deletes the segments that end at or below end_offset, as far as log_limit_bound allows that now. An active
 * segment that has got later records meanwhile is only rolled. */
void log_apply_limit(struct log *log, int64_t end_offset);
/* Whether a follower sets aside the records that its leader no longer has on its disk. Under a limit, the
 * leader deletes all the time. The limit does not count what is set aside, so those records would fill the
 * disk. Never blocks. */
bool log_saves_deleted_records(struct log *log);

/* Returns the size at which the log rolls. The caller holds append_lock. */
int64_t log_roll_bytes(const struct log *log);
int64_t log_roll_bytes_min(const struct log_config *config); /* the least that this can be */

#endif
