/* Work that would keep a reactor from its connections: looking up a name, hashing a password, agreeing on
 * keys.  Each piece has a thread of its own, as it may take half a minute and cannot be cancelled. */
#ifndef PENSTOCK_PROTOCOL_LINK_BLOCKING_TASK_H
#define PENSTOCK_PROTOCOL_LINK_BLOCKING_TASK_H

#include "common/os/mailbox.h"

struct asides;

/* Embedded in what the work needs. */
struct aside {
    const char *thread_name;              /* at most 15 bytes */
    void (*work)(struct aside *aside);    /* thread: its own */
    void (*done)(struct aside *aside);    /* thread: the reactor's.  The result is there. */
    void (*release)(struct aside *aside); /* any thread: frees it, when nobody needs it any more */
    bool brief;                           /* the work ends soon once it is forgotten */

    struct mail mail;
    struct asides *asides;
    _Atomic unsigned holders; /* whoever has started it, and its thread */
    bool wanted;              /* the reactor's */
};

/* `done` goes through this mailbox.  NULL: out of memory. */
struct asides *asides_new(struct mailbox *box);
/* Nothing comes to the mailbox any more.  Does not wait for work under way.  NULL is fine. */
void asides_close(struct asides *asides);
/* After close, when everything is forgotten.  Waits for what is brief: OpenSSL is taken down when the process
 * ends, and a thread must not be inside it then.  NULL is fine. */
void asides_free(struct asides *asides);

/* Thread: the reactor's.  After PST_OK either `done` is called once, or the caller forgets it: until then it
 * exists.  PST_NOMEM: no memory or no thread, PST_CLOSED (also for NULL): the reactor has ended; `release`
 * was called. */
MUST_CHECK enum pst_status aside_start(struct asides *asides, struct aside *aside);
/* Thread: the reactor's.  Its result is not wanted any more. */
void aside_forget(struct aside *aside);

#endif
