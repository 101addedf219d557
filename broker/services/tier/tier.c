#include "broker/services/tier/tier_internal.h"

#include "broker/core/metadata/metadata.h"
#include "broker/services/tier/remote/chunk_cache.h"
#include "broker/services/tier/remote/remote_fetch.h"
#include "broker/services/tier/remote/remote_time.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define ROUND_THREADS             4
#define DEFAULT_UPLOAD_THREADS    10
#define UPLOAD_THREADS_MAX        64
#define TICKS_PER_BACKUP_INTERVAL 4

static int64_t stored_generation(struct metadata *metadata)
{
    const struct metadata_image *image = metadata_acquire(metadata);
    const struct metadata_configs *configs =
        metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
    int64_t generation = TIER_FIRST_GENERATION;

    (void)str_parse_i64(metadata_config_get(configs, STR_LITERAL(TIER_GENERATION_CONFIG)), &generation);
    metadata_release(image);
    return clamp_i64(generation, TIER_FIRST_GENERATION, INT32_MAX);
}

static int64_t tier_interval_us(const struct broker_options *options)
{
    int64_t ms = min_i64(options->remote_log_manager_task_interval_ms, INT32_MAX);

    if (options->tier_backup)
        ms = min_i64(ms, options->tier_backup_interval_ms / TICKS_PER_BACKUP_INTERVAL);
    return ms * 1000;
}

static unsigned upload_thread_count(const struct broker_options *options)
{
    int64_t wanted = OPTION_NOW(options, remote_log_manager_copier_thread_pool_size);

    return wanted < 1 ? DEFAULT_UPLOAD_THREADS : (unsigned)min_i64(wanted, UPLOAD_THREADS_MAX);
}

enum pst_status tier_new(const struct tier_settings *settings, struct tier **ret)
{
    struct tier *tier = calloc(1, sizeof *tier);
    enum pst_status status;

    if (tier == NULL)
        return PST_NOMEM;
    tier->env = *settings;
    tier->generation = stored_generation(settings->metadata);
    tier->interval_us = tier_interval_us(settings->options);
    pthread_mutex_init(&tier->lock, NULL);
    list_init(&tier->putting);
    status = workers_new("tier", ROUND_THREADS, &tier->rounds);
    if (status == PST_OK)
        status = workers_new("upload", upload_thread_count(settings->options), &tier->uploads);
    if (status == PST_OK)
        *ret = tier;
    else
        tier_free(tier);
    return status;
}

static bool queue_round_for_readers(struct remote_log *remote)
{
    return tier_queue_round(CONTAINER_OF(remote, struct tier_task, remote));
}

/* A new partition does not know its epoch yet. */
static int32_t stored_leader_epoch(struct metadata *metadata, const struct partition *partition)
{
    const struct metadata_image *image = metadata_acquire(metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &partition->topic_id);
    int32_t epoch = INT32_MAX;

    if (topic != NULL && partition->index < topic->partition_count)
        epoch = topic->partitions[partition->index]->leader_epoch;
    metadata_release(image);
    return epoch;
}

static const struct remote_source tier_source = {
    .fetch = remote_fetch,
    .skip_expired = remote_skip_expired,
    .find_time = remote_find_time,
    .find_max_time = remote_find_max_time,
    .find_object = remote_log_find,
    .fetch_tail = tier_fetch_tail,
    .release = remote_log_free,
};

bool tier_attach(struct tier *tier, struct partition *partition)
{
    struct tier_key prefix = tier_partition_prefix(tier->env.cluster_id, partition_topic(partition),
                                                   &partition->topic_id, partition->index);
    struct tier_task *task = calloc(1, sizeof *task);

    if (task == NULL || !remote_log_init(&task->remote, prefix.text)) {
        free(task);
        return false;
    }
    task->remote.cache = tier->env.cache;
    task->remote.wake_writer = queue_round_for_readers;
    task->tier = tier;
    task->partition = partition;
    task->round = (struct worker_job){.run = tier_run_round, .ordering_key = (uintptr_t)task};
    task->listed_epoch = -1;
    task->opened_epoch = stored_leader_epoch(tier->env.metadata, partition);
    tier_begin_watching(task);
    partition->remote_source = &tier_source;
    partition->remote = &task->remote;
    return true;
}

void tier_note_election(struct partition *partition)
{
    struct tier_task *task = tier_task_of(partition);

    if (task->is_in_use)
        (void)tier_queue_round(task);
}

int64_t tier_tick(struct tier *tier)
{
    unsigned wanted = upload_thread_count(tier->env.options);

    if (wanted != workers_thread_count(tier->uploads) && workers_resize(tier->uploads, wanted) != PST_OK)
        LOG_ERROR("workers.threads", "pool=upload wanted=%u", wanted);
    tier->has_ticked = true;
    tier_submit_pause(tier);
    chunk_cache_tick(tier->env.cache);
    tier->oldest_failed_us = tier_watch_all(tier);
    return tier_now_us() + tier->interval_us;
}

void tier_stop(struct tier *tier)
{
    if (tier == NULL)
        return;
    pthread_mutex_lock(&tier->lock);
    tier->is_stopping = true;
    pthread_mutex_unlock(&tier->lock);
    store_cancel(tier->env.store);
    workers_close(tier->uploads);
    workers_close(tier->rounds);
}

void tier_free(struct tier *tier)
{
    if (tier == NULL)
        return;
    workers_free(tier->uploads);
    workers_free(tier->rounds);
    pthread_mutex_destroy(&tier->lock);
    free(tier);
}

void tier_status(struct tier *tier, struct tier_status *ret)
{
    int64_t failed_us = tier->oldest_failed_us;

    for (int work = 0; work < TIER_OUTSIDE_WORKS; work++)
        failed_us = tier_earlier_failure(failed_us, tier->outside_failed_us[work]);
    *ret = (struct tier_status){0};
    if (failed_us == 0)
        return;
    ret->failing_ms = max_i64(1, (tier_now_us() - failed_us) / 1000);
    pthread_mutex_lock(&tier->lock);
    memcpy(ret->error, tier->error, sizeof ret->error);
    pthread_mutex_unlock(&tier->lock);
}

struct store *tier_store(const struct tier *tier)
{
    return tier->env.store;
}

struct chunk_cache *tier_cache(const struct tier *tier)
{
    return tier->env.cache;
}

const char *tier_cluster_id(const struct tier *tier)
{
    return tier->env.cluster_id;
}

int64_t tier_generation(const struct tier *tier)
{
    return tier->generation;
}

bool tier_is_rehearsal(const struct tier *tier)
{
    return tier->env.is_rehearsal;
}
