#include "client/cli/ops/queue_source.h"

#include "client/cli/core/print.h"
#include "client/cli/ops/cli_plans.h"
#include "protocol/ops/queue/subscription.h"

#include <inttypes.h>

void queue_source_warn_of_history(const struct cli *cli, struct queue_client *client,
                                  const struct queue_rules *rules)
{
    struct queue_description found;
    int64_t count;

    if (rules->from.length == 0 || cli->quiet ||
        (queue_describe(client, str_of(cli->argv[1]), &found) && found.rules.from.length > 0))
        return;
    count = cli_count_records(cli, rules->from.at, -1);
    if (count > 0)
        cli_error(cli,
                  "the subscription includes the records that %s already has, so up to %" PRId64
                  " of them will run as jobs",
                  rules->from.at, count);
}

void queue_source_print(const struct queue_rules *rules, int label_width)
{
    if (rules->from.length > 0)
        cli_printf(stdout, "%-*s %.*s\n", label_width, "from", STR_FORMAT(rules->from));
    if (rules->where.length > 0)
        cli_printf(stdout, "%-*s %.*s\n", label_width, "where", STR_FORMAT(rules->where));
}

int queue_source_check(const struct cli *cli, struct queue_client *client, const struct queue_rules *rules)
{
    struct str problem = subscription_problem(client, str_of(cli->argv[1]), rules);

    if (str_is_null(problem))
        return CLI_OK;
    cli_error(cli, "the queue gets no jobs from %.*s: %.*s", STR_FORMAT(rules->from), STR_FORMAT(problem));
    return CLI_FAILED;
}
