#include "broker/services/backup/backup_format.h"

#include "common/array.h"
#include "common/crc32c.h"
#include "protocol/wire.h"

#include <inttypes.h>
#include <stdlib.h>

#define BACKUP_FORMAT   0
#define NAME_NUMBER_MAX (INT64_MAX - 1) /* so that each number has a successor */

/* ---- names ---- */

static const char *const backup_kind_names[] = {"snapshot", "report", "list", "keep", "part"};

int backup_version_compare(const struct backup_version *a, const struct backup_version *b)
{
    const int64_t left[] = {a->generation, a->timeline, a->epoch, a->offset, a->time_ms, a->node_id};
    const int64_t right[] = {b->generation, b->timeline, b->epoch, b->offset, b->time_ms, b->node_id};

    for (size_t i = 0; i < sizeof left / sizeof left[0]; i++)
        if (left[i] != right[i])
            return left[i] < right[i] ? -1 : 1;
    return 0;
}

struct tier_key backup_metadata_prefix(const char *cluster_id)
{
    return tier_key_of("%s/metadata/", cluster_id);
}

struct tier_key backup_progress_prefix(const char *cluster_id)
{
    return tier_key_of("%s/progress/", cluster_id);
}

struct tier_key backup_report_prefix(const char *cluster_id, int64_t node_id)
{
    struct tier_key prefix = backup_progress_prefix(cluster_id);

    return tier_key_of("%s%" PRId64 "/", prefix.text, node_id);
}

struct tier_key backup_copy_prefix(const char *cluster_id, struct str topic, const struct uuid *topic_id,
                                   int32_t partition)
{
    struct tier_key prefix = tier_topic_prefix(cluster_id, topic, topic_id);

    return tier_key_of("%scopies/%d/", prefix.text, partition);
}

struct tier_key backup_object_key(const char *prefix, const struct backup_object *object)
{
    const struct backup_version *version = &object->version;
    struct tier_key key =
        tier_key_of("%s%s-%04" PRId64 "-%04" PRId64 "-%010" PRId64 "-%020" PRId64 "-%013" PRId64 "-%" PRId64,
                    prefix, backup_kind_names[object->kind], version->generation, version->timeline,
                    version->epoch, version->offset, version->time_ms, version->node_id);

    if (object->kind != BACKUP_PART)
        return key;
    return tier_key_of("%s-%" PRId64 "-%" PRId64 "-%" PRIu32, key.text, object->base_offset, object->position,
                       object->crc);
}

bool backup_object_parse(struct str name, struct backup_object *ret)
{
    struct backup_version *version = &ret->version;
    int64_t crc = 0;
    int64_t *numbers[] = {&version->generation, &version->timeline, &version->epoch,
                          &version->offset,     &version->time_ms,  &version->node_id,
                          &ret->base_offset,    &ret->position,     &crc};
    struct str rest = name, word;
    struct tier_key canonical;

    *ret = (struct backup_object){.kind = BACKUP_SNAPSHOT};
    if (!str_next_part(&rest, '-', &word))
        return false;
    while (ret->kind < BACKUP_PART && !str_equal_text(word, backup_kind_names[ret->kind]))
        ret->kind++;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0] && str_next_part(&rest, '-', &word); i++)
        if (!str_parse_i64(word, numbers[i]) || *numbers[i] > NAME_NUMBER_MAX)
            return false;
    ret->crc = (uint32_t)crc;
    canonical = backup_object_key("", ret);
    return str_equal_text(name, canonical.text);
}

/* Like str_next_part, but it refuses a part that has spaces around it or no separator after it. */
static bool take_key_part(struct str *rest, char separator, struct str *ret)
{
    size_t length = rest->length;

    return str_next_part(rest, separator, ret) && !str_is_null(*rest) &&
           ret->length + 1 + rest->length == length;
}

bool backup_restore_parse(struct str name, struct past_restore *ret)
{
    struct str generation;

    return take_key_part(&name, '-', &generation) && tier_parse_owner(generation, &ret->generation) &&
           tier_parse_owner(name, &ret->first_epoch); /* it has as many digits */
}

static bool take_topic_id_folder(struct str *rest, struct uuid *ret)
{
    char canonical[UUID_TEXT_LENGTH + 1];
    struct str text;

    if (!take_key_part(rest, '/', &text) || !uuid_parse(text, ret))
        return false;
    uuid_format(ret, canonical);
    return str_equal_text(text, canonical);
}

static bool take_index_folder(struct str *rest, int64_t *ret)
{
    struct str text;

    return take_key_part(rest, '/', &text) && str_parse_i64(text, ret) && *ret <= INT32_MAX &&
           (text.length == 1 || text.at[0] > '0');
}

static bool take_topic_folders(struct str *key, struct partition_key *ret)
{
    struct str cluster_id;

    return take_key_part(key, '/', &cluster_id) && str_take_prefix(key, "topics/") &&
           take_key_part(key, '/', &ret->topic) && take_topic_id_folder(key, &ret->id);
}

