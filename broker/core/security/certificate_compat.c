#include "broker/core/security/certificate_compat.h"

#include "common/auth/tls_name.h"

#include <openssl/x509v3.h>

#define NAME_TEXT_MAX 10000u

static bool same_text(const struct buf *a, const struct buf *b)
{
    return a->status == PST_OK && b->status == PST_OK && str_equal_any_case(buf_view(a), buf_view(b));
}

static bool check_subject(const X509 *old, const X509 *fresh, struct buf *reason)
{
    struct buf before, after;
    bool same;

    buf_init(&before, NAME_TEXT_MAX);
    buf_init(&after, NAME_TEXT_MAX);
    tls_name_append(X509_get_subject_name(old), &before);
    tls_name_append(X509_get_subject_name(fresh), &after);
    same = X509_NAME_cmp(X509_get_subject_name(old), X509_get_subject_name(fresh)) == 0 ||
           same_text(&before, &after);
    if (!same)
        buf_printf(
            reason,
            "the new certificate is for %.*s, the old one for %.*s: ssl.allow.dn.changes=true would allow it",
            STR_FORMAT(buf_view(&after)), STR_FORMAT(buf_view(&before)));
    buf_free(&before);
    buf_free(&after);
    return same;
}

static bool has_name(const GENERAL_NAMES *names, GENERAL_NAME *name)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0)
            return true;
    return false;
}

static bool check_hosts(const X509 *old, const X509 *fresh, struct buf *reason)
{
    GENERAL_NAMES *before = X509_get_ext_d2i(old, NID_subject_alt_name, NULL, NULL);
    GENERAL_NAMES *after = X509_get_ext_d2i(fresh, NID_subject_alt_name, NULL, NULL);
    bool same = true;

    for (int i = 0; i < sk_GENERAL_NAME_num(before) && same; i++)
        same = has_name(after, sk_GENERAL_NAME_value(before, i));
    if (!same)
        buf_append_text(reason, "the new certificate lacks a host name of the old one (subjectAltName): "
                                "ssl.allow.san.changes=true would allow it");
    GENERAL_NAMES_free(before);
    GENERAL_NAMES_free(after);
    return same;
}

enum pst_status certificate_compat_check(const X509 *old, const X509 *fresh, bool any_subject, bool any_hosts,
                                         struct buf *reason)
{
    if ((!any_subject && !check_subject(old, fresh, reason)) ||
        (!any_hosts && !check_hosts(old, fresh, reason)))
        return PST_INVALID;
    return PST_OK;
}
