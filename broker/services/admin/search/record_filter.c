#include "broker/services/admin/search/record_filter.h"

#include "common/json/json_scan.h"
#include "protocol/decode/stored_json.h"

#include <stdio.h>

#define JSON_BYTES_MAX     (16u << 20) /* the largest text whose escapes are decoded */
#define SCRATCH_BYTES_KEPT (1u << 20)
#define SHORT_BYTES_MAX    48u

static enum pst_status make_regex(struct str pattern, struct regex **ret, char reason[FILTER_REASON_BYTES])
{
    char fault[REGEX_ERROR_BYTES];
    enum pst_status status = str_is_null(pattern) ? PST_OK : regex_new_search(pattern, ret, fault);

    if (status == PST_INVALID)
        snprintf(reason, FILTER_REASON_BYTES, "match=regex: %s", fault);
    return status;
}

/* Returns an error message, or NULL on success. */
static const char *read_filter_path(struct record_filter *filter)
{
    if (str_is_null(filter->path))
        return filter->equals.length > 0 ? "equals needs a path, such as $.customer.id" : NULL;
    if (str_is_null(filter->equals))
        return "add equals= with the value to look for";
    return json_path_parse(filter->path, &filter->steps);
}

static struct str not_empty(struct str text)
{
    return text.length == 0 ? str_null() : text;
}

enum pst_status record_filter_read(const struct http_query *query, struct record_filter *ret,
                                   char reason[FILTER_REASON_BYTES])
{
    struct str match = not_empty(http_query_find(query, "match"));
    struct str header = not_empty(http_query_find(query, "header"));
    const char *problem;
    enum pst_status status;

    *ret = (struct record_filter){.key = not_empty(http_query_find(query, "key")),
                                  .value = not_empty(http_query_find(query, "value")),
                                  .header_name = header,
                                  .path = not_empty(http_query_find(query, "path")),
                                  .equals = http_query_find(query, "equals")};
    buf_init(&ret->scratch, JSON_BYTES_MAX);
    if (str_take_until(&header, ':', &ret->header_name))
        ret->header_value = header;
    problem = read_filter_path(ret);
    if (problem != NULL) {
        snprintf(reason, FILTER_REASON_BYTES, "path: %s", problem);
        return PST_INVALID;
    }
    status = record_where_parse(http_query_find(query, "where"), &ret->where, reason);
    if (status != PST_OK || str_is_null(match) || str_equal_text(match, "text"))
        return status;
    if (!str_equal_text(match, "regex")) {
        snprintf(reason, FILTER_REASON_BYTES, "match: expected text or regex");
        return PST_INVALID;
    }
    status = make_regex(ret->key, &ret->key_regex, reason);
    return status == PST_OK ? make_regex(ret->value, &ret->value_regex, reason) : status;
}

void record_filter_free(struct record_filter *filter)
{
    regex_free(filter->key_regex);
    regex_free(filter->value_regex);
    record_where_free(filter->where);
    buf_free(&filter->scratch);
}

void record_filter_set_account(struct record_filter *filter, struct buf_account *account)
{
    buf_set_account(&filter->scratch, account);
    if (filter->where != NULL)
        record_where_set_account(filter->where, account);
}

bool record_filter_is_empty(const struct record_filter *filter)
{
    return str_is_null(filter->key) && str_is_null(filter->value) && str_is_null(filter->header_name) &&
           str_is_null(filter->path) && filter->where == NULL;
}

/* memmem first builds a table, which takes longer than searching a key or the numbers of a record. */
static bool contains_bytes(struct str bytes, struct str wanted)
{
    if (bytes.length > SHORT_BYTES_MAX || wanted.length < 2)
        return memmem(bytes.at, bytes.length, wanted.at, wanted.length) != NULL;
    for (size_t i = 0; i + wanted.length <= bytes.length; i++) {
        if (memcmp(bytes.at + i, wanted.at, 2) == 0 && memcmp(bytes.at + i, wanted.at, wanted.length) == 0)
            return true;
    }
    return false;
}

/* The tests below return PST_OK for a match, PST_NOT_FOUND for none, and anything else if they
 * cannot tell. */

static enum pst_status find_in_bytes(struct record_filter *filter, struct str bytes, struct str wanted,
                                     struct regex *regex)
{
    if (str_is_null(wanted))
        return PST_OK;
    if (str_is_null(bytes))
        return PST_NOT_FOUND;
    if (regex != NULL)
        return regex_search(regex, bytes, filter->check);
    return contains_bytes(bytes, wanted) ? PST_OK : PST_NOT_FOUND;
}

static enum pst_status find_in_part(struct record_filter *filter, struct str bytes, struct str wanted,
                                    struct regex *regex)
{
    enum pst_status status = find_in_bytes(filter, bytes, wanted, regex);

    if (status != PST_NOT_FOUND || !may_have_escapes(bytes))
        return status;
    bytes = copy_without_escapes(bytes, &filter->scratch);
    return str_is_null(bytes) ? PST_FULL : find_in_bytes(filter, bytes, wanted, regex);
}

/* Whether the text may come from JSON with the spaces that the console shows. */
static bool has_display_spaces(struct str text)
{
    return text.length > 0 &&
           (contains_bytes(text, STR_LITERAL(": ")) || contains_bytes(text, STR_LITERAL(", ")));
}

