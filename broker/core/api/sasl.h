/* Authentication: the requests that a SASL listener accepts from an unauthenticated client, and the
 * principal that results.
 *
 *   ApiVersions ──► SaslHandshake ──► SaslAuthenticate, until the mechanism is done ──► all other APIs
 *                     ▲   └─ version 0 ──► raw tokens, without a header ─┘                   │
 *                     └──────────────── re-authentication, if sessions expire ───────────────┘
 *
 * Thread: the connection's loop. */
#ifndef PENSTOCK_BROKER_CORE_API_SASL_H
#define PENSTOCK_BROKER_CORE_API_SASL_H

#include "broker/core/request/session.h"

/* Sets the principal of a new session: the subject of its certificate, or User:ANONYMOUS. On a SASL
 * listener it also creates the session's SASL state, and the client must authenticate first. Returns false
 * if the connection cannot be served: memory has run out, or the certificate was rejected, which is
 * logged. */
MUST_CHECK bool sasl_session_begin(struct session *session);
void sasl_session_free(struct sasl_session *auth); /* accepts NULL */
/* Closes the connection and returns true if the password with which it has logged in is no longer stored. */
bool sasl_session_close_if_withdrawn(struct session *session);

enum sasl_verdict {
    AUTH_SERVE,
    AUTH_ILLEGAL_STATE, /* respond with ILLEGAL_SASL_STATE, then call sasl_session_refuse */
    AUTH_CLOSE,         /* close without a response */
};
enum sasl_verdict sasl_session_check_request(struct session *session, int16_t api_key);
/* Returns true if the next frame is a raw token and not a Kafka request. Pass it to
 * sasl_session_handle_token. */
bool sasl_session_expects_token(const struct session *session);
enum frame_verdict sasl_session_handle_token(struct session *session, struct str token);
/* Logs the failure. Pending responses are sent after connection.failed.authentication.delay.ms, and the
 * connection is then closed. */
void sasl_session_refuse(struct session *session, struct str why);

/* The client has stopped sending. If its password waits for a turn, it is probably gone, and must not take
 * the turn of another client. */
void sasl_session_end_input(struct session *session);

/* Records a successful ApiVersions request. Only one is allowed before authentication. */
void sasl_session_note_versions(struct session *session);

#endif
