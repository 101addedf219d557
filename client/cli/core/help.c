#include "client/cli/core/help.h"

#include "client/cli/core/actions.h"

#include <string.h>

#define USAGE_INDENT (sizeof "usage: " - 1)

/* Here and below, a NULL verb stands for the whole command. */
static void print_help_flags(const struct cli_syntax *syntax, const char *verb)
{
    bool plans = action_has_effect(syntax->command, verb, ACTION_PLANS);
    struct cli_flag shown[CLI_FLAGS_MAX + 2];
    size_t count = 0;

    for (size_t i = 0; i < syntax->flag_count; i++) {
        if (verb != NULL && !cli_flag_applies(&syntax->flags[i], verb))
            continue;
        shown[count] = syntax->flags[i];
        shown[count++].verbs = verb == NULL ? syntax->flags[i].verbs : NULL;
    }
    if (plans || action_has_effect(syntax->command, verb, ACTION_CHANGES))
        shown[count++] = (struct cli_flag){.letter = action_has_short_dry_run(syntax->command) ? 'n' : '\0',
                                           .name = "dry-run",
                                           .help = "show what would change, and change nothing"};
    if (plans)
        shown[count++] =
            (struct cli_flag){.name = "execute", .help = "carry out the plan, which is otherwise only shown"};
    cli_flags_print(shown, count, stdout);
    fputs("  ", stdout);
    for (const char *letter = "bFXJqv"; *letter != '\0'; letter++)
        if (syntax_accepts_common(syntax, *letter))
            printf("-%c, ", *letter);
    printf("%s-h   see penstock --help\n", syntax_accepts_common(syntax, 'P') ? "--profile, " : "");
}

static void print_help_aliases(const struct cli_syntax *syntax)
{
    unsigned count = 0;

    for (const struct cli_alias *row = cli_verb_aliases; row->name != NULL; row++) {
        const struct cli_verb *verb = syntax_find_verb(syntax, row->alias);

        if (verb != NULL && strcmp(verb->name, row->name) == 0)
            printf("%s %s for %s", count++ == 0 ? "\nAliases:" : ",", row->alias, row->name);
    }
    for (const struct cli_alias *row = cli_flag_aliases; row->name != NULL; row++) {
        const struct cli_flag *flag = syntax_find_flag(syntax, str_of(row->alias));

        if (flag != NULL && strcmp(flag->name, row->name) == 0)
            printf("%s --%s for --%s", count++ == 0 ? "\nAliases:" : ",", row->alias, row->name);
    }
    if (count > 0)
        putchar('\n');
}

static bool begins_with_words(const char *text, const char *words)
{
    return text_starts_with(text, words) && strchr(" \n", text[strlen(words)]) != NULL;
}

static void print_action_synopsis(const char *usage, const struct cli_action *action)
{
    const char *label = "usage: ";
    bool is_shown = false;
    char words[64];

    snprintf(words, sizeof words, "penstock %s %s", action->command, action->verb);
    for (const char *line = usage; strcspn(line, "\n") > USAGE_INDENT; line += strcspn(line, "\n") + 1) {
        const char *text = line + USAGE_INDENT;

        if (text[0] != ' ') /* a deeper line continues the one above */
            is_shown = begins_with_words(text, words);
        if (is_shown) {
            printf("%s%.*s\n", label, (int)strcspn(text, "\n"), text);
            label = "       ";
        }
    }
}

static void print_action_paragraphs(const char *usage, const char *verb)
{
    for (const char *gap = strstr(usage, "\n\n"); gap != NULL;) {
        const char *paragraph = gap + 2;

        gap = strstr(paragraph, "\n\n");
        if (begins_with_words(paragraph, verb))
            printf("%.*s\n", gap != NULL ? (int)(gap + 1 - paragraph) : (int)strlen(paragraph), paragraph);
    }
}

static void print_action_help(const struct cli_syntax *syntax, const struct cli_action *action)
{
    print_action_synopsis(syntax->usage, action);
    printf("\n%s\n\n", action->summary);
    print_action_paragraphs(syntax->usage, action->verb);
    print_help_flags(syntax, action->verb);
    printf("\nExample:\n  penstock %s %s%s%s\n\nSee also penstock %s --help.\n", action->command,
           action->verb, action->example[0] == '\0' ? "" : " ", action->example, action->command);
}

void cli_print_help(const struct cli_syntax *syntax, const char *word)
{
    const struct cli_verb *verb = word == NULL ? NULL : syntax_find_verb(syntax, word);
    const struct cli_action *action = verb == NULL ? NULL : action_find(syntax->command, verb->name);

    if (action != NULL) {
        print_action_help(syntax, action);
        return;
    }
    printf("%s\n", syntax->usage);
    if (syntax->is_kafka_tool) {
        cli_flags_print(syntax->flags, syntax->flag_count, stdout);
        puts("      --command-config FILE and --command-property KEY=VALUE give client settings.\n\n"
             "This is Penstock's version of Kafka's tool.  It has no other options.");
    } else {
        print_help_flags(syntax, NULL);
        print_help_aliases(syntax);
    }
    printf("\nExamples:\n%s", syntax->examples);
}
