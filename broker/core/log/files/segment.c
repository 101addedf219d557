/* The states of a segment's offset index and time index:
 *
 *   unloaded  A segment with batches begins here. segment_load_indexes leads to saved.
 *   unsaved   Only indexes_loaded is set. An empty segment begins here, and segment_clear_indexes leads here
 *             from any state. The caller of segment_write_indexes sets indexes_saved.
 *   saved     The files have the entries too. An append leads to unsaved, and segment_unload_indexes to
 *             unloaded. The index cache can shrink the indexes, which leads to sampled or unloaded.
 *   sampled   has_sample is set, and only some offset entries are in memory. Otherwise like unloaded. */
#include "broker/core/log/files/segment.h"

#include "broker/core/log/files/active_index.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_types.h"
#include "common/array.h"
#include "common/array_length.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

char *segment_file_path(const char *dir_path, int64_t base_offset, const char *suffix)
{
    char *path;

    return asprintf(&path, "%s/%020" PRId64 "%s", dir_path, base_offset, suffix) < 0 ? NULL : path;
}

const char *segment_path_to(char to[static PATH_BYTES], const char *dir_path, int64_t base_offset,
                            const char *suffix)
{
    return path_printf(to, "%s/%020" PRId64 "%s", dir_path, base_offset, suffix);
}

const char *segment_name_parse(const char *name, int64_t *ret_offset)
{
    if (strspn(name, "0123456789") != SEGMENT_NAME_LENGTH || name[SEGMENT_NAME_LENGTH] != '.')
        return "";
    return str_parse_i64(str_of_bytes(name, SEGMENT_NAME_LENGTH), ret_offset) ? name + SEGMENT_NAME_LENGTH
                                                                              : "";
}

/* Writes the path of one of the segment's files. `ending` differs from the segment's own for a rename. */
static const char *path_beside(char to[static PATH_BYTES], const struct segment *segment, const char *suffix,
                               const char *ending)
{
    size_t stem = strlen(segment->path) - strlen(".log") - strlen(segment->ending);

    return path_printf(to, "%.*s%s%s", (int)stem, segment->path, suffix, ending);
}

static void segment_free(struct segment *segment)
{
    index_cache_remove(&segment->cached);
    active_index_leave(segment);
    open_files_close(segment->files, &segment->fd);
    txn_index_close(segment->txns);
    txn_index_close(segment->former_txns);
    free(segment->offsets);
    free(segment->times);
    free(segment->path);
    free(segment);
}

void segment_ref(struct segment *segment)
{
    atomic_fetch_add_explicit(&segment->references, 1, memory_order_relaxed);
}

void segment_unref(struct segment *segment)
{
    if (segment != NULL && atomic_fetch_sub_explicit(&segment->references, 1, memory_order_acq_rel) == 1)
        segment_free(segment);
}

/* The ranges are no part of the segment's content, so readers may change them. */
static struct intact_ranges *intact_ranges_of(const struct segment *segment)
{
    return (struct intact_ranges *)(uintptr_t)&segment->intact;
}

int64_t segment_note_read(const struct segment *segment, int64_t position, int64_t length)
{
    int64_t end = min_i64(position + length, segment->size_bytes);

    return end <= position ? 0 : intact_ranges_check(intact_ranges_of(segment), segment->fd, position, end);
}

void segment_note_cold(const struct segment *segment, int64_t position)
{
    intact_ranges_forget(intact_ranges_of(segment), position);
}

