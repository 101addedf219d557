/* Finds Java and the controller's jars, and starts the JVM.
 *
 * A class archive halves the CPU time of a start. It fits only one Java build and one set of jars, so it is
 * made on the spot: a controller that runs without one lists the classes that it loads, and a second JVM
 * turns that list into the archive.
 *
 * Thread: one at a time; see child.h for the thread that starts a JVM. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_JAVA_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_JAVA_H

#include "broker/core/options/options.h"

#include <sys/types.h>

/* A release of Apache Kafka as a number that grows with each one. */
#define KAFKA_RELEASE(major, minor) ((major)*1000u + (minor))

struct java;

/* `options` is borrowed. Fails with PST_NOMEM, or with PST_NOT_FOUND and a `reason` that says what to
 * install. */
MUST_CHECK enum pst_status java_find(const struct broker_options *options, struct java **ret,
                                     struct buf *reason);
/* Ends the work on an archive. Accepts NULL. */
void java_free(struct java *java);
/* Returns the KAFKA_RELEASE of the jars, or 0 if their names do not tell it. */
unsigned java_kafka_release(const struct java *java);

/* Starts the controller that has the directory `dir` and the file `settings`. It begins each message with
 * `prefix`, which has no quotes. Returns as child_start does. */
pid_t java_start_controller(struct java *java, const char *dir, const char *settings, const char *prefix,
                            int output_fd);
/* Begins or completes the archive, if it is missing. Call it now and then, once the controller has loaded
 * its classes. Never waits for the second JVM. */
void java_make_archive(struct java *java);
/* Deletes the archive that the last controller used, in case it is damaged. */
void java_discard_archive(const struct java *java);

#endif
