/* penstock topics: list, describe, create, delete, partitions. */
#include "client/admin/controller_call.h"
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/linked_topics.h"
#include "client/cli/core/old_copies.h"
#include "client/cli/core/print.h"
#include "client/cli/topics/topics_describe.h"

#include "client/cli/core/queue_warnings.h"
#include "client/cli/ops/cli_plans.h"
#include "client/cli/ops/cli_sender.h"
#include "client/cli/topics/topics_list.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"
#include "protocol/ops/deletion/deletion.h"
#include "protocol/ops/growth/growth.h"

#include <stdlib.h>
#include <string.h>

#define SETTINGS_MAX 64

static const char usage[] =
    "usage: penstock topics list [-J]                (records, size and retention)\n"
    "       penstock topics describe [TOPIC]...      (settings, replicas, offsets and sizes)\n"
    "       penstock topics create TOPIC... [-p PARTITIONS] [-r REPLICAS] [-c KEY=VALUE]...\n"
    "       penstock topics delete TOPIC...\n"
    "       penstock topics partitions TOPIC COUNT [--force]\n";

static const char examples[] =
    "  penstock topics create orders -p 3 -c retention.ms=7d -c retention.bytes=10GB\n"
    "  penstock topics create ledger -c retention.ms=-1      # keeps its records for ever\n"
    "  penstock topics describe orders\n"
    "  penstock topics partitions orders 6\n";

struct topics {
    struct cli cli;
    int64_t partitions;
    int64_t replicas;
    struct pst_setting settings[SETTINGS_MAX];
    char numbers[SETTINGS_MAX][UNITS_TEXT_BYTES]; /* the values that had a unit */
    size_t setting_count;
    bool if_not_exists;
    bool if_exists;
    bool force;
};

static bool add_setting(void *arg, const char *pair)
{
    struct topics *topics = arg;
    struct pst_setting *setting = &topics->settings[topics->setting_count];
    char *copy = strdup(pair);
    char *equals = copy == NULL ? NULL : strchr(copy, '=');

    if (equals == NULL || equals == copy || topics->setting_count == SETTINGS_MAX) {
        cli_error(&topics->cli, "-c %s: expected KEY=VALUE, at most %d", pair, SETTINGS_MAX);
        free(copy);
        return false;
    }
    *equals = '\0';
    for (const struct pst_setting *earlier = topics->settings; earlier < setting; earlier++) {
        if (strcmp(earlier->name, copy) == 0) {
            cli_error(&topics->cli, "the setting %s is given more than once; keep one -c for it", copy);
            free(copy);
            return false;
        }
    }
    setting->name = copy;
    setting->value =
        cli_setting_value(&topics->cli, copy, equals + 1, topics->numbers[topics->setting_count++]);
    /* cppcheck-suppress memleak ; the settings own it, cli_topics frees them */
    return setting->value != NULL;
}

static const struct cli_flag flags[] = {
    {'p', "partitions", "N", CLI_NUMBER(struct topics, partitions, 1, 100000), "create",
     "number of partitions (default: the broker's)"},
    {'r', "replication-factor", "N", CLI_NUMBER(struct topics, replicas, 1, INT16_MAX), "create",
     "number of replicas (default: the broker's)"},
    {'c', "config", "KEY=VALUE", CLI_EACH(add_setting), "create", "a topic setting; may be repeated"},
    {0, "if-not-exists", NULL, CLI_SWITCH(struct topics, if_not_exists), "create",
     "succeed if the topic already exists"},
    {0, "if-exists", NULL, CLI_SWITCH(struct topics, if_exists), "delete",
     "succeed if the topic does not exist"},
    {0, "force", NULL, CLI_SWITCH(struct topics, force), "partitions",
     "add them even if compaction, an ordered share group, waiting ids or idempotency keys need the keys to "
     "stay in their partitions"},
};

/* Reports the outcome for one topic; --if-exists and --if-not-exists excuse a failure. */
static int report_topic_outcome(const struct topics *topics, const char *verb, const char *done,
                                const char *name, const struct pst_outcome *outcome, bool excused)
{
    if (outcome->code != 0 && !excused) {
        cli_report_code(&topics->cli, outcome->code,
                        outcome->code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? NULL : outcome->text, "%s", name);
        return CLI_FAILED;
    }
    if (outcome->code != 0 && strstr(outcome->text, UNLINKED_TOPIC_TEXT) != NULL)
        cli_error(&topics->cli, "warning: %s: %s", name, outcome->text);
    if (outcome->code != 0 || topics->cli.validate_only)
        cli_print_done(&topics->cli, outcome->code != 0 ? "unchanged" : "valid", "topic", name);
    else
        cli_print_change(&topics->cli, verb, done, "topic", name);
    return CLI_OK;
}

