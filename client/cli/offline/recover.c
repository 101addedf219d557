/* penstock recover --dry-run: shows what a broker start would truncate, rebuild or refuse.
 *
 * The command runs the broker's own recovery on a mirror of the data: a scratch directory with symbolic
 * links to the files. The real files are opened read-only. Changes that recovery would make to them are
 * only noted, and new files go into the scratch directory. The result is therefore what a real start does. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/ownership.h"
#include "client/cli/core/print.h"
#include "client/cli/offline/accept_loss.h"
#include "client/cli/offline/offline_log.h"

#include "broker/log/damage.h"
#include "broker/log/files/checkpoint.h"
#include "broker/log/files/manifest.h"
#include "broker/log/files/meta_properties.h"
#include "broker/log/files/partition_metadata.h"
#include "broker/log/log.h"
#include "broker/log/manager/log_manager.h"
#include "broker/metadata/image/synced_end.h"
#include "broker/metadata/metadata.h"
#include "common/os/logger.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char usage[] =
    "usage: penstock recover --dry-run [OPTION]... DIRECTORY...\n"
    "       penstock recover --accept-loss [OPTION]... PARTITION-DIRECTORY...\n"
    "\n"
    "Shows what starting penstockd would do to a data directory: incomplete batches that it would truncate,\n"
    "indexes and snapshots that it would rebuild, and partitions that it would not serve.  The broker must "
    "be\n"
    "stopped.  The command changes nothing, because the broker recovers by itself when it starts.\n"
    "\n"
    "With -q it shows only the partitions that would change.  It exits with 1 if records are missing,\n"
    "damaged or would be truncated, or if a partition would not be served.\n"
    "\n"
    "With --accept-loss it gives up the records of a partition that are missing or damaged, so that "
    "consumers\n"
    "can pass them, and prints their offsets.  All other records stay, and so does each damaged file, as\n"
    "OFFSET.log.damaged.  Use it only if no replica and no backup has the records.\n";

static const char examples[] = "  penstock recover --dry-run /var/lib/penstock\n"
                               "  penstock recover -n -q /var/lib/penstock && systemctl start penstock\n"
                               "  penstock recover --accept-loss /var/lib/penstock/orders-0\n";

#define NOTES_MAX 1000u /* per partition; further notes are dropped */

/* The changes that recovery would make to the current partition. */
struct notes {
    bool listening;
    char *lines[NOTES_MAX];
    unsigned count;
    int64_t truncated_bytes;
    bool has_damage;
};

/* Global, because file_ops take no context argument. Partitions are checked one at a time. */
static struct notes notes;

struct recover {
    struct cli cli;
    bool dry_run;
    bool accepts_loss;
    struct ownership ownership;
    char *scratch;
    struct workers *workers;
    const char *directory;
    bool clean;
    struct offset_checkpoint *recovery_points;
    struct offset_checkpoint *start_offsets;
    struct offset_checkpoint *cleaned_offsets;
    struct metadata *metadata; /* NULL if not read yet */
    uint64_t partitions;
    uint64_t changed;
    uint64_t refused;
    bool has_damage;
    int64_t truncated_bytes;
    uint64_t bytes; /* checked so far */
    uint64_t bytes_total;
    struct cli_progress progress;
};

static const struct cli_flag recover_flags[] = {
    {'n', "dry-run", NULL, CLI_SWITCH(struct recover, dry_run), NULL, "show what a start would do"},
    {0, "accept-loss", NULL, CLI_SWITCH(struct recover, accepts_loss), NULL,
     "give up missing and damaged records"},
};

/* ---- the mirror ---- */

static void note_repair(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void note_repair(const char *format, ...)
{
    va_list arguments;
    char *line;

    if (!notes.listening)
        return;
    va_start(arguments, format);
    if (notes.count < NOTES_MAX && vasprintf(&line, format, arguments) >= 0)
        notes.lines[notes.count++] = line;
    va_end(arguments);
}

static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash == NULL ? path : slash + 1;
}

static bool is_link(const char *path)
{
    struct stat info;

    return lstat(path, &info) == 0 && S_ISLNK(info.st_mode);
}

static bool is_data(int fd)
{
    return (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY;
}

/* Returns the size of the link's target. */
static int64_t linked_size(const char *path)
{
    struct stat info;

    return stat(path, &info) == 0 ? (int64_t)info.st_size : 0;
}

static int dry_open(const char *path, int flags, mode_t mode)
{
    if (!is_link(path))
        return posix_files.open(path, flags, mode);
    if ((flags & O_TRUNC) == 0)
        return posix_files.open(path, O_RDONLY, 0);
    if (unlink(path) != 0)
        return -1;
    return posix_files.open(path, flags | O_CREAT, mode);
}

static ssize_t dry_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    ssize_t length = 0;

    if (!is_data(fd))
        return posix_files.pwritev(fd, iov, count, offset);
    for (int i = 0; i < count; i++)
        length += (ssize_t)iov[i].iov_len;
    return length;
}

