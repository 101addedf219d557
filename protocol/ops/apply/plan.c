#include "protocol/ops/apply/plan.h"

#include "protocol/access/topic_name.h"
#include "protocol/ops/queue/names.h"

#include <stdlib.h>

#define LINK_DEPTH_MAX 8 /* ends a cycle, which the broker will refuse */

static bool is_same_word(struct str a, struct str b)
{
    int64_t whole_a, whole_b;
    double real_a, real_b;

    if (str_parse_i64(a, &whole_a) && str_parse_i64(b, &whole_b))
        return whole_a == whole_b;
    if (str_parse_double(a, &real_a) && str_parse_double(b, &real_b))
        return real_a == real_b;
    if (str_list_has(STR_LITERAL("true,false"), b))
        return str_equal_any_case(a, b);
    return str_equal(a, b);
}

/* Brokers report numbers, booleans and lists in their own spelling. */
static bool has_setting_value(const struct apply_item *old, struct str value)
{
    struct str rest = old->value, word, old_word;

    if (old->is_text)
        return str_equal(old->value, value);
    while (str_next_item(&value, &word))
        if (!str_next_item(&rest, &old_word) || !is_same_word(word, old_word))
            return false;
    return str_is_null(rest);
}

static bool wants_fewer_partitions(const struct apply_item *item, const struct apply_item *old)
{
    return item->partitions > 0 && item->partitions < old->partitions;
}

static bool needs_change(const struct apply_item *item, const struct apply_item *old)
{
    if (!str_is_null(item->value))
        return !has_setting_value(old, item->value);
    return item->partitions > old->partitions || item->rate != old->rate;
}

static bool is_impossible_rule(const struct apply_item *item, const struct apply_item *old)
{
    int64_t wanted, found;

    if (item->kind != APPLY_RULE || !str_parse_i64(item->value, &wanted) ||
        !str_parse_i64(old->value, &found))
        return false;
    return (str_equal_text(item->key, "partitions") && wanted < found) ||
           (str_equal_text(item->key, "replicas") && wanted != found);
}

/* The file may list such a topic for its settings, but the queue creates it. */
static bool is_topic_of_wanted_queue(const struct apply_item *item, const struct apply_items *wanted)
{
    const struct apply_item queue = {APPLY_QUEUE, .topic = queue_name_of_topic(item->topic)};

    return item->kind == APPLY_TOPIC && apply_items_find(wanted, &queue) != NULL;
}

static void plan_wanted_item(struct apply_plan *plan, const struct apply_item *item,
                             const struct apply_items *found)
{
    const struct apply_item *old = apply_items_find(found, item);

    if ((found->kinds & APPLY_SETTING) == 0 && apply_items_find_topic(found, item->topic) != NULL)
        return;
    if (old == NULL) {
        plan->changes[plan->count++] = (struct apply_change){APPLY_CREATE, item};
        return;
    }
    if (is_impossible_rule(item, old) || wants_fewer_partitions(item, old) ||
        (item->replicas > 0 && item->replicas != old->replicas)) {
        plan->changes[plan->count++] =
            (struct apply_change){.action = APPLY_CONFLICT, .item = item, .old = old};
        plan->conflict_count++;
    }
    if (needs_change(item, old) && !is_impossible_rule(item, old))
        plan->changes[plan->count++] =
            (struct apply_change){.action = APPLY_CHANGE, .item = item, .old = old};
}

/* Schema registries and other tools keep their state in topics that begin with an underscore. */
static bool is_unwanted_item(const struct apply_item *item, const struct apply_items *wanted)
{
    if (apply_item_is_internal(item) || item->kind == APPLY_RULE ||
        (item->kind == APPLY_TOPIC && str_starts_with(item->topic, "_")))
        return false;
    return (wanted->kinds & item->kind) != 0 && apply_items_find(wanted, item) == NULL;
}

static unsigned find_link_depth(const struct apply_items *items, struct str topic, unsigned depth)
{
    unsigned deepest = depth;

    for (size_t i = 0; i < APPLY_LINK_KEYS && depth < LINK_DEPTH_MAX; i++) {
        const struct apply_item *link = apply_items_find_setting(items, topic, apply_link_keys[i]);
        unsigned below = link == NULL ? depth : find_link_depth(items, link->value, depth + 1);

        if (below > deepest)
            deepest = below;
    }
    return deepest;
}

enum {
    CONFLICTS,
    NEW_DENIES,
    NEW_ALLOWS,
    GROWTH,
    QUEUES,
    OTHER_CHANGES,
    GROUPS,
    OTHER_DELETIONS,
    OLD_ALLOWS,
    OLD_DENIES
};

static int stage_of_change(const struct apply_change *change)
{
    bool is_deletion = change->action == APPLY_DELETE;

    if (change->action == APPLY_CONFLICT)
        return CONFLICTS;
    if (change->item->acl.permission == ACL_DENY)
        return is_deletion ? OLD_DENIES : NEW_DENIES;
    if (change->item->kind == APPLY_ACL)
        return is_deletion ? OLD_ALLOWS : NEW_ALLOWS;
    if (change->item->kind == APPLY_TOPIC && change->action == APPLY_CHANGE)
        return GROWTH;
    if ((change->item->kind & (APPLY_QUEUE | APPLY_RULE)) != 0 && !is_deletion)
        return QUEUES;
    if (change->item->kind == APPLY_GROUP)
        return GROUPS;
    /* The settings of a topic change together, because the broker checks them against each other. */
    return is_deletion && change->item->kind != APPLY_SETTING ? OTHER_DELETIONS : OTHER_CHANGES;
}

