/* An online directory can also be full, stalled or cordoned, in any combination. log_dir_watch_space makes
 * it full when writes have reached the reserve, and ends that once there is room for another tenth of the
 * reserve. It also makes it full while the file system refuses writes although it reports room, as under a
 * quota. Appends are still tried then, because only they can show that the room is back. Other modules set
 * and clear the other two states. */
#include "broker/core/log/files/log_dir.h"

#include "broker/core/log/files/log_types.h"
#include "broker/core/log/files/private_dir.h"
#include "broker/core/log/files/text_file.h"
#include "common/array_length.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/disk_space.h"
#include "common/os/logger.h"
#include "common/os/memory.h"
#include "common/os/workers.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

/* With more room than this, appends are not counted: they cannot fill it before the next check. */
#define COUNTED_ROOM_BYTES          (INT64_C(8) << 30)
#define LIMIT_CHECK_BYTES           (INT64_C(16) << 20)
#define AMPLE_ROOM                  INT64_MAX
/* A combined node's controller releases its reserve in steps, after which at most 3 MiB are free. */
#define CONTROLLER_ROOM_BYTES       (INT64_C(4) << 20)
/* The checks are a second apart, so a deletion has this many seconds to reach its last partition. */
#define RECLAIM_CHECKS              300
/* After a refusal that the free space does not explain, the directory is full for so many checks. An append
 * that succeeds shortens that time, but leaves a refused producer the time to retry. */
#define REFUSAL_CHECKS              60
#define REFUSAL_CHECKS_AFTER_APPEND 3
#define TMPFS_TYPE                  0x01021994

struct log_dir {
    const struct file_ops *files;
    char *path;
    struct reserve reserve;
    dev_t device;
    int lock_fd;
    bool has_meta;
    bool can_map;
    bool is_in_memory;
    struct meta_properties meta;
    void (*failed)(struct log_dir *dir, const char *text, void *arg);
    void *failed_arg;
    _Atomic bool offline;
    char *_Atomic reason;       /* NULL: online, or the reason is unknown */
    _Atomic bool full;          /* written by log_dir_watch_space */
    _Atomic bool is_in_margin;  /* likewise; the free space is the reason */
    _Atomic int refusal_checks; /* see REFUSAL_CHECKS */
    _Atomic bool ran_out;       /* a write has run out of space since log_dir_take_no_space */
    _Atomic int64_t reserve_bytes;
    _Atomic int64_t room_bytes;  /* free beyond the reserve, or AMPLE_ROOM; negative inside the reserve */
    _Atomic int64_t free_inodes; /* at the last check */
    _Atomic int64_t free_bytes;  /* likewise */
    _Atomic int reclaim_checks;  /* how many checks with ample space end log_dir_reclaims_space */
    _Atomic int recent_checks;   /* how many checks end log_dir_was_just_full */
    _Atomic bool stops_progress;
    _Atomic bool cordoned;
    _Atomic bool stalled;
    _Atomic bool caching;
    _Atomic bool has_appends; /* since log_dir_take_appends */
    _Atomic uint64_t deleted_bytes[LOG_DELETION_COUNT];
    _Atomic uint64_t cold_bytes;
    _Atomic int64_t disk_bytes;
    struct log_dir_limit limit;
    struct disk_backlog backlog;
    struct workers *_Atomic writeback_pool; /* NULL until it is needed */
    struct set_aside_totals set_aside;
    struct loss_list *losses;
    struct journal *journal;
    pthread_mutex_t syncs_lock;
    struct histogram syncs;     /* since log_dir_report_syncs; syncs_lock */
    struct histogram all_syncs; /* syncs_lock */
};

static void explain_log_dir(char **ret_text, const char *path, const char *what, const char *why)
{
    if (asprintf(ret_text, "%s: %s%s%s", path, what, *why == '\0' ? "" : ": ", why) < 0)
        *ret_text = NULL;
}

/* Returns 0 or an errno. */
static int make_dirs(const struct file_ops *files, const char *path)
{
    char *partial = str_dup(str_of(path));
    int error = 0;
    struct stat info;

    if (partial == NULL)
        return ENOMEM;
    for (char *at = partial + 1; error == 0; at++) {
        char end = *at;

        if (end != '/' && end != '\0')
            continue;
        *at = '\0';
        if (files->mkdir(partial, 0755) != 0 && errno != EEXIST)
            error = errno;
        *at = end;
        if (end == '\0')
            break;
    }
    free(partial);
    if (error == 0 && stat(path, &info) == 0 && !S_ISDIR(info.st_mode))
        error = EEXIST;
    return error;
}

