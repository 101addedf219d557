/* Asks a registry for a schema and its references, and parses the responses. */
#include "protocol/decode/schema_fetch.h"

#include "common/bytes.h"
#include "common/http/http_client.h"
#include "common/json/json_scan.h"

#include <stdio.h>

#define SUBJECT_BYTES_MAX 1024u

struct schema_loader {
    schema_get_fn get;
    void *arg;
    struct schema *schema;
    bool names_subject; /* in a request for an ID */
    bool wants_descriptor;
    int status;          /* of the last response */
    struct arena *arena; /* the responses */
    struct buf body;
    struct buf reason;
    enum schema_kind kind;
    const char *paths[SCHEMA_REFERENCES_MAX]; /* the references that were asked for */
    size_t path_count;
    struct schema_text texts[SCHEMA_REFERENCES_MAX + 1]; /* each after its references */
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

/* Gives up because of the schema itself, which no later request would change. Returns false. */
static bool refuse_loaded_schema(struct schema_loader *loader, const char *problem)
{
    loader->schema->is_unsupported = true;
    return give_up_loading(loader, SCHEMA_UNUSABLE, problem);
}

/* A registry says what it lacks with a code such as 40403.  An unknown path gets a plain 404.
 * Returns false. */
static bool explain_missing_schema(struct schema_loader *loader)
{
    struct str code;

    json_find_members(json_checked(buf_view(&loader->body)), (const char *const[]){"error_code"}, 1, &code);
    loader->schema->is_url_wrong = code.length != 5 || !str_starts_with(code, "404");
    return give_up_loading(
        loader, SCHEMA_UNKNOWN,
        loader->schema->is_url_wrong
            ? "the server does not know the path (HTTP status 404); check the registry's URL"
            : "the registry does not have it");
}

static bool explain_registry_status(struct schema_loader *loader, int status)
{
    char proxy_note[SCHEMA_PROBLEM_BYTES];

    if (status == 0)
        return give_up_loading(loader, SCHEMA_UNREACHABLE, "");
    if (status == SCHEMA_RESPONSE_TOO_LONG)
        return refuse_loaded_schema(loader, "it is larger than 1 MB");
    if (status == 404 && loader->path_count == 0)
        return explain_missing_schema(loader);
    if (status == 404)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "the registry lacks a schema that it refers to");
    snprintf(proxy_note, sizeof proxy_note, "%.*s", STR_FORMAT(buf_view(&loader->reason)));
    buf_reset(&loader->reason);
    buf_printf(&loader->reason, "the registry responded with HTTP status %d%s", status, proxy_note);
    if (loader->path_count > 0)
        buf_printf(&loader->reason, " for the reference %.*s",
                   (int)strcspn(loader->paths[loader->path_count - 1], "?"),
                   loader->paths[loader->path_count - 1]);
    return give_up_loading(loader, SCHEMA_UNUSABLE,
                           status == 401 || status == 403 ? "; check the login and its permissions"
                           : status / 100 == 3            ? "; redirects are not followed, so correct its URL"
                                                          : "");
}

/* Returns NULL if the subject is too long or memory runs out. */
const char *schema_subject_escape(struct arena *arena, struct str subject)
{
    const char *copy;
    struct buf escaped;

    buf_init(&escaped, 4 * SUBJECT_BYTES_MAX);
    url_escape(&escaped, subject, "");
    copy = subject.length <= SUBJECT_BYTES_MAX && escaped.status == PST_OK
               ? arena_str_dup(arena, buf_view(&escaped))
               : NULL;
    buf_free(&escaped);
    return copy;
}

/* Returns the ":.NAME:" before a subject, or `otherwise`. */
static struct str context_of_subject(struct str subject, struct str otherwise)
{
    const char *end = str_starts_with(subject, ":.") ? memchr(subject.at + 2, ':', subject.length - 2) : NULL;

    return end == NULL ? otherwise : str_of_bytes(subject.at, (size_t)(end + 1 - subject.at));
}

/* Returns NULL if the reference is malformed or memory runs out. Old records need a reference also after it
 * was softly deleted. */
