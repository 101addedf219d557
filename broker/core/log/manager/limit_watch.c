#include "broker/core/log/manager/limit_watch.h"

#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>

#define SEGMENTS_PER_LOG       4 /* that fit under the limit, if all logs grow equally */
#define SEGMENTS_PER_LIMIT_MIN 32
#define SMALL_SEGMENT_BYTES    (INT64_C(8) << 20)
#define SAFE_DISK_PERCENT      80
#define IDLE_LOGS_PER_CHECK    16u
#define URGENT_MS              60000 /* after the last growth */
#define REACHED_MS             3000
#define HISTORY_REFRESH_MS     2000
#define HISTORY_MS_PER_LOG     10
#define PASSES_PER_LIMIT       64 /* at least, while a directory grows by its limit */
#define RETRY_MS_PER_LOG       1  /* after a pass that has had to wait */
/* In percent of the limit: writers begin to pause at the first overrun, and almost stand at the second. */
#define OVERRUN_FREE_PERCENT   2.0
#define OVERRUN_FULL_PERCENT   8.0
#define OVERRUN_MAX_PERCENT    20
/* Beyond this overrun, the limit no longer waits for a cleanup that loses no record. */
#define OVERRUN_WAIT_PERCENT   5
/* Below this limit, a few requests would already be such an overrun. */
#define OVERRUN_BASE_BYTES_MIN (INT64_C(512) << 20)

/* The callers of all static functions hold the manager's mutex. */

/* ---- measuring ---- */

/* A log that has just been opened is no growth, so its excess may wait like that of a lowered limit. */
static int64_t recount_log(struct limit_watch *watch, struct manager_log *entry)
{
    int64_t grown_bytes = log_size_bytes(entry->log) - entry->counted_bytes;

    if (!entry->is_counted)
        watch->lowest_bytes += grown_bytes;
    entry->is_counted = true;
    entry->counted_bytes += grown_bytes;
    return grown_bytes;
}

static void count_log_size(struct log_manager *manager, struct manager_log *entry)
{
    struct limit_watch *watch = &manager->dirs[entry->dir].limit_watch;
    int64_t grown_bytes = entry->hidden ? 0 : recount_log(watch, entry);

    watch->log_bytes += grown_bytes;
    if (grown_bytes <= 0)
        return;
    watch->period_bytes += grown_bytes;
    watch->grown_logs += entry->grown_period != watch->period + 1;
    entry->grown_period = watch->period + 1;
}

static void count_all_log_sizes(struct log_manager *manager)
{
    size_t cursor = 0;
    void *value;

    manager->limit_table_version = manager->table_version;
    for (unsigned i = 0; i < manager->dir_count; i++)
        manager->dirs[i].limit_watch.log_bytes = 0;
    while (hashmap_next(manager->logs, &cursor, NULL, &value)) {
        struct manager_log *entry = value;
        struct limit_watch *watch = &manager->dirs[entry->dir].limit_watch;

        if (entry->hidden)
            entry->counted_bytes = 0;
        else
            recount_log(watch, entry);
        watch->log_bytes += entry->counted_bytes;
    }
}

/* A few idle logs take turns, because a compaction or a repair can change their size. */
static void count_changed_log_sizes(struct log_manager *manager)
{
    void *value;

    pthread_mutex_lock(&manager->busy_logs.lock);
    LIST_FOR_EACH (link, &manager->busy_logs.logs) {
        value = hashmap_get(manager->logs, log_manager_key(CONTAINER_OF(link, struct log, busy_link)));
        if (value != NULL)
            count_log_size(manager, value);
    }
    pthread_mutex_unlock(&manager->busy_logs.lock);
    for (unsigned i = 0; i < IDLE_LOGS_PER_CHECK; i++) {
        if (!hashmap_next(manager->logs, &manager->limit_cursor, NULL, &value)) {
            manager->limit_cursor = 0;
            return;
        }
        count_log_size(manager, value);
    }
}

/* The online directories on one file system. */
struct shared_disk {
    int64_t size_bytes;     /* 0: unknown */
    int64_t dir_count;      /* at least 1 */
    int64_t neighbor_bytes; /* what the other directories use */
    int64_t allowed_bytes;  /* what all may use together */
    bool is_shared;         /* that is less than the sum of their limits */
};

/* If the directories' limits add up to the whole disk, they would not protect it. The directories then share
 * its safe part. */
