#include "client/cli/records/deserializers.h"

#include "client/cli/core/print.h"
#include "client/cli/core/registry_choice.h"
#include "client/cli/core/registry_settings.h"
#include "common/json/emit.h"
#include "common/json/json_scan.h"

#include <ctype.h>
#include <unistd.h>

#define FAILURES_SHOWN  10u
#define DEFAULT_WAIT_MS 2000 /* for a registry that no flag has asked for */
#define PACK_LETTERS    "<>bBhHiIqQcs$ "

const char *cli_choose_format(const struct cli *cli, const char *flag, const char **key, const char **value)
{
    bool is_key = text_starts_with(flag, "key="), is_value = text_starts_with(flag, "value=");
    const char *name = flag + (is_key ? 4 : is_value ? 6 : 0);
    bool refines = (is_key || is_value) && *key == *value; /* as in -s avro -s key=raw */
    bool changes_key = !is_value && *key != NULL && strcmp(*key, name) != 0;
    bool changes_value = !is_key && *value != NULL && strcmp(*value, name) != 0;

    if (!refines && (changes_key || changes_value)) {
        cli_error(cli, "-s gives the %s more than one format; write -s key=FORMAT -s value=FORMAT",
                  changes_key ? "key" : "value");
        return NULL;
    }
    if (!is_value)
        *key = name;
    if (!is_key)
        *value = name;
    return name;
}

bool deserializers_choose(struct deserializers *it, const struct cli *cli, const char *flag)
{
    const char *name = cli_choose_format(cli, flag, &it->names[RECORD_KEY], &it->names[RECORD_VALUE]);
    enum decode_format format;

    if (name == NULL)
        return false;
    if (!decode_format_parse(str_of(name), &format) &&
        (name[0] == '\0' || name[strspn(name, PACK_LETTERS)] != '\0')) {
        cli_error(cli, "-s %s: expected " DECODE_FORMATS ", or a pack string such as '>q'", flag);
        return false;
    }
    return true;
}

static int name_registry(const struct cli *cli, const char *url)
{
    struct buf reason;
    int code = CLI_OK;

    if (url != NULL && !cli_registry_set("schema.registry.url", str_of(url))) {
        cli_error(cli, "out of memory");
        return CLI_FAILED;
    }
    buf_init(&reason, 4096);
    if (str_of(cli_registry_settings()->urls).length > 0 &&
        registry_settings_check(cli_registry_settings(), true, &reason) != PST_OK)
        code = cli_usage(cli, "%.*s", STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    return code;
}

int cli_open_schema_cache(const struct cli *cli, const char *url, struct schema_cache **ret)
{
    struct registry_settings settings;
    int code = name_registry(cli, url);

    *ret = NULL;
    if (code != CLI_OK)
        return code;
    settings = *cli_registry_settings();
    cli_choose_registry(cli, &settings);
    if (settings.urls == NULL || (*ret = schema_cache_new(&settings, &real_clock)) != NULL)
        return CLI_OK;
    cli_error(cli, "out of memory");
    return CLI_FAILED;
}

struct schema_cache *deserializers_registry(struct deserializers *it, const struct cli *cli)
{
    if (!it->has_sought_registry) {
        it->has_sought_registry = true;
        (void)cli_open_schema_cache(cli, NULL, &it->decoder.cache);
        it->decoder.no_registry = cli_registry_refusal() != NULL ? cli_registry_refusal() : NO_REGISTRY;
    }
    return it->decoder.cache;
}

static bool has_format(const struct deserializers *it, enum decode_format format)
{
    return it->decoder.formats[RECORD_KEY] == format || it->decoder.formats[RECORD_VALUE] == format;
}

/* Only Avro cannot do without a registry. `auto` asks the broker for one at the first schema ID. */
static int open_registry_cache(struct deserializers *it)
{
    int code = name_registry(it->cli, it->registry);
    bool is_named = str_of(cli_registry_settings()->urls).length > 0;

    if (code != CLI_OK || !(has_format(it, DECODE_AVRO) || has_format(it, DECODE_PROTOBUF) ||
                            (is_named && has_format(it, DECODE_AUTO))))
        return code;
    return deserializers_registry(it, it->cli) == NULL && has_format(it, DECODE_AVRO)
               ? cli_report_missing_registry(it->cli)
               : CLI_OK;
}

static int open_proto_files(struct deserializers *it)
{
    const char *key = it->messages[RECORD_KEY], *value = it->messages[RECORD_VALUE];
    struct buf rules, reason;
    int code = CLI_OK;

    buf_init(&rules, SIZE_MAX / 2);
    buf_init(&reason, 8192);
    if (key != NULL)
        buf_printf(&rules, "*:key=%s%s", key, value != NULL ? "," : "");
    buf_append_str(&rules, str_of(value));
    it->proto_topics = proto_topics_open(it->proto, input_file_read, buf_view(&rules), &reason);
    it->decoder.proto_topics = it->proto_topics;
    if (it->proto_topics == NULL)
        code = cli_usage(it->cli, "--proto: %.*s", STR_FORMAT(buf_view(&reason)));
    buf_free(&rules);
    buf_free(&reason);
    return code;
}

/* Returns whether anything is to be decoded. */
static bool choose_implied_formats(struct deserializers *it)
{
    if (it->names[RECORD_KEY] == NULL && it->names[RECORD_VALUE] == NULL && it->registry != NULL)
        it->names[RECORD_KEY] = it->names[RECORD_VALUE] = "auto";
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        if (it->messages[part] != NULL && it->names[part] == NULL)
            it->names[part] = "auto";
    }
    return it->names[RECORD_KEY] != NULL || it->names[RECORD_VALUE] != NULL;
}

