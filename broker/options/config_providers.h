/* References to values that are kept elsewhere, as Kafka's config providers resolve them:
 *
 *     ${file:PATH:KEY}    a key of a properties file
 *     ${dir:PATH:FILE}    a whole file, without the end of its last line
 *     ${env:NAME}         a variable of the environment
 *
 * Where "config.providers" is set, only the providers it names are there, under the names it gives them, and
 * with their restrictions (allowed.paths, allowlist.pattern).  What names no provider is no reference. */
#ifndef PENSTOCK_BROKER_OPTIONS_CONFIG_PROVIDERS_H
#define PENSTOCK_BROKER_OPTIONS_CONFIG_PROVIDERS_H

#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>

#define CONFIG_PROVIDERS_KEY "config.providers"

struct config_providers {
    const char *(*get)(const void *arg, const char *key); /* a setting "config.providers..."; NULL: not set */
    const void *arg;
};

/* Appends the text with the values in the place of the references to `out`; *ret_found: whether there was
 * any.  Reads files.  PST_INVALID, PST_NOMEM: `reason` says which reference cannot be resolved, never a
 * value.
 */
MUST_CHECK enum pst_status config_providers_resolve(const struct config_providers *providers, struct str text,
                                                    struct buf *out, bool *ret_found, struct buf *reason);

#endif
