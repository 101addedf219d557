#include "broker/services/admin/search/new_part.h"

#include "broker/services/http/api_read.h"
#include "broker/services/schemas/rest/schema_source.h"
#include "common/json/json_writer.h"
#include "protocol/decode/schema_example.h"

#define ENCODED_BYTES_MAX (2u << 20)

static int32_t read_schema_number(struct json_item item)
{
    int64_t number = 0;

    json_number_in(item, 1, INT32_MAX, "a schema's ID or version must be a number from 1 to 2147483647",
                   &number);
    return (int32_t)number;
}

void new_part_read(struct json_item item, struct new_part *ret)
{
    struct schema_choice *choice = &ret->choice;
    struct json_item base64 = {0}, json = {0}, branches = {0}, id = {0}, version = {0};
    bool has_text, has_choice;

    *ret = (struct new_part){0};
    if (!JSON_READ_FIELDS(item, {"text", .text = &ret->bytes}, {"base64", .item = &base64},
                          {"json", .item = &json}, {"branches", .item = &branches},
                          {"schema_id", .item = &id}, {"version", .item = &version},
                          {"subject", .text = &choice->subject}, {"type", .text = &choice->message},
                          {"schema_in_header", .flag = &ret->is_schema_in_header}))
        return;
    has_text = !str_is_null(ret->bytes);
    /* A string may hold the JSON, because many JSON libraries would round its large numbers. */
    if (has_text + json_bytes(base64, &ret->bytes) + json_text_or_json(json, &ret->json) != 1)
        json_fail(item, "a key or value must be null, {\"text\": ...}, {\"base64\": ...} or {\"json\": ...}");
    json_text_or_json(branches, &ret->branches);
    choice->id = read_schema_number(id);
    choice->version = read_schema_number(version);
    if (choice->id != 0 && choice->version != 0)
        json_fail(item, "give either \"schema_id\" or \"version\"");
    has_choice = choice->id != 0 || choice->version != 0 || !str_is_null(choice->subject);
    if (has_choice && ret->is_schema_in_header)
        json_fail(item, "with \"schema_in_header\", only the header names the schema");
    if (str_is_null(ret->json) && (has_choice || ret->is_schema_in_header || !str_is_null(choice->message) ||
                                   !str_is_null(ret->branches)))
        json_fail(item, "only \"json\" is encoded with a schema");
}

static enum pst_status encode_for_call(struct http_call *call, enum record_part which, struct new_part *part,
                                       struct buf *to, size_t *ret_header_length, struct buf *reason)
{
    struct schema_cache *cache = schema_cache_of_call(call);
    enum pst_status status;
    struct schema_choice choice = part->choice;
    struct schema_id named;
    struct schema *schema;
    struct buf warning;
    const struct schema_input input = {
        .json = part->json, .message = part->choice.message, .branches = part->branches, .warning = &warning};

    if (cache == NULL) {
        buf_append_text(reason, "the broker knows no schemas; register one, or set schema.registry.url");
        return PST_NOT_FOUND;
    }
    if (part->is_schema_in_header) {
        if (!schema_id_of_header(part->header, &named)) {
            buf_printf(reason, "the record needs a header %.*s with a schema's GUID or ID",
                       STR_FORMAT(schema_header_name(which)));
            return PST_INVALID;
        }
        choice.id_or_guid = &named;
    }
    status = encoder_find_schema(cache, &choice, call->values[0], which, &schema, reason);
    buf_init(&warning, reason->length_max);
    if (status == PST_OK && !encoder_run(schema, &input, to, reason))
        status = PST_INVALID;
    if (status == PST_OK && part->is_schema_in_header)
        *ret_header_length = encoder_header_length(schema, buf_view(to));
    if (warning.length > 0)
        part->warning = arena_str_dup(call->arena, buf_view(&warning));
    buf_free(&warning);
    schema_unref(schema);
    return status;
}

bool new_part_encode(struct http_call *call, enum record_part which, struct new_part *part)
{
    const char *field = which == RECORD_KEY ? "key" : "value";
    size_t header_length = 0;
    const char *copy = NULL;
    struct buf bytes, reason;
    enum pst_status status;

    buf_init(&bytes, ENCODED_BYTES_MAX);
    buf_init(&reason, 8192);
    status = encode_for_call(call, which, part, &bytes, &header_length, &reason);
    if (status == PST_OK)
        copy = arena_str_dup(call->arena, buf_view(&bytes));
    if (copy != NULL) {
        part->header = str_of_bytes(copy, header_length);
        part->bytes = str_of_bytes(copy + header_length, bytes.length - header_length);
    }
    if (status != PST_OK && status != PST_NOMEM)
        http_problem(call, status == PST_IO ? 503 : 400, NULL, field, "%s: %.*s", field,
                     STR_FORMAT(buf_view(&reason)));
    else if (str_is_null(part->bytes))
        api_no_memory(call);
    buf_free(&bytes);
    buf_free(&reason);
    return !str_is_null(part->bytes);
}

static void put_schema_example(const struct schema *schema, const char *field, struct buf *to)
{
    struct buf json;

    buf_init(&json, ENCODED_BYTES_MAX);
    schema_example(&(struct parsed_schema){schema->kind, schema->avro, schema->proto, schema->json}, &json);
    json_open(to, field, '{');
    json_put_text(to, "schema_type", str_of(schema_kind_name(schema->kind)));
    json_put_text(to, "json", json.status == PST_OK ? buf_view(&json) : STR_LITERAL("{}"));
    json_close(to, '}');
    buf_free(&json);
}

bool new_part_put_example(struct http_call *call, enum record_part which)
{
    const char *field = which == RECORD_KEY ? "key" : "value";
    struct schema_cache *cache = schema_cache_of_call(call);
    enum pst_status status = PST_NOT_FOUND;
    struct schema *schema = NULL;
    struct buf reason;

    buf_init(&reason, 8192);
    if (cache != NULL)
        status =
            encoder_find_schema(cache, &(struct schema_choice){0}, call->values[0], which, &schema, &reason);
    if (status == PST_OK)
        put_schema_example(schema, field, &call->response_body);
    else if (status == PST_NOT_FOUND)
        json_put_null(&call->response_body, field);
    else
        http_problem(call, 503, NULL, field, "%.*s", STR_FORMAT(buf_view(&reason)));
    schema_unref(schema);
    buf_free(&reason);
    return status == PST_OK || status == PST_NOT_FOUND;
}