/* A killed broker leaves preallocated zeros after the last record, and truncating them loses nothing. */
static bool is_reserved_space(int fd, off_t from)
{
    char block[65536];
    ssize_t got;

    while ((got = pread(fd, block, sizeof block, from)) > 0) {
        for (ssize_t i = 0; i < got; i++)
            if (block[i] != 0)
                return false;
        from += got;
    }
    return got == 0;
}

static int dry_ftruncate(int fd, off_t length)
{
    char link[64];
    char path[PATH_MAX];
    struct stat info;
    ssize_t got;

    if (!is_data(fd))
        return posix_files.ftruncate(fd, length);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    got = readlink(link, path, sizeof path - 1);
    if (got < 0 || fstat(fd, &info) != 0)
        return -1;
    path[got] = '\0';
    if (!text_ends_with(path, ".log")) { /* a transaction index, which the scan refills */
        note_repair("write %s anew", name_of(path));
    } else if (info.st_size > length && is_reserved_space(fd, length)) {
        note_repair("give back %lld reserved bytes of %s", (long long)(info.st_size - length), name_of(path));
    } else if (info.st_size > length) {
        note_repair("cut %s from %lld to %lld bytes", name_of(path), (long long)info.st_size,
                    (long long)length);
        notes.truncated_bytes += notes.listening ? (int64_t)info.st_size - (int64_t)length : 0;
    }
    return 0;
}

static int dry_fallocate(int fd, int mode, off_t offset, off_t length)
{
    return is_data(fd) ? 0 : posix_files.fallocate(fd, mode, offset, length);
}

static int dry_sync(int fd)
{
    (void)fd;
    return 0;
}

static int dry_rename(const char *from, const char *to)
{
    if (text_ends_with(to, "index")) /* .index, .timeindex */
        note_repair("write %s anew", name_of(to));
    return posix_files.rename(from, to);
}

static int dry_unlink(const char *path)
{
    if (text_ends_with(path, ".log")) {
        note_repair("drop %s with %lld bytes", name_of(path), (long long)linked_size(path));
        notes.truncated_bytes += notes.listening ? linked_size(path) : 0;
    } else if (is_link(path) && text_ends_with(path, ".snapshot")) {
        note_repair("remove %s", name_of(path));
    }
    return posix_files.unlink(path);
}

/* Refuses the folder for records that recovery sets aside, because the scratch directory may be in memory. */
static int dry_mkdir(const char *path, mode_t mode)
{
    if (!text_ends_with(path, "-delete"))
        return mkdir(path, mode);
    note_repair("set aside the batches after the cut");
    errno = EROFS;
    return -1;
}

static const struct file_ops dry_files = {
    .open = dry_open,
    .close = close,
    .pwritev = dry_pwritev,
    .fallocate = dry_fallocate,
    .ftruncate = dry_ftruncate,
    .fdatasync = dry_sync,
    .fsync = dry_sync,
    .rename = dry_rename,
    .unlink = dry_unlink,
    .mkdir = dry_mkdir,
    .rmdir = rmdir,
};

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *where)
{
    (void)info;
    (void)type;
    (void)where;
    return remove(path);
}

