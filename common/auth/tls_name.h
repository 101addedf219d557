/* Names of certificates as Java writes them.  Threads: any. */
#ifndef PENSTOCK_COMMON_AUTH_TLS_NAME_H
#define PENSTOCK_COMMON_AUTH_TLS_NAME_H

#include "common/buf.h"

#include <openssl/x509.h>

/* Appends the name as X500Principal.getName() gives it, which is RFC 2253: "CN=Alice,O=Example,C=NO".  The
 * text is UTF-8 without NUL. */
void tls_name_append(const X509_NAME *name, struct buf *to);

#endif
