/* How much memory and how many CPUs this process may use. */
#ifndef PENSTOCK_COMMON_OS_MEMORY_H
#define PENSTOCK_COMMON_OS_MEMORY_H

#include <stdint.h>

/* Returns the machine's memory, or the cgroup limit (a container, a service with MemoryMax= or MemoryHigh=)
 * if that is lower. Reads kernel files, so it is meant for startup. Any thread. */
uint64_t memory_size_bytes(void);

/* Returns the smallest limit among the cgroups listed in `groups_path` (/proc/self/cgroup) and their
 * ancestors under `mount` (/sys/fs/cgroup), or UINT64_MAX if there is none. */
uint64_t memory_limit_of_groups(const char *groups_path, const char *mount);

/* Returns the number of CPUs in the affinity mask, or the cgroup's CPU quota if that is lower. Reads
 * kernel files. Any thread. */
unsigned cpu_count_allowed(void);
/* Like memory_limit_of_groups, for the CPU quota, rounded up to whole CPUs. */
uint64_t cpu_limit_of_groups(const char *groups_path, const char *mount);

#endif
