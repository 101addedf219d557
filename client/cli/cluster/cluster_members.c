#include "client/cli/cluster/cluster_members.h"

#include "client/cli/cluster/cordon.h"
#include "client/cli/cluster/moves.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "common/text/units.h"
#include "common/uuid.h"
#include "protocol/error_codes.h"
#include "protocol/health_report.h"
#include "protocol/link/address.h"

#include <inttypes.h>

#define DRAINED_MAX 256

/* Returns false after printing an error. */
static bool read_node_id(const struct cli *cli, const char *text, int32_t *ret)
{
    int64_t id = 0;
    bool is_valid = cli_number(cli, "ID", text, 0, INT32_MAX, &id);

    *ret = (int32_t)id;
    return is_valid;
}

/* Returns NULL after printing an error. */
static const struct pst_quorum *fetch_quorum(const struct cli *cli)
{
    const struct pst_quorum *quorum = NULL;
    struct pst_error error;

    if (pst_describe_quorum(cli->client, CLI_TIMEOUT_MS, &quorum, &error) != 0)
        cli_report_error(cli, "quorum", &error);
    return quorum;
}

/* Returns voter_count if the node is not a voter. */
static size_t find_voter(const struct pst_quorum *quorum, int32_t id)
{
    size_t i = 0;

    while (i < quorum->voter_count && quorum->voters[i].id != id)
        i++;
    return i;
}

/* Returns the time since the node's last fetch, by the active controller's clock; -1 if it has
 * not fetched. */
static int64_t node_silence_ms(const struct pst_quorum *quorum, const struct pst_quorum_node *node)
{
    size_t leader = find_voter(quorum, quorum->leader);

    if (leader == quorum->voter_count || node->fetched_ms < 0)
        return -1;
    return quorum->voters[leader].fetched_ms > node->fetched_ms
               ? quorum->voters[leader].fetched_ms - node->fetched_ms
               : 0;
}

static bool is_node_fetching(const struct pst_quorum *quorum, const struct pst_quorum_node *node)
{
    int64_t silence_ms = node_silence_ms(quorum, node);

    return silence_ms >= 0 && silence_ms <= HEALTH_SILENCE_MS;
}

const char *format_directory_id(const struct pst_quorum_identity *identity, char text[UUID_TEXT_LENGTH + 1])
{
    struct uuid id;

    memcpy(id.bytes, identity->directory_id, sizeof id.bytes);
    uuid_format(&id, text);
    return uuid_is_zero(&id) ? NULL : text;
}

/* ---- showing the quorum ---- */

static void add_quorum_row(const struct pst_quorum *quorum, const char *role,
                           const struct pst_quorum_node *node, const struct pst_quorum_identity *identity)
{
    char directory_text[UUID_TEXT_LENGTH + 1], address[320];
    int64_t lag = node->end_offset < 0                        ? -1
                  : node->end_offset < quorum->high_watermark ? quorum->high_watermark - node->end_offset
                                                              : 0;
    int64_t silence_ms = node_silence_ms(quorum, node);

    if (identity->host != NULL)
        snprintf(address, sizeof address, strchr(identity->host, ':') != NULL ? "[%s]:%d" : "%s:%d",
                 identity->host, identity->port);
    table_number(node->id);
    table_text(role);
    table_text(format_directory_id(identity, directory_text));
    table_number(lag);
    table_age(silence_ms);
    table_append("%s", silence_ms < 0 ? "never" : "");
    table_text(identity->host == NULL ? NULL : address);
    table_end_row();
}

