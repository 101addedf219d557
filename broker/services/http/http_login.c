#include "broker/services/http/http_login.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/environment.h"
#include "broker/core/options/listener_rules.h"
#include "broker/core/options/listener_tls.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/core/sasl/logins.h"
#include "broker/core/security/audit.h"
#include "broker/core/security/certificates.h"
#include "broker/core/server/network/socket_server.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_guard.h"
#include "broker/services/http/http_internal.h"
#include "broker/services/http/http_tls.h"
#include "common/base64.h"
#include "common/crc32c.h"
#include "common/os/logger.h"
#include "common/subnet.h"

#include <stdio.h>
#include <strings.h>

#define NAME_BYTES_MAX    (64u << 10)
#define COOKIE_NAME_BYTES 48u
#define REFUSAL_DELAY_MS  250
#define NO_KERBEROS                                                                                          \
    "HTTP has no Kerberos: add SCRAM, PLAIN or OAUTHBEARER to the listener, or name another one in "         \
    "penstock.http.auth.listener"

/* ---- the rules ---- */

static enum pst_status client_auth_of(const struct broker_options *options,
                                      const struct listener_address *listener, enum tls_client_auth *ret,
                                      struct buf *reason)
{
    struct listener_tls tls;
    enum pst_status status;

    *ret = TLS_CLIENT_AUTH_NONE;
    if (listener == NULL || (listener->protocol != LISTENER_SSL && listener->protocol != LISTENER_SASL_SSL))
        return PST_OK;
    status = listener_tls_read(options, listener, true, &tls, reason);
    if (status != PST_OK)
        return status;
    *ret = tls.settings.client_auth;
    listener_tls_free(&tls);
    return PST_OK;
}

/* Beside a listener with logins, an open one counts only if the operator has asked for anonymous requests. */
bool http_login_allows_anonymous(const struct http_login_rules *rules, const struct broker_options *options)
{
    return rules->needs_no_login || (rules->has_open_listener && OPTION_NOW(options, http_anonymous));
}

static bool allows_anonymous(const struct http_exchange *exchange)
{
    return http_login_allows_anonymous(&exchange->server->login_rules, exchange->call.options);
}

enum pst_status http_login_rules_read(const struct broker_options *options,
                                      const struct listener_address *https, struct http_login_rules *ret,
                                      struct buf *reason)
{
    bool is_own =
        options_find_listener_setting(options, STR_LITERAL("listener.name.https.ssl.client.auth")) != NULL;
    struct listener_addresses listeners, advertised;
    enum pst_status status = listeners_check(options, &listeners, &advertised, reason);

    *ret = (struct http_login_rules){0};
    if (status == PST_OK)
        status = logins_http_listener(options, &listeners, &ret->listener, reason);
    if (status == PST_OK)
        status = client_auth_of(options, &listeners.at[ret->listener], &ret->listener_client_auth, reason);
    if (status == PST_OK)
        status = client_auth_of(options, https, &ret->https_client_auth, reason);
    if (status != PST_OK)
        return status;
    memcpy(ret->listener_name, listeners.at[ret->listener].name, sizeof ret->listener_name);
    ret->https_verifies_in_handshake = is_own && ret->https_client_auth == TLS_CLIENT_AUTH_REQUIRED;
    if (!is_own && ret->listener_client_auth >= ret->https_client_auth)
        ret->https_client_auth = TLS_CLIENT_AUTH_NONE;
    ret->needs_no_login = listener_is_anonymous(options, &listeners.at[ret->listener]);
    ret->allows_remote_anonymous =
        ret->needs_no_login &&
        (options->authorizer_class_name[0] == '\0' || !host_is_loopback(listeners.at[ret->listener].host));
    if (options->authorizer_class_name[0] == '\0' && options->http_auth_listener[0] == '\0') {
        for (unsigned i = 0; i < listeners.count; i++)
            ret->has_open_listener |= listener_is_anonymous(options, &listeners.at[i]);
    }
    ret->has_only_kerberos = logins_only_kerberos(options, &listeners.at[ret->listener]);
    if (ret->has_only_kerberos && !http_login_allows_anonymous(ret, options))
        LOG_WARN("http.unusable", "listener=%s text=\"" NO_KERBEROS "\"", ret->listener_name);
    if (https == NULL && ret->listener_client_auth == TLS_CLIENT_AUTH_REQUIRED &&
        !http_login_allows_anonymous(ret, options))
        LOG_WARN("http.unusable",
                 "listener=%s text=\"the listener requires client certificates, so the console and metrics "
                 "need penstock.http.listener=https://HOST:PORT\"",
                 ret->listener_name);
    return PST_OK;
}

