#include "broker/environment.h"

#include "common/str.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>

/* What Kafka's images have for the JVM and the loggers. */
static bool is_no_option(const char *name)
{
    static const char *const patterns[] = {"VERSION", "*OPTS", "JMX_*", "LOG4J_*", "TOOLS_LOG4J_*"};

    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    }
    return false;
}

/* The option's key, which is never longer than the name. */
static void write_key(const char *name, char *key)
{
    while (*name != '\0') {
        size_t underscores = strspn(name, "_");

        if (underscores == 0) {
            *key++ = (char)tolower((unsigned char)*name++);
            continue;
        }
        underscores = underscores > 3 ? 3 : underscores;
        *key++ = "._-"[underscores - 1];
        name += underscores;
    }
    *key = '\0';
}

static enum pst_status set_variable(const char *variable, size_t prefix_length,
                                    struct broker_options *options, struct buf *messages)
{
    size_t length = strcspn(variable, "=");
    char *name = str_dup(str_of_bytes(variable, length));
    char *key = str_dup(str_of_bytes(variable, length));
    enum pst_status status = PST_NOMEM;

    if (name != NULL && key != NULL) {
        write_key(name + prefix_length, key);
        status = is_no_option(name + prefix_length)
                     ? PST_OK
                     : options_set(options, key, variable + length + 1, name, messages);
    }
    free(key);
    free(name);
    return status;
}

/* A variable counts with the first of the prefixes, ended by NULL, that its name has. */
static enum pst_status read_variables(char *const *variables, const char *const *prefixes,
                                      struct broker_options *options, struct buf *messages)
{
    enum pst_status status = PST_OK;

    for (; *variables != NULL; variables++) {
        const char *const *prefix = prefixes;

        while (*prefix != NULL && strncmp(*variables, *prefix, strlen(*prefix)) != 0)
            prefix++;
        if (*prefix != NULL && strchr(*variables, '=') != NULL) {
            enum pst_status one = set_variable(*variables, strlen(*prefix), options, messages);

            status = one == PST_OK ? status : one;
        }
    }
    return status;
}

enum pst_status environment_read(char *const *variables, struct broker_options *options, struct buf *messages)
{
    static const char *const prefixes[] = {"KAFKA_CFG_", "KAFKA_", NULL};

    return read_variables(variables, prefixes, options, messages);
}

enum pst_status environment_read_defaults(char *const *variables, struct broker_options *options,
                                          struct buf *messages)
{
    static const char *const prefixes[] = {"PENSTOCK_DEFAULT_", NULL};

    return read_variables(variables, prefixes, options, messages);
}
