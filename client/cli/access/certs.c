/* penstock certs: creates a private CA, and the certificates and settings that brokers and clients need
 * for TLS.  This file reads the flags, finds their defaults, and orders the steps. */
#include "client/cli/access/certs_internal.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"
#include "client/cli/core/print.h"
#include "common/str.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
    "usage: penstock certs [OPTION]... DIRECTORY\n"
    "\n"
    "Creates TLS certificates signed by your own CA, for tests and small sites.  The first run writes:\n"
    "\n"
    "  ca.pem                 the CA certificate, which brokers and clients trust\n"
    "  ca-key.pem             the CA's key; keep it away from brokers and clients\n"
    "  broker.pem             the broker's key and certificate\n"
    "  broker.properties      the broker's settings, for penstockd -c\n"
    "  client.pem             a client's key and certificate\n"
    "  client.properties      that client's settings, for -F and Java\n"
    "  client.kcat            the same for kcat -F and librdkafka\n"
    "  client.json            the same for kafka-python\n"
    "\n"
    "With --user, clients authenticate with SASL/SCRAM instead, and ACLs control access.  The first user\n"
    "is a super user.  USER.properties, USER.kcat and USER.json hold its generated password.\n"
    "\n"
    "With --nodes, nodeID.pem and nodeID.properties replace the broker's files.  The first three nodes\n"
    "also run the controllers.  A node uses its port and the next two.  Copy its files and ca.pem to the\n"
    "same directory on its machine.  An existing broker.properties is the template, and a longer list\n"
    "adds nodes.\n"
    "A node whose host has changed gets a new certificate, and the files get its new address.\n"
    "Among themselves the nodes use an internal CA, which signs nothing for clients.\n"
    "\n"
    "Later runs add certificates signed by the same CA.\n";

static const char examples[] = "  penstock certs tls\n"
                               "  penstock certs safe --user admin --host broker.example.com\n"
                               "  penstock certs tls --broker kafka-2 --host kafka-2.example.com,10.0.0.2\n"
                               "  penstock certs nodes --user admin --nodes kafka-1,kafka-2,kafka-3\n"
                               "  penstock certs tls --client alice\n"
                               "  penstock certs tls --client alice --replace\n";

#define DATA "data"

/* ---- the command line ---- */

static bool take_hosts(void *arg, const char *hosts)
{
    struct certs *certs = arg;
    struct str list = str_of(hosts), host;

    while (str_next_item(&list, &host)) {
        struct in6_addr address;
        char *text = str_dup(host);
        bool valid = text != NULL &&
                     (inet_pton(AF_INET6, text, &address) == 1 ||
                      (text[0] != 0 && strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                                    "0123456789.-_*") == host.length));

        free(text);
        if (!valid) {
            cli_error(&certs->cli, "--host %s: '%.*s' is neither a host name nor an IP address", hosts,
                      STR_FORMAT(host));
            return false;
        }
    }
    if (!cli_list_append(&certs->cli, &certs->given_hosts, hosts))
        return false;
    certs->hosts = certs->given_hosts;
    return true;
}

static bool take_broker_name(void *arg, const char *name)
{
    struct certs *certs = arg;

    certs->broker = name;
    return out_dir_check_name(&certs->cli, name);
}

static bool take_client_name(void *arg, const char *name)
{
    struct certs *certs = arg;

    certs->client = name;
    return out_dir_check_name(&certs->cli, name);
}

static bool take_user_name(void *arg, const char *name)
{
    struct certs *certs = arg;

    certs->user = name;
    return out_dir_check_name(&certs->cli, name);
}

static bool take_promoted_settings(void *arg, const char *path)
{
    struct certs *certs = arg;

    if (certs->settings_count == SETTINGS_FILES_MAX) {
        cli_error(&certs->cli, "--settings: give at most %u files", SETTINGS_FILES_MAX);
        return false;
    }
    certs->settings[certs->settings_count++] = path;
    return true;
}

static const struct cli_flag flags[] = {
    {'H', "host", "NAME,...", CLI_EACH(take_hosts), NULL,
     "the names and addresses that clients use to reach the broker; the first is advertised (default: those "
     "of its certificate, else this machine's)"},
    {0, "broker", "NAME", CLI_CALL(take_broker_name), NULL, "create only this broker's files"},
    {0, "client", "NAME", CLI_CALL(take_client_name), NULL,
     "create only this client's files; NAME is its user name"},
    {0, "user", "NAME", CLI_CALL(take_user_name), NULL, "require SASL, and create this first user"},
    {'d', "data", "DIR,...", CLI_TEXT(struct certs, data), NULL,
     "all of the broker's log.dirs, new or existing, and its metadata.log.dir; the broker must be stopped "
     "for --user (default with "
     "--user: the existing log.dirs, else data, beside the certificates)"},
    {0, "nodes", "HOST,...", CLI_TEXT(struct certs, node_text), NULL,
     "create the files of a cluster on these machines; each is [ID@]HOST[:PORT]"},
    {0, "cluster-id", "ID", CLI_TEXT(struct certs, cluster_id), NULL,
     "with --nodes, the id of a promoted broker's cluster (default: a new one)"},
    {0, "settings", "FILE", CLI_EACH(take_promoted_settings), NULL,
     "with --cluster-id, a file that the promoted broker ran with; may be repeated (default: "
     "broker.properties)"},
    {0, "port", "N", CLI_NUMBER(struct certs, port, 1, 65535), NULL,
     "the port in the settings (default: the existing one, else 9093)"},
    {0, "days", "N", CLI_NUMBER(struct certs, days, 1, CA_DAYS), NULL,
     "validity in days (default: 730; the CA is valid for 10 years)"},
    {0, "replace", NULL, CLI_SWITCH(struct certs, replace), NULL,
     "replace existing certificates, and keep the broker's settings unless a flag changes them; a running "
     "broker reloads its certificate"},
};

