#include "common/auth/tls_name.h"

#include "common/utf8.h"

#include <openssl/objects.h>

#define REPLACEMENT "\xEF\xBF\xBD" /* U+FFFD */

/* Returns the RFC 2253 keyword of an attribute type, or NULL if the type is written as an OID. */
static const char *keyword_of(const ASN1_OBJECT *type)
{
    switch (OBJ_obj2nid(type)) {
    case NID_commonName:
        return "CN";
    case NID_countryName:
        return "C";
    case NID_localityName:
        return "L";
    case NID_stateOrProvinceName:
        return "ST";
    case NID_organizationName:
        return "O";
    case NID_organizationalUnitName:
        return "OU";
    case NID_streetAddress:
        return "STREET";
    case NID_domainComponent:
        return "DC";
    case NID_userId:
        return "UID";
    default:
        return NULL;
    }
}

/* Whether Java decodes this string type as UTF-8, whatever its real encoding. */
static bool holds_text(const ASN1_STRING *value)
{
    switch (ASN1_STRING_type(value)) {
    case V_ASN1_PRINTABLESTRING:
    case V_ASN1_T61STRING:
    case V_ASN1_IA5STRING:
    case V_ASN1_GENERALSTRING:
    case V_ASN1_BMPSTRING:
    case V_ASN1_UTF8STRING:
        return true;
    default:
        return false;
    }
}

/* The character at `at` is invalid. Java writes one U+FFFD for its longest start that could be completed to a
 * valid character or to a surrogate. Returns the length of that start. */
static size_t malformed_length(const unsigned char *at, size_t left)
{
    unsigned char completed[UTF8_BYTES_MAX] = {at[0] == 0xed ? 0xec : at[0], 0x80, 0x80, 0x80};
    size_t length = 1;

    for (; length < left && length < sizeof completed; length++) {
        completed[length] = at[length];
        if (utf8_length(completed, sizeof completed) <= length)
            break;
    }
    return length;
}

static bool is_blank(unsigned char c)
{
    return c == ' ' || c == '\r';
}

static void append_escaped(const ASN1_STRING *value, struct buf *to)
{
    const unsigned char *at = ASN1_STRING_get0_data(value);
    size_t length = (size_t)ASN1_STRING_length(value);
    size_t lead = 0, trail = length;

    while (lead < length && is_blank(at[lead]))
        lead++;
    while (trail > lead && is_blank(at[trail - 1]))
        trail--;
    for (size_t i = 0, step; i < length; i += step) {
        step = utf8_length(at + i, length - i);
        if (step == 0) {
            step = malformed_length(at + i, length - i);
            buf_append_text(to, REPLACEMENT);
        } else if (at[i] == 0) {
            buf_append_text(to, "\\00");
        } else {
            if (i < lead || i >= trail || strchr(",=+<>#;\"\\", at[i]) != NULL)
                buf_put_u8(to, '\\');
            buf_append(to, at + i, step);
        }
    }
}

static void append_hex(const ASN1_STRING *value, struct buf *to)
{
    unsigned char *der = NULL;
    int length = i2d_ASN1_PRINTABLE(value, &der);

    buf_put_u8(to, '#');
    for (int i = 0; i < length; i++)
        buf_printf(to, "%02x", der[i]);
    OPENSSL_free(der);
}

static void append_entry(const X509_NAME_ENTRY *entry, struct buf *to)
{
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = keyword_of(type);
    char number[128] = "";

    if (keyword == NULL)
        OBJ_obj2txt(number, sizeof number, type, 1);
    buf_printf(to, "%s=", keyword == NULL ? number : keyword);
    if (keyword != NULL && holds_text(value))
        append_escaped(value, to);
    else
        append_hex(value, to);
}

/* RDNs are written last to first. Entries with the same X509_NAME_ENTRY_set form one RDN and keep their
 * order. */
void tls_name_append(const X509_NAME *name, struct buf *to)
{
    int end = X509_NAME_entry_count(name);

    while (end > 0) {
        int set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, end - 1));
        int start = end - 1;

        while (start > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, start - 1)) == set)
            start--;
        for (int i = start; i < end; i++) {
            append_entry(X509_NAME_get_entry(name, i), to);
            if (i + 1 < end)
                buf_put_u8(to, '+');
        }
        end = start;
        if (end > 0)
            buf_put_u8(to, ',');
    }
}
