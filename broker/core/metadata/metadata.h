/* The cluster metadata: topics, partitions, configurations, brokers and producer ids.
 *
 * Readers use immutable, reference-counted images (image/image.h). Writers submit metadata operations and
 * are called back once an image contains the change. Nothing else writes metadata.
 *
 * Two providers implement this interface (see README.md). The local provider serves a standalone broker
 * and writes its own log, "__cluster_metadata-0", in Kafka's KRaft format. The quorum provider follows the
 * log of Apache Kafka's KRaft controllers and sends operations to them.
 *
 * Thread: control, except for metadata_cluster_id and the functions marked "Any thread". */
#ifndef PENSTOCK_BROKER_CORE_METADATA_METADATA_H
#define PENSTOCK_BROKER_CORE_METADATA_METADATA_H

#include "broker/core/metadata/files/names.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/image/registration.h"
#include "common/arena.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"
#include "protocol/error_codes.h"

#include <stdbool.h>
#include <stdint.h>

struct metadata;
struct broker_options;
struct peers;
struct workers;

/* ---- config validation: the caller decides which names and values are legal ---- */

struct metadata_config_rules {
    void *arg;
    /* Validates the settings that a resource will have after a change (only explicit settings, sorted by
     * name). Returns KAFKA_NONE, or an error code with a message in *ret_text, allocated in the arena. */
    enum kafka_error (*check)(void *arg, enum metadata_resource type, struct str name,
                              const struct metadata_config *configs, unsigned count, struct arena *arena,
                              const char **ret_text);
    /* Returns whether `check` accepts this setting by itself, whatever else the resource has. */
    bool (*accepts)(void *arg, enum metadata_resource type, struct str name,
                    const struct metadata_config *config);
    /* Returns true if the config is a list, to which APPEND and SUBTRACT apply. *ret_default receives its
     * value when it is not set. */
    bool (*is_list)(void *arg, enum metadata_resource type, struct str name, struct arena *arena,
                    struct str *ret_default);
};

/* ---- lifecycle ---- */

#define METADATA_SNAPSHOT_BYTES (20u << 20) /* Kafka's metadata.log.max.record.bytes.between.snapshots */

struct metadata_deleted_topic;

struct metadata_settings {
    const struct clock *clock;
    const struct file_ops *files;
    struct workers *syncers; /* NULL: a standalone broker syncs its two copies in turn */
    const char *dir;         /* the existing log directory that holds, or will hold, METADATA_DIR_NAME */
    const char
        *all_dirs; /* the arguments of `penstock recover`, for the errors of metadata_open; may be NULL */
    const char *cluster_id; /* as in meta.properties */
    int32_t node_id;
    struct metadata_config_rules rules;
    int32_t default_partitions;         /* num.partitions */
    int16_t default_replication_factor; /* default.replication.factor */
    /* Returns true if the log directories have room for this many new partitions. NULL means that they
     * always do. Thread: control. */
    bool (*has_room)(void *arg, unsigned partition_count);
    /* A standalone broker calls this before it records a new topic. May be NULL. Thread: control. */
    void (*prepare_topic)(void *arg, struct str name);
    /* It calls these before it records a deletion of topics, and after the listeners have seen that. Both or
     * neither may be NULL. Thread: control. */
    void (*begin_deletion)(void *arg, const struct metadata_deleted_topic *topics, unsigned count);
    void (*end_deletion)(void *arg);
    void *logs_arg;         /* for these four */
    int64_t snapshot_bytes; /* log bytes between snapshots; 0: METADATA_SNAPSHOT_BYTES */
    /* Selects the quorum provider. If NULL, the broker is standalone and the remaining fields are ignored. */
    struct peers *peers;
    struct workers *control; /* builds images and completes operations */
    const struct broker_options *options;
    struct uuid directory; /* directory.id of `dir` */
};

/* Loads the metadata. A standalone broker reads its snapshot and log (which Apache Kafka may have
 * written), repairs them from the second copy, truncates a torn tail durably and begins a new epoch; for a
 * new cluster it writes the first records. A broker with controllers loads its local copy and starts to
 * follow their log. Blocks. The strings of the settings are copied; everything else is borrowed until
 * metadata_close.
 *
 * Errors, with details in *ret_text (may be NULL; the caller frees it):
 * - PST_CORRUPT: changes are lost; `penstock recover` can repair the log.
 * - PST_UNSUPPORTED: an unknown record or feature level, or a voter other than this node.
 * - PST_INVALID: the directory belongs to the other provider, or a setting is invalid.
 * - PST_IO, PST_NOSPACE, PST_DENIED, PST_NOMEM. */
