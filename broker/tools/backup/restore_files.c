#include "broker/tools/backup/restore_files.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/restore_marks.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/export.h"
#include "broker/core/metadata/incarnation.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/backup/bucket_note.h"
#include "broker/services/schemas/schema_state.h"
#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/legacy_history.h"
#include "broker/tools/backup/log_download.h"
#include "broker/tools/backup/restored_deliveries.h"
#include "broker/tools/backup/restored_groups.h"
#include "broker/tools/offline_log.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "common/minmax.h"
#include "protocol/decode/internal_records.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DELIVERY_MS_MAX 3600000 /* from a batch's announcement to its arrival */

/* The logs of a stage depend on those of the earlier ones. */
enum restore_stage { STAGE_SHARE_STATE, STAGE_OTHERS, STAGE_WAITING };

/* The key of the relay's producer in one partition. */
struct delivering_producer {
    int64_t history_index;
    int64_t id;
};

enum { RECOVERY_POINTS, LOG_STARTS, CLEANED_OFFSETS, CHECKPOINT_COUNT };

static const char *const checkpoint_names[CHECKPOINT_COUNT] = {
    CHECKPOINT_RECOVERY_POINT_FILE, CHECKPOINT_LOG_START_FILE, CHECKPOINT_CLEANER_FILE};

struct restore_writer {
    struct restore_files *files;
    const struct cli *cli;
    int64_t now_ms;
    struct log_env env;
    struct restored_groups groups;
    struct hashmap *first_histories; /* that of partition 0, by topic name */
    int64_t generation;              /* of the copy that is being restored */
    struct hashmap *next_sequences;  /* integers above 0, by struct delivering_producer */
    struct offset_checkpoint *checkpoints[CHECKPOINT_COUNT];
    struct cli_progress progress;
    uint64_t done_count;
    uint64_t done_bytes;
};

/* Frees `text`, which may be NULL. Returns false after printing an error unless the status is PST_OK. */
static bool check_restore_step(struct restore_writer *writer, const char *path, enum pst_status status,
                               char *text)
{
    if (status != PST_OK) {
        cli_progress_end(&writer->progress);
        cli_error(writer->cli, "%s: %s", path, text != NULL ? text : pst_status_text(status));
    }
    free(text);
    return status == PST_OK;
}

static enum pst_status make_restored_folder(const char *path)
{
    return mkdir(path, 0755) == 0 ? PST_OK : pst_status_of_errno(errno);
}

/* ---- the metadata ---- */

static size_t list_restored_topics(const struct restore_writer *writer, struct restored_topic *to)
{
    const struct bucket_contents *bucket = writer->files->bucket;
    const struct bucket_histories *histories = writer->files->histories;
    size_t count = 0;

    for (size_t i = 0; i < bucket->topic_count; i++) {
        const struct bucket_topic *topic = bucket->topics[i];
        const struct partition_history *first = hashmap_get(writer->first_histories, str_of(topic->name));

        if (topic->is_in_metadata && (first == NULL || first->topic != topic))
            to[count++] = (struct restored_topic){topic->name, topic->id, 0};
    }
    for (size_t i = 0; i < histories->count; i++) {
        const struct bucket_topic *topic = histories->at[i].topic;

        if (histories->at[i].index == 0)
            to[count++] = (struct restored_topic){topic->name, topic->id, topic->partition_count};
    }
    return count;
}

static enum pst_status encode_restored_metadata(const struct restore_writer *writer,
                                                struct snapshot_id *ret_id, struct buf *out, char **ret_text)
{
    const struct restore_files *files = writer->files;
    struct restored_topic *topics = calloc(files->bucket->topic_count + 1, sizeof *topics);
    struct metadata_restoration restoration = {.topics = topics,
                                               .node_id = files->properties.node_id,
                                               .directory_id = files->properties.directory_id,
                                               .highest_epoch = files->bucket->highest_epoch,
                                               .now_ms = writer->now_ms};
    char generation[24];
    enum pst_status status;
    struct buf reason;

    if (topics == NULL)
        return PST_NOMEM;
    snprintf(generation, sizeof generation, "%" PRId64, files->bucket->generation);
    restoration.setting =
        (struct metadata_config){.name = STR_LITERAL(TIER_GENERATION_CONFIG), .value = str_of(generation)};
    restoration.topic_count = list_restored_topics(writer, topics);
    buf_init(&reason, METADATA_REASON_MAX);
    status = metadata_export_restored(files->bucket->metadata.image, &restoration, ret_id, out, &reason);
    if (status != PST_OK && reason.length > 0)
        *ret_text = str_dup(buf_view(&reason));
    buf_free(&reason);
    free(topics);
    return status;
}

