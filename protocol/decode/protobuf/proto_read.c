/* Converts Protobuf's wire format to JSON.
 *
 * The fields of a message may come in any order and more than once. So the reader first puts them on a stack
 * and sorts them, and then writes each field from all its occurrences. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/json/emit.h"
#include "common/utf8.h"
#include "common/varint.h"

#include <inttypes.h>
#include <stdlib.h>

static const char malformed_field[] = "a field is malformed or ends too early";

struct proto_entry {
    struct proto_item item;
    uint32_t key;      /* the index of the field; for an unknown field, the field count plus its number */
    uint32_t position; /* on the stack, before sorting */
};

/* A range of the stack, which moves as it grows. */
struct proto_span {
    size_t from;
    size_t end;
};

static const struct proto_node unknown_message = {.role = PROTO_IS_MESSAGE};

struct proto_reader {
    const struct proto_schema *schema; /* NULL: types are guessed */
    struct buf *stack;                 /* struct proto_entry */
    struct buf *to;
    int64_t values_left;
    const char *problem;
};

/* ---- the stack ---- */

static SELDOM bool fail_proto(struct proto_reader *reader, const char *problem)
{
    reader->problem = problem;
    return false;
}

static struct proto_entry *proto_entry_at(const struct proto_reader *reader, size_t index)
{
    return (struct proto_entry *)(void *)reader->stack->at + index;
}

static size_t proto_stack_height(const struct proto_reader *reader)
{
    return reader->stack->length / sizeof(struct proto_entry);
}

static void pop_proto_entries(struct proto_reader *reader, size_t height)
{
    reader->stack->length = height * sizeof(struct proto_entry);
}

static bool push_proto_entry(struct proto_reader *reader, const struct proto_item *item, uint32_t key)
{
    const struct proto_entry entry = {
        .item = *item, .key = key, .position = (uint32_t)proto_stack_height(reader)};

    buf_append(reader->stack, &entry, sizeof entry);
    return reader->stack->status == PST_OK || fail_proto(reader, "it has too many fields");
}

/* As in Google's parsers, a field with the wrong wire type counts as unknown. */
static uint32_t key_of_item(const struct proto_node *type, const struct proto_item *item)
{
    size_t index = proto_index_from(type, item->number);
    const struct proto_node *field = index < type->field_count ? type->fields[index] : NULL;

    if (field != NULL && (uint32_t)field->number == item->number && proto_reads_wire(field, item->wire))
        return (uint32_t)index;
    return (uint32_t)type->field_count + item->number;
}

static int compare_proto_entries(const void *left, const void *right)
{
    const struct proto_entry *a = left, *b = right;

    if (a->key != b->key)
        return a->key < b->key ? -1 : 1;
    return a->position < b->position ? -1 : a->position > b->position;
}

/* A member of a oneof clears the other members, so only the last run of one member counts. The entries are
 * still in the order of the input. Above them, one entry for each oneof keeps the key of its last member. */
static bool drop_replaced_members(struct proto_reader *reader, const struct proto_node *type,
                                  struct proto_span *span)
{
    enum { NOT_SEEN = 0, IN_LAST_RUN = 1, REPLACED = 2 };
    size_t kept = span->end;

    for (uint32_t i = 0; i < type->oneof_count; i++) {
        if (!push_proto_entry(reader, &(struct proto_item){.value = NOT_SEEN}, 0))
            return false;
    }
    for (size_t i = span->end; i-- > span->from;) {
        const struct proto_entry entry = *proto_entry_at(reader, i);
        const struct proto_node *oneof =
            entry.key < type->field_count ? type->fields[entry.key]->oneof : NULL;
        struct proto_entry *last =
            oneof == NULL ? NULL : proto_entry_at(reader, span->end + oneof->oneof_index);

        if (last != NULL && last->item.value == NOT_SEEN)
            *last = (struct proto_entry){.item.value = IN_LAST_RUN, .key = entry.key};
        else if (last != NULL && last->key != entry.key)
            last->item.value = REPLACED;
        if (last == NULL || last->item.value == IN_LAST_RUN)
            *proto_entry_at(reader, --kept) = entry;
    }
    span->from = kept;
    return true;
}

/* Pushes the fields of a message, whose bytes are those of the entries `parts`, and sorts them. */
static bool collect_proto_fields(struct proto_reader *reader, const struct proto_node *type,
                                 struct proto_span parts, struct proto_span *ret)
{
    bool is_sorted = true;
    uint32_t last_key = 0;

