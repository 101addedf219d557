#include "client/cli/cluster_status.h"

#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define MIN_IN_SYNC   "min.insync.replicas"
#define SILENT_MS     10000 /* a controller that has not fetched for so long */
#define QUORUM_MS     10000 /* several elections long */
#define NAMED_MAX     10u   /* partitions with a problem, of each kind, for people */
#define CONFIG_TOPICS 1000u /* asked about at once */

enum problem { NO_LEADER, UNDER_MINIMUM, UNDER_REPLICATED, REASSIGNED, PROBLEM_COUNT };

static const struct {
    const char *name; /* for programs */
    const char *text;
} problems[PROBLEM_COUNT] = {
    {"no_leader", "without a leader"},
    {"under_min_insync", "with fewer replicas in sync than " MIN_IN_SYNC},
    {"under_replicated", "with replicas that are not in sync"},
    {"reassigned", "that are being moved"}, /* nothing is wrong with them */
};

/* A broker that is there, or that has replicas and is not. */
struct broker_line {
    int32_t id;
    const struct pst_broker_info *info; /* NULL: missing */
    uint64_t leads;
    uint64_t replicas;
};

struct status {
    struct cli *cli;
    const struct pst_cluster *cluster;
    const struct pst_topics *topics;
    const struct pst_quorum *quorum; /* NULL: the cluster does not tell, as the next */
    const struct pst_reassignments *reassignments;
    struct broker_line *brokers;
    size_t broker_count;
    int32_t *minimum; /* min.insync.replicas by topic; 1 where nobody has to know */
    uint64_t partitions;
    uint64_t counts[PROBLEM_COUNT];
    bool has_no_quorum; /* no active controller has responded */
    unsigned silent_controllers;
    unsigned missing_brokers;
};

/* ---- counting ---- */

/* NULL: out of memory. */
static struct broker_line *find_broker_line(struct status *status, int32_t id)
{
    struct broker_line *more;

    for (size_t i = 0; i < status->broker_count; i++) {
        if (status->brokers[i].id == id)
            return &status->brokers[i];
    }
    more = realloc(status->brokers, (status->broker_count + 1) * sizeof *more);
    if (more == NULL)
        return NULL;
    status->brokers = more;
    more[status->broker_count] = (struct broker_line){.id = id};
    return &more[status->broker_count++];
}

static bool count_partition_replicas(struct status *status, const struct pst_partition_info *partition)
{
    struct broker_line *line;

    for (size_t i = 0; i < partition->replica_count; i++) {
        line = find_broker_line(status, partition->replicas[i]);
        if (line == NULL)
            return false;
        line->replicas++;
        line->leads += partition->replicas[i] == partition->leader;
    }
    status->partitions++;
    return true;
}

static int compare_broker_lines(const void *a, const void *b)
{
    const struct broker_line *left = a, *right = b;

    return (left->id > right->id) - (left->id < right->id);
}

static bool count_brokers(struct status *status)
{
    for (size_t i = 0; i < status->cluster->broker_count; i++) {
        struct broker_line *line = find_broker_line(status, status->cluster->brokers[i].id);

        if (line == NULL)
            return false;
        line->info = &status->cluster->brokers[i];
    }
    for (size_t i = 0; i < status->topics->count; i++) {
        for (size_t k = 0; k < status->topics->topics[i].partition_count; k++) {
            if (!count_partition_replicas(status, &status->topics->topics[i].partitions[k]))
                return false;
        }
    }
    if (status->broker_count > 0)
        qsort(status->brokers, status->broker_count, sizeof *status->brokers, compare_broker_lines);
    for (size_t i = 0; i < status->broker_count; i++)
        status->missing_brokers += status->brokers[i].info == NULL;
    return true;
}

static bool is_degraded(const struct pst_topic_info *topic)
{
    for (size_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].in_sync_count < topic->partitions[i].replica_count)
            return true;
    }
    return false;
}

/* Asks for a part of the topics that lack replicas.  Who may not read settings gets 1 for them. */
static bool ask_minimum(struct status *status, const struct pst_resource *resources, const size_t *topics,
                        size_t count)
{
    const struct pst_configs *configs;
    struct pst_error error;

    if (pst_describe_configs(status->cli->client, resources, count, false, false, CLI_TIMEOUT_MS, &configs,
                             &error) != 0) {
        cli_complain_error(status->cli, "status", &error);
        return false;
    }
    for (size_t i = 0; i < configs->count && i < count; i++) {
        for (size_t k = 0; k < configs->resources[i].value_count; k++) {
            const struct pst_config_value *value = &configs->resources[i].values[k];

            if (strcmp(value->name, MIN_IN_SYNC) == 0 && value->value != NULL)
                status->minimum[topics[i]] = atoi(value->value);
        }
    }
    pst_result_free(configs);
    return true;
}

