#include "broker/services/backup/copy_task.h"

#include "broker/core/log/files/segment_gap.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/services/backup/copy_parts.h"
#include "broker/services/backup/copy_sweep.h"
#include "broker/services/tier/remote/catalog.h"
#include "broker/services/tier/tier.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#define DEPOSED_MS 60000 /* a broker that hears from the controllers learns of its successor in this time */

/* The state of one run. */
struct copy_run {
    struct copy_task *copy;
    const struct backup_settings *settings;
    struct backup_folder *folder;
    bool has_previous;
    struct stored_copy previous; /* the newest copy; its list is zeroed if it is damaged */
    int64_t now_ms;
};

/* ---- the previous copy ---- */

static enum pst_status load_previous_copy(struct copy_run *run)
{
    enum pst_status status = backup_folder_list(run->folder);
    const struct backup_object *newest = backup_folder_newest(run->folder, BACKUP_LIST);

    if (status != PST_OK || newest == NULL)
        return status;
    run->has_previous = true;
    status = backup_folder_get_copy(run->folder, newest, &run->previous);
    if (status != PST_CORRUPT)
        return status;
    copy_list_free(&run->previous.list);
    return PST_OK;
}

/* Whether the log continues the history of the previous copy. */
static bool continues_previous(const struct copy_run *run)
{
    const struct copy_list *list = &run->previous.list;
    struct partition *partition = run->copy->partition;
    struct log_offsets offsets;
    int64_t epoch_end;
    int32_t epoch;

    if (list->end_offset != run->previous.version.offset)
        return false;
    if (!partition_offsets(partition, &offsets) || list->end_offset > offsets.end)
        return false;
    if (list->last_epoch < 0 || list->end_offset <= offsets.start)
        return true;
    return partition_epoch_end(partition, list->last_epoch, -1, &epoch, &epoch_end) &&
           epoch == list->last_epoch && epoch_end >= list->end_offset;
}

/* Whether the operator has accepted a loss in a file from which the previous copy was made. */
static bool was_source_given_up(const struct copy_run *run)
{
    const struct copy_list *list = &run->previous.list;
    bool is_found = false;
    struct log_hold hold;

    if (!partition_hold_log(run->copy->partition, &hold))
        return false;
    for (size_t i = 0; i < list->part_count && !is_found; i++) {
        char *path = segment_file_path(hold.path, list->parts[i].object.base_offset, DAMAGED_FILE_SUFFIX);
        struct stat file;

        is_found = path != NULL && stat(path, &file) == 0 && file.st_ino == list->parts[i].inode;
        free(path);
    }
    partition_release_log(run->copy->partition, &hold);
    return is_found;
}

/* A copy with records that the log has lost may be their last one, so it is never deleted. */
static enum pst_status keep_previous_copy(const struct copy_run *run)
{
    const struct partition *partition = run->copy->partition;
    struct backup_object keep = {.kind = BACKUP_KEEP, .version = run->previous.version};
    struct tier_key key = backup_object_key(run->folder->prefix.text, &keep);
    enum pst_status status;

    if (copy_is_kept(run->folder, &keep.version))
        return PST_OK;
    status = backup_task_put(&run->copy->task, run->folder, &keep, &(struct buf){0});
    if (status == PST_OK)
        LOG_WARN("backup.copy.kept",
                 "topic=%s partition=%d end_offset=%" PRId64
                 " reason=\"the bucket's copy may have records that "
                 "the log lacks\" help=\"it stays in the bucket until you delete %s\"",
                 partition->topic, partition->index, keep.version.offset, key.text);
    return status;
}

/* The error still names the damage afterwards. The next attempt repeats this if it fails. */
static void keep_copy_after_damage(const struct copy_run *run)
{
    struct store_error damage = *run->folder->error;

    (void)keep_previous_copy(run);
    *run->folder->error = damage;
}

/* ---- writing ---- */

/* A later copy usually comes from this broker's successor. If there is none, the log has gone back in time.
 */
static bool has_no_successor(const struct copy_run *run)
{
    struct metadata *metadata = run->settings->metadata;
    struct copy_task *copy = run->copy;

    if (metadata_is_standalone(metadata))
        return true;
    if (copy->outranked_ms == 0 || quorum_may_be_stale(metadata) || !partition_is_led(copy->partition))
        copy->outranked_ms = run->now_ms;
    return run->now_ms - copy->outranked_ms >= DEPOSED_MS;
}

