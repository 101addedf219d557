#include "protocol/ops/redrive/progress.h"

#include "common/array.h"
#include "common/base64.h"
#include "common/minmax.h"
#include "common/siphash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The metadata is this prefix and decimal numbers with commas between them: the format, the offset, the
 * topic's key, the fields of the pending batch, and a key and an offset for each group or run that
 * is ahead.
 *
 * In the packed format, the runs follow the key 0 as base64. Each has its distance from the end of the one
 * before, and its length, both in Elias's gamma code. So alternating dead letters take one bit each. The
 * oldest format that suffices is written, because a release refuses those that it does not know. */
#define PREFIX           "penstock-redrive"
#define FORMAT           1
#define FORMAT_WITH_RUNS 2
#define FORMAT_PACKED    3

#define UNPACKED_MAX     128  /* groups and runs together */
#define STORED_BYTES     4096 /* the default of offset.metadata.max.bytes */
#define NUMBER_BYTES     sizeof "9223372036854775807"
#define ADVANCE_BYTES    128 /* more than the advances between two checks for room can add */

_Static_assert(sizeof PREFIX + (11 + 2 * UNPACKED_MAX) * NUMBER_BYTES < PROGRESS_TEXT_BYTES,
               "the longest metadata must fit");

void progress_free(struct redrive_progress *progress)
{
    free(progress->runs);
    *progress = (struct redrive_progress){0};
}

int64_t progress_key_of(struct str name)
{
    static const uint64_t key[2] = {0, 0};

    return (int64_t)(siphash128(key, name).low >> 1 | 1);
}

int64_t progress_key_of_topic(const struct uuid *id)
{
    return progress_key_of(str_of_bytes(id, sizeof *id));
}

/* ---- runs ---- */

