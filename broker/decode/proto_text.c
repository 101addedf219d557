/* Reads the messages and enums of a .proto file: proto2, proto3 or an edition. The registry has validated the
 * file, so options, services and extensions are only skipped. */
#include "broker/decode/proto_internal.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

struct proto_lexer {
    struct proto_builder *builder;
    struct str text;
    struct str token; /* a name with its dots, a number, a string or a symbol; empty at the end */
    bool is_proto3;
};

static const char *const scalar_names[] = {
    [PROTO_DOUBLE] = "double",   [PROTO_FLOAT] = "float",       [PROTO_INT64] = "int64",
    [PROTO_UINT64] = "uint64",   [PROTO_INT32] = "int32",       [PROTO_FIXED64] = "fixed64",
    [PROTO_FIXED32] = "fixed32", [PROTO_BOOL] = "bool",         [PROTO_STRING] = "string",
    [PROTO_BYTES] = "bytes",     [PROTO_UINT32] = "uint32",     [PROTO_SFIXED32] = "sfixed32",
    [PROTO_SINT32] = "sint32",   [PROTO_SFIXED64] = "sfixed64", [PROTO_SINT64] = "sint64"};

/* ---- tokens ---- */

static bool is_proto_word_character(char c)
{
    return isalnum((unsigned char)c) || c == '_' || c == '.';
}

static const char *skip_proto_comments(const char *at, const char *end)
{
    for (;;) {
        const char *close;

        while (at < end && (isspace((unsigned char)*at) || (unsigned char)*at >= 0x80))
            at++; /* outside comments and strings, only a byte order mark is not ASCII */
        if (end - at < 2 || at[0] != '/' || (at[1] != '/' && at[1] != '*'))
            return at;
        close = at[1] == '/' ? memchr(at, '\n', (size_t)(end - at))
                             : memmem(at + 2, (size_t)(end - at - 2), "*/", 2);
        at = close == NULL ? end : close + (at[1] == '/' ? 1 : 2);
    }
}

/* Moves to the next token, and returns the one that was current. */
static struct str next_proto_token(struct proto_lexer *lexer)
{
    struct str taken = lexer->token;
    const char *end = lexer->text.at + lexer->text.length;
    const char *first = skip_proto_comments(taken.at + taken.length, end), *at = first;

    if (at < end && (*at == '"' || *at == '\'')) {
        for (at++; at < end && *at != *first; at++) {
            if (*at == '\\' && at + 1 < end)
                at++;
        }
        if (at < end) /* the closing quote */
            at++;
    } else if (at < end && !is_proto_word_character(*at)) {
        at++;
    } else {
        while (at < end && is_proto_word_character(*at))
            at++;
    }
    lexer->token = str_of_bytes(first, (size_t)(at - first));
    return taken;
}

static bool accept_proto(struct proto_lexer *lexer, const char *token)
{
    if (!str_equal_text(lexer->token, token))
        return false;
    next_proto_token(lexer);
    return true;
}

static bool refuse_proto_token(struct proto_lexer *lexer, const char *expected)
{
    unsigned line = 1;

    for (const char *at = lexer->text.at; at < lexer->token.at; at++)
        line += *at == '\n';
    return proto_refuse(lexer->builder, "line %u: expected %s", line, expected);
}

static bool expect_proto(struct proto_lexer *lexer, const char *token)
{
    return accept_proto(lexer, token) || refuse_proto_token(lexer, token);
}

static bool expect_proto_name(struct proto_lexer *lexer, struct str *ret)
{
    *ret = lexer->token;
    if (ret->length == 0 || !is_proto_word_character(ret->at[0]))
        return refuse_proto_token(lexer, "a name");
    next_proto_token(lexer);
    return true;
}

/* Reads "= NUMBER". */
static bool expect_proto_number(struct proto_lexer *lexer, int64_t *ret)
{
    bool is_negative;
    char text[24], *end;

    if (!expect_proto(lexer, "="))
        return false;
    is_negative = accept_proto(lexer, "-");
    snprintf(text, sizeof text, "%.*s", STR_FORMAT(lexer->token));
    *ret = strtoll(text, &end, 0);
    if (!isdigit((unsigned char)text[0]) || *end != '\0')
        return refuse_proto_token(lexer, "a number");
    *ret = is_negative ? -*ret : *ret;
    next_proto_token(lexer);
    return true;
}

/* Skips up to and including `last`, which is ';', ']' or '}', outside of any brackets that open on the way.
 */
static bool skip_proto_through(struct proto_lexer *lexer, char last)
{
    int64_t depth = 0;

    while (lexer->token.length > 0) {
        char c = next_proto_token(lexer).at[0];

        depth += c == '{' || c == '[' ? 1 : c == '}' || c == ']' ? -1 : 0;
        if (c == last && depth <= 0)
            return true;
    }
    return refuse_proto_token(lexer, (char[]){last, '\0'});
}

