#include "broker/core/share/persister.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/share/state_table.h"
#include "common/minmax.h"
#include "common/os/thread.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define RESET_EARLIEST INT64_MIN
#define RESET_LATEST   INT64_MAX

#define SHORT_JOB_MS   1000 /* a lock that ends sooner causes no write */
#define LOCK_GRACE_MS                                                                                        \
    10000 /* a loaded lock lasts this long, because its worker could not extend it meanwhile */

static void call_share_coordinator(struct share_partition *share, enum share_state_operation operation,
                                   void (*done)(struct share_state_call *call))
{
    share->references++;
    share->call = (struct share_state_call){
        .operation = operation,
        .group_id = share->group->id,
        .items = operation == SHARE_STATE_SUMMARIZE ? &share->summary : &share->item,
        .item_count = 1,
        .timeout_ms = shares_of(share)->settings.options->share_write_timeout_ms,
        .done = done};
    share_state_begin(shares_of(share), &share->call);
}

/* Returns false if the share partition is discarded, now or earlier. */
static bool check_state_result(struct share_partition *share)
{
    enum kafka_error error = share->call.items->error;

    if (share->phase == SHARE_DISCARDED || error == KAFKA_NONE)
        return share->phase != SHARE_DISCARDED;
    switch (error) {
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_FENCED_STATE_EPOCH:
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        break;
    case KAFKA_INVALID_REQUEST: /* the group has no state for this partition */
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
        error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        break;
    default:
        if (!shares_of(share)->is_stopped)
            LOG_SHARE(LOGGER_WARN, "coordinator.share.failed", share, "error=%s reason=\"%s\"",
                      kafka_error_name(error),
                      "the share coordinator does not store the group's progress, so delivery has to wait: "
                      "check the "
                      "leaders, in-sync replicas and disks of " SHARE_STATE_TOPIC);
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        share->group->lacks_coordinator = true;
        shares_of(share)->has_failed_call = true;
    }
    share_partition_discard(share, error);
    return false;
}

/* ---- loading ---- */

static void finish_share_load(struct share_partition *share)
{
    share->phase = SHARE_READY;
    share->group->lacks_coordinator = false;
    share_partition_wake(share);
}

static void share_state_was_reset(struct share_state_call *call)
{
    struct share_partition *share = CONTAINER_OF(call, struct share_partition, call);

    if (check_state_result(share)) {
        share->stored_start = share->item.start_offset;
        in_flight_touch(&share->flight);
        finish_share_load(share);
    }
    share_partition_unref(share);
}

/* A state that reaches beyond the log would hide the records that get those offsets next. */
static void cut_share_state(struct share_partition *share)
{
    LOG_SHARE(
        LOGGER_WARN, "coordinator.share.cut", share, "log_end_offset=%" PRId64 " reason=\"%s\"",
        share->log_end,
        "the group is ahead of the log, which has lost records, or its offset was set too high; it continues "
        "with the next record");
    share->phase = SHARE_RESETTING;
    share->item.start_offset = share->flight.start;
    call_share_coordinator(share, SHARE_STATE_INITIALIZE, share_state_was_reset);
}

static void make_due_times_monotonic(const struct share_partition *share, struct state_batches *list)
{
    int64_t wall_ms = clock_wall_ms(shares_of(share)->settings.clock);
    int64_t now_ms = shares_time_ms(shares_of(share));
    int64_t grace_ms = min_i64(LOCK_GRACE_MS, share->group->delivery.lock_duration_ms);

    for (uint32_t i = 0; i < list->count; i++) {
        struct state_batch *batch = &list->at[i];
        int64_t left_ms = clamp_i64(batch->due_ms, wall_ms, wall_ms + max_i64(batch->wait_ms, 0)) - wall_ms;

        if (batch->lock_owner != 0)
            left_ms = max_i64(left_ms, grace_ms);
        batch->due_ms = left_ms == 0 ? 0 : now_ms + left_ms + 1;
    }
}

