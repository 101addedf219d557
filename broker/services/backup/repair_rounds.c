#include "broker/services/backup/repair_rounds.h"

const struct bucket_manifest *repair_rounds_choose(struct repair_rounds *rounds, const struct uuid *topic_id,
                                                   int32_t partition, struct store_error *error)
{
    const struct bucket_manifest *chosen = rounds->checked;

    for (size_t i = 0; i < BUCKET_NOTE_RUNS; i++) {
        const struct listed_manifest *round =
            manifest_index_round_up_to(rounds->index, rounds->note->sent[i]);
        const struct manifest_log *best = bucket_manifest_find(chosen, topic_id, partition), *entry;
        int64_t best_ms = best != NULL && best->has_copy ? best->copy.time_ms : rounds->note->checked.time_ms;
        enum pst_status status = PST_OK;

        if (round == NULL || round->name.time_ms <= best_ms ||
            run_id_equal(round->name.id, rounds->checked->name.id))
            continue;
        if (rounds->sent[i].name.id.run == 0)
            status = manifest_index_get(rounds->index, round->name.id, &rounds->sent[i], error);
        if (status != PST_OK)
            bucket_manifest_free(&rounds->sent[i]);
        if (status != PST_OK && status != PST_NOT_FOUND && status != PST_CORRUPT && status != PST_UNSUPPORTED)
            return NULL;
        entry = bucket_manifest_find(&rounds->sent[i], topic_id, partition);
        if (status == PST_OK && best == NULL && chosen->name.id.run == 0)
            chosen = &rounds->sent[i];
        if (entry != NULL && (!entry->has_copy || entry->copy.time_ms > best_ms) &&
            (best == NULL || manifest_log_saved_end(entry) > manifest_log_saved_end(best)))
            chosen = &rounds->sent[i];
    }
    return chosen;
}

void repair_rounds_free(struct repair_rounds *rounds)
{
    for (size_t i = 0; i < BUCKET_NOTE_RUNS; i++)
        bucket_manifest_free(&rounds->sent[i]);
}
