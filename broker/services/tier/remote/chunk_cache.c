/* A cached part is QUEUED until its download ends, and then READY or FAILED. A reader that needs a FAILED
 * part queues it again, but only after a pause that grows while the failures last. */
#include "broker/services/tier/remote/chunk_cache.h"

#include "broker/core/options/options.h"
#include "broker/services/tier/remote/download_queue.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/monotonic_cond.h"
#include "common/os/workers.h"

#include <stdlib.h>

#define TABLE_BYTES_MAX  (INT64_C(16) << 20) /* of memory, for each kind of part */
#define IN_MEMORY_BYTES  (INT64_C(32) << 20) /* of chunks while the disk fails */
#define STALLED_BYTES    (INT64_C(64) << 20) /* beyond the limit, if unsent responses hold all chunks */
#define PARTS_MAX        4096                /* of each kind */

#define UNREAD_US        2000000 /* a new part waits this long for its reader */
#define BETWEEN_READS_US 200000
#define ABANDONED_US     5000000
#define ROOM_POLL_US     5000 /* nothing reports that a response was sent */
#define RETRY_US_MIN     100000
#define RETRY_US_MAX     5000000
#define DISK_RETRY_US    30000000
#define FAILURE_KEPT_US  60000000
#define PART_AGE_US_MAX  600000000 /* also bounds the effect of damage on the cache's disk */

enum part_state { PART_QUEUED, PART_READY, PART_FAILED };

/* The parts of one kind that have room, including those that are being downloaded. */
struct part_pool {
    struct list parts; /* least recently used first */
    int64_t count;
    int64_t file_bytes;
    int64_t table_bytes;
    uint64_t next_ticket; /* downloads get room in the order in which they ask */
    uint64_t served_ticket;
};

struct cached_part {
    struct object_part part;
    struct chunk_cache *cache;
    struct uuid topic_id;
    int32_t partition;
    struct worker_job job;
    /* under the cache's lock */
    struct list link; /* in a pool, in `failed`, or nowhere */
    struct list queue_link;
    enum part_state state;
    bool has_room;
    bool is_wanted; /* by a reader, and not only for reading ahead */
    bool is_finished;
    bool is_missing; /* the catalog has yet to learn that */
    unsigned users;
    int64_t table_bytes;
    int64_t used_us;
    int64_t began_us; /* of the last download */
    int64_t ended_us;
    int64_t kept_until_us;
    int64_t failing_since_us; /* 0: the last download has not failed */
    int64_t noted_offset;
    int64_t noted_ms;
    size_t name_length;
    char name[];
};

/* The object's key, a NUL, and for a chunk its position. */
struct part_name {
    char bytes[TIER_KEY_BYTES + sizeof(int64_t)];
    size_t length;
};

struct chunk_cache {
    const struct file_ops *files;
    struct store *store;
    char *dir;
    struct workers *workers;
    const struct broker_options *options;
    struct worker_job expiry;
    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t has_changed;
    chunk_waker wake;
    void *wake_context;
    struct hashmap *by_name;
    struct part_pool chunks;
    struct part_pool tails;
    struct list failed; /* oldest failure first */
    struct download_queue queue;
    unsigned running;        /* downloads that have left the queue */
    uint64_t received_bytes; /* the store's counter, when it was last read */
    int64_t progress_us;     /* when that had last changed, or nothing was running */
    int64_t disk_retry_us;
    int64_t expiry_due_us; /* INT64_MAX while the job is submitted */
    bool is_stopped;
    struct chunk_cache_status status;
};

static int64_t cache_now_us(void)
{
    return clock_monotonic_us(&real_clock);
}

static unsigned download_thread_count(const struct chunk_cache *cache)
{
    return (unsigned)clamp_i64(OPTION_NOW(cache->options, remote_log_reader_threads), 1, WORKERS_MAX);
}

static bool is_cached_chunk(const struct cached_part *cached)
{
    return cached->part.chunk.size_bytes > 0;
}

static struct part_pool *pool_of_part(const struct cached_part *cached)
{
    return is_cached_chunk(cached) ? &cached->cache->chunks : &cached->cache->tails;
}

/* ---- room; the caller holds the lock ---- */

static void take_part_room(struct cached_part *cached)
{
    struct part_pool *pool = pool_of_part(cached);

    list_remove(&cached->link);
    list_push_back(&pool->parts, &cached->link);
    pool->count++;
    pool->file_bytes += cached->part.chunk.size_bytes;
    cached->has_room = true;
}

