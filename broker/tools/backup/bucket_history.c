#include "broker/tools/backup/bucket_history.h"

#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

#define PROBLEMS_BYTES_MAX (1u << 20) /* of one partition; further ones are dropped */
#define DAMAGE_ADVICE      "put back an intact copy of the object"

struct history_reader {
    const struct bucket_contents *bucket;
    enum history_depth depth;
    struct partition_history *history;
    const struct bucket_partition *partition;
    struct store_error error;
    struct cli_progress progress;
    uint64_t done_count;
    uint64_t total_count;
};

static void show_history_progress(struct history_reader *reader)
{
    struct store_counters counters;

    store_counters(reader->bucket->store, &counters);
    cli_progress_show(&reader->progress, reader->done_count, counters.downloaded_bytes, reader->done_count,
                      reader->total_count);
}

/* ---- problems ---- */

static void add_history_problem(struct partition_history *history, const char *text)
{
    buf_append(&history->problems, text, strlen(text) + 1);
}

static void add_missing_offsets(struct partition_history *history, int64_t first, int64_t next)
{
    char text[80];

    snprintf(text, sizeof text, "offsets %" PRId64 " to %" PRId64 " are missing", first, next - 1);
    add_history_problem(history, text);
}

/* Notes damage as a problem. Returns false for any other failure, which says nothing about the object. */
static bool tolerate_damage(struct history_reader *reader, enum pst_status status)
{
    if (status != PST_CORRUPT && status != PST_NOT_FOUND && status != PST_OUT_OF_RANGE)
        return status == PST_OK;
    add_history_problem(reader->history, reader->error.text);
    return true;
}

static enum pst_status explain_undecoded(struct history_reader *reader, const char *key,
                                         enum pst_status status)
{
    if (status == PST_OK)
        return status;
    if (status == PST_UNSUPPORTED)
        return store_fail(&reader->error, status, "use that release", "a later release has written %s", key);
    if (status == PST_CORRUPT)
        return store_fail(&reader->error, status, DAMAGE_ADVICE, "%s is damaged", key);
    return store_fail(&reader->error, status, "try again", "%s: %s", key, pst_status_text(status));
}

/* ---- one object ---- */

static struct tier_key history_object_key(const struct history_reader *reader,
                                          const struct tier_object *object)
{
    const struct bucket_topic *topic = reader->history->topic;
    struct tier_key prefix = tier_partition_prefix(reader->bucket->cluster_id, str_of(topic->name),
                                                   &topic->id, reader->history->index);
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(object, name);
    return tier_key_of("%s%s", prefix.text, name);
}

static enum pst_status read_history_tail(struct history_reader *reader, const struct tier_object *object,
                                         struct tier_tail *ret)
{
    struct tier_key key = history_object_key(reader, object);
    enum pst_status status;
    struct buf bytes;

    buf_init(&bytes, TIER_TAIL_BYTES_MAX);
    status = store_get_bytes(reader->bucket->store, key.text, object->log_bytes,
                             object->size_bytes - object->log_bytes, &bytes, &reader->error);
    if (status == PST_OK)
        status = explain_undecoded(reader, key.text, tier_tail_decode(object, buf_view(&bytes), ret));
    buf_free(&bytes);
    return status;
}

static enum pst_status verify_history_object(struct history_reader *reader, const struct tier_object *object)
{
    struct tier_key key = history_object_key(reader, object);
    struct tier_tail tail = {0};
    enum pst_status status = read_history_tail(reader, object, &tail);

    for (unsigned i = 0; i < tail.chunk_count && status == PST_OK; i++) {
        const struct tier_chunk *chunk = &tail.chunks[i];
        struct store_download download = {.position = chunk->position, .length = chunk->size_bytes, .fd = -1};

        status = store_get(reader->bucket->store, key.text, &download, &reader->error);
        if (status == PST_OK && download.crc != chunk->crc)
            status = store_fail(&reader->error, PST_CORRUPT, DAMAGE_ADVICE,
                                "offsets %" PRId64 " to %" PRId64 " are damaged in %s", chunk->first_offset,
                                chunk->next_offset - 1, key.text);
        show_history_progress(reader);
    }
    tier_tail_free(&tail);
    return status;
}

/* ---- the end of the history ---- */

/* As in an election, the later leader epoch wins, and then the later end. */
static bool object_ranks_above(const struct tier_object *a, const struct tier_object *b)
{
    return a->last_epoch != b->last_epoch ? a->last_epoch > b->last_epoch : a > b;
}

/* Returns the best object that ranks below `bound`, which may be NULL. */
static const struct tier_object *best_object_below(const struct bucket_partition *partition,
                                                   const struct tier_object *bound)
{
    const struct tier_object *best = NULL;

    for (size_t i = 0; i < partition->object_count; i++) {
        const struct tier_object *object = &partition->objects[i];

        if ((bound == NULL || object_ranks_above(bound, object)) &&
            (best == NULL || object_ranks_above(object, best)))
            best = object;
    }
    return best;
}

