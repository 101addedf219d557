#include "broker/services/admin/access/api_acls.h"

#include "broker/core/acl/acl_authorizer.h"
#include "broker/core/metadata/acls.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "common/os/peer_address.h"
#include "protocol/access/acl_flaws.h"
#include "protocol/access/acl_rules.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/create_acls.h"
#include "msg/delete_acls.h"
#include "msg/describe_acls.h"

#define ACLS_PER_REQUEST_MAX 100
#define ACLS_VERSION         3

static void put_acl_entry(struct buf *to, const char *name, const struct acl *acl)
{
    json_open(to, name, '{');
    json_put_text(to, "principal", acl->principal);
    json_put_text(to, "permission", str_of(acl_code_name(ACL_FIELD_PERMISSION, acl->permission)));
    json_put_text(to, "operation", str_of(acl_code_name(ACL_FIELD_OPERATION, acl->operation)));
    json_put_text(to, "resource", str_of(acl_code_name(ACL_FIELD_RESOURCE, acl->resource)));
    json_put_text(to, "name", acl->name);
    json_put_text(to, "pattern", str_of(acl_code_name(ACL_FIELD_PATTERN, acl->pattern)));
    json_put_text(to, "host", acl->host);
    if (acl_warning(acl) != NULL)
        json_put_text(to, "warning", str_of(acl_warning(acl)));
    json_close(to, '}');
}

/* ---- listing ---- */

/* The item's name holds all fields, so that it is unique and `find` searches them. */
static bool list_acl_entry(struct http_call *call, struct api_list *list, const struct acl *acl)
{
    struct str user = http_query_find(&call->query, "principal");
    struct acl *kept;
    struct str name = str_of(arena_printf(
        call->arena, "%.*s\t%s\t%.*s\t%s\t%s\t%s\t%.*s", STR_FORMAT(acl->principal),
        acl_code_name(ACL_FIELD_RESOURCE, acl->resource), STR_FORMAT(acl->name),
        acl_code_name(ACL_FIELD_PATTERN, acl->pattern), acl_code_name(ACL_FIELD_PERMISSION, acl->permission),
        acl_code_name(ACL_FIELD_OPERATION, acl->operation), STR_FORMAT(acl->host)));

    if (user.length > 0 && !str_equal(acl->principal, user) && !str_equal_text(acl->principal, ACL_ANYBODY))
        return true;
    if (str_is_null(name) || !api_list_wants(list, name))
        return !str_is_null(name);
    kept = arena_alloc(call->arena, sizeof *kept);
    if (kept != NULL)
        *kept = *acl;
    return kept != NULL && api_list_add(call, list, 0, name, kept);
}

void handle_get_acls(struct http_call *call)
{
    const struct describe_acls_request request = {.resource_type_filter = ACL_ANY,
                                                  .pattern_type_filter = ACL_ANY,
                                                  .operation = ACL_ANY,
                                                  .permission_type = ACL_ANY};
    struct describe_acls_response response;
    struct api_list list;
    bool fits = true;

    if (!api_require_cluster(call, ACL_DESCRIBE) || !api_list_begin(call, false, &list) ||
        !local_client_send_or_fail(call, API_DESCRIBE_ACLS, ACLS_VERSION, &request, &response))
        return;
    if (response.error_code != KAFKA_NONE) {
        http_kafka_problem(call, response.error_code, response.error_message, NULL);
        return;
    }
    for (int32_t i = 0; i < response.resources_count; i++) {
        const struct describe_acls_response_resource *resource = &response.resources[i];

        for (int32_t k = 0; k < resource->acls_count && fits; k++)
            fits = list_acl_entry(call, &list,
                                  &(struct acl){.resource = resource->resource_type,
                                                .pattern = resource->pattern_type,
                                                .operation = resource->acls[k].operation,
                                                .permission = resource->acls[k].permission_type,
                                                .name = resource->resource_name,
                                                .principal = resource->acls[k].principal,
                                                .host = resource->acls[k].host});
    }
    if (!fits) {
        api_no_memory(call);
        return;
    }
    api_list_select_page(&list);
    api_list_open(call, &list);
    json_open(&call->response_body, "acls", '[');
    for (size_t i = 0; i < list.page_count; i++)
        put_acl_entry(&call->response_body, NULL, list.page[i].item);
    json_close(&call->response_body, ']');
    api_list_end(call);
}

