/* penstock groups list: the groups with their states, members and lag. */
#include "client/cli/cluster/partition_figures.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"
#include "common/minmax.h"
#include "common/os/thread.h"

#include <stdatomic.h>
#include <stdlib.h>

#define ALL_GROUPS_US  5000000 /* each group takes requests of its own; the later ones get dashes */
#define GROUPS_AT_ONCE 32u

/* Each of these is NULL if it is unknown. */
struct listed_group {
    const struct pst_group_infos *described; /* also NULL for an empty group */
    const struct pst_group_offsets *committed;
    const struct pst_share_offsets *shared;
};

struct group_survey {
    struct layout layout;
    const struct partition_figures *figures; /* one for each row */
};

/* Several threads share this.  Each writes only the entries of `listed` that it has drawn from `next`. */
struct group_fetching {
    struct pst_client *client;
    const struct pst_group_list *found;
    struct listed_group *listed;
    int64_t deadline_us;
    atomic_size_t next;
};

static bool is_listed_as_empty(const struct pst_group_listing *group)
{
    return strcmp(group->state, "Empty") == 0;
}

static void fetch_listed_group(struct pst_client *client, const struct pst_group_listing *group,
                               struct listed_group *ret)
{
    if (!is_listed_as_empty(group) &&
        (pst_describe_groups(client, &group->group_id, 1, FIGURES_TIMEOUT_MS, &ret->described, NULL) != 0 ||
         ret->described->groups->code != 0)) {
        pst_result_free(ret->described);
        ret->described = NULL;
    } else if (strcmp(group->type, "share") == 0) {
        pst_share_group_offsets(client, group->group_id, FIGURES_TIMEOUT_MS, &ret->shared, NULL);
    } else {
        pst_group_offsets(client, group->group_id, NULL, 0, FIGURES_TIMEOUT_MS, &ret->committed, NULL);
    }
}

static void *fetch_remaining_groups(void *arg)
{
    struct group_fetching *it = arg;

    for (size_t i; cli_now_us() < it->deadline_us && (i = atomic_fetch_add(&it->next, 1)) < it->found->count;)
        fetch_listed_group(it->client, &it->found->groups[i], &it->listed[i]);
    return NULL;
}

/* The library's calls block for several round trips, so one thread would reach few groups of a distant
 * cluster. */
static void fetch_listed_groups(const struct cli *cli, const struct pst_group_list *found,
                                struct listed_group *listed)
{
    struct group_fetching fetching = {
        .client = cli->client, .found = found, .listed = listed, .deadline_us = cli_now_us() + ALL_GROUPS_US};
    pthread_t threads[GROUPS_AT_ONCE - 1];
    size_t count = 0;

    while (count + 1 < min_size(GROUPS_AT_ONCE, found->count) &&
           thread_start_without_signals(&threads[count], fetch_remaining_groups, &fetching))
        count++;
    fetch_remaining_groups(&fetching);
    while (count > 0)
        pthread_join(threads[--count], NULL);
}

static struct consumer_offsets find_surveyed_offsets(const struct group_survey *survey, const char *topic,
                                                     int32_t partition, int64_t committed)
{
    const struct layout_row *row =
        survey->figures == NULL ? NULL : layout_find(&survey->layout, topic, partition);
    struct consumer_offsets offsets = {.committed = committed, .start = -1, .end = -1};

    if (row != NULL) {
        const struct partition_figures *figures = &survey->figures[row - survey->layout.rows];

        offsets.start = figures->start;
        offsets.end = figures->end;
        consumer_count_gaps(&offsets, figures->gaps);
    }
    return offsets;
}

static struct lag_total sum_listed_lag(const struct group_survey *survey, const struct listed_group *group)
{
    struct lag_total total = LAG_TOTAL_INIT;
    struct group_rows rows = {0};

