#include "broker/core/options/environment_internal.h"

#include "broker/core/options/kafka_keys.h"
#include "broker/core/options/options_set.h"
#include "common/array_length.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/os/log_buffer.h"
#include "common/text/properties.h"
#include "common/text/severity.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ARENA_BYTES    (64u << 20)
#define FILE_BYTES_MAX (1u << 20)
#define PREFIX         "KAFKA_"
#define FILE_SUFFIX    "_FILE"

#define NO_JMX         "Penstock serves its metrics to Prometheus, at /metrics"
#define NO_LOG4J       "KAFKA_PENSTOCK_LOGGER_LEVEL sets the level of the log"
#define NO_TOOLS       "the variable configures Kafka's command line tools"
#define NO_SHELL                                                                                             \
    "the broker does not run this command. Set the variable without _COMMAND to the command's result"

enum name_kind { ALIAS, SECRET_PATH, SECRET_VALUE, LATER, FOREIGN, HARMLESS, MISSING, REFUSED };

#define NAME(pattern, kind, is_bitnami, text) {pattern, kind, is_bitnami, text},
static const struct special_name {
    const char *pattern;
    enum name_kind kind;
    bool is_bitnami;
    const char *text;
} special_names[] = {
#include "broker/core/options/environment_names.def"
};

/* ---- helpers ---- */

void environment_note_status(struct environment *environment, enum pst_status status)
{
    if (environment->status == PST_OK)
        environment->status = status;
}

const char *environment_text(struct environment *environment, const char *format, ...)
{
    const char *copy = NULL;
    va_list arguments;
    char *text;

    va_start(arguments, format);
    if (vasprintf(&text, format, arguments) >= 0) {
        copy = arena_str_dup(environment->arena, str_of(text));
        free(text);
    }
    va_end(arguments);
    if (copy == NULL)
        environment_note_status(environment, PST_NOMEM);
    return copy == NULL ? "" : copy;
}

void environment_refuse(struct environment *environment, const char *where, const char *format, ...)
{
    va_list arguments;
    char text[1024];

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    buf_printf(environment->messages, SEVERITY_ERROR "%s: %s\n", where, text);
    environment_note_status(environment, PST_INVALID);
}

const char *environment_get(const struct environment *environment, const char *name)
{
    for (size_t i = environment->count; i-- > 0;) {
        if (strcmp(environment->variables[i].name, name) == 0)
            return environment->variables[i].value[0] == '\0' ? NULL : environment->variables[i].value;
    }
    return NULL;
}

void environment_set(struct environment *environment, const char *key, const char *value, const char *where)
{
    environment_note_status(
        environment, options_set_written(environment->options, key, value, where, environment->messages));
}

void environment_set_default(struct environment *environment, const char *key, const char *value,
                             const char *where)
{
    const struct option_row *row = options_find(key);

    if (row != NULL ? !options_is_set(environment->options, row)
                    : options_find_listener_setting(environment->options, str_of(key)) == NULL)
        environment_set(environment, key, value, where);
}

const char *environment_path(struct environment *environment, const char *path)
{
    bool needs_slash = environment->root[0] != '\0' && path[0] != '/';

    return environment_text(environment, "%s%s%s", environment->root, needs_slash ? "/" : "", path);
}

