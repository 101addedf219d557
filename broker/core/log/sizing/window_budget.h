/* The limits that all windows (window.h) of the process share: how many there are, and how many bytes they
 * hold ahead of the ends of their logs.  A log that gets no window appends with pwritev.  Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_LOG_SIZING_WINDOW_BUDGET_H
#define PENSTOCK_BROKER_CORE_LOG_SIZING_WINDOW_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

struct window_budget {
    int64_t windows; /* each is at most one mapping, and keeps one file open */
    int64_t bytes;
};

/* Returns the limits for a machine: a quarter of its vm.max_map_count, and a sixteenth of the memory that
 * the process may use, at most 512 MB. A sixteenth is below the kernel's threshold for background
 * writeback. */
struct window_budget window_budget_for(int64_t max_map_count, uint64_t memory_bytes);
/* Sets the limits for this machine on the first call. Reads files of the kernel. */
void window_budget_init(void);
/* Replaces the limits for windows that open or grow from now on. Only tests call this. */
void window_budget_set(struct window_budget limits);
/* Returns the limits in force. Windows also leave half of open_files_max() to other segments. */
struct window_budget window_budget_limits(void);
struct window_budget window_budget_used(void);

/* Returns how large a window that holds `held_bytes` may be. Most of the free budget is left to other
 * windows. */
int64_t window_budget_share(int64_t held_bytes);
/* The same for a disk with `room_bytes` free beyond its reserve. Windows open and grow there while all
 * windows of the process hold less than an eighth of that room, and close above a quarter. */
int64_t window_budget_disk_share(int64_t held_bytes, int64_t room_bytes);
/* Counts a new window. Returns false if a limit is reached. The last slots are reserved for large windows. */
bool window_budget_open(int64_t bytes);
/* Returns false, and changes nothing, if the growth would exceed the limit. */
bool window_budget_resize(int64_t from_bytes, int64_t to_bytes);
void window_budget_close(int64_t bytes);

#endif
