/* penstock recover: the partitions. Each is examined on a scratch log, and its real files are opened only if
 * there is something to repair. */
#include "broker/tools/recover/recover.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/loss_list.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/backup/bucket_note.h"
#include "broker/tools/recover/salvage.h"
#include "common/minmax.h"
#include "protocol/access/topic_name.h"
#include "protocol/txn_marker.h"

#include <stdlib.h>

struct partition_check {
    struct recover *recover;
    struct data_dir *dir;
    const char *name;
    struct log_config config;
    struct uuid topic_id; /* zero: unknown */
    const struct data_dir *backup_dir;
    struct scratch_log backup;
    int64_t original_end; /* of the backup, as recover_original_end returns it */
    bool needs_repair;
    int64_t end_offset; /* of the log, with what the backup adds */
};

/* Without a single node's metadata, the log is opened as a replica, whose end never moves past
 * its records. */
static bool opens_as_replica(const struct recover *recover)
{
    return recover->metadata.image == NULL;
}

enum pst_status recover_open_log(const struct recover *recover, const char *name,
                                 const struct log_opening *opening, struct log **ret)
{
    struct log_env env = {.clock = &real_clock,
                          .files = &posix_files,
                          .workers = recover->workers,
                          .syncers = recover->workers,
                          .replicated = opens_as_replica(recover)};
    struct log_config config = recover_config_of(recover, name);
    char *text;
    enum pst_status status = log_open(&env, NULL, opening, &config, ret, &text);

    if (text != NULL)
        cli_error(&recover->cli, "%s", text);
    free(text);
    return status;
}

static struct scratch_log scratch_log_of_check(const struct partition_check *check)
{
    return (struct scratch_log){.workers = check->recover->workers,
                                .config = &check->config,
                                .is_replica = opens_as_replica(check->recover),
                                .ignores_topic_id = !opens_as_replica(check->recover)};
}

static void note_first_loss(void *arg, const struct salvage_finding *finding)
{
    int64_t *offset = arg;

    if (finding->kind == SALVAGE_LOST || finding->kind == SALVAGE_GAP)
        *offset = min_i64(*offset, finding->gap.first);
}

/* Returns the end of a log that has nothing but the gap that a start leaves for a lost folder, or else 0. A
 * tiered log may also have only a gap on the disk, but that begins after its records. */
static int64_t end_of_bare_gap(const struct partition_check *check)
{
    struct scratch_log scratch = scratch_log_of_check(check);
    int64_t end = 0;

    if (scratch_log_open(&scratch, check->dir, check->name) && scratch.log != NULL &&
        log_size_bytes(scratch.log) == TXN_MARKER_BYTES && log_offsets(scratch.log).local_start == 0 &&
        log_ends_with_gap(scratch.log))
        end = log_offsets(scratch.log).end;
    scratch_log_close(&scratch);
    return end;
}

/* Whether the folder is missing, or as a start creates it for a lost partition. */
static bool is_blank_partition(const struct partition_check *check)
{
    char path[PATH_MAX];

    return !data_dir_has(check->dir, check->name) ||
           (data_dir_opening(check->dir, check->name).recovery_point <= 0 &&
            listing_is_blank(tree_path(check->dir->path, check->name, path)));
}

/* Returns the first offset that a backup could supply, or -1 without a readable log that has records. */
static int64_t first_lacking_offset(const struct partition_check *check)
{
    struct scratch_log scratch = scratch_log_of_check(check);
    int64_t offset = -1;

    if (!scratch.is_replica && is_blank_partition(check))
        return -1;
    if (end_of_bare_gap(check) == 0 && scratch_log_open(&scratch, check->dir, check->name) &&
        scratch.log != NULL) {
        offset = scratch.is_replica ? INT64_MAX : log_offsets(scratch.log).end;
        if (log_salvage(scratch.log, &(struct salvage){.report = note_first_loss, .arg = &offset}) != PST_OK)
            offset = -1;
    }
    scratch_log_close(&scratch);
    return offset;
}

