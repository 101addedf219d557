/* Manual assignment, seeking, positions and pausing. */
#include "client/consumer/consumer.h"

#include "common/minmax.h"
#include "common/os/monotonic_cond.h"

#include <stdlib.h>

static bool offset_is_sane(const struct pst_consumer *consumer, int64_t offset)
{
    return offset >= 0 || offset == PST_OFFSET_END || offset == PST_OFFSET_BEGINNING ||
           offset == PST_OFFSET_RESET || (offset == PST_OFFSET_STORED && consumer->group != NULL);
}

void consumer_unassign_all(struct pst_consumer *consumer)
{
    while (consumer->cursor_count > 0)
        cursor_unassign(consumer, consumer->sorted[consumer->cursor_count - 1]);
}

void consumer_unassign(struct pst_consumer *consumer, const struct pst_partition_name *partitions,
                       size_t count)
{
    pthread_mutex_lock(&consumer->lock);
    for (size_t i = count; i-- > 0;) {
        struct cursor *cursor = cursor_find(consumer, partitions[i].topic, partitions[i].partition);

        if (cursor != NULL)
            cursor_unassign(consumer, cursor);
    }
    pthread_mutex_unlock(&consumer->lock);
}

static pst_err_t check_manual_change(const struct pst_consumer *consumer, const void *items, size_t count,
                                     struct pst_error *error)
{
    pst_err_t code;

    if (consumer == NULL || (items == NULL && count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer and partitions must be given");
    code = client_check(consumer->client, error);
    if (code == PST_ERR_NONE && (consumer->subscribed || consumer->in_callback))
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "cannot assign partitions while subscribed or from a rebalance callback");
    return code;
}

/* Returns false, and changes nothing, if memory runs out. */
static bool add_cursors(struct pst_consumer *consumer, const struct pst_assignment *assignments, size_t count,
                        bool replaces)
{
    struct list fresh;
    bool added = true;

    list_init(&fresh);
    for (size_t i = 0; i < count && added; i++) {
        struct cursor *cursor = cursor_new(consumer, assignments[i].topic, assignments[i].partition);

        added = cursor != NULL;
        if (added)
            list_push_back(&fresh, &cursor->link);
    }
    pthread_mutex_lock(&consumer->lock);
    added = added && cursors_reserve(consumer, count);
    if (added && replaces)
        consumer_unassign_all(consumer);
    for (size_t i = 0; !list_is_empty(&fresh); i++) {
        struct cursor *cursor = CONTAINER_OF(fresh.next, struct cursor, link);

        list_remove(&cursor->link);
        if (added)
            cursor_assign(consumer, cursor, assignments[i].offset);
        else
            cursor_drop(cursor);
    }
    pthread_mutex_unlock(&consumer->lock);
    return added;
}

static pst_err_t assign_manually(struct pst_consumer *consumer, const struct pst_assignment *assignments,
                                 size_t count, bool replaces, struct pst_error *error)
{
    pst_err_t code = check_manual_change(consumer, assignments, count, error);

    if (code != PST_ERR_NONE)
        return code;
    for (size_t i = 0; i < count; i++) {
        const struct pst_assignment *it = &assignments[i];

        if (it->topic == NULL || it->topic[0] == '\0' || it->partition < 0 ||
            !offset_is_sane(consumer, it->offset))
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "assignment %zu has an invalid topic, partition or offset", i);
        if (!replaces && cursor_find(consumer, it->topic, it->partition) != NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "%.100s-%d is already assigned; seek to move its position", it->topic,
                             it->partition);
    }
    if (replaces)
        consumer_drop_kept(consumer);
    if (count > 0)
        consumer->is_member = false;
    consumer_forget_failure(consumer);
    if (!add_cursors(consumer, assignments, count, replaces))
        return error_set_code(error, PST_ERR_NO_MEMORY);
    consumer_wake(consumer);
    return PST_ERR_NONE;
}

pst_err_t pst_consumer_assign(struct pst_consumer *consumer, const struct pst_assignment *assignments,
                              size_t count, struct pst_error *error)
{
    return assign_manually(consumer, assignments, count, true, error);
}

pst_err_t pst_consumer_incremental_assign(struct pst_consumer *consumer,
                                          const struct pst_assignment *assignments, size_t count,
                                          struct pst_error *error)
{
    return assign_manually(consumer, assignments, count, false, error);
}

pst_err_t pst_consumer_incremental_unassign(struct pst_consumer *consumer,
                                            const struct pst_partition_name *partitions, size_t count,
                                            struct pst_error *error)
{
    pst_err_t code = check_manual_change(consumer, partitions, count, error);

    if (code == PST_ERR_NONE && consumer->group != NULL &&
        client_option(consumer->client, OPTION_AUTO_COMMIT))
        code = client_check_blocking(consumer->client, error);
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i++) {
        struct cursor *cursor;

        code = consumer_lock_cursor(consumer, partitions[i].topic, partitions[i].partition, &cursor, error);
        if (code == PST_ERR_NONE)
            pthread_mutex_unlock(&consumer->lock);
    }
    if (code != PST_ERR_NONE || count == 0)
        return code;
    consumer_commit_last(consumer, consumer_last_commit_ms(consumer), NULL);
    consumer_unassign(consumer, partitions, count);
    consumer_wake(consumer);
    return PST_ERR_NONE;
}

pst_err_t consumer_lock_cursor(struct pst_consumer *consumer, const char *topic, int32_t partition,
                               struct cursor **ret, struct pst_error *error)
{
    pst_err_t code;

