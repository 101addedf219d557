/* penstock groups: list, describe, members, reset-offsets, delete-offsets, delete. */
#include "client/cli/groups/groups.h"
#include "client/admin/admin_offsets.h"
#include "client/cli/core/print.h"
#include "client/cli/core/queue_warnings.h"
#include "client/cli/core/table.h"
#include "client/cli/core/when.h"
#include "common/array.h"
#include "common/bisect.h"
#include "common/compare.h"
#include "protocol/access/redrive_group.h"
#include "protocol/access/topic_name.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static const char usage[] =
    "usage: penstock groups list                     (state, members and lag)\n"
    "       penstock groups describe [GROUP]...      (committed offsets, lag, assignments and dead letters)\n"
    "       penstock groups members [GROUP]...\n"
    "       penstock groups reset-offsets GROUP (-t TOPIC[:0,1,..])... WHERE [--execute]\n"
    "       penstock groups delete-offsets GROUP (-t TOPIC[:0,1,..])...\n"
    "       penstock groups delete GROUP...\n"
    "\n"
    "reset-offsets only shows the new offsets unless --execute is given.  The group must have no members.\n"
    "WHERE is one of --to-..., --by-duration, --shift-by and --from-file.\n"
    "For a share group, the offsets are its start offsets, and the lag counts its unfinished records.\n"
    "For a streams group, describe and members also show the tasks.\n";

static const char examples[] =
    "  penstock groups describe billing\n"
    "  penstock groups describe billing --waiting\n"
    "  penstock groups reset-offsets billing -t orders --to-earliest\n"
    "  penstock groups reset-offsets workers --share -t orders --to-earliest --execute\n"
    "  penstock groups reset-offsets billing --all-topics --by-duration PT1H --execute\n";

static bool take_reset(struct groups *groups, enum offset_reset kind)
{
    if (groups->has_reset) {
        cli_error(&groups->cli,
                  "only one of --to-..., --by-duration, --shift-by and --from-file can be given");
        return false;
    }
    groups->has_reset = true;
    groups->reset = kind;
    return true;
}

static bool take_to_earliest(void *groups, const char *value)
{
    (void)value;
    return take_reset(groups, RESET_EARLIEST);
}

static bool take_to_latest(void *groups, const char *value)
{
    (void)value;
    return take_reset(groups, RESET_LATEST);
}

static bool take_to_current(void *groups, const char *value)
{
    (void)value;
    return take_reset(groups, RESET_CURRENT);
}

static bool take_to_offset(void *arg, const char *value)
{
    struct groups *groups = arg;

    return cli_number(&groups->cli, "--to-offset", value, 0, INT64_MAX, &groups->reset_value) &&
           take_reset(groups, RESET_OFFSET);
}

static bool take_shift_by(void *arg, const char *value)
{
    struct groups *groups = arg;

    return cli_number(&groups->cli, "--shift-by", value, INT64_MIN / 2, INT64_MAX / 2,
                      &groups->reset_value) &&
           take_reset(groups, RESET_SHIFT);
}

static bool take_to_datetime(void *arg, const char *value)
{
    struct groups *groups = arg;

    if (when_parse(value, &groups->reset_value))
        return take_reset(groups, RESET_TIME);
    cli_error(&groups->cli, "--to-datetime %s: expected " WHEN_FORMS, value);
    return false;
}

static bool take_by_duration(void *arg, const char *value)
{
    struct groups *groups = arg;
    int64_t ms;

    if (!when_parse_duration(value, &ms)) {
        cli_error(&groups->cli, "--by-duration %s: expected PT2H, P1DT12H, PT90M ...", value);
        return false;
    }
    groups->reset_value = (int64_t)time(NULL) * 1000 - ms;
    return take_reset(groups, RESET_TIME);
}

static bool take_from_file(void *arg, const char *value)
{
    struct groups *groups = arg;

    groups->reset_file = value;
    return take_reset(groups, RESET_OFFSET);
}

static bool take_group_topic(void *arg, const char *value)
{
    struct groups *groups = arg;

    if (groups->topic_count == GROUP_TOPICS_MAX) {
        cli_error(&groups->cli, "-t can be given at most %d times", GROUP_TOPICS_MAX);
        return false;
    }
    groups->topics[groups->topic_count++] = value;
    return true;
}