/* The broker refuses more partitions for a filtered topic that has fewer than its source. So the user must
 * hear of that now, while no application depends on the topic. */
static void warn_of_small_filtered_topic(const struct topics *topics, const char *name)
{
    const char *source = "";
    size_t own, wanted;

    for (size_t i = 0; i < topics->setting_count; i++) {
        if (strcmp(topics->settings[i].name, "penstock.copy.of") == 0)
            source = topics->settings[i].value;
    }
    if (source[0] == '\0')
        return;
    own = topics_partition_count(&topics->cli, name);
    wanted = topics_partition_count(&topics->cli, source);
    if (own > 0 && own < wanted)
        cli_error(&topics->cli,
                  "warning: %s has fewer partitions than its source %s (%zu instead of %zu), so fewer "
                  "consumers can share the work, and you cannot add partitions later. If you did not mean "
                  "that, delete %s and create it again with -p %zu",
                  name, source, own, wanted, name, wanted);
}

static int create(void *arg)
{
    struct topics *topics = arg;
    size_t count = (size_t)topics->cli.argc - 1;
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    struct pst_new_topic *wanted;
    int code = CLI_OK;

    if (!cli_connect(&topics->cli))
        return CLI_FAILED;
    wanted = calloc(count, sizeof *wanted);
    for (size_t i = 0; wanted != NULL && i < count; i++)
        wanted[i] = (struct pst_new_topic){.name = topics->cli.argv[i + 1],
                                           .partitions = (int32_t)topics->partitions,
                                           .replication_factor = (int16_t)topics->replicas,
                                           .settings = topics->settings,
                                           .setting_count = topics->setting_count};
    if (wanted == NULL || pst_create_topics(topics->cli.client, wanted, count, topics->cli.dry_run,
                                            CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&topics->cli, "create", &error);
        free(wanted);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < count; i++) {
        code |= report_topic_outcome(topics, "create", "created", wanted[i].name, &wanted[i].outcome,
                                     topics->if_not_exists &&
                                         wanted[i].outcome.code == KAFKA_TOPIC_ALREADY_EXISTS);
        if (wanted[i].outcome.code != 0 || topics->cli.dry_run)
            continue;
        warn_of_small_filtered_topic(topics, wanted[i].name);
        for (size_t k = 0; k < topics->setting_count; k++)
            old_copies_warn(&topics->cli, str_of(wanted[i].name), str_of(topics->settings[k].name),
                            str_of(topics->settings[k].value));
    }
    free(wanted);
    return code;
}

static int report_topic_deletion(const struct topics *topics, const struct cli_planner *planner,
                                 const char *name, enum kafka_error error, struct str refusal)
{
    bool is_missing = error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;

    if (error == KAFKA_NONE || (is_missing && topics->if_exists))
        return report_topic_outcome(topics, "delete", "deleted", name, &(struct pst_outcome){error}, true);
    cli_planner_report(planner, error, is_missing ? str_null() : str_items(refusal), name);
    return CLI_FAILED;
}

static int preview_topic_deletion(const struct topics *topics, const struct cli_planner *planner,
                                  const char *name)
{
    struct topic_deletion plan;
    enum kafka_error error = topic_deletion_plan(&planner->client, str_of(name), &plan);

    if (error != KAFKA_NONE)
        return report_topic_deletion(topics, planner, name, error, str_null());
    for (size_t i = 0; i < plan.warning_count; i++)
        cli_error(&topics->cli, "warning: %s: %s", name, plan.warnings[i]);
    warn_of_queue_part(&topics->cli, name);
    cli_print_preview(&topics->cli, "delete", "topic", name, plan.record_count, "records");
    return CLI_OK;
}

static int delete_named_topics(const struct topics *topics, const struct cli_planner *planner)
{
    const struct cli *cli = &topics->cli;
    struct str *names = arena_array(planner->client.arena, (size_t)cli->argc, sizeof *names);
    struct delete_topics_response response;
    enum kafka_error error = KAFKA_UNKNOWN_SERVER_ERROR;
    const char *last = NULL;
    int code = CLI_OK;

    for (int i = 1; names != NULL && i < cli->argc; i++)
        names[i - 1] = str_of(cli->argv[i]);
    if (names == NULL ||
        (error = topics_delete(&planner->client, names, cli->argc - 1, NULL, &response)) != KAFKA_NONE)
        return report_topic_deletion(topics, planner, "delete", error, str_null());
    for (int i = 1; i < cli->argc; i++) {
        struct delete_topics_response_deletable_topic_result result = {.error_code =
                                                                           KAFKA_UNKNOWN_SERVER_ERROR};

        for (int32_t k = 0; k < response.responses_count; k++)
            if (str_equal(response.responses[k].name, names[i - 1]))
                result = response.responses[k];
        last = result.error_code == KAFKA_NONE ? cli->argv[i] : last;
        code |= report_topic_deletion(topics, planner, cli->argv[i], result.error_code, result.error_message);
    }
    if (last != NULL)
        await_topic_on_brokers(cli->client, last, 0, INT64_MAX);
    return code;
}

