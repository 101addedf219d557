#include "broker/core/log/files/checkpoint.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/text_line.h"
#include "common/array.h"
#include "common/buf.h"
#include "common/crc32c.h"
#include "common/json/json_reader.h"
#include "common/minmax.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

/* A topic name has at most 249 characters, a partition 10, an offset 19, a tag 8. */
#define NUMBERS_BYTES_MAX (1u + 10u + 1u + 19u + 1u + 8u)
#define LINE_BYTES_MAX    (249u + NUMBERS_BYTES_MAX)
#define FILE_BYTES_MAX    ((size_t)CHECKPOINT_COUNT_MAX * LINE_BYTES_MAX)
#define CRC_ENTRY_NAME    "#crc32c"
#define CRC_ENTRY_START   CRC_ENTRY_NAME " 00 "
#define TAGS_ENTRY_START  "#topic-tags="
#define TOUCH_SECONDS     600 /* a new file time costs a write too */
#define TAG_DIGITS        8u

struct stored_entry {
    uint32_t topic_at; /* position in `names` */
    uint32_t topic_length;
    uint32_t topic_tag;
    int32_t partition;
    int64_t offset;
};

struct offset_checkpoint {
    struct stored_entry *entries; /* in insertion order */
    unsigned *sorted;             /* indexes of entries by (topic, partition); NULL until sorted */
    unsigned count;
    size_t capacity;
    struct buf names;
    bool has_tags;
};

uint32_t offset_checkpoint_tag_of(const struct uuid *topic_id)
{
    return uuid_is_zero(topic_id) ? 0 : crc32c(0, topic_id->bytes, sizeof topic_id->bytes);
}

struct offset_checkpoint *offset_checkpoint_new(void)
{
    struct offset_checkpoint *checkpoint = calloc(1, sizeof *checkpoint);

    if (checkpoint != NULL)
        buf_init(&checkpoint->names, FILE_BYTES_MAX);
    return checkpoint;
}

void offset_checkpoint_free(struct offset_checkpoint *checkpoint)
{
    if (checkpoint == NULL)
        return;
    buf_free(&checkpoint->names);
    free(checkpoint->sorted);
    free(checkpoint->entries);
    free(checkpoint);
}

static struct str checkpoint_topic(const struct offset_checkpoint *checkpoint,
                                   const struct stored_entry *entry)
{
    return str_of_bytes(checkpoint->names.at + entry->topic_at, entry->topic_length);
}

void checkpointed_name_add(struct checkpointed_name *found, const struct offset_checkpoint *checkpoint,
                           struct str topic, int32_t partition, const struct uuid *topic_id)
{
    uint32_t own_tag = offset_checkpoint_tag_of(topic_id), tag;

    if (checkpoint == NULL)
        return;
    tag = offset_checkpoint_find_tag(checkpoint, topic, partition);
    found->has_this_topic |= tag == own_tag || own_tag == 0;
    found->has_other_topic |= tag != own_tag && tag != 0;
    found->highest_offset =
        max_i64(found->highest_offset, offset_checkpoint_find(checkpoint, topic, partition));
}

unsigned offset_checkpoint_count(const struct offset_checkpoint *checkpoint)
{
    return checkpoint->count;
}

struct offset_checkpoint_entry offset_checkpoint_entry(const struct offset_checkpoint *checkpoint,
                                                       unsigned index)
{
    const struct stored_entry *entry = &checkpoint->entries[index];

    return (struct offset_checkpoint_entry){checkpoint_topic(checkpoint, entry), entry->partition,
                                            entry->offset, entry->topic_tag};
}

enum pst_status offset_checkpoint_add(struct offset_checkpoint *checkpoint, struct str topic,
                                      int32_t partition, int64_t offset)
{
    return offset_checkpoint_add_entry(checkpoint,
                                       (struct offset_checkpoint_entry){topic, partition, offset, 0});
}

enum pst_status offset_checkpoint_add_entry(struct offset_checkpoint *checkpoint,
                                            struct offset_checkpoint_entry entry)
{
    if (checkpoint->count == CHECKPOINT_COUNT_MAX)
        return PST_FULL;
    if (!ARRAY_RESERVE(checkpoint->entries, checkpoint->capacity, checkpoint->count + 1))
        return PST_NOMEM;
    checkpoint->entries[checkpoint->count] =
        (struct stored_entry){.topic_at = (uint32_t)checkpoint->names.length,
                              .topic_length = (uint32_t)entry.topic.length,
                              .topic_tag = entry.topic_tag,
                              .partition = entry.partition,
                              .offset = entry.offset};
    buf_append_str(&checkpoint->names, entry.topic);
    if (checkpoint->names.status != PST_OK)
        return checkpoint->names.status;
    checkpoint->count++;
    checkpoint->has_tags |= entry.topic_tag != 0;
    free(checkpoint->sorted);
    checkpoint->sorted = NULL;
    return PST_OK;
}

