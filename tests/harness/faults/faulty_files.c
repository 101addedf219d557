/* The file operations of penstockd-faults: posix_files that fail on command.
 *
 * $PENSTOCK_FAULTS names a file of one page, to which the test writes a command while the daemon runs:
 *
 *     OPERATION PATH ERROR [PASS]
 *
 * The struct file_ops call with that name (* for any), on a file whose path contains the shell pattern
 * PATH, or one of several patterns that | separates, succeeds PASS times and then fails with ERROR (EIO,
 * ENOSPC, ...). If ERROR is KILL, the daemon kills itself there. If it is HOLD, the call waits for another
 * command. An empty line clears the fault.
 *
 * If $PENSTOCK_SYNC_GATE names a Unix socket that accepts connections, each sync first sends "THREAD PATH"
 * there, and waits until the test closes the connection. */
#include "common/bug.h"
#include "common/os/file_ops.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define ORDER_BYTES 4096

extern const struct file_ops faulty_files;

static const volatile char *order;
static _Atomic int passed;

__attribute__((constructor)) static void map_order(void)
{
    const char *path = getenv("PENSTOCK_FAULTS");
    int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    void *at = fd < 0 ? MAP_FAILED : mmap(NULL, ORDER_BYTES, PROT_READ, MAP_SHARED, fd, 0);

    BUG_ON(path != NULL && at == MAP_FAILED);
    if (fd >= 0)
        close(fd);
    order = at == MAP_FAILED ? NULL : at;
}

static int error_of_name(const char *name)
{
    static const struct {
        const char *name;
        int error;
    } known[] = {{"EIO", EIO}, {"ENOSPC", ENOSPC}, {"EMFILE", EMFILE}, {"EROFS", EROFS}, {"ENOMEM", ENOMEM}};

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (strcmp(known[i].name, name) == 0)
            return known[i].error;
    }
    kill(getpid(), SIGKILL);
    return EIO;
}

static bool is_current_order(const char *line)
{
    for (int i = 0; order[i] == line[i]; i++)
        if (line[i] == '\0')
            return true;
    return false;
}

/* Overwrites the separators in `patterns`. */
static bool contains_any(const char *path, char *patterns)
{
    char whole[1100];

    for (const char *one; (one = strsep(&patterns, "|")) != NULL;) {
        snprintf(whole, sizeof whole, "*%s*", one);
        if (fnmatch(whole, path, 0) == 0)
            return true;
    }
    return false;
}

/* Returns 0 if the call should proceed. Otherwise sets and returns errno. */
static int fault(const char *operation, const char *path)
{
    char line[ORDER_BYTES];
    char name[32];
    char patterns[1024];
    char error[32];
    int pass = 0;

    if (order == NULL || order[0] == '\0') {
        atomic_store(&passed, 0);
        return 0;
    }
    for (int i = 0; i < ORDER_BYTES; i++)
        line[i] = order[i];
    line[ORDER_BYTES - 1] = '\0';
    /* The test may be clearing the command, and half of an error's name would count as KILL. */
    if (!is_current_order(line))
        return 0;
    if (sscanf(line, "%31s %1021s %31s %d", name, patterns, error, &pass) < 3)
        return 0;
    if ((strcmp(name, operation) != 0 && strcmp(name, "*") != 0) || !contains_any(path, patterns) ||
        atomic_fetch_add(&passed, 1) < pass)
        return 0;
    if (strcmp(error, "HOLD") == 0) {
        while (is_current_order(line))
            usleep(1000);
        return 0;
    }
    errno = error_of_name(error);
    return errno;
}

static const char *path_of_descriptor(int fd, char to[static 1024])
{
    char link[64];
    ssize_t length;

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    length = readlink(link, to, 1023);
    to[length < 0 ? 0 : length] = '\0';
    return to;
}

static int fault_of(const char *operation, int fd)
{
    char path[1024];

    return fault(operation, order == NULL || order[0] == '\0' ? "" : path_of_descriptor(fd, path));
}