static struct shared_disk survey_disk(const struct log_manager *manager, const struct manager_dir *dir,
                                      int64_t limit_bytes)
{
    struct shared_disk disk = {.size_bytes = log_dir_disk_bytes(dir->dir), .dir_count = 1};

    for (const struct manager_dir *other = manager->dirs; other < manager->dirs + manager->dir_count;
         other++) {
        if (other != dir && log_dir_shares_disk(dir->dir, other->dir)) {
            disk.dir_count++;
            disk.neighbor_bytes += other->limit_watch.log_bytes + other->limit_watch.other_bytes;
        }
    }
    limit_bytes = min_i64(limit_bytes, INT64_MAX / disk.dir_count);
    disk.allowed_bytes = limit_bytes * disk.dir_count;
    if (disk.size_bytes > 0 && disk.allowed_bytes >= disk.size_bytes / 100 * 99)
        disk.allowed_bytes = max_i64(limit_bytes, disk.size_bytes / 100 * SAFE_DISK_PERCENT);
    disk.is_shared = disk.allowed_bytes < limit_bytes * disk.dir_count;
    return disk;
}

/* Each directory can use what the others leave. It keeps an equal part of the allowed bytes, unless the
 * others must keep more than the rest. */
static struct neighbor_bytes weigh_neighbors(const struct shared_disk *disk, int64_t limit_bytes,
                                             int64_t kept_bytes)
{
    int64_t most_bytes = max_i64(disk->allowed_bytes - disk->allowed_bytes / disk->dir_count, kept_bytes);
    int64_t spare_bytes = disk->allowed_bytes - limit_bytes;

    if (!disk->is_shared)
        return (struct neighbor_bytes){0};
    return (struct neighbor_bytes){
        .counted = max_i64(min_i64(disk->neighbor_bytes, most_bytes) - spare_bytes, 0),
        .kept = max_i64(min_i64(disk->neighbor_bytes, kept_bytes) - spare_bytes, 0),
        .is_shared = true};
}

/* Returns the size that the active segments share. If the spared records left less room than that, the limit
 * would delete active segments, with their newest records. */
static int64_t active_segments_bytes(int64_t limit_bytes, int64_t spared_bytes)
{
    int64_t usual_bytes = limit_bytes / SEGMENTS_PER_LOG;

    return clamp_i64((limit_bytes - spared_bytes) / 2, usual_bytes / 10, usual_bytes);
}

/* A deleted segment keeps its space for a moment, so several must fit between the limit and a full disk. */
static int64_t largest_segment_bytes(int64_t limit_bytes)
{
    return max_i64(limit_bytes / SEGMENTS_PER_LIMIT_MIN, SMALL_SEGMENT_BYTES);
}

static void publish_dir_limit(const struct log_manager *manager, struct manager_dir *dir)
{
    struct log_dir_limit *limit = log_dir_limit(dir->dir);
    struct limit_watch *watch = &dir->limit_watch;
    int64_t bytes = disk_limit_bytes(manager->limit, log_dir_disk_bytes(dir->dir));
    int64_t spared_bytes = limit->spared_bytes;
    int64_t aside_bytes = limit_set_aside_bytes(dir->dir, bytes, spared_bytes);
    struct shared_disk disk = survey_disk(manager, dir, bytes);

    watch->other_bytes = aside_bytes + dir->limit_pass.file_bytes +
                         trash_kept_bytes(manager->env.trash, dir->dir, LIMIT_OPEN_MS);
    limit->neighbor_bytes = weigh_neighbors(&disk, bytes, dir->limit_pass.neighbor_kept_bytes).counted;
    watch->used_bytes = watch->log_bytes + watch->other_bytes + limit->neighbor_bytes;
    watch->lowest_bytes = min_i64(watch->lowest_bytes, max_i64(watch->used_bytes, bytes));
    if (watch->period_bytes > bytes / SEGMENTS_PER_LOG) {
        watch->period++;
        watch->period_bytes = 0;
        watch->grown_logs_before = watch->grown_logs;
        watch->grown_logs = 0;
    }
    limit->segment_bytes = min_i64(active_segments_bytes(bytes, spared_bytes + aside_bytes) /
                                       max_i64(max_i64(watch->grown_logs, watch->grown_logs_before), 1),
                                   largest_segment_bytes(bytes));
    limit->used_bytes = watch->used_bytes;
    limit->other_bytes = watch->used_bytes - watch->log_bytes;
    if (atomic_exchange(&limit->bytes, bytes) == bytes)
        return;
    watch->pass_bytes = -1;
    watch->lowest_bytes = watch->least_bytes = max_i64(watch->used_bytes, bytes);
    disk_backlog_set_overrun(log_dir_backlog(dir->dir), 0);
    limit->is_reached = false;
    dir->limit_pass.obstacle[0] = '\0';
    if (disk.size_bytes > 0 && disk.allowed_bytes > disk.size_bytes / 100 * SAFE_DISK_PERCENT)
        LOG_WARN(
            "log.dir.limit.high",
            "dir=%s limit_bytes=%" PRId64 " disk_bytes=%" PRId64 " dirs_on_disk=%" PRId64
            " reason=\"compaction, bursts and other programs need room too, so the disk may still fill\" "
            "help=\"set " DISK_LIMIT_KEY " to %" PRId64 "%% or less\"",
            log_dir_path(dir->dir), bytes, disk.size_bytes, disk.dir_count,
            SAFE_DISK_PERCENT / disk.dir_count);
}

