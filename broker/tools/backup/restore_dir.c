#include "broker/tools/backup/restore_dir.h"

#include "broker/core/log/files/restore_marks.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/metadata/export.h"
#include "broker/core/metadata/files/names.h"
#include "broker/services/backup/bucket_note.h"
#include "common/os/reserve.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK "version=" META_VERSION_RESTORING "\n"

static bool fail_restore_dir(const struct restore_dir *dir, const char *text)
{
    cli_error(dir->cli, "%s: %s", dir->path, text);
    return false;
}

static bool holds_unfinished_restore(const char *path)
{
    char *content;
    size_t length;
    bool is_marked;

    if (text_file_load(path, META_PROPERTIES_FILE, sizeof MARK, &content, &length, NULL) != PST_OK)
        return false;
    is_marked = strcmp(content, MARK) == 0;
    free(content);
    return is_marked;
}

static bool fits_empty_directory(const char *name)
{
    static const char *const names[] = {".", "..", ".lock", "lost+found", (META_PROPERTIES_FILE ".tmp")};
    static const struct reserve reserve = {DATA_DIR_RESERVE};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return text_starts_with(name, reserve.name); /* rm with a wildcard leaves these files */
}

bool restore_dir_check(const struct restore_dir *dir)
{
    const struct dirent *entry;
    DIR *listing;
    bool is_empty = true;

    if (strlen(dir->path) + 2 * NAME_MAX >= PATH_MAX)
        return fail_restore_dir(dir, strerror(ENAMETOOLONG));
    if (holds_unfinished_restore(dir->path))
        return true;
    listing = opendir(dir->path);
    if (listing == NULL)
        return errno == ENOENT || fail_restore_dir(dir, strerror(errno));
    while (is_empty && (entry = readdir(listing)) != NULL)
        is_empty = fits_empty_directory(entry->d_name);
    closedir(listing);
    return is_empty ||
           fail_restore_dir(dir, "the directory is not empty; move it aside, or name another one");
}

/* Takes the lock of log_dir_open, which itself refuses a marked directory. */
static bool lock_restore_dir(struct restore_dir *dir)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char path[PATH_MAX], reason[128];

    if (mkdir(dir->path, 0755) != 0 && errno != EEXIST)
        return fail_restore_dir(dir, strerror(errno));
    snprintf(path, sizeof path, "%s/.lock", dir->path);
    dir->lock_fd = posix_files.open(path, O_RDWR | O_CREAT, 0644);
    if (dir->lock_fd < 0)
        return fail_restore_dir(dir, strerror(errno));
    if (fcntl(dir->lock_fd, F_OFD_SETLK, &whole) == 0)
        return true;
    if (errno == EAGAIN || errno == EACCES)
        return fail_restore_dir(dir, "in use by a broker or another restore; stop that first");
    snprintf(reason, sizeof reason, "locking failed: %s", strerror(errno));
    return fail_restore_dir(dir, reason);
}

static bool remove_unfinished_restore(const struct restore_dir *dir)
{
    static const char *const names[] = {METADATA_DIR_NAME, METADATA_COPY_FILE, NEEDS_AUTHORIZER_FILE,
                                        BUCKET_REHEARSAL_FILE, BOOTSTRAP_FILE};
    char path[PATH_MAX];

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        snprintf(path, sizeof path, "%s/%s", dir->path, names[i]);
        trash_remove_now(&posix_files, path);
        if (access(path, F_OK) == 0)
            return fail_restore_dir(
                dir, "the files of the unfinished restore cannot be removed; empty the directory");
    }
    return true;
}

bool restore_dir_begin(struct restore_dir *dir)
{
    char path[PATH_MAX];
    enum pst_status status = PST_OK;

    if (!lock_restore_dir(dir) || !restore_dir_check(dir))
        return false;
    snprintf(path, sizeof path, "%s/" META_PROPERTIES_FILE, dir->path);
    if (!holds_unfinished_restore(dir->path))
        status = file_replace(&posix_files, path, STR_LITERAL(MARK));
    if (status != PST_OK)
        return fail_restore_dir(dir, pst_status_text(status));
    return remove_unfinished_restore(dir);
}

bool restore_dir_finish(const struct restore_dir *dir, const struct meta_properties *properties)
{
    enum pst_status status;

    if (syncfs(dir->lock_fd) != 0)
        return fail_restore_dir(dir, strerror(errno));
    status = meta_properties_save(&posix_files, dir->path, properties);
    return status == PST_OK || fail_restore_dir(dir, pst_status_text(status));
}

void restore_dir_close(struct restore_dir *dir)
{
    if (dir->lock_fd >= 0)
        close(dir->lock_fd);
    dir->lock_fd = -1;
}
