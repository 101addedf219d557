/* A task copies one partition that this broker leads. It decides what to ask the source, and what a response
 * means. It keeps nothing that its successor needs, except for what notes.h stores.
 *
 * Thread: the mirror's reactor. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_TASK_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_TASK_H

#include "broker/services/mirror/source.h"
#include "broker/services/mirror/work.h"
#include "protocol/mirror_setting.h"

#include "msg/describe_configs.h"

#define MIRROR_SAMPLES_MAX          8
#define MIRROR_NOTE_INTERVAL_MIN_MS 10000

struct fetch_response_partition_data;
struct mirror_fetcher;

/* The source's high watermark, at some moment between two times. */
struct mirror_sample {
    int64_t offset;
    int64_t sent_us;
    int64_t received_us;
};

/* What the task needs next from the source. OFFSET_OUT_OF_RANGE does not tell on which side the offset is. */
enum mirror_question {
    MIRROR_ASK_RECORDS,
    MIRROR_ASK_START,
    MIRROR_ASK_END,
    MIRROR_ASK_DELETION, /* the disk is full, so a fetch helps only if the source's start has risen */
};

/* How a task fetches. The last two are for a task that needs_overlap. */
enum mirror_fetch_kind {
    MIRROR_FETCH_PLAIN,
    MIRROR_FETCH_POLL,    /* waits for the source's end to rise, and appends nothing */
    MIRROR_FETCH_OVERLAP, /* gets the copy's last batch again, in front of the new ones */
};

/* See notes.h. */
struct mirror_note {
    int64_t complete_offset; /* these two are as in struct mirror_task */
    int64_t complete_ms;     /* since 1970; 0: unknown */
    enum mirror_stop stop;
};

/* The copy's settings follow the source's only after a while. So a task reads those itself on which it
 * depends whether a record may be missing. */
struct mirror_settings_query {
    struct source_request request;
    struct describe_configs_request body;
    struct describe_configs_request_resource resource;
    struct str keys[2];
    bool is_pending;
    int64_t valid_until_us; /* 0 if the settings must be read */
    int64_t delete_retention_ms;
};

struct mirror_task {
    /* set by the plan */
    struct mirror *mirror;
    struct list link; /* in mirror->tasks */
    struct uuid topic_id;
    int32_t index;
    char *topic;
    char *source_cluster_id;
    struct uuid source_topic_id;
    enum mirror_stage stage;
    struct mirror_compaction compaction;
    struct mirror_note note;  /* as stored */
    bool is_retired;          /* the plan frees it as soon as it is not busy */
    int64_t missing_since_us; /* the source's metadata lacks the topic; or MIRROR_NEVER_US */

    /* set by its fetcher */
    struct mirror_fetcher *fetcher; /* NULL while it has nobody to ask */
    struct list fetcher_link;
    int32_t source_epoch;
    bool is_asked;      /* the pending request concerns it */
    bool is_in_session; /* the source's fetch session has it, at asked_offset */
    bool is_described;  /* the session has given its offsets, so a response without it repeats them */
    int64_t asked_offset;
    enum mirror_fetch_kind asked_kind;
    /* No fetch session has lasted since the last comparison, so a proxy may have hidden a restart. */
    bool needs_overlap;
    bool is_overlap_too_large; /* no response has room for both the last batch and the next one */
    int64_t arriving_us;       /* when a part of a slow response last arrived; 0: never */

    /* the copy */
    struct partition *partition; /* NULL until the broker has it */
    int32_t leader_epoch;
    struct log_dir *dir;
    struct log_offsets offsets; /* as mirror_task_is_ready last saw them */
    bool is_unused;             /* the log has never had a record */
    bool is_just_attached;      /* on a single node: the log has only records from before it became a copy */
    int64_t attached_offset;    /* the log's end at that time; 0 if it is not known */
    int64_t promoted_offset;    /* the log's end after the step of the promotion, or -1 */
    int64_t cut_offset;         /* this and the next two are as in struct mirror_progress */
    int32_t aborted_count;
    uint64_t copied_bytes;
    struct mirror_range skipped; /* the last such range */
    int64_t newest_ms;           /* as in struct mirror_work */

