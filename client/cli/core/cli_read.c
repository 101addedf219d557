/* Parses a command line into flags, a verb and arguments. */
#include "client/cli/core/cli.h"

#include "client/cli/core/actions.h"
#include "client/cli/core/help.h"
#include "client/cli/core/kafka_advice.h"
#include "client/cli/core/print.h"
#include "client/cli/core/profile.h"
#include "client/core/config.h"
#include "common/str.h"

#include <stdlib.h>
#include <string.h>

#define DEFAULT_BROKER "127.0.0.1:9092"

/* `from` is the flag or environment variable that gave the address. */
static bool set_broker(struct cli *cli, const char *from, const char *address)
{
    struct pst_error error;

    cli_note_address_source(cli, from);
    if (pst_config_set(cli->config, "bootstrap.servers", address, &error) == 0)
        return true;
    cli_error(cli, "%s: %s", from, error.text);
    return false;
}

/* As in Kafka's tools, ":9092" is a port of this machine. */
static bool take_broker(void *arg, const char *addresses)
{
    char *complete = malloc(strlen(addresses) * sizeof "localhost" + 1), *to = complete;
    struct cli *cli = arg;

    if (complete == NULL) {
        cli_error(cli, "out of memory");
        return false;
    }
    for (const char *at = addresses; *at != '\0'; *to++ = *at++)
        if (at[0] == ':' && at[1] != ':' && (at == addresses || at[-1] == ','))
            to = stpcpy(to, "localhost");
    *to = '\0';
    cli->broker_named = set_broker(cli, "-b", complete);
    free(complete);
    return cli->broker_named;
}

static bool take_settings_file(void *cli, const char *path)
{
    return cli_load_settings(cli, path);
}

static bool take_profile(void *cli, const char *name)
{
    return cli_load_profile(cli, name);
}

static bool take_setting(void *cli, const char *pair)
{
    return cli_set_pair(cli, pair);
}

static bool take_topic_word(void *arg, const char *topic)
{
    struct cli *cli = arg;

    cli->argv[cli->argc++] = (char *)(uintptr_t)topic; /* argv has room, because -t came from it */
    return true;
}

static bool take_verbose(void *arg, const char *value)
{
    struct cli *cli = arg;

    (void)value;
    cli->verbosity++;
    return true;
}

static bool take_dry_run(void *arg, const char *value)
{
    struct cli *cli = arg;

    (void)value;
    cli->dry_run = true;
    cli->execute = false;
    return true;
}

static bool take_validate_only(void *arg, const char *value)
{
    struct cli *cli = arg;

    cli->validate_only = true;
    return take_dry_run(cli, value);
}

static const struct cli_flag common_flags[] = {
    {'b', "bootstrap-server", "HOST:PORT", CLI_CALL(take_broker), NULL,
     "the broker (default: from -F or --profile, else $PENSTOCK_BROKER, else the current profile, "
     "else " DEFAULT_BROKER ")"},
    {'F', "config", "FILE", CLI_EACH(take_settings_file), NULL,
     "a properties file or pipe with client settings, in Java's or kcat's format"},
    {'F', "command-config", "FILE", CLI_EACH(take_settings_file), NULL, NULL},
    {0, "profile", "NAME", CLI_CALL(take_profile), NULL,
     "the settings that penstock profiles has saved under this name"},
    {'X', "set", "KEY=VALUE", CLI_EACH(take_setting), NULL,
     "a client setting, by its Kafka name (linger.ms, acks, ...)"},
    {'J', "json", NULL, CLI_SWITCH(struct cli, json), NULL,
     "print one JSON object per line; produce reads such lines"},
    {'q', "quiet", NULL, CLI_SWITCH(struct cli, quiet), NULL,
     "print no hints and no progress, and of a list only the names"},
    {'v', "verbose", NULL, CLI_CALL(take_verbose), NULL,
     "trace connections, refusals and rebalances on standard error; -vv adds every request"},
    {'t', "topic", "TOPIC", CLI_EACH(take_topic_word), NULL,
     "the same as a TOPIC argument, for commands that take topics"},
    {0, "dry-run", NULL, CLI_CALL(take_dry_run), NULL,
     "show what would change in a cluster, a data directory or a bucket, and change nothing"},
    {0, "validate-only", NULL, CLI_CALL(take_validate_only), NULL, "the same as --dry-run"},
    {0, "execute", NULL, CLI_SWITCH(struct cli, execute), NULL,
     "make the change, for the actions that otherwise only show their plan"},
    {'h', "help", NULL, CLI_SWITCH(struct cli, help), NULL, "show the command's help, with examples"},
};
#define COMMON_FLAG_COUNT (sizeof common_flags / sizeof common_flags[0])

