#include "client/cli/core/registry_choice.h"

#include "client/core/call.h"
#include "common/json/json_scan.h"
#include "common/minmax.h"
#include "common/os/file_ops.h"
#include "common/url.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "common/subnet.h"
#include "msg/describe_cluster.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define CHOICE_BYTES_MAX       (16u << 20)
#define PROOF_BYTES_MAX        4096u
#define CLUSTER_ID_SHOWN_BYTES 8u
#define REGISTRY_TRIES         3 /* this many silent addresses use up the timeout */

/* The outcome of the last choice. */
static struct {
    struct arena *arena;             /* has the strings that were added to the settings */
    char refusal[1024];              /* empty: none */
    struct pst_error broker_failure; /* the code is 0 if a broker has responded */
} registry_choice;

struct registry_search {
    const struct cli *cli;
    struct pst_client *client;
    struct reply reply; /* of the first broker that has responded */
    const struct describe_cluster_response *cluster;
    int32_t asked_count;                /* of the brokers, after that first response */
    struct str urls;                    /* of the last broker that was asked; those that are left */
    struct registry_settings anonymous; /* with the CA and the certificate for the brokers, and no login */
    const char *login;                  /* for the brokers, as USER:PASSWORD; NULL: none */
    bool is_encrypted;                  /* the Kafka connection */
    bool is_named;                      /* the user has given the URLs */
    int64_t try_ms, until_us;
};

/* Keeps the first reason, unless `is_decisive`. Returns false. */
PRINTF_LIKE(3, 4)
static bool refuse_registry(bool is_decisive, const char *url, const char *format, ...)
{
    char reason[sizeof registry_choice.refusal / 2];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    if (is_decisive || registry_choice.refusal[0] == '\0')
        snprintf(registry_choice.refusal, sizeof registry_choice.refusal, "%.400s is not used: %s", url,
                 reason);
    return false;
}

/* Returns "" if out of memory. */
static const char *keep_choice_text(struct str text)
{
    const char *kept = arena_str_dup(registry_choice.arena, text);

    return kept == NULL ? "" : kept;
}

/* ---- hosts ---- */

static const char *host_of_address(struct str address)
{
    struct str host, port;

    url_take_scheme(&address);
    url_split_address(url_take_authority(&address), &host, &port);
    return keep_choice_text(host);
}

static const char *first_bootstrap_host(const struct registry_search *search)
{
    struct str rest = str_of(pst_config_get(search->cli->config, "bootstrap.servers")), first = rest;

    str_next_item(&rest, &first);
    return host_of_address(first);
}

static bool is_this_machine(const char *host)
{
    struct addrinfo *address;
    bool is_bound;
    int fd;

    if (host_is_loopback(host))
        return true;
    if (getaddrinfo(host, NULL, NULL, &address) != 0)
        return false;
    fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    is_bound = fd >= 0 && bind(fd, address->ai_addr, address->ai_addrlen) == 0;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(address);
    return is_bound;
}

static bool has_broker_on_this_machine(const struct registry_search *search)
{
    bool has = is_this_machine(first_bootstrap_host(search));

    for (int32_t i = 0; i < search->cluster->brokers_count && !has; i++)
        has = is_this_machine(keep_choice_text(search->cluster->brokers[i].host));
    return has;
}

static bool is_host_of_broker(const struct registry_search *search, const char *host)
{
    for (int32_t i = 0; i < search->cluster->brokers_count; i++)
        if (str_equal_text(search->cluster->brokers[i].host, host))
            return true;
    return strcmp(host, first_bootstrap_host(search)) == 0 ||
           (host_is_loopback(host) && has_broker_on_this_machine(search));
}

static bool is_bootstrap_host(const struct registry_search *search, const char *host)
{
    struct str rest = str_of(pst_config_get(search->cli->config, "bootstrap.servers")), server;

    while (str_next_item(&rest, &server))
        if (strcmp(host_of_address(server), host) == 0)
            return true;
    return false;
}

