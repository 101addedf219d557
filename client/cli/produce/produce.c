/* penstock produce: sends standard input or files as records. */
#include "client/cli/produce/produce.h"

#include "client/cli/core/escape.h"
#include "client/cli/core/header_flag.h"
#include "client/cli/core/interrupt.h"
#include "client/cli/core/lines.h"
#include "client/cli/core/print.h"
#include "client/cli/produce/produce_ids.h"
#include "client/cli/produce/produce_key.h"
#include "client/cli/produce/produce_offsets.h"
#include "client/cli/produce/produce_preview.h"
#include "client/cli/produce/produce_retention.h"
#include "client/cli/records/json_record.h"
#include "client/cli/records/scanner.h"
#include "client/cli/records/serializers.h"
#include "client/producer/producer.h"
#include "common/buf.h"
#include "common/json/json_scan.h"
#include "common/os/when.h"
#include "protocol/access/topic_name.h"
#include "protocol/error_codes.h"
#include "protocol/ops/scheduled/headers.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECKED_BYTES_MAX 4096 /* later topics of -J are not checked */
#define MANY_LINES        10
#define TEXT_FACTOR_MAX   64 /* with escapes and field names, a text can be much larger than its record */

static const char usage[] =
    "usage: penstock produce TOPIC [OPTION]... [FILE]...\n"
    "       penstock produce -J [-t TOPIC] [OPTION]... [FILE]...\n"
    "\n"
    "Sends each line of standard input as a record, or each FILE as one record (- stands for the lines of\n"
    "standard input).  Lines may end with CR LF.\n"
    "\n"
    "With -J each line is a JSON object as consume -J prints it, with the fields key, payload, headers, ts,\n"
    "topic and partition.  -t and -p override the last two.  A key or payload that is not a string is\n"
    "sent as its JSON text, and headers may be an object.  Blank lines are skipped.\n"
    "\n"
    "With -s, keys or values are JSON as consume -s prints it, and are encoded with a registered schema.\n"
    "The first record that does not match its schema ends the command.  To choose the branch of an Avro\n"
    "union, write {\"@type\": \"bytes\", \"@value\": \"AQI=\"}.  The lines of consume -J keep their "
    "branches.\n"
    "\n"
    "The command exits when the broker has acknowledged every record, with status 1 if a record was not\n"
    "delivered.  After Ctrl-C it still delivers the complete lines that it has read.  With\n"
    "the setting transactional.id, all records form one transaction.\n";

static const char examples[] =
    "  echo hello | penstock produce greetings\n"
    "  echo 'ann 00ff' | penstock produce users -f '%k %s{hex}\\n' --offsets\n"
    "  penstock produce -t users -K : < users.txt         # key:value lines\n"
    "  echo '{\"id\":7}' | penstock produce -t users --key-field id   # JSON Lines with keys\n"
    "  penstock produce -t photos picture.jpg             # a file is a record\n"
    "  echo remind | penstock produce -t orders.later --delay 15m   # needs penstock.deliver.to\n"
    "  penstock produce -t stock -X transactional.id=import < stock.txt   # all lines or none\n"
    "  echo '{\"id\":7}' | penstock produce -t bills -s value=avro\n"
    "  penstock consume orders -o beginning -e -J > backup\n"
    "  penstock produce -J < backup                       # appends every record again\n";

struct produce {
    struct cli cli;
    const char *topic;
    int64_t partition;
    bool partition_chosen; /* -p */
    const char *key;
    struct key_field key_field;
    struct str key_delimiter; /* null: none */
    struct str delimiter;     /* null: lines */
    struct pst_header headers[HEADER_FLAGS_MAX];
    size_t header_count;
    char schedule[48]; /* the header of --delay or --deliver-at as NAME=VALUE; empty: none */
    bool null_empty;
    bool lines;
    const char *input_format; /* -f; NULL: none */
    struct scanner scanner;
    bool prints_offsets;
    struct produce_offsets offsets;
    struct produce_ids ids;
    struct produce_preview preview;
    struct produce_retention retention;
    struct json_record json;
    struct serializers serializers;
    struct line_format *format; /* NULL: the flags give the format */
    bool keyless_reported;
    bool odd_time_reported;
    bool ambiguity_reported;
    bool tombstone_reported;
    bool has_several_partitions;   /* the last topic that topic_is_there has looked up */
    struct buf checked;            /* the topics that topic_is_there has seen, separated by commas */
    struct pst_producer *producer; /* NULL while the input is only checked */
    bool has_checked_input;
    bool has_read_stdin;
    pst_err_t refusal; /* of the record that ended the input */
    struct cli_progress progress;
    uint64_t input_count; /* the number that --offsets prints for the latest record */
    uint64_t sent;
    uint64_t sent_bytes;
    uint64_t read_bytes;
    uint64_t input_bytes; /* total size of the input; 0 if unknown */
    _Atomic uint64_t failed;
    _Atomic pst_err_t last_code; /* of the latest delivery report */
};

static bool add_header(void *arg, const char *pair)
{
    struct produce *produce = arg;

    return header_flag_add(&produce->cli, pair, produce->headers, &produce->header_count);
}

/* Returns false after printing an error. */
static bool set_delimiter(const struct produce *produce, const char *option, const char *value,
                          struct str *ret)
{
    free((char *)(uintptr_t)ret->at);
    *ret = escape_expand(value);
    if (ret->length == 0)
        cli_error(&produce->cli, "%s '%s': expected at least one character", option, value);
    return ret->length > 0;
}

