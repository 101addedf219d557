/* An identity provider's HTTP response to the client library. For every prefix of it, the library must
 * know whether more bytes are needed.
 *
 * Input: the response. It also serves as https_proxy, as an address, and as text to escape. */
#include "common/bug.h"
#include "common/http/http_proxy.h"
#include "protocol/settings/token_endpoint.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

/* Messages show the authority, so it must not contain the login. The login must stay within one header. */
static void check_proxy_url(struct str input)
{
    char *text = str_dup(input);
    struct http_url url;
    struct str login;
    struct buf header;

    if (text == NULL)
        return;
    buf_init(&header, 2 * input.length + 64);
    if (http_proxy_url_parse(text, &url, &login)) {
        BUG_ON(url.encrypted || strpbrk(url.authority, "@\r\n") != NULL);
        http_append_basic(&header, "Proxy-Authorization", login, true);
        BUG_ON(memchr(header.at, '\n', header.length - 1) != NULL);
    }
    buf_free(&header);
    free(text);
}

static void check_escapes_and_addresses(struct str input)
{
    struct str rest, host, port;
    struct buf escaped;
    char byte;

    buf_init(&escaped, 3 * input.length + 1);
    url_escape(&escaped, input, "/");
    rest = buf_view(&escaped);
    for (size_t i = 0; i < input.length && escaped.status == PST_OK; i++)
        BUG_ON(!url_take_byte(&rest, &byte) || byte != input.at[i]);
    buf_free(&escaped);
    for (rest = input; rest.length > 0;)
        url_take_byte(&rest, &byte);
    url_split_address(input, &host, &port);
    BUG_ON(host.length + port.length > input.length);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str reply = str_of_bytes(data, size), part = reply;
    enum pst_status whole, status;
    struct token_response token;
    struct buf body, early;
    struct http_client_response response, early_response;
    char *text;

    check_proxy_url(reply);
    check_escapes_and_addresses(reply);
    buf_init(&body, HTTP_RESPONSE_BYTES_MAX);
    buf_init(&early, HTTP_RESPONSE_BYTES_MAX);
    whole = http_response_read(reply, true, &response, &body);
    BUG_ON(whole == PST_AGAIN || body.length > size);
    for (size_t step = size / 8 + 1, length = 0; length < size; length += step) {
        part.length = length;
        status = http_response_read(part, false, &early_response, &early);
        if (status == PST_OK) /* later bytes must not change the result */
            BUG_ON(whole != PST_OK || early_response.code != response.code ||
                   !str_equal(buf_view(&early), buf_view(&body)));
        BUG_ON(status != PST_OK && status != PST_AGAIN && whole == PST_OK);
    }
    if (whole == PST_OK) {
        text = str_dup(buf_view(&body));
        BUG_ON(text == NULL);
        if (token_response_read(text, body.length, &token))
            BUG_ON(token.token.length > body.length || token.error.length > body.length);
        free(text);
    }
    buf_free(&body);
    buf_free(&early);
    return 0;
}
