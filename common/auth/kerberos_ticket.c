#include "common/auth/kerberos_ticket.h"

#include "common/minmax.h"

#include <errno.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define CAUSE_BYTES_MAX 120u /* leaves room for the remedy in an error's text */

struct ticket_fetch {
    const struct kerberos_settings *settings;
    char host[NI_MAXHOST]; /* in lower case */
    krb5_context context;
    krb5_principal client; /* NULL until it is known */
    krb5_creds *result;
    const char *remedy; /* for a failure of the current step */
};

/* ---- the service ticket ---- */

/* With KRB5_NT_SRV_HST, the library looks the host up in DNS, if krb5.conf allows that. */
static krb5_error_code request_named_ticket(struct ticket_fetch *fetch, krb5_ccache cache,
                                            krb5_int32 name_type)
{
    krb5_creds wanted = {0};
    krb5_error_code code = libkrb5.cc_get_principal(fetch->context, cache, &wanted.client);

    if (code == 0)
        code = libkrb5.sname_to_principal(fetch->context, fetch->host, fetch->settings->service, name_type,
                                          &wanted.server);
    if (code == 0) {
        wanted.server->type = KRB5_NT_SRV_HST; /* lets the KDC refer the client to another realm */
        code = libkrb5.get_credentials(fetch->context, 0, cache, &wanted, &fetch->result);
    }
    libkrb5.free_cred_contents(fetch->context, &wanted);
    return code;
}

/* Java's clients use the host as it is advertised, and librdkafka uses its canonical name. */
static krb5_error_code request_service_ticket(struct ticket_fetch *fetch, krb5_ccache cache)
{
    krb5_error_code code = request_named_ticket(fetch, cache, KRB5_NT_UNKNOWN);

    return code == 0 || code == KRB5_KDC_UNREACH ? code : request_named_ticket(fetch, cache, KRB5_NT_SRV_HST);
}

/* ---- with the user's ticket cache ---- */

static krb5_error_code check_cache_owner(const struct ticket_fetch *fetch, krb5_ccache cache)
{
    krb5_principal owner = NULL;
    krb5_error_code code = libkrb5.cc_get_principal(fetch->context, cache, &owner);

    if (code == 0 && !libkrb5.principal_compare(fetch->context, owner, fetch->client)) {
        code = KRB5_CC_NOTFOUND;
        libkrb5.set_error_message(fetch->context, code, "The ticket cache does not belong to %s",
                                  fetch->settings->principal);
    }
    libkrb5.free_principal(fetch->context, owner);
    return code;
}

static krb5_error_code fetch_with_ticket_cache(struct ticket_fetch *fetch)
{
    krb5_ccache cache;
    krb5_error_code code;

    fetch->remedy = "run kinit, configure a keytab, or set another sasl.mechanism";
    if (fetch->settings->ticket_cache != NULL)
        code = libkrb5.cc_resolve(fetch->context, fetch->settings->ticket_cache, &cache);
    else if (fetch->client != NULL)
        code = libkrb5.cc_cache_match(fetch->context, fetch->client, &cache);
    else
        code = libkrb5.cc_default(fetch->context, &cache);
    if (code != 0)
        return code;
    if (fetch->client != NULL)
        code = check_cache_owner(fetch, cache);
    else if (!fetch->settings
                  ->use_keytab) /* the client keytab may replace an expired ticket, but not its user */
        code = libkrb5.cc_get_principal(fetch->context, cache, &fetch->client);
    if (code == 0)
        code = request_service_ticket(fetch, cache);
    libkrb5.cc_close(fetch->context, cache);
    return code;
}

/* ---- with a keytab ---- */

static krb5_error_code use_first_principal(struct ticket_fetch *fetch, krb5_keytab keytab)
{
    krb5_keytab_entry entry;
    krb5_kt_cursor cursor;
    krb5_error_code code = libkrb5.kt_start_seq_get(fetch->context, keytab, &cursor);

    if (code != 0)
        return code;
    code = libkrb5.kt_next_entry(fetch->context, keytab, &entry, &cursor);
    libkrb5.kt_end_seq_get(fetch->context, keytab, &cursor);
    if (code != 0)
        return code;
    code = libkrb5.copy_principal(fetch->context, entry.principal, &fetch->client);
    libkrb5.free_keytab_entry_contents(fetch->context, &entry);
    return code;
}

