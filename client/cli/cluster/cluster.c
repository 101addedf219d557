/* penstock cluster: the flags and verbs, and ping, describe and api-versions. */
#include "client/cli/cluster/cluster_losses.h"
#include "client/cli/cluster/cluster_members.h"
#include "client/cli/cluster/cluster_settings.h"
#include "client/cli/cluster/cluster_status.h"
#include "client/cli/cluster/node_label.h"
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"

#include <string.h>

static const char usage[] =
    "usage: penstock cluster ping [-J]\n"
    "       penstock cluster describe [-J]\n"
    "       penstock cluster status [-J]\n"
    "       penstock cluster losses [-J] [--dismiss DIGEST]\n"
    "       penstock cluster api-versions [-J]\n"
    "       penstock cluster quorum [-J]\n"
    "       penstock cluster add-voter ID HOST:PORT\n"
    "       penstock cluster remove-voter ID\n"
    "       penstock cluster drain [--undo] ID...\n"
    "       penstock cluster remove ID\n"
    "       penstock cluster defaults [KEY=VALUE]...\n"
    "       penstock cluster upgrade\n"
    "       penstock cluster promote -c FILE --nodes HOST,... [OPTION]... [DIRECTORY]\n"
    "       penstock cluster promote [OPTION]... DIRECTORY\n"
    "       penstock cluster replace -c FILE [OPTION]... ID@HOST[:PORT] [DIRECTORY]\n"
    "       penstock cluster join [-c FILE] [--set KEY=VALUE]... JOIN_FILE\n"
    "       penstock cluster recover-quorum [-n] [--alone] DIRECTORY...\n"
    "       penstock cluster node-label NODE LABEL FILE\n"
    "\n"
    "status shows the controllers, the brokers, and partitions that are offline, under-replicated or being\n"
    "reassigned.  It exits with 1 if something is wrong.  A reassignment is not an error.\n"
    "losses lists the records that brokers have lost.  They stay in the status until you dismiss them with\n"
    "the digest that both commands print.  If the list has changed since, nothing is dismissed.\n"
    "quorum shows the controllers that vote, and the nodes that only follow their log.\n"
    "\n"
    "The following commands only show their plan unless --execute is given.\n"
    "add-voter and remove-voter change the quorum.  drain moves all replicas off brokers, as penstock\n"
    "partitions does.  remove takes a drained and stopped node out of the cluster and the quorum.\n"
    "defaults shows or sets settings for all brokers, which override their files; KEY= removes one.\n"
    "upgrade raises metadata.version and the other features to the highest levels that all nodes support,\n"
    "after which older releases cannot join.\n"
    "\n"
    "A drained broker gets no new partitions until drain --undo, or until remove frees its id.\n"
    "\n"
    "promote -c grows the single node that runs with FILE into a cluster, with all its topics, users and\n"
    "settings.  It writes a JOIN_FILE for each other machine, where join installs it; - is standard input.\n"
    "Once they have joined, promote restarts this node and gives every partition three replicas.  After an\n"
    "interruption, run it again.  Without -c, it only prepares a stopped node's data, and prints the\n"
    "next steps.\n"
    "\n"
    "replace runs on a remaining node.  It writes a JOIN_FILE with this node's settings and a certificate\n"
    "for the machine that takes the place of node ID, and puts the new address into FILE.  PORT is the new\n"
    "machine's port for clients, and not its controller's.  The two ports are as far apart as on this node.\n"
    "\n"
    "recover-quorum rebuilds the quorum after most controllers have lost their logs, or after all nodes\n"
    "were restored from backups.  Stop all nodes, run it on each that still has data, and start them all.\n"
    "Give it the node's log.dirs and metadata.log.dir.  The newest metadata is used, and the old logs are\n"
    "kept.  Retention and compaction then stay paused until you run the command that it prints.\n"
    "\n"
    "node-label runs in a pod, and copies a label of a Kubernetes node into FILE.  The Helm chart sets\n"
    "broker.rack to the node's zone in this way.\n";

static const char examples[] =
    "  penstock cluster status -b 127.0.0.1:9092\n"
    "  penstock cluster losses\n"
    "  penstock cluster quorum\n"
    "  penstock cluster drain 4 --throttle 50MB --execute\n"
    "  penstock cluster drain 4 --undo --execute\n"
    "  penstock cluster defaults log.retention.ms=30d --execute\n"
    "  penstock cluster promote -c /etc/penstock/penstock.properties --nodes kafka-1,kafka-2,kafka-3\n"
    "  penstock cluster promote -n /var/lib/penstock --nodes kafka-1,kafka-2,kafka-3\n"
    "  penstock cluster ping -b 127.0.0.1:9092 && echo up\n";

