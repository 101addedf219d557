#include "broker/services/schemas/rest/schema_batch.h"

#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/schema_replay.h"
#include "common/json/json_scan.h"
#include "common/json/json_writer.h"
#include "common/os/clock.h"

/* A batch ends early at these limits, but never before its first request. */
#define BATCH_RESPONSE_BYTES (512u << 10)
#define BATCH_US             250000 /* other changes may have to wait for a second run */

struct schema_batch {
    struct schema_call *call;
    schema_route_finder *find_route;
    struct schema_state *state;     /* with the changes so far; no other thread sees it */
    struct schema_note **next_note; /* the end of call->note's list */
    struct arena *arena;            /* of one request */
    struct buf response;            /* of one request */
    size_t count;
};

static enum http_method method_of_batch_part(struct str name)
{
    if (str_equal_text(name, "GET"))
        return HTTP_GET;
    if (str_equal_text(name, "POST"))
        return HTTP_POST;
    if (str_equal_text(name, "PUT"))
        return HTTP_PUT;
    return str_equal_text(name, "DELETE") ? HTTP_DELETE : HTTP_PATCH; /* which no route has */
}

static void run_batch_part(const struct schema_batch *batch, struct schema_call *part, struct str request,
                           struct str *values, struct http_query *query)
{
    static const char *const names[] = {"method", "path", "body"};
    const struct schema_operation *operation;
    struct str fields[3];

    json_find_members(request, names, 3, fields);
    part->method = method_of_batch_part(json_unquote(fields[0], part->arena));
    operation =
        batch->find_route(part->method, json_unquote(fields[1], part->arena), part->arena, values, query);
    if ((part->method & (HTTP_POST | HTTP_PUT)) != 0)
        part->body = fields[2];
    if (operation == NULL || (operation->flags & ALONE) != 0)
        schema_fail(part, SR_BAD_REQUEST, "Give a method and a path that a batch supports.");
    else if ((part->method & (HTTP_POST | HTTP_PUT)) != 0 && json_kind(part->body) != '{')
        schema_fail(part, SR_BAD_REQUEST, "The body must be a JSON object.");
    else
        schema_run_in_batch(part, operation);
}

static enum pst_status take_part_records(struct schema_batch *batch, struct schema_records *records)
{
    struct record_walker *walker = NULL;
    struct record record;
    struct str bytes;
    enum pst_status status = records->status;
    const char *problem;

    if (status == PST_OK)
        status = record_batch_builder_finish(records->builder, &bytes);
    if (status == PST_OK)
        status = record_walker_open(bytes.at, bytes.length, bytes.length, &walker);
    if (status != PST_OK)
        return status;
    while (status == PST_OK && (status = record_walker_next(walker, &record)) == PST_OK) {
        schema_records_add(&batch->call->records, record.key, record.value);
        status = schema_replay(batch->state, &record, batch->arena, &problem);
    }
    record_walker_close(walker);
    return status == PST_EOF ? PST_OK : status;
}

/* Returns false if the whole batch has failed. */
static bool take_part_change(struct schema_batch *batch, struct schema_call *part)
{
    struct schema_call *call = batch->call;
    struct schema_note *note = arena_alloc(call->arena, sizeof *note);
    const char *subject = arena_str_dup(call->arena, part->subject);
    enum pst_status status =
        note == NULL || subject == NULL ? PST_NOMEM : take_part_records(batch, &part->records);

    if (status == PST_FULL)
        return schema_fail(call, SR_TOO_LARGE, "The change is too large.");
    if (status != PST_OK)
        return schema_fail_for_memory(call);
    *note = part->note;
    note->subject = str_of_bytes(subject, part->subject.length);
    *batch->next_note = note;
    batch->next_note = &note->next;
    call->has_deletion |= part->method == HTTP_DELETE;
    return true;
}

/* Returns whether the batch goes on. A request is left out entirely if its response has no room. */
static bool finish_batch_part(struct schema_batch *batch, struct schema_call *part)
{
    struct buf *to = batch->call->response;

    if (batch->count++ > 0 && to->length + batch->response.length > BATCH_RESPONSE_BYTES)
        return false;
    if (batch->response.status != PST_OK)
        return schema_fail_for_memory(batch->call);
    if (schema_has_change(part) && !take_part_change(batch, part))
        return false;
    json_open(to, NULL, '{');
    json_put_number(to, "status", schema_http_status(part->error));
    json_put_name(to, STR_LITERAL("body"));
    buf_append_str(to, buf_view(&batch->response));
    json_close(to, '}');
    return part->error == SR_OK || part->method == HTTP_GET;
}

static bool serve_batch_part(struct schema_batch *batch, struct str request)
{
    struct str values[HTTP_VALUES_MAX] = {0};
    struct http_query query;
    struct schema_call part = {.http = batch->call->http,
                               .arena = batch->arena,
                               .values = values,
                               .query = &query,
                               .begun_us = batch->call->begun_us,
                               .state = batch->state,
                               .response = &batch->response};
    bool goes_on;

    schema_records_init(&part.records, batch->call->records.time_ms);
    run_batch_part(batch, &part, request, values, &query);
    goes_on = finish_batch_part(batch, &part);
    schema_forget_needed(&part);
    schema_records_free(&part.records);
    buf_reset(&batch->response);
    arena_clear(batch->arena);
    return goes_on;
}

static void serve_batch_parts(struct schema_batch *batch, struct str requests)
{
    int64_t until_us = clock_monotonic_us(&real_clock) + BATCH_US;
    struct buf *to = batch->call->response;
    struct str request;

    json_open(to, NULL, '{');
    json_open(to, "responses", '[');
    while (json_next_item(&requests, NULL, &request)) {
        if (!serve_batch_part(batch, request) || clock_monotonic_us(&real_clock) >= until_us)
            break;
    }
    if (batch->call->error != SR_OK)
        return;
    json_close(to, ']');
    json_close(to, '}');
}

bool schema_batch_run(struct schema_call *call, schema_route_finder *find_route)
{
    struct str requests = schema_json_member(call->body, "requests");
    struct schema_batch batch = {.call = call, .find_route = find_route, .next_note = &call->note.next};

    if (json_kind(requests) != '[')
        return schema_fail(call, SR_BAD_REQUEST, "Set the field requests to a list.");
    batch.state = schema_state_new(call->state);
    batch.arena = arena_new(4 * SCHEMA_BYTES_MAX);
    buf_init(&batch.response, 4 * SCHEMA_BYTES_MAX);
    if (batch.state != NULL && batch.arena != NULL)
        serve_batch_parts(&batch, requests);
    else
        schema_fail_for_memory(call);
    buf_free(&batch.response);
    arena_free(batch.arena);
    schema_state_release(batch.state);
    return call->error == SR_OK;
}
