#include "broker/server/replica_dirs.h"

#include "broker/log/manager/log_manager.h"
#include "broker/partition/leader_eligibility.h"
#include "broker/partition/registry.h"
#include "broker/reconfig/option_rules.h"
#include "broker/server/health.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <strings.h>

#define DIRECTORIES_SINCE   17       /* metadata.version 3.7-IV2 */
#define FULL_AFTER_ERROR_US 10000000 /* how long a directory counts as full after a write found no space */
#define COPIES_AT_ONCE      64u

struct dirs_pass {
    struct replica_dirs *dirs;
    const struct metadata_image *image;
    bool checks_all; /* otherwise only the replicas that have or had a fault */
    bool is_clustered;
    const struct log_dir *full[LOG_DIRS_MAX];
    unsigned full_count;
    struct metadata_directory_assignment with_gaps[COPIES_AT_ONCE];
    unsigned gaps_count;
};

static void find_full_dirs(struct dirs_pass *pass)
{
    struct replica_dirs *dirs = pass->dirs;
    int64_t now_us = clock_monotonic_us(dirs->env->clock);

    for (unsigned i = 0; i < log_manager_dir_count(dirs->env->logs); i++) {
        struct log_dir *dir = log_manager_dir(dirs->env->logs, i);

        if (log_dir_take_no_space(dir))
            dirs->full_until_us[i] = now_us + FULL_AFTER_ERROR_US;
        if (log_dir_is_full(dir) || log_dir_is_stalled(dir) || now_us < dirs->full_until_us[i])
            pass->full[pass->full_count++] = dir;
    }
}

static bool is_in_full_dir(const struct dirs_pass *pass, const struct log *log)
{
    for (unsigned i = 0; i < pass->full_count && log != NULL; i++) {
        if (pass->full[i] == log_dir_of(log))
            return true;
    }
    return false;
}

static bool accepts_loss(const struct dirs_pass *pass, const struct partition *partition,
                         const struct metadata_partition *known)
{
    const struct metadata_configs *configs =
        metadata_configs_find(pass->image, METADATA_RESOURCE_TOPIC, partition_topic(partition));
    struct str unclean = configs == NULL
                             ? str_null()
                             : metadata_config_get(configs, STR_LITERAL("unclean.leader.election.enable"));

    if (unclean.length != 4 || strncasecmp(unclean.at, "true", 4) != 0)
        return false;
    for (int32_t i = 0; i < known->replica_count; i++) {
        const struct metadata_broker *broker = metadata_broker_find(pass->image, known->replicas[i]);

        if (broker != NULL && !broker->fenced && broker->id != pass->dirs->env->node_id &&
            replica_mark_of(known, broker->id) == MARK_NONE)
            return false;
    }
    return true;
}

static void log_mark(const struct partition *partition, enum replica_mark mark,
                     const struct replica_condition *condition)
{
    if (mark == MARK_NONE)
        LOG_INFO("partition.electable", "topic=%s partition=%d", partition->topic, partition->index);
    else if (mark == MARK_UNAVAILABLE)
        LOG_WARN("partition.withdrawn",
                 "topic=%s partition=%d reason=\"%s\" effect=\"another replica becomes the leader\"",
                 partition->topic, partition->index,
                 condition->is_unopened ? "its log cannot be opened"
                 : condition->is_full   ? "its log directory is full or stalled"
                                        : "its log is damaged");
    else
        LOG_WARN("partition.withdrawn",
                 "topic=%s partition=%d reason=\"records may be missing from its log\" effect=\"it cannot "
                 "become the leader until it has caught up with another replica\" help=\"if the partition "
                 "stays without a leader, see Disk problems in the guide clusters.md\"",
                 partition->topic, partition->index);
}

/* Returns the mark that the replica should have in the metadata. Also clears a data loss that has been
 * repaired, and notes a log that must be copied again. */