static bool set_partition(void *arg, const char *value)
{
    struct produce *produce = arg;
    produce->partition_chosen = true;
    produce->partition = PST_PARTITION_ANY;
    return strcmp(value, "any") == 0 || strcmp(value, "-1") == 0 ||
           cli_number(&produce->cli, "--partition", value, 0, INT32_MAX, &produce->partition);
}

static bool take_key_delimiter(void *arg, const char *value)
{
    struct produce *produce = arg;

    return set_delimiter(produce, "-K", value, &produce->key_delimiter);
}

static bool take_record_delimiter(void *arg, const char *value)
{
    struct produce *produce = arg;

    return set_delimiter(produce, "-D", value, &produce->delimiter);
}

static bool add_schedule(struct produce *produce, const char *header, int64_t ms)
{
    if (produce->schedule[0] != '\0') {
        cli_error(&produce->cli, "give only one of --delay and --deliver-at");
        return false;
    }
    snprintf(produce->schedule, sizeof produce->schedule, "%s=%lld", header, (long long)ms);
    return add_header(produce, produce->schedule);
}

static bool take_produce_delay(void *arg, const char *value)
{
    struct produce *produce = arg;
    int64_t ms;

    if (when_parse_duration(value, &ms) && ms >= 0)
        return add_schedule(produce, HEADER_DELAY_MS, ms);
    cli_error(&produce->cli, "--delay %s: expected a duration such as 500ms, 30s, 1h30m or 7d", value);
    return false;
}

static bool take_delivery_time(void *arg, const char *value)
{
    struct produce *produce = arg;
    int64_t ms;

    if (when_parse(value, &ms) && ms >= 0)
        return add_schedule(produce, HEADER_DELIVER_AT, ms);
    cli_error(&produce->cli, "--deliver-at %s: expected " WHEN_FORMS, value);
    return false;
}

static bool take_serializer(void *arg, const char *value)
{
    struct produce *produce = arg;

    return serializers_choose(&produce->serializers, &produce->cli, value);
}

/* Scripts for kcat give -e, although a producer always exits at the end of its input. */
static bool take_kcat_exit(void *arg, const char *value)
{
    (void)arg;
    (void)value;
    return true;
}

static const struct cli_flag flags[] = {
    {'t', "topic", "TOPIC", CLI_TEXT(struct produce, topic), NULL,
     "the topic to send to; all arguments are then FILEs"},
    {'p', "partition", "N", CLI_CALL(set_partition), NULL,
     "the partition, or any (default): chosen by key, sticky without a key"},
    {'k', "key", "KEY", CLI_TEXT(struct produce, key), NULL,
     "the key of every record, or with -K of the lines without one"},
    {0, "key-field", "PATH", CLI_TEXT(struct produce, key_field.text), NULL,
     "take each key from this field of the JSON value, such as id or customer.id, and skip blank lines. A "
     "string gives its text, and a number or boolean is taken as it is written. Anything else, or a missing "
     "field, is an error. With -s key=FORMAT, the field's JSON is encoded"},
    {'K', "key-delimiter", "S", CLI_CALL(take_key_delimiter), NULL,
     "split each line at S into key and value, and skip blank lines unless -k is given; S may use the "
     "escapes \\t \\n \\r \\0 \\xNN"},
    {'D', "delimiter", "S", CLI_CALL(take_record_delimiter), NULL,
     "records end with S, and nothing else is removed: -D '\\n' keeps a CR"},
    {'f', "format", "FORMAT", CLI_TEXT(struct produce, input_format), NULL,
     "read records as consume -f prints them, such as '%k %s{base64}\\n' or '%R%s'; %o skips a field"},
    {'O', "offsets", NULL, CLI_SWITCH(struct produce, prints_offsets), NULL,
     "print the topic, partition and offset of each delivered record, and its number in the input"},
    {'H', "header", "NAME=VALUE", CLI_EACH(add_header), NULL,
     "a header for every record, which is null without =VALUE; may be repeated"},
    {0, "delay", "DURATION", CLI_CALL(take_produce_delay), NULL,
     "deliver each record this much later to the topic that TOPIC's penstock.deliver.to names"},
    {0, "deliver-at", "TIME", CLI_CALL(take_delivery_time), NULL,
     "like --delay, at a time such as 2030-05-01T13:00+02:00"},
    {'s', "encode", "FORMAT", CLI_EACH(take_serializer), NULL,
     "encode JSON keys and values, or with key=FORMAT or value=FORMAT one of them: avro, protobuf, json "
     "(with a JSON Schema), auto (any of these) or raw"},
    {'r', "registry", "URL", CLI_TEXT(struct produce, serializers.registry), NULL,
     "the schema registry (default: the setting schema.registry.url, or the broker's own); without -s, it "
     "implies -s value=auto"},
    {0, "value-schema", "SCHEMA", CLI_TEXT(struct produce, serializers.parts[RECORD_VALUE].schema), NULL,
     "an ID, SUBJECT or SUBJECT@VERSION (default: the latest version of TOPIC-value)"},
    {0, "key-schema", "SCHEMA", CLI_TEXT(struct produce, serializers.parts[RECORD_KEY].schema), NULL,
     "the same for keys"},
    {0, "message", "NAME", CLI_TEXT(struct produce, serializers.parts[RECORD_VALUE].message), NULL,
     "the Protobuf message (default: the first of the schema)"},
    {0, "key-message", "NAME", CLI_TEXT(struct produce, serializers.parts[RECORD_KEY].message), NULL,
     "the same for keys"},
    {'z', "compress", "CODEC", CLI_SETTING("compression.type", NULL), NULL,
     "none, gzip, snappy, lz4 or zstd"},
    {'Z', "null", NULL, CLI_SWITCH(struct produce, null_empty), NULL, "send an empty key or value as null"},
    {'l', "lines", NULL, CLI_SWITCH(struct produce, lines), NULL, "send each line of the FILEs as a record"},
    {'a', "acks", "N", CLI_CALL(cli_set_acks), NULL, "all (default), 1 or 0"},
    {'e', "exit", NULL, CLI_CALL(take_kcat_exit), NULL, NULL},
};

