/* Reads a .proto file: proto2, proto3 or an edition. Rules that also hold for descriptors are in
 * proto_check.c. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/utf8.h"

#include <ctype.h>

#define REREAD_WORK 16u /* for each byte that is read again */

struct proto_lexer {
    struct proto_builder *builder;
    const char *end;
    struct str token; /* a name, a number, a string or a symbol; empty at the end and after a failure */
    uint32_t line;
    char line_end;     /* LF or CR */
    unsigned depth;    /* of messages */
    bool is_malformed; /* the builder has failed because of the grammar */
};

/* Where a field is declared. */
struct field_place {
    struct proto_node *parent;
    struct proto_node *oneof;
    struct str extended; /* null outside of "extend" */
};

/* ---- tokens ---- */

static void refuse_proto_token(struct proto_lexer *lexer, const char *expected)
{
    if (!lexer->builder->failed)
        lexer->is_malformed = true;
    proto_refuse(lexer->builder, NULL, "line %u: expected %s", lexer->line, expected);
}

static const char *skip_proto_comments(struct proto_lexer *lexer, const char *at)
{
    const char *end = lexer->end;

    for (;;) {
        const char *close;

        while (at < end &&
               (isspace((unsigned char)*at) || ((unsigned char)*at >= 0x80 && !lexer->builder->is_strict)))
            at++;
        if (end - at < 2 || at[0] != '/' || (at[1] != '/' && at[1] != '*'))
            return at;
        close = at[1] == '/' ? memchr(at, lexer->line_end, (size_t)(end - at))
                             : memmem(at + 2, (size_t)(end - at - 2), "*/", 2);
        if (close == NULL && at[1] == '*')
            refuse_proto_token(lexer, "the end of the comment that follows");
        at = close == NULL ? end : close + (at[1] == '/' ? 1 : 2);
    }
}

static const char *end_of_proto_string(struct proto_lexer *lexer, const char *first)
{
    for (const char *at = first + 1; at < lexer->end; at++) {
        if (*at == *first)
            return at + 1;
        if (*at == '\\' && at + 1 < lexer->end)
            at++;
    }
    refuse_proto_token(lexer, "a closing quote");
    return first;
}

static const char *end_of_proto_token(struct proto_lexer *lexer, const char *first)
{
    const char *at = first, *digit = *first == '.' && first + 1 < lexer->end ? first + 1 : first;
    bool is_number = isdigit((unsigned char)*digit);

    if (*first == '"' || *first == '\'')
        return end_of_proto_string(lexer, first);
    for (; at < lexer->end; at++) {
        bool is_exponent_sign = at > first && (*at == '-' || *at == '+') && (at[-1] == 'e' || at[-1] == 'E');

        if (!isalnum((unsigned char)*at) && *at != '_' && !(is_number && (*at == '.' || is_exponent_sign)))
            break;
    }
    return at == first ? at + 1 : at;
}

/* Moves to the next token, and returns the one that was current. */
static struct str next_proto_token(struct proto_lexer *lexer)
{
    struct str taken = lexer->token;
    const char *first = skip_proto_comments(lexer, taken.at + taken.length), *end = first;

    for (const char *at = taken.at; at < first; at++)
        lexer->line += *at == lexer->line_end;
    if (first < lexer->end && !lexer->builder->failed)
        end = end_of_proto_token(lexer, first);
    lexer->token = str_of_bytes(first, (size_t)(end - first));
    return taken;
}

static bool is_at_proto(const struct proto_lexer *lexer, const char *token)
{
    return str_equal_text(lexer->token, token);
}

static bool is_before_proto(const struct proto_lexer *lexer, const char *token)
{
    struct proto_lexer ahead = *lexer;

    next_proto_token(&ahead);
    return is_at_proto(&ahead, token);
}

static bool is_at_proto_string(const struct proto_lexer *lexer)
{
    return str_starts_with(lexer->token, "\"") || str_starts_with(lexer->token, "'");
}

static bool accept_proto(struct proto_lexer *lexer, const char *token)
{
    if (!is_at_proto(lexer, token))
        return false;
    next_proto_token(lexer);
    return true;
}

