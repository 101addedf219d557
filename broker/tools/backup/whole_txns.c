#include "broker/tools/backup/whole_txns.h"

#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/tools/backup/bucket_history.h"
#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/history_records.h"
#include "common/arena.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/list.h"
#include "common/minmax.h"
#include "protocol/decode/internal_records.h"
#include "protocol/txn_marker.h"

#include "msg/transaction_log.h"

#include <stdlib.h>

#define CLOCK_SKEW_MS INT64_C(10000) /* the brokers' clocks may differ by this much */

/* A coordinator's decision to commit, as it concerns one partition. */
struct commit_share {
    struct commit_share *next; /* of the same producer */
    int64_t decided_ms;
    int64_t floor_offset;  /* -1: unknown */
    int16_t epoch;         /* of the marker */
    bool has_raised_epoch; /* so the epoch identifies the transaction */
};

/* What one partition has of a producer. */
struct txn_writer {
    struct commit_share *unmarked; /* the commits whose markers the reading has not reached, oldest first */
    struct commit_share *last;
    struct log_producer open; /* txn_first_offset is -1 between transactions */
    struct list open_link;
};

struct found_commit {
    struct aborted_txn txn;
    int64_t time_ms; /* of the decision, or else of the marker */
};

struct txn_scan {
    struct entry_reader reader;
    const struct txn_cut *cut;
    struct partition_history *history;
    struct hashmap *writers; /* struct txn_writer by producer id; NULL if the partition is left alone */
    struct list open;        /* the writers with an open transaction, oldest first */
    struct found_commit *commits;
    size_t commit_count;
    size_t commit_capacity;
    int64_t suspect_ms;    /* of the first commit that may not be whole */
    int64_t next_offset;   /* after the last batch that was read */
    int64_t compacted_end; /* compaction may have used the records below it to remove others */
};

struct txn_cut {
    const struct bucket_contents *bucket;
    struct txn_scan *scans; /* one for each history */
    size_t count;
    struct hashmap *first_scans; /* that of partition 0, by topic name */
    struct hashmap *decisions;   /* struct logged_decision by transactional id, until the next record */
    struct arena *shares;
    struct arena *scratch;
    int64_t common_ms;  /* every partition has all that was committed before; INT64_MAX: all are final */
    int64_t logged_ms;  /* the coordinators' logs have the decisions from about common_ms up to here */
    int64_t scan_ms;    /* no marker of a relevant decision is older */
    int64_t closed_end; /* where the active segment of the coordinator's log that is being read begins */
};

struct logged_decision {
    int64_t time_ms;
    size_t length;
    char value[];
};

static struct str key_of_producer(const int64_t *id)
{
    return str_of_bytes(id, sizeof *id);
}

/* ---- the partitions' times ---- */

static bool shows_its_txns(const struct partition_history *history)
{
    return !history->is_legacy && !history->is_unfinished && history->problems.length == 0;
}

/* A partition without a copy had no further record at its leader's last round. */
static int64_t complete_ms_of(const struct partition_history *history)
{
    const struct bucket_contents *bucket = history->bucket;
    const struct metadata_topic *topic =
        metadata_topic_find_by_id(bucket->metadata.image, &history->topic->id);

    if (history->is_final)
        return INT64_MAX;
    if (history->complete_ms >= 0)
        return history->complete_ms;
    for (size_t i = 0; topic != NULL && i < bucket->round_count; i++)
        if (bucket->rounds[i].header.node_id == topic->partitions[history->index]->leader)
            return bucket->rounds[i].name.time_ms;
    return bucket->metadata.time_ms;
}

static int64_t earliest_complete_ms_of(const struct bucket_histories *histories)
{
    int64_t earliest_ms = INT64_MAX;

    for (size_t i = 0; i < histories->count; i++)
        earliest_ms = min_i64(earliest_ms, complete_ms_of(&histories->at[i]));
    return earliest_ms;
}

/* ---- the coordinators' decisions ---- */

/* Returns NULL if out of memory. */
static struct txn_writer *writer_of(struct txn_scan *scan, int64_t producer_id)
{
    struct txn_writer *writer = hashmap_get(scan->writers, key_of_producer(&producer_id));

