/* The steps of a task that wait for the disk. They use nothing of the task but this struct.
 * Thread: a worker. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_WORK_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_WORK_H

#include "broker/core/partition/partition_mirror.h"
#include "broker/services/mirror/mirror.h"

/* What a copy's settings say about compaction. They follow the source's. */
struct mirror_compaction {
    bool is_on;
    int64_t delete_retention_ms;
    int64_t timestamp_ahead_max_ms; /* how far a record's timestamp can be after its append */
};

enum mirror_check {
    MIRROR_CHECK_UNDECIDED,
    MIRROR_CHECK_PASSED,
    MIRROR_CHECK_IMPOSSIBLE, /* one side no longer has the batch */
};

/* Offsets that the source had deleted before they were copied. Zeroed, it is empty. */
struct mirror_range {
    int64_t first_offset;
    int64_t end_offset;
};

struct mirror_work {
    /* in */
    struct partition *partition;
    const struct clock *clock;
    int32_t leader_epoch;
    bool promotes; /* the leader's step of a promotion, whose only input is `shared` */
    struct shared_producers shared;
    bool checks;      /* the records were fetched from the copy's last offset */
    bool begins_anew; /* the source has none of the log's records, so the log begins where the source does */
    bool has_old_settings; /* the source's settings must be read before a missing record is accepted */
    uint8_t *records;      /* in the source's response */
    size_t records_bytes;
    int64_t source_start_offset; /* -1: unknown */
    int64_t source_high_watermark;
    struct mirror_compaction compaction;
    int64_t complete_us; /* as in struct mirror_task */

    /* out */
    bool needs_settings; /* the next record is missing, and has_old_settings is set */
    enum append_outcome outcome;
    enum mirror_check check;
    enum mirror_stop stop;
    int64_t stop_offset;
    int64_t end_offset; /* of the log afterwards; -1 if it is unusable */
    int64_t newest_ms;  /* its newest timestamp if it is behind the source, or -1 */
    size_t copied_bytes;
    struct mirror_range skipped;
    struct partition_promotion promotion;
};

#define MIRROR_NEVER_US INT64_MIN

void mirror_work_run(struct mirror_work *work);
/* Whether the records begin with something other than the part of a batch. Any thread. */
bool mirror_records_are_usable(const uint8_t *records, size_t size_bytes);

#endif
