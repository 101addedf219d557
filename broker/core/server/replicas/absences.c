#include "broker/core/server/replicas/absences.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/server/replicas/absence_file.h"
#include "common/array.h"
#include "common/compare.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* A snapshot does not say since when a broker is fenced. So the file must be newer than the snapshot from
 * which the next start reads the metadata, and is written again at this interval. */
#define ABSENCES_REFRESH_US 10000000

struct absences {
    const struct api_env *env;
    const struct file_ops *files;
    char path[PATH_MAX];
    struct worker_job job;
    _Atomic unsigned wanted;  /* calls of absences_tick that `job` has yet to serve */
    pthread_mutex_t lock;     /* only `job` replaces the list, so it reads the list without the lock */
    struct absence_list list; /* sorted */
    int64_t refresh_at_us;    /* this and the next two belong to `job` */
    int64_t heard_ms;         /* of the controller's last response before a refresh; wall clock */
    enum pst_status last_status;
};

/* Builds the next list. */
struct absence_pass {
    const struct absences *absences;
    const struct metadata_image *image;
    int64_t metadata_offset; /* up to which `image` is current */
    int64_t current_ms;      /* when it was; wall clock. 0: the commit bounds stay as they are */
    struct absence_list list;
    size_t capacity;
    bool has_new;
    bool has_failed;
};

/* ---- the list ---- */

static int compare_absence_entries(const void *a, const void *b)
{
    const struct absence_entry *left = a, *right = b;

    if (left->partition != right->partition)
        return compare_i64(left->partition, right->partition);
    if (left->broker_id != right->broker_id)
        return compare_i64(left->broker_id, right->broker_id);
    return memcmp(&left->topic_id, &right->topic_id, sizeof left->topic_id);
}

/* Returns NULL if the list has no entry with the ids of `key`. */
static const struct absence_entry *find_absence(const struct absence_list *list,
                                                const struct absence_entry *key)
{
    return list->count == 0 ? NULL
                            : bsearch(key, list->at, list->count, sizeof *key, compare_absence_entries);
}

static void add_absence(struct absence_pass *pass, const struct absence_entry *entry)
{
    if (ARRAY_RESERVE(pass->list.at, pass->capacity, pass->list.count + 1))
        pass->list.at[pass->list.count++] = *entry;
    else
        pass->has_failed = true;
}

/* ---- taking notes ---- */

static bool is_current_state(const struct api_env *env, const struct uuid *topic_id,
                             const struct metadata_partition *known)
{
    const struct metadata_image *image = metadata_acquire(env->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, topic_id);
    bool is_current =
        topic != NULL && known->index < topic->partition_count && topic->partitions[known->index] == known;

    metadata_release(image);
    return is_current;
}

/* Returns false unless the log had all committed records while it was read. The checks come last, because the
 * replica may leave the ISR and give up records at any moment. */
static bool read_complete_log(const struct api_env *env, const struct uuid *topic_id,
                              const struct metadata_partition *known, struct replica_log *ret)
{
    struct partition *partition;
    bool is_complete;

    if (partition_table_find_by_id(env->partition_table, topic_id, known->index, &partition) != PST_OK)
        return false;
    is_complete = partition_leader_epoch(partition) == known->leader_epoch &&
                  partition_describe_log(partition, ret) &&
                  absence_may_note(known, env->node_id, atomic_load(&partition->faults) != 0) &&
                  is_current_state(env, topic_id, known);
    partition_unref(partition);
    return is_complete;
}

/* The first note stays if it can, because a power loss is least likely to take the oldest records. */
static void update_absence(struct absence_pass *pass, const struct metadata_topic *topic,
                           const struct metadata_partition *known, const struct metadata_broker *absent)
{
    struct absence_entry entry = {.topic_id = topic->id, .partition = known->index, .broker_id = absent->id};
    const struct absence_entry *old = find_absence(&pass->absences->list, &entry);
    struct replica_log log;

    if (read_complete_log(pass->absences->env, &topic->id, known, &log) &&
        (old == NULL || !absence_is_covered(&old->absence, absent, &log))) {
        entry.absence = absence_note(absent, pass->metadata_offset, &log);
        pass->has_new = true;
        add_absence(pass, &entry);
    } else if (old != NULL && absence_lasts(&old->absence, absent)) {
        entry.absence = old->absence;
        entry.absence.metadata_offset = pass->metadata_offset;
        add_absence(pass, &entry);
    }
}

