#include "broker/services/admin/rest/api_share_delivery.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/share/backlog.h"
#include "broker/core/share/share_config.h"
#include "broker/core/share/share_stats.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "protocol/error_codes.h"

static void put_share_setting(struct buf *to, const char *name, const struct metadata_image *image,
                              enum extra_config which, struct str group)
{
    struct str value = extra_config_text(image, which, group);

    json_put_text(to, name, value.length == 0 ? str_null() : value);
}

static void put_share_rules(struct http_call *call, const struct metadata_image *image, struct str group)
{
    struct share_config config = share_config_get(group, image, call->options);
    struct str backoff = share_config_backoff(&config, image, group);
    struct buf *to = &call->response_body;

    if (!api_may(call, ACL_DESCRIBE_CONFIGS, ACL_GROUP, group)) {
        json_put_null(to, "rules");
        return;
    }
    json_open(to, "rules", '{');
    json_put_number(to, "lock_ms", config.lock_duration_ms);
    json_put_known(to, "delivery_limit", config.retries_for_ever ? -1 : config.delivery_count_limit);
    json_put_text(to, "backoff_ms", backoff.length == 0 ? str_null() : backoff);
    put_share_setting(to, "filter", image, EXTRA_GROUP_SHARE_FILTER, group);
    put_share_setting(to, "order", image, EXTRA_GROUP_SHARE_ORDER, group);
    put_share_setting(to, "dead_letter_topic", image, EXTRA_GROUP_DEAD_LETTERS_TOPIC, group);
    json_close(to, '}');
}

static void put_delivered_partition(struct buf *to, const struct share_partition_stats *partition)
{
    enum kafka_error error = partition->dead_letter_error;

    json_open(to, NULL, '{');
    json_put_text(to, "topic", partition->topic);
    json_put_number(to, "partition", partition->partition);
    json_put_number(to, "start_offset", partition->start_offset);
    json_put_number(to, "acquired", partition->acquired);
    json_put_number(to, "in_backoff", partition->delayed);
    json_put_number(to, "dead_letters_waiting", partition->archiving);
    json_put_text(to, "dead_letter_error",
                  error == KAFKA_NONE ? str_null() : str_of(kafka_error_name(error)));
    json_put_number(to, "blocked_ms", partition->blocked_ms);
    json_close(to, '}');
}

struct awaited_backlogs {
    struct backlog_call call;
    struct completion done;
};

static void signal_backlogs(struct backlog_call *call)
{
    completion_signal(&CONTAINER_OF(call, struct awaited_backlogs, call)->done);
}

static void put_waiting_partition(struct buf *to, const struct share_backlog *backlog)
{
    struct log_offsets offsets;
    bool is_known = backlog->error == KAFKA_NONE && partition_offsets(backlog->source, &offsets);

    json_open(to, NULL, '{');
    json_put_number(to, "partition", backlog->source->index);
    json_put_known(to, "undelivered_from", is_known ? max_i64(backlog->unseen, offsets.start) : -1);
    json_open(to, "offsets", '[');
    for (unsigned i = 0; is_known && i < backlog->waiting_count; i++)
        json_put_number(to, NULL, backlog->waiting_offsets[i]);
    json_close(to, ']');
    json_close(to, '}');
}

/* A queue without a worker has no state in memory, so this waits until the state is loaded. Returns false if
 * out of memory. */
static bool put_waiting_jobs(struct http_call *call, const struct metadata_image *image, struct str queue)
{
    const struct api_env *env = call->admin->api;
    const struct metadata_topic *topic = metadata_topic_find(image, queue);
    struct awaited_backlogs awaited = {.call.done = signal_backlogs};
    struct backlog_call *backlogs = &awaited.call;

    if (topic == NULL || !str_equal(queue_of_topic(image, queue), queue) ||
        !api_may(call, ACL_DESCRIBE, ACL_TOPIC, queue))
        return true;
    backlogs->items = arena_array(call->arena, (size_t)topic->partition_count, sizeof *backlogs->items);
    if (backlogs->items == NULL)
        return false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *source;

        if (partition_table_find(env->partition_table, queue, i, &source) != PST_OK)
            continue;
        if (partition_check_leader(source, -1) == KAFKA_NONE)
            backlogs->items[backlogs->count++] = (struct share_backlog){.group = queue, .source = source};
        else
            partition_unref(source);
    }
    completion_init(&awaited.done);
    share_backlog_submit(env->shares, backlogs);
    completion_wait(&awaited.done);
    json_open(&call->response_body, "waiting", '[');
    for (size_t i = 0; i < backlogs->count; i++) {
        put_waiting_partition(&call->response_body, &backlogs->items[i]);
        partition_unref(backlogs->items[i].source);
    }
    json_close(&call->response_body, ']');
    return true;
}

void handle_get_share_delivery(struct http_call *call)
{
    struct str group = call->values[0];
    const struct metadata_image *image =
        api_require(call, ACL_DESCRIBE, ACL_GROUP, group) ? api_image(call) : NULL;
    struct buf *to = &call->response_body;
    struct share_stats stats;

    if (image == NULL)
        return;
    if (!share_stats_get(call->admin->api->shares, call->arena, &stats)) {
        http_problem(call, 503, NULL, NULL, "the broker is stopping, or is short of memory; try again");
        return;
    }
    json_open(to, NULL, '{');
    put_share_rules(call, image, group);
    json_open(to, "partitions", '[');
    for (uint32_t i = 0; i < stats.partition_count; i++) {
        const struct share_partition_stats *partition = &stats.partitions[i];

        if (str_equal(partition->group_id, group) && api_may(call, ACL_DESCRIBE, ACL_TOPIC, partition->topic))
            put_delivered_partition(to, partition);
    }
    json_close(to, ']');
    if (!put_waiting_jobs(call, image, group)) {
        api_no_memory(call);
        return;
    }
    json_close(to, '}');
    api_respond(call);
}
