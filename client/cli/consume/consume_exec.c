/* penstock consume --exec: runs a command for each record.  Only exit status 0 finishes a record.  A consumer
 * group cannot pass over a record, so a failure stops it.  A share group retries the record, and goes on. */
#include "client/cli/consume/consume.h"
#include "client/cli/consume/exec_pool.h"
#include "client/share/share_worker.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#define SHARE_POLL_RECORDS 64
#define SHARE_WAIT_MS      100 /* for a command, between two looks at the locks */
#define SHARE_LOOK_MS                                                                                        \
    10 /* the share consumer has no descriptor, so it waits for records and commands in turn */

int consume_exec_open(struct consume *consume)
{
    struct cli *cli = &consume->cli;
    const char *key = consume->share != NULL ? "fetch.max.wait.ms" : "auto.commit.interval.ms";

    if (consume->exec == NULL)
        return consume->jobs == 0 ? CLI_OK : cli_usage(cli, "--jobs needs --exec COMMAND");
    if (consume->group == NULL && consume->share == NULL)
        return cli_usage(cli, "--exec needs -G GROUP or --share GROUP, which remembers the finished records");
    if (consume->ack != NULL || consume->commits_unread)
        return cli_usage(
            cli, "--ack and --commit-unread cannot be used with --exec, where the exit status decides");
    if (consume->exec[strspn(consume->exec, " \t\n")] == '\0')
        return cli_usage(cli, "--exec: the command is empty, so it would finish every record");
    consume->jobs = max_i64(consume->jobs, 1);
    if (consume->printer.delimiter == NULL)
        consume->printer.after_value.length = 0;
    /* The file of an application that commits by itself turns this off, and no record would be finished. */
    if (consume->share == NULL && !cli_override(cli, "enable.auto.commit", "true", "with --exec"))
        return CLI_FAILED;
    /* An acknowledgement waits for the fetch before it, and a kill repeats the work since the last commit. */
    if (!cli_has_setting(cli, key) && (consume->share == NULL || consume->jobs > 1) &&
        !cli_set(cli, key, "100"))
        return CLI_FAILED;
    consume->pool = exec_pool_new(cli, consume->exec, consume->share != NULL);
    return consume->pool != NULL ? CLI_OK : CLI_FAILED;
}

/* Returns how many more commands may start now. */
static size_t count_free_slots(struct consume *consume)
{
    int64_t slots = consume->jobs - (int64_t)consume->pool->running;

    consume->has_failed |= consume->pool->is_broken;
    if (consume->count > 0)
        slots = min_i64(slots, consume->count - consume->printed);
    return slots > 0 && !consume_must_stop(consume) ? (size_t)slots : 0;
}

static void start_waiting_jobs(struct consume *consume)
{
    while (consume->pool->count > consume->pool->running && count_free_slots(consume) > 0 &&
           exec_pool_start(consume->pool))
        consume->printed++;
}

/* ---- in a consumer group ---- */

void consume_exec_record(struct consume *consume, const struct consumed_partition *part,
                         const struct pst_message *record)
{
    struct pst_share_message message = {*record, 0};

    message.record.topic = part->topic;
    exec_pool_add(consume->pool, &consume->printer, &message);
    start_waiting_jobs(consume); /* it fails only if the command is about to end */
}

/* Returns whether a command has ended. */
static bool await_group_job(struct consume *consume, int fd)
{
    struct exec_job *job = exec_pool_wait(consume->pool, fd, CONSUME_POLL_MS);
    struct pst_error error;

    if (job == NULL)
        return false;
    if (!exec_job_has_succeeded(job)) {
        consume->has_failed = true;
    } else if (pst_consumer_mark(consume->consumer, &job->message.record, &error) != 0) {
        cli_report_error(&consume->cli, "commit", &error);
        consume->has_failed = true;
    }
    exec_pool_remove(consume->pool, job);
    return true;
}

static bool runs_revoked_job(struct consume *consume)
{
    LIST_FOR_EACH (link, &consume->pool->jobs) {
        const struct pst_message *record = &EXEC_JOB(link)->message.record;

        if (EXEC_JOB(link)->pid != 0 && !consume_part(consume, record->topic, record->partition)->assigned)
            return true;
    }
    return false;
}

void consume_exec_await_revoked(struct consume *consume)
{
    while (runs_revoked_job(consume))
        await_group_job(consume, -1);
}

