/* Alters configurations. The rules, error codes and messages are those of Kafka's controller. */
#include "broker/core/metadata/local.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/tier_configs.h"
#include "common/hashmap.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"

#include "msg/config_record.h"

#include <stdlib.h>

static void refuse_resource(struct metadata_altered_resource *resource, enum kafka_error code,
                            const char *text)
{
    resource->error = code;
    resource->error_text = text;
}

static const char no_memory[] = "The request needs too much memory.";

/* ---- the resource's settings after the change ---- */

struct draft {
    struct metadata_config *configs;
    unsigned count;
    unsigned room;
    const struct metadata_configs *base; /* what it began with; NULL: nothing */
};

static struct metadata_config *draft_find(const struct draft *draft, struct str name)
{
    for (unsigned i = 0; i < draft->count; i++) {
        if (str_equal(draft->configs[i].name, name))
            return &draft->configs[i];
    }
    return NULL;
}

/* A resource changes each name only once, so a name that the base lacks needs no search. */
static struct metadata_config *draft_find_old(const struct draft *draft, struct str name)
{
    return str_is_null(metadata_config_get(draft->base, name)) ? NULL : draft_find(draft, name);
}

static void draft_set(struct draft *draft, struct str name, struct str value)
{
    struct metadata_config *there = draft_find_old(draft, name);

    if (there != NULL)
        there->value = value;
    else
        draft->configs[draft->count++] = (struct metadata_config){.name = name, .value = value};
}

static void draft_unset(struct draft *draft, struct str name)
{
    struct metadata_config *there = draft_find_old(draft, name);

    if (there != NULL)
        *there = draft->configs[--draft->count];
}

static void append_item(struct buf *out, struct str item)
{
    if (item.length == 0)
        return;
    if (out->length > 0)
        buf_append_text(out, ",");
    buf_append_str(out, item);
}

/* Returns NULL if out of memory. */
static struct hashmap *index_list_items(struct str list)
{
    struct hashmap *items = hashmap_new();
    struct str one;

    while (items != NULL && str_next_item(&list, &one)) {
        if (hashmap_put(items, one, items) != PST_OK) {
            hashmap_free(items);
            return NULL;
        }
    }
    return items;
}

/* Returns the list `old` with `items` added (without duplicates) or removed. Returns a null string if out
 * of memory. */
static struct str edit_list(struct str old, struct str items, bool add, struct arena *arena)
{
    struct buf out;
    struct str one;
    struct str rest = old;
    struct str result = str_null();
    struct hashmap *skipped = index_list_items(add ? old : items);

    if (skipped == NULL)
        return result;
    buf_init(&out, old.length + items.length + 2);
    while (str_next_item(&rest, &one)) {
        if (add || hashmap_get(skipped, one) == NULL)
            append_item(&out, one);
    }
    rest = items;
    while (add && str_next_item(&rest, &one)) {
        if (hashmap_get(skipped, one) == NULL)
            append_item(&out, one);
    }
    if (out.status == PST_OK)
        result = str_of_bytes(arena_str_dup(arena, buf_view(&out)), out.length);
    buf_free(&out);
    hashmap_free(skipped);
    return result;
}

static const char *not_a_list_text(enum metadata_resource type, bool add, struct str name,
                                   struct arena *arena)
{
    if (type == METADATA_RESOURCE_BROKER)
        return arena_printf(arena, "Config value %s is not allowed for config key: %.*s",
                            add ? "append" : "subtract", STR_FORMAT(name));
    return arena_printf(arena, "Can't %s to key %.*s because its type is not LIST.",
                        add ? "APPEND" : "SUBTRACT", STR_FORMAT(name));
}

