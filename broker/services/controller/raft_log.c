#include "broker/services/controller/raft_log.h"

#include "broker/core/log/files/lost_writes.h"
#include "broker/core/metadata/image/batch.h"
#include "common/bytes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define BATCH_BYTES_MAX (16u << 20) /* twice Kafka's limit */

bool raft_log_parse_end(struct str *text, struct snapshot_id *ret)
{
    struct str offset, epoch;
    int64_t number;

    if (!str_next_part(text, ' ', &offset) || !str_next_part(text, ' ', &epoch) ||
        !str_parse_i64(offset, &ret->offset) || ret->offset < 0 || !str_parse_i64(epoch, &number) ||
        number < 0 || number > INT32_MAX)
        return false;
    ret->epoch = (int32_t)number;
    return true;
}

/* ---- one file ---- */

struct batch_file {
    char path[PATH_MAX];
    int fd;
    int64_t size_bytes;
    int64_t position; /* of the next batch */
    char *bytes;
    struct raft_batch batch; /* the last one read */
};

static enum pst_status open_batch_path(struct batch_file *file, const char *path)
{
    struct stat info;

    *file = (struct batch_file){.batch.path = file->path};
    snprintf(file->path, sizeof file->path, "%s", path);
    file->fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file->fd < 0 || fstat(file->fd, &info) != 0)
        return pst_status_of_errno(errno);
    file->size_bytes = info.st_size;
    return PST_OK;
}

static enum pst_status open_batch_file(struct batch_file *file, const char *folder, const char *name)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", folder, name);
    return open_batch_path(file, path);
}

static void close_batch_file(struct batch_file *file)
{
    if (file->fd >= 0)
        close(file->fd);
    free(file->bytes);
}

static enum pst_status read_at_position(struct batch_file *file, size_t length)
{
    char *bytes;
    ssize_t count;

    if (length > BATCH_BYTES_MAX || (int64_t)length > file->size_bytes - file->position)
        return PST_TRUNCATED;
    bytes = realloc(file->bytes, length);
    if (bytes == NULL)
        return PST_NOMEM;
    file->bytes = bytes;
    count = pread(file->fd, bytes, length, file->position);
    return count < 0 || (size_t)count < length ? PST_IO : PST_OK;
}

/* Returns PST_EOF at the end of the file, PST_TRUNCATED if no whole batch follows, and PST_CORRUPT after
 * passing over a damaged one. */
static enum pst_status read_next_batch(struct batch_file *file)
{
    enum pst_status status;
    uint32_t size;

    if (file->position == file->size_bytes)
        return PST_EOF;
    status = read_at_position(file, sizeof(struct record_batch_header));
    if (status != PST_OK)
        return status;
    if (record_batch_size(file->bytes, sizeof(struct record_batch_header), &size) != PST_OK)
        return PST_TRUNCATED;
    status = read_at_position(file, size);
    if (status != PST_OK)
        return status;
    file->batch.position = file->position;
    file->batch.bytes = str_of_bytes(file->bytes, size);
    file->position += size;
    if (!metadata_batch_is_intact(file->bytes, size, &file->batch.info) ||
        file->batch.info.last_offset == INT64_MAX)
        return PST_CORRUPT;
    return PST_OK;
}

static struct snapshot_id end_of_raft_batch(const struct raft_batch *batch)
{
    return (struct snapshot_id){batch->info.last_offset + 1, batch->info.leader_epoch};
}

enum pst_status raft_log_read_batch(const struct raft_batch_place *place, raft_batch_reader reader, void *arg)
{
    struct batch_file file;
    enum pst_status status = open_batch_path(&file, place->path);

    file.position = place->position;
    if (status == PST_OK)
        status = read_next_batch(&file);
    if (status == PST_OK)
        status = reader(arg, &file.batch);
    close_batch_file(&file);
    return status;
}

/* ---- the voters ---- */

bool raft_log_is_voters_record(const struct record *record)
{
    return record->key.length >= CONTROL_KEY_BYTES && load_be16(record->key.at + 2) == CONTROL_KRAFT_VOTERS;
}

