#include "client/cli/cluster/cluster_status.h"

#include "client/cli/cluster/broker_health.h"
#include "client/cli/cluster/cli_comparison.h"
#include "client/cli/cluster/cluster_losses.h"
#include "client/cli/cluster/largest_topics.h"
#include "client/cli/cluster/layout.h"
#include "client/cli/cluster/single_replicas.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/when.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define MIN_IN_SYNC   "min.insync.replicas"
#define QUORUM_MS     10000 /* long enough for several elections */
#define SETTINGS_MS   5000  /* for each request to a broker */
#define NAMED_MAX     10u   /* partitions listed per kind of problem in text output */
#define CONFIG_TOPICS 1000u /* topics per DescribeConfigs request */

enum problem { NO_LEADER, UNDER_MINIMUM, UNDER_REPLICATED, REASSIGNED, PROBLEM_COUNT };

static const struct {
    enum health_check check;
    const char *text;
} problems[PROBLEM_COUNT] = {
    {CHECK_NO_LEADER, "without a leader"},
    {CHECK_UNDER_MIN_ISR, "with fewer replicas in sync than " MIN_IN_SYNC},
    {CHECK_UNDER_REPLICATED, "with replicas that are not in sync"},
    {CHECK_PASSED, "that are being moved"}, /* not an error */
};

/* A broker that is online, or that has replicas but is missing. */
struct broker_summary {
    int32_t id;
    const struct pst_broker_info *info; /* NULL if the broker is missing */
    uint64_t leader_count;
    uint64_t replicas;
    uint64_t internal_leader_count; /* the parts of those two that belong to internal topics */
    uint64_t internal_replicas;
};

struct differing_broker {
    int32_t id;
    struct broker_difference difference;
};

struct cluster_state {
    struct cli *cli;
    const struct pst_cluster *cluster;
    const struct pst_topics *topics;
    const struct pst_quorum *quorum; /* NULL if it could not be fetched; the same for `reassignments` */
    const struct pst_reassignments *reassignments;
    struct broker_summary *brokers;
    size_t broker_count;
    int32_t *minimum; /* min.insync.replicas by topic; 1 for fully replicated topics */
    uint64_t counts[PROBLEM_COUNT];
    struct health_report report;
    struct brokers_health health;
    struct differing_broker *differing;
    size_t differing_count;
    struct broker_difference unchecked; /* the first comparison of settings that could not be made */
};

/* ---- counting ---- */

/* Returns NULL if memory runs out. */
static struct broker_summary *find_broker_summary(struct cluster_state *status, int32_t id)
{
    struct broker_summary *more;

    for (size_t i = 0; i < status->broker_count; i++) {
        if (status->brokers[i].id == id)
            return &status->brokers[i];
    }
    more = realloc(status->brokers, (status->broker_count + 1) * sizeof *more);
    if (more == NULL)
        return NULL;
    status->brokers = more;
    more[status->broker_count] = (struct broker_summary){.id = id};
    return &more[status->broker_count++];
}

static bool count_partition_replicas(struct cluster_state *status, const struct pst_partition_info *partition,
                                     bool is_internal)
{
    struct broker_summary *line;

    for (size_t i = 0; i < partition->replica_count; i++) {
        line = find_broker_summary(status, partition->replicas[i]);
        if (line == NULL)
            return false;
        line->replicas++;
        line->leader_count += partition->replicas[i] == partition->leader;
        line->internal_replicas += is_internal;
        line->internal_leader_count += is_internal && partition->replicas[i] == partition->leader;
    }
    return true;
}

static int compare_broker_summaries(const void *a, const void *b)
{
    const struct broker_summary *left = a, *right = b;

    return (left->id > right->id) - (left->id < right->id);
}

