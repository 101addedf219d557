#include "broker/core/metadata/queue_guard.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "common/text/properties.h"
#include "protocol/ops/queue/rules.h"

/* Returns "The queue NAME <reason>: penstock queues <verb> NAME<arguments>". */
static const char *word_queue_refusal(struct arena *arena, struct str queue, const char *reason,
                                      const char *verb, const char *arguments)
{
    const char *text = arena_printf(arena, "The queue %.*s %s: penstock queues %s %.*s%s", STR_FORMAT(queue),
                                    reason, verb, STR_FORMAT(queue), arguments);

    return text != NULL ? text : "The change would damage a queue; see penstock queues --help";
}

/* Returns QUEUE_TOPIC_COUNT unless the topic is part of a queue in service. */
static enum queue_topic find_guarded_part(const struct metadata_image *image, struct str topic)
{
    enum queue_topic which = QUEUE_JOBS;

    while (which < QUEUE_TOPIC_COUNT && !topic_is_of_queue(image, topic, which))
        which++;
    return which < QUEUE_TOPIC_COUNT && queue_is_in_service(image, queue_name_of_topic(topic))
               ? which
               : QUEUE_TOPIC_COUNT;
}

/* ---- settings ---- */

enum guarded_parts {
    OF_JOBS = 1 << QUEUE_JOBS,
    OF_DELAYED = 1 << QUEUE_DELAYED,
    OF_DEAD = 1 << QUEUE_DEAD,
    OF_GROUP = 1 << QUEUE_TOPIC_COUNT,
    OF_TOPICS = OF_JOBS | OF_DELAYED | OF_DEAD,
};

/* A setting that needs one of the first five values cannot be deleted either. */
enum needed_value {
    NEEDS_QUEUE_NAME,
    NEEDS_DEAD_TOPIC,
    NEEDS_TRUE,
    NEEDS_EARLIEST,
    NEEDS_STATE,
    NEEDS_NOTHING_SET,
    NEEDS_NO_COMPACTION,
    NEEDS_RETENTION
};

#define NEEDS_THIS_SETTING "needs this setting as it is. To change the queue's rules, run", "set", " --help"

static const struct queue_setting_guard {
    unsigned parts;
    enum config_id id;
    enum needed_value needs;
    const char *reason, *verb, *arguments;
} queue_setting_guards[] = {
    {OF_TOPICS, TOPIC_QUEUE, NEEDS_QUEUE_NAME, "owns this topic. To remove the queue, run", "delete", ""},
    {OF_TOPICS, TOPIC_CLEANUP_POLICY, NEEDS_NO_COMPACTION,
     "would lose jobs by compaction. To delete finished jobs sooner, run", "set", " --finished-retention 1h"},
    {OF_JOBS, TOPIC_RETENTION_MS, NEEDS_RETENTION,
     "needs a retention of at least a minute. To delete its waiting jobs, run", "purge", ""},
    {OF_DEAD, TOPIC_RETENTION_MS, NEEDS_RETENTION,
     "needs a retention of at least a minute. To remove its dead letters, run", "discard", " --all"},
    {OF_JOBS, TOPIC_DELIVER_TO, NEEDS_NOTHING_SET, "has a delay topic of its own. To delay a job, run",
     "send", " BODY --delay 5m"},
    {OF_DELAYED, TOPIC_DELIVER_TO, NEEDS_QUEUE_NAME,
     "would lose its delayed jobs. To hold its jobs back, run", "pause", ""},
    {OF_DEAD, TOPIC_DEAD_LETTERS_ENABLE, NEEDS_TRUE, NEEDS_THIS_SETTING},
    {OF_GROUP, GROUP_QUEUE_STATE, NEEDS_STATE, "owns this group. To remove the queue, run", "delete", ""},
    {OF_GROUP, GROUP_DEAD_LETTERS_TOPIC, NEEDS_DEAD_TOPIC, NEEDS_THIS_SETTING},
    {OF_GROUP, GROUP_DEAD_LETTERS_COPY, NEEDS_TRUE, NEEDS_THIS_SETTING},
    {OF_GROUP, GROUP_SHARE_AUTO_OFFSET_RESET, NEEDS_EARLIEST,
     "would skip jobs. To delete its waiting jobs, run", "purge", ""},
};

static bool is_needed_value(enum needed_value needs, struct str queue, struct str value)
{
    int64_t number;
    bool is_on;

    switch (needs) {
    case NEEDS_QUEUE_NAME:
        return str_equal(value, queue);
    case NEEDS_DEAD_TOPIC:
        return queue_topic_is_named(queue, QUEUE_DEAD, value);
    case NEEDS_TRUE:
        return config_parse_bool(value, &is_on) && is_on;
    case NEEDS_EARLIEST:
        return str_equal_text(value, "earliest");
    case NEEDS_STATE:
        return str_equal_text(value, "ready") || str_equal_text(value, "incomplete");
    case NEEDS_NOTHING_SET:
        return value.length == 0;
    case NEEDS_NO_COMPACTION:
        return !str_list_has(config_without_brackets(value), STR_LITERAL("compact"));
    default:
        return !str_parse_i64(value, &number) || number < 0 || number >= QUEUE_RETENTION_MS_MIN;
    }
}

