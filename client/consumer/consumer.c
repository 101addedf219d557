/* The application's side of the consumer: returns records from poll. */
#include "client/consumer/consumer.h"

#include "client/consumer/group_client.h"
#include "client/core/call.h"
#include "common/os/monotonic_cond.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define CLOSE_MS 5000 /* for closing in pst_consumer_free */

/* ---- chunks ---- */

void consumer_queue_event(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code,
                          int64_t offset, const char *text)
{
    struct chunk *chunk = calloc(1, sizeof *chunk);

    if (chunk == NULL)
        return; /* out of memory: the event is lost, but the cursor keeps its state */
    cursor->references++;
    chunk->cursor = cursor;
    chunk->generation = cursor->generation;
    chunk->code = code;
    chunk->offset = offset;
    chunk->text = text == NULL ? NULL : strdup(text);
    list_push_back(&consumer->chunks, &chunk->link);
}

/* The caller must not hold the lock.  Frees the chunk, which then no longer counts as prefetched. */
static void chunk_free(struct pst_consumer *consumer, struct chunk *chunk)
{
    struct cursor *cursor;
    bool wake = false;

    if (chunk == NULL)
        return;
    cursor = chunk->cursor;
    fetched_close(&chunk->records); /* first, so that the next response can reuse the memory */
    pthread_mutex_lock(&consumer->lock);
    cursor->queued_bytes -= chunk->charged_bytes;
    consumer->queued_bytes -= chunk->charged_bytes;
    if (cursor->paused)
        consumer->paused_bytes -= chunk->charged_bytes;
    if (consumer->throttled || cursor->throttled) {
        wake = consumer_has_room(consumer);
        consumer->throttled = !wake;
        cursor->throttled = false;
    }
    cursor_drop(cursor);
    pthread_mutex_unlock(&consumer->lock);
    if (wake)
        consumer_wake(consumer);
    free(chunk->text);
    free(chunk);
}

void consumer_drop_kept(struct pst_consumer *consumer)
{
    chunk_free(consumer, consumer->kept_chunk);
    consumer->kept_chunk = NULL;
}

/* The caller holds the lock. */
static bool chunk_is_stale(const struct chunk *chunk)
{
    return !chunk->cursor->assigned || chunk->cursor->generation != chunk->generation;
}

/* The caller holds the lock.  Takes the next chunk that is neither stale nor paused, and moves stale ones
 * to *stale. */
static struct chunk *next_chunk(struct pst_consumer *consumer, struct list *stale)
{
    LIST_FOR_EACH (link, &consumer->chunks) {
        struct chunk *chunk = CONTAINER_OF(link, struct chunk, link);

        if (chunk_is_stale(chunk)) {
            list_remove(link);
            list_push_back(stale, link);
        } else if (!chunk->cursor->paused) {
            list_remove(link);
            return chunk;
        }
    }
    return NULL;
}

/* The caller holds the lock.  Returns true if a poll would not have to wait. */
static bool has_work(struct pst_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->chunks) {
        const struct chunk *chunk = CONTAINER_OF(link, struct chunk, link);

        if (chunk_is_stale(chunk) || !chunk->cursor->paused)
            return true;
    }
    return consumer->has_events || consumer->wakeup_pending;
}

void consumer_notify(struct pst_consumer *consumer)
{
    if (consumer->is_waiting)
        pthread_cond_signal(&consumer->arrived);
    if (!has_work(consumer))
        return;
    pthread_cond_signal(&consumer->arrived);
    ready_fd_set(&consumer->ready, true);
}

static bool wait_arrival(struct pst_consumer *consumer, int64_t deadline_us)
{
    if (consumer->wakeup_pending)
        return false;
    consumer->dry_spells++;
    ready_fd_set(&consumer->ready, false);
    if (client_now_us(consumer->client) >= deadline_us)
        return false;
    monotonic_cond_wait(&consumer->arrived, &consumer->lock, deadline_us);
    return true;
}

/* The caller holds the lock.  Gives up the current chunk if its partition was paused or the chunk is
 * stale. */
