/* Compares the last manifest with one listing of the bucket. */
#include "broker/services/backup/backup_writer.h"

#include "broker/core/partition/partition_table.h"
#include "broker/services/tier/remote/catalog.h"
#include "common/hashmap.h"

#include <stdlib.h>

struct bucket_audit {
    struct backup_writer *writer;
    const struct bucket_manifest *manifest;
    size_t *found_counts;  /* of each log's objects */
    struct hashmap *packs; /* their sizes */
};

/* Google's archive class allows downloads at once, and so does an object that was retrieved from Amazon's. */
static bool is_locked_in_archive(const struct bucket_audit *audit, const struct store_entry *entry)
{
    struct store_download first_byte = {.length = 1, .fd = -1, .is_unmetered = true};
    struct store_error ignored;

    return entry->is_archived &&
           store_get(audit->writer->publisher.index.store, entry->key.at, &first_byte, &ignored) != PST_OK;
}

static enum pst_status visit_audited_key(void *context, const struct store_entry *entry)
{
    struct bucket_audit *audit = context;
    const struct manifest_log *log;
    struct partition_key key;
    struct tier_object object;
    struct partition *partition;
    struct run_id pack;

    if (run_id_parse(tier_key_last_part(entry->key), &pack) && entry->size_bytes > 0 &&
        !is_locked_in_archive(audit, entry))
        return hashmap_put(audit->packs, str_of_bytes(&pack, sizeof pack),
                           (void *)(uintptr_t)entry->size_bytes);
    if (!backup_split_key(entry->key, &key) || !tier_object_parse(key.name, &object) ||
        object.size_bytes != entry->size_bytes)
        return PST_OK;
    log = bucket_manifest_find(audit->manifest, &key.id, (int32_t)key.index);
    if (log == NULL || !manifest_log_names_object(log, &object))
        return PST_OK;
    audit->found_counts[log - audit->manifest->logs]++;
    if (!is_locked_in_archive(audit, entry) ||
        partition_table_find_by_id(audit->writer->settings->partition_table, &key.id, log->partition,
                                   &partition) != PST_OK)
        return PST_OK;
    if (partition_is_led(partition))
        (void)backup_replace_segment(
            audit->writer, partition, &object,
            tier_key_of("%.*s is in an archive storage class", STR_FORMAT(entry->key)).text);
    partition_unref(partition);
    return PST_OK;
}

static enum pst_status audit_log(struct backup_writer *writer, const struct bucket_audit *audit, size_t index,
                                 bool *is_intact)
{
    const struct manifest_log *log = &audit->manifest->logs[index];
    struct partition *partition;

    if (audit->found_counts[index] < log->object_count &&
        partition_table_find_by_id(writer->settings->partition_table, &log->topic_id, log->partition,
                                   &partition) == PST_OK) {
        *is_intact = false;
        remote_log_note_missing(partition->remote);
        partition_unref(partition);
    }
    for (size_t i = 0; i < manifest_log_part_count(log); i++) {
        const struct copy_part *part = manifest_log_part(log, i);

        if ((uintptr_t)hashmap_get(audit->packs, str_of_bytes(&part->pack, sizeof part->pack)) ==
            (uintptr_t)part->pack_bytes)
            continue;
        *is_intact = false;
        if (!run_ids_add(&writer->lost_packs, part->pack))
            return manifests_lack_memory(&writer->error);
    }
    return PST_OK;
}

enum pst_status backup_audit(struct backup_writer *writer, bool *ret_is_intact)
{
    const struct publisher *publisher = &writer->publisher;
    struct bucket_audit audit = {writer, &publisher->last,
                                 calloc(publisher->last.log_count + 1, sizeof(size_t)), hashmap_new()};
    struct tier_key prefix = tier_key_of("%s/", publisher->index.cluster_id);
    struct tier_key after =
        tier_key_of("%spack", prefix.text); /* the manifests sort before it, and the topics after */
    const struct store_listing listing = {
        .prefix = prefix.text, .after = after.text, .visit = visit_audited_key, .context = &audit};
    enum pst_status status = PST_NOMEM;

    writer->unreadable[0] = '\0';
    if (audit.found_counts != NULL && audit.packs != NULL)
        status = store_list(publisher->index.store, &listing, &writer->error);
    *ret_is_intact = true;
    if (status == PST_OK)
        status = publisher_read_back(&writer->publisher, ret_is_intact, &writer->error);
    if (status == PST_OK)
        writer->lost_packs.count = 0;
    for (size_t i = 0; i < publisher->last.log_count && status == PST_OK; i++)
        status = audit_log(writer, &audit, i, ret_is_intact);
    free(audit.found_counts);
    hashmap_free(audit.packs);
    return status == PST_NOMEM ? manifests_lack_memory(&writer->error) : status;
}
