#include "broker/core/api/sasl.h"

#include "broker/core/request/handlers.h"
#include "broker/core/sasl/logins.h"
#include "broker/core/sasl/sasl_worker.h"
#include "broker/core/security/audit.h"
#include "broker/core/security/certificates.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/sasl_authenticate.h"
#include "msg/sasl_handshake.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#define REPLY_BYTES_MAX    (2u << 20)         /* an error message may quote what the client sent */
#define FOREVER_MS         (INT64_MAX / 2000) /* the same bound as in the options */
#define NAME_BYTES_MAX     (64u << 10)
#define REAUTH_INTERVAL_US 1000000 /* a client may re-authenticate once a second */
#define STEP_TIMEOUT_MS    10000   /* for a step on a worker */

enum sasl_session_state {
    AUTH_AT_START,     /* expects ApiVersions or SaslHandshake */
    AUTH_AT_HANDSHAKE, /* expects SaslHandshake */
    AUTH_AT_TOKENS,    /* expects SaslAuthenticate */
    AUTH_AT_RAW_TOKENS,
    AUTH_MECHANISM_CHANGED, /* re-authentication with another mechanism: the next frame ends the session */
    AUTH_COMPLETE,
};

/* Where the response to a token goes. */
struct token_origin {
    struct session *session;
    struct call *call; /* NULL for a raw token */
};

/* A step on the mechanism's worker. It owns the exchange meanwhile. */
struct pending_step {
    struct sasl_job job;
    struct token_origin origin; /* the session is NULL once the step is abandoned */
    struct loop *loop;
    struct loop_timer timeout;
    struct mail mail;
    struct buf reply;
    char token[];
};

/* A step of a mechanism with passwords, whose answer may have to wait; see logins_may_answer. */
struct password_step {
    struct token_origin origin;
    struct sasl_step step;
    enum sasl_outcome outcome;
    struct loop *loop;
    struct loop_timer timer;
    struct buf reply;
    size_t token_length;
    char token[]; /* step.user may point into it */
};

struct sasl_session {
    enum sasl_session_state state;
    const struct listener_logins *rules;
    const struct login_mechanism *mechanism; /* the most recently chosen */
    struct sasl_exchange *exchange;          /* NULL if none is in progress */
    struct pending_step *pending;            /* NULL unless the worker has the exchange */
    struct password_step *held;              /* NULL unless an answer waits */
    int64_t ends_us;                         /* when the client must re-authenticate; 0: never */
    int64_t reauth_us;                       /* when the last re-authentication began; 0: none yet */
    struct password_stamp stamp;             /* of the last login */
};

static bool is_reauthentication(const struct sasl_session *auth)
{
    return auth->reauth_us != 0;
}

static int64_t now_us(const struct session *session)
{
    return clock_monotonic_us(session->env->clock);
}

/* ---- the session's principal ---- */

static bool set_principal(struct session *session, struct str name)
{
    struct principal *principal = principal_new(STR_LITERAL("User"), name, str_of(conn_host(session->conn)));

    if (principal == NULL)
        return false;
    principal_unref(session->principal);
    session->principal = principal;
    return true;
}

/* Without SASL, the principal comes from the subject of the client's certificate, if there is one. */
static bool set_certificate_principal(struct session *session, struct str subject)
{
    enum pst_status status;
    struct buf name;
    bool fine;

    buf_init(&name, NAME_BYTES_MAX);
    status = certificates_user(session->env->certificates, session->listener, subject, &name);
    fine = status == PST_OK && is_valid_user_name(buf_view(&name)) && set_principal(session, buf_view(&name));
    if (!fine)
        audit_login_refused(conn_peer(session->conn), "certificate", subject,
                            STR_LITERAL("no rule of ssl.principal.mapping.rules matches the subject"));
    buf_free(&name);
    return fine;
}

bool sasl_session_begin(struct session *session)
{
    const struct listener_logins *rules = logins_of_listener(session->env->logins, session->listener);
    const char *subject = conn_certificate(session->conn);

    session->principal = &principal_anonymous;
    session->open = !rules->needed;
    if (!rules->needed && subject != NULL)
        return set_certificate_principal(session, str_of(subject));
    if (!rules->needed) /* a principal of its own, because ACLs and the audit log need the host */
        return set_principal(session, principal_anonymous.name);
    session->auth = calloc(1, sizeof *session->auth);
    if (session->auth == NULL)
        return false;
    session->auth->rules = rules;
    return true;
}