static void expect_proto(struct proto_lexer *lexer, const char *token)
{
    if (!accept_proto(lexer, token))
        refuse_proto_token(lexer, token);
}

/* Returns whether a block has another statement, and otherwise takes its end. */
static bool continues_before(struct proto_lexer *lexer, const char *close)
{
    if (lexer->token.length == 0)
        refuse_proto_token(lexer, close);
    return !lexer->builder->failed && !accept_proto(lexer, close);
}

static enum proto_modifier accept_modifier(struct proto_lexer *lexer, enum proto_modifier first,
                                           enum proto_modifier last)
{
    for (enum proto_modifier modifier = first; modifier <= last; modifier++) {
        if (accept_proto(lexer, proto_modifier_names[modifier]))
            return modifier;
    }
    return PROTO_PLAIN;
}

/* Returns a view of the text. */
static struct str expect_proto_name(struct proto_lexer *lexer)
{
    if (!proto_is_name(lexer->token))
        refuse_proto_token(lexer, "a name");
    return next_proto_token(lexer);
}

static struct str expect_name_part(struct proto_lexer *lexer)
{
    size_t length =
        proto_package_part_length(str_of_bytes(lexer->token.at, (size_t)(lexer->end - lexer->token.at)));

    if (length == 0)
        refuse_proto_token(lexer, "a name");
    lexer->token.length = length;
    return next_proto_token(lexer);
}

static struct str expect_dotted_name(struct proto_lexer *lexer, bool may_be_url)
{
    struct buf *name = &lexer->builder->scratch;

    buf_reset(name);
    if (!str_starts_with(lexer->token, "."))
        buf_append_str(name, expect_name_part(lexer));
    while (name->length <= PROTO_NAME_BYTES_MAX + 1 &&
           (str_starts_with(lexer->token, ".") || (may_be_url && is_at_proto(lexer, "/")))) {
        lexer->token.length = 1; /* the token ".2024db" is no number here */
        buf_append_str(name, next_proto_token(lexer));
        buf_append_str(name, expect_name_part(lexer));
    }
    if (name->length > PROTO_NAME_BYTES_MAX + 1)
        refuse_proto_token(lexer, "a shorter name");
    return proto_keep_scratch(lexer->builder);
}

/* Adjacent strings are joined. */
static struct str expect_proto_string(struct proto_lexer *lexer)
{
    struct proto_builder *builder = lexer->builder;

    if (!is_at_proto_string(lexer))
        refuse_proto_token(lexer, "a string");
    buf_reset(&builder->scratch);
    for (; is_at_proto_string(lexer); next_proto_token(lexer)) {
        struct str content = str_of_bytes(lexer->token.at + 1, lexer->token.length - 2);

        if (!proto_unescape(content, &builder->scratch) && builder->is_strict)
            refuse_proto_token(lexer, "a string on one line, with valid escapes");
    }
    return proto_keep_scratch(builder);
}

static int32_t expect_proto_number(struct proto_lexer *lexer)
{
    bool is_negative = accept_proto(lexer, "-");
    uint64_t magnitude, value = 0;

    if (!proto_parse_unsigned(lexer->token, &magnitude) ||
        !proto_fit_integer(PROTO_INT32, is_negative, magnitude, &value))
        refuse_proto_token(lexer, "an integer of 32 bits");
    next_proto_token(lexer);
    return (int32_t)value;
}

/* ---- options ---- */

static void parse_option_value(struct proto_lexer *lexer, struct proto_option *option, unsigned depth);

static void parse_option_scalar(struct proto_lexer *lexer, struct proto_option *option)
{
    struct buf *word = &lexer->builder->scratch;

    if (is_at_proto_string(lexer)) {
        option->literal = PROTO_QUOTED;
        option->text = expect_proto_string(lexer);
        return;
    }
    buf_reset(word);
    if (accept_proto(lexer, "-"))
        buf_put_u8(word, '-');
    if (lexer->token.length == 0 || is_at_proto_string(lexer) ||
        (lexer->token.length == 1 && !isalnum((unsigned char)lexer->token.at[0]) && !is_at_proto(lexer, "_")))
        refuse_proto_token(lexer, "a value");
    buf_append_str(word, next_proto_token(lexer));
    option->text = proto_keep_scratch(lexer->builder);
}

