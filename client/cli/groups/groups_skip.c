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
               plan->change.old < 0 ? " (the first record, because the group has no offset here)" : "");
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

static void print_skip_outcome(const struct group_state *group, const struct skip_plan *plan, bool is_done)
{
    fputs(is_done ? "Skipped this record." : "Nothing was changed.", stdout);
    if (group->member_count > 0)
        printf("  The skip %s %d member%s.  A running member joins again,\nand repeats what it has not "
               "committed.",
               is_done ? "removed" : "would remove", group->member_count,
               cli_plural((uint64_t)group->member_count));
    if (!is_done)
        printf("  To skip this record, add:\n  --execute --digest %.*s", STR_FORMAT(plan->digest));
    putchar('\n');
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
    bool has_text = !cli->json && !cli->quiet, ok;
    struct skip_request request;
    struct skip_plan plan;

    if (!read_skip_flags(groups, &request))
        return cli_usage(cli, "name one partition, as in -t orders:0");
    if (!groups_connect(groups))
        return CLI_FAILED;
    ok = group_plan_skip(&groups->client, &group, &request, &plan);
    if (ok && has_text && !print_skipped_record(groups, &plan))
        return CLI_FAILED;
    if (ok && cli->execute && request.offset < 0 && str_is_null(request.digest)) {
        if (has_text && !plan.follows_skip)
            printf("Waiting %d seconds to see that the group is stuck here.\n", SKIP_WATCH_S);
        fflush(stdout);
        ok = group_check_stuck(&groups->client, &group, &plan);
    }
    if (!ok || (cli->execute && !group_skip(&groups->client, &group, &plan))) {
        groups_report(groups, cli->argv[1]);
        return CLI_FAILED;
    }
    if (has_text)
        print_skip_outcome(&group, &plan, cli->execute);
    else if (!cli->quiet)
        print_skip_json(&group, &plan, cli->execute);
    return CLI_OK;
}
