/* Regular expressions in RE2 (and RE2/J) syntax, to match whole names or to search arbitrary bytes.
 *
 * A pattern is validated (no lookaround, no backreferences, repeat counts up to 1000) and translated to
 * equivalent PCRE2 syntax. PCRE2's DFA matcher, which does not backtrack, then runs it. States and memory
 * are limited, so matching one name takes bounded time for any pattern: about 10 ms for the worst known
 * case, and well under a microsecond for typical patterns.
 *
 * Thread: one at a time per regex. */
#ifndef PENSTOCK_COMMON_TEXT_REGEX_H
#define PENSTOCK_COMMON_TEXT_REGEX_H

#include "common/status.h"
#include "common/str.h"
#include "common/time_check.h"

struct regex;

#define REGEX_ERROR_BYTES 128

/* On PST_INVALID, `error` gives the reason without quoting the pattern. May also return PST_NOMEM. */
MUST_CHECK enum pst_status regex_new(struct str pattern, struct regex **ret, char error[REGEX_ERROR_BYTES]);
void regex_free(struct regex *regex);

/* Returns PST_OK if the whole name matches, PST_NOT_FOUND if it does not or is not ASCII, and PST_FULL if
 * the match exceeded the limits. */
MUST_CHECK enum pst_status regex_match(struct regex *regex, struct str name);

/* Like regex_new, but for regex_search only. */
MUST_CHECK enum pst_status regex_new_search(struct str pattern, struct regex **ret,
                                            char error[REGEX_ERROR_BYTES]);
/* Like regex_new_search, but also takes what only ECMAScript's syntax has, such as a lookahead. Such a
 * pattern is matched by backtracking, so give regex_search a `check`. */
MUST_CHECK enum pst_status regex_new_ecmascript(struct str pattern, struct regex **ret,
                                                char error[REGEX_ERROR_BYTES]);
/* Searches for a match anywhere in `bytes`. A byte of invalid UTF-8 is read as Latin-1, so \xff finds the
 * byte 255. Returns PST_OK, PST_NOT_FOUND, PST_NOMEM, or PST_FULL if the search exceeded the limits or
 * `check`, which may be NULL, has ended it. */
MUST_CHECK enum pst_status regex_search(struct regex *regex, struct str bytes, struct time_check *check);

#endif
