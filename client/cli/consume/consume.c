/* penstock consume: prints records from chosen partitions, or as a member of a group. */
#include "client/cli/consume/consume.h"
#include "client/cli/consume/exec_pool.h"
#include "client/cli/core/interrupt.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/text/regex.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
    "usage: penstock consume TOPIC... [OPTION]...\n"
    "       penstock consume -G GROUP TOPIC... [OPTION]...\n"
    "       penstock consume --share GROUP TOPIC... [OPTION]...\n"
    "\n"
    "Prints the value of each record, followed by a newline, or with -J each record as a JSON object.\n"
    "With -G it joins a consumer group and continues from the group's committed offsets.\n"
    "A record is committed or acknowledged once it is printed, and in a file also synced.  The reader of\n"
    "a pipe or a socket may never handle it, so there the command needs -c N, --commit-unread or --ack.\n"
    "With --exec, a record is finished only when its command has succeeded.\n"
    "A run that commits nothing fails if a signal comes before the end that -e or -o sets.\n"
    "A TOPIC that starts with ^ is a regular expression, which must match a topic's whole name.\n";

static const char examples[] =
    "  penstock consume orders -o beginning -e             # all existing records\n"
    "  penstock consume orders -o -10 -e                   # the last ten of each partition\n"
    "  penstock consume orders -o beginning -e --where \"key = 'order-7'\"   # search; a field: 'id = 7'\n"
    "  penstock consume orders -f '%p %o %k=%s\\n'\n"
    "  penstock consume orders -p 0 -o 5:10 -e -f '%T{iso} %s{hex}\\n'   # offsets 5 to 9\n"
    "  penstock consume orders '^pay.*' -f '%t %s\\n'\n"
    "  penstock consume orders -o s@-1h -e                 # the last hour\n"
    "  penstock consume orders -s auto -K ' '              # decode numbers, UUIDs, MessagePack\n"
    "  penstock consume orders -s value=avro               # with the broker's schema registry\n"
    "  penstock consume orders --proto shop.proto --message Order\n"
    "  penstock consume --share workers orders             # a queue: each record goes to one member\n"
    "  penstock consume -G archive orders -e -D '' --exec 'cat > $PENSTOCK_RECORD_OFFSET'\n"
    "  penstock consume -G billing orders payments         # shared among the group's members\n";

bool consume_add_name(struct consume *consume, const char *text)
{
    char reason[REGEX_ERROR_BYTES] = "out of memory";
    struct regex *pattern = NULL;

    for (size_t i = 0; i < consume->name_count; i++)
        if (strcmp(consume->texts[i], text) == 0)
            return true;
    if (!ARRAY_RESERVE(consume->names, consume->name_capacity, consume->name_count + 1) ||
        !ARRAY_RESERVE(consume->texts, consume->text_capacity, consume->name_count + 1) ||
        (text[0] == '^' && regex_new(str_of(text), &pattern, reason) != PST_OK)) {
        cli_error(&consume->cli, "%s: %s", text, reason);
        return false;
    }
    consume->texts[consume->name_count] = text;
    consume->names[consume->name_count++] = (struct consumed_name){.text = text, .pattern = pattern};
    consume->has_pattern |= pattern != NULL;
    return true;
}

bool consume_add_range(struct consume *consume, int64_t first, int64_t last)
{
    if (!ARRAY_RESERVE(consume->ranges, consume->range_capacity, consume->range_count + 1)) {
        cli_error(&consume->cli, "out of memory");
        return false;
    }
    consume->ranges[consume->range_count++] = (struct partition_range){.first = first, .last = last};
    return true;
}

bool consume_must_stop(struct consume *consume)
{
    if (interrupt_signal() != 0 || consume->has_failed)
        return true;
    if (consume->timeout_ms == 0 || cli_now_us() - consume->started_us < consume->timeout_ms * 1000)
        return false;
    consume->has_failed = !consume_is_endless(consume);
    if (consume->has_failed)
        cli_error(&consume->cli, "the time of --timeout is over, and the end was not reached");
    return true;
}

