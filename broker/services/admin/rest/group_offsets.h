/* Reads the offsets of groups with the permissions of the call's user. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_GROUP_OFFSETS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_GROUP_OFFSETS_H

#include "broker/services/admin/stats/group_lag.h"
#include "broker/services/http/http_call.h"

struct group_name {
    struct str id;
    struct str protocol; /* as in ListGroups: "classic", "consumer", "share" or "streams" */
};

/* Reads the committed offsets of a group into the call's arena. Returns false, and ends the call, if the
 * request fails. */
bool group_lag_list(struct http_call *call, struct str group, struct group_lag *ret);
/* Like group_lag_list for any number of groups. Also adds the assigned partitions without a commit, and
 * measures the lag. The lookups at other brokers are batched for all groups. */
bool group_lag_read(struct http_call *call, const struct group_name *groups, int32_t count,
                    struct group_lag *ret);

#endif
