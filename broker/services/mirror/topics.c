/* Each listing of the source's topics begins a pass, which a thread of its own works through in batches. A
 * pass only compares the two clusters, so any broker can continue after any failure.
 *
 * plan_topic gives each topic its first step in the pass:
 *
 *   CREATE  There is no local topic. Its creation leads to CLOSE.
 *   CLOSE   The local topic is empty. It gets the setting penstock.mirror, which leads to FOLLOW.
 *   FOLLOW  The topic is a copy, and gets the source's settings and partition count.
 *   NOTE    The topic is being promoted. The pass only notes the source's present settings, which a
 *           repeated command needs.
 *   NONE    The pass leaves the topic alone. refuse_plan leads here from any step. */
#include "broker/services/mirror/topics.h"

#include "broker/core/api/admin/config_entries.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/own_topics.h"
#include "broker/core/options/options.h"
#include "broker/services/mirror/ends.h"
#include "broker/services/mirror/notes.h"
#include "broker/services/mirror/settings.h"
#include "broker/services/mirror/topic_calls.h"
#include "common/array_length.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/text/regex.h"
#include "protocol/access/topic_name.h"
#include "protocol/message_array.h"
#include "protocol/ops/part_list.h"

#include "msg/describe_log_dirs.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define BATCH_TOPICS          200
#define BATCH_PARTITIONS      2000  /* a controller takes at most 10,000 records in one operation */
#define DESCRIBE_PER_TOPIC_US 10000 /* so the settings of 10,000 topics are compared every 100 seconds */
#define GROUP_SETTINGS_US     30000000
#define PASS_ARENA_BYTES      ((size_t)1 << 30)
#define PROBLEM_BYTES         700
#define SMALLEST_SEGMENT      STR_LITERAL("1048576") /* older releases of Kafka allow less */
#define ATTACH_HINT           "to continue it from the source, run penstock mirror attach %.*s"
#define HIDDEN_REASON                                                                                        \
    "the source's topic has got penstock.ttl.ms, which hides records from the mirror. Remove that setting "  \
    "and delete the topic here after saving the records that the source lacks, or promote it with --force"

/* The source's values in effect replace the defaults of this cluster, which could delete records sooner, free
 * their space later, or refuse what the source's producers send. The last four are only read. */
static const enum config_id described[] = {TOPIC_MAX_MESSAGE_BYTES,
                                           TOPIC_CLEANUP_POLICY,
                                           TOPIC_RETENTION_MS,
                                           TOPIC_RETENTION_BYTES,
                                           TOPIC_DELETE_RETENTION_MS,
                                           TOPIC_MIN_COMPACTION_LAG_MS,
                                           TOPIC_MAX_COMPACTION_LAG_MS,
                                           TOPIC_MIN_CLEANABLE_DIRTY_RATIO,
                                           TOPIC_MESSAGE_TIMESTAMP_TYPE,
                                           TOPIC_MESSAGE_TIMESTAMP_BEFORE_MAX_MS,
                                           TOPIC_MESSAGE_TIMESTAMP_AFTER_MAX_MS,
                                           TOPIC_SEGMENT_BYTES,
                                           TOPIC_SEGMENT_MS,
                                           TOPIC_FLUSH_MESSAGES,
                                           TOPIC_QUEUE,
                                           TOPIC_DELIVER_TO,
                                           TOPIC_TTL_MS,
                                           TOPIC_MIRROR};
#define DESCRIBED_COUNT ARRAY_LENGTH(described)
#define FOLLOWED_COUNT  (DESCRIBED_COUNT - 4)

/* What is remembered between passes about a topic of the source. Only the pass changes it. */
struct topic_note {
    char *problem; /* NULL if there is none. The lock guards this and the next six. */
    enum mirror_refusal refusal;
    char *delivers_to;  /* NULL unless the source's topic is a delay topic */
    char *attach_value; /* NULL unless the local topic may be attached */
    bool is_related;    /* one of the two topics was promoted as a copy of the other */
    bool is_missing;    /* the local topic must be created before it is attached */
    char *objection;    /* NULL, or why it may have records that the source lacks */
    uint64_t pass;
    int64_t described_us;
    bool was_copied_last;   /* the local topic is known to have been a copy more recently than the source's */
    struct uuid written_id; /* of a local topic in which records were found */
    char name[];
};

struct listed_topic {
    struct str name;
    struct uuid id;
    int16_t error;
    int32_t partition_count;
};

struct mirror_topics {
    struct source_watcher watcher;
    struct topic_batch model;
    struct regex *pattern; /* NULL for the default */
    _Atomic bool is_stopping;
    _Atomic bool wants_all;        /* a command has asked since the latest pass began */
    _Atomic bool wants_attachable; /* that command was attach */
    _Atomic int64_t compared_us;   /* listed_us of the last complete pass; 0 if there is none */

    struct workers *thread;
    uint64_t listing; /* the one that began the latest pass; the reactor's */

    /* the pass's, while is_busy */
    _Atomic bool is_busy;
    struct worker_job job;
    struct arena *arena;
    struct str cluster_id;
    struct listed_topic *listed;
    size_t listed_count;
    int64_t listed_us; /* the reactor's time before the source was asked */
    bool renews_all;
    bool renews_attachable;
    int64_t groups_due_us; /* when the groups' settings are read again */
    uint64_t pass;

    pthread_mutex_t lock; /* guards the rest, for which the pass needs no lock to read */
    struct hashmap *notes;
    char *problem; /* of all topics */
};

enum topic_step {
    STEP_NONE,
    STEP_CREATE,
    STEP_CLOSE,
    STEP_FOLLOW,
    STEP_NOTE,
};

/* One topic of a batch. */
struct topic_plan {
    const struct listed_topic *listed;
    struct topic_note *note;
    struct str name;
    struct str values[DESCRIBED_COUNT]; /* null if the source has no such setting */
    bool is_inherited[DESCRIBED_COUNT]; /* the value is a default of the source's brokers */
    enum topic_step step;
    struct uuid local_id;
    bool is_new; /* it became a copy in this batch */
    bool may_attach;
    bool is_related;
    bool is_watched; /* it was promoted from the source, where producers could still write */
    bool keeps_note; /* the source has not told enough to change it */
    struct topic_ends ends;
    const char *objection;
    enum mirror_refusal refusal;
    char problem[PROBLEM_BYTES];
};

/* ---- problems ---- */

static void refuse_plan(struct topic_plan *plan, const char *format, ...) PRINTF_LIKE(2, 3);
static void refuse_plan(struct topic_plan *plan, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(plan->problem, sizeof plan->problem, format, arguments);
    va_end(arguments);
    plan->step = STEP_NONE;
}

