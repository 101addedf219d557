/* The states of a producer's transaction in this log:
 *
 *   none      The producer's first transactional batch opens one.
 *   open      A marker ends it. It is in doubt after producer_state_doubt, or if a transactional batch
 *             with a higher epoch arrives before the marker.
 *   in doubt  A leader refuses the producer's batches and a commit. An abort ends the transaction, and
 *             producer_state_doubt can make it open again.
 *   ended     The producer may open the next. producer_state_settle frees this one once its marker is
 *             below the high watermark. */
#include "broker/core/log/files/producer_state.h"

#include "broker/core/log/files/producer_reset.h"
#include "common/array.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/list.h"
#include "common/minmax.h"
#include "protocol/idempotency_key.h"

#include <stdlib.h>
#include <string.h>

#define BUCKETS_MIN 8u
/* The most producers examined for one eviction. */
#define EVICT_STEPS 64u
/* The most idempotency keys, beside the producers. The limits on their rate keep a log below it. */
#define KEYS_MAX    (4 * PRODUCER_STATE_COUNT_MAX)
/* The most old keys that one new key removes. */
#define KEY_STEPS   4u

struct remembered_batch {
    int64_t last_offset;
    int64_t timestamp_ms;
    int32_t last_sequence;
    int32_t offset_delta; /* last offset - first offset */
};

/* A transaction that is open, or whose marker is not below the high watermark yet. */
struct log_txn {
    struct list link;       /* in producer_state.txns, sorted by first_offset */
    struct list ended_link; /* in producer_state.ended, sorted by last_offset; unlinked while open */
    int64_t producer_id;
    int64_t first_offset;
    int64_t last_offset; /* of the marker; -1: open */
    int64_t listed_ms;   /* when producer_state_open_txns first listed it; 0: never */
    bool is_in_doubt;
};

struct producer {
    struct list link;     /* in producer_state.producers, most recent append last */
    struct list key_link; /* in producer_state.keys, if the producer stands for an idempotency key */
    struct producer *next_in_bucket;
    struct log_txn *txn; /* the open transaction, in producer_state.txns; or NULL */
    int64_t id;
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch; /* -1: no marker seen */
    uint32_t markers;          /* markers since the producer was loaded or first seen */
    int16_t epoch;
    uint8_t batch_count;
    uint8_t batch_next; /* slot for the next batch */
    struct remembered_batch batches[PRODUCER_STATE_BATCHES];
};

struct awaited_batch {
    int64_t producer_id;
    int32_t sequence;
    int16_t epoch;
};

/* Stands for the refused batches that found no memory for an entry. It may cover other producers too. */
struct awaited_range {
    bool exists;
    int32_t sequence; /* the lowest */
    int64_t first_id, last_id;
};

struct producer_state {
    int64_t expiration_ms;
    struct producer **buckets; /* bucket_count of them, a power of two */
    unsigned bucket_count;
    unsigned count;
    unsigned key_count;     /* among them */
    struct list producers;  /* struct producer */
    struct list keys;       /* the same order */
    struct list txns;       /* struct log_txn */
    struct list ended;      /* the transactions in `txns` that have ended */
    struct list *expire_at; /* where producer_state_expire continues; NULL: at the front */
    struct producer *spare; /* preallocated for the update of an unknown producer */
    struct log_txn *spare_txn;
    struct awaited_batch *awaited; /* the oldest first */
    size_t awaited_count, awaited_capacity;
    struct awaited_range unlisted;
};

/* ---- table ---- */

static unsigned producer_bucket(const struct producer_state *state, int64_t producer_id)
{
    uint64_t mixed = (uint64_t)producer_id * 0x9e3779b97f4a7c15u;

    return (unsigned)(mixed >> 32) & (state->bucket_count - 1);
}

static struct producer *find_producer(const struct producer_state *state, int64_t producer_id)
{
    struct producer *producer;

    if (state->bucket_count == 0)
        return NULL;
    producer = state->buckets[producer_bucket(state, producer_id)];
    while (producer != NULL && producer->id != producer_id)
        producer = producer->next_in_bucket;
    return producer;
}

static void put_in_bucket(struct producer_state *state, struct producer *producer)
{
    struct producer **bucket = &state->buckets[producer_bucket(state, producer->id)];

    producer->next_in_bucket = *bucket;
    *bucket = producer;
}

/* Makes room for one more producer. */
static enum pst_status grow_table(struct producer_state *state)
{
    unsigned bucket_count = state->bucket_count == 0 ? BUCKETS_MIN : state->bucket_count * 2;
    struct producer **buckets;

    if (state->count < state->bucket_count)
        return PST_OK;
    buckets = calloc(bucket_count, sizeof(struct producer *));
    if (buckets == NULL)
        return PST_NOMEM;
    free(state->buckets);
    state->buckets = buckets;
    state->bucket_count = bucket_count;
    LIST_FOR_EACH (link, &state->producers)
        put_in_bucket(state, CONTAINER_OF(link, struct producer, link));
    return PST_OK;
}

/* Removes the producer from the list ordered by last append. */
static void unlink_producer(struct producer_state *state, struct producer *producer)
{
    if (state->expire_at == &producer->link)
        state->expire_at = producer->link.next;
    list_remove(&producer->link);
    list_remove(&producer->key_link);
}

