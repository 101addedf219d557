/* Reloading key stores and trust stores while the daemon runs. */
#include "broker/core/security/certificates.h"
#include "tests/harness/c/manual_clock.h"

#include "common/auth/tls.h"
#include "common/os/logger.h"
#include "tests/harness/c/certificates.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum { PLAIN, SECURE, WITH_LOGIN };

struct fixture {
    struct broker_options options;
    struct listener_addresses listeners;
    struct certificates *certificates;
    struct made_certificate ca;
    char *dir;
};

static void set_option(struct broker_options *options, const char *key, const char *value)
{
    struct buf messages;

    buf_init(&messages, 4096);
    if (options_set(options, key, value, "test", &messages) != PST_OK)
        fail_msg("%.*s", STR_FORMAT(buf_view(&messages)));
    buf_free(&messages);
}

/* Writes a PEM key store with a certificate from the fixture's CA. */
static const char *put_store_of(const struct fixture *f, const char *file, struct certificate_spec spec)
{
    struct made_certificate made;
    char *key, *certificate, *all = NULL;

    spec.signer = &f->ca;
    made = make_certificate(&spec);
    key = pem_of_key(&made);
    certificate = pem_of_certificate(&made);
    assert_true(asprintf(&all, "%s%s", key, certificate) > 0);
    file_put(path_in(f->dir, file), all, strlen(all));
    free(all);
    free(key);
    free(certificate);
    drop_certificate(&made);
    return path_in(f->dir, file);
}

static const char *put_store(const struct fixture *f, const char *file, const char *name, const char *hosts)
{
    return put_store_of(f, file, (struct certificate_spec){.name = name, .hosts = hosts});
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct buf messages;
    char *ca;

    f->dir = temp_dir_make();
    f->ca = make_certificate(&(struct certificate_spec){.name = "CA"});
    ca = pem_of_certificate(&f->ca);
    file_put(path_in(f->dir, "ca.pem"), ca, strlen(ca));
    free(ca);
    assert_int_equal(options_init(&f->options), PST_OK);
    f->listeners = (struct listener_addresses){.at = {{"PLAIN", LISTENER_PLAINTEXT, "", 1},
                                                      {"SECURE", LISTENER_SSL, "", 2},
                                                      {"WITH_LOGIN", LISTENER_SASL_SSL, "", 3}},
                                               .count = 3};
    set_option(&f->options, "ssl.keystore.location", put_store(f, "common.pem", "broker", "DNS:a,DNS:b"));
    set_option(&f->options, "ssl.truststore.location", path_in(f->dir, "ca.pem"));
    set_option(&f->options, "ssl.client.auth", "requested");
    set_option(&f->options, "ssl.principal.mapping.rules", "RULE:CN=(.*),O=.*/$1/U");
    buf_init(&messages, 4096);
    if (certificates_new(&f->options, &f->listeners, &f->certificates, &messages) != PST_OK)
        fail_msg("%.*s", STR_FORMAT(buf_view(&messages)));
    buf_free(&messages);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    certificates_free(f->certificates);
    options_free(&f->options);
    drop_certificate(&f->ca);
    temp_dir_remove(f->dir);
    free(f);
    return 0;
}

/* Returns the serial number of the certificate that a new client gets. */
static long serial_of(struct fixture *f, unsigned listener)
{
    struct tls_context *context = certificates_context(f->certificates, listener);
    long serial = ASN1_INTEGER_get(X509_get0_serialNumber(tls_context_certificate(context)));

    tls_context_unref(context);
    return serial;
}

static void expect_refusal(struct fixture *f, const struct broker_options *next, const char *complaint)
{
    struct buf reason;

    buf_init(&reason, 4096);
    assert_int_not_equal(certificates_check(f->certificates, next, &reason), PST_OK);
    buf_put_u8(&reason, 0);
    if (strstr((char *)reason.at, complaint) == NULL)
        fail_msg("\"%s\" in place of \"%s\"", (char *)reason.at, complaint);
    buf_free(&reason);
}