static int delete_topics(void *arg)
{
    struct topics *topics = arg;
    struct cli *cli = &topics->cli;
    struct cli_planner planner;
    int code = CLI_OK;

    if (!cli_connect(cli) || !cli_planner_init(&planner, cli, cli->dry_run ? CLI_CONNECT_MS : CLI_TIMEOUT_MS))
        return CLI_FAILED;
    for (int i = 1; cli->dry_run && i < cli->argc; i++)
        code |= preview_topic_deletion(topics, &planner, cli->argv[i]);
    if (!cli->dry_run)
        code = delete_named_topics(topics, &planner);
    arena_free(planner.client.arena);
    return code;
}

/* `before` is 0 if it is unknown. */
static void report_topic_growth(const struct cli *cli, const char *name, size_t before, int32_t count)
{
    const char *outcome = cli->validate_only ? "valid" : cli->dry_run ? "would change" : "changed";

    if (cli->quiet && !cli->dry_run)
        return;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", str_of(name));
        json_put_text(json, "outcome", str_of(outcome));
        json_put_known(json, "partitions_before", before > 0 ? (int64_t)before : -1);
        json_put_number(json, "partitions", count);
        if (cli->dry_run && !cli->validate_only)
            json_put_bool(json, "dry_run", true);
        json_line_end(stdout);
        return;
    }
    cli_printf(stdout, "%s %s", outcome, name);
    if (before > 0)
        printf(" from %zu", before);
    printf(" to %d partitions\nMany keys %s to another partition than their earlier records.\n", (int)count,
           cli->dry_run ? "would go" : "now go");
    topics_links_print_counts(cli, name);
}

static int partitions(void *arg)
{
    struct topics *topics = arg;
    struct cli *cli = &topics->cli;
    struct cli_sender sender = cli_sender_of(cli, CLI_TIMEOUT_MS);
    struct pst_more_partitions more = {.topic = cli->argv[1]};
    char problem[GROWTH_PROBLEM_BYTES];
    enum kafka_error refusal;
    struct pst_error error;
    int64_t count;
    size_t before;

    if (!cli_number(cli, "COUNT", cli->argv[2], 1, 100000, &count))
        return CLI_USAGE;
    if (!cli_connect(cli))
        return CLI_FAILED;
    more.partitions = (int32_t)count;
    refusal = topics->force
                  ? KAFKA_NONE
                  : topic_growth_check(&sender.base, NULL, str_of(more.topic), more.partitions, problem);
    if (refusal != KAFKA_NONE) {
        cli_report_code(cli, refusal, problem, "%s", more.topic);
        return CLI_FAILED;
    }
    before = topics_partition_count(cli, more.topic);
    if (pst_create_partitions(cli->client, &more, 1, cli->dry_run, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(cli, "partitions", &error);
        return CLI_FAILED;
    }
    if (more.outcome.code != 0)
        return report_topic_outcome(topics, "change", "changed", more.topic, &more.outcome, false);
    topics_links_warn_of_growth(cli, more.topic, (size_t)count, NULL);
    report_topic_growth(cli, more.topic, before, more.partitions);
    return CLI_OK;
}

static const struct cli_verb verbs[] = {{"list", "", topics_list},
                                        {"describe", "[TOPIC]...", topics_describe},
                                        {"create", "TOPIC...", create},
                                        {"delete", "TOPIC...", delete_topics},
                                        {"partitions", "TOPIC COUNT", partitions},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {
    .command = "topics", .usage = usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_topics(int argc, char **argv)
{
    struct topics topics = {.partitions = -1, .replicas = -1};
    int code = cli_read(&topics.cli, &syntax, argc, argv, &topics);

    if (code == CLI_OK)
        code = cli_run_verb(&topics.cli, &topics);
    for (size_t i = 0; i < topics.setting_count; i++)
        free((char *)(uintptr_t)topics.settings[i].name);
    cli_end(&topics.cli);
    return code;
}
