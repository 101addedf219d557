#include "broker/services/backup/bucket_repairs.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/partition/partition_end.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/replication/partition_repair.h"
#include "broker/services/backup/entry_reader.h"
#include "broker/services/backup/publisher.h"
#include "broker/services/backup/repair_rounds.h"
#include "broker/services/tier/tier.h"
#include "broker/services/tier/tier_catalogs.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"

#include <inttypes.h>
#include <stdlib.h>

#define DAMAGED_SEGMENTS_MAX 1024
#define OUTAGE_TICKS_MAX     30 /* between attempts while the store or the disk is at fault */
#define REFUSAL_TICKS_MAX                                                                                    \
    3600 /* while the bucket cannot help, because each attempt may download a segment                        \
          * \ */
#define RECOVER_ADVICE                                                                                       \
    "stop the broker, and run penstock recover --from with the bucket's URL or a file backup"

#define LOST_END (-1)

struct damaged_segment {
    struct uuid topic_id;
    int32_t index;
    int64_t offset; /* LOST_END for a short log */
    bool is_seen;   /* by the present run */
    int64_t pause_ticks;
    int64_t due_us;
};

/* The attempts of one run. */
struct bucket_supply {
    struct publisher noted; /* only reads the manifests */
    bool is_loaded;
    struct repair_rounds rounds;
    struct entry_reader reader;
    struct log_repair *repair;  /* NULL while a short log is extended */
    struct partition *extended; /* the partition of that log */
    struct store_error error;
    struct disk_pause disk_pause;
    struct completion *stopping;
};

/* ---- downloading. PST_BUSY stands for the store's error. ---- */

static struct log_gap missing_offsets(const struct bucket_supply *supply)
{
    struct partition_end end = {.offset = INT64_MAX};

    if (supply->repair != NULL)
        return log_repair_missing(supply->repair);
    return (struct log_gap){.first = partition_end_of(supply->extended, &end) ? end.offset : INT64_MAX,
                            .end = manifest_log_saved_end(supply->reader.entry)};
}

/* A short log is synced before it is served again, so it has to wait for a saturated disk in any case. */
static enum pst_status append_supplied_batches(struct bucket_supply *supply, uint8_t *bytes,
                                               size_t size_bytes)
{
    enum append_outcome outcome = partition_install(supply->extended, bytes, size_bytes, NULL);
    int64_t now_us = clock_monotonic_us(&real_clock);
    struct log_summary log;

    if (outcome == APPEND_OK && partition_summarize_log(supply->extended, &log)) {
        disk_pause_extend(&supply->disk_pause, now_us,
                          log_dir_pause_us(log.dir, DISK_PRODUCER, (int64_t)size_bytes));
        (void)completion_wait_until(supply->stopping, supply->disk_pause.end_us);
    }
    return append_outcome_status(outcome);
}

static enum pst_status supply_missing_batches(struct entry_reader *reader, uint8_t *bytes, size_t size_bytes)
{
    struct bucket_supply *supply = CONTAINER_OF(reader, struct bucket_supply, reader);
    struct log_gap missing = missing_offsets(supply);
    struct record_batch_info batch;
    enum pst_status status = PST_OK;
    int64_t reached = missing.first;
    size_t from = 0;

    for (size_t at = 0; record_batch_read_header(bytes + at, size_bytes - at, &batch) == PST_OK;) {
        at += batch.size_bytes;
        if (batch.last_offset < missing.first)
            from = at;
        else
            reached = min_i64(batch.last_offset, missing.end - 1) + 1;
    }
    if (reached > missing.first && supply->repair != NULL)
        status = log_repair_add(supply->repair, bytes + from, size_bytes - from);
    else if (reached > missing.first)
        status = append_supplied_batches(supply, bytes, size_bytes);
    return status == PST_CORRUPT || (status == PST_OK && missing_offsets(supply).first < reached)
               ? PST_INVALID
               : status;
}

static struct tier_key key_of_supplied_part(const struct entry_reader *reader, const struct copy_part *part)
{
    return bucket_pack_key(CONTAINER_OF(reader, struct bucket_supply, reader)->noted.index.cluster_id,
                           part->pack);
}

static enum pst_status supply_from_bucket(void *arg, struct log_repair *repair)
{
    struct bucket_supply *supply = arg;
    enum pst_status status;
    struct log_gap gap;

    supply->repair = repair;
    gap = missing_offsets(supply);
    status = entry_read(&supply->reader, gap.first, gap.end);
    return supply->reader.blames_store ? PST_BUSY : status;
}

/* ---- attempts ---- */

/* Sets supply->reader.entry, which is NULL if the manifests lack the partition. Returns false if the store
 * fails. */
