#include "protocol/ops/user_allows.h"

#include "protocol/acl.h"
#include "protocol/api.h"

#include "msg/create_acls.h"
#include "msg/delete_acls.h"
#include "msg/describe_acls.h"

#define ACLS_VERSION 2

static enum kafka_error send_about_allows(struct user_allows *allows, int16_t api_key, void *request,
                                          void *response)
{
    struct request_sender *sender = allows->sender;
    enum kafka_error error = sender->send(sender, &(struct outgoing_request){.broker = TO_CONTROLLER,
                                                                             .api_key = api_key,
                                                                             .version = ACLS_VERSION,
                                                                             .request = request,
                                                                             .response = response,
                                                                             .arena = allows->arena});

    if (error != KAFKA_NONE)
        allows->problem = str_of(sender->problem);
    return error;
}

static enum kafka_error note_allows_result(struct user_allows *allows, enum kafka_error error,
                                           struct str message)
{
    if (error != KAFKA_NONE && message.length > 0)
        allows->problem = message;
    return error;
}

/* Counts the principal's allows, and lists the denies that must take their place. */
static enum kafka_error plan_allow_removal(struct user_allows *allows, struct str principal,
                                           struct create_acls_request *ret_denies)
{
    struct describe_acls_request request = {.resource_type_filter = ACL_ANY,
                                            .pattern_type_filter = ACL_ANY,
                                            .principal_filter = allows->may_be_open ? str_null() : principal,
                                            .operation = ACL_ANY,
                                            .permission_type = ACL_ANY};
    struct describe_acls_response found = {0};
    enum kafka_error error = send_about_allows(allows, API_DESCRIBE_ACLS, &request, &found);

    if (error != KAFKA_NONE || found.error_code == KAFKA_SECURITY_DISABLED)
        return error;
    ret_denies->creations =
        arena_array(allows->arena, (size_t)found.resources_count + 1, sizeof *ret_denies->creations);
    if (ret_denies->creations == NULL)
        return note_allows_result(allows, KAFKA_UNKNOWN_SERVER_ERROR, str_of(pst_status_text(PST_NOMEM)));
    for (int32_t i = 0; i < found.resources_count; i++) {
        const struct describe_acls_response_resource *resource = &found.resources[i];
        int32_t count = 0;

        for (int32_t k = 0; k < resource->acls_count; k++)
            count += resource->acls[k].permission_type == ACL_ALLOW &&
                     str_equal(resource->acls[k].principal, principal);
        allows->allow_count += (unsigned)count;
        if (allows->may_be_open && count > 0 && count == resource->acls_count)
            ret_denies->creations[ret_denies->creations_count++] =
                (struct create_acls_request_acl_creation){.resource_type = resource->resource_type,
                                                          .resource_name = resource->resource_name,
                                                          .resource_pattern_type = resource->pattern_type,
                                                          .principal = principal,
                                                          .host = STR_LITERAL(ACL_EVERYWHERE),
                                                          .operation = ACL_ALL,
                                                          .permission_type = ACL_DENY};
    }
    allows->deny_count = (unsigned)ret_denies->creations_count;
    return note_allows_result(allows, found.error_code, found.error_message);
}

static enum kafka_error create_closing_denies(struct user_allows *allows, struct create_acls_request *request)
{
    struct create_acls_response response = {0};
    enum kafka_error error = send_about_allows(allows, API_CREATE_ACLS, request, &response);

    for (int32_t i = 0; error == KAFKA_NONE && i < response.results_count; i++)
        error = note_allows_result(allows, response.results[i].error_code, response.results[i].error_message);
    return error;
}

static enum kafka_error delete_allows_of(struct user_allows *allows, struct str principal)
{
    struct delete_acls_request_filter filter = {.resource_type_filter = ACL_ANY,
                                                .pattern_type_filter = ACL_ANY,
                                                .principal_filter = principal,
                                                .operation = ACL_ANY,
                                                .permission_type = ACL_ALLOW};
    struct delete_acls_request request = {.filters = &filter, .filters_count = 1};
    struct delete_acls_response response = {0};
    enum kafka_error error = send_about_allows(allows, API_DELETE_ACLS, &request, &response);

    for (int32_t i = 0; error == KAFKA_NONE && i < response.filter_results_count; i++) {
        const struct delete_acls_response_filter_result *result = &response.filter_results[i];

        error = note_allows_result(allows, result->error_code, result->error_message);
        for (int32_t k = 0; error == KAFKA_NONE && k < result->matching_acls_count; k++)
            error = note_allows_result(allows, result->matching_acls[k].error_code,
                                       result->matching_acls[k].error_message);
    }
    return error;
}

enum kafka_error user_allows_remove(struct user_allows *allows)
{
    struct str principal = str_of(arena_printf(allows->arena, "User:%.*s", STR_FORMAT(allows->user)));
    struct create_acls_request denies = {0};
    enum kafka_error error;

    if (str_is_null(principal))
        return note_allows_result(allows, KAFKA_UNKNOWN_SERVER_ERROR, str_of(pst_status_text(PST_NOMEM)));
    if (str_equal_text(principal, ACL_ANYBODY)) /* another tool can store a password for this name */
        return KAFKA_NONE;
    error = plan_allow_removal(allows, principal, &denies);
    if (error != KAFKA_NONE || allows->allow_count == 0)
        return error;
    if (allows->is_sender)
        return note_allows_result(
            allows, KAFKA_POLICY_VIOLATION,
            STR_LITERAL("you cannot delete yourself while ACLs give you permissions; log "
                        "in as another administrator"));
    if (allows->only_counts)
        return KAFKA_NONE;
    if (denies.creations_count > 0)
        error = create_closing_denies(allows, &denies);
    return error == KAFKA_NONE ? delete_allows_of(allows, principal) : error;
}
