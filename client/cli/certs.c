/* penstock certs: an authority of one's own, and what brokers and clients need to talk encrypted. */
#include "client/cli/cli.h"
#include "client/cli/json_line.h"
#include "client/cli/print.h"

#include "client/cli/issuer.h"
#include "client/cli/offline_user.h"
#include "common/scram.h"
#include "common/str.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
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
    "  broker.pem             the broker's key and certificate; broker.properties is for penstockd -c\n"
    "  client.pem             a client's key and certificate; client.properties is for -F and Java\n"
    "\n"
    "With --user, clients log in with a password instead, and ACLs decide what they may do:\n"
    "\n"
    "  data                   the broker's data directory, which holds the first user\n"
    "  USER.properties        the settings and password of that user, who is a super user\n"
    "\n"
    "Later runs add certificates signed by the same CA.\n";

static const char examples[] = "  penstock certs tls\n"
                               "  penstock certs safe --user admin\n"
                               "  penstock certs tls --broker kafka-2 --host kafka-2.example.com,10.0.0.2\n"
                               "  penstock certs tls --client alice\n"
                               "  penstock certs tls --client alice --replace\n";

#define AUTHORITY_DAYS  3650
#define PEM_BYTES_MAX   65536u
#define NAME_LENGTH_MAX 60u /* a CN has up to 64 characters */
#define PORT            9093
#define DATA            "data"
#define PASSWORD_LENGTH 32u

struct certs {
    struct cli cli;
    const char *broker, *client; /* NULL: none is made */
    const char *user;            /* the first, who logs in; NULL: certificates say who somebody is */
    const char *hosts;           /* where the broker is reached */
    struct buf known_hosts;
    int64_t days;
    bool replace;
    char directory[PATH_MAX];
    struct identity authority;
};

/* ---- the command line ---- */

/* It becomes a file's name. */
static bool take_certs_name(const struct certs *certs, const char *name, const char **ret)
{
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

    if (length == 0 || name[length] != 0 || length > NAME_LENGTH_MAX || name[0] == '.' ||
        strcmp(name, "ca") == 0 || strcmp(name, "ca-key") == 0) {
        cli_complain(&certs->cli, "the name '%s': take up to %u letters, digits, dots and dashes, and not ca",
                     name, NAME_LENGTH_MAX);
        return false;
    }
    *ret = name;
    return true;
}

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
            cli_complain(&certs->cli, "--host %s: '%.*s' is neither a host's name nor an address", hosts,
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

    return take_certs_name(certs, name, &certs->broker);
}

static bool take_client_name(void *arg, const char *name)
{
    struct certs *certs = arg;

    return take_certs_name(certs, name, &certs->client);
}

static bool take_user_name(void *arg, const char *name)
{
    struct certs *certs = arg;

    return take_certs_name(certs, name, &certs->user);
}

static const struct cli_flag flags[] = {
    {'H', "host", "NAME,...", CLI_CALL(take_hosts), NULL,
     "the names and addresses that clients use to reach the broker; the first is advertised (default: those "
     "of its certificate, else this machine's)"},
    {0, "broker", "NAME", CLI_CALL(take_broker_name), NULL, "create only this broker's files"},
    {0, "client", "NAME", CLI_CALL(take_client_name), NULL,
     "create only this client's files; NAME is its user name"},
    {0, "user", "NAME", CLI_CALL(take_user_name), NULL, "require a login, and create this first user"},
    {0, "days", "N", CLI_NUMBER(struct certs, days, 1, AUTHORITY_DAYS), NULL,
     "validity in days (default: 730; the CA is valid for 10 years)"},
    {0, "replace", NULL, CLI_SWITCH(struct certs, replace), NULL,
     "replace existing files; a running broker reloads its certificate"},
};

/* ---- files ---- */

static void certs_path(const struct certs *certs, const char *name, const char *suffix, char path[PATH_MAX])
{
    if (snprintf(path, PATH_MAX, "%s/%s%s", certs->directory, name, suffix) >= PATH_MAX)
        path[0] = 0; /* no such file */
}

static bool write_content(int fd, const struct buf *content)
{
    size_t written = 0;

    while (written < content->length) {
        ssize_t count = write(fd, content->at + written, content->length - written);

        if (count < 0 && errno != EINTR)
            return false;
        written += count < 0 ? 0 : (size_t)count;
    }
    return fsync(fd) == 0;
}

