/* Every value is written with a comma after it, for emit_close. */
#include "broker/services/schemas/schema_contract.h"

#include "common/json/emit.h"
#include "common/json/json_tree.h"

#include <stdio.h>
#include <stdlib.h>

#define CONTRACT_BYTES_MAX (32u << 20)

struct contract_writer {
    struct arena *arena;
    struct buf normal;
    struct buf hashed;
    int32_t number;
    const char *problem;
};

/* Returns false if the value has another type. */
typedef bool (*contract_value_fn)(struct contract_writer *it, const struct json_node *value);

/* A table lists the members in the order in which they are hashed, and ends with a row of zeros. */
struct contract_member {
    const char *name;
    contract_value_fn put;
    const char *problem;
    const char *choices; /* separated by commas; NULL: any value */
    const char *preset;
};

static void close_contract_value(struct contract_writer *it, char bracket)
{
    emit_close(&it->normal, bracket);
    emit_char(&it->normal, ',');
}

static void put_contract_name(struct contract_writer *it, struct str name)
{
    json_tree_print_text(name, &it->normal);
    emit_char(&it->normal, ':');
}

static void put_contract_string(struct contract_writer *it, struct str text)
{
    json_tree_print_text(text, &it->normal);
    emit_char(&it->normal, ',');
    buf_append_str(&it->hashed, text);
}

/* Java's client reads numbers and booleans as strings too. */
static bool reads_as_string(const struct json_node *value)
{
    return value->kind != '{' && value->kind != '[' && value->kind != 'n';
}

static bool put_contract_text(struct contract_writer *it, const struct json_node *value)
{
    put_contract_string(it, value->text);
    return reads_as_string(value);
}

static bool put_contract_flag(struct contract_writer *it, const struct json_node *value)
{
    buf_printf(&it->normal, "%.*s,", STR_FORMAT(value->text));
    if (str_equal_text(value->text, "true"))
        buf_put_u8(&it->hashed, 1);
    return true;
}

static bool put_contract_set(struct contract_writer *it, const struct json_node *list)
{
    struct str *items = arena_array(it->arena, list->count, sizeof *items);
    size_t count = 0;

    if (list->kind != '[' || items == NULL)
        return false;
    for (const struct json_node *item = list->first; item != NULL; item = item->next) {
        if (!reads_as_string(item))
            return false;
        items[count++] = item->text;
    }
    qsort(items, count, sizeof *items, str_compare_elements);
    emit_char(&it->normal, '[');
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !str_equal(items[i - 1], items[i]))
            put_contract_string(it, items[i]);
    }
    close_contract_value(it, ']');
    return true;
}

static bool put_contract_property(struct contract_writer *it, const struct json_node *value)
{
    char number[16];

    if (it->number <= 0 || !str_equal_text(value->name, VERSION_PROPERTY))
        return put_contract_text(it, value);
    snprintf(number, sizeof number, "%d", it->number);
    put_contract_string(it, str_of(number));
    return true;
}

static bool put_contract_map(struct contract_writer *it, const struct json_node *map, contract_value_fn put,
                             const struct json_node *dropped)
{
    if (map->kind != '{')
        return false;
    emit_char(&it->normal, '{');
    for (size_t i = 0; i < map->count; i++) {
        if (map->sorted[i] == dropped)
            continue;
        put_contract_name(it, map->sorted[i]->name);
        buf_append_str(&it->hashed, map->sorted[i]->name);
        if (!put(it, map->sorted[i]))
            return false;
    }
    close_contract_value(it, '}');
    return true;
}

static bool put_contract_tags(struct contract_writer *it, const struct json_node *map)
{
    return put_contract_map(it, map, put_contract_set, NULL);
}

static bool put_contract_params(struct contract_writer *it, const struct json_node *map)
{
    return put_contract_map(it, map, put_contract_text, NULL);
}

static bool put_contract_properties(struct contract_writer *it, const struct json_node *map)
{
    return put_contract_map(it, map, put_contract_property,
                            it->number == DROP_VERSION_PROPERTY ? json_tree_get(map, VERSION_PROPERTY)
                                                                : NULL);
}

static void put_contract_member(struct contract_writer *it, const struct contract_member *member,
                                const struct json_node *value)
{
    const struct json_node preset = {.kind = '"', .text = str_of(member->preset)};
    size_t from = it->normal.length;

    if (value == NULL || value->kind == 'n')
        value = &preset;
    if (value == &preset && member->preset == NULL)
        return;
    put_contract_name(it, str_of(member->name));
    if (!member->put(it, value) ||
        (member->choices != NULL && !str_list_has(str_of(member->choices), value->text)))
        it->problem = member->problem;
    else if (it->normal.length - from == strlen(member->name) + strlen("\"\":{},")) /* also [] and "" */
        it->normal.length = from;
}

