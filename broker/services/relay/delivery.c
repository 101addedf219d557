/* README.md explains why these steps deliver each record exactly once.
 *
 * The states of a delivery:
 *
 *   CLOSED      Nothing is loaded. The next step begins LOADING.
 *   LOADING     The task reads the progress records, and then goes to CONFIRMING.
 *   CONFIRMING  The loaded records may not be committed yet. Once they are, the task goes to ANNOUNCED if the
 *               last one names a batch to send, and otherwise to IDLE.
 *   IDLE        There is no batch. Due records, unsaved progress and unconfirmed moves lead to CHOSEN. Old
 *               records that hold up retention lead to MOVING.
 *   CHOSEN      The task appends a progress record, and goes to ANNOUNCING.
 *   ANNOUNCING  That record waits for the ISR. Then the task goes on as after CONFIRMING.
 *   ANNOUNCED   The task sends the batch (SENDING), or returns to IDLE if none of its records is left.
 *   SENDING     Success leads to IDLE, and an error back to ANNOUNCED. If the target is gone or has lost
 *               earlier batches, the batch needs a new progress record (CHOSEN).
 *   MOVING      The task appends the old records to their own log, and returns to IDLE.
 *
 * The task returns to CLOSED when its log moves to another directory, and after an error that it cannot
 * retry in place (restart_delivery). */
#include "broker/services/relay/delivery.h"

#include "broker/core/peers/in_cluster.h"
#include "broker/core/quota/work_accounts.h"
#include "broker/services/relay/moves.h"
#include "broker/services/relay/outgoing.h"
#include "broker/services/relay/problems.h"
#include "broker/services/relay/query.h"
#include "broker/services/relay/spread.h"
#include "broker/services/relay/timetable.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define SAVE_AFTER_MS      1000       /* an idle partition writes its progress this long after a change */
#define SAVE_AFTER_BYTES   (64 << 20) /* bounds the search for the last progress record */
#define POSTPONED_MS       5000 /* a record that the target would refuse is tried again after this time */
#define POSTPONED_MAX      4096 /* in one step */
#define PURGE_WAIT_MS      10
#define MOVED_HEADER_BYTES 64 /* the least that a moved record loses when it is delivered */

enum delivery_state {
    DELIVERY_CLOSED,
    DELIVERY_LOADING,
    DELIVERY_CONFIRMING,
    DELIVERY_IDLE,
    DELIVERY_CHOSEN,
    DELIVERY_ANNOUNCING,
    DELIVERY_ANNOUNCED,
    DELIVERY_SENDING,
    DELIVERY_MOVING,
};

struct delivery {
    struct relay_task task;
    enum delivery_state state;
    struct timetable table;
    const struct log_dir *dir; /* of the log from which the timetable was loaded */
    /* The last stable offset and the high watermark at a time. Once both are reached, the records due by then
     * may go, because every cancellation from before that time is known. */
    int64_t goal_offset;
    int64_t goal_end;
    int64_t goal_ms;
    int64_t cleared_offset; /* a later record waits for the rest of its transaction to be read */
    int64_t cleared_end;
    int64_t cleared_ms; /* -1: no goal was reached yet */
    int64_t kept_from;  /* as given to partition_keep_from */
    int64_t save_at_us; /* 0: the last progress record is up to date */
    int64_t postponed_until_us;
    bool has_unrecorded_arrival; /* the target has the batch of the last progress record */
    bool has_lost_page;          /* a query has found that out */

    struct moves moves;
    uint32_t moving_count; /* of `entries` */
    int64_t moved_end;     /* the next move waits until the scan is here, so that no record is moved twice */
    bool has_just_moved;   /* due records have the next turn */

    /* The batch is table.last; `entries` and table.last.offsets have room for `room` records. */
    struct due_entry *entries;
    uint32_t room;
    bool has_producer; /* table.last names a producer that only this task has used, and its next sequence */
    struct gathering *gathering; /* NULL unless the batch's records are being read */
    struct spread spread;
    int32_t sent_count;
    bool is_in_doubt; /* an attempt without a response, perhaps an earlier leader's, may still arrive */
    struct internal_produce produce;
};

static struct delivery *delivery_of(struct relay_task *task)
{
    return CONTAINER_OF(task, struct delivery, task);
}

static int64_t delivery_wall_ms(const struct delivery *delivery)
{
    return clock_wall_ms(delivery->task.context->env.clock);
}

