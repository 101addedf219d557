/* Shared by the files that implement environment.h. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_ENVIRONMENT_INTERNAL_H
#define PENSTOCK_BROKER_CORE_OPTIONS_ENVIRONMENT_INTERNAL_H

#include "broker/core/options/environment.h"
#include "broker/core/options/listeners.h"
#include "common/arena.h"

#define BITNAMI_PREFIX "KAFKA_CFG_"

struct variable {
    const char *name;
    const char *value;
    bool is_from_file; /* NAME_FILE has supplied the value */
};

struct environment {
    struct variable *variables; /* with each NAME_FILE replaced by NAME and the file's content */
    size_t count;
    const char *root; /* Prefix of every path, without a trailing slash; "" outside the image too. */
    bool is_image;
    bool is_bitnami; /* a variable is set that only Bitnami's image reads */
    struct broker_options *options;
    struct buf *messages;
    struct arena *arena;    /* holds every string that the functions below return */
    enum pst_status status; /* the first failure */
};

/* Returns NULL if the variable is unset or empty. */
const char *environment_get(const struct environment *environment, const char *name);
/* Formats a string in the arena. If out of memory, records the failure and returns "". */
const char *environment_text(struct environment *environment, const char *format, ...) PRINTF_LIKE(2, 3);
/* Reports "error: where: ..." and records the failure. */
void environment_refuse(struct environment *environment, const char *where, const char *format, ...)
    PRINTF_LIKE(3, 4);
void environment_note_status(struct environment *environment, enum pst_status status);
/* Both call options_set; environment_set_default only if the option or listener setting has no value yet. */
void environment_set(struct environment *environment, const char *key, const char *value, const char *where);
void environment_set_default(struct environment *environment, const char *key, const char *value,
                             const char *where);
/* Translates a path in the container to the path under `root`. */
const char *environment_path(struct environment *environment, const char *path);
/* Returns false only if the file is known not to exist: an inaccessible file must cause an error later. */
bool environment_may_exist(const char *path);
/* Returns the file's content without trailing line breaks, or NULL after reporting the failure. */
const char *environment_file(struct environment *environment, const char *path, const char *where);

/* The steps of environment_complete, in order. */
void environment_apply_defaults(struct environment *environment);
void environment_apply_bitnami(struct environment *environment, const struct listener_addresses *listeners);
void environment_check_java(struct environment *environment, const struct listener_addresses *listeners);

/* Sets log.dirs, reports the choice, and refuses a volume that stays unused. `own` is the image's directory.
 */
void environment_choose_log_dirs(struct environment *environment, const char *own);

/* Whether the variable holds JVM options. */
bool environment_is_java(const char *name);
/* Sets penstock.jaas.file and $KRB5_CONFIG from a variable with JVM options. */
void environment_read_java(struct environment *environment, const struct variable *variable);
/* Converts a variable's name, without its prefix, to an option key. */
const char *environment_key(struct environment *environment, const char *name);

#endif
