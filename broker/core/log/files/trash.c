#include "broker/core/log/files/trash.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/log_types.h"
#include "broker/core/log/files/segment.h"
#include "broker/core/log/files/text_file.h"
#include "common/list.h"
#include "common/os/logger.h"
#include "common/str.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct open_segment {
    struct list link;
    const struct log_dir *dir;
    struct segment *segment; /* a reference */
    int64_t deleted_us;      /* monotonic */
};

struct trash_item {
    struct list link;
    struct log_dir *dir;
    int64_t due_us;
    int64_t unsaved_bytes; /* of its segments, if is_unsaved */
    int stuck_error;       /* from trash_report_stuck, and the item is then only watched; otherwise 0 */
    bool is_taken;         /* a thread is removing it */
    bool is_unsaved;       /* it waits for trash_release */
    char *failure;         /* why the last removal failed; NULL if none has */
    char path[];
};

struct trash {
    const struct clock *clock;
    const struct file_ops *files;
    pthread_mutex_t lock;
    struct list items;
    struct list open_segments;
    _Atomic bool ignores_unsaved;
};

struct trash *trash_new(const struct clock *clock, const struct file_ops *files)
{
    struct trash *trash = calloc(1, sizeof *trash);

    if (trash == NULL)
        return NULL;
    trash->clock = clock;
    trash->files = files;
    pthread_mutex_init(&trash->lock, NULL);
    list_init(&trash->items);
    list_init(&trash->open_segments);
    return trash;
}

static void trash_item_free(struct trash_item *item)
{
    free(item->failure);
    free(item);
}

static void free_open_segments(struct list *segments)
{
    LIST_FOR_EACH (link, segments) {
        struct open_segment *open = CONTAINER_OF(link, struct open_segment, link);

        segment_unref(open->segment);
        free(open);
    }
}

void trash_free(struct trash *trash)
{
    if (trash == NULL)
        return;
    LIST_FOR_EACH (link, &trash->items)
        trash_item_free(CONTAINER_OF(link, struct trash_item, link));
    free_open_segments(&trash->open_segments);
    pthread_mutex_destroy(&trash->lock);
    free(trash);
}

static int64_t due_after(const struct trash *trash, int64_t delay_ms)
{
    int64_t due_us;

    if (__builtin_mul_overflow(delay_ms, 1000, &due_us) ||
        __builtin_add_overflow(due_us, clock_monotonic_us(trash->clock), &due_us))
        return INT64_MAX;
    return due_us;
}

static enum pst_status add_trash_item(struct trash *trash, struct log_dir *dir, const char *path,
                                      int64_t delay_ms, int stuck_error)
{
    size_t length = strlen(path) + 1;
    struct trash_item *item = malloc(sizeof *item + length);
    struct segment_listing listing;

    if (item == NULL)
        return PST_NOMEM;
    *item = (struct trash_item){.dir = dir, .due_us = due_after(trash, delay_ms), .stuck_error = stuck_error};
    memcpy(item->path, path, length);
    item->is_unsaved = dir != NULL && !trash->ignores_unsaved && text_ends_with(path, DELETED_DIR_SUFFIX) &&
                       text_file_find(path, TRASH_UNSAVED_FILE) == PST_OK;
    if (item->is_unsaved && listing_read(path, &listing) == PST_OK) {
        item->unsaved_bytes = listing_bytes_from(&listing, INT64_MIN);
        free(listing.segments);
    }
    pthread_mutex_lock(&trash->lock);
    list_push_back(&trash->items, &item->link);
    pthread_mutex_unlock(&trash->lock);
    return PST_OK;
}

enum pst_status trash_add(struct trash *trash, struct log_dir *dir, const char *path, int64_t delay_ms)
{
    return add_trash_item(trash, dir, path, log_dir_has_limit(dir) ? 0 : delay_ms, 0);
}

void trash_report_stuck(struct trash *trash, struct log_dir *dir, const char *path, int error)
{
    bool is_known = false;

    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->items)
        is_known |= strcmp(CONTAINER_OF(link, struct trash_item, link)->path, path) == 0;
    pthread_mutex_unlock(&trash->lock);
    if (!is_known)
        (void)add_trash_item(trash, dir, path, 0,
                             error); /* without memory, the next attempt reports the file */
}

/* ---- folders that the backup needs ---- */

static bool is_kept_for_backup(const struct trash *trash, const struct trash_item *item)
{
    return item->is_unsaved && !trash->ignores_unsaved;
}

void trash_each_unsaved(struct trash *trash, void (*fn)(void *arg, const char *path, struct log_dir *dir),
                        void *arg)
{
    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->items) {
        const struct trash_item *item = CONTAINER_OF(link, struct trash_item, link);

        if (is_kept_for_backup(trash, item))
            fn(arg, item->path, item->dir);
    }
    pthread_mutex_unlock(&trash->lock);
}

