/* Reads and prints the numbers, names and strings that are values in .proto text. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/hex.h"
#include "common/json/emit.h"
#include "common/utf8.h"
#include "common/varint.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- integers ---- */

/* Takes up to `count_max` digits, as long as the value fits, and returns how many. */
static size_t take_proto_digits(struct str *text, unsigned base, size_t count_max, uint64_t *ret)
{
    size_t count = 0;

    for (*ret = 0; count < count_max && count < text->length; count++) {
        unsigned digit = (unsigned)hex_digit_value(text->at[count]);

        if (digit >= base || *ret > (UINT64_MAX - digit) / base)
            break;
        *ret = *ret * base + digit;
    }
    *text = str_of_bytes(text->at + count, text->length - count);
    return count;
}

bool proto_parse_unsigned(struct str text, uint64_t *ret)
{
    unsigned base = str_starts_with(text, "0") ? 8 : 10;

    if (str_take_prefix(&text, "0x") || str_take_prefix(&text, "0X"))
        base = 16;
    return take_proto_digits(&text, base, SIZE_MAX, ret) > 0 && text.length == 0;
}

static bool is_unsigned_kind(enum proto_kind kind)
{
    return kind == PROTO_UINT32 || kind == PROTO_FIXED32 || kind == PROTO_UINT64 || kind == PROTO_FIXED64;
}

static bool is_64_bit_kind(enum proto_kind kind)
{
    return kind == PROTO_INT64 || kind == PROTO_UINT64 || kind == PROTO_SINT64 ||
           proto_wire_of(kind) == WIRE_FIXED64;
}

bool proto_fit_integer(enum proto_kind kind, bool is_negative, uint64_t magnitude, uint64_t *ret)
{
    uint64_t highest = is_64_bit_kind(kind) ? UINT64_MAX : UINT32_MAX;

    *ret = is_negative ? -magnitude : magnitude;
    if (kind == PROTO_SINT32 || kind == PROTO_SINT64)
        *ret = zigzag_encode((int64_t)*ret);
    if (is_unsigned_kind(kind))
        return !is_negative && magnitude <= highest;
    return magnitude <= highest / 2 + is_negative;
}

static void print_proto_integer(enum proto_kind kind, uint64_t value, struct buf *to)
{
    if (!is_64_bit_kind(kind))
        value = (uint32_t)value;
    if (is_unsigned_kind(kind))
        emit_unsigned(to, value);
    else if (kind == PROTO_SINT32 || kind == PROTO_SINT64)
        emit_signed(to, zigzag_decode(value));
    else
        emit_signed(to, is_64_bit_kind(kind) ? (int64_t)value : (int32_t)value);
}

/* ---- strings ---- */

static bool take_unicode_escape(struct str *text, size_t digits, struct buf *to)
{
    char character[UTF8_BYTES_MAX];
    uint64_t code, low;
    struct str ahead;

    if (take_proto_digits(text, 16, digits, &code) != digits || code > 0x10ffff)
        return false;
    ahead = *text;
    if (str_take_prefix(&ahead, "\\u") && take_proto_digits(&ahead, 16, 4, &low) == 4 &&
        utf16_join((uint32_t)code, (uint32_t)low) != 0) {
        code = utf16_join((uint32_t)code, (uint32_t)low);
        *text = ahead;
    }
    buf_append(to, character, utf8_write((uint32_t)code, character));
    return true;
}

/* `text` starts after the backslash. */
static bool take_proto_escape(struct str *text, struct buf *to)
{
    static const char letters[] = "abfnrtv\\?'\"", meanings[] = "\a\b\f\n\r\t\v\\?'\"";
    const char *letter = text->length == 0 ? NULL : memchr(letters, text->at[0], sizeof letters - 1);
    uint64_t value;
    bool is_hex;

    if (letter != NULL) {
        buf_append(to, &meanings[letter - letters], 1);
        *text = str_of_bytes(text->at + 1, text->length - 1);
        return true;
    }
    if (str_take_prefix(text, "u"))
        return take_unicode_escape(text, 4, to);
    if (str_take_prefix(text, "U"))
        return take_unicode_escape(text, 8, to);
    is_hex = str_take_prefix(text, "x") || str_take_prefix(text, "X");
    if (take_proto_digits(text, is_hex ? 16 : 8, is_hex ? 2 : 3, &value) == 0)
        return false;
    buf_put_u8(to, (uint8_t)value);
    return true;
}

bool proto_unescape(struct str text, struct buf *to)
{
    bool is_valid = true;

    while (text.length > 0) {
        char c = text.at[0];

        text = str_of_bytes(text.at + 1, text.length - 1);
        if (c == '\\' && take_proto_escape(&text, to))
            continue;
        is_valid = is_valid && c != '\\' && c != '\n' && c != '\0';
        buf_append(to, &c, 1);
    }
    return is_valid;
}

void proto_escape(struct str bytes, bool keeps_utf8, struct buf *to)
{
    static const char letters[] = "nrt\\'\"", meanings[] = "\n\r\t\\'\"";

    for (size_t i = 0; i < bytes.length; i++) {
        const unsigned char *at = (const unsigned char *)bytes.at + i;
        const char *meaning = memchr(meanings, *at, sizeof meanings - 1);
        size_t length = utf8_length(at, keeps_utf8 ? bytes.length - i : 1);

        if (meaning != NULL) {
            buf_printf(to, "\\%c", letters[meaning - meanings]);
        } else if (utf8_is_printable(at, length)) {
            buf_append(to, at, length);
            i += length - 1;
        } else {
            buf_printf(to, "\\%03o", *at);
        }
    }
}