static const struct cli_flag flags[] = {
    {0, "waiting", NULL, CLI_SWITCH(struct groups, shows_waiting), "describe",
     "also show the records that wait for delivery to the group's topics, and their lateness"},
    {'t', "topic", "TOPIC[:0,1]", CLI_EACH(take_group_topic), "reset-offsets,delete-offsets",
     "a topic, or some of its partitions; may be repeated"},
    {0, "all-topics", NULL, CLI_SWITCH(struct groups, all_topics), "reset-offsets",
     "every partition with a committed offset"},
    {0, "to-earliest", NULL, CLI_CALL(take_to_earliest), "reset-offsets", "to the start of the log"},
    {0, "to-latest", NULL, CLI_CALL(take_to_latest), "reset-offsets", "to the end of the log"},
    {0, "to-current", NULL, CLI_CALL(take_to_current), "reset-offsets",
     "to the current position, also where nothing is committed"},
    {0, "to-offset", "N", CLI_CALL(take_to_offset), "reset-offsets", "to offset N"},
    {0, "to-datetime", "WHEN", CLI_CALL(take_to_datetime), "reset-offsets",
     "to the first record at or after 2024-05-01T13:00 (UTC, or followed by +02:00)"},
    {0, "by-duration", "D", CLI_CALL(take_by_duration), "reset-offsets",
     "to the first record of the last D, such as PT2H or P1D"},
    {0, "shift-by", "N", CLI_CALL(take_shift_by), "reset-offsets", "forward by N, or back with -N"},
    {0, "from-file", "FILE", CLI_CALL(take_from_file), "reset-offsets",
     "to the offsets in FILE, as --export writes them"},
    {0, "share", NULL, CLI_SWITCH(struct groups, is_share), "reset-offsets",
     "create the group as a share group if it does not exist"},
    {0, "export", NULL, CLI_SWITCH(struct groups, export_csv), "reset-offsets",
     "print TOPIC,PARTITION,OFFSET lines for --from-file"},
};

/* ---- rows ---- */

static int compare_row(const struct group_row *row, const char *topic, int32_t partition)
{
    return compare_topic_partitions(row->topic, row->partition, topic, partition);
}

struct group_row *group_rows_get(struct group_rows *rows, const char *topic, int32_t partition)
{
    size_t at;

    BISECT(at, rows->count, compare_row(&rows->rows[at], topic, partition) < 0);
    if (at < rows->count && compare_row(&rows->rows[at], topic, partition) == 0)
        return &rows->rows[at];
    if (!ARRAY_RESERVE(rows->rows, rows->capacity, rows->count + 1))
        return NULL;
    memmove(&rows->rows[at + 1], &rows->rows[at], (rows->count - at) * sizeof *rows->rows);
    rows->count++;
    rows->rows[at] = (struct group_row){.topic = topic,
                                        .partition = partition,
                                        .offsets = {.committed = -1, .start = -1, .end = -1},
                                        .leader_epoch = -1};
    return &rows->rows[at];
}

static bool report_out_of_memory(const struct groups *groups)
{
    cli_error(&groups->cli, "out of memory");
    return false;
}

bool group_rows_add_offsets(struct group_rows *rows, const struct pst_group_offsets *found)
{
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_group_offset *offset = &found->offsets[i];
        struct group_row *row =
            offset->offset < 0 ? NULL : group_rows_get(rows, offset->topic, offset->partition);

        if (row != NULL) {
            row->offsets.committed = offset->offset;
            row->leader_epoch = offset->leader_epoch;
        } else if (offset->offset >= 0) {
            return false;
        }
    }
    return true;
}

bool group_rows_add_committed(struct group_rows *rows, const struct groups *groups, const char *group,
                              const struct pst_group_offsets **ret)
{
    struct pst_error error;

    if (pst_group_offsets(groups->cli.client, group, NULL, 0, CLI_TIMEOUT_MS, ret, &error) != 0) {
        cli_report_error(&groups->cli, "offsets", &error);
        return false;
    }
    return group_rows_add_offsets(rows, *ret) || report_out_of_memory(groups);
}

