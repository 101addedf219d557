/* The parts of `penstock groups` that differ for share groups. */
#include "client/cli/core/print.h"
#include "client/cli/core/queue_warnings.h"
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"
#include "common/compare.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

bool group_rows_add_share(struct group_rows *rows, const struct groups *groups, const char *group,
                          const struct pst_share_offsets **ret)
{
    struct pst_error error;

    if (pst_share_group_offsets(groups->cli.client, group, CLI_TIMEOUT_MS, ret, &error) != 0) {
        cli_report_error(&groups->cli, "offsets", &error);
        return false;
    }
    for (size_t i = 0; i < (*ret)->count; i++) {
        const struct pst_share_offset *offset = &(*ret)->offsets[i];
        struct group_row *row = group_rows_get(rows, offset->topic, offset->partition);

        if (row == NULL || offset->code != 0) {
            cli_report_code(&groups->cli, row == NULL ? PST_ERR_NO_MEMORY : offset->code, NULL, "%s %d",
                            offset->topic, offset->partition);
            return false;
        }
        row->offsets.committed = offset->start_offset;
    }
    return true;
}

static int compare_member_partition(const void *offset, const void *name)
{
    const struct pst_share_offset *left = offset;
    const struct pst_partition_name *right = name;

    return compare_topic_partitions(left->topic, left->partition, right->topic, right->partition);
}

static int64_t count_sharing_members(const struct pst_group_info *group,
                                     const struct pst_share_offset *offset)
{
    int64_t count = 0;

    for (size_t i = 0; i < group->member_count; i++)
        count += group->members[i].partition_count > 0 &&
                 bsearch(offset, group->members[i].partitions, group->members[i].partition_count,
                         sizeof *group->members[i].partitions, compare_member_partition) != NULL;
    return count;
}

/* What is said of the whole group. */
struct share_totals {
    int64_t lag; /* of the partitions whose lag is known; -1 if there is none */
    bool is_exact;
    struct group_letters letters;
};

/* The row exists, so this allocates nothing. */
static struct consumer_offsets range_of_share(struct group_rows *rows, const struct pst_share_offset *offset)
{
    return group_rows_get(rows, offset->topic, offset->partition)->offsets;
}

static void sum_share_lag(const struct pst_share_offsets *found, struct group_rows *rows,
                          struct share_totals *totals)
{
    totals->lag = -1;
    totals->is_exact = true;
    for (size_t i = 0; i < found->count; i++) {
        int64_t lag = consumer_share_lag(range_of_share(rows, &found->offsets[i]), found->offsets[i].lag);

        if (lag >= 0)
            totals->lag = (totals->lag < 0 ? 0 : totals->lag) + lag;
        else
            totals->is_exact = false;
    }
}

static void add_share_row(const struct groups *groups, const struct pst_group_info *group,
                          const struct pst_share_offset *offset, struct consumer_offsets range,
                          const struct share_totals *totals)
{
    struct buf *json = table_json();

    json_put_text(json, "group", str_of(group->group_id));
    json_put_text(json, "type", str_of(group->type));
    json_put_text(json, "state", str_of(group->state));
    table_text(offset->topic);
    table_number(offset->partition);
    table_number(offset->start_offset);
    table_number(range.end);
    table_number(consumer_share_lag(range, offset->lag));
    json_put_number(json, "missed", consumer_missed(range));
    table_number(count_sharing_members(group, offset));
    json_put_known(json, "total_lag", totals->lag);
    json_put_bool(json, "total_lag_exact", totals->is_exact);
    json_put_text(json, "dead_letter_topic",
                  totals->letters.topic[0] == '\0' ? str_null() : str_of(totals->letters.topic));
    json_put_known(json, "dead_letters", totals->letters.count);
    waiting_topics_put(groups, offset->topic, json);
    table_end_row();
}

bool groups_print_share(const struct groups *groups, const struct pst_group_info *group)
{
    const struct pst_share_offsets *found = NULL;
    struct group_rows rows = {0};
    bool known =
        group_rows_add_share(&rows, groups, group->group_id, &found) && group_rows_measure(&rows, groups);
    struct share_totals totals = {0};

    if (known) {
        sum_share_lag(found, &rows, &totals);
        group_letters_read(groups, group->group_id, &totals.letters);
    }
    if (known && !groups->cli.json)
        cli_printf(stdout, "%s  %s  share group  %zu member%s  coordinator %d\n", group->group_id,
                   group->state, group->member_count, cli_plural(group->member_count), group->coordinator);
    table_begin(&groups->cli,
                "TOPIC:topic,>PARTITION:partition,>START:start,>LOG-END:end,>LAG:lag,>MEMBERS:members");
    for (size_t i = 0; known && i < found->count; i++)
        add_share_row(groups, group, &found->offsets[i], range_of_share(&rows, &found->offsets[i]), &totals);
    table_end();
    if (known && !groups->cli.json) {
        waiting_topics_print(groups, &rows);
        group_letters_print(&totals.letters);
        group_rows_print_missed(&rows, group);
        if (totals.lag >= 0)
            printf("total lag %s%" PRId64 "\n", totals.is_exact ? "" : "at least ", totals.lag);
        else if (found->count > 0)
            puts("total lag unknown");
    }
    free(rows.rows);
    pst_result_free(found);
    return known;
}

int groups_delete_share_offsets(const struct groups *groups, const char *group)
{
    struct pst_error error;

    for (size_t i = 0; i < groups->topic_count; i++)
        if (strchr(groups->topics[i], ':') != NULL)
            return cli_usage(&groups->cli, "-t %s: a share group's offsets are deleted for whole topics",
                             groups->topics[i]);
    for (size_t i = 0; i < groups->topic_count; i++) {
        if (groups->cli.dry_run && strcmp(group, groups->topics[i]) == 0)
            warn_of_queue_part(&groups->cli, group);
        if (!groups->cli.dry_run &&
            pst_delete_share_group_offsets(groups->cli.client, group, groups->topics[i], CLI_TIMEOUT_MS,
                                           &error) != 0) {
            cli_report_error(&groups->cli, groups->topics[i], &error);
            return CLI_FAILED;
        }
        cli_print_change(&groups->cli, "delete the offsets of",
                         groups->cli.json ? "deleted" : "deleted the offsets of", "topic", groups->topics[i]);
    }
    return CLI_OK;
}
