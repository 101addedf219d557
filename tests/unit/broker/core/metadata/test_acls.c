/* ACLs in the metadata: they are created once, matched by filters, and survive a restart. */
#include "broker/core/metadata/acls.h"

#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define TOPIC_ACL(resource_name, who)                                                                        \
    {                                                                                                        \
        .resource = ACL_TOPIC, .pattern = ACL_LITERAL, .operation = ACL_READ, .permission = ACL_ALLOW,       \
        .name = STR_LITERAL(resource_name), .principal = STR_LITERAL(who), .host = STR_LITERAL("*")          \
    }

struct fixture {
    char *root;
    struct metadata *md;
    struct arena *arena;
    struct metadata_settings settings;
    struct file_ops files;
};

static int sync_nothing(int fd)
{
    (void)fd;
    return 0;
}

static void open_md(struct fixture *f)
{
    char *text = NULL;

    assert_int_equal(metadata_open(&f->settings, &f->md, &text), PST_OK);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    f->files = posix_files;
    f->files.fdatasync = sync_nothing;
    f->files.fsync = sync_nothing;
    f->root = temp_dir_make();
    f->arena = arena_new(64u << 20);
    f->settings = (struct metadata_settings){.clock = &real_clock,
                                             .files = &f->files,
                                             .dir = f->root,
                                             .cluster_id = "abcdefghijklmnopqrstuv",
                                             .node_id = 1};
    open_md(f);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    arena_free(f->arena); /* releases images */
    metadata_close(f->md);
    temp_dir_remove(f->root);
    free(f);
    return 0;
}

static size_t count_acls(struct fixture *f)
{
    const struct metadata_image *image = metadata_acquire(f->md);
    size_t count = metadata_acl_count(image);

    metadata_release(image);
    return count;
}

static int64_t log_end(struct fixture *f)
{
    const struct metadata_image *image = metadata_acquire(f->md);
    int64_t offset = metadata_image_offset(image);

    metadata_release(image);
    return offset;
}

static void create(struct fixture *f, struct metadata_new_acl *acls, unsigned count)
{
    metadata_create_acls(f->md, acls, count, f->arena, metadata_op_new());
    assert_int_equal(metadata_op_error(), KAFKA_NONE);
}

/* Deletes by one filter and returns the number of matches. */
static unsigned delete_by(struct fixture *f, struct acl filter)
{
    struct metadata_acl_deletion deletion = {.filter = filter};

    metadata_delete_acls(f->md, &deletion, 1, f->arena, metadata_op_new());
    assert_int_equal(deletion.error, KAFKA_NONE);
    return deletion.deleted_count;
}

static void entries_are_made_once(void **state)
{
    struct fixture *f = *state;
    struct metadata_new_acl acls[] = {{.acl = TOPIC_ACL("t", "User:a")},
                                      {.acl = TOPIC_ACL("t", "User:b")},
                                      {.acl = TOPIC_ACL("t", "User:a")}};
    int64_t end;

    create(f, acls, 3);
    for (int i = 0; i < 3; i++)
        assert_int_equal(acls[i].error, KAFKA_NONE);
    assert_int_equal(count_acls(f), 2);
    end = log_end(f);
    create(f, acls, 3);
    assert_int_equal(log_end(f), end); /* nothing was written */
}