/* Reads a value, or "[value, ...]". protoc takes lists only between braces, but other parsers print them
 * outside too. `named` has the name. */
static void parse_option_values(struct proto_lexer *lexer, const struct proto_option *named,
                                struct proto_option **list, unsigned depth)
{
    bool is_list = accept_proto(lexer, "[");

    if (is_list && accept_proto(lexer, "]"))
        return;
    do {
        struct proto_option *option = proto_add_option(lexer->builder, list);

        option->name = named->name;
        option->is_extension = named->is_extension;
        option->is_in_braces = named->is_in_braces;
        parse_option_value(lexer, option, depth);
    } while (is_list && accept_proto(lexer, ","));
    if (is_list)
        expect_proto(lexer, "]");
}

/* Reads "name: value" or "name: [value, ...]" of Protobuf's text format. */
static void parse_option_member(struct proto_lexer *lexer, struct proto_option *parent, unsigned depth)
{
    struct proto_option named = {.is_extension = accept_proto(lexer, "["), .is_in_braces = true};
    const struct proto_option *earlier = parent->members;
    bool has_colon;

    named.name = expect_dotted_name(lexer, named.is_extension);
    if (named.is_extension)
        expect_proto(lexer, "]");
    has_colon = accept_proto(lexer, ":");
    parse_option_values(lexer, &named, &parent->members, depth + 1);
    if (!has_colon && parent->members != earlier && parent->members->literal != PROTO_BRACES)
        refuse_proto_token(lexer, "a colon before the value");
}

static void parse_option_value(struct proto_lexer *lexer, struct proto_option *option, unsigned depth)
{
    const char *close = "}";

    if (depth > PROTO_NESTING_MAX)
        refuse_proto_token(lexer, "an option that is nested less deeply");
    if (option->is_in_braces && accept_proto(lexer, "<")) {
        close = ">";
    } else if (!accept_proto(lexer, "{")) {
        parse_option_scalar(lexer, option);
        return;
    }
    option->literal = PROTO_BRACES;
    while (continues_before(lexer, close)) {
        parse_option_member(lexer, option, depth);
        if (!accept_proto(lexer, ","))
            accept_proto(lexer, ";");
    }
}

/* Reads "a.(b.c).d = value". */
static void parse_proto_option(struct proto_lexer *lexer, struct proto_option **list, unsigned depth)
{
    struct proto_option named = {.is_extension = accept_proto(lexer, "(")}, *outer;

    if (named.is_extension) {
        named.name = expect_dotted_name(lexer, false);
        expect_proto(lexer, ")");
    } else {
        named.name = proto_keep(lexer->builder, expect_proto_name(lexer));
    }
    if (depth > PROTO_NESTING_MAX || !accept_proto(lexer, ".")) {
        expect_proto(lexer, "=");
        parse_option_values(lexer, &named, list, depth);
        return;
    }
    outer = proto_add_option(lexer->builder, list);
    outer->name = named.name;
    outer->is_extension = named.is_extension;
    outer->literal = PROTO_BRACES;
    parse_proto_option(lexer, &outer->members, depth + 1);
}

/* Fields write their default and their JSON name like options. */
static void parse_option_of_node(struct proto_lexer *lexer, struct proto_node *node)
{
    if (proto_is_field(node) && node->default_value == NULL && accept_proto(lexer, "default")) {
        expect_proto(lexer, "=");
        parse_option_scalar(lexer, proto_add_option(lexer->builder, &node->default_value));
    } else if (proto_is_field(node) && str_is_null(node->json_name) && accept_proto(lexer, "json_name")) {
        expect_proto(lexer, "=");
        node->json_name = expect_proto_string(lexer);
    } else {
        parse_proto_option(lexer, &node->options, 1);
    }
}

