/* The application's side of the consumer: returns records from poll. */
#include "client/consumer/consumer.h"

#include "client/consumer/group_client.h"
#include "client/core/call.h"
#include "common/os/monotonic_cond.h"
#include "protocol/error_codes.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define CLOSE_MS           5000                         /* for closing in pst_consumer_free */
#define INFLATED_BYTES_MAX ((size_t)1024 * 1024 * 1024) /* a small batch can claim any size */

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
    bool wake;

    if (chunk == NULL)
        return;
    pthread_mutex_lock(&consumer->lock);
    chunk->cursor->queued_bytes -= chunk->charged_bytes;
    consumer->queued_bytes -= chunk->charged_bytes;
    cursor_drop(chunk->cursor);
    wake = consumer->throttled;
    consumer->throttled = false;
    pthread_mutex_unlock(&consumer->lock);
    if (wake)
        consumer_wake(consumer);
    if (chunk->walker != NULL)
        record_walker_close(chunk->walker);
    frame_ref_drop(chunk->frame);
    aborted_filter_free(&chunk->aborted);
    free(chunk->text);
    free(chunk);
}

void consumer_drop_kept(struct pst_consumer *consumer)
{
    for (size_t i = 0; i < consumer->kept_count; i++)
        record_walker_close(consumer->kept[i]);
    consumer->kept_count = 0;
    chunk_free(consumer, consumer->kept_chunk);
    consumer->kept_chunk = NULL;
}

static bool keep_walker(struct pst_consumer *consumer, struct chunk *chunk)
{
    if (consumer->kept_count == consumer->kept_capacity) {
        size_t capacity = consumer->kept_capacity == 0 ? 16 : consumer->kept_capacity * 2;
        struct record_walker **kept = realloc(consumer->kept, capacity * sizeof(struct record_walker *));

        if (kept == NULL)
            return false;
        consumer->kept = kept;
        consumer->kept_capacity = capacity;
    }
    consumer->kept[consumer->kept_count++] = chunk->walker;
    chunk->walker = NULL;
    return true;
}

/* The caller holds the lock. */
static bool chunk_is_stale(const struct chunk *chunk)
{
    return !chunk->cursor->assigned || chunk->cursor->generation != chunk->generation;
}

/* Returns true if the application must not see the current batch. */
static bool is_hidden(const struct pst_consumer *consumer, struct chunk *chunk)
{
    const struct record_batch_info *batch = &chunk->batch;

    if (client_option(consumer->client, OPTION_ISOLATION) == 1 &&
        aborted_filter_hides(&chunk->aborted, batch))
        return true;
    return (batch->attributes & RECORD_BATCH_CONTROL) != 0 || batch->record_count == 0 ||
           batch->last_offset < chunk->offset;
}

static pst_err_t corrupt(const struct chunk *chunk, const char *what, struct pst_error *error)
{
    return error_set(error, PST_ERR_CORRUPT, "%.100s-%d: the batch at offset %lld %s",
                     chunk->cursor->topic->name, chunk->cursor->partition,
                     (long long)chunk->batch.base_offset, what);
}

/* Opens the next batch that has records to return.  At the end of the chunk, returns PST_ERR_NONE and
 * leaves `walker` NULL. */
static pst_err_t open_chunk_batch(struct pst_consumer *consumer, struct chunk *chunk, struct pst_error *error)
{
    while (chunk->walker == NULL && chunk->at < chunk->end) {
        size_t left = (size_t)(chunk->end - chunk->at);
        const uint8_t *at = chunk->at;
        enum pst_status status;
        uint32_t size;

        if (record_batch_size(at, left, &size) != PST_OK || size > left)
            return corrupt(chunk, "has an invalid length", error);
        status = record_batch_read_header(at, size, &chunk->batch);
        if (status != PST_OK)
            return corrupt(chunk,
                           status == PST_UNSUPPORTED ? "has a format older than version 2" : "is malformed",
                           error);
        if (client_option(consumer->client, OPTION_CHECK_CRCS) && !record_batch_crc_matches(at, size))
            return corrupt(chunk, "fails its CRC", error);
        chunk->at += size;
        if (is_hidden(consumer, chunk))
            continue;
        if (record_walker_open(at, size, INFLATED_BYTES_MAX, &chunk->walker) != PST_OK) {
            chunk->walker = NULL;
            return corrupt(chunk, "does not decompress", error);
        }
    }
    return PST_ERR_NONE;
}