static void forget(struct producer_state *state, struct producer *producer)
{
    struct producer **at = &state->buckets[producer_bucket(state, producer->id)];

    BUG_ON(producer->txn != NULL);
    while (*at != producer)
        at = &(*at)->next_in_bucket;
    *at = producer->next_in_bucket;
    unlink_producer(state, producer);
    state->count--;
    state->key_count -= producer_id_is_key(producer->id);
    free(producer);
}

static bool is_later_by(int64_t timestamp_ms, const struct producer *producer, uint64_t span_ms)
{
    return timestamp_ms >= producer->last_timestamp_ms &&
           (uint64_t)timestamp_ms - (uint64_t)producer->last_timestamp_ms >= span_ms;
}

/* If all examined producers have open transactions, none is evicted and the limit is exceeded for now. */
static void evict_one(struct producer_state *state)
{
    unsigned steps = 0;

    LIST_FOR_EACH (link, &state->producers) {
        struct producer *producer = CONTAINER_OF(link, struct producer, link);

        if (producer->txn == NULL) {
            forget(state, producer);
            return;
        }
        if (++steps == EVICT_STEPS)
            return;
    }
}

/* New keys remove the old ones, so their memory depends neither on how often producers are expired, nor on
 * how much of a log is replayed. */
static void forget_old_keys(struct producer_state *state, int64_t timestamp_ms)
{
    for (unsigned step = 0; step < KEY_STEPS && !list_is_empty(&state->keys); step++) {
        struct producer *oldest = CONTAINER_OF(state->keys.next, struct producer, key_link);

        if (state->key_count < KEYS_MAX && !is_later_by(timestamp_ms, oldest, IDEMPOTENCY_KEPT_MS))
            return;
        if (oldest->txn == NULL)
            forget(state, oldest);
        else
            list_remove(&oldest->key_link);
    }
}

/* ---- lifecycle ---- */

struct producer_state *producer_state_new(int64_t expiration_ms)
{
    struct producer_state *state = calloc(1, sizeof *state);

    if (state == NULL)
        return NULL;
    state->expiration_ms = expiration_ms;
    list_init(&state->producers);
    list_init(&state->keys);
    list_init(&state->txns);
    list_init(&state->ended);
    return state;
}

void producer_state_set_expiration(struct producer_state *state, int64_t expiration_ms)
{
    state->expiration_ms = expiration_ms;
}

void producer_state_clear(struct producer_state *state)
{
    LIST_FOR_EACH (link, &state->producers)
        free(CONTAINER_OF(link, struct producer, link));
    LIST_FOR_EACH (txn_link, &state->txns)
        free(CONTAINER_OF(txn_link, struct log_txn, link));
    list_init(&state->producers);
    list_init(&state->keys);
    list_init(&state->txns);
    list_init(&state->ended);
    free(state->buckets);
    state->buckets = NULL;
    state->bucket_count = 0;
    state->count = state->key_count = 0;
    state->expire_at = NULL;
}

void producer_state_reset(struct producer_state *state)
{
    LIST_FOR_EACH (link, &state->producers) {
        struct producer *producer = CONTAINER_OF(link, struct producer, link);

        if (producer->txn == NULL && !producer_outlasts_reset(producer->id, producer->coordinator_epoch))
            forget(state, producer);
    }
}

void producer_state_free(struct producer_state *state)
{
    if (state == NULL)
        return;
    producer_state_clear(state);
    free(state->spare);
    free(state->spare_txn);
    free(state->awaited);
    free(state);
}

/* ---- sequences: 0 follows INT32_MAX ---- */

static int32_t sequence_after(int32_t sequence, int32_t count)
{
    if (sequence > INT32_MAX - count)
        return count - (INT32_MAX - sequence) - 1;
    return sequence + count;
}

static int32_t sequence_before(int32_t sequence, int32_t count)
{
    if (sequence < count)
        return INT32_MAX - (count - sequence) + 1;
    return sequence - count;
}

static int32_t last_sequence_of(const struct record_batch_info *batch)
{
    if (batch->base_sequence == NO_SEQUENCE)
        return NO_SEQUENCE;
    return sequence_after(batch->base_sequence, batch->last_offset_delta);
}

static bool sequence_follows(int32_t last_sequence, int32_t sequence)
{
    return (int64_t)sequence == (int64_t)last_sequence + 1 || (sequence == 0 && last_sequence == INT32_MAX);
}

static int32_t first_sequence_of(const struct remembered_batch *batch)
{
    return sequence_before(batch->last_sequence, batch->offset_delta);
}

/* Index 0 is the oldest batch. */
static const struct remembered_batch *batch_at(const struct producer *producer, unsigned index)
{
    unsigned oldest = producer->batch_next + PRODUCER_STATE_BATCHES - producer->batch_count;

    return &producer->batches[(oldest + index) % PRODUCER_STATE_BATCHES];
}

static const struct remembered_batch *newest_batch(const struct producer *producer)
{
    return producer->batch_count == 0 ? NULL : batch_at(producer, producer->batch_count - 1u);
}

static struct remembered_batch remembered_batch_of(const struct record_batch_info *batch)
{
    return (struct remembered_batch){.last_offset = batch->last_offset,
                                     .timestamp_ms = batch->max_timestamp_ms,
                                     .last_sequence = last_sequence_of(batch),
                                     .offset_delta = batch->last_offset_delta};
}