/* ---- authentication ---- */

/* One authentication attempt. It ends with `principal` or `refusal` set, or with neither if the request
 * has no credentials. */
struct attempt {
    const struct http_exchange *exchange;
    const struct http_login_rules *rules;
    struct arena *arena;
    struct principal *principal; /* holds a reference */
    const char *mechanism;
    bool checked_login;  /* any certificate was accepted, and a password or token was checked */
    bool in_session;     /* `principal` comes from a session cookie */
    bool lacks_memory;   /* the refusal says nothing about the credentials */
    int64_t wait_ms;     /* before the client may learn whether its password is right */
    struct str user;     /* the claimed name; null if unknown */
    const char *refusal; /* the reason, for the log */
    const char *advice;  /* the message for the client, which must not learn more */
};

/* A `refusal` of NULL means that memory has run out. */
static void refuse_attempt(struct attempt *attempt, const char *refusal, const char *advice)
{
    attempt->refusal = refusal == NULL ? "out of memory" : refusal;
    attempt->lacks_memory = refusal == NULL;
    attempt->advice = advice;
}

static struct str certificate_subject(const struct attempt *attempt)
{
    struct buf subject;
    struct str copy;

    buf_init(&subject, NAME_BYTES_MAX);
    http_certificate_subject(attempt->exchange->certificate, &subject);
    copy = subject.status == PST_OK
               ? str_of(arena_printf(attempt->arena, "%.*s", STR_FORMAT(buf_view(&subject))))
               : str_null();
    buf_free(&subject);
    return copy;
}

/* Returns whether the request has a certificate that this trust store accepts. */
static bool check_certificate(struct attempt *attempt, enum tls_client_auth client_auth,
                              struct certificates *certificates, unsigned listener)
{
    const struct http_certificate *certificate = attempt->exchange->certificate;
    const char *problem;

    if (client_auth == TLS_CLIENT_AUTH_NONE || certificate == NULL)
        return false;
    attempt->mechanism = "HTTP-Certificate";
    attempt->user = certificate_subject(attempt);
    problem = http_certificate_verify(certificate, certificates, listener);
    if (problem != NULL)
        refuse_attempt(attempt, problem, "the client certificate is not trusted; the broker's log says why");
    return problem == NULL;
}

static void map_certificate(struct attempt *attempt)
{
    const struct http_call *call = &attempt->exchange->call;
    enum pst_status status = PST_NOMEM;
    struct buf name;
    bool is_mapped;

    buf_init(&name, NAME_BYTES_MAX);
    if (!str_is_null(attempt->user))
        status =
            certificates_user(call->admin->api->certificates, attempt->rules->listener, attempt->user, &name);
    is_mapped = status == PST_OK && is_valid_user_name(buf_view(&name));
    if (is_mapped)
        attempt->principal = principal_new(STR_LITERAL("User"), buf_view(&name), call->principal->host);
    if (!is_mapped && status != PST_NOMEM)
        refuse_attempt(attempt, "no rule of ssl.principal.mapping.rules matches the subject",
                       "the client certificate maps to no user; see ssl.principal.mapping.rules");
    else if (attempt->principal == NULL)
        refuse_attempt(attempt, NULL, NULL);
    buf_free(&name);
}

static bool has_scheme(const char *authorization, const char *scheme, struct str *ret_rest)
{
    size_t length = strlen(scheme);

    if (strncasecmp(authorization, scheme, length) != 0 || authorization[length] != ' ')
        return false;
    while (authorization[length] == ' ')
        length++;
    *ret_rest = str_of(authorization + length);
    return true;
}

struct login_form {
    struct str user;
    struct str password;
};

static enum pst_status decode_basic_login(struct str encoded, struct arena *arena, struct login_form *ret)
{
    char *text = arena_str_dup(arena, encoded);
    size_t length;

    if (text == NULL)
        return PST_NOMEM;
    if (!base64_decode(text, encoded.length, &length))
        return PST_INVALID;
    ret->password = str_of_bytes(text, length);
    return str_take_until(&ret->password, ':', &ret->user) ? PST_OK : PST_INVALID;
}

