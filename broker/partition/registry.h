/* All partitions that this node has a replica of, found by topic name or id.
 *
 * Threads: lookups from any thread under a read lock (taken before any lock of a partition); changes from
 * the control thread only.  What a lookup returns is referenced: give it back with partition_unref. */
#ifndef PENSTOCK_BROKER_PARTITION_REGISTRY_H
#define PENSTOCK_BROKER_PARTITION_REGISTRY_H

#include "broker/partition/partition.h"
#include "common/status.h"

struct registry;

MUST_CHECK enum pst_status registry_new(struct registry **ret);
/* Drops its references.  The logs were closed before, by their owner. */
void registry_free(struct registry *registry);

/* PST_OK: *ret is referenced; PST_NOT_FOUND: no such topic or partition. */
MUST_CHECK enum pst_status registry_find(struct registry *registry, struct str topic, int32_t index,
                                         struct partition **ret);
/* As registry_find by id; PST_INVALID: others of the topic are here, but not this one (else PST_NOT_FOUND).
 */
MUST_CHECK enum pst_status registry_find_by_id(struct registry *registry, const struct uuid *topic_id,
                                               int32_t index, struct partition **ret);

/* Takes over the caller's reference; one that is there already is replaced.  PST_NOMEM: not added, the
 * reference stays with the caller. */
MUST_CHECK enum pst_status registry_add(struct registry *registry, struct partition *partition);
/* Takes a topic out and hands its partitions to fn (with the registry's reference, without the lock held). */
void registry_remove(struct registry *registry, const struct uuid *topic_id,
                     void (*fn)(struct partition *partition, void *arg), void *arg);
/* Takes one partition out, with the registry's reference; NULL: it is not here. */
struct partition *registry_take(struct registry *registry, const struct uuid *topic_id, int32_t index);
/* partition_tick for every partition. */
void registry_tick(struct registry *registry);
/* Every partition, under the read lock; fn must not call the registry. */
void registry_each(struct registry *registry, void (*fn)(struct partition *partition, void *arg), void *arg);

#endif
