#include "client/cli/mirror/carried_settings.h"

#include "client/cli/core/print.h"
#include "client/cli/mirror/inherited_settings.h"
#include "protocol/access/topic_name.h"
#include "protocol/api.h"
#include "protocol/ops/part_list.h"

#include "msg/incremental_alter_configs.h"

#define SETTINGS_PER_REQUEST 200
#define NO_FILTER_TEXT       STR_LITERAL("its filter is not carried over; set both in one command")
#define DEAD_LETTER_SETTINGS "errors.deadletterqueue."
#define DEAD_LETTERS_PAUSED  "penstock.share.dead.letters.paused"

typedef struct describe_log_dirs_response_mirror_setting carried_row;

struct carrier {
    const struct cli *cli;
    struct mirror_view *view;
    bool only_checks;
    bool is_current;
    const struct viewed_broker *broker;
    bool must_retry; /* view->problem says why */
};

static void warn_of_setting(const struct carrier *carrier, const carried_row *row, struct str reason)
{
    const char *kind = row->resource_type == PST_RESOURCE_TOPIC ? "topic "
                       : row->resource_name.length > 0          ? "group "
                                                                : "groups";

    cli_error(carrier->cli, "warning: %s: %.*s%s%.*s of the %s%.*s: %.*s",
              carrier->only_checks      ? "not carried over"
              : str_is_null(row->value) ? "could not remove"
                                        : "could not set",
              STR_FORMAT(row->name), row->value.length > 0 ? "=" : "", STR_FORMAT(row->value), kind,
              STR_FORMAT(row->resource_name), STR_FORMAT(reason));
}

/* Returns why the cluster refuses one of the settings, or a null string. A null value removes its setting. */
static struct str send_carried_rows(struct carrier *carrier, const carried_row *rows, size_t count)
{
    struct incremental_alter_configs_request_alter_configs_resource resources[SETTINGS_PER_REQUEST];
    struct incremental_alter_configs_request_alterable_config configs[SETTINGS_PER_REQUEST];
    struct incremental_alter_configs_request request = {.resources = resources,
                                                        .validate_only = carrier->only_checks};
    struct incremental_alter_configs_response response = {0};
    const char *problem;

    if (count == 0 || carrier->must_retry)
        return str_null();
    for (size_t i = 0; i < count; i++) {
        configs[i] = (struct incremental_alter_configs_request_alterable_config){.name = rows[i].name,
                                                                                 .value = rows[i].value};
        if (str_is_null(rows[i].value))
            configs[i].config_operation = VIEW_OPERATION_DELETE;
        if (i == 0 || !str_equal(rows[i].resource_name, rows[i - 1].resource_name))
            resources[request.resources_count++] =
                (struct incremental_alter_configs_request_alter_configs_resource){
                    rows[i].resource_type, rows[i].resource_name, &configs[i], 0};
        resources[request.resources_count - 1].configs_count++;
    }
    problem =
        mirror_view_send(carrier->cli, &(struct outgoing_request){.broker = carrier->broker->id,
                                                                  .api_key = API_INCREMENTAL_ALTER_CONFIGS,
                                                                  .version = VIEW_ALTER_VERSION,
                                                                  .request = &request,
                                                                  .response = &response,
                                                                  .arena = carrier->view->arena});
    for (int32_t i = 0; problem == NULL && i < response.responses_count; i++) {
        enum kafka_error error = response.responses[i].error_code;
        struct str text = response.responses[i].error_message;

        if (kafka_error_is_retriable(error))
            problem = kafka_error_text(error);
        else if (error != KAFKA_NONE)
            return text.length > 0 ? text : str_of(kafka_error_text(error));
    }
    carrier->must_retry = problem != NULL;
    if (problem != NULL)
        snprintf(carrier->view->problem, sizeof carrier->view->problem, "%s", problem);
    return str_null();
}

/* A broker refuses all settings of a resource for the sake of one, which halving finds. */
static void carry_rows(struct carrier *carrier, const carried_row *rows, size_t count)
{
    struct str refusal = send_carried_rows(carrier, rows, count);

    if (str_is_null(refusal))
        return;
    if (count == 1) {
        warn_of_setting(carrier, rows, refusal);
        return;
    }
    carry_rows(carrier, rows, count / 2);
    carry_rows(carrier, rows + count / 2, count - count / 2);
}

static bool is_row_chosen(const struct carrier *carrier, const carried_row *row)
{
    const struct viewed_topic *topic = mirror_view_find(carrier->view, row->resource_name);

    return row->resource_type != PST_RESOURCE_TOPIC || (topic != NULL && topic->is_chosen);
}

static bool is_pause_row(const carried_row *row)
{
    return str_equal_text(row->name, DEAD_LETTERS_PAUSED) &&
           str_equal_any_case(row->value, STR_LITERAL("true"));
}

