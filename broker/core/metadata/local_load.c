/* Opens the local provider: builds the first image from what a scan has found, and repairs the files. */
#include "broker/core/metadata/local.h"

#include "broker/core/metadata/files/local_salvage.h"
#include "broker/core/metadata/image/replay.h"
#include "broker/core/metadata/image/unused_producer_id.h"
#include "broker/core/metadata/incarnation.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include "msg/producer_ids_record.h"
#include "msg/voters_record.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define READ_ARENA_BYTES (1u << 20)

static enum pst_status read_local_voters(void *arg, struct str value, char *reason)
{
    struct local_metadata *local = arg;
    struct wire_reader reader = wire_reader_of(value.at, value.length);
    struct arena *arena = arena_new(READ_ARENA_BYTES);
    struct voters_record voters;
    enum pst_status status = arena == NULL ? PST_NOMEM : PST_OK;
    char *copy;

    if (status == PST_OK)
        status = message_decode(&voters_record_schema, 0, &reader, arena, &voters);
    if (status == PST_OK &&
        (voters.voters_count != 1 || voters.voters[0].voter_id != local->md.settings.node_id)) {
        snprintf(reason, METADATA_REASON_MAX, "the metadata log has voters other than this node (%d voters)",
                 voters.voters_count);
        status = PST_UNSUPPORTED;
    }
    if (status == PST_OK) {
        copy = str_dup(value);
        if (copy == NULL) {
            status = PST_NOMEM;
        } else {
            free((char *)(uintptr_t)local->voters.at);
            local->voters = str_of_bytes(copy, value.length);
        }
    }
    arena_free(arena);
    return status;
}

/* No image has been published yet, so the changes so far simply become the base. */
static enum pst_status settle_locally(struct replay *replay)
{
    return replay_from(replay, replay->change.next);
}

static enum pst_status replay_scanned(struct replay *replay, const struct local_scan *scan, char *reason)
{
    struct str snapshot = scan->base->snapshot;
    int64_t offset = scan->base->snapshot_id.offset;
    enum pst_status status = PST_OK;

    if (!str_is_null(snapshot))
        status = snapshot_read(snapshot.at, snapshot.length, replay_on_batch, replay, reason);
    for (size_t i = 0; i < scan->count && status == PST_OK; i++) {
        const struct local_batch *batch = &scan->batches[i];
        struct record_batch_info info;

        if (batch->offset > offset) {
            replay->apply_after_gap = salvage_record;
            replay->in_transaction = false; /* its end may be in the gap */
        }
        status = record_batch_read_header(batch->bytes.at, batch->bytes.length, &info);
        if (status == PST_OK)
            status = replay_batch(replay, batch->bytes.at, &info, false, reason);
        offset = batch->end_offset;
    }
    return status == PST_OK && replay->in_transaction ? replay_from(replay, replay->change.base) : status;
}

enum pst_status local_replace_lost_features(struct image_change *change)
{
    enum pst_status status = PST_OK;

    if (metadata_feature_level(change->next, STR_LITERAL("metadata.version")) > 0)
        return PST_OK;
    for (size_t i = 0; i < LOCAL_FEATURE_COUNT && status == PST_OK; i++)
        status = change_set_feature(change, str_of(local_features[i].name), local_features[i].level);
    return status;
}

/* Apache Kafka would give out the lost ids again, and take new records for retries of old ones. */
static enum pst_status skip_lost_producer_ids(struct image_change *change, int64_t now_ms)
{
    struct producer_ids_record record;
    enum pst_status status;
    struct buf frame;

    message_init(&producer_ids_record_schema, &record);
    record.next_producer_id = unused_producer_id(metadata_next_producer_id(change->next), now_ms);
    buf_init(&frame, SIZE_MAX);
    status = record_frame(RECORD_PRODUCER_IDS, 0, &producer_ids_record_schema, &record, &frame);
    if (status == PST_OK)
        status = salvage_record(change, buf_view(&frame));
    buf_free(&frame);
    return status;
}