static void begin_decoding(struct deserializers *it, const struct cli *cli)
{
    it->cli = cli;
    decoder_init(&it->decoder, NULL, NO_REGISTRY);
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        it->decoder.formats[part] = DECODE_RAW;
        if (!decode_format_parse(str_of(it->names[part]), &it->decoder.formats[part]))
            it->packs[part] = it->names[part];
        buf_init(&it->texts[part], SIZE_MAX / 2);
    }
}

int deserializers_open(struct deserializers *it, const struct cli *cli)
{
    int code;

    if ((it->proto != NULL) != (it->messages[RECORD_KEY] != NULL || it->messages[RECORD_VALUE] != NULL))
        return cli_usage(cli, "--proto and --message go together, as in --proto shop.proto --message Order");
    if (!choose_implied_formats(it))
        return CLI_OK;
    begin_decoding(it, cli);
    code = open_registry_cache(it);
    return code == CLI_OK && it->proto != NULL ? open_proto_files(it) : code;
}

/* -J keeps its form, because users try it at a terminal before they pipe it into a program. */
int deserializers_open_for_output(struct deserializers *it, const struct cli *cli)
{
    int code = deserializers_open(it, cli);

    if (code != CLI_OK || cli->json || isatty(STDOUT_FILENO) != 1)
        return code;
    if (it->cli == NULL)
        begin_decoding(it, cli);
    if (!has_format(it, DECODE_AUTO) && !has_format(it, DECODE_AVRO) && !has_format(it, DECODE_PROTOBUF))
        cli_registry_set_default_timeout(DEFAULT_WAIT_MS);
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++)
        it->is_by_default[part] = it->names[part] == NULL;
    return CLI_OK;
}

void deserializers_require(struct deserializers *it, bool needs_key, bool needs_value)
{
    it->refuses = REFUSES_ALL_PROBLEMS;
    it->decoder.has_no_miss_limit = true; /* or bad records would make a good one fail */
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        if (!(part == RECORD_KEY ? needs_key : needs_value)) {
            it->decoder.formats[part] = DECODE_RAW;
            it->packs[part] = NULL;
        }
    }
}

void deserializers_close(struct deserializers *it)
{
    if (it->failures > FAILURES_SHOWN)
        cli_error(it->cli, "%llu keys and values could not be decoded, and were printed as they are",
                  (unsigned long long)it->failures);
    decoder_free(&it->decoder);
    proto_topics_free(it->proto_topics);
    schema_cache_free(it->decoder.cache);
    buf_free(&it->texts[RECORD_KEY]);
    buf_free(&it->texts[RECORD_VALUE]);
}

static void append_packed_number(struct buf *to, struct str bytes, bool is_signed, bool is_little_endian)
{
    unsigned unused_bits = 64 - 8 * (unsigned)bytes.length;
    uint64_t value = 0;

    for (size_t i = 0; i < bytes.length; i++)
        value = value << 8 | (uint8_t)bytes.at[is_little_endian ? bytes.length - 1 - i : i];
    if (is_signed)
        emit_signed(to, (int64_t)(value << unused_bits) >> unused_bits);
    else
        emit_unsigned(to, value);
}

