#include "broker/services/admin/access/api_session.h"

#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_login.h"
#include "common/json/json_writer.h"

void handle_post_session(struct http_call *call)
{
    struct json_item body = api_body(call);
    struct str user = str_null(), password = str_null();

    JSON_READ_FIELDS(body, {"user", .text = &user}, {"password", .text = &password});
    if (str_is_null(user) || str_is_null(password))
        json_fail(body, "\"user\" and \"password\" are required");
    if (api_body_end(call) && http_login_start_session(call, user, password))
        http_respond(call, 204, API_JSON);
}

void handle_delete_session(struct http_call *call)
{
    if (http_login_end_session(call))
        http_respond(call, 204, API_JSON);
}

void api_put_login(struct http_call *call)
{
    static const enum acl_operation operations[] = {ACL_DESCRIBE, ACL_ALTER, ACL_DESCRIBE_CONFIGS,
                                                    ACL_ALTER_CONFIGS};
    struct buf *to = &call->response_body;

    json_put_bool(to, "has_session", http_login_has_session(call));
    json_put_bool(to, "takes_passwords", http_login_takes_passwords(call));
    json_put_bool(to, "has_authorizer", call->admin->api->authorizer != NULL);
    json_open(to, "cluster_operations", '[');
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        if (api_may_cluster(call, operations[i]))
            json_put_text(to, NULL, str_of(acl_code_name(ACL_FIELD_OPERATION, operations[i])));
    }
    json_close(to, ']');
}