/* Unknown members are kept for newer clients, but not hashed. */
static void put_contract_object(struct contract_writer *it, const struct json_node *object,
                                const struct contract_member *members)
{
    emit_char(&it->normal, '{');
    for (const struct contract_member *member = members; member->name != NULL; member++)
        put_contract_member(it, member, json_tree_get(object, member->name));
    for (size_t i = 0; i < object->count; i++) {
        const struct contract_member *known = members;

        while (known->name != NULL && !str_equal_text(object->sorted[i]->name, known->name))
            known++;
        if (known->name != NULL || object->sorted[i]->kind == 'n')
            continue;
        put_contract_name(it, object->sorted[i]->name);
        json_tree_print(object->sorted[i], (struct json_style){.sorts_names = true}, &it->normal);
        emit_char(&it->normal, ',');
    }
    emit_close(&it->normal, '}');
}

static const struct contract_member rule_members[] = {
    {"name", put_contract_text, "a rule's name must be a string"},
    {"doc", put_contract_text, "a rule's doc must be a string"},
    {"kind", put_contract_text, "a rule's kind must be TRANSFORM or CONDITION", "TRANSFORM,CONDITION",
     "TRANSFORM"},
    {"mode", put_contract_text, "a rule's mode must be UPGRADE, DOWNGRADE, UPDOWN, WRITE, READ or WRITEREAD",
     "UPGRADE,DOWNGRADE,UPDOWN,WRITE,READ,WRITEREAD", "WRITEREAD"},
    {"type", put_contract_text, "a rule's type must be a string"},
    {"tags", put_contract_set, "a rule's tags must be a list of strings"},
    {"params", put_contract_params, "a rule's params must be an object with strings"},
    {"expr", put_contract_text, "a rule's expr must be a string"},
    {"onSuccess", put_contract_text, "a rule's onSuccess must be a string"},
    {"onFailure", put_contract_text, "a rule's onFailure must be a string"},
    {"disabled", put_contract_flag, "a rule's disabled must be true or false", "true,false", "false"},
    {0},
};

static bool put_contract_rules(struct contract_writer *it, const struct json_node *list)
{
    emit_char(&it->normal, '[');
    for (const struct json_node *rule = list->first; rule != NULL; rule = rule->next) {
        if (rule->kind != '{')
            return false;
        put_contract_object(it, rule, rule_members);
        emit_char(&it->normal, ',');
    }
    close_contract_value(it, ']');
    return list->kind == '[';
}

static const struct contract_member rule_set_members[] = {
    {"migrationRules", put_contract_rules, "ruleSet.migrationRules must be a list of objects"},
    {"domainRules", put_contract_rules, "ruleSet.domainRules must be a list of objects"},
    {"encodingRules", put_contract_rules, "ruleSet.encodingRules must be a list of objects"},
    {"enableAt", put_contract_text, "ruleSet.enableAt must be ALL, CLIENT, GATEWAY, SERVER or NONE",
     "ALL,CLIENT,GATEWAY,SERVER,NONE"},
    {0},
};

static const struct contract_member metadata_members[] = {
    {"tags", put_contract_tags, "metadata.tags must map paths to lists, as in {\"User.ssn\": [\"PII\"]}"},
    {"properties", put_contract_properties, "metadata.properties must be an object with strings"},
    {"sensitive", put_contract_set, "metadata.sensitive must be a list of strings"},
    {0},
};

static bool keep_contract_bytes(const struct buf *bytes, struct arena *arena, struct str *ret)
{
    *ret = str_of_bytes(arena_str_dup(arena, buf_view(bytes)), bytes->length);
    return bytes->status == PST_OK && !str_is_null(*ret);
}

bool schema_contract_parse(enum contract_part part, struct str json, int32_t number, struct arena *arena,
                           struct parsed_contract *ret)
{
    struct contract_writer it = {.number = number};
    const struct json_node *root;
    bool is_done;

    *ret = (struct parsed_contract){.normal = json, .hashed = json};
    if (str_is_null(json))
        return true;
    it.arena = arena_new(CONTRACT_BYTES_MAX);
    if (it.arena == NULL)
        return false;
    buf_init(&it.normal, CONTRACT_BYTES_MAX);
    buf_init(&it.hashed, CONTRACT_BYTES_MAX);
    root = json_tree_parse(json, JSON_ALL_LEVELS, it.arena);
    if (root != NULL)
        put_contract_object(&it, root, part == CONTRACT_METADATA ? metadata_members : rule_set_members);
    ret->problem =
        root == NULL || it.normal.status == PST_FULL ? "metadata or ruleSet is too large" : it.problem;
    is_done = ret->problem != NULL || (keep_contract_bytes(&it.normal, arena, &ret->normal) &&
                                       keep_contract_bytes(&it.hashed, arena, &ret->hashed));
    if (is_done && str_equal_text(ret->normal, "{}"))
        ret->normal = str_null();
    buf_free(&it.normal);
    buf_free(&it.hashed);
    arena_free(it.arena);
    return is_done;
}