static bool has_same_port(struct str url, struct str other)
{
    struct str host, port, other_port;

    url_take_scheme(&url);
    url_take_scheme(&other);
    url_split_address(url_take_authority(&url), &host, &port);
    url_split_address(url_take_authority(&other), &host, &other_port);
    return str_equal(port, other_port);
}

/* ---- the settings for the brokers ---- */

/* Returns the first of these two settings that has a value, or NULL. */
static const char *either_setting(const struct cli *cli, const char *java_key, const char *librdkafka_key)
{
    const char *value = pst_config_get(cli->config, java_key);

    if (value[0] == '\0')
        value = pst_config_get(cli->config, librdkafka_key);
    return value[0] == '\0' || strcmp(value, "probe") == 0 ? NULL : value;
}

/* Returns the text of the file that the setting names, or NULL. */
static const char *pem_of_setting(const struct cli *cli, const char *key)
{
    const char *path = pst_config_get(cli->config, key), *kept;
    size_t length;
    char *text;

    if (path[0] == '\0' || file_read_all(path, TLS_STORE_BYTES_MAX, &text, &length) != PST_OK)
        return NULL;
    kept = arena_str_dup(registry_choice.arena, str_of_bytes(text, length));
    explicit_bzero(text, length);
    free(text);
    return kept;
}

static void lend_brokers_stores(const struct cli *cli, struct registry_settings *to)
{
    if (!tls_store_is_set(&to->trust))
        to->trust = (struct tls_store){
            .location = either_setting(cli, "ssl.truststore.location", "ssl.ca.location"),
            .password = pst_config_get(cli->config, "ssl.truststore.password"),
            .certificates = either_setting(cli, "ssl.truststore.certificates", "ssl.ca.pem")};
    if (tls_store_is_set(&to->keys))
        return;
    to->keys = (struct tls_store){
        .location = pst_config_get(cli->config, "ssl.keystore.location"),
        .password = pst_config_get(cli->config, "ssl.keystore.password"),
        .certificates = either_setting(cli, "ssl.keystore.certificate.chain", "ssl.certificate.pem"),
        .key = either_setting(cli, "ssl.keystore.key", "ssl.key.pem"),
        .key_password = pst_config_get(cli->config, "ssl.key.password")};
    if (to->keys.certificates == NULL)
        to->keys.certificates = pem_of_setting(cli, "ssl.certificate.location");
    if (to->keys.key == NULL)
        to->keys.key = pem_of_setting(cli, "ssl.key.location");
}

/* Returns false if out of memory. */
static bool begin_registry_search(struct registry_search *search, const struct cli *cli,
                                  const struct registry_settings *given)
{
    struct str user, password;

    arena_free(registry_choice.arena);
    memset(&registry_choice, 0, sizeof registry_choice);
    registry_choice.arena = arena_new(CHOICE_BYTES_MAX);
    *search = (struct registry_search){
        .cli = cli,
        .anonymous = {.trust = given->trust, .keys = given->keys},
        .is_encrypted = strstr(pst_config_get(cli->config, "security.protocol"), "SSL") != NULL,
        .is_named = str_of(given->urls).length > 0,
        .try_ms = given->timeout_ms};
    if (registry_choice.arena == NULL)
        return false;
    if (search->is_encrypted)
        lend_brokers_stores(cli, &search->anonymous);
    if (cli_find_login(cli, registry_choice.arena, &user, &password) && password.length > 0)
        search->login =
            arena_printf(registry_choice.arena, "%.*s:%.*s", STR_FORMAT(user), STR_FORMAT(password));
    return true;
}

static void end_registry_search(struct registry_search *search)
{
    if (search->cluster != NULL)
        reply_free(&search->reply);
    if (search->client != search->cli->client)
        pst_client_free(search->client);
}

/* ---- asking the brokers ---- */

