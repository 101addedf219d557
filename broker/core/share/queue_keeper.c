#include "broker/core/share/queue_keeper.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/share/backlog.h"
#include "broker/core/share/state_call.h"
#include "broker/core/share/state_table.h"
#include "common/minmax.h"

#include <stdlib.h>

#define FIRST_ROUND_MS 30000 /* after the start, at the latest */
#define SHORT_ROUND_MS 1000  /* on a full disk, and between early rounds */
#define EARLY_ROUNDS   2     /* because step 3 stays one round behind */

/* It passes from a worker to the share thread, and back. */
struct keeper_round {
    struct shares *shares;
    struct workers *workers;
    struct worker_job job;
    unsigned resets;                    /* the keeper's count when the round began */
    bool is_early;                      /* it is only for the hurried partitions */
    const struct metadata_image *image; /* has the names of the items */
    _Atomic size_t open_checks;         /* one more while they are being submitted */
    struct backlog_call call;           /* each item has a reference to its partition */
};

/* ---- early rounds ---- */

void queue_keeper_hurry(struct shares *shares, const struct partition *source)
{
    const struct partition_key key = {source->topic_id, source->index};
    struct queue_keeper *keeper;

    if (shares == NULL)
        return;
    keeper = &shares->keeper;
    pthread_mutex_lock(&keeper->lock);
    if (keeper->hurried == NULL)
        keeper->hurried = hashmap_new();
    if (keeper->hurried != NULL && hashmap_put(keeper->hurried, partition_key_bytes(&key), keeper) == PST_OK)
        keeper->early_rounds = EARLY_ROUNDS;
    pthread_mutex_unlock(&keeper->lock);
}

void queue_keeper_note_start(struct shares *shares, struct str group, const struct partition_key *key,
                             int64_t start)
{
    const struct metadata_image *image = metadata_acquire(shares->settings.metadata);
    struct partition *source;

    if (topic_is_of_queue(image, group, QUEUE_JOBS) &&
        partition_table_find_by_id(shares->settings.partition_table, &key->topic_id, key->index, &source) ==
            PST_OK) {
        if (str_equal(group, partition_topic(source)) && start < partition_kept_from(source)) {
            partition_keep_from(source, start);
            queue_keeper_hurry(shares, source);
        }
        partition_unref(source);
    }
    metadata_release(image);
}

void queue_keeper_note_reset(struct shares *shares, struct str group, const struct partition_key *key)
{
    const struct metadata_image *image = metadata_acquire(shares->settings.metadata);

    if (topic_is_of_queue(image, group, QUEUE_JOBS)) {
        pthread_mutex_lock(&shares->keeper.lock);
        shares->keeper.resets++;
        pthread_mutex_unlock(&shares->keeper.lock);
        queue_keeper_note_start(shares, group, key, 0);
    }
    metadata_release(image);
}

static bool is_hurried(struct queue_keeper *keeper, const struct partition *source)
{
    const struct partition_key key = {source->topic_id, source->index};
    bool is_listed;

    pthread_mutex_lock(&keeper->lock);
    is_listed = keeper->hurried != NULL && hashmap_get(keeper->hurried, partition_key_bytes(&key)) != NULL;
    pthread_mutex_unlock(&keeper->lock);
    return is_listed;
}

/* No round may be running. Returns false, and forgets the hurried partitions, if no early round is left. */
static bool take_early_round(struct queue_keeper *keeper)
{
    bool is_left;

    pthread_mutex_lock(&keeper->lock);
    is_left = keeper->early_rounds > 0;
    if (is_left) {
        keeper->early_rounds--;
    } else {
        hashmap_free(keeper->hurried);
        keeper->hurried = NULL;
    }
    pthread_mutex_unlock(&keeper->lock);
    return is_left;
}

/* ---- all steps ---- */

