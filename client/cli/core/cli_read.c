/* Parses a command line into flags, a verb and arguments. */
#include "client/cli/core/cli.h"

#include "client/cli/core/kafka_advice.h"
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

static const struct cli_flag common_flags[] = {
    {'b', "bootstrap-server", "HOST:PORT", CLI_CALL(take_broker), NULL,
     "the broker (default: from -F or --profile, else $PENSTOCK_BROKER, else the current profile, "
     "else " DEFAULT_BROKER ")"},
    {'F', "config", "FILE", CLI_CALL(take_settings_file), NULL,
     "a properties file with client settings, in Java's or kcat's format"},
    {'F', "command-config", "FILE", CLI_CALL(take_settings_file), NULL, NULL},
    {0, "profile", "NAME", CLI_CALL(take_profile), NULL,
     "the settings that penstock profiles has saved under this name"},
    {'X', "set", "KEY=VALUE", CLI_CALL(take_setting), NULL,
     "a client setting, by its Kafka name (linger.ms, acks, ...)"},
    {'J', "json", NULL, CLI_SWITCH(struct cli, json), NULL,
     "print one JSON object per line; produce reads such lines"},
    {'q', "quiet", NULL, CLI_SWITCH(struct cli, quiet), NULL, "print no hints and no progress"},
    {'v', "verbose", NULL, CLI_CALL(take_verbose), NULL,
     "trace connections, refusals and rebalances on standard error; -vv adds every request"},
    {'t', "topic", "TOPIC", CLI_CALL(take_topic_word), NULL,
     "the same as a TOPIC argument, for commands that take topics"},
    {'h', "help", NULL, CLI_SWITCH(struct cli, help), NULL, "show the command's help, with examples"},
};
#define COMMON_FLAG_COUNT (sizeof common_flags / sizeof common_flags[0])

/* The letters only select the pass that applies a flag. */
static const struct cli_flag kafka_flags[] = {
    {'b', "bootstrap-server", "HOST:PORT", CLI_CALL(take_broker)},
    {'b', "broker-list", "HOST:PORT", CLI_CALL(take_broker)},
    {'F', "command-config", "FILE", CLI_CALL(take_settings_file)},
    {'b', "b", "HOST:PORT", CLI_CALL(take_broker)},
    {'b', "bootstrap_broker_list", "HOST:PORT", CLI_CALL(take_broker)},
    {'F', "c", "FILE", CLI_CALL(take_settings_file)},
    {'F', "config", "FILE", CLI_CALL(take_settings_file)},
    {'F', "producer.config", "FILE", CLI_CALL(take_settings_file)},
    {'F', "consumer.config", "FILE", CLI_CALL(take_settings_file)},
    {'X', "command-property", "KEY=VALUE", CLI_CALL(take_setting)},
    {'X', "producer-property", "KEY=VALUE", CLI_CALL(take_setting)},
    {'X', "consumer-property", "KEY=VALUE", CLI_CALL(take_setting)},
    {'h', "help", NULL, CLI_SWITCH(struct cli, help)},
};
#define KAFKA_FLAG_COUNT (sizeof kafka_flags / sizeof kafka_flags[0])

void cli_print_common_flags(FILE *out)
{
    cli_flags_print(common_flags, COMMON_FLAG_COUNT, out);
}

/* Lists of common flags write P for --profile, which has no letter because acls uses -P. */
static char letter_of(const struct cli_flag *flag)
{
    return flag->letter != '\0' ? flag->letter : 'P';
}

static bool accepts_common(const struct cli_syntax *syntax, char letter)
{
    if ((letter == 'P' || letter == 'v') && !accepts_common(syntax, 'F'))
        return false;
    return syntax->without == NULL || strchr(syntax->without, letter) == NULL;
}