/* Closes the keytab. */
static krb5_error_code fetch_with_open_keytab(struct ticket_fetch *fetch, krb5_keytab keytab)
{
    krb5_creds granting_ticket = {0};
    krb5_ccache cache;
    krb5_error_code code = fetch->client == NULL ? use_first_principal(fetch, keytab) : 0;

    if (code == 0)
        code = libkrb5.get_init_creds_keytab(fetch->context, &granting_ticket, fetch->client, keytab, 0, NULL,
                                             NULL);
    libkrb5.kt_close(fetch->context, keytab);
    if (code == 0)
        code = libkrb5_cache_of(fetch->context, &granting_ticket, &cache);
    if (code == 0) {
        code = request_service_ticket(fetch, cache);
        libkrb5.cc_destroy(fetch->context, cache);
    }
    libkrb5.free_cred_contents(fetch->context, &granting_ticket);
    return code;
}

static krb5_error_code fetch_with_keytab(struct ticket_fetch *fetch)
{
    const char *path = fetch->settings->keytab;
    krb5_keytab keytab;
    krb5_error_code code = path == NULL ? libkrb5.kt_default(fetch->context, &keytab)
                                        : libkrb5.kt_resolve(fetch->context, path, &keytab);

    fetch->remedy = "check with kinit -k -t that the keytab has the principal's current key";
    return code == 0 ? fetch_with_open_keytab(fetch, keytab) : code;
}

/* Returns NULL if the user has no client keytab. A context of its own keeps the search from replacing the
 * text of the ticket cache's error. */
static krb5_keytab open_client_keytab(const struct ticket_fetch *fetch)
{
    krb5_context context;
    krb5_keytab keytab;
    bool exists = false;

    if (libkrb5.init_context(&context) != 0)
        return NULL;
    if (libkrb5.kt_client_default(context, &keytab) == 0) {
        exists = libkrb5.kt_have_content(context, keytab) == 0;
        libkrb5.kt_close(context, keytab);
    }
    libkrb5.free_context(context);
    return exists && libkrb5.kt_client_default(fetch->context, &keytab) == 0 ? keytab : NULL;
}

/* As in MIT's GSSAPI, the client keytab is the second choice when the default cache has no valid ticket. */
static krb5_error_code fetch_with_cache_or_client_keytab(struct ticket_fetch *fetch)
{
    krb5_error_code code = fetch_with_ticket_cache(fetch);
    bool lacks_ticket =
        code == KRB5_FCC_NOFILE || code == KRB5_CC_NOTFOUND || code == KRB5KRB_AP_ERR_TKT_EXPIRED;
    krb5_keytab keytab =
        lacks_ticket && fetch->settings->ticket_cache == NULL ? open_client_keytab(fetch) : NULL;

    if (keytab == NULL)
        return code;
    fetch->remedy = "run kinit, or check the client keytab (KRB5_CLIENT_KTNAME)";
    return fetch_with_open_keytab(fetch, keytab);
}

/* ---- the result ---- */

/* As in Java, the cache comes first. */
static krb5_error_code fetch_with_any_source(struct ticket_fetch *fetch)
{
    const struct kerberos_settings *settings = fetch->settings;
    krb5_error_code code = libkrb5.init_context(&fetch->context);

    fetch->remedy = "check the principal, and /etc/krb5.conf or KRB5_CONFIG";
    if (code == 0 && settings->principal != NULL)
        code = libkrb5.parse_name(fetch->context, settings->principal, &fetch->client);
    if (code != 0)
        return code;
    if (!settings->use_keytab)
        code = fetch_with_cache_or_client_keytab(fetch);
    else if (!settings->use_ticket_cache || fetch_with_ticket_cache(fetch) != 0)
        code = fetch_with_keytab(fetch);
    libkrb5.free_principal(fetch->context, fetch->client);
    return code;
}

