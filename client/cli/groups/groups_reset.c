/* penstock groups reset-offsets and delete-offsets. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/lines.h"
#include "client/cli/core/print.h"
#include "client/cli/core/queue_warnings.h"
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"
#include "common/arena.h"
#include "common/array.h"
#include "common/str.h"
#include "protocol/ops/groups/changes.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The topics' names are in the client's arena or in the arguments. */
struct chosen_list {
    struct chosen_partition *at;
    size_t count, capacity;
};

static bool add_chosen(struct chosen_list *list, struct str topic, int64_t partition, int64_t offset)
{
    if (!ARRAY_RESERVE(list->at, list->capacity, list->count + 1))
        return false;
    list->at[list->count++] = (struct chosen_partition){topic, (int32_t)partition, offset};
    return true;
}

/* Adds what each TOPIC or TOPIC:0,1,2 selects. Returns false after printing an error. */
static bool read_topic_flags(struct chosen_list *list, const struct groups *groups)
{
    for (size_t i = 0; i < groups->topic_count; i++) {
        struct str numbers = str_of(groups->topics[i]), topic, number;
        bool has_numbers = str_take_until(&numbers, ':', &topic);
        bool ok = has_numbers ? numbers.length > 0 : add_chosen(list, numbers, ALL_PARTITIONS, 0);
        int64_t partition;

        while (ok && has_numbers && numbers.length > 0 && str_next_item(&numbers, &number))
            ok = str_parse_i64(number, &partition) && partition >= 0 && partition <= INT32_MAX &&
                 add_chosen(list, topic, partition, 0);
        if (!ok) {
            cli_error(&groups->cli, "-t %s: expected partition numbers", groups->topics[i]);
            return false;
        }
    }
    return true;
}

/* ---- --from-file ---- */

/* Removes surrounding quotes: Kafka's tool quotes long names, and spreadsheets may quote
 * any field. A topic name cannot contain a quote or a separator. */
static struct str unquote_csv_field(struct str field)
{
    if (field.length >= 2 && field.at[0] == '"' && field.at[field.length - 1] == '"')
        field = str_of_bytes(field.at + 1, field.length - 2);
    return field;
}

/* A spreadsheet writes its empty cells too. */
static bool has_only_empty_fields(struct str text)
{
    for (size_t i = 0; i < text.length; i++)
        if (text.at[i] == '\0' || strchr(",; \t\"", text.at[i]) == NULL)
            return false;
    return true;
}

/* Parses "TOPIC,PARTITION,OFFSET", also with semicolons. Returns false if the line is invalid or memory
 * runs out. */
static bool add_line(struct chosen_list *list, const struct groups *groups, struct str line)
{
    char separator = memchr(line.at, ',', line.length) != NULL ? ',' : ';';
    struct str topic, partition, offset;
    int64_t partition_number, target;

    if (!str_next_part(&line, separator, &topic) || !str_next_part(&line, separator, &partition) ||
        !str_next_part(&line, separator, &offset) || !has_only_empty_fields(line) ||
        !str_parse_i64(unquote_csv_field(partition), &partition_number) ||
        !str_parse_i64(unquote_csv_field(offset), &target) || partition_number < 0 ||
        partition_number > INT32_MAX || target < 0)
        return false;
    topic = unquote_csv_field(topic);
    return topic.length > 0 && memchr(topic.at, '\0', topic.length) == NULL &&
           add_chosen(list, str_of(groups_text(groups, topic)), partition_number, target);
}

/* Kafka's tool exports several groups as GROUP,TOPIC,PARTITION,OFFSET. */
static bool has_group_column(struct str line)
{
    struct str group, topic, partition, offset;
    int64_t number;

    return str_next_item(&line, &group) && str_next_item(&line, &topic) && str_next_item(&line, &partition) &&
           str_next_item(&line, &offset) && str_is_null(line) && str_parse_i64(partition, &number) &&
           str_parse_i64(offset, &number);
}

