/* Writes each replica's entry in a manifest. An entry gives up records only if they have expired, if a peer
 * has published them, or if the manifest that has them is kept (rule 6 of README.md). The first matching row
 * applies.
 *
 *   The log ...                                               and its entry has
 *   cannot be read, and has an earlier entry                  that entry
 *   cannot be read, and has none                              no records, but a claim on every segment
 *   was captured, or is unchanged                             its copy and the catalog's segments
 *   has no new copy, and a peer has published as much         the catalog's segments
 *   has no new copy, and is behind its entry or has diverged  the earlier entry
 *   has no new copy, and the segments end before the old one  the earlier copy and the catalog's segments
 *   has no new copy otherwise                                 the catalog's segments
 *   is no longer here, and no peer has published as much      the earlier entry
 *
 *   The leader ...                                            and so it keeps
 *   lacks records of its own earlier entry                    its own last manifest
 *   lacks records that a peer published in an earlier epoch   that peer's manifest
 *   had copied a file that the operator has since given up    its own last manifest */
#include "broker/services/backup/backup_round.h"

#include "broker/core/log/files/segment_gap.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/batch_reader.h"
#include "broker/services/backup/copy_parts.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* ---- losses ---- */

/* Whether the offset lies in a gap that a lost end has left in the local log. */
static bool is_in_marked_gap(struct partition *partition, int64_t offset)
{
    struct batch_reader reader = BATCH_READER(.partition = partition, .view = VIEW_END, .may_block = true,
                                              .reads_headers = true, .offset = offset);
    struct log_offsets offsets;
    bool is_in_gap;

    if (!partition_offsets(partition, &offsets) || offset < offsets.local_start ||
        offsets.end - offset < LOG_GAP_MIN_OFFSETS)
        return false;
    is_in_gap = batch_reader_open(&reader, 1) == PST_OK && batch_reader_next(&reader) == PST_OK &&
                log_is_gap_marker(&reader.batch) && reader.batch.base_offset > offset;
    batch_reader_free(&reader);
    return is_in_gap;
}

/* A log may have been truncated since the entry was saved, and may have grown past its old end again. It
 * still has the entry's records if it has the entry's last epoch up to the entry's end. A log that has just
 * gone offline cannot be compared, and counts as having them. */
static bool continues_entry(struct partition *partition, const struct manifest_log *entry)
{
    int64_t end = manifest_log_saved_end(entry), epoch_end;
    struct log_offsets offsets;
    int32_t last_epoch, epoch;

    if (end <= entry->start_offset || !partition_offsets(partition, &offsets) || end <= offsets.start)
        return true;
    last_epoch = entry->has_copy && entry->copy.end_offset == end
                     ? entry->copy.last_epoch
                     : entry->objects[entry->object_count - 1].last_epoch;
    if (end > offsets.end || is_in_marked_gap(partition, end - 1))
        return false;
    return last_epoch < 0 || !partition_epoch_end(partition, last_epoch, -1, &epoch, &epoch_end) ||
           (epoch == last_epoch && epoch_end >= end);
}

/* When the operator accepts damage, the segment's file is renamed and replaced by one with fewer records.
 * Returns whether the copy was made from such a file, and so may have records that the log now lacks. */
static bool was_source_given_up(struct partition *partition, const struct copy_list *copy)
{
    bool is_found = false;
    struct log_hold hold;

    if (!partition_hold_log(partition, &hold))
        return false;
    for (size_t i = 0; i < copy->part_count && !is_found; i++) {
        char *path = segment_file_path(hold.path, copy->parts[i].object.base_offset, DAMAGED_FILE_SUFFIX);
        struct stat file;

        is_found = path != NULL && stat(path, &file) == 0 && file.st_ino == copy->parts[i].inode;
        free(path);
    }
    partition_release_log(partition, &hold);
    return is_found;
}

static void keep_manifest(struct backup_round *round, const struct partition *partition,
                          const struct manifest_log *entry, struct run_id id)
{
    if (id.run == 0)
        return;
    round->lacks_memory |= !publisher_keep_loss(&round->writer->publisher, id);
    LOG_WARN("backup.copy.kept",
             "topic=%s partition=%d end_offset=%" PRId64
             " reason=\"the bucket may have records that the log lacks\" help=\"they stay there until you "
             "run penstock bucket forget for %s\"",
             partition->topic, partition->index, manifest_log_saved_end(entry), run_id_text(id).text);
}

/* After the loss of a disk or an unclean election, a leader may lack records that it or a peer has published.
 * Its next entry would replace them, so the manifest that has them is kept. */
