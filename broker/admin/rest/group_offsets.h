/* How far groups have read, as far as the user of a call may know.  Thread: the handler's. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_GROUP_OFFSETS_H
#define PENSTOCK_BROKER_ADMIN_REST_GROUP_OFFSETS_H

#include "broker/admin/stats/group_lag.h"
#include "broker/http/http_call.h"

/* What several groups have committed, in the call's arena.  False: there was no answer, and the call has
 * ended. */
bool group_places_list(struct http_call *call, const struct str *groups, int32_t count,
                       struct group_places *ret);
/* The same for any number, with the assigned partitions that have no commit, measured and summed.  Other
 * brokers are asked once for all. */
bool group_places_read(struct http_call *call, const struct str *groups, int32_t count,
                       struct group_places *ret);

#endif
