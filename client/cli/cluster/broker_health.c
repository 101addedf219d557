#include "client/cli/cluster/broker_health.h"

#include <stdlib.h>

#define HEALTH_WAIT_MS 5000 /* for each broker */

static struct disk_facts facts_of_dir(const struct pst_broker_health *health,
                                      const struct pst_dir_health *dir)
{
    return (struct disk_facts){
        .has_failed = dir->code != 0,
        .is_stalled = dir->stalled,
        .is_full = health->complete ? dir->full : disk_is_within_reserve(dir->total_bytes, dir->usable_bytes),
        .total_bytes = dir->total_bytes,
        .free_bytes = dir->usable_bytes,
        .set_aside_bytes = dir->set_aside_bytes};
}

/* Returns false if memory runs out. */
static bool take_broker_answer(struct brokers_health *brokers, const struct broker_answer *answer,
                               struct health_report *report)
{
    const struct pst_broker_health *health = answer->health;
    struct replica_problem *problems =
        realloc(brokers->problems, (brokers->problem_count + health->problem_count + 1) * sizeof *problems);

    if (problems == NULL)
        return false;
    brokers->problems = problems;
    report->counts[CHECK_CLEANUP_PAUSED] += health->cleanup_paused;
    report->counts[CHECK_NOT_VOTING] += health->not_voting;
    for (size_t i = 0; i < health->store_problem_count; i++)
        health_report_add_named(report, str_of(health->store_problems[i].check));
    for (size_t i = 0; i < health->node_problem_count; i++)
        health_report_add_named(report, str_of(health->node_problems[i].check));
    report->is_incomplete |= health->backup_age_ms < 0;
    for (size_t i = 0; i < health->problem_count; i++) {
        const struct pst_replica_problem *from = &health->problems[i];

        problems[brokers->problem_count++] =
            (struct replica_problem){.check = health_check_named(str_of(from->check)),
                                     .topic = str_of(from->topic),
                                     .partition = from->partition,
                                     .broker = answer->broker};
    }
    for (size_t i = 0; i < health->dir_count; i++) {
        struct disk_facts disk = facts_of_dir(health, &health->dirs[i]);

        health_report_add_disk(report, &disk);
    }
    return true;
}

bool brokers_health_read(struct cli *cli, const struct pst_cluster *cluster, struct health_report *report,
                         struct brokers_health *ret)
{
    *ret = (struct brokers_health){.answers = calloc(cluster->broker_count + 1, sizeof *ret->answers),
                                   .is_complete = true};
    if (ret->answers == NULL)
        return false;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        struct broker_answer *answer = &ret->answers[ret->count++];
        pst_err_t code;

        answer->broker = cluster->brokers[i].id;
        code = pst_describe_broker_health(cli->client, answer->broker, HEALTH_WAIT_MS, &answer->health, NULL);
        answer->is_silent = code == PST_ERR_TIMED_OUT || code == PST_ERR_TRANSPORT;
        report->counts[CHECK_BROKER_SILENT] += answer->is_silent;
        if (answer->health == NULL || !answer->health->complete)
            ret->is_complete = false;
        if (answer->health != NULL && !take_broker_answer(ret, answer, report))
            return false;
    }
    health_report_add_replicas(report, ret->problems, ret->problem_count);
    report->is_incomplete |= !ret->is_complete;
    return true;
}

void brokers_health_free(struct brokers_health *brokers)
{
    for (size_t i = 0; i < brokers->count; i++)
        pst_result_free(brokers->answers[i].health);
    free(brokers->answers);
    free(brokers->problems);
}

void brokers_health_each_disk(const struct brokers_health *brokers, disk_problem_fn fn, void *arg)
{
    for (size_t i = 0; i < brokers->count; i++) {
        const struct broker_answer *answer = &brokers->answers[i];

        for (size_t k = 0; answer->health != NULL && k < answer->health->dir_count; k++) {
            const struct pst_dir_health *dir = &answer->health->dirs[k];
            struct disk_facts disk = facts_of_dir(answer->health, dir);

            if (health_of_disk(&disk) != CHECK_PASSED)
                fn(arg, answer, dir, health_of_disk(&disk));
            if (disk.set_aside_bytes > 0)
                fn(arg, answer, dir, CHECK_SET_ASIDE);
        }
    }
}

bool brokers_health_has_leader(const struct brokers_health *brokers, const char *topic,
                               const struct pst_partition_info *partition)
{
    return partition->leader >= 0 &&
           !health_leader_is_offline(brokers->problems, brokers->problem_count, str_of(topic),
                                     partition->partition, partition->leader);
}

/* Returns whether the broker is fenced or unregistered. */
static bool broker_is_absent(const struct pst_cluster *cluster, int32_t broker)
{
    for (size_t i = 0; i < cluster->broker_count; i++) {
        if (cluster->brokers[i].id == broker)
            return false;
    }
    return true;
}

void note_leaderless(struct health_report *report, const struct pst_cluster *cluster,
                     const struct pst_partition_info *partition)
{
    bool is_any_absent = false;

    if (partition->leader >= 0) /* the leader's log is offline, which no election mends */
        return;
    for (size_t i = 0; i < partition->replica_count; i++) {
        if (broker_is_absent(cluster, partition->replicas[i])) {
            health_report_await(report, partition->replicas[i]);
            is_any_absent = true;
        }
    }
    /* A single node reports an offline log as a partition without a leader. */
    report->needs_election |= !is_any_absent && cluster->broker_count > 1;
}