static void remove_tree(const char *path)
{
    nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

static char *join_path(const char *directory, const char *name)
{
    char *path;

    return asprintf(&path, "%s/%s", directory, name) < 0 ? NULL : path;
}

/* Creates a scratch directory with links to all files of the partition, and returns its path. *ret_bytes
 * is the size of the segments. Returns NULL after printing an error. */
static char *mirror_partition(struct recover *recover, const char *name, uint64_t *ret_bytes)
{
    char *from = join_path(recover->directory, name);
    char *to = join_path(recover->scratch, name);
    DIR *listing = from == NULL ? NULL : opendir(from);
    bool made = listing != NULL && to != NULL && mkdir(to, 0700) == 0;
    struct dirent *entry;

    *ret_bytes = 0;
    while (made && (entry = readdir(listing)) != NULL) {
        char *file = join_path(from, entry->d_name);
        char *link = join_path(to, entry->d_name);

        if (entry->d_name[0] != '.' || strcmp(entry->d_name, MANIFEST_FILE) == 0 ||
            strcmp(entry->d_name, SYNCED_END_FILE) == 0)
            made = file != NULL && link != NULL && symlink(file, link) == 0;
        if (made && text_ends_with(entry->d_name, ".log"))
            *ret_bytes += (uint64_t)linked_size(file);
        free(file);
        free(link);
    }
    if (!made)
        cli_error(&recover->cli, "%s: %s", from == NULL ? name : from, strerror(errno));
    if (listing != NULL)
        closedir(listing);
    free(from);
    if (made)
        return to;
    free(to);
    return NULL;
}

/* ---- one partition ---- */

/* Opens the metadata as a start would. recover->metadata stays open for checking the partitions. */
static enum pst_status open_scratch_metadata(struct recover *recover, char **ret_text)
{
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &dry_files,
                                         .dir = recover->scratch,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    struct meta_properties properties;
    const char *reason;

    if (meta_properties_load(recover->directory, &properties, &reason) != PST_OK) {
        *ret_text = strdup("meta.properties is missing or damaged");
        return PST_CORRUPT;
    }
    settings.cluster_id = properties.cluster_id;
    settings.node_id = properties.node_id;
    return metadata_open(&settings, &recover->metadata, ret_text);
}

/* Returns whether the metadata has the partition, or true if there is no metadata. */
static bool partition_is_known(const struct recover *recover, const char *path, struct str topic,
                               int32_t partition)
{
    const struct metadata_image *image;
    const struct metadata_topic *found;
    struct uuid id;
    const char *reason;
    bool known = true;

    if (recover->metadata == NULL)
        return true;
    image = metadata_acquire(recover->metadata);
    found = metadata_topic_find(image, topic);
    if (found == NULL || partition >= found->partition_count)
        known = false;
    else if (partition_metadata_load(path, &id, &reason) == PST_OK)
        known = uuid_equal(&id, &found->id);
    metadata_release(image);
    return known;
}

static enum pst_status open_partition(const struct recover *recover, const char *path, struct str topic,
                                      int32_t partition, char **ret_text)
{
    struct log_env env = {
        .clock = &real_clock, .files = &dry_files, .workers = recover->workers, .syncers = recover->workers};
    struct log_opening opening = {
        .path = path,
        .clean = recover->clean,
        .recovery_point = offset_checkpoint_find(recover->recovery_points, topic, partition),
        .log_start_checkpoint = offset_checkpoint_find(recover->start_offsets, topic, partition),
        .cleaner_checkpoint = offset_checkpoint_find(recover->cleaned_offsets, topic, partition),
    };
    struct log *log = NULL;
    enum pst_status status;

    if (!partition_is_known(recover, path, topic, partition)) {
        *ret_text = strdup("not in the metadata: it would be renamed to …-stray and ignored");
        return PST_NOT_FOUND;
    }
    if (opening.recovery_point < 0)
        opening.recovery_point = 0;
    status = log_open(&env, NULL, &opening, &offline_log_config, &log, ret_text);
    notes.has_damage = status == PST_OK && log_has_damage(log);
    if (notes.has_damage)
        note_repair("report missing or damaged records");
    notes.listening = false;
    if (status == PST_OK && log_close(log) != PST_OK)
        status = PST_IO;
    return status;
}

static void print_json(const char *name, const char *outcome, const char *reason)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "partition", str_of(name));
    json_put_text(json, "outcome", str_of(outcome));
    json_put_number(json, "cutBytes", notes.truncated_bytes);
    json_open(json, "actions", '[');
    for (unsigned i = 0; i < notes.count; i++)
        json_put_text(json, NULL, str_of(notes.lines[i]));
    json_close(json, ']');
    json_put_text(json, "reason", str_of(reason));
    json_line_end(stdout);
}

static void print_notes(const struct recover *recover, const char *name, const char *reason)
{
    if (reason != NULL)
        cli_printf(stdout, "%s: refuse: %s\n", name, reason);
    for (unsigned i = 0; i < notes.count && reason == NULL; i++)
        cli_printf(stdout, "%s: %s\n", name, notes.lines[i]);
    if (notes.count == 0 && reason == NULL && !recover->cli.quiet)
        cli_printf(stdout, "%s: unchanged\n", name);
}

/* Removes the scratch directory's path from a recovery error. */
static const char *real_reason(const struct recover *recover, const char *text, enum pst_status status)
{
    size_t length = strlen(recover->scratch);

    if (text == NULL)
        return pst_status_text(status);
    return strncmp(text, recover->scratch, length) == 0 && text[length] == '/' ? text + length + 1 : text;
}

