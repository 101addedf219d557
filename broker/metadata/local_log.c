#include "broker/metadata/local_log.h"

#include "broker/log/files/epoch_cache.h"
#include "broker/log/files/partition_metadata.h"
#include "broker/metadata/image/snapshot_file.h"
#include "broker/metadata/image/synced_end.h"
#include "common/os/logger.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEGMENT_SUFFIX         ".log"
#define OFFSET_DIGITS          20u
#define NAME_MAX_BYTES         64u
#define FILE_BYTES_MAX         (2147483647u) /* Kafka's largest segment */
#define FILES_MAX              10000u        /* segments and snapshots; Kafka keeps a few */
#define QUORUM_STATE_FILE      "quorum-state"
#define QUORUM_STATE_BYTES_MAX (1u << 20)
#define MODE_DIR               0755
#define MODE_FILE              0644

struct local_log {
    const struct file_ops *files;
    char *dir;
    int fd; /* the active segment */
    int64_t segment_base;
    int64_t segment_bytes;
    int64_t segment_end; /* while loading: the segment's last offset + 1 */
    int64_t end_offset;
    int64_t grown_bytes;
    int32_t epoch;
    _Atomic bool offline;
    struct epoch_cache *epochs;
};

struct log_file_list {
    int64_t *segments; /* base offsets, ascending */
    unsigned segment_count;
    struct snapshot_id snapshot; /* the newest */
};

static char *metadata_file_path(const struct local_log *log, const char *name)
{
    size_t room = strlen(log->dir) + strlen(name) + 2;
    char *path = malloc(room);

    if (path != NULL)
        snprintf(path, room, "%s/%s", log->dir, name);
    return path;
}

static void segment_name(int64_t offset, char to[NAME_MAX_BYTES])
{
    snprintf(to, NAME_MAX_BYTES, "%020lld" SEGMENT_SUFFIX, (long long)offset);
}

/* ---- listing the directory ---- */

static bool parse_segment(const char *name, int64_t *ret)
{
    return strlen(name) == OFFSET_DIGITS + strlen(SEGMENT_SUFFIX) &&
           strcmp(name + OFFSET_DIGITS, SEGMENT_SUFFIX) == 0 &&
           str_parse_i64(str_of_bytes(name, OFFSET_DIGITS), ret) && *ret >= 0;
}

