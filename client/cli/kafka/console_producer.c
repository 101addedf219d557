/* kafka-console-producer. */
#include "client/cli/kafka/tools.h"
#include "client/cli/produce/produce.h"
#include "common/array.h"
#include "common/list.h"

#include <ctype.h>
#include <stdlib.h>

static const char usage[] =
    "usage: kafka-console-producer --bootstrap-server HOST:PORT --topic TOPIC [OPTION]...\n";
static const char examples[] =
    "  echo 7:paid | kafka-console-producer --bootstrap-server localhost:9092 --topic orders \\\n"
    "    --property parse.key=true --property key.separator=:\n";

struct console_producer {
    struct cli cli;
    struct line_format format;
    bool parses_key, parses_headers, ignores_errors;
    const char *key_separator, *headers_delimiter, *headers_separator, *header_key_separator;
    const char *null_marker; /* NULL: none */
    char *literal_separator; /* owned; NULL unless headers_separator points to it */
    struct pst_header *headers;
    size_t header_capacity;
};

/* Kafka's tool ignores the serializer, and sends the line's bytes.  So do these two. */
static bool take_java_serializer(void *cli, const char *name)
{
    if (strcmp(name, "org.apache.kafka.common.serialization.StringSerializer") == 0 ||
        strcmp(name, "org.apache.kafka.common.serialization.ByteArraySerializer") == 0)
        return true;
    cli_error(cli, "%s is not supported; penstock produce -s encodes other formats than strings", name);
    return false;
}

static bool take_java_codec(void *cli, const char *codec)
{
    return cli_set(cli, "compression.type", codec[0] == '\0' ? "gzip" : codec);
}

static const struct cli_flag properties[] = {
    {0, "parse.key", NULL, CLI_SWITCH(struct console_producer, parses_key)},
    {0, "parse.headers", NULL, CLI_SWITCH(struct console_producer, parses_headers)},
    {0, "ignore.error", NULL, CLI_SWITCH(struct console_producer, ignores_errors)},
    {0, "key.separator", "S", CLI_TEXT(struct console_producer, key_separator)},
    {0, "headers.delimiter", "S", CLI_TEXT(struct console_producer, headers_delimiter)},
    {0, "headers.separator", "S", CLI_TEXT(struct console_producer, headers_separator)},
    {0, "headers.key.separator", "S", CLI_TEXT(struct console_producer, header_key_separator)},
    {0, "null.marker", "S", CLI_TEXT(struct console_producer, null_marker)},
    {0, "key.serializer", "CLASS", CLI_CALL(take_java_serializer)},
    {0, "value.serializer", "CLASS", CLI_CALL(take_java_serializer)},
};

static bool take_reader_property(void *producer, const char *pair)
{
    return tool_set_property(producer, properties, sizeof properties / sizeof properties[0], pair, producer);
}

static const struct cli_flag flags[] = {
    {0, "topic", "TOPIC", CLI_TEXT(struct console_producer, format.record.topic), NULL,
     "the topic to send to"},
    {0, "reader-property", "KEY=VALUE", CLI_EACH(take_reader_property), NULL,
     "parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, "
     "null.marker or ignore.error"},
    {0, "property", "KEY=VALUE", CLI_EACH(take_reader_property), NULL, "the same"},
    {0, "compression-codec", "[CODEC]", CLI_CALL(take_java_codec), NULL,
     "none, gzip (without a value), snappy, lz4 or zstd"},
    {0, "request-required-acks", "N", CLI_CALL(cli_set_acks), NULL, "all (default), 1 or 0"},
    {0, "request-timeout-ms", "MS", CLI_SETTING("request.timeout.ms", NULL), NULL, "sets request.timeout.ms"},
    {0, "batch-size", "BYTES", CLI_SETTING("batch.size", NULL), NULL, "sets batch.size"},
    {0, "timeout", "MS", CLI_SETTING("linger.ms", NULL), NULL, "sets linger.ms"},
};

/* Removes the text up to the separator from *rest, and returns it.  Returns null if there is no separator. */
static struct str take_line_part(struct str *rest, const char *separator)
{
    size_t length = strlen(separator);
    const char *found = length == 0 ? NULL : memmem(rest->at, rest->length, separator, length);
    struct str before;

    if (found == NULL)
        return str_null();
    before = str_of_bytes(rest->at, (size_t)(found - rest->at));
    *rest = str_of_bytes(found + length, rest->length - before.length - length);
    return before;
}

static struct str unless_null_marker(const struct console_producer *producer, struct str text)
{
    return str_equal_text(text, producer->null_marker) ? str_null() : text;
}

