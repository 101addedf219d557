#include "broker/services/mirror/renewal.h"

#include "broker/services/mirror/source_internal.h"
#include "common/os/conditions.h"
#include "common/os/logger.h"
#include "common/text/severity.h"
#include "protocol/health_report.h"
#include "protocol/settings/client_file.h"

#include <stdlib.h>

#define CHECK_INTERVAL_US 1000000
/* A refusal can end although no file changes: a certificate becomes valid, or descriptors become free. */
#define CHECKS_PER_RETRY  5
#define MESSAGES_BYTES    65536

struct mirror_renewal {
    struct mirror *mirror;
    const struct source_file *in_use; /* the source's, which changes only between two checks */
    struct timer timer;
    struct worker_job job;
    struct mail done;

    /* The rest belongs to the worker from `job` until `done`. */
    struct source_file latest; /* zeroed until the first change */
    bool is_accepted;          /* the source is to take the security of `latest` */
    unsigned checks_to_retry;  /* 0 unless `latest` was refused */
    struct condition refused, unapplied, expiring;
};

/* ---- on a worker ---- */

static bool is_source_option_changed(const struct mirror_renewal *renewal, enum option_id id)
{
    return strcmp(renewal->in_use->config->text[id], renewal->latest.config->text[id]) != 0;
}

/* Credentials for another cluster must not go to this one, nor those for TLS over a connection without it. */
static bool is_same_source_listener(const struct mirror_renewal *renewal)
{
    return !is_source_option_changed(renewal, OPTION_BOOTSTRAP) &&
           !is_source_option_changed(renewal, OPTION_SECURITY_PROTOCOL);
}

static void report_unapplied_source_option(struct mirror_renewal *renewal)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (is_source_option_changed(renewal, id) &&
            (id == OPTION_SECURITY_PROTOCOL || !client_setting_is_about_security(config_key(id)))) {
            condition_raise(&renewal->unapplied, CHECK_SETTINGS_UNAPPLIED,
                            "the change of %s in the mirror's file %s needs a restart%s", config_key(id),
                            renewal->latest.path,
                            is_same_source_listener(renewal)
                                ? ""
                                : ", and until then the mirror keeps its old certificate and credentials");
            return;
        }
    }
    condition_clear(&renewal->unapplied);
}

static bool is_certificate_in_date(const struct tls_context *tls)
{
    int64_t now_s = clock_wall_ms(&real_clock) / 1000;

    return tls == NULL ||
           (tls_context_valid_from_s(tls) <= now_s && now_s < tls_context_expiry(tls).certificate_s);
}

static bool has_client_certificate(const struct tls_context *tls)
{
    return tls != NULL && tls_context_certificate(tls) != NULL;
}

/* Whether a certificate that was installed early, and skipped, has become valid. */
static bool is_newer_certificate_due(const struct tls_context *tls)
{
    int64_t due_s = tls == NULL ? 0 : tls_context_outdated_s(tls);

    return due_s != 0 && due_s <= clock_wall_ms(&real_clock) / 1000;
}

static void refuse_source_files(struct mirror_renewal *renewal, struct str reason, bool is_retry)
{
    renewal->checks_to_retry = CHECKS_PER_RETRY;
    condition_raise(&renewal->refused, CHECK_RENEWAL_REFUSED,
                    "the mirror keeps its old certificate and credentials: %.*s", STR_FORMAT(reason));
    if (!is_retry)
        LOG_ERROR("mirror.renewal.refused", "reason=\"%.*s\"", STR_FORMAT(reason));
}

/* Warnings can precede the error, and a condition has little room. */
static struct str first_error_line(const struct buf *messages, enum pst_status status)
{
    static const char prefix[] = SEVERITY_ERROR SOURCE_OPTION ": ";
    struct str text = buf_view(messages);
    const char *start = text.length == 0 ? NULL : memmem(text.at, text.length, prefix, strlen(prefix));
    const char *end = start == NULL ? NULL : memchr(start, '\n', text.length - (size_t)(start - text.at));

    if (end == NULL)
        return str_of(pst_status_text(status));
    start += strlen(prefix);
    return str_of_bytes(start, (size_t)(end - start));
}

