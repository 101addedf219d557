#include "client/cli/records/serializers.h"

#include "client/cli/core/registry_choice.h"
#include "client/cli/records/deserializers.h"
#include "common/json/emit.h"

static const char *const part_words[] = {[RECORD_KEY] = "key", [RECORD_VALUE] = "value"};

bool serializers_choose(struct serializers *it, const struct cli *cli, const char *flag)
{
    return cli_choose_format(cli, flag, &it->parts[RECORD_KEY].format, &it->parts[RECORD_VALUE].format) !=
           NULL;
}

/* Reads ID, SUBJECT or SUBJECT@VERSION. */
static bool parse_schema_choice(const char *text, struct schema_choice *choice)
{
    const char *at = strrchr(text, '@');
    int64_t number = 0;

    if (str_parse_i64(str_of(text), &number)) {
        choice->id = (int32_t)number;
    } else {
        choice->subject = at == NULL ? str_of(text) : str_of_bytes(text, (size_t)(at - text));
        if (at == NULL || strcmp(at, "@latest") == 0)
            return true;
        str_parse_i64(str_of(at + 1), &number);
        choice->version = (int32_t)number;
    }
    return number > 0 && number <= INT32_MAX;
}

static int open_serializer(struct serializer *it, const struct cli *cli, const char *word)
{
    if (it->format == NULL && (it->schema != NULL || it->message != NULL))
        it->format = "auto";
    if (it->format == NULL)
        return CLI_OK;
    if (!decode_format_parse(str_of(it->format), &it->choice.format) || it->choice.format > DECODE_JSON)
        return cli_usage(cli, "-s %s: expected avro, protobuf, json, auto or raw", it->format);
    if (it->schema != NULL && !parse_schema_choice(it->schema, &it->choice))
        return cli_usage(cli, "--%s-schema %s: expected an ID, SUBJECT or SUBJECT@VERSION", word, it->schema);
    buf_init(&it->found_topic, SCHEMA_SUBJECT_BYTES);
    buf_init(&it->bytes, DECODE_BYTES_MAX);
    return CLI_OK;
}

bool serializer_encodes(const struct serializer *it)
{
    return it->format != NULL && it->choice.format != DECODE_RAW;
}

int serializers_open(struct serializers *it, const struct cli *cli)
{
    struct serializer *key = &it->parts[RECORD_KEY], *value = &it->parts[RECORD_VALUE];
    int code = open_serializer(key, cli, "key");

    buf_init(&it->problem, 16384);
    buf_init(&it->warning, 16384);
    buf_init(&it->quoted, DECODE_BYTES_MAX);
    if (it->registry != NULL && key->format == NULL && value->format == NULL)
        value->format = "auto";
    if (code == CLI_OK)
        code = open_serializer(value, cli, "value");
    if (code != CLI_OK || (!serializer_encodes(key) && !serializer_encodes(value)))
        return code;
    code = cli_open_schema_cache(cli, it->registry, &it->cache);
    if (code == CLI_OK && it->cache == NULL)
        return cli_report_missing_registry(cli);
    return code;
}

void serializers_close(struct serializers *it)
{
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        schema_unref(it->parts[part].found);
        buf_free(&it->parts[part].found_topic);
        buf_free(&it->parts[part].bytes);
    }
    schema_cache_free(it->cache);
    buf_free(&it->problem);
    buf_free(&it->warning);
    buf_free(&it->quoted);
}

/* Returns the header whose schema the line was decoded with, or NULL. Consumers use the last one. */
static struct pst_header *find_schema_header(const struct json_record *line, enum record_part part,
                                             struct schema_id *ret)
{
    const struct json_part *given = &line->parts[part];

    for (size_t i = line->record.header_count; given->has_schema && i-- > 0;) {
        struct pst_header *header = &line->headers[i];
        struct schema_id id;

        if (!str_equal(str_of_bytes(header->key, header->key_bytes), schema_header_name(part)))
            continue;
        if (!schema_id_of_header(str_of_bytes(header->value, header->value_bytes), &id) ||
            (given->schema_id != 0 &&
             (id.bytes[0] != 0 || load_be32(id.bytes + 1) != (uint32_t)given->schema_id)))
            return NULL;
        *ret = id;
        return header;
    }
    return NULL;
}

/* A flag overrides the schema that a line names. A GUID that the registry lacks is another registry's, and
 * gives way to the subject's latest version. `in_header` may be zero. */
