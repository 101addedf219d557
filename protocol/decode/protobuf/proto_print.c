/* Prints a Protobuf file as text.
 *
 * Records name their message by its position, so no form changes the order of messages. Groups and maps
 * declare messages too, which decides where their fields are printed. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/base64.h"

#include <stdlib.h>

struct proto_printer {
    struct buf *to;
    bool is_normal;
    bool has_plus_signs; /* in exponents */
    int indent;
    bool wants_gap; /* an empty line before the next statement */
};

/* Some children of a declaration, in the order in which they are printed. */
struct print_queue {
    const struct proto_node **nodes; /* malloc'ed */
    size_t count;
    size_t done;
    uint32_t last_counted; /* the order of the last nested message that is not the entry of a map */
};

typedef void (*print_node_fn)(struct proto_printer *printer, const struct proto_node *node);

/* ---- layout ---- */

static void begin_proto_line(struct proto_printer *printer, const char *text)
{
    bool starts_block = str_ends_with(buf_view(printer->to), "{\n");

    if (printer->wants_gap && !starts_block)
        buf_put_u8(printer->to, '\n');
    printer->wants_gap = false;
    buf_printf(printer->to, "%*s%s", 2 * printer->indent, "", text);
}

static void open_proto_block(struct proto_printer *printer)
{
    buf_append_text(printer->to, " {\n");
    printer->indent++;
}

static void close_proto_block(struct proto_printer *printer)
{
    printer->indent--;
    printer->wants_gap = false;
    begin_proto_line(printer, "}\n");
}

static void print_proto_modifier(struct proto_printer *printer, const struct proto_node *node)
{
    if (node->modifier != PROTO_PLAIN)
        buf_printf(printer->to, "%s ", proto_modifier_names[node->modifier]);
}

/* `user` contains the name, and has no line if it came from a descriptor. */
static void print_proto_reference(struct proto_printer *printer, const struct proto_node *user,
                                  const struct proto_node *meant, struct str written)
{
    if (meant != NULL && (printer->is_normal || user->line == 0))
        buf_printf(printer->to, ".%.*s", STR_FORMAT(meant->full_name));
    else
        buf_append_str(printer->to, written);
}

/* ---- order ---- */

static int32_t sorting_number(const struct proto_node *node)
{
    if (node->role == PROTO_IS_IMPORT)
        return (int32_t)node->modifier;
    return node->role == PROTO_IS_FIELD && node->oneof != NULL ? node->oneof->number : node->number;
}

/* Of the aliases in an enum, the first is the one that JSON uses. */
static int compare_for_normal_form(const void *left, const void *right)
{
    const struct proto_node *a = *(const struct proto_node *const *)left,
                            *b = *(const struct proto_node *const *)right;

    if (sorting_number(a) != sorting_number(b))
        return sorting_number(a) < sorting_number(b) ? -1 : 1;
    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    if (a->role != PROTO_IS_VALUE && !str_equal(a->name, b->name))
        return str_compare(a->name, b->name);
    return a->order < b->order ? -1 : a->order > b->order;
}

/* The first value of an enum is its default, and stays first. */
static struct print_queue queue_children(struct proto_printer *printer, const struct proto_node *node,
                                         enum proto_role role)
{
    struct print_queue queue = {0};
    size_t count = 0, fixed = role == PROTO_IS_VALUE;
    bool is_sorted = printer->is_normal;

    PROTO_FOR_EACH (child, node, role)
        count++;
    if (count == 0)
        return queue;
    queue.nodes = calloc(count, sizeof *queue.nodes);
    if (queue.nodes == NULL) {
        printer->to->status = PST_NOMEM;
        return queue;
    }
    PROTO_FOR_EACH (child, node, role) {
        queue.nodes[queue.count++] = child;
        is_sorted = is_sorted && !(proto_is_field(child) && proto_is_group(child));
    }
    if (is_sorted)
        qsort(queue.nodes + fixed, count - fixed, sizeof *queue.nodes, compare_for_normal_form);
    return queue;
}

static void print_proto_children(struct proto_printer *printer, const struct proto_node *node,
                                 enum proto_role role, print_node_fn print)
{
    struct print_queue queue = queue_children(printer, node, role);

    printer->wants_gap = true;
    for (size_t i = 0; i < queue.count; i++)
        print(printer, queue.nodes[i]);
    free(queue.nodes);
}

/* ---- options ---- */

static bool is_features_option(const struct proto_option *option)
{
    return option->field != NULL && !option->is_extension && str_equal_text(option->field->name, "features");
}

/* Returns the first option from this one on that is printed. The normal form leaves out what the descriptors
 * in generated code lack. */
