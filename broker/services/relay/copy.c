/* Each batch of copies has the source position of its last record in its producer fields. The target's
 * producer state is therefore the progress, and cannot differ from the target's records (README.md). */
#include "broker/services/relay/copy.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/chunk_wait.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/quota/work_accounts.h"
#include "broker/core/replication/mirrored_position.h"
#include "broker/services/relay/copied_batch.h"
#include "broker/services/relay/examined.h"
#include "broker/services/relay/problems.h"
#include "broker/services/relay/remote_read.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdio.h>

#define POLL_MS_MAX 100 /* between requests to another broker that has no new records */

struct topic_copy {
    struct relay_task task;
    bool is_open;
    int32_t source_epoch; /* the leader epoch in which the source is read */
    int32_t epoch_max;    /* the source has none of the records that were copied from later epochs */
    int32_t last_epoch;   /* of the record before `offset`; source_epoch once a read has found it there */
    int64_t offset;       /* the next one of the source */
    int64_t oldest_ms;    /* older records are not copied */
    char source[250];
    bool is_reading; /* `remote` has been started, and its result is not used yet */
    int64_t poll_ms;
    struct remote_read remote;
    int64_t last_stable; /* of the source; -1: not known in this epoch */
    struct copied_batch batch;
    struct examined examined;
    int64_t logged_offset; /* 1 + the offset of the last record that was logged as undecided */
    bool has_warned_of_age;
};

static void free_topic_copy(struct relay_task *task)
{
    copied_batch_end(&CONTAINER_OF(task, struct topic_copy, task)->batch);
}

static struct copy_source source_of_copy(const struct topic_copy *copy)
{
    return (struct copy_source){copy->task.route.other_id, copy->task.route.other_partition};
}

static void count_waiting_copies(struct relay_task *task)
{
    struct topic_copy *copy = CONTAINER_OF(task, struct topic_copy, task);
    struct log_offsets offsets;

    if (!copy->is_open || task->route.problem != NULL)
        return;
    if (task->source.partition != NULL && partition_offsets(task->source.partition, &offsets))
        copy->last_stable = offsets.last_stable;
    if (copy->last_stable >= 0)
        atomic_store(&task->waiting, copy->last_stable > copy->offset ? copy->last_stable - copy->offset : 0);
}

/* ---- the position ---- */

static struct copy_position last_passed_record(const struct topic_copy *copy)
{
    return (struct copy_position){copy->last_epoch, copy->offset - 1};
}

static enum pst_status skip_mirrored_copies(const struct topic_copy *copy, struct copy_position *last)
{
    const struct metadata_image *image = metadata_acquire(copy->task.context->env.metadata);
    struct copy_source source = source_of_copy(copy);
    struct mirrored_position theirs;
    enum pst_status status = mirrored_position_read(image, copy->task.own.partition, &source, &theirs);

    metadata_release(image);
    if (status == PST_OK && theirs.offset > last->offset)
        *last = (struct copy_position){-1, theirs.offset};
    return status;
}

/* Continues after the last copy from a leader epoch up to epoch_max. Returns NULL, or the problem. */
static const char *load_copy_position(struct topic_copy *copy)
{
    struct copy_source source = source_of_copy(copy);
    struct copy_position last;
    struct log_config config;

    if (!partition_log_config(copy->task.own.partition, &config))
        return relay_offline_problem;
    if (copy_position_read(copy->task.own.partition, &source, copy->epoch_max, &last) != PST_OK ||
        skip_mirrored_copies(copy, &last) != PST_OK ||
        examined_load(&copy->examined, &copy->task, &last) != PST_OK)
        return relay_read_problem(PST_NOMEM);
    if (last.leader_epoch > copy->epoch_max) /* the source lacks the epoch of the note */
        last.leader_epoch = copy->epoch_max;
    /* This broker's metadata is behind, and the leader that it names would seem to have lost the record. */
    if (last.leader_epoch > copy->source_epoch)
        return relay_epoch_problem;
    copy->offset = last.offset + 1;
    copy->last_epoch = last.leader_epoch < 0 ? copy->source_epoch : last.leader_epoch;
    copy->oldest_ms = INT64_MIN;
    /* A replica that was added after all copies had expired does not know the producer, and an earlier
     * release has left it no note. A queue may instead have deleted jobs of its own before it subscribed. */
    if (copy->offset == 0 && copy->epoch_max == INT32_MAX && copy->task.log.offsets.start > 0 &&
        config.floor != LOG_FLOOR_WAITS && config.delete_expired && config.retention_ms >= 0)
        copy->oldest_ms = clock_wall_ms(copy->task.context->env.clock) - config.retention_ms;
    return NULL;
}