/* Only the scratch log is truncated, so the backup's files stay as they are. */
static bool hide_added_records(struct partition_check *check)
{
    return log_offsets(check->backup.log).end <= check->original_end ||
           recover_check(check->recover, log_truncate(check->backup.log, check->original_end), check->name);
}

/* Returns false if the backup has the partition but cannot be read, because nothing may be given up then. */
static bool open_partition_backup(struct partition_check *check)
{
    struct recover *recover = check->recover;

    if (recover->bucket != NULL && !recover_download(recover, check->name, &check->topic_id,
                                                     first_lacking_offset(check), &check->backup_dir))
        return false;
    for (unsigned i = 0; i < recover->backups.count && check->backup_dir == NULL; i++) {
        const struct data_dir *dir = &recover->backups.at[i];

        if (!data_dir_has(dir, check->name) || recover_is_other_topic(dir, check->name, &check->topic_id))
            continue;
        check->original_end = recover_original_end(recover, dir, check->name, &check->topic_id);
        if (check->original_end >= 0)
            check->backup_dir = dir;
    }
    check->backup =
        (struct scratch_log){.workers = recover->workers, .config = &check->config, .reads_txns = true};
    if (check->backup_dir == NULL)
        return true;
    if (scratch_log_open(&check->backup, check->backup_dir, check->name) && check->backup.log != NULL)
        return hide_added_records(check);
    recover_report(recover, RECOVER_BLOCKED, check->name, NULL, "its backup cannot be read: %s",
                   check->backup.reason);
    return false;
}

/* ---- records ---- */

static int64_t checkpointed_end(const struct partition_check *check)
{
    struct log_opening opening = data_dir_opening(check->dir, check->name);

    return max_i64(opening.recovery_point, opening.high_watermark_checkpoint);
}

static const char *effect_of_loss(const struct partition_check *check)
{
    if (text_starts_with(check->name, "__consumer_offsets-"))
        return "; without them, groups may go back to earlier offsets or lose theirs";
    if (text_starts_with(check->name, "__transaction_state-"))
        return "; without them, the broker may forget transactions";
    if (check->config.compact || data_dir_opening(check->dir, check->name).cleaner_checkpoint > 0)
        return "; without them, their keys have an older value or none";
    return "";
}

static bool may_loss_include(const struct loss *loss, const char *partition, int64_t offset)
{
    if (loss->cause == LOSS_UNLISTED || loss->cause == LOSS_LIST_DAMAGED)
        return true;
    return (loss->cause == LOSS_END_MISSING || loss->cause == LOSS_FOLDER_MISSING) &&
           strcmp(loss->partition, partition) == 0 && loss->first_offset <= offset &&
           (loss->end_offset < 0 || offset < loss->end_offset);
}

/* A gap is much wider than its loss, so most of it remains when all records are back. Only the lists of
 * losses tell how far the records went. Returns true if memory runs out. */
static bool is_listed_as_lost(const struct partition_check *check, int64_t offset)
{
    const struct recover_dirs *dirs = &check->recover->dirs;
    struct loss losses[LOSSES_MAX];
    bool is_listed = false;

    for (unsigned i = 0; i < dirs->count && !is_listed; i++) {
        struct loss_list *list = loss_list_load(&posix_files, dirs->at[i].path, 0);
        unsigned count = list == NULL ? 0 : loss_list_copy(list, losses, LOSSES_MAX);

        is_listed = list == NULL;
        for (unsigned k = 0; k < count; k++)
            is_listed |= may_loss_include(&losses[k], check->name, offset);
        loss_list_free(list);
    }
    return is_listed;
}

