/* A small HTTP/1.1 client for identity providers and schema registries: one request for each connection.
 *
 * Threads: any.  The calls block, so an event loop must not make them. */
#ifndef PENSTOCK_COMMON_HTTP_HTTP_CLIENT_H
#define PENSTOCK_COMMON_HTTP_HTTP_CLIENT_H

#include "common/auth/tls.h"
#include "common/url.h"

#define HTTP_USER_AGENT         "User-Agent: penstock/" PENSTOCK_VERSION
#define HTTP_RESPONSE_BYTES_MAX (1u << 20) /* with its headers */
#define HTTP_LOCATION_BYTES_MAX 4096u
#define HTTP_PROXY_NOTE_BYTES   320u

/* Appends a header line for "USER:PASSWORD". With is_escaped, %XX stands for a byte, as in a URL. */
void http_append_basic(struct buf *to, const char *header, struct str login, bool is_escaped);

struct http_client_request {
    const struct http_url *url;
    struct tls_context *tls; /* borrowed; for https */
    const char *headers;     /* lines with \r\n, but no Host, User-Agent, Connection or Content-Length */
    struct str body;         /* null for GET; otherwise the request is a POST */
    int64_t timeout_ms;      /* covers everything but the DNS lookup */
    const int *cancel_fd;    /* the request fails when this descriptor becomes readable; may be NULL */
    const char *method;      /* replaces GET or POST; may be NULL */
    bool is_direct;          /* ignores https_proxy; see http_proxy.h */
};

struct http_client_response {
    int code;                               /* the HTTP status */
    char location[HTTP_LOCATION_BYTES_MAX]; /* "" if the header is missing or too long */
    /* A server may refuse the address of a proxy, so an error message should end with this text.
     * http_client_send sets it to " (via PROXY; ...)", or to "" after a direct connection. */
    char proxy_note[HTTP_PROXY_NOTE_BYTES];
};

/* Sends the request and puts the response's body into `ret`. Does not follow redirects. On PST_IO,
 * PST_TIMEOUT, PST_INVALID, PST_FULL, PST_DENIED (TLS) or PST_NOMEM, `reason`, which must be empty, says
 * why. */
MUST_CHECK enum pst_status http_client_send(const struct http_client_request *request,
                                            struct http_client_response *response, struct buf *ret,
                                            struct buf *reason);

/* Parses the bytes of a response that have arrived so far; `ended` means that no more will. Returns
 * PST_AGAIN if the response is incomplete, or PST_INVALID. Skips interim responses (1xx). The code is 0 until
 * the final response's headers are complete. */
MUST_CHECK enum pst_status http_response_read(struct str bytes, bool ended,
                                              struct http_client_response *response, struct buf *ret);

#endif
