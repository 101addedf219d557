/* Opens logs: all existing logs in parallel at startup, and single ones later.
 *
 * If new logs may go to any of several directories, their struct dir_creation has these states:
 *
 *   running    A syncer creates the logs while the caller waits.
 *   finished   The syncer has ended first, and the caller keeps the logs.
 *   abandoned  The directory hangs, and a better one exists. The caller plans the logs again. The syncer
 *              later undoes its work, and until then no other log is opened in that directory. */
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/partition_dirs.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/sync_batch.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/flusher.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/former_dirs.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/repair/lost_start.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "common/os/logger.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The most new partitions created at once; the workers have other jobs too. */
#define OPENING_MAX 4u
/* The most logs opened at once at startup, if there are that many workers. */
#define LOADERS_MAX 64u
#define PROGRESS_US 1000000

/* One log to be opened. */
struct load_job {
    struct log_manager *manager;
    struct log_wanted *wanted; /* receives the outcome; invalid once the creation is abandoned */
    unsigned dir;
    char *name;  /* directory name; NULL if the directory may not exist yet */
    bool is_new; /* the directory was just created */
    struct log_identity identity;
    struct log_known known;
    struct log *log;
    enum log_folder if_missing; /* what it means if the log has no folder */
    int64_t lost_end_offset;    /* the highest offset that the checkpoints have for a lost folder, or -1 */
    bool had_folder;
    enum pst_status status;
    char *text;
    struct load_job *next; /* in the list of jobs that run together */
    char topic[];          /* after the start, the bytes of identity.topic */
};

static const char *folder_path(const struct log_manager *manager, unsigned dir, struct str topic,
                               int32_t partition, char to[PATH_MAX])
{
    snprintf(to, PATH_MAX, "%s/%.*s-%d", log_dir_path(manager->dirs[dir].dir), STR_FORMAT(topic), partition);
    return to;
}

/* The folder that the start has listed, or its namesake in another directory. */
static const char *listed_path(const struct load_job *job, unsigned dir, char to[PATH_MAX])
{
    snprintf(to, PATH_MAX, "%s/%s", log_dir_path(job->manager->dirs[dir].dir), job->name);
    return to;
}

/* Checkpoint entries for a new log belong to a deleted log of the same name, and are ignored. */
static int64_t checkpointed_for(const struct load_job *job, const struct offset_checkpoint *checkpoint)
{
    return job->had_folder ? offset_checkpoint_find(checkpoint, job->identity.topic, job->identity.partition)
                           : -1;
}

static struct log_opening describe_opening(struct load_job *job, char path[PATH_MAX])
{
    const struct manager_dir *home = &job->manager->dirs[job->dir];

    folder_path(job->manager, job->dir, job->identity.topic, job->identity.partition, path);
    job->had_folder = job->name != NULL || (!job->is_new && access(path, F_OK) == 0);
    return (struct log_opening){.path = path,
                                .topic_id = job->known.topic_id,
                                .clean = home->clean,
                                .recovery_point = checkpointed_for(job, home->recovery_points),
                                .log_start_checkpoint = checkpointed_for(job, home->start_offsets),
                                .cleaner_checkpoint = checkpointed_for(job, home->cleaned_offsets),
                                .high_watermark_checkpoint =
                                    job->had_folder ? checkpointed_for(job, home->high_watermarks)
                                                    : job->lost_end_offset,
                                .leader_epoch = job->known.leader_epoch,
                                .folder = job->had_folder ? LOG_FOLDER_FOUND : job->if_missing,
                                .is_only_replica = job->known.is_only_replica,
                                .has_exact_end = job->manager->has_exact_ends,
                                .has_damaged_journal = home->has_damaged_journal,
                                .is_copy = job->manager->is_copy,
                                .has_all_writes = job->manager->has_all_writes,
                                .sync_batch = home->load_batch};
}

/* A partition with one replica has no leader to copy from, but its loss is classified like any replica's. */
static enum log_loss find_loss(const struct load_job *job)
{
    struct end_evidence found = *log_end_evidence(job->log);

    if (!job->had_folder) /* the disk may be an old copy, so a replica must not win an election over others */
        return found.folder == LOG_FOLDER_LOST || found.supplier == SUPPLIER_LEADER ? LOG_LOSS_FOLDER
                                                                                    : LOG_LOSS_NONE;
    if (end_lacks_committed(&found))
        return LOG_LOSS_TAIL;
    return found.was_stopped_cleanly && found.high_watermark < 0 ? LOG_LOSS_UNKNOWN : LOG_LOSS_NONE;
}

static void load_job_free(struct load_job *job)
{
    free(job->name);
    free(job->text);
    free(job);
}

/* ---- all logs, at startup ---- */

/* Returns false unless log_manager_mark_deleted has marked the folder, and it is now in the trash. */
static bool finish_marked_deletion(struct log_manager *manager, struct log_dir *dir, const char *path)
{
    char marker[PATH_MAX];
    char *to;
    bool is_renamed;

    snprintf(marker, sizeof marker, "%s/" TOPIC_DELETED_FILE, path);
    if (access(marker, F_OK) != 0)
        return false;
    to = log_dir_unique_path(path, DELETED_DIR_SUFFIX);
    is_renamed = to != NULL && set_aside_rename(manager->env.files, path, to) == 0;
    if (is_renamed && trash_add(manager->env.trash, dir, to, 0) != PST_OK)
        log_manager_report(manager, dir, "a deleted partition's files stay until the next start");
    free(to);
    if (manager->late_deletions == NULL)
        manager->late_deletions = hashmap_new();
    if (manager->late_deletions == NULL ||
        hashmap_put(manager->late_deletions, str_of(strrchr(path, '/') + 1), manager) != PST_OK)
        log_manager_report(manager, dir,
                           "out of memory; a new topic of the same name may be reported as lost");
    return is_renamed;
}

