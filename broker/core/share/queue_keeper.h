/* Applies the retention of the queues whose partitions this broker leads, with or without workers.
 *
 * The log of a queue's jobs deletes nothing from the offset of partition_keep_from on, which is 0 until the
 * keeper raises it. Each log.retention.check.interval.ms, a round does this for every partition:
 *
 * 1. A worker finds the jobs that are older than the topic's retention.ms.
 * 2. The share thread turns those that still wait into dead letters, and reports the stored start offset.
 *    In a cluster, the share coordinator confirms that offset.
 * 3. A worker lets retention go on to the start offset of the round before, and deletes the finished jobs
 *    below it that are older than penstock.queue.finished.retention.ms.
 *
 * A power loss must not take a job's dead letter or its stored result once the job is deleted. So step 3
 * first syncs the copies that this broker has of them. It stays one round behind for the sake of the copies
 * on other brokers, which reach their disks meanwhile. While a disk is full, a round begins every second. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_QUEUE_KEEPER_H
#define PENSTOCK_BROKER_CORE_SHARE_QUEUE_KEEPER_H

#include "common/str.h"

struct log_manager;
struct metadata_image;
struct metadata_topic;
struct partition;
struct partition_key;
struct shares;
struct workers;

/* Begins a round if one is due. `workers` may wait for the disk, and must finish before shares_drain. Accepts
 * NULL for `shares`. Main thread. */
void queue_keeper_tick(struct shares *shares, const struct log_manager *logs, struct workers *workers);

/* A user or a disk limit waits for the finished jobs of `source` to become deletable. So two early rounds
 * follow, a second apart, which leave the other partitions alone. They repeat while the coordinator is
 * unavailable. Accepts NULL for `shares`. Thread: any. */
void queue_keeper_hurry(struct shares *shares, const struct partition *source);

/* The group's stored start offset may now be as low as `start`. If a reset has made a queue's finished jobs
 * wait again, the log keeps them from now on. Does nothing for other groups. Thread: any. */
void queue_keeper_note_start(struct shares *shares, struct str group, const struct partition_key *key,
                             int64_t start);
/* A broker has replaced or deleted the group's state. The running round then releases no more jobs,
 * because it may have read the old state. Does nothing for a group that is not a queue. Thread: any. */
void queue_keeper_note_reset(struct shares *shares, struct str group, const struct partition_key *key);

/* Returns the next queue's topic of jobs, or NULL after the last. *cursor begins at 0. Thread: any. */
const struct metadata_topic *queue_keeper_next_topic(const struct metadata_image *image, unsigned *cursor);

#endif
