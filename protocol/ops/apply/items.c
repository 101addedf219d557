#include "protocol/ops/apply/items.h"

#include "common/array.h"
#include "protocol/access/topic_name.h"
#include "protocol/ops/part_list.h"

#include <ctype.h>
#include <stdlib.h>

const char *const apply_entity_types[APPLY_ENTITY_PARTS] = {"user", "client-id", "ip"};
const char *const apply_link_keys[APPLY_LINK_KEYS] = {FILTERED_TOPIC_SETTING, DELAY_TOPIC_SETTING};

static bool copy_item_strings(struct arena *arena, struct apply_item *item)
{
    struct str *const strings[] = {&item->topic,     &item->key,           &item->value,
                                   &item->acl.name,  &item->acl.principal, &item->acl.host,
                                   &item->entity[0], &item->entity[1],     &item->entity[2]};

    for (size_t i = 0; i < sizeof strings / sizeof strings[0]; i++) {
        if (str_is_null(*strings[i]))
            continue;
        strings[i]->at = arena_str_dup(arena, *strings[i]);
        if (strings[i]->at == NULL)
            return false;
    }
    return true;
}

bool apply_items_add(struct apply_items *items, struct apply_item item, struct buf *problem)
{
    if (items->arena == NULL)
        items->arena = arena_new(APPLY_ARENA_BYTES);
    if (items->arena == NULL || items->count == APPLY_ITEMS_MAX || !copy_item_strings(items->arena, &item) ||
        !ARRAY_RESERVE(items->at, items->capacity, items->count + 1)) {
        buf_printf(problem, "there is no room for more than %zu topics, settings, ACLs and quotas",
                   items->count);
        return false;
    }
    items->at[items->count++] = item;
    return true;
}

static int section_of_item(const struct apply_item *item)
{
    if (item->kind == APPLY_RULE)
        return APPLY_QUEUE;
    return item->kind == APPLY_SETTING ? APPLY_TOPIC : (int)item->kind;
}

static int compare_item_details(const struct apply_item *a, const struct apply_item *b)
{
    const int orders[] = {
        str_compare(a->entity[0], b->entity[0]),
        str_compare(a->entity[1], b->entity[1]),
        str_compare(a->entity[2], b->entity[2]),
        str_compare(a->key, b->key),
        str_compare(a->acl.principal, b->acl.principal),
        a->acl.resource - b->acl.resource,
        str_compare(a->acl.name, b->acl.name),
        a->acl.pattern - b->acl.pattern,
        str_compare(a->acl.host, b->acl.host),
        a->acl.permission - b->acl.permission,
        a->acl.operation - b->acl.operation,
    };

    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++)
        if (orders[i] != 0)
            return orders[i];
    return 0;
}

int apply_item_compare(const struct apply_item *a, const struct apply_item *b)
{
    int order = section_of_item(a) - section_of_item(b);

    if (order == 0)
        order = str_compare(a->topic, b->topic);
    return order != 0 ? order : compare_item_details(a, b);
}

static int compare_apply_items(const void *a, const void *b)
{
    return apply_item_compare(a, b);
}

/* qsort may swap equal items, but the error about a repetition should name the later line. */
static int compare_items_and_lines(const void *a, const void *b)
{
    const struct apply_item *left = a, *right = b;
    int order = apply_item_compare(left, right);

    return order != 0 ? order : (left->line > right->line) - (left->line < right->line);
}

void apply_items_sort(struct apply_items *items)
{
    if (items->count > 0)
        qsort(items->at, items->count, sizeof *items->at, compare_items_and_lines);
}

void apply_items_free(struct apply_items *items)
{
    free(items->at);
    arena_free(items->arena);
    *items = (struct apply_items){0};
}

const struct apply_item *apply_items_find(const struct apply_items *items, const struct apply_item *like)
{
    return items->count == 0 ? NULL
                             : bsearch(like, items->at, items->count, sizeof *like, compare_apply_items);
}

const struct apply_item *apply_items_find_topic(const struct apply_items *items, struct str name)
{
    return apply_items_find(items, &(struct apply_item){.kind = APPLY_TOPIC, .topic = name});
}

const struct apply_item *apply_items_find_setting(const struct apply_items *items, struct str topic,
                                                  const char *key)
{
    return apply_items_find(items, &(struct apply_item){APPLY_SETTING, .topic = topic, .key = str_of(key)});
}

bool apply_item_is_internal(const struct apply_item *item)
{
    if (item->is_hidden || item->kind == APPLY_GROUP)
        return item->is_hidden;
    return str_starts_with(item->topic, "__") || str_equal_text(item->topic, SCHEMAS_TOPIC) ||
           str_ends_with(item->key, ".replication.throttled.replicas");
}

const char *apply_acl_word(enum acl_field field, int code, char word[APPLY_WORD_BYTES])
{
    const char *name = acl_code_name(field, code);
    size_t length = strnlen(name, APPLY_WORD_BYTES - 1);

    for (size_t i = 0; i < length; i++)
        word[i] = name[i] == '_' ? '-' : (char)tolower((unsigned char)name[i]);
    word[length] = '\0';
    return word;
}

static void describe_acl_item(const struct acl *acl, struct buf *to)
{
    char word[APPLY_WORD_BYTES];

    buf_printf(to, "ACL %s %.*s", apply_acl_word(ACL_FIELD_PERMISSION, acl->permission, word),
               STR_FORMAT(acl->principal));
    buf_printf(to, " %s", apply_acl_word(ACL_FIELD_OPERATION, acl->operation, word));
    buf_printf(to, " %s %.*s", apply_acl_word(ACL_FIELD_RESOURCE, acl->resource, word),
               STR_FORMAT(acl->name));
    if (acl->pattern == ACL_PREFIXED)
        buf_append_text(to, " --prefix");
    if (!str_equal_text(acl->host, ACL_EVERYWHERE))
        buf_printf(to, " --host %.*s", STR_FORMAT(acl->host));
}

void apply_item_describe(const struct apply_item *item, struct buf *to)
{
    if (item->kind == APPLY_TOPIC)
        buf_printf(to, "topic %.*s", STR_FORMAT(item->topic));
    else if (item->kind == APPLY_SETTING)
        buf_printf(to, "setting %.*s of %.*s", STR_FORMAT(item->key), STR_FORMAT(item->topic));
    else if (item->kind == APPLY_QUEUE)
        buf_printf(to, "queue %.*s", STR_FORMAT(item->topic));
    else if (item->kind == APPLY_RULE)
        buf_printf(to, "rule %.*s of queue %.*s", STR_FORMAT(item->key), STR_FORMAT(item->topic));
    else if (item->kind == APPLY_GROUP)
        buf_printf(to, "setting %.*s of group %.*s", STR_FORMAT(item->key), STR_FORMAT(item->topic));
    else if (item->kind == APPLY_ACL)
        describe_acl_item(&item->acl, to);
    else
        buf_printf(to, "quota %.*s of", STR_FORMAT(item->key));
    for (size_t i = 0; i < APPLY_ENTITY_PARTS; i++)
        if (!str_is_null(item->entity[i]))
            buf_printf(to, " %s %.*s", apply_entity_types[i], STR_FORMAT(item->entity[i]));
}

void apply_item_complain(const struct apply_item *item, struct str reason, struct buf *to)
{
    if (item->line > 0)
        buf_printf(to, "line %u: ", item->line);
    apply_item_describe(item, to);
    buf_printf(to, ": %.*s\n", STR_FORMAT(reason));
}