static bool count_brokers(struct cluster_state *status)
{
    for (size_t i = 0; i < status->cluster->broker_count; i++) {
        struct broker_summary *line = find_broker_summary(status, status->cluster->brokers[i].id);

        if (line == NULL)
            return false;
        line->info = &status->cluster->brokers[i];
    }
    for (size_t i = 0; i < status->topics->count; i++) {
        for (size_t k = 0; k < status->topics->topics[i].partition_count; k++) {
            if (!count_partition_replicas(status, &status->topics->topics[i].partitions[k],
                                          status->topics->topics[i].internal))
                return false;
        }
    }
    if (status->broker_count > 0)
        qsort(status->brokers, status->broker_count, sizeof *status->brokers, compare_broker_summaries);
    for (size_t i = 0; i < status->broker_count; i++)
        status->report.counts[CHECK_BROKER_DOWN] += status->brokers[i].info == NULL;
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

/* Fetches min.insync.replicas for one batch of under-replicated topics. The value stays 1 if the user may
 * not describe the topic's settings. */
static bool fetch_min_isr(struct cluster_state *status, const struct pst_resource *resources,
                          const size_t *topics, size_t count)
{
    const struct pst_configs *configs;
    struct pst_error error;

    if (pst_describe_configs(status->cli->client, resources, count, false, false, CLI_TIMEOUT_MS, &configs,
                             &error) != 0) {
        cli_report_error(status->cli, "status", &error);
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

static bool find_minimums(struct cluster_state *status)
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
            if (!fetch_min_isr(status, resources, topics, count))
                return false;
            count = 0;
        }
    }
    return count == 0 || fetch_min_isr(status, resources, topics, count);
}

/* Returns the partition's worst problem, or PROBLEM_COUNT if it has none. */
static enum problem problem_of(const struct cluster_state *status, size_t topic,
                               const struct pst_partition_info *partition)
{
    const struct pst_reassignment *moved =
        find_reassignment(status->reassignments, status->topics->topics[topic].name, partition->partition);
    const struct isr_facts facts = {.has_leader = brokers_health_has_leader(
                                        &status->health, status->topics->topics[topic].name, partition),
                                    .replicas = (int64_t)partition->replica_count,
                                    .adding = moved == NULL ? 0 : (int64_t)moved->adding_count,
                                    .in_sync = (int64_t)partition->in_sync_count,
                                    .min_in_sync = status->minimum[topic]};
    enum health_check check = health_of_partition(&facts);
    enum problem problem = NO_LEADER;

    while (problem < REASSIGNED && problems[problem].check != check)
        problem++;
    return problem == REASSIGNED && moved == NULL ? PROBLEM_COUNT : problem;
}

/* ---- the brokers' settings ---- */

/* A broker is listed once for each setting. */
static void keep_difference(void *arg, int32_t id, const struct broker_difference *difference)
{
    struct cluster_state *status = arg;

    if (difference->kind != DIFFERENCE_HARMFUL) {
        if (difference->kind > status->unchecked.kind)
            status->unchecked = *difference;
        status->report.is_incomplete = true;
        return;
    }
    for (size_t i = 0; i < status->differing_count; i++)
        if (status->differing[i].id == id &&
            strcmp(status->differing[i].difference.setting, difference->setting) == 0)
            return;
    status->differing[status->differing_count++] = (struct differing_broker){id, *difference};
    health_report_add(&status->report, CHECK_SETTINGS_DIFFER);
}

/* Returns false if memory runs out. */
static bool compare_responding_brokers(struct cluster_state *status)
{
    struct cli_comparison asking = {.cli = status->cli, .timeout_ms = SETTINGS_MS};
    int32_t *ids;
    size_t count = 0;

    status->differing = calloc(6 * status->health.count + 1, sizeof *status->differing);
    ids = status->differing == NULL ? NULL : calloc(status->health.count + 1, sizeof *ids);
    if (ids == NULL)
        return false;
    for (size_t i = 0; i < status->health.count; i++)
        if (!status->health.answers[i].is_silent)
            ids[count++] = status->health.answers[i].broker;
    compare_all_brokers(cli_comparison_begin(&asking, status->cluster, status->topics), ids, count,
                        keep_difference, status);
    cli_comparison_end(&asking);
    free(ids);
    return true;
}

/* ---- printing ---- */

static void print_ids(const int32_t *ids, size_t count)
{
    for (size_t i = 0; i < count; i++)
        printf("%s%" PRId32, i > 0 ? "," : "", ids[i]);
}

static void print_what_is_awaited(const struct health_report *waiting)
{
    if (waiting->awaited_count > 0) {
        printf("  waits for broker%s ", waiting->awaited_count > 1 ? "s" : "");
        print_ids(waiting->awaited, waiting->awaited_count);
    } else {
        printf(waiting->needs_election ? "  waits for an election" : "  the leader's log is offline");
    }
}

