/* Confluent's `cub kafka-ready`, with which start scripts wait for the brokers. */
#include "client/cli/kafka/kafka_opts.h"
#include "client/cli/kafka/tools.h"

#include <inttypes.h>
#include <poll.h>

#define PAUSE_MS 200

static const char usage[] = "usage: cub kafka-ready -b HOST:PORT [-c FILE] BROKERS SECONDS\n"
                            "\n"
                            "Waits until the cluster has at least this many brokers.\n";
static const char examples[] = "  cub kafka-ready -b kafka:9092 1 60\n";

static bool refuse_zookeeper(void *cli, const char *address)
{
    cli_error(cli, "-z %s: Penstock does not use ZooKeeper; give -b HOST:PORT of a broker", address);
    return false;
}

static const struct cli_flag flags[] = {
    {0, "security-protocol", "NAME", CLI_SETTING("security.protocol", NULL), NULL, "such as SASL_SSL"},
    {0, "s", "NAME", CLI_SETTING("security.protocol", NULL)},
    {0, "z", "HOST:PORT", CLI_CALL(refuse_zookeeper)},
};

static int await_broker_count(struct cli *cli, size_t wanted, int64_t seconds)
{
    int64_t end_us = cli_now_us() + seconds * 1000000;
    struct pst_error error;
    size_t found = 0;

    do {
        const struct pst_cluster *cluster;

        error.code =
            pst_describe_cluster(cli->client, (end_us - cli_now_us()) / 1000 + PAUSE_MS, &cluster, &error);
        if (error.code == 0) {
            found = cluster->broker_count;
            pst_result_free(cluster);
            if (found >= wanted)
                return CLI_OK;
        }
        poll(NULL, 0, PAUSE_MS);
    } while (cli_now_us() < end_us);
    if (error.code != 0)
        cli_report_error(cli, "kafka-ready", &error);
    cli_error(cli, "expected %zu brokers, but found only %zu in %" PRId64 " s", wanted, found, seconds);
    return CLI_FAILED;
}

static int run_kafka_ready(void *arg)
{
    struct cli *cli = arg;
    struct pst_error error;
    int64_t brokers, seconds;

    if (!cli_number(cli, "BROKERS", cli->argv[1], 0, INT32_MAX, &brokers) ||
        !cli_number(cli, "SECONDS", cli->argv[2], 0, INT32_MAX, &seconds))
        return CLI_USAGE;
    if (cli_new_client(cli, &error) == 0)
        return await_broker_count(cli, (size_t)brokers, seconds);
    cli_error(cli, "%s", error.text);
    return CLI_FAILED;
}

int confluent_cub(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {{"kafka-ready", "BROKERS SECONDS", run_kafka_ready},
                                            {NULL, NULL, NULL}};
    static const struct cli_syntax syntax = {KAFKA_TOOL("cub"), CLI_FLAGS(flags), .verbs = verbs};
    struct cli cli = {0};
    int code = cli_read(&cli, &syntax, argc, argv, &cli);

    if (code == CLI_OK)
        code = kafka_opts_apply(&cli) ? cli_run_verb(&cli, &cli) : CLI_USAGE;
    cli_end(&cli);
    return code;
}