/* Skips up to and including `close`, outside of any brackets that open on the way. */
static void skip_proto_through(struct proto_lexer *lexer, const char *close)
{
    for (int64_t depth = 0; lexer->token.length > 0 && (depth > 0 || !is_at_proto(lexer, close));) {
        char c = next_proto_token(lexer).at[0];

        depth += (c == '{' || c == '[') - (c == '}' || c == ']');
    }
    expect_proto(lexer, close);
}

/* Records can be read without options, so malformed ones in a stored schema are skipped. */
static void parse_options_through(struct proto_lexer *lexer, struct proto_node *node, const char *close)
{
    struct proto_builder *builder = lexer->builder;
    const struct proto_lexer start = *lexer;
    const struct proto_node before = *node;
    size_t reason_length = builder->reason->length;

    do
        parse_option_of_node(lexer, node);
    while (close[0] == ']' && accept_proto(lexer, ","));
    expect_proto(lexer, close);
    if (builder->is_strict || start.is_malformed || !lexer->is_malformed)
        return;
    builder->failed = false;
    builder->reason->length = reason_length;
    proto_spend(builder, REREAD_WORK * (size_t)(lexer->token.at - start.token.at));
    *lexer = start;
    *node = before;
    skip_proto_through(lexer, close);
}

/* Also takes an empty statement. */
static bool accept_option_statement(struct proto_lexer *lexer, struct proto_node *node)
{
    if (!accept_proto(lexer, "option"))
        return accept_proto(lexer, ";");
    parse_options_through(lexer, node, ";");
    return true;
}

static void parse_bracketed_options(struct proto_lexer *lexer, struct proto_node *node)
{
    if (accept_proto(lexer, "["))
        parse_options_through(lexer, node, "]");
}

/* ---- fields ---- */

static void parse_message_body(struct proto_lexer *lexer, struct proto_node *message);

static struct proto_node *add_parsed_node(struct proto_lexer *lexer, struct proto_node *parent,
                                          enum proto_role role, struct str name)
{
    struct proto_node *node = proto_add_node(lexer->builder, parent, role, name);

    node->line = lexer->line;
    return node;
}

static void set_field_type(struct proto_node *field, struct str name)
{
    for (enum proto_kind kind = PROTO_DOUBLE; kind <= PROTO_SINT64; kind++) {
        if (str_equal_text(name, proto_kind_names[kind])) {
            field->kind = kind;
            return;
        }
    }
    field->type_name = name;
}

/* Reads "name = 1 [options]". */
static struct proto_node *parse_field_after_type(struct proto_lexer *lexer, const struct field_place *place)
{
    enum proto_role role = str_is_null(place->extended) ? PROTO_IS_FIELD : PROTO_IS_EXTENSION;
    struct proto_node *field = add_parsed_node(lexer, place->parent, role, expect_proto_name(lexer));

    field->oneof = place->oneof;
    field->target_name = place->extended;
    expect_proto(lexer, "=");
    field->number = expect_proto_number(lexer);
    parse_bracketed_options(lexer, field);
    return field;
}

static void add_entry_field(struct proto_lexer *lexer, struct proto_node *entry, int32_t number,
                            struct str type)
{
    struct proto_node *field =
        add_parsed_node(lexer, entry, PROTO_IS_FIELD, str_of(number == 1 ? "key" : "value"));

    field->number = number;
    field->modifier = field->file->edition == EDITION_PROTO2 ? PROTO_OPTIONAL : PROTO_PLAIN;
    set_field_type(field, type);
}

/* Reads what follows "map<". */
static void parse_proto_map(struct proto_lexer *lexer, const struct field_place *place)
{
    struct str key = expect_dotted_name(lexer, false), value;
    struct proto_node *field, *entry;
    struct proto_option *mark;

    if (lexer->depth == PROTO_NESTING_MAX)
        PROTO_REFUSE_NEW(lexer->builder, NULL, "its messages are nested too deeply");
    expect_proto(lexer, ",");
    value = expect_dotted_name(lexer, false);
    expect_proto(lexer, ">");
    field = parse_field_after_type(lexer, place);
    entry = add_parsed_node(lexer, place->parent, PROTO_IS_MESSAGE,
                            proto_camel_case(lexer->builder, field->name, true));
    field->modifier = PROTO_REPEATED;
    field->type_name = entry->name;
    field->of = entry;
    entry->is_implied = true;
    mark = proto_add_option(lexer->builder, &entry->options);
    mark->name = STR_LITERAL("map_entry");
    mark->text = STR_LITERAL("true");
    add_entry_field(lexer, entry, 1, key);
    add_entry_field(lexer, entry, 2, value);
    expect_proto(lexer, ";");
}