    reader->values_left -= 1 + (int64_t)type->field_count + type->oneof_count;
    if (reader->values_left < 0 || reader->to->status != PST_OK)
        return fail_proto(reader, DECODE_TOO_LARGE);
    ret->from = proto_stack_height(reader);
    for (size_t i = parts.from; i < parts.end; i++) {
        for (struct str rest = proto_entry_at(reader, i)->item.bytes; rest.length > 0;) {
            struct proto_item item;
            uint32_t key;

            if (!proto_take_item(&rest, &item))
                return fail_proto(reader, malformed_field);
            key = key_of_item(type, &item);
            is_sorted = is_sorted && key >= last_key;
            last_key = key;
            if (!push_proto_entry(reader, &item, key))
                return false;
        }
    }
    ret->end = proto_stack_height(reader);
    if (type->oneof_count > 0 && !drop_replaced_members(reader, type, ret))
        return false;
    if (!is_sorted)
        qsort(proto_entry_at(reader, ret->from), ret->end - ret->from, sizeof(struct proto_entry),
              compare_proto_entries);
    return true;
}

/* Removes the entries with this key from the start of `rest`, and returns them. */
static struct proto_span take_proto_entries(const struct proto_reader *reader, struct proto_span *rest,
                                            size_t key)
{
    size_t from = rest->from;

    while (rest->from < rest->end && proto_entry_at(reader, rest->from)->key == key)
        rest->from++;
    return (struct proto_span){.from = from, .end = rest->from};
}

/* Returns the item that counts for a field that is not repeated: the last, or the default. */
static struct proto_item last_proto_item(const struct proto_reader *reader, struct proto_span span)
{
    return span.from < span.end ? proto_entry_at(reader, span.end - 1)->item
                                : (struct proto_item){.bytes = STR_LITERAL("")};
}

/* ---- values ---- */

static void write_proto_enum(const struct proto_node *type, int32_t number, struct buf *to)
{
    const struct proto_node *value = type == NULL ? NULL : proto_field_numbered(type, number);

    if (value == NULL)
        emit_signed(to, number);
    else
        emit_json(to, type->form == PROTO_AS_NULL ? STR_LITERAL("null") : value->label);
}

/* `field` is NULL if it is unknown. */
static void write_proto_scalar(const struct proto_node *field, const struct proto_item *item, struct buf *to)
{
    uint64_t value = item->value;

    switch (field == NULL ? PROTO_UNRESOLVED : field->kind) {
    case PROTO_DOUBLE:
        emit_double(to, value);
        break;
    case PROTO_FLOAT:
        emit_float(to, (uint32_t)value);
        break;
    case PROTO_INT64:
    case PROTO_SFIXED64:
        emit_signed(to, (int64_t)value);
        break;
    case PROTO_INT32:
    case PROTO_SFIXED32:
        emit_signed(to, (int32_t)value);
        break;
    case PROTO_UINT32:
        emit_unsigned(to, (uint32_t)value);
        break;
    case PROTO_SINT32:
    case PROTO_SINT64:
        emit_signed(to, zigzag_decode(field->kind == PROTO_SINT32 ? (uint32_t)value : value));
        break;
    case PROTO_BOOL:
        emit_bool(to, value != 0);
        break;
    case PROTO_ENUM:
        write_proto_enum(field->of, (int32_t)value, to);
        break;
    case PROTO_STRING:
        emit_text(to, item->bytes);
        break;
    case PROTO_BYTES:
        emit_base64(to, item->bytes);
        break;
    default:
        if (item->wire == WIRE_SIZED || item->wire == WIRE_GROUP)
            emit_base64(to, item->bytes);
        else
            emit_unsigned(to, value);
    }
}

static bool write_proto_message(struct proto_reader *reader, const struct proto_node *type,
                                struct proto_span parts, unsigned depth);

static bool is_printable_text(struct str bytes, bool may_have_lines)
{
    const unsigned char *at = (const unsigned char *)bytes.at;

    for (size_t done = 0, length; done < bytes.length; done += length) {
        bool is_space = at[done] == '\n' || at[done] == '\r' || at[done] == '\t';

        length = utf8_length(at + done, bytes.length - done);
        if (length == 0 || (at[done] < ' ' && !(may_have_lines && is_space)))
            return false;
    }
    return true;
}

/* Short words are often valid messages too, and the tags of field 1 are a line feed and a tab. */
static bool write_proto_guess(struct proto_reader *reader, struct proto_span span, unsigned depth)
{
    struct proto_item item = last_proto_item(reader, span);

    if (item.wire == WIRE_GROUP ||
        (!is_printable_text(item.bytes, false) && proto_is_well_formed(item.bytes)))
        return write_proto_message(reader, &unknown_message, span, depth + 1);
    if (item.wire == WIRE_VARINT)
        emit_signed(reader->to, (int64_t)item.value);
    else if (item.wire == WIRE_SIZED && is_printable_text(item.bytes, true))
        emit_text(reader->to, item.bytes);
    else
        write_proto_scalar(NULL, &item, reader->to);
    return true;
}

