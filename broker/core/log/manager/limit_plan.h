/* Chooses the segments that must go so that a log directory meets a disk limit. A plan changes nothing, so it
 * also serves as a preview.
 *
 * Threads: any that may wait for the disk. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_LIMIT_PLAN_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_LIMIT_PLAN_H

#include "broker/core/log/log_limit.h"
#include "broker/core/log/manager/log_manager.h"
#include "common/heap.h"

/* A deleted segment counts toward the limit once a reader has kept it open for this long. */
#define LIMIT_OPEN_MS 1000

/* One log's part in a plan. */
struct limit_choice {
    struct log *log;
    struct str topic; /* valid as long as `log` */
    int32_t partition;
    bool is_tiered;     /* the chosen records stay in the object store */
    bool has_floor;     /* the chosen records are finished */
    int64_t end_offset; /* the segments up to here are chosen; 0: none */
    int64_t chosen_bytes;
    int64_t newest_ms;    /* of the chosen records that only the limit deletes; 0: there are none */
    int64_t spared_bytes; /* what the limit may not take, for bound.reason */
    int64_t dirty_bytes;  /* what the compaction that the plan wants may free; 0: it wants none */
    struct limit_bound bound;

    struct manager_log *entry;

    /* The rest is private. */
    struct heap_node node;
    int64_t next_offset; /* beyond end_offset if segments wait for the floor */
    struct limit_segment next;
    int64_t surplus_bytes; /* above retention.bytes */
    int64_t small_bytes;   /* an active segment below this size is not worth a roll ahead of its turn */
};

struct limit_plan {
    /* in; all other fields begin as zero */
    struct log_manager *manager;
    unsigned dir;
    int64_t limit_bytes;
    int64_t tolerated_bytes; /* the plan may leave this excess */
    bool is_preview;    /* trusts the time indexes, and shows what goes once a paused cleanup has resumed */
    bool skips_store;   /* spares the segments that wait for the object store */
    bool skips_cleanup; /* counts on no compaction, floor, confirmation or finishing reader */
    /* out */
    struct limit_choice *choices; /* one for each log that has records */
    size_t count;
    int64_t used_bytes;
    int64_t file_bytes;          /* the part of used_bytes in indexes, snapshots and the journal */
    int64_t freed_bytes;         /* what can go at once */
    int64_t awaited_bytes;       /* what counts as freed, but waits for a cleanup or for the object store */
    int64_t spared_bytes;        /* if these exceed the limit, the plan loses no record */
    int64_t neighbor_kept_bytes; /* what the other directories of its disk must keep, if they share a limit */
    const struct limit_choice
        *first_waiting;                /* has the first chosen segment that waits for the store; or NULL */
    const struct limit_choice *oldest; /* has the oldest segment that the limit could delete; or NULL */
};

/* The plan keeps its logs from being deleted or moved. Call limit_plan_free whatever the result. Fails with
 * PST_NOMEM, or with PST_OFFLINE if the directory has failed or stalls. */
MUST_CHECK enum pst_status limit_plan_make(struct limit_plan *plan);
/* Lets go of one log early, and sets choice->log to NULL. */
void limit_plan_release(const struct limit_plan *plan, struct limit_choice *choice);
void limit_plan_free(struct limit_plan *plan);

#define LIMIT_TEXT_BYTES 1024

/* Writes what holds the space, or "" if the plan meets the limit. No log may have been released. */
void limit_plan_explain(const struct limit_plan *plan, char to[LIMIT_TEXT_BYTES]);
/* Returns how much of the uncertain records that replicas have set aside in `dir` counts as used. A former
 * leader's tail can exceed all the room above the limit. The topics keep half of what the spared records
 * leave. Never blocks. */
int64_t limit_set_aside_bytes(struct log_dir *dir, int64_t limit_bytes, int64_t spared_bytes);

#endif
