#include "broker/tools/data_dir.h"

#include "broker/core/log/files/loss_list.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/incarnation.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/cluster_options.h"
#include "broker/tools/file_tree.h"
#include "common/array.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const char *const data_checkpoint_files[DATA_CHECKPOINT_COUNT] = {
    [DATA_RECOVERY_POINT] = CHECKPOINT_RECOVERY_POINT_FILE,
    [DATA_LOG_START] = CHECKPOINT_LOG_START_FILE,
    [DATA_CLEANED] = CHECKPOINT_CLEANER_FILE,
    [DATA_HIGH_WATERMARK] = CHECKPOINT_HIGH_WATERMARK_FILE,
};

static bool is_broker_running(const struct data_dir *dir)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char path[PATH_MAX];
    int fd = open(tree_path(dir->path, ".lock", path), O_RDONLY | O_CLOEXEC);
    bool is_running = fd >= 0 && fcntl(fd, F_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;

    if (fd >= 0)
        close(fd);
    return is_running;
}

static bool report_running_broker(const struct cli *cli, const struct data_dir *dir)
{
    cli_error(cli, "%s: in use by a running broker; stop it first", dir->path);
    return false;
}

static bool lock_data_dir(const struct cli *cli, struct data_dir *dir)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char path[PATH_MAX];

    dir->lock_fd = open(tree_path(dir->path, ".lock", path), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (dir->lock_fd < 0) {
        cli_error(cli, "%s: %s", path, strerror(errno));
        return false;
    }
    if (fcntl(dir->lock_fd, F_OFD_SETLK, &whole) == 0)
        return true;
    if (errno == EAGAIN || errno == EACCES)
        return report_running_broker(cli, dir);
    cli_error(cli, "%s: locking failed: %s", path, strerror(errno));
    return false;
}

static enum pst_status note_unreplayed(void *arg, const char *folder, int64_t base_offset, int64_t position)
{
    struct data_dir *dir = arg;
    struct unreplayed_segment *added;

    if (!ARRAY_RESERVE(dir->unreplayed, dir->unreplayed_capacity, dir->unreplayed_count + 1))
        return PST_NOMEM;
    added = &dir->unreplayed[dir->unreplayed_count++];
    snprintf(added->folder, sizeof added->folder, "%s", folder);
    added->base_offset = base_offset;
    added->position = position;
    return PST_OK;
}

static bool lists_damaged_journal(const struct data_dir *dir)
{
    struct loss_list *losses = loss_list_load(&posix_files, dir->path, 0);
    bool is_listed = losses != NULL && loss_list_has_cause(losses, LOSS_JOURNAL_DAMAGED);

    loss_list_free(losses);
    return is_listed;
}

static bool read_journal(const struct cli *cli, struct data_dir *dir, bool replays)
{
    char *text;
    enum pst_status status =
        replays ? journal_replay_path(dir->path, clock_wall_ms(&real_clock), &dir->journal, &text)
                : journal_compare(dir->path, note_unreplayed, dir, &dir->journal, &text);

    if (status != PST_OK && text != NULL)
        cli_error(cli, "%s", text);
    else if (status != PST_OK)
        cli_error(cli, "%s: cannot read the journal: %s", dir->path, pst_status_text(status));
    free(text);
    dir->has_damaged_journal = dir->journal.is_damaged || lists_damaged_journal(dir);
    return status == PST_OK;
}

static void read_data_dir(struct data_dir *dir)
{
    char path[PATH_MAX];
    const char *reason;

    dir->clean = clean_shutdown_exists(dir->path);
    dir->is_member = incarnation_was_here(tree_path(dir->path, METADATA_DIR_NAME, path)) ||
                     (data_dir_has(dir, CONTROLLER_DIR_NAME) && !data_dir_has(dir, METADATA_DIR_NAME));
    dir->meta_status = meta_properties_load(dir->path, &dir->meta, &reason);
    for (int i = 0; i < DATA_CHECKPOINT_COUNT; i++) {
        enum pst_status status =
            offset_checkpoint_load(dir->path, data_checkpoint_files[i], &dir->checkpoints[i], &reason);

        if (status != PST_OK && status != PST_NOT_FOUND)
            dir->bad_checkpoint = data_checkpoint_files[i];
    }
    dir->partition_count = data_dir_has(dir, METADATA_DIR_NAME);
    for (int i = 0; i < dir->entry_count; i++)
        dir->partition_count += data_is_partition(dir->entries[i]->d_name);
}

