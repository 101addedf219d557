/* How far each partition of a copy has come. Only the partition's leader knows that.
 *
 * Thread: any. The functions wait for a turn of the mirror's reactor, but never for a disk or the source. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_PROGRESS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_PROGRESS_H

#include "broker/services/mirror/mirror.h"

enum mirror_task_state {
    MIRROR_TASK_CHECKING,  /* the last batch has yet to be compared with the source's */
    MIRROR_TASK_COPYING,   /* the lag may be zero */
    MIRROR_TASK_WAITING,   /* something that may pass is in the way, and the task tries again */
    MIRROR_TASK_STOPPED,   /* the copy cannot stay exact, so the task never goes on */
    MIRROR_TASK_PROMOTING, /* the task copies no more, and the leader's step of the promotion is under way */
    MIRROR_TASK_PROMOTED,  /* all in-sync replicas have the records of that step */
};

/* Each number is -1 if it is unknown. */
struct mirror_progress {
    struct uuid topic_id; /* of the copy */
    char topic[250];
    int32_t partition;
    int32_t leader_epoch; /* of the copy */
    enum mirror_task_state state;
    enum mirror_stop stop;
    char reason[MIRROR_REASON_BYTES]; /* why the task waits or has stopped, or empty */
    bool is_unchecked;  /* the source no longer had the copy's last batch, so the two were not compared */
    bool lacks_tiering; /* the source is tiered, and the copy is not */
    bool is_at_risk;    /* a compacted copy is behind by half of delete.retention.ms, or more */

    int64_t end_offset; /* of the copy, like the next one */
    int64_t high_watermark;

    /* The next two are from the source's last response, however old it is. */
    int64_t source_start_offset;
    int64_t source_high_watermark;
    int64_t contact_age_ms; /* since the request for that response was sent */

    /* Both are unknown unless the position is checked, and the source responds. */
    int64_t lag_records; /* source_high_watermark less high_watermark */
    int64_t lag_ms;      /* 0 without lag; otherwise the age of the newest state of the source that is here */

    uint64_t copied_bytes;        /* by this task */
    int64_t skipped_first_offset; /* the last range that the source had deleted before it was copied */
    int64_t skipped_end_offset;   /* 0: there is none */

    int64_t cut_offset;    /* the copy's end before this task's step of the promotion */
    int32_t aborted_count; /* of the transactions that the step has aborted */
};

/* Returns the progress of all partitions of copies that this broker leads, in no particular order. The caller
 * frees the array. Fails only with PST_NOMEM. */
MUST_CHECK enum pst_status mirror_progress_list(struct mirror *mirror, struct mirror_progress **ret,
                                                size_t *ret_count);

#endif