static void expect_consent(struct fixture *f, const struct broker_options *next)
{
    struct buf reason;

    buf_init(&reason, 4096);
    if (certificates_check(f->certificates, next, &reason) != PST_OK)
        fail_msg("%.*s", STR_FORMAT(buf_view(&reason)));
    assert_int_equal(reason.length, 0);
    buf_free(&reason);
}

/* ---- tests ---- */

static void only_encrypted_listeners_have_contexts(void **state)
{
    struct fixture *f = *state;

    assert_null(certificates_context(f->certificates, PLAIN));
    assert_int_equal(serial_of(f, SECURE), serial_of(f, WITH_LOGIN));
}

static void certificates_name_users_by_the_rules(void **state)
{
    struct fixture *f = *state;
    struct buf user;

    buf_init(&user, 1000);
    assert_int_equal(certificates_user(f->certificates, SECURE, str_of("CN=alice,O=Example"), &user), PST_OK);
    assert_true(str_equal_text(buf_view(&user), "ALICE"));
    assert_int_equal(certificates_user(f->certificates, SECURE, str_of("OU=x"), &user), PST_NOT_FOUND);
    buf_free(&user);
}

static void startup_errors_name_the_setting(void **state)
{
    static const struct {
        const char *key, *value, *complaint;
    } cases[] = {
        {"ssl.keystore.location", "/nowhere",
         "error: listener SECURE: ssl.keystore.location: /nowhere cannot be read"},
        {"listener.name.with_login.ssl.keystore.location", "",
         "error: listener WITH_LOGIN: ssl.keystore.location is missing"},
        {"ssl.principal.mapping.rules", "RULE:(/x/", "error: listener SECURE: ssl.principal.mapping.rules: "},
        {"ssl.cipher.suites", "NONE", "error: listener SECURE: ssl.cipher.suites: NONE is unknown"},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct certificates *certificates = NULL;
        struct broker_options options;
        struct buf messages;

        buf_init(&messages, 4096);
        assert_int_equal(options_init(&options), PST_OK);
        assert_int_equal(options_copy(&options, &f->options), PST_OK);
        set_option(&options, cases[i].key, cases[i].value);
        assert_int_not_equal(certificates_new(&options, &f->listeners, &certificates, &messages), PST_OK);
        assert_null(certificates);
        buf_put_u8(&messages, 0);
        if (strstr((char *)messages.at, cases[i].complaint) == NULL)
            fail_msg("\"%s\" in place of \"%s\"", (char *)messages.at, cases[i].complaint);
        buf_free(&messages);
        options_free(&options);
    }
}

static void a_new_certificate_needs_the_same_names(void **state)
{
    struct fixture *f = *state;
    long first = serial_of(f, SECURE), second, third;

    certificates_reload(f->certificates, &f->options); /* nothing has changed */
    assert_int_equal(serial_of(f, SECURE), first);
    put_store(f, "common.pem", "BROKER", "DNS:b,DNS:c,DNS:a");
    certificates_reload(f->certificates, &f->options);
    second = serial_of(f, SECURE);
    assert_true(second != first);
    assert_int_equal(serial_of(f, WITH_LOGIN), second);

    put_store(f, "common.pem", "another", "DNS:a,DNS:b,DNS:c");
    expect_refusal(f, &f->options, "is for CN=another,O=Example, the old one for CN=BROKER,O=Example");
    certificates_reload(f->certificates, &f->options);
    assert_int_equal(serial_of(f, SECURE), second);
    put_store(f, "common.pem", "broker", "DNS:a,DNS:b");
    expect_refusal(f, &f->options, "lacks a host name of the old one");

    set_option(&f->options, "ssl.allow.san.changes", "true");
    expect_consent(f, &f->options);
    certificates_reload(f->certificates, &f->options);
    third = serial_of(f, SECURE);
    assert_true(third != second);
    put_store(f, "common.pem", "another", NULL);
    set_option(&f->options, "ssl.allow.dn.changes", "true");
    certificates_reload(f->certificates, &f->options);
    assert_true(serial_of(f, SECURE) != third);
}

