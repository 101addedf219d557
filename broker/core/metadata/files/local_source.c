#include "broker/core/metadata/files/local_source.h"

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/metadata/files/names.h"
#include "common/array.h"
#include "common/minmax.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define LOCAL_OFFSET_DIGITS    20u
#define LOCAL_FILE_BYTES_MAX   2147483647u /* Kafka's largest segment */
#define QUORUM_STATE_BYTES_MAX (1u << 20)

bool local_segment_parse(const char *name, int64_t *ret_base)
{
    return strlen(name) > LOCAL_OFFSET_DIGITS && strcmp(name + LOCAL_OFFSET_DIGITS, ".log") == 0 &&
           str_parse_i64(str_of_bytes(name, LOCAL_OFFSET_DIGITS), ret_base) && *ret_base >= 0;
}

int64_t local_quorum_number(const char *folder, const char *name)
{
    char path[PATH_MAX + sizeof QUORUM_STATE_FILE], pattern[64];
    const char *at;
    int64_t number;
    size_t length;
    char *text;

    snprintf(path, sizeof path, "%s/" QUORUM_STATE_FILE, folder);
    snprintf(pattern, sizeof pattern, "\"%s\":", name);
    if (file_read_all(path, QUORUM_STATE_BYTES_MAX, &text, &length) != PST_OK)
        return -1;
    at = strstr(text, pattern);
    number = at == NULL ? -1 : strtoll(at + strlen(pattern), NULL, 10);
    free(text);
    return number;
}

bool local_folder_is_empty(const char *folder)
{
    DIR *listing = opendir(folder);
    const struct dirent *entry;
    bool is_empty = true;

    if (listing == NULL)
        return false;
    while (is_empty && (entry = readdir(listing)) != NULL) {
        struct snapshot_id id;
        struct stat info;

        if (snapshot_file_parse(entry->d_name, &id))
            is_empty = id.offset == 0;
        else if (local_segment_parse(entry->d_name, &id.offset))
            is_empty = fstatat(dirfd(listing), entry->d_name, &info, 0) == 0 && info.st_size == 0;
    }
    closedir(listing);
    return is_empty;
}

/* ---- batches ---- */

static void note_source_fault(struct local_source *source, const char *name, const char *text)
{
    if (source->fault[0] == '\0')
        snprintf(source->fault, sizeof source->fault, "%.60s: %.120s", name, text);
}

static void note_damaged_byte(struct local_source *source, const char *name, size_t at)
{
    char text[48];

    snprintf(text, sizeof text, "damaged at byte %zu", at);
    note_source_fault(source, name, text);
}

/* Returns the position of the next batch after the bad one at `at`, or the file's length. A user's value may
 * look like a batch, so a position that a search finds counts only if batches fill the rest of the file. */
static size_t skip_bad_metadata(struct str file, size_t at)
{
    struct record_batch_info info;
    uint32_t size;

    if (record_batch_size(file.at + at, file.length - at, &size) == PST_OK && size < file.length - at &&
        metadata_batch_is_intact(file.at + at + size, file.length - at - size, &info))
        return at + size;
    while (++at < file.length) {
        size_t end = at, intact_end = at;

        while (metadata_batch_is_intact(file.at + end, file.length - end, &info))
            intact_end = end += info.size_bytes;
        while (end > at && end < file.length &&
               record_batch_size(file.at + end, file.length - end, &size) == PST_OK)
            end += size;
        if (end == file.length)
            return at;
        at = intact_end;
    }
    return file.length;
}

static bool add_source_batch(struct local_source *source, const char *at,
                             const struct record_batch_info *info)
{
    if (!ARRAY_RESERVE(source->batches, source->capacity, source->count + 1))
        return false;
    source->batches[source->count++] = (struct local_batch){.bytes = str_of_bytes(at, info->size_bytes),
                                                            .offset = info->base_offset,
                                                            .end_offset = info->last_offset + 1,
                                                            .time_ms = info->max_timestamp_ms,
                                                            .epoch = info->leader_epoch,
                                                            .crc = info->crc};
    return true;
}