static bool find_minimums(struct status *status)
{
    struct pst_resource resources[CONFIG_TOPICS];
    size_t topics[CONFIG_TOPICS];
    size_t count = 0;

    status->minimum = calloc(status->topics->count + 1, sizeof *status->minimum);
    if (status->minimum == NULL)
        return false;
    for (size_t i = 0; i < status->topics->count; i++) {
        status->minimum[i] = 1;
        if (!is_degraded(&status->topics->topics[i]))
            continue;
        resources[count] = (struct pst_resource){PST_RESOURCE_TOPIC, status->topics->topics[i].name};
        topics[count++] = i;
        if (count == CONFIG_TOPICS) {
            if (!ask_minimum(status, resources, topics, count))
                return false;
            count = 0;
        }
    }
    return count == 0 || ask_minimum(status, resources, topics, count);
}

static int compare_moved(const void *a, const void *b)
{
    const struct pst_reassignment *left = a, *right = b;
    int order = strcmp(left->topic, right->topic);

    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

/* NULL: it stays where it is. */
static const struct pst_reassignment *find_reassignment(const struct status *status, const char *topic,
                                                        int32_t partition)
{
    const struct pst_reassignment wanted = {.topic = topic, .partition = partition};

    if (status->reassignments == NULL || status->reassignments->count == 0)
        return NULL;
    return bsearch(&wanted, status->reassignments->items, status->reassignments->count, sizeof wanted,
                   compare_moved);
}

/* The worst that is wrong with a partition; PROBLEM_COUNT: nothing.  Replicas that are being added are not
 * missed yet. */
static enum problem problem_of(const struct status *status, size_t topic,
                               const struct pst_partition_info *partition)
{
    const struct pst_reassignment *moved =
        find_reassignment(status, status->topics->topics[topic].name, partition->partition);

    if (partition->leader < 0)
        return NO_LEADER;
    if (partition->in_sync_count + (moved == NULL ? 0 : moved->adding_count) >= partition->replica_count)
        return moved == NULL ? PROBLEM_COUNT : REASSIGNED;
    return (int64_t)partition->in_sync_count < status->minimum[topic] ? UNDER_MINIMUM : UNDER_REPLICATED;
}

/* ---- telling ---- */

static void print_ids(const int32_t *ids, size_t count)
{
    for (size_t i = 0; i < count; i++)
        printf("%s%" PRId32, i > 0 ? "," : "", ids[i]);
}

static void tell_partition(struct status *status, const struct pst_topic_info *topic,
                           const struct pst_partition_info *partition, enum problem problem)
{
    const struct pst_reassignment *moved = find_reassignment(status, topic->name, partition->partition);

    if (status->cli->json) {
        printf("{\"topic\":");
        cli_json_text(stdout, topic->name, strlen(topic->name));
        printf(",\"partition\":%" PRId32 ",\"problem\":\"%s\",\"leader\":%" PRId32 ",\"replicas\":[",
               partition->partition, problems[problem].name, partition->leader);
        print_ids(partition->replicas, partition->replica_count);
        printf("],\"in_sync\":[");
        print_ids(partition->in_sync, partition->in_sync_count);
        printf("],\"adding\":[");
        print_ids(moved == NULL ? NULL : moved->adding, moved == NULL ? 0 : moved->adding_count);
        printf("],\"removing\":[");
        print_ids(moved == NULL ? NULL : moved->removing, moved == NULL ? 0 : moved->removing_count);
        printf("]}\n");
        return;
    }
    if (status->counts[problem] > NAMED_MAX)
        return;
    printf("  %s %" PRId32 "  replicas ", topic->name, partition->partition);
    print_ids(partition->replicas, partition->replica_count);
    printf("  in sync ");
    print_ids(partition->in_sync, partition->in_sync_count);
    if (moved != NULL && moved->adding_count > 0) {
        printf("  copied to ");
        print_ids(moved->adding, moved->adding_count);
    }
    printf("\n");
}

static void tell_problem(struct status *status, enum problem problem)
{
    bool said = false;

    for (size_t i = 0; i < status->topics->count; i++) {
        const struct pst_topic_info *topic = &status->topics->topics[i];

        for (size_t k = 0; k < topic->partition_count; k++) {
            if (problem_of(status, i, &topic->partitions[k]) != problem)
                continue;
            if (!said && !status->cli->json)
                printf("partitions %s:\n", problems[problem].text);
            said = true;
            status->counts[problem]++;
            tell_partition(status, topic, &topic->partitions[k], problem);
        }
    }
    if (status->counts[problem] > NAMED_MAX && !status->cli->json)
        printf("  and %" PRIu64 " more\n", status->counts[problem] - NAMED_MAX);
}

static void tell_brokers(const struct status *status)
{
    for (size_t i = 0; i < status->broker_count; i++) {
        const struct broker_line *line = &status->brokers[i];

        if (status->cli->json) {
            printf("{\"broker\":%" PRId32 ",\"online\":%s,\"rack\":", line->id,
                   line->info != NULL ? "true" : "false");
            if (line->info == NULL || line->info->rack == NULL)
                printf("null");
            else
                cli_json_text(stdout, line->info->rack, strlen(line->info->rack));
            printf(",\"leads\":%" PRIu64 ",\"replicas\":%" PRIu64 ",\"address\":", line->leads,
                   line->replicas);
            if (line->info == NULL)
                printf("null}\n");
            else
                printf("\"%s:%" PRId32 "\"}\n", line->info->host, line->info->port);
        } else if (line->info == NULL) {
            printf("broker %" PRId32 "  MISSING  has %" PRIu64 " replicas\n", line->id, line->replicas);
        } else {
            printf("broker %" PRId32 "  %s:%" PRId32 "%s%s  leads %" PRIu64 " of its %" PRIu64 " replicas\n",
                   line->id, line->info->host, line->info->port, line->info->rack != NULL ? "  rack " : "",
                   line->info->rack != NULL ? line->info->rack : "", line->leads, line->replicas);
        }
    }
}

/* When the active controller has answered, by its own clock. */
static int64_t quorum_now_ms(const struct pst_quorum *quorum)
{
    for (size_t i = 0; i < quorum->voter_count; i++) {
        if (quorum->voters[i].id == quorum->leader)
            return quorum->voters[i].fetched_ms;
    }
    return -1;
}

static void tell_controllers(struct status *status)
{
    const struct pst_quorum *quorum = status->quorum;
    int64_t now_ms = quorum == NULL ? -1 : quorum_now_ms(quorum);

    if (status->has_no_quorum)
        puts(status->cli->json
                 ? "{\"quorum\":\"unavailable\"}"
                 : "controllers  NONE ACTIVE  no broker can fail over; start a majority of them");
    for (size_t i = 0; quorum != NULL && i < quorum->voter_count; i++) {
        const struct pst_quorum_node *node = &quorum->voters[i];
        bool active = node->id == quorum->leader;
        int64_t behind = quorum->high_watermark - node->end_offset;
        bool silent = now_ms >= 0 && now_ms - node->fetched_ms > SILENT_MS;

        status->silent_controllers += silent;
        if (status->cli->json)
            printf("{\"controller\":%" PRId32 ",\"active\":%s,\"online\":%s,\"behind\":%" PRId64 "}\n",
                   node->id, active ? "true" : "false", silent ? "false" : "true", behind > 0 ? behind : 0);
        else
            printf("controller %" PRId32 "  %s\n", node->id,
                   active   ? "active"
                   : silent ? "MISSING"
                            : "ready");
    }
}

static int tell_status(struct status *status)
{
    uint64_t wrong = status->missing_brokers;

    if (!status->cli->json)
        printf("cluster %s\n", status->cluster->cluster_id != NULL ? status->cluster->cluster_id : "-");
    tell_controllers(status);
    tell_brokers(status);
    for (enum problem problem = NO_LEADER; problem < PROBLEM_COUNT; problem++) {
        tell_problem(status, problem);
        wrong += problem == REASSIGNED ? 0 : status->counts[problem];
    }
    wrong += status->silent_controllers + status->has_no_quorum;
    if (!status->cli->json)
        printf("%s: %zu topics, %" PRIu64 " partitions\n", wrong == 0 ? "all is well" : "not all is well",
               status->topics->count, status->partitions);
    return wrong == 0 ? CLI_OK : CLI_FAILED;
}

/* The rest can be said without them.  A refusal is a response, so it does not mean that the quorum is lost.
 */
static void ask_controllers(struct status *status)
{
    struct cli *cli = status->cli;
    struct pst_error error;

    if (pst_describe_quorum(cli->client, QUORUM_MS, &status->quorum, &error) != 0) {
        cli_complain_error(cli, "controllers", &error);
        status->has_no_quorum =
            error.code != KAFKA_CLUSTER_AUTHORIZATION_FAILED && error.code != PST_ERR_UNSUPPORTED;
    } else if (pst_list_reassignments(cli->client, CLI_TIMEOUT_MS, &status->reassignments, &error) != 0) {
        cli_complain_error(cli, "reassignments", &error);
    }
}

int cluster_status(struct cli *cli)
{
    struct status status = {.cli = cli};
    struct pst_error error;
    int code = CLI_FAILED;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &status.cluster, &error) != 0 ||
        pst_describe_topics(cli->client, NULL, 0, CLI_TIMEOUT_MS, &status.topics, &error) != 0) {
        cli_complain_error(cli, "status", &error);
    } else {
        ask_controllers(&status);
        if (!count_brokers(&status))
            cli_complain(cli, "out of memory");
        else if (find_minimums(&status))
            code = tell_status(&status);
    }
    pst_result_free(status.reassignments);
    pst_result_free(status.quorum);
    pst_result_free(status.topics);
    pst_result_free(status.cluster);
    free(status.brokers);
    free(status.minimum);
    return code;
}