/* The limit is long enough for a broker to restart. */
void consume_note_response(struct consume *consume, pst_err_t code, const struct pst_error *error)
{
    int64_t limit_us = 2 * cli_setting_number(&consume->cli, "request.timeout.ms") * 1000;

    if (code == 0 || consume->silent_since_us == 0) {
        consume->silent_since_us = code == 0 ? 0 : cli_now_us();
    } else if ((consume->exit_at_end || consume->until != UNTIL_STOPPED) && consume->timeout_ms == 0 &&
               cli_now_us() - consume->silent_since_us >= limit_us) {
        cli_error(&consume->cli,
                  "giving up after %lld s without a response; --timeout sets another limit: %s",
                  (long long)((cli_now_us() - consume->silent_since_us) / 1000000), error->text);
        consume->has_failed = true;
    }
}

static bool take_consumed_topic(void *consume, const char *value)
{
    return consume_add_name(consume, value);
}

static bool take_consumed_partitions(void *arg, const char *value)
{
    struct consume *consume = arg;
    struct str list = str_of(value), item, start;
    int64_t first, last;

    consume->names_all_partitions |= strcmp(value, "-1") == 0; /* as in kcat */
    if (consume->names_all_partitions) {
        if (consume->range_count == 0 && strcmp(value, "-1") == 0)
            return true;
        cli_error(&consume->cli, "-p -1 means all partitions; give either that or a list");
        return false;
    }
    while (str_next_item(&list, &item)) {
        if (!str_next_part(&item, '-', &start) || !str_parse_i64(start, &first) ||
            !str_parse_i64(str_is_null(item) ? start : item, &last) || last < first || last > INT32_MAX) {
            cli_error(&consume->cli, "--partition %s: expected numbers or ranges, such as 0,2,4-7", value);
            return false;
        }
        if (!consume_add_range(consume, first, last))
            return false;
    }
    return true;
}

static bool refuse_kcat_unbuffered(void *cli, const char *value)
{
    (void)value;
    cli_error(cli, "-u is ambiguous. For kcat's unbuffered output, omit it, because the output is never held "
                   "back. For the records of open and aborted transactions, write --uncommitted");
    return false;
}

static bool take_deserializer(void *arg, const char *value)
{
    struct consume *consume = arg;

    return deserializers_choose(&consume->deserializers, &consume->cli, value);
}

static bool take_exec_command(void *arg, const char *value)
{
    struct consume *consume = arg;

    consume->exec = value;
    consume->words_before_exec = consume->cli.argc;
    return true;
}

