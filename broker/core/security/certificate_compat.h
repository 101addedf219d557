/* Checks whether a certificate may replace another while the broker runs. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SECURITY_CERTIFICATE_COMPAT_H
#define PENSTOCK_BROKER_CORE_SECURITY_CERTIFICATE_COMPAT_H

#include "common/buf.h"
#include "common/status.h"

#include <openssl/x509.h>
#include <stdbool.h>

/* As in Kafka, the new certificate must have the same subject, ignoring case, and all of the old one's
 * subject alternative names. Returns PST_INVALID, with the difference in `reason`. */
MUST_CHECK enum pst_status certificate_compat_check(const X509 *old, const X509 *fresh, bool any_subject,
                                                    bool any_hosts, struct buf *reason);

#endif
