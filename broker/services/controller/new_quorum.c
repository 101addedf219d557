#include "broker/services/controller/new_quorum.h"

#include "broker/core/metadata/export.h"
#include "broker/core/metadata/image/replay.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/controller/format.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define REQUEST_FILE      NEW_QUORUM_DIR "/request" /* "OFFSET EPOCH alone|together"; written last */
#define REQUEST_BYTES_MAX 64u
#define CONTENT_BYTES_MAX (1u << 30)

/* ---- reading metadata ---- */

struct source_reading {
    struct replay replay;
    char *reason;
};

/* The changes before a transaction become the base, to which an unfinished one falls back. */
static enum pst_status settle_source(struct replay *replay)
{
    return replay_from(replay, replay->change.next);
}

static enum pst_status replay_source_batch(void *arg, const struct raft_batch *batch)
{
    struct source_reading *reading = arg;

    return replay_batch(&reading->replay, batch->bytes.at, &batch->info, batch->is_from_snapshot,
                        reading->reason);
}

enum pst_status metadata_source_read(const char *folder, struct metadata_source *ret, char *reason)
{
    struct source_reading reading = {.replay.settle = settle_source, .reason = reason};
    struct image_change *change = &reading.replay.change;
    struct metadata_image *empty = image_new();
    enum pst_status status = empty == NULL ? PST_NOMEM : replay_from(&reading.replay, empty);

    metadata_release(empty);
    reason[0] = '\0';
    if (status == PST_OK)
        status = raft_log_read(folder, replay_source_batch, &reading, &ret->log);
    if (status == PST_OK && reading.replay.in_transaction)
        status = replay_from(&reading.replay, change->base);
    if (status == PST_OK)
        status = image_change_finish(change);
    if (status == PST_OK && metadata_feature_count(change->next) == 0)
        status = PST_NOT_FOUND;
    if (status == PST_OK) {
        change->next->offset = ret->log.end.offset - 1;
        change->next->epoch = ret->log.end.epoch;
        change->next->timestamp_ms = ret->timestamp_ms = reading.replay.timestamp_ms;
        ret->image = change->next;
        change->next = NULL;
    } else if (reason[0] == '\0') {
        snprintf(reason, METADATA_REASON_MAX, "%s",
                 change->text[0] != '\0' ? change->text : pst_status_text(status));
    }
    image_change_end(change);
    return status;
}

/* ---- the request ---- */

static const char *new_quorum_path(const char *dir, const char *name, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%s/%s", dir, name);
    return ret;
}

enum pst_status new_quorum_cancel(const struct file_ops *files, const char *dir)
{
    char request[PATH_MAX], folder[PATH_MAX];
    enum pst_status status;

    if (files->unlink(new_quorum_path(dir, REQUEST_FILE, request)) != 0 && errno != ENOENT)
        return pst_status_of_errno(errno);
    status = file_sync_dir(files, new_quorum_path(dir, NEW_QUORUM_DIR, folder));
    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    snapshot_file_drop_older(files, folder, INT64_MAX);
    (void)files->rmdir(folder);
    return PST_OK;
}

static enum pst_status put_new_quorum(const struct file_ops *files, const char *dir, struct snapshot_id id,
                                      struct str snapshot, const char *request)
{
    char path[PATH_MAX];
    enum pst_status status = new_quorum_cancel(files, dir);

    if (status == PST_OK && files->mkdir(new_quorum_path(dir, NEW_QUORUM_DIR, path), 0700) != 0 &&
        errno != EEXIST)
        status = pst_status_of_errno(errno);
    if (status == PST_OK)
        status = file_sync_dir(files, dir);
    if (status == PST_OK)
        status = snapshot_file_put(files, path, id, snapshot, true);
    if (status == PST_OK)
        status = file_replace(files, new_quorum_path(dir, REQUEST_FILE, path), str_of(request));
    return status;
}

enum pst_status new_quorum_request(const struct file_ops *files, const char *dir,
                                   const struct metadata_source *source, bool is_alone, int64_t now_ms,
                                   struct buf *reason)
{
    char request[REQUEST_BYTES_MAX];
    struct snapshot_id id;
    struct buf snapshot;
    enum pst_status status;

    snprintf(request, sizeof request, "%" PRId64 " %" PRId32 " %s\n", source->log.end.offset,
             source->log.end.epoch, is_alone ? "alone" : "together");
    buf_init(&snapshot, CONTENT_BYTES_MAX);
    status = metadata_export_survivor(source->image, now_ms, &id, &snapshot, reason);
    if (status == PST_OK)
        status = put_new_quorum(files, dir, id, buf_view(&snapshot), request);
    buf_free(&snapshot);
    return status;
}

enum pst_status new_quorum_find(const char *dir, struct new_quorum_request *ret)
{
    char path[PATH_MAX], *text;
    struct str rest;
    size_t length;
    enum pst_status status =
        file_read_all(new_quorum_path(dir, REQUEST_FILE, path), REQUEST_BYTES_MAX, &text, &length);

    if (status != PST_OK)
        return status;
    rest = str_of_bytes(text, length);
    if (raft_log_parse_end(&rest, &ret->source))
        ret->is_alone = str_equal_text(rest, "alone\n");
    else
        status = PST_CORRUPT;
    free(text);
    return status;
}

/* ---- founding ---- */

static enum pst_status begin_new_log(const struct controller_storage *storage,
                                     const struct metadata_source *source, const struct first_voter *voter,
                                     const char *listener)
{
    char folder[PATH_MAX];
    struct buf snapshot;
    enum pst_status status;

    buf_init(&snapshot, CONTENT_BYTES_MAX);
    status = format_voters(source->image, voter, 1, listener, &snapshot);
    if (status == PST_OK)
        status = snapshot_file_put(storage->files, new_quorum_path(storage->dir, METADATA_DIR_NAME, folder),
                                   source->log.end, buf_view(&snapshot), true);
    buf_free(&snapshot);
    return status;
}

enum pst_status new_quorum_found(struct controller_storage *storage, const struct controller_address *address,
                                 const char *listener)
{
    char folder[PATH_MAX], reason[METADATA_REASON_MAX];
    struct metadata_source source;
    enum pst_status status =
        metadata_source_read(new_quorum_path(storage->dir, NEW_QUORUM_DIR, folder), &source, reason);

    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_CORRUPT : status;
    status = controller_storage_renew(storage, LOGGER_INFO, "this node founds a new quorum");
    if (status == PST_OK)
        status = begin_new_log(
            storage, &source,
            &(struct first_voter){storage->meta.node_id, storage->meta.directory_id, address}, listener);
    if (status == PST_OK)
        status = new_quorum_cancel(storage->files, storage->dir);
    if (status == PST_OK)
        storage->past = NODE_VOTER;
    metadata_release(source.image);
    return status;
}