static void remember(struct producer *producer, const struct remembered_batch *batch)
{
    producer->batches[producer->batch_next] = *batch;
    producer->batch_next = (uint8_t)((producer->batch_next + 1) % PRODUCER_STATE_BATCHES);
    if (producer->batch_count < PRODUCER_STATE_BATCHES)
        producer->batch_count++;
}

/* Inserts a batch from before the newest, in the order of offsets. The ring drops the oldest of six. */
static void remember_earlier(struct producer *producer, const struct remembered_batch *batch)
{
    const struct producer before = *producer;
    unsigned place = 0;

    while (place < before.batch_count && batch_at(&before, place)->last_offset < batch->last_offset)
        place++;
    if (place == before.batch_count || batch_at(&before, place)->last_offset == batch->last_offset)
        return;
    producer->batch_count = 0;
    producer->batch_next = 0;
    for (unsigned i = 0; i < before.batch_count; i++) {
        if (i == place)
            remember(producer, batch);
        remember(producer, batch_at(&before, i));
    }
}

/* ---- check ---- */

static bool batch_is_transactional(const struct record_batch_info *batch)
{
    return (batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0;
}

/* Allocates the memory that the update of this producer will need. */
static enum pst_status prepare_producer(struct producer_state *state, const struct producer *producer,
                                        bool opens_txn)
{
    if (opens_txn && state->spare_txn == NULL) {
        state->spare_txn = calloc(1, sizeof *state->spare_txn);
        if (state->spare_txn == NULL)
            return PST_NOMEM;
    }
    if (producer != NULL)
        return PST_OK;
    if (state->count - state->key_count >= PRODUCER_STATE_COUNT_MAX)
        evict_one(state);
    if (state->spare == NULL)
        state->spare = calloc(1, sizeof *state->spare);
    if (state->spare == NULL)
        return PST_NOMEM;
    return grow_table(state);
}

static const struct remembered_batch *find_duplicate(const struct producer *producer,
                                                     const struct record_batch_info *batch)
{
    int32_t last_sequence = last_sequence_of(batch);

    if (producer->epoch != batch->producer_epoch || batch->base_sequence == NO_SEQUENCE)
        return NULL;
    for (unsigned i = 0; i < producer->batch_count; i++) {
        const struct remembered_batch *known = &producer->batches[i];

        if (known->last_sequence == last_sequence && first_sequence_of(known) == batch->base_sequence)
            return known;
    }
    return NULL;
}

/* After its window, a key may stand for a new job. */
static bool is_key_free_again(const struct producer *producer, const struct record_batch_info *batch)
{
    return producer_id_is_key(producer->id) && producer->txn == NULL && !batch_is_transactional(batch) &&
           is_later_by(batch->max_timestamp_ms, producer, IDEMPOTENCY_WINDOW_MS);
}

static bool sequence_fits(const struct producer *producer, const struct record_batch_info *batch)
{
    const struct remembered_batch *newest = newest_batch(producer);

    if (producer->epoch != batch->producer_epoch)
        return batch->base_sequence == 0;
    return sequence_follows(newest == NULL ? NO_SEQUENCE : newest->last_sequence, batch->base_sequence);
}

static struct awaited_batch *find_awaited(const struct producer_state *state, int64_t producer_id)
{
    if (producer_id_is_key(producer_id))
        return NULL;
    for (size_t i = 0; i < state->awaited_count; i++)
        if (state->awaited[i].producer_id == producer_id)
            return &state->awaited[i];
    return NULL;
}

static void forget_awaited(struct producer_state *state, struct awaited_batch *awaited)
{
    state->awaited_count--;
    memmove(awaited, awaited + 1,
            (size_t)(state->awaited + state->awaited_count - awaited) * sizeof *awaited);
}

static void widen_awaited_range(struct awaited_range *range, const struct record_batch_info *batch)
{
    if (!range->exists)
        *range = (struct awaited_range){true, batch->base_sequence, batch->producer_id, batch->producer_id};
    range->sequence = (int32_t)min_i64(range->sequence, batch->base_sequence);
    range->first_id = min_i64(range->first_id, batch->producer_id);
    range->last_id = max_i64(range->last_id, batch->producer_id);
}

void producer_state_await(struct producer_state *state, const struct record_batch_info *batch)
{
    struct awaited_batch *awaited = find_awaited(state, batch->producer_id);

    /* A key has only one batch, and the sequence check detects the missing batch of a known producer. */
    if (producer_id_is_key(batch->producer_id) || find_producer(state, batch->producer_id) != NULL)
        return;
    if (awaited != NULL && awaited->epoch == batch->producer_epoch &&
        awaited->sequence <= batch->base_sequence)
        return;
    if (awaited != NULL)
        forget_awaited(state, awaited);
    else if (state->awaited_count == PRODUCER_STATE_AWAITED_MAX)
        forget_awaited(state, state->awaited);
    if (ARRAY_RESERVE(state->awaited, state->awaited_capacity, state->awaited_count + 1))
        state->awaited[state->awaited_count++] =
            (struct awaited_batch){batch->producer_id, batch->base_sequence, batch->producer_epoch};
    else
        widen_awaited_range(&state->unlisted, batch);
}

/* An unknown producer may begin with any sequence, unless an earlier batch is known to be missing. */
static bool may_begin(const struct producer_state *state, const struct record_batch_info *batch,
                      int16_t txn_version)
{
    const struct awaited_batch *awaited = find_awaited(state, batch->producer_id);

    if (batch_is_transactional(batch) && txn_version >= 2)
        return batch->base_sequence == 0;
    if (state->unlisted.exists && batch->producer_id >= state->unlisted.first_id &&
        batch->producer_id <= state->unlisted.last_id && batch->base_sequence > state->unlisted.sequence)
        return false;
    return awaited == NULL || awaited->epoch != batch->producer_epoch ||
           batch->base_sequence <= awaited->sequence;
}

static bool has_txn_in_doubt(const struct producer *producer)
{
    return producer != NULL && producer->txn != NULL && producer->txn->is_in_doubt;
}

static enum log_txn_state txn_of(const struct producer *producer, int16_t epoch)
{
    if (has_txn_in_doubt(producer) && epoch >= producer->epoch)
        return LOG_TXN_IN_DOUBT;
    if (producer == NULL || epoch > producer->epoch)
        return LOG_TXN_NONE;
    if (epoch < producer->epoch)
        return LOG_TXN_FENCED;
    return producer->txn == NULL ? LOG_TXN_NONE : LOG_TXN_OPEN;
}

enum log_txn_state producer_state_txn(const struct producer_state *state, int64_t producer_id, int16_t epoch)
{
    return txn_of(find_producer(state, producer_id), epoch);
}

uint32_t producer_state_guard(const struct producer_state *state, int64_t producer_id)
{
    const struct producer *producer = find_producer(state, producer_id);

    return producer == NULL ? 1 : producer->markers + 1;
}

void producer_state_inherit_guards(struct producer_state *state, const struct producer_state *before)
{
    LIST_FOR_EACH (link, &state->producers) {
        struct producer *producer = CONTAINER_OF(link, struct producer, link);

        producer->markers = producer_state_guard(before, producer->id) - 1;
        if (producer->txn != NULL)
            producer->txn->is_in_doubt = has_txn_in_doubt(find_producer(before, producer->id));
    }
}

enum producer_verdict producer_state_check(struct producer_state *state,
                                           const struct record_batch_info *batch, enum append_origin origin,
                                           bool txn_verified, int16_t txn_version,
                                           struct producer_duplicate *ret_duplicate)
{
    const struct producer *producer = find_producer(state, batch->producer_id);
    const struct remembered_batch *known;
    bool txn_open = producer != NULL && producer->txn != NULL;

    if (txn_open && producer->txn->is_in_doubt && origin != APPEND_FROM_LEADER)
        return PRODUCER_TXN_IN_DOUBT;
    if (producer != NULL && origin == APPEND_FROM_CLIENT) {
        if (is_key_free_again(producer, batch))
            return PRODUCER_OK;
        known = find_duplicate(producer, batch);
        if (known != NULL) {
            *ret_duplicate =
                (struct producer_duplicate){.base_offset = known->last_offset - known->offset_delta,
                                            .last_offset = known->last_offset,
                                            .timestamp_ms = known->timestamp_ms};
            return PRODUCER_DUPLICATE;
        }
    }
    if (producer != NULL && origin != APPEND_FROM_LEADER && batch->producer_epoch < producer->epoch)
        return PRODUCER_INVALID_EPOCH;
    if (origin == APPEND_FROM_CLIENT && batch_is_transactional(batch) && !txn_verified &&
        txn_of(producer, batch->producer_epoch) != LOG_TXN_OPEN)
        return PRODUCER_INVALID_TXN_STATE;
    if (producer != NULL && origin != APPEND_FROM_LEADER) {
        if (origin == APPEND_FROM_CLIENT && !sequence_fits(producer, batch))
            return PRODUCER_OUT_OF_ORDER_SEQUENCE;
        if (txn_open && !batch_is_transactional(batch))
            return PRODUCER_INVALID_TXN_STATE;
        /* A coordinator ends a transaction before it raises the epoch, so the marker is lost. */
        if (txn_open && batch->producer_epoch > producer->epoch) {
            producer->txn->is_in_doubt = true;
            return PRODUCER_TXN_IN_DOUBT;
        }
    }
    if (producer == NULL && origin == APPEND_FROM_CLIENT && !may_begin(state, batch, txn_version))
        return PRODUCER_OUT_OF_ORDER_SEQUENCE;
    if (prepare_producer(state, producer, batch_is_transactional(batch) && !txn_open) != PST_OK)
        return PRODUCER_NOMEM;
    return PRODUCER_OK;
}

/* When every transaction end bumps the epoch (KIP-890), a marker with the records' epoch is a late one
 * from an earlier transaction. If no transaction is open, it is a harmless duplicate. */
static bool marker_epoch_fits(const struct producer *producer, int16_t epoch, int16_t version)
{
    if (version < 2 || epoch != producer->epoch)
        return epoch >= producer->epoch;
    return producer->txn == NULL || epoch == INT16_MAX;
}

enum producer_verdict producer_state_check_marker(struct producer_state *state,
                                                  const struct record_batch_info *batch,
                                                  const struct txn_marker *marker, enum append_origin origin)
{
    const struct producer *producer = find_producer(state, batch->producer_id);

    if (producer != NULL && origin != APPEND_FROM_LEADER) {
        if (!marker_epoch_fits(producer, batch->producer_epoch, marker->version))
            return PRODUCER_INVALID_EPOCH;
        if (marker->coordinator_epoch < producer->coordinator_epoch)
            return PRODUCER_COORDINATOR_FENCED;
        if (marker->commit && has_txn_in_doubt(producer))
            return PRODUCER_TXN_IN_DOUBT;
    }
    return prepare_producer(state, producer, false) == PST_OK ? PRODUCER_OK : PRODUCER_NOMEM;
}

/* ---- update ---- */

/* Returns the producer, created from the spare if it is unknown, and marks it as the most recent. */
static struct producer *touch(struct producer_state *state, int64_t producer_id)
{
    struct producer *producer = find_producer(state, producer_id);

    if (producer == NULL) {
        struct awaited_batch *awaited = find_awaited(state, producer_id);

        if (awaited != NULL)
            forget_awaited(state, awaited);
        if (state->unlisted.first_id == producer_id && state->unlisted.last_id == producer_id)
            state->unlisted.exists = false;
        producer = state->spare;
        state->spare = NULL;
        *producer = (struct producer){.id = producer_id, .epoch = -1, .coordinator_epoch = -1};
        list_init(&producer->key_link);
        put_in_bucket(state, producer);
        state->count++;
        state->key_count += producer_id_is_key(producer_id);
    } else {
        unlink_producer(state, producer);
    }
    list_push_back(&state->producers, &producer->link);
    if (producer_id_is_key(producer_id))
        list_push_back(&state->keys, &producer->key_link);
    return producer;
}

static void set_epoch(struct producer *producer, int16_t epoch)
{
    if (producer->epoch == epoch)
        return;
    producer->epoch = epoch;
    producer->batch_count = 0;
    producer->batch_next = 0;
}

static void open_txn(struct producer_state *state, struct producer *producer, int64_t first_offset)
{
    struct list *earlier = state->txns.previous;
    struct log_txn *txn = state->spare_txn;

    state->spare_txn = NULL;
    *txn = (struct log_txn){.producer_id = producer->id, .first_offset = first_offset, .last_offset = -1};
    /* Appends arrive in offset order; only a snapshot lists producers in another order. */
    while (earlier != &state->txns &&
           CONTAINER_OF(earlier, struct log_txn, link)->first_offset > first_offset)
        earlier = earlier->previous;
    list_insert_after(earlier, &txn->link);
    producer->txn = txn;
}

enum pst_status producer_state_update(struct producer_state *state, const struct record_batch_info *batch)
{
    struct remembered_batch remembered = remembered_batch_of(batch);
    struct producer *producer = find_producer(state, batch->producer_id);
    bool opens_txn = batch_is_transactional(batch) && (producer == NULL || producer->txn == NULL);
    bool is_key = producer_id_is_key(batch->producer_id);
    enum pst_status status = prepare_producer(state, producer, opens_txn);

    if (status != PST_OK)
        return PST_NOMEM;
    producer = touch(state, batch->producer_id);
    set_epoch(producer, batch->producer_epoch);
    if (is_key)
        producer->batch_count = producer->batch_next = 0;
    remember(producer, &remembered);
    producer->last_timestamp_ms = batch->max_timestamp_ms;
    if (opens_txn)
        open_txn(state, producer, batch->base_offset);
    if (is_key)
        forget_old_keys(state, batch->max_timestamp_ms);
    return PST_OK;
}

bool producer_state_lacks_earlier(const struct producer_state *state)
{
    bool lacks = false;

    LIST_FOR_EACH (link, &state->producers) {
        const struct producer *producer = CONTAINER_OF(link, const struct producer, link);
        const struct remembered_batch *newest = newest_batch(producer);

        if (producer_id_is_key(producer->id))
            continue;
        if (producer->batch_count > 1)
            return false;
        if (newest != NULL && newest->last_sequence != NO_SEQUENCE && first_sequence_of(newest) != 0)
            lacks = true;
    }
    return lacks;
}

void producer_state_add_earlier(struct producer_state *state, const struct record_batch_info *batch)
{
    struct producer *producer = find_producer(state, batch->producer_id);
    struct remembered_batch remembered;

    if (producer == NULL || producer_id_is_key(producer->id) || producer->epoch != batch->producer_epoch ||
        batch->base_sequence < 0 || (batch->attributes & RECORD_BATCH_CONTROL) != 0)
        return;
    remembered = remembered_batch_of(batch);
    remember_earlier(producer, &remembered);
}

/* Returns the first offset of the earliest open transaction of any other producer, or -1. */
static int64_t first_open_of_others(const struct producer_state *state, int64_t producer_id)
{
    LIST_FOR_EACH (link, &state->txns) {
        const struct log_txn *txn = CONTAINER_OF(link, const struct log_txn, link);

        if (txn->last_offset < 0 && txn->producer_id != producer_id)
            return txn->first_offset;
    }
    return -1;
}

enum pst_status producer_state_update_marker(struct producer_state *state,
                                             const struct record_batch_info *batch,
                                             const struct txn_marker *marker, struct aborted_txn *ret_aborted,
                                             bool *ret_is_aborted)
{
    struct producer *producer = find_producer(state, batch->producer_id);

    *ret_is_aborted = false;
    if (prepare_producer(state, producer, false) != PST_OK)
        return PST_NOMEM;
    producer = touch(state, batch->producer_id);
    set_epoch(producer, batch->producer_epoch);
    producer->coordinator_epoch = marker->coordinator_epoch;
    producer->markers = (producer->markers + 1) % (UINT32_MAX - 1);
    producer->last_timestamp_ms = batch->max_timestamp_ms;
    if (producer->txn == NULL)
        return PST_OK;
    if (!marker->commit) {
        int64_t next_open = first_open_of_others(state, producer->id);

        *ret_aborted =
            (struct aborted_txn){.producer_id = producer->id,
                                 .first_offset = producer->txn->first_offset,
                                 .last_offset = batch->last_offset,
                                 .last_stable_offset = next_open < 0 ? batch->last_offset + 1 : next_open};
        *ret_is_aborted = true;
    }
    producer->txn->last_offset = batch->last_offset;
    list_push_back(&state->ended, &producer->txn->ended_link);
    producer->txn = NULL;
    return PST_OK;
}

enum pst_status producer_state_replay(struct producer_state *state, const struct record_batch_info *batch,
                                      const uint8_t *bytes, struct aborted_txn *ret_aborted,
                                      bool *ret_is_aborted)
{
    struct txn_marker marker;

    *ret_is_aborted = false;
    if (batch_resets_producers(batch, bytes))
        producer_state_reset(state);
    if (batch->producer_id < 0)
        return PST_OK;
    if ((batch->attributes & RECORD_BATCH_CONTROL) == 0)
        return producer_state_update(state, batch);
    if (!txn_marker_read(bytes, batch->size_bytes, &marker))
        return PST_OK;
    return producer_state_update_marker(state, batch, &marker, ret_aborted, ret_is_aborted);
}

/* ---- transactions ---- */

int64_t producer_state_first_unstable(const struct producer_state *state)
{
    if (list_is_empty(&state->txns))
        return -1;
    return CONTAINER_OF(state->txns.next, struct log_txn, link)->first_offset;
}

void producer_state_settle(struct producer_state *state, int64_t high_watermark)
{
    while (!list_is_empty(&state->ended)) {
        struct log_txn *txn = CONTAINER_OF(state->ended.next, struct log_txn, ended_link);

        if (txn->last_offset >= high_watermark)
            return;
        list_remove(&txn->ended_link);
        list_remove(&txn->link);
        free(txn);
    }
}

enum pst_status producer_state_open_txns(struct producer_state *state, int64_t now_ms,
                                         struct log_open_txn **ret, size_t *ret_count)
{
    struct log_open_txn *all = NULL;
    size_t count = 0, capacity = 0;

    LIST_FOR_EACH (link, &state->txns) {
        struct log_txn *txn = CONTAINER_OF(link, struct log_txn, link);
        const struct producer *producer = find_producer(state, txn->producer_id);

        if (producer == NULL || producer->txn != txn)
            continue;
        if (!ARRAY_RESERVE(all, capacity, count + 1)) {
            free(all);
            return PST_NOMEM;
        }
        if (txn->listed_ms == 0)
            txn->listed_ms = now_ms;
        all[count++] = (struct log_open_txn){.producer_id = producer->id,
                                             .first_offset = txn->first_offset,
                                             .age_ms = now_ms - txn->listed_ms,
                                             .coordinator_epoch = producer->coordinator_epoch,
                                             .guard = producer_state_guard(state, producer->id),
                                             .producer_epoch = producer->epoch,
                                             .is_in_doubt = txn->is_in_doubt};
    }
    *ret = all;
    *ret_count = count;
    return PST_OK;
}

bool producer_state_doubt(struct producer_state *state, const struct log_open_txn *txn, bool is_in_doubt)
{
    const struct producer *producer = find_producer(state, txn->producer_id);

    if (producer == NULL || producer->txn == NULL || producer->txn->first_offset != txn->first_offset)
        return false;
    producer->txn->is_in_doubt = is_in_doubt;
    return true;
}

/* ---- expiry ---- */

static bool producer_is_expired(const struct producer_state *state, const struct producer *producer,
                                int64_t now_ms)
{
    if (producer_id_is_key(producer->id))
        return producer->txn == NULL && is_later_by(now_ms, producer, IDEMPOTENCY_KEPT_MS);
    if (producer->id >= PRODUCER_IDS_PERMANENT ||
        (producer->id >= PRODUCER_IDS_LASTING && producer->last_timestamp_ms > now_ms - PRODUCER_LASTING_MS))
        return false;
    return producer->txn == NULL && producer->last_timestamp_ms <= now_ms &&
           producer->last_timestamp_ms <= now_ms - state->expiration_ms;
}

bool producer_state_expire(struct producer_state *state, int64_t now_ms, unsigned step_max)
{
    struct list *at = state->expire_at == NULL ? state->producers.next : state->expire_at;

    for (unsigned step = 0; step < step_max && at != &state->producers; step++) {
        struct producer *producer = CONTAINER_OF(at, struct producer, link);

        at = at->next;
        if (producer_is_expired(state, producer, now_ms))
            forget(state, producer);
    }
    state->expire_at = at == &state->producers ? NULL : at;
    return state->expire_at != NULL;
}

bool producer_state_has_keys(const struct producer_state *state, int64_t now_ms)
{
    if (state->key_count == 0)
        return false;
    LIST_FOR_EACH (link, &state->producers) {
        const struct producer *producer = CONTAINER_OF(link, const struct producer, link);

        if (producer_id_is_key(producer->id) && !is_later_by(now_ms, producer, IDEMPOTENCY_WINDOW_MS))
            return true;
    }
    return false;
}

enum pst_status producer_state_list(const struct producer_state *state, struct log_producer **ret,
                                    unsigned *ret_count)
{
    struct log_producer *all;
    unsigned count = 0;

    *ret = NULL;
    *ret_count = 0;
    if (state->count == state->key_count)
        return PST_OK;
    all = calloc(state->count - state->key_count, sizeof *all);
    if (all == NULL)
        return PST_NOMEM;
    LIST_FOR_EACH (link, &state->producers) {
        const struct producer *producer = CONTAINER_OF(link, const struct producer, link);
        const struct remembered_batch *newest = newest_batch(producer);

        if (producer_id_is_key(producer->id))
            continue;
        all[count++] = (struct log_producer){
            .producer_id = producer->id,
            .producer_epoch = producer->epoch,
            .last_sequence = newest == NULL ? NO_SEQUENCE : newest->last_sequence,
            .last_offset = newest == NULL ? -1 : newest->last_offset,
            .last_timestamp_ms = producer->last_timestamp_ms,
            .coordinator_epoch = producer->coordinator_epoch,
            .txn_first_offset = producer->txn == NULL ? -1 : producer->txn->first_offset,
        };
    }
    *ret = all;
    *ret_count = count;
    return PST_OK;
}

/* ---- snapshot bytes ---- */

struct snapshot_header {
    be16_t version; /* 1 */
    be32_t crc;     /* CRC-32C of everything after this field */
    be32_t count;
};
static_assert(sizeof(struct snapshot_header) == 10, "on-disk format");

struct snapshot_entry {
    be64_t producer_id;
    be16_t epoch;
    be32_t last_sequence;
    be64_t last_offset;
    be32_t offset_delta;
    be64_t timestamp;
    be32_t coordinator_epoch;
    be64_t txn_first_offset; /* -1: no open transaction */
};
static_assert(sizeof(struct snapshot_entry) == 46, "on-disk format");

/* These follow the entries, up to the end of the file. Kafka includes them in the CRC and reads no further
 * than its entries. */
struct snapshot_earlier_batch {
    be64_t producer_id;
    be32_t last_sequence;
    be64_t last_offset;
    be32_t offset_delta;
    be64_t timestamp;
};
static_assert(sizeof(struct snapshot_earlier_batch) == 32, "on-disk format");

#define SNAPSHOT_VERSION  1
#define SNAPSHOT_CRC_FROM offsetof(struct snapshot_header, count)

static void snapshot_entry_write(const struct producer *producer, struct snapshot_entry *to)
{
    static const struct remembered_batch none = {
        .last_offset = -1, .timestamp_ms = 0, .last_sequence = NO_SEQUENCE, .offset_delta = 0};
    const struct remembered_batch *newest = newest_batch(producer);

    if (newest == NULL)
        newest = &none;
    store_be64(&to->producer_id, (uint64_t)producer->id);
    store_be16(&to->epoch, (uint16_t)producer->epoch);
    store_be32(&to->last_sequence, (uint32_t)newest->last_sequence);
    store_be64(&to->last_offset, (uint64_t)newest->last_offset);
    store_be32(&to->offset_delta, (uint32_t)newest->offset_delta);
    store_be64(&to->timestamp, (uint64_t)producer->last_timestamp_ms);
    store_be32(&to->coordinator_epoch, (uint32_t)producer->coordinator_epoch);
    store_be64(&to->txn_first_offset,
               producer->txn == NULL ? UINT64_MAX : (uint64_t)producer->txn->first_offset);
}

/* Returns the position after the producer's batches. */
static struct snapshot_earlier_batch *earlier_batches_write(const struct producer *producer,
                                                            struct snapshot_earlier_batch *to)
{
    for (unsigned i = 0; i + 1 < producer->batch_count; i++, to++) {
        const struct remembered_batch *batch = batch_at(producer, i);

        store_be64(&to->producer_id, (uint64_t)producer->id);
        store_be32(&to->last_sequence, (uint32_t)batch->last_sequence);
        store_be64(&to->last_offset, (uint64_t)batch->last_offset);
        store_be32(&to->offset_delta, (uint32_t)batch->offset_delta);
        store_be64(&to->timestamp, (uint64_t)batch->timestamp_ms);
    }
    return to;
}

static size_t snapshot_size_bytes(const struct producer_state *state)
{
    size_t size_bytes = sizeof(struct snapshot_header) + state->count * sizeof(struct snapshot_entry);

    LIST_FOR_EACH (link, &state->producers) {
        const struct producer *producer = CONTAINER_OF(link, const struct producer, link);

        if (producer->batch_count > 1)
            size_bytes += (producer->batch_count - 1u) * sizeof(struct snapshot_earlier_batch);
    }
    return size_bytes;
}

enum pst_status producer_snapshot_encode(const struct producer_state *state, struct buf *out)
{
    size_t size_bytes = snapshot_size_bytes(state);
    uint8_t *at = buf_reserve(out, size_bytes);
    struct snapshot_header *header = (struct snapshot_header *)at;
    struct snapshot_earlier_batch *earlier;
    struct snapshot_entry *entry;

    if (at == NULL)
        return out->status;
    store_be16(&header->version, SNAPSHOT_VERSION);
    store_be32(&header->count, state->count);
    entry = (struct snapshot_entry *)(header + 1);
    earlier = (struct snapshot_earlier_batch *)(entry + state->count);
    LIST_FOR_EACH (link, &state->producers) {
        const struct producer *producer = CONTAINER_OF(link, const struct producer, link);

        snapshot_entry_write(producer, entry++);
        earlier = earlier_batches_write(producer, earlier);
    }
    store_be32(&header->crc, crc32c(0, at + SNAPSHOT_CRC_FROM, size_bytes - SNAPSHOT_CRC_FROM));
    out->length += size_bytes;
    return PST_OK;
}

static bool stored_batch_is_valid(const struct remembered_batch *batch)
{
    return batch->last_offset >= -1 && batch->offset_delta >= 0 && batch->last_sequence >= NO_SEQUENCE &&
           (batch->last_offset < 0 || batch->offset_delta <= batch->last_offset);
}

static enum pst_status entry_load(struct producer_state *state, const struct snapshot_entry *from,
                                  int64_t now_ms)
{
    struct remembered_batch batch = {
        .last_offset = (int64_t)load_be64(&from->last_offset),
        .timestamp_ms = (int64_t)load_be64(&from->timestamp),
        .last_sequence = (int32_t)load_be32(&from->last_sequence),
        .offset_delta = (int32_t)load_be32(&from->offset_delta),
    };
    int64_t producer_id = (int64_t)load_be64(&from->producer_id);
    int64_t txn_first_offset = (int64_t)load_be64(&from->txn_first_offset);
    struct producer *producer;

    if (producer_id < 0 || txn_first_offset < -1 || !stored_batch_is_valid(&batch) ||
        find_producer(state, producer_id) != NULL)
        return PST_CORRUPT;
    if (prepare_producer(state, NULL, txn_first_offset >= 0) != PST_OK)
        return PST_NOMEM;
    producer = touch(state, producer_id);
    producer->epoch = (int16_t)load_be16(&from->epoch);
    producer->coordinator_epoch = (int32_t)load_be32(&from->coordinator_epoch);
    producer->last_timestamp_ms = batch.timestamp_ms;
    if (batch.last_offset >= 0)
        remember(producer, &batch);
    if (txn_first_offset >= 0)
        open_txn(state, producer, txn_first_offset);
    else if (producer_is_expired(state, producer, now_ms))
        forget(state, producer);
    return PST_OK;
}

static enum pst_status earlier_batches_load(struct producer_state *state, struct str bytes)
{
    const struct snapshot_earlier_batch *from = (const struct snapshot_earlier_batch *)bytes.at;

    if (bytes.length % sizeof *from != 0)
        return PST_CORRUPT;
    for (size_t left = bytes.length / sizeof *from; left > 0; left--, from++) {
        struct producer *producer = find_producer(state, (int64_t)load_be64(&from->producer_id));
        struct remembered_batch batch = {
            .last_offset = (int64_t)load_be64(&from->last_offset),
            .timestamp_ms = (int64_t)load_be64(&from->timestamp),
            .last_sequence = (int32_t)load_be32(&from->last_sequence),
            .offset_delta = (int32_t)load_be32(&from->offset_delta),
        };

        if (batch.last_offset < 0 || !stored_batch_is_valid(&batch))
            return PST_CORRUPT;
        if (producer != NULL) /* otherwise it has expired */
            remember_earlier(producer, &batch);
    }
    return PST_OK;
}

enum pst_status producer_snapshot_decode(struct producer_state *state, struct str bytes, int64_t now_ms)
{
    const struct snapshot_header *header = (const struct snapshot_header *)bytes.at;
    const struct snapshot_entry *entries;
    enum pst_status status = PST_OK;
    uint64_t entries_end;
    uint32_t count;

    producer_state_clear(state);
    if (bytes.length < sizeof *header)
        return PST_CORRUPT;
    if (load_be16(&header->version) != SNAPSHOT_VERSION)
        return PST_UNSUPPORTED;
    count = load_be32(&header->count);
    entries_end = sizeof *header + (uint64_t)count * sizeof *entries;
    if (crc32c(0, bytes.at + SNAPSHOT_CRC_FROM, bytes.length - SNAPSHOT_CRC_FROM) !=
            load_be32(&header->crc) ||
        bytes.length < entries_end)
        return PST_CORRUPT;
    entries = (const struct snapshot_entry *)(header + 1);
    for (uint32_t i = 0; i < count && status == PST_OK; i++)
        status = entry_load(state, &entries[i], now_ms);
    if (status == PST_OK)
        status =
            earlier_batches_load(state, str_of_bytes(bytes.at + entries_end, bytes.length - entries_end));
    if (status != PST_OK)
        producer_state_clear(state);
    return status;
}