static void print_salvage(void *arg, const struct salvage_finding *finding)
{
    struct partition_check *check = arg;
    struct recover *recover = check->recover;
    const struct log_gap *gap = &finding->gap;
    enum recover_outcome repair = finding->is_done ? RECOVER_REPAIRED : RECOVER_REPAIRABLE;
    char offsets[64];

    snprintf(offsets, sizeof offsets, "offsets %lld to %lld", (long long)gap->first, (long long)gap->end - 1);
    switch (finding->kind) {
    case SALVAGE_LOST:
        if (finding->is_done)
            recover_report(recover, RECOVER_GIVEN_UP, check->name, gap, "gave up %s", offsets);
        else
            recover_report(recover, RECOVER_DAMAGED, check->name, gap, "%s are missing or damaged%s%s",
                           offsets,
                           recover->backup_path_count > 0 ? ", and the backup cannot supply them" : "",
                           effect_of_loss(check));
        break;
    case SALVAGE_IN_BACKUP:
        check->end_offset = max_i64(check->end_offset, gap->end);
        if (finding->is_done)
            recover_report(recover, repair, check->name, gap, "restored %s from the backup", offsets);
        else if (recover->execute)
            recover_report(
                recover, RECOVER_NOTE, check->name, gap,
                "the backup has %s, which --accept-loss restores when it gives up their neighbours", offsets);
        else
            recover_report(recover, repair, check->name, gap, "%s can be restored from the backup", offsets);
        break;
    case SALVAGE_HARMLESS:
        recover_report(recover, repair, check->name, NULL,
                       "%s a wrong index or surplus bytes before offset %lld; all records are there",
                       finding->is_done ? "repaired" : "has", (long long)gap->end);
        break;
    case SALVAGE_ABORTED:
        recover_report(recover, RECOVER_GIVEN_UP, check->name, NULL,
                       "the transaction of producer %lld in %s counts as aborted, because no file has its "
                       "outcome. If it was committed, read its records with read_uncommitted before a "
                       "compaction removes them, and send them again",
                       (long long)finding->producer_id, offsets);
        break;
    case SALVAGE_GAP:
        if (recover->backup_path_count > 0 || !is_listed_as_lost(check, gap->first))
            break;
        recover->has_gaps = true;
        recover_report(
            recover, RECOVER_NOTE, check->name, NULL,
            "has a gap from offset %lld on, where the broker once went on without its newest records",
            (long long)gap->first);
        break;
    case SALVAGE_OUTDATED:
    case SALVAGE_DIVERGED:
        recover_report(
            recover, RECOVER_NOTE, check->name, gap,
            "the backup's %s are not used, because %s; %spenstock dump --export %s/%s prints them", offsets,
            finding->kind == SALVAGE_OUTDATED
                ? "they are from before a compaction and could bring back deleted keys"
                : "the log has given those offsets to other records",
            recover->bucket != NULL ? "after penstock restore --rehearse --download URL DIR, " : "",
            recover->bucket != NULL ? "DIR" : check->backup_dir->path, check->name);
        break;
    }
}

static void note_salvage(void *arg, const struct salvage_finding *finding)
{
    struct partition_check *check = arg;

    check->needs_repair |= finding->kind != SALVAGE_GAP;
}

/* Recovery is about to cut the log at end_offset. It would not keep the bad bytes, and on a replica nothing
 * after them either. */
static enum pst_status keep_cut_segments(const struct partition_check *check)
{
    struct segment_listing listing;
    char folder[PATH_MAX];
    enum pst_status status = listing_read(tree_path(check->dir->path, check->name, folder), &listing);

    if (status != PST_OK)
        return status;
    for (unsigned i = listing.count; i > 0 && status == PST_OK; i--) {
        int64_t base_offset = listing.segments[i - 1].base_offset;
        char *path = segment_file_path(folder, base_offset, ".log");
        char *kept = segment_kept_path(folder, base_offset);

        status = path == NULL || kept == NULL ? PST_NOMEM : tree_copy(path, kept);
        if (status != PST_OK && kept != NULL)
            tree_remove(kept);
        free(path);
        free(kept);
        if (base_offset <= check->end_offset)
            break;
    }
    free(listing.segments);
    return status == PST_OK ? file_sync_dir(&posix_files, folder) : status;
}

