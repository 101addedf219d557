#include "broker/core/metadata/quorum.h"

#include "common/os/logger.h"
#include "protocol/record_batch_builder.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FEED_BYTES_MAX (64u << 20) /* above this the observer pauses */
#define COPY_DIR_MODE  0755

/* ---- the local copy: a snapshot on disk, so that a restart need not fetch one ---- */

static enum pst_status find_copy(const char *dir, struct snapshot_id *ret)
{
    struct snapshot_id found;
    struct dirent *entry;
    DIR *handle = opendir(dir);

    *ret = (struct snapshot_id){-1, 0};
    if (handle == NULL)
        return pst_status_of_errno(errno);
    while ((entry = readdir(handle)) != NULL) {
        if (snapshot_file_parse(entry->d_name, &found) && snapshot_is_newer(found, *ret))
            *ret = found;
    }
    closedir(handle);
    return PST_OK;
}

enum pst_status quorum_save_copy(struct metadata *md)
{
    struct quorum_metadata *quorum = quorum_metadata_of(md);
    struct record_batch_builder *builder = record_batch_builder_new();
    struct snapshot_source source = {.image = md->image, .epoch = quorum->applied.epoch, .builder = builder};
    enum pst_status status = PST_NOMEM;
    struct buf content;

    buf_init(&content, SNAPSHOT_BYTES_MAX);
    if (builder != NULL)
        status = metadata_encode_snapshot(&source, &content);
    if (status == PST_OK)
        status = snapshot_file_put(md->settings.files, quorum->copy_dir, quorum->applied, buf_view(&content),
                                   false);
    if (status == PST_OK) {
        snapshot_file_drop_older(md->settings.files, quorum->copy_dir, quorum->applied.offset);
        quorum->copied_offset = quorum->applied.offset;
        quorum->grown_bytes = 0;
    }
    buf_free(&content);
    record_batch_builder_free(builder);
    return status;
}

/* ---- applying records ---- */

static enum pst_status begin_quorum_change(struct quorum_metadata *quorum)
{
    enum pst_status status;

    if (quorum->is_changing)
        return PST_OK;
    status = replay_from(&quorum->replay, quorum->md.image);
    quorum->is_changing = status == PST_OK;
    return status;
}

static enum pst_status publish_quorum_change(struct quorum_metadata *quorum)
{
    struct image_change *change = &quorum->replay.change;
    enum pst_status status = PST_OK;

    if (quorum->replay.applied > 0)
        status = image_change_finish(change);
    if (status == PST_OK && quorum->replay.applied > 0) {
        change->next->offset = quorum->applied.offset - 1;
        change->next->epoch = quorum->applied.epoch;
        change->next->timestamp_ms = quorum->replay.timestamp_ms;
        metadata_publish(&quorum->md, change);
    }
    if (status == PST_OK)
        metadata_note_seen(&quorum->md, quorum->applied.offset - 1);
    image_change_end(change);
    quorum->is_changing = false;
    return status;
}

/* A metadata transaction begins, so publish the changes before it. */
static enum pst_status settle_quorum_change(struct replay *replay)
{
    struct quorum_metadata *quorum = replay->arg;
    enum pst_status status = publish_quorum_change(quorum);

    return status == PST_OK ? begin_quorum_change(quorum) : status;
}

static enum pst_status apply_batches(struct quorum_metadata *quorum, struct list *batches, char *reason)
{
    enum pst_status status = begin_quorum_change(quorum);

    while (status == PST_OK && !list_is_empty(batches)) {
        struct tail_batch *batch = CONTAINER_OF(batches->next, struct tail_batch, link);

        status = replay_batch(&quorum->replay, batch->at, &batch->info, false, reason);
        quorum->grown_bytes += batch->info.size_bytes;
        if (!quorum->replay.in_transaction)
            quorum->applied = (struct snapshot_id){batch->info.last_offset + 1, batch->info.leader_epoch};
        tail_batch_free(batch);
    }
    if (status == PST_OK && !quorum->replay.in_transaction)
        status = publish_quorum_change(quorum);
    return status;
}

/* Replaces the image with the snapshot's content. */
static enum pst_status apply_snapshot(struct quorum_metadata *quorum, struct snapshot_id id,
                                      struct buf *content, char *reason)
{
    enum pst_status status;

    /* The controllers have lost the history from which the local copy was made. Delete the copy, or it
     * would be taken for the newest snapshot. */
    if (id.offset < quorum->copied_offset) {
        snapshot_file_drop_older(quorum->md.settings.files, quorum->copy_dir, quorum->copied_offset + 1);
        quorum->copied_offset = -1;
    }
    /* The change may hold an open transaction, which the snapshot supersedes. */
    image_change_end(&quorum->replay.change);
    quorum->is_changing = false;
    quorum->replay.in_transaction = false;
    quorum->replay.snapshot_end = id.offset;
    status = begin_quorum_change(quorum);
    if (status == PST_OK)
        status = image_change_clear(&quorum->replay.change);
    if (status == PST_OK && content->length > 0)
        status = snapshot_read((const char *)content->at, content->length, replay_on_batch, &quorum->replay,
                               reason);
    if (status != PST_OK)
        return status;
    quorum->applied = id;
    quorum->replay.applied++; /* even an empty snapshot is a change */
    return publish_quorum_change(quorum);
}