/* A group declares a message, and a field whose name is the message's in lower case. */
static void parse_proto_group(struct proto_lexer *lexer, struct proto_node *field)
{
    struct proto_node *group = add_parsed_node(lexer, field->parent, PROTO_IS_MESSAGE, field->name);
    struct buf *lower = &lexer->builder->scratch;

    buf_reset(lower);
    for (size_t i = 0; i < group->name.length; i++)
        buf_put_u8(lower, (uint8_t)tolower((unsigned char)group->name.at[i]));
    field->name = proto_keep_scratch(lexer->builder);
    field->type_name = group->name;
    field->kind = PROTO_GROUP;
    parse_message_body(lexer, group);
}

static void parse_proto_field(struct proto_lexer *lexer, const struct field_place *place)
{
    enum proto_modifier label = accept_modifier(lexer, PROTO_OPTIONAL, PROTO_REPEATED);
    struct str type = expect_dotted_name(lexer, false);
    struct proto_node *field;

    if (str_equal_text(type, "map") && accept_proto(lexer, "<")) {
        if (label != PROTO_PLAIN && lexer->builder->is_strict)
            refuse_proto_token(lexer, "a map without a label");
        parse_proto_map(lexer, place);
        return;
    }
    field = parse_field_after_type(lexer, place);
    field->modifier = label;
    if (str_equal_text(type, "group") && is_at_proto(lexer, "{")) {
        parse_proto_group(lexer, field);
        return;
    }
    set_field_type(field, type);
    expect_proto(lexer, ";");
}

static void refuse_empty_statement(struct proto_lexer *lexer)
{
    if (lexer->builder->is_strict && is_at_proto(lexer, ";"))
        refuse_proto_token(lexer, "a field");
}

static void parse_proto_oneof(struct proto_lexer *lexer, struct proto_node *message)
{
    const struct field_place place = {
        .parent = message,
        .oneof = add_parsed_node(lexer, message, PROTO_IS_ONEOF, expect_proto_name(lexer))};

    expect_proto(lexer, "{");
    while (continues_before(lexer, "}")) {
        refuse_empty_statement(lexer);
        if (!accept_option_statement(lexer, place.oneof))
            parse_proto_field(lexer, &place);
    }
}

static void parse_proto_extend(struct proto_lexer *lexer, struct proto_node *parent)
{
    const struct field_place place = {.parent = parent, .extended = expect_dotted_name(lexer, false)};

    expect_proto(lexer, "{");
    while (continues_before(lexer, "}")) {
        refuse_empty_statement(lexer);
        if (!accept_proto(lexer, ";"))
            parse_proto_field(lexer, &place);
    }
}

/* ---- declarations ---- */

/* "max" is INT32_MAX until the options of the message are known. Each range gets its own copy of
 * the options. */
static void parse_proto_ranges(struct proto_lexer *lexer, struct proto_node *type, enum proto_role role)
{
    struct proto_node *first = NULL;
    struct proto_lexer at_options;

    do {
        struct proto_node *range = add_parsed_node(lexer, type, role, str_null());

        first = first == NULL ? range : first;
        range->number = range->last_number = expect_proto_number(lexer);
        if (accept_proto(lexer, "to"))
            range->last_number = accept_proto(lexer, "max") ? INT32_MAX : expect_proto_number(lexer);
    } while (accept_proto(lexer, ","));
    at_options = *lexer;
    for (; role == PROTO_IS_EXTENSION_RANGE && first != NULL && !lexer->builder->failed;
         first = first->next) {
        *lexer = at_options;
        parse_bracketed_options(lexer, first);
        proto_spend(lexer->builder,
                    REREAD_WORK * (size_t)(lexer->token.at + lexer->token.length - at_options.token.at));
    }
    expect_proto(lexer, ";");
}

