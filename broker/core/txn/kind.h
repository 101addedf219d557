/* The shard kind with which broker/core/coordinator runs the transaction coordinator. Only the broker's
 * startup and tests include this header, because kind.c depends on everything else in this folder. */
#ifndef PENSTOCK_BROKER_CORE_TXN_KIND_H
#define PENSTOCK_BROKER_CORE_TXN_KIND_H

#include "broker/core/coordinator/shard.h"

extern const struct shard_kind txn_shard_kind;

#endif
