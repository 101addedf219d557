/* Interprets Bitnami's variables as the start script of its image does: users, certificates and defaults.
 * Bitnami's published default passwords are left out on purpose. */
#include "broker/core/options/environment_internal.h"

#include "broker/core/options/cluster_options.h"
#include "broker/core/options/config_providers.h"
#include "broker/core/options/listener_options.h"
#include "broker/core/options/listener_promises.h"
#include "common/array_length.h"
#include "common/auth/jaas.h"
#include "common/text/severity.h"

#include <fnmatch.h>
#include <strings.h>

#define WHERE          "Bitnami's defaults"
#define SEPARATORS     ",; \t\r\n"
#define TEXT_BYTES_MAX (1u << 20)

/* Returns the path of a file in either of Bitnami's two configuration folders, or NULL if there is none. */
static const char *find_mounted(struct environment *environment, const char *name)
{
    const char *mounted = environment_get(environment, "KAFKA_MOUNTED_CONF_DIR");
    const char *const folders[] = {mounted != NULL ? mounted : "/bitnami/kafka/config",
                                   "/opt/bitnami/kafka/config"};

    for (size_t i = 0; i < ARRAY_LENGTH(folders) && environment->is_image; i++) {
        const char *path =
            environment_path(environment, environment_text(environment, "%s/%s", folders[i], name));

        if (environment_may_exist(path))
            return path;
    }
    return NULL;
}

static void set_of_listener_by_default(struct environment *environment, const char *listener,
                                       const char *mechanism, const char *key, const char *value,
                                       const char *where)
{
    struct buf name;

    buf_init(&name, TEXT_BYTES_MAX);
    listener_key(listener, mechanism, key, &name);
    environment_set_default(environment, environment_text(environment, "%.*s", STR_FORMAT(buf_view(&name))),
                            value, where);
    buf_free(&name);
}

/* ---- certificates ---- */

/* Prefers a ${dir:...} reference to the file's content, so that the broker reloads the file when it
 * changes. */
static void set_pem(struct environment *environment, const char *key, const char *path)
{
    const char *slash = path == NULL ? NULL : strrchr(path, '/');
    const char *value;

    if (path == NULL)
        return;
    if (slash != NULL && options_written(environment->options, CONFIG_PROVIDERS_KEY) == NULL)
        value = environment_text(environment, "${dir:%.*s:%s}", (int)(slash - path), path, slash + 1);
    else
        value = environment_file(environment, path, key);
    if (value != NULL)
        environment_set_default(environment, key, value, WHERE);
}

static void set_store(struct environment *environment, const char *store, const char *path,
                      const char *password)
{
    if (path != NULL)
        environment_set_default(environment, environment_text(environment, "ssl.%s.location", store), path,
                                WHERE);
    if (password != NULL)
        environment_set_default(environment, environment_text(environment, "ssl.%s.password", store),
                                password, "KAFKA_CERTIFICATE_PASSWORD");
}

static bool has_key_store(const struct broker_options *options)
{
    return options->ssl_keystore_location[0] != '\0' || options->ssl_keystore_key[0] != '\0';
}

/* Whether a KAFKA_CFG_ variable that no KAFKA_ variable overrides configures a key store. */
static bool has_key_store_variable(struct environment *environment)
{
    for (size_t i = 0; i < environment->count; i++) {
        const struct variable *variable = &environment->variables[i];

        if (fnmatch(BITNAMI_PREFIX "SSL_KEYSTORE_*", variable->name, 0) != 0 &&
            fnmatch(BITNAMI_PREFIX "LISTENER_NAME_*_SSL_KEYSTORE_*", variable->name, 0) != 0)
            continue;
        if (variable->value[0] != '\0' &&
            environment_get(environment, environment_text(environment, "KAFKA_%s",
                                                          variable->name + strlen(BITNAMI_PREFIX))) == NULL)
            return true;
    }
    return false;
}