static bool dry_run_partition(struct recover *recover, const char *name, struct str topic, int32_t partition)
{
    uint64_t bytes;
    char *path = mirror_partition(recover, name, &bytes);
    const char *reason = NULL;
    char *text = NULL;
    enum pst_status status;

    if (path == NULL)
        return false;
    notes = (struct notes){.listening = true};
    status = str_equal_text(topic, "__cluster_metadata")
                 ? open_scratch_metadata(recover, &text)
                 : open_partition(recover, path, topic, partition, &text);
    notes.listening = false;
    if (status != PST_OK)
        reason = real_reason(recover, text, status);
    cli_progress_end(&recover->progress);
    if (!recover->cli.json)
        print_notes(recover, name, reason);
    else if (!recover->cli.quiet || reason != NULL || notes.count > 0)
        print_json(name, reason != NULL ? "refused" : notes.count > 0 ? "changed" : "unchanged", reason);
    recover->partitions++;
    recover->refused += reason != NULL;
    recover->changed += reason == NULL && notes.count > 0;
    recover->has_damage |= notes.has_damage;
    recover->truncated_bytes += notes.truncated_bytes;
    recover->bytes += bytes;
    cli_progress_show(&recover->progress, recover->partitions, recover->bytes, recover->bytes,
                      recover->bytes_total);
    while (notes.count > 0)
        free(notes.lines[--notes.count]);
    remove_tree(path);
    free(path);
    free(text);
    return true;
}

/* ---- a data directory ---- */

/* Returns an empty checkpoint if the file is missing or damaged, and NULL if memory runs out. */
static struct offset_checkpoint *load_recover_checkpoint(const struct recover *recover, const char *name)
{
    struct offset_checkpoint *checkpoint = NULL;
    const char *reason = NULL;
    enum pst_status status = offset_checkpoint_load(recover->directory, name, &checkpoint, &reason);

    if (status == PST_OK)
        return checkpoint;
    if (status != PST_NOT_FOUND)
        cli_error(&recover->cli, "%s/%s: %s; a start would check all segments", recover->directory, name,
                  reason != NULL ? reason : pst_status_text(status));
    return offset_checkpoint_new();
}

static bool is_in_use(const struct recover *recover)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char *path = join_path(recover->directory, ".lock");
    int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    bool used = fd >= 0 && fcntl(fd, F_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;

    if (used)
        cli_error(&recover->cli, "%s: in use by a running broker (process %d); stop it first",
                  recover->directory, whole.l_pid);
    if (fd >= 0)
        close(fd);
    free(path);
    return used;
}

static uint64_t bytes_to_recover(const char *directory, const char *partition)
{
    char *path = join_path(directory, partition);
    DIR *listing = path == NULL ? NULL : opendir(path);
    struct dirent *entry;
    uint64_t bytes = 0;

    while (listing != NULL && (entry = readdir(listing)) != NULL) {
        char *file = text_ends_with(entry->d_name, ".log") ? join_path(path, entry->d_name) : NULL;

        bytes += file == NULL ? 0 : (uint64_t)linked_size(file);
        free(file);
    }
    if (listing != NULL)
        closedir(listing);
    free(path);
    return bytes;
}

static bool dry_run_partitions(struct recover *recover, struct dirent **names, int count)
{
    bool checked = true;
    unsigned partitions = 0;
    struct str topic;
    int32_t partition;

    for (int i = 0; i < count; i++)
        if (log_dir_name_parse(str_of(names[i]->d_name), &topic, &partition))
            recover->bytes_total += bytes_to_recover(recover->directory, names[i]->d_name);
    for (int i = 0; i < count; i++) {
        if (text_ends_with(names[i]->d_name, "-delete") && !recover->cli.json)
            cli_printf(stdout, "%s: remove (marked for deletion)\n", names[i]->d_name);
        if (!log_dir_name_parse(str_of(names[i]->d_name), &topic, &partition))
            continue;
        checked = dry_run_partition(recover, names[i]->d_name, topic, partition) && checked;
        partitions++;
    }
    if (partitions > 0)
        return checked;
    cli_error(&recover->cli, "%s has no partitions; expected a data directory (log.dirs)",
              recover->directory);
    return false;
}

/* Sorts by name, but puts the metadata first, because it determines which partitions exist. */
static int metadata_first(const struct dirent **left, const struct dirent **right)
{
    int order = (strcmp((*right)->d_name, METADATA_DIR_NAME) == 0) -
                (strcmp((*left)->d_name, METADATA_DIR_NAME) == 0);

    return order != 0 ? order : strcmp((*left)->d_name, (*right)->d_name);
}

