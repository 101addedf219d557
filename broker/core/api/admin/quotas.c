/* DescribeClientQuotas, AlterClientQuotas. The error messages are Kafka's. */
#include "broker/core/metadata/quotas.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/alter_client_quotas.h"
#include "msg/describe_client_quotas.h"

#include <stdlib.h>

enum match {
    MATCH_EXACT = 0,
    MATCH_DEFAULT = 1,
    MATCH_SPECIFIED = 2,
};

typedef struct describe_client_quotas_request_component_data component;

/* ---- describing ---- */

static const char *component_fault(const component *wanted, struct arena *arena)
{
    switch (wanted->match_type) {
    case MATCH_EXACT:
        return str_is_null(wanted->match)
                   ? "Request specified MATCH_TYPE_EXACT, but set match string to null."
                   : NULL;
    case MATCH_DEFAULT:
        return str_is_null(wanted->match)
                   ? NULL
                   : "Request specified MATCH_TYPE_DEFAULT, but also specified a match string.";
    case MATCH_SPECIFIED:
        return str_is_null(wanted->match)
                   ? NULL
                   : "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.";
    default:
        return arena_printf(arena, "Unknown match type %d", wanted->match_type);
    }
}

static const char *filter_fault(struct call *call, enum kafka_error *ret_error)
{
    const struct describe_client_quotas_request *request = call->request;
    int32_t of_ip = 0;

    *ret_error = KAFKA_INVALID_REQUEST;
    for (int32_t i = 0; i < request->components_count; i++) {
        const component *wanted = &request->components[i];
        const char *fault = component_fault(wanted, call->arena);

        if (wanted->entity_type.length == 0)
            return "Invalid empty entity type.";
        for (int32_t k = 0; k < i; k++) {
            if (str_equal(request->components[k].entity_type, wanted->entity_type))
                return arena_printf(call->arena,
                                    "Entity type %.*s cannot appear more than once in the filter.",
                                    STR_FORMAT(wanted->entity_type));
        }
        if (fault != NULL)
            return fault;
        if (!str_equal_text(wanted->entity_type, "user") &&
            !str_equal_text(wanted->entity_type, "client-id") && !str_equal_text(wanted->entity_type, "ip")) {
            *ret_error = KAFKA_UNSUPPORTED_VERSION;
            return arena_printf(call->arena, "Unsupported entity type %.*s", STR_FORMAT(wanted->entity_type));
        }
        of_ip += str_equal_text(wanted->entity_type, "ip");
    }
    if (of_ip > 0 && request->components_count > 1)
        return "Invalid entity filter component combination. IP filter component should not be used with "
               "user or "
               "clientId filter component.";
    *ret_error = KAFKA_NONE;
    return NULL;
}

static bool fits_component(const struct metadata_quota *quota, const component *wanted)
{
    for (int32_t i = 0; i < quota->part_count; i++) {
        if (str_equal(quota->parts[i].type, wanted->entity_type))
            return wanted->match_type == MATCH_SPECIFIED || str_equal(quota->parts[i].name, wanted->match);
    }
    return false;
}

static bool is_quota_wanted(const struct describe_client_quotas_request *request,
                            const struct metadata_quota *quota)
{
    if (request->strict && quota->part_count != request->components_count)
        return false;
    for (int32_t i = 0; i < request->components_count; i++) {
        if (!fits_component(quota, &request->components[i]))
            return false;
    }
    return true;
}

static int compare_quota_entities(const struct metadata_quota *a, const struct metadata_quota *b)
{
    for (int32_t i = 0; i < a->part_count && i < b->part_count; i++) {
        int order = str_compare(a->parts[i].type, b->parts[i].type);

        if (order == 0)
            order = str_compare(a->parts[i].name, b->parts[i].name);
        if (order != 0)
            return order;
    }
    return a->part_count - b->part_count;
}

static int compare_quotas(const void *a, const void *b)
{
    const struct metadata_quota *x = a;
    const struct metadata_quota *y = b;
    int order = compare_quota_entities(x, y);

    return order != 0 ? order : str_compare(x->key, y->key);
}

