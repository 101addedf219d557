/* penstock recover: a broker's directories, their identity and its metadata. */
#include "broker/tools/recover/recover.h"

#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/configs/topic_writer.h"
#include "broker/core/metadata/files/last_boot.h"
#include "broker/core/metadata/metadata.h"
#include "broker/tools/offline_log.h"

#include <stdlib.h>

/* ---- directories ---- */

static void judge_last_boot(const struct data_dir *home, struct data_dir *dir)
{
    struct last_boot last;
    struct buf line;

    buf_init(&line, LAST_BOOT_BYTES_MAX);
    last_boot_append_dir(&line, dir->path);
    last_boot_judge(home->path, &line, NULL, &last);
    buf_free(&line);
    dir->has_all_writes |= last.match == BOOT_SAME;
    dir->is_copy |= last.dir_count > 0 && last.copy_count == last.dir_count;
}

/* Only the directory with the metadata has the file that tells, and it may come first or last. */
static void note_same_boot(struct recover_dirs *dirs, struct data_dir *added)
{
    for (struct data_dir *dir = dirs->at; dir <= added; dir++) {
        judge_last_boot(added, dir);
        judge_last_boot(dir, added);
    }
}

struct data_dir *recover_add_dir(struct recover *recover, struct recover_dirs *dirs, const char *path)
{
    bool writes = recover->execute && dirs == &recover->dirs;

    for (unsigned i = 0; i < dirs->count; i++)
        if (strcmp(dirs->at[i].path, path) == 0)
            return &dirs->at[i];
    if (dirs->at == NULL)
        dirs->at = calloc(RECOVER_DIRS_MAX, sizeof *dirs->at);
    if (dirs->at == NULL || dirs->count == RECOVER_DIRS_MAX) {
        cli_error(&recover->cli, "%s: too many directories", path);
        return NULL;
    }
    if (data_dir_open(&recover->cli, path, writes ? DATA_WRITE : DATA_READ, &dirs->at[dirs->count])) {
        note_same_boot(dirs, &dirs->at[dirs->count]);
        return &dirs->at[dirs->count++];
    }
    data_dir_close(&dirs->at[dirs->count]);
    return NULL;
}

void recover_close_dirs(struct recover_dirs *dirs)
{
    for (unsigned i = 0; i < dirs->count; i++)
        data_dir_close(&dirs->at[i]);
    free(dirs->at);
    *dirs = (struct recover_dirs){0};
}

struct data_dir *recover_dir_with(const struct recover_dirs *dirs, const char *name)
{
    for (unsigned i = 0; i < dirs->count; i++)
        if (data_dir_has(&dirs->at[i], name))
            return &dirs->at[i];
    return NULL;
}

struct data_dir *recover_dir_of_id(const struct recover_dirs *dirs, const struct uuid *id)
{
    for (unsigned i = 0; i < dirs->count && !uuid_is_zero(id); i++)
        if (dirs->at[i].meta_status == PST_OK && uuid_equal(&dirs->at[i].meta.directory_id, id))
            return &dirs->at[i];
    return NULL;
}

struct data_dir *recover_metadata_dir(const struct recover_dirs *dirs)
{
    for (unsigned i = 0; i < dirs->count; i++)
        if (metadata_is_kept_in(dirs->at[i].path))
            return &dirs->at[i];
    return NULL;
}

static const struct data_dir *first_identified(const struct recover_dirs *dirs)
{
    for (unsigned i = 0; i < dirs->count; i++)
        if (dirs->at[i].meta_status == PST_OK)
            return &dirs->at[i];
    return NULL;
}

/* The backup of any node of the cluster will do for records. */
static bool check_backup_dir(const struct recover *recover, const struct data_dir *backup,
                             const struct data_dir *own)
{
    const char *fault = NULL;

    if (backup->meta_status != PST_OK)
        fault = "has no readable " META_PROPERTIES_FILE "; expected a copy of a whole data directory";
    else if (own != NULL && strcmp(backup->meta.cluster_id, own->meta.cluster_id) != 0)
        fault = "is the backup of another cluster";
    for (unsigned i = 0; i < recover->dirs.count; i++)
        if (strcmp(backup->path, recover->dirs.at[i].path) == 0)
            fault = "cannot be its own backup";
    if (fault != NULL)
        cli_error(&recover->cli, "%s %s", backup->path, fault);
    else if (backup->unreplayed_count > 0)
        cli_error(&recover->cli, "%s: " DATA_UNREPLAYED_TEXT "; first run `penstock recover --replay %s`",
                  backup->path, backup->path);
    return fault == NULL && backup->unreplayed_count == 0;
}

