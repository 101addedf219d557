#include "broker/tools/backup/history_damage.h"

#include "broker/tools/backup/history_records.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

/* An object or a part. A history's objects come before its parts. */
struct checked_piece {
    const struct partition_history *history;
    size_t index;
    char *problem; /* NULL: it is intact */
};

struct damage_search {
    enum history_depth depth;
    struct bucket_histories *histories;
    struct checked_piece *pieces;
    size_t piece_count;
    size_t *first_pieces; /* of each history */
};

/* ---- one object or part ---- */

static enum pst_status check_history_object(const struct partition_history *history,
                                            const struct tier_object *object, bool reads_all,
                                            struct store_error *error)
{
    struct entry_reader reader = history_reader(history, error);
    enum pst_status status = bucket_check_listed(history->bucket, entry_object_key(&reader, object).text,
                                                 object->size_bytes, error);
    struct tier_tail tail = {0};

    if (status == PST_OK && reads_all)
        status = entry_read_object(&reader, object, &tail);
    tier_tail_free(&tail);
    return status;
}

static enum pst_status check_history_part(const struct partition_history *history,
                                          const struct copy_part *part, bool reads_all,
                                          struct store_error *error)
{
    struct entry_reader reader = history_reader(history, error);

    if (reads_all)
        return entry_read_part(&reader, part);
    return bucket_check_listed(history->bucket, reader.key_of_part(&reader, part).text,
                               history->is_legacy ? part->object.size_bytes : part->pack_bytes, error);
}

static enum pst_status check_history_piece(void *arg, size_t index, struct store_error *error)
{
    const struct damage_search *search = arg;
    struct checked_piece *piece = &search->pieces[index];
    const struct manifest_log *log = &piece->history->log;
    enum pst_status status;

    if (piece->index < log->object_count)
        status = check_history_object(piece->history, &log->objects[piece->index],
                                      search->depth == HISTORY_ALL, error);
    else
        status = check_history_part(piece->history, &log->copy.parts[piece->index - log->object_count],
                                    search->depth != HISTORY_NAMES, error);
    if (!bucket_is_damage(status))
        return status;
    piece->problem = strdup(error->text);
    return piece->problem != NULL ? PST_OK : manifests_lack_memory(error);
}

/* ---- what remains ---- */

static void note_missing_offsets(struct partition_history *history, int64_t first, int64_t next)
{
    char text[80];

    if (first >= next)
        return;
    snprintf(text, sizeof text, "offsets %" PRId64 " to %" PRId64 " are missing", first, next - 1);
    history_add_problem(history, text);
}

static void drop_lost_objects(struct partition_history *history, const struct checked_piece *pieces)
{
    struct manifest_log *log = &history->log;
    size_t kept = 0;

    for (size_t i = 0; i < log->object_count; i++) {
        if (pieces[i].problem == NULL)
            log->objects[kept++] = log->objects[i];
        else
            history_add_problem(history, pieces[i].problem);
    }
    log->object_count = kept;
}

/* Only a closed segment may have gaps, and it needs the list of its aborted transactions. The last segment
 * has no such list, and a lost marker could make aborted records visible. With transactions, the log
 * therefore ends at the gap. */
static enum pst_status close_damaged_segment(struct partition_history *history, int64_t gap_offset,
                                             struct store_error *error)
{
    struct copy_list *copy = &history->log.copy;
    bool has_transactions;
    enum pst_status status = history_has_transactions(history, &has_transactions, error);

    if (status != PST_OK && !bucket_is_damage(status))
        return status;
    if (status == PST_OK && !has_transactions) {
        copy->last_base = copy->end_offset;
        return PST_OK;
    }
    while (copy->part_count > 0 && copy->parts[copy->part_count - 1].next_offset > gap_offset)
        copy->part_count--;
    copy->end_offset = gap_offset;
    if (gap_offset < max_i64(history->start, copy->local_start))
        manifest_log_free(&history->log);
    return PST_OK;
}

static enum pst_status drop_lost_parts(struct partition_history *history, const struct checked_piece *pieces,
                                       struct store_error *error)
{
    struct copy_list *copy = &history->log.copy;
    int64_t offset = 0, gap_offset = INT64_MAX;
    size_t kept = 0;

