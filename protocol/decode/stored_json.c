#include "protocol/decode/stored_json.h"

#include "common/json/json_scan.h"

#include <string.h>

#define COPY_BYTES_KEPT (1u << 20)

struct str json_document_of(struct str bytes)
{
    size_t skipped = 0;

    if (bytes.length > 5 && bytes.at[0] == 0)
        skipped = 5;
    else if (bytes.length > 17 && bytes.at[0] == 1)
        skipped = 17;
    return json_without_mark(str_of_bytes(bytes.at + skipped, bytes.length - skipped));
}

bool may_have_escapes(struct str bytes)
{
    const char *quote;

    if (bytes.length == 0 || memchr(bytes.at, '\\', bytes.length) == NULL)
        return false;
    quote = memchr(bytes.at, '"', bytes.length);
    return quote != NULL && memchr(quote, '\\', bytes.length - (size_t)(quote - bytes.at)) != NULL;
}

struct str decode_json_strings(char *document, size_t length)
{
    const char *at = document, *end = document + length;
    char *to = document;

    while (at < end) {
        char *start = to;

        *to++ = *at++;
        if (*start != '"')
            continue;
        at = json_unescape(at, end, false, &to);
        if (at == NULL)
            return str_of_bytes(document, (size_t)(start - document));
        *to++ = '"';
    }
    return str_of_bytes(document, (size_t)(to - document));
}

struct str copy_without_escapes(struct str bytes, struct buf *scratch)
{
    buf_reset_to(scratch, COPY_BYTES_KEPT);
    buf_append_str(scratch, json_document_of(bytes));
    buf_put_u8(scratch, 0);
    return scratch->status == PST_OK ? decode_json_strings((char *)scratch->at, scratch->length - 1)
                                     : str_null();
}
