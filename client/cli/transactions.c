/* penstock transactions: list, describe, abort, and find hanging ones. */
#include "protocol/ops/transactions/transactions.h"
#include "client/cli/cluster/layout.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/ops/cli_sender.h"
#include "common/os/clock.h"

#include <inttypes.h>

#define PARTITIONS_PER_CALL 1000u
#define ATTEMPT_MS          10000  /* after this time the coordinator is looked up again */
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
    struct cli_sender sender;
    struct blocking_client client;
};

static const struct cli_flag flags[] = {
    {'a', "all", NULL, CLI_SWITCH(struct transactions, all), "list",
     "include the ids that have no open transaction"},
    {0, "older-than", "DURATION", CLI_DURATION(struct transactions, older_than_ms, 0, INT32_MAX), "hanging",
     "how long the producer must have been silent (default: 15m)"},
};

static const char *format_age(int64_t since_ms, char text[UNITS_TEXT_BYTES])
{
    int64_t age_ms = clock_wall_ms(&real_clock) - since_ms;

    return since_ms < 0    ? "unknown"
           : age_ms < 1000 ? "0s"
                           : units_format_duration(age_ms / 1000 * 1000, text);
}

static bool connect_for_transactions(struct transactions *command)
{
    command->sender = cli_sender_of(&command->cli, ATTEMPT_MS);
    if (blocking_client_init(&command->client, &command->sender.base, &real_clock))
        return cli_connect(&command->cli);
    cli_error(&command->cli, "out of memory");
    return false;
}

/* Prints the error, if there is one. */
static bool check_txn_request(const struct transactions *command, const char *what, enum kafka_error error)
{
    if (error != KAFKA_NONE && command->sender.base.problem != NULL)
        cli_report_error(&command->cli, what, &command->sender.error);
    else if (error != KAFKA_NONE)
        cli_report_code(&command->cli, error, NULL, "%s", what);
    return error == KAFKA_NONE;
}

/* Returns false after printing an error.  A coordinator that is offline knows transactions that no other
 * broker lists. */
static bool list_all_coordinators(struct transactions *command, struct txn_list *list)
{
    const struct cli *cli = &command->cli;
    const struct pst_cluster *cluster = NULL;
    const struct pst_topics *found = NULL;
    struct pst_error error;
    bool is_complete = pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, &error) == 0 &&
                       pst_describe_topics(cli->client, &(const char *){TXN_STATE_TOPIC}, 1, CLI_TIMEOUT_MS,
                                           &found, &error) == 0;

    if (!is_complete)
        cli_report_error(cli, "list", &error);
    for (size_t i = 0; is_complete && i < cluster->broker_count; i++)
        is_complete = check_txn_request(command, "list", txn_list_add(list, cluster->brokers[i].id));
    for (size_t i = 0; is_complete && found->count == 1 && i < found->topics->partition_count; i++) {
        is_complete = found->topics->partitions[i].leader >= 0;
        if (!is_complete)
            cli_error(cli,
                      TXN_STATE_TOPIC
                      " %d has no leader, so its transactions are not known; start its broker first",
                      found->topics->partitions[i].partition);
    }
    pst_result_free(found);
    pst_result_free(cluster);
    return is_complete;
}

static int transactions_list(void *arg)
{
    struct transactions *command = arg;
    struct txn_list list = {.client = &command->client, .includes_ended = command->all};
    bool is_complete = connect_for_transactions(command) && list_all_coordinators(command, &list);

    table_begin(
        &command->cli,
        "*TRANSACTIONAL-ID:transactional_id,STATE:state,>PRODUCER:producer_id,>COORDINATOR:coordinator");
    for (size_t i = 0; i < list.count; i++) {
        table_str(list.at[i].facts.transactional_id);
        table_str(list.at[i].facts.transaction_state);
        table_number(list.at[i].facts.producer_id);
        table_number(list.at[i].coordinator);
        table_end_row();
    }
    table_end();
    if (is_complete && list.count == 0)
        cli_hint(&command->cli, command->all ? "there are no transactional ids"
                                             : "no transaction is open; --all shows the other ids");
    return is_complete ? CLI_OK : CLI_FAILED;
}