static bool read_rows(struct chosen_list *list, const struct groups *groups)
{
    bool is_input = strcmp(groups->reset_file, "-") == 0;
    struct lines lines = {.cli = &groups->cli,
                          .file = is_input ? stdin : fopen(groups->reset_file, "r"),
                          .name = groups->reset_file};
    enum lines_result result = LINES_FAILED;
    size_t length;
    char *line;

    if (lines.file == NULL)
        cli_error(&groups->cli, "%s: %s", groups->reset_file, strerror(errno));
    while (lines.file != NULL && (result = lines_next(&lines, &line, &length)) == LINES_MORE) {
        struct str text = str_of_bytes(line, length);

        if (has_only_empty_fields(text) || add_line(list, groups, text))
            continue;
        cli_error(&groups->cli, "%s, line %llu: expected TOPIC,PARTITION,OFFSET%s", groups->reset_file,
                  (unsigned long long)lines.number,
                  has_group_column(text)
                      ? ", but the line starts with a group; keep one group's lines, and remove that column"
                      : "");
        result = LINES_FAILED;
        break;
    }
    if (result == LINES_END && list->count == 0) {
        cli_error(&groups->cli, "%s: the file has no offsets", groups->reset_file);
        result = LINES_FAILED;
    }
    if (lines.file != NULL && !is_input)
        fclose(lines.file);
    lines_free(&lines);
    return result == LINES_END;
}

/* Returns false after printing an error if the file has a partition that -t does not select. */
static bool check_selected_rows(const struct chosen_list *list, const struct groups *groups)
{
    struct chosen_list selected = {0};
    bool is_valid = read_topic_flags(&selected, groups);

    for (size_t i = 0; is_valid && selected.count > 0 && i < list->count; i++) {
        const struct chosen_partition *row = &list->at[i];

        is_valid = false;
        for (size_t k = 0; !is_valid && k < selected.count; k++)
            is_valid =
                str_equal(selected.at[k].topic, row->topic) &&
                (selected.at[k].partition == row->partition || selected.at[k].partition == ALL_PARTITIONS);
        if (!is_valid)
            cli_error(&groups->cli,
                      "%s has %.*s %d, which --topic does not select; remove its line, or omit --topic",
                      groups->reset_file, STR_FORMAT(row->topic), row->partition);
    }
    free(selected.at);
    return is_valid;
}

/* ---- reset ---- */

/* Warns even with -q. */
static void warn_of_plan(const struct groups *groups, const struct group_state *group,
                         const struct offsets_plan *plan)
{
    bool has_own_topic = false;

    for (const struct offset_change *change = plan->at; change < plan->at + plan->count; change++) {
        has_own_topic |= str_equal(change->topic, group->name);
        if (change->wanted != change->target)
            cli_error(&groups->cli,
                      "warning: %.*s %d: offset %" PRId64 " is %s of the log, so the new offset is %" PRId64,
                      STR_FORMAT(change->topic), change->partition, change->wanted,
                      change->wanted > change->target ? "beyond the end" : "before the start",
                      change->target);
    }
    if (has_own_topic && group_is_share(group))
        warn_of_queue_reset(&groups->cli, groups->cli.argv[1]);
}

static void print_plan(const struct groups *groups, struct str group, const struct offsets_plan *plan)
{
    table_begin(&groups->cli, "TOPIC:topic,>PARTITION:partition,>NEW-OFFSET:offset");
    for (const struct offset_change *change = plan->at; change < plan->at + plan->count; change++) {
        if (groups->export_csv) {
            cli_printf(stdout, "%.*s,%d,%" PRId64 "\n", STR_FORMAT(change->topic), change->partition,
                       change->target);
            continue;
        }
        json_put_text(table_json(), "group", group);
        table_str(change->topic);
        table_number(change->partition);
        table_number(change->target);
        table_end_row();
    }
    table_end();
    if (groups->export_csv || groups->cli.json)
        return;
    if (plan->count == 0)
        puts("Nothing was changed: the group has no offsets.  Select topics with --topic TOPIC.");
    else if (!groups->cli.execute)
        printf("Nothing was changed.  The reset would repeat %" PRId64 " record%s and skip %" PRId64
               ".  To apply these offsets, add:\n"
               "  --execute --digest %.*s\n",
               plan->again, cli_plural((uint64_t)plan->again), plan->skipped, STR_FORMAT(plan->digest));
}

static struct offsets_request request_of_flags(const struct groups *groups, const struct chosen_list *list)
{
    return (struct offsets_request){.expects_share = groups->is_share,
                                    .is_as_in_kafka = groups->is_kafka_tool,
                                    .chosen = list->at,
                                    .chosen_count = list->count,
                                    .takes_all = groups->all_topics && groups->reset_file == NULL,
                                    .reset = groups->reset,
                                    .value = groups->reset_value,
                                    .has_own_offsets = groups->reset_file != NULL,
                                    .only_shows = groups->has_reset && !groups->cli.execute &&
                                                  (groups->export_csv || groups->is_kafka_tool),
                                    .digest = str_of(groups->digest)};
}

