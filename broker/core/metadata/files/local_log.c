#include "broker/core/metadata/files/local_log.h"

#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/lost_writes.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/files/names.h"
#include "broker/core/metadata/image/synced_end.h"
#include "common/crc32c.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "common/os/parallel.h"
#include "common/os/reserve.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define LOCAL_AHEAD_BYTES (INT64_C(128) << 10)
#define LOCAL_PATH_BYTES  (PATH_MAX + NAME_MAX + 2)
#define MODE_DIR          0755
#define MODE_FILE         0644

/* The active segment, or the second copy. */
struct appended_file {
    char path[LOCAL_PATH_BYTES];
    int fd; /* -1: none */
    int64_t bytes;
    bool is_synced;   /* the last sync has succeeded */
    struct stat seen; /* after the last write */
};

struct local_log {
    struct local_log_settings settings;
    const struct file_ops *files;
    char folder[PATH_MAX];
    struct stat home; /* the data directory */
    struct reserve reserve;
    struct appended_file segment;
    struct appended_file copy;
    uint64_t sealed_stamp; /* of the other files that a start needs */
    int64_t segment_base;
    int64_t end_offset;
    int64_t grown_bytes;
    int32_t epoch;
    _Atomic bool offline;
    struct epoch_cache *epochs;
};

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

static enum pst_status go_offline(struct local_log *log, enum pst_status status)
{
    log->offline = true;
    LOG_ERROR("metadata.offline", "dir=%s reason=\"%s\" help=\"repair the disk and restart the broker\"",
              log->folder, pst_status_text(status));
    return status;
}

/* ---- watching ---- */

static uint32_t stamp_of_stat(const struct stat *info)
{
    const int64_t fields[] = {(int64_t)info->st_ino, info->st_size, info->st_mtim.tv_sec,
                              info->st_mtim.tv_nsec};

    return crc32c(0, fields, sizeof fields);
}

static uint64_t stamp_sealed_files(const struct local_log *log)
{
    DIR *listing = opendir(log->folder);
    const struct dirent *entry;
    uint64_t stamp = 1;

    if (listing == NULL) /* a lack of descriptors is no damage */
        return errno == ENOENT ? 1 : log->sealed_stamp;
    while ((entry = readdir(listing)) != NULL) {
        struct snapshot_id id;
        struct stat info;

        if ((snapshot_file_parse(entry->d_name, &id) || strcmp(entry->d_name, QUORUM_STATE_FILE) == 0 ||
             (local_segment_parse(entry->d_name, &id.offset) && id.offset != log->segment_base)) &&
            fstatat(dirfd(listing), entry->d_name, &info, 0) == 0)
            stamp += stamp_of_stat(&info);
    }
    closedir(listing);
    return stamp;
}

static bool is_as_written(const struct appended_file *file)
{
    struct stat now;

    return file->fd >= 0 && stat(file->path, &now) == 0 && now.st_size == file->bytes &&
           stamp_of_stat(&now) == stamp_of_stat(&file->seen);
}

bool local_log_is_intact(const struct local_log *log)
{
    return is_as_written(&log->segment) && stamp_sealed_files(log) == log->sealed_stamp;
}

bool local_log_has_copy(const struct local_log *log)
{
    return is_as_written(&log->copy);
}

/* If the data directory was moved or unmounted, its path may now name another broker's files. */
static enum pst_status check_local_home(const struct local_log *log)
{
    struct stat now;

    if (log->offline)
        return PST_OFFLINE;
    return stat(log->settings.dir, &now) == 0 && now.st_dev == log->home.st_dev &&
                   now.st_ino == log->home.st_ino
               ? PST_OK
               : PST_NOT_FOUND;
}

/* Another program could take released space first, but not these blocks. */
static void allocate_ahead_of_appends(const struct local_log *log, struct appended_file *file)
{
    if ((int64_t)file->seen.st_blocks * 512 >= file->bytes + LOCAL_AHEAD_BYTES / 2 || !is_as_written(file))
        return;
    (void)log->files->fallocate(file->fd, FALLOC_FL_KEEP_SIZE, file->bytes, LOCAL_AHEAD_BYTES);
    (void)fstat(file->fd, &file->seen);
}

