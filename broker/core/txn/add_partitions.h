/* The add-partitions manager. It asks a transaction's coordinator, on whichever broker, to add partitions
 * to the transaction or to verify that they are in it.
 *
 * Each remote coordinator has one request in flight, and the calls made meanwhile are batched into the
 * next. While the producer's previous transaction is still ending, a call that adds partitions is retried
 * briefly (add.partitions.to.txn.retry.backoff.*), because the client would back off for longer. Threads:
 * any. */
#ifndef PENSTOCK_BROKER_CORE_TXN_ADD_PARTITIONS_H
#define PENSTOCK_BROKER_CORE_TXN_ADD_PARTITIONS_H

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/peers/peer_batch.h"
#include "broker/core/txn/requests.h"
#include "protocol/error_codes.h"
#include "protocol/link/reactor.h"

struct broker_options;
struct metadata;
struct add_partitions_manager;

/* One call to a coordinator. The owner embeds it, and keeps it and everything it points to until the
 * callback. */
struct add_partitions_call {
    struct txn_partitions_wanted wanted; /* each partition's `error` receives its result */
    /* An `error` other than KAFKA_NONE applies to all partitions. Runs on the coordinator's thread, where
     * no marker of the transaction can overtake the caller. With `is_remote` it runs on the peers' thread
     * and must not block. It may free the call. */
    void (*on_response)(struct add_partitions_call *call, enum kafka_error error);
    bool is_remote; /* out */

    /* private */
    struct add_partitions_manager *manager;
    struct shard_request request;
    struct peer_item item; /* waits for a remote coordinator, or for a retry */
    struct mail mail;
    struct timer timer;
    int64_t first_attempt_us; /* time of the first attempt */
};

struct add_partitions_settings { /* all pointers are borrowed */
    struct coordinator *txns;
    struct metadata *metadata;
    struct peers *peers; /* NULL on a standalone broker */
    const struct broker_options *options;
    int32_t node_id;
};

/* Returns NULL if out of memory. */
struct add_partitions_manager *add_partitions_new(const struct add_partitions_settings *settings);
/* Fails the calls that wait for a retry. Call it before peers_stop, when no new calls are made. Accepts
 * NULL. */
void add_partitions_stop(struct add_partitions_manager *manager);
/* Call it after peers_stop, when no call is open. Accepts NULL. */
void add_partitions_free(struct add_partitions_manager *manager);

/* The callback may run before this returns. */
void add_partitions_submit(struct add_partitions_manager *manager, struct add_partitions_call *call);

#endif
