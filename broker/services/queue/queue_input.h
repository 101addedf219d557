/* Checks of the input that all queue requests share. They return false after ending the call with an error.
 * Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_INPUT_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_INPUT_H

#include "broker/services/http/api_read.h"

/* Checks the name of the group in the path, and the permission to read it. */
bool queue_require_group(struct http_call *call);
/* Checks that the queue in the path exists with all its parts. */
bool queue_require_ready(struct http_call *call, const struct metadata_image *image);
/* Checks a number of the request's body. */
bool queue_require_range(struct http_call *call, const char *field, int64_t value, int32_t min, int32_t max);

#endif
