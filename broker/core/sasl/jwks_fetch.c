#include "broker/core/sasl/jwks_fetch.h"

#include "broker/core/sasl/jwks.h"
#include "common/http/http_client.h"
#include "common/os/file_ops.h"

#include <stdlib.h>

#define FILE_SCHEME   "file:"
#define TIMEOUT_MS    30000
#define REDIRECTS_MAX 5

const char *jwks_file_path(const char *url)
{
    if (strncmp(url, FILE_SCHEME, strlen(FILE_SCHEME)) != 0)
        return NULL;
    url += strlen(FILE_SCHEME);
    return strncmp(url, "//", 2) == 0 ? url + 2 : url;
}

bool jwks_is_url(const char *url)
{
    struct http_url parsed;

    return http_url_parse(url, &parsed) || jwks_file_path(url) != NULL;
}

static enum pst_status read_jwks_file(const char *path, struct buf *document, struct buf *reason)
{
    char *text = NULL;
    size_t length = 0;
    enum pst_status status = file_read_all(path, JWKS_BYTES_MAX, &text, &length);

    if (status != PST_OK) {
        buf_append_text(reason, pst_status_text(status));
        return status;
    }
    buf_append(document, text, length);
    free(text);
    return document->status;
}

static enum pst_status get_document(const struct http_url *url, const struct tls_store *trust, int cancel_fd,
                                    struct http_client_response *ret, struct buf *document,
                                    struct buf *reason)
{
    struct http_client_request request = {.url = url,
                                          .headers = "Accept: application/json\r\n",
                                          .timeout_ms = TIMEOUT_MS,
                                          .cancel_fd = &cancel_fd};
    enum pst_status status = PST_OK;

    if (url->encrypted)
        status = tls_context_new(&(struct tls_settings){.trust = *trust}, &request.tls, reason);
    if (status == PST_OK)
        status = http_client_send(&request, ret, document, reason);
    tls_context_unref(request.tls);
    return status;
}

static bool is_redirect(const struct http_client_response *response)
{
    int code = response->code;

    return response->location[0] != '\0' && ((code >= 301 && code <= 303) || code == 307 || code == 308);
}

/* Replaces *url with the target of the redirect. */
static enum pst_status follow_redirect(struct http_url *url, const char *location, struct buf *reason)
{
    struct http_url next;

    if (!http_url_resolve(url, location, &next) || (url->encrypted && !next.encrypted)) {
        buf_printf(reason, "%s redirects to a location that is not an %s URL", url->authority,
                   url->encrypted ? "https" : "http or https");
        return PST_DENIED;
    }
    *url = next;
    return PST_OK;
}

enum pst_status jwks_fetch(const char *url, const struct tls_store *trust, int cancel_fd,
                           struct buf *document, struct buf *reason)
{
    struct http_client_response response;
    struct http_url at;
    enum pst_status status;

    if (jwks_file_path(url) != NULL)
        return read_jwks_file(jwks_file_path(url), document, reason);
    status = http_url_parse(url, &at) ? PST_OK : PST_INVALID;
    for (unsigned redirects = 0; status == PST_OK; redirects++) {
        status = get_document(&at, trust, cancel_fd, &response, document, reason);
        if (status != PST_OK || response.code == 200)
            break;
        if (is_redirect(&response) && redirects < REDIRECTS_MAX) {
            status = follow_redirect(&at, response.location, reason);
        } else {
            buf_printf(reason, "%s responds with status %d%s%s", at.authority, response.code,
                       is_redirect(&response) ? ": too many redirects" : "", response.proxy_note);
            status = PST_IO;
        }
    }
    return status;
}