    if (writer != NULL)
        return writer;
    writer = calloc(1, sizeof *writer);
    if (writer == NULL || hashmap_put(scan->writers, key_of_producer(&producer_id), writer) != PST_OK) {
        free(writer);
        return NULL;
    }
    writer->open = (struct log_producer){.producer_id = producer_id, .txn_first_offset = -1};
    return writer;
}

static enum pst_status add_commit_share(const struct txn_cut *cut, struct txn_scan *scan,
                                        const struct transaction_log_value *txn, int64_t decided_ms,
                                        int64_t floor_offset)
{
    struct txn_writer *writer = writer_of(scan, txn->producer_id);
    struct commit_share *share = arena_alloc(cut->shares, sizeof *share);

    if (writer == NULL || share == NULL)
        return PST_NOMEM;
    *share =
        (struct commit_share){.decided_ms = decided_ms,
                              .floor_offset = floor_offset,
                              .epoch = txn->producer_epoch,
                              .has_raised_epoch = txn->client_transaction_version >= VERSION_WITH_EPOCHS};
    *(writer->last != NULL ? &writer->last->next : &writer->unmarked) = share;
    writer->last = share;
    return PST_OK;
}

static enum pst_status share_decision(struct txn_cut *cut, const struct logged_decision *decision)
{
    struct transaction_log_value txn;
    enum pst_status status = PST_OK;

    arena_clear(cut->scratch);
    if (!latest_record_decode(str_of_bytes(decision->value, decision->length), &transaction_log_value_schema,
                              false, cut->scratch, &txn))
        return PST_CORRUPT;
    cut->scan_ms = min_i64(cut->scan_ms, decision->time_ms - CLOCK_SKEW_MS);
    for (int32_t i = 0; i < txn.transaction_partitions_count; i++) {
        const struct transaction_log_value_partitions_schema *topic = &txn.transaction_partitions[i];
        struct txn_scan *first = hashmap_get(cut->first_scans, topic->topic);

        for (int32_t k = 0; first != NULL && k < topic->partition_ids_count && status == PST_OK; k++) {
            int32_t index = topic->partition_ids[k];

            if (index >= 0 && index < first->history->topic->partition_count && first[index].writers != NULL)
                status = add_commit_share(cut, &first[index], &txn, decision->time_ms,
                                          k < topic->floor_offsets_count ? topic->floor_offsets[k] : -1);
        }
    }
    return status;
}

static enum pst_status hold_decision(struct txn_cut *cut, const struct record *record)
{
    struct logged_decision *decision = malloc(sizeof *decision + record->value.length);

    if (decision == NULL || hashmap_put(cut->decisions, record->key, decision) != PST_OK) {
        free(decision);
        return PST_NOMEM;
    }
    *decision = (struct logged_decision){record->timestamp_ms, record->value.length};
    memcpy(decision->value, record->value.at, record->value.length);
    return PST_OK;
}

/* The record after a decision is written when all its markers are. If that was long enough ago, every
 * partition has its marker, and the decision does not matter. */
static enum pst_status read_coordinator_record(void *arg, const struct record *record,
                                               struct store_error *error)
{
    struct txn_cut *cut = arg;
    bool is_recent = record->timestamp_ms >= cut->common_ms - 2 * CLOCK_SKEW_MS;
    struct logged_decision *previous;
    struct transaction_log_value txn;
    enum pst_status status = PST_OK;

    (void)error;
    if (record->key.length < sizeof(int16_t) || load_be16(record->key.at) != 0)
        return PST_OK;
    if (is_recent && record->offset < cut->closed_end) /* compaction may have removed recent decisions */
        cut->logged_ms = cut->common_ms;
    previous = hashmap_remove(cut->decisions, record->key);
    if (previous != NULL && is_recent)
        status = share_decision(cut, previous);
    free(previous);
    if (status != PST_OK || str_is_null(record->value))
        return status;
    arena_clear(cut->scratch);
    if (!latest_record_decode(record->value, &transaction_log_value_schema, false, cut->scratch, &txn))
        return PST_CORRUPT;
    return txn.transaction_status == LOGGED_PREPARE_COMMIT ? hold_decision(cut, record) : PST_OK;
}

