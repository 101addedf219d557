#include "broker/tools/file_tree.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/set_aside.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

const char *tree_path(const char *directory, const char *name, char to[PATH_MAX])
{
    if (snprintf(to, PATH_MAX, "%s/%s", directory, name) >= PATH_MAX)
        to[0] = '\0';
    return to;
}

const char *tree_name(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash == NULL ? path : slash + 1;
}

const char *tree_parent(const char *path, char to[PATH_MAX])
{
    int length = (int)(tree_name(path) - path);

    snprintf(to, PATH_MAX, "%.*s", length > 1 ? length - 1 : length, path);
    return to;
}

static enum pst_status copy_tree_file(const char *from, const char *to, const struct stat *info)
{
    int in = open(from, O_RDONLY | O_CLOEXEC);
    int out = in < 0 ? -1 : open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, (info->st_mode & 0777) | 0600);
    enum pst_status status = PST_OK;
    ssize_t sent = out < 0 ? -1 : 1;

    while (sent > 0)
        sent = sendfile(out, in, NULL, 1 << 30);
    if (sent < 0 || futimens(out, (struct timespec[2]){info->st_atim, info->st_mtim}) != 0 || fsync(out) != 0)
        status = pst_status_of_errno(errno);
    if (in >= 0)
        close(in);
    if (out >= 0)
        close(out);
    return status;
}

enum pst_status tree_copy(const char *from, const char *to)
{
    enum pst_status status = PST_OK;
    struct dirent **entries;
    struct stat info;
    int count;

    if (stat(from, &info) != 0)
        return pst_status_of_errno(errno);
    if (!S_ISDIR(info.st_mode))
        return S_ISREG(info.st_mode) ? copy_tree_file(from, to, &info) : PST_OK;
    if (mkdir(to, (info.st_mode & 0777) | 0700) != 0 || (count = scandir(from, &entries, NULL, NULL)) < 0)
        return pst_status_of_errno(errno);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        char inner_from[PATH_MAX], inner_to[PATH_MAX];

        if (status == PST_OK && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            status = tree_copy(tree_path(from, name, inner_from), tree_path(to, name, inner_to));
        free(entries[i]);
    }
    free(entries);
    return status == PST_OK ? file_sync_dir(&posix_files, to) : status;
}

enum pst_status tree_rename(const char *from, const char *to)
{
    char parent[PATH_MAX];

    if (set_aside_rename(&posix_files, from, to) != 0)
        return pst_status_of_errno(errno);
    return file_sync_dir(&posix_files, tree_parent(to, parent));
}

enum pst_status tree_set_aside(const char *path, char ret[PATH_MAX])
{
    const char *dash = strrchr(tree_name(path), '-');
    bool has_number = dash != NULL && dash[1] >= '0' && dash[1] <= '9';
    char *unique;

    /* Apache Kafka refuses to start beside a folder whose name has no partition number. */
    snprintf(ret, PATH_MAX, "%s%s", path, has_number ? "" : "-0");
    unique = log_dir_unique_path(ret, "-stray");
    if (unique == NULL)
        return PST_NOMEM;
    snprintf(ret, PATH_MAX, "%s", unique);
    free(unique);
    return tree_rename(path, ret);
}

static int remove_tree_entry(const char *path, const struct stat *info, int type, struct FTW *where)
{
    (void)info;
    (void)type;
    (void)where;
    return remove(path);
}

bool tree_remove(const char *path)
{
    return nftw(path, remove_tree_entry, 16, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT;
}