static void leave_part_room(struct cached_part *cached)
{
    struct part_pool *pool = pool_of_part(cached);

    list_remove(&cached->link);
    if (!cached->has_room)
        return;
    pool->count--;
    pool->file_bytes -= cached->part.chunk.size_bytes;
    pool->table_bytes -= cached->table_bytes;
    cached->table_bytes = 0;
    cached->has_room = false;
}

/* Releases the lock meanwhile, because closing a file may block. */
static void evict_part(struct cached_part *cached)
{
    struct chunk_cache *cache = cached->cache;

    hashmap_remove(cache->by_name, str_of_bytes(cached->name, cached->name_length));
    leave_part_room(cached);
    pthread_mutex_unlock(&cache->lock);
    object_part_clear(&cached->part);
    free(cached);
    pthread_mutex_lock(&cache->lock);
}

static bool is_part_in_use(const struct cached_part *cached)
{
    return cached->state == PART_QUEUED || cached->users > 0 ||
           (cached->part.file != NULL && atomic_load(&cached->part.file->references) > 1);
}

static int64_t chunk_bytes_limit(const struct chunk_cache *cache, int64_t now_us)
{
    return min_i64(cache->status.limit_bytes, now_us < cache->disk_retry_us ? IN_MEMORY_BYTES : INT64_MAX);
}

/* The chunks' descriptors count as those of segments, and take at most a quarter of them. */
static int64_t part_count_limit(const struct cached_part *cached)
{
    return is_cached_chunk(cached) ? clamp_i64(open_files_max() / 8, 2, PARTS_MAX) : PARTS_MAX;
}

static bool part_fits(const struct cached_part *cached, int64_t now_us)
{
    const struct part_pool *pool = pool_of_part(cached);

    if (pool->count == 0)
        return true; /* even a chunk that is larger than the cache */
    return pool->count < part_count_limit(cached) && pool->table_bytes < TABLE_BYTES_MAX &&
           pool->file_bytes + cached->part.chunk.size_bytes <= chunk_bytes_limit(cached->cache, now_us);
}

/* If no part can be evicted, this tells whether unsent responses hold them all. */
static bool are_all_parts_stalled(const struct part_pool *pool, int64_t now_us)
{
    LIST_FOR_EACH (link, &pool->parts) {
        const struct cached_part *other = CONTAINER_OF(link, struct cached_part, link);

        if (other->state == PART_QUEUED || now_us < other->ended_us + UNREAD_US)
            return false;
    }
    return true;
}

static bool topic_has_part_room(const struct part_pool *pool, const struct uuid *topic_id)
{
    LIST_FOR_EACH (link, &pool->parts) {
        if (uuid_equal(&CONTAINER_OF(link, struct cached_part, link)->topic_id, topic_id))
            return true;
    }
    return false;
}

/* Clients that do not read their responses must not stop the others. They can use up the extra room too, so
 * some of it is kept for topics that have no part. */
static bool part_fits_beside_stalled(const struct cached_part *cached, int64_t now_us)
{
    const struct part_pool *pool = pool_of_part(cached);

    if (!topic_has_part_room(pool, &cached->topic_id))
        return pool->count < 2 * part_count_limit(cached);
    return pool->count < 3 * part_count_limit(cached) / 2 &&
           pool->file_bytes - STALLED_BYTES < chunk_bytes_limit(cached->cache, now_us);
}

/* Takes a part that a reader may still need only if there is no other, and never for reading ahead. */
static struct cached_part *choose_part_to_evict(const struct cached_part *for_part, int64_t now_us)
{
    const struct part_pool *pool = pool_of_part(for_part);
    struct cached_part *unfinished = NULL;

    LIST_FOR_EACH (link, &pool->parts) {
        struct cached_part *other = CONTAINER_OF(link, struct cached_part, link);

        if (is_part_in_use(other) || now_us < other->kept_until_us)
            continue;
        if (other->is_finished || now_us >= other->used_us + ABANDONED_US)
            return other;
        if (unfinished == NULL && for_part->is_wanted)
            unfinished = other;
    }
    return unfinished;
}

