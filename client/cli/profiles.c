/* penstock profiles: saves connection settings under a name. */
#include "client/cli/core/cli.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/profile.h"
#include "client/cli/core/registry_settings.h"
#include "client/cli/core/table.h"
#include "common/os/secret_arguments.h"
#include "protocol/settings/client_file.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define PROFILE_BYTES_MAX (1u << 20)

static const char usage[] =
    "usage: penstock profiles save NAME [-b HOST:PORT] [-F FILE] [-X KEY=VALUE]...\n"
    "       penstock profiles list\n"
    "       penstock profiles describe NAME\n"
    "       penstock profiles use (NAME | none)\n"
    "       penstock profiles delete NAME\n"
    "\n"
    "A profile holds the address and the client settings of a cluster, in a file in ~/.config/penstock\n"
    "that only you can read.  Give secrets with -F, because your shell keeps its command lines.  For\n"
    "Kerberos, set security.protocol and sasl.mechanism=GSSAPI, and run kinit or set sasl.kerberos.keytab.\n"
    "\n"
    "--profile NAME selects a profile for one command.  A command without --profile, -b and -F uses\n"
    "$PENSTOCK_PROFILE, else $PENSTOCK_BROKER, else the profile that use has chosen.\n";

static const char examples[] = "  penstock profiles save local -b 127.0.0.1:9092 -X client.id=ann\n"
                               "  penstock topics list --profile local\n"
                               "  penstock profiles use local\n"
                               "  penstock profiles delete local\n";

struct profiles {
    struct cli cli;
    bool replace;
};

static const struct cli_flag flags[] = {
    {.letter = 0,
     .name = "replace",
     .value = NULL,
     .target = CLI_SWITCH(struct profiles, replace),
     .verbs = "save",
     .help = "replace an existing profile"},
};

static int report_profile_error(const struct cli *cli, const char *path)
{
    cli_error(cli, "%s: %s", path, strerror(errno));
    return CLI_FAILED;
}

/* A profile must work in every directory, so the paths of existing files become absolute. */
static void put_profile_setting(const char *key, const char *value, struct buf *to)
{
    char *directory = NULL, *absolute = NULL;

    if (client_setting_is_path(key) && value[0] != '/' && access(value, F_OK) == 0 &&
        ((directory = getcwd(NULL, 0)) == NULL || asprintf(&absolute, "%s/%s", directory, value) < 0)) {
        absolute = NULL;
        to->status = PST_NOMEM;
    }
    client_files_put_property(to, key, absolute != NULL ? absolute : value);
    free(absolute);
    free(directory);
}

/* Calls fn once for the address and for each setting that was given. */
static void each_profile_key(const struct cli *cli,
                             void (*fn)(const char *key, const char *value, struct buf *to), struct buf *to)
{
    const char *key, *value;

    for (size_t i = 0; pst_config_describe(i, &key, NULL, NULL); i++)
        if (strcmp(key, "bootstrap.servers") == 0 || cli_has_setting(cli, key))
            fn(key, pst_config_get(cli->config, key), to);
    for (size_t i = 0; (key = cli_registry_key(i, &value)) != NULL; i++)
        if (value != NULL && cli_has_setting(cli, key))
            fn(key, value, to);
}

static bool create_profile_dir(char path[PATH_MAX])
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (access(path, F_OK) != 0 && mkdir(path, 0700) != 0 && errno != EEXIST)
            return false;
        *slash = '/';
    }
    return true;
}

static int save_profile(void *arg)
{
    struct profiles *profiles = arg;
    const struct cli *cli = &profiles->cli;
    const char *name = cli->argv[1];
    char path[PATH_MAX];
    struct out_dir dir;
    struct buf text;
    bool is_saved = false;

    if (!profile_is_name(name) || strcmp(name, "none") == 0)
        return cli_usage(cli, "the name '%s' must be up to %d letters, digits, dots and dashes, and not none",
                         name, PROFILE_NAME_BYTES - 1);
    if (!profile_path("", "", path)) {
        cli_error(cli, "set HOME or XDG_CONFIG_HOME to the absolute path of a directory");
        return CLI_FAILED;
    }
    if (!create_profile_dir(path))
        return report_profile_error(cli, path);
    if (!out_dir_open(&dir, cli, path, profiles->replace))
        return CLI_FAILED;
    buf_init(&text, PROFILE_BYTES_MAX);
    each_profile_key(cli, put_profile_setting, &text);
    if (!profiles->replace && out_dir_has(&dir, name, PROFILE_SUFFIX))
        cli_error(cli, "the profile %s exists; use --replace to replace it", name);
    else
        is_saved = out_dir_write(&dir, name, PROFILE_SUFFIX, 0600, NULL, &text);
    if (is_saved && profile_path(name, PROFILE_SUFFIX, path) &&
        fchmodat(dir.fd, strrchr(path, '/') + 1, 0600, 0) != 0)
        is_saved =
            report_profile_error(cli, path) == CLI_OK; /* the replaced file was readable by its group */
    if (text.at != NULL)
        explicit_bzero(text.at, text.length);
    buf_free(&text);
    out_dir_close(&dir);
    if (is_saved)
        cli_print_done(cli, "saved", "profile", name);
    return is_saved ? CLI_OK : CLI_FAILED;
}