static void end_exchange(struct sasl_session *auth)
{
    if (auth->exchange != NULL)
        auth->exchange->end(auth->exchange);
    auth->exchange = NULL;
}

static void abandon_step(struct pending_step *pending)
{
    pending->origin.session = NULL;
    loop_timer_stop(pending->loop, &pending->timeout);
    sasl_job_abandon(&pending->job);
}

static void free_password_step(struct password_step *held)
{
    loop_timer_stop(held->loop, &held->timer);
    OPENSSL_cleanse(held->token, held->token_length);
    buf_free(&held->reply);
    free(held);
}

void sasl_session_free(struct sasl_session *auth)
{
    if (auth == NULL)
        return;
    if (auth->pending != NULL)
        abandon_step(auth->pending);
    if (auth->held != NULL)
        free_password_step(auth->held);
    end_exchange(auth);
    free(auth);
}

bool sasl_session_close_if_withdrawn(struct session *session)
{
    struct sasl_session *auth = session->auth;

    if (auth == NULL || auth->stamp.hash == 0 ||
        auth->mechanism->sasl->is_current(auth->mechanism->sasl, session->principal->name, &auth->stamp))
        return false;
    conn_set_close_cause(session->conn, CONN_CAUSE_OPERATOR);
    conn_close(session->conn, "the user's password was changed or deleted");
    return true;
}

/* ---- which requests each state allows ---- */

enum sasl_verdict sasl_session_check_request(struct session *session, int16_t api_key)
{
    const struct sasl_session *auth = session->auth;

    if (auth == NULL)
        return AUTH_SERVE;
    switch (auth->state) {
    case AUTH_AT_START:
        return api_key == API_API_VERSIONS || api_key == API_SASL_HANDSHAKE ? AUTH_SERVE : AUTH_CLOSE;
    case AUTH_AT_HANDSHAKE:
        return api_key == API_SASL_HANDSHAKE ? AUTH_SERVE : AUTH_CLOSE;
    case AUTH_AT_TOKENS:
        return api_key == API_SASL_AUTHENTICATE ? AUTH_SERVE : AUTH_ILLEGAL_STATE;
    case AUTH_COMPLETE:
        return auth->ends_us == 0 || api_key == API_SASL_HANDSHAKE || now_us(session) <= auth->ends_us
                   ? AUTH_SERVE
                   : AUTH_CLOSE;
    case AUTH_AT_RAW_TOKENS:
    case AUTH_MECHANISM_CHANGED:
        break;
    }
    return AUTH_CLOSE;
}

bool sasl_session_expects_token(const struct session *session)
{
    const struct sasl_session *auth = session->auth;

    return auth != NULL && (auth->state == AUTH_AT_RAW_TOKENS || auth->state == AUTH_MECHANISM_CHANGED);
}

void sasl_session_note_versions(struct session *session)
{
    if (session->auth != NULL && session->auth->state == AUTH_AT_START)
        session->auth->state = AUTH_AT_HANDSHAKE;
}

static void log_refusal(const struct session *session, struct str user, struct str why)
{
    const struct sasl_session *auth = session->auth;

    audit_login_refused(conn_peer(session->conn),
                        auth->mechanism == NULL ? "none" : auth->mechanism->sasl->name, user, why);
}

static void end_refused(struct session *session)
{
    conn_end(session->conn, session->auth->rules->failure_delay_ms, NULL);
}

void sasl_session_refuse(struct session *session, struct str why)
{
    log_refusal(session, str_null(), why);
    end_refused(session);
}

/* ---- tokens ---- */

/* Checks a user name that the mechanism has verified. If the name is rejected, returns false and writes
 * the reason to the buffer. */
static bool check_authenticated_user(const struct session *session, struct str user, struct buf *reply)
{
    struct str known = session->principal->name;

    if (is_valid_user_name(user) && (!is_reauthentication(session->auth) || str_equal(user, known)))
        return true;
    buf_reset(reply); /* the mechanism's final message is only for an accepted user */
    if (!is_valid_user_name(user))
        buf_append_text(reply, "Authentication failed: a user cannot be called *");
    else
        buf_printf(reply, "Cannot change principals during re-authentication from User.%.*s: User.%.*s",
                   STR_FORMAT(known), STR_FORMAT(user));
    return false;
}

