/* penstock certs: creates a private CA, and the certificates and settings that brokers and clients need
 * for TLS. */
#include "client/cli/access/certs.h"

#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include "client/cli/access/issuer.h"
#include "client/cli/core/broker_file.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/node_files.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"
#include "client/cli/core/password.h"
#include "common/auth/scram.h"
#include "common/auth/tls.h"
#include "common/str.h"
#include "common/uuid.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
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
    "With --nodes, nodeID.pem and nodeID.properties replace the broker's files.  The first three nodes also "
    "run\n"
    "the controllers.  A node uses its port and the next two.  Copy its files and ca.pem to the same "
    "directory\n"
    "on its machine.  An existing broker.properties is the template, and a longer list adds nodes.\n"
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

#define CA_DAYS            3650
#define CERTIFICATE_DAYS   730
#define PEM_BYTES_MAX      65536u
#define PORT               9093
#define DATA               "data"
#define ADDRESS_BYTES      320
#define SETTINGS_FILES_MAX 16u

struct certs {
    struct cli cli;
    const char *broker, *client; /* names of the certificates to create, or NULL */
    const char *user;            /* the first SASL user; NULL if clients authenticate with certificates */
    const char *hosts;           /* the broker's host names and addresses */
    struct buf known_hosts;
    const char *data;            /* --data, or NULL */
    char data_path[PATH_MAX];    /* absolute paths with commas; "" if the run sets no log.dirs */
    char metadata_dir[PATH_MAX]; /* the directory that gets the user */
    bool is_metadata_separate;   /* metadata_dir is the broker's metadata.log.dir, and not in data_path */
    struct stat data_owner;      /* of --data; all zero without the flag */
    struct broker_file old;      /* the settings from an earlier run */
    bool host_given, port_given;
    const char *node_text, *cluster_id;       /* --nodes and --cluster-id, or NULL */
    const char *bootstrap;                    /* the addresses of a cluster; NULL for a single broker */
    const char *settings[SETTINGS_FILES_MAX]; /* --settings */
    unsigned settings_count;
    int64_t days;
    int64_t port;
    bool replace;
    struct out_dir dir;
    struct identity ca;
};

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
    certs->hosts = hosts;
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
    {'H', "host", "NAME,...", CLI_CALL(take_hosts), NULL,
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
    {0, "settings", "FILE", CLI_CALL(take_promoted_settings), NULL,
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

/* ---- files ---- */

/* Checks for existing files before anything is written. */
static bool check_no_files(const struct certs *certs, const char *name, const char *option)
{
    if (name == NULL || certs->replace ||
        (!out_dir_has(&certs->dir, name, ".pem") && !out_dir_has(&certs->dir, name, ".properties")))
        return true;
    cli_error(&certs->cli,
              "%s/%s%s already exists; use --replace to replace it, or %s NAME to create another",
              certs->dir.path, name, out_dir_has(&certs->dir, name, ".pem") ? ".pem" : ".properties", option);
    return false;
}

/* ---- settings that go with the certificates ---- */

static void put_store(const struct certs *certs, const char *store, const char *name, struct buf *to)
{
    char key[32], path[PATH_MAX];

    buf_printf(to, "ssl.%s.type=PEM\n", store);
    snprintf(key, sizeof key, "ssl.%s.location", store);
    out_dir_path(&certs->dir, name, ".pem", path);
    client_files_put_property(to, key, path);
}

/* Formats the advertised host and port. */
static void format_broker_address(const struct certs *certs, char address[ADDRESS_BYTES])
{
    struct str list = str_of(certs->hosts), host = list;
    bool bare = !str_next_item(&list, &host) || memchr(host.at, ':', host.length) == NULL;

    if (!certs->host_given && certs->old.host[0] != '\0')
        snprintf(address, ADDRESS_BYTES, "%s:%d", certs->old.host, (int)certs->port);
    else
        snprintf(address, ADDRESS_BYTES, bare ? "%.*s:%d" : "[%.*s]:%d", STR_FORMAT(host), (int)certs->port);
}

static void write_sasl_settings(const struct certs *certs, struct buf *to)
{
    buf_printf(
        to,
        "# Users authenticate with SCRAM (penstock users), and ACLs control their access (penstock acls).\n"
        "sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256\n"
        "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512\n"
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        "super.users=User:%s\n",
        certs->user);
}

static void write_broker_settings(const struct certs *certs, const char *name, struct buf *to)
{
    const char *protocol = certs->user != NULL || certs->old.has_sasl ? "SASL_SSL" : "SSL";
    char address[ADDRESS_BYTES];

    format_broker_address(certs, address);
    /* The empty line keeps the settings apart when they are appended to a file without a final newline. */
    buf_append_text(to, "\n# Written by penstock certs.\n");

    buf_printf(to, "listeners=%s://:%d\nadvertised.listeners=%s://%s\n", protocol, (int)certs->port, protocol,
               address);
    buf_printf(to, "security.inter.broker.protocol=%s\n", protocol);
    put_store(certs, "keystore", name, to);
    put_store(certs, "truststore", "ca", to);
    if (certs->data_path[0] != '\0')
        client_files_put_property(to, "log.dirs", certs->data_path);
    if (certs->is_metadata_separate)
        client_files_put_property(to, "metadata.log.dir", certs->metadata_dir);
    if (certs->user != NULL) {
        write_sasl_settings(certs, to);
        return;
    }
    buf_append_text(
        to,
        "# With ssl.client.auth=required, clients need a certificate from this CA. Its CN is the user name.\n"
        "ssl.client.auth=required\n"
        "ssl.principal.mapping.rules=RULE:^CN=([^,]*)$/$1/,DEFAULT\n");
}

/* If `password` is NULL, the client authenticates with its certificate. */
static bool write_client_settings(const struct certs *certs, const char *name, const char *password)
{
    char address[ADDRESS_BYTES], ca[PATH_MAX], key[PATH_MAX];
    const struct client_files files = {.name = name,
                                       .bootstrap = certs->bootstrap != NULL ? certs->bootstrap : address,
                                       .tls = true,
                                       .ca_path = ca,
                                       .key_path = password == NULL ? key : NULL,
                                       .mechanism = password != NULL ? "SCRAM-SHA-512" : NULL,
                                       .password = password};

    format_broker_address(certs, address);
    out_dir_path(&certs->dir, "ca", ".pem", ca);
    out_dir_path(&certs->dir, name, ".pem", key);
    return client_files_write(&certs->dir, &files);
}

/* Appends the keys that the flags change in an existing file, each after a comma. */
static void list_changed_keys(const struct certs *certs, struct buf *to)
{
    bool adds_sasl = certs->user != NULL && !certs->old.has_sasl;

    if (certs->data_path[0] != '\0' && (certs->data != NULL || certs->old.log_dirs[0] == '\0'))
        buf_append_text(to, ",log.dirs");
    if (certs->is_metadata_separate)
        buf_append_text(to, ",metadata.log.dir");
    if (certs->user != NULL)
        buf_append_text(to, ",super.users");
    if (adds_sasl)
        buf_append_text(to,
                        ",security.inter.broker.protocol,sasl.enabled.mechanisms,authorizer.class.name"
                        ",sasl.mechanism.inter.broker.protocol,ssl.client.auth,ssl.principal.mapping.rules");
    if (adds_sasl || (certs->port_given && !certs->old.has_custom_listeners))
        buf_append_text(to, ",listeners,advertised.listeners");
    else if (certs->host_given && !certs->old.has_custom_listeners)
        buf_append_text(to, ",advertised.listeners");
}

static bool save_broker_settings(const struct certs *certs, const char *name)
{
    struct buf fresh, keys, merged;
    bool is_new = certs->old.text.length == 0, done = true;

    buf_init(&fresh, PEM_BYTES_MAX);
    buf_init(&keys, PEM_BYTES_MAX);
    buf_init(&merged, certs->old.text.length + PEM_BYTES_MAX);
    write_broker_settings(certs, name, &fresh);
    list_changed_keys(certs, &keys);
    broker_file_merge(&certs->old, buf_view(&fresh), buf_view(&keys), &merged);
    if (fresh.status != PST_OK || keys.status != PST_OK)
        merged.status = PST_NOMEM;
    if (is_new || keys.length > 0 || merged.status != PST_OK)
        done = out_dir_write(&certs->dir, name, ".properties", 0644, NULL, is_new ? &fresh : &merged);
    buf_free(&fresh);
    buf_free(&keys);
    buf_free(&merged);
    return done;
}

/* The broker's user must be able to read the key: through the group of /etc/penstock, or as the owner of
 * --data. */
static bool write_broker_files(const struct certs *certs, const char *name, const struct buf *pem)
{
    bool by_group = out_dir_is_for_service(&certs->dir);
    bool by_owner = !by_group && certs->data_owner.st_uid != 0;

    return out_dir_write(&certs->dir, name, ".pem", by_group ? 0640 : 0600,
                         by_owner ? &certs->data_owner : NULL, pem) &&
           (certs->node_text != NULL || save_broker_settings(certs, name));
}

/* ---- creating certificates ---- */

static void print_created_certificate(const struct certs *certs, const char *name,
                                      const struct identity *made, const char *hosts)
{
    const ASN1_TIME *end = X509_get0_notAfter(made->certificate);
    char path[PATH_MAX], date[16] = "";
    struct tm tm;

    out_dir_path(&certs->dir, name, ".pem", path);
    if (ASN1_TIME_to_tm(end, &tm) == 1)
        strftime(date, sizeof date, "%Y-%m-%d", &tm);
    if (certs->cli.quiet)
        return;
    if (certs->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "file", str_of(path));
        json_put_text(json, "goodUntil", str_of(date));
        json_put_text(json, "outcome", str_of("created"));
        json_line_end(stdout);
        return;
    }
    cli_printf(stdout, "created %s, valid until %s%s%s\n", path, date, hosts == NULL ? "" : ", for ",
               hosts == NULL ? "" : hosts);
}

static bool report_issuer_error(const struct certs *certs, const char *name)
{
    cli_error(&certs->cli, "%s: OpenSSL: %s", name, issuer_failure());
    return false;
}

static bool create_ca(struct certs *certs)
{
    char name[32];
    struct identity_spec spec = {.use = IDENTITY_CA, .name = name, .days = CA_DAYS};
    struct buf key, certificate;
    uint32_t random = 0;
    bool made;

    (void)!getentropy(&random, sizeof random);
    snprintf(name, sizeof name, TLS_OWN_CA_PREFIX "%08x", random); /* distinguishes two such CAs */
    buf_init(&key, PEM_BYTES_MAX);
    buf_init(&certificate, PEM_BYTES_MAX);
    made = issuer_issue(&spec, NULL, &certs->ca) && issuer_write_key(certs->ca.key, &key) &&
           issuer_write_certificate(certs->ca.certificate, &certificate);
    if (!made)
        report_issuer_error(certs, "ca");
    made = made && out_dir_write(&certs->dir, "ca-key", ".pem", 0600, NULL, &key) &&
           out_dir_write(&certs->dir, "ca", ".pem", 0644, NULL, &certificate);
    if (made)
        print_created_certificate(certs, "ca", &certs->ca, NULL);
    buf_free(&key);
    buf_free(&certificate);
    return made;
}

static bool load_or_create_ca(struct certs *certs)
{
    FILE *certificate, *key;
    bool loaded;

    if (!out_dir_has(&certs->dir, "ca", ".pem") && !out_dir_has(&certs->dir, "ca-key", ".pem"))
        return create_ca(certs);
    certificate = out_dir_read(&certs->dir, "ca", ".pem");
    key = certificate == NULL ? NULL : out_dir_read(&certs->dir, "ca-key", ".pem");
    loaded = key != NULL && issuer_load(certificate, key, &certs->ca);
    if (key == NULL)
        cli_error(&certs->cli, "%s/%s is needed to sign certificates: %s", certs->dir.path,
                  certificate == NULL ? "ca.pem" : "ca-key.pem", strerror(errno));
    else if (!loaded)
        cli_error(&certs->cli, "%s: ca.pem and ca-key.pem do not belong together, or are damaged: %s",
                  certs->dir.path, issuer_failure());
    if (key != NULL)
        fclose(key);
    if (certificate != NULL)
        fclose(certificate);
    return loaded;
}

static bool put_internal_pem(const char *name, bool is_written, struct buf *pem, struct buf *to)
{
    if (is_written)
        node_files_put_pem(name, buf_view(pem), to);
    buf_reset(pem);
    return is_written;
}

/* Appends what a node needs for its own listeners.  The internal CA differs from the main one in its name
 * only, so that ca-key.pem is all that a later run needs.  That is enough, because a certificate is valid
 * only under the name of its issuer, which the signature covers. */
static bool put_internal_identity(const struct certs *certs, struct buf *to)
{
    const struct identity_spec ca_spec = {
        .use = IDENTITY_CA, .name = TLS_INTERNAL_CA_NAME, .days = CA_DAYS, .key = certs->ca.key};
    const struct identity_spec spec = {
        .use = IDENTITY_BROKER, .name = NODE_FILES_CN, .hosts = certs->hosts, .days = (int)certs->days};
    struct identity ca = {0}, node = {0};
    struct buf pem;
    bool done;

    buf_init(&pem, PEM_BYTES_MAX);
    buf_append_text(to, "\n# The node's settings refer to these lines for its connections to other nodes.\n");
    done = issuer_issue(&ca_spec, NULL, &ca) && issuer_issue(&spec, &ca, &node) &&
           put_internal_pem(NODE_FILES_KEY, issuer_write_key(node.key, &pem), &pem, to) &&
           put_internal_pem(NODE_FILES_CERTIFICATE, issuer_write_certificate(node.certificate, &pem), &pem,
                            to) &&
           put_internal_pem(NODE_FILES_CA, issuer_write_certificate(ca.certificate, &pem), &pem, to);
    identity_free(&ca);
    identity_free(&node);
    buf_free(&pem);
    return done;
}

static bool make_identity(struct certs *certs, enum identity_use use, const char *name)
{
    bool is_node = use == IDENTITY_BROKER && certs->node_text != NULL;
    struct identity_spec spec = {.use = use,
                                 .name = is_node ? NODE_FILES_CN : name,
                                 .hosts = use == IDENTITY_BROKER ? certs->hosts : NULL,
                                 .days = (int)certs->days};
    struct identity made = {0};
    struct buf pem;
    bool done;

    buf_init(&pem, PEM_BYTES_MAX);
    done = issuer_issue(&spec, &certs->ca, &made) && issuer_write_key(made.key, &pem) &&
           issuer_write_certificate(made.certificate, &pem) &&
           issuer_write_certificate(certs->ca.certificate, &pem) &&
           (!is_node || put_internal_identity(certs, &pem));
    if (!done)
        report_issuer_error(certs, name);
    else if (use == IDENTITY_BROKER)
        done = write_broker_files(certs, name, &pem);
    else
        done = out_dir_write(&certs->dir, name, ".pem", 0600, NULL, &pem) &&
               write_client_settings(certs, name, NULL);
    if (done)
        print_created_certificate(certs, name, &made, spec.hosts);
    identity_free(&made);
    buf_free(&pem);
    return done;
}

/* ---- the first user ---- */

static void print_created_user(const struct certs *certs)
{
    char path[PATH_MAX];

    out_dir_path(&certs->dir, certs->user, ".properties", path);
    if (certs->cli.json)
        cli_print_done(&certs->cli, "created", "user", certs->user);
    else if (!certs->cli.quiet)
        cli_printf(stdout, "created %s, with the credentials of %s\n", path, certs->user);
}

static bool make_user(const struct certs *certs)
{
    char password[PASSWORD_GENERATED_LENGTH + 1];
    const struct offline_user user = {.data = certs->metadata_dir,
                                      .node = 1,
                                      .name = certs->user,
                                      .password = password,
                                      .iterations = SCRAM_ITERATIONS_MAX};
    bool made;

    password_generate(password);
    made = offline_user_alter(&certs->cli, &user) && write_client_settings(certs, certs->user, password);
    explicit_bzero(password, sizeof password);
    if (made && certs->cli.dry_run)
        cli_print_preview(&certs->cli, "create the user in", "directory", certs->metadata_dir, 0, NULL);
    else if (made)
        print_created_user(certs);
    return made;
}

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
        certs->port = old->port != 0 ? old->port : PORT;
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

/* ---- a cluster ---- */

static void warn_of_shared_ca(const struct certs *certs)
{
    if (!certs->cli.quiet)
        cli_error(&certs->cli,
                  "warning: this cluster's controllers accept the certificates of clients, who can thereby "
                  "bypass the brokers' checks; see \"Give the nodes their own CA\" in controller.md");
}

/* A new client's certificate may be for a cluster that an earlier run has set up. */
static void warn_of_cluster_in_directory(const struct certs *certs)
{
    struct broker_file node;

    if (broker_file_read(&certs->dir, "node1", &node) && node_files_share_ca(&node))
        warn_of_shared_ca(certs);
    buf_free(&node.text);
}

/* An earlier release has written a node's PEM file without the internal key. */
static bool has_internal_key(const struct certs *certs, const char *name)
{
    FILE *file = out_dir_read(&certs->dir, name, ".pem");
    char line[128];
    bool has = false;

    while (file != NULL && !has && fgets(line, sizeof line, file) != NULL)
        has = str_starts_with(str_of(line), NODE_FILES_KEY "=");
    if (file != NULL)
        fclose(file);
    return has;
}

/* Reads into certs->old what the nodes' files inherit: the first node's file, else the single broker's.
 * Returns false after printing an error. */
static bool read_node_template(struct certs *certs, struct node_list *nodes, bool *ret_is_node)
{
    char name[NODE_FILES_NAME_BYTES];
    bool is_node;

    if (!node_list_parse(&certs->cli, certs->node_text, 1, PORT, nodes) ||
        !out_dir_open(&certs->dir, &certs->cli, certs->cli.argv[0], certs->replace))
        return false;
    is_node = *ret_is_node = out_dir_has(&certs->dir, node_files_name(nodes->at, name), ".properties");
    if (is_node && certs->settings_count > 0) {
        cli_error(&certs->cli,
                  "%s/%s.properties exists; remove the nodes' files to write them from --settings",
                  certs->dir.path, name);
        return false;
    }
    if (certs->settings_count > 0
            ? !broker_file_read_paths(&certs->cli, certs->settings, certs->settings_count, &certs->old)
            : !broker_file_read(&certs->dir, is_node ? name : "broker", &certs->old))
        return false;
    if (certs->old.text.length > 0 && (certs->user != NULL || certs->data != NULL ||
                                       (is_node && certs->cluster_id != NULL && !certs->replace))) {
        cli_error(&certs->cli,
                  "%s.properties already sets up the users and the data directory%s; leave out those flags",
                  is_node ? name : "broker", is_node ? ", and has the cluster's id" : "");
        return false;
    }
    if (certs->settings_count > 0 ? !certs->old.has_one_tls_listener
                                  : !is_node && certs->old.has_custom_listeners) {
        cli_error(&certs->cli,
                  "%s has custom listeners; write the nodes' files yourself, as "
                  "\"Secure a cluster with your own CA\" in controller.md shows",
                  certs->settings_count > 0 ? "--settings" : "broker.properties");
        return false;
    }
    if (certs->port == 0)
        certs->port = certs->old.port != 0 ? certs->old.port : PORT;
    return node_list_parse(&certs->cli, certs->node_text, 1, (int)certs->port, nodes);
}

/* Makes up the template of a new cluster, and writes its first client's files.  Returns false after printing
 * an error. */
static bool begin_new_cluster(struct certs *certs, const struct node_list *nodes, const char *password)
{
    struct buf bootstrap;
    bool is_written;

    snprintf(certs->data_path, sizeof certs->data_path, "%s",
             certs->data != NULL ? certs->data : "/var/lib/penstock");
    buf_free(&certs->old.text);
    buf_init(&certs->old.text, PEM_BYTES_MAX);
    write_broker_settings(certs, "broker", &certs->old.text);
    certs->old.has_sasl = certs->user != NULL;
    buf_init(&bootstrap, PEM_BYTES_MAX);
    for (unsigned i = 0; i < nodes->count; i++) {
        node_list_put_address(&nodes->at[i], 0, &bootstrap);
        buf_put_u8(&bootstrap, i + 1 < nodes->count ? ',' : 0);
    }
    certs->bootstrap = (const char *)bootstrap.at;
    if (bootstrap.status != PST_OK || certs->old.text.status != PST_OK) {
        cli_error(&certs->cli, "out of memory");
        is_written = false;
    } else if (certs->user == NULL) {
        is_written =
            check_no_files(certs, "client", "--client") && make_identity(certs, IDENTITY_CLIENT, "client");
    } else {
        is_written = check_no_files(certs, certs->user, "--user") &&
                     write_client_settings(certs, certs->user, password);
        if (is_written)
            print_created_user(certs);
    }
    certs->bootstrap = NULL;
    buf_free(&bootstrap);
    return is_written;
}

/* Replaces certs->known_hosts with the host names in a PEM file, and closes the file, which may be NULL.
 * Returns whether `host` is among them. */
static bool read_known_hosts(struct certs *certs, FILE *file, const char *host)
{
    bool has_host;

    buf_reset(&certs->known_hosts);
    has_host = file != NULL && issuer_read_hosts(file, &certs->known_hosts) &&
               str_list_has(buf_view(&certs->known_hosts), str_of(host));
    if (file != NULL)
        fclose(file);
    return has_host;
}

/* Closes the file, which may be NULL.  The caller frees the result, which may be NULL too. */
static X509 *read_first_certificate(FILE *file)
{
    X509 *certificate = file == NULL ? NULL : PEM_read_X509(file, NULL, NULL, NULL);

    if (file != NULL)
        fclose(file);
    return certificate;
}

static bool is_signed_by_own_ca(const struct certs *certs, FILE *file)
{
    X509 *certificate = read_first_certificate(file),
         *ca = read_first_certificate(out_dir_read(&certs->dir, "ca", ".pem"));
    bool is_signed = certificate != NULL && ca != NULL && X509_verify(certificate, X509_get0_pubkey(ca)) == 1;

    X509_free(certificate);
    X509_free(ca);
    return is_signed;
}

/* Signs a node's certificate for `host` and for certs->known_hosts. */
static bool make_node_identity(struct certs *certs, const char *name, const char *host)
{
    struct buf *hosts = &certs->known_hosts;

    if (hosts->length == 0 || !str_list_has(buf_view(hosts), str_of(host)))
        buf_printf(hosts, "%s%s", hosts->length > 0 ? "," : "", host);
    buf_put_u8(hosts, 0);
    certs->hosts = hosts->status == PST_OK ? (const char *)hosts->at : host;
    return make_identity(certs, IDENTITY_BROKER, name);
}

/* The certificate comes last, because it tells a run after an interruption that the node has moved. */
static bool move_listed_nodes(struct certs *certs, const struct node_list *nodes)
{
    char name[NODE_FILES_NAME_BYTES];
    bool is_moved = true;

    certs->dir.replace = true;
    for (const struct listed_node *node = nodes->at; node < nodes->at + nodes->count && is_moved; node++) {
        if (read_known_hosts(certs, out_dir_read(&certs->dir, node_files_name(node, name), ".pem"),
                             node->host) ||
            !is_signed_by_own_ca(certs, out_dir_read(&certs->dir, name, ".pem")))
            continue;
        buf_reset(&certs->known_hosts);
        is_moved = offline_move_node(&certs->dir, nodes, node) &&
                   (certs->replace || make_node_identity(certs, name, node->host));
    }
    certs->dir.replace = certs->replace;
    buf_free(&certs->old.text);
    return broker_file_read(&certs->dir, node_files_name(nodes->at, name), &certs->old) && is_moved;
}

/* Writes what each node lacks, and with --replace new certificates.  Returns false after printing an error.
 */
static bool make_nodes(struct certs *certs, const struct node_files *files)
{
    bool is_made = true;

    for (unsigned i = 0; i < files->nodes->count && is_made; i++) {
        char name[NODE_FILES_NAME_BYTES];
        bool is_new;

        node_files_name(&files->nodes->at[i], name);
        /* A promoted node also has the names that its clients used before, and keeps them unless it moves. */
        if (!read_known_hosts(certs, out_dir_read(&certs->dir, name, ".pem"), files->nodes->at[i].host))
            buf_reset(&certs->known_hosts);
        is_new = certs->replace || !out_dir_has(&certs->dir, name, ".pem");
        if (is_new)
            is_made = make_node_identity(certs, name, files->nodes->at[i].host);
        if (!is_made || out_dir_has(&certs->dir, name, ".properties"))
            continue;
        if (!(is_new && certs->cli.dry_run) && node_files_use_internal_ca(files) &&
            !has_internal_key(certs, name)) {
            cli_error(&certs->cli,
                      "%s/%s.pem has no key for the connections between nodes; use --replace to renew it",
                      certs->dir.path, name);
            return false;
        }
        is_made = node_files_write(files, i);
    }
    return is_made;
}

static int run_cluster_certs(struct certs *certs)
{
    char password[PASSWORD_GENERATED_LENGTH + 1], new_id[UUID_TEXT_LENGTH + 1];
    struct node_list nodes;
    struct node_files files = {&certs->dir, &nodes, &certs->old, certs->cluster_id, certs->user, password};
    struct uuid id = uuid_random();
    bool is_node, is_made;

    if (certs->hosts != NULL || certs->broker != NULL || certs->client != NULL)
        return cli_usage(&certs->cli, "--nodes cannot be used with --host, --broker or --client");
    if (certs->cluster_id != NULL &&
        (certs->cluster_id[0] == '\0' || !cli_is_printable(str_of(certs->cluster_id))))
        return cli_usage(&certs->cli,
                         "--cluster-id: expected the id that penstock cluster promote has printed");
    if (!read_node_template(certs, &nodes, &is_node) || !load_or_create_ca(certs) ||
        (is_node && !move_listed_nodes(certs, &nodes)))
        return CLI_FAILED;
    uuid_format(&id, new_id);
    files.cluster_id = is_node ? NULL : certs->cluster_id != NULL ? certs->cluster_id : new_id;
    if (is_node ? node_files_share_ca(&certs->old) : !node_files_use_internal_ca(&files))
        warn_of_shared_ca(certs);
    certs->hosts = nodes.at[0].host;
    password_generate(password);
    is_made = (certs->old.text.length > 0 || begin_new_cluster(certs, &nodes, password)) &&
              make_nodes(certs, &files);
    explicit_bzero(password, sizeof password);
    return is_made ? CLI_OK : CLI_FAILED;
}

/* ---- for penstock cluster ---- */

static bool has_fitting_identity(struct certs *certs, const char *name, const char *host)
{
    X509 *certificate = read_first_certificate(out_dir_read(&certs->dir, name, ".pem"));
    bool is_current =
        certificate != NULL && ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), time(NULL)) > 0;

    X509_free(certificate);
    return is_current && read_known_hosts(certs, out_dir_read(&certs->dir, name, ".pem"), host) &&
           has_internal_key(certs, name) &&
           is_signed_by_own_ca(certs, out_dir_read(&certs->dir, name, ".pem"));
}

