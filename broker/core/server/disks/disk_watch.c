#include "broker/core/server/disks/disk_watch.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/quota/user_workers.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/health.h"
#include "broker/core/server/disks/disk_probe.h"
#include "broker/core/server/network/socket_server.h"
#include "broker/core/server/replicas/replica_dirs.h"
#include "common/array_length.h"
#include "common/os/logger.h"
#include "common/os/ticker.h"

#include <stdlib.h>

#define WATCH_TICK_MS        500
#define METADATA_WATCH_PINGS 2
#define HUNG_LOOP_RESCUES    2      /* in a row; fewer than it takes to reset the loop's connections */
#define SILENT_DISK_MS       1000   /* then the pools replace threads */
#define AVOIDED_DISK_MS      2000   /* of silence; then new partitions go elsewhere */
#define CONTROL_STUCK_MS     3000   /* while a disk is stalled */
#define STALLED_STOP_MS      10000  /* how long a stop waits for a stalled disk */
#define CONTROL_BUSY_MS      120000 /* the longest job that may delay the metadata */

/* What the probes say about the worst disk. */
struct disks_state {
    bool is_late;
    bool is_silent;
    bool is_stalled;
    bool do_appends_hang;
    bool has_changed; /* a stall has begun or ended */
};

struct watched_dir {
    struct disk_probe probe;
    bool is_logged; /* as stalled; `follow_up` only */
};

/* Unless noted, the plain fields belong to the watch's thread. */
struct disk_watch {
    struct disk_watch_settings settings;
    struct workers *probers; /* a thread for each directory, and one for `rescue` or `last_job` */
    struct ticker ticker;
    _Atomic bool is_stopping; /* no further probe begins */

    struct worker_job control_ping;
    unsigned pings; /* control thread */
    _Atomic bool is_control_pinged;
    _Atomic bool awaits_own_fence; /* the control thread was behind, and still knows its old leaderships */
    _Atomic clockid_t control_cpu_clock; /* set by the first ping */
    int64_t control_cpu_ns;
    int64_t control_silent_ms; /* since the ping was sent */
    int64_t control_idle_ms;   /* the last part of that time, in which the thread has not run */
    int64_t stuck_ms;          /* for how long the control thread or `rescue` has hung during a stall */
    _Atomic bool wants_fence;

    /* Starting a thread can hang too, if a page fault on the stalled disk holds the lock of the address
     * space. */
    struct worker_job rescue;
    _Atomic bool is_rescuing;
    _Atomic unsigned stuck_rescues; /* in a row that have found a stuck loop */
    struct disks_state disks;       /* this and the next two belong to `rescue` while is_rescuing */
    bool has_stuck_loops;
    bool has_replaced_workers;
    bool is_change_pending; /* for the next rescue */

    /* A worker does whatever may block: logging, and all that takes a partition's lock. */
    struct worker_job follow_up;
    _Atomic bool is_following_up;
    _Atomic bool has_changed;           /* a stall has begun or ended since the last follow-up began */
    _Atomic unsigned reset_connections; /* not logged yet */
    bool is_fence_logged;               /* `follow_up` only */
    bool is_behind_logged;              /* `follow_up` only */

    struct worker_job last_job; /* calls `stop` */
    void (*stop)(void *arg);
    void *stop_arg;
    _Atomic bool has_stop_returned;

    unsigned dir_count;
    struct watched_dir dirs[];
};

/* ---- on a worker ---- */

static void wake_stalled_partition(struct partition *partition, void *arg)
{
    (void)arg;
    if (partition_is_stalled(partition))
        partition_notify(partition); /* a waiting Produce request checks its timeout */
}

static void resume_partition(struct partition *partition, void *arg)
{
    (void)arg;
    if (!partition_is_stalled(partition))
        partition_resume(partition);
    partition_notify(partition);
}

