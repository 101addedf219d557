/* DescribeAcls, CreateAcls, DeleteAcls. Where Kafka has an error message, this file has the same. */
#include "broker/core/api/admin/acls.h"

#include "broker/core/metadata/acls.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/session.h"
#include "protocol/access/acl_flaws.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/create_acls.h"
#include "msg/delete_acls.h"
#include "msg/describe_acls.h"

#include <stdlib.h>

/* Returns true if an element of the ACL or filter has the value UNKNOWN (0). Numbers that no version
 * defines are a different case. */
static bool has_unknown(const struct acl *acl)
{
    return acl->resource == 0 || acl->pattern == 0 || acl->operation == 0 || acl->permission == 0;
}

static const char no_authorizer[] = "No Authorizer is configured.";

/* Closes the connection, as Kafka does because it cannot parse such a request. Thread: loop. */
static void refuse_unknown(struct call *call)
{
    struct conn *conn = call->session->conn;

    call_end_silently(call);
    conn_close(conn, "an access control entry has an unknown element");
}

/* ---- describing ---- */

struct found_acls {
    struct acl filter;
    struct acl *acls; /* NULL: only count the matches */
    size_t count;
};

static bool find_one(void *arg, const struct acl *acl)
{
    struct found_acls *found = arg;

    if (found->acls != NULL)
        found->acls[found->count] = *acl;
    found->count++;
    return true;
}

static int compare_patterns(const struct acl *a, const struct acl *b)
{
    if (a->resource != b->resource)
        return a->resource - b->resource;
    return a->pattern != b->pattern ? a->pattern - b->pattern : str_compare(a->name, b->name);
}

static int compare_acls(const void *a, const void *b)
{
    const struct acl *x = a;
    const struct acl *y = b;
    int order = compare_patterns(x, y);

    if (order == 0)
        order = str_compare(x->principal, y->principal);
    if (order == 0)
        order = str_compare(x->host, y->host);
    return order != 0 ? order : x->operation - y->operation;
}

/* Groups the ACLs by resource pattern. They must be sorted. */
static bool fill_resources(struct arena *arena, const struct found_acls *found,
                           struct describe_acls_response *response)
{
    struct describe_acls_response_acl_description *acls = arena_array(arena, found->count, sizeof *acls);

    response->resources = arena_array(arena, found->count, sizeof *response->resources);
    if (acls == NULL || response->resources == NULL)
        return false;
    for (size_t i = 0; i < found->count; i++) {
        const struct acl *acl = &found->acls[i];

        if (i == 0 || compare_patterns(&found->acls[i - 1], acl) != 0)
            response->resources[response->resources_count++] =
                (struct describe_acls_response_resource){.resource_type = acl->resource,
                                                         .resource_name = acl->name,
                                                         .pattern_type = acl->pattern,
                                                         .acls = &acls[i]};
        response->resources[response->resources_count - 1].acls_count++;
        acls[i] = (struct describe_acls_response_acl_description){.principal = acl->principal,
                                                                  .host = acl->host,
                                                                  .operation = acl->operation,
                                                                  .permission_type = acl->permission};
    }
    return true;
}

static struct acl described_filter(const struct describe_acls_request *request)
{
    return (struct acl){.resource = request->resource_type_filter,
                        .pattern = request->pattern_type_filter,
                        .operation = request->operation,
                        .permission = request->permission_type,
                        .name = request->resource_name_filter,
                        .principal = request->principal_filter,
                        .host = request->host_filter};
}

/* Thread: worker. */
static void describe_acls(struct call *call)
{
    const struct metadata_image *image = call_image(call);
    struct found_acls found = {.filter = described_filter(call->request)};

    CALL_RESPONSE(describe_acls_response, response);
    if (image == NULL || !metadata_acl_each_match(image, &found.filter, find_one, &found))
        goto fail;
    found.acls = arena_array(call->arena, found.count, sizeof *found.acls);
    found.count = 0;
    if (found.acls == NULL || !metadata_acl_each_match(image, &found.filter, find_one, &found))
        goto fail;
    qsort(found.acls, found.count, sizeof *found.acls, compare_acls);
    if (!fill_resources(call->arena, &found, &response))
        goto fail;
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}