/* The messages are those of Kafka's controller. */
static void impossible_entries_are_refused_one_by_one(void **state)
{
    static const struct {
        int8_t resource, pattern, operation, permission;
        const char *name, *principal, *text;
    } wrong[] = {
        {ACL_CLUSTER, ACL_LITERAL, ACL_READ, ACL_ALLOW, "c", "User:a",
         "The only valid name for the CLUSTER resource is kafka-cluster"},
        {ACL_TOPIC, ACL_LITERAL, ACL_READ, ACL_ALLOW, "", "User:a", "Invalid empty resource name"},
        {ACL_ANY, ACL_LITERAL, ACL_READ, ACL_ALLOW, "t", "User:a", "Invalid resourceType ANY"},
        {77, ACL_LITERAL, ACL_READ, ACL_ALLOW, "t", "User:a", "Invalid resourceType UNKNOWN"},
        {ACL_TOPIC, ACL_MATCH, ACL_READ, ACL_ALLOW, "t", "User:a", "Invalid patternType MATCH"},
        {ACL_TOPIC, ACL_LITERAL, ACL_ANY, ACL_ALLOW, "t", "User:a", "Invalid operation ANY"},
        {ACL_TOPIC, ACL_LITERAL, ACL_READ, ACL_ANY, "t", "User:a", "Invalid permissionType ANY"},
        {ACL_TOPIC, ACL_LITERAL, ACL_READ, ACL_ALLOW, "t", "alice",
         "Could not parse principal from `alice` (no colon is present separating the principal type from the "
         "principal name)"},
    };
    enum { COUNT = sizeof wrong / sizeof wrong[0] };
    struct metadata_new_acl acls[COUNT + 1] = {[COUNT] = {.acl = TOPIC_ACL("t", "User:a")}};

    for (unsigned i = 0; i < COUNT; i++)
        acls[i].acl = (struct acl){wrong[i].resource,   wrong[i].pattern,      wrong[i].operation,
                                   wrong[i].permission, str_of(wrong[i].name), str_of(wrong[i].principal),
                                   STR_LITERAL("*")};
    create(*state, acls, COUNT + 1);
    for (unsigned i = 0; i < COUNT; i++) {
        assert_int_equal(acls[i].error, KAFKA_INVALID_REQUEST);
        assert_string_equal(acls[i].error_text, wrong[i].text);
    }
    assert_int_equal(acls[COUNT].error, KAFKA_NONE);
    assert_int_equal(count_acls(*state), 1);
}

static void filters_delete_what_they_find(void **state)
{
    struct fixture *f = *state;
    struct metadata_new_acl acls[] = {{.acl = TOPIC_ACL("pay", "User:a")},
                                      {.acl = TOPIC_ACL("pay", "User:b")},
                                      {.acl = TOPIC_ACL("*", "User:a")},
                                      {.acl = TOPIC_ACL("u", "User:a")}};
    struct metadata_acl_deletion deletions[] = {
        {.filter = {ACL_TOPIC, ACL_MATCH, ACL_ANY, ACL_ANY, STR_LITERAL("pay")}},
        {.filter = TOPIC_ACL("pay", "User:a")},
        {.filter = {ACL_TOPIC, ACL_LITERAL, 99, ACL_ANY}},
        {.filter = TOPIC_ACL("pay", "User:c")},
    };

    create(f, acls, 4);
    metadata_delete_acls(f->md, deletions, 4, f->arena, metadata_op_new());
    assert_int_equal(deletions[0].deleted_count, 3);
    assert_int_equal(deletions[1].deleted_count, 1); /* also matched by the first filter */
    assert_true(str_equal_text(deletions[1].deleted[0].principal, "User:a"));
    assert_int_equal(deletions[2].error, KAFKA_INVALID_REQUEST);
    assert_string_equal(deletions[2].error_text, "Unknown entryFilter.");
    assert_int_equal(deletions[3].deleted_count, 0);
    assert_int_equal(count_acls(f), 1);
    assert_int_equal(delete_by(f, acls[0].acl), 0);
    assert_int_equal(delete_by(f, acls[3].acl), 1);
    assert_int_equal(count_acls(f), 0);
}

/* The names and principals contain each other, and one name is also a principal. */
static void filters_with_a_name_find_only_that_name(void **state)
{
    struct fixture *f = *state;
    struct metadata_new_acl acls[] = {
        {.acl = TOPIC_ACL("pay", "User:a")},  {.acl = TOPIC_ACL("pay", "User:ab")},
        {.acl = TOPIC_ACL("pay", "User:b")},  {.acl = TOPIC_ACL("pays", "User:a")},
        {.acl = TOPIC_ACL("pa", "User:pay")}, {.acl = TOPIC_ACL("z", "User:a")}};
    const struct acl pay = {ACL_ANY, ACL_ANY, ACL_ANY, ACL_ANY, STR_LITERAL("pay")},
                     nobody = TOPIC_ACL("pay", "User:");
    struct metadata_acl_deletion deletions[] = {
        {.filter = pay},
        {.filter = {ACL_ANY, ACL_ANY, ACL_ANY, ACL_ANY, STR_LITERAL("p")}},
        {.filter = {ACL_ANY, ACL_ANY, ACL_ANY, ACL_ANY, .principal = STR_LITERAL("User:a")}},
    };

    for (int is_alone = 0; is_alone < 2; is_alone++) {
        const struct metadata_image *image;

        create(f, acls, 6);
        image = metadata_acquire(f->md);
        assert_true(metadata_has_acl(image, &pay) && metadata_has_acl(image, &acls[1].acl));
        assert_false(metadata_has_acl(image, &deletions[1].filter) || metadata_has_acl(image, &nobody));
        metadata_release(image);
        if (is_alone) {
            assert_int_equal(delete_by(f, pay), 3);
            assert_int_equal(delete_by(f, deletions[1].filter), 0);
            assert_int_equal(delete_by(f, deletions[2].filter), 2);
        } else {
            metadata_delete_acls(f->md, deletions, 3, f->arena, metadata_op_new());
            assert_int_equal(deletions[0].deleted_count, 3);
            assert_int_equal(deletions[1].deleted_count, 0);
            assert_int_equal(deletions[2].deleted_count, 3);
        }
        assert_int_equal(count_acls(f), 1);
    }
}

