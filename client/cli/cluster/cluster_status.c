#include "client/cli/cluster/cluster_status.h"

#include "client/cli/cluster/broker_health.h"
#include "client/cli/cluster/cli_comparison.h"
#include "client/cli/cluster/cluster_losses.h"
#include "client/cli/cluster/largest_topics.h"
#include "client/cli/cluster/layout.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_holder.h"
#include "client/cli/ops/cli_sender.h"
#include "common/os/when.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define QUORUM_MS   10000 /* long enough for several elections */
#define SETTINGS_MS 5000  /* for each request to a broker */
#define NAMED_MAX   10u   /* partitions listed per kind of problem in text output */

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
    struct cluster_health health;
    struct differing_broker *differing;
    size_t differing_count;
    struct txn_holder holders[2 * HOLDERS_OF_HEALTH_MAX];
    int32_t holder_leaders[2 * HOLDERS_OF_HEALTH_MAX];
    size_t holder_count;
    struct broker_difference unchecked; /* the first comparison of settings that could not be made */
};

/* ---- the brokers' settings ---- */

/* A broker is listed once for each setting. */
static void keep_difference(void *arg, int32_t id, const struct broker_difference *difference)
{
    struct cluster_state *status = arg;

    if (difference->kind != DIFFERENCE_HARMFUL) {
        if (difference->kind > status->unchecked.kind)
            status->unchecked = *difference;
        status->health.report.is_incomplete = true;
        return;
    }
    for (size_t i = 0; i < status->differing_count; i++)
        if (status->differing[i].id == id &&
            strcmp(status->differing[i].difference.setting, difference->setting) == 0)
            return;
    status->differing[status->differing_count++] = (struct differing_broker){id, *difference};
    health_report_add(&status->health.report, CHECK_SETTINGS_DIFFER);
}