/* `broker` is -1 for any. */
static pst_err_t ask_for_registry(const struct registry_search *search, int32_t broker, int64_t timeout_ms,
                                  struct reply *ret, struct pst_error *error)
{
    struct describe_cluster_request request = {.endpoint_type = 1, .wants_registry = true};
    const struct client_call call = {.target = broker < 0 ? CALL_ANY : CALL_BROKER,
                                     .broker = broker,
                                     .api_key = API_DESCRIBE_CLUSTER,
                                     .version_max = 1,
                                     .request = &request,
                                     .deadline_us = call_deadline_us(search->client, timeout_ms)};

    return call_send(search->client, &call, ret, error);
}

static bool find_cluster_of_registry(struct registry_search *search)
{
    struct pst_error error;

    search->client = search->cli->client;
    if ((search->client == NULL && pst_client_new(search->cli->config, &search->client, &error) != 0) ||
        ask_for_registry(search, -1, cli_connect_ms(search->cli), &search->reply, &error) != 0) {
        if (error.code == KAFKA_UNSUPPORTED_VERSION)
            error = (struct pst_error){0};
        if (search->client == NULL ||
            pst_client_trouble(search->client, &registry_choice.broker_failure) == 0)
            registry_choice.broker_failure = error;
        return false;
    }
    search->cluster = search->reply.message;
    search->urls = str_items(search->cluster->registry_urls);
    search->until_us = cli_now_us() + search->try_ms * 1000;
    search->try_ms /= min_i64(max_i64(search->cluster->brokers_count, 1), REGISTRY_TRIES);
    return true;
}

static int64_t time_for_one_try_ms(const struct registry_search *search)
{
    return max_i64(min_i64(search->try_ms, (search->until_us - cli_now_us()) / 1000), 1);
}

/* Returns the next URL that a broker names, or NULL. Asks the other brokers only when it must. */
static const char *next_brokers_url(struct registry_search *search)
{
    const struct describe_cluster_response *cluster = search->cluster;
    struct pst_error error;
    struct reply reply;
    struct str url;

    while (!str_next_item(&search->urls, &url)) {
        int32_t broker;

        if (search->asked_count == cluster->brokers_count || cli_now_us() >= search->until_us)
            return NULL;
        broker = cluster->brokers[search->asked_count++].broker_id;
        if (broker == cluster->node_id ||
            ask_for_registry(search, broker, time_for_one_try_ms(search), &reply, &error) != 0)
            continue;
        url = ((const struct describe_cluster_response *)reply.message)->registry_urls;
        search->urls = str_items(str_of(keep_choice_text(url)));
        reply_free(&reply);
    }
    return cli_now_us() < search->until_us ? keep_choice_text(url) : NULL;
}

/* ---- checking an address ---- */

/* Behind a mapping of ports, or beside a second broker, an address may lead to another cluster or program. So
 * this asks without a password; a broker's refusal has the start of its cluster id. */
static bool is_registry_of_cluster(struct registry_search *search, const char *url, bool *ret_needs_login)
{
    struct str id = search->cluster->cluster_id, message;
    struct buf body, reason;
    bool is_same;
    int status;

    search->anonymous.urls = url;
    search->anonymous.timeout_ms = time_for_one_try_ms(search);
    buf_init(&body, PROOF_BYTES_MAX);
    buf_init(&reason, SCHEMA_PROBLEM_BYTES);
    status = schema_registry_send(&search->anonymous, "GET", "/v1/metadata/id", str_null(), &body, &reason);
    id.length = status == 200 ? id.length : min_size(id.length, CLUSTER_ID_SHOWN_BYTES);
    is_same = status > 0 && id.length > 0 && body.length > 0 &&
              memmem(body.at, body.length, id.at, id.length) != NULL;
    *ret_needs_login = status != 200;
    json_find_members(json_checked(buf_view(&body)), (const char *const[]){"message"}, 1, &message);
    if (status == 0)
        refuse_registry(false, url, "%.*s", STR_FORMAT(buf_view(&reason)));
    else if (!is_same && status > 401 && status != 404 && json_kind(message) == '"')
        refuse_registry(true, url, "%.*s", STR_FORMAT(json_unquote_into(message, &reason)));
    else if (!is_same)
        refuse_registry(false, url, "it does not have the broker's cluster id");
    buf_free(&body);
    buf_free(&reason);
    return is_same;
}

