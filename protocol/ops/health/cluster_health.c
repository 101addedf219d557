#include "protocol/ops/health/cluster_health.h"

#include "common/array.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* ---- brokers ---- */

/* Returns the position that the broker has or would get. */
static size_t position_of_broker(const struct cluster_health *health, int32_t id)
{
    size_t at = 0;

    while (at < health->broker_count && health->brokers[at].id < id)
        at++;
    return at;
}

const struct judged_broker *cluster_health_broker(const struct cluster_health *health, int32_t id)
{
    size_t at = position_of_broker(health, id);

    return at < health->broker_count && health->brokers[at].id == id ? &health->brokers[at] : NULL;
}

/* An unknown broker is added with `presence`. Returns NULL if memory runs out. */
static struct judged_broker *note_judged_broker(struct cluster_health *health, int32_t id,
                                                enum broker_presence presence)
{
    size_t at = position_of_broker(health, id);

    if (at < health->broker_count && health->brokers[at].id == id)
        return &health->brokers[at];
    if (!ARRAY_RESERVE(health->brokers, health->broker_capacity, health->broker_count + 1)) {
        health->report.is_incomplete = true;
        return NULL;
    }
    memmove(&health->brokers[at + 1], &health->brokers[at],
            (health->broker_count++ - at) * sizeof *health->brokers);
    health->brokers[at] = (struct judged_broker){.id = id, .presence = presence};
    health->live_count += presence != BROKER_IS_DOWN;
    health->report.counts[CHECK_BROKER_DOWN] += presence == BROKER_IS_DOWN;
    health->report.counts[CHECK_BROKER_SILENT] += presence == BROKER_IS_SILENT;
    return &health->brokers[at];
}

static struct disk_facts facts_of_reported_dir(const struct describe_log_dirs_response *response, int32_t at)
{
    const struct describe_log_dirs_response_result *dir = &response->results[at];

    return (struct disk_facts){.has_failed = dir->error_code != KAFKA_NONE,
                               .is_stalled = dir->is_stalled,
                               .is_full = response->reports_health
                                              ? dir->is_full
                                              : disk_is_within_reserve(dir->total_bytes, dir->usable_bytes),
                               .total_bytes = dir->total_bytes,
                               .free_bytes = dir->usable_bytes,
                               .set_aside_bytes = dir->set_aside_bytes};
}

static void count_reported_problems(struct cluster_health *health, const struct judged_broker *broker)
{
    const struct describe_log_dirs_response *response = broker->health;
    struct health_report *report = &health->report;

    report->counts[CHECK_CLEANUP_PAUSED] += response->is_cleanup_paused;
    report->counts[CHECK_NOT_VOTING] += response->is_not_voting;
    report->is_incomplete |= response->backup_age_ms < 0;
    for (int32_t i = 0; i < response->store_problems_count; i++)
        health_report_add_named(report, response->store_problems[i].check);
    for (int32_t i = 0; i < response->node_problems_count; i++)
        health_report_add_named(report, response->node_problems[i].check);
    for (int32_t i = 0; i < response->results_count; i++) {
        const struct disk_facts disk = facts_of_reported_dir(response, i);

        health_report_add_disk(report, &disk);
    }
    for (int32_t i = 0; i < response->replica_problems_count; i++) {
        const struct describe_log_dirs_response_problem *from = &response->replica_problems[i];

        if (ARRAY_RESERVE(health->problems, health->problem_capacity, health->problem_count + 1))
            health->problems[health->problem_count++] = (struct replica_problem){
                health_check_named(from->check), from->topic, from->partition_index, broker->id};
        else
            report->is_incomplete = true;
    }
}

void cluster_health_add_broker(struct cluster_health *health, int32_t id, enum broker_presence presence,
                               const struct describe_log_dirs_response *response)
{
    struct judged_broker *broker = note_judged_broker(health, id, presence);

    if (broker == NULL || (presence == BROKER_IS_DOWN && response == NULL))
        return;
    if (response != NULL && response->error_code == KAFKA_NONE) {
        broker->health = response;
        count_reported_problems(health, broker);
    }
    health->has_unchecked_broker |= broker->health == NULL || !broker->health->reports_health;
}

void cluster_health_end_brokers(struct cluster_health *health)
{
    health_report_add_replicas(&health->report, health->problems, health->problem_count);
    health->report.is_incomplete |= health->has_unchecked_broker;
}

