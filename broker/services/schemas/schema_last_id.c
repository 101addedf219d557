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

#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define LAST_ID_FILE  "penstock-last-schema-id"
#define LAST_ID_BYTES 16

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

static void write_last_id_file(const struct log_dir *dir, int32_t id)
{
    char path[PATH_MAX], text[LAST_ID_BYTES];
    enum pst_status status;

    snprintf(path, sizeof path, "%s/" LAST_ID_FILE, log_dir_path(dir));
    snprintf(text, sizeof text, "%d\n", id);
    status = file_replace(log_dir_files(dir), path, str_of(text));
    if (status != PST_OK)
        report_last_id_file(path, status);
}

static void write_last_id_files(struct worker_job *job)
{
    struct schema_last_id *last = CONTAINER_OF(job, struct schema_last_id, job);

    for (unsigned i = 0; i < log_manager_dir_count(last->api->logs); i++) {
        const struct log_dir *dir = log_manager_dir(last->api->logs, i);

        if (!log_dir_is_offline(dir) && !log_dir_is_stalled(dir))
            write_last_id_file(dir, last->id);
    }
}

static void start_last_id(struct schema_last_id *last)
{
    for (unsigned i = 0; i < log_manager_dir_count(last->api->logs); i++) {
        const struct log_dir *dir = log_manager_dir(last->api->logs, i);

        if (!log_dir_is_offline(dir))
            last->id = (int32_t)max_i64(last->id, read_last_id_file(dir));
    }
    last->job = (struct worker_job){.run = write_last_id_files, .ordering_key = (uintptr_t)last};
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
