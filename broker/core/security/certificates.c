#include "broker/core/security/certificates.h"

#include "broker/core/names/principal_rules.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/options/listener_options.h"
#include "broker/core/options/listener_tls.h"
#include "broker/core/security/certificate_compat.h"
#include "broker/core/security/node_certificate.h"
#include "common/auth/tls_name.h"
#include "common/bug.h"
#include "common/os/conditions.h"
#include "common/os/logger.h"
#include "common/text/severity.h"
#include "protocol/health_report.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#define POLL_INTERVAL_US INT64_C(2000000)
#define WARN_INTERVAL_US INT64_C(86400000000)
#define DAY_S            86400
#define REASON_BYTES_MAX 4096u
#define SUBJECT_TEXT_MAX 1000u
#define ENDPOINTS_MAX    (CERTIFICATES_TO_CONTROLLERS + 1)

/* A listener, or the connections to other nodes' listeners of its name. */
struct tls_endpoint {
    struct listener_address address;
    bool outgoing;
    bool between_brokers;
    struct principal_rules *rules;   /* listeners only */
    struct listener_tls in_use;      /* the source of `context`; lock: reloading */
    struct listener_tls last_seen;   /* what the watch polls, even after a refusal; lock: reloading */
    struct tls_context *context;     /* NULL without TLS; written under both locks */
    _Atomic bool was_used;           /* some peer has seen the certificate */
    struct node_certificate_use use; /* lock: reloading */
    int64_t retry_at_s;              /* when a refused certificate becomes valid, or 0; lock: reloading */
    int64_t tried_s;                 /* of the last attempt to reload, or 0; lock: reloading */
    int64_t warned_us;               /* lock: reloading */
    struct condition certificate_ends, crl_ends, renewal_refused;
};

struct certificates {
    struct tls_endpoint at[ENDPOINTS_MAX];
    pthread_mutex_t reloading; /* held while stores are read; taken before `current` */
    pthread_mutex_t current;   /* held briefly, to read or swap a context */
    struct worker_job watch;
    const struct clock *clock; /* used by the watch */
    int64_t polled_us;         /* thread: the caller of certificates_watch */
    _Atomic bool polling;
};

/* ---- logging ---- */

static struct str reason_or_status(const struct buf *reason, enum pst_status status)
{
    return reason->length > 0 ? buf_view(reason) : str_of(pst_status_text(status));
}

/* Returns -1 if the time has passed. */
static int64_t days_until(int64_t end_s)
{
    int64_t left_s = end_s - clock_wall_ms(&real_clock) / 1000;

    return left_s < 0 ? -1 : left_s / DAY_S;
}

static const char *role_of(const struct tls_endpoint *endpoint)
{
    return endpoint->outgoing ? "client" : "server";
}

static void log_certificate(const struct tls_endpoint *endpoint, bool only_warnings)
{
    const X509 *certificate = tls_context_certificate(endpoint->context);
    struct tls_expiry expiry = tls_context_expiry(endpoint->context);
    int64_t days = days_until(expiry.certificate_s);
    const char *name = endpoint->address.name;
    struct buf subject;

    buf_init(&subject, SUBJECT_TEXT_MAX);
    if (certificate != NULL)
        tls_name_append(X509_get_subject_name(certificate), &subject);
    if (days < 0)
        LOG_WARN("tls.certificate",
                 "listener=%s role=%s subject=\"%.*s\" text=\"has expired: peers will refuse it\"", name,
                 role_of(endpoint), STR_FORMAT(buf_view(&subject)));
    else if (days_until(expiry.certificate_overdue_s) < 0)
        LOG_WARN("tls.certificate",
                 "listener=%s role=%s subject=\"%.*s\" days_left=%" PRId64
                 " text=\"expires soon: replace it\"",
                 name, role_of(endpoint), STR_FORMAT(buf_view(&subject)), days);
    else if (!only_warnings && certificate == NULL)
        LOG_INFO("tls.certificate", "listener=%s role=%s text=\"a trust store only\"", name,
                 role_of(endpoint));
    else if (!only_warnings)
        LOG_INFO("tls.certificate", "listener=%s role=%s subject=\"%.*s\" days_left=%" PRId64, name,
                 role_of(endpoint), STR_FORMAT(buf_view(&subject)), days);
    if (days_until(expiry.crl_s) < 0)
        LOG_WARN("tls.crl",
                 "listener=%s role=%s text=\"a CRL has expired: certificates of its CA are refused\"", name,
                 role_of(endpoint));
    buf_free(&subject);
}