static bool needs_commit_bound(const struct api_env *env, const struct absence_entry *entry)
{
    struct partition *partition;
    struct log_config config;
    bool is_needed;

    if (partition_table_find_by_id(env->partition_table, &entry->topic_id, entry->partition, &partition) !=
        PST_OK)
        return false;
    is_needed = !partition_is_stalled(partition) && partition_log_config(partition, &config) &&
                replica_history_needs_bound(&config);
    partition_unref(partition);
    return is_needed;
}

static void apply_commit_bound(const struct api_env *env, const struct absence_entry *entry)
{
    struct partition *partition;

    if (partition_table_find_by_id(env->partition_table, &entry->topic_id, entry->partition, &partition) !=
        PST_OK)
        return;
    partition_set_commit_bound(
        partition, (struct commit_bound){.offset = entry->absence.end_offset, .time_ms = entry->time_ms});
    partition_unref(partition);
}

static void update_commit_bound(struct absence_pass *pass, const struct metadata_topic *topic,
                                const struct metadata_partition *known)
{
    const struct api_env *env = pass->absences->env;
    struct absence_entry entry = {
        .topic_id = topic->id, .partition = known->index, .broker_id = env->node_id};
    const struct absence_entry *old = find_absence(&pass->absences->list, &entry);
    struct replica_log log;

    if (pass->current_ms > 0 && !needs_commit_bound(env, &entry))
        return;
    if (pass->current_ms > 0 && read_complete_log(env, &topic->id, known, &log)) {
        entry.absence.end_offset = log.end_offset;
        entry.time_ms = pass->current_ms;
        apply_commit_bound(env, &entry);
        add_absence(pass, &entry);
    } else if (old != NULL) {
        add_absence(pass, old);
    }
}

static bool update_absences_of(void *arg, const struct metadata_topic *topic)
{
    struct absence_pass *pass = arg;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *known = topic->partitions[i];

        if (known->replica_count == 1 ||
            !metadata_ids_have(known->replicas, known->replica_count, pass->absences->env->node_id))
            continue;
        for (int32_t k = 0; k < known->replica_count; k++) {
            const struct metadata_broker *other = metadata_broker_find(pass->image, known->replicas[k]);

            if (known->replicas[k] == pass->absences->env->node_id)
                update_commit_bound(pass, topic, known);
            else if (absence_has_begun(known, other))
                update_absence(pass, topic, known, other);
        }
    }
    return !pass->has_failed;
}

static bool has_fenced_broker(const struct metadata_image *image)
{
    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        if (metadata_broker_at(image, i)->fenced)
            return true;
    }
    return false;
}

/* Returns a time on the wall clock up to which all metadata has been applied, or 0. That is the time of the
 * previous refresh, because the controller's last response may have waited while this process was paused. */
static int64_t metadata_current_ms(struct absences *absences)
{
    int64_t before_ms = absences->heard_ms, now_ms = clock_wall_ms(absences->env->clock);
    struct quorum_state state = quorum_state_of(absences->env->metadata);

    if (state.lag_records > 0 || state.silence_us > ABSENCES_REFRESH_US / 2)
        return 0;
    absences->heard_ms = now_ms - state.silence_us / 1000;
    return before_ms;
}

/* Returns true if the list has a new note of an absence. */
static bool update_absences(struct absences *absences, bool is_refresh)
{
    struct absence_pass pass = {.absences = absences,
                                .metadata_offset = metadata_seen_offset(absences->env->metadata),
                                .current_ms = is_refresh ? metadata_current_ms(absences) : 0};

    pass.image = metadata_acquire(absences->env->metadata);
    pass.metadata_offset = max_i64(pass.metadata_offset, metadata_image_offset(pass.image));
    if (is_refresh || absences->list.count > 0 || has_fenced_broker(pass.image))
        metadata_topic_each(pass.image, update_absences_of, &pass);
    metadata_release(pass.image);
    if (pass.has_failed) {
        free(pass.list.at);
        return false;
    }
    if (pass.list.count > 0)
        qsort(pass.list.at, pass.list.count, sizeof *pass.list.at, compare_absence_entries);
    pthread_mutex_lock(&absences->lock);
    free(absences->list.at);
    absences->list = pass.list;
    pthread_mutex_unlock(&absences->lock);
    return pass.has_new;
}

