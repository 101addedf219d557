#include "broker/services/admin/rest/api_groups.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/core/share/share_stats.h"
#include "broker/services/admin/rest/group_call.h"
#include "broker/services/admin/stats/group_lag.h"
#include "broker/services/admin/stats/lag_series.h"
#include "broker/services/admin/stats/series.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "protocol/access/redrive_group.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/groups/changes.h"
#include "protocol/ops/groups/lag.h"
#include "protocol/ops/queue/status.h"

#include "msg/list_groups.h"

#include <math.h>
#include <string.h>

static void put_age(struct buf *to, int64_t age_ms)
{
    json_put_real(to, "lag_s", age_ms < 0 ? NAN : (double)age_ms / 1000);
}

/* Only the leaders know it. For a group that is no queue, this broker counts the partitions that it leads. */
static bool waits_only_for_retries(struct group_call *groups, const struct group_state *group, bool is_queue)
{
    struct share_stats stats = {0};
    struct queue_status status;
    int64_t waiting = 0;

    if (is_queue) {
        queue_status_read(&groups->sender.base, &group->name, 1, &status);
        return status.ready == 0 && status.running == 0 && status.held == 0;
    }
    if (!share_stats_get(groups->sender.call->admin->api->shares, groups->client.arena, &stats))
        return false;
    for (uint32_t i = 0; i < stats.partition_count; i++)
        if (str_equal(stats.partitions[i].group_id, group->name))
            waiting += stats.partitions[i].delayed + stats.partitions[i].behind_keys;
    return waiting >= group->lags.total.records;
}

/* Writes the fields that a group has in the list too, except for its members. */
static void put_group_facts(struct group_call *groups, const struct group_state *group)
{
    struct http_call *call = groups->sender.call;
    const struct group_lag *lags = &group->lags;
    const struct metadata_image *image = metadata_acquire(call->admin->api->metadata);
    bool is_of_redrives = str_starts_with(group->name, REDRIVE_GROUP_PREFIX);
    struct str queue = is_of_redrives ? part_owner_name(PART_QUEUE_REDRIVES, group->name) : group->name;
    bool is_queue = queue_is_in_service(image, queue);
    struct buf *to = &call->response_body;
    struct group_age age = group_lag_age(lags);
    struct lag_series *history = series_lags(call->series);
    const struct lag_trend no_trend = {0};
    struct lag_trend recent = history == NULL ? no_trend : lag_series_trend(history, group->name);
    struct lag_evidence evidence = {
        .total = lags->total,
        .has_members = group->member_count > 0,
        .lacks_topics = str_equal_text(group->state, "NotReady"),
        .oldest_ms = age.is_complete ? age.oldest_ms : -1,
        .waiting_s = recent.still_s,
        .is_paused = is_queue && extra_config_number(image, EXTRA_GROUP_QUEUE_PAUSED, group->name) != 0};

    metadata_release(image);
    if (group_is_share(group) &&
        (strcmp(lag_verdict(&evidence), "stalled") == 0 || strcmp(lag_verdict(&evidence), "behind") == 0))
        evidence.is_retrying = waits_only_for_retries(groups, group, is_queue);
    json_put_text(to, "group", group->name);
    json_put_text(to, "protocol", group->type);
    json_put_text(to, "state", group->state);
    json_put_text(to, "queue", is_queue ? queue : str_null());
    json_put_text(to, "word", str_of(is_of_redrives ? "redrive progress" : lag_verdict(&evidence)));
    json_put_known(to, "lag_records", lags->total.records);
    json_put_number(to, "uncommitted_records", lags->total.uncommitted);
    json_put_number(to, "missed_records", lags->total.missed);
    json_put_number(to, "held_records", group_lag_held(lags));
    json_put_bool(to, "lag_complete", lags->total.unknown == 0);
    put_age(to, age.oldest_ms);
    json_put_bool(to, "lag_s_complete", lags->total.unknown == 0 && age.is_complete);
    json_put_number(to, "trend", recent.trend);
}

/* ---- listing groups ---- */

static bool list_groups(struct http_call *call, struct list_groups_response *ret)
{
    struct list_groups_request request;

    message_init(&list_groups_request_schema, &request);
    if (!local_client_send_or_fail(call, API_LIST_GROUPS, 5, &request, ret))
        return false;
    if (ret->error_code == KAFKA_NONE)
        return true;
    http_kafka_problem(call, ret->error_code, str_null(), NULL);
    return false;
}