enum pst_status local_source_add_unwritten(struct local_source *source, const struct local_batch *batch)
{
    if (!ARRAY_RESERVE(source->batches, source->capacity, source->count + 1))
        return PST_NOMEM;
    source->batches[source->count++] = *batch;
    source->unwritten = batch->bytes;
    source->tail_offset = batch->end_offset;
    source->known_end = max_i64(source->known_end, batch->end_offset);
    return PST_OK;
}

/* The CRC covers neither the offset nor the epoch. */
static bool is_next_in_source(const struct local_source *source, const struct record_batch_info *info,
                              bool follows_damage)
{
    if (info->leader_epoch < 0 || info->base_offset > LOCAL_OFFSET_MAX ||
        (source->count > 0 && info->base_offset < source->batches[source->count - 1].end_offset))
        return false;
    return follows_damage ? info->base_offset >= source->tail_offset
                          : info->base_offset == source->tail_offset;
}

/* `file` begins with `offset`, and at `start` in the log. */
static enum pst_status read_source_batches(struct local_source *source, const char *name, struct str file,
                                           int64_t offset, struct segment_position start)
{
    size_t at = 0, intact_end = 0;

    source->has_tail = true;
    source->tail = start;
    source->tail_offset = offset;
    while (at < file.length) {
        struct record_batch_info info;

        if (!metadata_batch_is_intact(file.at + at, file.length - at, &info)) {
            at = skip_bad_metadata(file, at);
            continue;
        }
        if (!is_next_in_source(source, &info, at > intact_end)) {
            note_damaged_byte(source, name, intact_end);
            source->known_end =
                max_i64(source->known_end, min_i64(source->tail_offset, LOCAL_OFFSET_MAX) + 1);
            at += info.size_bytes;
            continue;
        }
        if (at > intact_end)
            note_damaged_byte(source, name, intact_end);
        if (!add_source_batch(source, file.at + at, &info))
            return PST_NOMEM;
        intact_end = at += info.size_bytes;
        source->tail_offset = info.last_offset + 1;
        source->tail.bytes = start.bytes + (int64_t)at;
        source->reached = source->tail;
    }
    source->torn_bytes = (int64_t)(file.length - intact_end);
    source->known_end = max_i64(source->known_end, source->tail_offset);
    return PST_OK;
}

static void take_source_snapshot(struct local_source *source, const char *name, struct snapshot_id id,
                                 struct str file)
{
    struct record_batch_info info = {0};
    size_t at = 0;

    source->known_end = max_i64(source->known_end, id.offset);
    while (metadata_batch_is_intact(file.at + at, file.length - at, &info))
        at += info.size_bytes;
    /* The footer is a control batch, and so is the header. */
    if (at < file.length || at == info.size_bytes || (info.attributes & RECORD_BATCH_CONTROL) == 0) {
        note_damaged_byte(source, name, at);
        return;
    }
    source->snapshot = file;
    source->snapshot_id = id;
    source->snapshot_ms = info.max_timestamp_ms;
}

/* ---- files ---- */

/* The source owns the content. A file that the disk cannot read is damage, and *ret is then null. */
static enum pst_status load_source_file(struct local_source *source, const char *dir, const char *name,
                                        struct str *ret)
{
    char **files = realloc(source->files, (source->file_count + 1) * sizeof *files);
    char path[PATH_MAX + NAME_MAX + 2];
    enum pst_status status;
    size_t length;

    *ret = str_null();
    if (files == NULL)
        return PST_NOMEM;
    source->files = files;
    snprintf(path, sizeof path, "%s/%s", dir, name);
    status = file_read_all(path, LOCAL_FILE_BYTES_MAX, &files[source->file_count], &length);
    if (status != PST_OK) {
        note_source_fault(source, name, pst_status_text(status));
        return status == PST_IO ? PST_OK : status;
    }
    *ret = str_of_bytes(files[source->file_count++], length);
    source->file_bytes = (int64_t)length;
    return PST_OK;
}