static void print_problem_partition(struct cluster_state *status, const struct pst_topic_info *topic,
                                    const struct pst_partition_info *partition, enum problem problem)
{
    const struct pst_reassignment *moved =
        find_reassignment(status->reassignments, topic->name, partition->partition);
    struct health_report waiting = {0}; /* of this partition alone */

    note_leaderless(&waiting, status->cluster, partition);
    if (status->cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", str_of(topic->name));
        json_put_number(json, "partition", partition->partition);
        json_put_text(
            json, "problem",
            str_of(problem == REASSIGNED ? "reassigned" : health_check_name(problems[problem].check)));
        json_put_number(json, "leader", partition->leader);
        json_put_ids(json, "replicas", partition->replicas, partition->replica_count);
        json_put_ids(json, "in_sync", partition->in_sync, partition->in_sync_count);
        json_put_ids(json, "adding", moved == NULL ? NULL : moved->adding,
                     moved == NULL ? 0 : moved->adding_count);
        json_put_ids(json, "removing", moved == NULL ? NULL : moved->removing,
                     moved == NULL ? 0 : moved->removing_count);
        json_put_ids(json, "waits_for", waiting.awaited, waiting.awaited_count);
        json_line_end(stdout);
        return;
    }
    if (status->counts[problem] > NAMED_MAX)
        return;
    cli_printf(stdout, "  %s %" PRId32 "  replicas ", topic->name, partition->partition);
    print_ids(partition->replicas, partition->replica_count);
    printf("  in sync ");
    print_ids(partition->in_sync, partition->in_sync_count);
    if (moved != NULL && moved->adding_count > 0) {
        printf("  copied to ");
        print_ids(moved->adding, moved->adding_count);
    }
    if (problem == NO_LEADER)
        print_what_is_awaited(&waiting);
    printf("\n");
}

static void print_problem_partitions(struct cluster_state *status, enum problem problem)
{
    bool has_heading = false;

    for (size_t i = 0; i < status->topics->count; i++) {
        const struct pst_topic_info *topic = &status->topics->topics[i];

        for (size_t k = 0; k < topic->partition_count; k++) {
            if (problem_of(status, i, &topic->partitions[k]) != problem)
                continue;
            if (!has_heading && !status->cli->json)
                printf("partitions %s:\n", problems[problem].text);
            has_heading = true;
            status->counts[problem]++;
            health_report_add(&status->report, problems[problem].check);
            note_leaderless(&status->report, status->cluster, &topic->partitions[k]);
            print_problem_partition(status, topic, &topic->partitions[k], problem);
        }
    }
    if (status->counts[problem] > NAMED_MAX && !status->cli->json)
        printf("  and %" PRIu64 " more\n", status->counts[problem] - NAMED_MAX);
}

static void print_broker_json(const struct broker_summary *line)
{
    struct buf *json = json_line_begin();
    char address[320];

    if (line->info != NULL)
        snprintf(address, sizeof address, "%s:%" PRId32, line->info->host, line->info->port);
    json_put_number(json, "broker", line->id);
    json_put_bool(json, "online", line->info != NULL);
    json_put_text(json, "rack", str_of(line->info == NULL ? NULL : line->info->rack));
    json_put_number(json, "leads", (int64_t)line->leader_count);
    json_put_number(json, "replicas", (int64_t)line->replicas);
    json_put_text(json, "address", str_of(line->info == NULL ? NULL : address));
    json_line_end(stdout);
}

/* The last line counts only the users' partitions, so the internal ones stand apart here. */
static void print_broker_text(const struct broker_summary *line)
{
    uint64_t replicas = line->replicas - line->internal_replicas;

    if (line->info == NULL) {
        printf("broker %" PRId32 "  MISSING  has %" PRIu64 " replica%s", line->id, replicas,
               cli_plural(replicas));
        if (line->internal_replicas > 0)
            printf(", and %" PRIu64 " internal one%s", line->internal_replicas,
                   cli_plural(line->internal_replicas));
    } else {
        cli_printf(stdout,
                   "broker %" PRId32 "  %s:%" PRId32 "%s%s  leads %" PRIu64 " of its %" PRIu64 " replica%s",
                   line->id, line->info->host, line->info->port, line->info->rack != NULL ? "  rack " : "",
                   line->info->rack != NULL ? line->info->rack : "",
                   line->leader_count - line->internal_leader_count, replicas, cli_plural(replicas));
        if (line->internal_replicas > 0)
            printf(", and %" PRIu64 " of %" PRIu64 " internal one%s", line->internal_leader_count,
                   line->internal_replicas, cli_plural(line->internal_replicas));
    }
    putchar('\n');
}

static void print_broker_summaries(const struct cluster_state *status)
{
    for (size_t i = 0; i < status->broker_count; i++) {
        if (status->cli->json)
            print_broker_json(&status->brokers[i]);
        else
            print_broker_text(&status->brokers[i]);
    }
}

