/* An identity provider's response to the daemon's request for token keys: a key set, or a redirect.
 *
 * Input: the response. */
#include "broker/core/sasl/jwks.h"
#include "common/bug.h"
#include "common/http/http_client.h"
#include "tests/fuzz/fuzz.h"

/* A redirect must not be able to add lines to the next request. */
static void resolve_location(const char *location)
{
    struct http_url base, next;

    BUG_ON(!http_url_parse("https://idp.example:8443/realms/a/certs?v=1", &base));
    if (http_url_resolve(&base, location, &next))
        BUG_ON(next.target[0] != '/' || next.host[0] == '\0' || strpbrk(next.target, " \r\n") != NULL ||
               strpbrk(next.authority, " \r\n@/") != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http_client_response response;
    struct jwks *keys = NULL;
    struct buf body, reason;

    buf_init(&body, JWKS_BYTES_MAX);
    buf_init(&reason, 1000);
    if (http_response_read(str_of_bytes(data, size), true, &response, &body) == PST_OK) {
        resolve_location(response.location);
        if (jwks_parse(buf_view(&body), &keys, &reason) == PST_OK)
            BUG_ON(jwks_count(keys) > JWKS_KEYS_MAX);
        else
            BUG_ON(reason.length == 0 || keys != NULL);
    }
    jwks_unref(keys);
    buf_free(&body);
    buf_free(&reason);
    return 0;
}
