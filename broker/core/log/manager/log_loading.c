/* Opens logs: all existing logs in parallel at startup, and single ones later. */
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/partition_dirs.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/former_dirs.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/repair/lost_start.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "common/os/logger.h"

#include <dirent.h>
#include <errno.h>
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
    struct worker_job job;
    struct log_manager *manager;
    struct open_waiter *opening; /* NULL at startup */
    struct log_wanted *wanted;   /* receives the outcome; invalid once the creation is abandoned */
    unsigned dir;
    char *name;  /* directory name; NULL if the directory may not exist yet */
    bool is_new; /* the directory was just created */
    struct log_identity identity;
    struct log_known known;
    struct log *log;
    bool has_existed;      /* as in struct log_wanted */
    bool follows_deletion; /* the disks show an earlier topic of that name, and none of this one */
    bool had_folder;
    enum log_loss loss;
    enum pst_status status;
    char *text;
    struct load_job *next; /* in the list of planned or finished jobs */
};

/* What the checkpoints of all directories had for a partition's name at the start. */
struct checkpointed_name {
    int64_t highest_offset; /* or -1 */
    bool has_this_topic;
    bool has_other_topic;
};

static struct checkpointed_name find_in_checkpoints(const struct load_job *job)
{
    const struct log_manager *manager = job->manager;
    const struct log_identity *name = &job->identity;
    uint32_t own_tag = offset_checkpoint_tag_of(&job->known.topic_id);
    struct checkpointed_name found = {.highest_offset = -1};

    for (const struct manager_dir *dir = manager->dirs; dir < manager->dirs + manager->dir_count; dir++) {
        const struct offset_checkpoint *all[] = {dir->recovery_points, dir->high_watermarks,
                                                 dir->start_offsets};

        for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
            uint32_t tag;

            if (all[i] == NULL)
                continue;
            tag = offset_checkpoint_find_tag(all[i], name->topic, name->partition);
            found.has_this_topic |= tag == own_tag || own_tag == 0;
            found.has_other_topic |= tag != own_tag && tag != 0;
            found.highest_offset =
                max_i64(found.highest_offset, offset_checkpoint_find(all[i], name->topic, name->partition));
        }
    }
    return found;
}

static bool has_no_other_replica(const struct load_job *job)
{
    return !job->manager->env.replicated || job->known.is_only_replica;
}

/* Fills in the path and the checkpointed offsets. The caller frees *ret_path. */
static enum pst_status describe_opening(struct load_job *job, struct log_opening *ret, char **ret_path)
{
    const struct manager_dir *home = &job->manager->dirs[job->dir];
    struct str topic = job->identity.topic;
    int32_t partition = job->identity.partition;
    char name[LOG_NAME_BYTES_MAX];

    if (asprintf(ret_path, "%s/%.*s", log_dir_path(home->dir), STR_FORMAT(log_name(topic, partition, name))) <
        0)
        return PST_NOMEM;
    *ret = (struct log_opening){.path = *ret_path,
                                .topic_id = job->known.topic_id,
                                .clean = home->clean,
                                .log_start_checkpoint = -1,
                                .cleaner_checkpoint = -1,
                                .leader_epoch = job->known.leader_epoch,
                                .is_only_replica = job->known.is_only_replica,
                                .has_all_writes = job->manager->has_all_writes};
    /* Checkpoint entries for a new log belong to a deleted log of the same name, and are ignored. */
    job->had_folder = job->name != NULL || (!job->is_new && access(*ret_path, F_OK) == 0);
    if (job->had_folder) {
        ret->recovery_point = offset_checkpoint_find(home->recovery_points, topic, partition);
        ret->log_start_checkpoint = offset_checkpoint_find(home->start_offsets, topic, partition);
        ret->cleaner_checkpoint = offset_checkpoint_find(home->cleaned_offsets, topic, partition);
        ret->high_watermark_checkpoint = offset_checkpoint_find(home->high_watermarks, topic, partition);
    }
    ret->has_recovery_point = job->had_folder && ret->recovery_point >= 0;
    ret->has_lost_folder = !job->had_folder && job->has_existed;
    if (ret->has_lost_folder && has_no_other_replica(job))
        ret->high_watermark_checkpoint = job->follows_deletion ? -1 : find_in_checkpoints(job).highest_offset;
    if (ret->recovery_point < 0)
        ret->recovery_point = 0;
    return PST_OK;
}

