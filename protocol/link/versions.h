/* Which versions of each request a broker serves, from its ApiVersions answer.  Pure. */
#ifndef PENSTOCK_PROTOCOL_LINK_VERSIONS_H
#define PENSTOCK_PROTOCOL_LINK_VERSIONS_H

#include "msg/api_versions.h"
#include "protocol/link/exchange.h"

#define API_COUNT 128

struct api_range {
    int16_t low;
    int16_t high; /* below low: not served */
};

struct versions {
    struct api_range apis[API_COUNT];
    int16_t metadata_version; /* the highest level that the node supports; 0: it did not say */
};

void versions_read(struct versions *versions, const struct api_versions_response *response);
/* Sets exchange->version to the highest common version.  False: there is none. */
bool versions_choose(const struct versions *versions, struct exchange *exchange);

#endif
