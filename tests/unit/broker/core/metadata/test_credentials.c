/* SCRAM credentials: validation, storage, and changes to a directory without a daemon. */
#include "broker/core/log/files/log_dir.h"
#include "broker/tools/users/offline_credentials.h"
#include "common/auth/scram.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/user_scram_credential_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define NODE_ID 5
#define SALT    STR_LITERAL("salt")
#define SECRET  STR_LITERAL("01234567890123456789012345678901") /* the length of a SHA-256 key */
#define KEYS    STR_LITERAL("0123456789012345678901234567890101234567890123456789012345678901")

static struct metadata *open_metadata(const char *dir)
{
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = dir,
                                         .cluster_id = "abcdefghijklmnopqrstuv",
                                         .node_id = NODE_ID,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    struct metadata *md;
    char *text = NULL;

    if (metadata_open(&settings, &md, &text) != PST_OK)
        fail_msg("%s", text);
    return md;
}

/* Returns the iteration count of the user's credential, or 0 if there is none. */
static int32_t iterations_of(struct metadata *md, const char *user, int8_t mechanism)
{
    const struct metadata_image *image = metadata_acquire(md);
    struct arena *arena = arena_new(1u << 20);
    const struct user_scram_credential_record *record =
        metadata_credential_find(image, str_of(user), mechanism, arena);
    int32_t iterations = record == NULL ? 0 : record->iterations;

    if (record != NULL) {
        assert_true(str_equal_text(record->name, user) && record->mechanism == mechanism);
        assert_true(str_equal(record->salt, SALT));
        assert_int_equal(record->stored_key.length, scram_key_bytes((enum scram_mechanism)mechanism));
        assert_int_equal(record->server_key.length, record->stored_key.length);
    }
    arena_free(arena);
    metadata_release(image);
    return iterations;
}

static enum kafka_error alter(struct metadata *md, struct metadata_altered_credential credential)
{
    metadata_alter_credentials(md, &credential, 1, metadata_op_new());
    assert_true((credential.error == KAFKA_NONE) == (credential.error_text == NULL));
    return credential.error;
}

static void credentials_are_checked_as_by_kafkas_controller(void **state)
{
    static const struct {
        struct metadata_altered_credential credential;
        enum kafka_error error;
    } rows[] = {
        {{.user = {"", 0}, .mechanism = 1}, KAFKA_UNACCEPTABLE_CREDENTIAL},
        {{.user = {"a", 1}, .mechanism = 0}, KAFKA_UNSUPPORTED_SASL_MECHANISM},
        {{.user = {"a", 1}, .mechanism = 3}, KAFKA_UNSUPPORTED_SASL_MECHANISM},
        {{.user = {"a", 1}, .mechanism = 1, .iterations = 4095}, KAFKA_UNACCEPTABLE_CREDENTIAL},
        {{.user = {"a", 1}, .mechanism = 1, .iterations = 16385}, KAFKA_UNACCEPTABLE_CREDENTIAL},
        {{.user = {"a", 1}, .mechanism = 1, .iterations = 4096}, KAFKA_UNACCEPTABLE_CREDENTIAL},
        {{.user = {"a", 1}, .mechanism = 1, .remove = true}, KAFKA_RESOURCE_NOT_FOUND},
    };
    char *dir = temp_dir_make();
    struct metadata *md = open_metadata(dir);

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_int_equal(alter(md, rows[i].credential), rows[i].error);
    metadata_close(md);
    temp_dir_remove(dir);
}

