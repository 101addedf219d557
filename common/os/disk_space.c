#include "common/os/disk_space.h"

#include <errno.h>
#include <sys/statvfs.h>

static int64_t bytes_of_blocks(uint64_t count, int64_t block_bytes)
{
    return count > (uint64_t)(DISK_SPACE_AMPLE_BYTES / block_bytes) ? DISK_SPACE_AMPLE_BYTES
                                                                    : (int64_t)count * block_bytes;
}

enum pst_status disk_space_measure(const char *path, struct disk_space *ret)
{
    struct statvfs info;

    if (statvfs(path, &info) != 0)
        return pst_status_of_errno(errno);
    *ret = (struct disk_space){.total_bytes = DISK_SPACE_AMPLE_BYTES,
                               .free_bytes = DISK_SPACE_AMPLE_BYTES,
                               .block_bytes = 1,
                               .total_inodes = INT64_MAX,
                               .free_inodes = INT64_MAX};
    if (info.f_blocks > 0 && (int64_t)info.f_frsize > 0) {
        ret->block_bytes = (int64_t)info.f_frsize;
        ret->total_bytes = bytes_of_blocks(info.f_blocks, ret->block_bytes);
        ret->free_bytes = bytes_of_blocks(info.f_bavail, ret->block_bytes);
    }
    if ((int64_t)info.f_files > 0 && (int64_t)info.f_favail >= 0) {
        ret->total_inodes = (int64_t)info.f_files;
        ret->free_inodes = (int64_t)info.f_favail;
    }
    return PST_OK;
}
