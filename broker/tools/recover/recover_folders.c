/* penstock recover: sets whole folders aside, brings them back, moves and deletes them. */
#include "broker/services/backup/bucket_note.h"
#include "broker/tools/recover/recover.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/segment_gap.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/cluster_options.h"
#include "broker/services/controller/new_quorum.h"
#include "broker/services/controller/storage.h"
#include "broker/tools/offline_log.h"
#include "broker/tools/recover/folder_records.h"
#include "broker/tools/scratch_log.h"

#include <errno.h>
#include <stdlib.h>

/* A copy has this name until it is complete. The next copy removes what an interruption has left, and so does
 * a start. */
#define UNFINISHED_COPY "recover-0.00000000000000000000000000000000-delete"

static enum pst_status copy_unfinished(const char *from, const struct data_dir *dir, char ret[PATH_MAX])
{
    enum pst_status status;

    tree_remove(tree_path(dir->path, UNFINISHED_COPY, ret));
    status = tree_copy(from, ret);
    if (status != PST_OK)
        tree_remove(ret);
    return status;
}

static enum pst_status set_entry_aside(struct recover *recover, const struct data_dir *dir, const char *name)
{
    char path[PATH_MAX], kept[PATH_MAX];
    enum pst_status status = tree_set_aside(tree_path(dir->path, name, path), kept);

    if (status == PST_OK)
        recover_report(recover, RECOVER_NOTE, name, NULL, "set aside as %s", kept);
    return status;
}

/* ---- installing a partition's folder ---- */

/* Leaves the files as a clean stop does, because the directory may have a clean-shutdown file. */
static enum pst_status settle_folder(const struct recover *recover, const char *name,
                                     const struct log_opening *opening, struct folder_ends ends,
                                     struct log_offsets *ret)
{
    enum pst_status status = PST_OK, closed;
    struct log *log;

    if (!uuid_is_zero(&opening->topic_id))
        status = partition_metadata_save(&posix_files, opening->path, &opening->topic_id);
    if (status == PST_OK && ends.drops_planned_gap)
        status = text_file_remove(&posix_files, opening->path, UNKNOWN_END_FILE);
    if (status == PST_OK)
        status = recover_open_log(recover, name, opening, &log);
    if (status != PST_OK)
        return status;
    if (log_offsets(log).end > ends.kept_end)
        status = log_truncate(log, ends.kept_end);
    *ret = log_offsets(log);
    closed = log_close(log);
    return status != PST_OK ? status : closed;
}

enum pst_status recover_install_folder(struct recover *recover, struct data_dir *dir, const char *name,
                                       struct log_opening opening, struct folder_ends ends)
{
    char copy[PATH_MAX], path[PATH_MAX];
    struct log_offsets offsets = {0};
    enum pst_status status = PST_OK;
    const struct data_dir *other;

    if (strcmp(tree_parent(opening.path, path), dir->path) != 0) {
        status = copy_unfinished(opening.path, dir, copy);
        opening.path = copy;
    }
    if (status == PST_OK)
        status = settle_folder(recover, name, &opening, ends, &offsets);
    while (status == PST_OK && (other = recover_dir_with(&recover->dirs, name)) != NULL)
        status = set_entry_aside(recover, other, name);
    /* The checkpoints may describe the folder that is replaced. They count only once the new one has its
     * name. The high watermark comes first, so that an interruption leaves the old end on record. */
    if (status == PST_OK)
        status = data_dir_set_offset(dir, DATA_HIGH_WATERMARK, name, ends.reached_offset);
    if (status == PST_OK)
        status = data_dir_set_offset(dir, DATA_LOG_START, name,
                                     offsets.local_start > 0 ? offsets.local_start : -1);
    if (status == PST_OK)
        status = data_dir_set_offset(dir, DATA_CLEANED, name, opening.cleaner_checkpoint);
    if (status == PST_OK)
        status = data_dir_set_offset(dir, DATA_RECOVERY_POINT, name, offsets.end);
    return status == PST_OK ? tree_rename(opening.path, tree_path(dir->path, name, path)) : status;
}

/* A start may take an empty folder without the mark for a complete log. So the folder gets its name last. */
enum pst_status recover_create_folder(const struct data_dir *dir, const char *path, bool is_end_unknown)
{
    enum pst_status status = PST_OK;
    char unfinished[PATH_MAX];

