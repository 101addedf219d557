/* What the cluster is: topics, partitions, configurations, brokers, producer ids.
 *
 * Readers use immutable, reference-counted images (image.h).  Writers send intents and are called back once
 * an image holds the change.  Nothing else writes metadata.  The provider here is md_local: one node, the log
 * in "__cluster_metadata-0" in Kafka's KRaft format (README.md).
 *
 * Threads: metadata_acquire and metadata_cluster_id from any thread; everything else from the control thread
 * only. */
#ifndef PENSTOCK_BROKER_METADATA_METADATA_H
#define PENSTOCK_BROKER_METADATA_METADATA_H

#include "broker/metadata/image/image.h"
#include "broker/metadata/image/registration.h"
#include "common/arena.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

struct metadata;
struct broker_options;
struct peers;
struct workers;

#define METADATA_DIR_NAME "__cluster_metadata-0"

/* ---- rules of configurations: what names and values are legal belongs to the caller ---- */

struct metadata_config_rules {
    void *arg;
    /* Checks the settings a resource will have after a change (only those that are set, ascending by name).
     * KAFKA_NONE, or a code with *ret_text (in the arena) for people. */
    int16_t (*check)(void *arg, enum metadata_resource type, struct str name,
                     const struct metadata_config *configs, unsigned count, struct arena *arena,
                     const char **ret_text);
    /* Whether the config is a list (APPEND and SUBTRACT apply); *ret_default: what it is when not set. */
    bool (*is_list)(void *arg, enum metadata_resource type, struct str name, struct arena *arena,
                    struct str *ret_default);
};

/* ---- life ---- */

#define METADATA_SNAPSHOT_BYTES (20u << 20) /* Kafka's metadata.log.max.record.bytes.between.snapshots */

struct metadata_settings {
    const struct clock *clock;
    const struct file_ops *files;
    const char *dir;        /* the log directory that holds (or gets) METADATA_DIR_NAME; it must exist */
    const char *cluster_id; /* as in meta.properties */
    int32_t node_id;
    struct metadata_config_rules rules;
    int32_t default_partitions;         /* num.partitions */
    int16_t default_replication_factor; /* default.replication.factor */
    /* Whether the log directories take so many new partitions; NULL: always.  Thread: control. */
    bool (*has_room)(void *arg, unsigned partition_count);
    void *has_room_arg;
    int64_t snapshot_bytes; /* log bytes after which a snapshot is written; 0: METADATA_SNAPSHOT_BYTES */
    /* For a broker beside controllers.  NULL: this node is alone and decides by itself, and what follows is
     * not looked at. */
    struct peers *peers;
    struct workers *control; /* images are made and answers given there */
    const struct broker_options *options;
    struct uuid directory; /* directory.id of `dir` */
};

/* Reads snapshot and log (one written by Apache Kafka as well), cuts a torn tail durably, or writes the first
 * records of a new cluster; begins a new epoch.  Blocks.  The strings of the settings are copied, the rest is
 * borrowed for life.  PST_IO, PST_NOSPACE, PST_DENIED, PST_NOMEM; PST_CORRUPT: damaged before its end;
 * PST_UNSUPPORTED: a record or a feature level we do not know, or more than one voter; PST_INVALID: it
 * belongs to another node.  *ret_text (malloc'ed, may be NULL) says which. */
MUST_CHECK enum pst_status metadata_open(const struct metadata_settings *settings, struct metadata **ret,
                                         char **ret_text);
/* The newest image in a directory of a broker alone that has stopped cleanly: then nothing is written.
 * Outcomes as metadata_open. */
MUST_CHECK enum pst_status metadata_read(const struct metadata_settings *settings,
                                         const struct metadata_image **ret, char **ret_text);
/* Whether the metadata in this log directory is that of a node which decided by itself, and not our copy of
 * what controllers say.  Before it is opened. */
bool metadata_was_alone(const char *dir, int32_t node_id);
/* No intent may be on its way.  Nothing more is written; images that are held stay valid.  NULL is fine. */
void metadata_close(struct metadata *md);

const char *metadata_cluster_id(const struct metadata *md);
/* Any thread.  The newest image, referenced: give it back with metadata_release (image.h).  Never NULL. */
const struct metadata_image *metadata_acquire(struct metadata *md);

/* Any thread.  True: this node decides by itself what the cluster is; false: controllers do. */
bool metadata_is_alone(const struct metadata *md);
/* Any thread.  The number of this registration, by which others tell it from earlier ones of the same node;
 * -1: not registered. */
