#include "broker/services/backup/backup_service.h"

#include "broker/core/coordinator/deletion_records.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/options/options.h"
#include "broker/core/service/store_health.h"
#include "broker/services/backup/backup.h"
#include "broker/services/tier/metrics_store.h"
#include "broker/services/tier/tier.h"
#include "broker/services/tier/tier_service.h"
#include "common/text/prometheus.h"
#include "protocol/access/topic_name.h"

#include <inttypes.h>

#define WRITER_LENGTH_MAX 180
#define WRITER_ALPHABET   "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:"

static struct backup *backup_of(const struct api_env *api)
{
    return service_state(api, "backup");
}

static enum pst_status check_backup_options(const struct broker_options *options, struct buf *reason)
{
    size_t length = strlen(options->tier_writer);

    if (length > WRITER_LENGTH_MAX || strspn(options->tier_writer, WRITER_ALPHABET) < length)
        return options_refuse(options, "penstock.tier.writer", reason,
                              "use at most %d letters, digits and characters of ._-/:", WRITER_LENGTH_MAX);
    if (!options->tier_backup || options->tier_url[0] != '\0')
        return PST_OK;
    return options_refuse(options, "penstock.tier.backup", reason,
                          "a backup needs a store; set penstock.tier.url");
}

/* The coordinators start before the backup, and the core frees the records after their end. */
static enum pst_status open_backup_service(const struct service_host *host, void **state)
{
    struct api_env *api = host->api;

    (void)state;
    if (host->metadata_dir == NULL)
        return PST_OK;
    if (api->options->tier_backup) {
        api->deletions = deletion_records_new(host->log_env->files, host->metadata_dir, api->workers);
        return api->deletions != NULL ? PST_OK : PST_NOMEM;
    }
    if (text_file_find(host->metadata_dir, DELETION_RECORDS_FILE) == PST_OK) /* the next start tries again */
        (void)!text_file_remove(host->log_env->files, host->metadata_dir, DELETION_RECORDS_FILE);
    return PST_OK;
}

static enum pst_status start_backup_service(const struct service_host *host, void **state)
{
    const struct api_env *api = host->api;
    const struct backup_settings settings = {.options = api->options,
                                             .clock = api->clock,
                                             .tier = tier_of(api),
                                             .partition_table = api->partition_table,
                                             .logs = api->logs,
                                             .log_env = host->log_env,
                                             .metadata = api->metadata,
                                             .deletions = api->deletions,
                                             .files = host->log_env->files,
                                             .dir = host->metadata_dir,
                                             .urgent_topic = SCHEMAS_TOPIC,
                                             .node_id = api->node_id,
                                             .has_authorizer = api->authorizer != NULL};
    struct backup *backup = NULL;
    enum pst_status status;

    if (settings.tier == NULL || !api->options->tier_backup || tier_is_rehearsal(settings.tier))
        trash_ignore_unsaved(log_manager_trash(api->logs));
    if (settings.tier == NULL)
        return PST_OK;
    status = backup_start(&settings, &backup);
    *state = backup;
    return status;
}

static void hand_over_backup(void *state)
{
    backup_begin_handover(state);
}

static void flush_backup_service(void *state)
{
    backup_finish(state);
}

static bool has_unfinished_backup(void *state)
{
    return backup_is_incomplete(state);
}

static void close_backup_service(void *state)
{
    backup_stop(state);
}

static void free_backup_service(void *state)
{
    backup_free(state);
}

static void check_backup_health(const struct api_env *api, struct store_health *health)
{
    int64_t limit_ms = 2 * (api->options->tier_backup_interval_ms + api->options->tier_request_timeout_ms);
    struct backup_status backup;

    if (backup_of(api) == NULL)
        return;
    backup_status(backup_of(api), &backup);
    if (backup.rival[0] != '\0')
        store_health_fail(health, CHECK_BUCKET_TAKEN, "%s", backup.rival);
    if (backup.kept[0] != '\0')
        store_health_fail(health, CHECK_STRAY_OBJECTS, "%s", backup.kept);
    if (backup.unreadable[0] != '\0')
        store_health_fail(health, CHECK_STORE_FAILING, "%s", backup.unreadable);
    if (!backup.is_on && api->options->tier_backup)
        store_health_fail(
            health, CHECK_BACKUP_BEHIND,
            "this broker is a rehearsal, so it only reads the bucket and backs up nothing; to keep "
            "its data, restore without --rehearse");
    if (!backup.is_on)
        return;
    health->has_backup = true;
    health->backup_age_ms = backup.age_ms;
    health->backup_whole_ms = backup.whole_ms;
    health->backup_round_ms = backup.round_ms;
    health->backup_bytes = backup.round_bytes;
    if (backup.error[0] != '\0' && (backup.age_ms < 0 || backup.age_ms > limit_ms))
        store_health_fail(health, CHECK_BACKUP_BEHIND, "the backup fails: %s", backup.error);
    else if (backup.age_ms > limit_ms)
        store_health_fail(health, CHECK_BACKUP_BEHIND, "the backup is %" PRId64 " s behind",
                          backup.age_ms / 1000);
    else if (backup.unknown_ms > limit_ms)
        store_health_fail(health, CHECK_BACKUP_BEHIND,
                          "the backup has not been complete for at least %" PRId64 " s",
                          backup.unknown_ms / 1000);
}

static void write_backup_metrics(const struct api_env *api, struct buf *to)
{
    struct backup_status status = {.age_ms = -1};

    if (backup_of(api) != NULL)
        backup_status(backup_of(api), &status);
    metrics_write_store_age(to, "penstock_backup_age_seconds", status.is_on ? status.age_ms : -1,
                            "Age of the oldest record that is not in the bucket; 0 if there is none.");
    metric_family(to, "penstock_backup_bytes", "gauge",
                  "Size of this broker's partitions in its newest backup.");
    if (status.is_on && status.round_ms > 0) {
        metric_name(to, "penstock_backup_bytes");
        metric_value(to, status.round_bytes);
    }
}

const struct service backup_service = {
    .check = check_backup_options,
    .start[SERVICE_OPEN] = open_backup_service,
    .start[SERVICE_START] = start_backup_service,
    .stop[SERVICE_LEAVE] = hand_over_backup,
    .stop[SERVICE_FLUSH] = flush_backup_service,
    .stop[SERVICE_CLOSE] = close_backup_service,
    .stop[SERVICE_FREE] = free_backup_service,
    .has_unfinished_work = has_unfinished_backup,
    .store_health = check_backup_health,
    .metrics = write_backup_metrics,
};
