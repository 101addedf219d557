/* kafka-console-consumer. */
#include "client/cli/consume/consume.h"
#include "client/cli/kafka/tools.h"
#include "common/list.h"
#include "common/uuid.h"

#include <inttypes.h>
#include <stdlib.h>

static const char usage[] =
    "usage: kafka-console-consumer --bootstrap-server HOST:PORT --topic TOPIC [OPTION]...\n";
static const char examples[] = "  kafka-console-consumer --bootstrap-server localhost:9092 --topic orders "
                               "--from-beginning --max-messages 1\n";

struct console_consumer {
    struct consume consume;
    const char *topic, *include;
    int64_t partition; /* -1: all */
    bool from_beginning;
    bool prints_timestamp, prints_partition, prints_offset, prints_headers, prints_key, prints_value;
    const char *key_separator, *line_separator, *headers_separator, *null_literal;
    char *pattern, *group; /* owned; NULL unless `consume` points to them */
};

static bool take_java_deserializer(void *cli, const char *name)
{
    if (strcmp(name, "org.apache.kafka.common.serialization.StringDeserializer") == 0)
        return true;
    cli_error(cli, "%s is not supported; penstock consume -s decodes other formats than strings", name);
    return false;
}

static bool take_max_messages(void *arg, const char *count)
{
    struct consume *consume = arg;

    return strcmp(count, "-1") == 0 ||
           cli_number(&consume->cli, "--max-messages", count, 1, INT64_MAX, &consume->count);
}

#define SWITCH(field) NULL, CLI_SWITCH(struct console_consumer, field)
#define TEXT(field)   CLI_TEXT(struct console_consumer, field)

static const struct cli_flag properties[] = {
    {0, "print.timestamp", SWITCH(prints_timestamp)},
    {0, "print.partition", SWITCH(prints_partition)},
    {0, "print.offset", SWITCH(prints_offset)},
    {0, "print.headers", SWITCH(prints_headers)},
    {0, "print.key", SWITCH(prints_key)},
    {0, "print.value", SWITCH(prints_value)},
    {0, "key.separator", "S", TEXT(key_separator)},
    {0, "line.separator", "S", TEXT(line_separator)},
    {0, "headers.separator", "S", TEXT(headers_separator)},
    {0, "null.literal", "S", TEXT(null_literal)},
    {0, "key.deserializer", "CLASS", CLI_CALL(take_java_deserializer)},
    {0, "value.deserializer", "CLASS", CLI_CALL(take_java_deserializer)},
};

static bool take_formatter_property(void *consumer, const char *pair)
{
    return tool_set_property(consumer, properties, sizeof properties / sizeof properties[0], pair, consumer);
}

static const struct cli_flag flags[] = {
    {0, "topic", "TOPIC", TEXT(topic), NULL, "the topic to read"},
    {0, "include", "PATTERN", TEXT(include), NULL, "read the topics that match a regular expression"},
    {0, "whitelist", "PATTERN", TEXT(include), NULL, NULL},
    {0, "group", "GROUP", TEXT(consume.group), NULL, "join this group, and commit offsets"},
    {0, "from-beginning", SWITCH(from_beginning), NULL,
     "start at the oldest record if no offset is committed"},
    {0, "partition", "N", CLI_NUMBER(struct console_consumer, partition, 0, INT32_MAX), NULL,
     "read only this partition"},
    {0, "offset", "WHERE", TEXT(consume.start), NULL, "with --partition: earliest, latest or a number"},
    {0, "max-messages", "N", CLI_CALL(take_max_messages), NULL,
     "exit after N records; -1 (default) sets no limit"},
    {0, "timeout-ms", "MS", CLI_NUMBER(struct console_consumer, consume.idle_ms, 1, INT32_MAX), NULL,
     "exit with status 0 after this time without a record"},
    {0, "isolation-level", "LEVEL", CLI_SETTING("isolation.level", NULL), NULL,
     "read_uncommitted (default) or read_committed"},
    {0, "formatter-property", "KEY=VALUE", CLI_EACH(take_formatter_property), NULL,
     "print.timestamp, print.partition, print.offset, print.headers, print.key, print.value, key.separator, "
     "line.separator, headers.separator or null.literal"},
    {0, "property", "KEY=VALUE", CLI_EACH(take_formatter_property), NULL, "the same"},
    {0, "key-deserializer", "CLASS", CLI_CALL(take_java_deserializer), NULL,
     "only Kafka's StringDeserializer"},
    {0, "value-deserializer", "CLASS", CLI_CALL(take_java_deserializer), NULL, "the same"},
};

struct console_line {
    const struct console_consumer *consumer;
    struct buf *out;
    bool has_column;
};

/* Returns `is_wanted`. */
static bool begin_column(struct console_line *line, bool is_wanted)
{
    if (is_wanted && line->has_column)
        buf_append_text(line->out, line->consumer->key_separator);
    line->has_column |= is_wanted;
    return is_wanted;
}

static void write_nullable(const struct console_line *line, const void *bytes, size_t length)
{
    if (bytes == NULL)
        buf_append_text(line->out, line->consumer->null_literal);
    else
        buf_append(line->out, bytes, length);
}