static void parse_proto_reserved(struct proto_lexer *lexer, struct proto_node *type)
{
    bool is_quoted = is_at_proto_string(lexer);

    if (!is_quoted && !proto_is_name(lexer->token)) {
        parse_proto_ranges(lexer, type, PROTO_IS_RESERVED_RANGE);
        return;
    }
    if (lexer->builder->is_strict && is_quoted != (type->file->edition < EDITION_2023))
        refuse_proto_token(lexer, is_quoted ? "a name without quotes" : "a name in quotes");
    do
        add_parsed_node(lexer, type, PROTO_IS_RESERVED_NAME,
                        is_quoted ? expect_proto_string(lexer) : expect_proto_name(lexer));
    while (accept_proto(lexer, ","));
    expect_proto(lexer, ";");
}

static void parse_enum_body(struct proto_lexer *lexer, struct proto_node *type)
{
    expect_proto(lexer, "{");
    while (continues_before(lexer, "}")) {
        if (accept_proto(lexer, "reserved")) {
            parse_proto_reserved(lexer, type);
        } else if (!accept_option_statement(lexer, type)) {
            struct proto_node *value = add_parsed_node(lexer, type, PROTO_IS_VALUE, expect_proto_name(lexer));

            expect_proto(lexer, "=");
            value->number = expect_proto_number(lexer);
            parse_bracketed_options(lexer, value);
            expect_proto(lexer, ";");
        }
    }
}

/* Reads one of the statements that both files and messages may have. Returns false if none comes next. */
static bool accept_proto_declaration(struct proto_lexer *lexer, struct proto_node *parent)
{
    enum proto_modifier visibility = PROTO_PLAIN;
    struct proto_node *type;
    bool is_enum;

    if (accept_proto(lexer, "extend")) {
        parse_proto_extend(lexer, parent);
        return true;
    }
    if (parent->file->edition >= EDITION_2024 &&
        (is_before_proto(lexer, "message") || is_before_proto(lexer, "enum")))
        visibility = accept_modifier(lexer, PROTO_LOCAL, PROTO_EXPORT);
    is_enum = accept_proto(lexer, "enum");
    if (!is_enum && !accept_proto(lexer, "message"))
        return accept_option_statement(lexer, parent);
    type =
        add_parsed_node(lexer, parent, is_enum ? PROTO_IS_ENUM : PROTO_IS_MESSAGE, expect_proto_name(lexer));
    type->modifier = visibility;
    if (is_enum)
        parse_enum_body(lexer, type);
    else
        parse_message_body(lexer, type);
    return true;
}

static void parse_message_body(struct proto_lexer *lexer, struct proto_node *message)
{
    if (++lexer->depth > PROTO_NESTING_MAX)
        proto_refuse(lexer->builder, NULL, "its messages are nested too deeply");
    expect_proto(lexer, "{");
    while (continues_before(lexer, "}")) {
        if (accept_proto(lexer, "reserved"))
            parse_proto_reserved(lexer, message);
        else if (accept_proto(lexer, "extensions"))
            parse_proto_ranges(lexer, message, PROTO_IS_EXTENSION_RANGE);
        else if (accept_proto(lexer, "oneof"))
            parse_proto_oneof(lexer, message);
        else if (!accept_proto_declaration(lexer, message))
            parse_proto_field(lexer, &(struct field_place){.parent = message});
    }
    lexer->depth--;
}

static struct str parse_method_type(struct proto_lexer *lexer, bool *ret_is_stream)
{
    struct str name;

    expect_proto(lexer, "(");
    *ret_is_stream = accept_proto(lexer, "stream");
    name = expect_dotted_name(lexer, false);
    expect_proto(lexer, ")");
    return name;
}