/* The new segment is closed and empty, and has no transaction index. */
static struct segment *segment_new(const struct file_ops *files, const char *dir_path, int64_t base_offset,
                                   const char *ending, int64_t now_ms)
{
    struct segment *segment = calloc(1, sizeof *segment);

    if (segment == NULL)
        return NULL;
    atomic_init(&segment->references, 1);
    segment->files = files;
    atomic_init(&segment->fd, FILE_CLOSED);
    segment->base_offset = base_offset;
    segment->created_ms = now_ms;
    segment->max_timestamp_ms = NO_TIMESTAMP;
    segment->max_timestamp_offset = base_offset;
    segment->first_timestamp_ms = NO_TIMESTAMP;
    segment->damage = (struct segment_damage){.last_offset = -1, .report_offset = -1, .failed_offset = -1};
    segment->ending = ending;
    intact_ranges_init(&segment->intact);
    if (asprintf(&segment->path, "%s/%020" PRId64 ".log%s", dir_path, base_offset, ending) < 0) {
        free(segment);
        return NULL;
    }
    return segment;
}

/* A damaged index file stays in place until recovery has rebuilt it. */
static enum pst_status open_txns(struct segment *segment, bool exists, bool is_new)
{
    struct txn_index *txns = NULL;
    enum pst_status status;
    char path[PATH_BYTES];

    path_beside(path, segment, ".txnindex", segment->ending);
    status =
        exists ? txn_index_open(segment->files, path, &txns) : txn_index_new(segment->files, path, &txns);
    if (status == PST_CORRUPT) {
        segment->txns_damaged = !is_new;
        if (is_new) /* a stale file under the new segment's name */
            segment->files->unlink(path);
        status = txn_index_new(segment->files, path, &txns);
    }
    if (status == PST_OK && segment->size_bytes > 0) /* its file may have been lost */
        txn_index_set_checked(txns, false);
    segment->txns = txns;
    return status;
}

/* All is known about an empty segment. */
static void set_first_size(struct segment *segment, int64_t size_bytes)
{
    atomic_init(&segment->size_bytes, size_bytes);
    if (size_bytes == 0)
        segment_clear_indexes(segment);
}

static enum pst_status open_named(const struct file_ops *files, const char *dir_path, int64_t base_offset,
                                  const char *ending, int flags, int64_t now_ms, struct segment **ret)
{
    struct segment *segment = segment_new(files, dir_path, base_offset, ending, now_ms);
    enum pst_status status;
    struct stat info;

    if (segment == NULL)
        return PST_NOMEM;
    if (open_files_get(files, segment->path, flags, &segment->fd) < 0 || fstat(segment->fd, &info) != 0) {
        status = pst_status_of_errno(errno);
    } else {
        segment->file_used = open_files_clock();
        set_first_size(segment, info.st_size);
        status = open_txns(segment, true, (flags & O_CREAT) != 0);
    }
    if (status != PST_OK) {
        segment_free(segment);
        return status;
    }
    *ret = segment;
    return PST_OK;
}

enum pst_status segment_new_listed(const struct file_ops *files, const char *dir_path,
                                   const struct listed_segment *listed, int64_t now_ms, struct segment **ret)
{
    struct segment *segment = segment_new(files, dir_path, listed->base_offset, "", now_ms);
    enum pst_status status;

    if (segment == NULL)
        return PST_NOMEM;
    set_first_size(segment, listed->size_bytes);
    segment->lacked_index = listed->lacks_index;
    status = open_txns(segment, listed->has_txns, false);
    if (status != PST_OK) {
        segment_free(segment);
        return status;
    }
    segment_close_files(segment);
    *ret = segment;
    return PST_OK;
}

enum pst_status segment_ready(const struct segment *segment)
{
    /* opening does not change the segment's content */
    struct segment *unlocked = (struct segment *)(uintptr_t)segment;

    if (open_files_get(segment->files, segment->path, 0, &unlocked->fd) < 0)
        return pst_status_of_errno(errno);
    return PST_OK;
}

bool segment_is_open(const struct segment *segment)
{
    return segment->fd >= 0 || txn_index_is_open(segment->txns) ||
           (segment->former_txns != NULL && txn_index_is_open(segment->former_txns));
}