/* ---- health ---- */

static void report_expiry(struct condition *condition, enum health_check check, const char *listener,
                          int64_t overdue_s, int64_t end_s)
{
    const time_t end = (time_t)end_s;
    char when[32] = "";
    struct tm parts;

    if (days_until(overdue_s) >= 0) {
        condition_clear(condition);
        return;
    }
    if (gmtime_r(&end, &parts) != NULL)
        strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &parts);
    condition_raise(condition, (int)check, "a %s of the listener %s %s at %s: replace it",
                    check == CHECK_CRL_EXPIRING ? "CRL" : "certificate", listener,
                    days_until(end_s) < 0 ? "expired" : "expires", when);
}

static void report_endpoint_expiry(struct tls_endpoint *endpoint)
{
    struct tls_expiry expiry = tls_context_expiry(endpoint->context);

    report_expiry(&endpoint->certificate_ends, CHECK_CERTIFICATE_EXPIRING, endpoint->address.name,
                  expiry.certificate_overdue_s, expiry.certificate_s);
    report_expiry(&endpoint->crl_ends, CHECK_CRL_EXPIRING, endpoint->address.name, expiry.crl_overdue_s,
                  expiry.crl_s);
}

/* ---- startup ---- */

/* The options of a broker need not say that the controllers ask for its certificate, but its connections
 * know. The result shares its strings with the endpoint. */
static struct node_certificate_use use_of_endpoint(const struct tls_endpoint *endpoint)
{
    struct node_certificate_use use = endpoint->use;

    use.as_client |= endpoint->context != NULL && tls_context_was_asked_for_certificate(endpoint->context);
    return use;
}

/* Takes ownership of the context. The caller holds `reloading`, or has not shared `certificates` yet. */
static void set_context(struct certificates *certificates, struct tls_endpoint *endpoint,
                        struct tls_context *context)
{
    struct tls_context *old = endpoint->context;

    endpoint->use = use_of_endpoint(endpoint);
    pthread_mutex_lock(&certificates->current);
    endpoint->context = context;
    pthread_mutex_unlock(&certificates->current);
    tls_context_unref(old);
    report_endpoint_expiry(endpoint);
}

static enum pst_status read_rules(const struct broker_options *options, struct tls_endpoint *listener,
                                  struct buf *reason)
{
    const char *text = listener_option(options, listener->address.name, NULL, "ssl.principal.mapping.rules");
    size_t start = reason->length;
    enum pst_status status;

    buf_append_text(reason, "ssl.principal.mapping.rules: ");
    status = principal_rules_new(text, &listener->rules, reason);
    if (status == PST_OK)
        reason->length = start;
    return status;
}

static enum pst_status start_endpoint(struct certificates *certificates, const struct broker_options *options,
                                      struct tls_endpoint *endpoint, struct buf *messages)
{
    struct tls_context *context = NULL;
    enum pst_status status;
    struct buf reason;

    if (endpoint->address.protocol != LISTENER_SSL && endpoint->address.protocol != LISTENER_SASL_SSL)
        return PST_OK;
    buf_init(&reason, REASON_BYTES_MAX);
    status = endpoint->outgoing ? PST_OK : read_rules(options, endpoint, &reason);
    if (status == PST_OK)
        status = node_certificate_use_read(options, &endpoint->address, &endpoint->use, &reason);
    if (status == PST_OK)
        status =
            listener_tls_read(options, &endpoint->address, !endpoint->outgoing, &endpoint->in_use, &reason);
    if (status == PST_OK)
        status = listener_tls_scan(&endpoint->in_use, &reason);
    if (status == PST_OK)
        status = listener_tls_copy(&endpoint->in_use, &endpoint->last_seen);
    if (status == PST_OK)
        status = tls_context_new(&endpoint->in_use.settings, &context, &reason);
    if (status == PST_OK) {
        set_context(certificates, endpoint, context);
        log_certificate(endpoint, false);
    } else {
        buf_printf(messages, SEVERITY_ERROR "listener %s: %.*s\n", endpoint->address.name,
                   STR_FORMAT(reason_or_status(&reason, status)));
    }
    buf_free(&reason);
    return status;
}

