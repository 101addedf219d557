/* Authentication of HTTP requests, by the rules of one Kafka listener (penstock.http.auth.listener). */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_LOGIN_H
#define PENSTOCK_BROKER_HTTP_HTTP_LOGIN_H

#include "broker/http/http_call.h"
#include "broker/options/listeners.h"
#include "common/auth/tls.h"

/* Constant while the server runs. */
struct http_login_rules {
    unsigned listener; /* index of the listener whose rules apply */
    char listener_name[LISTENER_NAME_MAX];
    enum tls_client_auth listener_client_auth;
    /* Of the HTTPS port itself, with its own trust store; NONE where it only inherits what the listener
     * checks anyway. */
    enum tls_client_auth https_client_auth;
    bool https_verifies_in_handshake; /* listener.name.https.ssl.client.auth=required: also for /health */
    bool allows_anonymous;            /* a request without credentials is User:ANONYMOUS */
    bool allows_remote_anonymous;     /* also from other machines, for metrics */
};

/* `https`: the address of the HTTP port if it is encrypted, else NULL.  PST_INVALID: `reason` names the
 * setting; PST_NOMEM. */
MUST_CHECK enum pst_status http_login_rules_read(const struct broker_options *options,
                                                 const struct listener_address *https,
                                                 struct http_login_rules *ret, struct buf *reason);

/* Sets call->principal from the request's client certificate and Authorization header.  False: the request
 * was refused, and the call has ended.  Thread: a worker, because it hashes passwords. */
bool http_login(struct http_call *call);

#endif
