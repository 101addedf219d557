#include "broker/services/controller/storage.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/metadata/export.h"
#include "broker/core/metadata/files/names.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/cluster_options.h"
#include "common/os/clock.h"
#include "common/os/folder.h"
#include "common/os/logger.h"
#include "common/text/severity.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOUNDING_SNAPSHOT  "00000000000000000000-0000000000.checkpoint"
#define PENDING_FILE       "log-pending" /* beside the log, so that it is lost together with the log */
#define END_FILE           "log-end"     /* "OFFSET EPOCH", in a line of fixed length */
#define END_FILE_BYTES     32u
#define EXPORTED_BYTES_MAX (1u << 30)
#define LOCK_FILE          ".lock"
#define LOCK_WAIT_US       30000000 /* the controller of a killed daemon needs a moment to die */
#define LOCK_RETRY_MS      1000     /* if inotify reports nothing, as for a process on another machine */

/* What a directory has in __cluster_metadata-0. */
struct metadata_folder {
    bool has_records;
    bool has_snapshot;
    bool has_founding_snapshot;
    bool is_log_pending;
    bool has_end_file;
    bool has_incarnation;
    bool has_broker_epoch;
};

static const char *storage_path(const char *dir, const char *name, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%.*s/%s", CONTROLLER_PATH_BYTES, dir, name);
    return ret;
}

static void note_metadata_file(struct metadata_folder *folder, const char *name, bool is_empty)
{
    if (strcmp(name, FOUNDING_SNAPSHOT) == 0) {
        folder->has_founding_snapshot = true;
    } else if (fnmatch("*.checkpoint", name, 0) == 0) {
        folder->has_snapshot = true;
    } else if (fnmatch("*.log", name, 0) == 0 && !is_empty) {
        folder->has_records = true;
    } else if (strcmp(name, PENDING_FILE) == 0) {
        folder->is_log_pending = true;
    } else if (strcmp(name, END_FILE) == 0) {
        folder->has_end_file = true;
    } else if (strcmp(name, "incarnation") == 0) {
        folder->has_incarnation = true;
        folder->has_broker_epoch = !is_empty;
    }
}

/* Returns false if the folder exists but cannot be read. */
static bool read_metadata_folder(const char *dir, struct metadata_folder *ret)
{
    char path[PATH_MAX];
    DIR *folder = opendir(storage_path(dir, METADATA_DIR_NAME, path));
    const struct dirent *entry;
    struct stat file;
    bool is_whole;

    *ret = (struct metadata_folder){0};
    if (folder == NULL)
        return errno == ENOENT;
    while (errno = 0, (entry = readdir(folder)) != NULL) {
        bool is_empty = fstatat(dirfd(folder), entry->d_name, &file, 0) == 0 && file.st_size == 0;

        note_metadata_file(ret, entry->d_name, is_empty);
    }
    is_whole = errno == 0;
    closedir(folder);
    return is_whole;
}

static bool has_had_log(const struct metadata_folder *folder)
{
    return folder->has_records || folder->has_snapshot || folder->has_end_file;
}

/* ---- the broker's directories ---- */

static bool is_old_log_folder(const char *name)
{
    return fnmatch(OLD_LOG_PREFIX "*", name, 0) == 0;
}

static enum pst_status retire_bootstrap_file(const struct controller_storage *storage, const char *path)
{
    char other[PATH_MAX + 8];

    snprintf(other, sizeof other, "%s.old", path);
    if (storage->files->rename(path, other) != 0)
        return errno == ENOENT ? PST_OK : PST_IO;
    *strrchr(other, '/') = '\0';
    return file_sync_dir(storage->files, other);
}

/* Sets the cluster id, the node's past and `dir`, as far as this directory tells. */
static enum pst_status inspect_log_dir(struct controller_storage *storage, const char *dir,
                                       struct buf *messages)
{
    struct metadata_folder folder;
    struct meta_properties meta;
    char path[PATH_MAX];
    const char *reason;