/* Returns false if the bucket has a later copy from another leader. */
static bool choose_copy_version(const struct copy_run *run, const struct log_capture *capture,
                                struct backup_version *ret)
{
    const struct backup_version *previous = &run->previous.version;

    *ret = backup_task_version(&run->copy->task);
    if (previous->generation == ret->generation)
        ret->timeline = max_i64(ret->timeline, previous->timeline);
    ret->epoch = max_i64(max_i64(run->copy->led_epoch, capture->last_epoch), 0);
    ret->offset = capture->offsets.high_watermark;
    ret->time_ms = backup_folder_next_time(run->folder, BACKUP_LIST, run->now_ms);
    if (backup_version_compare(ret, previous) < 0) {
        if (!has_no_successor(run))
            return false;
        ret->timeline++;
    }
    run->copy->outranked_ms = 0;
    return true;
}

static bool repeats_previous(const struct copy_upload *upload)
{
    const struct stored_copy *previous = upload->previous;

    return !upload->has_changes && previous->version.generation == upload->version.generation &&
           previous->list.start_offset == upload->list.start_offset &&
           previous->list.end_offset == upload->list.end_offset;
}

/* The list completes the copy. Another broker may have deleted a reused part meanwhile, which the second
 * listing shows. */
static enum pst_status put_copy_list(const struct copy_run *run, const struct copy_upload *upload)
{
    struct backup_object object = {.kind = BACKUP_LIST, .version = upload->version};
    struct copy_list decoded;
    struct buf content;
    enum pst_status status;

    object.version.time_ms = max_i64(object.version.time_ms, clock_wall_ms(run->settings->clock));
    copy_list_encode(&upload->list, &content);
    if (content.status == PST_OK) { /* a damaged transaction index must not make the newest list unreadable */
        content.status = copy_list_decode(buf_view(&content), &decoded);
        copy_list_free(&decoded);
    }
    status = backup_task_put(&run->copy->task, run->folder, &object, &content);
    if (status == PST_OK)
        status = backup_folder_list(run->folder);
    return status == PST_OK ? backup_folder_check_parts(run->folder, &upload->list) : status;
}

static enum pst_status write_captured(const struct copy_run *run, struct log_capture *capture)
{
    struct copy_task *copy = run->copy;
    struct copy_upload upload = {.tier = run->settings->tier,
                                 .partition = copy->partition,
                                 .folder = run->folder,
                                 .previous = &run->previous,
                                 .capture = capture};
    enum pst_status status = PST_OK;

    if (!choose_copy_version(run, capture, &upload.version))
        return copy->is_final && run->previous.version.offset >= upload.version.offset ? PST_OK : PST_AGAIN;
    if (run->has_previous && (!continues_previous(run) || was_source_given_up(run)))
        status = keep_previous_copy(run);
    if (status == PST_OK)
        status = copy_upload_parts(&upload);
    if (status == PST_CORRUPT && run->has_previous)
        keep_copy_after_damage(run);
    upload.list.time_ms = copy->led_ms;
    if (status == PST_OK && !repeats_previous(&upload))
        status = put_copy_list(run, &upload);
    copy->saved.size_bytes = copy_list_bytes(&upload.list);
    copy_list_free(&upload.list);
    return status;
}

/* A broker that has led only briefly has not listed the objects yet. The lookup asks for that. */
static enum pst_status find_tail_start(struct copy_task *copy)
{
    struct log_offsets offsets;
    struct tier_object object;
    enum pst_status status = PST_OK;

    if (!partition_offsets(copy->partition, &offsets))
        return PST_OFFLINE;
    copy->tiered_end = offsets.local_start;
    while (status == PST_OK && copy->tiered_end < offsets.high_watermark) {
        status = remote_log_find(copy->partition->remote, copy->tiered_end, &object);
        if (status == PST_OK)
            copy->tiered_end = object.next_offset;
    }
    return status == PST_OK || status == PST_CORRUPT ? PST_OK : PST_AGAIN;
}

