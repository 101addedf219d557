/* kafka-consumer-groups.  `penstock groups` makes the changes. */
#include "client/cli/core/print.h"
#include "client/cli/kafka/kafka_groups_tables.h"
#include "client/cli/kafka/tools.h"
#include "protocol/access/redrive_group.h"
#include "protocol/error_codes.h"

#include <ctype.h>
#include <stdlib.h>

#define STATES    "Stable,Empty,Dead,PreparingRebalance,CompletingRebalance,Assigning,Reconciling"
#define TYPES     "Classic,Consumer"
#define FLAGS_MAX 64

static const char usage[] =
    "usage: kafka-consumer-groups --bootstrap-server HOST:PORT\n"
    "       --list|--describe|--delete|--reset-offsets|--delete-offsets [OPTION]...\n";
static const char examples[] =
    "  kafka-consumer-groups --bootstrap-server localhost:9092 --describe --group billing\n";

struct group_tool {
    struct groups groups; /* first, for the flags of `penstock groups` */
    bool list, describe, remove, reset, remove_offsets;
    bool all_groups, offsets, members, dry_run;
    const char *states, *types; /* NULL: not given; "": all */
    struct tool_words names;
    const struct pst_group_list *listed;
};

static bool take_group_name(void *arg, const char *name)
{
    struct group_tool *tool = arg;

    return tool_add_word(&tool->groups.cli, &tool->names, name);
}

static bool take_group_timeout(void *cli, const char *ms)
{
    char pair[64];

    snprintf(pair, sizeof pair, "max.block.ms=%s", ms);
    return cli_set_pair(cli, pair);
}

#define SWITCH(field) NULL, CLI_SWITCH(struct group_tool, field)
#define WITH_GROUPS   "describe,delete,reset-offsets"
static const struct cli_flag own_flags[] = {
    {0, "list", SWITCH(list), NULL, "print the names of the consumer groups"},
    {0, "describe", SWITCH(describe), NULL, "print their offsets and lag"},
    {0, "delete", SWITCH(remove), NULL, "delete groups"},
    {0, "reset-offsets", SWITCH(reset), NULL, "change their offsets"},
    {0, "delete-offsets", SWITCH(remove_offsets), NULL, "delete their offsets"},
    {0, "group", "GROUP", CLI_EACH(take_group_name), WITH_GROUPS ",delete-offsets", "may be repeated"},
    {0, "all-groups", SWITCH(all_groups), WITH_GROUPS ",list", "every consumer group"},
    {0, "offsets", SWITCH(offsets), "describe", "print the offsets (default)"},
    {0, "members", SWITCH(members), "describe", "print the members"},
    {0, "verbose", SWITCH(groups.is_verbose), NULL, "also describe epochs and assignments"},
    {0, "state", "[STATES]", CLI_TEXT(struct group_tool, states), "list,describe",
     "print the state; list only these"},
    {0, "type", "[TYPES]", CLI_TEXT(struct group_tool, types), "list", "print the type; list only these"},
    {0, "timeout", "MS", CLI_CALL(take_group_timeout), NULL, "how long to wait for the broker"},
    {0, "execute", SWITCH(groups.cli.execute), "reset-offsets", "commit the new offsets"},
    {0, "dry-run", SWITCH(dry_run), "reset-offsets", "only show the new offsets (default)"},
};

/* Returns the number of flags. */
static size_t collect_group_flags(struct cli_flag flags[FLAGS_MAX])
{
    size_t count = sizeof own_flags / sizeof own_flags[0];

    memcpy(flags, own_flags, sizeof own_flags);
    for (size_t i = 0; i < groups_syntax.flag_count && count < FLAGS_MAX; i++) {
        const struct cli_flag *flag = &groups_syntax.flags[i];

        if (flag->verbs == NULL || !text_starts_with(flag->verbs, "reset-offsets") ||
            strcmp(flag->name, "share") == 0 || strcmp(flag->name, "digest") == 0)
            continue;
        flags[count] = *flag;
        flags[count++].letter = '\0';
    }
    return count;
}

/* ---- choosing groups ---- */

/* Ignores case.  A filter that is NULL or empty passes every word. */
static bool passes_filter(const char *filter, struct str word)
{
    struct str rest = str_of(filter), item;

    if (rest.length == 0)
        return true;
    while (str_next_item(&rest, &item))
        if (str_equal_any_case(item, word))
            return true;
    return false;
}

static bool check_group_filter(const struct cli *cli, const char *filter, const char *known)
{
    struct str rest = str_of(filter), item;

    while (rest.length > 0 && str_next_item(&rest, &item))
        if (!passes_filter(known, item)) {
            cli_usage(cli, "'%.*s' is not one of %s", STR_FORMAT(item), known);
            return false;
        }
    return true;
}