/* Any local user could listen on a port that no broker holds. */
static bool is_port_of_local_broker(const struct registry_search *search, const char *url)
{
    bool is_held = false;

    for (int32_t i = 0; i < search->cluster->brokers_count && !is_held; i++) {
        const struct describe_cluster_response *response;
        struct pst_error error;
        struct reply reply;
        struct str named;

        if (!is_this_machine(keep_choice_text(search->cluster->brokers[i].host)) ||
            ask_for_registry(search, search->cluster->brokers[i].broker_id, time_for_one_try_ms(search),
                             &reply, &error) != 0)
            continue;
        response = reply.message;
        for (struct str rest = str_items(response->registry_urls); str_next_item(&rest, &named);)
            is_held |= has_same_port(named, str_of(url));
        reply_free(&reply);
    }
    return is_held;
}

/* Without TLS, anyone on the way to a broker could have named the URL. */
static bool may_carry_password(const struct registry_search *search, const char *url)
{
    const char *host = host_of_address(str_of(url));

    if (text_starts_with(url, "https://"))
        return search->is_encrypted || search->is_named || is_bootstrap_host(search, host) ||
               is_this_machine(host);
    return is_this_machine(host) && (!search->is_encrypted || is_port_of_local_broker(search, url));
}

static bool refuse_password(const char *url)
{
    if (text_starts_with(url, "https://"))
        return refuse_registry(
            true, url,
            "it needs a login, and its address came over a connection without TLS; add its "
            "host to bootstrap.servers");
    return refuse_registry(true, url,
                           "it needs a login, which would travel without TLS; give the broker "
                           "penstock.http.listener=https://:9644");
}

static bool is_usable_brokers_url(struct registry_search *search, const char *url, bool *ret_needs_login)
{
    if (host_is_loopback(host_of_address(str_of(url))) && !has_broker_on_this_machine(search))
        return refuse_registry(true, url,
                               "the broker serves it only to its own machine; change its "
                               "penstock.http.listener%s",
                               search->is_encrypted ? " to https://:9644" : "");
    return is_registry_of_cluster(search, url, ret_needs_login);
}

/* ---- choosing ---- */

static bool has_own_login(const struct registry_settings *settings)
{
    return str_of(settings->user_info).length > 0 || str_of(settings->token).length > 0 ||
           (settings->urls != NULL && strchr(settings->urls, '@') != NULL);
}

static void use_verified_registry(const struct registry_search *search, const char *url, bool gets_password,
                                  struct registry_settings *settings)
{
    settings->trust = search->anonymous.trust;
    settings->keys = search->anonymous.keys;
    if (!has_own_login(settings) && search->login != NULL && gets_password) {
        settings->user_info = search->login;
        settings->urls = url; /* the others in the list have proved nothing */
    }
}

static bool discover_registry(struct registry_search *search, struct registry_settings *settings)
{
    bool needs_login, gets_password;

    for (const char *url; (url = next_brokers_url(search)) != NULL;) {
        if (!is_usable_brokers_url(search, url, &needs_login))
            continue;
        gets_password = may_carry_password(search, url);
        if (!gets_password && needs_login && (search->login != NULL || has_own_login(settings))) {
            refuse_password(url);
            continue;
        }
        if (!gets_password)
            settings->user_info = settings->token = NULL;
        settings->urls = url;
        use_verified_registry(search, url, gets_password, settings);
        return true;
    }
    return false;
}

