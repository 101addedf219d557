/* Simulates a directory whose disk may lose power at any moment.
 *
 * crash_files work on real files, and remember which bytes of each file and which names of each directory
 * the last fsync made durable. crash_disk_image() writes out a state that a power loss at this moment
 * could leave:
 * - names: the changes in their order, up to some point
 * - contents: the synced bytes, the newest bytes, or for each 4 KB page either version or a torn mix
 * - lengths: old, new or in between
 * Stores into mappings count as writes. Directories are durable once created, but their renames and removals
 * are changes of names like any other. As on ext4 and XFS, such a change is durable before anything that
 * depends on it.
 *
 * There is one disk and one thread. An internal failure ends the program. */
#ifndef PENSTOCK_TESTS_SIM_CRASH_DISK_H
#define PENSTOCK_TESTS_SIM_CRASH_DISK_H

#include "common/os/file_ops.h"
#include "tests/sim/dice.h"

extern const struct file_ops crash_files;
/* posix_files without syncs, for files that need not outlive the test. */
extern const struct file_ops unsynced_files;

/* Makes later temporary directories go below a new one, on a memory file system if there is one, because
 * the simulations write millions of files. Returns its path, for temp_dir_remove at the end. */
char *crash_disk_in_memory(void);

/* The existing contents of `root` count as durable. `step` runs before each operation that changes or
 * syncs. */
void crash_disk_begin(const char *root, void (*step)(void *arg), void *arg);
void crash_disk_end(void);
/* The death of a process makes nothing durable. The first function writes the synced contents to an empty
 * file. The next process calls the second after crash_disk_begin, which empties that file. */
void crash_disk_save_synced(int fd);
void crash_disk_load_synced(int fd);
/* Makes all files and names durable, as syncfs(2) does. Ignores `fd`, and returns 0. */
int crash_disk_sync_all(int fd);

enum crash_kind {
    CRASH_KILL,          /* only the process dies: all writes survive */
    CRASH_POWER,         /* the machine loses power */
    CRASH_KEEPS_NOTHING, /* one outcome of that: all that was not synced is lost */
    CRASH_KEEPS_NAMES,   /* another: all changes of names survive, but no unsynced contents */
    CRASH_TEARS_PAGES,   /* another: all changes of names survive, and some of the unsynced pages */
};
/* Writes a crash state into `to`, which is created or emptied first. */
void crash_disk_image(const char *to, enum crash_kind kind, struct dice *dice);
/* The same, and calls `written` for each file of the image. `name` is relative to the root, and `newest_fd`
 * reads that file as it was before the crash, even if it has been renamed or removed. */
void crash_disk_watched_image(const char *to, enum crash_kind kind, struct dice *dice,
                              void (*written)(const char *name, const char *image_path, int newest_fd));

/* crash_disk_repeat runs simulate(seed, image), which returns its number of crashes, with consecutive
 * seeds until `crashes` have been checked. The seeds are the same in every run, so a failure points to a
 * recent change. $PENSTOCK_CRASHES selects new seeds and replaces CRASHES_USUAL; a slower simulation with
 * fewer crashes scales in proportion. $PENSTOCK_SEED sets the first seed. */
#define CRASHES_USUAL 2500
void crash_disk_repeat(unsigned (*simulate)(uint64_t seed, const char *image), long crashes);

#endif
