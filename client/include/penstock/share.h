/* The share consumer.  Include <penstock/penstock.h>, which states the common rules. */
#ifndef PENSTOCK_SHARE_H
#define PENSTOCK_SHARE_H

#include "consumer.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- share groups ----
 *
 * A share group (KIP-932) is a queue: each record goes to one member, which acknowledges it.  Any number of
 * members can read the same partition.  The broker locks a record for its member for the group's
 * share.record.lock.duration.ms, and delivers it again if the member releases it, disconnects or lets the
 * lock expire.  group.id names the group.  Where a new group starts and whether it reads uncommitted records
 * are settings of the group (share.auto.offset.reset, share.isolation.level), not of the client.
 *
 * Only one thread at a time may use a share consumer.  A member that neither polls nor commits for
 * max.poll.interval.ms leaves the group until its next poll. */

struct pst_share_consumer;

struct pst_share_message {
    struct pst_message record;
    int32_t delivery_count; /* 1 at the first delivery */
};

enum pst_acknowledgement {
    PST_ACK_ACCEPT = 1,  /* the record is done */
    PST_ACK_RELEASE = 2, /* deliver it again, unless it has reached the group's limit of deliveries */
    PST_ACK_REJECT =
        3, /* never deliver it again; it becomes a dead letter if the group has a topic for them */
    PST_ACK_RENEW = 4, /* restart its lock at the next pst_share_commit; acknowledge it again afterwards */
};

/* Returns PST_ERR_INVALID_CONFIG if group.id is not set. */
PST_PUBLIC pst_err_t pst_share_consumer_new(struct pst_client *client, struct pst_share_consumer **ret,
                                            struct pst_error *error);
/* Closes a consumer that is still open, which blocks for at most a few seconds, and frees it.  Accepts
 * NULL. */
PST_PUBLIC void pst_share_consumer_free(struct pst_share_consumer *consumer);

/* Joins the group and subscribes to one or more topics, replacing any earlier subscription.  The topics need
 * not exist yet.  The call does not wait for a broker. */
PST_PUBLIC pst_err_t pst_share_subscribe(struct pst_share_consumer *consumer, const char *const *topics,
                                         size_t count, struct pst_error *error);

/* Sends the acknowledgements of the last poll's records, and releases those that have none.  Then gets up to
 * `room` records, waiting for up to timeout_ms.  It acquires at most `room` records from each broker, so
 * choose a number that the application can finish within the lock duration.  The records' bytes are valid
 * until the next poll or free.  Returns 0 with *ret_count > 0, or sets *ret_count to 0 and returns
 * PST_ERR_TIMED_OUT, PST_ERR_WOKEN_UP, or an error that retrying may not cure, such as a missing permission.
 * The consumer keeps trying, so the application may poll again after any error that is not fatal. */
PST_PUBLIC pst_err_t pst_share_poll(struct pst_share_consumer *consumer, int64_t timeout_ms,
                                    struct pst_share_message *messages, size_t room, size_t *ret_count,
                                    struct pst_error *error);
/* Gets a file descriptor for poll(2), epoll or an event library.  When it is readable, call pst_share_poll
 * with a timeout of 0 until it returns PST_ERR_TIMED_OUT, which resets the descriptor.  From then on, the
 * consumer fetches that poll's `room` of records in the background.  Their locks run while they wait for your
 * next poll.  A poll releases unfinished records, so do not watch the descriptor while you have any.  The
 * loop needs no timer.  The consumer owns the descriptor: do not read or close it. */
PST_PUBLIC pst_err_t pst_share_fd(struct pst_share_consumer *consumer, int *ret_fd, struct pst_error *error);
/* Sets the acknowledgement of a record that the last poll returned.  The next poll, commit or close sends it;
 * until then another call replaces it.  Does not block. */
PST_PUBLIC pst_err_t pst_share_acknowledge(struct pst_share_consumer *consumer,
                                           const struct pst_share_message *message,
                                           enum pst_acknowledgement type, struct pst_error *error);

#define PST_DELAY_DEFAULT (-1)      /* the wait that the queue or group sets for this attempt */
#define PST_DELAY_MAX_MS  604800000 /* seven days */

/* Like pst_share_acknowledge with PST_ACK_RELEASE or PST_ACK_REJECT, for a record whose processing has
 * failed.  `reason` is copied and may be NULL.  Its first 1,000 bytes go into the job's state and its dead
 * letter.  A release counts as an attempt.  Unless that was the last, the record comes again after delay_ms,
 * also if the broker restarts.  A rejection takes only PST_DELAY_DEFAULT.  Each failed record costs a
 * request.
 *
 * Apache Kafka ignores the reason.  It cannot delay a record, nor can Penstock 1, so with them a delay
 * returns PST_ERR_UNSUPPORTED and changes nothing. */
PST_PUBLIC pst_err_t pst_share_fail(struct pst_share_consumer *consumer,
                                    const struct pst_share_message *message, enum pst_acknowledgement type,
                                    const char *reason, int64_t delay_ms, struct pst_error *error);
/* Sends the acknowledgements and blocks until the brokers have stored them.  Returns the first error of any
 * acknowledgement since the last commit, such as INVALID_RECORD_STATE after a lock has expired.  Such a
 * record may be delivered again.  After PST_ERR_TIMED_OUT they are still being sent, and the descriptor
 * becomes readable when they are done; repeat the call after your polls. */
PST_PUBLIC pst_err_t pst_share_commit(struct pst_share_consumer *consumer, int64_t timeout_ms,
                                      struct pst_error *error);
/* Like pst_consumer_wakeup. */
PST_PUBLIC void pst_share_wakeup(struct pst_share_consumer *consumer);
/* Commits, releases all other records and leaves the group.  Blocks for at most timeout_ms; the consumer is
 * closed whatever the result.  After PST_ERR_TIMED_OUT the work goes on until pst_share_consumer_free, and
 * you may repeat the call, for example when the descriptor is readable.  No other call is allowed. */
PST_PUBLIC pst_err_t pst_share_consumer_close(struct pst_share_consumer *consumer, int64_t timeout_ms,
                                              struct pst_error *error);

#ifdef __cplusplus
}
#endif

#endif
