#include "broker/services/backup/bucket_repairs.h"

#include "broker/core/partition/partition_end.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/replication/partition_repair.h"
#include "broker/services/backup/publisher.h"
#include "broker/services/tier/tier.h"
#include "broker/services/tier/tier_catalogs.h"
#include "common/array.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"

#include <inttypes.h>
#include <stdlib.h>

#define REPAIR_DOWNLOAD_BYTES (4 << 20)
#define DAMAGED_SEGMENTS_MAX  1024
#define OUTAGE_TICKS_MAX      30 /* between attempts while the store or the disk is at fault */
#define REFUSAL_TICKS_MAX                                                                                    \
    3600 /* while the bucket cannot help, because each attempt may download a segment                        \
          */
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
    struct publisher noted; /* only reads the manifest */
    bool is_loaded;
    const struct manifest_log *entry;
    struct tier_key prefix;
    struct log_repair *repair;  /* NULL while a short log is extended */
    struct partition *extended; /* the partition of that log */
    struct buf bytes;
    struct store_error error;
};

/* ---- downloading. PST_BUSY stands for the store's error. ---- */

static enum pst_status blame_object(struct bucket_supply *supply, const char *key)
{
    store_fail(&supply->error, PST_CORRUPT, "run penstock bucket verify", "%s is damaged", key);
    return PST_BUSY;
}

static struct log_gap missing_offsets(const struct bucket_supply *supply)
{
    struct partition_end end = {.offset = INT64_MAX};

    if (supply->repair != NULL)
        return log_repair_missing(supply->repair);
    return (struct log_gap){partition_end_of(supply->extended, &end) ? end.offset : INT64_MAX,
                            manifest_log_saved_end(supply->entry)};
}

/* Adds the missing ones of the buffer's whole batches, and leaves only the incomplete rest in it. */
static enum pst_status supply_whole_batches(struct bucket_supply *supply)
{
    struct log_gap missing = missing_offsets(supply);
    struct buf *bytes = &supply->bytes;
    struct record_batch_info batch;
    enum pst_status status = PST_OK;
    int64_t reached = missing.first;
    size_t from = 0, to = 0;

    while (record_batch_read_header(bytes->at + to, bytes->length - to, &batch) == PST_OK &&
           batch.size_bytes <= bytes->length - to) {
        to += batch.size_bytes;
        if (batch.last_offset < missing.first)
            from = to;
        else
            reached = min_i64(batch.last_offset, missing.end - 1) + 1;
    }
    if (reached > missing.first)
        status = supply->repair != NULL ? log_repair_add(supply->repair, bytes->at + from, to - from)
                                        : partition_extend(supply->extended, bytes->at + from, to - from);
    memmove(bytes->at, bytes->at + to, bytes->length - to);
    bytes->length -= to;
    return status == PST_CORRUPT || (status == PST_OK && missing_offsets(supply).first < reached)
               ? PST_INVALID
               : status;
}

/* It reads the whole range, because only that CRC covers the batches' offsets. */
static enum pst_status supply_range(struct bucket_supply *supply, const char *key, int64_t position,
                                    int64_t size_bytes, uint32_t wanted_crc)
{
    struct buf *bytes = &supply->bytes;
    enum pst_status status = PST_OK;
    uint32_t crc = 0;

    buf_reset(bytes);
    for (int64_t done = 0; done < size_bytes && status == PST_OK;) {
        int64_t length = min_i64(size_bytes - done, REPAIR_DOWNLOAD_BYTES);

        if (store_get_bytes(supply->noted.index.store, key, position + done, length, bytes, &supply->error) !=
            PST_OK)
            return PST_BUSY;
        crc = crc32c(crc, bytes->at + bytes->length - length, (size_t)length);
        done += length;
        status = done == size_bytes && crc != wanted_crc ? blame_object(supply, key)
                                                         : supply_whole_batches(supply);
    }
    return status;
}

static enum pst_status supply_from_copy(struct bucket_supply *supply, struct log_gap gap)
{
    const struct copy_list *copy = &supply->entry->copy;
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < copy->part_count && gap.first < gap.end && status == PST_OK; i++) {
        const struct copy_part *part = &copy->parts[i];

        if (part->next_offset <= gap.first || part->object.base_offset >= gap.end)
            continue;
        status = supply_range(supply, bucket_pack_key(supply->noted.index.cluster_id, part->pack).text,
                              part->pack_position, part->object.size_bytes, part->object.crc);
        gap.first = part->next_offset;
    }
    return status;
}

static struct tier_key key_of_supplied(const struct bucket_supply *supply, const struct tier_object *object)
{
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(object, name);
    return tier_key_of("%s%s", supply->prefix.text, name);
}

static enum pst_status download_supplied_tail(struct bucket_supply *supply, const struct tier_object *object,
                                              struct tier_tail *ret)
{
    struct tier_key key = key_of_supplied(supply, object);
    enum pst_status status;