/* Returns true if the text has changed. An empty text is stored as NULL. */
static bool replace_noted_text(struct mirror_topics *topics, char **kept, struct str text)
{
    if (text.length == 0 ? *kept == NULL : str_equal_text(text, *kept))
        return false;
    pthread_mutex_lock(&topics->lock);
    free(*kept);
    *kept = text.length == 0 ? NULL : str_dup(text);
    pthread_mutex_unlock(&topics->lock);
    return true;
}

static void note_general_problem(struct mirror_topics *topics, const char *problem)
{
    if (replace_noted_text(topics, &topics->problem, str_of(problem)) && problem[0] != '\0')
        LOG_WARN("mirror.topics_problem", "reason=\"%s\"", problem);
}

static struct str copying_value(const struct mirror_topics *topics, const struct listed_topic *listed,
                                char room[MIRROR_SETTING_BYTES_MAX])
{
    return mirror_setting_format(
        &(struct mirror_setting){MIRROR_STAGE_COPYING, topics->cluster_id, listed->id}, room);
}

static struct str described_value(const struct topic_plan *plan, enum config_id which)
{
    for (size_t i = 0; i < DESCRIBED_COUNT; i++) {
        if (described[i] == which)
            return plan->values[i];
    }
    return str_null();
}

static void note_plan(struct mirror_topics *topics, const struct topic_plan *plan)
{
    char room[MIRROR_SETTING_BYTES_MAX];

    pthread_mutex_lock(&topics->lock);
    if (topics->renews_attachable)
        plan->note->is_related = plan->is_related && plan->objection == NULL;
    if (!plan->keeps_note)
        plan->note->refusal = plan->refusal;
    plan->note->is_missing = plan->ends.local == NULL;
    pthread_mutex_unlock(&topics->lock);
    if (topics->renews_attachable)
        replace_noted_text(topics, &plan->note->objection, str_of(plan->objection));
    replace_noted_text(topics, &plan->note->attach_value,
                       plan->may_attach ? copying_value(topics, plan->listed, room) : str_null());
    replace_noted_text(topics, &plan->note->delivers_to, described_value(plan, TOPIC_DELIVER_TO));
    if (!plan->keeps_note && replace_noted_text(topics, &plan->note->problem, str_of(plan->problem)) &&
        plan->problem[0] != '\0')
        LOG_WARN("mirror.topic_problem", "topic=%.*s reason=\"%s\"", STR_FORMAT(plan->name), plan->problem);
}

static void free_topic_note(struct topic_note *note)
{
    free(note->problem);
    free(note->delivers_to);
    free(note->objection);
    free(note->attach_value);
    free(note);
}

/* Returns NULL if memory runs out. */
static struct topic_note *find_topic_note(struct mirror_topics *topics, struct str name)
{
    struct topic_note *note = hashmap_get(topics->notes, name);
    enum pst_status status;

    if (note != NULL || (note = calloc(1, sizeof *note + name.length + 1)) == NULL)
        return note;
    memcpy(note->name, name.at, name.length);
    pthread_mutex_lock(&topics->lock);
    status = hashmap_put(topics->notes, name, note);
    pthread_mutex_unlock(&topics->lock);
    if (status == PST_OK)
        return note;
    free(note);
    return NULL;
}

static void drop_old_topic_notes(struct mirror_topics *topics)
{
    struct topic_note **old = arena_array(topics->arena, hashmap_count(topics->notes), sizeof *old);
    size_t cursor = 0, count = 0;
    struct str name;
    void *note;

    while (old != NULL && hashmap_next(topics->notes, &cursor, &name, &note)) {
        if (((struct topic_note *)note)->pass != topics->pass)
            old[count++] = note;
    }
    pthread_mutex_lock(&topics->lock);
    for (size_t i = 0; i < count; i++)
        free_topic_note(hashmap_remove(topics->notes, str_of(old[i]->name)));
    pthread_mutex_unlock(&topics->lock);
}

void mirror_topics_each_problem(struct mirror_topics *topics,
                                void (*fn)(void *arg, struct str topic, enum mirror_refusal kind,
                                           const char *reason, const char *delivers_to),
                                void *arg)
{
    size_t cursor = 0;
    struct str name;
    void *value;

    pthread_mutex_lock(&topics->lock);
    if (topics->problem != NULL)
        fn(arg, str_null(), MIRROR_REFUSAL_PROBLEM, topics->problem, NULL);
    while (hashmap_next(topics->notes, &cursor, &name, &value)) {
        const struct topic_note *note = value;

        if (note->problem != NULL)
            fn(arg, name, note->refusal, note->problem, note->delivers_to);
    }
    pthread_mutex_unlock(&topics->lock);
}

int64_t mirror_topics_age_ms(const struct mirror_topics *topics)
{
    int64_t compared_us = topics->compared_us;

    return compared_us == 0 ? -1 : (reactor_now_us(topics->model.reactor) - compared_us + 999) / 1000;
}

void mirror_topics_refresh(struct mirror_topics *topics, bool for_attach)
{
    topics->wants_all = true;
    if (for_attach)
        topics->wants_attachable = true;
}

bool mirror_topics_list_attachable(struct mirror_topics *topics, struct arena *arena,
                                   struct describe_log_dirs_response *response)
{
    struct describe_log_dirs_response_mirror_attachable *row;
    struct str name;
    void *value;
    bool fits;

    pthread_mutex_lock(&topics->lock);
    row = response->mirror_attachable = arena_array(arena, hashmap_count(topics->notes), sizeof *row);
    fits = row != NULL;
    for (size_t cursor = 0; fits && hashmap_next(topics->notes, &cursor, &name, &value);) {
        const struct topic_note *note = value;

        if (note->attach_value == NULL)
            continue;
        *row = (struct describe_log_dirs_response_mirror_attachable){
            .name = str_of(arena_str_dup(arena, name)),
            .setting = str_of(arena_str_dup(arena, str_of(note->attach_value))),
            .is_related = note->is_related,
            .objection = str_of(note->objection == NULL ? "" : arena_str_dup(arena, str_of(note->objection))),
            .is_missing = note->is_missing};
        fits = !str_is_null(row->name) && !str_is_null(row->setting) && !str_is_null(row->objection);
        response->mirror_attachable_count++;
        row++;
    }
    pthread_mutex_unlock(&topics->lock);
    return fits;
}

/* ---- the source's settings ---- */

/* No producer waits for a copy, so it need not sync. Only for _schemas does flush.messages=1 say more: it
 * marks the topic as the built-in registry's. */
