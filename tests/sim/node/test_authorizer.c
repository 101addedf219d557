/* The authorizer when memory is short, or when the broker may have missed a change of the ACLs. */
#include "broker/core/acl/acl_authorizer.h"
#include "broker/core/api/admin/forced_election.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/request/call.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/forward.h"
#include "common/subnet.h"
#include "protocol/access/acl_rules.h"
#include "protocol/replica_log.h"
#include "tests/harness/c/heap.h"
#include "tests/sim/node/faults.h"

#include "msg/elect_leaders.h"

static const struct broker_options options = {.authorizer_class_name = "StandardAuthorizer",
                                              .super_users = "Role:alice;User-alice;User:root",
                                              .allow_everyone_if_no_acl_found = true};
static struct acl_authorizer *authorizer;
static struct principal *alice;

static void follow_with_faults(void *arg, const struct metadata_image *image,
                               const struct metadata_delta *delta)
{
    faults_allow(true);
    acl_authorizer_follow(arg, image, delta);
    faults_allow(false);
}

static int set_up(void **state)
{
    (void)state;
    node_open();
    alice = principal_new(STR_LITERAL("User"), STR_LITERAL("alice"), STR_LITERAL("10.0.0.7"));
    assert_int_equal(acl_authorizer_new(&options, &authorizer), PST_OK);
    assert_int_equal(metadata_subscribe(node.env.metadata, follow_with_faults, authorizer), PST_OK);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_int_equal(authorizer->versions[0].readers | authorizer->versions[1].readers, 0);
    acl_authorizer_free(authorizer);
    principal_unref(alice);
    node_close();
    return 0;
}

static void add_prefix(uint8_t id, int8_t permission, const char *prefix, const char *host)
{
    node_set_acl(id, &(struct acl){.resource = ACL_TOPIC,
                                   .pattern = ACL_PREFIXED,
                                   .operation = ACL_READ,
                                   .permission = permission,
                                   .name = str_of(prefix),
                                   .principal = STR_LITERAL("User:alice"),
                                   .host = str_of(host)});
}

static bool may_read(const char *topic)
{
    return authorize(&authorizer->base, alice, ACL_READ, ACL_TOPIC, str_of(topic));
}

static bool explain(const char *topic, struct acl_verdict *ret)
{
    return acl_authorizer_explain(&authorizer->base, alice, ACL_READ, ACL_TOPIC, str_of(topic), node.arena,
                                  ret);
}

/* `before` is the result of faults_struck before the last change. */
static void expect_rules_or_none(const char *before)
{
    bool has_rules = faults_struck() == before;
    struct acl_verdict verdict;

    assert_false(may_read("team-secret"));
    assert_int_equal(may_read("team-a"), has_rules);
    assert_int_equal(authorize_any(&authorizer->base, alice, ACL_READ, ACL_TOPIC), has_rules);
    assert_int_equal(explain("team-a", &verdict), has_rules);
    authorizer_audit(&authorizer->base, API_FETCH, alice, ACL_READ, ACL_TOPIC, STR_LITERAL("team-secret"));
    assert_int_equal(node_logged("acl.memory"), faults_struck() != NULL);
}

static void change_rules(void)
{
    const struct metadata_image *image;
    const char *before;

    add_prefix(1, ACL_DENY, "team-s", "10.0.0.0/8");
    expect_rules_or_none(NULL);
    before = faults_struck();
    add_prefix(2, ACL_ALLOW, "team", "*");
    expect_rules_or_none(before);
    add_prefix(3, ACL_DENY, "t", "*");
    assert_false(may_read("team-a"));
    before = faults_struck();
    node_set_acl(3, NULL);
    expect_rules_or_none(before);
    before = faults_struck();
    image = metadata_acquire(node.env.metadata);
    follow_with_faults(authorizer, image, NULL);
    metadata_release(image);
    expect_rules_or_none(before);
}

static void rules_that_lack_memory_deny_everything_until_the_next_change(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, change_rules, set_up, tear_down);
}

static void create_authorizer(void)
{
    struct acl_authorizer *created;
    enum pst_status status;

    faults_allow(true);
    status = acl_authorizer_new(&options, &created);
    assert_int_equal(status, faults_struck() == NULL ? PST_OK : PST_NOMEM);
    acl_authorizer_free(created);
}

static void a_broker_without_memory_for_its_authorizer_does_not_start(void **state)
{
    (void)state;
    faults_sweep(ENOMEM, create_authorizer, set_up, tear_down);
}

static void an_explanation_outlives_its_rules(void **state)
{
    struct acl_verdict verdict = {0};

    (void)state;
    add_prefix(1, ACL_DENY, "team", "10.0.0.7");
    assert_true(explain("other", &verdict) && verdict.allowed && verdict.reason == ACL_NO_ENTRY);
    assert_true(explain("team-a", &verdict) && !verdict.allowed && verdict.reason == ACL_BY_ENTRY);
    node_set_acl(1, NULL);
    add_prefix(2, ACL_DENY, "else", "10.0.0.8");
    add_prefix(3, ACL_DENY, "more", "10.0.0.9");
    assert_true(str_equal_text(verdict.entry.name, "team") && str_equal_text(verdict.entry.host, "10.0.0.7"));
}

