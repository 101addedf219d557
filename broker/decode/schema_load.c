/* Asks a registry for a schema and its references, and parses the responses. */
#include "broker/decode/schema_fetch.h"

#include "broker/decode/json_scan.h"
#include "common/bytes.h"
#include "common/http/http_client.h"

#include <ctype.h>
#include <stdio.h>

#define SUBJECT_BYTES_MAX 1024u

struct schema_loader {
    schema_get_fn get;
    void *arg;
    const char *query;
    struct arena *arena; /* the responses */
    struct buf body;
    struct buf reason;
    enum schema_kind kind;
    const char *paths[SCHEMA_REFERENCES_MAX]; /* the references that were asked for */
    size_t path_count;
    struct str texts[SCHEMA_REFERENCES_MAX + 1]; /* each after its references */
    size_t text_count;
};

void schema_id_format(const struct schema_id *id, char text[SCHEMA_ID_TEXT_BYTES])
{
    const uint8_t *at = id->bytes + 1;

    if (id->bytes[0] == 0)
        snprintf(text, SCHEMA_ID_TEXT_BYTES, "%u", load_be32(at));
    else
        snprintf(text, SCHEMA_ID_TEXT_BYTES, "%08x-%04x-%04x-%04x-%04x%08x", load_be32(at), load_be16(at + 4),
                 load_be16(at + 6), load_be16(at + 8), load_be16(at + 10), load_be32(at + 12));
}

/* Returns false. */
static bool give_up_loading(struct schema_loader *loader, enum schema_kind kind, const char *problem)
{
    loader->kind = kind;
    buf_append_text(&loader->reason, problem);
    return false;
}

static bool explain_registry_status(struct schema_loader *loader, int status)
{
    if (status == 0)
        return give_up_loading(loader, SCHEMA_UNREACHABLE, "");
    if (status == SCHEMA_RESPONSE_TOO_LONG)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "it is larger than 1 MB");
    if (status == 404 && loader->path_count == 0)
        return give_up_loading(loader, SCHEMA_UNKNOWN, "the registry does not have it");
    if (status == 404)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "the registry lacks a schema that it refers to");
    buf_printf(&loader->reason, "the registry responded with HTTP status %d", status);
    return give_up_loading(loader, SCHEMA_UNUSABLE,
                           status == 401 || status == 403 ? "; check the login and its permissions"
                           : status / 100 == 3            ? "; redirects are not followed, so correct its URL"
                                                          : "");
}

/* Returns NULL if the reference is malformed or memory runs out. */
static const char *path_of_reference(struct schema_loader *loader, struct str reference)
{
    static const char *const names[] = {"subject", "version"};
    char escaped[3 * SUBJECT_BYTES_MAX + 1] = "", *at = escaped;
    struct str members[2], subject;
    int64_t version;

    json_find_members(reference, names, 2, members);
    subject = json_unquote(members[0], loader->arena);
    if (subject.length == 0 || subject.length > SUBJECT_BYTES_MAX || str_is_null(members[1]) ||
        !str_parse_i64(members[1], &version))
        return NULL;
    for (size_t i = 0; i < subject.length; i++) {
        unsigned char c = (unsigned char)subject.at[i];

        at += snprintf(at, 4, isalnum(c) || c == '-' || c == '_' || c == '.' ? "%c" : "%%%02X", c);
    }
    return arena_printf(loader->arena, "/subjects/%s/versions/%lld%s", escaped, (long long)version,
                        loader->query);
}

static bool was_asked_for(const struct schema_loader *loader, const char *path)
{
    for (size_t i = 0; i < loader->path_count; i++) {
        if (strcmp(loader->paths[i], path) == 0)
            return true;
    }
    return false;
}