/* The letters only select the pass that applies a flag. */
static const struct cli_flag kafka_flags[] = {
    {'b', "bootstrap-server", "HOST:PORT", CLI_CALL(take_broker)},
    {'b', "broker-list", "HOST:PORT", CLI_CALL(take_broker)},
    {'F', "command-config", "FILE", CLI_EACH(take_settings_file)},
    {'b', "b", "HOST:PORT", CLI_CALL(take_broker)},
    {'b', "bootstrap_broker_list", "HOST:PORT", CLI_CALL(take_broker)},
    {'F', "c", "FILE", CLI_EACH(take_settings_file)},
    {'F', "config", "FILE", CLI_EACH(take_settings_file)},
    {'F', "producer.config", "FILE", CLI_EACH(take_settings_file)},
    {'F', "consumer.config", "FILE", CLI_EACH(take_settings_file)},
    {'X', "command-property", "KEY=VALUE", CLI_EACH(take_setting)},
    {'X', "producer-property", "KEY=VALUE", CLI_EACH(take_setting)},
    {'X', "consumer-property", "KEY=VALUE", CLI_EACH(take_setting)},
    {'h', "help", NULL, CLI_SWITCH(struct cli, help)},
};
#define KAFKA_FLAG_COUNT (sizeof kafka_flags / sizeof kafka_flags[0])

void cli_print_common_flags(FILE *out)
{
    cli_flags_print(common_flags, COMMON_FLAG_COUNT, out);
}

/* Lists of common flags write P for --profile, which has no letter because acls uses -P.  They write n for
 * --dry-run and its relatives. */
static char letter_of(const struct cli_flag *flag)
{
    if (flag->letter != '\0')
        return flag->letter;
    return flag->target.call == take_profile ? 'P' : 'n';
}

/* Returns CLI_OK, CLI_USAGE or CLI_HELP. */
static int take_common(struct cli *cli, const struct cli_flag *flag, const char *value)
{
    if (!syntax_accepts_common(cli->syntax, letter_of(flag)))
        return flag->letter == '\0' ? cli_usage(cli, "--%s does not apply to this command", flag->name)
                                    : cli_usage(cli, "-%c does not apply to this command", flag->letter);
    if (!cli_flag_apply(cli, flag, value, cli))
        return CLI_USAGE;
    return cli->help ? CLI_HELP : CLI_OK;
}

/* How many words stood before the command.  They are common flags even if the command has its own --config or
 * --set. */
static int leading_word_count;

/* Returns how many words the flags in `word` occupy with their value, or 0 if they cannot precede the
 * command. */
static int count_leading_words(const char *word)
{
    bool is_long = word[1] == '-';

    for (const char *at = word + 1; *at != '\0'; at++) {
        size_t length = is_long ? strcspn(at + 1, "=") : 0;
        const struct cli_flag *flag = cli_flag_find(common_flags, COMMON_FLAG_COUNT, is_long ? '\0' : *at,
                                                    str_of_bytes(at + 1, length));
        bool ends = at[1 + length] == '\0';

        if (flag == NULL || flag->letter == 't' || flag->letter == 'h')
            return 0;
        if (flag->value != NULL)
            return ends ? 2 : 1;
        if (is_long || ends)
            return 1;
    }
    return 0;
}

int cli_move_command_first(int argc, char **argv)
{
    int at = 1;
    char *command;

    while (at < argc && argv[at][0] == '-' && count_leading_words(argv[at]) > 0)
        at += count_leading_words(argv[at]);
    if (at >= argc)
        return 0;
    command = argv[at];
    leading_word_count = at - 1;
    memmove(argv + 2, argv + 1, (size_t)leading_word_count * sizeof *argv);
    argv[1] = command;
    return leading_word_count;
}

/* The state of one pass over the command line. */
struct flag_parser {
    struct cli *cli;
    void *arg;
    int argc;
    char **argv;
    int at;             /* index of the current argument */
    const char *round;  /* letters of the common flags that this pass applies */
    bool skips_profile; /* a flag names the cluster, or asks for help */
    struct {
        const struct cli_target *target;
        const char *value;
    } taken[CLI_FLAGS_MAX + COMMON_FLAG_COUNT + KAFKA_FLAG_COUNT]; /* of the flags that hold one value */
    size_t taken_count;
};