enum pst_status local_load(struct local_metadata *local, struct local_loading *loading)
{
    struct replay replay = {.timestamp_ms = NO_TIMESTAMP,
                            .arg = local,
                            .settle = settle_locally,
                            .read_voters = read_local_voters};
    struct local_scan *scan = loading->scan;
    int32_t node_id = local->md.settings.node_id;
    struct metadata_image *empty = image_new();
    enum pst_status status = empty == NULL ? PST_NOMEM : replay_from(&replay, empty);

    metadata_release(empty);
    if (status == PST_OK)
        status = replay_scanned(&replay, scan, loading->reason);
    if (status == PST_OK && loading->log_dir_count > 0)
        status = salvage_folders(&replay.change, node_id, loading->log_dirs, loading->log_dir_count,
                                 loading->text);
    if (status == PST_OK && scan->condition == METADATA_LOST) {
        /* Broker epochs and backups know the offsets of the lost changes, so none is used again. */
        scan->end_offset = max_i64(scan->known_end + 1, loading->now_ms * 1000);
        scan->epoch = (int32_t)max_i64(scan->epoch, 1);
        replay.timestamp_ms = loading->now_ms;
        status = settle_locally(&replay);
        if (status == PST_OK)
            status = salvage_finish(&replay.change, node_id);
        if (status == PST_OK)
            status = local_replace_lost_features(&replay.change);
        if (status == PST_OK)
            status = skip_lost_producer_ids(&replay.change, loading->now_ms);
    }
    if (status == PST_OK)
        status = image_change_finish(&replay.change);
    if (status == PST_OK) {
        /* The snapshot of a repair leaves the transaction out. */
        loading->has_open_transaction = replay.in_transaction && scan->condition == METADATA_INTACT;
        loading->has_too_new_record = replay.has_too_new_record;
        local->md.kraft_version = replay.kraft_version;
        local->md.image = replay.change.next;
        replay.change.next->offset = scan->end_offset - 1;
        replay.change.next->epoch = local->epoch = scan->epoch;
        replay.change.next->timestamp_ms = replay.timestamp_ms;
        replay.change.next = NULL;
    } else if (loading->reason[0] == '\0') {
        snprintf(loading->reason, METADATA_REASON_MAX, "%s", replay.change.text);
    }
    image_change_end(&replay.change);
    return status;
}

enum pst_status local_open_files(struct local_metadata *local, const struct local_scan *scan, char *reason)
{
    const struct metadata_settings *own = &local->md.settings;
    struct local_log_settings settings = {.clock = own->clock,
                                          .files = own->files,
                                          .syncers = own->syncers,
                                          .dir = own->dir,
                                          .cluster_id = own->cluster_id,
                                          .node_id = own->node_id,
                                          .kraft_version = local->md.kraft_version};
    enum pst_status status = local_log_open(&settings, scan, &local->log);

    if (status == PST_OK && scan->condition != METADATA_INTACT)
        status = local_snapshot(&local->md);
    if (status != PST_OK)
        snprintf(reason, METADATA_REASON_MAX, "the metadata cannot be written: %s", pst_status_text(status));
    return status;
}

static bool count_local_credential(void *arg, void *value)
{
    *(size_t *)arg +=
        record_is_of(((const struct opaque_record *)value)->record, RECORD_USER_SCRAM_CREDENTIAL);
    return true;
}

size_t local_credential_count(const struct metadata_image *image)
{
    size_t count = 0;

    persistent_map_each(&image->opaque, count_local_credential, &count);
    return count;
}

/* ---- a start ---- */

/* The backup of a running broker can look like this. But no pause keeps a deleted user from logging in. */
bool local_start_accepts_loss(const struct local_scan *scan, const struct metadata_image *image)
{
    return scan->is_shortened && local_credential_count(image) == 0;
}

