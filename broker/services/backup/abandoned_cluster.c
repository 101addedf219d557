/* A broker that has lost its disk and starts without a restore gets a new cluster id, and begins a second
 * backup beside its first. Several clusters may share a URL on purpose, so the broker reports another cluster
 * only during the run that begins its backup, and only until that cluster publishes again. */
#include "broker/services/backup/backup_writer.h"

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/options/options.h"
#include "common/os/clock.h"

#include <stdio.h>

static enum pst_status note_newest_manifest(void *context, const struct store_entry *entry)
{
    int64_t *newest_ms = context;
    struct manifest_name name;

    if (manifest_name_parse(tier_key_last_part(entry->key), &name))
        *newest_ms = name.time_ms; /* the names sort by it */
    return PST_OK;
}

static enum pst_status examine_other_cluster(void *context, const struct store_entry *entry)
{
    struct backup_writer *writer = context;
    const struct manifest_index *index = &writer->publisher.index;
    struct str id = str_of_bytes(entry->key.at, entry->key.length - 1);
    int64_t newest_ms = -1;
    struct store_listing listing = {.visit = note_newest_manifest, .context = &newest_ms};
    struct store_error ignored;
    struct tier_key prefix;

    if (!entry->is_folder || id.length > CLUSTER_ID_LENGTH_MAX || str_equal_text(id, index->cluster_id))
        return PST_OK;
    prefix = tier_key_of("%s" MANIFESTS_FOLDER, entry->key.at);
    listing.prefix = prefix.text;
    if (store_list(index->store, &listing, &ignored) != PST_OK || newest_ms < 0 ||
        newest_ms > writer->first_backup_ms)
        return PST_OK;
    snprintf(
        writer->abandoned, sizeof writer->abandoned,
        "this broker has begun a new backup beside that of the cluster %.*s; if it has lost that cluster's "
        "data, stop it, and run penstock restore --cluster=%.*s; otherwise restart it to end this warning",
        STR_FORMAT(id), STR_FORMAT(id));
    return PST_EOF;
}

void backup_look_for_abandoned_cluster(struct backup_writer *writer)
{
    const struct store_listing folders = {
        .prefix = "", .is_shallow = true, .visit = examine_other_cluster, .context = writer};
    const struct publisher *publisher = &writer->publisher;
    struct store_error ignored; /* the access key may be limited to this cluster's folder */

    if (!writer->is_loaded && writer->settings->options->tier_backup && !publisher->has_last &&
        publisher->index.count == 0)
        writer->first_backup_ms = clock_wall_ms(writer->settings->clock);
    else if (writer->abandoned[0] == '\0')
        return;
    writer->abandoned[0] = '\0';
    (void)!store_list(publisher->index.store, &folders, &ignored);
}
