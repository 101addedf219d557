#include "broker/core/sasl/logins_internal.h"

#include "broker/core/options/listener_options.h"
#include "broker/core/options/listener_rules.h"
#include "broker/core/sasl/sasl_gssapi.h"
#include "broker/core/sasl/sasl_oauth.h"
#include "broker/core/sasl/sasl_plain.h"
#include "broker/core/sasl/sasl_worker.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "common/subnet.h"
#include "common/text/severity.h"

#include <stdlib.h>
#include <strings.h>

/* ---- lifecycle ---- */

static enum pst_status check_http_auth_listener(const struct broker_options *options,
                                                const struct listener_addresses *listeners,
                                                struct buf *messages)
{
    enum pst_status status;
    struct buf reason;
    unsigned index;

    buf_init(&reason, REASON_BYTES_MAX);
    status = logins_http_listener(options, listeners, &index, &reason);
    if (status != PST_OK)
        buf_printf(messages, SEVERITY_ERROR "%.*s\n", STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    return status;
}

enum pst_status logins_new(const struct broker_options *options, const struct listener_addresses *listeners,
                           struct logins **ret, struct buf *messages)
{
    struct logins *logins = calloc(1, sizeof *logins);
    enum pst_status status = PST_NOMEM;

    if (logins == NULL)
        return PST_NOMEM;
    logins->scram = scram_accounts_new();
    logins->throttle = login_throttle_new();
    if (logins->scram != NULL && logins->throttle != NULL)
        status = logins_set_up(logins, options, listeners, messages);
    if (status == PST_OK)
        status = check_http_auth_listener(options, listeners, messages);
    if (status == PST_OK)
        *ret = logins;
    else
        logins_free(logins);
    return status;
}

enum pst_status logins_open_keytabs(struct logins *logins, struct buf *messages)
{
    enum pst_status status = PST_OK;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    for (unsigned i = 0; i < logins->kerberos_count && status == PST_OK; i++) {
        if (sasl_gssapi_open(logins->kerberos[i].mechanism->sasl, &reason))
            continue;
        buf_printf(messages, SEVERITY_ERROR "sasl.enabled.mechanisms=GSSAPI: listener %s: %.*s\n",
                   logins->kerberos[i].listener, STR_FORMAT(buf_view(&reason)));
        status = PST_INVALID;
    }
    buf_free(&reason);
    return status;
}

enum pst_status logins_start(struct logins *logins, struct buf *messages)
{
    enum pst_status status = logins_open_keytabs(logins, messages);
    struct buf reason;

    for (unsigned i = 0; i < logins->kerberos_count && status == PST_OK; i++)
        status = sasl_worker_new(&logins->kerberos[i].mechanism->worker);
    buf_init(&reason, REASON_BYTES_MAX);
    for (unsigned i = 0; i < logins->keys_count && status == PST_OK; i++) {
        const struct login_keys *keys = &logins->keys[i];

        if (keys->source == NULL)
            LOG_WARN("login.unsecured",
                     "%s reason=\"tokens are not verified, so a client can claim any user name\"",
                     keys->setting);
        else
            status = jwks_source_start(keys->source, &reason);
        if (status != PST_OK)
            buf_printf(messages, SEVERITY_ERROR "%s: %.*s\n", keys->setting,
                       STR_FORMAT(reason.length > 0 ? buf_view(&reason) : str_of(pst_status_text(status))));
    }
    buf_free(&reason);
    return status;
}

void logins_free(struct logins *logins)
{
    if (logins == NULL)
        return;
    for (unsigned i = 0; i < logins->keys_count; i++)
        free(logins->keys[i].setting);
    for (unsigned i = 0; i < logins->listener_count; i++) {
        for (unsigned k = 0; k < logins->listeners[i].mechanism_count; k++) {
            const struct login_mechanism *mechanism = &logins->listeners[i].mechanisms[k];

            if (sasl_worker_free(mechanism->worker))
                mechanism->sasl->free(mechanism->sasl);
        }
    }
    login_throttle_free(logins->throttle);
    scram_accounts_free(logins->scram);
    free(logins);
}

void logins_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct logins *logins = arg;

    (void)delta;
    scram_accounts_follow(logins->scram, image);
}

const struct listener_logins *logins_of_listener(const struct logins *logins, unsigned listener)
{
    static const struct listener_logins none;

    return logins == NULL ? &none : &logins->listeners[listener];
}

const struct login_mechanism *logins_find(const struct listener_logins *logins, struct str name)
{
    for (unsigned i = 0; i < logins->mechanism_count; i++) {
        if (str_equal_text(name, logins->mechanisms[i].sasl->name))
            return &logins->mechanisms[i];
    }
    return NULL;
}

int64_t logins_note_password(struct logins *logins, struct str host, struct str user, bool is_right)
{
    int64_t now_us = clock_monotonic_us(&real_clock);

    return login_throttle_note(logins->throttle, host, user, is_right, now_us) ? LOGIN_WAIT_MS : 0;
}

/* ---- HTTP, which has no SASL exchange ---- */

static struct principal *principal_of(struct str user, struct str host, const char **ret_refusal)
{
    if (!is_valid_user_name(user))
        return NULL;
    *ret_refusal = NULL;
    return principal_new(STR_LITERAL("User"), user, host);
}

bool logins_only_kerberos(const struct broker_options *options, const struct listener_address *listener)
{
    struct str names = str_of(listener_option(options, listener->name, NULL, "sasl.enabled.mechanisms"));

    for (struct str name; str_next_item(&names, &name);) {
        if (!str_equal_text(name, "GSSAPI"))
            return false;
    }
    return listener_has_sasl(listener);
}