static bool end_with_last_object(struct history_reader *reader)
{
    struct partition_history *history = reader->history;
    const struct tier_object *object = NULL;

    while ((object = best_object_below(reader->partition, object)) != NULL) {
        enum pst_status status = read_history_tail(reader, object, &history->tail);

        if (status == PST_OK)
            status =
                explain_undecoded(reader, history_object_key(reader, object).text,
                                  epoch_cache_parse(history->epochs, buf_view(&history->tail.epochs), NULL));
        if (status == PST_OK) {
            history->source = HISTORY_FROM_OBJECTS;
            history->last = object;
            history->end = object->next_offset;
            break;
        }
        tier_tail_free(&history->tail);
        if (!tolerate_damage(reader, status))
            return false;
    }
    return true;
}

static enum pst_status end_with_newer_copy(struct history_reader *reader)
{
    struct partition_history *history = reader->history;
    const struct bucket_contents *bucket = reader->bucket;
    const struct copy_list *list = &history->copy.list;
    const struct tier_object *last = history->last;
    struct tier_key prefix = backup_copy_prefix(bucket->cluster_id, str_of(history->topic->name),
                                                &history->topic->id, history->index);
    enum pst_status status = backup_read_copy(bucket->store, prefix.text, &history->copy, &reader->error);

    if (status != PST_OK ||
        (last != NULL && !backup_prefers_copy(&history->copy, last->last_epoch, last->next_offset)))
        return status;
    if (last == NULL) /* even if the copy is lost, its offsets are not given out again */
        history->start = history->end = list->end_offset;
    status =
        backup_verify_copy(bucket->store, &history->copy, reader->depth != HISTORY_NAMES, &reader->error);
    if (status == PST_OK)
        status =
            explain_undecoded(reader, prefix.text, epoch_cache_parse(history->epochs, list->epochs, NULL));
    if (status != PST_OK)
        return status;
    history->source = HISTORY_FROM_COPY;
    history->start = list->start_offset;
    history->end = list->end_offset;
    history->copy_bytes = copy_list_bytes(list);
    history->complete_ms = list->time_ms;
    return PST_OK;
}

/* ---- its start ---- */

int64_t history_end_of_generation(const struct bucket_contents *bucket,
                                  const struct partition_history *history, int64_t generation)
{
    size_t next = 0;

    while (next < bucket->restore_count && bucket->restores[next].generation <= generation)
        next++;
    for (unsigned i = 0; next < bucket->restore_count && i < epoch_cache_count(history->epochs); i++) {
        struct epoch_entry entry = epoch_cache_entry(history->epochs, i);

        if (entry.epoch >= bucket->restores[next].first_epoch)
            return entry.start_offset;
    }
    return INT64_MAX;
}

static void apply_published_start(const struct history_reader *reader)
{
    struct partition_history *history = reader->history;
    const struct start_marker *marker = &reader->partition->start;
    int64_t start =
        min_i64(marker->offset, history_end_of_generation(reader->bucket, history, marker->generation));

    /* The epochs in a tail begin at the log start, which may be newer than the marker. */
    if (history->source == HISTORY_FROM_OBJECTS && epoch_cache_count(history->epochs) > 0 &&
        reader->partition->objects[0].last_epoch != NO_EPOCH)
        start = max_i64(start, epoch_cache_entry(history->epochs, 0).start_offset);
    history->start = max_i64(history->start, start);
    if (history->start > history->end) {
        history->source = HISTORY_EMPTY;
        history->end = history->start;
        history->copy_bytes = 0;
    }
}

static void note_history_gap(struct partition_history *history, int64_t first, int64_t next)
{
    if (first >= next)
        return;
    add_missing_offsets(history, first, next);
    history->start = max_i64(history->start, next);
}

/* Follows the objects back from the end, and raises the start above the last gap. */
static bool follow_objects_back(struct history_reader *reader)
{
    struct partition_history *history = reader->history;
    int64_t covered = history->source == HISTORY_FROM_COPY ? history->copy.list.local_start : history->end;
    int64_t start = history->start;

    for (size_t i = reader->partition->object_count; i > 0; i--) {
        const struct tier_object *object = &reader->partition->objects[i - 1];

        if (object->next_offset <= start)
            break;
        if (object->next_offset > history->end ||
            epoch_cache_at(history->epochs, object->next_offset - 1) != object->last_epoch) {
            history->diverged_count++;
            continue;
        }
        if (reader->depth == HISTORY_ALL && !tolerate_damage(reader, verify_history_object(reader, object)))
            return false;
        note_history_gap(history, object->next_offset, covered);
        if (object->first_offset < covered && history->start == start)
            history->object_bytes += object->log_bytes;
        covered = min_i64(covered, object->first_offset);
    }
    note_history_gap(history, start, covered);
    return true;
}