    if (read_metadata_folder(dir, &folder) && folder.has_records) {
        buf_printf(messages,
                   SEVERITY_ERROR
                   "log.dirs: %s has the metadata log of a single node or of Apache Kafka, which a new "
                   "quorum would not know. For a single node, run \"penstock cluster promote %s\" first. "
                   "Otherwise use an empty directory\n",
                   dir, dir);
        return PST_INVALID;
    }
    if (storage->meta.cluster_id[0] == '\0' && meta_properties_load(dir, &meta, &reason) == PST_OK)
        memcpy(storage->meta.cluster_id, meta.cluster_id, sizeof meta.cluster_id);
    if (folder_may_have(dir, data_is_partition))
        storage->past = NODE_MEMBER;
    if (access(storage_path(dir, BOOTSTRAP_FILE, path), F_OK) == 0) {
        if (folder.has_incarnation && !folder.has_broker_epoch && !folder.has_snapshot)
            memcpy(storage->exported, path, sizeof path);
        else if (!folder.has_incarnation && retire_bootstrap_file(storage, path) == PST_OK)
            LOG_WARN("controller.bootstrap",
                     "file=%s reason=\"the features and users of kafka-storage.sh format are not used\" "
                     "help=\"set penstock.scram.initial.users for the first users\"",
                     path);
    }
    if (storage->dir[0] == '\0' && access(storage_path(dir, CONTROLLER_DIR_NAME, path), F_OK) == 0)
        snprintf(storage->dir, sizeof storage->dir, "%.*s", CONTROLLER_PATH_BYTES - 1, path);
    return PST_OK;
}

static enum pst_status inspect_log_dirs(struct controller_storage *storage,
                                        const struct broker_options *options, const char *log_dirs,
                                        struct buf *messages)
{
    struct str home = str_of(options->metadata_log_dir);
    enum pst_status status = home.length == 0 ? PST_OK : inspect_log_dir(storage, home.at, messages);
    bool is_at_home = storage->dir[0] != '\0' || home.length == 0;
    char path[PATH_MAX];
    struct str dir;

    for (struct str rest = str_items(str_of(log_dirs)); status == PST_OK && str_next_item(&rest, &dir);) {
        snprintf(path, sizeof path, "%.*s", STR_FORMAT(dir));
        home = home.length == 0 ? dir : home;
        if (dir.length > 0)
            status = inspect_log_dir(storage, path, messages);
    }
    if (status == PST_OK && (home.length == 0 || home.length > CONTROLLER_PATH_BYTES - 16)) {
        buf_append_text(messages, SEVERITY_ERROR "log.dirs: no directory for the controller\n");
        return PST_INVALID;
    }
    if (status == PST_OK && storage->dir[0] != '\0' && !is_at_home)
        LOG_WARN("controller.dir",
                 "dir=%s reason=\"the controller's log is already in this folder, so metadata.log.dir is not "
                 "used\" "
                 "help=\"stop the node and move the whole folder into %s\"",
                 storage->dir, options->metadata_log_dir);
    if (storage->dir[0] == '\0')
        snprintf(storage->dir, sizeof storage->dir, "%.*s/" CONTROLLER_DIR_NAME, STR_FORMAT(home));
    if (storage->exported[0] != '\0')
        storage->past = NODE_PROMOTED;
    return status;
}

/* ---- the controller's directory ---- */

/* Returns when the holder of the lock has closed its file, or after LOCK_RETRY_MS. */
static void await_lock_release(const char *dir)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char path[PATH_MAX];
    int fd = open(storage_path(dir, LOCK_FILE, path), O_RDONLY | O_CLOEXEC);
    int events_fd = inotify_init1(IN_CLOEXEC);

    if (events_fd >= 0)
        (void)inotify_add_watch(events_fd, path, IN_CLOSE_WRITE);
    if (fd < 0 || fcntl(fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK)
        (void)poll(&(struct pollfd){.fd = events_fd, .events = POLLIN}, 1, LOCK_RETRY_MS);
    if (events_fd >= 0)
        close(events_fd);
    if (fd >= 0)
        close(fd);
}

/* Creates the directory, and waits until no controller has it. */
static enum pst_status await_free_directory(const struct controller_storage *storage, struct buf *messages)
{
    int64_t until_us = clock_monotonic_us(&real_clock) + LOCK_WAIT_US;
    struct log_dir *dir = NULL;
    char *text;
    enum pst_status status = log_dir_open(storage->files, storage->dir, &dir, &text);

