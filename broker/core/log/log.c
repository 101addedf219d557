/* "States" in README.md lists the states of a log, and what begins and ends each. */
#include "broker/core/log/log_internal.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/files/key_index.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/flusher.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/sizing/window_budget.h"
#include "broker/core/log/summary.h"
#include "broker/core/log/writeback_queue.h"
#include "common/array.h"
#include "common/array_length.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "common/os/monotonic_cond.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static _Atomic uint64_t ordering_keys;

struct segment *log_active(const struct log *log)
{
    return log->segments[log->segment_count - 1];
}

void log_fail(struct log *log, const char *operation, enum pst_status status)
{
    char text[512];

    if (!log_enter(log, LOG_OFFLINE))
        return;
    snprintf(text, sizeof text, "%s of %s failed: %s", operation, log->path, pst_status_text(status));
    LOG_ERROR("log.offline", "path=%s operation=\"%s\" reason=\"%s\"", log->path, operation,
              pst_status_text(status));
    if (log->dir != NULL)
        log_dir_fail(log->dir, text);
}

enum pst_status log_add_segment(struct log *log, struct segment *segment)
{
    if (!ARRAY_RESERVE(log->segments, log->segment_capacity, log->segment_count + 1))
        return PST_NOMEM;
    log->segments[log->segment_count++] = segment;
    return PST_OK;
}

