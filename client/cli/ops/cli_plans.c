#include "client/cli/ops/cli_plans.h"

#include "common/minmax.h"
#include "protocol/health_report.h"

#define PLAN_ARENA_BYTES (1u << 30)

bool cli_planner_init(struct cli_planner *planner, const struct cli *cli, int64_t timeout_ms)
{
    planner->sender = cli_sender_of(cli, timeout_ms);
    planner->sender.repeats_all = true;
    planner->client = (struct records_client){&planner->sender.base, arena_new(PLAN_ARENA_BYTES),
                                              max_i64(timeout_ms - CLI_CONNECT_MS, PLAN_RETRY_MS)};
    if (planner->client.arena == NULL)
        cli_error(cli, "out of memory");
    return planner->client.arena != NULL;
}

void cli_planner_report(const struct cli_planner *planner, enum kafka_error error, struct str refusal,
                        const char *subject)
{
    if (planner->sender.error.code != 0 &&
        (error == KAFKA_NETWORK_EXCEPTION || error == KAFKA_UNKNOWN_SERVER_ERROR))
        cli_report_error(planner->sender.cli, subject, &planner->sender.error);
    else
        cli_report_code(planner->sender.cli, error, arena_str_dup(planner->client.arena, refusal), "%s",
                        subject);
}

int64_t cli_count_records(const struct cli *cli, const char *topic, int64_t age_ms)
{
    int64_t count = RECORDS_UNKNOWN;
    struct metadata_response found;
    struct cli_planner planner;

    if (cli_planner_init(&planner, cli, CLI_CONNECT_MS) &&
        topics_look_up(&planner.client, str_of(topic), &found) == KAFKA_NONE)
        count = topic_count_records(&planner.client, found.topics, age_ms);
    arena_free(planner.client.arena);
    return count;
}

static void print_undoing(const struct cli *cli, const struct settings_plan *plan,
                          const struct plan_warning *warning)
{
    struct str name = plan->name.length == 0 ? STR_LITERAL("default") : plan->name;
    bool sets = !str_is_null(warning->undo_value);

    if (str_equal_text(warning->cause->name, CLEANUP_PAUSED_KEY))
        cli_error(cli,
                  "to keep the records, raise the retention first; to pause the cleanup again, run: "
                  "penstock configs set -n %.*s " CLEANUP_PAUSED_KEY "=true",
                  STR_FORMAT(name));
    else
        cli_error(cli,
                  "to take the change back before the records are gone, run: penstock configs %s -%c %.*s "
                  "%.*s%s%.*s",
                  sets ? "set" : "delete", plan->resource_type == SETTINGS_OF_TOPIC ? 't' : 'n',
                  STR_FORMAT(name), STR_FORMAT(warning->cause->name), sets ? "=" : "",
                  STR_FORMAT(warning->undo_value));
}

static void print_plan_warnings(const struct cli *cli, const struct settings_plan *plan)
{
    for (const struct plan_warning *warning = plan->warnings; warning != NULL; warning = warning->next) {
        const char *prefix = warning->is_limit_plan ? "" : "warning: ";

        for (struct str rest = str_of(warning->text), line; str_next_part(&rest, '\n', &line); prefix = "")
            cli_error(cli, "%s%.*s", prefix, STR_FORMAT(line));
        if (warning->cause != NULL && (warning->next == NULL || warning->next->cause != warning->cause))
            print_undoing(cli, plan, warning);
    }
    if (plan->resumes_cleanup && plan->warnings == NULL && cli->dry_run)
        cli_error(cli, "no record is beyond its topic's retention");
}

/* Other changes of a topic have no warnings, so they need not wait for a plan. */
static bool is_worth_a_plan(const struct settings_plan *plan, enum settings_step step)
{
    return settings_may_delete(plan) || plan->resource_type == SETTINGS_OF_BROKER ||
           (step != SETTINGS_WARN && plan->resource_type == SETTINGS_OF_TOPIC &&
            plan->changes->config_operation == SETTING_DELETE);
}

static bool take_settings_step(const struct cli *cli, struct settings_plan *plan, enum settings_step step)
{
    if (!is_worth_a_plan(plan, step))
        return step == SETTINGS_WARN || settings_send(plan, step == SETTINGS_VALIDATE);
    settings_plan_make(plan);
    print_plan_warnings(cli, plan);
    if (plan->error != KAFKA_NONE || step != SETTINGS_CHANGE)
        return plan->error == KAFKA_NONE;
    if (!plan->needs_consent || cli->execute)
        return settings_send(plan, false);
    cli_error(
        cli, "nothing was changed, because the disk limit may then delete more: add --execute to allow that");
    return false;
}

static bool run_settings_plan(const struct cli *cli, const struct pst_resource_changes *resource,
                              enum settings_step step, const char *subject, struct shared_disks *disks)
{
    struct settings_plan plan = {.resource_type = (int8_t)resource->type,
                                 .name = str_of(resource->name),
                                 .change_count = (int32_t)resource->change_count,
                                 .disks = disks};
    struct cli_planner planner;
    struct cli_sender patient = cli_sender_of(cli, CLI_TIMEOUT_MS);
    bool is_done;

    if (!cli_planner_init(&planner, cli, CLI_CONNECT_MS))
        return false;
    plan.client = planner.client;
    patient.repeats_all = true;
    plan.change_sender = &patient.base;
    plan.changes = arena_array(plan.client.arena, resource->change_count + 1, sizeof *plan.changes);
    plan.error = plan.changes == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_NONE;
    for (size_t i = 0; plan.changes != NULL && i < resource->change_count; i++)
        plan.changes[i] = (setting_change){.name = str_of(resource->changes[i].name),
                                           .config_operation = (int8_t)resource->changes[i].op,
                                           .value = str_of(resource->changes[i].value)};
    is_done = plan.changes != NULL && take_settings_step(cli, &plan, step);
    if (patient.error.code != 0)
        planner.sender.error = patient.error;
    if (plan.error != KAFKA_NONE && step != SETTINGS_WARN)
        cli_planner_report(&planner, plan.error, plan.refusal, subject);
    arena_free(plan.client.arena);
    return is_done;
}

bool cli_change_settings(const struct cli *cli, const struct pst_resource_changes *resource,
                         enum settings_step step, const char *subject)
{
    return run_settings_plan(cli, resource, step, subject, NULL);
}

void cli_warn_of_settings(const struct cli *cli, const struct pst_resource_changes *topic,
                          struct shared_disks *disks)
{
    run_settings_plan(cli, topic, SETTINGS_WARN, topic->name, disks);
}

void cli_warn_of_promotion(const struct cli *cli, const struct str *copies, size_t count)
{
    struct settings_plan plan = {.resource_type = SETTINGS_OF_BROKER};
    struct cli_planner planner;

    if (!cli_planner_init(&planner, cli, CLI_CONNECT_MS))
        return;
    plan.client = planner.client;
    settings_plan_promotion(&plan, copies, count);
    print_plan_warnings(cli, &plan);
    if (plan.error != KAFKA_NONE)
        cli_error(cli, "warning: it is not known what a disk limit deletes after the promotion");
    arena_free(plan.client.arena);
}