static enum replica_mark choose_mark(struct dirs_pass *pass, struct partition *partition,
                                     const struct metadata_partition *known)
{
    int32_t node_id = pass->dirs->env->node_id;
    unsigned faults = atomic_load(&partition->faults);
    enum replica_mark before = replica_mark_of(known, node_id), mark;
    struct replica_condition condition = {.is_unopened = partition_log(partition) == NULL,
                                          .is_full = is_in_full_dir(pass, partition_log(partition)),
                                          /* a stalled follower leaves the ISR at once, like a damaged one */
                                          .is_damaged = (faults & PARTITION_DAMAGED) != 0 ||
                                                        partition_is_stalled(partition)};

    if ((faults & (PARTITION_INCOMPLETE | PARTITION_HAS_GAPS)) != 0) {
        condition.loss = (faults & PARTITION_HAS_GAPS) != 0 ? MARK_GAPS : MARK_INCOMPLETE;
        partition->has_left_isr |=
            before == MARK_INCOMPLETE && !metadata_ids_have(known->isr, known->isr_count, node_id);
        condition.has_left_isr = partition->has_left_isr;
        condition.accepts_loss = accepts_loss(pass, partition, known);
        if (replica_loss_is_over(known, node_id, &condition)) {
            atomic_fetch_and(&partition->faults, PARTITION_DAMAGED);
            partition->has_left_isr = false;
            condition.loss = MARK_NONE;
        }
    }
    mark = replica_mark_wanted(known, node_id, &condition);
    atomic_store(&partition->is_withdrawn, before != MARK_NONE);
    if (mark != before && pass->dirs->last_error == KAFKA_NONE)
        log_mark(partition, mark, &condition);
    if (mark == MARK_GAPS && before == MARK_GAPS && known->leader != METADATA_NO_LEADER &&
        known->leader != node_id && !condition.is_unopened && pass->gaps_count < COPIES_AT_ONCE)
        pass->with_gaps[pass->gaps_count++] = (struct metadata_directory_assignment){
            .topic_id = partition->topic_id, .partition = partition->index};
    return mark;
}

static bool needs_check(const struct dirs_pass *pass, const struct partition *partition)
{
    const struct log *log = partition_log(partition);

    return pass->checks_all || log == NULL || atomic_load(&partition->faults) != 0 ||
           partition_is_withdrawn(partition) || is_in_full_dir(pass, log);
}

static void check_replica_dir(struct partition *partition, void *arg)
{
    struct dirs_pass *pass = arg;
    struct replica_dirs *dirs = pass->dirs;
    const struct log *log = partition_log(partition);
    const struct metadata_topic *topic;
    const struct metadata_partition *known;
    struct uuid assigned, wanted;
    enum replica_mark mark;
    bool must_send;

    if (dirs->count == REPLICA_DIRS_BATCH || !needs_check(pass, partition))
        return;
    topic = metadata_topic_find_by_id(pass->image, &partition->topic_id);
    if (topic == NULL || partition->index >= topic->partition_count)
        return;
    known = topic->partitions[partition->index];
    if (!metadata_ids_have(known->replicas, known->replica_count, dirs->env->node_id))
        return;
    mark = pass->is_clustered ? choose_mark(pass, partition, known) : MARK_NONE;
    if (mark == MARK_NONE && log == NULL)
        return;
    assigned = metadata_replica_directory(known, dirs->env->node_id);
    wanted = mark == MARK_NONE ? log_dir_id(log_dir_of(log)) : replica_mark_id(mark);
    if (!uuid_equal(&assigned, &wanted)) {
        must_send = true;
        partition->needs_election = pass->is_clustered && mark == MARK_NONE;
    } else {
        /* The controllers try an election on each assignment, but they look at the previous directory. So
         * a leaderless partition needs the same assignment a second time. */
        must_send = mark == MARK_NONE && known->leader == METADATA_NO_LEADER &&
                    (partition->needs_election || dirs->last_error != KAFKA_NONE);
        partition->needs_election = false;
    }
    if (must_send)
        dirs->batch[dirs->count++] =
            (struct metadata_directory_assignment){partition->topic_id, partition->index, wanted};
}

