#include "broker/services/schemas/schema_version.h"

#include "common/hex.h"
#include "common/json/emit.h"
#include "common/json/json_scan.h"
#include "common/json/json_writer.h"

#include <stdlib.h>

#define GUID_TEXT_LENGTH 36u

/* ---- JSON ---- */

bool schema_json_is_empty(struct str value)
{
    struct str item;

    if (json_kind(value) == '{' || json_kind(value) == '[')
        return !json_next_item(&value, NULL, &item);
    return value.length == 0 || json_kind(value) == 'n' || str_equal_text(value, "\"\"");
}

bool schema_json_number(struct str value, int32_t *ret)
{
    int64_t number = 0;

    if (json_kind(value) == '"')
        value = str_of_bytes(value.at + 1, value.length - 2);
    if (value.length > 0 && !str_equal_text(value, "null") && !str_parse_i64(value, &number))
        return false;
    if (number < INT32_MIN || number > INT32_MAX)
        return false;
    *ret = (int32_t)number;
    return true;
}

/* json_checked has limited the depth. */
bool schema_json_equal(struct str a, struct str b)
{
    struct str names[2] = {0}, values[2];

    if (json_kind(a) != json_kind(b) || (json_kind(a) != '{' && json_kind(a) != '['))
        return str_equal(a, b);
    while (json_next_item(&a, &names[0], &values[0])) {
        if (!json_next_item(&b, &names[1], &values[1]) || !str_equal(names[0], names[1]) ||
            !schema_json_equal(values[0], values[1]))
            return false;
    }
    return !json_next_item(&b, NULL, &values[1]);
}

struct str schema_json_member(struct str object, const char *name)
{
    struct str value = str_null();

    if (json_kind(object) == '{')
        json_find_members(object, &name, 1, &value);
    return value;
}

enum version_field {
    FIELD_SUBJECT,
    FIELD_VERSION,
    FIELD_ID,
    FIELD_TYPE,
    FIELD_REFERENCES,
    FIELD_METADATA,
    FIELD_RULES,
    FIELD_SCHEMA,
    FIELD_DELETED,
    FIELD_GUID,
    FIELD_OTHER,
};

static enum version_field version_field_named(struct str quoted)
{
    static const char *const names[FIELD_OTHER] = {"subject",    "version",  "id",      "schemaType",
                                                   "references", "metadata", "ruleSet", "schema",
                                                   "deleted",    "guid"};
    struct str name = str_of_bytes(quoted.at + 1, quoted.length - 2);
    enum version_field field = FIELD_SUBJECT;

    while (field < FIELD_OTHER && !str_equal_text(name, names[field]))
        field++;
    return field;
}

/* Returns the other fields, or a null string if out of memory. */
static struct str split_version_fields(struct str object, struct arena *arena, struct str *ret_fields)
{
    struct str name, value, kept;
    struct buf others;

    buf_init(&others, object.length);
    while (json_next_item(&object, &name, &value)) {
        enum version_field field = version_field_named(name);
        bool is_contract = (field == FIELD_METADATA || field == FIELD_RULES) && json_kind(value) == '{';

        ret_fields[field] = schema_json_is_empty(value) && !is_contract ? str_null() : value;
        if (field != FIELD_OTHER)
            continue;
        buf_put_u8(&others, ',');
        buf_append_str(&others, name);
        buf_put_u8(&others, ':');
        buf_append_str(&others, value);
    }
    kept = others.status == PST_OK ? str_of(arena_str_dup(arena, buf_view(&others))) : str_null();
    buf_free(&others);
    return kept;
}

static enum pst_status read_version_reference(struct str json, struct arena *arena,
                                              struct schema_reference *ret)
{
    struct str name = schema_json_member(json, "name");
    struct str subject = schema_json_member(json, "subject");

    if (json_kind(name) != '"' || json_kind(subject) != '"' ||
        !schema_json_number(schema_json_member(json, "version"), &ret->version))
        return PST_INVALID;
    ret->name = json_unquote(name, arena);
    ret->subject = json_unquote(subject, arena);
    return str_is_null(ret->name) || str_is_null(ret->subject) ? PST_NOMEM : PST_OK;
}