/* ---- defaults ---- */

/* Reads the settings of an earlier run, which stay in effect unless a flag changes them. */
static bool adopt_old_settings(struct certs *certs)
{
    const struct broker_file *old = &certs->old;

    if (!broker_file_read(&certs->dir, certs->broker != NULL ? certs->broker : "broker", &certs->old))
        return false;
    certs->host_given = certs->hosts != NULL;
    certs->port_given = certs->port != 0;
    if (!certs->port_given)
        certs->port = old->port != 0 ? old->port : CERTS_DEFAULT_PORT;
    if (certs->broker != NULL && old->has_custom_listeners && (certs->host_given || certs->port_given) &&
        (certs->user == NULL || old->has_sasl) && !certs->cli.quiet)
        cli_error(&certs->cli,
                  "%s.properties has custom listeners; update listeners and advertised.listeners yourself",
                  certs->broker);
    return true;
}

/* Without --data, the user is created in the existing directories.  Root does not let the owner of the
 * settings choose another user's data. */
static bool adopt_old_data(struct certs *certs)
{
    const char *log_dirs = certs->old.log_dirs;
    struct stat owner;
    bool is_separate =
        certs->old.metadata_log_dir[0] != '\0' && offline_has_only_metadata(certs->old.metadata_log_dir);

    offline_find_metadata(is_separate || log_dirs[0] == '\0' ? certs->old.metadata_log_dir : log_dirs,
                          certs->metadata_dir);
    if (!ownership_find(&certs->cli, certs->metadata_dir, &owner))
        return false;
    if (certs->metadata_dir[0] != '/' ||
        (out_dir_is_foreign(&certs->dir) && owner.st_uid != certs->dir.info.st_uid)) {
        cli_error(&certs->cli, "%s.properties has log.dirs=%s; use --data to name all data directories",
                  certs->broker, log_dirs);
        return false;
    }
    memcpy(certs->data_path, log_dirs, sizeof certs->data_path);
    return true;
}

/* Appends the absolute path of a directory, which may be new, to data_path.  A separate metadata directory
 * goes to metadata_dir instead, because a broker that had it as log.dirs would find no records there.  Sets
 * errno on failure. */
static bool append_data_dir(struct certs *certs, const char *dir)
{
    char resolved[PATH_MAX], current[PATH_MAX] = "";
    size_t used = strlen(certs->data_path);

    if (realpath(dir, resolved) != NULL)
        dir = resolved;
    else if (errno != ENOENT || dir[0] == '\0' || (dir[0] != '/' && getcwd(current, sizeof current) == NULL))
        return false;
    if (dir == resolved && offline_has_only_metadata(dir)) {
        memcpy(certs->metadata_dir, resolved, sizeof resolved);
        certs->is_metadata_separate = true;
        return true;
    }
    errno = ENAMETOOLONG;
    return (size_t)snprintf(certs->data_path + used, PATH_MAX - used, "%s%s%s%s", used > 0 ? "," : "",
                            current, current[0] != '\0' ? "/" : "", dir) < PATH_MAX - used;
}

static bool take_data_dirs(struct certs *certs)
{
    bool has_dir = false;

    for (struct str rest = str_of(certs->data), item; str_next_item(&rest, &item);) {
        char dir[PATH_MAX];
        struct stat owner;

        snprintf(dir, sizeof dir, "%.*s", STR_FORMAT(item));
        if (!ownership_find(&certs->cli, dir, has_dir ? &owner : &certs->data_owner))
            return false;
        has_dir = true;
        if (!append_data_dir(certs, dir)) {
            cli_error(&certs->cli, "--data %s: %s", dir, strerror(errno));
            return false;
        }
    }
    if (!has_dir)
        cli_error(&certs->cli, "--data needs a directory");
    return has_dir;
}

/* Sets data_path and metadata_dir. */
static bool find_data(struct certs *certs)
{
    if (certs->data == NULL && certs->user != NULL &&
        (certs->old.log_dirs[0] != '\0' || certs->old.metadata_log_dir[0] != '\0'))
        return adopt_old_data(certs);
    if (certs->data == NULL && certs->user != NULL) {
        out_dir_path(&certs->dir, DATA, "", certs->data_path);
        if (out_dir_is_for_service(&certs->dir) && !certs->cli.quiet)
            cli_error(
                &certs->cli,
                "the packaged service cannot write to %s; for the service, use --data /var/lib/penstock",
                certs->data_path);
    }
    if (certs->data != NULL && !take_data_dirs(certs))
        return false;
    if (!certs->is_metadata_separate)
        offline_find_metadata(certs->data_path, certs->metadata_dir);
    return true;
}