static bool find_supplied_entry(struct bucket_supply *supply, const struct partition *partition)
{
    const struct bucket_manifest *round;

    if (!supply->is_loaded && (publisher_load(&supply->noted, &supply->error) != PST_OK ||
                               manifest_index_read(&supply->noted.index, &supply->error) != PST_OK))
        return false;
    supply->is_loaded = true;
    round = repair_rounds_choose(&supply->rounds, &partition->topic_id, partition->index, &supply->error);
    if (round == NULL)
        return false;
    supply->reader.entry = bucket_manifest_find(round, &partition->topic_id, partition->index);
    supply->reader.prefix = tier_partition_prefix(supply->noted.index.cluster_id, str_of(partition->topic),
                                                  &partition->topic_id, partition->index);
    return true;
}

static void report_repaired(struct bucket_repairs *repairs, const struct bucket_supply *supply,
                            const struct partition *partition, struct log_gap gap)
{
    LOG_INFO("backup.repaired",
             "topic=%s partition=%d first_offset=%" PRId64 " end_offset=%" PRId64 " bucket=%s",
             partition->topic, partition->index, gap.first, gap.end, store_url(supply->noted.index.store));
    repairs->has_repaired = true;
}

/* Moves the end of a short log past the records that it need not download, as a new follower does. Those have
 * expired, or belong to a tiered topic, whose objects may not fit on the disk. */
static enum pst_status skip_unneeded_records(struct bucket_supply *supply)
{
    const struct manifest_log *entry = supply->reader.entry;
    const struct tier_object *last =
        entry->object_count == 0 ? NULL : &entry->objects[entry->object_count - 1];
    struct log_summary summary;
    struct log_config config;
    struct tier_tail tail;
    enum pst_status status;
    int64_t end_offset;
    bool needs_tail;

    if (!partition_log_config(supply->extended, &config) ||
        !partition_summarize_log(supply->extended, &summary))
        return PST_OFFLINE;
    end_offset = summary.offsets.end;
    /* An empty log that begins just after the objects may have lost their epochs and producers. */
    needs_tail =
        last != NULL && config.is_tiered && last->next_offset > entry->start_offset &&
        (last->next_offset > end_offset || (last->next_offset == end_offset && summary.size_bytes == 0));
    if (!needs_tail)
        return end_offset < entry->start_offset
                   ? partition_restart(supply->extended, entry->start_offset, NULL)
                   : PST_OK;
    if (entry_read_tail(&supply->reader, last, &tail) != PST_OK)
        return PST_BUSY;
    status = partition_restart(supply->extended, entry->start_offset, &tail);
    tier_tail_free(&tail);
    return status;
}

/* Gives a short log the records that the bucket has beyond its end. Returns PST_EOF once it is
 * served again. */
static enum pst_status extend_from_bucket(struct bucket_repairs *repairs, struct bucket_supply *supply,
                                          struct partition *partition)
{
    enum pst_status status = PST_OK;
    struct partition_end end;

    if (!partition_end_of(partition, &end))
        return PST_EOF;
    if (!find_supplied_entry(supply, partition))
        return PST_BUSY;
    supply->extended = partition;
    supply->stopping = &repairs->stopping;
    supply->repair = NULL;
    if (supply->reader.entry != NULL && manifest_log_saved_end(supply->reader.entry) >= end.offset) {
        partition_note_reached(partition, manifest_log_saved_end(supply->reader.entry));
        status = skip_unneeded_records(supply);
        if (status == PST_OK)
            status = supply_from_bucket(supply, NULL);
        if (status == PST_OK && missing_offsets(supply).first > end.offset)
            report_repaired(repairs, supply, partition,
                            (struct log_gap){.first = end.offset, .end = missing_offsets(supply).first});
    }
    if (status == PST_OK)
        status = partition_settle_end(partition);
    if (status != PST_OK)
        return status;
    /* The survey and the last round have left the log out. */
    if (supply->reader.entry != NULL &&
        !tier_offer_objects(partition, supply->reader.entry->objects, supply->reader.entry->object_count,
                            supply->reader.entry->start_offset))
        return PST_NOMEM;
    repairs->has_repaired = true;
    return PST_EOF;
}

/* Returns PST_EOF once the segment is intact. */
static enum pst_status repair_from_bucket(struct bucket_repairs *repairs, struct bucket_supply *supply,
                                          struct partition *partition, int64_t offset)
{
    const struct repair_source source = {supply_from_bucket, supply, &repairs->stop};
    struct log_gap gap = {0}, before = {.first = -1, .end = -1};
    enum pst_status status;

    if (offset == LOST_END)
        return extend_from_bucket(repairs, supply, partition);
    if (!find_supplied_entry(supply, partition))
        return PST_BUSY;
    if (supply->reader.entry == NULL || manifest_log_saved_end(supply->reader.entry) <= offset)
        return PST_NOT_FOUND;
    while ((status = partition_repair(partition, offset, &source, &gap)) == PST_OK &&
           gap.first != before.first) {
        report_repaired(repairs, supply, partition, gap);
        before = gap;
    }
    return status == PST_OK ? PST_AGAIN : status;
}