static enum pst_status settle_offline_end(const struct partition_check *check, struct log *log)
{
    enum pst_status status = log_settle_end(log);

    if (status != PST_AGAIN)
        return status;
    workers_drain(check->recover->workers);
    return log_settle_end(log);
}

/* A start would do the same, but only once it has asked the bucket. */
static enum pst_status give_up_end(struct partition_check *check, struct log *log)
{
    struct log_gap gap = {.first = log_offsets(log).end, .end = log_reached_offset(log)};
    enum pst_status status = settle_offline_end(check, log);

    if (status == PST_OK && gap.first < gap.end)
        print_salvage(check, &(struct salvage_finding){.kind = SALVAGE_LOST, .gap = gap, .is_done = true});
    check->end_offset = log_offsets(log).end;
    return status;
}

static enum pst_status repair_real_log(struct partition_check *check)
{
    struct salvage salvage = {.backup = check->backup.log,
                              .execute = true,
                              .accepts_loss = check->recover->accepts_loss,
                              .report = print_salvage,
                              .arg = check};
    struct log_opening opening = data_dir_opening(check->dir, check->name);
    enum pst_status status, closed;
    char path[PATH_MAX];
    struct log *log;

    opening.path = tree_path(check->dir->path, check->name, path);
    status = recover_open_log(check->recover, check->name, &opening, &log);
    if (status != PST_OK)
        return status;
    status = log_salvage(log, &salvage);
    if (status == PST_OK && check->recover->accepts_loss)
        status = give_up_end(check, log);
    closed = log_close(log);
    return status != PST_OK ? status : closed;
}

static bool has_bucket(const struct recover *recover)
{
    for (unsigned i = 0; i < recover->dirs.count; i++)
        if (text_file_find(recover->dirs.at[i].path, BUCKET_NOTE_FILE) == PST_OK)
            return true;
    return false;
}

/* A start gives every log a segment. Returns false if the folder cannot be read. */
static bool has_no_segments(const struct partition_check *check)
{
    struct segment_listing listing;
    char path[PATH_MAX];

    if (listing_read(tree_path(check->dir->path, check->name, path), &listing) != PST_OK)
        return false;
    free(listing.segments);
    return listing.count == 0;
}

/* Without a checkpoint, a start takes a folder without segments for that of a new partition. So an
 * examination sends the operator to the backup. */
static bool needs_backup_advice(const struct partition_check *check)
{
    const struct recover *recover = check->recover;

    return !recover->execute && recover->backup_path_count == 0 && !opens_as_replica(recover) &&
           checkpointed_end(check) <= 0 && has_no_segments(check);
}

static const char *advice_for_short_end(const struct partition_check *check)
{
    const struct recover *recover = check->recover;

    if (recover->is_member)
        return "The broker copies what the leader has";
    if (needs_backup_advice(check)) /* warn_of_emptied_folder names the command */
        return "Your backup may have them";
    if (has_bucket(recover) && !recover->accepts_loss)
        return "If its bucket may have them, the broker keeps the partition offline until it has asked the "
               "store; to go on without them, use --accept-loss";
    if (has_bucket(recover) || recover->backup_path_count > 0)
        return "The broker goes on without them";
    return "The broker goes on without them; if a backup has them, use --from before you start it";
}

/* A start goes on without these records, so they need no command. But a file that was removed or emptied is
 * no effect of a power cut or of a copy, and the operator may have a backup of it. */