/* Kafka takes the same record lock on the same file, so the two brokers exclude each other. Returns 0 or
 * an errno; EBUSY if the file is locked. */
static int take_lock(struct log_dir *dir)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char *path;

    if (asprintf(&path, "%s/.lock", dir->path) < 0)
        return ENOMEM;
    dir->lock_fd = dir->files->open(path, O_RDWR | O_CREAT, 0644);
    free(path);
    if (dir->lock_fd < 0)
        return errno;
    if (fcntl(dir->lock_fd, F_OFD_SETLK, &whole) == 0)
        return 0;
    return errno == EAGAIN || errno == EACCES ? EBUSY : errno;
}

static const char *describe_write_error(int error)
{
    if (error == EROFS && getenv("INVOCATION_ID") != NULL) /* systemd sets the variable */
        return "Read-only file system. Add the directory to ReadWritePaths of the service, with systemctl "
               "edit";
    return strerror(error);
}

static void explain_owner(char **ret_text, const char *path, uid_t owner)
{
    char what[80];

    snprintf(what, sizeof what, "belongs to uid %u, but the broker runs as uid %u", owner, geteuid());
    explain_log_dir(ret_text, path, what,
                    "run the broker as that user, or give it the whole directory with chown -R");
}

static void explain_lock(char **ret_text, const char *path, bool is_open, int error)
{
    char lock[PATH_MAX];
    const char *culprit;
    struct stat info;

    snprintf(lock, sizeof lock, "%s/.lock", path);
    culprit = access(path, W_OK) == 0 && access(lock, F_OK) == 0 ? lock : path;
    if (error == EBUSY)
        explain_log_dir(ret_text, path, "in use by another broker, which holds .lock",
                        "stop that broker, or give this one another directory");
    else if (is_open)
        explain_log_dir(ret_text, lock, "locking failed", strerror(error));
    else if (error == EACCES && stat(culprit, &info) == 0 && info.st_uid != geteuid())
        explain_owner(ret_text, culprit, info.st_uid);
    else
        explain_log_dir(ret_text, culprit, "cannot write there", describe_write_error(error));
}

static void detect_file_system(struct log_dir *dir)
{
    /* These overwrite an allocated block in place. A copy-on-write file system would allocate again. */
    static const unsigned long mappable[] = {0xEF53 /* ext4 */, 0x58465342 /* XFS */, TMPFS_TYPE};
    struct statfs info;
    struct stat file;

    if (stat(dir->path, &file) == 0)
        dir->device = file.st_dev;
    if (statfs(dir->path, &info) != 0)
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(mappable); i++)
        dir->can_map |= (unsigned long)info.f_type == mappable[i];
    dir->is_in_memory = info.f_type == TMPFS_TYPE;
}

enum pst_status log_dir_open(const struct file_ops *files, const char *path, struct log_dir **ret,
                             char **ret_text)
{
    struct log_dir *dir = calloc(1, sizeof *dir);
    const char *reason = "";
    enum pst_status status = PST_NOMEM;
    int error;

    *ret_text = NULL;
    if (dir == NULL)
        return PST_NOMEM;
    dir->files = files;
    disk_backlog_init(&dir->backlog, memory_size_bytes());
    dir->room_bytes = dir->free_inodes = AMPLE_ROOM;
    dir->lock_fd = -1;
    pthread_mutex_init(&dir->syncs_lock, NULL);
    dir->path = str_dup(str_of(path));
    if (dir->path == NULL)
        goto fail;
    dir->reserve =
        (struct reserve){.files = files, .dir = dir->path, .event = "log.dir.reserve", DATA_DIR_RESERVE};
    error = make_dirs(files, path);
    if (error != 0) {
        status = pst_status_of_errno(error);
        explain_log_dir(ret_text, path,
                        error == EEXIST ? "a file, not a directory" : "cannot create the directory",
                        error == EEXIST ? "" : describe_write_error(error));
        goto fail;
    }
    error = take_lock(dir);
    if (error != 0) {
        status = pst_status_of_errno(error);
        explain_lock(ret_text, path, dir->lock_fd >= 0, error);
        goto fail;
    }
    make_dir_private(path);
    status = meta_properties_load(path, &dir->meta, &reason);
    if (status != PST_OK && status != PST_NOT_FOUND) {
        explain_log_dir(ret_text, path, META_PROPERTIES_FILE,
                        *reason != '\0' ? reason : pst_status_text(status));
        goto fail;
    }
    dir->has_meta = status == PST_OK;
    status = PST_NOMEM;
    dir->losses = loss_list_load(files, path, clock_wall_ms(&real_clock));
    if (dir->losses == NULL)
        goto fail;
    detect_file_system(dir);
    *ret = dir;
    return PST_OK;

fail:
    log_dir_close(dir);
    return status;
}

