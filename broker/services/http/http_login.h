/* Authentication of HTTP requests, by the rules of one Kafka listener (penstock.http.auth.listener). */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_LOGIN_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_LOGIN_H

#include "broker/core/options/listeners.h"
#include "broker/services/http/http_call.h"
#include "common/auth/tls.h"

/* Constant while the server runs. */
struct http_login_rules {
    unsigned listener; /* index of the listener whose rules apply */
    char listener_name[LISTENER_NAME_MAX];
    enum tls_client_auth listener_client_auth;
    /* For the HTTPS port itself, which has its own trust store. NONE if the port only inherits a check
     * that the listener makes anyway. */
    enum tls_client_auth https_client_auth;
    /* listener.name.https.ssl.client.auth=required; applies to /health too */
    bool https_verifies_in_handshake;
    bool needs_no_login;          /* that listener's clients can be anonymous */
    bool has_open_listener;       /* some listener gives everybody everything, and none is named for HTTP */
    bool allows_remote_anonymous; /* anonymous requests for metrics may come from other machines */
    bool has_only_kerberos;       /* so no client can log in */
};

/* `https` is the address of the HTTP port if it uses TLS, and NULL otherwise. Returns PST_INVALID, with
 * the wrong setting named in `reason`, or PST_NOMEM. */
MUST_CHECK enum pst_status http_login_rules_read(const struct broker_options *options,
                                                 const struct listener_address *https,
                                                 struct http_login_rules *ret, struct buf *reason);
/* Whether a request without credentials can be User:ANONYMOUS. A reload can change that. Any thread. */
bool http_login_allows_anonymous(const struct http_login_rules *rules, const struct broker_options *options);

/* Sets call->principal from the request's client certificate, session cookie or Authorization header.
 * Returns false, and ends the call, if the request is refused. Thread: a worker, because it hashes
 * passwords. */
bool http_login(struct http_call *call);
/* Whether the request has a password that http_login cannot check without hashing it. Thread: a worker. */
bool http_login_may_hash(struct http_call *call);
/* Returns whether the request has no credentials, or only a password that needs no hashing. */
bool http_login_is_quick(struct http_call *call);
/* Like http_login_is_still_valid, but ends the call if it returns false. */
bool http_login_again(struct http_call *call);

/* ---- sessions.  Thread: a worker ---- */

/* Like http_login with this password, and adds the cookie of a new session to the response. */
bool http_login_start_session(struct http_call *call, struct str user, struct str password);
/* Ends the request's session, if it has one, and makes the response delete the cookie. Returns false, and
 * ends the call, if a page of another origin may have sent the request. */
bool http_login_end_session(struct http_call *call);
/* Whether a session cookie has authenticated the request. */
bool http_login_has_session(const struct http_call *call);
/* Whether everybody who reaches the port may use the API without credentials. */
bool http_login_is_open_to_all(const struct http_call *call);
/* Whether users can start sessions with a password. */
bool http_login_takes_passwords(const struct http_call *call);

#endif
