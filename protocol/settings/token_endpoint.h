/* Gets tokens from an identity provider (OpenID Connect) with the client credentials grant. */
#ifndef PENSTOCK_PROTOCOL_SETTINGS_TOKEN_ENDPOINT_H
#define PENSTOCK_PROTOCOL_SETTINGS_TOKEN_ENDPOINT_H

#include "common/http/http_client.h"
#include "protocol/link/sasl.h"

struct token_endpoint_settings { /* copied */
    const char *url;
    const char *client_id;
    const char *client_secret;
    const char *scope;       /* "" for no scope */
    struct tls_context *tls; /* borrowed; for https */
    int64_t timeout_ms;
    bool encodes_credentials; /* URL-encodes the ID and the secret in the Authorization header */
};

/* Creates a source that reuses each token for 80% of its lifetime.  Returns PST_INVALID for an invalid
 * URL. */
MUST_CHECK enum pst_status token_endpoint(const struct token_endpoint_settings *settings,
                                          struct token_source **ret);

struct token_response {
    struct str token;
    int64_t lifetime_s; /* 0 if not reported */
    struct str error;
    struct str error_description;
};

/* Decodes the JSON in place.  Returns false if it is not a token response. */
MUST_CHECK bool token_response_read(char *text, size_t length, struct token_response *ret);

#endif
