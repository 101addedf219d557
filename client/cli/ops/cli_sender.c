#include "client/cli/ops/cli_sender.h"

#include "client/admin/controller_call.h"
#include "client/core/call.h"
#include "common/list.h"
#include "protocol/api.h"

#include <time.h>

static void free_kept_reply(void *reply)
{
    reply_free(reply);
}

static enum call_target call_target_of(int32_t broker)
{
    if (broker == TO_CONTROLLER)
        return CALL_CONTROLLER;
    return broker == TO_ANY_BROKER ? CALL_ANY : CALL_BROKER;
}

static enum kafka_error send_through_library(struct request_sender *base,
                                             const struct outgoing_request *outgoing)
{
    struct cli_sender *sender = CONTAINER_OF(base, struct cli_sender, base);
    struct pst_client *client = sender->client != NULL ? sender->client : sender->cli->client;
    const struct api *api = api_find(outgoing->api_key);
    const struct client_call call = {
        .target = call_target_of(outgoing->broker),
        .broker = outgoing->broker,
        .api_key = api->key,
        .version_min = outgoing->version_min != 0 ? outgoing->version_min : outgoing->version,
        .version_max = outgoing->version,
        .request = outgoing->request,
        .deadline_us = call_deadline_us(client, sender->timeout_ms),
        .is_sent_once =
            !sender->repeats_all && outgoing->broker != TO_CONTROLLER && api->key != API_DESCRIBE_LOG_DIRS};
    struct reply *reply = arena_alloc_zero(outgoing->arena, sizeof *reply);
    struct pst_error error;

    if (reply == NULL || arena_on_clear(outgoing->arena, free_kept_reply, reply) != PST_OK) {
        base->problem = pst_status_text(PST_NOMEM);
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    if ((sender->repeats_all && outgoing->broker == TO_CONTROLLER
             ? controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, reply, &error)
             : call_send(client, &call, reply, &error)) != 0) {
        sender->error = error;
        base->problem = sender->error.text;
        return error.code == PST_ERR_TIMED_OUT || error.code == PST_ERR_TRANSPORT
                   ? KAFKA_NETWORK_EXCEPTION
                   : KAFKA_UNKNOWN_SERVER_ERROR;
    }
    memcpy(outgoing->response, reply->message, message_struct_size(api->response));
    return KAFKA_NONE;
}

bool cli_sender_wait(struct request_sender *sender, int64_t wait_us)
{
    (void)sender;
    if (wait_us > 0)
        nanosleep(&(struct timespec){.tv_sec = wait_us / 1000000, .tv_nsec = wait_us % 1000000 * 1000}, NULL);
    return true;
}

struct cli_sender cli_sender_of(const struct cli *cli, int64_t timeout_ms)
{
    return (struct cli_sender){.base = {.send = send_through_library, .wait = cli_sender_wait},
                               .cli = cli,
                               .timeout_ms = timeout_ms};
}