static bool is_taken_value(const struct topic_plan *plan, enum config_id which, struct str value)
{
    return which != TOPIC_FLUSH_MESSAGES ||
           (str_equal_text(plan->name, SCHEMAS_TOPIC) && str_equal_text(value, "1"));
}

static bool is_lower_number(struct str value, struct str other)
{
    int64_t number, other_number;

    return str_parse_i64(value, &number) && str_parse_i64(other, &other_number) && number < other_number;
}

static struct str nearest_valid_value(enum config_id which, struct str value)
{
    return which == TOPIC_SEGMENT_BYTES && is_lower_number(value, SMALLEST_SEGMENT) ? SMALLEST_SEGMENT
                                                                                    : value;
}

bool mirror_follows_setting(struct str name)
{
    for (size_t i = 0; i < FOLLOWED_COUNT; i++) {
        if (described[i] != TOPIC_FLUSH_MESSAGES && str_equal_text(name, config_rows[described[i]].name))
            return true;
    }
    return false;
}

static void read_described_topic(struct topic_plan *plan,
                                 const struct describe_configs_response_result *result)
{
    plan->problem[0] = '\0';
    if (result->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        refuse_plan(plan, "its settings cannot be read; at the source, give the mirror's user the permission "
                          "DescribeConfigs on the topic");
    else if (result->error_code != KAFKA_NONE)
        refuse_plan(plan, "its settings cannot be read at the source: %s",
                    kafka_error_text(result->error_code));
    for (int32_t k = 0; k < result->configs_count; k++) {
        for (size_t i = 0; i < DESCRIBED_COUNT; i++) {
            if (str_equal_text(result->configs[k].name, config_rows[described[i]].name) &&
                is_taken_value(plan, described[i], result->configs[k].value)) {
                plan->values[i] = nearest_valid_value(described[i], result->configs[k].value);
                plan->is_inherited[i] = result->configs[k].config_source != SOURCE_TOPIC;
            }
        }
    }
    if (result->error_code == KAFKA_NONE && (str_is_null(described_value(plan, TOPIC_MAX_MESSAGE_BYTES)) ||
                                             str_is_null(described_value(plan, TOPIC_CLEANUP_POLICY))))
        refuse_plan(plan, "the source does not report its cleanup.policy and max.message.bytes");
}

static bool describe_plans(struct topic_batch *batch, struct topic_plan *plans, unsigned count)
{
    struct describe_configs_request *body = arena_alloc_zero(batch->arena, sizeof *body);
    struct str *keys = arena_array(batch->arena, DESCRIBED_COUNT, sizeof *keys);
    const struct describe_configs_response *response;
    const char *fault;

    if (body == NULL || keys == NULL || !MESSAGE_ARRAY(batch->arena, body->resources, count))
        return false;
    for (size_t i = 0; i < DESCRIBED_COUNT; i++)
        keys[i] = str_of(config_rows[described[i]].name);
    for (unsigned i = 0; i < count; i++)
        body->resources[i] = (struct describe_configs_request_resource){METADATA_RESOURCE_TOPIC,
                                                                        plans[i].name, keys, DESCRIBED_COUNT};
    if (!topic_batch_describe(batch, body, &response, &fault))
        return false;
    for (unsigned i = 0; i < count; i++) {
        refuse_plan(&plans[i], "its settings cannot be read at the source: %s",
                    fault != NULL ? fault : "the response lacks them");
        /* The results are usually in the order of the request. */
        for (int32_t k = 0; fault == NULL && k < response->results_count; k++) {
            const struct describe_configs_response_result *result =
                &response->results[((int32_t)i + k) % response->results_count];

            if (str_equal(result->resource_name, plans[i].name)) {
                read_described_topic(&plans[i], result);
                break;
            }
        }
    }
    return true;
}

/* Returns NULL unless the response has that very topic. */
static const struct metadata_response_topic *find_listed_topic(const struct metadata_response *response,
                                                               const struct listed_topic *listed)
{
    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct metadata_response_topic *topic = &response->topics[i];

        if (str_equal(topic->name, listed->name))
            return topic->error_code == KAFKA_NONE && uuid_equal(&topic->topic_id, &listed->id) ? topic
                                                                                                : NULL;
    }
    return NULL;
}

/* DescribeConfigs knows only names. If a topic was replaced after the listing, the new one's retention could
 * empty the copy of the old one. So the ids are read once more. */
static bool confirm_described_plans(const struct mirror_topics *topics, struct topic_batch *batch,
                                    struct topic_plan *plans, unsigned count,
                                    const struct metadata_response **ret_listing)
{
    struct metadata_request *body = arena_alloc_zero(batch->arena, sizeof *body);
    const struct metadata_response *response;
    const char *fault;

    if (body == NULL || !MESSAGE_ARRAY(batch->arena, body->topics, count))
        return false;
    body->allow_auto_topic_creation = false;
    for (unsigned i = 0; i < count; i++)
        body->topics[i].name = plans[i].name;
    if (!topic_batch_look_up(batch, body, &response, &fault))
        return false;
    *ret_listing = response;
    for (unsigned i = 0; i < count; i++) {
        if (fault == NULL && str_equal(response->cluster_id, topics->cluster_id))
            plans[i].ends.theirs = find_listed_topic(response, plans[i].listed);
        if (plans[i].problem[0] == '\0' && plans[i].ends.theirs == NULL)
            refuse_plan(&plans[i], "its settings cannot be read at the source: %s",
                        fault != NULL ? fault : "the topic has just been deleted or replaced");
    }
    return true;
}

/* ---- what a topic needs ---- */

static bool is_copy_of_listed(const struct mirror_topics *topics, struct mirror_setting setting,
                              const struct listed_topic *listed)
{
    return mirror_stage_is_copy(setting.stage) && str_equal(setting.cluster_id, topics->cluster_id) &&
           uuid_equal(&setting.topic_id, &listed->id);
}

static bool source_hides_records(const struct topic_plan *plan)
{
    int64_t ttl_ms;

    return str_parse_i64(described_value(plan, TOPIC_TTL_MS), &ttl_ms) && ttl_ms > 0;
}

/* Returns NULL, or why no topic of this kind has a copy. */
static const char *left_out_reason(const struct topic_plan *plan)
{
    struct str queue = described_value(plan, TOPIC_QUEUE);

    if (part_owner_of_topic(plan->name, queue, str_null()).kind == OWNER_QUEUE)
        return "it is part of a queue, and queues are not mirrored; finish its jobs at the source, and "
               "create the queue here";
    if (described_value(plan, TOPIC_DELIVER_TO).length > 0)
        return "it is a delay topic, and delay topics are not mirrored; its waiting records stay at the "
               "source";
    return queue.length > 0 ? "it has penstock.queue, and queues are not mirrored" : NULL;
}