static void apply_stores(struct environment *environment)
{
    const char *type = environment_get(environment, "KAFKA_TLS_TYPE");
    const char *password = environment_get(environment, "KAFKA_CERTIFICATE_PASSWORD");
    const char *trust = environment_get(environment, "KAFKA_TLS_TRUSTSTORE_FILE");
    bool is_pem = type != NULL && strcasecmp(type, "PEM") == 0;

    trust = trust != NULL ? environment_path(environment, trust)
                          : find_mounted(environment, is_pem ? "certs/kafka.truststore.pem"
                                                             : "certs/kafka.truststore.jks");
    if (type != NULL) {
        environment_set_default(environment, "ssl.keystore.type", type, "KAFKA_TLS_TYPE");
        environment_set_default(environment, "ssl.truststore.type", type, "KAFKA_TLS_TYPE");
    }
    if (password != NULL)
        environment_set_default(environment, "ssl.key.password", password, "KAFKA_CERTIFICATE_PASSWORD");
    if (!is_pem) {
        set_store(environment, "keystore", find_mounted(environment, "certs/kafka.keystore.jks"), password);
        set_store(environment, "truststore", trust, password);
        return;
    }
    if (environment->options->ssl_keystore_location[0] == '\0') {
        set_pem(environment, "ssl.keystore.key", find_mounted(environment, "certs/kafka.keystore.key"));
        set_pem(environment, "ssl.keystore.certificate.chain",
                find_mounted(environment, "certs/kafka.keystore.pem"));
    }
    if (environment->options->ssl_truststore_location[0] == '\0')
        set_pem(environment, "ssl.truststore.certificates", trust);
}

/* Bitnami requires client certificates by default.  That default applies only to a key store that was set up
 * Bitnami's way: a leftover variable must not lock out the clients of another setup. */
static void apply_certificates(struct environment *environment)
{
    bool had_key_store = has_key_store(environment->options);

    apply_stores(environment);
    if (((!had_key_store && has_key_store(environment->options)) || has_key_store_variable(environment)) &&
        listeners_take_client_auth(environment->options))
        environment_set_default(environment, "ssl.client.auth", "required", WHERE);
}

static void apply_client_auth(struct environment *environment, const struct listener_address *listener)
{
    const char *name = environment_text(environment, "KAFKA_TLS_%s_CLIENT_AUTH", listener->name);
    const char *value = environment_get(environment, name);

    if (value != NULL)
        set_of_listener_by_default(environment, listener->name, NULL, "ssl.client.auth", value, name);
}

/* ---- users ---- */

struct bitnami_users {
    const char *plain; /* ` user_NAME="PASSWORD"` for each client */
    const char *scram; /* ` NAME="PASSWORD"` */
};

static bool next_list_word(const char **rest, struct str *ret)
{
    *rest += strspn(*rest, SEPARATORS);
    *ret = str_of_bytes(*rest, strcspn(*rest, SEPARATORS));
    *rest += ret->length;
    return ret->length > 0;
}

/* Returns `text` followed by the JAAS option PREFIXNAME="VALUE". */
static const char *with_option(struct environment *environment, const char *text, const char *prefix,
                               struct str name, struct str value)
{
    struct buf option;

    buf_init(&option, TEXT_BYTES_MAX);
    jaas_write_option(str_of(environment_text(environment, "%s%.*s", prefix, STR_FORMAT(name))), value,
                      &option);
    environment_note_status(environment, option.status);
    text = environment_text(environment, "%s %.*s", text, STR_FORMAT(buf_view(&option)));
    buf_free(&option);
    return text;
}

static const char *get_either(const struct environment *environment, const char *older, const char *name)
{
    const char *value = environment_get(environment, older);

    value = value != NULL ? value : environment_get(environment, name);
    return value != NULL ? value : "";
}

static void find_client_lists(const struct environment *environment, const char **ret_names,
                              const char **ret_passwords)
{
    *ret_names = get_either(environment, "KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS");
    *ret_passwords = get_either(environment, "KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS");
    if ((*ret_names)[0] == '\0' && (*ret_passwords)[0] != '\0')
        *ret_names = "user";
}