/* Applies one of kcat's pack strings. Returns NULL, or a static message that says what is wrong. */
static const char *unpack_as_kcat(const char *pack, struct str rest, struct buf *to)
{
    bool is_little_endian = false;

    for (; *pack != '\0'; pack++) {
        int letter = tolower((unsigned char)*pack);
        size_t length = letter == 's'   ? rest.length
                        : letter == 'q' ? 8
                        : letter == 'i' ? 4
                        : letter == 'h' ? 2
                                        : isalpha(letter) != 0;

        if (length > rest.length)
            return "it is shorter than the pack string needs";
        if (letter == '$' && rest.length > 0)
            return "it is longer than the pack string allows";
        if (letter == '<' || letter == '>')
            is_little_endian = letter == '<';
        else if (letter == ' ')
            buf_put_u8(to, ' ');
        else if (letter == 's' || letter == 'c')
            buf_append(to, rest.at, length);
        else if (length > 0)
            append_packed_number(to, str_of_bytes(rest.at, length), letter == *pack, is_little_endian);
        rest = str_of_bytes(rest.at + length, rest.length - length);
    }
    return NULL;
}

/* Some 64-bit numbers begin with the ID of a real schema, which may even fit their last three bytes. */
static bool is_number_like_schema(struct deserializers *it, const char *topic, enum record_part part,
                                  const struct decoded *decoded)
{
    struct schema_query query = {.id = decoded->schema, .wants_subjects = true};
    struct schema *schema;
    bool is_of_topic = false;

    if (!decoded->may_be_number || it->decoder.cache == NULL || str_is_null(decoded->json))
        return false;
    subject_of_topic(str_of(topic), part, query.subject);
    schema = schema_cache_fetch(it->decoder.cache, &query);
    for (size_t i = 0; schema != NULL && i < schema->subject_count; i++)
        is_of_topic |= str_equal_text(schema->subjects[i], query.subject);
    schema_unref(schema);
    return !is_of_topic;
}

static void deserialize_part(struct deserializers *it, const char *topic, const struct record *record,
                             enum record_part part, struct deserialized *ret)
{
    struct str bytes = bytes_of_part(record, part);
    struct buf *text = &it->texts[part];

    *ret = (struct deserialized){.is_json = it->packs[part] == NULL};
    buf_reset(text);
    decoder_run(&it->decoder, record, part, NULL, &ret->decoded);
    if (it->is_by_default[part] &&
        (!ret->decoded.has_schema || is_number_like_schema(it, topic, part, &ret->decoded)))
        ret->decoded = (struct decoded){.format = DECODE_RAW};
    if (!str_is_null(ret->decoded.json))
        json_append_one_line(text, ret->decoded.json);
    else if (it->packs[part] != NULL && !str_is_null(bytes))
        ret->decoded.problem = unpack_as_kcat(it->packs[part], bytes, text);
    else
        return;
    if (text->status != PST_OK)
        ret->decoded.problem = "out of memory";
    if (ret->decoded.problem == NULL)
        ret->text = buf_view(text);
}

/* With -J, each line marks its own guesses. */
static void report_first_guess(struct deserializers *it, const struct pst_message *message,
                               enum record_part part, const struct decoded *decoded)
{
    const char *word = part == RECORD_KEY ? "key" : "value";

    if (!decoded->is_guess || it->has_reported_guess[part] || it->cli->json || it->cli->quiet)
        return;
    it->has_reported_guess[part] = true;
    cli_error(it->cli,
              "%s %d offset %lld: the %s is printed as %s, which is a guess; -s %s=FORMAT chooses the format",
              message->topic, message->partition, (long long)message->offset, word,
              decode_format_name(decoded->format), word);
}

struct record record_of_message(const struct pst_message *message)
{
    return (struct record){.offset = message->offset,
                           .timestamp_ms = message->timestamp_ms,
                           .key = str_of_bytes(message->key, message->key_bytes),
                           .value = str_of_bytes(message->value, message->value_bytes),
                           .raw_headers = str_of_bytes(message->raw_headers, message->raw_headers_bytes)};
}

