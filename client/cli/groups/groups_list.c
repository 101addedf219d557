/* penstock groups list: the groups with their states, members and lag. */
#include "client/cli/cluster/partition_figures.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"
#include "protocol/ops/groups/lag.h"

#include <string.h>

/* Returns whether a figure is missing.  A group without any commit has no lag to miss. */
static bool add_listed_group(const struct pst_group_listing *listing, const struct group_state *group)
{
    const struct lag_total *lag = &group->lags.total;
    struct group_age age = group_lag_age(&group->lags);
    bool is_age_complete = age.is_complete && lag->unknown == 0;

    table_text(listing->group_id);
    table_text(listing->type);
    table_text(listing->state);
    json_put_text(table_json(), "protocol", str_of(listing->protocol_type));
    table_number(strcmp(listing->state, "Empty") == 0 ? 0
                 : group->error == KAFKA_NONE         ? group->member_count
                                                      : -1);
    table_number(lag->records);
    table_append("%s", lag->records >= 0 && !is_total_lag_exact(lag) ? "+" : "");
    json_put_bool(table_json(), "lag_exact", is_total_lag_exact(lag));
    table_time_lag(age.oldest_ms);
    table_append("%s", age.oldest_ms >= 0 && !(is_age_complete && is_total_lag_exact(lag)) ? "+" : "");
    json_put_bool(table_json(), "lag_s_complete", is_age_complete && group->error == KAFKA_NONE);
    json_put_number(table_json(), "held", group_lag_held(&group->lags));
    table_end_row();
    return group->error != KAFKA_NONE || lag->unknown > 0;
}

static void print_groups_table(struct groups *groups, const struct pst_group_list *found)
{
    struct group_state *states = arena_array(groups->client.arena, found->count, sizeof *states);
    const struct group_state unknown = {.error = KAFKA_UNKNOWN_SERVER_ERROR, .lags.total = LAG_TOTAL_INIT};
    bool is_read, lacks_figure = false;

    groups->sender.timeout_ms = FIGURES_TIMEOUT_MS;
    groups->client.patience_ms = FIGURES_TIMEOUT_MS;
    for (size_t i = 0; states != NULL && i < found->count; i++)
        states[i] =
            (struct group_state){str_of(found->groups[i].group_id), -1, str_of(found->groups[i].type)};
    is_read = states != NULL && groups_read_lag(&groups->client, states, found->count);
    if (is_read)
        groups_read_next(&groups->client, states, found->count, INT64_MAX);
    table_begin(&groups->cli, "GROUP:group,TYPE:type,STATE:state,>MEMBERS:members,>LAG:lag,>TIME-LAG");
    for (size_t i = 0; i < found->count; i++)
        lacks_figure |= add_listed_group(&found->groups[i], is_read ? &states[i] : &unknown);
    table_end();
    if (lacks_figure)
        cli_hint(&groups->cli, FIGURES_HINT);
}

int groups_list(void *arg)
{
    struct groups *groups = arg;
    struct cli *cli = &groups->cli;
    const struct pst_group_list *found;
    struct pst_error error;

    if (!groups_connect(groups))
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
        print_groups_table(groups, found);
    pst_result_free(found);
    return CLI_OK;
}