static const struct proto_option *next_printed_option(const struct proto_printer *printer,
                                                      const struct proto_option *option)
{
    for (; printer->is_normal && option != NULL && option->field != NULL; option = option->next) {
        bool is_zero = option->literal == PROTO_QUOTED ? option->text.length == 0 : option->value == 0;
        bool has_presence =
            option->field->has_presence &&
            (option->literal == PROTO_BRACES || option->field->parent->form != PROTO_AS_MAP_ENTRY);

        if ((has_presence || !is_zero) &&
            proto_option_value(option->field, FIELD_OPTION_RETENTION) != RETAINED_IN_SOURCE)
            break;
    }
    return option;
}

static void print_option_name(struct proto_printer *printer, const struct proto_option *option,
                              bool is_in_braces)
{
    const struct proto_node *field = option->field;
    struct str name = option->name;

    if (!option->is_extension) {
        if (field != NULL)
            name = is_in_braces && proto_is_group(field) ? field->of->name : field->name;
        buf_append_str(printer->to, name);
        return;
    }
    buf_put_u8(printer->to, is_in_braces ? '[' : '(');
    if (field != NULL && (printer->is_normal || is_in_braces || name.length == 0)) {
        name = field->full_name;
        if (option->is_hidden)
            buf_put_u8(printer->to, '.');
    }
    buf_append_str(printer->to, name);
    buf_put_u8(printer->to, is_in_braces ? ']' : ')');
}

static void print_proto_option_value(struct proto_printer *printer, const struct proto_option *option)
{
    const char *separator = "";

    if (option->literal != PROTO_BRACES) {
        proto_print_literal(option, printer->has_plus_signs, printer->to);
        return;
    }
    buf_put_u8(printer->to, '{');
    for (option = option->members; (option = next_printed_option(printer, option)) != NULL;
         option = option->next) {
        buf_append_text(printer->to, separator);
        print_option_name(printer, option, true);
        buf_append_text(printer->to, ": ");
        print_proto_option_value(printer, option);
        separator = ", ";
    }
    buf_put_u8(printer->to, '}');
}

static void begin_bracketed_option(struct proto_printer *printer, size_t *count, const char *text)
{
    buf_printf(printer->to, "%s%s", (*count)++ == 0 ? " [" : ", ", text);
}

/* `bracketed` counts the options between brackets, and is NULL for statements. */
static void print_option_list(struct proto_printer *printer, const struct proto_option *option,
                              const char *prefix, size_t *bracketed)
{
    for (; (option = next_printed_option(printer, option)) != NULL; option = option->next) {
        if (is_features_option(option)) {
            print_option_list(printer, option->members, "features.", bracketed);
            continue;
        }
        if (bracketed == NULL)
            begin_proto_line(printer, "option ");
        else
            begin_bracketed_option(printer, bracketed, "");
        buf_append_text(printer->to, prefix);
        print_option_name(printer, option, false);
        buf_append_text(printer->to, " = ");
        print_proto_option_value(printer, option);
        if (bracketed == NULL)
            buf_append_text(printer->to, ";\n");
    }
}

static void print_option_statements(struct proto_printer *printer, const struct proto_node *node)
{
    printer->wants_gap = true;
    print_option_list(printer, node->options, "", NULL);
    printer->wants_gap = true;
}

static void print_bracketed_options(struct proto_printer *printer, const struct proto_node *node)
{
    size_t count = 0;

    if (proto_is_field(node) && node->default_value != NULL) {
        begin_bracketed_option(printer, &count, "default = ");
        proto_print_literal(node->default_value, printer->has_plus_signs, printer->to);
    }
    if (proto_is_field(node) && node->has_own_json_name) {
        begin_bracketed_option(printer, &count, "json_name = ");
        proto_print_string(node->json_name, printer->to);
    }
    print_option_list(printer, node->options, "", &count);
    if (count > 0)
        buf_put_u8(printer->to, ']');
}

/* ---- fields ---- */

static void print_proto_members(struct proto_printer *printer, const struct proto_node *node);

static void open_proto_declaration(struct proto_printer *printer, const char *keyword,
                                   const struct proto_node *node)
{
    printer->wants_gap = true;
    begin_proto_line(printer, "");
    print_proto_modifier(printer, node);
    buf_printf(printer->to, "%s %.*s", keyword, STR_FORMAT(node->name));
    open_proto_block(printer);
    print_option_statements(printer, node);
}

static void print_field_type(struct proto_printer *printer, const struct proto_node *field)
{
    if (field->type_name.length == 0)
        buf_append_text(printer->to, proto_kind_names[field->kind]);
    else
        print_proto_reference(printer, field, field->of, field->type_name);
}

/* A client that sent the entry of a map as a message also counts it in message indexes. So the canonical form
 * keeps it if other messages follow. */