void local_log_keep_space(struct local_log *log)
{
    allocate_ahead_of_appends(log, &log->segment);
    allocate_ahead_of_appends(log, &log->copy);
    reserve_refill(&log->reserve, 0);
}

/* ---- appending ---- */

static void close_appended(const struct local_log *log, struct appended_file *file)
{
    if (file->fd >= 0)
        log->files->close(file->fd);
    file->fd = -1;
}

static enum pst_status open_appended(const struct local_log *log, struct appended_file *file, int flags,
                                     int64_t bytes)
{
    file->fd = log->files->open(file->path, O_RDWR | flags, MODE_FILE);
    file->bytes = bytes;
    return file->fd < 0 || fstat(file->fd, &file->seen) != 0 ? pst_status_of_errno(errno) : PST_OK;
}

static enum pst_status write_appended(const struct local_log *log, struct appended_file *file,
                                      struct str batches)
{
    enum pst_status status;

    reserve_enter(&log->reserve, RESERVE_FOR_CLEANUP);
    status = file_write_all(log->files, file->fd, batches.at, batches.length, file->bytes);
    reserve_leave();
    /* remove the partial batch, which a restart would treat as a torn tail */
    if (status == PST_NOSPACE && log->files->ftruncate(file->fd, file->bytes) != 0)
        return PST_IO;
    if (status == PST_OK)
        file->bytes += (int64_t)batches.length;
    (void)fstat(file->fd, &file->seen);
    return status;
}

/* Step 0 is for the segment, and step 1 for the copy. */
static void sync_appended(void *arg, unsigned step)
{
    struct local_log *log = arg;
    struct appended_file *file = step == 0 ? &log->segment : &log->copy;

    file->is_synced = log->files->fdatasync(file->fd) == 0;
    (void)fstat(file->fd, &file->seen);
}

/* A copy that lacks an acknowledged change would pass for a complete one. */
static void drop_local_copy(struct local_log *log)
{
    close_appended(log, &log->copy);
    if (log->files->unlink(log->copy.path) == 0 ? file_sync_dir(log->files, log->settings.dir) != PST_OK
                                                : errno != ENOENT)
        (void)go_offline(log, PST_IO);
}

enum pst_status local_log_append(struct local_log *log, struct str batches, int64_t end_offset)
{
    enum pst_status status;
    bool is_copied;

    if (log->offline)
        return PST_OFFLINE;
    status = write_appended(log, &log->segment, batches);
    if (status != PST_OK)
        return status == PST_NOSPACE ? status : go_offline(log, status);
    is_copied = is_as_written(&log->copy) && write_appended(log, &log->copy, batches) == PST_OK;
    parallel_run(log->settings.syncers, is_copied ? 2 : 1, sync_appended, log);
    if (!log->segment.is_synced)
        return go_offline(log, PST_IO);
    if (log->copy.fd >= 0 && !(is_copied && log->copy.is_synced))
        drop_local_copy(log);
    log->grown_bytes += (int64_t)batches.length;
    log->end_offset = end_offset;
    synced_end_save(log->files, log->folder,
                    (struct synced_end){.segment_base = log->segment_base,
                                        .segment_bytes = log->segment.bytes,
                                        .epoch = log->epoch});
    return log->offline ? PST_IO : PST_OK;
}

/* ---- epochs and snapshots ---- */

static enum pst_status save_quorum_state(const struct local_log *log, int32_t epoch)
{
    int32_t node_id = log->settings.node_id;
    char text[512];

    if (log->settings.kraft_version == 0)
        snprintf(text, sizeof text,
                 "{\"clusterId\":\"\",\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":-1,\"appliedOffset\":0,"
                 "\"currentVoters\":[{\"voterId\":%d}],\"data_version\":0}",
                 node_id, epoch, node_id);
    else
        snprintf(text, sizeof text,
                 "{\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":-1,"
                 "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}",
                 node_id, epoch);
    return text_file_force(log->files, log->folder, QUORUM_STATE_FILE, str_of(text));
}

/* On a full disk the files are overwritten in place, because another program could take what the reserve
 * releases at each start. A torn file does no harm: the log has the epochs too, and the next start writes
 * both files again. */