static bool dry_run_directory(struct recover *recover, const char *path)
{
    char *real = realpath(path, NULL);
    struct dirent **names = NULL;
    int count = real == NULL ? -1 : scandir(real, &names, NULL, metadata_first);
    bool checked = false;

    recover->directory = real;
    if (count < 0) {
        cli_error(&recover->cli, "%s: %s", path, strerror(errno));
        goto out;
    }
    if (is_in_use(recover))
        goto out;
    recover->clean = clean_shutdown_exists(real);
    recover->recovery_points = load_recover_checkpoint(recover, CHECKPOINT_RECOVERY_POINT_FILE);
    recover->start_offsets = load_recover_checkpoint(recover, CHECKPOINT_LOG_START_FILE);
    recover->cleaned_offsets = load_recover_checkpoint(recover, CHECKPOINT_CLEANER_FILE);
    if (recover->recovery_points != NULL && recover->start_offsets != NULL &&
        recover->cleaned_offsets != NULL)
        checked = dry_run_partitions(recover, names, count);
    offset_checkpoint_free(recover->recovery_points);
    offset_checkpoint_free(recover->start_offsets);
    offset_checkpoint_free(recover->cleaned_offsets);

out:
    for (int i = 0; i < count; i++)
        free(names[i]);
    free(names);
    free(real);
    return checked;
}

static bool make_scratch(struct recover *recover)
{
    const char *base = getenv("TMPDIR");

    if (access("/dev/shm", W_OK) == 0) /* keeps the links and small files off a busy disk */
        base = "/dev/shm";
    recover->scratch = join_path(base == NULL ? "/tmp" : base, "penstock-recover-XXXXXX");
    if (recover->scratch != NULL && mkdtemp(recover->scratch) != NULL &&
        workers_new("recover", 1, &recover->workers) == PST_OK)
        return true;
    cli_error(&recover->cli, "%s: %s", recover->scratch == NULL ? "TMPDIR" : recover->scratch,
              strerror(errno));
    return false;
}

static int run_recover(struct recover *recover)
{
    bool checked = true;

    if (recover->dry_run && recover->accepts_loss)
        return cli_usage(&recover->cli, "--dry-run and --accept-loss exclude each other");
    if (!recover->dry_run && !recover->accepts_loss)
        return cli_usage(
            &recover->cli,
            "penstockd recovers by itself when it starts; add --dry-run to see what it would do");
    if (recover->cli.argc == 0)
        return cli_usage(&recover->cli, "expected a data directory");
    /* All directories of a broker have the same owner. */
    for (int i = 0; i < recover->cli.argc && !recover->ownership.switched; i++)
        if (!ownership_begin(&recover->cli, recover->cli.argv[i], &recover->ownership))
            return CLI_FAILED;
    if (recover->accepts_loss)
        return accept_losses(&recover->cli, &offline_log_config);
    if (!make_scratch(recover))
        return CLI_FAILED;
    logger_set_level_of(0, LOGGER_ERROR - 1); /* the notes replace recovery's log messages */
    cli_progress_start(&recover->progress, &recover->cli);
    for (int i = 0; i < recover->cli.argc; i++)
        checked = dry_run_directory(recover, recover->cli.argv[i]) && checked;
    cli_progress_end(&recover->progress);
    if (recover->partitions > 0 && !recover->cli.json && !recover->cli.quiet)
        printf("%llu partitions: %llu unchanged, %llu to repair, %llu to refuse; %lld bytes to truncate\n",
               (unsigned long long)recover->partitions,
               (unsigned long long)(recover->partitions - recover->changed - recover->refused),
               (unsigned long long)recover->changed, (unsigned long long)recover->refused,
               (long long)recover->truncated_bytes);
    if (!checked || recover->has_damage || recover->refused > 0 || recover->truncated_bytes > 0)
        return CLI_FAILED;
    return CLI_OK;
}

static const struct cli_syntax syntax = {
    .command = "recover", .usage = usage, .examples = examples, CLI_FLAGS(recover_flags), .without = "bFXt"};

int cli_recover(int argc, char **argv)
{
    struct recover recover = {0};
    int code = cli_read(&recover.cli, &syntax, argc, argv, &recover);

    if (code == CLI_OK)
        code = run_recover(&recover);
    metadata_close(recover.metadata);
    workers_free(recover.workers);
    if (recover.scratch != NULL)
        remove_tree(recover.scratch);
    free(recover.scratch);
    ownership_end(&recover.ownership);
    cli_end(&recover.cli);
    return code;
}