static void end_keeper_round(struct keeper_round *round)
{
    struct queue_keeper *keeper = &round->shares->keeper;

    for (size_t i = 0; i < round->call.count; i++)
        partition_unref(round->call.items[i].source);
    free(round->call.items);
    metadata_release(round->image);
    free(round);
    atomic_store(&keeper->is_busy, false);
}

static bool is_keeper_stopping(const struct keeper_round *round)
{
    return atomic_load(&round->shares->is_stopping);
}

/* Returns the offset below which all records are older than `age_ms`. Returns 0 for a negative age, while the
 * cleanup is paused, and if the log cannot tell. */
static int64_t find_end_of_older(const struct keeper_round *round, struct partition *source,
                                 const struct log_config *config, int64_t age_ms)
{
    int64_t now_ms = clock_wall_ms(round->shares->settings.clock);
    struct log_offsets offsets;
    struct listed_offset found;
    enum pst_status status;

    if (age_ms < 0 || age_ms >= now_ms || config->cleanup_paused || !config->delete_expired ||
        partition_leader_offsets(source, &offsets) != PST_OK)
        return 0;
    status = partition_find_time(source, now_ms - age_ms, offsets.last_stable, &found);
    return status == PST_OK ? found.offset : status == PST_NOT_FOUND ? offsets.last_stable : 0;
}

static bool read_kept_log_config(const struct keeper_round *round, struct partition *source,
                                 struct log_config *ret)
{
    return !is_keeper_stopping(round) && partition_is_led(source) && !partition_is_stalled(source) &&
           partition_log_config(source, ret);
}

/* ---- step 3 ---- */

/* Also returns true if this broker has no copy of the partition. */
static bool sync_local_copy(const struct keeper_round *round, const struct metadata_topic *topic,
                            int32_t index)
{
    struct partition *copy;
    bool is_synced;

    if (partition_table_find_by_id(round->shares->settings.partition_table, &topic->id, index, &copy) !=
        PST_OK)
        return true;
    is_synced = !partition_is_stalled(copy) && partition_flush(copy) == PST_OK;
    /* A follower's failed disk must not stop retention, because the leader has the records too. */
    is_synced |= round->shares->settings.peers != NULL && !partition_is_led(copy);
    partition_unref(copy);
    return is_synced;
}

static bool sync_dead_letters_and_state(const struct keeper_round *round, const struct share_backlog *item)
{
    char room[QUEUE_TOPIC_BYTES + SHARE_KEY_EXTRA_BYTES];
    const struct metadata_topic *dead =
        metadata_topic_find(round->image, queue_topic_name(item->group, QUEUE_DEAD, room));
    const struct metadata_topic *states = metadata_topic_find(round->image, STR_LITERAL(SHARE_STATE_TOPIC));
    struct str key = share_key_format(item->group, &item->source->topic_id, item->source->index, room);

    for (int32_t i = 0; dead != NULL && i < dead->partition_count; i++)
        if (!sync_local_copy(round, dead, i))
            return false;
    return states != NULL &&
           sync_local_copy(round, states, coordinator_partition_among(key, states->partition_count));
}

/* After a reset, the round's offsets may be out of date. An early round then reads them again. */
static bool set_floor_unless_reset(const struct keeper_round *round, struct partition *source, int64_t floor)
{
    struct queue_keeper *keeper = &round->shares->keeper;
    bool is_current;

    pthread_mutex_lock(&keeper->lock);
    is_current = keeper->resets == round->resets;
    if (is_current)
        partition_keep_from(source, floor);
    pthread_mutex_unlock(&keeper->lock);
    if (!is_current)
        queue_keeper_hurry(round->shares, source);
    return is_current;
}

