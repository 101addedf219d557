#include "broker/core/options/cmdline.h"

#include "broker/core/options/environment.h"
#include "broker/core/options/jaas_file.h"
#include "broker/core/options/options_set.h"
#include "common/str.h"
#include "common/text/severity.h"

#include <stdlib.h>
#include <unistd.h>

#define VALUE_BYTES_MAX 65536

const char cmdline_help[] =
    "usage: penstockd [-c FILE] [--join HOST:PORT] [--set KEY=VALUE]...\n"
    "\n"
    "Runs the Penstock broker in the foreground.\n"
    "\n"
    "  -c, --config FILE     read options from a properties file (Kafka's keys and units)\n"
    "      --set KEY=VALUE   set one option, overriding the file; may be repeated\n"
    "      --join HOST:PORT  join the cluster of the controller at this address, as a broker\n"
    "      --environment     also read KAFKA_... variables, as Kafka's container images do\n"
    "      --check-config    check the options, keys and certificates, and exit\n"
    "      --sample-config   print every option with its default and description\n"
    "      --version         print the version\n"
    "  -h, --help            print this help\n"
    "\n"
    "By default the broker listens on 127.0.0.1:9092 and stores its data in /var/lib/penstock (as root) or\n"
    "~/.local/share/penstock.  SIGTERM and SIGINT stop it cleanly.  SIGHUP reloads the configuration.\n"
    "\n"
    "With process.roles=broker,controller and several nodes in controller.quorum.voters, penstockd also\n"
    "runs one of the cluster's controllers, which needs Java.\n"
    "\n"
    "Exit status: 0 after a clean stop, 1 if the broker cannot start, stop cleanly or complete its\n"
    "backup, and 2 for bad options.\n"
    "\n"
    "Examples:\n"
    "  penstockd\n"
    "  penstockd --set listeners=PLAINTEXT://127.0.0.1:9092 --set log.dirs=/var/lib/penstock\n"
    "  penstockd -c /etc/penstock/penstock.properties\n"
    "  penstockd --join 127.0.0.1:9093 --set node.id=2\n"
    "  penstockd --sample-config > penstock.properties\n";

static bool set_option_pair(struct broker_options *options, const char *pair, struct buf *messages)
{
    const char *equals = strchr(pair, '=');
    char *key;
    enum pst_status status;

    if (equals == NULL || equals == pair) {
        buf_printf(messages, SEVERITY_ERROR "--set %s: expected KEY=VALUE\n", pair);
        return false;
    }
    key = str_dup(str_of_bytes(pair, (size_t)(equals - pair)));
    status = key == NULL ? PST_NOMEM : options_set_written(options, key, equals + 1, "--set", messages);
    free(key);
    return status == PST_OK;
}

/* --join sets the two options that a broker in a cluster needs. */
static bool join_controllers(struct broker_options *options, const char *controllers, struct buf *messages)
{
    if (controllers[0] == '\0') {
        buf_append_text(messages, SEVERITY_ERROR "--join: expected HOST:PORT of a controller\n");
        return false;
    }
    return options_set(options, "process.roles", "broker", "--join", messages) == PST_OK &&
           options_set(options, "controller.quorum.bootstrap.servers", controllers, "--join", messages) ==
               PST_OK;
}

/* Warns of each value in the file that `where` overrides, because the file would mislead its reader. */
static void warn_of_overrides(const struct broker_options *file, const struct broker_options *options,
                              const char *where, struct buf *messages)
{
    unsigned count;
    const struct option_row *rows = options_rows(&count);
    struct buf there, here;

    for (unsigned i = 0; i < count; i++) {
        if (!options_is_set(file, &rows[i]))
            continue;
        buf_init(&there, VALUE_BYTES_MAX);
        buf_init(&here, VALUE_BYTES_MAX);
        options_format(file, &rows[i], &there);
        options_format(options, &rows[i], &here);
        if (!str_equal(buf_view(&there), buf_view(&here))) {
            if (options_is_hidden(file, &rows[i], rows[i].key) ||
                options_is_hidden(options, &rows[i], rows[i].key))
                buf_printf(messages, SEVERITY_WARNING "%s: %s overrides the file's value\n", where,
                           rows[i].key);
            else
                buf_printf(messages, SEVERITY_WARNING "%s: %s=%.*s overrides the file's %.*s\n", where,
                           rows[i].key, STR_FORMAT(buf_view(&here)), STR_FORMAT(buf_view(&there)));
        }
        buf_free(&there);
        buf_free(&here);
    }
}

/* Returns the value of "--set x" or "--set=x", or NULL if argv[*i] is another argument. */
static const char *argument_value(int argc, char **argv, int *i, const char *name)
{
    size_t length = strlen(name);

    if (strncmp(argv[*i], name, length) == 0 && argv[*i][length] == '=')
        return argv[*i] + length + 1;
    if (strcmp(argv[*i], name) != 0)
        return NULL;
    return *i + 1 < argc ? argv[++*i] : "";
}