static void log_stall(struct watched_dir *watched)
{
    const struct log_dir *dir = watched->probe.dir;

    if (watched->is_logged == log_dir_is_stalled(dir))
        return;
    watched->is_logged = !watched->is_logged;
    if (watched->is_logged)
        LOG_ERROR(
            "log.dir.stalled",
            "dir=%s reason=\"a write has not ended within penstock.log.dirs.stall.ms\" effect=\"nothing is "
            "synced, and the directory's producers may wait or move to other replicas\" help=\"check "
            "the disk, or thaw its file system; no restart is needed\"",
            log_dir_path(dir));
    else
        LOG_INFO("log.dir.responds", "dir=%s", log_dir_path(dir));
}

static void log_control_thread(struct disk_watch *watch)
{
    bool is_behind = watch->settings.api->health->is_control_behind;

    if (watch->is_behind_logged == is_behind)
        return;
    watch->is_behind_logged = is_behind;
    if (is_behind)
        LOG_ERROR("control.behind",
                  "reason=\"the control thread applies no metadata\" effect=\"the broker is not ready; in a "
                  "cluster it asks to be fenced, and serves no client\" "
                  "help=\"check the disks, and restart the broker if this lasts\"");
    else
        LOG_INFO("control.responds", "effect=\"the broker applies metadata again\"");
}

static void log_watch_events(struct disk_watch *watch)
{
    unsigned reset_connections = atomic_exchange(&watch->reset_connections, 0);
    bool wants_fence = watch->wants_fence;

    for (unsigned i = 0; i < watch->dir_count; i++)
        log_stall(&watch->dirs[i]);
    log_control_thread(watch);
    if (reset_connections > 0)
        LOG_WARN(
            "network.stuck",
            "connections=%u reason=\"their event loop waits for a stalled disk\" effect=\"they are reset, "
            "so that the clients connect to another loop\"",
            reset_connections);
    if (wants_fence && !watch->is_fence_logged)
        LOG_ERROR("cluster.stalled",
                  "reason=\"the control thread waits for a stalled disk\" effect=\"the broker "
                  "asks to be fenced until the disk responds\"");
    watch->is_fence_logged = wants_fence;
}

static void run_follow_up(struct worker_job *job)
{
    struct disk_watch *watch = CONTAINER_OF(job, struct disk_watch, follow_up);
    bool has_changed = atomic_exchange(&watch->has_changed, false);

    log_watch_events(watch);
    partition_table_each(watch->settings.api->partition_table,
                         has_changed ? resume_partition : wake_stalled_partition, NULL);
    atomic_store(&watch->is_following_up, false);
}

/* ---- on a thread of the probes' pool ---- */

static void keep_pools_running(struct disk_watch *watch, bool is_disk_silent, bool has_changed)
{
    struct workers *pools[] = {watch->settings.api->workers, watch->settings.api->syncers};

    for (size_t i = 0; i < ARRAY_LENGTH(pools); i++) {
        if (is_disk_silent)
            workers_replace_stuck(pools[i]);
        else if (watch->has_replaced_workers || has_changed)
            workers_resume(pools[i]);
    }
    if (is_disk_silent)
        user_workers_replace_stuck(watch->settings.api->user_workers);
    watch->has_replaced_workers = is_disk_silent;
}

static void run_rescue(struct worker_job *job)
{
    struct disk_watch *watch = CONTAINER_OF(job, struct disk_watch, rescue);
    const struct disks_state *disks = &watch->disks;

    if (disks->has_changed)
        watch->has_changed = true;
    if ((disks->is_stalled || watch->has_changed) && !atomic_exchange(&watch->is_following_up, true))
        workers_submit(watch->settings.api->workers, &watch->follow_up);
    if (disks->is_late || watch->has_stuck_loops) {
        struct stuck_loops stuck =
            socket_server_avoid_stuck_loops(watch->settings.network, disks->is_stalled);

        watch->has_stuck_loops = stuck.count > 0;
        watch->stuck_rescues = stuck.count > 0 ? watch->stuck_rescues + 1 : 0;
        watch->reset_connections += stuck.reset_connections;
    }
    keep_pools_running(watch, disks->is_silent, disks->has_changed);
    atomic_store(&watch->is_rescuing, false);
}

/* ---- on the watch's thread ---- */