MUST_CHECK enum pst_status metadata_open(const struct metadata_settings *settings, struct metadata **ret,
                                         char **ret_text);
/* Like metadata_open, for settings without `peers`. */
MUST_CHECK enum pst_status metadata_open_standalone(const struct metadata_settings *settings,
                                                    struct metadata **ret, char **ret_text);
/* Reads the newest image from the directory of a standalone broker. Writes nothing.
 * Fails like metadata_open. */
MUST_CHECK enum pst_status metadata_read(const struct metadata_settings *settings,
                                         const struct metadata_image **ret, char **ret_text);
/* Returns true if the metadata in this log directory was written by a standalone broker, and is not a copy
 * of the controllers' metadata. Call it before metadata_open. */
bool metadata_was_standalone(const char *dir, int32_t node_id);
/* No operation may be pending. Images that are still held stay valid. Accepts NULL. */
void metadata_close(struct metadata *md);

const char *metadata_cluster_id(const struct metadata *md);
/* Any thread. Returns a reference to the newest image, never NULL. The caller releases it with
 * metadata_release (image/image.h). */
const struct metadata_image *metadata_acquire(struct metadata *md);
/* Any thread that may block. Waits until `image`, which the caller holds, is no longer the newest. A wait
 * lasts until the subscribers have seen the next image, but may end earlier. */
void metadata_await_newer(struct metadata *md, const struct metadata_image *image, int64_t timeout_us);

/* Any thread. Returns true for a standalone broker, and false if controllers own the metadata. */
bool metadata_is_standalone(const struct metadata *md);
/* Any thread. Returns true if this broker is standalone, or the active broker with the lowest id. That broker
 * does the chores that one is enough for. */
bool metadata_is_first_active(const struct metadata *md, const struct metadata_image *image);
/* Any thread. Returns the broker epoch, which distinguishes this registration from earlier ones of the
 * same node, or -1 if the broker is not registered. */
int64_t metadata_broker_epoch(const struct metadata *md);
/* Any thread. Returns the offset of the last record whose change all subscribers have seen, or -1. */
int64_t metadata_seen_offset(const struct metadata *md);
/* Any thread; does not block. Reports that the log directory with this directory.id has failed, so that
 * other brokers take over the leadership of its partitions. */
void metadata_note_offline_directory(struct metadata *md, const struct uuid *directory);
/* Control thread; does not block. Reports all cordoned log directories by their directory.id. They get no
 * new replicas; if all are cordoned, the broker gets none. */
void metadata_note_cordoned_directories(struct metadata *md, const struct uuid *directories, unsigned count);

/* ---- subscriptions ---- */

/* Called on the control thread after the image is published, and before the operation that changed it
 * completes. A subscriber must not submit operations. */
typedef void (*metadata_subscriber)(void *arg, const struct metadata_image *image,
                                    const struct metadata_delta *delta);

#define METADATA_SUBSCRIBERS_MAX 24u

/* Fails with PST_FULL if there are too many subscribers. */
MUST_CHECK enum pst_status metadata_subscribe(struct metadata *md, metadata_subscriber subscriber, void *arg);
/* Like metadata_subscribe, but the subscriber is called before metadata_acquire can return the image. Mail
 * that it posts therefore arrives before every request that was checked against this image. The subscriber
 * must be quick. The last one to subscribe is called first. */
MUST_CHECK enum pst_status metadata_subscribe_early(struct metadata *md, metadata_subscriber subscriber,
                                                    void *arg);

/* ---- metadata operations ---- */

/* One change to the metadata, from submission to completion. The caller embeds it in a struct of its own,
 * and keeps that struct and all arguments alive until `done`.
 *
 * Operations run in the order of submission. The control thread must not block on a completion, because it
 * may have to apply an image first. The caller must not hold a partition until completion either, because
 * the control thread deletes a partition by waiting for its last reference. Look the partition up again in
 * `done`. */
struct metadata_op {
    /* Called exactly once, on the control thread. Either an image contains the change and all subscribers
     * have seen it, or `error` says why not. May be called before the submitting function returns. May
     * free the operation, and may submit the next one. */
    void (*done)(struct metadata_op *op);

    /* results, set before `done` */
    enum kafka_error error; /* KAFKA_NONE, or why nothing was changed (protocol/error_codes.h) */
    const char *error_text; /* the error message: static, or in the caller's arena */

    /* private to the provider */
    struct list link;
};

