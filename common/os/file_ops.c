#include "common/os/file_ops.h"

#include "common/os/mapped_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

_Thread_local bool (*file_make_room)(void);

/* Returns whether the call that has just failed is worth repeating. Keeps errno. */
static bool has_made_file_room(void)
{
    int error = errno;
    bool has_room = pst_status_of_errno(error) == PST_NOSPACE && file_make_room != NULL && file_make_room();

    errno = error;
    return has_room;
}

static int posix_open(const char *path, int flags, mode_t mode)
{
    int result;

    do
        result = open(path, flags | O_CLOEXEC, mode);
    while (result < 0 && has_made_file_room());
    return result;
}

static ssize_t posix_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    ssize_t result;

    do
        result = pwritev(fd, iov, count, offset);
    while (result < 0 && has_made_file_room());
    return result;
}

static int posix_allocate(int fd, int mode, off_t offset, off_t length)
{
    int result;

    do
        result = fallocate(fd, mode, offset, length);
    while (result < 0 && has_made_file_room());
    return result;
}

static int posix_rename(const char *from, const char *to)
{
    int result;

    do
        result = rename(from, to);
    while (result < 0 && has_made_file_room());
    return result;
}

static int posix_mkdir(const char *path, mode_t mode)
{
    int result;

    do
        result = mkdir(path, mode);
    while (result < 0 && has_made_file_room());
    return result;
}

static void *posix_map(int fd, off_t offset, size_t length)
{
    void *at = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, offset);

    if (at == MAP_FAILED)
        return NULL;
    mapped_guard_install();
    return at;
}

static int posix_populate(void *at, size_t length)
{
    return madvise(at, length, MADV_POPULATE_WRITE);
}

static int posix_sync_range(int fd, off_t offset, off_t length)
{
    return sync_file_range(fd, offset, length, SYNC_FILE_RANGE_WRITE);
}

static int posix_write_back(const char *path, off_t offset, off_t length)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int result, error;

    if (fd < 0)
        return -1;
    result = sync_file_range(
        fd, offset, length, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    error = errno;
    close(fd);
    errno = error;
    return result;
}

static int posix_set_direct(int fd, bool is_direct)
{
    int flags = fcntl(fd, F_GETFL);

    return flags < 0 ? -1 : fcntl(fd, F_SETFL, is_direct ? flags | O_DIRECT : flags & ~O_DIRECT);
}

const struct file_ops posix_files = {
    .open = posix_open,
    .close = close,
    .pwritev = posix_pwritev,
    .fallocate = posix_allocate,
    .ftruncate = ftruncate,
    .fdatasync = fdatasync,
    .fsync = fsync,
    .rename = posix_rename,
    .link = link,
    .unlink = unlink,
    .mkdir = posix_mkdir,
    .rmdir = rmdir,
    .map = posix_map,
    .unmap = munmap,
    .populate = posix_populate,
    .sync_range = posix_sync_range,
    .write_back = posix_write_back,
    .set_direct = posix_set_direct,
};

enum pst_status file_write_parts(const struct file_ops *files, int fd, struct iovec *parts, int count,
                                 off_t offset)
{
    while (count > 0) {
        ssize_t n = files->pwritev(fd, parts, count, offset);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return pst_status_of_errno(errno);
        if (n == 0)
            return PST_IO;
        offset += n;
        for (; count > 0 && (size_t)n >= parts->iov_len; parts++, count--)
            n -= (ssize_t)parts->iov_len;
        if (count > 0) {
            parts->iov_base = (uint8_t *)parts->iov_base + n;
            parts->iov_len -= (size_t)n;
        }
    }
    return PST_OK;
}

enum pst_status file_write_all(const struct file_ops *files, int fd, const void *bytes, size_t length,
                               off_t offset)
{
    struct iovec all = {(void *)(uintptr_t)bytes, length};

    return length == 0 ? PST_OK : file_write_parts(files, fd, &all, 1, offset);
}