static void a_refused_credential_does_not_stop_its_neighbours(void **state)
{
    struct metadata_altered_credential credentials[] = {
        {.user = STR_LITERAL("alice"),
         .mechanism = 1,
         .iterations = 4096,
         .salt = SALT,
         .salted_password = SECRET},
        {.user = STR_LITERAL("bob"), .mechanism = 1, .remove = true},
        {.user = STR_LITERAL("å,=:"),
         .mechanism = 2,
         .iterations = 16384,
         .salt = SALT,
         .salted_password = KEYS},
    };
    char *dir = temp_dir_make();
    struct metadata *md = open_metadata(dir);

    (void)state;
    metadata_alter_credentials(md, credentials, 3, metadata_op_new());
    assert_int_equal(metadata_op_error(), KAFKA_NONE);
    assert_int_equal(credentials[0].error, KAFKA_NONE);
    assert_int_equal(credentials[1].error, KAFKA_RESOURCE_NOT_FOUND);
    assert_int_equal(credentials[2].error, KAFKA_NONE);
    metadata_close(md);

    md = open_metadata(dir);
    assert_int_equal(iterations_of(md, "alice", 1), 4096);
    assert_int_equal(iterations_of(md, "alice", 2), 0);
    assert_int_equal(iterations_of(md, "å,=:", 2), 16384);
    assert_int_equal(alter(md, (struct metadata_altered_credential){.user = STR_LITERAL("alice"),
                                                                    .mechanism = 1,
                                                                    .remove = true}),
                     KAFKA_NONE);
    assert_int_equal(iterations_of(md, "alice", 1), 0);
    assert_int_equal(metadata_snapshot(md), PST_OK);
    metadata_close(md);

    md = open_metadata(dir);
    assert_int_equal(iterations_of(md, "alice", 1), 0);
    assert_int_equal(iterations_of(md, "å,=:", 2), 16384);
    metadata_close(md);
    temp_dir_remove(dir);
}

static enum pst_status alter_offline(const char *dir, const char *user, struct buf *reason)
{
    struct metadata_altered_credential credential = {
        .user = str_of(user), .mechanism = 1, .iterations = 4096, .salt = SALT, .salted_password = SECRET};
    enum pst_status status = offline_alter_credentials(dir, NODE_ID, &credential, 1, NULL, reason);

    if (status == PST_OK)
        assert_int_equal(credential.error, KAFKA_NONE);
    return status;
}

static void a_directory_gets_users_before_its_first_start(void **state)
{
    char *root = temp_dir_make();
    const char *dir = path_in(root, "data");
    struct log_dir *taken;
    struct metadata *md;
    struct buf reason;
    char *text;

    (void)state;
    buf_init(&reason, 4096);
    assert_int_equal(alter_offline(dir, "first", &reason), PST_OK);
    assert_int_equal(alter_offline(dir, "second", &reason), PST_OK);
    assert_int_equal(reason.length, 0);

    assert_int_equal(log_dir_open(&posix_files, dir, &taken, &text), PST_OK); /* as a daemon does */
    assert_int_equal(log_dir_meta(taken)->node_id, NODE_ID);
    assert_int_equal(alter_offline(dir, "third", &reason), PST_BUSY);
    assert_true(reason.length > 0);
    log_dir_close(taken);

    md = open_metadata(dir);
    assert_int_equal(iterations_of(md, "first", 1), 4096);
    assert_int_equal(iterations_of(md, "second", 1), 4096);
    assert_int_equal(iterations_of(md, "third", 1), 0);
    metadata_close(md);
    buf_free(&reason);
    temp_dir_remove(root);
}

/* Otherwise a daemon with several directories would find two metadata logs and might use the empty one. */
static void no_second_metadata_begins_in_a_directory_in_use(void **state)
{
    char *root = temp_dir_make();
    struct log_dir *used;
    struct buf reason;
    char *text;

    (void)state;
    buf_init(&reason, 4096);
    assert_int_equal(log_dir_open(&posix_files, root, &used, &text), PST_OK);
    assert_int_equal(log_dir_adopt(used, "abcdefghijklmnopqrstuv", NODE_ID, &text), PST_OK);
    log_dir_close(used);
    assert_int_equal(alter_offline(root, "alice", &reason), PST_INVALID);
    assert_false(path_exists(path_in(root, METADATA_DIR_NAME)));
    buf_free(&reason);
    temp_dir_remove(root);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(credentials_are_checked_as_by_kafkas_controller),
        cmocka_unit_test(a_refused_credential_does_not_stop_its_neighbours),
        cmocka_unit_test(a_directory_gets_users_before_its_first_start),
        cmocka_unit_test(no_second_metadata_begins_in_a_directory_in_use),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
