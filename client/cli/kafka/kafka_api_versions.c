/* kafka-broker-api-versions, which health checks call. */
#include "client/cli/core/port.h"
#include "client/cli/core/print.h"
#include "client/cli/kafka/tools.h"
#include "protocol/api.h"

#include <unistd.h>

#define FIRST_TRY_MS 200

static const char usage[] = "usage: kafka-broker-api-versions --bootstrap-server HOST:PORT\n";
static const char examples[] = "  kafka-broker-api-versions --bootstrap-server localhost:9092\n";

static void print_api_range(const struct pst_api_range *range)
{
    const struct api *api = api_find(range->key);
    int newest;

    printf("\t%s(%d): %d", api != NULL ? api->name : "UNKNOWN", range->key, range->version_min);
    if (range->version_max != range->version_min)
        printf(" to %d", range->version_max);
    if (api == NULL)
        return;
    newest = message_version_max(api->request);
    if (newest < range->version_min)
        printf(" [unusable: node too new]");
    else
        printf(" [usable: %d]", newest < range->version_max ? newest : range->version_max);
}

static bool accepts_connections(const struct pst_broker_info *broker)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    char port[12];
    int fd = -1;

    snprintf(port, sizeof port, "%d", broker->port);
    if (getaddrinfo(broker->host, port, &hints, &found) != 0)
        return false;
    for (const struct addrinfo *at = found; at != NULL && fd < 0; at = at->ai_next)
        fd = port_connect(at);
    freeaddrinfo(found);
    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

/* Inside a container, the addresses for the host's clients refuse connections, and a health check has no time
 * to retry them.  As in Kafka, a broker that does not respond leaves the exit status at 0. */
static void print_broker_apis(const struct cli *cli, const struct pst_broker_info *broker)
{
    const struct pst_api_versions *versions;
    struct pst_error error;

    cli_printf(stdout, "%s:%d (id: %d rack: %s isFenced: false) -> ", broker->host, broker->port, broker->id,
               broker->rack != NULL ? broker->rack : "null");
    if (pst_api_versions(cli->client, broker->id, FIRST_TRY_MS, &versions, &error) != 0 &&
        (!accepts_connections(broker) ||
         pst_api_versions(cli->client, broker->id, CLI_CONNECT_MS, &versions, &error) != 0)) {
        cli_printf(stdout, "ERROR: %s\n", error.text);
        return;
    }
    puts("(");
    for (size_t i = 0; i < versions->count; i++) {
        print_api_range(&versions->apis[i]);
        puts(i + 1 < versions->count ? "," : "");
    }
    puts(")");
    pst_result_free(versions);
}

static int print_cluster_apis(struct cli *cli)
{
    const struct pst_cluster *cluster;

    if (!cli_set(cli, "max.block.ms", "5000")) /* a health check needs a quick answer */
        return CLI_FAILED;
    cluster = tool_describe_cluster(cli);
    if (cluster == NULL)
        return CLI_FAILED;
    for (size_t i = 0; i < cluster->broker_count; i++)
        print_broker_apis(cli, &cluster->brokers[i]);
    pst_result_free(cluster);
    return CLI_OK;
}

int kafka_broker_api_versions(int argc, char **argv)
{
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-broker-api-versions")};
    struct cli cli = {0};
    int code = tool_read(&cli, &syntax, argc, argv, &cli);

    if (code == CLI_OK)
        code = print_cluster_apis(&cli);
    cli_end(&cli);
    return code;
}
