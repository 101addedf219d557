#include "client/cli/schemas/registry_batch.h"

#include "common/json/json_writer.h"

#define BATCH_PATH         "/batch"
#define BATCH_REQUESTS_MAX 2000u
#define BATCH_BODY_BYTES   (512u << 10) /* the records then fit into the usual max.message.bytes */
#define CHANGE_TOO_LARGE   42209

static const struct json_node *responses_of_batch(const struct registry_reply *reply)
{
    const struct json_node *list = reply->status == 200 ? json_tree_get(reply->json, "responses") : NULL;

    return json_tree_is(list, '[') ? list : NULL;
}

static int64_t error_code_of_reply(const struct registry_reply *reply)
{
    return registry_number(json_tree_get(reply->json, "error_code"));
}

struct registry_batch registry_batch_open(const struct registry_client *client)
{
    struct registry_reply reply = registry_try(client, "POST", BATCH_PATH, "{\"requests\":[]}");

    return (struct registry_batch){client, .count_max = responses_of_batch(&reply) ? BATCH_REQUESTS_MAX : 1};
}

const struct registry_request *registry_batch_add(struct registry_batch *batch, const char *method,
                                                  const char *path, const char *json)
{
    struct registry_request *request =
        registry_require_memory(arena_alloc(batch->client->arena, sizeof *request));

    *request = (struct registry_request){method, path, json};
    *(batch->first == NULL ? &batch->first : &batch->last->next) = request;
    batch->last = request;
    return request;
}

/* Returns the body, with as many of the first requests as fit. */
static const char *write_batch_body(const struct registry_batch *batch, size_t *ret_count)
{
    struct buf json;

    *ret_count = 0;
    buf_init(&json, REGISTRY_BODY_BYTES_MAX);
    json_open(&json, NULL, '{');
    json_open(&json, "requests", '[');
    for (const struct registry_request *one = batch->first; one != NULL; one = one->next) {
        if (*ret_count == batch->count_max || json.length + str_of(one->json).length > BATCH_BODY_BYTES)
            break;
        json_open(&json, NULL, '{');
        json_put_text(&json, "method", str_of(one->method));
        json_put_text(&json, "path", str_of(one->path));
        if (one->json != NULL) {
            json_put_name(&json, STR_LITERAL("body"));
            buf_append_text(&json, one->json);
        }
        json_close(&json, '}');
        ++*ret_count;
    }
    json_close(&json, ']');
    json_close(&json, '}');
    return registry_keep_text(batch->client, &json);
}

/* Removes the first request, and returns whether the next may follow. */
static bool take_batch_reply(struct registry_batch *batch, struct registry_reply reply, int64_t harmless_code)
{
    struct registry_request *request = batch->first;

    batch->first = request->next;
    request->reply = reply;
    if (reply.status == 200)
        return true;
    request->reply.json = NULL;
    if ((reply.status == 404 && strcmp(request->method, "GET") == 0) ||
        (harmless_code != 0 && error_code_of_reply(&reply) == harmless_code))
        return true;
    registry_report(batch->client, request->path, &reply);
    return false;
}

/* The registry may respond only to the first requests, and has then not run the others. */
static bool take_batch_responses(struct registry_batch *batch, const struct json_node *responses,
                                 int64_t harmless_code)
{
    for (const struct json_node *one = responses->first; one != NULL; one = one->next) {
        struct registry_reply reply = {.json = json_tree_get(one, "body")};

        reply.status = reply.json == NULL ? 0 : (int)registry_number(json_tree_get(one, "status"));
        reply.problem = registry_text(reply.json, "message", "the response is not a schema registry's");
        if (!take_batch_reply(batch, reply, harmless_code))
            return false;
    }
    return true;
}

static bool send_next_requests(struct registry_batch *batch, int64_t harmless_code)
{
    const struct registry_request *first = batch->first;
    const struct json_node *responses;
    struct registry_reply reply;
    size_t count = 1;
    const char *body = batch->count_max > 1 ? write_batch_body(batch, &count) : NULL;

    if (count <= 1)
        return take_batch_reply(batch, registry_try(batch->client, first->method, first->path, first->json),
                                harmless_code);
    reply = registry_try(batch->client, "POST", BATCH_PATH, body);
    if (reply.status == 413 || error_code_of_reply(&reply) == CHANGE_TOO_LARGE) { /* nothing was stored */
        batch->count_max = count / 2;
        return true;
    }
    responses = responses_of_batch(&reply);
    if (responses != NULL && responses->count > 0 && responses->count <= count)
        return take_batch_responses(batch, responses, harmless_code);
    registry_report(batch->client, BATCH_PATH, &reply);
    return false;
}

bool registry_batch_send(struct registry_batch *batch, int64_t harmless_code)
{
    bool is_sent = true;

    while (is_sent && batch->first != NULL)
        is_sent = send_next_requests(batch, harmless_code);
    batch->first = NULL;
    return is_sent;
}
