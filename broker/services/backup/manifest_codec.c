/* The bytes of a manifest (bucket_manifest.h). Each number is a big-endian i64, and each list or text begins
 * with its length. Compression removes what that wastes. */
#include "broker/services/backup/bucket_manifest.h"

#include "common/array.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "protocol/wire.h"

#include <zstd.h>
#include <zstd_errors.h>

#define WRITER_NODE_ID      (INT64_C(1) << 32)
#define RECORDER_ENTRY      ((struct run_id){1, WRITER_NODE_ID + 1})
#define MANIFEST_FORMAT     1
#define MANIFEST_NUMBER_MAX (INT64_MAX - 1)
#define MANIFEST_WINDOW_LOG 30        /* zstd lowers it to what the content and its base need */
#define FAR_BASE_BYTES      (1 << 18) /* the ordinary search forgets the start of a larger base */
#define TIME_OF_MANIFEST    (-2)      /* as a copy's time, so that an idle log's bytes stay the same */
#define CLEANED_OFFSET_BIAS 2

enum { ENTRY_HAS_COPY = 1, ENTRY_HAS_PENDING = 2 };

/* ---- encoding ---- */

static void put_field(struct buf *to, int64_t number)
{
    buf_put_be64(to, (uint64_t)number);
}

static void put_sized_text(struct buf *to, struct str text)
{
    buf_put_be64(to, text.length);
    buf_append_str(to, text);
}

static void put_run_id(struct buf *to, struct run_id id)
{
    buf_put_be64(to, id.run);
    put_field(to, id.number);
}

static void put_run_ids(struct buf *to, const struct run_ids *ids)
{
    buf_put_be64(to, ids->count);
    for (size_t i = 0; i < ids->count; i++)
        put_run_id(to, ids->at[i]);
}

/* Releases without writers must read the manifest, and find their own host's name in it. So the writer's hash
 * is stored as the last registered run, with a node id that no broker has. The flag
 * records_deletions precedes it in the same form. */
static void put_registered_and_writer(struct buf *to, const struct manifest_header *header)
{
    buf_put_be64(to, header->registered.count + header->records_deletions + (header->writer_hash != 0));
    for (size_t i = 0; i < header->registered.count; i++)
        put_run_id(to, header->registered.at[i]);
    if (header->records_deletions)
        put_run_id(to, RECORDER_ENTRY);
    if (header->writer_hash != 0)
        put_run_id(to, (struct run_id){header->writer_hash, WRITER_NODE_ID});
}

static void put_manifest_header(struct buf *to, const struct manifest_header *header)
{
    put_field(to, header->node_id);
    put_field(to, header->is_standalone);
    put_field(to, header->has_backup);
    put_field(to, header->is_empty);
    put_field(to, header->generation);
    put_field(to, header->period_ms);
    put_field(to, header->silence_ms);
    put_sized_text(to, str_of(header->host));
    put_run_ids(to, &header->ancestors);
    put_run_ids(to, &header->kept);
    put_registered_and_writer(to, header);
}

static void put_manifest_object(struct buf *to, const struct tier_object *object)
{
    put_field(to, object->first_offset);
    put_field(to, object->next_offset);
    put_field(to, object->max_timestamp_ms);
    put_field(to, object->log_bytes);
    put_field(to, object->size_bytes);
    put_field(to, object->last_epoch);
    put_field(to, object->uploader_epoch);
    put_field(to, object->last_crc);
}

/* A list's own time is not used in a manifest, and release 1.0.0 must still read manifests. So that field has
 * the cleaned offset. It is raised by CLEANED_OFFSET_BIAS, because 1.0.0 and earlier releases write 0 there.
 */
static void put_packed_list(struct buf *to, struct copy_list copy)
{
    struct buf list;

    copy.time_ms = copy.names_cleaned_offset ? copy.cleaned_offset + CLEANED_OFFSET_BIAS : 0;
    copy_list_encode(&copy, &list);
    put_sized_text(to, buf_view(&list));
    if (list.status != PST_OK)
        to->status = list.status;
    buf_free(&list);
    for (size_t i = 0; i < copy.part_count; i++) {
        put_run_id(to, copy.parts[i].pack);
        put_field(to, copy.parts[i].pack_bytes);
        put_field(to, copy.parts[i].pack_position);
    }
}

static void put_manifest_copy(struct buf *to, const struct manifest_log *log, int64_t manifest_ms)
{
    put_field(to, log->is_final);
    put_field(to, log->leader_epoch);
    put_field(to, log->copy.time_ms == manifest_ms ? TIME_OF_MANIFEST : log->copy.time_ms);
    put_packed_list(to, log->copy);
}