/* ---- slowing writers down ---- */

/* Each deletion waits for syncs, so writers that fill many small segments can be faster than the passes. Only
 * growth counts, because a lowered limit must not stop them. Nor do they wait for a pass that cannot help. */
static void pace_limit_writers(struct manager_dir *dir)
{
    const struct log_dir_limit *limit = log_dir_limit(dir->dir);
    struct disk_backlog *backlog = log_dir_backlog(dir->dir);
    struct limit_watch *watch = &dir->limit_watch;
    bool can_delete = limit->bytes > 0 && (watch->state == LIMIT_IDLE || watch->state == LIMIT_DELETING);
    int64_t percent_bytes = max_i64(limit->bytes, OVERRUN_BASE_BYTES_MIN) / 100;
    int64_t overrun_bytes;

    if (!can_delete || watch->used_bytes < watch->least_bytes)
        watch->least_bytes = max_i64(watch->used_bytes, limit->bytes);
    overrun_bytes = min_i64(watch->used_bytes - watch->least_bytes, OVERRUN_MAX_PERCENT * percent_bytes);
    if (limit_pass_is_running(dir) || backlog->overrun_bytes > 0)
        disk_backlog_set_overrun(backlog,
                                 ((double)overrun_bytes / (double)percent_bytes - OVERRUN_FREE_PERCENT) /
                                     (OVERRUN_FULL_PERCENT - OVERRUN_FREE_PERCENT));
}

/* ---- starting passes ---- */

/* A pass visits all logs. Unless it has something to delete, it runs the less often the more logs there are.
 * Below the limit, it measures the other files and how far back the records reach, and asks for compactions.
 */
static bool is_limit_pass_due(const struct manager_dir *dir, int64_t now_ms)
{
    const struct log_dir_limit *limit = log_dir_limit(dir->dir);
    const struct limit_watch *watch = &dir->limit_watch;
    int64_t waited_ms = now_ms - watch->pass_ms;

    if (limit_pass_is_running(dir) || limit->bytes == 0 || log_dir_is_stalled(dir->dir))
        return false;
    if (watch->pass_bytes < 0 || watch->used_bytes - watch->pass_bytes > limit->bytes / PASSES_PER_LIMIT)
        return true;
    if (watch->state == LIMIT_WAITING)
        return waited_ms >= (int64_t)dir->partitions * RETRY_MS_PER_LOG;
    return watch->used_bytes > limit->bytes ||
           (watch->used_bytes != watch->pass_bytes &&
            waited_ms >= HISTORY_REFRESH_MS + (int64_t)dir->partitions * HISTORY_MS_PER_LOG);
}

static void check_dir_limit(struct log_manager *manager, unsigned index, int64_t now_ms)
{
    struct manager_dir *dir = &manager->dirs[index];
    struct log_dir_limit *limit = log_dir_limit(dir->dir);
    struct limit_watch *watch = &dir->limit_watch;
    int64_t used_before = watch->used_bytes;

    publish_dir_limit(manager, dir);
    if (watch->used_bytes > used_before)
        manager->limit_growth_ms = now_ms;
    pace_limit_writers(dir);
    if (watch->used_bytes > limit->bytes && !limit->is_reached)
        limit->floors_due_us = now_ms * 1000 + FLOOR_WAIT_US;
    if (watch->used_bytes > limit->bytes)
        watch->reached_until_ms = now_ms + REACHED_MS;
    limit->is_reached = limit->bytes > 0 && now_ms < watch->reached_until_ms;
    if (manager->stopping || !is_limit_pass_due(dir, now_ms))
        return;
    watch->pass_ms = now_ms;
    watch->pass_bytes = watch->used_bytes;
    log_manager_start_limit_pass(manager, index);
}

