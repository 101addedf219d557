#include "broker/core/log/manager/log_visits.h"

#include "broker/core/log/log_internal.h"

#include <stdlib.h>

struct held_logs {
    int dir;
    struct manager_log **entries;
    size_t count;
};

/* The caller holds the manager's mutex, here and in the next two functions. */
static void hold_if_in_dir(struct held_logs *held, struct manager_log *entry)
{
    if (entry->hidden || (held->dir >= 0 && (int)entry->dir != held->dir && entry->copied_to != held->dir))
        return;
    entry->users++;
    held->entries[held->count++] = entry;
}

static void hold_every_log(struct log_manager *manager, struct held_logs *held)
{
    size_t cursor = 0;
    void *entry;

    held->entries = malloc((hashmap_count(manager->logs) + 1) * sizeof(struct manager_log *));
    while (held->entries != NULL && hashmap_next(manager->logs, &cursor, NULL, &entry))
        hold_if_in_dir(held, entry);
}

/* The list also has logs that the table lacks, because they are being opened, moved or deleted. */
static void hold_busy_and_turn(struct log_manager *manager, struct held_logs *held, size_t *cursor,
                               size_t turn_count)
{
    struct busy_logs *busy = &manager->busy_logs;

    pthread_mutex_lock(&busy->lock);
    held->entries = malloc((busy->count + turn_count + 1) * sizeof(struct manager_log *));
    LIST_FOR_EACH (link, &busy->logs) {
        const struct log *log = CONTAINER_OF(link, struct log, busy_link);
        struct manager_log *entry = hashmap_get(manager->logs, log_manager_key(log));

        if (held->entries != NULL && entry != NULL && entry->log == log)
            hold_if_in_dir(held, entry);
    }
    while (held->entries != NULL && turn_count > 0) {
        struct manager_log *entry;
        void *value;

        if (!hashmap_next(manager->logs, cursor, NULL, &value)) {
            *cursor = 0;
            continue;
        }
        entry = value;
        turn_count--;
        if (!entry->hidden && !entry->log->is_busy)
            hold_if_in_dir(held, entry);
    }
    pthread_mutex_unlock(&busy->lock);
}

struct manager_log **log_manager_hold(struct log_manager *manager, int dir, size_t *cursor, unsigned turns,
                                      size_t *ret_count)
{
    size_t turn_count = (size_t)turns * manager->idle_per_turn;
    struct held_logs held = {.dir = dir};

    pthread_mutex_lock(&manager->mutex);
    if (cursor == NULL || hashmap_count(manager->logs) <= turn_count)
        hold_every_log(manager, &held);
    else
        hold_busy_and_turn(manager, &held, cursor, turn_count);
    manager->visit_count += held.count;
    pthread_mutex_unlock(&manager->mutex);
    *ret_count = held.count;
    return held.entries;
}

struct manager_log **log_manager_hold_all(struct log_manager *manager, size_t *ret_count)
{
    return log_manager_hold(manager, -1, NULL, 0, ret_count);
}

void log_manager_release(struct log_manager *manager, struct manager_log *entry)
{
    pthread_mutex_lock(&manager->mutex);
    if (--entry->users == 0)
        pthread_cond_broadcast(&manager->idle);
    pthread_mutex_unlock(&manager->mutex);
}

/* ---- for other parts of the broker ---- */

void log_manager_each_busy(struct log_manager *manager, size_t *cursor,
                           void (*fn)(void *arg, struct str topic, int32_t partition), void *arg)
{
    size_t count;
    struct manager_log **entries = log_manager_hold(manager, -1, cursor, 1, &count);

    for (size_t i = 0; i < count; i++) {
        fn(arg, str_of_bytes(entries[i]->topic, entries[i]->topic_length), entries[i]->partition);
        log_manager_release(manager, entries[i]);
    }
    free(entries);
}

void log_manager_take_growth(struct log_manager *manager,
                             void (*fn)(void *arg, struct str topic, int64_t offset_count), void *arg)
{
    size_t count;
    struct manager_log **entries = log_manager_hold(manager, -1, &manager->growth_cursor, 1, &count);

    for (size_t i = 0; i < count; i++) {
        struct manager_log *entry = entries[i];
        int64_t end = log_offsets(entry->log).end;

        if (end > entry->counted_end)
            fn(arg, str_of_bytes(entry->topic, entry->topic_length), end - entry->counted_end);
        entry->counted_end = end;
        log_manager_release(manager, entry);
    }
    free(entries);
}

/* ---- queues ---- */

bool log_queue_fill(struct log_queue *queue, struct log_manager *manager, struct manager_log *const *entries,
                    size_t count)
{
    log_queue_clear(queue);
    buf_init(&queue->names, count * LOG_NAME_BYTES_MAX);
    for (size_t i = 0; i < count; i++) {
        buf_append_str(&queue->names, log_manager_key(entries[i]->log));
        buf_put_u8(&queue->names, 0);
        log_manager_release(manager, entries[i]);
    }
    if (queue->names.status == PST_OK)
        return true;
    log_queue_clear(queue);
    return false;
}

static struct str first_queued_name(const struct log_queue *queue)
{
    return str_of(buf_view(&queue->names).at + queue->next);
}

struct manager_log *log_queue_hold_first(struct log_queue *queue, struct log_manager *manager)
{
    for (; queue->next < queue->names.length; log_queue_drop_first(queue)) {
        struct manager_log *entry;
        bool is_held;

        pthread_mutex_lock(&manager->mutex);
        entry = hashmap_get(manager->logs, first_queued_name(queue));
        is_held = entry != NULL && !entry->hidden;
        if (is_held)
            entry->users++;
        pthread_mutex_unlock(&manager->mutex);
        if (is_held)
            return entry;
    }
    return NULL;
}

void log_queue_drop_first(struct log_queue *queue)
{
    queue->next += first_queued_name(queue).length + 1;
}

void log_queue_clear(struct log_queue *queue)
{
    buf_free(&queue->names);
    *queue = (struct log_queue){0};
}