    /* the source */
    enum mirror_question question;
    bool needs_check;
    bool is_doubted_again; /* since `work` began, so its comparison does not count */
    bool is_unchecked;
    int64_t listed_start;        /* from ListOffsets, since the check became necessary; or -1 */
    int32_t source_epoch_max;    /* of all leaders that have responded */
    struct mirror_sample latest; /* its offset is -1 before the first response */
    int64_t source_start_offset;
    struct mirror_sample samples[MIRROR_SAMPLES_MAX]; /* those that the copy has not reached, oldest first */
    unsigned sample_count;
    int64_t reached_us; /* when the last sample arrived that the copy has reached; or MIRROR_NEVER_US */
    /* At this time the source had nothing beyond complete_offset, or the copy was still empty. */
    int64_t complete_us; /* or MIRROR_NEVER_US */
    int64_t complete_offset;

    struct mirror_settings_query settings;

    /* trouble */
    enum mirror_stop stop;
    char reason[MIRROR_REASON_BYTES];
    unsigned failures; /* in a row */
    int64_t retry_us;

    /* on a worker */
    bool is_busy; /* `work` belongs to a job */
    struct list job_link;
    struct mirror_work work;
};

/* Returns NULL if memory runs out. */
struct mirror_task *mirror_task_new(struct mirror *mirror, const struct metadata_topic *topic, int32_t index,
                                    const struct mirror_setting *setting);
/* The task must be neither busy nor with a fetcher. */
void mirror_task_free(struct mirror_task *task);

/* Gives the reason why the task cannot go on now, and makes it pause for longer after each call in a row. */
void mirror_task_wait(struct mirror_task *task, const char *format, ...) PRINTF_LIKE(2, 3);
/* Stops the task. The reason gets the remedy appended. */
void mirror_task_stop(struct mirror_task *task, enum mirror_stop stop, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Makes the task compare its last batch with the source's before it appends again. */
void mirror_task_doubt(struct mirror_task *task);

/* Whether the task's note must tell when the copy was last complete. */
bool mirror_task_notes_time(const struct mirror_task *task);
/* Sets `partition`, and returns false if the broker does not have it. */
bool mirror_task_find_partition(struct mirror_task *task);
/* Returns whether the task is free to act, and its log can be used. Updates `offsets` and `dir`. */
bool mirror_task_is_ready(struct mirror_task *task, int64_t now_us);
/* These return how a ready task wants to fetch, and from which offset. */
enum mirror_fetch_kind mirror_task_fetch_kind(const struct mirror_task *task);
int64_t mirror_task_fetch_offset(const struct mirror_task *task);
/* Takes the response to a Fetch from asked_offset. `data` is NULL if the fetch session reports no change.
 * Returns true if `work` must run. */
bool mirror_task_take_fetched(struct mirror_task *task, const struct fetch_response_partition_data *data,
                              int64_t sent_us, int64_t now_us);
/* Tells the task that a slow response is still arriving. */
void mirror_task_expect_fetched(struct mirror_task *task, int64_t sent_us, int64_t now_us);
/* Takes the response of ListOffsets to its question. */
void mirror_task_take_listed(struct mirror_task *task, int16_t error, int64_t offset);
/* Returns true, and sets cut_offset once, if the leader's step of a promotion is due. */
bool mirror_task_cut(struct mirror_task *task, int64_t now_us);
/* Prepares `work` for that step. */
void mirror_task_begin_promotion(struct mirror_task *task, struct shared_producers shared);
/* Takes the result of `work`. */
void mirror_task_end_work(struct mirror_task *task);
/* Drops the samples that the copy's high watermark has reached. */
void mirror_task_reach(struct mirror_task *task, int64_t high_watermark);

#endif