static bool skip_field_options(struct proto_lexer *lexer)
{
    return !str_equal_text(lexer->token, "[") || skip_proto_through(lexer, ']');
}

/* ---- declarations ---- */

static bool parse_proto_body(struct proto_lexer *lexer, struct proto_type *message, uint32_t oneof,
                             unsigned depth);

static bool expect_field_type(struct proto_lexer *lexer, struct proto_field *field)
{
    if (!expect_proto_name(lexer, &field->type_name))
        return false;
    for (size_t kind = 0; kind < sizeof scalar_names / sizeof scalar_names[0]; kind++) {
        if (str_equal_text(field->type_name, scalar_names[kind])) {
            field->kind = (enum proto_kind)kind;
            field->type_name = str_null();
            break;
        }
    }
    return true;
}

/* Reads the rest of "map<KEY, VALUE> name = 1". Java's serializer does not count the implied message. */
static bool parse_proto_map(struct proto_lexer *lexer, struct proto_type *message)
{
    struct proto_field key = {.number = 1}, value = {.number = 2}, field = {.is_repeated = true};
    struct proto_type *entry;
    struct str name;

    if (!expect_field_type(lexer, &key) || !expect_proto(lexer, ",") || !expect_field_type(lexer, &value) ||
        !expect_proto(lexer, ">") || !expect_proto_name(lexer, &name) ||
        !expect_proto_number(lexer, &field.number) || !skip_field_options(lexer) || !expect_proto(lexer, ";"))
        return false;
    entry = proto_add_type(lexer->builder, message, STR_LITERAL("<entry>"), false);
    if (entry == NULL)
        return false;
    entry->form = PROTO_AS_MAP_ENTRY;
    field.of = entry;
    return proto_add_field(lexer->builder, entry, STR_LITERAL("key"), &key) != NULL &&
           proto_add_field(lexer->builder, entry, STR_LITERAL("value"), &value) != NULL &&
           proto_add_field(lexer->builder, message, name, &field) != NULL;
}

/* A group declares a message, and a field whose name is the message's in lower case. */
static bool parse_proto_group(struct proto_lexer *lexer, struct proto_type *message, struct str name,
                              struct proto_field *field, unsigned depth)
{
    struct proto_type *group = proto_add_type(lexer->builder, message, name, true);
    struct proto_field *added;

    field->type_name = name;
    added = group == NULL ? NULL : proto_add_field(lexer->builder, message, name, field);
    if (added == NULL)
        return false;
    for (size_t i = 0; i < added->label.length; i++)
        ((char *)(uintptr_t)added->label.at)[i] = (char)tolower((unsigned char)added->label.at[i]);
    return parse_proto_body(lexer, group, 0, depth + 1);
}

/* Karapace prints the descriptor of "map<K, V> my_map" as "repeated .MESSAGE.MyMapEntry my_map", and drops
 * the option that marks the entry. */
static bool is_named_like_entry(const struct proto_type *message, struct str type_name, struct str name)
{
    size_t at = message->name.length + 2;

    if (type_name.length < at || type_name.at[0] != '.' || type_name.at[at - 1] != '.' ||
        !str_equal(str_of_bytes(type_name.at + 1, at - 2), message->name))
        return false;
    for (size_t i = 0; i < name.length; i++) {
        int expected = i == 0 || name.at[i - 1] == '_' ? toupper((unsigned char)name.at[i]) : name.at[i];

        if (expected != '_' && (at == type_name.length || type_name.at[at++] != expected))
            return false;
    }
    return str_equal_text(str_of_bytes(type_name.at + at, type_name.length - at), "Entry");
}

static bool parse_proto_field(struct proto_lexer *lexer, struct proto_type *message, uint32_t oneof,
                              unsigned depth)
{
    struct proto_field field = {.oneof = oneof, .is_repeated = accept_proto(lexer, "repeated")};
    struct str name;

    field.has_presence =
        accept_proto(lexer, "optional") || accept_proto(lexer, "required") || !lexer->is_proto3;
    if (!expect_field_type(lexer, &field))
        return false;
    if (str_equal_text(field.type_name, "map") && accept_proto(lexer, "<"))
        return parse_proto_map(lexer, message);
    if (!expect_proto_name(lexer, &name) || !expect_proto_number(lexer, &field.number) ||
        !skip_field_options(lexer))
        return false;
    if (str_equal_text(field.type_name, "group") && str_equal_text(lexer->token, "{"))
        return parse_proto_group(lexer, message, name, &field, depth);
    field.may_be_map = field.is_repeated && is_named_like_entry(message, field.type_name, name);
    return expect_proto(lexer, ";") && proto_add_field(lexer->builder, message, name, &field) != NULL;
}