    if (status == PST_BUSY)
        LOG_INFO("controller.waits", "dir=%s reason=\"another process has locked the directory\"",
                 storage->dir);
    while (status == PST_BUSY && clock_monotonic_us(&real_clock) < until_us) {
        await_lock_release(storage->dir);
        free(text);
        status = log_dir_open(storage->files, storage->dir, &dir, &text);
    }
    if (status == PST_OK)
        log_dir_close(dir);
    else
        buf_printf(messages, SEVERITY_ERROR "the controller's directory: %s\n",
                   text != NULL ? text : pst_status_text(status));
    free(text);
    return status;
}

/* The controller takes the lock of log_dir_open itself, so daemons exclude each other with another. */
static enum pst_status lock_controller_dir(struct controller_storage *storage, struct buf *messages)
{
    enum pst_status status =
        access(storage->dir, F_OK) == 0 ? PST_OK : await_free_directory(storage, messages);

    if (status != PST_OK)
        return status;
    storage->lock_fd = open(storage->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (storage->lock_fd < 0 || flock(storage->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        bool is_busy = errno == EWOULDBLOCK;

        buf_printf(messages, SEVERITY_ERROR "%s: %s\n", storage->dir,
                   is_busy ? "another penstockd uses this directory; stop it, or change log.dirs"
                           : strerror(errno));
        return is_busy ? PST_BUSY : PST_IO;
    }
    (void)fchmod(storage->lock_fd, 0700); /* the metadata log has the SCRAM credentials */
    return await_free_directory(storage, messages);
}

static enum pst_status clear_metadata_folder(const struct controller_storage *storage, const char *path)
{
    DIR *folder = opendir(path);
    const struct dirent *entry;
    bool cleared = true;

    if (folder == NULL)
        return storage->files->mkdir(path, 0700) == 0 ? file_sync_dir(storage->files, storage->dir) : PST_IO;
    while ((entry = readdir(folder)) != NULL) {
        if (entry->d_name[0] != '.' && unlinkat(dirfd(folder), entry->d_name, 0) != 0)
            cleared = false;
    }
    closedir(folder);
    return cleared ? file_sync_dir(storage->files, path) : PST_IO;
}

/* The pending file comes last. After an interruption, the next start therefore takes yet another identity. */
static enum pst_status take_new_identity(struct controller_storage *storage)
{
    char path[PATH_MAX];
    enum pst_status status =
        clear_metadata_folder(storage, storage_path(storage->dir, METADATA_DIR_NAME, path));

    storage->meta.directory_id = uuid_random();
    if (status == PST_OK)
        status = meta_properties_save(storage->files, storage->dir, &storage->meta);
    if (status == PST_OK)
        status = controller_storage_put(storage, METADATA_DIR_NAME "/" PENDING_FILE, STR_LITERAL(""));
    if (status == PST_OK) { /* the directory itself may be new */
        snprintf(path, sizeof path, "%s/..", storage->dir);
        status = file_sync_dir(storage->files, path);
    }
    storage->is_log_pending = true;
    storage->cursor = (struct raft_log_cursor){0};
    storage->reached = (struct snapshot_id){0, 0};
    storage->reached_in[0] = '\0';
    storage->voters.path[0] = '\0';
    return status;
}

static enum pst_status settle_identity(struct controller_storage *storage, struct buf *messages)
{
    struct meta_properties found = {.node_id = NO_NODE_ID};
    struct metadata_folder folder;
    const char *reason;
    enum pst_status status = read_metadata_folder(storage->dir, &folder) ? PST_OK : PST_IO;
    bool is_ours = meta_properties_load(storage->dir, &found, &reason) == PST_OK &&
                   found.node_id == storage->meta.node_id &&
                   strcmp(found.cluster_id, storage->meta.cluster_id) == 0;
    bool has_log = has_had_log(&folder);

    if (has_log && !is_ours) {
        buf_printf(messages,
                   SEVERITY_ERROR "%s: meta.properties does not name node %" PRId32
                                  " of the cluster %s. Correct node.id, "
                                  "penstock.cluster.id or log.dirs\n",
                   storage->dir, storage->meta.node_id, storage->meta.cluster_id);
        return PST_INVALID;
    }
    if (storage->past == NODE_NEW && folder_may_have(storage->dir, is_old_log_folder))
        storage->past = NODE_MEMBER;
    if (status == PST_OK && is_ours && (has_log || folder.is_log_pending)) {
        storage->meta.directory_id = found.directory_id;
        storage->is_log_pending = folder.is_log_pending;
        if (has_log || folder.has_founding_snapshot)
            storage->past = NODE_VOTER;
    } else if (status == PST_OK) {
        status = take_new_identity(storage);
    }
    if (status == PST_OK && storage->past == NODE_VOTER && storage->exported[0] != '\0')
        status = retire_bootstrap_file(storage, storage->exported); /* the founding was interrupted */
    if (status != PST_OK)
        buf_printf(messages, SEVERITY_ERROR "%s: %s\n", storage->dir, pst_status_text(status));
    return status;
}

enum pst_status controller_storage_open(struct controller_storage *storage, const struct file_ops *files,
                                        const struct broker_options *options, const char *log_dirs,
                                        struct buf *messages)
{
    enum pst_status status;

    *storage = (struct controller_storage){
        .files = files, .lock_fd = -1, .meta = {.version = 1, .node_id = (int32_t)options->node_id}};
    status = inspect_log_dirs(storage, options, log_dirs, messages);
    if (storage->meta.cluster_id[0] == '\0')
        snprintf(storage->meta.cluster_id, sizeof storage->meta.cluster_id, "%s", options->cluster_id);
    if (status == PST_OK && storage->meta.cluster_id[0] == '\0') {
        buf_append_text(messages, SEVERITY_ERROR
                        "penstock.cluster.id: a new node needs the id of its cluster. Set this "
                        "option, or the variable CLUSTER_ID, to the same name on all nodes\n");
        status = PST_INVALID;
    }
    if (status == PST_OK)
        status = lock_controller_dir(storage, messages);
    if (status == PST_OK)
        status = settle_identity(storage, messages);
    if (status != PST_OK)
        controller_storage_close(storage);
    return status;
}

void controller_storage_close(struct controller_storage *storage)
{
    if (storage->lock_fd >= 0)
        close(storage->lock_fd);
    storage->lock_fd = -1;
}

enum pst_status controller_storage_put(const struct controller_storage *storage, const char *name,
                                       struct str content)
{
    char path[PATH_MAX], part[PATH_MAX + 8];
    int fd;

    /* file_replace writes to this file, and keeps its mode */
    snprintf(part, sizeof part, "%s.tmp", storage_path(storage->dir, name, path));
    (void)storage->files->unlink(part);
    fd = storage->files->open(part, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (fd < 0)
        return pst_status_of_errno(errno);
    storage->files->close(fd);
    return file_replace(storage->files, path, content);
}

enum pst_status controller_storage_found(struct controller_storage *storage, struct str snapshot)
{
    enum pst_status status = PST_OK;
    size_t length;
    char *exported;

    if (storage->past == NODE_PROMOTED) {
        status = file_read_all(storage->exported, EXPORTED_BYTES_MAX, &exported, &length);
        if (status != PST_OK)
            return status;
        status = controller_storage_put(storage, BOOTSTRAP_FILE, str_of_bytes(exported, length));
        free(exported);
    }
    if (status == PST_OK)
        status = controller_storage_put(storage, METADATA_DIR_NAME "/" FOUNDING_SNAPSHOT, snapshot);
    if (status != PST_OK)
        return status;
    storage->past = NODE_VOTER;
    /* otherwise the node could found the cluster again, after it has lost this directory */
    return storage->exported[0] == '\0' ? PST_OK : retire_bootstrap_file(storage, storage->exported);
}

/* ---- how far the log has reached ---- */

/* Overwrites the file in place, which needs no space. It needs no sync either: an older content only notices
 * less. */
static void save_log_end(const struct controller_storage *storage)
{
    char path[PATH_MAX], line[2 * END_FILE_BYTES];
    int fd = storage->files->open(storage_path(storage->dir, METADATA_DIR_NAME "/" END_FILE, path),
                                  O_WRONLY | O_CREAT, 0600);

    if (fd < 0)
        return;
    snprintf(line, sizeof line, "%020" PRId64 " %010" PRId32 "\n", storage->reached.offset,
             storage->reached.epoch);
    if (file_write_all(storage->files, fd, line, END_FILE_BYTES, 0) != PST_OK)
        LOG_DEBUG("controller.end", "file=%s reason=\"the file cannot be written\"", path);
    storage->files->close(fd);
}

/* Returns {0, 0} if the file is missing or unusable. */
static struct snapshot_id load_log_end(const struct controller_storage *storage)
{
    struct snapshot_id end = {0, 0};
    char path[PATH_MAX], *text;
    size_t length;

    if (file_read_all(storage_path(storage->dir, METADATA_DIR_NAME "/" END_FILE, path), END_FILE_BYTES, &text,
                      &length) != PST_OK)
        return end;
    if (length != END_FILE_BYTES || !raft_log_parse_end(&(struct str){text, length - 1}, &end))
        end = (struct snapshot_id){0, 0};
    free(text);
    return end;
}

void controller_storage_watch(struct controller_storage *storage)
{
    struct metadata_folder folder;
    char path[PATH_MAX];

    raft_log_follow(storage->files, storage_path(storage->dir, METADATA_DIR_NAME, path), &storage->cursor);
    if (raft_log_is_behind(storage->reached, storage->cursor.end)) {
        storage->reached = storage->cursor.end;
        save_log_end(storage);
    }
    if (!raft_log_is_behind(storage->cursor.end, storage->reached) && storage->cursor.position > 0)
        memcpy(storage->reached_in, storage->cursor.segment, sizeof storage->reached_in);
    if (!storage->is_log_pending)
        return;
    if (storage->reached.offset == 0 && !(read_metadata_folder(storage->dir, &folder) && folder.has_snapshot))
        return;
    storage->past = NODE_VOTER;
    storage->is_log_pending =
        storage->files->unlink(storage_path(storage->dir, METADATA_DIR_NAME "/" PENDING_FILE, path)) != 0;
}

bool controller_storage_lacks_end(const struct controller_storage *storage)
{
    const char *last = strcmp(storage->cursor.segment, storage->reached_in) > 0 ? storage->cursor.segment
                                                                                : storage->reached_in;

    return last[0] != '\0' && access(last, F_OK) != 0 && errno == ENOENT;
}

bool controller_storage_lacks_part(const struct controller_storage *storage,
                                   const struct raft_log_summary *log)
{
    return log->is_damaged || raft_log_is_behind(log->end, storage->reached) ||
           raft_log_is_behind(log->end, load_log_end(storage));
}

enum pst_status controller_storage_check(struct controller_storage *storage, const char **ret_reason)
{
    struct snapshot_id saved = load_log_end(storage);
    struct raft_log_summary log;
    char path[PATH_MAX];
    enum pst_status status =
        raft_log_repeat_lost_writes(storage->files, storage_path(storage->dir, METADATA_DIR_NAME, path));

    if (status == PST_OK)
        status = raft_log_read(path, NULL, NULL, &log);
    if (status != PST_OK)
        return status;
    if (raft_log_is_behind(storage->reached, saved))
        storage->reached = saved;
    storage->cursor = (struct raft_log_cursor){0};
    storage->voters = log.voters;
    if (log.is_damaged)
        *ret_reason = "the metadata log is damaged";
    else if (log.end.offset == 0 &&
             access(storage_path(storage->dir, METADATA_DIR_NAME "/" PENDING_FILE, path), F_OK) != 0)
        *ret_reason = "the metadata log is gone";
    else if (raft_log_is_behind(log.end, storage->reached))
        *ret_reason = "the metadata log is shorter than it has been";
    else
        return PST_OK;
    return PST_CORRUPT;
}

/* The rename ends the identity: after a crash, the next start finds no log. */
enum pst_status controller_storage_renew(struct controller_storage *storage, enum logger_level level,
                                         const char *reason)
{
    char path[PATH_MAX], old[PATH_MAX];
    struct metadata_folder folder;

    if (!read_metadata_folder(storage->dir, &folder))
        return PST_IO;
    if (has_had_log(&folder)) {
        int64_t time_ms = clock_wall_ms(&real_clock);

        do
            snprintf(old, sizeof old, "%s/" OLD_LOG_PREFIX "%" PRId64, storage->dir, time_ms++);
        while (access(old, F_OK) == 0);
        if (storage->files->rename(storage_path(storage->dir, METADATA_DIR_NAME, path), old) != 0)
            return pst_status_of_errno(errno);
        logger_event(&(struct logger_site){0}, level, "controller.set_aside",
                     "folder=%s reason=\"%s\" effect=\"the controller goes on as a new voter\"", old, reason);
    }
    storage->past = NODE_MEMBER;
    return take_new_identity(storage);
}