/* Returns how long it has waited for schemas. */
static int64_t fetch_record_schemas(struct deserializers *it, const char *topic, const struct record *record)
{
    enum decode_format *formats = it->decoder.formats;
    int64_t began_us;

    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        if (it->is_by_default[part])
            formats[part] =
                it->wasted_us[part] < DEFAULT_WAIT_MS * 1000 / 2 && record_has_likely_schema(record, part)
                    ? DECODE_AUTO
                    : DECODE_RAW;
        if (!it->has_sought_registry && formats[part] == DECODE_AUTO &&
            record_has_likely_schema(record, part))
            deserializers_registry(it, it->cli);
    }
    decoder_set_topic(&it->decoder, str_of(topic));
    if (decoder_is_ready(&it->decoder, record))
        return 0;
    began_us = cli_now_us();
    decoder_fetch(&it->decoder);
    return cli_now_us() - began_us;
}

static void excuse_default_failure(struct deserializers *it, const struct pst_message *message,
                                   enum record_part part, struct decoded *decoded)
{
    /* A terminal without a size is a script's, which would mix the note with the records. */
    if (!it->has_reported_default && !it->cli->quiet && cli_terminal_width(stdout) > 0)
        cli_error(it->cli, "%s %d offset %lld: the %s seems to have a schema, but is printed as it is: %s",
                  message->topic, message->partition, (long long)message->offset,
                  part == RECORD_KEY ? "key" : "value", decoded->problem);
    it->has_reported_default = true;
    decoded->problem = NULL;
}

/* A binary UUID or number that begins with zeros looks like the id of a schema. */
static const char *advise_of_format(const struct deserializers *it, enum record_part part,
                                    const struct decoded *decoded)
{
    if (!decoded->has_schema || decoded->format != DECODE_AUTO || it->decoder.formats[part] != DECODE_AUTO)
        return "";
    return part == RECORD_KEY ? "; if it has no schema, choose the format, as in -s key=uuid"
                              : "; if it has no schema, choose the format, as in -s value=uuid";
}

void deserializers_run(struct deserializers *it, const struct pst_message *message,
                       struct deserialized ret[2])
{
    const struct record record = record_of_message(message);
    int64_t waited_us = fetch_record_schemas(it, message->topic, &record);

    it->problem = NULL;
    it->is_registry_problem = false;
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        deserialize_part(it, message->topic, &record, part, &ret[part]);
        report_first_guess(it, message, part, &ret[part].decoded);
        if (it->decoder.formats[part] == DECODE_AUTO && str_is_null(ret[part].text))
            it->wasted_us[part] += waited_us;
        if (it->is_by_default[part] && ret[part].decoded.problem != NULL)
            excuse_default_failure(it, message, part, &ret[part].decoded);
        if (ret[part].decoded.problem == NULL)
            continue;
        /* The default registry may only have been down, so the record is not to blame. */
        ret[part].decoded.is_registry_problem |= ret[part].decoded.needs_registry &&
                                                 cli_registry_refusal() != NULL &&
                                                 it->decoder.formats[part] != DECODE_AUTO;
        if (it->refuses == REFUSES_ALL_PROBLEMS ||
            (it->refuses == REFUSES_REGISTRY_PROBLEMS && ret[part].decoded.is_registry_problem)) {
            if (!it->is_registry_problem)
                snprintf(it->problem_text, sizeof it->problem_text, "its %s: %s%s",
                         part == RECORD_KEY ? "key" : "value", ret[part].decoded.problem,
                         advise_of_format(it, part, &ret[part].decoded));
            it->problem = it->problem_text;
            it->is_registry_problem |= ret[part].decoded.is_registry_problem ||
                                       (ret[part].decoded.needs_registry && !it->may_lack_registry);
        } else if (++it->failures <= FAILURES_SHOWN) {
            cli_error(it->cli, "%s %d offset %lld: the %s is printed as it is: %s", message->topic,
                      message->partition, (long long)message->offset, part == RECORD_KEY ? "key" : "value",
                      ret[part].decoded.problem);
        }
    }
}

struct str deserializers_show(struct deserializers *it, const char *topic, int32_t partition,
                              const struct record *record, enum record_part part)
{
    struct pst_message message = {.topic = topic,
                                  .partition = partition,
                                  .offset = record->offset,
                                  .raw_headers = record->raw_headers.at,
                                  .raw_headers_bytes = record->raw_headers.length};
    struct str bytes = bytes_of_part(record, part);
    struct deserialized parts[2];

    if (it->cli == NULL)
        return bytes;
    *(part == RECORD_KEY ? &message.key : &message.value) = bytes.at;
    *(part == RECORD_KEY ? &message.key_bytes : &message.value_bytes) = bytes.length;
    deserializers_run(it, &message, parts);
    return str_is_null(parts[part].text) ? bytes : parts[part].text;
}
