/* An identity provider's HTTP response to the client library. For every prefix of it, the library must
 * know whether more bytes are needed.
 *
 * Input: the response. */
#include "client/oauth/token_endpoint.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str reply = str_of_bytes(data, size), part = reply;
    enum pst_status whole, status;
    struct token_response token;
    struct buf body, early;
    struct http_client_response response, early_response;
    char *text;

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