/* Without their topic, a group would drop its dead letters. So it gets that topic, but is paused first. */
static void pause_dead_letters(struct carrier *carrier)
{
    const struct describe_log_dirs_response *response = &carrier->broker->response;
    struct str paused = str_null();

    for (int32_t i = 0; i < response->mirror_settings_count; i++) {
        carried_row row = response->mirror_settings[i];
        char room[CLI_SHELL_WORD_BYTES];
        const char *group;

        if (!carrier->is_current && str_equal_text(row.name, DEAD_LETTER_SETTINGS "topic.name") &&
            row.value.length > 0) {
            row.name = STR_LITERAL(DEAD_LETTERS_PAUSED);
            row.value = STR_LITERAL("true");
        }
        if (!is_pause_row(&row) || str_equal(row.resource_name, paused))
            continue;
        paused = row.resource_name;
        group = arena_str_dup(carrier->view->arena, paused);
        carry_rows(carrier, &row, 1);
        cli_error(
            carrier->cli,
            "warning: the source has not confirmed that the dead letters of the group %.*s may be written, "
            "so they "
            "wait; this resumes them after the promotion: penstock configs delete -G %s " DEAD_LETTERS_PAUSED,
            STR_FORMAT(paused), cli_shell_word(group != NULL ? group : "GROUP", "GROUP", room));
    }
}

/* A group's topic for dead letters has its settings only after the check, which would therefore fail. */
static bool is_row_sent(const struct carrier *carrier, const carried_row *row)
{
    if (is_pause_row(row))
        return false;
    if (row->resource_type != PST_RESOURCE_TOPIC)
        return !carrier->only_checks || !str_starts_with(row->name, DEAD_LETTER_SETTINGS);
    return !str_equal_text(row->name, FILTER_SETTING);
}

static void carry_rows_of_type(struct carrier *carrier, int8_t type)
{
    const struct describe_log_dirs_response *response = &carrier->broker->response;
    carried_row rows[SETTINGS_PER_REQUEST] = {{0}};
    size_t count = 0;

    for (int32_t i = 0; i < response->mirror_settings_count; i++) {
        const carried_row *row = &response->mirror_settings[i];

        if (row->resource_type != type || !is_row_chosen(carrier, row) ||
            str_equal_text(row->name, FILTERED_TOPIC_SETTING))
            continue;
        if (row->problem.length > 0 && carrier->only_checks)
            warn_of_setting(carrier, row, row->problem);
        else if (row->problem.length == 0 && is_row_sent(carrier, row))
            rows[count++] = *row;
        if (count == SETTINGS_PER_REQUEST) {
            carry_rows(carrier, rows, count);
            count = 0;
        }
    }
    carry_rows(carrier, rows, count);
}

static void remove_inherited_settings(struct carrier *carrier)
{
    const struct describe_log_dirs_response *response = &carrier->broker->response;
    carried_row rows[SETTINGS_PER_REQUEST] = {{0}};
    size_t count = 0;

    for (int32_t i = 0; i < response->mirror_inherited_count; i++) {
        const inherited_row *topic = &response->mirror_inherited[i];

        for (int32_t k = 0; k < response->mirror_defaults_count; k++) {
            if (inherited_setting_goes(carrier->view, topic, k))
                rows[count++] = (carried_row){.resource_type = PST_RESOURCE_TOPIC,
                                              .resource_name = topic->topic,
                                              .name = response->mirror_defaults[k].name};
            if (count == SETTINGS_PER_REQUEST) {
                carry_rows(carrier, rows, count);
                count = 0;
            }
        }
    }
    carry_rows(carrier, rows, count);
}

/* The view has only the named topics, but the brokers report the partitions of all copies. */
static bool stays_a_copy(const struct mirror_view *view, struct str name)
{
    const struct viewed_topic *topic = mirror_view_find(view, name);

    if (topic != NULL)
        return !topic->is_chosen && topic->setting.stage == MIRROR_STAGE_COPYING;
    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        for (int32_t k = 0; k < response->mirror_partitions_count; k++)
            if (str_equal(response->mirror_partitions[k].topic, name) &&
                response->mirror_partitions[k].state != MIRROR_PARTITION_READY)
                return true;
    }
    return false;
}

/* Returns why the link could reveal, repeat or skip records here, or a null string. */
static struct str objection_to_link(const struct carrier *carrier, const carried_row *link)
{
    const struct viewed_topic *topic = mirror_view_find(carrier->view, link->resource_name);

