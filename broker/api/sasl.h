/* Logging in: what is taken from a client that a listener does not know yet (SASL), and who it is then.
 *
 *     ApiVersions ──► SaslHandshake ──► SaslAuthenticate, until the mechanism is content ──► everything else
 *                          └─ version 0 ──► bare tokens, without any header ─┘                     │
 *                          ▲                 where sessions end: the same again                    │
 *                          └───────────────────────────────────────────────────────────────────────┘
 *
 * Thread: the connection's loop. */
#ifndef PENSTOCK_BROKER_API_SASL_H
#define PENSTOCK_BROKER_API_SASL_H

#include "broker/request/session.h"

/* Says who a new session is: nobody yet (session->login is set), the subject of its certificate, or
 * User:ANONYMOUS.  False: it cannot be served; the reason has been logged. */
MUST_CHECK bool login_begin(struct session *session);
void login_free(struct login *login); /* NULL is fine */

enum login_verdict {
    LOGIN_SERVE,
    LOGIN_OUT_OF_TURN, /* ILLEGAL_SASL_STATE is the answer, and login_refuse follows */
    LOGIN_CLOSE,       /* no answer at all */
};
enum login_verdict login_judge(struct session *session, int16_t api_key);
/* Whether the next frame is none of Kafka's requests; login_take_token takes it. */
bool login_wants_token(const struct session *session);
enum frame_verdict login_take_token(struct session *session, struct str token);
/* What was answered leaves after connection.failed.authentication.delay.ms, and the connection ends. */
void login_refuse(struct session *session, struct str why);

/* ApiVersions was answered without an error: it is answered once only. */
void login_note_versions(struct session *session);

#endif
