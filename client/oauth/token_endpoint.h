/* Tokens from an identity provider (OpenID Connect): the client's id and secret are exchanged for one. */
#ifndef PENSTOCK_CLIENT_OAUTH_TOKEN_ENDPOINT_H
#define PENSTOCK_CLIENT_OAUTH_TOKEN_ENDPOINT_H

#include "common/http/http_client.h"
#include "protocol/link/sasl.h"

struct token_endpoint_settings { /* copied */
    const char *url;
    const char *client_id;
    const char *client_secret;
    const char *scope;       /* "": none */
    struct tls_context *tls; /* borrowed; for https */
    int64_t timeout_ms;
};

/* A token is used for four fifths of its life, then a new one is asked for.  PST_INVALID: no such URL. */
MUST_CHECK enum pst_status token_endpoint(const struct token_endpoint_settings *settings,
                                          struct token_source **ret);

struct token_answer {
    struct str token;
    int64_t lifetime_s; /* 0: not told */
    struct str error;
    struct str error_description;
};

/* Decodes the text in place; false: this is no such answer. */
MUST_CHECK bool token_answer_read(char *text, size_t length, struct token_answer *ret);

#endif