static void check_basic(struct attempt *attempt, struct str encoded)
{
    const struct http_call *call = &attempt->exchange->call;
    struct login_form form;
    enum pst_status status = decode_basic_login(encoded, attempt->arena, &form);
    const char *refusal =
        status == PST_NOMEM ? NULL : "the Authorization header is not USER:PASSWORD in base64";

    attempt->mechanism = "HTTP-Basic";
    if (status == PST_OK) {
        attempt->user = form.user;
        attempt->principal =
            logins_check_password(call->admin->api->logins, attempt->rules->listener, form.user,
                                  form.password, call->principal->host, &refusal, &attempt->wait_ms);
    }
    if (attempt->principal == NULL)
        refuse_attempt(attempt, refusal, "wrong user name or password");
}

static void check_bearer(struct attempt *attempt, struct str token)
{
    const struct http_call *call = &attempt->exchange->call;
    const char *refusal = NULL;

    attempt->mechanism = "HTTP-Bearer";
    attempt->principal = logins_check_token(call->admin->api->logins, attempt->rules->listener, token,
                                            call->principal->host, attempt->arena, &refusal);
    if (attempt->principal == NULL)
        refuse_attempt(attempt, refusal, "the token is not valid; the broker's log says why");
}

static void check_authorization(struct attempt *attempt, const char *authorization)
{
    struct str rest;

    attempt->checked_login = true;
    if (has_scheme(authorization, "Basic", &rest))
        check_basic(attempt, rest);
    else if (has_scheme(authorization, "Bearer", &rest))
        check_bearer(attempt, rest);
    else
        refuse_attempt(attempt, "the Authorization header is neither Basic nor Bearer",
                       "log in with Authorization: Basic or Bearer");
}

static bool uses_sasl(const struct http_exchange *exchange)
{
    return logins_of_listener(exchange->call.admin->api->logins, exchange->server->login_rules.listener)
        ->needed;
}

/* Browsers do not keep the cookies of different ports apart, so the name identifies the broker. */
static void session_cookie_name(const struct http_exchange *exchange, char ret[COOKIE_NAME_BYTES])
{
    const struct api_env *env = exchange->call.admin->api;
    struct str cluster = str_of(metadata_cluster_id(env->metadata));

    snprintf(ret, COOKIE_NAME_BYTES, "penstock_%08x_%d", crc32c(0, cluster.at, cluster.length), env->node_id);
}

static struct str session_token(const struct http_exchange *exchange)
{
    char name[COOKIE_NAME_BYTES];

    if (exchange->cookies == NULL || !uses_sasl(exchange))
        return str_null();
    session_cookie_name(exchange, name);
    return http_cookie_find(str_of(exchange->cookies), str_of(name));
}

/* Gets the user of the request's session, or a null string if there is no session or it has ended.
 * Returns false if out of memory. */
static bool find_session_user(const struct http_exchange *exchange, struct arena *arena, struct str *ret)
{
    const struct api_env *env = exchange->call.admin->api;
    struct http_sessions *sessions = &exchange->server->sessions;
    struct str token = session_token(exchange);
    uint64_t stamp = 0;

    if (!http_sessions_use(sessions, token, str_of(exchange->session_secret), clock_monotonic_us(env->clock),
                           arena, ret, &stamp))
        return false;
    if (!str_is_null(*ret) && stamp != logins_password_stamp(env->logins, *ret)) {
        http_sessions_close(sessions, token, str_of(exchange->session_secret));
        *ret = str_null();
    }
    return true;
}

static void accept_session(struct attempt *attempt, struct str user)
{
    attempt->in_session = true;
    attempt->principal = principal_new(STR_LITERAL("User"), user, attempt->exchange->call.principal->host);
    if (attempt->principal == NULL)
        refuse_attempt(attempt, NULL, NULL);
}

static void check_login_form(struct attempt *attempt, const struct login_form *form)
{
    const struct http_call *call = &attempt->exchange->call;
    const char *refusal;

    attempt->checked_login = true;
    attempt->mechanism = "HTTP-Session";
    attempt->user = form->user;
    attempt->principal =
        logins_check_password(call->admin->api->logins, attempt->rules->listener, form->user, form->password,
                              call->principal->host, &refusal, &attempt->wait_ms);
    if (attempt->principal == NULL)
        refuse_attempt(attempt, refusal, "wrong user name or password");
}