static void put_manifest_log(struct buf *to, const struct manifest_log *log, int64_t manifest_ms)
{
    buf_append(to, &log->topic_id, sizeof log->topic_id);
    put_field(to, log->partition);
    put_field(to, log->start_offset);
    put_field(to, log->end_offset);
    put_field(to, log->needed_from);
    buf_put_be64(to, log->object_count);
    for (size_t i = 0; i < log->object_count; i++)
        put_manifest_object(to, &log->objects[i]);
    put_field(to,
              (log->has_copy ? ENTRY_HAS_COPY : 0) | (log->pending.part_count > 0 ? ENTRY_HAS_PENDING : 0));
    if (log->has_copy)
        put_manifest_copy(to, log, manifest_ms);
    if (log->pending.part_count > 0)
        put_packed_list(to, log->pending);
}

enum pst_status bucket_manifest_encode(const struct bucket_manifest *manifest, struct buf *content)
{
    buf_init(content, BACKUP_OBJECT_BYTES_MAX);
    put_run_id(content, manifest->name.id);
    put_field(content, manifest->name.base);
    put_field(content, manifest->name.time_ms);
    put_manifest_header(content, &manifest->header);
    put_field(content, manifest->is_one_moment);
    put_field(content, manifest->has_authorizer);
    put_field(content, manifest->metadata_offset);
    put_sized_text(content, buf_view(&manifest->metadata));
    buf_put_be64(content, manifest->topic_count);
    for (size_t i = 0; i < manifest->topic_count; i++)
        buf_append(content, &manifest->topics[i], sizeof manifest->topics[i]);
    buf_put_be64(content, manifest->log_count);
    for (size_t i = 0; i < manifest->log_count; i++)
        put_manifest_log(content, &manifest->logs[i], manifest->name.time_ms);
    return content->status;
}

/* ---- decoding ---- */

static int64_t read_field(struct wire_reader *reader)
{
    return backup_read_number(reader, 0, MANIFEST_NUMBER_MAX);
}

static bool read_flag_field(struct wire_reader *reader)
{
    return backup_read_number(reader, 0, 1) == 1;
}

static struct str read_sized_text(struct wire_reader *reader, int64_t length_max)
{
    size_t length = (size_t)backup_read_number(reader, 0, length_max);
    const uint8_t *at = wire_read_bytes(reader, length);

    return at == NULL ? STR_LITERAL("") : str_of_bytes(at, length);
}

static struct uuid read_id_field(struct wire_reader *reader)
{
    struct uuid id = {0};
    const uint8_t *at = wire_read_bytes(reader, sizeof id);

    if (at != NULL)
        memcpy(&id, at, sizeof id);
    return id;
}

static struct run_id read_run_id(struct wire_reader *reader)
{
    uint64_t run = wire_read_u64(reader);

    return (struct run_id){run, read_field(reader)};
}

static void read_run_ids(struct wire_reader *reader, struct run_ids *ids)
{
    for (int64_t left = read_field(reader); left > 0 && reader->status == PST_OK; left--) {
        if (ARRAY_RESERVE(ids->at, ids->capacity, ids->count + 1))
            ids->at[ids->count++] = read_run_id(reader);
        else
            wire_fail(reader, PST_NOMEM);
    }
}

static void split_off_writer(struct manifest_header *header)
{
    struct run_ids *ids = &header->registered;

    if (ids->count > 0 && ids->at[ids->count - 1].number == WRITER_NODE_ID &&
        ids->at[ids->count - 1].run != 0)
        header->writer_hash = ids->at[--ids->count].run;
    header->records_deletions = ids->count > 0 && run_id_equal(ids->at[ids->count - 1], RECORDER_ENTRY);
    ids->count -= header->records_deletions;
}

static void read_manifest_header(struct wire_reader *reader, struct manifest_header *header)
{
    struct str host;

    header->node_id = (int32_t)backup_read_number(reader, -1, INT32_MAX);
    header->is_standalone = read_flag_field(reader);
    header->has_backup = read_flag_field(reader);
    header->is_empty = read_flag_field(reader);
    header->generation = backup_read_number(reader, 0, INT32_MAX);
    header->period_ms = read_field(reader);
    header->silence_ms = read_field(reader);
    host = read_sized_text(reader, MANIFEST_HOST_BYTES - 1);
    memcpy(header->host, host.at, host.length);
    for (size_t i = 0; i < host.length; i++) /* it goes to logs and terminals */
        if (header->host[i] < ' ' || header->host[i] > '~' || header->host[i] == '"')
            header->host[i] = '?';
    read_run_ids(reader, &header->ancestors);
    read_run_ids(reader, &header->kept);
    read_run_ids(reader, &header->registered);
    split_off_writer(header);
}

