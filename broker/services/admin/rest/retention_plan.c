#include "broker/services/admin/rest/retention_plan.h"

#include "broker/core/api/admin/limit_preview.h"
#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/topic_facts.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"
#include "common/text/disk_limit.h"
#include "common/text/units.h"

#include <stdio.h>
#include <stdlib.h>

#define LIMIT_WARNING_BYTES (1u << 20)
#define LIMIT_TOPICS_SHOWN  10

static bool names_setting(struct str name, const char *setting)
{
    return str_equal_text(name, setting) ||
           str_equal_text(name, config_row_find(METADATA_RESOURCE_TOPIC, str_of(setting))->option);
}

void retention_plan_note(struct retention_plan *plan, struct str name, struct str value)
{
    if (names_setting(name, "retention.ms"))
        plan->retention_ms = value;
    else if (names_setting(name, "retention.bytes"))
        plan->retention_bytes = value;
    else if (names_setting(name, "cleanup.policy"))
        plan->cleanup_policy = value;
    else if (str_equal_text(name, "remote.storage.enable"))
        plan->remote_storage_enable = value;
    else if (str_equal_text(name, DISK_LIMIT_KEY))
        plan->disk_limit = value;
    else
        return;
    plan->changes = true;
}

/* A negative limit is none. */
static bool is_limit_lower(int64_t wanted, int64_t current)
{
    return wanted >= 0 && (current < 0 || wanted < current);
}

static bool keeps_less(const struct log_config *wanted, const struct log_config *current)
{
    if (current->is_tiered && !wanted->is_tiered)
        return true;
    return wanted->delete_expired &&
           (!current->delete_expired ||
            is_limit_lower(wanted->retention_ms, current->counts_from_arrival && !wanted->counts_from_arrival
                                                     ? -1
                                                     : current->retention_ms) ||
            is_limit_lower(wanted->retention_bytes, current->retention_bytes));
}

static void add_expired(void *arg, struct partition *partition, const struct log_summary *log)
{
    struct retention_plan *plan = arg;
    struct log_config current;
    struct log_config config;

    if (log->is_offline || !partition_log_config(partition, &current))
        return;
    config = current;
    config.cleanup_paused = false; /* the plan shows what goes once retention runs */
                                   /* a value that is not a number is rejected later */
    if (str_parse_i64(plan->retention_ms, &config.retention_ms))
        config.counts_from_arrival = false;
    (void)str_parse_i64(plan->retention_bytes, &config.retention_bytes);
    if (!str_is_null(plan->cleanup_policy))
        config.delete_expired = str_list_has(plan->cleanup_policy, STR_LITERAL("delete"));
    plan->bytes += partition_expired_bytes(partition, &config);
    if (!str_is_null(plan->remote_storage_enable))
        config.is_tiered = str_equal_text(plan->remote_storage_enable, "true");
    plan->reaches_bucket |= log->offsets.start < log->offsets.local_start && keeps_less(&config, &current);
}

static void measure_expired(struct partition_table *partition_table, const struct metadata_topic *topic,
                            struct retention_plan *plan)
{
    if (topic != NULL)
        topic_each_log(partition_table, topic, add_expired, plan);
}

static struct str unless_own(const struct metadata_configs *own, const char *setting, struct str value)
{
    return str_is_null(metadata_config_get(own, str_of(setting))) ? value : str_null();
}

static void measure_all_expired(struct partition_table *partition_table, const struct metadata_image *image,
                                struct retention_plan *plan)
{
    size_t count = 0;
    const struct metadata_topic **topics = metadata_topics_sorted(image, &count);

    for (size_t i = 0; topics != NULL && i < count; i++) {
        const struct metadata_configs *own =
            metadata_configs_find(image, METADATA_RESOURCE_TOPIC, metadata_topic_name(topics[i]));
        struct retention_plan inherited = {
            .retention_ms = unless_own(own, "retention.ms", plan->retention_ms),
            .retention_bytes = unless_own(own, "retention.bytes", plan->retention_bytes),
            .cleanup_policy = unless_own(own, "cleanup.policy", plan->cleanup_policy)};

        measure_expired(partition_table, topics[i], &inherited);
        plan->bytes += inherited.bytes;
        plan->reaches_bucket |= inherited.reaches_bucket;
    }
    free(topics);
}