bool recover_check_dirs(struct recover *recover)
{
    const struct data_dir *own = first_identified(&recover->dirs);
    bool has_data = false;

    recover->is_member = false;
    for (unsigned i = 0; i < recover->dirs.count; i++) {
        const struct data_dir *dir = &recover->dirs.at[i];

        has_data |= dir->meta_status != PST_NOT_FOUND || data_dir_has(dir, METADATA_DIR_NAME) ||
                    dir->checkpoints[DATA_RECOVERY_POINT] != NULL;
        recover->is_member |= dir->is_member;
        if (own != NULL && dir->meta_status == PST_OK &&
            (dir->meta.node_id != own->meta.node_id ||
             strcmp(dir->meta.cluster_id, own->meta.cluster_id) != 0)) {
            cli_error(&recover->cli, "%s and %s belong to different brokers; take one broker at a time",
                      own->path, dir->path);
            return false;
        }
    }
    if (!has_data) {
        cli_error(&recover->cli,
                  "%s has no " META_PROPERTIES_FILE
                  "; expected a data directory (log.dirs) or a partition's folder in one",
                  recover->dirs.at[0].path);
        return false;
    }
    for (unsigned i = 0; i < recover->backups.count; i++)
        if (!check_backup_dir(recover, &recover->backups.at[i], own))
            return false;
    return recover_read_restores(recover);
}

void recover_report_journals(struct recover *recover)
{
    for (const struct data_dir *dir = recover->dirs.at; dir < recover->dirs.at + recover->dirs.count; dir++)
        if (dir->journal.is_damaged)
            recover_report(recover, RECOVER_NOTE, dir->path, NULL,
                           "the journal is damaged, so any partition may lack records from just before the "
                           "crash. The broker lists that as a loss");
}

/* ---- meta.properties ---- */

/* Another directory or a single node's backup knows the cluster and the node. The directory gets a new id. */
static bool write_identity(struct recover *recover, struct data_dir *dir, const struct data_dir *model)
{
    char path[PATH_MAX], kept[PATH_MAX];

    tree_path(dir->path, META_PROPERTIES_FILE, path);
    if (dir->meta_status == PST_CORRUPT && !recover_check(recover, tree_set_aside(path, kept), path))
        return false;
    dir->meta = model->meta;
    dir->meta.directory_id = uuid_random();
    dir->meta_status = meta_properties_save(&posix_files, dir->path, &dir->meta);
    if (dir->meta_status == PST_OK)
        recover_report(recover, RECOVER_REPAIRED, path, NULL, "wrote the file with the ids of %s",
                       model->path);
    return recover_check(recover, dir->meta_status, path);
}

static bool recover_identity(struct recover *recover, struct data_dir *dir)
{
    const struct data_dir *model = first_identified(&recover->dirs);
    char path[PATH_MAX];

    if (dir->meta_status == PST_OK)
        return true;
    if (model == NULL && !recover->is_member)
        model = first_identified(&recover->backups);
    tree_path(dir->path, META_PROPERTIES_FILE, path);
    if (dir->meta_status == PST_UNSUPPORTED)
        recover_report(recover, RECOVER_BLOCKED, path, NULL,
                       "a later release wrote it, or penstock restore has not finished");
    else if (dir->meta_status != PST_CORRUPT && dir->meta_status != PST_NOT_FOUND)
        recover_check(recover, dir->meta_status, path);
    else if (model != NULL && recover->execute)
        return write_identity(recover, dir, model);
    else if (model != NULL)
        recover_report(recover, RECOVER_REPAIRABLE, path, NULL,
                       "the file is unusable, and %s has its ids. The rest can be examined after this repair",
                       model->path);
    else if (dir->meta_status == PST_CORRUPT)
        recover_report(recover, RECOVER_BLOCKED, path, NULL,
                       "the file is damaged. Add --from BACKUP, or run `penstock recover --set-aside %s` and "
                       "start the broker with its former node.id and cluster id",
                       path);
    else
        recover_report(recover, RECOVER_BLOCKED, path, NULL,
                       "the file is missing. Add --from BACKUP, or start the broker with its former node.id "
                       "and cluster id");
    return false;
}

/* ---- the metadata ---- */

enum pst_status recover_load_metadata(struct recover *recover, const struct data_dir *dir,
                                      struct metadata_repair repair)
{
    const struct data_dir *backup = recover_metadata_dir(&recover->backups);
    const char *paths[RECOVER_DIRS_MAX];

    metadata_findings_free(&recover->metadata);
    recover->metadata = (struct metadata_findings){0};
    if (dir == NULL)
        return PST_OK;
    for (unsigned i = 0; i < recover->dirs.count; i++)
        paths[i] = recover->dirs.at[i].path;
    repair.files = &posix_files;
    repair.dir = dir->path;
    repair.backup_dir = backup == NULL ? NULL : backup->path;
    repair.download = recover_describe_download(recover, backup);
    repair.log_dirs = paths;
    repair.log_dir_count = recover->dirs.count;
    repair.now_ms = clock_wall_ms(&real_clock);
    return metadata_repair_run(&repair, &recover->metadata);
}

