/* A message queue with many senders and one receiving thread.
 *
 * The sender embeds a struct mail in its message. deliver(mail) runs on the receiving thread and takes
 * ownership of the message. Each sender's messages arrive in the order posted. A sender wakes the
 * receiver only if the mailbox was empty. */
#ifndef PENSTOCK_COMMON_OS_MAILBOX_H
#define PENSTOCK_COMMON_OS_MAILBOX_H

#include "common/status.h"

#include <stdbool.h>

struct mail {
    struct mail *next; /* used by the mailbox */
    void (*deliver)(struct mail *mail);
};

struct mailbox;

/* Mail for one mailbox, linked by `next` from the newest to the oldest. */
struct mail_chain {
    struct mailbox *box;
    struct mail *newest, *oldest;
};

/* For a receiver that sleeps in mailbox_wait. */
MUST_CHECK enum pst_status mailbox_new(struct mailbox **ret);
/* For a receiver that sleeps in epoll, and watches mailbox_fd there. */
MUST_CHECK enum pst_status mailbox_new_with_fd(struct mailbox **ret);
/* Passes undelivered mail to `discard` instead of delivering it. If `discard` is NULL, the mail is
 * dropped. */
void mailbox_free(struct mailbox *box, void (*discard)(struct mail *mail));
/* Any thread.  Never blocks, never fails. */
void mailbox_post(struct mailbox *box, struct mail *mail);
/* Like mailbox_post for each mail, the oldest first, but with at most one wake-up. */
void mailbox_post_chain(struct mail_chain chain);
/* Receiver only. Returns an eventfd that is never read, which saves a system call for each wake-up. The
 * receiver must therefore watch it edge-triggered, and call mailbox_deliver after each event. */
int mailbox_fd(const struct mailbox *box);
/* Receiver only. Delivers everything posted before the call, and returns the count. */
unsigned mailbox_deliver(struct mailbox *box);
/* Receiver only. Waits up to `timeout_ms` (-1: forever) for mail. Returns false on timeout. It may
 * return early, with an empty mailbox. */
bool mailbox_wait(struct mailbox *box, int timeout_ms);

#endif
