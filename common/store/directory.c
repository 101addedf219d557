/* A store in a directory: each object is a file, and the key is its path.
 *
 * A put writes a file in STORE_UPLOADS_DIR and renames it. That folder is never removed, so its disappearance
 * shows that the file system was unmounted. The root itself is never created. */
#include "common/array.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/file_ops.h"
#include "common/store/store_internal.h"
#include "common/uuid.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ROOT_MAX 2048
#define ABANDONED_SECONDS                                                                                    \
    3600 /* other brokers write here too, so only its age shows that a file is abandoned */
#define PUT_ATTEMPTS    4
#define RENAME_ATTEMPTS 100
#define BLOCK_BYTES     (2u << 20)
#define BLOCK_ALIGNMENT 4096

struct directory {
    char root[ROOT_MAX + 2]; /* ends with a slash */
    size_t root_length;
    atomic_bool has_seen_uploads_dir;
    _Atomic int64_t next_sweep_ms;
};

static enum pst_status fail_with_status(struct store_error *error, enum pst_status status, const char *reason)
{
    if (status == PST_NOMEM)
        return store_fail_with(error, status);
    if (status == PST_NOSPACE)
        return store_fail(error, status, "free some space in the store's file system", "%s", reason);
    if (status == PST_DENIED)
        return store_fail(
            error, status,
            "let the broker's user write to the directory; under systemd, also add it to ReadWritePaths",
            "%s", reason);
    return store_fail(error, PST_IO, "check the store's file system", "%s", reason);
}

static enum pst_status fail_with_errno(struct store_error *error)
{
    bool is_denied = errno == EACCES || errno == EPERM || errno == EROFS;

    return fail_with_status(error, is_denied ? PST_DENIED : pst_status_of_errno(errno), strerror(errno));
}

static enum pst_status check_status(enum pst_status status, struct store_error *error)
{
    return status == PST_OK ? PST_OK : fail_with_status(error, status, pst_status_text(status));
}

static void path_of(const struct store *store, const char *key, char path[PATH_MAX])
{
    const struct directory *directory = store->state;

    snprintf(path, PATH_MAX, "%s%s", directory->root, key);
}

/* Removes the last part of a path. Returns false if the path was the root. */
static bool go_up(const struct store *store, char *path)
{
    const struct directory *directory = store->state;

    if (strlen(path) < directory->root_length)
        return false;
    *strrchr(path, '/') = '\0';
    return true;
}

static enum pst_status check_root(struct store *store, struct store_error *error)
{
    struct directory *directory = store->state;
    bool had_uploads_dir = directory->has_seen_uploads_dir;
    char path[PATH_MAX];
    struct stat about;

    path_of(store, STORE_UPLOADS_DIR, path);
    if (stat(path, &about) == 0) {
        directory->has_seen_uploads_dir = true;
        return PST_OK;
    }
    if (errno != ENOENT)
        return fail_with_errno(error);
    if (stat(directory->root, &about) != 0)
        return store_fail(error, PST_IO, "mount its file system, or create the directory if the store is new",
                          "the store's directory does not exist");
    if (had_uploads_dir)
        return store_fail(error, PST_IO, "mount its file system again",
                          "the store's directory has lost its content");
    return PST_OK;
}

/* --- put --- */

/* The broker must be able to read what root writes during a restore. Returns false with errno. */
static bool give_to_owner(const struct store *store, int fd)
{
    const struct directory *directory = store->state;
    struct stat root;

    if (geteuid() != 0)
        return true;
    if (stat(directory->root, &root) != 0)
        return false;
    return root.st_uid == 0 || fchown(fd, root.st_uid, root.st_gid) == 0 || errno == EPERM;
}

static bool make_folder(const struct store *store, const char *path)
{
    bool is_given;
    int fd;

    if (store->files->mkdir(path, 0700) != 0)
        return errno == EEXIST;
    fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return false;
    is_given = give_to_owner(store, fd);
    close(fd);
    return is_given;
}

static bool make_parents(const struct store *store, char *path)
{
    const struct directory *directory = store->state;
    bool exists = true;

    for (char *slash = strchr(path + directory->root_length, '/'); slash != NULL && exists;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        exists = make_folder(store, path);
        *slash = '/';
    }
    return exists;
}