int cluster_show_quorum(struct cli *cli)
{
    const struct pst_quorum *quorum = cli_connect(cli) ? fetch_quorum(cli) : NULL;

    if (quorum == NULL)
        return CLI_FAILED;
    table_begin(cli, "*>NODE:node,ROLE:role,DIRECTORY-ID:directory_id,>LAG:lag,"
                     ">LAST-FETCH:last_fetch_ms_ago,ADDRESS:address");
    for (size_t i = 0; i < quorum->voter_count; i++)
        add_quorum_row(quorum, quorum->voters[i].id == quorum->leader ? "leader" : "voter",
                       &quorum->voters[i], &quorum->voter_identities[i]);
    for (size_t i = 0; i < quorum->observer_count; i++)
        add_quorum_row(quorum, "observer", &quorum->observers[i], &quorum->observer_identities[i]);
    pst_result_free(quorum);
    table_end();
    return CLI_OK;
}

/* ---- voters ---- */

/* Prints the plan to add or remove one voter that is or is not fetching.  Returns false after printing an
 * error if no majority would be left. */
static bool preview_voter_change(const struct cli *cli, const struct pst_quorum *quorum, int32_t id,
                                 int change, bool is_fetching)
{
    int voters = (int)quorum->voter_count + change, fetching = is_fetching ? change : 0, spare;

    for (size_t i = 0; i < quorum->voter_count; i++)
        fetching += is_node_fetching(quorum, &quorum->voters[i]);
    spare = fetching - (voters / 2 + 1);
    if (voters == 0) {
        cli_error(cli, "node %d is the only voter; add another one first", id);
        return false;
    }
    if (spare < 0) {
        cli_error(
            cli,
            "afterwards only %d of %d voters would be running, which is no majority; start or remove the "
            "missing voters first",
            fetching, voters);
        return false;
    }
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "plan", str_of(change > 0 ? "add-voter" : "remove-voter"));
        json_put_number(json, "node", id);
        json_put_number(json, "voters", voters);
        json_put_number(json, "may_fail", spare);
        json_line_end(stdout);
    } else {
        printf("%s voter %d; voters afterwards: %d, of which %d may fail\n", change > 0 ? "add" : "remove",
               id, voters, spare);
    }
    return true;
}

static int report_member_change(const struct cli *cli, pst_err_t code, const struct pst_error *error,
                                const char *kind, const char *done)
{
    char words[32];

    if (code != 0) {
        cli_report_code(cli, code, error->text, "%s %s", kind, cli->argv[1]);
        if (code == KAFKA_REQUEST_TIMED_OUT || code == PST_ERR_TIMED_OUT)
            fputs("The change may still take effect; penstock cluster quorum shows whether it has.\n",
                  stderr);
        return CLI_FAILED;
    }
    snprintf(words, sizeof words, "%s %s", done, kind);
    cli_print_done(cli, cli->json ? done : words, kind, cli->argv[1]);
    return CLI_OK;
}

/* Returns the identity of the observer that should become a voter, or NULL after printing an error. */
static const struct pst_quorum_identity *
find_candidate(const struct cli *cli, const struct pst_quorum *quorum, int32_t id, const char *directory_id)
{
    const struct pst_quorum_identity *found = NULL;
    size_t count = 0;

    for (size_t i = 0; i < quorum->observer_count; i++) {
        char text[UUID_TEXT_LENGTH + 1];

        if (quorum->observers[i].id == id && is_node_fetching(quorum, &quorum->observers[i]) &&
            format_directory_id(&quorum->observer_identities[i], text) != NULL &&
            (directory_id == NULL || strcmp(text, directory_id) == 0)) {
            found = &quorum->observer_identities[i];
            count++;
        }
    }
    if (find_voter(quorum, id) < quorum->voter_count)
        cli_error(cli, "node %d is a voter already; if it has a new disk, run remove-voter first", id);
    else if (count == 0)
        cli_error(cli,
                  "no such controller %d is following the quorum; start it, and wait until penstock cluster "
                  "quorum shows it as an observer",
                  id);
    else if (count > 1)
        cli_error(cli, "several observers have the id %d; choose the controller with --directory-id", id);
    else
        return found;
    return NULL;
}