/* Starts the session's lifetime, which ends at the configured maximum or when the credentials expire,
 * whichever is first. Returns the lifetime in milliseconds, or 0 if it is unlimited. */
static int64_t begin_lifetime(struct session *session, const struct sasl_step *step)
{
    struct sasl_session *auth = session->auth;
    int64_t lifetime_ms = auth->mechanism->session_ms_max > 0 ? auth->mechanism->session_ms_max : FOREVER_MS;

    if (step->valid_to_ms != 0 && step->valid_to_ms - step->now_ms < lifetime_ms)
        lifetime_ms = step->valid_to_ms - step->now_ms;
    auth->ends_us = lifetime_ms >= FOREVER_MS ? 0 : now_us(session) + lifetime_ms * 1000;
    return lifetime_ms >= FOREVER_MS ? 0 : lifetime_ms;
}

/* Applies the outcome of a step to the session. With SASL_REFUSED, the step's response is the error message
 * and the failure is logged. */
static enum sasl_outcome apply_sasl_step(struct session *session, const struct sasl_step *step,
                                         enum sasl_outcome outcome, int64_t *ret_lifetime_ms)
{
    struct sasl_session *auth = session->auth;
    struct buf *reply = step->response;

    *ret_lifetime_ms = 0;
    if (outcome == SASL_CONTINUE)
        return outcome;
    if (outcome == SASL_DONE && !check_authenticated_user(session, step->user, reply))
        outcome = SASL_REFUSED;
    if (outcome == SASL_DONE && !set_principal(session, step->user))
        outcome = SASL_NOMEM;
    if (outcome == SASL_DONE) {
        *ret_lifetime_ms = begin_lifetime(session, step);
        auth->stamp = step->stamp;
        auth->state = AUTH_COMPLETE;
        session->open = true;
        conn_set_logged_in(session->conn);
    }
    if (outcome == SASL_REFUSED && reply->length == 0) /* Kafka's text, which reveals nothing */
        buf_printf(reply, "Authentication failed during %s due to invalid credentials with SASL mechanism %s",
                   is_reauthentication(auth) ? "re-authentication" : "authentication",
                   auth->mechanism->sasl->name);
    if (outcome == SASL_REFUSED || outcome == SASL_RETRY)
        log_refusal(session, step->user, step->reason != NULL ? str_of(step->reason) : buf_view(reply));
    end_exchange(auth);
    return outcome;
}

static void send_raw_token(struct conn *conn, struct buf *token)
{
    struct response_slot *slot = conn_slot_open(conn);

    if (slot == NULL)
        conn_close(conn, "out of memory");
    else
        conn_slot_send(slot, token, NULL, 0);
}

static void respond_to_token(struct token_origin origin, const struct sasl_step *step,
                             enum sasl_outcome outcome)
{
    struct conn *conn = origin.session->conn;

    CALL_RESPONSE(sasl_authenticate_response, response);
    outcome = apply_sasl_step(origin.session, step, outcome, &response.session_lifetime_ms);
    if (outcome == SASL_RETRY || outcome == SASL_NOMEM || step->response->status != PST_OK) {
        if (origin.call != NULL)
            call_discard(origin.call);
        if (outcome == SASL_RETRY)
            conn_set_close_cause(conn, CONN_CAUSE_REFUSED);
        conn_close(conn, outcome == SASL_RETRY ? NULL : "out of memory");
    } else if (outcome == SASL_REFUSED) {
        response.error_code = KAFKA_SASL_AUTHENTICATION_FAILED;
        response.error_message = buf_view(step->response);
        if (origin.call != NULL)
            call_respond(origin.call, &response);
        end_refused(origin.session);
    } else if (origin.call != NULL) {
        response.auth_bytes = buf_view(step->response);
        call_respond(origin.call, &response);
    } else if (!step->has_no_token) {
        send_raw_token(conn, step->response);
    }
}

/* ---- steps on a worker ---- */

static void make_client_retry(struct token_origin origin, const char *reason)
{
    respond_to_token(origin, &(struct sasl_step){.response = &(struct buf){0}, .reason = reason}, SASL_RETRY);
}

static void free_pending_step(struct sasl_job *job)
{
    struct pending_step *pending = CONTAINER_OF(job, struct pending_step, job);

    if (job->exchange != NULL)
        job->exchange->end(job->exchange);
    buf_free(&pending->reply);
    free(pending);
}