static enum log_loss find_loss(const struct load_job *job, const struct log_opening *opening,
                               int64_t truncated_bytes)
{
    int64_t end = log_offsets(job->log).end;

    if (!job->had_folder) /* the disk may be an old copy, so a replica must not win an election over others */
        return job->follows_deletion && has_no_other_replica(job) ? LOG_LOSS_NONE : LOG_LOSS_FOLDER;
    if (opening->high_watermark_checkpoint > end || log_lost_last_segments(job->log) ||
        (opening->clean && (truncated_bytes > 0 || opening->recovery_point > end)))
        return LOG_LOSS_TAIL;
    return opening->clean && opening->high_watermark_checkpoint < 0 ? LOG_LOSS_UNKNOWN : LOG_LOSS_NONE;
}

static void open_one(struct load_job *job, _Atomic int64_t *verified_bytes)
{
    struct log_manager *manager = job->manager;
    struct log_opening opening;
    int64_t truncated_bytes = 0;
    char *path;

    job->status = describe_opening(job, &opening, &path);
    if (job->status != PST_OK)
        return;
    opening.verified_bytes = verified_bytes;
    opening.truncated_bytes = &truncated_bytes;
    job->status = log_open(&manager->env, manager->dirs[job->dir].dir, &opening, &job->known.config,
                           &job->log, &job->text);
    if (job->status == PST_OK && job->name != NULL && !manager->env.replicated)
        log_skip_lost_start(job->log, INT64_MAX);
    free(path);
    if (job->status != PST_OK)
        return;
    if (job->follows_deletion)
        log_presume_new(job->log);
    if (opening.high_watermark_checkpoint > log_reached_offset(job->log))
        atomic_store(&manager->high_watermarks_fell, true);
    if (opening.recovery_point > log_offsets(job->log).end && !log_is_short(job->log))
        atomic_store(&manager->recovery_points_fell, true);
    job->loss = find_loss(job, &opening, truncated_bytes);
    log_close_files_if_crowded(job->log);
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

void log_manager_set_has_all_writes(struct log_manager *manager)
{
    manager->has_all_writes = true;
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
    char name[LOG_NAME_BYTES_MAX];
    struct stat info;
    bool found;
    char *path;

    if (asprintf(&path, "%s/%.*s", log_dir_path(manager->dirs[dir].dir),
                 STR_FORMAT(log_name(topic, partition, name))) < 0)
        return false;
    found = stat(path, &info) == 0 && S_ISDIR(info.st_mode);
    free(path);
    return found;
}

static struct uuid manager_dir_id(const struct log_manager *manager, unsigned dir)
{
    return log_dir_id(manager->dirs[dir].dir);
}

/* Whether the job's topic has ever written to its folder in `dir`. */
static bool has_used_folder(const struct log_manager *manager, unsigned dir, const struct load_job *job)
{
    char path[PATH_MAX];
    const char *reason;
    struct uuid id;

    snprintf(path, sizeof path, "%s/%s", log_dir_path(manager->dirs[dir].dir), job->name);
    return !listing_is_blank(path) && (partition_metadata_load(path, &id, &reason) != PST_OK ||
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
            has_used_folder(manager, i, job) != has_used_folder(manager, dir, job)) {
            if (has_used_folder(manager, i, job))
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
    bool ours = false;
    char *path;

    if (!log_dir_name_parse(str_of(job->name), &job->identity.topic, &job->identity.partition) ||
        log_manager_find(manager, job->identity.topic, job->identity.partition) != NULL ||
        asprintf(&path, "%s/%s", log_dir_path(dir), job->name) < 0)
        return false;
    if (manager->dir_count > 1 && partition_metadata_load(path, &job->identity.topic_id, &reason) != PST_OK)
        memset(&job->identity.topic_id, 0, sizeof job->identity.topic_id);
    resolution = resolver->resolve(resolver->arg, &job->identity, &job->known);
    if (resolution == LOG_RESOLVED && is_second(manager, job->dir, job)) {
        resolution = LOG_STRAY;
        text = "another log directory has it too";
    }
    if (resolution == LOG_RESOLVED)
        ours = true;
    else if (resolution != LOG_UNKNOWN)
        rename_to_stray(manager, dir, path, text);
    free(path);
    return ours;
}

/* The logs that are opened at startup. The workers take them one after the other. */
struct load {
    struct log_manager *manager;
    struct load_job **jobs;
    unsigned count;
    unsigned capacity;
    void (*step)(struct load *load, struct load_job *job);
    _Atomic unsigned next;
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

static void run_steps(struct worker_job *job)
{
    struct load_runner *runner = CONTAINER_OF(job, struct load_runner, job);
    struct load *load = runner->load;
    unsigned at;

    while ((at = atomic_fetch_add(&load->next, 1)) < load->count) {
        load->step(load, load->jobs[at]);
        atomic_fetch_add(&load->done, 1);
    }
    if (--load->runners == 0)
        completion_signal(&load->finished);
}

static void report_load_progress(const struct load *load, const struct log_resolver *resolver)
{
    struct log_progress progress = {.done = load->done,
                                    .total = load->count,
                                    .verified_bytes = load->verified_bytes,
                                    .bytes = load->bytes};

    if (resolver != NULL && resolver->progress != NULL)
        resolver->progress(resolver->arg, &progress);
}

/* Runs `step` for each job on several workers, and reports the progress to the resolver, which may be
 * NULL. */
static void run_all(struct load *load, void (*step)(struct load *load, struct load_job *job),
                    const struct log_resolver *resolver)
{
    struct load_runner runners[LOADERS_MAX];

    load->step = step;
    completion_init(&load->finished);
    atomic_store(&load->next, 0);
    atomic_store(&load->done, 0);
    load->runners = load->count < LOADERS_MAX ? load->count : LOADERS_MAX;
    for (unsigned i = 0, count = load->runners; i < count; i++) {
        runners[i] = (struct load_runner){{.run = run_steps}, load};
        workers_submit(load->manager->env.workers, &runners[i].job);
    }
    while (load->count > 0 && !completion_wait_for(&load->finished, PROGRESS_US))
        report_load_progress(load, resolver);
}

/* Adds up the bytes to verify after an unclean shutdown. */
static void measure_step(struct load *load, struct load_job *job)
{
    struct log_opening opening;
    struct segment_listing listing;
    char *path;

    if (load->manager->dirs[job->dir].clean || describe_opening(job, &opening, &path) != PST_OK)
        return;
    if (listing_read(path, &listing) == PST_OK) {
        atomic_fetch_add(&load->bytes, listing_bytes_from(&listing, opening.recovery_point));
        free(listing.segments);
    }
    free(path);
}

/* Nothing else would close a log that the table has no memory for. */
static void remember_opened_log(struct load_job *job)
{
    if (job->status != PST_OK)
        return;
    job->status = log_manager_remember(job->manager, job->identity.topic, job->identity.partition, job->dir,
                                       job->log, job->loss);
    if (job->status != PST_OK && log_close(job->log) != PST_OK)
        job->status = PST_IO;
}

static void open_step(struct load *load, struct load_job *job)
{
    open_one(job, &load->verified_bytes);
    remember_opened_log(job);
}

static enum pst_status add_job(struct load *load, unsigned dir, const char *name)
{
    struct load_job *job;

    if (load->count == load->capacity) {
        unsigned capacity = load->capacity == 0 ? 64 : load->capacity * 2;
        struct load_job **grown = realloc(load->jobs, capacity * sizeof(struct load_job *));

        if (grown == NULL)
            return PST_NOMEM;
        load->jobs = grown;
        load->capacity = capacity;
    }
    job = calloc(1, sizeof *job);
    if (job == NULL)
        return PST_NOMEM;
    job->name = strdup(name);
    job->manager = load->manager;
    job->dir = dir;
    load->jobs[load->count++] = job;
    return job->name == NULL ? PST_NOMEM : PST_OK;
}

static int by_job_name(const void *a, const void *b)
{
    return strcmp((*(struct load_job *const *)a)->name, (*(struct load_job *const *)b)->name);
}

/* Lists all partition directories, sorted by name, so that the resolver sees a topic's partitions
 * together. */
static enum pst_status list_jobs(struct load *load)
{
    struct log_manager *manager = load->manager;
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < manager->dir_count; i++) {
        struct log_dir *dir = manager->dirs[i].dir;
        DIR *listing = log_dir_is_offline(dir) ? NULL : opendir(log_dir_path(dir));
        const struct dirent *entry;

        while (listing != NULL && status == PST_OK && (entry = readdir(listing)) != NULL)
            if (entry->d_name[0] != '.' && (entry->d_type == DT_DIR || entry->d_type == DT_UNKNOWN))
                status = add_job(load, i, entry->d_name);
        if (listing != NULL)
            closedir(listing);
    }
    if (status == PST_OK && load->count > 0)
        qsort(load->jobs, load->count, sizeof(struct load_job *), by_job_name);
    return status;
}

static void note_empty_dirs(const struct load *load)
{
    struct manager_dir *dirs = load->manager->dirs;
    struct str topic;
    int32_t partition;

    for (unsigned i = 0; i < load->manager->dir_count; i++)
        dirs[i].was_empty = true;
    for (unsigned i = 0; i < load->count; i++)
        if (log_dir_name_parse(str_of(load->jobs[i]->name), &topic, &partition))
            dirs[load->jobs[i]->dir].was_empty = false;
}

static void keep_ours(struct load *load, const struct log_resolver *resolver)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < load->count; i++) {
        if (is_ours(load->manager, resolver, load->jobs[i]))
            load->jobs[kept++] = load->jobs[i];
        else
            load_job_free(load->jobs[i]);
    }
    load->count = kept;
}