unsigned log_segment_index(const struct log *log, int64_t offset)
{
    unsigned low = 0;
    unsigned high = log->segment_count;

    while (low < high) {
        unsigned middle = low + (high - low) / 2;

        if (log->segments[middle]->base_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? 0 : low - 1;
}

int64_t log_end_of_segment(const struct log *log, unsigned index)
{
    return index + 1 < log->segment_count ? log->segments[index + 1]->base_offset : log->end_offset;
}

struct segment *log_hold_segment(struct log *log, int64_t offset, int64_t *ret_end_offset)
{
    struct segment *segment;
    unsigned index;

    pthread_mutex_lock(&log->state_lock);
    index = log_segment_index(log, offset);
    segment = log->segments[index];
    segment_ref(segment);
    if (ret_end_offset != NULL)
        *ret_end_offset = log_end_of_segment(log, index);
    pthread_mutex_unlock(&log->state_lock);
    return segment;
}

static void log_free(struct log *log)
{
    if (log == NULL)
        return;
    log_leave_busy_logs(log);
    index_owner_leave(&log->indexes);
    window_close(log->window);
    writeback_forget(log);
    log_set_has_reports(log, false);
    for (unsigned i = 0; i < log->segment_count; i++)
        segment_unref(log->segments[i]);
    free(log->segments);
    free(log->tail);
    producer_state_free(log->producers);
    producer_checkpoints_truncate(&log->checkpoints, -1);
    epoch_cache_free(log->epochs);
    pthread_mutex_destroy(&log->seal_lock);
    pthread_mutex_destroy(&log->files_lock);
    pthread_mutex_destroy(&log->append_lock);
    pthread_mutex_destroy(&log->trim_lock);
    pthread_mutex_destroy(&log->state_lock);
    pthread_mutex_destroy(&log->flush_lock);
    pthread_mutex_destroy(&log->sync_lock);
    pthread_cond_destroy(&log->flush_idle);
    free(log->path);
    free(log);
}

/* Keeps partitions that fill at the same rate from all rolling at the same time. */
static int64_t roll_jitter_ms(const char *path, const struct log_config *config)
{
    int64_t most_ms = min_i64(config->segment_jitter_ms, log_segment_ms(config));

    return most_ms > 0 ? (int64_t)(str_hash(str_of(path)) % (uint64_t)most_ms) : 0;
}

static struct log *log_new(const struct log_env *env, struct log_dir *dir, const char *path,
                           const struct log_config *config)
{
    struct log *log = calloc(1, sizeof *log);

    if (log == NULL)
        return NULL;
    window_budget_init();
    log->env = *env;
    log->dir = dir;
    log->config = *config;
    atomic_store(&log->is_closed, config->is_closed);
    atomic_store(&log->is_being_filled, config->is_being_filled);
    atomic_store(&log->writer, (uint8_t)config->writer);
    atomic_init(&log->ttl_ms, config->ttl_ms);
    log->ordering_key = atomic_fetch_add(&ordering_keys, 1) + 1;
    pthread_mutex_init(&log->seal_lock, NULL);
    pthread_mutex_init(&log->files_lock, NULL);
    pthread_mutex_init(&log->append_lock, NULL);
    pthread_mutex_init(&log->trim_lock, NULL);
    pthread_mutex_init(&log->state_lock, NULL);
    pthread_mutex_init(&log->flush_lock, NULL);
    pthread_mutex_init(&log->sync_lock, NULL);
    monotonic_cond_init(&log->flush_idle);
    list_init(&log->seals);
    journal_member_init(&log->journaled);
    index_owner_init(&log->indexes, &log->files_lock, &log->state_lock);
    atomic_init(&log->high_watermark, -1);
    atomic_init(&log->first_unstable, -1);
    atomic_init(&log->unsealed_from, INT64_MAX);
    atomic_init(&log->hidden_from, INT64_MAX);
    atomic_init(&log->first_dirty, -1);
    atomic_init(&log->cleaned_offset, -1);
    atomic_init(&log->remote.start, -1);
    atomic_init(&log->remote.tiered_end, -1);
    atomic_init(&log->remote.deletable_end, -1);
    log->closed_end = -1;
    log->path = str_dup(str_of(path));
    log->producers = producer_state_new(config->producer_id_expiration_ms);
    log->epochs = epoch_cache_new();
    log->roll_jitter_ms = roll_jitter_ms(path, config);
    log->roll_bytes_min = log_roll_bytes_min(config);
    if (log->path == NULL || log->producers == NULL || log->epochs == NULL) {
        log_free(log);
        return NULL;
    }
    return log;
}

/* Creates the directory and its partition.metadata, or checks the topic id in the existing file. */
static enum pst_status settle_directory(const struct log *log, const struct log_opening *opening,
                                        char **ret_text)
{
    struct uuid topic_id;
    const char *reason = NULL;
    enum pst_status status = partition_metadata_load(log->path, &topic_id, &reason);

    if (!uuid_is_zero(&opening->topic_id) &&
        (status == PST_CORRUPT || (status == PST_OK && !uuid_equal(&topic_id, &opening->topic_id)))) {
        status = partition_metadata_repair(log->env.files, log->path, &opening->topic_id);
        if (status == PST_OK)
            status = partition_metadata_load(log->path, &topic_id, &reason);
    }
    if (status == PST_NOT_FOUND) {
        if (log->env.files->mkdir(log->path, 0755) != 0 && errno != EEXIST)
            return pst_status_of_errno(errno);
        if (uuid_is_zero(&opening->topic_id))
            return PST_OK;
        return partition_metadata_save(log->env.files, log->path, &opening->topic_id);
    }
    if (status == PST_OK && !uuid_is_zero(&opening->topic_id) && !uuid_equal(&topic_id, &opening->topic_id)) {
        char ours[UUID_TEXT_LENGTH + 1];
        char theirs[UUID_TEXT_LENGTH + 1];

        uuid_format(&opening->topic_id, ours);
        uuid_format(&topic_id, theirs);
        if (asprintf(ret_text, "%s/partition.metadata has topic id %s, but the cluster metadata has %s",
                     log->path, theirs, ours) < 0)
            *ret_text = NULL;
        return PST_EXISTS;
    }
    if (status == PST_CORRUPT && asprintf(ret_text, "%s/partition.metadata: %s", log->path, reason) < 0)
        *ret_text = NULL;
    return status;
}

enum pst_status log_open(const struct log_env *env, struct log_dir *dir, const struct log_opening *opening,
                         const struct log_config *config, struct log **ret, char **ret_text)
{
    struct log *log = log_new(env, dir, opening->path, config);
    enum pst_status status;

    *ret_text = NULL;
    if (log == NULL)
        return PST_NOMEM;
    status = settle_directory(log, opening, ret_text);
    if (status == PST_OK)
        status = log_recover(log, opening, ret_text);
    if (status == PST_OK)
        status = log_flush_recovered(log, opening->sync_batch);
    if (status != PST_OK) {
        log_free(log);
        return status;
    }
    *ret = log;
    return PST_OK;
}

void log_set_config(struct log *log, const struct log_config *config)
{
    bool needs_visit;

    pthread_mutex_lock(&log->append_lock);
    needs_visit = config->compact || config->flush_ms < log->config.flush_ms;
    pthread_mutex_lock(&log->state_lock);
    log->config = *config;
    atomic_store(&log->is_closed, config->is_closed);
    atomic_store(&log->is_being_filled, config->is_being_filled);
    atomic_store(&log->writer, (uint8_t)config->writer);
    pthread_mutex_unlock(&log->state_lock);
    if (atomic_exchange(&log->ttl_ms, config->ttl_ms) != config->ttl_ms)
        atomic_store(&log->unexpired_until_us, 0);
    producer_state_set_expiration(log->producers, config->producer_id_expiration_ms);
    log->roll_jitter_ms = roll_jitter_ms(log->path, config);
    log->roll_bytes_min = log_roll_bytes_min(config);
    atomic_store(&log->remote.limit_end, 0); /* the limit may have been raised */
    if (needs_visit)                         /* a compaction or a flush may be due now */
        log_mark_busy(log);
    pthread_mutex_unlock(&log->append_lock);
}

/* An append that hangs on a stalled disk holds append_lock, and must not stop the threads that visit all
 * logs. */
struct log_config log_config_of(struct log *log)
{
    struct log_config config;

    pthread_mutex_lock(&log->state_lock);
    config = log->config;
    pthread_mutex_unlock(&log->state_lock);
    return config;
}

bool log_append_blocks(const struct log *log)
{
    if (atomic_load_explicit(&log->active_closed, memory_order_relaxed) || open_files_full())
        return true; /* a roll would open a file too */
    return atomic_load_explicit(&log->trimming, memory_order_relaxed);
}

enum pst_status log_note_aborted(struct log *log, struct segment *segment, const struct aborted_txn *txn)
{
    bool is_new = txn_index_count(segment->txns) == 0;
    enum pst_status status = txn_index_append(segment->txns, txn);

    if (status != PST_OK || !is_new)
        return status;
    pthread_mutex_lock(&log->flush_lock);
    log->dir_dirty = true;
    pthread_mutex_unlock(&log->flush_lock);
    return PST_OK;
}

/* ---- jobs ---- */

void log_job_started(struct log *log)
{
    pthread_mutex_lock(&log->flush_lock);
    log->jobs++;
    pthread_mutex_unlock(&log->flush_lock);
}

void log_job_ended(struct log *log)
{
    pthread_mutex_lock(&log->flush_lock);
    log->jobs--;
    pthread_cond_broadcast(&log->flush_idle);
    pthread_mutex_unlock(&log->flush_lock);
}

/* ---- open files ---- */

void log_make_room(const struct log *log)
{
    if (log->env.make_room != NULL)
        log->env.make_room(log->env.arg);
}

/* A log that rolls faster than its segments are sealed accumulates open files. An append then waits, but
 * only while seals keep finishing, because they may need the worker that is waiting. */
#define SEAL_WAIT_US 500000

static void wait_for_seals(struct log *log)
{
    int64_t until_us;

    if (!open_files_full())
        return;
    until_us = clock_monotonic_us(&real_clock) + SEAL_WAIT_US;
    pthread_mutex_lock(&log->flush_lock);
    while (log->jobs > 0 && open_files_full() && clock_monotonic_us(&real_clock) < until_us) {
        unsigned before = log->jobs;

        monotonic_cond_wait(&log->flush_idle, &log->flush_lock, until_us);
        if (log->jobs < before)
            until_us = clock_monotonic_us(&real_clock) + SEAL_WAIT_US;
    }
    pthread_mutex_unlock(&log->flush_lock);
}

void log_append_prepare(struct log *log)
{
    if (log->active_closed || open_files_full())
        log_make_room(log);
    wait_for_seals(log);
    window_await_trim(log);
}

unsigned log_list_files(struct log *log, uint64_t *to, unsigned count_max)
{
    unsigned count = 0;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count && count < count_max; i++)
        if (segment_is_open(log->segments[i]))
            to[count++] = log->segments[i]->file_used;
    pthread_mutex_unlock(&log->state_lock);
    return count;
}

#define CLOSED_AT_ONCE 32u /* segments whose descriptors are taken under the lock and closed after it */

unsigned log_close_synced_files(struct log *log, uint64_t used_until, int64_t synced_end,
                                unsigned truncations, bool *ret_has_unsynced)
{
    int fds[CLOSED_AT_ONCE][SEGMENT_OPEN_FILES];
    /* If the lock is taken, the active segment is in use. */
    bool active_too = pthread_mutex_trylock(&log->append_lock) == 0;
    unsigned count = 0;

    *ret_has_unsynced = false;
    pthread_mutex_lock(&log->state_lock);
    synced_end = max_i64(log->recovery_point, truncations == log->truncations ? synced_end : 0);
    for (unsigned i = 0; i < log->segment_count && count < CLOSED_AT_ONCE; i++) {
        struct segment *segment = log->segments[i];
        bool active = i + 1 == log->segment_count;

        if (!segment_is_open(segment) || segment->file_used > used_until || segment->references > 1 ||
            (active && !active_too))
            continue;
        if (log_end_of_segment(log, i) > synced_end) {
            *ret_has_unsynced = true;
            continue;
        }
        if (active)
            atomic_store_explicit(&log->active_closed, true, memory_order_relaxed);
        segment_take_files(segment, fds[count++]);
    }
    pthread_mutex_unlock(&log->state_lock);
    for (unsigned i = 0; i < count * SEGMENT_OPEN_FILES; i++)
        open_files_finish(log->env.files, fds[i / SEGMENT_OPEN_FILES][i % SEGMENT_OPEN_FILES]);
    if (active_too)
        pthread_mutex_unlock(&log->append_lock);
    return count;
}

/* Returns false if unsynced files stay open. */
static bool close_all_synced(struct log *log)
{
    bool has_unsynced;

    while (log_close_synced_files(log, UINT64_MAX, 0, 0, &has_unsynced) == CLOSED_AT_ONCE)
        continue;
    return !has_unsynced;
}

void log_close_files(struct log *log)
{
    if (!close_all_synced(log) && log_flush(log) == PST_OK)
        close_all_synced(log);
}

/* ---- deleting segments ---- */

/* Few segments have a key index, and it can be rebuilt, so a failure here is no failure of the log. */
static void discard_key_index(struct log *log, int64_t base_offset)
{
    char path[PATH_BYTES];

    if (access(segment_path_to(path, log->path, base_offset, KEY_INDEX_SUFFIX), F_OK) == 0)
        (void)log->env.files->unlink(path);
    log->keys.has_gaps = true;
}

static int64_t first_base_offset(struct log *log)
{
    int64_t offset;

    pthread_mutex_lock(&log->state_lock);
    offset = log->segments[0]->base_offset;
    pthread_mutex_unlock(&log->state_lock);
    return offset;
}

/* Recovery ignores the files below the log's first segment, so those only keep their space. It would take any
 * other file for a part of the log, which is harmless only for the snapshot of a merged segment. */
static void note_undeletable_file(struct log *log, int64_t base_offset, const char *path, int error)
{
    if (error == EIO || (base_offset >= first_base_offset(log) && !text_ends_with(path, ".snapshot"))) {
        log_fail(log, "deleting a file", pst_status_of_errno(error));
        return;
    }
    log->has_leftover_segments |= text_ends_with(path, ".log");
    if (log->env.trash != NULL)
        trash_report_stuck(log->env.trash, log->dir, path, error);
}

/* A deletion must not need memory, because a file that stays brings its records back at the next start. */
bool log_discard_file(struct log *log, int64_t base_offset, const char *suffix)
{
    char from[PATH_BYTES], to[PATH_BYTES];

    ASSERT(log_may_finish(log, LOG_REWRITE));
    path_printf(to, "%s" DELETED_FILE_SUFFIX, segment_path_to(from, log->path, base_offset, suffix));
    if (strcmp(suffix, ".log") == 0)
        discard_key_index(log, base_offset);
    if (log->env.files->rename(from, to) == 0) {
        if (log_is_closed(log) && log->env.files->unlink(to) == 0)
            return true; /* its writer could fill the disk before the trash's next step */
        if (log->env.trash == NULL ||
            trash_add(log->env.trash, log->dir, to, log_config_of(log).file_delete_delay_ms) != PST_OK)
            log->env.files->unlink(to);
    } else if (errno != ENOENT && errno != EIO) {
        /* The disk may be full, or an earlier file with the new name may be stuck. */
        if (log->env.files->unlink(from) != 0 && errno != ENOENT) {
            note_undeletable_file(log, base_offset, from, errno);
            return false;
        }
    } else if (errno != ENOENT) {
        log_fail(log, "renaming a file for deletion", pst_status_of_errno(errno));
        return false;
    }
    return true;
}

struct segment **log_take_front(struct log *log, unsigned count)
{
    struct segment **taken = count == 0 ? NULL : malloc(count * sizeof(struct segment *));

    if (taken == NULL)
        return NULL;
    memcpy(taken, log->segments, count * sizeof(struct segment *));
    for (unsigned i = 0; i < count; i++)
        atomic_fetch_sub(&log->size_bytes, taken[i]->size_bytes);
    pthread_mutex_lock(&log->state_lock);
    log->is_deleting_front = true;
    log->segment_count -= count;
    memmove(log->segments, log->segments + count, log->segment_count * sizeof(struct segment *));
    pthread_mutex_unlock(&log->state_lock);
    return taken;
}

/* A segment that stays keeps its other files, so that the next attempt finds them. */
static void discard_segment_files(struct log *log, int64_t base_offset)
{
    static const char *const suffixes[] = {".index", ".timeindex", ".txnindex", ".snapshot"};

    if (log_is_offline(log) || !log_discard_file(log, base_offset, ".log"))
        return;
    for (size_t k = 0; k < ARRAY_LENGTH(suffixes) && !log_is_offline(log); k++)
        log_discard_file(log, base_offset, suffixes[k]);
}

void log_discard_segments(struct log *log, struct segment **taken, unsigned count)
{
    for (unsigned i = 0; i < count && taken != NULL; i++) {
        segment_keep_files(taken[i]);
        discard_segment_files(log, taken[i]->base_offset);
        taken[i]->replaced = true; /* a late seal must not write its indexes */
        trash_watch_readers(log->env.trash, log->dir, taken[i]);
        segment_unref(taken[i]);
    }
    free(taken);
}

void log_discard_leftovers(struct log *log)
{
    struct segment_listing listing;
    int64_t first_offset;

    if (!log->has_leftover_segments || !log_may(log, LOG_REWRITE) ||
        listing_read(log->path, &listing) != PST_OK)
        return;
    first_offset = first_base_offset(log);
    log->has_leftover_segments = false;
    for (unsigned i = 0; i < listing.count && listing.segments[i].base_offset < first_offset; i++)
        discard_segment_files(log, listing.segments[i].base_offset);
    free(listing.segments);
}

void log_discard_front(struct log *log, struct segment **taken, unsigned count)
{
    if (taken != NULL && log_save_manifest(log) != PST_OK)
        log_fail(log, "deleting segments", PST_OFFLINE); /* their files stay */
    log_discard_segments(log, taken, count);
    log_discard_leftovers(log);
    log->is_deleting_front = false;
}

/* ---- offsets ---- */

/* The order of the loads matters, because later loads may see newer values. A transaction is recorded
 * before its records are published, and settled after the high watermark has passed its marker. */
struct log_offsets log_offsets(const struct log *log)
{
    struct log_offsets offsets;
    int64_t unstable;

    offsets.local_start = atomic_load_explicit(&log->start_offset, memory_order_acquire);
    offsets.start = atomic_load_explicit(&log->remote.start, memory_order_acquire);
    if (offsets.start < 0 || offsets.start > offsets.local_start)
        offsets.start = offsets.local_start;
    offsets.high_watermark = atomic_load_explicit(&log->high_watermark, memory_order_acquire);
    offsets.end = atomic_load_explicit(&log->end_offset, memory_order_acquire);
    offsets.readable_end = min_i64(max_i64(log->hidden_from, offsets.local_start), offsets.end);
    unstable = atomic_load_explicit(&log->first_unstable, memory_order_acquire);
    if (offsets.high_watermark < 0 || offsets.high_watermark > offsets.readable_end)
        offsets.high_watermark = offsets.readable_end;
    if (unstable >= 0 && unstable < offsets.start) /* the open transaction's first records were deleted */
        unstable = offsets.start;
    offsets.last_stable =
        unstable >= 0 && unstable < offsets.high_watermark ? unstable : offsets.high_watermark;
    offsets.recovery_point = atomic_load(&log->recovery_point);
    offsets.recovery_point = min_i64(offsets.recovery_point, atomic_load(&log->unsealed_from));
    return offsets;
}

bool log_has_remote_part(const struct log *log)
{
    struct log_offsets offsets = log_offsets(log);

    return offsets.start < offsets.local_start;
}

int64_t log_size_bytes(const struct log *log)
{
    return atomic_load(&log->size_bytes);
}

const char *log_path(const struct log *log)
{
    return log->path;
}

struct log_dir *log_dir_of(const struct log *log)
{
    return log->dir;
}

bool log_is_closed(const struct log *log)
{
    return atomic_load(&log->is_closed);
}

enum log_writer log_writer(const struct log *log)
{
    return (enum log_writer)atomic_load(&log->writer);
}

/* ---- epochs and producers ---- */

void log_epoch_end(struct log *log, int32_t epoch, int32_t current_epoch, int32_t *ret_epoch,
                   int64_t *ret_end_offset)
{
    int64_t end = atomic_load(&log->end_offset);
    int32_t latest;

    if (epoch == current_epoch) {
        *ret_epoch = epoch;
        *ret_end_offset = end;
        return;
    }
    pthread_mutex_lock(&log->state_lock);
    epoch_cache_end(log->epochs, epoch, end, ret_epoch, ret_end_offset);
    latest = epoch_cache_latest(log->epochs);
    pthread_mutex_unlock(&log->state_lock);
    if (*ret_end_offset >= 0 || epoch < 0 || epoch > current_epoch)
        return;
    /* The current epoch has no record yet, so every earlier epoch ends here. */
    *ret_epoch = latest == NO_EPOCH ? epoch : latest;
    *ret_end_offset = end;
}

unsigned log_last_epochs(struct log *log, struct epoch_entry *ret, unsigned count_max)
{
    unsigned count;

    pthread_mutex_lock(&log->state_lock);
    count = epoch_cache_last(log->epochs, log->end_offset, ret, count_max);
    pthread_mutex_unlock(&log->state_lock);
    return count;
}

int32_t log_start_epoch(struct log *log)
{
    int32_t epoch;

    pthread_mutex_lock(&log->state_lock);
    epoch = epoch_cache_at(log->epochs, log_offsets(log).start);
    pthread_mutex_unlock(&log->state_lock);
    return epoch;
}

int32_t log_latest_epoch(const struct log *log)
{
    struct log *unlocked = (struct log *)(uintptr_t)log;
    int32_t epoch;

    pthread_mutex_lock(&unlocked->state_lock);
    epoch = epoch_cache_latest(log->epochs);
    pthread_mutex_unlock(&unlocked->state_lock);
    return epoch;
}

#define EXPIRE_STEP_MAX 256u /* producers examined per hold of the lock */

void log_expire_producers(struct log *log)
{
    int64_t now_ms = clock_wall_ms(log->env.clock);
    bool more = true;

    while (more && log_may(log, LOG_SCAN)) {
        pthread_mutex_lock(&log->append_lock);
        more = producer_state_expire(log->producers, now_ms, EXPIRE_STEP_MAX);
        pthread_mutex_unlock(&log->append_lock);
    }
}

void log_await(struct log *log, const struct log_append *append)
{
    struct record_batch_info batch;

    if (record_batch_read_header(append->bytes, append->size_bytes, &batch) != PST_OK ||
        batch.producer_id < 0)
        return;
    pthread_mutex_lock(&log->append_lock);
    producer_state_await(log->producers, &batch);
    pthread_mutex_unlock(&log->append_lock);
}

bool log_has_keys(struct log *log)
{
    bool has_keys;

    pthread_mutex_lock(&log->append_lock);
    has_keys = producer_state_has_keys(log->producers, clock_wall_ms(log->env.clock));
    pthread_mutex_unlock(&log->append_lock);
    return has_keys;
}

enum pst_status log_producers(struct log *log, struct log_producer **ret, unsigned *ret_count)
{
    enum pst_status status;

    pthread_mutex_lock(&log->append_lock);
    status = producer_state_list(log->producers, ret, ret_count);
    pthread_mutex_unlock(&log->append_lock);
    return status;
}

/* ---- closing and deleting ---- */

/* Waits until no job of this log is running or queued. The caller then syncs or deletes the log, so its
 * writeback is no longer needed. */
static void wait_for_jobs(struct log *log)
{
    writeback_queue_cancel(log);
    pthread_mutex_lock(&log->flush_lock);
    while (log->flush_busy || log->jobs > 0 || log->flush_waiters != NULL)
        pthread_cond_wait(&log->flush_idle, &log->flush_lock);
    pthread_mutex_unlock(&log->flush_lock);
}

/* Gives up the ticket of a log that takes no more appends, and waits for its jobs. A log leaves the
 * checkpoints only after its flush, because the journal's files are then reused. */
static enum pst_status leave_journal(struct log *log)
{
    enum pst_status status;

    wait_for_jobs(log);
    pthread_mutex_lock(&log->sync_lock);
    status = log_flush_and_revoke(log);
    pthread_mutex_unlock(&log->sync_lock);
    if (status == PST_OK)
        journal_forget(log);
    wait_for_jobs(log);
    return status;
}

/* For a log that is freed without a flush. */
static void abandon_journal(struct log *log)
{
    wait_for_jobs(log);
    journal_forget(log);
    wait_for_jobs(log);
}

enum pst_status log_write_snapshot(struct log *log, int64_t offset)
{
    enum pst_status status;
    struct buf snapshot;

    ASSERT(log_may_finish(log, LOG_SAVE));
    buf_init(&snapshot, PRODUCER_SNAPSHOT_BYTES_MAX);
    status = producer_snapshot_encode(log->producers, &snapshot);
    if (status == PST_OK)
        status = producer_snapshot_write(log->env.files, log->path, offset, buf_view(&snapshot));
    buf_free(&snapshot);
    return status;
}

/* Writes the files that the next start trusts after a clean shutdown. */
static enum pst_status settle_files(struct log *log)
{
    enum pst_status status = log_flush(log);

    if (status == PST_OK)
        status = segment_trim(log_active(log));
    if (status == PST_OK && log_active(log)->indexes_loaded)
        status = segment_write_indexes(log_active(log));
    if (status == PST_OK)
        status = log_save_summaries(log);
    if (status == PST_OK && log->end_offset > 0)
        status = log_write_snapshot(log, log->end_offset);
    if (status == PST_OK) /* remove the snapshots that earlier shutdowns left in the active segment */
        status = producer_snapshot_remove(log->env.files, log->path, log_active(log)->base_offset + 1,
                                          log->end_offset);
    if (status == PST_OK)
        status = epoch_cache_save(log->epochs, log->env.files, log->path);
    return status;
}

enum pst_status log_pause(struct log *log)
{
    enum pst_status status;
    struct window *window;

    pthread_mutex_lock(&log->append_lock);
    log_enter(log, LOG_PAUSING);
    window = window_take(log);
    pthread_mutex_unlock(&log->append_lock);
    status = leave_journal(log);
    window_close(window);
    log_refresh_manifest(log);
    /* sync_lock comes before files_lock, so settle_files must find nothing left to sync. */
    if (status == PST_OK && !log_is_offline(log) && log->closed_end != log->end_offset)
        status = log_flush(log);
    /* Held until log_resume or log_retire, so that no segment is deleted or replaced. */
    pthread_mutex_lock(&log->files_lock);
    if (log_is_offline(log))
        status = PST_OFFLINE;
    else if (status == PST_OK && log->closed_end != log->end_offset)
        status = settle_files(log);
    if (status == PST_IO)
        log_fail(log, "preparing a move", status);
    log_enter(log, LOG_PAUSED);
    log_leave(log, LOG_PAUSING);
    if (status == PST_OK)
        log->closed_end = log->end_offset;
    else
        log_resume(log);
    return status;
}

void log_resume(struct log *log)
{
    log_leave(log, LOG_STOPPING);
    log_leave(log, LOG_PAUSED);
    pthread_mutex_unlock(&log->files_lock);
}

void log_retire(struct log *log)
{
    pthread_mutex_unlock(&log->files_lock);
}

enum pst_status log_close(struct log *log)
{
    enum pst_status status = leave_journal(log);

    if (status != PST_OK) { /* the next start needs the journal as it is */
        journal_stop(log_dir_journal(log->dir));
        abandon_journal(log);
    }
    window_close(window_take(log));
    log_refresh_manifest(log);
    if (log_is_offline(log))
        status = PST_OFFLINE;
    /* An unchanged log writes nothing: thousands of idle logs may close at once. */
    else if (status == PST_OK && log_may(log, LOG_SAVE) && log->closed_end != log->end_offset)
        status = settle_files(log);
    log_free(log);
    return status;
}

void log_watch_readers(struct log *log)
{
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count; i++)
        trash_watch_readers(log->env.trash, log->dir, log->segments[i]);
    pthread_mutex_unlock(&log->state_lock);
}