/* Searches JSON with one space after each colon and comma, and no other outside its strings. */
static enum pst_status find_in_displayed_json(struct record_filter *filter, struct str bytes,
                                              struct str wanted, struct regex *regex)
{
    struct str json = json_document_of(bytes);
    struct buf *to = &filter->scratch;
    bool is_in_string = false, is_escaped = false;
    enum pst_status status;

    if (json.length == 0 || (json.at[0] != '{' && json.at[0] != '['))
        return PST_NOT_FOUND;
    buf_reset_to(to, SCRATCH_BYTES_KEPT);
    for (const char *at = json.at; at < json.at + json.length; at++) {
        if (is_in_string || (unsigned char)*at > ' ')
            buf_put_u8(to, (uint8_t)*at);
        if (!is_in_string && (*at == ':' || *at == ','))
            buf_put_u8(to, ' ');
        is_in_string ^= *at == '"' && !is_escaped;
        is_escaped = *at == '\\' && !is_escaped;
    }
    buf_put_u8(to, 0);
    if (to->status != PST_OK)
        return PST_FULL;
    json = str_of_bytes(to->at, to->length - 1);
    status = find_in_bytes(filter, json, wanted, regex);
    if (status != PST_NOT_FOUND || !may_have_escapes(json))
        return status;
    return find_in_bytes(filter, decode_json_strings((char *)to->at, json.length), wanted, regex);
}

static enum pst_status find_in_key_or_value(struct record_filter *filter, const struct record *record,
                                            enum record_part part)
{
    struct str wanted = part == RECORD_KEY ? filter->key : filter->value;
    struct regex *regex = part == RECORD_KEY ? filter->key_regex : filter->value_regex;
    enum pst_status status = find_in_part(filter, bytes_of_part(record, part), wanted, regex);
    bool is_spaced = status == PST_NOT_FOUND && has_display_spaces(wanted);
    struct decoded decoded;

    if (is_spaced && !str_is_null(bytes_of_part(record, part)))
        status = find_in_displayed_json(filter, bytes_of_part(record, part), wanted, regex);
    if (status != PST_NOT_FOUND)
        return status;
    decoder_run(filter->decoder, record, part,
                regex != NULL || is_spaced ? NULL : &(struct decode_focus){.text = wanted}, &decoded);
    if (decoded.problem != NULL)
        return PST_INVALID;
    status = find_in_bytes(filter, decoded.json, wanted, regex);
    if (status == PST_NOT_FOUND && is_spaced && !str_is_null(decoded.json))
        status = find_in_displayed_json(filter, decoded.json, wanted, regex);
    return status;
}

static enum pst_status find_in_headers(struct record_filter *filter, struct str raw_headers)
{
    enum pst_status status = str_is_null(filter->header_name) ? PST_OK : PST_NOT_FOUND;
    struct record_header header;

    while (status == PST_NOT_FOUND && record_header_next(&raw_headers, &header)) {
        if (str_equal(header.key, filter->header_name))
            status = find_in_part(filter, header.value, filter->header_value, NULL);
    }
    return status;
}

struct path_comparison {
    struct record_filter *filter;
    bool is_undecided;
};

/* Strings are compared without their quotes, numbers by their exact value, and other scalars by name. */
static bool equals_wanted(void *arg, struct str value)
{
    struct path_comparison *comparison = arg;
    struct str wanted = comparison->filter->equals;
    char kind = json_kind(value);
    int order;

    if (kind == '{' || kind == '[') {
        comparison->is_undecided |= kind == json_kind(wanted);
        return false;
    }
    if (kind != '"')
        return str_equal(value, wanted) || (json_numbers_compare(value, wanted, &order) && order == 0);
    value = json_unquote_into(value, &comparison->filter->scratch);
    comparison->is_undecided |= str_is_null(value);
    return !str_is_null(value) && str_equal(value, wanted);
}

static enum pst_status find_at_path(struct record_filter *filter, const struct record *record)
{
    struct str value, fields[2] = {{0}};
    struct path_comparison comparison = {.filter = filter};
    struct decoded decoded;
    enum pst_status status;

    if (str_is_null(filter->path))
        return PST_OK;
    fields[0] = record_field_outermost(&filter->steps);
    decoder_run(filter->decoder, record, RECORD_VALUE,
                str_is_null(fields[0]) ? NULL : &(struct decode_focus){.fields = fields}, &decoded);
    value = str_is_null(decoded.json) ? record->value : decoded.json;
    if (value.length == 0)
        return decoded.problem != NULL ? PST_INVALID : PST_NOT_FOUND;
    status = json_select(json_document_of(value), &filter->steps, equals_wanted, &comparison);
    return status == PST_NOT_FOUND && comparison.is_undecided ? PST_INVALID : status;
}

/* Returns false if the record does not match, whatever the other tests return. */
static bool may_match(enum pst_status status, bool *is_certain)
{
    *is_certain = *is_certain && status == PST_OK;
    return status != PST_NOT_FOUND;
}

bool record_filter_matches(struct record_filter *filter, const struct record *record)
{
    bool is_certain = true;

    if (!may_match(find_in_key_or_value(filter, record, RECORD_KEY), &is_certain) ||
        !may_match(find_in_key_or_value(filter, record, RECORD_VALUE), &is_certain) ||
        !may_match(find_in_headers(filter, record->raw_headers), &is_certain) ||
        !may_match(find_at_path(filter, record), &is_certain) ||
        (filter->where != NULL && !may_match(record_where_test(filter->where, filter->decoder,
                                                               filter->partition, record, filter->check),
                                             &is_certain)))
        return false;
    if (!is_certain)
        filter->undecided++;
    return is_certain;
}
