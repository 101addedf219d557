#include "broker/services/mirror/plan.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/mirror/fetch.h"
#include "broker/services/mirror/jobs.h"
#include "broker/services/mirror/notes.h"
#include "broker/services/mirror/source.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define RETRY_US                    100000
/* A broker of the source that has just started, or has missed a creation, knows no such topic for
 * a moment. */
#define MISSING_GRACE_US            2000000
/* Kafka's defaults. */
#define DEFAULT_DELETE_RETENTION_MS 86400000
#define DEFAULT_TIMESTAMP_AHEAD_MS  3600000

struct mirror_plan {
    struct mirror *mirror;
    struct hashmap *by_key; /* the tasks, by struct plan_key */
    bool is_outdated;       /* the tasks do not match the image */
    bool is_watching;
    const struct metadata_image *before; /* the previous image, only during mirror_plan_image */
    struct source_watcher watcher;
    struct mirror_jobs promotions;
};

struct plan_key {
    struct uuid topic_id;
    int32_t index;
};

static struct mirror_task *get_planned(const struct mirror_plan *plan, const struct uuid *topic_id,
                                       int32_t index)
{
    struct plan_key key = {*topic_id, index};

    return hashmap_get(plan->by_key, str_of_bytes(&key, sizeof key));
}

/* ---- this cluster's metadata ---- */

static bool is_task_wanted(const struct mirror_task *task)
{
    const struct mirror *mirror = task->mirror;
    const struct metadata_topic *topic = metadata_topic_find_by_id(mirror->image, &task->topic_id);
    struct mirror_setting setting;

    if (topic == NULL || topic->partitions[task->index]->leader != mirror->api->node_id)
        return false;
    setting = topic_mirror_setting(mirror->image, metadata_topic_name(topic));
    return mirror_stage_is_copy(setting.stage) && setting.stage >= task->stage &&
           setting.cluster_id.length == strlen(task->source_cluster_id) &&
           (setting.cluster_id.length == 0 || str_equal_text(setting.cluster_id, task->source_cluster_id)) &&
           uuid_equal(&setting.topic_id, &task->source_topic_id);
}

/* A busy task keeps its place, so that its successor cannot write to the log at the same time. */
static void retire_task(struct mirror_plan *plan, struct mirror_task *task)
{
    struct plan_key key = {task->topic_id, task->index};

    mirror_fetch_leave(task);
    task->is_retired = true;
    plan->is_outdated |= task->is_busy;
    if (task->is_busy)
        return;
    hashmap_remove(plan->by_key, str_of_bytes(&key, sizeof key));
    mirror_task_free(task);
}

static struct mirror_task *add_task(struct mirror_plan *plan, const struct metadata_topic *topic,
                                    int32_t index, const struct mirror_setting *setting)
{
    struct mirror_task *task = mirror_task_new(plan->mirror, topic, index, setting);
    struct plan_key key = {topic->id, index};

    if (task != NULL && hashmap_put(plan->by_key, str_of_bytes(&key, sizeof key), task) == PST_OK) {
        task->is_just_attached = plan->before != NULL &&
                                 metadata_is_standalone(plan->mirror->api->metadata) &&
                                 !topic_is_mirror_copy(plan->before, metadata_topic_name(topic));
        list_push_back(&plan->mirror->tasks, &task->link);
        return task;
    }
    if (task != NULL)
        mirror_task_free(task);
    plan->is_outdated = true;
    mirror_plan_after(plan->mirror, RETRY_US);
    return NULL;
}

static int64_t own_number(enum config_id which, const struct metadata_configs *own, int64_t otherwise)
{
    struct str value = config_own_value(which, own);
    int64_t number;

    return !str_is_null(value) && str_parse_i64(value, &number) ? number : otherwise;
}

/* The topic's own settings are the source's, so this broker's defaults do not count. */
static struct mirror_compaction compaction_of(const struct mirror *mirror, const struct metadata_topic *topic)
{
    const struct metadata_configs *own =
        metadata_configs_find(mirror->image, METADATA_RESOURCE_TOPIC, metadata_topic_name(topic));
    struct str policy = config_own_value(TOPIC_CLEANUP_POLICY, own);

    return (struct mirror_compaction){
        .is_on =
            !str_is_null(policy) && str_list_has(config_without_brackets(policy), STR_LITERAL("compact")),
        .delete_retention_ms = own_number(TOPIC_DELETE_RETENTION_MS, own, DEFAULT_DELETE_RETENTION_MS),
        .timestamp_ahead_max_ms =
            own_number(TOPIC_MESSAGE_TIMESTAMP_AFTER_MAX_MS, own, DEFAULT_TIMESTAMP_AHEAD_MS)};
}