/* ---- creating and deleting: a body names whole ACLs, so a missing field never matches more ---- */

struct acl_batch {
    struct acl at[ACLS_PER_REQUEST_MAX];
    int32_t count;
};

static void read_acl_code(struct json_item item, enum acl_field field, const char *expected, int8_t *ret)
{
    struct str text;

    if (!json_text(item, &text))
        return;
    *ret = (int8_t)acl_code_of(field, text);
    if (*ret <= ACL_ANY || (field == ACL_FIELD_PATTERN && *ret == ACL_MATCH))
        json_fail(item, expected);
}

static void read_acl_entry(struct json_item entry, struct acl *ret)
{
    struct json_item host, permission, pattern, operation, resource;
    struct str warning; /* a client may send back what it has listed */

    *ret = (struct acl){.pattern = ACL_LITERAL, .permission = ACL_ALLOW, .host = STR_LITERAL(ACL_EVERYWHERE)};
    JSON_READ_FIELDS(entry, {"principal", .text = &ret->principal}, {"name", .text = &ret->name},
                     {"host", .item = &host, .takes_null = true}, {"warning", .text = &warning},
                     {"permission", .item = &permission}, {"pattern", .item = &pattern},
                     {"operation", .item = &operation}, {"resource", .item = &resource});
    /* In Kafka's filters a null host means any. A deletion that took it for * would leave other ACLs in
     * force. */
    if (json_text(host, &ret->host) && str_is_null(ret->host))
        json_fail(host, "give an address or *, or leave the field out");
    read_acl_code(permission, ACL_FIELD_PERMISSION, "\"permission\" is ALLOW or DENY", &ret->permission);
    read_acl_code(pattern, ACL_FIELD_PATTERN, "\"pattern\" is LITERAL or PREFIXED", &ret->pattern);
    read_acl_code(operation, ACL_FIELD_OPERATION, "\"operation\" is a name such as READ, WRITE or ALL",
                  &ret->operation);
    read_acl_code(resource, ACL_FIELD_RESOURCE,
                  "\"resource\" is a type such as TOPIC, GROUP, CLUSTER or TRANSACTIONAL_ID", &ret->resource);
    if (ret->resource == ACL_CLUSTER && str_is_null(ret->name))
        ret->name = ACL_CLUSTER_NAME;
    if (str_is_null(ret->principal) || str_is_null(ret->name) || ret->operation == 0 || ret->resource == 0)
        json_fail(entry, "an ACL needs \"principal\", \"operation\", \"resource\" and \"name\"");
}

static bool read_acl_batch(struct http_call *call, struct acl_batch *ret)
{
    struct json_item body = api_body(call), acls, entry;

    ret->count = 0;
    JSON_READ_FIELDS(body, {"acls", .item = &acls});
    while (json_next_up_to(&acls, '[', ACLS_PER_REQUEST_MAX,
                           "there are too many ACLs; send at most 100 at a time", &entry))
        read_acl_entry(entry, &ret->at[ret->count++]);
    if (ret->count == 0)
        json_fail(body, "\"acls\" must have at least one ACL");
    return api_body_end(call) && api_require_cluster(call, ACL_ALTER);
}

static bool has_acl_entry(const struct metadata_image *image, const void *acl)
{
    return metadata_has_acl(image, acl);
}

static bool lacks_acl_entry(const struct metadata_image *image, const void *acl)
{
    return !has_acl_entry(image, acl);
}

/* The outcome of a request, in which each ACL succeeds or fails by itself. */
struct acl_outcome {
    int32_t failed;
    int32_t first; /* the index of the first ACL that has failed */
    enum kafka_error error;
    struct str text;
};

static void note_acl_result(struct acl_outcome *outcome, int32_t index, enum kafka_error error,
                            struct str text)
{
    if (error != KAFKA_NONE && outcome->failed++ == 0)
        *outcome = (struct acl_outcome){.failed = 1,
                                        .first = index,
                                        .error = error,
                                        .text = text.length > 0 ? text : str_of(kafka_error_text(error))};
}

static void respond_acl_failure(struct http_call *call, const struct acl_outcome *outcome, int32_t count,
                                const char *verb)
{
    struct str text = outcome->text;

    if (outcome->failed < count)
        text = str_of(arena_printf(call->arena, "%d of %d ACLs were %s, but not acls[%d]: %.*s",
                                   count - outcome->failed, count, verb, outcome->first, STR_FORMAT(text)));
    http_kafka_problem(call, outcome->error, text, NULL);
}

