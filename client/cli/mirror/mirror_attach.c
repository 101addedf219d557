/* penstock mirror attach: makes topics with records of their own into copies, as on the way back after a
 * switch. Each leader then compares its last batch with the source's, and copies only what follows. */
#include "client/cli/core/print.h"
#include "client/cli/mirror/mirror_command.h"
#include "client/cli/mirror/promote_waits.h"
#include "client/cli/mirror/topic_stages.h"
#include "client/cli/ops/cli_sender.h"

#define LOOK_PAUSE_US 100000
#define LOOK_MAX_US   60000000

typedef struct describe_log_dirs_response_mirror_attachable attach_offer;

/* Iterates, from *cursor = 0, over the offers of the named topics that were promoted and then
 * deleted here. */
static const attach_offer *next_missing_topic(const struct cli *cli, const struct mirror_view *view,
                                              int32_t *cursor)
{
    const struct describe_log_dirs_response *response = &mirror_view_planner(view)->response;

    while (*cursor < response->mirror_attachable_count) {
        const attach_offer *offer = &response->mirror_attachable[(*cursor)++];

        if (offer->is_missing && mirror_names_topic(cli, offer->name) &&
            mirror_view_find(view, offer->name) == NULL)
            return offer;
    }
    return NULL;
}

/* The mirror adds the other partitions, and replaces the size limit that keeps producers out until the topic
 * is a copy. Returns false after printing an error. */
static bool create_missing_topic(const struct cli *cli, const attach_offer *offer)
{
    char name[256], value[MIRROR_SETTING_BYTES_MAX];
    const struct pst_setting settings[] = {{MIRROR_SETTING, value}, {SIZE_LIMIT_SETTING, "0"}};
    struct pst_new_topic topic = {name, 1, -1, settings, 2};
    struct pst_error error;

    snprintf(name, sizeof name, "%.*s", STR_FORMAT(offer->name));
    snprintf(value, sizeof value, "%.*s", STR_FORMAT(offer->setting));
    if (pst_create_topics(cli->client, &topic, 1, !cli->execute, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(cli, name, &error);
        return false;
    }
    if (topic.outcome.code != 0)
        cli_error(cli, "%s: %s", name, topic.outcome.text);
    else
        cli_print_done(cli, cli->execute ? "attached" : "would attach", "topic", name);
    return topic.outcome.code == 0;
}

/* Chooses the topics that a broker has listed as attachable, and gives them the setting that they need.
 *
 * A topic gets the source's compaction before its records are compared. So a topic that may share only its
 * name with the source's needs --force. Returns false after printing an error. */
static bool choose_attachable_topics(const struct mirror_command *command, struct mirror_view *view,
                                     size_t *ret_count)
{
    const struct cli *cli = &command->cli;
    bool is_valid = true;

    *ret_count = 0;
    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        for (int32_t k = 0; k < response->mirror_attachable_count; k++) {
            const attach_offer *offer = &response->mirror_attachable[k];
            struct viewed_topic *topic = mirror_view_find(view, offer->name);

            if (topic == NULL || mirror_stage_is_copy(topic->setting.stage))
                continue;
            if (offer->is_related || command->force) {
                if (offer->objection.length > 0)
                    cli_error(cli, "warning: this may be the only copy of records of %.*s: %.*s",
                              STR_FORMAT(topic->name), STR_FORMAT(offer->objection));
                topic->is_chosen = mirror_setting_parse(offer->setting, &topic->setting);
                *ret_count += topic->is_chosen;
                continue;
            }
            if (offer->objection.length > 0) {
                cli_error(
                    cli,
                    "nothing is attached, because this may be the only copy of records of %.*s: %.*s; check "
                    "that -b names the standby, and if so, save those records and delete the topic there",
                    STR_FORMAT(topic->name), STR_FORMAT(offer->objection));
                is_valid = false;
                continue;
            }
            cli_error(
                cli,
                "%s%.*s is not attached, because neither it nor the source's topic was a copy of the other, "
                "and "
                "the source's retention could delete its records; if both have the same records, add --force",
                cli->argc > 1 ? "" : "warning: ", STR_FORMAT(topic->name));
            is_valid &= cli->argc <= 1;
        }
    }
    return is_valid;
}

/* Returns false after printing an error. */
static bool check_attaching_brokers(const struct cli *cli, const struct mirror_view *view)
{
    for (size_t i = 0; i < view->broker_count; i++) {
        const struct viewed_broker *broker = &view->brokers[i];

        if (broker->problem != NULL)
            cli_error(cli, "broker %d does not report: %s", (int)broker->id, broker->problem);
        else if (broker->response.mirror_source.length == 0)
            cli_error(cli, "broker %d has no source; set penstock.mirror.source, and restart it",
                      (int)broker->id);
        else if (broker->response.mirror_source_problem.length > 0)
            cli_error(cli, "%.*s", STR_FORMAT(broker->response.mirror_source_problem));
        else
            continue;
        return false;
    }
    return true;
}