static struct mirror_setting source_mirror_setting(const struct topic_plan *plan)
{
    struct mirror_setting theirs;

    mirror_setting_parse(described_value(plan, TOPIC_MIRROR), &theirs);
    return theirs;
}

static bool is_copied_from_here(const struct topic_batch *batch, const struct topic_plan *plan)
{
    struct mirror_setting theirs = source_mirror_setting(plan);

    return mirror_stage_is_copy(theirs.stage) &&
           str_equal_text(theirs.cluster_id, metadata_cluster_id(batch->api->metadata));
}

/* Returns NULL, or why the source's topic cannot have a copy. */
static const char *source_topic_fault(const struct topic_batch *batch, const struct topic_plan *plan)
{
    if (left_out_reason(plan) != NULL)
        return left_out_reason(plan);
    if (source_hides_records(plan))
        return "it has penstock.ttl.ms, which hides records and transaction markers from the mirror; remove "
               "that setting at the source, or leave the topic out of penstock.mirror.topics";
    if (is_copied_from_here(batch, plan))
        return "the source's topic is itself a copy from this cluster; promote it there first";
    return NULL;
}

/* Returns NULL, or why the local topic cannot become a copy. */
static const char *local_topic_fault(const struct metadata_image *image, const struct metadata_topic *local,
                                     const struct topic_plan *plan)
{
    if (extra_config_stored(image, EXTRA_TOPIC_QUEUE, plan->name).length > 0 ||
        extra_config_stored(image, EXTRA_TOPIC_DELIVER_TO, plan->name).length > 0)
        return "is part of a queue, or a delay topic";
    if (extra_topic_is_closed(image, plan->name))
        return "is being undeleted";
    return local->partition_count > plan->listed->partition_count ? "has more partitions than the source's"
                                                                  : NULL;
}

/* Returns NULL, or what this cluster itself writes to the topic. */
static const char *local_topic_use(const struct metadata_image *image, struct str name)
{
    struct extra_entry link;

    if (extra_config_number(image, EXTRA_TOPIC_DEAD_LETTERS_ENABLE, name) != 0)
        return "accepts dead letters";
    if (extra_config_stored(image, EXTRA_TOPIC_COPY_OF, name).length > 0)
        return "is a filtered topic";
    for (unsigned cursor = 0; extra_relay_link_next(image, &cursor, &link);) {
        if (link.which == EXTRA_TOPIC_DELIVER_TO && str_equal(link.value, name) &&
            !str_is_null(extra_entry_owner(image, &link)))
            return "is the target of a delay topic";
    }
    return NULL;
}

/* Only an operator makes a copy of a topic that may be in use. */
static bool plan_existing_topic(struct topic_batch *batch, const struct metadata_image *image,
                                const struct metadata_topic *local, bool was_promoted,
                                struct topic_plan *plan)
{
    bool has_records = uuid_equal(&plan->note->written_id, &local->id);
    const char *fault = NULL, *use;

    if (!has_records && !topic_batch_find_records(batch, local, &has_records, &fault))
        return false;
    if (fault != NULL) {
        refuse_plan(plan, "a topic of this name exists here, and may have records: %s", fault);
    } else if ((use = has_records ? "has records of its own" : local_topic_use(image, plan->name)) != NULL) {
        if (has_records)
            plan->note->written_id = local->id;
        plan->may_attach = true;
        refuse_plan(plan,
                    "a topic of this name %s here; " ATTACH_HINT
                    "; or save its records and delete it, or leave it out of penstock.mirror.topics",
                    use, STR_FORMAT(plan->name));
    } else if (was_promoted) {
        plan->may_attach = plan->is_related = true;
        refuse_plan(plan, "it was promoted and then deleted here, and a new topic has its name; " ATTACH_HINT,
                    STR_FORMAT(plan->name));
    } else {
        plan->step = STEP_CLOSE;
    }
    return true;
}

/* The tasks may already have skipped hidden batches, so the stop lasts. If a write fails, the
 * next pass repeats it. */
static bool stop_hidden_copy(struct topic_batch *batch, const struct metadata_image *image,
                             const struct metadata_topic *local)
{
    struct metadata_config *notes = arena_array(batch->arena, (size_t)local->partition_count, sizeof *notes);
    unsigned count = 0;
    const char *fault;

    for (int32_t i = 0; notes != NULL && i < local->partition_count && count < BATCH_PARTITIONS; i++)
        count += mirror_note_make_stop(image, &local->id, i, MIRROR_STOP_HIDDEN, HIDDEN_REASON, batch->arena,
                                       &notes[count]);
    return notes != NULL && topic_batch_store_extras(batch, notes, count, &fault);
}

static bool was_promoted_from(struct mirror_setting setting, struct str cluster_id,
                              const struct uuid *topic_id)
{
    return setting.stage == MIRROR_STAGE_PROMOTED && str_equal(setting.cluster_id, cluster_id) &&
           uuid_equal(&setting.topic_id, topic_id);
}

static bool was_promoted_from_here(const struct topic_batch *batch, const struct topic_plan *plan)
{
    return was_promoted_from(source_mirror_setting(plan), str_of(metadata_cluster_id(batch->api->metadata)),
                             &plan->ends.local->id);
}

static void plan_promoted_topic(const struct mirror_topics *topics, const struct topic_batch *batch,
                                const struct metadata_image *image, struct topic_plan *plan)
{
    bool is_same_source = str_equal(topic_mirror_setting(image, plan->name).cluster_id, topics->cluster_id);

    plan->keeps_note = plan->problem[0] != '\0';
    if (plan->keeps_note)
        return;
    plan->may_attach =
        source_topic_fault(batch, plan) == NULL && local_topic_fault(image, plan->ends.local, plan) == NULL;
    plan->note->was_copied_last &= !is_copied_from_here(batch, plan);
    plan->is_watched = is_same_source && !is_copied_from_here(batch, plan);
    if (plan->may_attach && !is_same_source)
        refuse_plan(plan, "the topic here was promoted from another source; " ATTACH_HINT,
                    STR_FORMAT(plan->name));
}

