/* Describes and changes the quotas of users, client ids and IP addresses. */
#include "client/core/call.h"
#include "client/core/result.h"
#include "msg/alter_client_quotas.h"
#include "msg/describe_client_quotas.h"
#include "protocol/api.h"

#include <stdlib.h>

#define ENTITY_TYPES 3

/* The components of a quota entity, with Kafka's names. */
static const struct entity_type {
    const char *name;
    size_t offset; /* of the name in struct pst_quota_entity */
} entity_types[ENTITY_TYPES] = {
    {"user", offsetof(struct pst_quota_entity, user)},
    {"client-id", offsetof(struct pst_quota_entity, client_id)},
    {"ip", offsetof(struct pst_quota_entity, ip)},
};

static const char **entity_part(struct pst_quota_entity *entity, size_t type)
{
    return (const char **)(void *)((char *)entity + entity_types[type].offset);
}

static const char *entity_part_name(const struct pst_quota_entity *entity, size_t type)
{
    return *(const char *const *)(const void *)((const char *)entity + entity_types[type].offset);
}

/* On the wire, the default entity has a null name. */
static struct str wire_name(const char *name)
{
    return name[0] == '\0' ? str_null() : str_of(name);
}

/* ---- describe ---- */

static int compare_names(const char *a, const char *b)
{
    return a == NULL || b == NULL ? (a != NULL) - (b != NULL) : strcmp(a, b);
}

static int compare_quota_entries(const void *a, const void *b)
{
    const struct pst_quota_entry *left = a, *right = b;
    int difference = 0;

    for (size_t type = 0; type < ENTITY_TYPES && difference == 0; type++)
        difference =
            compare_names(entity_part_name(&left->entity, type), entity_part_name(&right->entity, type));
    return difference;
}

static int compare_quota_keys(const void *a, const void *b)
{
    const struct pst_quota *left = a, *right = b;

    return strcmp(left->key, right->key);
}

static bool copy_entity(struct arena *arena, struct pst_quota_entity *to,
                        const struct describe_client_quotas_response_entry_data *from)
{
    for (int32_t i = 0; i < from->entity_count; i++)
        for (size_t type = 0; type < ENTITY_TYPES; type++) {
            const char **part = entity_part(to, type);

            if (!str_equal_text(from->entity[i].entity_type, entity_types[type].name))
                continue;
            *part = str_is_null(from->entity[i].entity_name)
                        ? PST_QUOTA_DEFAULT
                        : arena_str_dup(arena, from->entity[i].entity_name);
            if (*part == NULL)
                return false;
        }
    return true;
}

static bool copy_entry(struct arena *arena, struct pst_quota_entry *to,
                       const struct describe_client_quotas_response_entry_data *from)
{
    size_t count = from->values_count < 0 ? 0 : (size_t)from->values_count;
    struct pst_quota *quotas = arena_array(arena, count, sizeof *quotas);

    if (quotas == NULL || !copy_entity(arena, &to->entity, from))
        return false;
    for (size_t i = 0; i < count; i++) {
        quotas[i] = (struct pst_quota){arena_str_dup(arena, from->values[i].key), from->values[i].value};
        if (quotas[i].key == NULL)
            return false;
    }
    qsort(quotas, count, sizeof *quotas, compare_quota_keys);
    to->quotas = quotas;
    to->quota_count = count;
    return true;
}