static const struct cli_flag flags[] = {
    {'t', "topic", "TOPIC", CLI_EACH(take_consumed_topic), NULL, "the same as a TOPIC argument"},
    {'G', "group", "GROUP", CLI_TEXT(struct consume, group), NULL, "join this consumer group"},
    {0, "share", "GROUP", CLI_TEXT(struct consume, share), NULL,
     "join this share group, in which each record goes to one member; -e exits when the group has no lag"},
    {0, "ack", "HOW", CLI_TEXT(struct consume, ack), NULL,
     "with --share: accept (default), release or reject each record once it is printed, even if the output "
     "is a pipe whose reader never handles it"},
    {0, "exec", "COMMAND", CLI_CALL(take_exec_command), NULL,
     "With -G or --share: run this shell command for each record. Its standard input has the value, in the "
     "form that you must choose: -D '\\n' for a line, -D '' for the exact bytes, -J or -f. The rest is in "
     "$PENSTOCK_RECORD_KEY, _OFFSET, _HEADER_NAME and so on. Only exit status 0 finishes a record. After a "
     "failure, -G stops at the record, and --share retries it until it becomes a dead letter, or for "
     "ever if the group has neither a dead letter topic nor a limit"},
    {'j', "jobs", "N", CLI_NUMBER(struct consume, jobs, 1, EXEC_JOBS_MAX), NULL,
     "with --exec: run up to N commands at a time, which may end in any order (default: 1)"},
    {'p', "partition", "LIST", CLI_EACH(take_consumed_partitions), NULL,
     "read only these partitions, such as 0,2,4-7 (default: all, also those that are added later)"},
    {'o', "offset", "WHERE", CLI_EACH(consume_take_offset), NULL,
     "start at beginning, end (default), stored, N, -N (N before the end) or s@WHEN; stop before :N, :end or "
     "e@WHEN; or both, as in 5:10. WHEN is 2024-05-01T13:00, -1h or milliseconds since 1970. With -G, "
     "beginning (default) and end apply only to partitions without a committed offset"},
    {0, "where", "EXPRESSION", CLI_TEXT(struct consume, where), NULL,
     "only the records that match, such as \"total > 100 and customer.city = 'Oslo'\". Fields are those of a "
     "JSON or decoded value, key, header.NAME, partition, offset and timestamp. Comparisons are = != < <= > "
     ">= in, between, is null, contains, matches or exists, joined by and, or, not. -c counts the matches. "
     "With -G, the other records "
     "are committed as read, and run no command"},
    {'c', "count", "N", CLI_NUMBER(struct consume, count, 1, INT64_MAX), NULL, "exit after N records"},
    {'e', "exit", NULL, CLI_SWITCH(struct consume, exit_at_end), NULL,
     "exit when the end of every partition is reached"},
    {0, "commit-unread", NULL, CLI_SWITCH(struct consume, commits_unread), NULL,
     "with -G or -o stored: commit each record once it is written to a pipe or a socket, so that the group "
     "skips it if the reader stops early or crashes"},
    {0, "timeout", "DURATION", CLI_DURATION(struct consume, timeout_ms, 1, INT64_MAX / 2000), NULL,
     "stop after this time; the exit status is 1 if -e, -c or the end of -o was not reached by then"},
    {'f', "format", "FORMAT", CLI_TEXT(struct consume, printer.format), NULL,
     "%t topic, %p partition, %o offset, %T timestamp, %k key, %s or %v value, %K and %S their lengths "
     "(-1: null), %R value length as 4 bytes, %h headers, %% percent, and the escapes \\n \\r \\t \\0 \\xNN. "
     "{hex} or {base64} may follow %k, %s and %h. %T{iso} and %T{strftime:%H:%M} are dates in UTC"},
    {'K', "key-delimiter", "S", CLI_TEXT(struct consume, printer.key_delimiter), NULL,
     "print the key and S before the value"},
    {'D', "delimiter", "S", CLI_TEXT(struct consume, printer.delimiter), NULL,
     "print S after each record (default: newline; \\0 for NUL); --exec has no default"},
    {'Z', "null", NULL, CLI_SWITCH(struct consume, printer.show_null), NULL,
     "print NULL for a null key or value"},
    {'s', "decode", "FORMAT", CLI_EACH(take_deserializer), NULL,
     "decode keys and values, or with key=FORMAT or value=FORMAT one of them: " DECODE_FORMATS
     ", or a pack string of kcat. What cannot be decoded is printed as it is, and the exit status is 1. With "
     "--exec, such a record fails. Without -s and -J, a terminal shows what has a schema decoded; -s raw "
     "shows the bytes"},
    {'r', "registry", "URL", CLI_TEXT(struct consume, deserializers.registry), NULL,
     "the schema registry (default: the setting schema.registry.url, or the broker's own); without -s, it "
     "implies -s auto"},
    {0, "proto", "PATHS", CLI_TEXT(struct consume, deserializers.proto), NULL,
     "decode Protobuf without a registry, from .proto files, directories or descriptor sets, "
     "separated by commas"},
    {0, "message", "NAME", CLI_TEXT(struct consume, deserializers.messages[RECORD_VALUE]), NULL,
     "with --proto: the message in the values, or TOPIC=NAME,... for several topics"},
    {0, "key-message", "NAME", CLI_TEXT(struct consume, deserializers.messages[RECORD_KEY]), NULL,
     "with --proto: the message in the keys"},
    {0, "uncommitted", NULL, CLI_SETTING("isolation.level", "read_uncommitted"), NULL,
     "include records of open and aborted transactions"},
    {'u', "uncommitted", NULL, CLI_CALL(refuse_kcat_unbuffered), NULL, NULL},
};