    tree_remove(tree_path(dir->path, UNFINISHED_COPY, unfinished));
    if (mkdir(unfinished, 0755) != 0)
        return pst_status_of_errno(errno);
    if (is_end_unknown)
        status = log_mark_end_unknown(&posix_files, unfinished, 0);
    return status == PST_OK ? tree_rename(unfinished, path) : status;
}

/* ---- --adopt ---- */

/* Returns the bytes of the folder's segments, or 1 if it cannot be read. */
static int64_t measure_folder(const char *path, int64_t *ret_last_base)
{
    struct segment_listing listing;
    int64_t bytes;

    *ret_last_base = 0;
    if (listing_read(path, &listing) != PST_OK)
        return 1;
    bytes = listing_bytes_from(&listing, INT64_MIN);
    if (listing.count > 0)
        *ret_last_base = listing.segments[listing.count - 1].base_offset;
    free(listing.segments);
    return bytes;
}

static bool preview_folder_change(const struct recover *recover, const char *verb, const char *path)
{
    cli_print_preview(&recover->cli, verb, "path", path, 0, NULL);
    return true;
}

/* Returns why the stray folder cannot become the partition `name`, or NULL. */
static const char *adoption_fault(const struct recover *recover, const char *path, const char *name)
{
    const struct data_dir *present = recover_dir_with(&recover->dirs, name);
    enum set_aside_kind kind;
    char folder[PATH_MAX];
    int64_t ignored;

    if (!data_is_partition(name))
        return "is not a folder such as orders-0.ID-stray";
    if (set_aside_parse_name(tree_name(path), &kind, &ignored))
        return "has only a part of a log; read it with penstock dump --export";
    if (!recover->is_member &&
        (recover->metadata.image == NULL || recover->metadata.condition == METADATA_LOST))
        return "needs intact metadata; name all data directories after it, and examine them with penstock "
               "recover";
    if (!recover->is_member && recover_topic_of(recover, name) == NULL)
        return "needs its partition; start the broker, create the topic with its former partitions and "
               "settings, and stop it";
    if (present != NULL && !recover->accepts_loss &&
        measure_folder(tree_path(present->path, name, folder), &ignored) > 0)
        return "would replace a partition that has records; add --accept-loss to set those aside";
    return NULL;
}

/* The folder stays on its disk if that belongs to this broker. Returns NULL if it has no place. */
static struct data_dir *dir_for_adoption(const struct recover *recover, const char *path, const char *name)
{
    char parent[PATH_MAX];

    for (unsigned i = 0; i < recover->dirs.count; i++)
        if (strcmp(recover->dirs.at[i].path, tree_parent(path, parent)) == 0)
            return &recover->dirs.at[i];
    return recover->is_member ? NULL : recover_dir_with(&recover->dirs, name);
}

bool recover_adopt(struct recover *recover, const char *path)
{
    struct log_opening opening = {.path = path, .log_start_checkpoint = -1, .cleaner_checkpoint = -1};
    const struct folder_ends ends = {.kept_end = INT64_MAX, .reached_offset = -1};
    const char *dot = strrchr(tree_name(path), '.');
    const struct metadata_topic *topic;
    char name[NAME_MAX + 1] = "";
    struct data_dir *dir;
    const char *fault;

    if (text_file_find(path, META_PROPERTIES_FILE) == PST_OK && !text_ends_with(path, "-stray") &&
        recover->cli.argc > 1)
        return true; /* a data directory */
    if (dot != NULL && text_ends_with(dot, "-stray"))
        snprintf(name, sizeof name, "%.*s", (int)(dot - tree_name(path)), tree_name(path));
    fault = adoption_fault(recover, path, name);
    dir = dir_for_adoption(recover, path, name);
    if (fault != NULL || dir == NULL) {
        cli_error(
            &recover->cli, "%s %s", path,
            fault != NULL
                ? fault
                : "is from another broker; only a single node that has the partition's folder can adopt it");
        return false;
    }
    if (recover->cli.dry_run)
        return preview_folder_change(recover, "adopt", path);
    topic = recover_topic_of(recover, name);
    if (topic != NULL)
        opening.topic_id = topic->id;
    measure_folder(path, &opening.recovery_point); /* so that damage in a closed segment truncates nothing */
    if (!recover_check(recover, recover_install_folder(recover, dir, name, opening, ends), path))
        return false;
    recover_report(recover, RECOVER_REPAIRED, name, NULL, "adopted %s", path);
    return true;
}