int64_t metadata_broker_epoch(const struct metadata *md);
/* Any thread.  The last record of the log whose change all subscribers have seen; -1: none. */
int64_t metadata_seen_offset(const struct metadata *md);
/* Any thread, returns at once.  The directory with this directory.id has failed: others have to lead what it
 * holds. */
void metadata_note_offline_directory(struct metadata *md, const struct uuid *directory);
/* Control thread, returns at once.  All directories that get no new replicas, by their directory.id: with
 * none left, this broker gets none. */
void metadata_note_cordoned_directories(struct metadata *md, const struct uuid *directories, unsigned count);

/* ---- following changes ---- */

/* Control thread, once the image is published and before the intent that changed it is answered.  Must not
 * send intents. */
typedef void (*metadata_subscriber)(void *arg, const struct metadata_image *image,
                                    const struct metadata_delta *delta);

#define METADATA_SUBSCRIBERS_MAX 16u

/* PST_FULL: too many. */
MUST_CHECK enum pst_status metadata_subscribe(struct metadata *md, metadata_subscriber subscriber, void *arg);
/* The same for a subscriber that is called before metadata_acquire can return the image.  Mail that it posts
 * is therefore ahead of every request that was checked against this image.  It must be quick. */
MUST_CHECK enum pst_status metadata_subscribe_early(struct metadata *md, metadata_subscriber subscriber,
                                                    void *arg);

/* ---- intents ---- */

/* One change, from the function that asks for it to its answer.  Embedded in a struct of its sender, which
 * keeps it, and everything the function was given, until `done`.
 *
 * Intents are carried out in the order they were sent.  The control thread must not wait for an answer: it
 * may have to apply an image first.  Nor may the sender hold a partition until then, because the control
 * thread deletes one by waiting for its last reference: look it up again in `done`. */
struct metadata_intent {
    /* Control thread, exactly once: an image holds the change and all subscribers have seen it, or `error`
     * says why not.  May be called before the function that sent the intent returns.  May free the intent,
     * and may send the next one. */
    void (*done)(struct metadata_intent *intent);

    /* out, before `done` */
    int16_t error;          /* KAFKA_NONE, or why nothing was changed (protocol/error_codes.h) */
    const char *error_text; /* with an error: the reason, static or in the arena the function was given */

    /* private to the provider */
    struct list link;
};

/* Intents about several items answer each by itself, with Kafka's error codes and texts: an item that is
 * refused does not stop the others.  Items that were not refused get the intent's own error.
 *
 * A change that cannot be written ends with KAFKA_STORAGE_ERROR; after an input/output error (not: a full
 * disk) the metadata is offline, and every intent fails so until a restart. */

/* This broker is up: registers it, and it takes the lead of the partitions without a leader that it may lead.
 * The first intent after metadata_open, and the only one of its kind. */
void metadata_register(struct metadata *md, const struct metadata_registration *registration,
                       struct metadata_intent *intent);

/* Clients may be sent here: done when nobody who reads the metadata thinks otherwise.  Due once logs and
 * coordinators are ready to serve. */
void metadata_unfence(struct metadata *md, struct metadata_intent *intent);
/* Others take over what we lead: done when nobody counts on us any more, or after timeout_ms, without an
 * error in both cases.  Go on serving until then. */
void metadata_leave(struct metadata *md, int64_t timeout_ms, struct metadata_intent *intent);

/* What is wrong with a topic's name, in the arena or static; NULL: nothing. */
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
    int32_t assignment_count; /* 0: placed by us */
    const struct metadata_config *configs;
    int32_t config_count;
    /* in and out; other than KAFKA_NONE on entry: skipped, the caller has refused it */
    int16_t error;
    const char *error_text; /* in the arena or static, NULL: none */
    /* out, when error is KAFKA_NONE */
    struct uuid id; /* zero with validate_only */
    int32_t ret_partition_count;
    int16_t ret_replication_factor;
};

/* Each topic is made whole or refused by itself; names must differ (the caller has refused duplicates). */
void metadata_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                            bool validate_only, struct arena *arena, struct metadata_intent *intent);

struct metadata_deleted_topic {
    /* in: the name, or when that is null the id */
    struct str name;
    struct uuid id;
    int16_t error; /* in and out, as above */
    const char *error_text;
};

/* On success name (in the arena) and id are both set. */
void metadata_delete_topics(struct metadata *md, struct metadata_deleted_topic *topics, unsigned count,
                            struct arena *arena, struct metadata_intent *intent);