static enum pst_status classify_kerberos_error(krb5_error_code code, const char **remedy)
{
    switch (code) {
    case KRB5_KDC_UNREACH:
    case KRB5_REALM_CANT_RESOLVE:
    case KRB5_REALM_UNKNOWN: /* also while DNS is down */
    case KRB5KDC_ERR_SVC_UNAVAILABLE:
        *remedy = "check that the KDC runs, and its address in krb5.conf";
        return PST_IO;
    case ENOMEM:
    case EMFILE:
    case ENFILE:
        *remedy = "check the limits of this process";
        return PST_NOMEM;
    case KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN:
        *remedy = "check sasl.kerberos.service.name, and use the host name of the broker's principal";
        return PST_DENIED;
    case KRB5KRB_AP_ERR_TKT_EXPIRED:
        *remedy = "run kinit if you use it, and check this machine's clock";
        return PST_DENIED;
    case KRB5KRB_AP_ERR_SKEW:
    case KRB5KRB_AP_ERR_TKT_NYV:
    case KRB5_KDCREP_SKEW:
    case KRB5KDC_ERR_NEVER_VALID:
        *remedy = "synchronize the clocks of this machine and the KDC";
        return PST_DENIED;
    default:
        return PST_DENIED;
    }
}

static enum pst_status explain_ticket_failure(struct ticket_fetch *fetch, krb5_error_code code,
                                              struct buf *reason)
{
    enum pst_status status = classify_kerberos_error(code, &fetch->remedy);
    size_t length_max = reason->length + CAUSE_BYTES_MAX;

    libkrb5_describe(fetch->context, code, reason);
    if (reason->length > length_max)
        reason->length = length_max;
    buf_printf(reason, ": %s", fetch->remedy);
    return status;
}

enum pst_status kerberos_ticket_fetch(const struct kerberos_settings *settings, const char *host,
                                      struct kerberos_ticket **ret, struct buf *reason)
{
    struct kerberos_ticket *ticket = calloc(1, sizeof *ticket);
    struct ticket_fetch fetch = {.settings = settings};
    enum pst_status status;
    krb5_error_code code;

    if (ticket == NULL)
        return PST_NOMEM;
    snprintf(fetch.host, sizeof fetch.host, "%s", host);
    for (char *at = fetch.host; *at != '\0'; at++)
        *at |= *at >= 'A' && *at <= 'Z' ? 0x20 : 0;
    code = fetch_with_any_source(&fetch);
    *ticket = (struct kerberos_ticket){.holders = 1, .context = fetch.context, .credentials = fetch.result};
    if (code == 0)
        code = libkrb5.unparse_name(fetch.context, fetch.result->client, &ticket->client);
    if (code == 0)
        code = libkrb5.unparse_name(fetch.context, fetch.result->server, &ticket->server);
    if (code == 0 && kerberos_ticket_left_us(ticket) > 0) {
        *ret = ticket;
        return PST_OK;
    }
    status = explain_ticket_failure(&fetch, code == 0 ? KRB5KRB_AP_ERR_TKT_EXPIRED : code, reason);
    kerberos_ticket_unref(ticket);
    return status;
}

struct kerberos_ticket *kerberos_ticket_ref(struct kerberos_ticket *ticket)
{
    atomic_fetch_add(&ticket->holders, 1);
    return ticket;
}

void kerberos_ticket_unref(struct kerberos_ticket *ticket)
{
    if (ticket == NULL || atomic_fetch_sub(&ticket->holders, 1) > 1)
        return;
    if (ticket->context != NULL && libgssapi_enter()) {
        libkrb5.free_unparsed_name(ticket->context, ticket->client);
        libkrb5.free_unparsed_name(ticket->context, ticket->server);
        libkrb5.free_creds(ticket->context, ticket->credentials);
        libkrb5.free_context(ticket->context);
        libgssapi_leave();
    }
    free(ticket);
}

int64_t kerberos_ticket_left_us(const struct kerberos_ticket *ticket)
{
    /* The library's times are unsigned, so that they last beyond 2038. */
    int64_t end_s = ticket == NULL ? 0 : (uint32_t)ticket->credentials->times.endtime;

    return max_i64(end_s - time(NULL), 0) * 1000000;
}
