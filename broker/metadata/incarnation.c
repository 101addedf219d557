#include "broker/metadata/incarnation.h"

#include "common/buf.h"
#include "common/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_NAME "incarnation"
#define FILE_MODE 0644

/* malloc'ed; NULL: out of memory. */
static char *incarnation_path(const char *dir)
{
    char *path;

    return asprintf(&path, "%s/" FILE_NAME, dir) < 0 ? NULL : path;
}

void incarnation_forget(const struct file_ops *files, const char *dir)
{
    char *path = incarnation_path(dir);
    int fd = path == NULL ? -1 : files->open(path, O_WRONLY | O_CREAT | O_TRUNC, FILE_MODE);

    if (fd >= 0)
        files->close(fd);
    else
        LOG_ERROR("cluster.incarnation", "dir=%s reason=\"it cannot be emptied\"", dir);
    free(path);
}

bool incarnation_was_here(const char *dir)
{
    char *path = incarnation_path(dir);
    bool found = path != NULL && access(path, F_OK) == 0;

    free(path);
    return found;
}
