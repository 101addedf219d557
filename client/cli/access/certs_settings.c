/* Writes the settings that go with the certificates, for a broker and for its clients. */
#include "client/cli/access/certs_internal.h"
#include "client/cli/core/print.h"
#include "common/str.h"

#include <string.h>

#define ADDRESS_BYTES 320

bool certs_check_no_files(const struct certs *certs, const char *name, const char *option)
{
    if (name == NULL || certs->replace ||
        (!out_dir_has(&certs->dir, name, ".pem") && !out_dir_has(&certs->dir, name, ".properties")))
        return true;
    cli_error(&certs->cli,
              "%s/%s%s already exists; use --replace to replace it, or %s NAME to create another",
              certs->dir.path, name, out_dir_has(&certs->dir, name, ".pem") ? ".pem" : ".properties", option);
    return false;
}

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

void certs_put_broker_settings(const struct certs *certs, const char *name, struct buf *to)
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

bool certs_write_client_settings(const struct certs *certs, const char *name, const char *password)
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
    certs_put_broker_settings(certs, name, &fresh);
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

bool certs_write_broker_files(const struct certs *certs, const char *name, const struct buf *pem)
{
    bool by_group = out_dir_is_for_service(&certs->dir);
    bool by_owner = !by_group && certs->data_owner.st_uid != 0;

    return out_dir_write(&certs->dir, name, ".pem", by_group ? 0640 : 0600,
                         by_owner ? &certs->data_owner : NULL, pem) &&
           (certs->node_text != NULL || save_broker_settings(certs, name));
}
