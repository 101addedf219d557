#include "broker/admin/rest/retention_plan.h"

#include "broker/admin/stats/topic_facts.h"
#include "broker/http/context.h"
#include "broker/metadata/configs/config_rows.h"
#include "broker/metadata/metadata.h"
#include "broker/request/env.h"
#include "common/text/json_writer.h"

#include <stdio.h>
#include <stdlib.h>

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
    else
        return;
    plan->changes = true;
}

struct planned_deletion {
    const struct retention_plan *plan;
    int64_t bytes;
};

static void add_expired(void *arg, struct partition *partition, const struct log_summary *log)
{
    struct planned_deletion *deletion = arg;
    const struct retention_plan *plan = deletion->plan;
    struct log_config config;

    if (log->is_offline || !partition_log_config(partition, &config))
        return;
    config.cleanup_paused = false; /* the plan shows what goes once retention runs */
                                   /* a value that is not a number is rejected later */
    (void)str_parse_i64(plan->retention_ms, &config.retention_ms);
    (void)str_parse_i64(plan->retention_bytes, &config.retention_bytes);
    if (!str_is_null(plan->cleanup_policy))
        config.delete_expired = str_list_has(plan->cleanup_policy, STR_LITERAL("delete"));
    deletion->bytes += partition_expired_bytes(partition, &config);
}

static int64_t expired_bytes(struct registry *registry, const struct metadata_topic *topic,
                             const struct retention_plan *plan)
{
    struct planned_deletion deletion = {.plan = plan};

    if (topic != NULL)
        topic_each_log(registry, topic, add_expired, &deletion);
    return deletion.bytes;
}

static struct str unless_own(const struct metadata_configs *own, const char *setting, struct str value)
{
    return str_is_null(metadata_config_get(own, str_of(setting))) ? value : str_null();
}

static int64_t expired_bytes_of_all(struct registry *registry, const struct metadata_image *image,
                                    const struct retention_plan *plan)
{
    size_t count = 0;
    const struct metadata_topic **topics = metadata_topics_sorted(image, &count);
    int64_t bytes = 0;

    for (size_t i = 0; topics != NULL && i < count; i++) {
        const struct metadata_configs *own =
            metadata_configs_find(image, METADATA_RESOURCE_TOPIC, metadata_topic_name(topics[i]));
        const struct retention_plan inherited = {
            .retention_ms = unless_own(own, "retention.ms", plan->retention_ms),
            .retention_bytes = unless_own(own, "retention.bytes", plan->retention_bytes),
            .cleanup_policy = unless_own(own, "cleanup.policy", plan->cleanup_policy)};

        bytes += expired_bytes(registry, topics[i], &inherited);
    }
    free(topics);
    return bytes;
}

int64_t retention_plan_bytes(struct http_call *call, struct str topic, const struct retention_plan *plan)
{
    struct registry *registry = call->admin->api->registry;
    const struct metadata_image *image = metadata_acquire(call->admin->api->metadata);
    int64_t bytes = str_is_null(topic) ? expired_bytes_of_all(registry, image, plan)
                                       : expired_bytes(registry, metadata_topic_find(image, topic), plan);

    metadata_release(image);
    return bytes;
}

void retention_plan_warn(const struct retention_plan *plan, struct buf *to)
{
    static const char *const units[] = {"bytes", "KB", "MB", "GB", "TB"};
    double amount = (double)plan->bytes;
    char text[64];
    unsigned unit = 0;

    if (plan->bytes == 0)
        return;
    while (amount >= 1000 && unit + 1 < sizeof units / sizeof units[0]) {
        amount /= 1000;
        unit++;
    }
    snprintf(text, sizeof text, "deletes about %.3g %s at once", amount, units[unit]);
    json_put_text(to, NULL, str_of(text));
}
