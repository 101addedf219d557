/* The inside of the provider beside controllers: what the log of the controllers says becomes images, and
 * intents become requests to them.
 *
 * Thread: control, unless said otherwise. */
#ifndef PENSTOCK_BROKER_METADATA_QUORUM_H
#define PENSTOCK_BROKER_METADATA_QUORUM_H

#include "broker/metadata/image/replay.h"
#include "broker/metadata/metadata_internal.h"
#include "broker/metadata/quorum_lifecycle.h"
#include "broker/metadata/quorum_observer.h"
#include "common/os/workers.h"

struct md_quorum;

/* An intent that controllers have carried out, until our image says so, too. */
struct quorum_wait {
    struct list link;
    struct metadata_intent *intent;
    /* Sets `error` and `text` where it has failed. */
    bool (*is_over)(struct md_quorum *quorum, struct quorum_wait *wait);
    void (*release)(struct quorum_wait *wait); /* before the answer.  NULL: nothing to free */
    int64_t until_us;                          /* then it is answered all the same; INT64_MAX: never */
    int16_t error;
    const char *text;
};

/* What the observer has read and the control thread has not yet. */
struct quorum_feed {
    pthread_mutex_t lock; /* a leaf */
    struct list batches;  /* struct tail_batch */
    size_t batch_bytes;
    bool has_snapshot; /* which comes first */
    struct snapshot_id snapshot;
    struct buf content;
    bool is_queued; /* the job */
    struct worker_job job;
};

/* What the peers' thread tells the control thread, once each. */
struct quorum_news {
    struct worker_job registered;
    int16_t error;
    const char *text;
    int64_t epoch;
    struct worker_job caught_up;
    struct worker_job left;
    struct worker_job faulty;
    _Atomic bool is_faulty;
    char fault[TAIL_TEXT_BYTES];
    struct worker_job tick;
    _Atomic bool tick_is_queued;
};

struct md_quorum {
    struct metadata md;
    struct observer *observer;
    struct member *member;
    struct quorum_feed feed;
    struct quorum_news news;
    struct timer timer; /* the peers': a tick each second */

    struct replay replay;
    bool is_changing;           /* replay.change has begun, on top of md.image */
    struct snapshot_id applied; /* behind the last record that the image contains */
    char *copy_dir;             /* of the image on disk */
    int64_t copied_offset;      /* how far that goes */
    int64_t grown_bytes;        /* records since then */

    struct list waiting; /* struct quorum_wait */
    _Atomic unsigned waiting_count;
    struct quorum_wait registering, unfencing;
    struct metadata_intent *leaving;
    bool has_answer;   /* news.error and what follows are there */
    bool is_caught_up; /* the controllers know that we have seen our own registration */
    bool has_clients;  /* as the last image said */
    struct stat lock;  /* as in the registration */
    _Atomic bool has_failed;
    bool has_ended;           /* nobody waits for anything any more */
    char text[MD_REASON_MAX]; /* why it has failed */
};

static inline struct md_quorum *md_quorum_of(struct metadata *md)
{
    return CONTAINER_OF(md, struct md_quorum, md);
}

/* ---- quorum.c ---- */

/* Answers the intent when the image says so, or time is up. */
void quorum_wait_for(struct md_quorum *quorum, struct quorum_wait *wait);
/* Nothing of the log can be applied any more: others take over what we lead, and all intents fail. */
void quorum_fail(struct md_quorum *quorum, const char *reason);
/* The image is new: where controllers have fenced us without being asked, they hear at once that we live. */
void quorum_look_at_fencing(struct md_quorum *quorum);
/* The image is new, or time has passed. */
void quorum_look_at_waiting(struct md_quorum *quorum);

/* ---- quorum_feed.c: from the observer to images ---- */

void quorum_feed_init(struct md_quorum *quorum);
void quorum_feed_free(struct md_quorum *quorum);
/* The image on disk, or an empty one. */
MUST_CHECK enum pst_status quorum_load_copy(struct md_quorum *quorum, char *reason);
MUST_CHECK enum pst_status quorum_save_copy(struct metadata *md);
/* For the observer's settings; peers' thread. */
bool quorum_has_room(void *arg);
void quorum_take_batches(void *arg, struct list *batches);
void quorum_take_snapshot(void *arg, struct snapshot_id id, struct buf *content);

/* ---- quorum_requests.c: intents that are requests ---- */

void quorum_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                          bool validate_only, struct arena *arena, struct metadata_intent *intent);
void quorum_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                               unsigned count, struct metadata_intent *intent);
void quorum_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_intent *intent);

#endif
