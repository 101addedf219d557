/* Creates or loads the CA, and writes the certificates that it signs. */
#include "client/cli/access/certs_internal.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/node_files.h"
#include "client/cli/core/print.h"
#include "common/auth/tls.h"

#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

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

bool certs_load_or_create_ca(struct certs *certs)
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

bool certs_make_identity(struct certs *certs, enum identity_use use, const char *name)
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
        done = certs_write_broker_files(certs, name, &pem);
    else
        done = out_dir_write(&certs->dir, name, ".pem", 0600, NULL, &pem) &&
               certs_write_client_settings(certs, name, NULL);
    if (done)
        print_created_certificate(certs, name, &made, spec.hosts);
    identity_free(&made);
    buf_free(&pem);
    return done;
}

void certs_close(struct certs *certs)
{
    out_dir_close(&certs->dir);
    identity_free(&certs->ca);
    buf_free(&certs->known_hosts);
}
