/* The composition root: creates the parts of a broker, connects them, and shuts them down in order.
 *
 * Thread: main. */
#ifndef PENSTOCK_BROKER_BROKER_H
#define PENSTOCK_BROKER_BROKER_H

#include "broker/core/options/options.h"
#include "common/buf.h"
#include "common/status.h"

struct broker;

/* Opens and recovers the data and starts to listen. After PST_OK the broker is serving clients; otherwise
 * `messages` says what is wrong and what to do. `options` is borrowed until broker_stop. It always holds
 * the effective options, including reloads and dynamic configs. */
MUST_CHECK enum pst_status broker_start(struct broker_options *options, struct broker **ret,
                                        struct buf *messages);
/* Returns the malloc'ed path that applies if log.dirs is empty, or NULL if out of memory. */
char *broker_default_dir(void);
/* See core/metadata/files/settings_files.h. */
void broker_note_settings_files(const struct broker *broker, const struct buf *paths);
/* Logs the addresses on which the broker listens. */
void broker_announce(const struct broker *broker);
/* Stops serving, closes every log cleanly and frees everything. PST_IO means that the next start has to
 * recover a log, and PST_AGAIN that it has to complete a service's work, such as the backup. PST_TIMEOUT
 * means that a disk does not respond: threads still run and use the options, so the caller must end the
 * process with _exit. */
MUST_CHECK enum pst_status broker_stop(struct broker *broker);
/* Does the periodic work. Returns the milliseconds until the next call is due. */
int64_t broker_tick(struct broker *broker);
/* Returns why the broker cannot continue, or NULL if it can. The string lives as long as the broker. */
const char *broker_failure(const struct broker *broker);
/* Applies the reloadable options of `fresh` asynchronously. The broker takes ownership of the contents of
 * `fresh`. */
void broker_reload(struct broker *broker, struct broker_options *fresh);

#endif