/* Runs on the control thread, so the partitions have followed the image. */
static bool has_applied_own_fence(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    const struct metadata_broker *self = metadata_broker_find(image, api->node_id);
    bool is_fenced = self == NULL || self->fenced;

    metadata_release(image);
    return is_fenced;
}

static void answer_control_ping(struct worker_job *job)
{
    struct disk_watch *watch = CONTAINER_OF(job, struct disk_watch, control_ping);
    clockid_t cpu_clock;

    if (pthread_getcpuclockid(pthread_self(), &cpu_clock) == 0)
        watch->control_cpu_clock = cpu_clock;
    if (watch->pings++ % METADATA_WATCH_PINGS == 0 && !watch->settings.api->health->has_stalled_dir)
        metadata_watch(watch->settings.api->metadata);
    if (watch->awaits_own_fence && has_applied_own_fence(watch->settings.api))
        watch->awaits_own_fence = false;
    atomic_store(&watch->is_control_pinged, false);
}

/* Returns false if the last ping is still queued. */
static bool ping_control(struct disk_watch *watch)
{
    if (atomic_exchange(&watch->is_control_pinged, true))
        return false;
    workers_submit(watch->settings.api->control, &watch->control_ping);
    return true;
}

/* Returns whether the control thread has used the CPU since the last call. */
static bool has_control_run(struct disk_watch *watch)
{
    int64_t before_ns = watch->control_cpu_ns;
    struct timespec used;

    if (clock_gettime(watch->control_cpu_clock, &used) == 0)
        watch->control_cpu_ns = used.tv_sec * INT64_C(1000000000) + used.tv_nsec;
    return watch->control_cpu_ns != before_ns;
}

/* A long job, such as the deletion of thousands of partitions, keeps the thread running, and gets more time
 * than one that hangs. Time is counted in ticks, so a pause of the whole process does not count.
 * A member that has asked to be fenced stays behind until it has applied that: other brokers may lead its
 * partitions by now, and the thread may hang again before it learns of them. */
static bool is_control_behind(struct disk_watch *watch)
{
    const struct api_env *api = watch->settings.api;
    bool is_silent = !ping_control(watch);

    watch->control_silent_ms = is_silent ? watch->control_silent_ms + WATCH_TICK_MS : 0;
    if (!is_silent || has_control_run(watch))
        watch->control_idle_ms = 0;
    else
        watch->control_idle_ms += WATCH_TICK_MS;
    if (api->health->is_control_behind)
        return is_silent || watch->awaits_own_fence;
    /* A member serves clients while its stop moves the leaderships. */
    if (api->health->state != HEALTH_SERVING &&
        !(api->health->state == HEALTH_STOPPING && in_cluster(api->peers)))
        return false;
    if (watch->control_idle_ms < STALE_ACLS_MS && watch->control_silent_ms < CONTROL_BUSY_MS)
        return false;
    watch->awaits_own_fence = in_cluster(api->peers);
    return true;
}

/* The broker stays fenced until the stall ends, so that the leaderships move only once. */
static void hand_over_leaderships(struct disk_watch *watch, bool is_stalled, bool is_rescued)
{
    const struct api_env *api = watch->settings.api;
    bool has_answered = watch->control_silent_ms == 0;

    watch->stuck_ms = is_stalled && !(has_answered && is_rescued) ? watch->stuck_ms + WATCH_TICK_MS : 0;
    watch->wants_fence = is_stalled && (watch->wants_fence || watch->stuck_ms >= CONTROL_STUCK_MS);
    quorum_set_behind(api->metadata, api->health->is_control_behind);
    quorum_want_fence(api->metadata, watch->wants_fence || api->health->is_control_behind);
    if (is_stalled && has_answered) /* the thread that normally does this may be stuck */
        replica_dirs_tick(watch->settings.replica_dirs);
}

static struct disks_state probe_disks(struct disk_watch *watch)
{
    int64_t threshold_ms = OPTION_NOW(watch->settings.api->options, log_dirs_stall_ms);
    /* In a cluster, another replica is the better place for new records. */
    bool may_use_cache = !in_cluster(watch->settings.api->peers) && watch->stuck_rescues < HUNG_LOOP_RESCUES;
    struct disks_state state = {0};