static enum pst_status save_epoch_files(const struct local_log *log, int32_t epoch)
{
    enum pst_status status;
    struct buf text;

    epoch_cache_encode(log->epochs, &text);
    status = text.status == PST_OK ? save_quorum_state(log, epoch) : text.status;
    if (status == PST_OK)
        status = text_file_force(log->files, log->folder, EPOCH_CACHE_FILE, buf_view(&text));
    buf_free(&text);
    return status;
}

enum pst_status local_log_begin_epoch(struct local_log *log, int32_t epoch)
{
    bool changed;
    enum pst_status status = epoch_cache_assign(log->epochs, epoch, log->end_offset, &changed);

    if (status != PST_OK)
        return status;
    status = save_epoch_files(log, epoch);
    if (status == PST_NOSPACE) {
        reserve_enter(&log->reserve, RESERVE_FOR_CLEANUP);
        status = save_epoch_files(log, epoch);
        reserve_leave();
    }
    if (status == PST_OK)
        log->epoch = epoch;
    log->sealed_stamp = stamp_sealed_files(log);
    return status;
}

static enum pst_status make_metadata_folder(const struct local_log *log)
{
    static const struct uuid topic_id = {.bytes[15] = 1}; /* Uuid.METADATA_TOPIC_ID */
    enum pst_status status = PST_OK;
    struct uuid found;
    const char *why;

    if (log->files->mkdir(log->folder, MODE_DIR) == 0)
        status = file_sync_dir(log->files, log->settings.dir);
    else if (errno != EEXIST)
        status = pst_status_of_errno(errno);
    if (status == PST_OK && partition_metadata_load(log->folder, &found, &why) != PST_OK)
        status = partition_metadata_save(log->files, log->folder, &topic_id);
    return status;
}

/* Creates an empty segment at the log end offset and makes it the active one. */
static enum pst_status new_segment(struct local_log *log)
{
    struct appended_file segment;
    enum pst_status status;

    snprintf(segment.path, sizeof segment.path, "%s/" LOCAL_SEGMENT_FORMAT, log->folder,
             (long long)log->end_offset);
    if (stat(segment.path, &segment.seen) == 0 && segment.seen.st_size > 0 &&
        log->files->unlink(segment.path) != 0)
        return pst_status_of_errno(errno);
    status = open_appended(log, &segment, O_CREAT, 0);
    if (status == PST_OK)
        status = file_sync_dir(log->files, log->folder);
    close_appended(log, status == PST_OK ? &log->segment : &segment);
    if (status != PST_OK)
        return status;
    log->segment = segment;
    log->segment_base = log->end_offset;
    return PST_OK;
}

enum pst_status local_log_put_copy(struct local_log *log, struct str content)
{
    struct local_copy copy = {.id = {log->end_offset, log->epoch},
                              .position = {.base = log->segment_base, .bytes = log->segment.bytes},
                              .snapshot = content,
                              .batches = STR_LITERAL("")};
    enum pst_status status = check_local_home(log);
    struct buf file;

    if (status != PST_OK)
        return status;
    close_appended(log, &log->copy);
    buf_init(&file, INT32_MAX);
    local_copy_encode(&copy, log->settings.cluster_id, &file);
    status = file.status == PST_OK ? file_replace(log->files, log->copy.path, buf_view(&file)) : file.status;
    if (status == PST_OK)
        status = open_appended(log, &log->copy, 0, (int64_t)file.length);
    if (status != PST_OK)
        drop_local_copy(log);
    buf_free(&file);
    return status;
}

enum pst_status local_log_put_copy_at_start(struct local_log *log, struct str content)
{
    enum pst_status status;

    reserve_enter(&log->reserve, RESERVE_FOR_PREPARATION);
    status = local_log_put_copy(log, content);
    reserve_leave();
    return status;
}

static enum pst_status write_snapshot_files(struct local_log *log, struct str content, bool is_repair)
{
    struct snapshot_id id = {log->end_offset, log->epoch};
    enum pst_status status = is_repair ? make_metadata_folder(log) : PST_OK;

