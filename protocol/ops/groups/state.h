/* Reads the members and offsets of groups of any type from their coordinators, many groups in one request.
 * Errors and threads are as in client.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_STATE_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_STATE_H

#include "protocol/groups/streams_tasks.h"
#include "protocol/ops/groups/client.h"
#include "protocol/ops/groups/rows.h"
#include "protocol/ops/transactions/holder.h"

struct group_reader {
    struct str id, client_id;
    struct str host;    /* as Java writes it: "/10.0.0.1" */
    struct str process; /* only in a streams group */
    int32_t partition_count;
    const struct str *topics; /* that it subscribes to by name */
    int32_t topic_count;
};

struct group_state {
    /* The caller sets these three, and zeroes the rest. */
    struct str name;
    int32_t coordinator; /* -1: unknown */
    struct str type;     /* "classic", "consumer", "share" or "streams"; null: unknown */

    /* Why the members are unknown: GROUP_ID_NOT_FOUND, for example. After TOPIC_AUTHORIZATION_FAILED, which
     * means that they read a topic that is hidden from the user, `lags` still has the other topics. */
    enum kafka_error error;
    const char *problem; /* unless NULL, it says more than the error's code */
    struct str state;    /* Kafka's name, such as "Stable"; stays as it is if it is unknown */
    struct str assignor;
    int32_t operations; /* the ACL_BITs of what the user may do; negative: unknown */
    struct group_reader *members;
    int32_t member_count;
    const struct described_task *tasks; /* NULL unless it is a streams group */
    size_t task_count;
    struct group_lag lags;     /* the committed and the assigned partitions, without their ranges */
    struct txn_holder *holder; /* from groups_read_lag: the oldest that holds unread records; may be NULL */
};

/* Each group gets its own errors, so this fails only if the arena is full. */
MUST_CHECK bool groups_read(struct group_client *client, struct group_state *groups, size_t count);
/* Returns false if the group's members or offsets are unknown, except for the reason `allowed`. */
bool group_is_known(struct group_client *client, const struct group_state *group, enum kafka_error allowed);
/* Looks the coordinator up again. */
bool group_find_coordinator(struct group_client *client, struct group_state *group);

static inline bool group_is_share(const struct group_state *group)
{
    return str_equal_text(group->type, "share");
}

#endif
