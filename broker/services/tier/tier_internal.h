/* Shared by the files of the tier service. Lock order: a catalog's lock, tier.lock. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_TIER_INTERNAL_H
#define PENSTOCK_BROKER_SERVICES_TIER_TIER_INTERNAL_H

#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_tier.h"
#include "broker/services/tier/remote/catalog.h"
#include "broker/services/tier/tier_catalogs.h"
#include "common/list.h"
#include "common/store/store.h"

enum pause_state { PAUSE_NONE, PAUSE_WANTED, PAUSE_SUBMITTED, PAUSE_STORED };

/* All times in microseconds are those of tier_now_us. */
struct tier {
    struct tier_settings env;
    int64_t generation;
    int64_t interval_us; /* between ticks */
    struct workers *rounds;
    struct workers *uploads;
    _Atomic bool has_ticked;
    _Atomic bool is_stopping; /* written under `lock` */
    _Atomic unsigned wishes;  /* enum tier_wish */
    _Atomic uint64_t begun_surveys;
    _Atomic uint64_t ended_surveys;
    _Atomic bool has_surveyed;
    _Atomic bool trusts_listings;  /* see tier_end_survey */
    _Atomic bool are_all_compared; /* no listing can still show that the data is an old copy */
    _Atomic int pause_state;
    struct worker_job pause_job;
    _Atomic int64_t store_checked_us; /* 0: never */
    /* This and those like it: since when the work fails; 0: it does not. */
    _Atomic int64_t outside_failed_us[TIER_OUTSIDE_WORKS];
    _Atomic int64_t oldest_failed_us; /* of all partitions, at the last tick */
    pthread_mutex_t lock;             /* guards the rest */
    struct list putting;              /* the tasks that are sending a segment */
    char error[TIER_ERROR_BYTES];
};

enum upload_state { UPLOAD_IDLE, UPLOAD_BUSY, UPLOAD_DONE };

/* The tier's state for one partition. A queued or running job holds a reference to the partition. */
struct tier_task {
    struct remote_log remote;
    struct tier *tier;
    struct partition *partition;
    int32_t opened_epoch;       /* the leader epoch before this run began its own */
    _Atomic bool is_in_use;     /* the partition uploads, or may have objects */
    _Atomic bool uploads;       /* as partition_uploads_segments */
    _Atomic bool is_turned_off; /* remote.log.delete.on.disable applies */
    _Atomic bool drops_objects; /* no backup needs the objects either, or they are older than a compaction */
    _Atomic int64_t dropped_offset; /* in the metadata; earlier manifests may name such objects */
    _Atomic int64_t watched_offset; /* likewise; the replica has seen no compaction from before it */
    _Atomic bool may_upload;       /* a manifest has the topic and claims its offsets, so the sweep spares new
                                      objects and notices the topic's deletion */
    _Atomic int64_t offered_start; /* the highest start in a manifest; written under the catalog's lock */

    /* Owner: the round, which is the catalog's writer. */
    struct worker_job round;
    _Atomic bool is_round_queued;
    _Atomic int64_t round_failed_us;
    _Atomic uint64_t awaited_survey; /* 0: none */
    int64_t survey_deadline_us;
    _Atomic bool is_compared;
    int32_t listed_epoch;  /* in which this broker has updated the catalog as the leader, or -1 */
    int64_t listed_us;     /* of the last whole listing */
    int64_t deletable_end; /* local retention may delete below it */
    int64_t confirm_us;    /* of the next listing for local retention */
    unsigned futile_listings;
    bool owes_listing;     /* one that would have been trusted has failed */
    int64_t flagged_start; /* the start that an earlier release has published */

    /* Owner: the upload while it is UPLOAD_BUSY, and otherwise the round. */
    struct worker_job upload;
    _Atomic int upload_state;
    _Atomic int64_t upload_failed_us;
    int64_t upload_from;
    int64_t upload_retry_us;
    struct tier_object uploaded;
    int64_t uploaded_written_ms; /* the modification time of its segment */
    struct list putting_link;    /* guarded by tier.lock */

