#include "broker/replica_dirs.h"

#include "broker/health.h"
#include "broker/log/log_manager.h"
#include "broker/topic/registry.h"
#include "common/logger.h"
#include "protocol/error_codes.h"

#define DIRECTORIES_SINCE 17 /* metadata.version 3.7-IV2 */

struct dirs_pass {
    struct replica_dirs *dirs;
    const struct metadata_image *image;
};

static void check_replica_dir(struct partition *partition, void *arg)
{
    struct dirs_pass *pass = arg;
    struct replica_dirs *dirs = pass->dirs;
    const struct log *log = partition_log(partition);
    const struct metadata_topic *topic;
    const struct metadata_partition *known;
    struct uuid assigned, wanted;

    if (dirs->count == REPLICA_DIRS_BATCH || log == NULL)
        return;
    topic = metadata_topic_find_by_id(pass->image, &partition->topic_id);
    if (topic == NULL || partition->index >= topic->partition_count)
        return;
    known = topic->partitions[partition->index];
    if (!metadata_ids_have(known->replicas, known->replica_count, dirs->env->node_id))
        return;
    assigned = metadata_replica_directory(known, dirs->env->node_id);
    wanted = log_dir_id(log_dir_of(log));
    if (!uuid_equal(&assigned, &wanted))
        dirs->batch[dirs->count++] =
            (struct metadata_directory_assignment){partition->topic_id, partition->index, wanted};
}

static void run_dirs_pass(struct replica_dirs *dirs)
{
    const struct api_env *env = dirs->env;
    struct dirs_pass pass = {.dirs = dirs};

    if (dirs->is_asking || env->health->state == HEALTH_STOPPING)
        return;
    atomic_store(&dirs->is_due, false);
    dirs->count = 0;
    pass.image = metadata_acquire(env->metadata);
    if (metadata_feature_level(pass.image, STR_LITERAL("metadata.version")) >= DIRECTORIES_SINCE)
        registry_each(env->registry, check_replica_dir, &pass);
    metadata_release(pass.image);
    dirs->is_asking = dirs->count > 0;
    if (dirs->is_asking)
        metadata_assign_directories(env->metadata, dirs->batch, dirs->count, &dirs->intent);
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
static void dirs_assigned(struct metadata_intent *intent)
{
    struct replica_dirs *dirs = CONTAINER_OF(intent, struct replica_dirs, intent);
    bool has_more = atomic_exchange(&dirs->is_due, true) || dirs->count == REPLICA_DIRS_BATCH;

    dirs->is_asking = false;
    if (intent->error != KAFKA_NONE && intent->error != dirs->last_error)
        LOG_WARN("partition.place", "reason=\"%s\" effect=\"the broker tries again\"", intent->error_text);
    dirs->last_error = intent->error;
    if (intent->error == KAFKA_NONE && has_more)
        queue_dirs_pass(dirs);
}

void replica_dirs_init(struct replica_dirs *dirs, const struct api_env *env)
{
    *dirs = (struct replica_dirs){.env = env, .job.run = run_dirs_job, .intent.done = dirs_assigned};
}

void replica_dirs_changed(struct replica_dirs *dirs)
{
    atomic_store(&dirs->is_due, true);
    queue_dirs_pass(dirs);
}

void replica_dirs_tick(struct replica_dirs *dirs)
{
    if (atomic_load(&dirs->is_due))
        queue_dirs_pass(dirs);
}
