/* Asks every broker about its log directories and replicas, for `cluster status` and `doctor`. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_BROKER_HEALTH_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_BROKER_HEALTH_H

#include "client/cli/core/cli.h"
#include "protocol/health_report.h"

struct broker_answer {
    int32_t broker;
    const struct pst_broker_health *health; /* NULL if the broker refused or is silent */
    bool is_silent;
};

struct brokers_health {
    struct broker_answer *answers;
    size_t count;
    struct replica_problem *problems; /* of all brokers, sorted; the names point into `answers` */
    size_t problem_count;
    bool is_complete; /* every broker has reported everything */
};

/* Fills `ret` and adds the findings to the report, except for offline leaders. Prints nothing. Returns false
 * if memory runs out. Call brokers_health_free in either case. */
bool brokers_health_read(struct cli *cli, const struct pst_cluster *cluster, struct health_report *report,
                         struct brokers_health *ret);
void brokers_health_free(struct brokers_health *brokers);

typedef void (*disk_problem_fn)(void *arg, const struct broker_answer *answer,
                                const struct pst_dir_health *dir, enum health_check check);

/* Calls fn for each problem of each log directory. */
void brokers_health_each_disk(const struct brokers_health *brokers, disk_problem_fn fn, void *arg);
/* Returns whether the partition has a leader, and that leader has not reported its log as offline. */
bool brokers_health_has_leader(const struct brokers_health *brokers, const char *topic,
                               const struct pst_partition_info *partition);
/* Notes in the report what a partition without a leader waits for. */
void note_leaderless(struct health_report *report, const struct pst_cluster *cluster,
                     const struct pst_partition_info *partition);

#endif
