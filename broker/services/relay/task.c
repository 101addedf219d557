#include "broker/services/relay/task.h"

#include "broker/core/partition/append_error.h"
#include "broker/core/partition/partition_log.h"
#include "broker/services/relay/problems.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <stdlib.h>
#include <string.h>

#define BACKOFF_MS_MIN     10
#define BACKOFF_MS_MAX     1000
#define RARE_RETRY_MS      10000
#define WARMINGS_MAX       16
#define CREDIT_US          20000 /* a user who was idle may work this long before the others go on */
#define BUILDER_BYTES_KEPT (2u << 20)
#define WAIT_MS_MAX        86400000 /* keeps the microseconds from overflowing */

static int64_t task_clock_us(const struct relay_task *task)
{
    return clock_monotonic_us(task->context->env.clock);
}

static void unschedule_relay_task(struct relay_task *task)
{
    ASSERT_OWNER(task->context);
    heap_remove(&task->context->timers, &task->timer);
    list_remove(&task->ready);
    if (task->account != NULL && list_is_empty(&task->account->ready))
        list_remove(&task->account->link);
}

static void schedule_relay_step(struct relay_task *task, int64_t wait_ms)
{
    int64_t at_us = task_clock_us(task) + min_i64(wait_ms, WAIT_MS_MAX) * 1000;

    if (wait_ms == TASK_NOW && !list_is_empty(&task->ready)) /* it keeps its place */
        return;
    unschedule_relay_task(task);
    if (wait_ms == TASK_NEVER || task->has_ended || task->is_busy || task->account == NULL)
        return;
    if (at_us < task->paused_until_us)
        at_us = task->paused_until_us;
    BUG_ON(heap_add(&task->context->timers, &task->timer, at_us) != PST_OK);
}

/* ---- watching partitions ---- */

static void wake_relay_task(struct partition_waiter *waiter)
{
    struct relay_task *task = CONTAINER_OF(waiter, struct relay_watch, waiter)->task;

    if (!atomic_exchange(&task->is_woken, true))
        mailbox_post(task->context->mailbox, &task->woken);
}

void relay_task_release_outlet(struct relay_task *task, bool is_settled)
{
    struct partition *own = task->own.partition;
    int64_t epoch = task->leader_epoch + INT64_C(1);

    if (own == NULL)
        return;
    if (is_settled)
        atomic_store(&own->settled_epoch, epoch);
    else
        atomic_compare_exchange_strong(&own->settled_epoch, &epoch, 0);
    if (task->holds_outlet)
        atomic_store(&own->is_outlet_held, false);
    task->holds_outlet = false;
}

void relay_watch_set(struct relay_watch *watch, struct partition *partition)
{
    if (watch->partition != NULL && watch == &watch->task->own) {
        relay_task_release_outlet(watch->task, false);
        partition_bar_joins(watch->partition, &watch->task->join_bar, INT64_MAX);
    }
    if (watch->partition != NULL) {
        partition_wait_end(watch->partition, &watch->waiter);
        partition_unref(watch->partition);
    }
    watch->partition = partition;
    watch->waiter = (struct partition_waiter){.view = VIEW_LAST_STABLE, .wake = wake_relay_task};
    if (watch == &watch->task->own) /* a cancellation counts behind an open transaction too */
        watch->waiter.view = VIEW_HIGH_WATERMARK;
    list_init(&watch->waiter.link);
    if (partition == NULL)
        return;
    partition_wait(partition, &watch->waiter);
    wake_relay_task(&watch->waiter); /* it may have changed, or been deleted, just before */
}

static void end_relay_task(struct relay_task *task)
{
    task->has_ended = true;
    relay_watch_set(&task->own, NULL);
    relay_watch_set(&task->source, NULL);
    unschedule_relay_task(task);
}

/* This also runs during an operation, so that a deleted partition is released soon. */
static bool check_task_partitions(struct relay_task *task)
{
    struct partition *own = task->own.partition;

    if (task->source.partition != NULL && atomic_load(&task->source.partition->deleted))
        relay_watch_set(&task->source, NULL);
    if (own != NULL && (atomic_load(&own->deleted) || !partition_is_led(own) ||
                        partition_leader_epoch(own) != task->leader_epoch)) {
        end_relay_task(task);
        task->context->has_ended_task = true;
    }
    return !task->has_ended;
}

/* ---- mail ---- */

