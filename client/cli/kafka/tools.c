#include "client/cli/kafka/tools.h"

#include "client/cli/core/print.h"
#include "client/cli/kafka/kafka_opts.h"
#include "common/array.h"

#include <ctype.h>
#include <stdlib.h>

int tool_read_with_words(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg)
{
    int code = cli_read(cli, syntax, argc, argv, arg);

    if (code != CLI_OK)
        return code;
    if (!cli->broker_named)
        return cli_usage(cli, "give --bootstrap-server HOST:PORT");
    if (!kafka_opts_apply(cli))
        return CLI_USAGE;
    /* Start scripts rely on the tools to wait a minute for the broker. */
    return cli_has_setting(cli, "max.block.ms") || cli_set_pair(cli, "max.block.ms=60000") ? CLI_OK
                                                                                           : CLI_FAILED;
}

int tool_read(struct cli *cli, const struct cli_syntax *syntax, int argc, char **argv, void *arg)
{
    int code = tool_read_with_words(cli, syntax, argc, argv, arg);

    return code == CLI_OK && cli->argc > 0 ? cli_usage(cli, "unexpected argument '%s'", cli->argv[0]) : code;
}

int tool_run_action(struct cli *cli, void *arg)
{
    const struct cli_verb *verbs = cli->syntax->verbs;
    char names[128] = "";

    for (size_t i = 0; verbs[i].name != NULL; i++) {
        size_t length = strlen(names);

        snprintf(names + length, sizeof names - length, "%s--%s", i == 0 ? "" : ", ", verbs[i].name);
        if ((cli->given >> i & 1) != 0) /* argv has room, because the flag came from it */
            cli->argv[cli->argc++] = (char *)(uintptr_t)verbs[i].name;
    }
    return cli->argc == 1 ? cli_run_verb(cli, arg) : cli_usage(cli, "give exactly one of %s", names);
}

bool tool_add_word(const struct cli *cli, struct tool_words *words, const char *word)
{
    if (!ARRAY_RESERVE(words->at, words->capacity, words->count + 1)) {
        cli_error(cli, "out of memory");
        return false;
    }
    words->at[words->count++] = word;
    return true;
}

const struct pst_cluster *tool_describe_cluster(struct cli *cli)
{
    const struct pst_cluster *cluster;
    struct pst_error error;

    if (!cli_connect(cli))
        return NULL;
    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, &error) == 0)
        return cluster;
    cli_report_error(cli, "describe", &error);
    return NULL;
}

bool tool_compile_topics(const struct cli *cli, const char *topic, struct regex **ret)
{
    char reason[REGEX_ERROR_BYTES] = "out of memory", *pattern;
    size_t length = 0;
    bool is_valid;

    *ret = NULL;
    if (topic == NULL)
        return true;
    pattern = calloc(strlen(topic) + 1, 1);
    for (const char *at = topic; pattern != NULL && *at != '\0'; at++)
        if (strchr(" '\"", *at) == NULL)
            pattern[length++] = *at == ',' ? '|' : *at;
    is_valid = pattern != NULL && regex_new(str_of(pattern), ret, reason) == PST_OK;
    if (!is_valid)
        cli_error(cli, "--topic %s is an invalid regular expression: %s", topic, reason);
    free(pattern);
    return is_valid;
}

int tool_widen(int width, const char *cell)
{
    return (int)strlen(cell) > width ? (int)strlen(cell) : width;
}

bool tool_set_default(const struct cli *cli, const char *key, const char *value)
{
    return cli_has_setting(cli, key) || cli_set(cli, key, value);
}

/* Kafka's tools trim as Java does, so that a CR from a script's line end does no harm. */
static bool is_java_true(struct str word)
{
    while (word.length > 0 && (unsigned char)word.at[0] <= ' ')
        word = str_of_bytes(word.at + 1, word.length - 1);
    while (word.length > 0 && (unsigned char)word.at[word.length - 1] <= ' ')
        word.length--;
    return str_is_word(word, "true");
}

bool tool_set_property(const struct cli *cli, const struct cli_flag *rows, size_t count, const char *pair,
                       void *arg)
{
    struct str key = str_of_bytes(pair, strcspn(pair, "="));
    const char *value = pair[key.length] == '=' ? pair + key.length + 1 : "";

    for (size_t i = 0; i < count; i++) {
        if (!str_equal_text(key, rows[i].name))
            continue;
        if (rows[i].target.type != CLI_TO_SWITCH)
            return cli_flag_apply(cli, &rows[i], value, arg);
        *(bool *)((char *)arg + rows[i].target.offset) = is_java_true(str_of(value));
        return true;
    }
    cli_usage(cli, "Penstock's version of this tool does not support the property %.*s", STR_FORMAT(key));
    return false;
}

char *tool_cut(char **rest, char separator)
{
    char *start = *rest, *end = start;
    bool in_brackets = false;

    for (; *end != '\0' && (in_brackets || *end != separator); end++)
        if (*end == '[' || *end == ']')
            in_brackets = *end == '[';
    *rest = *end == '\0' ? NULL : end + 1;
    while (start < end && isspace((unsigned char)*start))
        start++;
    while (end > start && isspace((unsigned char)end[-1]))
        end--;
    *end = '\0';
    return start;
}