/* `advice` is for an operator who has another CA.  Returns false after printing an error. */
static bool load_ca_of_node(struct certs *certs, const char *current, const char *advice)
{
    if (out_dir_has(&certs->dir, "ca-key", ".pem") && is_signed_by_own_ca(certs, fopen(current, "re")))
        return load_or_create_ca(certs);
    cli_error(&certs->cli,
              "%s has no ca-key.pem that has signed %s; put the key there, or name its directory with "
              "--certs.  With another CA, %s",
              certs->dir.path, current, advice);
    return false;
}

static bool issue_promoted_nodes(struct certs *certs, const struct node_list *nodes, const char *current)
{
    bool is_made = load_ca_of_node(certs, current, "promote the node without -c");

    for (unsigned i = 0; i < nodes->count && is_made; i++) {
        char name[NODE_FILES_NAME_BYTES];

        if (has_fitting_identity(certs, node_files_name(&nodes->at[i], name), nodes->at[i].host))
            continue;
        (void)read_known_hosts(certs, i == 0 ? fopen(current, "re") : NULL, "");
        is_made = make_node_identity(certs, name, nodes->at[i].host);
    }
    return is_made;
}

static bool issue_replacing_node(struct certs *certs, const struct listed_node *node, const char *current)
{
    char name[NODE_FILES_NAME_BYTES];

    if (has_fitting_identity(certs, node_files_name(node, name), node->host) &&
        is_signed_by_own_ca(certs, fopen(current, "re")))
        return true;
    buf_reset(&certs->known_hosts);
    return load_ca_of_node(certs, current, "follow \"Replace a node by hand\" in cluster-operations.md") &&
           make_node_identity(certs, name, node->host);
}

