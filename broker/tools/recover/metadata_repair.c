#include "broker/tools/recover/metadata_repair.h"

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/metadata/acls.h"
#include "broker/core/metadata/image/synced_end.h"
#include "broker/core/metadata/incarnation.h"
#include "broker/core/metadata/local.h"
#include "common/os/clock.h"
#include "common/os/folder.h"
#include "protocol/health_report.h"

#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define FINDINGS_BYTES_MAX (64u << 20)

bool metadata_is_kept_in(const char *dir)
{
    char folder[PATH_MAX], copy[PATH_MAX];

    snprintf(folder, sizeof folder, "%s/" METADATA_DIR_NAME, dir);
    snprintf(copy, sizeof copy, "%s/" METADATA_COPY_FILE, dir);
    return access(folder, F_OK) == 0 || access(copy, F_OK) == 0;
}

static bool begins_with_download(const struct metadata_repair *repair, const struct local_scan *scan)
{
    return repair->download.exists && scan->base >= &scan->sources[LOCAL_BACKUP_FOLDER];
}

/* ---- describing ---- */

static void put_change_time(struct buf *text, int64_t time_ms)
{
    time_t seconds = time_ms / 1000;
    char when[64] = "the first start";
    struct tm parts;

    if (time_ms > 0 && gmtime_r(&seconds, &parts) != NULL)
        strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S UTC", &parts);
    buf_append_text(text, when);
}

static void describe_lost_changes(const struct local_scan *scan, struct buf *text)
{
    int64_t offset = scan->base->snapshot_id.offset, time_ms = scan->base->snapshot_ms;

    for (size_t i = 0; i < scan->count; i++) {
        const struct local_batch *batch = &scan->batches[i];

        if (batch->offset > offset) {
            buf_append_text(text, "The changes between ");
            put_change_time(text, time_ms);
            buf_append_text(text, " and ");
            put_change_time(text, batch->time_ms);
            buf_append_text(text, " are lost. A repair keeps the later ones.\n");
        }
        offset = batch->end_offset;
        time_ms = batch->time_ms;
    }
    if (scan->is_end_proven && offset > 0)
        return;
    buf_append_text(text, "Any changes after ");
    put_change_time(text, time_ms);
    buf_append_text(text, " are lost.\n");
}

static void describe_changes_after_round(const struct metadata_download *download, struct buf *text)
{
    buf_append_text(text, "Any changes after ");
    if (download->round_ms > 0)
        put_change_time(text, download->round_ms);
    else
        buf_append_text(text, "the download's round, whose time penstock restore has printed,");
    buf_append_text(text, " are lost.\n");
    if (download->round_ms <= 0)
        buf_append_text(
            text, "A new download with this version of penstock restore may prove that nothing is lost.\n");
    if (download->lacks_partitions)
        buf_append_text(text, "The download lacks some of your partitions. If you made it with --topic, "
                              "use one without that option, which has the settings of all topics.\n");
}

static void describe_metadata_scan(const struct metadata_repair *repair, const struct local_scan *scan,
                                   struct buf *text)
{
    bool lacks_proof =
        scan->condition != METADATA_LOST && begins_with_download(repair, scan) && !scan->is_end_proven;

    if (scan->condition == METADATA_INTACT)
        return;
    /* A warning belongs on the first line, because --quiet prints no other. */
    buf_printf(text, METADATA_DIR_NAME ": %s.%s", scan->fault, lacks_proof ? " " : "\n");
    if (scan->condition == METADATA_LOST && begins_with_download(repair, scan))
        describe_changes_after_round(&repair->download, text);
    else if (scan->condition == METADATA_LOST)
        describe_lost_changes(scan, text);
    else if (lacks_proof)
        buf_append_text(text,
                        "The download should have all changes, but the files cannot prove that. A deleted "
                        "user or ACL may work again, so check your latest changes of settings, users and "
                        "ACLs.\n");
    else
        buf_printf(text, "The %s has the missing changes, so a repair loses nothing.\n",
                   scan->condition == METADATA_IN_BACKUP ? "backup" : "second copy");
}