struct log_dir *log_dir_new_failed(const char *path)
{
    struct log_dir *dir = calloc(1, sizeof *dir);

    if (dir == NULL)
        return NULL;
    dir->lock_fd = -1;
    pthread_mutex_init(&dir->syncs_lock, NULL);
    dir->offline = true;
    dir->path = str_dup(str_of(path));
    if (dir->path == NULL) {
        free(dir);
        return NULL;
    }
    return dir;
}

void log_dir_close(struct log_dir *dir)
{
    if (dir == NULL)
        return;
    workers_free(dir->writeback_pool);
    if (dir->lock_fd >= 0) {
        log_dir_report_syncs(dir);
        dir->files->close(dir->lock_fd);
    }
    pthread_mutex_destroy(&dir->syncs_lock);
    loss_list_free(dir->losses);
    free(dir->reason);
    free(dir->path);
    free(dir);
}

const struct meta_properties *log_dir_meta(const struct log_dir *dir)
{
    return dir->has_meta ? &dir->meta : NULL;
}

static void explain_unsaved_meta(char **ret_text, const struct log_dir *dir, enum pst_status status)
{
    if ((status == PST_INVALID || status == PST_UNSUPPORTED) &&
        file_sync_dir(dir->files, dir->path) == status)
        explain_log_dir(ret_text, dir->path,
                        "the file system cannot sync a directory, so a power failure could take new files",
                        "put the directory on another file system, such as ext4 or XFS");
    else
        explain_log_dir(ret_text, dir->path, "cannot write " META_PROPERTIES_FILE, pst_status_text(status));
}

enum pst_status log_dir_adopt(struct log_dir *dir, const char *cluster_id, int32_t node_id, char **ret_text)
{
    struct meta_properties meta = dir->meta;
    char text[600];
    enum pst_status status;

    *ret_text = NULL;
    if (!dir->has_meta)
        meta = (struct meta_properties){.node_id = NO_NODE_ID};
    if (meta.cluster_id[0] != '\0' && strcmp(meta.cluster_id, cluster_id) != 0) {
        snprintf(
            text, sizeof text,
            "cluster %s, but this broker belongs to %s; use a directory of that cluster, or an empty one",
            meta.cluster_id, cluster_id);
        explain_log_dir(ret_text, dir->path, "the directory belongs to", text);
        return PST_INVALID;
    }
    if (meta.node_id != NO_NODE_ID && meta.node_id != node_id) {
        snprintf(text, sizeof text,
                 "node %d, but this broker is node %d; set node.id=%d, or use another directory",
                 (int)meta.node_id, (int)node_id, (int)meta.node_id);
        explain_log_dir(ret_text, dir->path, "the directory belongs to", text);
        return PST_INVALID;
    }
    if (dir->has_meta && meta.version == 1 && meta.cluster_id[0] != '\0' && meta.node_id == node_id &&
        !uuid_is_zero(&meta.directory_id))
        return PST_OK;
    meta.version = 1;
    meta.node_id = node_id;
    snprintf(meta.cluster_id, sizeof meta.cluster_id, "%s", cluster_id);
    if (uuid_is_zero(&meta.directory_id))
        meta.directory_id = uuid_random();
    status = meta_properties_save(dir->files, dir->path, &meta);
    if (status != PST_OK) {
        explain_unsaved_meta(ret_text, dir, status);
        if (!dir->has_meta) /* it may not be durable, and the next start would go on without this check */
            (void)!text_file_remove(dir->files, dir->path, META_PROPERTIES_FILE);
        return status;
    }
    dir->meta = meta;
    dir->has_meta = true;
    return PST_OK;
}

const struct file_ops *log_dir_files(const struct log_dir *dir)
{
    return dir->files;
}

const char *log_dir_path(const struct log_dir *dir)
{
    return dir->path;
}

