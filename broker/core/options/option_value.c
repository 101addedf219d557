#include "broker/core/options/option_value.h"
#include "common/text/disk_limit.h"
#include "common/text/properties.h"
#include "common/text/severity.h"

#include <inttypes.h>
#include <stdlib.h>

void option_put_range(const struct option_row *row, const char *unit, struct buf *out)
{
    bool not_zero = (row->flags & NOT_ZERO) != 0;

    buf_printf(out, "%" PRId64 " to %" PRId64 "%s%s", not_zero ? 1 : row->min, row->max,
               unit[0] != '\0' ? " " : "", unit);
    if (not_zero)
        buf_append_text(out, row->min == -1 ? ", or -1" : ", or negative");
}

/* Begins a message: "error: file:12: key=text" */
static void option_begin_message(const struct option_row *row, const struct option_source *source,
                                 const char *severity, struct buf *messages)
{
    struct str text = (row->flags & SECRET) != 0 ? STR_LITERAL("[hidden]") : properties_trim(source->text);

    buf_printf(messages, "%s%s: %s=%.*s", severity, source->where, source->key, STR_FORMAT(text));
}

static enum pst_status refuse_option(const struct option_row *row, const struct option_source *source,
                                     struct buf *messages)
{
    option_begin_message(row, source, SEVERITY_ERROR, messages);
    buf_append_text(messages, ": expected ");
    if (row->type == OPTION_TYPE_BOOL) {
        buf_append_text(messages, "true or false");
    } else if ((row->flags & SIZE_OR_SHARE) != 0) {
        buf_append_text(messages, DISK_LIMIT_FORMS);
    } else if (row->type == OPTION_TYPE_STR) {
        buf_printf(messages, "%s of: %s", (row->flags & LIST) != 0 ? "some" : "one", row->words);
    } else {
        buf_printf(messages, "a %snumber from ", row->type == OPTION_TYPE_INT ? "whole " : "");
        option_put_range(row, row->unit, messages);
    }
    buf_put_u8(messages, '\n');
    return PST_INVALID;
}

bool option_find_word(const struct option_row *row, struct str text, struct str *ret)
{
    for (struct str rest = str_of(row->words); str_next_item(&rest, ret);) {
        if (str_equal(text, *ret) || ((row->flags & ANY_CASE) != 0 && str_equal_any_case(text, *ret)))
            return true;
    }
    return false;
}

static bool put_word(const struct option_row *row, struct str text, struct buf *out)
{
    struct disk_limit limit;
    struct str word = text;

    if ((row->flags & SIZE_OR_SHARE) != 0 && !disk_limit_parse(text, &limit))
        return false;
    if (row->words[0] != '\0' && !option_find_word(row, text, &word))
        return false;
    buf_append_str(out, word);
    return true;
}

/* Appends the normalised value: a list loses its spaces and empty items. Returns false if a value is not
 * allowed. */
static bool put_text(const struct option_row *row, struct str value, struct buf *out)
{
    struct str item;

    if ((row->flags & LIST) == 0)
        return put_word(row, value, out);
    for (struct str rest = value; str_next_item(&rest, &item);) {
        item = properties_trim(item);
        if (item.length == 0)
            continue;
        if (out->length > 0)
            buf_put_u8(out, ',');
        if (!put_word(row, item, out))
            return false;
    }
    return true;
}

/* Returns PST_INVALID if a value is not allowed, or PST_NOMEM. */
static enum pst_status read_text(const struct option_row *row, struct str value, char **ret)
{
    struct buf text;
    enum pst_status status = PST_INVALID;
    char *copy;

    buf_init(&text, value.length + 1 + strlen(row->words));
    if (put_text(row, value, &text)) {
        buf_put_u8(&text, 0);
        copy = text.status == PST_OK ? strdup((const char *)text.at) : NULL;
        status = copy == NULL ? PST_NOMEM : PST_OK;
        if (copy != NULL)
            *ret = copy;
    }
    buf_free(&text);
    return status;
}

static bool read_integer(const struct option_row *row, struct str value, int64_t *ret)
{
    int64_t number;

    if (!str_parse_i64(value, &number))
        return false;
    if (number > row->max && (row->flags & CAPPED) != 0)
        number = row->max;
    if (number >= 0 && number < row->min && (row->flags & RAISED) != 0)
        number = row->min;
    if (number < row->min || number > row->max || (number == 0 && (row->flags & NOT_ZERO) != 0))
        return false;
    *ret = number;
    return true;
}

static bool read_real(const struct option_row *row, struct str value, double *ret)
{
    double real;

    if (!str_parse_double(value, &real) || real < (double)row->min ||
        (real > (double)row->max && real != row->initial_double))
        return false;
    *ret = real;
    return true;
}

enum pst_status option_value_read(const struct option_row *row, struct str text,
                                  const struct option_source *source, union option_value *ret,
                                  struct buf *messages)
{
    struct str value = properties_trim(text);
    enum pst_status status = PST_OK;
    int64_t given;

    switch (row->type) {
    case OPTION_TYPE_BOOL:
        ret->flag = str_is_word(value, "true");
        status = ret->flag || str_is_word(value, "false") ? PST_OK : PST_INVALID;
        break;
    case OPTION_TYPE_INT:
        status = read_integer(row, value, &ret->number) ? PST_OK : PST_INVALID;
        if (status == PST_OK && str_parse_i64(value, &given) && given != ret->number) {
            option_begin_message(row, source, SEVERITY_WARNING, messages);
            buf_printf(messages, " is treated as %" PRId64 "\n", ret->number);
        }
        break;
    case OPTION_TYPE_DOUBLE:
        status = read_real(row, value, &ret->real) ? PST_OK : PST_INVALID;
        break;
    case OPTION_TYPE_STR:
        status = read_text(row, value, &ret->text);
        break;
    }
    return status == PST_INVALID ? refuse_option(row, source, messages) : status;
}

void option_value_format(const struct option_row *row, union option_value value, struct buf *out)
{
    switch (row->type) {
    case OPTION_TYPE_BOOL:
        buf_append_text(out, value.flag ? "true" : "false");
        break;
    case OPTION_TYPE_INT:
        buf_printf(out, "%" PRId64, value.number);
        break;
    case OPTION_TYPE_DOUBLE:
        buf_append_double(out, value.real);
        break;
    case OPTION_TYPE_STR:
        buf_append_text(out, value.text);
        break;
    }
}
