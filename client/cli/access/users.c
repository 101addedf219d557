/* penstock users: manages SCRAM credentials. */
#include "client/cli/access/open_listeners.h"
#include "client/cli/core/cli.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/registry_choice.h"
#include "common/os/file_ops.h"

#include "client/cli/core/offline.h"
#include "client/cli/core/password.h"
#include "client/cli/core/table.h"
#include "client/cli/ops/cli_sender.h"
#include "common/auth/scram.h"
#include "protocol/access/acl_flaws.h"
#include "protocol/access/user_names.h"
#include "protocol/error_codes.h"
#include "protocol/ops/user_allows.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
    "usage: penstock users create USER      (also changes the password of an existing user)\n"
    "       penstock users list [USER]...\n"
    "       penstock users delete USER...\n"
    "\n"
    "Users authenticate with SCRAM, so the password is never sent or stored.  At a terminal, create prompts\n"
    "for the password.  Scripts pass it on standard input, in PENSTOCK_PASSWORD or in a file.\n"
    "\n"
    "A changed password closes the connections that have logged in with the old one.  delete also removes\n"
    "the ACLs that allow the user something, and stops the filtered topics, delay topics and dead letters\n"
    "that the user has set up.\n";

static const char examples[] = "  echo 'correct horse' | penstock users create alice\n"
                               "  penstock users list\n"
                               "  penstock users delete alice\n";

struct users {
    struct cli cli;
    const char *password_file;
    const char *data;
    const char *client_files;
    int mechanism; /* 0: both */
    int64_t iterations;
    int64_t node;
};

static const int mechanisms[] = {PST_SCRAM_SHA_256, PST_SCRAM_SHA_512};
#define MECHANISM_COUNT (sizeof mechanisms / sizeof mechanisms[0])

static bool take_mechanism(void *arg, const char *name)
{
    struct users *users = arg;
    enum scram_mechanism mechanism;

    if (!scram_mechanism_find(str_of(name), &mechanism)) {
        cli_error(&users->cli, "--mechanism %s: expected SCRAM-SHA-256 or SCRAM-SHA-512", name);
        return false;
    }
    users->mechanism = (int)mechanism;
    return true;
}

static const struct cli_flag flags[] = {
    {0, "password-file", "FILE", CLI_TEXT(struct users, password_file), "create",
     "read the password from the first line of FILE"},
    {0, "client-files", "DIRECTORY", CLI_TEXT(struct users, client_files), "create",
     "generate the password, and write the user's settings for Java, kcat and Python into DIRECTORY, with a "
     "copy of the CA certificate"},
    {'m', "mechanism", "NAME", CLI_CALL(take_mechanism), "create,delete",
     "only SCRAM-SHA-256 or SCRAM-SHA-512 (default: both); the other mechanism keeps its password"},
    {'i', "iterations", "N", CLI_NUMBER(struct users, iterations, SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX),
     "create", "hash iterations, 4096 (default) to 16384"},
    {'d', "data", "DIRECTORY", CLI_TEXT(struct users, data), "create,delete",
     "work on a new data directory or that of a stopped broker, to create the first user or to recover "
     "access"},
    {0, "node-id", "ID", CLI_NUMBER(struct users, node, 0, INT32_MAX), "create,delete",
     "the node.id for a new --data directory (default: 1)"},
};

static bool is_meant(const struct users *users, int mechanism)
{
    return users->mechanism == 0 || users->mechanism == mechanism;
}

static void report_missing_user(const struct users *users, const char *name)
{
    cli_error(&users->cli, "%s: there is no such user; penstock users list shows the existing ones", name);
}

/* ---- through a broker ---- */

