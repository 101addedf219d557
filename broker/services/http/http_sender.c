#include "broker/services/http/http_sender.h"

#include "broker/services/http/context.h"
#include "broker/services/http/other_brokers.h"
#include "common/list.h"

enum kafka_error http_sender_send(struct request_sender *base, const struct outgoing_request *outgoing)
{
    const struct http_sender *sender = CONTAINER_OF(base, struct http_sender, base);
    const struct broker_client client =
        http_broker_client(sender->call->admin, sender->call->principal, outgoing->arena, sender->timeout_ms);
    enum pst_status status =
        send_to_broker(&client, outgoing->broker < 0 ? client.api->node_id : outgoing->broker,
                       outgoing->api_key, outgoing->version, outgoing->request, outgoing->response);

    return error_of_send(client.api, outgoing->api_key, status);
}

static bool pause_http_sender(struct request_sender *base, int64_t wait_us)
{
    return http_stream_wait(CONTAINER_OF(base, struct http_sender, base)->call, wait_us);
}

struct http_sender http_sender_of(struct http_call *call, int timeout_ms)
{
    return (struct http_sender){{.send = http_sender_send, .wait = pause_http_sender}, call, timeout_ms};
}