static void put_back(struct pst_consumer *consumer, struct list *stale)
{
    struct chunk *chunk = consumer->current;

    if (chunk == NULL || (!chunk_is_stale(chunk) && !chunk->cursor->paused))
        return;
    consumer->current = NULL;
    if (chunk_is_stale(chunk))
        list_push_back(stale, &chunk->link);
    else
        list_push_front(&consumer->chunks, &chunk->link);
}

/* The caller holds the lock, which is released while the chunks are freed.  Returns true if there were
 * any. */
static bool free_stale(struct pst_consumer *consumer, struct list *stale)
{
    if (list_is_empty(stale))
        return false;
    pthread_mutex_unlock(&consumer->lock);
    while (!list_is_empty(stale)) {
        struct chunk *chunk = CONTAINER_OF(stale->next, struct chunk, link);

        list_remove(&chunk->link);
        chunk_free(consumer, chunk);
    }
    pthread_mutex_lock(&consumer->lock);
    return true;
}

/* Sets `current` to the chunk to read.  Returns false on a timeout, a wakeup or a group event.  Frees
 * stale chunks before it waits, because they count against the prefetch limit. */
static bool take_current(struct pst_consumer *consumer, int64_t deadline_us)
{
    struct list stale;

    list_init(&stale);
    pthread_mutex_lock(&consumer->lock);
    consumer_finish_last_poll(consumer);
    put_back(consumer, &stale);
    do {
        if (consumer->current == NULL)
            consumer->current = next_chunk(consumer, &stale);
    } while (free_stale(consumer, &stale) ||
             (consumer->current == NULL && !consumer->has_events && wait_arrival(consumer, deadline_us)));
    pthread_mutex_unlock(&consumer->lock);
    return consumer->current != NULL;
}

/* ---- polling ---- */

static struct pst_message message_without_record(const char *topic, int32_t partition, int64_t offset)
{
    return (struct pst_message){.topic = topic,
                                .partition = partition,
                                .leader_epoch = -1,
                                .offset = offset,
                                .timestamp_ms = -1,
                                .generation = GENERATION_NONE};
}

static pst_err_t give_event(struct pst_consumer *consumer, struct pst_message *message,
                            struct pst_error *error)
{
    struct chunk *chunk = consumer->current;
    pst_err_t code = chunk->code;

    *message = message_without_record(chunk->cursor->topic->name, chunk->cursor->partition, chunk->offset);
    error_set(error, code, "%.100s-%d: %s", message->topic, message->partition,
              chunk->text != NULL ? chunk->text : pst_err_text(code));
    consumer->current = NULL;
    chunk_free(consumer, chunk);
    return code;
}

static void note_first_record(struct cursor *cursor, const struct pst_message *message)
{
    cursor->is_polled = true;
    if (cursor->pending != NO_OFFSET)
        return;
    cursor->pending = message->offset;
    cursor->pending_epoch = message->leader_epoch;
}

/* The caller holds the lock.  Counts the records as returned.  Returns false if memory runs out. */
static bool advance_position(struct pst_consumer *consumer, const struct chunk *chunk,
                             const struct pst_message *messages, size_t count)
{
    struct cursor *cursor = chunk->cursor;

    if (consumer->group != NULL) {
        consumer_finish_last_poll(consumer);
        if (!unfinished_add(&cursor->unfinished, messages, count))
            return false;
        if (client_option(consumer->client, OPTION_AUTO_STORE))
            consumer->last_read = cursor;
        if (!cursor->is_polled && count > 0)
            note_first_record(cursor, messages);
    }
    if (chunk->records.next_offset > cursor->position) {
        cursor->position = chunk->records.next_offset;
        cursor->position_epoch = chunk->records.epoch;
    }
    consumer->stats.records += count;
    return true;
}

/* The caller holds the lock.  A corrupt batch stops the partition; after other errors it is fetched again. */
static void fail_chunk(struct pst_consumer *consumer, const struct chunk *chunk, pst_err_t code,
                       struct pst_message *message, struct pst_error *error)
{
    struct cursor *cursor = chunk->cursor;

