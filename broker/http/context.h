/* What the HTTP handlers work with: the parts of a broker that serves, filled by broker.c. */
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
    struct series *series; /* NULL: the charts are empty */
};

#endif
