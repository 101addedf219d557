/* The API versions that a broker supports, from its ApiVersions response.  The functions are pure. */
#ifndef PENSTOCK_PROTOCOL_LINK_VERSIONS_H
#define PENSTOCK_PROTOCOL_LINK_VERSIONS_H

#include "msg/api_versions.h"
#include "protocol/link/exchange.h"

#define API_COUNT 128

struct api_range {
    int16_t low;
    int16_t high; /* below `low` if the API is not supported */
};

struct versions {
    struct api_range apis[API_COUNT];
    int16_t metadata_version; /* the highest level that the node supports; 0 if not reported */
};

void versions_read(struct versions *versions, const struct api_versions_response *response);
/* Sets exchange->version to the highest common version.  Returns false if there is none. */
bool versions_choose(const struct versions *versions, struct exchange *exchange);

#endif
