/* A fake KRaft controller for one broker, with an in-memory metadata log, registration and heartbeats. Any
 * failure aborts the program with a message.
 * Thread: the fake has its own; any other thread may call these functions. */
#ifndef PENSTOCK_TESTS_SUPPORT_CONTROLLER_H
#define PENSTOCK_TESTS_SUPPORT_CONTROLLER_H

#include "broker/core/metadata/image/record.h"
#include "protocol/error_codes.h"

#include <pthread.h>

#define CONTROLLER_BATCHES_MAX 256

struct controller_batch {
    int64_t base_offset;
    int64_t end_offset;
    struct str bytes; /* malloc'ed */
};

struct controller {
    pthread_t thread;
    pthread_mutex_t lock; /* protects everything below */
    uint16_t port;
    int listen_fd;
    int wake_fd;
    const char *cluster_id;
    struct controller_batch log[CONTROLLER_BATCHES_MAX];
    unsigned count;
    int64_t committed;        /* high watermark; INT64_MAX: commit everything at once */
    int64_t snapshot_end;     /* log start offset; 0: no snapshot */
    struct str snapshot;      /* malloc'ed */
    enum kafka_error refusal; /* error code for the next registration */
    int64_t broker_epoch;     /* -1: no broker has registered */
    int64_t registered_at;    /* offset of the newest registration */
    struct uuid incarnation;
    bool fenced;
    bool deaf;
    bool damages; /* corrupt the records in Fetch responses */
    unsigned fetch_count;
    int32_t other_voter; /* the voter other than the leader */
    int32_t offline_count;
    int32_t cordoned_count;
    struct record_batch_builder *builder;
};

void controller_start(struct controller *controller, const char *cluster_id);
void controller_stop(struct controller *controller);

/* Appends one record as its own batch, and returns its offset. */
int64_t controller_add(struct controller *controller, enum metadata_record_type type, int16_t version,
                       const struct message_schema *schema, const void *message);
/* Adds a topic with one partition that has no leader. */
void controller_add_topic(struct controller *controller, const char *name, uint8_t id);
void controller_add_feature(struct controller *controller, const char *name, int16_t level);
/* Replaces the whole log with a complete snapshot, from metadata_encode_snapshot or from a file. */
void controller_compact(struct controller *controller, struct str snapshot);
void controller_commit(struct controller *controller, int64_t offset);
/* Makes registrations fail with `error`, or only the next one with DUPLICATE_BROKER_REGISTRATION. */
void controller_refuse(struct controller *controller, enum kafka_error error);
bool controller_has_fenced(struct controller *controller);
/* Returns the number of offline directories in the last heartbeat. */
int32_t controller_offline_count(struct controller *controller);
/* Returns the number of cordoned directories in the last heartbeat, or -1 if the field was null. */
int32_t controller_cordoned_count(struct controller *controller);
/* While `deaf` is set, the controller closes each connection instead of responding. */
void controller_go_deaf(struct controller *controller, bool deaf);
/* Changes the cluster id. The string is borrowed. */
void controller_set_cluster(struct controller *controller, const char *cluster_id);
/* While `damages` is set, records in Fetch responses fail their CRC check. */
void controller_damage(struct controller *controller, bool damages);
void controller_set_other_voter(struct controller *controller, int32_t id);
unsigned controller_fetch_count(struct controller *controller);

#endif