/* Returns the problem, or NULL. */
static const char *parse_header_list(struct console_producer *producer, struct str rest)
{
    struct pst_record *record = &producer->format.record;

    while (rest.length > 0) {
        struct str pair = take_line_part(&rest, producer->headers_separator), key, value;

        if (str_is_null(pair)) {
            pair = rest;
            rest = str_null();
        }
        key = take_line_part(&pair, producer->header_key_separator);
        value = unless_null_marker(producer, pair);
        if (str_is_null(key)) {
            if (!producer->ignores_errors)
                return "No header key separator found";
            key = pair;
            value = str_null();
        }
        if (!ARRAY_RESERVE(producer->headers, producer->header_capacity, record->header_count + 1))
            return "out of memory";
        producer->headers[record->header_count++] =
            (struct pst_header){key.at, key.length, value.at, value.length};
        record->headers = producer->headers;
    }
    return NULL;
}

/* Returns the problem, or NULL. */
static const char *split_console_line(struct console_producer *producer, struct str line)
{
    struct pst_record *record = &producer->format.record;
    struct str headers =
        producer->parses_headers ? take_line_part(&line, producer->headers_delimiter) : str_null();
    struct str key = producer->parses_key ? take_line_part(&line, producer->key_separator) : str_null();
    struct str value = unless_null_marker(producer, line);

    if (producer->parses_headers && str_is_null(headers) && !producer->ignores_errors)
        return "No headers delimiter found";
    if (producer->parses_key && str_is_null(key) && !producer->ignores_errors)
        return "No key separator found";
    key = unless_null_marker(producer, key);
    record->key = key.at;
    record->key_bytes = key.length;
    record->value = value.at;
    record->value_bytes = value.length;
    record->header_count = 0;
    return parse_header_list(producer, unless_null_marker(producer, headers));
}

static bool parse_console_line(struct line_format *format, const struct lines *lines, struct str line)
{
    const char *problem = split_console_line(CONTAINER_OF(format, struct console_producer, format), line);

    if (problem != NULL)
        cli_error(lines->cli, "%s on line number %llu", problem, (unsigned long long)lines->number);
    return problem == NULL;
}

/* Kafka's tool reads headers.separator as a regular expression.  Accepts one that matches only one text, and
 * replaces it with that text.  Returns false after printing an error. */
static bool resolve_headers_separator(struct console_producer *producer)
{
    const char *at = producer->headers_separator;
    char *to = producer->literal_separator = calloc(strlen(at) + 1, 1);

    if (to == NULL) {
        cli_error(&producer->cli, "out of memory");
        return false;
    }
    for (; *at != '\0'; at++) {
        if (strchr("\\.|*+?()[{^$", *at) == NULL)
            *to++ = *at;
        else if (at[0] == '\\' && at[1] != '\0' && (at[1] == 't' || !isalnum((unsigned char)at[1])))
            *to++ = *++at == 't' ? '\t' : *at;
        else
            break;
    }
    if (*at != '\0' || to == producer->literal_separator) {
        cli_error(&producer->cli,
                  "headers.separator=%s: give a regular expression that matches one fixed text, such as \\| "
                  "for a bar",
                  producer->headers_separator);
        return false;
    }
    producer->headers_separator = producer->literal_separator;
    return true;
}

static int run_console_producer(struct console_producer *producer)
{
    struct cli *cli = &producer->cli;
    const char *acks = pst_config_get(cli->config, "acks");
    bool waits_for_all = strcmp(acks, "0") != 0 && strcmp(acks, "1") != 0;

    if (producer->format.record.topic == NULL)
        return cli_usage(cli, "give --topic TOPIC");
    if (producer->parses_headers && !resolve_headers_separator(producer))
        return CLI_USAGE;
    if (!tool_set_default(cli, "client.id", "console-producer") ||
        (!waits_for_all && !tool_set_default(cli, "enable.idempotence", "false")))
        return CLI_FAILED;
    return produce_formatted_lines(cli, &producer->format);
}

int kafka_console_producer(int argc, char **argv)
{
    static const struct cli_syntax syntax = {KAFKA_TOOL("kafka-console-producer"), CLI_FLAGS(flags)};
    struct console_producer producer = {.format = {PST_RECORD_INIT, parse_console_line},
                                        .key_separator = "\t",
                                        .headers_delimiter = "\t",
                                        .headers_separator = ",",
                                        .header_key_separator = ":"};
    int code = tool_read(&producer.cli, &syntax, argc, argv, &producer);

    if (code == CLI_OK)
        code = run_console_producer(&producer);
    free(producer.headers);
    free(producer.literal_separator);
    cli_end(&producer.cli);
    return code;
}
