/* penstock mirror status. */
#include "client/cli/mirror/mirror_command.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "client/cli/mirror/fresh_look.h"
#include "client/cli/mirror/mirror_view.h"
#include "client/cli/mirror/missing_access.h"
#include "client/cli/mirror/topic_stages.h"
#include "client/cli/ops/cli_sender.h"

#include <inttypes.h>

#define STATUS_ARENA_BYTES (256u << 20)
#define STATUS_WAIT_MS     10000 /* for each broker */

struct status_run {
    const struct mirror_command *command;
    const struct cli *cli;
    struct cli_sender sender;
    struct mirror_status status;
    struct topic_stages topics;
    int32_t source_broker;    /* the first that has a source, or -1 */
    int32_t mirroring_broker; /* one that has responded and supports mirroring, or -1 */
    int32_t *older_brokers;   /* those without mirroring; in the status's arena */
    size_t older_count;
    bool has_problem;
    bool is_behind;
    const char *unconfirmed; /* with --max-lag 0s: why the facts may be out of date, or NULL */
};

/* ---- reading ---- */

static const char *explain_silent_broker(const struct status_run *run, enum kafka_error error)
{
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return "you need DESCRIBE on the cluster";
    if (error == KAFKA_UNSUPPORTED_VERSION)
        return "it runs Apache Kafka, or a release without mirroring; upgrade it, or give -b the cluster "
               "that has the copies";
    return run->sender.base.problem != NULL ? run->sender.base.problem : kafka_error_text(error);
}

static bool ask_brokers_about_mirror(struct status_run *run)
{
    const struct pst_cluster *cluster;
    struct pst_error failure;

    if (pst_describe_cluster(run->cli->client, CLI_TIMEOUT_MS, &cluster, &failure) != 0) {
        cli_report_error(run->cli, "brokers", &failure);
        return false;
    }
    run->older_brokers = arena_array(run->status.arena, cluster->broker_count, sizeof *run->older_brokers);
    if (run->older_brokers == NULL)
        cli_error(run->cli, "out of memory");
    for (size_t i = 0; run->older_brokers != NULL && i < cluster->broker_count; i++) {
        int32_t broker = cluster->brokers[i].id;
        enum kafka_error error;

        run->sender.base.problem = NULL;
        error = mirror_status_add_broker(&run->status, broker);
        if (error != KAFKA_NONE)
            cli_error(run->cli, "the copies of broker %" PRId32 " are not known: %s", broker,
                      explain_silent_broker(run, error));
        if (error == KAFKA_UNSUPPORTED_VERSION)
            run->older_brokers[run->older_count++] = broker;
        run->has_problem |= error != KAFKA_NONE;
        if (error == KAFKA_NONE)
            run->mirroring_broker = broker;
        if (run->source_broker < 0 && run->status.source.length > 0)
            run->source_broker = broker;
    }
    pst_result_free(cluster);
    return run->mirroring_broker >= 0;
}

static bool has_leaderless_partition(const struct pst_topic_info *topic)
{
    for (size_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].leader < 0)
            return true;
    }
    return false;
}

static struct unprotected_replica find_unprotected_replica(const struct status_run *run,
                                                           const struct pst_topic_info *topic)
{
    for (size_t older = 0; older < run->older_count; older++) {
        for (size_t index = 0; index < topic->partition_count; index++) {
            const struct pst_partition_info *partition = &topic->partitions[index];

            for (size_t i = 0; i < partition->replica_count; i++) {
                if (partition->replicas[i] == run->older_brokers[older])
                    return (struct unprotected_replica){.broker = partition->replicas[i],
                                                        .partition = (int32_t)index};
            }
        }
    }
    return NO_UNPROTECTED_REPLICA;
}

/* If the user may not read a topic's settings, only the leaders of its partitions can tell that it is
 * a copy. */
static void add_topic_to_status(struct status_run *run, const struct topic_stage *topic)
{
    if (topic->code != 0 && has_leaderless_partition(topic->info)) {
        cli_report_code(run->cli, topic->code, NULL, "%s lacks a leader, and may be a copy",
                        topic->info->name);
        run->has_problem = true;
    }
    mirror_status_add_topic(&run->status, str_of(topic->info->name), topic->setting.stage,
                            (int32_t)topic->info->partition_count,
                            find_unprotected_replica(run, topic->info));
}