static void report_short_end(struct partition_check *check, const struct scratch_log *scratch,
                             bool lacks_segments, bool has_lost_file)
{
    struct log_gap gap = {.first = check->end_offset, .end = checkpointed_end(check)};
    struct recover *recover = check->recover;
    const char *advice = advice_for_short_end(check);

    if (recover->cli.json && recover->accepts_loss) /* scripts take each range for one that was given up */
        return;
    if (scratch->truncated_bytes > 0)
        recover_report(
            recover, RECOVER_NOTE, check->name, NULL,
            "the last %lld bytes begin with an unfinished or bad batch, and recovery cuts them off%s",
            (long long)scratch->truncated_bytes,
            recover->is_member ? "" : "; it sets any later batches aside");
    if (gap.first < gap.end && has_lost_file)
        print_salvage(check, &(struct salvage_finding){.kind = SALVAGE_LOST, .gap = gap});
    else if (gap.first < gap.end)
        recover_report(recover, RECOVER_NOTE, check->name, &gap,
                       "the newest records, offsets %lld to %lld, are gone, as after a power cut. %s",
                       (long long)gap.first, (long long)gap.end - 1, advice);
    else if (lacks_segments)
        recover_report(recover, RECOVER_NOTE, check->name, NULL,
                       "any records from offset %lld on are gone with the last segment. %s",
                       (long long)gap.first, advice);
}

static void check_records(struct partition_check *check)
{
    struct recover *recover = check->recover;
    struct salvage salvage = {
        .backup = check->backup.log, .report = recover->execute ? note_salvage : print_salvage, .arg = check};
    struct scratch_log scratch = scratch_log_of_check(check);

    if (!scratch_log_open(&scratch, check->dir, check->name)) {
        recover_report(recover, RECOVER_BLOCKED, check->name, NULL, "%s", scratch.reason);
    } else if (scratch.log == NULL) {
        recover_report(recover, RECOVER_BLOCKED, check->name, NULL,
                       "the log cannot be opened: %s. Correct that, or go on without this copy of its "
                       "records: `penstock recover --set-aside %s/%s`",
                       scratch.reason, check->dir->path, check->name);
    } else {
        bool lacks_segments = log_end_evidence(scratch.log)->lacks_last_segment;
        bool has_lost_file = log_end_verdict(scratch.log).has_lost_file;
        enum pst_status status;

        check->needs_repair |= recover->accepts_loss && log_is_short(scratch.log);
        check->end_offset = log_offsets(scratch.log).end;
        recover->read_bytes += (uint64_t)log_size_bytes(scratch.log);
        status = log_salvage(scratch.log, &salvage);
        scratch_log_close(&scratch);
        check->needs_repair |= recover->cuts_tails && scratch.truncated_bytes > 0;
        if (status == PST_OK && check->needs_repair && scratch.truncated_bytes > 0)
            status = keep_cut_segments(check);
        if (status == PST_OK && check->needs_repair)
            status = repair_real_log(check);
        if (recover_check(recover, status, check->name))
            report_short_end(check, &scratch, lacks_segments, has_lost_file);
    }
    scratch_log_close(&scratch);
}

/* ---- whole folders ---- */

/* Groups may have passed the gap, so the restored log has to reach its end too. */
static enum pst_status repeat_gap(const struct partition_check *check, int64_t next_offset)
{
    struct log_opening opening = data_dir_opening(check->dir, check->name);
    enum pst_status status, closed;
    char path[PATH_MAX];
    struct log *log;

    opening.path = tree_path(check->dir->path, check->name, path);
    status = recover_open_log(check->recover, check->name, &opening, &log);
    if (status != PST_OK)
        return status;
    if (log_offsets(log).end < next_offset)
        log_repeat_gap(log, next_offset);
    status = settle_offline_end(check, log);
    closed = log_close(log);
    return status != PST_OK ? status : closed;
}

static bool is_end_marked_unknown(const struct partition_check *check)
{
    char path[PATH_MAX];

    return text_file_find(tree_path(check->dir->path, check->name, path), UNKNOWN_END_FILE) == PST_OK;
}

/* Whether the lost folder may have had records beyond the checkpoints. A start that has created the folder
 * again has left the answer in it. */
static bool has_unknown_end(const struct partition_check *check)
{
    const struct end_evidence found = {
        .high_watermark = data_dir_opening(check->dir, check->name).high_watermark_checkpoint,
        .folder = data_dir_has(check->dir, check->name) && !has_no_segments(check) ? LOG_FOLDER_FOUND
                                                                                   : LOG_FOLDER_LOST,
        .was_stopped_cleanly = check->dir->clean,
        .is_marked_unknown = is_end_marked_unknown(check)};

    return end_decide(&found, (struct end_progress){0}).is_unknown;
}

