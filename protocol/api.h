/* Kafka's APIs: keys, names, schemas and header versions. broker/core/api/dispatch.c lists the APIs that the
 * broker serves. */
#ifndef PENSTOCK_PROTOCOL_API_H
#define PENSTOCK_PROTOCOL_API_H

#include "protocol/message.h"

#define API(key, upper, lower, text) API_##upper = key,
enum api_key {
#include "protocol/apis.def"
};
#undef API

struct api {
    int16_t key;
    const char *name; /* "Produce" */
    const struct message_schema *request;
    const struct message_schema *response;
};

/* Returns NULL for an unknown key. */
const struct api *api_find(int16_t key);

/* Returns 2 (with tagged fields) for flexible versions, otherwise 1. */
int16_t api_request_header_version(const struct api *api, int16_t version);
/* Returns 1 (with tagged fields) for flexible versions, otherwise 0. Always returns 0 for ApiVersions. */
int16_t api_response_header_version(const struct api *api, int16_t version);

#endif