static void continue_relay_task(struct relay_task *task)
{
    if (check_task_partitions(task)) {
        schedule_relay_step(task, TASK_NOW);
    } else if (task->is_released && !task->is_busy && !atomic_load(&task->is_woken)) {
        task->kind->free(task);
        batch_reader_free(&task->reader);
        batch_reader_free(&task->due_reader);
        work_account_unref(task->account);
        work_account_unref(task->writer);
        free(task);
    }
}

static void deliver_task_wakeup(struct mail *mail)
{
    struct relay_task *task = CONTAINER_OF(mail, struct relay_task, woken);

    atomic_store(&task->is_woken, false);
    if (!task->has_ended && task->kind->count_waiting != NULL)
        task->kind->count_waiting(task);
    continue_relay_task(task);
}

static void deliver_task_completion(struct mail *mail)
{
    struct relay_task *task = CONTAINER_OF(mail, struct relay_task, completed);

    if (task->has_job)
        task->context->job_count--;
    task->is_busy = task->has_job = task->lends_reader = false;
    continue_relay_task(task);
}

/* ---- lifecycle ---- */

struct relay_task *relay_task_new(const struct relay_task_kind *kind, struct relay_context *context,
                                  struct partition *partition, int32_t leader_epoch,
                                  const struct relay_route *route)
{
    struct relay_task *task = calloc(1, kind->size_bytes);

    if (task == NULL) {
        partition_unref(partition);
        return NULL;
    }
    *task = (struct relay_task){.kind = kind,
                                .context = context,
                                .route = *route,
                                .own.task = task,
                                .source.task = task,
                                .leader_epoch = leader_epoch,
                                .waiting = -1,
                                .next_due_ms = INT64_MAX,
                                .lateness_ms = -1,
                                .held_up_since_us = INT64_MAX,
                                .reader = BATCH_READER(.view = VIEW_LAST_STABLE),
                                .due_reader = BATCH_READER(.view = VIEW_END, .reads_headers = true),
                                .timer.index = HEAP_NOWHERE,
                                .woken.deliver = deliver_task_wakeup,
                                .completed.deliver = deliver_task_completion};
    list_init(&task->ready);
    relay_watch_set(&task->own, partition);
    return task;
}

bool relay_task_set_writer(struct relay_task *task, const struct uuid *source_id)
{
    struct log_summary log;
    uintptr_t dir = partition_summarize_log(task->own.partition, &log) ? (uintptr_t)log.dir : 0;
    char name[sizeof *source_id + sizeof dir];
    struct work_account *writer;

    memcpy(name, source_id, sizeof *source_id);
    memcpy(name + sizeof *source_id, &dir, sizeof dir);
    writer = work_account_get(task->context->accounts, str_of_bytes(name, sizeof name));
    if (writer == NULL)
        return false;
    work_account_unref(task->writer);
    task->writer = writer;
    return true;
}

bool relay_task_set_account(struct relay_task *task, struct str name, const struct principal *user)
{
    struct work_account *account = work_account_get(task->context->accounts, name);

    if (task->account == NULL)
        task->account = account;
    else
        work_account_unref(account);
    if (account == NULL || account != task->account)
        return false;
    return user == NULL ||
           work_account_set_user(account, task->context->quotas, user, STR_LITERAL(RELAY_CLIENT_ID));
}

void relay_task_release(struct relay_task *task)
{
    ASSERT_OWNER(task->context);
    if (!task->has_ended)
        task->kind->finish(task);
    end_relay_task(task);
    task->is_released = true;
    continue_relay_task(task);
}

void relay_task_hurry(struct relay_task *task)
{
    task->paused_until_us = 0;
    schedule_relay_step(task, TASK_NOW);
}

/* ---- taking turns ---- */

static void leave_task_reader(struct relay_task *task, struct batch_reader *reader, bool goes_on)
{
    if (goes_on)
        batch_reader_suspend(reader, task->account);
    else
        batch_reader_free(reader);
}

/* A builder keeps its memory until a batch has used little of it, which an empty one has. */
static void trim_relay_builder(struct record_batch_builder *builder)
{
    const struct record_batch_settings none = {0};

    if (record_batch_builder_size(builder) <= BUILDER_BYTES_KEPT)
        return;
    record_batch_builder_reset(builder, &none);
    record_batch_builder_reset(builder, &none);
}

/* The result of a search may not outlast a pause for the quota, so it is charged after a step has used it. */
static int64_t take_task_search_us(struct relay_task *task)
{
    int64_t search_us;

    if (task->has_job)
        return 0;
    search_us = task->warming.search_us;
    task->warming.search_us = 0;
    return search_us;
}

