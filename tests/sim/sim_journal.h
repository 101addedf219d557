/* Gives a simulated log a directory with a small journal (broker/core/log/journal.h), and checks that crashes
 * met that. One thread. A failure fails the test. */
#ifndef PENSTOCK_TESTS_SIM_SIM_JOURNAL_H
#define PENSTOCK_TESTS_SIM_SIM_JOURNAL_H

#include "tests/harness/c/log_fixture.h"
#include "tests/sim/dice.h"

/* Opens the fixture's root as a directory whose journal has files of 16 to 128 KiB. Returns NULL unless the
 * fixture's log is durable. */
struct log_dir *sim_journal_open(struct log_fixture *fixture, struct dice *dice);
/* Removes the journal, as a clean stop does after it has closed the logs. `dir` may be NULL. */
void sim_journal_close(struct log_dir *dir);
/* Replays the journal of a crash image, which must show no damage. */
void sim_journal_replay(const char *image);
/* Prints the counts since the last call, and fails the test unless crashes met records that only the journal
 * had, and there were checkpoints. */
void sim_journal_expect_coverage(void);
/* Returns the number of segments in a directory that lack bytes which its journal has for them. While the
 * page cache is intact, such bytes are stale, and a replay would do harm. */
unsigned sim_journal_count_differences(const char *dir);

#endif
