/* One pass of the disk limit over a directory: makes a plan, carries it out, and reports. Runs on
 * a syncer. */
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The limit waits this long for the object store to take a segment. Then other segments go in its place. */
#define STORE_WAIT_MS       60000
/* After a start or an election, the logs need a moment to learn what they may delete. */
#define BLOCKED_REPORT_MS   3000

/* Has deleted_until_ms as a decimal number. It is written when that has moved by a hundredth of its age. */
#define HISTORY_FILE        "penstock-limit-history"
#define HISTORY_STEP_MS_MIN 10000

/* What the plans of one pass have done. The last plan sets all fields but the first. */
struct limit_outcome {
    bool has_helped; /* a plan has found no excess, or has deleted a part of it */
    bool is_store_overdue;
    int64_t waiting_excess_bytes; /* what stays above the limit until a cleanup or an upload has ended, if
                                     above 0 */
    char obstacle[LIMIT_TEXT_BYTES];
};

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

static int64_t limit_now_ms(const struct limit_pass *pass)
{
    return clock_monotonic_us(pass->manager->env.clock) / 1000;
}

/* ---- how far back the records reach ---- */

/* A time in the future is from before the clock was set back. */
static void read_limit_history(struct limit_pass *pass)
{
    int64_t until_ms = 0;
    size_t length;
    char *text;

    pass->has_read_history = true;
    if (text_file_load(log_dir_path(log_manager_dir(pass->manager, pass->dir)), HISTORY_FILE, 32, &text,
                       &length, NULL) != PST_OK)
        return;
    if (length > 0 && str_parse_i64(str_of_bytes(text, length - 1), &until_ms) && until_ms > 0 &&
        until_ms <= clock_wall_ms(pass->manager->env.clock))
        pass->deleted_until_ms = pass->saved_until_ms = until_ms;
    free(text);
}

