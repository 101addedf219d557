/* A client's properties file, as users write it for Java's clients or librdkafka.  Thread: any. */
#ifndef PENSTOCK_PROTOCOL_SETTINGS_CLIENT_FILE_H
#define PENSTOCK_PROTOCOL_SETTINGS_CLIENT_FILE_H

#include "common/buf.h"
#include "common/os/input_file.h"
#include "protocol/settings/client_config.h"

#include <limits.h>

/* Sets the file's settings in `config`, and ignores unknown keys as Java's clients do.  Appends a line
 * "error: LABEL: ..." for each fault, and a warning for a probable mistake or an unknown key that is about
 * security.  Fails with PST_INVALID or PST_NOMEM.  Blocks. */
MUST_CHECK enum pst_status client_file_read(const char *path, const char *label, struct pst_config *config,
                                            struct buf *messages);

/* ---- the parts, for the command line, whose files have further keys ---- */

/* Reads the text, which the caller wipes and frees.  Returns NULL, or a static text that says what
 * is wrong. */
const char *client_file_load(const char *path, file_read_fn *read_file, char **ret, size_t *ret_length);
/* Returns true if ignoring this unknown key changes nothing.  That includes Java's defaults for TLS. */
bool client_setting_is_harmless(const char *key, const char *value);
/* Returns true if this unknown key is, or resembles, a setting for TLS or SASL. */
bool client_setting_is_about_security(const char *key);
/* Returns a static text as setting_value_mistake does, or NULL.  Secrets and unknown keys have none. */
const char *client_setting_mistake(const char *key, const char *value);
/* Appends "PREFIX:LINE: ...\n" for each probable mistake in the text of a file. */
void client_file_put_mistakes(struct str text, const char *prefix, struct buf *to);
/* Returns true if the setting's value names a file. */
bool client_setting_is_path(const char *key);

typedef enum pst_status client_setting_fn(void *arg, const char *key, const char *value, unsigned line);
/* Like properties_each, for the text of the file at `path`.  It trims each value, and wipes its copy after
 * the call.  If a value is the relative path of a store that only the file's folder has, `fn` gets the
 * path with that folder. */
MUST_CHECK enum pst_status client_file_each(const char *path, struct str text, client_setting_fn *fn,
                                            void *arg);

#endif