static void release_finished_jobs(const struct keeper_round *round, const struct share_backlog *item,
                                  int64_t finished_end)
{
    int64_t age_ms = extra_config_number(round->image, EXTRA_GROUP_QUEUE_FINISHED_MS, item->group);
    struct log_offsets offsets;
    struct log_config config;
    int64_t start;

    if (!read_kept_log_config(round, item->source, &config) || !partition_offsets(item->source, &offsets))
        return;
    if (finished_end > partition_kept_from(item->source) && !sync_dead_letters_and_state(round, item))
        return;
    /* The search may wait for the disk, so it comes before the last look for a reset. */
    start = finished_end <= offsets.start
                ? 0
                : min_i64(finished_end, find_end_of_older(round, item->source, &config, age_ms));
    /* After a failure, the next round tries again. */
    if (set_floor_unless_reset(round, item->source, finished_end) && start > offsets.start)
        (void)partition_raise_start(item->source, start, &start);
}

static void release_finished_in_round(struct worker_job *job)
{
    struct keeper_round *round = CONTAINER_OF(job, struct keeper_round, job);
    struct queue_keeper *keeper = &round->shares->keeper;
    struct hashmap *starts = round->is_early && keeper->starts != NULL ? keeper->starts : hashmap_new();

    for (size_t i = 0; i < round->call.count && starts != NULL; i++) {
        const struct share_backlog *item = &round->call.items[i];
        const struct partition_key key = {item->source->topic_id, item->source->index};
        const void *before =
            keeper->starts == NULL ? NULL : hashmap_get(keeper->starts, partition_key_bytes(&key));

        /* The broker whose failure has caused an election may have been the coordinator too. */
        if (item->error == KAFKA_COORDINATOR_NOT_AVAILABLE && is_hurried(keeper, item->source))
            queue_keeper_hurry(round->shares, item->source);
        if (item->error != KAFKA_NONE)
            continue;
        release_finished_jobs(round, item, min_i64(item->stored_start, (int64_t)(uintptr_t)before));
        if (item->stored_start > 0 &&
            hashmap_put(starts, partition_key_bytes(&key), (void *)(uintptr_t)item->stored_start) != PST_OK)
            break;
    }
    if (starts != keeper->starts)
        hashmap_free(keeper->starts);
    keeper->starts = starts;
    end_keeper_round(round);
}

/* ---- step 2 ---- */

struct start_check {
    struct share_state_call call;
    struct share_state_item state;
    struct keeper_round *round;
    struct share_backlog *item;
};

static void close_start_check(struct keeper_round *round)
{
    if (atomic_fetch_sub(&round->open_checks, 1) > 1)
        return;
    round->job = (struct worker_job){.run = release_finished_in_round};
    if (is_keeper_stopping(round))
        end_keeper_round(round);
    else
        workers_submit(round->workers, &round->job);
}

static void end_start_check(struct share_state_call *call)
{
    struct start_check *check = CONTAINER_OF(call, struct start_check, call);

    check->item->error = check->state.error;
    check->item->stored_start = clamp_i64(check->state.start_offset, 0, check->item->stored_start);
    close_start_check(check->round);
    free(check);
}

/* After a reset on another broker, a share partition that has stayed in memory has an outdated
 * start offset. There is one attempt, because the next round asks again. */
static void begin_start_check(struct keeper_round *round, struct share_backlog *item)
{
    struct start_check *check = malloc(sizeof *check);

    if (check == NULL) {
        item->error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        return;
    }
    *check =
        (struct start_check){.call = {.operation = SHARE_STATE_SUMMARIZE,
                                      .group_id = item->group,
                                      .items = &check->state,
                                      .item_count = 1,
                                      .done = end_start_check},
                             .state = {.topic_id = item->source->topic_id, .partition = item->source->index},
                             .round = round,
                             .item = item};
    round->open_checks++;
    share_state_submit(round->shares, &check->call);
}

static void continue_keeper_round(struct backlog_call *call)
{
    struct keeper_round *round = CONTAINER_OF(call, struct keeper_round, call);

    round->open_checks = 1;
    for (size_t i = 0; i < call->count && in_cluster(round->shares->settings.peers); i++)
        if (call->items[i].error == KAFKA_NONE && call->items[i].stored_start > 0)
            begin_start_check(round, &call->items[i]);
    close_start_check(round);
}

