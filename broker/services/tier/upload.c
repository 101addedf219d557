/* Uploads one segment of a partition. The next one joins the end of the queue, so partitions take turns.
 *
 * A round that finds a segment to upload takes upload_state from IDLE to BUSY. The job sets DONE if it has
 * uploaded an object, and otherwise IDLE. A later round adds that object to the catalog, and sets IDLE. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/metadata/metadata.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/siphash.h"

#include <inttypes.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#define UPLOAD_NICENESS 10 /* under SCHED_IDLE, a busy broker would never upload, and fill its disk */
#define UPLOAD_RETRY_US 1000000

/* A thread under SCHED_BATCH does not preempt others when it wakes. A refusal only costs latency. */
void tier_lower_priority(void)
{
    static _Thread_local bool is_lowered;
    struct sched_param priority;
    int policy;

    if (is_lowered)
        return;
    is_lowered = true;
    if (pthread_getschedparam(pthread_self(), &policy, &priority) == 0 && policy == SCHED_OTHER)
        (void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &priority);
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(),
                      getpriority(PRIO_PROCESS, (id_t)gettid()) + UPLOAD_NICENESS);
}

/* ---- choosing a key; see "Two histories with one key" in README.md ---- */

struct key_claim {
    struct tier_key key;
    bool is_contested;
};

/* The rest of the tail changes with the log start, and a repeated upload must recognize its own claim. */
static uint32_t crc_of_uploaded_records(const struct tier_tail *tail)
{
    uint32_t crc = 0;

    for (unsigned i = 0; i < tail->chunk_count; i++)
        crc = crc32c_combine(crc, tail->chunks[i].crc, tail->chunks[i].size_bytes);
    for (unsigned i = 0; i < tail->aborted_count; i++)
        crc = crc32c(crc, &tail->aborted[i].first_offset, sizeof(int64_t));
    return crc;
}

static enum pst_status note_listed_claim(void *context, const struct store_entry *entry)
{
    struct key_claim *claim = context;

    claim->is_contested |= !str_equal_text(entry->key, claim->key.text);
    return PST_OK;
}

static enum pst_status claim_object_key(const struct tier *tier, const char *key,
                                        const struct tier_tail *tail, struct key_claim *ret,
                                        struct store_error *error)
{
    struct tier_key prefix = tier_key_of("%s/" TIER_CLAIMS_FOLDER "%016" PRIx64 "-", tier->env.cluster_id,
                                         siphash128((const uint64_t[2]){0}, str_of(key)).low);
    const struct store_listing listing = {.prefix = prefix.text, .visit = note_listed_claim, .context = ret};
    enum pst_status status;

    *ret = (struct key_claim){.key = tier_key_of("%s%08" PRIx32, prefix.text, crc_of_uploaded_records(tail))};
    status = store_put_bytes(tier->env.store, ret->key.text, STR_LITERAL(""), error);
    return status == PST_OK ? store_list(tier->env.store, &listing, error) : status;
}

/* After a failure, the sweep deletes the claim. */
static void withdraw_claim(const struct tier *tier, const struct key_claim *claim)
{
    struct store_error ignored;

    (void)!store_delete(tier->env.store, claim->key.text, &ignored);
}

/* A name covers only the last batch, so another history may use it for other records. The CRC that ends the
 * tail covers them all. A lower uploader's epoch gives another name, which counts just as well. */
static enum pst_status avoid_rival_objects(struct tier_task *task, const struct log_upload *upload,
                                           struct tier_object *object, struct key_claim *claim,
                                           struct store_error *error)
{
    const int64_t crc_bytes = sizeof(uint32_t);
    struct str tail = buf_view(&upload->encoded_tail);
    uint32_t own_crc = crc32c(0, tail.at + tail.length - crc_bytes, sizeof(uint32_t));

