/* A command's flags, one table row each.  The row parses the flag, stores its value and gives its help:
 *
 *     {'p', "partitions", "N", CLI_NUMBER(struct topics, partitions, 1, 100000), "create",
 *      "number of partitions (default: the broker's)"},
 *
 * The struct is the one that the command passes to cli_read.  A field of the wrong type does not compile. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_FLAGS_H
#define PENSTOCK_CLIENT_CLI_CORE_FLAGS_H

#include "common/str.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* Where a flag's value goes.  Written with one of the macros below. */
struct cli_target {
    enum {
        CLI_TO_SWITCH,
        CLI_TO_TEXT,
        CLI_TO_NUMBER,
        CLI_TO_DURATION,
        CLI_TO_SIZE,
        CLI_TO_SETTING,
        CLI_TO_CALL
    } type;
    size_t offset;
    int64_t min, max;
    const char *key, *fixed;
    bool (*call)(void *arg, const char *value);
    bool is_repeatable;
};

/* clang-format off */
#define CLI_FIELD(owner, field, c_type) _Generic(((owner *)0)->field, c_type: offsetof(owner, field))
/* Sets a bool to true. */
#define CLI_SWITCH(owner, field) {.type = CLI_TO_SWITCH, .offset = CLI_FIELD(owner, field, bool)}
/* Stores a pointer into argv. */
#define CLI_TEXT(owner, field) {.type = CLI_TO_TEXT, .offset = CLI_FIELD(owner, field, const char *)}
/* Stores an integer from low to high. */
#define CLI_NUMBER(owner, field, low, high) \
    {.type = CLI_TO_NUMBER, .offset = CLI_FIELD(owner, field, int64_t), .min = (low), .max = (high)}
/* Stores a duration such as 1h30m, in milliseconds from low to high. */
#define CLI_DURATION(owner, field, low, high) \
    {.type = CLI_TO_DURATION, .offset = CLI_FIELD(owner, field, int64_t), .min = (low), .max = (high)}
/* Stores a size such as 512 or 10MB, in bytes from low to high. */
#define CLI_SIZE(owner, field, low, high) \
    {.type = CLI_TO_SIZE, .offset = CLI_FIELD(owner, field, int64_t), .min = (low), .max = (high)}
/* Sets a client setting to `value`, or to the flag's value if that is NULL. */
#define CLI_SETTING(name, value) {.type = CLI_TO_SETTING, .key = (name), .fixed = (value)}
/* Calls a function with the command's struct and the value (NULL: the flag has none).  The function prints an
 * error and returns false to reject the value. */
#define CLI_CALL(function) {.type = CLI_TO_CALL, .call = (function)}
/* The same for a flag whose values add up.  Every other flag refuses a second, different value. */
#define CLI_EACH(function) {.type = CLI_TO_CALL, .call = (function), .is_repeatable = true}
/* clang-format on */

struct cli_flag {
    char letter;       /* 0: none */
    const char *name;  /* without dashes */
    const char *value; /* its name in the help, such as "N"; NULL: the flag takes no value */
    struct cli_target target;
    const char *verbs; /* "create,delete": only these verbs accept the flag; NULL: all do */
    const char *help;  /* wrapped when printed; NULL: an alias that the help omits */
};

/* For a struct cli_syntax. */
#define CLI_FLAGS(table) .flags = (table), .flag_count = sizeof(table) / sizeof((table)[0])

#define CLI_FLAGS_MAX    64 /* of one command */

struct cli;

/* Finds a flag by its letter, or by its long name if the letter is 0.  Returns NULL if there is none. */
const struct cli_flag *cli_flag_find(const struct cli_flag *flags, size_t count, char letter,
                                     struct str name);
bool cli_flag_applies(const struct cli_flag *flag, const char *verb);

/* Stores a flag's value in `arg`. Returns false after printing an error if the value is invalid. */
bool cli_flag_apply(const struct cli *cli, const struct cli_flag *flag, const char *value, void *arg);
/* Appends to a comma-separated list, which is NULL at first, and which the caller frees.  Returns false after
 * printing an error. */
bool cli_list_append(const struct cli *cli, char **list, const char *items);
/* Prints the help for the flags, in two columns. */
void cli_flags_print(const struct cli_flag *flags, size_t count, FILE *out);

#endif