    buf_reset(&supply->bytes);
    if (store_get_bytes(supply->noted.index.store, key.text, object->log_bytes,
                        object->size_bytes - object->log_bytes, &supply->bytes, &supply->error) != PST_OK)
        return PST_BUSY;
    status = tier_tail_decode(object, buf_view(&supply->bytes), ret);
    return status == PST_CORRUPT ? blame_object(supply, key.text) : status;
}

static enum pst_status supply_from_object(struct bucket_supply *supply, const struct tier_object *object,
                                          struct log_gap gap)
{
    struct tier_key key = key_of_supplied(supply, object);
    struct tier_tail tail;
    enum pst_status status = download_supplied_tail(supply, object, &tail);

    if (status != PST_OK)
        return status;
    for (unsigned i = tier_tail_find(&tail, gap.first);
         i < tail.chunk_count && tail.chunks[i].first_offset < gap.end && status == PST_OK; i++)
        status = supply_range(supply, key.text, tail.chunks[i].position, tail.chunks[i].size_bytes,
                              tail.chunks[i].crc);
    tier_tail_free(&tail);
    return status;
}

static const struct tier_object *entry_object_with(const struct manifest_log *entry, int64_t offset)
{
    for (size_t i = 0; i < entry->object_count; i++)
        if (entry->objects[i].first_offset <= offset && offset < entry->objects[i].next_offset)
            return &entry->objects[i];
    return NULL;
}

/* The copy comes first, because it follows compaction and the objects do not. */
static enum pst_status supply_from_bucket(void *arg, struct log_repair *repair)
{
    struct bucket_supply *supply = arg;
    const struct manifest_log *entry = supply->entry;
    enum pst_status status = PST_OK;
    struct log_gap gap;

    supply->repair = repair;
    gap = missing_offsets(supply);
    while (gap.first < gap.end && status == PST_OK) {
        const struct tier_object *object = entry_object_with(entry, gap.first);

        if (entry->has_copy && entry->copy.local_start <= gap.first && gap.first < entry->copy.end_offset) {
            status = supply_from_copy(supply, gap);
            gap.first = entry->copy.end_offset;
        } else if (object != NULL) {
            status = supply_from_object(supply, object, gap);
            gap.first = object->next_offset;
        } else {
            status = PST_NOT_FOUND;
        }
    }
    return status;
}

/* ---- attempts ---- */

/* Sets supply->entry, which is NULL if the manifest lacks the partition. Returns false if the store fails. */
static bool find_supplied_entry(struct bucket_supply *supply, const struct partition *partition)
{
    if (!supply->is_loaded && publisher_load(&supply->noted, &supply->error) != PST_OK)
        return false;
    supply->is_loaded = true;
    supply->entry = bucket_manifest_find(&supply->noted.last, &partition->topic_id, partition->index);
    supply->prefix = tier_partition_prefix(supply->noted.index.cluster_id, str_of(partition->topic),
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
    const struct manifest_log *entry = supply->entry;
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
    status = download_supplied_tail(supply, last, &tail);
    if (status != PST_OK)
        return status;
    status = partition_restart(supply->extended, entry->start_offset, &tail);
    tier_tail_free(&tail);
    return status;
}

/* Gives a short log the records that the bucket has beyond its end. Returns PST_EOF once it is served again.
 */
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
    supply->repair = NULL;
    if (supply->entry != NULL && manifest_log_saved_end(supply->entry) >= end.offset) {
        partition_note_reached(partition, manifest_log_saved_end(supply->entry));
        status = skip_unneeded_records(supply);
        if (status == PST_OK)
            status = supply_from_bucket(supply, NULL);
        if (status == PST_OK && missing_offsets(supply).first > end.offset)
            report_repaired(repairs, supply, partition,
                            (struct log_gap){end.offset, missing_offsets(supply).first});
    }
    if (status == PST_OK)
        status = partition_settle_end(partition);
    if (status != PST_OK)
        return status;
    /* The survey and the last round have left the log out. */
    if (supply->entry != NULL &&
        !tier_offer_objects(partition, supply->entry->objects, supply->entry->object_count,
                            supply->entry->start_offset))
        return PST_NOMEM;
    repairs->has_repaired = true;
    return PST_EOF;
}

/* Returns PST_EOF once the segment is intact. */
static enum pst_status repair_from_bucket(struct bucket_repairs *repairs, struct bucket_supply *supply,
                                          struct partition *partition, int64_t offset)
{
    const struct repair_source source = {supply_from_bucket, supply, &repairs->stop};
    struct log_gap gap = {0}, before = {-1, -1};
    enum pst_status status;

    if (offset == LOST_END)
        return extend_from_bucket(repairs, supply, partition);
    if (!find_supplied_entry(supply, partition))
        return PST_BUSY;
    if (supply->entry == NULL || manifest_log_saved_end(supply->entry) <= offset)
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
                                                       .cluster_id = tier_cluster_id(settings->tier)},
                                             .files = settings->files,
                                             .dir = settings->dir}};
    size_t kept = 0;

    buf_init(&supply.bytes, INT32_MAX);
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
    publisher_free(&supply.noted);
    buf_free(&supply.bytes);
}

void bucket_repairs_free(struct bucket_repairs *repairs)
{
    free(repairs->segments);
}