static bool is_chosen_group(const struct group_tool *tool, const struct pst_group_listing *group)
{
    return (group->protocol_type[0] == '\0' || strcmp(group->protocol_type, "consumer") == 0) &&
           passes_filter(tool->states, str_of(group->state)) &&
           passes_filter(tool->types, str_of(group->type));
}

/* Connects, and fills tool->names.  Returns false after printing an error. */
static bool choose_groups(struct group_tool *tool)
{
    struct cli *cli = &tool->groups.cli;
    struct pst_error error;

    if (!tool->list && tool->all_groups == (tool->names.count > 0)) {
        cli_usage(cli, "give either --group GROUP or --all-groups");
        return false;
    }
    if (!check_group_filter(cli, tool->states, STATES) || !check_group_filter(cli, tool->types, TYPES) ||
        !groups_connect(&tool->groups))
        return false;
    if (tool->names.count > 0)
        return true;
    if (pst_list_groups(cli->client, CLI_TIMEOUT_MS, &tool->listed, &error) != 0) {
        cli_report_error(cli, "list", &error);
        return false;
    }
    for (size_t i = 0; i < tool->listed->count; i++)
        if (is_chosen_group(tool, &tool->listed->groups[i]) &&
            !take_group_name(tool, tool->listed->groups[i].group_id))
            return false;
    return true;
}

/* ---- actions ---- */

static void print_listed_group(const struct group_tool *tool, int width,
                               const struct pst_group_listing *group)
{
    const char *type = group->type[0] != '\0' ? group->type : "unknown";

    cli_printf(stdout, "%-*s", width, group->group_id);
    if (tool->types != NULL)
        cli_printf(stdout, " %c%-19s", toupper((unsigned char)type[0]), type + 1);
    if (tool->states != NULL)
        cli_printf(stdout, " %-20s", group->state);
    putchar('\n');
}

static int list_consumer_groups(void *arg)
{
    struct group_tool *tool = arg;
    int width = 0;

    if (!choose_groups(tool))
        return CLI_FAILED;
    if (tool->states != NULL || tool->types != NULL) {
        width = GROUP_COLUMN_WIDTH;
        for (size_t i = 0; i < tool->names.count; i++)
            width = tool_widen(width, tool->names.at[i]);
        width += 10;
        print_listed_group(tool, width,
                           &(struct pst_group_listing){
                               .group_id = "GROUP", .protocol_type = "", .state = "STATE", .type = "TYPE"});
    }
    for (size_t i = 0; i < tool->listed->count; i++)
        if (is_chosen_group(tool, &tool->listed->groups[i]))
            print_listed_group(tool, width, &tool->listed->groups[i]);
    return CLI_OK;
}

/* As in Kafka, a missing group is no failure. */
static bool describe_consumer_group(struct group_tool *tool, const struct pst_group_info *group)
{
    if (group->code != 0 && group->code != KAFKA_GROUP_ID_NOT_FOUND) {
        cli_report_code(&tool->groups.cli, group->code, group->text, "%s", group->group_id);
        return false;
    }
    putchar('\n');
    if (group->code != 0 || strcmp(group->state, "Dead") == 0 || strcmp(group->type, "share") == 0 ||
        strcmp(group->type, "streams") == 0) {
        cli_printf(stdout, "Error: Executing consumer group command failed due to Group %s not found.\n",
                   group->group_id);
        return true;
    }
    if (group->member_count == 0)
        cli_printf(stderr, "Consumer group '%s' has no active members.\n", group->group_id);
    if (!tool->members)
        return tool->states != NULL ? group_table_state(&tool->groups, group)
                                    : group_table_offsets(&tool->groups, group);
    group_table_members(group, tool->groups.is_verbose);
    return true;
}

static int describe_consumer_groups(void *arg)
{
    struct group_tool *tool = arg;
    struct cli *cli = &tool->groups.cli;
    const struct pst_group_infos *found;
    struct pst_error error;
    bool done = true;

    if (tool->offsets + tool->members + (tool->states != NULL) > 1)
        return cli_usage(cli, "give at most one of --offsets, --members and --state");
    if (!choose_groups(tool))
        return CLI_FAILED;
    if (tool->names.count == 0)
        return CLI_OK;
    if (pst_describe_groups(cli->client, tool->names.at, tool->names.count, CLI_TIMEOUT_MS, &found, &error) !=
        0) {
        cli_report_error(cli, "describe", &error);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < found->count; i++)
        done &= describe_consumer_group(tool, &found->groups[i]);
    pst_result_free(found);
    return done ? CLI_OK : CLI_FAILED;
}