/* Returns the index of the first run that ends at `offset` or later. */
static size_t find_run_from(const struct redrive_progress *progress, int64_t offset)
{
    size_t low = 0, high = progress->run_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (progress->runs[middle].end < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the run that has the offset or ends just before it, or NULL. */
static const struct letter_run *find_run_at(const struct redrive_progress *progress, int64_t offset)
{
    size_t i = find_run_from(progress, offset);

    return i < progress->run_count && progress->runs[i].first <= offset ? &progress->runs[i] : NULL;
}

static int64_t distance_of_run(const struct redrive_progress *progress, size_t i)
{
    return progress->runs[i].first - (i > 0 ? progress->runs[i - 1].end : 0);
}

/* The code of a positive number is its binary digits, after one zero fewer than it has digits. */
static size_t count_gamma_bits(int64_t number)
{
    return 2 * (size_t)(63 - __builtin_clzll((uint64_t)number)) + 1;
}

static size_t count_run_bits(const struct redrive_progress *progress, size_t first, size_t last)
{
    size_t bits = 0;

    for (size_t i = first; i <= last && i < progress->run_count; i++)
        bits += count_gamma_bits(distance_of_run(progress, i)) +
                count_gamma_bits(progress->runs[i].end - progress->runs[i].first);
    return bits;
}

/* Returns an upper bound. */
static size_t count_packed_bytes(const struct redrive_progress *progress)
{
    return sizeof PREFIX + (12 + 2 * (size_t)progress->ahead_count) * NUMBER_BYTES + progress->run_bits / 6;
}

/* Joins the offsets with the runs that touch them, and with progress->offset if they reach it. */
static void add_letter_run(struct redrive_progress *progress, struct letter_run run)
{
    size_t at = find_run_from(progress, run.first), next = at;
    size_t added = run.first > progress->offset;

    if (added > 0 && (count_packed_bytes(progress) + 2 * ADVANCE_BYTES > PROGRESS_TEXT_BYTES ||
                      !ARRAY_RESERVE(progress->runs, progress->run_capacity, progress->run_count + 1))) {
        progress->lacks_run = true;
        return;
    }
    for (; next < progress->run_count && progress->runs[next].first <= run.end; next++)
        run = (struct letter_run){min_i64(run.first, progress->runs[next].first),
                                  max_i64(run.end, progress->runs[next].end)};
    progress->run_bits -= count_run_bits(progress, at, next);
    if (next < progress->run_count)
        memmove(progress->runs + at + added, progress->runs + next,
                (progress->run_count - next) * sizeof run);
    progress->run_count = progress->run_count + added - (next - at);
    if (added > 0)
        progress->runs[at] = run;
    else
        progress->offset = run.end;
    progress->run_bits += count_run_bits(progress, at, at + added);
}

int64_t progress_count_runs(const struct redrive_progress *progress, int64_t first)
{
    int64_t count = 0;

    for (size_t i = find_run_from(progress, first); i < progress->run_count; i++)
        count += progress->runs[i].end - max_i64(progress->runs[i].first, first);
    return count;
}

/* ---- positions ---- */

int64_t progress_position(const struct redrive_progress *progress, int64_t group)
{
    if (progress_key_is_run(group)) {
        const struct letter_run *run = find_run_at(progress, progress_first_of_run(group));

        return run != NULL ? run->end : max_i64(progress_first_of_run(group), progress->offset);
    }
    for (unsigned i = 0; i < progress->ahead_count; i++) {
        if (progress->ahead[i].group == group)
            return progress->ahead[i].offset;
    }
    return progress->offset;
}

int64_t progress_furthest(const struct redrive_progress *progress)
{
    int64_t furthest =
        progress->run_count > 0 ? progress->runs[progress->run_count - 1].end : progress->offset;

    for (unsigned i = 0; i < progress->ahead_count; i++)
        furthest = max_i64(furthest, progress->ahead[i].offset);
    return furthest;
}

bool progress_has_room(const struct redrive_progress *progress, int64_t group)
{
    size_t bytes = count_packed_bytes(progress) + ADVANCE_BYTES;

    if (!progress_key_is_run(group))
        return group == ALL_SHARE_GROUPS || progress_position(progress, group) > progress->offset ||
               (progress->ahead_count < PROGRESS_GROUPS_MAX && bytes <= STORED_BYTES);
    if (progress_first_of_run(group) <= progress->offset)
        return true;
    if (find_run_at(progress, progress_first_of_run(group)) == NULL)
        bytes += ADVANCE_BYTES; /* so a full progress still lets its runs grow together */
    return bytes <= STORED_BYTES;
}

void progress_advance(struct redrive_progress *progress, int64_t group, int64_t offset)
{
    bool is_named = group != ALL_SHARE_GROUPS && !progress_key_is_run(group);
    unsigned count = 0;

    if (offset <= progress_position(progress, group))
        return;
    if (!is_named)
        add_letter_run(progress, (struct letter_run){max_i64(progress_first_of_run(group), 0), offset});
    for (unsigned i = 0; i < progress->ahead_count; i++) {
        if (progress->ahead[i].group != group && progress->ahead[i].offset > progress->offset)
            progress->ahead[count++] = progress->ahead[i];
    }
    if (is_named && count < PROGRESS_GROUPS_MAX)
        progress->ahead[count++] = (struct group_position){group, offset};
    progress->ahead_count = count;
}

/* ---- the metadata ---- */

struct packed_runs {
    char bytes[PROGRESS_TEXT_BYTES];
    size_t at, end; /* in bits */
};

static void put_gamma_code(struct packed_runs *to, int64_t number)
{
    to->end += count_gamma_bits(number);
    for (size_t bit = to->end - 1; number > 0; number /= 2, bit--)
        to->bytes[bit / 8] |= (char)(number % 2 << bit % 8);
}

static int take_packed_bit(struct packed_runs *from)
{
    size_t bit = from->at++;

    return (uint8_t)from->bytes[bit / 8] >> bit % 8 & 1;
}

/* Returns 0 if only zeros are left, and -1 if the code is cut off or too long. */
static int64_t take_gamma_code(struct packed_runs *from)
{
    int64_t number = 0;
    size_t digits = 0;

    for (; number == 0 && from->at < from->end; digits++)
        number = take_packed_bit(from);
    if (number > 0 && (digits > 63 || digits - 1 > from->end - from->at))
        return -1;
    while (number > 0 && --digits > 0)
        number = 2 * number + take_packed_bit(from);
    return number;
}

static size_t put_packed_runs(const struct redrive_progress *progress, char *text)
{
    struct packed_runs packed = {0};

    for (size_t i = 0; i < progress->run_count; i++) {
        put_gamma_code(&packed, distance_of_run(progress, i));
        put_gamma_code(&packed, progress->runs[i].end - progress->runs[i].first);
    }
    return base64_encode(str_of_bytes(packed.bytes, (packed.end + 7) / 8), text);
}

static bool take_packed_runs(struct str text, struct redrive_progress *ret)
{
    struct packed_runs packed = {0};
    int64_t end = 0, distance;

    if (text.length == 0 || text.length > sizeof packed.bytes)
        return false;
    memcpy(packed.bytes, text.at, text.length);
    if (!base64_decode(packed.bytes, text.length, &packed.end))
        return false;
    packed.end *= 8;
    while ((distance = take_gamma_code(&packed)) > 0) {
        int64_t length = take_gamma_code(&packed);

        if (length <= 0 || distance >= INT64_MAX / 2 - end || length > INT64_MAX - end - distance)
            return false;
        progress_advance(ret, progress_key_of_run(end + distance), end + distance + length);
        end += distance + length;
    }
    return distance == 0;
}

static size_t put_progress_number(char *text, size_t length, int64_t number)
{
    return length + (size_t)snprintf(text + length, PROGRESS_TEXT_BYTES - length, ",%" PRId64, number);
}

static struct str format_progress_as(const struct redrive_progress *progress, int format, char *text)
{
    const struct pending_batch *batch = &progress->pending;
    const int64_t numbers[] = {
        format,           progress->offset, progress->topic_key,  batch->end,         batch->group,
        batch->topic_key, batch->partition, batch->lowest_offset, batch->producer_id, batch->producer_epoch,
        batch->sequence};
    size_t length = sizeof PREFIX - 1;

    memcpy(text, PREFIX, length);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        length = put_progress_number(text, length, numbers[i]);
    for (unsigned i = 0; i < progress->ahead_count; i++) {
        length = put_progress_number(text, length, progress->ahead[i].group);
        length = put_progress_number(text, length, progress->ahead[i].offset);
    }
    if (format == FORMAT_PACKED) {
        length = put_progress_number(text, length, ALL_SHARE_GROUPS);
        text[length++] = ',';
        return str_of_bytes(text, length + put_packed_runs(progress, text + length));
    }
    for (size_t i = 0; i < progress->run_count; i++) {
        length = put_progress_number(text, length, progress_key_of_run(progress->runs[i].first));
        length = put_progress_number(text, length, progress->runs[i].end);
    }
    return str_of_bytes(text, length);
}

struct str progress_format(const struct redrive_progress *progress, char text[PROGRESS_TEXT_BYTES])
{
    bool has_runs = progress->run_count > 0 || progress_key_is_run(progress->pending.group);

    if (progress->lacks_run || count_packed_bytes(progress) > PROGRESS_TEXT_BYTES)
        return str_null();
    if (progress->ahead_count + progress->run_count + (progress->pending.end > 0) <= UNPACKED_MAX) {
        struct str unpacked = format_progress_as(progress, has_runs ? FORMAT_WITH_RUNS : FORMAT, text);

        if (unpacked.length <= STORED_BYTES)
            return unpacked;
    }
    return format_progress_as(progress, FORMAT_PACKED, text);
}

static bool take_progress_number(struct str *list, int64_t max, int64_t *ret)
{
    struct str item;

    return str_next_item(list, &item) && str_parse_i64(item, ret) && *ret >= 0 && *ret <= max;
}

static bool take_pending_batch(struct str *list, struct pending_batch *ret)
{
    return take_progress_number(list, INT64_MAX, &ret->end) &&
           take_progress_number(list, INT64_MAX, &ret->group) &&
           take_progress_number(list, INT64_MAX, &ret->topic_key) &&
           take_progress_number(list, INT32_MAX, &ret->partition) &&
           take_progress_number(list, INT64_MAX, &ret->lowest_offset) &&
           take_progress_number(list, INT64_MAX, &ret->producer_id) &&
           take_progress_number(list, INT16_MAX, &ret->producer_epoch) &&
           take_progress_number(list, INT32_MAX, &ret->sequence);
}

static bool has_entry_for(const struct redrive_progress *progress, int64_t group)
{
    return group == ALL_SHARE_GROUPS || progress_key_is_run(group) ||
           progress->ahead_count < PROGRESS_GROUPS_MAX ||
           progress_position(progress, group) > progress->offset;
}

bool progress_parse(int64_t offset, struct str metadata, struct redrive_progress *ret)
{
    int64_t format, written_offset;

    *ret = (struct redrive_progress){.offset = max_i64(offset, 0)};
    if (!str_take_prefix(&metadata, PREFIX ","))
        return true;
    if (!take_progress_number(&metadata, FORMAT_PACKED, &format) ||
        !take_progress_number(&metadata, INT64_MAX, &written_offset))
        return false;
    if (written_offset != offset)
        return true;
    if (!take_progress_number(&metadata, INT64_MAX, &ret->topic_key) ||
        !take_pending_batch(&metadata, &ret->pending))
        return false;
    while (!str_is_null(metadata) && !str_starts_with(metadata, "0,")) {
        struct group_position one;

        if (!take_progress_number(&metadata, INT64_MAX, &one.group) ||
            !take_progress_number(&metadata, INT64_MAX, &one.offset) || one.group == ALL_SHARE_GROUPS ||
            !has_entry_for(ret, one.group))
            return false;
        progress_advance(ret, one.group, one.offset);
    }
    if (format == FORMAT_PACKED ? !str_take_prefix(&metadata, "0,") || !take_packed_runs(metadata, ret)
                                : !str_is_null(metadata))
        return false;
    return has_entry_for(ret, ret->pending.group) && !ret->lacks_run;
}
