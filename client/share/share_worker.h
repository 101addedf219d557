/* Calls for a share consumer that works on several records at a time, and finishes them in any order.  The
 * command line uses them; they are not exported.  The rules of <penstock/share.h> apply. */
#ifndef PENSTOCK_CLIENT_SHARE_SHARE_WORKER_H
#define PENSTOCK_CLIENT_SHARE_SHARE_WORKER_H

#include "client/include/penstock/penstock.h"

/* Like pst_share_poll, but the records of earlier polls stay locked, and can be acknowledged, until they have
 * a final acknowledgement or their session ends.  It asks each broker for `wanted` records, so it may return
 * more than that.  With 0, it returns only records that have been acquired already.  Do not call
 * pst_share_poll after it. */
pst_err_t share_worker_poll(struct pst_share_consumer *consumer, int64_t timeout_ms, size_t wanted,
                            struct pst_share_message *messages, size_t room, size_t *ret_count,
                            struct pst_error *error);
/* Releases a record that the application has not begun, and commits.  Penstock does not count that delivery,
 * but Apache Kafka does. */
pst_err_t share_worker_undo(struct pst_share_consumer *consumer, const struct pst_share_message *message,
                            int64_t timeout_ms);
/* Does the same if the record arrived at least `held_ms` ago, and its broker has said that it does not count
 * the delivery.  A later poll then asks that broker first.  Returns false if the caller keeps the record. */
bool share_worker_give_back(struct pst_share_consumer *consumer, const struct pst_share_message *message,
                            int64_t held_ms, int64_t timeout_ms);
/* Makes polls also fetch from the partitions of the assigned topics that other members have, once a broker
 * has said that it takes records back.  The caller must give back the records that it cannot start. */
void share_worker_use_all_partitions(struct pst_share_consumer *consumer);
/* Returns false if the record has a final acknowledgement, or a poll has found that its session is lost. */
bool share_worker_holds(struct pst_share_consumer *consumer, const struct pst_share_message *message);
/* Returns whether any fetch has succeeded. */
bool share_worker_has_fetched(const struct pst_share_consumer *consumer);
/* Returns how many milliseconds may pass between two renewals of a lock. */
int32_t share_worker_renewal_ms(const struct pst_share_consumer *consumer);

#endif