static void plan_copy(struct mirror_plan *plan, const struct metadata_topic *topic)
{
    const struct mirror *mirror = plan->mirror;
    struct mirror_setting setting = topic_mirror_setting(mirror->image, metadata_topic_name(topic));
    struct mirror_compaction compaction = compaction_of(mirror, topic);

    for (int32_t i = 0; i < topic->partition_count && mirror_stage_is_copy(setting.stage); i++) {
        struct mirror_task *task = get_planned(plan, &topic->id, i);
        bool is_new = task == NULL;

        if (is_new && topic->partitions[i]->leader == mirror->api->node_id)
            task = add_task(plan, topic, i, &setting);
        if (task == NULL || task->is_retired)
            continue;
        if (task->stage != setting.stage)
            task->retry_us = 0;
        task->stage = setting.stage;
        task->compaction = compaction;
        mirror_note_load(task, is_new);
    }
}

static bool is_mirror_config(enum extra_config which)
{
    return which == EXTRA_TOPIC_MIRROR;
}

bool mirror_image_has_copy(const struct metadata_image *image)
{
    struct extra_entry entry;

    for (unsigned cursor = 0; extra_config_next_if(image, is_mirror_config, &cursor, &entry);) {
        struct str topic = extra_entry_owner(image, &entry);

        if (!str_is_null(topic) && topic_is_mirror_copy(image, topic))
            return true;
    }
    return false;
}

static void match_tasks_to_image(struct mirror_plan *plan)
{
    const struct metadata_image *image = plan->mirror->image;
    struct extra_entry entry;

    plan->is_outdated = false;
    LIST_FOR_EACH (link, &plan->mirror->tasks) {
        struct mirror_task *task = CONTAINER_OF(link, struct mirror_task, link);

        if (task->is_retired || !is_task_wanted(task))
            retire_task(plan, task);
    }
    for (unsigned cursor = 0; extra_config_next_if(image, is_mirror_config, &cursor, &entry);) {
        const struct metadata_topic *topic = metadata_topic_find_by_id(image, &entry.topic_id);

        if (topic != NULL)
            plan_copy(plan, topic);
    }
}

/* ---- the source's metadata ---- */

static void judge_missing_topic(struct mirror_task *task, int64_t now_us)
{
    struct mirror_source *source = task->mirror->source;

    if (task->missing_since_us == MIRROR_NEVER_US || source_problem(source) != NULL)
        task->missing_since_us = now_us;
    if (now_us - task->missing_since_us >= MISSING_GRACE_US) {
        mirror_task_stop(task, MIRROR_STOP_SOURCE_CHANGED, "the source no longer has the topic");
        return;
    }
    mirror_task_wait(task, "the source does not know the topic");
    source_refresh(source, str_of(task->topic));
}

/* Returns NULL, and makes the task wait or stop, unless the source has the very topic of the copy. */
static const struct source_topic *find_original(struct mirror_task *task, int64_t now_us)
{
    struct mirror_source *source = task->mirror->source;
    const char *cluster_id = source_cluster_id(source);
    const struct source_topic *topic = source_find_topic(source, str_of(task->topic));

    if (cluster_id == NULL) {
        if (source_problem(source) != NULL)
            mirror_task_wait(task, "%s", source_problem(source));
    } else if (strcmp(cluster_id, task->source_cluster_id) != 0) {
        mirror_task_stop(
            task, MIRROR_STOP_SOURCE_CHANGED,
            "the topic is a copy from cluster %.40s, but penstock.mirror.source names cluster %.40s",
            task->source_cluster_id, cluster_id);
    } else if (topic == NULL) {
        if (task->stop == MIRROR_STOP_NONE)
            source_refresh(source, str_of(task->topic));
    } else if (topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        if (task->stop == MIRROR_STOP_NONE)
            judge_missing_topic(task, now_us);
    } else if (topic->error == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        mirror_task_wait(task, "the source hides the topic; allow the mirror's user READ on it");
    } else if (topic->error != KAFKA_NONE) {
        mirror_task_wait(task, "the source's metadata has the error %s", kafka_error_name(topic->error));
    } else if (!uuid_is_zero(&task->source_topic_id) && !uuid_equal(&topic->id, &task->source_topic_id)) {
        mirror_task_stop(task, MIRROR_STOP_SOURCE_CHANGED,
                         "the source's topic has another id, so it was deleted and created again");
    } else {
        task->missing_since_us = MIRROR_NEVER_US;
        return topic;
    }
    return NULL;
}