static bool read_decisions(struct txn_cut *cut, const struct bucket_histories *states)
{
    enum pst_status status = PST_OK;
    struct store_error error;
    void *decision;

    for (size_t i = 0; i < states->count && status == PST_OK; i++) {
        cut->closed_end = states->at[i].log.copy.last_base;
        status = history_read_batches(&states->at[i], 0, NULL, history_walk_records,
                                      &(struct history_walk){read_coordinator_record, cut}, &error);
    }
    for (size_t cursor = 0; hashmap_next(cut->decisions, &cursor, NULL, &decision); free(decision))
        if (status == PST_OK)
            status = bucket_explain("__transaction_state", share_decision(cut, decision), &error);
    return status == PST_OK || bucket_fail(cut->bucket, &error);
}

/* ---- one partition's markers ---- */

static void begin_scanned_txn(struct txn_scan *scan, struct txn_writer *writer, int16_t epoch, int64_t offset)
{
    writer->open.producer_epoch = epoch;
    writer->open.txn_first_offset = offset;
    list_push_back(&scan->open, &writer->open_link);
}

static bool has_marker_reached(const struct commit_share *share, const struct record_batch_info *marker)
{
    if (share->has_raised_epoch || share->epoch != marker->producer_epoch)
        return share->epoch <= marker->producer_epoch;
    return share->floor_offset >= 0 ? share->floor_offset <= marker->base_offset
                                    : share->decided_ms <= marker->max_timestamp_ms;
}

/* Returns the decision that the marker belongs to, or NULL. */
static const struct commit_share *pass_marked_commits(struct txn_writer *writer,
                                                      const struct record_batch_info *marker)
{
    const struct commit_share *last = NULL;

    while (writer->unmarked != NULL && has_marker_reached(writer->unmarked, marker)) {
        last = writer->unmarked;
        writer->unmarked = last->next;
    }
    return last != NULL && last->epoch == marker->producer_epoch ? last : NULL;
}

static enum pst_status scan_txn_marker(struct txn_scan *scan, struct txn_writer *writer, const uint8_t *bytes,
                                       const struct record_batch_info *batch)
{
    const struct commit_share *share = pass_marked_commits(writer, batch);
    struct found_commit commit = {.txn = {batch->producer_id, writer->open.txn_first_offset,
                                          batch->base_offset, batch->base_offset + 1},
                                  .time_ms = share != NULL ? share->decided_ms : batch->max_timestamp_ms};
    struct txn_marker marker;

    if (commit.txn.first_offset >= 0)
        list_remove(&writer->open_link);
    else if (batch->base_offset < scan->compacted_end)
        commit.txn.first_offset = batch->base_offset; /* compaction may have removed its records */
    writer->open.txn_first_offset = -1;
    if (commit.txn.first_offset < 0 || batch->record_count == 0 ||
        !txn_marker_read(bytes, batch->size_bytes, &marker) || !marker.commit)
        return PST_OK;
    if (share == NULL && commit.time_ms >= scan->cut->logged_ms - CLOCK_SKEW_MS)
        scan->suspect_ms = min_i64(scan->suspect_ms, commit.time_ms); /* its other partitions are unknown */
    if (!list_is_empty(&scan->open))
        commit.txn.last_stable_offset =
            CONTAINER_OF(scan->open.next, struct txn_writer, open_link)->open.txn_first_offset;
    if (!ARRAY_RESERVE(scan->commits, scan->commit_capacity, scan->commit_count + 1))
        return PST_NOMEM;
    scan->commits[scan->commit_count++] = commit;
    return PST_OK;
}

/* The cleaned offset may not explain a missing record: the replica may have fetched a compacted log, or the
 * copy may not name that offset. Compaction may then have used every closed segment. A gap that ends in an
 * unchanged gap marker comes from an earlier loss instead. */