/* This also marks the metadata as that of a standalone broker. */
static enum pst_status open_restored_metadata(struct restore_writer *writer, char **ret_text)
{
    const struct restore_files *files = writer->files;
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = files->path,
                                         .cluster_id = files->properties.cluster_id,
                                         .node_id = files->properties.node_id,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    struct metadata *metadata;
    enum pst_status status = metadata_open_standalone(&settings, &metadata, ret_text);

    if (status != PST_OK)
        return status;
    writer->groups.image = metadata_acquire(metadata);
    metadata_close(metadata);
    return PST_OK;
}

static bool write_restored_metadata(struct restore_writer *writer)
{
    struct snapshot_id id = {0};
    char path[PATH_MAX];
    enum pst_status status;
    struct buf content;
    char *text = NULL;

    snprintf(path, sizeof path, "%s/" METADATA_DIR_NAME, writer->files->path);
    buf_init(&content, BACKUP_OBJECT_BYTES_MAX);
    status = encode_restored_metadata(writer, &id, &content, &text);
    if (status == PST_OK)
        status = make_restored_folder(path);
    if (status == PST_OK)
        status = snapshot_file_put(&posix_files, path, id, buf_view(&content), true);
    if (status == PST_OK)
        status = open_restored_metadata(writer, &text);
    buf_free(&content);
    writer->files->leader_epoch = id.epoch;
    return check_restore_step(writer, path, status, text);
}

/* ---- the groups ---- */

/* A partition that no broker has reported is usually younger than the report that gives the others theirs. */
static int64_t earliest_complete_ms(const struct bucket_histories *histories)
{
    int64_t earliest_ms = INT64_MAX;
    bool are_all_final = true;

    for (size_t i = 0; i < histories->count; i++) {
        const struct partition_history *history = &histories->at[i];

        are_all_final &= history->is_final;
        if (metadata_name_is_internal(str_of(history->topic->name)))
            continue;
        if (history->is_unfinished)
            return BACKUP_NEVER_COMPLETE;
        if (history->complete_ms >= 0)
            earliest_ms = min_i64(earliest_ms, history->complete_ms);
    }
    return are_all_final ? INT64_MAX : earliest_ms;
}

static int64_t restored_start_for_groups(void *arg, const struct metadata_topic *topic, int32_t partition)
{
    const struct restore_writer *writer = arg;
    const struct partition_history *first = hashmap_get(writer->first_histories, metadata_topic_name(topic));

    return first[partition].start;
}

static int64_t restored_end_for_groups(void *arg, const struct metadata_topic *topic, int32_t partition)
{
    const struct restore_writer *writer = arg;
    const struct partition_history *first = hashmap_get(writer->first_histories, metadata_topic_name(topic));

    return min_i64(first[partition].end, legacy_end_of_generation(&first[partition], writer->generation));
}

static void print_moved_position(void *arg, struct str group, struct str topic, int32_t partition,
                                 int64_t offset)
{
    struct restore_writer *writer = arg;

    if (writer->cli->quiet ||
        (!writer->files->has_all_topics && hashmap_get(writer->first_histories, topic) == NULL))
        return;
    cli_progress_end(&writer->progress);
    if (writer->cli->json) {
        bucket_report_position(group, topic, partition, offset);
        json_line_end(stdout);
    } else if (offset < 0) {
        cli_printf(stdout, "%.*s-%d: group %.*s has lost its position\n", STR_FORMAT(topic), partition,
                   STR_FORMAT(group));
    } else {
        cli_printf(stdout,
                   "%.*s-%d: group %.*s was ahead of the backup, and is set back to offset %" PRId64 "\n",
                   STR_FORMAT(topic), partition, STR_FORMAT(group), offset);
    }
}

static void warn_of_deleted_input(void *arg, struct str group, struct str topic, int32_t partition,
                                  int64_t first, int64_t last)
{
    struct restore_writer *writer = arg;

    cli_progress_end(&writer->progress);
    cli_error(writer->cli,
              "%.*s-%d: group %.*s cannot process offsets %" PRId64 " to %" PRId64
              " again, because they are deleted, and the backup may lack their output; rebuild the state of "
              "that application",
              STR_FORMAT(topic), partition, STR_FORMAT(group), first, last);
}

/* ---- delayed records ---- */