static bool check_new_acls(struct http_call *call, const struct acl_batch *batch)
{
    for (int32_t i = 0; i < batch->count; i++) {
        const char *flaw = acl_flaw(&batch->at[i]);

        if (flaw == NULL)
            continue;
        http_kafka_problem(
            call, KAFKA_INVALID_REQUEST,
            str_of(arena_printf(call->arena, "No ACL was created, because of acls[%d]: %s", i, flaw)), NULL);
        return false;
    }
    return true;
}

void handle_post_acls(struct http_call *call)
{
    struct create_acls_request_acl_creation creations[ACLS_PER_REQUEST_MAX];
    struct create_acls_request request = {.creations = creations};
    struct create_acls_response response;
    struct acl_outcome outcome = {0};
    struct acl_batch batch;

    if (!read_acl_batch(call, &batch) || !check_new_acls(call, &batch))
        return;
    for (const struct acl *acl = batch.at; acl < batch.at + batch.count; acl++)
        creations[request.creations_count++] =
            (struct create_acls_request_acl_creation){.resource_type = acl->resource,
                                                      .resource_name = acl->name,
                                                      .resource_pattern_type = acl->pattern,
                                                      .principal = acl->principal,
                                                      .host = acl->host,
                                                      .operation = acl->operation,
                                                      .permission_type = acl->permission};
    if (!local_client_send_or_fail(call, API_CREATE_ACLS, ACLS_VERSION, &request, &response))
        return;
    for (int32_t i = 0; i < batch.count; i++) {
        if (i < response.results_count)
            note_acl_result(&outcome, i, response.results[i].error_code, response.results[i].error_message);
        else
            note_acl_result(&outcome, i, KAFKA_UNKNOWN_SERVER_ERROR, str_null());
    }
    if (outcome.failed > 0) {
        respond_acl_failure(call, &outcome, batch.count, "created");
        return;
    }
    api_await_change(call, has_acl_entry, &batch.at[batch.count - 1]);
    http_respond(call, 201, API_JSON);
}

void handle_delete_acls(struct http_call *call)
{
    struct delete_acls_request_filter filters[ACLS_PER_REQUEST_MAX];
    struct delete_acls_request request = {.filters = filters};
    struct delete_acls_response response;
    struct acl_outcome outcome = {0};
    struct acl_batch batch;
    int64_t deleted = 0;

    if (!read_acl_batch(call, &batch))
        return;
    for (const struct acl *acl = batch.at; acl < batch.at + batch.count; acl++)
        filters[request.filters_count++] =
            (struct delete_acls_request_filter){.resource_type_filter = acl->resource,
                                                .resource_name_filter = acl->name,
                                                .pattern_type_filter = acl->pattern,
                                                .principal_filter = acl->principal,
                                                .host_filter = acl->host,
                                                .operation = acl->operation,
                                                .permission_type = acl->permission};
    if (!local_client_send_or_fail(call, API_DELETE_ACLS, ACLS_VERSION, &request, &response))
        return;
    for (int32_t i = 0; i < batch.count; i++) {
        const struct delete_acls_response_filter_result *result =
            i < response.filter_results_count ? &response.filter_results[i] : NULL;

        if (result == NULL)
            note_acl_result(&outcome, i, KAFKA_UNKNOWN_SERVER_ERROR, str_null());
        else if (result->matching_acls_count > 0 && result->matching_acls[0].error_code != KAFKA_NONE)
            note_acl_result(&outcome, i, result->matching_acls[0].error_code,
                            result->matching_acls[0].error_message);
        else
            note_acl_result(&outcome, i, result->error_code, result->error_message);
        if (result != NULL && result->matching_acls_count > 0)
            deleted++;
    }
    if (outcome.failed > 0) {
        respond_acl_failure(call, &outcome, batch.count, "deleted");
        return;
    }
    api_await_change(call, lacks_acl_entry, &batch.at[batch.count - 1]);
    json_open(&call->response_body, NULL, '{');
    json_put_number(&call->response_body, "deleted", deleted);
    json_close(&call->response_body, '}');
    api_respond(call);
}

/* ---- "may this user do that?" ---- */

/* Spells the address as the broker spells those of its clients. An empty text stays empty. */
static bool read_checked_host(struct str text, char ret[PEER_HOST_BYTES])
{
    ret[0] = '\0';
    return text.length == 0 || peer_host_normalize(text.at, ret);
}