    for (unsigned i = 0; i < watch->dir_count; i++) {
        struct disk_probe *probe = &watch->dirs[i].probe;
        bool is_stalled = false;

        if (threshold_ms > 0) {
            /* A cluster must move its leaderships at once, and a late control thread may hang on
             * this disk. */
            probe->is_urgent = in_cluster(watch->settings.api->peers) || watch->control_silent_ms > 0;
            disk_probe_tick(probe, watch->is_stopping ? NULL : watch->probers, WATCH_TICK_MS);
            is_stalled = disk_probe_is_stalled(probe, threshold_ms);
            state.is_late |= probe->waited_ms > 0;
            state.is_silent |= is_stalled || probe->silent_ms >= SILENT_DISK_MS;
        }
        state.is_stalled |= is_stalled;
        state.has_changed |= is_stalled != log_dir_is_stalled(probe->dir);
        log_dir_set_caching(probe->dir, may_use_cache && probe->is_syncing);
        log_dir_set_stalled(probe->dir, is_stalled);
        if (i < log_manager_dir_count(watch->settings.api->logs))
            log_manager_set_silent(watch->settings.api->logs, i,
                                   is_stalled || (threshold_ms > 0 && probe->silent_ms >= AVOIDED_DISK_MS));
        state.do_appends_hang |= log_dir_appends_hang(probe->dir);
    }
    return state;
}

/* Returns false if the last rescue has not ended. */
static bool start_rescue(struct disk_watch *watch, struct disks_state disks)
{
    watch->is_change_pending |= disks.has_changed;
    if (atomic_load(&watch->is_rescuing))
        return false;
    if (!disks.is_late && !watch->is_change_pending && !watch->has_changed && !watch->has_stuck_loops &&
        !watch->has_replaced_workers)
        return true;
    watch->disks = disks;
    watch->disks.has_changed = watch->is_change_pending;
    watch->is_change_pending = false;
    atomic_store(&watch->is_rescuing, true);
    workers_submit(watch->probers, &watch->rescue);
    return true;
}

static int64_t next_watch_tick_us(void)
{
    return clock_monotonic_us(&real_clock) + WATCH_TICK_MS * 1000;
}

static int64_t run_watch_tick(void *arg)
{
    struct disk_watch *watch = arg;
    const struct api_env *api = watch->settings.api;
    struct disks_state disks = probe_disks(watch);
    bool is_behind = is_control_behind(watch);
    bool is_rescued;

    if (atomic_exchange(&api->health->is_control_behind, is_behind) != is_behind)
        watch->has_changed = true; /* the follow-up logs it */
    is_rescued = start_rescue(watch, disks);
    api->health->has_stalled_dir = disks.is_stalled;
    api->health->do_appends_hang = disks.do_appends_hang;
    if (in_cluster(api->peers))
        hand_over_leaderships(watch, disks.is_stalled, is_rescued);
    return next_watch_tick_us();
}

/* ---- lifecycle ---- */

enum pst_status disk_watch_start(const struct disk_watch_settings *settings, struct disk_watch **ret)
{
    unsigned count = log_manager_dir_count(settings->api->logs);
    struct disk_watch *watch = calloc(1, sizeof *watch + (count + 1) * sizeof watch->dirs[0]);
    enum pst_status status;

    if (watch == NULL)
        return PST_NOMEM;
    watch->settings = *settings;
    watch->control_ping.run = answer_control_ping;
    watch->control_cpu_clock = CLOCK_MONOTONIC; /* until then the thread counts as running */
    watch->rescue.run = run_rescue;
    watch->follow_up = (struct worker_job){.run = run_follow_up, .ordering_key = (uintptr_t)watch};
    watch->dir_count = settings->metadata_dir == NULL ? count : count + 1;
    for (unsigned i = 0; i < watch->dir_count; i++)
        disk_probe_open(&watch->dirs[i].probe,
                        i < count ? log_manager_dir(settings->api->logs, i) : settings->metadata_dir,
                        settings->files);
    status = workers_new("probe", watch->dir_count + 1, &watch->probers);
    watch->ticker = (struct ticker){.tick = run_watch_tick, .arg = watch, .due_us = next_watch_tick_us()};
    if (status == PST_OK && !ticker_start(&watch->ticker, "disk-watch"))
        status = PST_IO;
    if (status != PST_OK) {
        disk_watch_free(watch);
        return status;
    }
    (void)ping_control(watch); /* the thread's CPU clock must be known before it can hang */
    *ret = watch;
    return PST_OK;
}

