#include "broker/services/admin/access/api_listeners.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/listener_rules.h"
#include "broker/core/options/listeners.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_login.h"
#include "common/json/json_writer.h"

/* Unlike listeners_check, this function includes the listeners of the node's controller. */
static bool read_all_listeners(const struct broker_options *options, struct listener_addresses *ret)
{
    struct buf ignored;
    bool done;

    buf_init(&ignored, 0);
    done = listeners_parse(options->listeners, ret, &ignored) == PST_OK;
    for (unsigned i = 0; done && i < ret->count; i++) {
        struct listener_address *listener = &ret->at[i];

        if (options_run_controller(options) || !listener_is_for_controllers(options, listener->name))
            done = listeners_find_protocol(options, listener->name, &listener->protocol, &ignored) == PST_OK;
        else
            listener->name[0] = '\0'; /* the node does not open this listener */
    }
    buf_free(&ignored);
    return done;
}

void api_put_listeners(struct http_call *call)
{
    const struct broker_options *options = call->admin->api->options;
    struct buf *to = &call->response_body;
    struct listener_addresses all;

    json_put_bool(to, "http_is_open", http_login_is_open_to_all(call));
    if (!read_all_listeners(options, &all)) {
        json_put_null(to, "listeners");
        return;
    }
    json_open(to, "listeners", '[');
    for (const struct listener_address *listener = all.at; listener < all.at + all.count; listener++) {
        if (listener->name[0] == '\0')
            continue;
        json_open(to, NULL, '{');
        json_put_text(to, "name", str_of(listener->name));
        json_put_bool(to, "needs_login", !listener_is_anonymous(options, listener));
        json_put_bool(to, "loopback", listener_host_is_loopback(listener->host));
        json_close(to, '}');
    }
    json_close(to, ']');
}
