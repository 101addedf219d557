/* Limits a group's commits to what the copies have. After a forced promotion, new records get the offsets
 * that a copy lacks, so neither an offset nor its metadata may speak of those. */
#include "broker/core/metadata/metadata.h"
#include "broker/core/request/peer_calls.h"
#include "broker/services/mirror/groups_internal.h"
#include "broker/services/mirror/partition_rows.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "protocol/api.h"
#include "protocol/mirror_state.h"

#include "msg/describe_log_dirs.h"

#define METADATA_WAIT_US 1500000  /* for one batch; an idle source can need a second to confirm its ends */
#define ROUND_WAIT_US    10000000 /* for all batches, so that the offsets stay recent */
#define METADATA_POLL_US 100000

static void take_copy_positions(struct group_round *round, int64_t asked_us,
                                const struct describe_log_dirs_response *response)
{
    for (int32_t i = 0; i < response->mirror_partitions_count; i++) {
        const struct describe_log_dirs_response_mirror_partition *row = &response->mirror_partitions[i];
        struct round_copy *copy = hashmap_get(round->copies, row->topic);

        if (copy != NULL && metadata_has_partition(round->image, row->topic, row->partition_index))
            copy->positions[row->partition_index] = (struct copy_ends){
                .is_copying = row->state == MIRROR_PARTITION_COPYING && row->high_watermark >= 0,
                .high_watermark = row->high_watermark,
                .source_high_watermark = row->source_high_watermark,
                .source_asked_us =
                    row->source_age_ms < 0 ? -1 : asked_us - min_i64(row->source_age_ms, INT32_MAX) * 1000};
    }
}

/* A partition whose leader does not respond keeps `is_copying` false, so its offsets wait. */
static void ask_copy_positions(struct group_round *round, struct arena *arena)
{
    int64_t asked_us = clock_monotonic_us(&real_clock);
    const struct api_env *api = round->mirror->api;
    const struct describe_log_dirs_request request = {.wants_mirror = true, .only_mirror_partitions = true};
    unsigned count = metadata_is_standalone(api->metadata) ? 0 : metadata_broker_count(round->image);
    struct describe_log_dirs_response *responses = arena_array(arena, count, sizeof *responses);
    struct peer_calls calls = {
        .api = api, .at = arena_array(arena, count, sizeof *calls.at), .timeout_ms = PEER_CALL_MS};
    struct describe_log_dirs_response own = {0};

    if (responses == NULL || calls.at == NULL || !mirror_list_partition_rows(round->mirror, arena, &own)) {
        group_round_fail(round, "out of memory");
        return;
    }
    take_copy_positions(round, asked_us, &own);
    for (unsigned i = 0; i < count; i++) {
        const struct metadata_broker *broker = metadata_broker_at(round->image, i);

        if (broker->id != api->node_id && !broker->fenced)
            calls.at[calls.count++] = (struct peer_call){.broker_id = broker->id,
                                                         .api_key = API_DESCRIBE_LOG_DIRS,
                                                         .version = MIRROR_DESCRIBE_VERSION,
                                                         .request = &request,
                                                         .response = &responses[i]};
    }
    if (calls.count > 0)
        peer_calls_run(&calls, arena);
    for (size_t i = 0; i < calls.count; i++)
        if (calls.at[i].status == PST_OK)
            take_copy_positions(round, asked_us, calls.at[i].response);
}

void find_copy_positions(struct group_round *round)
{
    struct arena *arena = arena_new(GROUPS_ARENA_BYTES);

    if (arena == NULL)
        group_round_fail(round, "out of memory");
    else
        ask_copy_positions(round, arena);
    arena_free(arena);
}

/* Some consumers list finished records in the metadata, counted from the offset. Those can be any records
 * that the source had when the commit was read. */
static bool has_described_records(struct copied_offset *offset, const struct copy_ends *position)
{
    struct offset_history *history = &offset->history;
    uint32_t crc = crc32c(crc32c(0, &offset->source, sizeof offset->source), offset->metadata.at,
                          offset->metadata.length);

    if (history->commit_read_us == 0 || history->commit_crc != crc) {
        history->commit_crc = crc;
        history->commit_read_us = clock_monotonic_us(&real_clock);
        history->described_end = INT64_MAX;
    }
    if (position->source_asked_us >= history->commit_read_us)
        history->described_end = min_i64(history->described_end, position->source_high_watermark);
    return position->high_watermark >= history->described_end;
}

static void limit_copied_offset(const struct group_round *round, struct copied_offset *offset)
{
    const struct round_copy *copy = hashmap_get(round->copies, offset->topic);
    const struct copy_ends *position;

    offset->wanted = -1;
    offset->is_behind = true;
    offset->metadata_waits = false;
    if (offset->source < 0 || !metadata_has_partition(round->image, offset->topic, offset->history.partition))
        return;
    position = &copy->positions[offset->history.partition];
    if (!position->is_copying)
        return;
    offset->wanted = min_i64(offset->source, position->high_watermark);
    /* A group may commit an offset beyond the end of the source's log, which the copy never reaches. */
    offset->is_behind = offset->wanted < offset->source && offset->wanted < position->source_high_watermark;
    offset->metadata_waits = offset->metadata.length > 0 && !has_described_records(offset, position);
}

/* Returns whether the metadata of a commit has to wait. */
static bool limit_batch_offsets(const struct group_round *round, struct copied_group *groups, size_t count)
{
    bool waits = false;

    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < groups[i].count; k++) {
            limit_copied_offset(round, &groups[i].offsets[k]);
            waits |= groups[i].offsets[k].metadata_waits;
        }
    }
    return waits;
}

/* A running group has a new commit in each round, whose metadata would never be copied without the wait. */
void limit_copied_offsets(struct group_round *round, struct copied_group *groups, size_t count)
{
    int64_t limit_us = min_i64(round->waited_us + METADATA_WAIT_US, ROUND_WAIT_US);

    while (limit_batch_offsets(round, groups, count) && !round->has_waited_in_vain) {
        int64_t began_us = clock_monotonic_us(&real_clock);

        round->has_waited_in_vain = round->waited_us >= limit_us;
        if (round->has_waited_in_vain || completion_wait_for(round->stopped, METADATA_POLL_US))
            return;
        find_copy_positions(round);
        round->waited_us += clock_monotonic_us(&real_clock) - began_us;
    }
}
