/* Options from the variables and mounted files of Apache's, Confluent's and Bitnami's Kafka images.
 *
 * The caller runs the three steps in the order below and reads its own -c files and --set arguments between
 * them.  Each step reports every mistake in `messages`, as options_set does, and returns PST_INVALID or
 * PST_NOMEM if this or an earlier step has failed.  The steps read files.  Thread: the caller's. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_ENVIRONMENT_H
#define PENSTOCK_BROKER_CORE_OPTIONS_ENVIRONMENT_H

#include "broker/core/options/container.h"
#include "broker/core/options/options.h"

struct environment;

/* `variables` is a NULL-terminated array of NAME=VALUE. Borrows all three arguments. Returns NULL if out
 * of memory.
 *
 * The image sets PENSTOCK_IMAGE_ROOT=/. Without that variable the broker looks for no mounted files or
 * volumes; with it, the images' paths are relative to its value. */
struct environment *environment_new(char *const *variables, struct broker_options *options,
                                    struct buf *messages);
void environment_free(struct environment *environment); /* accepts NULL */

/* Reads the server.properties that are mounted where the images look for one. */
MUST_CHECK enum pst_status environment_read_files(struct environment *environment);
/* Sets an option for each variable that begins with KAFKA_ or KAFKA_CFG_: KAFKA_LOG_RETENTION_MS is
 * log.retention.ms, "__" stands for "_" and "___" for "-".  environment_names.def has the exceptions. */
MUST_CHECK enum pst_status environment_read(struct environment *environment);
/* Fills in what the user has not set: the image's PENSTOCK_DEFAULT_ values, listeners, and Bitnami's users
 * and certificates. */
MUST_CHECK enum pst_status environment_complete(struct environment *environment);

/* Prints the value of PENSTOCK_READY_TEXT, if it is set: Testcontainers waits for a line of Kafka's log. */
void environment_announce(void);

#endif