static bool make_room_for_part(const struct cached_part *cached)
{
    struct chunk_cache *cache = cached->cache;

    while (!cache->is_stopped) {
        int64_t now_us = cache_now_us();
        struct cached_part *other;

        if (part_fits(cached, now_us))
            return true;
        other = choose_part_to_evict(cached, now_us);
        if (other != NULL)
            evict_part(other);
        else if (!cached->is_wanted || now_us >= cached->used_us + ABANDONED_US)
            return false;
        else if (are_all_parts_stalled(pool_of_part(cached), now_us))
            return part_fits_beside_stalled(cached, now_us); /* waiting would hold up all later parts */
        else
            monotonic_cond_wait_for(&cache->has_changed, &cache->lock, ROOM_POLL_US);
    }
    return false;
}

/* Waits for room. Returns false if the part should not be downloaded. */
static bool admit_part(struct cached_part *cached)
{
    struct chunk_cache *cache = cached->cache;
    struct part_pool *pool = pool_of_part(cached);
    uint64_t ticket = pool->next_ticket++;

    while (pool->served_ticket != ticket)
        pthread_cond_wait(&cache->has_changed, &cache->lock);
    if (make_room_for_part(cached))
        take_part_room(cached);
    pool->served_ticket++;
    pthread_cond_broadcast(&cache->has_changed);
    return cached->has_room;
}

/* ---- downloads ---- */

/* Returns the status of the chunk's file. error->status is the outcome. */
static enum pst_status download_cached_part(struct cached_part *cached, bool uses_disk,
                                            struct store_error *error)
{
    const struct chunk_cache *cache = cached->cache;
    struct object_part *part = &cached->part;
    enum pst_status file_status = PST_OK;

    if (is_cached_chunk(cached))
        file_status = object_part_create_file(part, cache->files, uses_disk ? cache->dir : NULL);
    if (file_status != PST_OK) {
        store_fail(error, file_status, "give the broker more memory or file descriptors",
                   "cannot make a file for a chunk: %s", pst_status_text(file_status));
    } else {
        error->status = object_part_download(part, cache->store, error);
        if (error->status != PST_OK && is_cached_chunk(cached))
            file_status = object_part_probe_file(part);
    }
    if (error->status != PST_OK)
        object_part_clear(part);
    return file_status;
}

/* The caller holds the lock, which this releases meanwhile. Returns false if the part has got no room. */
static bool admit_and_download_part(struct cached_part *cached, struct store_error *error)
{
    struct chunk_cache *cache = cached->cache;

    while (admit_part(cached)) {
        bool uses_disk = cache_now_us() >= cache->disk_retry_us;
        enum pst_status file_status;
        bool has_disk_failed;

        cached->began_us = cache_now_us();
        pthread_mutex_unlock(&cache->lock);
        file_status = download_cached_part(cached, uses_disk, error);
        has_disk_failed = uses_disk && file_status != PST_OK;
        if (has_disk_failed)
            LOG_WARN("tier.cache.failed", "dir=%s reason=\"%s\" effect=\"%s\"", cache->dir,
                     pst_status_text(file_status),
                     "a few chunks are kept in memory; free space, or change penstock.tier.cache.dir");
        else if (error->status != PST_OK && error->status != PST_CLOSED)
            LOG_WARN("tier.download.failed", "reason=\"%s; %s\" effect=\"its readers wait\"", error->text,
                     error->advice);
        pthread_mutex_lock(&cache->lock);
        if (!has_disk_failed)
            return true;
        cache->disk_retry_us = cache_now_us() + DISK_RETRY_US;
        leave_part_room(cached);
    }
    return false;
}

static void end_part_download(struct cached_part *cached, const struct store_error *error)
{
    struct chunk_cache *cache = cached->cache;

    cache->status.downloads++;
    cached->used_us = cached->ended_us = cache_now_us();
    if (error->status == PST_OK) {
        cached->state = PART_READY;
        cached->failing_since_us = 0;
        cached->kept_until_us = cached->is_wanted ? cached->ended_us + UNREAD_US : 0;
        cached->table_bytes = (int64_t)object_part_table_bytes(&cached->part);
        pool_of_part(cached)->table_bytes += cached->table_bytes;
    } else {
        cached->state = PART_FAILED;
        cached->is_missing = error->status == PST_NOT_FOUND;
        if (cached->failing_since_us == 0)
            cached->failing_since_us = cached->began_us;
        leave_part_room(cached);
        list_push_back(&cache->failed, &cached->link);
        cache->status.failures++;
        cache->status.error = *error;
    }
    if (cached->is_wanted && cache->wake != NULL)
        cache->wake(cache->wake_context, &cached->topic_id, cached->partition);
}