static enum pst_status note_delivering_producer(const struct restore_writer *writer,
                                                const struct partition_history *history,
                                                const struct log_producer *producer)
{
    struct delivering_producer key = {.history_index = history - writer->files->histories->at,
                                      .id = producer->producer_id};

    if ((key.id & ~PRODUCER_ID_OWN_MASK) != PRODUCER_IDS_LASTING || producer->last_sequence < 0)
        return PST_OK;
    return hashmap_put(writer->next_sequences, str_of_bytes(&key, sizeof key),
                       (void *)((uintptr_t)producer->last_sequence + 1));
}

static bool delivery_may_be_lost(void *arg, const struct relay_progress *progress, int64_t time_ms)
{
    const struct restore_writer *writer = arg;
    const struct metadata_topic *topic =
        metadata_topic_find_by_id(writer->groups.image, &progress->target_id);
    const struct partition_history *target;
    struct delivering_producer key;
    uintptr_t next_sequence;

    if (topic == NULL || progress->target_partition < 0)
        return false;
    if (progress->target_partition >= topic->partition_count)
        return true;
    target = hashmap_get(writer->first_histories, metadata_topic_name(topic));
    target += progress->target_partition;
    key = (struct delivering_producer){.history_index = target - writer->files->histories->at,
                                       .id = progress->producer_id};
    next_sequence = (uintptr_t)hashmap_get(writer->next_sequences, str_of_bytes(&key, sizeof key));
    if (next_sequence > 0)
        return (int64_t)next_sequence <= progress->base_sequence;
    /* The target may have forgotten the producer, or be a delay topic that is restored later. */
    return time_ms >= target->complete_ms - (target->is_final ? 0 : DELIVERY_MS_MAX);
}

static enum pst_status repeat_lost_deliveries(struct restore_writer *writer,
                                              const struct partition_history *history,
                                              const struct restored_log *log)
{
    struct restored_deliveries deliveries = {.may_be_lost = delivery_may_be_lost, .arg = writer};
    enum pst_status status;

    if (history->is_legacy && writer->generation > TIER_FIRST_GENERATION)
        deliveries.first_offset = legacy_end_of_generation(history, writer->generation - 1);
    status = restored_deliveries_repeat(&deliveries, log);
    writer->files->repeated_count += deliveries.repeated_count;
    return status;
}

/* ---- one log ---- */

/* The mirror continues such a log where it ends, so the restore must append nothing to it. */
static bool is_being_mirrored(const struct restore_writer *writer, const struct partition_history *history)
{
    return topic_mirror_setting(writer->groups.image, str_of(history->topic->name)).stage ==
           MIRROR_STAGE_COPYING;
}

static enum restore_stage stage_of_history(const struct restore_writer *writer,
                                           const struct partition_history *history)
{
    struct str topic = str_of(history->topic->name);

    if (internal_topic_named(topic) == INTERNAL_SHARE_STATE)
        return STAGE_SHARE_STATE;
    return extra_config_text(writer->groups.image, EXTRA_TOPIC_DELIVER_TO, topic).length > 0 ? STAGE_WAITING
                                                                                             : STAGE_OTHERS;
}

/* An object is uploaded only when all its transactions are decided. For a copy, only the
 * coordinator knows. */
static bool was_committed_later(const struct restore_files *files, const struct partition_history *history,
                                const struct log_producer *producer)
{
    if (history->source != HISTORY_FROM_OBJECTS || files->has_whole_txns)
        return decided_txns_commits(files->decided, history, producer);
    for (unsigned i = 0; i < history->tail.aborted_count; i++) {
        const struct aborted_txn *txn = &history->tail.aborted[i];

        if (txn->producer_id == producer->producer_id && txn->first_offset < history->end &&
            txn->last_offset >= history->end)
            return false;
    }
    return true;
}

static enum pst_status settle_restored_producers(const struct restore_writer *writer,
                                                 const struct partition_history *history,
                                                 const struct restored_log *log)
{
    struct log_producer *producers = NULL;
    unsigned count = 0;
    enum pst_status status = log_producers(log->log, &producers, &count);

    for (unsigned i = 0; i < count && status == PST_OK; i++) {
        bool commit;

        status = note_delivering_producer(writer, history, &producers[i]);
        if (status != PST_OK || producers[i].txn_first_offset < 0)
            continue;
        commit = was_committed_later(writer->files, history, &producers[i]);
        writer->files->committed_count += commit;
        writer->files->aborted_count += !commit;
        status = restored_log_end_txn(log, &producers[i], commit);
    }
    free(producers);
    return status;
}