static int64_t delivery_clock_us(const struct delivery *delivery)
{
    return clock_monotonic_us(delivery->task.context->env.clock);
}

static struct relay_origin origin_of_delivery(const struct delivery *delivery)
{
    return (struct relay_origin){partition_topic(delivery->task.own.partition),
                                 delivery->task.own.partition->index};
}

/* Returns false during a purge. Afterwards the reader may have records that the purge has deleted. */
static bool hold_outlet(struct delivery *delivery)
{
    struct relay_task *task = &delivery->task;
    struct log_offsets offsets;

    if (task->holds_outlet)
        return true;
    task->holds_outlet = !atomic_exchange(&task->own.partition->is_outlet_held, true);
    if (!partition_offsets(task->own.partition, &offsets) || task->due_reader.offset < offsets.start)
        batch_reader_close(&task->due_reader);
    return task->holds_outlet;
}

static void close_delivery(struct relay_task *task)
{
    struct delivery *delivery = delivery_of(task);

    relay_task_release_outlet(task, false);
    timetable_free(&delivery->table);
    gathering_free(delivery->gathering);
    batch_reader_free(&task->reader);
    batch_reader_free(&task->due_reader);
    spread_free(&delivery->spread);
    free(delivery->entries);
    free(delivery->produce.batch);
    memset(&delivery->state, 0, sizeof *delivery - offsetof(struct delivery, state));
    atomic_store(&task->waiting, -1);
    atomic_store(&task->next_due_ms, INT64_MAX);
}

/* Everything can be loaded from the log again, so no step has to undo anything. */
static int64_t restart_delivery(struct delivery *delivery, const char *problem)
{
    close_delivery(&delivery->task);
    return relay_task_retry(&delivery->task, problem);
}

/* Memory follows the size of the batches, because most partitions deliver few records at a time. */
static bool resize_delivery_batch(struct delivery *delivery, uint32_t room)
{
    struct due_entry *entries = reallocarray(delivery->entries, room, sizeof *entries);
    int64_t *offsets =
        entries == NULL ? NULL : reallocarray(delivery->table.last.offsets, room, sizeof *offsets);

    if (entries != NULL)
        delivery->entries = entries;
    if (offsets == NULL)
        return false;
    delivery->table.last.offsets = offsets;
    delivery->room = room;
    return true;
}

/* Called when table.last is committed. */
static void release_delivered(struct delivery *delivery)
{
    struct timetable *table = &delivery->table;

    if (table->last.confirms_moves)
        table->last.count = 0;
    table->last.confirms_moves = false;
    delivery->kept_from = table->last.floor;
    /* A progress record that says that everything before it is done is not needed itself. */
    if (table->last.floor == table->last_offset)
        delivery->kept_from++;
    partition_keep_from(delivery->task.own.partition, delivery->kept_from);
    delivery->state = table->last.count > 0 ? DELIVERY_ANNOUNCED : DELIVERY_IDLE;
}

/* ---- loading ---- */

static enum pst_status resume_last_batch(struct delivery *delivery)
{
    struct timetable *table = &delivery->table;

    if (!resize_delivery_batch(delivery, table->last.count + 1))
        return PST_NOMEM;
    if (table->last.count > 0 && !table->last.confirms_moves)
        delivery->spread.partition = table->last.target_partition;
    for (uint32_t i = 0; i < table->last.count && !table->last.confirms_moves; i++) {
        delivery->entries[i] =
            (struct due_entry){.due_ms = -1, .offset = table->last.offsets[i], .first_offset = -1};
        if (!offset_set_add(&table->records.leaving, table->last.offsets[i]))
            return PST_NOMEM;
    }
    return PST_OK;
}

