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

const char *node_files_internal_name(const struct listed_node *node, char name[NODE_FILES_NAME_BYTES])
{
    snprintf(name, NODE_FILES_NAME_BYTES, "node%d-internal", node->id);
    return name;
}

static enum pst_status stop_at_key(void *wanted, const char *key, const char *value, unsigned line)
{
    (void)value, (void)line;
    return strcmp(key, *(const char **)wanted) == 0 ? PST_EXISTS : PST_OK;
}

static bool has_node_setting(const struct broker_file *file, const char *key)
{
    return properties_each(buf_view(&file->text), stop_at_key, &key) == PST_EXISTS;
}

bool node_files_share_ca(const struct broker_file *file)
{
    return has_node_setting(file, "listener.name.controller.ssl.client.auth") &&
           !has_node_setting(file, "listener.name.controller.ssl.truststore.location");
}

/* Sets a value for both listeners of the nodes. */
static void put_internal_setting(const char *name, const char *value, struct buf *to)
{
    static const char *const listeners[] = {"controller", "nodes"};
    char key[64];

    for (size_t i = 0; i < sizeof listeners / sizeof listeners[0]; i++) {
        snprintf(key, sizeof key, "listener.name.%s.%s", listeners[i], name);
        client_files_put_property(to, key, value);
    }
}

static void put_internal_store(const struct node_files *files, const char *setting, const char *name,
                               struct buf *to)
{
    char path[PATH_MAX];

    out_dir_path(files->dir, name, ".pem", path);
    put_internal_setting(setting, path, to);
}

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
    put_internal_store(files, "ssl.truststore.location", NODE_FILES_CA, to);
    if (has_node_setting(files->base, "ssl.crl.location")) /* the internal CA has no CRL in that file */
        put_internal_setting("ssl.crl.location", "", to);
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

bool node_files_write(const struct node_files *files, unsigned index)
{
    const char *protocol = files->base->has_sasl ? "SASL_SSL" : "SSL";
    char name[NODE_FILES_NAME_BYTES], internal[NODE_FILES_NAME_BYTES], key_path[PATH_MAX];
    struct buf fresh, keys, merged;
    bool is_written;

    buf_init(&fresh, SETTINGS_BYTES_MAX);
    buf_init(&keys, SETTINGS_BYTES_MAX);
    buf_init(&merged, files->base->text.length + SETTINGS_BYTES_MAX);
    out_dir_path(files->dir, node_files_name(&files->nodes->at[index], name), ".pem", key_path);
    node_list_put_own_settings(files->nodes, index, protocol, &fresh);
    client_files_put_property(&fresh, "ssl.keystore.location", key_path);
    /* A node that joins a cluster with one CA must do as the others. */
    if (files->cluster_id != NULL ||
        has_node_setting(files->base, "listener.name.controller.ssl.keystore.location"))
        put_internal_store(files, "ssl.keystore.location",
                           node_files_internal_name(&files->nodes->at[index], internal), &fresh);
    if (files->cluster_id != NULL) {
        node_list_put_shared_settings(files->nodes, files->cluster_id, &fresh);
        put_cluster_security(files, protocol, &fresh);
    }
    buf_append_text(&keys, "broker.id,security.inter.broker.protocol,sasl.mechanism.inter.broker.protocol,"
                           "penstock.scram.initial.users");
    if (properties_each(buf_view(&fresh), list_fresh_key, &keys) != PST_OK || fresh.status != PST_OK ||
        keys.status != PST_OK)
        merged.status = PST_NOMEM;
    broker_file_merge(files->base, buf_view(&fresh), buf_view(&keys), &merged);
    is_written = out_dir_write(files->dir, name, ".properties",
                               out_dir_is_for_service(files->dir) ? 0640 : 0600, NULL, &merged);
    buf_free(&fresh);
    buf_free(&keys);
    buf_free(&merged);
    return is_written;
}