static void advise_on_permission(pst_err_t code, const char *topic)
{
    if (code == KAFKA_CLUSTER_AUTHORIZATION_FAILED || code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        cli_printf(stderr, "A super user grants it with: penstock acls allow USER write topic %s\n", topic);
}

/* Runs on the client's thread. */
static void produce_delivered(const struct pst_delivery *delivery, void *arg)
{
    struct produce *produce = arg;
    bool is_repeated = produce->last_code == delivery->code;

    if (!is_repeated)
        produce->last_code = delivery->code;
    if (delivery->code == 0 && produce->prints_offsets)
        produce_offsets_add(&produce->offsets, delivery);
    if (delivery->code == 0)
        return;
    produce->failed++;
    if (is_repeated) /* a run of equal errors is printed once, and counted */
        return;
    cli_report_code(&produce->cli, delivery->code, delivery->text, "%s %d", delivery->topic,
                    delivery->partition);
    advise_on_permission(delivery->code, delivery->topic);
}

static bool send_placed_record(struct produce *produce, const struct pst_record *record)
{
    struct pst_error error;
    pst_err_t code =
        produce->producer == NULL
            ? produce_preview_check(&produce->preview, &produce->cli, record, &error)
            : pst_produce(produce->producer, record, (void *)(uintptr_t)produce->input_count, &error);

    if (code != 0) {
        produce->refusal = code;
        cli_report_error(&produce->cli, "record refused", &error);
        advise_on_permission(error.code, record->topic);
        if (error.code == PST_ERR_UNKNOWN_PARTITION && !produce->partition_chosen)
            fputs("With -p any, the record's key chooses an existing partition.\n", stderr);
        return false;
    }
    produce->sent++;
    produce->sent_bytes += record->key_bytes + record->value_bytes;
    if (produce->progress.shown)
        cli_progress_show(&produce->progress, produce->sent, produce->sent_bytes, produce->read_bytes,
                          produce->input_bytes);
    return true;
}

static bool send_record(struct produce *produce, const struct pst_record *record)
{
    struct pst_record placed = *record;
    int32_t end;

    produce->input_count++;
    if (record->header_count == 0 || !produce_ids_place(&produce->ids, &produce->cli, &placed, &end))
        return send_placed_record(produce, record);
    for (; placed.partition < end; placed.partition++)
        if (!send_placed_record(produce, &placed))
            return false;
    return true;
}

/* Returns whether a JSON value fills the first line, and more text follows it. */
static bool has_json_lines(struct str text)
{
    const char *end = text.length == 0 ? NULL : memchr(text.at, '\n', text.length);

    return end != NULL &&
           !str_is_null(json_checked(json_without_mark(str_of_bytes(text.at, (size_t)(end - text.at))))) &&
           str_is_null(json_checked(json_without_mark(text)));
}

/* `from` has the number 0 if the record is a whole file. */
static void report_on_input(const struct produce *produce, const struct lines *from, const struct buf *text)
{
    if (from->number == 0)
        cli_error(&produce->cli, "%s: %.*s", from->name, STR_FORMAT(buf_view(text)));
    else
        cli_error(&produce->cli, "%s, line %llu: %.*s", from->name, (unsigned long long)from->number,
                  STR_FORMAT(buf_view(text)));
}

/* Warns even with -q. */
static void report_first_ambiguity(struct produce *produce, const struct lines *from)
{
    if (produce->ambiguity_reported || produce->serializers.warning.length == 0)
        return;
    produce->ambiguity_reported = true;
    report_on_input(produce, from, &produce->serializers.warning);
}

static void report_bad_value(const struct produce *produce, const struct lines *from, struct str value,
                             const struct buf *problem)
{
    if (from->number == 0 && has_json_lines(value) &&
        (serializer_encodes(&produce->serializers.parts[RECORD_VALUE]) || produce->key_field.text != NULL))
        cli_error(
            &produce->cli,
            "%s has several lines of JSON, but a FILE is one record; add -l to send each line as a record",
            from->name);
    else
        report_on_input(produce, from, problem);
}

static bool encode_and_send(struct produce *produce, const struct lines *from, struct pst_record *record)
{
    struct str value = str_of_bytes(record->value, record->value_bytes);

    if (!serializers_run(&produce->serializers, record, produce->cli.json ? &produce->json : NULL)) {
        report_bad_value(produce, from, value, &produce->serializers.problem);
        return false;
    }
    report_first_ambiguity(produce, from);
    return send_record(produce, record);
}

/* Sends a record with this key and value, and the topic, partition and headers from the flags. */
static bool send_parts(struct produce *produce, const struct lines *from, struct str key, struct str value)
{
    struct pst_record record = PST_RECORD_INIT;

    if (produce->key_field.text != NULL && !key_field_read(&produce->key_field, value, &key)) {
        report_bad_value(produce, from, value, &produce->key_field.problem);
        return false;
    }
    record.topic = produce->topic;
    record.partition = (int32_t)produce->partition;
    record.key = produce->null_empty && key.length == 0 ? NULL : key.at;
    record.key_bytes = key.length;
    record.value = produce->null_empty && value.length == 0 ? NULL : value.at;
    record.value_bytes = value.length;
    record.headers = produce->headers;
    record.header_count = produce->header_count;
    return encode_and_send(produce, from, &record);
}

static bool is_blank_line(struct str line)
{
    while (line.length > 0 && isspace((unsigned char)line.at[line.length - 1]))
        line.length--;
    return line.length == 0;
}

/* With -Z, an empty line is a null value. */
static bool is_blank_json_line(const struct produce *produce, struct str line)
{
    return serializer_encodes(&produce->serializers.parts[RECORD_VALUE]) &&
           !(produce->null_empty && line.length == 0) && is_blank_line(line);
}

static bool send_line(struct produce *produce, const struct lines *lines, struct str line)
{
    struct str delimiter = produce->key_delimiter;
    const char *found;

    if (produce->format != NULL)
        return produce->format->parse(produce->format, lines, line) &&
               send_record(produce, &produce->format->record);
    if (produce->key_field.text != NULL && is_blank_line(line)) {
        produce->input_count++;
        return true;
    }
    if (is_blank_json_line(produce, line))
        return true;
    if (delimiter.at == NULL)
        return send_parts(produce, lines, str_of(produce->key), line);
    found = lines_find(line, delimiter);
    if (found != NULL)
        return send_parts(produce, lines, str_of_bytes(line.at, (size_t)(found - line.at)),
                          str_of_bytes(found + delimiter.length,
                                       line.length - (size_t)(found - line.at) - delimiter.length));
    if (produce->key == NULL && is_blank_line(line)) { /* it has neither a key nor a value */
        produce->input_count++; /* scripts match the numbers of --offsets with their lines */
        return true;
    }
    if (produce->key == NULL && !produce->keyless_reported && !produce->cli.quiet)
        cli_error(&produce->cli, "%s, line %llu: no key delimiter; such lines are sent without a key",
                  lines->name, (unsigned long long)lines->number);
    produce->keyless_reported = true;
    return send_parts(produce, lines, str_of(produce->key), line);
}

/* Returns false after printing an error. */
static bool check_topic_name(const struct produce *produce, const char *topic)
{
    if (topic_name_is_valid(str_of(topic)))
        return true;
    cli_report_code(
        &produce->cli, KAFKA_INVALID_TOPIC_EXCEPTION,
        "a topic's name has 1 to 249 letters, digits, dots, underscores and hyphens, and is not . or ..",
        "%.60s%s", topic, strlen(topic) > 60 ? "..." : "");
    return false;
}

/* Checks each topic once, and says so if the broker is going to create it.  Without this check the first
 * record for a topic that stays missing would wait for max.block.ms.  Returns false after printing
 * an error. */
static bool topic_is_there(struct produce *produce, const char *topic)
{
    const struct pst_topics *found;
    bool missing;

    if (topic != NULL && !check_topic_name(produce, topic))
        return false;
    if (topic == NULL || produce->checked.status != PST_OK ||
        str_list_has(buf_view(&produce->checked), str_of(topic)))
        return true;
    buf_printf(&produce->checked, "%s,", topic);
    if (pst_describe_topics(produce->cli.client, &topic, 1, CLI_TIMEOUT_MS, &found, NULL) != 0)
        return true; /* the producer will get the same error */
    missing = found->count > 0 && found->topics[0].code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    produce->has_several_partitions = found->count > 0 && found->topics[0].partition_count > 1;
    pst_result_free(found);
    if (missing && !cli_auto_creates_topics(&produce->cli)) {
        cli_report_code(&produce->cli, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, NULL, "%s", topic);
        return false;
    }
    if (missing && !produce->cli.quiet)
        cli_error(&produce->cli,
                  "the topic %s does not exist; the first record creates it with the broker's defaults",
                  topic);
    return true;
}

/* Does not refuse the record, so that exact copies stay possible.  Warns even with -q. */
static void warn_of_odd_time(struct produce *produce, const struct lines *lines, int64_t ms)
{
    if (produce->odd_time_reported || ms < 0 || when_is_plausible(ms))
        return;
    produce->odd_time_reported = true;
    cli_error(
        &produce->cli,
        "%s, line %llu: the time %lld does not look like milliseconds since 1970; it is sent as it is, and "
        "retention soon deletes records with a time in seconds",
        lines->name, (unsigned long long)lines->number, (long long)ms);
}

/* Sends a record of -J or -f.  -t and -p override its fields. */
static bool send_parsed(struct produce *produce, const struct lines *lines, struct pst_record *record)
{
    warn_of_odd_time(produce, lines, record->timestamp_ms);
    if (produce->topic != NULL)
        record->topic = produce->topic;
    if (produce->partition_chosen)
        record->partition = (int32_t)produce->partition;
    if (record->topic == NULL) {
        cli_error(&produce->cli, "%s, line %llu: the record has no topic; give -t TOPIC", lines->name,
                  (unsigned long long)lines->number);
        return false;
    }
    if ((produce->topic == NULL && !topic_is_there(produce, record->topic)) ||
        !encode_and_send(produce, lines, record))
        return false;
    produce_retention_check(&produce->retention, &produce->cli, record);
    return true;
}

static bool send_json(struct produce *produce, const struct lines *lines, char *line, size_t length)
{
    struct pst_record *record = &produce->json.record;

    if (json_record_is_blank(line, length))
        return true;
    if (!json_record_read(&produce->json, line, length)) {
        cli_error(&produce->cli, "%s, line %llu: %s", lines->name, (unsigned long long)lines->number,
                  produce->json.problem);
        return false;
    }
    if (produce->json.lacks_value && !produce->tombstone_reported && !produce->cli.quiet)
        cli_error(&produce->cli, "%s, line %llu: no value; such lines are sent as tombstones", lines->name,
                  (unsigned long long)lines->number);
    produce->tombstone_reported |= produce->json.lacks_value;
    return send_parsed(produce, lines, record);
}

/* The flags supply the fields that the format lacks. */
static bool send_scanned(struct produce *produce, const struct lines *lines, enum scanner_result result)
{
    struct pst_record *record = &produce->scanner.record;

    if (result != SCANNER_DONE) {
        cli_error(&produce->cli, "%s, %s %llu: %s", lines->name, produce->scanner.by_line ? "line" : "record",
                  (unsigned long long)lines->number,
                  result == SCANNER_INVALID ? produce->scanner.problem : "the input ends within this record");
        return false;
    }
    if (produce->key != NULL) {
        record->key = produce->key;
        record->key_bytes = strlen(produce->key);
    }
    if (produce->header_count > 0) {
        record->headers = produce->headers;
        record->header_count = produce->header_count;
    }
    if (produce->null_empty && record->key_bytes == 0)
        record->key = NULL;
    if (produce->null_empty && record->value_bytes == 0)
        record->value = NULL;
    return send_parsed(produce, lines, record);
}

static bool send_lines(struct produce *produce, struct lines *lines)
{
    enum lines_result result = LINES_END;
    uint64_t before = produce->read_bytes;
    bool sent = true;
    size_t length, used;
    char *line;

    while (sent && (result = lines_next(lines, &line, &length)) == LINES_MORE) {
        produce->read_bytes = before + lines->bytes;
        if (length == 0 &&
            produce->scanner.format.count > 1) /* a blank line cannot be a record of such a format */
            continue;
        if (produce->cli.json)
            sent = send_json(produce, lines, line, length);
        else if (produce->input_format != NULL)
            sent = send_scanned(produce, lines, scanner_read(&produce->scanner, line, length, &used));
        else
            sent = send_line(produce, lines, str_of_bytes(line, length));
    }
    return sent && result != LINES_FAILED;
}

/* For a format of -f whose records are not lines. */
static bool send_framed_records(struct produce *produce, struct lines *lines)
{
    enum lines_result result = lines_read_more(lines);

    while (result == LINES_MORE || (result == LINES_END && lines->unread_bytes > 0)) {
        size_t used = 0;
        enum scanner_result scanned =
            scanner_read(&produce->scanner, lines->unread, lines->unread_bytes, &used);

        if (scanned == SCANNER_INCOMPLETE && result == LINES_MORE) {
            result = lines_read_more(lines);
            continue;
        }
        if (scanned == SCANNER_INCOMPLETE && produce->scanner.is_text && lines_end_last_line(lines))
            continue;
        lines_take(lines, used);
        produce->read_bytes += used;
        if (!send_scanned(produce, lines, scanned))
            return false;
    }
    return result != LINES_FAILED;
}

/* A document with several lines, such as indented JSON or XML, is usually meant as one record. */
static size_t count_separate_lines(struct str text)
{
    size_t count = 0;
    struct str line;

    text = json_without_mark(text);
    if (!decode_is_text(text) || json_kind(text) == '<' || !str_is_null(json_checked(text)))
        return 0;
    while (str_next_part(&text, '\n', &line))
        count += !is_blank_line(line);
    return count;
}

static void hint_of_lines(const struct produce *produce, const struct lines *lines)
{
    struct str text = str_of_bytes(lines->unread, lines->unread_bytes);
    size_t count = produce->has_checked_input || produce->cli.quiet ? 0 : count_separate_lines(text);

    if (count >= MANY_LINES || (count > 1 && has_json_lines(text)))
        cli_error(&produce->cli, "%s has %zu lines, and is one record; to send each line as a record, add -l",
                  lines->name, count);
}

/* Reads to the end, because pipes and the files in /proc do not report their size. */
static bool send_whole_file(struct produce *produce, struct lines *lines)
{
    enum lines_result result;
    struct stat info;

    if (fstat(fileno(lines->file), &info) == 0 && info.st_size > LINES_RECORD_BYTES_MAX) {
        cli_error(&produce->cli, "%s: too large for one record; -l sends its lines", lines->name);
        return false;
    }
    while ((result = lines_read_more(lines)) == LINES_MORE)
        continue;
    produce->read_bytes += lines->unread_bytes;
    if (result == LINES_INTERRUPTED)
        return true;
    if (result == LINES_END &&
        send_parts(produce, lines, str_of(produce->key), str_of_bytes(lines->unread, lines->unread_bytes))) {
        hint_of_lines(produce, lines);
        return true;
    }
    if (produce->refusal == PST_ERR_MESSAGE_TOO_LARGE ||
        (int64_t)lines->unread_bytes > lines->record_bytes_max)
        fputs("A FILE is one record; to send each of its lines as a record, add -l.\n", stderr);
    return false;
}

/* Returns whether more reports will come. */
static bool print_delivered_offsets(void *arg)
{
    struct produce *produce = arg;

    return produce->prints_offsets &&
           produce_offsets_print(&produce->offsets) + produce->failed < produce->sent;
}

static bool is_one_record(const struct produce *produce, const char *name)
{
    return strcmp(name, "-") != 0 && !produce->lines && !produce->cli.json && produce->input_format == NULL;
}

/* A named pipe then waits for its writer in lines_read_more, where a signal ends the wait. */
static FILE *open_without_waiting(const char *name)
{
    int fd = open(name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "rb");

    if (file == NULL && fd >= 0)
        close(fd);
    return file;
}

/* Kafka's tool has no -D. */
static const char *advise_on_cr(const struct produce *produce)
{
    if (produce->cli.syntax->is_kafka_tool || produce->cli.json)
        return NULL;
    return produce->input_format != NULL ? "end the format with \\r" : "add -D '\\r'";
}

static bool parses_fields(const struct produce *produce)
{
    return produce->cli.json || produce->input_format != NULL;
}

static int64_t largest_record_input(const struct produce *produce)
{
    /* A schema can encode a name of any length in one byte. */
    if (serializer_encodes(&produce->serializers.parts[RECORD_KEY]) ||
        serializer_encodes(&produce->serializers.parts[RECORD_VALUE]))
        return LINES_RECORD_BYTES_MAX;
    return cli_setting_number(&produce->cli, "max.request.size") *
           (parses_fields(produce) ? TEXT_FACTOR_MAX : 1);
}

static bool send_file(struct produce *produce, const char *name)
{
    bool is_input = strcmp(name, "-") == 0, sent;
    struct lines lines = {.cli = &produce->cli,
                          .file = is_input ? stdin : open_without_waiting(name),
                          .name = is_input ? "standard input" : name,
                          .delimiter = produce->delimiter,
                          .cr_advice = advise_on_cr(produce),
                          .record_bytes_max = largest_record_input(produce),
                          .may_skip_text = parses_fields(produce),
                          .has_warned = produce->has_checked_input,
                          .before_wait = print_delivered_offsets,
                          .arg = produce};

    if (is_input && !cli_has_input(&produce->cli))
        return false;
    if (lines.file == NULL) {
        cli_error(&produce->cli, "%s: %s%s", name, strerror(errno),
                  produce->topic == NULL ? "; give a new topic with -t" : "");
        return false;
    }
    produce->has_read_stdin |= is_input;
    if (is_one_record(produce, name))
        sent = send_whole_file(produce, &lines);
    else if (produce->input_format != NULL && !produce->scanner.by_line)
        sent = send_framed_records(produce, &lines);
    else
        sent = send_lines(produce, &lines);
    if (!is_input)
        fclose(lines.file);
    lines_free(&lines);
    return sent;
}

/* The total stays unknown if any input is a pipe.  What cannot be read counts as empty, so that the check
 * finds a misspelt name before the other files are sent. */
static void measure_input(struct produce *produce)
{
    uint64_t bytes = 0;
    int count = produce->cli.argc;

    for (int i = 0; i < (count > 0 ? count : 1); i++) {
        bool is_input = count == 0 || strcmp(produce->cli.argv[i], "-") == 0;
        struct stat info;

        if ((is_input ? fstat(STDIN_FILENO, &info) : stat(produce->cli.argv[i], &info)) != 0 ||
            S_ISDIR(info.st_mode))
            continue;
        if (!S_ISREG(info.st_mode))
            return;
        bytes += (uint64_t)info.st_size;
    }
    produce->input_bytes = bytes;
}

/* Returns false after printing an error. */
static bool begin_transaction(struct produce *produce)
{
    struct pst_error error;

    if (pst_transactions_init(produce->producer, CLI_TIMEOUT_MS, &error) == 0 &&
        pst_transaction_begin(produce->producer, &error) == 0)
        return true;
    cli_report_error(&produce->cli, "transaction", &error);
    return false;
}

/* Returns false if the transaction was not committed. */
static bool end_produce_transaction(struct produce *produce, bool commit)
{
    struct pst_error error;

    if (commit && pst_transaction_commit(produce->producer, CLI_TIMEOUT_MS, &error) == 0)
        return true;
    if (commit)
        cli_report_error(&produce->cli, "commit", &error);
    if (pst_transaction_abort(produce->producer, CLI_TIMEOUT_MS, NULL) == 0)
        cli_error(&produce->cli, "the transaction was aborted, so none of its records was committed");
    return false;
}

/* Returns CLI_OK or CLI_USAGE. */
static int open_input_format(struct produce *produce)
{
    if (produce->cli.json || produce->key_delimiter.at != NULL || produce->delimiter.at != NULL)
        return cli_usage(&produce->cli,
                         "-J, -K and -D cannot be used with -f, which describes the whole record");
    if (!scanner_open(&produce->scanner, produce->input_format))
        return cli_usage(&produce->cli, "-f: %s", produce->scanner.problem);
    if (produce->key != NULL && scanner_has(&produce->scanner, 'k'))
        return cli_usage(&produce->cli, "-k cannot be used with a format that has %%k");
    if (produce->header_count > 0 && scanner_has(&produce->scanner, 'h'))
        return cli_usage(&produce->cli,
                         "-H, --delay and --deliver-at cannot be used with a format that has %%h");
    return CLI_OK;
}

static bool input_names_topics(const struct produce *produce)
{
    return produce->cli.json || scanner_has(&produce->scanner, 't');
}

/* Without -t, the first argument is the topic, or a file if the records name their topics.  If the file
 * system contradicts that, the argument counts as a topic only if the topic exists.  So neither a forgotten
 * topic nor a misspelt file creates a topic. */
static void take_topic_argument(struct produce *produce)
{
    struct cli *cli = &produce->cli;
    const struct pst_topics *found = NULL;
    bool is_file, is_topic;
    const char *name;
    struct stat info;

    if (produce->topic != NULL || cli->argc == 0 || strcmp(cli->argv[0], "-") == 0)
        return;
    name = cli->argv[0];
    is_file = stat(name, &info) == 0 && !S_ISDIR(info.st_mode);
    is_topic = is_file != input_names_topics(produce) && topic_name_is_valid(str_of(name)) &&
               pst_describe_topics(cli->client, &name, 1, CLI_TIMEOUT_MS, &found, NULL) == 0 &&
               found->count == 1 && found->topics[0].code == 0;
    pst_result_free(found);
    if (is_topic || (!is_file && !input_names_topics(produce))) {
        produce->topic = *cli->argv++;
        cli->argc--;
    }
}

static void warn_of_unused_delimiters(const struct produce *produce)
{
    for (int i = 0; i < produce->cli.argc; i++)
        if (!is_one_record(produce, produce->cli.argv[i]))
            return;
    if (produce->cli.argc > 0 && (produce->key_delimiter.at != NULL || produce->delimiter.at != NULL))
        cli_error(&produce->cli,
                  "-K and -D have no effect, because each file is one record; -l splits the files");
}

/* Rejects conflicting or missing flags. Returns CLI_OK or CLI_USAGE. */
static int check_options(const struct produce *produce)
{
    if (produce->cli.json && produce->schedule[0] != '\0')
        return cli_usage(&produce->cli, "--delay and --deliver-at cannot be used with -J; give each line the "
                                        "header " HEADER_DELAY_MS " or " HEADER_DELIVER_AT);
    if (produce->cli.json &&
        (produce->key != NULL || produce->key_delimiter.at != NULL || produce->null_empty ||
         produce->delimiter.at != NULL || produce->header_count > 0))
        return cli_usage(&produce->cli, "-k, -K, -D, -H and -Z cannot be used with -J, where each line has "
                                        "its own key, value and headers");
    if (produce->key_field.text != NULL &&
        (parses_fields(produce) || produce->key != NULL || produce->key_delimiter.at != NULL))
        return cli_usage(&produce->cli,
                         "--key-field cannot be used with -k, -K, -f or -J, which also give the key");
    if (produce->topic == NULL && produce->cli.argc == 0 && !input_names_topics(produce))
        return cli_usage(&produce->cli, "no topic given");
    return CLI_OK;
}

/* On any other topic the header is only data, and consumers would get the records at once. Returns false
 * after printing an error. */
static bool topic_can_schedule(const struct produce *produce)
{
    const char *topic = produce->topic;

    if (produce->schedule[0] == '\0' || may_be_delay_topic(&produce->cli, topic))
        return true;
    if (is_topic_of_jobs(&produce->cli, topic))
        cli_error(&produce->cli,
                  "%s is a queue; delay its jobs with: penstock queues send %s --delay DURATION", topic,
                  topic);
    else
        cli_error(&produce->cli,
                  "%s does not delay records; send them to a delay topic, made with: penstock topics create "
                  "%s.later -c penstock.deliver.to=%s",
                  topic, topic, topic);
    return false;
}

/* In a partition that was chosen at random, the offset may name another waiting record. */
static bool is_changed_offset_ambiguous(const struct produce *produce)
{
    if (!produce->has_several_partitions || produce->partition != PST_PARTITION_ANY || produce->key != NULL ||
        produce->key_delimiter.at != NULL || produce->key_field.text != NULL)
        return false;
    for (size_t i = 0; i < produce->header_count; i++) {
        if (schedule_header_names_offset(
                str_of_bytes(produce->headers[i].key, produce->headers[i].key_bytes)))
            return may_be_delay_topic(&produce->cli, produce->topic);
    }
    return false;
}

/* Connects, and checks the command line and the topic.  Returns CLI_OK, CLI_USAGE or CLI_FAILED. */
static int prepare_produce(struct produce *produce)
{
    int code = check_options(produce);

    if (code != CLI_OK)
        return code;
    if (!cli_connect(&produce->cli))
        return CLI_FAILED;
    take_topic_argument(produce);
    if (produce->topic == NULL && !input_names_topics(produce))
        return cli_usage(&produce->cli, "%s is a file and not a topic; give -t TOPIC", produce->cli.argv[0]);
    if (produce->topic == NULL && produce->schedule[0] != '\0')
        return cli_usage(&produce->cli, "--delay and --deliver-at need -t TOPIC");
    warn_of_unused_delimiters(produce);
    if (!topic_is_there(produce, produce->topic) || !topic_can_schedule(produce))
        return CLI_FAILED;
    if (is_changed_offset_ambiguous(produce))
        return cli_usage(&produce->cli,
                         "an offset names a waiting record only within its partition; give -p N");
    return CLI_OK;
}

/* delivery.timeout.ms limits the wait.  Scripts run kafka-console-producer under timeout(1), which signals
 * only once, so that tool then gives up on a broker that it cannot reach. */
static void await_deliveries(struct produce *produce)
{
    struct pst_error error;
    unsigned seconds = 0; /* since the signal */

    while (pst_producer_flush(produce->producer, 1000, &error) != 0) {
        if (interrupt_signal() == 0 || ++seconds < 2)
            continue;
        if (produce->format != NULL && pst_client_trouble(produce->cli.client, &error) != 0) {
            pst_producer_purge(produce->producer, PST_PURGE_ALL, NULL);
            return;
        }
        if (seconds == 2)
            cli_error(&produce->cli,
                      "still delivering the records that were read; a second signal drops them");
    }
}

static bool send_all_input(struct produce *produce)
{
    bool sent = produce->cli.argc > 0 || send_file(produce, "-");

    for (int i = 0; i < produce->cli.argc && sent && interrupt_signal() == 0; i++)
        sent = send_file(produce, produce->cli.argv[i]);
    return sent;
}

/* A dry run has no producer, because a transactional one would fence the application with the same id. */
static int preview_produce(struct produce *produce)
{
    bool is_valid = send_all_input(produce);

    produce_preview_free(&produce->preview);
    if (!is_valid)
        return CLI_FAILED;
    cli_print_preview(&produce->cli, "send to", "topic",
                      produce->topic != NULL ? produce->topic : "the input's topics", (int64_t)produce->sent,
                      "records");
    return CLI_OK;
}

/* After an error halfway through, sending the corrected input would duplicate the records before it.  Regular
 * files can be read twice, so they are checked first.  Returns false after printing an error. */
static bool check_files_first(struct produce *produce)
{
    off_t start = lseek(STDIN_FILENO, 0, SEEK_CUR);
    bool is_valid;

    cli_progress_start(&produce->progress, &produce->cli);
    produce->progress.unit = "records checked";
    is_valid = send_all_input(produce);
    cli_progress_end(&produce->progress);
    produce_preview_free(&produce->preview);
    if (is_valid && produce->has_read_stdin && lseek(STDIN_FILENO, start, SEEK_SET) < 0) {
        cli_error(&produce->cli, "standard input: %s", strerror(errno));
        is_valid = false;
    }
    if (!is_valid && produce->sent > 0)
        cli_error(&produce->cli, "nothing was sent");
    produce->input_count = produce->sent = produce->sent_bytes = produce->read_bytes = 0;
    produce->progress.shown = false;
    produce->has_checked_input = true;
    return is_valid;
}

static int run_produce(struct produce *produce)
{
    bool in_transaction = pst_config_get(produce->cli.config, "transactional.id")[0] != '\0';
    int code = prepare_produce(produce);
    struct pst_error error;
    bool sent;

    if (code != CLI_OK)
        return code;
    if (produce->cli.dry_run)
        return preview_produce(produce);
    measure_input(produce);
    if (produce->input_bytes > 0 && !in_transaction && !check_files_first(produce))
        return CLI_FAILED;
    if (pst_producer_new(produce->cli.client, produce_delivered, produce, &produce->producer, &error) != 0) {
        cli_report_error(&produce->cli, "producer", &error);
        return CLI_FAILED;
    }
    if (in_transaction && !begin_transaction(produce)) {
        pst_producer_free(produce->producer);
        return CLI_FAILED;
    }
    if (produce->input_bytes > 0) /* the writer of a pipe must not wait while the buffer has room */
        producer_enable_pacing(produce->producer);
    interrupt_catch();
    signal(SIGPIPE, SIG_IGN); /* the records must be delivered even if the reader of the output has exited */
    if (!produce->prints_offsets || !isatty(STDOUT_FILENO))
        cli_progress_start(&produce->progress, &produce->cli);
    sent = send_all_input(produce);
    await_deliveries(produce);
    print_delivered_offsets(produce);
    cli_progress_end(&produce->progress);
    if (in_transaction)
        sent = end_produce_transaction(produce, sent && produce->failed == 0 && interrupt_signal() == 0);
    pst_producer_free(produce->producer);
    if (produce->failed > 0)
        cli_error(&produce->cli, "%llu of %llu records were not delivered",
                  (unsigned long long)produce->failed, (unsigned long long)produce->sent);
    if (!sent && !in_transaction && produce->sent > produce->failed)
        cli_error(
            &produce->cli,
            "records delivered before this error: %llu; sending the same input again would duplicate them",
            (unsigned long long)(produce->sent - produce->failed));
    return sent && produce->failed == 0 ? CLI_OK : CLI_FAILED;
}

int produce_formatted_lines(const struct cli *cli, struct line_format *format)
{
    struct produce produce = {
        .cli = *cli, .topic = format->record.topic, .partition = PST_PARTITION_ANY, .format = format};
    int code;

    buf_init(&produce.checked, CHECKED_BYTES_MAX);
    code = run_produce(&produce);
    buf_free(&produce.checked);
    cli_disconnect(&produce.cli);
    return interrupt_signal() != 0 ? 128 + interrupt_signal() : code;
}

static const struct cli_syntax syntax = {
    .command = "produce", .usage = usage, .examples = examples, CLI_FLAGS(flags)};

int cli_produce(int argc, char **argv)
{
    struct produce produce = {.partition = PST_PARTITION_ANY};
    int code = cli_read(&produce.cli, &syntax, argc, argv, &produce);

    buf_init(&produce.checked, CHECKED_BYTES_MAX);
    produce_offsets_open(&produce.offsets, produce.cli.json);
    if (code == CLI_OK)
        cli_warn_of_unused_settings(
            &produce.cli, CLI_FETCH_SETTINGS "," CLI_MEMBER_SETTINGS "," CLI_COMMIT_SETTINGS ",group.id",
            "on a producer");
    if (code == CLI_OK && produce.input_format != NULL)
        code = open_input_format(&produce);
    if (code == CLI_OK)
        code = serializers_open(&produce.serializers, &produce.cli);
    if (code == CLI_OK)
        code = key_field_open(&produce.key_field, &produce.cli,
                              serializer_encodes(&produce.serializers.parts[RECORD_KEY]));
    if (code == CLI_OK)
        code = run_produce(&produce);
    if (produce.offsets.incomplete) {
        cli_error(&produce.cli, "out of memory, so some offsets were not printed");
        code = CLI_FAILED;
    }
    produce_offsets_close(&produce.offsets);
    produce_retention_free(&produce.retention);
    key_field_close(&produce.key_field);
    scanner_free(&produce.scanner);
    serializers_close(&produce.serializers);
    buf_free(&produce.checked);
    free((char *)(uintptr_t)produce.key_delimiter.at);
    free((char *)(uintptr_t)produce.delimiter.at);
    json_record_free(&produce.json);
    cli_end(&produce.cli);
    interrupt_raise();
    return code;
}
