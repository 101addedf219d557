#include "protocol/message_throttle.h"

#include "common/bytes.h"
#include "msg/produce.h"
#include "protocol/message_schema.h"

#define PRODUCE_ARENA_BYTES (64u * 1024u * 1024u)

/* Only tagged fields follow the throttle time.  The usual response has neither, and needs no decoding. */
static int32_t produce_throttle_ms(int16_t version, struct wire_reader body)
{
    static const uint8_t zeros[sizeof(int32_t) + 1];
    size_t tail_bytes = sizeof(int32_t) + message_is_flexible(&produce_response_schema, version);
    struct produce_response response;
    struct arena *arena;
    int32_t throttle_ms = 0;

    if (wire_left(&body) < tail_bytes ||
        memcmp(body.at + wire_left(&body) - tail_bytes, zeros, tail_bytes) == 0)
        return 0;
    arena = arena_new(PRODUCE_ARENA_BYTES);
    if (arena != NULL && message_decode(&produce_response_schema, version, &body, arena, &response) == PST_OK)
        throttle_ms = response.throttle_time_ms;
    arena_free(arena);
    return throttle_ms;
}

int32_t message_throttle_ms(const struct message_schema *schema, int16_t version, struct wire_reader body)
{
    if (schema == &produce_response_schema)
        return produce_throttle_ms(version, body);
    if (schema->field_count == 0 || version < schema->fields[0].versions.low ||
        wire_left(&body) < sizeof(int32_t))
        return 0;
    return strcmp(schema->fields[0].name, "throttleTimeMs") == 0 ? (int32_t)load_be32(body.at) : 0;
}
