/* Sends the ISR proposals of the partitions that this broker leads to the controller (AlterPartition). One
 * request is in flight at a time, and it batches the waiting proposals. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_ISR_CHANGES_H
#define PENSTOCK_BROKER_CORE_REPLICATION_ISR_CHANGES_H

#include "broker/core/replication/fetcher.h"
#include "common/uuid.h"

struct isr_changes;
struct partition;

/* Returns NULL if out of memory. */
struct isr_changes *isr_changes_new(const struct fetcher_env *fetching);
/* Call it after peers_stop, when no worker is running. Accepts NULL. */
void isr_changes_free(struct isr_changes *changes);

/* Queues a partition that has a proposal. Any thread; the caller may hold the partition's locks. */
void isr_changes_want(struct isr_changes *changes, struct partition *partition);

#endif