static void parse_proto_method(struct proto_lexer *lexer, struct proto_node *service)
{
    struct proto_node *method;

    expect_proto(lexer, "rpc");
    method = add_parsed_node(lexer, service, PROTO_IS_METHOD, expect_proto_name(lexer));
    method->target_name = parse_method_type(lexer, &method->streams_requests);
    expect_proto(lexer, "returns");
    method->type_name = parse_method_type(lexer, &method->streams_responses);
    if (!accept_proto(lexer, "{")) {
        expect_proto(lexer, ";");
        return;
    }
    while (continues_before(lexer, "}")) {
        if (!accept_option_statement(lexer, method))
            refuse_proto_token(lexer, "an option");
    }
}

static void parse_proto_service(struct proto_lexer *lexer, struct proto_node *file)
{
    struct proto_node *service = add_parsed_node(lexer, file, PROTO_IS_SERVICE, expect_proto_name(lexer));

    expect_proto(lexer, "{");
    while (continues_before(lexer, "}")) {
        if (!accept_option_statement(lexer, service))
            parse_proto_method(lexer, service);
    }
}

/* A stored schema of a later edition is read like the latest that is known. */
static void parse_proto_syntax(struct proto_lexer *lexer, struct proto_node *file)
{
    bool is_edition = str_equal_text(next_proto_token(lexer), "edition");
    struct str name;

    expect_proto(lexer, "=");
    name = expect_proto_string(lexer);
    if (is_edition)
        file->edition = str_equal_text(name, "2023") ? EDITION_2023 : EDITION_2024;
    else
        file->edition = str_equal_text(name, "proto3") ? EDITION_PROTO3 : EDITION_PROTO2;
    if (lexer->builder->is_strict && !str_list_has(str_of(is_edition ? "2023,2024" : "proto2,proto3"), name))
        refuse_proto_token(lexer, is_edition ? "the edition 2023 or 2024" : "the syntax proto2 or proto3");
    expect_proto(lexer, ";");
}

static void parse_file_statement(struct proto_lexer *lexer, struct proto_node *file, bool is_first)
{
    if ((is_first || !lexer->builder->is_strict) &&
        (is_at_proto(lexer, "syntax") || is_at_proto(lexer, "edition"))) {
        parse_proto_syntax(lexer, file);
    } else if (accept_proto(lexer, "package")) {
        if (file->full_name.length > 0 || str_starts_with(lexer->token, "."))
            refuse_proto_token(lexer, "only one package, without a leading dot");
        file->full_name = expect_dotted_name(lexer, false);
        expect_proto(lexer, ";");
    } else if (accept_proto(lexer, "import")) {
        enum proto_modifier modifier = accept_modifier(lexer, PROTO_PUBLIC, PROTO_FOR_OPTIONS);

        add_parsed_node(lexer, file, PROTO_IS_IMPORT, expect_proto_string(lexer))->modifier = modifier;
        expect_proto(lexer, ";");
    } else if (accept_proto(lexer, "service")) {
        parse_proto_service(lexer, file);
    } else if (!accept_proto_declaration(lexer, file)) {
        refuse_proto_token(lexer, "a declaration");
    }
}

/* For protoc, only LF ends a comment.  A file whose lines all end with CR would then be empty from its first
 * comment on. */
static char find_proto_line_end(struct str text)
{
    while (text.length > 0 && isspace((unsigned char)text.at[text.length - 1]))
        text.length--;
    return text.length > 0 && memchr(text.at, '\n', text.length) == NULL &&
                   memchr(text.at, '\r', text.length) != NULL
               ? '\r'
               : '\n';
}

void proto_read_text(struct proto_builder *builder, struct str text)
{
    struct proto_lexer lexer = {
        .builder = builder, .end = text.at + text.length, .line = 1, .line_end = find_proto_line_end(text)};
    const char *fault = utf8_take_mark(&text);

    if (fault != NULL)
        proto_refuse(builder, NULL, "%s", fault);
    lexer.token = str_of_bytes(text.at, 0);
    next_proto_token(&lexer);
    for (bool is_first = true; !builder->failed && lexer.token.length > 0; is_first = false)
        parse_file_statement(&lexer, builder->file, is_first);
}
