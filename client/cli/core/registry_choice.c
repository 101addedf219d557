#include "client/cli/core/registry_choice.h"

#include "client/cli/core/registry_settings.h"
#include "common/url.h"

#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define CHOICE_BYTES_MAX              (4u << 20)
#define CLUSTER_ID_RESPONSE_BYTES_MAX 4096u
#define CLUSTER_ID_SHOWN_BYTES        8u

struct registry_choice {
    const struct cli *cli;
    struct arena *arena;
    struct str host; /* of the first broker */
    const char *login;
};

/* Why the registry at the usual port was not chosen; empty if it was, or if nobody has looked for it. */
static char default_refusal[1024];
/* Why the broker could not be asked for its cluster id; the code is 0 otherwise. */
static struct pst_error broker_failure;

/* Removes the port and returns it. An IPv6 address keeps its brackets. */
static struct str take_address_port(struct str *address)
{
    struct str host, port;

    url_split_address(*address, &host, &port);
    if (str_is_null(port))
        return STR_LITERAL("");
    address->length -= port.length + 1;
    return port;
}

static bool is_loopback_name(struct str host)
{
    return str_list_has(STR_LITERAL("localhost,127.0.0.1,[::1]"), host);
}

static bool is_broker_on_this_machine(const struct registry_choice *choice)
{
    const char *host = arena_str_dup(choice->arena, choice->host);
    struct addrinfo *address;
    bool is_bound;
    int fd;

    if (is_loopback_name(choice->host))
        return true;
    if (host == NULL || getaddrinfo(host, NULL, NULL, &address) != 0)
        return false;
    fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    is_bound = fd >= 0 && bind(fd, address->ai_addr, address->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(address);
    return is_bound;
}

static bool may_get_brokers_login(const struct registry_choice *choice, struct str url)
{
    bool has_tls = str_take_prefix(&url, "https://");
    int64_t port;

    if (!has_tls && !str_take_prefix(&url, "http://"))
        return false;
    url.length -= str_ends_with(url, "/");
    if (!str_ends_with(url, "/registry"))
        return false;
    url.length -= strlen("/registry");
    if (!str_parse_i64(take_address_port(&url), &port))
        return false;
    return has_tls ? str_equal(url, choice->host)
                   : is_loopback_name(url) && is_broker_on_this_machine(choice);
}

static struct registry_settings settings_with_brokers_login(const struct registry_choice *choice)
{
    const struct pst_config *config = choice->cli->config;
    struct registry_settings settings = *cli_registry_settings();

    settings.user_info = choice->login;
    if (settings.trust.location != NULL)
        return settings;
    settings.trust.location = pst_config_get(config, "ssl.truststore.location");
    settings.trust.password = pst_config_get(config, "ssl.truststore.password");
    if (settings.trust.location[0] == '\0' && strcmp(pst_config_get(config, "ssl.ca.location"), "probe") != 0)
        settings.trust.location = pst_config_get(config, "ssl.ca.location");
    return settings;
}

static bool lend_brokers_login(const struct registry_choice *choice)
{
    struct registry_settings settings = settings_with_brokers_login(choice);

    if (!cli_registry_set("basic.auth.user.info", str_of(choice->login)))
        return false;
    return cli_registry_settings()->trust.location != NULL ||
           (cli_registry_set("schema.registry.ssl.truststore.location", str_of(settings.trust.location)) &&
            cli_registry_set("schema.registry.ssl.truststore.password", str_of(settings.trust.password)));
}

/* Returns NULL if the broker does not tell. */
static const char *ask_for_registry_url(const struct registry_choice *choice, struct pst_client *client,
                                        int32_t broker_id)
{
    char name[16];
    const struct pst_resource resource = {.type = PST_RESOURCE_BROKER, .name = name};
    const struct pst_configs *configs;
    const char *url = NULL;

    snprintf(name, sizeof name, "%d", broker_id);
    if (pst_describe_configs(client, &resource, 1, false, false, CLI_CONNECT_MS, &configs, NULL) != 0)
        return NULL;
    for (size_t i = 0; configs->count > 0 && i < configs->resources[0].value_count; i++) {
        struct str listener = str_of(configs->resources[0].values[i].value), port;

        if (strcmp(configs->resources[0].values[i].name, "penstock.http.listener") != 0)
            continue;
        port = take_address_port(&listener);
        if (str_starts_with(listener, "https:"))
            url = arena_printf(choice->arena, "https://%.*s:%.*s/registry", STR_FORMAT(choice->host),
                               STR_FORMAT(port));
        else
            url = arena_printf(choice->arena, "http://127.0.0.1:%.*s/registry", STR_FORMAT(port));
    }
    pst_result_free(configs);
    return url;
}

/* Behind a mapping of ports, or beside a second broker, the address may lead to another cluster or program.
 * So this asks without the password; a broker's refusal has the start of its cluster id. */
static bool is_registry_of_cluster(const struct registry_choice *choice, const char *url,
                                   const char *cluster_id, struct buf *reason)
{
    struct registry_settings settings = settings_with_brokers_login(choice);
    struct buf body;
    bool has_responded, is_same;

    settings.urls = url;
    settings.user_info = NULL;
    buf_init(&body, CLUSTER_ID_RESPONSE_BYTES_MAX);
    has_responded = schema_registry_send(&settings, "GET", "/v1/metadata/id", str_null(), &body, reason) != 0;
    is_same = has_responded && cluster_id != NULL && body.length > 0 &&
              memmem(body.at, body.length, cluster_id, strnlen(cluster_id, CLUSTER_ID_SHOWN_BYTES)) != NULL;
    if (has_responded && !is_same) {
        buf_reset(reason);
        buf_append_text(reason, "it does not have the broker's cluster id");
    }
    buf_free(&body);
    return is_same;
}

/* Returns NULL if it finds none. */
static const char *discover_registry_url(const struct registry_choice *choice)
{
    const struct pst_cluster *cluster;
    struct pst_client *client;
    const char *url = NULL;
    struct buf reason;

    if (pst_client_new(choice->cli->config, &client, NULL) != 0)
        return NULL;
    buf_init(&reason, SCHEMA_PROBLEM_BYTES);
    if (pst_describe_cluster(client, CLI_CONNECT_MS, &cluster, NULL) == 0) {
        url = ask_for_registry_url(choice, client, cluster->controller);
        if (url != NULL && (!may_get_brokers_login(choice, str_of(url)) ||
                            !is_registry_of_cluster(choice, url, cluster->cluster_id, &reason)))
            url = NULL;
        pst_result_free(cluster);
    }
    buf_free(&reason);
    pst_client_free(client);
    return url;
}

static bool choose_secured_registry(struct registry_choice *choice, bool has_default)
{
    const struct registry_settings *given = cli_registry_settings();
    struct str user, password;
    const char *found;

    if (given->user_info != NULL || given->token != NULL || given->keys.location != NULL ||
        !cli_find_login(choice->cli, choice->arena, &user, &password) || password.length == 0)
        return true;
    choice->login = arena_printf(choice->arena, "%.*s:%.*s", STR_FORMAT(user), STR_FORMAT(password));
    if (choice->login == NULL)
        return false;
    found = has_default && str_of(given->urls).length == 0 ? discover_registry_url(choice) : NULL;
    if (found != NULL && !cli_registry_set("schema.registry.url", str_of(found)))
        return false;
    return !may_get_brokers_login(choice, str_of(given->urls)) || lend_brokers_login(choice);
}

static bool is_brokers_registry(const struct registry_choice *choice, const char *url, struct buf *reason)
{
    const struct pst_cluster *cluster = NULL;
    struct pst_client *client = NULL;
    struct pst_error error;
    bool is_same = false;

    if (pst_client_new(choice->cli->config, &client, &error) == 0 &&
        pst_describe_cluster(client, cli_connect_ms(choice->cli), &cluster, &error) == 0)
        is_same = is_registry_of_cluster(choice, url, cluster->cluster_id, reason);
    else if (client == NULL || pst_client_trouble(client, &broker_failure) == 0)
        buf_printf(reason, "the broker's cluster id is unknown: %s", error.text);
    pst_result_free(cluster);
    pst_client_free(client);
    return is_same;
}

/* Returns false if out of memory. */
static bool choose_default_registry(const struct registry_choice *choice, const char *brokers)
{
    const struct registry_settings *settings = cli_registry_settings();
    struct buf reason;

    if (str_of(settings->urls).length > 0)
        return true;
    if (!cli_registry_set_default(brokers))
        return false;
    buf_init(&reason, SCHEMA_PROBLEM_BYTES);
    if (str_of(settings->urls).length > 0 && !is_brokers_registry(choice, settings->urls, &reason))
        snprintf(default_refusal, sizeof default_refusal, "%s is not used: %.*s", settings->urls,
                 STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    return !cli_has_refused_registry() || cli_registry_set("schema.registry.url", STR_LITERAL(""));
}

bool cli_has_refused_registry(void)
{
    return default_refusal[0] != '\0';
}

int cli_report_missing_registry(const struct cli *cli)
{
    if (!cli_has_refused_registry())
        return cli_usage(
            cli, "this needs a schema registry; add --registry URL, as in -r http://HOST:9644/registry");
    if (broker_failure.code != 0)
        cli_report_no_connection(cli, &broker_failure);
    else
        cli_error(cli, "%s; name the broker's schema registry with -r URL", default_refusal);
    return CLI_FAILED;
}

bool cli_choose_registry(const struct cli *cli, bool has_default)
{
    const char *brokers = pst_config_get(cli->config, "bootstrap.servers");
    struct registry_choice choice = {.cli = cli, .arena = arena_new(CHOICE_BYTES_MAX)};
    struct str rest = str_of(brokers);
    bool is_done;

    if (str_next_item(&rest, &choice.host))
        take_address_port(&choice.host);
    is_done = choice.arena != NULL && choose_secured_registry(&choice, has_default) &&
              (!has_default || choose_default_registry(&choice, brokers));
    arena_free(choice.arena);
    return is_done;
}