/* A new leader of the source may have other records at the offsets that were read. Returns NULL, or the
 * problem. */
static const char *open_topic_copy(struct topic_copy *copy, int32_t source_epoch)
{
    const char *problem;

    if (copy->is_open && copy->source_epoch == source_epoch)
        return NULL;
    copy->source_epoch = source_epoch;
    copy->epoch_max = INT32_MAX;
    copy->last_stable = -1;
    problem = load_copy_position(copy);
    copy->is_open = problem == NULL;
    return problem;
}

/* The source does not have the last record that was copied: its latest epoch up to that record's ends at
 * `end_offset`. The next read checks the new position. */
static int64_t rewind_topic_copy(struct topic_copy *copy, int32_t epoch, int64_t end_offset)
{
    const struct partition *own = copy->task.own.partition;
    int64_t before = copy->offset;
    const char *problem;

    copy->epoch_max = epoch < copy->epoch_max ? epoch : copy->epoch_max;
    problem = load_copy_position(copy);
    copy->is_open = problem == NULL;
    if (problem != NULL)
        return relay_task_retry(&copy->task, problem);
    copy->offset = min_i64(end_offset, copy->offset);
    copy->examined.has_wrong_note = true;
    if (copy->offset == before)
        return TASK_NOW;
    LOG_WARN("relay.rewound",
             "topic=%s partition=%d source=%s source_partition=%d from=%" PRId64 " to=%" PRId64
             " reason=\"the source has lost records that were copied\" effect=\"their copies stay, and the "
             "new records at these offsets are copied too\"",
             own->topic, own->index, copy->source, copy->task.route.other_partition, before, copy->offset);
    return TASK_NOW;
}

/* ---- writing ---- */

/* A copy keeps its timestamp, so a retention that is set may delete it before a consumer has read it. Queues
 * and delay topics keep their waiting records. */
static void warn_of_old_copies(struct topic_copy *copy, const struct log_config *config)
{
    const struct partition *own = copy->task.own.partition;
    int64_t time_ms = copy->batch.earliest_ms;

    if (copy->has_warned_of_age || !config->delete_expired || config->retention_ms < 0 ||
        config->counts_from_arrival || config->log_append_time || config->floor != LOG_FLOOR_NONE ||
        time_ms < 0 || clock_wall_ms(copy->task.context->env.clock) - time_ms <= config->retention_ms)
        return;
    copy->has_warned_of_age = true;
    LOG_WARN("relay.retention.short",
             "topic=%s partition=%d source=%s timestamp_ms=%" PRId64 " retention_ms=%" PRId64
             " reason=\"copies keep their timestamps, and some are already older than the filtered topic's "
             "retention.ms\" "
             "effect=\"the next retention check can delete them\"",
             own->topic, own->index, copy->source, time_ms, config->retention_ms);
}

/* Returns NULL, or the problem. */
static const char *append_copied_batch(struct topic_copy *copy)
{
    struct relay_task *task = &copy->task;
    struct str bytes = copy->batch.bytes;
    int64_t base_offset;
    struct log_config config;
    enum kafka_error error;

    if (!partition_log_config(task->own.partition, &config))
        return relay_offline_problem;
    if (config.log_append_time)
        record_batch_set_append_time((void *)(uintptr_t)bytes.at, bytes.length,
                                     clock_wall_ms(task->context->env.clock));
    /* The log lets the broker's own batches use its reserved space, which is not meant for copies. */
    error = !log_dir_has_room(task->log.dir, LOG_CLAIM_CLIENT) ? KAFKA_KAFKA_STORAGE_ERROR
                                                               : relay_task_append(task, bytes, &base_offset);
    if (error != KAFKA_NONE)
        return relay_target_problem(error);
    atomic_fetch_add(&task->moved, copy->batch.count);
    warn_of_old_copies(copy, &config);
    return NULL;
}