/* Another registry on a broker's host may have the cluster's id too, but has other users. */
static bool looks_built_in(struct registry_search *search, struct str url)
{
    url.length -= str_ends_with(url, "/");
    if (str_ends_with(url, "/registry") && is_host_of_broker(search, host_of_address(url)))
        return true;
    search->asked_count = 0;
    search->urls = str_items(search->cluster->registry_urls);
    for (const char *named;
         is_host_of_broker(search, host_of_address(url)) && (named = next_brokers_url(search)) != NULL;)
        if (str_equal_text(url, named))
            return true;
    return false;
}

/* Returns false if the registry would only refuse the command. */
static bool complete_named_registry(struct registry_search *search, struct registry_settings *settings)
{
    struct str item;
    bool needs_login, gets_password;

    for (struct str rest = str_of(settings->urls); str_next_item(&rest, &item);) {
        const char *url = keep_choice_text(item);

        if (!looks_built_in(search, item) || !is_registry_of_cluster(search, url, &needs_login))
            continue;
        gets_password = may_carry_password(search, url);
        if (needs_login && search->login != NULL && !has_own_login(settings) && !gets_password)
            return refuse_password(url);
        use_verified_registry(search, url, gets_password, settings);
        return true;
    }
    /* Without the brokers' CA and login, a request would only fail for a misleading reason. */
    return registry_choice.refusal[0] == '\0' || has_own_login(settings) ||
           tls_store_is_set(&settings->trust) || !text_starts_with(settings->urls, "https://");
}

void cli_choose_registry(const struct cli *cli, struct registry_settings *settings)
{
    bool is_named = str_of(settings->urls).length > 0, is_usable = is_named;
    struct registry_search search;

    if (begin_registry_search(&search, cli, settings) &&
        (!is_named ||
         ((search.is_encrypted || search.login != NULL) && strchr(settings->urls, '@') == NULL)) &&
        find_cluster_of_registry(&search))
        is_usable =
            is_named ? complete_named_registry(&search, settings) : discover_registry(&search, settings);
    end_registry_search(&search);
    if (is_usable) {
        registry_choice.refusal[0] = '\0';
        registry_choice.broker_failure.code = 0;
    } else {
        settings->urls = NULL;
    }
}

const char *cli_registry_refusal(void)
{
    if (registry_choice.broker_failure.code != 0)
        return registry_choice.broker_failure.text;
    return registry_choice.refusal[0] == '\0' ? NULL : registry_choice.refusal;
}

int cli_report_missing_registry(const struct cli *cli)
{
    if (cli_registry_refusal() == NULL)
        return cli_usage(
            cli, "this needs a schema registry, and the broker names none; add --registry URL, which for a "
                 "Penstock before 2.0.0 is usually http://HOST:9644/registry");
    if (registry_choice.broker_failure.code != 0)
        cli_report_no_connection(cli, &registry_choice.broker_failure);
    else
        cli_error(cli, "%s; or name a schema registry with --registry URL", registry_choice.refusal);
    return CLI_FAILED;
}

void cli_list_registries(const struct cli *cli, struct buf *to)
{
    struct registry_search search;
    bool needs_login;

    if (begin_registry_search(&search, cli, &(struct registry_settings){.timeout_ms = SCHEMA_TIMEOUT_MS}) &&
        find_cluster_of_registry(&search)) {
        for (const char *url; (url = next_brokers_url(&search)) != NULL;) {
            bool is_local =
                !text_starts_with(url, "https://") || host_is_loopback(host_of_address(str_of(url)));

            /* Beside a broker with TLS, a plain port is likely to get TLS later, which would outdate the URL.
             */
            if ((is_local && !host_is_loopback(first_bootstrap_host(&search))) ||
                (search.is_encrypted && !text_starts_with(url, "https://")) ||
                !may_carry_password(&search, url) || !is_usable_brokers_url(&search, url, &needs_login))
                continue;
            buf_printf(to, "%s%s", to->length > 0 ? "," : "", url);
            search.urls = str_null(); /* one for each broker */
        }
    }
    end_registry_search(&search);
}