static void change_list(struct metadata *md, struct metadata_altered_resource *resource,
                        const struct metadata_config_change *change, struct draft *draft, struct arena *arena)
{
    bool add = change->op == METADATA_CONFIG_APPEND;
    struct metadata_config *there = draft_find(draft, change->name);
    struct str now = str_null();

    if (md->settings.rules.is_list == NULL ||
        !md->settings.rules.is_list(md->settings.rules.arg, resource->type, change->name, arena, &now)) {
        refuse_resource(resource, KAFKA_INVALID_CONFIG,
                        not_a_list_text(resource->type, add, change->name, arena));
        return;
    }
    if (there != NULL)
        now = there->value;
    now = edit_list(now, change->value, add, arena);
    if (str_is_null(now))
        refuse_resource(resource, KAFKA_POLICY_VIOLATION, no_memory);
    else
        draft_set(draft, change->name, now);
}

static void change_one(struct metadata *md, struct metadata_altered_resource *resource,
                       const struct metadata_config_change *change, struct draft *draft, struct arena *arena)
{
    if (change->op < METADATA_CONFIG_SET || change->op > METADATA_CONFIG_SUBTRACT) {
        refuse_resource(resource, KAFKA_INVALID_REQUEST,
                        arena_printf(arena, "Unsupported operation code %d", (int)change->op));
        return;
    }
    if (change->op == METADATA_CONFIG_DELETE) {
        draft_unset(draft, change->name);
        return;
    }
    if (change->op == METADATA_CONFIG_SET)
        draft_set(draft, change->name, change->value);
    else
        change_list(md, resource, change, draft, arena);
}

enum kafka_error metadata_changes_fault(const struct metadata_altered_resource *resource, struct arena *arena,
                                        const char **ret_text)
{
    size_t count = (size_t)resource->change_count;
    struct str *names = arena_array(arena, count, sizeof *names);
    const struct repeated *repeated;

    if (count > METADATA_CONFIGS_MAX) {
        *ret_text = "The resource has too many settings.";
        return KAFKA_INVALID_REQUEST;
    }
    for (size_t i = 0; i < count && names != NULL; i++) {
        names[i] = resource->changes[i].name;
        if (str_is_null(resource->changes[i].value) && resource->changes[i].op != METADATA_CONFIG_DELETE) {
            *ret_text = arena_printf(arena, "Null value not supported for : %.*s", STR_FORMAT(names[i]));
            return KAFKA_INVALID_REQUEST;
        }
    }
    repeated = names == NULL ? NULL : repeated_find(arena, names, (uint32_t)count);
    if (repeated == NULL) {
        *ret_text = no_memory;
        return KAFKA_POLICY_VIOLATION;
    }
    for (size_t i = 0; i < count; i++) {
        if (repeated[i].first != i) {
            *ret_text = "Error due to duplicate config keys";
            return KAFKA_INVALID_REQUEST;
        }
    }
    return KAFKA_NONE;
}

/* ---- checking and writing a resource ---- */

static void check_resource(struct metadata *md, struct metadata_altered_resource *resource,
                           struct arena *arena)
{
    const char *fault;
    int64_t id;

    switch (resource->type) {
    case METADATA_RESOURCE_TOPIC:
        if (resource->name.length == 0) {
            refuse_resource(resource, KAFKA_INVALID_REQUEST, "Default topic resources are not allowed.");
            return;
        }
        fault = metadata_topic_name_fault(resource->name, arena);
        if (fault != NULL)
            refuse_resource(resource, KAFKA_INVALID_TOPIC_EXCEPTION, fault);
        else if (metadata_topic_find(md->image, resource->name) == NULL)
            refuse_resource(
                resource, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                arena_printf(arena, "The topic '%.*s' does not exist.", STR_FORMAT(resource->name)));
        return;
    case METADATA_RESOURCE_BROKER:
        if (resource->name.length == 0)
            return;
        if (!str_parse_i64(resource->name, &id))
            refuse_resource(resource, KAFKA_INVALID_REQUEST,
                            arena_printf(arena, "Invalid broker name %.*s", STR_FORMAT(resource->name)));
        else if (id < 0 || id > INT32_MAX || metadata_broker_find(md->image, (int32_t)id) == NULL)
            refuse_resource(resource, KAFKA_BROKER_ID_NOT_REGISTERED,
                            arena_printf(arena, "No broker with id %.*s found.", STR_FORMAT(resource->name)));
        return;
    case METADATA_RESOURCE_GROUP:
    case METADATA_RESOURCE_CLIENT_METRICS:
        if (resource->name.length == 0)
            refuse_resource(resource, KAFKA_INVALID_REQUEST,
                            resource->type == METADATA_RESOURCE_GROUP
                                ? "Default group resources are not allowed."
                                : "Subscription name can't be empty");
        return;
    default:
        refuse_resource(resource, KAFKA_INVALID_REQUEST, "Unsupported config resource type.");
    }
}