static void note_held_up_task(struct relay_task *task, int64_t now_us)
{
    if (atomic_load(&task->problem) == NULL &&
        atomic_load(&task->next_due_ms) > clock_wall_ms(task->context->env.clock) - RELAY_OVERDUE_MS)
        atomic_store(&task->held_up_since_us, INT64_MAX);
    else if (atomic_load(&task->held_up_since_us) == INT64_MAX)
        atomic_store(&task->held_up_since_us, now_us);
}

static void run_relay_step(struct relay_task *task)
{
    struct relay_context *context = task->context;
    struct partition *partition = task->own.partition;
    int64_t began_us = task_clock_us(task);
    int64_t wait_ms;
    int64_t now_us;

    if (!partition_hold_log(partition, &task->log)) {
        wait_ms = relay_task_retry(task, relay_offline_problem);
    } else {
        wait_ms = task->kind->step(task);
        partition_release_log(partition, &task->log);
    }
    if (!task->lends_reader)
        leave_task_reader(task, &task->reader, wait_ms == TASK_NOW || task->is_busy);
    leave_task_reader(task, &task->due_reader, wait_ms == TASK_NOW || task->is_busy);
    trim_relay_builder(context->builder);
    now_us = task_clock_us(task);
    note_held_up_task(task, now_us);
    work_account_charge(task->account, now_us, now_us - began_us + take_task_search_us(task));
    schedule_relay_step(task, wait_ms);
}

static void queue_due_tasks(struct relay_context *context, int64_t now_us)
{
    struct heap_node *first;

    while ((first = heap_first(&context->timers)) != NULL && first->key <= now_us) {
        struct relay_task *task = CONTAINER_OF(first, struct relay_task, timer);

        heap_remove(&context->timers, first);
        list_push_back(&task->account->ready, &task->ready);
        if (list_is_empty(&task->account->link))
            list_push_back(&context->active, &task->account->link);
    }
}

/* Tasks that pause for a disk keep their places, so that they take turns. Lowers *next_us to the end of each
 * pause that it passes, and returns NULL if all tasks pause. */
static struct relay_task *first_unpaused_task(struct work_account *account, int64_t now_us, int64_t *next_us)
{
    if (account->paused_until_us > now_us) {
        *next_us = min_i64(*next_us, account->paused_until_us);
        return NULL;
    }
    LIST_FOR_EACH (link, &account->ready) {
        struct relay_task *task = CONTAINER_OF(link, struct relay_task, ready);

        if (disk_pause_left_ms(&task->writer->disk_pause, now_us) == 0)
            return task;
        *next_us = min_i64(*next_us, task->writer->disk_pause.end_us);
    }
    return NULL;
}

/* Returns NULL if no task may work now, and then lowers *next_us to the end of the first pause. */
static struct relay_task *choose_relay_task(struct relay_context *context, int64_t now_us, int64_t *next_us)
{
    struct relay_task *chosen = NULL;

    LIST_FOR_EACH (link, &context->active) {
        struct work_account *account = CONTAINER_OF(link, struct work_account, link);
        struct relay_task *task = first_unpaused_task(account, now_us, next_us);

        if (account->used_us < context->used_us - CREDIT_US)
            account->used_us = context->used_us - CREDIT_US;
        if (task != NULL && (chosen == NULL || account->used_us < chosen->account->used_us))
            chosen = task;
    }
    return chosen;
}

int64_t relay_tasks_run(struct relay_context *context)
{
    int64_t now_us = clock_monotonic_us(context->env.clock);
    const struct heap_node *first;
    struct relay_task *task;
    int64_t next_us;

    queue_due_tasks(context, now_us);
    first = heap_first(&context->timers);
    next_us = first == NULL ? INT64_MAX : first->key;
    task = choose_relay_task(context, now_us, &next_us);
    if (task == NULL)
        return next_us == INT64_MAX ? TASK_NEVER : (next_us - now_us + 999) / 1000;
    if (context->used_us < task->account->used_us)
        context->used_us = task->account->used_us;
    unschedule_relay_task(task);
    if (check_task_partitions(task))
        run_relay_step(task);
    return TASK_NOW;
}

/* ---- operations ---- */

void relay_task_begin(struct relay_task *task)
{
    ASSERT_OWNER(task->context);
    task->is_busy = true;
}

void relay_task_begin_job(struct relay_task *task)
{
    relay_task_begin(task);
    task->has_job = true;
    task->context->job_count++;
}

