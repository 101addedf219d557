/* penstock groups reset-offsets and delete-offsets. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/lines.h"
#include "client/cli/core/print.h"
#include "client/cli/core/queue_warnings.h"
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"
#include "common/arena.h"
#include "common/str.h"
#include "protocol/error_codes.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define LINES_BYTES_MAX ((size_t)1 << 30)

/* The partitions of a reset or a deletion, and the memory that holds their topic names. */
struct plan_of_rows {
    struct group_rows rows;
    char *names[GROUP_TOPICS_MAX];
    const struct pst_group_offsets *committed;
    const struct pst_share_offsets *started; /* replaces `committed` for a share group */
    struct arena *lines;                     /* holds the topic names from --from-file */
};

static void free_plan(struct plan_of_rows *plan)
{
    for (size_t i = 0; i < GROUP_TOPICS_MAX; i++)
        free(plan->names[i]);
    free(plan->rows.rows);
    arena_free(plan->lines);
    pst_result_free(plan->committed);
    pst_result_free(plan->started);
}

/* ---- choosing partitions ---- */

/* Adds the partitions of a list such as "0,1,2". */
static bool add_listed(struct group_rows *rows, const struct groups *groups, const char *topic,
                       const char *list)
{
    do {
        size_t length = strcspn(list, ",");
        int64_t partition;

        if (!str_parse_i64(str_of_bytes(list, length), &partition) || partition < 0 ||
            partition > INT32_MAX || group_rows_get(rows, topic, (int32_t)partition) == NULL) {
            cli_error(&groups->cli, "-t %s:%s: expected partition numbers", topic, list);
            return false;
        }
        list += length + (list[length] == ',');
    } while (*list != '\0');
    return true;
}

/* Adds the partitions that TOPIC or TOPIC:0,1,2 selects. The rows borrow *ret_name, which the caller frees.
 * Returns false after printing an error, or if memory runs out. */
static bool add_topic_rows(struct group_rows *rows, const struct groups *groups, const char *word,
                           char **ret_name)
{
    char *name = strdup(word);
    char *colon = name == NULL ? NULL : strchr(name, ':');
    int32_t count;

    *ret_name = name;
    if (name == NULL)
        return false;
    if (colon != NULL) {
        *colon = '\0';
        return add_listed(rows, groups, name, colon + 1);
    }
    if (!cli_partition_count(&groups->cli, name, &count))
        return false;
    for (int32_t i = 0; i < count; i++)
        if (group_rows_get(rows, name, i) == NULL)
            return false;
    return true;
}

/* Adds the rows that the flags select, with the group's committed offsets. */
static bool choose_rows(struct plan_of_rows *plan, const struct groups *groups, const char *group)
{
    struct group_rows committed = {0};
    struct group_rows *to = groups->all_topics ? &plan->rows : &committed;

    for (size_t i = 0; i < groups->topic_count; i++)
        if (!add_topic_rows(&plan->rows, groups, groups->topics[i], &plan->names[i]))
            return false;
    if (groups->is_share ? !group_rows_add_share(to, groups, group, &plan->started)
                         : !group_rows_add_committed(to, groups, group, &plan->committed)) {
        free(committed.rows);
        return false;
    }
    for (size_t i = 0; i < committed.count; i++)
        for (size_t k = 0; k < plan->rows.count; k++)
            if (plan->rows.rows[k].partition == committed.rows[i].partition &&
                strcmp(plan->rows.rows[k].topic, committed.rows[i].topic) == 0)
                plan->rows.rows[k].offsets.committed = committed.rows[i].offsets.committed;
    free(committed.rows);
    return true;
}

/* ---- new offsets ---- */

/* Sets each row's target to the first offset at or after the time, or to -1. Returns false after printing
 * an error. */
static bool find_offsets_at_time(struct plan_of_rows *plan, const struct groups *groups)
{
    struct pst_offset_query *queries = calloc(plan->rows.count + 1, sizeof *queries);
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    int64_t time_ms =
        groups->reset_value < 0 ? 0 : groups->reset_value; /* negative times have other meanings */
    bool found;

    for (size_t i = 0; queries != NULL && i < plan->rows.count; i++)
        queries[i] = (struct pst_offset_query){.topic = plan->rows.rows[i].topic,
                                               .partition = plan->rows.rows[i].partition,
                                               .timestamp_ms = time_ms};
    found = queries != NULL &&
            pst_list_offsets(groups->cli.client, queries, plan->rows.count, CLI_TIMEOUT_MS, &error) == 0;
    if (!found)
        cli_report_error(&groups->cli, "offsets", &error);
    for (size_t i = 0; found && i < plan->rows.count; i++) {
        plan->rows.rows[i].target = queries[i].offset;
        if (plan->rows.rows[i].range_error == 0)
            plan->rows.rows[i].range_error = queries[i].outcome.code;
    }
    free(queries);
    return found;
}