/* ---- the file ---- */

static void warn_of_absence_file(const struct absences *absences, enum pst_status status)
{
    LOG_WARN("cluster.absences",
             "file=%s reason=\"%s\" effect=\"after an outage, partitions may wait for a broker that was "
             "already down\"",
             absences->path, pst_status_text(status));
}

static void save_absences(struct absences *absences)
{
    struct buf content;
    enum pst_status status;

    buf_init(&content, ABSENCE_FILE_BYTES_MAX);
    absence_file_encode(&absences->list, &content);
    status = content.status;
    if (status == PST_OK)
        status = file_replace(absences->files, absences->path, buf_view(&content));
    buf_free(&content);
    if (status != PST_OK && status != absences->last_status)
        warn_of_absence_file(absences, status);
    absences->last_status = status;
}

static void load_absences(struct absences *absences)
{
    char *content;
    size_t length;
    enum pst_status status = file_read_all(absences->path, ABSENCE_FILE_BYTES_MAX, &content, &length);

    if (status == PST_OK) {
        status = absence_file_parse(str_of_bytes(content, length), &absences->list);
        free(content);
    }
    if (status != PST_OK && status != PST_NOT_FOUND)
        warn_of_absence_file(absences, status);
    for (size_t i = 0; i < absences->list.count; i++) {
        if (absences->list.at[i].broker_id == absences->env->node_id)
            apply_commit_bound(absences->env, &absences->list.at[i]);
    }
}

static void run_absences_job(struct worker_job *job)
{
    struct absences *absences = CONTAINER_OF(job, struct absences, job);
    unsigned served = atomic_load(&absences->wanted);
    size_t count_before = absences->list.count;
    int64_t now_us = clock_monotonic_us(absences->env->clock);
    bool is_refresh = now_us >= absences->refresh_at_us;

    if (is_refresh)
        absences->refresh_at_us = now_us + ABSENCES_REFRESH_US;
    if (update_absences(absences, is_refresh) || absences->list.count != count_before ||
        (is_refresh && count_before > 0))
        save_absences(absences);
    if (atomic_fetch_sub(&absences->wanted, served) != served)
        workers_submit(absences->env->syncers, job);
}

/* ---- the interface ---- */

void absences_tick(struct absences *absences)
{
    if (atomic_fetch_add(&absences->wanted, 1) == 0)
        workers_submit(absences->env->syncers, &absences->job);
}

static void absences_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    (void)image;
    if (delta->broker_count > 0)
        absences_tick(arg);
}

enum pst_status absences_open(const struct api_env *env, const struct file_ops *files, const char *dir,
                              struct absences **ret)
{
    struct absences *absences = calloc(1, sizeof *absences);
    enum pst_status status;

    if (absences == NULL)
        return PST_NOMEM;
    absences->env = env;
    absences->files = files;
    absences->job.run = run_absences_job;
    snprintf(absences->path, sizeof absences->path, "%s/" METADATA_DIR_NAME "/" ABSENCE_FILE, dir);
    pthread_mutex_init(&absences->lock, NULL);
    load_absences(absences);
    status = metadata_subscribe(env->metadata, absences_follow, absences);
    if (status == PST_OK)
        *ret = absences;
    else
        absences_free(absences);
    return status;
}

void absences_free(struct absences *absences)
{
    if (absences == NULL)
        return;
    pthread_mutex_destroy(&absences->lock);
    free(absences->list.at);
    free(absences);
}

void absences_cover(struct absences *absences, const struct metadata_image *image,
                    const struct queried_partition *queried)
{
    const struct replica_report *own = replica_query_report(queried, absences->env->node_id);

    /* The absent replica may have what a damaged log lacks. */
    if (own == NULL || !replica_is_described(own) || own->log.is_damaged)
        return;
    pthread_mutex_lock(&absences->lock);
    for (int32_t i = 0; i < queried->partition->replica_count; i++) {
        struct replica_report *report = &queried->reports[i];
        const struct absence_entry key = {.topic_id = queried->topic->id,
                                          .partition = queried->partition->index,
                                          .broker_id = report->broker_id};
        const struct absence_entry *entry = find_absence(&absences->list, &key);

        report->is_covered =
            report != own && entry != NULL &&
            absence_is_covered(&entry->absence, metadata_broker_find(image, report->broker_id), &own->log);
    }
    pthread_mutex_unlock(&absences->lock);
}
