#include "tests/sim/broker/stored_jobs.h"

#include "broker/core/share/state_table.h"
#include "broker/services/relay/progress.h"
#include "common/bug.h"
#include "protocol/ops/scheduled/headers.h"
#include "tests/sim/broker/stored_logs.h"

#include "msg/share_snapshot_log.h"
#include "msg/share_update_log.h"

/* The stored state of one offset. All zeros mean that it was never delivered. */
struct offset_state {
    int8_t state; /* enum record_state */
    int16_t count;
    int64_t due_ms, lock_owner;
};

/* The two types of records have batches with the same fields. */
#define APPLY_STATES(value, offset, to)                                                                      \
    for (int32_t i = 0; i < (value).state_batches_count; i++) {                                              \
        if ((value).state_batches[i].first_offset <= (offset) &&                                             \
            (offset) <= (value).state_batches[i].last_offset)                                                \
            (to) = (struct offset_state){                                                                    \
                (value).state_batches[i].delivery_state, (value).state_batches[i].delivery_count,            \
                (value).state_batches[i].due_ms, (value).state_batches[i].lock_owner};                       \
    }

static void replay_state(const struct stored_record *stored, int64_t offset, struct offset_state *state)
{
    struct share_snapshot_value snapshot;
    struct share_update_value update;
    int64_t start = -1;

    if (stored_decode(stored, SHARE_SNAPSHOT_RECORD, NULL, NULL, &share_snapshot_value_schema, &snapshot)) {
        *state = (struct offset_state){0};
        start = snapshot.start_offset;
        APPLY_STATES(snapshot, offset, *state)
    } else if (stored_decode(stored, SHARE_UPDATE_RECORD, NULL, NULL, &share_update_value_schema, &update)) {
        start = update.start_offset;
        APPLY_STATES(update, offset, *state)
    }
    if (offset < start || state->state == RECORD_ACKNOWLEDGED || state->state == RECORD_ARCHIVED)
        *state = (struct offset_state){.state = RECORD_ARCHIVED};
}

static void note_state(struct stored_job *job, int64_t offset)
{
    const struct stored_log *log = stored_log_of("__share_group_state");
    struct offset_state all = {0}, kept = {0};

    FOR_EACH_STORED (stored, log) {
        replay_state(stored, offset, &all);
        if (!stored->is_taken)
            kept = all;
    }
    job->is_state_taken |= kept.state != all.state || kept.count != all.count || kept.due_ms != all.due_ms ||
                           kept.lock_owner != all.lock_owner;
    job->is_finished |= kept.state == RECORD_ARCHIVED;
    if (kept.lock_owner != 0)
        job->lock_owner = kept.lock_owner;
}

/* The result lasts until the next call. Returns NULL unless the record announces a batch for the queue. */
static const struct relay_progress *announcement_in(const struct stored_record *stored)
{
    static int64_t offsets[PROGRESS_OFFSETS_MAX];
    static struct relay_progress progress;

    progress = (struct relay_progress){.offsets = offsets};
    return relay_progress_decode(stored->batch_bytes, &stored->batch, &progress) == PST_OK &&
                   progress.count > 0 && !progress.confirms_moves
               ? &progress
               : NULL;
}

static void note_announcement(const struct stored_log *log, const struct stored_record *announcement,
                              bool is_in_doubt, struct stored_job *jobs, unsigned count)
{
    const struct relay_progress *progress = announcement_in(announcement);

    FOR_EACH_STORED (stored, log) {
        unsigned id = stored_id(stored);

        for (uint32_t i = 0; id < count && i < progress->count; i++) {
            if (progress->offsets[i] != stored->record.offset)
                continue;
            jobs[id].is_announced |= !announcement->is_taken;
            jobs[id].is_announcement_taken |= announcement->is_taken;
            jobs[id].is_arrival_in_doubt |= is_in_doubt;
        }
    }
}

/* The relay sends its last announced batch again. The queue recognizes only a producer's latest batches. */
static void read_delay_topic(struct stored_job *jobs, unsigned count)
{
    const struct stored_log *log = stored_log_of("mail.later");
    const struct stored_record *last_kept = NULL;

    FOR_EACH_STORED (stored, log) {
        unsigned id = stored_id(stored);
        bool announces = announcement_in(stored) != NULL;

        if (id < count && str_is_null(stored_header(stored, HEADER_MOVED_FROM)))
            jobs[id].is_original_taken |= stored->is_taken;
        if (announces)
            note_announcement(log, stored, false, jobs, count);
        if (announces && stored->is_taken && last_kept != NULL)
            note_announcement(log, last_kept, true, jobs, count);
        if (stored_is_control(stored) && !stored->is_taken)
            last_kept = announces ? stored : NULL;
    }
}

void stored_jobs_read(struct stored_job *ret, unsigned count)
{
    const struct stored_log *queue = stored_log_of("mail"), *dead = stored_log_of("mail.dead");

    memset(ret, 0, count * sizeof *ret);
    read_delay_topic(ret, count);
    FOR_EACH_STORED (stored, queue) {
        unsigned id = stored_id(stored);

        if (id >= count)
            continue;
        ret[id].has_taken_copy |= stored->is_taken;
        ret[id].has_kept_copy |= !stored->is_taken;
        if (!stored->is_taken)
            note_state(&ret[id], stored->record.offset);
    }
    FOR_EACH_STORED (stored, dead) {
        unsigned id = stored_id(stored);

        if (id >= count)
            continue;
        ret[id].has_taken_dead_letter |= stored->is_taken;
        ret[id].has_kept_dead_letter |= !stored->is_taken;
    }
}