void log_manager_set_last_run(struct log_manager *manager, bool has_all_writes, bool is_copy,
                              bool has_exact_ends)
{
    manager->is_copy = is_copy;
    manager->has_all_writes = has_all_writes;
    manager->has_exact_ends = has_exact_ends;
}

/* Renames a directory that this broker no longer serves, to free its name for a new topic. */
static void rename_to_stray(struct log_manager *manager, struct log_dir *dir, const char *path,
                            const char *reason)
{
    char text[1024];
    char *to;

    if (finish_marked_deletion(manager, dir, path))
        return;
    to = log_dir_unique_path(path, "-stray");
    if (to != NULL && set_aside_rename(manager->env.files, path, to) == 0)
        snprintf(text, sizeof text, "partition %s was renamed to %s: %s", strrchr(path, '/') + 1,
                 strrchr(to, '/') + 1, reason);
    else
        snprintf(text, sizeof text, "partition %s could not be renamed and is not served: %s",
                 strrchr(path, '/') + 1, reason);
    log_manager_report(manager, dir, text);
    free(to);
}

static bool has_partition(const struct log_manager *manager, unsigned dir, struct str topic,
                          int32_t partition)
{
    char path[PATH_MAX];
    struct stat info;

    return stat(folder_path(manager, dir, topic, partition, path), &info) == 0 && S_ISDIR(info.st_mode);
}

void log_manager_rename_unopened(struct log_manager *manager, struct str topic, int32_t partition)
{
    char path[PATH_MAX];

    if (log_manager_find(manager, topic, partition) != NULL)
        return;
    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct log_dir *dir = manager->dirs[i].dir;

        if (log_dir_is_offline(dir) || manager_dir_hangs(&manager->dirs[i]) ||
            !has_partition(manager, i, topic, partition))
            continue;
        rename_to_stray(manager, dir, folder_path(manager, i, topic, partition, path),
                        "it could not be opened, and its replica has moved to another broker");
        log_manager_note_deletion(manager, i, topic);
    }
}

static struct uuid manager_dir_id(const struct log_manager *manager, unsigned dir)
{
    return log_dir_id(manager->dirs[dir].dir);
}

/* Whether the job's topic has ever written a record to its folder in `dir`. */
static bool has_used_folder(unsigned dir, const struct load_job *job)
{
    char path[PATH_MAX];
    const char *reason;
    struct uuid id;

    listed_path(job, dir, path);
    return !listing_is_blank(path) && !log_folder_has_only_first_gap(path) &&
           (partition_metadata_load(path, &id, &reason) != PST_OK ||
            partition_metadata_may_name(&id, &job->known.topic_id));
}

/* A crash at the end of a move leaves identical copies of a partition in two directories. Returns true if
 * the copy in `dir` is the stray: the metadata decides, or else the order of the directories. On a standalone
 * broker, a disk that returns wins over the blank folder that has replaced it. A blank folder, as an
 * abandoned creation leaves it, also loses if the metadata names no directory. */
static bool is_second(const struct log_manager *manager, unsigned dir, const struct load_job *job)
{
    struct uuid here = manager_dir_id(manager, dir);

    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct uuid there = manager_dir_id(manager, i);

        if (i == dir || log_dir_is_offline(manager->dirs[i].dir) ||
            !has_partition(manager, i, job->identity.topic, job->identity.partition))
            continue;
        if ((!manager->env.replicated || uuid_is_zero(&job->known.directory)) &&
            has_used_folder(i, job) != has_used_folder(dir, job)) {
            if (has_used_folder(i, job))
                return true;
        } else if (uuid_equal(&job->known.directory, &there) ||
                   (i < dir && !uuid_equal(&job->known.directory, &here))) {
            return true;
        }
    }
    return false;
}

/* Whether the partition directory should be opened. Its topic id is read here only if there are several
 * log directories; log_open checks it in any case. */
static bool is_ours(struct log_manager *manager, const struct log_resolver *resolver, struct load_job *job)
{
    const char *text = "the metadata does not assign it to this broker";
    struct log_dir *dir = manager->dirs[job->dir].dir;
    enum log_resolution resolution;
    const char *reason;
    char path[PATH_MAX];

    if (!log_dir_name_parse(str_of(job->name), &job->identity.topic, &job->identity.partition) ||
        log_manager_find(manager, job->identity.topic, job->identity.partition) != NULL)
        return false;
    listed_path(job, job->dir, path);
    if (manager->dir_count > 1 && partition_metadata_load(path, &job->identity.topic_id, &reason) != PST_OK)
        memset(&job->identity.topic_id, 0, sizeof job->identity.topic_id);
    resolution = resolver->resolve(resolver->arg, &job->identity, &job->known);
    if (resolution == LOG_RESOLVED && is_second(manager, job->dir, job)) {
        resolution = LOG_STRAY;
        text = "another log directory has it too";
    }
    if (resolution != LOG_RESOLVED && resolution != LOG_UNKNOWN)
        rename_to_stray(manager, dir, path, text);
    return resolution == LOG_RESOLVED;
}

/* Logs that are opened together. The workers take them one after the other. */
struct load {
    struct log_manager *manager;
    struct load_job *jobs;
    unsigned count;
    void (*step)(struct load *load, struct load_job *job);
    _Atomic(struct load_job *) next;
    _Atomic unsigned done;
    _Atomic int64_t verified_bytes;
    _Atomic int64_t bytes; /* total to be verified */
    _Atomic unsigned runners;
    struct completion finished; /* signaled by the last runner */
};

