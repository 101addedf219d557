#include "broker/core/log/files/open_files.h"

#include <fcntl.h>
#include <limits.h>

static _Atomic unsigned open_count;
static _Atomic unsigned count_max = UINT_MAX;
static _Atomic uint64_t opened;

int open_files_get(const struct file_ops *files, const char *path, int flags, _Atomic int *fd)
{
    int open_now = atomic_load_explicit(fd, memory_order_acquire);
    int mine;

    if (open_now >= 0)
        return open_now;
    mine = files->open(path, O_RDWR | flags, 0644);
    open_now = FILE_CLOSED;
    /* If another thread was first, its descriptor wins. A referenced file is opened before it is renamed
     * or unlinked, so that descriptor is the right file even if the name now refers to another. */
    if (!atomic_compare_exchange_strong(fd, &open_now, mine)) {
        if (mine >= 0)
            files->close(mine);
        return open_now;
    }
    if (mine >= 0) {
        atomic_fetch_add(&open_count, 1);
        atomic_fetch_add(&opened, 1);
    }
    return mine;
}

int open_files_take(_Atomic int *fd)
{
    return atomic_exchange(fd, FILE_CLOSED);
}

void open_files_finish(const struct file_ops *files, int fd)
{
    if (fd < 0)
        return;
    files->close(fd);
    atomic_fetch_sub(&open_count, 1);
}

void open_files_close(const struct file_ops *files, _Atomic int *fd)
{
    open_files_finish(files, open_files_take(fd));
}

unsigned open_files_count(void)
{
    return atomic_load_explicit(&open_count, memory_order_relaxed);
}

void open_files_set_max(unsigned max)
{
    atomic_store_explicit(&count_max, max, memory_order_relaxed);
}

unsigned open_files_max(void)
{
    return atomic_load_explicit(&count_max, memory_order_relaxed);
}

uint64_t open_files_clock(void)
{
    return atomic_load_explicit(&opened, memory_order_relaxed);
}
