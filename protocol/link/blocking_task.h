/* Runs work that would block a reactor: a DNS lookup, a password hash or a TLS handshake.  Each task has
 * its own thread, because it may take half a minute and cannot be interrupted. */
#ifndef PENSTOCK_PROTOCOL_LINK_BLOCKING_TASK_H
#define PENSTOCK_PROTOCOL_LINK_BLOCKING_TASK_H

#include "common/os/mailbox.h"

struct blocking_tasks;

/* Embed it in a struct that holds the task's data. */
struct blocking_task {
    const char *thread_name;                     /* at most 15 bytes */
    void (*work)(struct blocking_task *task);    /* runs on the task's thread */
    void (*done)(struct blocking_task *task);    /* runs on the reactor's thread when the result is ready */
    void (*release)(struct blocking_task *task); /* frees the task after its last use, on any thread */
    bool delays_fork;                            /* the work runs inside common/os/fork_guard.h */
    bool brief;                                  /* the work ends soon after the task is cancelled */

    struct mail mail;
    struct blocking_tasks *tasks;
    _Atomic unsigned holders; /* the caller that started it, and its thread */
    bool wanted;              /* used only by the reactor */
};

/* `done` is delivered through this mailbox.  Returns NULL if memory runs out. */
struct blocking_tasks *blocking_tasks_new(struct mailbox *box);
/* Stops posting to the mailbox.  Does not wait for running tasks.  Accepts NULL. */
void blocking_tasks_close(struct blocking_tasks *tasks);
/* Call this after blocking_tasks_close, when all tasks are cancelled.  Waits for the brief tasks, because
 * OpenSSL is torn down at process exit and no thread may be inside it then.  Accepts NULL. */
void blocking_tasks_free(struct blocking_tasks *tasks);

/* Reactor's thread.  After PST_OK, the task stays valid until `done` has been called once or the caller
 * cancels it.  Returns PST_NOMEM if there is no memory or no thread, and PST_CLOSED if the reactor has
 * stopped or the first argument is NULL.  After an error, `release` has been called. */
MUST_CHECK enum pst_status blocking_task_start(struct blocking_tasks *tasks, struct blocking_task *task);
/* Reactor's thread.  Cancels the task: its work continues, but `done` is not called. */
void blocking_task_cancel(struct blocking_task *task);

#endif
