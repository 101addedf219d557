#include "tests/sim/broker/life.h"

#include "common/bug.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/broker/actors.h"
#include "tests/sim/broker/audit.h"
#include "tests/sim/broker/commits.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/jobs.h"
#include "tests/sim/broker/machine.h"
#include "tests/sim/broker/power_cut.h"
#include "tests/sim/broker/reminders.h"
#include "tests/sim/broker/scheduler.h"
#include "tests/sim/broker/server.h"
#include "tests/sim/broker/stored_logs.h"
#include "tests/sim/crash_disk.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define LIFE_CPU_SECONDS 60 /* then a thread is taken to spin */

static struct {
    unsigned next_step;
    uint64_t next_seed; /* for the next start */
} * progress;
LASTING(progress)

static int synced_fd; /* tells the next life which bytes are not durable yet */
static enum ending planned_crash;
static unsigned operations_left, steps_left; /* until that crash; 0 if it does not depend on them */

static bool are_crashes_held;

static _Noreturn void end_life(enum ending ending)
{
    static const char *const names[] = {"STOPPED", "KILLED", "POWER CUT"};
    static const enum reached events[] = {EVENT_stops, EVENT_kills, EVENT_power_cuts};

    trace("%s", names[ending]);
    run->events[events[ending]]++;
    run->chance = dice_of(progress->next_seed++);
    if (ending == ENDING_POWER_CUT) {
        reminders_before_power_cut(run->root);
        power_cut(run->root);
    } else if (!run->is_complete) {
        crash_disk_save_synced(synced_fd);
        stored_logs_read(run->root, false);
    }
    ledger_end_life(ending);
    commits_end_life(ending);
    jobs_end_life(ending);
    reminders_end_life(ending);
    if (ending == ENDING_POWER_CUT || (ending == ENDING_STOP && !disk_was_full_since(NEVER)))
        run->unsynced_since_us = now_us();
    run->clock.now_us += dice_hit(&run->chance, 4) ? 15 * SECOND : 100 * MS;
    if (run->is_complete)
        exit(0); /* which lets a sanitizer look for leaks */
    _exit(0);
}

static void crash_if_due(void *arg)
{
    (void)arg;
    if (!are_crashes_held && operations_left > 0 && --operations_left == 0)
        end_life(planned_crash);
}

/* What a client has just been told is the most likely to be lost. */
static void crash_if_due_after_step(void)
{
    if (!are_crashes_held && steps_left > 0 && --steps_left == 0)
        end_life(planned_crash);
}

static bool plan_crash(enum ending ending, struct dice *dice)
{
    planned_crash = ending;
    operations_left = 1 + dice_roll(dice, dice_hit(dice, 4) ? 8 : 120);
    steps_left = dice_hit(dice, 2) ? 1 + dice_roll(dice, 4) : 0;
    progress->next_seed = dice->state;
    return true;
}

bool life_plan_kill(struct client *client)
{
    return plan_crash(ENDING_KILL, &client->dice);
}

bool life_plan_power_cut(struct client *client)
{
    return plan_crash(ENDING_POWER_CUT, &client->dice);
}

void life_cut_power_before(unsigned operation, struct dice *dice)
{
    plan_crash(ENDING_POWER_CUT, dice);
    operations_left = operation;
    if (operation == 0)
        end_life(ENDING_POWER_CUT);
}

void life_hold_crashes(bool are_held)
{
    are_crashes_held = are_held;
}

static void sometimes_plan_crash(struct dice *dice)
{
    if (dice_hit(dice, 6))
        plan_crash(dice_hit(dice, 3) ? ENDING_KILL : ENDING_POWER_CUT, dice);
}

bool life_stop(struct client *client)
{
    progress->next_seed = client->dice.state;
    sometimes_plan_crash(&client->dice);
    server_stop();
    actors_finish();
    end_life(ENDING_STOP);
}

static _Noreturn void live(const struct history *history)
{
    setrlimit(RLIMIT_CPU, &(struct rlimit){LIFE_CPU_SECONDS, LIFE_CPU_SECONDS});
    run->life_began_us = now_us();
    run->chance = dice_of(progress->next_seed++);
    scheduler_begin();
    machine_begin();
    disk_begin(run->root, crash_if_due);
    crash_disk_load_synced(synced_fd);
    sometimes_plan_crash(&run->chance);
    server_start();
    operations_left = steps_left = 0;
    audit_after_start();
    while (progress->next_step < history->count)
        actors_begin_step(&history->steps[progress->next_step++], crash_if_due_after_step);
    actors_finish();
    if (operations_left > 0)
        end_life(planned_crash);
    audit_at_end();
    server_stop();
    run->is_complete = true;
    end_life(ENDING_STOP);
}

static void run_life(const struct history *history)
{
    pid_t child = fork();
    int status;

    if (child == 0)
        live(history);
    BUG_ON(child < 0 || waitpid(child, &status, 0) != child);
    if (status == 0)
        return;
    strcpy(run->finding_kind, "crash");
    snprintf(run->finding, sizeof run->finding, "the broker has ended with %s %d",
             WIFEXITED(status) ? "status" : "signal",
             WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
}

bool history_run(const struct history *history, const struct run_options *options)
{
    run_reset();
    run->seed = history->seed;
    run->is_durable = history->seed % 4 != 0;
    run->syncs_everything = run->is_durable || history->seed % 32 == 28;
    run->dir_count = history->seed % 4 == 3 ? 2 : 1;
    run->is_verbose = options->is_verbose;
    run->reports_known = options->reports_known;
    progress->next_seed = dice_of(history->seed).state;
    setting_requested(0, SETTING_PAUSED, false);
    run->root = options->root;
    run->unsynced_since_us = now_us();
    synced_fd = memfd_create("synced", 0);
    BUG_ON(synced_fd < 0 || mkdir(run->root, 0755) != 0);
    while (!run->is_complete && run->finding_kind[0] == '\0')
        run_life(history);
    close(synced_fd);
    temp_dir_remove(strdup(run->root));
    return run->finding_kind[0] == '\0';
}
