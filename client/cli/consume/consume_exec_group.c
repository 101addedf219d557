/* penstock consume -G --exec.  A consumer group cannot pass over a record, so a failure stops the command. */
#include "client/cli/consume/consume.h"
#include "client/cli/consume/exec_pool.h"

/* For each command of -j, a partition reads this many records from its oldest unfinished one on.  If that one
 * fails, the next run repeats them. */
#define LEAD_RECORDS    16
#define COMMIT_CHECK_US 100000

static struct consumed_partition *part_of_job(struct consume *consume, const struct exec_job *job)
{
    return consume_part(consume, job->message.record.topic, job->message.record.partition);
}

static void update_hold(struct consume *consume, struct consumed_partition *part)
{
    bool is_held = false;

    LIST_FOR_EACH (link, &consume->pool->jobs) {
        const struct exec_job *job = EXEC_JOB(link);

        if (job->message.record.topic == part->topic) /* each part has its own copy of the name */
            is_held |= part->job_count - job->sequence + 1 >= LEAD_RECORDS * consume->jobs;
    }
    if (part->assigned && part->is_held != is_held) {
        part->is_held = is_held;
        consume_pause_part(consume, part);
    }
}

static void mark_group_record(struct consume *consume, const struct pst_message *record)
{
    struct pst_error error;

    if (pst_consumer_mark(consume->consumer, record, &error) != 0) {
        cli_report_error(&consume->cli, "commit", &error);
        consume->has_failed = true;
    }
}

/* The commit may fail, as after the member's expulsion.  If the record comes again, the pool knows it. */
static void finish_group_job(struct consume *consume, struct exec_job *job)
{
    mark_group_record(consume, &job->message.record);
    exec_pool_remember(consume->pool, job);
}

/* A committed record comes again only if an operator has rewound the group, and then it has to run again. */
static void forget_committed_jobs(struct consume *consume)
{
    const struct pst_consumer_stats *stats;

    if (list_is_empty(&consume->pool->finished) || pst_consumer_stats(consume->consumer, &stats, NULL) != 0)
        return;
    for (size_t i = 0; i < stats->partition_count; i++) {
        const struct pst_partition_stats *it = &stats->partitions[i];

        LIST_FOR_EACH (link, &consume->pool->finished) {
            const struct pst_message *record = &EXEC_JOB(link)->message.record;

            if (record->partition == it->partition && record->offset < it->committed &&
                strcmp(record->topic, it->topic) == 0)
                exec_pool_remove(consume->pool, EXEC_JOB(link));
        }
    }
    pst_result_free(stats);
}

void consume_exec_record(struct consume *consume, struct consumed_partition *part,
                         const struct pst_message *record)
{
    struct pst_share_message message = {*record, 0};
    enum consume_verdict verdict = consume_where_test(consume, record);
    struct exec_job *job;

    if (verdict == CONSUME_PASSES)
        mark_group_record(consume, record);
    if (verdict != CONSUME_TAKES)
        return;
    message.record.topic = part->topic;
    job = exec_pool_add(consume->pool, &consume->printer, &message);
    if (job == NULL)
        return;
    job->sequence = ++part->job_count;
    if (job->state == EXEC_FINISHED)
        finish_group_job(consume, job);
    consume_exec_start_jobs(consume); /* the job stays waiting only if the worker is about to end */
    update_hold(consume, part);
}

/* Returns whether a command has ended. */
static bool await_group_job(struct consume *consume, int fd)
{
    struct exec_job *job = exec_pool_wait(consume->pool, fd, CONSUME_POLL_MS);

    if (job == NULL)
        return false;
    if (exec_job_has_succeeded(job)) {
        finish_group_job(consume, job);
        update_hold(consume, part_of_job(consume, job));
    } else {
        consume->has_failed = true;
        exec_pool_remove(consume->pool, job);
    }
    return true;
}

static bool has_revoked_job(struct consume *consume)
{
    LIST_FOR_EACH (link, &consume->pool->jobs)
        if (EXEC_JOB(link)->state == EXEC_STARTED && !part_of_job(consume, EXEC_JOB(link))->assigned)
            return true;
    return false;
}

void consume_exec_await_revoked(struct consume *consume)
{
    forget_committed_jobs(consume);
    while (has_revoked_job(consume))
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
    for (int64_t checked_us = 0;;) {
        bool has_room, is_idle;

        if (cli_now_us() - checked_us >= COMMIT_CHECK_US) {
            checked_us = cli_now_us();
            forget_committed_jobs(consume);
        }
        has_room = !consume_is_done(consume) && consume_exec_free_slots(consume) > 0;
        is_idle = consume->pool->running == 0;
        consume->has_reached_end &= consume->pool->count == 0; /* after a signal, a job may stay waiting */
        if (!has_room && is_idle)
            return consume->has_failed || consume->pool->is_broken ? CLI_FAILED : CLI_OK;
        if (has_room)
            consume_pause(consume, false);
        if (is_idle)
            exec_pool_reap(consume->pool);
        else if (await_group_job(consume, has_room ? records_fd : -1))
            continue;
        consume_pause(consume, !has_room);
        if (consume->has_failed) /* it has reported an error that the poll may keep returning */
            pst_consumer_poll(consume->consumer, 0, &(struct pst_message){0}, NULL);
        else if (!consume_poll(consume, is_idle ? CONSUME_POLL_MS : 0, 1) ||
                 (cli_now_us() >= consume->topic_check_us && !consume_check_topics(consume)))
            consume->has_failed = true;
    }
}