/* A local replica stands in for a leader that reports no ages, such as Apache Kafka. */
static void read_next_records(struct group_call *groups, struct group_state *states, size_t count,
                              int64_t lag_max)
{
    const struct api_env *api = groups->sender.call->admin->api;
    int64_t deadline_us;

    groups_read_next(&groups->client, states, count, lag_max);
    deadline_us = clock_monotonic_us(api->clock) + AGES_US_MAX;
    for (size_t i = 0; i < count; i++)
        group_lag_read_next(api, &states[i].lags, lag_max, deadline_us);
}

/* Then leaves in each group's lag only the partitions of `topic`, unless that is empty. `lag_max` is that of
 * groups_read_next. */
static bool measure_groups_of_call(struct group_call *groups, struct group_state *states, size_t count,
                                   struct str topic, int64_t lag_max)
{
    if (!groups_read_lag(&groups->client, states, count))
        return group_call_fail(groups, NULL);
    for (size_t g = 0; g < count; g++) {
        struct group_lag *lags = &states[g].lags;
        int32_t kept = 0;

        for (int32_t i = 0; i < lags->count; i++)
            if (topic.length == 0 || str_equal(lags->at[i].topic, topic))
                lags->at[kept++] = lags->at[i];
        lags->count = kept;
    }
    read_next_records(groups, states, count, lag_max);
    return true;
}

static int64_t rank_by_lag(const struct lag_total *total)
{
    return total->records < 0 && total->uncommitted > 0 ? total->uncommitted
                                                        : total->records + total->uncommitted;
}

/* Sorting by lag and the filter `topic` measure all groups that match `find`; otherwise only the page is
 * measured. */
static bool put_page(struct group_call *groups, const struct list_groups_response *listed, bool by_lag,
                     struct api_list *list)
{
    struct http_call *call = groups->sender.call;
    struct group_state *all = arena_array(groups->client.arena, (size_t)listed->groups_count, sizeof *all);
    struct group_state *page = arena_array(groups->client.arena, list->limit, sizeof *page);
    struct str topic = http_query_find(&call->query, "topic");
    bool fits = all != NULL && page != NULL, measures_all = by_lag || topic.length > 0;
    struct buf *to = &call->response_body;
    size_t count = 0;

    for (int32_t i = 0; fits && i < listed->groups_count; i++) {
        if (!api_list_wants(list, listed->groups[i].group_id))
            continue;
        all[count] = group_call_target(call, listed->groups[i].group_id, listed->groups[i].group_type);
        all[count++].state = listed->groups[i].group_state;
    }
    if (fits && measures_all && !measure_groups_of_call(groups, all, count, topic, MARKERS_SKIPPED_MAX))
        return false;
    for (size_t i = 0; fits && i < count; i++)
        if (topic.length == 0 || all[i].lags.count > 0)
            fits =
                api_list_add(call, list, by_lag ? rank_by_lag(&all[i].lags.total) : 0, all[i].name, &all[i]);
    if (!fits) {
        api_no_memory(call);
        return false;
    }
    api_list_select_page(list);
    for (size_t i = 0; i < list->page_count; i++)
        page[i] = *(const struct group_state *)list->page[i].item;
    if (!measures_all && !measure_groups_of_call(groups, page, list->page_count, topic, 0))
        return false;
    read_next_records(groups, page, list->page_count, INT64_MAX);
    api_list_open(call, list);
    json_put_bool(to, "complete", !call->lacks_groups);
    json_open(to, "groups", '[');
    for (size_t i = 0; i < list->page_count; i++) {
        json_open(to, NULL, '{');
        put_group_facts(groups, &page[i]);
        json_put_number(to, "members", page[i].member_count);
        json_close(to, '}');
    }
    json_close(to, ']');
    return true;
}

