#include "client/cli/core/actions.h"

#include <string.h>

static const struct cli_action all_actions[] = {
#define ACTION(command, verb, effect, summary, example) {command, verb, ACTION_##effect, summary, example},
#define COMMAND(command, effect)                        {command, NULL, ACTION_##effect, NULL, NULL},
#include "client/cli/core/actions.def"
#undef COMMAND
#undef ACTION
};

const struct cli_alias cli_verb_aliases[] = {
    {"create", "add"},      {"describe", "show"}, {"delete", "remove"},
    {"register", "create"}, {"save", "create"},   {NULL, NULL},
};

const struct cli_alias cli_flag_aliases[] = {
    {"replication-factor", "replicas"},
    {"node-id", "node"},
    {NULL, NULL},
};

static bool is_named_action(const struct cli_action *action, const char *command, const char *verb)
{
    return strcmp(action->command, command) == 0 &&
           (verb == NULL || str_equal_text(str_of(action->verb), verb));
}

const struct cli_action *action_find(const char *command, const char *verb)
{
    for (size_t i = 0; i < sizeof all_actions / sizeof all_actions[0]; i++)
        if (is_named_action(&all_actions[i], command, verb))
            return &all_actions[i];
    return NULL;
}

bool action_has_effect(const char *command, const char *verb, enum action_effect effect)
{
    for (size_t i = 0; i < sizeof all_actions / sizeof all_actions[0]; i++)
        if (is_named_action(&all_actions[i], command, verb) && all_actions[i].effect == effect)
            return true;
    return false;
}

bool action_has_short_dry_run(const char *command)
{
    return str_list_has(STR_LITERAL("cluster,recover,restore,undelete"), str_of(command));
}

static const struct cli_verb *find_exact_verb(const struct cli_syntax *syntax, const char *name)
{
    for (const struct cli_verb *verb = syntax->verbs; verb != NULL && verb->name != NULL; verb++)
        if (strcmp(verb->name, name) == 0)
            return verb;
    return NULL;
}

const struct cli_verb *syntax_find_verb(const struct cli_syntax *syntax, const char *word)
{
    const struct cli_verb *verb = find_exact_verb(syntax, word);

    for (const struct cli_alias *row = cli_verb_aliases; verb == NULL && row->name != NULL; row++)
        if (!syntax->is_kafka_tool && strcmp(word, row->alias) == 0)
            verb = find_exact_verb(syntax, row->name);
    return verb;
}

const struct cli_flag *syntax_find_flag(const struct cli_syntax *syntax, struct str word)
{
    const struct cli_flag *flag = cli_flag_find(syntax->flags, syntax->flag_count, '\0', word);

    for (const struct cli_alias *row = cli_flag_aliases; flag == NULL && row->name != NULL; row++)
        if (!syntax->is_kafka_tool && str_equal_text(word, row->alias))
            flag = cli_flag_find(syntax->flags, syntax->flag_count, '\0', str_of(row->name));
    return flag;
}

bool syntax_accepts_common(const struct cli_syntax *syntax, char letter)
{
    if ((letter == 'P' || letter == 'v') && !syntax_accepts_common(syntax, 'F'))
        return false;
    return syntax->without == NULL || strchr(syntax->without, letter) == NULL;
}
