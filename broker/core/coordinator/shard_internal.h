/* The functions of outbox.c that shard.c needs. All other files include shard.h. */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_SHARD_INTERNAL_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_SHARD_INTERNAL_H

#include "broker/core/coordinator/shard.h"
#include "protocol/error_codes.h"

void outbox_init(struct shard *shard);
/* Sends the responses of the turns up to `turn`. If `error` is set, it replaces every response that is not
 * already an error. */
void outbox_send(struct shard *shard, uint64_t turn, enum kafka_error error);

#endif