/* Two of a restore's additions protect a lost folder too. Its one record in the registry's topic skips the
 * ids of lost schemas, and its gap covers the offsets of later rounds if the directory does not know
 * the end. */
static struct folder_ends ends_of_restored_folder(const struct partition_check *check)
{
    bool is_download = check->original_end != INT64_MAX;
    bool skips_schema_ids = is_download && strcmp(check->name, SCHEMAS_TOPIC "-0") == 0;

    return (struct folder_ends){.kept_end = check->original_end + skips_schema_ids,
                                .reached_offset = checkpointed_end(check),
                                .drops_planned_gap = is_download && !has_unknown_end(check)};
}

/* gap_end is as end_of_bare_gap returns it. Returns whether the folder is there now. */
static bool restore_folder(const struct partition_check *check, int64_t gap_end)
{
    struct recover *recover = check->recover;
    struct log_opening opening = data_dir_opening(check->backup_dir, check->name);
    struct folder_ends ends = ends_of_restored_folder(check);
    char path[PATH_MAX];

    opening.path = tree_path(check->backup_dir->path, check->name, path);
    opening.topic_id = check->topic_id;
    /* If the end is unknown, recovery marks the copy before it gets the partition's name. */
    if (has_unknown_end(check)) {
        opening.folder = LOG_FOLDER_LOST;
        opening.clean = false;
    }
    /* The checkpoint has the local start. Without a bucket, the records below it were deleted, and stay so.
     * With one, they may only have left the disk. */
    if (!has_bucket(recover))
        opening.log_start_checkpoint = max_i64(
            opening.log_start_checkpoint, data_dir_opening(check->dir, check->name).log_start_checkpoint);
    if (recover->execute &&
        !recover_check(recover, recover_install_folder(recover, check->dir, check->name, opening, ends),
                       check->name))
        return false;
    if (recover->execute && gap_end > 0 && !recover_check(recover, repeat_gap(check, gap_end), check->name))
        return false;
    recover_report(recover, recover->execute ? RECOVER_REPAIRED : RECOVER_REPAIRABLE, check->name, NULL,
                   "%s from the backup, which ends before offset %lld; any later records are lost",
                   recover->execute ? "restored the partition" : "the partition can be restored",
                   (long long)log_offsets(check->backup.log).end);
    return recover->execute;
}

/* Leaves only the offset that the log had reached in the checkpoints. */
static enum pst_status checkpoint_lost_log(const struct partition_check *check)
{
    int64_t reached = checkpointed_end(check);
    enum pst_status status = PST_OK;

    if (reached > 0)
        status = data_dir_set_offset(check->dir, DATA_HIGH_WATERMARK, check->name, reached);
    if (status == PST_OK)
        status = data_dir_set_offset(check->dir, DATA_RECOVERY_POINT, check->name, -1);
    if (status == PST_OK) /* of a tiered log, it is only the local start */
        status = data_dir_set_offset(check->dir, DATA_LOG_START, check->name, -1);
    return status;
}

static void give_up_folder(const struct partition_check *check)
{
    struct recover *recover = check->recover;
    bool is_end_unknown = has_unknown_end(check);
    enum pst_status status = PST_OK;
    char path[PATH_MAX];

    if (!recover->accepts_loss) {
        recover_report(recover, RECOVER_DAMAGED, check->name, NULL,
                       "its folder is missing, with all its records%s", effect_of_loss(check));
        return;
    }
    /* With the old checkpoints, a start could take the empty folder for the log. So they come first. */
    if (!opens_as_replica(recover))
        status = checkpoint_lost_log(check);
    tree_path(check->dir->path, check->name, path);
    /* The start still asks the bucket, and continues above the folder's offsets. */
    if (status == PST_OK)
        status = recover_create_folder(check->dir, path, is_end_unknown && !opens_as_replica(recover));
    if (recover_check(recover, status, path))
        recover_report(recover, RECOVER_GIVEN_UP, check->name, NULL,
                       "gave up all records; the partition starts empty in %s", check->dir->path);
}

