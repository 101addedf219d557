/* Writes the files of a cluster's nodes, for --nodes and for penstock cluster. */
#include "client/cli/access/certs.h"
#include "client/cli/access/certs_internal.h"
#include "client/cli/core/node_files.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/password.h"
#include "client/cli/core/print.h"
#include "common/str.h"
#include "common/uuid.h"

#include <openssl/pem.h>
#include <string.h>
#include <time.h>

static void warn_of_shared_ca(const struct certs *certs)
{
    if (!certs->cli.quiet)
        cli_error(&certs->cli,
                  "warning: this cluster's controllers accept the certificates of clients, who can thereby "
                  "bypass the brokers' checks; see \"Give the nodes their own CA\" in controller.md");
}

void certs_warn_of_cluster_in_directory(const struct certs *certs)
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

    if (!node_list_parse(&certs->cli, certs->node_text, 1, CERTS_DEFAULT_PORT, nodes) ||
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
        certs->port = certs->old.port != 0 ? certs->old.port : CERTS_DEFAULT_PORT;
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
    certs_put_broker_settings(certs, "broker", &certs->old.text);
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
        is_written = certs_check_no_files(certs, "client", "--client") &&
                     certs_make_identity(certs, IDENTITY_CLIENT, "client");
    } else {
        is_written = certs_check_no_files(certs, certs->user, "--user") &&
                     certs_write_client_settings(certs, certs->user, password);
        if (is_written)
            certs_print_created_user(certs);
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
    return certs_make_identity(certs, IDENTITY_BROKER, name);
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

/* Writes what each node lacks, and with --replace new certificates.  Returns false after printing
 * an error. */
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

int certs_run_for_nodes(struct certs *certs)
{
    char password[PASSWORD_GENERATED_LENGTH + 1], new_id[UUID_TEXT_LENGTH + 1];
    struct node_list nodes;
    struct node_files files = {.dir = &certs->dir,
                               .nodes = &nodes,
                               .base = &certs->old,
                               .cluster_id = certs->cluster_id,
                               .user = certs->user,
                               .password = password};
    struct uuid id = uuid_random();
    bool is_node, is_made;

    if (certs->hosts != NULL || certs->broker != NULL || certs->client != NULL)
        return cli_usage(&certs->cli, "--nodes cannot be used with --host, --broker or --client");
    if (certs->cluster_id != NULL &&
        (certs->cluster_id[0] == '\0' || !cli_is_printable(str_of(certs->cluster_id))))
        return cli_usage(&certs->cli,
                         "--cluster-id: expected the id that penstock cluster promote has printed");
    if (!read_node_template(certs, &nodes, &is_node) || !certs_load_or_create_ca(certs) ||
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
        return certs_load_or_create_ca(certs);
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

/* The caller calls certs_close whatever the result. */
static bool open_certs_of_nodes(struct certs *certs, const struct cli *cli, const char *directory,
                                const struct stat *reader)
{
    *certs = (struct certs){
        .cli = *cli, .days = CERTIFICATE_DAYS, .dir.fd = -1, .node_text = "", .data_owner = *reader};
    buf_init(&certs->known_hosts, PEM_BYTES_MAX);
    return out_dir_open(&certs->dir, cli, directory, true);
}

bool certs_issue_for_promotion(const struct cli *cli, const char *directory, const struct node_list *nodes,
                               const char *current, const struct stat *reader)
{
    struct certs certs;
    bool is_made =
        open_certs_of_nodes(&certs, cli, directory, reader) && issue_promoted_nodes(&certs, nodes, current);

    certs_close(&certs);
    return is_made;
}

bool certs_issue_for_replacement(const struct cli *cli, const char *directory, const struct node_list *nodes,
                                 const struct listed_node *node, const char *current,
                                 const struct stat *reader)
{
    struct certs certs;
    bool is_made = open_certs_of_nodes(&certs, cli, directory, reader) &&
                   issue_replacing_node(&certs, node, current) && offline_move_node(&certs.dir, nodes, node);

    certs_close(&certs);
    return is_made;
}