static int64_t stop_at_source_record(struct topic_copy *copy, const char *problem)
{
    examined_note_stop(&copy->examined, &copy->task, last_passed_record(copy));
    return relay_task_retry_rarely(&copy->task, problem);
}

/* Appends the finished batch, if it has records, and moves the position to that of the reader. */
static int64_t commit_copied_batch(struct topic_copy *copy)
{
    struct relay_task *task = &copy->task;
    struct copied_batch *batch = &copy->batch;
    const char *problem = NULL;

    if (batch->status != PST_OK)
        problem = relay_read_problem(batch->status);
    else if (batch->count > 0 && !batch->is_too_large)
        problem = append_copied_batch(copy);
    if (problem == NULL && (batch->count == 0 || !batch->is_too_large))
        copy->offset = task->reader.offset;
    else if (batch->has_selected)
        copy->offset = batch->selected_offset;
    count_waiting_copies(task);
    /* An earlier task would have copied a selected record, or stopped at it. */
    copy->examined.is_exact |=
        batch->has_selected || (copy->last_stable >= 0 && copy->offset >= copy->last_stable);
    copied_batch_end(batch);
    if (batch->is_too_large)
        return stop_at_source_record(copy, relay_target_problem(KAFKA_MESSAGE_TOO_LARGE));
    if (problem != NULL)
        return relay_task_retry(task, problem);
    return TASK_NOW;
}

/* Leaves the batch empty if it sets *ret_wait_ms to more than TASK_NOW. */
static enum pst_status fill_copied_batch(struct topic_copy *copy, int64_t *ret_wait_ms)
{
    struct relay_task *task = &copy->task;
    const struct metadata_image *image = metadata_acquire(task->context->env.metadata);
    struct str target = partition_topic(task->own.partition);
    struct log_config config;
    enum pst_status status = PST_EOF;
    struct filter_change change;

    *ret_wait_ms = TASK_NOW;
    copy->batch = (struct copied_batch){.task = task,
                                        .source = source_of_copy(copy),
                                        .origin = {str_of(copy->source), task->route.other_partition},
                                        .oldest_ms = copy->oldest_ms};
    /* The route may be older than the image, whose filter may be invalid or gone with the source. */
    if (str_equal_text(extra_config_text(image, EXTRA_TOPIC_COPY_OF, target), copy->source) &&
        !extra_config_is_unusable(image, EXTRA_TOPIC_COPY_FILTER, target) &&
        partition_log_config(task->own.partition, &config)) {
        *ret_wait_ms = examined_follow_filter(&copy->examined, task, image, last_passed_record(copy),
                                              copy->last_stable, &change);
        copy->batch.skips_until = change.end_offset;
        if (*ret_wait_ms == TASK_NOW)
            status = copied_batch_fill(&copy->batch, &config,
                                       change.end_offset > 0
                                           ? change.old_filter
                                           : extra_config_text(image, EXTRA_TOPIC_COPY_FILTER, target));
    } else {
        task->awaits_plan = true;
    }
    metadata_release(image);
    return status;
}