static enum pst_status load_for_start(struct local_metadata *local, struct local_loading *loading,
                                      bool may_write)
{
    const struct metadata_settings *settings = &local->md.settings;
    struct local_scan *scan = loading->scan;
    char folder[PATH_MAX];
    enum pst_status status;

    snprintf(folder, sizeof folder, "%s/" METADATA_DIR_NAME, settings->dir);
    if (incarnation_was_here(folder)) {
        snprintf(loading->reason, METADATA_REASON_MAX,
                 "this directory belongs to a cluster with controllers: set process.roles=broker and "
                 "controller.quorum.bootstrap.servers, or use other log.dirs to run standalone");
        return PST_INVALID;
    }
    status = local_scan_run(settings->dir, NULL, settings->cluster_id, scan);
    if (status == PST_OK)
        status = local_load(local, loading);
    else
        snprintf(loading->reason, METADATA_REASON_MAX, "%.200s", scan->fault);
    if (status != PST_OK || scan->condition != METADATA_LOST)
        return status;
    if (may_write && local_start_accepts_loss(scan, local->md.image))
        return PST_OK;
    snprintf(loading->reason, METADATA_REASON_MAX,
             "%.200s. Changes of topics, settings, users or ACLs may be lost, and the second copy cannot "
             "replace them. Run `penstock recover %s`",
             scan->fault, settings->all_dirs != NULL ? settings->all_dirs : settings->dir);
    return PST_CORRUPT;
}

static enum pst_status begin_local_writes(struct local_metadata *local, const struct local_loading *loading)
{
    const struct local_scan *scan = loading->scan;
    const struct local_source *copy = &scan->sources[LOCAL_COPY];
    const char *dir = local->md.settings.dir;
    enum pst_status status = local_open_files(local, scan, loading->reason);

    if (status != PST_OK)
        return status;
    if (scan->condition == METADATA_LOST)
        LOG_ERROR(
            "metadata.end.missing",
            "dir=%s effect=\"the last changes of topics, settings, users and ACLs are lost, so cleanup is "
            "paused and the ACLs are suspended\" help=\"run penstock cluster status\"",
            dir);
    else if (scan->condition != METADATA_INTACT || (copy->exists && copy->fault[0] != '\0'))
        LOG_WARN("metadata.repaired",
                 "dir=%s reason=\"%s\" effect=\"the other copy is used, and nothing is lost\"", dir,
                 scan->condition == METADATA_INTACT ? copy->fault : scan->fault);
    status = local_begin_epoch(local, loading->has_open_transaction);
    if (status != PST_OK) {
        snprintf(loading->reason, METADATA_REASON_MAX,
                 "the metadata log cannot begin an epoch after epoch %d: %s", local_log_epoch(local->log),
                 pst_status_text(status));
        return status;
    }
    /* Kafka reads no record that a snapshot covers. After a failure, the next start tries again. */
    if (loading->has_too_new_record && (status = local_snapshot(&local->md)) != PST_OK)
        LOG_WARN("metadata.snapshot", "reason=\"%s\"", pst_status_text(status));
    local_check_files(local);
    local->is_open = true;
    metadata_note_seen(&local->md, local->md.image->offset);
    return PST_OK;
}

static enum pst_status open_local(const struct metadata_settings *settings, bool may_write,
                                  struct metadata **ret, char **ret_text)
{
    char reason[METADATA_REASON_MAX] = "";
    struct local_scan scan = {0};
    struct local_loading loading = {
        .scan = &scan, .now_ms = clock_wall_ms(settings->clock), .reason = reason};
    struct local_metadata *local;
    enum pst_status status = local_new(settings, &local);

    if (status != PST_OK)
        return status;
    status = load_for_start(local, &loading, may_write);
    if (status == PST_OK && may_write)
        status = begin_local_writes(local, &loading);
    local_scan_free(&scan);
    if (status != PST_OK) {
        *ret_text = str_dup(str_of(reason[0] != '\0' ? reason : pst_status_text(status)));
        metadata_close(&local->md);
        return status;
    }
    *ret = &local->md;
    return PST_OK;
}

enum pst_status metadata_open_standalone(const struct metadata_settings *settings, struct metadata **ret,
                                         char **ret_text)
{
    *ret_text = NULL;
    return open_local(settings, true, ret, ret_text);
}

enum pst_status metadata_read(const struct metadata_settings *settings, const struct metadata_image **ret,
                              char **ret_text)
{
    struct metadata *md = NULL;
    enum pst_status status;

    *ret_text = NULL;
    status = open_local(settings, false, &md, ret_text);
    if (status == PST_OK)
        *ret = metadata_acquire(md);
    metadata_close(md);
    return status;
}
