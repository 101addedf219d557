#include "broker/services/admin/access/api_listeners.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/listener_rules.h"
#include "broker/core/options/listeners.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_login.h"
#include "common/json/json_writer.h"
#include "common/subnet.h"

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

unsigned find_anonymous_listeners(const struct broker_options *options)
{
    struct listener_addresses all;
    unsigned bits = 0;

    if (!read_all_listeners(options, &all))
        return 0;
    for (unsigned i = 0; i < all.count; i++) {
        if (all.at[i].name[0] != '\0' && listener_is_anonymous(options, &all.at[i]))
            bits |= 1u << i;
    }
    return bits;
}

static void put_listener(struct buf *to, const char *name, bool needs_login, bool loopback, bool is_own)
{
    json_open(to, NULL, '{');
    json_put_text(to, "name", str_of(name));
    json_put_bool(to, "needs_login", needs_login);
    json_put_bool(to, "loopback", loopback);
    json_put_bool(to, "own", is_own);
    json_close(to, '}');
}

/* A broker without a controller knows the protocol of the controllers' listener, but neither the
 * address that they bind nor their other settings. Only PLAINTEXT proves that the listener asks for
 * no login. */
static void put_open_listener_of_controllers(const struct broker_options *options, struct buf *to)
{
    struct listener_addresses all;
    const struct listener_address *last;

    if (!options_join_cluster(options) || options_run_controller(options) ||
        !listeners_with_controllers(options, &all) || all.count == 0)
        return;
    last = &all.at[all.count - 1];
    if (listener_is_for_controllers(options, last->name) && last->protocol == LISTENER_PLAINTEXT)
        put_listener(to, last->name, false, false, false);
}

static void put_listeners(const struct broker_options *options, unsigned anonymous, struct buf *to)
{
    struct listener_addresses all;

    if (!read_all_listeners(options, &all)) {
        json_put_null(to, "listeners");
        return;
    }
    json_open(to, "listeners", '[');
    for (const struct listener_address *listener = all.at; listener < all.at + all.count; listener++) {
        if (listener->name[0] != '\0')
            put_listener(to, listener->name, (anonymous & (1u << (listener - all.at))) == 0,
                         host_is_loopback(listener->host), true);
    }
    put_open_listener_of_controllers(options, to);
    json_close(to, ']');
}

void api_put_listeners(struct http_call *call)
{
    json_put_bool(&call->response_body, "http_is_open", http_login_is_open_to_all(call));
    put_listeners(call->admin->api->options, call->admin->anonymous_listeners, &call->response_body);
}
