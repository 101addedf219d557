/* From a frame to its handler: one table, which ApiVersions answers as well (law 8). */
#ifndef PENSTOCK_BROKER_API_DISPATCH_H
#define PENSTOCK_BROKER_API_DISPATCH_H

#include "broker/request/call.h"

/* The rows in ascending order of their keys. */
const struct api_row *dispatch_rows(unsigned *ret_count);
const struct api_row *dispatch_find(int16_t key); /* NULL: not served */
/* False: only controllers can do it, and there are none. */
bool dispatch_is_served(const struct api_row *row, const struct api_env *env);

#endif
