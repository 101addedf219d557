/* A replica fetcher: fetches from one leader and appends the records to the local logs.
 *
 * It has two connections. Partitions that are catching up get their own, because the leader may have to
 * read their records from disk, which would delay producers to the in-sync partitions. A new partition is
 * fetched on whichever connection is free, because on the other one the leader may be waiting for records.
 *
 * Each connection has one request in flight. Responses arrive on the peers' thread. A worker appends the
 * records, since that may block, and builds the next request once they are durable. A fetch session (KIP-227)
 * leaves unchanged partitions out of the request. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_FETCHER_H
#define PENSTOCK_BROKER_CORE_REPLICATION_FETCHER_H

#include "broker/core/options/options.h"
#include "common/os/clock.h"
#include "common/os/workers.h"
#include "common/uuid.h"

#include <stdatomic.h>
#include <stdint.h>

struct copy_limits;
struct fetcher;
struct metadata;
struct peers;
struct partition_table;

/* The context that all fetchers share; it outlives them. */
struct fetcher_env {
    struct peers *peers;
    struct copy_limits *limits;
    struct partition_table *partition_table;
    struct workers *workers;
    struct metadata *metadata;
    const struct clock *clock;
    const struct broker_options *options;
    int32_t node_id;
    _Atomic int16_t
        fetch_version; /* Followers do not negotiate the version: metadata.version determines it. */
    _Atomic int16_t ends_version; /* the version of ListOffsets */
    _Atomic bool stopping;        /* no new request is sent */
};

/* The fetcher connects once it has a partition to follow. Returns NULL if out of memory. */
struct fetcher *fetcher_new(struct fetcher_env *fetching, int32_t leader);
/* Call it after peers_stop, when no worker or syncer is running. Accepts NULL. */
void fetcher_free(struct fetcher *fetcher);

/* Reports that the partition's metadata has changed. The fetcher follows the partition from now on if its
 * leader leads it, and drops it otherwise. Any thread. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status fetcher_recheck(struct fetcher *fetcher, const struct uuid *topic_id,
                                           int32_t index);

#endif
