#include "broker/core/metadata/configs/record_selector.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/image/record.h"
#include "protocol/decode/record_where.h"

#define PARSING_COST 16u /* of one byte of a condition, in bytes of a work step */

/* ---- the text ---- */

/* This is the test of earlier releases, so it must not change. */
static bool is_tag_filter(struct str text)
{
    struct str header, values, value;

    if (!config_parse_filter(text, &header, &values))
        return text.length == 0;
    while (str_next_part(&values, '|', &value)) {
        if (value.length == 0)
            return false;
    }
    return true;
}

static enum pst_status parse_condition(struct str text, struct record_where **ret,
                                       char reason[FILTER_REASON_BYTES])
{
    (void)str_take_prefix(&text, ":");
    return record_where_parse_properties(text, ret, reason);
}

static enum pst_status check_condition(struct str text, char reason[FILTER_REASON_BYTES])
{
    struct record_where *where;
    enum pst_status status = parse_condition(text, &where, reason);

    record_where_free(where);
    return status;
}

/* A shortage of memory must not switch a stored filter off, so the text then counts as valid. */
bool record_selector_is_valid(struct str text, struct buf *reason)
{
    char problem[FILTER_REASON_BYTES];

    if (is_tag_filter(text) || check_condition(text, problem) != PST_INVALID)
        return true;
    buf_printf(reason,
               "Expected a header's name and its values, such as tag:a|b, or a condition such as "
               "header.region = 'eu' (%s)",
               problem);
    return false;
}

/* Returns true for the start of a condition such as "key = user:7", whose text lacks its quotes. */
static bool compares_key_or_header(struct str text)
{
    while (str_take_prefix(&text, " ") || str_take_prefix(&text, "(") || str_take_prefix(&text, "not "))
        continue;
    if (!(str_take_prefix(&text, "key") || str_take_prefix(&text, "header")) || text.length == 0 ||
        memchr(" .[=<>!", text.at[0], 7) == NULL)
        return false;
    for (size_t i = 0; i < text.length; i++) {
        if (memchr("=<>", text.at[i], 3) != NULL)
            return true;
    }
    return memmem(text.at, text.length, " contains ", strlen(" contains ")) != NULL ||
           memmem(text.at, text.length, " between ", strlen(" between ")) != NULL ||
           memmem(text.at, text.length, " in (", strlen(" in (")) != NULL;
}

/* A condition with a mistake counts too, if its first colon follows a comparison or a quote that opens a
 * text. */
static bool is_meant_as_condition(struct str text, struct str before_colon)
{
    char problem[FILTER_REASON_BYTES];

    for (size_t i = 1; i < before_colon.length; i++) {
        if ((before_colon.at[i] == '\'' || before_colon.at[i] == '"') &&
            memchr(" =<>[", before_colon.at[i - 1], 5) != NULL)
            return true;
    }
    return compares_key_or_header(before_colon) || check_condition(text, problem) == PST_OK;
}

/* Returns true for values such as "a and region:eu", in which a second test follows the first. */
static bool joins_two_tests(struct str values)
{
    static const char *const joins[] = {" and ", " or ", " AND ", " OR ", "&&"};
    bool is_joined = false;

    for (; values.length > 0; values.at++, values.length--) {
        if (is_joined && memchr(":=<>", values.at[0], 4) != NULL)
            return true;
        is_joined &= values.at[0] != '|';
        for (size_t i = 0; i < sizeof joins / sizeof joins[0]; i++)
            is_joined |= str_starts_with(values, joins[i]);
    }
    return false;
}

/* Other syntax would be taken as tags here, match nothing, and so drop every record. */
const char *record_selector_advice(struct str text)
{
    struct str header, values;

    if (!config_parse_filter(text, &header, &values))
        return NULL;
    if (is_meant_as_condition(text, header))
        return "would take this condition for tags, because it contains a colon. Put a colon in front of it, "
               "as in :key = 'user:7'.";
    if (joins_two_tests(values))
        return "would take all that follows the first colon for one header's value. To test two headers, "
               "write "
               "header.tag = 'a' and header.region = 'eu'. For a value that has these words, write "
               ":header.tag = 'a and region:eu'.";
    if (memmem(values.at, values.length, " || ", 4) != NULL)
        return "separates values with one | and no spaces, as in tag:a|b.";
    if (str_equal_text(values, "*"))
        return "has no wildcard. Delete the setting to select all records. For the value * itself, write "
               "tag:*|*.";
    if (memchr(values.at, ',', values.length) != NULL && memchr(values.at, '|', values.length) == NULL)
        return "separates values with |, as in tag:a|b. For one value with a comma, write it twice: "
               "tag:a,b|a,b.";
    return NULL;
}