void offset_checkpoint_set(struct offset_checkpoint *checkpoint, unsigned index, int64_t offset)
{
    checkpoint->entries[index].offset = offset;
}

/* ---- search ---- */

static int compare_with(const struct offset_checkpoint *checkpoint, const struct stored_entry *entry,
                        struct str topic, int32_t partition)
{
    int order = str_compare(checkpoint_topic(checkpoint, entry), topic);

    if (order != 0)
        return order;
    return (entry->partition > partition) - (entry->partition < partition);
}

static int compare_entries(const void *left, const void *right, void *arg)
{
    const struct offset_checkpoint *checkpoint = arg;
    const struct stored_entry *other = &checkpoint->entries[*(const unsigned *)right];

    return compare_with(checkpoint, &checkpoint->entries[*(const unsigned *)left],
                        checkpoint_topic(checkpoint, other), other->partition);
}

void offset_checkpoint_sort(struct offset_checkpoint *checkpoint)
{
    if (checkpoint->sorted != NULL || checkpoint->count == 0)
        return;
    checkpoint->sorted = malloc(checkpoint->count * sizeof *checkpoint->sorted);
    if (checkpoint->sorted == NULL)
        return; /* searches fall back to a linear scan */
    for (unsigned i = 0; i < checkpoint->count; i++)
        checkpoint->sorted[i] = i;
    qsort_r(checkpoint->sorted, checkpoint->count, sizeof *checkpoint->sorted, compare_entries, checkpoint);
}

static const struct stored_entry *find_stored_entry(const struct offset_checkpoint *checkpoint,
                                                    struct str topic, int32_t partition)
{
    unsigned low = 0;
    unsigned high = checkpoint->count;

