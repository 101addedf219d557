/* penstock topics: list, describe, create, delete, partitions. */
#include "client/cli/core/cli.h"
#include "client/cli/core/linked_topics.h"
#include "client/cli/core/old_copies.h"
#include "client/cli/core/print.h"
#include "client/cli/topics/topics_describe.h"

#include "client/cli/core/queue_warnings.h"
#include "client/cli/core/record_counts.h"
#include "client/cli/topics/topics_list.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"

#include <stdlib.h>
#include <string.h>

#define SETTINGS_MAX 64

static const char usage[] =
    "usage: penstock topics list [-J]                (records, size and retention)\n"
    "       penstock topics describe [TOPIC]...      (settings, replicas, offsets and sizes)\n"
    "       penstock topics create TOPIC... [-p PARTITIONS] [-r REPLICAS] [-c KEY=VALUE]...\n"
    "       penstock topics delete TOPIC...\n"
    "       penstock topics partitions TOPIC COUNT\n";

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

static int preview_topic_deletions(const struct topics *topics)
{
    const struct cli *cli = &topics->cli;
    int code = CLI_OK;

    for (int i = 1; i < cli->argc; i++) {
        struct pst_outcome outcome = {0};
        int64_t count = records_count(cli, cli->argv[i], NULL, &outcome.code);

        warn_of_queue_part(cli, cli->argv[i]);
        snprintf(outcome.text, sizeof outcome.text, "%s", pst_err_text(outcome.code));
        if (outcome.code == 0)
            cli_print_preview(cli, "delete", "topic", cli->argv[i], count, "records");
        else
            code |=
                report_topic_outcome(topics, "delete", "deleted", cli->argv[i], &outcome,
                                     topics->if_exists && outcome.code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
    return code;
}

static int delete_topics(void *arg)
{
    struct topics *topics = arg;
    size_t count = (size_t)topics->cli.argc - 1;
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    struct pst_topic_removal *removals;
    int code = CLI_OK;

    if (!cli_connect(&topics->cli))
        return CLI_FAILED;
    if (topics->cli.dry_run)
        return preview_topic_deletions(topics);
    removals = calloc(count, sizeof *removals);
    for (size_t i = 0; removals != NULL && i < count; i++)
        removals[i].name = topics->cli.argv[i + 1];
    if (removals == NULL ||
        pst_delete_topics(topics->cli.client, removals, count, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&topics->cli, "delete", &error);
        free(removals);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < count; i++)
        code |= report_topic_outcome(topics, "delete", "deleted", removals[i].name, &removals[i].outcome,
                                     topics->if_exists &&
                                         removals[i].outcome.code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    free(removals);
    return code;
}

static int partitions(void *arg)
{
    struct topics *topics = arg;
    struct pst_more_partitions more = {.topic = topics->cli.argv[1]};
    struct pst_error error;
    int64_t count;

    if (!cli_number(&topics->cli, "COUNT", topics->cli.argv[2], 1, 100000, &count))
        return CLI_USAGE;
    if (!cli_connect(&topics->cli))
        return CLI_FAILED;
    more.partitions = (int32_t)count;
    if (pst_create_partitions(topics->cli.client, &more, 1, topics->cli.dry_run, CLI_TIMEOUT_MS, &error) !=
        0) {
        cli_report_error(&topics->cli, "partitions", &error);
        return CLI_FAILED;
    }
    if (more.outcome.code == 0)
        topics_links_warn_of_growth(&topics->cli, more.topic, (size_t)count, NULL);
    return report_topic_outcome(topics, "change", "changed", more.topic, &more.outcome, false);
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
