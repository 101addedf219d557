/* The authorizer follows the metadata: its decisions, its cache and the audit log. */
#include "broker/core/acl/acl_authorizer.h"

#include "broker/core/acl/acl_audit.h"
#include "broker/core/metadata/acls.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define TOPIC   STR_LITERAL("t")
#define READERS 3

struct fixture {
    char *root;
    struct metadata *md;
    struct arena *arena;
    struct broker_options options;
    struct acl_authorizer *authorizer;
    struct principal *alice;
    FILE *log;
};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct metadata_settings settings = {
        .clock = &real_clock, .files = &posix_files, .cluster_id = "abcdefghijklmnopqrstuv", .node_id = 1};
    const struct metadata_image *image;
    char *text;

    f->root = temp_dir_make();
    settings.dir = f->root;
    f->arena = arena_new(16u << 20);
    f->options =
        (struct broker_options){.authorizer_class_name = "StandardAuthorizer", .super_users = "User:root"};
    f->alice = principal_new(STR_LITERAL("User"), STR_LITERAL("alice"), STR_LITERAL("10.0.0.7"));
    f->log = tmpfile();
    logger_set_fd(fileno(f->log));
    assert_int_equal(metadata_open(&settings, &f->md, &text), PST_OK);
    assert_int_equal(acl_authorizer_new(&f->options, &f->authorizer), PST_OK);
    image = metadata_acquire(f->md);
    acl_authorizer_follow(f->authorizer, image, NULL);
    metadata_release(image);
    assert_int_equal(metadata_subscribe(f->md, acl_authorizer_follow, f->authorizer), PST_OK);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    logger_set_fd(2);
    fclose(f->log);
    arena_free(f->arena);
    metadata_close(f->md);
    acl_authorizer_free(f->authorizer);
    principal_unref(f->alice);
    temp_dir_remove(f->root);
    free(f);
    return 0;
}

static struct acl topic_acl(enum acl_permission permission, enum acl_operation operation)
{
    return (struct acl){.resource = ACL_TOPIC,
                        .pattern = ACL_LITERAL,
                        .operation = (int8_t)operation,
                        .permission = (int8_t)permission,
                        .name = TOPIC,
                        .principal = STR_LITERAL("User:alice"),
                        .host = STR_LITERAL("*")};
}

static void create(struct fixture *f, struct acl acl)
{
    struct metadata_new_acl new_acl = {.acl = acl};

    metadata_create_acls(f->md, &new_acl, 1, f->arena, metadata_op_new());
    assert_int_equal(new_acl.error, KAFKA_NONE);
}

static void delete_again(struct fixture *f, struct acl acl)
{
    struct metadata_acl_deletion deletion = {.filter = acl};

    metadata_delete_acls(f->md, &deletion, 1, f->arena, metadata_op_new());
    assert_int_equal(deletion.deleted_count, 1);
}

static bool may(const struct fixture *f, enum acl_operation operation, struct str name)
{
    return authorize(&f->authorizer->base, f->alice, operation, ACL_TOPIC, name);
}

/* Checks twice, so that the second decision comes from the cache. */
static void assert_may(const struct fixture *f, enum acl_operation operation, bool expected)
{
    for (int i = 0; i < 2; i++) {
        assert_int_equal(may(f, operation, TOPIC), expected);
        assert_int_equal(authorize_any(&f->authorizer->base, f->alice, operation, ACL_TOPIC), expected);
    }
}

static void changes_apply_at_once(void **state)
{
    struct fixture *f = *state;

    assert_may(f, ACL_READ, false);
    create(f, topic_acl(ACL_ALLOW, ACL_READ));
    assert_may(f, ACL_READ, true);
    assert_may(f, ACL_WRITE, false);
    create(f, topic_acl(ACL_DENY, ACL_ALL));
    assert_may(f, ACL_READ, false);
    delete_again(f, topic_acl(ACL_DENY, ACL_ALL));
    assert_may(f, ACL_READ, true);
    delete_again(f, topic_acl(ACL_ALLOW, ACL_READ));
    assert_may(f, ACL_READ, false);
}

static void every_field_is_part_of_the_cache_key(void **state)
{
    struct fixture *f = *state;
    struct principal *others[] = {
        principal_new(STR_LITERAL("User"), STR_LITERAL("alic"), STR_LITERAL("e10.0.0.7")),
        principal_new(STR_LITERAL("User"), STR_LITERAL("alice"), STR_LITERAL("10.0.0.8")),
        principal_new(STR_LITERAL("Group"), STR_LITERAL("alice"), STR_LITERAL("10.0.0.7")),
    };
    struct acl here = topic_acl(ACL_ALLOW, ACL_READ);
    char *long_name = arena_alloc_zero(f->arena, 1001);

    here.host = STR_LITERAL("10.0.0.7");
    create(f, here);
    assert_true(may(f, ACL_READ, TOPIC));
    assert_false(may(f, ACL_READ, STR_LITERAL("t2")));
    assert_false(authorize(&f->authorizer->base, f->alice, ACL_READ, ACL_GROUP, TOPIC));
    for (int i = 0; i < 3; i++) {
        assert_false(authorize(&f->authorizer->base, others[i], ACL_READ, ACL_TOPIC, TOPIC));
        principal_unref(others[i]);
    }
    memset(long_name, 'x', 1000);
    here.name = str_of(long_name);
    create(f, here);
    assert_true(may(f, ACL_READ, str_of(long_name)));
    assert_false(may(f, ACL_READ, str_of(long_name + 1)));
}