static void describe_torn_append(const struct local_source *log, struct metadata_findings *findings)
{
    findings->torn_bytes = log->torn_bytes;
    if (log->torn_bytes > 0)
        buf_printf(&findings->text, "cut " LOCAL_SEGMENT_FORMAT " from %lld to %lld bytes\n",
                   (long long)log->tail.base, (long long)log->file_bytes, (long long)log->tail.bytes);
}

static void describe_salvaged_image(const struct metadata_image *image, struct buf *text)
{
    buf_printf(
        text,
        "What remains: topics %zu, ACLs %zu, SCRAM credentials %zu. Deleted users and old passwords may "
        "work again.\n"
        "After the repair, retention and compaction are paused. Check the settings, and then run "
        "`" CLEANUP_RESUME_COMMAND "`.\n"
        "With an authorizer, only super.users have access. Check the ACLs and users, and then run "
        "`" ACLS_RESUME_COMMAND "`.\n",
        metadata_topic_count(image), metadata_acl_count(image), local_credential_count(image));
}

/* ---- a download as the backup ---- */

/* Returns the time of the directory's last change, or INT64_MAX. If that change is unreadable, the time is
 * that of the file which the broker writes after each change, and a copy of that file may be younger. */
static int64_t last_own_change_ms(const char *dir, const char *cluster_id, bool *ret_is_readable)
{
    char path[PATH_MAX];
    struct local_scan own;
    int64_t time_ms;

    snprintf(path, sizeof path, "%s/" METADATA_DIR_NAME "/" SYNCED_END_FILE, dir);
    *ret_is_readable =
        local_scan_run(dir, NULL, cluster_id, &own) == PST_OK && own.is_end_proven && own.count > 0;
    time_ms = *ret_is_readable ? own.batches[own.count - 1].time_ms : file_modified_ms(path);
    local_scan_free(&own);
    return time_ms;
}

/* A restore gives its snapshot an offset above all others, so that offset proves nothing. The snapshot keeps
 * the time of the round's last change. The batches after it are those of the restore or of a rehearsal.
 *
 * If that time is unknown or the last change is unreadable, nothing can be proved. The repair then goes on
 * with a warning, unless the broker's note of its last round speaks against the download. */
static void limit_scan_to_round(const struct metadata_repair *repair, const char *cluster_id,
                                struct local_scan *scan)
{
    const struct metadata_download *download = &repair->download;
    bool is_readable;
    int64_t changed_ms = last_own_change_ms(repair->dir, cluster_id, &is_readable);
    bool can_prove = is_readable && !download->lacks_times;
    bool is_current = can_prove
                          ? changed_ms == scan->base->snapshot_ms
                          : scan->condition == METADATA_IN_BACKUP && changed_ms < download->last_round_ms &&
                                (is_readable || download->is_last_round);

    scan->count = 0;
    scan->condition = is_current && !download->lacks_partitions ? METADATA_IN_BACKUP : METADATA_LOST;
    scan->is_end_proven = can_prove && scan->condition == METADATA_IN_BACKUP;
}

/* ---- repairing ---- */

static enum pst_status identify_repaired_dir(const char *dir, struct meta_properties *ret, char *reason)
{
    const char *why = NULL;
    enum pst_status status = meta_properties_load(dir, ret, &why);

    if (status != PST_OK)
        snprintf(reason, METADATA_REASON_MAX, "%s/" META_PROPERTIES_FILE ": %s", dir,
                 why != NULL ? why : pst_status_text(status));
    return status;
}

static bool is_member_dir(const char *dir)
{
    char folder[PATH_MAX];

    snprintf(folder, sizeof folder, "%s/" METADATA_DIR_NAME, dir);
    return incarnation_was_here(folder);
}

static enum pst_status check_metadata_backup(const char *dir, const struct meta_properties *own, char *reason)
{
    struct meta_properties meta;
    enum pst_status status = identify_repaired_dir(dir, &meta, reason);

    if (status != PST_OK || (strcmp(meta.cluster_id, own->cluster_id) == 0 && meta.node_id == own->node_id &&
                             !is_member_dir(dir)))
        return status;
    snprintf(reason, METADATA_REASON_MAX, "%s is the backup of another broker", dir);
    return PST_INVALID;
}