static void a_listeners_new_store_affects_only_that_listener(void **state)
{
    struct fixture *f = *state;
    long before = serial_of(f, SECURE);
    struct broker_options next;

    serial_of(f, WITH_LOGIN);
    assert_int_equal(options_init(&next), PST_OK);
    assert_int_equal(options_copy(&next, &f->options), PST_OK);
    set_option(&next, "listener.name.secure.ssl.keystore.location",
               put_store(f, "new.pem", "broker", "DNS:a,DNS:b"));
    expect_consent(f, &next);
    assert_int_equal(serial_of(f, SECURE), before);
    certificates_reload(f->certificates, &next);
    assert_true(serial_of(f, SECURE) != before);
    assert_int_equal(serial_of(f, WITH_LOGIN), before);

    file_put(path_in(f->dir, "new.pem"), "half", 4);
    expect_refusal(f, &next, "listener SECURE: ssl.keystore.location: ");
    options_free(&next);
}

static void before_the_first_client_any_certificate_will_do(void **state)
{
    struct fixture *f = *state;

    put_store(f, "common.pem", "another", NULL);
    expect_consent(f, &f->options);
    serial_of(f, SECURE);
    expect_refusal(f, &f->options, "is for CN=another");
}

static void a_changed_file_is_noticed(void **state)
{
    struct fixture *f = *state;
    long before = serial_of(f, SECURE);
    struct workers *workers;
    struct manual_clock clock;

    manual_clock_init(&clock, 0);
    manual_clock_advance_ms(&clock, 1000);
    assert_int_equal(workers_new("test", 1, &workers), PST_OK);
    certificates_watch(f->certificates, workers, &clock.clock);
    workers_drain(workers);
    assert_int_equal(serial_of(f, SECURE), before);
    put_store(f, "common.pem", "broker", "DNS:a,DNS:b");
    certificates_watch(f->certificates, workers, &clock.clock); /* too early for the next poll */
    workers_drain(workers);
    assert_int_equal(serial_of(f, SECURE), before);
    manual_clock_advance_ms(&clock, 10000);
    certificates_watch(f->certificates, workers, &clock.clock);
    workers_drain(workers);
    assert_true(serial_of(f, SECURE) != before);

    before = serial_of(f, SECURE);
    assert_int_equal(unlink(path_in(f->dir, "common.pem")), 0);
    manual_clock_advance_ms(&clock, 10000);
    certificates_watch(f->certificates, workers, &clock.clock);
    workers_drain(workers);
    assert_int_equal(serial_of(f, SECURE), before);
    put_store(f, "common.pem", "broker", "DNS:a,DNS:b");
    manual_clock_advance_ms(&clock, 10000);
    certificates_watch(f->certificates, workers, &clock.clock);
    workers_free(workers);
    assert_true(serial_of(f, SECURE) != before);
}

static void restart_in_cluster(struct fixture *f, const char *inter_broker)
{
    struct buf messages;

    certificates_free(f->certificates);
    set_option(&f->options, "process.roles", "broker");
    set_option(&f->options, "controller.quorum.voters", "9@a:9");
    set_option(&f->options, "controller.listener.names", "CONTROLLER");
    set_option(&f->options, "listener.name.controller.ssl.client.auth", "none");
    set_option(&f->options, "listeners", "PLAIN://a:1,SECURE://a:2");
    set_option(&f->options, "listener.security.protocol.map", "PLAIN:PLAINTEXT,SECURE:SSL,CONTROLLER:SSL");
    set_option(&f->options, "inter.broker.listener.name", inter_broker);
    buf_init(&messages, 4096);
    assert_int_equal(certificates_new(&f->options, &f->listeners, &f->certificates, &messages), PST_OK);
    assert_int_equal(certificates_add_peers(f->certificates, &f->options, &messages), PST_OK);
    buf_free(&messages);
}