/* Also true for a control batch whose records cannot be read, so that earlier voters do not pass for the
 * last. */
static bool may_have_voters(const struct raft_batch *batch)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status;

    if ((batch->info.attributes & RECORD_BATCH_CONTROL) == 0)
        return false;
    if (record_walker_open(batch->bytes.at, batch->bytes.length, BATCH_BYTES_MAX, &walker) != PST_OK)
        return true;
    do
        status = record_walker_next(walker, &record);
    while (status == PST_OK && !raft_log_is_voters_record(&record));
    record_walker_close(walker);
    return status != PST_EOF;
}

/* A raft_batch_reader for a struct raft_batch_place. */
static enum pst_status note_voters_place(void *arg, const struct raft_batch *batch)
{
    struct raft_batch_place *place = arg;

    if (may_have_voters(batch)) {
        snprintf(place->path, sizeof place->path, "%s", batch->path);
        place->position = batch->position;
    }
    return PST_OK;
}

/* ---- the folder ---- */

/* In the order of their offsets. */
struct file_names {
    struct dirent **at;
    int count;
};

static int is_segment_entry(const struct dirent *entry)
{
    return fnmatch("[0-9]*.log", entry->d_name, 0) == 0;
}

static int is_snapshot_entry(const struct dirent *entry)
{
    struct snapshot_id id;

    return snapshot_file_parse(entry->d_name, &id);
}

static enum pst_status list_file_names(const char *folder, int (*is_wanted)(const struct dirent *entry),
                                       struct file_names *ret)
{
    *ret = (struct file_names){0};
    ret->count = scandir(folder, &ret->at, is_wanted, alphasort);
    return ret->count >= 0 || errno == ENOENT ? PST_OK : pst_status_of_errno(errno);
}

static void free_file_names(struct file_names *names)
{
    for (int i = 0; i < names->count; i++)
        free(names->at[i]);
    free(names->at);
}

/* ---- reading everything ---- */

struct raft_reading {
    const char *folder;
    raft_batch_reader reader;
    void *arg;
    struct snapshot_id snapshot;
    struct raft_log_summary summary;
};

/* Returns PST_CORRUPT if the snapshot is damaged or lacks its footer. */
static enum pst_status read_raft_snapshot(const char *folder, const char *name, raft_batch_reader reader,
                                          void *arg)
{
    struct batch_file file;
    enum pst_status status = open_batch_file(&file, folder, name);

    file.batch.is_from_snapshot = true;
    while (status == PST_OK && (status = read_next_batch(&file)) == PST_OK)
        status = reader(arg, &file.batch);
    if (status == PST_EOF && file.batch.position > 0 &&
        (file.batch.info.attributes & RECORD_BATCH_CONTROL) != 0)
        status = PST_OK;
    close_batch_file(&file);
    return status == PST_EOF || status == PST_TRUNCATED ? PST_CORRUPT : status;
}

static enum pst_status read_newest_snapshot(struct raft_reading *reading)
{
    struct file_names names;
    enum pst_status status = list_file_names(reading->folder, is_snapshot_entry, &names);

    for (int i = names.count - 1; i >= 0; i--) {
        const char *name = names.at[i]->d_name;

        status = read_raft_snapshot(reading->folder, name, note_voters_place, &reading->summary.voters);
        if (status == PST_CORRUPT) {
            reading->summary.voters.path[0] = '\0';
            reading->summary.is_damaged = true;
            status = PST_OK;
            continue;
        }
        if (status == PST_OK && snapshot_file_parse(name, &reading->snapshot) && reading->reader != NULL)
            status = read_raft_snapshot(reading->folder, name, reading->reader, reading->arg);
        break;
    }
    reading->summary.end = reading->snapshot;
    free_file_names(&names);
    return status;
}

static enum pst_status take_raft_batch(struct raft_reading *reading, const struct raft_batch *batch)
{
    struct raft_log_summary *summary = &reading->summary;