static void print_transaction(const struct cli *cli, const struct described_txn *txn)
{
    const struct describe_transactions_response_topic_data *topics = txn->facts.topics;
    struct buf *json;

    table_begin(cli, "ID:transactional_id,STATE:state,>OPEN FOR:open_ms,>TIMEOUT:timeout_ms,"
                     ">PRODUCER:producer_id,>EPOCH:producer_epoch,>COORDINATOR:coordinator");
    table_str(txn->facts.transactional_id);
    table_str(txn->facts.transaction_state);
    table_age(described_txn_open_ms(txn, clock_wall_ms(&real_clock)));
    table_age(txn->facts.transaction_timeout_ms);
    table_number(txn->facts.producer_id);
    table_number(txn->facts.producer_epoch);
    table_number(txn->coordinator);
    json = table_json();
    json_put_known(json, "started_ms",
                   described_txn_is_open(txn) ? txn->facts.transaction_start_time_ms : -1);
    json_open(json, "partitions", '[');
    for (int32_t i = 0; i < txn->facts.topics_count; i++) {
        for (int32_t k = 0; k < topics[i].partitions_count; k++) {
            json_open(json, NULL, '{');
            json_put_text(json, "topic", topics[i].topic);
            json_put_number(json, "partition", topics[i].partitions[k]);
            json_close(json, '}');
        }
    }
    json_close(json, ']');
    table_end_row();
    table_end();
    for (int32_t i = 0; i < txn->facts.topics_count && !cli->json; i++)
        for (int32_t k = 0; k < topics[i].partitions_count; k++)
            cli_printf(stdout, "  %.*s %d\n", STR_FORMAT(topics[i].topic), topics[i].partitions[k]);
}

/* Returns false after printing an error. */
static bool abort_described(struct transactions *command, const char *id, const struct described_txn *txn)
{
    enum abort_outcome outcome = ABORT_UNKNOWN;

    if (!described_txn_is_abortable(txn)) {
        cli_print_done(&command->cli, "unchanged", "transactional_id", id);
        return true;
    }
    if (!cli_executes(&command->cli, command->cli.execute))
        return true;
    if (!check_txn_request(command, id, txn_abort_described(&command->client, txn, &outcome)))
        return false;
    if (abort_outcome_problem(outcome) != NULL)
        cli_error(&command->cli, "%s: %s", id, abort_outcome_problem(outcome));
    else
        cli_print_done(&command->cli, "fenced", "transactional_id", id);
    return abort_outcome_problem(outcome) == NULL;
}

static int each_transaction(struct transactions *command, bool aborts)
{
    struct cli *cli = &command->cli;
    int code = CLI_OK;

    for (int i = 1; i < cli->argc; i++) {
        if (cli->argv[i][0] == '\0' || strlen(cli->argv[i]) > INT16_MAX) {
            cli_error(cli, "a transactional id has from 1 to %d bytes", INT16_MAX);
            return CLI_FAILED;
        }
    }
    if (!connect_for_transactions(command))
        return CLI_FAILED;
    for (int i = 1; i < cli->argc; i++) {
        const char *id = cli->argv[i];
        struct described_txn txn = {0};
        bool is_known =
            check_txn_request(command, id, txn_find_described(&command->client, str_of(id), &txn));

        if (is_known)
            print_transaction(cli, &txn);
        if (!is_known || (aborts && !abort_described(command, id, &txn)))
            code = CLI_FAILED;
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

static enum hanging_verdict ask_coordinators(struct transactions *command,
                                             const struct pst_partition_name *where, int64_t producer_id)
{
    struct txn_list list = {.client = &command->client};

    arena_clear(command->client.arena);
    if (!list_all_coordinators(command, &list))
        return IS_UNKNOWN;
    for (size_t i = 0; i < list.count; i++) {
        const struct describe_transactions_response_transaction_state *txn = &list.at[i].facts;

        for (int32_t k = 0; txn->producer_id == producer_id && k < txn->topics_count; k++)
            if (str_equal_text(txn->topics[k].topic, where->topic) &&
                broker_ids_has(
                    (struct broker_ids){txn->topics[k].partitions, (size_t)txn->topics[k].partitions_count},
                    where->partition))
                return IS_NOT_HANGING;
    }
    return IS_HANGING;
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

/* Counts the transaction if it hangs.  Returns false after printing an error. */
static bool handle_if_hanging(struct transactions *command, const struct pst_partition_name *where,
                              const struct pst_producer_state *producer, size_t *count)
{
    const struct cli *cli = &command->cli;
    enum hanging_verdict verdict = IS_NOT_HANGING;
    char age[UNITS_TEXT_BYTES];
    struct pst_error error;

    if (producer->transaction_start_offset >= 0 &&
        producer->last_timestamp_ms <= clock_wall_ms(&real_clock) - command->older_than_ms)
        verdict = ask_coordinators(command, where, producer->producer_id);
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

static bool search_hanging(struct transactions *command, const struct pst_partition_name *names,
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
    bool is_ready = connect_for_transactions(command) && layout_load(&layout, cli, NULL, 0, 0) &&
                    layout_select(&layout, cli->argv + 1, cli->argc - 1);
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
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = cli_run_verb(&command.cli, &command);
    blocking_client_free(&command.client);
    cli_end(&command.cli);
    return code;
}