static void note_missing_records(struct txn_scan *scan, const struct record_batch_info *batch)
{
    const struct copy_list *copy = &scan->history->log.copy;

    if (batch->last_offset < scan->next_offset || scan->compacted_end >= copy->last_base)
        return;
    if (batch->record_count <= batch->last_offset_delta ||
        (batch->base_offset > scan->next_offset && !log_is_gap_marker(batch)))
        scan->compacted_end = copy->last_base;
    scan->next_offset = batch->last_offset + 1;
}

static enum pst_status scan_txn_batches(struct entry_reader *reader, uint8_t *bytes, size_t size_bytes)
{
    struct txn_scan *scan = CONTAINER_OF(reader, struct txn_scan, reader);
    struct record_batch_info batch;

    for (size_t at = 0; record_batch_read_header(bytes + at, size_bytes - at, &batch) == PST_OK;
         at += batch.size_bytes) {
        struct txn_writer *writer;

        note_missing_records(scan, &batch);
        if ((batch.attributes & RECORD_BATCH_TRANSACTIONAL) == 0 || batch.producer_id < 0 ||
            batch.last_offset < reader->offset || batch.base_offset >= reader->limit)
            continue;
        writer = writer_of(scan, batch.producer_id);
        if (writer == NULL)
            return PST_NOMEM;
        if ((batch.attributes & RECORD_BATCH_CONTROL) != 0) {
            if (scan_txn_marker(scan, writer, bytes + at, &batch) != PST_OK)
                return PST_NOMEM;
        } else if (writer->open.txn_first_offset < 0) {
            begin_scanned_txn(scan, writer, batch.producer_epoch, batch.base_offset);
        }
    }
    return PST_OK;
}

static int compare_txn_starts(const void *left, const void *right)
{
    const struct log_producer *a = left, *b = right;

    return (a->txn_first_offset > b->txn_first_offset) - (a->txn_first_offset < b->txn_first_offset);
}

static enum pst_status take_open_txns(struct txn_scan *scan, struct str snapshot)
{
    struct producer_state *state = producer_state_new(INT64_MAX);
    enum pst_status status = state == NULL ? PST_NOMEM : producer_snapshot_decode(state, snapshot, 0);
    struct log_producer *producers = NULL;
    unsigned count = 0;

    if (status == PST_OK)
        status = producer_state_list(state, &producers, &count);
    if (status == PST_OK && count > 0)
        qsort(producers, count, sizeof *producers, compare_txn_starts);
    for (unsigned i = 0; i < count && status == PST_OK; i++) {
        struct txn_writer *writer;

        if (producers[i].txn_first_offset < 0)
            continue;
        writer = writer_of(scan, producers[i].producer_id);
        if (writer == NULL)
            status = PST_NOMEM;
        else
            begin_scanned_txn(scan, writer, producers[i].producer_epoch, producers[i].txn_first_offset);
    }
    free(producers);
    producer_state_free(state);
    return status;
}

/* The reading begins after the objects that are too old to have a relevant marker. */
static enum pst_status skip_old_objects(struct txn_scan *scan, int64_t *ret_offset, struct store_error *error)
{
    const struct manifest_log *log = &scan->history->log;
    const struct tier_object *last = NULL;
    struct tier_tail tail = {0};
    enum pst_status status;

    for (size_t i = 0; i < log->object_count && log->objects[i].max_timestamp_ms < scan->cut->scan_ms; i++)
        last = &log->objects[i];
    *ret_offset = last != NULL ? last->next_offset : scan->history->start;
    if (last == NULL)
        return PST_OK;
    status = entry_read_tail(&scan->reader, last, &tail);
    if (status == PST_OK)
        status = bucket_explain(entry_object_key(&scan->reader, last).text,
                                take_open_txns(scan, buf_view(&tail.snapshot)), error);
    tier_tail_free(&tail);
    return status;
}