static void print_command_help(const struct cli_syntax *syntax)
{
    printf("%s\n", syntax->usage);
    cli_flags_print(syntax->flags, syntax->flag_count, stdout);
    if (syntax->is_kafka_tool) {
        printf("      --command-config FILE and --command-property KEY=VALUE give client settings.\n\n"
               "This is Penstock's version of Kafka's tool.  It has no other options.\n\nExamples:\n%s",
               syntax->examples);
        return;
    }
    fputs("  ", stdout);
    for (const char *letter = "bFXJqv"; *letter != '\0'; letter++)
        if (accepts_common(syntax, *letter))
            printf("-%c, ", *letter);
    printf("%s-h   see penstock --help\n\nExamples:\n%s", accepts_common(syntax, 'P') ? "--profile, " : "",
           syntax->examples);
}

/* Finds a flag by its letter, or by its long name if the letter is 0. */
static const struct cli_flag *find_flag(const struct cli_flag *options, size_t count, char letter,
                                        struct str name)
{
    for (size_t i = 0; i < count; i++) {
        if (letter != '\0' ? options[i].letter == letter
                           : options[i].name != NULL && str_equal(str_of(options[i].name), name))
            return &options[i];
    }
    return NULL;
}

/* Returns CLI_OK, CLI_USAGE or CLI_HELP. */
static int take_common(struct cli *cli, const struct cli_flag *flag, const char *value)
{
    if (!accepts_common(cli->syntax, letter_of(flag)))
        return flag->letter == '\0' ? cli_usage(cli, "--%s does not apply to this command", flag->name)
                                    : cli_usage(cli, "-%c does not apply to this command", flag->letter);
    if (!cli_flag_apply(cli, flag, value, cli))
        return CLI_USAGE;
    return cli->help ? CLI_HELP : CLI_OK;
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
};

/* The command line is parsed in several passes, so that -v is known before files are read, and so that flags
 * override files, and files a profile, wherever they appear. The last pass also takes the arguments and the
 * command's own flags. */
static const char *const rounds[] = {"qv", "P", "F", "bXJth"};
#define LAST_ROUND (rounds[3])

static bool sets_bootstrap_servers(const char *pair)
{
    char key[64];

    snprintf(key, sizeof key, "%.*s", (int)strcspn(pair, "="), pair);
    return str_equal_text(STR_LITERAL("bootstrap.servers"), config_canonical_key(key));
}

static void note_given_flag(struct cli *cli, const struct cli_flag *flag)
{
    uint64_t bit = UINT64_C(1) << (flag - cli->syntax->flags);

    if ((cli->given & bit) != 0 && flag->value != NULL && cli->syntax->repeatable != NULL &&
        !str_list_has(str_of(cli->syntax->repeatable), str_of(flag->name)))
        cli_error(cli, "--%s is given more than once; only the last counts", flag->name);
    cli->given |= bit;
}

/* Apache Kafka's tools have flags for what our commands call verbs, and other names for many flags. */
static int refuse_unknown_flag(const struct flag_parser *parser, struct str name)
{
    const struct cli_syntax *syntax = parser->cli->syntax;
    const char *advice = kafka_advice_find(syntax->command, accepts_common(syntax, 'b'), name);

    if (advice != NULL)
        return cli_usage(parser->cli, "unknown option '--%.*s'; %s", STR_FORMAT(name), advice);
    for (const struct cli_verb *verb = syntax->verbs; verb != NULL && verb->name != NULL; verb++)
        if (str_equal_text(name, verb->name))
            return cli_usage(parser->cli, "unknown option '--%s'; use penstock %s %s%s%s", verb->name,
                             syntax->command, verb->name, verb->words[0] == '\0' ? "" : " ", verb->words);
    return cli_usage(parser->cli, "unknown option '%s'", parser->argv[parser->at]);
}

/* Parses one flag. `rest` is the remainder of its argument, or NULL or "" if there is none. Sets *ret_used
 * if the flag takes a value. Returns the same codes as take_common. */
