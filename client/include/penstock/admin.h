/* Administration.  Include <penstock/penstock.h>, which states the common rules. */
#ifndef PENSTOCK_ADMIN_H
#define PENSTOCK_ADMIN_H

#include "consumer.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- administration ----
 *
 * Each call blocks until it has a response, for at most timeout_ms.  Requests that must go to a
 * partition's leader or to the controller are routed there, and retried if the leader or controller
 * changes.
 *
 * A call that takes several items returns 0 if a broker responded.  Check each item's own code and text.
 * The call returns an error if no broker responded (PST_ERR_TIMED_OUT, PST_ERR_TRANSPORT,
 * PST_ERR_UNSUPPORTED, ...).  Do not rely on the items' outcomes in that case.
 *
 * Free a result that is returned through a pointer with one call of pst_result_free. */

#define PST_UUID_BYTES 16

struct pst_setting {
    const char *name;
    const char *value; /* NULL for a null value */
};

struct pst_new_topic {
    const char *name;
    int32_t partitions;                 /* -1 for the broker's default */
    int16_t replication_factor;         /* -1 for the broker's default */
    const struct pst_setting *settings; /* topic configs */
    size_t setting_count;
    struct pst_outcome outcome;       /* set by the call */
    uint8_t topic_id[PST_UUID_BYTES]; /* set by the call; zeros if not reported */
};

#define PST_NEW_TOPIC_INIT                                                                                   \
    {                                                                                                        \
        NULL, -1, -1, NULL, 0, {0, ""},                                                                      \
        {                                                                                                    \
            0                                                                                                \
        }                                                                                                    \
    }

/* Creates topics.  After a success, this call, pst_delete_topics and pst_create_partitions wait until
 * every broker's metadata shows the change, for up to two seconds within timeout_ms. */
PST_PUBLIC pst_err_t pst_create_topics(struct pst_client *client, struct pst_new_topic *topics, size_t count,
                                       bool validate_only, int64_t timeout_ms, struct pst_error *error);

struct pst_topic_removal {
    const char *name;
    struct pst_outcome outcome; /* set by the call */
};

PST_PUBLIC pst_err_t pst_delete_topics(struct pst_client *client, struct pst_topic_removal *topics,
                                       size_t count, int64_t timeout_ms, struct pst_error *error);

struct pst_more_partitions {
    const char *topic;
    int32_t partitions;         /* the new total */
    struct pst_outcome outcome; /* set by the call */
};

PST_PUBLIC pst_err_t pst_create_partitions(struct pst_client *client, struct pst_more_partitions *topics,
                                           size_t count, bool validate_only, int64_t timeout_ms,
                                           struct pst_error *error);

struct pst_partition_info {
    pst_err_t code; /* such as LEADER_NOT_AVAILABLE */
    int32_t partition;
    int32_t leader; /* broker id; -1 if there is no leader */
    int32_t leader_epoch;
    const int32_t *replicas;
    size_t replica_count;
    const int32_t *in_sync;
    size_t in_sync_count;
    const int32_t *offline;
    size_t offline_count;
};

struct pst_topic_info {
    pst_err_t code;                   /* such as UNKNOWN_TOPIC_OR_PARTITION */
    const char *name;                 /* NULL if the broker sent no name */
    uint8_t topic_id[PST_UUID_BYTES]; /* zeros if the broker has no topic ids */
    bool internal;
    const struct pst_partition_info *partitions; /* sorted by partition */
    size_t partition_count;
};

struct pst_topics {
    const struct pst_topic_info *topics; /* sorted by name */
    size_t count;
};

/* Describes the named topics, or all topics if count is 0.  Never auto-creates a topic. */
PST_PUBLIC pst_err_t pst_describe_topics(struct pst_client *client, const char *const *names, size_t count,
                                         int64_t timeout_ms, const struct pst_topics **ret,
                                         struct pst_error *error);

struct pst_broker_info {
    int32_t id;
    const char *host;
    int32_t port;
    const char *rack; /* NULL if it has none */
};

struct pst_cluster {
    const char *cluster_id;                /* NULL if not reported */
    int32_t controller;                    /* broker id; -1 if unknown */
    const struct pst_broker_info *brokers; /* sorted by id */
    size_t broker_count;
};

PST_PUBLIC pst_err_t pst_describe_cluster(struct pst_client *client, int64_t timeout_ms,
                                          const struct pst_cluster **ret, struct pst_error *error);

/* A controller (voter), or a broker that replicates the metadata log (observer). */
struct pst_quorum_node {
    int32_t id;
    int64_t end_offset;   /* log end offset of its replica */
    int64_t fetched_ms;   /* time of its last fetch, by the active controller's clock; -1 if not reported */
    int64_t caught_up_ms; /* when it was last caught up; -1 if not reported */
};

