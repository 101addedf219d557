/* Reads some of the last manifest's packs and segments at each audit, and goes on where the last audit has
 * ended. Only a download shows a changed byte, and downloads from a cloud cost money. */
#include "broker/services/backup/backup_writer.h"

#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/partition_tier.h"
#include "broker/services/backup/entry_reader.h"
#include "broker/services/tier/remote/catalog.h"
#include "broker/services/tier/tier.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdio.h>

#define S3_BYTES_PER_AUDIT        (64 << 20)
#define DIRECTORY_BYTES_PER_AUDIT (1 << 30)
#define SPOT_CHECK_US             10000000   /* the next round waits for it */
#define REQUEST_BYTES             (64 << 10) /* a small object counts as this much, to limit the requests */

/* A listing does not show that Intelligent-Tiering has archived an object. */
static bool is_unreadable(enum pst_status status, const struct store_error *error)
{
    return bucket_is_damage(status) ||
           (status == PST_IO && strstr(error->text, "InvalidObjectState") != NULL);
}

static void report_replaced(const char *reason)
{
    LOG_WARN("backup.object.replaced", "reason=\"%s\" effect=\"the broker uploads its records again\"",
             reason);
}

/* The segment keeps its key, so that the earlier rounds become whole again too. */
static bool put_segment_again(struct backup_writer *writer, struct partition *partition,
                              const struct tier_object *object)
{
    struct store_error error;
    struct log_upload upload;
    bool is_put = partition_prepare_upload(partition, object->first_offset,
                                           writer->settings->options->tier_chunk_bytes, &upload) == PST_OK;
    const struct store_body body = {.fd = upload.fd,
                                    .file_bytes = upload.object.log_bytes,
                                    .tail = buf_view(&upload.encoded_tail),
                                    .has_crc = true,
                                    .crc = upload.crc};

    upload.object.uploader_epoch = object->uploader_epoch;
    is_put = is_put && catalog_same_object(&upload.object, object) &&
             store_put(writer->publisher.index.store, remote_log_key(partition->remote, object).text, &body,
                       &error) == PST_OK;
    log_upload_free(&upload);
    return is_put;
}

bool backup_replace_segment(struct backup_writer *writer, struct partition *partition,
                            const struct tier_object *object, const char *reason)
{
    if (put_segment_again(writer, partition, object)) {
        report_replaced(reason);
        return true;
    }
    snprintf(writer->unreadable, sizeof writer->unreadable,
             "%s, and this disk cannot replace it; put back a readable copy, and run penstock bucket verify",
             reason);
    return false;
}

static enum pst_status compare_stored_crc(struct store *store, struct bucket_range range,
                                          struct store_error *error)
{
    return bucket_read_range(store, &range, (struct store_download){.fd = -1, .is_unmetered = true}, error);
}

static enum pst_status read_whole_segment(struct store *store, struct tier_key key,
                                          const struct tier_object *object, struct store_error *error)
{
    struct tier_tail tail;
    enum pst_status status = bucket_read_tail(store, key.text, object, &tail, error);

    for (unsigned i = 0; status == PST_OK && i < tail.chunk_count; i++)
        status = compare_stored_crc(store,
                                    (struct bucket_range){key, tail.chunks[i].position,
                                                          tail.chunks[i].size_bytes, tail.chunks[i].crc},
                                    error);
    tier_tail_free(&tail);
    return status;
}

/* This and the next return false if the store fails. The rounds report that. */
static bool check_stored_segment(struct backup_writer *writer, const struct manifest_log *log,
                                 const struct tier_object *object)
{
    struct spot_check *check = &writer->spot_check;
    enum pst_status status = PST_OK;
    struct partition *partition;
    struct store_error error;

    if (partition_table_find_by_id(writer->settings->partition_table, &log->topic_id, log->partition,
                                   &partition) != PST_OK)
        return true;
    if (partition_is_led(partition)) {
        check->credit_bytes -= max_i64(object->size_bytes, REQUEST_BYTES);
        status = read_whole_segment(writer->publisher.index.store, remote_log_key(partition->remote, object),
                                    object, &error);
    }
    /* The listings take care of a missing segment. */
    if (status != PST_NOT_FOUND && is_unreadable(status, &error) &&
        !backup_replace_segment(writer, partition, object, error.text)) {
        check->damaged_log = (struct manifest_log){.topic_id = log->topic_id, .partition = log->partition};
        check->damaged = *object;
    }
    partition_unref(partition);
    return status == PST_OK || is_unreadable(status, &error);
}

static bool check_stored_part(struct backup_writer *writer, const struct copy_part *part, bool *is_intact)
{
    const struct manifest_index *index = &writer->publisher.index;
    struct store_error error;
    enum pst_status status;

    if (run_ids_has(&writer->lost_packs, part->pack))
        return true;
    writer->spot_check.credit_bytes -= max_i64(part->object.size_bytes, REQUEST_BYTES);
    status = compare_stored_crc(index->store,
                                (struct bucket_range){bucket_pack_key(index->cluster_id, part->pack),
                                                      part->pack_position, part->object.size_bytes,
                                                      part->object.crc},
                                &error);
    if (!is_unreadable(status, &error))
        return status == PST_OK;
    report_replaced(error.text);
    *is_intact = false;
    return run_ids_add(&writer->lost_packs, part->pack);
}

/* A segment that could not be replaced stays in the status, so each audit begins with it. */
static bool check_damaged_segment(struct backup_writer *writer)
{
    struct spot_check *check = &writer->spot_check;
    const struct tier_object object = check->damaged;
    const struct manifest_log *log = bucket_manifest_find(
        &writer->publisher.last, &check->damaged_log.topic_id, check->damaged_log.partition);

    check->damaged_log.topic_id = (struct uuid){0};
    return log == NULL || object.next_offset <= log->start_offset ||
           check_stored_segment(writer, log, &object);
}

void backup_spot_check(struct backup_writer *writer, bool *is_intact)
{
    const struct bucket_manifest *last = &writer->publisher.last;
    struct spot_check *check = &writer->spot_check;
    bool is_directory = text_starts_with(store_url(writer->publisher.index.store), "file:");
    int64_t deadline_us = clock_monotonic_us(&real_clock) + SPOT_CHECK_US;
    size_t left = 0;
    bool works;

    for (size_t i = 0; i < last->log_count; i++)
        left += last->logs[i].object_count + manifest_log_part_count(&last->logs[i]);
    if (!check->has_begun && left > 0) { /* a broker that restarts often must not always read the same */
        check->has_begun = true;
        check->log = (size_t)(writer->publisher.run >> 1) % last->log_count;
        check->item =
            (size_t)(writer->publisher.run >> 32) %
            (last->logs[check->log].object_count + manifest_log_part_count(&last->logs[check->log]) + 1);
    }
    check->credit_bytes =
        min_i64(check->credit_bytes, 0) + (is_directory ? DIRECTORY_BYTES_PER_AUDIT : S3_BYTES_PER_AUDIT);
    for (works = check_damaged_segment(writer); works && left > 0 && check->credit_bytes > 0;) {
        const struct manifest_log *log = &last->logs[check->log % last->log_count];
        size_t item = check->item++;

        if (item >= log->object_count + manifest_log_part_count(log)) {
            check->log++;
            check->item = 0;
            continue;
        }
        left--;
        works = item < log->object_count
                    ? check_stored_segment(writer, log, &log->objects[item])
                    : check_stored_part(writer, manifest_log_part(log, item - log->object_count), is_intact);
        works &= clock_monotonic_us(&real_clock) < deadline_us;
    }
}
