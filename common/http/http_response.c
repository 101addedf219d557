/* Parses HTTP responses. */
#include "common/http/http_client.h"

#include "common/hex.h"

#include <stdio.h>
#include <strings.h>

#define CHUNK_BYTES_MAX HTTP_RESPONSE_BYTES_MAX

/* Takes the next line, which ends with CRLF or LF. Returns false if the line is incomplete. */
static bool take_http_line(struct str *rest, struct str *ret)
{
    const char *end = rest->length == 0 ? NULL : memchr(rest->at, '\n', rest->length);
    size_t length;

    if (end == NULL)
        return false;
    length = (size_t)(end - rest->at);
    *ret = str_of_bytes(rest->at, length > 0 && rest->at[length - 1] == '\r' ? length - 1 : length);
    *rest = str_of_bytes(end + 1, rest->length - length - 1);
    return true;
}

static bool header_is(struct str line, const char *name, struct str *ret)
{
    size_t length = strlen(name);

    if (line.length <= length || line.at[length] != ':' || strncasecmp(line.at, name, length) != 0)
        return false;
    *ret = str_of_bytes(line.at + length + 1, line.length - length - 1);
    while (ret->length > 0 && (ret->at[0] == ' ' || ret->at[0] == '\t'))
        *ret = str_of_bytes(ret->at + 1, ret->length - 1);
    return true;
}

/* Parses the hexadecimal size at the start of a chunk. */
static bool read_chunk_size(struct str line, size_t *ret)
{
    size_t digits = 0;

    *ret = 0;
    for (; digits < line.length; digits++) {
        int value = hex_digit_value(line.at[digits]);

        if (value < 0)
            break;
        *ret = *ret * 16 + (size_t)value;
        if (*ret > CHUNK_BYTES_MAX)
            return false;
    }
    return digits > 0;
}

static enum pst_status read_chunks(struct str rest, struct buf *ret)
{
    struct str line;
    size_t size;

    while (take_http_line(&rest, &line)) {
        if (!read_chunk_size(line, &size))
            return PST_INVALID;
        if (size == 0)
            return PST_OK; /* trailers are ignored */
        if (rest.length < size)
            return PST_AGAIN;
        buf_append(ret, rest.at, size);
        rest = str_of_bytes(rest.at + size, rest.length - size);
        if (!take_http_line(&rest, &line))
            return PST_AGAIN;
        if (line.length != 0)
            return PST_INVALID;
    }
    return PST_AGAIN;
}

static bool read_status_line(struct str line, int *ret_code)
{
    int64_t code;

    if (line.length < strlen("HTTP/1.1 200") || memcmp(line.at, "HTTP/1.", 7) != 0 || line.at[8] != ' ' ||
        !str_parse_i64(str_of_bytes(line.at + 9, 3), &code))
        return false;
    *ret_code = (int)code;
    return true;
}

enum pst_status http_response_read(struct str bytes, bool ended, struct http_client_response *response,
                                   struct buf *ret)
{
    struct str rest = bytes, line, value;
    enum pst_status status;
    int64_t length = -1;
    bool chunked = false;

    buf_reset(ret);
    response->location[0] = '\0';
    if (!take_http_line(&rest, &line))
        return ended ? PST_INVALID : PST_AGAIN;
    if (!read_status_line(line, &response->code))
        return PST_INVALID;
    do {
        if (!take_http_line(&rest, &line))
            return ended ? PST_INVALID : PST_AGAIN;
        if (header_is(line, "Content-Length", &value) && (!str_parse_i64(value, &length) || length < 0))
            return PST_INVALID;
        if (header_is(line, "Transfer-Encoding", &value))
            chunked = true;
        if (header_is(line, "Location", &value) && value.length < sizeof response->location)
            snprintf(response->location, sizeof response->location, "%.*s", STR_FORMAT(value));
    } while (line.length > 0);
    if (chunked) {
        status = read_chunks(rest, ret);
    } else if (length >= 0 && (size_t)length <= rest.length) {
        buf_append(ret, rest.at, (size_t)length);
        status = PST_OK;
    } else {
        buf_append_str(ret, rest);
        status = length < 0 && ended ? PST_OK : PST_AGAIN;
    }
    if (status == PST_AGAIN && ended)
        return PST_INVALID;
    return status == PST_OK ? ret->status : status;
}