    if (status == PST_OK)
        status = snapshot_file_put(log->files, log->folder, id, content, true);
    if (status == PST_OK)
        status = new_segment(log);
    if (status == PST_OK && is_repair)
        status = save_quorum_state(log, log->epoch);
    return status;
}

enum pst_status local_log_put_snapshot(struct local_log *log, struct str content)
{
    bool is_repair = !local_log_is_intact(log);
    enum pst_status status = check_local_home(log);

    if (status != PST_OK)
        return status;
    reserve_enter(is_repair ? &log->reserve : NULL, RESERVE_FOR_CLEANUP);
    status = write_snapshot_files(log, content, is_repair);
    reserve_leave();
    if (status != PST_OK)
        return status;
    log->grown_bytes = 0;
    snapshot_file_drop_older(log->files, log->folder, log->end_offset);
    log->sealed_stamp = stamp_sealed_files(log);
    if (local_log_put_copy(log, content) != PST_OK && log->offline) /* otherwise the watch tries again */
        return PST_IO;
    if (epoch_cache_truncate_from_start(log->epochs, log->end_offset) || is_repair)
        status = epoch_cache_save(log->epochs, log->files, log->folder);
    return status;
}

/* ---- opening ---- */

static enum pst_status keep_metadata_file(const struct local_log *log, const char *dir, const char *name,
                                          const char *aside)
{
    char from[LOCAL_PATH_BYTES], to[LOCAL_PATH_BYTES];
    enum pst_status status;
    size_t length;
    char *bytes;

    snprintf(from, sizeof from, "%s/%s", dir, name);
    snprintf(to, sizeof to, "%s/%s", aside, name);
    if (log->files->link != NULL && log->files->link(from, to) == 0)
        return PST_OK;
    status = file_read_all(from, INT32_MAX, &bytes, &length);
    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    status = file_replace(log->files, to, str_of_bytes(bytes, length));
    free(bytes);
    return status;
}

/* The files also stay in place until a snapshot replaces them, so that a crash loses nothing. */
static enum pst_status set_metadata_aside(const struct local_log *log, const char *aside)
{
    const struct dirent *entry;
    enum pst_status status;
    DIR *listing;

    if ((log->files->mkdir(aside, MODE_DIR) != 0 && errno != EEXIST) ||
        (listing = opendir(log->folder)) == NULL)
        return pst_status_of_errno(errno);
    status = keep_metadata_file(log, log->settings.dir, METADATA_COPY_FILE, aside);
    while (status == PST_OK && (entry = readdir(listing)) != NULL) {
        struct snapshot_id id;

        if (snapshot_file_parse(entry->d_name, &id) || local_segment_parse(entry->d_name, &id.offset))
            status = keep_metadata_file(log, log->folder, entry->d_name, aside);
    }
    closedir(listing);
    if (status == PST_OK)
        status = file_sync_dir(log->files, aside);
    return status == PST_OK ? file_sync_dir(log->files, log->settings.dir) : status;
}

/* After a repair without a loss, the old files expire by themselves. */
static enum pst_status begin_metadata_repair(struct local_log *log, bool has_loss)
{
    char *aside = has_loss
                      ? log_dir_unique_path(log->folder, "-stray")
                      : set_aside_path(log->folder, SET_ASIDE_UNCERTAIN, clock_wall_ms(log->settings.clock));
    enum pst_status status;

    if (aside == NULL)
        return PST_NOMEM;
    status = set_metadata_aside(log, aside);
    if (status == PST_OK)
        status = new_segment(log);
    free(aside);
    return status;
}

/* The batch must be durable here before the copy that has it is replaced. */
static enum pst_status complete_last_append(struct local_log *log, struct str batch)
{
    struct appended_file *segment = &log->segment;
    enum pst_status status = file_write_all(log->files, segment->fd, batch.at, batch.length, segment->bytes);

    if (status != PST_OK)
        return status;
    segment->bytes += (int64_t)batch.length;
    sync_appended(log, 0);
    return segment->is_synced ? PST_OK : PST_IO;
}