    for (; object->uploader_epoch >= -1; object->uploader_epoch--) {
        struct tier_key key = remote_log_key(&task->remote, object);
        struct store_download end = {.may_be_absent = true,
                                     .position = object->size_bytes - crc_bytes,
                                     .length = crc_bytes,
                                     .fd = -1,
                                     .is_unmetered = true};
        enum pst_status status = claim_object_key(task->tier, key.text, &upload->tail, claim, error);

        if (status != PST_OK)
            return status;
        if (!claim->is_contested) {
            status = store_get(task->tier->env.store, key.text, &end, error);
            /* S3 may deny the read of an absent key if the access key may list only a part of the bucket. */
            if (status == PST_NOT_FOUND || status == PST_OUT_OF_RANGE || status == PST_DENIED)
                return PST_OK;
            if (status != PST_OK || end.crc == own_crc)
                return status;
        }
        withdraw_claim(task->tier, claim); /* or else two claims could block each other for ever */
    }
    return store_fail(error, PST_BUSY, "stop the other copies of this data, and restart the broker",
                      "other histories have taken all names for the segment %" PRId64 " of %s-%d",
                      object->first_offset, task->partition->topic, task->partition->index);
}

/* ---- uploading ---- */

bool tier_uploads_deleted_topic(struct tier *tier)
{
    const struct metadata_image *image = metadata_acquire(tier->env.metadata);
    bool is_found = false;

    pthread_mutex_lock(&tier->lock);
    LIST_FOR_EACH (link, &tier->putting) {
        const struct tier_task *task = CONTAINER_OF(link, struct tier_task, putting_link);

        is_found |= metadata_topic_find_by_id(image, &task->partition->topic_id) == NULL;
    }
    pthread_mutex_unlock(&tier->lock);
    metadata_release(image);
    return is_found;
}

/* The topic may be deleted at any moment. The task joins the list before it reads the metadata, so either it
 * sees the deletion, or tier_uploads_deleted_topic sees the task. */
static enum pst_status put_unless_deleted(struct tier_task *task, const char *key,
                                          const struct store_body *body, struct store_error *error)
{
    struct tier *tier = task->tier;
    const struct metadata_image *image;
    enum pst_status status;
    bool is_deleted;

    pthread_mutex_lock(&tier->lock);
    list_push_back(&tier->putting, &task->putting_link);
    pthread_mutex_unlock(&tier->lock);
    image = metadata_acquire(tier->env.metadata);
    is_deleted = metadata_topic_find_by_id(image, &task->partition->topic_id) == NULL;
    metadata_release(image);
    status = is_deleted ? PST_CLOSED : store_put(tier->env.store, key, body, error);
    pthread_mutex_lock(&tier->lock);
    list_remove(&task->putting_link);
    pthread_mutex_unlock(&tier->lock);
    return status;
}

static enum pst_status put_segment_object(struct tier_task *task, const struct log_upload *upload,
                                          struct store_error *error)
{
    const struct store_body body = {.fd = upload->fd,
                                    .file_bytes = upload->object.log_bytes,
                                    .tail = buf_view(&upload->encoded_tail),
                                    .has_crc = true,
                                    .crc = upload->crc,
                                    .is_withdrawn = &task->partition->deleted};
    struct tier_object object = upload->object;
    enum pst_status status = tier_check_store(task->tier, error);
    struct key_claim claim;
    struct tier_key key;

    if (status == PST_OK)
        status = avoid_rival_objects(task, upload, &object, &claim, error);
    key = remote_log_key(&task->remote, &object);
    if (status == PST_OK)
        status = put_unless_deleted(task, key.text, &body, error);
    if (status != PST_OK)
        return status;
    withdraw_claim(task->tier, &claim);
    task->uploaded = object;
    task->uploaded_written_ms = upload->written_ms;
    LOG_DEBUG("tier.uploaded", "key=%s", key.text);
    return PST_OK;
}

/* Also succeeds if no segment is ready. */
static enum pst_status upload_next_segment(struct tier_task *task, bool *is_uploaded,
                                           struct store_error *error)
{
    struct partition *partition = task->partition;
    struct log_upload upload;
    enum pst_status status = task->tier->is_stopping ? PST_CLOSED : PST_OK;