/* Adds the texts of the references and then the schema's own. Sets the loader's kind to this schema's. */
static bool load_schema_texts(struct schema_loader *loader, const char *path)
{
    static const char *const names[] = {"schema", "schemaType", "references"};
    struct str members[3], text, type, reference;
    const char *copy;
    int status;

    buf_reset(&loader->body);
    status = loader->get(loader->arg, path, &loader->body, &loader->reason);
    if (status != 200)
        return explain_registry_status(loader, status);
    copy = arena_str_dup(loader->arena, buf_view(&loader->body));
    if (copy == NULL)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "it is too large");
    json_find_members(json_checked(str_of_bytes(copy, loader->body.length)), names, 3, members);
    text = json_unquote(members[0], loader->arena);
    type = json_unquote(members[1], loader->arena);
    if (str_is_null(text))
        return give_up_loading(loader, SCHEMA_UNUSABLE,
                               "the response has no schema; check the registry's URL");
    /* JSON is shown as it is, so its references are not needed */
    while (!str_equal_text(type, "JSON") && json_next_item(&members[2], NULL, &reference)) {
        path = path_of_reference(loader, reference);
        if (path == NULL)
            return give_up_loading(loader, SCHEMA_UNUSABLE, "one of its references is malformed");
        if (was_asked_for(loader, path))
            continue;
        if (loader->path_count == SCHEMA_REFERENCES_MAX)
            return give_up_loading(loader, SCHEMA_UNUSABLE, "it has more than 100 references");
        loader->paths[loader->path_count++] = path;
        if (!load_schema_texts(loader, path))
            return false;
    }
    loader->texts[loader->text_count++] = text;
    loader->kind = str_equal_text(type, "JSON")                        ? SCHEMA_JSON
                   : str_equal_text(type, "PROTOBUF")                  ? SCHEMA_PROTOBUF
                   : str_is_null(type) || str_equal_text(type, "AVRO") ? SCHEMA_AVRO
                                                                       : SCHEMA_UNUSABLE;
    return loader->kind != SCHEMA_UNUSABLE ||
           give_up_loading(loader, SCHEMA_UNUSABLE, "its type is not AVRO, PROTOBUF or JSON");
}

/* Returns false if the texts arrived and cannot be parsed. The loader's kind is then still theirs. */
static bool load_and_parse(struct schema_loader *loader, const char *id_text, struct schema *schema)
{
    char path[96];

    snprintf(path, sizeof path, "/schemas/%s/%s%s", schema->id.bytes[0] == 0 ? "ids" : "guids", id_text,
             loader->query);
    loader->path_count = loader->text_count = 0;
    buf_reset(&loader->reason);
    arena_clear(loader->arena);
    arena_clear(schema->arena);
    if (!load_schema_texts(loader, path) || loader->kind == SCHEMA_JSON)
        return true;
    buf_append_text(&loader->reason, "it cannot be parsed: ");
    if (loader->kind == SCHEMA_AVRO)
        schema->avro = avro_parse(loader->texts, loader->text_count, schema->arena, &loader->reason);
    else
        schema->proto = proto_parse(loader->texts, loader->text_count, schema->arena, &loader->reason);
    return schema->avro != NULL || schema->proto != NULL;
}

/* Every registry serves a Protobuf schema in some form. Only some can turn it into a descriptor, so that is
 * the second choice. */
static void load_in_any_form(struct schema_loader *loader, const char *id_text, struct schema *schema)
{
    if (load_and_parse(loader, id_text, schema))
        return;
    loader->query = "?format=serialized";
    if (loader->kind != SCHEMA_PROTOBUF || !load_and_parse(loader, id_text, schema))
        loader->kind = SCHEMA_UNUSABLE;
}

void schema_load(schema_get_fn get, void *arg, struct schema *schema)
{
    struct schema_loader loader = {.get = get, .arg = arg, .query = "", .arena = arena_new(SCHEMA_BYTES_MAX)};
    char id_text[SCHEMA_ID_TEXT_BYTES];

    buf_init(&loader.body, HTTP_RESPONSE_BYTES_MAX);
    buf_init(&loader.reason, 4096);
    schema_id_format(&schema->id, id_text);
    schema->arena = arena_new(SCHEMA_BYTES_MAX);
    if (loader.arena == NULL || schema->arena == NULL)
        give_up_loading(&loader, SCHEMA_UNUSABLE, "out of memory");
    else
        load_in_any_form(&loader, id_text, schema);
    schema->kind = loader.kind;
    if (!schema_is_usable(schema)) {
        snprintf(schema->problem, sizeof schema->problem, "%.*s", STR_FORMAT(buf_view(&loader.reason)));
        arena_free(schema->arena);
        schema->arena = NULL;
    }
    buf_free(&loader.body);
    buf_free(&loader.reason);
    arena_free(loader.arena);
}