/* All of the file or nothing: a broker may be reading it. */
static bool put_certs_file(const struct certs *certs, const char *name, const char *suffix, mode_t mode,
                           const struct buf *content)
{
    char path[PATH_MAX], fresh[PATH_MAX + 4];
    bool done;
    int fd;

    certs_path(certs, name, suffix, path);
    snprintf(fresh, sizeof fresh, "%s.new", path);
    unlink(fresh);
    fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    done = fd >= 0 && content->status == PST_OK && write_content(fd, content);
    if (fd >= 0)
        close(fd);
    if (done)
        done = (certs->replace ? rename(fresh, path) : link(fresh, path)) == 0;
    if (!done)
        cli_complain(&certs->cli, "%s: %s", path, strerror(errno));
    if (fd >= 0)
        unlink(fresh);
    return done;
}

static bool has_certs_file(const struct certs *certs, const char *name, const char *suffix)
{
    char path[PATH_MAX];

    certs_path(certs, name, suffix, path);
    return access(path, F_OK) == 0;
}

/* Nothing is written before it is clear that nothing is in the way. */
static bool has_place(const struct certs *certs, const char *name, const char *option)
{
    if (name == NULL || certs->replace ||
        (!has_certs_file(certs, name, ".pem") && !has_certs_file(certs, name, ".properties")))
        return true;
    cli_complain(&certs->cli, "%s/%s%s is there already: --replace makes it anew, %s NAME makes another one",
                 certs->directory, name, has_certs_file(certs, name, ".pem") ? ".pem" : ".properties",
                 option);
    return false;
}

/* ---- settings that go with the certificates ---- */

static void put_file_setting(const struct certs *certs, const char *key, const char *file, struct buf *to)
{
    buf_printf(to, "%s=", key);
    for (const char *at = certs->directory; *at != 0; at++)
        buf_printf(to, *at == '\\' ? "\\\\" : "%c", *at);
    buf_printf(to, "/%s\n", file);
}

static void put_trust(const struct certs *certs, struct buf *to)
{
    buf_append_text(to, "ssl.truststore.type=PEM\n");
    put_file_setting(certs, "ssl.truststore.location", "ca.pem", to);
}

static void put_stores(const struct certs *certs, const char *name, struct buf *to)
{
    char file[NAME_LENGTH_MAX + 5];

    snprintf(file, sizeof file, "%s.pem", name);
    buf_append_text(to, "ssl.keystore.type=PEM\n");
    put_file_setting(certs, "ssl.keystore.location", file, to);
    put_trust(certs, to);
}

/* The broker's first name, as an address has it. */
static void put_address(const struct certs *certs, struct buf *to)
{
    struct str list = str_of(certs->hosts), host = list;
    bool bare = !str_next_item(&list, &host) || memchr(host.at, ':', host.length) == NULL;

    buf_printf(to, bare ? "%.*s:%d\n" : "[%.*s]:%d\n", STR_FORMAT(host), PORT);
}

static void write_login_settings(const struct certs *certs, struct buf *to)
{
    put_file_setting(certs, "log.dirs", DATA, to);
    buf_printf(
        to,
        "# Users log in with a password (penstock users), and may do what they are allowed (penstock acls).\n"
        "sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256\n"
        "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512\n"
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        "super.users=User:%s\n",
        certs->user);
}

static void write_broker_settings(const struct certs *certs, const char *name, struct buf *to)
{
    const char *protocol = certs->user != NULL ? "SASL_SSL" : "SSL";

    buf_printf(to, "listeners=%s://:%d\nadvertised.listeners=%s://", protocol, PORT, protocol);
    put_address(certs, to);
    buf_printf(to, "security.inter.broker.protocol=%s\n", protocol);
    put_stores(certs, name, to);
    if (certs->user != NULL) {
        write_login_settings(certs, to);
        return;
    }
    buf_append_text(
        to, "# Only clients with a certificate of this authority are served, as the users that they name.\n"
            "ssl.client.auth=required\n"
            "ssl.principal.mapping.rules=RULE:^CN=([^,]*)$/$1/,DEFAULT\n");
}

static void write_client_settings(const struct certs *certs, const char *name, struct buf *to)
{
    buf_append_text(to, "bootstrap.servers=");
    put_address(certs, to);
    buf_append_text(to, "security.protocol=SSL\n");
    put_stores(certs, name, to);
}

/* ---- making ---- */

