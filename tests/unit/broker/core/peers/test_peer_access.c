/* Connections to listeners that require TLS and SASL. */
#include "broker/core/peers/peers_internal.h"
#include "broker/core/security/certificates.h"
#include "protocol/api.h"
#include "tests/harness/c/certificates.h"
#include "tests/harness/c/guarded_broker.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/metadata.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define JAAS_KEY "listener.name.nodes.scram-sha-512.sasl.jaas.config"
#define JAAS_TEXT                                                                                            \
    "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";"

static struct made_certificate ca;
static struct guarded_broker guarded;  /* its certificate is for 127.0.0.1 */
static struct guarded_broker stranger; /* its certificate is for another host */

static void start_guarded(struct guarded_broker *broker, const char *hosts)
{
    struct made_certificate own =
        make_certificate(&(struct certificate_spec){.signer = &ca, .name = "node", .hosts = hosts});
    char *key = pem_of_key(&own), *certificate = pem_of_certificate(&own);
    struct tls_settings settings = {.server = true,
                                    .keys = {.type = "PEM", .certificates = certificate, .key = key}};
    struct buf reason;

    buf_init(&reason, 1000);
    if (tls_context_new(&settings, &broker->tls, &reason) != PST_OK)
        fail_msg("%.*s", STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    broker->mechanism = "SCRAM-SHA-512";
    broker->user = "node";
    broker->password = "secret";
    guarded_broker_start(broker);
    free(key);
    free(certificate);
    drop_certificate(&own);
}

static int start_brokers(void **state)
{
    (void)state;
    ca = make_certificate(&(struct certificate_spec){.name = "authority"});
    start_guarded(&guarded, "IP:127.0.0.1");
    start_guarded(&stranger, "DNS:elsewhere.example");
    return 0;
}

/* ---- the connecting broker ---- */

struct fixture {
    struct broker_options options;
    struct buf messages;
    struct certificates *certificates;
};

static void set(struct fixture *fixture, const char *key, const char *value)
{
    assert_int_equal(options_set(&fixture->options, key, value, "test", &fixture->messages), PST_OK);
}

static void set_login(struct fixture *fixture, const char *user, const char *password)
{
    char text[300];

    snprintf(text, sizeof text, JAAS_TEXT, user, password);
    set(fixture, JAAS_KEY, text);
}

static int open_fixture(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    char *trusted = pem_of_certificate(&ca);

    buf_init(&fixture->messages, 10000);
    assert_int_equal(options_init(&fixture->options), PST_OK);
    set(fixture, "listener.security.protocol.map", "NODES:SASL_SSL,CONTROLLER:PLAINTEXT");
    set(fixture, "inter.broker.listener.name", "NODES");
    set(fixture, "sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512");
    set(fixture, "listener.name.nodes.ssl.truststore.type", "PEM");
    set(fixture, "listener.name.nodes.ssl.truststore.certificates", trusted);
    free(trusted);
    *state = fixture;
    return 0;
}

static int close_fixture(void **state)
{
    struct fixture *fixture = *state;

    certificates_free(fixture->certificates);
    options_free(&fixture->options);
    buf_free(&fixture->messages);
    free(fixture);
    return 0;
}

struct greeting {
    struct peer_request request;
    struct metadata_request body;
    link_err_t error;
    sem_t ended;
};

static void note_greeting(struct peer_request *request, link_err_t error, const char *text,
                          const void *response)
{
    struct greeting *greeting = CONTAINER_OF(request, struct greeting, request);

    (void)text;
    assert_true((response != NULL) == (error == LINK_ERR_NONE));
    greeting->error = error;
    sem_post(&greeting->ended);
}

static link_err_t send_to_node(struct peers *peers, uint16_t port)
{
    struct greeting greeting = {.request = {.api_key = API_METADATA,
                                            .version_max = 13,
                                            .body = &greeting.body,
                                            .timeout_ms = 60000,
                                            .on_response = note_greeting}};

    message_init(&metadata_request_schema, &greeting.body);
    sem_init(&greeting.ended, 0, 0);
    peers_set_broker(peers, 2, "127.0.0.1", port);
    peers_send(peers, 2, &greeting.request);
    sem_wait(&greeting.ended);
    sem_destroy(&greeting.ended);
    return greeting.error;
}

static enum pst_status start_peers(struct fixture *fixture, struct peers **ret)
{
    struct peers_settings settings = {.clock = &real_clock, .options = &fixture->options};
    static const struct listener_addresses none;

    certificates_free(fixture->certificates);
    assert_int_equal(certificates_new(&fixture->options, &none, &fixture->certificates, &fixture->messages),
                     PST_OK);
    assert_int_equal(certificates_add_peers(fixture->certificates, &fixture->options, &fixture->messages),
                     PST_OK);
    settings.certificates = fixture->certificates;
    return peers_start(&settings, ret, &fixture->messages);
}

static link_err_t connect_to_node(struct fixture *fixture, uint16_t port)
{
    struct peers *peers;
    link_err_t error;

    assert_int_equal(start_peers(fixture, &peers), PST_OK);
    error = send_to_node(peers, port);
    peers_stop(peers);
    peers_free(peers);
    return error;
}

static void the_broker_authenticates_with_name_and_password(void **state)
{
    set_login(*state, "node", "secret");
    assert_int_equal(connect_to_node(*state, guarded.port), LINK_ERR_NONE);
    assert_int_equal(guarded.logins, 1);
    set_login(*state, "node", "guessed");
    assert_int_equal(connect_to_node(*state, guarded.port), LINK_ERR_AUTHENTICATION);
}

static void the_certificate_must_be_for_the_host(void **state)
{
    set_login(*state, "node", "secret");
    assert_int_equal(connect_to_node(*state, stranger.port), LINK_ERR_TLS);
    assert_int_equal(stranger.logins, 0);
    set(*state, "ssl.endpoint.identification.algorithm", "");
    assert_int_equal(connect_to_node(*state, stranger.port), LINK_ERR_NONE);
}

static void write_trusted(const char *path, const struct made_certificate *trusted)
{
    char *text = pem_of_certificate(trusted);
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_int_equal(fputs(text, file) >= 0, true);
    assert_int_equal(fclose(file), 0);
    free(text);
}

/* At first the trust store has the wrong CA. */
static void reloaded_certificates_apply_to_the_next_connection(void **state)
{
    struct fixture *fixture = *state;
    struct made_certificate other = make_certificate(&(struct certificate_spec){.name = "another authority"});
    char *root = temp_dir_make(), path[300];
    struct peers *peers;

    snprintf(path, sizeof path, "%s/trusted.pem", root);
    write_trusted(path, &other);
    drop_certificate(&other);
    set(fixture, "listener.name.nodes.ssl.truststore.certificates", "");
    set(fixture, "listener.name.nodes.ssl.truststore.location", path);
    set_login(fixture, "node", "secret");
    assert_int_equal(start_peers(fixture, &peers), PST_OK);
    assert_int_equal(send_to_node(peers, guarded.port), LINK_ERR_TLS);
    snprintf(path, sizeof path, "%s/elsewhere.pem", root);
    write_trusted(path, &ca);
    set(fixture, "listener.name.nodes.ssl.truststore.location", path);
    certificates_reload(fixture->certificates, &fixture->options);
    while (send_to_node(peers, guarded.port) !=
           LINK_ERR_NONE) /* requests fail with the last error until the backoff ends */
        usleep(1000);
    peers_stop(peers);
    peers_free(peers);
    temp_dir_remove(root);
}

static void a_missing_password_is_reported_at_the_start(void **state)
{
    struct fixture *fixture = *state;
    struct peers *peers;

    assert_int_equal(start_peers(fixture, &peers), PST_INVALID);
    assert_non_null(memmem(fixture->messages.at, fixture->messages.length, JAAS_KEY, sizeof JAAS_KEY - 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_broker_authenticates_with_name_and_password, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(the_certificate_must_be_for_the_host, open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(reloaded_certificates_apply_to_the_next_connection, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(a_missing_password_is_reported_at_the_start, open_fixture,
                                        close_fixture),
    };

    return cmocka_run_group_tests(tests, start_brokers, guarded_brokers_stop);
}