static bool is_running_voter(const struct pst_quorum *quorum, int32_t id, const char *host, int32_t port)
{
    size_t at = find_voter(quorum, id);

    return at < quorum->voter_count && is_node_fetching(quorum, &quorum->voters[at]) &&
           str_equal_text(str_of(quorum->voter_identities[at].host), host) &&
           quorum->voter_identities[at].port == port;
}

int cluster_add_voter(struct cli *cli, const char *directory_id, bool execute)
{
    const struct pst_quorum_identity *candidate;
    const struct pst_quorum *quorum;
    const char *rest = cli->argv[2];
    struct address address;
    int code = CLI_FAILED;
    char host[256];
    int32_t id;

    if (!read_node_id(cli, cli->argv[1], &id))
        return CLI_USAGE;
    if (strchr(rest, ',') != NULL || !address_next(&rest, &address) || address.port == 0)
        return cli_usage(cli, "%s: expected the HOST:PORT of the controller's listener", cli->argv[2]);
    snprintf(host, sizeof host, "%.*s", STR_FORMAT(address.host));
    quorum = cli_connect(cli) ? fetch_quorum(cli) : NULL;
    if (quorum != NULL &&
        is_running_voter(quorum, id, host, address.port)) { /* as after a request that timed out */
        cli_print_done(cli, "unchanged", "voter", cli->argv[1]);
        pst_result_free(quorum);
        return CLI_OK;
    }
    candidate = quorum == NULL ? NULL : find_candidate(cli, quorum, id, directory_id);
    if (candidate != NULL && preview_voter_change(cli, quorum, id, 1, true)) {
        struct pst_quorum_identity identity = *candidate;
        struct pst_error error;

        identity.listener = quorum->voter_identities[0].listener; /* all voters use the same name */
        identity.host = host;
        identity.port = address.port;
        code =
            !cli_executes(cli, execute)
                ? CLI_OK
                : report_member_change(cli, pst_add_voter(cli->client, id, &identity, CLI_TIMEOUT_MS, &error),
                                       &error, "voter", "added");
    }
    pst_result_free(quorum);
    return code;
}

static int remove_voter_at(const struct cli *cli, const struct pst_quorum *quorum, size_t at)
{
    struct pst_error error;
    pst_err_t code = pst_remove_voter(cli->client, quorum->voters[at].id, &quorum->voter_identities[at],
                                      CLI_TIMEOUT_MS, &error);

    return report_member_change(cli, code, &error, "voter", "removed");
}

int cluster_remove_voter(struct cli *cli, bool execute)
{
    const struct pst_quorum *quorum;
    int code = CLI_FAILED;
    int32_t id;
    size_t at;

    if (!read_node_id(cli, cli->argv[1], &id))
        return CLI_USAGE;
    quorum = cli_connect(cli) ? fetch_quorum(cli) : NULL;
    if (quorum == NULL)
        return CLI_FAILED;
    at = find_voter(quorum, id);
    if (at == quorum->voter_count)
        cli_error(cli, "node %d is not a voter; penstock cluster quorum lists them", id);
    else if (preview_voter_change(cli, quorum, id, -1, is_node_fetching(quorum, &quorum->voters[at])))
        code = cli_executes(cli, execute) ? remove_voter_at(cli, quorum, at) : CLI_OK;
    pst_result_free(quorum);
    return code;
}

/* ---- brokers ---- */

static int undo_drain(struct cli *cli, struct broker_ids ids, bool execute)
{
    struct layout layout = {0};
    bool is_done =
        cli_connect(cli) && layout_load(&layout, cli, NULL, 0, 0) && uncordon_brokers(&layout, ids, execute);

    if (is_done)
        (void)cli_executes(cli, execute);
    layout_free(&layout);
    return is_done ? CLI_OK : CLI_FAILED;
}

