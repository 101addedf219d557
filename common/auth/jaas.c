#include "common/auth/jaas.h"

#include "common/utf8.h"

/* The tokens are those of Java's StreamTokenizer as Kafka configures it: words, quoted strings (which may
 * also be names), numbers (which are valid nowhere) and single characters. */
enum token_kind {
    TOKEN_END,
    TOKEN_TEXT, /* a word or a quoted string */
    TOKEN_NUMBER,
    TOKEN_CHARACTER,
};

struct jaas_reader {
    struct str left;
    const char *start;
    bool is_file; /* errors name a line */
    char *to;     /* where strings are decoded to; decoding never makes them longer */
    /* the current token */
    enum token_kind kind;
    const char *at;
    char character;
    struct str text;
};

static bool is_number_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_word_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (unsigned char)c >= 0x80 || c == '_' ||
           c == '$';
}

/* Returns '\0' at the end of the input. A real NUL counts as whitespace. */
static char peek_character(const struct jaas_reader *reader, size_t ahead)
{
    return ahead < reader->left.length ? reader->left.at[ahead] : '\0';
}

static void advance(struct jaas_reader *reader, size_t count)
{
    reader->left = str_of_bytes(reader->left.at + count, reader->left.length - count);
}

static void skip_jaas_line(struct jaas_reader *reader)
{
    while (reader->left.length > 0 && *reader->left.at != '\n' && *reader->left.at != '\r')
        advance(reader, 1);
}

/* Skips whitespace and comments. A single slash also begins a comment. */
static void skip_jaas_whitespace(struct jaas_reader *reader)
{
    while (reader->left.length > 0) {
        if ((unsigned char)*reader->left.at <= ' ') {
            advance(reader, 1);
        } else if (*reader->left.at != '/') {
            return;
        } else if (peek_character(reader, 1) != '*') {
            skip_jaas_line(reader);
        } else {
            const char *end = memmem(reader->left.at + 2, reader->left.length - 2, "*/", 2);

            advance(reader, end == NULL ? reader->left.length : (size_t)(end + 2 - reader->left.at));
        }
    }
}

/* Reads up to three octal digits, for a value below 256. */
static unsigned read_octal(struct jaas_reader *reader)
{
    unsigned digits_max = *reader->left.at <= '3' ? 3 : 2;
    unsigned value = 0;

    for (unsigned i = 0;
         i < digits_max && peek_character(reader, 0) >= '0' && peek_character(reader, 0) <= '7'; i++) {
        value = value * 8 + (unsigned)(*reader->left.at - '0');
        advance(reader, 1);
    }
    return value;
}

static void read_escape_sequence(struct jaas_reader *reader)
{
    static const char names[] = "abfnrtv", bytes[] = "\a\b\f\n\r\t\v";
    char c = peek_character(reader, 0);
    const char *found = c == '\0' ? NULL : strchr(names, c);

    if (c >= '0' && c <= '7') {
        size_t length = utf8_write(read_octal(reader), reader->to);

        reader->to += length;
    } else if (reader->left.length > 0) {
        *reader->to++ = found == NULL ? c : bytes[found - names];
        advance(reader, 1);
    }
}

/* A string ends at the end of its line at the latest. */
static void read_quoted(struct jaas_reader *reader, char quote)
{
    advance(reader, 1);
    while (reader->left.length > 0 && *reader->left.at != quote && *reader->left.at != '\n' &&
           *reader->left.at != '\r') {
        char c = *reader->left.at;

        advance(reader, 1);
        if (c == '\\')
            read_escape_sequence(reader);
        else
            *reader->to++ = c;
    }
    if (peek_character(reader, 0) == quote)
        advance(reader, 1);
}

static bool starts_number(const struct jaas_reader *reader)
{
    char c = *reader->left.at;

    return is_number_digit(c) || c == '.' ||
           (c == '-' && (is_number_digit(peek_character(reader, 1)) || peek_character(reader, 1) == '.'));
}