/* Returns the time of the active controller's response, by that controller's clock. */
static int64_t quorum_now_ms(const struct pst_quorum *quorum)
{
    for (size_t i = 0; i < quorum->voter_count; i++) {
        if (quorum->voters[i].id == quorum->leader)
            return quorum->voters[i].fetched_ms;
    }
    return -1;
}

static void print_controllers(struct cluster_state *status)
{
    const struct pst_quorum *quorum = status->quorum;
    int64_t now_ms = quorum == NULL ? -1 : quorum_now_ms(quorum);

    if (status->report.counts[CHECK_NO_CONTROLLER] > 0)
        puts(status->cli->json ? "{\"quorum\":\"unavailable\"}"
                               : "controllers  NONE ACTIVE  no broker can fail over");
    for (size_t i = 0; quorum != NULL && i < quorum->voter_count; i++) {
        const struct pst_quorum_node *node = &quorum->voters[i];
        bool active = node->id == quorum->leader;
        int64_t behind = quorum->high_watermark - node->end_offset;
        bool silent = now_ms >= 0 && now_ms - node->fetched_ms > HEALTH_SILENCE_MS;

        status->report.counts[CHECK_CONTROLLER_DOWN] += silent;
        if (status->cli->json) {
            struct buf *json = json_line_begin();

            json_put_number(json, "controller", node->id);
            json_put_bool(json, "active", active);
            json_put_bool(json, "online", !silent);
            json_put_number(json, "behind", behind > 0 ? behind : 0);
            json_line_end(stdout);
        } else {
            printf("controller %" PRId32 "  %s\n", node->id,
                   active   ? "active"
                   : silent ? "MISSING"
                            : "ready");
        }
    }
}

static void print_disk_problem(void *arg, const struct broker_answer *answer,
                               const struct pst_dir_health *dir, enum health_check check)
{
    const struct cli *cli = arg;
    int32_t broker = answer->broker;

    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "log_dir", str_of(dir->path));
        json_put_number(json, "node", broker);
        json_put_text(json, "state", str_of(health_check_name(check)));
        json_put_known(json, "free_bytes", dir->usable_bytes);
        json_put_known(json, "total_bytes", dir->total_bytes);
        json_put_number(json, "set_aside_bytes", dir->set_aside_bytes);
        json_line_end(stdout);
        return;
    }
    cli_printf(stdout, "log directory %s of broker %" PRId32 "  ", dir->path, broker);
    if (check == CHECK_DIR_FAILED || check == CHECK_DIR_STALLED)
        puts(check == CHECK_DIR_FAILED ? "FAILED" : "STALLED");
    else if (check == CHECK_SET_ASIDE)
        printf("RECORDS SET ASIDE  %" PRId64 " bytes\n", dir->set_aside_bytes);
    else
        printf("%s  %" PRId64 " of %" PRId64 " MB free\n", check == CHECK_DISK_FULL ? "FULL" : "NEARLY FULL",
               dir->usable_bytes / 1000000, dir->total_bytes / 1000000);
    if (check == CHECK_DISK_FULL)
        print_largest_topics(cli, answer, dir->path);
}

static void print_node_problem(const struct cli *cli, int32_t node, enum health_check check, const char *text)
{
    if (cli->json)
        printf("{\"node\":%" PRId32 ",\"state\":\"%s\"}\n", node, health_check_name(check));
    else
        printf("broker %" PRId32 "  %s\n", node, text);
}

static void print_problem_detail(const struct cli *cli, int32_t node, const char *label,
                                 const struct pst_store_problem *problem)
{
    enum health_check check = health_check_named(str_of(problem->check));
    struct buf *json;

    if (!cli->json) {
        cli_printf(stdout, "broker %" PRId32 "  %s  %s\n", node, label, problem->detail);
        return;
    }
    json = json_line_begin();
    json_put_number(json, "node", node);
    json_put_text(json, "state", str_of(check == CHECK_PASSED ? problem->check : health_check_name(check)));
    json_put_text(json, "detail", str_of(problem->detail));
    json_line_end(stdout);
}