struct load_runner {
    struct worker_job job;
    struct load *load;
};

/* Runs the step for one log, and then lets the workers' other jobs go first. */
static void run_steps(struct worker_job *runner)
{
    struct load *load = CONTAINER_OF(runner, struct load_runner, job)->load;
    struct load_job *job = load->next;

    while (job != NULL && !atomic_compare_exchange_weak(&load->next, &job, job->next))
        continue;
    if (job != NULL) {
        load->step(load, job);
        atomic_fetch_add(&load->done, 1);
    }
    if (load->next != NULL)
        workers_submit(load->manager->env.workers, runner);
    else if (--load->runners == 0)
        completion_signal(&load->finished);
}

static void report_load_progress(const struct load *load, const struct log_resolver *resolver)
{
    struct log_progress progress = {.done = load->done,
                                    .total = load->count,
                                    .verified_bytes = load->verified_bytes,
                                    .bytes = load->bytes};

    if (resolver->progress != NULL)
        resolver->progress(resolver->arg, &progress);
}

/* Runs `step` for each job on several workers, and reports the progress to the resolver, which may be
 * NULL. */
static void run_all(struct load *load, void (*step)(struct load *load, struct load_job *job),
                    unsigned runners_max, const struct log_resolver *resolver)
{
    struct load_runner runners[LOADERS_MAX];

    if (load->count == 0)
        return;
    load->step = step;
    completion_init(&load->finished);
    atomic_store(&load->next, load->jobs);
    atomic_store(&load->done, 0);
    load->runners = load->count < runners_max ? load->count : runners_max;
    for (unsigned i = 0, count = load->runners; i < count; i++) {
        runners[i] = (struct load_runner){{.run = run_steps}, load};
        workers_submit(load->manager->env.workers, &runners[i].job);
    }
    while (resolver != NULL && !completion_wait_for(&load->finished, PROGRESS_US))
        report_load_progress(load, resolver);
    completion_wait(&load->finished);
}

/* Adds up the bytes to verify after an unclean shutdown. */
static void measure_step(struct load *load, struct load_job *job)
{
    char path[PATH_MAX];
    struct log_opening opening = describe_opening(job, path);
    struct segment_listing listing;

    if (!opening.clean && listing_read(path, &listing) == PST_OK) {
        atomic_fetch_add(&load->bytes, listing_bytes_from(&listing, max_i64(opening.recovery_point, 0)));
        free(listing.segments);
    }
}

static void note_unopened(const struct load_job *job, const struct log_opening *opening)
{
    struct log_manager *manager = job->manager;
    struct str name = str_of(strrchr(opening->path, '/') + 1);
    uintptr_t tag = offset_checkpoint_tag_of(&opening->topic_id);

    pthread_mutex_lock(&manager->mutex);
    if (job->status == PST_OK || job->status == PST_EXISTS || opening->high_watermark_checkpoint < 0)
        hashmap_remove(manager->unopened, name);
    else if (!manager->env.replicated || opening->is_only_replica)
        (void)!hashmap_put(manager->unopened, name, (void *)tag);
    pthread_mutex_unlock(&manager->mutex);
}

/* Nothing else would close a log that the table has no memory for. */
static void remember_opened_log(struct load_job *job)
{
    if (job->status != PST_OK)
        return;
    job->status = log_manager_remember(job->manager, job->identity.topic, job->identity.partition, job->dir,
                                       job->log, find_loss(job));
    if (job->status != PST_OK && log_close(job->log) != PST_OK)
        job->status = PST_IO;
}

static void open_step(struct load *load, struct load_job *job)
{
    struct log_manager *manager = job->manager;
    char path[PATH_MAX];
    struct log_opening opening = describe_opening(job, path);

    opening.verified_bytes = &load->verified_bytes;
    job->status = log_open(&manager->env, manager->dirs[job->dir].dir, &opening, &job->known.config,
                           &job->log, &job->text);
    note_unopened(job, &opening);
    if (job->status != PST_OK)
        return;
    if (job->name != NULL && !manager->env.replicated)
        log_skip_lost_start(job->log, INT64_MAX);
    log_close_files_if_crowded(job->log);
    if (job->name != NULL && opening.sync_batch == NULL) /* the others are not durable yet */
        remember_opened_log(job);
}

/* After a crash, each durable log has to sync what it has recovered. A full disk might refuse the batch's
 * renames. The sync here shows whether syncfs works, and clears its earlier errors. */
static void begin_load_batch(const struct load *load, unsigned dir)
{
    struct manager_dir *home = &load->manager->dirs[dir];
    unsigned count = 0;

    for (const struct load_job *job = load->jobs; job != NULL; job = job->next)
        count += job->dir == dir && log_flush_messages(&job->known.config) != INT64_MAX;
    if (count > SINGLE_SYNCS_MAX && !home->clean && !log_dir_needs_cleanup(home->dir) &&
        log_manager_sync_dir(load->manager, home))
        home->load_batch = sync_batch_new(load->manager->env.files);
}

/* Only now may a checkpoint or a reader see the logs. syncfs reports an error once, perhaps to
 * log_manager_bound_files. */
static void finish_load_batch(const struct load *load, unsigned dir)
{
    struct manager_dir *home = &load->manager->dirs[dir];
    enum pst_status status = PST_IO;

    if (home->load_batch == NULL)
        return;
    if (!home->syncs_singly)
        status = sync_batch_finish(home->load_batch, load->manager->settings.sync_all,
                                   log_dir_descriptor(home->dir));
    if (status == PST_IO)
        log_dir_fail(home->dir, "syncing the recovered partitions failed");
    sync_batch_free(home->load_batch);
    home->load_batch = NULL;
    for (struct load_job *job = load->jobs; job != NULL; job = job->next) {
        if (job->dir != dir || job->status != PST_OK)
            continue;
        if (status != PST_OK && status != PST_IO) /* a quota may refuse a rename */
            log_flush_without_batch(job->log);
        remember_opened_log(job);
    }
}