/* An operation on several items reports a result for each, with Kafka's error codes and messages. A
 * rejected item does not stop the others. Items that were not rejected get the operation's own error.
 *
 * A change that cannot be written fails with KAFKA_STORAGE_ERROR. After an I/O error (but not after a full
 * disk) the metadata is offline, and every operation fails that way until a restart. */

/* Registers this broker. A standalone broker also becomes the leader of the leaderless partitions that it
 * may lead. This is the first operation that the broker needs after metadata_open. With controllers it may
 * be repeated until metadata_unfence. */
void metadata_register(struct metadata *md, const struct metadata_registration *registration,
                       struct metadata_op *op);

/* Unfences this broker, so that clients may be sent to it. Completes when the metadata shows the broker as
 * unfenced. Call it once the logs and coordinators are ready to serve. */
void metadata_unfence(struct metadata *md, struct metadata_op *op);
/* Controlled shutdown: moves the leadership of this broker's partitions to other brokers. Completes
 * without an error when the controllers have fenced the broker, or after timeout_ms. The broker keeps
 * serving until then. */
void metadata_leave(struct metadata *md, int64_t timeout_ms, struct metadata_op *op);

/* Returns why a topic name is invalid (static or in the arena), or NULL if it is valid. */
const char *metadata_topic_name_fault(struct str name, struct arena *arena);

struct metadata_assignment {
    int32_t partition;
    const int32_t *replicas;
    int32_t replica_count;
};

struct metadata_new_topic {
    /* in */
    struct str name;
    int32_t partition_count;    /* -1: the default */
    int16_t replication_factor; /* -1: the default */
    const struct metadata_assignment *assignments;
    int32_t assignment_count; /* 0: automatic placement */
    const struct metadata_config *configs;
    int32_t config_count;
    /* Only on a standalone broker: cluster-wide broker settings that are stored in the same write. If there
     * are any, the topic gets `chosen_id`, which their keys contain. */
    const struct metadata_config *extras;
    unsigned extra_count;
    struct uuid chosen_id;
    /* in and out; if not KAFKA_NONE on entry, the caller has rejected the topic and it is skipped */
    enum kafka_error error;
    const char *error_text; /* static or in the arena; may be NULL */
    /* out, if error is KAFKA_NONE */
    struct uuid id; /* zero with validate_only */
    int32_t ret_partition_count;
    int16_t ret_replication_factor;
};

/* Creates or rejects each topic as a whole, independently of the others. The caller has already rejected
 * duplicate names. */
void metadata_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                            bool validate_only, struct arena *arena, struct metadata_op *op);

struct metadata_deleted_topic {
    /* in: the name, or the id if the name is null */
    struct str name;
    struct uuid id;
    enum kafka_error error; /* in and out, as above */
    const char *error_text;
};

/* On success, sets both the name (in the arena) and the id. */
void metadata_delete_topics(struct metadata *md, struct metadata_deleted_topic *topics, unsigned count,
                            struct arena *arena, struct metadata_op *op);

struct metadata_more_partitions {
    struct str name;
    int32_t partition_count; /* the new total */
    const struct metadata_assignment
        *assignments;         /* for the new partitions, in order; `partition` is ignored */
    int32_t assignment_count; /* -1: automatic placement */
    enum kafka_error error;   /* in and out, as above */
    const char *error_text;
};

void metadata_create_partitions(struct metadata *md, struct metadata_more_partitions *topics, unsigned count,
                                bool validate_only, struct arena *arena, struct metadata_op *op);

enum metadata_config_op { /* the values of IncrementalAlterConfigs */
                          METADATA_CONFIG_SET = 0,
                          METADATA_CONFIG_DELETE = 1,
                          METADATA_CONFIG_APPEND = 2,
                          METADATA_CONFIG_SUBTRACT = 3,
};

struct metadata_config_change {
    struct str name;
    struct str value; /* null for DELETE */
    int8_t op;        /* enum metadata_config_op; other values are rejected */
};

struct metadata_altered_resource {
    enum metadata_resource type;
    struct str name; /* a topic, a group, a node id in decimal, or "" for the cluster-wide default */
    const struct metadata_config_change *changes;
    int32_t change_count;
    bool replace;           /* AlterConfigs: omitted settings revert to their defaults; every op is SET */
    bool done;              /* skip this resource: the caller has altered it by other means */
    enum kafka_error error; /* in and out, as above */
    const char *error_text;
};

#define METADATA_CONFIGS_MAX 1000 /* settings per resource; Kafka knows about 400 */