void segment_measure_side_files(struct segment *segment)
{
    static const char *const suffixes[] = {".index", ".timeindex", ".txnindex", ".snapshot",
                                           KEY_INDEX_SUFFIX};
    char path[PATH_BYTES];
    struct stat info;
    int64_t bytes = 0;

    segment->is_measured = true; /* first, so that a write during the measurement causes another */
    for (size_t i = 0; i < ARRAY_LENGTH(suffixes); i++)
        if (stat(path_beside(path, segment, suffixes[i], ""), &info) == 0)
            bytes += info.st_size;
    segment->side_bytes = (uint32_t)min_i64(bytes, UINT32_MAX);
}

void segment_keep_files(struct segment *segment)
{
    if (atomic_load_explicit(&segment->references, memory_order_acquire) == 1)
        return;
    txn_index_keep_file(segment->txns);
    if (segment_ready(segment) != PST_OK)
        LOG_WARN("log.segment.lost", "file=%s reason=\"could not be opened for its readers\"", segment->path);
}

void segment_take_files(struct segment *segment, int to[SEGMENT_OPEN_FILES])
{
    to[0] = open_files_take(&segment->fd);
    to[1] = txn_index_take_file(segment->txns);
    to[2] = segment->former_txns != NULL ? txn_index_take_file(segment->former_txns) : FILE_CLOSED;
}

void segment_close_files(struct segment *segment)
{
    int fds[SEGMENT_OPEN_FILES];

    segment_take_files(segment, fds);
    for (unsigned i = 0; i < SEGMENT_OPEN_FILES; i++)
        open_files_finish(segment->files, fds[i]);
}

enum pst_status segment_open(const struct file_ops *files, const char *dir_path, int64_t base_offset,
                             bool create, int64_t now_ms, struct segment **ret)
{
    return open_named(files, dir_path, base_offset, "", create ? O_CREAT : 0, now_ms, ret);
}

enum pst_status segment_open_suffixed(const struct file_ops *files, const char *dir_path, int64_t base_offset,
                                      const char *ending, bool create, struct segment **ret)
{
    return open_named(files, dir_path, base_offset, ending, create ? O_CREAT | O_TRUNC : 0, 0, ret);
}

const char *const segment_suffixes[SEGMENT_FILE_COUNT] = {".index", ".timeindex", ".txnindex", ".log"};

enum pst_status segment_rename(struct segment *segment, const char *ending)
{
    char from[PATH_BYTES], to[PATH_BYTES];
    char *new_path = strdup(path_beside(to, segment, ".log", ending));
    enum pst_status status = new_path == NULL ? PST_NOMEM : PST_OK;

    for (unsigned i = 0; i < SEGMENT_FILE_COUNT && status == PST_OK; i++) {
        status = file_rename(segment->files, path_beside(from, segment, segment_suffixes[i], segment->ending),
                             path_beside(to, segment, segment_suffixes[i], ending));
        if (status == PST_NOT_FOUND && i + 1 < SEGMENT_FILE_COUNT) /* only the .log has to exist */
            status = PST_OK;
        if (status == PST_OK && strcmp(segment_suffixes[i], ".txnindex") == 0)
            status = txn_index_renamed(segment->txns, to);
    }
    if (status != PST_OK) {
        free(new_path);
        return status;
    }
    free(segment->path);
    segment->path = new_path;
    segment->ending = ending;
    return PST_OK;
}

void segment_remove(struct segment *segment)
{
    char path[PATH_BYTES];

    for (unsigned i = 0; i < SEGMENT_FILE_COUNT; i++)
        segment->files->unlink(path_beside(path, segment, segment_suffixes[i], segment->ending));
}

static void add_offset_entry(struct segment *segment, int64_t offset, int64_t position)
{
    if (!ARRAY_RESERVE(segment->offsets, segment->offset_capacity, segment->offset_count + 1))
        return;
    store_be32(segment->offsets[segment->offset_count].relative_offset.bytes,
               (uint32_t)(offset - segment->base_offset));
    store_be32(segment->offsets[segment->offset_count].position.bytes, (uint32_t)position);
    segment->offset_count++;
}