static void load_in_flight(struct share_partition *share)
{
    const struct share_state_item *item = &share->item;
    struct state_batches sorted = {0};

    if (item->start_offset < 0 ||
        !state_batches_are_valid(item->start_offset, item->batches, item->batch_count) ||
        state_batches_merge(&sorted, item->batches, item->batch_count, item->start_offset) != PST_OK) {
        share_partition_discard(share, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    make_due_times_monotonic(share, &sorted);
    in_flight_load(&share->flight, item->start_offset, sorted.at, sorted.count, share->log_end);
    share->flight.unaccepted =
        item->unaccepted.count > 0 ? item->unaccepted : unaccepted_below(share->flight.end);
    unaccepted_limit(&share->flight.unaccepted, 0, share->log_end);
    if (item->start_offset > share->log_end ||
        (sorted.count > 0 && sorted.at[sorted.count - 1].last_offset >= share->log_end))
        share->phase = SHARE_RESETTING;
    free(sorted.at);
}

static void share_start_found(struct mail *mail)
{
    struct share_partition *share = CONTAINER_OF(mail, struct share_partition, start_found);

    if (share->search_us > 0 && share->account != NULL)
        work_account_charge(share->account, clock_monotonic_us(shares_of(share)->settings.clock),
                            share->search_us);
    if (share->item.error != KAFKA_NONE)
        share_partition_discard(share, share->item.error);
    if (share->phase != SHARE_DISCARDED)
        load_in_flight(share);
    free(share->item.batches);
    share->item.batches = NULL;
    share->item.batch_count = 0;
    if (share->phase == SHARE_RESETTING)
        cut_share_state(share);
    else if (share->phase == SHARE_LOADING)
        finish_share_load(share);
    share_partition_unref(share);
}

/* Kafka's default surprises those who expect a queue. A group that has chosen it needs no warning. */
static void warn_of_skipped_records(struct share_partition *share, int64_t count)
{
    const struct metadata_image *image = metadata_acquire(shares_of(share)->settings.metadata);
    const struct metadata_configs *own =
        metadata_configs_find(image, METADATA_RESOURCE_GROUP, share->group->id);

    if (str_is_null(config_own_value(GROUP_SHARE_AUTO_OFFSET_RESET, own)))
        LOG_SHARE(LOGGER_WARN, "coordinator.share.skipped", share, "count=%" PRId64 " reason=\"%s\"", count,
                  "a new share group starts at the end; to get the earlier records, stop its workers and "
                  "reset it to earliest");
    metadata_release(image);
}

/* Applies share.auto.offset.reset. */
static enum kafka_error find_first_share_offset(struct share_partition *share, struct partition *source,
                                                const struct log_offsets *offsets)
{
    enum pst_status status = PST_NOT_FOUND;
    struct listed_offset found = {0};

    if (share->reset_ms != RESET_EARLIEST && share->reset_ms != RESET_LATEST) {
        int64_t began_us = thread_cpu_us();

        status = partition_find_time(source, share->reset_ms, offsets->high_watermark, &found);
        share->search_us = thread_cpu_us() - began_us;
    }
    if (status == PST_BUSY) /* the next fetch finds the chunk in the cache */
        return KAFKA_OFFSET_NOT_AVAILABLE;
    if (share->reset_ms == RESET_LATEST && offsets->high_watermark > offsets->start)
        warn_of_skipped_records(share, offsets->high_watermark - offsets->start);
    /* They do not count as dropped, because the group may be much younger than they are. */
    if (share->reset_ms == RESET_EARLIEST && offsets->start > 0)
        LOG_SHARE(LOGGER_WARN, "coordinator.share.skipped", share, "count=%" PRId64 " reason=\"%s\"",
                  offsets->start,
                  "a new share group starts after records that retention or DeleteRecords has removed");
    if (status == PST_OK)
        share->item.start_offset = found.offset;
    else if (status == PST_NOT_FOUND)
        share->item.start_offset =
            share->reset_ms == RESET_EARLIEST ? offsets->start : offsets->high_watermark;
    return status == PST_OK || status == PST_NOT_FOUND ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR;
}

/* A state says nothing about the records of later leader epochs, which may have the offsets of lost ones.
 * Returns false if the log is offline. */
static bool limit_to_writer_epoch(struct share_partition *share, struct partition *source)
{
    int32_t epoch = share->item.writer_epoch;
    int64_t end;

    if (share->stored_start == -1 || epoch < 0 || epoch >= share->leader_epoch)
        return true;
    if (!partition_epoch_end(source, epoch, share->leader_epoch, &epoch, &end))
        return false;
    share->log_end = min_i64(share->log_end, end);
    return true;
}

/* Runs on a worker. */
static void find_share_start(struct worker_job *job)
{
    struct share_partition *share = CONTAINER_OF(job, struct share_partition, start_job);
    struct partition *source = share_partition_source(share);
    struct log_offsets offsets = {0};
    enum pst_status status = source == NULL ? PST_OFFLINE : partition_leader_offsets(source, &offsets);

    if (status == PST_OFFLINE)
        share->item.error = KAFKA_KAFKA_STORAGE_ERROR;
    else if (share->item.start_offset != -1)
        share->item.error = KAFKA_NONE;
    else if (status == PST_AGAIN)
        share->item.error = KAFKA_OFFSET_NOT_AVAILABLE;
    else
        share->item.error = find_first_share_offset(share, source, &offsets);
    if (status != PST_OFFLINE)
        share->log_end = offsets.end;
    if (share->item.error == KAFKA_NONE && !limit_to_writer_epoch(share, source))
        share->item.error = KAFKA_KAFKA_STORAGE_ERROR;
    if (source == NULL || partition_leader_epoch(source) != share->leader_epoch)
        share->item.error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    partition_unref(source);
    shares_post_result(shares_of(share), &share->start_found);
}

static int64_t share_reset_time_ms(const struct share_partition *share)
{
    const struct share_config *config = &share->group->config;
    int64_t now_ms = clock_wall_ms(shares_of(share)->settings.clock);

    if (config->reset != SHARE_RESET_BY_DURATION)
        return config->reset == SHARE_RESET_EARLIEST ? RESET_EARLIEST : RESET_LATEST;
    return config->reset_duration_ms < now_ms ? now_ms - config->reset_duration_ms : 0;
}

static void share_state_was_read(struct share_state_call *call)
{
    struct share_partition *share = CONTAINER_OF(call, struct share_partition, call);

    if (!check_state_result(share)) {
        free(share->item.batches);
        share_partition_unref(share);
        return;
    }
    share->stored_start = share->item.start_offset;
    shares_of(share)->start_was_read(shares_of(share), share->group->id, &share->key,
                                     max_i64(share->stored_start, 0));
    /* A new start offset is stored at once. Otherwise an idle group would choose a later one after
     * each load. */
    share->needs_write = share->item.start_offset == -1;
    share->reset_ms = share_reset_time_ms(share);
    share->start_job = (struct worker_job){.run = find_share_start};
    /* A search by time can take long, so one user gets one worker at a time. */
    if (share->needs_write && share->group->config.reset == SHARE_RESET_BY_DURATION)
        share->start_job.ordering_key =
            share->account != NULL ? (uintptr_t)share->account : (uintptr_t)shares_of(share);
    share->start_found.deliver = share_start_found;
    workers_submit(shares_of(share)->settings.workers, &share->start_job);
}

void persister_load(struct share_partition *share)
{
    share->item = (struct share_state_item){
        .topic_id = share->key.topic_id, .partition = share->key.index, .leader_epoch = share->leader_epoch};
    call_share_coordinator(share, SHARE_STATE_READ, share_state_was_read);
}

/* ---- writing ---- */

static void make_due_times_wall(struct share_partition *share)
{
    int64_t now_ms = shares_time_ms(shares_of(share));
    int64_t wall_ms = clock_wall_ms(shares_of(share)->settings.clock);

    for (uint32_t i = 0; i < share->item.batch_count; i++) {
        struct state_batch *batch = &share->item.batches[i];

        if (batch->due_ms == 0)
            continue;
        /* Both clocks are rounded down, and no record may come early. */
        batch->wait_ms = (int32_t)clamp_i64(batch->due_ms - now_ms + 1, 0, INT32_MAX);
        batch->due_ms = wall_ms + batch->wait_ms;
    }
}

static void share_state_was_written(struct share_state_call *call)
{
    struct share_partition *share = CONTAINER_OF(call, struct share_partition, call);

    free(share->item.batches);
    share->item.batches = NULL;
    if (check_state_result(share)) {
        share->stored_start = share->item.start_offset;
        share->is_writing = false;
        share->has_written = true;
        share_partition_touch(share);
    }
    share_partition_unref(share);
}

/* A group that was deleted and created again can have the old state epoch, so the start offset counts too. */
static void share_state_was_checked(struct share_state_call *call)
{
    struct share_partition *share = CONTAINER_OF(call, struct share_partition, call);
    struct share_state_item *summary = &share->summary;

    if (summary->error == KAFKA_NONE &&
        (summary->state_epoch != share->item.state_epoch || summary->start_offset != share->stored_start))
        summary->error = KAFKA_FENCED_STATE_EPOCH;
    if (check_state_result(share))
        call_share_coordinator(share, SHARE_STATE_WRITE, share_state_was_written);
    else
        free(share->item.batches);
    share_partition_unref(share);
}

static bool are_new_locks_due(struct share_partition *share)
{
    int64_t now_ms;

    if (!share->flight.has_new_locks)
        return false;
    now_ms = shares_time_ms(shares_of(share));
    if (share->locks_due_ms == 0)
        share->locks_due_ms = now_ms + SHORT_JOB_MS;
    return share->locks_due_ms <= now_ms;
}

void persister_write(struct share_partition *share)
{
    struct in_flight *flight = &share->flight;
    int64_t complete = flight->by_state[RECORD_ACKNOWLEDGED] + flight->by_state[RECORD_ARCHIVED];

    if (share->is_writing || !(flight->is_dirty || share->needs_write || are_new_locks_due(share)))
        return;
    share->item.start_offset = flight->start;
    share->item.unaccepted = share->group->is_queue ? flight->unaccepted : (struct unaccepted){0};
    share->item.delivery_complete_count = complete < INT32_MAX ? (int32_t)complete : INT32_MAX;
    share->item.batches = in_flight_take_changes(flight, &share->item.batch_count);
    make_due_times_wall(share);
    share->locks_due_ms = 0;
    share->needs_write = false;
    share->is_writing = true;
    share->writes_begun++;
    if (flight->is_broken) {
        free(share->item.batches);
        share_partition_discard(share, KAFKA_COORDINATOR_NOT_AVAILABLE);
    } else if (share->needs_check) {
        share->needs_check = false;
        share->summary =
            (struct share_state_item){.topic_id = share->key.topic_id, .partition = share->key.index};
        call_share_coordinator(share, SHARE_STATE_SUMMARIZE, share_state_was_checked);
    } else {
        call_share_coordinator(share, SHARE_STATE_WRITE, share_state_was_written);
    }
}

bool persister_await(struct share_partition *share, struct share_wait *wait)
{
    bool has_changes = share->flight.is_dirty || share->flight.is_broken || share->needs_write;

    if (!has_changes && !share->is_writing)
        return false;
    wait->write = has_changes ? share->writes_begun + 1 : share->writes_begun;
    list_remove(&wait->link);
    list_push_back(&share->write_waits, &wait->link);
    share_partition_touch(share);
    return true;
}

void persister_await_load(struct share_partition *share, struct share_wait *wait)
{
    wait->write = 0;
    list_push_back(&share->write_waits, &wait->link);
}

void persister_wake(struct share_partition *share)
{
    while (!list_is_empty(&share->write_waits)) {
        struct share_wait *wait = CONTAINER_OF(share->write_waits.next, struct share_wait, link);
        uint64_t writes_ended = share->is_writing ? share->writes_begun - 1 : share->writes_begun;

        if (share->phase != SHARE_DISCARDED && wait->write > writes_ended)
            return;
        list_remove(&wait->link);
        wait->wake(wait);
    }
}