static const char *path_of_reference(struct schema_loader *loader, struct str context, struct str subject,
                                     struct str version)
{
    const char *prefix =
        schema_subject_escape(loader->arena, str_starts_with(subject, ":.") ? str_null() : context);
    const char *escaped = schema_subject_escape(loader->arena, subject);
    int64_t number;

    if (subject.length == 0 || prefix == NULL || escaped == NULL || str_is_null(version) ||
        !str_parse_i64(version, &number))
        return NULL;
    return arena_printf(loader->arena, "/subjects/%s%s/versions/%lld?deleted=true%s", prefix, escaped,
                        (long long)number, loader->wants_descriptor ? "&format=serialized" : "");
}

/* Returns NULL if memory runs out. */
static const char *path_of_query(struct schema_loader *loader)
{
    const struct schema_query *query = &loader->schema->query;
    const char *subject = schema_subject_escape(loader->arena, str_of(query->subject));
    const char *format = loader->wants_descriptor ? "?format=serialized" : "";
    const char *ids = query->id.bytes[0] == 0 ? "ids" : "guids";
    char id[SCHEMA_ID_TEXT_BYTES];

    if (subject == NULL)
        return NULL;
    if (query->version == SCHEMA_LATEST)
        return arena_printf(loader->arena, "/subjects/%s/versions/latest%s", subject, format);
    if (query->version != 0)
        return arena_printf(loader->arena, "/subjects/%s/versions/%d%s", subject, query->version, format);
    schema_id_format(&query->id, id);
    if (!loader->names_subject)
        return arena_printf(loader->arena, "/schemas/%s/%s%s", ids, id, format);
    return arena_printf(loader->arena, "/schemas/ids/%s%s%csubject=%s", id, format,
                        loader->wants_descriptor ? '&' : '?', subject);
}

static bool was_asked_for(const struct schema_loader *loader, const char *path)
{
    for (size_t i = 0; i < loader->path_count; i++) {
        if (strcmp(loader->paths[i], path) == 0)
            return true;
    }
    return false;
}

/* JSON is shown as it is, so decoding needs neither its schema nor the references. */
static bool needs_parsing(const struct schema_loader *loader, enum schema_kind kind)
{
    return kind != SCHEMA_JSON || loader->schema->query.is_for_encoding;
}

static bool load_schema_texts(struct schema_loader *loader, const char *path, struct str name,
                              struct str context);

static bool load_schema_reference(struct schema_loader *loader, struct str reference, struct str context)
{
    static const char *const names[] = {"subject", "version", "name"};
    struct str members[3], subject;
    const char *path;

    json_find_members(reference, names, 3, members);
    subject = json_unquote(members[0], loader->arena);
    path = path_of_reference(loader, context, subject, members[1]);
    if (path == NULL)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "one of its references is malformed");
    if (was_asked_for(loader, path))
        return true;
    if (loader->path_count == SCHEMA_REFERENCES_MAX)
        return refuse_loaded_schema(loader, "it has more than 1000 references");
    loader->paths[loader->path_count++] = path;
    return load_schema_texts(loader, path, json_unquote(members[2], loader->arena),
                             context_of_subject(subject, context));
}

static bool take_id_of_version(struct schema_loader *loader, struct str json)
{
    int64_t id;

    if (str_is_null(json) || !str_parse_i64(json, &id) || id <= 0 || id > INT32_MAX)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "the response has no ID; check the registry's URL");
    store_be32(loader->schema->id.bytes + 1, (uint32_t)id);
    return true;
}

/* Adds the texts of the references and then the schema's own. Sets the loader's kind to this schema's. */
static bool load_schema_texts(struct schema_loader *loader, const char *path, struct str name,
                              struct str context)
{
    enum { TEXT, TYPE, REFERENCES, SUBJECT, ID, COUNT };
    static const char *const names[COUNT] = {"schema", "schemaType", "references", "subject", "id"};
    struct str members[COUNT], text, reference;
    enum schema_kind kind;
    const char *copy;

