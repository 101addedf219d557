/* A directory into which a command writes certificates and settings.  A dry run creates nothing, and prints
 * the names of the files instead. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_OUT_DIR_H
#define PENSTOCK_CLIENT_CLI_CORE_OUT_DIR_H

#include "client/cli/core/cli.h"
#include "common/buf.h"

#include <limits.h>
#include <sys/stat.h>

struct out_dir {
    const struct cli *cli;
    int fd;              /* every file is opened through it, because the path can be replaced; -1 if closed */
    char path[PATH_MAX]; /* absolute; for messages and settings */
    struct stat info;    /* as root, the command gives its files to this owner */
    bool replace;        /* existing files are replaced, and keep their owner and mode */
};

/* Opens the directory, and creates it if necessary. Root creates it as the owner of the parent. Returns
 * false after printing an error. */
bool out_dir_open(struct out_dir *dir, const struct cli *cli, const char *path, bool replace);
void out_dir_close(struct out_dir *dir);
/* Returns whether the process is root and another user owns the directory.  Its files are then
 * not trusted. */
bool out_dir_is_foreign(const struct out_dir *dir);
/* Returns whether the directory inherits its group from a directory that only this group can read, like
 * the packages' /etc/penstock (mode 2750). */
bool out_dir_is_for_service(const struct out_dir *dir);

void out_dir_path(const struct out_dir *dir, const char *name, const char *suffix, char path[PATH_MAX]);
bool out_dir_has(const struct out_dir *dir, const char *name, const char *suffix);
/* Opens NAME + SUFFIX for reading; follows no link in a foreign directory.  Returns NULL and sets errno on
 * failure. */
FILE *out_dir_read(const struct out_dir *dir, const char *name, const char *suffix);
/* Writes NAME + SUFFIX atomically, because a broker may be reading the file. If `owner` is NULL, the
 * directory's owner is used. Returns false after printing an error. */
bool out_dir_write(const struct out_dir *dir, const char *name, const char *suffix, mode_t mode,
                   const struct stat *owner, const struct buf *content);

/* Checks that a user's or broker's name can be a file name and a certificate's CN. Returns false after
 * printing an error. */
bool out_dir_check_name(const struct cli *cli, const char *name);

#endif