static void write_header_column(const struct console_line *line, const struct pst_message *message)
{
    struct pst_header header;
    size_t count = 0;

    for (; pst_message_header(message, count, &header); count++) {
        if (count > 0)
            buf_append_text(line->out, line->consumer->headers_separator);
        write_nullable(line, header.key, header.key_bytes);
        buf_put_u8(line->out, ':');
        write_nullable(line, header.value, header.value_bytes);
    }
    if (count == 0)
        buf_append_text(line->out, "NO_HEADERS");
}

static void write_console_line(const struct printer *printer, const struct pst_message *message,
                               struct buf *out)
{
    const struct console_consumer *consumer = CONTAINER_OF(printer, struct console_consumer, consume.printer);
    struct console_line line = {consumer, out};

    if (begin_column(&line, consumer->prints_timestamp))
        buf_printf(line.out, "%s:%" PRId64, message->log_append_time ? "LogAppendTime" : "CreateTime",
                   message->timestamp_ms);
    if (begin_column(&line, consumer->prints_partition))
        buf_printf(line.out, "Partition:%d", message->partition);
    if (begin_column(&line, consumer->prints_offset))
        buf_printf(line.out, "Offset:%" PRId64, message->offset);
    if (begin_column(&line, consumer->prints_headers))
        write_header_column(&line, message);
    if (begin_column(&line, consumer->prints_key))
        write_nullable(&line, message->key, message->key_bytes);
    if (begin_column(&line, consumer->prints_value))
        write_nullable(&line, message->value, message->value_bytes);
    if (line.has_column)
        buf_append_text(line.out, consumer->line_separator);
}

/* Returns a malloc'ed text, or NULL after printing an error. */
static char *with_prefix(const struct cli *cli, const char *prefix, const char *text)
{
    char *joined;

    if (asprintf(&joined, "%s%s", prefix, text) >= 0)
        return joined;
    cli_error(cli, "out of memory");
    return NULL;
}

/* Like Kafka's tool, joins a group of its own that commits nothing, unless the settings name a group. */
static bool choose_console_group(struct console_consumer *consumer)
{
    const struct cli *cli = &consumer->consume.cli;
    struct uuid id = uuid_random();
    char id_text[UUID_TEXT_LENGTH + 1];

    uuid_format(&id, id_text);
    if (cli_has_setting(cli, "group.id"))
        consumer->group = with_prefix(cli, "", pst_config_get(cli->config, "group.id"));
    else if (tool_set_default(cli, "enable.auto.commit", "false"))
        consumer->group = with_prefix(cli, "console-consumer-", id_text);
    consumer->consume.group = consumer->group;
    consumer->consume.has_made_up_group = !cli_has_setting(cli, "group.id");
    return consumer->group != NULL;
}

static int prepare_console_consumer(struct console_consumer *consumer)
{
    struct consume *consume = &consumer->consume;
    const struct cli *cli = &consume->cli;
    bool has_group = consume->group != NULL || cli_has_setting(cli, "group.id");

    if ((consumer->topic == NULL) == (consumer->include == NULL))
        return cli_usage(cli, "give exactly one of --topic and --include");
    if (consumer->partition >= 0 && (has_group || consumer->include != NULL))
        return cli_usage(cli, "--partition cannot be used with a group or with --include");
    if (consume->start != NULL && (consumer->partition < 0 || consumer->from_beginning))
        return cli_usage(cli, "--offset needs --partition, and cannot be used with --from-beginning");
    consume->commits_unread = true; /* Kafka's tool commits whatever its output is */
    if (consumer->from_beginning)
        consume->start = "beginning";
    if (consumer->include != NULL)
        consumer->topic = consumer->pattern = with_prefix(cli, "^", consumer->include);
    if (consumer->partition >= 0 && !consume_add_range(consume, consumer->partition, consumer->partition))
        return CLI_FAILED;
    if (consumer->topic == NULL || !consume_add_name(consume, consumer->topic) ||
        !tool_set_default(cli, "client.id", "console-consumer") ||
        (consumer->partition < 0 && !tool_set_default(cli, "auto.offset.reset", "latest")))
        return CLI_FAILED;
    return consumer->partition >= 0 || consume->group != NULL || choose_console_group(consumer) ? CLI_OK
                                                                                                : CLI_FAILED;
}

int kafka_console_consumer(int argc, char **argv)
{
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-console-consumer"), CLI_FLAGS(flags)};
    struct console_consumer consumer = {.consume = {.printer = {.write = write_console_line}},
                                        .partition = -1,
                                        .prints_value = true,
                                        .key_separator = "\t",
                                        .line_separator = "\n",
                                        .headers_separator = ",",
                                        .null_literal = "null"};
    int code = tool_read(&consumer.consume.cli, &syntax, argc, argv, &consumer);

    if (code == CLI_OK)
        code = prepare_console_consumer(&consumer);
    code = consume_run_and_free(&consumer.consume, code);
    if (code != CLI_USAGE && code != CLI_HELP)
        fprintf(stderr, "Processed a total of %" PRId64 " messages\n", consumer.consume.printed);
    free(consumer.pattern);
    free(consumer.group);
    return code;
}