static void fill_message(const struct chunk *chunk, const struct record *record, struct pst_message *to)
{
    to->topic = chunk->cursor->topic->name;
    to->partition = chunk->cursor->partition;
    to->leader_epoch = chunk->batch.leader_epoch;
    to->offset = record->offset;
    to->timestamp_ms = record->timestamp_ms;
    to->log_append_time = (chunk->batch.attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0;
    to->key = record->key.at;
    to->key_bytes = record->key.length;
    to->value = record->value.at;
    to->value_bytes = record->value.length;
    to->header_count = (size_t)record->header_count;
    to->raw_headers = record->raw_headers.at;
    to->raw_headers_bytes = record->raw_headers.length;
}

/* Reads up to `room` records.  *ret_next is the offset after the last one.  Records that precede an error
 * are still returned. */
static pst_err_t read_chunk_records(struct pst_consumer *consumer, struct chunk *chunk,
                                    struct pst_message *messages, size_t room, size_t *ret_count,
                                    int64_t *ret_next, struct pst_error *error)
{
    pst_err_t code = PST_ERR_NONE;
    struct record record;
    size_t count = 0;

    while (count < room) {
        enum pst_status status;

        code = open_chunk_batch(consumer, chunk, error);
        if (code != PST_ERR_NONE || chunk->walker == NULL)
            break;
        status = record_walker_next(chunk->walker, &record);
        if (status == PST_EOF) {
            *ret_next = chunk->batch.last_offset + 1;
            if (!keep_walker(consumer, chunk)) {
                code = error_set_code(error, PST_ERR_NO_MEMORY);
                break;
            }
            continue;
        }
        if (status != PST_OK) {
            code = corrupt(chunk, "has a malformed record", error);
            break;
        }
        if (record.offset < chunk->offset)
            continue;
        fill_message(chunk, &record, &messages[count++]);
        *ret_next = record.offset + 1;
    }
    if (code == PST_ERR_NONE && count < room)
        *ret_next = chunk->batch.last_offset + 1;
    *ret_count = count;
    return count > 0 ? PST_ERR_NONE : code;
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

/* The caller holds the lock.  Makes a system call only when the state changes. */
static void set_fd_readable(struct pst_consumer *consumer, bool readable)
{
    eventfd_t count;

    if (consumer->ready_fd < 0 || consumer->is_fd_readable == readable)
        return;
    if ((readable ? eventfd_write(consumer->ready_fd, 1) : eventfd_read(consumer->ready_fd, &count)) == 0)
        consumer->is_fd_readable = readable;
}

void consumer_notify(struct pst_consumer *consumer)
{
    pthread_cond_signal(&consumer->arrived);
    if (consumer->ready_fd >= 0 && has_work(consumer))
        set_fd_readable(consumer, true);
}

static bool wait_arrival(struct pst_consumer *consumer, int64_t deadline_us)
{
    if (consumer->wakeup_pending)
        return false;
    set_fd_readable(consumer, false);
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
    put_back(consumer, &stale);
    do {
        if (consumer->current == NULL)
            consumer->current = next_chunk(consumer, &stale);
    } while (free_stale(consumer, &stale) ||
             (consumer->current == NULL && !consumer->has_events && wait_arrival(consumer, deadline_us)));
    pthread_mutex_unlock(&consumer->lock);
    return consumer->current != NULL;
}

static pst_err_t give_event(struct pst_consumer *consumer, struct pst_message *message,
                            struct pst_error *error)
{
    struct chunk *chunk = consumer->current;
    pst_err_t code = chunk->code;

    *message = (struct pst_message){.topic = chunk->cursor->topic->name,
                                    .partition = chunk->cursor->partition,
                                    .leader_epoch = -1,
                                    .offset = chunk->offset,
                                    .timestamp_ms = -1};
    error_set(error, code, "%.100s-%d: %s", message->topic, message->partition,
              chunk->text != NULL ? chunk->text : pst_err_text(code));
    consumer->current = NULL;
    chunk_free(consumer, chunk);
    return code;
}

/* Stops the partition after a corrupt batch. */
static void stop_cursor(struct pst_consumer *consumer, struct chunk *chunk, struct pst_message *message)
{
    *message = (struct pst_message){.topic = chunk->cursor->topic->name,
                                    .partition = chunk->cursor->partition,
                                    .leader_epoch = -1,
                                    .offset = chunk->batch.base_offset,
                                    .timestamp_ms = -1};
    pthread_mutex_lock(&consumer->lock);
    if (!chunk_is_stale(chunk)) {
        chunk->cursor->generation++;
        chunk->cursor->state = CURSOR_STOPPED;
    }
    pthread_mutex_unlock(&consumer->lock);
    consumer->current = NULL;
    chunk_free(consumer, chunk);
}

/* Returns false if the chunk has become stale, so that its records must not be returned. */
static bool advance_position(struct pst_consumer *consumer, const struct chunk *chunk, int64_t next_offset)
{
    bool stale;

    pthread_mutex_lock(&consumer->lock);
    stale = chunk_is_stale(chunk);
    if (!stale && next_offset > chunk->cursor->position) {
        chunk->cursor->position = next_offset;
        chunk->cursor->position_epoch = chunk->batch.leader_epoch;
    }
    pthread_mutex_unlock(&consumer->lock);
    return !stale;
}

static pst_err_t give_nothing(struct pst_message *message, pst_err_t code)
{
    *message = (struct pst_message){.partition = -1, .leader_epoch = -1, .offset = -1};
    return code;
}

/* Returns false if the deadline has passed. */
static bool await_chunk(struct pst_consumer *consumer, int64_t deadline_us)
{
    int64_t until_us = deadline_us < consumer->auto_commit_at_us ? deadline_us : consumer->auto_commit_at_us;

    return take_current(consumer, until_us) || consumer->has_events || consumer->wakeup_pending ||
           client_now_us(consumer->client) < deadline_us;
}

static pst_err_t poll_until(struct pst_consumer *consumer, int64_t deadline_us, struct pst_message *messages,
                            size_t room, size_t *ret_count, struct pst_error *error)
{
    for (;;) {
        struct chunk *chunk;
        int64_t next_offset = 0;
        pst_err_t code = consumer_handle_events(consumer, error);

        if (code != PST_ERR_NONE)
            return give_nothing(messages, code);
        if (consumer->wakeup_pending && atomic_exchange(&consumer->wakeup_pending, false))
            return give_nothing(messages, error_set_code(error, PST_ERR_WOKEN_UP));
        if (!await_chunk(consumer, deadline_us))
            return give_nothing(messages, error_set_code(error, PST_ERR_TIMED_OUT));
        chunk = consumer->current;
        if (chunk == NULL)
            continue;
        if (chunk->code != PST_ERR_NONE)
            return give_event(consumer, messages, error);
        code = read_chunk_records(consumer, chunk, messages, room, ret_count, &next_offset, error);
        if (code != PST_ERR_NONE) {
            stop_cursor(consumer, chunk, messages);
            return code;
        }
        if (!advance_position(consumer, chunk, next_offset))
            *ret_count = 0;
        if (chunk->walker == NULL && chunk->at >= chunk->end) {
            consumer->current = NULL;
            consumer->kept_chunk = chunk;
        }
        if (*ret_count > 0)
            return PST_ERR_NONE;
        consumer_drop_kept(consumer);
    }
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
    consumer_drop_kept(consumer);
    *ret_count = 0;
    consumer_enter_poll(consumer);
    code = poll_until(consumer, call_deadline_us(consumer->client, timeout_ms), messages, room, ret_count,
                      error);
    consumer_leave_poll(consumer);
    return code;
}

pst_err_t pst_consumer_poll(struct pst_consumer *consumer, int64_t timeout_ms, struct pst_message *ret,
                            struct pst_error *error)
{
    size_t count;

    return pst_consumer_poll_batch(consumer, timeout_ms, ret, 1, &count, error);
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
    if (consumer->ready_fd < 0)
        consumer->ready_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (consumer->ready_fd < 0)
        code = error_set(error, PST_ERR_SYSTEM, "eventfd: %s", strerror(errno));
    else
        *ret_fd = consumer->ready_fd;
    set_fd_readable(consumer, consumer->current != NULL || has_work(consumer));
    pthread_mutex_unlock(&consumer->lock);
    return code;
}

bool pst_message_header(const struct pst_message *message, size_t index, struct pst_header *ret)
{
    struct str raw = str_of_bytes(message->raw_headers, message->raw_headers_bytes);
    struct record_header header;

    if (index >= message->header_count)
        return false;
    for (size_t i = 0; i <= index; i++)
        if (!record_header_next(&raw, &header))
            return false;
    *ret = (struct pst_header){header.key.at, header.key.length, header.value.at, header.value.length};
    return true;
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
        if (!uuid_is_zero(&cursor->topic_id) && cursor->high != NO_OFFSET) {
            cursor_move(consumer, cursor, PST_OFFSET_RESET);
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

static void consumer_refused(struct cluster_listener *listener, pst_err_t code, const char *text)
{
    struct pst_consumer *consumer = CONTAINER_OF(listener, struct pst_consumer, listener);

    pthread_mutex_lock(&consumer->lock);
    if (consumer->events.failure == PST_ERR_NONE) {
        consumer->events.failure = code;
        snprintf(consumer->events.text, sizeof consumer->events.text, "%s", text);
    }
    consumer_signal_events(consumer);
    pthread_mutex_unlock(&consumer->lock);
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
    free(consumer->kept);
    if (consumer->ready_fd >= 0)
        close(consumer->ready_fd);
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
    consumer->ready_fd = -1;
    pthread_mutex_init(&consumer->lock, NULL);
    monotonic_cond_init(&consumer->arrived);
    list_init(&consumer->cursors);
    list_init(&consumer->chunks);
    list_init(&consumer->offset_lookups);
    list_init(&consumer->listener.link);
    consumer->listener.changed = consumer_metadata_changed;
    consumer->listener.refused = consumer_refused;
    consumer->wake.deliver = deliver_consumer_wake;
    timer_init(&consumer->timer, on_consumer_timer);
    list_init(&consumer->events.commits);
    consumer->auto_commit_at_us = INT64_MAX;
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
    if (consumer == NULL || client_check(consumer->client, NULL) != PST_ERR_NONE)
        return;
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
