/* Clients of brokers that use TLS and SASL. */
#include "client/include/penstock/penstock.h"
#include "common/auth/jaas_kerberos.h"
#include "common/bug.h"
#include "tests/harness/c/certificates.h"
#include "tests/harness/c/guarded_broker.h"
#include "tests/harness/c/temp_dir.h"

#include <openssl/ssl.h>
#include <setjmp.h>
#include <spawn.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define SHORT_LIVES 100
#define TIMEOUT_MS  60000 /* an immediate error must not take this long */

static char *ca_pem; /* PEM */
static struct tls_context *server, *other_server;

/* `settings` is a list of keys and values that ends with NULL. */
static pst_err_t make_client(uint16_t port, const char *const *settings, struct pst_client **ret,
                             struct pst_error *error)
{
    struct pst_config *config = pst_config_new();
    char address[32];
    pst_err_t code;

    snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)port);
    assert_int_equal(pst_config_set(config, "bootstrap.servers", address, error), 0);
    for (; settings[0] != NULL; settings += 2)
        assert_int_equal(pst_config_set(config, settings[0], settings[1], error), 0);
    code = pst_client_new(config, ret, error);
    pst_config_free(config);
    return code;
}

static pst_err_t request_versions(uint16_t port, const char *const *settings, struct pst_error *error)
{
    const struct pst_api_versions *versions;
    struct pst_client *client;
    pst_err_t code = make_client(port, settings, &client, error);

    assert_int_equal(code, 0);
    code = pst_api_versions(client, -1, TIMEOUT_MS, &versions, error);
    if (code == 0)
        pst_result_free(versions);
    pst_client_free(client);
    return code;
}

static struct tls_context *make_server(const struct made_certificate *signer, const char *hosts)
{
    struct certificate_spec spec = {.signer = signer, .name = "broker", .hosts = hosts};
    struct made_certificate made = make_certificate(&spec);
    struct tls_settings settings = {.server = true};
    struct tls_context *context = NULL;
    char *certificate = pem_of_certificate(&made), *key = pem_of_key(&made);
    struct buf reason;

    settings.keys.certificates = certificate;
    settings.keys.key = key;
    buf_init(&reason, 1000);
    BUG_ON(tls_context_new(&settings, &context, &reason) != PST_OK);
    buf_free(&reason);
    free(certificate);
    free(key);
    drop_certificate(&made);
    return context;
}

static int make_certificates(void **state)
{
    struct certificate_spec spec = {.name = "authority"};
    struct made_certificate made = make_certificate(&spec);

    (void)state;
    ca_pem = pem_of_certificate(&made);
    server = make_server(&made, "IP:127.0.0.1");
    other_server = make_server(&made, "DNS:a.example");
    drop_certificate(&made);
    return 0;
}

static int drop_brokers(void **state)
{
    guarded_brokers_stop(state);
    free(ca_pem);
    tls_context_unref(server);
    tls_context_unref(other_server);
    return 0;
}

/* ---- settings ---- */

#define BEARER        "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "OAUTHBEARER"
#define BEARER_MODULE "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "

static void settings_that_miss_or_contradict_something_are_refused(void **state)
{
    static const struct {
        const char *settings[9];
        const char *words;
    } rows[] = {
        {{"sasl.username", "u"}, "security.protocol is not"},
        {{"ssl.ca.location", "/x"}, "set it to SSL"},
        {{"bootstrap.servers", "a:1,SSL://b:2"}, "SSL://b:2 contradicts security.protocol=PLAINTEXT"},
        {{"security.protocol", "ssl", "bootstrap.servers", "PLAINTEXT://b:2"},
         "contradicts security.protocol=SSL"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.password", "hush"}, "needs sasl.mechanism"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "GSSAPI", "sasl.password", "hush"},
         "takes no password"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.kerberos.service.name", "kafka", "sasl.username", "u"},
         "needs sasl.mechanism"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.kerberos.keytab", "/nowhere"},
         "the keytab /nowhere cannot be read"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.jaas.config", JAAS_KERBEROS_MODULE " required;"},
         "needs useKeyTab=true"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.jaas.config",
          JAAS_KERBEROS_MODULE " required useKeyTab=TRUE;"},
         "needs principal="},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.kerberos.service.name", "a", "sasl.jaas.config",
          JAAS_KERBEROS_MODULE " required useTicketCache=true serviceName=b;"},
         "serviceName differs"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.kerberos.principal", "a", "sasl.jaas.config",
          JAAS_KERBEROS_MODULE " required useTicketCache=true;"},
         "remove it, or"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN"},
         "needs sasl.username and sasl.password"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.password", "hush"},
         "needs sasl.username"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.jaas.config", "hush"},
         "sasl.jaas.config: "},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.jaas.config",
          "com.sun.security.auth.module.Krb5LoginModule required password=\"hush\";"},
         "Krb5LoginModule does not match sasl.mechanism=PLAIN"},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.jaas.config",
          "org.apache.kafka.common.security.plain.PlainLoginModule required password=\"hush\";"},
         "username="},
        {{"security.protocol", "SASL_PLAINTEXT", "sasl.username", "u", "sasl.jaas.config", "hush",
          "sasl.mechanism", "PLAIN"},
         "sasl.username and sasl.jaas.config are both set"},
        {{"security.protocol", "SSL", "ssl.ca.location", "/x", "ssl.truststore.location", "/y"},
         "ssl.ca.location and ssl.truststore.location are both set"},
        {{"security.protocol", "SSL", "ssl.ca.location", "/no/such/file"}, "ssl.ca.location: /no/such/file"},
        {{"security.protocol", "SSL", "ssl.ca.pem", "hush"}, "ssl.ca.pem: "},
        {{"security.protocol", "SSL", "ssl.key.pem", "hush"}, "ssl.key.pem needs ssl.certificate.location"},
        {{"security.protocol", "SSL", "ssl.certificate.location", "/x"}, "needs ssl.key.location"},
        {{"security.protocol", "SSL", "ssl.certificate.location", "/x", "ssl.key.pem", "hush"},
         "ssl.certificate.location: /x cannot be read"},
        {{"security.protocol", "SSL", "ssl.certificate.pem", "x", "ssl.key.pem", "hush"},
         "ssl.key.pem, ssl.cert"},
        {{"security.protocol", "SSL", "ssl.enabled.protocols", "SSLv3"}, "ssl.enabled.protocols"},
        {{"security.protocol", "SSL", "enable.ssl.certificate.verification", "false",
          "ssl.endpoint.identification.algorithm", "https"},
         "contradicts enable.ssl.certificate.verification=false"},
        {{"security.protocol", "SASL_SSL", "sasl.mechanism", "PLAIN", "sasl.login.callback.handler.class",
          "software.amazon.msk.auth.iam.IAMClientCallbackHandler"},
         "is a Java class"},
        {{BEARER}, "needs sasl.oauthbearer.token.endpoint.url"},
        {{BEARER, "sasl.oauthbearer.method", "oidc"}, "method=oidc needs"},
        {{BEARER, "sasl.oauthbearer.token", "hush", "sasl.oauthbearer.token.endpoint.url", "file:///x"},
         "are both set"},
        {{BEARER, "sasl.oauthbearer.token.endpoint.url", "https://x/"}, "client.id and"},
        {{BEARER, "sasl.oauthbearer.token.endpoint.url", "ftp://x/", "sasl.jaas.config",
          BEARER_MODULE "clientId=\"a\" clientSecret=\"hush\";"},
         "neither https://... nor file:///..."},
        {{BEARER, "sasl.oauthbearer.token", "hush", "sasl.oauthbearer.extensions", "auth=b"},
         "extension \"auth\""},
        {{BEARER, "sasl.jaas.config", BEARER_MODULE "unsecuredLoginNumberClaim_x=\"hush\";"},
         "unsecuredLoginNumberClaim_x has an invalid value"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pst_client *client = NULL;
        struct pst_error error = {0};

        assert_int_equal(make_client(1, rows[i].settings, &client, &error), PST_ERR_INVALID_CONFIG);
        if (strstr(error.text, rows[i].words) == NULL)
            fail_msg("\"%s\" says nothing of \"%s\"", error.text, rows[i].words);
        assert_null(strstr(error.text, "hush"));
    }
}

/* ---- connections ---- */