static int64_t restored_first_dirty(const struct partition_history *history)
{
    return history->source == HISTORY_FROM_COPY ? history->log.copy.first_dirty : -1;
}

static enum pst_status fit_restored_state(struct restore_writer *writer,
                                          const struct partition_history *history,
                                          const struct restored_log *log)
{
    struct restore_files *files = writer->files;
    const char *topic = history->topic->name;

    writer->generation = history->generation;
    if (internal_topic_named(str_of(topic)) == INTERNAL_SHARE_STATE)
        return restored_groups_fit_shares(&writer->groups, log);
    if (internal_topic_named(str_of(topic)) == INTERNAL_GROUPS)
        return restored_groups_fit_offsets(&writer->groups, log, log_cleaned_offset(log->log),
                                           &history->undone);
    if (stage_of_history(writer, history) == STAGE_WAITING)
        return files->is_one_moment ? PST_OK : repeat_lost_deliveries(writer, history, log);
    if (strcmp(topic, SCHEMAS_TOPIC) != 0 || history->index != 0)
        return PST_OK;
    return restored_log_skip_schema_ids(
        log, schema_ids_to_skip(max_i64(1, files->bucket->generation - writer->generation)),
        &files->next_schema_id);
}

static enum pst_status checkpoint_restored_log(const struct restore_writer *writer,
                                               const struct partition_history *history, const struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    int64_t values[CHECKPOINT_COUNT] = {[RECOVERY_POINTS] = offsets.recovery_point,
                                        [LOG_STARTS] = offsets.local_start,
                                        [CLEANED_OFFSETS] = restored_first_dirty(history)};
    enum pst_status status = PST_OK;

    for (int i = 0; i < CHECKPOINT_COUNT && status == PST_OK; i++)
        if (values[i] >= 0)
            status = offset_checkpoint_add(writer->checkpoints[i], str_of(history->topic->name),
                                           history->index, values[i]);
    return status;
}

static enum pst_status complete_restored_log(struct restore_writer *writer,
                                             const struct partition_history *history, struct log *log)
{
    struct restored_log restored = {log, writer->files->leader_epoch, writer->now_ms};
    enum pst_status status = PST_OK;
    int64_t start;

    if (history->source == HISTORY_EMPTY && history->end > 0)
        status = log_restart(log, history->end);
    if (status == PST_OK && (log_offsets(log).end != history->end || log_has_damage(log)))
        status = PST_CORRUPT;
    if (status == PST_OK && log_offsets(log).start < history->start)
        status = log_raise_start(log, history->start, &start);
    if (status == PST_OK && !is_being_mirrored(writer, history))
        status = settle_restored_producers(writer, history, &restored);
    if (status == PST_OK && !is_being_mirrored(writer, history))
        status = fit_restored_state(writer, history, &restored);
    return status == PST_OK ? checkpoint_restored_log(writer, history, log) : status;
}

static enum pst_status open_restored_log(struct restore_writer *writer,
                                         const struct partition_history *history, const char *path,
                                         char **ret_text)
{
    struct log_opening opening = {.path = path,
                                  .topic_id = history->topic->id,
                                  .is_being_restored = true,
                                  .log_start_checkpoint = -1,
                                  .cleaner_checkpoint = restored_first_dirty(history),
                                  .leader_epoch = writer->files->leader_epoch};
    struct log_config config = offline_log_config;
    enum pst_status status, closed;
    struct log *log;

    config.is_durable = false; /* the restore reads what it appends, and syncs once at the end */
    status = log_open(&writer->env, NULL, &opening, &config, &log, ret_text);
    if (status != PST_OK)
        return status;
    status = complete_restored_log(writer, history, log);
    closed = log_close(log);
    return status != PST_OK ? status : closed;
}

/* The broker leaves the gap at its start, so the directory stays a plain copy for penstock recover. */
static bool write_restored_log(struct restore_writer *writer, const struct partition_history *history)
{
    enum pst_status status;
    char path[PATH_MAX];
    char *text = NULL;

    snprintf(path, sizeof path, "%s/%s-%d", writer->files->path, history->topic->name, history->index);
    status = open_restored_log(writer, history, path, &text);
    if (status == PST_OK && history->offset_after_gap > 0) {
        status = log_mark_end_unknown(&posix_files, path, history->offset_after_gap);
        writer->files->has_gaps = true;
    }
    return check_restore_step(writer, path, status, text);
}

