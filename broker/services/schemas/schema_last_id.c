#include "broker/services/schemas/schema_last_id.h"

#include "broker/core/log/manager/log_manager.h"
#include "broker/services/schemas/schema_log.h"
#include "broker/services/schemas/schema_state.h"
#include "broker/services/tier/remote/keys.h"
#include "broker/services/tier/tier.h"
#include "broker/services/tier/tier_service.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "common/os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define LAST_ID_FILE  "penstock-last-schema-id"
#define LAST_ID_BYTES 16
#define SYNC_DELAY_US 1000000 /* a series of registrations shares one sync */

static void report_last_id_file(const char *path, enum pst_status status)
{
    LOG_WARN("registry.last_id", "file=%s reason=\"%s\"", path, pst_status_text(status));
}

/* Returns 0 without a usable file. */
static int32_t read_last_id_file(const struct log_dir *dir)
{
    char path[PATH_MAX];
    enum pst_status status;
    size_t length;
    int64_t id = 0;
    char *text;

    snprintf(path, sizeof path, "%s/" LAST_ID_FILE, log_dir_path(dir));
    status = file_read_all(path, LAST_ID_BYTES, &text, &length);
    if (status == PST_OK) {
        if (!str_parse_i64(str_of_bytes(text, strcspn(text, "\n")), &id) || id < 0 || id > INT32_MAX)
            status = PST_CORRUPT;
        free(text);
    }
    if (status != PST_OK && status != PST_NOT_FOUND)
        report_last_id_file(path, status);
    return status == PST_OK ? (int32_t)id : 0;
}

/* A power cut leaves the old number or the new one, because they lie in one sector. */
static enum pst_status overwrite_last_id(const struct file_ops *files, int fd, struct str text)
{
    enum pst_status status = file_write_all(files, fd, text.at, text.length, 0);
    struct stat info;

    if (status == PST_OK && fstat(fd, &info) == 0 && info.st_size > (off_t)text.length &&
        files->ftruncate(fd, (off_t)text.length) != 0)
        return pst_status_of_errno(errno);
    return status;
}

/* Without a text, it syncs the file. */
static void save_last_id_file(const struct log_dir *dir, struct str text)
{
    const struct file_ops *files = log_dir_files(dir);
    enum pst_status status = PST_OK;
    char path[PATH_MAX];
    int fd;

    snprintf(path, sizeof path, "%s/" LAST_ID_FILE, log_dir_path(dir));
    fd = files->open(path, O_WRONLY, 0);
    if (!str_is_null(text))
        status = fd < 0 ? file_replace(files, path, text) : overwrite_last_id(files, fd, text);
    else if (fd >= 0 && files->fdatasync(fd) != 0)
        status = pst_status_of_errno(errno);
    if (fd >= 0)
        files->close(fd);
    if (status != PST_OK)
        report_last_id_file(path, status);
}

static void save_last_id_files(const struct schema_last_id *last, struct str text)
{
    for (unsigned i = 0; i < log_manager_dir_count(last->api->logs); i++) {
        const struct log_dir *dir = log_manager_dir(last->api->logs, i);

        if (!log_dir_is_offline(dir) && !log_dir_is_stalled(dir))
            save_last_id_file(dir, text);
    }
}

static void sync_last_id_files(struct worker_job *job)
{
    save_last_id_files(CONTAINER_OF(job, struct schema_last_id, sync_job), str_null());
}

/* The topic has synced the id already, so no client needs to wait for the sync of these files. */
static void write_last_id_files(struct worker_job *job)
{
    struct schema_last_id *last = CONTAINER_OF(job, struct schema_last_id, job);
    char text[LAST_ID_BYTES];

    snprintf(text, sizeof text, "%d\n", (int)last->id);
    save_last_id_files(last, str_of(text));
    workers_submit_after(last->api->syncers, &last->sync_job, SYNC_DELAY_US);
}

static void start_last_id(struct schema_last_id *last)
{
    for (unsigned i = 0; i < log_manager_dir_count(last->api->logs); i++) {
        const struct log_dir *dir = log_manager_dir(last->api->logs, i);

        if (!log_dir_is_offline(dir))
            last->id = (int32_t)max_i64(last->id, read_last_id_file(dir));
    }
    last->job = (struct worker_job){.run = write_last_id_files, .ordering_key = (uintptr_t)last};
    last->sync_job =
        (struct worker_job){.run = sync_last_id_files, .ordering_key = (uintptr_t)&last->sync_job};
    last->was_read = true;
}

void schema_last_id_raise(struct schema_last_id *last, int32_t id)
{
    if (id <= last->id)
        return;
    last->id = id;
    workers_submit_unless_queued(last->api->syncers, &last->job);
}

/* Runs after the writes, because it has their ordering key. */
struct last_id_barrier {
    struct completion reached;
    struct worker_job job;
};

static void end_last_id_barrier(struct worker_job *job)
{
    completion_signal(&CONTAINER_OF(job, struct last_id_barrier, job)->reached);
}

static bool has_stalled_log_dir(const struct log_manager *logs)
{
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++)
        if (log_dir_is_stalled(log_manager_dir(logs, i)))
            return true;
    return false;
}

void schema_last_id_await_files(const struct schema_last_id *last)
{
    struct last_id_barrier *barrier;

    if (has_stalled_log_dir(last->api->logs)) /* an earlier write may hang there */
        return;
    barrier = malloc(sizeof *barrier);
    if (barrier == NULL)
        return;
    completion_init(&barrier->reached);
    barrier->job = (struct worker_job){.run = end_last_id_barrier, .ordering_key = (uintptr_t)last};
    workers_submit(last->api->syncers, &barrier->job);
    if (completion_wait_or_abandon(&barrier->reached, schema_stall_deadline_us(last->api), barrier))
        free(barrier);
}

/* A restore skips ids with a record in the topic, but the topic may have been newer than the backup. */
static int32_t count_ids_before_restore(const struct api_env *api)
{
    int64_t restores = tier_of(api) == NULL ? 0 : tier_generation(tier_of(api)) - TIER_FIRST_GENERATION;

    return schema_ids_to_skip(restores);
}

int32_t schema_last_id_check(struct schema_last_id *last, int32_t topic_last_id)
{
    if (!last->was_read)
        start_last_id(last);
    last->lost_id = topic_last_id < last->id ? last->id : 0;
    if (topic_last_id < last->id)
        LOG_ERROR("registry.lost",
                  "last_id=%d last_id_in_topic=%d effect=\"records with the ids in between cannot be "
                  "decoded\" help=\"import the lost schemas under their old ids\"",
                  last->id, topic_last_id);
    schema_last_id_raise(last, topic_last_id);
    return last->id > 0 ? last->id : count_ids_before_restore(last->api);
}