/* Returns false if the task has nobody to fetch from. */
static bool route_task(struct mirror_task *task, int64_t now_us)
{
    const struct source_topic *topic;

    if (task->stop != MIRROR_STOP_NONE && task->stop != MIRROR_STOP_SOURCE_CHANGED)
        return false;
    if (task->mirror->source == NULL) {
        mirror_task_wait(task, "broker %d leads the partition, but has no penstock.mirror.source",
                         task->mirror->api->node_id);
        return false;
    }
    topic = find_original(task, now_us);
    if (topic == NULL || (task->stop != MIRROR_STOP_NONE && uuid_is_zero(&task->source_topic_id)))
        return false;
    if (task->stop != MIRROR_STOP_NONE) { /* the metadata was wrong, or the broker had the wrong source */
        LOG_INFO("mirror.resumed", "topic=%s partition=%d", task->topic, task->index);
        task->stop = MIRROR_STOP_NONE;
        task->reason[0] = '\0';
    }
    if (task->index >= topic->partition_count) {
        mirror_task_wait(task, "the source's topic has no such partition");
    } else if (topic->partitions[task->index].leader < 0) {
        mirror_task_wait(task, "the partition has no leader at the source");
        source_refresh(task->mirror->source, topic->name);
    } else if (mirror_fetch_from(task, topic->partitions[task->index].leader,
                                 topic->partitions[task->index].leader_epoch)) {
        return true;
    } else {
        mirror_task_wait(task, "the broker is out of memory");
    }
    return false;
}

/* ---- planning ---- */

/* A new leader epoch needs the step again, and the partition may get it after the image. The step waits
 * for the promotion's note, because an application may delete the topic as soon as it is promoted. */
static void promote_task(struct mirror_plan *plan, struct mirror_task *task, int64_t now_us)
{
    if (mirror_noted_promotion(plan->mirror->image, str_of(task->topic)).stage != MIRROR_STAGE_NONE &&
        mirror_task_cut(task, now_us) && mirror_note_has_cut(task)) {
        mirror_task_begin_promotion(
            task, mirror_shared_producers(plan->mirror, plan->mirror->image, &task->topic_id, task->index));
        mirror_jobs_add(&plan->promotions, task, NULL);
    }
    mirror_plan_after(plan->mirror, RETRY_US);
}

static void run_plan(struct mirror_plan *plan)
{
    struct mirror *mirror = plan->mirror;
    int64_t now_us = reactor_now_us(&mirror->reactor);

    if (plan->is_outdated)
        match_tasks_to_image(plan);
    LIST_FOR_EACH (link, &mirror->tasks) {
        struct mirror_task *task = CONTAINER_OF(link, struct mirror_task, link);

        if (task->is_retired)
            continue;
        if (task->stage == MIRROR_STAGE_PROMOTING || !route_task(task, now_us))
            mirror_fetch_leave(task);
        if (task->stage == MIRROR_STAGE_PROMOTING)
            promote_task(plan, task, now_us);
    }
    mirror_jobs_start(&plan->promotions);
    mirror_notes_store(mirror);
}

static void run_due_plan(struct timer *timer)
{
    run_plan(CONTAINER_OF(timer, struct mirror, plan_timer)->plan);
}

static void plan_for_source(struct source_watcher *watcher)
{
    mirror_plan_after(CONTAINER_OF(watcher, struct mirror_plan, watcher)->mirror, 0);
}

void mirror_plan_image(struct mirror *mirror, const struct metadata_image *before)
{
    struct mirror_plan *plan = mirror->plan;

    if (mirror->source != NULL && !plan->is_watching)
        source_watch(mirror->source, &plan->watcher);
    plan->is_watching = true;
    plan->is_outdated = true;
    plan->before = before;
    run_plan(plan);
    plan->before = NULL;
}

enum pst_status mirror_plan_new(struct mirror *mirror)
{
    struct mirror_plan *plan = calloc(1, sizeof *plan);

    if (plan == NULL)
        return PST_NOMEM;
    mirror->plan = plan;
    plan->mirror = plan->promotions.mirror = mirror;
    plan->watcher.on_metadata = plan_for_source;
    timer_init(&mirror->plan_timer, run_due_plan);
    list_init(&plan->promotions.all);
    plan->by_key = hashmap_new();
    return plan->by_key == NULL ? PST_NOMEM : PST_OK;
}

void mirror_plan_stop(struct mirror *mirror)
{
    reactor_disarm(&mirror->reactor, &mirror->plan_timer);
    mirror_fetchers_stop(mirror);
    mirror->notes_due_us = 0; /* no later plan will store a stop that has waited for another write */
    if (mirror->image != NULL)
        mirror_notes_store(mirror);
}

void mirror_plan_clear(void *arg)
{
    struct mirror *mirror = arg;

    LIST_FOR_EACH (link, &mirror->tasks)
        retire_task(mirror->plan, CONTAINER_OF(link, struct mirror_task, link));
    mirror_fetchers_free(mirror);
}

void mirror_plan_free(struct mirror *mirror)
{
    if (mirror->plan != NULL)
        hashmap_free(mirror->plan->by_key);
    free(mirror->plan);
}
