#include "protocol/link/blocking_task.h"

#include "common/os/thread.h"

#include "common/list.h"

#include <openssl/crypto.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

struct asides {
    pthread_mutex_t lock;
    pthread_cond_t ended; /* signalled when a task ends */
    struct mailbox *box;  /* NULL after asides_close */
    unsigned holders;     /* the reactor, and each thread */
    unsigned brief;       /* brief tasks that are still running */
};

struct asides *asides_new(struct mailbox *box)
{
    struct asides *asides = calloc(1, sizeof *asides);

    if (asides == NULL)
        return NULL;
    pthread_mutex_init(&asides->lock, NULL);
    pthread_cond_init(&asides->ended, NULL);
    asides->box = box;
    asides->holders = 1;
    return asides;
}

/* The caller holds the lock, which this releases. */
static void release_locked(struct asides *asides)
{
    bool last = --asides->holders == 0;

    pthread_mutex_unlock(&asides->lock);
    if (!last)
        return;
    pthread_cond_destroy(&asides->ended);
    pthread_mutex_destroy(&asides->lock);
    free(asides);
}

void asides_close(struct asides *asides)
{
    if (asides == NULL)
        return;
    pthread_mutex_lock(&asides->lock);
    asides->box = NULL;
    pthread_mutex_unlock(&asides->lock);
}

void asides_free(struct asides *asides)
{
    if (asides == NULL)
        return;
    pthread_mutex_lock(&asides->lock);
    while (asides->brief > 0)
        pthread_cond_wait(&asides->ended, &asides->lock);
    release_locked(asides);
}

static void drop_aside(struct aside *aside)
{
    if (atomic_fetch_sub(&aside->holders, 1) == 1)
        aside->release(aside);
}

void aside_forget(struct aside *aside)
{
    aside->wanted = false;
    drop_aside(aside);
}

static void deliver_aside(struct mail *mail)
{
    struct aside *aside = CONTAINER_OF(mail, struct aside, mail);

    if (aside->wanted) {
        aside->done(aside);
        aside_forget(aside);
    }
    drop_aside(aside);
}

static void *run_aside(void *arg)
{
    struct aside *aside = arg;
    struct asides *asides = aside->asides;
    bool brief = aside->brief;
    bool closed;

    pthread_setname_np(pthread_self(), aside->thread_name);
    aside->work(aside);
    pthread_mutex_lock(&asides->lock);
    closed = asides->box == NULL;
    if (!closed)
        mailbox_post(asides->box, &aside->mail);
    pthread_mutex_unlock(&asides->lock);
    if (closed)
        drop_aside(aside);
    OPENSSL_thread_stop(); /* otherwise OpenSSL cleans up at thread exit, which is not waited for */
    pthread_mutex_lock(&asides->lock);
    asides->brief -= brief;
    pthread_cond_signal(&asides->ended);
    release_locked(asides);
    return NULL;
}

/* Starts a detached thread that handles none of the application's signals. */
static bool start_aside_thread(struct aside *aside)
{
    pthread_t thread;
    bool started = thread_start_without_signals(&thread, run_aside, aside);

    if (started)
        pthread_detach(thread);
    return started;
}

static enum pst_status aside_try(struct asides *asides, struct aside *aside)
{
    enum pst_status status = PST_OK;

    if (asides == NULL)
        return PST_CLOSED;
    pthread_mutex_lock(&asides->lock);
    if (asides->box == NULL)
        status = PST_CLOSED;
    asides->holders++;
    asides->brief += aside->brief;
    pthread_mutex_unlock(&asides->lock);
    if (status == PST_OK && start_aside_thread(aside))
        return PST_OK;
    pthread_mutex_lock(&asides->lock);
    asides->brief -= aside->brief;
    release_locked(asides);
    return status == PST_OK ? PST_NOMEM : status;
}

enum pst_status aside_start(struct asides *asides, struct aside *aside)
{
    enum pst_status status;

    aside->mail.deliver = deliver_aside;
    aside->asides = asides;
    aside->wanted = true;
    atomic_init(&aside->holders, 2);
    status = aside_try(asides, aside);
    if (status != PST_OK)
        aside->release(aside);
    return status;
}
