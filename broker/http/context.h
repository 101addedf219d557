/* The parts of a running broker that HTTP handlers use. broker.c fills them in. */
#ifndef PENSTOCK_BROKER_HTTP_CONTEXT_H
#define PENSTOCK_BROKER_HTTP_CONTEXT_H

struct api_env;
struct bookmarks;
struct network;
struct series;

struct admin {
    struct api_env *api;
    struct network *network;
    struct bookmarks *bookmarks;
    struct series *series; /* if NULL, the charts are empty */
};

#endif
