/* Turns an input into records of a coordinator's topic. The parts alternate between key and value, and an
 * empty value is a tombstone. */
#ifndef PENSTOCK_TESTS_FUZZ_SHARD_RECORDS_H
#define PENSTOCK_TESTS_FUZZ_SHARD_RECORDS_H

#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/group_fixture.h"

/* Loads the records into the shard. Returns false on a corrupt record, which ends the loading of a
 * partition. */
static inline bool replay_records(struct group_fixture *fixture, struct wire_reader *reader)
{
    struct record_batch_info batch = {0};
    struct record record = {0};

    while (fuzz_next_part(reader, &record.key)) {
        if (!fuzz_next_part(reader, &record.value) || record.value.length == 0)
            record.value = str_null();
        if (shard_replay(fixture->shard, &batch, &record) != PST_OK)
            return false;
    }
    shard_loaded(fixture->shard);
    group_fixture_wait(fixture, 0);
    return true;
}

#endif