/* Goes on after a failure. No upload's name begins with a dot, but NFS gives such a name to a removed file
 * that is still open. */
static enum pst_status remove_uploads_before(struct store *store, int64_t time_seconds,
                                             struct store_error *error)
{
    enum pst_status status = PST_OK;
    const struct dirent *entry;
    char path[PATH_MAX];
    struct stat about;
    DIR *uploads;
    int fd;

    path_of(store, STORE_UPLOADS_DIR, path);
    fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? PST_OK : fail_with_errno(error);
    uploads = fdopendir(fd);
    if (uploads == NULL) {
        status = fail_with_errno(error);
        close(fd);
        return status;
    }
    while ((entry = readdir(uploads)) != NULL) {
        if (entry->d_name[0] == '.' ||
            (fstatat(fd, entry->d_name, &about, 0) == 0 && about.st_mtime >= time_seconds))
            continue;
        if (unlinkat(fd, entry->d_name, 0) != 0 && errno != ENOENT && errno != EISDIR)
            status = fail_with_errno(error);
    }
    closedir(uploads);
    return status;
}

static void remove_abandoned_uploads(struct store *store)
{
    struct directory *directory = store->state;
    struct store_error ignored;

    if (store_now_ms() < directory->next_sweep_ms)
        return;
    directory->next_sweep_ms = store_now_ms() + ABANDONED_SECONDS * 1000;
    (void)remove_uploads_before(store, time(NULL) - ABANDONED_SECONDS, &ignored);
}

/* Returns the bytes copied. After a failure, write_body continues and finds the cause. */
static int64_t copy_in_kernel(struct store *store, const struct store_body *body, int fd,
                              struct store_error *error)
{
    off_t from = body->position;
    off_t to = 0;

    while (to < body->file_bytes) {
        ssize_t copied = copy_file_range(body->fd, &from, fd, &to,
                                         store_piece_bytes(&store->up, body->file_bytes - to), 0);

        if (copied <= 0 || store_pace(store, &store->up, (size_t)copied, error) != PST_OK)
            break;
    }
    return to;
}

/* Whole blocks bypass the page cache where the file system allows it, which saves a copy and new pages. */
static enum pst_status write_object_block(const struct store *store, int fd, const char *block, size_t length,
                                          int64_t position)
{
    if (length == BLOCK_BYTES && position % BLOCK_BYTES == 0 && fcntl(fd, F_SETFL, O_DIRECT) == 0) {
        enum pst_status status = file_write_all(store->files, fd, block, length, position);
        bool is_refused = status != PST_OK && errno == EINVAL;

        if (fcntl(fd, F_SETFL, 0) != 0)
            return PST_IO;
        if (!is_refused)
            return status;
    }
    return file_write_all(store->files, fd, block, length, position);
}

static enum pst_status write_body(struct store *store, const struct store_body *body, int fd,
                                  struct store_error *error)
{
    bool must_see_bytes = body->has_crc || store->files != &posix_files;
    int64_t position = must_see_bytes ? 0 : copy_in_kernel(store, body, fd, error);
    int64_t end = store_body_bytes(body);
    enum pst_status status = PST_OK;
    char *block = aligned_alloc(BLOCK_ALIGNMENT, BLOCK_BYTES);
    size_t filled = 0;
    uint32_t crc = 0;

    if (block == NULL)
        return store_fail_with(error, PST_NOMEM);
    while (status == PST_OK && position < end) {
        size_t length = min_size(store_piece_bytes(&store->up, end - position), BLOCK_BYTES - filled);

        status = store_pace(store, &store->up, length, error);
        if (status == PST_OK)
            status = store_body_read(body, position, block + filled, length, error);
        if (status != PST_OK)
            break;
        crc = crc32c(crc, block + filled, length);
        position += (int64_t)length;
        filled += length;
        if (filled == BLOCK_BYTES || position == end) {
            status =
                check_status(write_object_block(store, fd, block, filled, position - (int64_t)filled), error);
            filled = 0;
        }
    }
    free(block);
    return status == PST_OK ? store_body_check(body, crc, error) : status;
}