void trash_release(struct trash *trash, const char *path)
{
    /* If the file stays, a restart within file.delete.delay.ms only saves the folder again. */
    (void)!text_file_remove(trash->files, path, TRASH_UNSAVED_FILE);
    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->items) {
        struct trash_item *item = CONTAINER_OF(link, struct trash_item, link);

        item->is_unsaved = item->is_unsaved && strcmp(item->path, path) != 0;
    }
    pthread_mutex_unlock(&trash->lock);
}

void trash_ignore_unsaved(struct trash *trash)
{
    trash->ignores_unsaved = true;
}

/* ---- deleted records that keep their space ---- */

void trash_watch_readers(struct trash *trash, struct log_dir *dir, struct segment *segment)
{
    struct open_segment *open;

    if (trash == NULL || !log_dir_has_limit(dir) || segment->references == 1 ||
        (open = malloc(sizeof *open)) == NULL)
        return;
    segment_ref(segment);
    *open = (struct open_segment){.dir = dir, .segment = segment, .deleted_us = due_after(trash, 0)};
    pthread_mutex_lock(&trash->lock);
    list_push_back(&trash->open_segments, &open->link);
    pthread_mutex_unlock(&trash->lock);
}

/* The last close of a file frees its blocks, which can take as long as an unlink. */
static void close_finished_segments(struct trash *trash, const struct log_dir *dir)
{
    struct list finished;

    list_init(&finished);
    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->open_segments) {
        const struct open_segment *open = CONTAINER_OF(link, struct open_segment, link);

        if ((dir == NULL || open->dir == dir) && open->segment->references == 1) {
            list_remove(link);
            list_push_back(&finished, link);
        }
    }
    pthread_mutex_unlock(&trash->lock);
    free_open_segments(&finished);
}

int64_t trash_kept_bytes(struct trash *trash, const struct log_dir *dir, int64_t open_ms)
{
    int64_t until_us = due_after(trash, -open_ms), bytes = 0;

    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->open_segments) {
        const struct open_segment *open = CONTAINER_OF(link, struct open_segment, link);

        if (open->dir == dir && open->deleted_us <= until_us && open->segment->references > 1)
            bytes += open->segment->size_bytes;
    }
    LIST_FOR_EACH (link, &trash->items) {
        const struct trash_item *item = CONTAINER_OF(link, struct trash_item, link);

        if (item->dir == dir && is_kept_for_backup(trash, item))
            bytes += item->unsaved_bytes;
    }
    pthread_mutex_unlock(&trash->lock);
    return bytes;
}

/* ---- removing a path ---- */

struct removal {
    const struct file_ops *files;
    struct log_dir *dir; /* NULL: no backlog counts the freed bytes */
    unsigned unlinks_left;
    bool is_unfinished;  /* the unlinks ran out inside a folder */
    int error;           /* the first errno; 0: none */
    char failure[1024];  /* its file and its text */
    char path[PATH_MAX]; /* of the file or folder that is being removed */
};

static void note_removal_error(struct removal *removal, int error)
{
    if (error == ENOENT || removal->error != 0)
        return;
    removal->error = error;
    snprintf(removal->failure, sizeof removal->failure, "%.900s: %s", removal->path, strerror(error));
}

static void remove_tree(struct removal *removal);

static void remove_entries(struct removal *removal)
{
    size_t length = strlen(removal->path), room = sizeof removal->path - length;
    DIR *dir = opendir(removal->path);
    const struct dirent *entry;

    if (dir == NULL) {
        note_removal_error(removal, errno);
        return;
    }
    while (removal->unlinks_left > 0 && (entry = readdir(dir)) != NULL) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        if ((size_t)snprintf(removal->path + length, room, "/%s", entry->d_name) < room)
            remove_tree(removal);
        else
            note_removal_error(removal, ENAMETOOLONG);
    }
    removal->path[length] = '\0';
    closedir(dir);
}

/* Returns 0 or an errno. A folder is entered only if its content is what keeps it, so a file system that is
 * mounted there, for which rmdir fails with EBUSY, keeps its files. */
static int remove_folder(struct removal *removal)
{
    if (removal->files->rmdir(removal->path) == 0)
        return 0;
    if (errno != ENOTEMPTY && errno != EEXIST)
        return errno;
    remove_entries(removal);
    removal->is_unfinished = removal->unlinks_left == 0;
    if (removal->is_unfinished)
        return EAGAIN;
    return removal->files->rmdir(removal->path) == 0 ? 0 : errno;
}

/* Goes on after an error, and follows no symbolic link. PATH_MAX bounds the depth. */
static void remove_tree(struct removal *removal)
{
    struct stat info = {0};
    int error;

    if (lstat(removal->path, &info) == 0 && S_ISDIR(info.st_mode))
        error = remove_folder(removal);
    else
        error = removal->files->unlink(removal->path) == 0 ? 0 : errno;
    if (error == 0 && removal->dir != NULL)
        disk_backlog_note_removed(log_dir_backlog(removal->dir), info.st_size);
    if (error == 0)
        removal->unlinks_left--;
    else if (!removal->is_unfinished)
        note_removal_error(removal, error);
}