/* The occurrences of a message are merged; of any other value, the last counts. */
static bool write_proto_single(struct proto_reader *reader, const struct proto_node *field,
                               struct proto_span span, unsigned depth)
{
    struct proto_item item = last_proto_item(reader, span);

    if (field != NULL && field->kind == PROTO_MESSAGE)
        return write_proto_message(reader, field->of, span, depth + 1);
    if (field != NULL && field->kind == PROTO_UNRESOLVED)
        return fail_proto(reader, field->problem);
    if (reader->schema == NULL)
        return write_proto_guess(reader, span, depth);
    write_proto_scalar(field, &item, reader->to);
    return true;
}

static bool write_proto_packed(struct proto_reader *reader, const struct proto_node *field, struct str rest)
{
    struct proto_item item = {.wire = proto_wire_of(field->kind)};

    while (rest.length > 0) {
        if (!proto_take_number(&rest, item.wire, &item.value))
            return fail_proto(reader, malformed_field);
        write_proto_scalar(field, &item, reader->to);
        emit_char(reader->to, ',');
    }
    return true;
}

static bool write_proto_map_entry(struct proto_reader *reader, const struct proto_node *type,
                                  struct proto_span part, unsigned depth)
{
    size_t height = proto_stack_height(reader);
    bool needs_quotes = type->fields[0]->kind != PROTO_STRING;
    struct proto_span rest;

    if (!collect_proto_fields(reader, type, part, &rest))
        return false;
    if (needs_quotes)
        emit_char(reader->to, '"');
    write_proto_single(reader, type->fields[0], take_proto_entries(reader, &rest, 0), depth);
    emit_json(reader->to, needs_quotes ? STR_LITERAL("\":") : STR_LITERAL(":"));
    if (!write_proto_single(reader, type->fields[1], take_proto_entries(reader, &rest, 1), depth))
        return false;
    pop_proto_entries(reader, height);
    return true;
}

static bool write_proto_repeated(struct proto_reader *reader, const struct proto_node *field,
                                 struct proto_span span, unsigned depth)
{
    bool is_map = field != NULL && proto_is_map(field);
    bool may_be_packed = field != NULL && proto_is_packable(field);

    emit_char(reader->to, is_map ? '{' : '[');
    for (size_t i = span.from; i < span.end; i++) {
        struct proto_span one = {.from = i, .end = i + 1};
        struct proto_item item = last_proto_item(reader, one);

        if (may_be_packed && item.wire == WIRE_SIZED) {
            if (!write_proto_packed(reader, field, item.bytes))
                return false;
        } else if (is_map ? write_proto_map_entry(reader, field->of, one, depth + 1)
                          : write_proto_single(reader, field, one, depth + 1)) {
            emit_char(reader->to, ',');
        } else {
            return false;
        }
    }
    emit_close(reader->to, is_map ? '}' : ']');
    return true;
}

static bool write_proto_field(struct proto_reader *reader, const struct proto_node *field,
                              struct proto_span span, unsigned depth)
{
    bool is_list = field != NULL ? field->is_repeated : span.end - span.from > 1;

    return (is_list ? write_proto_repeated : write_proto_single)(reader, field, span, depth);
}

static bool is_shown_field(const struct proto_node *field, struct proto_span span)
{
    return span.from < span.end || field->is_repeated || !field->has_presence;
}

/* Unknown fields come last, with their numbers as names. */
static bool write_proto_object(struct proto_reader *reader, const struct proto_node *type,
                               struct proto_span rest, unsigned depth)
{
    emit_char(reader->to, '{');
    for (size_t i = 0; i < type->field_count || rest.from < rest.end; i++) {
        const struct proto_node *field = i < type->field_count ? type->fields[i] : NULL;
        size_t key = field != NULL ? i : proto_entry_at(reader, rest.from)->key;
        struct proto_span span = take_proto_entries(reader, &rest, key);

        if (field == NULL)
            buf_printf(reader->to, "\"%zu\"", key - type->field_count);
        else if (is_shown_field(field, span))
            emit_json(reader->to, field->label);
        else
            continue;
        emit_char(reader->to, ':');
        if (!write_proto_field(reader, field, span, depth))
            return false;
        emit_char(reader->to, ',');
    }
    emit_close(reader->to, '}');
    return true;
}

static bool write_proto_unwrapped(struct proto_reader *reader, const struct proto_node *type,
                                  struct proto_span rest, unsigned depth)
{
    for (size_t i = 0; i < type->field_count; i++) {
        struct proto_span span = take_proto_entries(reader, &rest, i);

        if (is_shown_field(type->fields[i], span))
            return write_proto_field(reader, type->fields[i], span, depth);
    }
    emit_json(reader->to, STR_LITERAL("null"));
    return true;
}

