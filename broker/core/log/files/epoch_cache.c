#include "broker/core/log/files/epoch_cache.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/text_line.h"
#include "common/array.h"
#include "common/buf.h"
#include "common/bytes.h"
#include "common/crc32c.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* One line is at most "2147483647 9223372036854775807\n". */
#define FILE_BYTES_MAX (32u + EPOCH_CACHE_COUNT_MAX * 32u)

struct epoch_cache {
    struct epoch_entry *entries; /* both fields rise strictly */
    unsigned count;
    size_t capacity;
};

struct epoch_cache *epoch_cache_new(void)
{
    return calloc(1, sizeof(struct epoch_cache));
}

void epoch_cache_free(struct epoch_cache *cache)
{
    if (cache == NULL)
        return;
    free(cache->entries);
    free(cache);
}

static enum pst_status reserve(struct epoch_cache *cache, unsigned count)
{
    if (count > EPOCH_CACHE_COUNT_MAX)
        return PST_FULL;
    return ARRAY_RESERVE(cache->entries, cache->capacity, count) ? PST_OK : PST_NOMEM;
}

/* ---- file ---- */

static const char *parse_epochs(struct epoch_cache *cache, struct str rest, unsigned count)
{
    struct str line, more;

    for (unsigned i = 0; i < count; i++) {
        int64_t epoch, offset;

        if (!text_line_next(&rest, &line))
            return "fewer entries than the count in line 2";
        if (!text_number_next(&line, 0, INT32_MAX, &epoch) ||
            !text_number_next(&line, 0, INT64_MAX, &offset) || text_word_next(&line, &more))
            return "an entry is not \"<epoch> <offset>\"";
        if (i > 0 && (epoch <= cache->entries[i - 1].epoch || offset <= cache->entries[i - 1].start_offset))
            return "the entries are not in increasing order";
        cache->entries[i] = (struct epoch_entry){(int32_t)epoch, offset};
        cache->count = i + 1;
    }
    while (text_line_next(&rest, &line))
        if (text_word_next(&line, &more))
            return "more entries than the count in line 2";
    return NULL;
}

enum pst_status epoch_cache_parse(struct epoch_cache *cache, struct str text, const char **ret_reason)
{
    struct epoch_cache fresh = {0};
    const char *reason = NULL;
    enum pst_status status;
    int64_t version, count;

    if (!text_line_number(&text, 0, 0, &version)) {
        reason = "the first line is not version 0";
        goto corrupt;
    }
    if (!text_line_number(&text, 0, EPOCH_CACHE_COUNT_MAX, &count)) {
        reason = "the second line is not a count";
        goto corrupt;
    }
    status = reserve(&fresh, (unsigned)count);
    if (status != PST_OK)
        return status;
    reason = parse_epochs(&fresh, text, (unsigned)count);
    if (reason != NULL)
        goto corrupt;
    free(cache->entries);
    *cache = fresh;
    return PST_OK;

corrupt:
    free(fresh.entries);
    if (ret_reason != NULL)
        *ret_reason = reason;
    return PST_CORRUPT;
}

enum pst_status epoch_cache_load(struct epoch_cache *cache, const char *dir_path, const char **ret_reason)
{
    enum pst_status status;
    char *content;
    size_t length;

    status = text_file_load(dir_path, EPOCH_CACHE_FILE, FILE_BYTES_MAX, &content, &length, ret_reason);
    if (status == PST_OK && length == 0) { /* Apache Kafka creates an empty file for a new partition */
        free(content);
        status = PST_NOT_FOUND;
    }
    if (status == PST_NOT_FOUND) {
        cache->count = 0;
        return PST_OK;
    }
    if (status != PST_OK)
        return status;
    status = epoch_cache_parse(cache, str_of_bytes(content, length), ret_reason);
    free(content);
    return status;
}

static void append_first_epochs(const struct epoch_cache *cache, unsigned count, struct buf *to)
{
    buf_printf(to, "0\n%u\n", count);
    for (unsigned i = 0; i < count; i++)
        buf_printf(to, "%" PRId32 " %" PRId64 "\n", cache->entries[i].epoch, cache->entries[i].start_offset);
}

void epoch_cache_encode(const struct epoch_cache *cache, struct buf *to)
{
    buf_init(to, FILE_BYTES_MAX);
    append_first_epochs(cache, cache->count, to);
}

void epoch_cache_append_below(const struct epoch_cache *cache, int64_t end_offset, struct buf *to)
{
    unsigned count = cache->count;

    while (count > 0 && cache->entries[count - 1].start_offset >= end_offset)
        count--;
    append_first_epochs(cache, count, to);
}

enum pst_status epoch_cache_save(const struct epoch_cache *cache, const struct file_ops *files,
                                 const char *dir_path)
{
    struct buf text;

    /* An idle partition should not spend a disk block on an empty cache. */
    if (cache->count == 0 && text_file_find(dir_path, EPOCH_CACHE_FILE) == PST_NOT_FOUND)
        return PST_OK;
    epoch_cache_encode(cache, &text);
    return text_file_save(files, dir_path, EPOCH_CACHE_FILE, &text);
}

