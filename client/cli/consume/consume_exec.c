/* penstock consume --exec: runs a command for each record.  Only exit status 0 finishes a record. */
#include "client/cli/consume/consume.h"
#include "client/cli/consume/exec_pool.h"
#include "common/minmax.h"

/* A rebalance waits this long for a running command: a week.  The session of a dead member still expires. */
#define EXEC_POLL_INTERVAL_MS "604800000"

/* A loop with `read` skips a value that lacks a newline, and a newline damages a binary value, so neither
 * form can be the default.  A format without a final newline may be a mistake, so -D '' must confirm it. */
static int check_input_form(const struct consume *consume)
{
    const struct printer *printer = &consume->printer;
    const struct format_piece *last =
        printer->parsed.count > 0 ? &printer->parsed.pieces[printer->parsed.count - 1] : NULL;

    if (printer->json || (last != NULL && last->code == 0 && str_ends_with(last->text, "\n")))
        return CLI_OK;
    if (printer->format == NULL && printer->delimiter == NULL)
        return cli_usage(&consume->cli,
                         "--exec needs the form of its command's input: add -D '\\n' for a line, "
                         "or -D '' for the exact bytes; -J and -f also give a form");
    if (printer->format != NULL && (printer->delimiter == NULL || printer->delimiter[0] != '\0'))
        return cli_usage(&consume->cli,
                         "-f gives the command of --exec no line, so `while read` would skip each record; "
                         "end the format with \\n, or give -D '' for exactly these bytes");
    return CLI_OK;
}

/* The name may have a directory and a version, as /usr/bin/python3.12 does. */
static bool is_bare_interpreter(const char *command)
{
    const char *slash = strrchr(command, '/'), *name = slash != NULL ? slash + 1 : command;
    struct str list = STR_LITERAL("sh ash bash dash ksh zsh node perl php python ruby"), item;
    size_t length = strlen(name);

    while (length > 0 && strchr("0123456789.", name[length - 1]) != NULL)
        length--;
    while (str_next_part(&list, ' ', &item))
        if (str_equal(item, str_of_bytes(name, length)))
            return strpbrk(command, " \t\n") == NULL;
    return false;
}

/* In `--exec bash handler.sh` the script would count as a topic, and bash would run the records as code. */
static int check_exec_quotes(const struct consume *consume)
{
    const struct cli *cli = &consume->cli;
    const char *word;

    if (consume->name_count < 2 || consume->words_before_exec >= cli->argc ||
        !is_bare_interpreter(consume->exec))
        return CLI_OK;
    word = cli->argv[consume->words_before_exec];
    return cli_usage(
        cli, "put the whole command in quotes, as in --exec '%s %s'; if %s is a topic, name it before --exec",
        consume->exec, word, word);
}

int consume_exec_open(struct consume *consume)
{
    struct cli *cli = &consume->cli;
    const char *key = consume->share != NULL ? "fetch.max.wait.ms" : "auto.commit.interval.ms";

    if (consume->exec == NULL)
        return consume->jobs == 0 ? CLI_OK : cli_usage(cli, "--jobs needs --exec COMMAND");
    if (consume->group == NULL && consume->share == NULL)
        return cli_usage(cli, "--exec needs -G GROUP or --share GROUP, which remembers the finished records");
    if (consume->ack != NULL || consume->commits_unread)
        return cli_usage(
            cli, "--ack and --commit-unread cannot be used with --exec, where the exit status decides");
    if (consume->exec[strspn(consume->exec, " \t\n")] == '\0')
        return cli_usage(cli, "--exec: the command is empty, so it would finish every record");
    if (check_exec_quotes(consume) != CLI_OK || check_input_form(consume) != CLI_OK)
        return CLI_USAGE;
    consume->jobs = max_i64(consume->jobs, 1);
    deserializers_require(&consume->deserializers, printer_decodes(&consume->printer, 'k'),
                          printer_decodes(&consume->printer, 's'));
    if (!cli_has_setting(cli, "max.poll.interval.ms") &&
        !cli_set(cli, "max.poll.interval.ms", EXEC_POLL_INTERVAL_MS))
        return CLI_FAILED;
    /* The file of an application that commits by itself turns this off, and no record would be finished. */
    if (consume->share == NULL && !cli_override(cli, "enable.auto.commit", "true", "with --exec"))
        return CLI_FAILED;
    /* An acknowledgement waits for the fetch before it, and a kill repeats the work since the last commit. */
    if (!cli_has_setting(cli, key) && (consume->share == NULL || consume->jobs > 1) &&
        !cli_set(cli, key, "100"))
        return CLI_FAILED;
    consume->pool = exec_pool_new(cli, consume->exec, consume->share != NULL);
    if (consume->pool == NULL)
        return CLI_FAILED;
    consume->pool->keeps_dead_letters = consume->is_queue;
    return CLI_OK;
}

size_t consume_exec_free_slots(struct consume *consume)
{
    int64_t slots = consume->jobs - (int64_t)consume->pool->running;

    consume->has_failed |= consume->pool->is_broken;
    if (consume->count > 0)
        slots = min_i64(slots, consume->count - consume->printed);
    return slots > 0 && !consume_must_stop(consume) ? (size_t)slots : 0;
}

void consume_exec_start_jobs(struct consume *consume)
{
    while (consume_exec_free_slots(consume) > 0 && exec_pool_start(consume->pool))
        consume->printed++;
}
