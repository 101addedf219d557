#include "protocol/decode/header_value.h"

#include <stdio.h>

#define SPRING_NUMBERS "kafka_dlt-original-partition,kafka_dlt-original-offset,kafka_dlt-original-timestamp"

struct decoded decode_header(const struct record_header *header, char text[HEADER_NUMBER_BYTES])
{
    struct str bytes = header->value;
    long long number;

    if ((bytes.length != 4 && bytes.length != 8) || decode_is_text(bytes))
        return (struct decoded){.format = DECODE_RAW};
    number = bytes.length == 4 ? (int32_t)load_be32(bytes.at) : (int64_t)load_be64(bytes.at);
    snprintf(text, HEADER_NUMBER_BYTES, "%lld", number);
    return (struct decoded){.json = str_of(text),
                            .format = bytes.length == 4 ? DECODE_INT32 : DECODE_INT64,
                            .is_guess = !str_list_has(STR_LITERAL(SPRING_NUMBERS), header->key)};
}