static void a_broker_that_may_have_missed_a_change_does_not_rely_on_its_acls(void **state)
{
    struct api_env api = {.authorizer = &authorizer->base};

    (void)state;
    node.silence_ms = STALE_ACLS_MS;
    assert_false(acls_may_be_stale(&api));
    node.silence_ms++;
    assert_true(acls_may_be_stale(&api));
    node.silence_ms = 0;
    node.is_behind = true;
    assert_true(acls_may_be_stale(&api));
    api.authorizer = NULL;
    assert_false(acls_may_be_stale(&api));
}

static void a_member_that_is_behind_sends_its_clients_away(void **state)
{
    struct api_env api = {.peers = (struct peers *)&node};

    (void)state;
    node.silence_ms = STALE_ACLS_MS + 1; /* the loss of the controllers must not stop all brokers */
    assert_false(must_send_clients_away(&api));
    node.is_behind = true;
    assert_true(must_send_clients_away(&api));
    api.peers = NULL;
    assert_false(must_send_clients_away(&api));
}

static void only_well_formed_hosts_are_subnets(void **state)
{
    static const char *const malformed[] = {"",
                                            "/8",
                                            "10.0.0.0/",
                                            "10.0.0.0/+",
                                            "10.0.0.0/8x",
                                            "10.0.0.0/33",
                                            "10.0.0.a/8",
                                            "10-0.0.0/8",
                                            "10.0.0/8",
                                            "10.0.0.0./8",
                                            "10.0.0.256/8",
                                            "[::11/8",
                                            "x::1]/8",
                                            "::g/8",
                                            "::/129",
                                            "0000:0000:0000:0000:0000:0000:0000:0000:0000:0000:0000:0000/8"};
    struct subnet subnet;

    (void)state;
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++) {
        if (subnet_parse(str_of(malformed[i]), &subnet))
            fail_msg("%s", malformed[i]);
    }
    assert_false(subnet_parse(str_of_bytes("::\0x/8", 6), &subnet));
    assert_true(subnet_parse(STR_LITERAL("255.090.0.0/+32"), &subnet) && subnet.prefix_bits == 32 &&
                subnet.address[1] == 90);
    assert_true(subnet_parse(STR_LITERAL("[::1%eth0]/0"), &subnet) && subnet.prefix_bits == 0 &&
                subnet.address[15] == 1);
}

/* The allocator's caches hold a few freed blocks, so only a growth with each round counts. */
static void replaced_rules_are_freed(void **state)
{
    const size_t rounds = 2000;
    const struct metadata_image *image;
    size_t used_bytes;

    (void)state;
    node_set_acl(1, &(struct acl){.resource = ACL_TOPIC,
                                  .pattern = ACL_LITERAL,
                                  .operation = ACL_READ,
                                  .permission = ACL_ALLOW,
                                  .name = STR_LITERAL("t"),
                                  .principal = STR_LITERAL("User:alice"),
                                  .host = STR_LITERAL("*")});
    add_prefix(2, ACL_DENY, "team", "10.0.0.0/8");
    image = metadata_acquire(node.env.metadata);
    used_bytes = measure_heap().used_bytes;
    for (size_t i = 0; i < rounds; i++)
        acl_authorizer_follow(authorizer, image, NULL);
    assert_true(measure_heap().used_bytes < used_bytes + 16 * rounds);
    metadata_release(image);
}

static const struct call *forwarded;

void forward_call(struct call *call)
{
    forwarded = call;
}

static void a_broker_with_stale_acls_leaves_an_unclean_election_to_the_controller(void **state)
{
    struct elect_leaders_request request = {.election_type = ELECT_UNCLEAN};
    struct api_env api = {.authorizer = &authorizer->base,
                          .metadata = node.env.metadata,
                          .clock = node.env.clock,
                          .peers = node.env.peers};
    struct call call = {.env = &api,
                        .request = &request,
                        .principal = alice,
                        .arena = node.arena,
                        .row = &(struct api_row){.operation = ACL_ALTER}};

    (void)state;
    add_prefix(1, ACL_ALLOW, "team", "*");
    assert_true(call_may(&call, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME));
    node.is_behind = true;
    forced_election_forward(&call);
    node.is_behind = false;
    assert_ptr_equal(forwarded, &call);
    assert_null(call.state);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(rules_that_lack_memory_deny_everything_until_the_next_change),
        TEST(a_broker_without_memory_for_its_authorizer_does_not_start),
        TEST(an_explanation_outlives_its_rules),
        TEST(a_broker_that_may_have_missed_a_change_does_not_rely_on_its_acls),
        TEST(a_member_that_is_behind_sends_its_clients_away),
        TEST(only_well_formed_hosts_are_subnets),
        TEST(replaced_rules_are_freed),
        TEST(a_broker_with_stale_acls_leaves_an_unclean_election_to_the_controller),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