static int read_option(struct flag_parser *parser, char letter, struct str name, const char *rest,
                       bool *ret_used)
{
    const struct cli_syntax *syntax = parser->cli->syntax;
    const struct cli_flag *option = find_flag(syntax->flags, syntax->flag_count, letter, name);
    bool is_common = option == NULL;
    const char *value = rest;

    if (is_common)
        option = syntax->is_kafka_tool ? find_flag(kafka_flags, KAFKA_FLAG_COUNT, letter, name)
                                       : find_flag(common_flags, COMMON_FLAG_COUNT, letter, name);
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
    }
    if (is_common && (strchr("bFPh", letter_of(option)) != NULL ||
                      (option->letter == 'X' && sets_bootstrap_servers(value))))
        parser->skips_profile = true;
    if (is_common ? strchr(parser->round, letter_of(option)) == NULL : parser->round != LAST_ROUND)
        return CLI_OK;
    if (is_common)
        return take_common(parser->cli, option, value);
    note_given_flag(parser->cli, option);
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

    if (parser->skips_profile || !accepts_common(parser->cli->syntax, 'P'))
        return CLI_OK;
    name = profile_in_effect(current);
    return name == NULL || cli_load_profile(parser->cli, name) ? CLI_OK : CLI_USAGE;
}

int cli_read(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg)
{
    const char *broker = getenv("PENSTOCK_BROKER");
    struct flag_parser parser = {.cli = cli, .arg = arg, .argc = argc, .argv = argv};
    int result = CLI_OK;

    *cli = (struct cli){.command = syntax->command,
                        .syntax = syntax,
                        .config = cli->config != NULL ? cli->config : pst_config_new(),
                        .argv = argv};
    if (cli->config == NULL)
        return CLI_FAILED;
    if (accepts_common(syntax, 'b') && !set_broker(cli, broker != NULL ? "PENSTOCK_BROKER" : "the default",
                                                   broker != NULL ? broker : DEFAULT_BROKER))
        return CLI_USAGE;
    for (size_t i = 0; i < sizeof rounds / sizeof rounds[0] && result == CLI_OK; i++) {
        result = read_words(&parser, rounds[i]);
        if (i == 0 && result == CLI_OK)
            result = load_default_profile(&parser);
    }
    if (result == CLI_HELP)
        print_command_help(syntax);
    return result;
}

/* ---- verbs ---- */

/* Verbs that other tools use, each with its equivalent here. */
static const char *const synonyms[][2] = {
    {"ls", "list"},          {"show", "describe"},
    {"info", "describe"},    {"get", "describe"},
    {"new", "create"},       {"add", "create"},
    {"rm", "delete"},        {"remove", "delete"},
    {"unset", "delete"},     {"alter", "set"},
    {"alter", "partitions"}, {"reset", "reset-offsets"},
    {"create", "add"},       {"new", "add"},
    {"passwd", "add"},       {"show", "list"},
    {"describe", "list"},    {"grant", "allow"},
    {"revoke", "delete"},    {"test", "check"},
    {"status", "ping"},      {"versions", "api-versions"},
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
    const char *names[CLI_VERBS_MAX];
    const char *guess;
    char list[256] = "";
    size_t count = 0;

    for (const struct cli_verb *verb = cli->syntax->verbs; verb->name != NULL; verb++) {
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

static bool has_verb(const char *verbs, const char *name)
{
    return verbs == NULL || str_list_has(str_of(verbs), str_of(name));
}

int cli_run_verb(struct cli *cli, void *arg)
{
    const struct cli_syntax *syntax = cli->syntax;
    const struct cli_verb *verb = syntax->verbs;

    while (verb->name != NULL && (cli->argc == 0 || strcmp(cli->argv[0], verb->name) != 0))
        verb++;
    if (verb->name == NULL)
        return unknown_verb(cli);
    for (size_t i = 0; i < syntax->flag_count; i++)
        if ((cli->given >> i & 1) != 0 && !has_verb(syntax->flags[i].verbs, verb->name))
            return cli_usage(cli, "--%s does not apply to %s, only to %s", syntax->flags[i].name, verb->name,
                             syntax->flags[i].verbs);
    if (!word_count_fits(verb->words, cli->argc - 1))
        return cli_usage(cli, "expected: %s%s%s", verb->name,
                         verb->words[0] == '\0' ? " without arguments" : " ", verb->words);
    return verb->run(arg);
}