/* The folder has lost its segments, or give_up_folder has created it. In both cases the start can still get
 * the bucket's records, which check_records would give up. */
static void leave_to_bucket(const struct partition_check *check)
{
    /* An existing mark may name the offset at which the log continues. */
    bool needs_mark = has_unknown_end(check) && !is_end_marked_unknown(check);
    enum pst_status status = checkpoint_lost_log(check);
    char path[PATH_MAX];

    tree_path(check->dir->path, check->name, path);
    if (status == PST_OK && needs_mark)
        status = log_mark_end_unknown(&posix_files, path, 0);
    if (recover_check(check->recover, status, path))
        recover_report(
            check->recover, RECOVER_NOTE, check->name, NULL,
            "has no records; the broker's start takes those that its bucket has. To go on without "
            "them while the store is down, start and stop the broker, and then repeat this command");
}

static void warn_of_emptied_folder(const struct partition_check *check)
{
    struct recover *recover = check->recover;

    if (!needs_backup_advice(check))
        return;
    recover->has_emptied_folders = true;
    recover_report(recover, RECOVER_NOTE, check->name, NULL,
                   "has no segment file. If it had records, use --from with your backup before you start "
                   "the broker, which may otherwise give their offsets to new records");
}

/* Finds the topic's id. A start writes a missing partition.metadata again. Returns false after an error. */
static bool check_topic_id(struct partition_check *check)
{
    struct recover *recover = check->recover;
    const struct metadata_topic *topic = recover_topic_of(recover, check->name);
    char folder[PATH_MAX], path[PATH_MAX], kept[PATH_MAX];
    const char *reason;
    enum pst_status status =
        partition_metadata_load(tree_path(check->dir->path, check->name, folder), &check->topic_id, &reason);

    if (topic != NULL)
        check->topic_id = topic->id;
    if (status != PST_CORRUPT || topic == NULL)
        return true;
    if (recover->execute &&
        !recover_check(recover, tree_set_aside(tree_path(folder, PARTITION_METADATA_FILE, path), kept), path))
        return false;
    recover_report(recover, recover->execute ? RECOVER_REPAIRED : RECOVER_REPAIRABLE, check->name, NULL, "%s",
                   recover->execute
                       ? "set aside its unreadable " PARTITION_METADATA_FILE ", which the broker writes again"
                       : PARTITION_METADATA_FILE " is unreadable, but the metadata has its content");
    return true;
}

void recover_partition(struct recover *recover, struct data_dir *dir, const char *name)
{
    struct partition_check check = {.recover = recover,
                                    .dir = dir,
                                    .name = name,
                                    .config = recover_config_of(recover, name),
                                    .original_end = INT64_MAX};
    bool exists = data_dir_has(dir, name);

    if (recover_is_stray(recover, dir, name)) {
        recover_report(recover, RECOVER_NOTE, name, NULL,
                       "the metadata does not know this folder, so a start renames it to *-stray");
        return;
    }
    if (data_dir_unreplayed(dir, name) != NULL) {
        recover_report(recover, RECOVER_NOTE, name, NULL,
                       "not examined, because " DATA_UNREPLAYED_TEXT
                       ". A start writes them back, and so does "
                       "`penstock recover --replay %s`",
                       dir->path);
        return;
    }
    if (check_topic_id(&check) && open_partition_backup(&check)) {
        bool may_restore = check.backup.log != NULL && !opens_as_replica(recover) &&
                           (!exists || log_offsets(check.backup.log).end > 0);
        int64_t gap_end =
            may_restore && exists &&
                    (log_size_bytes(check.backup.log) > TXN_MARKER_BYTES ||
                     log_offsets(check.backup.log).start < log_offsets(check.backup.log).local_start)
                ? end_of_bare_gap(&check)
                : 0;

        if (may_restore && (gap_end > 0 || is_blank_partition(&check)))
            exists = restore_folder(&check, gap_end);
        else if (!exists)
            give_up_folder(&check);
        if (exists && recover->accepts_loss && has_bucket(recover) && !opens_as_replica(recover) &&
            is_blank_partition(&check) && has_no_segments(&check))
            leave_to_bucket(&check);
        else if (exists)
            check_records(&check);
        warn_of_emptied_folder(&check);
    }
    scratch_log_close(&check.backup);
    recover_drop_download(recover);
}

