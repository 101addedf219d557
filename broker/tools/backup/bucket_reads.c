#include "broker/tools/backup/bucket_reads.h"

#include "broker/core/metadata/image/replay.h"
#include "broker/core/metadata/image/snapshot_file.h"
#include "broker/core/metadata/metadata.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/workers.h"

#include <stdatomic.h>

#define BAR_STEP_US  100000
#define LINE_STEP_US 10000000 /* without a terminal */

enum pst_status bucket_check_listed(const struct bucket_contents *bucket, const char *key, int64_t size_bytes,
                                    struct store_error *error)
{
    const struct store_entry *entry = hashmap_get(bucket->listed, str_of(key));

    if (entry == NULL)
        return store_fail(error, PST_NOT_FOUND, DAMAGE_ADVICE, "%s is missing", key);
    if (entry->size_bytes != size_bytes)
        return store_fail(error, PST_CORRUPT, DAMAGE_ADVICE, "%s has the wrong size", key);
    if (!entry->is_archived)
        return PST_OK;
    /* An object that was retrieved from the archive keeps its storage class. */
    return store_get(bucket->store, key, &(struct store_download){.length = 1, .fd = -1}, error);
}

/* ---- the metadata ---- */

static enum pst_status refuse_snapshot_transaction(struct replay *replay)
{
    (void)replay;
    return PST_CORRUPT;
}

enum pst_status bucket_load_image(struct str snapshot, const struct metadata_image **ret,
                                  struct store_error *error)
{
    struct replay replay = {.settle = refuse_snapshot_transaction};
    struct metadata_image *empty = image_new();
    enum pst_status status = empty == NULL ? PST_NOMEM : replay_from(&replay, empty);
    char reason[METADATA_REASON_MAX] = "";

    metadata_release(empty);
    if (status == PST_OK)
        status = snapshot_read(snapshot.at, snapshot.length, replay_on_batch, &replay, reason);
    if (status == PST_OK)
        status = image_change_finish(&replay.change);
    if (status == PST_OK) {
        replay.change.next->timestamp_ms = replay.timestamp_ms;
        *ret = replay.change.next;
        replay.change.next = NULL;
    } else {
        store_fail(error, status, "use the release that made the backup",
                   "the backup's metadata cannot be read: %s",
                   reason[0] != '\0' ? reason : pst_status_text(status));
    }
    image_change_end(&replay.change);
    return status;
}

/* ---- several requests at a time ---- */

#define USUAL_THREADS    16
#define WIDE_THREADS     128
#define CALLS_PER_THREAD 8 /* a thread's connection has to be worth its handshake */

struct parallel_reads {
    struct store *store;
    enum pst_status (*run)(void *arg, size_t index, struct store_error *error);
    void *arg;
    size_t count;
    atomic_size_t next;
    atomic_size_t done_count;
    atomic_bool has_failed;
    struct store_error error; /* the thread that sets has_failed writes it */
};

struct parallel_reader {
    struct worker_job job;
    struct parallel_reads *reads;
};

static void run_parallel_reader(struct worker_job *job)
{
    struct parallel_reads *reads = ((struct parallel_reader *)job)->reads;
    struct store_error error;

    for (size_t index = reads->next++; index < reads->count && !reads->has_failed; index = reads->next++) {
        if (reads->run(reads->arg, index, &error) != PST_OK && !atomic_exchange(&reads->has_failed, true)) {
            reads->error = error;
            store_cancel(reads->store);
        }
        reads->done_count++;
    }
}

static void watch_parallel_reads(const struct cli *cli, const char *unit, struct parallel_reads *reads,
                                 struct workers *workers)
{
    struct store_counters before, now;
    struct cli_progress progress;
    char size[UNITS_TEXT_BYTES];

    store_counters(reads->store, &before);
    cli_progress_start(&progress, cli);
    progress.unit = unit;
    while (!workers_drain_until(workers, clock_monotonic_us(&real_clock) +
                                             (progress.shown ? BAR_STEP_US : LINE_STEP_US))) {
        size_t done_count = reads->done_count;
        uint64_t bytes;

        store_counters(reads->store, &now);
        bytes = now.downloaded_bytes - before.downloaded_bytes;
        cli_progress_show(&progress, done_count, bytes, done_count, reads->count);
        if (!progress.shown && !cli->quiet)
            cli_error(cli, "%zu of %zu %s, %s", done_count, reads->count, unit,
                      units_format_size((int64_t)bytes, size));
    }
    cli_progress_end(&progress);
}

static bool run_on_threads(const struct bucket_contents *bucket, const char *unit,
                           struct parallel_reads *reads, size_t default_threads)
{
    size_t chosen = (size_t)bucket->flags->request_count;
    unsigned thread_count = (unsigned)min_size(reads->count, chosen != 0 ? chosen : default_threads);
    struct parallel_reader readers[WORKERS_MAX];
    struct workers *workers;

    if (thread_count == 0)
        return true;
    if (workers_new("bucket", thread_count, &workers) != PST_OK)
        return bucket_lacks_memory(bucket);
    for (unsigned i = 0; i < thread_count; i++) {
        readers[i] = (struct parallel_reader){.job = {.run = run_parallel_reader}, .reads = reads};
        workers_submit(workers, &readers[i].job);
    }
    watch_parallel_reads(bucket->cli, unit, reads, workers);
    workers_free(workers);
    return !reads->has_failed || bucket_fail(bucket, &reads->error);
}

bool bucket_run_parallel(const struct bucket_contents *bucket, const char *unit, size_t count,
                         enum pst_status (*run)(void *arg, size_t index, struct store_error *error),
                         void *arg)
{
    struct parallel_reads reads = {.store = bucket->store, .run = run, .arg = arg, .count = count};

    return run_on_threads(bucket, unit, &reads, USUAL_THREADS);
}

bool bucket_run_widely(const struct bucket_contents *bucket, const char *unit, size_t count,
                       enum pst_status (*run)(void *arg, size_t index, struct store_error *error), void *arg)
{
    struct parallel_reads reads = {.store = bucket->store, .run = run, .arg = arg, .count = count};

    return run_on_threads(bucket, unit, &reads,
                          min_size(max_size(count / CALLS_PER_THREAD, USUAL_THREADS), WIDE_THREADS));
}
