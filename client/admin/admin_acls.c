/* Describes, creates and deletes ACLs. */
#include "client/core/call.h"
#include "client/core/result.h"
#include "msg/create_acls.h"
#include "msg/delete_acls.h"
#include "msg/describe_acls.h"
#include "protocol/api.h"

#include <stdlib.h>

/* ---- names ---- */

static const char *acl_name_of(const char *const *names, size_t count, int value)
{
    return value < 1 || (size_t)value > count ? NULL : names[value - 1];
}

const char *pst_acl_resource_name(int resource)
{
    static const char *const names[] = {
        "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"};

    return acl_name_of(names, sizeof names / sizeof names[0], resource);
}

const char *pst_acl_pattern_name(int pattern)
{
    static const char *const names[] = {"ANY", "MATCH", "LITERAL", "PREFIXED"};

    return acl_name_of(names, sizeof names / sizeof names[0], pattern);
}

const char *pst_acl_operation_name(int operation)
{
    static const char *const names[] = {
        "ANY",
        "ALL",
        "READ",
        "WRITE",
        "CREATE",
        "DELETE",
        "ALTER",
        "DESCRIBE",
        "CLUSTER_ACTION",
        "DESCRIBE_CONFIGS",
        "ALTER_CONFIGS",
        "IDEMPOTENT_WRITE",
        "CREATE_TOKENS",
        "DESCRIBE_TOKENS",
        "TWO_PHASE_COMMIT",
    };

    return acl_name_of(names, sizeof names / sizeof names[0], operation);
}

const char *pst_acl_permission_name(int permission)
{
    static const char *const names[] = {"ANY", "DENY", "ALLOW"};

    return acl_name_of(names, sizeof names / sizeof names[0], permission);
}

/* ---- entries ---- */

/* A broker closes the connection if it receives an enum value that it does not know. */
static bool has_known_values(const struct pst_acl *acl)
{
    return pst_acl_resource_name(acl->resource) != NULL && pst_acl_pattern_name(acl->pattern) != NULL &&
           pst_acl_operation_name(acl->operation) != NULL && pst_acl_permission_name(acl->permission) != NULL;
}

static pst_err_t refuse_acl(size_t index, struct pst_error *error)
{
    return error_set(error, PST_ERR_INVALID_ARGUMENT, "ACL %zu has a missing or invalid field", index);
}

static int compare_acls_found(const void *a, const void *b)
{
    const struct pst_acl *left = a, *right = b;
    int difference = left->resource - right->resource;

    if (difference == 0)
        difference = strcmp(left->name, right->name);
    if (difference == 0)
        difference = left->pattern - right->pattern;
    if (difference == 0)
        difference = strcmp(left->principal, right->principal);
    return difference == 0 ? left->operation - right->operation : difference;
}

static bool copy_acl_texts(struct arena *arena, struct pst_acl *acl, struct str name, struct str principal,
                           struct str host)
{
    acl->name = arena_str_dup(arena, name);
    acl->principal = arena_str_dup(arena, principal);
    acl->host = arena_str_dup(arena, host);
    return acl->name != NULL && acl->principal != NULL && acl->host != NULL;
}

/* ---- describe ---- */

static size_t count_acls(const struct describe_acls_response *response)
{
    size_t count = 0;

    for (int32_t i = 0; i < response->resources_count; i++)
        count += response->resources[i].acls_count < 0 ? 0 : (size_t)response->resources[i].acls_count;
    return count;
}

static bool copy_described(struct arena *arena, const struct describe_acls_response *response,
                           struct pst_acl *to)
{
    for (int32_t i = 0; i < response->resources_count; i++) {
        const struct describe_acls_response_resource *resource = &response->resources[i];

        for (int32_t k = 0; k < resource->acls_count; k++, to++) {
            const struct describe_acls_response_acl_description *from = &resource->acls[k];

            *to = (struct pst_acl){.resource = resource->resource_type,
                                   .pattern = resource->pattern_type,
                                   .operation = from->operation,
                                   .permission = from->permission_type};
            if (!copy_acl_texts(arena, to, resource->resource_name, from->principal, from->host))
                return false;
        }
    }
    return true;
}