static bool is_printed_as_map(const struct proto_printer *printer, const struct print_queue *fields,
                              const struct proto_node *field)
{
    return proto_is_map(field) && field->of->owner == field &&
           (printer->is_normal || field->of->is_implied || field->of->order >= fields->last_counted);
}

static void print_next_field(struct proto_printer *printer, struct print_queue *fields)
{
    const struct proto_node *field = fields->nodes[fields->done++];
    bool is_group = proto_is_group(field);

    begin_proto_line(printer, "");
    if (is_printed_as_map(printer, fields, field)) {
        buf_printf(printer->to, "map<%s, ", proto_type_text(field->of->fields[0]));
        print_field_type(printer, field->of->fields[1]);
        buf_put_u8(printer->to, '>');
    } else {
        print_proto_modifier(printer, field);
        if (is_group)
            buf_append_text(printer->to, "group");
        else
            print_field_type(printer, field);
    }
    buf_printf(printer->to, " %s = %d", is_group ? field->of->name.at : field->name.at, field->number);
    print_bracketed_options(printer, field);
    if (!is_group) {
        buf_append_text(printer->to, ";\n");
        return;
    }
    open_proto_block(printer);
    print_option_statements(printer, field->of);
    print_proto_members(printer, field->of);
    close_proto_block(printer);
}

static bool shares_proto_block(const struct proto_node *first, const struct proto_node *field)
{
    if (first->oneof != NULL)
        return field->oneof == first->oneof;
    return first->target != NULL && field->target == first->target && !proto_is_group(field);
}

/* Prints a field, a oneof, or an "extend" with its fields. */
static void print_next_fields(struct proto_printer *printer, struct print_queue *fields)
{
    const struct proto_node *first = fields->nodes[fields->done];

    if (first->role == PROTO_IS_EXTENSION) {
        printer->wants_gap = true;
        begin_proto_line(printer, "extend ");
        print_proto_reference(printer, first, first->target, first->target_name);
        open_proto_block(printer);
    } else if (first->oneof != NULL) {
        open_proto_declaration(printer, "oneof", first->oneof);
    } else {
        print_next_field(printer, fields);
        return;
    }
    do
        print_next_field(printer, fields);
    while (fields->done < fields->count && shares_proto_block(first, fields->nodes[fields->done]));
    close_proto_block(printer);
    printer->wants_gap = true;
}

static void print_fields_through(struct proto_printer *printer, struct print_queue *fields, uint32_t order)
{
    while (fields->done < fields->count && fields->nodes[fields->done]->order <= order)
        print_next_fields(printer, fields);
}

/* ---- declarations ---- */

static void print_proto_range(struct proto_printer *printer, const struct proto_node *range)
{
    begin_proto_line(printer, range->role == PROTO_IS_RESERVED_RANGE ? "reserved " : "extensions ");
    buf_printf(printer->to, "%d", range->number);
    if (range->last_number == proto_highest_number(range->parent))
        buf_append_text(printer->to, " to max");
    else if (range->last_number != range->number)
        buf_printf(printer->to, " to %d", range->last_number);
    print_bracketed_options(printer, range);
    buf_append_text(printer->to, ";\n");
}

static void print_reserved_name(struct proto_printer *printer, const struct proto_node *reserved)
{
    begin_proto_line(printer, "reserved ");
    if (reserved->file->edition >= EDITION_2023 && proto_is_name(reserved->name))
        buf_append_str(printer->to, reserved->name);
    else
        proto_print_string(reserved->name, printer->to);
    buf_append_text(printer->to, ";\n");
}

static void print_proto_reserved(struct proto_printer *printer, const struct proto_node *type)
{
    print_proto_children(printer, type, PROTO_IS_RESERVED_RANGE, print_proto_range);
    print_proto_children(printer, type, PROTO_IS_RESERVED_NAME, print_reserved_name);
    print_proto_children(printer, type, PROTO_IS_EXTENSION_RANGE, print_proto_range);
    printer->wants_gap = true;
}

static void print_enum_value(struct proto_printer *printer, const struct proto_node *value)
{
    begin_proto_line(printer, value->name.at);
    buf_printf(printer->to, " = %d", value->number);
    print_bracketed_options(printer, value);
    buf_append_text(printer->to, ";\n");
}

static void print_proto_enum(struct proto_printer *printer, const struct proto_node *type)
{
    open_proto_declaration(printer, "enum", type);
    print_proto_reserved(printer, type);
    print_proto_children(printer, type, PROTO_IS_VALUE, print_enum_value);
    close_proto_block(printer);
}

static void print_proto_message(struct proto_printer *printer, const struct proto_node *message)
{
    open_proto_declaration(printer, "message", message);
    print_proto_members(printer, message);
    close_proto_block(printer);
    printer->wants_gap = true;
}

