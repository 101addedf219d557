/* Java's regular expressions and replacements, implemented with PCRE2 under time and memory limits.
 *
 * Syntax that the two interpret differently is refused: nested classes, && in a class, and flags other
 * than i, m and s. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_NAMES_JAVA_REGEX_H
#define PENSTOCK_BROKER_CORE_NAMES_JAVA_REGEX_H

#include "common/buf.h"
#include "common/status.h"

struct java_regex;

/* `replacement` has the syntax of String.replaceAll: $1, ${name}, \$. If the pattern has groups, a $N that
 * names none of them is literal. Returns PST_INVALID with a `reason`, or PST_NOMEM. */
MUST_CHECK enum pst_status java_regex_new(struct str pattern, struct str replacement, struct java_regex **ret,
                                          struct buf *reason);
/* The same, but refuses such a $N and a final backslash, as Java itself does. */
MUST_CHECK enum pst_status java_regex_new_strict(struct str pattern, struct str replacement,
                                                 struct java_regex **ret, struct buf *reason);
void java_regex_free(struct java_regex *regex); /* accepts NULL */

/* Returns PST_OK if the whole of `text` matches, PST_NOT_FOUND if it does not, PST_FULL if matching exceeds
 * the limits, or PST_NOMEM. */
MUST_CHECK enum pst_status java_regex_match(const struct java_regex *regex, struct str text);
/* Appends `text` with the first match or all matches replaced. Returns PST_FULL if matching exceeds the
 * limits or the result does not fit, PST_INVALID if Java might match other letters, or PST_NOMEM. */
MUST_CHECK enum pst_status java_regex_replace(const struct java_regex *regex, struct str text, bool all,
                                              struct buf *to);

#endif
