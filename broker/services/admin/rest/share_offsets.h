/* Reads and changes the start offsets of share groups with the permissions of the call's user. Each function
 * returns false, and ends the call, if it fails. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_SHARE_OFFSETS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_SHARE_OFFSETS_H

#include "broker/services/admin/stats/group_lag.h"
#include "broker/services/http/http_call.h"

/* Fills *lags, which has no partitions, if the group is a share group that has some. */
bool share_offsets_read(struct http_call *call, struct str group, struct group_lag *lags);
/* Sets the start offset of partitions[i] to targets[i]. */
bool share_offsets_set(struct http_call *call, struct str group, const struct partition_lag *partitions,
                       const int64_t *targets, int32_t count);
bool share_offsets_delete(struct http_call *call, struct str group, struct str topic);

#endif