/* `form` is NULL unless the request starts a session. A session takes precedence over the Authorization
 * header, because a browser may keep sending an outdated one.
 *
 * A listener without SASL ignores the Authorization header, because a proxy that does its own
 * authentication passes that header on. */
static struct attempt authenticate(const struct http_exchange *exchange, const struct login_form *form,
                                   struct arena *arena)
{
    const char *const needs_certificate =
        "this broker requires a client certificate, at penstock.http.listener=https://HOST:PORT";
    const struct http_login_rules *rules = &exchange->server->login_rules;
    struct attempt attempt = {.exchange = exchange, .rules = rules, .arena = arena, .mechanism = "none"};
    struct str user = str_null();
    bool has_memory = form != NULL || find_session_user(exchange, arena, &user);
    bool has_login =
        uses_sasl(exchange) && (form != NULL || !str_is_null(user) || exchange->authorization != NULL);
    bool is_certified;

    if (!has_memory)
        refuse_attempt(&attempt, NULL, NULL);
    if (rules->https_client_auth == TLS_CLIENT_AUTH_REQUIRED && exchange->certificate == NULL)
        refuse_attempt(&attempt, "no client certificate", needs_certificate);
    check_certificate(&attempt, rules->https_client_auth, exchange->server->certificates, 0);
    if (attempt.refusal != NULL)
        return attempt;
    is_certified = check_certificate(&attempt, rules->listener_client_auth,
                                     exchange->call.admin->api->certificates, rules->listener);
    if (attempt.refusal != NULL)
        return attempt;
    if (rules->listener_client_auth == TLS_CLIENT_AUTH_REQUIRED && !is_certified &&
        (has_login || !allows_anonymous(exchange)))
        refuse_attempt(&attempt, "no client certificate", needs_certificate);
    else if (form != NULL)
        check_login_form(&attempt, form);
    else if (!str_is_null(user))
        accept_session(&attempt, user);
    else if (has_login)
        check_authorization(&attempt, exchange->authorization);
    else if (is_certified && !uses_sasl(exchange))
        map_certificate(&attempt);
    return attempt;
}

/* ---- requests without credentials ---- */

static bool is_local(const struct http_exchange *exchange)
{
    return !exchange->proxied && exchange->is_from_loopback;
}

static bool may_be_anonymous_here(const struct http_exchange *exchange)
{
    return is_local(exchange) || OPTION_NOW(exchange->call.options, http_anonymous) ||
           (exchange->call.route->audience == HTTP_FOR_SCRAPERS &&
            exchange->server->login_rules.allows_remote_anonymous);
}

static bool is_known_host(const struct http_exchange *exchange)
{
    const struct listener_addresses *advertised = exchange->call.admin->api->advertised;

    for (unsigned i = 0; i < advertised->count; i++) {
        if (http_host_is_known(exchange->host, "", advertised->at[i].host))
            return true;
    }
    return http_host_is_known(exchange->host, exchange->call.options->http_hosts, exchange->server->machine);
}

/* A browser shows its own password dialog for Basic, so the console's requests get other schemes. */
static const char *login_challenge(const struct http_exchange *exchange)
{
    if (exchange->session_secret == NULL)
        return "Basic realm=\"penstock\", charset=\"UTF-8\"";
    return http_login_takes_passwords(&exchange->call) ? "Session realm=\"penstock\""
                                                       : "Bearer realm=\"penstock\"";
}

/* Status 401 makes a browser prompt for a password, so a refusal that needs a certificate gets 403. By the
 * start of the cluster id, `penstock schemas` sees whether its password belongs here. */
static void respond_refused(struct http_exchange *exchange, bool wants_login, const char *advice)
{
    if (wants_login && exchange->server->login_rules.has_only_kerberos) {
        wants_login = false;
        advice = NO_KERBEROS;
    }
    if (wants_login)
        http_header(&exchange->call, "WWW-Authenticate", login_challenge(exchange));
    http_problem(&exchange->call, wants_login ? 401 : 403, NULL, NULL,
                 "%s (HTTP authenticates as listener %s does), in cluster %.8s", advice,
                 exchange->server->login_rules.listener_name,
                 metadata_cluster_id(exchange->call.admin->api->metadata));
}

/* A request through a container's published port comes from another address, even if the user is on the
 * same machine. */