static int64_t load_delivery(struct delivery *delivery)
{
    struct relay_task *task = &delivery->task;
    struct timetable *table = &delivery->table;
    enum pst_status status = PST_OK;
    bool is_done = false;
    int64_t wait_ms;

    if (delivery->state == DELIVERY_CLOSED)
        status = timetable_open(table, &task->log, task->context->files, task->route.default_delay_ms);
    delivery->state = DELIVERY_LOADING;
    delivery->dir = task->log.dir;
    delivery->moved_end = table->load_end;
    if (status == PST_OK)
        status = relay_task_enter_reader(task, &task->reader, task->own.partition);
    if (status == PST_OK)
        status = timetable_load(table, task->log.offsets.start, &task->reader, &is_done);
    if (relay_task_defers_read(task, &task->reader, status, &wait_ms))
        return wait_ms;
    if (status == PST_OK && is_done)
        status = resume_last_batch(delivery);
    if (status != PST_OK && task->log.offsets.start < task->log.offsets.local_start)
        return restart_delivery(delivery, relay_store_problem);
    if (status != PST_OK)
        return restart_delivery(delivery, relay_read_problem(status));
    if (is_done)
        delivery->state = DELIVERY_CONFIRMING;
    delivery->cleared_ms = delivery->goal_ms = -1;
    return TASK_NOW;
}

static int64_t confirm_delivery(struct delivery *delivery)
{
    struct partition *partition = delivery->task.own.partition;
    struct log_offsets offsets;

    if (partition_leader_offsets(partition, &offsets) != PST_OK ||
        offsets.high_watermark < delivery->table.load_end ||
        partition_leader_epoch(partition) != delivery->task.leader_epoch)
        return SAVE_AFTER_MS; /* a new high watermark ends the wait earlier */
    release_delivered(delivery);
    delivery->is_in_doubt = delivery->state == DELIVERY_ANNOUNCED;
    if (delivery->kept_from < offsets.start)
        delivery->kept_from = offsets.start;
    return TASK_NOW;
}

/* ---- choosing a batch ---- */

static bool has_reached_goal(const struct delivery *delivery)
{
    const struct timetable *table = &delivery->table;

    return table->scanned >= delivery->goal_offset &&
           max_i64(table->scanned, table->previewed) >= delivery->goal_end;
}

static enum pst_status read_towards_goal(struct delivery *delivery)
{
    struct relay_task *task = &delivery->task;
    struct timetable *table = &delivery->table;
    enum pst_status status = relay_task_enter_reader(task, &task->reader, task->own.partition);

    if (status != PST_OK)
        return status;
    if (table->scanned < delivery->goal_offset)
        return timetable_scan(table, task->log.offsets.start, &task->reader, delivery->goal_offset);
    return timetable_preview(table, task->log.offsets.start, &task->reader, delivery->goal_end);
}

static enum pst_status scan_waiting(struct delivery *delivery)
{
    enum pst_status status = PST_OK;
    struct log_offsets offsets;

    if (delivery->goal_ms < 0) {
        delivery->goal_ms = delivery_wall_ms(delivery); /* the time first */
        if (!partition_offsets(delivery->task.own.partition, &offsets))
            return PST_OFFLINE;
        delivery->goal_offset = offsets.last_stable;
        delivery->goal_end = offsets.high_watermark;
    }
    if (!has_reached_goal(delivery))
        status = read_towards_goal(delivery);
    if (status == PST_OK && has_reached_goal(delivery)) {
        delivery->cleared_offset = delivery->goal_offset;
        delivery->cleared_end = delivery->goal_end;
        delivery->cleared_ms = delivery->goal_ms;
        delivery->goal_ms = -1;
    }
    return status;
}

/* On its way to a goal, a step may end between two changes of a record: in one transaction, or where the scan
 * repeats the preview. */
static bool are_due_times_settled(const struct delivery *delivery)
{
    return delivery->goal_ms < 0 || delivery->table.scanned >= delivery->table.unsettled_end;
}

/* A record that the target would refuse must not hold up the others. */
static enum pst_status postpone_record(struct delivery *delivery, struct due_entry *entry,
                                       enum kafka_error error)
{
    entry->due_ms = delivery_wall_ms(delivery) + POSTPONED_MS;
    delivery->postponed_until_us = delivery_clock_us(delivery) + 2 * POSTPONED_MS * 1000;
    relay_task_report(&delivery->task, relay_target_problem(error));
    return due_queue_add(delivery->table.records.queue, entry);
}

/* Returns PST_AGAIN if the record is for another partition than the batch. */
static enum pst_status add_due_record(struct delivery *delivery, const struct due_entry *entry)
{
    struct timetable *table = &delivery->table;
    int32_t count = delivery->task.route.other_count;
    enum pst_status status =
        count > 1 ? spread_admit(&delivery->spread, &table->records, entry, count, table->last.count == 0)
                  : PST_OK;

