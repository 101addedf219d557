/* kafka-configs: quotas and SCRAM passwords. */
#include "client/cli/core/print.h"
#include "client/cli/kafka/kafka_configs.h"
#include "common/auth/scram.h"
#include "common/buf.h"
#include "protocol/access/user_names.h"

/* Returns the position of the type on the command line, or -1. */
static int position_of_type(const struct config_tool *tool, const char *plural)
{
    for (size_t i = 0; i < tool->type_count; i++)
        if (strcmp(tool->types[i]->plural, plural) == 0)
            return (int)i;
    return -1;
}

static const char *name_for_type(const struct config_tool *tool, const char *plural)
{
    int position = position_of_type(tool, plural);

    return position < 0 ? NULL : tool->names[position];
}

static struct pst_quota_entity named_quota_entity(const struct config_tool *tool)
{
    return (struct pst_quota_entity){.user = name_for_type(tool, "users"),
                                     .client_id = name_for_type(tool, "clients"),
                                     .ip = name_for_type(tool, "ips")};
}

static bool can_have_passwords(const struct config_tool *tool)
{
    return tool->type_count == 1 && position_of_type(tool, "users") == 0 &&
           !str_equal_text(str_of(tool->names[0]), "");
}

static bool has_named_types(const struct config_tool *tool, const struct pst_quota_entity *entity)
{
    return (entity->user != NULL) == (position_of_type(tool, "users") >= 0) &&
           (entity->client_id != NULL) == (position_of_type(tool, "clients") >= 0) &&
           (entity->ip != NULL) == (position_of_type(tool, "ips") >= 0);
}

static void append_entity_part(struct buf *line, const char *type, const char *name)
{
    if (name == NULL)
        return;
    if (line->length > 0)
        buf_append_text(line, ", ");
    if (name[0] == '\0')
        buf_printf(line, "the default %s", type);
    else
        buf_printf(line, "%s '%s'", type, name);
}

static void print_quota_configs(const struct pst_quota_entry *entry)
{
    struct buf line;

    buf_init(&line, 1u << 20);
    append_entity_part(&line, "user-principal", entry->entity.user);
    append_entity_part(&line, "client-id", entry->entity.client_id);
    append_entity_part(&line, "ip", entry->entity.ip);
    for (size_t i = 0; i < entry->quota_count; i++) {
        buf_printf(&line, "%s%s=", i > 0 ? ", " : " are ", entry->quotas[i].key);
        buf_append_double(&line, entry->quotas[i].value);
    }
    cli_printf(stdout, "Quota configs for %.*s\n", STR_FORMAT(buf_view(&line)));
    buf_free(&line);
}

static int describe_passwords(const struct config_tool *tool)
{
    const struct pst_users *found;
    struct pst_error error;

    if (pst_describe_users(tool->cli.client, tool->names, tool->name_count, CLI_TIMEOUT_MS, &found, &error) !=
        0) {
        cli_report_error(&tool->cli, "describe", &error);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_user *user = &found->users[i];

        if (user->credential_count == 0)
            continue;
        cli_printf(stdout, "SCRAM credential configs for user-principal '%s' are ", user->name);
        for (size_t k = 0; k < user->credential_count; k++)
            printf("%s%s=iterations=%d", k > 0 ? ", " : "", pst_scram_name(user->credentials[k].mechanism),
                   user->credentials[k].iterations);
        putchar('\n');
    }
    pst_result_free(found);
    return CLI_OK;
}

int kafka_configs_describe_clients(const struct config_tool *tool)
{
    const struct pst_quota_entity filter = named_quota_entity(tool);
    const struct pst_quotas *found;
    struct pst_error error;

    if (pst_describe_quotas(tool->cli.client, &filter, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&tool->cli, "describe", &error);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < found->count; i++)
        if (has_named_types(tool, &found->entries[i].entity))
            print_quota_configs(&found->entries[i]);
    pst_result_free(found);
    return can_have_passwords(tool) ? describe_passwords(tool) : CLI_OK;
}

/* Parses "[iterations=N,]password=TEXT". */
static bool read_password_config(const struct pst_config_change *config, struct pst_password_change *ret)
{
    struct str rest = str_of(config->value), number;
    enum scram_mechanism mechanism;
    int64_t iterations = 0;

    if (!scram_mechanism_find(str_of(config->name), &mechanism))
        return false;
    ret->mechanism = (int)mechanism;
    if (config->op == PST_CONFIG_DELETE)
        return true;
    if (str_take_prefix(&rest, "iterations=") &&
        !(str_next_item(&rest, &number) && str_parse_i64(number, &iterations)))
        return false;
    if (iterations < 0 || iterations > INT32_MAX || !str_take_prefix(&rest, "password="))
        return false;
    ret->iterations = (int32_t)iterations;
    ret->password = rest.at;
    return true;
}

static int alter_passwords(const struct config_tool *tool)
{
    struct pst_password_change changes[TOOL_SETTINGS_MAX];
    struct pst_error error;
    int code = CLI_OK;

    for (size_t i = 0; i < tool->change_count; i++) {
        changes[i] = (struct pst_password_change){.user = tool->names[0]};
        if (!can_have_passwords(tool) || !read_password_config(&tool->changes[i], &changes[i]))
            return cli_usage(&tool->cli,
                             "a password needs one user, no quotas, and the form "
                             "SCRAM-SHA-512=[password=TEXT] or SCRAM-SHA-256=[iterations=N,password=TEXT]");
        if (tool->changes[i].op != PST_CONFIG_DELETE && scram_user_flaw(str_of(changes[i].user)) != NULL)
            return cli_usage(&tool->cli, "'%.100s': %s", changes[i].user,
                             scram_user_flaw(str_of(changes[i].user)));
    }
    for (size_t i = 0; i < tool->change_count && code == CLI_OK; i++) {
        error.code = (tool->changes[i].op == PST_CONFIG_DELETE ? pst_delete_passwords : pst_alter_users)(
            tool->cli.client, &changes[i], 1, CLI_TIMEOUT_MS, &error);
        code = kafka_configs_report(tool, &error, &changes[i].outcome);
    }
    return code;
}

int kafka_configs_alter_clients(const struct config_tool *tool)
{
    struct pst_quota_change changes[TOOL_SETTINGS_MAX];
    struct pst_quota_changes all = {named_quota_entity(tool), changes, tool->change_count};
    struct pst_error error;
    bool sets = false;

    for (size_t i = 0; i < tool->change_count; i++) {
        const struct pst_config_change *config = &tool->changes[i];

        if (text_starts_with(config->name, "SCRAM-"))
            return alter_passwords(tool);
        changes[i] = (struct pst_quota_change){config->name, config->op == PST_CONFIG_DELETE};
        sets |= !changes[i].remove;
        if (!changes[i].remove && !str_parse_double(str_of(config->value), &changes[i].value))
            return cli_usage(&tool->cli, "%s: expected a number", config->name);
    }
    if (sets && !cli_check_quota_entity(&tool->cli, &all.entity))
        return CLI_USAGE;
    error.code = pst_alter_quotas(tool->cli.client, &all, 1, false, CLI_TIMEOUT_MS, &error);
    return kafka_configs_report(tool, &error, &all.outcome);
}
