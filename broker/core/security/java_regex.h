/* Java's regular expressions and replacements, implemented with PCRE2 under time and memory limits.
 *
 * Syntax that the two interpret differently is refused: nested classes, && in a class, and flags other
 * than i, m and s. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SECURITY_JAVA_REGEX_H
#define PENSTOCK_BROKER_CORE_SECURITY_JAVA_REGEX_H

#include "common/buf.h"
#include "common/status.h"

struct java_regex;

/* `replacement` has the syntax of String.replaceAll: $1, ${name}, \$. If the pattern has groups, a $N that
 * names none of them is literal. Returns PST_INVALID with a `reason`, or PST_NOMEM. */
MUST_CHECK enum pst_status java_regex_new(struct str pattern, struct str replacement, struct java_regex **ret,
                                          struct buf *reason);
void java_regex_free(struct java_regex *regex); /* accepts NULL */

/* If the whole of `text` matches, appends it with each match replaced. Returns PST_NOT_FOUND if it does
 * not match, PST_FULL if matching exceeds the limits or the result does not fit, or PST_NOMEM. */
MUST_CHECK enum pst_status java_regex_replace(const struct java_regex *regex, struct str text,
                                              struct buf *to);

#endif