bool group_rows_measure(struct group_rows *rows, const struct groups *groups)
{
    struct pst_offset_query *queries = calloc(rows->count * 2 + 1, sizeof *queries);
    struct offset_gaps *gaps = calloc(rows->count * 2 + 1, sizeof *gaps);
    struct pst_error error;
    bool fetched;

    if (queries == NULL || gaps == NULL) {
        free(queries);
        free(gaps);
        return report_out_of_memory(groups);
    }
    for (size_t i = 0; i < rows->count; i++) {
        queries[i] = (struct pst_offset_query){.topic = rows->rows[i].topic,
                                               .partition = rows->rows[i].partition,
                                               .timestamp_ms = PST_TIME_EARLIEST};
        queries[rows->count + i] = queries[i];
        queries[rows->count + i].timestamp_ms = PST_TIME_LATEST;
    }
    fetched =
        admin_list_offsets(groups->cli.client, queries, rows->count * 2, CLI_TIMEOUT_MS, gaps, &error) == 0;
    if (!fetched)
        cli_report_error(&groups->cli, "offsets", &error);
    for (size_t i = 0; fetched && i < rows->count; i++) {
        const struct pst_offset_query *start = &queries[i], *end = &queries[rows->count + i];
        struct group_row *row = &rows->rows[i];

        row->offsets.start = start->outcome.code == 0 ? start->offset : -1;
        row->offsets.end = end->outcome.code == 0 ? end->offset : -1;
        row->range_error = start->outcome.code != 0 ? start->outcome.code : end->outcome.code;
        consumer_count_gaps(&row->offsets, &gaps[rows->count + i]);
    }
    free(gaps);
    free(queries);
    return fetched;
}

/* ---- describe ---- */

static bool is_total_lag_exact(const struct lag_total *total)
{
    return total->records >= 0 && total->unknown == 0 && total->uncommitted == 0;
}

static void add_group_row(const struct groups *groups, const struct pst_group_info *group,
                          struct group_rows *rows, const struct group_row *row, const struct lag_total *total)
{
    struct buf *json = table_json();

    json_put_text(json, "group", str_of(group->group_id));
    json_put_text(json, "state", str_of(group->state));
    table_text(row->topic);
    table_number(row->partition);
    table_number(row->offsets.committed);
    table_number(row->offsets.end);
    table_number(consumer_lag(row->offsets));
    json_put_number(json, "missed", consumer_missed(row->offsets));
    table_text(row->member == NULL ? NULL : row->member->member_id);
    table_text(row->member == NULL ? NULL : row->member->host);
    table_text(row->member == NULL ? NULL : row->member->client_id);
    if (groups->tasks != NULL && groups->cli.json)
        row_tasks_put(groups->tasks, rows, row, json);
    json_put_known(json, "total_lag", total->records);
    json_put_bool(json, "total_lag_exact", is_total_lag_exact(total));
    waiting_topics_put(groups, row->topic, json);
    table_end_row();
}

static void print_total_lag(struct lag_total total)
{
    if (total.records < 0)
        printf("total lag unknown");
    else
        printf("total lag %s%" PRId64, is_total_lag_exact(&total) ? "" : "at least ", total.records);
    if (total.uncommitted > 0)
        printf("; records in partitions without a commit: %" PRId64, total.uncommitted);
    if (total.unknown > 0)
        printf("; partitions that cannot be read: %" PRId32, total.unknown);
    printf("\n");
}

void group_rows_print_missed(const struct group_rows *rows, const struct pst_group_info *info)
{
    const char *group = info->group_id;
    int64_t missed = 0;

    for (size_t i = 0; i < rows->count; i++)
        missed += consumer_missed(rows->rows[i].offsets);
    if (missed == 0)
        return;
    printf("missed: up to %" PRId64 " records were deleted before the group read them\n", missed);
    /* Share groups and redrives continue by themselves, and a reset would repeat their finished records. */
    if (strcmp(info->type, "share") == 0 || text_starts_with(group, REDRIVE_GROUP_PREFIX))
        return;
    /* A client chooses the group's name, so a name that a shell would interpret stays out of the command. */
    if (!topic_name_is_valid(str_of(group)) || group[0] == '-')
        group = "GROUP";
    printf("  To continue at the oldest records that are left, stop the members and run:\n"
           "  penstock groups reset-offsets %s --all-topics --shift-by 0 --execute\n",
           group);
}

bool group_rows_add_members(struct group_rows *rows, const struct pst_group_info *group)
{
    for (size_t m = 0; m < group->member_count; m++)
        for (size_t i = 0; i < group->members[m].partition_count; i++) {
            const struct pst_partition_name *name = &group->members[m].partitions[i];
            struct group_row *row = group_rows_get(rows, name->topic, name->partition);

            if (row == NULL)
                return false;
            row->member = &group->members[m];
        }
    return true;
}

bool group_rows_describe(struct group_rows *rows, const struct groups *groups,
                         const struct pst_group_info *group, const struct pst_group_offsets **ret)
{
    return group_rows_add_committed(rows, groups, group->group_id, ret) &&
           ((group_rows_add_members(rows, group) && group_rows_add_tasks(rows, groups->tasks)) ||
            report_out_of_memory(groups)) &&
           group_rows_measure(rows, groups);
}