static void keep_what_leader_lacks(struct backup_round *round, struct round_log *log,
                                   const struct manifest_log *entry)
{
    struct backup_writer *writer = round->writer;
    const struct peer_manifest *peer;
    const struct manifest_log *best = peer_manifests_best(&writer->peers, entry, false, &peer);

    if (log->earlier != NULL && !continues_entry(log->partition, log->earlier)) {
        keep_manifest(round, log->partition, log->earlier, writer->publisher.last.name.id);
        log->earlier = NULL;
    }
    if (log->earlier != NULL && log->earlier->compared_epoch == entry->compared_epoch)
        return;
    /* A deposed leader may not know it yet. The records of its successor have a later epoch, and are
     * no loss. */
    if (best != NULL && manifest_log_saved_epoch(best) < entry->compared_epoch &&
        !continues_entry(log->partition, best))
        keep_manifest(round, log->partition, best, peer->manifest.name.id);
}

/* ---- entries that stay ---- */

static void enter_objects(struct backup_round *round, struct manifest_log *entry,
                          const struct tier_object *objects, size_t count, int64_t up_to)
{
    for (size_t i = 0; i < count && objects[i].next_offset <= up_to; i++)
        round->lacks_memory |= !manifest_log_add_object(entry, &objects[i]);
}

/* Takes the earlier copy, and the earlier objects up to this offset. */
static void carry_entry(struct backup_round *round, struct manifest_log *entry,
                        const struct manifest_log *earlier, int64_t objects_end)
{
    entry->start_offset = earlier->start_offset;
    entry->needed_from = earlier->needed_from;
    entry->end_offset = max_i64(entry->end_offset, earlier->end_offset);
    enter_objects(round, entry, earlier->objects, earlier->object_count, objects_end);
    if (!earlier->has_copy || !round->manifest.header.has_backup)
        return;
    entry->leader_epoch = earlier->leader_epoch;
    round->lacks_memory |= !manifest_log_set_copy(entry, &earlier->copy);
}

static bool has_peer_taken_over(const struct backup_round *round, const struct manifest_log *earlier)
{
    bool needs_copy = earlier->has_copy && round->manifest.header.has_backup;
    const struct peer_manifest *peer;
    const struct manifest_log *best = peer_manifests_best(&round->writer->peers, earlier, needs_copy, &peer);

    if (!needs_copy && earlier->object_count == 0)
        return true;
    /* Two brokers may have equal copies. If each gave up its own for the other's, none would be left. */
    if (best == NULL || needs_copy)
        return best != NULL && manifest_log_outranks(best, earlier) &&
               best->leader_epoch > earlier->leader_epoch;
    return !manifest_log_outranks(earlier, best) ||
           manifest_log_saved_end(best) >= manifest_log_saved_end(earlier);
}

/* A carried entry may be from the time when the log was compacted or not tiered, and then claims
 * no segments. */
static void enter_catalog(struct backup_round *round, struct round_log *log, struct manifest_log *entry)
{
    if (!log->catalog.is_discarded)
        entry->needed_from = min_i64(entry->needed_from, entry->start_offset);
    enter_objects(round, entry, log->catalog.objects, log->catalog.count, INT64_MAX);
    log->names_catalog = true;
}

static void enter_without_new_copy(struct backup_round *round, struct round_log *log,
                                   struct manifest_log *entry)
{
    const struct manifest_log *earlier = log->earlier;
    const struct catalog_view *catalog = &log->catalog;

    if (earlier != NULL && !has_peer_taken_over(round, earlier)) {
        /* A restarted replica does not know its high watermark yet, and a follower may be catching up. */
        if (manifest_log_saved_end(earlier) > entry->end_offset ||
            !continues_entry(log->partition, earlier)) {
            carry_entry(round, entry, earlier, INT64_MAX);
            return;
        }
        if (earlier->has_copy && round->manifest.header.has_backup &&
            earlier->copy.end_offset > max_i64(entry->start_offset, catalog->uploaded_end - 1))
            carry_entry(round, entry, earlier,
                        catalog->count == 0 ? INT64_MAX : catalog->objects[0].next_offset - 1);
    }
    enter_catalog(round, log, entry);
}

/* ---- new copies ---- */