/* Warns even with -q, because the next command would go to another cluster. */
static void warn_of_overriding_variable(const struct cli *cli)
{
    const char *variable = profile_overriding_variable();

    if (variable != NULL)
        cli_error(cli, "%s is set to %s, and overrides the choice of profiles use until you unset it",
                  variable, getenv(variable));
}

static int list_profiles(void *arg)
{
    const struct cli *cli = arg;
    char path[PATH_MAX], buffer[PROFILE_NAME_BYTES];
    struct str current = str_of(profile_in_effect(buffer));
    struct dirent **entries = NULL;
    int count = profile_path("", "", path) ? scandir(path, &entries, NULL, alphasort) : 0;

    if (count < 0 && errno != ENOENT)
        return report_profile_error(cli, path);
    if (count > 0)
        warn_of_overriding_variable(cli);
    table_begin(cli, "*PROFILE:profile,CURRENT");
    for (int i = 0; i < count; i++) {
        char *name = entries[i]->d_name, *suffix = strrchr(name, '.');

        if (suffix != NULL && strcmp(suffix, PROFILE_SUFFIX) == 0) {
            *suffix = '\0';
            table_text(name);
            table_text(str_equal_text(current, name) ? "yes" : "no");
            json_put_bool(table_json(), "current", str_equal_text(current, name));
            table_end_row();
        }
        free(entries[i]);
    }
    table_end();
    free(entries);
    return CLI_OK;
}

static void print_profile_setting(const char *key, const char *value, struct buf *json)
{
    if (is_secret_key(str_of(key)) ||
        (strstr(value, "://") != NULL && strchr(value, '@') != NULL)) /* a URL with a password */
        value = "(hidden)";
    if (json != NULL)
        json_put_text(json, key, str_of(value));
    else
        cli_printf(stdout, "%s=%s\n", key, value);
}

static int show_profile(void *arg)
{
    struct cli *cli = arg;

    if (!cli_load_profile(cli, cli->argv[1]))
        return CLI_FAILED;
    each_profile_key(cli, print_profile_setting, cli->json ? json_line_begin() : NULL);
    if (cli->json)
        json_line_end(stdout);
    return CLI_OK;
}

static int use_profile(void *arg)
{
    struct cli *cli = arg;
    const char *name = cli->argv[1];
    bool is_none = strcmp(name, "none") == 0;
    char link[PATH_MAX], target[PATH_MAX];

    if (!is_none && !cli_load_profile(cli, name))
        return CLI_FAILED;
    snprintf(target, sizeof target, "%s" PROFILE_SUFFIX, name);
    if (profile_path(PROFILE_CURRENT, "", link) &&
        ((unlink(link) != 0 && errno != ENOENT) || (!is_none && symlink(target, link) != 0)))
        return report_profile_error(cli, link);
    cli_print_done(cli, "using", "profile", name);
    warn_of_overriding_variable(cli);
    return CLI_OK;
}

static int delete_profile(void *arg)
{
    const struct cli *cli = arg;
    const char *name = cli->argv[1];
    char path[PATH_MAX], current[PROFILE_NAME_BYTES];

    if (!profile_is_name(name) || !profile_path(name, PROFILE_SUFFIX, path))
        return cli_usage(cli, "there is no profile '%s'", name);
    if (unlink(path) != 0 || (profile_current(current) && strcmp(current, name) == 0 &&
                              profile_path(PROFILE_CURRENT, "", path) && unlink(path) != 0))
        return report_profile_error(cli, path);
    cli_print_done(cli, "deleted", "profile", name);
    return CLI_OK;
}

static const struct cli_verb verbs[] = {{"save", "NAME", save_profile},     {"list", "", list_profiles},
                                        {"describe", "NAME", show_profile}, {"use", "NAME", use_profile},
                                        {"delete", "NAME", delete_profile}, {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {.command = "profiles",
                                         .usage = usage,
                                         .examples = examples,
                                         CLI_FLAGS(flags),
                                         .without = "Pt",
                                         .verbs = verbs};

int cli_profiles(int argc, char **argv)
{
    struct profiles profiles = {0};

    return cli_run_command(&profiles.cli, &syntax, argc, argv, &profiles);
}