    *message =
        message_without_record(cursor->topic->name, cursor->partition, chunk->records.batch.base_offset);
    if (code != PST_ERR_CORRUPT) {
        error_set_code(error, code);
        cursor_rewind(consumer, cursor);
        consumer_wake(consumer);
        return;
    }
    error_set(error, code, "%.100s-%d: the batch at offset %lld %s", message->topic, message->partition,
              (long long)message->offset, chunk->records.damage);
    cursor_invalidate(consumer, cursor);
    cursor->state = CURSOR_STOPPED;
}

/* Reads the current chunk.  Returns no records if it has none left, or has become stale. */
static pst_err_t give_records(struct pst_consumer *consumer, struct pst_message *messages, size_t room,
                              size_t *ret_count, struct pst_error *error)
{
    struct chunk *chunk = consumer->current;
    pst_err_t code = fetched_read(&chunk->records, &consumer->inflated, messages, room, ret_count);
    bool stale;

    pthread_mutex_lock(&consumer->lock);
    stale = chunk_is_stale(chunk);
    if (stale)
        code = PST_ERR_NONE;
    else if (!advance_position(consumer, chunk, messages, *ret_count))
        code = PST_ERR_NO_MEMORY;
    if (code != PST_ERR_NONE)
        fail_chunk(consumer, chunk, code, messages, error);
    pthread_mutex_unlock(&consumer->lock);
    if (stale || code != PST_ERR_NONE)
        *ret_count = 0;
    if (*ret_count == 0 || fetched_is_exhausted(&chunk->records)) {
        consumer->current = NULL;
        consumer->kept_chunk = chunk;
    }
    return code;
}

/* Handles the group's events until there is a current chunk.  The first call of a poll sets *deadline_us. */
static pst_err_t await_chunk(struct pst_consumer *consumer, int64_t timeout_ms, int64_t *deadline_us,
                             struct pst_message *message, struct pst_error *error)
{
    consumer_drop_kept(consumer);
    if (*deadline_us == INT64_MIN)
        *deadline_us = call_deadline_us(consumer->client, timeout_ms);
    *message = message_without_record(NULL, -1, -1);
    if ((timeout_ms != 0 || consumer->has_events) &&
        client_check_blocking(consumer->client, error) != PST_ERR_NONE)
        return PST_ERR_INVALID_ARGUMENT;
    do {
        pst_err_t code =
            consumer->has_events ? consumer_handle_events(consumer, &message->topic, error) : PST_ERR_NONE;

        if (code != PST_ERR_NONE)
            return code;
        if (consumer->wakeup_pending && atomic_exchange(&consumer->wakeup_pending, false))
            return error_set_code(error, PST_ERR_WOKEN_UP);
        if (take_current(consumer, *deadline_us))
            return PST_ERR_NONE;
    } while (consumer->has_events || consumer->wakeup_pending);
    return error_set_code(error, PST_ERR_TIMED_OUT);
}

/* While the current chunk has records, a poll takes the lock once and does not read the clock. */
static pst_err_t poll_records(struct pst_consumer *consumer, int64_t timeout_ms, struct pst_message *messages,
                              size_t room, size_t *ret_count, struct pst_error *error)
{
    int64_t deadline_us = INT64_MIN;
    pst_err_t code;

    do {
        if (consumer->current == NULL || consumer->current->cursor->paused || consumer->has_events ||
            consumer->wakeup_pending) {
            code = await_chunk(consumer, timeout_ms, &deadline_us, messages, error);
            if (code != PST_ERR_NONE)
                return code;
            if (consumer->current->code != PST_ERR_NONE)
                return give_event(consumer, messages, error);
        }
        code = give_records(consumer, messages, room, ret_count, error);
    } while (code == PST_ERR_NONE && *ret_count == 0);
    return code;
}

static void count_poll(struct pst_consumer *consumer)
{
    uint64_t polls = atomic_load_explicit(&consumer->polls, memory_order_relaxed);

    atomic_store_explicit(&consumer->polls, polls + 1, memory_order_relaxed);
}

pst_err_t pst_consumer_poll_batch(struct pst_consumer *consumer, int64_t timeout_ms,
                                  struct pst_message *messages, size_t room, size_t *ret_count,
                                  struct pst_error *error)
{
    pst_err_t code;