/* `node` is a message or a file. Fields come first, unless some of them declare messages. */
static void print_proto_members(struct proto_printer *printer, const struct proto_node *node)
{
    struct print_queue fields = queue_children(printer, node, PROTO_IS_FIELD);
    struct print_queue extensions = queue_children(printer, node, PROTO_IS_EXTENSION);
    bool has_owned = false;

    PROTO_FOR_EACH (message, node, PROTO_IS_MESSAGE) {
        has_owned = has_owned || message->owner != NULL;
        if (message->owner == NULL || proto_is_group(message->owner))
            fields.last_counted = message->order;
    }
    print_proto_reserved(printer, node);
    if (!has_owned)
        print_fields_through(printer, &fields, UINT32_MAX);
    PROTO_FOR_EACH (message, node, PROTO_IS_MESSAGE) {
        const struct proto_node *owner = message->owner;

        if (owner != NULL && proto_is_group(owner))
            print_fields_through(printer, owner->role == PROTO_IS_FIELD ? &fields : &extensions,
                                 owner->order);
        else if (owner == NULL || !is_printed_as_map(printer, &fields, owner))
            print_proto_message(printer, message);
        else if (!printer->is_normal)
            print_fields_through(printer, &fields, owner->order);
    }
    print_fields_through(printer, &fields, UINT32_MAX);
    print_fields_through(printer, &extensions, UINT32_MAX);
    print_proto_children(printer, node, PROTO_IS_ENUM, print_proto_enum);
    free(fields.nodes);
    free(extensions.nodes);
}

static void print_proto_method(struct proto_printer *printer, const struct proto_node *method)
{
    size_t without_block, without_options;

    begin_proto_line(printer, "rpc ");
    buf_printf(printer->to, "%.*s(%s", STR_FORMAT(method->name), method->streams_requests ? "stream " : "");
    print_proto_reference(printer, method, method->target, method->target_name);
    buf_printf(printer->to, ") returns (%s", method->streams_responses ? "stream " : "");
    print_proto_reference(printer, method, method->of, method->type_name);
    buf_put_u8(printer->to, ')');
    without_block = printer->to->length;
    open_proto_block(printer);
    without_options = printer->to->length;
    print_option_list(printer, method->options, "", NULL);
    if (printer->to->length > without_options) {
        close_proto_block(printer);
        return;
    }
    printer->indent--;
    printer->to->length = without_block;
    buf_append_text(printer->to, ";\n");
}

static void print_proto_service(struct proto_printer *printer, const struct proto_node *service)
{
    open_proto_declaration(printer, "service", service);
    print_proto_children(printer, service, PROTO_IS_METHOD, print_proto_method);
    close_proto_block(printer);
}

static void print_proto_import(struct proto_printer *printer, const struct proto_node *import)
{
    begin_proto_line(printer, "import ");
    print_proto_modifier(printer, import);
    proto_print_string(import->name, printer->to);
    buf_append_text(printer->to, ";\n");
}

static void print_proto_file(struct proto_printer *printer, const struct proto_node *file)
{
    if (file->edition < EDITION_2023)
        buf_printf(printer->to, "syntax = \"proto%d\";\n", file->edition == EDITION_PROTO2 ? 2 : 3);
    else
        buf_printf(printer->to, "edition = \"%d\";\n", file->edition == EDITION_2023 ? 2023 : 2024);
    if (file->full_name.length > 0)
        buf_printf(printer->to, "package %.*s;\n", STR_FORMAT(file->full_name));
    print_proto_children(printer, file, PROTO_IS_IMPORT, print_proto_import);
    print_option_statements(printer, file);
    print_proto_members(printer, file);
    print_proto_children(printer, file, PROTO_IS_SERVICE, print_proto_service);
}

static void print_serialized_file(const struct proto_node *file, struct buf *to)
{
    struct buf bytes;

    buf_init(&bytes, to->length_max);
    proto_write_descriptor(file, &bytes);
    if (bytes.status != PST_OK)
        to->status = bytes.status;
    base64_append(to, buf_view(&bytes));
    buf_free(&bytes);
}

void proto_print_with_plus_signs(const struct proto_schema *schema, enum schema_form form, struct buf *to)
{
    struct proto_printer printer = {.to = to, .is_normal = form == SCHEMA_NORMAL, .has_plus_signs = true};

    print_proto_file(&printer, schema->file);
}

void proto_print(const struct proto_schema *schema, enum schema_form form, struct buf *to)
{
    if (form == SCHEMA_SERIALIZED)
        print_serialized_file(schema->file, to);
    else
        print_proto_file(&(struct proto_printer){.to = to, .is_normal = form == SCHEMA_NORMAL}, schema->file);
}