enum pst_status log_delete(struct log *log)
{
    char *to = log_dir_unique_path(log->path, DELETED_DIR_SUFFIX);
    enum pst_status status = to == NULL ? PST_NOMEM : PST_OK;

    log_enter(log, LOG_DELETED);
    /* The backup may still need the folder's last records. A failure takes the directory offline. */
    if (log->ticket.state != TICKET_NONE && log_config_of(log).uploads)
        (void)!log_flush(log);
    abandon_journal(log);
    if (status == PST_OK && set_aside_rename(log->env.files, log->path, to) != 0)
        status = pst_status_of_errno(errno);
    if (status == PST_OK && log->env.trash != NULL)
        status = trash_add(log->env.trash, log->dir, to, log->config.file_delete_delay_ms);
    if (status == PST_OK)
        log_dir_note_deleted(log->dir, LOG_DELETED_ON_REQUEST, log->size_bytes);
    log_watch_readers(log);
    free(to);
    log_free(log);
    return status;
}

/* ---- the role, leader or follower, and the high watermark ---- */

int64_t log_become_leader(struct log *log, int32_t epoch)
{
    enum pst_status status = PST_EXISTS;
    int64_t end;

    pthread_mutex_lock(&log->append_lock);
    end = log->end_offset;
    log->role = LOG_LEADER;
    log_forget_leader_floor(log);
    log->leader_epoch = epoch;
    log_forget_empty_epochs(log);
    if (epoch >= epoch_cache_latest(log->epochs)) /* otherwise all appends are refused */
        status = log_note_epoch(log, epoch, end);
    pthread_mutex_unlock(&log->append_lock);
    if (status != PST_OK) /* the first append in this epoch records it, or is refused */
        LOG_WARN("log.epoch.unnoted", "path=%s epoch=%" PRId32 " reason=\"%s\"", log->path, epoch,
                 status == PST_EXISTS ? "the log has records of a later epoch" : pst_status_text(status));
    return end;
}

