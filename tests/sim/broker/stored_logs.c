#include "tests/sim/broker/stored_logs.h"

#include "common/bug.h"
#include "common/minmax.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/broker/batches.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define INFLATED_BYTES_MAX (1 << 20)

/* A segment that the image has, with its bytes before the cut. */
struct image_segment {
    char name[64];
    struct str newest, image;
};

static struct image_segment segments[1024];
static unsigned segment_count;
static struct stored_log logs[32];
static unsigned log_count;

static struct str bytes_in_file(const char *path)
{
    size_t length;
    char *bytes = file_get(path, &length);

    return str_of_bytes(bytes, length);
}

static int64_t base_offset_in(const char *path)
{
    return strtoll(strrchr(path, '/') + 1, NULL, 10);
}

/* Returns false at the end of the file's whole batches. */
static bool read_batch_at(struct str file, size_t position, struct record_batch_info *ret)
{
    return record_batch_read_header(file.at + position, file.length - position, ret) == PST_OK &&
           ret->size_bytes <= file.length - position &&
           record_batch_crc_matches(file.at + position, ret->size_bytes);
}

void stored_logs_note_image(const char *name, const char *image_path, int newest_fd)
{
    struct image_segment *segment = &segments[segment_count];
    const char *suffix = strrchr(name, '.');
    char newest_path[64];

    if (suffix == NULL || strcmp(suffix, ".log") != 0 || strstr(name, "-0/") == NULL)
        return;
    BUG_ON(segment_count++ == COUNT_OF(segments));
    snprintf(segment->name, sizeof segment->name, "%s", strchr(name, '/') + 1);
    snprintf(newest_path, sizeof newest_path, "/proc/self/fd/%d", newest_fd);
    segment->newest = bytes_in_file(newest_path);
    segment->image = bytes_in_file(image_path);
}

static int compare_segment_names(const void *a, const void *b)
{
    return strcmp(((const struct image_segment *)a)->name, ((const struct image_segment *)b)->name);
}

static bool is_segment_of(const struct image_segment *segment, const struct stored_log *log)
{
    return str_equal_text(str_of_bytes(segment->name, strcspn(segment->name, "/")), log->partition);
}

/* Names become durable in their order, so the segments whose names the cut has taken are the last ones. */
static int64_t intact_end_in_image(const struct stored_log *log)
{
    int64_t end = 0;

    for (const struct image_segment *segment = segments; segment < segments + segment_count; segment++) {
        struct record_batch_info batch;

        if (!is_segment_of(segment, log))
            continue;
        end = max_i64(end, base_offset_in(segment->name));
        for (size_t at = 0; read_batch_at(segment->newest, at, &batch); at += batch.size_bytes) {
            if (at + batch.size_bytes > segment->image.length ||
                memcmp(segment->newest.at + at, segment->image.at + at, batch.size_bytes) != 0)
                return end;
            end = max_i64(end, batch.last_offset + 1);
        }
    }
    return end;
}

/* The records point into the walker, which therefore stays open. */
static void add_batch(struct stored_log *log, struct stored_record stored)
{
    struct record_walker *walker;

    BUG_ON(record_walker_open(stored.batch_bytes, stored.batch.size_bytes, INFLATED_BYTES_MAX, &walker) !=
           PST_OK);
    while (record_walker_next(walker, &stored.record) == PST_OK) {
        log->records = realloc(log->records, (log->count + 1) * sizeof stored);
        BUG_ON(log->records == NULL);
        stored.is_taken = stored.record.offset >= log->kept_end;
        log->records[log->count++] = stored;
    }
    log->end = max_i64(log->end, stored.batch.last_offset + 1);
}

static void add_segment(struct stored_log *log, const char *name, struct str file)
{
    struct record_batch_info batch;

    log->end = max_i64(log->end, base_offset_in(name));
    for (size_t at = 0; read_batch_at(file, at, &batch); at += batch.size_bytes)
        add_batch(log, (struct stored_record){.batch = batch, .batch_bytes = (const uint8_t *)file.at + at});
}