    if (status != PST_OK)
        return status;
    if (!offset_set_add(&table->records.leaving, entry->offset))
        return PST_NOMEM;
    delivery->entries[table->last.count] = *entry;
    table->last.offsets[table->last.count++] = entry->offset;
    return PST_OK;
}

static enum pst_status choose_due_records(struct delivery *delivery, int64_t until_ms)
{
    struct timetable *table = &delivery->table;
    struct relay_origin origin = origin_of_delivery(delivery);
    int64_t batch_bytes = 0;
    const struct due_entry *first;
    struct log_config config;
    int64_t limit;

    if (!partition_log_config(delivery->task.own.partition, &config))
        return PST_OFFLINE;
    limit = config.check.bytes_max - RECORD_BATCH_HEADER_BYTES;
    for (unsigned postponed = 0; table->last.count < PROGRESS_OFFSETS_MAX && postponed < POSTPONED_MAX &&
                                 delivery->spread.held_count < SPREAD_HELD_MAX;) {
        enum pst_status status = waiting_records_first(&table->records, 0, &first);
        struct due_entry entry;
        int64_t bytes;

        if (status != PST_OK || first == NULL || first->due_ms > until_ms ||
            first->offset >= delivery->cleared_offset)
            return status == PST_AGAIN ? PST_OK : status;
        entry = *first;
        bytes = entry.length + (int64_t)relay_added_bytes(&origin);
        if (entry.first_offset != entry.offset)
            bytes -= MOVED_HEADER_BYTES;
        if (batch_bytes > 0 && (batch_bytes + bytes > limit || batch_bytes + bytes > OUTGOING_BYTES))
            break;
        if (table->last.count == delivery->room && !resize_delivery_batch(delivery, 2 * delivery->room))
            return PST_NOMEM;
        status = due_queue_pop(table->records.queue);
        if (status == PST_OK && (bytes > limit || (config.check.needs_keys && !entry.has_key))) {
            status = postpone_record(delivery, &entry,
                                     bytes > limit ? KAFKA_MESSAGE_TOO_LARGE : KAFKA_INVALID_RECORD);
            postponed++;
        } else if (status == PST_OK) {
            status = add_due_record(delivery, &entry);
            batch_bytes += status == PST_OK ? bytes : 0;
        }
        if (status != PST_OK && status != PST_AGAIN)
            return status;
    }
    return PST_OK;
}

/* The originals of moved records are needed until a progress record has confirmed the moves. */
static int64_t next_floor(const struct delivery *delivery)
{
    const struct timetable *table = &delivery->table;
    int64_t lowest = offset_set_first(&table->records.live);

    if (table->unconfirmed.count > 0 || table->last.confirms_moves)
        return table->last.floor;
    lowest = min_i64(lowest, offset_set_first(&table->records.leaving));
    return min_i64(lowest, table->scanned);
}

/* A successor would send the last batch again, and a target that was created anew would take it. So its
 * arrival is recorded at once, unless the next batch for the same target will soon do that. */
static bool must_record_arrival(const struct delivery *delivery, int64_t until_due_ms)
{
    const struct relay_route *route = &delivery->task.route;

    return delivery->has_unrecorded_arrival &&
           (until_due_ms > SAVE_AFTER_MS || !uuid_equal(&route->other_id, &delivery->table.last.target_id));
}

/* Returns the milliseconds until a progress record without a batch should be written. */
static int64_t time_to_save(struct delivery *delivery)
{
    int64_t now_us = delivery_clock_us(delivery);

    if (delivery->save_at_us == 0 &&
        (next_floor(delivery) > delivery->kept_from || delivery->table.scanned_bytes >= SAVE_AFTER_BYTES))
        delivery->save_at_us = now_us + SAVE_AFTER_MS * 1000;
    if (delivery->save_at_us == 0)
        return TASK_NEVER;
    return delivery->save_at_us <= now_us ? TASK_NOW : (delivery->save_at_us - now_us + 999) / 1000;
}