static void reread_source_files(struct mirror_renewal *renewal, bool is_retry)
{
    enum pst_status status;
    struct buf messages;

    buf_init(&messages, MESSAGES_BYTES);
    source_file_close(&renewal->latest);
    status = source_file_read(renewal->in_use->path, &renewal->latest, &messages);
    if (status != PST_OK) {
        refuse_source_files(renewal, first_error_line(&messages, status), is_retry);
    } else if (is_same_source_listener(renewal) && has_client_certificate(renewal->in_use->settings.tls) &&
               !has_client_certificate(renewal->latest.settings.tls)) { /* a writer may have emptied them */
        refuse_source_files(
            renewal, STR_LITERAL("the new files have no certificate; restart the broker if you intend that"),
            is_retry);
    } else if (is_certificate_in_date(renewal->in_use->settings.tls) &&
               !is_certificate_in_date(renewal->latest.settings.tls)) {
        refuse_source_files(renewal, STR_LITERAL("the new certificate has expired, or is not valid yet"),
                            is_retry);
    } else {
        renewal->checks_to_retry = 0;
        renewal->is_accepted = is_same_source_listener(renewal);
        condition_clear(&renewal->refused);
        report_unapplied_source_option(renewal);
        if (renewal->is_accepted)
            LOG_INFO("mirror.renewed", "warnings=\"%.*s\"", STR_FORMAT(buf_view(&messages)));
    }
    buf_free(&messages);
}

static void check_source_files(struct worker_job *job)
{
    struct mirror_renewal *renewal = CONTAINER_OF(job, struct mirror_renewal, job);
    bool has_changed =
        source_file_has_changed(renewal->latest.path != NULL ? &renewal->latest : renewal->in_use);

    renewal->is_accepted = false;
    if (renewal->checks_to_retry == 0 && is_newer_certificate_due(renewal->in_use->settings.tls))
        renewal->checks_to_retry = 1;
    if (has_changed || (renewal->checks_to_retry > 0 && --renewal->checks_to_retry == 0))
        reread_source_files(renewal, !has_changed);
    reactor_post(&renewal->mirror->reactor, &renewal->done);
}

/* ---- on the reactor ---- */

static bool is_certificate_overdue(const struct tls_context *tls, int64_t now_s)
{
    return tls != NULL && now_s > tls_context_expiry(tls).certificate_overdue_s;
}

static const char *certificate_fate(const struct tls_context *tls, int64_t now_s)
{
    return now_s > tls_context_expiry(tls).certificate_s ? "has expired" : "expires soon";
}

static void report_source_certificate_expiry(struct mirror_renewal *renewal)
{
    struct mirror_source *source = renewal->mirror->source;
    const struct tls_context *tls = renewal->in_use->settings.tls, *former = source->former.tls;
    int64_t now_s = clock_wall_ms(&real_clock) / 1000;

    if (is_certificate_overdue(tls, now_s))
        condition_raise(&renewal->expiring, CHECK_CERTIFICATE_EXPIRING,
                        "the mirror's certificate %s: replace the one that %s names",
                        certificate_fate(tls, now_s), renewal->in_use->path);
    else if (is_certificate_overdue(former, now_s))
        condition_raise(&renewal->expiring, CHECK_CERTIFICATE_EXPIRING,
                        "the mirror's former certificate %s, and no connection with the new one has "
                        "succeeded yet: let the source accept it",
                        certificate_fate(former, now_s));
    else
        condition_clear(&renewal->expiring);
    source_try_newest_security(source, is_certificate_overdue(former, now_s));
}

static void begin_source_files_check(struct timer *timer)
{
    struct mirror_renewal *renewal = CONTAINER_OF(timer, struct mirror_renewal, timer);

    mirror_begin_pending(renewal->mirror);
    renewal->job = (struct worker_job){.run = check_source_files};
    workers_submit(renewal->mirror->api->workers, &renewal->job);
}

static void end_source_files_check(struct mail *mail)
{
    struct mirror_renewal *renewal = CONTAINER_OF(mail, struct mirror_renewal, done);

    if (renewal->is_accepted)
        source_take_security(renewal->mirror->source, &renewal->latest.settings);
    if (!renewal->mirror->is_stopping)
        mirror_renewal_start(renewal);
    mirror_end_pending(renewal->mirror);
}

struct mirror_renewal *mirror_renewal_new(struct mirror *mirror)
{
    struct mirror_renewal *renewal = calloc(1, sizeof *renewal);

    if (renewal == NULL)
        return NULL;
    renewal->mirror = mirror;
    renewal->in_use = &mirror->source->file;
    renewal->done.deliver = end_source_files_check;
    timer_init(&renewal->timer, begin_source_files_check);
    return renewal;
}

void mirror_renewal_start(struct mirror_renewal *renewal)
{
    struct reactor *reactor = &renewal->mirror->reactor;

    report_source_certificate_expiry(renewal);
    reactor_arm(reactor, &renewal->timer, reactor_now_us(reactor) + CHECK_INTERVAL_US);
}

void mirror_renewal_stop(struct mirror_renewal *renewal)
{
    reactor_disarm(&renewal->mirror->reactor, &renewal->timer);
}

void mirror_renewal_free(struct mirror_renewal *renewal)
{
    if (renewal == NULL)
        return;
    condition_clear(&renewal->refused);
    condition_clear(&renewal->unapplied);
    condition_clear(&renewal->expiring);
    source_file_close(&renewal->latest);
    free(renewal);
}