static int64_t wait_at_undecided_record(struct topic_copy *copy)
{
    static const char problem[] =
        SELECTOR_UNDECIDED_TEXT "; change penstock.copy.filter, or delete the records up to the one that "
                                "relay.undecided names in the log";
    static const char tombstone_problem[] =
        "a tombstone lacks the headers that the filter tests, so this compacted topic would keep its key; "
        "filter by the key alone, or set cleanup.policy=delete and retention.ms=-1";
    const struct partition *own = copy->task.own.partition;
    int64_t offset = copy->batch.undecided_offset;

    if (copy->logged_offset != offset + 1)
        LOG_WARN("relay.undecided", "topic=%s partition=%d source=%s source_partition=%d offset=%" PRId64,
                 own->topic, own->index, copy->source, copy->task.route.other_partition, offset);
    copy->logged_offset = offset + 1;
    return stop_at_source_record(copy, copy->batch.is_at_tombstone ? tombstone_problem : problem);
}

/* Copies from the reader's slice. Returns TASK_NEVER if it had nothing new. */
static int64_t copy_from_slice(struct topic_copy *copy)
{
    struct relay_task *task = &copy->task;
    int64_t before = copy->offset;
    enum pst_status status;
    int64_t wait_ms;

    copy->last_epoch = copy->source_epoch;
    count_waiting_copies(task);
    status = fill_copied_batch(copy, &wait_ms);
    if (wait_ms != TASK_NOW)
        return wait_ms;
    if (task->is_busy) /* the packer finishes the batch */
        return TASK_NEVER;
    wait_ms = commit_copied_batch(copy);
    if (wait_ms != TASK_NOW)
        return wait_ms;
    if (copy->offset > before || status == PST_EOF)
        relay_task_report(task, NULL);
    if (relay_task_defers_read(task, &task->reader, status, &wait_ms))
        return wait_ms;
    if (status != PST_OK && status != PST_EOF)
        batch_reader_free(&task->reader);
    if (copy->batch.is_undecided && copy->offset == before)
        return wait_at_undecided_record(copy);
    if (status == PST_FULL && copy->offset == before)
        return stop_at_source_record(copy, relay_read_problem(status));
    if (status != PST_OK && status != PST_EOF && copy->offset == before)
        return relay_task_retry(task, relay_read_problem(status));
    if (copy->batch.skips_until > 0 && copy->batch.has_selected) {
        copy->examined.has_passed_withheld = true;
        return TASK_NOW;
    }
    return copy->offset > before ? TASK_NOW : TASK_NEVER;
}

/* ---- reading ---- */

static int64_t skip_deleted_source(struct topic_copy *copy, int64_t log_start)
{
    if (log_start <= copy->offset)
        return relay_task_retry(&copy->task, relay_source_problem(KAFKA_OFFSET_OUT_OF_RANGE));
    examined_skip_deleted(&copy->examined, &copy->task, last_passed_record(copy), log_start);
    copy->offset = log_start;
    copy->last_epoch = copy->source_epoch;
    return TASK_NOW;
}

/* A read moves past the records whose TTL is over, and also past a gap at the end of a stored object. */
static void skip_expired_source(struct topic_copy *copy, int64_t end_offset)
{
    struct log_config config;

    if (partition_log_config(copy->task.source.partition, &config) && config.ttl_ms > 0)
        examined_skip_expired(&copy->examined, &copy->task, last_passed_record(copy), end_offset);
    copy->offset = copy->task.reader.offset = end_offset;
}

/* Makes the check of a Fetch request with a last fetched epoch. */
static bool has_local_source_diverged(const struct topic_copy *copy, int32_t *ret_epoch,
                                      int64_t *ret_end_offset)
{
    if (!partition_epoch_end(copy->task.source.partition, copy->last_epoch, copy->source_epoch, ret_epoch,
                             ret_end_offset))
        return false; /* the read fails */
    return *ret_epoch != copy->last_epoch || *ret_end_offset < copy->offset;
}

