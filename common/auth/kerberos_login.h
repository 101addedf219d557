/* Keeps a client's Kerberos service tickets in memory, one for each host.
 *
 * Only the login's own thread uses the KDC, DNS, the keytab and the ticket cache, because those calls cannot
 * be interrupted. It starts at the first use, and replaces a ticket after half of its remaining lifetime. So
 * an outage of the KDC delays only the logins that have no valid ticket. Threads: any. */
#ifndef PENSTOCK_COMMON_AUTH_KERBEROS_LOGIN_H
#define PENSTOCK_COMMON_AUTH_KERBEROS_LOGIN_H

#include "common/auth/jaas_kerberos.h"

struct kerberos_login;
struct kerberos_ticket;

/* Copies the settings; the service defaults to "kafka". Loads the library and checks that the keytab is
 * readable, but contacts no server. Returns PST_NOMEM, or PST_INVALID with the cause in `reason`. */
MUST_CHECK enum pst_status kerberos_login_new(const struct kerberos_settings *settings,
                                              struct kerberos_login **ret, struct buf *reason);
/* Waits for a quarter of a second at most. A thread that still waits for the KDC ends later. Accepts NULL. */
void kerberos_login_free(struct kerberos_login *login);

/* Returns a reference to a valid ticket. Blocks for up to three seconds, or until kerberos_login_cancel is
 * called with the same flag. The errors are those of kerberos_ticket_fetch. */
MUST_CHECK enum pst_status kerberos_login_get(struct kerberos_login *login, const char *host,
                                              const bool *cancelled, struct kerberos_ticket **ret,
                                              struct buf *reason);
/* Neither of these blocks. After a host has refused its ticket, the next login asks for a new one. */
void kerberos_login_cancel(struct kerberos_login *login, bool *cancelled);
void kerberos_login_refused(struct kerberos_login *login, const char *host);

#endif
