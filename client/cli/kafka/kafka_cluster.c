/* kafka-cluster. */
#include "client/cli/core/print.h"
#include "client/cli/kafka/tools.h"

static const char usage[] = "usage: kafka-cluster cluster-id|list-endpoints --bootstrap-server HOST:PORT\n";
static const char examples[] = "  kafka-cluster cluster-id --bootstrap-server localhost:9092\n";

static int print_cluster_id(void *cli)
{
    const struct pst_cluster *cluster = tool_describe_cluster(cli);

    if (cluster == NULL)
        return CLI_FAILED;
    cli_printf(stdout, "Cluster ID: %s\n", cluster->cluster_id != NULL ? cluster->cluster_id : "null");
    pst_result_free(cluster);
    return CLI_OK;
}

static int print_cluster_endpoints(void *cli)
{
    const struct pst_cluster *cluster = tool_describe_cluster(cli);
    int width = 0;

    if (cluster == NULL)
        return CLI_FAILED;
    for (size_t i = 0; i < cluster->broker_count; i++)
        width = tool_widen(width, cluster->brokers[i].host);
    printf("ID         %-*s PORT       RACK       STATE      ENDPOINT_TYPE  \n", width, "HOST");
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct pst_broker_info *broker = &cluster->brokers[i];

        cli_printf(stdout, "%-10d %-*s %-10d %-10s unfenced   broker         \n", broker->id, width,
                   broker->host, broker->port, broker->rack != NULL ? broker->rack : "null");
    }
    pst_result_free(cluster);
    return CLI_OK;
}

int kafka_cluster(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {{"cluster-id", "", print_cluster_id},
                                            {"list-endpoints", "", print_cluster_endpoints},
                                            {NULL, NULL, NULL}};
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-cluster"), .verbs = verbs};
    struct cli cli = {0};
    int code = tool_read_with_words(&cli, &syntax, argc, argv, &cli);

    if (code == CLI_OK)
        code = cli_run_verb(&cli, &cli);
    cli_end(&cli);
    return code;
}