static int64_t copy_local_source(struct topic_copy *copy)
{
    struct relay_task *task = &copy->task;
    struct batch_reader *reader = &task->reader;
    const char *problem = open_topic_copy(copy, partition_leader_epoch(task->source.partition));
    enum pst_status status;
    int64_t end_offset = -1;
    int32_t epoch = -1;
    int64_t wait_ms;
    bool has_diverged;

    if (problem != NULL)
        return relay_task_retry(task, problem);
    has_diverged = has_local_source_diverged(copy, &epoch, &end_offset);
    reader->offset = copy->offset;
    status = has_diverged ? PST_OK : batch_reader_open(reader, RELAY_SLICE_BYTES);
    /* The log of a follower may have been truncated meanwhile. */
    if (partition_check_leader(task->source.partition, copy->source_epoch) != KAFKA_NONE)
        return 1;
    if (has_diverged)
        return rewind_topic_copy(copy, epoch, end_offset);
    if (status == PST_BUSY && partition_read_lacks_chunk(&reader->read))
        return POLL_MS_MAX; /* the end of the download wakes the task sooner */
    if (relay_task_defers_read(task, reader, status, &wait_ms))
        return wait_ms;
    if (status == PST_OUT_OF_RANGE)
        return skip_deleted_source(copy, reader->read.offsets.start);
    if (status == PST_IO && partition_read_lacks_chunk(&reader->read))
        return relay_task_retry(
            task, "the object store cannot supply the source's records; see the broker's health");
    if (status != PST_OK)
        return relay_task_retry(task, relay_read_problem(status));
    if (reader->read.fetch.offset > copy->offset)
        skip_expired_source(copy, reader->read.fetch.offset);
    return copy_from_slice(copy);
}

static void end_copy_read(struct remote_read *read, enum kafka_error error)
{
    relay_task_complete(&CONTAINER_OF(read, struct topic_copy, remote)->task, error);
}

static int64_t copy_remote_records(struct topic_copy *copy)
{
    enum kafka_error error = copy->task.error;
    int64_t wait_ms;

    copy->is_reading = false;
    if (error == KAFKA_OFFSET_OUT_OF_RANGE)
        return skip_deleted_source(copy, copy->remote.log_start);
    if (error != KAFKA_NONE)
        return relay_task_retry(&copy->task, relay_source_problem(error));
    if (copy->remote.diverging_epoch >= 0)
        return rewind_topic_copy(copy, copy->remote.diverging_epoch, copy->remote.diverging_end_offset);
    if (copy->remote.status != PST_OK)
        return relay_task_retry(&copy->task, relay_read_problem(copy->remote.status));
    copy->last_stable = copy->remote.last_stable;
    wait_ms = copy_from_slice(copy);
    if (wait_ms != TASK_NEVER || copy->task.is_busy) {
        copy->poll_ms = 0;
        return wait_ms;
    }
    copy->poll_ms = 2 * copy->poll_ms < POLL_MS_MAX ? 2 * copy->poll_ms + 1 : POLL_MS_MAX;
    return copy->poll_ms;
}

/* Returns the source partition's leader, and notes the topic's name. */
static int32_t find_copy_source(struct topic_copy *copy, int32_t *ret_epoch)
{
    const struct internal_producer *env = &copy->task.context->env;
    const struct metadata_image *image = metadata_acquire(env->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &copy->task.route.other_id);
    int32_t leader = METADATA_NO_LEADER;

    if (topic != NULL) {
        const struct metadata_partition *partition = topic->partitions[copy->task.route.other_partition];

        snprintf(copy->source, sizeof copy->source, "%s", topic->name);
        leader = in_cluster(env->peers) ? partition->leader : env->node_id;
        *ret_epoch = partition->leader_epoch;
    }
    metadata_release(image);
    return leader;
}