static bool plan_topic(const struct mirror_topics *topics, struct topic_batch *batch,
                       const struct metadata_image *image, struct topic_plan *plan)
{
    const struct metadata_topic *local = metadata_topic_find(image, plan->name);
    struct mirror_setting setting = topic_mirror_setting(image, plan->name);
    bool was_promoted =
        was_promoted_from(mirror_noted_promotion(image, plan->name), topics->cluster_id, &plan->listed->id);
    const char *fault;

    plan->ends.local = local;
    plan->is_related = local == NULL ? was_promoted
                                     : was_promoted_from(setting, topics->cluster_id, &plan->listed->id) ||
                                           was_promoted_from_here(batch, plan);
    if (setting.stage == MIRROR_STAGE_PROMOTED) {
        plan_promoted_topic(topics, batch, image, plan);
        return true;
    }
    if (plan->problem[0] != '\0')
        return true;
    if (setting.stage == MIRROR_STAGE_PROMOTING) {
        plan->step = is_copy_of_listed(topics, setting, plan->listed) ? STEP_NOTE : STEP_NONE;
        return true;
    }
    if (local != NULL)
        plan->local_id = local->id;
    if (is_copy_of_listed(topics, setting, plan->listed) && source_hides_records(plan) &&
        !stop_hidden_copy(batch, image, local))
        return false;
    if (setting.stage == MIRROR_STAGE_NONE && left_out_reason(plan) != NULL)
        plan->refusal = MIRROR_REFUSAL_LEFT_OUT;
    fault = source_topic_fault(batch, plan);
    plan->may_attach = fault == NULL && local == NULL && was_promoted;
    if (fault != NULL)
        refuse_plan(plan, "%s", fault);
    else if (plan->may_attach)
        refuse_plan(plan,
                    "it was promoted and then deleted here; to copy it again, run penstock "
                    "mirror attach %.*s",
                    STR_FORMAT(plan->name));
    else if (local == NULL)
        plan->step = STEP_CREATE;
    else if (setting.stage != MIRROR_STAGE_NONE)
        plan->step = is_copy_of_listed(topics, setting, plan->listed) ? STEP_FOLLOW : STEP_NONE;
    else if ((fault = local_topic_fault(image, local, plan)) != NULL)
        refuse_plan(plan,
                    "the topic of this name here %s; delete it after saving its records, or leave it out of "
                    "penstock.mirror.topics",
                    fault);
    else
        return plan_existing_topic(batch, image, local, was_promoted, plan);
    return true;
}

/* ---- records that only one side has ---- */

static bool lacks_promotion_order(const struct topic_batch *batch, const struct topic_plan *plan)
{
    return plan->is_watched && was_promoted_from_here(batch, plan) && !plan->note->was_copied_last;
}

/* After a restart, only the cuts tell which cluster was promoted later. A topic with tied cuts follows the
 * batch's other topics if those agree. A write to its source is reported in any case. */
static void recall_promotion_order(const struct topic_batch *batch, const struct metadata_image *image,
                                   struct topic_plan *plans, unsigned count)
{
    enum later_promotion later[BATCH_TOPICS] = {LATER_UNKNOWN};
    bool is_any_here = false, is_any_at_source = false;

    for (unsigned i = 0; i < count; i++) {
        if (lacks_promotion_order(batch, &plans[i]))
            later[i] = topic_ends_later_promotion(image, &plans[i].ends);
        is_any_here |= later[i] == LATER_HERE;
        is_any_at_source |= later[i] == LATER_AT_SOURCE;
    }
    for (unsigned i = 0; i < count; i++)
        plans[i].note->was_copied_last |=
            later[i] == LATER_HERE || (later[i] == LATER_TIED && is_any_here && !is_any_at_source);
}

static bool judge_planned_ends(const struct mirror_topics *topics, struct topic_batch *batch,
                               const struct metadata_image *image, struct topic_plan *plan)
{
    bool is_original =
        was_promoted_from(topic_mirror_setting(image, plan->name), topics->cluster_id, &plan->listed->id);
    bool has_returned = was_promoted_from_here(batch, plan);
    const char *late = NULL;

    if (plan->is_watched &&
        !topic_ends_find_late(batch, image, &plan->ends, !is_original && !has_returned, &late))
        return false;
    plan->keeps_note = plan->is_watched && late == NULL && !plan->ends.is_complete;
    if (late != NULL) {
        plan->refusal = MIRROR_REFUSAL_GROWN;
        refuse_plan(plan,
                    "%s; stop its producers, and save those records; or, if this cluster is the standby, run "
                    "penstock mirror attach %.*s",
                    late, STR_FORMAT(plan->name));
    } else if (lacks_promotion_order(batch, plan)) {
        refuse_plan(
            plan,
            "both clusters have promoted it, so it is not copied; if your clients use this cluster, remove "
            "penstock.mirror.source here; if it is the standby, run penstock mirror attach %.*s",
            STR_FORMAT(plan->name));
    }
    return !topics->renews_attachable || !plan->may_attach || !plan->is_related ||
           topic_ends_find_own(batch, image, &plan->ends, is_original, &plan->objection);
}

static bool compare_planned_ends(const struct mirror_topics *topics, struct topic_batch *batch,
                                 const struct metadata_image *image, const struct metadata_response *listing,
                                 struct topic_plan *plans, unsigned count)
{
    struct topic_ends *compared[BATCH_TOPICS] = {0};
    unsigned used = 0;
    bool goes_on;

    for (unsigned i = 0; i < count; i++) {
        bool is_offered = topics->renews_attachable && plans[i].may_attach && plans[i].ends.local != NULL;

        plans[i].ends.wants_cuts = (is_offered && was_promoted_from_here(batch, &plans[i])) ||
                                   lacks_promotion_order(batch, &plans[i]);
        if (plans[i].is_watched || is_offered)
            compared[used++] = &plans[i].ends;
    }
    goes_on = topic_ends_read(batch, listing, compared, used);
    if (goes_on)
        recall_promotion_order(batch, image, plans, count);
    for (unsigned i = 0; i < used && goes_on; i++)
        goes_on =
            judge_planned_ends(topics, batch, image, CONTAINER_OF(compared[i], struct topic_plan, ends));
    return goes_on;
}

/* ---- changes ---- */

static bool reserve_for_plans(struct topic_batch *batch, struct topic_plan *plans, unsigned count)
{
    unsigned needed = 0;
    const char *fault;

    for (unsigned i = 0; i < count; i++)
        needed += plans[i].step == STEP_CREATE || plans[i].step == STEP_CLOSE;
    if (!topic_batch_reserve(batch, needed, &fault))
        return false;
    for (unsigned i = 0; i < count && fault != NULL; i++) {
        if (plans[i].step == STEP_CREATE || plans[i].step == STEP_CLOSE)
            refuse_plan(&plans[i], "it cannot become a copy: %s", fault);
    }
    return true;
}

/* The key of penstock.mirror has the topic's id, so that setting can only follow the creation. Until then,
 * max.message.bytes=0 keeps every producer out. A promotion removes that value if it is still there. */
