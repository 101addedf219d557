#include "broker/log/files/set_aside.h"

#include "broker/log/files/partition_metadata.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

static int move_entry(const struct file_ops *files, const char *from, const char *to, const char *name)
{
    char old_path[PATH_MAX];
    char new_path[PATH_MAX];

    if (snprintf(old_path, sizeof old_path, "%s/%s", from, name) >= (int)sizeof old_path ||
        snprintf(new_path, sizeof new_path, "%s/%s", to, name) >= (int)sizeof new_path) {
        errno = ENAMETOOLONG;
        return -1;
    }
    return files->rename(old_path, new_path);
}

static int moves_first(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
           strcmp(entry->d_name, PARTITION_METADATA_FILE) != 0;
}

int set_aside_rename(const struct file_ops *files, const char *from, const char *to)
{
    struct dirent **entries;
    int result = files->rename(from, to);
    int count;

    if (result == 0 || errno != EXDEV)
        return result;
    count = scandir(from, &entries, moves_first, NULL);
    if (count < 0)
        return -1;
    result = files->mkdir(to, 0755);
    for (int i = 0; i < count; i++) {
        if (result == 0)
            result = move_entry(files, from, to, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    if (result != 0 || (move_entry(files, from, to, PARTITION_METADATA_FILE) != 0 && errno != ENOENT))
        return -1;
    return files->rmdir(from);
}
