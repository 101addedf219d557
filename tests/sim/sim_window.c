#include "tests/sim/sim_window.h"

#include "broker/core/log/log_internal.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/sim/inline_workers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#define QUIET_MS           (61 * 1000)
#define CRASHES_JUDGED_MIN 1000u /* a shorter run may consist of one seed */
#define SHARE_MIN_DIVISOR  200u

enum state { STATE_MAPPED, STATE_ALLOCATED, STATE_CLOSING, STATE_COUNT };

static const char *const state_names[STATE_COUNT] = {
    [STATE_MAPPED] = "unsynced batches in a mapping",
    [STATE_ALLOCATED] = "a preallocated segment that is not mapped",
    [STATE_CLOSING] = "a segment being trimmed to its last batch",
};
static bool workers_keep_up;
static unsigned crashes, crashes_in[STATE_COUNT];

void sim_window_configure(struct log_fixture *fixture, struct dice *dice, uint64_t turn,
                          int64_t segment_bytes)
{
    fixture->env.map_appends = turn % 3 != 0;
    fixture->env.map_always = turn % 3 == 1;
    fixture->config.segment_bytes = segment_bytes + (dice_hit(dice, 3) ? 2 * WINDOW_BYTES_MIN : 0);
    workers_keep_up = !dice_hit(dice, 3);
}

void sim_window_run_jobs(struct log_fixture *fixture, struct dice *dice)
{
    while (workers_keep_up && !dice_hit(dice, 4) && inline_workers_run(fixture->workers, dice))
        continue;
}

void sim_window_step(struct log_fixture *fixture, struct dice *dice)
{
    uint32_t roll = dice_roll(dice, fixture->env.map_appends ? 3 : 6);

    if (roll >= 2) { /* fake the rate: really appending that much would make every crash slow */
        fixture->log->rate.second_bytes += 4 * HUGE_PAGE_BYTES;
        return;
    }
    manual_clock_advance_ms(&fixture->clock, roll == 1 ? QUIET_MS : 1000);
    log_tick(fixture->log);
}

static bool is_preallocated(const struct log *log)
{
    struct stat info;

    return log->window != NULL && fstat(log_active(log)->fd, &info) == 0 &&
           info.st_size >= log->config.segment_bytes && info.st_size > log_active(log)->size_bytes;
}

bool sim_window_is_closing(const struct log *log)
{
    return log != NULL && (log->window_closing || log->trimming);
}

void sim_window_note_crash(const struct log *log)
{
    crashes++;
    if (log == NULL)
        return;
    crashes_in[STATE_MAPPED] += log_is_mapped(log) && log->recovery_point < log->end_offset;
    crashes_in[STATE_ALLOCATED] += !log->env.map_appends && is_preallocated(log);
    crashes_in[STATE_CLOSING] += sim_window_is_closing(log);
}

void sim_window_expect_coverage(void)
{
    for (unsigned i = 0; i < STATE_COUNT; i++)
        fprintf(stderr, "%u of %u crashes met %s\n", crashes_in[i], crashes, state_names[i]);
    for (unsigned i = 0; i < STATE_COUNT && crashes >= CRASHES_JUDGED_MIN; i++)
        assert_true(crashes_in[i] >= crashes / SHARE_MIN_DIVISOR);
    crashes = 0;
    memset(crashes_in, 0, sizeof crashes_in);
}