static bool create_planned_topics(struct topic_batch *batch, struct topic_plan *plans, unsigned count)
{
    struct metadata_new_topic *created = arena_array(batch->arena, count, sizeof *created);
    unsigned used = 0;

    for (unsigned i = 0; i < count; i++) {
        struct metadata_config *configs;

        if (plans[i].step != STEP_CREATE)
            continue;
        if (created == NULL || (configs = arena_array(batch->arena, FOLLOWED_COUNT, sizeof *configs)) == NULL)
            return false;
        created[used] =
            (struct metadata_new_topic){.name = plans[i].name,
                                        .partition_count = plans[i].listed->partition_count,
                                        .replication_factor = new_topic_replicas(batch->api->options),
                                        .configs = configs};
        for (size_t k = 0; k < FOLLOWED_COUNT; k++) {
            if (!str_is_null(plans[i].values[k]))
                configs[created[used].config_count++] = (struct metadata_config){
                    .name = str_of(config_rows[described[k]].name),
                    .value = described[k] == TOPIC_MAX_MESSAGE_BYTES ? STR_LITERAL("0") : plans[i].values[k]};
        }
        used++;
    }
    if (!topic_batch_create(batch, created, used))
        return false;
    for (unsigned i = 0; i < count; i++) {
        if (plans[i].step != STEP_CREATE)
            continue;
        plans[i].step = STEP_CLOSE;
        plans[i].local_id = created->id;
        if (created->error != KAFKA_NONE)
            refuse_plan(&plans[i], "it cannot be created here: %s", created->error_text);
        created++;
    }
    return true;
}

static bool close_planned_topics(const struct mirror_topics *topics, struct topic_batch *batch,
                                 struct topic_plan *plans, unsigned count)
{
    struct metadata_config *configs = arena_array(batch->arena, count, sizeof *configs);
    unsigned used = 0;
    const char *fault;

    for (unsigned i = 0; i < count; i++) {
        char *room;

        if (plans[i].step != STEP_CLOSE)
            continue;
        if (configs == NULL ||
            (room = arena_alloc(batch->arena, EXTRA_KEY_BYTES_MAX + MIRROR_SETTING_BYTES_MAX)) == NULL)
            return false;
        configs[used++] = (struct metadata_config){
            .name = extra_config_key(EXTRA_TOPIC_MIRROR, &plans[i].local_id, str_null(), room),
            .value = copying_value(topics, plans[i].listed, room + EXTRA_KEY_BYTES_MAX)};
    }
    if (!topic_batch_store_extras(batch, configs, used, &fault))
        return false;
    for (unsigned i = 0; i < count; i++) {
        if (plans[i].step != STEP_CLOSE)
            continue;
        plans[i].step = STEP_FOLLOW;
        plans[i].is_new = true;
        if (fault != NULL)
            refuse_plan(&plans[i], "it cannot become a copy: %s", fault);
        else
            LOG_INFO("mirror.topic_added", "topic=%.*s partitions=%d", STR_FORMAT(plans[i].name),
                     plans[i].listed->partition_count);
    }
    return true;
}

struct copy_changes {
    struct metadata_altered_resource altered[BATCH_TOPICS];
    struct topic_plan *altered_plans[BATCH_TOPICS];
    unsigned altered_count;
    struct metadata_more_partitions grown[BATCH_TOPICS];
    struct topic_plan *grown_plans[BATCH_TOPICS];
    unsigned grown_count;
    struct metadata_config_change settings[BATCH_TOPICS][FOLLOWED_COUNT];
};

/* An operator may give a copy smaller segments than the source's default, as for tiering or a small disk.
 * A value that came from the source is no such choice, and goes when the source gives it up. */
static bool keeps_own_value(const struct metadata_image *image, const struct topic_plan *plan, size_t index,
                            struct str own)
{
    bool is_of_segments = described[index] == TOPIC_SEGMENT_BYTES || described[index] == TOPIC_SEGMENT_MS;
    char item[EXTRA_VALUE_BYTES_MAX];
    struct str noted;

    if (!is_of_segments || !plan->is_inherited[index] || !is_lower_number(own, plan->values[index]))
        return str_equal(own, plan->values[index]);
    snprintf(item, sizeof item, "%s=%.*s", config_rows[described[index]].name, STR_FORMAT(own));
    noted = source_settings_own_names(image, plan->name);
    return str_is_null(noted) || !str_list_has(noted, str_of(item));
}

static void find_copy_changes(const struct metadata_image *image, struct topic_plan *plan,
                              struct copy_changes *changes)
{
    const struct metadata_topic *local = metadata_topic_find_by_id(image, &plan->local_id);
    const struct metadata_configs *own = metadata_configs_find(image, METADATA_RESOURCE_TOPIC, plan->name);
    struct metadata_config_change *settings = changes->settings[changes->altered_count];
    int32_t count = 0;

    if (local == NULL ||
        (!plan->is_new && topic_mirror_setting(image, plan->name).stage != MIRROR_STAGE_COPYING))
        return;
    for (size_t k = 0; k < FOLLOWED_COUNT; k++) {
        struct str name = str_of(config_rows[described[k]].name);

        if (!str_is_null(plan->values[k]) && !keeps_own_value(image, plan, k, metadata_config_get(own, name)))
            settings[count++] = (struct metadata_config_change){
                .name = name, .value = plan->values[k], .op = METADATA_CONFIG_SET};
    }
    if (count > 0) {
        changes->altered_plans[changes->altered_count] = plan;
        changes->altered[changes->altered_count++] = (struct metadata_altered_resource){
            .type = METADATA_RESOURCE_TOPIC, .name = plan->name, .changes = settings, .change_count = count};
    }
    if (local->partition_count < plan->listed->partition_count) {
        changes->grown_plans[changes->grown_count] = plan;
        changes->grown[changes->grown_count++] = (struct metadata_more_partitions){
            .name = plan->name, .partition_count = plan->listed->partition_count, .assignment_count = -1};
    }
}