static void post_pending_step(struct sasl_job *job)
{
    struct pending_step *pending = CONTAINER_OF(job, struct pending_step, job);

    loop_post(pending->loop, &pending->mail);
}

static void finish_pending_step(struct mail *mail)
{
    struct pending_step *pending = CONTAINER_OF(mail, struct pending_step, mail);
    struct session *session = pending->origin.session;

    if (session != NULL) {
        loop_timer_stop(pending->loop, &pending->timeout);
        session->auth->pending = NULL;
        session->auth->exchange = pending->job.exchange;
        pending->job.exchange = NULL;
        respond_to_token(pending->origin, &pending->job.step, pending->job.outcome);
        conn_resume(session->conn);
    }
    free_pending_step(&pending->job);
}

static void expire_pending_step(struct loop_timer *timer)
{
    struct pending_step *pending = CONTAINER_OF(timer, struct pending_step, timeout);
    struct token_origin origin = pending->origin;

    origin.session->auth->pending = NULL;
    abandon_step(pending);
    make_client_retry(origin,
                      "the ticket was not checked in time; does reading the keytab or krb5.conf hang?");
}

static void step_on_worker(struct token_origin origin, struct str token)
{
    struct session *session = origin.session;
    struct sasl_session *auth = session->auth;
    struct pending_step *pending = calloc(1, sizeof *pending + token.length);

    if (pending == NULL) {
        make_client_retry(origin, "out of memory");
        return;
    }
    if (token.length > 0)
        memcpy(pending->token, token.at, token.length);
    pending->job =
        (struct sasl_job){.exchange = auth->exchange,
                          .token = str_of_bytes(pending->token, token.length),
                          .step = {.response = &pending->reply, .now_ms = clock_wall_ms(session->env->clock)},
                          .on_done = post_pending_step,
                          .on_abandoned = free_pending_step};
    pending->origin = origin;
    pending->loop = conn_loop(session->conn);
    pending->mail.deliver = finish_pending_step;
    buf_init(&pending->reply, REPLY_BYTES_MAX);
    auth->exchange = NULL;
    if (!sasl_worker_submit(auth->mechanism->worker, str_of(conn_host(session->conn)), &pending->job)) {
        free_pending_step(&pending->job);
        make_client_retry(origin, "too many logins are waiting");
        return;
    }
    auth->pending = pending;
    loop_timer_init(&pending->timeout, expire_pending_step);
    loop_timer_start(pending->loop, &pending->timeout, STEP_TIMEOUT_MS);
    if (origin.call != NULL)
        call_set_cancel(origin.call, call_discard);
}

/* ---- passwords ---- */

static void answer_password_step(struct password_step *held)
{
    held->origin.session->auth->held = NULL;
    respond_to_token(held->origin, &held->step, held->outcome);
    free_password_step(held);
}

static void give_held_answer(struct loop_timer *timer)
{
    struct password_step *held = CONTAINER_OF(timer, struct password_step, timer);
    struct conn *conn = held->origin.session->conn;

    answer_password_step(held);
    conn_resume(conn);
}

static void step_with_password(struct token_origin origin, struct str token)
{
    struct session *session = origin.session;
    struct sasl_exchange *exchange = session->auth->exchange;
    struct password_step *held = calloc(1, sizeof *held + token.length);
    int64_t wait_ms = 0;

    if (held == NULL) {
        make_client_retry(origin, "out of memory");
        return;
    }
    if (token.length > 0)
        memcpy(held->token, token.at, token.length);
    held->token_length = token.length;
    held->origin = origin;
    held->loop = conn_loop(session->conn);
    loop_timer_init(&held->timer, give_held_answer);
    buf_init(&held->reply, REPLY_BYTES_MAX);
    held->step = (struct sasl_step){.response = &held->reply, .now_ms = clock_wall_ms(session->env->clock)};
    held->outcome = exchange->step(exchange, str_of_bytes(held->token, token.length), &held->step);
    if (held->step.user.length > 0 && (held->outcome == SASL_DONE || held->outcome == SASL_REFUSED))
        wait_ms = logins_note_password(session->env->logins, str_of(conn_host(session->conn)),
                                       held->step.user, held->outcome == SASL_DONE);
    if (wait_ms == 0) {
        answer_password_step(held);
        return;
    }
    session->auth->held = held;
    loop_timer_start(held->loop, &held->timer, wait_ms);
    if (origin.call != NULL)
        call_set_cancel(origin.call, call_discard);
}