/* The folders of all directories. Sorted by name, they show the resolver a topic's partitions together. */
struct folder_list {
    struct load_job **at;
    size_t count;
    size_t capacity;
};

static int by_job_name(const void *a, const void *b)
{
    return strcmp((*(struct load_job *const *)a)->name, (*(struct load_job *const *)b)->name);
}

static enum pst_status add_job(struct folder_list *list, struct log_manager *manager, unsigned dir,
                               const char *name)
{
    struct load_job *job;

    if (!array_reserve(&list->at, &list->capacity, list->count + 1, sizeof(struct load_job *)) ||
        (job = malloc(sizeof *job)) == NULL)
        return PST_NOMEM;
    *job = (struct load_job){.manager = manager, .dir = dir, .name = strdup(name)};
    list->at[list->count++] = job;
    if (job->name != NULL &&
        log_dir_name_parse(str_of(job->name), &job->identity.topic, &job->identity.partition))
        manager->dirs[dir].was_empty = false;
    return job->name == NULL ? PST_NOMEM : PST_OK;
}

static enum pst_status list_folders(struct log_manager *manager, struct folder_list *list)
{
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct log_dir *dir = manager->dirs[i].dir;
        DIR *listing = log_dir_is_offline(dir) ? NULL : opendir(log_dir_path(dir));
        const struct dirent *entry;

        manager->dirs[i].was_empty = true;
        while (listing != NULL && status == PST_OK && (entry = readdir(listing)) != NULL)
            if (entry->d_name[0] != '.' && (entry->d_type == DT_DIR || entry->d_type == DT_UNKNOWN))
                status = add_job(list, manager, i, entry->d_name);
        if (listing != NULL)
            closedir(listing);
    }
    if (status == PST_OK && list->count > 0)
        qsort(list->at, list->count, sizeof(struct load_job *), by_job_name);
    return status;
}

/* Gives the load a job for each folder that this broker serves. After a failure it has none. */
static enum pst_status plan_load(struct load *load, const struct log_resolver *resolver)
{
    struct load_job **last = &load->jobs;
    struct folder_list list = {0};
    enum pst_status status = list_folders(load->manager, &list);

    if (status == PST_OK)
        log_manager_begin(load->manager);
    if (status == PST_OK && !load->manager->env.replicated)
        former_dirs_save(load->manager);
    for (size_t i = 0; i < list.count; i++) {
        if (status != PST_OK || !is_ours(load->manager, resolver, list.at[i])) {
            load_job_free(list.at[i]);
            continue;
        }
        *last = list.at[i];
        last = &(*last)->next;
        load->count++;
    }
    free(list.at);
    return status;
}

static void report_load_failure(struct log_manager *manager, const struct log_resolver *resolver,
                                const struct load_job *job)
{
    char path[PATH_MAX];

    manager->dirs[job->dir].has_failed_recovery |=
        job->status != PST_EXISTS && !manager->dirs[job->dir].clean;
    if (job->status == PST_EXISTS) /* the directory has another topic id */
        rename_to_stray(manager, manager->dirs[job->dir].dir, listed_path(job, job->dir, path),
                        "it belongs to an earlier topic of that name");
    else if (resolver->failed != NULL)
        resolver->failed(resolver->arg, &job->identity, job->status, job->text);
}

/* A replica may end below its checkpoints. By the next start, other records may have taken those offsets. */
static enum pst_status lower_checkpoints(const struct load *load)
{
    bool high_watermark_fell = false, recovery_point_fell = false;
    enum pst_status status = PST_OK;

    for (const struct load_job *job = load->jobs; job != NULL; job = job->next) {
        if (job->status != PST_OK)
            continue;
        high_watermark_fell |= log_end_evidence(job->log)->high_watermark > log_reached_offset(job->log);
        recovery_point_fell |= log_end_evidence(job->log)->recovery_point > log_reached_offset(job->log);
    }
    if (load->manager->env.replicated && high_watermark_fell)
        status = log_manager_write_checkpoints(load->manager, CHECKPOINT_HIGH_WATERMARK);
    if (status == PST_OK && recovery_point_fell)
        log_manager_rewrite_checkpoints(load->manager);
    return status;
}

/* The checkpoints of the start are only asked about logs that have yet to be opened, so this frees the other
 * entries. Those that stay after a crash may be of topics that were deleted in the last seconds. */
static void keep_unopened_entries(struct log_manager *manager, unsigned dir,
                                  struct offset_checkpoint **checkpoint)
{
    struct offset_checkpoint *kept = offset_checkpoint_new();
    enum pst_status status = kept == NULL ? PST_NOMEM : PST_OK;

    for (unsigned i = 0; *checkpoint != NULL && i < offset_checkpoint_count(*checkpoint); i++) {
        struct offset_checkpoint_entry entry = offset_checkpoint_entry(*checkpoint, i);
        const struct log *log = log_manager_find(manager, entry.topic, entry.partition);

        if (log == NULL && !manager->dirs[dir].clean)
            manager->dirs[dir].lists_unknown_logs = true;
        if (status == PST_OK && (log == NULL || log_dir_of(log) != manager->dirs[dir].dir))
            status = offset_checkpoint_add_entry(kept, entry);
    }
    if (status != PST_OK || *checkpoint == NULL) {
        offset_checkpoint_free(kept);
        return;
    }
    offset_checkpoint_sort(kept);
    pthread_mutex_lock(&manager->mutex); /* for add_unopened_logs */
    offset_checkpoint_free(*checkpoint);
    *checkpoint = kept;
    pthread_mutex_unlock(&manager->mutex);
}

