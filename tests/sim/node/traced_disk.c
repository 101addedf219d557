#include "tests/sim/node/traced_disk.h"

#include "common/array_length.h"
#include "common/bug.h"
#include "common/os/reserve.h"
#include "tests/sim/node/lockstep.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define NAME_BYTES 64
#define WALKS_MAX  8

REDIRECTED(statvfs);
REDIRECTED(reserve_enter);
REDIRECTED(pread);
REDIRECTED(preadv2);
REDIRECTED(opendir);
REDIRECTED(readdir);
REDIRECTED(closedir);

struct traced_disk traced_disk;

/* Leaves out the temporary directory, the random parts of folders' names, and the leading zeros
 * of offsets. */
static const char *short_name(const char *path, char to[NAME_BYTES])
{
    static const char *const folders[] = {"obsolete", "uncertain", "committed", "delete"};
    const char *root = strrchr(traced_disk.root, '/');
    const char *below = strstr(path, root), *file, *folder = "";

    if (below == NULL || *(below += strlen(root)) == '\0')
        return "..";
    file = strchrnul(++below, '/');
    if (!text_starts_with(below, "topic-0"))
        return below;
    for (size_t i = 0; i < ARRAY_LENGTH(folders); i++)
        if (memmem(below, (size_t)(file - below), folders[i], strlen(folders[i])) != NULL)
            folder = folders[i];
    if (*file++ == '\0')
        return *folder == '\0' ? "." : folder;
    while (file[0] == '0' && isdigit((unsigned char)file[1]))
        file++;
    snprintf(to, NAME_BYTES, "%.10s%s%.50s", folder, *folder == '\0' ? "" : "/", file);
    return to;
}

/* Lists the call. Returns true, and sets errno, if it has to fail. `target` may be NULL. */
static bool fails(const char *verb, const char *path, const char *target)
{
    struct traced_disk *disk = &traced_disk;
    char call[TRACED_CALL_BYTES], first[NAME_BYTES], second[NAME_BYTES];
    bool is_chosen = false;

    snprintf(call, sizeof call, "%.8s %.63s%s%.63s%s", verb, short_name(path, first), target ? " " : "",
             target ? short_name(target, second) : "",
             file_make_room != NULL && strcmp(verb, "create") == 0 ? " in the reserve" : "");
    if (disk->watched != NULL && fnmatch(disk->watched, call, 0) == 0) {
        disk->watched = NULL;
        disk->on_watched();
    }
    if (disk->is_tracing && (strcmp(verb, "open") == 0 || strcmp(verb, "list") == 0)) {
        is_chosen = ++disk->open_count == disk->failing_open;
    } else if (disk->is_tracing && strcmp(verb, "load") == 0) {
        is_chosen = ++disk->read_count == disk->failing_read;
    } else if (disk->is_tracing) {
        BUG_ON(disk->call_count == TRACED_CALLS_MAX);
        strcpy(disk->calls[disk->call_count++], call);
        is_chosen = disk->call_count == disk->failing_call;
    }
    if (!is_chosen && (disk->broken == NULL || fnmatch(disk->broken, call, 0) != 0))
        return false;
    errno = is_chosen ? disk->error : disk->broken_error;
    return true;
}

static bool fails_on(const char *verb, int fd)
{
    char link[32], path[PATH_MAX] = "";

    if (!traced_disk.is_tracing && traced_disk.broken == NULL && traced_disk.watched == NULL)
        return fd < 0;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) < 0 || fails(verb, path, NULL);
}

static int traced_open(const char *path, int flags, mode_t mode)
{
    return fails((flags & O_CREAT) != 0 ? "create" : "open", path, NULL)
               ? -1
               : posix_files.open(path, flags, mode);
}

static ssize_t traced_pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
    return fails_on("write", fd) ? -1 : posix_files.pwritev(fd, parts, count, offset);
}

static int traced_ftruncate(int fd, off_t length)
{
    return fails_on("trim", fd) ? -1 : ftruncate(fd, length);
}

static int traced_sync(int fd)
{
    return fails_on("sync", fd) ? -1 : 0;
}

static int traced_rename(const char *from, const char *to)
{
    return access(from, F_OK) != 0 || fails("rename", from, to) ? -1 : rename(from, to);
}

static int traced_link(const char *from, const char *to)
{
    return fails("link", from, to) ? -1 : link(from, to);
}