/* Tells apart the replicas of the metadata log that have had the same node id, as after a new disk. */
struct pst_quorum_identity {
    uint8_t directory_id[PST_UUID_BYTES]; /* zeros if not reported, and in a static quorum */
    const char *listener;                 /* the name of a voter's first listener; NULL if not reported */
    const char *host;                     /* of that listener; NULL if not reported */
    int32_t port;
};

struct pst_quorum {
    int32_t leader; /* the active controller; -1 if there is none */
    int32_t leader_epoch;
    int64_t high_watermark;
    const struct pst_quorum_node *voters; /* the controllers, sorted by id */
    size_t voter_count;
    const struct pst_quorum_node *observers; /* sorted by id */
    size_t observer_count;
    const struct pst_quorum_identity *voter_identities;    /* one per voter */
    const struct pst_quorum_identity *observer_identities; /* one per observer */
};

PST_PUBLIC pst_err_t pst_describe_quorum(struct pst_client *client, int64_t timeout_ms,
                                         const struct pst_quorum **ret, struct pst_error *error);

/* Makes a controller that has caught up as an observer a voter of a dynamic quorum (KIP-853). */
PST_PUBLIC pst_err_t pst_add_voter(struct pst_client *client, int32_t id,
                                   const struct pst_quorum_identity *identity, int64_t timeout_ms,
                                   struct pst_error *error);
/* Removes a voter.  Uses only the identity's directory_id. */
PST_PUBLIC pst_err_t pst_remove_voter(struct pst_client *client, int32_t id,
                                      const struct pst_quorum_identity *identity, int64_t timeout_ms,
                                      struct pst_error *error);
/* Removes a broker's registration.  Does not move its replicas. */
PST_PUBLIC pst_err_t pst_unregister_broker(struct pst_client *client, int32_t id, int64_t timeout_ms,
                                           struct pst_error *error);
/* Removes a controller's registration.  Until then, no feature can be raised above the levels that the
 * controller supported.  Needs controllers of Kafka 4.4, and the metadata.version of that release. */
PST_PUBLIC pst_err_t pst_unregister_controller(struct pst_client *client, int32_t id, int64_t timeout_ms,
                                               struct pst_error *error);

struct pst_feature {
    const char *name;  /* such as "metadata.version" */
    int16_t level;     /* in use in the cluster; 0 if the feature is off */
    int16_t level_max; /* the highest that the responding broker supports */
};

struct pst_features {
    const struct pst_feature *features; /* sorted by name */
    size_t count;
};

/* Describes the features that one broker supports, or any broker if `broker` is -1. */
PST_PUBLIC pst_err_t pst_describe_features(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                           const struct pst_features **ret, struct pst_error *error);
/* Raises the level of a feature.  Fails if a registered node does not support the level. */
PST_PUBLIC pst_err_t pst_upgrade_feature(struct pst_client *client, const char *name, int16_t level,
                                         bool validate_only, int64_t timeout_ms, struct pst_error *error);

/* A partition whose replicas are being moved to other brokers. */
struct pst_reassignment {
    const char *topic;
    int32_t partition;
    const int32_t *adding; /* brokers that are getting a replica */
    size_t adding_count;
    const int32_t *removing; /* brokers that will lose their replica */
    size_t removing_count;
};

struct pst_reassignments {
    const struct pst_reassignment *items; /* sorted by topic and partition */
    size_t count;
};

PST_PUBLIC pst_err_t pst_list_reassignments(struct pst_client *client, int64_t timeout_ms,
                                            const struct pst_reassignments **ret, struct pst_error *error);

struct pst_partition_move {
    const char *topic;
    int32_t partition;
    const int32_t *replicas; /* broker ids, the preferred leader first; NULL cancels the reassignment */
    size_t replica_count;
    struct pst_outcome outcome; /* set by the call */
};

/* Starts or cancels reassignments, and does not wait for the data to be copied.  The items of one topic
 * must be adjacent. */
PST_PUBLIC pst_err_t pst_alter_reassignments(struct pst_client *client, struct pst_partition_move *moves,
                                             size_t count, int64_t timeout_ms, struct pst_error *error);

struct pst_election {
    const char *topic;
    int32_t partition;
    struct pst_outcome outcome; /* set by the call; ELECTION_NOT_NEEDED if there was nothing to do */
};

/* Makes the first replica of each partition its leader.  With `unclean`, instead gives partitions without a
 * leader any replica that is online, which can lose records.  The items of one topic must be adjacent. */
PST_PUBLIC pst_err_t pst_elect_leaders(struct pst_client *client, struct pst_election *elections,
                                       size_t count, bool unclean, int64_t timeout_ms,
                                       struct pst_error *error);

