/* Skips the record at which a group is stuck. Like a reset, this takes two requests. */
#include "broker/core/options/options.h"
#include "broker/services/admin/rest/api_groups.h"
#include "broker/services/admin/rest/group_call.h"
#include "broker/services/admin/search/record_json.h"
#include "broker/services/http/api_read.h"
#include "common/json/json_writer.h"
#include "protocol/ops/groups/skip.h"

#define SKIPPED_PART_BYTES 65536

static bool read_skip(struct http_call *call, struct skip_request *ret, bool *ret_executes)
{
    struct json_item partition, offset;
    struct str digest = STR_LITERAL("");
    int64_t number = ALL_PARTITIONS;

    JSON_READ_FIELDS(api_body(call), {"topic", .text = &ret->topic}, {"partition", .item = &partition},
                     {"offset", .item = &offset}, {"execute", .flag = ret_executes},
                     {"digest", .text = &digest});
    json_number_in(partition, 0, INT32_MAX, "a partition must be a non-negative integer", &number);
    json_number_in(offset, 0, INT64_MAX, "an offset must be a non-negative integer", &ret->offset);
    ret->partition = (int32_t)number;
    ret->digest = *ret_executes ? digest : str_null();
    return api_body_end(call);
}

static void put_skip_plan(struct http_call *call, const struct group_state *group,
                          const struct skip_plan *plan)
{
    struct buf *to = &call->response_body;

    json_open(to, NULL, '{');
    json_put_text(to, "topic", plan->change.topic);
    json_put_known(to, "committed", plan->change.old);
    json_put_number(to, "first_offset", plan->first_offset);
    json_put_number(to, "members", group->member_count);
    json_put_text(to, "digest", plan->digest);
    json_open(to, "record", '{');
    record_json_put(&(struct record_view){.partition = plan->change.partition,
                                          .batch = &plan->batch,
                                          .record = &plan->record,
                                          .state = plan->is_aborted ? BATCH_ABORTED : BATCH_COMMITTED,
                                          .bytes_max = SKIPPED_PART_BYTES,
                                          .hidden = !OPTION_NOW(call->options, http_records)},
                    to);
    json_close(to, '}');
    json_close(to, '}');
}

void handle_skip_record(struct http_call *call)
{
    struct skip_request request = {.offset = -1};
    struct skip_plan plan;
    struct group_state group;
    struct group_call groups;
    bool executes = false;

    if (!read_skip(call, &request, &executes) || !group_call_open(call, ACL_READ, &groups, &group))
        return;
    if (group_plan_skip(&groups.client, &group, &request, &plan) &&
        (!executes || group_skip(&groups.client, &group, &plan))) {
        put_skip_plan(call, &group, &plan);
        api_respond(call);
    } else if (plan.is_outdated) {
        http_problem(call, 409, NULL, executes ? "digest" : "offset", "%s", groups.client.problem);
    } else {
        group_call_fail(&groups, NULL);
    }
}
