#include "common/os/mailbox.h"

#include "common/bug.h"

#include <errno.h>
#include <linux/futex.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The receiver sets `is_waiting` and then reads `newest`, and a sender does the reverse. All four accesses
 * are sequentially consistent, so at least one thread sees the other's change. */
struct mailbox {
    _Atomic(struct mail *) newest; /* a stack: any thread pushes, and the receiver takes it all */
    _Atomic uint32_t is_waiting;   /* the futex of mailbox_wait */
    int fd;                        /* -1 if the receiver uses mailbox_wait */
};

enum pst_status mailbox_new(struct mailbox **ret)
{
    struct mailbox *box = calloc(1, sizeof *box);

    if (box == NULL)
        return PST_NOMEM;
    box->fd = -1;
    *ret = box;
    return PST_OK;
}

enum pst_status mailbox_new_with_fd(struct mailbox **ret)
{
    struct mailbox *box;
    enum pst_status status = mailbox_new(&box);

    if (status != PST_OK)
        return status;
    box->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (box->fd < 0) {
        free(box);
        return PST_IO;
    }
    *ret = box;
    return PST_OK;
}

static struct mail *take_in_order(struct mailbox *box)
{
    struct mail *mail = atomic_exchange_explicit(&box->newest, NULL, memory_order_acquire);
    struct mail *oldest = NULL;

    while (mail != NULL) {
        struct mail *next = mail->next;

        mail->next = oldest;
        oldest = mail;
        mail = next;
    }
    return oldest;
}

void mailbox_free(struct mailbox *box, void (*discard)(struct mail *mail))
{
    struct mail *mail;

    if (box == NULL)
        return;
    mail = take_in_order(box);
    while (mail != NULL && discard != NULL) {
        struct mail *next = mail->next;

        discard(mail);
        mail = next;
    }
    if (box->fd >= 0)
        close(box->fd);
    free(box);
}

static void wake_receiver(struct mailbox *box)
{
    if (box->fd >= 0)
        (void)eventfd_write(box->fd, 1); /* the counter has 64 bits, so it never fills up */
    else if (atomic_exchange(&box->is_waiting, 0))
        (void)syscall(SYS_futex, &box->is_waiting, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

void mailbox_post_chain(struct mail_chain chain)
{
    struct mail *newest = atomic_load_explicit(&chain.box->newest, memory_order_relaxed);

    do {
        chain.oldest->next = newest;
    } while (!atomic_compare_exchange_weak(&chain.box->newest, &newest, chain.newest));
    if (newest == NULL)
        wake_receiver(chain.box);
}

void mailbox_post(struct mailbox *box, struct mail *mail)
{
    mailbox_post_chain((struct mail_chain){.box = box, .newest = mail, .oldest = mail});
}

int mailbox_fd(const struct mailbox *box)
{
    return box->fd;
}

unsigned mailbox_deliver(struct mailbox *box)
{
    unsigned count = 0;
    struct mail *mail = take_in_order(box);

    while (mail != NULL) {
        struct mail *next = mail->next;

        mail->deliver(mail);
        mail = next;
        count++;
    }
    return count;
}

bool mailbox_wait(struct mailbox *box, int timeout_ms)
{
    const struct {
        long seconds, nanoseconds; /* on a 32-bit machine, the C library's timespec may be wider */
    } timeout = {.seconds = timeout_ms / 1000, .nanoseconds = timeout_ms % 1000 * 1000000L};
    long result = 0;

    BUG_ON(box->fd >= 0);
    if (timeout_ms == 0)
        return atomic_load(&box->newest) != NULL;
    atomic_store(&box->is_waiting, 1);
    if (atomic_load(&box->newest) == NULL)
        result = syscall(SYS_futex, &box->is_waiting, FUTEX_WAIT_PRIVATE, 1, timeout_ms < 0 ? NULL : &timeout,
                         NULL, 0);
    atomic_store(&box->is_waiting, 0);
    return result == 0 || errno != ETIMEDOUT;
}
