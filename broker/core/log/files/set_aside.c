#include "broker/core/log/files/set_aside.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/trash.h"
#include "common/bytes.h"
#include "common/os/folder.h"
#include "common/os/logger.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* ---- renaming ---- */

static int move_entry(const struct file_ops *files, const char *from, const char *to, const char *name)
{
    char old_path[PATH_BYTES], new_path[PATH_BYTES];

    return files->rename(path_join(old_path, from, name), path_join(new_path, to, name));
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

/* ---- names ---- */

#define NAME_PREFIX   ".aside-"
#define NAME_SUFFIX   "-stray"
#define TIME_FORMAT   "%Y%m%dT%H%M%SZ"
#define RANDOM_DIGITS 8

static const char *const kind_names[SET_ASIDE_KIND_COUNT] = {
    [SET_ASIDE_OBSOLETE] = "obsolete",
    [SET_ASIDE_UNCERTAIN] = "uncertain",
    [SET_ASIDE_COMMITTED] = "committed",
};

char *set_aside_path(const char *partition_path, enum set_aside_kind kind, int64_t now_ms)
{
    struct uuid random = uuid_random();
    time_t seconds = now_ms / 1000;
    char ending[96];
    char when[32];
    struct tm parts;

    strftime(when, sizeof when, TIME_FORMAT, gmtime_r(&seconds, &parts));
    snprintf(ending, sizeof ending, NAME_PREFIX "%s-%s-%0*" PRIx32 NAME_SUFFIX, kind_names[kind], when,
             RANDOM_DIGITS, load_be32(random.bytes));
    return log_dir_extended_path(partition_path, ending);
}

/* Returns the rest of `text` after `prefix`. Returns NULL if `text` is NULL or begins otherwise. */
static const char *after_prefix(const char *text, const char *prefix)
{
    return text != NULL && text_starts_with(text, prefix) ? text + strlen(prefix) : NULL;
}

static const char *after_kind(const char *text, enum set_aside_kind *ret)
{
    for (int kind = 0; kind < SET_ASIDE_KIND_COUNT; kind++) {
        const char *rest = after_prefix(text, kind_names[kind]);

        *ret = (enum set_aside_kind)kind;
        if (rest != NULL)
            return rest;
    }
    return NULL;
}

bool set_aside_parse_name(const char *name, enum set_aside_kind *ret_kind, int64_t *ret_time_ms)
{
    const char *rest = after_kind(after_prefix(strrchr(name, '.'), NAME_PREFIX), ret_kind);
    struct tm parts = {0};

    if (rest != NULL)
        rest = strptime(rest, "-" TIME_FORMAT "-", &parts);
    if (rest == NULL || strspn(rest, "0123456789abcdef") != RANDOM_DIGITS)
        return false;
    *ret_time_ms = (int64_t)timegm(&parts) * 1000;
    return strcmp(rest + RANDOM_DIGITS, NAME_SUFFIX) == 0;
}

/* ---- totals ---- */

int64_t set_aside_committed_bytes(struct log_dir *dir)
{
    return log_dir_set_aside(dir)->bytes[SET_ASIDE_COMMITTED];
}

static pthread_mutex_t strays_lock = PTHREAD_MUTEX_INITIALIZER; /* a leaf lock */

struct stray_folders set_aside_strays(struct log_dir *dir)
{
    struct stray_folders strays;

    pthread_mutex_lock(&strays_lock);
    strays = log_dir_set_aside(dir)->strays;
    pthread_mutex_unlock(&strays_lock);
    return strays;
}

bool set_aside_any(struct log_dir *dir)
{
    for (int kind = 0; kind < SET_ASIDE_KIND_COUNT; kind++)
        if (log_dir_set_aside(dir)->bytes[kind] > 0)
            return true;
    return set_aside_strays(dir).count > 0;
}

/* A folder that cannot be read counts as one byte, because it must not pass for empty (invariant 12). */
static int64_t folder_bytes(const char *path)
{
    struct segment_listing listing;
    enum pst_status status = listing_read(path, &listing);
    int64_t bytes;

    if (status != PST_OK)
        return 1;
    bytes = listing_bytes_from(&listing, INT64_MIN);
    free(listing.segments);
    return bytes;
}

void set_aside_announce(struct log_dir *dir, const char *path, enum set_aside_kind kind, int64_t from_offset,
                        int64_t end_offset)
{
    int64_t bytes = folder_bytes(path);

    if (dir != NULL)
        log_dir_set_aside(dir)->bytes[kind] += bytes;
    if (kind != SET_ASIDE_COMMITTED) {
        LOG_INFO("log.set_aside", "path=%s from=%" PRId64 " end=%" PRId64 " bytes=%" PRId64, path,
                 from_offset, end_offset, bytes);
        return;
    }
    LOG_ERROR("log.set_aside.committed",
              "path=%s from=%" PRId64 " end=%" PRId64 " bytes=%" PRId64
              " reason=\"the log has lost records that may have been acknowledged\" help=\"read them with "
              "penstock dump --export PATH, then run penstock recover --discard PATH; see the guide "
              "lost-records.md\"",
              path, from_offset, end_offset, bytes);
}

/* ---- removal ---- */

struct sweep {
    struct log_dir *dir;
    struct trash *trash;
    int64_t retention_ms;
    int64_t now_ms;
    int64_t bytes[SET_ASIDE_KIND_COUNT];
    struct stray_folders strays;
    int64_t largest_bytes;
};

/* The old files of a metadata repair hold no user's records. */
static void count_stray_folder(struct sweep *sweep, const char *name, int64_t bytes)
{
    if (bytes == 0 || text_starts_with(name, "__cluster_metadata-0."))
        return;
    sweep->strays.count++;
    sweep->strays.bytes += bytes;
    if (bytes > sweep->largest_bytes) {
        sweep->largest_bytes = bytes;
        snprintf(sweep->strays.largest, sizeof sweep->strays.largest, "%s", name);
    }
}

static bool folder_has_expired(const struct sweep *sweep, enum set_aside_kind kind, int64_t time_ms)
{
    int64_t age_ms = sweep->now_ms - time_ms;

    if (kind == SET_ASIDE_OBSOLETE && log_dir_was_just_full(sweep->dir))
        return true;
    if (kind != SET_ASIDE_COMMITTED && age_ms > SET_ASIDE_BRIEFLY_MS)
        return true;
    return sweep->retention_ms >= 0 && age_ms > sweep->retention_ms;
}

/* An expired folder counts until it is gone, so that the next sweep tries again. The trash gets no
 * directory, so it does not retry too. */
static void sweep_folder(struct sweep *sweep, const char *name)
{
    enum set_aside_kind kind;
    char path[PATH_MAX];
    int64_t time_ms;
    int64_t bytes;

    if (!text_ends_with(name, NAME_SUFFIX) ||
        snprintf(path, sizeof path, "%s/%s", log_dir_path(sweep->dir), name) >= (int)sizeof path)
        return;
    bytes = folder_bytes(path);
    if (!set_aside_parse_name(name, &kind, &time_ms)) {
        count_stray_folder(sweep, name, bytes);
        return;
    }
    sweep->bytes[kind] += bytes;
    if (!folder_has_expired(sweep, kind, time_ms) || trash_add(sweep->trash, NULL, path, 0) != PST_OK)
        return;
    if (kind == SET_ASIDE_COMMITTED)
        LOG_WARN("log.set_aside.expired", "path=%s bytes=%" PRId64, path, bytes);
}

void set_aside_sweep(struct log_dir *dir, struct trash *trash, int64_t retention_ms, int64_t now_ms)
{
    struct sweep sweep = {.dir = dir, .trash = trash, .retention_ms = retention_ms, .now_ms = now_ms};
    struct set_aside_totals *totals = log_dir_set_aside(dir);
    int64_t before[SET_ASIDE_KIND_COUNT];
    const struct dirent *entry;
    DIR *listing;

    for (int kind = 0; kind < SET_ASIDE_KIND_COUNT; kind++)
        before[kind] = totals->bytes[kind];
    listing = log_dir_is_offline(dir) ? NULL : opendir(log_dir_path(dir));
    if (listing == NULL)
        return;
    while ((entry = readdir(listing)) != NULL)
        sweep_folder(&sweep, entry->d_name);
    closedir(listing);
    pthread_mutex_lock(&strays_lock);
    totals->strays = sweep.strays;
    pthread_mutex_unlock(&strays_lock);
    /* A folder that was announced meanwhile stays in the total, even if the listing has missed it. */
    for (int kind = 0; kind < SET_ASIDE_KIND_COUNT; kind++)
        totals->bytes[kind] += sweep.bytes[kind] - before[kind];
}
