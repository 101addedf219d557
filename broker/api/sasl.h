/* Authentication: the requests that a SASL listener accepts from an unauthenticated client, and the
 * principal that results.
 *
 *   ApiVersions ──► SaslHandshake ──► SaslAuthenticate, until the mechanism is done ──► all other APIs
 *                     ▲   └─ version 0 ──► raw tokens, without a header ─┘                   │
 *                     └──────────────── re-authentication, if sessions expire ───────────────┘
 *
 * Thread: the connection's loop. */
#ifndef PENSTOCK_BROKER_API_SASL_H
#define PENSTOCK_BROKER_API_SASL_H

#include "broker/request/session.h"

/* Sets the principal of a new session: the subject of its certificate, or User:ANONYMOUS. On a SASL
 * listener it also creates the session's SASL state, and the client must authenticate first. Returns false
 * if the connection cannot be served: memory has run out, or the certificate was rejected, which is
 * logged. */
MUST_CHECK bool login_begin(struct session *session);
void login_free(struct login *login); /* accepts NULL */

enum login_verdict {
    LOGIN_SERVE,
    LOGIN_OUT_OF_TURN, /* respond with ILLEGAL_SASL_STATE, then call login_refuse */
    LOGIN_CLOSE,       /* close without a response */
};
enum login_verdict login_judge(struct session *session, int16_t api_key);
/* Returns true if the next frame is a raw token and not a Kafka request. Pass it to login_take_token. */
bool login_wants_token(const struct session *session);
enum frame_verdict login_take_token(struct session *session, struct str token);
/* Logs the failure. Pending responses are sent after connection.failed.authentication.delay.ms, and the
 * connection is then closed. */
void login_refuse(struct session *session, struct str why);

/* Records a successful ApiVersions request. Only one is allowed before authentication. */
void login_note_versions(struct session *session);

#endif