    bool was_tiered; /* owner: the tick */

    /* Guarded by the catalog's lock. */
    struct tier_partition_status listed; /* the sums of the catalog; only the round writes them */
    int32_t summary_epoch;               /* the round's leader_epoch at that time */
    struct log_backlog backlog;
    bool is_lagging;        /* the next segment waits for remote.copy.lag.ms, and so is no backlog yet */
    int64_t lagged_ms;      /* wall clock; when that was last so */
    bool has_unjudged_news; /* offered objects that no round has compared with the log yet */
};

/* What one round knows of its partition. */
struct tier_round {
    struct tier *tier;
    struct tier_task *task;
    struct partition *partition;
    const struct catalog_entries *objects;
    struct log_config config;
    struct log_offsets offsets;
    int32_t leader_epoch; /* -1 unless this broker leads */
    struct store_error error;
};

static inline int64_t tier_now_us(void)
{
    return clock_monotonic_us(&real_clock);
}

static inline int64_t tier_earlier_failure(int64_t a_us, int64_t b_us)
{
    return a_us == 0 || (b_us != 0 && b_us < a_us) ? b_us : a_us;
}

static inline struct tier_task *tier_task_of(const struct partition *partition)
{
    return CONTAINER_OF(partition->remote, struct tier_task, remote);
}

/* ---- jobs.c; each returns false once the tier stops ---- */

bool tier_submit(struct tier *tier, struct workers *pool, struct worker_job *job);
/* Takes the job's reference to the partition. The caller holds one of its own. */
bool tier_submit_for(struct tier_task *task, struct workers *pool, struct worker_job *job);
bool tier_queue_round(struct tier_task *task);

/* ---- bucket.c: the calls of the store ---- */

/* `visit` gets each key without the prefix. `after` is such a name or empty. */
enum pst_status tier_list_names(struct tier *tier, const char *prefix, const char *after,
                                void (*visit)(void *arg, struct str name, const struct store_entry *entry),
                                void *arg, struct store_error *error);
enum pst_status tier_lack_memory(struct store_error *error);
/* Updates *failed_us, and reports a failure. A failure while the store is cancelled changes nothing. */
void tier_note_outcome(struct tier *tier, _Atomic int64_t *failed_us, enum pst_status status,
                       const struct store_error *error);

/* ---- catalogs.c ---- */

/* Whether the round must wait for the peers' manifests. The end of the survey queues another round. */
bool tier_awaits_survey(const struct tier_round *round);

/* ---- listing.c ---- */

/* Brings the catalog up to date, with as few requests as possible. */
enum pst_status tier_update_catalog(struct tier_round *round);
/* Returns the offset below which some broker has let the objects expire. */
int64_t tier_expired_end(const struct tier_task *task);
/* Tells the log how far the store has it, and what local retention may delete. */
enum pst_status tier_release_segments(struct tier_round *round);

/* ---- old_copy.c ---- */

/* Begins to store the pause, if one is wanted. */
void tier_submit_pause(struct tier *tier);

/* ---- expiry.c: only for a leader that has listed ---- */

void tier_apply_retention(struct tier_round *round);
/* Whether the first object can expire only after a listing has shown when it was stored. */
bool tier_lacks_arrival_time(const struct tier_round *round);

/* ---- upload.c ---- */

void tier_collect_upload(struct tier_round *round);
void tier_begin_upload(struct tier_round *round);

/* ---- round.c ---- */

void tier_run_round(struct worker_job *job);

/* ---- watch.c: the work that goes on while the store is down ---- */

void tier_begin_watching(struct tier_task *task);
/* Watches every partition and queues its round. Returns since when the work for any has failed, or 0. */
int64_t tier_watch_all(struct tier *tier);

#endif