/* Fetches the user's mechanisms, one bit for each. Returns false after printing an error. */
static bool find_credentials(const struct users *users, const char *name, unsigned *ret)
{
    const struct pst_users *found;
    struct pst_error error;
    bool done = true;

    *ret = 0;
    if (pst_describe_users(users->cli.client, &name, 1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_error(&users->cli, name, &error);
        return false;
    }
    for (size_t i = 0; i < found->count; i++) {
        const struct pst_user *user = &found->users[i];

        for (size_t k = 0; k < user->credential_count; k++)
            *ret |= 1u << user->credentials[k].mechanism;
        if (user->code != 0 && user->code != KAFKA_RESOURCE_NOT_FOUND) {
            cli_report_code(&users->cli, user->code, user->text, "%s", name);
            done = false;
        }
    }
    pst_result_free(found);
    return done;
}

/* Sets the password for the mechanisms in `which`, or deletes their credentials if `password` is NULL. */
static bool alter_user(const struct users *users, const char *name, const char *password, unsigned which)
{
    struct pst_password_change changes[MECHANISM_COUNT];
    struct pst_error error = {0};
    size_t count = 0;

    if (users->cli.dry_run)
        return true;
    for (size_t i = 0; i < MECHANISM_COUNT; i++)
        if ((which >> mechanisms[i] & 1) != 0)
            changes[count++] = (struct pst_password_change){.user = name,
                                                            .mechanism = mechanisms[i],
                                                            .iterations = (int32_t)users->iterations,
                                                            .password = password};
    if ((password == NULL ? pst_delete_passwords : pst_alter_users)(users->cli.client, changes, count,
                                                                    CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&users->cli, name, &error);
        return false;
    }
    for (size_t i = 0; i < count; i++)
        if (changes[i].outcome.code != 0) {
            cli_report_code(&users->cli, changes[i].outcome.code, changes[i].outcome.text, "%s", name);
            return false;
        }
    return true;
}

static unsigned meant_mechanisms(const struct users *users)
{
    unsigned meant = 0;

    for (size_t i = 0; i < MECHANISM_COUNT; i++)
        meant |= is_meant(users, mechanisms[i]) ? 1u << mechanisms[i] : 0;
    return meant;
}

static bool alter_offline(const struct users *users, const char *name, const char *password,
                          unsigned *ret_before)
{
    const struct offline_user user = {.data = users->data,
                                      .node = (int32_t)users->node,
                                      .name = name,
                                      .mechanism = users->mechanism,
                                      .password = password,
                                      .iterations = (int32_t)users->iterations,
                                      .ret_mechanisms = ret_before};

    return offline_user_alter(&users->cli, &user);
}

/* ---- --client-files ---- */

#define REGISTRIES_BYTES_MAX 16384u
#define CA_FILE_BYTES_MAX    (4u << 20)

/* Copies the CAs that this command trusts to ca.pem. Sets *ret_copied to false if the command trusts the
 * system's CAs. Returns false after printing an error. */
static bool copy_trusted_cas(const struct out_dir *dir, bool *ret_copied)
{
    static const char *const text_keys[] = {"ssl.truststore.certificates", "ssl.ca.pem"};
    static const char *const path_keys[] = {"ssl.truststore.location", "ssl.ca.location"};
    const char *marker = "-----BEGIN CERTIFICATE-----";
    struct buf pem;
    bool done = true;

    buf_init(&pem, CA_FILE_BYTES_MAX);
    *ret_copied = false;
    for (size_t i = 0; i < 2; i++) {
        const char *path = pst_config_get(dir->cli->config, path_keys[i]);
        size_t length;
        char *text;

        buf_append_text(&pem, pst_config_get(dir->cli->config, text_keys[i]));
        *ret_copied |= path[0] != '\0' || pem.length > 0;
        if (path[0] != '\0' && file_read_all(path, CA_FILE_BYTES_MAX, &text, &length) == PST_OK) {
            buf_append(&pem, text, length);
            free(text);
        }
    }
    if (*ret_copied && (memmem(buf_view(&pem).at, pem.length, marker, strlen(marker)) == NULL ||
                        memmem(pem.at, pem.length, "PRIVATE KEY", strlen("PRIVATE KEY")) != NULL)) {
        cli_error(dir->cli, "--client-files needs the CA in a PEM file that holds no key; name one with "
                            "ssl.truststore.location");
        done = false;
    } else if (*ret_copied) {
        done = out_dir_write(dir, "ca", ".pem", 0644, NULL, &pem);
    }
    buf_free(&pem);
    return done;
}

/* The files name the CA by a relative path, because they are meant for another machine. */
static bool add_in_out_dir(const struct users *users, const char *name, const struct out_dir *dir)
{
    const char *protocol = pst_config_get(users->cli.config, "security.protocol");
    char password[PASSWORD_GENERATED_LENGTH + 1];
    struct client_files files = {
        .name = name,
        .bootstrap = pst_config_get(users->cli.config, "bootstrap.servers"),
        .tls = strstr(protocol, "SSL") != NULL,
        .mechanism = pst_scram_name(users->mechanism != 0 ? users->mechanism : PST_SCRAM_SHA_512),
        .password = password};
    bool has_ca = false, done;
    struct buf registries;

    if (out_dir_has(dir, "ca-key", ".pem")) {
        cli_error(&users->cli, "%s holds the CA's key; name a directory that you can hand to %s", dir->path,
                  name);
        return false;
    }
    if (files.tls && !copy_trusted_cas(dir, &has_ca))
        return false;
    files.ca_path = has_ca ? "ca.pem" : NULL;
    buf_init(&registries, REGISTRIES_BYTES_MAX);
    cli_list_registries(&users->cli, &registries);
    buf_put_u8(&registries, 0);
    files.registry =
        registries.status == PST_OK && registries.length > 1 ? (const char *)registries.at : NULL;
    password_generate(password);
    done = alter_user(users, name, password, meant_mechanisms(users));
    if (done && !client_files_write(dir, &files)) {
        cli_error(&users->cli, "the new password of %s could not be saved; run the command again", name);
        done = false;
    }
    if (done && files.registry != NULL && !users->cli.quiet && !users->cli.json && isatty(STDERR_FILENO))
        cli_error(
            &users->cli,
            "the schema registry is at %s, and takes the same login; only %s.properties has that address",
            files.registry, name);
    explicit_bzero(password, sizeof password);
    buf_free(&registries);
    return done;
}

static bool add_with_client_files(const struct users *users, const char *name)
{
    struct out_dir dir;
    bool done =
        out_dir_open(&dir, &users->cli, users->client_files, true) && add_in_out_dir(users, name, &dir);

    out_dir_close(&dir);
    return done;
}

/* ---- verbs ---- */

static void warn_of_kept_password(const struct users *users, const char *name, unsigned before)
{
    fflush(stdout);
    for (size_t i = 0; i < MECHANISM_COUNT; i++)
        if ((before >> mechanisms[i] & 1) != 0 && !is_meant(users, mechanisms[i]))
            cli_error(&users->cli,
                      "warning: %s keeps the earlier password for %s; without -m, the command applies to "
                      "both mechanisms",
                      name, pst_scram_name(mechanisms[i]));
}

/* The user may only have wanted a second copy of the files, or may not know that the name is taken.
 * A script that supplies a password reads "changed". */
static void warn_of_replaced_password(const struct users *users, const char *name, unsigned before)
{
    fflush(stdout);
    if ((before & meant_mechanisms(users)) != 0 &&
        (users->client_files != NULL || (!users->cli.quiet && !users->cli.json && isatty(STDERR_FILENO))))
        cli_error(&users->cli,
                  "warning: %s had a password, which this %s; give the new %s to every client that logs "
                  "in as %s",
                  name, users->cli.dry_run ? "would replace" : "has replaced",
                  users->client_files != NULL ? "files" : "one", name);
}

static int add_user(void *arg)
{
    struct users *users = arg;
    const char *name = users->cli.argv[1];
    unsigned before = 0;
    bool done, is_change;

    if (scram_user_flaw(str_of(name)) != NULL)
        return cli_usage(&users->cli, "'%.100s': %s", name, scram_user_flaw(str_of(name)));
    if (users->client_files != NULL && !out_dir_check_name(&users->cli, name))
        return CLI_USAGE;
    if (acl_name_doubt(str_of(name)) != NULL)
        cli_error(&users->cli, "warning: %s: %s", name, acl_name_doubt(str_of(name)));
    if (users->client_files != NULL && (users->data != NULL || users->password_file != NULL))
        return cli_usage(
            &users->cli,
            "--client-files generates a password for a running broker: omit --data and --password-file");
    if (users->data == NULL && (!cli_connect(&users->cli) || !find_credentials(users, name, &before)))
        return CLI_FAILED;
    is_change = before != 0; /* with --data, scripts get "created" for an existing user too */
    if (users->client_files != NULL) {
        done = add_with_client_files(users, name);
    } else {
        char *password = password_read_new(&users->cli, name, users->password_file);

        done = password != NULL &&
               (users->data != NULL ? alter_offline(users, name, password, &before)
                                    : alter_user(users, name, password, meant_mechanisms(users)));
        password_free(password);
    }
    if (!done)
        return CLI_FAILED;
    cli_print_change(&users->cli, is_change ? "change" : "create", is_change ? "changed" : "created", "user",
                     name);
    warn_of_replaced_password(users, name, before);
    warn_of_kept_password(users, name, before);
    if (users->data == NULL && !cli_authenticates_as(&users->cli, name)) /* or its password is outdated now */
        warn_of_open_listeners(&users->cli);
    return CLI_OK;
}

#define ACLS_BYTES_MAX (512u << 20)

static bool remove_allows(const struct users *users, const char *name)
{
    const struct cli *cli = &users->cli;
    struct cli_sender sender = cli_sender_of(cli, CLI_TIMEOUT_MS);
    struct user_allows allows = {.sender = &sender.base,
                                 .arena = arena_new(ACLS_BYTES_MAX),
                                 .user = str_of(name),
                                 .is_sender = cli_authenticates_as(cli, name),
                                 .may_be_open = broker_may_allow_everyone(cli),
                                 .only_counts = cli->dry_run};
    enum kafka_error error = allows.arena == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : user_allows_remove(&allows);

    if (error != KAFKA_NONE)
        cli_report_code(cli, error,
                        allows.problem.length == 0 ? NULL : arena_str_dup(allows.arena, allows.problem),
                        "%s: not deleted", name);
    else if (allows.allow_count > 0 && !cli->quiet)
        cli_error(cli, "%s: %s %u %s", name, cli->dry_run ? "would remove" : "removed", allows.allow_count,
                  allows.allow_count == 1 ? "allow" : "allows");
    if (error == KAFKA_NONE && allows.deny_count > 0)
        cli_error(cli,
                  "%s: a deny takes the place of each resource's last allow, because "
                  "allow.everyone.if.no.acl.found could open that resource; see penstock acls list",
                  name);
    arena_free(allows.arena);
    return error == KAFKA_NONE;
}

static int delete_users(void *arg)
{
    struct users *users = arg;
    int code = CLI_OK;

    if (users->data == NULL && !cli_connect(&users->cli))
        return CLI_FAILED;
    for (int i = 1; i < users->cli.argc; i++) {
        const char *name = users->cli.argv[i];
        unsigned before = 0, there;
        bool done;

        if (users->data != NULL)
            done = alter_offline(users, name, NULL, &before);
        else
            done = find_credentials(users, name, &before);
        there = before & meant_mechanisms(users);
        if (done && users->data == NULL && there == 0) {
            report_missing_user(users, name);
            done = false;
        }
        if (done && users->data == NULL && cli_authenticates_as(&users->cli, name))
            done =
                cli_confirm(&users->cli, "You are authenticated as this user. If it is the only super user, "
                                         "only --data on the stopped broker restores access. Delete it?");
        if (done && users->data == NULL)
            done = (there != before || remove_allows(users, name)) && alter_user(users, name, NULL, there);
        if (done) {
            cli_print_change(&users->cli, "delete", "deleted", "user", name);
            warn_of_kept_password(users, name, before);
        } else {
            code = CLI_FAILED;
        }
    }
    return code;
}

static void add_user_row(const struct pst_user *user)
{
    struct buf *json = table_json();

    table_text(user->name);
    table_text(NULL);
    json_open(json, "mechanisms", '[');
    for (size_t i = 0; i < user->credential_count; i++) {
        const char *mechanism = pst_scram_name(user->credentials[i].mechanism);

        table_append("%s%s (%d)", i > 0 ? ", " : "", mechanism, user->credentials[i].iterations);
        json_open(json, NULL, '{');
        json_put_text(json, "mechanism", str_of(mechanism));
        json_put_number(json, "iterations", user->credentials[i].iterations);
        json_close(json, '}');
    }
    json_close(json, ']');
    table_end_row();
}

static int list_users(void *arg)
{
    struct users *users = arg;
    const char *const *names = (const char *const *)(users->cli.argv + 1);
    const struct pst_users *found;
    struct pst_error error;
    int code = CLI_OK;

    if (!cli_connect(&users->cli))
        return CLI_FAILED;
    if (pst_describe_users(users->cli.client, names, (size_t)users->cli.argc - 1, CLI_TIMEOUT_MS, &found,
                           &error) != 0) {
        cli_report_error(&users->cli, "list", &error);
        return CLI_FAILED;
    }
    table_begin(&users->cli, "*USER:user,MECHANISMS (ITERATIONS)");
    for (size_t i = 0; i < found->count; i++) {
        if (found->users[i].code == 0) {
            add_user_row(&found->users[i]);
            continue;
        }
        if (found->users[i].code == KAFKA_RESOURCE_NOT_FOUND)
            report_missing_user(users, found->users[i].name);
        else
            cli_report_code(&users->cli, found->users[i].code, found->users[i].text, "%s",
                            found->users[i].name);
        code = CLI_FAILED;
    }
    table_end();
    if (found->count == 0)
        cli_hint(&users->cli, "there are no users; create one with penstock users create USER");
    pst_result_free(found);
    return code;
}

static const struct cli_verb verbs[] = {{"create", "USER", add_user},
                                        {"list", "[USER]...", list_users},
                                        {"delete", "USER...", delete_users},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {.command = "users",
                                         .usage = usage,
                                         .examples = examples,
                                         CLI_FLAGS(flags),
                                         .without = "t",
                                         .verbs = verbs};

int cli_users(int argc, char **argv)
{
    struct users users = {.iterations = PST_SCRAM_ITERATIONS, .node = 1};

    return cli_run_command(&users.cli, &syntax, argc, argv, &users);
}