static pst_err_t take_quotas(const struct describe_client_quotas_response *response,
                             const struct pst_quotas **ret, struct pst_error *error)
{
    size_t count = response->entries_count < 0 ? 0 : (size_t)response->entries_count;
    struct pst_quota_entry *entries = NULL;
    struct pst_quotas *result;
    struct arena *arena;
    bool copied = true;

    if (response->error_code != 0)
        return error_set_message(error, response->error_code, response->error_message);
    result = result_new(sizeof *result, &arena);
    if (result != NULL)
        entries = arena_array(arena, count, sizeof *entries);
    for (size_t i = 0; i < count && entries != NULL && copied; i++)
        copied = copy_entry(arena, &entries[i], &response->entries[i]);
    if (entries == NULL || !copied) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    qsort(entries, count, sizeof *entries, compare_quota_entries);
    *result = (struct pst_quotas){entries, count};
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_describe_quotas(struct pst_client *client, const struct pst_quota_entity *filter,
                              int64_t timeout_ms, const struct pst_quotas **ret, struct pst_error *error)
{
    struct describe_client_quotas_request_component_data components[ENTITY_TYPES];
    struct describe_client_quotas_request request;
    struct client_call call = {.api_key = API_DESCRIBE_CLIENT_QUOTAS, .version_max = 1, .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    message_init(&describe_client_quotas_request_schema, &request);
    request.components = components;
    for (size_t type = 0; type < ENTITY_TYPES && filter != NULL; type++) {
        struct describe_client_quotas_request_component_data *to = &components[request.components_count];
        const char *name = entity_part_name(filter, type);

        if (name == NULL)
            continue;
        message_init(&describe_client_quotas_request_component_data_schema, to);
        to->entity_type = str_of(entity_types[type].name);
        to->match_type = name[0] == '\0' ? 1 : 0; /* 1 matches the default, 0 the exact name */
        to->match = wire_name(name);
        request.components_count++;
    }
    call.deadline_us = call_deadline_us(client, timeout_ms);
    code = call_send(client, &call, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    code = take_quotas(reply.message, ret, error);
    reply_free(&reply);
    return code;
}

/* ---- change ---- */

static bool fill_quota_entry(struct arena *arena, struct alter_client_quotas_request_entry_data *to,
                             const struct pst_quota_changes *from)
{
    message_init(&alter_client_quotas_request_entry_data_schema, to);
    to->entity = arena_array(arena, ENTITY_TYPES, sizeof *to->entity);
    to->ops = arena_array(arena, from->change_count, sizeof *to->ops);
    if (to->entity == NULL || to->ops == NULL)
        return false;
    for (size_t type = 0; type < ENTITY_TYPES; type++) {
        const char *name = entity_part_name(&from->entity, type);

        if (name == NULL)
            continue;
        message_init(&alter_client_quotas_request_entity_data_schema, &to->entity[to->entity_count]);
        to->entity[to->entity_count].entity_type = str_of(entity_types[type].name);
        to->entity[to->entity_count++].entity_name = wire_name(name);
    }
    for (size_t i = 0; i < from->change_count; i++) {
        message_init(&alter_client_quotas_request_op_data_schema, &to->ops[i]);
        to->ops[i].key = str_of(from->changes[i].key);
        to->ops[i].value = from->changes[i].remove ? 0 : from->changes[i].value;
        to->ops[i].remove = from->changes[i].remove;
    }
    to->ops_count = (int32_t)from->change_count;
    return true;
}

static bool is_of_entity(const struct alter_client_quotas_response_entry_data *entry,
                         const struct pst_quota_entity *entity)
{
    int32_t parts = 0;

    for (size_t type = 0; type < ENTITY_TYPES; type++) {
        const char *name = entity_part_name(entity, type);
        bool found = name == NULL;

        parts += name != NULL;
        for (int32_t i = 0; i < entry->entity_count && !found; i++)
            found = str_equal_text(entry->entity[i].entity_type, entity_types[type].name) &&
                    str_equal(entry->entity[i].entity_name, wire_name(name));
        if (!found)
            return false;
    }
    return parts == entry->entity_count;
}

static void take_quota_outcome(struct pst_quota_changes *changes,
                               const struct alter_client_quotas_response *response)
{
    outcome_set(&changes->outcome, PST_ERR_BAD_RESPONSE,
                STR_LITERAL("the response does not include this item"));
    for (int32_t i = 0; i < response->entries_count; i++)
        if (is_of_entity(&response->entries[i], &changes->entity))
            outcome_set(&changes->outcome, response->entries[i].error_code,
                        response->entries[i].error_message);
}

static pst_err_t check_quota_changes(const struct pst_quota_changes *entities, size_t count,
                                     struct pst_error *error)
{
    for (size_t i = 0; i < count; i++) {
        const struct pst_quota_entity *entity = &entities[i].entity;

        if (entity->user == NULL && entity->client_id == NULL && entity->ip == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "quota %zu needs a user, a client id or an IP address", i);
        if (entities[i].changes == NULL && entities[i].change_count > 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "quota %zu has no changes", i);
        for (size_t k = 0; k < entities[i].change_count; k++)
            if (entities[i].changes[k].key == NULL)
                return error_set(error, PST_ERR_INVALID_ARGUMENT, "a change of quota %zu has no key", i);
    }
    return PST_ERR_NONE;
}

pst_err_t pst_alter_quotas(struct pst_client *client, struct pst_quota_changes *entities, size_t count,
                           bool validate_only, int64_t timeout_ms, struct pst_error *error)
{
    struct alter_client_quotas_request request;
    struct client_call call = {
        .target = CALL_CONTROLLER, .api_key = API_ALTER_CLIENT_QUOTAS, .version_max = 1, .request = &request};
    bool filled = true;
    struct arena *arena;
    struct reply reply;
    pst_err_t code;

    if (client == NULL || (entities == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and entities must be given");
    code = check_quota_changes(entities, count, error);
    if (code != PST_ERR_NONE)
        return code;
    message_init(&alter_client_quotas_request_schema, &request);
    arena = arena_new(SIZE_MAX / 2);
    request.entries = arena == NULL ? NULL : arena_array(arena, count, sizeof *request.entries);
    for (size_t i = 0; i < count && request.entries != NULL && filled; i++)
        filled = fill_quota_entry(arena, &request.entries[i], &entities[i]);
    if (request.entries == NULL || !filled) {
        arena_free(arena);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    request.entries_count = (int32_t)count;
    request.validate_only = validate_only;
    call.deadline_us = call_deadline_us(client, timeout_ms);
    code = call_send(client, &call, &reply, error);
    arena_free(arena);
    if (code != PST_ERR_NONE)
        return code;
    for (size_t i = 0; i < count; i++)
        take_quota_outcome(&entities[i], reply.message);
    reply_free(&reply);
    return PST_ERR_NONE;
}