static void report_load_failure(struct log_manager *manager, const struct log_resolver *resolver,
                                const struct load_job *job)
{
    char *path;

    if (job->status == PST_EXISTS) { /* the directory has another topic id */
        if (asprintf(&path, "%s/%s", log_dir_path(manager->dirs[job->dir].dir), job->name) < 0)
            return;
        rename_to_stray(manager, manager->dirs[job->dir].dir, path,
                        "it belongs to an earlier topic of that name");
        free(path);
    } else if (resolver->failed != NULL) {
        resolver->failed(resolver->arg, &job->identity, job->status, job->text);
    }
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
    offset_checkpoint_free(*checkpoint);
    *checkpoint = kept;
}

enum pst_status log_manager_load(struct log_manager *manager, const struct log_resolver *resolver)
{
    struct load load = {.manager = manager};
    enum pst_status status = list_jobs(&load);

    if (status == PST_OK) {
        log_manager_begin(manager);
        note_empty_dirs(&load);
        if (!manager->env.replicated)
            former_dirs_save(manager);
        keep_ours(&load, resolver);
        for (unsigned i = 0; i < manager->dir_count; i++) {
            if (manager->dirs[i].clean || log_dir_is_offline(manager->dirs[i].dir))
                continue;
            run_all(&load, measure_step, NULL);
            break;
        }
        run_all(&load, open_step, resolver);
    }
    /* Lower the checkpoint now: by the next start, other records may have taken those offsets. */
    if (manager->env.replicated && atomic_exchange(&manager->high_watermarks_fell, false))
        status = log_manager_write_checkpoints(manager, CHECKPOINT_HIGH_WATERMARK);
    if (status == PST_OK && atomic_exchange(&manager->recovery_points_fell, false))
        log_manager_rewrite_checkpoints(manager);
    for (unsigned i = 0; i < load.count; i++) {
        if (load.jobs[i]->status != PST_OK)
            report_load_failure(manager, resolver, load.jobs[i]);
        load_job_free(load.jobs[i]);
    }
    if (status == PST_OK) /* now that the strays have their names */
        log_manager_sweep_set_aside(manager, true);
    for (unsigned i = 0; i < manager->dir_count; i++) {
        keep_unopened_entries(manager, i, &manager->dirs[i].recovery_points);
        keep_unopened_entries(manager, i, &manager->dirs[i].high_watermarks);
        keep_unopened_entries(manager, i, &manager->dirs[i].start_offsets);
    }
    free(load.jobs);
    return status;
}