/* `value` is the offset or the shift that the user gave.  Warns even with -q. */
static void warn_of_clamped_offset(const struct groups *groups, const struct group_row *row, int64_t value)
{
    int64_t wanted = value;

    if (groups->reset == RESET_SHIFT && __builtin_add_overflow(row->offsets.committed, value, &wanted))
        wanted = INT64_MAX;
    if ((groups->reset == RESET_OFFSET || (groups->reset == RESET_SHIFT && value != 0)) &&
        wanted != row->target)
        cli_error(&groups->cli,
                  "warning: %s %d: offset %" PRId64 " is %s of the log, so the new offset is %" PRId64,
                  row->topic, row->partition, wanted,
                  wanted > row->target ? "beyond the end" : "before the start", row->target);
}

/* Sets each row's target to the new offset. Returns false after printing an error. */
static bool move_rows(struct plan_of_rows *plan, const struct groups *groups)
{
    bool has_own_values = groups->reset == RESET_TIME || groups->reset_file != NULL;

    if (groups->reset == RESET_TIME && !find_offsets_at_time(plan, groups))
        return false;
    for (size_t i = 0; i < plan->rows.count; i++) {
        struct group_row *row = &plan->rows.rows[i];
        int64_t value = has_own_values ? row->target : groups->reset_value;
        const char *refusal = "there is no such partition";

        if (row->range_error == 0) {
            refusal = offset_reset_target(groups->reset, value, row->offsets, &row->target);
        } else if (row->range_error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
            cli_report_code(&groups->cli, row->range_error, NULL, "%s %d", row->topic, row->partition);
            return false;
        }
        if (refusal != NULL) {
            cli_error(&groups->cli, "%s %d: %s", row->topic, row->partition, refusal);
            return false;
        }
        warn_of_clamped_offset(groups, row, value);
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
static bool add_line(struct plan_of_rows *plan, struct str line)
{
    char separator = memchr(line.at, ',', line.length) != NULL ? ',' : ';';
    struct str topic, partition, offset;
    int64_t partition_number, target;
    struct group_row *row;
    char *name;

    if (!str_next_part(&line, separator, &topic) || !str_next_part(&line, separator, &partition) ||
        !str_next_part(&line, separator, &offset) || !has_only_empty_fields(line) ||
        !str_parse_i64(unquote_csv_field(partition), &partition_number) ||
        !str_parse_i64(unquote_csv_field(offset), &target) || partition_number < 0 ||
        partition_number > INT32_MAX || target < 0)
        return false;
    topic = unquote_csv_field(topic);
    if (topic.length == 0 || memchr(topic.at, '\0', topic.length) != NULL)
        return false;
    name = arena_str_dup(plan->lines, topic);
    row = name == NULL ? NULL : group_rows_get(&plan->rows, name, (int32_t)partition_number);
    if (row != NULL)
        row->target = target;
    return row != NULL;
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

static bool read_rows(struct plan_of_rows *plan, const struct groups *groups)
{
    bool is_input = strcmp(groups->reset_file, "-") == 0;
    struct lines lines = {.cli = &groups->cli,
                          .file = is_input ? stdin : fopen(groups->reset_file, "r"),
                          .name = groups->reset_file};
    enum lines_result result = LINES_FAILED;
    size_t length;
    char *line;

    plan->lines = arena_new(LINES_BYTES_MAX);
    if (lines.file == NULL)
        cli_error(&groups->cli, "%s: %s", groups->reset_file, strerror(errno));
    while (lines.file != NULL && plan->lines != NULL &&
           (result = lines_next(&lines, &line, &length)) == LINES_MORE) {
        struct str text = str_of_bytes(line, length);

        if (has_only_empty_fields(text) || add_line(plan, text))
            continue;
        cli_error(&groups->cli, "%s, line %llu: expected TOPIC,PARTITION,OFFSET%s", groups->reset_file,
                  (unsigned long long)lines.number,
                  has_group_column(text)
                      ? ", but the line starts with a group; keep one group's lines, and remove that column"
                      : "");
        result = LINES_FAILED;
        break;
    }
    if (result == LINES_END && plan->rows.count == 0) {
        cli_error(&groups->cli, "%s: the file has no offsets", groups->reset_file);
        result = LINES_FAILED;
    }
    if (lines.file != NULL && !is_input)
        fclose(lines.file);
    lines_free(&lines);
    return result == LINES_END;
}

/* Returns false after printing an error if the file has a partition that -t does not select. */
static bool check_selected_rows(struct plan_of_rows *plan, const struct groups *groups)
{
    struct group_rows selected = {0};
    bool is_valid = true;

    for (size_t i = 0; is_valid && i < groups->topic_count; i++)
        is_valid = add_topic_rows(&selected, groups, groups->topics[i], &plan->names[i]);
    for (size_t i = 0; is_valid && groups->topic_count > 0 && i < plan->rows.count; i++) {
        const struct group_row *row = &plan->rows.rows[i];

        is_valid = false;
        for (size_t k = 0; !is_valid && k < selected.count; k++)
            is_valid = selected.rows[k].partition == row->partition &&
                       strcmp(selected.rows[k].topic, row->topic) == 0;
        if (!is_valid)
            cli_error(&groups->cli,
                      "%s has %s %d, which --topic does not select; remove its line, or omit --topic",
                      groups->reset_file, row->topic, row->partition);
    }
    free(selected.rows);
    return is_valid;
}

/* ---- reset ---- */

static struct buf *begin_row_json(const char *group, const struct group_row *row)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "group", str_of(group));
    json_put_text(json, "topic", str_of(row->topic));
    json_put_number(json, "partition", row->partition);
    return json;
}

static void print_plan(const struct plan_of_rows *plan, const struct groups *groups, const char *group)
{
    table_begin(&groups->cli, "TOPIC:topic,>PARTITION:partition,>NEW-OFFSET:offset");
    for (size_t i = 0; i < plan->rows.count; i++) {
        const struct group_row *row = &plan->rows.rows[i];

        if (groups->export_csv) {
            cli_printf(stdout, "%s,%d,%" PRId64 "\n", row->topic, row->partition, row->target);
            continue;
        }
        json_put_text(table_json(), "group", str_of(group));
        table_text(row->topic);
        table_number(row->partition);
        table_number(row->target);
        table_end_row();
    }
    table_end();
}

/* Returns false after printing an error. */
static bool commit_plan(const struct plan_of_rows *plan, const struct groups *groups, const char *group)
{
    struct pst_commit *commits = calloc(plan->rows.count + 1, sizeof *commits);
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    bool done;

    for (size_t i = 0; commits != NULL && i < plan->rows.count; i++)
        commits[i] = (struct pst_commit){.topic = plan->rows.rows[i].topic,
                                         .partition = plan->rows.rows[i].partition,
                                         .offset = plan->rows.rows[i].target,
                                         .leader_epoch = -1};
    done = commits != NULL &&
           (groups->is_share ? pst_alter_share_group_offsets : pst_alter_group_offsets)(
               groups->cli.client, group, commits, plan->rows.count, CLI_TIMEOUT_MS, &error) == 0;
    if (!done)
        cli_report_error(&groups->cli, group, &error);
    for (size_t i = 0; done && i < plan->rows.count; i++) {
        if (commits[i].outcome.code == 0)
            continue;
        cli_report_code(&groups->cli, commits[i].outcome.code, commits[i].outcome.text, "%s %d",
                        commits[i].topic, commits[i].partition);
        done = false;
    }
    free(commits);
    return done;
}

/* Sets groups->is_share for a share group. With must_be_idle it refuses a group with members, which would
 * continue from their own positions and overwrite new offsets. Returns false after printing an error. */
static bool inspect_group(struct groups *groups, const char *group, bool must_be_idle)
{
    const struct pst_group_infos *found;
    const struct pst_group_info *info;
    struct pst_error error;
    bool is_share, usable = false;

    if (pst_describe_groups(groups->cli.client, &group, 1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&groups->cli, group, &error);
        return false;
    }
    info = &found->groups[0];
    is_share = strcmp(info->type, "share") == 0;
    if (groups->is_share && !is_share && info->code == 0 && strcmp(info->state, "Dead") != 0)
        cli_error(&groups->cli, "%s is a %s group: leave out --share, or choose another name", group,
                  strcmp(info->type, "streams") == 0 ? "streams" : "consumer");
    else if (is_share && groups->refuses_share)
        cli_error(&groups->cli, "%s is a share group: change it with penstock groups", group);
    else if (must_be_idle && info->member_count > 0)
        cli_error(&groups->cli, "%s has %zu member%s (%s): stop them first", group, info->member_count,
                  cli_plural(info->member_count), info->state);
    else
        usable = true;
    groups->is_share |= is_share;
    pst_result_free(found);
    return usable;
}

static bool has_row_of_topic(const struct group_rows *rows, const char *topic)
{
    for (size_t i = 0; i < rows->count; i++)
        if (strcmp(rows->rows[i].topic, topic) == 0)
            return true;
    return false;
}

int groups_reset(void *arg)
{
    struct groups *groups = arg;
    const char *group = groups->cli.argv[1];
    struct plan_of_rows plan = {0};
    bool done;

    if (!groups->has_reset)
        return cli_usage(&groups->cli,
                         "give the new position: --to-earliest, --to-latest, --to-datetime, ...");
    if (groups->reset_file == NULL && groups->topic_count == 0 && !groups->all_topics)
        return cli_usage(&groups->cli, "select partitions with --topic TOPIC or --all-topics");
    done = cli_connect(&groups->cli) && inspect_group(groups, group, true) &&
           (groups->reset_file != NULL ? read_rows(&plan, groups) && check_selected_rows(&plan, groups)
                                       : choose_rows(&plan, groups, group)) &&
           group_rows_measure(&plan.rows, groups);
    done = done && move_rows(&plan, groups) && (!groups->cli.execute || commit_plan(&plan, groups, group));
    if (done && groups->is_share && has_row_of_topic(&plan.rows, group))
        warn_of_queue_reset(&groups->cli, group);
    if (done && groups->on_done != NULL)
        groups->on_done(group, &plan.rows);
    if (done && !groups->cli.quiet)
        print_plan(&plan, groups, group);
    if (done && !groups->cli.execute && !groups->cli.quiet && !groups->export_csv && !groups->cli.json)
        puts("Nothing was changed; add --execute to apply these offsets.");
    free_plan(&plan);
    return done ? CLI_OK : CLI_FAILED;
}

/* ---- delete ---- */

int groups_delete_offsets(void *arg)
{
    struct groups *groups = arg;
    const char *group = groups->cli.argv[1];
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    struct pst_offset_removal *removals = NULL;
    struct plan_of_rows plan = {0};
    bool done;

    if (groups->topic_count == 0)
        return cli_usage(&groups->cli, "select partitions with --topic TOPIC");
    if (!cli_connect(&groups->cli) || !inspect_group(groups, group, false))
        return CLI_FAILED;
    if (groups->is_share)
        return groups_delete_share_offsets(groups, group);
    done = choose_rows(&plan, groups, group);
    if (done)
        warn_of_redrive_offset_deletion(&groups->cli, group);
    if (done && groups->cli.dry_run) {
        cli_print_preview(&groups->cli, "delete offsets of", "group", group, (int64_t)plan.rows.count,
                          "partitions");
        free_plan(&plan);
        return CLI_OK;
    }
    if (done) {
        removals = calloc(plan.rows.count + 1, sizeof *removals);
        for (size_t i = 0; removals != NULL && i < plan.rows.count; i++)
            removals[i] = (struct pst_offset_removal){.topic = plan.rows.rows[i].topic,
                                                      .partition = plan.rows.rows[i].partition};
        done = removals != NULL && pst_delete_group_offsets(groups->cli.client, group, removals,
                                                            plan.rows.count, CLI_TIMEOUT_MS, &error) == 0;
        if (!done)
            cli_report_error(&groups->cli, group, &error);
    }
    for (size_t i = 0; done && i < plan.rows.count; i++) {
        if (removals[i].outcome.code == 0)
            continue;
        cli_report_code(&groups->cli, removals[i].outcome.code, removals[i].outcome.text, "%s %d",
                        removals[i].topic, removals[i].partition);
        done = false;
    }
    for (size_t i = 0; done && groups->cli.json && !groups->cli.quiet && i < plan.rows.count; i++) {
        json_put_text(begin_row_json(group, &plan.rows.rows[i]), "outcome", STR_LITERAL("deleted"));
        json_line_end(stdout);
    }
    if (done && !groups->cli.json && !groups->cli.quiet)
        printf("deleted the offsets of %zu partition%s\n", plan.rows.count, cli_plural(plan.rows.count));
    if (done && groups->on_done != NULL)
        groups->on_done(group, &plan.rows);
    free(removals);
    free_plan(&plan);
    return done ? CLI_OK : CLI_FAILED;
}