/* ---- all partitions ---- */

struct folder_search {
    struct recover *recover;
    const struct data_dir *home; /* of the metadata */
    bool has_absent_disk;
};

/* Returns the directory with this id. Otherwise returns the one that has most likely taken its place. A
 * directory with nothing but the metadata may not belong to log.dirs. */
static struct data_dir *dir_for_lost_folder(struct folder_search *search, const struct uuid *id)
{
    const struct recover_dirs *dirs = &search->recover->dirs;
    struct data_dir *best = recover_dir_of_id(dirs, id);

    if (best != NULL)
        return best;
    for (unsigned i = 0; i < dirs->count; i++) {
        struct data_dir *dir = &dirs->at[i];

        if ((dir != search->home || dir->partition_count > 1) &&
            (best == NULL || dir->partition_count < best->partition_count))
            best = dir;
    }
    if (!search->has_absent_disk && !search->recover->execute)
        recover_report(search->recover, RECOVER_NOTE, "log.dirs", NULL,
                       "some partitions were on a disk that is not here. If it still exists, mount it and "
                       "name its directory too; nothing is lost then");
    search->has_absent_disk = true;
    return best != NULL ? best : dirs->at;
}

static bool find_lost_folders(void *arg, const struct metadata_topic *topic)
{
    struct folder_search *search = arg;
    int32_t node_id = search->home->meta.node_id;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct metadata_partition *partition = topic->partitions[i];
        struct uuid id = metadata_replica_directory(partition, node_id);
        char name[2 * NAME_MAX];

        snprintf(name, sizeof name, "%s-%d", topic->name, i);
        if (!metadata_ids_have(partition->replicas, partition->replica_count, node_id) ||
            recover_dir_with(&search->recover->dirs, name) != NULL)
            continue;
        if (search->recover->backup_path_count == 0 &&
            recover_was_never_created(search->recover, topic, i, &id))
            recover_report(search->recover, RECOVER_NOTE, name, NULL,
                           "has neither a folder nor a checkpoint, as after an interrupted creation; a start "
                           "creates it");
        else
            recover_partition(search->recover, dir_for_lost_folder(search, &id), name);
    }
    return true;
}

void recover_partitions(struct recover *recover)
{
    struct folder_search search = {.recover = recover, .home = recover_metadata_dir(&recover->dirs)};
    unsigned total = 0, done = 0;

    for (unsigned i = 0; i < recover->dirs.count; i++)
        total += recover->dirs.at[i].partition_count;
    for (struct data_dir *dir = recover->dirs.at; dir < recover->dirs.at + recover->dirs.count; dir++) {
        for (int i = 0; i < dir->entry_count; i++) {
            const char *name = dir->entries[i]->d_name;

            if (text_ends_with(name, "-stray") && !recover->execute)
                recover_report(recover, RECOVER_NOTE, name, NULL, "was set aside, and is not served");
            if (!data_is_partition(name))
                continue;
            recover_partition(recover, dir, name);
            done++;
            cli_progress_show(&recover->progress, done, recover->read_bytes, done, total);
        }
    }
    if (search.home == NULL)
        search.home = recover->dirs.at;
    if (recover->metadata.image != NULL)
        metadata_topic_each(recover->metadata.image, find_lost_folders, &search);
    cli_progress_end(&recover->progress);
}
