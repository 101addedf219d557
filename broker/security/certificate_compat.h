/* May one certificate take the place of another while clients are being served?  Threads: any. */
#ifndef PENSTOCK_BROKER_SECURITY_CERTIFICATE_COMPAT_H
#define PENSTOCK_BROKER_SECURITY_CERTIFICATE_COMPAT_H

#include "common/buf.h"
#include "common/status.h"

#include <openssl/x509.h>
#include <stdbool.h>

/* As Kafka: the new one must have the same subject, but for case, and at least the old one's names.
 * PST_INVALID: `reason` says what differs. */
MUST_CHECK enum pst_status successor_check(const X509 *old, const X509 *fresh, bool any_subject,
                                           bool any_hosts, struct buf *reason);

#endif