static void read_manifest_object(struct wire_reader *reader, struct manifest_log *log)
{
    int64_t least_end = log->object_count == 0 ? 0 : log->objects[log->object_count - 1].next_offset;
    struct tier_object object = {.first_offset = read_field(reader)};
    char name[TIER_OBJECT_NAME_BYTES];

    object.next_offset = backup_read_number(reader, least_end, MANIFEST_NUMBER_MAX);
    object.max_timestamp_ms = backup_read_number(reader, 0, INT64_MAX);
    object.log_bytes = backup_read_number(reader, 0, INT32_MAX);
    object.size_bytes = backup_read_number(reader, 0, UINT32_MAX);
    object.last_epoch = (int32_t)backup_read_number(reader, -1, INT32_MAX);
    object.uploader_epoch = (int32_t)backup_read_number(reader, -1, INT32_MAX);
    object.last_crc = (uint32_t)backup_read_number(reader, 0, UINT32_MAX);
    tier_object_format(&object, name);
    if (!tier_object_parse(str_of(name), &object))
        wire_fail(reader, PST_INVALID);
    else if (!manifest_log_add_object(log, &object))
        wire_fail(reader, PST_NOMEM);
}

static void read_packed_list(struct wire_reader *reader, struct copy_list *ret)
{
    enum pst_status status = copy_list_decode(read_sized_text(reader, BACKUP_OBJECT_BYTES_MAX), ret);

    if (status != PST_OK)
        wire_fail(reader, status);
    ret->names_cleaned_offset = status == PST_OK && ret->time_ms > 0;
    if (ret->names_cleaned_offset)
        ret->cleaned_offset =
            clamp_i64(ret->time_ms - CLEANED_OFFSET_BIAS, ret->first_dirty, ret->end_offset);
    ret->time_ms = 0;
    for (size_t i = 0; i < ret->part_count; i++) {
        struct copy_part *part = &ret->parts[i];

        part->pack = read_run_id(reader);
        part->pack_bytes = backup_read_number(reader, 1, INT32_MAX);
        part->pack_position = backup_read_number(reader, 0, part->pack_bytes - part->object.size_bytes);
        if (part->pack.run == 0)
            wire_fail(reader, PST_INVALID);
    }
}

static void read_manifest_copy(struct wire_reader *reader, struct manifest_log *log, int64_t manifest_ms)
{
    struct copy_list copy;
    int64_t time_ms;

    log->is_final = read_flag_field(reader);
    log->leader_epoch = (int32_t)backup_read_number(reader, -1, INT32_MAX);
    time_ms = backup_read_number(reader, TIME_OF_MANIFEST, MANIFEST_NUMBER_MAX);
    read_packed_list(reader, &copy);
    copy.time_ms = time_ms == TIME_OF_MANIFEST ? manifest_ms : time_ms;
    if (reader->status == PST_OK && !manifest_log_set_copy(log, &copy))
        wire_fail(reader, PST_NOMEM);
    copy_list_free(&copy);
}

static void read_pending_parts(struct wire_reader *reader, struct manifest_log *log)
{
    struct copy_list list;

    read_packed_list(reader, &list);
    if (list.part_count == 0 || list.epochs.length > 0 || list.producers.length > 0 || list.aborted.count > 0)
        wire_fail(reader, PST_INVALID);
    if (reader->status == PST_OK && !manifest_log_set_pending(log, &list))
        wire_fail(reader, PST_NOMEM);
    copy_list_free(&list);
}

static void read_manifest_log(struct wire_reader *reader, struct bucket_manifest *manifest)
{
    struct uuid topic_id = read_id_field(reader);
    struct manifest_log *log =
        bucket_manifest_add_log(manifest, &topic_id, (int32_t)backup_read_number(reader, 0, INT32_MAX));
    int64_t lists;

    if (log == NULL) {
        wire_fail(reader, PST_NOMEM);
        return;
    }
    log->start_offset = read_field(reader);
    log->end_offset = read_field(reader);
    log->needed_from = read_field(reader);
    for (int64_t left = read_field(reader); left > 0 && reader->status == PST_OK; left--)
        read_manifest_object(reader, log);
    lists = backup_read_number(reader, 0, ENTRY_HAS_COPY | ENTRY_HAS_PENDING);
    if ((lists & ENTRY_HAS_COPY) != 0)
        read_manifest_copy(reader, log, manifest->name.time_ms);
    if ((lists & ENTRY_HAS_PENDING) != 0)
        read_pending_parts(reader, log);
}