static enum pst_status write_file(struct store *store, char *path, const struct store_body *body,
                                  struct store_error *error)
{
    int fd = make_parents(store, path) ? store->files->open(path, O_WRONLY | O_CREAT | O_EXCL, 0600) : -1;
    enum pst_status status;

    if (fd < 0)
        return fail_with_errno(error);
    status = give_to_owner(store, fd) ? write_body(store, body, fd, error) : fail_with_errno(error);
    if (status == PST_OK && store->files->fsync(fd) != 0)
        status = fail_with_errno(error);
    if (status == PST_OK)
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* leaves the page cache to the logs */
    if (store->files->close(fd) != 0 && status == PST_OK)
        status = fail_with_errno(error);
    return status;
}

/* Another thread may have made a parent and not synced it yet. */
static enum pst_status sync_folders_of_key(const struct store *store, char *path)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && go_up(store, path))
        status = file_sync_dir(store->files, path);
    return status;
}

static enum pst_status directory_sync(struct store *store, const char *prefix, struct store_error *error)
{
    enum pst_status status;
    char path[PATH_MAX];

    path_of(store, prefix, path);
    status = sync_folders_of_key(store, path);
    return status == PST_NOT_FOUND ? check_root(store, error) : check_status(status, error);
}

static enum pst_status directory_clear_uploads(struct store *store, struct store_error *error)
{
    enum pst_status status = remove_uploads_before(store, INT64_MAX, error);

    return status == PST_OK ? directory_sync(store, STORE_UPLOADS_DIR "/", error) : status;
}

/* Returns PST_AGAIN, without an error, if another process has removed the temporary file. */
static enum pst_status publish(struct store *store, const char *temporary, const char *key,
                               struct store_error *error)
{
    char path[PATH_MAX];

    path_of(store, key, path);
    /* A deletion may remove an empty folder at any moment. */
    for (int attempt = 1; store->files->rename(temporary, path) != 0; attempt++) {
        if (errno != ENOENT || attempt == RENAME_ATTEMPTS)
            return fail_with_errno(error);
        if (access(temporary, F_OK) != 0 && errno == ENOENT)
            return PST_AGAIN;
        if (!make_parents(store, path) && errno != ENOENT)
            return fail_with_errno(error);
    }
    return check_status(sync_folders_of_key(store, path), error);
}

static enum pst_status attempt_directory_put(struct store *store, const char *key,
                                             const struct store_body *body, struct store_error *error)
{
    enum pst_status status = check_root(store, error);
    struct uuid name = uuid_random();
    char temporary[PATH_MAX];

    if (status != PST_OK)
        return status;
    remove_abandoned_uploads(store);
    path_of(store, STORE_UPLOADS_DIR "/", temporary);
    uuid_format(&name, temporary + strlen(temporary));
    status = write_file(store, temporary, body, error);
    if (status == PST_OK)
        status = check_root(store, error);
    if (status == PST_OK)
        status = publish(store, temporary, key, error);
    if (status != PST_OK)
        store->files->unlink(temporary);
    return status;
}

static enum pst_status directory_put(struct store *store, const char *key, const struct store_body *body,
                                     struct store_error *error)
{
    for (int attempt = 0; attempt < PUT_ATTEMPTS; attempt++) {
        enum pst_status status = attempt_directory_put(store, key, body, error);

        if (status != PST_AGAIN)
            return status;
    }
    return fail_with_status(error, PST_IO, "another process keeps removing the files in " STORE_UPLOADS_DIR);
}

/* --- get and delete --- */

static enum pst_status read_range(struct store *store, int fd, int64_t end, struct store_download *download,
                                  struct store_error *error)
{
    enum pst_status status = PST_OK;
    char *piece = malloc(STORE_PIECE_BYTES);