static int ping(void *arg)
{
    struct cli *cli = arg;
    const struct pst_api_versions *versions;
    struct pst_error error;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_api_versions(cli->client, -1, CLI_CONNECT_MS, &versions, &error) != 0) {
        cli_report_error(cli, "ping", &error);
        return CLI_FAILED;
    }
    if (!cli->quiet && cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "address", str_of(versions->address));
        json_put_fixed(json, "round_trip_ms", (double)versions->round_trip_us / 1000, 3);
        json_line_end(stdout);
    } else if (!cli->quiet) {
        cli_printf(stdout, "%s responded in %.3f ms\n", versions->address,
                   (double)versions->round_trip_us / 1000);
    }
    pst_result_free(versions);
    return CLI_OK;
}

static int api_versions(void *arg)
{
    struct cli *cli = arg;
    const struct pst_api_versions *versions;
    struct pst_error error;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_api_versions(cli->client, -1, CLI_TIMEOUT_MS, &versions, &error) != 0) {
        cli_report_error(cli, "api-versions", &error);
        return CLI_FAILED;
    }
    table_begin(cli, ">KEY:key,*NAME:name,>MIN:min,>MAX:max");
    for (const struct pst_api_range *api = versions->apis; api < versions->apis + versions->count; api++) {
        table_number(api->key);
        table_text(api->name != NULL ? api->name : "?");
        table_number(api->version_min);
        table_number(api->version_max);
        table_end_row();
    }
    table_end();
    pst_result_free(versions);
    return CLI_OK;
}

static int cluster_describe(void *arg)
{
    struct cli *cli = arg;
    const struct pst_cluster *cluster;
    struct pst_error error;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, &error) != 0) {
        cli_report_error(cli, "describe", &error);
        return CLI_FAILED;
    }
    if (!cli->json && !cli->quiet)
        cli_printf(stdout, "cluster %s  controller %d\n",
                   cluster->cluster_id != NULL ? cluster->cluster_id : "-", cluster->controller);
    table_begin(cli, "*>BROKER:broker,HOST:host,>PORT:port,RACK:rack");
    for (size_t i = 0; i < cluster->broker_count; i++) {
        table_number(cluster->brokers[i].id);
        table_text(cluster->brokers[i].host);
        table_number(cluster->brokers[i].port);
        table_text(cluster->brokers[i].rack);
        json_put_text(table_json(), "cluster_id", str_of(cluster->cluster_id));
        json_put_known(table_json(), "controller", cluster->controller);
        table_end_row();
    }
    table_end();
    pst_result_free(cluster);
    return CLI_OK;
}

static int run_cluster_status(void *arg)
{
    return cluster_status(arg);
}

struct cluster_command {
    struct cli cli;
    struct promote_request promote;
    struct join_request join;
    const char *directory_id;
    const char *dismissed_digest;
    int64_t throttle_bytes;
    bool address_only;
    bool alone;
    bool force;
    bool undo;
};

static bool take_join_setting(void *arg, const char *pair)
{
    struct cluster_command *command = arg;

    if (command->join.pair_count == JOIN_PAIRS_MAX) {
        cli_error(&command->cli, "--set: at most %u settings", JOIN_PAIRS_MAX);
        return false;
    }
    command->join.pairs[command->join.pair_count++] = pair;
    return true;
}

static const struct cli_flag flags[] = {
    {0, "throttle", "SIZE", CLI_SIZE(struct cluster_command, throttle_bytes, 1000, INT64_MAX),
     "drain,promote", "the most that a broker copies per second, such as 50MB"},
    {0, "force", NULL, CLI_SWITCH(struct cluster_command, force), "drain",
     "move even if the brokers' settings cannot be compared"},
    {0, "undo", NULL, CLI_SWITCH(struct cluster_command, undo), "drain",
     "let the brokers get new partitions again; moves nothing"},
    {0, "dismiss", "DIGEST", CLI_TEXT(struct cluster_command, dismissed_digest), "losses",
     "dismiss the losses that were listed with this digest"},
    {0, "directory-id", "UUID", CLI_TEXT(struct cluster_command, directory_id), "add-voter",
     "chooses among observers with the same ID"},
    {0, "alone", NULL, CLI_SWITCH(struct cluster_command, alone), "recover-quorum",
     "do not wait for the other controllers, because their machines are gone"},
    {'c', "config", "FILE", CLI_TEXT(struct cluster_command, promote.file), "promote,replace,join",
     "the settings file that the node runs with (default for join: the same path as on the first node)"},
    {0, "set", "KEY=VALUE", CLI_EACH(take_join_setting), "join",
     "a setting in which this machine differs, such as broker.rack; may be repeated"},
    {0, "nodes", "HOST,...", CLI_TEXT(struct cluster_command, promote.nodes), "promote",
     "the cluster's machines, this one first; each is [ID@]HOST[:PORT]"},
    {0, "certs", "DIRECTORY", CLI_TEXT(struct cluster_command, promote.certs), "promote,replace",
     "where penstock certs has written a secured node's files"},
    {0, "address-only", NULL, CLI_SWITCH(struct cluster_command, address_only), "replace",
     "record the new address on this node, and write no join file"},
    {0, "controllers", "LIST", CLI_TEXT(struct cluster_command, promote.controllers), "promote",
     "print the steps for external controllers at these addresses (HOST:PORT,...)"},
};