/* Timestamps and offsets both rise strictly. An entry that breaks this is left out, as in Kafka's
 * maybeAppend. */
static void add_time_entry(struct segment *segment)
{
    const struct time_index_entry *last =
        segment->time_count > 0 ? &segment->times[segment->time_count - 1] : NULL;
    uint32_t relative = (uint32_t)(segment->max_timestamp_offset - segment->base_offset);

    if (segment->max_timestamp_ms < 0 ||
        (last != NULL && (segment->max_timestamp_ms <= (int64_t)load_be64(last->timestamp.bytes) ||
                          relative <= load_be32(last->relative_offset.bytes))))
        return;
    if (!ARRAY_RESERVE(segment->times, segment->time_capacity, segment->time_count + 1))
        return;
    store_be64(segment->times[segment->time_count].timestamp.bytes, (uint64_t)segment->max_timestamp_ms);
    store_be32(segment->times[segment->time_count].relative_offset.bytes, relative);
    segment->time_count++;
}

void segment_note_append(struct segment *segment, int64_t last_offset, int64_t position, uint32_t size_bytes,
                         int64_t max_timestamp_ms, int64_t index_interval_bytes)
{
    if (segment->first_timestamp_ms == NO_TIMESTAMP)
        segment->first_timestamp_ms = max_timestamp_ms;
    if (max_timestamp_ms > segment->max_timestamp_ms) {
        segment->max_timestamp_ms = max_timestamp_ms;
        segment->max_timestamp_offset = last_offset;
    }
    segment->indexes_saved = false;
    if (segment->bytes_since_index > max_i64(index_interval_bytes, segment->index_spacing_bytes)) {
        add_offset_entry(segment, last_offset, position);
        add_time_entry(segment);
        segment->bytes_since_index = 0;
    }
    segment->bytes_since_index += size_bytes;
}

bool segment_index_is_full(const struct segment *segment, int64_t index_bytes_max)
{
    return (int64_t)segment->offset_count >= index_bytes_max / (int64_t)sizeof *segment->offsets ||
           (int64_t)segment->time_count >= index_bytes_max / (int64_t)sizeof *segment->times - 1;
}

static struct indexed_batch indexed_batch_at(const struct segment *segment, uint32_t index)
{
    const struct offset_index_entry *entry = &segment->offsets[index];

    return (struct indexed_batch){.position = load_be32(entry->position.bytes),
                                  .last_offset =
                                      segment->base_offset + load_be32(entry->relative_offset.bytes)};
}

int64_t segment_find_with_next(const struct segment *segment, int64_t offset, struct indexed_batch *ret_next)
{
    struct indexed_batch found;
    uint32_t low = 0;
    uint32_t high = segment->offset_count;

    *ret_next = (struct indexed_batch){0};
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (indexed_batch_at(segment, middle).last_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0)
        return 0;
    found = indexed_batch_at(segment, low - 1);
    if (found.last_offset < offset && low < segment->offset_count && segment->indexes_loaded)
        *ret_next = indexed_batch_at(segment, low);
    return found.position;
}

int64_t segment_find(const struct segment *segment, int64_t offset)
{
    struct indexed_batch next;

    return segment_find_with_next(segment, offset, &next);
}

int64_t segment_find_boundary(const struct segment *segment, int64_t from, int64_t limit)
{
    uint32_t low = 0;
    uint32_t high = segment->offset_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (load_be32(segment->offsets[middle].position.bytes) <= limit)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0 || load_be32(segment->offsets[low - 1].position.bytes) <= from)
        return -1;
    return load_be32(segment->offsets[low - 1].position.bytes);
}