static void read_token(struct jaas_reader *reader)
{
    char *start = reader->to;
    char c;

    skip_jaas_whitespace(reader);
    reader->at = reader->left.at;
    reader->kind = TOKEN_END;
    if (reader->left.length == 0)
        return;
    c = *reader->left.at;
    if (c == '"' || c == '\'') {
        reader->kind = TOKEN_TEXT;
        read_quoted(reader, c);
    } else if (starts_number(reader)) {
        reader->kind = TOKEN_NUMBER;
        do {
            advance(reader, 1);
        } while (is_number_digit(peek_character(reader, 0)) || peek_character(reader, 0) == '.');
    } else if (is_word_letter(c)) {
        reader->kind = TOKEN_TEXT;
        do {
            *reader->to++ = c;
            advance(reader, 1);
            c = peek_character(reader, 0);
        } while (is_word_letter(c) || is_number_digit(c) || c == '.' || c == '-');
    } else {
        reader->kind = TOKEN_CHARACTER;
        reader->character = c;
        advance(reader, 1);
    }
    reader->text = str_of_bytes(start, (size_t)(reader->to - start));
}

static bool is_character(const struct jaas_reader *reader, char c)
{
    return reader->kind == TOKEN_CHARACTER && reader->character == c;
}

static enum pst_status refuse_jaas(const struct jaas_reader *reader, const char *problem, struct buf *reason)
{
    size_t line = 1;

    for (const char *at = reader->start; at < reader->at; at++)
        line += *at == '\n';
    if (reader->is_file)
        buf_printf(reason, "%s (in line %zu)", problem, line);
    else
        buf_printf(reason, "%s (at character %zu)", problem, (size_t)(reader->at - reader->start) + 1);
    return PST_INVALID;
}

static bool is_control_flag(const struct jaas_reader *reader)
{
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};

    for (size_t i = 0; i < sizeof flags / sizeof flags[0] && reader->kind == TOKEN_TEXT; i++) {
        if (str_is_word(reader->text, flags[i]))
            return true;
    }
    return false;
}

static void set_option(struct jaas_module *module, struct str name, struct str value)
{
    size_t i = 0;

    while (i < module->option_count && !str_equal(module->options[i].name, name))
        i++;
    module->options[i] = (struct jaas_option){.name = name, .value = value};
    if (i == module->option_count)
        module->option_count++;
}

static enum pst_status read_options(struct jaas_reader *reader, struct jaas_module *module,
                                    struct buf *reason)
{
    for (read_token(reader); !is_character(reader, ';'); read_token(reader)) {
        struct str name = reader->text;

        if (reader->kind == TOKEN_END)
            return refuse_jaas(reader, "the semicolon at the end is missing", reason);
        if (reader->kind != TOKEN_TEXT)
            return refuse_jaas(reader, "expected NAME=\"VALUE\" or the semicolon at the end", reason);
        read_token(reader);
        if (!is_character(reader, '='))
            return refuse_jaas(reader, "expected \"=\" and a value after the name of an option", reason);
        read_token(reader);
        if (reader->kind != TOKEN_TEXT)
            return refuse_jaas(reader, "expected the value of an option, in quotes", reason);
        set_option(module, name, reader->text);
    }
    return PST_OK;
}

static size_t count_bytes(struct str text, char byte)
{
    size_t count = 0;

    for (size_t i = 0; i < text.length; i++)
        count += text.at[i] == byte;
    return count;
}

/* Reads from the current token to the semicolon. module->options has room for all options. */
static enum pst_status read_module(struct jaas_reader *reader, struct jaas_module *module, struct buf *reason)
{
    if (reader->kind != TOKEN_TEXT)
        return refuse_jaas(reader, "expected the class of a login module", reason);
    module->class_name = reader->text;
    read_token(reader);
    if (!is_control_flag(reader))
        return refuse_jaas(reader, "expected \"required\" after the class of the login module", reason);
    return read_options(reader, module, reason);
}

