/* Shared by the files that implement environment.h. */
#ifndef PENSTOCK_BROKER_OPTIONS_ENVIRONMENT_INTERNAL_H
#define PENSTOCK_BROKER_OPTIONS_ENVIRONMENT_INTERNAL_H

#include "broker/options/environment.h"
#include "broker/options/listeners.h"
#include "common/arena.h"

#define BITNAMI_PREFIX "KAFKA_CFG_"

struct variable {
    const char *name;
    const char *value;
};

struct environment {
    struct variable *variables; /* with each NAME_FILE replaced by NAME and the file's content */
    size_t count;
    const char *root; /* before every path, without a slash at its end; "" also outside the image */
    bool is_image;
    bool is_bitnami; /* some variable is one that only Bitnami's image reads */
    struct broker_options *options;
    struct buf *messages;
    struct arena *arena;    /* holds every text that the functions below return */
    enum pst_status status; /* the first failure */
};

/* NULL: the variable is not set, or empty. */
const char *environment_get(const struct environment *environment, const char *name);
/* Out of memory, it notes the failure and returns "". */
const char *environment_text(struct environment *environment, const char *format, ...) PRINTF_LIKE(2, 3);
/* Reports "error: where: ..." and notes the failure. */
void environment_refuse(struct environment *environment, const char *where, const char *format, ...)
    PRINTF_LIKE(3, 4);
void environment_note_status(struct environment *environment, enum pst_status status);
/* options_set, and the same for an option or a listener's setting that has no value yet. */
void environment_set(struct environment *environment, const char *key, const char *value, const char *where);
void environment_set_default(struct environment *environment, const char *key, const char *value,
                             const char *where);
/* A path of the container, as this process finds it. */
const char *environment_path(struct environment *environment, const char *path);
/* False only if the file is known not to exist: one that cannot be reached must cause an error later. */
bool environment_may_exist(const char *path);
/* The content without line breaks at its end.  NULL: the failure has been reported. */
const char *environment_file(struct environment *environment, const char *path, const char *where);

/* The parts of environment_complete, in their order. */
void environment_apply_defaults(struct environment *environment);
void environment_apply_bitnami(struct environment *environment, const struct listener_addresses *listeners);
void environment_check_java(struct environment *environment, const struct listener_addresses *listeners);

/* Whether the variable holds options of a JVM. */
bool environment_is_java(const char *name);
/* Takes the JAAS file from such a variable. */
void environment_read_java(struct environment *environment, const struct variable *variable);
/* The key that `name`, without its prefix, stands for. */
const char *environment_key(struct environment *environment, const char *name);

#endif