/* ---- changes ---- */

enum pst_status epoch_cache_assign(struct epoch_cache *cache, int32_t epoch, int64_t start_offset,
                                   bool *ret_changed)
{
    const struct epoch_entry *last = cache->count == 0 ? NULL : &cache->entries[cache->count - 1];
    enum pst_status status;

    if (epoch < 0 || start_offset < 0)
        return PST_INVALID;
    if (last != NULL && epoch == last->epoch && start_offset >= last->start_offset) {
        *ret_changed = false;
        return PST_OK;
    }
    status = reserve(cache, cache->count + 1);
    if (status != PST_OK)
        return status;
    /* An entry that does not precede the new one in both epoch and offset belongs to a diverged history. */
    while (cache->count > 0 && (cache->entries[cache->count - 1].epoch >= epoch ||
                                cache->entries[cache->count - 1].start_offset >= start_offset))
        cache->count--;
    cache->entries[cache->count++] = (struct epoch_entry){epoch, start_offset};
    *ret_changed = true;
    return PST_OK;
}

bool epoch_cache_truncate_from_end(struct epoch_cache *cache, int64_t end_offset)
{
    unsigned before = cache->count;

    while (cache->count > 0 && cache->entries[cache->count - 1].start_offset >= end_offset)
        cache->count--;
    return cache->count != before;
}

bool epoch_cache_truncate_from_start(struct epoch_cache *cache, int64_t start_offset)
{
    unsigned gone = 0;

    while (gone < cache->count && cache->entries[gone].start_offset <= start_offset)
        gone++;
    if (gone == 0)
        return false;
    gone--; /* keep the epoch of the first remaining record */
    if (gone == 0 && cache->entries[0].start_offset == start_offset)
        return false;
    memmove(cache->entries, cache->entries + gone, (cache->count - gone) * sizeof *cache->entries);
    cache->count -= gone;
    cache->entries[0].start_offset = start_offset;
    return true;
}

/* ---- lookups ---- */

int32_t epoch_cache_latest(const struct epoch_cache *cache)
{
    return cache->count == 0 ? NO_EPOCH : cache->entries[cache->count - 1].epoch;
}

int32_t epoch_cache_at(const struct epoch_cache *cache, int64_t offset)
{
    int32_t epoch = NO_EPOCH;

    for (unsigned i = 0; i < cache->count && cache->entries[i].start_offset <= offset; i++)
        epoch = cache->entries[i].epoch;
    return epoch;
}

bool epoch_cache_crc(const struct epoch_cache *cache, int64_t offset, int64_t end_offset, uint32_t *ret)
{
    unsigned low = 0;
    unsigned high = cache->count;

    while (low < high) {
        unsigned middle = low + (high - low) / 2;

        if (cache->entries[middle].start_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    *ret = 0;
    if (low == 0)
        return false;
    for (unsigned i = low - 1; i < cache->count && cache->entries[i].start_offset < end_offset; i++) {
        uint8_t bytes[12];

        store_be32(bytes, (uint32_t)cache->entries[i].epoch);
        store_be64(bytes + 4, (uint64_t)(i < low ? offset : cache->entries[i].start_offset));
        *ret = crc32c(*ret, bytes, sizeof bytes);
    }
    return true;
}

void epoch_cache_end(const struct epoch_cache *cache, int32_t epoch, int64_t log_end_offset,
                     int32_t *ret_epoch, int64_t *ret_end_offset)
{
    unsigned above = 0; /* first entry with a higher epoch */

    *ret_epoch = NO_EPOCH;
    *ret_end_offset = -1;
    if (epoch < 0 || cache->count == 0)
        return;
    if (epoch == epoch_cache_latest(cache)) {
        *ret_epoch = epoch;
        *ret_end_offset = log_end_offset;
        return;
    }
    while (above < cache->count && cache->entries[above].epoch <= epoch)
        above++;
    if (above == cache->count)
        return;
    *ret_epoch = above == 0 ? epoch : cache->entries[above - 1].epoch;
    *ret_end_offset = cache->entries[above].start_offset;
}

unsigned epoch_cache_last(const struct epoch_cache *cache, int64_t log_end_offset, struct epoch_entry *ret,
                          unsigned count_max)
{
    unsigned count = 0;

    for (unsigned i = epoch_cache_count(cache); i > 0 && count < count_max; i--) {
        struct epoch_entry entry = epoch_cache_entry(cache, i - 1);

        if (entry.start_offset < log_end_offset)
            ret[count++] = entry;
    }
    return count;
}

unsigned epoch_cache_count(const struct epoch_cache *cache)
{
    return cache->count;
}

struct epoch_entry epoch_cache_entry(const struct epoch_cache *cache, unsigned index)
{
    return cache->entries[index];
}