void log_become_follower(struct log *log)
{
    pthread_mutex_lock(&log->append_lock);
    log->role = LOG_FOLLOWER;
    log_keep_from(log, 0); /* the new leader may have other records */
    log_forget_leader_floor(log);
    pthread_mutex_unlock(&log->append_lock);
}

void log_settle_txns(struct log *log)
{
    producer_state_settle(log->producers, log_offsets(log).high_watermark);
    atomic_store_explicit(&log->first_unstable, producer_state_first_unstable(log->producers),
                          memory_order_release);
}

void log_set_high_watermark(struct log *log, int64_t offset)
{
    /* Keeps a truncation from coming between the read of the log end and the store. */
    pthread_mutex_lock(&log->state_lock);
    if (offset >= 0 && offset < log->start_offset)
        offset = log->start_offset;
    if (offset > log->end_offset)
        offset = log->end_offset;
    if (offset < 0 || offset > log->high_watermark)
        atomic_store_explicit(&log->high_watermark, offset < 0 ? -1 : offset, memory_order_release);
    pthread_mutex_unlock(&log->state_lock);
    /* a transaction is recorded before its records are published */
    if (atomic_load(&log->first_unstable) < 0)
        return;
    pthread_mutex_lock(&log->append_lock);
    log_settle_txns(log);
    pthread_mutex_unlock(&log->append_lock);
}