void sasl_session_end_input(struct session *session)
{
    if (session->auth != NULL && session->auth->held != NULL)
        conn_close(session->conn, NULL);
}

/* ---- requests ---- */

static void process_sasl_token(struct token_origin origin, struct str token)
{
    struct sasl_session *auth = origin.session->auth;
    struct buf reply;
    struct sasl_step step = {.response = &reply, .now_ms = clock_wall_ms(origin.session->env->clock)};

    if (auth->mechanism->worker != NULL) {
        step_on_worker(origin, token);
        return;
    }
    if (auth->mechanism->sasl->has_passwords) {
        step_with_password(origin, token);
        return;
    }
    buf_init(&reply, REPLY_BYTES_MAX);
    respond_to_token(origin, &step, auth->exchange->step(auth->exchange, token, &step));
    buf_free(&reply);
}

enum frame_verdict sasl_session_handle_token(struct session *session, struct str token)
{
    if (session->auth->pending != NULL || session->auth->held != NULL)
        return FRAME_WAIT;
    if (session->auth->state == AUTH_MECHANISM_CHANGED)
        sasl_session_refuse(session,
                            STR_LITERAL("the SASL mechanism cannot change during re-authentication"));
    else
        process_sasl_token((struct token_origin){session, NULL}, token);
    return FRAME_TAKEN;
}

/* Returns true if an authenticated client may re-authenticate now. Only sessions that expire can do so. */
static bool may_reauthenticate(const struct session *session)
{
    const struct sasl_session *auth = session->auth;

    return auth->ends_us != 0 &&
           (!is_reauthentication(auth) || now_us(session) - auth->reauth_us >= REAUTH_INTERVAL_US);
}

static bool begin_exchange(struct session *session, const struct login_mechanism *mechanism, int16_t version)
{
    struct sasl_session *auth = session->auth;

    if (auth->state == AUTH_COMPLETE) {
        auth->reauth_us = now_us(session);
        session->open = false;
        if (mechanism != auth->mechanism) {
            auth->state = AUTH_MECHANISM_CHANGED;
            return true;
        }
    }
    auth->mechanism = mechanism;
    auth->exchange = mechanism->sasl->begin(mechanism->sasl);
    auth->state = version == 0 ? AUTH_AT_RAW_TOKENS : AUTH_AT_TOKENS;
    return auth->exchange != NULL;
}

void api_handle_sasl_handshake(struct call *call)
{
    const struct sasl_handshake_request *request = call->request;
    struct session *session = call->session;
    const struct listener_logins *rules;
    const struct login_mechanism *mechanism;

    CALL_RESPONSE(sasl_handshake_response, response);
    if (session->auth == NULL || (session->auth->state == AUTH_COMPLETE && !may_reauthenticate(session))) {
        call_refuse(call, KAFKA_ILLEGAL_SASL_STATE);
        return;
    }
    rules = session->auth->rules;
    mechanism = logins_find(rules, request->mechanism);
    response.mechanisms = arena_array(call->arena, rules->mechanism_count, sizeof *response.mechanisms);
    if (response.mechanisms == NULL ||
        (mechanism != NULL && !begin_exchange(session, mechanism, call->version))) {
        call_discard(call);
        conn_close(session->conn, "out of memory");
        return;
    }
    for (unsigned i = 0; i < rules->mechanism_count; i++)
        response.mechanisms[response.mechanisms_count++] = str_of(rules->mechanisms[i].sasl->name);
    response.error_code = mechanism == NULL ? KAFKA_UNSUPPORTED_SASL_MECHANISM : KAFKA_NONE;
    call_respond(call, &response);
    if (mechanism == NULL)
        sasl_session_refuse(session,
                            STR_LITERAL("the client's SASL mechanism is not in sasl.enabled.mechanisms"));
}

void api_handle_sasl_authenticate(struct call *call)
{
    const struct sasl_authenticate_request *request = call->request;
    struct session *session = call->session;

    if (session->auth == NULL || session->auth->state != AUTH_AT_TOKENS)
        call_refuse(call, KAFKA_ILLEGAL_SASL_STATE);
    else
        process_sasl_token((struct token_origin){session, call}, request->auth_bytes);
}