/* The command line is parsed in several passes, so that -v is known before files are read, and so that flags
 * override files, and files a profile, wherever they appear. The last pass also takes the arguments and the
 * command's own flags. */
static const char *const rounds[] = {"qv", "P", "F", "bXJthn"};
#define LAST_ROUND (rounds[3])

static bool sets_bootstrap_servers(const char *pair)
{
    char key[64];

    snprintf(key, sizeof key, "%.*s", (int)strcspn(pair, "="), pair);
    return str_equal_text(STR_LITERAL("bootstrap.servers"), config_canonical_key(key));
}

/* Returns the flag's usual spelling if it chooses the cluster, and otherwise NULL. */
static const char *cluster_flag_name(const struct cli_flag *flag, const char *value)
{
    switch (letter_of(flag)) {
    case 'b':
        return "-b";
    case 'F':
        return "-F";
    case 'P':
        return "--profile";
    case 'X':
        return sets_bootstrap_servers(value) ? "-X" : NULL;
    default:
        return NULL;
    }
}

/* Returns false after printing an error. */
static bool note_cluster_flag(struct cli *cli, const struct cli_flag *flag, const char *value)
{
    const char *name = cluster_flag_name(flag, value);
    const char **words;

    if (name == NULL)
        return true;
    words = realloc(cli->cluster_words, (cli->cluster_word_count + 2) * sizeof *words);
    if (words == NULL) {
        cli_error(cli, "out of memory");
        return false;
    }
    cli->cluster_words = words;
    words[cli->cluster_word_count++] = name;
    words[cli->cluster_word_count++] = value;
    return true;
}

void cli_print_cluster_flags(const struct cli *cli, FILE *out)
{
    const char *variable = cli->cluster_word_count == 0 ? profile_overriding_variable() : NULL;
    const char *value = variable == NULL ? NULL : getenv(variable);

    /* The variable may have been set for this one command, so the next would reach another cluster. */
    if (value != NULL) {
        fputs(strcmp(variable, "PENSTOCK_BROKER") == 0 ? " -b " : " --profile ", out);
        cli_print_shell_word(value, out);
    }
    for (size_t i = 0; i < cli->cluster_word_count; i++) {
        fputc(' ', out);
        cli_print_shell_word(cli->cluster_words[i], out);
    }
}

/* Two rows with the same target are two names of one flag. */
static bool is_same_target(const struct cli_target *a, const struct cli_target *b)
{
    return a->type == b->type && a->offset == b->offset && a->call == b->call &&
           str_equal(str_of(a->key), str_of(b->key));
}

/* Returns CLI_OK or CLI_USAGE. */
static int check_repeated_flag(struct flag_parser *parser, const struct cli_flag *flag, const char *value)
{
    if (flag->target.is_repeatable)
        return CLI_OK;
    for (size_t i = 0; i < parser->taken_count; i++) {
        if (!is_same_target(parser->taken[i].target, &flag->target))
            continue;
        if (strcmp(parser->taken[i].value, value) == 0)
            return CLI_OK;
        return cli_usage(parser->cli, "--%s is given more than once, with different values; give one --%s %s",
                         flag->name, flag->name, flag->value);
    }
    parser->taken[parser->taken_count].target = &flag->target;
    parser->taken[parser->taken_count++].value = value;
    return CLI_OK;
}

/* Apache Kafka's tools have flags for what our commands call verbs, and other names for many flags. */
static int refuse_unknown_flag(const struct flag_parser *parser, struct str name)
{
    const struct cli_syntax *syntax = parser->cli->syntax;
    const char *advice = kafka_advice_find(syntax->command, syntax_accepts_common(syntax, 'b'), name);

    if (advice != NULL)
        return cli_usage(parser->cli, "unknown option '--%.*s'; %s", STR_FORMAT(name), advice);
    for (const struct cli_verb *verb = syntax->verbs; verb != NULL && verb->name != NULL; verb++)
        if (str_equal_text(name, verb->name))
            return cli_usage(parser->cli, "unknown option '--%s'; use penstock %s %s%s%s", verb->name,
                             syntax->command, verb->name, verb->words[0] == '\0' ? "" : " ", verb->words);
    return cli_usage(parser->cli, "unknown option '%s'", parser->argv[parser->at]);
}

static const struct cli_flag *find_own_flag(const struct flag_parser *parser, char letter, struct str name)
{
    const struct cli_syntax *syntax = parser->cli->syntax;

    if (parser->at <= leading_word_count)
        return NULL;
    return letter == '\0' ? syntax_find_flag(syntax, name)
                          : cli_flag_find(syntax->flags, syntax->flag_count, letter, name);
}