static enum pst_status repair_scanned(const struct metadata_repair *repair, struct local_metadata *local,
                                      struct local_scan *scan, struct metadata_findings *findings,
                                      char *reason)
{
    bool is_blank = scan->condition == METADATA_INTACT && scan->end_offset == 0;
    struct local_loading loading = {
        .scan = scan, .now_ms = repair->now_ms, .text = &findings->text, .reason = reason};
    enum pst_status status;

    if (is_blank) /* unless no partition has a folder */
        scan->condition = METADATA_LOST;
    if ((scan->condition == METADATA_LOST && !(repair->predicts_start && scan->is_shortened)) ||
        repair->adopts_folders || begins_with_download(repair, scan)) { /* which lacks __transaction_state */
        loading.log_dirs = repair->log_dirs;
        loading.log_dir_count = repair->log_dir_count;
    }
    describe_metadata_scan(repair, scan, &findings->text);
    status = local_load(local, &loading);
    if (status != PST_OK)
        return status;
    if (is_blank && metadata_topic_count(local->md.image) == 0) {
        buf_reset(&findings->text);
        return PST_OK;
    }
    findings->condition = scan->condition;
    findings->image = metadata_acquire(&local->md);
    findings->stops_start =
        scan->condition == METADATA_LOST && !local_start_accepts_loss(scan, findings->image);
    if (repair->predicts_start && scan->condition == METADATA_INTACT)
        describe_torn_append(&scan->sources[LOCAL_FOLDER], findings);
    if (scan->condition == METADATA_LOST)
        describe_salvaged_image(findings->image, &findings->text);
    if (!repair->execute || (scan->condition == METADATA_LOST && !repair->accepts_loss) ||
        (scan->condition == METADATA_INTACT && !repair->adopts_folders))
        return PST_OK;
    status = local_open_files(local, scan, reason);
    if (status == PST_OK && repair->adopts_folders) /* the snapshot needs an offset of its own */
        status = local_begin_epoch(local, loading.has_open_transaction);
    if (status == PST_OK && repair->adopts_folders)
        status = local_snapshot(&local->md);
    findings->is_repaired = status == PST_OK;
    return status;
}

enum pst_status metadata_repair_run(const struct metadata_repair *repair, struct metadata_findings *ret)
{
    struct meta_properties meta = {0};
    struct metadata_settings settings = {
        .clock = &real_clock, .files = repair->files, .dir = repair->dir, .cluster_id = meta.cluster_id};
    char reason[METADATA_REASON_MAX] = "";
    struct local_metadata *local = NULL;
    struct local_scan scan = {0};
    enum pst_status status;

    *ret = (struct metadata_findings){.condition = METADATA_ABSENT};
    buf_init(&ret->text, FINDINGS_BYTES_MAX);
    if (is_member_dir(repair->dir))
        return PST_OK;
    status = identify_repaired_dir(repair->dir, &meta, reason);
    settings.node_id = meta.node_id;
    if (status == PST_OK && repair->backup_dir != NULL)
        status = check_metadata_backup(repair->backup_dir, &meta, reason);
    if (status == PST_OK)
        status = local_new(&settings, &local);
    if (status == PST_OK &&
        (status = local_scan_run(repair->dir, repair->backup_dir, meta.cluster_id, &scan)) != PST_OK)
        snprintf(reason, sizeof reason, "%.200s", scan.fault);
    if (status == PST_OK && begins_with_download(repair, &scan))
        limit_scan_to_round(repair, meta.cluster_id, &scan);
    if (status == PST_OK)
        status = repair_scanned(repair, local, &scan, ret, reason);
    if (status != PST_OK)
        buf_printf(&ret->text, "%s\n", reason[0] != '\0' ? reason : pst_status_text(status));
    local_scan_free(&scan);
    if (local != NULL)
        metadata_close(&local->md);
    return status;
}

void metadata_findings_free(struct metadata_findings *findings)
{
    metadata_release(findings->image);
    buf_free(&findings->text);
}