/* A partition that was saved after a decision has all its records, even without the marker. */
static void suspect_unmarked_commits(struct txn_scan *scan)
{
    const struct partition_history *history = scan->history;
    void *value;

    for (size_t cursor = 0; !history->is_final && hashmap_next(scan->writers, &cursor, NULL, &value);)
        for (const struct commit_share *share = ((struct txn_writer *)value)->unmarked; share != NULL;
             share = share->next)
            if (share->decided_ms >= history->complete_ms - CLOCK_SKEW_MS)
                scan->suspect_ms = min_i64(scan->suspect_ms, share->decided_ms);
}

static enum pst_status scan_partition_txns(void *arg, size_t index, struct store_error *error)
{
    struct txn_scan *scan = &((struct txn_cut *)arg)->scans[index];
    enum pst_status status;
    int64_t offset;

    if (scan->writers == NULL)
        return PST_OK;
    scan->reader = history_reader(scan->history, error);
    scan->reader.take = scan_txn_batches;
    scan->compacted_end = scan->history->log.copy.cleaned_offset;
    scan->next_offset = scan->history->log.copy.local_start;
    if (scan->history->log.copy.names_cleaned_offset) /* it explains the missing records below it */
        scan->next_offset = max_i64(scan->next_offset, scan->compacted_end);
    status = skip_old_objects(scan, &offset, error);
    if (status == PST_OK)
        status = entry_read(&scan->reader, offset, scan->history->end);
    suspect_unmarked_commits(scan);
    if (bucket_is_damage(status))
        error->advice = "put back an intact object, or add --accept-loss and --download";
    return status == PST_NOMEM ? manifests_lack_memory(error) : status;
}

/* ---- the outcomes ---- */

static bool has_committed_before(const struct txn_writer *writer, int64_t cut_ms)
{
    const struct commit_share *share = writer->unmarked;

    return share != NULL && share->decided_ms < cut_ms &&
           share->epoch == writer->open.producer_epoch + share->has_raised_epoch &&
           share->floor_offset <= writer->open.txn_first_offset;
}

/* An object lists the aborted transactions that overlap it, so the objects from this offset on are wrong. */
static void change_history_from(struct partition_history *history, int64_t offset)
{
    int64_t end = history->start;

    for (size_t i = 0; i < history->log.object_count && history->log.objects[i].next_offset <= offset; i++)
        end = history->log.objects[i].next_offset;
    history->unchanged_end = min_i64(history->unchanged_end, end);
}

static bool decide_open_txns(const struct txn_scan *scan, int64_t cut_ms, struct unfinished_txns *to)
{
    LIST_FOR_EACH (link, &scan->open) {
        const struct txn_writer *writer = CONTAINER_OF(link, struct txn_writer, open_link);

        if (!has_committed_before(writer, cut_ms)) {
            change_history_from(scan->history, writer->open.txn_first_offset);
            continue;
        }
        if (!ARRAY_RESERVE(to->at, to->capacity, to->count + 1))
            return false;
        to->at[to->count++] = (struct unfinished_txn){
            .history = scan->history, .producer = writer->open, .outcome = OUTCOME_COMMITTED};
    }
    return true;
}

static bool undo_late_commits(const struct txn_scan *scan, struct whole_txns *whole)
{
    struct partition_history *history = scan->history;
    struct txn_index_found *undone = &history->undone;
    char when[ROUND_TIME_BYTES];

    for (const struct found_commit *commit = scan->commits; commit < scan->commits + scan->commit_count;
         commit++) {
        if (commit->time_ms < whole->cut_ms)
            continue;
        if (commit->txn.first_offset < scan->compacted_end) {
            cli_error(
                history->bucket->cli,
                "the backup may lack parts of the transactions from %s on, and compaction may have removed "
                "the values of %s-%d that they replaced; choose an earlier round with --at, or add "
                "--partial-transactions and rebuild the state of your applications",
                bucket_round_time(whole->cut_ms, when), history->topic->name, history->index);
            return false;
        }
        if (!ARRAY_RESERVE(undone->txns, undone->capacity, undone->count + 1))
            return bucket_lacks_memory(history->bucket);
        undone->txns[undone->count++] = commit->txn;
        whole->undone_count++;
        whole->last_ms = max_i64(whole->last_ms, commit->time_ms);
        if (history_rewrites_markers(history))
            change_history_from(history, commit->txn.first_offset);
    }
    return true;
}