enum pst_resource_type {
    PST_RESOURCE_TOPIC = 2,
    PST_RESOURCE_BROKER = 4,
    PST_RESOURCE_BROKER_LOGGER = 8,
    PST_RESOURCE_CLIENT_METRICS = 16,
    PST_RESOURCE_GROUP = 32,
};

/* Where a config value comes from, as in Kafka's DescribeConfigs. */
enum pst_config_source {
    PST_SOURCE_UNKNOWN = 0,
    PST_SOURCE_TOPIC = 1,
    PST_SOURCE_DYNAMIC_BROKER = 2,
    PST_SOURCE_DYNAMIC_DEFAULT_BROKER = 3,
    PST_SOURCE_STATIC_BROKER = 4,
    PST_SOURCE_DEFAULT = 5,
    PST_SOURCE_DYNAMIC_BROKER_LOGGER = 6,
    PST_SOURCE_CLIENT_METRICS = 7,
    PST_SOURCE_GROUP = 8,
};

/* Returns the name of a source, such as "topic", "broker-static" or "default".  Never returns NULL. */
PST_PUBLIC const char *pst_config_source_name(int source);

struct pst_config_synonym {
    const char *name;
    const char *value; /* NULL if the value is null or sensitive */
    int source;        /* enum pst_config_source */
};

struct pst_config_value {
    const char *name;
    const char *value; /* NULL if the value is null or sensitive */
    int source;        /* enum pst_config_source */
    bool read_only;
    bool sensitive;
    /* as in Kafka: 1 boolean, 2 string, 3 int, 4 short, 5 long, 6 double, 7 list, 8 class, 9 password */
    int type;
    const char *doc; /* NULL if not requested or not reported */
    const struct pst_config_synonym *synonyms;
    size_t synonym_count;
};

struct pst_resource {
    int type;         /* enum pst_resource_type */
    const char *name; /* topic name, or broker id in decimal */
};

struct pst_resource_configs {
    int type;
    const char *name;
    pst_err_t code;
    const char *text;                      /* never NULL */
    const struct pst_config_value *values; /* sorted by name */
    size_t value_count;
};