void log_inherit_role(struct log *log, struct log *before)
{
    pthread_mutex_lock(&before->append_lock);
    producer_state_inherit_guards(log->producers, before->producers);
    pthread_mutex_unlock(&before->append_lock);
    log->role = before->role;
    log->cut = before->cut;
    log->cut_end = before->cut_end;
    log->leader_epoch = before->leader_epoch;
    log->last_high_watermark = before->last_high_watermark;
    atomic_store(&log->remote.tiered_end, before->remote.tiered_end);
    atomic_store(&log->remote.deletable_end, before->remote.deletable_end);
    atomic_store(&log->all_in_sync, before->all_in_sync);
    atomic_store(&log->high_watermark, before->high_watermark);
}

int64_t log_last_high_watermark(const struct log *log)
{
    return log->last_high_watermark;
}

void log_assert_offsets(const struct log *log)
{
    ASSERT(log->start_offset <= log->end_offset);
    ASSERT(log->high_watermark <= log->end_offset);
    ASSERT(log->recovery_point <= log->end_offset);
}

void log_assert_segments(const struct log *log)
{
    log_assert_offsets(log);
    ASSERT(log->segment_count > 0);
    ASSERT(log->segments[log->segment_count - 1]->base_offset <= log->end_offset);
    for (unsigned i = 1; i < log->segment_count; i++)
        ASSERT(log->segments[i - 1]->base_offset < log->segments[i]->base_offset);
}

bool log_has_room_for_progress(const struct log *log)
{
    return log->role == LOG_STANDALONE || log_dir_has_room(log->dir, LOG_CLAIM_CLUSTER_PROGRESS);
}