static void start_queued_downloads(struct chunk_cache *cache);

static void run_part_download(struct worker_job *job)
{
    struct cached_part *cached = CONTAINER_OF(job, struct cached_part, job);
    struct chunk_cache *cache = cached->cache;
    struct store_error error;

    pthread_mutex_lock(&cache->lock);
    if (!cache->is_stopped &&
        cache->status.downloads == 0) /* a broker that reads no history needs no more threads */
        (void)!workers_resize(cache->workers, download_thread_count(cache));
    if (admit_and_download_part(cached, &error))
        end_part_download(cached, &error);
    else
        evict_part(cached);
    cache->running--;
    start_queued_downloads(cache);
    pthread_mutex_unlock(&cache->lock);
}

static void start_queued_downloads(struct chunk_cache *cache)
{
    while (!cache->is_stopped && cache->queue.count > 0 && cache->running < download_thread_count(cache)) {
        struct cached_part *cached =
            CONTAINER_OF(download_queue_pop(&cache->queue), struct cached_part, queue_link);

        cached->job = (struct worker_job){.run = run_part_download};
        cache->running++;
        workers_submit(cache->workers, &cached->job);
    }
}

static void note_download_progress(struct chunk_cache *cache)
{
    struct store_counters counters;

    store_counters(cache->store, &counters);
    if (cache->running == 0 || counters.downloaded_bytes != cache->received_bytes)
        cache->progress_us = cache_now_us();
    cache->received_bytes = counters.downloaded_bytes;
}

/* Returns false if the reader has to ask again. */
static bool queue_part_download(struct cached_part *cached)
{
    if (!download_queue_push(&cached->cache->queue, &cached->topic_id, &cached->queue_link))
        return false;
    cached->state = PART_QUEUED;
    note_download_progress(cached->cache);
    start_queued_downloads(cached->cache);
    return true;
}

/* ---- reading ---- */

static void name_object_part(const struct remote_range *range, const struct tier_object *object,
                             const struct tier_chunk *chunk, struct part_name *ret)
{
    struct tier_key key = remote_log_key(range->log, object);

    ret->length = strlen(key.text) + 1;
    memcpy(ret->bytes, key.text, ret->length);
    if (chunk == NULL)
        return;
    memcpy(ret->bytes + ret->length, &chunk->position, sizeof chunk->position);
    ret->length += sizeof chunk->position;
}

static bool may_add_part(const struct chunk_cache *cache, const struct tier_chunk *chunk, enum part_need need)
{
    if (hashmap_count(cache->by_name) >= 4 * PARTS_MAX) /* failed parts take no room in a pool */
        return false;
    if (need == PART_NOW)
        return true;
    return cache->running < download_thread_count(cache) &&
           (chunk == NULL || chunk->size_bytes <= cache->status.limit_bytes / 2);
}

/* Returns NULL if out of memory, or if the queue is full. */
static struct cached_part *add_cached_part(const struct remote_range *range, const struct tier_object *object,
                                           const struct tier_chunk *chunk, struct str name)
{
    struct chunk_cache *cache = remote_log_cache(range->log);
    struct cached_part *cached = calloc(1, sizeof *cached + name.length);

    if (cached == NULL || hashmap_put(cache->by_name, name, cached) != PST_OK) {
        free(cached);
        return NULL;
    }
    cached->part.key = memcpy(cached->name, name.at, name.length);
    cached->name_length = name.length;
    cached->part.object = *object;
    if (chunk != NULL)
        cached->part.chunk = *chunk;
    cached->cache = cache;
    cached->topic_id = range->topic_id;
    cached->partition = range->partition;
    cached->noted_offset = -1;
    list_init(&cached->link);
    if (queue_part_download(cached))
        return cached;
    free(hashmap_remove(cache->by_name, name));
    return NULL;
}

