#include "client/admin/controller_call.h"

#include "protocol/api.h"
#include "protocol/message_error.h"

int32_t controller_call_timeout_ms(const struct pst_client *client, int64_t deadline_us)
{
    int64_t left_ms = (deadline_us - client_now_us(client)) / 1000;

    if (left_ms > client_option(client, OPTION_REQUEST_TIMEOUT))
        left_ms = client_option(client, OPTION_REQUEST_TIMEOUT);
    return left_ms < 1 ? 1 : (int32_t)left_ms;
}

pst_err_t controller_call_send(struct pst_client *client, const struct client_call *call,
                               enum kafka_error misdirected, struct reply *ret, struct pst_error *error)
{
    for (unsigned attempt = 0;; attempt++) {
        pst_err_t code = call_send(client, call, ret, error);

        if (code != PST_ERR_NONE ||
            message_first_error(api_find(call->api_key)->response, ret->version, ret->message) != misdirected)
            return code;
        reply_free(ret);
        cluster_refresh(&client->cluster);
        code = call_pause(client, attempt, call->deadline_us, "the controller is changing", error);
        if (code != PST_ERR_NONE)
            return code;
    }
}