static int64_t look_for_due_records(struct delivery *delivery)
{
    const char *problem = delivery->task.route.problem;
    bool has_postponed = delivery_clock_us(delivery) < delivery->postponed_until_us;
    int64_t now_ms = delivery_wall_ms(delivery);
    const struct due_entry *first = NULL;
    enum pst_status status =
        waiting_records_first(&delivery->table.records, delivery->task.log.offsets.start, &first);
    int64_t due_ms = status != PST_OK || first == NULL ? INT64_MAX : first->due_ms;
    int64_t wait_ms;

    if (status == PST_AGAIN || (status == PST_OK && delivery->cleared_ms < 0))
        return TASK_NOW;
    atomic_store(&delivery->task.next_due_ms, due_ms);
    if (status == PST_OK && problem == NULL && due_ms <= now_ms && are_due_times_settled(delivery))
        status = choose_due_records(delivery, min_i64(now_ms, delivery->cleared_ms));
    if (status == PST_OK)
        status = spread_release(&delivery->spread, &delivery->table.records);
    if (status != PST_OK)
        return restart_delivery(delivery, relay_read_problem(status));
    wait_ms = delivery->table.last.count > 0 ? TASK_NOW : time_to_save(delivery);
    if (wait_ms == TASK_NOW || must_record_arrival(delivery, due_ms - now_ms)) {
        delivery->state = DELIVERY_CHOSEN;
        return TASK_NOW;
    }
    if (problem != NULL || (!has_postponed && due_ms > now_ms))
        relay_task_report(&delivery->task, problem);
    if (problem == NULL && due_ms != INT64_MAX && due_ms - now_ms < wait_ms)
        wait_ms = due_ms > now_ms ? due_ms - now_ms : TASK_NOW;
    return has_postponed && wait_ms > POSTPONED_MS ? POSTPONED_MS : wait_ms;
}

/* ---- announcing it ---- */

/* A sequence number means something only in one partition, and only to the task that has counted it. */
static void address_batch(struct delivery *delivery)
{
    const struct relay_route *route = &delivery->task.route;
    struct relay_progress *batch = &delivery->table.last;
    int32_t partition =
        route->other_count > 1 ? delivery->spread.partition % route->other_count : route->other_partition;

    if (!delivery->has_producer || !uuid_equal(&batch->target_id, &route->other_id) ||
        !spread_readdress(&delivery->spread, batch, partition) ||
        batch->base_sequence > INT32_MAX - (int32_t)PROGRESS_OFFSETS_MAX) {
        struct uuid random = uuid_random();

        batch->producer_id =
            PRODUCER_IDS_LASTING | (int64_t)(load_be64(random.bytes + 8) & PRODUCER_ID_OWN_MASK);
        batch->base_sequence = 0;
        delivery->spread.sequence_count = 0;
    }
    batch->target_id = route->other_id;
    batch->target_partition = partition;
    delivery->has_producer = true;
}

/* Returns NULL if the append has begun, or else the problem. */
static const char *append_progress(struct delivery *delivery, const struct relay_progress *progress)
{
    struct relay_task *task = &delivery->task;
    struct str record;
    enum kafka_error error;

    if (relay_progress_encode(progress, delivery_wall_ms(delivery), task->context->builder, &record) !=
        PST_OK)
        return relay_read_problem(PST_NOMEM);
    error = relay_task_append(task, record, &delivery->table.last_offset);
    if (error != KAFKA_NONE)
        return relay_progress_problem(error);
    delivery->has_unrecorded_arrival = false;
    return NULL;
}

static int64_t announce_batch(struct delivery *delivery)
{
    struct timetable *table = &delivery->table;
    bool has_batch = table->last.count > 0 && !table->last.confirms_moves;
    const char *problem = has_batch ? delivery->task.route.problem : NULL;

    if (problem != NULL)
        return relay_task_retry(&delivery->task, problem);
    if (has_batch)
        address_batch(delivery);
    table->last.floor = next_floor(delivery);
    problem = append_progress(delivery, &table->last);
    if (problem != NULL)
        return relay_task_retry(&delivery->task, problem);
    table->scanned_bytes = 0;
    delivery->save_at_us = 0;
    delivery->state = DELIVERY_ANNOUNCING;
    return TASK_NEVER;
}

/* ---- sending it ---- */

static void end_delivery_produce(struct internal_produce *produce, enum kafka_error error)
{
    relay_task_complete(&CONTAINER_OF(produce, struct delivery, produce)->task, error);
}