/* ---- single logs, later ---- */

/* Collects the finished jobs of one log_manager_open call. */
struct open_waiter {
    pthread_mutex_t mutex;
    pthread_cond_t finished;
    struct load_job *done;
};

static void opening_init(struct open_waiter *opening)
{
    pthread_mutex_init(&opening->mutex, NULL);
    pthread_cond_init(&opening->finished, NULL);
    opening->done = NULL;
}

static void opening_destroy(struct open_waiter *opening)
{
    pthread_cond_destroy(&opening->finished);
    pthread_mutex_destroy(&opening->mutex);
}

static struct load_job *wait_for_one(struct open_waiter *opening)
{
    struct load_job *job;

    pthread_mutex_lock(&opening->mutex);
    while (opening->done == NULL)
        pthread_cond_wait(&opening->finished, &opening->mutex);
    job = opening->done;
    opening->done = job->next;
    pthread_mutex_unlock(&opening->mutex);
    return job;
}

static void run_open(struct worker_job *job)
{
    struct load_job *load_job = CONTAINER_OF(job, struct load_job, job);
    struct open_waiter *opening = load_job->opening;

    open_one(load_job, NULL);
    pthread_mutex_lock(&opening->mutex);
    load_job->next = opening->done;
    opening->done = load_job;
    pthread_cond_signal(&opening->finished);
    pthread_mutex_unlock(&opening->mutex);
}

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

