#include "client/cli/kafka/kafka_groups_tables.h"
#include "client/cli/core/print.h"
#include "client/cli/kafka/tools.h"
#include "common/minmax.h"
#include "protocol/ops/groups/lag.h"

#include <inttypes.h>
#include <stdlib.h>

#define ASSIGNMENT_WIDTH 20

struct member_widths {
    int group, id, host, client;
    int instance; /* 0 without static members */
};

static struct member_widths measure_members(const struct pst_group_info *group)
{
    struct member_widths widths = {.group = tool_widen(GROUP_COLUMN_WIDTH, group->group_id),
                                   .id = GROUP_COLUMN_WIDTH,
                                   .host = GROUP_COLUMN_WIDTH,
                                   .client = GROUP_COLUMN_WIDTH,
                                   .instance = 0};

    for (size_t i = 0; i < group->member_count; i++) {
        const struct pst_group_member *member = &group->members[i];

        widths.id = tool_widen(widths.id, member->member_id);
        widths.host = tool_widen(widths.host, member->host);
        widths.client = tool_widen(widths.client, member->client_id);
        if (member->instance_id != NULL)
            widths.instance =
                tool_widen(tool_widen(widths.instance, "GROUP-INSTANCE-ID"), member->instance_id);
    }
    return widths;
}

static int topic_column_width(const struct offsets_plan *plan)
{
    size_t width = GROUP_COLUMN_WIDTH;

    for (int32_t i = 0; i < plan->count; i++)
        width = max_size(width, plan->at[i].topic.length);
    return (int)width;
}

static void print_offset_cell(bool is_known, int64_t number)
{
    if (is_known)
        printf("%-15" PRId64 " ", number);
    else
        printf("%-15s ", "-");
}

static void print_offset_rows(const struct groups *groups, const struct pst_group_info *group,
                              const struct group_lag *rows)
{
    static const struct group_reader none = {{"-", 1}, {"-", 1}, {"-", 1}};
    struct member_widths widths = measure_members(group);
    int topic_width = GROUP_COLUMN_WIDTH;

    for (int32_t i = 0; i < rows->count; i++)
        topic_width = tool_widen(topic_width, groups_text(groups, rows->at[i].topic));
    printf("%-*s %-*s PARTITION  %sCURRENT-OFFSET  LOG-END-OFFSET  LAG             %-*s %-*s CLIENT-ID\n",
           widths.group, "GROUP", topic_width, "TOPIC", groups->is_verbose ? "LEADER-EPOCH    " : "",
           widths.id, "CONSUMER-ID", widths.host, "HOST");
    for (const struct partition_lag *row = rows->at; row < rows->at + rows->count; row++) {
        const struct group_reader *member = row->member != NULL ? row->member : &none;
        int64_t committed = row->offsets.committed, end = row->offsets.end;

        if (committed < 0 && row->member == NULL)
            continue;
        cli_printf(stdout, "%-*s %-*.*s %-10d ", widths.group, group->group_id, topic_width,
                   STR_FORMAT(row->topic), row->partition);
        if (groups->is_verbose)
            print_offset_cell(row->leader_epoch >= 0, row->leader_epoch);
        print_offset_cell(committed >= 0, committed);
        print_offset_cell(end >= 0, end);
        print_offset_cell(committed >= 0 && end >= 0, end - committed);
        cli_printf(stdout, "%-*.*s %-*.*s %.*s\n", widths.id, STR_FORMAT(member->id), widths.host,
                   STR_FORMAT(member->host), STR_FORMAT(member->client_id));
    }
}

bool group_table_offsets(struct groups *groups, const struct pst_group_info *group)
{
    struct group_state state = {str_of(group->group_id), group->coordinator, str_of(group->type)};

    arena_clear(groups->client.arena);
    if (!groups_read_lag(&groups->client, &state, 1) || !group_is_known(&groups->client, &state, KAFKA_NONE))
        return groups_report(groups, group->group_id);
    if (state.lags.count > 0)
        print_offset_rows(groups, group, &state.lags);
    return true;
}

bool group_table_state(const struct groups *groups, const struct pst_group_info *group)
{
    int group_width = tool_widen(GROUP_COLUMN_WIDTH, group->group_id), width;
    const struct pst_cluster *cluster;
    char coordinator[300] = "-";
    struct pst_error error;

    if (pst_describe_cluster(groups->cli.client, CLI_TIMEOUT_MS, &cluster, &error) != 0) {
        cli_report_error(&groups->cli, "describe", &error);
        return false;
    }
    for (size_t i = 0; i < cluster->broker_count; i++)
        if (cluster->brokers[i].id == group->coordinator)
            snprintf(coordinator, sizeof coordinator, "%s:%d  (%d)", cluster->brokers[i].host,
                     cluster->brokers[i].port, group->coordinator);
    pst_result_free(cluster);
    width = tool_widen(25, coordinator);
    printf("%-*s %-*s ASSIGNMENT-STRATEGY  STATE                %s#MEMBERS\n", group_width, "GROUP", width,
           "COORDINATOR (ID)", groups->is_verbose ? "GROUP-EPOCH     TARGET-ASSIGNMENT-EPOCH   " : "");
    cli_printf(stdout, "%-*s %-*s %-20s %-20s ", group_width, group->group_id, width, coordinator,
               group->assignor[0] != '\0' ? group->assignor : "-", group->state);
    if (groups->is_verbose) {
        print_offset_cell(group->epoch >= 0, group->epoch);
        printf("%-25s ", "-");
    }
    printf("%zu\n", group->member_count);
    return true;
}