static bool has_argument(int argc, char **argv, const char *name)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], name) == 0)
            return true;
    }
    return false;
}

/* Returns the file of the next -c after argv[*i], or NULL. */
static const char *next_file_argument(int argc, char **argv, int *i)
{
    const char *value;

    while (++*i < argc) {
        if ((value = argument_value(argc, argv, i, "-c")) != NULL ||
            (value = argument_value(argc, argv, i, "--config")) != NULL)
            return value;
        if (strcmp(argv[*i], "--set") == 0 || strcmp(argv[*i], "--join") == 0)
            ++*i;
    }
    return NULL;
}

static bool read_files(int argc, char **argv, struct broker_options *options, struct buf *messages)
{
    const char *file;

    for (int i = 0; (file = next_file_argument(argc, argv, &i)) != NULL;)
        if (options_load(options, file, messages) != PST_OK)
            return false;
    return true;
}

void cmdline_list_files(int argc, char **argv, struct buf *to)
{
    const char *file;

    for (int i = 0; (file = next_file_argument(argc, argv, &i)) != NULL;) {
        char *path = realpath(file, NULL);

        buf_printf(to, "%s\n", path != NULL ? path : file);
        free(path);
    }
}

/* Reads mounted files, the files of -c, and variables; each overrides the earlier ones. *ret_before gets a
 * copy of the result. */
static bool read_files_and_variables(int argc, char **argv, struct environment *environment,
                                     struct broker_options *options, struct broker_options *ret_before,
                                     struct buf *messages)
{
    if ((environment != NULL && environment_read_files(environment) != PST_OK) ||
        !read_files(argc, argv, options, messages) || options_copy(ret_before, options) != PST_OK)
        return false;
    if (environment == NULL)
        return true;
    if (environment_read(environment) != PST_OK)
        return false;
    warn_of_overrides(ret_before, options, "a variable", messages);
    return options_copy(ret_before, options) == PST_OK;
}

static enum cmdline_action read_arguments(int argc, char **argv, struct broker_options *options,
                                          struct buf *messages)
{
    enum cmdline_action action = CMDLINE_RUN;
    const char *value;

    for (int i = 1; i < argc; i++) {
        if ((value = argument_value(argc, argv, &i, "--set")) != NULL) {
            if (!set_option_pair(options, value, messages))
                return CMDLINE_ERROR;
        } else if ((value = argument_value(argc, argv, &i, "--join")) != NULL) {
            if (!join_controllers(options, value, messages))
                return CMDLINE_ERROR;
        } else if (argument_value(argc, argv, &i, "-c") != NULL ||
                   argument_value(argc, argv, &i, "--config") != NULL ||
                   strcmp(argv[i], "--environment") == 0) {
            continue;
        } else if (strcmp(argv[i], "--check-config") == 0) {
            action = CMDLINE_CHECK;
        } else if (strcmp(argv[i], "--sample-config") == 0) {
            action = CMDLINE_SAMPLE;
        } else if (strcmp(argv[i], "--version") == 0) {
            action = CMDLINE_VERSION;
        } else if (strcmp(argv[i], "-h") == 0 || strcmp(argv[i], "--help") == 0) {
            action = CMDLINE_HELP;
        } else if (argument_value(argc, argv, &i, "--override") != NULL) {
            buf_append_text(messages,
                            SEVERITY_ERROR "--override is a flag of Apache Kafka; use --set KEY=VALUE\n");
            return CMDLINE_ERROR;
        } else {
            buf_printf(messages, SEVERITY_ERROR "unknown argument '%s'; %s\n", argv[i],
                       text_ends_with(argv[i], ".properties") ? "name a file with -c FILE"
                                                              : "see penstockd --help");
            return CMDLINE_ERROR;
        }
    }
    return action;
}

enum cmdline_action cmdline_read(int argc, char **argv, struct broker_options *options, struct buf *messages)
{
    enum cmdline_action action = CMDLINE_ERROR;
    bool uses_environment = has_argument(argc, argv, "--environment");
    struct environment *environment = uses_environment ? environment_new(environ, options, messages) : NULL;
    struct broker_options file;

    /* Files are read first, wherever -c stands among the arguments. */
    if (options_init(&file) == PST_OK && (environment != NULL || !uses_environment) &&
        read_files_and_variables(argc, argv, environment, options, &file, messages))
        action = read_arguments(argc, argv, options, messages);
    if (action != CMDLINE_ERROR)
        warn_of_overrides(&file, options, "--set", messages);
    if ((action == CMDLINE_RUN || action == CMDLINE_CHECK) &&
        ((environment != NULL && environment_complete(environment) != PST_OK) ||
         jaas_file_apply(options, messages) != PST_OK))
        action = CMDLINE_ERROR;
    if (action == CMDLINE_ERROR && options->lacks_file && !has_argument(argc, argv, "--check-config"))
        action = CMDLINE_LACKS_FILE;
    environment_free(environment);
    options_free(&file);
    return action;
}
