#include "client/cli/ops/queue_losses.h"

#include "client/cli/ops/cli_holder.h"
#include "client/cli/ops/cli_plans.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/ops/queue/queue.h"
#include "protocol/ops/queue/status.h"

#include <inttypes.h>

#define DESCRIPTION_BYTES_MAX (64u << 20)

static const struct retention_rule {
    enum queue_rule rule;
    enum queue_topic topic;
    const char *flag, *effect, *unit;
} retention_rules[] = {
    {QUEUE_RETENTION_MS, QUEUE_JOBS, "--retention", "give up", "jobs"},
    {QUEUE_FINISHED_RETENTION_MS, QUEUE_JOBS, "--finished-retention", "delete", "finished jobs"},
    {QUEUE_DEAD_RETENTION_MS, QUEUE_DEAD, "--dead-retention", "delete", "dead letters"},
};

void queue_print_holder(const struct cli *cli, FILE *out, struct str queue, const struct queue_status *status)
{
    if (!cli->json)
        cli_print_holder(cli, out, &status->holder, "jobs of %.*s are held by ", STR_FORMAT(queue));
}

int64_t queue_count_jobs(const struct cli *cli, struct str queue, bool counts_all)
{
    struct cli_sender sender = cli_sender_of(cli, CLI_CONNECT_MS);
    struct arena *arena = arena_new(DESCRIPTION_BYTES_MAX);
    struct queue_status status;

    queue_status_read(&sender.base, &queue, 1, &status);
    if (arena != NULL)
        queue_status_name_holders(&sender.base, arena, &status, 1);
    queue_print_holder(cli, stderr, queue, &status);
    arena_free(arena);
    return records_sum(records_sum(records_sum(status.ready, status.held), status.delayed),
                       counts_all ? records_sum(status.running, status.dead) : 0);
}

static void warn_of_shorter_rule(const struct cli *cli, struct str queue, const struct retention_rule *row,
                                 int64_t old_ms, int64_t new_ms)
{
    char topic[QUEUE_TOPIC_BYTES], text[UNITS_TEXT_BYTES], amount[48] = "an unknown number";
    int64_t count;

    if (old_ms >= 0 && new_ms >= old_ms)
        return;
    count = cli_count_records(cli, queue_topic_name(queue, row->topic, topic).at, new_ms);
    if (count == 0)
        return;
    if (count > 0)
        snprintf(amount, sizeof amount, "at most %" PRId64, count);
    cli_error(cli, "warning: %s %s lets the next cleanup %s %s of the %s of %.*s", row->flag,
              units_format_duration(new_ms, text), row->effect, amount, row->unit, STR_FORMAT(queue));
    cli_error(cli, "to take the change back before they are gone, run: penstock queues set %.*s %s %s",
              STR_FORMAT(queue), row->flag, old_ms < 0 ? "-1" : units_format_duration(old_ms, text));
}

void warn_of_deleting_rules(const struct cli *cli, struct str queue, const struct queue_rules *rules)
{
    struct cli_sender sender = cli_sender_of(cli, CLI_CONNECT_MS);
    struct queue_client client = {&sender.base, arena_new(DESCRIPTION_BYTES_MAX), CLI_CONNECT_MS};

    for (size_t i = 0; client.arena != NULL && i < sizeof retention_rules / sizeof retention_rules[0]; i++) {
        const struct retention_rule *row = &retention_rules[i];
        int64_t new_ms = queue_rule_number(rules, row->rule);
        struct queue_description found;

        if (new_ms >= 0 && queue_describe(&client, queue, &found))
            warn_of_shorter_rule(cli, queue, row, queue_rule_number(&found.rules, row->rule), new_ms);
    }
    arena_free(client.arena);
}