static void print_member_cells(struct member_widths widths, const char *group,
                               const struct pst_group_member *member)
{
    cli_printf(stdout, "%-*s %-*s ", widths.group, group, widths.id, member->member_id);
    if (widths.instance > 0)
        cli_printf(stdout, "%-*s ", widths.instance, member->instance_id != NULL ? member->instance_id : "");
    cli_printf(stdout, "%-*s %-*s ", widths.host, member->host, widths.client, member->client_id);
}

/* Returns the length of a text such as "a:0,1;b:0", and prints it unless `out` is NULL. */
static int put_member_assignment(const struct pst_group_member *member, FILE *out)
{
    char cell[GROUP_TOPIC_BYTES + 16] = "-";
    int length = 0;

    for (size_t i = 0; i < member->partition_count || i == 0; i++) {
        const struct pst_partition_name *names = member->partitions;

        if (i > 0 && strcmp(names[i].topic, names[i - 1].topic) == 0)
            snprintf(cell, sizeof cell, ",%d", names[i].partition);
        else if (member->partition_count > 0)
            snprintf(cell, sizeof cell, "%s%s:%d", i > 0 ? ";" : "", names[i].topic, names[i].partition);
        if (out != NULL)
            cli_printf(out, "%s", cell);
        length += (int)strlen(cell);
    }
    return length;
}

static int assignment_column_width(const struct pst_group_info *group)
{
    int width = ASSIGNMENT_WIDTH;

    for (size_t i = 0; i < group->member_count; i++) {
        int length = put_member_assignment(&group->members[i], NULL);

        width = length > width ? length : width;
    }
    return width;
}

/* The library reports neither a member's epoch nor its target. */
static void print_assignment_cells(const struct pst_group_member *member, int width)
{
    printf("%-15s ", "-");
    width -= put_member_assignment(member, stdout);
    printf("%*s %-15s %-*s", width, "", "-", ASSIGNMENT_WIDTH, "-");
}

void group_table_members(const struct pst_group_info *group, bool is_verbose)
{
    static const struct pst_group_member heading = {.member_id = "CONSUMER-ID",
                                                    .instance_id = "GROUP-INSTANCE-ID",
                                                    .client_id = "CLIENT-ID",
                                                    .host = "HOST"};
    struct member_widths widths = measure_members(group);
    int assignment_width = assignment_column_width(group);

    print_member_cells(widths, "GROUP", &heading);
    printf("%-15s ", "#PARTITIONS");
    if (is_verbose)
        printf("CURRENT-EPOCH   %-*s TARGET-EPOCH    %-*s", assignment_width, "CURRENT-ASSIGNMENT",
               ASSIGNMENT_WIDTH, "TARGET-ASSIGNMENT");
    putchar('\n');
    for (size_t i = 0; i < group->member_count; i++) {
        print_member_cells(widths, group->group_id, &group->members[i]);
        printf("%-15zu ", group->members[i].partition_count);
        if (is_verbose)
            print_assignment_cells(&group->members[i], assignment_width);
        putchar('\n');
    }
}

void group_table_reset(const char *group, const struct offsets_plan *plan)
{
    static bool has_heading; /* several groups share one table */
    int group_width = tool_widen(GROUP_COLUMN_WIDTH, group), topic_width = topic_column_width(plan);

    if (!has_heading)
        printf("\n%-*s %-*s PARTITION  NEW-OFFSET\n", group_width, "GROUP", topic_width, "TOPIC");
    has_heading = true;
    for (int32_t i = 0; i < plan->count; i++)
        cli_printf(stdout, "%-*s %-*.*s %-10d %" PRId64 "\n", group_width, group, topic_width,
                   STR_FORMAT(plan->at[i].topic), plan->at[i].partition, plan->at[i].target);
}

void group_table_deleted(const char *group, const struct offsets_plan *plan)
{
    int width = topic_column_width(plan);

    cli_printf(stdout, "Request succeeded for deleting offsets from group %s.\n", group);
    printf("\n%-*s PARTITION  %-15s\n", width, "TOPIC", "STATUS");
    for (int32_t i = 0; i < plan->count; i++)
        cli_printf(stdout, "%-*.*s %-10d %-15s\n", width, STR_FORMAT(plan->at[i].topic),
                   plan->at[i].partition, "Successful");
}