static void tell_made(const struct certs *certs, const char *name, const struct identity *made,
                      const char *hosts)
{
    const ASN1_TIME *end = X509_get0_notAfter(made->certificate);
    char path[PATH_MAX], date[16] = "";
    struct tm tm;

    certs_path(certs, name, ".pem", path);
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
    cli_printf(stdout, "created %s, good until %s%s%s\n", path, date, hosts == NULL ? "" : ", for ",
               hosts == NULL ? "" : hosts);
}

static bool complain_issuer(const struct certs *certs, const char *name)
{
    cli_complain(&certs->cli, "%s: OpenSSL: %s", name, issuer_failure());
    return false;
}

static bool make_authority(struct certs *certs)
{
    char name[32];
    struct identity_wish wish = {.use = IDENTITY_AUTHORITY, .name = name, .days = AUTHORITY_DAYS};
    struct buf key, certificate;
    uint32_t random = 0;
    bool made;

    (void)!getentropy(&random, sizeof random);
    snprintf(name, sizeof name, "Penstock CA %08x", random); /* two of them are told apart */
    buf_init(&key, PEM_BYTES_MAX);
    buf_init(&certificate, PEM_BYTES_MAX);
    made = issuer_issue(&wish, NULL, &certs->authority) && issuer_write_key(certs->authority.key, &key) &&
           issuer_write_certificate(certs->authority.certificate, &certificate);
    if (!made)
        complain_issuer(certs, "ca");
    made = made && put_certs_file(certs, "ca-key", ".pem", 0600, &key) &&
           put_certs_file(certs, "ca", ".pem", 0644, &certificate);
    if (made)
        tell_made(certs, "ca", &certs->authority, NULL);
    buf_free(&key);
    buf_free(&certificate);
    return made;
}

static bool find_authority(struct certs *certs)
{
    char certificate[PATH_MAX], key[PATH_MAX];

    if (!has_certs_file(certs, "ca", ".pem") && !has_certs_file(certs, "ca-key", ".pem"))
        return make_authority(certs);
    certs_path(certs, "ca", ".pem", certificate);
    certs_path(certs, "ca-key", ".pem", key);
    if (issuer_load(certificate, key, &certs->authority))
        return true;
    if (errno != 0)
        cli_complain(&certs->cli, "%s and %s are the authority that signs: %s", certificate, key,
                     strerror(errno));
    else
        cli_complain(&certs->cli, "%s and %s do not belong together, or are damaged: %s", certificate, key,
                     issuer_failure());
    return false;
}

static bool make_identity(struct certs *certs, enum identity_use use, const char *name)
{
    struct identity_wish wish = {.use = use,
                                 .name = name,
                                 .hosts = use == IDENTITY_BROKER ? certs->hosts : NULL,
                                 .days = (int)certs->days};
    struct identity made = {0};
    struct buf pem, settings;
    bool done;

    buf_init(&pem, PEM_BYTES_MAX);
    buf_init(&settings, PEM_BYTES_MAX);
    done = issuer_issue(&wish, &certs->authority, &made) && issuer_write_key(made.key, &pem) &&
           issuer_write_certificate(made.certificate, &pem) &&
           issuer_write_certificate(certs->authority.certificate, &pem);
    if (!done)
        complain_issuer(certs, name);
    if (use == IDENTITY_BROKER)
        write_broker_settings(certs, name, &settings);
    else
        write_client_settings(certs, name, &settings);
    done = done && put_certs_file(certs, name, ".pem", 0600, &pem) &&
           put_certs_file(certs, name, ".properties", 0644, &settings);
    if (done)
        tell_made(certs, name, &made, wish.hosts);
    identity_free(&made);
    buf_free(&pem);
    buf_free(&settings);
    return done;
}

/* ---- the first user ---- */

/* From 62 letters and digits; those that would come up more often than others are thrown again. */
static void invent_password(char password[PASSWORD_LENGTH + 1])
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    const unsigned count = sizeof letters - 1, even = 256 / count * count;
    unsigned length = 0;

    while (length < PASSWORD_LENGTH) {
        uint8_t byte;

        if (getentropy(&byte, 1) != 0)
            abort();
        if (byte < even)
            password[length++] = letters[byte % count];
    }
    password[length] = '\0';
}

