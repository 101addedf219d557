#include "broker/relay/task.h"

#include "broker/partition/append_error.h"
#include "common/bug.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define BACKOFF_MS_MIN 10
#define BACKOFF_MS_MAX 1000
#define WAIT_MS_MAX    86400000 /* keeps the microseconds from overflowing */

static int64_t task_clock_us(const struct relay_task *task)
{
    return clock_monotonic_us(task->context->env.clock);
}

static void schedule_relay_step(struct relay_task *task, int64_t wait_ms)
{
    int64_t at_us = task_clock_us(task) + (wait_ms < WAIT_MS_MAX ? wait_ms : WAIT_MS_MAX) * 1000;

    heap_remove(&task->context->timers, &task->timer);
    if (wait_ms == TASK_NEVER || task->has_ended || task->is_busy)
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

void relay_watch_set(struct relay_watch *watch, struct partition *partition)
{
    if (watch->partition != NULL) {
        partition_wait_end(watch->partition, &watch->waiter);
        partition_unref(watch->partition);
    }
    watch->partition = partition;
    watch->waiter = (struct partition_waiter){.view = VIEW_LAST_STABLE, .wake = wake_relay_task};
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
    heap_remove(&task->context->timers, &task->timer);
}

/* The control thread waits until a deleted partition is released, so this also runs during an operation. */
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
        free(task);
    }
}

static void deliver_task_wakeup(struct mail *mail)
{
    struct relay_task *task = CONTAINER_OF(mail, struct relay_task, woken);

    atomic_store(&task->is_woken, false);
    continue_relay_task(task);
}

static void deliver_task_completion(struct mail *mail)
{
    struct relay_task *task = CONTAINER_OF(mail, struct relay_task, completed);

    task->is_busy = false;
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
                                .timer.index = HEAP_NOWHERE,
                                .woken.deliver = deliver_task_wakeup,
                                .completed.deliver = deliver_task_completion};
    relay_watch_set(&task->own, partition);
    return task;
}

void relay_task_release(struct relay_task *task)
{
    end_relay_task(task);
    task->is_released = true;
    continue_relay_task(task);
}

void relay_task_prod(struct relay_task *task)
{
    task->paused_until_us = 0;
    schedule_relay_step(task, TASK_NOW);
}

static void run_relay_step(struct relay_task *task)
{
    struct partition *partition = task->own.partition;
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL) {
        schedule_relay_step(task, relay_task_retry(task, "the partition's log is offline"));
        return;
    }
    schedule_relay_step(task, task->kind->step(task, log));
    partition_unpin_log(partition, pin);
}

int64_t relay_tasks_run(struct relay_context *context)
{
    int64_t now_us = clock_monotonic_us(context->env.clock);
    struct heap_node *first;

    for (size_t left = context->timers.count;
         left > 0 && (first = heap_first(&context->timers)) != NULL && first->key <= now_us; left--) {
        struct relay_task *task = CONTAINER_OF(first, struct relay_task, timer);

        if (check_task_partitions(task))
            run_relay_step(task);
    }
    first = heap_first(&context->timers);
    now_us = clock_monotonic_us(context->env.clock);
    return first == NULL ? TASK_NEVER : first->key <= now_us ? TASK_NOW : (first->key - now_us + 999) / 1000;
}

/* ---- operations ---- */

void relay_task_begin(struct relay_task *task)
{
    task->is_busy = true;
}

void relay_task_complete(struct relay_task *task, int16_t error)
{
    task->error = error;
    mailbox_post(task->context->mailbox, &task->completed);
}

static void end_task_append(struct pending_ack *ack, int16_t error)
{
    struct relay_task *task = CONTAINER_OF(ack, struct relay_task, ack);

    partition_unref(task->acked);
    relay_task_complete(task, error);
}

int16_t relay_task_append(struct relay_task *task, struct str batch, int64_t *ret_offset)
{
    struct partition *partition = task->own.partition;
    struct log_append append = {.bytes = (uint8_t *)(uintptr_t)batch.at,
                                .size_bytes = (uint32_t)batch.length,
                                .origin = APPEND_FROM_COORDINATOR,
                                .leader_epoch = task->leader_epoch};
    int16_t error = partition_check_write(partition, true);

    if (error != KAFKA_NONE)
        return error;
    partition_append_blocking(partition, &append);
    free(append.bad);
    if (append.outcome != APPEND_OK)
        return error_of_append(append.outcome);
    *ret_offset = append.base_offset;
    relay_task_begin(task);
    task->acked = partition_ref(partition);
    task->ack = pending_ack_of(&append);
    task->ack.done = end_task_append;
    partition_await_ack(partition, &task->ack);
    return KAFKA_NONE;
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
    task->backoff_ms = task->backoff_ms == 0                   ? BACKOFF_MS_MIN
                       : 2 * task->backoff_ms < BACKOFF_MS_MAX ? 2 * task->backoff_ms
                                                               : BACKOFF_MS_MAX;
    task->paused_until_us = task_clock_us(task) + task->backoff_ms * 1000;
    return task->backoff_ms;
}