    if (link->problem.length > 0)
        return link->problem;
    if (link->value.length == 0)
        return str_null();
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].row != NULL && topic->partitions[i].row->lacks_copy_position)
            return STR_LITERAL(
                "the mirror has missed the deleted records of a partition, so its position is unknown; if "
                "you set the link, the partition gets those again that are within its retention.ms");
        if (topic->partitions[i].row != NULL && topic->partitions[i].row->may_skip_copies)
            return STR_LITERAL(
                "its position in a partition of that topic is unknown; if you set the link, it goes on "
                "at that partition's cut, and skips the earlier records that it lacks");
    }
    if (stays_a_copy(carrier->view, link->value))
        return STR_LITERAL("that topic is still a copy; promote both together, or set the link after you "
                           "have promoted that topic");
    if (!carrier->is_current)
        return STR_LITERAL(
            "the source may have stopped the link or changed its filter since the mirror last looked, so "
            "check the filter, and that its readers may still get the records");
    return str_null();
}

static void warn_of_stopped_link(const struct carrier *carrier, const carried_row *link, struct str reason)
{
    const char *text = !topic_name_is_valid(link->value)
                           ? NULL
                           : arena_printf(carrier->view->arena, "%.*s" RESUME_LINK_FORMAT, STR_FORMAT(reason),
                                          STR_FORMAT(link->resource_name), STR_FORMAT(link->value));

    warn_of_setting(carrier, link, text != NULL ? str_of(text) : reason);
}

/* Without its filter, a link would reveal all records. So one request sets both, and the filter is also set
 * if the link is left to the operator. `filter` may be NULL. */
static void carry_link(struct carrier *carrier, const carried_row *link, const carried_row *filter)
{
    struct mirror_setting setting = mirror_view_find(carrier->view, link->resource_name)->setting;
    carried_row rows[] = {*link, *link, filter != NULL ? *filter : *link};
    struct str refusal = objection_to_link(carrier, link), unset;
    char room[MIRROR_SETTING_BYTES_MAX];

    if (filter != NULL && filter->problem.length > 0) {
        warn_of_setting(carrier, link, NO_FILTER_TEXT);
        return;
    }
    setting.stage = MIRROR_STAGE_PROMOTED;
    rows[0].name = STR_LITERAL(MIRROR_SETTING);
    rows[0].value = mirror_setting_format(&setting, room);
    if (str_is_null(refusal) && !carrier->only_checks)
        refusal = send_carried_rows(carrier, rows, filter != NULL ? 3 : 2);
    if (str_is_null(refusal))
        return;
    unset = filter != NULL ? send_carried_rows(carrier, filter, 1) : str_null();
    if (str_is_null(unset)) {
        warn_of_stopped_link(carrier, link, refusal);
    } else {
        warn_of_setting(carrier, filter, unset);
        warn_of_setting(carrier, link, NO_FILTER_TEXT);
    }
}

/* The settings of a topic are sorted by name, so its filter comes before its link. */
static void carry_links(struct carrier *carrier)
{
    const struct describe_log_dirs_response *response = &carrier->broker->response;
    const carried_row *filter = NULL;

    for (int32_t i = 0; i < response->mirror_settings_count; i++) {
        const carried_row *row = &response->mirror_settings[i];

        if (row->resource_type != PST_RESOURCE_TOPIC || !is_row_chosen(carrier, row))
            continue;
        if (str_equal_text(row->name, FILTER_SETTING))
            filter = row;
        else if (str_equal_text(row->name, FILTERED_TOPIC_SETTING))
            carry_link(carrier, row,
                       filter != NULL && str_equal(filter->resource_name, row->resource_name) ? filter
                                                                                              : NULL);
    }
}

static enum view_outcome carry_settings(const struct cli *cli, struct mirror_view *view, bool only_checks,
                                        bool is_current)
{
    struct carrier carrier = {.cli = cli,
                              .view = view,
                              .only_checks = only_checks,
                              .is_current = is_current,
                              .broker = mirror_view_planner(view),
                              .must_retry = false};

    if (carrier.broker == NULL) {
        snprintf(view->problem, sizeof view->problem, "no broker reports the source's settings");
        return VIEW_RETRY;
    }
    carry_rows_of_type(&carrier, PST_RESOURCE_TOPIC);
    pause_dead_letters(&carrier);
    carry_rows_of_type(&carrier, PST_RESOURCE_GROUP);
    if (!only_checks)
        remove_inherited_settings(&carrier);
    carry_links(&carrier);
    return carrier.must_retry ? VIEW_RETRY : VIEW_DONE;
}

enum view_outcome carried_settings_check(const struct cli *cli, struct mirror_view *view, bool is_current)
{
    return carry_settings(cli, view, true, is_current);
}

enum view_outcome carried_settings_apply(const struct cli *cli, struct mirror_view *view, bool is_current)
{
    return carry_settings(cli, view, false, is_current);
}
