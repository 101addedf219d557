/* The state that both metadata providers share: the newest image, its subscribers and the completion of
 * operations. A provider embeds `struct metadata` as its first member.
 *
 * Thread: control, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_METADATA_INTERNAL_H
#define PENSTOCK_BROKER_CORE_METADATA_METADATA_INTERNAL_H

#include "broker/core/metadata/image/image_change.h"
#include "broker/core/metadata/metadata.h"
#include "common/buf.h"
#include "protocol/error_codes.h"

#include <pthread.h>

struct metadata_altered_credential;

#define METADATA_BATCH_BYTES_MAX (8u << 20) /* Kafka's largest metadata batch (KafkaRaftClient) */

/* The operations that each provider implements in its own way; metadata.h describes them. All other
 * operations write the log directly (local_write_begin), which only the local provider can do. */
struct metadata_provider {
    void (*close)(struct metadata *md);
    bool (*is_offline)(const struct metadata *md);
    enum pst_status (*snapshot)(struct metadata *md);
    void (*register_broker)(struct metadata *md, const struct metadata_registration *registration,
                            struct metadata_op *op);
    void (*unfence)(struct metadata *md, struct metadata_op *op);
    void (*leave)(struct metadata *md, int64_t timeout_ms, struct metadata_op *op);
    void (*note_offline_directory)(struct metadata *md, const struct uuid *directory); /* any thread */
    void (*note_cordoned_directories)(struct metadata *md, const struct uuid *directories, unsigned count);
    void (*create_topics)(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                          bool validate_only, struct arena *arena, struct metadata_op *op);
    void (*assign_directories)(struct metadata *md, const struct metadata_directory_assignment *assignments,
                               unsigned count, struct metadata_op *op);
    void (*raise_leader_epochs)(struct metadata *md, const struct metadata_leader_epoch *epochs,
                                unsigned count, struct metadata_op *op);
    void (*allocate_producer_ids)(struct metadata *md, int64_t *ret_first, struct metadata_op *op);
    /* NULL for the local provider */
    void (*send_credentials)(struct metadata *md, struct metadata_altered_credential *credentials,
                             unsigned count, struct metadata_op *op);
    void (*store_configs)(struct metadata *md, enum metadata_resource type, struct str name,
                          const struct metadata_config *configs, unsigned count, struct arena *arena,
                          struct metadata_op *op);
};

struct subscription {
    metadata_subscriber subscriber;
    void *arg;
    bool is_early;
};

struct metadata {
    const struct metadata_provider *provider;
    struct metadata_settings settings; /* owns its strings */
    int16_t kraft_version;             /* from the log; not part of an image */
    _Atomic int64_t broker_epoch;      /* -1: not registered; read by any thread */
    _Atomic int64_t seen_offset;       /* of the last record whose change all subscribers have seen */
    _Atomic bool is_unprotected;
    struct uuid directories[DIRECTORIES_MAX]; /* as registered */
    unsigned directory_count;
    unsigned cordoned_count; /* local provider: how many of them are cordoned */
    struct subscription subscriptions[METADATA_SUBSCRIBERS_MAX];
    unsigned subscription_count;
    struct list completed;      /* each struct metadata_op whose `done` has yet to be called */
    bool is_completing;         /* metadata_complete is draining that list */
    pthread_mutex_t image_lock; /* a leaf lock; guards `image` until a reference is taken */
    const struct metadata_image *image;
    pthread_cond_t image_changed;
    struct list extra_reservations; /* extra_room.c; also guarded by image_lock */
};

/* Opens the quorum provider. The parameters and errors are those of metadata_open. */
MUST_CHECK enum pst_status quorum_open(const struct metadata_settings *settings, struct metadata **ret,
                                       char **ret_text);

/* Initializes the shared state and copies the strings of the settings. After PST_NOMEM the caller must
 * still call metadata_base_free. */
MUST_CHECK enum pst_status metadata_base_init(struct metadata *md, const struct metadata_provider *provider,
                                              const struct metadata_settings *settings);
void metadata_base_free(struct metadata *md);

/* Makes change->next the newest image and notifies the subscribers. */
void metadata_publish(struct metadata *md, struct image_change *change);
/* Records that the subscribers have seen every change up to this offset. */
void metadata_note_seen(struct metadata *md, int64_t offset);
void metadata_note_directories(struct metadata *md, const struct metadata_registration *registration);

/* The input of metadata_encode_snapshot, which encodes an image as record batches with a header and
 * a footer. */
struct snapshot_source {
    const struct metadata_image *image;
    int32_t epoch;
    int16_t kraft_version;
    struct str voters; /* the KRaftVoters record, with kraft.version 1 */
    struct record_batch_builder *builder;
};
#define SNAPSHOT_BYTES_MAX (1u << 30)
MUST_CHECK enum pst_status metadata_encode_snapshot(const struct snapshot_source *source, struct buf *out);

/* Calls `done`; this is the last step of every operation. An operation submitted from inside `done`
 * completes only after that call has returned, so a long chain of operations needs no deep stack. */
void metadata_complete(struct metadata *md, struct metadata_op *op);
/* Sets the operation's result and completes it, for an operation that writes nothing. */
void metadata_complete_with(struct metadata *md, struct metadata_op *op, enum kafka_error error,
                            const char *text);

#endif