static void resume_after_stop(void *arg)
{
    const struct disk_watch *watch = arg;

    partition_table_each(watch->settings.api->partition_table, resume_partition, NULL);
}

/* The watch goes on meanwhile, so it also notices a stall that has only just begun. */
static bool await_last_probes(struct disk_watch *watch)
{
    int64_t stalled_ms = 0;

    watch->is_stopping = true;
    while (!workers_drain_until(watch->probers, next_watch_tick_us())) {
        stalled_ms = watch->settings.api->health->has_stalled_dir ? stalled_ms + WATCH_TICK_MS : 0;
        if (stalled_ms >= STALLED_STOP_MS)
            return false;
    }
    return true;
}

bool disk_watch_stop(struct disk_watch *watch)
{
    bool was_stalled = false;

    if (watch == NULL)
        return true;
    if (!await_last_probes(watch))
        return false;
    ticker_stop(&watch->ticker);
    workers_drain(watch->probers);
    for (unsigned i = 0; i < watch->dir_count; i++) {
        was_stalled |= log_dir_is_stalled(watch->dirs[i].probe.dir);
        log_dir_set_stalled(watch->dirs[i].probe.dir, false);
    }
    was_stalled |= watch->is_change_pending;
    keep_pools_running(watch, false, was_stalled);
    /* The key puts the call after the last follow-up. */
    if (was_stalled || watch->has_changed || watch->is_following_up)
        workers_call(watch->settings.api->workers, watch->follow_up.ordering_key, resume_after_stop, watch);
    return true;
}

static void run_watched_stop(struct worker_job *job)
{
    struct disk_watch *watch = CONTAINER_OF(job, struct disk_watch, last_job);

    watch->stop(watch->stop_arg);
    watch->has_stop_returned = true;
}

/* The last syncs may saturate a disk, and giving up costs a recovery. So every probe gets the longer time. */
static bool find_stall_during_stop(struct disk_watch *watch)
{
    int64_t threshold_ms = OPTION_NOW(watch->settings.api->options, log_dirs_stall_ms);
    bool is_found = false;

    for (unsigned i = 0; i < watch->dir_count && threshold_ms > 0; i++) {
        struct disk_probe *probe = &watch->dirs[i].probe;

        probe->is_urgent = true;
        disk_probe_tick(probe, watch->has_stop_returned ? NULL : watch->probers, WATCH_TICK_MS);
        if (probe->waited_ms >= PROBE_PATIENCE_FACTOR * threshold_ms) {
            log_dir_set_caching(probe->dir, false);
            log_dir_set_stalled(probe->dir, true);
            is_found = true;
        }
    }
    return is_found;
}

bool disk_watch_run_stop(struct disk_watch *watch, void (*stop)(void *arg), void *arg, int64_t timeout_us)
{
    int64_t began_us = clock_monotonic_us(&real_clock);

    if (watch == NULL) {
        stop(arg);
        return true;
    }
    watch->stop = stop;
    watch->stop_arg = arg;
    watch->last_job.run = run_watched_stop;
    watch->has_stop_returned = false;
    (void)find_stall_during_stop(watch); /* starts the probes, so that even a short call notices a stall */
    workers_submit(watch->probers, &watch->last_job);
    while (!workers_drain_until(watch->probers, next_watch_tick_us())) {
        if (find_stall_during_stop(watch) || clock_monotonic_us(&real_clock) - began_us > timeout_us)
            return false;
    }
    return true;
}

void disk_watch_free(struct disk_watch *watch)
{
    if (watch == NULL)
        return;
    workers_free(watch->probers);
    for (unsigned i = 0; i < watch->dir_count; i++)
        disk_probe_close(&watch->dirs[i].probe);
    free(watch);
}
