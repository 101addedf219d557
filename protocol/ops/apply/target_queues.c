/* Reads and changes queues, with protocol/ops/queue. */
#include "protocol/ops/apply/target.h"

#include "protocol/ops/queue/queue.h"

static struct queue_client queue_client_of(const struct apply_target *target)
{
    return (struct queue_client){target->sender, target->arena, target->timeout_ms};
}

static enum kafka_error note_queue_error(struct apply_target *target, const struct queue_client *client)
{
    return apply_target_note_error(target, client->error, str_of(client->problem));
}

/* ---- reading ---- */

/* `topic` is followed by its settings.  An export keeps a topic for the settings that no rule stands for. */
static void hide_queue_topic(struct apply_items *items, struct apply_item *topic, bool is_export)
{
    bool keeps_others = !is_export || (items->kinds & APPLY_QUEUE) != 0, has_others = false;

    for (struct apply_item *item = topic + 1; item < items->at + items->count && item->kind == APPLY_SETTING;
         item++) {
        item->is_hidden = !keeps_others || queue_sets_topic_setting(item->topic, item->key, item->value);
        has_others |= !item->is_hidden;
    }
    topic->is_hidden = !is_export || !has_others;
    if (is_export)
        topic->partitions = topic->replicas = -1;
}

/* Only an export has read the settings of all topics. */
static void hide_queue_topics(struct apply_items *items, struct str queue, bool is_export)
{
    char room[QUEUE_TOPIC_BYTES];

    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++) {
        struct str name = queue_topic_name(queue, which, room);
        const struct apply_item *topic = apply_items_find_topic(items, name);

        if (topic != NULL &&
            (!is_export || apply_items_find_setting(items, name, QUEUE_TOPIC_SETTING) != NULL))
            hide_queue_topic(items, &items->at[topic - items->at], is_export);
    }
}

static bool add_found_queue(struct apply_target *target, struct queue_client *client, struct str name,
                            const struct apply_items *wanted, struct apply_items *items)
{
    const struct apply_item queue = {APPLY_QUEUE, .topic = name};
    struct queue_description found = {0};

    if (wanted != NULL && apply_items_find(wanted, &queue) == NULL)
        return apply_items_add(items, queue, &target->problem);
    if (!queue_describe(client, name, &found) ||
        (wanted != NULL && !queue_find_blocked(client, name, &found.is_blocked)))
        return apply_target_omits(target, APPLY_QUEUE, client->error) ||
               note_queue_error(target, client) == KAFKA_NONE;
    if (wanted == NULL && queue_rule_number(&found.rules, QUEUE_REPLICAS) == 1)
        found.rules.values[QUEUE_REPLICAS][0] =
            '\0'; /* a cluster that gets the file must not keep only one */
    for (enum queue_rule rule = QUEUE_MAX_ATTEMPTS; rule < QUEUE_RULE_COUNT; rule++) {
        const struct apply_item item = {APPLY_RULE, .topic = name, .key = str_of(queue_rule_names[rule]),
                                        .value = queue_rule_text(&found.rules, rule)};

        if (!str_is_null(item.value) && !apply_items_add(items, item, &target->problem))
            return false;
    }
    /* A plan creates an incomplete or blocked queue again. */
    return (wanted != NULL && (!found.is_complete || found.is_blocked)) ||
           apply_items_add(items, queue, &target->problem);
}

static bool add_found_queues(struct apply_target *target, const struct str *names, size_t count,
                             const struct apply_items *wanted, struct apply_items *items)
{
    struct queue_client client = {target->sender, arena_new(APPLY_ARENA_BYTES), target->timeout_ms};
    bool is_read = client.arena != NULL;

    if (!is_read)
        buf_append_text(&target->problem, "out of memory");
    for (size_t i = 0; i < count && is_read; i++) {
        arena_clear(client.arena);
        is_read = add_found_queue(target, &client, names[i], wanted, items);
    }
    arena_free(client.arena);
    return is_read;
}

static bool may_have_queue_topics(const struct apply_items *items)
{
    for (size_t i = 0; i < items->count; i++)
        if (queue_name_of_topic(items->at[i].topic).length < items->at[i].topic.length)
            return true;
    return false;
}

static bool has_all_queue_topics(const struct apply_items *items, struct str name)
{
    char room[QUEUE_TOPIC_BYTES];

    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++)
        if (apply_items_find_topic(items, queue_topic_name(name, which, room)) == NULL)
            return false;
    return true;
}

/* A user may be allowed to delete topics, but not to see the setting that makes them a queue. */
static void hide_likely_queues(struct queue_client *client, struct apply_items *items)
{
    struct queue_description found;

    for (size_t i = 0; i < items->count; i++) {
        const struct apply_item *item = &items->at[i];

        if (item->kind == APPLY_TOPIC && !item->is_hidden && has_all_queue_topics(items, item->topic) &&
            !queue_describe(client, item->topic, &found) && client->error == KAFKA_TOPIC_AUTHORIZATION_FAILED)
            hide_queue_topics(items, item->topic, false);
    }
}

bool apply_queues_read(struct apply_target *target, const struct apply_items *wanted,
                       struct apply_items *items)
{
    struct queue_client client = queue_client_of(target);
    bool covers_queues = (items->kinds & APPLY_QUEUE) != 0;
    struct str *names;
    size_t count;

    if (!covers_queues && !may_have_queue_topics(items))
        return true;
    if (!queue_list(&client, &names, &count))
        return note_queue_error(target, &client) == KAFKA_NONE;
    for (size_t i = 0; i < count; i++)
        hide_queue_topics(items, names[i], wanted == NULL);
    if (wanted != NULL)
        hide_likely_queues(&client, items);
    return !covers_queues || add_found_queues(target, names, count, wanted, items);
}

/* ---- changing ---- */

enum kafka_error apply_queue_change(struct apply_target *target, const struct apply_change *changes,
                                    size_t count)
{
    struct queue_client client = queue_client_of(target);
    struct str name = changes[0].item->topic;
    struct queue_rules rules = {0};
    bool is_done, is_new;

    for (size_t i = 0; i < count; i++) /* the reader of the file has checked the rules */
        if (changes[i].item->kind == APPLY_RULE)
            queue_rule_set(&rules, queue_rule_find(changes[i].item->key), changes[i].item->value);
    if (changes[0].action == APPLY_DELETE)
        is_done = target->validate_only ? queue_check_deletion(&client, name) : queue_delete(&client, name);
    else
        is_done = target->validate_only ? queue_check(&client, name, &rules)
                                        : queue_put(&client, name, &rules, &is_new);
    return is_done ? KAFKA_NONE : note_queue_error(target, &client);
}

bool apply_awaits_planned_queue(const struct apply_plan *plan, const struct apply_change *change)
{
    const struct apply_item *item = change->item;
    bool names_letters = item->kind == APPLY_GROUP && str_equal_text(item->key, APPLY_LETTERS_KEY);

    for (const struct apply_change *other = plan->changes; other < change; other++) {
        if (names_letters && str_equal(other->item->topic, item->value) &&
            str_equal_text(other->item->key, "errors.deadletterqueue.group.enable"))
            return true;
        if (item->kind == APPLY_SETTING && other->item->kind == APPLY_QUEUE &&
            (str_equal(other->item->topic, queue_name_of_topic(item->topic)) ||
             str_equal(other->item->topic, queue_name_of_topic(item->value))))
            return true;
    }
    return false;
}