int consume_check_output(const struct consume *consume)
{
    bool is_pipe = consume->tracker.kind == OUTPUT_PIPE, is_share = consume->share != NULL;

    if ((!is_pipe && consume->tracker.kind != OUTPUT_SOCKET) || consume->exec != NULL ||
        consume->cli.dry_run || consume->count > 0 || consume->commits_unread || consume->ack != NULL)
        return CLI_OK;
    return cli_usage(
        &consume->cli,
        "the output is a %s, whose reader may stop before it has handled the %s records. Use "
        "%s--exec COMMAND to finish a record only when its command has succeeded, > FILE to keep "
        "the records, -c N to take only N, or %s to take that risk",
        is_pipe ? "pipe" : "socket", is_share ? "acknowledged" : "committed",
        is_share || consume->group != NULL ? "" : "-G GROUP with ",
        is_share ? "--ack accept" : "--commit-unread");
}

static int configure_consume(struct consume *consume)
{
    struct cli *cli = &consume->cli;
    int code = consume->group != NULL ? consume_configure_group(consume) : consume_read_start(consume);

    if (code != CLI_OK)
        return code;
    cli->uses_group =
        consume->group != NULL || (consume->from == FROM_OFFSET && consume->from_value == PST_OFFSET_STORED);
    consume->commits = cli_commits(cli);
    if (consume->commits && consume_check_output(consume) != CLI_OK)
        return CLI_USAGE;
    if (!consume->commits && cli_reads_as_group(cli) && !consume->has_made_up_group)
        cli_error(cli, "the settings have enable.auto.commit=false, so this run commits nothing, and the "
                       "group's offsets stay as they are");
    if (consume->commits && consume->pool == NULL)
        consume->deserializers.refuses = REFUSES_REGISTRY_PROBLEMS;
    if (consume->group == NULL)
        cli_warn_of_unused_settings(cli, CLI_MEMBER_SETTINGS, "without -G");
    if (!cli->uses_group && !consume->commits &&
        (pst_config_get(cli->config, "group.id")[0] == '\0' ||
         strcasecmp(pst_config_get(cli->config, "enable.auto.commit"), "true") == 0))
        cli_warn_of_unused_settings(cli, CLI_COMMIT_SETTINGS, "without -G");
    if (consume->commits_unread && !cli->syntax->is_kafka_tool && !consume->commits)
        cli_error(cli, "--commit-unread has no effect, unless the command commits");
    return cli_override(cli, "enable.partition.eof", "true", "on this command") &&
                   cli_override(cli, "enable.auto.offset.store", "false", "on this command")
               ? CLI_OK
               : CLI_FAILED;
}

static void explain_empty_output(const struct consume *consume)
{
    if (!consume->exit_at_end || !consume->began_at_end || consume->printed > 0 || consume->cli.quiet ||
        !isatty(STDERR_FILENO))
        return;
    cli_error(
        &consume->cli,
        "no records, because the command began at the end; to read the existing ones, give -o beginning");
}

static int run_consume(struct consume *consume)
{
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    int code = configure_consume(consume);

    if (code != CLI_OK)
        return code;
    if (!cli_connect(&consume->cli))
        return CLI_FAILED;
    if (consume->cli.dry_run && (consume->group != NULL || consume->commits))
        return consume_preview(consume);
    consume->parts = hashmap_new();
    if (consume->parts == NULL || pst_consumer_new(consume->cli.client, &consume->consumer, &error) != 0) {
        cli_report_error(&consume->cli, "consumer", &error);
        return CLI_FAILED;
    }
    if (!consume_check_topics(consume) || (consume->group != NULL && !consume_subscribe(consume)))
        return CLI_FAILED;
    if (consume->filter != NULL && consume->start == NULL && consume->began_at_end && !consume->exit_at_end)
        cli_hint(&consume->cli, "waiting for new records; to search the existing ones, add -o beginning -e");
    interrupt_catch();
    if (consume->group != NULL || consume->commits)
        signal(SIGPIPE, SIG_IGN); /* it must commit and leave its group even if the reader has exited */
    if ((!isatty(STDOUT_FILENO) || consume->filter != NULL) && consume->pool == NULL)
        cli_progress_start(&consume->progress, &consume->cli);
    code = consume->pool != NULL ? consume_exec_group(consume) : consume_read(consume);
    cli_progress_end(&consume->progress);
    if (code == CLI_OK)
        explain_empty_output(consume);
    return !consume->commits || consume_close(consume) ? code : CLI_FAILED;
}

static const struct cli_syntax syntax = {
    .command = "consume", .usage = usage, .examples = examples, CLI_FLAGS(flags)};