static enum pst_status read_version_references(struct str array, struct arena *arena,
                                               struct schema_version *to)
{
    enum pst_status status = PST_OK;
    struct str item;
    size_t count = 0;

    if (str_is_null(array))
        return PST_OK;
    if (json_kind(array) != '[')
        return PST_INVALID;
    for (struct str rest = array; json_next_item(&rest, NULL, &item);)
        count++;
    if (count > SCHEMA_REFERENCES_MAX)
        return PST_INVALID;
    to->references = arena_array(arena, count, sizeof *to->references);
    if (to->references == NULL)
        return PST_NOMEM;
    while (status == PST_OK && json_next_item(&array, NULL, &item))
        status = read_version_reference(item, arena, &to->references[to->reference_count++]);
    return status;
}

static bool is_absent_or_kind(struct str value, char kind)
{
    return str_is_null(value) || json_kind(value) == kind;
}

/* Returns what is wrong, or NULL. */
static const char *read_plain_version_fields(const struct str *fields, struct schema_version *to)
{
    struct str type = fields[FIELD_TYPE];

    if (!schema_json_number(fields[FIELD_ID], &to->id) ||
        !schema_json_number(fields[FIELD_VERSION], &to->number))
        return "id and version must be whole numbers up to 2147483647";
    if (json_kind(type) == '"')
        type = str_of_bytes(type.at + 1, type.length - 2);
    if (!schema_kind_parse(type, &to->kind))
        return "schemaType must be AVRO, PROTOBUF or JSON";
    if (!is_absent_or_kind(fields[FIELD_SCHEMA], '"'))
        return "the field schema must be a string with the text of the schema";
    if (!is_absent_or_kind(fields[FIELD_METADATA], '{') || !is_absent_or_kind(fields[FIELD_RULES], '{'))
        return "metadata and ruleSet must be objects";
    to->contract[CONTRACT_METADATA] = fields[FIELD_METADATA];
    to->contract[CONTRACT_RULES] = fields[FIELD_RULES];
    to->is_deleted = json_kind(fields[FIELD_DELETED]) == 't';
    return NULL;
}

enum pst_status schema_version_read(struct str json, struct arena *arena, struct schema_version *ret,
                                    const char **ret_problem)
{
    struct str fields[FIELD_OTHER + 1] = {0};

    *ret = (struct schema_version){0};
    *ret_problem = "expected a JSON object";
    if (json_kind(json) != '{')
        return PST_INVALID;
    ret->other_fields = split_version_fields(json, arena, fields);
    *ret_problem = read_plain_version_fields(fields, ret);
    if (*ret_problem != NULL)
        return PST_INVALID;
    ret->text = json_unquote(fields[FIELD_SCHEMA], arena);
    if (str_is_null(ret->text) != str_is_null(fields[FIELD_SCHEMA]) || str_is_null(ret->other_fields))
        return PST_NOMEM;
    if (!schema_guid_parse(json_unquote(fields[FIELD_GUID], arena), &ret->guid))
        ret->guid = (struct uuid){0};
    *ret_problem = "references must be a list of at most 1000 objects with name, subject and version";
    return read_version_references(fields[FIELD_REFERENCES], arena, ret);
}

void schema_version_put_place(const struct schema_version *version, struct buf *to)
{
    json_put_text(to, "subject", version->subject);
    json_put_number(to, "version", version->number);
    json_put_number(to, "id", version->id);
}

static void put_version_references(const struct schema_version *version, struct buf *to)
{
    json_open(to, "references", '[');
    for (size_t i = 0; i < version->reference_count; i++) {
        json_open(to, NULL, '{');
        json_put_text(to, "name", version->references[i].name);
        json_put_text(to, "subject", version->references[i].subject);
        json_put_number(to, "version", version->references[i].version);
        json_close(to, '}');
    }
    json_close(to, ']');
}

static void put_client_object(struct buf *to, const char *name, struct str json)
{
    if (str_is_null(json))
        return;
    json_put_name(to, str_of(name));
    buf_append_str(to, json);
}

