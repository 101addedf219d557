#include "client/cli/core/ownership.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NO_GROUP 65534 /* replaces root's group, which must not be lent to the owner */

/* *link_owner is the user other than root who owns the links passed so far: 0 if there is none, and -1 if
 * there are several. */
static int open_component(int directory_fd, const char *name, uid_t *link_owner)
{
    int fd = openat(directory_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat info;

    if (fd < 0 || fstat(fd, &info) != 0 || !S_ISLNK(info.st_mode))
        return fd;
    close(fd);
    if (info.st_uid != 0)
        *link_owner = *link_owner == 0 || *link_owner == info.st_uid ? info.st_uid : (uid_t)-1;
    return openat(directory_fd, name, O_PATH | O_CLOEXEC);
}

int ownership_open(const struct cli *cli, const char *path, struct stat *ret, bool *ret_exists)
{
    char copy[PATH_MAX], *rest = copy, *name;
    int fd = open(path[0] == '/' ? "/" : ".", O_PATH | O_CLOEXEC);
    int error = fd < 0 ? errno : 0;
    uid_t link_owner = 0;

    if (snprintf(copy, sizeof copy, "%s", path) >= PATH_MAX)
        error = ENAMETOOLONG;
    *ret_exists = path[0] != '\0';
    while (error == 0 && *ret_exists && (name = strtok_r(rest, "/", &rest)) != NULL) {
        int next = open_component(fd, name, &link_owner);

        if (next >= 0) {
            close(fd);
            fd = next;
        } else if (errno == ENOENT) {
            *ret_exists = false;
        } else {
            error = errno;
        }
    }
    if (error != 0 || fstat(fd, ret) != 0)
        cli_error(cli, "%s: %s", path, strerror(error != 0 ? error : errno));
    else if (geteuid() == 0 && link_owner != 0 && link_owner != ret->st_uid)
        cli_error(cli,
                  "%s: one user's symbolic link leads to another user's files; if that is intended, "
                  "give the real path",
                  path);
    else
        return fd;
    if (fd >= 0)
        close(fd);
    return -1;
}

bool ownership_find(const struct cli *cli, const char *path, struct stat *ret)
{
    bool exists;
    int fd = ownership_open(cli, path, ret, &exists);

    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

static bool switch_to_owner(const struct stat *owner, struct ownership *ret)
{
    int count = getgroups(0, NULL);
    gid_t *groups = count < 0 ? NULL : calloc((size_t)count + 1, sizeof *groups);

    if (groups == NULL || getgroups(count, groups) < 0 || setgroups(0, NULL) != 0) {
        free(groups);
        return false;
    }
    *ret = (struct ownership){.switched = true,
                              .owner = owner->st_uid,
                              .root_gid = getegid(),
                              .root_groups = groups,
                              .root_group_count = count};
    return setegid(owner->st_gid != 0 ? owner->st_gid : NO_GROUP) == 0 && seteuid(owner->st_uid) == 0;
}

bool ownership_begin(const struct cli *cli, const char *path, struct ownership *ret)
{
    struct stat owner, reached;

    *ret = (struct ownership){0};
    if (geteuid() != 0)
        return true;
    if (!ownership_find(cli, path, &owner))
        return false;
    if (owner.st_uid == 0)
        return true;
    if (!switch_to_owner(&owner, ret))
        cli_error(cli, "%s: cannot act as its owner, user %u: %s", path, (unsigned)owner.st_uid,
                  strerror(errno));
    else if (stat(path, &reached) != 0 && errno == EACCES)
        cli_error(cli,
                  "%s: the command acts as the owner, user %u, who cannot enter a parent directory; "
                  "move the directory or change its owner",
                  path, (unsigned)owner.st_uid);
    else
        return true;
    ownership_end(ret);
    return false;
}

void ownership_end(struct ownership *ownership)
{
    if (ownership->switched && (seteuid(0) != 0 || setegid(ownership->root_gid) != 0 ||
                                setgroups((size_t)ownership->root_group_count, ownership->root_groups) != 0))
        abort();
    free(ownership->root_groups);
    *ownership = (struct ownership){0};
}

bool ownership_move_to_parent(const struct ownership *ownership, const char *directory, const char *name,
                              const char *new_name)
{
    int fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int parent_fd = fd < 0 ? -1 : openat(fd, "..", O_PATH | O_CLOEXEC);
    struct stat info;
    /* The path may lead to a different directory by now. */
    bool as_root = parent_fd >= 0 && ownership->switched && fstat(fd, &info) == 0 &&
                   info.st_uid == ownership->owner && seteuid(0) == 0;
    bool moved = parent_fd >= 0 && renameat(fd, name, parent_fd, new_name) == 0;
    int error = errno;

    if (as_root && seteuid(ownership->owner) != 0)
        abort();
    if (parent_fd >= 0)
        close(parent_fd);
    if (fd >= 0)
        close(fd);
    errno = error;
    return moved;
}