/* ---- the directory ---- */

static bool write_restored_logs(struct restore_writer *writer, enum restore_stage stage)
{
    const struct bucket_histories *histories = writer->files->histories;

    for (size_t i = 0; i < histories->count; i++) {
        const struct partition_history *history = &histories->at[i];

        if (stage_of_history(writer, history) != stage)
            continue;
        if (!write_restored_log(writer, history))
            return false;
        writer->done_count++;
        writer->done_bytes += (uint64_t)history->copy_bytes;
        cli_progress_show(&writer->progress, writer->done_count, writer->done_bytes, writer->done_count,
                          histories->count);
    }
    return true;
}

static bool write_restored_checkpoints(struct restore_writer *writer)
{
    const char *path = writer->files->path;
    enum pst_status status = PST_OK;

    for (int i = 0; i < CHECKPOINT_COUNT && status == PST_OK; i++)
        status = offset_checkpoint_save(writer->checkpoints[i], &posix_files, path, checkpoint_names[i]);
    return check_restore_step(writer, path, status, NULL);
}

static bool write_restore_mark(struct restore_writer *writer, const char *name, const char *text)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", writer->files->path, name);
    return check_restore_step(writer, path, file_replace(&posix_files, path, str_of(text)), NULL);
}

static bool write_restore_marks(struct restore_writer *writer)
{
    if (writer->files->is_rehearsal &&
        !write_restore_mark(writer, BUCKET_REHEARSAL_FILE,
                            "While this file exists, penstockd only reads the bucket.\n"))
        return false;
    return !writer->files->bucket->metadata.has_authorizer ||
           write_restore_mark(writer, NEEDS_AUTHORIZER_FILE,
                              "While this file exists, penstockd starts only with authorizer.class.name.\n");
}

static enum pst_status drop_standalone_metadata(const char *dir)
{
    char path[PATH_MAX];
    enum pst_status status;

    snprintf(path, sizeof path, "%s/" METADATA_COPY_FILE, dir);
    if (unlink(path) != 0 && errno != ENOENT)
        return pst_status_of_errno(errno);
    snprintf(path, sizeof path, "%s/" METADATA_DIR_NAME, dir);
    trash_remove_now(&posix_files, path);
    status = make_restored_folder(path);
    if (status != PST_OK)
        return status;
    incarnation_forget(&posix_files, path);
    return incarnation_was_here(path) ? PST_OK : PST_IO;
}

/* Leaves the files that penstock cluster promote would, but nothing outside the directory. */
static bool write_restored_bootstrap(struct restore_writer *writer)
{
    struct buf bootstrap, reason;
    char path[PATH_MAX];
    enum pst_status status;
    char *text;

    buf_init(&bootstrap, INT32_MAX);
    buf_init(&reason, METADATA_REASON_MAX);
    snprintf(path, sizeof path, "%s/" BOOTSTRAP_FILE, writer->files->path);
    status = metadata_export(writer->groups.image, -1, &bootstrap, &reason);
    if (status == PST_OK)
        status = file_replace(&posix_files, path, buf_view(&bootstrap));
    if (status == PST_OK)
        status = drop_standalone_metadata(writer->files->path);
    text = reason.length > 0 ? str_dup(buf_view(&reason)) : NULL;
    buf_free(&bootstrap);
    buf_free(&reason);
    return check_restore_step(writer, path, status, text);
}

/* A log with a gap is on the disk, and the broker uploads it again with objects that span the gap. It also
 * uploads the segments of undone commits again. Their abort markers must repair no original log. */
static bool add_restored_objects(struct bucket_manifest *manifest, const struct partition_history *history)
{
    struct manifest_log *log = bucket_manifest_add_log(manifest, &history->topic->id, history->index);

    if (log == NULL)
        return false;
    log->start_offset = log->needed_from = history->start;
    log->end_offset = history->undone.count > 0 && history_rewrites_markers(history)
                          ? history->undone.txns[0].last_offset
                          : history->end;
    for (size_t i = 0; i < history->log.object_count && !history->has_gap; i++)
        if (history->log.objects[i].next_offset <= min_i64(history->end, history->unchanged_end) &&
            !manifest_log_add_object(log, &history->log.objects[i]))
            return false;
    return true;
}

/* A manifest with lost records stays only while a later one names it. */
static bool succeed_restored_head(const struct manifest_index *index, struct run_id head,
                                  struct manifest_header *to)
{
    const struct manifest_header *from = &manifest_index_series_of(index, head)->header;

