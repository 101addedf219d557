#include "protocol/ops/redrive/dead_letter.h"

static int64_t number_in_header(struct str text, int64_t max)
{
    int64_t number;

    return str_parse_i64(text, &number) && number >= 0 && number <= max ? number : -1;
}

bool dead_letter_read(const struct record *record, struct dead_letter *ret)
{
    struct str rest = record->raw_headers;
    struct record_header header;

    *ret = (struct dead_letter){.partition = -1,
                                .offset = -1,
                                .delivery_count = -1,
                                .group = STR_LITERAL(""),
                                .message = STR_LITERAL(""),
                                .has_copy = !str_is_null(record->key) || !str_is_null(record->value)};
    while (record_header_next(&rest, &header)) {
        if (str_is_null(header.value))
            continue;
        if (str_equal_text(header.key, DEAD_LETTER_TOPIC))
            ret->topic = header.value;
        else if (str_equal_text(header.key, DEAD_LETTER_GROUP))
            ret->group = header.value;
        else if (str_equal_text(header.key, DEAD_LETTER_MESSAGE))
            ret->message = header.value;
        else if (str_equal_text(header.key, DEAD_LETTER_REASON))
            ret->reason = header.value;
        else if (str_equal_text(header.key, DEAD_LETTER_COPY))
            ret->has_copy |= str_equal_text(header.value, "true");
        else if (str_equal_text(header.key, DEAD_LETTER_PARTITION))
            ret->partition = (int32_t)number_in_header(header.value, INT32_MAX);
        else if (str_equal_text(header.key, DEAD_LETTER_OFFSET))
            ret->offset = number_in_header(header.value, INT64_MAX);
        else if (str_equal_text(header.key, DEAD_LETTER_COUNT))
            ret->delivery_count = (int32_t)number_in_header(header.value, INT32_MAX);
        else if (str_equal_text(header.key, DEAD_LETTER_TOPIC_ID) &&
                 !uuid_parse(header.value, &ret->topic_id))
            ret->topic_id = (struct uuid){0};
    }
    return !str_is_null(ret->topic) && ret->partition >= 0 && ret->offset >= 0;
}