static int64_t finish_batch_delivery(struct delivery *delivery)
{
    struct relay_task *task = &delivery->task;
    struct relay_progress *batch = &delivery->table.last;
    int64_t now_ms = delivery_wall_ms(delivery);

    for (uint32_t i = batch->count; i-- > 0 && delivery->entries[i].due_ms >= 0;) {
        int64_t late_ms = now_ms > delivery->entries[i].due_ms ? now_ms - delivery->entries[i].due_ms : 0;

        durations_note(&task->context->lateness, late_ms * 1000);
        if (i == 0)
            atomic_store(&task->lateness_ms, late_ms);
    }
    atomic_fetch_add(&task->moved, delivery->sent_count);
    if (delivery_clock_us(delivery) >= delivery->postponed_until_us)
        relay_task_report(task, NULL);
    delivery->has_producer &= (uint32_t)delivery->sent_count == batch->count;
    if (delivery->has_producer)
        batch->base_sequence += delivery->sent_count;
    for (uint32_t i = 0; i < batch->count; i++)
        waiting_records_remove(&delivery->table.records, batch->offsets[i]);
    offset_set_free(&delivery->table.records.leaving);
    batch->count = 0;
    delivery->is_in_doubt = false;
    delivery->has_unrecorded_arrival = true;
    delivery->save_at_us = delivery_clock_us(delivery) + SAVE_AFTER_MS * 1000;
    delivery->state = DELIVERY_IDLE;
    return TASK_NOW;
}

/* Reads the first `count` entries' records into a batch in the shared builder. Fails as a reader does. */
static enum pst_status build_chosen_records(struct delivery *delivery, uint32_t count,
                                            struct gathered_batch *batch, struct str *ret)
{
    struct relay_task *task = &delivery->task;
    enum pst_status status = relay_task_enter_reader(task, &task->due_reader, task->own.partition);

    if (status == PST_OK && delivery->gathering == NULL)
        delivery->gathering = gathering_new(delivery->entries, count, &task->due_reader);
    if (status == PST_OK)
        status = delivery->gathering == NULL ? PST_NOMEM : gathering_read(delivery->gathering);
    batch->origin = origin_of_delivery(delivery);
    batch->topic_id = task->own.partition->topic_id;
    batch->now_ms = delivery_wall_ms(delivery);
    if (status == PST_OK)
        status = gathering_build(delivery->gathering, batch, task->context->builder, ret);
    if (status != PST_TIMEOUT && status != PST_AGAIN) {
        gathering_free(delivery->gathering);
        delivery->gathering = NULL;
    }
    return status;
}

static int64_t send_announced_batch(struct delivery *delivery)
{
    struct relay_context *context = delivery->task.context;
    const struct relay_progress *batch = &delivery->table.last;
    struct gathered_batch wanted = {
        .settings = {.producer_id = batch->producer_id, .base_sequence = batch->base_sequence}};
    struct str bytes = str_null();
    enum pst_status status = build_chosen_records(delivery, batch->count, &wanted, &bytes);
    uint8_t *copy;
    int64_t wait_ms;

    if (relay_task_defers_read(&delivery->task, &delivery->task.due_reader, status, &wait_ms))
        return wait_ms;
    if (status != PST_OK)
        return relay_task_retry(&delivery->task, relay_read_problem(status));
    delivery->sent_count = record_batch_builder_count(context->builder);
    if (str_is_null(bytes))
        return finish_batch_delivery(delivery);
    copy = malloc(bytes.length);
    if (copy == NULL)
        return relay_task_retry(&delivery->task, relay_read_problem(PST_NOMEM));
    memcpy(copy, bytes.at, bytes.length);
    delivery->produce =
        (struct internal_produce){.topic_id = batch->target_id,
                                  .partition = batch->target_partition,
                                  .owner = peers_owner_of(work_account_name(delivery->task.account)),
                                  .batch = copy,
                                  .batch_bytes = (uint32_t)bytes.length,
                                  .done = end_delivery_produce};
    delivery->state = DELIVERY_SENDING;
    relay_task_begin(&delivery->task);
    internal_produce(&context->env, &delivery->produce);
    relay_task_slow_down(&delivery->task, delivery->produce.pause_us);
    return TASK_NEVER;
}