struct pst_configs {
    const struct pst_resource_configs *resources; /* in the order requested */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_configs(struct pst_client *client, const struct pst_resource *resources,
                                          size_t count, bool with_synonyms, bool with_docs,
                                          int64_t timeout_ms, const struct pst_configs **ret,
                                          struct pst_error *error);

enum pst_config_op {
    PST_CONFIG_SET = 0,
    PST_CONFIG_DELETE = 1, /* reverts to the default */
    PST_CONFIG_APPEND = 2, /* appends to a list */
    PST_CONFIG_SUBTRACT = 3,
};

struct pst_config_change {
    const char *name;
    int op;            /* enum pst_config_op */
    const char *value; /* NULL for PST_CONFIG_DELETE */
};

struct pst_resource_changes {
    int type; /* enum pst_resource_type */
    const char *name;
    const struct pst_config_change *changes;
    size_t change_count;
    struct pst_outcome outcome; /* set by the call */
};

/* Changes only the named settings (IncrementalAlterConfigs). */
PST_PUBLIC pst_err_t pst_alter_configs(struct pst_client *client, struct pst_resource_changes *resources,
                                       size_t count, bool validate_only, int64_t timeout_ms,
                                       struct pst_error *error);

#define PST_TIME_LATEST        (-1) /* the high watermark; read_committed: the last stable offset */
#define PST_TIME_EARLIEST      (-2) /* the log start offset */
#define PST_TIME_MAX_TIMESTAMP (-3) /* the record with the largest timestamp */

struct pst_offset_query {
    const char *topic;
    int32_t partition;
    int64_t timestamp_ms; /* finds the first record at or after this time; or PST_TIME_* */
    /* set by the call */
    struct pst_outcome outcome;
    int64_t offset;              /* -1 if there is no such record */
    int64_t record_timestamp_ms; /* -1 if there is none */
    int32_t leader_epoch;        /* -1 if not reported */
};

/* Looks up offsets.  The client's isolation.level determines the result of PST_TIME_LATEST. */
PST_PUBLIC pst_err_t pst_list_offsets(struct pst_client *client, struct pst_offset_query *queries,
                                      size_t count, int64_t timeout_ms, struct pst_error *error);
/* Gets the earliest and the latest offset of one partition from its leader. */
PST_PUBLIC pst_err_t pst_watermarks(struct pst_client *client, const char *topic, int32_t partition,
                                    int64_t timeout_ms, int64_t *ret_low, int64_t *ret_high,
                                    struct pst_error *error);

struct pst_record_deletion {
    const char *topic;
    int32_t partition;
    int64_t before_offset; /* deletes the records below this offset; -1 for the high watermark */
    /* set by the call */
    struct pst_outcome outcome;
    int64_t low_watermark; /* the new log start offset; -1 on failure */
};

PST_PUBLIC pst_err_t pst_delete_records(struct pst_client *client, struct pst_record_deletion *deletions,
                                        size_t count, int64_t timeout_ms, struct pst_error *error);

struct pst_replica_size {
    const char *topic;
    int32_t partition;
    int64_t size_bytes;
    int64_t offset_lag;
    bool future; /* the replica is being moved to this directory */
    /* the partition is busy, so the broker appends through mapped memory; only Penstock reports this */
    bool mapped;
};

struct pst_log_dir {
    int32_t broker;
    pst_err_t code;
    const char *path;
    int64_t total_bytes;  /* of the volume; -1 if not reported */
    int64_t usable_bytes; /* -1 if not reported */
    const struct pst_replica_size *replicas;
    size_t replica_count;
};

/* A partition's part in the object store, as its leader reports it.  Only Penstock reports this. */
struct pst_remote_size {
    const char *topic;
    int32_t partition;
    int64_t remote_bytes;  /* -1 if the leader has not listed the objects yet */
    int64_t backlog_bytes; /* of sealed segments that wait for their upload */
};

/* The limit that penstock.log.dir.retention.bytes puts on the records of a log directory. */
struct pst_dir_limit {
    int64_t limit_bytes; /* 0 if there is none */
    /* The topics that the limit may shorten reach back to this time, in milliseconds since 1970; 0 if that is
     * not known. */
    int64_t history_from_ms;
};

/* What counts toward that limit.  The sizes are 0 without a limit, and for a broker of version 1. */
struct pst_dir_limit_use {
    int64_t used_bytes;   /* the records, their indexes, and other files of the broker */
    int64_t spared_bytes; /* the part that the limit cannot delete */
    int64_t other_bytes;  /* the part that is not this directory's records */
};

struct pst_log_dirs {
    const struct pst_log_dir *dirs;
    size_t count;
    const bool *cordoned;                       /* one per directory: true if it accepts no new replicas */
    const struct pst_remote_size *remote_sizes; /* without the partitions whose sizes are both 0 */
    size_t remote_size_count;
    int64_t stray_bytes; /* of the records in folders of deleted or unknown partitions */
    /* One array per directory, with one entry per replica: at least this part of its size_bytes belongs to
     * deleted records, which stay until their segment is removed.  Only Penstock reports more than 0. */
    const int64_t *const *deleted_bytes;
    const struct pst_dir_limit *limits;         /* one per directory */
    const struct pst_dir_limit_use *limit_uses; /* likewise */
};

/* Describes the log directories of one broker, or of all brokers if `broker` is -1. */
PST_PUBLIC pst_err_t pst_describe_log_dirs(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                           const struct pst_log_dirs **ret, struct pst_error *error);

struct pst_dir_health {
    const char *path;
    pst_err_t code;          /* not 0 if the directory has failed */
    bool stalled;            /* the disk does not respond */
    bool full;               /* the broker refuses producers for lack of space */
    int64_t total_bytes;     /* of the volume; -1 if not reported */
    int64_t usable_bytes;    /* -1 if not reported */
    int64_t set_aside_bytes; /* of committed records that replicas had to give up */
};

struct pst_replica_problem {
    /* "damaged", or "no_leader" for a leader whose log is offline; later releases may add others */
    const char *check;
    const char *topic;
    int32_t partition;
};

struct pst_store_problem {
    const char *check;  /* the name of a health check, such as "store_failing" */
    const char *detail; /* a message for people */
};

struct pst_broker_health {
    /* false for Apache Kafka, which reports only the paths, codes and sizes */
    bool complete;
    const struct pst_dir_health *dirs;
    size_t dir_count;
    const struct pst_replica_problem *problems;
    size_t problem_count;
    bool cleanup_paused; /* retention and compaction are paused */
    bool not_voting;     /* the node runs a controller that has not joined the quorum */
    const struct pst_store_problem *store_problems; /* with the object store */
    size_t store_problem_count;
    bool has_backup;       /* the broker backs up to an object store */
    int64_t backup_age_ms; /* of its oldest record that is not in the store; -1 if not known yet */
    const struct pst_store_problem *node_problems; /* of the node as a whole, in the same form */
    size_t node_problem_count;
    /* The time of the newest backup, in milliseconds since 1970; 0 if none has finished since the broker's
     * start. */
    int64_t backup_time_ms;
    const char *hint; /* advice for people that is no problem, such as for a slow disk; empty if none */
};

/* Asks one broker for the state of its log directories and replicas. Needs DESCRIBE on the cluster. */
PST_PUBLIC pst_err_t pst_describe_broker_health(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                                const struct pst_broker_health **ret,
                                                struct pst_error *error);

struct pst_producer_state {
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t last_sequence;
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch;
    int64_t transaction_start_offset; /* -1 if no transaction is open */
};

struct pst_partition_producers {
    const char *topic;
    int32_t partition;
    pst_err_t code;
    const char *text; /* never NULL */
    const struct pst_producer_state *producers;
    size_t producer_count;
};

struct pst_producers {
    const struct pst_partition_producers *partitions; /* in the order requested */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_producers(struct pst_client *client,
                                            const struct pst_partition_name *partitions, size_t count,
                                            int64_t timeout_ms, const struct pst_producers **ret,
                                            struct pst_error *error);

struct pst_transaction_listing {
    const char *transactional_id;
    const char *state; /* "Empty", "Ongoing", "PrepareCommit", "CompleteAbort", ... */
    int64_t producer_id;
    int32_t coordinator; /* broker id */
};

struct pst_transaction_list {
    const struct pst_transaction_listing *transactions; /* sorted by transactional id */
    size_t count;
};

/* Lists the transactional ids that the coordinators of all brokers know. */
PST_PUBLIC pst_err_t pst_list_transactions(struct pst_client *client, int64_t timeout_ms,
                                           const struct pst_transaction_list **ret, struct pst_error *error);

struct pst_transaction_info {
    const char *state;
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t coordinator; /* broker id */
    int32_t timeout_ms;
    int64_t started_ms;                          /* -1 if not reported */
    const struct pst_partition_name *partitions; /* of the open transaction; sorted */
    size_t partition_count;
};

/* Fails with TRANSACTIONAL_ID_NOT_FOUND if the coordinator does not know the id. */
PST_PUBLIC pst_err_t pst_describe_transaction(struct pst_client *client, const char *transactional_id,
                                              int64_t timeout_ms, const struct pst_transaction_info **ret,
                                              struct pst_error *error);
/* Fences the producer that uses this transactional id.  The coordinator aborts its open transaction, and
 * completes one whose commit has begun. */
PST_PUBLIC pst_err_t pst_fence_producer(struct pst_client *client, const char *transactional_id,
                                        int64_t timeout_ms, struct pst_error *error);
/* Writes an abort marker into one partition, for a transaction that no coordinator knows any more.
 * `producer` comes from pst_describe_producers.  Aborting a part of any other transaction breaks its
 * atomicity. */
PST_PUBLIC pst_err_t pst_abort_hanging_transaction(struct pst_client *client, const char *topic,
                                                   int32_t partition,
                                                   const struct pst_producer_state *producer,
                                                   int64_t timeout_ms, struct pst_error *error);

/* ---- administration of consumer groups ---- */

struct pst_group_listing {
    const char *group_id;
    const char *protocol_type; /* "consumer", "connect", ...; "" if the group only stores offsets */
    const char *state;         /* "Stable", "Empty", ...; "" if the broker is too old to report it */
    const char *type;          /* "classic", "consumer", ...; "" if the broker is too old to report it */
};

struct pst_group_list {
    const struct pst_group_listing *groups; /* sorted by id */
    size_t count;
};

/* Lists the groups of all brokers. */
PST_PUBLIC pst_err_t pst_list_groups(struct pst_client *client, int64_t timeout_ms,
                                     const struct pst_group_list **ret, struct pst_error *error);

struct pst_group_member {
    const char *member_id;
    const char *instance_id; /* NULL for a dynamic member */
    const char *client_id;
    const char *host;
    const struct pst_partition_name *partitions; /* sorted by topic and partition */
    size_t partition_count;
};

struct pst_group_info {
    const char *group_id;
    pst_err_t code;                         /* such as GROUP_ID_NOT_FOUND, GROUP_AUTHORIZATION_FAILED */
    const char *text;                       /* never NULL */
    const char *type;                       /* "classic", "consumer", "share" or "streams" */
    const char *state;                      /* "Stable", "Empty", ...; "Dead" if it does not exist */
    const char *assignor;                   /* "" if there is none */
    int32_t coordinator;                    /* broker id */
    int32_t epoch;                          /* the group epoch; -1 for a classic group */
    const struct pst_group_member *members; /* sorted by id */
    size_t member_count;
};

struct pst_group_infos {
    const struct pst_group_info *groups; /* in the order requested */
    size_t count;
};

/* timeout_ms applies to each group separately. */
PST_PUBLIC pst_err_t pst_describe_groups(struct pst_client *client, const char *const *group_ids,
                                         size_t count, int64_t timeout_ms, const struct pst_group_infos **ret,
                                         struct pst_error *error);

struct pst_group_removal {
    const char *group_id;
    struct pst_outcome outcome; /* set by the call */
};

/* Deletes groups.  A group that has members fails with NON_EMPTY_GROUP. */
PST_PUBLIC pst_err_t pst_delete_groups(struct pst_client *client, struct pst_group_removal *groups,
                                       size_t count, int64_t timeout_ms, struct pst_error *error);

/* Gets a group's committed offsets for these partitions, or for all if `partitions` is NULL. */
PST_PUBLIC pst_err_t pst_group_offsets(struct pst_client *client, const char *group_id,
                                       const struct pst_partition_name *partitions, size_t count,
                                       int64_t timeout_ms, const struct pst_group_offsets **ret,
                                       struct pst_error *error);

/* Sets a group's committed offsets, and creates the group if necessary.  If the group has members, the
 * outcomes are UNKNOWN_MEMBER_ID. */
PST_PUBLIC pst_err_t pst_alter_group_offsets(struct pst_client *client, const char *group_id,
                                             struct pst_commit *commits, size_t count, int64_t timeout_ms,
                                             struct pst_error *error);

struct pst_offset_removal {
    const char *topic;
    int32_t partition;
    struct pst_outcome outcome; /* set by the call */
};

/* Deletes committed offsets.  A topic that a member subscribes to fails with GROUP_SUBSCRIBED_TO_TOPIC. */
PST_PUBLIC pst_err_t pst_delete_group_offsets(struct pst_client *client, const char *group_id,
                                              struct pst_offset_removal *removals, size_t count,
                                              int64_t timeout_ms, struct pst_error *error);

struct pst_member_removal {
    const char *member_id;      /* NULL to identify the member by instance_id */
    const char *instance_id;    /* NULL for a dynamic member */
    struct pst_outcome outcome; /* set by the call */
};

/* Removes members from a group.  Members that are still running will rejoin. */
PST_PUBLIC pst_err_t pst_remove_group_members(struct pst_client *client, const char *group_id,
                                              struct pst_member_removal *members, size_t count,
                                              int64_t timeout_ms, struct pst_error *error);

/* ---- administration of share groups ----
 *
 * pst_list_groups, pst_describe_groups and pst_delete_groups also cover share groups. */

struct pst_share_offset {
    const char *topic;
    int32_t partition;
    pst_err_t code;
    int64_t start_offset; /* all records below it are finished; -1 if the group has no position yet */
    int64_t lag;          /* the offsets that the group has not finished; -1 if unknown */
};

struct pst_share_offsets {
    const struct pst_share_offset *offsets; /* sorted by topic and partition */
    size_t count;
};

/* Gets the start offset and the lag of each partition of a share group. */
PST_PUBLIC pst_err_t pst_share_group_offsets(struct pst_client *client, const char *group_id,
                                             int64_t timeout_ms, const struct pst_share_offsets **ret,
                                             struct pst_error *error);
/* Sets start offsets, and creates the share group if necessary.  The group forgets its acknowledgements and
 * delivery counts for these partitions.  It ignores leader_epoch and metadata.  Returns NON_EMPTY_GROUP if
 * the group has members. */
PST_PUBLIC pst_err_t pst_alter_share_group_offsets(struct pst_client *client, const char *group_id,
                                                   struct pst_commit *offsets, size_t count,
                                                   int64_t timeout_ms, struct pst_error *error);
/* Deletes a share group's state for all partitions of a topic.  Returns NON_EMPTY_GROUP if the group has
 * members, and UNKNOWN_TOPIC_OR_PARTITION if it has no state for the topic. */
PST_PUBLIC pst_err_t pst_delete_share_group_offsets(struct pst_client *client, const char *group_id,
                                                    const char *topic, int64_t timeout_ms,
                                                    struct pst_error *error);

/* ---- administration of streams groups ----
 *
 * The calls that list, describe and delete consumer groups and their offsets also cover the groups of Kafka
 * Streams applications with group.protocol=streams.  A member's partitions are those of its active tasks. */

struct pst_streams_task {
    const char *id;   /* the subtopology and the partition, such as "0_3" */
    const char *role; /* "active", "standby" or "warmup" */
    const char *member_id;
    const char *process_id;                      /* the same for all threads of one instance */
    const struct pst_partition_name *partitions; /* the task's inputs */
    size_t partition_count;
};

struct pst_streams_tasks {
    const struct pst_streams_task *tasks; /* sorted by subtopology, partition and role */
    size_t count;
};

/* Gets the assigned tasks, with one entry for each member that has a task.  Returns GROUP_ID_NOT_FOUND for
 * another type of group. */
PST_PUBLIC pst_err_t pst_streams_group_tasks(struct pst_client *client, const char *group_id,
                                             int64_t timeout_ms, const struct pst_streams_tasks **ret,
                                             struct pst_error *error);

/* ---- administration of users, ACLs and quotas ---- */

enum pst_scram_mechanism {
    PST_SCRAM_SHA_256 = 1,
    PST_SCRAM_SHA_512 = 2,
};

/* Returns a static name such as "SCRAM-SHA-256", or NULL for an unknown mechanism. */
PST_PUBLIC const char *pst_scram_name(int mechanism);

struct pst_credential {
    int mechanism;      /* enum pst_scram_mechanism */
    int32_t iterations; /* iteration count of the password hash */
};

struct pst_user {
    const char *name;
    pst_err_t code;                           /* RESOURCE_NOT_FOUND if it has no SCRAM credentials */
    const char *text;                         /* never NULL */
    const struct pst_credential *credentials; /* sorted by mechanism; never includes the password */
    size_t credential_count;
};

struct pst_users {
    const struct pst_user *users; /* sorted by name */
    size_t count;
};

/* Describes the SCRAM credentials of the named users, or of all users if count is 0. */
PST_PUBLIC pst_err_t pst_describe_users(struct pst_client *client, const char *const *names, size_t count,
                                        int64_t timeout_ms, const struct pst_users **ret,
                                        struct pst_error *error);

#define PST_SCRAM_ITERATIONS 4096 /* the minimum that brokers accept; the maximum is 16384 */

struct pst_password_change {
    const char *user;
    int mechanism;              /* enum pst_scram_mechanism; each has its own password */
    int32_t iterations;         /* 0 for PST_SCRAM_ITERATIONS */
    const char *password;       /* NULL for pst_delete_passwords */
    struct pst_outcome outcome; /* set by the call */
};

/* Creates and changes SCRAM credentials.  The library hashes each password with a new salt, so
 * the password itself never leaves this process.  If a password is NULL or empty, the call changes
 * nothing and returns PST_ERR_INVALID_ARGUMENT. */
PST_PUBLIC pst_err_t pst_alter_users(struct pst_client *client, struct pst_password_change *changes,
                                     size_t count, int64_t timeout_ms, struct pst_error *error);
/* Deletes each user's credentials for the mechanism.  If a password is not NULL, the call changes nothing and
 * returns PST_ERR_INVALID_ARGUMENT. */
PST_PUBLIC pst_err_t pst_delete_passwords(struct pst_client *client, struct pst_password_change *changes,
                                          size_t count, int64_t timeout_ms, struct pst_error *error);

/* ACLs.  The values are those of the Kafka protocol.  The ..._ANY values are only for filters. */
enum pst_acl_resource {
    PST_ACL_RESOURCE_ANY = 1,
    PST_ACL_TOPIC = 2,
    PST_ACL_GROUP = 3,
    PST_ACL_CLUSTER = 4, /* its name is "kafka-cluster" */
    PST_ACL_TRANSACTIONAL_ID = 5,
    PST_ACL_DELEGATION_TOKEN = 6,
    PST_ACL_USER = 7,
};

enum pst_acl_pattern {
    PST_ACL_PATTERN_ANY = 1,
    PST_ACL_MATCH = 2,    /* only in filters: every ACL that applies to the name */
    PST_ACL_LITERAL = 3,  /* exactly this name, or all names with "*" */
    PST_ACL_PREFIXED = 4, /* names with this prefix */
};

enum pst_acl_operation {
    PST_ACL_OPERATION_ANY = 1,
    PST_ACL_ALL = 2,
    PST_ACL_READ = 3,
    PST_ACL_WRITE = 4,
    PST_ACL_CREATE = 5,
    PST_ACL_DELETE = 6,
    PST_ACL_ALTER = 7,
    PST_ACL_DESCRIBE = 8,
    PST_ACL_CLUSTER_ACTION = 9,
    PST_ACL_DESCRIBE_CONFIGS = 10,
    PST_ACL_ALTER_CONFIGS = 11,
    PST_ACL_IDEMPOTENT_WRITE = 12,
    PST_ACL_CREATE_TOKENS = 13,
    PST_ACL_DESCRIBE_TOKENS = 14,
    PST_ACL_TWO_PHASE_COMMIT = 15,
};

enum pst_acl_permission {
    PST_ACL_PERMISSION_ANY = 1,
    PST_ACL_DENY = 2,
    PST_ACL_ALLOW = 3,
};

/* These functions return Kafka's name for a value, such as "TRANSACTIONAL_ID", "PREFIXED",
 * "DESCRIBE_CONFIGS" or "ALLOW", or NULL for an unknown value.  Values are consecutive from 1.  The
 * strings are static. */
PST_PUBLIC const char *pst_acl_resource_name(int resource);
PST_PUBLIC const char *pst_acl_pattern_name(int pattern);
PST_PUBLIC const char *pst_acl_operation_name(int operation);
PST_PUBLIC const char *pst_acl_permission_name(int permission);

/* One ACL, or a filter for ACLs.  In a filter, a NULL string matches any value. */
struct pst_acl {
    int resource;          /* enum pst_acl_resource */
    int pattern;           /* enum pst_acl_pattern */
    const char *name;      /* of the resource */
    const char *principal; /* such as "User:alice" or "User:*" */
    const char *host;      /* an IP address, or "*" */
    int operation;         /* enum pst_acl_operation */
    int permission;        /* enum pst_acl_permission */
};

/* A filter that matches every ACL. */
#define PST_ACL_FILTER_INIT                                                                                  \
    {                                                                                                        \
        PST_ACL_RESOURCE_ANY, PST_ACL_PATTERN_ANY, NULL, NULL, NULL, PST_ACL_OPERATION_ANY,                  \
            PST_ACL_PERMISSION_ANY                                                                           \
    }

struct pst_acls {
    const struct pst_acl *acls; /* sorted by resource, name, pattern and principal */
    size_t count;
};

PST_PUBLIC pst_err_t pst_describe_acls(struct pst_client *client, const struct pst_acl *filter,
                                       int64_t timeout_ms, const struct pst_acls **ret,
                                       struct pst_error *error);

struct pst_new_acl {
    struct pst_acl acl;
    struct pst_outcome outcome; /* set by the call */
};

/* Creates ACLs.  An ACL that already exists is not an error. */
PST_PUBLIC pst_err_t pst_create_acls(struct pst_client *client, struct pst_new_acl *acls, size_t count,
                                     int64_t timeout_ms, struct pst_error *error);

struct pst_acl_deletion {
    pst_err_t code;             /* the first error; 0 if all matching ACLs were deleted */
    const char *text;           /* never NULL */
    const struct pst_acl *acls; /* the deleted ACLs */
    size_t acl_count;
};

struct pst_acl_deletions {
    const struct pst_acl_deletion *filters; /* in the order requested */
    size_t count;
};

PST_PUBLIC pst_err_t pst_delete_acls(struct pst_client *client, const struct pst_acl *filters, size_t count,
                                     int64_t timeout_ms, const struct pst_acl_deletions **ret,
                                     struct pst_error *error);

#define PST_QUOTA_DEFAULT "" /* as a name: the default for entities without a quota of their own */

/* What a quota applies to: a user, a client id, a combination of both, or only an IP address.  Fields that
 * are not part of the entity are NULL. */
struct pst_quota_entity {
    const char *user;
    const char *client_id;
    const char *ip;
};

struct pst_quota {
    const char *key; /* producer_byte_rate, consumer_byte_rate, request_percentage,
                        controller_mutation_rate, connection_creation_rate */
    double value;
};

struct pst_quota_entry {
    struct pst_quota_entity entity;
    const struct pst_quota *quotas; /* sorted by key */
    size_t quota_count;
};

struct pst_quotas {
    const struct pst_quota_entry *entries; /* sorted by user, client id and address */
    size_t count;
};

/* Gets the quotas whose entity matches the filter.  A NULL field matches anything, and a NULL filter
 * matches all quotas. */
PST_PUBLIC pst_err_t pst_describe_quotas(struct pst_client *client, const struct pst_quota_entity *filter,
                                         int64_t timeout_ms, const struct pst_quotas **ret,
                                         struct pst_error *error);

struct pst_quota_change {
    const char *key;
    bool remove;  /* deletes the quota; `value` is ignored */
    double value; /* must be positive */
};

struct pst_quota_changes {
    struct pst_quota_entity entity;
    const struct pst_quota_change *changes;
    size_t change_count;
    struct pst_outcome outcome; /* set by the call */
};

/* Changes only the named quotas. */
PST_PUBLIC pst_err_t pst_alter_quotas(struct pst_client *client, struct pst_quota_changes *entities,
                                      size_t count, bool validate_only, int64_t timeout_ms,
                                      struct pst_error *error);

struct pst_api_range {
    int16_t key;
    int16_t version_min;
    int16_t version_max;
    const char *name; /* such as "Produce"; NULL if the library does not know the API */
};

struct pst_api_versions {
    int32_t broker;                   /* its id; -1 if it was reached through a bootstrap address */
    const char *address;              /* the "host:port" that the request went to */
    int64_t round_trip_us;            /* of this request */
    const struct pst_api_range *apis; /* sorted by key */
    size_t count;
};

/* Sends a new ApiVersions request to one broker, or to any reachable broker if `broker` is -1. */
PST_PUBLIC pst_err_t pst_api_versions(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                                      const struct pst_api_versions **ret, struct pst_error *error);

#ifdef __cplusplus
}
#endif

#endif