void log_manager_check_limit(struct log_manager *manager)
{
    int64_t now_ms = clock_monotonic_us(manager->env.clock) / 1000;

    pthread_mutex_lock(&manager->mutex);
    count_changed_log_sizes(manager);
    if (manager->limit_table_version != manager->table_version)
        count_all_log_sizes(manager);
    for (unsigned i = 0; i < manager->dir_count; i++)
        check_dir_limit(manager, i, now_ms);
    manager->is_limit_urgent = now_ms - manager->limit_growth_ms < URGENT_MS;
    pthread_mutex_unlock(&manager->mutex);
}

/* ---- for plans and passes ---- */

struct neighbor_bytes log_manager_neighbor_bytes(struct log_manager *manager, unsigned dir,
                                                 int64_t limit_bytes, int64_t kept_bytes)
{
    struct shared_disk disk;

    pthread_mutex_lock(&manager->mutex);
    if (!manager->has_limit) /* for a preview */
        count_all_log_sizes(manager);
    disk = survey_disk(manager, &manager->dirs[dir], limit_bytes);
    pthread_mutex_unlock(&manager->mutex);
    return weigh_neighbors(&disk, limit_bytes, kept_bytes);
}

/* The excess that a lowered limit has found may wait too. Growth gets at most a quarter of the room
 * that the limit should leave, and of the room that this excess and other programs do leave. */
int64_t log_manager_tolerated_bytes(struct log_manager *manager, unsigned dir, int64_t limit_bytes)
{
    int64_t growth_bytes = max_i64(limit_bytes, OVERRUN_BASE_BYTES_MIN) / 100 * OVERRUN_WAIT_PERCENT;
    const struct manager_dir *own = &manager->dirs[dir];
    int64_t room_bytes = log_dir_is_full(own->dir) ? 0 : log_dir_spare_bytes(own->dir);
    int64_t found_bytes, grown_bytes;
    struct shared_disk disk;

    pthread_mutex_lock(&manager->mutex);
    disk = survey_disk(manager, own, limit_bytes);
    found_bytes = max_i64(own->limit_watch.lowest_bytes - limit_bytes, 0);
    grown_bytes = max_i64(own->limit_watch.used_bytes - limit_bytes - found_bytes, 0);
    pthread_mutex_unlock(&manager->mutex);
    if (disk.size_bytes > 0) {
        room_bytes = min_i64(room_bytes, disk.size_bytes - disk.allowed_bytes - grown_bytes) + grown_bytes;
        growth_bytes = clamp_i64(room_bytes / 4 / disk.dir_count, 0, growth_bytes);
    }
    return found_bytes + growth_bytes;
}

/* ---- for other parts of the broker ---- */

void log_manager_set_limit(struct log_manager *manager, struct disk_limit limit)
{
    pthread_mutex_lock(&manager->mutex);
    if (disk_limit_is_set(limit) && !manager->has_limit)
        count_all_log_sizes(manager);
    manager->limit = limit;
    manager->has_limit = disk_limit_is_set(limit);
    for (unsigned i = 0; i < manager->dir_count; i++)
        publish_dir_limit(manager, &manager->dirs[i]);
    pthread_mutex_unlock(&manager->mutex);
}

bool log_manager_limit_is_urgent(const struct log_manager *manager)
{
    return manager->has_limit && manager->is_limit_urgent;
}

bool log_manager_limit_awaits_store(const struct log_manager *manager)
{
    for (unsigned i = 0; manager->has_limit && i < manager->dir_count; i++)
        if (log_dir_limit(manager->dirs[i].dir)->awaits_store)
            return true;
    return false;
}

bool log_manager_limit_is_exceeded(struct log_manager *manager, unsigned dir, char to[LIMIT_TEXT_BYTES])
{
    if (!manager->has_limit)
        return false;
    pthread_mutex_lock(&manager->mutex);
    strcpy(to, manager->dirs[dir].limit_pass.obstacle);
    pthread_mutex_unlock(&manager->mutex);
    return to[0] != '\0';
}

bool log_manager_limit_has_room(struct log_manager *manager, unsigned dir, const struct log *log)
{
    int64_t limit_bytes = log_dir_limit(manager->dirs[dir].dir)->bytes, bytes;
    size_t cursor = 0;
    void *value;

    if (limit_bytes == 0 || log_size_bytes(log) == 0)
        return true;
    pthread_mutex_lock(&manager->mutex);
    bytes = manager->dirs[dir].limit_watch.other_bytes;
    while (hashmap_next(manager->logs, &cursor, NULL, &value)) {
        const struct manager_log *entry = value;

        if (!entry->hidden && (entry->dir == dir || entry->copied_to == (int)dir || entry->log == log))
            bytes += log_size_bytes(entry->log);
    }
    pthread_mutex_unlock(&manager->mutex);
    return bytes <= limit_bytes;
}
