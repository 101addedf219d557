#include "broker/services/schemas/schema_guard.h"

#include "broker/services/schemas/schema_topic.h"
#include "common/json/json_scan.h"
#include "protocol/record_stream.h"

#define NO_REGISTRY_RECORD                                                                                   \
    "the topic _schemas belongs to the schema registry, and takes only a registry's records"
#define DESTROYS_VERSION                                                                                     \
    "the record would remove or replace a version that the schema registry serves; send changes to the "     \
    "registry's API, or mirror into another topic"

struct batch_guard {
    const struct api_env *api;
    struct arena *arena;
    struct schema_state *state; /* read for the first version; NULL if the topic is unreadable */
    bool has_read;
    bool has_deletion; /* so the state no longer tells which versions are in use */
};

static const struct schema_version *find_version_in_use(struct batch_guard *guard, struct str key)
{
    struct str subject = schema_json_member(key, "subject");
    const struct schema_version *version;
    int32_t number;

    if (!guard->has_read)
        (void)schema_store_read(schema_store_of(guard->api), clock_monotonic_us(guard->api->clock),
                                &guard->state);
    guard->has_read = true;
    if (guard->state == NULL || guard->has_deletion || json_kind(subject) != '"' ||
        !schema_json_number(schema_json_member(key, "version"), &number))
        return NULL;
    arena_clear(guard->arena);
    subject = json_unquote(subject, guard->arena);
    version = str_is_null(subject) ? NULL : schema_state_find(guard->state, subject, number);
    return version == NULL || version->is_deleted ? NULL : version;
}

/* Compaction keeps only the last record of a version. */
static bool repeats_version(struct batch_guard *guard, struct str value, const struct schema_version *version)
{
    struct str text = schema_json_member(value, "schema");
    int32_t id;

    if (json_kind(text) != '"' || !schema_json_number(schema_json_member(value, "id"), &id) ||
        id != version->id)
        return false;
    /* Another registry may print the text in its own way when it deletes a version. */
    return str_equal_text(schema_json_member(value, "deleted"), "true") ||
           str_equal(json_unquote(text, guard->arena), version->text);
}

/* A registry deletes a version softly before it removes it. */
static const char *find_record_problem(struct batch_guard *guard, const struct record *record)
{
    struct str key = record->key.length == 0 ? str_null() : json_checked(record->key);
    struct str value = record->value.length == 0 ? str_null() : json_checked(record->value);
    struct str type = schema_json_member(key, "keytype");
    const struct schema_version *version;

    if (json_kind(type) != '"' || (record->value.length > 0 && json_kind(value) != '{'))
        return NO_REGISTRY_RECORD;
    version = str_equal_text(type, "\"SCHEMA\"") ? find_version_in_use(guard, key) : NULL;
    if (version != NULL && !repeats_version(guard, value, version))
        return DESTROYS_VERSION;
    guard->has_deletion |= str_equal_text(type, "\"DELETE_SUBJECT\"") ||
                           (version != NULL && str_equal_text(schema_json_member(value, "deleted"), "true"));
    return NULL;
}

enum pst_status schema_guard_check(const struct api_env *api, const struct log_append *append,
                                   const char **ret_problem, int32_t *ret_index)
{
    struct batch_guard guard = {api};
    struct record_batch_info batch;
    struct record_stream records;
    struct record record;
    enum pst_status status;

    /* The append refuses a damaged batch, and a base offset is the condition of another node's registry. */
    if (!schema_topic_is_owned(api) ||
        record_batch_read_header(append->bytes, append->size_bytes, &batch) != PST_OK ||
        batch.base_offset > 0 || !record_batch_crc_matches(append->bytes, append->size_bytes))
        return PST_OK;
    guard.arena = arena_new(SCHEMA_BYTES_MAX);
    if (guard.arena == NULL)
        return PST_NOMEM;
    record_stream_open_keys(&records, append->bytes, append->size_bytes);
    records.value_max = SIZE_MAX;
    for (*ret_index = 0; (status = record_stream_next(&records, &record)) == PST_OK; ++*ret_index) {
        *ret_problem = find_record_problem(&guard, &record);
        if (*ret_problem != NULL) {
            status = PST_INVALID;
            break;
        }
    }
    record_stream_close(&records);
    schema_state_release(guard.state);
    arena_free(guard.arena);
    return status == PST_EOF ? PST_OK : status;
}