enum pst_status certificates_new(const struct broker_options *options,
                                 const struct listener_addresses *listeners, struct certificates **ret,
                                 struct buf *messages)
{
    struct certificates *certificates = calloc(1, sizeof *certificates);
    int inter_broker = options_join_cluster(options) ? listeners_find_inter_broker(options, listeners) : -1;
    enum pst_status status = PST_OK;

    if (certificates == NULL)
        return PST_NOMEM;
    pthread_mutex_init(&certificates->reloading, NULL);
    pthread_mutex_init(&certificates->current, NULL);
    for (unsigned i = 0; i < listeners->count && status == PST_OK; i++) {
        certificates->at[i].address = listeners->at[i];
        certificates->at[i].between_brokers = inter_broker == (int)i;
        status = start_endpoint(certificates, options, &certificates->at[i], messages);
    }
    if (status != PST_OK) {
        certificates_free(certificates);
        return status;
    }
    *ret = certificates;
    return PST_OK;
}

enum pst_status certificates_add_peers(struct certificates *certificates,
                                       const struct broker_options *options, struct buf *messages)
{
    enum pst_status status = PST_OK;

    pthread_mutex_lock(&certificates->reloading);
    for (unsigned i = CERTIFICATES_TO_BROKERS; i < ENDPOINTS_MAX && status == PST_OK; i++) {
        struct tls_endpoint *endpoint = &certificates->at[i];

        BUG_ON(endpoint->outgoing);
        endpoint->outgoing = true;
        endpoint->between_brokers = i == CERTIFICATES_TO_BROKERS;
        status = listener_of_peers(options, i == CERTIFICATES_TO_CONTROLLERS, &endpoint->address, messages);
        if (status == PST_OK)
            status = start_endpoint(certificates, options, endpoint, messages);
    }
    pthread_mutex_unlock(&certificates->reloading);
    return status;
}

void certificates_free(struct certificates *certificates)
{
    if (certificates == NULL)
        return;
    for (unsigned i = 0; i < ENDPOINTS_MAX; i++) {
        struct tls_endpoint *endpoint = &certificates->at[i];

        condition_clear(&endpoint->certificate_ends);
        condition_clear(&endpoint->crl_ends);
        condition_clear(&endpoint->renewal_refused);
        listener_tls_free(&endpoint->in_use);
        listener_tls_free(&endpoint->last_seen);
        principal_rules_free(endpoint->rules);
        node_certificate_use_free(&endpoint->use);
        tls_context_unref(endpoint->context);
    }
    pthread_mutex_destroy(&certificates->reloading);
    pthread_mutex_destroy(&certificates->current);
    free(certificates);
}

/* ---- for connections ---- */

static struct tls_context *get_context(struct certificates *certificates, const struct tls_endpoint *endpoint)
{
    struct tls_context *context;

    pthread_mutex_lock(&certificates->current);
    context = endpoint->context == NULL ? NULL : tls_context_ref(endpoint->context);
    pthread_mutex_unlock(&certificates->current);
    return context;
}

struct tls_context *certificates_context(struct certificates *certificates, unsigned listener)
{
    certificates->at[listener].was_used = true;
    return get_context(certificates, &certificates->at[listener]);
}

enum pst_status certificates_user(const struct certificates *certificates, unsigned listener,
                                  struct str subject, struct buf *to)
{
    BUG_ON(certificates->at[listener].rules == NULL);
    return principal_rules_apply(certificates->at[listener].rules, subject, to);
}

/* ---- expiry ---- */

void certificates_each_expiry(struct certificates *certificates,
                              void (*fn)(void *arg, const char *listener, bool outgoing,
                                         struct tls_expiry expiry),
                              void *arg)
{
    for (unsigned i = 0; i < ENDPOINTS_MAX; i++) {
        const struct tls_endpoint *endpoint = &certificates->at[i];
        struct tls_context *context = get_context(certificates, endpoint);

        if (context != NULL)
            fn(arg, endpoint->address.name, endpoint->outgoing, tls_context_expiry(context));
        tls_context_unref(context);
    }
}

