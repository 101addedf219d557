#include "common/os/memory.h"

#include "common/str.h"

#include <inttypes.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* One kind of limit. `read` takes a cgroup's directory and returns UINT64_MAX if the cgroup has no limit. */
struct group_limit {
    const char *controller; /* its name in cgroup v1 */
    uint64_t (*read)(const char *folder, bool is_version_1);
};

static FILE *open_group_file(const char *folder, const char *name)
{
    char path[PATH_MAX];

    return snprintf(path, sizeof path, "%s/%s", folder, name) < (int)sizeof path ? fopen(path, "re") : NULL;
}

/* Reads up to two positive numbers from the start of the file and returns their count. Stops at "max" or
 * -1. */
static int read_numbers(const char *folder, const char *name, int64_t ret[2])
{
    FILE *file = open_group_file(folder, name);
    int count = 0;

    if (file == NULL)
        return 0;
    while (count < 2 && fscanf(file, "%" SCNd64, &ret[count]) == 1 && ret[count] > 0)
        count++;
    fclose(file);
    return count;
}

static uint64_t read_byte_limit(const char *folder, const char *name)
{
    int64_t limit[2];

    return read_numbers(folder, name, limit) > 0 ? (uint64_t)limit[0] : UINT64_MAX;
}

/* In cgroup v1, this figure includes the limits of the ancestors that a container cannot see. */
static uint64_t read_inherited_limit(const char *folder)
{
    FILE *file = open_group_file(folder, "memory.stat");
    uint64_t limit = UINT64_MAX;
    char line[128];

    if (file == NULL)
        return limit;
    while (fgets(line, sizeof line, file) != NULL &&
           sscanf(line, "hierarchical_memory_limit %" SCNu64, &limit) != 1)
        continue;
    fclose(file);
    return limit;
}

/* Above memory.high, the kernel throttles the process instead of killing it. */
static uint64_t read_memory_limit(const char *folder, bool is_version_1)
{
    uint64_t own = read_byte_limit(folder, is_version_1 ? "memory.limit_in_bytes" : "memory.max");
    uint64_t other = is_version_1 ? read_inherited_limit(folder) : read_byte_limit(folder, "memory.high");

    return own < other ? own : other;
}

static uint64_t read_cpu_limit(const char *folder, bool is_version_1)
{
    int64_t numbers[3]; /* quota and period */
    bool found = is_version_1 ? read_numbers(folder, "cpu.cfs_quota_us", numbers) > 0 &&
                                    read_numbers(folder, "cpu.cfs_period_us", numbers + 1) > 0
                              : read_numbers(folder, "cpu.max", numbers) == 2;

    return found ? (uint64_t)((numbers[0] - 1) / numbers[1]) + 1 : UINT64_MAX;
}

/* A line is "0::/group" (cgroup v2) or "4:cpu,cpuacct:/group". Walks up to the root by truncating `line`. */
static uint64_t limit_of_line(char *line, const char *mount, const struct group_limit *kind)
{
    char *controllers = strchr(line, ':');
    char *group = controllers == NULL ? NULL : strchr(++controllers, ':');
    uint64_t smallest = UINT64_MAX;
    char folder[PATH_MAX];
    bool is_version_1;

    if (group == NULL)
        return UINT64_MAX;
    *group++ = '\0';
    group[strcspn(group, "\n")] = '\0';
    is_version_1 = controllers[0] != '\0';
    if (is_version_1 && !str_list_has(str_of(controllers), str_of(kind->controller)))
        return UINT64_MAX;
    for (;;) {
        char *last = strrchr(group, '/');
        uint64_t limit = UINT64_MAX;

        if (snprintf(folder, sizeof folder, "%s/%s%s", mount, is_version_1 ? kind->controller : ".", group) <
            (int)sizeof folder)
            limit = kind->read(folder, is_version_1);
        smallest = limit < smallest ? limit : smallest;
        if (last == NULL)
            return smallest;
        *last = '\0';
    }
}

static uint64_t limit_of_groups(const char *groups_path, const char *mount, const struct group_limit *kind)
{
    FILE *file = fopen(groups_path, "re");
    uint64_t smallest = UINT64_MAX;
    char line[PATH_MAX];

    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        uint64_t limit = limit_of_line(line, mount, kind);

        smallest = limit < smallest ? limit : smallest;
    }
    if (file != NULL)
        fclose(file);
    return smallest;
}

uint64_t memory_limit_of_groups(const char *groups_path, const char *mount)
{
    return limit_of_groups(groups_path, mount, &(struct group_limit){"memory", read_memory_limit});
}

uint64_t cpu_limit_of_groups(const char *groups_path, const char *mount)
{
    return limit_of_groups(groups_path, mount, &(struct group_limit){"cpu", read_cpu_limit});
}

unsigned cpu_count_allowed(void)
{
    uint64_t limit = cpu_limit_of_groups("/proc/self/cgroup", "/sys/fs/cgroup");
    cpu_set_t allowed;
    long count = sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? CPU_COUNT(&allowed)
                                                                     : sysconf(_SC_NPROCESSORS_ONLN);

    return limit < (uint64_t)count ? (unsigned)limit : (unsigned)count;
}

uint64_t memory_size_bytes(void)
{
    uint64_t limit = memory_limit_of_groups("/proc/self/cgroup", "/sys/fs/cgroup");
    uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);

    return limit < machine ? limit : machine;
}