static void feed_control(struct worker_job *job)
{
    struct quorum_metadata *quorum = CONTAINER_OF(job, struct quorum_metadata, feed.job);
    struct quorum_feed *feed = &quorum->feed;
    char reason[METADATA_REASON_MAX] = "";
    enum pst_status status = PST_OK;
    struct snapshot_id snapshot = {0};
    struct buf content = {0};
    struct list batches;
    bool has_snapshot;

    list_init(&batches);
    pthread_mutex_lock(&feed->lock);
    feed->is_queued = false;
    has_snapshot = feed->has_snapshot;
    if (has_snapshot) {
        snapshot = feed->snapshot;
        content = feed->content;
        feed->content = (struct buf){0};
        feed->has_snapshot = false;
    }
    while (!list_is_empty(&feed->batches)) {
        struct list *link = feed->batches.next;

        list_remove(link);
        list_push_back(&batches, link);
    }
    feed->batch_bytes = 0;
    pthread_mutex_unlock(&feed->lock);

    if (has_snapshot && !quorum->has_failed)
        status = apply_snapshot(quorum, snapshot, &content, reason);
    if (status == PST_OK && !quorum->has_failed && !list_is_empty(&batches))
        status = apply_batches(quorum, &batches, reason);
    buf_free(&content);
    tail_batches_free(&batches);
    quorum->md.kraft_version = quorum->replay.kraft_version;
    if (status != PST_OK) {
        const char *text = quorum->replay.change.text;

        quorum_fail(quorum, reason[0] != '\0' ? reason : text[0] != '\0' ? text : pst_status_text(status));
        return;
    }
    if (!quorum->replay.in_transaction &&
        (has_snapshot || quorum->grown_bytes >= quorum->md.settings.snapshot_bytes) && !quorum->has_failed &&
        (status = quorum_save_copy(&quorum->md)) != PST_OK)
        LOG_WARN("metadata.copy", "dir=%s reason=\"%s\"", quorum->copy_dir, pst_status_text(status));
    quorum_check_fencing(quorum);
    quorum_check_waits(quorum);
}

/* ---- called on the peers thread ---- */

bool quorum_has_room(void *arg)
{
    struct quorum_feed *feed = &((struct quorum_metadata *)arg)->feed;
    bool has_room;

    pthread_mutex_lock(&feed->lock);
    has_room = feed->batch_bytes < FEED_BYTES_MAX;
    pthread_mutex_unlock(&feed->lock);
    return has_room;
}

/* The caller holds feed.lock. */
static void queue_feed(struct quorum_metadata *quorum)
{
    if (!quorum->feed.is_queued)
        workers_submit(quorum->md.settings.control, &quorum->feed.job);
    quorum->feed.is_queued = true;
}

void quorum_take_batches(void *arg, struct list *batches)
{
    struct quorum_metadata *quorum = arg;
    struct quorum_feed *feed = &quorum->feed;

    pthread_mutex_lock(&feed->lock);
    while (!list_is_empty(batches)) {
        struct tail_batch *batch = CONTAINER_OF(batches->next, struct tail_batch, link);

        list_remove(&batch->link);
        list_push_back(&feed->batches, &batch->link);
        feed->batch_bytes += batch->info.size_bytes;
    }
    queue_feed(quorum);
    pthread_mutex_unlock(&feed->lock);
}

void quorum_take_snapshot(void *arg, struct snapshot_id id, struct buf *content)
{
    struct quorum_metadata *quorum = arg;
    struct quorum_feed *feed = &quorum->feed;

    pthread_mutex_lock(&feed->lock);
    tail_batches_free(&feed->batches); /* the snapshot supersedes them */
    feed->batch_bytes = 0;
    buf_free(&feed->content);
    feed->content = *content;
    feed->snapshot = id;
    feed->has_snapshot = true;
    queue_feed(quorum);
    pthread_mutex_unlock(&feed->lock);
    *content = (struct buf){0};
}

/* ---- lifecycle ---- */

void quorum_feed_init(struct quorum_metadata *quorum)
{
    pthread_mutex_init(&quorum->feed.lock, NULL);
    list_init(&quorum->feed.batches);
    quorum->feed.job.run = feed_control;
    quorum->replay = (struct replay){.arg = quorum, .settle = settle_quorum_change};
}

void quorum_feed_free(struct quorum_metadata *quorum)
{
    image_change_end(&quorum->replay.change);
    tail_batches_free(&quorum->feed.batches);
    buf_free(&quorum->feed.content);
    pthread_mutex_destroy(&quorum->feed.lock);
}

static enum pst_status load_copy(struct quorum_metadata *quorum, struct snapshot_id id, char *reason)
{
    struct replay *replay = &quorum->replay;
    enum pst_status status = begin_quorum_change(quorum);

    replay->snapshot_end = id.offset;
    if (status == PST_OK)
        status = snapshot_file_read(quorum->copy_dir, id, replay_on_batch, replay, reason);
    if (status == PST_OK) {
        quorum->applied = id;
        quorum->copied_offset = id.offset;
        return publish_quorum_change(quorum);
    }
    image_change_end(&replay->change);
    quorum->is_changing = false;
    return status;
}

enum pst_status quorum_load_copy(struct quorum_metadata *quorum, char *reason)
{
    const struct file_ops *files = quorum->md.settings.files;
    struct snapshot_id id;
    enum pst_status status;

    quorum->copied_offset = -1;
    quorum->md.image = image_new();
    if (quorum->md.image == NULL)
        return PST_NOMEM;
    if (files->mkdir(quorum->copy_dir, COPY_DIR_MODE) != 0 && errno != EEXIST)
        return pst_status_of_errno(errno);
    status = find_copy(quorum->copy_dir, &id);
    if (status != PST_OK || id.offset < 0)
        return status;
    status = load_copy(quorum, id, reason);
    if (status == PST_OK || status == PST_NOMEM)
        return status;
    LOG_WARN("metadata.copy", "reason=\"%s\" then=\"the metadata is fetched from the controllers\"", reason);
    reason[0] = '\0';
    return PST_OK;
}