static const struct copy_list *previous_copy_of(struct backup_round *round, const struct round_log *log,
                                                const struct manifest_log *entry)
{
    static const struct copy_list none;
    struct backup_writer *writer = round->writer;
    const struct copy_list *own =
        manifest_log_latest_parts(bucket_manifest_find(&writer->attempt, &entry->topic_id, entry->partition));
    const struct peer_manifest *peer;
    const struct manifest_log *best = peer_manifests_best(&writer->peers, entry, true, &peer);

    if (own == NULL)
        own = manifest_log_latest_parts(log->earlier);
    if (own != NULL)
        return own;
    return best != NULL && publisher_add_source(&writer->publisher, &peer->base) ? &best->copy : &none;
}

/* A large round may publish in steps, with some logs unfinished. Such a manifest must not replace one that
 * restores more, unless the previous run was too short for a whole round and this one may be so too. */
static bool may_postpone_logs(const struct publisher *publisher)
{
    if (publisher_lacks_replaced_copies(publisher))
        return false;
    return !publisher->last.is_one_moment ||
           (publisher->follows_unfinished_run && publisher->last.name.id.run != publisher->run);
}

static enum pst_status copy_round_log(struct backup_round *round, struct round_log *log,
                                      struct manifest_log *entry)
{
    struct backup_writer *writer = round->writer;
    struct partition *partition = log->partition;
    struct copy_upload upload = {.packer = &round->packer,
                                 .previous = previous_copy_of(round, log, entry),
                                 .capture = &log->capture,
                                 .node_id = round->settings->node_id,
                                 .allowed_bytes = may_postpone_logs(&writer->publisher)
                                                      ? writer->step_bytes - round->packed_bytes
                                                      : INT64_MAX};
    enum pst_status status = copy_upload_parts(&upload);

    round->packed_bytes += upload.packed_bytes;
    if (status == PST_OK && upload.is_partial) {
        log->plan = PLAN_UNFINISHED;
        writer->has_postponed = true;
        round->lacks_memory |= !manifest_log_set_pending(entry, &upload.list);
        copy_list_free(&upload.list);
        return PST_OK;
    }
    if (status == PST_OK && log->earlier != NULL &&
        (upload.previous != &log->earlier->copy || upload.current_count < upload.previous->part_count) &&
        was_source_given_up(partition, &log->earlier->copy))
        keep_manifest(round, partition, log->earlier, writer->publisher.last.name.id);
    if (status == PST_OK || round->packer.status != PST_OK) /* the next attempt uses what has arrived */
        round->lacks_memory |= !manifest_log_set_copy(entry, &upload.list);
    else if (!partition->deleted)
        snprintf(writer->problem, sizeof writer->problem,
                 "cannot read %s-%d at offset %" PRId64
                 ": %s; the bucket keeps the last good copy; run penstock status for the state of the repair",
                 partition->topic, partition->index, upload.failed_offset, pst_status_text(status));
    round->lacks_memory |= status == PST_NOMEM;
    copy_list_free(&upload.list);
    return status;
}

static void enter_with_copy(struct backup_round *round, struct round_log *log, struct manifest_log *entry)
{
    entry->start_offset = entry->copy.start_offset;
    entry->end_offset = max_i64(entry->end_offset, entry->copy.end_offset);
    entry->copy.time_ms = min_i64(round->manifest.name.time_ms, log->duty.led_ms);
    entry->leader_epoch = (int32_t)max_i64(log->duty.led_epoch, entry->copy.last_epoch);
    entry->is_final =
        round->is_final && log->duty.is_last_leader && !quorum_may_be_stale(round->settings->metadata);
    entry->local_bytes = log->summary.size_bytes;
    entry->copied_from = log->copied_from;
    enter_catalog(round, log, entry);
}

static void enter_usable_log(struct backup_round *round, struct round_log *log, struct manifest_log *entry)
{
    const struct bucket_manifest *last = &round->writer->publisher.last;

    entry->start_offset = log->summary.offsets.start;
    entry->end_offset = log->summary.offsets.high_watermark;
    entry->needed_from = log->catalog.is_discarded ? entry->end_offset : entry->start_offset;
    if (log->plan == PLAN_UNCHANGED)
        round->lacks_memory |= !manifest_log_set_copy(entry, &log->earlier->copy);
    if (partition_is_led(log->partition) || log->plan == PLAN_CAPTURED) {
        entry->compared_epoch =
            log->plan == PLAN_CAPTURED ? log->duty.led_epoch : partition_leader_epoch(log->partition);
        keep_what_leader_lacks(round, log, entry);
    }
    if (log->plan == PLAN_CAPTURED && copy_round_log(round, log, entry) != PST_OK)
        log->plan = PLAN_OBJECTS;
    if (entry->has_copy)
        enter_with_copy(round, log, entry);
    else
        enter_without_new_copy(round, log, entry);
    ASSERT(log->earlier != NULL || round->lacks_memory || last->name.id.run == 0 ||
           bucket_manifest_find(last, &entry->topic_id, entry->partition) == NULL ||
           run_ids_has(&round->writer->publisher.kept, last->name.id)); /* rule 6 */
}