/* The first name is advertised: the full name if this machine has one that resolves, else localhost. */
static void put_own_hosts(const struct certs *certs, struct buf *to)
{
    const struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM};
    char own[HOST_NAME_MAX + 1] = "";
    bool named = gethostname(own, sizeof own - 1) == 0 && own[0] != '\0' && strcmp(own, "localhost") != 0;
    struct addrinfo *found = NULL;
    bool resolves = named && getaddrinfo(own, NULL, &hints, &found) == 0;

    if (resolves && found->ai_canonname != NULL && strcmp(found->ai_canonname, own) != 0 &&
        strncmp(found->ai_canonname, "localhost", strlen("localhost")) != 0)
        buf_printf(to, "%s,", found->ai_canonname);
    if (resolves) {
        buf_printf(to, "%s,", own);
        freeaddrinfo(found);
    } else if (!certs->cli.quiet && certs->broker != NULL) {
        cli_error(&certs->cli, "this machine has no name that resolves, so the broker advertises "
                               "localhost; other machines need --host NAME");
    }
    buf_append_text(to, "localhost,127.0.0.1,::1");
    if (named && !resolves)
        buf_printf(to, ",%s", own);
}

/* Without --host, uses the host names of the broker's existing certificate, or on the first run this
 * machine's names. */
static void find_hosts(struct certs *certs)
{
    FILE *file = out_dir_read(&certs->dir, certs->broker != NULL ? certs->broker : "broker", ".pem");

    if (file == NULL || !issuer_read_hosts(file, &certs->known_hosts))
        put_own_hosts(certs, &certs->known_hosts);
    if (file != NULL)
        fclose(file);
    buf_put_u8(&certs->known_hosts, 0);
    certs->hosts = (const char *)certs->known_hosts.at;
}

/* ---- the command ---- */

static int run_certs(struct certs *certs)
{
    bool default_names = certs->broker == NULL && certs->client == NULL;

    if (certs->cli.argc != 1)
        return cli_usage(&certs->cli, "expected one directory for the certificates");
    if (certs->settings_count > 0 && certs->cluster_id == NULL)
        return cli_usage(&certs->cli, "--settings needs --nodes and --cluster-id");
    if (certs->node_text != NULL)
        return certs_run_for_nodes(certs);
    if (certs->cluster_id != NULL)
        return cli_usage(&certs->cli, "--cluster-id needs --nodes");
    if (certs->user != NULL && certs->client != NULL)
        return cli_usage(&certs->cli, "give either --user (password) or --client (certificate), not both");
    if (default_names) {
        certs->broker = "broker";
        certs->client = certs->user == NULL ? "client" : NULL;
    }
    if (certs->broker != NULL && ((certs->client != NULL && strcmp(certs->broker, certs->client) == 0) ||
                                  (certs->user != NULL && strcmp(certs->broker, certs->user) == 0)))
        return cli_usage(&certs->cli, "the broker and the client need different names");
    if (!out_dir_open(&certs->dir, &certs->cli, certs->cli.argv[0], certs->replace) ||
        !certs_check_no_files(certs, certs->broker, "--broker") ||
        !certs_check_no_files(certs, certs->client, "--client") ||
        !certs_check_no_files(certs, certs->user, "--user") || !adopt_old_settings(certs) ||
        !find_data(certs))
        return CLI_FAILED;
    if (certs->old.has_sasl && default_names)
        certs->client = NULL;
    if (certs->hosts == NULL)
        find_hosts(certs);
    if (certs->known_hosts.status != PST_OK || !certs_load_or_create_ca(certs) ||
        (certs->user != NULL && !certs_make_user(certs)) ||
        (certs->broker != NULL && !certs_make_identity(certs, IDENTITY_BROKER, certs->broker)) ||
        (certs->client != NULL && !certs_make_identity(certs, IDENTITY_CLIENT, certs->client)))
        return CLI_FAILED;
    if (certs->client != NULL)
        certs_warn_of_cluster_in_directory(certs);
    return CLI_OK;
}

static const struct cli_syntax syntax = {
    .command = "certs", .usage = usage, .examples = examples, CLI_FLAGS(flags), .without = "bFXt"};

int cli_certs(int argc, char **argv)
{
    struct certs certs = {.days = CERTIFICATE_DAYS, .dir.fd = -1};
    int code = cli_read(&certs.cli, &syntax, argc, argv, &certs);

    buf_init(&certs.known_hosts, PEM_BYTES_MAX);
    certs.cli.quiet |= certs.cli.dry_run; /* out_dir_write names the files, and none is created */
    if (code == CLI_OK)
        code = run_certs(&certs);
    buf_free(&certs.old.text);
    certs_close(&certs);
    free(certs.given_hosts);
    cli_end(&certs.cli);
    return code;
}