enum pst_status file_read_exactly(int fd, void *to, size_t length, off_t offset)
{
    for (size_t done = 0; done < length;) {
        ssize_t got = pread(fd, (char *)to + done, length - done, offset + (off_t)done);

        if (got > 0)
            done += (size_t)got;
        else if (got == 0)
            return PST_CORRUPT;
        else if (errno != EINTR)
            return PST_IO;
    }
    return PST_OK;
}

enum pst_status file_sync_dir(const struct file_ops *files, const char *path)
{
    enum pst_status status = PST_OK;
    int fd = files->open(path, O_RDONLY | O_DIRECTORY, 0);

    if (fd < 0)
        return pst_status_of_errno(errno);
    if (files->fsync(fd) != 0)
        status = pst_status_of_errno(errno);
    files->close(fd);
    return status;
}

static enum pst_status sync_parent_dir(const struct file_ops *files, const char *path)
{
    const char *slash = strrchr(path, '/');
    enum pst_status status;
    char *dir;

    if (slash == NULL)
        return file_sync_dir(files, ".");
    dir = str_dup(str_of_bytes(path, slash == path ? 1 : (size_t)(slash - path)));
    if (dir == NULL)
        return PST_NOMEM;
    status = file_sync_dir(files, dir);
    free(dir);
    return status;
}

enum pst_status file_prepare_replacement(const struct file_ops *files, const char *path, struct str content)
{
    enum pst_status status;
    char *temporary;
    int fd;

    if (asprintf(&temporary, "%s.tmp", path) < 0)
        return PST_NOMEM;
    fd = files->open(temporary, O_WRONLY | O_CREAT | O_TRUNC, 0644);
    if (fd < 0) {
        status = pst_status_of_errno(errno);
        goto done;
    }
    status = file_write_all(files, fd, content.at, content.length, 0);
    if (status == PST_OK && files->fsync(fd) != 0)
        status = pst_status_of_errno(errno);
    if (files->close(fd) != 0 && status == PST_OK)
        status = pst_status_of_errno(errno);
    if (status != PST_OK)
        files->unlink(temporary);

done:
    free(temporary);
    return status;
}

enum pst_status file_rename_replacement(const struct file_ops *files, const char *path)
{
    char temporary[PATH_MAX];
    enum pst_status status;

    snprintf(temporary, sizeof temporary, "%s.tmp", path);
    if (files->rename(temporary, path) == 0)
        return PST_OK;
    status = pst_status_of_errno(errno);
    files->unlink(temporary);
    return status;
}

enum pst_status file_replace(const struct file_ops *files, const char *path, struct str content)
{
    enum pst_status status = file_prepare_replacement(files, path, content);

    if (status == PST_OK)
        status = file_rename_replacement(files, path);
    return status == PST_OK ? sync_parent_dir(files, path) : status;
}

static enum pst_status read_whole(int fd, char *to, size_t length, size_t *ret_length)
{
    size_t got = 0;

    while (got < length) {
        ssize_t n = read(fd, to + got, length - got);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return pst_status_of_errno(errno);
        if (n == 0)
            break;
        got += (size_t)n;
    }
    to[got] = '\0';
    *ret_length = got;
    return PST_OK;
}

enum pst_status file_read_all(const char *path, size_t length_max, char **ret, size_t *ret_length)
{
    enum pst_status status;
    struct stat info;
    char *content = NULL;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return pst_status_of_errno(errno);
    if (fstat(fd, &info) != 0) {
        status = pst_status_of_errno(errno);
        goto done;
    }
    if (!S_ISREG(info.st_mode)) {
        status = PST_INVALID;
        goto done;
    }
    if ((uint64_t)info.st_size > length_max) {
        status = PST_FULL;
        goto done;
    }
    content = malloc((size_t)info.st_size + 1);
    if (content == NULL) {
        status = PST_NOMEM;
        goto done;
    }
    status = read_whole(fd, content, (size_t)info.st_size, ret_length);
    if (status == PST_OK) {
        *ret = content;
        content = NULL;
    }

done:
    free(content);
    close(fd);
    return status;
}