static void report_dirs_settled(struct replica_dirs *dirs, const char *error)
{
    void (*settled)(void *arg, const char *error) = dirs->settled;

    dirs->settled = NULL;
    if (settled != NULL)
        settled(dirs->settled_arg, error);
}

static void run_dirs_pass(struct replica_dirs *dirs)
{
    const struct api_env *env = dirs->env;
    struct dirs_pass pass = {.dirs = dirs, .is_clustered = env->peers != NULL};

    if (dirs->is_in_flight || env->health->state == HEALTH_STOPPING)
        return;
    pass.checks_all = atomic_exchange(&dirs->is_due, false);
    if (pass.is_clustered)
        find_full_dirs(&pass);
    dirs->count = 0;
    pass.image = metadata_acquire(env->metadata);
    if (metadata_feature_level(pass.image, STR_LITERAL("metadata.version")) >= DIRECTORIES_SINCE)
        registry_each(env->registry, check_replica_dir, &pass);
    metadata_release(pass.image);
    for (unsigned i = 0; i < pass.gaps_count && dirs->settled == NULL; i++)
        dirs->copy_again(dirs, &pass.with_gaps[i].topic_id, pass.with_gaps[i].partition);
    dirs->is_in_flight = dirs->count > 0;
    if (dirs->is_in_flight) {
        metadata_assign_directories(env->metadata, dirs->batch, dirs->count, &dirs->op);
        return;
    }
    dirs->last_error = KAFKA_NONE;
    report_dirs_settled(dirs, NULL);
}

static void run_dirs_job(struct worker_job *job)
{
    struct replica_dirs *dirs = CONTAINER_OF(job, struct replica_dirs, job);

    atomic_store(&dirs->is_queued, false);
    run_dirs_pass(dirs);
}

static void queue_dirs_pass(struct replica_dirs *dirs)
{
    if (dirs->env->health->state != HEALTH_STOPPING && !atomic_exchange(&dirs->is_queued, true))
        workers_submit(dirs->env->control, &dirs->job);
}

/* Whatever the response says, the next pass checks the result in the image. */
static void dirs_assigned(struct metadata_op *op)
{
    struct replica_dirs *dirs = CONTAINER_OF(op, struct replica_dirs, op);
    bool has_more = atomic_exchange(&dirs->is_due, true) || dirs->count == REPLICA_DIRS_BATCH;

    dirs->is_in_flight = false;
    if (op->error != KAFKA_NONE && op->error != dirs->last_error)
        LOG_WARN("partition.place", "reason=\"%s\" effect=\"the broker tries again\"", op->error_text);
    dirs->last_error = op->error;
    if (op->error != KAFKA_NONE)
        report_dirs_settled(dirs, op->error_text != NULL ? op->error_text : kafka_error_text(op->error));
    else if (has_more || dirs->env->peers != NULL)
        queue_dirs_pass(dirs);
}

void replica_dirs_init(struct replica_dirs *dirs, const struct api_env *env)
{
    *dirs = (struct replica_dirs){.env = env, .job.run = run_dirs_job, .op.done = dirs_assigned};
}

void replica_dirs_changed(struct replica_dirs *dirs)
{
    atomic_store(&dirs->is_due, true);
    queue_dirs_pass(dirs);
}

void replica_dirs_settle(struct replica_dirs *dirs, void (*settled)(void *arg, const char *error), void *arg)
{
    dirs->settled = settled;
    dirs->settled_arg = arg;
    replica_dirs_changed(dirs);
}

void replica_dirs_tick(struct replica_dirs *dirs)
{
    if (dirs->env->peers != NULL || atomic_load(&dirs->is_due))
        queue_dirs_pass(dirs);
}