/* Returns the exit status.  As in Kafka, a missing group is no failure.  Neither is a queue's group that
 * stays, so that --all-groups works. */
static int print_group_removals(const struct pst_group_removal *removals, size_t count)
{
    size_t failed = 0, printed = 0;
    int code = CLI_OK;

    for (size_t i = 0; i < count; i++) {
        if (removals[i].outcome.code == 0)
            continue;
        if (failed++ == 0)
            puts("\nError: Deletion of some consumer groups failed:");
        cli_printf(stdout, "* Group '%s' could not be deleted due to: %s\n", removals[i].group_id,
                   removals[i].outcome.text);
        if (removals[i].outcome.code != KAFKA_GROUP_ID_NOT_FOUND &&
            !(removals[i].outcome.code == KAFKA_POLICY_VIOLATION &&
              text_starts_with(removals[i].group_id, REDRIVE_GROUP_PREFIX)))
            code = CLI_FAILED;
    }
    if (failed == count)
        return code;
    fputs(failed == 0 ? "Deletion of requested consumer groups ("
                      : "\nThese consumer groups were deleted successfully: ",
          stdout);
    for (size_t i = 0; i < count; i++)
        if (removals[i].outcome.code == 0)
            cli_printf(stdout, "%s'%s'", printed++ == 0 ? "" : ", ", removals[i].group_id);
    puts(failed == 0 ? ") was successful." : "");
    return code;
}

static int delete_consumer_groups(void *arg)
{
    struct group_tool *tool = arg;
    const struct group_client *client = &tool->groups.client;
    struct pst_group_removal *removals;
    int code;

    if (!choose_groups(tool))
        return CLI_FAILED;
    removals = calloc(tool->names.count + 1, sizeof *removals);
    if (removals == NULL) {
        cli_error(&tool->groups.cli, "out of memory");
        return CLI_FAILED;
    }
    for (size_t i = 0; i < tool->names.count; i++) {
        removals[i].group_id = tool->names.at[i];
        arena_clear(client->arena);
        if (groups_delete_one(&tool->groups, tool->names.at[i]))
            continue;
        removals[i].outcome.code = client->error;
        snprintf(removals[i].outcome.text, sizeof removals[i].outcome.text, "%.*s",
                 (int)sizeof removals[i].outcome.text - 1, client->problem);
    }
    code = print_group_removals(removals, tool->names.count);
    free(removals);
    return code;
}

/* Runs `penstock groups VERB GROUP` for each group. */
static int change_group_offsets(void *arg)
{
    struct group_tool *tool = arg;
    struct groups *groups = &tool->groups;
    int code = CLI_OK;

    if (tool->dry_run && groups->cli.execute)
        return cli_usage(&groups->cli, "give either --dry-run or --execute");
    if ((groups->export_csv || groups->reset_file != NULL) && tool->names.count != 1)
        return cli_usage(&groups->cli, "--export and --from-file need exactly one --group");
    if (!choose_groups(tool))
        return CLI_FAILED;
    if (tool->reset && !tool->dry_run && !groups->cli.execute)
        cli_error(&groups->cli, "nothing is changed without --execute");
    if (!groups->export_csv) {
        groups->cli.quiet = true;
        groups->on_done = tool->reset ? group_table_reset : group_table_deleted;
    }
    for (size_t i = 0; i < tool->names.count && (code & CLI_USAGE) == 0; i++) {
        arena_clear(groups->client.arena);
        groups->cli.argv[1] = (char *)(uintptr_t)tool->names.at[i];
        code |= tool->reset ? groups_reset(groups) : groups_delete_offsets(groups);
    }
    return code == CLI_OK ? CLI_OK : CLI_FAILED;
}

int kafka_consumer_groups(int argc, char **argv)
{
    static const struct cli_verb verbs[] = {
        {"list", "", list_consumer_groups},           {"describe", "", describe_consumer_groups},
        {"delete", "", delete_consumer_groups},       {"reset-offsets", "", change_group_offsets},
        {"delete-offsets", "", change_group_offsets}, {NULL, NULL, NULL}};
    struct cli_flag flags[FLAGS_MAX];
    const struct cli_syntax syntax = {KAFKA_TOOL("kafka-consumer-groups"), .flags = flags,
                                      .flag_count = collect_group_flags(flags), .verbs = verbs};
    struct group_tool tool = {.groups.is_kafka_tool = true};
    int code = tool_read(&tool.groups.cli, &syntax, argc, argv, &tool);

    if (code == CLI_OK)
        code = tool_run_action(&tool.groups.cli, &tool);
    free(tool.names.at);
    pst_result_free(tool.listed);
    arena_free(tool.groups.client.arena);
    cli_end(&tool.groups.cli);
    return code;
}