static void print_backup_state(const struct cli *cli, int32_t node, const struct pst_broker_health *health)
{
    int64_t age_ms = health->backup_age_ms, time_ms = health->backup_time_ms;
    char when[WHEN_TEXT_BYTES];

    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_number(json, "node", node);
        json_put_known(json, "backup_age_ms", age_ms);
        json_put_known(json, "backup_time_ms", time_ms > 0 ? time_ms : -1);
        json_line_end(stdout);
        return;
    }
    printf("backup of broker %" PRId32 "  ", node);
    if (age_ms > 0)
        printf("the oldest record that is not in the bucket is %" PRId64 " s old\n", age_ms / 1000);
    else
        puts(age_ms == 0 ? "complete" : "not checked yet");
    if (time_ms > 0)
        printf("last backup of broker %" PRId32 "  %s\n", node, when_format(time_ms, "-", when));
}

static void print_node_hint(const struct cli *cli, int32_t node, const char *hint)
{
    struct buf *json;

    if (!cli->json) {
        cli_printf(stdout, "hint for broker %" PRId32 "  %s\n", node, hint);
        return;
    }
    json = json_line_begin();
    json_put_number(json, "node", node);
    json_put_text(json, "hint", str_of(hint));
    json_line_end(stdout);
}

static void print_node_problems(const struct cluster_state *status)
{
    for (size_t i = 0; i < status->health.count; i++) {
        const struct broker_answer *answer = &status->health.answers[i];

        if (answer->is_silent)
            print_node_problem(status->cli, answer->broker, CHECK_BROKER_SILENT, "DOES NOT RESPOND");
        if (answer->health != NULL && answer->health->not_voting)
            print_node_problem(status->cli, answer->broker, CHECK_NOT_VOTING, "ITS CONTROLLER DOES NOT VOTE");
        if (answer->health != NULL && answer->health->cleanup_paused)
            print_node_problem(status->cli, answer->broker, CHECK_CLEANUP_PAUSED, "CLEANUP PAUSED");
        for (size_t k = 0; answer->health != NULL && k < answer->health->store_problem_count; k++)
            print_problem_detail(status->cli, answer->broker, "OBJECT STORE",
                                 &answer->health->store_problems[k]);
        for (size_t k = 0; answer->health != NULL && k < answer->health->node_problem_count; k++)
            print_problem_detail(status->cli, answer->broker, "ATTENTION", &answer->health->node_problems[k]);
        if (answer->health != NULL && answer->health->has_backup)
            print_backup_state(status->cli, answer->broker, answer->health);
        if (answer->health != NULL && answer->health->hint[0] != '\0')
            print_node_hint(status->cli, answer->broker, answer->health->hint);
    }
}

static void print_differing_brokers(const struct cluster_state *status)
{
    for (size_t i = 0; i < status->differing_count; i++)
        print_problem_detail(status->cli, status->differing[i].id, "SETTINGS DIFFER",
                             &(struct pst_store_problem){.check = health_check_name(CHECK_SETTINGS_DIFFER),
                                                         .detail = status->differing[i].difference.text});
}

static void print_damaged_json(const struct replica_problem *replica)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "topic", replica->topic);
    json_put_number(json, "partition", replica->partition);
    json_put_text(json, "problem", str_of(health_check_name(replica->check)));
    json_put_number(json, "node", replica->broker);
    json_line_end(stdout);
}

static void print_damaged_replicas(const struct cluster_state *status)
{
    size_t count = 0;

    for (size_t i = 0; i < status->health.problem_count; i++) {
        const struct replica_problem *replica = &status->health.problems[i];

        if (replica->check != CHECK_DAMAGED)
            continue;
        if (status->cli->json) {
            print_damaged_json(replica);
            continue;
        }
        if (count == 0)
            puts("replicas with damaged records:");
        if (count++ < NAMED_MAX)
            cli_printf(stdout, "  %.*s %" PRId32 "  on broker %" PRId32 "\n", STR_FORMAT(replica->topic),
                       replica->partition, replica->broker);
    }
    if (count > NAMED_MAX)
        printf("  and %zu more\n", count - NAMED_MAX);
}

/* Leaves out the internal topics, as the console and the JSON API do. */
static void print_topic_counts(const struct pst_topics *topics, const char *verdict)
{
    size_t count = 0, partitions = 0;

    for (size_t i = 0; i < topics->count; i++) {
        count += !topics->topics[i].internal;
        partitions += topics->topics[i].internal ? 0 : topics->topics[i].partition_count;
    }
    printf("%s: %zu topic%s, %zu partition%s\n", verdict, count, cli_plural(count), partitions,
           cli_plural(partitions));
}