static bool read_mirror_status(struct status_run *run)
{
    const struct cli *cli = run->cli;

    if (run->command->max_lag_ms == 0)
        run->unconfirmed = fresh_look_await(cli);
    if (!ask_brokers_about_mirror(run) || !topic_stages_read(cli, run->mirroring_broker, &run->topics))
        return false;
    for (size_t i = 0; i < run->topics.count; i++)
        add_topic_to_status(run, &run->topics.at[i]);
    if (mirror_status_finish(&run->status))
        return true;
    cli_error(cli, "out of memory");
    return false;
}

/* Drops the topics that the command line does not name. */
static void narrow_to_named_topics(struct status_run *run)
{
    struct mirror_status *status = &run->status;
    size_t copies = 0, refused = 0;

    for (size_t i = 0; i < status->copy_count; i++) {
        if (mirror_names_topic(run->cli, status->copies[i].topic))
            status->copies[copies++] = status->copies[i];
    }
    for (size_t i = 0; i < status->refused_count; i++) {
        if (status->refused[i].name.length == 0 || mirror_names_topic(run->cli, status->refused[i].name))
            status->refused[refused++] = status->refused[i];
    }
    status->copy_count = copies;
    status->refused_count = refused;
}

/* ---- judging ---- */

static bool is_topic_in_status(const struct mirror_status *status, const char *topic)
{
    for (size_t i = 0; i < status->copy_count; i++) {
        if (str_equal_text(status->copies[i].topic, topic))
            return true;
    }
    for (size_t i = 0; i < status->refused_count; i++) {
        if (str_equal_text(status->refused[i].name, topic))
            return true;
    }
    return false;
}

/* Once all copies are promoted, the operator may turn the source off. */
static bool is_source_retired(const struct mirror_status *status)
{
    for (size_t i = 0; i < status->copy_count; i++) {
        if (status->copies[i].state != COPY_PROMOTED)
            return false;
    }
    return status->copy_count > 0 && (status->source.length == 0 || status->source_problem.length > 0);
}

static void judge_mirror_status(struct status_run *run)
{
    const struct mirror_status *status = &run->status;
    int64_t max_lag_ms = run->command->max_lag_ms;

    if (!is_source_retired(status))
        run->has_problem |=
            status->source_problem.length > 0 || status->groups_problem.length > 0 || status->copy_count == 0;
    for (size_t i = 0; i < status->refused_count; i++)
        run->has_problem |= status->refused[i].kind != MIRROR_REFUSAL_LEFT_OUT || run->cli->argc > 1;
    for (size_t i = 0; i < status->copy_count; i++) {
        const struct copy_status *copy = &status->copies[i];

        run->has_problem |= copy->state > COPY_BEHIND || copy->is_at_risk;
        run->is_behind |= copy->state == COPY_BEHIND && max_lag_ms >= 0 && copy->lag_ms >= max_lag_ms;
    }
    for (int i = 1; i < run->cli->argc; i++) {
        if (is_topic_in_status(status, run->cli->argv[i]))
            continue;
        cli_error(run->cli, "%s is not a copy; check that the source has it, and penstock.mirror.topics",
                  run->cli->argv[i]);
        run->has_problem = true;
    }
    if (run->unconfirmed != NULL && !run->has_problem && !run->is_behind && !is_source_retired(status)) {
        cli_error(run->cli, "%s; run the command again", run->unconfirmed);
        run->is_behind = true;
    }
}

/* ---- printing ---- */

static struct buf *begin_status_line(const char *type)
{
    struct buf *json = json_line_begin();

    json_put_text(json, "type", str_of(type));
    return json;
}

static void print_status_json(const struct mirror_status *status)
{
    mirror_source_put_json(begin_status_line("source"), status);
    json_line_end(stdout);
    for (size_t i = 0; i < status->copy_count; i++) {
        copy_status_put_json(begin_status_line("copy"), &status->copies[i]);
        json_line_end(stdout);
    }
    for (size_t i = 0; i < status->refused_count; i++) {
        refused_topic_put_json(begin_status_line("refused"), &status->refused[i]);
        json_line_end(stdout);
    }
}

static void add_copy_cells(const struct copy_status *copy)
{
    const char *none = copy->state == COPY_PROMOTED || copy->state == COPY_PROMOTING ? "" : "unknown";

    table_str(copy->topic);
    table_number(copy->partition_count);
    table_number(copy->lag_records);
    table_append("%s", copy->lag_records < 0 ? none : "");
    table_age(copy->lag_ms);
    table_append("%s", copy->lag_ms < 0 ? none : "");
    table_text(copy->state == COPY_CAUGHT_UP ? "caught up" : copy_state_name(copy->state));
    table_end_row();
}

