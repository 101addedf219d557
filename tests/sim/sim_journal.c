#include "tests/sim/sim_journal.h"

#include "broker/core/log/files/journal_replay.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/journal.h"
#include "tests/sim/crash_disk.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define REPLAYS_JUDGED_MIN 500u /* a shorter run may consist of one seed */

static unsigned replays, needed_replays, checkpoints;

struct log_dir *sim_journal_open(struct log_fixture *fixture, struct dice *dice)
{
    struct log_dir *dir;
    char *text;

    if (!fixture->config.is_durable)
        return NULL;
    journal_force_file_bytes(INT64_C(16384) << dice_roll(dice, 4));
    assert_int_equal(log_dir_open(fixture->env.files, fixture->root, &dir, &text), PST_OK);
    assert_int_equal(journal_open(dir, &fixture->env, NULL), PST_OK);
    return dir;
}

void sim_journal_close(struct log_dir *dir)
{
    if (dir == NULL)
        return;
    checkpoints += (unsigned)journal_count(log_dir_journal(dir), JOURNAL_CHECKPOINTS);
    assert_int_equal(journal_remove(log_dir_journal(dir)), PST_OK);
    journal_close(dir);
    log_dir_close(dir);
}

static enum pst_status count_difference(void *count, const char *folder, int64_t base_offset,
                                        int64_t position)
{
    (void)folder, (void)base_offset, (void)position;
    ++*(unsigned *)count;
    return PST_OK;
}

unsigned sim_journal_count_differences(const char *dir)
{
    struct journal_findings found;
    unsigned count = 0;
    char *text;

    assert_int_equal(journal_compare(dir, count_difference, &count, &found, &text), PST_OK);
    return count;
}

void sim_journal_replay(const char *image)
{
    struct journal_findings found;
    struct log_dir *dir;
    char *text;

    replays++;
    needed_replays += sim_journal_count_differences(image) > 0;
    assert_int_equal(log_dir_open(&unsynced_files, image, &dir, &text), PST_OK);
    assert_int_equal(journal_replay(dir, NULL, FIXTURE_NOW_MS, &found, &text), PST_OK);
    assert_false(found.is_damaged);
    log_dir_close(dir);
}

void sim_journal_expect_coverage(void)
{
    fprintf(stderr, "%u of %u crashes met records that only the journal had; %u checkpoints\n",
            needed_replays, replays, checkpoints);
    assert_true(replays < REPLAYS_JUDGED_MIN || (needed_replays >= replays / 100 && checkpoints > 0));
    replays = needed_replays = checkpoints = 0;
}
