#include "common/os/folder.h"

#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

const char *path_printf(char to[static PATH_BYTES], const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(to, PATH_BYTES, format, arguments);
    va_end(arguments);
    return to;
}

const char *path_join(char to[static PATH_BYTES], const char *folder, const char *name)
{
    return path_printf(to, "%s/%s", folder, name);
}

enum pst_status folder_each(const char *folder, enum pst_status (*fn)(void *arg, const char *name), void *arg)
{
    DIR *dir = opendir(folder);
    enum pst_status status = PST_OK;
    const struct dirent *entry;

    if (dir == NULL)
        return pst_status_of_errno(errno);
    while (status == PST_OK && (entry = readdir(dir)) != NULL)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            status = fn(arg, entry->d_name);
    closedir(dir);
    return status;
}

bool folder_may_have(const char *folder, bool (*is_wanted)(const char *name))
{
    DIR *dir = opendir(folder);
    const struct dirent *entry;
    bool found = false;

    if (dir == NULL)
        return errno != ENOENT;
    while (!found && (entry = readdir(dir)) != NULL)
        found = is_wanted(entry->d_name);
    closedir(dir);
    return found;
}

enum pst_status file_unlink(const struct file_ops *files, const char *path)
{
    return files->unlink(path) == 0 || errno == ENOENT ? PST_OK : pst_status_of_errno(errno);
}

enum pst_status file_rename(const struct file_ops *files, const char *from, const char *to)
{
    return files->rename(from, to) == 0 ? PST_OK : pst_status_of_errno(errno);
}

int64_t file_modified_ms(const char *path)
{
    struct stat info;

    if (stat(path, &info) != 0)
        return INT64_MAX;
    return (int64_t)info.st_mtim.tv_sec * 1000 + info.st_mtim.tv_nsec / 1000000;
}
