/* Internals of the quorum provider, which serves a broker with KRaft controllers. It builds images from
 * the controllers' log, and sends operations to the controllers as requests.
 *
 * Thread: control, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_QUORUM_H
#define PENSTOCK_BROKER_CORE_METADATA_QUORUM_H

#include "broker/core/metadata/image/replay.h"
#include "broker/core/metadata/metadata_internal.h"
#include "broker/core/metadata/quorum_lifecycle.h"
#include "broker/core/metadata/quorum_observer.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"

struct quorum_metadata;

/* An operation that waits until the local image shows what the controllers have done. */
struct quorum_wait {
    struct list link;
    struct metadata_op *op;
    /* Returns true if the wait is over. Sets `error` and `text` if the operation has failed. */
    bool (*is_over)(struct quorum_metadata *quorum, struct quorum_wait *wait);
    void (*release)(struct quorum_wait *wait); /* called before the completion; may be NULL */
    /* the operation completes anyway at this time; INT64_MAX: never */
    int64_t until_us;
    enum kafka_error error;
    const char *text;
};

/* Data that the observer has fetched and the control thread has not applied yet. */
struct quorum_feed {
    pthread_mutex_t lock; /* a leaf lock */
    struct list batches;  /* struct tail_batch */
    size_t batch_bytes;
    bool has_snapshot; /* the snapshot is applied before the batches */
    struct snapshot_id snapshot;
    struct buf content;
    bool is_queued; /* `job` is queued */
    struct worker_job job;
};

/* Events that the peers thread sends to the control thread. Each job is queued at most once at a time. */
struct quorum_events {
    struct worker_job registered;
    enum kafka_error error;
    const char *text;
    int64_t epoch;
    struct worker_job caught_up;
    struct worker_job left;
    struct worker_job faulty;
    _Atomic bool is_faulty;
    char fault[TAIL_TEXT_BYTES];
    struct worker_job tick;
};

struct quorum_metadata {
    struct metadata md;
    struct observer *observer;
    struct broker_lifecycle *lifecycle;
    struct quorum_feed feed;
    struct quorum_events events;
    struct timer timer; /* on the peers thread: ticks every second */

    struct replay replay;
    bool is_changing;           /* replay.change has begun on top of md.image */
    struct snapshot_id applied; /* the position after the last record in the image */
    char *copy_dir;             /* the directory of the local copy, a snapshot of the image */
    int64_t copied_offset;      /* the end offset of that copy */
    int64_t grown_bytes;        /* bytes of records applied since that copy */

    struct list waiting; /* struct quorum_wait */
    _Atomic unsigned waiting_count;
    struct quorum_wait registering, unfencing;
    struct metadata_op *leaving;
    bool has_registration_result; /* the registration has ended; `events` has its result */
    bool is_caught_up;            /* the controllers know that this broker has seen its own registration */
    bool is_unfenced;             /* according to the last image */
    struct stat lock;             /* as in the registration */
    _Atomic bool has_failed;
    bool has_ended;                 /* the broker has left, so all waits end */
    char text[METADATA_REASON_MAX]; /* why the provider has failed */
    _Atomic bool is_behind;         /* see quorum_set_behind; any thread */
};

static inline struct quorum_metadata *quorum_metadata_of(struct metadata *md)
{
    return CONTAINER_OF(md, struct quorum_metadata, md);
}

/* ---- quorum.c ---- */

/* Completes the operation when the image shows its result or its time is up. */
void quorum_wait_for(struct quorum_metadata *quorum, struct quorum_wait *wait);
/* Marks the provider as failed because the log can no longer be applied. Other brokers take over the
 * leaderships, and all operations fail. */
void quorum_fail(struct quorum_metadata *quorum, const char *reason);
/* Call it after each new image. If the controllers have fenced this broker unexpectedly, sends a heartbeat
 * at once. */
void quorum_check_fencing(struct quorum_metadata *quorum);
/* Completes the waits that are over. Call it after each new image, and as time passes. */
void quorum_check_waits(struct quorum_metadata *quorum);

/* ---- quorum_feed.c: from the observer to images ---- */

void quorum_feed_init(struct quorum_metadata *quorum);
void quorum_feed_free(struct quorum_metadata *quorum);
/* Loads the local copy of the image, or starts with an empty image. */
MUST_CHECK enum pst_status quorum_load_copy(struct quorum_metadata *quorum, char *reason);
MUST_CHECK enum pst_status quorum_save_copy(struct metadata *md);
/* The observer's callbacks. Thread: peers. */
bool quorum_has_room(void *arg);
void quorum_take_batches(void *arg, struct list *batches);
void quorum_take_snapshot(void *arg, struct snapshot_id id, struct buf *content);

/* ---- quorum_requests.c: operations that are requests to the controllers ---- */

void quorum_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                          bool validate_only, struct arena *arena, struct metadata_op *op);
void quorum_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                               unsigned count, struct metadata_op *op);
void quorum_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_op *op);
void quorum_alter_credentials(struct metadata *md, struct metadata_altered_credential *credentials,
                              unsigned count, struct metadata_op *op);
void quorum_store_configs(struct metadata *md, enum metadata_resource type, struct str name,
                          const struct metadata_config *configs, unsigned count, struct arena *arena,
                          struct metadata_op *op);

#endif
