/* The state of the history that is running, its trace and its findings.
 *
 * A life lasts from a start of the broker to its stop or crash. Each life runs in a fork of the test, so all
 * that must outlast it is in shared memory. Only one thread runs at a time (scheduler.h), so nothing in this
 * folder needs a lock. Times are microseconds of the simulated clock, and 0 means "not yet". */
#ifndef PENSTOCK_TESTS_SIM_BROKER_RUN_H
#define PENSTOCK_TESTS_SIM_BROKER_RUN_H

#include "common/buf.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/sim/dice.h"

#define MS                INT64_C(1000)
#define SECOND            (1000 * MS)
#define NEVER             INT64_MAX

#define COUNT_OF(array)   (sizeof(array) / sizeof((array)[0]))
#define PICK(dice, array) ((array)[dice_roll(dice, COUNT_OF(array))])

/* Points a static pointer to shared memory, which is zeroed before each history. */
#define LASTING(pointer)                                                                                     \
    __attribute__((constructor)) static void allocate_##pointer(void)                                        \
    {                                                                                                        \
        pointer = run_allocate(sizeof *pointer);                                                             \
    }

enum ending { ENDING_STOP, ENDING_KILL, ENDING_POWER_CUT };

/* What the histories have reached. The fixed seeds must reach each of these. */
/* clang-format off */
#define EVENTS(X) \
    X(records_read) X(reads_during_sync) X(batches_repeated) X(aborted_hidden) X(committed_read) \
    X(expired) X(over_size) X(over_disk_limit) X(deleted) X(compacted) X(tombstones_removed) \
    X(lost_in_power_cut) \
    X(losses_reported) X(commits_read) X(jobs_accepted) X(jobs_delayed) X(jobs_retried) X(dead_letters) \
    X(jobs_taken) X(purges) X(reminders_moved) X(cuts_after_copy) X(cuts_after_move) \
    X(cuts_in_burst) X(torn_pages) X(replays) X(topics_deleted) X(truncations) X(logs_moved) \
    X(writes_without_space) X(stops) X(kills) X(power_cuts)
/* clang-format on */
#define EVENT_ID(name) EVENT_##name,
enum reached { EVENTS(EVENT_ID) EVENT_COUNT };
#define REACHED(name)      (run->events[EVENT_##name]++)

#define FINDING_KIND_BYTES 48

extern struct run {
    uint64_t seed;
    struct manual_clock clock;
    struct dice chance;    /* for threads and the disk; each step seeds it again, which helps shrinking */
    bool is_durable;       /* penstock.log.durable */
    bool syncs_everything; /* that, or log.flush.interval.messages=1 */
    unsigned dir_count;    /* the log directories are ROOT/0 and so on */
    const char *root;
    bool is_verbose;
    bool reports_known; /* a known finding ends the history like any other */
    bool is_complete;
    int64_t life_began_us;
    int64_t unsynced_since_us; /* the last power cut or clean stop; all earlier writes are on the disk */
    uint64_t digest;           /* of the trace and of every switch between threads */
    unsigned events[EVENT_COUNT];
    uint32_t known_met;                    /* one bit for each entry of known.h */
    char finding_kind[FINDING_KIND_BYTES]; /* empty without a finding */
    char finding[1024];
} * run;

void *run_allocate(size_t size_bytes);
void run_reset(void);

/* Each reading takes a microsecond, so the readings order all events. */
int64_t now_us(void);
int64_t wall_ms_at(int64_t time_us);
/* Whether `time_us` is set, and lies before `limit_us`. */
bool was_before(int64_t time_us, int64_t limit_us);

void run_digest(uint64_t value);
void trace(const char *format, ...) PRINTF_LIKE(1, 2);
/* Ends the life and the history. Shrinking keeps the kind. */
_Noreturn void finding(const char *kind, const char *format, ...) PRINTF_LIKE(2, 3);

#endif
