/* --exec in a share group or a queue, which retries a failed record and goes on. */
#include "client/cli/consume/consume.h"
#include "client/cli/consume/exec_pool.h"
#include "client/share/share_worker.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#define SHARE_POLL_RECORDS 64
#define SHARE_WAIT_MS      100  /* for a command, between two looks at the locks */
#define EXTRA_JOBS_MAX     4    /* for each lost lock; see count_wanted_jobs */
#define SPARE_JOB_MS       1000 /* see give_back_spare_jobs */

/* If the acknowledgement fails, the pool knows the record when it comes again. */
static void accept_share_job(struct consume *consume, struct pst_share_consumer *consumer,
                             struct exec_job *job)
{
    const struct pst_message *record = &job->message.record;
    struct pst_error error = {PST_ERR_CLOSED, "the connection to the broker was lost"};

    if (job->is_replaced || (pst_share_acknowledge(consumer, &job->message, PST_ACK_ACCEPT, NULL) == 0 &&
                             pst_share_commit(consumer, CLI_TIMEOUT_MS, &error) == 0)) {
        exec_pool_remove(consume->pool, job);
        return;
    }
    cli_error(&consume->cli,
              "%s %d offset %lld: the command has succeeded, but may run again in another worker: %s",
              record->topic, record->partition, (long long)record->offset, error.text);
    exec_pool_remember(consume->pool, job);
}

static void release_share_job(struct exec_pool *pool, struct pst_share_consumer *consumer,
                              struct exec_job *job)
{
    char reason[EXEC_REASON_BYTES + 1];

    if (job->is_replaced) {
        exec_pool_remove(pool, job);
        return;
    }
    if (job->state == EXEC_WAITING || job->is_blameless) {
        share_worker_undo(consumer, &job->message, CLI_TIMEOUT_MS);
    } else {
        size_t length = exec_job_reason(job, reason).length;

        reason[length] = '\0';
        pst_share_fail(consumer, &job->message, PST_ACK_RELEASE, reason, PST_DELAY_DEFAULT, NULL);
        pst_share_commit(consumer, CLI_TIMEOUT_MS, NULL);
    }
    exec_pool_remove(pool, job);
}

/* A waiting job without a lock may belong to another member.  And a worker that is ending must not keep jobs
 * from the others while its last commands run.  Returns whether such a worker has released one. */
static bool release_unstartable_jobs(struct consume *consume, struct pst_share_consumer *consumer)
{
    bool is_ending = consume_must_stop(consume) || (consume->count > 0 && consume->printed >= consume->count);
    size_t before = consume->pool->count;

    LIST_FOR_EACH (link, &consume->pool->jobs) {
        struct exec_job *job = EXEC_JOB(link);

        job->has_lost_lock = job->has_lost_lock || !share_worker_holds(consumer, &job->message);
        if (job->state == EXEC_WAITING && (job->has_lost_lock || is_ending))
            release_share_job(consume->pool, consumer, job);
    }
    return is_ending && consume->pool->count < before;
}

static bool is_renewal_due(const struct pst_share_consumer *consumer, int64_t renewed_us)
{
    return cli_now_us() - renewed_us >= share_worker_renewal_ms(consumer) * INT64_C(1000);
}

/* In a cluster, each broker may fill the same free slot.  A spare job may wait for a short command, which is
 * cheaper than another delivery, but then goes to the other workers.  That takes a request for each job, so
 * this stops when the locks are due for renewal. */
static void give_back_spare_jobs(struct consume *consume, struct pst_share_consumer *consumer,
                                 int64_t renewed_us)
{
    if (consume_exec_free_slots(consume) > 0)
        return;
    LIST_FOR_EACH (link, &consume->pool->jobs) {
        struct exec_job *job = EXEC_JOB(link);

        if (job->state != EXEC_WAITING ||
            !share_worker_give_back(consumer, &job->message, SPARE_JOB_MS, CLI_TIMEOUT_MS))
            continue;
        exec_pool_remove(consume->pool, job);
        if (is_renewal_due(consumer, renewed_us))
            return;
    }
}

/* After a truncation, or in a new topic of the same name, the offset of a job may come with another record.
 * An acknowledgement names only the offset, so the earlier job must send none. */
static void give_lock_to_job(struct exec_pool *pool, const struct pst_message *record,
                             const struct exec_job *holder)
{
    LIST_FOR_EACH (link, &pool->jobs) {
        struct exec_job *job = EXEC_JOB(link);
        const struct pst_message *own = &job->message.record;

        if (own->offset == record->offset && own->partition == record->partition &&
            strcmp(own->topic, record->topic) == 0)
            job->has_lost_lock = job->is_replaced = job != holder;
    }
}