/* Higher is better.  In order of weight, a listener authenticates its clients, is not SSL (so that adding a
 * listener for client certificates does not lock out scrapers with passwords), is not bound to loopback,
 * is not the inter-broker listener, and has another mechanism than Kerberos. */
static unsigned http_rank(const struct broker_options *options, const struct listener_addresses *listeners,
                          unsigned index)
{
    const struct listener_address *listener = &listeners->at[index];
    unsigned rank = 0;

    if (!listener_is_anonymous(options, listener))
        rank += 16;
    if (listener->protocol != LISTENER_SSL)
        rank += 8;
    if (!host_is_loopback(listener->host))
        rank += 4;
    if (listeners_find_inter_broker(options, listeners) != (int)index)
        rank += 2;
    if (!logins_only_kerberos(options, listener))
        rank += 1;
    return rank;
}

enum pst_status logins_http_listener(const struct broker_options *options,
                                     const struct listener_addresses *listeners, unsigned *ret,
                                     struct buf *reason)
{
    const char *wanted = options->http_auth_listener;

    *ret = 0;
    for (unsigned i = 0; i < listeners->count; i++) {
        if (strcasecmp(wanted, listeners->at[i].name) == 0) {
            *ret = i;
            return PST_OK;
        }
        if (http_rank(options, listeners, i) > http_rank(options, listeners, *ret))
            *ret = i;
    }
    return wanted[0] == '\0' ? PST_OK
                             : options_refuse(options, "penstock.http.auth.listener", reason,
                                              "there is no such listener; use a name from listeners");
}

static unsigned scram_mechanisms_of(const struct listener_logins *rules)
{
    return (logins_find(rules, STR_LITERAL("SCRAM-SHA-256")) != NULL ? 1u << SCRAM_SHA_256 : 0) |
           (logins_find(rules, STR_LITERAL("SCRAM-SHA-512")) != NULL ? 1u << SCRAM_SHA_512 : 0);
}

bool logins_must_hash(struct logins *logins, unsigned listener, struct str user, struct str password)
{
    const struct listener_logins *rules = logins_of_listener(logins, listener);
    const struct login_mechanism *plain = logins_find(rules, STR_LITERAL("PLAIN"));
    unsigned scram = scram_mechanisms_of(rules);

    if (scram == 0 || user.length == 0 || password.length == 0)
        return false;
    if (plain != NULL && sasl_plain_check(plain->sasl, user, password))
        return false;
    return !scram_accounts_is_cached(logins->scram, scram, user, password);
}

struct principal *logins_check_password(struct logins *logins, unsigned listener, struct str user,
                                        struct str password, struct str host, const char **ret_refusal,
                                        int64_t *ret_wait_ms)
{
    const struct listener_logins *rules = logins_of_listener(logins, listener);
    const struct login_mechanism *plain = logins_find(rules, STR_LITERAL("PLAIN"));
    unsigned scram = scram_mechanisms_of(rules);
    bool is_right;

    *ret_wait_ms = 0;
    *ret_refusal = plain == NULL && scram == 0 ? "the listener has neither PLAIN nor SCRAM"
                                               : "wrong user name or password";
    if (user.length == 0 || password.length == 0 || (plain == NULL && scram == 0))
        return NULL;
    is_right = (plain != NULL && sasl_plain_check(plain->sasl, user, password)) ||
               (scram != 0 && scram_accounts_check(logins->scram, scram, user, password));
    *ret_wait_ms = logins_note_password(logins, host, user, is_right);
    return is_right ? principal_of(user, host, ret_refusal) : NULL;
}

bool logins_takes_passwords(const struct logins *logins, unsigned listener)
{
    const struct listener_logins *rules = logins_of_listener(logins, listener);

    return scram_mechanisms_of(rules) != 0 || logins_find(rules, STR_LITERAL("PLAIN")) != NULL;
}

uint64_t logins_password_stamp(struct logins *logins, struct str user)
{
    struct scram_keys keys[SCRAM_SHA_512] = {0}; /* they depend on the password and on its random salt */

    for (int i = SCRAM_SHA_256; i <= SCRAM_SHA_512; i++) {
        struct scram_stored_credential credential = {.iterations = 0};

        if (scram_accounts_find(logins->scram, (enum scram_mechanism)i, user, &credential))
            keys[i - SCRAM_SHA_256] = credential.keys;
    }
    return str_hash(str_of_bytes(keys, sizeof keys));
}

struct principal *logins_check_token(struct logins *logins, unsigned listener, struct str token,
                                     struct str host, struct arena *texts, const char **ret_refusal)
{
    const struct login_mechanism *oauth =
        logins_find(logins_of_listener(logins, listener), STR_LITERAL("OAUTHBEARER"));
    struct arena *arena = oauth == NULL ? NULL : arena_new(OAUTH_MEMORY_BYTES);
    struct principal *principal = NULL;
    struct oauth_grant grant = {0};

    *ret_refusal = oauth == NULL ? "the listener has no OAUTHBEARER" : "the token is not valid";
    if (oauth != NULL && arena == NULL)
        *ret_refusal = NULL;
    else if (arena != NULL && sasl_oauth_check(oauth->sasl, token, clock_wall_ms(&real_clock), arena, &grant))
        principal = principal_of(grant.user, host, ret_refusal);
    else if (grant.refusal != NULL)
        *ret_refusal = arena_str_dup(texts, str_of(grant.refusal));
    arena_free(arena);
    return principal;
}