static void refuse_remote_anonymous(struct http_exchange *exchange)
{
    if (environment_is_container())
        http_problem(
            &exchange->call, 403, NULL, NULL,
            "anonymous requests are accepted only from inside the broker's container; to accept them from "
            "everybody who reaches the port, start the container with the variable "
            "KAFKA_PENSTOCK_HTTP_ANONYMOUS=true, and publish the port only on 127.0.0.1");
    else
        http_problem(&exchange->call, 403, NULL, NULL,
                     "anonymous requests are accepted only from the broker's own machine%s; set "
                     "penstock.http.anonymous=true to accept them from any host",
                     exchange->proxied ? ", and not through a proxy" : "");
}

static bool admit_anonymous(struct http_exchange *exchange)
{
    struct http_call *call = &exchange->call;
    struct audit_text host;

    if (!allows_anonymous(exchange) || (!may_be_anonymous_here(exchange) && uses_sasl(exchange))) {
        respond_refused(exchange, true, "log in with a user name and password, or a token");
    } else if (!may_be_anonymous_here(exchange)) {
        refuse_remote_anonymous(exchange);
    } else if (!is_known_host(exchange)) {
        LOG_WARN("http.refused",
                 "peer=%s host=\"%s\" reason=\"unknown host name; if it is this broker's, add it to %s\"",
                 exchange->peer, audit_escape(str_of(exchange->host), &host), http_hosts_setting());
        http_problem(call, 421, NULL, NULL,
                     "this broker is not known as '%.*s'; if that is its name, add it to %s",
                     STR_FORMAT(http_host_name(str_of(exchange->host))), http_hosts_setting());
    } else {
        return true;
    }
    return false;
}

/* ---- for the server and its handlers ---- */

static void log_attempt(const struct attempt *attempt)
{
    audit_login_refused(attempt->exchange->peer, attempt->mechanism, attempt->user, str_of(attempt->refusal));
}

/* Browsers add cookies to the requests of other pages, too. http_guard refuses those by their Origin; this
 * check also holds if a proxy has removed that header. */
static bool require_own_page(struct http_exchange *exchange)
{
    if (exchange->session_secret != NULL)
        return true;
    http_problem(
        &exchange->call, 403, NULL, NULL,
        "a session needs the header X-Requested-With, with a secret that stays the same for its requests");
    return false;
}

static bool fail_login_for_memory(struct http_call *call)
{
    http_problem(call, 500, NULL, NULL, "out of memory");
    return false;
}

static bool admit_request(struct http_exchange *exchange, const struct login_form *form)
{
    struct http_call *call = &exchange->call;
    struct attempt attempt = authenticate(exchange, form, call->arena);

    if (attempt.wait_ms > 0 || attempt.refusal != NULL)
        http_delay_response(call, attempt.wait_ms > 0 ? attempt.wait_ms : REFUSAL_DELAY_MS);
    if (attempt.lacks_memory)
        return fail_login_for_memory(call);
    if (attempt.refusal != NULL) {
        log_attempt(&attempt);
        respond_refused(exchange, attempt.checked_login, attempt.advice);
        return false;
    }
    if (attempt.principal == NULL)
        return admit_anonymous(exchange);
    principal_unref(call->principal);
    call->principal = attempt.principal;
    exchange->has_logged_in = true;
    exchange->in_session = attempt.in_session;
    return true;
}

bool http_login(struct http_call *call)
{
    return admit_request(CONTAINER_OF(call, struct http_exchange, call), NULL);
}

bool http_login_may_hash(struct http_call *call)
{
    const struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    struct login_form form;
    struct str encoded;

    if (exchange->authorization == NULL || !has_scheme(exchange->authorization, "Basic", &encoded) ||
        decode_basic_login(encoded, call->arena, &form) != PST_OK)
        return false;
    return logins_must_hash(call->admin->api->logins, exchange->server->login_rules.listener, form.user,
                            form.password);
}

bool http_login_is_quick(struct http_call *call)
{
    const struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    struct str encoded;

    if (exchange->certificate != NULL || exchange->cookies != NULL)
        return false;
    return exchange->authorization == NULL ||
           (has_scheme(exchange->authorization, "Basic", &encoded) && !http_login_may_hash(call));
}

