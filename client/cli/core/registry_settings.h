/* Collects the schema registry's settings from -X and -F. The library does not know them. Main
 * thread only. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_REGISTRY_SETTINGS_H
#define PENSTOCK_CLIENT_CLI_CORE_REGISTRY_SETTINGS_H

#include "protocol/decode/schema_fetch.h"

/* Keeps a copy of the value. Returns false if the key is not one of the registry's, or if out of memory. */
bool cli_registry_set(const char *key, struct str value);
/* Applies unless the settings have schema.registry.timeout.ms. */
void cli_registry_set_default_timeout(int64_t ms);
/* Returns the key at `index` (0, 1, ...) and sets *ret_value to its value or NULL. Returns NULL after the
 * last. */
const char *cli_registry_key(size_t index, const char **ret_value);
/* Call after each file or profile. If a URL is known by then, the login belongs to it, and is dropped when
 * another URL is set, so that it never goes to another registry. */
void cli_registry_end_file(void);
/* The strings stay valid until the next cli_registry_set. */
const struct registry_settings *cli_registry_settings(void);
/* Moves the settings into the arena, so that those of a second registry can be collected from nothing.
 * Returns false if out of memory. */
bool cli_registry_move(struct arena *arena, struct registry_settings *ret);

#endif
