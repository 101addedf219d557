/* The scrub: verifies the sealed segments of each log directory, at a limited rate.
 *
 * A pass goes through a directory's logs in the order of their names. The checkpoint file holds the place
 * that it has reached, so that a pass continues after a restart. Between passes the file has no entry, and
 * its modification time is the end of the last pass. */
#include "broker/core/log/files/segment.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/manager/log_visits.h"
#include "common/minmax.h"
#include "common/os/folder.h"
#include "common/os/logger.h"

#include <stdio.h>
#include <stdlib.h>

#define SCRUB_CHECKPOINT_FILE "scrub-offset-checkpoint"
#define SCRUB_START_MS        10000 /* lets a starting broker catch up first */
#define SCRUB_SAVE_MS         30000
#define SCRUB_LISTED_PER_STEP 128u       /* logs on average; a broker with more lists them less often */
#define SCRUB_STEP_BYTES_MAX  (16 << 20) /* a deletion or a shutdown waits for this much */
#define SCRUB_STEP_BYTES_MIN  (64 << 10) /* the least that opening a file is charged with */

/* ---- the checkpoint ---- */

static int64_t checkpoint_time_ms(const char *dir_path, int64_t now_ms)
{
    char path[PATH_BYTES];

    return min_i64(file_modified_ms(path_join(path, dir_path, SCRUB_CHECKPOINT_FILE)), now_ms);
}

static void move_scrub_to(struct dir_scrub *scrub, struct str topic, int32_t partition, int64_t offset)
{
    snprintf(scrub->topic, sizeof scrub->topic, "%.*s", STR_FORMAT(topic));
    scrub->partition = partition;
    segment_unref(scrub->place.segment);
    scrub->place = (struct log_scrub){.offset = offset};
}

/* Without a usable file, a pass begins. */
static void load_scrub(const struct log_manager *manager, struct manager_dir *dir)
{
    const char *path = log_dir_path(dir->dir);
    struct offset_checkpoint *checkpoint;
    const char *reason;

    dir->scrub.is_loaded = true;
    if (offset_checkpoint_load(path, SCRUB_CHECKPOINT_FILE, &checkpoint, &reason) != PST_OK)
        return;
    if (offset_checkpoint_count(checkpoint) > 0) {
        struct offset_checkpoint_entry entry = offset_checkpoint_entry(checkpoint, 0);

        move_scrub_to(&dir->scrub, entry.topic, entry.partition, entry.offset);
    } else {
        dir->scrub.completed_ms = checkpoint_time_ms(path, clock_wall_ms(manager->env.clock));
    }
    offset_checkpoint_free(checkpoint);
}

/* After a failure other than an I/O error, the next start only repeats some work. */
static void save_scrub(const struct log_manager *manager, struct manager_dir *dir)
{
    struct dir_scrub *scrub = &dir->scrub;
    struct offset_checkpoint *checkpoint = offset_checkpoint_new();
    enum pst_status status = checkpoint == NULL ? PST_NOMEM : PST_OK;

    if (status == PST_OK && scrub->topic[0] != '\0')
        status =
            offset_checkpoint_add(checkpoint, str_of(scrub->topic), scrub->partition, scrub->place.offset);
    if (status == PST_OK)
        status = offset_checkpoint_save(checkpoint, manager->env.files, log_dir_path(dir->dir),
                                        SCRUB_CHECKPOINT_FILE);
    if (status == PST_IO)
        log_dir_fail(dir->dir, "writing a checkpoint failed");
    offset_checkpoint_free(checkpoint);
    scrub->save_at_ms = clock_monotonic_us(manager->env.clock) / 1000 + SCRUB_SAVE_MS;
}

/* ---- a pass ---- */

static int compare_with_name(const struct manager_log *entry, const char *topic, int32_t partition)
{
    int order = strcmp(entry->topic, topic);

    return order != 0 ? order : (entry->partition > partition) - (entry->partition < partition);
}

static int by_log_name(const void *a, const void *b)
{
    const struct manager_log *right = *(struct manager_log *const *)b;

    return compare_with_name(*(struct manager_log *const *)a, right->topic, right->partition);
}

/* Lists the logs that the pass has yet to finish, sorted by name. Returns false if out of memory. */
static bool list_remaining_logs(struct log_manager *manager, unsigned dir)
{
    struct dir_scrub *scrub = &manager->dirs[dir].scrub;
    size_t kept = 0;
    bool is_listed;
    size_t count;
    struct manager_log **entries = log_manager_hold_all(manager, &count);

    if (entries == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (entries[i]->dir == dir && compare_with_name(entries[i], scrub->topic, scrub->partition) >= 0 &&
            log_has_closed_segment(entries[i]->log))
            entries[kept++] = entries[i];
        else
            log_manager_release(manager, entries[i]);
    }
    qsort(entries, kept, sizeof(struct manager_log *), by_log_name);
    is_listed = log_queue_fill(&scrub->remaining, manager, entries, kept);
    free(entries);
    scrub->steps_to_listing = is_listed ? (unsigned)(count / SCRUB_LISTED_PER_STEP) : 0;
    return is_listed;
}

