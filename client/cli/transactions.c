/* penstock transactions: list, describe, abort, and find hanging ones. */
#include "client/cli/cluster/layout.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "common/minmax.h"
#include "common/os/clock.h"

#include <inttypes.h>

#define PARTITIONS_PER_CALL 1000u
#define HANGING_AFTER_MS    900000 /* the default of transaction.max.timeout.ms */

static const char usage[] =
    "usage: penstock transactions list [--all]\n"
    "       penstock transactions describe ID...\n"
    "       penstock transactions abort ID... [--execute]\n"
    "       penstock transactions hanging [TOPIC]... [--older-than DURATION] [--execute]\n"
    "\n"
    "An open transaction holds back all later records of its partitions from read_committed consumers.\n"
    "ID is a transactional.id.  abort also fences the producer, which must then be restarted.\n"
    "\n"
    "hanging finds transactions that are open in a partition although no coordinator knows them, and aborts\n"
    "them with --execute.  Run it as a user who may describe every transactional id.\n";

static const char examples[] = "  penstock transactions list\n"
                               "  penstock transactions describe import\n"
                               "  penstock transactions abort import --execute\n"
                               "  penstock transactions hanging orders\n";

struct transactions {
    struct cli cli;
    int64_t older_than_ms;
    bool all;
};

static const struct cli_flag flags[] = {
    {'a', "all", NULL, CLI_SWITCH(struct transactions, all), "list",
     "include the ids that have no open transaction"},
    {0, "older-than", "DURATION", CLI_DURATION(struct transactions, older_than_ms, 0, INT32_MAX), "hanging",
     "how long the producer must have been silent (default: 15m)"},
};

/* Includes states that this version does not know. */
static bool is_open_state(const char *state)
{
    return !str_list_has(STR_LITERAL("Empty,CompleteCommit,CompleteAbort,Dead"), str_of(state));
}

static const char *format_age(int64_t since_ms, char text[UNITS_TEXT_BYTES])
{
    int64_t age_ms = clock_wall_ms(&real_clock) - since_ms;

    return since_ms < 0    ? "unknown"
           : age_ms < 1000 ? "0s"
                           : units_format_duration(age_ms / 1000 * 1000, text);
}

/* Returns NULL after printing an error. */
static const struct pst_transaction_list *fetch_transaction_list(const struct cli *cli)
{
    const struct pst_transaction_list *list = NULL;
    struct pst_error error;

    if (pst_list_transactions(cli->client, CLI_TIMEOUT_MS, &list, &error) != 0)
        cli_report_error(cli, "list", &error);
    return list;
}

/* Returns NULL after printing an error. */
static const struct pst_transaction_info *fetch_transaction(const struct cli *cli, const char *id)
{
    const struct pst_transaction_info *info = NULL;
    struct pst_error error;

    if (pst_describe_transaction(cli->client, id, CLI_TIMEOUT_MS, &info, &error) != 0)
        cli_report_error(cli, id, &error);
    return info;
}

static int transactions_list(void *arg)
{
    struct transactions *command = arg;
    struct cli *cli = &command->cli;
    const struct pst_transaction_list *list = cli_connect(cli) ? fetch_transaction_list(cli) : NULL;
    size_t shown = 0;

    if (list == NULL)
        return CLI_FAILED;
    table_begin(
        cli, "*TRANSACTIONAL-ID:transactional_id,STATE:state,>PRODUCER:producer_id,>COORDINATOR:coordinator");
    for (size_t i = 0; i < list->count; i++) {
        const struct pst_transaction_listing *item = &list->transactions[i];

        if (!command->all && !is_open_state(item->state))
            continue;
        shown++;
        table_text(item->transactional_id);
        table_text(item->state);
        table_number(item->producer_id);
        table_number(item->coordinator);
        table_end_row();
    }
    table_end();
    if (shown == 0)
        cli_hint(cli, command->all ? "there are no transactional ids"
                                   : "no transaction is open; --all shows the other ids");
    pst_result_free(list);
    return CLI_OK;
}