/* A log does without some files on a full disk, and those files must not use up the reserve. So only a log
 * that has failed gets the reserve, and one log at a time. */
static void open_from_reserve(struct load *load)
{
    for (struct load_job *job = load->jobs; job != NULL; job = job->next) {
        if (job->status != PST_NOSPACE)
            continue;
        free(job->text);
        job->text = NULL;
        reserve_enter(log_dir_reserve(load->manager->dirs[job->dir].dir), RESERVE_FOR_CLEANUP);
        open_step(load, job);
        reserve_leave();
    }
}

enum pst_status log_manager_load(struct log_manager *manager, const struct log_resolver *resolver)
{
    struct load load = {.manager = manager};
    enum pst_status status = plan_load(&load, resolver);

    if (!log_manager_was_closed(manager))
        run_all(&load, measure_step, LOADERS_MAX, NULL);
    for (unsigned i = 0; i < manager->dir_count; i++)
        begin_load_batch(&load, i);
    run_all(&load, open_step, LOADERS_MAX, resolver);
    for (unsigned i = 0; i < manager->dir_count; i++)
        finish_load_batch(&load, i);
    open_from_reserve(&load);
    if (status == PST_OK)
        status = lower_checkpoints(&load);
    for (struct load_job *job; (job = load.jobs) != NULL; load_job_free(job)) {
        load.jobs = job->next;
        if (job->status != PST_OK)
            report_load_failure(manager, resolver, job);
    }
    if (status == PST_OK) /* now that the strays have their names */
        log_manager_sweep_set_aside(manager, true);
    for (unsigned i = 0; i < manager->dir_count; i++) {
        keep_unopened_entries(manager, i, &manager->dirs[i].recovery_points);
        keep_unopened_entries(manager, i, &manager->dirs[i].high_watermarks);
        keep_unopened_entries(manager, i, &manager->dirs[i].start_offsets);
    }
    return status;
}

/* ---- single logs, later ---- */

/* Whether `a` is a better directory than `b` for a new log. */
static bool is_better_dir(const struct log_manager *manager, const struct manager_dir *a,
                          const struct manager_dir *b)
{
    if (manager->awaits_disk && a->was_empty != b->was_empty) /* mounting the disk would hide the log */
        return b->was_empty;
    if (log_dir_is_stalled(a->dir) != log_dir_is_stalled(b->dir))
        return log_dir_is_stalled(b->dir);
    if (log_dir_is_cordoned(a->dir) != log_dir_is_cordoned(b->dir))
        return log_dir_is_cordoned(b->dir);
    if (manager_dir_hangs(a) != manager_dir_hangs(b))
        return manager_dir_hangs(b);
    return a->partitions < b->partitions;
}

/* Whether the id names a directory that this broker does not have. */
static bool is_absent_dir(const struct log_manager *manager, const struct uuid *directory)
{
    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct uuid id = manager_dir_id(manager, i);

        if (uuid_equal(directory, &id))
            return false;
    }
    return !uuid_is_zero(directory);
}

/* A new disk and a mount point without its disk look the same. A standalone broker has no other copy, so it
 * waits for the operator. Returns such a directory, or NULL. */
static const struct log_dir *find_unmounted(const struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count && !manager->env.replicated; i++)
        if (manager->dirs[i].was_empty && !log_dir_is_offline(manager->dirs[i].dir))
            return manager->dirs[i].dir;
    return NULL;
}

static bool is_left_out(const struct log_manager *manager, const struct uuid *directory,
                        char ret_path[PATH_MAX])
{
    return !manager->env.replicated && former_dirs_find(manager, directory, ret_path);
}

/* Returns NULL unless the broker waits for the operator. */
static char *explain_absent_dir(const struct log_manager *manager, const struct uuid *directory)
{
    const struct log_dir *empty = find_unmounted(manager);
    char path[PATH_MAX];
    struct buf text;
    char *copy;

    buf_init(&text, 1 << 16);
    if (is_left_out(manager, directory, path))
        buf_printf(&text,
                   "it is in %s, which log.dirs no longer names. Stop the broker. Add that path again, or to "
                   "do without it, run ",
                   path);
    else if (empty != NULL)
        buf_printf(
            &text,
            "its disk is absent, and %s is empty. Stop the broker. Mount the disk, or if it is lost, run ",
            log_dir_path(empty));
    else
        return NULL;
    buf_append_text(&text, "`penstock recover");
    for (unsigned i = 0; i < manager->dir_count; i++)
        buf_printf(&text, " %s", log_dir_path(manager->dirs[i].dir));
    buf_append_text(&text, "`");
    copy = text.status == PST_OK ? str_dup(buf_view(&text)) : NULL;
    buf_free(&text);
    return copy;
}

/* Whether a log that no directory has may be created in any of them. A log whose directory this broker does
 * not have was on a disk that has been replaced or removed, unless an offline or empty directory may be that
 * disk, or it is still at its former path. */
static bool may_go_anywhere(const struct log_manager *manager, const struct uuid *directory)
{
    char path[PATH_MAX];

    return uuid_is_zero(directory) ||
           (is_absent_dir(manager, directory) && log_manager_is_complete(manager) &&
            find_unmounted(manager) == NULL && !is_left_out(manager, directory, path));
}

static bool may_change_dir(const struct log_wanted *wanted)
{
    return wanted->is_new && uuid_is_zero(&wanted->directory);
}

