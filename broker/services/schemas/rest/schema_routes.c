#include "broker/services/schemas/rest/schema_routes.h"

#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/schemas/rest/schema_batch.h"
#include "broker/services/schemas/rest/schema_deletion.h"
#include "broker/services/schemas/rest/schema_lookups.h"
#include "broker/services/schemas/rest/schema_register.h"
#include "broker/services/schemas/rest/schema_run.h"
#include "broker/services/schemas/rest/schema_settings.h"
#include "broker/services/schemas/rest/schema_unsupported.h"
#include "common/json/json_scan.h"
#include "common/utf8.h"

#define LONG_WAIT_US 100000

static void handle_schema_request(struct http_call *http);
static bool post_schema_batch(struct schema_call *call);

static const struct http_route routes[] = {
#define ROUTE(method, path, run, permission, flags)                                                          \
    {HTTP_##method,                                                                                          \
     HTTP_REGISTRY_PATH path,                                                                                \
     HTTP_ON_REGISTRY,                                                                                       \
     HTTP_FOR_USERS,                                                                                         \
     handle_schema_request,                                                                                  \
     NULL,                                                                                                   \
     (HTTP_##method & (HTTP_GET | HTTP_POST)) != 0 && ((flags)&COSTLY) == 0 ? HTTP_SERVES_SERIALIZERS        \
                                                                            : HTTP_NO_RECORDS},
#include "broker/services/schemas/rest/schema_routes.def"
#undef ROUTE
};

static const struct schema_operation operations[] = {
#define ROUTE(method, path, ...) {__VA_ARGS__},
#include "broker/services/schemas/rest/schema_routes.def"
#undef ROUTE
};

#define ROUTE_COUNT (sizeof routes / sizeof routes[0])

const struct http_route *schema_routes(unsigned *ret_count)
{
    *ret_count = ROUTE_COUNT;
    return routes;
}

static bool read_schema_body(struct schema_call *call)
{
    if ((call->method & (HTTP_POST | HTTP_PUT)) == 0)
        return true;
    call->body = json_checked(call->http->body);
    /* Other bytes than UTF-8 would change on their way into the topic, and the GUID with them. */
    if (json_kind(call->body) == '{' && utf8_is_valid(call->body))
        return true;
    return schema_fail(call, SR_BAD_REQUEST, "The body must be a JSON object in UTF-8.");
}

static void serve_schema_request(struct http_call *http)
{
    struct schema_call *call = http->state;

    /* the user's earlier requests may have used up the quota meanwhile */
    if (clock_monotonic_us(http->admin->api->clock) - call->begun_us > LONG_WAIT_US &&
        !http_admit_again(http))
        return;
    if (read_schema_body(call))
        schema_run(call, &operations[http->route - routes]);
    http_respond(http, schema_http_status(call->error), HTTP_REGISTRY_JSON);
}

/* What may parse a schema or wait for a leader runs on the user's share of the threads. */
static void handle_schema_request(struct http_call *http)
{
    struct schema_call *call = arena_alloc(http->arena, sizeof *call);

    if (!OPTION_NOW(http->options, registry_enable)) {
        http_problem(http, 403, NULL, NULL,
                     "the schema registry is disabled: penstock.registry.enable is false");
        return;
    }
    if (call == NULL) {
        api_no_memory(http);
        return;
    }
    *call = (struct schema_call){.http = http,
                                 .method = http->route->method,
                                 .arena = http->arena,
                                 .values = http->values,
                                 .query = &http->query,
                                 .begun_us = clock_monotonic_us(http->admin->api->clock),
                                 .must_be_quick = true,
                                 .response = &http->response_body};
    if (http_query_find(&http->query, "format").length == 0 &&
        schema_run_from_memory(call, &operations[http->route - routes])) {
        http_respond(http, 200, HTTP_REGISTRY_JSON);
        return;
    }
    call->must_be_quick = false;
    http->state = call;
    http_suspend(http);
    http_resume(http, serve_schema_request);
}

static const struct schema_operation *find_schema_route(enum http_method method, struct str target,
                                                        struct arena *arena, struct str *ret_values,
                                                        struct http_query *ret_query)
{
    struct str path = target, query = STR_LITERAL("");
    const char *mark = target.length == 0 ? NULL : memchr(target.at, '?', target.length);

    if (mark != NULL) {
        path.length = (size_t)(mark - target.at);
        query = str_of_bytes(mark + 1, target.length - path.length - 1);
    }
    if (str_is_null(target) || !http_query_parse(query, arena, ret_query))
        return NULL;
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        if (routes[i].method == method &&
            http_path_matches(path, routes[i].path + strlen(HTTP_REGISTRY_PATH), arena, ret_values))
            return &operations[i];
    }
    return NULL;
}

static bool post_schema_batch(struct schema_call *call)
{
    return schema_batch_run(call, find_schema_route);
}

int schema_routes_get(struct http_call *http, const char *target, struct buf *body)
{
    const struct schema_operation *operation;
    struct str values[HTTP_VALUES_MAX];
    struct http_query query;
    struct schema_call call = {.http = http,
                               .method = HTTP_GET,
                               .arena = arena_new(2 * SCHEMA_BYTES_MAX),
                               .values = values,
                               .query = &query,
                               .begun_us = clock_monotonic_us(http->admin->api->clock),
                               .response = body,
                               .error = SR_NO_PATH};

    if (call.arena == NULL)
        return schema_http_status(SR_STORE_FAILED);
    operation = find_schema_route(HTTP_GET, str_of(target), call.arena, values, &query);
    if (operation != NULL)
        schema_run(&call, operation);
    arena_free(call.arena);
    return schema_http_status(call.error);
}