static int is_folder_entry(const struct dirent *entry)
{
    return entry->d_type != DT_REG && entry->d_name[0] != '.';
}

bool data_dir_open(const struct cli *cli, const char *path, enum data_access access, struct data_dir *ret)
{
    bool is_running;

    *ret = (struct data_dir){.path = realpath(path, NULL), .lock_fd = -1};
    is_running = ret->path != NULL && is_broker_running(ret);
    if (is_running && access != DATA_READ_LIVE)
        return report_running_broker(cli, ret);
    if (ret->path != NULL && access == DATA_WRITE && !lock_data_dir(cli, ret))
        return false;
    if (ret->path == NULL ||
        (ret->entry_count = scandir(ret->path, &ret->entries, is_folder_entry, alphasort)) < 0) {
        cli_error(cli, "%s: %s", path, strerror(errno));
        return false;
    }
    read_data_dir(ret);
    /* The segments of a running broker lack nothing, and its journal keeps changing. */
    return is_running || read_journal(cli, ret, access == DATA_WRITE);
}

void data_dir_close(struct data_dir *dir)
{
    if (dir->path == NULL)
        return;
    if (dir->lock_fd >= 0)
        close(dir->lock_fd);
    for (int i = 0; i < DATA_CHECKPOINT_COUNT; i++)
        offset_checkpoint_free(dir->checkpoints[i]);
    for (int i = 0; i < dir->entry_count; i++)
        free(dir->entries[i]);
    free(dir->entries);
    free(dir->unreplayed);
    free(dir->path);
    dir->path = NULL;
}

bool data_dir_has(const struct data_dir *dir, const char *name)
{
    char path[PATH_MAX];

    return access(tree_path(dir->path, name, path), F_OK) == 0;
}

const struct unreplayed_segment *data_dir_unreplayed(const struct data_dir *dir, const char *name)
{
    for (size_t i = 0; i < dir->unreplayed_count; i++)
        if (strcmp(dir->unreplayed[i].folder, name) == 0)
            return &dir->unreplayed[i];
    return NULL;
}

static int64_t checkpointed_offset(const struct data_dir *dir, enum data_checkpoint kind, const char *name)
{
    struct str topic;
    int32_t partition;

    if (dir->checkpoints[kind] == NULL || !log_dir_name_parse(str_of(name), &topic, &partition))
        return -1;
    return offset_checkpoint_find(dir->checkpoints[kind], topic, partition);
}

struct log_opening data_dir_opening(const struct data_dir *dir, const char *name)
{
    return (struct log_opening){.clean = dir->clean,
                                .has_all_writes = dir->has_all_writes,
                                .is_copy = dir->is_copy,
                                .has_damaged_journal = dir->has_damaged_journal,
                                .recovery_point = checkpointed_offset(dir, DATA_RECOVERY_POINT, name),
                                .log_start_checkpoint = checkpointed_offset(dir, DATA_LOG_START, name),
                                .cleaner_checkpoint = checkpointed_offset(dir, DATA_CLEANED, name),
                                .high_watermark_checkpoint =
                                    checkpointed_offset(dir, DATA_HIGH_WATERMARK, name)};
}

enum pst_status data_dir_set_offset(struct data_dir *dir, enum data_checkpoint kind, const char *name,
                                    int64_t offset)
{
    struct offset_checkpoint *old = dir->checkpoints[kind];
    struct offset_checkpoint *changed;
    enum pst_status status;
    struct str topic;
    int32_t partition;

    if (checkpointed_offset(dir, kind, name) == offset ||
        !log_dir_name_parse(str_of(name), &topic, &partition))
        return PST_OK;
    changed = offset_checkpoint_new();
    if (changed == NULL)
        return PST_NOMEM;
    status = offset < 0 ? PST_OK : offset_checkpoint_add(changed, topic, partition, offset);
    for (unsigned i = 0; old != NULL && i < offset_checkpoint_count(old) && status == PST_OK; i++) {
        struct offset_checkpoint_entry entry = offset_checkpoint_entry(old, i);

        if (entry.partition != partition || !str_equal(entry.topic, topic))
            status = offset_checkpoint_add(changed, entry.topic, entry.partition, entry.offset);
    }
    offset_checkpoint_sort(changed);
    if (status == PST_OK)
        status = offset_checkpoint_save(changed, &posix_files, dir->path, data_checkpoint_files[kind]);
    dir->checkpoints[kind] = status == PST_OK ? changed : old;
    offset_checkpoint_free(status == PST_OK ? old : changed);
    return status;
}