static void report_bucket_repair(const struct bucket_supply *supply, const struct partition *partition,
                                 int64_t offset, enum pst_status status)
{
    const char *reason = status == PST_BUSY        ? supply->error.text
                         : status == PST_NOT_FOUND ? "this broker's last round lacks some of these records"
                         : status == PST_INVALID   ? "the bucket's records may differ from the lost ones, as "
                                                     "after a compaction or at the end of a log"
                                                   : pst_status_text(status);

    LOG_WARN(
        "backup.repair.failed",
        "topic=%s partition=%d offset=%" PRId64
        " bucket=%s reason=\"%s\" effect=\"the log stays as it is, and the broker tries again\" help=\"%s\"",
        partition->topic, partition->index, offset, store_url(supply->noted.index.store), reason,
        status == PST_BUSY      ? supply->error.advice
        : status == PST_NOSPACE ? "make room for one segment"
                                : RECOVER_ADVICE);
}

static void attempt_bucket_repair(struct bucket_repairs *repairs, struct bucket_supply *supply,
                                  struct damaged_segment *segment)
{
    struct partition *partition;
    enum pst_status status;
    bool is_outage;

    if (partition_table_find_by_id(repairs->settings->partition_table, &segment->topic_id, segment->index,
                                   &partition) != PST_OK)
        return;
    status = partition_is_stalled(partition)
                 ? PST_AGAIN
                 : repair_from_bucket(repairs, supply, partition, segment->offset);
    if (status != PST_EOF && status != PST_AGAIN && !repairs->stop)
        report_bucket_repair(supply, partition, segment->offset, status);
    partition_unref(partition);
    if (status == PST_BUSY)
        status = supply->error.status;
    is_outage =
        status != PST_EOF && status != PST_NOT_FOUND && status != PST_INVALID && status != PST_CORRUPT;
    segment->pause_ticks =
        clamp_i64(2 * segment->pause_ticks, 1, is_outage ? OUTAGE_TICKS_MAX : REFUSAL_TICKS_MAX);
}

/* Returns false if the list is full. */
static bool note_damaged_segment(struct bucket_repairs *repairs, const struct partition *partition,
                                 int64_t offset)
{
    size_t i = 0;

    while (i < repairs->count &&
           (repairs->segments[i].offset != offset || repairs->segments[i].index != partition->index ||
            !uuid_equal(&repairs->segments[i].topic_id, &partition->topic_id)))
        i++;
    if (i == DAMAGED_SEGMENTS_MAX || !ARRAY_RESERVE(repairs->segments, repairs->capacity, i + 1))
        return false;
    if (i == repairs->count)
        repairs->segments[repairs->count++] = (struct damaged_segment){
            .topic_id = partition->topic_id, .index = partition->index, .offset = offset};
    repairs->segments[i].is_seen = true;
    return true;
}

static void note_damaged_segments(struct partition *partition, void *arg)
{
    struct partition_end end;
    int64_t offset = -1;

    if (partition_end_of(partition, &end) && end.awaits_backup)
        note_damaged_segment(arg, partition, LOST_END);
    do
        offset = partition_next_damaged(partition, offset);
    while (offset >= 0 && note_damaged_segment(arg, partition, offset));
}

void bucket_repairs_run(struct bucket_repairs *repairs, int64_t tick_us)
{
    const struct backup_settings *settings = repairs->settings;
    struct bucket_supply supply = {.noted = {.index = {.store = tier_store(settings->tier),
                                                       .cluster_id = tier_cluster_id(settings->tier),
                                                       .skips_replaced = true},
                                             .files = settings->files,
                                             .dir = settings->dir}};
    size_t kept = 0;

    supply.rounds = (struct repair_rounds){&supply.noted.index, &supply.noted.note, &supply.noted.last};
    supply.reader = (struct entry_reader){.store = supply.noted.index.store,
                                          .key_of_part = key_of_supplied_part,
                                          .take = supply_missing_batches,
                                          .error = &supply.error};
    partition_table_each(settings->partition_table, note_damaged_segments, repairs);
    for (size_t i = 0; i < repairs->count && !repairs->stop; i++) {
        struct damaged_segment segment = repairs->segments[i];

        if (!segment.is_seen)
            continue;
        if (segment.due_us <= clock_monotonic_us(&real_clock)) {
            attempt_bucket_repair(repairs, &supply, &segment);
            segment.due_us = clock_monotonic_us(&real_clock) + segment.pause_ticks * tick_us;
        }
        segment.is_seen = false;
        repairs->segments[kept++] = segment;
    }
    repairs->count = kept;
    repair_rounds_free(&supply.rounds);
    publisher_free(&supply.noted);
}

void bucket_repairs_free(struct bucket_repairs *repairs)
{
    free(repairs->segments);
}