struct metadata_more_partitions {
    struct str name;
    int32_t partition_count; /* wanted in total */
    const struct metadata_assignment
        *assignments;         /* of the new ones in order; `partition` is not looked at */
    int32_t assignment_count; /* -1: placed by us */
    int16_t error;            /* in and out, as above */
    const char *error_text;
};

void metadata_create_partitions(struct metadata *md, struct metadata_more_partitions *topics, unsigned count,
                                bool validate_only, struct arena *arena, struct metadata_intent *intent);

enum metadata_config_op { /* the numbers of IncrementalAlterConfigs */
                          METADATA_CONFIG_SET = 0,
                          METADATA_CONFIG_DELETE = 1,
                          METADATA_CONFIG_APPEND = 2,
                          METADATA_CONFIG_SUBTRACT = 3,
};

struct metadata_config_change {
    struct str name;
    struct str value; /* null for DELETE */
    int8_t op;        /* enum metadata_config_op; other values are refused */
};

struct metadata_altered_resource {
    enum metadata_resource type;
    struct str name; /* topic, node id in decimal, "" for the cluster's default of brokers, group */
    const struct metadata_config_change *changes;
    int32_t change_count;
    bool replace;  /* AlterConfigs: what is not named goes back to its default; every op is SET */
    bool done;     /* skipped: the caller has altered it by other means */
    int16_t error; /* in and out, as above */
    const char *error_text;
};

#define METADATA_CONFIGS_MAX 1000 /* settings of one resource; Kafka knows about 400 */

/* What is wrong with the changes, whatever the resource is: null values, names that occur twice. */
int16_t metadata_changes_fault(const struct metadata_altered_resource *resource, struct arena *arena,
                               const char **ret_text);
/* Resources must differ (the caller has refused duplicates). */
void metadata_alter_configs(struct metadata *md, struct metadata_altered_resource *resources, unsigned count,
                            bool validate_only, struct arena *arena, struct metadata_intent *intent);

struct metadata_reassignment {
    struct str topic;
    int32_t partition;
    const int32_t *replicas;
    int32_t replica_count; /* -1: gives up the reassignment under way */
    int16_t error;         /* out */
    const char *error_text;
};

/* No other node would ever catch up: a partition can only stay where it is, or be left to this node alone. */
void metadata_reassign_partitions(struct metadata *md, struct metadata_reassignment *reassignments,
                                  unsigned count, bool allow_factor_change, struct arena *arena,
                                  struct metadata_intent *intent);

struct metadata_directory_assignment {
    struct uuid topic_id;
    int32_t partition;
    struct uuid directory; /* directory.id of the one that holds this node's replica */
};

/* Records where replicas are.  Writes nothing about those whose directory is known, or that were deleted. */
void metadata_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                                 unsigned count, struct metadata_intent *intent);

struct metadata_leader_epoch {
    struct uuid topic_id;
    int32_t partition;
    int32_t leader_epoch;
};

/* Begins these leader epochs where the metadata only knows earlier ones. */
void metadata_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                                  unsigned count, struct metadata_intent *intent);

enum metadata_feature_update_type { /* the numbers of UpdateFeatures */
                                    METADATA_FEATURE_UPGRADE = 1,
                                    METADATA_FEATURE_SAFE_DOWNGRADE = 2,
                                    METADATA_FEATURE_UNSAFE_DOWNGRADE = 3,
};

struct metadata_feature_update {
    struct str name;
    int16_t level;
    int8_t type; /* enum metadata_feature_update_type; other values are refused */
};

/* All of them or none. */
void metadata_update_features(struct metadata *md, const struct metadata_feature_update *updates,
                              unsigned count, bool validate_only, struct arena *arena,
                              struct metadata_intent *intent);
/* Forgets a broker that is gone for good. */
void metadata_unregister_broker(struct metadata *md, int32_t id, struct arena *arena,
                                struct metadata_intent *intent);

#define METADATA_PRODUCER_ID_BLOCK 1000

/* When done without an error, [*ret_first, *ret_first + METADATA_PRODUCER_ID_BLOCK) is ours for ever. */
void metadata_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_intent *intent);

/* ---- housekeeping of the local log ---- */

/* Writes a snapshot of the newest image and drops the log before it.  Blocks.  Intents do it by themselves
 * when the log has grown by snapshot_bytes. */
MUST_CHECK enum pst_status metadata_snapshot(struct metadata *md);
/* Any thread.  Intents fail until a restart: after an input/output error; beside controllers, after something
 * that this version cannot follow, or a failed directory of which they could not be told.  Others lead then
 * what we have led, and the process should end. */
bool metadata_is_offline(const struct metadata *md);

#endif
