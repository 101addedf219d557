/* Parses HTTP responses. */
#include "common/http/http_client.h"

#include "common/hex.h"

#include <stdio.h>
#include <strings.h>

#define CHUNK_BYTES_MAX HTTP_RESPONSE_BYTES_MAX

/* Takes the next line, which ends with CRLF or LF. Returns false if the line is incomplete. */
static bool take_http_line(struct str *rest, struct str *ret)
{
    if (!str_take_until(rest, '\n', ret))
        return false;
    if (str_ends_with(*ret, "\r"))
        ret->length--;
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

struct response_head {
    int64_t code;
    int64_t body_bytes; /* -1 without Content-Length */
    bool is_chunked;
    struct str location;
};

static enum pst_status take_response_head(struct str *rest, struct response_head *ret)
{
    struct str line, value;

    *ret = (struct response_head){.body_bytes = -1, .location = STR_LITERAL("")};
    if (!take_http_line(rest, &line))
        return PST_AGAIN;
    if (line.length < strlen("HTTP/1.1 200") || !str_starts_with(line, "HTTP/1.") || line.at[8] != ' ' ||
        !str_parse_i64(str_of_bytes(line.at + 9, 3), &ret->code))
        return PST_INVALID;
    while (take_http_line(rest, &line)) {
        if (line.length == 0)
            return PST_OK;
        if (header_is(line, "Content-Length", &value) &&
            (!str_parse_i64(value, &ret->body_bytes) || ret->body_bytes < 0))
            return PST_INVALID;
        ret->is_chunked |= header_is(line, "Transfer-Encoding", &value);
        if (header_is(line, "Location", &value) && value.length < HTTP_LOCATION_BYTES_MAX)
            ret->location = value;
    }
    return PST_AGAIN;
}

static enum pst_status read_response_body(const struct response_head *head, struct str rest, bool ended,
                                          struct buf *ret)
{
    if (head->is_chunked)
        return read_chunks(rest, ret);
    if (head->body_bytes < 0 ? !ended : (uint64_t)head->body_bytes > rest.length)
        return PST_AGAIN;
    buf_append(ret, rest.at, head->body_bytes < 0 ? rest.length : (size_t)head->body_bytes);
    return PST_OK;
}

enum pst_status http_response_read(struct str bytes, bool ended, struct http_client_response *response,
                                   struct buf *ret)
{
    struct response_head head;
    enum pst_status status;

    buf_reset(ret);
    do
        status = take_response_head(&bytes, &head);
    while (status == PST_OK && head.code / 100 == 1);
    response->code = status == PST_OK ? (int)head.code : 0;
    snprintf(response->location, sizeof response->location, "%.*s", STR_FORMAT(head.location));
    if (status == PST_OK)
        status = read_response_body(&head, bytes, ended, ret);
    if (status == PST_AGAIN && ended)
        return PST_INVALID;
    return status == PST_OK ? ret->status : status;
}