static bool repeat_login(struct http_call *call, struct attempt *ret)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    struct attempt attempt = authenticate(exchange, NULL, call->arena);

    *ret = (struct attempt){.lacks_memory = attempt.lacks_memory};
    if (attempt.lacks_memory)
        return false;
    if (attempt.refusal != NULL) {
        log_attempt(&attempt);
        return false;
    }
    if (attempt.principal == NULL)
        return !exchange->in_session && allows_anonymous(exchange) && may_be_anonymous_here(exchange);
    principal_unref(attempt.principal);
    return attempt.in_session == exchange->in_session;
}

bool http_login_is_still_valid(struct http_call *call)
{
    struct attempt attempt;

    return repeat_login(call, &attempt);
}

bool http_login_again(struct http_call *call)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    struct attempt attempt;

    if (repeat_login(call, &attempt))
        return true;
    if (attempt.lacks_memory)
        return fail_login_for_memory(call);
    respond_refused(exchange, uses_sasl(exchange), "the credentials are no longer valid");
    return false;
}

/* ---- sessions ---- */

/* Without a Path, browsers send the cookie only below /api/v1, wherever a proxy has put that. An empty token
 * deletes the cookie. */
static void set_session_cookie(struct http_exchange *exchange, const char *token)
{
    char name[COOKIE_NAME_BYTES], cookie[COOKIE_NAME_BYTES + HTTP_SESSION_TOKEN_LENGTH + 64];

    session_cookie_name(exchange, name);
    snprintf(cookie, sizeof cookie, "%s=%s; HttpOnly; SameSite=Strict%s%s", name, token,
             exchange->encrypted ? "; Secure" : "", token[0] == '\0' ? "; Max-Age=0" : "");
    http_header(&exchange->call, "Set-Cookie", cookie);
}

bool http_login_start_session(struct http_call *call, struct str user, struct str password)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    const struct api_env *env = call->admin->api;
    struct http_sessions *sessions = &exchange->server->sessions;
    char token[HTTP_SESSION_TOKEN_LENGTH + 1];
    uint64_t stamp;

    if (!require_own_page(exchange))
        return false;
    if (audit_is_blocked()) {
        http_problem(call, 503, NULL, NULL, AUDIT_BLOCKED_TEXT);
        return false;
    }
    if (!http_login_takes_passwords(call)) {
        http_problem(call, 409, NULL, NULL,
                     "listener %s takes no passwords; penstock.http.auth.listener selects another listener",
                     exchange->server->login_rules.listener_name);
        return false;
    }
    stamp = logins_password_stamp(env->logins, user);
    if (!admit_request(exchange, &(struct login_form){.user = user, .password = password}))
        return false;
    if (stamp != logins_password_stamp(env->logins, user)) {
        respond_refused(exchange, true, "the password has just changed; log in again");
        return false;
    }
    http_sessions_close(sessions, session_token(exchange), str_of(exchange->session_secret));
    if (!http_sessions_open(sessions, user, str_of(exchange->session_secret), stamp,
                            clock_monotonic_us(env->clock), token))
        return fail_login_for_memory(call);
    audit_change(call->principal, "session.started", "peer=%s", exchange->peer);
    set_session_cookie(exchange, token);
    return true;
}

bool http_login_end_session(struct http_call *call)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    struct principal ended = {.type = STR_LITERAL("User"), .host = call->principal->host};

    if (!require_own_page(exchange))
        return false;
    if (!find_session_user(exchange, call->arena, &ended.name))
        ended.name = STR_LITERAL("?"); /* the session ends even without memory */
    http_sessions_close(&exchange->server->sessions, session_token(exchange),
                        str_of(exchange->session_secret));
    if (!str_is_null(ended.name))
        audit_change(&ended, "session.ended", "peer=%s", exchange->peer);
    set_session_cookie(exchange, "");
    return true;
}

static const struct http_exchange *exchange_to_read(const struct http_call *call)
{
    return CONTAINER_OF((uintptr_t)call, const struct http_exchange, call);
}

bool http_login_has_session(const struct http_call *call)
{
    return exchange_to_read(call)->in_session;
}

bool http_login_is_open_to_all(const struct http_call *call)
{
    return allows_anonymous(exchange_to_read(call)) && OPTION_NOW(call->options, http_anonymous);
}

bool http_login_takes_passwords(const struct http_call *call)
{
    return logins_takes_passwords(call->admin->api->logins,
                                  exchange_to_read(call)->server->login_rules.listener);
}