static void print_health_verdict(const struct cluster_state *status)
{
    static const char *const verdicts[] = {[HEALTH_LEVEL_OK] = "all is well",
                                           [HEALTH_LEVEL_UNKNOWN] =
                                               "no problem found, but not everything was checked",
                                           [HEALTH_LEVEL_AT_RISK] = "working, with a warning",
                                           [HEALTH_LEVEL_DEGRADED] = "not all is well",
                                           [HEALTH_LEVEL_BAD] = "not all is well"};
    const struct health_report *report = &status->report;
    enum health_level level = health_report_level(report);
    char text[HEALTH_TEXT_BYTES];

    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        if (report->counts[check] == 0)
            continue;
        health_report_describe(report, check, text);
        printf("%s: %s\n", health_check_level(check) == HEALTH_LEVEL_BAD ? "problem" : "warning", text);
    }
    if (status->unchecked.kind != DIFFERENCE_NONE)
        cli_printf(stdout, "not checked: %s\n", status->unchecked.text);
    if (!status->health.is_complete)
        puts("not checked: the disks or replicas of a broker that did not respond, refused (DESCRIBE on the "
             "cluster), or is Apache Kafka");
    if (status->quorum == NULL && report->counts[CHECK_NO_CONTROLLER] == 0)
        puts("not checked: the controllers");
    print_topic_counts(status->topics, verdicts[level]);
}

static int print_cluster_status(struct cluster_state *status)
{
    struct cli *cli = status->cli;
    int64_t *single = &status->report.counts[CHECK_SINGLE_REPLICA];

    if (!cli->json)
        cli_printf(stdout, "cluster %s\n",
                   status->cluster->cluster_id != NULL ? status->cluster->cluster_id : "-");
    print_controllers(status);
    print_broker_summaries(status);
    print_node_problems(status);
    print_differing_brokers(status);
    brokers_health_each_disk(&status->health, print_disk_problem, cli);
    print_damaged_replicas(status);
    cluster_print_losses(cli, &status->health);
    for (enum problem problem = NO_LEADER; problem < PROBLEM_COUNT; problem++)
        print_problem_partitions(status, problem);
    /* Without a quorum, further requests would wait behind the one for the controllers. */
    if (status->report.counts[CHECK_NO_CONTROLLER] == 0)
        *single = (int64_t)single_replicas_count(cli, status->cluster, status->topics, status->reassignments);
    if (cli->json && *single > 0)
        printf("{\"state\":\"%s\",\"partitions\":%" PRId64 "}\n", health_check_name(CHECK_SINGLE_REPLICA),
               *single);
    if (!cli->json)
        print_health_verdict(status);
    return health_report_level(&status->report) < HEALTH_LEVEL_DEGRADED ? CLI_OK : CLI_FAILED;
}

/* The rest of the status can be shown without the controllers. A refusal is a response, so it does not
 * mean that the quorum is lost. */
static void describe_controllers(struct cluster_state *status)
{
    struct cli *cli = status->cli;
    struct pst_error error;

    if (pst_describe_quorum(cli->client, QUORUM_MS, &status->quorum, &error) != 0) {
        cli_report_error(cli, "controllers", &error);
        if (error.code == KAFKA_CLUSTER_AUTHORIZATION_FAILED || error.code == PST_ERR_UNSUPPORTED)
            status->report.is_incomplete = true;
        else
            health_report_add(&status->report, CHECK_NO_CONTROLLER);
    } else if (pst_list_reassignments(cli->client, CLI_TIMEOUT_MS, &status->reassignments, &error) != 0) {
        cli_report_error(cli, "reassignments", &error);
    }
}

int cluster_status(struct cli *cli)
{
    struct cluster_state status = {.cli = cli};
    struct pst_error error;
    int code = CLI_FAILED;

    if (!cli_connect(cli))
        return CLI_FAILED;
    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &status.cluster, &error) != 0 ||
        pst_describe_topics(cli->client, NULL, 0, CLI_TIMEOUT_MS, &status.topics, &error) != 0) {
        cli_report_error(cli, "status", &error);
    } else if (!count_brokers(&status) ||
               !brokers_health_read(cli, status.cluster, &status.report, &status.health) ||
               !compare_responding_brokers(&status)) {
        cli_error(cli, "out of memory");
    } else if (find_minimums(&status)) {
        /* This comes last: without a quorum, it holds up all later requests on its connection. */
        describe_controllers(&status);
        code = print_cluster_status(&status);
    }
    brokers_health_free(&status.health);
    pst_result_free(status.reassignments);
    pst_result_free(status.quorum);
    pst_result_free(status.topics);
    pst_result_free(status.cluster);
    free(status.differing);
    free(status.brokers);
    free(status.minimum);
    return code;
}