/* Returns the directory's index, or dir_count if none is usable. */
static unsigned choose_dir(const struct log_manager *manager, struct str topic,
                           const struct log_wanted *wanted)
{
    bool anywhere = may_go_anywhere(manager, &wanted->directory);
    unsigned best = manager->dir_count;

    for (unsigned i = 0; i < manager->dir_count; i++)
        if (!(may_change_dir(wanted) && manager_dir_hangs(&manager->dirs[i])) &&
            has_partition(manager, i, topic, wanted->partition))
            return i;
    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct uuid id = manager_dir_id(manager, i);

        if (log_dir_is_offline(manager->dirs[i].dir) || (!anywhere && !uuid_equal(&wanted->directory, &id)))
            continue;
        if (best == manager->dir_count || is_better_dir(manager, &manager->dirs[i], &manager->dirs[best]))
            best = i;
    }
    return best;
}

/* Makes choose_dir count a log that is still being opened. */
static void count_pending_log(struct log_manager *manager, unsigned dir, int change)
{
    pthread_mutex_lock(&manager->mutex);
    manager->dirs[dir].partitions += (unsigned)change;
    pthread_mutex_unlock(&manager->mutex);
}

bool log_manager_had_checkpoints(const struct log_manager *manager)
{
    return manager->missing_checkpoints == 0 && log_manager_is_complete(manager);
}

/* A crash or a full disk may have interrupted the creation of a partition that the metadata has. */
static void judge_missing_folder(struct log_manager *manager, struct load_job *job)
{
    const struct log_identity *id = &job->identity;
    struct checkpointed_name listed = {.highest_offset = -1};
    uintptr_t unopened_tag;
    char name[LOG_NAME_BYTES_MAX];
    bool has_all_checkpoints =
        log_manager_had_checkpoints(manager) && (manager->env.replicated || !job->wanted->may_be_elsewhere);
    bool was_marked = manager->late_deletions != NULL &&
                      hashmap_get(manager->late_deletions, log_name(id->topic, id->partition, name)) != NULL;

    for (const struct manager_dir *dir = manager->dirs; dir < manager->dirs + manager->dir_count; dir++) {
        checkpointed_name_add(&listed, dir->recovery_points, id->topic, id->partition, &job->known.topic_id);
        checkpointed_name_add(&listed, dir->high_watermarks, id->topic, id->partition, &job->known.topic_id);
        checkpointed_name_add(&listed, dir->start_offsets, id->topic, id->partition, &job->known.topic_id);
    }
    pthread_mutex_lock(&manager->mutex);
    unopened_tag = (uintptr_t)hashmap_get(manager->unopened, log_name(id->topic, id->partition, name));
    if (unopened_tag != 0 && unopened_tag == offset_checkpoint_tag_of(&job->known.topic_id))
        job->if_missing = LOG_FOLDER_LOST;
    else /* any entry is of a deleted topic */
        hashmap_remove(manager->unopened, str_of(name));
    pthread_mutex_unlock(&manager->mutex);
    if (job->wanted->has_existed && !was_marked)
        job->if_missing = checkpointed_name_is_new(&listed, has_all_checkpoints) &&
                                  !is_absent_dir(manager, &job->known.directory)
                              ? LOG_FOLDER_UNLISTED
                              : LOG_FOLDER_LOST;
    job->lost_end_offset =
        job->if_missing == LOG_FOLDER_LOST && (!manager->env.replicated || job->known.is_only_replica)
            ? listed.highest_offset
            : -1;
    if (job->if_missing != LOG_FOLDER_LOST && listed.highest_offset > 0)
        for (unsigned i = 0; i < manager->dir_count; i++)
            manager->dirs[i].departures++; /* a log of that name may have been deleted before this start */
}

/* Returns NULL on failure, with the reason in wanted->status. */
static struct load_job *plan_open(struct log_manager *manager, const struct topic_wanted *topic,
                                  struct log_wanted *wanted)
{
    unsigned dir = choose_dir(manager, topic->name, wanted);
    struct load_job *job;

    wanted->text = NULL;
    wanted->status = PST_OFFLINE;
    if (dir == manager->dir_count && is_absent_dir(manager, &wanted->directory)) {
        manager->awaits_disk = find_unmounted(manager) != NULL;
        wanted->text = explain_absent_dir(manager, &wanted->directory);
    }
    if (dir == manager->dir_count || log_dir_is_offline(manager->dirs[dir].dir))
        return NULL;
    wanted->status = PST_NOMEM;
    job = calloc(1, sizeof *job + topic->name.length);
    if (job == NULL)
        return NULL;
    *job = (struct load_job){
        .manager = manager,
        .wanted = wanted,
        .dir = dir,
        .identity = {.topic = str_of_bytes(job->topic, topic->name.length), .partition = wanted->partition},
        .known = {.topic_id = topic->id,
                  .directory = wanted->directory,
                  .leader_epoch = wanted->leader_epoch,
                  .is_only_replica = wanted->is_only_replica,
                  .config = topic->config}};
    memcpy(job->topic, topic->name.at, topic->name.length);
    judge_missing_folder(manager, job);
    count_pending_log(manager, dir, 1);
    wanted->status = PST_AGAIN;
    return job;
}

static void check_folder_names(struct log_dir *dir, enum pst_status sync_status)
{
    if (sync_status != PST_OK)
        log_dir_fail(dir, "syncing the directory of a new or deleted partition failed");
}

static void sync_folder_names(const struct log_manager *manager, struct log_dir *dir)
{
    check_folder_names(dir, file_sync_dir(manager->env.files, log_dir_path(dir)));
}