    if (consumer == NULL || topic == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer and topic must be given");
    code = client_check(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&consumer->lock);
    *ret = cursor_find(consumer, topic, partition);
    if (*ret != NULL)
        return PST_ERR_NONE;
    pthread_mutex_unlock(&consumer->lock);
    return error_set(error, PST_ERR_UNKNOWN_PARTITION, "%.100s-%d is not assigned", topic, partition);
}

static pst_err_t move_to(struct pst_consumer *consumer, const char *topic, int32_t partition, int64_t offset,
                         int64_t target, struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code = consumer_lock_cursor(consumer, topic, partition, &cursor, error);

    if (code != PST_ERR_NONE)
        return code;
    cursor_move(consumer, cursor, offset);
    cursor->is_polled = false;
    if (target >= 0)
        cursor->target = target;
    pthread_mutex_unlock(&consumer->lock);
    consumer_drop_kept(consumer);
    consumer_wake(consumer);
    return PST_ERR_NONE;
}

pst_err_t pst_consumer_seek(struct pst_consumer *consumer, const char *topic, int32_t partition,
                            int64_t offset, struct pst_error *error)
{
    if (consumer != NULL && !offset_is_sane(consumer, offset))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "%lld is not a valid offset", (long long)offset);
    return move_to(consumer, topic, partition, offset, -1, error);
}

pst_err_t pst_consumer_seek_time(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                 int64_t timestamp_ms, struct pst_error *error)
{
    if (timestamp_ms < 0)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "%lld is not a valid timestamp",
                         (long long)timestamp_ms);
    return move_to(consumer, topic, partition, PST_OFFSET_BEGINNING, timestamp_ms, error);
}

pst_err_t consumer_await_seeks(struct pst_consumer *consumer, int64_t deadline_us, struct pst_error *error)
{
    int64_t now_us = client_now_us(consumer->client);
    int64_t until_us = now_us + min_i64((deadline_us - now_us) / 2,
                                        client_option(consumer->client, OPTION_REQUEST_TIMEOUT) * 1000);
    pst_err_t code = PST_ERR_NONE;

    pthread_mutex_lock(&consumer->lock);
    consumer->is_waiting = true;
    for (size_t i = 0; i < consumer->cursor_count && code == PST_ERR_NONE; i++) {
        const struct cursor *cursor = consumer->sorted[i];

        while (cursor_is_seeking(cursor) && client_now_us(consumer->client) < until_us)
            monotonic_cond_wait(&consumer->arrived, &consumer->lock, until_us);
        if (cursor_is_seeking(cursor))
            code =
                error_set(error, PST_ERR_NO_OFFSET,
                          "%.100s-%d was not committed, because its position after the seek is not known yet",
                          cursor->topic->name, cursor->partition);
    }
    consumer->is_waiting = false;
    pthread_mutex_unlock(&consumer->lock);
    return code;
}

pst_err_t pst_consumer_position(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                int64_t *ret_offset, struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code = consumer_lock_cursor(consumer, topic, partition, &cursor, error);
    int64_t position;

    if (code != PST_ERR_NONE)
        return code;
    position = cursor->position;
    pthread_mutex_unlock(&consumer->lock);
    if (position == NO_OFFSET)
        return error_set(error, PST_ERR_NO_OFFSET, "%.100s-%d: the position is not known yet", topic,
                         partition);
    *ret_offset = position;
    return PST_ERR_NONE;
}

pst_err_t pst_consumer_bounds(struct pst_consumer *consumer, const char *topic, int32_t partition,
                              int64_t *ret_low, int64_t *ret_high, int64_t *ret_last_stable,
                              struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code = consumer_lock_cursor(consumer, topic, partition, &cursor, error);
    int64_t low, high, stable;

    if (code != PST_ERR_NONE)
        return code;
    low = cursor->low;
    high = cursor->high;
    stable = cursor->stable;
    pthread_mutex_unlock(&consumer->lock);
    if (high == NO_OFFSET)
        return error_set(error, PST_ERR_NO_OFFSET, "%.100s-%d: nothing has been fetched yet", topic,
                         partition);
    if (ret_low != NULL)
        *ret_low = low;
    if (ret_high != NULL)
        *ret_high = high;
    if (ret_last_stable != NULL)
        *ret_last_stable = stable;
    return PST_ERR_NONE;
}

/* Ends the pause of a partition that a rebalance has taken, so that it does not return paused. */
static void forget_pause(struct pst_consumer *consumer, const char *topic, int32_t partition)
{
    struct partition_list *list = &consumer->paused;
    size_t kept = 0;

    if (!partition_list_has(list, topic, partition))
        return;
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].partition != partition || strcmp(list->items[i].topic, topic) != 0)
            list->items[kept++] = list->items[i];
    list->count = kept;
}

static pst_err_t set_paused(struct pst_consumer *consumer, const char *topic, int32_t partition, bool paused,
                            struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code = consumer_lock_cursor(consumer, topic, partition, &cursor, error);

    if (code == PST_ERR_UNKNOWN_PARTITION && !paused)
        forget_pause(consumer, topic, partition);
    if (code != PST_ERR_NONE)
        return code;
    cursor->was_paused = false;
    if (paused && !cursor->paused)
        consumer->paused_bytes += cursor->queued_bytes;
    else if (!paused && cursor->paused)
        consumer->paused_bytes -= cursor->queued_bytes;
    cursor->paused = paused;
    consumer_limit_paused(consumer, cursor);
    pthread_mutex_unlock(&consumer->lock);
    consumer_wake(consumer);
    return PST_ERR_NONE;
}

pst_err_t pst_consumer_pause(struct pst_consumer *consumer, const char *topic, int32_t partition,
                             struct pst_error *error)
{
    return set_paused(consumer, topic, partition, true, error);
}

pst_err_t pst_consumer_resume(struct pst_consumer *consumer, const char *topic, int32_t partition,
                              struct pst_error *error)
{
    return set_paused(consumer, topic, partition, false, error);
}
