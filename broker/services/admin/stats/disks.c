#include "broker/services/admin/stats/disks.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"

#include <sys/stat.h>

static bool is_on_disk_of(const struct log_dir *dir, const struct log_dir *other)
{
    struct stat one;
    struct stat two;

    return !log_dir_is_offline(other) && stat(log_dir_path(dir), &one) == 0 &&
           stat(log_dir_path(other), &two) == 0 && one.st_dev == two.st_dev;
}

struct disks disk_of_dir(const struct log_manager *logs, unsigned index)
{
    const struct log_dir *dir = log_manager_dir(logs, index);
    bool is_left_out = log_dir_is_offline(dir);
    struct disks one;

    for (unsigned i = 0; i < index && !is_left_out; i++)
        is_left_out = is_on_disk_of(dir, log_manager_dir(logs, i));
    if (is_left_out || log_dir_space(dir, &one.total_bytes, &one.free_bytes) != PST_OK)
        return (struct disks){0};
    return one;
}

struct disks disks_of(const struct log_manager *logs)
{
    struct disks sum = {0};

    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        struct disks one = disk_of_dir(logs, i);

        sum.total_bytes += one.total_bytes;
        sum.free_bytes += one.free_bytes;
    }
    return sum;
}