static bool update_planned_copies(struct topic_batch *batch, struct topic_plan *plans, unsigned count)
{
    struct copy_changes *changes = arena_alloc(batch->arena, sizeof *changes);
    const struct metadata_image *image;

    if (changes == NULL)
        return false;
    changes->altered_count = changes->grown_count = 0;
    image = metadata_acquire(batch->api->metadata);
    for (unsigned i = 0; i < count; i++) {
        if (plans[i].step == STEP_FOLLOW)
            find_copy_changes(image, &plans[i], changes);
    }
    metadata_release(image);
    if (!topic_batch_alter(batch, changes->altered, changes->altered_count) ||
        !topic_batch_grow(batch, changes->grown, changes->grown_count))
        return false;
    for (unsigned i = 0; i < changes->altered_count; i++) {
        const struct metadata_altered_resource *altered = &changes->altered[i];

        if (altered->error != KAFKA_NONE)
            refuse_plan(changes->altered_plans[i], "the source's settings cannot be applied here: %s",
                        altered->error_text);
        for (int32_t k = 0;
             altered->error == KAFKA_NONE && !changes->altered_plans[i]->is_new && k < altered->change_count;
             k++)
            LOG_INFO("mirror.setting_changed", "topic=%.*s name=%.*s value=%.*s", STR_FORMAT(altered->name),
                     STR_FORMAT(altered->changes[k].name), STR_FORMAT(altered->changes[k].value));
    }
    for (unsigned i = 0; i < changes->grown_count; i++) {
        const struct metadata_more_partitions *grown = &changes->grown[i];

        if (grown->error != KAFKA_NONE)
            refuse_plan(changes->grown_plans[i],
                        "the source has %d partitions, which cannot be created here: %s",
                        grown->partition_count, grown->error_text);
    }
    return true;
}

static bool note_planned_settings(struct topic_batch *batch, const struct topic_plan *plans, unsigned count)
{
    struct str names[BATCH_TOPICS] = {{0}};
    const char *segments[BATCH_TOPICS] = {0};
    unsigned used = 0;

    for (unsigned i = 0; i < count; i++) {
        struct str bytes = described_value(&plans[i], TOPIC_SEGMENT_BYTES);
        struct str ms = described_value(&plans[i], TOPIC_SEGMENT_MS);

        if (plans[i].step != STEP_FOLLOW && plans[i].step != STEP_NOTE)
            continue;
        segments[used] = arena_printf(batch->arena, "segment.bytes=%.*s,segment.ms=%.*s", STR_FORMAT(bytes),
                                      STR_FORMAT(ms));
        if (segments[used] == NULL)
            return false;
        names[used++] = plans[i].name;
    }
    return source_settings_note_topics(batch, names, segments, used, mirror_follows_setting);
}

static bool note_group_settings(struct mirror_topics *topics)
{
    const struct metadata_image *image = metadata_acquire(topics->model.api->metadata);
    bool is_due = (topics->renews_all || topics->listed_us >= topics->groups_due_us) &&
                  image_has_mirror_copy(image),
         is_noted;
    struct topic_batch *batch = is_due ? topic_batch_new(&topics->model) : NULL;

    metadata_release(image);
    if (batch == NULL)
        return !is_due;
    is_noted = source_settings_note_groups(batch);
    topic_batch_release(batch);
    topics->groups_due_us = is_noted ? topics->listed_us + GROUP_SETTINGS_US : 0;
    return is_noted;
}

/* ---- a pass ---- */

static bool is_matching_topic(struct mirror_topics *topics, struct str name)
{
    return topics->pattern == NULL ? !str_starts_with(name, "__")
                                   : regex_match(topics->pattern, name) == PST_OK;
}

/* Returns the topic's note if the source's settings are needed now. */
static struct topic_note *select_listed_topic(struct mirror_topics *topics,
                                              const struct metadata_image *image,
                                              const struct listed_topic *listed, int64_t now_us)
{
    const struct metadata_topic *local = metadata_topic_find(image, listed->name);
    struct mirror_setting setting = topic_mirror_setting(image, listed->name);
    bool is_copy = is_copy_of_listed(topics, setting, listed), is_settled;
    struct topic_note *note;

    if ((!is_copy && !is_matching_topic(topics, listed->name)) ||
        (note = find_topic_note(topics, listed->name)) == NULL)
        return NULL;
    note->pass = topics->pass;
    note->was_copied_last |= mirror_stage_is_copy(setting.stage);
    /* The partitions' tasks report a copy whose source has gone or has been replaced. */
    if (listed->error != KAFKA_NONE || listed->partition_count == 0 ||
        (mirror_stage_is_copy(setting.stage) && !is_copy)) {
        replace_noted_text(topics, &note->problem, str_null());
        replace_noted_text(topics, &note->attach_value, str_null());
        return NULL;
    }
    if (is_copy)
        is_settled = note->problem == NULL && local->partition_count >= listed->partition_count;
    else
        is_settled = local != NULL &&
                     (setting.stage == MIRROR_STAGE_PROMOTED || uuid_equal(&note->written_id, &local->id));
    if (is_settled && !topics->renews_all && note->described_us != 0 &&
        now_us < note->described_us + DESCRIBE_PER_TOPIC_US * (int64_t)hashmap_count(topics->notes))
        return NULL;
    note->described_us = now_us;
    return note;
}

/* Fills `plans` with the next topics that need work, and returns their number. */
static unsigned select_topic_plans(struct mirror_topics *topics, struct topic_batch *batch, size_t *next,
                                   struct topic_plan *plans)
{
    const struct metadata_image *image = metadata_acquire(batch->api->metadata);
    int64_t now_us = clock_monotonic_us(batch->api->clock), partitions = 0;
    unsigned count = 0;

    for (; *next < topics->listed_count && count < BATCH_TOPICS && partitions < BATCH_PARTITIONS; ++*next) {
        const struct listed_topic *listed = &topics->listed[*next];
        struct topic_note *note = select_listed_topic(topics, image, listed, now_us);
        const char *name = note == NULL ? NULL : arena_str_dup(batch->arena, listed->name);

        if (name == NULL)
            continue;
        plans[count++] = (struct topic_plan){.listed = listed, .note = note, .name = str_of(name)};
        partitions += listed->partition_count;
    }
    metadata_release(image);
    return count;
}

static bool run_topic_batch(struct mirror_topics *topics, struct topic_batch *batch, size_t *next)
{
    struct topic_plan *plans = arena_alloc(batch->arena, BATCH_TOPICS * sizeof *plans);
    unsigned count = plans == NULL ? 0 : select_topic_plans(topics, batch, next, plans);
    const struct metadata_response *listing;
    const struct metadata_image *image;
    bool goes_on;

    if (count == 0)
        return plans != NULL;
    if (!describe_plans(batch, plans, count) ||
        !confirm_described_plans(topics, batch, plans, count, &listing))
        return false;
    image = metadata_acquire(batch->api->metadata);
    goes_on = metadata_is_first_active(batch->api->metadata, image);
    for (unsigned i = 0; i < count && goes_on; i++)
        goes_on = plan_topic(topics, batch, image, &plans[i]);
    goes_on = goes_on && compare_planned_ends(topics, batch, image, listing, plans, count);
    metadata_release(image);
    /* A creation can take seconds, in which an empty topic could get a record. So those are closed first. */
    if (!goes_on || !reserve_for_plans(batch, plans, count) ||
        !close_planned_topics(topics, batch, plans, count) || !create_planned_topics(batch, plans, count) ||
        !close_planned_topics(topics, batch, plans, count) || !update_planned_copies(batch, plans, count))
        return false;
    for (unsigned i = 0; i < count; i++)
        note_plan(topics, &plans[i]);
    return note_planned_settings(batch, plans, count);
}

