#include "protocol/link/blocking_task.h"

#include "common/os/fork_guard.h"
#include "common/os/thread.h"

#include "common/list.h"

#include <openssl/crypto.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

struct blocking_tasks {
    pthread_mutex_t lock;
    pthread_cond_t ended; /* signalled when a task ends */
    struct mailbox *box;  /* NULL after blocking_tasks_close */
    unsigned holders;     /* the reactor, and each thread */
    unsigned brief;       /* brief tasks that are still running */
};

struct blocking_tasks *blocking_tasks_new(struct mailbox *box)
{
    struct blocking_tasks *tasks = calloc(1, sizeof *tasks);

    if (tasks == NULL)
        return NULL;
    pthread_mutex_init(&tasks->lock, NULL);
    pthread_cond_init(&tasks->ended, NULL);
    tasks->box = box;
    tasks->holders = 1;
    return tasks;
}

/* The caller holds the lock, which this releases. */
static void release_locked(struct blocking_tasks *tasks)
{
    bool last = --tasks->holders == 0;

    pthread_mutex_unlock(&tasks->lock);
    if (!last)
        return;
    pthread_cond_destroy(&tasks->ended);
    pthread_mutex_destroy(&tasks->lock);
    free(tasks);
}

void blocking_tasks_close(struct blocking_tasks *tasks)
{
    if (tasks == NULL)
        return;
    pthread_mutex_lock(&tasks->lock);
    tasks->box = NULL;
    pthread_mutex_unlock(&tasks->lock);
}

void blocking_tasks_free(struct blocking_tasks *tasks)
{
    if (tasks == NULL)
        return;
    pthread_mutex_lock(&tasks->lock);
    while (tasks->brief > 0)
        pthread_cond_wait(&tasks->ended, &tasks->lock);
    release_locked(tasks);
}

static void drop_blocking_task(struct blocking_task *task)
{
    if (atomic_fetch_sub(&task->holders, 1) == 1)
        task->release(task);
}

void blocking_task_cancel(struct blocking_task *task)
{
    task->wanted = false;
    drop_blocking_task(task);
}

static void deliver_blocking_task(struct mail *mail)
{
    struct blocking_task *task = CONTAINER_OF(mail, struct blocking_task, mail);

    if (task->wanted) {
        task->done(task);
        blocking_task_cancel(task);
    }
    drop_blocking_task(task);
}

static void *run_blocking_task(void *arg)
{
    struct blocking_task *task = arg;
    struct blocking_tasks *tasks = task->tasks;
    bool brief = task->brief;
    bool closed;

    pthread_setname_np(pthread_self(), task->thread_name);
    if (task->delays_fork) {
        fork_guard_enter();
        task->work(task);
        fork_guard_leave();
    } else {
        task->work(task);
    }
    pthread_mutex_lock(&tasks->lock);
    closed = tasks->box == NULL;
    if (!closed)
        mailbox_post(tasks->box, &task->mail);
    pthread_mutex_unlock(&tasks->lock);
    if (closed)
        drop_blocking_task(task);
    fork_guard_enter();
    OPENSSL_thread_stop(); /* otherwise OpenSSL cleans up at thread exit, which is not waited for */
    fork_guard_leave();
    pthread_mutex_lock(&tasks->lock);
    tasks->brief -= brief;
    pthread_cond_signal(&tasks->ended);
    release_locked(tasks);
    return NULL;
}

/* Starts a detached thread that handles none of the application's signals. */
static bool start_blocking_task_thread(struct blocking_task *task)
{
    pthread_t thread;
    bool started = thread_start_without_signals(&thread, run_blocking_task, task);

    if (started)
        pthread_detach(thread);
    return started;
}

static enum pst_status blocking_task_try(struct blocking_tasks *tasks, struct blocking_task *task)
{
    enum pst_status status = PST_OK;

    if (tasks == NULL)
        return PST_CLOSED;
    pthread_mutex_lock(&tasks->lock);
    if (tasks->box == NULL)
        status = PST_CLOSED;
    tasks->holders++;
    tasks->brief += task->brief;
    pthread_mutex_unlock(&tasks->lock);
    if (status == PST_OK && start_blocking_task_thread(task))
        return PST_OK;
    pthread_mutex_lock(&tasks->lock);
    tasks->brief -= task->brief;
    release_locked(tasks);
    return status == PST_OK ? PST_NOMEM : status;
}

enum pst_status blocking_task_start(struct blocking_tasks *tasks, struct blocking_task *task)
{
    enum pst_status status;

    task->mail.deliver = deliver_blocking_task;
    task->tasks = tasks;
    task->wanted = true;
    atomic_init(&task->holders, 2);
    status = blocking_task_try(tasks, task);
    if (status != PST_OK)
        task->release(task);
    return status;
}
