#include "broker/core/quota/user_workers.h"

#include "broker/core/quota/work_accounts.h"
#include "common/minmax.h"
#include "common/os/memory.h"
#include "common/os/monotonic_cond.h"
#include "common/os/thread.h"

#include <stdlib.h>

#define USER_THREADS_LOW        2
#define USER_THREADS_HIGH       32
#define USERS_AT_ONCE           4u
#define USER_POOL_THREADS_MAX   256u        /* including those that hang on a disk */
#define MEMORY_PER_THREAD_BYTES (32u << 20) /* the memory budget never refuses a step its first few MB */

struct user_thread {
    struct user_workers *pool;
    pthread_t id;
    const struct work_account *account; /* of its step; NULL if it is idle or stuck */
    bool was_busy_at_last_check;
};

struct user_workers {
    pthread_mutex_t lock; /* guards everything, and the accounts */
    pthread_cond_t work;
    pthread_cond_t drained;
    struct hashmap *accounts;
    struct work_account *fallback; /* for a user whose account cannot be allocated */
    struct list turns;             /* the accounts that have ready jobs */
    struct list delayed;           /* jobs, the earliest first */
    unsigned threads_per_user;
    unsigned started;
    unsigned idle;
    _Atomic unsigned backlog;
    _Atomic bool is_stopping;
    bool is_ending;
    struct user_thread threads[USER_POOL_THREADS_MAX];
};

unsigned user_workers_share(void)
{
    int64_t affordable = (int64_t)(memory_size_bytes() / MEMORY_PER_THREAD_BYTES / USERS_AT_ONCE);

    return (unsigned)clamp_i64(min_i64(cpu_count_allowed(), affordable), USER_THREADS_LOW, USER_THREADS_HIGH);
}

/* ---- the queues; the caller holds the lock ---- */

static struct user_job *user_job_at(struct list *link)
{
    return CONTAINER_OF(link, struct user_job, link);
}

static void queue_user_job(struct user_workers *pool, struct user_job *job)
{
    if (list_is_empty(&job->account->ready))
        list_push_back(&pool->turns, &job->account->link);
    list_push_back(&job->account->ready, &job->link);
}

static void delay_user_job(struct user_workers *pool, struct user_job *job, int32_t delay_ms)
{
    struct list *before = pool->delayed.previous;

    job->due_us = clock_monotonic_us(&real_clock) + delay_ms * INT64_C(1000);
    while (before != &pool->delayed && user_job_at(before)->due_us > job->due_us)
        before = before->previous;
    list_insert_after(before, &job->link);
}

/* Returns when the next job is due, or INT64_MAX. */
static int64_t queue_due_user_jobs(struct user_workers *pool)
{
    LIST_FOR_EACH (link, &pool->delayed) {
        struct user_job *job = user_job_at(link);

        if (!pool->is_stopping && job->due_us > clock_monotonic_us(&real_clock))
            return job->due_us;
        list_remove(link);
        queue_user_job(pool, job);
    }
    return INT64_MAX;
}

static unsigned count_threads_of(const struct user_workers *pool, const struct work_account *account)
{
    unsigned count = 0;

    for (unsigned i = 0; i < pool->started; i++)
        count += pool->threads[i].account == account;
    return count;
}

/* Returns NULL if no job may start now. */
static struct work_account *next_user_in_turn(struct user_workers *pool)
{
    if (pool->started - count_threads_of(pool, NULL) >= USERS_AT_ONCE * pool->threads_per_user)
        return NULL;
    LIST_FOR_EACH (link, &pool->turns) {
        struct work_account *account = CONTAINER_OF(link, struct work_account, link);

        if (count_threads_of(pool, account) < pool->threads_per_user)
            return account;
    }
    return NULL;
}

static struct user_job *take_user_job(struct user_workers *pool, struct work_account *account)
{
    struct user_job *job = user_job_at(account->ready.next);

    list_remove(&job->link);
    list_remove(&account->link);
    if (!list_is_empty(&account->ready))
        list_push_back(&pool->turns, &account->link);
    return job;
}

/* ---- the threads ---- */

static void *run_user_thread(void *arg);

static bool start_user_thread(struct user_workers *pool)
{
    struct user_thread *thread;

    if (pool->started == USER_POOL_THREADS_MAX)
        return false;
    thread = &pool->threads[pool->started];
    thread->pool = pool;
    if (!thread_start_without_signals(&thread->id, run_user_thread, thread))
        return false;
    pool->started++;
    pool->idle++;
    return true;
}

