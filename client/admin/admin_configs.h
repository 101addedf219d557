/* Calls about configs for the command line; not part of the public API. */
#ifndef PENSTOCK_CLIENT_ADMIN_ADMIN_CONFIGS_H
#define PENSTOCK_CLIENT_ADMIN_ADMIN_CONFIGS_H

#include "client/core/call.h"
#include "client/include/penstock/penstock.h"
#include "common/str.h"

struct describe_configs_request;

struct config_query {
    const struct pst_resource *resources;
    size_t count;
    /* The broker that describes the topics, and fills in its own defaults.  -1: any. */
    int32_t broker;
    struct str *keys; /* NULL: all; only read */
    int32_t key_count;
    bool with_synonyms;
    bool with_docs;
};

/* Otherwise like pst_describe_configs. */
pst_err_t admin_query_configs(struct pst_client *client, const struct config_query *query, int64_t timeout_ms,
                              const struct pst_configs **ret, struct pst_error *error);

/* Returns a call to any broker, which borrows the request. */
struct client_call describe_configs_call(struct describe_configs_request *request, int64_t deadline_us);

#endif
