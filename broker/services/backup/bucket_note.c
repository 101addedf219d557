#include "broker/services/backup/bucket_note.h"

#include "broker/core/log/files/text_file.h"
#include "common/crc32c.h"
#include "protocol/wire.h"

#include <stdlib.h>

/* A note always has the same size, and fits into one sector, because a full disk has it overwritten
 * in place. */
#define NOTE_BYTES_MAX 512

static void put_noted_id(struct buf *to, struct run_id id)
{
    buf_put_be64(to, id.run);
    buf_put_be64(to, (uint64_t)id.number);
}

enum pst_status bucket_note_save(const struct file_ops *files, const char *dir,
                                 const struct bucket_note *note)
{
    enum pst_status status;
    struct buf bytes;

    buf_init(&bytes, NOTE_BYTES_MAX);
    for (size_t i = 0; i < BUCKET_NOTE_RUNS; i++)
        put_noted_id(&bytes, note->sent[i]);
    put_noted_id(&bytes, note->checked.id);
    buf_put_be64(&bytes, (uint64_t)note->checked.time_ms);
    buf_put_be64(&bytes, (uint64_t)note->checked.base);
    buf_put_be64(&bytes, (uint64_t)note->base.time_ms);
    buf_put_be64(&bytes, (uint64_t)note->dir_birth_ns);
    buf_put_be32(&bytes, crc32c(0, buf_view(&bytes).at, bytes.length));
    status = bytes.status == PST_OK ? text_file_force(files, dir, BUCKET_NOTE_FILE, buf_view(&bytes))
                                    : bytes.status;
    buf_free(&bytes);
    return status;
}

static int64_t read_noted_number(struct wire_reader *reader)
{
    return backup_read_number(reader, 0, INT64_MAX - 1);
}

static struct run_id read_noted_id(struct wire_reader *reader)
{
    uint64_t run = wire_read_u64(reader);

    return (struct run_id){run, read_noted_number(reader)};
}

static enum pst_status decode_bucket_note(struct str bytes, struct bucket_note *ret)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    struct bucket_note note;

    for (size_t i = 0; i < BUCKET_NOTE_RUNS; i++)
        note.sent[i] = read_noted_id(&reader);
    note.checked.id = read_noted_id(&reader);
    note.checked.time_ms = read_noted_number(&reader);
    note.checked.base = read_noted_number(&reader);
    note.base = (struct manifest_name){.id = {note.checked.id.run, note.checked.base},
                                       .base = note.checked.base,
                                       .time_ms = read_noted_number(&reader)};
    note.dir_birth_ns =
        wire_left(&reader) > sizeof(uint32_t) ? read_noted_number(&reader) : 0; /* a later addition */
    if (reader.status != PST_OK || !backup_content_is_intact(bytes))
        return PST_CORRUPT;
    *ret = note;
    return PST_OK;
}

enum pst_status bucket_note_load(const char *dir, struct bucket_note *ret)
{
    size_t length;
    char *bytes;
    enum pst_status status = text_file_load(dir, BUCKET_NOTE_FILE, NOTE_BYTES_MAX, &bytes, &length, NULL);

    *ret = (struct bucket_note){0};
    if (status != PST_OK)
        return status;
    status = decode_bucket_note(str_of_bytes(bytes, length), ret);
    free(bytes);
    return status;
}

enum pst_status bucket_restored_save(const struct file_ops *files, const char *dir,
                                     const struct bucket_manifest *manifest)
{
    struct buf stored;
    enum pst_status status = bucket_manifest_store(manifest, &stored);

    stored.status = status;
    return text_file_save(files, dir, BUCKET_RESTORED_FILE, &stored);
}

enum pst_status bucket_restored_load(const char *dir, struct bucket_manifest *ret)
{
    struct buf content;
    size_t length;
    char *bytes;
    enum pst_status status =
        text_file_load(dir, BUCKET_RESTORED_FILE, BACKUP_OBJECT_BYTES_MAX, &bytes, &length, NULL);

    *ret = (struct bucket_manifest){0};
    if (status != PST_OK)
        return status;
    status = bucket_manifest_expand(str_of_bytes(bytes, length), STR_LITERAL(""), &content);
    if (status == PST_OK)
        status = bucket_manifest_decode(buf_view(&content), ret);
    if (status != PST_OK)
        bucket_manifest_free(ret);
    buf_free(&content);
    free(bytes);
    return status;
}
