#include "client/cli/consume/pipeline.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROC_TEXT_BYTES 64

enum pipe_use { PIPE_UNUSED, PIPE_WRITTEN, PIPE_MAY_BE_READ };

/* Replaces a process's name in /proc with that of its parent.  Returns false if the parent is unknown. */
static bool find_parent_process(char process[PROC_TEXT_BYTES])
{
    char text[2 * PROC_TEXT_BYTES];
    long parent = 0;
    FILE *status;

    snprintf(text, sizeof text, "/proc/%s/status", process);
    status = fopen(text, "re");
    if (status == NULL)
        return false;
    while (parent == 0 && fgets(text, sizeof text, status) != NULL)
        if (strncmp(text, "PPid:", 5) == 0)
            parent = strtol(text + 5, NULL, 10);
    fclose(status);
    snprintf(process, PROC_TEXT_BYTES, "%ld", parent);
    return parent != 0;
}

/* It follows no link, because another process's file may be on a mount that hangs.  The mode of a link shows
 * how the file was opened. */
static enum pipe_use find_pipe_use(const char *process, const char *pipe_name)
{
    enum pipe_use use = PIPE_UNUSED;
    const struct dirent *entry;
    char text[2 * PROC_TEXT_BYTES];
    struct stat link;
    DIR *fds;

    snprintf(text, sizeof text, "/proc/%s/fd", process);
    fds = opendir(text);
    if (fds == NULL)
        return PIPE_MAY_BE_READ;
    while (use != PIPE_MAY_BE_READ && (entry = readdir(fds)) != NULL) {
        ssize_t length = readlinkat(dirfd(fds), entry->d_name, text, sizeof text - 1);

        text[length > 0 ? length : 0] = '\0';
        if (length < 0 && errno == EACCES)
            use = PIPE_MAY_BE_READ;
        else if (strcmp(text, pipe_name) == 0)
            use = fstatat(dirfd(fds), entry->d_name, &link, AT_SYMLINK_NOFOLLOW) == 0 &&
                          (link.st_mode & S_IRUSR) == 0
                      ? PIPE_WRITTEN
                      : PIPE_MAY_BE_READ;
    }
    closedir(fds);
    return use;
}

/* An ancestor that only writes to the pipe belongs to this stage, as timeout(1) or a subshell does. */
bool pipeline_has_next_stage(void)
{
    char pipe_name[PROC_TEXT_BYTES] = "", process[PROC_TEXT_BYTES] = "self";
    enum pipe_use use = PIPE_WRITTEN;

    if (readlink("/proc/self/fd/1", pipe_name, sizeof pipe_name - 1) < 0 ||
        strncmp(pipe_name, "pipe:", 5) != 0)
        return false;
    while (use == PIPE_WRITTEN && find_parent_process(process))
        use = find_pipe_use(process, pipe_name);
    return use == PIPE_UNUSED;
}