bool backup_split_deletion_key(struct str key, struct partition_key *ret)
{
    return take_topic_folders(&key, ret) && str_starts_with(key, "deletion-");
}

bool backup_split_key(struct str key, struct partition_key *ret)
{
    if (!take_topic_folders(&key, ret))
        return false;
    ret->is_of_copy = str_take_prefix(&key, "copies/");
    if (!take_index_folder(&key, &ret->index))
        return false;
    ret->name = key;
    return key.length > 0;
}

/* ---- what all contents share ---- */

static void begin_backup_content(struct buf *to, enum backup_kind kind)
{
    buf_init(to, BACKUP_OBJECT_BYTES_MAX);
    buf_put_u8(to, BACKUP_FORMAT);
    buf_put_u8(to, (uint8_t)kind);
}

static void end_backup_content(struct buf *to)
{
    if (to->status == PST_OK)
        buf_put_be32(to, crc32c(0, to->at, to->length));
}

bool backup_content_is_intact(struct str bytes)
{
    size_t length = bytes.length - sizeof(uint32_t);

    return bytes.length > sizeof(uint32_t) && crc32c(0, bytes.at, length) == load_be32(bytes.at + length);
}

static struct wire_reader open_backup_content(struct str bytes, enum backup_kind kind)
{
    size_t length = backup_content_is_intact(bytes) ? bytes.length - sizeof(uint32_t) : 0;
    struct wire_reader reader = wire_reader_of(bytes.at, length);

    if (wire_read_u8(&reader) != BACKUP_FORMAT)
        wire_fail(&reader, PST_UNSUPPORTED);
    if (wire_read_u8(&reader) != kind)
        wire_fail(&reader, PST_INVALID);
    return reader;
}

static enum pst_status close_backup_content(const struct wire_reader *reader)
{
    if (reader->status == PST_UNSUPPORTED || reader->status == PST_NOMEM)
        return reader->status;
    return reader->status == PST_OK && wire_left(reader) == 0 ? PST_OK : PST_CORRUPT;
}

static void put_backup_number(struct buf *to, int64_t number)
{
    buf_put_be64(to, (uint64_t)number);
}

int64_t backup_read_number(struct wire_reader *reader, int64_t min, int64_t max)
{
    int64_t number = (int64_t)wire_read_u64(reader);

    if (number < min || number > max)
        wire_fail(reader, PST_INVALID);
    return reader->status == PST_OK ? number : min;
}

static int64_t read_natural(struct wire_reader *reader)
{
    return backup_read_number(reader, 0, NAME_NUMBER_MAX);
}

static void put_backup_bytes(struct buf *to, struct str bytes)
{
    buf_put_be32(to, (uint32_t)bytes.length);
    buf_append_str(to, bytes);
}

static struct str read_backup_bytes(struct wire_reader *reader)
{
    uint32_t length = wire_read_u32(reader);
    const uint8_t *at = wire_read_bytes(reader, length);

    return str_of_bytes(at, at == NULL ? 0 : length);
}

/* ---- metadata ---- */

enum pst_status backup_snapshot_decode(struct str bytes, struct backup_snapshot *ret)
{
    struct wire_reader reader = open_backup_content(bytes, BACKUP_SNAPSHOT);

    ret->has_authorizer = wire_read_u8(&reader) != 0;
    ret->content = read_backup_bytes(&reader);
    return close_backup_content(&reader);
}

/* ---- reports ---- */

static struct backup_progress read_report_entry(struct wire_reader *reader)
{
    struct backup_progress entry = {0};
    const uint8_t *id = wire_read_bytes(reader, sizeof entry.topic_id.bytes);

    if (id != NULL)
        memcpy(entry.topic_id.bytes, id, sizeof entry.topic_id.bytes);
    entry.partition = (int32_t)wire_read_u32(reader);
    entry.end_offset = read_natural(reader);
    entry.complete_ms = read_natural(reader);
    entry.is_final = wire_read_u8(reader) != 0;
    return entry;
}

enum pst_status backup_report_decode(struct str bytes, struct backup_report *ret)
{
    struct wire_reader reader = open_backup_content(bytes, BACKUP_REPORT);

    *ret = (struct backup_report){0};
    while (wire_left(&reader) > 0) {
        if (!ARRAY_RESERVE(ret->entries, ret->capacity, ret->count + 1))
            return PST_NOMEM;
        ret->entries[ret->count++] = read_report_entry(&reader);
    }
    return close_backup_content(&reader);
}

/* ---- lists ---- */

static void put_copy_part(struct buf *to, const struct copy_part *part)
{
    struct tier_key name = backup_object_key("", &part->object);

    put_backup_bytes(to, str_of(name.text));
    put_backup_number(to, part->object.size_bytes);
    put_backup_number(to, part->next_offset);
    put_backup_number(to, part->last_position);
    buf_put_be32(to, part->last_crc);
    buf_put_be64(to, part->inode);
}