static int promote(void *arg)
{
    struct cluster_command *command = arg;
    const char *directory = command->cli.argc > 1 ? command->cli.argv[1] : NULL;

    command->promote.dry_run = command->cli.dry_run;
    command->promote.throttle_bytes = command->throttle_bytes;
    if (command->promote.file != NULL)
        return promote_node(&command->cli, directory, &command->promote);
    if (directory == NULL || command->throttle_bytes > 0)
        return cli_usage(
            &command->cli,
            "expected: promote -c FILE --nodes HOST,..., or promote DIRECTORY without --throttle");
    return promote_directory(&command->cli, directory, &command->promote);
}

static int run_replace(void *arg)
{
    const struct cluster_command *command = arg;
    const struct replace_request request = {.node = command->cli.argv[1],
                                            .file = command->promote.file,
                                            .certs = command->promote.certs,
                                            .directory = command->cli.argc > 2 ? command->cli.argv[2] : NULL,
                                            .is_address_only = command->address_only};

    return replace_node(&command->cli, &request);
}

static int run_join(void *arg)
{
    struct cluster_command *command = arg;

    command->join.file = command->promote.file;
    return join_cluster(&command->cli, command->cli.argv[1], &command->join);
}

static int run_recover_quorum(void *arg)
{
    const struct cluster_command *command = arg;

    return recover_quorum(&command->cli, command->alone, command->cli.dry_run);
}

static int run_losses(void *arg)
{
    struct cluster_command *command = arg;

    return cluster_run_losses(&command->cli, command->dismissed_digest);
}

static int run_quorum(void *arg)
{
    return cluster_show_quorum(arg);
}

static int run_add_voter(void *arg)
{
    struct cluster_command *command = arg;

    return cluster_add_voter(&command->cli, command->directory_id, command->cli.execute);
}

static int run_remove_voter(void *arg)
{
    struct cluster_command *command = arg;

    return cluster_remove_voter(&command->cli, command->cli.execute);
}

static int run_drain(void *arg)
{
    struct cluster_command *command = arg;

    return cluster_drain(&command->cli, command->throttle_bytes, command->force, command->undo,
                         command->cli.execute);
}

static int run_remove_node(void *arg)
{
    struct cluster_command *command = arg;

    return cluster_remove_node(&command->cli, command->cli.execute);
}

static int run_defaults(void *arg)
{
    struct cluster_command *command = arg;

    return cluster_defaults(&command->cli, command->cli.execute);
}

static int run_upgrade(void *arg)
{
    struct cluster_command *command = arg;

    return cluster_upgrade(&command->cli, command->cli.execute);
}

static const struct cli_verb verbs[] = {{"ping", "", ping},
                                        {"describe", "", cluster_describe},
                                        {"status", "", run_cluster_status},
                                        {"losses", "", run_losses},
                                        {"api-versions", "", api_versions},
                                        {"quorum", "", run_quorum},
                                        {"add-voter", "ID HOST:PORT", run_add_voter},
                                        {"remove-voter", "ID", run_remove_voter},
                                        {"drain", "ID...", run_drain},
                                        {"remove", "ID", run_remove_node},
                                        {"defaults", "[KEY=VALUE]...", run_defaults},
                                        {"upgrade", "", run_upgrade},
                                        {"promote", "[DIRECTORY]", promote},
                                        {"replace", "ID@HOST [DIRECTORY]", run_replace},
                                        {"join", "JOIN_FILE", run_join},
                                        {"recover-quorum", "DIRECTORY...", run_recover_quorum},
                                        {"node-label", "NODE LABEL FILE", node_label_save},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {.command = "cluster",
                                         .usage = usage,
                                         .examples = examples,
                                         CLI_FLAGS(flags),
                                         .without = "t",
                                         .verbs = verbs};

int cli_cluster(int argc, char **argv)
{
    struct cluster_command command = {0}; /* begins with the struct cli that the other verbs expect */

    return cli_run_command(&command.cli, &syntax, argc, argv, &command);
}