    if (piece == NULL)
        return store_fail_with(error, PST_NOMEM);
    for (int64_t position = download->position; status == PST_OK && position < end;) {
        size_t length = download->is_unmetered ? (size_t)min_i64(end - position, STORE_PIECE_BYTES)
                                               : store_piece_bytes(&store->down, end - position);

        status = download->is_unmetered ? PST_OK : store_pace(store, &store->down, length, error);
        if (status == PST_OK)
            status = check_status(file_read_exactly(fd, piece, length, position), error);
        if (status == PST_OK)
            status = store_download_append(store, download, str_of_bytes(piece, length), error);
        position += (int64_t)length;
    }
    free(piece);
    return status;
}

static enum pst_status read_object_file(struct store *store, int fd, struct store_download *download,
                                        struct store_error *error)
{
    struct stat about;
    int64_t end;

    if (fstat(fd, &about) != 0)
        return fail_with_errno(error);
    if (!S_ISREG(about.st_mode))
        return store_fail_with(error, PST_NOT_FOUND);
    end = download->length == STORE_TO_END ? about.st_size : download->position + download->length;
    if (end > about.st_size || (download->position > 0 && download->position >= about.st_size))
        return store_fail_with(error, PST_OUT_OF_RANGE);
    return read_range(store, fd, end, download, error);
}

static enum pst_status directory_get(struct store *store, const char *key, struct store_download *download,
                                     struct store_error *error)
{
    enum pst_status status;
    char path[PATH_MAX];
    int fd;

    path_of(store, key, path);
    fd = store->files->open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0);
    if (fd < 0 && errno != ENOENT)
        return fail_with_errno(error);
    if (fd < 0) {
        status = check_root(store, error);
        return status == PST_OK ? store_fail_with(error, PST_NOT_FOUND) : status;
    }
    status = read_object_file(store, fd, download, error);
    store->files->close(fd);
    return status;
}

static enum pst_status directory_remove(struct store *store, const char *key, struct store_error *error)
{
    const struct directory *directory = store->state;
    enum pst_status status = PST_NOT_FOUND;
    char path[PATH_MAX];

    path_of(store, key, path);
    if (store->files->unlink(path) != 0 && errno != ENOENT)
        return fail_with_errno(error);
    /* Removes the empty parents, and syncs the first one that remains. */
    while (status == PST_NOT_FOUND && go_up(store, path))
        if (strlen(path) < directory->root_length || store->files->rmdir(path) != 0)
            status = file_sync_dir(store->files, path);
    return check_root(store, error) == PST_OK ? check_status(status, error) : error->status;
}

/* --- list --- */

/* The keys in one folder. That of a subfolder ends with a slash, so it sorts where its objects do. */
struct folder_keys {
    struct str *at; /* each is malloc'ed and NUL-terminated */
    size_t count;
    size_t capacity;
};