/* Adds the quotas of one entity, which start at quotas[from]. Returns the index after the last one, or 0
 * if memory runs out. */
static size_t add_entry(struct call *call, const struct metadata_quota *quotas, size_t count, size_t from,
                        struct describe_client_quotas_response *response)
{
    struct describe_client_quotas_response_entry_data *entry = &response->entries[response->entries_count++];
    size_t to = from;

    while (to < count && compare_quota_entities(&quotas[from], &quotas[to]) == 0)
        to++;
    entry->entity = arena_array(call->arena, (size_t)quotas[from].part_count, sizeof *entry->entity);
    entry->values = arena_array(call->arena, to - from, sizeof *entry->values);
    if (entry->entity == NULL || entry->values == NULL)
        return 0;
    entry->entity_count = quotas[from].part_count;
    for (int32_t i = 0; i < quotas[from].part_count; i++) {
        entry->entity[i].entity_type = quotas[from].parts[i].type;
        entry->entity[i].entity_name = quotas[from].parts[i].name;
    }
    for (size_t i = from; i < to; i++) {
        entry->values[entry->values_count].key = quotas[i].key;
        entry->values[entry->values_count++].value = quotas[i].value;
    }
    return to;
}

void api_handle_describe_client_quotas(struct call *call)
{
    const struct metadata_image *image = call_image(call);
    struct metadata_quota *quotas;
    size_t count = 0, wanted = 0;
    const char *fault;

    CALL_RESPONSE(describe_client_quotas_response, response);
    fault = filter_fault(call, &response.error_code);
    if (fault != NULL) {
        response.error_message = str_of(fault);
        response.entries_count = -1;
        call_respond(call, &response);
        return;
    }
    if (image == NULL || !metadata_quotas(image, call->arena, &quotas, &count))
        goto fail;
    for (size_t i = 0; i < count; i++) {
        if (is_quota_wanted(call->request, &quotas[i]))
            quotas[wanted++] = quotas[i];
    }
    if (wanted > 0)
        qsort(quotas, wanted, sizeof *quotas, compare_quotas);
    response.entries = arena_array(call->arena, wanted, sizeof *response.entries);
    if (response.entries == NULL)
        goto fail;
    response.error_message = STR_LITERAL("");
    for (size_t i = 0; i < wanted;) {
        i = add_entry(call, quotas, wanted, i, &response);
        if (i == 0)
            goto fail;
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}

/* ---- altering.  Thread: control ---- */

static bool prepare_quota(struct call *call, const struct alter_client_quotas_request_entry_data *entry,
                          struct metadata_altered_quota *ret)
{
    struct metadata_quota_part *parts = arena_array(call->arena, (size_t)entry->entity_count, sizeof *parts);
    struct metadata_quota_change *changes =
        arena_array(call->arena, (size_t)entry->ops_count, sizeof *changes);
    struct str *keys = arena_array(call->arena, (size_t)entry->ops_count, sizeof *keys);
    const struct repeated *repeated;

    if (parts == NULL || changes == NULL || keys == NULL)
        return false;
    for (int32_t i = 0; i < entry->entity_count; i++)
        parts[i] = (struct metadata_quota_part){.type = entry->entity[i].entity_type,
                                                .name = entry->entity[i].entity_name};
    for (int32_t i = 0; i < entry->ops_count; i++) {
        changes[i] =
            (struct metadata_quota_change){entry->ops[i].key, entry->ops[i].value, entry->ops[i].remove};
        keys[i] = entry->ops[i].key;
    }
    *ret = (struct metadata_altered_quota){parts, entry->entity_count, changes, entry->ops_count, 0, NULL};
    repeated = repeated_find(call->arena, keys, (uint32_t)entry->ops_count);
    for (int32_t i = 0; i < entry->ops_count && repeated != NULL; i++) {
        if (repeated[i].first != (uint32_t)i)
            ret->error = KAFKA_INVALID_REQUEST;
    }
    return repeated != NULL;
}

/* Formats the entity as Kafka does: "{user=u}". */
static struct str entity_text(struct arena *arena, const struct alter_client_quotas_request_entry_data *entry)
{
    struct buf text;
    const char *copy;

    buf_init(&text, 65536);
    for (int32_t i = 0; i < entry->entity_count; i++) {
        struct str name = entry->entity[i].entity_name;

        buf_printf(&text, "%s%.*s=", i == 0 ? "{" : ", ", STR_FORMAT(entry->entity[i].entity_type));
        buf_append_str(&text, str_is_null(name) ? STR_LITERAL("null") : name);
    }
    buf_append_text(&text, "}");
    copy = arena_str_dup(arena, buf_view(&text));
    buf_free(&text);
    return str_of(copy);
}

struct quota_alteration {
    struct metadata_op op;
    struct call *call;
    struct metadata_altered_quota *quotas;
    const struct repeated *repeated; /* an entity that occurs more than once gets one result */
    size_t count;
    struct alter_client_quotas_response response;
};

static void respond_quota_alteration(struct metadata_op *op)
{
    struct quota_alteration *alteration = CONTAINER_OF(op, struct quota_alteration, op);
    struct alter_client_quotas_response *response = &alteration->response;
    struct call *call = alteration->call;

    for (size_t i = 0; i < alteration->count; i++) {
        const struct metadata_altered_quota *quota = &alteration->quotas[i];
        struct alter_client_quotas_response_entry_data *entry = &response->entries[response->entries_count];

        if (alteration->repeated[i].first != i)
            continue;
        response->entries_count++;
        entry->error_code = quota->error;
        entry->error_message = quota->error == KAFKA_NONE ? str_null() : str_of(quota->error_text);
        if (!MESSAGE_ARRAY(call->arena, entry->entity, quota->part_count)) {
            call_fail(call, "out of memory");
            return;
        }
        for (int32_t k = 0; k < quota->part_count; k++) {
            entry->entity[k].entity_type = quota->parts[k].type;
            entry->entity[k].entity_name = quota->parts[k].name;
        }
    }
    call_respond(call, response);
}

void api_handle_alter_client_quotas(struct call *call)
{
    const struct alter_client_quotas_request *request = call->request;
    size_t count = (size_t)request->entries_count;
    struct quota_alteration *alteration = arena_alloc_zero(call->arena, sizeof *alteration);
    struct metadata_altered_quota *quotas = arena_array(call->arena, count, sizeof *quotas);
    struct str *entities = arena_array(call->arena, count, sizeof *entities);
    const struct repeated *repeated;

    if (alteration == NULL || quotas == NULL || entities == NULL)
        goto fail;
    message_init(&alter_client_quotas_response_schema, &alteration->response);
    alteration->response.entries = arena_array(call->arena, count, sizeof *alteration->response.entries);
    if (alteration->response.entries == NULL)
        goto fail;
    for (size_t i = 0; i < count; i++) {
        entities[i] = entity_text(call->arena, &request->entries[i]);
        if (str_is_null(entities[i]) || !prepare_quota(call, &request->entries[i], &quotas[i]))
            goto fail;
    }
    repeated = repeated_find(call->arena, entities, (uint32_t)count);
    if (repeated == NULL)
        goto fail;
    for (size_t i = 0; i < count; i++) {
        if (quotas[i].error == KAFKA_NONE && repeated[repeated[i].first].count == 1)
            continue;
        quotas[i].error = KAFKA_INVALID_REQUEST;
        quotas[i].error_text =
            arena_printf(call->arena, "Ignoring duplicate entity ClientQuotaEntity(entries=%.*s)",
                         STR_FORMAT(entities[i]));
    }
    alteration->op.done = respond_quota_alteration;
    alteration->call = call;
    alteration->quotas = quotas;
    alteration->repeated = repeated;
    alteration->count = count;
    metadata_alter_quotas(call->env->metadata, quotas, (unsigned)count, request->validate_only, call->arena,
                          &alteration->op);
    return;

fail:
    call_fail(call, "out of memory");
}