static enum pst_status read_listed_metadata(struct local_source *source, const char *folder,
                                            struct dirent *const *entries, int count)
{
    enum pst_status status = PST_OK;
    struct snapshot_id id;
    struct str file;
    int64_t base;
    int first = 0;

    for (int i = count - 1; i >= 0 && status == PST_OK && str_is_null(source->snapshot); i--) {
        if (!snapshot_file_parse(entries[i]->d_name, &id))
            continue;
        status = load_source_file(source, folder, entries[i]->d_name, &file);
        take_source_snapshot(source, entries[i]->d_name, id, str_is_null(file) ? STR_LITERAL("") : file);
    }
    for (int i = 0; i < count; i++) {
        if (local_segment_parse(entries[i]->d_name, &base) && base <= source->snapshot_id.offset)
            first = i; /* the snapshot replaces the segments before this one */
    }
    for (int i = first; i < count && status == PST_OK; i++) {
        if (!local_segment_parse(entries[i]->d_name, &base))
            continue;
        status = load_source_file(source, folder, entries[i]->d_name, &file);
        if (status == PST_OK)
            status = read_source_batches(source, entries[i]->d_name, file, base,
                                         (struct segment_position){.base = base, .bytes = 0});
        source->has_tail = !str_is_null(file);
    }
    return status;
}

enum pst_status local_source_read_folder(const char *dir, struct local_source *source)
{
    struct dirent **entries;
    char folder[PATH_MAX];
    enum pst_status status;
    int count;

    snprintf(folder, sizeof folder, "%s/" METADATA_DIR_NAME, dir);
    count = scandir(folder, &entries, NULL, alphasort);
    if (count < 0)
        return errno == ENOENT ? PST_OK : pst_status_of_errno(errno);
    source->exists = true;
    status = read_listed_metadata(source, folder, entries, count);
    while (count > 0)
        free(entries[--count]);
    free(entries);
    return status;
}

/* meta.properties has no checksum, but the copy's CRC covers the cluster id. With a changed id, the broker
 * would lose its place in the object store, and overwrite this proof. */
static bool find_changed_cluster_id(struct str file, const char *cluster_id, struct local_source *source)
{
    char other[CLUSTER_ID_LENGTH_MAX + 1];
    struct local_copy copy;

    snprintf(other, sizeof other, "%s", cluster_id);
    for (size_t bit = 0, count = 8 * strlen(other); bit < count; bit++) {
        other[bit / 8] ^= (char)(1 << bit % 8);
        if (local_copy_parse(file, other, &copy)) {
            snprintf(source->fault, sizeof source->fault,
                     "one bit of " META_PROPERTIES_FILE " has changed; correct its line to cluster.id=%.100s",
                     other);
            return true;
        }
        other[bit / 8] ^= (char)(1 << bit % 8);
    }
    return false;
}

enum pst_status local_source_read_copy(const char *dir, const char *cluster_id, struct local_source *source)
{
    struct local_copy copy;
    struct str file;
    enum pst_status status = load_source_file(source, dir, METADATA_COPY_FILE, &file);

    source->exists = status != PST_NOT_FOUND;
    if (!local_copy_parse(file, cluster_id, &copy)) {
        if (find_changed_cluster_id(file, cluster_id, source))
            return PST_INVALID;
        note_damaged_byte(source, METADATA_COPY_FILE, 0);
        return status == PST_NOMEM ? PST_NOMEM : PST_OK;
    }
    take_source_snapshot(source, METADATA_COPY_FILE, copy.id, copy.snapshot);
    source->reached = copy.position;
    return read_source_batches(source, METADATA_COPY_FILE, copy.batches, copy.id.offset, copy.position);
}

void local_source_free(struct local_source *source)
{
    for (size_t i = 0; i < source->file_count; i++)
        free(source->files[i]);
    free(source->files);
    free(source->batches);
    *source = (struct local_source){0};
}