void schema_version_put_content(const struct schema_version *version, struct str text, struct buf *to)
{
    if (version->kind != SCHEMA_AVRO)
        json_put_text(to, "schemaType", str_of(schema_kind_name(version->kind)));
    if (version->reference_count > 0)
        put_version_references(version, to);
    put_client_object(to, "metadata", version->contract[CONTRACT_METADATA]);
    put_client_object(to, "ruleSet", version->contract[CONTRACT_RULES]);
    json_put_text(to, "schema", text);
}

/* ---- GUIDs and references ---- */

static bool follows_guid_dash(size_t byte)
{
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

bool schema_guid_parse(struct str text, struct uuid *ret)
{
    const char *at = text.at;

    if (text.length != GUID_TEXT_LENGTH)
        return false;
    for (size_t i = 0; i < sizeof ret->bytes; i++, at += 2) {
        if (follows_guid_dash(i) && *at++ != '-')
            return false;
        if (hex_digit_value(at[0]) < 0 || hex_digit_value(at[1]) < 0)
            return false;
        ret->bytes[i] = (uint8_t)(hex_digit_value(at[0]) * 16 + hex_digit_value(at[1]));
    }
    return true;
}

void schema_guid_put(const struct uuid *guid, struct buf *to)
{
    json_put_name(to, STR_LITERAL("guid"));
    emit_uuid(to, guid->bytes);
}

bool schema_version_refers_to(const struct schema_version *version, struct str subject, int32_t number)
{
    for (size_t i = 0; i < version->reference_count; i++) {
        const struct schema_reference *reference = &version->references[i];

        if ((number == 0 || reference->version == number) && str_equal(reference->subject, subject))
            return true;
    }
    return false;
}

/* ---- copies; each is one block with the struct, the references and the strings ---- */

static size_t size_of_version(const struct schema_version *version)
{
    size_t size = sizeof *version + version->subject.length + version->text.length;

    size += version->contract[CONTRACT_METADATA].length + version->contract[CONTRACT_RULES].length;
    size += version->other_fields.length + version->other_keys.length;
    for (size_t i = 0; i < version->reference_count; i++)
        size += sizeof *version->references + version->references[i].name.length +
                version->references[i].subject.length;
    return size;
}

struct str schema_pack_text(char **room, struct str text)
{
    if (str_is_null(text))
        return text;
    text.at = memcpy(*room, text.at, text.length);
    *room += text.length;
    return text;
}

struct schema_version *schema_version_copy(const struct schema_version *version)
{
    size_t size = size_of_version(version);
    struct schema_version *copy = malloc(size);
    char *room;

    if (copy == NULL)
        return NULL;
    *copy = (struct schema_version){.number = version->number,
                                    .id = version->id,
                                    .guid = version->guid,
                                    .text_guid = version->text_guid,
                                    .kind = version->kind,
                                    .is_deleted = version->is_deleted,
                                    .references = (void *)(copy + 1),
                                    .reference_count = version->reference_count,
                                    .holders = 1,
                                    .size_bytes = size};
    room = (char *)(copy->references + copy->reference_count);
    copy->subject = schema_pack_text(&room, version->subject);
    copy->text = schema_pack_text(&room, version->text);
    for (enum contract_part part = 0; part < CONTRACT_PARTS; part++)
        copy->contract[part] = schema_pack_text(&room, version->contract[part]);
    memcpy(copy->contract_digests, version->contract_digests, sizeof copy->contract_digests);
    copy->other_fields = schema_pack_text(&room, version->other_fields);
    copy->other_keys = schema_pack_text(&room, version->other_keys);
    for (size_t i = 0; i < version->reference_count; i++) {
        copy->references[i].name = schema_pack_text(&room, version->references[i].name);
        copy->references[i].subject = schema_pack_text(&room, version->references[i].subject);
        copy->references[i].version = version->references[i].version;
    }
    return copy;
}

void schema_version_release(struct schema_version *version)
{
    if (--version->holders > 0)
        return;
    free(version->normal_digest);
    free(version->resolved_digest);
    free(version);
}