/* The caller calls close_certs whatever the result. */
static bool open_certs_of_nodes(struct certs *certs, const struct cli *cli, const char *directory,
                                const struct stat *reader)
{
    *certs = (struct certs){
        .cli = *cli, .days = CERTIFICATE_DAYS, .dir.fd = -1, .node_text = "", .data_owner = *reader};
    buf_init(&certs->known_hosts, PEM_BYTES_MAX);
    return out_dir_open(&certs->dir, cli, directory, true);
}

static void close_certs(struct certs *certs)
{
    out_dir_close(&certs->dir);
    identity_free(&certs->ca);
    buf_free(&certs->known_hosts);
}

bool certs_issue_for_promotion(const struct cli *cli, const char *directory, const struct node_list *nodes,
                               const char *current, const struct stat *reader)
{
    struct certs certs;
    bool is_made =
        open_certs_of_nodes(&certs, cli, directory, reader) && issue_promoted_nodes(&certs, nodes, current);

    close_certs(&certs);
    return is_made;
}

bool certs_issue_for_replacement(const struct cli *cli, const char *directory, const struct node_list *nodes,
                                 const struct listed_node *node, const char *current,
                                 const struct stat *reader)
{
    struct certs certs;
    bool is_made = open_certs_of_nodes(&certs, cli, directory, reader) &&
                   issue_replacing_node(&certs, node, current) && offline_move_node(&certs.dir, nodes, node);

    close_certs(&certs);
    return is_made;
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
        return run_cluster_certs(certs);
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
        !check_no_files(certs, certs->broker, "--broker") ||
        !check_no_files(certs, certs->client, "--client") || !check_no_files(certs, certs->user, "--user") ||
        !adopt_old_settings(certs) || !find_data(certs))
        return CLI_FAILED;
    if (certs->old.has_sasl && default_names)
        certs->client = NULL;
    if (certs->hosts == NULL)
        find_hosts(certs);
    if (certs->known_hosts.status != PST_OK || !load_or_create_ca(certs) ||
        (certs->user != NULL && !make_user(certs)) ||
        (certs->broker != NULL && !make_identity(certs, IDENTITY_BROKER, certs->broker)) ||
        (certs->client != NULL && !make_identity(certs, IDENTITY_CLIENT, certs->client)))
        return CLI_FAILED;
    if (certs->client != NULL)
        warn_of_cluster_in_directory(certs);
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
    close_certs(&certs);
    cli_end(&certs.cli);
    return code;
}