/* A restarted broker of a cluster publishes before it leads again. That manifest must still name the parts of
 * an unfinished copy, or the broker would upload them again. */
static void carry_pending_parts(struct backup_round *round, const struct round_log *log,
                                struct manifest_log *entry)
{
    const struct peer_manifest *peer;

    if (log->earlier == NULL || log->earlier->pending.part_count == 0 || entry->pending.part_count > 0 ||
        log->plan == PLAN_CAPTURED || !round->manifest.header.has_backup)
        return;
    if (log->duty.is_responsible || peer_manifests_best(&round->writer->peers, entry, true, &peer) == NULL)
        round->lacks_memory |= !manifest_log_set_pending(entry, &log->earlier->pending);
}

static void enter_round_log(struct backup_round *round, struct round_log *log)
{
    struct backup_writer *writer = round->writer;
    struct manifest_log *entry =
        bucket_manifest_add_log(&round->manifest, &log->partition->topic_id, log->partition->index);

    if (entry == NULL)
        round->lacks_memory = true;
    else if (log->plan != PLAN_UNUSABLE)
        enter_usable_log(round, log, entry);
    else if (log->earlier != NULL)
        carry_entry(round, entry, log->earlier, INT64_MAX);
    else
        entry->end_offset = MANIFEST_UNKNOWN_END; /* it may need any object */
    if (entry != NULL)
        carry_pending_parts(round, log, entry);
    writer->unfinished += log->plan == PLAN_UNFINISHED;
    round->manifest.is_one_moment &= log->plan == PLAN_CAPTURED || log->plan == PLAN_UNCHANGED;
    if (!log->duty.is_responsible || log->partition->deleted)
        return;
    writer->gaps += log->catalog.has_gap;
    /* The repair of a short log reports its own failures, and another round follows it unless the broker
     * stops. */
    if (log->plan == PLAN_UNUSABLE && (!log->is_short || round->is_final))
        snprintf(writer->problem, sizeof writer->problem,
                 "a partition's log cannot be read; check the broker's log directories");
    else if (log->catalog.has_gap)
        snprintf(writer->problem, sizeof writer->problem,
                 "the store has lost records that are not on this disk either; run penstock bucket verify");
}

/* A replica has moved to another broker, or its directory is offline. Its entry stays until a peer has
 * published the records. */
static void carry_absent_logs(struct backup_round *round)
{
    const struct bucket_manifest *last = &round->writer->publisher.last;
    struct bucket_manifest *manifest = &round->manifest;
    size_t sorted_count = manifest->log_count;

    for (size_t i = 0; i < last->log_count; i++) {
        const struct bucket_manifest sorted = {.logs = manifest->logs, .log_count = sorted_count};
        const struct manifest_log *earlier = &last->logs[i];
        struct manifest_log *entry;

        if (!bucket_manifest_has_topic(manifest, &earlier->topic_id) ||
            bucket_manifest_find(&sorted, &earlier->topic_id, earlier->partition) != NULL ||
            has_peer_taken_over(round, earlier))
            continue;
        manifest->is_one_moment = false;
        entry = bucket_manifest_add_log(manifest, &earlier->topic_id, earlier->partition);
        if (entry == NULL)
            round->lacks_memory = true;
        else
            carry_entry(round, entry, earlier, INT64_MAX);
    }
}

enum pst_status backup_enter_logs(struct backup_round *round)
{
    enum pst_status status;

    backup_await_disks(round, PLAN_CAPTURED); /* after a power cut, no log may be shorter than its backup */
    if (round->settings->logs != NULL) /* a start asks the bucket only about logs that end below these */
        log_manager_hasten_recovery_points(round->settings->logs);
    round->writer->problem[0] = '\0';
    round->writer->unfinished = round->writer->gaps = 0;
    round->writer->has_postponed = false;
    for (size_t i = 0; i < round->count && round->packer.status == PST_OK && !round->lacks_memory; i++)
        enter_round_log(round, &round->logs[i]);
    status = packer_finish(&round->packer, &round->manifest);
    bucket_manifest_sort(&round->manifest);
    if (status == PST_OK)
        carry_absent_logs(round);
    bucket_manifest_sort(&round->manifest);
    return round->lacks_memory ? PST_NOMEM : status;
}