static int compare_planned_changes(const void *left, const void *right)
{
    const struct apply_change *a = left, *b = right;

    if (stage_of_change(a) != stage_of_change(b))
        return stage_of_change(a) - stage_of_change(b);
    if (a->link_depth != b->link_depth && stage_of_change(a) == GROWTH)
        return a->link_depth > b->link_depth ? -1 : 1; /* a filtered topic cannot grow after its source */
    if (a->link_depth != b->link_depth)
        return a->link_depth < b->link_depth ? -1 : 1;
    return apply_item_compare(a->item, b->item);
}

bool apply_changes_are_independent(const struct apply_change *a, const struct apply_change *b)
{
    return stage_of_change(a) == stage_of_change(b) && a->link_depth == b->link_depth;
}

bool apply_plan_make(const struct apply_items *wanted, const struct apply_items *found,
                     unsigned deleted_kinds, struct apply_plan *ret)
{
    *ret = (struct apply_plan){.changes = calloc(wanted->count + found->count + 1, sizeof *ret->changes)};
    if (ret->changes == NULL)
        return false;
    for (size_t i = 0; i < wanted->count; i++)
        if (!is_topic_of_wanted_queue(&wanted->at[i], wanted))
            plan_wanted_item(ret, &wanted->at[i], found);
    for (size_t i = 0; i < found->count; i++)
        if ((found->at[i].kind & deleted_kinds) != 0 && is_unwanted_item(&found->at[i], wanted))
            ret->changes[ret->count++] = (struct apply_change){APPLY_DELETE, &found->at[i]};
    for (size_t i = 0; i < ret->count; i++) {
        struct apply_change *change = &ret->changes[i];

        change->link_depth =
            find_link_depth(stage_of_change(change) == GROWTH ? found : wanted, change->item->topic, 0);
    }
    qsort(ret->changes, ret->count, sizeof *ret->changes, compare_planned_changes);
    return true;
}

static bool is_retention_rule(const struct apply_item *item)
{
    return item->kind == APPLY_RULE && str_ends_with(item->key, "retention_ms");
}

void apply_plan_keep_records(struct apply_plan *plan,
                             bool (*keeps_fewer_records)(struct str key, struct str old, struct str value))
{
    for (size_t i = 0; i < plan->count; i++) {
        struct apply_change *change = &plan->changes[i];
        bool is_rule = is_retention_rule(change->item);

        if (change->action == APPLY_CHANGE && (change->item->kind == APPLY_SETTING || is_rule) &&
            keeps_fewer_records(is_rule ? STR_LITERAL("retention.ms") : change->item->key, change->old->value,
                                change->item->value)) {
            change->action = APPLY_CONFLICT;
            plan->conflict_count++;
        }
    }
    qsort(plan->changes, plan->count, sizeof *plan->changes, compare_planned_changes);
}

const char *apply_action_name(enum apply_action action)
{
    static const char *const names[] = {"create", "change", "delete", "conflict"};

    return names[action];
}

static void describe_topic_change(const struct apply_change *change, struct buf *to)
{
    const struct apply_item *item = change->item, *old = change->old;

    if (change->action == APPLY_CREATE) {
        if (item->partitions > 0)
            buf_printf(to, ", partitions %d", item->partitions);
        if (item->replicas > 0)
            buf_printf(to, ", replicas %d", item->replicas);
    } else if (change->action == APPLY_DELETE) {
        buf_append_text(to, " with all its records");
    } else if (change->action == APPLY_CHANGE) {
        buf_printf(to, ": partitions %d -> %d", old->partitions, item->partitions);
    } else if (wants_fewer_partitions(item, old)) {
        buf_printf(to, ": partitions %d -> %d is impossible; correct the file", old->partitions,
                   item->partitions);
    } else {
        buf_printf(to, ": replicas %d -> %d moves data; correct the file, or see penstock partitions --help",
                   old->replicas, item->replicas);
    }
}

static void append_item_value(const struct apply_item *item, const char *before, struct buf *to)
{
    if (!str_is_null(item->value))
        buf_printf(to, "%s%.*s", before, STR_FORMAT(item->value));
    else if (item->kind == APPLY_QUOTA)
        buf_printf(to, "%s%.15g", before, item->rate);
}

void apply_change_describe(const struct apply_change *change, struct buf *to)
{
    apply_item_describe(change->item, to);
    if (change->item->kind == APPLY_TOPIC)
        describe_topic_change(change, to);
    if (change->old != NULL)
        append_item_value(change->old, ": ", to);
    append_item_value(change->item, change->old != NULL ? " -> " : ": ", to);
    if (change->action == APPLY_CONFLICT &&
        (change->item->kind == APPLY_SETTING || is_retention_rule(change->item)))
        buf_append_text(to, " keeps fewer records; correct the file, or run penstock apply");
    else if (change->action == APPLY_CONFLICT && change->item->kind == APPLY_RULE)
        buf_append_text(to, " cannot be applied; correct the file");
    else if (change->action == APPLY_DELETE && change->item->kind == APPLY_QUEUE)
        buf_append_text(to, " with all its jobs");
}