    for (size_t i = 0; i < copy->part_count; i++) {
        const struct copy_part *part = &copy->parts[i];

        offset = max_i64(offset, part->object.base_offset);
        if (pieces[i].problem == NULL) {
            copy->parts[kept++] = *part;
        } else {
            history_add_problem(history, pieces[i].problem);
            note_missing_offsets(history, offset, part->next_offset);
            if (part->object.base_offset == copy->last_base)
                gap_offset = min_i64(gap_offset, offset);
        }
        offset = part->next_offset;
    }
    copy->part_count = kept;
    return gap_offset == INT64_MAX ? PST_OK : close_damaged_segment(history, gap_offset, error);
}

static enum pst_status find_history_end(struct partition_history *history, struct store_error *error)
{
    struct entry_reader reader = history_reader(history, error);
    struct manifest_log *log = &history->log;

    history->source = log->has_copy ? HISTORY_FROM_COPY : HISTORY_EMPTY;
    history->end = log->has_copy ? log->copy.end_offset : history->start;
    for (; !log->has_copy && log->object_count > 0; log->object_count--) {
        const struct tier_object *last = &log->objects[log->object_count - 1];
        enum pst_status status = PST_OK;

        if (history->tail.next_offset != last->next_offset) {
            tier_tail_free(&history->tail);
            status = entry_read_tail(&reader, last, &history->tail);
        }
        if (status == PST_OK) {
            history->source = HISTORY_FROM_OBJECTS;
            history->end = last->next_offset;
            break;
        }
        if (history_tolerate(history, status, error) != PST_OK)
            return status;
    }
    return PST_OK;
}

static void find_history_gaps(struct partition_history *history)
{
    int64_t covered = history_local_start(history);

    for (size_t i = history->log.object_count; i > 0 && covered > history->start; i--) {
        const struct tier_object *object = &history->log.objects[i - 1];

        note_missing_offsets(history, object->next_offset, covered);
        history->has_gap |= object->next_offset < covered;
        if (object->first_offset < covered)
            history->object_bytes += object->log_bytes;
        covered = min_i64(covered, object->first_offset);
    }
    note_missing_offsets(history, history->start, covered);
    history->start = max_i64(history->start, covered);
}

static enum pst_status reduce_history(void *arg, size_t index, struct store_error *error)
{
    const struct damage_search *search = arg;
    struct partition_history *history = &search->histories->at[index];
    const struct checked_piece *objects = &search->pieces[search->first_pieces[index]];
    const struct checked_piece *parts = objects + history->log.object_count;
    int64_t expected_end = history->end;
    enum pst_status status;

    drop_lost_objects(history, objects);
    status = drop_lost_parts(history, parts, error);
    if (status == PST_OK)
        status = find_history_end(history, error);
    if (status != PST_OK)
        return status;
    find_history_gaps(history);
    note_missing_offsets(history, history->end, expected_end);
    history->copy_bytes = copy_list_bytes(&history->log.copy);
    if (history->problems.length > 0) {
        history->complete_ms = -1;
        history->is_final = history->is_unfinished = false;
    }
    return history->problems.status == PST_NOMEM ? manifests_lack_memory(error) : PST_OK;
}

/* ---- all histories ---- */

static bool list_history_pieces(struct damage_search *search)
{
    const struct bucket_histories *histories = search->histories;
    size_t *first = search->first_pieces = calloc(histories->count + 1, sizeof *first);

    if (first == NULL)
        return false;
    for (size_t i = 0; i < histories->count; i++)
        first[i + 1] = first[i] + histories->at[i].log.object_count + histories->at[i].log.copy.part_count;
    search->pieces = calloc(first[histories->count] + 1, sizeof *search->pieces);
    if (search->pieces == NULL)
        return false;
    for (size_t i = 0; i < histories->count; i++)
        for (size_t index = 0; search->piece_count < first[i + 1]; index++)
            search->pieces[search->piece_count++] =
                (struct checked_piece){.history = &histories->at[i], .index = index};
    return true;
}

bool histories_find_damage(const struct bucket_contents *bucket, enum history_depth depth,
                           struct bucket_histories *histories)
{
    struct damage_search search = {.depth = depth, .histories = histories};
    bool is_done = (list_history_pieces(&search) || bucket_lacks_memory(bucket)) &&
                   bucket_run_parallel(bucket, "objects", search.piece_count, check_history_piece, &search) &&
                   bucket_run_parallel(bucket, "partitions", histories->count, reduce_history, &search);

    for (size_t i = 0; i < search.piece_count; i++)
        free(search.pieces[i].problem);
    free(search.pieces);
    free(search.first_pieces);
    return is_done;
}