static bool parse_proto_enum(struct proto_lexer *lexer, struct proto_type *type)
{
    bool is_valid = expect_proto(lexer, "{");

    type->is_enum = true;
    while (is_valid && !accept_proto(lexer, "}")) {
        struct proto_field value = {0};
        struct str name;

        if (accept_proto(lexer, "option") || accept_proto(lexer, "reserved"))
            is_valid = skip_proto_through(lexer, ';');
        else if (!accept_proto(lexer, ";"))
            is_valid = expect_proto_name(lexer, &name) && expect_proto_number(lexer, &value.number) &&
                       skip_proto_through(lexer, ';') &&
                       proto_add_field(lexer->builder, type, name, &value) != NULL;
    }
    return is_valid;
}

/* Reads one of the declarations that both files and messages may have. Returns false if none comes next;
 * the caller checks the builder for errors. */
static bool accept_proto_declaration(struct proto_lexer *lexer, struct proto_type *parent, unsigned depth)
{
    bool is_enum;
    struct proto_type *type;
    struct str name;

    if (accept_proto(lexer, ";") || accept_proto(lexer, "export") || accept_proto(lexer, "local"))
        return true;
    if (accept_proto(lexer, "option")) {
        if (accept_proto(lexer, "map_entry") && accept_proto(lexer, "=") && accept_proto(lexer, "true"))
            parent->form = PROTO_AS_MAP_ENTRY;
        skip_proto_through(lexer, ';');
        return true;
    }
    if (accept_proto(lexer, "extend")) {
        skip_proto_through(lexer, '}');
        return true;
    }
    is_enum = accept_proto(lexer, "enum");
    if (!is_enum && !accept_proto(lexer, "message"))
        return false;
    type = expect_proto_name(lexer, &name) ? proto_add_type(lexer->builder, parent, name, !is_enum) : NULL;
    if (type != NULL && is_enum)
        parse_proto_enum(lexer, type);
    else if (type != NULL)
        parse_proto_body(lexer, type, 0, depth + 1);
    return true;
}

/* Reads the braces of a message, or of one of its oneofs. */
static bool parse_proto_body(struct proto_lexer *lexer, struct proto_type *message, uint32_t oneof,
                             unsigned depth)
{
    struct str name;

    if (depth > PROTO_NESTING_MAX)
        return proto_refuse(lexer->builder, "its messages are nested too deeply");
    expect_proto(lexer, "{");
    while (!lexer->builder->failed && !accept_proto(lexer, "}")) {
        if (accept_proto(lexer, "reserved") || accept_proto(lexer, "extensions"))
            skip_proto_through(lexer, ';');
        else if (accept_proto(lexer, "oneof") && expect_proto_name(lexer, &name))
            parse_proto_body(lexer, message, ++message->oneof_count, depth + 1);
        else if (!accept_proto_declaration(lexer, message, depth))
            parse_proto_field(lexer, message, oneof, depth);
    }
    return !lexer->builder->failed;
}

/* The package applies to the whole file, wherever it is declared. */
static struct str find_proto_package(struct proto_lexer lexer)
{
    int64_t depth = 0;
    bool starts_statement = true;

    while (lexer.token.length > 0) {
        struct str token = next_proto_token(&lexer);

        if (depth == 0 && starts_statement && str_equal_text(token, "package"))
            return lexer.token;
        depth += token.at[0] == '{' ? 1 : token.at[0] == '}' ? -1 : 0;
        starts_statement = token.at[0] == ';' || token.at[0] == '}';
    }
    return STR_LITERAL("");
}

struct proto_type *proto_read_text(struct proto_builder *builder, struct str text)
{
    struct proto_lexer lexer = {.builder = builder, .text = text, .token = str_of_bytes(text.at, 0)};
    struct proto_type *file;

    next_proto_token(&lexer);
    file = proto_add_file(builder, find_proto_package(lexer));
    while (!builder->failed && lexer.token.length > 0) {
        if (accept_proto(&lexer, "syntax") && expect_proto(&lexer, "=")) {
            lexer.is_proto3 = memmem(lexer.token.at, lexer.token.length, "proto3", 6) != NULL;
            skip_proto_through(&lexer, ';');
        } else if (accept_proto(&lexer, "edition") || accept_proto(&lexer, "package") ||
                   accept_proto(&lexer, "import")) {
            skip_proto_through(&lexer, ';');
        } else if (accept_proto(&lexer, "service")) {
            skip_proto_through(&lexer, '}');
        } else if (!accept_proto_declaration(&lexer, file, 0)) {
            refuse_proto_token(&lexer, "a declaration");
        }
    }
    return builder->failed ? NULL : file;
}
