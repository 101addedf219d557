/* libpenstock against a broker with TLS, SASL and ACLs.  The tests create users, ACLs and quotas through
 * the library itself. */
#include "protocol/error_codes.h"
#include "tests/harness/c/certificates.h"
#include "tests/harness/c/stage.h"
#include "tests/harness/c/temp_dir.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ADMIN       "sasl.mechanism=PLAIN", "sasl.username=admin", "sasl.password=of the house"
#define BOB(number) "sasl.mechanism=SCRAM-SHA-" number, "sasl.username=bob", "sasl.password=bob's own"
#define SESSION_MS  "1000"

static char *folder;
static char *trust; /* the setting that names the CA */

static void write_certificates(void)
{
    struct certificate_spec spec = {.name = "authority"};
    struct made_certificate authority = make_certificate(&spec), broker;
    char *ca = pem_of_certificate(&authority), *certificate, *key;
    FILE *file = fopen(path_in(folder, "broker.pem"), "w");

    spec = (struct certificate_spec){.signer = &authority, .name = "broker", .hosts = "IP:127.0.0.1"};
    broker = make_certificate(&spec);
    certificate = pem_of_certificate(&broker);
    key = pem_of_key(&broker);
    assert_non_null(file);
    fprintf(file, "%s%s", key, certificate);
    assert_int_equal(fclose(file), 0);
    assert_true(asprintf(&trust, "ssl.ca.pem=%s", ca) > 0);
    free(ca);
    free(certificate);
    free(key);
    drop_certificate(&authority);
    drop_certificate(&broker);
}