struct expiry_check {
    struct buf *messages;
    enum pst_status status;
};

static void report_expired(void *arg, const char *listener, bool outgoing, struct tls_expiry expiry)
{
    struct expiry_check *check = arg;

    (void)outgoing;
    if (days_until(expiry.certificate_s) < 0) {
        buf_printf(check->messages,
                   SEVERITY_ERROR "listener %s: a certificate in the key store has expired: renew it\n",
                   listener);
        check->status = PST_INVALID;
    }
    if (days_until(expiry.crl_s) < 0) {
        buf_printf(check->messages,
                   SEVERITY_ERROR "listener %s: a CRL in ssl.crl.location has expired: get a new one\n",
                   listener);
        check->status = PST_INVALID;
    }
}

enum pst_status certificates_check_expiry(struct certificates *certificates, struct buf *messages)
{
    struct expiry_check check = {messages, PST_OK};

    certificates_each_expiry(certificates, report_expired, &check);
    return check.status;
}

/* ---- reloading ---- */

/* Other brokers may still have the old stores, so each side must trust the other's certificate. An expired
 * certificate is exempt: no store trusts it, yet it has to be replaced. */
static enum pst_status check_trust(const struct tls_context *old, const struct tls_context *fresh,
                                   struct buf *reason)
{
    enum pst_status status =
        tls_peer_accepts(&(struct tls_peer){.trust = old}, fresh, TLS_ASPECT_CHAIN, reason);

    if (status == PST_OK && days_until(tls_context_expiry(old).certificate_s) >= 0)
        status = tls_peer_accepts(&(struct tls_peer){.trust = fresh}, old, TLS_ASPECT_CHAIN, reason);
    if (status == PST_DENIED)
        buf_append_text(reason, " (other brokers use this listener: the old trust store must accept the new "
                                "certificate, and the new trust store the old one)");
    return status;
}

/* The caller holds `reloading`. */
static enum pst_status check_replacement(const struct tls_endpoint *endpoint, const struct listener_tls *next,
                                         const struct tls_context *fresh, struct buf *reason)
{
    const struct node_certificate_use use = use_of_endpoint(endpoint);
    const X509 *old = tls_context_certificate(endpoint->context);
    enum pst_status status = PST_OK;

    if (old == NULL)
        return PST_OK;
    if (endpoint->was_used && tls_context_certificate(fresh) == NULL) {
        buf_append_text(reason, "a key store cannot be removed while the broker runs; restart it");
        return PST_INVALID;
    }
    if (endpoint->was_used)
        status = certificate_compat_check(old, tls_context_certificate(fresh), next->any_subject,
                                          next->any_hosts, reason);
    if (status == PST_OK && endpoint->was_used && endpoint->between_brokers &&
        tls_store_is_set(&endpoint->in_use.settings.trust))
        status = check_trust(endpoint->context, fresh, reason);
    if (status == PST_OK)
        status = node_certificate_check_renewal(&use, endpoint->context, fresh,
                                                endpoint->was_used && use.to_controllers, reason);
    return status;
}

/* Builds the context for `next`, and checks that it may replace the current one. The caller frees *ret after
 * a refusal too, and holds `reloading`. */
static enum pst_status make_replacement_context(const struct tls_endpoint *endpoint,
                                                const struct listener_tls *next, struct tls_context **ret,
                                                struct buf *reason)
{
    enum pst_status status;

    if (!tls_store_is_set(&endpoint->in_use.settings.trust) && tls_store_is_set(&next->settings.trust)) {
        buf_append_text(reason, "a trust store cannot be added while the broker runs; restart it");
        return PST_INVALID;
    }
    status = tls_context_new(&next->settings, ret, reason);
    return status == PST_OK ? check_replacement(endpoint, next, *ret, reason) : status;
}

static void report_refused_reload(struct tls_endpoint *endpoint, enum pst_status status,
                                  const struct buf *reason)
{
    condition_raise(&endpoint->renewal_refused, CHECK_RENEWAL_REFUSED,
                    "the listener %s keeps its old certificate: %.*s", endpoint->address.name,
                    STR_FORMAT(reason_or_status(reason, status)));
    LOG_ERROR("tls.renewal.refused", "listener=%s role=%s text=\"the old certificate stays\" reason=\"%.*s\"",
              endpoint->address.name, role_of(endpoint), STR_FORMAT(reason_or_status(reason, status)));
}