enum pst_status jaas_parse(struct str text, struct arena *arena, struct jaas_module *ret, struct buf *reason)
{
    struct jaas_reader reader = {.left = text, .start = text.at, .to = arena_alloc(arena, text.length)};
    struct jaas_module module = {.options =
                                     arena_array(arena, count_bytes(text, '='), sizeof *module.options)};
    enum pst_status status;

    if (reader.to == NULL || module.options == NULL)
        return PST_NOMEM;
    read_token(&reader);
    status = read_module(&reader, &module, reason);
    if (status != PST_OK)
        return status;
    read_token(&reader);
    if (reader.kind != TOKEN_END)
        return refuse_jaas(&reader, "only one login module is possible", reason);
    *ret = module;
    return PST_OK;
}

struct str jaas_option(const struct jaas_module *module, const char *name)
{
    for (size_t i = 0; i < module->option_count; i++) {
        if (str_equal_text(module->options[i].name, name))
            return module->options[i].value;
    }
    return str_null();
}

static void write_quoted(struct str text, struct buf *out)
{
    buf_put_u8(out, '"');
    for (size_t i = 0; i < text.length; i++) {
        unsigned char c = (unsigned char)text.at[i];

        if (c < ' ' || c == '"' || c == '\\' || c == '$')
            buf_printf(out, "\\%03o", c);
        else
            buf_put_u8(out, c);
    }
    buf_put_u8(out, '"');
}

void jaas_write_option(struct str name, struct str value, struct buf *out)
{
    write_quoted(name, out);
    buf_put_u8(out, '=');
    write_quoted(value, out);
}

/* Reads from the section's name to the semicolon after its brace. *free_options is the unused rest of the
 * option array. */
static enum pst_status read_section(struct jaas_reader *reader, struct jaas_file *file,
                                    struct jaas_option **free_options, struct buf *reason)
{
    struct str section = reader->text;

    if (reader->kind != TOKEN_TEXT)
        return refuse_jaas(reader, "expected the name of a section, such as KafkaServer", reason);
    for (size_t i = 0; i < file->entry_count; i++) {
        if (str_equal(file->entries[i].section, section))
            return refuse_jaas(reader, "an earlier section has the same name", reason);
    }
    read_token(reader);
    if (!is_character(reader, '{'))
        return refuse_jaas(reader, "expected \"{\" after the name of the section", reason);
    read_token(reader);
    do { /* an empty section of a listener must not fall back to the users of KafkaServer unnoticed */
        struct jaas_module module = {.options = *free_options};

        if (read_module(reader, &module, reason) != PST_OK)
            return PST_INVALID;
        *free_options += module.option_count;
        file->entries[file->entry_count++] = (struct jaas_entry){section, module};
        read_token(reader);
    } while (!is_character(reader, '}'));
    read_token(reader);
    return is_character(reader, ';') ? PST_OK
                                     : refuse_jaas(reader, "expected a semicolon after \"}\"", reason);
}

enum pst_status jaas_parse_file(struct str text, struct arena *arena, struct jaas_file *ret,
                                struct buf *reason)
{
    struct jaas_reader reader = {
        .left = text, .start = text.at, .is_file = true, .to = arena_alloc(arena, text.length)};
    struct jaas_option *options = arena_array(arena, count_bytes(text, '='), sizeof *options);
    struct jaas_file file = {.entries = arena_array(arena, count_bytes(text, ';'), sizeof *file.entries)};

    if (reader.to == NULL || options == NULL || file.entries == NULL)
        return PST_NOMEM;
    for (read_token(&reader); reader.kind != TOKEN_END; read_token(&reader)) {
        if (read_section(&reader, &file, &options, reason) != PST_OK)
            return PST_INVALID;
    }
    *ret = file;
    return PST_OK;
}