static int64_t judge_sent_batch(struct delivery *delivery)
{
    enum kafka_error error = delivery->task.error;
    bool is_out_of_order =
        error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER || error == KAFKA_INVALID_PRODUCER_EPOCH;

    free(delivery->produce.batch);
    delivery->produce.batch = NULL;
    /* If DeleteRecords has shortened the batch, the target does not recognize it as a duplicate. */
    if (error == KAFKA_NONE ||
        (is_out_of_order && (uint32_t)delivery->sent_count < delivery->table.last.count))
        return finish_batch_delivery(delivery);
    delivery->state = DELIVERY_ANNOUNCED;
    delivery->is_in_doubt |= error == KAFKA_NETWORK_EXCEPTION;
    if (is_out_of_order || error == KAFKA_UNKNOWN_TOPIC_ID) {
        /* The target has lost earlier batches, or is gone. No attempt can have arrived, or still arrive. */
        delivery->has_producer = delivery->is_in_doubt = false;
        delivery->state = DELIVERY_CHOSEN;
    }
    return relay_task_retry(&delivery->task, relay_target_problem(error));
}

/* ---- moving old records forward ---- */

static bool reserve_moved_records(struct delivery *delivery)
{
    return delivery->room >= MOVED_RECORDS_MAX || resize_delivery_batch(delivery, MOVED_RECORDS_MAX);
}

static int64_t choose_old_records(struct delivery *delivery)
{
    const struct internal_producer *env = &delivery->task.context->env;
    struct partition *partition = delivery->task.own.partition;
    enum pst_status status = PST_NOMEM;

    if (in_cluster(env->peers) && !moves_suit_replicas(env->metadata, partition)) {
        moves_postpone(
            &delivery->moves, partition, &delivery->table.records, delivery_clock_us(delivery),
            "the broker of a replica cannot read moved records; upgrade it, or reassign the replica");
        return TASK_NOW;
    }
    if (reserve_moved_records(delivery))
        status = moves_choose(&delivery->moves, partition, &delivery->table.records,
                              delivery_clock_us(delivery), delivery->entries, &delivery->moving_count);
    if (status != PST_OK)
        return restart_delivery(delivery, relay_read_problem(status));
    if (delivery->moving_count > 0)
        delivery->state = DELIVERY_MOVING;
    delivery->has_just_moved = true;
    return TASK_NOW;
}

/* The copies count once the scan meets them, so nothing depends on the result of the append. */
static int64_t append_old_records(struct delivery *delivery)
{
    struct relay_task *task = &delivery->task;
    struct gathered_batch wanted = {
        .settings = {.producer_id = NO_PRODUCER_ID, .producer_epoch = -1, .base_sequence = NO_SEQUENCE},
        .is_move = true};
    struct str bytes = str_null();
    enum pst_status status = build_chosen_records(delivery, delivery->moving_count, &wanted, &bytes);
    const char *problem = status == PST_OK ? NULL : relay_read_problem(status);
    int64_t wait_ms, offset;

    if (relay_task_defers_read(task, &task->due_reader, status, &wait_ms))
        return wait_ms;
    delivery->state = DELIVERY_IDLE;
    if (status == PST_OK && !str_is_null(bytes)) {
        enum kafka_error error = relay_task_append(task, bytes, &offset);

        if (error == KAFKA_NONE)
            delivery->moved_end = offset + record_batch_builder_count(task->context->builder);
        else
            problem = relay_progress_problem(error);
    }
    if (problem != NULL)
        moves_postpone(&delivery->moves, task->own.partition, &delivery->table.records,
                       delivery_clock_us(delivery), problem);
    return TASK_NOW;
}

static int64_t confirm_moved_records(struct delivery *delivery)
{
    struct timetable *table = &delivery->table;

    if (!reserve_moved_records(delivery))
        return restart_delivery(delivery, relay_read_problem(PST_NOMEM));
    while (table->unconfirmed.count > 0 && table->last.count < MOVED_RECORDS_MAX) {
        int64_t offset = offset_set_first(&table->unconfirmed);

        offset_set_remove(&table->unconfirmed, offset);
        table->last.offsets[table->last.count++] = offset;
    }
    table->last.confirms_moves = true;
    delivery->state = DELIVERY_CHOSEN;
    return TASK_NOW;
}

/* ---- one step ---- */

static int64_t choose_next_work(struct delivery *delivery)
{
    const struct timetable *table = &delivery->table;
    bool may_move = table->records.live.count > 0 && table->scanned >= delivery->moved_end;
    int64_t now_us = delivery_clock_us(delivery);
    int64_t wait_ms;

    if (table->unconfirmed.count > 0)
        return confirm_moved_records(delivery);
    if (may_move && !delivery->has_just_moved &&
        moves_are_due(&delivery->moves, delivery->task.own.partition, &table->records, now_us))
        return choose_old_records(delivery);
    delivery->has_just_moved = false;
    wait_ms = look_for_due_records(delivery);
    if (!may_move || delivery->state != DELIVERY_IDLE)
        return wait_ms;
    return min_i64(wait_ms, max_i64(delivery->moves.next_check_us - now_us + 999, 0) / 1000);
}