/* Reads the next slice, from this broker or from another. */
static int64_t read_copy_source(struct topic_copy *copy)
{
    struct relay_task *task = &copy->task;
    const struct internal_producer *env = &task->context->env;
    struct partition *source;
    int32_t leader_epoch = -1;
    const char *problem;
    int32_t leader;

    batch_reader_close(&task->reader);
    task->reader.value_max = OUTGOING_BYTES;
    if (task->source.partition != NULL && partition_is_led(task->source.partition))
        return copy_local_source(copy);
    relay_watch_set(&task->source, NULL);
    leader = find_copy_source(copy, &leader_epoch);
    if (leader == env->node_id &&
        partition_table_find_by_id(env->partition_table, &task->route.other_id, task->route.other_partition,
                                   &source) == PST_OK) {
        relay_watch_set(&task->source, source);
        if (partition_is_led(source))
            return TASK_NOW;
    }
    if (leader == env->node_id || leader == METADATA_NO_LEADER)
        return relay_task_retry(task, relay_source_problem(KAFKA_LEADER_NOT_AVAILABLE));
    problem = open_topic_copy(copy, leader_epoch);
    if (problem != NULL)
        return relay_task_retry(task, problem);
    task->reader.offset = copy->offset;
    copy->remote = (struct remote_read){.peers = env->peers,
                                        .owner = peers_owner_of(work_account_name(task->account)),
                                        .leader = leader,
                                        .topic_id = task->route.other_id,
                                        .topic = str_of(copy->source),
                                        .partition = task->route.other_partition,
                                        .reader = &task->reader,
                                        .length_max = RELAY_SLICE_BYTES,
                                        .leader_epoch = leader_epoch,
                                        .last_epoch = copy->last_epoch,
                                        .done = end_copy_read};
    copy->is_reading = task->lends_reader = true;
    relay_task_begin(task);
    remote_read_start(&copy->remote);
    return TASK_NEVER;
}

static int64_t advance_topic_copy(struct relay_task *task)
{
    struct topic_copy *copy = CONTAINER_OF(task, struct topic_copy, task);
    bool must_wait = relay_task_enter_reader(task, &task->reader, task->source.partition) != PST_OK;
    int64_t wait_ms;

    if (task->route.problem != NULL) {
        copied_batch_end(&copy->batch);
        copy->is_reading = false;
        atomic_store(&task->waiting, -1);
        relay_task_report(task, task->route.problem);
        return TASK_NEVER;
    }
    if (copy->batch.is_on_packer) {
        wait_ms = commit_copied_batch(copy);
        if (wait_ms == TASK_NOW)
            relay_task_report(task, NULL);
        return wait_ms;
    }
    if (copy->is_reading)
        return copy_remote_records(copy);
    if (!batch_reader_has_more(&task->reader))
        return must_wait ? READER_BUSY_MS : read_copy_source(copy);
    wait_ms = copy_from_slice(copy);
    return wait_ms == TASK_NEVER ? 1 : wait_ms; /* the source may have grown since the slice was read */
}

/* Only a cluster adds replicas. An idle task may still owe a note, so it takes steps too. */
static int64_t step_topic_copy(struct relay_task *task)
{
    if (!in_cluster(task->context->env.peers) || task->route.problem != NULL) {
        partition_bar_joins(task->own.partition, &task->join_bar, INT64_MAX);
        return advance_topic_copy(task);
    }
    examined_note_deleted_copy(&CONTAINER_OF(task, struct topic_copy, task)->examined, task);
    return min_i64(advance_topic_copy(task), DELETED_COPY_CHECK_MS);
}

/* If the link is removed, names another source, or its user has lost a permission, no other task
 * takes over. */
static void finish_topic_copy(struct relay_task *task)
{
    struct topic_copy *copy = CONTAINER_OF(task, struct topic_copy, task);
    const struct metadata_image *image = metadata_acquire(task->context->env.metadata);
    struct str own = partition_topic(task->own.partition);
    bool is_stopped =
        metadata_topic_find_by_id(image, &task->own.partition->topic_id) != NULL &&
        (!str_equal_text(extra_config_text(image, EXTRA_TOPIC_COPY_OF, own), copy->source) ||
         topic_link_state(image, task->context->authorizer, EXTRA_TOPIC_COPY_OF, own) != LINK_ALLOWED);

    metadata_release(image);
    if (is_stopped && copy->is_open)
        examined_note_stop(&copy->examined, task, last_passed_record(copy));
}

const struct relay_task_kind relay_copy_kind = {.size_bytes = sizeof(struct topic_copy),
                                                .step = step_topic_copy,
                                                .count_waiting = count_waiting_copies,
                                                .finish = finish_topic_copy,
                                                .free = free_topic_copy};