/* Returns false after printing an error. */
static bool print_group(struct groups *groups, const struct pst_group_info *group)
{
    const struct pst_group_offsets *offsets = NULL;
    struct lag_total total = LAG_TOTAL_INIT;
    struct group_rows rows = {0};
    bool known = group_rows_describe(&rows, groups, group, &offsets);

    for (size_t i = 0; known && i < rows.count; i++)
        lag_total_add(&total, rows.rows[i].offsets);
    if (known && !groups->cli.json) {
        cli_printf(stdout, "%s  %s  %s  %zu member%s  coordinator %d\n", group->group_id, group->state,
                   group->assignor[0] != '\0' ? group->assignor
                   : groups->tasks != NULL    ? "streams group"
                                              : "-",
                   group->member_count, cli_plural(group->member_count), group->coordinator);
        if (groups->tasks != NULL)
            group_tasks_print(&groups->cli, groups->tasks, group, &rows);
    }
    table_begin(&groups->cli, "TOPIC:topic,>PART:partition,>COMMITTED:committed,>LOG-END:end,>LAG:lag,"
                              "~MEMBER:member,~HOST:host,~CLIENT:client");
    for (size_t i = 0; known && i < rows.count; i++)
        add_group_row(groups, group, &rows, &rows.rows[i], &total);
    table_end();
    if (known && !groups->cli.json && rows.count > 0) {
        waiting_topics_print(groups, &rows);
        group_rows_print_missed(&rows, group);
        print_total_lag(total);
    }
    free(rows.rows);
    pst_result_free(offsets);
    return known;
}

static void add_member_row(const struct groups *groups, const struct pst_group_member *member)
{
    struct buf *json = table_json();

    table_text(member->member_id);
    if (member->instance_id != NULL && !groups->cli.quiet)
        table_append(" (instance %s)", member->instance_id);
    json_put_text(json, "instance", str_of(member->instance_id));
    table_text(member->client_id);
    table_text(member->host);
    table_text(NULL);
    json_open(json, "partitions", '[');
    for (size_t i = 0; i < member->partition_count; i++) {
        const struct pst_partition_name *name = &member->partitions[i];

        if (i > 0 && strcmp(name->topic, member->partitions[i - 1].topic) == 0)
            table_append(",%d", name->partition);
        else
            table_append("%s%s:%d", i > 0 ? " " : "", name->topic, name->partition);
        json_open(json, NULL, '{');
        json_put_text(json, "topic", str_of(name->topic));
        json_put_number(json, "partition", name->partition);
        json_close(json, '}');
    }
    json_close(json, ']');
    if (groups->tasks != NULL)
        member_tasks_add(groups->tasks, member->member_id);
    table_end_row();
}

static bool print_members(struct groups *groups, const struct pst_group_info *group)
{
    if (!groups->cli.json && !groups->cli.quiet)
        cli_printf(stdout, "%s  %zu member%s\n", group->group_id, group->member_count,
                   cli_plural(group->member_count));
    table_begin(&groups->cli, "*MEMBER:member,CLIENT:client,HOST:host,ASSIGNMENT");
    for (size_t m = 0; m < group->member_count; m++) {
        json_put_text(table_json(), "group", str_of(group->group_id));
        add_member_row(groups, &group->members[m]);
    }
    table_end();
    return true;
}

/* Lists the names of all groups. Returns false after printing an error. */
static bool list_names(struct groups *groups, const char ***ret_names, const struct pst_group_list **ret)
{
    struct pst_error error;

    if (pst_list_groups(groups->cli.client, CLI_TIMEOUT_MS, ret, &error) != 0) {
        cli_report_error(&groups->cli, "list", &error);
        return false;
    }
    *ret_names = calloc((*ret)->count + 1, sizeof(const char *));
    if (*ret_names == NULL) {
        pst_result_free(*ret);
        return report_out_of_memory(groups);
    }
    for (size_t i = 0; i < (*ret)->count; i++)
        (*ret_names)[i] = (*ret)->groups[i].group_id;
    return true;
}

