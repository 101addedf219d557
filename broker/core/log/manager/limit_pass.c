/* One pass of the disk limit over a directory: makes a plan, carries it out, and reports. Runs on
 * a syncer. */
#include "broker/core/log/manager/log_manager_internal.h"
#include "common/minmax.h"
#include "common/os/logger.h"

/* The limit waits this long for the object store to take a segment. Then other segments go in its place. */
#define STORE_WAIT_MS     60000
/* After a start or an election, the logs need a moment to learn what they may delete. */
#define BLOCKED_REPORT_MS 3000

static struct log_dir_limit *limit_of_pass(const struct limit_pass *pass)
{
    return log_dir_limit(log_manager_dir(pass->manager, pass->dir));
}

static bool is_store_overdue(struct limit_pass *pass, const struct limit_choice *waiting, int64_t now_ms)
{
    if (waiting == NULL)
        return false;
    if (pass->waiting_log != (uintptr_t)waiting->log || pass->waiting_offset != waiting->bound.ready_offset) {
        pass->waiting_log = (uintptr_t)waiting->log;
        pass->waiting_offset = waiting->bound.ready_offset;
        pass->waiting_since_ms = now_ms;
    }
    return now_ms - pass->waiting_since_ms >= STORE_WAIT_MS;
}

static void report_limit_obstacle(struct limit_pass *pass, const struct limit_plan *plan, int64_t now_ms)
{
    char text[LIMIT_TEXT_BYTES];
    bool is_new;

    limit_plan_explain(plan, text);
    pthread_mutex_lock(&pass->manager->mutex);
    pass->spared_bytes = plan->spared_bytes;
    if (!pass->is_blocked)
        pass->blocked_since_ms = now_ms;
    pass->is_blocked = text[0] != '\0';
    if (now_ms - pass->blocked_since_ms < BLOCKED_REPORT_MS)
        text[0] = '\0';
    is_new = text[0] != '\0' && pass->obstacle[0] == '\0';
    strcpy(pass->obstacle, text);
    pthread_mutex_unlock(&pass->manager->mutex);
    if (is_new)
        LOG_WARN("log.dir.limit.exceeded", "reason=\"%s\" effect=\"the disk can fill up\"", text);
}

/* Returns 0 if the limit could delete no record. */
static int64_t oldest_record_ms(const struct limit_plan *plan)
{
    struct limit_segment segment;
    int64_t first_ms;

    if (plan->oldest == NULL || !log_limit_segment(plan->oldest->log, 0, NULL, &segment))
        return 0;
    first_ms = log_first_batch_time(plan->oldest->log);
    return first_ms > 0 ? min_i64(first_ms, segment.newest_ms) : segment.newest_ms;
}

/* An operator who takes back a mistyped limit also stops the pass that is running. */
static void carry_out_limit_plan(struct limit_pass *pass, struct limit_plan *plan)
{
    struct log_dir_limit *limit = limit_of_pass(pass);
    int64_t oldest_ms = oldest_record_ms(plan);

    pass->has_helped |= plan->used_bytes <= plan->limit_bytes;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->choices[i].end_offset == 0)
            limit_plan_release(plan, &plan->choices[i]);
    for (size_t i = 0; i < plan->count && !pass->manager->stopping && limit->bytes == plan->limit_bytes;
         i++) {
        struct limit_choice *choice = &plan->choices[i];
        int64_t start;

        if (choice->log == NULL)
            continue;
        start = log_offsets(choice->log).start;
        log_apply_limit(choice->log, choice->end_offset);
        pass->has_helped |= log_offsets(choice->log).local_start >= choice->end_offset;
        if (log_offsets(choice->log).start > start)
            pass->deleted_until_ms = max_i64(pass->deleted_until_ms, choice->newest_ms);
        limit_plan_release(plan, choice);
    }
    limit->history_from_ms = max_i64(oldest_ms, pass->deleted_until_ms);
}

/* Returns false if the plan has relied on an object store that is overdue. */
static bool apply_dir_limit(struct limit_pass *pass, bool skips_store)
{
    struct log_dir_limit *limit = limit_of_pass(pass);
    struct limit_plan plan = {
        .manager = pass->manager, .dir = pass->dir, .limit_bytes = limit->bytes, .skips_store = skips_store};
    int64_t now_ms = clock_monotonic_us(pass->manager->env.clock) / 1000;
    bool is_overdue = false;

    if (plan.limit_bytes > 0 && limit_plan_make(&plan) == PST_OK) {
        is_overdue = is_store_overdue(pass, plan.first_waiting, now_ms);
        if (!is_overdue)
            report_limit_obstacle(pass, &plan, now_ms);
        carry_out_limit_plan(pass, &plan);
    }
    limit->awaits_store = plan.first_waiting != NULL && !is_overdue;
    limit_plan_free(&plan);
    return !is_overdue;
}

static void run_limit_pass(struct worker_job *job)
{
    struct limit_pass *pass = CONTAINER_OF(job, struct limit_pass, job);
    struct log_manager *manager = pass->manager;

    pass->has_helped = false;
    if (!apply_dir_limit(pass, false))
        apply_dir_limit(pass, true);
    pthread_mutex_lock(&manager->mutex);
    pass->is_running = false;
    pass->is_stuck = !pass->has_helped;
    pthread_cond_broadcast(&manager->idle);
    pthread_mutex_unlock(&manager->mutex);
}

void log_manager_start_limit_pass(struct log_manager *manager, unsigned dir)
{
    struct limit_pass *pass = &manager->dirs[dir].limit_pass;

    pass->job = (struct worker_job){.run = run_limit_pass, .may_use_spare = true};
    pass->manager = manager;
    pass->dir = dir;
    pass->is_running = true;
    workers_submit(manager->env.syncers, &pass->job);
}
