/* A record in any format, and whatever a schema registry responds: the result is JSON, a reason, or nothing.
 *
 * Input: a byte with the format and, in its upper half, the internal topic and whether ACLs apply; then
 * parts: the key and value, the header with the schema ID (empty: none), and the registry's responses. */
#include "common/bug.h"
#include "common/json/json_scan.h"
#include "protocol/decode/decoder.h"
#include "tests/fuzz/fuzz.h"

/* A response of one byte stands for an HTTP status. */
static int respond_from_input(void *arg, const char *path, struct buf *body, struct buf *reason)
{
    struct str response;

    BUG_ON(path[0] != '/' || strpbrk(path, " \r\n#") != NULL);
    if (!fuzz_next_part(arg, &response)) {
        buf_append_text(reason, "down");
        return 0;
    }
    buf_append_str(body, response);
    return response.length == 1 ? 300 + (uint8_t)response.at[0] : 200;
}

static bool permits_short_subject(void *arg, struct str subject, const struct parsed_schema *schema)
{
    (void)arg;
    return (schema != NULL && schema_has_record_name(schema, subject)) || subject.length < 8;
}

static void decode_both_parts(struct decoder *decoder, const struct record *record)
{
    struct decoded decoded;

    if (!decoder_is_ready(decoder, record))
        decoder_fetch(decoder);
    BUG_ON(decoder_is_waiting(decoder));
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        decoder_run(decoder, record, part, NULL, &decoded);
        BUG_ON(decoded.problem != NULL && (decoded.problem[0] == '\0' || !str_is_null(decoded.json)));
        BUG_ON(!str_is_null(decoded.json) &&
               (str_is_null(json_checked(decoded.json)) || !decode_is_text(decoded.json)));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    uint8_t choice = wire_read_u8(&reader);
    struct schema_cache *cache, *restricted;
    struct decoder decoder;
    struct str bytes, header;
    struct buf headers;

    if (!fuzz_next_part(&reader, &bytes) || !fuzz_next_part(&reader, &header) ||
        (cache = schema_cache_new(&(struct registry_settings){0}, &real_clock)) == NULL)
        return 0;
    schema_cache_set_source(cache, respond_from_input, &reader);
    restricted = (choice & 0x40) != 0 ? schema_cache_restrict(cache, permits_short_subject, NULL) : NULL;
    decoder_init(&decoder, choice >= 0x80 ? NULL : restricted != NULL ? restricted : cache, "no registry");
    decoder.formats[RECORD_KEY] = decoder.formats[RECORD_VALUE] =
        (enum decode_format)((choice & 15) % DECODE_INTERNAL);
    decoder.topic = (enum internal_topic)(choice >> 4 & 3);
    buf_init(&headers, size + 64);
    if (header.length > 0) {
        buf_put_varint(&headers, (int64_t)strlen("__value_schema_id"));
        buf_append_text(&headers, "__value_schema_id");
        buf_put_varint(&headers, (int64_t)header.length);
        buf_append_str(&headers, header);
    }
    decode_both_parts(&decoder,
                      &(struct record){.key = bytes, .value = bytes, .raw_headers = buf_view(&headers)});
    buf_free(&headers);
    decoder_free(&decoder);
    schema_cache_free(restricted);
    schema_cache_free(cache);
    return 0;
}