    for (size_t i = 0; i < from->kept.count; i++) {
        struct run_id id = from->kept.at[i];
        const struct manifest_series *series =
            id.number == 0 ? manifest_index_last_of_run(index, id.run) : manifest_index_series_of(index, id);

        if (series != NULL && series->is_kept && !run_ids_add(&to->kept, id))
            return false;
    }
    return run_ids_raise(&to->ancestors, head) && run_ids_raise_all(&to->ancestors, &from->ancestors);
}

/* Tells the broker which objects it has, and which heads its first manifest replaces. Tells
 * penstock recover the round's time, and where the restore's own records begin. */
static bool write_restored_manifest(struct restore_writer *writer)
{
    const struct restore_files *files = writer->files;
    const struct run_ids *heads = &files->bucket->heads;
    struct bucket_manifest manifest = {.name.time_ms = max_i64(files->bucket->metadata.time_ms, 0)};
    enum pst_status status;
    bool has_room = true;

    for (size_t i = 0; i < heads->count && !files->is_rehearsal; i++)
        has_room &= succeed_restored_head(&files->bucket->index, heads->at[i], &manifest.header);
    for (size_t i = 0; i < files->histories->count; i++)
        has_room &= add_restored_objects(&manifest, &files->histories->at[i]);
    bucket_manifest_sort(&manifest);
    status = has_room ? bucket_restored_save(&posix_files, files->path, &manifest) : PST_NOMEM;
    bucket_manifest_free(&manifest);
    return check_restore_step(writer, files->path, status, NULL);
}

static enum pst_status prepare_restore_writer(struct restore_writer *writer)
{
    const struct bucket_histories *histories = writer->files->histories;
    enum pst_status status = workers_new("restore", 1, &writer->env.workers);

    writer->env.syncers = writer->env.workers;
    writer->groups =
        (struct restored_groups){.complete_ms = writer->files->is_one_moment || writer->files->has_whole_txns
                                                    ? INT64_MAX
                                                    : earliest_complete_ms(histories),
                                 .start_of = restored_start_for_groups,
                                 .end_of = restored_end_for_groups,
                                 .moved = print_moved_position,
                                 .lacks_input = warn_of_deleted_input,
                                 .arg = writer,
                                 .share_keys = hashmap_new()};
    writer->first_histories = hashmap_new();
    writer->next_sequences = hashmap_new();
    if (writer->next_sequences == NULL || writer->groups.share_keys == NULL ||
        writer->first_histories == NULL)
        return PST_NOMEM;
    for (int i = 0; i < CHECKPOINT_COUNT; i++) {
        writer->checkpoints[i] = offset_checkpoint_new();
        if (writer->checkpoints[i] == NULL)
            return PST_NOMEM;
    }
    for (size_t i = 0; i < histories->count && status == PST_OK; i++)
        if (histories->at[i].index == 0)
            status =
                hashmap_put(writer->first_histories, str_of(histories->at[i].topic->name), &histories->at[i]);
    return status;
}

bool restore_files_write(struct restore_files *files)
{
    struct restore_writer writer = {.files = files,
                                    .cli = files->bucket->cli,
                                    .now_ms = clock_wall_ms(&real_clock),
                                    .env = {.clock = &real_clock, .files = &posix_files}};
    bool is_written;

    if (!logs_download(files->bucket, files->histories, files->path, files->downloads_all))
        return false;
    cli_progress_start(&writer.progress, writer.cli);
    writer.progress.unit = "partitions";
    is_written = check_restore_step(&writer, files->path, prepare_restore_writer(&writer), NULL) &&
                 write_restored_metadata(&writer) && write_restored_logs(&writer, STAGE_SHARE_STATE) &&
                 write_restored_logs(&writer, STAGE_OTHERS) && write_restored_logs(&writer, STAGE_WAITING) &&
                 write_restored_checkpoints(&writer) && write_restored_manifest(&writer) &&
                 write_restore_marks(&writer) &&
                 (!files->founds_cluster || write_restored_bootstrap(&writer));
    cli_progress_end(&writer.progress);
    workers_free(writer.env.workers);
    metadata_release(writer.groups.image);
    hashmap_free(writer.groups.share_keys);
    hashmap_free(writer.next_sequences);
    hashmap_free(writer.first_histories);
    for (int i = 0; i < CHECKPOINT_COUNT; i++)
        offset_checkpoint_free(writer.checkpoints[i]);
    return is_written;
}