int log_dir_descriptor(const struct log_dir *dir)
{
    return dir->lock_fd;
}

struct uuid log_dir_id(const struct log_dir *dir)
{
    return dir->has_meta ? dir->meta.directory_id : (struct uuid){{0}};
}

void log_dir_on_failed(struct log_dir *dir, void (*failed)(struct log_dir *dir, const char *text, void *arg),
                       void *arg)
{
    dir->failed = failed;
    dir->failed_arg = arg;
}

void log_dir_fail(struct log_dir *dir, const char *text)
{
    if (atomic_exchange(&dir->offline, true))
        return;
    dir->reason = str_dup(str_of(text));
    if (dir->failed != NULL)
        dir->failed(dir, text, dir->failed_arg);
}

const char *log_dir_reason(const struct log_dir *dir)
{
    return dir->reason;
}

bool log_dir_is_offline(const struct log_dir *dir)
{
    return atomic_load_explicit(&dir->offline, memory_order_relaxed);
}

bool log_dir_can_map(const struct log_dir *dir)
{
    return dir->can_map;
}

bool log_dir_is_in_memory(const struct log_dir *dir)
{
    return dir != NULL && dir->is_in_memory;
}

bool log_dir_shares_disk(const struct log_dir *dir, const struct log_dir *other)
{
    return !log_dir_is_offline(dir) && !log_dir_is_offline(other) && dir->device == other->device;
}

void log_dir_set_journal(struct log_dir *dir, struct journal *journal)
{
    dir->journal = journal;
}

struct journal *log_dir_journal(const struct log_dir *dir)
{
    return dir == NULL ? NULL : dir->journal;
}

enum pst_status log_dir_space(const struct log_dir *dir, int64_t *ret_total_bytes, int64_t *ret_free_bytes)
{
    struct disk_space disk;

    if (disk_space_measure(dir->path, &disk) != PST_OK)
        return PST_IO;
    *ret_total_bytes = disk.total_bytes;
    *ret_free_bytes = disk.free_bytes;
    return PST_OK;
}

const struct reserve *log_dir_reserve(const struct log_dir *dir)
{
    return dir == NULL || log_dir_is_offline(dir) ? NULL : &dir->reserve;
}

/* The bytes that the reserve's file has released are free, but count as used. */
static int64_t set_room(struct log_dir *dir, const struct reserve_space *space)
{
    int64_t room_bytes =
        space->free_bytes - dir->reserve_bytes - max_i64(space->wanted_bytes - space->held_bytes, 0);

    dir->free_inodes = space->free_inodes;
    if (atomic_exchange(&dir->free_bytes, space->free_bytes) < space->free_bytes || room_bytes > 0)
        dir->stops_progress = false;
    if (dir->reserve_bytes == 0 || room_bytes > COUNTED_ROOM_BYTES)
        room_bytes = AMPLE_ROOM;
    dir->room_bytes = room_bytes;
    return room_bytes;
}

static bool measure_log_dir(const struct log_dir *dir, struct reserve_space *ret)
{
    return log_dir_reserve(dir) != NULL && reserve_measure(&dir->reserve, ret) == PST_OK;
}

static void judge_fullness(struct log_dir *dir, const struct reserve_space *space, int64_t room_bytes)
{
    bool is_refused = dir->refusal_checks > 0;

    if (is_refused)
        dir->refusal_checks--;
    if (room_bytes < 0 || room_bytes >= dir->reserve_bytes / 10)
        dir->is_in_margin = room_bytes < 0;
    if (atomic_exchange(&dir->full, dir->is_in_margin || is_refused) == (dir->is_in_margin || is_refused))
        return;
    if (dir->is_in_margin)
        LOG_ERROR("log.dir.full", "dir=%s free_bytes=%" PRId64 " reserve_bytes=%" PRId64, dir->path,
                  space->free_bytes, space->free_bytes - room_bytes);
    else if (is_refused)
        LOG_ERROR("log.dir.full",
                  "dir=%s free_bytes=%" PRId64 " reason=\"the file system refuses writes although it reports "
                  "free space\" help=\"check its quota\"",
                  dir->path, space->free_bytes);
    else
        LOG_INFO("log.dir.space", "dir=%s free_bytes=%" PRId64, dir->path, space->free_bytes);
}