static struct bitnami_users read_clients(struct environment *environment)
{
    const char *names, *passwords;
    struct bitnami_users users = {.plain = "", .scram = ""};
    struct str password;
    struct str name;

    find_client_lists(environment, &names, &passwords);
    for (;;) {
        bool has_name = next_list_word(&names, &name);

        if (has_name != next_list_word(&passwords, &password)) {
            environment_refuse(environment, "KAFKA_CLIENT_PASSWORDS",
                               "expected one password for each of KAFKA_CLIENT_USERS, separated by commas");
            return users;
        }
        if (!has_name)
            return users;
        users.plain = with_option(environment, users.plain, "user_", name, password);
        users.scram = with_option(environment, users.scram, "", name, password);
    }
}

/* The credentials with which this broker authenticates to a listener of other nodes. */
struct node_credentials {
    const char *user;
    const char *password; /* NULL if there are no credentials */
};

static struct node_credentials find_node_credentials(struct environment *environment, const char *listener)
{
    const struct broker_options *options = environment->options;
    const char *inter_broker =
        options->inter_broker_listener_name[0] != '\0' ? options->inter_broker_listener_name : "INTERNAL";
    bool is_controller = listener_is_for_controllers(options, listener);
    const char *user =
        environment_get(environment, is_controller ? "KAFKA_CONTROLLER_USER" : "KAFKA_INTER_BROKER_USER");

    if (is_controller)
        return (struct node_credentials){.user = user != NULL ? user : "controller_user",
                                         .password =
                                             environment_get(environment, "KAFKA_CONTROLLER_PASSWORD")};
    return (struct node_credentials){.user = user != NULL ? user : "user",
                                     .password =
                                         strcasecmp(listener, inter_broker) == 0
                                             ? environment_get(environment, "KAFKA_INTER_BROKER_PASSWORD")
                                             : NULL};
}

/* Whether a client has the name of the node's account.  Refuses two passwords for that name: one would
 * replace the other, or the client would get the node's permissions. */
static bool shares_name_with_client(struct environment *environment, struct node_credentials credentials,
                                    const char *variable)
{
    const char *names, *passwords;
    struct str name, password;

    find_client_lists(environment, &names, &passwords);
    while (next_list_word(&names, &name) && next_list_word(&passwords, &password)) {
        if (!str_equal_text(name, credentials.user))
            continue;
        if (!str_equal_text(password, credentials.password))
            environment_refuse(environment, variable,
                               "this node and a client are both named %s, with two different passwords. Set "
                               "this variable or KAFKA_CLIENT_USERS to another name",
                               credentials.user);
        return true;
    }
    return false;
}

static void apply_users(struct environment *environment, const struct listener_address *listener,
                        struct bitnami_users *users)
{
    const struct broker_options *options = environment->options;
    struct node_credentials credentials = find_node_credentials(environment, listener->name);
    bool is_controller = listener_is_for_controllers(options, listener->name);
    const char *plain = is_controller ? "" : users->plain;
    const char *login = "";

    if (credentials.password != NULL) {
        struct str user = str_of(credentials.user);
        struct str password = str_of(credentials.password);
        bool is_client = shares_name_with_client(
            environment, credentials, is_controller ? "KAFKA_CONTROLLER_USER" : "KAFKA_INTER_BROKER_USER");

        login = with_option(environment, login, "", STR_LITERAL("username"), user);
        login = with_option(environment, login, "", STR_LITERAL("password"), password);
        plain = with_option(environment, plain, "user_", user, password);
        if (!is_controller && !is_client &&
            text_starts_with(options->sasl_mechanism_inter_broker_protocol, "SCRAM"))
            users->scram = with_option(environment, users->scram, "", user, password);
        for (int bits = 256; bits <= 512; bits *= 2)
            set_of_listener_by_default(
                environment, listener->name, environment_text(environment, "scram-sha-%d", bits),
                "sasl.jaas.config", environment_text(environment, JAAS_SCRAM_MODULE " required%s;", login),
                WHERE);
    }
    if (plain[0] != '\0')
        set_of_listener_by_default(
            environment, listener->name, "plain", "sasl.jaas.config",
            environment_text(environment, JAAS_PLAIN_MODULE " required%s%s;", login, plain), WHERE);
    else if (!is_controller &&
             listener_option(options, listener->name, "plain", "sasl.jaas.config")[0] == '\0' &&
             str_list_has(str_of(listener_option(options, listener->name, NULL, "sasl.enabled.mechanisms")),
                          STR_LITERAL("PLAIN")))
        environment_refuse(
            environment, "KAFKA_CLIENT_USERS",
            "listener %s has no users. Set this variable and KAFKA_CLIENT_PASSWORDS: Penstock has no "
            "default password",
            listener->name);
}