int cli_consume(int argc, char **argv)
{
    struct consume consume = {0};
    int code;

    /* Hide aborted records, unless --uncommitted or -X overrides this. */
    consume.cli.config = pst_config_new();
    if (consume.cli.config != NULL)
        cli_set(&consume.cli, "isolation.level", "read_committed");
    code = cli_read(&consume.cli, &syntax, argc, argv, &consume);
    return consume_run_and_free(&consume, code);
}

static int prepare_consume(struct consume *consume)
{
    int code;

    for (int i = 0; i < consume->cli.argc; i++)
        if (!consume_add_name(consume, consume->cli.argv[i]))
            return CLI_USAGE;
    if (consume->name_count == 0)
        return cli_usage(&consume->cli, "no topic given");
    cli_warn_of_unused_settings(&consume->cli, CLI_PRODUCER_SETTINGS, "on a consumer");
    if (!printer_open(&consume->printer, &consume->cli))
        return CLI_FAILED;
    output_tracker_open(&consume->tracker, &consume->cli);
    consume->printer.escapes = consume->exec == NULL && isatty(STDOUT_FILENO) == 1;
    code = consume->exec != NULL || consume->cli.syntax->is_kafka_tool
               ? deserializers_open(&consume->deserializers, &consume->cli)
               : deserializers_open_for_output(&consume->deserializers, &consume->cli);
    if (consume->deserializers.cli != NULL)
        consume->printer.deserializers = &consume->deserializers;
    if (code == CLI_OK)
        code = consume_where_open(consume);
    return code == CLI_OK ? consume_exec_open(consume) : code;
}

/* Whether the next run continues after the records that this one has printed. */
static bool keeps_its_progress(const struct consume *consume)
{
    return consume->commits ||
           (consume->share != NULL && (consume->ack == NULL || strcmp(consume->ack, "release") != 0));
}

/* A count alone may be just the limit of a sample, which a script ends with a signal. */
static bool promises_all_records(const struct consume *consume)
{
    return consume->exit_at_end || consume->until != UNTIL_STOPPED || consume->idle_ms > 0;
}

/* A script must not take a partial export for a whole one. But a script that saw a failure would discard the
 * output, and a group does not get its committed records again, so that run succeeds with a warning. */
static bool is_failed_by_signal(const struct consume *consume)
{
    if (interrupt_signal() == 0 || consume_is_endless(consume) || consume->has_reached_end)
        return false;
    if (promises_all_records(consume) && !keeps_its_progress(consume))
        return true;
    cli_error(&consume->cli, "warning: a signal has stopped this run before its end%s",
              keeps_its_progress(consume) ? "; run it again for the rest" : "");
    return false;
}

/* A lost terminal is never a success. */
static int apply_consume_signal(const struct consume *consume, int code)
{
    bool is_cut_short = code == CLI_OK && is_failed_by_signal(consume);

    if (interrupt_signal() == SIGHUP || (is_cut_short && !consume->cli.syntax->is_kafka_tool))
        interrupt_raise();
    return is_cut_short ? 128 + interrupt_signal() : code;
}

int consume_run_and_free(struct consume *consume, int code)
{
    struct consumed_partition *part;

    consume->started_us = cli_now_us();
    if (code == CLI_OK)
        code = prepare_consume(consume);
    if (code == CLI_OK)
        code = consume->share != NULL || consume->ack != NULL ? consume_share(consume) : run_consume(consume);
    if (code == CLI_OK && consume->deserializers.failures > 0)
        code = CLI_FAILED;
    if (!consume_where_close(consume) && code == CLI_OK)
        code = CLI_FAILED;
    deserializers_close(&consume->deserializers);
    pst_consumer_free(consume->consumer);
    for (size_t cursor = 0; (part = consume_next_part(consume, &cursor)) != NULL;)
        free(part);
    hashmap_free(consume->parts);
    for (size_t i = 0; i < consume->name_count; i++)
        regex_free(consume->names[i].pattern);
    free(consume->names);
    free(consume->texts);
    free(consume->ranges);
    exec_pool_free(consume->pool);
    output_tracker_close(&consume->tracker);
    printer_close(&consume->printer);
    cli_end(&consume->cli);
    return apply_consume_signal(consume, code);
}
