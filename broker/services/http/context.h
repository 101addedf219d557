/* The parts of a running broker that HTTP handlers use. The admin service owns the struct. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_CONTEXT_H
#define PENSTOCK_BROKER_SERVICES_HTTP_CONTEXT_H

#include <stdint.h>

struct api_env;
struct bookmarks;
struct http_queues;
struct proto_topics;
struct schema_cache;
struct socket_server;
struct series;

struct admin {
    struct api_env *api;
    struct proto_topics *proto_topics; /* NULL without penstock.protobuf.files */
    struct socket_server *network;
    unsigned anonymous_listeners; /* see find_anonymous_listeners */
    struct bookmarks *bookmarks;
    struct http_queues *queues;
    struct schema_cache *schemas;      /* NULL without a schema registry */
    struct series *_Atomic series;     /* if NULL, the charts are empty */
    _Atomic int64_t comparison_due_us; /* monotonic; private to settings_health.c */
};

#endif