static void make_many(struct fixture *f, struct metadata_new_acl *acls, unsigned count, const char *prefix)
{
    for (unsigned i = 0; i < count; i++) {
        acls[i] = (struct metadata_new_acl){.acl = TOPIC_ACL("", "User:a")};
        acls[i].acl.name = str_of(arena_printf(f->arena, "%s%u", prefix, i));
    }
}

/* One request changes at most 10,000 ACLs. A larger request changes nothing. */
static void requests_have_a_limit(void **state)
{
    struct fixture *f = *state;
    const unsigned max = METADATA_ACL_CHANGES_MAX;
    struct metadata_new_acl *acls = calloc(max + 1, sizeof *acls);
    struct metadata_acl_deletion all = {.filter = {ACL_ANY, ACL_ANY, ACL_ANY, ACL_ANY}};

    make_many(f, acls, max + 1, "t");
    metadata_create_acls(f->md, acls, max + 1, f->arena, metadata_op_new());
    assert_int_equal(metadata_op_error(), KAFKA_POLICY_VIOLATION);
    assert_int_equal(acls[max].error, KAFKA_POLICY_VIOLATION);
    assert_int_equal(count_acls(f), 0);
    create(f, acls, max);
    create(f, acls + max, 1);
    assert_int_equal(count_acls(f), max + 1);
    metadata_delete_acls(f->md, &all, 1, f->arena, metadata_op_new());
    assert_int_equal(all.error, KAFKA_INVALID_REQUEST);
    assert_int_equal(all.deleted_count, 0);
    assert_int_equal(count_acls(f), max + 1);
    assert_int_equal(delete_by(f, acls[max].acl), 1);
    assert_int_equal(delete_by(f, all.filter), max);
    assert_int_equal(count_acls(f), 0);
    free(acls);
}

static bool is_of_b(void *arg, const struct acl *acl)
{
    *(unsigned *)arg += str_equal_text(acl->principal, "User:b");
    return true;
}

static void entries_survive_a_restart(void **state)
{
    struct fixture *f = *state;
    struct metadata_new_acl acls[] = {{.acl = TOPIC_ACL("t", "User:a")}, {.acl = TOPIC_ACL("t", "User:b")}};

    create(f, acls, 2);
    assert_int_equal(delete_by(f, acls[0].acl), 1);
    for (int with_snapshot = 0; with_snapshot < 2; with_snapshot++) {
        const struct metadata_image *image;
        unsigned of_b = 0;

        if (with_snapshot > 0)
            assert_int_equal(metadata_snapshot(f->md), PST_OK);
        arena_clear(f->arena);
        metadata_close(f->md);
        open_md(f);
        image = metadata_acquire(f->md);
        assert_int_equal(metadata_acl_count(image), 1);
        assert_true(metadata_acl_each(image, is_of_b, &of_b));
        assert_int_equal(of_b, 1);
        metadata_release(image);
        create(f, acls + 1, 1); /* already exists */
        assert_int_equal(count_acls(f), 1);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(entries_are_made_once),         TEST(impossible_entries_are_refused_one_by_one),
        TEST(filters_delete_what_they_find), TEST(requests_have_a_limit),
        TEST(entries_survive_a_restart),     TEST(filters_with_a_name_find_only_that_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
