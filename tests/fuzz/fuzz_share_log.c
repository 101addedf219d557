/* Loads arbitrary __share_group_state records into a shard. Each accepted state must load into a share
 * partition, and must be unchanged after a round of snapshots and a restart. */
#include "broker/core/share/spans/in_flight.h"
#include "broker/core/share/state_kind.h"
#include "broker/core/share/state_table.h"
#include "common/bug.h"
#include "tests/fuzz/shard_records.h"

static uint64_t digest_of_state(const struct stored_state *state)
{
    static const struct delivery_rules rules = {.delivery_count_limit = 5, .max_record_locks = 100};
    struct in_flight flight = {.rules = &rules};
    uint64_t digest =
        str_hash(state->key) + (uint64_t)state->start_offset * 3 + (uint64_t)state->state_epoch * 5;

    in_flight_load(&flight, state->start_offset < 0 ? 0 : state->start_offset, state->batches.at,
                   state->batches.count, SHARE_OFFSET_MAX);
    for (const struct span *span = flight.spans.head; span != NULL; span = span->next) {
        BUG_ON(span->first > span->last ||
               (span->next == NULL ? flight.end : span->next->first) != span->last + 1);
        digest = digest * 31 + (uint64_t)span->last + span->state + (uint64_t)span->delivery_count * 7;
    }
    in_flight_free(&flight);
    for (int32_t i = 0; i < state->unaccepted.count; i++) {
        BUG_ON(state->unaccepted.bounds[i] < 0);
        digest = digest * 31 + (uint64_t)state->unaccepted.bounds[i];
    }
    return digest;
}

static uint64_t digest_of_states(const struct shard *shard)
{
    uint64_t digest = 0;
    size_t cursor = 0;
    void *state;

    while (hashmap_next(state_table_of(shard)->states, &cursor, NULL, &state))
        digest += digest_of_state(state);
    return digest;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    struct group_fixture fixture;

    group_fixture_init_kind(&fixture, &share_shard_kind, NULL);
    if (replay_records(&fixture, &reader)) {
        uint64_t digest = digest_of_states(fixture.shard);

        group_fixture_wait(&fixture, fixture.options.share_state_topic_prune_interval_ms);
        group_fixture_restart(&fixture);
        BUG_ON(digest_of_states(fixture.shard) != digest);
    }
    group_fixture_free(&fixture);
    return 0;
}
