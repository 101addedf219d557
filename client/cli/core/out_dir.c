#include "client/cli/core/out_dir.h"

#include "client/cli/core/ownership.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME_LENGTH_MAX 60u /* a CN has up to 64 characters */

/* The parent's owner creates the directory. */
static bool create_out_dir(const struct cli *cli, const char *path)
{
    struct ownership ownership;
    mode_t mask;
    bool made;

    if (!ownership_begin(cli, path, &ownership))
        return false;
    mask = umask(022); /* the broker's user must be able to enter it */
    made = mkdir(path, 0755) == 0 || errno == EEXIST;
    umask(mask);
    if (!made)
        cli_error(cli, "%s: %s", path, strerror(errno));
    ownership_end(&ownership);
    return made;
}

bool out_dir_open(struct out_dir *dir, const struct cli *cli, const char *path, bool replace)
{
    bool exists;

    *dir = (struct out_dir){.cli = cli, .fd = -1, .replace = replace};
    if (cli->dry_run && access(path, F_OK) != 0) {
        snprintf(dir->path, sizeof dir->path, "%s", path);
        return true;
    }
    if (access(path, F_OK) != 0 && !create_out_dir(cli, path))
        return false;
    dir->fd = ownership_open(cli, path, &dir->info, &exists);
    if (dir->fd < 0)
        return false;
    errno = exists ? ENOTDIR : ENOENT;
    if (exists && S_ISDIR(dir->info.st_mode) && realpath(path, dir->path) != NULL)
        return true;
    cli_error(cli, "%s: %s", path, strerror(errno));
    out_dir_close(dir);
    return false;
}

void out_dir_close(struct out_dir *dir)
{
    if (dir->fd >= 0)
        close(dir->fd);
    dir->fd = -1;
}

bool out_dir_is_foreign(const struct out_dir *dir)
{
    return geteuid() == 0 && dir->info.st_uid != 0;
}

bool out_dir_is_for_service(const struct out_dir *dir)
{
    char path[PATH_MAX], *slash;
    struct stat info;

    memcpy(path, dir->path, sizeof path);
    while (stat(path, &info) == 0 && (info.st_mode & S_ISGID) != 0 && info.st_gid == dir->info.st_gid) {
        if ((info.st_mode & (S_IWGRP | S_IRWXO)) == 0)
            return true;
        slash = strrchr(path, '/');
        *slash = '\0';
    }
    return false;
}

void out_dir_path(const struct out_dir *dir, const char *name, const char *suffix, char path[PATH_MAX])
{
    if (snprintf(path, PATH_MAX, "%s/%s%s", dir->path, name, suffix) >= PATH_MAX)
        path[0] = '\0'; /* an empty path names no file */
}

bool out_dir_has(const struct out_dir *dir, const char *name, const char *suffix)
{
    char file[NAME_MAX + 1];

    snprintf(file, sizeof file, "%s%s", name, suffix);
    return faccessat(dir->fd, file, F_OK, 0) == 0;
}

FILE *out_dir_read(const struct out_dir *dir, const char *name, const char *suffix)
{
    char file[NAME_MAX + 1];
    FILE *stream;
    int fd;

    if (dir->fd < 0) { /* a dry run has not created the directory */
        errno = ENOENT;
        return NULL;
    }
    snprintf(file, sizeof file, "%s%s", name, suffix);
    fd = openat(dir->fd, file, O_RDONLY | O_CLOEXEC | (out_dir_is_foreign(dir) ? O_NOFOLLOW : 0));
    stream = fd < 0 ? NULL : fdopen(fd, "r");
    if (fd >= 0 && stream == NULL)
        close(fd);
    return stream;
}

static bool write_content(int fd, const struct buf *content)
{
    size_t written = 0;

    if (content->status != PST_OK) {
        errno = ENOMEM;
        return false;
    }
    while (written < content->length) {
        ssize_t count = write(fd, content->at + written, content->length - written);

        if (count < 0 && errno != EINTR)
            return false;
        written += count < 0 ? 0 : (size_t)count;
    }
    return fsync(fd) == 0;
}

static bool set_access(const struct out_dir *dir, int fd, const char *file, mode_t mode,
                       const struct stat *owner)
{
    struct stat old;

    if (fstatat(dir->fd, file, &old, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(old.st_mode)) {
        /* An ordinary user may be unable to keep the old group. The old mode could then expose the file to
         * another group. */
        if (fchown(fd, old.st_uid, old.st_gid) == 0)
            mode = old.st_mode & (mode | S_IRGRP);
    } else if (geteuid() == 0) {
        bool inherits_group = (dir->info.st_mode & S_ISGID) != 0;

        owner = owner != NULL ? owner : &dir->info;
        if (owner->st_uid != 0 && fchown(fd, owner->st_uid, inherits_group ? (gid_t)-1 : owner->st_gid) != 0)
            return false;
    }
    return fchmod(fd, mode) == 0;
}

bool out_dir_write(const struct out_dir *dir, const char *name, const char *suffix, mode_t mode,
                   const struct stat *owner, const struct buf *content)
{
    char file[NAME_MAX + 1], fresh[NAME_MAX + 5];
    bool done;
    int fd;

    if (dir->cli->dry_run) {
        char path[PATH_MAX];

        out_dir_path(dir, name, suffix, path);
        cli_print_preview(dir->cli, "write", "file", path, 0, NULL);
        return true;
    }
    snprintf(file, sizeof file, "%s%s", name, suffix);
    snprintf(fresh, sizeof fresh, "%s.new", file);
    unlinkat(dir->fd, fresh, 0);
    fd = openat(dir->fd, fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    done = fd >= 0 && set_access(dir, fd, file, mode, owner) && write_content(fd, content) &&
           (dir->replace ? renameat(dir->fd, fresh, dir->fd, file)
                         : linkat(dir->fd, fresh, dir->fd, file, 0)) == 0;
    if (!done)
        cli_error(dir->cli, "%s/%s: %s", dir->path, file, strerror(errno));
    if (fd >= 0) {
        close(fd);
        unlinkat(dir->fd, fresh, 0);
    }
    return done;
}

bool out_dir_check_name(const struct cli *cli, const char *name)
{
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

    if (length > 0 && name[length] == '\0' && length <= NAME_LENGTH_MAX && name[0] != '.' &&
        strcmp(name, "ca") != 0 && strcmp(name, "ca-key") != 0)
        return true;
    cli_error(cli, "the name '%s' must be up to %u letters, digits, dots and dashes, and not ca", name,
              NAME_LENGTH_MAX);
    return false;
}
