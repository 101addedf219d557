#include "client/cli/core/ownership.h"

#include "broker/log/files/meta_properties.h"
#include "broker/metadata/metadata.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

bool ownership_find(const char *path, struct stat *ret)
{
    char copy[PATH_MAX], *at = copy;

    snprintf(copy, sizeof copy, "%s", path);
    while (stat(at, ret) != 0) {
        if (errno != ENOENT || strcmp(at, ".") == 0)
            return false;
        at = dirname(at);
    }
    return true;
}

/* The directory's owner can replace an entry at any time, so the check and the change use one descriptor.  A
 * file with a second name might be one of root's own, and is left alone. */
static bool give_entry(int directory_fd, const char *name, const struct stat *owner)
{
    int fd = openat(directory_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat info;
    bool done;

    if (fd < 0)
        return errno == ENOENT || errno == ELOOP;
    done = fstat(fd, &info) == 0;
    if (done && info.st_uid == 0 && (S_ISDIR(info.st_mode) || (S_ISREG(info.st_mode) && info.st_nlink == 1)))
        done = fchown(fd, owner->st_uid, owner->st_gid) == 0;
    close(fd);
    return done;
}

static bool give_metadata_log(int directory_fd, const struct stat *owner)
{
    int fd = openat(directory_fd, METADATA_DIR_NAME, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *listing = fd < 0 ? NULL : fdopendir(fd);
    const struct dirent *entry;
    bool done = true;

    if (fd < 0)
        return errno == ENOENT || errno == ENOTDIR || errno == ELOOP;
    if (listing == NULL) {
        close(fd);
        return false;
    }
    while (done && (entry = readdir(listing)) != NULL)
        done = strcmp(entry->d_name, "..") == 0 || give_entry(fd, entry->d_name, owner);
    closedir(listing);
    return done;
}

bool ownership_restore(const struct cli *cli, const char *directory, const struct stat *owner)
{
    static const char *const names[] = {".", ".lock", META_PROPERTIES_FILE, "bootstrap.checkpoint"};
    bool done;
    int fd;

    if (geteuid() != 0 || owner->st_uid == 0)
        return true;
    fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return true;
    done = fd >= 0 && give_metadata_log(fd, owner);
    for (size_t i = 0; i < sizeof names / sizeof names[0] && done; i++)
        done = give_entry(fd, names[i], owner);
    if (!done)
        cli_complain(
            cli,
            "%s: cannot give the new files to user %u: %s; change their owner before you start the broker",
            directory, (unsigned)owner->st_uid, strerror(errno));
    if (fd >= 0)
        close(fd);
    return done;
}