void relay_task_complete(struct relay_task *task, enum kafka_error error)
{
    task->error = error;
    mailbox_post(task->context->mailbox, &task->completed);
}

static void end_task_append(struct pending_ack *ack, enum kafka_error error)
{
    struct relay_task *task = CONTAINER_OF(ack, struct relay_task, ack);

    partition_unref(task->acked);
    relay_task_complete(task, error);
}

void relay_task_slow_down(struct relay_task *task, int32_t pause_us)
{
    if (pause_us > 0)
        disk_pause_extend(&task->writer->disk_pause, task_clock_us(task), pause_us);
}

enum kafka_error relay_task_append(struct relay_task *task, struct str batch, int64_t *ret_offset)
{
    struct partition *partition = task->own.partition;
    struct log_append append = {.bytes = (uint8_t *)(uintptr_t)batch.at,
                                .size_bytes = (uint32_t)batch.length,
                                .origin = APPEND_FROM_COORDINATOR,
                                .leader_epoch = task->leader_epoch};
    enum kafka_error error = partition_check_write(partition, true);

    if (error != KAFKA_NONE)
        return error;
    partition_append_blocking(partition, &append);
    free(append.bad);
    if (append.outcome != APPEND_OK)
        return error_of_append(append.outcome);
    *ret_offset = append.base_offset;
    relay_task_slow_down(task, append.pause_us);
    relay_task_begin(task);
    task->acked = partition_ref(partition);
    task->ack = pending_ack_of(&append);
    task->ack.done = end_task_append;
    partition_await_ack(partition, &task->ack);
    return KAFKA_NONE;
}

/* ---- reading ---- */

enum pst_status relay_task_enter_reader(struct relay_task *task, struct batch_reader *reader,
                                        struct partition *partition)
{
    struct relay_context *context = task->context;

    context->step = work_step_begin(context->env.clock);
    reader->step = &context->step;
    reader->partition = partition;
    return batch_reader_must_wait(reader, task->account) ? PST_BUSY : PST_OK;
}

static void end_task_warming(struct batch_warming *warming)
{
    struct relay_task *task = CONTAINER_OF(warming, struct relay_task, warming);

    relay_task_complete(task, task->error);
}

bool relay_task_defers_read(struct relay_task *task, struct batch_reader *reader, enum pst_status status,
                            int64_t *ret_wait_ms)
{
    bool is_stuck = status == PST_AGAIN && reader->is_warmed && reader->offset == task->warming.offset;

    if (reader->is_warmed)
        task->warmings = is_stuck ? task->warmings + 1 : 0;
    reader->is_warmed = status == PST_AGAIN;
    if (status != PST_TIMEOUT && status != PST_BUSY && status != PST_AGAIN)
        return false;
    *ret_wait_ms = status == PST_BUSY ? READER_BUSY_MS : TASK_NOW;
    if (status != PST_TIMEOUT)
        batch_reader_free(reader);
    if (task->warmings == WARMINGS_MAX) {
        reader->is_warmed = false;
        task->warmings = 0;
        *ret_wait_ms = relay_task_retry(task, relay_read_problem(status));
    } else if (status == PST_AGAIN) {
        task->warming.done = end_task_warming;
        relay_task_begin_job(task);
        task->warming.user = task->account;
        batch_reader_warm(reader, task->context->workers, &task->warming);
    }
    return true;
}

/* ---- problems ---- */

void relay_task_report(struct relay_task *task, const char *problem)
{
    const struct partition *partition = task->own.partition;

    if (problem == NULL)
        task->backoff_ms = 0;
    if (atomic_exchange(&task->problem, problem) != problem && problem != NULL)
        LOG_WARN("relay.blocked", "topic=%s partition=%d reason=\"%s\" effect=\"the records wait\"",
                 partition->topic, partition->index, problem);
}

int64_t relay_task_retry(struct relay_task *task, const char *problem)
{
    relay_task_report(task, problem);
    task->backoff_ms = task->backoff_ms == 0 ? BACKOFF_MS_MIN : 2 * task->backoff_ms;
    if (task->backoff_ms > BACKOFF_MS_MAX)
        task->backoff_ms = BACKOFF_MS_MAX;
    task->paused_until_us = task_clock_us(task) + task->backoff_ms * 1000;
    return task->backoff_ms;
}

int64_t relay_task_retry_rarely(struct relay_task *task, const char *problem)
{
    relay_task_report(task, problem);
    task->paused_until_us = task_clock_us(task) + RARE_RETRY_MS * 1000;
    return RARE_RETRY_MS;
}
