/* Resolves references to values that are stored elsewhere, as Kafka's config providers do:
 *
 *    ${file:PATH:KEY}    a key of a properties file
 *    ${dir:PATH:FILE}    a whole file, without its final line break
 *    ${env:NAME}         an environment variable
 *
 * If "config.providers" is set, only the providers that it lists exist, under the names that it gives them
 * and with their restrictions (allowed.paths, allowlist.pattern). A ${...} that names no provider is left
 * as it is. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_CONFIG_PROVIDERS_H
#define PENSTOCK_BROKER_CORE_OPTIONS_CONFIG_PROVIDERS_H

#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"

#include <limits.h>
#include <stdbool.h>

#define CONFIG_PROVIDERS_KEY "config.providers"

struct config_providers {
    /* Returns a "config.providers..." setting, or NULL if it is not set. */
    const char *(*get)(const void *arg, const char *key);
    const void *arg;
};

/* Appends `text` to `out` with each reference replaced by its value, and sets *ret_found if there was a
 * reference. Reads files. Returns PST_IO if a file cannot be read. On that, PST_INVALID or PST_NOMEM,
 * `reason` names the reference that cannot be resolved, and never contains a value. */
MUST_CHECK enum pst_status config_providers_resolve(const struct config_providers *providers, struct str text,
                                                    struct buf *out, bool *ret_found, struct buf *reason);
/* Finds the next reference to a file, and advances *text.  Returns false if there is none. */
bool config_providers_next_file(const struct config_providers *providers, struct str *text,
                                char ret_path[PATH_MAX]);

#endif