void log_dir_watch_space(struct log_dir *dir, int64_t reserve_bytes, unsigned percent_max)
{
    struct reserve_space space;

    if (!measure_log_dir(dir, &space))
        return;
    dir->disk_bytes = max_i64(dir->disk_bytes, space.total_bytes);
    dir->reserve_bytes = min_i64(reserve_bytes, space.total_bytes / 100 * percent_max);
    judge_fullness(dir, &space, set_room(dir, &space));
    if (log_dir_is_full(dir)) {
        dir->recent_checks = RECLAIM_CHECKS;
        dir->reclaim_checks = RECLAIM_CHECKS;
        return;
    }
    if (dir->recent_checks > 0)
        dir->recent_checks--;
    if (dir->reclaim_checks > 0 && space.free_bytes >= space.total_bytes / 10)
        dir->reclaim_checks--;
}

void log_dir_refresh_room(struct log_dir *dir)
{
    struct reserve_space space;

    if (log_dir_room_bytes(dir) <= COUNTED_ROOM_BYTES && measure_log_dir(dir, &space))
        set_room(dir, &space);
}

bool log_dir_has_room(const struct log_dir *dir, enum log_claim claim)
{
    int64_t room_bytes;

    if (dir == NULL)
        return true;
    room_bytes = atomic_load_explicit(&dir->room_bytes, memory_order_relaxed);
    if (claim == LOG_CLAIM_CLIENT)
        return room_bytes >= 0 && !atomic_load_explicit(&dir->is_in_margin, memory_order_relaxed);
    if (claim == LOG_CLAIM_FOLLOWER)
        return room_bytes >= -dir->reserve_bytes / 4;
    return room_bytes >= min_i64(dir->reserve_bytes / 4, CONTROLLER_ROOM_BYTES) - dir->reserve_bytes;
}

bool log_dir_take_appends(struct log_dir *dir)
{
    return atomic_exchange(&dir->has_appends, false);
}

void log_dir_note_busy(struct log_dir *dir)
{
    if (dir != NULL && !atomic_load_explicit(&dir->has_appends, memory_order_relaxed))
        atomic_store_explicit(&dir->has_appends, true, memory_order_relaxed);
}

/* A burst can use up the counted room between two periodic checks. So a check also runs after each
 * LIMIT_CHECK_BYTES, and whenever the room has shrunk by a quarter or a third. It applies the limit, and
 * measures the room again. */
static void take_counted_room(struct log_dir *dir, int64_t size_bytes)
{
    int64_t room_bytes = atomic_fetch_sub_explicit(&dir->room_bytes, size_bytes, memory_order_relaxed);
    int64_t left_bytes = room_bytes - size_bytes;

    if (dir->limit.check == NULL || room_bytes < 0)
        return;
    if ((room_bytes & (LIMIT_CHECK_BYTES - 1)) < size_bytes ||
        (room_bytes ^ left_bytes) > left_bytes / 2) /* one of the highest bits has changed */
        workers_submit_unless_queued(dir->limit.check_pool, dir->limit.check);
}

void log_dir_note_appended(struct log_dir *dir, int64_t size_bytes)
{
    if (dir == NULL)
        return;
    if (atomic_load_explicit(&dir->room_bytes, memory_order_relaxed) <= COUNTED_ROOM_BYTES)
        take_counted_room(dir, size_bytes);
    if (atomic_load_explicit(&dir->refusal_checks, memory_order_relaxed) > REFUSAL_CHECKS_AFTER_APPEND)
        dir->refusal_checks = REFUSAL_CHECKS_AFTER_APPEND;
}

void log_dir_note_no_space(struct log_dir *dir)
{
    struct reserve_space space;

    if (dir != NULL)
        atomic_store(&dir->ran_out, true);
    /* Another program may have filled the disk. Appends must not take what a controller releases now. */
    if (measure_log_dir(dir, &space) && set_room(dir, &space) >= 0 && space.free_inodes >= LOG_DIR_INODES_MIN)
        dir->refusal_checks = REFUSAL_CHECKS;
}

bool log_dir_take_no_space(struct log_dir *dir)
{
    return atomic_exchange(&dir->ran_out, false);
}

void log_dir_note_stopped_progress(struct log_dir *dir)
{
    if (dir != NULL)
        dir->stops_progress = true;
}

bool log_dir_stops_progress(const struct log_dir *dir)
{
    return dir->stops_progress;
}

int64_t log_dir_room_bytes(const struct log_dir *dir)
{
    return atomic_load_explicit(&dir->room_bytes, memory_order_relaxed);
}

