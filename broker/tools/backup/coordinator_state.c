#include "broker/tools/backup/coordinator_state.h"

#include "broker/tools/backup/bucket_history.h"
#include "broker/tools/backup/history_records.h"
#include "common/arena.h"
#include "common/hashmap.h"
#include "protocol/decode/internal_records.h"

#include "msg/transaction_log.h"

#include <stdlib.h>

struct latest_value {
    size_t length;
    char bytes[];
};

static enum pst_status replace_latest_value(void *latest, const struct record *record,
                                            struct store_error *error)
{
    struct latest_value *value;

    if (record->key.length < sizeof(int16_t))
        return PST_OK;
    free(hashmap_remove(latest, record->key));
    if (str_is_null(record->value))
        return PST_OK;
    value = malloc(sizeof *value + record->value.length);
    if (value == NULL || hashmap_put(latest, record->key, value) != PST_OK) {
        free(value);
        return manifests_lack_memory(error);
    }
    value->length = record->value.length;
    memcpy(value->bytes, record->value.at, value->length);
    return PST_OK;
}

/* Visits the last value of each key, unless it is a tombstone. Each key has at least its type. */
static bool latest_records_visit(const struct partition_history *history,
                                 enum pst_status (*visit)(void *arg, struct str key, struct str value),
                                 void *arg)
{
    struct hashmap *latest = hashmap_new();
    struct store_error error;
    enum pst_status status;
    size_t cursor = 0;
    struct str key;
    void *found;

    if (latest == NULL)
        return bucket_lacks_memory(history->bucket);
    status = history_read_batches(history, 0, NULL, history_walk_records,
                                  &(struct history_walk){replace_latest_value, latest}, &error);
    while (hashmap_next(latest, &cursor, &key, &found)) {
        const struct latest_value *value = found;

        if (status == PST_OK)
            status = bucket_explain(history->topic->name,
                                    visit(arg, key, str_of_bytes(value->bytes, value->length)), &error);
        free(found);
    }
    hashmap_free(latest);
    return status == PST_OK || bucket_fail(history->bucket, &error);
}

bool latest_record_decode(struct str bytes, const struct message_schema *schema, bool is_key,
                          struct arena *arena, void *ret)
{
    char *copy = arena_alloc(arena, bytes.length + 1);
    struct wire_reader reader;
    int16_t version;

    if (copy == NULL)
        return false;
    reader = wire_reader_of(memcpy(copy, bytes.at, bytes.length), bytes.length);
    version = (int16_t)wire_read_u16(&reader);
    return reader.status == PST_OK &&
           message_decode(schema, is_key ? 0 : version, &reader, arena, ret) == PST_OK;
}

/* ---- transactions ---- */

bool is_transaction_state(const void *arg, const struct bucket_topic *topic)
{
    (void)arg;
    return topic->is_in_metadata && internal_topic_named(str_of(topic->name)) == INTERNAL_TRANSACTIONS;
}

static enum pst_status note_decided_txn(void *arg, struct str key, struct str value)
{
    const struct decided_txns *decided = arg;
    struct transaction_log_value *txn = arena_alloc(decided->scratch, sizeof *txn);

    if (txn == NULL)
        return PST_NOMEM;
    if (load_be16(key.at) != 0)
        return PST_OK;
    if (!latest_record_decode(value, &transaction_log_value_schema, false, decided->scratch, txn))
        return PST_CORRUPT;
    if (txn->transaction_status != LOGGED_PREPARE_COMMIT)
        return PST_OK;
    return hashmap_put(decided->commits, str_of_bytes(&txn->producer_id, sizeof txn->producer_id), txn);
}

bool decided_txns_read(const struct bucket_contents *bucket, struct decided_txns *decided)
{
    decided->commits = hashmap_new();
    decided->scratch = arena_new(INT32_MAX);
    if (decided->commits == NULL || decided->scratch == NULL)
        return bucket_lacks_memory(bucket);
    if (!bucket_is_one_moment(bucket))
        return true;
    if (!bucket_histories_read(bucket, HISTORY_COPIES, is_transaction_state, NULL, &decided->states))
        return false;
    for (size_t i = 0; i < decided->states.count; i++) {
        const struct partition_history *state = &decided->states.at[i];

        if (state->problems.length == 0 && !latest_records_visit(state, note_decided_txn, decided))
            return false;
    }
    return true;
}

void decided_txns_free(struct decided_txns *decided)
{
    bucket_histories_free(&decided->states);
    free(decided->unfinished.at);
    hashmap_free(decided->commits);
    arena_free(decided->scratch);
}
