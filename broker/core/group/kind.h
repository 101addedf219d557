/* The group coordinator as a shard kind of broker/core/coordinator. Only the server and tests include this
 * header, because kind.c depends on everything else in this folder. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_KIND_H
#define PENSTOCK_BROKER_CORE_GROUP_KIND_H

#include "broker/core/coordinator/shard.h"

extern const struct shard_kind group_shard_kind;

#endif