    if (checkpoint->sorted == NULL) {
        for (unsigned i = 0; i < checkpoint->count; i++)
            if (compare_with(checkpoint, &checkpoint->entries[i], topic, partition) == 0)
                return &checkpoint->entries[i];
        return NULL;
    }
    while (low < high) {
        unsigned middle = low + (high - low) / 2;
        const struct stored_entry *entry = &checkpoint->entries[checkpoint->sorted[middle]];
        int order = compare_with(checkpoint, entry, topic, partition);

        if (order == 0)
            return entry;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

int64_t offset_checkpoint_find(const struct offset_checkpoint *checkpoint, struct str topic,
                               int32_t partition)
{
    const struct stored_entry *entry = find_stored_entry(checkpoint, topic, partition);

    return entry == NULL ? -1 : entry->offset;
}

uint32_t offset_checkpoint_find_tag(const struct offset_checkpoint *checkpoint, struct str topic,
                                    int32_t partition)
{
    const struct stored_entry *entry = find_stored_entry(checkpoint, topic, partition);

    return entry == NULL ? 0 : entry->topic_tag;
}

/* ---- file ---- */

static const char tag_digits[] = "0123456789abcdef";

static void parse_topic_tags(struct offset_checkpoint *checkpoint, struct str digits)
{
    if (digits.length != (size_t)checkpoint->count * TAG_DIGITS)
        return;
    for (size_t i = 0; i < digits.length; i++) {
        const char *digit = memchr(tag_digits, digits.at[i], sizeof tag_digits - 1);
        uint32_t *tag = &checkpoint->entries[i / TAG_DIGITS].topic_tag;

        *tag = *tag << 4 | (digit == NULL ? 0 : (uint32_t)(digit - tag_digits));
    }
    checkpoint->has_tags = checkpoint->count > 0;
}

static enum pst_status parse_line(struct offset_checkpoint *checkpoint, struct str line, bool has_crc,
                                  const char **ret_reason)
{
    struct str topic, more;
    int64_t partition, offset;

    if (!text_word_next(&line, &topic) || memchr(topic.at, '\0', topic.length) != NULL ||
        !text_number_next(&line, 0, INT32_MAX, &partition) ||
        !text_number_next(&line, 0, INT64_MAX, &offset) || text_word_next(&line, &more)) {
        *ret_reason = "an entry is not \"<topic> <partition> <offset>\"";
        return PST_CORRUPT;
    }
    if (str_equal_text(topic, CRC_ENTRY_NAME)) /* another program has rewritten the file */
        return PST_OK;
    if (!str_take_prefix(&topic, TAGS_ENTRY_START))
        return offset_checkpoint_add(checkpoint, topic, (int32_t)partition, offset);
    if (has_crc)
        parse_topic_tags(checkpoint, topic);
    return PST_OK;
}

static enum pst_status parse_checkpoint_entries(struct offset_checkpoint *checkpoint, struct str rest,
                                                int64_t count, bool has_crc, const char **ret_reason)
{
    struct str line, more;

    for (int64_t i = 0; i < count; i++) {
        enum pst_status status;

        if (!text_line_next(&rest, &line)) {
            *ret_reason = "fewer entries than the count in line 2";
            return PST_CORRUPT;
        }
        status = parse_line(checkpoint, line, has_crc, ret_reason);
        if (status != PST_OK)
            return status;
    }
    while (text_line_next(&rest, &line)) {
        if (text_word_next(&line, &more)) {
            *ret_reason = "more entries than the count in line 2";
            return PST_CORRUPT;
        }
    }
    return PST_OK;
}

/* Takes the entry with the CRC from the `*count` entries in *rest, if there is one. Returns false if the CRC
 * does not match. */
static bool take_crc_entry(struct str *rest, int64_t *count, bool *ret_has_crc)
{
    int64_t crc;

    *ret_has_crc = *count > 0 && str_take_prefix(rest, CRC_ENTRY_START);
    if (!*ret_has_crc)
        return true;
    --*count;
    return text_line_number(rest, 0, UINT32_MAX, &crc) && crc == crc32c(0, rest->at, rest->length);
}

enum pst_status offset_checkpoint_parse(struct str text, struct offset_checkpoint **ret,
                                        const char **ret_reason)
{
    struct offset_checkpoint *checkpoint = offset_checkpoint_new();
    const char *reason = NULL;
    enum pst_status status = PST_CORRUPT;
    int64_t version, count;
    bool has_crc;

    if (checkpoint == NULL)
        return PST_NOMEM;
    if (!text_line_number(&text, 0, 0, &version))
        reason = "the first line is not version 0";
    else if (!text_line_number(&text, 0, CHECKPOINT_COUNT_MAX + 2, &count))
        reason = "the second line is not a count";
    else if (!take_crc_entry(&text, &count, &has_crc))
        reason = "the entries do not match their CRC";
    else
        status = parse_checkpoint_entries(checkpoint, text, count, has_crc, &reason);
    if (status != PST_OK) {
        offset_checkpoint_free(checkpoint);
        if (status == PST_CORRUPT && ret_reason != NULL)
            *ret_reason = reason;
        return status;
    }
    offset_checkpoint_sort(checkpoint);
    *ret = checkpoint;
    return PST_OK;
}

enum pst_status offset_checkpoint_load(const char *dir_path, const char *file_name,
                                       struct offset_checkpoint **ret, const char **ret_reason)
{
    enum pst_status status;
    char *content;
    size_t length;

    status = text_file_load(dir_path, file_name, FILE_BYTES_MAX, &content, &length, ret_reason);
    if (status != PST_OK)
        return status;
    if (length == 0) /* Apache Kafka creates empty checkpoints at its first start */
        status = PST_NOT_FOUND;
    else
        status = offset_checkpoint_parse(str_of_bytes(content, length), ret, ret_reason);
    free(content);
    return status;
}

/* Writes a space and the number so that they end at `end`, and returns their start. */
static char *prepend_number(char *end, uint64_t number)
{
    do
        *--end = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    *--end = ' ';
    return end;
}

/* A broker writes a line for each partition every few seconds, and printf would take most of that time. */
static void append_checkpoint_line(struct buf *to, const struct offset_checkpoint *checkpoint,
                                   const struct stored_entry *entry)
{
    char numbers[48];
    char *end = numbers + sizeof numbers;
    const char *start =
        prepend_number(prepend_number(end - 1, (uint64_t)entry->offset), (uint32_t)entry->partition);

    end[-1] = '\n';
    buf_append_str(to, checkpoint_topic(checkpoint, entry));
    buf_append(to, start, (size_t)(end - start));
}

static void append_topic_tags(struct buf *to, const struct offset_checkpoint *checkpoint)
{
    buf_append_text(to, TAGS_ENTRY_START);
    for (unsigned i = 0; i < checkpoint->count; i++) {
        char digits[TAG_DIGITS];

        for (unsigned k = 0; k < TAG_DIGITS; k++)
            digits[k] = tag_digits[checkpoint->entries[i].topic_tag >> 4 * (TAG_DIGITS - 1 - k) & 15];
        buf_append(to, digits, sizeof digits);
    }
    buf_append_text(to, " 0 0\n");
}

/* Returns whether the file has this text and can still be written, and then keeps its time current. */
static bool touch_if_unchanged(const struct file_ops *files, const char *dir_path, const char *file_name,
                               struct str text)
{
    char path[PATH_MAX], part[16384];
    struct stat info;
    bool is_same;
    int fd;

    snprintf(path, sizeof path, "%s/%s", dir_path, file_name);
    fd = files->open(path, O_RDWR, 0);
    if (fd < 0)
        return false;
    is_same = fstat(fd, &info) == 0 && info.st_size == (off_t)text.length;
    for (size_t at = 0; is_same && at < text.length; at += sizeof part) {
        size_t length = min_size(sizeof part, text.length - at);

        is_same = file_read_exactly(fd, part, length, (off_t)at) == PST_OK &&
                  memcmp(part, text.at + at, length) == 0;
    }
    if (is_same && llabs(time(NULL) - info.st_mtime) > TOUCH_SECONDS) /* the clock may go back */
        is_same = futimens(fd, NULL) == 0;
    files->close(fd);
    return is_same;
}

static enum pst_status save_checkpoint_text(const struct offset_checkpoint *checkpoint,
                                            const struct file_ops *files, const char *dir_path,
                                            const char *file_name, bool only_if_changed)
{
    struct buf entries, text;

    /* A buffer that grew in steps would leave its earlier blocks in memory. Untouched pages cost nothing. */
    buf_init(&entries, FILE_BYTES_MAX);
    buf_reserve(&entries, checkpoint->names.length + (size_t)checkpoint->count * NUMBERS_BYTES_MAX);
    for (unsigned i = 0; i < checkpoint->count; i++)
        append_checkpoint_line(&entries, checkpoint, &checkpoint->entries[i]);
    if (checkpoint->has_tags)
        append_topic_tags(&entries, checkpoint);
    if (entries.status != PST_OK)
        return text_file_save(files, dir_path, file_name, &entries);
    buf_init(&text, FILE_BYTES_MAX);
    buf_printf(&text, "0\n%u\n", checkpoint->count == 0 ? 0 : checkpoint->count + 1 + checkpoint->has_tags);
    if (checkpoint->count > 0) {
        buf_printf(&text, CRC_ENTRY_START "%" PRIu32 "\n", crc32c(0, entries.at, entries.length));
        buf_append_str(&text, buf_view(&entries));
    }
    text_file_free(&entries);
    if (!only_if_changed || text.status != PST_OK ||
        !touch_if_unchanged(files, dir_path, file_name, buf_view(&text)))
        return text_file_save(files, dir_path, file_name, &text);
    text_file_free(&text);
    return PST_OK;
}

enum pst_status offset_checkpoint_save(const struct offset_checkpoint *checkpoint,
                                       const struct file_ops *files, const char *dir_path,
                                       const char *file_name)
{
    return save_checkpoint_text(checkpoint, files, dir_path, file_name, false);
}

enum pst_status offset_checkpoint_update(const struct offset_checkpoint *checkpoint,
                                         const struct file_ops *files, const char *dir_path,
                                         const char *file_name)
{
    return save_checkpoint_text(checkpoint, files, dir_path, file_name, true);
}

/* ---- clean shutdown ---- */

bool clean_shutdown_exists(const char *dir_path)
{
    /* An error counts as unclean: an unnecessary recovery is harmless. */
    return text_file_find(dir_path, CLEAN_SHUTDOWN_FILE) == PST_OK;
}

#define CLEAN_SHUTDOWN_BYTES_MAX 4096u

/* {"version":0,"brokerEpoch":12} */
int64_t clean_shutdown_epoch(const char *dir_path)
{
    struct json_reader reader = {.allows_unknown_fields = true};
    const char *reason;
    char *content;
    size_t length;
    int64_t epoch = -1;

    if (text_file_load(dir_path, CLEAN_SHUTDOWN_FILE, CLEAN_SHUTDOWN_BYTES_MAX, &content, &length, &reason) !=
        PST_OK)
        return -1;
    if (!JSON_READ_FIELDS(json_reader_open(&reader, content, length), {"brokerEpoch", .number = &epoch}))
        epoch = -1;
    free(content);
    return epoch;
}

enum pst_status clean_shutdown_remove(const struct file_ops *files, const char *dir_path)
{
    return text_file_remove(files, dir_path, CLEAN_SHUTDOWN_FILE);
}

enum pst_status clean_shutdown_write(const struct file_ops *files, const char *dir_path, int64_t broker_epoch)
{
    struct buf text;

    buf_init(&text, FILE_BYTES_MAX);
    buf_printf(&text, "{\"version\":0,\"brokerEpoch\":%" PRId64 "}", broker_epoch);
    return text_file_save(files, dir_path, CLEAN_SHUTDOWN_FILE, &text);
}