static pst_err_t take_described(const struct describe_acls_response *response, const struct pst_acls **ret,
                                struct pst_error *error)
{
    struct pst_acl *acls = NULL;
    size_t count = count_acls(response);
    struct pst_acls *result;
    struct arena *arena;

    if (response->error_code != 0)
        return error_set_message(error, response->error_code, response->error_message);
    result = result_new(sizeof *result, &arena);
    if (result != NULL)
        acls = arena_array(arena, count, sizeof *acls);
    if (acls == NULL || !copy_described(arena, response, acls)) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    qsort(acls, count, sizeof *acls, compare_acls_found);
    *result = (struct pst_acls){acls, count};
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_describe_acls(struct pst_client *client, const struct pst_acl *filter, int64_t timeout_ms,
                            const struct pst_acls **ret, struct pst_error *error)
{
    struct describe_acls_request request;
    struct client_call call = {
        .api_key = API_DESCRIBE_ACLS, .version_min = 1, .version_max = 3, .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || filter == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, filter and ret must be given");
    if (!has_known_values(filter))
        return refuse_acl(0, error);
    message_init(&describe_acls_request_schema, &request);
    request.resource_type_filter = (int8_t)filter->resource;
    request.resource_name_filter = str_of(filter->name);
    request.pattern_type_filter = (int8_t)filter->pattern;
    request.principal_filter = str_of(filter->principal);
    request.host_filter = str_of(filter->host);
    request.operation = (int8_t)filter->operation;
    request.permission_type = (int8_t)filter->permission;
    call.deadline_us = call_deadline_us(client, timeout_ms);
    code = call_send(client, &call, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    code = take_described(reply.message, ret, error);
    reply_free(&reply);
    return code;
}

/* ---- create ---- */

static void fill_creation(struct create_acls_request_acl_creation *to, const struct pst_acl *acl)
{
    message_init(&create_acls_request_acl_creation_schema, to);
    to->resource_type = (int8_t)acl->resource;
    to->resource_name = str_of(acl->name);
    to->resource_pattern_type = (int8_t)acl->pattern;
    to->principal = str_of(acl->principal);
    to->host = str_of(acl->host);
    to->operation = (int8_t)acl->operation;
    to->permission_type = (int8_t)acl->permission;
}

pst_err_t pst_create_acls(struct pst_client *client, struct pst_new_acl *acls, size_t count,
                          int64_t timeout_ms, struct pst_error *error)
{
    struct create_acls_request request;
    struct client_call call = {.target = CALL_CONTROLLER,
                               .api_key = API_CREATE_ACLS,
                               .version_min = 1,
                               .version_max = 3,
                               .request = &request};
    const struct create_acls_response *response;
    struct reply reply;
    pst_err_t code;

    if (client == NULL || (acls == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and acls must be given");
    for (size_t i = 0; i < count; i++)
        if (!has_known_values(&acls[i].acl) || acls[i].acl.name == NULL || acls[i].acl.principal == NULL ||
            acls[i].acl.host == NULL)
            return refuse_acl(i, error);
    message_init(&create_acls_request_schema, &request);
    request.creations = calloc(count + 1, sizeof *request.creations);
    if (request.creations == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++)
        fill_creation(&request.creations[i], &acls[i].acl);
    request.creations_count = (int32_t)count;
    call.deadline_us = call_deadline_us(client, timeout_ms);
    code = call_send(client, &call, &reply, error);
    free(request.creations);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    for (size_t i = 0; i < count; i++)
        if (i < (size_t)response->results_count)
            outcome_set(&acls[i].outcome, response->results[i].error_code,
                        response->results[i].error_message);
        else
            outcome_set(&acls[i].outcome, PST_ERR_BAD_RESPONSE,
                        STR_LITERAL("the response does not include this item"));
    reply_free(&reply);
    return PST_ERR_NONE;
}

/* ---- delete ---- */

static void fill_deletion(struct delete_acls_request_filter *to, const struct pst_acl *filter)
{
    message_init(&delete_acls_request_filter_schema, to);
    to->resource_type_filter = (int8_t)filter->resource;
    to->resource_name_filter = str_of(filter->name);
    to->pattern_type_filter = (int8_t)filter->pattern;
    to->principal_filter = str_of(filter->principal);
    to->host_filter = str_of(filter->host);
    to->operation = (int8_t)filter->operation;
    to->permission_type = (int8_t)filter->permission;
}

/* Records the first error of a filter.  Returns false if memory runs out. */
static bool note_deletion_failure(struct arena *arena, struct pst_acl_deletion *to, enum kafka_error code,
                                  struct str names)
{
    if (code == 0 || to->code != PST_ERR_NONE)
        return true;
    to->code = code;
    to->text = names.length > 0 ? arena_str_dup(arena, names) : pst_err_text(code);
    return to->text != NULL;
}

static bool copy_deletion(struct arena *arena, struct pst_acl_deletion *to,
                          const struct delete_acls_response_filter_result *from)
{
    size_t count = from->matching_acls_count < 0 ? 0 : (size_t)from->matching_acls_count;
    struct pst_acl *acls = arena_array(arena, count, sizeof *acls);

    to->text = "";
    to->acls = acls;
    if (acls == NULL || !note_deletion_failure(arena, to, from->error_code, from->error_message))
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct delete_acls_response_matching_acl *acl = &from->matching_acls[i];

        if (!note_deletion_failure(arena, to, acl->error_code, acl->error_message))
            return false;
        if (acl->error_code != 0)
            continue;
        acls[to->acl_count] = (struct pst_acl){.resource = acl->resource_type,
                                               .pattern = acl->pattern_type,
                                               .operation = acl->operation,
                                               .permission = acl->permission_type};
        if (!copy_acl_texts(arena, &acls[to->acl_count++], acl->resource_name, acl->principal, acl->host))
            return false;
    }
    qsort(acls, to->acl_count, sizeof *acls, compare_acls_found);
    return true;
}

static pst_err_t take_deletions(const struct delete_acls_response *response, size_t count,
                                const struct pst_acl_deletions **ret, struct pst_error *error)
{
    struct pst_acl_deletion *deletions = NULL;
    struct pst_acl_deletions *result;
    struct arena *arena;
    bool copied = true;

    if (response->filter_results_count < 0 || (size_t)response->filter_results_count != count)
        return error_set(error, PST_ERR_BAD_RESPONSE, "the response does not include every filter");
    result = result_new(sizeof *result, &arena);
    if (result != NULL)
        deletions = arena_array(arena, count, sizeof *deletions);
    for (size_t i = 0; i < count && deletions != NULL && copied; i++)
        copied = copy_deletion(arena, &deletions[i], &response->filter_results[i]);
    if (deletions == NULL || !copied) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    *result = (struct pst_acl_deletions){deletions, count};
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_delete_acls(struct pst_client *client, const struct pst_acl *filters, size_t count,
                          int64_t timeout_ms, const struct pst_acl_deletions **ret, struct pst_error *error)
{
    struct delete_acls_request request;
    struct client_call call = {.target = CALL_CONTROLLER,
                               .api_key = API_DELETE_ACLS,
                               .version_min = 1,
                               .version_max = 3,
                               .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || ret == NULL || (filters == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, filters and ret must be given");
    for (size_t i = 0; i < count; i++)
        if (!has_known_values(&filters[i]))
            return refuse_acl(i, error);
    message_init(&delete_acls_request_schema, &request);
    request.filters = calloc(count + 1, sizeof *request.filters);
    if (request.filters == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++)
        fill_deletion(&request.filters[i], &filters[i]);
    request.filters_count = (int32_t)count;
    call.deadline_us = call_deadline_us(client, timeout_ms);
    code = call_send(client, &call, &reply, error);
    free(request.filters);
    if (code != PST_ERR_NONE)
        return code;
    code = take_deletions(reply.message, count, ret, error);
    reply_free(&reply);
    return code;
}