/* Returns false if the path is too long. */
static bool begin_removal(const struct file_ops *files, struct log_dir *dir, const char *path,
                          unsigned unlink_max, struct removal *ret)
{
    ret->files = files;
    ret->dir = dir;
    ret->unlinks_left = unlink_max;
    ret->is_unfinished = false;
    ret->error = 0;
    return (size_t)snprintf(ret->path, sizeof ret->path, "%s", path) < sizeof ret->path;
}

void trash_remove_now(const struct file_ops *files, const char *path)
{
    struct removal removal;

    if (begin_removal(files, NULL, path, UINT_MAX, &removal))
        remove_tree(&removal);
}

/* ---- working off the list ---- */

static bool is_inside_folder(const char *path, const char *folder_path)
{
    return text_starts_with(path, folder_path) && path[strlen(folder_path)] == '/';
}

/* A full directory cannot wait for its space. Readers that have a file open keep it anyway. */
static bool is_item_wanted(const struct trash_item *item, const char *folder_path, int64_t now_us)
{
    if (folder_path != NULL)
        return item->failure == NULL && is_inside_folder(item->path, folder_path);
    return item->due_us <= now_us ||
           (item->failure == NULL && (log_dir_needs_cleanup(item->dir) || log_dir_was_just_full(item->dir)));
}

/* Takes an item in this folder, or one that is due if folder_path is NULL. It must belong to `dir`, unless
 * that is NULL. Returns NULL if there is none. */
static struct trash_item *take_item(struct trash *trash, const struct log_dir *dir, const char *folder_path)
{
    int64_t now_us = clock_monotonic_us(trash->clock);
    struct trash_item *taken = NULL;

    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->items) {
        struct trash_item *item = CONTAINER_OF(link, struct trash_item, link);

        if (item->is_taken || (dir != NULL && item->dir != dir) || is_kept_for_backup(trash, item) ||
            !is_item_wanted(item, folder_path, now_us))
            continue;
        item->is_taken = true;
        taken = item;
        break;
    }
    pthread_mutex_unlock(&trash->lock);
    return taken;
}

/* An item whose step has used up its unlinks stays due, and the next step goes on with it. */
static void return_item(struct trash *trash, struct trash_item *item, const struct removal *removal)
{
    bool has_ended = !removal->is_unfinished;
    bool has_failed = has_ended && removal->error != 0 && item->dir != NULL;
    char *failure = has_failed ? strdup(removal->failure) : NULL;

    if (has_failed && item->failure == NULL)
        LOG_WARN("log.removal.failed", "reason=\"%s\"", removal->failure);
    pthread_mutex_lock(&trash->lock);
    item->is_taken = false;
    if (failure != NULL) {
        free(item->failure);
        item->failure = failure;
        item->due_us = due_after(trash, TRASH_RETRY_MS);
    } else if (has_ended) {
        list_remove(&item->link);
        trash_item_free(item);
    }
    pthread_mutex_unlock(&trash->lock);
}

static unsigned remove_items(struct trash *trash, const struct log_dir *dir, const char *folder_path,
                             unsigned unlink_max)
{
    struct removal removal;
    struct trash_item *item;
    unsigned left = unlink_max;

    while (left > 0 && (item = take_item(trash, dir, folder_path)) != NULL) {
        if (!begin_removal(trash->files, item->dir, item->path, left, &removal))
            note_removal_error(&removal, ENAMETOOLONG);
        else if (item->stuck_error == 0)
            remove_tree(&removal);
        else if (access(item->path, F_OK) == 0)
            note_removal_error(&removal, item->stuck_error);
        left = removal.unlinks_left;
        return_item(trash, item, &removal);
    }
    return unlink_max - left;
}

unsigned trash_step(struct trash *trash, const struct log_dir *dir, unsigned unlink_max)
{
    close_finished_segments(trash, dir);
    return remove_items(trash, dir, NULL, unlink_max);
}

unsigned trash_empty_folder(struct trash *trash, const char *folder_path)
{
    return remove_items(trash, NULL, folder_path, UINT_MAX);
}

bool trash_is_late(struct trash *trash, const struct log_dir *dir)
{
    int64_t due_us = due_after(trash, -TRASH_LATE_MS);
    bool is_late = false;

    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->items) {
        const struct trash_item *item = CONTAINER_OF(link, struct trash_item, link);

        is_late = item->dir == dir && item->due_us < due_us && item->failure == NULL &&
                  !is_kept_for_backup(trash, item);
        if (is_late)
            break;
    }
    pthread_mutex_unlock(&trash->lock);
    return is_late;
}

void trash_count_failures(struct trash *trash, struct trash_failures *ret)
{
    ret->count = 0;
    pthread_mutex_lock(&trash->lock);
    LIST_FOR_EACH (link, &trash->items) {
        const struct trash_item *item = CONTAINER_OF(link, struct trash_item, link);

        if (item->failure != NULL && ret->count++ == 0)
            snprintf(ret->first_text, sizeof ret->first_text, "%.930s. %s", item->failure,
                     item->stuck_error == 0 ? "Correct that, and the broker tries again by itself"
                                            : "Correct that, and remove the file");
    }
    pthread_mutex_unlock(&trash->lock);
}
