#include "broker/admin/search/record_json.h"

#include "common/base64.h"
#include "common/text/json_writer.h"

#define SCHEMA_ID_BYTES 5u

/* Returns the length of the first UTF-8 character, or 0 if it is invalid or a control character other than
 * tab, CR and LF. */
static size_t character_bytes(struct str text)
{
    const unsigned char *at = (const unsigned char *)text.at;
    size_t length = at[0] < 0x80 ? 1 : at[0] >= 0xf0 ? 4 : at[0] >= 0xe0 ? 3 : 2;
    uint32_t code = length == 1 ? at[0] : at[0] & (0xffu >> (length + 1));
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};

    if (length == 1)
        return code >= 0x20 || code == '\t' || code == '\n' || code == '\r';
    if (at[0] < 0xc2 || at[0] > 0xf4 || text.length < length)
        return 0;
    for (size_t i = 1; i < length; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (at[i] & 0x3f);
    }
    return code >= smallest[length] && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? length : 0;
}

/* Returns whether the first bytes_max bytes are text. *ret_shown gets their length in whole characters. */
static bool reads_as_text(struct str bytes, size_t bytes_max, size_t *ret_shown)
{
    size_t at = 0;

    while (at < bytes.length) {
        size_t length = character_bytes(str_of_bytes(bytes.at + at, bytes.length - at));

        if (length == 0)
            return false;
        if (at + length > bytes_max)
            break;
        at += length;
    }
    *ret_shown = at;
    return true;
}

static void put_base64(struct buf *to, struct str bytes)
{
    char four[4];

    buf_put_u8(to, '"');
    for (size_t at = 0; at < bytes.length; at += 3) {
        base64_encode((const uint8_t *)bytes.at + at, bytes.length - at < 3 ? bytes.length - at : 3, four);
        buf_append(to, four, sizeof four);
    }
    buf_put_u8(to, '"');
}

static void put_bytes(const struct record_view *view, struct buf *to, const char *name, struct str bytes)
{
    size_t shown = bytes.length < view->bytes_max ? bytes.length : view->bytes_max;

    if (str_is_null(bytes)) {
        json_put_null(to, name);
        return;
    }
    json_open(to, name, '{');
    if (view->hidden) {
        shown = 0;
    } else if (reads_as_text(bytes, view->bytes_max, &shown)) {
        json_put_text(to, "text", str_of_bytes(bytes.at, shown));
    } else {
        if (shown < bytes.length)
            shown -= shown % 3; /* avoids base64 padding in a truncated value */
        buf_append_text(to, "\"base64\":");
        put_base64(to, str_of_bytes(bytes.at, shown));
    }
    json_put_number(to, "bytes", (int64_t)bytes.length);
    json_put_bool(to, "cut", shown < bytes.length);
    json_close(to, '}');
}

/* Schema registry serializers put a zero byte and the schema id before the value. Schema ids start at 1. */
static void put_schema(const struct record *record, struct buf *to)
{
    if (record->value.length >= SCHEMA_ID_BYTES && record->value.at[0] == 0 &&
        load_be32(record->value.at + 1) != 0)
        json_put_number(to, "schema_id", load_be32(record->value.at + 1));
}

static void put_record_headers(const struct record_view *view, struct buf *to)
{
    struct str rest = view->record->raw_headers;
    struct record_header header;

    json_open(to, "headers", '[');
    while (record_header_next(&rest, &header)) {
        json_open(to, NULL, '{');
        json_put_text(to, "name", header.key);
        put_bytes(view, to, "value", header.value);
        json_close(to, '}');
    }
    json_close(to, ']');
}

void record_json_put(const struct record_view *view, struct buf *to)
{
    static const char *const codecs[] = {"none", "gzip", "snappy", "lz4", "zstd"};
    const struct record *record = view->record;
    unsigned codec = view->batch->attributes & RECORD_BATCH_CODEC_MASK;

    json_put_number(to, "partition", view->partition);
    json_put_number(to, "offset", record->offset);
    json_put_known(to, "time_ms", record->timestamp_ms);
    json_put_text(to, "time_type",
                  (view->batch->attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0 ? STR_LITERAL("append")
                                                                                : STR_LITERAL("create"));
    json_put_text(to, "codec", str_of(codec < sizeof codecs / sizeof codecs[0] ? codecs[codec] : NULL));
    put_bytes(view, to, "key", record->key);
    put_bytes(view, to, "value", record->value);
    put_record_headers(view, to);
    json_put_number(to, "bytes",
                    (int64_t)(record->key.length + record->value.length + record->raw_headers.length));
    if (view->batch->producer_id != NO_PRODUCER_ID)
        json_put_number(to, "producer_id", view->batch->producer_id);
    json_put_bool(to, "transactional", (view->batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0);
    if (view->state != BATCH_COMMITTED)
        json_put_text(to, "transaction", str_of(view->state == BATCH_ABORTED ? "aborted" : "pending"));
    if (!view->hidden)
        put_schema(record, to);
}
