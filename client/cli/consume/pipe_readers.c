#include "client/cli/consume/pipe_readers.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns 0 if the parent is unknown. */
static long parent_of_process(long pid)
{
    char text[256];
    long parent = 0;
    FILE *status;

    snprintf(text, sizeof text, "/proc/%ld/status", pid);
    status = fopen(text, "re");
    if (status == NULL)
        return 0;
    while (parent == 0 && fgets(text, sizeof text, status) != NULL)
        if (strncmp(text, "PPid:", 5) == 0)
            parent = strtol(text + 5, NULL, 10);
    fclose(status);
    return parent;
}

static bool is_ancestor_process(long pid)
{
    long at = getppid();

    while (at != 0 && at != pid)
        at = parent_of_process(at);
    return at != 0;
}

/* It follows no link, because another process's file may be on a mount that hangs.  The mode of a link shows
 * how the file was opened. */
static bool process_reads_pipe(long pid, const char *name, ssize_t name_length)
{
    const struct dirent *entry;
    char text[PATH_MAX];
    bool reads = false;
    struct stat info;
    DIR *fds;

    snprintf(text, sizeof text, "/proc/%ld/fd", pid);
    fds = opendir(text);
    if (fds == NULL)
        return false;
    while (!reads && (entry = readdir(fds)) != NULL)
        reads = readlinkat(dirfd(fds), entry->d_name, text, sizeof text) == name_length &&
                memcmp(text, name, (size_t)name_length) == 0 &&
                fstatat(dirfd(fds), entry->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
                (info.st_mode & S_IRUSR) != 0;
    closedir(fds);
    return reads;
}

bool pipe_readers_are_ancestors(void)
{
    char name[PATH_MAX];
    ssize_t length = readlink("/proc/self/fd/1", name, sizeof name);
    const struct dirent *entry;
    bool are_ancestors = false;
    struct stat info;
    DIR *processes;

    if (length <= 0 || fstat(STDOUT_FILENO, &info) != 0 || !S_ISFIFO(info.st_mode))
        return false;
    processes = opendir("/proc");
    if (processes == NULL)
        return false;
    while ((entry = readdir(processes)) != NULL) {
        long pid = strtol(entry->d_name, NULL, 10);

        if (pid <= 0 || pid == getpid() || !process_reads_pipe(pid, name, length))
            continue;
        are_ancestors = is_ancestor_process(pid);
        if (!are_ancestors)
            break;
    }
    closedir(processes);
    return are_ancestors;
}