/* Returns false if the pass has ended early. */
static bool run_topic_batches(struct mirror_topics *topics)
{
    bool goes_on = true;

    for (size_t next = 0; goes_on && next < topics->listed_count;) {
        struct topic_batch *batch = topic_batch_new(&topics->model);

        if (batch == NULL)
            return false;
        goes_on = run_topic_batch(topics, batch, &next);
        topic_batch_release(batch);
    }
    return goes_on && note_group_settings(topics);
}

/* The id becomes a part of penstock.mirror. */
static bool is_storable_cluster_id(struct str id)
{
    for (size_t i = 0; i < id.length; i++) {
        if ((unsigned char)id.at[i] < ' ')
            return false;
    }
    return id.length <= MIRROR_CLUSTER_ID_BYTES_MAX && !extra_value_has_reference(id);
}

static void run_topic_pass(struct worker_job *job)
{
    struct mirror_topics *topics = CONTAINER_OF(job, struct mirror_topics, job);
    struct metadata *md = topics->model.api->metadata;
    const struct metadata_image *image = metadata_acquire(md);
    bool is_chosen = metadata_is_first_active(md, image);
    int32_t older = metadata_is_standalone(md) ? -1 : broker_without_mirroring(image);
    char problem[PROBLEM_BYTES] = "";

    metadata_release(image);
    topics->pass++;
    if (is_chosen && older >= 0)
        snprintf(problem, sizeof problem,
                 "no copy is created while broker %d runs a release without mirroring; upgrade it, or "
                 "unregister it",
                 older);
    else if (is_chosen && !is_storable_cluster_id(topics->cluster_id))
        snprintf(
            problem, sizeof problem,
            "the source's cluster id cannot be stored: it is too long, or has a control character or ${");
    if (!is_chosen || problem[0] != '\0' || run_topic_batches(topics)) {
        drop_old_topic_notes(topics);
        topics->compared_us = is_chosen ? topics->listed_us : 0;
        note_general_problem(topics,
                             !is_chosen || problem[0] != '\0' || hashmap_count(topics->notes) > 0
                                 ? problem
                                 : "the source shows no topic that matches penstock.mirror.topics; it hides "
                                   "the topics on which the mirror's user has no permission");
    } else {
        /* The next pass would skip the topics that this one has begun, and count them as compared. */
        mirror_topics_refresh(topics, topics->renews_attachable);
    }
    arena_clear(topics->arena);
    topics->is_busy = false;
}

/* Returns false if memory runs out. */
static bool copy_source_listing(struct mirror_topics *topics, const struct mirror_source *source)
{
    const struct source_topic *topic;
    size_t cursor = 0, count = 0;

    topics->listed_us = reactor_now_us(topics->model.reactor);
    for (; (topic = source_next_topic(source, &cursor)) != NULL; count++)
        topics->listed_us = min_i64(topics->listed_us, topic->asked_us);
    topics->cluster_id = str_of(arena_str_dup(topics->arena, str_of(source_cluster_id(source))));
    topics->listed = arena_array(topics->arena, count, sizeof *topics->listed);
    topics->listed_count = 0;
    if (topics->listed == NULL || str_is_null(topics->cluster_id))
        return false;
    for (cursor = 0; (topic = source_next_topic(source, &cursor)) != NULL;) {
        struct str name = str_of(arena_str_dup(topics->arena, topic->name));

        if (str_is_null(name))
            return false;
        if (!topic->is_internal && !metadata_name_is_internal(name) &&
            topic->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            topics->listed[topics->listed_count++] =
                (struct listed_topic){name, topic->id, topic->error, topic->partition_count};
    }
    return true;
}

static void begin_topic_pass(struct source_watcher *watcher)
{
    struct mirror_topics *topics = CONTAINER_OF(watcher, struct mirror_topics, watcher);
    const struct mirror_source *source = topics->model.source;

    if (topics->is_busy || source_cluster_id(source) == NULL || source_listing(source) == topics->listing)
        return;
    topics->listing = source_listing(source);
    if (!copy_source_listing(topics, source)) {
        arena_clear(topics->arena);
        return;
    }
    topics->renews_all = atomic_exchange(&topics->wants_all, false);
    topics->renews_attachable = atomic_exchange(&topics->wants_attachable, false);
    topics->is_busy = true;
    workers_submit(topics->thread, &topics->job);
}

/* ---- the start and the stop ---- */

struct mirror_topics *mirror_topics_new(const struct api_env *api, struct reactor *reactor,
                                        struct mirror_source *source, const char *pattern)
{
    struct mirror_topics *topics = calloc(1, sizeof *topics);
    char error[REGEX_ERROR_BYTES];

    if (topics == NULL)
        return NULL;
    topics->watcher.on_metadata = begin_topic_pass;
    topics->job.run = run_topic_pass;
    topics->model = (struct topic_batch){
        .api = api, .reactor = reactor, .source = source, .is_stopping = &topics->is_stopping};
    pthread_mutex_init(&topics->lock, NULL);
    topics->notes = hashmap_new();
    topics->arena = arena_new(PASS_ARENA_BYTES);
    if (topics->notes == NULL || topics->arena == NULL ||
        (pattern[0] != '\0' && regex_new(str_of(pattern), &topics->pattern, error) != PST_OK) ||
        workers_new("mirror-topics", 1, &topics->thread) != PST_OK) {
        mirror_topics_free(topics);
        return NULL;
    }
    source_watch(source, &topics->watcher);
    return topics;
}

void mirror_topics_stop(struct mirror_topics *topics)
{
    if (topics == NULL)
        return;
    topics->is_stopping = true;
    workers_close(topics->thread);
}

void mirror_topics_free(struct mirror_topics *topics)
{
    size_t cursor = 0;
    struct str name;
    void *note;

    if (topics == NULL)
        return;
    workers_free(topics->thread);
    while (topics->notes != NULL && hashmap_next(topics->notes, &cursor, &name, &note))
        free_topic_note(note);
    hashmap_free(topics->notes);
    arena_free(topics->arena);
    regex_free(topics->pattern);
    free(topics->problem);
    pthread_mutex_destroy(&topics->lock);
    free(topics);
}