int cluster_drain(struct cli *cli, int64_t throttle_bytes, bool is_forced, bool undoes, bool execute)
{
    const struct move_request request = {.cli = cli, .execute = execute, .throttle_bytes = throttle_bytes};
    int32_t ids[DRAINED_MAX];
    struct move_goal goal = {.leaving = {ids, 0}, .is_forced = is_forced};

    if (cli->argc - 1 > DRAINED_MAX)
        return cli_usage(cli, "at most %d brokers can be drained at once", DRAINED_MAX);
    for (int i = 1; i < cli->argc; i++)
        if (!read_node_id(cli, cli->argv[i], &ids[goal.leaving.count++]))
            return CLI_USAGE;
    return undoes ? undo_drain(cli, goal.leaving, execute) : moves_run(&request, &goal);
}

/* Returns false after printing an error. */
static bool is_broker_removable(struct cli *cli, int32_t id)
{
    struct layout layout;
    bool is_removable = layout_load(&layout, cli, NULL, 0, LAYOUT_SIZES) && layout_check_complete(&layout);
    size_t replicas = 0;

    for (size_t i = 0; i < layout.row_count; i++)
        replicas += broker_ids_has(layout_replicas(&layout.rows[i]), id);
    if (replicas > 0)
        cli_error(cli, "broker %d still has replicas (%zu); run penstock cluster drain %d first", id,
                  replicas, id);
    else if (is_removable && layout_broker(&layout, id) != NULL)
        cli_error(cli, "broker %d is online; stop it first", id);
    is_removable = is_removable && replicas == 0 && layout_broker(&layout, id) == NULL;
    layout_free(&layout);
    return is_removable;
}

/* A node may be registered as a broker, as a controller, or as both.  A controller's registration would block
 * later upgrades of the features, but only controllers of Kafka 4.4 and later can remove it. */
static int unregister_node(const struct cli *cli, int32_t id, bool was_voter)
{
    struct pst_error broker_error, error;
    pst_err_t broker_code = pst_unregister_broker(cli->client, id, CLI_TIMEOUT_MS, &broker_error), code;

    if (broker_code != KAFKA_BROKER_ID_NOT_REGISTERED &&
        report_member_change(cli, broker_code, &broker_error, "broker", "removed") != CLI_OK)
        return CLI_FAILED;
    code = pst_unregister_controller(cli->client, id, CLI_TIMEOUT_MS, &error);
    if (code != KAFKA_CONTROLLER_ID_NOT_REGISTERED && code != KAFKA_UNSUPPORTED_VERSION &&
        code != PST_ERR_UNSUPPORTED)
        return report_member_change(cli, code, &error, "controller", "removed");
    if (broker_code == 0 || was_voter)
        return CLI_OK;
    return report_member_change(cli, broker_code, &broker_error, "broker", "removed");
}

static int remove_voter_and_broker(const struct cli *cli, const struct pst_quorum *quorum, int32_t id,
                                   bool execute)
{
    size_t at = find_voter(quorum, id);
    bool is_voter = at < quorum->voter_count;

    if (is_voter && !preview_voter_change(cli, quorum, id, -1, is_node_fetching(quorum, &quorum->voters[at])))
        return CLI_FAILED;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "plan", STR_LITERAL("unregister"));
        json_put_number(json, "node", id);
        json_line_end(stdout);
    } else {
        printf("unregister broker %d, which is offline and has no replicas\n", id);
    }
    if (!cli_executes(cli, execute))
        return CLI_OK;
    if (is_voter && remove_voter_at(cli, quorum, at) != CLI_OK)
        return CLI_FAILED;
    uncordon_leaving_broker(cli, id);
    return unregister_node(cli, id, is_voter);
}

int cluster_remove_node(struct cli *cli, bool execute)
{
    const struct pst_quorum *quorum;
    int32_t id;
    int code;

    if (!read_node_id(cli, cli->argv[1], &id))
        return CLI_USAGE;
    quorum = cli_connect(cli) && is_broker_removable(cli, id) ? fetch_quorum(cli) : NULL;
    code = quorum == NULL ? CLI_FAILED : remove_voter_and_broker(cli, quorum, id, execute);
    pst_result_free(quorum);
    return code;
}