struct str broker_health_detail(const struct describe_log_dirs_response *health, enum health_check check)
{
    for (int32_t i = 0; health != NULL && i < health->store_problems_count; i++)
        if (str_equal_text(health->store_problems[i].check, health_check_name(check)))
            return health->store_problems[i].detail;
    for (int32_t i = 0; health != NULL && i < health->node_problems_count; i++)
        if (str_equal_text(health->node_problems[i].check, health_check_name(check)))
            return health->node_problems[i].detail;
    return str_null();
}

void cluster_health_each_disk(const struct cluster_health *health, disk_problem_fn fn, void *arg)
{
    for (size_t i = 0; i < health->broker_count; i++) {
        const struct judged_broker *broker = &health->brokers[i];

        for (int32_t k = 0; broker->health != NULL && k < broker->health->results_count; k++) {
            const struct disk_facts disk = facts_of_reported_dir(broker->health, k);

            if (health_of_disk(&disk) != CHECK_PASSED)
                fn(arg, broker, &broker->health->results[k], health_of_disk(&disk));
            if (disk.set_aside_bytes > 0)
                fn(arg, broker, &broker->health->results[k], CHECK_SET_ASIDE);
        }
    }
}

/* ---- partitions ---- */

static const enum health_check check_of_problem[] = {[PARTITION_IS_HEALTHY] = CHECK_PASSED,
                                                     [PARTITION_IS_REASSIGNED] = CHECK_PASSED,
                                                     [PARTITION_IS_UNDER_REPLICATED] = CHECK_UNDER_REPLICATED,
                                                     [PARTITION_IS_UNDER_MIN_ISR] = CHECK_UNDER_MIN_ISR,
                                                     [PARTITION_HAS_NO_LEADER] = CHECK_NO_LEADER};

const char *partition_problem_name(enum partition_problem problem)
{
    return problem == PARTITION_IS_REASSIGNED ? "reassigned" : health_check_name(check_of_problem[problem]);
}

/* Replicas that a reassignment is adding do not count as missing from the ISR. */
static enum partition_problem judge_partition(const struct cluster_health *health,
                                              const struct judged_partition *partition)
{
    if (partition->leader < 0 || partition->is_log_missing ||
        health_leader_is_offline(health->problems, health->problem_count, partition->topic, partition->index,
                                 partition->leader))
        return PARTITION_HAS_NO_LEADER;
    if (partition->in_sync_count + partition->adding_count >= partition->replica_count)
        return partition->is_reassigned ? PARTITION_IS_REASSIGNED : PARTITION_IS_HEALTHY;
    return (int64_t)partition->in_sync_count < partition->min_in_sync ? PARTITION_IS_UNDER_MIN_ISR
                                                                      : PARTITION_IS_UNDER_REPLICATED;
}

void cluster_health_note_awaited(const struct cluster_health *health,
                                 const struct judged_partition *partition, struct health_report *report)
{
    bool is_any_down = false;

    if (partition->leader >= 0) /* at most its log is offline, which no election mends */
        return;
    for (size_t i = 0; i < partition->replica_count; i++) {
        const struct judged_broker *broker = cluster_health_broker(health, partition->replicas[i]);

        if (broker == NULL || broker->presence == BROKER_IS_DOWN) {
            health_report_await(report, partition->replicas[i]);
            is_any_down = true;
        }
    }
    /* A single node reports an offline log as a partition without a leader. */
    report->needs_election |= !is_any_down && health->live_count > 1;
}

void cluster_health_add_partition(struct cluster_health *health, struct judged_partition partition)
{
    for (size_t i = 0; i < partition.replica_count; i++) {
        struct judged_broker *broker = note_judged_broker(health, partition.replicas[i], BROKER_IS_DOWN);

        if (broker == NULL)
            continue;
        broker->all.replicas++;
        broker->all.leads += broker->id == partition.leader;
        broker->internal.replicas += partition.is_internal;
        broker->internal.leads += partition.is_internal && broker->id == partition.leader;
    }
    health->partition_count++;
    if (partition.needs_replicas && partition.replica_count == partition.adding_count + 1)
        health_report_add(&health->report, CHECK_SINGLE_REPLICA);
    partition.problem = judge_partition(health, &partition);
    if (partition.problem == PARTITION_IS_HEALTHY)
        return;
    health_report_add(&health->report, check_of_problem[partition.problem]);
    cluster_health_note_awaited(health, &partition, &health->report);
    if (ARRAY_RESERVE(health->troubled, health->troubled_capacity, health->troubled_count + 1))
        health->troubled[health->troubled_count++] = partition;
    else
        health->report.is_incomplete = true;
}

void cluster_health_free(struct cluster_health *health)
{
    free(health->troubled);
    free(health->problems);
    free(health->brokers);
}
