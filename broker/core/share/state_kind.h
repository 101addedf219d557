/* The share coordinator: the shards of __share_group_state, and the operations on one stored state. The
 * context of its shards is the broker's struct shares, or NULL in tests. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_STATE_KIND_H
#define PENSTOCK_BROKER_CORE_SHARE_STATE_KIND_H

#include "broker/core/coordinator/shard.h"
#include "broker/core/share/state_item.h"

extern const struct shard_kind share_shard_kind;

struct state_operation {
    enum share_state_operation operation;
    struct str group_id;
    struct str key;                /* share_key_format */
    struct share_state_item *item; /* receives the outputs, except `error` */
};

/* A `run` function for struct shard_request, whose body is a struct state_operation. */
void share_state_run(struct shard *shard, struct shard_request *request);

#endif