static const struct cli_flag *find_common_flag(const struct cli_syntax *syntax, char letter, struct str name)
{
    if (syntax->is_kafka_tool)
        return cli_flag_find(kafka_flags, KAFKA_FLAG_COUNT, letter, name);
    if (letter == 'n' && action_has_short_dry_run(syntax->command))
        return find_common_flag(syntax, '\0', STR_LITERAL("dry-run"));
    return cli_flag_find(common_flags, COMMON_FLAG_COUNT, letter, name);
}

/* The shell turns -D'' into -D, which takes the next word as its value.  If that word is --exec or --dry-run,
 * the command would finish records that nothing has handled.  Other flags may be meant as text.  Returns
 * CLI_OK or CLI_USAGE. */
static int check_swallowed_flag(const struct flag_parser *parser, const struct cli_flag *option,
                                const char *word)
{
    const struct cli_flag *swallowed;
    struct str name;
    char letter;

    if (parser->round != LAST_ROUND || option->letter == '\0' || word[0] != '-' || word[1] == '\0' ||
        !str_list_has(STR_LITERAL("delimiter,key-delimiter,format"), str_of(option->name)))
        return CLI_OK;
    letter = word[1] == '-' ? '\0' : word[1];
    name = str_of_bytes(word + 2, strcspn(word + 2, "="));
    swallowed = find_own_flag(parser, letter, name);
    if (swallowed == NULL)
        swallowed = find_common_flag(parser->cli->syntax, letter, name);
    if (swallowed == NULL || (letter != '\0' && word[2] != '\0'))
        return CLI_OK;
    if (str_list_has(STR_LITERAL("exec,dry-run,validate-only"), name))
        return cli_usage(parser->cli,
                         "-%c would take %s as its value; for an empty value, write -%c '' with a space",
                         option->letter, word, option->letter);
    cli_error(parser->cli,
              "warning: -%c takes %s as its value; for an empty value, write -%c '' with a space",
              option->letter, word, option->letter);
    return CLI_OK;
}

/* Parses one flag. `rest` is the remainder of its argument, or NULL or "" if there is none. Sets *ret_used
 * if the flag takes a value. Returns the same codes as take_common. */
static int read_option(struct flag_parser *parser, char letter, struct str name, const char *rest,
                       bool *ret_used)
{
    const struct cli_syntax *syntax = parser->cli->syntax;
    const struct cli_flag *option = find_own_flag(parser, letter, name);
    bool is_common = option == NULL;
    const char *value = rest;

    if (is_common)
        option = find_common_flag(syntax, letter, name);
    if (option == NULL && syntax->is_kafka_tool)
        return cli_usage(parser->cli, "Penstock's version of this tool does not support --%.*s%s",
                         STR_FORMAT(name),
                         str_equal_text(name, "zookeeper") ? "; use --bootstrap-server" : "");
    if (option == NULL || (letter == '\0' && option->value == NULL && rest != NULL))
        return refuse_unknown_flag(parser, name);
    *ret_used = option->value != NULL;
    if (*ret_used && value == NULL && syntax->is_kafka_tool && option->value[0] == '[' &&
        (parser->at + 1 == parser->argc || parser->argv[parser->at + 1][0] == '-'))
        value = ""; /* an optional value, as in --state [STATES] */
    if (*ret_used && (value == NULL || (letter != '\0' && value[0] == '\0'))) {
        if (parser->at + 1 == parser->argc)
            return cli_usage(parser->cli, "option '%s' needs a value", parser->argv[parser->at]);
        value = parser->argv[++parser->at];
        if (check_swallowed_flag(parser, option, value) != CLI_OK)
            return CLI_USAGE;
    }
    if (is_common && (option->letter == 'h' || cluster_flag_name(option, value) != NULL))
        parser->skips_profile = true;
    if (is_common ? strchr(parser->round, letter_of(option)) == NULL : parser->round != LAST_ROUND)
        return CLI_OK;
    if (*ret_used && check_repeated_flag(parser, option, value) != CLI_OK)
        return CLI_USAGE;
    if (is_common)
        return note_cluster_flag(parser->cli, option, value) ? take_common(parser->cli, option, value)
                                                             : CLI_USAGE;
    parser->cli->given |= UINT64_C(1) << (option - syntax->flags);
    return cli_flag_apply(parser->cli, option, *ret_used ? value : NULL, parser->arg) ? CLI_OK : CLI_USAGE;
}