void handle_get_groups(struct http_call *call)
{
    struct str sort = http_query_find(&call->query, "sort");
    bool by_lag = str_equal_text(sort, "-lag");
    struct list_groups_response response;
    struct group_call groups;
    struct api_list list;

    if (sort.length > 0 && !by_lag && !str_equal_text(sort, "name")) {
        http_problem(call, 400, NULL, "sort", "sort: expected name or -lag");
        return;
    }
    if (api_list_begin(call, by_lag, &list) && list_groups(call, &response) &&
        group_call_begin(call, &groups) && put_page(&groups, &response, by_lag, &list))
        api_list_end(call);
}

/* ---- one group ---- */

static bool read_group(struct http_call *call, struct group_call *groups, struct group_state *ret)
{
    return group_call_open(call, ACL_DESCRIBE, groups, ret) &&
           measure_groups_of_call(groups, ret, 1, str_null(), INT64_MAX) &&
           (group_is_known(&groups->client, ret, KAFKA_NONE) || group_call_fail(groups, NULL));
}

static void put_member_host(struct buf *to, const struct group_reader *member)
{
    struct str host = member == NULL ? str_null() : member->host;

    str_take_prefix(&host, "/");
    json_put_text(to, "host", host);
}

static void put_group_tasks(struct http_call *call, const struct group_state *group)
{
    struct buf *to = &call->response_body;

    json_open(to, "tasks", '[');
    for (const struct described_task *task = group->tasks; task < group->tasks + group->task_count; task++) {
        json_open(to, NULL, '{');
        json_put_text(to, "task", str_of(described_task_id(task, call->arena)));
        json_put_text(to, "role", str_of(described_role_name(task->role)));
        json_put_text(to, "member", group->members[task->member].id);
        json_put_text(to, "process", group->members[task->member].process);
        json_put_known(to, "lag", group_task_lag(group, task));
        json_close(to, '}');
    }
    json_close(to, ']');
}

void handle_get_group(struct http_call *call)
{
    struct buf *to = &call->response_body;
    struct group_state group;
    struct group_call groups;

    if (!read_group(call, &groups, &group))
        return;
    json_open(to, NULL, '{');
    put_group_facts(&groups, &group);
    if (group.holder != NULL) {
        holders_name(&groups.sender.base, call->arena, group.holder, 1, 0);
        holder_put(group.holder, to);
    }
    json_put_bool(to, "can_reset", api_may(call, ACL_READ, ACL_GROUP, group.name));
    json_put_bool(to, "can_delete", api_may(call, ACL_DELETE, ACL_GROUP, group.name));
    json_open(to, "members", '[');
    for (int32_t i = 0; i < group.member_count; i++) {
        json_open(to, NULL, '{');
        json_put_text(to, "id", group.members[i].id);
        json_put_text(to, "client_id", group.members[i].client_id);
        put_member_host(to, &group.members[i]);
        json_put_number(to, "partitions", group.members[i].partition_count);
        json_close(to, '}');
    }
    json_close(to, ']');
    if (group.tasks != NULL)
        put_group_tasks(call, &group);
    json_close(to, '}');
    api_respond(call);
}

void handle_get_group_offsets(struct http_call *call)
{
    struct buf *to = &call->response_body;
    struct group_state group;
    struct group_call groups;

    if (!read_group(call, &groups, &group))
        return;
    json_open(to, NULL, '{');
    json_open(to, "partitions", '[');
    for (int32_t i = 0; i < group.lags.count; i++) {
        const struct partition_lag *entry = &group.lags.at[i];

        json_open(to, NULL, '{');
        json_put_text(to, "topic", entry->topic);
        json_put_number(to, "partition", entry->partition);
        json_put_known(to, "start", entry->offsets.start);
        json_put_known(to, "end", entry->offsets.end);
        json_put_known(to, "committed", entry->offsets.committed);
        json_put_known(to, "lag", partition_lag_records(entry));
        put_age(to, partition_lag_age_ms(entry));
        json_put_number(to, "held", entry->held);
        json_put_text(to, "member", entry->member == NULL ? str_null() : entry->member->id);
        put_member_host(to, entry->member);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
    api_respond(call);
}

void handle_delete_group(struct http_call *call)
{
    struct group_state group;
    struct group_call groups;

    if (!group_call_open(call, ACL_DELETE, &groups, &group))
        return;
    if (group_plan_deletion(&groups.client, &group) && group_delete_whole(&groups.client, &group))
        http_respond(call, 204, API_JSON);
    else
        group_call_fail(&groups, NULL);
}