/* ---- --set-aside and --discard ---- */

/* A start takes a missing folder that no checkpoint lists for an interrupted creation. After a crash, the
 * checkpoints lack the newest partitions. */
static enum pst_status record_that_folder_existed(struct data_dir *dir, const char *name)
{
    struct checkpointed_name listed = {.highest_offset = -1};
    enum pst_status status = PST_OK;
    struct uuid topic_id = {{0}};
    char path[PATH_MAX];
    struct str topic;
    int32_t partition;

    if (dir->clean || !data_dir_has(dir, name) || !log_dir_name_parse(str_of(name), &topic, &partition) ||
        !data_is_partition(name))
        return PST_OK;
    (void)!partition_metadata_load(tree_path(dir->path, name, path), &topic_id, NULL);
    for (enum data_checkpoint kind = 0; kind < DATA_CHECKPOINT_COUNT; kind++)
        checkpointed_name_add(&listed, dir->checkpoints[kind], topic, partition, &topic_id);
    if (!checkpointed_name_is_new(&listed, true))
        return PST_OK;
    for (enum data_checkpoint kind = 0; kind < DATA_CHECKPOINT_COUNT && status == PST_OK; kind++)
        status = data_dir_set_offset(dir, kind, name, -1); /* the entries of an earlier topic of that name */
    return status == PST_OK ? data_dir_set_offset(dir, DATA_HIGH_WATERMARK, name, 0) : status;
}

bool recover_set_aside(struct recover *recover, const char *path)
{
    const char *name = tree_name(path);
    struct data_dir *dir;
    char parent[PATH_MAX];

    if (text_file_find(tree_parent(path, parent), META_PROPERTIES_FILE) != PST_OK || name[0] == '.' ||
        text_ends_with(name, "-stray")) {
        cli_error(&recover->cli,
                  "%s: expected a folder or a file that a broker uses, directly in its data directory", path);
        return false;
    }
    dir = recover_add_dir(recover, &recover->dirs, parent);
    if (dir != NULL && !dir->is_member && strcmp(name, METADATA_DIR_NAME) == 0) {
        cli_error(&recover->cli, "%s is a single node's metadata; run `penstock recover %s` instead", path,
                  parent);
        return false;
    }
    if (dir != NULL && recover->cli.dry_run)
        return preview_folder_change(recover, "set aside", path);
    return dir != NULL && recover_check(recover, record_that_folder_existed(dir, name), path) &&
           recover_check(recover, set_entry_aside(recover, dir, name), path);
}

/* Says how many records a partition's folder has.  Other entries have no such number. */
static bool preview_discarding(const struct recover *recover, const char *path, const char *parent)
{
    struct scratch_log scratch = {
        .workers = recover->workers, .config = &offline_log_config, .ignores_topic_id = true};
    struct data_dir dir;
    int64_t count = -1, ignored;

    if (measure_folder(path, &ignored) <= 1)
        return preview_folder_change(recover, "delete", path);
    if (data_dir_open(&recover->cli, parent, DATA_READ_LIVE, &dir) &&
        scratch_log_open(&scratch, &dir, tree_name(path)) && scratch.log != NULL &&
        scratch.truncated_bytes == 0)
        count = count_folder_records(scratch.log);
    scratch_log_close(&scratch);
    data_dir_close(&dir);
    cli_print_preview(&recover->cli, "delete", "path", path, count, "records");
    return true;
}

bool recover_discard(struct recover *recover, const char *path)
{
    const char *name = tree_name(path);
    char parent[PATH_MAX], data[PATH_MAX];
    bool is_controllers = strcmp(tree_name(tree_parent(path, parent)), CONTROLLER_DIR_NAME) == 0;
    bool is_in_data = text_file_find(parent, META_PROPERTIES_FILE) == PST_OK ||
                      text_file_find(parent, "../" META_PROPERTIES_FILE) == PST_OK;
    bool is_aside = text_ends_with(name, "-stray") || text_ends_with(name, DAMAGED_FILE_SUFFIX) ||
                    (is_controllers && text_starts_with(name, OLD_LOG_PREFIX));

    if (is_in_data && is_controllers &&
        strcmp(name, NEW_QUORUM_DIR) == 0) { /* a running node would be using it */
        if (recover_add_dir(recover, &recover->dirs, tree_parent(parent, data)) == NULL)
            return false;
    } else if (!is_in_data || !is_aside) {
        cli_error(&recover->cli,
                  "%s was not set aside; expected *-stray, *" DAMAGED_FILE_SUFFIX
                  " or controller/" OLD_LOG_PREFIX "* in a data directory",
                  path);
        return false;
    }
    if (recover->cli.dry_run)
        return preview_discarding(recover, path, parent);
    if (!tree_remove(path))
        return recover_check(recover, pst_status_of_errno(errno), path);
    cli_print_done(&recover->cli, "deleted", "path", path);
    return true;
}