int consume_exec_group(struct consume *consume)
{
    struct pst_error error;
    int records_fd;

    if (pst_consumer_fd(consume->consumer, &records_fd, &error) != 0) {
        cli_report_error(&consume->cli, "consumer", &error);
        return CLI_FAILED;
    }
    for (;;) {
        bool has_room = !consume_is_done(consume) && count_free_slots(consume) > 0;
        bool is_idle = consume->pool->running == 0;

        if (!has_room && is_idle)
            return consume->has_failed || consume->pool->is_broken ? CLI_FAILED : CLI_OK;
        if (has_room)
            consume_pause(consume, false);
        if (!is_idle && await_group_job(consume, has_room ? records_fd : -1))
            continue;
        consume_pause(consume, !has_room);
        if (consume->has_failed) /* it has reported an error that the poll may keep returning */
            pst_consumer_poll(consume->consumer, 0, &(struct pst_message){0}, NULL);
        else if (!consume_poll(consume, is_idle ? CONSUME_POLL_MS : 0, 1) ||
                 (cli_now_us() >= consume->topic_check_us && !consume_check_topics(consume)))
            consume->has_failed = true;
    }
}

/* ---- in a share group ---- */

/* Returns the result of the poll, after reporting an error. */
static pst_err_t take_share_jobs(struct consume *consume, struct pst_share_consumer *consumer, size_t wanted)
{
    struct pst_share_message messages[SHARE_POLL_RECORDS];
    struct pst_error error;
    size_t count;
    pst_err_t code = share_worker_poll(consumer,
                                       wanted == 0                ? 0
                                       : consume->pool->count > 0 ? SHARE_LOOK_MS
                                                                  : CONSUME_POLL_MS,
                                       wanted, messages, SHARE_POLL_RECORDS, &count, &error);

    for (size_t i = 0; i < count; i++)
        exec_pool_add(consume->pool, &consume->printer, &messages[i]);
    if (code == 0)
        consume->silent_since_us = 0;
    else if (code != PST_ERR_TIMED_OUT && !consume->has_failed)
        consume->has_failed = !consume_outlasts_share_error(consume, &error);
    return code;
}

/* Returns whether the record is finished. */
static bool finish_share_job(struct consume *consume, struct pst_share_consumer *consumer,
                             const struct exec_job *job)
{
    const struct pst_message *record = &job->message.record;
    char reason[EXEC_REASON_BYTES];
    struct pst_error error;
    pst_err_t code;

    if (!exec_job_has_succeeded(job)) {
        share_worker_release(consumer, &job->message, exec_job_reason(job, reason), CLI_TIMEOUT_MS, NULL);
        return false;
    }
    code = pst_share_acknowledge(consumer, &job->message, PST_ACK_ACCEPT, NULL) != 0
               ? PST_ERR_CLOSED
               : pst_share_commit(consumer, CLI_TIMEOUT_MS, &error);
    if (code != 0)
        cli_error(&consume->cli, "%s %d offset %lld: the command has succeeded, but may run again: %s",
                  record->topic, record->partition, (long long)record->offset,
                  code == PST_ERR_CLOSED ? "the connection to the broker was lost" : error.text);
    return code == 0;
}

/* One expired lock fails the renewal of all in its partition, so they are then renewed one by one.  A job
 * that has lost its lock belongs to another member, and is not started. */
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
        if (job->has_lost_lock && job->pid == 0) {
            pst_share_acknowledge(consumer, &job->message, PST_ACK_RELEASE, NULL);
            pst_share_commit(consumer, CLI_TIMEOUT_MS, NULL);
            exec_pool_remove(consume->pool, job);
        }
    }
}

int consume_exec_share(struct consume *consume, struct pst_share_consumer *consumer)
{
    struct exec_pool *pool = consume->pool;
    int64_t renewed_us = 0;
    bool are_all_finished = true;

    for (size_t slots; (slots = count_free_slots(consume)) > 0 || pool->running > 0;) {
        size_t waiting = pool->count - pool->running, wanted = slots > waiting ? slots - waiting : 0;
        struct exec_job *job;

        if (pool->count == 0)
            renewed_us = cli_now_us();
        if (take_share_jobs(consume, consumer, wanted) == PST_ERR_TIMED_OUT && pool->count == 0 &&
            consume->exit_at_end && consume_is_share_group_done(consume))
            break;
        start_waiting_jobs(consume);
        job = pool->running == 0
                  ? NULL
                  : exec_pool_wait(pool, -1, count_free_slots(consume) > 0 ? SHARE_LOOK_MS : SHARE_WAIT_MS);
        if (job != NULL) {
            are_all_finished &= finish_share_job(consume, consumer, job);
            exec_pool_remove(pool, job);
        }
        if (pool->count > 0 && cli_now_us() - renewed_us >= share_worker_renewal_ms(consumer) * 1000) {
            renewed_us = cli_now_us();
            renew_share_jobs(consume, consumer);
        }
    }
    return consume->has_failed || (!are_all_finished && !consume_is_endless(consume)) ? CLI_FAILED : CLI_OK;
}