static void every_mechanism_authenticates_with_and_without_tls(void **state)
{
    static const char *const mechanisms[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"};

    (void)state;
    for (size_t i = 0; i < 6; i++) {
        static struct guarded_broker brokers[6];
        struct guarded_broker *broker = &brokers[i];
        const char *const settings[] = {"security.protocol",
                                        i < 3 ? "SASL_SSL" : "sasl_plaintext",
                                        "ssl.ca.pem",
                                        ca_pem,
                                        "sasl.mechanism",
                                        mechanisms[i % 3],
                                        "sasl.username",
                                        "alice",
                                        "sasl.password",
                                        "her own",
                                        NULL};

        *broker = (struct guarded_broker){.tls = i < 3 ? server : NULL,
                                          .mechanism = mechanisms[i % 3],
                                          .user = "alice",
                                          .password = "her own"};
        guarded_broker_start(broker);
        assert_int_equal(request_versions(broker->port, settings, NULL), 0);
        assert_int_equal(broker->logins, 1);
    }
}

static void a_token_is_read_again_at_each_authentication(void **state)
{
    static struct guarded_broker broker = {
        .mechanism = "OAUTHBEARER", .user = "first", .password = "traceId=7\001"};
    char *dir = temp_dir_make();
    const char *path = path_in(dir, "token");
    char url[320];
    const char *const settings[] = {
        BEARER, "sasl.oauthbearer.token.endpoint.url", url, "sasl.oauthbearer.extensions", "traceId=7", NULL};
    struct pst_error error;

    (void)state;
    snprintf(url, sizeof url, "file://%s", path);
    guarded_broker_start(&broker);
    file_put(path, "first\n", 6);
    assert_int_equal(request_versions(broker.port, settings, NULL), 0);
    file_put(path, "second\n", 7);
    assert_int_equal(request_versions(broker.port, settings, &error), PST_ERR_AUTHENTICATION);
    assert_non_null(strstr(error.text, "refuses the token: it may have expired"));
    assert_null(strstr(error.text, "second"));
    broker.user = "second";
    assert_int_equal(request_versions(broker.port, settings, NULL), 0);
    temp_dir_remove(dir);
    assert_int_equal(request_versions(broker.port, settings, &error), PST_ERR_AUTHENTICATION);
    assert_non_null(strstr(error.text, "cannot be read"));
}

static void a_refusal_names_cause_and_remedy_at_once(void **state)
{
    static struct guarded_broker plain, encrypted, elsewhere, guarded, guarded_by_scram;
    const struct {
        struct guarded_broker *broker;
        const char *settings[11];
        pst_err_t code;
        const char *words;
    } rows[] = {
        {&encrypted, {NULL}, PST_ERR_TLS, "uses TLS on this port: set security.protocol=SSL"},
        {&encrypted, {"security.protocol", "SSL"}, PST_ERR_TLS, "not in the trust store"},
        {&elsewhere,
         {"security.protocol", "SSL", "ssl.ca.pem", ca_pem},
         PST_ERR_TLS,
         "certificate is for a.example, you connected to 127.0.0.1"},
        {&plain,
         {"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.username", "alice",
          "sasl.password", "hush"},
         PST_ERR_AUTHENTICATION,
         "does not use SASL"},
        {&guarded,
         {"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "SCRAM-SHA-256", "sasl.username", "alice",
          "sasl.password", "hush"},
         PST_ERR_AUTHENTICATION,
         "does not offer SCRAM-SHA-256: it offers PLAIN"},
        {&guarded,
         {"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.username", "alice",
          "sasl.password", "hush"},
         PST_ERR_AUTHENTICATION,
         "refuses user alice: check user name and password: not you"},
        {&guarded_by_scram,
         {"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "SCRAM-SHA-512", "sasl.username", "alice",
          "sasl.password", "hush"},
         PST_ERR_AUTHENTICATION,
         "refuses user alice: check user name and password: not you"},
    };

    (void)state;
    encrypted.tls = server;
    elsewhere.tls = other_server;
    guarded = (struct guarded_broker){.mechanism = "PLAIN", .user = "alice", .password = "x"};
    guarded_by_scram =
        (struct guarded_broker){.mechanism = "SCRAM-SHA-512", .user = "alice", .password = "x"};
    guarded_broker_start(&plain);
    guarded_broker_start(&encrypted);
    guarded_broker_start(&elsewhere);
    guarded_broker_start(&guarded);
    guarded_broker_start(&guarded_by_scram);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pst_error error = {0};

        assert_int_equal(request_versions(rows[i].broker->port, rows[i].settings, &error), rows[i].code);
        if (strstr(error.text, rows[i].words) == NULL)
            fail_msg("\"%s\" says nothing of \"%s\"", error.text, rows[i].words);
        assert_null(strstr(error.text, "hush"));
    }
}

static void a_closed_connection_brings_a_hint(void **state)
{
    static const char *const nothing[] = {NULL}, *const encrypted[] = {"security.protocol", "SSL", NULL};
    static struct guarded_broker guarded = {.mechanism = "PLAIN"};
    const struct {
        const char *const *settings;
        const char *words;
    } rows[] = {{nothing, "if it requires SASL, set security.protocol=SASL_PLAINTEXT"},
                {encrypted, "is this port encrypted (security.protocol)?"}};

    (void)state;
    guarded_broker_start(&guarded);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct pst_cluster *cluster;
        struct pst_client *client;
        struct pst_error error = {0};

        assert_int_equal(make_client(guarded.port, rows[i].settings, &client, NULL), 0);
        assert_int_equal(pst_describe_cluster(client, 300, &cluster, &error), PST_ERR_TIMED_OUT);
        assert_non_null(strstr(error.text, rows[i].words));
        pst_client_free(client);
    }
}