/* Checks the rules that apply to every resource type: no null values and no duplicate names. Returns a
 * Kafka error code. */
enum kafka_error metadata_changes_fault(const struct metadata_altered_resource *resource, struct arena *arena,
                                        const char **ret_text);
/* The caller has already rejected duplicate resources. */
void metadata_alter_configs(struct metadata *md, struct metadata_altered_resource *resources, unsigned count,
                            bool validate_only, struct arena *arena, struct metadata_op *op);

/* Sets the cluster-wide broker settings that hold extra settings (extra_configs.h), all or none. A null value
 * removes one. With controllers, this broker's own principal makes the change. The caller reserves the room
 * for a user's settings (extra_room.h). */
void metadata_store_extra_configs(struct metadata *md, const struct metadata_config *configs, unsigned count,
                                  struct arena *arena, struct metadata_op *op);
/* The same for the settings of any resource that exists. A standalone broker does not validate them. */
void metadata_store_configs(struct metadata *md, enum metadata_resource type, struct str name,
                            const struct metadata_config *configs, unsigned count, struct arena *arena,
                            struct metadata_op *op);

struct metadata_reassignment {
    struct str topic;
    int32_t partition;
    const int32_t *replicas;
    int32_t replica_count;  /* -1: cancels the reassignment in progress */
    enum kafka_error error; /* out */
    const char *error_text;
};

/* On a standalone broker no other node would ever catch up, so a partition can only keep its replicas or
 * be reduced to this node. */
void metadata_reassign_partitions(struct metadata *md, struct metadata_reassignment *reassignments,
                                  unsigned count, bool allow_factor_change, struct arena *arena,
                                  struct metadata_op *op);

struct metadata_directory_assignment {
    struct uuid topic_id;
    int32_t partition;
    struct uuid directory; /* directory.id of the directory that holds this node's replica */
};

/* Records the log directories of replicas. Skips replicas that were deleted or whose directory is already
 * recorded. */
void metadata_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                                 unsigned count, struct metadata_op *op);

struct metadata_leader_epoch {
    struct uuid topic_id;
    int32_t partition;
    int32_t leader_epoch;
};

/* Begins these leader epochs for the partitions whose epoch in the metadata is lower. */
void metadata_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                                  unsigned count, struct metadata_op *op);

enum metadata_feature_update_type { /* the values of UpdateFeatures */
                                    METADATA_FEATURE_UPGRADE = 1,
                                    METADATA_FEATURE_SAFE_DOWNGRADE = 2,
                                    METADATA_FEATURE_UNSAFE_DOWNGRADE = 3,
};

struct metadata_feature_update {
    struct str name;
    int16_t level;
    int8_t type; /* enum metadata_feature_update_type; other values are rejected */
};

/* Applies all updates or none. */
void metadata_update_features(struct metadata *md, const struct metadata_feature_update *updates,
                              unsigned count, bool validate_only, struct arena *arena,
                              struct metadata_op *op);
/* Unregisters a broker that has left the cluster permanently. */
void metadata_unregister_broker(struct metadata *md, int32_t id, struct arena *arena, struct metadata_op *op);

#define METADATA_PRODUCER_ID_BLOCK 1000

/* On success, this broker permanently owns the ids [*ret_first, *ret_first + METADATA_PRODUCER_ID_BLOCK). */
void metadata_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_op *op);
/* Makes a standalone broker skip the ids that a restored backup would give out twice: those up to the highest
 * in its logs (or -1), and those that unused_producer_id.h describes. In a cluster it does nothing. */
void metadata_skip_producer_ids(struct metadata *md, int64_t highest_logged);

/* ---- snapshots and failure ---- */

/* Writes a snapshot of the newest image and deletes the log before it. Blocks. This also happens
 * automatically whenever the log has grown by snapshot_bytes. */
MUST_CHECK enum pst_status metadata_snapshot(struct metadata *md);
/* On a standalone broker, writes the files again that another program has removed or changed, and keeps disk
 * space in reserve. Call it about once a second. Blocks. */
void metadata_watch(struct metadata *md);
/* Any thread. Returns true while metadata_watch cannot keep both copies on the disk. */
bool metadata_is_unprotected(const struct metadata *md);
/* Any thread. Returns true if all operations fail until a restart. On a standalone broker this follows an
 * I/O error. With controllers it follows metadata that this version cannot apply, or a failed log
 * directory that could not be reported to them. Other brokers then take over this broker's leaderships,
 * and the process should exit. */
bool metadata_is_offline(const struct metadata *md);

#endif
