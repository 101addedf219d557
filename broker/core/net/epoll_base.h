/* Creates the libevent base of a thread that watches a mailbox. */
#ifndef PENSTOCK_BROKER_CORE_NET_EPOLL_BASE_H
#define PENSTOCK_BROKER_CORE_NET_EPOLL_BASE_H

#include <event2/event.h>

/* A mailbox needs edge-triggered events, so the base uses epoll whatever libevent's environment variables
 * say. Returns NULL on failure. The caller frees the base. */
static inline struct event_base *epoll_base_new(void)
{
    struct event_config *config = event_config_new();
    struct event_base *base;

    if (config == NULL)
        return NULL;
    event_config_require_features(config, EV_FEATURE_ET);
    event_config_set_flag(config, EVENT_BASE_FLAG_IGNORE_ENV);
    base = event_base_new_with_config(config);
    event_config_free(config);
    return base;
}

#endif