static void add_config_change(struct local_write *write, const struct metadata_altered_resource *resource,
                              struct str name, struct str value)
{
    struct config_record record;

    message_init(&config_record_schema, &record);
    record.resource_type = (int8_t)resource->type;
    record.resource_name = resource->name;
    record.name = name;
    record.value = value;
    local_write_add(write, RECORD_CONFIG, 0, &config_record_schema, &record);
}

/* Only metadata_store_extra_configs changes these. */
static bool is_reserved_config(const struct metadata_altered_resource *resource, struct str name)
{
    return resource->type == METADATA_RESOURCE_BROKER && extra_key_is_reserved(name);
}

/* Adds a record for each difference between the current settings and the draft. */
static void add_changes(struct local_write *write, const struct metadata_altered_resource *resource,
                        const struct metadata_configs *now, const struct draft *draft)
{
    for (unsigned i = 0; i < draft->count; i++) {
        if (!str_equal(metadata_config_get(now, draft->configs[i].name), draft->configs[i].value))
            add_config_change(write, resource, draft->configs[i].name, draft->configs[i].value);
    }
    for (unsigned i = 0; now != NULL && i < now->count; i++) {
        if (!is_reserved_config(resource, now->configs[i].name) &&
            draft_find(draft, now->configs[i].name) == NULL)
            add_config_change(write, resource, now->configs[i].name, str_null());
    }
}

static enum kafka_error check_topic_change(const struct metadata_configs *now, const struct draft *draft,
                                           const char **ret_text)
{
    const struct metadata_configs after = {
        .type = METADATA_RESOURCE_TOPIC, .count = draft->count, .configs = draft->configs};

    *ret_text = tier_configs_change_fault(now, &after);
    return *ret_text == NULL ? KAFKA_NONE : KAFKA_INVALID_CONFIG;
}

/* Leaves out the stored settings that the rules refuse, such as those of a later Kafka. */
static enum kafka_error check_settings(const struct metadata *md,
                                       const struct metadata_altered_resource *resource,
                                       const struct metadata_config *configs, unsigned count,
                                       struct arena *arena, const char **ret_text)
{
    const struct metadata_configs *now = metadata_configs_find(md->image, resource->type, resource->name);
    const struct metadata_config_rules *rules = &md->settings.rules;
    struct metadata_config *checked = arena_array(arena, count + 1, sizeof *checked);
    unsigned checked_count = 0;

    if (checked == NULL) {
        *ret_text = no_memory;
        return KAFKA_POLICY_VIOLATION;
    }
    for (unsigned i = 0; i < count; i++) {
        if (rules->accepts == NULL ||
            !str_equal(metadata_config_get(now, configs[i].name), configs[i].value) ||
            rules->accepts(rules->arg, resource->type, resource->name, &configs[i]))
            checked[checked_count++] = configs[i];
    }
    return rules->check(rules->arg, resource->type, resource->name, checked, checked_count, arena, ret_text);
}