bool environment_may_exist(const char *path)
{
    return access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

const char *environment_file(struct environment *environment, const char *path, const char *where)
{
    const char *copy, *fault;
    size_t length;
    char *text;
    enum pst_status status = input_text_read(path, file_read_all, FILE_BYTES_MAX, &text, &length, &fault);

    if (status != PST_OK) {
        environment->options->lacks_file |= input_is_unavailable(status);
        environment_refuse(environment, where, "cannot read %s: %s", path, fault);
        return NULL;
    }
    while (length > 0 && (text[length - 1] == '\n' || text[length - 1] == '\r'))
        text[--length] = '\0';
    copy = environment_text(environment, "%s", text);
    free(text);
    return copy;
}

/* ---- names ---- */

static const struct special_name *find_special_name(const char *name)
{
    for (size_t i = 0; i < ARRAY_LENGTH(special_names); i++) {
        if (fnmatch(special_names[i].pattern, name, 0) == 0)
            return &special_names[i];
    }
    return NULL;
}

/* Returns NULL if the name has neither prefix. */
static const char *without_prefix(const char *name)
{
    if (text_starts_with(name, BITNAMI_PREFIX))
        return name + strlen(BITNAMI_PREFIX);
    return text_starts_with(name, PREFIX) ? name + strlen(PREFIX) : NULL;
}

const char *environment_key(struct environment *environment, const char *name)
{
    char *key = arena_alloc(environment->arena, strlen(name) + 1);
    char *to = key;

    if (key == NULL) {
        environment_note_status(environment, PST_NOMEM);
        return "";
    }
    while (*name != '\0') {
        size_t underscores = strspn(name, "_");

        if (underscores == 0) {
            *to++ = (char)tolower((unsigned char)*name++);
            continue;
        }
        underscores = underscores > 3 ? 3 : underscores;
        *to++ = "._-"[underscores - 1];
        name += underscores;
    }
    *to = '\0';
    return key;
}

/* Whether `text` begins with `word` and a dot, where any of "._-" matches any other. */
static bool begins_loosely(const char *text, struct str word)
{
    for (size_t i = 0; i < word.length; i++) {
        if (text[i] == '\0' || (text[i] != tolower((unsigned char)word.at[i]) &&
                                (strchr("._-", text[i]) == NULL || strchr("._-", word.at[i]) == NULL)))
            return false;
    }
    return word.length > 0 && text[word.length] == '.';
}

/* Finds the longest name in `list` ("NAME" or "NAME:...") that loosely matches the start of `text` and is
 * followed by an option key, and writes that spelling into `text`. Returns the rest after the name and its
 * dot. */
static char *respell(char *text, const char *list)
{
    struct str best = STR_LITERAL("");
    struct str item;

    for (struct str rest = str_items(str_of(list)); str_next_item(&rest, &item);) {
        const char *colon = memchr(item.at, ':', item.length);
        bool leaves_option = false;

        if (colon != NULL)
            item = properties_trim(str_of_bytes(item.at, (size_t)(colon - item.at)));
        if (item.length <= best.length || !begins_loosely(text, item))
            continue;
        for (const char *dot = text + item.length; dot != NULL; dot = strchr(dot + 1, '.'))
            leaves_option = leaves_option || options_find(dot + 1) != NULL || kafka_key_find(dot + 1) != NULL;
        if (leaves_option)
            best = item;
    }
    for (size_t i = 0; i < best.length; i++)
        text[i] = (char)tolower((unsigned char)best.at[i]);
    return best.length == 0 ? text : text + best.length + 1;
}

/* Users write the listener SASL_SSL and the mechanism SCRAM-SHA-512 with single underscores, which Kafka's
 * rule turns into dots. Such a setting would match no listener, so a restriction in it would be lost. */
static const char *respell_listener_key(struct environment *environment, const char *key)
{
    const struct broker_options *options = environment->options;
    char *copy = arena_str_dup(environment->arena, str_of(key));
    const char *names = environment_text(
        environment, "%s,%s,%s,%s,SASL_SSL,SASL_PLAINTEXT", options->listeners, options->advertised_listeners,
        options->listener_security_protocol_map, options->controller_listener_names);

    if (copy == NULL)
        return key;
    respell(respell(copy + strlen(LISTENER_PREFIX), names), "SCRAM-SHA-256,SCRAM-SHA-512");
    return copy;
}

/* ---- reading ---- */

static bool is_meaningful(struct environment *environment, const char *name)
{
    const struct special_name *special = find_special_name(name);

    if (special != NULL)
        return special->kind == ALIAS || special->kind == LATER;
    return environment_is_java(name) ||
           (without_prefix(name) != NULL &&
            options_find_base(environment_key(environment, without_prefix(name))) != NULL);
}

/* NAME_FILE=PATH sets NAME to the content of that file, and overrides NAME itself. */
static void read_variables_in_files(struct environment *environment)
{
    for (size_t i = 0; i < environment->count; i++) {
        struct variable *variable = &environment->variables[i];
        const char *name;
        const char *value;

        if (variable->value[0] == '\0' || fnmatch("*" FILE_SUFFIX, variable->name, 0) != 0 ||
            is_meaningful(environment, variable->name))
            continue;
        name = environment_text(environment, "%.*s", (int)(strlen(variable->name) - strlen(FILE_SUFFIX)),
                                variable->name);
        if (!is_meaningful(environment, name))
            continue;
        value = environment_file(environment, environment_path(environment, variable->value), variable->name);
        for (size_t k = 0; k < environment->count; k++) {
            if (strcmp(environment->variables[k].name, name) == 0)
                environment->variables[k].name = "";
        }
        *variable = (struct variable){
            .name = value == NULL ? "" : name, .value = value == NULL ? "" : value, .is_from_file = true};
    }
}

struct environment *environment_new(char *const *variables, struct broker_options *options,
                                    struct buf *messages)
{
    struct arena *arena = arena_new(ARENA_BYTES);
    struct environment *environment = arena == NULL ? NULL : arena_alloc_zero(arena, sizeof *environment);
    const char *root;
    size_t count = 0;

    while (variables[count] != NULL)
        count++;
    if (environment != NULL)
        *environment = (struct environment){.variables = arena_array(arena, count, sizeof(struct variable)),
                                            .options = options,
                                            .messages = messages,
                                            .arena = arena};
    if (environment == NULL || environment->variables == NULL) {
        arena_free(arena);
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        const char *equals = strchr(variables[i], '=');

        if (equals != NULL)
            environment->variables[environment->count++] = (struct variable){
                .name = environment_text(environment, "%.*s", (int)(equals - variables[i]), variables[i]),
                .value = equals + 1};
    }
    root = environment_get(environment, "PENSTOCK_IMAGE_ROOT");
    environment->is_image = root != NULL;
    environment->root = root == NULL || strcmp(root, "/") == 0 ? "" : root;
    read_variables_in_files(environment);
    for (size_t i = 0; i < environment->count; i++) {
        const char *name = environment->variables[i].name;
        const struct special_name *special = find_special_name(name);

        if (text_starts_with(name, BITNAMI_PREFIX) || (special != NULL && special->is_bitnami))
            environment->is_bitnami = true;
    }
    return environment;
}

void environment_free(struct environment *environment)
{
    if (environment != NULL)
        arena_free(environment->arena);
}

/* In a rule for users' names, \$1 is the text $1, and not the first group. */
static bool rule_escapes_its_group(const char *key, const char *rules)
{
    if (!text_ends_with(key, "principal.mapping.rules") && !text_ends_with(key, "principal.to.local.rules"))
        return false;
    for (const char *at = rules; (at = strchr(at, '\\')) != NULL && at[1] != '\0'; at += 2) {
        if (at[1] == '$' && isdigit((unsigned char)at[2]))
            return true;
    }
    return false;
}

/* Kafka's images paste each variable into a properties file, so its value has that format's escapes. A
 * backslash that Java would drop is refused: \w could mean a class or a letter, and a wrong mapping rule lets
 * a user escape a deny. */
static void set_from_variable(struct environment *environment, const char *key,
                              const struct variable *variable)
{
    const char *stray;
    char *value;

    if (variable->is_from_file || strchr(variable->value, '\\') == NULL ||
        text_starts_with(key, "penstock.") || text_starts_with(key, "schema.registry.")) {
        environment_set(environment, key, variable->value, variable->name);
        return;
    }
    value = arena_alloc(environment->arena, strlen(variable->value) + 1);
    if (value == NULL) {
        environment_note_status(environment, PST_NOMEM);
        return;
    }
    stray = properties_unescape(str_of(variable->value), value);
    if (stray != NULL) { /* the value may be secret, so the message quotes none of it */
        environment_refuse(
            environment, variable->name,
            "the backslash at byte %td of the value begins no escape of Java's properties. "
            "Remove it, as Kafka's images do, or double it if the setting needs a backslash there",
            stray - variable->value + 1);
        return;
    }
    if (rule_escapes_its_group(key, value)) {
        environment_refuse(environment, variable->name,
                           "\\\\$1 would put the text $1 into each user's name, so that all have the same. "
                           "Write $1 for the group, or \\\\\\\\$1 for a backslash and the group");
        return;
    }
    buf_printf(environment->messages,
               SEVERITY_NOTE "%s: its backslashes are read as escapes, as in Kafka's images\n",
               variable->name);
    environment_set(environment, key, value, variable->name);
}

static void read_secret(struct environment *environment, const struct variable *variable,
                        const struct special_name *special)
{
    const char *value =
        environment_text(environment, "%s/etc/kafka/secrets/%s", environment->root, variable->value);

    if (special->kind == SECRET_VALUE)
        value = environment_file(environment, value, variable->name);
    if (value != NULL)
        environment_set(environment, special->text, value, variable->name);
}

static void read_special(struct environment *environment, const struct variable *variable,
                         const struct special_name *special)
{
    switch (special->kind) {
    case ALIAS:
        set_from_variable(environment, special->text, variable);
        break;
    case SECRET_PATH:
    case SECRET_VALUE:
        read_secret(environment, variable, special);
        break;
    case HARMLESS:
    case MISSING:
        buf_printf(environment->messages, "%s%s has no effect: %s\n",
                   special->kind == MISSING ? SEVERITY_WARNING : SEVERITY_NOTE, variable->name,
                   special->text);
        break;
    case REFUSED:
        environment_refuse(environment, variable->name, "%s", special->text);
        break;
    case LATER:
    case FOREIGN:
        break;
    }
}

static void read_setting_variable(struct environment *environment, const struct variable *variable)
{
    const char *name = without_prefix(variable->name);
    const char *key = environment_key(environment, name);
    const char *plain = environment_get(environment, environment_text(environment, PREFIX "%s", name));

    if (text_starts_with(variable->value, "tcp://") && fnmatch("*_PORT", variable->name, 0) == 0)
        return; /* set by Kubernetes */
    if (environment->is_bitnami && strcmp(variable->name, "KAFKA_LOG_DIR") == 0) {
        buf_append_text(environment->messages,
                        SEVERITY_NOTE "KAFKA_LOG_DIR has no effect: beside Bitnami's variables it "
                                      "names the directory of log4j, and not log.dir\n");
        return;
    }
    if (text_starts_with(variable->name, BITNAMI_PREFIX) && plain != NULL) {
        if (strcmp(plain, variable->value) != 0)
            buf_printf(environment->messages,
                       SEVERITY_WARNING "%s has no effect: " PREFIX "%s overrides it\n", variable->name,
                       name);
        return;
    }
    if (text_starts_with(key, LISTENER_PREFIX))
        key = respell_listener_key(environment, key);
    set_from_variable(environment, key, variable);
}

/* A later pass overrides an earlier one, or needs its options. */
enum pass { PASS_PROVIDERS, PASS_ALIASES, PASS_SETTINGS, PASS_SECRETS, PASS_LISTENERS, PASS_COUNT };

static enum pass pass_of(const char *name, const struct special_name *special)
{
    if (special != NULL)
        return special->kind == SECRET_PATH || special->kind == SECRET_VALUE ? PASS_SECRETS : PASS_ALIASES;
    if (without_prefix(name) == NULL)
        return PASS_ALIASES;
    if (text_starts_with(without_prefix(name), "CONFIG_PROVIDERS"))
        return PASS_PROVIDERS;
    return text_starts_with(without_prefix(name), "LISTENER_NAME_") ? PASS_LISTENERS : PASS_SETTINGS;
}

enum pst_status environment_read(struct environment *environment)
{
    for (unsigned pass = 0; pass < PASS_COUNT; pass++) {
        for (size_t i = 0; i < environment->count; i++) {
            const struct variable *variable = &environment->variables[i];
            const struct special_name *special = find_special_name(variable->name);

            if (pass_of(variable->name, special) != pass)
                continue;
            if (environment_is_java(variable->name))
                environment_read_java(environment, variable);
            else if (special != NULL && variable->value[0] != '\0')
                read_special(environment, variable, special);
            else if (special == NULL && without_prefix(variable->name) != NULL)
                read_setting_variable(environment, variable);
        }
    }
    return environment->status;
}

enum pst_status environment_complete(struct environment *environment)
{
    struct listener_addresses listeners;

    environment_apply_defaults(environment);
    /* options_check reports invalid listeners */
    if (listeners_with_controllers(environment->options, &listeners)) {
        environment_apply_bitnami(environment, &listeners);
        environment_check_java(environment, &listeners);
    }
    return environment->status;
}

void environment_announce(void)
{
    const char *text = getenv("PENSTOCK_READY_TEXT");
    char line[PIPE_BUF];

    if (text == NULL)
        return;
    snprintf(line, sizeof line, "%.*s\n", (int)sizeof line - 2, text);
    log_buffer_add(str_of(line), LOG_LINE_ORDINARY);
}
