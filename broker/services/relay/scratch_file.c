#include "broker/services/relay/scratch_file.h"

#include "broker/core/log/files/open_files.h"

#include <fcntl.h>

#define SEGMENT_FILES_EACH 4 /* of their limit, for one scratch file */

static _Atomic unsigned scratch_file_count;

int scratch_file_open(const struct file_ops *files, const char *path)
{
    int fd;

    if (atomic_load(&scratch_file_count) >= open_files_max() / SEGMENT_FILES_EACH)
        return -1;
    fd = files->open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
    if (fd < 0)
        return -1;
    files->unlink(path);
    atomic_fetch_add(&scratch_file_count, 1);
    return fd;
}

void scratch_file_close(const struct file_ops *files, int fd)
{
    if (fd < 0)
        return;
    files->close(fd);
    atomic_fetch_sub(&scratch_file_count, 1);
}
