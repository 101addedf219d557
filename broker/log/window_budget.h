/* The limits that all windows (window.h) of the process share: how many there are, and how many bytes they
 * hold ahead of the ends of their logs.  A log that gets no window appends with pwritev.  Threads: any. */
#ifndef PENSTOCK_BROKER_LOG_WINDOW_BUDGET_H
#define PENSTOCK_BROKER_LOG_WINDOW_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

struct window_budget {
    int64_t windows; /* each is at most one mapping, and keeps one file open */
    int64_t bytes;
};

/* The limits for a machine: a quarter of its vm.max_map_count, and a sixteenth of the memory that the process
 * may use, which is below the kernel's threshold for background writeback; 512 MB at most. */
struct window_budget window_budget_for(int64_t max_map_count, uint64_t memory_bytes);
/* Sets the limits for this machine, the first time it is called.  Reads files of the kernel. */
void window_budget_init(void);
/* Replaces the limits, for windows that open or grow from now on. */
void window_budget_set(struct window_budget limits);
/* The limits in force: windows also leave half of open_files_max() to other segments. */
struct window_budget window_budget_limits(void);
struct window_budget window_budget_used(void);

/* How large a window that holds `held_bytes` may be: it leaves most of what is free to the others. */
int64_t window_budget_share(int64_t held_bytes);
/* Counts a new window.  False: a limit is reached.  The last places are kept for large windows. */
bool window_budget_open(int64_t bytes);
/* False, and nothing changes: the window would grow beyond the limit. */
bool window_budget_resize(int64_t from_bytes, int64_t to_bytes);
void window_budget_close(int64_t bytes);

#endif
