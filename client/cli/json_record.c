#include "client/cli/json_record.h"

#include "common/json_reader.h"

#include <stdlib.h>

enum { FIELD_KEY = 1, FIELD_KEY_BYTES = 2, FIELD_VALUE = 4, FIELD_VALUE_BYTES = 8, FIELD_HEADER_BYTES = 16 };

/* [name, value, name, value ...], as text or base64.  False: the reader knows the problem, or out of memory.
 */
static bool read_headers(struct json_record *it, struct json_reader *reader, bool in_base64, unsigned *seen)
{
    bool (*read)(struct json_reader * reader, struct str * ret) = in_base64 ? json_bytes : json_text;
    size_t count = 0;

    if (!json_enter(reader, '['))
        return false;
    while (json_more(reader, ']')) {
        struct str name, value;

        if (!read(reader, &name) || !json_more(reader, ']') || !read(reader, &value) || name.at == NULL)
            return false;
        if (count == it->header_capacity) {
            size_t capacity = count == 0 ? 16 : count * 2;
            struct pst_header *larger = realloc(it->headers, capacity * sizeof *larger);

            if (larger == NULL)
                return false;
            it->headers = larger;
            it->header_capacity = capacity;
        }
        if (in_base64 || (*seen & FIELD_HEADER_BYTES) == 0)
            it->headers[count] = (struct pst_header){name.at, name.length, value.at, value.length};
        count++;
    }
    if (in_base64)
        *seen |= FIELD_HEADER_BYTES;
    it->record.headers = it->headers;
    it->record.header_count = count;
    return reader->problem == NULL;
}

/* The bytes have the last word over the text beside them, whatever their order. */
static bool read_record_part(struct json_reader *reader, unsigned *seen, unsigned field, const void **ret,
                             size_t *ret_length)
{
    bool in_base64 = (field & (FIELD_KEY_BYTES | FIELD_VALUE_BYTES)) != 0;
    struct str part = str_null();

    if (!(in_base64 ? json_bytes : json_text)(reader, &part))
        return false;
    if (in_base64 || (*seen & field << 1) == 0) {
        *ret = part.at;
        *ret_length = part.length;
    }
    *seen |= field;
    return true;
}

static bool read_topic(struct json_reader *reader, const char **ret)
{
    struct str topic;

    if (!json_text(reader, &topic))
        return false;
    if (topic.at != NULL)
        ((char *)(uintptr_t)topic.at)[topic.length] = '\0';
    *ret = topic.at;
    return true;
}

/* A "ts" of 0 was written on purpose, so a copied record keeps it. */
static bool read_timestamp(struct json_reader *reader, int64_t *ret_ms)
{
    if (!json_number(reader, ret_ms))
        return false;
    if (*ret_ms == 0)
        *ret_ms = PST_TIMESTAMP_EPOCH;
    return true;
}

static bool read_partition(struct json_reader *reader, int32_t *ret)
{
    int64_t partition;

    if (!json_number(reader, &partition))
        return false;
    *ret = partition < 0 || partition > INT32_MAX ? PST_PARTITION_ANY : (int32_t)partition;
    return true;
}

static bool read_member(struct json_record *it, struct json_reader *reader, struct str name, unsigned *seen)
{
    struct pst_record *record = &it->record;

    if (str_equal_text(name, "payload") || str_equal_text(name, "value"))
        return read_record_part(reader, seen, FIELD_VALUE, &record->value, &record->value_bytes);
    if (str_equal_text(name, "payload_base64") || str_equal_text(name, "value_base64"))
        return read_record_part(reader, seen, FIELD_VALUE_BYTES, &record->value, &record->value_bytes);
    if (str_equal_text(name, "key"))
        return read_record_part(reader, seen, FIELD_KEY, &record->key, &record->key_bytes);
    if (str_equal_text(name, "key_base64"))
        return read_record_part(reader, seen, FIELD_KEY_BYTES, &record->key, &record->key_bytes);
    if (str_equal_text(name, "headers") || str_equal_text(name, "headers_base64"))
        return read_headers(it, reader, name.length > strlen("headers"), seen);
    if (str_equal_text(name, "topic"))
        return read_topic(reader, &record->topic);
    if (str_equal_text(name, "partition"))
        return read_partition(reader, &record->partition);
    if (str_equal_text(name, "ts"))
        return read_timestamp(reader, &record->timestamp_ms);
    if (str_equal_text(name, "offset") || str_equal_text(name, "tstype") || str_equal_text(name, "broker"))
        return json_skip(reader); /* the broker's to say */
    if (reader->problem == NULL)  /* a slip in "payload" would delete what the key had */
        reader->problem =
            "a member that no record has; known are topic, partition, ts, headers, key, payload";
    return false;
}

bool json_record_read(struct json_record *it, char *line, size_t length, const char **ret_problem)
{
    struct json_reader reader = json_reader_of(line, length);
    unsigned seen = 0;
    struct str name;
    bool read;

    it->record = (struct pst_record)PST_RECORD_INIT;
    read = json_enter(&reader, '{');
    while (read && json_more(&reader, '}'))
        read = json_name(&reader, &name) && read_member(it, &reader, name, &seen);
    if (read && json_end(&reader) && (seen & (FIELD_VALUE | FIELD_VALUE_BYTES)) != 0)
        return true;
    *ret_problem = reader.problem != NULL ? reader.problem
                   : read                 ? "no payload (null is one)"
                                          : "expected a list of names and values as headers";
    return false;
}

void json_record_free(struct json_record *it)
{
    free(it->headers);
}