    /* A follower that has fetched a snapshot may still have the log that the snapshot replaces. */
    if (batch->info.last_offset < reading->snapshot.offset ||
        batch->info.leader_epoch < reading->snapshot.epoch)
        return PST_OK;
    if (batch->info.base_offset != summary->end.offset || batch->info.leader_epoch < summary->end.epoch) {
        summary->is_damaged = true;
        return PST_OK;
    }
    summary->end = end_of_raft_batch(batch);
    (void)note_voters_place(&summary->voters, batch);
    return reading->reader == NULL ? PST_OK : reading->reader(reading->arg, batch);
}

static enum pst_status read_raft_segment(struct raft_reading *reading, const char *name, bool is_last)
{
    struct batch_file file;
    enum pst_status status = open_batch_file(&file, reading->folder, name);
    bool has_passed_damage = false;

    while (status == PST_OK) {
        enum pst_status read = read_next_batch(&file);

        if (read == PST_EOF || read == PST_TRUNCATED) {
            bool ends_badly = has_passed_damage || read == PST_TRUNCATED;

            if (ends_badly && !is_last) /* a crash may tear only the end of the last segment */
                reading->summary.is_damaged = true;
            break;
        }
        if (read == PST_CORRUPT) {
            has_passed_damage = true;
        } else if (read == PST_OK) {
            if (has_passed_damage)
                reading->summary.is_damaged = true;
            status = take_raft_batch(reading, &file.batch);
        } else {
            status = read;
        }
    }
    close_batch_file(&file);
    return status;
}

enum pst_status raft_log_read(const char *folder, raft_batch_reader reader, void *arg,
                              struct raft_log_summary *ret)
{
    struct raft_reading reading = {.folder = folder, .reader = reader, .arg = arg};
    struct file_names names;
    enum pst_status status = list_file_names(folder, is_segment_entry, &names);

    if (status == PST_OK)
        status = read_newest_snapshot(&reading);
    for (int i = 0; i < names.count && status == PST_OK; i++)
        status = read_raft_segment(&reading, names.at[i]->d_name, i + 1 == names.count);
    free_file_names(&names);
    *ret = reading.summary;
    return status;
}

enum pst_status raft_log_repeat_lost_writes(const struct file_ops *files, const char *folder)
{
    struct file_names names;
    enum pst_status status = list_file_names(folder, is_segment_entry, &names);
    char path[PATH_MAX];

    if (status == PST_OK && names.count > 0) {
        snprintf(path, sizeof path, "%s/%s", folder, names.at[names.count - 1]->d_name);
        status = lost_writes_repeat(files, path, 0);
    }
    free_file_names(&names);
    return status;
}

/* ---- following ---- */

static void follow_raft_segment(const struct file_ops *files, struct batch_file *file,
                                struct raft_log_cursor *cursor)
{
    bool is_same_file = strcmp(file->path, cursor->segment) == 0;
    struct snapshot_id end = cursor->end;
    int64_t position = is_same_file ? cursor->position : 0;

    if (is_same_file && file->size_bytes == cursor->size_bytes)
        return;
    file->position = position;
    if (read_next_batch(file) != PST_OK) /* a new leader may have had the log truncated */
        position = 0;
    cursor->voters_changes += position == 0;
    for (file->position = position; read_next_batch(file) == PST_OK; position = file->position) {
        end = end_of_raft_batch(&file->batch);
        cursor->voters_changes += may_have_voters(&file->batch);
    }
    if (position > 0 && files->fdatasync(file->fd) != 0)
        return;
    memcpy(cursor->segment, file->path, sizeof cursor->segment);
    cursor->size_bytes = file->size_bytes;
    cursor->position = position;
    cursor->end = end;
}

void raft_log_follow(const struct file_ops *files, const char *folder, struct raft_log_cursor *cursor)
{
    struct batch_file file;
    struct file_names names;

    if (list_file_names(folder, is_segment_entry, &names) == PST_OK && names.count > 0) {
        if (open_batch_file(&file, folder, names.at[names.count - 1]->d_name) == PST_OK)
            follow_raft_segment(files, &file, cursor);
        close_batch_file(&file);
    }
    free_file_names(&names);
}
