#include "broker/services/admin/rest/api_groups.h"

#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/group_offsets.h"
#include "broker/services/admin/rest/group_view.h"
#include "broker/services/admin/stats/lag_series.h"
#include "broker/services/admin/stats/series.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/groups/streams_tasks.h"

#include "msg/delete_groups.h"
#include "msg/list_groups.h"

#include <math.h>

typedef struct list_groups_response_listed_group listed_group;

static int64_t ages_deadline_us(const struct http_call *call)
{
    return clock_monotonic_us(call->admin->api->clock) + AGES_US_MAX;
}

static void put_age(struct buf *to, int64_t age_ms)
{
    json_put_real(to, "lag_s", age_ms < 0 ? NAN : (double)age_ms / 1000);
}

static void put_lag(struct http_call *call, const struct group_view *view, const struct group_lag *lags,
                    int64_t deadline_us)
{
    struct buf *to = &call->response_body;
    struct group_age age = group_lag_age(call->admin->api, lags, deadline_us);
    struct lag_series *history = series_lags(call->series);
    const struct lag_trend no_trend = {0};
    struct lag_trend recent = history == NULL ? no_trend : lag_series_trend(history, view->name);
    const struct lag_evidence evidence = {.total = lags->total,
                                          .has_members = view->member_count > 0,
                                          .lacks_topics = str_equal_text(view->state, "NotReady"),
                                          .oldest_ms = age.is_complete ? age.oldest_ms : -1,
                                          .waiting_s = recent.still_s};

    json_put_text(to, "word", str_of(lag_verdict(&evidence)));
    json_put_known(to, "lag_records", lags->total.records);
    json_put_number(to, "uncommitted_records", lags->total.uncommitted);
    json_put_number(to, "missed_records", lags->total.missed);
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

/* One row of the list. */
struct group_row {
    const listed_group *group;
    struct group_lag *lags; /* NULL until the offsets are read */
};

static bool measure_rows(struct http_call *call, struct group_row **rows, size_t count)
{
    struct group_name *names = arena_array(call->arena, count, sizeof *names);
    struct group_lag *lags = arena_array(call->arena, count, sizeof *lags);

    if (names == NULL || lags == NULL) {
        api_no_memory(call);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        names[i] =
            (struct group_name){.id = rows[i]->group->group_id, .protocol = rows[i]->group->group_type};
        rows[i]->lags = &lags[i];
    }
    return group_lag_read(call, names, (int32_t)count, lags);
}

/* Leaves in the row's lag only the partitions of `topic`. Returns whether the group has any. */
static bool narrow_row_to_topic(struct http_call *call, struct group_row *row, struct str topic,
                                int64_t deadline_us)
{
    int32_t kept = 0;

    for (int32_t i = 0; i < row->lags->count; i++) {
        if (str_equal(row->lags->at[i].topic, topic))
            row->lags->at[kept++] = row->lags->at[i];
    }
    row->lags->count = kept;
    group_lag_sum(call->admin->api, row->lags, deadline_us);
    return kept > 0;
}

static int64_t rank_by_lag(const struct lag_total *total)
{
    return total->records < 0 && total->uncommitted > 0 ? total->uncommitted
                                                        : total->records + total->uncommitted;
}

/* Selects the page from the groups that match `find`. Sorting by lag and the filter `topic` measure all of
 * them; otherwise only the page is measured. */
static bool fill_list(struct http_call *call, const struct list_groups_response *response, bool by_lag,
                      struct api_list *list)
{
    struct group_row *all = arena_array(call->arena, (size_t)response->groups_count, sizeof *all);
    struct group_row **rows =
        arena_array(call->arena, (size_t)response->groups_count, sizeof(struct group_row *));
    struct str topic = http_query_find(&call->query, "topic");
    bool fits = all != NULL && rows != NULL, measures_all = by_lag || topic.length > 0;
    int64_t deadline_us;
    size_t count = 0;

    for (int32_t i = 0; fits && i < response->groups_count; i++) {
        all[i].group = &response->groups[i];
        if (api_list_wants(list, all[i].group->group_id))
            rows[count++] = &all[i];
    }
    if (fits && measures_all && !measure_rows(call, rows, count))
        return false;
    deadline_us = ages_deadline_us(call);
    for (size_t i = 0; fits && i < count; i++) {
        if (topic.length == 0 || narrow_row_to_topic(call, rows[i], topic, deadline_us))
            fits = api_list_add(call, list, by_lag ? rank_by_lag(&rows[i]->lags->total) : 0,
                                rows[i]->group->group_id, rows[i]);
    }
    if (!fits) {
        api_no_memory(call);
        return false;
    }
    api_list_select_page(list);
    for (size_t i = 0; i < list->page_count; i++)
        rows[i] = &all[(const struct group_row *)list->page[i].item - all];
    return measures_all || measure_rows(call, rows, list->page_count);
}

static void put_queue_of_group(struct http_call *call, struct str group)
{
    const struct metadata_image *image = metadata_acquire(call->admin->api->metadata);

    json_put_text(&call->response_body, "queue", queue_is_in_service(image, group) ? group : str_null());
    metadata_release(image);
}

static bool put_listed(struct http_call *call, const listed_group *group, const struct group_lag *lags,
                       int64_t deadline_us)
{
    struct group_view view;

    if (!group_view_read(call, group->group_id, group->group_type, &view))
        return false;
    json_open(&call->response_body, NULL, '{');
    json_put_text(&call->response_body, "group", group->group_id);
    json_put_text(&call->response_body, "protocol", group->group_type);
    json_put_text(&call->response_body, "state", group->group_state);
    put_queue_of_group(call, group->group_id);
    json_put_number(&call->response_body, "members", view.member_count);
    put_lag(call, &view, lags, deadline_us);
    json_close(&call->response_body, '}');
    return true;
}

static bool put_page(struct http_call *call, const struct api_list *list)
{
    int64_t deadline_us = ages_deadline_us(call);

    api_list_open(call, list);
    json_put_bool(&call->response_body, "complete", !call->lacks_groups);
    json_open(&call->response_body, "groups", '[');
    for (size_t i = 0; i < list->page_count; i++) {
        const struct group_row *row = list->page[i].item;

        if (!put_listed(call, row->group, row->lags, deadline_us))
            return false;
    }
    json_close(&call->response_body, ']');
    return true;
}

void handle_get_groups(struct http_call *call)
{
    struct str sort = http_query_find(&call->query, "sort");
    bool by_lag = str_equal_text(sort, "-lag");
    struct list_groups_response response;
    struct api_list list;

    if (sort.length > 0 && !by_lag && !str_equal_text(sort, "name")) {
        http_problem(call, 400, NULL, "sort", "sort: expected name or -lag");
        return;
    }
    if (api_list_begin(call, by_lag, &list) && list_groups(call, &response) &&
        fill_list(call, &response, by_lag, &list) && put_page(call, &list))
        api_list_end(call);
}

/* ---- one group ---- */

static bool read_group(struct http_call *call, struct group_view *view, struct group_lag *lags)
{
    if (!group_view_read(call, call->values[0], str_null(), view))
        return false;
    if (view->error != KAFKA_NONE) {
        http_kafka_problem(call, view->error, view->error_text, NULL);
        return false;
    }
    if (!group_lag_read(call, &(struct group_name){.id = view->name, .protocol = view->protocol}, 1, lags))
        return false;
    if (lags->error == KAFKA_NONE)
        return true;
    http_kafka_problem(call, lags->error, str_null(), NULL);
    return false;
}

/* Returns -1 unless the lag of every input is known. The broker does not know how far a standby is behind. */
static int64_t task_lag_records(const struct described_task *task, const struct group_lag *lags)
{
    int64_t sum = -1;

    for (int32_t i = 0; task->role == DESCRIBED_ACTIVE && i < task->topic_count; i++) {
        const struct partition_lag *input = group_lag_find(lags, task->topics[i], task->partition);
        int64_t records = input == NULL ? -1 : partition_lag_records(input);

        if (records >= 0)
            sum = sum < 0 ? records : sum + records;
        else if (input != NULL && (input->offsets.end < 0 || input->offsets.end > input->offsets.start))
            return -1;
    }
    return sum;
}

static void put_group_tasks(struct http_call *call, const struct group_view *view,
                            const struct group_lag *lags)
{
    struct buf *to = &call->response_body;

    json_open(to, "tasks", '[');
    for (const struct described_task *task = view->tasks; task < view->tasks + view->task_count; task++) {
        json_open(to, NULL, '{');
        json_put_text(to, "task", str_of(described_task_id(task, call->arena)));
        json_put_text(to, "role", str_of(described_role_name(task->role)));
        json_put_text(to, "member", view->members[task->member].id);
        json_put_text(to, "process", view->members[task->member].process);
        json_put_known(to, "lag", task_lag_records(task, lags));
        json_close(to, '}');
    }
    json_close(to, ']');
}

void handle_get_group(struct http_call *call)
{
    struct group_lag lags;
    struct group_view view;
    struct buf *to = &call->response_body;

    if (!read_group(call, &view, &lags))
        return;
    json_open(to, NULL, '{');
    json_put_text(to, "group", view.name);
    json_put_text(to, "protocol", view.protocol);
    json_put_text(to, "state", view.state);
    put_queue_of_group(call, view.name);
    put_lag(call, &view, &lags, ages_deadline_us(call));
    json_put_bool(to, "can_reset", api_may(call, ACL_READ, ACL_GROUP, view.name));
    json_put_bool(to, "can_delete", api_may(call, ACL_DELETE, ACL_GROUP, view.name));
    json_open(to, "members", '[');
    for (int32_t i = 0; i < view.member_count; i++) {
        json_open(to, NULL, '{');
        json_put_text(to, "id", view.members[i].id);
        json_put_text(to, "client_id", view.members[i].client_id);
        json_put_text(to, "host", view.members[i].host);
        json_put_number(to, "partitions", view.members[i].part_count);
        json_close(to, '}');
    }
    json_close(to, ']');
    if (view.tasks != NULL)
        put_group_tasks(call, &view, &lags);
    json_close(to, '}');
    api_respond(call);
}

void handle_get_group_offsets(struct http_call *call)
{
    struct group_lag lags;
    struct group_view view;
    struct buf *to = &call->response_body;
    int64_t deadline_us;

    if (!read_group(call, &view, &lags) || !group_view_find_readers(call, &view))
        return;
    deadline_us = ages_deadline_us(call);
    json_open(to, NULL, '{');
    json_open(to, "partitions", '[');
    for (int32_t i = 0; i < lags.count; i++) {
        const struct partition_lag *entry = &lags.at[i];
        const struct member_view *reader = group_view_reader(&view, entry->topic, entry->partition);

        json_open(to, NULL, '{');
        json_put_text(to, "topic", entry->topic);
        json_put_number(to, "partition", entry->partition);
        json_put_known(to, "start", entry->offsets.start);
        json_put_known(to, "end", entry->offsets.end);
        json_put_known(to, "committed", entry->offsets.committed);
        json_put_known(to, "lag", partition_lag_records(entry));
        put_age(to, partition_lag_age_ms(call->admin->api, entry, deadline_us));
        json_put_text(to, "member", reader == NULL ? str_null() : reader->id);
        json_put_text(to, "host", reader == NULL ? str_null() : reader->host);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
    api_respond(call);
}

void handle_delete_group(struct http_call *call)
{
    struct delete_groups_request request;
    struct delete_groups_response response;

    message_init(&delete_groups_request_schema, &request);
    request.groups_names = &call->values[0];
    request.groups_names_count = 1;
    if (!local_client_send_or_fail(call, API_DELETE_GROUPS, 2, &request, &response))
        return;
    if (response.results_count != 1)
        http_problem(call, 500, NULL, NULL, "the broker's response has no result for the group");
    else if (response.results[0].error_code != KAFKA_NONE)
        http_kafka_problem(call, response.results[0].error_code, str_items(response.results[0].refusal),
                           NULL);
    else
        http_respond(call, 204, API_JSON);
}