static int compare_segments(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static enum pst_status list_files(const char *dir, struct log_file_list *ret)
{
    struct log_file_list listing = {.snapshot.offset = -1};
    enum pst_status status = PST_OK;
    struct dirent *entry;
    DIR *handle = opendir(dir);

    if (handle == NULL)
        return pst_status_of_errno(errno);
    listing.segments = calloc(FILES_MAX, sizeof *listing.segments);
    if (listing.segments == NULL)
        status = PST_NOMEM;
    while (status == PST_OK && (entry = readdir(handle)) != NULL) {
        struct snapshot_id snapshot;
        int64_t segment;

        if (snapshot_file_parse(entry->d_name, &snapshot)) {
            if (snapshot_is_newer(snapshot, listing.snapshot))
                listing.snapshot = snapshot;
        } else if (parse_segment(entry->d_name, &segment)) {
            if (listing.segment_count == FILES_MAX)
                status = PST_FULL;
            else
                listing.segments[listing.segment_count++] = segment;
        }
    }
    closedir(handle);
    if (status != PST_OK) {
        free(listing.segments);
        return status;
    }
    qsort(listing.segments, listing.segment_count, sizeof *listing.segments, compare_segments);
    *ret = listing;
    return PST_OK;
}

static bool has_segment_bytes(const char *dir, const struct log_file_list *listing)
{
    for (unsigned i = 0; i < listing->segment_count; i++) {
        char name[NAME_MAX_BYTES];
        char path[PATH_MAX];
        struct stat info;

        segment_name(listing->segments[i], name);
        snprintf(path, sizeof path, "%s/%s", dir, name);
        if (stat(path, &info) != 0 || info.st_size > 0)
            return true;
    }
    return false;
}

bool local_log_is_empty(const char *dir_path)
{
    struct log_file_list listing = {0};
    bool is_empty = list_files(dir_path, &listing) == PST_OK && listing.snapshot.offset <= 0 &&
                    !has_segment_bytes(dir_path, &listing);

    free(listing.segments);
    return is_empty;
}

/* ---- reading ---- */

struct log_load {
    struct local_log *log;
    metadata_batch_reader reader;
    void *arg;
    char *reason;
    struct synced_end synced;
};

/* Returns how many bytes of the segment are known to be synced. The record of an earlier epoch proves
 * nothing: the start after it may have found a shorter file, and appended to that. */
static size_t synced_bytes_of(const struct log_load *load, int64_t base_offset)
{
    if (load->synced.segment_base != base_offset || load->synced.epoch != load->log->epoch)
        return 0;
    return (size_t)load->synced.segment_bytes;
}

static enum pst_status refuse_damaged_segment(const struct log_load *load, const char *path, size_t position)
{
    snprintf(load->reason, METADATA_REASON_MAX,
             "%s: damaged at byte %zu, in changes that were acknowledged. Restore a backup, or give up the "
             "changes from that byte on; see the guide recovery.md",
             path, position);
    return PST_CORRUPT;
}

static enum pst_status refuse_lost_segment(const struct log_load *load)
{
    char name[NAME_MAX_BYTES];

    segment_name(load->synced.segment_base, name);
    snprintf(load->reason, METADATA_REASON_MAX,
             "%s is missing or empty, but it had %lld bytes of topics, settings, users and ACLs. Restore a "
             "backup; see the guide recovery.md",
             name, (long long)load->synced.segment_bytes);
    return PST_CORRUPT;
}

/* Returns true if the rest of the file is one unfinished append, and false if it is damage followed by
 * synced batches. */
static bool tail_is_torn(const char *at, size_t left)
{
    struct record_batch_info info;
    uint32_t size;

    if (record_batch_size(at, left, &size) == PST_OK && size < left &&
        metadata_batch_is_intact(at + size, left - size, &info))
        return false;
    return true;
}

/* Reads all batches. *ret_intact_bytes is the end of the last intact batch, where a torn tail may begin. */
static enum pst_status read_segment(const struct log_load *load, const char *path, int64_t base_offset,
                                    const char *bytes, size_t length, size_t *ret_intact_bytes)
{
    struct local_log *log = load->log;
    enum pst_status status = PST_OK;
    size_t at = 0;

    log->segment_end = base_offset;
    while (at < length && status == PST_OK) {
        struct record_batch_info info;
        bool changed;

        if (!metadata_batch_is_intact(bytes + at, length - at, &info)) {
            size_t synced_bytes = synced_bytes_of(load, base_offset);
            /* A shorter file may be a copy that was made during an append. */
            bool was_synced = at < synced_bytes && synced_bytes <= length;

            if (!was_synced && tail_is_torn(bytes + at, length - at))
                break;
            return refuse_damaged_segment(load, path, at);
        }
        if (info.last_offset >= log->end_offset) {
            if (info.base_offset != log->end_offset) {
                snprintf(load->reason, METADATA_REASON_MAX, "%s: offset %lld at byte %zu, expected %lld",
                         path, (long long)info.base_offset, at, (long long)log->end_offset);
                return PST_CORRUPT;
            }
            status = load->reader(load->arg, bytes + at, &info, false, load->reason);
            log->end_offset = info.last_offset + 1;
        }
        log->segment_end = info.last_offset + 1;
        log->grown_bytes += info.size_bytes;
        if (status == PST_OK && info.leader_epoch > epoch_cache_latest(log->epochs))
            status = epoch_cache_assign(log->epochs, info.leader_epoch, info.base_offset, &changed);
        if (info.leader_epoch > log->epoch)
            log->epoch = info.leader_epoch;
        at += info.size_bytes;
    }
    *ret_intact_bytes = at;
    return status;
}

static enum pst_status truncate_metadata_tail(struct local_log *log, int fd, const char *path,
                                              size_t intact_bytes, size_t length)
{
    if (intact_bytes == length)
        return PST_OK;
    LOG_WARN("metadata.tail.cut", "file=%s bytes=%zu reason=\"unfinished append\"", path,
             length - intact_bytes);
    if (log->files->ftruncate(fd, (off_t)intact_bytes) != 0 || log->files->fsync(fd) != 0)
        return pst_status_of_errno(errno);
    return PST_OK;
}

static enum pst_status load_segment(const struct log_load *load, int64_t base_offset, bool last)
{
    struct local_log *log = load->log;
    char name[NAME_MAX_BYTES];
    char *path;
    char *bytes = NULL;
    size_t length, intact_bytes;
    int fd = -1;
    enum pst_status status = PST_NOMEM;

    segment_name(base_offset, name);
    path = metadata_file_path(log, name);
    if (path == NULL)
        goto end;
    status = file_read_all(path, FILE_BYTES_MAX, &bytes, &length);
    if (status == PST_OK)
        status = read_segment(load, path, base_offset, bytes, length, &intact_bytes);
    if (status != PST_OK)
        goto end;
    if (!last) {
        if (intact_bytes < length)
            status = refuse_damaged_segment(load, path, intact_bytes);
        goto end;
    }
    if (length < synced_bytes_of(load, base_offset))
        LOG_WARN("metadata.end.missing",
                 "file=%s bytes=%zu effect=\"the last changes of topics, settings, users and ACLs are lost\"",
                 path, synced_bytes_of(load, base_offset) - intact_bytes);
    fd = log->files->open(path, O_RDWR, 0);
    status =
        fd < 0 ? pst_status_of_errno(errno) : truncate_metadata_tail(log, fd, path, intact_bytes, length);
    if (status != PST_OK)
        goto end;
    log->fd = fd;
    log->segment_base = base_offset;
    log->segment_bytes = (int64_t)intact_bytes;
    fd = -1;

end:
    if (status != PST_OK && load->reason[0] == '\0')
        snprintf(load->reason, METADATA_REASON_MAX, "%s: %s", name, pst_status_text(status));
    if (fd >= 0)
        log->files->close(fd);
    free(bytes);
    free(path);
    return status;
}

/* Creates an empty segment at the log end offset and makes it the active one. */
static enum pst_status new_segment(struct local_log *log)
{
    char name[NAME_MAX_BYTES];
    char *path;
    int fd;
    enum pst_status status = PST_OK;

    segment_name(log->end_offset, name);
    path = metadata_file_path(log, name);
    if (path == NULL)
        return PST_NOMEM;
    fd = log->files->open(path, O_RDWR | O_CREAT, MODE_FILE);
    if (fd < 0)
        status = pst_status_of_errno(errno);
    else
        status = file_sync_dir(log->files, log->dir);
    free(path);
    if (status != PST_OK) {
        if (fd >= 0)
            log->files->close(fd);
        return status;
    }
    if (log->fd >= 0)
        log->files->close(log->fd);
    log->fd = fd;
    log->segment_base = log->end_offset;
    log->segment_bytes = 0;
    return PST_OK;
}

/* Returns the number that follows "name": in a JSON string, or -1 if there is none. */
static int64_t json_number(const char *text, const char *name)
{
    char pattern[64];
    const char *at;

    snprintf(pattern, sizeof pattern, "\"%s\":", name);
    at = strstr(text, pattern);
    return at == NULL ? -1 : strtoll(at + strlen(pattern), NULL, 10);
}

static enum pst_status load_quorum_state(struct local_log *log)
{
    char *path = metadata_file_path(log, QUORUM_STATE_FILE);
    char *text;
    size_t length;
    enum pst_status status;

    if (path == NULL)
        return PST_NOMEM;
    status = file_read_all(path, QUORUM_STATE_BYTES_MAX, &text, &length);
    free(path);
    if (status == PST_NOT_FOUND)
        return PST_OK;
    if (status != PST_OK)
        return status;
    if (json_number(text, "leaderEpoch") > log->epoch && json_number(text, "leaderEpoch") < INT32_MAX)
        log->epoch = (int32_t)json_number(text, "leaderEpoch");
    free(text);
    return PST_OK;
}

int64_t local_log_last_leader(const char *dir_path)
{
    char *path;
    char *text;
    size_t length;
    int64_t leader = -1;

    if (asprintf(&path, "%s/" QUORUM_STATE_FILE, dir_path) < 0)
        return -1;
    if (file_read_all(path, QUORUM_STATE_BYTES_MAX, &text, &length) == PST_OK) {
        leader = json_number(text, "leaderId");
        free(text);
    }
    free(path);
    return leader;
}

static enum pst_status load_all(const struct log_load *load)
{
    struct local_log *log = load->log;
    struct log_file_list listing = {.snapshot.offset = -1};
    enum pst_status status = list_files(log->dir, &listing);

    if (status != PST_OK)
        return status;
    if (listing.snapshot.offset >= 0) {
        status = snapshot_file_read(log->dir, listing.snapshot, load->reader, load->arg, load->reason);
        log->end_offset = listing.snapshot.offset;
        log->epoch = listing.snapshot.epoch;
    }
    if (status == PST_OK)
        status = load_quorum_state(log);
    if (status == PST_OK && load->synced.segment_base >= log->end_offset &&
        !has_segment_bytes(log->dir, &listing))
        status = refuse_lost_segment(load);
    for (unsigned i = 0; i < listing.segment_count && status == PST_OK; i++)
        status = load_segment(load, listing.segments[i], i + 1 == listing.segment_count);
    free(listing.segments);
    /* If there is no segment, or the snapshot ends after the last one, begin a segment at the snapshot's
     * end, because a segment must not have gaps. */
    if (status == PST_OK && (log->fd < 0 || log->segment_end < log->end_offset))
        status = new_segment(log);
    return status;
}

enum pst_status local_log_open(const struct file_ops *files, const char *dir_path,
                               metadata_batch_reader reader, void *arg, struct local_log **ret, char *reason)
{
    static const struct uuid topic_id = {.bytes[15] = 1}; /* Uuid.METADATA_TOPIC_ID */
    struct local_log *log = calloc(1, sizeof *log);
    struct log_load load = {log, reader, arg, reason, synced_end_load(dir_path)};
    enum pst_status status = PST_NOMEM;
    const char *why;
    struct uuid found;

    reason[0] = '\0';
    if (log == NULL)
        return PST_NOMEM;
    log->files = files;
    log->fd = -1;
    log->dir = str_dup(str_of(dir_path));
    log->epochs = epoch_cache_new();
    if (log->dir == NULL || log->epochs == NULL)
        goto fail;
    if (files->mkdir(dir_path, MODE_DIR) != 0 && errno != EEXIST) {
        status = pst_status_of_errno(errno);
        goto fail;
    }
    status = partition_metadata_load(dir_path, &found, &why);
    if (status == PST_NOT_FOUND)
        status = partition_metadata_save(files, dir_path, &topic_id);
    if (status == PST_OK)
        status = load_all(&load);
    if (status != PST_OK)
        goto fail;
    *ret = log;
    return PST_OK;

fail:
    if (reason[0] == '\0')
        snprintf(reason, METADATA_REASON_MAX, "%s: %s", dir_path, pst_status_text(status));
    local_log_close(log);
    return status;
}

void local_log_close(struct local_log *log)
{
    if (log == NULL)
        return;
    if (log->fd >= 0)
        log->files->close(log->fd);
    epoch_cache_free(log->epochs);
    free(log->dir);
    free(log);
}

int64_t local_log_end(const struct local_log *log)
{
    return log->end_offset;
}

int32_t local_log_epoch(const struct local_log *log)
{
    return log->epoch;
}

int64_t local_log_grown(const struct local_log *log)
{
    return log->grown_bytes;
}

bool local_log_is_offline(const struct local_log *log)
{
    return log->offline;
}

/* ---- writing ---- */

static enum pst_status go_offline(struct local_log *log, enum pst_status status)
{
    log->offline = true;
    LOG_ERROR("metadata.offline", "dir=%s reason=\"%s\"", log->dir, pst_status_text(status));
    return status;
}

enum pst_status local_log_begin_epoch(struct local_log *log, int32_t epoch, int32_t node_id,
                                      int16_t kraft_version)
{
    char text[512];
    char *path = metadata_file_path(log, QUORUM_STATE_FILE);
    enum pst_status status;
    bool changed;

    if (path == NULL)
        return PST_NOMEM;
    if (kraft_version == 0)
        snprintf(text, sizeof text,
                 "{\"clusterId\":\"\",\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":-1,\"appliedOffset\":0,"
                 "\"currentVoters\":[{\"voterId\":%d}],\"data_version\":0}",
                 node_id, epoch, node_id);
    else
        snprintf(text, sizeof text,
                 "{\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":-1,"
                 "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}",
                 node_id, epoch);
    status = file_replace(log->files, path, str_of(text));
    free(path);
    if (status == PST_OK)
        status = epoch_cache_assign(log->epochs, epoch, log->end_offset, &changed);
    if (status == PST_OK)
        status = epoch_cache_save(log->epochs, log->files, log->dir);
    if (status == PST_OK)
        log->epoch = epoch;
    return status;
}

enum pst_status local_log_append(struct local_log *log, struct str batches, int64_t end_offset)
{
    enum pst_status status;

    if (log->offline)
        return PST_OFFLINE;
    status = file_write_all(log->files, log->fd, batches.at, batches.length, log->segment_bytes);
    if (status == PST_NOSPACE) {
        /* remove the partial batch, which a restart would treat as a torn tail */
        if (log->files->ftruncate(log->fd, log->segment_bytes) != 0)
            return go_offline(log, PST_IO);
        return PST_NOSPACE;
    }
    if (status != PST_OK)
        return go_offline(log, status);
    if (log->files->fdatasync(log->fd) != 0)
        return go_offline(log, PST_IO);
    log->segment_bytes += (int64_t)batches.length;
    log->grown_bytes += (int64_t)batches.length;
    log->end_offset = end_offset;
    synced_end_save(log->files, log->dir,
                    (struct synced_end){log->segment_base, log->segment_bytes, log->epoch});
    return PST_OK;
}

enum pst_status local_log_put_snapshot(struct local_log *log, int32_t epoch, struct str content)
{
    struct snapshot_id id = {log->end_offset, epoch};
    enum pst_status status;

    if (log->offline)
        return PST_OFFLINE;
    status = snapshot_file_put(log->files, log->dir, id, content, true);
    if (status == PST_OK && log->segment_base < log->end_offset)
        status = new_segment(log);
    if (status != PST_OK)
        return status;
    log->grown_bytes = 0;
    snapshot_file_drop_older(log->files, log->dir, log->end_offset);
    if (epoch_cache_truncate_from_start(log->epochs, log->end_offset))
        status = epoch_cache_save(log->epochs, log->files, log->dir);
    return status;
}
