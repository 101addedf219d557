#include "broker/tools/backup/latest_records.h"

#include "common/arena.h"
#include "common/hashmap.h"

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

bool latest_records_visit(const struct partition_history *history, const struct decided_txns *decided,
                          enum pst_status (*visit)(void *arg, struct str key, struct str value), void *arg)
{
    struct hashmap *latest = hashmap_new();
    struct store_error error;
    enum pst_status status;
    size_t cursor = 0;
    struct str key;
    void *found;

    if (latest == NULL)
        return bucket_lacks_memory(history->bucket);
    status = history_read_records(history, decided, replace_latest_value, latest, &error);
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