/* Parses "--name", "--name=value", "-n", "-nVALUE" or "-abc".  Kafka's tools read "-name" as "--name". */
static int read_argument(struct flag_parser *parser, const char *word)
{
    int result = CLI_OK;
    bool used = false;

    if (word[1] == '-' || parser->cli->syntax->is_kafka_tool) {
        const char *name = word + (word[1] == '-' ? 2 : 1);
        size_t length = strcspn(name, "=");

        return read_option(parser, '\0', str_of_bytes(name, length),
                           name[length] == '=' ? name + length + 1 : NULL, &used);
    }
    for (const char *at = word + 1; *at != '\0' && !used && result == CLI_OK; at++)
        result = read_option(parser, *at, str_of(""), at + 1, &used);
    return result;
}

static int read_words(struct flag_parser *parser, const char *round)
{
    struct cli *cli = parser->cli;
    bool literal = false;
    int result = CLI_OK;

    parser->round = round;
    for (parser->at = 1; parser->at < parser->argc && result == CLI_OK; parser->at++) {
        char *word = parser->argv[parser->at];

        if (strcmp(word, "--") == 0 && !literal)
            literal = true;
        else if (!literal && word[0] == '-' && word[1] != '\0')
            result = read_argument(parser, word);
        else if (round == LAST_ROUND)
            cli->argv[cli->argc++] = word;
    }
    return result;
}

/* The default profile does not apply when the user names a cluster, so its credentials never go to another
 * one. */
static int load_default_profile(const struct flag_parser *parser)
{
    char current[PROFILE_NAME_BYTES];
    const char *name;

    if (parser->skips_profile || !syntax_accepts_common(parser->cli->syntax, 'P'))
        return CLI_OK;
    name = profile_in_effect(current);
    return name == NULL || cli_load_profile(parser->cli, name) ? CLI_OK : CLI_USAGE;
}

/* `verb` is NULL for a command without verbs. */
static int check_preview_flags(struct cli *cli, const char *verb)
{
    const struct cli_action *action = action_find(cli->command, verb);

    if (cli->syntax->is_kafka_tool || (!cli->dry_run && !cli->execute))
        return CLI_OK;
    if (action == NULL || action->effect == ACTION_NO_CHANGE)
        return cli_usage(cli, "--%s does not apply to %s, which changes no cluster, data directory or bucket",
                         cli->dry_run ? "dry-run" : "execute", verb != NULL ? verb : cli->command);
    /* Scripts may rely on the later flag winning in reset-offsets, which has always taken both. */
    if (cli->dry_run && cli->execute && !cli->validate_only &&
        str_equal_text(str_of(verb), "reset-offsets") && leading_word_count == 0) {
        cli_error(cli, "warning: --execute overrides the --dry-run before it; give only one of them");
        cli->dry_run = false;
    }
    cli->execute = cli->execute && !cli->dry_run;
    return CLI_OK;
}

/* With read_committed, an open transaction would hide the end of a partition from the commands that list or
 * reset offsets. Kafka's tools have this default too. A command that delivers records sets its own level. */
static struct pst_config *new_command_config(void)
{
    struct pst_config *config = pst_config_new();

    if (config != NULL && pst_config_set(config, "isolation.level", "read_uncommitted", NULL) != 0) {
        pst_config_free(config);
        return NULL;
    }
    return config;
}

int cli_read(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg)
{
    const char *broker = getenv("PENSTOCK_BROKER");
    struct flag_parser parser = {.cli = cli, .arg = arg, .argc = argc, .argv = argv};
    int result = CLI_OK;

    *cli = (struct cli){.command = syntax->command,
                        .syntax = syntax,
                        .config = cli->config != NULL ? cli->config : new_command_config(),
                        .argv = argv};
    if (cli->config == NULL)
        return CLI_FAILED;
    if (syntax_accepts_common(syntax, 'b') &&
        !set_broker(cli, broker != NULL ? "PENSTOCK_BROKER" : "the default",
                    broker != NULL ? broker : DEFAULT_BROKER))
        return CLI_USAGE;
    for (size_t i = 0; i < sizeof rounds / sizeof rounds[0] && result == CLI_OK; i++) {
        result = read_words(&parser, rounds[i]);
        if (i == 0 && result == CLI_OK)
            result = load_default_profile(&parser);
    }
    if (result == CLI_HELP)
        cli_print_help(syntax, cli->argc > 0 ? cli->argv[0] : NULL);
    return result == CLI_OK && syntax->verbs == NULL ? check_preview_flags(cli, NULL) : result;
}