/* A topic or group whose stored settings contradict each other may keep that contradiction. */
static enum kafka_error check_draft(const struct metadata *md,
                                    const struct metadata_altered_resource *resource,
                                    const struct draft *draft, struct arena *arena, const char **ret_text)
{
    const struct metadata_configs *now = metadata_configs_find(md->image, resource->type, resource->name);
    enum kafka_error code = check_settings(md, resource, draft->configs, draft->count, arena, ret_text);
    const char *old_text = NULL;

    if (code != KAFKA_INVALID_CONFIG || now == NULL || resource->type == METADATA_RESOURCE_BROKER ||
        check_settings(md, resource, now->configs, now->count, arena, &old_text) != code)
        return code;
    return old_text != NULL && str_equal_text(str_of(*ret_text), old_text) ? KAFKA_NONE : code;
}

static void alter_resource(struct metadata *md, struct local_write *write,
                           struct metadata_altered_resource *resource, bool validate_only,
                           struct arena *arena)
{
    const struct metadata_configs *now = metadata_configs_find(md->image, resource->type, resource->name);
    struct draft draft = {.base = resource->replace ? NULL : now};
    const char *text = NULL;
    enum kafka_error code = KAFKA_NONE;

    check_resource(md, resource, arena);
    if (resource->error == KAFKA_NONE)
        resource->error = metadata_changes_fault(resource, arena, &resource->error_text);
    if (resource->error != KAFKA_NONE)
        return;
    draft.room = (now == NULL ? 0 : now->count) + (unsigned)resource->change_count;
    draft.configs = arena_array(arena, draft.room + 1, sizeof *draft.configs);
    if (draft.configs == NULL) {
        refuse_resource(resource, KAFKA_POLICY_VIOLATION, no_memory);
        return;
    }
    for (unsigned i = 0; now != NULL && !resource->replace && i < now->count; i++) {
        if (!is_reserved_config(resource, now->configs[i].name))
            draft.configs[draft.count++] = now->configs[i];
    }
    for (int32_t i = 0; i < resource->change_count && resource->error == KAFKA_NONE; i++)
        change_one(md, resource, &resource->changes[i], &draft, arena);
    if (resource->error == KAFKA_NONE && draft.count > METADATA_CONFIGS_MAX)
        refuse_resource(resource, KAFKA_POLICY_VIOLATION, "The resource has too many settings.");
    if (resource->error != KAFKA_NONE)
        return;
    qsort(draft.configs, draft.count, sizeof *draft.configs, str_compare_elements);
    if (md->settings.rules.check != NULL)
        code = check_draft(md, resource, &draft, arena, &text);
    if (code == KAFKA_NONE && resource->type == METADATA_RESOURCE_TOPIC)
        code = check_topic_change(now, &draft, &text);
    if (code != KAFKA_NONE)
        refuse_resource(resource, code, text);
    else if (!validate_only)
        add_changes(write, resource, now, &draft);
}

void metadata_alter_configs(struct metadata *md, struct metadata_altered_resource *resources, unsigned count,
                            bool validate_only, struct arena *arena, struct metadata_op *op)
{
    struct local_write write;

    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++) {
        if (resources[i].error == KAFKA_NONE && !resources[i].done)
            alter_resource(md, &write, &resources[i], validate_only, arena);
    }
    local_write_end(&write, validate_only, op);
    for (unsigned i = 0; i < count && op->error != KAFKA_NONE; i++) {
        if (resources[i].error == KAFKA_NONE)
            refuse_resource(&resources[i], op->error, op->error_text);
    }
    metadata_complete(md, op);
}

void local_store_configs(struct metadata *md, enum metadata_resource type, struct str name,
                         const struct metadata_config *configs, unsigned count, struct arena *arena,
                         struct metadata_op *op)
{
    const struct metadata_altered_resource resource = {.type = type, .name = name};
    struct local_write write;

    (void)arena;
    local_write_begin(md, &write);
    for (unsigned i = 0; i < count; i++)
        add_config_change(&write, &resource, configs[i].name, configs[i].value);
    local_write_end(&write, false, op);
    metadata_complete(md, op);
}