/* A cut can undo the deletion of the oldest segments, so their records count too. */
static struct stored_log *add_log(struct str partition, int64_t first_offset, bool is_cut)
{
    struct stored_log *log = &logs[log_count];

    BUG_ON(log_count++ == COUNT_OF(logs));
    snprintf(log->partition, sizeof log->partition, "%.*s", STR_FORMAT(partition));
    log->kept_end = is_cut ? intact_end_in_image(log) : INT64_MAX;
    for (const struct image_segment *segment = segments; segment < segments + segment_count; segment++) {
        if (is_segment_of(segment, log) && base_offset_in(segment->name) < first_offset)
            add_segment(log, segment->name, segment->newest);
    }
    return log;
}

void stored_logs_read(const char *root, bool is_cut)
{
    struct stored_log *log = NULL;
    glob_t files;

    qsort(segments, segment_count, sizeof *segments, compare_segment_names);
    if (glob(path_in(root, "*/*-0/*.log"), 0, NULL, &files) != 0)
        return;
    for (size_t i = 0; i < files.gl_pathc; i++) {
        const char *name = strchr(files.gl_pathv[i] + strlen(root) + 1, '/') + 1;
        struct str partition = str_of_bytes(name, strcspn(name, "/"));

        if (log == NULL || !str_equal_text(partition, log->partition))
            log = add_log(partition, base_offset_in(name), is_cut);
        add_segment(log, name, bytes_in_file(files.gl_pathv[i]));
    }
    globfree(&files);
    for (log = logs; log < logs + log_count; log++) {
        if (log->kept_end < log->end)
            trace("the cut takes offsets %" PRId64 " to %" PRId64 " of %s", log->kept_end, log->end - 1,
                  log->partition);
        else
            log->kept_end = INT64_MAX;
    }
}

const struct stored_log *stored_log_at(unsigned index)
{
    return index < log_count ? &logs[index] : NULL;
}

const struct stored_log *stored_log_of(const char *topic)
{
    static const struct stored_log absent = {.kept_end = INT64_MAX};
    char partition[sizeof absent.partition];

    snprintf(partition, sizeof partition, "%s-0", topic);
    for (const struct stored_log *log = logs; log < logs + log_count; log++) {
        if (strcmp(log->partition, partition) == 0)
            return log;
    }
    return &absent;
}

bool stored_is_control(const struct stored_record *stored)
{
    return (stored->batch.attributes & RECORD_BATCH_CONTROL) != 0;
}

struct str stored_header(const struct stored_record *stored, const char *key)
{
    struct str rest = stored->record.raw_headers;
    struct record_header header;

    while (record_header_next(&rest, &header)) {
        if (str_equal_text(header.key, key))
            return header.value;
    }
    return str_null();
}

unsigned stored_id(const struct stored_record *stored)
{
    struct str value = stored_header(stored, ID_HEADER);
    unsigned id = UINT32_MAX;

    if (value.length == sizeof id)
        memcpy(&id, value.at, sizeof id);
    return id;
}

bool stored_decode(const struct stored_record *stored, uint16_t type, const struct message_schema *key_schema,
                   void *ret_key, const struct message_schema *value_schema, void *ret_value)
{
    static struct arena *arena;
    struct wire_reader key = wire_reader_of(stored->record.key.at, stored->record.key.length), value;
    int16_t version;

    if (stored_is_control(stored) || str_is_null(stored->record.value) || wire_read_u16(&key) != type)
        return false;
    if (arena == NULL)
        arena = arena_new(INFLATED_BYTES_MAX);
    arena_clear(arena);
    value = wire_reader_of(stored->record.value.at, stored->record.value.length);
    version = (int16_t)wire_read_u16(&value);
    BUG_ON(ret_key != NULL && message_decode(key_schema, 0, &key, arena, ret_key) != PST_OK);
    BUG_ON(message_decode(value_schema, version, &value, arena, ret_value) != PST_OK);
    return true;
}
