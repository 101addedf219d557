/* Formats distinguished names as Java does. Threads: any. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_NAME_H
#define PENSTOCK_COMMON_AUTH_TLS_NAME_H

#include "common/buf.h"

#include <openssl/x509.h>

/* Appends the name in the RFC 2253 form of X500Principal.getName(): "CN=Alice,O=Example,C=NO". The result
 * is UTF-8 without NUL. */
void tls_name_append(const X509_NAME *name, struct buf *to);

#endif