/* After a refused reload, applies the trust store and CRLs of `next` with the old keys, so that a bad key
 * store cannot keep a revoked certificate or a removed CA trusted.  The caller holds `reloading`. */
static void reload_trust_only(struct certificates *certificates, struct tls_endpoint *endpoint,
                              const struct listener_tls *next)
{
    bool had_trust = tls_store_is_set(&endpoint->in_use.settings.trust);
    struct tls_context *fresh = NULL;
    struct listener_tls combined;
    enum pst_status status;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    status = listener_tls_combine(&endpoint->in_use, next, &combined, &reason);
    if (status == PST_OK && tls_store_is_set(&combined.settings.trust) == had_trust &&
        !listener_tls_same(&combined, &endpoint->in_use))
        status = tls_context_new_with_keys(&combined.settings, endpoint->context, &fresh, &reason);
    if (fresh != NULL && had_trust && endpoint->between_brokers && endpoint->was_used &&
        tls_context_certificate(fresh) != NULL)
        status = check_trust(endpoint->context, fresh, &reason);
    if (status == PST_OK && fresh != NULL) {
        set_context(certificates, endpoint, fresh);
        listener_tls_free(&endpoint->in_use);
        endpoint->in_use = combined;
        LOG_WARN("tls.certificate",
                 "listener=%s role=%s text=\"the new trust store and CRLs apply, with the old key\"",
                 endpoint->address.name, role_of(endpoint));
    } else {
        tls_context_unref(fresh);
        listener_tls_free(&combined);
    }
    buf_free(&reason);
}

/* Whether a certificate that was installed early, and skipped, is valid at that time. The caller holds
 * `reloading`. */
static bool is_context_outdated(const struct tls_endpoint *endpoint, int64_t at_s)
{
    int64_t outdated_s = tls_context_outdated_s(endpoint->context);

    return outdated_s != 0 && at_s > outdated_s;
}

/* Whether a refused or passed-over certificate has become valid since the last attempt. The caller holds
 * `reloading`. */
static bool has_certificate_become_valid(const struct tls_endpoint *endpoint, int64_t now_s)
{
    return (endpoint->retry_at_s != 0 && now_s > endpoint->retry_at_s) ||
           (is_context_outdated(endpoint, now_s) && !is_context_outdated(endpoint, endpoint->tried_s));
}

/* Updates the context to match `next`, and takes ownership of `next`. After a refusal the old key stays in
 * use, and the watch retries only when something changes again or the certificate becomes valid. The caller
 * holds `reloading`. */
static void reload_endpoint(struct certificates *certificates, struct tls_endpoint *endpoint,
                            struct listener_tls *next, bool retry)
{
    int64_t now_s = clock_wall_ms(&real_clock) / 1000;
    struct listener_tls copy = {0};
    struct tls_context *fresh = NULL;
    enum pst_status status;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    status = listener_tls_scan(next, &reason);
    if ((!listener_tls_same(next, &endpoint->in_use) || is_context_outdated(endpoint, now_s)) &&
        (retry || has_certificate_become_valid(endpoint, now_s) ||
         !listener_tls_same(next, &endpoint->last_seen))) {
        endpoint->retry_at_s = 0;
        endpoint->tried_s = now_s;
        if (status == PST_OK)
            status = listener_tls_copy(next, &copy);
        if (status == PST_OK)
            status = make_replacement_context(endpoint, next, &fresh, &reason);
        if (status == PST_OK) {
            set_context(certificates, endpoint, fresh);
            listener_tls_free(&endpoint->in_use);
            endpoint->in_use = copy;
            condition_clear(&endpoint->renewal_refused);
            log_certificate(endpoint, false);
        } else {
            if (fresh != NULL && tls_context_valid_from_s(fresh) >= now_s)
                endpoint->retry_at_s = tls_context_valid_from_s(fresh);
            tls_context_unref(fresh);
            listener_tls_free(&copy);
            report_refused_reload(endpoint, status, &reason);
            reload_trust_only(certificates, endpoint, next);
        }
    }
    /* A refusal also ends when the operator puts the old files or settings back. */
    if (listener_tls_same(next, &endpoint->in_use) && !is_context_outdated(endpoint, now_s) &&
        (retry || !listener_tls_same(next, &endpoint->last_seen)))
        condition_clear(&endpoint->renewal_refused);
    listener_tls_free(&endpoint->last_seen);
    endpoint->last_seen = *next;
    buf_free(&reason);
}