/* ---- verbs ---- */

/* Verbs that other tools use, each with its equivalent here. */
static const char *const synonyms[][2] = {
    {"ls", "list"},       {"info", "describe"},    {"get", "describe"},
    {"new", "create"},    {"rm", "delete"},        {"unset", "delete"},
    {"alter", "set"},     {"alter", "partitions"}, {"reset", "reset-offsets"},
    {"create", "allow"},  {"passwd", "create"},    {"show", "list"},
    {"describe", "list"}, {"grant", "allow"},      {"revoke", "delete"},
    {"test", "check"},    {"status", "ping"},      {"versions", "api-versions"},
    {"add", "allow"},
};

/* Counts the letters that only one of the two words has. A typo causes at most two. */
static unsigned strange_letters(const char *a, const char *b)
{
    int counts[256] = {0};
    unsigned strange = 0;

    while (*a != '\0')
        counts[(unsigned char)*a++]++;
    while (*b != '\0')
        counts[(unsigned char)*b++]--;
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++)
        strange += (unsigned)abs(counts[i]);
    return strange;
}

const char *cli_guess(const char *word, const char *const *names, size_t count)
{
    const char *found = NULL;
    unsigned least = 3;

    for (size_t i = 0; i < count; i++) {
        unsigned strange = strange_letters(word, names[i]);

        for (size_t k = 0; k < sizeof synonyms / sizeof synonyms[0]; k++)
            if (strcmp(word, synonyms[k][0]) == 0 && strcmp(names[i], synonyms[k][1]) == 0)
                strange = 0;
        if (strlen(word) > 2 && strncmp(word, names[i], strlen(word)) == 0)
            strange = 1;
        if (strange < least) {
            least = strange;
            found = names[i];
        }
    }
    return found;
}

static int unknown_verb(const struct cli *cli)
{
    const char *names[32];
    const char *guess;
    char list[512] = "";
    size_t count = 0;

    for (const struct cli_verb *verb = cli->syntax->verbs;
         verb->name != NULL && count < sizeof names / sizeof names[0]; verb++) {
        size_t length = strlen(list);

        snprintf(list + length, sizeof list - length, "%s%s",
                 count == 0             ? ""
                 : verb[1].name == NULL ? " or "
                                        : ", ",
                 verb->name);
        names[count++] = verb->name;
    }
    if (cli->argc == 0)
        return cli_usage(cli, "expected %s", list);
    guess = cli_guess(cli->argv[0], names, count);
    if (guess != NULL)
        return cli_usage(cli, "unknown verb '%s', did you mean %s?", cli->argv[0], guess);
    return cli_usage(cli, "unknown verb '%s', expected %s", cli->argv[0], list);
}

/* "TOPIC COUNT" requires exactly two arguments, "[ID]" at most one, "TOPIC..." one or more, and "[GROUP]..."
 * any number. */
static bool word_count_fits(const char *words, int count)
{
    int least = 0, most = 0;

    for (const char *at = words; *at != '\0'; at += strspn(at, " ")) {
        least += *at != '[';
        most++;
        at += strcspn(at, " ");
    }
    return count >= least && (count <= most || strstr(words, "...") != NULL);
}

int cli_run_verb(struct cli *cli, void *arg)
{
    const struct cli_syntax *syntax = cli->syntax;
    const struct cli_verb *verb = cli->argc == 0 ? NULL : syntax_find_verb(syntax, cli->argv[0]);

    if (verb == NULL)
        return unknown_verb(cli);
    for (size_t i = 0; i < syntax->flag_count; i++)
        if ((cli->given >> i & 1) != 0 && !cli_flag_applies(&syntax->flags[i], verb->name))
            return cli_usage(cli, "--%s does not apply to %s, only to %s", syntax->flags[i].name, verb->name,
                             syntax->flags[i].verbs);
    if (!word_count_fits(verb->words, cli->argc - 1))
        return cli_usage(cli, "expected: %s%s%s", verb->name,
                         verb->words[0] == '\0' ? " without arguments" : " ", verb->words);
    return check_preview_flags(cli, verb->name) == CLI_OK ? verb->run(arg) : CLI_USAGE;
}

int cli_run_command(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg)
{
    int code = cli_read(cli, syntax, argc, argv, arg);

    if (code == CLI_OK)
        code = cli_run_verb(cli, arg);
    cli_end(cli);
    return code;
}