/* Returns false if memory runs out. */
static bool compare_responding_brokers(struct cluster_state *status)
{
    struct cli_comparison asking = {.cli = status->cli, .timeout_ms = SETTINGS_MS};
    int32_t *ids;
    size_t count = 0;

    status->differing = calloc(6 * status->health.broker_count + 1, sizeof *status->differing);
    ids = status->differing == NULL ? NULL : calloc(status->health.broker_count + 1, sizeof *ids);
    if (ids == NULL)
        return false;
    for (size_t i = 0; i < status->health.broker_count; i++)
        if (status->health.brokers[i].presence == BROKER_RESPONDS)
            ids[count++] = status->health.brokers[i].id;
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

static void print_problem_partition(const struct cluster_state *status,
                                    const struct judged_partition *partition)
{
    const struct pst_reassignment *moved =
        find_reassignment(status->reassignments, partition->topic.at, partition->index);
    struct health_report waiting = {0}; /* of this partition alone */

    cluster_health_note_awaited(&status->health, partition, &waiting);
    if (status->cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", partition->topic);
        json_put_number(json, "partition", partition->index);
        json_put_text(json, "problem", str_of(partition_problem_name(partition->problem)));
        json_put_number(json, "leader", partition->leader);
        json_put_ids(json, "replicas", partition->replicas, partition->replica_count);
        json_put_ids(json, "in_sync", partition->in_sync, partition->in_sync_count);
        json_put_ids(json, "adding", moved == NULL ? NULL : moved->adding, partition->adding_count);
        json_put_ids(json, "removing", moved == NULL ? NULL : moved->removing,
                     moved == NULL ? 0 : moved->removing_count);
        json_put_ids(json, "waits_for", waiting.awaited, waiting.awaited_count);
        json_line_end(stdout);
        return;
    }
    cli_printf(stdout, "  %s %" PRId32 "  replicas ", partition->topic.at, partition->index);
    print_ids(partition->replicas, partition->replica_count);
    printf("  in sync ");
    print_ids(partition->in_sync, partition->in_sync_count);
    if (moved != NULL && moved->adding_count > 0) {
        printf("  copied to ");
        print_ids(moved->adding, moved->adding_count);
    }
    if (partition->problem == PARTITION_HAS_NO_LEADER)
        print_what_is_awaited(&waiting);
    printf("\n");
}

static void print_problem_partitions(const struct cluster_state *status, enum partition_problem problem)
{
    static const char *const headings[] = {
        [PARTITION_HAS_NO_LEADER] = "without a leader",
        [PARTITION_IS_UNDER_MIN_ISR] = "with fewer replicas in sync than min.insync.replicas",
        [PARTITION_IS_UNDER_REPLICATED] = "with replicas that are not in sync",
        [PARTITION_IS_REASSIGNED] = "that are being moved"};
    size_t count = 0;

    for (size_t i = 0; i < status->health.troubled_count; i++) {
        if (status->health.troubled[i].problem != problem)
            continue;
        if (count == 0 && !status->cli->json)
            printf("partitions %s:\n", headings[problem]);
        if (status->cli->json || count++ < NAMED_MAX)
            print_problem_partition(status, &status->health.troubled[i]);
    }
    if (count > NAMED_MAX)
        printf("  and %zu more\n", count - NAMED_MAX);
}

static void print_broker_json(const struct judged_broker *line, const struct pst_broker_info *info)
{
    struct buf *json = json_line_begin();
    char address[320];

    if (info != NULL)
        snprintf(address, sizeof address, "%s:%" PRId32, info->host, info->port);
    json_put_number(json, "broker", line->id);
    json_put_bool(json, "online", info != NULL);
    json_put_text(json, "rack", str_of(info == NULL ? NULL : info->rack));
    json_put_number(json, "leads", line->all.leads);
    json_put_number(json, "replicas", line->all.replicas);
    json_put_text(json, "address", str_of(info == NULL ? NULL : address));
    json_line_end(stdout);
}

/* The last line counts only the users' partitions, so the internal ones stand apart here. */
static void print_broker_text(const struct judged_broker *line, const struct pst_broker_info *info)
{
    uint64_t internal = (uint64_t)line->internal.replicas, replicas = (uint64_t)line->all.replicas - internal;

    if (info == NULL) {
        printf("broker %" PRId32 "  MISSING  has %" PRIu64 " replica%s", line->id, replicas,
               cli_plural(replicas));
        if (internal > 0)
            printf(", and %" PRIu64 " internal one%s", internal, cli_plural(internal));
        if (line->all.replicas == 0)
            printf("; if it is gone for good, run penstock cluster remove %" PRId32, line->id);
    } else {
        cli_printf(stdout,
                   "broker %" PRId32 "  %s:%" PRId32 "%s%s  leads %" PRId64 " of its %" PRIu64 " replica%s",
                   line->id, info->host, info->port, info->rack != NULL ? "  rack " : "",
                   info->rack != NULL ? info->rack : "", line->all.leads - line->internal.leads, replicas,
                   cli_plural(replicas));
        if (internal > 0)
            printf(", and %" PRId64 " of %" PRIu64 " internal one%s", line->internal.leads, internal,
                   cli_plural(internal));
    }
    putchar('\n');
}

static void print_broker_summaries(const struct cluster_state *status)
{
    for (size_t i = 0; i < status->health.broker_count; i++) {
        const struct judged_broker *line = &status->health.brokers[i];
        const struct pst_broker_info *info =
            layout_broker(&(struct layout){.cluster = status->cluster}, line->id);

        if (status->cli->json)
            print_broker_json(line, info);
        else
            print_broker_text(line, info);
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

    if (status->health.report.counts[CHECK_NO_CONTROLLER] > 0)
        puts(status->cli->json ? "{\"quorum\":\"unavailable\"}"
                               : "controllers  NONE ACTIVE  no broker can fail over");
    for (size_t i = 0; quorum != NULL && i < quorum->voter_count; i++) {
        const struct pst_quorum_node *node = &quorum->voters[i];
        bool active = node->id == quorum->leader;
        int64_t behind = quorum->high_watermark - node->end_offset;
        bool silent = now_ms >= 0 && now_ms - node->fetched_ms > HEALTH_SILENCE_MS;

        status->health.report.counts[CHECK_CONTROLLER_DOWN] += silent;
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

static void print_disk_problem(void *arg, const struct judged_broker *answer,
                               const struct describe_log_dirs_response_result *dir, enum health_check check)
{
    const struct cli *cli = arg;
    int32_t broker = answer->id;

    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "log_dir", dir->log_dir);
        json_put_number(json, "node", broker);
        json_put_text(json, "state", str_of(health_check_name(check)));
        json_put_known(json, "free_bytes", dir->usable_bytes);
        json_put_known(json, "total_bytes", dir->total_bytes);
        json_put_number(json, "set_aside_bytes", dir->set_aside_bytes);
        json_line_end(stdout);
        return;
    }
    cli_printf(stdout, "log directory %.*s of broker %" PRId32 "  ", STR_FORMAT(dir->log_dir), broker);
    if (check == CHECK_DIR_FAILED || check == CHECK_DIR_STALLED)
        puts(check == CHECK_DIR_FAILED ? "FAILED" : "STALLED");
    else if (check == CHECK_SET_ASIDE)
        printf("RECORDS SET ASIDE  %" PRId64 " bytes\n", dir->set_aside_bytes);
    else
        printf("%s  %" PRId64 " of %" PRId64 " MB free\n", check == CHECK_DISK_FULL ? "FULL" : "NEARLY FULL",
               dir->usable_bytes / 1000000, dir->total_bytes / 1000000);
    if (check == CHECK_DISK_FULL)
        print_largest_topics(cli, answer, dir->log_dir);
}

static void print_node_problem(const struct cli *cli, int32_t node, enum health_check check, const char *text)
{
    if (cli->json)
        printf("{\"node\":%" PRId32 ",\"state\":\"%s\"}\n", node, health_check_name(check));
    else
        printf("broker %" PRId32 "  %s\n", node, text);
}

static void print_problem_detail(const struct cli *cli, int32_t node, const char *label, struct str check,
                                 struct str detail)
{
    struct buf *json;

    if (!cli->json) {
        cli_printf(stdout, "broker %" PRId32 "  %s  %.*s\n", node, label, STR_FORMAT(detail));
        return;
    }
    json = json_line_begin();
    json_put_number(json, "node", node);
    json_put_text(json, "state", check);
    json_put_text(json, "detail", detail);
    json_line_end(stdout);
}

static void print_backup_state(const struct cli *cli, int32_t node,
                               const struct describe_log_dirs_response *health)
{
    int64_t age_ms = health->backup_age_ms, time_ms = health->backup_round_ms;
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

static void print_node_hint(const struct cli *cli, int32_t node, struct str hint)
{
    struct buf *json;

    if (!cli->json) {
        cli_printf(stdout, "hint for broker %" PRId32 "  %.*s\n", node, STR_FORMAT(hint));
        return;
    }
    json = json_line_begin();
    json_put_number(json, "node", node);
    json_put_text(json, "hint", hint);
    json_line_end(stdout);
}

static void print_node_problems(const struct cluster_state *status)
{
    for (size_t i = 0; i < status->health.broker_count; i++) {
        const struct describe_log_dirs_response *health = status->health.brokers[i].health;
        int32_t id = status->health.brokers[i].id;

        if (status->health.brokers[i].presence == BROKER_IS_SILENT)
            print_node_problem(status->cli, id, CHECK_BROKER_SILENT, "DOES NOT RESPOND");
        if (health == NULL)
            continue;
        if (health->is_not_voting)
            print_node_problem(status->cli, id, CHECK_NOT_VOTING, "ITS CONTROLLER DOES NOT VOTE");
        if (health->is_cleanup_paused)
            print_node_problem(status->cli, id, CHECK_CLEANUP_PAUSED, "CLEANUP PAUSED");
        for (int32_t k = 0; k < health->store_problems_count; k++)
            print_problem_detail(status->cli, id, "OBJECT STORE", health->store_problems[k].check,
                                 health->store_problems[k].detail);
        for (int32_t k = 0; k < health->node_problems_count; k++)
            print_problem_detail(status->cli, id, "ATTENTION", health->node_problems[k].check,
                                 health->node_problems[k].detail);
        if (health->has_backup)
            print_backup_state(status->cli, id, health);
        if (health->hint.length > 0)
            print_node_hint(status->cli, id, health->hint);
    }
    for (size_t i = 0; i < status->differing_count; i++)
        print_problem_detail(status->cli, status->differing[i].id, "SETTINGS DIFFER",
                             str_of(health_check_name(CHECK_SETTINGS_DIFFER)),
                             str_of(status->differing[i].difference.text));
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

static void print_holders(const struct cluster_state *status)
{
    for (size_t i = 0; i < status->holder_count; i++) {
        const struct txn_holder *holder = &status->holders[i];
        struct buf *json;

        if (!status->cli->json) {
            cli_print_holder(status->cli, stdout, holder,
                             "broker %" PRId32 "  ATTENTION  records are held by ",
                             status->holder_leaders[i]);
            continue;
        }
        json = json_line_begin();
        json_put_number(json, "node", status->holder_leaders[i]);
        json_put_text(json, "state",
                      str_of(health_check_name(holder->is_hanging ? CHECK_TXN_HANGING : CHECK_TXN_OPEN)));
        holder_put(holder, json);
        json_line_end(stdout);
    }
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
    const struct health_report *report = &status->health.report;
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
    if (status->health.has_unchecked_broker)
        puts("not checked: the disks or replicas of a broker that did not respond, refused (DESCRIBE on the "
             "cluster), or is Apache Kafka");
    if (status->quorum == NULL && report->counts[CHECK_NO_CONTROLLER] == 0)
        puts("not checked: the controllers");
    print_topic_counts(status->topics, verdicts[level]);
}

static int print_cluster_status(struct cluster_state *status)
{
    struct cli *cli = status->cli;
    int64_t single = status->health.report.counts[CHECK_SINGLE_REPLICA];

    if (!cli->json)
        cli_printf(stdout, "cluster %s\n",
                   status->cluster->cluster_id != NULL ? status->cluster->cluster_id : "-");
    print_controllers(status);
    print_broker_summaries(status);
    print_node_problems(status);
    print_holders(status);
    cluster_health_each_disk(&status->health, print_disk_problem, cli);
    print_damaged_replicas(status);
    cluster_print_losses(cli, &status->health);
    for (enum partition_problem problem = PARTITION_HAS_NO_LEADER; problem > PARTITION_IS_HEALTHY; problem--)
        print_problem_partitions(status, problem);
    if (cli->json && single > 0)
        printf("{\"state\":\"%s\",\"partitions\":%" PRId64 "}\n", health_check_name(CHECK_SINGLE_REPLICA),
               single);
    if (!cli->json)
        print_health_verdict(status);
    return health_report_level(&status->health.report) < HEALTH_LEVEL_DEGRADED ? CLI_OK : CLI_FAILED;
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
            status->health.report.is_incomplete = true;
        else
            health_report_add(&status->health.report, CHECK_NO_CONTROLLER);
    } else if (pst_list_reassignments(cli->client, CLI_TIMEOUT_MS, &status->reassignments, &error) != 0) {
        cli_report_error(cli, "reassignments", &error);
    }
}

static void find_holders(struct cluster_state *status, struct arena *arena, enum health_check check)
{
    struct cli_sender sender = cli_sender_of(status->cli, SETTINGS_MS);
    size_t count = status->holder_count;

    status->holder_count += holders_of_health(&sender.base, arena, &status->health, check,
                                              &status->holders[count], &status->holder_leaders[count]);
}

/* Returns false after printing an error. */
static bool gather_cluster_status(struct cluster_state *status, struct arena *arena)
{
    const struct topic_needs *needs;
    struct cli *cli = status->cli;
    struct pst_error error;

    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &status->cluster, &error) != 0 ||
        pst_describe_topics(cli->client, NULL, 0, CLI_TIMEOUT_MS, &status->topics, &error) != 0) {
        cli_report_error(cli, "status", &error);
        return false;
    }
    if (arena != NULL)
        health_ask_brokers(&status->health, cli, status->cluster, arena);
    if (arena == NULL || !compare_responding_brokers(status)) {
        cli_error(cli, "out of memory");
        return false;
    }
    needs = health_ask_needs(&status->health, cli, status->topics, arena);
    if (needs == NULL)
        return false;
    find_holders(status, arena, CHECK_TXN_HANGING);
    find_holders(status, arena, CHECK_TXN_OPEN);
    /* This comes last: without a quorum, it holds up all later requests on its connection. */
    describe_controllers(status);
    health_add_topics(&status->health, status->topics, status->reassignments, needs);
    return true;
}

int cluster_status(struct cli *cli)
{
    struct cluster_state status = {.cli = cli};
    struct arena *arena = arena_new(SIZE_MAX / 2);
    int code = cli_connect(cli) && gather_cluster_status(&status, arena) ? print_cluster_status(&status)
                                                                         : CLI_FAILED;

    cluster_health_free(&status.health);
    arena_free(arena);
    pst_result_free(status.reassignments);
    pst_result_free(status.quorum);
    pst_result_free(status.topics);
    pst_result_free(status.cluster);
    free(status.differing);
    return code;
}