static bool make_user(const struct certs *certs)
{
    char password[PASSWORD_LENGTH + 1], data[PATH_MAX], path[PATH_MAX];
    const struct offline_user user = {.data = data,
                                      .node = 1,
                                      .name = certs->user,
                                      .password = password,
                                      .iterations = SCRAM_ITERATIONS_MAX};
    struct buf settings;
    bool made;

    invent_password(password);
    certs_path(certs, DATA, "", data);
    certs_path(certs, certs->user, ".properties", path);
    buf_init(&settings, PEM_BYTES_MAX);
    buf_append_text(&settings, "bootstrap.servers=");
    put_address(certs, &settings);
    buf_append_text(&settings, "security.protocol=SASL_SSL\n");
    put_trust(certs, &settings);
    buf_printf(&settings,
               "sasl.mechanism=SCRAM-SHA-512\n"
               "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
               "username=\"%s\" password=\"%s\";\n",
               certs->user, password);
    made = offline_user_alter(&certs->cli, &user) &&
           put_certs_file(certs, certs->user, ".properties", 0600, &settings);
    explicit_bzero(password, sizeof password);
    explicit_bzero(settings.at, settings.length);
    buf_free(&settings);
    if (made && certs->cli.json)
        cli_tell_done(&certs->cli, "created", "user", certs->user);
    else if (made && !certs->cli.quiet)
        cli_printf(stdout, "created %s, the login of %s\n", path, certs->user);
    return made;
}

/* ---- */

static bool open_directory(struct certs *certs, const char *given)
{
    if ((mkdir(given, 0755) == 0 || errno == EEXIST) && realpath(given, certs->directory) != NULL)
        return true;
    cli_complain(&certs->cli, "%s: %s", given, strerror(errno));
    return false;
}

/* Without --host: a broker that gets a new certificate keeps its names, and a client goes to the broker that
 * is there. The first time it is this machine. */
static void find_hosts(struct certs *certs)
{
    char path[PATH_MAX], own[HOST_NAME_MAX + 1] = "";

    certs_path(certs, certs->broker != NULL ? certs->broker : "broker", ".pem", path);
    if (!issuer_read_hosts(path, &certs->known_hosts)) {
        buf_append_text(&certs->known_hosts, "localhost,127.0.0.1,::1");
        if (gethostname(own, sizeof own - 1) == 0 && own[0] != 0 && strcmp(own, "localhost") != 0)
            buf_printf(&certs->known_hosts, ",%s", own);
    }
    buf_put_u8(&certs->known_hosts, 0);
    certs->hosts = (const char *)certs->known_hosts.at;
}

static int run_certs(struct certs *certs)
{
    if (certs->cli.argc != 1)
        return cli_usage(&certs->cli, "name the directory that the certificates are for");
    if (certs->user != NULL && certs->client != NULL)
        return cli_usage(&certs->cli, "--user logs in with a password, --client with a certificate: which?");
    if (certs->broker == NULL && certs->client == NULL) {
        certs->broker = "broker";
        certs->client = certs->user == NULL ? "client" : NULL;
    }
    if (certs->broker != NULL && ((certs->client != NULL && strcmp(certs->broker, certs->client) == 0) ||
                                  (certs->user != NULL && strcmp(certs->broker, certs->user) == 0)))
        return cli_usage(&certs->cli, "broker and client need two names");
    if (!open_directory(certs, certs->cli.argv[0]) || !has_place(certs, certs->broker, "--broker") ||
        !has_place(certs, certs->client, "--client") || !has_place(certs, certs->user, "--user"))
        return CLI_FAILED;
    if (certs->hosts == NULL)
        find_hosts(certs);
    if (certs->known_hosts.status != PST_OK || !find_authority(certs) ||
        (certs->user != NULL && !make_user(certs)) ||
        (certs->broker != NULL && !make_identity(certs, IDENTITY_BROKER, certs->broker)) ||
        (certs->client != NULL && !make_identity(certs, IDENTITY_CLIENT, certs->client)))
        return CLI_FAILED;
    return CLI_OK;
}

static const struct cli_syntax syntax = {
    .command = "certs", .usage = usage, .examples = examples, CLI_FLAGS(flags), .without = "bFXt"};

int cli_certs(int argc, char **argv)
{
    struct certs certs = {.days = 730};
    int code = cli_read(&certs.cli, &syntax, argc, argv, &certs);

    buf_init(&certs.known_hosts, PEM_BYTES_MAX);
    if (code == CLI_OK)
        code = run_certs(&certs);
    identity_free(&certs.authority);
    buf_free(&certs.known_hosts);
    cli_end(&certs.cli);
    return code;
}
