#include "client/cli/access/open_listeners.h"

#include "common/buf.h"
#include "protocol/access/listener_login.h"

#include <string.h>
#include <strings.h>

#define OPEN_NAMES_BYTES_MAX 4096u
#define LISTENER_KEY_BYTES   128u
#define LOGIN_GUIDE          "The guide secure-a-broker.md says how to require a login"

/* Returns a null string if the broker has not reported the setting. */
static struct str reported_setting(const struct pst_resource_configs *broker, const char *key)
{
    for (size_t i = 0; i < broker->value_count; i++) {
        if (strcasecmp(broker->values[i].name, key) == 0)
            return str_of(broker->values[i].value);
    }
    return str_null();
}

static bool is_same_setting_word(struct str one, struct str other)
{
    return one.length > 0 && str_equal_any_case(one, other);
}

/* In a list of NAME or NAME:VALUE, finds the item with this name. *ret_value is null if it has no value. */
static bool find_named_item(struct str list, struct str name, struct str *ret_value)
{
    struct str item, first;

    while (str_next_item(&list, &item)) {
        if (str_next_part(&item, ':', &first) && is_same_setting_word(first, name)) {
            if (!str_next_part(&item, ':', ret_value))
                *ret_value = str_null();
            return true;
        }
    }
    return false;
}

static bool asks_for_login(const struct pst_resource_configs *broker, struct str name)
{
    char key[LISTENER_KEY_BYTES];
    struct str protocol, client_auth;

    if (!find_named_item(reported_setting(broker, "listener.security.protocol.map"), name, &protocol))
        protocol = name;
    snprintf(key, sizeof key, "listener.name.%.*s.ssl.client.auth", STR_FORMAT(name));
    client_auth = reported_setting(broker, key);
    if (str_is_null(client_auth))
        client_auth = reported_setting(broker, "ssl.client.auth");
    return listener_asks_for_login(protocol, client_auth);
}

/* Returns false if the broker has not reported its listeners. */
static bool warn_by_settings(const struct cli *cli, const struct pst_resource_configs *broker)
{
    struct str controllers = reported_setting(broker, "controller.listener.names");
    struct str rest = str_items(reported_setting(broker, "listeners"));
    struct str address, name, ignored;
    unsigned count = 0, open_count = 0;
    struct buf open;

    buf_init(&open, OPEN_NAMES_BYTES_MAX);
    while (str_next_item(&rest, &address)) {
        if (!str_next_part(&address, ':', &name) || name.length == 0 ||
            find_named_item(controllers, name, &ignored))
            continue;
        count++;
        if (!asks_for_login(broker, name))
            buf_printf(&open, "%s%.*s", open_count++ > 0 ? ", " : "", STR_FORMAT(name));
    }
    if (open_count > 0 && open_count == count)
        cli_error(
            cli,
            "warning: no listener asks for a login, so clients connect without a password. " LOGIN_GUIDE);
    else if (open_count > 0)
        cli_error(cli,
                  "warning: the %s %.*s %s for no login, so clients can connect there without a "
                  "password. " LOGIN_GUIDE,
                  open_count == 1 ? "listener" : "listeners", STR_FORMAT(buf_view(&open)),
                  open_count == 1 ? "asks" : "ask");
    buf_free(&open);
    return count > 0;
}

/* Returns NULL after any error. The caller frees the result. */
static const struct pst_configs *describe_one_broker(const struct cli *cli)
{
    char id[16];
    const struct pst_resource resource = {.type = PST_RESOURCE_BROKER, .name = id};
    const struct pst_cluster *cluster;
    const struct pst_configs *configs;

    if (pst_describe_cluster(cli->client, CLI_CONNECT_MS, &cluster, NULL) != 0)
        return NULL;
    snprintf(id, sizeof id, "%d", cluster->controller);
    pst_result_free(cluster);
    return pst_describe_configs(cli->client, &resource, 1, false, false, CLI_CONNECT_MS, &configs, NULL) == 0
               ? configs
               : NULL;
}

void warn_of_open_listeners(const struct cli *cli)
{
    const struct pst_configs *configs = describe_one_broker(cli);
    bool is_known = configs != NULL && configs->count > 0 && warn_by_settings(cli, &configs->resources[0]);

    pst_result_free(configs);
    if (!is_known && strcasecmp(pst_config_get(cli->config, "security.protocol"), "PLAINTEXT") == 0)
        cli_error(cli, "warning: the listener that this command has used asks for no login, so clients can "
                       "connect there without a password. " LOGIN_GUIDE);
}

bool broker_may_allow_everyone(const struct cli *cli)
{
    const struct pst_configs *configs = describe_one_broker(cli);
    const struct pst_resource_configs *broker =
        configs == NULL || configs->count == 0 ? NULL : &configs->resources[0];
    bool may_allow = broker == NULL || broker->value_count == 0;

    for (size_t i = 0; broker != NULL && i < broker->value_count; i++)
        may_allow |= strcmp(broker->values[i].name, "allow.everyone.if.no.acl.found") == 0 &&
                     !str_equal_text(str_of(broker->values[i].value), "false");
    pst_result_free(configs);
    return may_allow;
}