    buf_reset(&loader->body);
    loader->status = loader->get(loader->arg, path, &loader->body, &loader->reason);
    if (loader->status != 200)
        return explain_registry_status(loader, loader->status);
    copy = arena_str_dup(loader->arena, buf_view(&loader->body));
    if (copy == NULL)
        return refuse_loaded_schema(loader, "it is too large");
    json_find_members(json_checked(str_of_bytes(copy, loader->body.length)), names, COUNT, members);
    text = json_unquote(members[TEXT], loader->arena);
    if (str_is_null(text))
        return give_up_loading(loader, SCHEMA_UNUSABLE,
                               "the response has no schema; check the registry's URL");
    if (!schema_kind_parse(json_unquote(members[TYPE], loader->arena), &kind))
        return refuse_loaded_schema(loader, "its type is not AVRO, PROTOBUF or JSON");
    if (loader->path_count == 0 && loader->schema->query.version != 0 &&
        !take_id_of_version(loader, members[ID]))
        return false;
    context = context_of_subject(json_unquote(members[SUBJECT], loader->arena), context);
    while (needs_parsing(loader, kind) && json_next_item(&members[REFERENCES], NULL, &reference)) {
        if (!load_schema_reference(loader, reference, context))
            return false;
    }
    loader->texts[loader->text_count++] = (struct schema_text){.name = name, .text = text};
    loader->kind = kind;
    return true;
}

static bool load_queried_texts(struct schema_loader *loader)
{
    struct str context = context_of_subject(str_of(loader->schema->query.subject), str_null());
    const char *path;

    loader->path_count = loader->text_count = 0;
    buf_reset(&loader->reason);
    arena_clear(loader->arena);
    path = path_of_query(loader);
    if (path == NULL)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "out of memory");
    if (load_schema_texts(loader, path, str_null(), context))
        return true;
    if (!loader->names_subject || loader->path_count > 0 || (loader->status != 403 && loader->status != 404))
        return false;
    /* a copied record, such as a dead letter, has the schema of another subject */
    loader->names_subject = false;
    return load_queried_texts(loader);
}

/* Returns false if the texts arrived and cannot be parsed. The loader's kind is then still theirs. */
static bool load_and_parse(struct schema_loader *loader, struct schema *schema)
{
    struct schema_source source;
    struct parsed_schema parsed;

    arena_clear(schema->arena);
    if (!load_queried_texts(loader) || !needs_parsing(loader, loader->kind))
        return true;
    buf_append_text(&loader->reason, "it cannot be parsed: ");
    source = (struct schema_source){loader->kind, loader->texts, loader->text_count};
    if (!schema_parse(&source, schema->arena, &parsed, &loader->reason))
        return false;
    schema->avro = parsed.avro;
    schema->proto = parsed.proto;
    schema->json = parsed.json;
    return true;
}

/* Every registry serves a Protobuf schema in some form. Only some can turn it into a descriptor, so that is
 * the second choice. */
static void load_in_any_form(struct schema_loader *loader, struct schema *schema)
{
    if (load_and_parse(loader, schema))
        return;
    loader->wants_descriptor = true;
    if (loader->kind != SCHEMA_PROTOBUF || !load_and_parse(loader, schema))
        refuse_loaded_schema(loader, "");
}

/* ---- the subjects of an ID ---- */

/* Gets a JSON array, which is null if the registry lacks the path or refuses it. Returns false after another
 * failure. */
static bool get_registry_list(struct schema_loader *loader, const char *path, struct str *ret)
{
    const char *copy;

    *ret = str_null();
    buf_reset(&loader->body);
    buf_reset(&loader->reason);
    loader->path_count = 0;
    if (path == NULL)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "out of memory");
    loader->status = loader->get(loader->arg, path, &loader->body, &loader->reason);
    if (loader->status == 0 || loader->status == 429 || loader->status >= 500)
        return explain_registry_status(loader, loader->status);
    if (loader->status != 200)
        return true;
    copy = arena_str_dup(loader->arena, buf_view(&loader->body));
    if (copy == NULL)
        return give_up_loading(loader, SCHEMA_UNUSABLE, "out of memory");
    *ret = json_checked(str_of_bytes(copy, loader->body.length));
    return true;
}