/* Kafka's bit masks, without the operations that are denied. */
static void authorized_operations_are_reported(void **state)
{
    struct fixture *f = *state;
    struct principal *root = principal_new(STR_LITERAL("User"), STR_LITERAL("root"), STR_LITERAL("10.0.0.7"));
    const struct authorizer *authorizer = &f->authorizer->base;

    assert_int_equal(authorized_operations(authorizer, root, ACL_TOPIC, TOPIC), 3576);
    assert_int_equal(authorized_operations(authorizer, root, ACL_CLUSTER, ACL_CLUSTER_NAME), 8096);
    assert_int_equal(authorized_operations(authorizer, f->alice, ACL_TOPIC, TOPIC), 0);
    create(f, topic_acl(ACL_ALLOW, ACL_WRITE));
    assert_int_equal(authorized_operations(authorizer, f->alice, ACL_TOPIC, TOPIC),
                     ACL_BIT(ACL_WRITE) | ACL_BIT(ACL_DESCRIBE));
    assert_int_equal(authorized_operations(authorizer, root, ACL_TOPIC, str_null()), 0);
    principal_unref(root);
}

static void there_is_no_authorizer_without_the_option(void **state)
{
    struct broker_options options = {.authorizer_class_name = "", .super_users = ""};
    struct acl_authorizer *authorizer;

    (void)state;
    assert_int_equal(acl_authorizer_new(&options, &authorizer), PST_OK);
    assert_null(authorizer);
}

static const char *logged(struct fixture *f)
{
    static char text[8192];
    ssize_t length = pread(fileno(f->log), text, sizeof text - 1, 0);

    assert_true(length >= 0);
    text[length] = '\0';
    return text;
}

static void refusals_are_logged_with_their_rule(void **state)
{
    struct fixture *f = *state;
    struct acl deny = topic_acl(ACL_DENY, ACL_ALL);

    deny.pattern = ACL_PREFIXED;
    create(f, deny);
    assert_false(may(f, ACL_WRITE, TOPIC));
    assert_string_equal(logged(f), ""); /* authorize() alone logs nothing */
    for (int i = 0; i < 3; i++)
        authorizer_audit(&f->authorizer->base, API_PRODUCE, f->alice, ACL_WRITE, ACL_TOPIC, TOPIC);
    authorizer_audit(&f->authorizer->base, API_FETCH, f->alice, ACL_READ, ACL_TOPIC,
                     STR_LITERAL("x\" rule=\"\n"));
    assert_non_null(strstr(logged(f),
                           "INFO  acl.refused principal=\"User:alice\" host=10.0.0.7 operation=WRITE "
                           "resource=TOPIC name=\"t\" api=Produce rule=\"DENY ALL on TOPIC PREFIXED t "
                           "for User:alice from *\" repeated=0\n"));
    assert_null(strstr(logged(f), "repeated=1"));
    assert_non_null(
        strstr(logged(f), "name=\"x\\x22 rule=\\x22\\x0a\" api=Fetch rule=\"no entry allows it\""));
}

static void repeated_refusals_are_counted(void **state)
{
    struct fixture *f = *state;
    struct acl_action action = {API_FETCH, f->alice, ACL_READ, ACL_TOPIC, STR_LITERAL("repeated")};
    struct acl_action other = {API_FETCH, f->alice, ACL_READ, ACL_GROUP, STR_LITERAL("repeated")};
    unsigned repeated = 7;

    assert_true(acl_audit_is_due(&action, 1, 1000, &repeated));
    assert_int_equal(repeated, 0);
    assert_false(acl_audit_is_due(&action, 1, 1001, &repeated));
    assert_false(acl_audit_is_due(&action, 1, 1059, &repeated));
    assert_true(acl_audit_is_due(&other, 1, 1059, &repeated));
    assert_int_equal(repeated, 0);
    assert_true(acl_audit_is_due(&action, 1, 1060, &repeated));
    assert_int_equal(repeated, 2);
    assert_false(acl_audit_is_due(&action, 1, 1061, &repeated));
    assert_true(acl_audit_is_due(&action, 2, 1062, &repeated)); /* the rules have changed */
    assert_int_equal(repeated, 1);
}

/* ---- concurrent readers and changes ---- */

struct reader {
    const struct fixture *fixture;
    _Atomic bool *stop;
    pthread_t thread;
    unsigned wrong;
};

/* Alice may always read "t", and never another topic. */
static void *read_rules(void *arg)
{
    struct reader *reader = arg;
    char name[16];

    for (unsigned i = 0; !atomic_load(reader->stop); i++) {
        snprintf(name, sizeof name, "u%u", i % 100000); /* not cached */
        reader->wrong +=
            !may(reader->fixture, ACL_READ, TOPIC) || may(reader->fixture, ACL_READ, str_of(name));
    }
    return NULL;
}

static void readers_need_no_lock(void **state)
{
    struct fixture *f = *state;
    struct reader readers[READERS];
    _Atomic bool stop = false;

    create(f, topic_acl(ACL_ALLOW, ACL_READ));
    for (int i = 0; i < READERS; i++) {
        readers[i] = (struct reader){.fixture = f, .stop = &stop};
        assert_int_equal(pthread_create(&readers[i].thread, NULL, read_rules, &readers[i]), 0);
    }
    for (int i = 0; i < 100; i++) {
        create(f, topic_acl(ACL_ALLOW, ACL_WRITE));
        delete_again(f, topic_acl(ACL_ALLOW, ACL_WRITE));
    }
    atomic_store(&stop, true);
    for (int i = 0; i < READERS; i++) {
        pthread_join(readers[i].thread, NULL);
        assert_int_equal(readers[i].wrong, 0);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(changes_apply_at_once),
        TEST(every_field_is_part_of_the_cache_key),
        TEST(authorized_operations_are_reported),
        TEST(there_is_no_authorizer_without_the_option),
        TEST(refusals_are_logged_with_their_rule),
        TEST(repeated_refusals_are_counted),
        TEST(readers_need_no_lock),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
