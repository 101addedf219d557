/* Implements sasl.kerberos.principal.to.local.rules, which map a Kerberos principal to a user name:
 *
 *    RULE:[number of parts:format](regular expression)s/from/to/g/L, DEFAULT
 *
 * The first rule that applies decides. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_NAMES_KERBEROS_RULES_H
#define PENSTOCK_BROKER_CORE_NAMES_KERBEROS_RULES_H

#include "common/buf.h"
#include "common/status.h"

struct kerberos_rules;

/* Returns PST_INVALID, with the bad rule in `reason`, or PST_NOMEM. */
MUST_CHECK enum pst_status kerberos_rules_new(const char *text, struct kerberos_rules **ret,
                                              struct buf *reason);
void kerberos_rules_free(struct kerberos_rules *rules); /* accepts NULL */

/* Appends the user name. After any other result than PST_OK, the client must be refused:
 * - PST_NOT_FOUND: no rule applies, as to any principal that is neither NAME@REALM nor NAME/HOST@REALM
 * - PST_INVALID: the rule gives a name that is empty or has a / or an @
 * - PST_FULL: the rule takes too long, or the name does not fit
 * - PST_NOMEM */
MUST_CHECK enum pst_status kerberos_rules_apply(const struct kerberos_rules *rules, struct str default_realm,
                                                struct str principal, struct buf *to);

#endif