/* Reads the question into a filter for the ACLs that cover its resource. */
static bool read_acl_question(struct http_call *call, struct acl *ret, struct principal *ret_principal,
                              char ret_host[PEER_HOST_BYTES])
{
    const struct http_query *query = &call->query;
    struct str who = http_query_find(query, "principal");
    const char *colon = who.length == 0 ? NULL : memchr(who.at, ':', who.length);

    *ret = (struct acl){
        .resource = (int8_t)acl_code_of(ACL_FIELD_RESOURCE, http_query_find(query, "resource")),
        .operation = (int8_t)acl_code_of(ACL_FIELD_OPERATION, http_query_find(query, "operation")),
        .pattern = ACL_MATCH,
        .permission = ACL_ANY,
        .name = http_query_find(query, "resource_name"),
        .principal = who};
    if (ret->resource == ACL_CLUSTER)
        ret->name = ACL_CLUSTER_NAME;
    if (colon == NULL) {
        http_problem(call, 400, NULL, "principal",
                     "principal: expected a type and a name, such as User:alice");
    } else if (ret->operation <= ACL_ALL) {
        http_problem(call, 400, NULL, "operation",
                     "operation: expected one operation, such as READ or WRITE");
    } else if (ret->resource < ACL_TOPIC || ret->resource > ACL_TXN_ID) {
        http_problem(call, 400, NULL, "resource",
                     "resource: expected TOPIC, GROUP, CLUSTER or TRANSACTIONAL_ID");
    } else if (ret->name.length == 0) {
        http_problem(call, 400, NULL, "resource_name", "resource_name: expected the name of the resource");
    } else if (!read_checked_host(http_query_find(query, "host"), ret_host)) {
        http_problem(call, 400, NULL, "host", "host: expected an IP address");
    } else {
        *ret_principal =
            (struct principal){.type = str_of_bytes(who.at, (size_t)(colon - who.at)),
                               .name = str_of_bytes(colon + 1, (size_t)(who.at + who.length - colon - 1)),
                               .host = str_of(ret_host)};
        return true;
    }
    return false;
}

/* Ends the walk at an ACL for the principal and the resource that applies only to some hosts. */
static bool is_for_any_host(void *arg, const struct acl *acl)
{
    struct acl filter = *(const struct acl *)arg;

    filter.operation = ACL_ANY;
    if (str_equal_text(acl->principal, ACL_ANYBODY))
        filter.principal = str_null();
    return str_equal_text(acl->host, ACL_EVERYWHERE) || !acl_matches_filter(acl, &filter);
}

static const char *acl_reason_name(const struct acl_verdict *verdict)
{
    if (verdict->reason == ACL_NO_ENTRY)
        return verdict->allowed ? "open_resource" : "no_acl";
    return verdict->reason == ACL_SUPER_USER ? "super_user" : "acl";
}

void handle_get_acl_check(struct http_call *call)
{
    const struct authorizer *authorizer = call->admin->api->authorizer;
    struct acl_verdict verdict = {.allowed = true, .reason = ACL_NO_ENTRY};
    struct buf *to = &call->response_body;
    const struct metadata_image *image;
    char host[PEER_HOST_BYTES];
    struct principal principal;
    struct acl question;

    if (!api_require_cluster(call, ACL_DESCRIBE) || !read_acl_question(call, &question, &principal, host))
        return;
    image = api_image(call);
    if (image == NULL)
        return;
    if (authorizer != NULL &&
        !acl_authorizer_explain(authorizer, &principal, (enum acl_operation)question.operation,
                                (enum acl_resource)question.resource, question.name, call->arena, &verdict)) {
        api_no_memory(call);
        return;
    }
    json_open(to, NULL, '{');
    json_put_bool(to, "allowed", verdict.allowed);
    json_put_text(to, "reason", str_of(authorizer == NULL ? "no_authorizer" : acl_reason_name(&verdict)));
    if (verdict.reason == ACL_BY_ENTRY)
        put_acl_entry(to, "acl", &verdict.entry);
    else
        json_put_null(to, "acl");
    json_put_bool(to, "may_depend_on_host",
                  authorizer != NULL && host[0] == '\0' && verdict.reason != ACL_SUPER_USER &&
                      !metadata_acl_each(image, is_for_any_host, &question));
    json_close(to, '}');
    api_respond(call);
}