/* ---- step 1 ---- */

const struct metadata_topic *queue_keeper_next_topic(const struct metadata_image *image, unsigned *cursor)
{
    for (struct str name; queue_next(image, cursor, &name);)
        if (topic_is_of_queue(image, name, QUEUE_JOBS))
            return metadata_topic_find(image, name);
    return NULL;
}

/* The group of an incomplete queue may be reset, so all its jobs stay. */
static void list_kept_partitions(struct keeper_round *round, const struct metadata_topic *topic)
{
    struct str name = metadata_topic_name(topic);
    bool is_in_service = queue_is_in_service(round->image, name);
    bool may_give_up = queue_keeps_dead_letters(round->image, name);

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *source;
        struct log_config config;

        if (partition_table_find_by_id(round->shares->settings.partition_table, &topic->id, i, &source) !=
            PST_OK)
            continue;
        if (!is_in_service)
            partition_keep_from(source, 0);
        if (!is_in_service || (round->is_early && !is_hurried(&round->shares->keeper, source)) ||
            !read_kept_log_config(round, source, &config)) {
            partition_unref(source);
            continue;
        }
        round->call.items[round->call.count++] = (struct share_backlog){
            .group = name,
            .source = source,
            .overdue_end = may_give_up ? find_end_of_older(round, source, &config, config.retention_ms) : 0};
    }
}

static void begin_keeper_round(struct worker_job *job)
{
    struct keeper_round *round = CONTAINER_OF(job, struct keeper_round, job);
    const struct metadata_topic *topic;
    size_t count = 0;

    round->image = metadata_acquire(round->shares->settings.metadata);
    for (unsigned cursor = 0; (topic = queue_keeper_next_topic(round->image, &cursor)) != NULL;)
        count += (size_t)topic->partition_count;
    round->call.items = count == 0 ? NULL : calloc(count, sizeof *round->call.items);
    for (unsigned cursor = 0;
         round->call.items != NULL && (topic = queue_keeper_next_topic(round->image, &cursor)) != NULL;)
        list_kept_partitions(round, topic);
    if (round->call.count == 0)
        end_keeper_round(round);
    else
        share_backlog_submit(round->shares, &round->call);
}

static bool needs_disk_space(const struct log_manager *logs)
{
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++)
        if (log_dir_is_full(log_manager_dir(logs, i)) || log_dir_limit(log_manager_dir(logs, i))->is_reached)
            return true;
    return false;
}

void queue_keeper_tick(struct shares *shares, const struct log_manager *logs, struct workers *workers)
{
    struct keeper_round *round;
    int64_t now_ms, interval_ms;
    bool is_early;

    if (shares == NULL)
        return;
    now_ms = shares_time_ms(shares);
    interval_ms = shares->settings.options->log_retention_check_interval_ms;
    if (shares->keeper.next_round_ms == 0)
        shares->keeper.next_round_ms = now_ms + min_i64(interval_ms, FIRST_ROUND_MS);
    if (needs_disk_space(logs))
        shares->keeper.next_round_ms = min_i64(shares->keeper.next_round_ms, now_ms + SHORT_ROUND_MS);
    is_early = now_ms < shares->keeper.next_round_ms;
    if (atomic_load(&shares->keeper.is_busy) ||
        (is_early &&
         (now_ms < shares->keeper.last_round_ms + SHORT_ROUND_MS || !take_early_round(&shares->keeper))) ||
        (round = malloc(sizeof *round)) == NULL)
        return;
    *round = (struct keeper_round){.shares = shares,
                                   .workers = workers,
                                   .resets = shares->keeper.resets,
                                   .is_early = is_early,
                                   .job.run = begin_keeper_round,
                                   .call.done = continue_keeper_round};
    shares->keeper.last_round_ms = now_ms;
    if (!is_early)
        shares->keeper.next_round_ms = now_ms + interval_ms;
    atomic_store(&shares->keeper.is_busy, true);
    workers_submit(workers, &round->job);
}