/* ---- all partitions ---- */

static void compare_with_report(const struct history_reader *reader)
{
    struct partition_history *history = reader->history;
    const struct backup_progress *reported =
        backup_find_progress(&reader->bucket->report, &history->topic->id, history->index);

    if (reported != NULL && reported->end_offset > history->end)
        add_missing_offsets(history, history->end, reported->end_offset);
    if (history->problems.length > 0) {
        history->complete_ms = -1;
    } else if (reported != NULL && reported->complete_ms == BACKUP_NEVER_COMPLETE) {
        history->is_unfinished = history->complete_ms < 0;
    } else if (reported != NULL) {
        history->complete_ms = max_i64(history->complete_ms, reported->complete_ms);
        history->is_final = reported->is_final && reported->end_offset == history->end;
    }
}

static bool read_partition_history(struct history_reader *reader)
{
    struct partition_history *history = reader->history;

    history->complete_ms = -1;
    history->diverged_count = reader->partition->dropped_count;
    buf_init(&history->problems, PROBLEMS_BYTES_MAX);
    history->epochs = epoch_cache_new();
    if (history->epochs == NULL)
        return explain_undecoded(reader, history->topic->name, PST_NOMEM) == PST_OK;
    if (!end_with_last_object(reader))
        return false;
    if (reader->partition->has_copy && !tolerate_damage(reader, end_with_newer_copy(reader)))
        return false;
    apply_published_start(reader);
    if (reader->partition->wrong_size_end > history->start)
        add_history_problem(history, "an object does not have the size that its name gives");
    if (!follow_objects_back(reader))
        return false;
    compare_with_report(reader);
    return history->problems.status != PST_NOMEM ||
           explain_undecoded(reader, history->topic->name, PST_NOMEM) == PST_OK;
}

static void clear_partition_history(struct partition_history *history)
{
    tier_tail_free(&history->tail);
    stored_copy_free(&history->copy);
    epoch_cache_free(history->epochs);
    buf_free(&history->problems);
    *history = (struct partition_history){.topic = history->topic, .index = history->index};
}

/* Bytes can also change on their way from the store, so only damage that is found twice counts. */
static bool read_history_and_confirm(struct history_reader *reader)
{
    if (!read_partition_history(reader))
        return false;
    if (reader->history->problems.length == 0)
        return true;
    clear_partition_history(reader->history);
    return read_partition_history(reader);
}

static bool read_topic_histories(struct history_reader *reader, const struct bucket_topic *topic,
                                 struct bucket_histories *to)
{
    for (int32_t index = 0; index < topic->partition_count; index++) {
        struct partition_history *history = &to->at[to->count++];

        *history = (struct partition_history){.topic = topic, .index = index};
        reader->history = history;
        reader->partition = &topic->partitions[index];
        if (!read_history_and_confirm(reader))
            return false;
        to->damaged_count += history->problems.length > 0;
        to->unfinished_count += history->is_unfinished;
        to->object_bytes += history->object_bytes;
        to->copy_bytes += history->copy_bytes;
        reader->done_count++;
        show_history_progress(reader);
    }
    return true;
}

bool bucket_histories_read(const struct bucket_contents *bucket, enum history_depth depth,
                           bool (*is_wanted)(const void *arg, const struct bucket_topic *topic),
                           const void *arg, struct bucket_histories *ret)
{
    struct history_reader reader = {.bucket = bucket, .depth = depth};
    bool is_read = true;

    for (size_t i = 0; i < bucket->topic_count; i++)
        if (is_wanted(arg, bucket->topics[i]))
            reader.total_count += (uint64_t)bucket->topics[i]->partition_count;
    *ret = (struct bucket_histories){.at = calloc(reader.total_count + 1, sizeof *ret->at)};
    if (ret->at == NULL) {
        cli_error(bucket->cli, "%s", pst_status_text(PST_NOMEM));
        return false;
    }
    cli_progress_start(&reader.progress, bucket->cli);
    reader.progress.unit = "partitions";
    for (size_t i = 0; i < bucket->topic_count && is_read; i++)
        if (is_wanted(arg, bucket->topics[i]))
            is_read = read_topic_histories(&reader, bucket->topics[i], ret);
    cli_progress_end(&reader.progress);
    return is_read || bucket_fail(bucket, &reader.error);
}

void bucket_histories_free(struct bucket_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++)
        clear_partition_history(&histories->at[i]);
    free(histories->at);
    *histories = (struct bucket_histories){0};
}
