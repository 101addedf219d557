/* A directory whose disk may lose power at any moment.
 *
 * crash_files work on real files and remember, for each file, what its last fsync made durable, and for each
 * directory which names.  crash_disk_image() then writes down what a loss of power at this moment could
 * leave: names in the order they were changed, up to some point; of each file the synced bytes, the newest,
 * or page by page (4 KB) one or the other or a page torn between both; lengths old, new or in between. Stores
 * into mappings count like writes.
 *
 * One disk at a time, one thread.  Directories themselves are durable at once.  A failure of its own ends the
 * program. */
#ifndef PENSTOCK_TESTS_SIM_CRASH_DISK_H
#define PENSTOCK_TESTS_SIM_CRASH_DISK_H

#include "common/os/file_ops.h"
#include "tests/sim/dice.h"

extern const struct file_ops crash_files;
/* posix_files that sync nothing: for what need not outlive the test. */
extern const struct file_ops unsynced_files;

/* Temporary directories are made below this one from now on: in memory where there is a file system for that,
 * since a million files are written for nothing.  For temp_dir_remove at the end. */
char *crash_disk_in_memory(void);

/* What `root` holds already is durable.  `step` runs before each operation that changes or syncs something.
 */
void crash_disk_begin(const char *root, void (*step)(void *arg), void *arg);
void crash_disk_end(void);

enum crash_kind {
    CRASH_KILL,  /* the process alone: everything that was written is there */
    CRASH_POWER, /* the machine */
};
/* Into `to`, which is made; files of an earlier image there are gone. */
void crash_disk_image(const char *to, enum crash_kind kind, struct dice *dice);

/* Runs simulate(seed, image) with one seed after the other until so many crashes were looked at; it returns
 * how many it made.  The seeds are the same each time: a failure speaks of what was changed since.
 * $PENSTOCK_CRASHES asks for new seeds and another number in the place of CRASHES_USUAL; a simulation with
 * fewer, as its crashes take longer, keeps its share.  $PENSTOCK_SEED says where to begin. */
#define CRASHES_USUAL 2500
void crash_disk_repeat(unsigned (*simulate)(uint64_t seed, const char *image), long crashes);

#endif