/* The caller holds `reloading`. */
static enum pst_status check_endpoint(const struct tls_endpoint *endpoint,
                                      const struct broker_options *options, struct buf *reason)
{
    size_t start = reason->length;
    struct tls_context *fresh = NULL;
    struct listener_tls next;
    enum pst_status status;

    buf_printf(reason, "listener %s: ", endpoint->address.name);
    status = listener_tls_read(options, &endpoint->address, !endpoint->outgoing, &next, reason);
    if (status == PST_OK)
        status = listener_tls_scan(&next, reason);
    if (status == PST_OK && !listener_tls_same(&next, &endpoint->in_use))
        status = make_replacement_context(endpoint, &next, &fresh, reason);
    if (status == PST_OK)
        reason->length = start;
    tls_context_unref(fresh);
    listener_tls_free(&next);
    return status;
}

enum pst_status certificates_check(struct certificates *certificates, const struct broker_options *next,
                                   struct buf *reason)
{
    enum pst_status status = PST_OK;

    pthread_mutex_lock(&certificates->reloading);
    for (unsigned i = 0; i < ENDPOINTS_MAX && status == PST_OK; i++) {
        if (certificates->at[i].context != NULL)
            status = check_endpoint(&certificates->at[i], next, reason);
    }
    pthread_mutex_unlock(&certificates->reloading);
    return status;
}

void certificates_reload(struct certificates *certificates, const struct broker_options *options)
{
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    pthread_mutex_lock(&certificates->reloading);
    for (unsigned i = 0; i < ENDPOINTS_MAX; i++) {
        struct tls_endpoint *endpoint = &certificates->at[i];
        struct listener_tls next;
        enum pst_status status;

        if (endpoint->context == NULL)
            continue;
        buf_reset(&reason);
        status = listener_tls_read(options, &endpoint->address, !endpoint->outgoing, &next, &reason);
        if (status == PST_OK)
            reload_endpoint(certificates, endpoint, &next, true);
        else
            report_refused_reload(endpoint, status, &reason);
    }
    pthread_mutex_unlock(&certificates->reloading);
    buf_free(&reason);
}

/* ---- the watch ---- */

/* The caller holds `reloading`. */
static void poll_endpoint(struct certificates *certificates, struct tls_endpoint *endpoint, int64_t now_us)
{
    struct listener_tls next;

    if (listener_tls_copy(&endpoint->last_seen, &next) == PST_OK)
        reload_endpoint(certificates, endpoint, &next, false);
    report_endpoint_expiry(endpoint);
    if (endpoint->warned_us == 0) {
        endpoint->warned_us = now_us; /* startup has just logged it */
    } else if (now_us - endpoint->warned_us > WARN_INTERVAL_US) {
        endpoint->warned_us = now_us;
        log_certificate(endpoint, true);
    }
}

static void poll_tls_files(struct worker_job *job)
{
    struct certificates *certificates = CONTAINER_OF(job, struct certificates, watch);
    int64_t now_us = clock_monotonic_us(certificates->clock);

    pthread_mutex_lock(&certificates->reloading);
    for (unsigned i = 0; i < ENDPOINTS_MAX; i++)
        if (certificates->at[i].context != NULL)
            poll_endpoint(certificates, &certificates->at[i], now_us);
    pthread_mutex_unlock(&certificates->reloading);
    certificates->polling = false;
}

void certificates_watch(struct certificates *certificates, struct workers *workers, const struct clock *clock)
{
    int64_t now_us = clock_monotonic_us(clock);

    if (certificates->polling ||
        (certificates->polled_us != 0 && now_us - certificates->polled_us < POLL_INTERVAL_US))
        return;
    certificates->polled_us = now_us;
    certificates->clock = clock;
    certificates->polling = true;
    certificates->watch = (struct worker_job){.run = poll_tls_files};
    workers_submit(workers, &certificates->watch);
}
