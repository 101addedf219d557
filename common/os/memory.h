/* How much memory and how many CPUs this process may use. */
#ifndef PENSTOCK_COMMON_OS_MEMORY_H
#define PENSTOCK_COMMON_OS_MEMORY_H

#include <stdint.h>

/* What this process may use: the machine's memory, or less where a control group (a container, a service with
 * MemoryMax=) has a limit.  Reads files of the kernel: for the start.  Any thread. */
uint64_t memory_size_bytes(void);

/* The smallest limit of the groups that `groups_path` (/proc/self/cgroup) names and of those above them,
 * below `mount` (/sys/fs/cgroup); UINT64_MAX: none. */
uint64_t memory_limit_of_groups(const char *groups_path, const char *mount);

/* The CPUs of the affinity mask, or fewer where a control group limits CPU time.  Reads files of the kernel.
 * Any thread. */
unsigned cpu_count_allowed(void);
/* As memory_limit_of_groups, in CPUs and rounded up. */
uint64_t cpu_limit_of_groups(const char *groups_path, const char *mount);

#endif
