/* Judges a cluster's brokers and partitions, for `penstock cluster status`, `penstock doctor`, the JSON API
 * and the metrics. The commands get the facts with requests, and a broker takes them from its metadata.
 *
 * Begin with a zeroed struct, add all brokers, call cluster_health_end_brokers, and add all partitions. The
 * struct borrows whatever the facts point to. If memory runs out, the report is incomplete.
 * Thread: the owner. */
#ifndef PENSTOCK_PROTOCOL_OPS_HEALTH_CLUSTER_HEALTH_H
#define PENSTOCK_PROTOCOL_OPS_HEALTH_CLUSTER_HEALTH_H

#include "protocol/health_report.h"

#include "msg/describe_log_dirs.h"

enum broker_presence {
    BROKER_IS_DOWN, /* fenced or unregistered */
    BROKER_IS_SILENT,
    BROKER_RESPONDS,
};

struct judged_broker {
    int32_t id;
    enum broker_presence presence;
    const struct describe_log_dirs_response *health; /* NULL unless the broker has reported it */
    struct hosted_replicas {
        int64_t replicas;
        int64_t leads;
    } all, internal;
};

/* Ordered from least to most severe. */
enum partition_problem {
    PARTITION_IS_HEALTHY,
    PARTITION_IS_REASSIGNED,
    PARTITION_IS_UNDER_REPLICATED,
    PARTITION_IS_UNDER_MIN_ISR,
    PARTITION_HAS_NO_LEADER,
};

struct judged_partition {
    struct str topic;
    int32_t index;
    int32_t leader; /* -1: none */
    const int32_t *replicas, *in_sync;
    size_t replica_count, in_sync_count, adding_count;
    int64_t min_in_sync;
    bool is_internal;
    bool is_reassigned;
    bool is_log_missing;            /* on the leader */
    bool needs_replicas;            /* one replica is too few */
    enum partition_problem problem; /* out */
};

struct cluster_health {
    struct health_report report;
    struct judged_broker *brokers; /* sorted by id; includes the unknown brokers that have replicas */
    size_t broker_count;
    size_t live_count;                /* of the brokers that are not down */
    bool has_unchecked_broker;        /* a live one has not reported all about itself */
    struct replica_problem *problems; /* of all brokers, sorted */
    size_t problem_count;
    int64_t partition_count;
    struct judged_partition *troubled; /* all but the healthy ones */
    size_t troubled_count;

    /* private */
    size_t broker_capacity, problem_capacity, troubled_capacity;
};

/* `response` is that to a DescribeLogDirs without topics, or NULL. A fenced broker has its own. */
void cluster_health_add_broker(struct cluster_health *health, int32_t id, enum broker_presence presence,
                               const struct describe_log_dirs_response *response);
void cluster_health_end_brokers(struct cluster_health *health);
void cluster_health_add_partition(struct cluster_health *health, struct judged_partition partition);
void cluster_health_free(struct cluster_health *health);

/* Returns NULL if the broker is unknown. */
const struct judged_broker *cluster_health_broker(const struct cluster_health *health, int32_t id);
/* Notes in `report` what a partition without a leader waits for. */
void cluster_health_note_awaited(const struct cluster_health *health,
                                 const struct judged_partition *partition, struct health_report *report);
const char *partition_problem_name(enum partition_problem problem); /* for programs */

/* Returns the sentence in which a broker reports that it fails the check, or null. `health` may be NULL. */
struct str broker_health_detail(const struct describe_log_dirs_response *health, enum health_check check);

typedef void (*disk_problem_fn)(void *arg, const struct judged_broker *broker,
                                const struct describe_log_dirs_response_result *dir, enum health_check check);
/* Calls fn for each problem of each log directory. */
void cluster_health_each_disk(const struct cluster_health *health, disk_problem_fn fn, void *arg);

#endif