static void put_copied_aborts(struct buf *to, const struct txn_index_found *aborted)
{
    buf_put_be32(to, aborted->count);
    for (unsigned i = 0; i < aborted->count; i++) {
        put_backup_number(to, aborted->txns[i].producer_id);
        put_backup_number(to, aborted->txns[i].last_offset);
        put_backup_number(to, aborted->txns[i].first_offset);
        put_backup_number(to, aborted->txns[i].last_stable_offset);
    }
}

void copy_list_encode(const struct copy_list *list, struct buf *to)
{
    begin_backup_content(to, BACKUP_LIST);
    put_backup_number(to, list->time_ms);
    put_backup_number(to, list->end_offset);
    put_backup_number(to, list->local_start);
    put_backup_number(to, list->start_offset);
    put_backup_number(to, list->first_dirty);
    put_backup_number(to, list->last_epoch);
    put_backup_number(to, list->first_base);
    put_backup_number(to, list->last_base);
    put_backup_bytes(to, list->epochs);
    put_backup_number(to, list->producers_offset);
    put_backup_bytes(to, list->producers);
    put_copied_aborts(to, &list->aborted);
    for (size_t i = 0; i < list->part_count; i++)
        put_copy_part(to, &list->parts[i]);
    end_backup_content(to);
}

static void read_copied_aborts(struct wire_reader *reader, struct copy_list *list)
{
    struct txn_index_found *aborted = &list->aborted;
    uint32_t count = wire_read_u32(reader);
    int64_t from = list->first_base;

    while (aborted->count < count && reader->status == PST_OK) {
        struct aborted_txn *txn;

        if (!ARRAY_RESERVE(aborted->txns, aborted->capacity, aborted->count + 1)) {
            wire_fail(reader, PST_NOMEM);
            return;
        }
        txn = &aborted->txns[aborted->count++];
        txn->producer_id = backup_read_number(reader, 0, INT64_MAX);
        txn->last_offset = backup_read_number(reader, from, list->last_base - 1);
        txn->first_offset = backup_read_number(reader, 0, txn->last_offset);
        txn->last_stable_offset = read_natural(reader);
        from = txn->last_offset + 1;
    }
}

/* Whether the part continues the segment of the list's last part, or begins a later segment. */
static bool part_follows(const struct copy_list *list, const struct backup_object *object)
{
    const struct copy_part *last = list->part_count == 0 ? NULL : &list->parts[list->part_count - 1];

    if (object->kind != BACKUP_PART || object->base_offset > list->last_base)
        return false;
    if (object->position == 0)
        return object->base_offset >= (last == NULL ? list->first_base : last->next_offset);
    return last != NULL && object->base_offset == last->object.base_offset &&
           object->position == last->object.position + last->object.size_bytes;
}

static void read_copy_part(struct wire_reader *reader, struct copy_list *list)
{
    struct copy_part part = {0};
    struct backup_object *object = &part.object;

    if (!backup_object_parse(read_backup_bytes(reader), object) || !part_follows(list, object)) {
        wire_fail(reader, PST_INVALID);
        return;
    }
    object->size_bytes = backup_read_number(reader, 1, INT32_MAX - object->position);
    part.next_offset = backup_read_number(reader, object->base_offset + 1, list->end_offset);
    part.last_position =
        backup_read_number(reader, object->position, object->position + object->size_bytes - 1);
    part.last_crc = wire_read_u32(reader);
    part.inode = wire_read_u64(reader);
    if (ARRAY_RESERVE(list->parts, list->part_capacity, list->part_count + 1))
        list->parts[list->part_count++] = part;
    else
        wire_fail(reader, PST_NOMEM);
}

enum pst_status copy_list_decode(struct str bytes, struct copy_list *ret)
{
    struct wire_reader reader = open_backup_content(bytes, BACKUP_LIST);

    *ret = (struct copy_list){.time_ms = backup_read_number(&reader, -1, INT64_MAX)};
    ret->end_offset = read_natural(&reader);
    ret->local_start = backup_read_number(&reader, 0, ret->end_offset);
    ret->start_offset = backup_read_number(&reader, 0, ret->local_start);
    ret->cleaned_offset = ret->first_dirty = backup_read_number(&reader, -1, ret->end_offset);
    ret->last_epoch = (int32_t)backup_read_number(&reader, -1, INT32_MAX);
    ret->first_base = backup_read_number(&reader, 0, ret->local_start);
    ret->last_base = backup_read_number(&reader, ret->first_base, ret->end_offset);
    ret->epochs = read_backup_bytes(&reader);
    ret->producers_offset = backup_read_number(&reader, -1, ret->last_base);
    ret->producers = read_backup_bytes(&reader);
    read_copied_aborts(&reader, ret);
    while (wire_left(&reader) > 0)
        read_copy_part(&reader, ret);
    return close_backup_content(&reader);
}

void copy_list_free(struct copy_list *list)
{
    free(list->aborted.txns);
    free(list->parts);
    *list = (struct copy_list){0};
}

int64_t copy_list_bytes(const struct copy_list *list)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < list->part_count; i++)
        bytes += list->parts[i].object.size_bytes;
    return bytes;
}
