/* penstock recover --from a directory that penstock restore has made.
 *
 * A restore prepares its directory for a new broker: it ends open transactions, corrects or deletes the
 * groups' positions, and skips schema ids. It also turns some of a cluster's commit markers into abort
 * markers. Those records follow the ends that BUCKET_RESTORED_FILE names. The broker under repair has never
 * written them, so the repair must not take them for lost ones. */
#include "broker/tools/recover/recover.h"

#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/services/backup/bucket_note.h"

#include <stdlib.h>

/* ---- which backups are restored directories ---- */

static char *read_restored_file(const struct data_dir *dir, size_t *ret_length)
{
    char *bytes;

    if (dir == NULL || text_file_load(dir->path, BUCKET_RESTORED_FILE, BACKUP_OBJECT_BYTES_MAX, &bytes,
                                      ret_length, NULL) != PST_OK)
        return NULL;
    return bytes;
}

static bool has_same_restored_file(const struct recover *recover, const struct data_dir *backup)
{
    size_t own_length = 0, length = 0;
    char *own = read_restored_file(recover_dir_with(&recover->dirs, BUCKET_RESTORED_FILE), &own_length);
    char *other = read_restored_file(backup, &length);
    bool is_same = own != NULL && other != NULL && own_length == length && memcmp(own, other, length) == 0;

    free(own);
    free(other);
    return is_same;
}

/* A restored broker that never writes to a bucket keeps the restore's file, and so do its file backups. All
 * records in such a backup are the broker's own. */
static bool is_own_file_backup(const struct recover *recover, const struct data_dir *backup)
{
    if (recover_dir_of_id(&recover->dirs, &backup->meta.directory_id) != NULL)
        return true;
    if (backup->checkpoints[DATA_HIGH_WATERMARK] == NULL) /* no broker has run on it */
        return false;
    /* The original may have lost its id with its disk or with its meta.properties. */
    for (unsigned i = 0; i < recover->backups.count; i++)
        if (recover_dir_of_id(&recover->dirs, &recover->backups.at[i].meta.directory_id) != NULL)
            return true;
    return has_same_restored_file(recover, backup);
}

bool recover_read_restores(struct recover *recover)
{
    recover_free_restores(recover);
    for (unsigned i = 0; i < recover->backups.count; i++) {
        const struct data_dir *backup = &recover->backups.at[i];
        enum pst_status status = PST_NOMEM;

        if (!data_dir_has(backup, BUCKET_RESTORED_FILE) || is_own_file_backup(recover, backup))
            continue;
        recover->restores[i] = malloc(sizeof *recover->restores[i]);
        if (recover->restores[i] != NULL)
            status = bucket_restored_load(backup->path, recover->restores[i]);
        if (status != PST_OK) {
            cli_error(&recover->cli,
                      "%s/" BUCKET_RESTORED_FILE ": %s; only that file tells the broker's records from those "
                      "that the restore has added, so download the backup again",
                      backup->path, pst_status_text(status));
            return false;
        }
    }
    return true;
}

void recover_free_restores(struct recover *recover)
{
    for (unsigned i = 0; i < recover->backups.count; i++) {
        if (recover->restores[i] != NULL)
            bucket_manifest_free(recover->restores[i]);
        free(recover->restores[i]);
        recover->restores[i] = NULL;
    }
}

/* ---- what they have from the broker ---- */

/* Returns the entry for the folder `name` in `dir`, or NULL. */
static const struct manifest_log *find_restored_entry(const struct bucket_manifest *restore,
                                                      const struct data_dir *dir, const char *name,
                                                      struct uuid topic_id)
{
    char path[PATH_MAX];
    const char *reason;
    struct str topic;
    int32_t index;

    if (!log_dir_name_parse(str_of(name), &topic, &index) ||
        (uuid_is_zero(&topic_id) &&
         partition_metadata_load(tree_path(dir->path, name, path), &topic_id, &reason) != PST_OK))
        return NULL;
    return bucket_manifest_find(restore, &topic_id, index);
}

int64_t recover_original_end(const struct recover *recover, const struct data_dir *backup, const char *name,
                             const struct uuid *topic_id)
{
    const struct bucket_manifest *restore = recover->restores[backup - recover->backups.at];
    struct log_opening opening = data_dir_opening(backup, name);
    const struct manifest_log *entry;

    if (restore == NULL)
        return INT64_MAX;
    entry = find_restored_entry(restore, backup, name, *topic_id);
    /* A rehearsal may have created the partition, or replaced the original records by its own. */
    if (entry == NULL || opening.cleaner_checkpoint > entry->end_offset ||
        opening.log_start_checkpoint > entry->end_offset)
        return -1;
    return entry->end_offset;
}

/* No restore has the transactions' topic. */
static bool restore_lacks_folder_of(const struct bucket_manifest *restore, const struct data_dir *dir)
{
    for (int i = 0; i < dir->entry_count; i++) {
        const char *name = dir->entries[i]->d_name;

        if (data_is_partition(name) && !text_starts_with(name, "__transaction_state-") &&
            find_restored_entry(restore, dir, name, (struct uuid){0}) == NULL)
            return true;
    }
    return false;
}

/* A download names its head as its first ancestor, and the broker has noted its own last round. After --at,
 * only the download's time shows that its round is an earlier one. */
static void compare_with_noted_round(const struct recover *recover, const struct bucket_manifest *restore,
                                     struct metadata_download *download)
{
    const struct data_dir *dir = recover_dir_with(&recover->dirs, BUCKET_NOTE_FILE);
    const struct run_ids *ancestors = &restore->header.ancestors;
    struct bucket_note note;

    if (dir == NULL || ancestors->count == 0 || bucket_note_load(dir->path, &note) != PST_OK ||
        ancestors->at[0].run != note.checked.id.run)
        return;
    download->last_round_ms = note.checked.time_ms;
    download->is_last_round = ancestors->at[0].number == note.checked.id.number &&
                              (download->lacks_times || restore->name.time_ms >= note.checked.time_ms);
}

struct metadata_download recover_describe_download(const struct recover *recover,
                                                   const struct data_dir *backup)
{
    const struct bucket_manifest *restore =
        backup == NULL ? NULL : recover->restores[backup - recover->backups.at];
    struct metadata_download download = {.exists = restore != NULL};

    if (restore == NULL)
        return download;
    download.lacks_times = restore->name.time_ms == 0;
    compare_with_noted_round(recover, restore, &download);
    download.round_ms =
        download.lacks_times && download.is_last_round ? download.last_round_ms : restore->name.time_ms;
    for (unsigned i = 0; i < recover->dirs.count; i++)
        download.lacks_partitions |= restore_lacks_folder_of(restore, &recover->dirs.at[i]);
    return download;
}