static void print_transaction(const struct cli *cli, const char *id, const struct pst_transaction_info *info)
{
    int64_t started_ms = is_open_state(info->state) ? info->started_ms : -1;
    struct buf *json;

    table_begin(cli, "ID:transactional_id,STATE:state,>OPEN FOR:open_ms,>TIMEOUT:timeout_ms,"
                     ">PRODUCER:producer_id,>EPOCH:producer_epoch,>COORDINATOR:coordinator");
    table_text(id);
    table_text(info->state);
    table_age(started_ms < 0 ? -1 : max_i64(clock_wall_ms(&real_clock) - started_ms, 0));
    table_age(info->timeout_ms);
    table_number(info->producer_id);
    table_number(info->producer_epoch);
    table_number(info->coordinator);
    json = table_json();
    json_put_known(json, "started_ms", started_ms);
    json_open(json, "partitions", '[');
    for (size_t i = 0; i < info->partition_count; i++) {
        json_open(json, NULL, '{');
        json_put_text(json, "topic", str_of(info->partitions[i].topic));
        json_put_number(json, "partition", info->partitions[i].partition);
        json_close(json, '}');
    }
    json_close(json, ']');
    table_end_row();
    table_end();
    for (size_t i = 0; i < info->partition_count && !cli->json; i++)
        cli_printf(stdout, "  %s %d\n", info->partitions[i].topic, info->partitions[i].partition);
}

/* Fences only a producer with a transaction that has not begun to end.  Returns false after printing an
 * error. */
static bool abort_described(const struct transactions *command, const char *id,
                            const struct pst_transaction_info *info)
{
    struct pst_error error;

    if (strcmp(info->state, "Ongoing") != 0) {
        cli_print_done(&command->cli, "unchanged", "transactional_id", id);
        return true;
    }
    if (!cli_executes(&command->cli, command->cli.execute))
        return true;
    if (pst_fence_producer(command->cli.client, id, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&command->cli, id, &error);
        return false;
    }
    cli_print_done(&command->cli, "fenced", "transactional_id", id); /* a commit may have come first */
    return true;
}

static int each_transaction(struct transactions *command, bool aborts)
{
    struct cli *cli = &command->cli;
    int code = CLI_OK;

    if (!cli_connect(cli))
        return CLI_FAILED;
    for (int i = 1; i < cli->argc; i++) {
        const struct pst_transaction_info *info = fetch_transaction(cli, cli->argv[i]);

        if (info != NULL)
            print_transaction(cli, cli->argv[i], info);
        if (info == NULL || (aborts && !abort_described(command, cli->argv[i], info)))
            code = CLI_FAILED;
        pst_result_free(info);
    }
    return code;
}

static int transactions_describe(void *arg)
{
    return each_transaction(arg, false);
}

static int transactions_abort(void *arg)
{
    return each_transaction(arg, true);
}

/* ---- hanging transactions ---- */

enum hanging_verdict { IS_HANGING, IS_NOT_HANGING, IS_UNKNOWN /* an error was printed */ };

static enum hanging_verdict ask_coordinators(const struct cli *cli, const struct pst_partition_name *where,
                                             int64_t producer_id)
{
    const struct pst_transaction_list *list = fetch_transaction_list(cli);
    enum hanging_verdict verdict = list == NULL ? IS_UNKNOWN : IS_HANGING;

    for (size_t i = 0; verdict == IS_HANGING && i < list->count; i++) {
        const struct pst_transaction_info *info;

        if (list->transactions[i].producer_id != producer_id)
            continue;
        info = fetch_transaction(cli, list->transactions[i].transactional_id);
        if (info == NULL)
            verdict = IS_UNKNOWN;
        for (size_t k = 0; info != NULL && k < info->partition_count; k++)
            if (info->partitions[k].partition == where->partition &&
                strcmp(info->partitions[k].topic, where->topic) == 0)
                verdict = IS_NOT_HANGING;
        pst_result_free(info);
    }
    pst_result_free(list);
    return verdict;
}

