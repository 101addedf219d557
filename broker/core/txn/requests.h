/* Producers' requests to the transaction coordinator. The checks, their order and the error codes are
 * those of Kafka's TransactionCoordinator.
 *
 * Threads: the shard's. Bodies and responses are the API's generated structs, unless stated otherwise. */
#ifndef PENSTOCK_BROKER_CORE_TXN_REQUESTS_H
#define PENSTOCK_BROKER_CORE_TXN_REQUESTS_H

#include "broker/core/txn/table.h"
#include "protocol/error_codes.h"

/* Handles InitProducerId with a transactional id. */
void txn_init_producer(struct shard *shard, struct shard_request *request);

struct txn_named_partition {
    struct str topic;
    int32_t index;
    int64_t floor_offset;   /* with verify_only: from partition_txn_floor */
    enum kafka_error error; /* out, with verify_only: KAFKA_NONE if the partition is in the transaction */
};

/* The body for txn_add_partitions: the partitions that a producer writes to. */
struct txn_partitions_wanted {
    struct str txn_id;
    int64_t producer_id;
    int16_t producer_epoch;
    int16_t version;  /* the client's transaction.version */
    bool verify_only; /* only check that they are in the transaction */
    struct txn_named_partition *partitions;
    uint32_t count;
};

/* Ends the request with shard_done or shard_refuse. */
void txn_add_partitions(struct shard *shard, struct shard_request *request);

/* Handles EndTxn. Responds when the transaction is complete, or when a marker fails or is slow. */
void txn_end(struct shard *shard, struct shard_request *request);
/* Takes the result of a MARKER_SYNC_ONLY that was TXN_MARK_PENDING. The body is a struct
 * txn_marked_partition. */
void txn_partition_synced(struct shard *shard, struct shard_request *request);

/* Fences the producers up to this epoch, as soon as the shard can. A transaction that they have open never
 * commits. */
void txn_fence_epoch(struct shard *shard, struct txn *txn, int16_t epoch);

/* Starts the timeout of an open transaction, after which it is aborted. */
void txn_start_timeout(struct shard *shard, struct txn *txn);

#endif
