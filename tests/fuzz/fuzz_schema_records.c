/* The input is the topic _schemas: a line for each record, with a tab before the value. An earlier state must
 * not change, the indexes must agree, and a version that is written again must be read as the same. */
#include "broker/services/schemas/schema_identity.h"
#include "broker/services/schemas/schema_records.h"
#include "broker/services/schemas/schema_replay.h"
#include "common/bug.h"
#include "common/json/json_scan.h"
#include "protocol/record_stream.h"
#include "tests/fuzz/fuzz.h"

#define RECORDS_MAX 64

static void replay(struct schema_state *state, const struct record *record)
{
    struct arena *arena = arena_new(INT32_MAX);
    const char *problem;
    enum pst_status status = schema_replay(state, record, arena, &problem);

    BUG_ON(status != PST_OK && (status != PST_INVALID || problem == NULL));
    arena_free(arena);
}

static bool count_versions(void *sum, void *value)
{
    const struct version_list *list = value;

    BUG_ON(list->count == 0);
    for (size_t i = 0; i < list->count; i++)
        *(size_t *)sum += list->at[i]->size_bytes + list->at[i]->is_deleted;
    return true;
}

static bool count_referring_versions(void *count, void *value)
{
    const struct version_list *list = value;

    for (size_t i = 0; i < list->count; i++)
        *(size_t *)count += list->at[i]->reference_count > 0;
    return true;
}

static size_t checked_sum(const struct schema_state *state)
{
    size_t sums[SCHEMA_INDEXES] = {0}, referring = 0, indexed = 0;

    for (unsigned i = 0; i < SCHEMA_INDEXES; i++) {
        persistent_map_each(&state->lists[i], count_versions, &sums[i]);
        BUG_ON(sums[i] != sums[0] && i != SCHEMAS_WITH_REFERENCES);
    }
    persistent_map_each(&state->lists[SCHEMAS_BY_SUBJECT], count_referring_versions, &referring);
    persistent_map_each(&state->lists[SCHEMAS_WITH_REFERENCES], count_referring_versions, &indexed);
    BUG_ON(indexed != referring);
    return sums[0];
}

static void write_again(const struct schema_version *version)
{
    struct schema_state *state = schema_state_new(NULL);
    struct schema_records records;
    struct record_stream stream;
    struct record record;
    struct str batch;

    schema_records_init(&records, 0);
    schema_records_put_version(&records, version, false);
    schema_records_remove_version(&records, version);
    BUG_ON(records.status != PST_OK || record_batch_builder_finish(records.builder, &batch) != PST_OK);
    record_stream_open_keys(&stream, batch.at, batch.length);
    while (record_stream_next(&stream, &record) == PST_OK) {
        replay(state, &record);
        BUG_ON(record.offset == 0 && schemas_with_id(state, version->id)->count != 1);
    }
    BUG_ON(state->size_bytes != 0);
    record_stream_close(&stream);
    schema_records_free(&records);
    schema_state_release(state);
}

static void check_identity(const struct schema_state *state, struct schema_version *version)
{
    const struct schema_version other = {.kind = version->kind};
    struct arena *arena = arena_new(INT32_MAX);
    struct parsed_contract once, twice;

    BUG_ON(schema_is_alike(state, &(struct schema_identity){.sent = &other}, version, SAME_IDENTITY));
    BUG_ON(schema_find_twin(state, version) == NULL);
    for (enum contract_part part = 0; part < CONTRACT_PARTS; part++) {
        BUG_ON(!schema_contract_parse(part, version->contract[part], 1, arena, &once));
        BUG_ON(!schema_contract_parse(part, json_checked(once.normal), 1, arena, &twice));
        BUG_ON(!str_equal(once.normal, twice.normal));
    }
    arena_free(arena);
}

static bool check_id(void *arg, void *value)
{
    const struct schema_state *state = arg;
    const struct version_list *list = value;

    for (size_t i = 0; i < list->count; i++) {
        BUG_ON(list->at[i]->id > state->last_id || !str_equal(list->at[i]->text, list->at[0]->text));
        check_identity(state, list->at[i]);
        write_again(list->at[i]);
    }
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct schema_state *earlier = schema_state_new(NULL);
    struct schema_state *state = schema_state_new(earlier);
    struct str rest = str_of_bytes(data, size);
    struct record record = {0};
    size_t earlier_sum = 0;

    for (; record.offset < RECORDS_MAX && str_next_part(&rest, '\n', &record.value); record.offset++) {
        str_next_part(&record.value, '\t', &record.key);
        replay(state, &record);
        BUG_ON(checked_sum(earlier) != earlier_sum || state->last_id < earlier->last_id);
        if (record.offset % 3 != 1)
            continue;
        schema_state_release(earlier);
        earlier = state;
        earlier_sum = checked_sum(earlier);
        state = schema_state_new(earlier);
    }
    persistent_map_each(&state->lists[SCHEMAS_BY_ID], check_id, state);
    schema_state_release(earlier);
    schema_state_release(state);
    return 0;
}
