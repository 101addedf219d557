#include "broker/services/admin/stats/disks.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"
#include "common/minmax.h"

/* A directory that is more than a tenth above its limit is not held by it. */
static void add_disk_limits(const struct log_manager *logs, unsigned first, struct disks *disk)
{
    for (unsigned i = first; i < log_manager_dir_count(logs); i++) {
        const struct log_dir_limit *limit = log_dir_limit(log_manager_dir(logs, i));
        int64_t bytes = min_i64(limit->bytes, disk->total_bytes), used_bytes = limit->used_bytes;

        if (bytes == 0 || !log_dir_shares_disk(log_manager_dir(logs, first), log_manager_dir(logs, i)))
            continue;
        if (used_bytes - bytes > bytes / 10) {
            disk->limit_bytes = disk->limited_bytes = 0;
            return;
        }
        disk->limit_bytes += bytes - limit->neighbor_bytes;
        disk->limited_bytes += used_bytes - limit->neighbor_bytes;
    }
}

struct disks disk_of_dir(const struct log_manager *logs, unsigned index)
{
    const struct log_dir *dir = log_manager_dir(logs, index);
    bool is_left_out = log_dir_is_offline(dir);
    struct disks one = {0};

    for (unsigned i = 0; i < index && !is_left_out; i++)
        is_left_out = log_dir_shares_disk(dir, log_manager_dir(logs, i));
    if (is_left_out || log_dir_space(dir, &one.total_bytes, &one.free_bytes) != PST_OK)
        return (struct disks){0};
    add_disk_limits(logs, index, &one);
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
