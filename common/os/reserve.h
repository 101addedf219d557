/* Holds bytes and inodes of a file system back, so that work which frees space has room on a full disk.
 *
 * The file NAME holds the bytes, and each of the empty files NAME.1, NAME.2, ... holds an inode. The files
 * are the whole state, so several users can share a reserve without knowing of each other. The files are not
 * synced, and a refill replaces those that are missing.
 *
 * Thread: any. All functions block. */
#ifndef PENSTOCK_COMMON_OS_RESERVE_H
#define PENSTOCK_COMMON_OS_RESERVE_H

#include "common/os/file_ops.h"

#include <stdbool.h>
#include <stdint.h>

/* A step is enough for the files that a start or an election writes. */
#define RESERVE_STEP_BYTES_MIN (INT64_C(256) << 10)
#define RESERVE_STEP_INODES    4

/* All pointers are borrowed. */
struct reserve {
    const struct file_ops *files;
    const char *dir;   /* has the files */
    const char *event; /* of the log line for a release */
    const char *name;
    int64_t bytes_max; /* the reserve also takes at most 2 % of the disk */
    int inodes;
};

/* The last three fields for a broker's data directory, whose logs and metadata share one reserve. */
#define DATA_DIR_RESERVE .name = ".reserve", .bytes_max = INT64_C(2) << 20, .inodes = 16

enum reserve_use {
    RESERVE_FOR_CLEANUP, /* work that frees space, or that an operator needs for it, may take everything */
    /* Some writes repeat without limit, and free space only later or never, such as a compaction or the
     * states of a queue's jobs. Those writes leave half of the reserve. */
    RESERVE_FOR_PREPARATION,
};

struct reserve_space {
    int64_t total_bytes; /* this and the next two: of the file system */
    int64_t free_bytes;
    int64_t free_inodes;  /* INT64_MAX if the file system has no limit */
    int64_t wanted_bytes; /* the whole reserve */
    int64_t held_bytes;
    int64_t step_bytes; /* what is released at once */
};

MUST_CHECK enum pst_status reserve_measure(const struct reserve *reserve, struct reserve_space *ret);
/* Returns how many of the held bytes this use may still take. */
int64_t reserve_usable_bytes(const struct reserve_space *space, enum reserve_use use);
/* Releases one step of the bytes for another process. Returns false if nothing was released. */
bool reserve_release(const struct reserve *reserve);
/* Takes what the reserve lacks, but leaves spared_bytes and one step of inodes free. */
void reserve_refill(const struct reserve *reserve, int64_t spared_bytes);

/* Between these two calls, a call of posix_files on this thread that finds the disk full releases a part of
 * the reserve and tries again. reserve_leave takes back what is still free of that part, before other writers
 * use it. While the disk has room, neither makes a system call. The pairs may nest, and the outermost counts.
 * `reserve` may be NULL. */
void reserve_enter(const struct reserve *reserve, enum reserve_use use);
void reserve_leave(void);

#endif
