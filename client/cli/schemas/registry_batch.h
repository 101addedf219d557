/* Collects requests to one registry, and sends them in order. Penstock's registry takes many at once, and
 * syncs their changes together. Any other gets them one by one. Main thread only. */
#ifndef PENSTOCK_CLIENT_CLI_SCHEMAS_REGISTRY_BATCH_H
#define PENSTOCK_CLIENT_CLI_SCHEMAS_REGISTRY_BATCH_H

#include "client/cli/schemas/registry_client.h"

struct registry_request {
    const char *method, *path, *json;
    struct registry_reply reply; /* its status is 0 until then, and its JSON is NULL unless that is 200 */
    struct registry_request *next;
};

struct registry_batch {
    const struct registry_client *client;
    struct registry_request *first, *last; /* not sent yet */
    size_t count_max;                      /* of one POST /batch; 1: send none */
};

/* Asks whether the registry takes batches. */
struct registry_batch registry_batch_open(const struct registry_client *client);
/* Borrows the texts; `json` may be NULL. The request lives in the client's arena. */
const struct registry_request *registry_batch_add(struct registry_batch *batch, const char *method,
                                                  const char *path, const char *json);
/* Sends and forgets the requests. At the first failure it prints an error, drops the rest and returns false.
 * Status 404 after a GET is no failure, nor is the registry's error `harmless_code`, which may be 0. */
bool registry_batch_send(struct registry_batch *batch, int64_t harmless_code);

#endif
