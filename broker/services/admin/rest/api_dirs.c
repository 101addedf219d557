/* /api/v1/dirs: the log directories with their topics, and the object store. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/limit_watch.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/core/service/store_health.h"
#include "broker/services/admin/rest/api_overview.h"
#include "broker/services/admin/stats/topic_facts.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"

#define TOPICS_SHOWN 20

struct dir_contents {
    struct http_call *call;
    const struct log_dir *dir;
    struct api_list topics;
    int64_t topic_bytes; /* size of the current topic in this directory */
    int64_t bytes;
    bool failed;
};

static void add_log_there(void *arg, struct partition *partition, const struct log_summary *log)
{
    struct dir_contents *contents = arg;

    (void)partition;
    if (log->dir == contents->dir)
        contents->topic_bytes += log->size_bytes;
}

static bool add_topic_there(void *arg, const struct metadata_topic *topic)
{
    struct dir_contents *contents = arg;

    contents->topic_bytes = 0;
    topic_each_log(contents->call->admin->api->partition_table, topic, add_log_there, contents);
    contents->bytes += contents->topic_bytes;
    if (contents->topic_bytes > 0 &&
        api_may(contents->call, ACL_DESCRIBE, ACL_TOPIC, metadata_topic_name(topic)))
        contents->failed = !api_list_add(contents->call, &contents->topics, contents->topic_bytes,
                                         metadata_topic_name(topic), topic);
    return !contents->failed;
}

static void put_dir_limit(struct buf *to, const struct log_dir_limit *limit)
{
    int64_t bytes = limit->bytes, from_ms = limit->history_from_ms;

    json_put_known(to, "limit_bytes", bytes > 0 ? bytes : -1);
    json_put_known(to, "history_from_ms", bytes > 0 && from_ms > 0 ? from_ms : -1);
}

static bool put_dir(struct http_call *call, const struct metadata_image *image, unsigned index)
{
    struct log_manager *logs = call->admin->api->logs;
    struct log_dir *dir = log_manager_dir(logs, index);
    char problem[LIMIT_TEXT_BYTES];
    struct dir_contents contents = {.call = call, .dir = dir, .topics = {.limit = TOPICS_SHOWN}};
    struct buf *to = &call->response_body;
    struct histogram syncs;
    int64_t total_bytes = -1;
    int64_t free_bytes = -1;

    metadata_topic_each(image, add_topic_there, &contents);
    if (contents.failed)
        return false;
    if (log_dir_is_offline(dir) || log_dir_space(dir, &total_bytes, &free_bytes) != PST_OK)
        total_bytes = free_bytes = -1;
    log_dir_syncs(dir, &syncs);
    json_open(to, NULL, '{');
    json_put_text(to, "path", str_of(log_dir_path(dir)));
    json_put_bool(to, "online", !log_dir_is_offline(dir));
    json_put_bool(to, "cordoned", log_dir_is_cordoned(dir));
    json_put_text(to, "reason", str_of(log_dir_reason(dir)));
    json_put_known(to, "total_bytes", total_bytes);
    json_put_known(to, "free_bytes", free_bytes);
    json_put_number(to, "used_bytes", contents.bytes);
    put_dir_limit(to, log_dir_limit(dir));
    json_put_text(to, "limit_problem",
                  str_of(log_manager_limit_is_exceeded(logs, index, problem) ? problem : NULL));
    json_put_number(to, "topic_count", (int64_t)contents.topics.count);
    if (syncs.count == 0)
        json_put_null(to, "flush_p99_s");
    else
        json_put_real(to, "flush_p99_s", (double)histogram_percentile(&syncs, 99) / 1e6);
    json_open(to, "topics", '[');
    api_list_select_page(&contents.topics);
    for (size_t i = 0; i < contents.topics.page_count; i++) {
        json_open(to, NULL, '{');
        json_put_text(to, "name", contents.topics.page[i].name);
        json_put_number(to, "bytes", contents.topics.page[i].rank);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
    return true;
}

static void put_store_problem(struct buf *to, const struct store_check *failed)
{
    char text[HEALTH_TEXT_BYTES];

    health_check_describe(failed->check, 1, text);
    json_open(to, NULL, '{');
    json_put_text(to, "check", str_of(health_check_name(failed->check)));
    json_put_text(to, "text", str_of(text));
    json_put_text(to, "detail", str_of(failed->detail));
    json_close(to, '}');
}

static void put_store_health(struct http_call *call)
{
    const struct api_env *api = call->admin->api;
    struct buf *to = &call->response_body;
    struct store_health store;

    store_health_read(api, &store);
    if (!store.is_used) {
        json_put_null(to, "store");
        return;
    }
    json_open(to, "store", '{');
    json_put_text(to, "url",
                  api_may_cluster(call, ACL_DESCRIBE_CONFIGS) ? str_of(api->options->tier_url) : str_null());
    json_put_known(to, "remote_bytes", store.sizes.remote_bytes);
    json_put_number(to, "backlog_bytes", store.sizes.backlog_bytes);
    json_put_number(to, "backlog_ms", store.backlog_ms);
    json_put_number(to, "cache_bytes", store.cache_bytes);
    json_put_bool(to, "backup", store.has_backup);
    json_put_known(to, "backup_age_ms", store.has_backup ? store.backup_age_ms : -1);
    json_open(to, "problems", '[');
    for (unsigned i = 0; i < STORE_CHECK_COUNT; i++) {
        if (store.checks[i].fails)
            put_store_problem(to, &store.checks[i]);
    }
    json_close(to, ']');
    json_close(to, '}');
}

void handle_get_dirs(struct http_call *call)
{
    struct log_manager *logs = call->admin->api->logs;
    const struct metadata_image *image;

    if (!api_require_cluster(call, ACL_DESCRIBE))
        return;
    image = api_image(call);
    if (image == NULL)
        return;
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, "dirs", '[');
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        if (!put_dir(call, image, i)) {
            api_no_memory(call);
            return;
        }
    }
    json_close(&call->response_body, ']');
    put_store_health(call);
    json_close(&call->response_body, '}');
    api_respond(call);
}