/* After a failure, the next pass tries again. */
static void save_limit_history(struct limit_pass *pass)
{
    const struct log_dir *dir = log_manager_dir(pass->manager, pass->dir);
    int64_t age_ms = clock_wall_ms(pass->manager->env.clock) - pass->deleted_until_ms;
    struct buf text;

    if (pass->deleted_until_ms - pass->saved_until_ms < max_i64(age_ms / 100, HISTORY_STEP_MS_MIN))
        return;
    buf_init(&text, 32);
    buf_printf(&text, "%" PRId64 "\n", pass->deleted_until_ms);
    if (text_file_save(log_dir_files(dir), log_dir_path(dir), HISTORY_FILE, &text) == PST_OK)
        pass->saved_until_ms = pass->deleted_until_ms;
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

/* ---- carrying out plans ---- */

/* Starts the cleanup that loses nothing, and lets go of the logs that have no segment to delete. */
static void request_lossless_cleanup(struct limit_plan *plan)
{
    for (struct limit_choice *choice = plan->choices; choice < plan->choices + plan->count; choice++) {
        struct log_config config;

        if (choice->dirty_bytes > 0)
            cleaner_request_round(plan->manager, choice->entry);
        if (choice->end_offset > 0)
            continue;
        config = log_config_of(choice->log);
        /* The floor's owner learns from a step of retention which records it should move. */
        if (log_limit_wants_moves(choice->log, &config) &&
            log_manager_may_retain(plan->manager, choice->entry))
            log_apply_limit(choice->log, 0);
        limit_plan_release(plan, choice);
    }
}

/* An operator who takes back a mistyped limit also stops the pass that is running. Returns whether a log has
 * given up all that the plan has chosen. */
static bool carry_out_limit_plan(struct limit_pass *pass, struct limit_plan *plan)
{
    struct log_dir_limit *limit = limit_of_pass(pass);
    int64_t oldest_ms = oldest_record_ms(plan);
    bool has_helped = false;

    request_lossless_cleanup(plan);
    for (size_t i = 0; i < plan->count && !pass->manager->stopping && limit->bytes == plan->limit_bytes;
         i++) {
        struct limit_choice *choice = &plan->choices[i];
        int64_t start;

        if (choice->log == NULL)
            continue;
        start = log_offsets(choice->log).start;
        log_apply_limit(choice->log, choice->end_offset);
        has_helped |= log_offsets(choice->log).local_start >= choice->end_offset;
        if (log_offsets(choice->log).start > start)
            pass->deleted_until_ms = max_i64(pass->deleted_until_ms, choice->newest_ms);
        limit_plan_release(plan, choice);
    }
    limit->history_from_ms = max_i64(oldest_ms, pass->deleted_until_ms);
    return has_helped;
}

/* Makes a plan from the inputs in `wanted`, and carries it out. */
static void apply_dir_limit(struct limit_pass *pass, const struct limit_plan *wanted,
                            struct limit_outcome *outcome)
{
    struct log_dir_limit *limit = limit_of_pass(pass);
    struct limit_plan plan = *wanted;

    if (plan.limit_bytes > 0 && limit_plan_make(&plan) == PST_OK) {
        outcome->is_store_overdue = is_store_overdue(pass, plan.first_waiting, limit_now_ms(pass));
        outcome->waiting_excess_bytes =
            plan.awaited_bytes > 0 ? plan.used_bytes - plan.freed_bytes - plan.limit_bytes : 0;
        limit_plan_explain(&plan, outcome->obstacle);
        pthread_mutex_lock(&pass->manager->mutex);
        pass->file_bytes = plan.file_bytes;
        pass->neighbor_kept_bytes = plan.neighbor_kept_bytes;
        pthread_mutex_unlock(&pass->manager->mutex);
        limit->spared_bytes = plan.spared_bytes;
        if (!pass->has_read_history)
            read_limit_history(pass);
        outcome->has_helped |= carry_out_limit_plan(pass, &plan) || plan.used_bytes <= plan.limit_bytes;
        if (plan.freed_bytes > 0 && !pass->manager->stopping)
            log_manager_add_removal_job(pass->manager, &pass->manager->dirs[pass->dir]);
        save_limit_history(pass);
    }
    if (!plan.skips_store)
        limit->awaits_store = plan.first_waiting != NULL && !outcome->is_store_overdue;
    limit_plan_free(&plan);
}

static enum limit_state state_after(const struct limit_outcome *outcome)
{
    if (outcome->obstacle[0] != '\0')
        return LIMIT_WAITING;
    if (outcome->has_helped)
        return LIMIT_IDLE;
    return outcome->waiting_excess_bytes > 0 ? LIMIT_WAITING : LIMIT_STUCK;
}

static void end_limit_pass(struct limit_pass *pass, const struct limit_outcome *outcome)
{
    struct log_manager *manager = pass->manager;
    int64_t now_ms = limit_now_ms(pass);
    bool has_lasted, is_new;

    pthread_mutex_lock(&manager->mutex);
    if (outcome->obstacle[0] == '\0')
        pass->report_from_ms = 0;
    else if (pass->report_from_ms == 0)
        pass->report_from_ms = now_ms + BLOCKED_REPORT_MS;
    has_lasted = pass->report_from_ms != 0 && now_ms >= pass->report_from_ms;
    is_new = has_lasted && pass->obstacle[0] == '\0';
    strcpy(pass->obstacle, has_lasted ? outcome->obstacle : "");
    manager->dirs[pass->dir].limit_watch.state = state_after(outcome);
    pthread_cond_broadcast(&manager->idle);
    pthread_mutex_unlock(&manager->mutex);
    if (is_new)
        LOG_WARN("log.dir.limit.exceeded", "reason=\"%s\" effect=\"the disk can fill up\"",
                 outcome->obstacle);
}

/* The first plan counts on all cleanup that loses nothing. The later ones give up records in place of what
 * takes too long, or has let the directory grow too far. */
static void run_limit_pass(struct worker_job *job)
{
    struct limit_pass *pass = CONTAINER_OF(job, struct limit_pass, job);
    struct limit_plan wanted = {
        .manager = pass->manager, .dir = pass->dir, .limit_bytes = limit_of_pass(pass)->bytes};
    struct limit_outcome outcome = {0};

    apply_dir_limit(pass, &wanted, &outcome);
    wanted.skips_store = true;
    if (outcome.is_store_overdue)
        apply_dir_limit(pass, &wanted, &outcome);
    wanted.skips_cleanup = true;
    wanted.tolerated_bytes = log_manager_tolerated_bytes(pass->manager, pass->dir, wanted.limit_bytes);
    if (outcome.waiting_excess_bytes > wanted.tolerated_bytes && outcome.obstacle[0] == '\0')
        apply_dir_limit(pass, &wanted, &outcome);
    end_limit_pass(pass, &outcome);
}

void log_manager_start_limit_pass(struct log_manager *manager, unsigned dir)
{
    struct limit_pass *pass = &manager->dirs[dir].limit_pass;
    struct limit_watch *watch = &manager->dirs[dir].limit_watch;

    pass->job = (struct worker_job){.run = run_limit_pass, .may_use_spare = true};
    pass->manager = manager;
    pass->dir = dir;
    watch->state = watch->state == LIMIT_IDLE ? LIMIT_DELETING : LIMIT_RETRYING;
    workers_submit(manager->env.syncers, &pass->job);
}
