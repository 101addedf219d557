/* penstock mirror attach: makes topics with records of their own into copies, as on the way back after a
 * switch. Each leader then compares its last batch with the source's, and copies only what follows. */
#include "client/cli/core/print.h"
#include "client/cli/mirror/mirror_command.h"
#include "client/cli/mirror/mirror_view.h"

/* Chooses the topics that a broker has listed as attachable, and gives them the setting that they need. */
static size_t choose_attachable_topics(struct mirror_view *view)
{
    size_t count = 0;

    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        for (int32_t k = 0; k < response->mirror_attachable_count; k++) {
            struct viewed_topic *topic = mirror_view_find(view, response->mirror_attachable[k].name);

            if (topic != NULL && !mirror_stage_is_copy(topic->setting.stage)) {
                topic->is_chosen =
                    mirror_setting_parse(response->mirror_attachable[k].setting, &topic->setting);
                count += topic->is_chosen;
            }
        }
    }
    return count;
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
    bool is_valid = true;

    for (size_t i = 0; cli->argc > 1 && i < view->topic_count; i++) {
        if (mirror_stage_is_copy(view->topics[i].setting.stage))
            continue;
        cli_error(cli,
                  "%.*s cannot be attached: the source must have a topic of that name that matches "
                  "penstock.mirror.topics and is no copy itself; see penstock mirror status",
                  STR_FORMAT(view->topics[i].name));
        is_valid = false;
    }
    return is_valid;
}

static int attach_viewed_topics(const struct mirror_command *command, struct mirror_view *view)
{
    const struct cli *cli = &command->cli;
    size_t count = choose_attachable_topics(view);
    enum view_outcome outcome;

    if (!check_attaching_brokers(cli, view) || !check_attached_topics(cli, view))
        return CLI_FAILED;
    if (count == 0 && !cli->quiet && !cli->json)
        puts("There is no topic to attach.");
    if (count == 0)
        return CLI_OK;
    outcome = mirror_view_set_stage(cli, view, MIRROR_STAGE_COPYING, !command->execute);
    if (outcome == VIEW_RETRY)
        cli_error(cli, "%s; run the command again", view->problem);
    if (outcome != VIEW_DONE)
        return CLI_FAILED;
    for (size_t i = 0; i < view->topic_count; i++) {
        char name[256];

        snprintf(name, sizeof name, "%.*s", STR_FORMAT(view->topics[i].name));
        if (view->topics[i].is_chosen)
            cli_print_done(cli, command->execute ? "attached" : "would attach", "topic", name);
    }
    if (!cli->quiet && !cli->json)
        puts(command->execute
                 ? "Run penstock mirror status to see whether the copies continue the source's logs."
                 : "An attached topic refuses producers, and gets the source's retention and "
                   "compaction, which may delete records.");
    cli_executes(cli, command->execute);
    return CLI_OK;
}

int mirror_run_attach(void *arg)
{
    struct mirror_command *command = arg;
    struct describe_log_dirs_request request = {
        .wants_mirror = true, .refreshes_mirror = true, .wants_attachable = true};
    struct mirror_view view = {0};
    enum view_outcome outcome;
    int code = CLI_FAILED;

    if (!cli_connect(&command->cli))
        return CLI_FAILED;
    outcome = mirror_view_take(&command->cli, &request, &view);
    if (outcome == VIEW_RETRY)
        cli_error(&command->cli, "%s", view.problem);
    else if (outcome == VIEW_DONE)
        code = attach_viewed_topics(command, &view);
    mirror_view_free(&view);
    return code;
}
