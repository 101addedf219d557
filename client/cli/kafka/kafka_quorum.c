/* kafka-metadata-quorum. */
#include "client/cli/cluster/cluster_members.h"
#include "client/cli/core/print.h"
#include "client/cli/kafka/tools.h"

#include <inttypes.h>

static const char usage[] =
    "usage: kafka-metadata-quorum --bootstrap-server HOST:PORT describe --status|--replication\n";
static const char examples[] =
    "  kafka-metadata-quorum --bootstrap-server localhost:9092 describe --status\n";

struct quorum_tool {
    struct cli cli;
    bool status, replication;
};

static const struct cli_flag flags[] = {
    {0, "status", NULL, CLI_SWITCH(struct quorum_tool, status), NULL, "print a summary"},
    {0, "replication", NULL, CLI_SWITCH(struct quorum_tool, replication), NULL, "print each node's progress"},
};

static void print_quorum_members(const char *label, const struct pst_quorum_node *nodes,
                                 const struct pst_quorum_identity *identities, size_t count)
{
    char id[UUID_TEXT_LENGTH + 1];

    printf("%-24s[", label);
    for (size_t i = 0; i < count; i++) {
        printf("%s{\"id\": %d", i == 0 ? "" : ", ", nodes[i].id);
        if (format_directory_id(&identities[i], id) != NULL)
            printf(", \"directoryId\": \"%s\"", id);
        if (identities[i].host != NULL)
            cli_printf(stdout, ", \"endpoints\": [\"%s://%s:%d\"]", identities[i].listener,
                       identities[i].host, identities[i].port);
        putchar('}');
    }
    puts("]");
}

static void print_quorum_status(const char *cluster_id, const struct pst_quorum *quorum,
                                const struct pst_quorum_node *leader)
{
    const struct pst_quorum_node *last = leader;
    int64_t lag_ms = 0;

    for (size_t i = 0; i < quorum->voter_count; i++)
        if (quorum->voters[i].end_offset < last->end_offset)
            last = &quorum->voters[i];
    if (last != leader)
        lag_ms = leader->caught_up_ms < 0 || last->caught_up_ms < 0
                     ? -1
                     : leader->caught_up_ms - last->caught_up_ms;
    cli_printf(stdout, "ClusterId:              %s\n", cluster_id != NULL ? cluster_id : "null");
    printf("LeaderId:               %d\n", quorum->leader);
    printf("LeaderEpoch:            %d\n", quorum->leader_epoch);
    printf("HighWatermark:          %" PRId64 "\n", quorum->high_watermark);
    printf("MaxFollowerLag:         %" PRId64 "\n", leader->end_offset - last->end_offset);
    printf("MaxFollowerLagTimeMs:   %" PRId64 "\n", lag_ms);
    print_quorum_members("CurrentVoters:", quorum->voters, quorum->voter_identities, quorum->voter_count);
    print_quorum_members("CurrentObservers:", quorum->observers, quorum->observer_identities,
                         quorum->observer_count);
}

static void print_replication_row(const struct pst_quorum_node *node,
                                  const struct pst_quorum_identity *identity, int64_t leader_end,
                                  const char *role)
{
    char id[UUID_TEXT_LENGTH + 1];

    format_directory_id(identity, id);
    printf("%-6d\t%s\t%-12" PRId64 "\t%-3" PRId64 "\t%-18" PRId64 "\t%-21" PRId64 "\t%s\t\n", node->id, id,
           node->end_offset, leader_end - node->end_offset, node->fetched_ms, node->caught_up_ms, role);
}

static void print_quorum_replication(const struct pst_quorum *quorum, size_t leader)
{
    int64_t end = quorum->voters[leader].end_offset;

    puts("NodeId\tDirectoryId           "
         "\tLogEndOffset\tLag\tLastFetchTimestamp\tLastCaughtUpTimestamp\tStatus\t");
    print_replication_row(&quorum->voters[leader], &quorum->voter_identities[leader], end, "Leader");
    for (size_t i = 0; i < quorum->voter_count; i++)
        if (i != leader)
            print_replication_row(&quorum->voters[i], &quorum->voter_identities[i], end, "Follower");
    for (size_t i = 0; i < quorum->observer_count; i++)
        print_replication_row(&quorum->observers[i], &quorum->observer_identities[i], end, "Observer");
}

static int print_chosen_view(const struct quorum_tool *tool, const char *cluster_id,
                             const struct pst_quorum *quorum)
{
    for (size_t i = 0; i < quorum->voter_count; i++) {
        if (quorum->voters[i].id != quorum->leader)
            continue;
        if (tool->status)
            print_quorum_status(cluster_id, quorum, &quorum->voters[i]);
        else
            print_quorum_replication(quorum, i);
        return CLI_OK;
    }
    cli_error(&tool->cli, "the quorum has no leader; run penstock cluster status");
    return CLI_FAILED;
}

static int describe_metadata_quorum(void *arg)
{
    struct quorum_tool *tool = arg;
    const struct pst_cluster *cluster;
    const struct pst_quorum *quorum = NULL;
    struct pst_error error;
    int code = CLI_FAILED;

    if (tool->status == tool->replication)
        return cli_usage(&tool->cli, "give either --status or --replication");
    cluster = tool_describe_cluster(&tool->cli);
    if (cluster == NULL)
        return CLI_FAILED;
    if (pst_describe_quorum(tool->cli.client, CLI_TIMEOUT_MS, &quorum, &error) == 0)
        code = print_chosen_view(tool, cluster->cluster_id, quorum);
    else
        cli_report_error(&tool->cli, "describe", &error);
    pst_result_free(quorum);
    pst_result_free(cluster);
    return code;
}

int kafka_metadata_quorum(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {{"describe", "", describe_metadata_quorum}, {NULL, NULL, NULL}};
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-metadata-quorum"), CLI_FLAGS(flags),
                                             .verbs = verbs};
    struct quorum_tool tool = {0};
    int code = tool_read_with_words(&tool.cli, &syntax, argc, argv, &tool);

    if (code == CLI_OK)
        code = cli_run_verb(&tool.cli, &tool);
    cli_end(&tool.cli);
    return code;
}
