/* The share thread, as the modules of this folder see it: the broker's services, mail and timers.
 *
 * It is the thread of the share coordinator. Once the broker stops, whichever thread stops it takes its
 * place, and is_stopped is set. Unless a comment says otherwise, only the share thread may use
 * anything here. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_THREAD_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_THREAD_H

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/batch_reader.h"
#include "broker/core/share/queue_troubles.h"
#include "broker/core/share/spans/counts.h"
#include "common/hashmap.h"
#include "common/os/completion.h"

#include <pthread.h>
#include <stdatomic.h>

struct batch_cache;
struct partition_key;
struct peers;

struct shares_settings { /* the fields of struct api_env with the same names; any thread */
    const struct clock *clock;
    const struct broker_options *options;
    struct metadata *metadata;
    struct partition_table *partition_table;
    struct peers *peers; /* NULL on a standalone broker */
    struct workers *workers;
    struct workers *control;
    const struct authorizer *authorizer; /* NULL: none */
    int32_t node_id;
    struct deletion_records *deletions;
};

struct share_timer {
    struct heap_node node;
    void (*expired)(struct share_timer *timer);
};

/* What queue_keeper.h keeps between its rounds. */
struct queue_keeper {
    int64_t next_round_ms; /* monotonic; main thread */
    int64_t last_round_ms; /* likewise */
    _Atomic bool is_busy;
    struct hashmap *starts;  /* of the last round, by struct partition_key; the running round owns it */
    pthread_mutex_t lock;    /* for the next three */
    _Atomic unsigned resets; /* of any queue; may be read without the lock */
    unsigned early_rounds;   /* that have yet to begin */
    struct hashmap *hurried; /* the partitions of those rounds, by struct partition_key; may be NULL */
    /* queue_floors.h has handled the elections up to this image. May be NULL; main thread. */
    const struct metadata_image *seen_image;
};

struct shares {
    struct shares_settings settings;
    struct coordinator *coordinator; /* any thread */
    struct coordinator_hooks hooks;
    _Atomic bool is_stopping; /* any thread: the broker closes the connections, not their members */
    _Atomic bool is_closed;   /* any thread: shares_post accepts no more mail */
    _Atomic bool is_used;     /* any thread: shares_post has accepted mail */
    bool is_stopped;
    struct mail stop;
    const struct metadata_image *image; /* see shares_image */
    struct heap timers;                 /* struct share_timer */

    /* shares_store_locks */
    _Atomic bool stores_all_locks; /* any thread */
    unsigned lock_write_count;     /* that the stop waits for */
    int64_t consumers_due_ms;      /* when the stop no longer waits for Kafka consumers */
    struct share_timer consumers_timer;
    struct mail store_locks;
    struct completion locks_stored;

    /* calls to the coordinators */
    bool has_failed_call;           /* of a share partition, at any time */
    _Atomic bool is_creating_topic; /* any thread */
    struct list retrying;           /* struct state_attempt */
    struct list outgoing;           /* struct state_attempt, to be sent at the end of the turn */
    /* Called when this broker has initialized or deleted a state. */
    void (*state_replaced)(struct shares *shares, struct str group_id, const struct uuid *topic_id,
                           int32_t partition);
    /* A leader has loaded a share partition, which another broker may have reset. */
    void (*start_was_read)(struct shares *shares, struct str group_id, const struct partition_key *key,
                           int64_t start);

    /* groups, sessions and share partitions */
    _Atomic bool is_creating_dead_letter_topic; /* any thread */
    struct hashmap *groups;                     /* struct served_group, by id */
    struct list changed; /* struct share_partition, to be looked at by the end of the turn */
    uint32_t session_count;
    uint32_t session_partition_count; /* in all sessions together */
    uint32_t session_unusable_count;  /* of those */
    uint64_t sessions_opened;

    struct batch_reader reader; /* for the headers of batches; it keeps its buffer between acquisitions */
    struct batch_cache *batch_cache;
    struct buf copies;        /* the batches that the current acquisition has copied */
    struct hashmap *accounts; /* struct work_account, by user */
    uint64_t turn;            /* counts up from 1; each user has one step in a turn */
    struct share_counts counts;

    struct queue_keeper keeper;     /* not of the share thread */
    struct queue_troubles troubles; /* any thread */
};

/* Delivers mail on the share thread, which it starts if necessary. Returns false, and does not deliver the
 * mail, if the broker is stopping or the thread cannot be started. Any thread. */
MUST_CHECK bool shares_post(struct shares *shares, struct mail *mail);
/* Returns the result of work that the share thread has started. It is always delivered. Any thread. */
void shares_post_result(struct shares *shares, struct mail *mail);

/* Returns the latest image, which is valid until the next mail is delivered. */
const struct metadata_image *shares_image(struct shares *shares);
int64_t shares_time_ms(const struct shares *shares); /* monotonic */

void share_timer_init(struct share_timer *timer, void (*expired)(struct share_timer *timer));
/* Restarts the timer if it is running. Returns false if out of memory, and the timer is then stopped. */
MUST_CHECK bool share_timer_set(struct shares *shares, struct share_timer *timer, int64_t due_ms);
void share_timer_stop(struct shares *shares,
                      struct share_timer *timer); /* does nothing if it is not running */
/* Runs the timers that are due. */
void share_timers_run(struct shares *shares, int64_t now_ms);

#endif