static void apply_sasl(struct environment *environment, const struct listener_addresses *listeners)
{
    const struct broker_options *options = environment->options;
    struct bitnami_users users = read_clients(environment);
    const char *jaas_file = find_mounted(environment, "kafka_jaas.conf");
    bool has_sasl = false;
    bool has_scram = false;

    for (unsigned i = 0; i < listeners->count; i++) {
        const struct listener_address *listener = &listeners->at[i];

        if (!listener_has_sasl(listener))
            continue;
        has_sasl = has_sasl || !listener_is_for_controllers(options, listener->name);
        environment_set_default(environment, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
                                WHERE);
        if (jaas_file != NULL)
            environment_set_default(environment, "penstock.jaas.file", jaas_file, WHERE);
        if (options->jaas_file[0] == '\0')
            apply_users(environment, listener, &users);
        has_scram =
            has_scram || strstr(listener_option(options, listener->name, NULL, "sasl.enabled.mechanisms"),
                                "SCRAM") != NULL;
    }
    if (has_scram && users.scram[0] != '\0') {
        environment_set_default(environment, "penstock.scram.users", users.scram, "KAFKA_CLIENT_USERS");
        if (options_run_controller(options)) /* the nodes may need these users to reach each other */
            environment_set_default(environment, "penstock.scram.initial.users", users.scram,
                                    "KAFKA_CLIENT_USERS");
    }
    if (!has_sasl && users.plain[0] != '\0')
        buf_append_text(environment->messages,
                        SEVERITY_WARNING "KAFKA_CLIENT_USERS has no effect: no listener uses "
                                         "SASL, so clients need no password\n");
}

/* ---- entry point ---- */

static void check_plaintext_allowed(struct environment *environment, const struct listener_address *listener)
{
    const char *allowed = environment_get(environment, "ALLOW_PLAINTEXT_LISTENER");

    if (allowed != NULL && strcasecmp(allowed, "yes") != 0 && strcasecmp(allowed, "true") != 0 &&
        strcmp(allowed, "1") != 0 && listener->protocol == LISTENER_PLAINTEXT &&
        !listener_is_for_controllers(environment->options, listener->name))
        environment_refuse(environment, "ALLOW_PLAINTEXT_LISTENER",
                           "listener %s uses PLAINTEXT. Secure it, or set this variable to yes",
                           listener->name);
}

void environment_apply_bitnami(struct environment *environment, const struct listener_addresses *listeners)
{
    const char *controllers = environment_get(environment, "KAFKA_INITIAL_CONTROLLERS");
    bool has_tls = false;

    if (controllers != NULL && strchr(controllers, ',') != NULL &&
        !options_join_cluster(environment->options))
        environment_refuse(environment, "KAFKA_INITIAL_CONTROLLERS", CLUSTER_NO_QUORUM_MEMBER);
    if (!environment->is_bitnami && find_mounted(environment, "certs") == NULL &&
        find_mounted(environment, "kafka_jaas.conf") == NULL)
        return;
    for (unsigned i = 0; i < listeners->count; i++) {
        check_plaintext_allowed(environment, &listeners->at[i]);
        if (listeners->at[i].protocol != LISTENER_SSL && listeners->at[i].protocol != LISTENER_SASL_SSL)
            continue;
        has_tls = true;
        apply_client_auth(environment, &listeners->at[i]);
    }
    if (has_tls)
        apply_certificates(environment);
    apply_sasl(environment, listeners);
}