static int open_guarded_stage(void **state)
{
    static const char plain[] = "listener.name.guarded.plain.sasl.jaas.config="
                                "org.apache.kafka.common.security.plain.PlainLoginModule required "
                                "username=\"admin\" password=\"of the house\" user_admin=\"of the house\";";
    struct stage *stage = calloc(1, sizeof *stage);
    char *key_store;

    assert_non_null(stage);
    folder = temp_dir_make();
    write_certificates();
    assert_true(asprintf(&key_store, "ssl.keystore.location=%s", path_in(folder, "broker.pem")) > 0);
    stage->daemon = daemon_new(
        (const char *const[]){
            "listeners=GUARDED://127.0.0.1:0", "listener.security.protocol.map=GUARDED:SASL_SSL",
            "inter.broker.listener.name=GUARDED", "sasl.mechanism.inter.broker.protocol=PLAIN",
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", plain,
            "connections.max.reauth.ms=" SESSION_MS, "ssl.keystore.type=PEM", key_store,
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:admin", NULL},
        0);
    snprintf(stage->bootstrap, sizeof stage->bootstrap, "127.0.0.1:%u", (unsigned)daemon_port(stage->daemon));
    free(key_store);
    *state = stage;
    return 0;
}

static int close_guarded_stage(void **state)
{
    stage_close(state);
    temp_dir_remove(folder);
    free(trust);
    return 0;
}

/* The arguments are the settings for a mechanism, a user and a password. */
#define OPEN(...) client_open(*state, "security.protocol=SASL_SSL", trust, __VA_ARGS__, NULL)

static pst_err_t authenticate_as(void **state, const char *user, const char *password)
{
    const struct pst_api_versions *versions;
    struct pst_client *client;
    char name[64], secret[64];
    pst_err_t code;

    snprintf(name, sizeof name, "sasl.username=%s", user);
    snprintf(secret, sizeof secret, "sasl.password=%s", password);
    client = OPEN("sasl.mechanism=SCRAM-SHA-256", name, secret);
    code = pst_api_versions(client, -1, STAGE_WAIT_MS, &versions, NULL);
    if (code == 0)
        pst_result_free(versions);
    pst_client_free(client);
    return code;
}

static void give_bob_passwords(struct pst_client *admin)
{
    struct pst_password_change changes[] = {
        {.user = "bob", .mechanism = PST_SCRAM_SHA_256, .password = "bob's own"},
        {.user = "bob", .mechanism = PST_SCRAM_SHA_512, .iterations = 8192, .password = "bob's own"}};
    struct pst_error error;

    MUST(pst_alter_users(admin, changes, 2, STAGE_WAIT_MS, &error));
    assert_int_equal(changes[0].outcome.code, 0);
    assert_int_equal(changes[1].outcome.code, 0);
}

static void passwords_are_given_changed_and_taken_away(void **state)
{
    struct pst_password_change change = {
        .user = "carol", .mechanism = PST_SCRAM_SHA_256, .password = "first"};
    struct pst_client *admin = OPEN(ADMIN);
    const char *const names[] = {"bob", "nobody"};
    const struct pst_users *users;
    struct pst_error error;

    give_bob_passwords(admin);
    MUST(pst_describe_users(admin, names, 2, STAGE_WAIT_MS, &users, &error));
    assert_int_equal(users->count, 2);
    assert_string_equal(users->users[0].name, "bob");
    assert_int_equal(users->users[0].credential_count, 2);
    assert_int_equal(users->users[0].credentials[0].iterations, PST_SCRAM_ITERATIONS);
    assert_int_equal(users->users[0].credentials[1].mechanism, PST_SCRAM_SHA_512);
    assert_int_equal(users->users[0].credentials[1].iterations, 8192);
    assert_int_equal(users->users[1].code, KAFKA_RESOURCE_NOT_FOUND);
    pst_result_free(users);

    assert_int_equal(authenticate_as(state, "carol", "first"), PST_ERR_AUTHENTICATION);
    MUST(pst_alter_users(admin, &change, 1, STAGE_WAIT_MS, &error));
    WAIT_FOR(authenticate_as(state, "carol", "first") == 0);
    change.password = "second";
    MUST(pst_alter_users(admin, &change, 1, STAGE_WAIT_MS, &error));
    WAIT_FOR(authenticate_as(state, "carol", "first") == PST_ERR_AUTHENTICATION);
    assert_int_equal(authenticate_as(state, "carol", "second"), 0);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_delete_passwords(admin, &change, 1, STAGE_WAIT_MS, &error));
    change.password = NULL;
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT, pst_alter_users(admin, &change, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(authenticate_as(state, "carol", "second"), 0);
    MUST(pst_delete_passwords(admin, &change, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(change.outcome.code, 0);
    WAIT_FOR(authenticate_as(state, "carol", "second") == PST_ERR_AUTHENTICATION);
    pst_client_free(admin);
}

static pst_err_t read_end_of(struct pst_client *client, const char *topic)
{
    struct pst_offset_query query = {.topic = topic, .timestamp_ms = PST_TIME_LATEST};
    pst_err_t code = pst_list_offsets(client, &query, 1, STAGE_WAIT_MS, NULL);

    return code != 0 ? code : query.outcome.code;
}

static void entries_allow_what_was_refused_until_they_are_deleted(void **state)
{
    struct pst_client *admin = OPEN(ADMIN), *bob;
    const char *topic = topic_make(admin, 1, NULL);
    struct pst_new_acl fresh[] = {
        {.acl = {PST_ACL_TOPIC, PST_ACL_LITERAL, topic, "User:bob", "*", PST_ACL_DESCRIBE, PST_ACL_ALLOW}},
        {.acl = {PST_ACL_CLUSTER, PST_ACL_LITERAL, "another", "User:bob", "*", PST_ACL_ALTER,
                 PST_ACL_ALLOW}}};
    struct pst_acl filter = PST_ACL_FILTER_INIT;
    const struct pst_acl_deletions *deletions;
    const struct pst_acls *acls;
    struct pst_error error;

    give_bob_passwords(admin);
    WAIT_FOR(authenticate_as(state, "bob", "bob's own") == 0);
    bob = OPEN(BOB("512"));
    assert_int_equal(read_end_of(bob, topic), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(pst_describe_acls(bob, &filter, STAGE_WAIT_MS, &acls, &error),
                     KAFKA_CLUSTER_AUTHORIZATION_FAILED);

    MUST(pst_create_acls(admin, fresh, 2, STAGE_WAIT_MS, &error));
    assert_int_equal(fresh[0].outcome.code, 0);
    assert_int_equal(fresh[1].outcome.code, KAFKA_INVALID_REQUEST);
    WAIT_FOR(read_end_of(bob, topic) == 0);
    filter.resource = PST_ACL_TOPIC;
    filter.pattern = PST_ACL_MATCH;
    filter.name = topic;
    MUST(pst_describe_acls(admin, &filter, STAGE_WAIT_MS, &acls, &error));
    assert_int_equal(acls->count, 1);
    assert_string_equal(acls->acls[0].principal, "User:bob");
    assert_string_equal(pst_acl_operation_name(acls->acls[0].operation), "DESCRIBE");
    pst_result_free(acls);

    MUST(pst_delete_acls(admin, &filter, 1, STAGE_WAIT_MS, &deletions, &error));
    assert_int_equal(deletions->filters[0].code, 0);
    assert_int_equal(deletions->filters[0].acl_count, 1);
    assert_string_equal(deletions->filters[0].acls[0].name, topic);
    pst_result_free(deletions);
    WAIT_FOR(read_end_of(bob, topic) == KAFKA_TOPIC_AUTHORIZATION_FAILED);
    pst_client_free(bob);
    pst_client_free(admin);
}

/* Returns the value of bob's only quota, or a negative number if he has none. */
static double rate_of_bob(struct pst_client *admin)
{
    const struct pst_quota_entity bob = {.user = "bob"};
    const struct pst_quotas *quotas;
    struct pst_error error;
    double rate = -1;

    MUST(pst_describe_quotas(admin, &bob, STAGE_WAIT_MS, &quotas, &error));
    if (quotas->count == 1 && quotas->entries[0].quota_count == 1 &&
        strcmp(quotas->entries[0].quotas[0].key, "producer_byte_rate") == 0)
        rate = quotas->entries[0].quotas[0].value;
    pst_result_free(quotas);
    return rate;
}

static void quotas_are_set_and_removed(void **state)
{
    struct pst_quota_change rate = {.key = "producer_byte_rate", .value = 1e9};
    struct pst_quota_change nonsense = {.key = "nonsense", .value = 1};
    struct pst_quota_changes changes[] = {
        {.entity = {.user = "bob"}, .changes = &rate, .change_count = 1},
        {.entity = {.user = PST_QUOTA_DEFAULT, .client_id = "app"}, .changes = &rate, .change_count = 1},
        {.entity = {.client_id = "app"}, .changes = &nonsense, .change_count = 1}};
    struct pst_client *admin = OPEN(ADMIN);
    struct pst_error error;

    MUST(pst_alter_quotas(admin, changes, 3, false, STAGE_WAIT_MS, &error));
    assert_int_equal(changes[0].outcome.code, 0);
    assert_int_equal(changes[1].outcome.code, 0);
    assert_int_equal(changes[2].outcome.code, KAFKA_INVALID_REQUEST);
    WAIT_FOR(rate_of_bob(admin) == 1e9);
    rate.remove = true;
    MUST(pst_alter_quotas(admin, changes, 2, false, STAGE_WAIT_MS, &error));
    WAIT_FOR(rate_of_bob(admin) < 0);
    pst_client_free(admin);
}

static void short_sessions_lose_and_repeat_no_record(void **state)
{
    struct pst_client *admin = OPEN(ADMIN, "linger.ms=0");
    const char *topic = topic_make(admin, 1, NULL);
    int64_t until_ms = now_ms() + 3 * atoi(SESSION_MS);
    struct outcomes outcomes = {0};
    struct pst_producer *producer;
    struct pst_error error;
    unsigned sent = 0;

    MUST(pst_producer_new(admin, note_delivery, &outcomes, &producer, &error));
    while (now_ms() < until_ms) {
        put_values(producer, topic, 0, sent++, 1, 100);
        pause_briefly();
    }
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    assert_int_equal(outcomes.delivered, sent);
    assert_int_equal(outcomes.out_of_order, 0);
    pst_producer_free(producer);
    expect_partition(admin, topic, 0, sent, 100);
    pst_client_free(admin);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(passwords_are_given_changed_and_taken_away),
        cmocka_unit_test(entries_allow_what_was_refused_until_they_are_deleted),
        cmocka_unit_test(quotas_are_set_and_removed),
        cmocka_unit_test(short_sessions_lose_and_repeat_no_record),
    };

    return cmocka_run_group_tests(tests, open_guarded_stage, close_guarded_stage);
}
