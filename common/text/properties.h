/* Parses Java properties files: "key=value", "key: value" or "key value" lines, # and ! comments, and
 * backslash continuations and escapes. Trailing whitespace is part of the value. */
#ifndef PENSTOCK_COMMON_TEXT_PROPERTIES_H
#define PENSTOCK_COMMON_TEXT_PROPERTIES_H

#include "common/status.h"
#include "common/str.h"

/* Calls `fn` for each entry with its unescaped, NUL-terminated key and value (valid only during the call)
 * and the number of its first line. Stops if `fn` returns anything but PST_OK, and returns that status.
 * May also return PST_NOMEM. */
MUST_CHECK enum pst_status properties_each(struct str text,
                                           enum pst_status (*fn)(void *arg, const char *key,
                                                                 const char *value, unsigned line),
                                           void *arg);

/* Writes a value without its escapes and continuations, and a NUL. Other line breaks stay. `to` has room for
 * value.length + 1 bytes. Returns NULL, or the first backslash that it has dropped although no escape begins
 * there. One before a quote, a blank or any of = : # ! counts as an escape. */
const char *properties_unescape(struct str value, char *to);

/* Removes leading and trailing whitespace, as Kafka does with every value. */
struct str properties_trim(struct str value);

#endif