static void print_copy_notes(const struct copy_status *copy)
{
    if (copy->problem.length > 0)
        cli_printf(stdout, "%.*s-%" PRId32 ": %.*s\n", STR_FORMAT(copy->topic), copy->problem_partition,
                   STR_FORMAT(copy->problem));
    else if (copy->state == COPY_PROMOTING)
        cli_printf(stdout, "%.*s: if no penstock mirror promote is running, run it again\n",
                   STR_FORMAT(copy->topic));
    if (copy->is_at_risk && copy->state != COPY_STOPPED)
        cli_printf(stdout,
                   "%.*s: the copy is behind by half of delete.retention.ms or more, and stops if it falls "
                   "behind by the whole time; raise the setting at the source\n",
                   STR_FORMAT(copy->topic));
    if (copy->lacks_tiering)
        cli_printf(stdout, "%.*s: " UNTIERED_COPY_FORMAT "\n", STR_FORMAT(copy->topic),
                   STR_FORMAT(copy->topic));
    if (copy->skipped != NULL)
        cli_printf(stdout,
                   "%.*s-%" PRId32 ": the source deleted offsets %" PRId64 " to %" PRId64
                   " before they were copied; the brokers log each such range as mirror.skipped\n",
                   STR_FORMAT(copy->topic), copy->skipped->partition_index,
                   copy->skipped->skipped_first_offset, copy->skipped->skipped_end_offset - 1);
    if (copy->unchecked_count > 0)
        cli_printf(stdout,
                   "%.*s: in %" PRId32 " of its partitions the source no longer had the copy's last batch, "
                   "so the two could not be compared\n",
                   STR_FORMAT(copy->topic), copy->unchecked_count);
}

static void print_copy_table(const struct cli *cli, const struct mirror_status *status)
{
    table_begin(cli, "TOPIC,>PARTITIONS,>LAG RECORDS,>LAG TIME,STATE");
    for (size_t i = 0; i < status->copy_count; i++)
        add_copy_cells(&status->copies[i]);
    table_end();
    for (size_t i = 0; i < status->copy_count; i++)
        print_copy_notes(&status->copies[i]);
}

static void print_status_text(const struct status_run *run)
{
    const struct mirror_status *status = &run->status;

    if (status->source.length == 0)
        puts("source: none; set penstock.mirror.source to copy the topics of another cluster");
    else
        cli_printf(stdout, "source: %.*s\n", STR_FORMAT(status->source));
    if (status->source_problem.length > 0)
        cli_printf(stdout, "the source cannot be read: %.*s\n", STR_FORMAT(status->source_problem));
    if (status->copy_count > 0)
        print_copy_table(run->cli, status);
    else if (status->source.length > 0 && status->source_problem.length == 0 && run->cli->argc == 1)
        puts("no copies yet; a topic must match penstock.mirror.topics, and the mirror's user must see it");
    if (status->refused_count > 0)
        puts("not copied, or not with the source's settings:");
    for (size_t i = 0; i < status->refused_count; i++)
        cli_printf(stdout, "  %.*s%s%.*s\n", STR_FORMAT(status->refused[i].name),
                   status->refused[i].name.length > 0 ? ": " : "", STR_FORMAT(status->refused[i].reason));
    if (status->groups_problem.length > 0)
        cli_printf(stdout, "the offsets of groups are not copied: %.*s\n",
                   STR_FORMAT(status->groups_problem));
    else if (status->may_hide_groups)
        puts("the source shows no groups; if it has some, give the mirror's user DESCRIBE on them");
}

int mirror_run_status(void *arg)
{
    struct mirror_command *command = arg;
    struct status_run run = {.command = command,
                             .cli = &command->cli,
                             .sender = cli_sender_of(&command->cli, STATUS_WAIT_MS),
                             .status = {.sender = &run.sender.base, .arena = arena_new(STATUS_ARENA_BYTES)},
                             .source_broker = -1,
                             .mirroring_broker = -1};
    int code = CLI_FAILED;

    if (run.status.arena == NULL) {
        cli_error(run.cli, "out of memory");
    } else if (cli_connect(&command->cli) && read_mirror_status(&run)) {
        narrow_to_named_topics(&run);
        if (run.cli->json)
            print_status_json(&run.status);
        else
            print_status_text(&run);
        if (run.source_broker >= 0 && run.cli->argc == 1)
            missing_access_print(run.cli, &run.status, run.source_broker);
        judge_mirror_status(&run);
        code = run.has_problem ? CLI_FAILED : run.is_behind ? EXIT_COPY_BEHIND : CLI_OK;
    }
    topic_stages_free(&run.topics);
    arena_free(run.status.arena);
    return code;
}