enum pst_status bucket_manifest_decode(struct str content, struct bucket_manifest *ret)
{
    struct wire_reader reader = wire_reader_of(content.at, content.length);

    *ret = (struct bucket_manifest){.name.id = read_run_id(&reader)};
    ret->name.base = read_field(&reader);
    ret->name.time_ms = read_field(&reader);
    read_manifest_header(&reader, &ret->header);
    ret->is_one_moment = read_flag_field(&reader);
    ret->has_authorizer = read_flag_field(&reader);
    ret->metadata_offset = backup_read_number(&reader, -1, MANIFEST_NUMBER_MAX);
    buf_init(&ret->metadata, BACKUP_OBJECT_BYTES_MAX);
    buf_append_str(&ret->metadata, read_sized_text(&reader, BACKUP_OBJECT_BYTES_MAX));
    for (int64_t left = read_field(&reader); left > 0 && reader.status == PST_OK; left--) {
        struct uuid topic_id = read_id_field(&reader);

        if (!bucket_manifest_add_topic(ret, &topic_id))
            wire_fail(&reader, PST_NOMEM);
    }
    for (int64_t left = read_field(&reader); left > 0 && reader.status == PST_OK; left--)
        read_manifest_log(&reader, ret);
    bucket_manifest_sort(ret);
    if (reader.status == PST_NOMEM || ret->metadata.status != PST_OK)
        return PST_NOMEM;
    return reader.status == PST_OK && wire_left(&reader) == 0 ? PST_OK : PST_CORRUPT;
}

/* ---- compression ---- */

enum pst_status bucket_manifest_compress(struct str content, struct str base, struct buf *stored)
{
    size_t size = ZSTD_compressBound(content.length);
    ZSTD_CCtx *context;
    uint8_t *to;

    buf_init(stored, BACKUP_OBJECT_BYTES_MAX);
    buf_put_u8(stored, MANIFEST_FORMAT);
    to = buf_reserve(stored, size);
    if (to == NULL)
        return stored->status;
    context = ZSTD_createCCtx();
    if (context == NULL)
        return PST_NOMEM;
    ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1); /* it shows a wrong base */
    if (base.length > FAR_BASE_BYTES) {
        ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, MANIFEST_WINDOW_LOG);
        ZSTD_CCtx_setParameter(context, ZSTD_c_enableLongDistanceMatching, 1);
    }
    ZSTD_CCtx_refPrefix(context, base.at, base.length);
    size = ZSTD_compress2(context, to, size, content.at, content.length);
    ZSTD_freeCCtx(context);
    if (ZSTD_isError(size))
        return PST_NOMEM;
    stored->length += size;
    buf_put_be32(stored, crc32c(0, stored->at, stored->length));
    return stored->status;
}

enum pst_status bucket_manifest_store(const struct bucket_manifest *manifest, struct buf *stored)
{
    struct buf content;
    enum pst_status status = bucket_manifest_encode(manifest, &content);

    *stored = (struct buf){0};
    if (status == PST_OK)
        status = bucket_manifest_compress(buf_view(&content), STR_LITERAL(""), stored);
    buf_free(&content);
    return status;
}

enum pst_status bucket_manifest_expand(struct str stored, struct str base, struct buf *content)
{
    size_t frame_bytes = stored.length - 1 - sizeof(uint32_t), result;
    unsigned long long size;
    ZSTD_DCtx *context;

    buf_init(content, BACKUP_OBJECT_BYTES_MAX);
    if (!backup_content_is_intact(stored))
        return PST_CORRUPT;
    if (stored.at[0] != MANIFEST_FORMAT)
        return PST_UNSUPPORTED;
    size = ZSTD_getFrameContentSize(stored.at + 1, frame_bytes);
    if (size == 0 || size > BACKUP_OBJECT_BYTES_MAX)
        return PST_CORRUPT;
    context = buf_reserve(content, (size_t)size) == NULL ? NULL : ZSTD_createDCtx();
    if (context == NULL)
        return PST_NOMEM;
    result = ZSTD_DCtx_refPrefix(context, base.at, base.length);
    if (!ZSTD_isError(result))
        result = ZSTD_decompressDCtx(context, content->at, (size_t)size, stored.at + 1, frame_bytes);
    ZSTD_freeDCtx(context);
    if (result != size)
        return ZSTD_getErrorCode(result) == ZSTD_error_memory_allocation ? PST_NOMEM : PST_CORRUPT;
    content->length = result;
    return PST_OK;
}