static int traced_unlink(const char *path)
{
    return access(path, F_OK) != 0 || fails("remove", path, NULL) ? -1 : unlink(path);
}

static int traced_mkdir(const char *path, mode_t mode)
{
    return fails("create", path, NULL) ? -1 : posix_files.mkdir(path, mode);
}

const struct file_ops *traced_files(void)
{
    static struct file_ops files;

    files = posix_files;
    files.open = traced_open;
    files.pwritev = traced_pwritev;
    files.ftruncate = traced_ftruncate;
    files.fdatasync = files.fsync = traced_sync;
    files.rename = traced_rename;
    files.link = traced_link;
    files.unlink = traced_unlink;
    files.mkdir = traced_mkdir;
    return &files;
}

/* ---- calls that bypass struct file_ops ---- */

int __wrap_statvfs(const char *path, struct statvfs *ret)
{
    if (traced_disk.root == NULL)
        return __real_statvfs(path, ret);
    *ret = (struct statvfs){
        .f_frsize = 1, .f_blocks = TRACED_DISK_BYTES, .f_bavail = (fsblkcnt_t)traced_disk.free_bytes};
    return 0;
}

void __wrap_reserve_enter(const struct reserve *reserve, enum reserve_use use)
{
    size_t count = strlen(traced_disk.reserve_uses);

    if (traced_disk.is_tracing && reserve != NULL && count + 1 < sizeof traced_disk.reserve_uses)
        traced_disk.reserve_uses[count] = use == RESERVE_FOR_CLEANUP ? 'c' : 'p';
    __real_reserve_enter(reserve, use);
}

/* The log repeats a read after one error, so the chosen read also fails when it is repeated at once. */
static bool read_fails(int fd, off_t offset)
{
    static struct {
        int fd;
        off_t offset;
    } chosen = {-1, 0};
    bool is_repeat = traced_disk.is_tracing && traced_disk.read_count == traced_disk.failing_read &&
                     fd == chosen.fd && offset == chosen.offset;

    chosen.fd = -1;
    if (is_repeat) {
        errno = traced_disk.error;
        return true;
    }
    if (!fails_on("load", fd))
        return false;
    chosen.fd = fd;
    chosen.offset = offset;
    return true;
}

ssize_t __wrap_pread(int fd, void *to, size_t length, off_t offset)
{
    return traced_disk.root != NULL && read_fails(fd, offset) ? -1 : __real_pread(fd, to, length, offset);
}

ssize_t __wrap_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if (traced_disk.root == NULL)
        return __real_preadv2(fd, parts, count, offset, flags);
    if (parts[0].iov_len == 1) /* this probes the page cache, which only a kernel without cachestat needs */
        return preadv(fd, parts, count, offset);
    /* Whether a read has to wait depends on the machine's page cache. */
    return read_fails(fd, offset) ? -1 : preadv(fd, parts, count, offset);
}

DIR *__wrap_opendir(const char *path)
{
    return traced_disk.root != NULL && fails("list", path, NULL) ? NULL : __real_opendir(path);
}

static struct sorted_walk {
    DIR *dir;
    struct dirent last;
} walks[WALKS_MAX];

static struct sorted_walk *find_walk(const DIR *dir)
{
    for (unsigned i = 0; i < WALKS_MAX; i++)
        if (walks[i].dir == dir)
            return &walks[i];
    return NULL;
}

/* Returns the entries in the order of their names. */
struct dirent *__wrap_readdir(DIR *dir)
{
    struct sorted_walk *walk = find_walk(dir) != NULL ? find_walk(dir) : find_walk(NULL);
    struct dirent next = {0};

    if (traced_disk.root == NULL)
        return __real_readdir(dir);
    BUG_ON(walk == NULL);
    rewinddir(dir);
    for (const struct dirent *entry; (entry = __real_readdir(dir)) != NULL;) {
        if (strcmp(entry->d_name, walk->last.d_name) > 0 &&
            (next.d_name[0] == '\0' || strcmp(entry->d_name, next.d_name) < 0)) {
            strcpy(next.d_name, entry->d_name);
            next.d_type = entry->d_type;
        }
    }
    *walk = (struct sorted_walk){dir, next};
    return next.d_name[0] == '\0' ? NULL : &walk->last;
}

int __wrap_closedir(DIR *dir)
{
    struct sorted_walk *walk = find_walk(dir);

    if (walk != NULL)
        *walk = (struct sorted_walk){0};
    return __real_closedir(dir);
}
