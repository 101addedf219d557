/* Mapping Kerberos principals to user names, compared with Apache Kafka's own class. */
#include "broker/core/names/kerberos_rules.h"

#include "tests/harness/c/lines.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* `user` is NULL if the principal must get no name. Returns whether the rules are valid. */
static bool expect_user(const char *text, const char *principal, const char *user)
{
    struct kerberos_rules *rules = NULL;
    enum pst_status status;
    struct buf got;
    bool is_valid;

    buf_init(&got, 1000);
    status = kerberos_rules_new(text, &rules, &got);
    is_valid = status == PST_OK;
    if (is_valid)
        status = kerberos_rules_apply(rules, STR_LITERAL("REALM.COM"), str_of(principal), &got);
    if ((status == PST_OK) != (user != NULL) || (user != NULL && !str_equal_text(buf_view(&got), user)))
        fail_msg("%s for %s: %s %.*s", text, principal, pst_status_text(status), STR_FORMAT(buf_view(&got)));
    kerberos_rules_free(rules);
    buf_free(&got);
    return is_valid;
}

static void check_vector(char *text, size_t length, void *arg)
{
    json_t *line = json_loadb(text, length, 0, NULL);
    const char *rules = NULL, *name = NULL, *user = NULL, *refused = NULL;

    (void)arg;
    assert_int_equal(json_unpack(line, "{s:s,s:s,s?s,s?s}", "rules", &rules, "name", &name, "user", &user,
                                 "refused", &refused),
                     0);
    if (expect_user(rules, name, user))
        assert_null(refused);
    json_decref(line);
}

static void rules_give_the_names_that_kafka_gives(void **state)
{
    (void)state;
    assert_int_equal(lines_each("tests/vectors/security/kerberos-rules.jsonl", check_vector, NULL), 71);
}

static void doubtful_principals_get_no_name(void **state)
{
    (void)state;
    assert_true(expect_user("DEFAULT", "alice", NULL));
    assert_true(expect_user("RULE:[2:$2]", "one\\/admin@REALM.COM", NULL));
    assert_true(expect_user("RULE:[1:$1]s/.*//,DEFAULT", "alice@REALM.COM", NULL));
    assert_true(expect_user("RULE:[1:$1]s/(?i)kim/admin/", "\xE2\x84\xAAim@REALM.COM", NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_give_the_names_that_kafka_gives),
        cmocka_unit_test(doubtful_principals_get_no_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