static bool find_part_schema(struct serializers *all, enum record_part part, struct str topic,
                             int32_t id_of_line, const struct schema_id *in_header)
{
    struct serializer *it = &all->parts[part];
    struct schema_choice choice = it->choice;
    size_t problem_length = all->problem.length;
    enum pst_status status;

    if (it->schema == NULL)
        choice.id = id_of_line;
    if (choice.id == 0 && in_header->bytes[0] != 0)
        choice.id_or_guid = in_header;
    if (it->found != NULL && it->found_id == choice.id &&
        memcmp(&it->found_in_header, in_header, sizeof *in_header) == 0 &&
        str_equal(buf_view(&it->found_topic), topic))
        return true;
    schema_unref(it->found);
    it->found_id = choice.id;
    it->found_in_header = *in_header;
    buf_reset(&it->found_topic);
    buf_append_str(&it->found_topic, topic);
    status = encoder_find_schema(all->cache, &choice, topic, part, &it->found, &all->problem);
    if (status == PST_NOT_FOUND && choice.id_or_guid != NULL) {
        all->problem.length = problem_length;
        status = encoder_find_schema(all->cache, &it->choice, topic, part, &it->found, &all->problem);
    }
    return status == PST_OK;
}

/* A string is the value itself if the schema allows that. Otherwise it may hold JSON, as `consume -J` prints
 * it without -s. */
static bool encode_given_part(struct serializers *all, struct serializer *it, const struct json_part *given)
{
    struct schema_input input = {.message = it->message != NULL ? str_of(it->message) : given->type,
                                 .branches = given->branches,
                                 .is_decoded = given->has_schema,
                                 .warning = &all->warning};
    struct str json = str_is_null(given->text) ? STR_LITERAL("null") : given->text;
    size_t problem_length = all->problem.length;

    buf_reset(&it->bytes);
    if (given->is_string) {
        buf_reset(&all->quoted);
        emit_text(&all->quoted, json);
        input.json = buf_view(&all->quoted);
        if (encoder_run(it->found, &input, &it->bytes, &all->problem))
            return true;
        if (json_kind(json) != '{' && json_kind(json) != '[')
            return false;
        all->problem.length = problem_length;
        buf_reset(&it->bytes);
    }
    input.json = json;
    return encoder_run(it->found, &input, &it->bytes, &all->problem);
}

/* Consumers would prefer the header to the ID before the new data. */
static void drop_schema_header(struct json_record *line, enum record_part part)
{
    size_t kept = 0;

    for (size_t i = 0; i < line->record.header_count; i++) {
        if (!str_equal(str_of_bytes(line->headers[i].key, line->headers[i].key_bytes),
                       schema_header_name(part)))
            line->headers[kept++] = line->headers[i];
    }
    line->record.header_count = kept;
}

static bool serialize_part(struct serializers *all, enum record_part part, struct pst_record *record,
                           struct json_record *line)
{
    const void **bytes = part == RECORD_KEY ? &record->key : &record->value;
    size_t *length = part == RECORD_KEY ? &record->key_bytes : &record->value_bytes;
    const struct json_part *given =
        line != NULL ? &line->parts[part] : &(struct json_part){str_of_bytes(*bytes, *length)};
    struct serializer *it = &all->parts[part];
    struct pst_header *header = NULL;
    struct schema_id in_header = {0};

    if (it->format == NULL && given->has_schema && !given->has_bytes && !given->is_undecoded) {
        buf_reset(&all->problem);
        buf_printf(&all->problem,
                   "the %s was decoded with a schema; add -s %s=auto to encode it again, or -s %s=raw to "
                   "send its JSON",
                   part_words[part], part_words[part], part_words[part]);
        return false;
    }
    if (!serializer_encodes(it) || given->is_undecoded ||
        (str_is_null(given->text) && (given->has_bytes || !given->has_schema)))
        return true;
    buf_reset(&all->problem);
    buf_append_text(&all->problem, part == RECORD_KEY ? "key: " : "value: ");
    if (line != NULL && it->schema == NULL)
        header = find_schema_header(line, part, &in_header);
    if (!find_part_schema(all, part, str_of(record->topic), given->schema_id, &in_header) ||
        !encode_given_part(all, it, given))
        return false;
    *bytes = it->bytes.at;
    *length = it->bytes.length;
    if (header != NULL && it->found->id.bytes[0] == in_header.bytes[0]) { /* both IDs, or both GUIDs */
        header->value = it->bytes.at;
        header->value_bytes = encoder_header_length(it->found, buf_view(&it->bytes));
        *bytes = it->bytes.at + header->value_bytes;
        *length -= header->value_bytes;
    } else if (line != NULL) {
        drop_schema_header(line, part);
    }
    return true;
}

bool serializers_run(struct serializers *it, struct pst_record *record, struct json_record *line)
{
    if (it->cache == NULL && line == NULL)
        return true;
    return serialize_part(it, RECORD_KEY, record, line) && serialize_part(it, RECORD_VALUE, record, line);
}
