#include "broker/services/schemas/schema_store.h"

#include "common/os/logger.h"
#include "common/os/monotonic_cond.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define CONTENDED_US 200000
#define TURN_WAIT_US 5000000
#define YIELD_US     20000

enum pst_status schema_store_new(const struct api_env *api, struct schema_store **ret)
{
    struct schema_store *store = calloc(1, sizeof *store);

    if (store == NULL)
        return PST_NOMEM;
    store->log.api = api;
    store->last_id.api = api;
    pthread_mutex_init(&store->log.append_lock, NULL);
    monotonic_cond_init(&store->change_ended);
    pthread_mutex_init(&store->refresh_lock, NULL);
    pthread_mutex_init(&store->lock, NULL);
    *ret = store;
    return PST_OK;
}

void schema_store_free(struct schema_store *store)
{
    if (store == NULL)
        return;
    schema_state_release(store->state);
    pthread_mutex_destroy(&store->log.append_lock);
    pthread_cond_destroy(&store->change_ended);
    pthread_mutex_destroy(&store->refresh_lock);
    pthread_mutex_destroy(&store->lock);
    free(store);
}

static int64_t schema_store_now_us(const struct schema_store *store)
{
    return clock_monotonic_us(store->log.api->clock);
}

/* ---- refreshing; the caller holds refresh_lock, and releases *ret also after an error ---- */

/* Another leader may have other records at the same offsets, after an unclean election. */
static bool range_continues_state(const struct schema_log_range *range, const struct schema_state *state)
{
    if (state == NULL || !uuid_equal(&state->leader.topic_id, &range->leader.topic_id))
        return false;
    if (state->leader.epoch != range->leader.epoch || state->leader.broker_id != range->leader.broker_id)
        return false;
    return state->end_offset >= range->start && state->end_offset <= range->end;
}

static enum kafka_error load_whole_registry(struct schema_store *store, const struct schema_log_range *range,
                                            struct schema_state **ret)
{
    int64_t begun_us = schema_store_now_us(store);
    struct schema_state *state = schema_state_new(NULL);
    int64_t count;
    enum kafka_error error;

    *ret = state;
    if (state == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    state->leader = range->leader;
    state->end_offset = range->start;
    error = schema_log_replay(&store->log, state, range->end, &count);
    if (error != KAFKA_NONE)
        return error;
    state->last_id = schema_last_id_check(&store->last_id, state->last_id);
    if (count > 0)
        LOG_INFO("registry.loaded", "subjects=%zu schemas=%zu last_id=%d took_ms=%" PRId64,
                 state->lists[SCHEMAS_BY_SUBJECT].count, state->lists[SCHEMAS_BY_ID].count, state->last_id,
                 (schema_store_now_us(store) - begun_us) / 1000);
    return KAFKA_NONE;
}

static enum kafka_error load_registry_range(struct schema_store *store, const struct schema_log_range *range,
                                            struct schema_state **ret)
{
    int64_t count;
    enum kafka_error error;

    if (!range_continues_state(range, store->state))
        return load_whole_registry(store, range, ret);
    if (store->state->end_offset == range->end) {
        *ret = schema_state_hold(store->state);
        return KAFKA_NONE;
    }
    *ret = schema_state_new(store->state);
    if (*ret == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    error = schema_log_replay(&store->log, *ret, range->end, &count);
    if (error == KAFKA_NONE && (*ret)->last_id > store->state->last_id)
        schema_last_id_raise(&store->last_id, (*ret)->last_id);
    if (error != KAFKA_NONE || count == range->end - store->state->end_offset)
        return error;
    schema_state_release(*ret); /* compaction may have removed tombstones that this broker has not seen */
    return load_whole_registry(store, range, ret);
}

static void refresh_schema_store(struct schema_store *store)
{
    int64_t begun_us = schema_store_now_us(store);
    struct schema_state *old = store->state;
    struct schema_state *state = NULL;
    struct schema_log_range range;

    store->error = schema_log_find_range(&store->log, &range);
    if (store->error == KAFKA_NONE)
        store->error = load_registry_range(store, &range, &state);
    store->is_unreadable = store->error == KAFKA_KAFKA_STORAGE_ERROR;
    if (store->error != KAFKA_NONE) {
        store->failed_us = schema_store_now_us(store);
        schema_state_release(state);
        return;
    }
    pthread_mutex_lock(&store->lock);
    store->state = state;
    store->current_us = begun_us;
    pthread_mutex_unlock(&store->lock);
    schema_state_release(old);
}

/* Requests that have waited for one refresh share the next one, or its failure. */
static enum kafka_error refresh_schemas_since(struct schema_store *store, int64_t since_us)
{
    if (store->state != NULL && store->current_us > since_us)
        return KAFKA_NONE;
    if (store->error == KAFKA_NONE || store->failed_us <= since_us)
        refresh_schema_store(store);
    return store->error;
}

/* ---- for requests ---- */

struct schema_state *schema_store_known(struct schema_store *store)
{
    struct schema_state *state;

    pthread_mutex_lock(&store->lock);
    state = store->state == NULL ? NULL : schema_state_hold(store->state);
    pthread_mutex_unlock(&store->lock);
    return state;
}

enum kafka_error schema_store_read(struct schema_store *store, int64_t since_us, struct schema_state **ret)
{
    enum kafka_error error;

    pthread_mutex_lock(&store->refresh_lock);
    error = refresh_schemas_since(store, since_us);
    pthread_mutex_unlock(&store->refresh_lock);
    *ret = schema_store_known(store);
    return error;
}

struct schema_state *schema_store_recent(struct schema_store *store)
{
    if (pthread_mutex_trylock(&store->refresh_lock) == 0) {
        (void)refresh_schemas_since(store, schema_store_now_us(store) - SCHEMA_RECENT_US);
        pthread_mutex_unlock(&store->refresh_lock);
    }
    return schema_store_known(store);
}

bool schema_store_begin_change(struct schema_store *store)
{
    int64_t until_us = schema_store_now_us(store) + TURN_WAIT_US;
    bool has_turn;

    pthread_mutex_lock(&store->lock);
    while (store->is_changing && schema_store_now_us(store) < until_us)
        monotonic_cond_wait(&store->change_ended, &store->lock, until_us);
    has_turn = !store->is_changing;
    store->is_changing = true;
    pthread_mutex_unlock(&store->lock);
    return has_turn;
}

int64_t schema_store_yield_us(const struct schema_store *store)
{
    return schema_store_now_us(store) - store->log.contended_us < CONTENDED_US ? YIELD_US : 0;
}

void schema_store_end_change(struct schema_store *store)
{
    pthread_mutex_lock(&store->lock);
    store->is_changing = false;
    pthread_cond_signal(&store->change_ended);
    pthread_mutex_unlock(&store->lock);
}