static bool is_folder(DIR *parent, const struct dirent *entry)
{
    struct stat about;

    if (entry->d_type != DT_UNKNOWN)
        return entry->d_type == DT_DIR;
    return fstatat(dirfd(parent), entry->d_name, &about, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(about.st_mode);
}

static bool is_wanted(const struct store_listing *listing, const char *key)
{
    bool is_partly_after =
        !listing->is_shallow && text_ends_with(key, "/") && text_starts_with(listing->after, key);

    return text_starts_with(key, listing->prefix) && (is_partly_after || strcmp(key, listing->after) > 0) &&
           strcmp(key, "lost+found/") != 0;
}

static enum pst_status read_folder_keys(DIR *stream, const char *folder, const struct store_listing *listing,
                                        struct folder_keys *keys, struct store_error *error)
{
    const struct dirent *entry;
    char key[STORE_KEY_MAX + NAME_MAX + 3];

    for (errno = 0; (entry = readdir(stream)) != NULL; errno = 0) {
        snprintf(key, sizeof key, "%s%s", folder, entry->d_name);
        if (!store_is_valid_key(str_of(key)))
            continue;
        if (is_folder(stream, entry))
            strcat(key, "/");
        if (!is_wanted(listing, key))
            continue;
        if (!ARRAY_RESERVE(keys->at, keys->capacity, keys->count + 1))
            return store_fail_with(error, PST_NOMEM);
        keys->at[keys->count] = str_of(strdup(key));
        if (str_is_null(keys->at[keys->count++]))
            return store_fail_with(error, PST_NOMEM);
    }
    return errno == 0 ? PST_OK : fail_with_errno(error);
}

static enum pst_status read_folder(struct store *store, const char *folder,
                                   const struct store_listing *listing, struct folder_keys *keys,
                                   struct store_error *error)
{
    enum pst_status status;
    char path[PATH_MAX];
    DIR *stream;

    path_of(store, folder, path);
    stream = opendir(path);
    if (stream == NULL)
        return errno == ENOENT ? check_root(store, error) : fail_with_errno(error);
    status = read_folder_keys(stream, folder, listing, keys, error);
    closedir(stream);
    if (keys->count > 1)
        qsort(keys->at, keys->count, sizeof keys->at[0], str_compare_elements);
    return status;
}

static enum pst_status visit_file(struct store *store, struct str key, const struct store_listing *listing,
                                  struct store_error *error)
{
    struct store_entry entry = {.key = key};
    char path[PATH_MAX];
    struct stat about;

    path_of(store, key.at, path);
    if (lstat(path, &about) != 0)
        return errno == ENOENT ? check_root(store, error) : fail_with_errno(error);
    entry.size_bytes = about.st_size;
    entry.modified_ms = (int64_t)about.st_mtim.tv_sec * 1000 + about.st_mtim.tv_nsec / 1000000;
    return S_ISREG(about.st_mode) ? store_visit(listing, &entry, error) : PST_OK;
}

static enum pst_status list_folder(struct store *store, const char *folder,
                                   const struct store_listing *listing, struct store_error *error)
{
    struct folder_keys keys = {0};
    enum pst_status status = read_folder(store, folder, listing, &keys, error);

    for (size_t i = 0; i < keys.count && status == PST_OK; i++) {
        struct str key = keys.at[i];

        if (store->is_cancelled)
            status = store_fail_with(error, PST_CLOSED);
        else if (!str_ends_with(key, "/"))
            status = visit_file(store, key, listing, error);
        else if (listing->is_shallow)
            status = store_visit(listing, &(struct store_entry){.key = key, .is_folder = true}, error);
        else
            status = list_folder(store, key.at, listing, error);
    }
    for (size_t i = 0; i < keys.count; i++)
        free((char *)keys.at[i].at);
    free(keys.at);
    return status;
}

static enum pst_status directory_list(struct store *store, const struct store_listing *listing,
                                      struct store_error *error)
{
    const char *slash = strrchr(listing->prefix, '/');
    enum pst_status status = check_root(store, error);
    char folder[STORE_KEY_MAX + 1] = "";

    if (slash != NULL)
        memcpy(folder, listing->prefix, (size_t)(slash + 1 - listing->prefix));
    return status == PST_OK ? list_folder(store, folder, listing, error) : status;
}

/* --- open and close --- */

static enum pst_status directory_check(const char *location, const struct store_settings *settings,
                                       struct store_error *error)
{
    (void)settings;
    if (location[0] == '/' && location[1] != '\0' && strlen(location) <= ROOT_MAX)
        return PST_OK;
    return store_fail(error, PST_INVALID, "write three slashes, as in file:///mnt/archive/penstock",
                      "the store's URL needs the absolute path of a directory");
}

static enum pst_status directory_open(struct store *store, const char *location,
                                      const struct store_settings *settings, struct store_error *error)
{
    struct directory *directory = calloc(1, sizeof *directory);

    (void)settings;
    if (directory == NULL)
        return store_fail_with(error, PST_NOMEM);
    snprintf(directory->root, sizeof directory->root, "%s%s", location,
             text_ends_with(location, "/") ? "" : "/");
    directory->root_length = strlen(directory->root);
    store->state = directory;
    return PST_OK;
}

static void directory_close(struct store *store)
{
    free(store->state);
}

const struct store_driver directory_driver = {
    .scheme = "file://",
    .check = directory_check,
    .open = directory_open,
    .close = directory_close,
    .put = directory_put,
    .get = directory_get,
    .list = directory_list,
    .sync = directory_sync,
    .remove = directory_remove,
    .clear_uploads = directory_clear_uploads,
};
