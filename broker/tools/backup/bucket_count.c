/* The records that a restore has abandoned lie inside the gap of the later rounds. So each manifest adds the
 * offsets outside its own gaps, and the count is the size of their union. */
#include "broker/tools/backup/bucket_count.h"

#include "broker/core/log/lost_end.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/record_batch.h"

#include <inttypes.h>
#include <stdlib.h>

struct counted_span {
    struct uuid topic_id;
    int32_t partition;
    int64_t first;
    int64_t end;
};

struct counted_spans {
    const struct manifest_index *index;
    counted_topic_fn *name_of;
    const void *arg;
    struct hashmap *first_offsets; /* the results of read_first_record_offset, as malloc'ed int64_t */
    struct counted_span *at;
    size_t count;
    size_t capacity;
    bool lacks_memory;
};

static void add_counted_span(struct counted_spans *spans, const struct manifest_log *log, int64_t first,
                             int64_t end)
{
    if (ARRAY_RESERVE(spans->at, spans->capacity, spans->count + 1))
        spans->at[spans->count++] = (struct counted_span){
            .topic_id = log->topic_id, .partition = log->partition, .first = first, .end = end};
    else
        spans->lacks_memory = true;
}

/* Few segments span so many offsets, so few need a download. */
static bool may_begin_with_gap(int64_t base_offset, int64_t next_offset)
{
    return next_offset >= log_offset_after_gap(clamp_i64(base_offset, 0, INT64_MAX / 2));
}

/* Returns the offset at which the records of the segment at `position` begin, or 0 if it cannot be read. */
static int64_t read_first_record_offset(struct store *store, const char *key, int64_t position)
{
    struct record_batch_info batch;
    struct store_error ignored;
    struct buf header;
    bool is_read;

    buf_init(&header, RECORD_BATCH_HEADER_BYTES);
    is_read = store_get_bytes(store, key, position, RECORD_BATCH_HEADER_BYTES, &header, &ignored) == PST_OK &&
              record_batch_read_header(buf_view(&header).at, header.length, &batch) == PST_OK;
    buf_free(&header);
    return is_read ? batch.base_offset + log_is_gap_marker(&batch) : 0;
}

static int64_t cached_first_record_offset(struct counted_spans *spans, struct tier_key key, int64_t position)
{
    struct tier_key place = tier_key_of("%" PRId64 " %s", position, key.text);
    int64_t *offset = hashmap_get(spans->first_offsets, str_of(place.text));

    if (offset != NULL)
        return *offset;
    offset = malloc(sizeof *offset);
    if (offset == NULL || hashmap_put(spans->first_offsets, str_of(place.text), offset) != PST_OK) {
        free(offset);
        spans->lacks_memory = true;
        return 0;
    }
    *offset = read_first_record_offset(spans->index->store, key.text, position);
    return *offset;
}

static void add_spans_between_gaps(struct counted_spans *spans, const struct manifest_log *log, int64_t from)
{
    const char *topic = spans->name_of(spans->arg, &log->topic_id), *cluster_id = spans->index->cluster_id;
    char name[TIER_OBJECT_NAME_BYTES];
    struct tier_key prefix;

    if (topic == NULL)
        return;
    prefix = tier_partition_prefix(cluster_id, str_of(topic), &log->topic_id, log->partition);
    for (size_t i = 0; i < log->object_count; i++) {
        const struct tier_object *object = &log->objects[i];

        if (!may_begin_with_gap(object->first_offset, object->next_offset))
            continue;
        add_counted_span(spans, log, from, object->first_offset);
        tier_object_format(object, name);
        from = max_i64(from, cached_first_record_offset(spans, tier_key_of("%s%s", prefix.text, name), 0));
    }
    for (size_t i = 0; i < log->copy.part_count; i++) {
        const struct copy_part *part = &log->copy.parts[i];

        if (part->object.position > 0 || !may_begin_with_gap(part->object.base_offset, part->next_offset))
            continue;
        add_counted_span(spans, log, from, part->object.base_offset);
        from = max_i64(from, cached_first_record_offset(spans, bucket_pack_key(cluster_id, part->pack),
                                                        part->pack_position));
    }
    add_counted_span(spans, log, from, manifest_log_saved_end(log));
}

/* Within a series logs only advance, so the other manifests have the offsets between these two. */
static bool add_spans_of_series(struct counted_spans *spans, const struct manifest_series *series)
{
    struct bucket_manifest first, last = {0};
    struct store_error ignored;
    bool is_read = manifest_index_get(spans->index, series->first->name.id, &first, &ignored) == PST_OK &&
                   (series->last == series->first ||
                    manifest_index_get(spans->index, series->last->name.id, &last, &ignored) == PST_OK);

    for (size_t i = 0; is_read && i < first.log_count; i++)
        add_spans_between_gaps(spans, &first.logs[i], first.logs[i].start_offset);
    for (size_t i = 0; is_read && i < last.log_count; i++) {
        const struct manifest_log *log = &last.logs[i];
        const struct manifest_log *earlier = bucket_manifest_find(&first, &log->topic_id, log->partition);
        int64_t from = earlier == NULL ? log->start_offset
                                       : max_i64(earlier->start_offset, manifest_log_saved_end(earlier));

        add_spans_between_gaps(spans, log, from);
    }
    bucket_manifest_free(&first);
    bucket_manifest_free(&last);
    return is_read && !spans->lacks_memory;
}

static int compare_span_partitions(const struct counted_span *a, const struct counted_span *b)
{
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int compare_counted_spans(const void *left, const void *right)
{
    const struct counted_span *a = left, *b = right;
    int order = compare_span_partitions(a, b);

    return order != 0 ? order : (a->first > b->first) - (a->first < b->first);
}

static uint64_t size_of_span_union(struct counted_spans *spans)
{
    int64_t counted_end = 0;
    uint64_t size = 0;

    qsort(spans->at, spans->count, sizeof *spans->at, compare_counted_spans);
    for (const struct counted_span *span = spans->at; span < spans->at + spans->count; span++) {
        if (span > spans->at && compare_span_partitions(span - 1, span) != 0)
            counted_end = 0;
        counted_end = max_i64(counted_end, span->first);
        if (span->end <= counted_end)
            continue;
        size += (uint64_t)(span->end - counted_end);
        counted_end = span->end;
    }
    return size;
}

bool bucket_count_records(const struct manifest_index *index, counted_topic_fn *name_of, const void *arg,
                          uint64_t *ret)
{
    struct counted_spans spans = {index, name_of, arg, hashmap_new()};
    bool is_known = true;

    if (spans.first_offsets == NULL)
        return false;
    for (size_t i = 0; i < index->series_count && is_known; i++)
        is_known = add_spans_of_series(&spans, &index->series[i]);
    is_known &= spans.count > 0;
    if (is_known)
        *ret = size_of_span_union(&spans);
    hashmap_free_with_values(spans.first_offsets);
    free(spans.at);
    return is_known;
}