/* The value is an object if its type is known and its bytes are a message, and otherwise base64. */
static bool write_proto_any(struct proto_reader *reader, const struct proto_node *any, struct proto_span all,
                            unsigned depth)
{
    struct proto_span rest = all, fields;
    struct str url = last_proto_item(reader, take_proto_entries(reader, &rest, 0)).bytes;
    struct proto_span value = take_proto_entries(reader, &rest, 1);
    const struct proto_node *type = proto_find_message(reader->schema, url);
    size_t start = reader->to->length;

    if (type == NULL || rest.from < rest.end || value.end - value.from > 1)
        return write_proto_object(reader, any, all, depth);
    emit_json(reader->to, STR_LITERAL("{\"type_url\":"));
    emit_text(reader->to, url);
    emit_json(reader->to, STR_LITERAL(",\"value\":"));
    if (collect_proto_fields(reader, type, value, &fields) &&
        write_proto_object(reader, type, fields, depth + 1)) {
        emit_char(reader->to, '}');
        return true;
    }
    reader->to->length = start;
    return reader->problem == malformed_field && write_proto_object(reader, any, all, depth);
}

static bool write_proto_duration(int64_t seconds, int32_t nanoseconds, struct buf *to)
{
    int decimals = 9;

    if (seconds == INT64_MIN || nanoseconds <= -1000000000 || nanoseconds >= 1000000000 ||
        (seconds < 0 && nanoseconds > 0) || (seconds > 0 && nanoseconds < 0))
        return false;
    buf_printf(to, "\"%s%" PRId64, seconds < 0 || nanoseconds < 0 ? "-" : "",
               seconds < 0 ? -seconds : seconds);
    for (; decimals > 0 && nanoseconds % 1000 == 0; decimals -= 3)
        nanoseconds /= 1000;
    if (decimals > 0)
        buf_printf(to, ".%0*d", decimals, abs(nanoseconds));
    emit_json(to, STR_LITERAL("s\""));
    return true;
}

/* Writes a time or a decimal. Returns false, without writing, for other types and invalid values. */
static bool write_proto_quantity(struct proto_reader *reader, const struct proto_node *type,
                                 struct proto_span rest)
{
    struct proto_item items[3];

    for (size_t i = 0; i < 3; i++)
        items[i] = last_proto_item(reader, take_proto_entries(reader, &rest, i));
    if (type->form == PROTO_AS_TIMESTAMP)
        return emit_instant(reader->to, (int64_t)items[0].value, (int32_t)items[1].value);
    if (type->form == PROTO_AS_DURATION)
        return write_proto_duration((int64_t)items[0].value, (int32_t)items[1].value, reader->to);
    if (type->form != PROTO_AS_DECIMAL || items[0].bytes.length > DECIMAL_BYTES_MAX ||
        llabs((int32_t)items[2].value) > DECIMAL_SCALE_MAX)
        return false;
    emit_decimal(reader->to, items[0].bytes, (int32_t)items[2].value);
    return true;
}

static bool write_proto_message(struct proto_reader *reader, const struct proto_node *type,
                                struct proto_span parts, unsigned depth)
{
    size_t height = proto_stack_height(reader);
    struct proto_span fields;
    bool is_valid = true;

    if (depth > DECODE_DEPTH_MAX)
        return fail_proto(reader, DECODE_TOO_DEEP);
    if (!collect_proto_fields(reader, type, parts, &fields))
        return false;
    if (type->form == PROTO_AS_ITS_FIELD)
        is_valid = write_proto_unwrapped(reader, type, fields, depth);
    else if (type->form == PROTO_AS_ANY)
        is_valid = write_proto_any(reader, type, fields, depth);
    else if (type->form == PROTO_AS_OBJECT || !write_proto_quantity(reader, type, fields))
        is_valid = write_proto_object(reader, type, fields, depth);
    pop_proto_entries(reader, height);
    return is_valid;
}

const char *proto_to_json(const struct proto_node *message, struct str bytes, struct buf *scratch,
                          struct buf *to)
{
    struct proto_reader reader = {.stack = scratch, .to = to, .values_left = decode_values_max(bytes.length)};

    if (message == NULL)
        message = &unknown_message;
    else
        reader.schema = message->file->schema;
    buf_reset(scratch);
    if (!push_proto_entry(&reader, &(struct proto_item){.wire = WIRE_SIZED, .bytes = bytes}, 0) ||
        !write_proto_message(&reader, message, (struct proto_span){.from = 0, .end = 1}, 0))
        return reader.problem;
    return to->status == PST_OK ? NULL : DECODE_TOO_LARGE;
}