/* A topic's folder is created only after an earlier topic of that name has left the disk and its checkpoints.
 * So if the start has found such a topic, the new one never had a folder there. */
static void check_earlier_topic(struct log_manager *manager, struct load_job *job)
{
    struct checkpointed_name listed = find_in_checkpoints(job);
    char name[LOG_NAME_BYTES_MAX];
    bool was_marked = manager->late_deletions != NULL &&
                      hashmap_get(manager->late_deletions,
                                  log_name(job->identity.topic, job->identity.partition, name)) != NULL;
    bool is_listed =
        listed.has_other_topic && !listed.has_this_topic && !is_absent_dir(manager, &job->known.directory);

    job->follows_deletion = job->wanted->has_existed && (was_marked || is_listed);
    job->has_existed = job->wanted->has_existed && !was_marked;
    if ((!job->has_existed || job->follows_deletion) && listed.highest_offset > 0)
        for (unsigned i = 0; i < manager->dir_count; i++)
            manager->dirs[i].departures++; /* a log of that name may have been deleted before this start */
}

/* Returns NULL on failure, with the reason in wanted->status. */
static struct load_job *plan_open(struct log_manager *manager, struct str topic, const struct uuid *topic_id,
                                  const struct log_config *config, struct log_wanted *wanted)
{
    unsigned dir = choose_dir(manager, topic, wanted);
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
    job = calloc(1, sizeof *job);
    if (job == NULL)
        return NULL;
    *job = (struct load_job){.job.run = run_open,
                             .manager = manager,
                             .wanted = wanted,
                             .dir = dir,
                             .identity = {.topic = topic, .partition = wanted->partition},
                             .known = {.topic_id = *topic_id,
                                       .directory = wanted->directory,
                                       .leader_epoch = wanted->leader_epoch,
                                       .is_only_replica = wanted->is_only_replica,
                                       .config = *config}};
    check_earlier_topic(manager, job);
    count_pending_log(manager, dir, 1);
    wanted->status = PST_AGAIN;
    return job;
}