/* Between brokers, old and new stores must trust each other. */
static void brokers_must_go_on_trusting_each_other(void **state)
{
    struct fixture *f = *state;
    struct made_certificate old_ca = f->ca,
                            new_ca = make_certificate(&(struct certificate_spec){.name = "New CA"});
    char *ca = pem_of_certificate(&new_ca), *old = pem_of_certificate(&old_ca), *both = NULL;

    restart_in_cluster(f, "SECURE");
    serial_of(f, SECURE);

    f->ca = new_ca;
    put_store(f, "common.pem", "broker", "DNS:a,DNS:b");
    file_put(path_in(f->dir, "ca.pem"), ca, strlen(ca));
    expect_refusal(f, &f->options, "other brokers use this listener");
    assert_true(asprintf(&both, "%s%s", ca, old) > 0);
    file_put(path_in(f->dir, "ca.pem"), both, strlen(both));
    expect_refusal(f, &f->options, "is signed by CN=New CA,O=Example, which is not in the trust store");
    f->ca = old_ca;
    put_store(f, "common.pem", "broker", "DNS:a,DNS:b");
    expect_consent(f, &f->options);

    drop_certificate(&new_ca);
    free(ca);
    free(old);
    free(both);
}

static void put_server_only_store(const struct fixture *f)
{
    put_store_of(f, "common.pem",
                 (struct certificate_spec){.name = "broker", .hosts = "DNS:a,DNS:b", .usage = "serverAuth"});
}

static void only_a_certificate_that_brokers_present_needs_client_auth(void **state)
{
    struct fixture *f = *state;

    serial_of(f, SECURE);
    put_server_only_store(f);
    expect_consent(f, &f->options);

    put_store(f, "common.pem", "broker", "DNS:a,DNS:b");
    restart_in_cluster(f, "SECURE");
    put_server_only_store(f);
    expect_refusal(f, &f->options, "does not allow clientAuth");

    restart_in_cluster(f, "SECURE"); /* the other brokers evidently tolerate it */
    put_server_only_store(f);
    expect_consent(f, &f->options);
}

static void a_broker_learns_that_the_controllers_ask_for_its_certificate(void **state)
{
    struct fixture *f = *state;
    struct transport client, server;
    enum transport_wait wait;
    struct buf reason;
    int fds[2];

    restart_in_cluster(f, "PLAIN");
    put_server_only_store(f);
    expect_consent(f, &f->options);

    buf_init(&reason, 4096);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    client = transport_tls(certificates_context(f->certificates, CERTIFICATES_TO_CONTROLLERS), fds[0], "a");
    server = transport_tls(certificates_context(f->certificates, SECURE), fds[1], NULL);
    for (int round = 0; transport_handshake(&client, &wait, &reason) != 0; round++) {
        assert_true(round < 10);
        (void)transport_handshake(&server, &wait, &reason);
    }
    transport_close(&client);
    transport_close(&server);
    buf_free(&reason);
    expect_refusal(f, &f->options, "listener CONTROLLER: the key usage");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_encrypted_listeners_have_contexts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(certificates_name_users_by_the_rules, set_up, tear_down),
        cmocka_unit_test_setup_teardown(startup_errors_name_the_setting, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_new_certificate_needs_the_same_names, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_listeners_new_store_affects_only_that_listener, set_up, tear_down),
        cmocka_unit_test_setup_teardown(before_the_first_client_any_certificate_will_do, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_changed_file_is_noticed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(brokers_must_go_on_trusting_each_other, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_a_certificate_that_brokers_present_needs_client_auth, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_broker_learns_that_the_controllers_ask_for_its_certificate, set_up,
                                        tear_down),
    };

    signal(SIGPIPE, SIG_IGN);
    logger_set_level_of(0, LOGGER_ERROR - 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
