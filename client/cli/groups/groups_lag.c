/* penstock groups describe: the table of one group. */
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"
#include "client/cli/ops/cli_holder.h"
#include "protocol/access/redrive_group.h"
#include "protocol/access/topic_name.h"

#include <inttypes.h>
#include <math.h>

#define HOUR_S 3600
#define DAY_S  86400

/* Two units are enough, and keep the column narrow. */
void table_time_lag(int64_t age_ms)
{
    int64_t seconds = age_ms / 1000;
    char text[UNITS_TEXT_BYTES];

    seconds -= seconds % (seconds >= DAY_S ? HOUR_S : seconds >= HOUR_S ? 60 : 1);
    table_text(age_ms < 0    ? NULL
               : age_ms == 0 ? "0s"
                             : units_format_duration(seconds == 0 ? age_ms : seconds * 1000, text));
    json_put_real(table_json(), "lag_s", age_ms < 0 ? NAN : (double)age_ms / 1000);
}

/* `letters` is NULL unless it is a share group. */
static void add_group_row(const struct groups *groups, const struct group_state *group,
                          const struct partition_lag *row, const struct group_letters *letters)
{
    static const struct group_reader none;
    const struct group_reader *member = row->member != NULL ? row->member : &none;
    struct buf *json = table_json();

    json_put_text(json, "group", group->name);
    if (letters != NULL)
        json_put_text(json, "type", group->type);
    json_put_text(json, "state", group->state);
    table_str(row->topic);
    table_number(row->partition);
    table_number(row->offsets.committed);
    table_number(row->offsets.end);
    table_number(partition_lag_records(row));
    table_time_lag(partition_lag_age_ms(row));
    json_put_number(json, "held", row->held);
    json_put_number(json, "missed", consumer_missed(row->offsets));
    if (letters != NULL) {
        table_number(row->member_count);
    } else {
        table_str(member->id);
        table_str(member->host);
        table_str(member->client_id);
    }
    if (group->tasks != NULL && groups->cli.json)
        row_tasks_put(groups, group, row, json);
    json_put_known(json, "total_lag", group->lags.total.records);
    json_put_bool(json, "total_lag_exact", is_total_lag_exact(&group->lags.total));
    if (group->holder != NULL)
        holder_put(group->holder, json);
    if (letters != NULL) {
        json_put_text(json, "dead_letter_topic",
                      letters->topic[0] == '\0' ? str_null() : str_of(letters->topic));
        json_put_known(json, "dead_letters", letters->count);
    }
    waiting_topics_put(groups, groups_text(groups, row->topic), json);
    table_end_row();
}

static void print_missed_records(const struct group_state *group)
{
    /* A client chooses the group's name, so a name that a shell would interpret stays out of the command. */
    struct str name =
        topic_name_is_valid(group->name) && group->name.at[0] != '-' ? group->name : STR_LITERAL("GROUP");
    int64_t missed = 0;

    for (int32_t i = 0; i < group->lags.count; i++)
        missed += consumer_missed(group->lags.at[i].offsets);
    if (missed == 0)
        return;
    printf("missed: up to %" PRId64 " records were deleted before the group read them\n", missed);
    /* Share groups and redrives continue by themselves, and a reset would repeat their finished records. */
    if (!group_is_share(group) && !str_starts_with(group->name, REDRIVE_GROUP_PREFIX))
        printf("  To continue at the oldest records that are left, stop the members and run:\n"
               "  penstock groups reset-offsets %.*s --all-topics --shift-by 0 --execute\n",
               STR_FORMAT(name));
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

void groups_print_lag(const struct groups *groups, const struct group_state *group)
{
    const struct cli *cli = &groups->cli;
    bool is_share = group_is_share(group);
    struct str kind = is_share                      ? STR_LITERAL("share group")
                      : group->tasks != NULL        ? STR_LITERAL("streams group")
                      : group->assignor.length == 0 ? STR_LITERAL("-")
                                                    : group->assignor;
    struct group_letters letters = {0};

    if (group->holder != NULL)
        holders_name(groups->client.sender, groups->client.arena, group->holder, 1, 0);
    if (is_share)
        group_letters_read(groups, groups_text(groups, group->name), &letters);
    if (!cli->json)
        cli_printf(stdout, "%.*s  %.*s  %.*s  %d member%s  coordinator %d\n", STR_FORMAT(group->name),
                   STR_FORMAT(group->state), STR_FORMAT(kind), group->member_count,
                   cli_plural((uint64_t)group->member_count), group->coordinator);
    if (!cli->json && group->tasks != NULL)
        group_tasks_print(groups, group);
    table_begin(
        cli,
        is_share
            ? "TOPIC:topic,>PARTITION:partition,>START:start,>LOG-END:end,>LAG:lag,>TIME-LAG,>MEMBERS:members"
            : "TOPIC:topic,>PART:partition,>COMMITTED:committed,>LOG-END:end,>LAG:lag,>TIME-LAG,"
              "~MEMBER:member,~HOST:host,~CLIENT:client");
    for (int32_t i = 0; i < group->lags.count; i++)
        add_group_row(groups, group, &group->lags.at[i], is_share ? &letters : NULL);
    table_end();
    if (cli->json)
        return;
    waiting_topics_print(groups, &group->lags);
    if (is_share)
        group_letters_print(&letters);
    print_missed_records(group);
    if (group->holder != NULL)
        cli_print_holder(cli, stdout, group->holder, "held: %" PRId64 " record%s%s, by ",
                         group_lag_held(&group->lags), cli_plural((uint64_t)group_lag_held(&group->lags)),
                         is_share ? "" : " for consumers with read_committed");
    if (str_starts_with(group->name, REDRIVE_GROUP_PREFIX))
        puts("This group records which dead letters were sent back or discarded.  It has no application.");
    else if (group->lags.count > 0)
        print_total_lag(group->lags.total);
}