void log_manager_sync_deletions(struct log_manager *manager)
{
    for (const struct manager_dir *dir = manager->dirs; dir < manager->dirs + manager->dir_count; dir++) {
        bool has_deletions;

        pthread_mutex_lock(&manager->mutex);
        has_deletions = dir->deletions != dir->saved_deletions;
        pthread_mutex_unlock(&manager->mutex);
        if (has_deletions && !log_dir_is_offline(dir->dir) && !manager_dir_hangs(dir))
            sync_folder_names(manager, dir->dir);
    }
}

static void keep_opened(struct log_manager *manager, struct load_job *opened)
{
    while (opened != NULL) {
        struct load_job *job = opened;

        opened = job->next;
        count_pending_log(manager, job->dir, -1);
        remember_opened_log(job);
        job->wanted->status = job->status;
        job->wanted->text = job->text;
        job->text = NULL;
        load_job_free(job);
    }
}

/* Creates the folders of the planned logs, and returns the result of syncing their names. After PST_NOMEM
 * that sync is still to be done.
 *
 * A replica may be away while its topic is deleted and created again, so its folder must name its topic
 * before it has any record. A standalone broker sees every deletion. */
static enum pst_status create_directories(struct log_manager *manager, struct load_job *planned,
                                          unsigned count)
{
    struct partition_dirs wanted = {.files = manager->env.files,
                                    .syncers = manager->env.syncers,
                                    .sync = partition_dirs_worth_batching(count) ? manager->settings.sync_all
                                                                                 : NULL,
                                    .root = log_dir_path(manager->dirs[planned->dir].dir),
                                    .syncs_folders = manager->env.replicated,
                                    .dirs = calloc(count, sizeof *wanted.dirs)};
    enum pst_status status = PST_NOMEM;
    char path[PATH_MAX];

    for (const struct load_job *job = planned; job != NULL && wanted.dirs != NULL; job = job->next) {
        struct partition_dir *dir = &wanted.dirs[wanted.count];

        if (uuid_is_zero(&job->known.topic_id))
            break;
        dir->path =
            strdup(folder_path(manager, job->dir, job->identity.topic, job->identity.partition, path));
        dir->topic_id = job->known.topic_id;
        if (dir->path == NULL)
            break;
        wanted.count++;
    }
    if (wanted.count == count)
        status = partition_dirs_create(&wanted);
    for (unsigned i = 0; i < wanted.count; i++, planned = planned->next) {
        planned->is_new = wanted.dirs[i].created;
        free(wanted.dirs[i].path);
    }
    free(wanted.dirs);
    return status;
}

static void leave_unopened(struct load_job *job, enum pst_status status)
{
    char path[PATH_MAX];
    struct log_opening opening = describe_opening(job, path);

    job->status = status;
    note_unopened(job, &opening);
}

/* Does all the work on the disk, for jobs of one directory. Returns the jobs. While the checkpoints list an
 * earlier log of that name, a crash would give its start and its end to the new one. */
static struct load_job *open_planned(struct log_manager *manager, struct load_job *planned)
{
    struct load load = {.manager = manager, .jobs = planned};
    struct log_dir *dir = manager->dirs[planned->dir].dir;
    enum pst_status status = PST_OK;
    bool lacks_name = false;
    struct load_job *job;

    for (job = planned; job != NULL && status == PST_OK; job = job->next, load.count++)
        status = log_manager_forget_topic_in(manager, job->dir, job->identity.topic);
    if (status != PST_OK) {
        for (job = planned; job != NULL; job = job->next)
            leave_unopened(job, status);
        return planned;
    }
    status = create_directories(manager, planned, load.count);
    if (load.count == 1)
        open_step(&load, planned); /* rather than wait behind the workers' other jobs */
    else
        run_all(&load, open_step, OPENING_MAX, NULL);
    for (job = planned; job != NULL; job = job->next) /* log_open may have created a folder itself */
        lacks_name |= job->status == PST_OK && (status == PST_NOMEM || !job->is_new);
    if (status != PST_NOMEM)
        check_folder_names(dir, status);
    if (lacks_name)
        sync_folder_names(manager, dir);
    return planned;
}

/* The new logs of one directory. A syncer creates them, so that the caller can abandon them if the disk
 * hangs. The side that sets `is_decided` second learns what the other side has done, and the syncer frees an
 * abandoned creation. */
struct dir_creation {
    struct worker_job job;
    struct log_manager *manager;
    unsigned dir;
    struct load_job *jobs;
    struct completion finished;
    _Atomic bool is_decided;
};

/* The partitions are in another directory by now. If a folder stays, the next start takes it for a stray. */
static void undo_creation(struct dir_creation *creation)
{
    struct log_manager *manager = creation->manager;

    while (creation->jobs != NULL) {
        struct load_job *job = creation->jobs;

        creation->jobs = job->next;
        count_pending_log(manager, job->dir, -1);
        if (job->status == PST_OK && (job->had_folder ? log_close(job->log) : log_delete(job->log)) != PST_OK)
            log_manager_report(manager, manager->dirs[job->dir].dir,
                               "the unused folder of a new partition could not be removed");
        load_job_free(job);
    }
    pthread_mutex_lock(&manager->mutex);
    manager->dirs[creation->dir].has_abandoned = false;
    pthread_cond_broadcast(&manager->idle);
    pthread_mutex_unlock(&manager->mutex);
    free(creation);
}

static void run_dir_creation(struct worker_job *job)
{
    struct dir_creation *creation = CONTAINER_OF(job, struct dir_creation, job);
    struct log_manager *manager = creation->manager;

    creation->jobs = open_planned(manager, creation->jobs);
    if (atomic_exchange(&creation->is_decided, true))
        undo_creation(creation);
    else
        completion_signal(&creation->finished);
    sem_post(&manager->creation_news);
}