/* Returns the result of the poll, after reporting an error. */
static pst_err_t take_share_jobs(struct consume *consume, struct pst_share_consumer *consumer, size_t wanted)
{
    struct pst_share_message messages[SHARE_POLL_RECORDS];
    struct pst_error error;
    size_t count;
    pst_err_t code =
        share_worker_poll(consumer, wanted == 0 || consume->pool->count > 0 ? 0 : CONSUME_POLL_MS, wanted,
                          messages, SHARE_POLL_RECORDS, &count, &error);

    for (size_t i = 0; i < count; i++) {
        struct exec_job *job = exec_pool_add(consume->pool, &consume->printer, &messages[i]);

        give_lock_to_job(consume->pool, &messages[i].record, job);
        if (job != NULL && job->state == EXEC_FINISHED)
            accept_share_job(consume, consumer, job);
    }
    if (code == 0)
        consume->silent_since_us = 0;
    else if (code != PST_ERR_TIMED_OUT && !consume->has_failed)
        consume->has_failed = !consume_outlasts_share_error(consume, &error);
    return code;
}

/* One expired lock fails the renewal of all in its partition, so they are then renewed one by one. */
static void renew_share_jobs(struct consume *consume, struct pst_share_consumer *consumer)
{
    pst_err_t code;

    LIST_FOR_EACH (link, &consume->pool->jobs) {
        struct exec_job *job = EXEC_JOB(link);

        job->has_lost_lock =
            job->has_lost_lock || pst_share_acknowledge(consumer, &job->message, PST_ACK_RENEW, NULL) != 0;
    }
    code = pst_share_commit(consumer, CLI_TIMEOUT_MS, NULL);
    LIST_FOR_EACH (next, &consume->pool->jobs) {
        struct exec_job *job = EXEC_JOB(next);

        if (code == KAFKA_INVALID_RECORD_STATE && !job->has_lost_lock)
            job->has_lost_lock =
                pst_share_acknowledge(consumer, &job->message, PST_ACK_RENEW, NULL) != 0 ||
                pst_share_commit(consumer, CLI_TIMEOUT_MS, NULL) == KAFKA_INVALID_RECORD_STATE;
    }
}

/* Only a new delivery brings back a lost lock, so the worker then fetches even without a free slot.  It may
 * get other records first, and has to limit those. */
static size_t count_wanted_jobs(const struct consume *consume, size_t slots, bool has_declined)
{
    size_t waiting = consume->pool->count - consume->pool->running, lost = 0;

    if (slots > waiting)
        return slots - waiting;
    LIST_FOR_EACH (link, &consume->pool->jobs)
        lost += EXEC_JOB(link)->has_lost_lock;
    return !has_declined && waiting - slots < lost * min_size(consume->partition_total, EXTRA_JOBS_MAX) ? lost
                                                                                                        : 0;
}

/* Returns false if a command has failed. */
static bool await_share_job(struct consume *consume, struct pst_share_consumer *consumer, int records_fd)
{
    struct exec_job *job =
        exec_pool_wait(consume->pool, consume_exec_free_slots(consume) > 0 ? records_fd : -1, SHARE_WAIT_MS);
    bool has_failed = job != NULL && !exec_job_has_succeeded(job);

    if (has_failed)
        release_share_job(consume->pool, consumer, job);
    else if (job != NULL)
        accept_share_job(consume, consumer, job);
    return !has_failed;
}

int consume_exec_share(struct consume *consume, struct pst_share_consumer *consumer)
{
    struct exec_pool *pool = consume->pool;
    bool have_all_succeeded = true, is_done = false, has_declined = false;
    int64_t renewed_us = 0;
    struct pst_error error;
    int records_fd;

    if (pst_share_fd(consumer, &records_fd, &error) != 0) {
        cli_report_error(&consume->cli, "consume", &error);
        return CLI_FAILED;
    }
    if (consume->is_queue) /* a cluster divides the partitions, and their workers may be busy */
        share_worker_use_all_partitions(consumer);
    for (size_t slots; !is_done && ((slots = consume_exec_free_slots(consume)) > 0 || pool->running > 0);) {
        if (pool->count == 0)
            renewed_us = cli_now_us();
        is_done = take_share_jobs(consume, consumer, count_wanted_jobs(consume, slots, has_declined)) ==
                      PST_ERR_TIMED_OUT &&
                  pool->count == 0 && consume->exit_at_end && consume_is_share_group_done(consume, consumer);
        if (pool->count > 0 && is_renewal_due(consumer, renewed_us)) {
            renewed_us = cli_now_us();
            renew_share_jobs(consume, consumer);
        }
        has_declined |= release_unstartable_jobs(consume, consumer);
        consume_exec_start_jobs(consume);
        give_back_spare_jobs(consume, consumer, renewed_us);
        if (pool->running > 0)
            have_all_succeeded &= await_share_job(consume, consumer, records_fd);
        else
            exec_pool_reap(pool);
    }
    if (!is_done) {
        while (take_share_jobs(consume, consumer, 0) == 0) /* closing would count these deliveries */
            continue;
        release_unstartable_jobs(consume, consumer);
        have_all_succeeded &= list_is_empty(&pool->finished);
    }
    return consume->has_failed || (!have_all_succeeded && !consume_is_endless(consume)) ? CLI_FAILED : CLI_OK;
}