/* One thread always stays idle. It watches the delays, and an event loop never has to start a thread. */
static void run_user_job(struct user_thread *thread, struct work_account *account)
{
    struct user_workers *pool = thread->pool;
    struct user_job *job = take_user_job(pool, account);

    thread->account = account;
    thread->was_busy_at_last_check = false;
    if (--pool->idle == 0)
        (void)start_user_thread(pool); /* the next job tries again */
    else if (next_user_in_turn(pool) != NULL || !list_is_empty(&pool->delayed))
        pthread_cond_signal(&pool->work);
    pthread_mutex_unlock(&pool->lock);
    job->run(job);
    pthread_mutex_lock(&pool->lock);
    thread->account = NULL;
    work_account_unref(account);
    pool->idle++;
    if (--pool->backlog == 0)
        pthread_cond_broadcast(&pool->drained);
}

static void *run_user_thread(void *arg)
{
    struct user_thread *thread = arg;
    struct user_workers *pool = thread->pool;

    pthread_setname_np(pthread_self(), "user-worker");
    pthread_mutex_lock(&pool->lock);
    while (!pool->is_ending) {
        int64_t due_us = queue_due_user_jobs(pool);
        struct work_account *account = next_user_in_turn(pool);

        if (account != NULL)
            run_user_job(thread, account);
        else
            monotonic_cond_wait(&pool->work, &pool->lock, due_us);
    }
    pthread_mutex_unlock(&pool->lock);
    return NULL;
}

enum pst_status user_workers_new(unsigned threads_per_user, struct user_workers **ret)
{
    struct user_workers *pool = calloc(1, sizeof *pool);
    enum pst_status status = PST_NOMEM;

    if (pool == NULL)
        return PST_NOMEM;
    pthread_mutex_init(&pool->lock, NULL);
    monotonic_cond_init(&pool->work);
    pthread_cond_init(&pool->drained, NULL);
    list_init(&pool->turns);
    list_init(&pool->delayed);
    pool->threads_per_user = threads_per_user;
    pool->accounts = hashmap_new();
    if (pool->accounts != NULL)
        pool->fallback = work_account_get(pool->accounts, STR_LITERAL(""));
    pthread_mutex_lock(&pool->lock);
    if (pool->fallback != NULL)
        status = start_user_thread(pool) ? PST_OK : PST_IO;
    pthread_mutex_unlock(&pool->lock);
    if (status == PST_OK)
        *ret = pool;
    else
        user_workers_free(pool);
    return status;
}

void user_workers_submit(struct user_workers *pool, struct str user, int32_t delay_ms, struct user_job *job)
{
    pthread_mutex_lock(&pool->lock);
    job->account = work_account_get(pool->accounts, user);
    if (job->account == NULL)
        job->account = work_account_get(pool->accounts, work_account_name(pool->fallback));
    pool->backlog++;
    if (delay_ms > 0)
        delay_user_job(pool, job, delay_ms);
    else
        queue_user_job(pool, job);
    if (delay_ms > 0 || next_user_in_turn(pool) != NULL)
        pthread_cond_signal(&pool->work);
    pthread_mutex_unlock(&pool->lock);
}

void user_workers_replace_stuck(struct user_workers *pool)
{
    pthread_mutex_lock(&pool->lock);
    for (unsigned i = 0; i < pool->started; i++) {
        if (pool->threads[i].was_busy_at_last_check)
            pool->threads[i].account = NULL;
        pool->threads[i].was_busy_at_last_check = true;
    }
    pthread_cond_signal(&pool->work);
    pthread_mutex_unlock(&pool->lock);
}

void user_workers_stop(struct user_workers *pool)
{
    if (pool == NULL)
        return;
    pthread_mutex_lock(&pool->lock);
    pool->is_stopping = true;
    pthread_cond_signal(&pool->work);
    while (pool->backlog > 0)
        pthread_cond_wait(&pool->drained, &pool->lock);
    pthread_mutex_unlock(&pool->lock);
}

bool user_workers_are_stopping(const struct user_workers *pool)
{
    return pool->is_stopping;
}

unsigned user_workers_backlog(const struct user_workers *pool)
{
    return pool->backlog;
}

void user_workers_free(struct user_workers *pool)
{
    if (pool == NULL)
        return;
    user_workers_stop(pool);
    pthread_mutex_lock(&pool->lock);
    pool->is_ending = true;
    pthread_cond_broadcast(&pool->work);
    pthread_mutex_unlock(&pool->lock);
    for (unsigned i = 0; i < pool->started; i++)
        pthread_join(pool->threads[i].id, NULL);
    work_account_unref(pool->fallback);
    hashmap_free(pool->accounts);
    pthread_cond_destroy(&pool->drained);
    pthread_cond_destroy(&pool->work);
    pthread_mutex_destroy(&pool->lock);
    free(pool);
}