/* Returns false after printing an error. */
static bool check_attached_topics(const struct cli *cli, const struct mirror_view *view)
{
    const struct describe_log_dirs_response *response = &mirror_view_planner(view)->response;
    bool is_valid = true;

    for (int i = 1; i < cli->argc; i++) {
        const struct viewed_topic *topic = mirror_view_find(view, str_of(cli->argv[i]));
        bool is_offered = topic != NULL && mirror_stage_is_copy(topic->setting.stage);

        for (int32_t k = 0; !is_offered && k < response->mirror_attachable_count; k++)
            is_offered = str_equal_text(response->mirror_attachable[k].name, cli->argv[i]) &&
                         (topic != NULL || response->mirror_attachable[k].is_missing);
        if (is_offered)
            continue;
        cli_error(cli, "%s cannot be attached: %s; see penstock mirror status", cli->argv[i],
                  topic == NULL ? "there is no such topic, or you may not describe it"
                                : "the source must have a topic of that name that matches "
                                  "penstock.mirror.topics and is no copy itself");
        is_valid = false;
    }
    return is_valid;
}

static int attach_viewed_topics(const struct mirror_command *command, struct mirror_view *view)
{
    const struct cli *cli = &command->cli;
    enum view_outcome outcome;
    size_t count;
    const attach_offer *offer;
    bool is_valid = choose_attachable_topics(command, view, &count);

    if (!check_attached_topics(cli, view) || !is_valid)
        return CLI_FAILED;
    outcome = mirror_view_set_stage(cli, view, MIRROR_STAGE_COPYING, !command->cli.execute);
    if (outcome == VIEW_RETRY)
        cli_error(cli, "%s; run the command again", view->problem);
    if (outcome != VIEW_DONE)
        return CLI_FAILED;
    /* A filtered topic must have lost its link before its source fills again. */
    for (int32_t cursor = 0; (offer = next_missing_topic(cli, view, &cursor)) != NULL; count++) {
        if (!create_missing_topic(cli, offer))
            return CLI_FAILED;
    }
    if (count == 0 && !cli->quiet && !cli->json)
        puts("There is no topic to attach.");
    if (count == 0)
        return CLI_OK;
    for (size_t i = 0; i < view->topic_count; i++) {
        char name[256];

        snprintf(name, sizeof name, "%.*s", STR_FORMAT(view->topics[i].name));
        if (view->topics[i].is_chosen)
            cli_print_done(cli, command->cli.execute ? "attached" : "would attach", "topic", name);
    }
    if (!cli->quiet && !cli->json)
        puts(command->cli.execute
                 ? "Run penstock mirror status to see whether the copies continue the source's logs."
                 : "An attached topic refuses producers, and gets the source's retention and "
                   "compaction, which may delete records.");
    cli_executes(cli, command->cli.execute);
    return CLI_OK;
}

/* The brokers' last look at the source may be older than an attach there, and both topics would then refuse
 * producers. So this waits for a new look. Returns false after printing an error. */
static bool take_fresh_view(const struct cli *cli, struct mirror_view *view)
{
    struct describe_log_dirs_request request = {
        .wants_mirror = true, .refreshes_mirror = true, .wants_attachable = true};
    int64_t since_us = 0;

    for (;;) {
        enum view_outcome outcome = mirror_view_take(cli, &request, view);

        if (outcome == VIEW_RETRY)
            cli_error(cli, "%s", view->problem);
        if (outcome != VIEW_DONE || !check_attaching_brokers(cli, view))
            return false;
        if (since_us == 0)
            since_us = cli_now_us();
        if (are_topics_compared(view, since_us))
            return true;
        if (cli_now_us() - since_us > LOOK_MAX_US) {
            cli_error(cli, "the source has not listed its topics; see penstock mirror status");
            return false;
        }
        cli_sender_wait(NULL, LOOK_PAUSE_US);
    }
}

int mirror_run_attach(void *arg)
{
    struct mirror_command *command = arg;
    struct mirror_view view = {0};
    int code = CLI_FAILED;

    if (cli_connect(&command->cli) && take_fresh_view(&command->cli, &view))
        code = attach_viewed_topics(command, &view);
    /* A filtered topic has lost its link, which a promotion can only take from the stored settings of the
     * source. */
    if (code == CLI_OK && command->cli.execute && !take_fresh_view(&command->cli, &view))
        cli_error(&command->cli, "warning: the source's settings are not stored yet; if you promote the "
                                 "topics now, set the links and filters of filtered topics again");
    mirror_view_free(&view);
    return code;
}
