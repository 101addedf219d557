/* Implements ssl.principal.mapping.rules, which map a certificate's subject to a user name:
 *
 *    RULE:regular expression/replacement/L, DEFAULT
 *
 * The first rule that matches the whole subject applies. L and U convert the result to lower and upper
 * case. DEFAULT uses the subject unchanged. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_NAMES_PRINCIPAL_RULES_H
#define PENSTOCK_BROKER_CORE_NAMES_PRINCIPAL_RULES_H

#include "common/buf.h"
#include "common/status.h"

struct principal_rules;

/* Returns PST_INVALID, with the bad rule in `reason`, or PST_NOMEM. */
MUST_CHECK enum pst_status principal_rules_new(const char *text, struct principal_rules **ret,
                                               struct buf *reason);
void principal_rules_free(struct principal_rules *rules); /* accepts NULL */

/* Appends the user name. Returns PST_NOT_FOUND if no rule matches, PST_FULL if a rule takes too long or
 * the name does not fit, or PST_NOMEM. In each case the client must be refused. */
MUST_CHECK enum pst_status principal_rules_apply(const struct principal_rules *rules, struct str subject,
                                                 struct buf *to);

#endif