static void report_metadata(struct recover *recover, enum pst_status status)
{
    const struct metadata_findings *found = &recover->metadata;
    struct str rest = buf_view(&found->text);
    enum recover_outcome outcome = RECOVER_NOTE;
    struct str line;

    if (status != PST_OK)
        outcome = RECOVER_BLOCKED;
    else if (found->condition == METADATA_LOST)
        outcome = found->is_repaired ? RECOVER_GIVEN_UP : RECOVER_DAMAGED;
    else if (found->is_repaired || found->condition == METADATA_IN_BACKUP)
        outcome = found->is_repaired ? RECOVER_REPAIRED : RECOVER_REPAIRABLE;
    while (rest.length > 0 && str_next_part(&rest, '\n', &line)) {
        str_take_prefix(&line, METADATA_DIR_NAME ": ");
        recover_report(recover, outcome, METADATA_DIR_NAME, NULL, "%.*s", STR_FORMAT(line));
        outcome = RECOVER_NOTE;
    }
    if (found->is_repaired || found->condition == METADATA_REPAIRABLE)
        recover_report(recover, RECOVER_NOTE, METADATA_DIR_NAME, NULL, "%s",
                       found->is_repaired ? "The repair is done."
                                          : "The broker makes this repair when it starts.");
}

/* New metadata beside the real one could take its place, so the operator has to confirm that there
 * is none. */
static bool report_absent_metadata(struct recover *recover)
{
    for (unsigned i = 0; i < recover->dirs.count; i++)
        recover->lacks_metadata |= recover->dirs.at[i].partition_count > 0;
    if (recover->lacks_metadata)
        recover_report(recover, RECOVER_DAMAGED, METADATA_DIR_NAME, NULL,
                       "the metadata is missing. If the broker has another directory, such as "
                       "metadata.log.dir, name that too. "
                       "A member of a cluster only needs a start. On a single node without a backup, the "
                       "topics can be rebuilt "
                       "from their folders, but settings, users and ACLs are lost");
    return !recover->lacks_metadata || !recover->execute;
}

bool recover_metadata(struct recover *recover)
{
    struct metadata_repair repair = {.execute = recover->execute, .accepts_loss = recover->accepts_loss};
    const struct data_dir *home = recover_metadata_dir(&recover->dirs);
    enum pst_status status;

    if (home == NULL && recover->makes_metadata) {
        home = recover->dirs.at;
        recover->lacks_metadata = true;
    }
    for (unsigned i = 0; i < recover->dirs.count; i++) {
        struct data_dir *dir = &recover->dirs.at[i];

        /* A start gives any other directory a new file. */
        if ((dir == home || dir->meta_status != PST_NOT_FOUND) && !recover_identity(recover, dir))
            return false;
    }
    if (recover->is_member)
        return true;
    if (home == NULL)
        return report_absent_metadata(recover);
    status = recover_load_metadata(recover, home, repair);
    report_metadata(recover, status);
    return status == PST_OK || !recover->execute;
}

const struct metadata_topic *recover_topic_of(const struct recover *recover, const char *name)
{
    const struct metadata_image *image = recover->metadata.image;
    struct str topic;
    int32_t partition;

    if (image == NULL || !log_dir_name_parse(str_of(name), &topic, &partition) ||
        !metadata_has_partition(image, topic, partition))
        return NULL;
    return metadata_topic_find(image, topic);
}

bool recover_is_other_topic(const struct data_dir *dir, const char *name, const struct uuid *topic_id)
{
    char path[PATH_MAX];
    const char *reason;
    struct uuid id;

    return partition_metadata_load(tree_path(dir->path, name, path), &id, &reason) == PST_OK &&
           !partition_metadata_may_name(&id, topic_id);
}

bool recover_is_stray(const struct recover *recover, const struct data_dir *dir, const char *name)
{
    const struct metadata_topic *topic = recover_topic_of(recover, name);

    return recover->metadata.image != NULL &&
           (topic == NULL || recover_is_other_topic(dir, name, &topic->id));
}

struct log_config recover_config_of(const struct recover *recover, const char *name)
{
    const struct metadata_topic *topic = recover_topic_of(recover, name);
    struct log_config config = offline_log_config;
    struct str policy = str_null();

    if (topic != NULL)
        policy = metadata_config_get(metadata_configs_find(recover->metadata.image, METADATA_RESOURCE_TOPIC,
                                                           metadata_topic_name(topic)),
                                     STR_LITERAL("cleanup.policy"));
    config.compact = str_list_has(policy, STR_LITERAL("compact"));
    config.is_being_filled =
        topic != NULL && extra_topic_is_being_filled(recover->metadata.image, metadata_topic_name(topic));
    if (topic != NULL)
        topic_writer_resolve(topic_mirror_setting(recover->metadata.image, metadata_topic_name(topic)).stage,
                             &config);
    return config;
}

bool recover_was_never_created(const struct recover *recover, const struct metadata_topic *topic,
                               int32_t index, const struct uuid *dir_id)
{
    const struct recover_dirs *dirs = &recover->dirs;
    const struct data_dir *home = recover_dir_of_id(dirs, dir_id);
    struct checkpointed_name listed = {.highest_offset = -1};

    for (unsigned i = 0; i < dirs->count; i++)
        for (unsigned kind = 0; kind < DATA_CHECKPOINT_COUNT; kind++)
            checkpointed_name_add(&listed, dirs->at[i].checkpoints[kind], metadata_topic_name(topic), index,
                                  &topic->id);
    return home != NULL && checkpointed_name_is_new(&listed, home->checkpoints[DATA_HIGH_WATERMARK] != NULL);
}