int64_t log_dir_spare_bytes(const struct log_dir *dir)
{
    struct reserve_space space;

    if (!measure_log_dir(dir, &space))
        return INT64_MAX;
    if (log_dir_is_full(dir))
        return space.free_bytes / 10 * 9 + reserve_usable_bytes(&space, RESERVE_FOR_PREPARATION);
    return max_i64((space.free_bytes - dir->reserve_bytes) / 10 * 9, 0);
}

bool log_dir_needs_cleanup(const struct log_dir *dir)
{
    return dir != NULL && (log_dir_is_full(dir) || dir->free_inodes < LOG_DIR_INODES_MIN);
}

bool log_dir_was_just_full(const struct log_dir *dir)
{
    return dir != NULL && (log_dir_is_full(dir) || dir->recent_checks > 0);
}

bool log_dir_reclaims_space(const struct log_dir *dir)
{
    return dir != NULL && (log_dir_is_full(dir) || dir->reclaim_checks > 0);
}

bool log_dir_lacks_room(const struct log_dir *dir, int64_t size_bytes)
{
    return dir != NULL && (log_dir_reclaims_space(dir) || log_dir_room_bytes(dir) < size_bytes);
}

bool log_dir_is_full(const struct log_dir *dir)
{
    return atomic_load_explicit(&dir->full, memory_order_relaxed);
}

void log_dir_set_cordoned(struct log_dir *dir, bool cordoned)
{
    atomic_store_explicit(&dir->cordoned, cordoned, memory_order_relaxed);
}

bool log_dir_is_cordoned(const struct log_dir *dir)
{
    return atomic_load_explicit(&dir->cordoned, memory_order_relaxed);
}

void log_dir_set_stalled(struct log_dir *dir, bool stalled)
{
    atomic_store(&dir->stalled, stalled);
}

bool log_dir_is_stalled(const struct log_dir *dir)
{
    return dir != NULL && atomic_load_explicit(&dir->stalled, memory_order_relaxed);
}

void log_dir_set_caching(struct log_dir *dir, bool caching)
{
    atomic_store(&dir->caching, caching);
}

bool log_dir_appends_hang(const struct log_dir *dir)
{
    return log_dir_is_stalled(dir) && !atomic_load(&dir->caching);
}

struct disk_backlog *log_dir_backlog(struct log_dir *dir)
{
    return &dir->backlog;
}

struct workers *log_dir_writeback_pool(struct log_dir *dir)
{
    struct workers *pool;

    if (dir->writeback_pool == NULL && workers_new("writeback", DISK_STEPS_AT_ONCE, &pool) == PST_OK)
        dir->writeback_pool = pool;
    return dir->writeback_pool;
}

void log_dir_drain_writeback(struct log_dir *dir)
{
    if (dir->writeback_pool != NULL)
        workers_drain(dir->writeback_pool);
}

int32_t log_dir_pause_us(const struct log_dir *dir, enum disk_writer writer, int64_t size_bytes)
{
    return dir == NULL || log_dir_is_stalled(dir) ? 0
                                                  : disk_backlog_pause_us(&dir->backlog, writer, size_bytes);
}

const _Atomic bool *log_dir_stalled_flag(const struct log_dir *dir)
{
    return dir == NULL ? NULL : &dir->stalled;
}

struct log_dir_limit *log_dir_limit(struct log_dir *dir)
{
    return &dir->limit;
}

bool log_dir_has_limit(const struct log_dir *dir)
{
    return dir != NULL && dir->limit.bytes > 0;
}

int64_t log_dir_disk_bytes(const struct log_dir *dir)
{
    return dir->disk_bytes;
}

void log_dir_note_deleted(struct log_dir *dir, enum log_deletion reason, int64_t size_bytes)
{
    if (dir != NULL)
        dir->deleted_bytes[reason] += (uint64_t)size_bytes;
}

uint64_t log_dir_deleted_bytes(const struct log_dir *dir, enum log_deletion reason)
{
    return dir->deleted_bytes[reason];
}

_Atomic uint64_t *log_dir_cold_bytes(struct log_dir *dir)
{
    return dir == NULL ? NULL : &dir->cold_bytes;
}

struct set_aside_totals *log_dir_set_aside(struct log_dir *dir)
{
    return &dir->set_aside;
}

