/* A model of Apache Kafka's controllers, for one broker: their log in memory, its registration and
 * heartbeats.  Test code: any failure ends the program with a message.
 *
 * Threads: one of its own; the functions may be called from any other thread. */
#ifndef PENSTOCK_TESTS_SUPPORT_CONTROLLER_H
#define PENSTOCK_TESTS_SUPPORT_CONTROLLER_H

#include "broker/metadata/image/record.h"

#include <pthread.h>

#define CONTROLLER_BATCHES_MAX 256

struct controller_batch {
    int64_t base_offset;
    int64_t end_offset;
    struct str bytes; /* malloc'ed */
};

struct controller {
    pthread_t thread;
    pthread_mutex_t lock; /* of everything below */
    uint16_t port;
    int listen_fd;
    int wake_fd;
    const char *cluster_id;
    struct controller_batch log[CONTROLLER_BATCHES_MAX];
    unsigned count;
    int64_t committed;     /* offsets below it; INT64_MAX: everything at once */
    int64_t snapshot_end;  /* the log begins there; 0: no snapshot */
    struct str snapshot;   /* malloc'ed */
    int16_t refusal;       /* of the next registration */
    int64_t broker_epoch;  /* -1: nobody has registered */
    int64_t registered_at; /* offset of the newest registration */
    struct uuid incarnation;
    bool fenced;
    bool deaf;
    bool damages; /* the records of Fetch responses */
    unsigned fetch_count;
    int32_t other_voter; /* beside the leader */
    int32_t offline_count;
    int32_t cordoned_count;
    struct record_batch_builder *builder;
};

void controller_start(struct controller *controller, const char *cluster_id);
void controller_stop(struct controller *controller);

/* One record as a batch; returns its offset. */
int64_t controller_add(struct controller *controller, enum metadata_record_type type, int16_t version,
                       const struct message_schema *schema, const void *message);
/* A topic with one partition, led by nobody. */
void controller_add_topic(struct controller *controller, const char *name, uint8_t id);
void controller_add_feature(struct controller *controller, const char *name, int16_t level);
/* The log begins at its end, behind a snapshot (a whole one, from md_write_snapshot or a file). */
void controller_compact(struct controller *controller, struct str snapshot);
void controller_commit(struct controller *controller, int64_t offset);
/* The next registration is refused. */
void controller_refuse(struct controller *controller, int16_t error);
bool controller_has_fenced(struct controller *controller);
/* Failed directories that the last heartbeat has named. */
int32_t controller_offline_count(struct controller *controller);
/* The same for cordoned ones; -1: it has said nothing about them. */
int32_t controller_cordoned_count(struct controller *controller);
/* It breaks every connection as soon as something is asked. */
void controller_go_deaf(struct controller *controller, bool deaf);
/* From now on it belongs to this cluster; the id is borrowed. */
void controller_set_cluster(struct controller *controller, const char *cluster_id);
/* Records in Fetch responses fail their CRC. */
void controller_damage(struct controller *controller, bool damages);
void controller_set_other_voter(struct controller *controller, int32_t id);
unsigned controller_fetch_count(struct controller *controller);

#endif
