#include "client/core/request.h"

#include "protocol/api.h"
#include "protocol/message_error.h"

#define REQUEST_ARENA_BYTES ((size_t)256 * 1024 * 1024)

static struct request *request_of_exchange(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct request, exchange);
}

static enum pst_status encode(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct request *request = request_of_exchange(exchange);
    const struct message_schema *schema = api_find(request->api_key)->request;
    struct arena *arena = arena_new(REQUEST_ARENA_BYTES);
    void *message = arena == NULL ? NULL : arena_alloc_zero(arena, message_struct_size(schema));
    enum pst_status status = PST_NOMEM;

    if (message != NULL) {
        message_init(schema, message);
        if (request->fill(request, version, arena, message))
            status = message_encode(schema, version, message, out);
    }
    arena_free(arena);
    return status;
}

bool request_decode_response(const struct message_schema *schema, int16_t version, struct wire_reader reader,
                             struct arena *arena, void *response)
{
    enum pst_status status = message_decode(schema, version, &reader, arena, response);
    enum kafka_error code;

    if (status != PST_INVALID)
        return status == PST_OK;
    code = message_get_error(schema, version, response);
    message_init(schema, response);
    return code != 0 && message_set_error(schema, version, response, code);
}

static void request_done(struct exchange *exchange, const struct exchange_result *result)
{
    struct request *request = request_of_exchange(exchange);
    const struct message_schema *schema = api_find(request->api_key)->response;
    struct arena *arena;
    void *response;

    list_remove(&request->link);
    if (result->code != PST_ERR_NONE) {
        request->on_response(request, error_is_refusal(result->code) ? PST_ERR_TRANSPORT : result->code,
                             result->text, NULL);
        return;
    }
    request->frame = result->frame;
    arena = arena_new(REQUEST_ARENA_BYTES);
    response = arena == NULL ? NULL : arena_alloc_zero(arena, message_struct_size(schema));
    if (response == NULL)
        request->on_response(request, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY), NULL);
    else if (!request_decode_response(schema, result->version, result->reader, arena, response))
        request->on_response(request, PST_ERR_BAD_RESPONSE, pst_err_text(PST_ERR_BAD_RESPONSE), NULL);
    else
        request->on_response(request, PST_ERR_NONE, "", response);
    arena_free(arena);
}

static void release_request(struct exchange *exchange)
{
    struct request *request = request_of_exchange(exchange);

    request->free_request(request);
}

void request_send(struct pst_client *client, struct request *request, struct channel *channel,
                  struct list *in_flight, int64_t timeout_ms)
{
    list_init(&request->link);
    request->channel = channel;
    request->exchange = (struct exchange){.api_key = request->api_key,
                                          .version_min = request->version_min,
                                          .version_max = request->version_max,
                                          .deadline_us = client_now_us(client) + timeout_ms * 1000,
                                          .encode = encode,
                                          .done = request_done,
                                          .release = release_request};
    list_init(&request->exchange.link);
    if (channel == NULL) {
        request->on_response(request, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY), NULL);
        request->free_request(request);
        return;
    }
    list_push_back(in_flight, &request->link);
    channel_submit(channel, &request->exchange);
}

void request_withdraw(struct request *request)
{
    list_remove(&request->link);
    channel_withdraw(request->channel, &request->exchange);
}

void request_withdraw_all(struct list *in_flight)
{
    while (!list_is_empty(in_flight))
        request_withdraw(CONTAINER_OF(in_flight->next, struct request, link));
}
