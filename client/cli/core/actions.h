/* The table of all actions (actions.def), and the other spellings of verbs and flags.  Any thread. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_ACTIONS_H
#define PENSTOCK_CLIENT_CLI_CORE_ACTIONS_H

#include "client/cli/core/cli.h"

/* What an action does to a cluster, a data directory or a bucket. */
enum action_effect {
    ACTION_NO_CHANGE, /* it refuses --dry-run and --execute */
    ACTION_CHANGES,   /* it acts, unless cli->dry_run is set */
    ACTION_PLANS,     /* it acts only if cli->execute is set */
};

struct cli_action {
    const char *command;
    const char *verb; /* this and the texts are NULL for a command without verbs */
    enum action_effect effect;
    const char *summary;
    const char *example; /* what follows "penstock COMMAND VERB" */
};

/* Returns NULL if the table has no such row. */
const struct cli_action *action_find(const char *command, const char *verb);
/* With a NULL verb, returns whether any action of the command has the effect. */
bool action_has_effect(const char *command, const char *verb, enum action_effect effect);
/* Returns whether -n stands for --dry-run.  It has other meanings in some commands. */
bool action_has_short_dry_run(const char *command);

/* Every command that has `name` also accepts `alias`, unless it has another use for that word. */
struct cli_alias {
    const char *name, *alias;
};
extern const struct cli_alias cli_verb_aliases[], cli_flag_aliases[]; /* each ends with a NULL name */

/* These two accept aliases, and return NULL if the command has no such verb or long flag. */
const struct cli_verb *syntax_find_verb(const struct cli_syntax *syntax, const char *word);
const struct cli_flag *syntax_find_flag(const struct cli_syntax *syntax, struct str word);
/* `letter` names a common flag, as in syntax->without. */
bool syntax_accepts_common(const struct cli_syntax *syntax, char letter);

#endif