int groups_reset(void *arg)
{
    struct groups *groups = arg;
    const char *name = groups->cli.argv[1];
    struct group_state group = {str_of(name), -1};
    struct chosen_list list = {0};
    struct offsets_request request;
    struct offsets_plan plan = {0};
    bool done;

    if (!groups->has_reset)
        return cli_usage(&groups->cli,
                         "give the new position: --to-earliest, --to-latest, --to-datetime, ...");
    if (groups->reset_file == NULL && groups->topic_count == 0 && !groups->all_topics)
        return cli_usage(&groups->cli, "select partitions with --topic TOPIC or --all-topics");
    done = groups_connect(groups) &&
           (groups->reset_file != NULL ? read_rows(&list, groups) && check_selected_rows(&list, groups)
                                       : read_topic_flags(&list, groups));
    request = request_of_flags(groups, &list);
    done = done && ((group_plan_reset(&groups->client, &group, &request, &plan) &&
                     (!groups->cli.execute || group_reset_offsets(&groups->client, &group, &plan))) ||
                    groups_report(groups, name));
    if (done)
        warn_of_plan(groups, &group, &plan);
    if (done && groups->on_done != NULL)
        groups->on_done(name, &plan);
    if (done && !groups->cli.quiet)
        print_plan(groups, group.name, &plan);
    free(list.at);
    return done ? CLI_OK : CLI_FAILED;
}

/* ---- delete ---- */

static void print_deleted_offsets(const struct groups *groups, const struct group_state *group,
                                  const struct offsets_plan *plan)
{
    const struct cli *cli = &groups->cli;

    if (group_is_share(group) && plan->count > 0) {
        for (int32_t i = 0; i < plan->count; i++) {
            if (i > 0 && str_equal(plan->at[i].topic, plan->at[i - 1].topic))
                continue;
            if (cli->dry_run && str_equal(group->name, plan->at[i].topic))
                warn_of_queue_part(cli, cli->argv[1]);
            cli_print_change(cli, "delete the offsets of", cli->json ? "deleted" : "deleted the offsets of",
                             "topic", groups_text(groups, plan->at[i].topic));
        }
    } else if (cli->dry_run) {
        cli_print_preview(cli, "delete offsets of", "group", cli->argv[1], plan->count, "partitions");
    } else if (!cli->json && !cli->quiet) {
        printf("deleted the offsets of %d partition%s\n", plan->count, cli_plural((uint64_t)plan->count));
    } else {
        for (int32_t i = 0; !cli->quiet && i < plan->count; i++) {
            struct buf *json = json_line_begin();

            json_put_text(json, "group", group->name);
            json_put_text(json, "topic", plan->at[i].topic);
            json_put_number(json, "partition", plan->at[i].partition);
            json_put_text(json, "outcome", STR_LITERAL("deleted"));
            json_line_end(stdout);
        }
    }
}

int groups_delete_offsets(void *arg)
{
    struct groups *groups = arg;
    const char *name = groups->cli.argv[1];
    struct group_state group = {str_of(name), -1};
    struct chosen_list list = {0};
    struct offsets_request request;
    struct offsets_plan plan = {0};
    bool done;

    if (groups->topic_count == 0)
        return cli_usage(&groups->cli, "select partitions with --topic TOPIC");
    done = groups_connect(groups) && read_topic_flags(&list, groups);
    request = request_of_flags(groups, &list);
    done = done && (group_plan_offset_deletion(&groups->client, &group, &request, &plan) ||
                    groups_report(groups, name));
    free(list.at);
    for (size_t i = 0; done && group_is_share(&group) && i < groups->topic_count; i++)
        if (strchr(groups->topics[i], ':') != NULL)
            return cli_usage(&groups->cli, "-t %s: a share group's offsets are deleted for whole topics",
                             groups->topics[i]);
    if (!done || (!groups->cli.dry_run && !group_delete_offsets(&groups->client, &group, &plan) &&
                  !groups_report(groups, name)))
        return CLI_FAILED;
    warn_of_redrive_offset_deletion(&groups->cli, name);
    print_deleted_offsets(groups, &group, &plan);
    if (groups->on_done != NULL)
        groups->on_done(name, &plan);
    return CLI_OK;
}
