/* Manual assignment, seeking, positions and pausing. */
#include "client/consumer/consumer.h"

#include <stdlib.h>

static bool offset_is_sane(const struct pst_consumer *consumer, int64_t offset)
{
    return offset >= 0 || offset == PST_OFFSET_END || offset == PST_OFFSET_BEGINNING ||
           offset == PST_OFFSET_RESET || (offset == PST_OFFSET_STORED && consumer->group != NULL);
}

void consumer_unassign_all(struct pst_consumer *consumer)
{
    while (!list_is_empty(&consumer->cursors)) {
        struct cursor *cursor = CONTAINER_OF(consumer->cursors.next, struct cursor, link);

        list_remove(&cursor->link);
        cursor->assigned = false;
        cursor_drop(cursor);
    }
}

pst_err_t pst_consumer_assign(struct pst_consumer *consumer, const struct pst_assignment *assignments,
                              size_t count, struct pst_error *error)
{
    struct list fresh;
    pst_err_t code;

    if (consumer == NULL || (assignments == NULL && count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer and assignments must be given");
    code = client_check(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    if (consumer->subscribed || consumer->in_callback)
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "cannot assign partitions while subscribed or from a rebalance callback");
    for (size_t i = 0; i < count; i++)
        if (assignments[i].topic == NULL || assignments[i].topic[0] == '\0' || assignments[i].partition < 0 ||
            !offset_is_sane(consumer, assignments[i].offset))
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "assignment %zu has an invalid topic, partition or offset", i);
    consumer_drop_kept(consumer);
    if (count > 0)
        consumer->is_member = false;
    list_init(&fresh);
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i++) {
        struct cursor *cursor = cursor_new(consumer, assignments[i].topic, assignments[i].partition);

        if (cursor == NULL)
            code = error_set_code(error, PST_ERR_NO_MEMORY);
        else
            list_push_back(&fresh, &cursor->link);
    }
    pthread_mutex_lock(&consumer->lock);
    if (code == PST_ERR_NONE)
        consumer_unassign_all(consumer);
    for (size_t i = 0; !list_is_empty(&fresh); i++) {
        struct cursor *cursor = CONTAINER_OF(fresh.next, struct cursor, link);

        list_remove(&cursor->link);
        if (code == PST_ERR_NONE) {
            list_push_back(&consumer->cursors, &cursor->link);
            cursor_move(consumer, cursor, assignments[i].offset);
        } else {
            cursor_drop(cursor);
        }
    }
    pthread_mutex_unlock(&consumer->lock);
    consumer_plan_commit(consumer);
    consumer_wake(consumer);
    return code;
}

/* On success, returns with the consumer's lock held. */
static pst_err_t lock_cursor(struct pst_consumer *consumer, const char *topic, int32_t partition,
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
    pst_err_t code = lock_cursor(consumer, topic, partition, &cursor, error);

    if (code != PST_ERR_NONE)
        return code;
    cursor_move(consumer, cursor, offset);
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

pst_err_t pst_consumer_position(struct pst_consumer *consumer, const char *topic, int32_t partition,
                                int64_t *ret_offset, struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code = lock_cursor(consumer, topic, partition, &cursor, error);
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
    pst_err_t code = lock_cursor(consumer, topic, partition, &cursor, error);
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

static pst_err_t set_paused(struct pst_consumer *consumer, const char *topic, int32_t partition, bool paused,
                            struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code = lock_cursor(consumer, topic, partition, &cursor, error);

    if (code != PST_ERR_NONE)
        return code;
    cursor->paused = paused;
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
