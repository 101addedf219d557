/* Dispatches a frame to its handler. ApiVersions reports the same table, so the broker advertises exactly
 * what it serves. */
#ifndef PENSTOCK_BROKER_CORE_API_DISPATCH_H
#define PENSTOCK_BROKER_CORE_API_DISPATCH_H

#include "broker/core/request/call.h"

/* Returns the rows, sorted by API key. */
const struct api_row *dispatch_rows(unsigned *ret_count);
const struct api_row *dispatch_find(int16_t key); /* NULL if the API is not supported */
/* Returns false if only a controller can serve the API and the broker is standalone. */
bool dispatch_is_served(const struct api_row *row, const struct api_env *env);
/* Serves a call whose request is decoded. An on_response that is already set must call change_log_response.
 * Loop thread. */
void dispatch_call(struct call *call);

#endif
