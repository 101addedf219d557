/* The shard kind with which broker/coordinator runs the transaction coordinator. Only the broker's startup
 * and tests include this header, because kind.c depends on everything else in this folder. */
#ifndef PENSTOCK_BROKER_TXN_KIND_H
#define PENSTOCK_BROKER_TXN_KIND_H

#include "broker/coordinator/shard.h"

extern const struct shard_kind txn_shard_kind;

#endif