/* ---- all partitions ---- */

/* The markers of a log that is being mirrored are those of the source's coordinators. */
static bool prepare_txn_cut(struct txn_cut *cut, struct bucket_histories *histories)
{
    if (cut->scans == NULL || cut->first_scans == NULL || cut->decisions == NULL || cut->shares == NULL ||
        cut->scratch == NULL)
        return false;
    for (; cut->count < histories->count; cut->count++) {
        struct txn_scan *scan = &cut->scans[cut->count];
        struct str topic = str_of(histories->at[cut->count].topic->name);

        *scan = (struct txn_scan){.cut = cut, .history = &histories->at[cut->count], .suspect_ms = INT64_MAX};
        list_init(&scan->open);
        if (scan->history->index == 0 && hashmap_put(cut->first_scans, topic, scan) != PST_OK)
            return false;
        if (topic_mirror_setting(cut->bucket->metadata.image, topic).stage != MIRROR_STAGE_COPYING &&
            (scan->writers = hashmap_new()) == NULL)
            return false;
    }
    return true;
}

static void free_txn_cut(struct txn_cut *cut)
{
    for (size_t i = 0; i < cut->count; i++) {
        struct txn_scan *scan = &cut->scans[i];
        void *writer;

        for (size_t cursor = 0; scan->writers != NULL && hashmap_next(scan->writers, &cursor, NULL, &writer);)
            free(writer);
        hashmap_free(scan->writers);
        free(scan->commits);
    }
    free(cut->scans);
    hashmap_free(cut->first_scans);
    hashmap_free(cut->decisions);
    arena_free(cut->shares);
    arena_free(cut->scratch);
}

static bool make_txn_cut(struct txn_cut *cut, struct decided_txns *decided, struct whole_txns *whole)
{
    if (!read_decisions(cut, &decided->states) ||
        !bucket_run_parallel(cut->bucket, "partitions", cut->count, scan_partition_txns, cut))
        return false;
    for (size_t i = 0; i < cut->count; i++)
        whole->cut_ms = min_i64(whole->cut_ms, cut->scans[i].suspect_ms);
    for (size_t i = 0; i < cut->count; i++) {
        if (!undo_late_commits(&cut->scans[i], whole))
            return false;
        if (!decide_open_txns(&cut->scans[i], whole->cut_ms, &decided->unfinished))
            return bucket_lacks_memory(cut->bucket);
    }
    return true;
}

static bool all_show_their_txns(const struct bucket_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++)
        if (!shows_its_txns(&histories->at[i]))
            return false;
    return true;
}

bool whole_txns_plan(const struct bucket_contents *bucket, struct bucket_histories *histories,
                     struct decided_txns *decided, struct whole_txns *ret)
{
    struct txn_cut cut = {.bucket = bucket};
    bool is_done;

    *ret = (struct whole_txns){.cut_ms = INT64_MAX};
    if (!bucket->metadata.has_backup || !all_show_their_txns(histories))
        return true;
    if (!bucket_histories_read(bucket, HISTORY_COPIES, is_transaction_state, NULL, &decided->states))
        return false;
    ret->is_planned = all_show_their_txns(&decided->states);
    if (!ret->is_planned || decided->states.count == 0)
        return true;
    cut.logged_ms = earliest_complete_ms_of(&decided->states);
    cut.common_ms = min_i64(cut.logged_ms, earliest_complete_ms_of(histories));
    cut.scan_ms = cut.common_ms - 2 * CLOCK_SKEW_MS;
    cut.scans = calloc(histories->count + 1, sizeof *cut.scans);
    cut.first_scans = hashmap_new();
    cut.decisions = hashmap_new();
    cut.shares = arena_new(SIZE_MAX / 2);
    cut.scratch = arena_new(INT32_MAX);
    is_done =
        prepare_txn_cut(&cut, histories) ? make_txn_cut(&cut, decided, ret) : bucket_lacks_memory(bucket);
    free_txn_cut(&cut);
    return is_done;
}
