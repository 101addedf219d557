#include "broker/services/admin/stats/load_health.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/services/admin/stats/series.h"

#include <dirent.h>
#include <inttypes.h>
#include <sys/resource.h>

#define FAILING_STEPS      6 /* consecutive samples with failed requests */
#define FILES_HIGH_PERCENT 80

static int64_t count_descriptors(void)
{
    DIR *dir = opendir("/proc/self/fd");
    int64_t count = -4; /* excludes ".", "..", the descriptor of `dir` and the last turn of the loop */

    if (dir == NULL)
        return -1;
    do
        count++;
    while (readdir(dir) != NULL);
    closedir(dir);
    return count;
}

struct descriptor_use descriptors_in_use(void)
{
    struct rlimit limit;
    bool is_limited = getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;

    return (struct descriptor_use){.count = count_descriptors(),
                                   .limit = is_limited ? (int64_t)limit.rlim_cur : -1};
}

/* Ignores short bursts, because a loading coordinator returns errors for a moment. */
static bool are_requests_failing(struct series *series)
{
    double values[SERIES_STEPS];
    int64_t from_ms;
    unsigned count = series_read(series, SERIES_BROKER_ERRORS, FAILING_STEPS, values, &from_ms);
    unsigned failing = 0;

    while (failing < count && values[failing] > 0)
        failing++;
    return failing == FAILING_STEPS;
}

void load_health_read(struct series *series, struct node_health *health)
{
    struct filling_disk disk = series_filling_disk(series);
    struct descriptor_use files = descriptors_in_use();

    if (disk.filler != NULL)
        node_problem_add(health, CHECK_DISK_FILLING, "%s: the disk will be full in about %.1f hours. %s",
                         disk.path, disk.hours_left, disk.filler->advice);
    if (are_requests_failing(series))
        node_problem_add(health, CHECK_REQUESTS_FAILING, "%.1f requests a second fail with broker errors",
                         series_latest(series, SERIES_BROKER_ERRORS));
    if (files.limit > 0 && files.count * 100 / FILES_HIGH_PERCENT > files.limit)
        node_problem_add(health, CHECK_OPEN_FILES_HIGH, "%" PRId64 " of at most %" PRId64 " files are open",
                         files.count, files.limit);
}