static void note_part_wanted(struct cached_part *cached, int64_t now_us)
{
    int64_t pause_us =
        clamp_i64((cached->ended_us - cached->failing_since_us) / 2, RETRY_US_MIN, RETRY_US_MAX);

    cached->is_wanted = true;
    if (cached->state == PART_FAILED && now_us >= cached->ended_us + pause_us)
        (void)queue_part_download(cached);
    if (cached->state != PART_READY)
        return;
    cached->kept_until_us = min_i64(now_us + BETWEEN_READS_US, cached->ended_us + UNREAD_US);
}

static enum pst_status use_cached_part(struct cached_part *cached, enum part_need need)
{
    cached->used_us = cache_now_us();
    cached->is_finished = false;
    if (need == PART_NOW)
        note_part_wanted(cached, cached->used_us);
    if (cached->state != PART_READY)
        return cached->state == PART_FAILED ? PST_IO : PST_AGAIN;
    cached->users++;
    list_remove(&cached->link);
    list_push_back(&pool_of_part(cached)->parts, &cached->link);
    return PST_OK;
}

enum pst_status chunk_cache_get(const struct remote_range *range, const struct tier_object *object,
                                const struct tier_chunk *chunk, enum part_need need, struct object_part **ret)
{
    struct chunk_cache *cache = remote_log_cache(range->log);
    enum pst_status status = PST_IO;
    struct cached_part *cached = NULL;
    struct part_name name;
    bool is_missing = false;

    name_object_part(range, object, chunk, &name);
    pthread_mutex_lock(&cache->lock);
    if (!cache->is_stopped) {
        status = PST_AGAIN;
        cached = hashmap_get(cache->by_name, str_of_bytes(name.bytes, name.length));
        if (cached == NULL && may_add_part(cache, chunk, need))
            cached = add_cached_part(range, object, chunk, str_of_bytes(name.bytes, name.length));
    }
    if (cached != NULL) {
        status = use_cached_part(cached, need);
        is_missing = cached->is_missing;
        cached->is_missing = false;
        *ret = &cached->part;
    }
    pthread_mutex_unlock(&cache->lock);
    if (is_missing)
        remote_log_note_missing(range->log);
    return status;
}

void chunk_cache_release(struct object_part *part, bool is_finished)
{
    struct cached_part *cached = CONTAINER_OF(part, struct cached_part, part);
    struct chunk_cache *cache = cached->cache;

    pthread_mutex_lock(&cache->lock);
    cached->users--;
    cached->is_finished = is_finished;
    if (is_finished)
        cached->kept_until_us = 0;
    pthread_mutex_unlock(&cache->lock);
}

void chunk_cache_note_time(struct object_part *tail, int64_t offset, int64_t max_timestamp_ms)
{
    struct cached_part *cached = CONTAINER_OF(tail, struct cached_part, part);

    pthread_mutex_lock(&cached->cache->lock);
    cached->noted_offset = offset;
    cached->noted_ms = max_timestamp_ms;
    pthread_mutex_unlock(&cached->cache->lock);
}

bool chunk_cache_recall_time(struct object_part *tail, int64_t offset, int64_t *ret_ms)
{
    const struct cached_part *cached = CONTAINER_OF(tail, struct cached_part, part);
    bool is_known;

    pthread_mutex_lock(&cached->cache->lock);
    is_known = cached->noted_offset == offset;
    if (is_known)
        *ret_ms = cached->noted_ms;
    pthread_mutex_unlock(&cached->cache->lock);
    return is_known;
}

/* ---- lifecycle ---- */

static bool evict_part_older_than(const struct list *parts, int64_t time_us)
{
    LIST_FOR_EACH (link, parts) {
        struct cached_part *cached = CONTAINER_OF(link, struct cached_part, link);

        if (cached->ended_us < time_us && !is_part_in_use(cached)) {
            evict_part(cached);
            return true;
        }
    }
    return false;
}

static void expire_cached_parts(struct worker_job *job)
{
    struct chunk_cache *cache = CONTAINER_OF(job, struct chunk_cache, expiry);
    int64_t now_us = cache_now_us();

    pthread_mutex_lock(&cache->lock);
    while (evict_part_older_than(&cache->failed, now_us - FAILURE_KEPT_US))
        continue;
    while (evict_part_older_than(&cache->chunks.parts, now_us - PART_AGE_US_MAX))
        continue;
    while (evict_part_older_than(&cache->tails.parts, now_us - PART_AGE_US_MAX))
        continue;
    cache->expiry_due_us = now_us + ABANDONED_US;
    pthread_mutex_unlock(&cache->lock);
}

