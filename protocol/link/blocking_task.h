/* Runs work that would block a reactor: a DNS lookup, a password hash or a TLS handshake.  Each task has
 * its own thread, because it may take half a minute and cannot be interrupted. */
#ifndef PENSTOCK_PROTOCOL_LINK_BLOCKING_TASK_H
#define PENSTOCK_PROTOCOL_LINK_BLOCKING_TASK_H

#include "common/os/mailbox.h"

struct asides;

/* Embed it in a struct that holds the task's data. */
struct aside {
    const char *thread_name;              /* at most 15 bytes */
    void (*work)(struct aside *aside);    /* runs on the task's thread */
    void (*done)(struct aside *aside);    /* runs on the reactor's thread when the result is ready */
    void (*release)(struct aside *aside); /* frees the task after its last use, on any thread */
    bool brief;                           /* the work ends soon after the task is cancelled */

    struct mail mail;
    struct asides *asides;
    _Atomic unsigned holders; /* the caller that started it, and its thread */
    bool wanted;              /* used only by the reactor */
};

/* `done` is delivered through this mailbox.  Returns NULL if memory runs out. */
struct asides *asides_new(struct mailbox *box);
/* Stops posting to the mailbox.  Does not wait for running tasks.  Accepts NULL. */
void asides_close(struct asides *asides);
/* Call this after asides_close, when all tasks are cancelled.  Waits for the brief tasks, because OpenSSL
 * is torn down at process exit and no thread may be inside it then.  Accepts NULL. */
void asides_free(struct asides *asides);

/* Reactor's thread.  After PST_OK, the task stays valid until `done` has been called once or the caller
 * cancels it.  Returns PST_NOMEM if there is no memory or no thread, and PST_CLOSED if the reactor has
 * stopped or the first argument is NULL.  After an error, `release` has been called. */
MUST_CHECK enum pst_status aside_start(struct asides *asides, struct aside *aside);
/* Reactor's thread.  Cancels the task: its work continues, but `done` is not called. */
void aside_forget(struct aside *aside);

#endif