static enum pst_status fail_unless_written(struct log_dir *dir, enum pst_status status)
{
    if (status == PST_OK || status == PST_NOSPACE || status == PST_NOMEM)
        return status;
    log_dir_fail(dir, LOSS_LIST_FILE " cannot be written");
    return PST_OFFLINE;
}

enum pst_status log_dir_save_losses(struct log_dir *dir)
{
    return log_dir_is_offline(dir) ? PST_OFFLINE : fail_unless_written(dir, loss_list_save(dir->losses));
}

enum pst_status log_dir_note_loss(struct log_dir *dir, const char *partition, enum loss_cause cause,
                                  int64_t first_offset, int64_t end_offset, int64_t now_ms)
{
    struct loss loss = {
        .time_ms = now_ms, .cause = cause, .first_offset = first_offset, .end_offset = end_offset};
    const char *slash = strrchr(partition, '/');

    if (dir == NULL)
        return PST_OK;
    snprintf(loss.partition, sizeof loss.partition, "%s", slash != NULL ? slash + 1 : partition);
    if (dir->losses == NULL ||
        loss_list_add(dir->losses, &loss)) /* no rate limit, because the list may be full */
        logger_event(&(struct logger_site){0}, LOGGER_ERROR, "log.loss",
                     "dir=%s partition=%s first_offset=%" PRId64 " end_offset=%" PRId64 " cause=%s",
                     dir->path, loss.partition, first_offset, end_offset, loss_cause_name(cause));
    return log_dir_save_losses(dir);
}

enum pst_status log_dir_dismiss_losses(struct log_dir *dir, const int64_t *ids, size_t id_count,
                                       unsigned *ret_count)
{
    *ret_count = 0;
    if (dir->losses == NULL || !loss_list_has_any(dir->losses, ids, id_count))
        return PST_OK;
    if (log_dir_is_offline(dir) || log_dir_is_stalled(dir))
        return PST_OFFLINE;
    return fail_unless_written(dir, loss_list_dismiss(dir->losses, ids, id_count, ret_count));
}

struct loss_list *log_dir_losses(const struct log_dir *dir)
{
    return dir->losses;
}

unsigned log_dir_loss_count(const struct log_dir *dir)
{
    return dir->losses == NULL ? 0 : loss_list_count(dir->losses);
}

void log_dir_note_sync(struct log_dir *dir, int64_t duration_us)
{
    pthread_mutex_lock(&dir->syncs_lock);
    histogram_add(&dir->syncs, duration_us);
    histogram_add(&dir->all_syncs, duration_us);
    pthread_mutex_unlock(&dir->syncs_lock);
}

void log_dir_syncs(struct log_dir *dir, struct histogram *ret)
{
    pthread_mutex_lock(&dir->syncs_lock);
    *ret = dir->all_syncs;
    pthread_mutex_unlock(&dir->syncs_lock);
}

void log_dir_report_syncs(struct log_dir *dir)
{
    uint64_t half_us, most_us;

    pthread_mutex_lock(&dir->syncs_lock);
    half_us = histogram_percentile(&dir->syncs, 50);
    most_us = histogram_percentile(&dir->syncs, 99);
    if (dir->syncs.count > 0)
        LOG_INFO("log.flushes",
                 "dir=%s count=%" PRIu64 " p50_us=%" PRIu64 " p99_us=%" PRIu64 " max_us=%" PRIu64, dir->path,
                 dir->syncs.count, half_us, most_us, dir->syncs.max_us);
    dir->syncs = (struct histogram){.count = 0};
    pthread_mutex_unlock(&dir->syncs_lock);
}

char *log_dir_extended_path(const char *path, const char *ending)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash == NULL ? path : slash + 1;
    const char *dash = strrchr(name, '-');
    size_t topic_length;
    char *new_path;

    BUG_ON(dash == NULL);
    topic_length = min_size((size_t)(dash - name), NAME_MAX - strlen(dash) - strlen(ending));
    if (asprintf(&new_path, "%.*s%s%s", (int)(name + topic_length - path), path, dash, ending) < 0)
        return NULL;
    return new_path;
}

char *log_dir_unique_path(const char *path, const char *ending)
{
    struct uuid uuid = uuid_random();
    char unique[64];

    snprintf(unique, sizeof unique, ".%016" PRIx64 "%016" PRIx64 "%s", load_be64(uuid.bytes),
             load_be64(uuid.bytes + 8), ending);
    return log_dir_extended_path(path, unique);
}