/* `subject` selects the ID's context, and may be empty. */
static bool get_versions_of_id(struct schema_loader *loader, int64_t id, struct str subject, struct str *ret)
{
    const char *escaped = schema_subject_escape(loader->arena, subject);

    return get_registry_list(
        loader,
        escaped == NULL ? NULL
                        : arena_printf(loader->arena, "/schemas/ids/%lld/versions?deleted=true%s%s",
                                       (long long)id, subject.length > 0 ? "&subject=" : "", escaped),
        ret);
}

/* A GUID has an ID in each context that has the schema. The first one counts. */
static bool get_versions_of_guid(struct schema_loader *loader, struct str *ret)
{
    char guid[SCHEMA_ID_TEXT_BYTES];
    struct str ids, first, members[2], context;
    int64_t id;

    schema_id_format(&loader->schema->query.id, guid);
    if (!get_registry_list(loader, arena_printf(loader->arena, "/schemas/guids/%s/ids", guid), &ids))
        return false;
    if (!json_next_item(&ids, NULL, &first))
        return true;
    json_find_members(first, (const char *const[]){"id", "context"}, 2, members);
    if (str_is_null(members[0]) || !str_parse_i64(members[0], &id))
        return true;
    context = json_unquote(members[1], loader->arena);
    return get_versions_of_id(loader, id,
                              context.length > 1
                                  ? str_of(arena_printf(loader->arena, ":%.*s:", STR_FORMAT(context)))
                                  : STR_LITERAL(""),
                              ret);
}

/* A failure shows in the loader's kind. */
static void load_schema_subjects(struct schema_loader *loader, struct schema *schema)
{
    const struct schema_query *query = &schema->query;
    struct str versions = str_null(), item, name, *subjects;
    size_t count = 0;

    arena_clear(loader->arena);
    if (!(query->id.bytes[0] == 0
              ? get_versions_of_id(loader, load_be32(query->id.bytes + 1),
                                   str_of(loader->names_subject ? query->subject : ""), &versions)
              : get_versions_of_guid(loader, &versions)))
        return;
    for (struct str rest = versions; json_next_item(&rest, NULL, &item);)
        count++;
    schema->subjects = subjects = arena_array(schema->arena, count + 1, sizeof *subjects);
    if (subjects == NULL) {
        give_up_loading(loader, SCHEMA_UNUSABLE, "out of memory");
        return;
    }
    while (json_next_item(&versions, NULL, &item)) {
        json_find_members(item, (const char *const[]){"subject"}, 1, &name);
        name = json_unquote(name, loader->arena);
        name.at = arena_str_dup(schema->arena, name);
        if (name.at != NULL)
            subjects[schema->subject_count++] = name;
    }
}

/* ---- entry point ---- */

void schema_load(schema_get_fn get, void *arg, struct schema *schema)
{
    struct schema_loader loader = {
        .get = get, .arg = arg, .schema = schema, .arena = arena_new(SCHEMA_BYTES_MAX)};
    const struct schema_query *query = &schema->query;

    loader.names_subject = query->version == 0 && query->id.bytes[0] == 0 && query->subject[0] != '\0';
    buf_init(&loader.body, HTTP_RESPONSE_BYTES_MAX);
    buf_init(&loader.reason, 4096);
    schema->id = query->id;
    schema->arena = arena_new(SCHEMA_BYTES_MAX);
    if (loader.arena == NULL || schema->arena == NULL)
        give_up_loading(&loader, SCHEMA_UNUSABLE, "out of memory");
    else
        load_in_any_form(&loader, schema);
    if (query->wants_subjects && loader.kind < SCHEMA_UNKNOWN && needs_parsing(&loader, loader.kind))
        load_schema_subjects(&loader, schema);
    schema->kind = loader.kind;
    if (!schema_is_usable(schema)) {
        snprintf(schema->problem, sizeof schema->problem, "%.*s", STR_FORMAT(buf_view(&loader.reason)));
        schema->subject_count = 0;
        arena_free(schema->arena);
        schema->arena = NULL;
    }
    buf_free(&loader.body);
    buf_free(&loader.reason);
    arena_free(loader.arena);
}
