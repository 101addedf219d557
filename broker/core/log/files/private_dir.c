#include "broker/core/log/files/private_dir.h"

#include "common/array_length.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns true if others have no rights afterwards. */
static bool remove_rights_of_others(int dir_fd, const char *name)
{
    struct stat info;

    if (fstatat(dir_fd, name, &info, 0) != 0)
        return false;
    return (info.st_mode & S_IRWXO) == 0 || (info.st_uid == geteuid() && (info.st_mode & S_ISVTX) == 0 &&
                                             fchmodat(dir_fd, name, info.st_mode & 07770, 0) == 0);
}

void make_dir_private(const char *path)
{
    static const char *const patterns[] = {"*-[0-9]*", ".journal.*", "metadata.copy*", "penstock-*"};
    DIR *dir = remove_rights_of_others(AT_FDCWD, path) ? NULL : opendir(path);

    if (dir == NULL)
        return;
    /* Others may be able to write here, so a link could lead to any file of this user. */
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        for (size_t i = 0; i < ARRAY_LENGTH(patterns) && entry->d_type != DT_LNK; i++)
            if (fnmatch(patterns[i], entry->d_name, 0) == 0)
                remove_rights_of_others(dirfd(dir), entry->d_name);
    }
    closedir(dir);
}
