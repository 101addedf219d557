#include "broker/core/request/coordinator_call.h"

#include "protocol/error_codes.h"

struct coordinator_call {
    struct shard_request request;
    struct call *call;
    void (*on_response)(struct call *call, const void *response);
    void (*refuse)(struct call *call, enum kafka_error error);
    api_handler done;
};

/* Returns the client's address as Java prints it: "/127.0.0.1". */
static struct str client_host(struct call *call)
{
    const char *colon = strrchr(call->peer, ':');
    int length = colon == NULL ? (int)strlen(call->peer) : (int)(colon - call->peer);
    const char *host = arena_printf(call->arena, "/%.*s", length, call->peer);

    return host == NULL ? STR_LITERAL("") : str_of(host);
}

static struct shard_request shard_request_of(struct call *call)
{
    return (struct shard_request){.body = call->request,
                                  .version = call->version,
                                  .client_id =
                                      str_is_null(call->client_id) ? STR_LITERAL("") : call->client_id,
                                  .client_host = client_host(call),
                                  .principal = call->principal,
                                  .authorizer = call->env->authorizer,
                                  .arena = call->arena};
}

/* ---- one group ---- */

static void on_shard_response(struct shard_request *request, const void *response)
{
    const struct coordinator_call *one = CONTAINER_OF(request, struct coordinator_call, request);

    one->on_response(one->call, response);
}

static void call_sent(struct shard_request *request, enum kafka_error error)
{
    struct coordinator_call *one = CONTAINER_OF(request, struct coordinator_call, request);

    if (error != KAFKA_NONE)
        one->refuse(one->call, error);
    else if (one->done != NULL)
        one->done(one->call);
    else
        call_respond_prepared(one->call);
}

static void call_coordinator(struct call *call, struct coordinator *coordinator, struct str id,
                             shard_handler run, const void *body,
                             void (*on_response)(struct call *call, const void *response),
                             void (*refuse)(struct call *call, enum kafka_error error), api_handler done)
{
    struct coordinator_call *one = arena_alloc_zero(call->arena, sizeof *one);
    enum kafka_error error;

    if (one == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    one->request = shard_request_of(call);
    one->request.run = run;
    one->request.body = body;
    one->request.on_response = on_shard_response;
    one->request.sent = call_sent;
    one->call = call;
    one->on_response = on_response;
    one->refuse = refuse;
    one->done = done;
    error = coordinator_submit(coordinator, coordinator_partition_of(coordinator, id), &one->request);
    if (error != KAFKA_NONE)
        refuse(call, error);
}

void group_call_then(struct call *call, struct str group_id, shard_handler run, const void *body,
                     void (*on_response)(struct call *call, const void *response),
                     void (*refuse)(struct call *call, enum kafka_error error), api_handler done)
{
    enum kafka_error error = call_authorize(call, call->row->operation, ACL_GROUP, group_id);

    if (error != KAFKA_NONE)
        refuse(call, error);
    else
        call_coordinator(call, call->env->groups, group_id, run, body, on_response, refuse, done);
}

void group_call_in_part(struct call *call, struct str group_id, shard_handler run, const void *body,
                        void (*on_response)(struct call *call, const void *response),
                        void (*refuse)(struct call *call, enum kafka_error error))
{
    group_call_then(call, group_id, run, body, on_response, refuse, NULL);
}

void group_call(struct call *call, struct str group_id, shard_handler run,
                void (*refuse)(struct call *call, enum kafka_error error))
{
    group_call_in_part(call, group_id, run, call->request, call_prepare, refuse);
}

void txn_call(struct call *call, struct str txn_id, shard_handler run, const void *body,
              void (*refuse)(struct call *call, enum kafka_error error), api_handler done)
{
    enum kafka_error error = call_authorize(call, call->row->operation, ACL_TXN_ID, txn_id);

    if (error != KAFKA_NONE)
        refuse(call, error);
    else if (coordinator_partition_count(call->env->txns) == 0)
        refuse(call, KAFKA_NOT_COORDINATOR); /* the client's FindCoordinator then creates the topic */
    else
        call_coordinator(call, call->env->txns, txn_id, run, body, call_prepare, refuse, done);
}

enum kafka_error call_first_error(const struct call *call, struct str id, enum kafka_error error)
{
    enum kafka_error first = call_authorize(call, call->row->operation, call->row->resource, id);

    return first != KAFKA_NONE ? first : error;
}

/* ---- several groups or transactional ids ---- */

/* Returns KAFKA_NONE if the request was submitted to its shard. */
static enum kafka_error send_next(struct call_series *series)
{
    const struct api_row *row = series->call->row;

    series->id = str_null();
    series->kind->prepare(series);
    if (!str_is_null(series->id)) {
        enum kafka_error error = call_authorize(series->call, row->operation, row->resource, series->id);

        if (error != KAFKA_NONE)
            return error;
        series->partition = coordinator_partition_of(series->coordinator, series->id);
    }
    return coordinator_submit(series->coordinator, series->partition, &series->request);
}

static void continue_series(struct call_series *series)
{
    while (series->index < series->count) {
        enum kafka_error error = send_next(series);

        if (error == KAFKA_NONE)
            return;
        series->kind->refused(series, error);
        series->index++;
    }
    series->kind->end(series);
}

static void on_series_response(struct shard_request *request, const void *response)
{
    struct call_series *series = CONTAINER_OF(request, struct call_series, request);

    series->kind->on_response(series, response);
}

static void series_sent(struct shard_request *request, enum kafka_error error)
{
    struct call_series *series = CONTAINER_OF(request, struct call_series, request);

    if (error != KAFKA_NONE)
        series->kind->refused(series, error);
    series->index++;
    continue_series(series);
}

static void begin_series(struct call *call, struct coordinator *coordinator,
                         const struct call_series_kind *kind, int32_t count, void *response)
{
    struct call_series *series = arena_alloc_zero(call->arena, sizeof *series);

    if (series == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    series->request = shard_request_of(call);
    series->request.on_response = on_series_response;
    series->request.sent = series_sent;
    series->call = call;
    series->coordinator = coordinator;
    series->kind = kind;
    series->count = count;
    series->response = response;
    continue_series(series);
}

void group_series_begin(struct call *call, const struct call_series_kind *kind, int32_t count, void *response)
{
    begin_series(call, call->env->groups, kind, count, response);
}

void txn_series_begin(struct call *call, const struct call_series_kind *kind, int32_t count, void *response)
{
    begin_series(call, call->env->txns, kind, count, response);
}