static void producers_and_consumers_report_failed_authentication(void **state)
{
    static const char *const settings[] = {"security.protocol",
                                           "SASL_PLAINTEXT",
                                           "sasl.mechanism",
                                           "PLAIN",
                                           "sasl.username",
                                           "alice",
                                           "sasl.password",
                                           "wrong",
                                           NULL};
    static struct guarded_broker guarded = {.mechanism = "PLAIN", .user = "alice", .password = "right"};
    const struct pst_assignment assignment = {"t", 0, 0};
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer *producer;
    struct pst_consumer *consumer;
    struct pst_message message;
    struct pst_client *client;
    struct pst_error error;

    (void)state;
    guarded_broker_start(&guarded);
    assert_int_equal(make_client(guarded.port, settings, &client, NULL), 0);
    assert_int_equal(pst_producer_new(client, NULL, NULL, &producer, NULL), 0);
    record.topic = "t";
    assert_int_equal(pst_produce(producer, &record, NULL, &error), PST_ERR_AUTHENTICATION);
    assert_non_null(strstr(error.text, "refuses user alice"));
    pst_producer_free(producer);

    assert_int_equal(pst_consumer_new(client, &consumer, NULL), 0);
    assert_int_equal(pst_consumer_assign(consumer, &assignment, 1, NULL), 0);
    assert_int_equal(pst_consumer_poll(consumer, TIMEOUT_MS, &message, &error), PST_ERR_AUTHENTICATION);
    assert_non_null(strstr(error.text, "refuses user alice"));
    assert_null(message.topic);
    pst_consumer_free(consumer);
    assert_int_equal(pst_client_trouble(client, &error), PST_ERR_AUTHENTICATION);
    pst_client_free(client);
}

static void reauthentication_loses_no_request(void **state)
{
    static const char *const settings[] = {"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism",
                                           "SCRAM-SHA-256",     "sasl.username",  "alice",
                                           "sasl.password",     "her own",        NULL};
    static struct guarded_broker broker = {
        .mechanism = "SCRAM-SHA-256", .user = "alice", .password = "her own", .session_ms = 50};
    const struct pst_api_versions *versions;
    struct pst_client *client;

    (void)state;
    guarded_broker_start(&broker);
    assert_int_equal(make_client(broker.port, settings, &client, NULL), 0);
    while (broker.logins < 5) {
        assert_int_equal(pst_api_versions(client, -1, TIMEOUT_MS, &versions, NULL), 0);
        pst_result_free(versions);
    }
    assert_int_equal(broker.sockets, 1);
    pst_client_free(client);
}

/* ---- process exit ---- */

/* Gives up before it is connected and exits at once.  The arguments are the port and the timeout in
 * milliseconds. */
static int be_impatient(const char *port, const char *timeout_ms)
{
    static const char *const settings[] = {"security.protocol",
                                           "SASL_SSL",
                                           "enable.ssl.certificate.verification",
                                           "false",
                                           "sasl.mechanism",
                                           "SCRAM-SHA-512",
                                           "sasl.username",
                                           "alice",
                                           "sasl.password",
                                           "her own",
                                           NULL};
    const struct pst_api_versions *versions;
    struct pst_client *client;

    OPENSSL_init_ssl(0, NULL); /* like a program that uses OpenSSL itself, which tears it down at exit */
    if (make_client((uint16_t)atoi(port), settings, &client, NULL) != 0)
        return 1;
    if (pst_api_versions(client, -1, atoi(timeout_ms), &versions, NULL) == 0)
        pst_result_free(versions);
    pst_client_free(client);
    return 0;
}

static void a_process_may_end_when_its_client_is_freed(void **state)
{
    static struct guarded_broker broker = {
        .mechanism = "SCRAM-SHA-512", .user = "alice", .password = "her own"};
    char program[] = "/proc/self/exe", port[8], timeout_ms[8];
    char *arguments[] = {program, port, timeout_ms, NULL};

    (void)state;
    broker.tls = server;
    guarded_broker_start(&broker);
    snprintf(port, sizeof port, "%u", (unsigned)broker.port);
    for (int i = 0; i < SHORT_LIVES; i++) {
        int status;
        pid_t pid;

        snprintf(timeout_ms, sizeof timeout_ms, "%d", i % 12);
        assert_int_equal(posix_spawn(&pid, program, NULL, NULL, arguments, environ), 0);
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_int_equal(status, 0);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_that_miss_or_contradict_something_are_refused),
        cmocka_unit_test(every_mechanism_authenticates_with_and_without_tls),
        cmocka_unit_test(a_token_is_read_again_at_each_authentication),
        cmocka_unit_test(a_refusal_names_cause_and_remedy_at_once),
        cmocka_unit_test(a_closed_connection_brings_a_hint),
        cmocka_unit_test(producers_and_consumers_report_failed_authentication),
        cmocka_unit_test(reauthentication_loses_no_request),
        cmocka_unit_test(a_process_may_end_when_its_client_is_freed),
    };

    if (argc == 3)
        return be_impatient(argv[1], argv[2]);

    return cmocka_run_group_tests(tests, make_certificates, drop_brokers);
}
