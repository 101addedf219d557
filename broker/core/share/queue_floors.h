/* Keeps the floors of queues up to date for the disk limit of a broker in a cluster.
 *
 * A replica may miss the notice of a reset. So a broker at its limit asks the coordinators for the
 * stored start offset of each of its replicas that has finished jobs, and passes the result to
 * log_confirm_floor.
 *
 * A new leader has no floor, and its followers may be at their limits. So it hurries the queue keeper. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_QUEUE_FLOORS_H
#define PENSTOCK_BROKER_CORE_SHARE_QUEUE_FLOORS_H

struct log_manager;
struct shares;

/* The main thread calls this about once a second. It never blocks, and accepts NULL for `shares`. */
void queue_floors_tick(struct shares *shares, const struct log_manager *logs);

#endif
