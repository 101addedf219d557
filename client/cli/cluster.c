/* penstock cluster: ping, describe, status, api-versions, promote. */
#include "client/cli/cluster_status.h"
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/offline/promote.h"

#include <string.h>

static const char usage[] =
    "usage: penstock cluster ping [-J]\n"
    "       penstock cluster describe [-J]\n"
    "       penstock cluster status [-J]\n"
    "       penstock cluster api-versions [-J]\n"
    "       penstock cluster promote [OPTION]... DIRECTORY\n"
    "\n"
    "status shows the controllers, the brokers, and partitions that are offline, under-replicated or being\n"
    "reassigned.  It exits with 1 if something is wrong.  A reassignment is not an error.\n"
    "promote prepares the data directory of a stopped standalone broker to join Apache Kafka's controllers,\n"
    "with all its topics, users and settings, and prints the next steps.\n";

static const char examples[] = "  penstock cluster status -b 127.0.0.1:9092\n"
                               "  penstock cluster promote -n /var/lib/penstock\n"
                               "  penstock cluster ping -b 127.0.0.1:9092 && echo up\n"
                               "  penstock cluster api-versions\n";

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
    for (size_t i = 0; i < versions->count; i++) {
        const struct pst_api_range *api = &versions->apis[i];
        const char *name = api->name != NULL ? api->name : "?";

        if (cli->json) {
            struct buf *json = json_line_begin();

            json_put_number(json, "key", api->key);
            json_put_text(json, "name", str_of(name));
            json_put_number(json, "min", api->version_min);
            json_put_number(json, "max", api->version_max);
            json_line_end(stdout);
        } else {
            cli_printf(stdout, "%3d  %-32s %d-%d\n", api->key, name, api->version_min, api->version_max);
        }
    }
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
    if (!cli->json)
        cli_printf(stdout, "cluster %s  controller %d\n",
                   cluster->cluster_id != NULL ? cluster->cluster_id : "-", cluster->controller);
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct pst_broker_info *broker = &cluster->brokers[i];

        if (cli->json) {
            struct buf *json = json_line_begin();

            json_put_number(json, "broker", broker->id);
            json_put_text(json, "host", str_of(broker->host));
            json_put_number(json, "port", broker->port);
            json_line_end(stdout);
        } else {
            cli_printf(stdout, "broker %d  %s:%d\n", broker->id, broker->host, broker->port);
        }
    }
    pst_result_free(cluster);
    return CLI_OK;
}

static int run_cluster_status(void *arg)
{
    return cluster_status(arg);
}

/* ---- promote ---- */

struct cluster_command {
    struct cli cli;
    const char *controllers;
    bool dry_run;
};

static const struct cli_flag flags[] = {
    {'n', "dry-run", NULL, CLI_SWITCH(struct cluster_command, dry_run), "promote",
     "show what would be done and change nothing"},
    {0, "controllers", "LIST", CLI_TEXT(struct cluster_command, controllers), "promote",
     "the controllers' addresses (HOST:PORT,...) to use in the printed steps"},
};

static int promote(void *arg)
{
    const struct cluster_command *command = arg;

    return promote_directory(&command->cli, command->cli.argv[1], command->controllers, command->dry_run);
}

static const struct cli_verb verbs[] = {{"ping", "", ping},
                                        {"describe", "", cluster_describe},
                                        {"status", "", run_cluster_status},
                                        {"api-versions", "", api_versions},
                                        {"promote", "DIRECTORY", promote},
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
    int code = cli_read(&command.cli, &syntax, argc, argv, &command);

    if (code == CLI_OK)
        code = cli_run_verb(&command.cli, &command);
    cli_end(&command.cli);
    return code;
}