/* Whether the directory hangs, and choose_dir would now prefer one that does not. */
static bool should_leave_dir(const struct log_manager *manager, const struct manager_dir *dir)
{
    for (unsigned i = 0; i < manager->dir_count && manager_dir_hangs(dir); i++) {
        const struct manager_dir *other = &manager->dirs[i];

        if (!log_dir_is_offline(other->dir) && !manager_dir_hangs(other) &&
            is_better_dir(manager, other, dir))
            return true;
    }
    return false;
}

/* Returns false if the syncer has just finished. */
static bool abandon_creation(struct dir_creation *creation)
{
    struct log_manager *manager = creation->manager;
    struct manager_dir *dir = &manager->dirs[creation->dir];
    bool is_abandoned;

    pthread_mutex_lock(&manager->mutex);
    is_abandoned = !atomic_exchange(&creation->is_decided, true);
    dir->has_abandoned = is_abandoned;
    pthread_mutex_unlock(&manager->mutex);
    return is_abandoned;
}

/* Takes over the jobs, which are all for one directory. Returns them when they have run, or NULL if they were
 * abandoned. */
static struct load_job *create_unless_hanging(struct log_manager *manager, struct load_job *planned)
{
    const struct manager_dir *dir = &manager->dirs[planned->dir];
    struct dir_creation *creation = malloc(sizeof *creation);
    struct load_job *opened;

    if (creation == NULL)
        return open_planned(manager, planned);
    *creation = (struct dir_creation){.job = {.run = run_dir_creation, .may_use_spare = true},
                                      .manager = manager,
                                      .dir = planned->dir,
                                      .jobs = planned};
    completion_init(&creation->finished);
    workers_submit(manager->env.syncers, &creation->job);
    /* The caller must not poll, because the disk watch takes a thread that runs for one that does
     * not hang. */
    while (!completion_wait_for(&creation->finished, 0)) {
        if (should_leave_dir(manager, dir) && abandon_creation(creation))
            return NULL;
        sem_wait(&manager->creation_news);
    }
    opened = creation->jobs;
    free(creation);
    return opened;
}

/* Removes from the list, and returns, the jobs that have the same directory as the first one. */
static struct load_job *take_jobs_of_one_dir(struct load_job **list)
{
    unsigned dir = (*list)->dir;
    struct load_job *taken = NULL;
    struct load_job **last = &taken;

    while (*list != NULL) {
        if ((*list)->dir != dir) {
            list = &(*list)->next;
            continue;
        }
        *last = *list;
        *list = (*list)->next;
        last = &(*last)->next;
    }
    *last = NULL;
    return taken;
}

/* Returns false if the jobs, which are all for one directory, were abandoned. */
static bool open_in_dir(struct log_manager *manager, struct load_job *planned)
{
    bool may_abandon = manager->dir_count > 1;
    struct load_job *opened;

    for (const struct load_job *job = planned; job != NULL; job = job->next)
        may_abandon &= may_change_dir(job->wanted);
    pthread_mutex_lock(&manager->mutex);
    while (manager->dirs[planned->dir].has_abandoned) /* that creation may use the same folders */
        pthread_cond_wait(&manager->idle, &manager->mutex);
    pthread_mutex_unlock(&manager->mutex);
    opened = may_abandon ? create_unless_hanging(manager, planned) : open_planned(manager, planned);
    if (opened == NULL)
        return false;
    keep_opened(manager, opened);
    return true;
}

/* Appends the jobs to a list that ends at `last`, and returns its new end. */
static struct load_job **plan_topic_logs(struct log_manager *manager, const struct topic_wanted *topic,
                                         struct load_job **last)
{
    for (unsigned i = 0; i < topic->count; i++) {
        *last = topic->logs[i].status == PST_AGAIN ? plan_open(manager, topic, &topic->logs[i]) : NULL;
        if (*last != NULL)
            last = &(*last)->next;
    }
    return last;
}

void log_manager_open_topics(struct log_manager *manager, const struct topic_wanted *topics, unsigned count)
{
    log_manager_begin(manager);
    for (const struct topic_wanted *topic = topics; topic < topics + count; topic++) {
        log_manager_forget_topic(manager, topic->name);
        for (unsigned i = 0; i < topic->count; i++)
            topic->logs[i].status = PST_AGAIN;
    }
    for (bool is_done = false; !is_done;) {
        struct load_job *planned = NULL;
        struct load_job **last = &planned;

        for (unsigned i = 0; i < count; i++)
            last = plan_topic_logs(manager, &topics[i], last);
        for (is_done = true; planned != NULL;)
            is_done &= open_in_dir(manager, take_jobs_of_one_dir(&planned));
    }
}

void log_manager_open(struct log_manager *manager, struct str topic, const struct uuid *topic_id,
                      const struct log_config *config, struct log_wanted *wanted, unsigned count)
{
    log_manager_open_topics(manager, &(struct topic_wanted){topic, *topic_id, *config, wanted, count}, 1);
}

enum log_loss log_manager_loss(struct log_manager *manager, struct str topic, int32_t partition)
{
    char name[LOG_NAME_BYTES_MAX];
    const struct manager_log *entry;

    pthread_mutex_lock(&manager->mutex);
    entry = hashmap_get(manager->logs, log_name(topic, partition, name));
    pthread_mutex_unlock(&manager->mutex);
    if (entry != NULL)
        return entry->loss;
    for (unsigned i = 0; i < manager->dir_count; i++) {
        if (log_dir_is_offline(manager->dirs[i].dir) || has_partition(manager, i, topic, partition))
            return LOG_LOSS_NONE;
    }
    return LOG_LOSS_FOLDER;
}