/* Makes the names of the new partitions durable, with one sync per log directory. */
static void sync_parents(struct log_manager *manager, const struct load_job *opened)
{
    for (unsigned i = 0; i < manager->dir_count; i++) {
        const struct load_job *job = opened;

        while (job != NULL && (job->dir != i || job->status != PST_OK))
            job = job->next;
        if (job != NULL && file_sync_dir(manager->env.files, log_dir_path(manager->dirs[i].dir)) != PST_OK)
            log_dir_fail(manager->dirs[i].dir, "syncing the directory of a new partition failed");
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

/* Creates the directories of the planned logs that go to `dir` in one batch, if that pays. */
static void create_directories(struct log_manager *manager, unsigned dir, struct load_job *planned)
{
    const char *root = log_dir_path(manager->dirs[dir].dir);
    struct partition_dir *dirs;
    unsigned count = 0;
    unsigned named = 0;

    for (const struct load_job *job = planned; job != NULL; job = job->next)
        count += job->dir == dir;
    if (count == 0 || manager->settings.sync_all == NULL || uuid_is_zero(&planned->known.topic_id) ||
        !partition_dirs_worth_batching(count) || (dirs = calloc(count, sizeof *dirs)) == NULL)
        return;
    for (const struct load_job *job = planned; job != NULL; job = job->next) {
        char name[LOG_NAME_BYTES_MAX];
        struct str key = log_name(job->identity.topic, job->identity.partition, name);

        if (job->dir == dir && asprintf(&dirs[named].path, "%s/%.*s", root, STR_FORMAT(key)) >= 0)
            named++;
    }
    if (named == count) {
        unsigned i = 0;

        partition_dirs_create(manager->env.files, manager->settings.sync_all, root, &planned->known.topic_id,
                              dirs, count);
        for (struct load_job *job = planned; job != NULL; job = job->next)
            if (job->dir == dir)
                job->is_new = dirs[i++].created;
    }
    for (unsigned i = 0; i < named; i++)
        free(dirs[i].path);
    free(dirs);
}

/* Does all the work on the disk, for jobs of one directory. Returns the jobs, in another order. */
static struct load_job *open_planned(struct log_manager *manager, struct load_job *planned)
{
    bool is_alone = planned->next == NULL;
    struct load_job *opened = NULL;
    unsigned under_way = 0;
    struct open_waiter opening;

    opening_init(&opening);
    log_manager_forget_topic_in(manager, planned->dir, planned->identity.topic);
    create_directories(manager, planned->dir, planned);
    while (planned != NULL || under_way > 0) {
        struct load_job *job;

        if (planned == NULL || under_way == OPENING_MAX) {
            job = wait_for_one(&opening);
            under_way--;
            job->next = opened;
            opened = job;
            continue;
        }
        job = planned;
        planned = job->next;
        job->opening = &opening;
        under_way++;
        if (is_alone)
            run_open(&job->job); /* rather than queue behind the workers' other jobs */
        else
            workers_submit(manager->env.workers, &job->job);
    }
    opening_destroy(&opening);
    sync_parents(manager, opened);
    return opened;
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
    char topic[LOG_NAME_BYTES_MAX]; /* the jobs point to it */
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
    struct str topic = planned->identity.topic;
    struct load_job *opened;

    if (creation == NULL)
        return open_planned(manager, planned);
    *creation = (struct dir_creation){.job = {.run = run_dir_creation, .may_use_spare = true},
                                      .manager = manager,
                                      .dir = planned->dir,
                                      .jobs = planned};
    snprintf(creation->topic, sizeof creation->topic, "%.*s", STR_FORMAT(topic));
    for (struct load_job *job = planned; job != NULL; job = job->next)
        job->identity.topic = str_of(creation->topic);
    completion_init(&creation->finished);
    workers_submit(manager->env.syncers, &creation->job);
    /* The caller must not poll, because the disk watch takes a thread that runs for one that does not hang.
     */
    while (!completion_wait_for(&creation->finished, 0)) {
        if (should_leave_dir(manager, dir) && abandon_creation(creation))
            return NULL;
        sem_wait(&manager->creation_news);
    }
    opened = creation->jobs;
    for (struct load_job *job = opened; job != NULL; job = job->next)
        job->identity.topic = topic;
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

void log_manager_open(struct log_manager *manager, struct str topic, const struct uuid *topic_id,
                      const struct log_config *config, struct log_wanted *wanted, unsigned count)
{
    log_manager_begin(manager);
    log_manager_forget_topic(manager, topic);
    for (unsigned i = 0; i < count; i++)
        wanted[i].status = PST_AGAIN;
    for (bool is_done = false; !is_done;) {
        struct load_job *planned = NULL;
        struct load_job **last = &planned;

        for (unsigned i = 0; i < count; i++) {
            *last = wanted[i].status == PST_AGAIN ? plan_open(manager, topic, topic_id, config, &wanted[i])
                                                  : NULL;
            if (*last != NULL)
                last = &(*last)->next;
        }
        for (is_done = true; planned != NULL;)
            is_done &= open_in_dir(manager, take_jobs_of_one_dir(&planned));
    }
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
