/* Shared by the files of a partition: partition.c (appends, reads, waiters), partition_leading.c,
 * partition_following.c, partition_acks.c and partition_log.c. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_INTERNAL_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_INTERNAL_H

#include "broker/core/partition/partition.h"

/* Selects the waiters that an event wakes. */
enum partition_event {
    EVENT_FOR_ALL,
    EVENT_FOR_FOLLOWERS, /* records above the high watermark */
    EVENT_FOR_CONSUMERS, /* the high watermark has advanced */
    /* The log start offset or the ISR has changed. Followers learn of it with their next response. */
    EVENT_WITHOUT_WAKEUP,
};
void partition_wake(struct partition *partition, enum partition_event event);
/* Advances the high watermark as far as possible, completes the pending acks below it and wakes consumers. */
void partition_advance_high_watermark(struct partition *partition);
/* Between these two calls a worker applies the leader's response to the log, and partition_assign is
 * deferred. */
void partition_begin_applying(struct partition *partition);
void partition_end_applying(struct partition *partition);
/* Gives the new log the role of the old one, installs it and returns the old one. */
struct log *partition_swap_log(struct partition *partition, struct log *log);
/* Sets the high watermark of the new log. Call it once the old log is unpinned: until then, updates may
 * have gone to the old log. */
void partition_publish_high_watermark(struct partition *partition);

/* Reads the offsets of `log`, which the caller has pinned, atomically with the role. Returns false where
 * partition_leader_offsets returns PST_AGAIN. */
bool partition_certain_offsets(struct partition *partition, struct log *log, struct log_offsets *ret);
int64_t partition_view_end(const struct log_offsets *offsets, enum partition_view view);

/* These move completed or failed acks to the list `ended`; the caller holds `lock`.
 * partition_run_ack_callbacks then runs their callbacks, with no lock held. */
void partition_complete_acks(struct partition *partition, struct list *ended);
void partition_fail_acks(struct partition *partition, struct list *ended);
void partition_run_ack_callbacks(struct list *ended);
void partition_expire_acks(struct partition *partition, struct list *ended);

/* ---- partition_remote.c; the caller has pinned the log ---- */

struct listed_offset;

/* Continues partition_read below the local start. Returns PST_EOF if the local log continues at
 * read->fetch.offset. */
MUST_CHECK enum pst_status partition_read_remote(struct partition *partition, const struct log *log,
                                                 bool hides_expired, struct partition_read *read);
/* Like partition_skip_expired, up to the local start. */
MUST_CHECK enum pst_status partition_skip_expired_remote(struct partition *partition, const struct log *log,
                                                         const struct log_offsets *offsets,
                                                         struct log_fetch *fetch);
/* Brings a cached chunk back into memory. Waits for the cache's disk. */
void partition_warm_remote(struct partition *partition, int64_t offset, enum partition_view view);
/* Searches both parts of the log for a time or TIME_MAX_TIMESTAMP. Fails as partition_find_time does. */
MUST_CHECK enum pst_status partition_search_time(struct partition *partition, struct log *log,
                                                 int64_t timestamp, int64_t end_offset,
                                                 struct listed_offset *ret);

/* Call it only if ASSERTIONS_ENABLED, with `lock` held, after a change of the role or of the pending acks. */
void partition_assert_invariants(const struct partition *partition);

#endif