    if (group_rows_add_offsets(&rows, group->committed) &&
        (group->described == NULL || group_rows_add_members(&rows, group->described->groups))) {
        for (size_t i = 0; i < rows.count; i++) {
            const struct group_row *row = &rows.rows[i];

            lag_total_add(&total,
                          find_surveyed_offsets(survey, row->topic, row->partition, row->offsets.committed));
        }
    }
    free(rows.rows);
    return total;
}

static struct lag_total sum_listed_share_lag(const struct group_survey *survey,
                                             const struct pst_share_offsets *found)
{
    struct lag_total total = LAG_TOTAL_INIT;

    for (size_t i = 0; found != NULL && i < found->count; i++) {
        const struct pst_share_offset *it = &found->offsets[i];
        struct consumer_offsets offsets =
            find_surveyed_offsets(survey, it->topic, it->partition, it->start_offset);

        if (it->code != 0 || it->lag < 0)
            total.unknown++;
        else
            total.records = max_i64(total.records, 0) + consumer_share_lag(offsets, it->lag);
    }
    return total;
}

/* Returns whether a figure is missing.  A group without any commit has no lag to miss. */
static bool add_listed_group(const struct group_survey *survey, const struct pst_group_listing *listing,
                             const struct listed_group *group)
{
    struct lag_total lag = group->committed != NULL ? sum_listed_lag(survey, group)
                                                    : sum_listed_share_lag(survey, group->shared);
    bool is_exact = lag.records >= 0 && lag.unknown == 0 && lag.uncommitted == 0;

    table_text(listing->group_id);
    table_text(listing->type);
    table_text(listing->state);
    json_put_text(table_json(), "protocol", str_of(listing->protocol_type));
    if (group->described != NULL)
        table_number((int64_t)group->described->groups->member_count);
    else
        table_number(is_listed_as_empty(listing) ? 0 : -1);
    table_number(lag.records);
    table_append("%s", lag.records >= 0 && !is_exact ? "+" : "");
    json_put_bool(table_json(), "lag_exact", is_exact);
    table_end_row();
    return group->shared == NULL && (group->committed == NULL || lag.unknown > 0);
}

/* The commits are read before the ends of the logs, so that no commit lies beyond its end. */
static void print_groups_table(struct cli *cli, const struct pst_group_list *found)
{
    const struct pst_topics *topics = NULL;
    struct group_survey survey;
    struct listed_group *listed;
    bool lacks_figure = false;

    pst_describe_topics(cli->client, NULL, 0, FIGURES_TIMEOUT_MS, &topics, NULL);
    layout_of_topics(&survey.layout, cli, topics);
    listed = layout_array(&survey.layout, found->count, sizeof *listed);
    fetch_listed_groups(cli, found, listed);
    survey.figures = topics == NULL ? NULL : partition_figures_fetch(&survey.layout, false);
    table_begin(cli, "GROUP:group,TYPE:type,STATE:state,>MEMBERS:members,>LAG:lag");
    for (size_t i = 0; i < found->count; i++) {
        lacks_figure |= add_listed_group(&survey, &found->groups[i], &listed[i]);
        pst_result_free(listed[i].described);
        pst_result_free(listed[i].committed);
        pst_result_free(listed[i].shared);
    }
    table_end();
    if (lacks_figure)
        cli_hint(cli, FIGURES_HINT);
    layout_free(&survey.layout);
}

int groups_list(void *arg)
{
    struct cli *cli = arg;
    const struct pst_group_list *found;
    struct pst_error error;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_list_groups(cli->client, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(cli, "list", &error);
        return CLI_FAILED;
    }
    if (found->count == 0)
        cli_hint(cli, "there are no groups");
    else if (cli_lists_names(cli))
        for (size_t i = 0; i < found->count; i++)
            cli_printf(stdout, "%s\n", found->groups[i].group_id);
    else
        print_groups_table(cli, found);
    pst_result_free(found);
    return CLI_OK;
}
