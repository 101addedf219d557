/* penstock groups skip. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/groups/groups.h"
#include "client/cli/records/deserializers.h"
#include "common/minmax.h"
#include "common/os/when.h"
#include "protocol/ops/groups/skip.h"

#include <inttypes.h>

#define PART_SHOWN_BYTES 2000

static void print_skipped_part(const char *title, struct str name, struct str bytes)
{
    printf("  %-7s ", title);
    cli_print_escaped(stdout, name, "");
    fputs(str_is_null(name) ? "" : "=", stdout);
    if (str_is_null(bytes))
        fputs("(null)", stdout);
    cli_print_escaped(stdout, str_of_bytes(bytes.at, min_size(bytes.length, PART_SHOWN_BYTES)), "");
    if (bytes.length > PART_SHOWN_BYTES)
        printf("... (%zu bytes)", bytes.length);
    putchar('\n');
}

static bool print_skipped_record(const struct groups *groups, const struct skip_plan *plan)
{
    const char *topic = groups_text(groups, plan->change.topic);
    struct deserializers decoding = {0};
    struct str rest = plan->record.raw_headers;
    struct record_header header;
    char time[WHEN_TEXT_BYTES];

    if (deserializers_open_for_output(&decoding, &groups->cli) != CLI_OK) {
        deserializers_close(&decoding);
        return false;
    }
    cli_printf(stdout, "%s:%d, offset %" PRId64 "%s%s\n", topic, plan->change.partition, plan->record.offset,
               plan->is_aborted ? ", aborted" : "",
               plan->change.old < 0 ? " (the group has no committed offset here)" : "");
    print_skipped_part("time", str_null(), str_of(when_format(plan->record.timestamp_ms, "none", time)));
    print_skipped_part(
        "key", str_null(),
        deserializers_show(&decoding, topic, plan->change.partition, &plan->record, RECORD_KEY));
    while (record_header_next(&rest, &header))
        print_skipped_part("header", header.key, header.value);
    print_skipped_part(
        "value", str_null(),
        deserializers_show(&decoding, topic, plan->change.partition, &plan->record, RECORD_VALUE));
    deserializers_close(&decoding);
    return true;
}

/* The record's fields have the names that they have in `consume -J`. */
static void print_skip_json(const struct group_state *group, const struct skip_plan *plan, bool is_done)
{
    struct buf *json = json_line_begin();
    struct str rest = plan->record.raw_headers;
    struct record_header header;

    json_put_text(json, "group", group->name);
    json_put_text(json, "outcome", str_of(is_done ? "skipped" : "would skip"));
    json_put_text(json, "topic", plan->change.topic);
    json_put_number(json, "partition", plan->change.partition);
    json_put_number(json, "offset", plan->record.offset);
    json_put_number(json, "first_offset", plan->first_offset);
    json_put_known(json, "committed", plan->change.old);
    json_put_bool(json, "aborted", plan->is_aborted);
    json_put_number(json, "members", group->member_count);
    json_put_text(json, "digest", plan->digest);
    json_put_number(json, "ts", plan->record.timestamp_ms);
    json_open(json, "headers", '[');
    while (record_header_next(&rest, &header)) {
        json_put_text(json, NULL, header.key);
        json_put_text(json, NULL, header.value);
    }
    json_close(json, ']');
    json_put_lossless(json, "key", plan->record.key);
    json_put_lossless(json, "payload", plan->record.value);
    json_line_end(stdout);
}

static bool passes_earlier_records(const struct skip_plan *plan)
{
    return plan->first_offset < plan->record.offset;
}

static void print_skip_outcome(const struct group_state *group, const struct skip_plan *plan, bool is_done)
{
    puts(is_done ? "Skipped this record." : "Nothing was changed.");
    if (passes_earlier_records(plan))
        printf("The group %s the uncommitted records before it, from offset %" PRId64 " to %" PRId64 ".\n"
               "If your application has not handled them, it never will.\n",
               is_done ? "has also passed" : "would also pass", plan->first_offset, plan->record.offset - 1);
    if (group->member_count > 0)
        printf("The skip %s %d member%s.  A running member joins again, and repeats what it has not "
               "committed.\n",
               is_done ? "removed" : "would remove", group->member_count,
               cli_plural((uint64_t)group->member_count));
}

static void print_skip_advice(const struct skip_plan *plan, bool is_named)
{
    if (is_named)
        printf("To skip, add:\n  --execute --digest %.*s\n", STR_FORMAT(plan->digest));
    else
        printf(
            "This is only the group's first uncommitted record, and the poison record may be a later one.\n"
            "Take its offset from your application's log, and add:\n  -t %.*s:%d --offset N\n",
            STR_FORMAT(plan->change.topic), plan->change.partition);
}

static bool read_skip_flags(const struct groups *groups, struct skip_request *ret)
{
    struct str rest = str_of(groups->topic_count > 0 ? groups->topics[0] : NULL);
    int64_t partition;

    *ret = (struct skip_request){rest, ALL_PARTITIONS, groups->skip_offset, str_of(groups->digest)};
    if (groups->topic_count == 1 && str_take_until(&rest, ':', &ret->topic)) {
        if (!str_parse_i64(rest, &partition) || partition < 0 || partition > INT32_MAX)
            return false;
        ret->partition = (int32_t)partition;
    }
    return groups->topic_count <= 1 && (ret->offset < 0 || ret->partition != ALL_PARTITIONS);
}

int groups_skip(void *arg)
{
    struct groups *groups = arg;
    const struct cli *cli = &groups->cli;
    struct group_state group = {str_of(cli->argv[1]), -1};
    bool has_text = !cli->json && !cli->quiet, has_digest = groups->digest != NULL, ok;
    struct skip_request request;
    struct skip_plan plan;

    if (!read_skip_flags(groups, &request))
        return cli_usage(cli, "name one partition, as in -t orders:0");
    if (cli->execute && request.offset < 0 && !has_digest)
        return cli_usage(cli, "name the record as your application's log does, as in -t orders:0 --offset 5; "
                              "the group's first uncommitted record may be a healthy one");
    if (!groups_connect(groups))
        return CLI_FAILED;
    ok = group_plan_skip(&groups->client, &group, &request, &plan);
    if (ok && has_text && !print_skipped_record(groups, &plan))
        return CLI_FAILED;
    if (ok && cli->execute && passes_earlier_records(&plan) && !has_digest && !groups->skips_earlier)
        ok = group_fail(&groups->client, KAFKA_INVALID_REQUEST,
                        "nothing was skipped, because the group would also pass the uncommitted records from "
                        "offset %" PRId64 " to %" PRId64
                        "; if your application has handled them or can do without them, add --and-earlier",
                        plan.first_offset, plan.record.offset - 1);
    fflush(stdout);
    if (!ok || (cli->execute && !group_skip(&groups->client, &group, &plan))) {
        groups_report(groups, cli->argv[1]);
        return CLI_FAILED;
    }
    if (has_text)
        print_skip_outcome(&group, &plan, cli->execute);
    else if (!cli->quiet)
        print_skip_json(&group, &plan, cli->execute);
    if (has_text && !cli->execute)
        print_skip_advice(&plan, request.offset >= 0 || has_digest);
    return CLI_OK;
}
