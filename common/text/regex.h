/* Patterns in the syntax of RE2 (and RE2/J), for whole names or for a search in any bytes.
 *
 * The pattern is checked and rewritten into the part of PCRE2's syntax that means the same (no look-around,
 * no back references, repeats up to 1000), and matched by PCRE2's automaton, which does not backtrack. States
 * and memory are limited, so the time for one name is bounded whatever the pattern: about 10 ms for the worst
 * we know, well below a microsecond for what people write.
 *
 * Thread: one at a time per regex. */
#ifndef PENSTOCK_COMMON_TEXT_REGEX_H
#define PENSTOCK_COMMON_TEXT_REGEX_H

#include "common/status.h"
#include "common/str.h"

struct regex;

#define REGEX_ERROR_BYTES 128

/* PST_INVALID: `error` says why, without the pattern.  PST_NOMEM. */
MUST_CHECK enum pst_status regex_new(struct str pattern, struct regex **ret, char error[REGEX_ERROR_BYTES]);
void regex_free(struct regex *regex);

/* PST_OK: all of it matches; PST_NOT_FOUND: it does not, or is not ASCII; PST_FULL: given up, over the
 * limits.
 */
MUST_CHECK enum pst_status regex_match(struct regex *regex, struct str name);

/* Like regex_new, but for regex_search only. */
MUST_CHECK enum pst_status regex_new_search(struct str pattern, struct regex **ret,
                                            char error[REGEX_ERROR_BYTES]);
/* Looks for a match anywhere.  A byte that is not valid UTF-8 counts as the Latin-1 character of that number,
 * so \xff finds the byte 255.  PST_OK, PST_NOT_FOUND; PST_FULL: given up, over the limits or after a second
 * of CPU time; PST_NOMEM. */
MUST_CHECK enum pst_status regex_search(struct regex *regex, struct str bytes);

#endif