void api_handle_describe_acls(struct call *call)
{
    const struct acl filter = described_filter(call->request);

    CALL_RESPONSE(describe_acls_response, response);
    if (has_unknown(&filter)) {
        refuse_unknown(call);
    } else if (call->env->authorizer == NULL) {
        response.error_code = KAFKA_SECURITY_DISABLED;
        response.error_message = STR_LITERAL("No Authorizer is configured on the broker");
        call_respond(call, &response);
    } else {
        call_on_user_worker(call, describe_acls);
    }
}

/* ---- creating ---- */

struct acl_creation {
    struct metadata_op op;
    struct call *call;
    struct metadata_new_acl *acls;
    size_t count;
    struct create_acls_response response;
};

static void respond_acl_creation(struct metadata_op *op)
{
    struct acl_creation *creation = CONTAINER_OF(op, struct acl_creation, op);

    for (size_t i = 0; i < creation->count; i++) {
        const struct metadata_new_acl *acl = &creation->acls[i];

        creation->response.results[i].error_code = acl->error;
        creation->response.results[i].error_message =
            acl->error == KAFKA_NONE ? str_null() : str_of(acl->error_text);
    }
    call_respond(creation->call, &creation->response);
}

static struct acl created_acl(const struct create_acls_request_acl_creation *creation)
{
    return (struct acl){.resource = creation->resource_type,
                        .pattern = creation->resource_pattern_type,
                        .operation = creation->operation,
                        .permission = creation->permission_type,
                        .name = creation->resource_name,
                        .principal = creation->principal,
                        .host = creation->host};
}

/* An ACL that Kafka refuses too gets Kafka's error instead, and fails alone. */
static const char *new_deny_flaw(struct call *call, const struct acl *acl)
{
    const char *flaw = acl_deny_flaw(acl);

    return flaw != NULL && metadata_acl_fault(acl, call->arena) == NULL ? flaw : NULL;
}

bool creation_has_flawed_deny(struct call *call)
{
    const struct create_acls_request *request = call->request;

    for (int32_t i = 0; call->row->key == API_CREATE_ACLS && i < request->creations_count; i++) {
        const struct acl acl = created_acl(&request->creations[i]);

        if (new_deny_flaw(call, &acl) != NULL)
            return true;
    }
    return false;
}

/* The request's allows are refused too, because they may rely on the deny. */
static const char *explain_flawed_creation(struct call *call, const struct acl *acl)
{
    const char *flaw = new_deny_flaw(call, acl);
    const char *text;

    if (flaw == NULL)
        return "Not created, because a deny of the same request would match nothing.";
    text = arena_printf(call->arena, "This deny would match nothing: %s", flaw);
    return text != NULL ? text : flaw;
}

