/* The connections to a leader by which this broker follows it: what is new there goes into our logs.
 *
 * There are two.  Partitions that catch up have one of their own: the leader may have to read their records
 * from a disk, and producers to partitions in sync would wait for that.  A partition that is new here is
 * asked for on whichever is free; on the other one the leader may be waiting for records.
 *
 * On each, one request is under way at a time.  Answers arrive on the peers' thread; a worker appends what
 * they hold, since that may block, and makes the next request.  A fetch session (KIP-227) spares saying again
 * what has not changed. */
#ifndef PENSTOCK_BROKER_REPLICATION_FETCHER_H
#define PENSTOCK_BROKER_REPLICATION_FETCHER_H

#include "broker/options/options.h"
#include "common/os/clock.h"
#include "common/os/workers.h"
#include "common/uuid.h"

#include <stdatomic.h>
#include <stdint.h>

struct copy_limits;
struct fetcher;
struct metadata;
struct peers;
struct registry;

/* What all fetchers share; outlives them. */
struct fetching {
    struct peers *peers;
    struct copy_limits *limits;
    struct registry *registry;
    struct workers *workers;
    struct metadata *metadata;
    const struct clock *clock;
    const struct broker_options *options;
    int32_t node_id;
    _Atomic int16_t
        fetch_version; /* leaders take one version, whatever they serve: metadata.version says which */
    _Atomic int16_t ends_version; /* of ListOffsets */
    _Atomic bool stopping;        /* nothing new is asked for */
};

/* Connects when there is something to follow.  NULL: out of memory. */
struct fetcher *fetcher_new(struct fetching *fetching, int32_t leader);
/* After peers_stop, and when no worker runs any more.  NULL is fine. */
void fetcher_free(struct fetcher *fetcher);

/* The metadata says something new of this partition: it is followed from now on if the fetcher's leader leads
 * it, and not any more if not.  Any thread.  PST_NOMEM. */
MUST_CHECK enum pst_status fetcher_look(struct fetcher *fetcher, const struct uuid *topic_id, int32_t index);

#endif
