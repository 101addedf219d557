/* A user's permissions for a request that this broker sends to another broker as itself.
 *
 * All brokers have the same ACLs, so this broker decides as the other would have, from the request's row in
 * the dispatch table. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_PEER_ACCESS_H
#define PENSTOCK_BROKER_CORE_REQUEST_PEER_ACCESS_H

#include "broker/core/request/env.h"
#include "protocol/access/principal.h"
#include "protocol/message.h"

struct peer_access {
    const struct api_env *api;
    const struct principal *user;
    int16_t api_key;
    int16_t version;
    bool skips_audit;
};

/* Returns PST_DENIED if the user lacks a permission for any part of the request, or if this module does not
 * know the API. Returns PST_AGAIN while acls_may_be_stale, and for a change while audit_is_blocked. Logs a
 * permitted change in the audit log. */
MUST_CHECK enum pst_status peer_access_admit(const struct peer_access *access, int32_t broker_id,
                                             const void *request);
/* Removes from the response to an admitted request what the user may not see. */
void peer_access_filter(const struct peer_access *access, void *response);

/* Returns the first topic, group or transactional id of the request: the kind that its row authorizes.
 * Returns a null string if the request names none, or if this module does not know the API. */
struct str peer_access_subject(int16_t api_key, int16_t version, const void *request);

/* Returns true if the user may describe every topic that is assigned in `group`, which is a group of a
 * ConsumerGroupDescribe or ShareGroupDescribe response. Otherwise the user must not see the group. */
bool may_see_group_members(const struct api_env *api, const struct principal *user,
                           const struct message_schema *schema, const void *group);
/* The same for every topic of a streams group's topology. */
struct streams_group_describe_response_described_group;
bool may_see_streams_group(const struct api_env *api, const struct principal *user,
                           const struct streams_group_describe_response_described_group *group);

#endif