    if (status == PST_OK && task->upload_failed_us != 0) /* while the store is down, spare the disk */
        status = tier_check_store(task->tier, error);
    if (status != PST_OK)
        return status;
    status = partition_prepare_upload(partition, task->upload_from, task->tier->env.options->tier_chunk_bytes,
                                      &upload);
    if (status == PST_OK) {
        status = put_segment_object(task, &upload, error);
        *is_uploaded = status == PST_OK;
    } else if (status == PST_NOT_FOUND) {
        status = PST_OK;
    } else {
        store_fail(error, status,
                   "run penstock status; the uploads continue once the log is readable or repaired",
                   "cannot upload %s-%d from offset %" PRId64 ": %s", partition->topic, partition->index,
                   task->upload_from, pst_status_text(status));
    }
    log_upload_free(&upload);
    return status;
}

static void run_segment_upload(struct worker_job *job)
{
    struct tier_task *task = CONTAINER_OF(job, struct tier_task, upload);
    struct store_error error = {0};
    enum pst_status status;
    bool is_uploaded = false;

    tier_lower_priority();
    status = upload_next_segment(task, &is_uploaded, &error);
    tier_note_outcome(task->tier, &task->upload_failed_us, status, &error);
    if (status != PST_OK)
        task->upload_retry_us = tier_now_us() + min_i64(UPLOAD_RETRY_US, task->tier->interval_us);
    task->upload_state = is_uploaded ? UPLOAD_DONE : UPLOAD_IDLE;
    if (is_uploaded)
        (void)tier_queue_round(task);
    partition_unref(task->partition);
}

void tier_collect_upload(struct tier_round *round)
{
    struct tier_task *task = round->task;
    bool fits;

    if (task->upload_state != UPLOAD_DONE)
        return;
    fits = partition_object_fits(round->partition, &task->uploaded, false);
    if (!remote_log_add(&task->remote, &task->uploaded, fits ? ENTRY_COUNTS : ENTRY_UNDECIDED))
        return;
    remote_log_note_arrival(&task->remote, &task->uploaded, task->uploaded_written_ms);
    if (!fits)
        task->upload_retry_us = tier_now_us() + min_i64(UPLOAD_RETRY_US, round->tier->interval_us);
    task->upload_state = UPLOAD_IDLE;
    if (!round->tier->env.options->tier_backup) /* a backup has these records in its packs, or soon will */
        round->tier->wishes |= TIER_WANTS_MANIFEST;
}

static bool awaits_copy_lag(struct tier_task *task, const struct log_config *config, int64_t offset)
{
    bool is_lagging = config->copy_lag_ms != 0 && partition_upload_lags(task->partition, offset);

    pthread_mutex_lock(&task->remote.lock);
    task->is_lagging = is_lagging;
    if (is_lagging)
        task->lagged_ms = clock_wall_ms(task->tier->env.clock);
    pthread_mutex_unlock(&task->remote.lock);
    return is_lagging;
}

void tier_begin_upload(struct tier_round *round)
{
    struct tier_task *task = round->task;
    int64_t offset = catalog_covered_end(round->objects, round->offsets.local_start);

    if (!partition_uploads_segments(round->partition, &round->config) || task->drops_objects ||
        task->upload_state != UPLOAD_IDLE)
        return;
    if (offset >= partition_upload_backlog(round->partition, offset).active_offset ||
        awaits_copy_lag(task, &round->config, offset)) {
        task->upload_failed_us = 0;
        return;
    }
    if (!task->may_upload)
        round->tier->wishes |= TIER_WANTS_MANIFEST;
    if (!task->may_upload || tier_now_us() < task->upload_retry_us)
        return;
    task->upload_from = offset;
    task->upload.run = run_segment_upload;
    task->upload_state = UPLOAD_BUSY;
    (void)tier_submit_for(task, round->tier->uploads, &task->upload);
}