static enum pst_status write_log_copy(const struct copy_run *run)
{
    struct copy_task *copy = run->copy;
    struct log_capture capture;
    enum pst_status status = partition_capture(copy->partition, copy->tiered_end, &capture);

    copy->passed_ms = 0;
    copy->saved = (struct saved_log){.start_offset = capture.offsets.start,
                                     .end_offset = capture.offsets.high_watermark,
                                     .time_ms = run->now_ms};
    if (status == PST_OK && (copy->goal == COPY_WHOLE || copy->tiered_end < copy->saved.end_offset))
        status = write_captured(run, &capture);
    log_capture_free(&capture);
    return status;
}

/* ---- deleting ---- */

/* A restore may still be reading a copy, so it stays for a while after its successor is complete. */
static enum pst_status delete_replaced_copies(const struct copy_run *run)
{
    const struct backup_folder *folder = run->folder;
    const struct backup_object *oldest = NULL;
    int64_t until_ms = clock_wall_ms(run->settings->clock) - run->settings->options->tier_delete_delay_ms;

    for (size_t i = 0; i < folder->count; i++)
        if (folder->objects[i].kind == BACKUP_LIST && folder->objects[i].version.time_ms <= until_ms)
            oldest = &folder->objects[i];
    run->copy->has_leftovers = oldest != backup_folder_newest(folder, BACKUP_LIST);
    return oldest == NULL ? PST_OK : copy_sweep(&run->copy->task, folder, &oldest->version);
}

static enum pst_status delete_passed_copies(const struct copy_run *run)
{
    struct copy_task *copy = run->copy;
    const struct backup_object *part = backup_folder_newest(run->folder, BACKUP_PART);
    struct backup_version oldest = run->previous.version;

    if (!run->has_previous && part == NULL)
        return PST_OK;
    if (!run->has_previous) /* an upload or a deletion was interrupted */
        oldest = part->version;
    else if (!continues_previous(run))
        return keep_previous_copy(run);
    copy->has_leftovers = true;
    if (copy->tiered_end < oldest.offset) {
        copy->passed_ms = 0;
        return PST_OK;
    }
    if (copy->passed_ms < oldest.time_ms)
        copy->passed_ms = run->now_ms;
    if (run->now_ms - copy->passed_ms < run->settings->options->tier_delete_delay_ms)
        return PST_OK;
    copy->has_leftovers = false;
    oldest.time_ms++;
    return copy_sweep(&copy->task, run->folder, &oldest);
}

static bool still_leads(const struct copy_task *copy)
{
    return partition_is_led(copy->partition) && partition_leader_epoch(copy->partition) == copy->led_epoch;
}

/* A failure here does not make the backup less complete. */
static void delete_old_copies(const struct copy_run *run)
{
    struct copy_task *copy = run->copy;
    enum pst_status status = PST_AGAIN;

    copy->has_leftovers = false;
    if (!copy->is_final && still_leads(copy) && !quorum_may_be_stale(run->settings->metadata))
        status = copy->goal == COPY_NOTHING ? delete_passed_copies(run) : delete_replaced_copies(run);
    if (backup_note_cleanup(run->folder, status))
        copy->has_leftovers = true;
}

enum pst_status copy_task_run(struct backup_task *task, struct backup_folder *folder)
{
    struct copy_task *copy = CONTAINER_OF(task, struct copy_task, task);
    const struct partition *partition = copy->partition;
    struct copy_run run = {.copy = copy, .settings = task->settings, .folder = folder};
    enum pst_status status;

    folder->prefix = backup_copy_prefix(tier_cluster_id(run.settings->tier), partition_topic(partition),
                                        &partition->topic_id, partition->index);
    status = copy->goal == COPY_TAIL ? find_tail_start(copy) : PST_OK;
    if (status == PST_OK)
        status = load_previous_copy(&run);
    run.now_ms = clock_wall_ms(run.settings->clock);
    if (status == PST_OK && copy->goal != COPY_NOTHING)
        status = copy->is_final || still_leads(copy) ? write_log_copy(&run) : PST_AGAIN;
    if (status == PST_OK)
        delete_old_copies(&run);
    stored_copy_free(&run.previous);
    return partition->deleted ? PST_AGAIN : status;
}