static int each_group(struct groups *groups,
                      bool (*show)(struct groups *groups, const struct pst_group_info *group))
{
    const struct pst_group_infos *found;
    const struct pst_group_list *all = NULL;
    const char **names = NULL;
    struct pst_error error;
    int code = CLI_OK;

    if (!cli_connect(&groups->cli) || (groups->shows_waiting && !waiting_topics_read(groups)) ||
        (groups->cli.argc == 1 && !list_names(groups, &names, &all)))
        return CLI_FAILED;
    if (pst_describe_groups(
            groups->cli.client, all != NULL ? names : (const char *const *)groups->cli.argv + 1,
            all != NULL ? all->count : (size_t)groups->cli.argc - 1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&groups->cli, "describe", &error);
        found = NULL;
        code = CLI_FAILED;
    }
    free(names);
    pst_result_free(all);
    if (found == NULL)
        return code;
    for (size_t i = 0; i < found->count; i++) {
        if (found->groups[i].code != 0 || strcmp(found->groups[i].state, "Dead") == 0) {
            cli_error(&groups->cli, "%s: %s", found->groups[i].group_id,
                      found->groups[i].code != 0 ? found->groups[i].text : "there is no such group");
            code = CLI_FAILED;
        } else if (!group_tasks_read(groups, &found->groups[i]) || !show(groups, &found->groups[i])) {
            code = CLI_FAILED;
        }
    }
    pst_result_free(found);
    return code;
}

static bool print_any_group(struct groups *groups, const struct pst_group_info *group)
{
    return strcmp(group->type, "share") == 0 ? groups_print_share(groups, group) : print_group(groups, group);
}

static int groups_describe(void *arg)
{
    return each_group(arg, print_any_group);
}

static int members(void *arg)
{
    return each_group(arg, print_members);
}

/* ---- delete ---- */

/* DeleteGroups cannot only validate, so a dry run derives each outcome from the group's state. */
static pst_err_t predict_group_removals(struct pst_client *client, struct pst_group_removal *removals,
                                        size_t count, int64_t timeout_ms, struct pst_error *error)
{
    for (size_t i = 0; i < count; i++) {
        struct pst_outcome *outcome = &removals[i].outcome;
        const struct pst_group_infos *found;

        if (pst_describe_groups(client, &removals[i].group_id, 1, timeout_ms, &found, error) != 0)
            return error->code;
        outcome->code = found->groups->code;
        if (outcome->code == 0 && strcmp(found->groups->state, "Dead") == 0)
            outcome->code = KAFKA_GROUP_ID_NOT_FOUND;
        else if (found->groups->member_count > 0)
            outcome->code = KAFKA_NON_EMPTY_GROUP;
        snprintf(outcome->text, sizeof outcome->text, "%s", pst_err_text(outcome->code));
        pst_result_free(found);
    }
    return 0;
}

static int delete_groups(void *arg)
{
    struct groups *groups = arg;
    size_t count = (size_t)groups->cli.argc - 1;
    struct pst_group_removal *removals = calloc(count + 1, sizeof *removals);
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    int code = CLI_OK;

    for (size_t i = 0; removals != NULL && i < count; i++)
        removals[i].group_id = groups->cli.argv[i + 1];
    if (!cli_connect(&groups->cli)) {
        free(removals);
        return CLI_FAILED;
    }
    if (removals == NULL || (groups->cli.dry_run ? predict_group_removals : pst_delete_groups)(
                                groups->cli.client, removals, count, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&groups->cli, "delete", &error);
        free(removals);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < count; i++) {
        if (groups->cli.dry_run)
            warn_of_queue_part(&groups->cli, removals[i].group_id);
        if (removals[i].outcome.code != 0) {
            cli_report_code(&groups->cli, removals[i].outcome.code, removals[i].outcome.text, "%s",
                            removals[i].group_id);
            code = CLI_FAILED;
        } else {
            cli_print_change(&groups->cli, "delete", "deleted", "group", removals[i].group_id);
            warn_of_kept_redrive_group(&groups->cli, removals[i].group_id);
        }
    }
    free(removals);
    return code;
}

static const struct cli_verb verbs[] = {{"list", "", groups_list},
                                        {"describe", "[GROUP]...", groups_describe},
                                        {"members", "[GROUP]...", members},
                                        {"reset-offsets", "GROUP", groups_reset},
                                        {"delete-offsets", "GROUP", groups_delete_offsets},
                                        {"delete", "GROUP...", delete_groups},
                                        {NULL, NULL, NULL}};

const struct cli_syntax groups_syntax = {
    .command = "groups", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_groups(int argc, char **argv)
{
    struct groups groups = {0};
    int code = cli_read(&groups.cli, &groups_syntax, argc, argv, &groups);

    if (code == CLI_OK)
        code = cli_run_verb(&groups.cli, &groups);
    waiting_topics_free(&groups.waiting);
    pst_result_free(groups.tasks);
    cli_end(&groups.cli);
    return code;
}