static void describe_limit_preview(const struct log_dir *dir,
                                   const struct describe_log_dirs_response_result *preview, struct buf *to)
{
    int32_t count = preview->planned_deletions_count;
    char size[UNITS_TEXT_BYTES];

    buf_printf(to, "%sa limit of %s for %s deletes %s", to->length > 0 ? "; " : "",
               units_format_size(preview->planned_limit_bytes, size), log_dir_path(dir),
               count > 0 ? "at once" : "nothing now");
    for (int32_t i = 0; i < count && i < LIMIT_TOPICS_SHOWN; i++) {
        const struct describe_log_dirs_response_deletion *deletion = &preview->planned_deletions[i];

        buf_printf(to, "%s %s of %.*s%s", i > 0 ? "," : ":", units_format_size(deletion->size_bytes, size),
                   STR_FORMAT(deletion->topic),
                   deletion->is_tiered           ? " (kept in the bucket)"
                   : deletion->loses_remote_part ? " (and its older records that are only in the bucket)"
                                                 : "");
    }
    if (count > LIMIT_TOPICS_SHOWN)
        buf_append_text(to, ", and records of further topics");
    if (preview->planned_obstacle.length > 0)
        buf_printf(to, "; %.*s", STR_FORMAT(preview->planned_obstacle));
}

static void measure_disk_limit(struct http_call *call, struct retention_plan *plan)
{
    struct log_manager *logs = call->admin->api->logs;
    bool fits = true;
    struct buf text;

    buf_init(&text, LIMIT_WARNING_BYTES);
    for (unsigned i = 0; fits && i < log_manager_dir_count(logs); i++) {
        struct describe_log_dirs_response_result preview = {0};
        struct log_dir *dir = log_manager_dir(logs, i);

        fits = limit_preview_fill(logs, i, plan->disk_limit, call->arena, &preview);
        if (fits && preview.planned_limit_bytes > 0 &&
            disk_limit_needs_plan(log_dir_limit(dir)->bytes, preview.planned_limit_bytes,
                                  preview.planned_deletions_count > 0))
            describe_limit_preview(dir, &preview, &text);
    }
    if (text.length > 0)
        plan->limit_warning = str_of(arena_str_dup(call->arena, buf_view(&text)));
    if (!fits || text.status != PST_OK || plan->limit_warning.length != text.length)
        plan->limit_warning = STR_LITERAL("may delete records that could not be counted");
    buf_free(&text);
}

void retention_plan_measure(struct http_call *call, struct str topic, struct retention_plan *plan)
{
    struct partition_table *partition_table = call->admin->api->partition_table;
    const struct metadata_image *image = metadata_acquire(call->admin->api->metadata);

    if (str_is_null(topic))
        measure_all_expired(partition_table, image, plan);
    else
        measure_expired(partition_table, metadata_topic_find(image, topic), plan);
    metadata_release(image);
    measure_disk_limit(call, plan);
}

void retention_plan_warn(const struct retention_plan *plan, struct buf *to)
{
    static const char *const units[] = {"bytes", "KB", "MB", "GB", "TB"};
    double amount = (double)plan->bytes;
    char text[64];
    unsigned unit = 0;

    if (plan->reaches_bucket)
        json_put_text(to, NULL, STR_LITERAL("may delete records that are only in the object store"));
    if (plan->limit_warning.length > 0)
        json_put_text(to, NULL, plan->limit_warning);
    if (plan->bytes == 0)
        return;
    while (amount >= 1000 && unit + 1 < sizeof units / sizeof units[0]) {
        amount /= 1000;
        unit++;
    }
    snprintf(text, sizeof text, "deletes about %.3g %s at once", amount, units[unit]);
    json_put_text(to, NULL, str_of(text));
}