static enum pst_status continue_metadata_log(struct local_log *log, const struct local_scan *scan)
{
    const struct local_source *found = &scan->sources[LOCAL_FOLDER];
    struct appended_file *segment = &log->segment;
    enum pst_status status = PST_OK;
    bool changed;

    for (size_t i = 0; i < found->count && status == PST_OK; i++) {
        const struct local_batch *batch = &found->batches[i];

        log->grown_bytes += (int64_t)batch->bytes.length;
        if (batch->epoch > epoch_cache_latest(log->epochs))
            status = epoch_cache_assign(log->epochs, batch->epoch, batch->offset, &changed);
    }
    if (status != PST_OK)
        return status;
    if (!found->has_tail || found->tail_offset < log->end_offset) /* a segment must not have gaps */
        return new_segment(log);
    log->segment_base = found->tail.base;
    snprintf(segment->path, sizeof segment->path, "%s/" LOCAL_SEGMENT_FORMAT, log->folder,
             (long long)log->segment_base);
    status = lost_writes_repeat(log->files, segment->path, 0); /* the last append may have failed */
    if (status == PST_OK)
        status = open_appended(log, segment, 0, found->tail.bytes);
    if (status == PST_OK && found->torn_bytes > 0) {
        LOG_WARN("metadata.tail.cut", "file=%s bytes=%lld reason=\"unfinished append\"", segment->path,
                 (long long)found->torn_bytes);
        if (log->files->ftruncate(segment->fd, segment->bytes) != 0 || log->files->fsync(segment->fd) != 0)
            status = pst_status_of_errno(errno);
    }
    if (status == PST_OK && found->unwritten.length > 0)
        status = complete_last_append(log, found->unwritten);
    if (scan->is_copy_current &&
        open_appended(log, &log->copy, 0, scan->sources[LOCAL_COPY].file_bytes) != PST_OK)
        close_appended(log, &log->copy);
    return status;
}

/* Releases up to 0.6.0 keep a reserve in the metadata's folder. XFS frees the blocks of an unlinked file only
 * later, and this start may need them. */
static void remove_former_reserve(const struct local_log *log)
{
    char path[LOCAL_PATH_BYTES];
    struct stat info;
    int fd;

    snprintf(path, sizeof path, "%s/reserve", log->folder);
    if (stat(path, &info) != 0 || (fd = log->files->open(path, O_WRONLY | O_TRUNC, 0)) < 0)
        return;
    log->files->close(fd);
    (void)log->files->unlink(path);
}

enum pst_status local_log_open(const struct local_log_settings *settings, const struct local_scan *scan,
                               struct local_log **ret)
{
    struct local_log *log = calloc(1, sizeof *log);
    enum pst_status status;

    if (log == NULL)
        return PST_NOMEM;
    log->settings = *settings;
    log->files = settings->files;
    log->reserve = (struct reserve){
        .files = log->files, .dir = settings->dir, .event = "metadata.reserve", DATA_DIR_RESERVE};
    log->segment.fd = log->copy.fd = -1;
    log->end_offset = scan->end_offset;
    log->epoch = scan->epoch;
    log->epochs = epoch_cache_new();
    snprintf(log->folder, sizeof log->folder, "%s/" METADATA_DIR_NAME, settings->dir);
    snprintf(log->copy.path, sizeof log->copy.path, "%s/" METADATA_COPY_FILE, settings->dir);
    remove_former_reserve(log);
    reserve_enter(&log->reserve, RESERVE_FOR_CLEANUP);
    status = log->epochs == NULL ? PST_NOMEM : make_metadata_folder(log);
    if (status == PST_OK && stat(settings->dir, &log->home) != 0)
        status = pst_status_of_errno(errno);
    if (status == PST_OK)
        status = scan->condition == METADATA_INTACT
                     ? continue_metadata_log(log, scan)
                     : begin_metadata_repair(log, scan->condition == METADATA_LOST);
    reserve_leave();
    if (status != PST_OK) {
        local_log_close(log);
        return status;
    }
    *ret = log;
    return PST_OK;
}

void local_log_close(struct local_log *log)
{
    if (log == NULL)
        return;
    close_appended(log, &log->segment);
    close_appended(log, &log->copy);
    epoch_cache_free(log->epochs);
    free(log);
}