    if (consumer == NULL || messages == NULL || room == 0 || ret_count == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer, messages and room must be given");
    if (consumer->in_callback || consumer->closed)
        return error_set(error, consumer->closed ? PST_ERR_CLOSED : PST_ERR_INVALID_ARGUMENT,
                         consumer->closed ? "the consumer is closed" : "a rebalance callback must not poll");
    code = client_check(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    *ret_count = 0;
    count_poll(consumer);
    if (consumer->is_absent)
        consumer_wake(consumer);
    code = poll_records(consumer, timeout_ms, messages, room, ret_count, error);
    count_poll(consumer);
    return code;
}

pst_err_t pst_consumer_poll(struct pst_consumer *consumer, int64_t timeout_ms, struct pst_message *ret,
                            struct pst_error *error)
{
    size_t count;

    return pst_consumer_poll_batch(consumer, timeout_ms, ret, 1, &count, error);
}

pst_err_t pst_consumer_keep(struct pst_consumer *consumer, const struct pst_message *message,
                            const struct pst_message **ret, struct pst_error *error)
{
    const struct chunk *chunk;
    pst_err_t code;

    if (consumer == NULL || message == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer, message and ret must be given");
    chunk = consumer->current != NULL ? consumer->current : consumer->kept_chunk;
    code = chunk == NULL ? PST_ERR_INVALID_ARGUMENT : fetched_keep(&chunk->records, message, ret);
    if (code == PST_ERR_INVALID_ARGUMENT)
        return error_set(error, code, "only a record of the last poll can be kept");
    return code == PST_ERR_NONE ? code : error_set_code(error, code);
}

void pst_consumer_wakeup(struct pst_consumer *consumer)
{
    if (consumer == NULL || client_check(consumer->client, NULL) != PST_ERR_NONE)
        return;
    pthread_mutex_lock(&consumer->lock);
    consumer->wakeup_pending = true;
    consumer_notify(consumer);
    pthread_mutex_unlock(&consumer->lock);
}

pst_err_t pst_consumer_fd(struct pst_consumer *consumer, int *ret_fd, struct pst_error *error)
{
    pst_err_t code;

    if (consumer == NULL || ret_fd == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer and ret_fd must be given");
    code = client_check(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&consumer->lock);
    code = ready_fd_get(&consumer->ready, ret_fd, error);
    ready_fd_set(&consumer->ready, consumer->current != NULL || has_work(consumer));
    pthread_mutex_unlock(&consumer->lock);
    return code;
}

/* ---- lifecycle ---- */

/* A topic that was deleted and recreated has different records at the same offsets, so a position reached
 * by reading the old topic is reset.  A position that came from the coordinator or the application is
 * kept. */
static void leave_old_topics(struct pst_consumer *consumer)
{
    pthread_mutex_lock(&consumer->lock);
    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);
        const struct uuid *id = &cursor->topic->id;

        if (uuid_is_zero(id) || uuid_equal(id, &cursor->topic_id))
            continue;
        for (size_t i = 0; i < consumer->channel_count; i++)
            consumer_session_restart(&consumer->channels[i].session);
        if (!uuid_is_zero(&cursor->topic_id) && cursor->high != NO_OFFSET) {
            int64_t position = cursor->position;

            cursor_move(consumer, cursor, PST_OFFSET_RESET);
            cursor->failed = cursor->pending = cursor->sent = NO_OFFSET;
            cursor->is_polled = false;
            unfinished_clear(&cursor->unfinished);
            cursor->reset_cause = KAFKA_INCONSISTENT_TOPIC_ID;
            cursor->reset_from = position == NO_OFFSET ? -1 : position;
            cursor->committed = NO_OFFSET;
            cursor->low = cursor->high = cursor->stable = NO_OFFSET;
        }
        cursor->topic_id = *id;
    }
    pthread_mutex_unlock(&consumer->lock);
}

static void pump(struct pst_consumer *consumer)
{
    leave_old_topics(consumer);
    if (consumer->group != NULL)
        group_client_pump(consumer->group);
    consumer_pump(consumer);
}

static void deliver_consumer_wake(struct mail *mail)
{
    struct pst_consumer *consumer = CONTAINER_OF(mail, struct pst_consumer, wake);

    atomic_store(&consumer->wake_posted, false);
    pump(consumer);
}

void consumer_wake(struct pst_consumer *consumer)
{
    if (!atomic_exchange(&consumer->wake_posted, true))
        reactor_post(&consumer->client->reactor, &consumer->wake);
}

static void consumer_metadata_changed(struct cluster_listener *listener)
{
    pump(CONTAINER_OF(listener, struct pst_consumer, listener));
}

struct pst_consumer *consumer_of_listener(struct cluster_listener *listener)
{
    return listener->changed == consumer_metadata_changed
               ? CONTAINER_OF(listener, struct pst_consumer, listener)
               : NULL;
}

static void consumer_refused(struct cluster_listener *listener, pst_err_t code, const char *text)
{
    consumer_queue_failure(CONTAINER_OF(listener, struct pst_consumer, listener), code, NULL, text);
}

static void on_consumer_timer(struct timer *timer)
{
    consumer_pump(CONTAINER_OF(timer, struct pst_consumer, timer));
}

static void attach_consumer(void *arg)
{
    struct pst_consumer *consumer = arg;

    list_push_back(&consumer->client->cluster.listeners, &consumer->listener.link);
}

/* Nothing may refer to the consumer any more. */
static void consumer_destroy(struct pst_consumer *consumer)
{
    group_client_free(consumer->group);
    consumer_drop_events(consumer);
    consumer_drop_revoked(consumer);
    partition_list_free(&consumer->paused);
    free(consumer->sorted);
    inflated_drop(consumer->inflated);
    ready_fd_close(&consumer->ready);
    pthread_cond_destroy(&consumer->arrived);
    pthread_mutex_destroy(&consumer->lock);
    free(consumer);
}

pst_err_t pst_consumer_new(struct pst_client *client, struct pst_consumer **ret, struct pst_error *error)
{
    struct pst_consumer *consumer;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    code = client_check(client, error);
    if (code != PST_ERR_NONE)
        return code;
    consumer = calloc(1, sizeof *consumer);
    if (consumer == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    consumer->client = client;
    pthread_mutex_init(&consumer->lock, NULL);
    monotonic_cond_init(&consumer->arrived);
    list_init(&consumer->cursors);
    list_init(&consumer->revoked);
    list_init(&consumer->chunks);
    list_init(&consumer->offset_lookups);
    list_init(&consumer->listener.link);
    consumer->listener.changed = consumer_metadata_changed;
    consumer->listener.refused = consumer_refused;
    consumer->wake.deliver = deliver_consumer_wake;
    timer_init(&consumer->timer, on_consumer_timer);
    list_init(&consumer->events.commits);
    code = group_client_new(consumer, &consumer->group, error);
    if (code != PST_ERR_NONE) {
        consumer_destroy(consumer);
        return code;
    }
    reactor_run(&client->reactor, attach_consumer, consumer);
    *ret = consumer;
    return PST_ERR_NONE;
}

static void detach(void *arg)
{
    struct pst_consumer *consumer = arg;

    if (consumer->group != NULL)
        group_client_detach(consumer->group);
    consumer_detach(consumer);
}

static void flush_mail(void *arg)
{
    (void)arg;
}

void pst_consumer_free(struct pst_consumer *consumer)
{
    if (consumer == NULL || client_check_blocking(consumer->client, NULL) != PST_ERR_NONE)
        return;
    pthread_mutex_lock(&consumer->lock);
    /* The last poll's records stay unfinished, because the application may have failed on them. */
    consumer->last_read = NULL;
    pthread_mutex_unlock(&consumer->lock);
    if (!consumer->closed)
        pst_consumer_close(consumer, CLOSE_MS, NULL);
    reactor_run(&consumer->client->reactor, detach, consumer);
    consumer_drop_kept(consumer);
    chunk_free(consumer, consumer->current);
    while (!list_is_empty(&consumer->chunks)) {
        struct chunk *chunk = CONTAINER_OF(consumer->chunks.next, struct chunk, link);

        list_remove(&chunk->link);
        chunk_free(consumer, chunk);
    }
    consumer_unassign_all(consumer);
    reactor_run(&consumer->client->reactor, flush_mail, NULL); /* pending mail may still refer to it */
    consumer_destroy(consumer);
}
