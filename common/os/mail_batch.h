/* Collects the mail that one thread posts in a short step, so that each receiver wakes once, at its end.
 *
 * A receiver that wakes earlier may preempt the sender, only to wait for a lock that the sender holds. The
 * batch keeps the mail itself, so it delays no other sender. The sender must not wait for a receiver during
 * the step.
 *
 * The mail leaves after the sender has released its locks, so later mail of other threads can overtake it. A
 * receiver must keep a message until it is delivered. */
#ifndef PENSTOCK_COMMON_OS_MAIL_BATCH_H
#define PENSTOCK_COMMON_OS_MAIL_BATCH_H

#include "common/os/mailbox.h"

#define MAIL_BATCH_BOXES 16u /* mail for further mailboxes is posted at once */

/* It lives on the sender's stack, and its fields are private. */
struct mail_batch {
    struct mail_chain chains[MAIL_BATCH_BOXES];
    unsigned count;
};

/* A thread has at most one batch at a time. */
void mail_batch_begin(struct mail_batch *batch);
/* Like mailbox_post, but if this thread has a batch, the mail waits for its end. The mailbox must outlive the
 * batch. Any thread. */
void mail_batch_post(struct mailbox *box, struct mail *mail);
/* Posts the collected mail, in order for each mailbox. Never blocks, never fails. */
void mail_batch_end(struct mail_batch *batch);

#endif