/* Returns true if the pass is done with this log. */
static bool scrub_log(const struct log_manager *manager, struct dir_scrub *scrub,
                      const struct manager_log *entry)
{
    struct log_scrub *place = &scrub->place;
    enum pst_status status = PST_OK;

    if (compare_with_name(entry, scrub->topic, scrub->partition) != 0)
        move_scrub_to(scrub, str_of(entry->topic), entry->partition, 0);
    while (status == PST_OK && scrub->credit_bytes > 0 && !manager->stopping) {
        int64_t bytes_max = min_i64(scrub->credit_bytes, SCRUB_STEP_BYTES_MAX);

        place->read_bytes = 0;
        place->damaged_count = 0;
        status = log_scrub_step(entry->log, place, bytes_max);
        if (status != PST_OK)
            break;
        scrub->credit_bytes -= max_i64(place->read_bytes, SCRUB_STEP_BYTES_MIN);
        scrub->read_bytes += place->read_bytes;
        scrub->damaged_count += place->damaged_count;
    }
    return status == PST_EOF || status == PST_OFFLINE;
}

static void complete_pass(const struct log_manager *manager, struct manager_dir *dir)
{
    struct dir_scrub *scrub = &dir->scrub;
    bool had_segments = scrub->topic[0] != '\0';

    move_scrub_to(scrub, STR_LITERAL(""), 0, 0);
    log_queue_clear(&scrub->remaining);
    scrub->steps_to_listing = 0;
    scrub->completed_ms = clock_wall_ms(manager->env.clock);
    if (!had_segments)
        return;
    save_scrub(manager, dir);
    LOG_INFO("log.scrub.completed", "path=%s", log_dir_path(dir->dir));
}

static void continue_pass(struct log_manager *manager, unsigned index)
{
    struct manager_dir *dir = &manager->dirs[index];
    int64_t rate = manager->settings.scrub_bytes_per_second;
    struct manager_log *entry;
    bool is_done = true;

    if (dir->scrub.steps_to_listing > 0)
        dir->scrub.steps_to_listing--;
    else
        is_done = list_remaining_logs(manager, index);
    /* A debt from a large batch carries over, and unused credit does not. */
    dir->scrub.credit_bytes = dir->scrub.credit_bytes < 0 ? dir->scrub.credit_bytes + rate : rate;
    while (is_done && (entry = log_queue_hold_first(&dir->scrub.remaining, manager)) != NULL) {
        is_done = entry->dir != index || scrub_log(manager, &dir->scrub, entry);
        log_manager_release(manager, entry);
        if (is_done)
            log_queue_drop_first(&dir->scrub.remaining);
    }
    if (log_dir_is_offline(dir->dir))
        return;
    if (is_done)
        complete_pass(manager, dir);
    else if (dir->scrub.topic[0] != '\0' &&
             clock_monotonic_us(manager->env.clock) / 1000 >= dir->scrub.save_at_ms)
        save_scrub(manager, dir);
}

/* ---- all directories ---- */

/* Returns the time until the directory needs a step; 0 or less if it needs one now. */
static int64_t time_to_step_ms(const struct log_manager *manager, const struct manager_dir *dir)
{
    int64_t rested_ms = clock_wall_ms(manager->env.clock) - dir->scrub.completed_ms;

    if (log_dir_is_offline(dir->dir))
        return manager->settings.scrub_interval_ms;
    if (dir->scrub.topic[0] != '\0' || dir->scrub.completed_ms == 0 || rested_ms < 0)
        return 0;
    return manager->settings.scrub_interval_ms - rested_ms;
}

int64_t log_manager_scrub_delay_ms(const struct log_manager *manager)
{
    int64_t interval_ms = manager->settings.scrub_interval_ms;

    return min_i64(interval_ms, SCRUB_START_MS);
}

bool log_manager_scrub_is_due(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count && manager->settings.scrub_bytes_per_second > 0; i++)
        if (time_to_step_ms(manager, &manager->dirs[i]) <= 0)
            return true;
    return false;
}

void log_manager_scrub(struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count && !manager->stopping; i++) {
        struct manager_dir *dir = &manager->dirs[i];

        if (!dir->scrub.is_loaded)
            load_scrub(manager, dir);
        if (time_to_step_ms(manager, dir) <= 0)
            continue_pass(manager, i);
    }
}

void log_manager_end_scrub(struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct manager_dir *dir = &manager->dirs[i];

        if (dir->scrub.topic[0] != '\0' && !log_dir_is_offline(dir->dir))
            save_scrub(manager, dir);
        move_scrub_to(&dir->scrub, STR_LITERAL(""), 0, 0);
        log_queue_clear(&dir->scrub.remaining);
    }
}

struct log_scrub_counts log_manager_scrub_counts(const struct log_manager *manager, unsigned index)
{
    const struct dir_scrub *scrub = &manager->dirs[index].scrub;

    return (struct log_scrub_counts){.read_bytes = scrub->read_bytes,
                                     .damaged_segments = scrub->damaged_count,
                                     .completed_ms = scrub->completed_ms};
}