static int64_t advance_delivery(struct delivery *delivery)
{
    if (delivery->state == DELIVERY_ANNOUNCING && delivery->task.error != KAFKA_NONE)
        return restart_delivery(delivery, relay_progress_problem(delivery->task.error));
    if (delivery->state == DELIVERY_ANNOUNCING)
        release_delivered(delivery);
    switch (delivery->state) {
    case DELIVERY_CHOSEN:
        return announce_batch(delivery);
    case DELIVERY_ANNOUNCED:
        return hold_outlet(delivery) ? send_announced_batch(delivery) : PURGE_WAIT_MS;
    case DELIVERY_SENDING:
        return judge_sent_batch(delivery);
    case DELIVERY_MOVING:
        return append_old_records(delivery);
    default:
        return choose_next_work(delivery);
    }
}

static int64_t step_delivery(struct relay_task *task)
{
    struct delivery *delivery = delivery_of(task);
    const struct timetable *table = &delivery->table;
    int64_t scan_wait_ms = TASK_NOW;
    enum pst_status status;
    int64_t wait_ms;

    if (delivery->state != DELIVERY_CLOSED && delivery->dir != task->log.dir)
        close_delivery(task); /* the queue's file and the limit of retention belong to the old log */
    if (delivery->has_lost_page)
        return restart_delivery(delivery, relay_read_problem(PST_IO));
    if (delivery->state < DELIVERY_CONFIRMING)
        return load_delivery(delivery);
    if (delivery->state == DELIVERY_CONFIRMING)
        return confirm_delivery(delivery);
    status = scan_waiting(delivery);
    if (!relay_task_defers_read(task, &task->reader, status, &scan_wait_ms) && status != PST_OK)
        return restart_delivery(delivery, relay_read_problem(status));
    if (status == PST_AGAIN)
        return scan_wait_ms;
    wait_ms = advance_delivery(delivery);
    if (delivery->state != DELIVERY_SENDING && delivery->gathering == NULL)
        relay_task_release_outlet(task, delivery->state != DELIVERY_CLOSED && !delivery->is_in_doubt);
    if (delivery->state == DELIVERY_CLOSED)
        return wait_ms;
    if (delivery->cleared_ms >= 0)
        atomic_store(&task->waiting, table->records.live.count);
    if (status == PST_BUSY && delivery->state == DELIVERY_IDLE) /* due records wait for the scan */
        return scan_wait_ms;
    if (delivery->goal_ms >= 0 || table->scanned < task->log.offsets.last_stable ||
        delivery->cleared_end < task->log.offsets.high_watermark)
        return min_i64(scan_wait_ms, wait_ms);
    return wait_ms;
}

/* See must_record_arrival. After a failure the batch stays in doubt, as it does after a crash. */
static void finish_delivery(struct relay_task *task)
{
    struct delivery *delivery = delivery_of(task);
    struct relay_progress arrived = {.floor = delivery->table.last.floor};

    if (task->is_busy)
        return;
    if (delivery->has_unrecorded_arrival ||
        (delivery->state == DELIVERY_SENDING && task->error == KAFKA_NONE))
        append_progress(delivery, &arrived);
}

const struct relay_task_kind relay_delivery_kind = {.size_bytes = sizeof(struct delivery),
                                                    .step = step_delivery,
                                                    .finish = finish_delivery,
                                                    .free = close_delivery};

enum pst_status relay_delivery_answer(struct relay_task *task, struct relay_query *query)
{
    struct delivery *delivery = delivery_of(task);
    enum pst_status status;

    if (task->has_ended || task->leader_epoch != partition_leader_epoch(query->partition) ||
        delivery->state < DELIVERY_IDLE || delivery->cleared_ms < 0)
        return PST_AGAIN;
    query->applied_offset = delivery->cleared_end;
    status = relay_query_look_up(query, &delivery->table);
    if (status != PST_IO)
        return status;
    delivery->has_lost_page = true;
    relay_task_hurry(task);
    return PST_AGAIN;
}