void proto_print_string(struct str text, struct buf *to)
{
    buf_put_u8(to, '"');
    proto_escape(text, true, to);
    buf_put_u8(to, '"');
}

/* ---- values of fields ---- */

union proto_real {
    double as_double;
    uint64_t double_bits;
    float as_float;
    uint32_t float_bits;
};

uint64_t proto_bits_of_real(enum proto_kind kind, double value)
{
    if (kind == PROTO_FLOAT)
        return (union proto_real){.as_float = (float)value}.float_bits;
    return (union proto_real){.as_double = value}.double_bits;
}

/* `word` is NUL-terminated and has no sign. */
static bool parse_proto_real(struct str word, bool is_in_braces, double *ret)
{
    uint64_t integer;
    char *end;

    if (proto_parse_unsigned(word, &integer)) {
        *ret = (double)integer;
        return true;
    }
    if (strpbrk(word.at, "xX") != NULL || (word.at[0] == '0' && isdigit((unsigned char)word.at[1])))
        return false;
    if (!is_in_braces && isalpha((unsigned char)word.at[0]) && !str_list_has(STR_LITERAL("inf,nan"), word))
        return false;
    *ret = strtod(word.at, &end);
    return end > word.at && *end == '\0';
}

static bool read_proto_number(struct proto_option *option, enum proto_kind kind)
{
    struct str word = option->text;
    bool is_negative = str_take_prefix(&word, "-");
    uint64_t magnitude;
    double real;

    if (kind != PROTO_DOUBLE && kind != PROTO_FLOAT)
        return proto_parse_unsigned(word, &magnitude) &&
               proto_fit_integer(kind, is_negative, magnitude, &option->value);
    if (!parse_proto_real(word, option->is_in_braces, &real))
        return false;
    if (is_negative && !isnan(real))
        real = -real;
    option->value = proto_bits_of_real(kind, real);
    return true;
}

static bool read_proto_word(struct proto_option *option, const struct proto_node *field)
{
    const struct proto_node *value;

    if (field->kind == PROTO_BOOL) {
        option->value = str_list_has(str_of(option->is_in_braces ? "true,True,t,1" : "true"), option->text);
        return option->value != 0 ||
               str_list_has(str_of(option->is_in_braces ? "false,False,f,0" : "false"), option->text);
    }
    if (field->kind != PROTO_ENUM)
        return read_proto_number(option, field->kind);
    value = proto_field_named(field->of, option->text);
    if (value == NULL)
        return option->is_in_braces && read_proto_number(option, PROTO_INT32);
    option->value = (uint64_t)value->number;
    return true;
}

bool proto_read_literal(struct proto_option *option, const struct proto_node *field)
{
    enum proto_literal expected = proto_wire_of(field->kind) == WIRE_SIZED ? PROTO_QUOTED : PROTO_WORD;

    if (field->kind == PROTO_MESSAGE)
        expected = PROTO_BRACES;
    if (field->kind == PROTO_UNRESOLVED || option->literal != expected ||
        (expected == PROTO_WORD && !read_proto_word(option, field)))
        return false;
    option->field = field;
    return true;
}

/* Uses the digits that protoc writes into a descriptor. */
static void print_proto_real(double value, bool is_float, bool has_plus_sign, struct buf *to)
{
    char text[40], *plus;

    snprintf(text, sizeof text, "%.*g", is_float ? 6 : 15, value);
    if ((is_float ? strtof(text, NULL) : strtod(text, NULL)) != value)
        snprintf(text, sizeof text, "%.*g", is_float ? 9 : 17, value);
    plus = has_plus_sign ? NULL : strchr(text, '+');
    if (plus != NULL)
        memmove(plus, plus + 1, strlen(plus));
    buf_append_text(to, isnan(value) ? "nan" : text);
}

/* protoc reads "-0" in an option as the integer 0. */
static bool is_negative_zero(const struct proto_option *option)
{
    enum proto_kind kind = option->field->kind;

    return (kind == PROTO_FLOAT || kind == PROTO_DOUBLE) && option->value == proto_bits_of_real(kind, -0.0);
}

void proto_print_literal(const struct proto_option *option, bool has_plus_sign, struct buf *to)
{
    const struct proto_node *field = option->field, *value = NULL;

    /* a default keeps the alias that it was written with */
    if (field != NULL && field->kind == PROTO_ENUM)
        value = option == field->default_value ? proto_field_named(field->of, option->text)
                                               : proto_field_numbered(field->of, (int32_t)option->value);
    if (option->literal == PROTO_QUOTED)
        proto_print_string(option->text, to);
    else if (field == NULL)
        proto_escape(option->text, false, to);
    else if (value != NULL)
        buf_append_str(to, value->name);
    else if (field->kind == PROTO_BOOL)
        emit_bool(to, option->value != 0);
    else if (option != field->default_value && is_negative_zero(option))
        buf_append_text(to, "-0.0");
    else if (field->kind == PROTO_FLOAT)
        print_proto_real((union proto_real){.float_bits = (uint32_t)option->value}.as_float, true,
                         has_plus_sign, to);
    else if (field->kind == PROTO_DOUBLE)
        print_proto_real((union proto_real){.double_bits = option->value}.as_double, false, has_plus_sign,
                         to);
    else
        print_proto_integer(field->kind, option->value, to);
}
