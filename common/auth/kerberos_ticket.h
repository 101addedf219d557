/* Gets one Kerberos service ticket, with a keytab or with the user's ticket cache. Threads: any, after
 * libgssapi_load. */
#ifndef PENSTOCK_COMMON_AUTH_KERBEROS_TICKET_H
#define PENSTOCK_COMMON_AUTH_KERBEROS_TICKET_H

#include "common/auth/jaas_kerberos.h"
#include "common/auth/libgssapi.h"

/* Is immutable, and counts its references. */
struct kerberos_ticket {
    _Atomic unsigned holders;
    krb5_context context;
    krb5_creds *credentials;
    char *client; /* the two principals */
    char *server;
};

/* Reads the keytab or the cache anew, and waits for DNS and the KDC without a time limit. Returns PST_DENIED
 * if the user has to change something; other errors are retriable. `reason` gets the cause and the remedy. */
MUST_CHECK enum pst_status kerberos_ticket_fetch(const struct kerberos_settings *settings, const char *host,
                                                 struct kerberos_ticket **ret, struct buf *reason);
struct kerberos_ticket *kerberos_ticket_ref(struct kerberos_ticket *ticket);
void kerberos_ticket_unref(struct kerberos_ticket *ticket); /* accepts NULL */

/* Returns the remaining lifetime by this machine's clock; 0 if the ticket has expired or is NULL. */
int64_t kerberos_ticket_left_us(const struct kerberos_ticket *ticket);

#endif
