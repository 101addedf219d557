#include "tests/sim/model_log.h"

#include "common/bug.h"

static uint64_t continue_history(uint64_t before, int32_t epoch, uint32_t value)
{
    uint64_t mixed = before ^ ((uint64_t)(uint32_t)epoch << 32 | value);

    mixed = (mixed ^ mixed >> 31) * 0x9e3779b97f4a7c15u;
    return (mixed ^ mixed >> 29) | 1; /* never 0 */
}

void model_log_begin(struct model_log *log)
{
    epoch_cache_free(log->epochs);
    log->epochs = epoch_cache_new();
    BUG_ON(log->epochs == NULL);
    log->start_offset = log->end_offset = log->synced_offset = log->syncing_end = 0;
}

void model_log_free(struct model_log *log)
{
    epoch_cache_free(log->epochs);
    log->epochs = NULL;
}

void model_log_copy(struct model_log *to, const struct model_log *from)
{
    struct epoch_cache *epochs;
    bool changed;

    model_log_begin(to);
    epochs = to->epochs;
    *to = *from;
    to->epochs = epochs;
    for (unsigned i = 0; i < epoch_cache_count(from->epochs); i++) {
        struct epoch_entry entry = epoch_cache_entry(from->epochs, i);

        BUG_ON(epoch_cache_assign(epochs, entry.epoch, entry.start_offset, &changed) != PST_OK);
    }
}

uint64_t model_log_history(const struct model_log *log, int64_t offset)
{
    return offset == 0 || offset < log->start_offset || offset > log->end_offset
               ? 0
               : log->at[offset - 1].history;
}

static void note_model_epoch(struct model_log *log, int32_t epoch)
{
    bool changed;

    if (epoch > epoch_cache_latest(log->epochs))
        BUG_ON(epoch_cache_assign(log->epochs, epoch, log->end_offset, &changed) != PST_OK);
}

static void append_record(struct model_log *log, const struct model_record *record)
{
    BUG_ON(log->end_offset == MODEL_RECORDS_MAX);
    note_model_epoch(log, record->epoch);
    log->at[log->end_offset++] = *record;
}

void model_log_append(struct model_log *log, int32_t epoch, uint32_t value)
{
    uint64_t before = model_log_history(log, log->end_offset);

    append_record(log, &(struct model_record){epoch, value, continue_history(before, epoch, value)});
}

bool model_log_append_copy(struct model_log *log, const struct model_record *record)
{
    uint64_t before = model_log_history(log, log->end_offset);
    bool fits = (before == 0 && log->end_offset > 0) ||
                record->history == continue_history(before, record->epoch, record->value);

    append_record(log, record);
    return fits;
}

void model_log_become_leader(struct model_log *log, int32_t epoch)
{
    note_model_epoch(log, epoch);
}

struct epoch_end model_log_epoch_end(const struct model_log *log, int32_t epoch)
{
    struct epoch_end end;

    epoch_cache_end(log->epochs, epoch, log->end_offset, &end.epoch, &end.end_offset);
    return end;
}

void model_log_truncate(struct model_log *log, int64_t offset)
{
    if (offset < log->start_offset) {
        model_log_restart(log, offset);
        return;
    }
    if (offset < log->end_offset)
        log->end_offset = offset;
    if (log->synced_offset > log->end_offset)
        log->synced_offset = log->end_offset;
    if (log->syncing_end > log->end_offset)
        log->syncing_end = log->end_offset;
    epoch_cache_truncate_from_end(log->epochs, log->end_offset);
}

void model_log_restart(struct model_log *log, int64_t offset)
{
    model_log_begin(log);
    log->start_offset = log->end_offset = log->synced_offset = offset;
    if (offset > 0)
        log->at[offset - 1].history = 0;
}

void model_log_raise_start(struct model_log *log, int64_t offset)
{
    log->start_offset = offset;
    epoch_cache_truncate_from_start(log->epochs, offset);
}

void model_log_next_round(struct model_log *log)
{
    if (log->synced_offset < log->syncing_end)
        log->synced_offset = log->syncing_end;
    log->syncing_end = log->end_offset;
}

void model_log_recover(struct model_log *log, bool power_lost, struct dice *dice)
{
    int64_t unsynced = log->end_offset - log->synced_offset;

    if (power_lost)
        log->end_offset -= dice_roll(dice, (uint32_t)unsynced + 1); /* the log start is durable */
    model_log_truncate(log, log->end_offset);
    log->synced_offset = log->end_offset;
}