int64_t segment_find_time(const struct segment *segment, int64_t timestamp_ms)
{
    uint32_t low = 0;
    uint32_t high = segment->time_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if ((int64_t)load_be64(segment->times[middle].timestamp.bytes) < timestamp_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return segment->base_offset + (low == 0 ? 0 : load_be32(segment->times[low - 1].relative_offset.bytes));
}

enum pst_status segment_trim_unsynced(struct segment *segment, int64_t size_bytes)
{
    struct stat info;

    if (fstat(segment->fd, &info) != 0)
        return PST_IO;
    if (info.st_size <= size_bytes)
        return info.st_size < size_bytes ? PST_EOF : PST_OK;
    atomic_store(&segment->trim_unsynced, true);
    return segment->files->ftruncate(segment->fd, size_bytes) == 0 ? PST_OK : pst_status_of_errno(errno);
}

enum pst_status segment_trim(struct segment *segment)
{
    enum pst_status status = segment_ready(segment);

    if (status != PST_OK)
        return status;
    status = segment_trim_unsynced(segment, segment->size_bytes);
    if (status != PST_OK && status != PST_EOF)
        return PST_IO;
    if (atomic_exchange(&segment->trim_unsynced, false) && segment->files->fdatasync(segment->fd) != 0)
        return PST_IO;
    return PST_OK;
}

/* The flag is no part of the segment's content, so readers may set it. */
static void note_failed_read(const struct segment *segment)
{
    ((struct segment *)(uintptr_t)segment)->has_failed_read = true;
}

enum pst_status segment_read(const struct segment *segment, void *to, size_t length, int64_t position)
{
    enum pst_status status = file_read_exactly(segment->fd, to, length, position);

    if (status == PST_IO)
        note_failed_read(segment);
    return status;
}

bool segment_should_read_again(bool *has_failed)
{
    if (errno != EIO || *has_failed)
        return errno == EINTR;
    *has_failed = true;
    return true;
}

bool segment_ends_in_zeros(const struct segment *segment, int64_t position)
{
    uint8_t bytes[16384];

    if (segment_ready(segment) != PST_OK)
        return false;
    for (; position < segment->size_bytes; position += (int64_t)sizeof bytes) {
        size_t length = (size_t)min_i64(segment->size_bytes - position, sizeof bytes);

        if (segment_read(segment, bytes, length, position) != PST_OK || bytes[0] != 0 ||
            memcmp(bytes, bytes + 1, length - 1) != 0)
            return false;
    }
    return true;
}

/* Writes a temporary file and renames it, because a partial index would pass for a complete one. */
static enum pst_status write_index(const struct segment *segment, const char *suffix, const void *bytes,
                                   size_t length)
{
    const struct file_ops *files = segment->files;
    char path[PATH_BYTES], temporary[PATH_BYTES];
    enum pst_status status;
    int fd;

    path_printf(temporary, "%s.tmp", path_beside(path, segment, suffix, segment->ending));
    fd = files->open(length == 0 ? path : temporary, O_WRONLY | O_CREAT | O_TRUNC, 0644);
    if (fd < 0)
        return pst_status_of_errno(errno);
    if (length == 0) { /* an empty index needs neither a rename nor a sync */
        files->close(fd);
        return PST_OK;
    }
    status = file_write_all(files, fd, bytes, length, 0);
    if (status == PST_OK && files->fdatasync(fd) != 0)
        status = pst_status_of_errno(errno);
    files->close(fd);
    if (status == PST_OK)
        status = file_rename(files, temporary, path);
    if (status != PST_OK)
        files->unlink(temporary);
    return status;
}

bool segment_has_index(const struct segment *segment)
{
    char path[PATH_BYTES];

    return access(path_beside(path, segment, ".index", segment->ending), F_OK) == 0;
}

void segment_remove_indexes(const struct segment *segment)
{
    char path[PATH_BYTES];

    segment->files->unlink(path_beside(path, segment, ".index", segment->ending));
    segment->files->unlink(path_beside(path, segment, ".timeindex", segment->ending));
}

static struct segment_summary summary_of_indexes(const struct segment *segment)
{
    return (struct segment_summary){
        .size_bytes = segment->size_bytes,
        .max_timestamp_ms = segment->max_timestamp_ms,
        .offsets_crc = crc32c(0, segment->offsets, segment->offset_count * sizeof *segment->offsets),
        .times_crc = crc32c(0, segment->times, segment->time_count * sizeof *segment->times),
        .saved_end = -1};
}

enum pst_status segment_write_indexes(struct segment *segment)
{
    enum pst_status status;

    BUG_ON(!segment->indexes_loaded);
    add_time_entry(segment);
    status =
        write_index(segment, ".index", segment->offsets, segment->offset_count * sizeof *segment->offsets);
    if (status == PST_OK)
        status =
            write_index(segment, ".timeindex", segment->times, segment->time_count * sizeof *segment->times);
    if (status != PST_OK)
        segment_remove_indexes(segment);
    else if (segment->indexes_checked)
        segment->summary = summary_of_indexes(segment);
    return status;
}

void segment_clear_indexes(struct segment *segment)
{
    segment->offset_count = 0;
    segment->time_count = 0;
    segment->bytes_since_index = 0;
    segment->max_timestamp_ms = NO_TIMESTAMP;
    segment->max_timestamp_offset = segment->base_offset;
    segment->first_timestamp_ms = NO_TIMESTAMP;
    segment->timestamp_source = TIMESTAMP_CHECKED;
    segment->indexes_loaded = true;
    segment->indexes_checked = true;
    segment->indexes_saved = false;
}

void segment_forget_contents(struct segment *segment)
{
    segment->indexes_loaded = false;
    segment->indexes_checked = false;
    segment->timestamp_source = TIMESTAMP_UNREAD;
    txn_index_set_checked(segment->txns, false);
}

static void free_indexes(struct segment *segment)
{
    active_index_leave(segment);
    free(segment->offsets);
    free(segment->times);
    segment->offsets = NULL;
    segment->times = NULL;
    segment->offset_count = segment->time_count = 0;
    segment->offset_capacity = segment->time_capacity = 0;
    segment->has_sample = false;
    segment->indexes_loaded = false;
}

void segment_move_indexes(struct segment *to, struct segment *from)
{
    index_cache_remove(&to->cached);
    free_indexes(to);
    to->offsets = from->offsets;
    to->offset_count = from->offset_count;
    to->offset_capacity = from->offset_capacity;
    to->times = from->times;
    to->time_count = from->time_count;
    to->time_capacity = from->time_capacity;
    to->indexes_loaded = true;
    to->indexes_checked = from->indexes_checked;
    to->indexes_saved = from->indexes_saved;
    from->offsets = NULL;
    from->times = NULL;
    free_indexes(from);
}

void segment_move_txns(struct segment *to, struct segment *from)
{
    txn_index_close_with(to->txns, to->former_txns);
    to->former_txns = atomic_exchange(&to->txns, from->txns);
    from->txns = NULL;
    to->lacks_aborts = false;
}

/* The largest index file; segment.index.bytes is an int32. */
#define INDEX_BYTES_MAX ((size_t)INT32_MAX)

static enum pst_status read_index(const struct segment *segment, const char *suffix, size_t entry_bytes,
                                  void **ret, uint32_t *ret_count)
{
    char path[PATH_BYTES];
    char *bytes;
    size_t length;
    enum pst_status status =
        file_read_all(path_beside(path, segment, suffix, segment->ending), INDEX_BYTES_MAX, &bytes, &length);

    if (status != PST_OK)
        return status == PST_NOMEM ? status : PST_CORRUPT; /* an index on a bad sector is rebuilt too */
    if (length % entry_bytes != 0) {
        free(bytes);
        return PST_CORRUPT;
    }
    if (length == 0) /* most indexes of a broker with many partitions are empty */
        free(bytes);
    *ret = length == 0 ? NULL : bytes;
    *ret_count = (uint32_t)(length / entry_bytes);
    return PST_OK;
}

static bool indexes_are_sane(const struct segment *segment)
{
    int64_t offset = -1;
    int64_t position = -1;
    int64_t timestamp = -1;

    for (uint32_t i = 0; i < segment->offset_count; i++) {
        int64_t next_offset = load_be32(segment->offsets[i].relative_offset.bytes);
        int64_t next_position = load_be32(segment->offsets[i].position.bytes);

        if (next_offset <= offset || next_position <= position || next_position >= segment->size_bytes)
            return false;
        offset = next_offset;
        position = next_position;
    }
    offset = -1;
    for (uint32_t i = 0; i < segment->time_count; i++) {
        int64_t next_offset = load_be32(segment->times[i].relative_offset.bytes);
        int64_t next_timestamp = (int64_t)load_be64(segment->times[i].timestamp.bytes);

        if (next_offset < offset || next_timestamp < timestamp)
            return false;
        offset = next_offset;
        timestamp = next_timestamp;
    }
    return true;
}

static bool indexes_match_summary(const struct segment *segment)
{
    struct segment_summary found = summary_of_indexes(segment);

    return found.offsets_crc == segment->summary.offsets_crc && found.times_crc == segment->summary.times_crc;
}

enum pst_status segment_load_indexes(struct segment *segment)
{
    bool has_summary = segment_has_summary(segment);
    void *offsets = NULL;
    void *times = NULL;
    enum pst_status status;

    free_indexes(segment);
    status = read_index(segment, ".index", sizeof *segment->offsets, &offsets, &segment->offset_count);
    if (status == PST_OK)
        status = read_index(segment, ".timeindex", sizeof *segment->times, &times, &segment->time_count);
    segment->offsets = offsets;
    segment->times = times;
    segment->offset_capacity = segment->offset_count;
    segment->time_capacity = segment->time_count;
    if (status != PST_OK || !indexes_are_sane(segment) || (has_summary && !indexes_match_summary(segment))) {
        free_indexes(segment);
        return status != PST_OK ? status : PST_CORRUPT;
    }
    segment->bytes_since_index = 0;
    segment->max_timestamp_ms = NO_TIMESTAMP;
    segment->max_timestamp_offset = segment->base_offset;
    if (segment->time_count > 0) {
        const struct time_index_entry *last = &segment->times[segment->time_count - 1];

        segment->max_timestamp_ms = (int64_t)load_be64(last->timestamp.bytes);
        segment->max_timestamp_offset = segment->base_offset + load_be32(last->relative_offset.bytes);
    }
    if (has_summary) /* the index lacks its last entry if memory was short */
        segment->max_timestamp_ms = segment->summary.max_timestamp_ms;
    segment->timestamp_source = has_summary ? TIMESTAMP_CHECKED : TIMESTAMP_CLAIMED;
    segment->indexes_loaded = true;
    segment->indexes_checked = has_summary;
    segment->indexes_saved = true;
    return PST_OK;
}

void segment_unload_indexes(struct segment *segment)
{
    BUG_ON(!segment->indexes_saved);
    free_indexes(segment);
}

/* 16 KB, and one entry for each 512 KB of a segment of 1 GB. */
#define SAMPLE_ENTRIES_MAX 2048u

static size_t shrink_indexes(struct index_entry *entry, bool keeps_sample)
{
    struct segment *segment = CONTAINER_OF(entry, struct segment, cached);
    uint32_t step = segment->offset_count / SAMPLE_ENTRIES_MAX + 1;
    uint32_t count = keeps_sample ? segment->offset_count / step : 0;
    struct offset_index_entry *sample = count == 0 ? NULL : malloc(count * sizeof *sample);

    for (uint32_t i = 0; sample != NULL && i < count; i++)
        sample[i] = segment->offsets[(i + 1) * step - 1];
    segment_unload_indexes(segment);
    segment->has_sample = keeps_sample && (sample != NULL || count == 0);
    segment->offsets = sample;
    segment->offset_capacity = segment->offset_count = sample != NULL ? count : 0;
    return segment_index_bytes(segment);
}

void segment_cache_indexes(struct segment *segment, struct index_owner *owner)
{
    if (!segment->indexes_loaded || !segment->indexes_saved)
        return;
    active_index_leave(segment);
    segment->cached.shrink = shrink_indexes;
    index_cache_add(owner, &segment->cached, segment_index_bytes(segment));
}

static int64_t read_time_entry(int fd, off_t position)
{
    struct time_index_entry entry;

    if (position < 0 || pread(fd, &entry, sizeof entry, position) != (ssize_t)sizeof entry)
        return NO_TIMESTAMP;
    return (int64_t)load_be64(entry.timestamp.bytes);
}

int64_t segment_stored_timestamp(const struct segment *segment)
{
    const off_t entry_bytes = sizeof(struct time_index_entry);
    char path[PATH_BYTES];
    int fd = segment->files->open(path_beside(path, segment, ".timeindex", segment->ending), O_RDONLY, 0);
    int64_t timestamp_ms = NO_TIMESTAMP;
    struct stat info;

    if (fd < 0)
        return NO_TIMESTAMP;
    if (fstat(fd, &info) == 0 && info.st_size % entry_bytes == 0)
        timestamp_ms = read_time_entry(fd, info.st_size - entry_bytes);
    if (timestamp_ms > 0 && timestamp_ms < read_time_entry(fd, info.st_size - 2 * entry_bytes))
        timestamp_ms = NO_TIMESTAMP;
    segment->files->close(fd);
    return timestamp_ms > 0 ? timestamp_ms : NO_TIMESTAMP; /* 0 is the padding of a preallocated index */
}

ssize_t segment_read_once(const struct segment *segment, void *to, size_t length, int64_t position, bool wait)
{
    struct iovec part = {to, length};
    bool has_failed = false;
    ssize_t got;

    do
        got = preadv2(segment->fd, &part, 1, position, wait ? 0 : RWF_NOWAIT);
    while (got < 0 && segment_should_read_again(&has_failed));
    if (got < 0 && errno == EOPNOTSUPP) /* overlayfs and tmpfs refuse the flag */
        got = pread(segment->fd, to, length, position);
    if (got < (ssize_t)length) /* even a read that does not wait starts to load the page */
        segment_note_cold(segment, position);
    return got;
}

enum pst_status segment_read_header(const struct segment *segment, int64_t position, int64_t end, bool wait,
                                    struct record_batch_info *ret)
{
    uint8_t raw[RECORD_BATCH_HEADER_BYTES];
    enum pst_status status;
    ssize_t got;

    if (position >= end)
        return PST_EOF;
    status = wait ? segment_ready(segment) : PST_OK;
    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_CORRUPT : status;
    if (segment->fd < 0)
        return PST_AGAIN;
    if (wait)
        segment_note_read(segment, position, sizeof raw);
    got = segment_read_once(segment, raw, sizeof raw, position, wait);
    if (got < 0 && wait)
        note_failed_read(segment);
    if (got < 0)
        return pst_status_of_errno(errno);
    if (!wait && got < (ssize_t)sizeof raw && position + (ssize_t)sizeof raw <= end)
        return PST_AGAIN; /* the next page is not cached */
    status = record_batch_read_header(raw, (size_t)got, ret);
    if (status != PST_OK || (int64_t)ret->size_bytes > end - position)
        return PST_CORRUPT;
    return PST_OK;
}

int64_t segment_find_batch(struct segment *segment, int64_t offset, struct record_batch_info *ret)
{
    int64_t position = 0;

    if (segment->indexes_loaded || segment_load_indexes(segment) == PST_OK)
        position = segment_find(segment, offset);
    while (segment_read_header(segment, position, segment->size_bytes, true, ret) == PST_OK) {
        if (ret->last_offset >= offset)
            return position;
        position += ret->size_bytes;
    }
    return -1;
}