/* Thread: control, or any if there is no authorizer. */
static void create_acls(struct call *call)
{
    const struct create_acls_request *request = call->request;
    size_t count = (size_t)request->creations_count;
    bool has_authorizer = call->env->authorizer != NULL;
    struct acl_creation *creation = arena_alloc_zero(call->arena, sizeof *creation);
    struct metadata_new_acl *acls = arena_array(call->arena, count, sizeof *acls);
    struct create_acls_response_acl_creation_result *results =
        arena_array(call->arena, count, sizeof *results);

    if (creation == NULL || acls == NULL || results == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (size_t i = 0; i < count; i++)
        acls[i].acl = created_acl(&request->creations[i]);
    message_init(&create_acls_response_schema, &creation->response);
    creation->response.results = results;
    creation->response.results_count = request->creations_count;
    creation->op.done = respond_acl_creation;
    creation->call = call;
    creation->acls = acls;
    creation->count = count;
    if (has_authorizer && !creation_has_flawed_deny(call)) {
        metadata_create_acls(call->env->metadata, acls, (unsigned)count, call->arena, &creation->op);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        acls[i].error = has_authorizer ? KAFKA_INVALID_REQUEST : KAFKA_SECURITY_DISABLED;
        acls[i].error_text = has_authorizer ? explain_flawed_creation(call, &acls[i].acl) : no_authorizer;
    }
    respond_acl_creation(&creation->op);
}

void api_handle_create_acls(struct call *call)
{
    const struct create_acls_request *request = call->request;

    for (int32_t i = 0; i < request->creations_count; i++) {
        const struct acl acl = created_acl(&request->creations[i]);

        if (has_unknown(&acl)) {
            refuse_unknown(call);
            return;
        }
    }
    if (call->env->authorizer == NULL)
        create_acls(call);
    else
        call_on_control(call, create_acls);
}

/* ---- deleting ---- */

struct acls_deletion {
    struct metadata_op op;
    struct call *call;
    struct metadata_acl_deletion *filters;
    size_t count;
    struct delete_acls_response response;
};

static bool fill_deleted(struct call *call, const struct metadata_acl_deletion *filter,
                         struct delete_acls_response_filter_result *result)
{
    result->error_code = filter->error;
    result->error_message = filter->error == KAFKA_NONE ? str_null() : str_of(filter->error_text);
    result->matching_acls = arena_array(call->arena, filter->deleted_count, sizeof *result->matching_acls);
    if (result->matching_acls == NULL)
        return false;
    for (unsigned i = 0; i < filter->deleted_count; i++) {
        const struct acl *acl = &filter->deleted[i];

        result->matching_acls[result->matching_acls_count++] =
            (struct delete_acls_response_matching_acl){.resource_type = acl->resource,
                                                       .resource_name = acl->name,
                                                       .pattern_type = acl->pattern,
                                                       .principal = acl->principal,
                                                       .host = acl->host,
                                                       .operation = acl->operation,
                                                       .permission_type = acl->permission};
    }
    return true;
}

static void respond_acl_deletion(struct metadata_op *op)
{
    struct acls_deletion *deletion = CONTAINER_OF(op, struct acls_deletion, op);
    bool filled = true;

    for (size_t i = 0; i < deletion->count && filled; i++)
        filled = fill_deleted(deletion->call, &deletion->filters[i], &deletion->response.filter_results[i]);
    if (filled)
        call_respond(deletion->call, &deletion->response);
    else
        call_fail(deletion->call, "out of memory");
}

static struct acl deleting_filter(const struct delete_acls_request_filter *filter)
{
    return (struct acl){.resource = filter->resource_type_filter,
                        .pattern = filter->pattern_type_filter,
                        .operation = filter->operation,
                        .permission = filter->permission_type,
                        .name = filter->resource_name_filter,
                        .principal = filter->principal_filter,
                        .host = filter->host_filter};
}

/* Thread: control, or any if there is no authorizer. */
static void delete_acls(struct call *call)
{
    const struct delete_acls_request *request = call->request;
    size_t count = (size_t)request->filters_count;
    struct acls_deletion *deletion = arena_alloc_zero(call->arena, sizeof *deletion);
    struct metadata_acl_deletion *filters = arena_array(call->arena, count, sizeof *filters);
    struct delete_acls_response_filter_result *results = arena_array(call->arena, count, sizeof *results);

    if (deletion == NULL || filters == NULL || results == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (size_t i = 0; i < count; i++)
        filters[i].filter = deleting_filter(&request->filters[i]);
    message_init(&delete_acls_response_schema, &deletion->response);
    deletion->response.filter_results = results;
    deletion->response.filter_results_count = request->filters_count;
    deletion->op.done = respond_acl_deletion;
    deletion->call = call;
    deletion->filters = filters;
    deletion->count = count;
    if (call->env->authorizer != NULL) {
        metadata_delete_acls(call->env->metadata, filters, (unsigned)count, call->arena, &deletion->op);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        filters[i].error = KAFKA_SECURITY_DISABLED;
        filters[i].error_text = no_authorizer;
    }
    respond_acl_deletion(&deletion->op);
}

void api_handle_delete_acls(struct call *call)
{
    const struct delete_acls_request *request = call->request;

    for (int32_t i = 0; i < request->filters_count; i++) {
        const struct acl filter = deleting_filter(&request->filters[i]);

        if (has_unknown(&filter)) {
            refuse_unknown(call);
            return;
        }
    }
    if (call->env->authorizer == NULL)
        delete_acls(call);
    else
        call_on_control(call, delete_acls);
}
