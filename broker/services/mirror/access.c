#include "broker/services/mirror/access.h"

#include "broker/services/mirror/source.h"
#include "common/os/completion.h"
#include "protocol/acl.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/describe_acls.h"
#include "msg/describe_log_dirs.h"
#include "msg/describe_user_scram_credentials.h"

#define ACCESS_WAIT_US 3000000

/* The mirror's thread uses the arena and the response only while their owner waits. */
struct access_query {
    struct mirror *mirror;
    struct arena *arena;
    struct describe_log_dirs_response *response;
    struct source_request acls;
    struct source_request users;
    unsigned pending;
    struct completion done;
};

static enum kafka_error error_of_link(link_err_t error)
{
    return error == LINK_ERR_UNSUPPORTED ? KAFKA_UNSUPPORTED_VERSION : KAFKA_NETWORK_EXCEPTION;
}

static bool keep_source_text(struct arena *arena, struct str text, struct str *ret)
{
    *ret = str_of_bytes(arena_str_dup(arena, text), text.length);
    return ret->at != NULL;
}

static enum kafka_error keep_source_acls(struct access_query *query,
                                         const struct describe_acls_response *found)
{
    struct describe_log_dirs_response_source_acl *acls;
    size_t count = 0;

    for (int32_t i = 0; i < found->resources_count; i++)
        count += (size_t)found->resources[i].acls_count;
    acls = arena_array(query->arena, count, sizeof *acls);
    if (acls == NULL)
        return KAFKA_MESSAGE_TOO_LARGE;
    query->response->source_acls = acls;
    for (int32_t i = 0; i < found->resources_count; i++) {
        const struct describe_acls_response_resource *resource = &found->resources[i];

        for (int32_t k = 0; k < resource->acls_count; k++, acls++) {
            acls->resource_type = resource->resource_type;
            acls->pattern_type = resource->pattern_type;
            acls->operation = resource->acls[k].operation;
            acls->permission_type = resource->acls[k].permission_type;
            if (!keep_source_text(query->arena, resource->resource_name, &acls->resource_name) ||
                !keep_source_text(query->arena, resource->acls[k].principal, &acls->principal) ||
                !keep_source_text(query->arena, resource->acls[k].host, &acls->host))
                return KAFKA_MESSAGE_TOO_LARGE;
        }
    }
    query->response->source_acls_count = (int32_t)count;
    return found->error_code;
}

static enum kafka_error keep_source_users(struct access_query *query,
                                          const struct describe_user_scram_credentials_response *found)
{
    struct str *names = arena_array(query->arena, (size_t)found->results_count, sizeof *names);

    if (names == NULL)
        return KAFKA_MESSAGE_TOO_LARGE;
    for (int32_t i = 0; i < found->results_count; i++) {
        if (!keep_source_text(query->arena, found->results[i].user, &names[i]))
            return KAFKA_MESSAGE_TOO_LARGE;
    }
    query->response->source_users = names;
    query->response->source_users_count = found->results_count;
    return found->error_code;
}

static void end_access_request(struct access_query *query)
{
    if (--query->pending == 0)
        completion_signal(&query->done);
}

static void take_source_acls(struct source_request *request, link_err_t error, const char *text,
                             const void *response)
{
    struct access_query *query = CONTAINER_OF(request, struct access_query, acls);

    (void)text;
    query->response->source_acls_error_code =
        (int16_t)(error == LINK_ERR_NONE ? keep_source_acls(query, response) : error_of_link(error));
    end_access_request(query);
}

static void take_source_users(struct source_request *request, link_err_t error, const char *text,
                              const void *response)
{
    struct access_query *query = CONTAINER_OF(request, struct access_query, users);

    (void)text;
    query->response->source_users_error_code =
        (int16_t)(error == LINK_ERR_NONE ? keep_source_users(query, response) : error_of_link(error));
    end_access_request(query);
}

static void send_access_requests(void *arg)
{
    struct access_query *query = arg;

    if (source_cluster_id(query->mirror->source) == NULL || source_problem(query->mirror->source) != NULL) {
        completion_signal(&query->done);
        return;
    }
    query->pending = 2;
    source_send(query->mirror->source, SOURCE_ANY_BROKER, &query->acls);
    source_send(query->mirror->source, SOURCE_ANY_BROKER, &query->users);
}

static void cancel_access_requests(void *arg)
{
    struct access_query *query = arg;

    source_cancel(&query->acls);
    source_cancel(&query->users);
}

void mirror_access_describe(struct mirror *mirror, struct arena *arena,
                            struct describe_log_dirs_response *ret)
{
    const struct describe_acls_request all_acls = {.resource_type_filter = ACL_ANY,
                                                   .pattern_type_filter = ACL_ANY,
                                                   .operation = ACL_ANY,
                                                   .permission_type = ACL_ANY};
    const struct describe_user_scram_credentials_request all_users = {0};
    struct access_query query = {mirror, arena, ret,
                                 .acls = {.api_key = API_DESCRIBE_ACLS,
                                          .version_min = 1,
                                          .version_max = 3,
                                          .body = &all_acls,
                                          .on_response = take_source_acls},
                                 .users = {.api_key = API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                           .version_min = 0,
                                           .version_max = 0,
                                           .body = &all_users,
                                           .on_response = take_source_users}};

    ret->source_acls_error_code = ret->source_users_error_code = KAFKA_NETWORK_EXCEPTION;
    if (mirror == NULL || mirror->source == NULL)
        return;
    completion_init(&query.done);
    reactor_run(&mirror->reactor, send_access_requests, &query);
    if (!completion_wait_for(&query.done, ACCESS_WAIT_US))
        reactor_run(&mirror->reactor, cancel_access_requests, &query);
}
