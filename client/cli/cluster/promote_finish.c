#include "client/cli/cluster/promote_finish.h"

#include "client/cli/cluster/cluster_settings.h"
#include "client/cli/cluster/moves.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "protocol/access/topic_name.h"
#include "protocol/error_codes.h"

#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define MIN_IN_SYNC   "min.insync.replicas"
#define CLUSTER_START "the cluster to start; the nodes' logs say what they wait for"
#define POLL_US       500000
#define ATTEMPTS      3 /* a node that has just started may still refuse a step */

const char *const promote_own_minimum_topics[PROMOTE_OWN_MINIMUM_COUNT] = {
    "__transaction_state", "__share_group_state", SCHEMAS_TOPIC};

void promote_report(const struct cli *cli, const char *step, const char *format, ...)
{
    char text[3 * PATH_MAX];
    va_list arguments;

    if (cli->quiet)
        return;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "step", str_of(step));
        json_put_text(json, "text", str_of(text));
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%s\n", text);
    }
    fflush(stdout);
}

/* ---- settings ---- */

/* A topic that does not exist needs no change.  Returns false after printing an error. */
static bool alter_promoted_settings(const struct cli *cli, struct pst_resource_changes resource,
                                    bool only_validates)
{
    struct pst_error error;

    if (pst_alter_configs(cli->client, &resource, 1, only_validates, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(cli, "settings", &error);
        return false;
    }
    if (resource.outcome.code == 0 || resource.outcome.code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return true;
    cli_report_code(cli, resource.outcome.code, resource.outcome.text, "%s", resource.changes->name);
    return false;
}

/* `topic` is NULL for the cluster's default. */
static bool set_min_in_sync(const struct cli *cli, const char *topic, const char *value, bool only_validates)
{
    struct pst_config_change change = {MIN_IN_SYNC, PST_CONFIG_SET, value};

    return alter_promoted_settings(
        cli,
        (struct pst_resource_changes){.type = topic != NULL ? PST_RESOURCE_TOPIC : PST_RESOURCE_BROKER,
                                      .name = topic != NULL ? topic : "",
                                      .changes = &change,
                                      .change_count = 1},
        only_validates);
}

static bool is_setting_for_all_nodes(const struct pst_config_value *setting)
{
    return setting->source == PST_SOURCE_DYNAMIC_BROKER && setting->value != NULL &&
           strstr(setting->name, "ssl.") == NULL && strstr(setting->name, "listeners") == NULL &&
           strstr(setting->name, ".throttled.") == NULL && strcmp(setting->name, "cordoned.log.dirs") != 0;
}

/* What `penstock configs set` has stored for the single node held for all of its data. */
static bool copy_stored_settings(const struct cli *cli, const struct node_list *nodes)
{
    char id[16];
    const struct pst_resource first = {PST_RESOURCE_BROKER, id};
    const struct pst_configs *configs;
    struct pst_error error;
    bool is_copied;

    snprintf(id, sizeof id, "%d", nodes->at[0].id);
    if (pst_describe_configs(cli->client, &first, 1, false, false, CLI_TIMEOUT_MS, &configs, &error) != 0) {
        cli_report_error(cli, "settings", &error);
        return false;
    }
    is_copied = configs->resources->code == 0;
    if (!is_copied)
        cli_report_code(cli, configs->resources->code, configs->resources->text, "settings");
    for (size_t i = 0; i < configs->resources->value_count && is_copied; i++) {
        const struct pst_config_value *setting = &configs->resources->values[i];
        struct pst_config_change change = {setting->name, PST_CONFIG_SET, setting->value};

        for (unsigned k = 1; k < nodes->count && is_copied && is_setting_for_all_nodes(setting); k++) {
            snprintf(id, sizeof id, "%d", nodes->at[k].id);
            is_copied = alter_promoted_settings(
                cli,
                (struct pst_resource_changes){
                    .type = PST_RESOURCE_BROKER, .name = id, .changes = &change, .change_count = 1},
                false);
        }
    }
    pst_result_free(configs);
    return is_copied;
}

/* Sets the cluster's default, and the internal topics that have a value of their own. */
static bool set_all_min_in_sync(const struct cli *cli, const char *value)
{
    bool is_set = set_min_in_sync(cli, NULL, value, false);

    for (unsigned i = 0; i < PROMOTE_OWN_MINIMUM_COUNT && is_set; i++)
        is_set = set_min_in_sync(cli, promote_own_minimum_topics[i], value, false);
    return is_set;
}

/* ---- waiting for the nodes ---- */

static bool is_promoted_cluster(const struct cli *cli, const struct pst_cluster *cluster,
                                const char *cluster_id)
{
    if (cluster->cluster_id != NULL && strcmp(cluster->cluster_id, cluster_id) == 0)
        return true;
    cli_error(cli, "%s belongs to another cluster than this node",
              pst_config_get(cli->config, "bootstrap.servers"));
    return false;
}

bool promote_check_login(struct cli *cli, const char *cluster_id)
{
    const struct pst_cluster *cluster = NULL;
    struct pst_error error;
    bool may_change = cli_connect(cli);

    if (may_change && pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, &error) != 0) {
        cli_report_error(cli, "describe", &error);
        may_change = false;
    }
    may_change =
        may_change && is_promoted_cluster(cli, cluster, cluster_id) && set_min_in_sync(cli, NULL, "1", true);
    if (!may_change)
        cli_error(cli, "the promotion needs the login of a super user; give its file with -F");
    pst_result_free(cluster);
    cli_disconnect(cli);
    return may_change;
}

static void list_absent_brokers(const struct pst_cluster *cluster, const struct node_list *nodes,
                                struct buf *to)
{
    for (unsigned i = 0; i < nodes->count; i++) {
        bool is_online = false;

        for (size_t k = 0; k < cluster->broker_count; k++)
            is_online |= cluster->brokers[k].id == nodes->at[i].id;
        if (!is_online)
            buf_printf(to, "%sbroker %d on %s", to->length > 0 ? ", " : "", nodes->at[i].id,
                       nodes->at[i].host);
    }
}

/* Appends what the cluster still lacks, or nothing.  Returns false after printing an error that waiting does
 * not cure. */
static bool describe_awaited(const struct cli *cli, const struct node_list *nodes, const char *cluster_id,
                             struct buf *to)
{
    const struct pst_cluster *cluster = NULL;
    const struct pst_quorum *quorum = NULL;
    struct pst_error error;
    bool may_wait = true;

    if (pst_describe_cluster(cli->client, CLI_CONNECT_MS, &cluster, &error) == 0) {
        may_wait = is_promoted_cluster(cli, cluster, cluster_id);
        list_absent_brokers(cluster, nodes, to);
    } else if (cli_is_login_failure(&error)) {
        cli_report_error(cli, "login", &error);
        may_wait = false;
    } else {
        buf_append_text(to, CLUSTER_START);
    }
    if (may_wait && to->length == 0 &&
        pst_describe_quorum(cli->client, CLI_CONNECT_MS, &quorum, &error) != 0) {
        may_wait = error.code != KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        if (!may_wait)
            cli_report_error(cli, "controllers", &error);
        buf_append_text(to, "an active controller");
    } else if (quorum != NULL && quorum->voter_count < NODE_LIST_CONTROLLERS) {
        buf_printf(to, "the controllers: %zu of %u vote", quorum->voter_count, NODE_LIST_CONTROLLERS);
    }
    pst_result_free(quorum);
    pst_result_free(cluster);
    return may_wait;
}

/* Uses a client without an event log, because refused connections are no news here. */
static bool await_promoted_nodes(struct cli *cli, const struct node_list *nodes, const char *cluster_id)
{
    struct buf awaited;
    struct pst_error error;
    uint64_t reported = str_hash(STR_LITERAL(CLUSTER_START));
    bool may_wait;

    pst_config_on_event(cli->config, NULL, NULL);
    if (pst_client_new(cli->config, &cli->client, &error) != 0) {
        cli_error(cli, "%s", error.text);
        return false;
    }
    promote_report(cli, "waiting", "waiting for " CLUSTER_START);
    buf_init(&awaited, NODE_LIST_MAX * 512);
    while ((may_wait = describe_awaited(cli, nodes, cluster_id, &awaited)) && awaited.length > 0) {
        if (str_hash(buf_view(&awaited)) != reported)
            promote_report(cli, "waiting", "waiting for %.*s", STR_FORMAT(buf_view(&awaited)));
        reported = str_hash(buf_view(&awaited));
        buf_reset(&awaited);
        usleep(POLL_US);
    }
    buf_free(&awaited);
    cli_disconnect(cli);
    return may_wait;
}

/* ---- the steps ---- */

/* The commands connect by themselves, and those that move partitions leave their signal handlers behind. */
static bool end_promotion_step(struct cli *cli, bool is_done)
{
    cli_disconnect(cli);
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    fflush(stdout);
    return is_done;
}

/* A run that was killed has left its moves in progress. */
static bool await_earlier_moves(const struct move_request *request)
{
    const struct pst_reassignments *moving = NULL;
    bool has_none = cli_connect(request->cli) &&
                    pst_list_reassignments(request->cli->client, CLI_TIMEOUT_MS, &moving, NULL) == 0 &&
                    moving->count == 0;

    pst_result_free(moving);
    cli_disconnect(request->cli);
    return has_none || end_promotion_step(request->cli, moves_wait(request) == CLI_OK);
}

static bool replicate_promoted(struct cli *cli, const struct node_list *nodes, int64_t throttle_bytes)
{
    const struct move_request request = {.cli = cli, .execute = true, .throttle_bytes = throttle_bytes};
    const struct move_goal replicated = {.factor = NODE_LIST_CONTROLLERS, .keeps_higher_factor = true};
    const struct move_goal balanced = {.rebalances = true};

    promote_report(cli, "features", "all nodes run; raising the features");
    if (!end_promotion_step(cli, cluster_upgrade(cli, true) == CLI_OK))
        return false;
    /* While its new replicas are being copied, a partition has one in sync, and must still accept records. */
    if (!end_promotion_step(cli, cli_connect(cli) && copy_stored_settings(cli, nodes) &&
                                     set_all_min_in_sync(cli, "1")))
        return false;
    promote_report(cli, "replicas", "giving every partition three replicas");
    if (!await_earlier_moves(&request) ||
        !end_promotion_step(cli, moves_run(&request, &replicated) == CLI_OK))
        return false;
    promote_report(cli, "min_insync", "setting " MIN_IN_SYNC "=2");
    if (!end_promotion_step(cli, cli_connect(cli) && set_all_min_in_sync(cli, "2")))
        return false;
    promote_report(cli, "leaders", "spreading the partitions' leaders");
    return end_promotion_step(cli, moves_run(&request, &balanced) == CLI_OK);
}

bool promote_finish(struct cli *cli, const struct node_list *nodes, const char *cluster_id,
                    int64_t throttle_bytes)
{
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
        if (attempt > 0) {
            promote_report(cli, "retry", "trying again");
            usleep(4 * POLL_US);
        }
        if (!await_promoted_nodes(cli, nodes, cluster_id))
            return false;
        if (replicate_promoted(cli, nodes, throttle_bytes))
            return true;
    }
    return false;
}