void chunk_cache_tick(struct chunk_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    if (!cache->is_stopped && cache->status.downloads > 0 &&
        workers_thread_count(cache->workers) != download_thread_count(cache))
        (void)!workers_resize(cache->workers, download_thread_count(cache));
    note_download_progress(cache);
    start_queued_downloads(cache);
    if (!cache->is_stopped && hashmap_count(cache->by_name) > 0 && cache_now_us() >= cache->expiry_due_us) {
        cache->expiry_due_us = INT64_MAX;
        cache->expiry = (struct worker_job){.run = expire_cached_parts};
        workers_submit(cache->workers, &cache->expiry);
    }
    pthread_mutex_unlock(&cache->lock);
}

void chunk_cache_status(struct chunk_cache *cache, struct chunk_cache_status *ret)
{
    int64_t now_us = cache_now_us();
    size_t cursor = 0;
    struct str name;
    void *value;

    pthread_mutex_lock(&cache->lock);
    *ret = cache->status;
    ret->used_bytes = cache->chunks.file_bytes;
    note_download_progress(cache);
    ret->silent_ms = max_i64(now_us - cache->progress_us, 0) / 1000;
    while (ret->failures > 0 && hashmap_next(cache->by_name, &cursor, &name, &value)) {
        const struct cached_part *cached = value;

        if (cached->failing_since_us != 0 && cached->is_wanted && now_us < cached->used_us + FAILURE_KEPT_US)
            ret->failing_ms =
                max_i64(ret->failing_ms, (cached->used_us - cached->failing_since_us) / 1000 + 1);
    }
    pthread_mutex_unlock(&cache->lock);
}

enum pst_status chunk_cache_new(const struct broker_options *options, const struct file_ops *files,
                                struct store *store, const char *default_dir, struct chunk_cache **ret)
{
    struct chunk_cache *cache = calloc(1, sizeof *cache);
    bool has_own_dir = options->tier_cache_dir[0] != '\0';
    enum pst_status status = PST_NOMEM;

    if (cache == NULL)
        return PST_NOMEM;
    cache->files = files;
    cache->store = store;
    cache->options = options;
    cache->status.limit_bytes = options->tier_cache_bytes;
    cache->status.error.advice = "";
    pthread_mutex_init(&cache->lock, NULL);
    monotonic_cond_init(&cache->has_changed);
    list_init(&cache->chunks.parts);
    list_init(&cache->tails.parts);
    list_init(&cache->failed);
    cache->dir = strdup(has_own_dir ? options->tier_cache_dir : default_dir);
    cache->by_name = hashmap_new();
    if (download_queue_init(&cache->queue) && cache->dir != NULL && cache->by_name != NULL)
        status = workers_new("tier-read", 1, &cache->workers);
    if (status != PST_OK) {
        chunk_cache_free(cache);
        return status;
    }
    if (has_own_dir)
        files->mkdir(cache->dir, 0700); /* the first download reports a failure */
    *ret = cache;
    return PST_OK;
}

void chunk_cache_set_waker(struct chunk_cache *cache, chunk_waker wake, void *context)
{
    pthread_mutex_lock(&cache->lock);
    cache->wake = wake;
    cache->wake_context = context;
    pthread_mutex_unlock(&cache->lock);
}

void chunk_cache_stop(struct chunk_cache *cache)
{
    if (cache == NULL)
        return;
    pthread_mutex_lock(&cache->lock);
    cache->is_stopped = true;
    cache->wake = NULL;
    pthread_mutex_unlock(&cache->lock);
}

void chunk_cache_close(struct chunk_cache *cache)
{
    if (cache != NULL)
        workers_close(cache->workers);
}

void chunk_cache_free(struct chunk_cache *cache)
{
    size_t cursor = 0;
    struct str name;
    void *value;

    if (cache == NULL)
        return;
    chunk_cache_stop(cache);
    workers_free(cache->workers);
    download_queue_free(&cache->queue);
    while (cache->by_name != NULL && hashmap_next(cache->by_name, &cursor, &name, &value)) {
        struct cached_part *cached = value;

        object_part_clear(&cached->part);
        free(cached);
    }
    hashmap_free(cache->by_name);
    pthread_cond_destroy(&cache->has_changed);
    pthread_mutex_destroy(&cache->lock);
    free(cache->dir);
    free(cache);
}