/* The name is in the abstract namespace, because the path of a temporary directory may be too long. */
static void pass_sync_gate(int fd)
{
    const char *name = getenv("PENSTOCK_SYNC_GATE");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int gate = name == NULL ? -1 : socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char path[1024];

    if (gate < 0)
        return;
    snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "%s", name);
    if (connect(gate, (struct sockaddr *)&address,
                (socklen_t)(sizeof address.sun_family + 1 + strlen(name))) == 0 &&
        dprintf(gate, "%d %s\n", (int)gettid(), path_of_descriptor(fd, path)) > 0)
        while (read(gate, path, 1) < 0 && errno == EINTR)
            continue;
    close(gate);
}

static int faulty_open(const char *path, int flags, mode_t mode)
{
    return fault("open", path) != 0 ? -1 : posix_files.open(path, flags, mode);
}

static int faulty_close(int fd)
{
    return posix_files.close(fd);
}

static ssize_t faulty_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    return fault_of("pwritev", fd) != 0 ? -1 : posix_files.pwritev(fd, iov, count, offset);
}

static int faulty_fallocate(int fd, int mode, off_t offset, off_t length)
{
    return fault_of("fallocate", fd) != 0 ? -1 : posix_files.fallocate(fd, mode, offset, length);
}

static int faulty_ftruncate(int fd, off_t length)
{
    return fault_of("ftruncate", fd) != 0 ? -1 : posix_files.ftruncate(fd, length);
}

static int faulty_fdatasync(int fd)
{
    pass_sync_gate(fd);
    return fault_of("fdatasync", fd) != 0 ? -1 : posix_files.fdatasync(fd);
}

static int faulty_fsync(int fd)
{
    pass_sync_gate(fd);
    return fault_of("fsync", fd) != 0 ? -1 : posix_files.fsync(fd);
}

static int faulty_rename(const char *from, const char *to)
{
    return fault("rename", to) != 0 ? -1 : posix_files.rename(from, to);
}

static int faulty_link(const char *from, const char *to)
{
    return fault("link", to) != 0 ? -1 : posix_files.link(from, to);
}

static int faulty_unlink(const char *path)
{
    return fault("unlink", path) != 0 ? -1 : posix_files.unlink(path);
}

static int faulty_mkdir(const char *path, mode_t mode)
{
    return fault("mkdir", path) != 0 ? -1 : posix_files.mkdir(path, mode);
}

static int faulty_rmdir(const char *path)
{
    return fault("rmdir", path) != 0 ? -1 : posix_files.rmdir(path);
}

static void *faulty_map(int fd, off_t offset, size_t length)
{
    return fault_of("map", fd) != 0 ? NULL : posix_files.map(fd, offset, length);
}

static int faulty_unmap(void *at, size_t length)
{
    return posix_files.unmap(at, length);
}

static int faulty_populate(void *at, size_t length)
{
    return fault("populate", "") != 0 ? -1 : posix_files.populate(at, length);
}

static int faulty_sync_range(int fd, off_t offset, off_t length)
{
    return posix_files.sync_range(fd, offset, length);
}

static int faulty_write_back(const char *path, off_t offset, off_t length)
{
    return fault("write_back", path) != 0 ? -1 : posix_files.write_back(path, offset, length);
}

static int faulty_set_direct(int fd, bool is_direct)
{
    return posix_files.set_direct(fd, is_direct);
}

const struct file_ops faulty_files = {
    .open = faulty_open,
    .close = faulty_close,
    .pwritev = faulty_pwritev,
    .fallocate = faulty_fallocate,
    .ftruncate = faulty_ftruncate,
    .fdatasync = faulty_fdatasync,
    .fsync = faulty_fsync,
    .rename = faulty_rename,
    .link = faulty_link,
    .unlink = faulty_unlink,
    .mkdir = faulty_mkdir,
    .rmdir = faulty_rmdir,
    .map = faulty_map,
    .unmap = faulty_unmap,
    .populate = faulty_populate,
    .sync_range = faulty_sync_range,
    .write_back = faulty_write_back,
    .set_direct = faulty_set_direct,
};
