#include "client/cli/core/node_files.h"

#include "client/cli/core/client_files.h"
#include "common/text/properties.h"

#define SETTINGS_BYTES_MAX 65536u
#define CN_RULE            "RULE:^CN=([^,]*)$/$1/,DEFAULT"

const char *node_files_name(const struct listed_node *node, char name[NODE_FILES_NAME_BYTES])
{
    snprintf(name, NODE_FILES_NAME_BYTES, "node%d", node->id);
    return name;
}

/* ---- the internal CA ---- */

/* Some readers look for PEM's markers anywhere in a line, so the dashes are escaped. */
void node_files_put_pem(const char *name, struct str pem, struct buf *to)
{
    buf_printf(to, "%s=", name);
    for (size_t i = 0; i < pem.length; i++) {
        if (pem.at[i] == '-' || pem.at[i] == '\n')
            buf_put_u8(to, '\\');
        buf_put_u8(to, (uint8_t)(pem.at[i] == '\n' ? 'n' : pem.at[i]));
    }
    buf_put_u8(to, '\n');
}

struct setting_search {
    const char *key, *part;
};

static enum pst_status stop_at_setting(void *arg, const char *key, const char *value, unsigned line)
{
    const struct setting_search *search = arg;

    (void)line;
    return strcmp(key, search->key) == 0 && strstr(value, search->part) != NULL ? PST_EXISTS : PST_OK;
}

/* Returns true if the file has the setting, with a value that contains `part`. */
static bool has_node_setting(const struct broker_file *file, const char *key, const char *part)
{
    return properties_each(buf_view(&file->text), stop_at_setting,
                           &(struct setting_search){.key = key, .part = part}) == PST_EXISTS;
}

bool node_files_share_ca(const struct broker_file *file)
{
    return has_node_setting(file, "listener.name.controller.ssl.client.auth", "") &&
           !has_node_setting(file, "listener.name.controller.ssl.truststore.location", "");
}

/* A node that joins a cluster must do as the others.  A reference cannot name every path, and
 * config.providers may switch references off. */
bool node_files_use_internal_ca(const struct node_files *files)
{
    if (files->cluster_id == NULL)
        return has_node_setting(files->base, "listener.name.controller.ssl.keystore.key",
                                ":" NODE_FILES_KEY "}");
    return strpbrk(files->dir->path, ":}") == NULL && !has_node_setting(files->base, "config.providers", "");
}

static void put_internal_stores(const struct node_files *files, const char *path, const char *listener,
                                struct buf *to)
{
    static const char *const stores[][2] = {{"keystore.key", NODE_FILES_KEY},
                                            {"keystore.certificate.chain", NODE_FILES_CERTIFICATE},
                                            {"truststore.certificates", NODE_FILES_CA}};
    char reference[PATH_MAX + 64];

    for (size_t i = 0; i < sizeof stores / sizeof stores[0]; i++) {
        snprintf(reference, sizeof reference, "${file:%s:%s}", path, stores[i][1]);
        buf_printf(to, "listener.name.%s.ssl.%s=", listener, stores[i][0]);
        client_files_put_value(to, str_of(reference));
    }
    buf_printf(to, "listener.name.%s.ssl.keystore.location=\n", listener);
    buf_printf(to, "listener.name.%s.ssl.truststore.location=\n", listener);
    if (has_node_setting(files->base, "ssl.crl.location", "")) /* the internal CA has no CRL in that file */
        buf_printf(to, "listener.name.%s.ssl.crl.location=\n", listener);
}

/* ---- the settings ---- */

static enum pst_status keep_super_users(void *arg, const char *key, const char *value, unsigned line)
{
    (void)line;
    if (strcmp(key, "super.users") == 0) {
        buf_reset(arg);
        buf_printf(arg, ";%s", value);
    }
    return PST_OK;
}

static enum pst_status list_fresh_key(void *arg, const char *key, const char *value, unsigned line)
{
    (void)value, (void)line;
    buf_printf(arg, ",%s", key);
    return PST_OK;
}

static void put_cluster_security(const struct node_files *files, const char *protocol, struct buf *to)
{
    struct buf users;

    buf_printf(to, "listener.security.protocol.map=%s:%s,CONTROLLER:SSL,NODES:SSL\n", protocol, protocol);
    buf_printf(to, "penstock.http.auth.listener=%s\n", protocol);
    buf_append_text(to, "inter.broker.listener.name=NODES\n"
                        "listener.name.controller.ssl.client.auth=required\n"
                        "listener.name.controller.ssl.principal.mapping.rules=" CN_RULE "\n"
                        "listener.name.nodes.ssl.client.auth=required\n"
                        "listener.name.nodes.ssl.principal.mapping.rules=" CN_RULE "\n");
    buf_init(&users, SETTINGS_BYTES_MAX);
    if (properties_each(buf_view(&files->base->text), keep_super_users, &users) != PST_OK ||
        users.status != PST_OK)
        to->status = PST_NOMEM;
    buf_append_text(to, "super.users=User:" NODE_FILES_CN);
    client_files_put_value(to, buf_view(&users));
    buf_free(&users);
    if (files->user != NULL)
        buf_printf(to, "penstock.scram.initial.users=%s='%s'\n", files->user, files->password);
}

void node_files_format(const struct node_files *files, unsigned index, struct buf *to)
{
    const char *protocol = files->base->has_sasl ? "SASL_SSL" : "SSL";
    char name[NODE_FILES_NAME_BYTES], key_path[PATH_MAX];
    struct buf fresh, keys;

    buf_init(&fresh, SETTINGS_BYTES_MAX);
    buf_init(&keys, SETTINGS_BYTES_MAX);
    out_dir_path(files->dir, node_files_name(&files->nodes->at[index], name), ".pem", key_path);
    node_list_put_own_settings(files->nodes, index, protocol, &fresh);
    client_files_put_property(&fresh, "ssl.keystore.location", key_path);
    if (node_files_use_internal_ca(files)) {
        put_internal_stores(files, key_path, "controller", &fresh);
        put_internal_stores(files, key_path, "nodes", &fresh);
    }
    if (files->cluster_id != NULL) {
        node_list_put_shared_settings(files->nodes, files->cluster_id, &fresh);
        put_cluster_security(files, protocol, &fresh);
    }
    buf_append_text(&keys, "broker.id,security.inter.broker.protocol,sasl.mechanism.inter.broker.protocol,"
                           "penstock.scram.initial.users");
    if (properties_each(buf_view(&fresh), list_fresh_key, &keys) != PST_OK || fresh.status != PST_OK ||
        keys.status != PST_OK)
        to->status = PST_NOMEM;
    broker_file_merge(files->base, buf_view(&fresh), buf_view(&keys), to);
    buf_free(&fresh);
    buf_free(&keys);
}

bool node_files_write(const struct node_files *files, unsigned index)
{
    char name[NODE_FILES_NAME_BYTES];
    struct buf merged;
    bool is_written;

    buf_init(&merged, files->base->text.length + SETTINGS_BYTES_MAX);
    node_files_format(files, index, &merged);
    node_files_name(&files->nodes->at[index], name);
    is_written = out_dir_write(files->dir, name, ".properties",
                               out_dir_is_for_service(files->dir) ? 0640 : 0600, NULL, &merged);
    buf_free(&merged);
    return is_written;
}