/* A transaction that has ended normally in the meantime is unknown to the coordinators too. */
static enum hanging_verdict ask_partition_again(const struct cli *cli, const struct pst_partition_name *where,
                                                const struct pst_producer_state *producer)
{
    enum hanging_verdict verdict = IS_NOT_HANGING;
    const struct pst_producers *found;
    struct pst_error error;

    if (pst_describe_producers(cli->client, where, 1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(cli, where->topic, &error);
        return IS_UNKNOWN;
    }
    if (found->partitions->code != 0) {
        cli_report_code(cli, found->partitions->code, found->partitions->text, "%s %d", where->topic,
                        where->partition);
        verdict = IS_UNKNOWN;
    }
    for (size_t i = 0; i < found->partitions->producer_count; i++) {
        const struct pst_producer_state *now = &found->partitions->producers[i];

        if (now->producer_id == producer->producer_id && now->last_sequence == producer->last_sequence &&
            now->transaction_start_offset == producer->transaction_start_offset)
            verdict = IS_HANGING;
    }
    pst_result_free(found);
    return verdict;
}

/* A coordinator that is offline knows transactions that no other broker lists. */
static bool are_coordinators_online(const struct layout *layout)
{
    for (size_t i = 0; i < layout->row_count; i++) {
        if (layout->rows[i].info->leader < 0 && strcmp(layout->rows[i].topic, "__transaction_state") == 0) {
            cli_error(layout->cli,
                      "__transaction_state %d has no leader, so its transactions would seem to hang; start "
                      "its broker first",
                      layout->rows[i].info->partition);
            return false;
        }
    }
    return true;
}

/* Counts the transaction if it hangs.  Returns false after printing an error. */
static bool handle_if_hanging(const struct transactions *command, const struct pst_partition_name *where,
                              const struct pst_producer_state *producer, size_t *count)
{
    const struct cli *cli = &command->cli;
    enum hanging_verdict verdict = IS_NOT_HANGING;
    char age[UNITS_TEXT_BYTES];
    struct pst_error error;

    if (producer->transaction_start_offset >= 0 &&
        producer->last_timestamp_ms <= clock_wall_ms(&real_clock) - command->older_than_ms)
        verdict = ask_coordinators(cli, where, producer->producer_id);
    if (verdict == IS_HANGING)
        verdict = ask_partition_again(cli, where, producer);
    if (verdict != IS_HANGING)
        return verdict == IS_NOT_HANGING;
    if (command->cli.execute && pst_abort_hanging_transaction(cli->client, where->topic, where->partition,
                                                              producer, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_code(cli, error.code, error.text, "%s %d", where->topic, where->partition);
        return false;
    }
    ++*count;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", str_of(where->topic));
        json_put_number(json, "partition", where->partition);
        json_put_number(json, "producer_id", producer->producer_id);
        json_put_number(json, "start_offset", producer->transaction_start_offset);
        json_put_known(json, "last_timestamp_ms", producer->last_timestamp_ms);
        json_put_bool(json, "aborted", command->cli.execute);
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%s %d  producer %" PRId64 "  from offset %" PRId64 "  silent for %s%s\n",
                   where->topic, where->partition, producer->producer_id, producer->transaction_start_offset,
                   format_age(producer->last_timestamp_ms, age), command->cli.execute ? "  aborted" : "");
    }
    return true;
}

static bool search_hanging(const struct transactions *command, const struct pst_partition_name *names,
                           size_t name_count, size_t *count)
{
    const struct pst_producers *found;
    struct pst_error error;
    bool is_complete = true;

    if (pst_describe_producers(command->cli.client, names, name_count, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&command->cli, "producers", &error);
        return false;
    }
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_partition_producers *partition = &found->partitions[i];

        if (partition->code != 0)
            cli_report_code(&command->cli, partition->code, partition->text, "%s %d", names[i].topic,
                            names[i].partition);
        is_complete &= partition->code == 0;
        for (size_t k = 0; k < partition->producer_count; k++)
            is_complete &= handle_if_hanging(command, &names[i], &partition->producers[k], count);
    }
    pst_result_free(found);
    return is_complete;
}

static int transactions_hanging(void *arg)
{
    struct transactions *command = arg;
    struct cli *cli = &command->cli;
    struct pst_partition_name names[PARTITIONS_PER_CALL];
    struct layout layout = {0};
    size_t name_count = 0, count = 0;
    bool is_ready = cli_connect(cli) && layout_load(&layout, cli, NULL, 0, 0) &&
                    layout_select(&layout, cli->argv + 1, cli->argc - 1) && are_coordinators_online(&layout);
    bool is_complete = is_ready;

    for (size_t i = 0; is_ready && i < layout.row_count; i++) {
        if (layout.rows[i].is_selected)
            names[name_count++] =
                (struct pst_partition_name){layout.rows[i].topic, layout.rows[i].info->partition};
        if (name_count == PARTITIONS_PER_CALL || (name_count > 0 && i + 1 == layout.row_count)) {
            is_complete &= search_hanging(command, names, name_count, &count);
            name_count = 0;
        }
    }
    if (count > 0)
        (void)cli_executes(cli, command->cli.execute);
    else if (is_complete)
        cli_hint(cli, "no transaction hangs");
    layout_free(&layout);
    return is_complete ? CLI_OK : CLI_FAILED;
}

static const struct cli_verb verbs[] = {{"list", "", transactions_list},
                                        {"describe", "ID...", transactions_describe},
                                        {"abort", "ID...", transactions_abort},
                                        {"hanging", "[TOPIC]...", transactions_hanging},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {.command = "transactions",
                                         .usage = usage,
                                         .examples = examples,
                                         CLI_FLAGS(flags),
                                         .without = "t",
                                         .verbs = verbs};

int cli_transactions(int argc, char **argv)
{
    struct transactions command = {.older_than_ms = HANGING_AFTER_MS};

    return cli_run_command(&command.cli, &syntax, argc, argv, &command);
}
