#include "broker/services/admin/rest/api_losses.h"

#include "broker/core/metadata/image/image.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "common/json/json_writer.h"
#include "common/list.h"
#include "protocol/api.h"
#include "protocol/ops/losses.h"

#define DISMISSAL_MS 10000 /* a broker syncs its lists before it responds */

struct losses_call {
    struct request_sender sender;
    struct http_call *call;
    struct cluster_losses losses;
    bool is_complete; /* every broker has listed its losses */
};

static enum kafka_error send_for_losses(struct request_sender *sender,
                                        const struct outgoing_request *outgoing)
{
    struct http_call *call = CONTAINER_OF(sender, struct losses_call, sender)->call;
    int timeout_ms = outgoing->api_key == API_DESCRIBE_LOG_DIRS ? PEER_CALL_MS : DISMISSAL_MS;
    enum pst_status status = http_send_to_broker(call, outgoing->broker, timeout_ms, outgoing->api_key,
                                                 outgoing->version, outgoing->request, outgoing->response);

    return error_of_send(call->admin->api, outgoing->api_key, status);
}

/* Returns false if it has ended the call. */
static bool ask_brokers_for_losses(struct http_call *call, struct losses_call *ret)
{
    const struct metadata_image *image = api_image(call);
    int32_t own_id = call->admin->api->node_id;

    if (image == NULL)
        return false;
    *ret = (struct losses_call){.sender.send = send_for_losses,
                                .call = call,
                                .losses = {.sender = &ret->sender, .arena = call->arena}};
    ret->is_complete = cluster_losses_add(&ret->losses, own_id) == KAFKA_NONE;
    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (broker->id != own_id &&
            (broker->fenced || cluster_losses_add(&ret->losses, broker->id) != KAFKA_NONE))
            ret->is_complete = false;
    }
    return true;
}

void handle_get_losses(struct http_call *call)
{
    struct buf *to = &call->response_body;
    char digest[LOSSES_DIGEST_BYTES];
    struct losses_call found;

    if (!api_require_cluster(call, ACL_DESCRIBE) || !ask_brokers_for_losses(call, &found))
        return;
    json_open(to, NULL, '{');
    json_open(to, "losses", '[');
    for (size_t i = 0; i < found.losses.count; i++) {
        json_open(to, NULL, '{');
        reported_loss_put_json(to, &found.losses.at[i]);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_put_text(to, "digest", str_of(cluster_losses_digest(&found.losses, digest)));
    json_put_bool(to, "complete", found.is_complete);
    json_close(to, '}');
    api_respond(call);
}

void handle_delete_losses(struct http_call *call)
{
    char digest[LOSSES_DIGEST_BYTES];
    struct losses_call found;
    enum kafka_error error;
    int32_t broker;

    if (!api_require_cluster(call, ACL_ALTER) || !ask_brokers_for_losses(call, &found))
        return;
    if ((found.losses.count > 0 || !found.is_complete) &&
        !str_equal_text(call->values[0], cluster_losses_digest(&found.losses, digest))) {
        http_problem(call, 409, NULL, NULL,
                     "nothing was dismissed, because the losses have changed or a broker does not respond: "
                     "list them again");
        return;
    }
    error = cluster_losses_dismiss(&found.losses, &broker);
    if (error == KAFKA_NONE)
        http_respond(call, 204, API_JSON);
    else
        http_problem(call, http_status_of_error(error), NULL, NULL,
                     "broker %d has not dismissed its losses: %s", (int)broker, kafka_error_text(error));
}