enum pst_status record_selector_open(struct str text, struct record_selector *ret, struct work_step *step)
{
    char problem[FILTER_REASON_BYTES];

    *ret = (struct record_selector){.tags = text};
    if (is_tag_filter(text))
        return PST_OK;
    work_step_add(step, PARSING_COST * text.length);
    return parse_condition(text, &ret->where, problem);
}

void record_selector_close(struct record_selector *selector)
{
    record_where_free(selector->where);
    selector->where = NULL;
}

bool record_selector_reads_only_key(struct str text)
{
    struct record_selector selector;
    bool reads_only_key =
        record_selector_open(text, &selector, NULL) == PST_OK &&
        (selector.where != NULL ? record_where_reads_only_key(selector.where) : text.length == 0);

    record_selector_close(&selector);
    return reads_only_key;
}

/* Apache Kafka's brokers have neither feature, and apply no filter at all. */
int32_t record_selector_outdated_broker(struct str text, const struct metadata_image *image)
{
    struct record_selector selector;
    bool is_understood_by_all = record_selector_open(text, &selector, NULL) == PST_OK &&
                                (selector.where == NULL || !record_where_has_sql_operator(selector.where));

    record_selector_close(&selector);
    for (unsigned i = 0; !is_understood_by_all && i < metadata_broker_count(image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (record_broker_has_feature(broker, FEATURE_MOVED_RECORDS) &&
            !record_broker_has_feature(broker, FEATURE_SQL_CONDITIONS))
            return broker->id;
    }
    return -1;
}

/* ---- testing ---- */

static bool has_listed_tag(struct str tags, struct str raw_headers)
{
    struct record_header header;
    struct str name, values, value;

    if (!config_parse_filter(tags, &name, &values))
        return true; /* the filter is empty */
    while (record_header_next(&raw_headers, &header)) {
        if (!str_equal(header.key, name))
            continue;
        for (struct str rest = values; str_next_part(&rest, '|', &value);) {
            if (str_equal(header.value, value))
                return true;
        }
    }
    return false;
}

static bool is_within_selector_limit(struct time_check *check)
{
    return check->total_bytes <= SELECTOR_BYTES_MAX;
}

static enum pst_status test_condition(struct record_where *where, const struct record *record,
                                      struct work_step *step)
{
    /* Without the value, its size does not count as work. */
    const struct record properties = {
        .key = record->key, .raw_headers = record->raw_headers, .header_count = record->header_count};
    struct time_check check = {.goes_on = is_within_selector_limit};
    struct decoder decoder;
    enum pst_status status;

    decoder_init(&decoder, NULL, "a filter does not ask the registry");
    status = record_where_test(where, &decoder, -1, &properties, &check);
    decoder_free(&decoder);
    work_step_add(step, check.total_bytes);
    return status;
}

enum pst_status record_selector_test(const struct record_selector *selector, const struct record *record,
                                     struct work_step *step)
{
    if (selector->where != NULL)
        return test_condition(selector->where, record, step);
    return has_listed_tag(selector->tags, record->raw_headers) ? PST_OK : PST_NOT_FOUND;
}

bool record_selector_lacks_headers(const struct record_selector *selector, const struct record *record)
{
    struct str headers = record->raw_headers, name = str_null(), values;

    if (selector->where != NULL ? record_where_reads_only_key(selector->where)
                                : !config_parse_filter(selector->tags, &name, &values))
        return false;
    for (struct record_header header; record_header_next(&headers, &header);) {
        if (selector->where != NULL ? record_where_reads_header(selector->where, header.key)
                                    : str_equal(header.key, name))
            return false;
    }
    return true;
}