/* ---- --move-metadata ---- */

/* The broker looks for the bucket's files beside the metadata, so their originals go last. */
static const char *const metadata_entries[] = {METADATA_COPY_FILE,   METADATA_DIR_NAME,
                                               CONTROLLER_DIR_NAME,  BUCKET_NOTE_FILE,
                                               BUCKET_RESTORED_FILE, BUCKET_REHEARSAL_FILE};
#define FIRST_BUCKET_ENTRY   3
#define METADATA_ENTRY_COUNT (sizeof metadata_entries / sizeof metadata_entries[0])

/* A copy that is already there is from an interrupted move, and may be out of date. */
static enum pst_status copy_metadata_entry(struct recover *recover, const struct data_dir *from,
                                           const struct data_dir *to, const char *name)
{
    char path[PATH_MAX], copy[PATH_MAX];
    enum pst_status status = copy_unfinished(tree_path(from->path, name, path), to, copy);

    if (status == PST_OK && data_dir_has(to, name))
        status = set_entry_aside(recover, to, name);
    return status == PST_OK ? tree_rename(copy, tree_path(to->path, name, path)) : status;
}

/* The note names the directory in which it was written, and the broker would take another one for a clone. */
static enum pst_status note_metadata_move(const struct data_dir *target)
{
    struct bucket_note note;

    if (bucket_note_load(target->path, &note) != PST_OK)
        return PST_OK;
    note.dir_birth_ns = 0;
    return bucket_note_save(&posix_files, target->path, &note);
}

/* The broker prefers the originals, so they go only when all copies are durable. */
bool recover_move_metadata(struct recover *recover)
{
    const struct data_dir *sources[METADATA_ENTRY_COUNT];
    struct recover_dirs old = recover->dirs;
    enum pst_status status = PST_OK;
    const struct data_dir *target;
    char path[PATH_MAX];

    target =
        recover_add_dir(recover, &recover->dirs,
                        realpath(recover->metadata_target, path) != NULL ? path : recover->metadata_target);
    if (target == NULL || !recover_check_dirs(recover))
        return false;
    if (old.count == recover->dirs.count ||
        (recover_metadata_dir(&recover->dirs) == NULL && !recover->is_member)) {
        cli_error(&recover->cli,
                  "expected the new directory, and then the other one that has " METADATA_DIR_NAME);
        return false;
    }
    if (recover->cli.dry_run)
        return preview_folder_change(recover, "move the metadata to", target->path);
    for (size_t i = 0; i < METADATA_ENTRY_COUNT; i++) {
        sources[i] = recover_dir_with(&old, metadata_entries[i]);
        if (status == PST_OK && sources[i] != NULL)
            status = copy_metadata_entry(recover, sources[i], target, metadata_entries[i]);
        else if (status == PST_OK && i >= FIRST_BUCKET_ENTRY &&
                 recover_dir_with(&old, METADATA_DIR_NAME) != NULL &&
                 data_dir_has(target, metadata_entries[i])) /* it belongs to the metadata that is replaced */
            status = set_entry_aside(recover, target, metadata_entries[i]);
    }
    if (status == PST_OK)
        status = note_metadata_move(target);
    for (size_t i = 0; i < METADATA_ENTRY_COUNT && status == PST_OK; i++)
        if (sources[i] != NULL)
            status = set_entry_aside(recover, sources[i], metadata_entries[i]);
    if (status == PST_OK)
        recover_report(recover, RECOVER_REPAIRED, METADATA_DIR_NAME, NULL,
                       "moved; set metadata.log.dir=%s and start the broker", target->path);
    return recover_check(recover, status, target->path);
}