/* The last one counts. */
static const struct metadata_config_change *
find_guarded_change(const struct metadata_altered_resource *resource, enum config_id id)
{
    for (int32_t i = resource->change_count; i-- > 0;)
        if (str_equal_text(resource->changes[i].name, config_rows[id].name))
            return &resource->changes[i];
    return NULL;
}

/* AlterConfigs resets the settings that it does not name, except for those that tie a topic to its queue. */
static bool breaks_setting_guard(const struct metadata_altered_resource *resource,
                                 const struct queue_setting_guard *guard, struct str queue)
{
    const struct metadata_config_change *change = find_guarded_change(resource, guard->id);

    if (change == NULL)
        return resource->replace && guard->parts == OF_GROUP;
    if (change->op == METADATA_CONFIG_DELETE || change->op == METADATA_CONFIG_SUBTRACT)
        return guard->needs < NEEDS_NOTHING_SET;
    return !is_needed_value(guard->needs, queue, properties_trim(change->value));
}

/* Before `penstock queues delete` deletes anything, it asks whether it could clear the group's settings. */
static bool is_check_of_deletion(const struct metadata_altered_resource *resource, bool is_check)
{
    const struct metadata_config_change *state = find_guarded_change(resource, GROUP_QUEUE_STATE);

    return is_check && state != NULL && state->op == METADATA_CONFIG_DELETE;
}

/* Kafka's tools know only Kafka's limit, and would report a change that has no effect. */
static bool sets_replaced_attempts(const struct metadata_image *image,
                                   const struct metadata_altered_resource *group)
{
    const struct metadata_config_change *limit = find_guarded_change(group, GROUP_SHARE_DELIVERY_COUNT_LIMIT);

    return limit != NULL && limit->op == METADATA_CONFIG_SET &&
           find_guarded_change(group, GROUP_SHARE_MAX_ATTEMPTS) == NULL &&
           extra_config_number(image, EXTRA_GROUP_SHARE_MAX_ATTEMPTS, group->name) > 0;
}

const char *queue_guard_settings(const struct metadata_image *image,
                                 const struct metadata_altered_resource *resource, bool is_check,
                                 struct arena *arena)
{
    bool is_group = resource->type == METADATA_RESOURCE_GROUP;
    struct str queue = is_group ? resource->name : queue_name_of_topic(resource->name);
    unsigned part;

    if (!queue_is_ready(image, queue) || is_check_of_deletion(resource, is_check))
        return NULL;
    if (is_group && sets_replaced_attempts(image, resource))
        return word_queue_refusal(arena, queue,
                                  "has a limit of attempts that replaces this setting. To change it, run",
                                  "set", " --max-attempts N");
    part = is_group ? OF_GROUP : (1u << find_guarded_part(image, resource->name)) & OF_TOPICS;
    for (size_t i = 0; i < sizeof queue_setting_guards / sizeof queue_setting_guards[0]; i++) {
        const struct queue_setting_guard *guard = &queue_setting_guards[i];

        if ((guard->parts & part) != 0 && breaks_setting_guard(resource, guard, queue))
            return word_queue_refusal(arena, queue, guard->reason, guard->verb, guard->arguments);
    }
    return NULL;
}

/* ---- deletions ---- */

#define DELETES_WAITING_JOBS "To delete its waiting and delayed jobs, run"

const char *queue_guard_topic_deletion(const struct metadata_image *image, struct str topic,
                                       struct arena *arena)
{
    enum queue_topic which = find_guarded_part(image, topic);
    struct str queue = queue_name_of_topic(topic);

    if (which == QUEUE_DEAD)
        return word_queue_refusal(arena, queue,
                                  "would stop without this topic. To remove its dead letters, run", "discard",
                                  " --all");
    if (which == QUEUE_DELAYED)
        return word_queue_refusal(arena, queue, "would stop without this topic. " DELETES_WAITING_JOBS,
                                  "purge", "");
    return NULL;
}

bool queue_guard_holds_jobs(const struct metadata_image *image, struct str topic)
{
    enum queue_topic which = find_guarded_part(image, topic);

    return which < QUEUE_TOPIC_COUNT && part_list[which].holds_jobs;
}

const struct metadata_topic *queue_guard_progress(const struct metadata_image *image, enum part_type type,
                                                  struct str group)
{
    char room[PART_NAME_BYTES];

    FOR_EACH_PART (part, OWNER_QUEUE) {
        struct str queue = part_owner_name(part->id, group);

        if (image != NULL && part->type == type && queue_is_in_service(image, queue))
            return metadata_topic_find(image, part_name_in(part->topic, queue, room, sizeof room));
    }
    return NULL;
}

const char *queue_guard_progress_refusal(struct str group, struct arena *arena)
{
    return word_queue_refusal(
        arena, group,
        "keeps its progress in this group, and would repeat its finished jobs. `penstock "
        "queues delete` removes the whole queue. " DELETES_WAITING_JOBS,
        "purge", "");
}
