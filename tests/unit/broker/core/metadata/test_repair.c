/* Damaged metadata is repaired whole, or the loss is known and guarded. */
#include "broker/tools/recover/metadata_repair.h"

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/metadata/acls.h"
#include "broker/core/metadata/local.h"
#include "protocol/error_codes.h"
#include "protocol/health_report.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/access_control_entry_record.h"
#include "msg/config_record.h"
#include "msg/remove_access_control_entry_record.h"

#include <errno.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define CLUSTER "abcdefghijklmnopqrstuv"
#define SEGMENT METADATA_DIR_NAME "/00000000000000000000.log"
#define SYNCED  METADATA_DIR_NAME "/.synced-end"
#define QUORUM  METADATA_DIR_NAME "/" QUORUM_STATE_FILE

static char *root, *backup;
static struct metadata *md;
static struct arena *arena;
static struct file_ops files;
static int syncs_left; /* negative: no sync fails */
static struct metadata_findings found;

static int count_sync(int fd)
{
    (void)fd;
    errno = EIO;
    return syncs_left-- == 0 ? -1 : 0;
}

static void stop_fixture(void)
{
    metadata_close(md);
    md = NULL;
}

static enum pst_status start(void)
{
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &files,
                                         .dir = root,
                                         .cluster_id = CLUSTER,
                                         .node_id = 1,
                                         .default_replication_factor = 1};
    struct uuid directory = {.bytes = {1, 2, 3}};
    char *text;
    enum pst_status status = metadata_open(&settings, &md, &text);

    free(text);
    if (status == PST_OK)
        metadata_register(md,
                          &(struct metadata_registration){.directories = &directory, .directory_count = 1},
                          metadata_op_new());
    return status;
}

static int set_up(void **state)
{
    (void)state;
    files = posix_files;
    files.fsync = files.fdatasync = count_sync;
    syncs_left = -1;
    root = temp_dir_make();
    backup = temp_dir_make();
    arena = arena_new(1u << 20);
    assert_int_equal(
        meta_properties_save(
            &files, root,
            &(struct meta_properties){.cluster_id = CLUSTER, .node_id = 1, .directory_id = uuid_random()}),
        PST_OK);
    assert_int_equal(start(), PST_OK);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stop_fixture();
    metadata_findings_free(&found);
    found = (struct metadata_findings){0};
    arena_free(arena);
    temp_dir_remove(root);
    temp_dir_remove(backup);
    return 0;
}

/* ---- changes; each returns the position of its last byte ---- */

static size_t last_byte(const char *name)
{
    struct stat info;

    assert_int_equal(stat(path_in(root, name), &info), 0);
    return (size_t)info.st_size - 1;
}

static size_t create(const char *name)
{
    struct metadata_new_topic topic = {.name = str_of(name), .partition_count = 2, .replication_factor = -1};

    metadata_create_topics(md, &topic, 1, false, arena, metadata_op_new());
    assert_non_null(metadata_topic_find(md->image, str_of(name)));
    return last_byte(SEGMENT);
}

static size_t delete_topic(const char *name)
{
    metadata_delete_topics(md, &(struct metadata_deleted_topic){.name = str_of(name)}, 1, arena,
                           metadata_op_new());
    return last_byte(SEGMENT);
}

static size_t write_record(enum metadata_record_type type, const struct message_schema *schema,
                           const void *record)
{
    struct local_write write;

    local_write_begin(md, &write);
    local_write_add(&write, type, 0, schema, record);
    assert_int_equal(local_write_end(&write, false, &(struct metadata_op){0}), KAFKA_NONE);
    return last_byte(SEGMENT);
}

static size_t set_retention(const char *topic, const char *value)
{
    struct config_record record = {.resource_type = METADATA_RESOURCE_TOPIC,
                                   .resource_name = str_of(topic),
                                   .name = STR_LITERAL("retention.ms"),
                                   .value = str_of(value)};

    return write_record(RECORD_CONFIG, &config_record_schema, &record);
}

static size_t grant_and_withdraw(void)
{
    struct access_control_entry_record acl = {.id = uuid_random(),
                                              .resource_type = ACL_TOPIC,
                                              .resource_name = STR_LITERAL("t"),
                                              .pattern_type = ACL_LITERAL,
                                              .principal = STR_LITERAL("User:eve"),
                                              .host = STR_LITERAL("*"),
                                              .operation = ACL_READ,
                                              .permission_type = ACL_ALLOW};

    write_record(RECORD_ACCESS_CONTROL_ENTRY, &access_control_entry_record_schema, &acl);
    return write_record(RECORD_REMOVE_ACCESS_CONTROL_ENTRY, &remove_access_control_entry_record_schema,
                        &(struct remove_access_control_entry_record){.id = acl.id});
}

/* ---- files ---- */

static struct uuid make_folder(const char *topic, const char *name)
{
    struct uuid id = metadata_topic_find(md->image, str_of(topic))->id;

    assert_int_equal(mkdir(path_in(root, name), 0755), 0);
    assert_int_equal(partition_metadata_save(&files, path_in(root, name), &id), PST_OK);
    return id;
}

static void flip(const char *name, size_t at)
{
    FILE *file = fopen(path_in(root, name), "r+");
    char byte;

    assert_non_null(file);
    assert_int_equal(pread(fileno(file), &byte, 1, (off_t)at), 1);
    byte ^= 1;
    assert_int_equal(pwrite(fileno(file), &byte, 1, (off_t)at), 1);
    fclose(file);
}

static void lose(const char *name)
{
    assert_int_equal(unlink(path_in(root, name)), 0);
}

static void copy_file(const char *from, const char *to, const char *name)
{
    size_t length;
    char *bytes = file_get(path_in(from, name), &length);

    file_put(path_in(to, name), bytes, length);
    free(bytes);
}

static void copy_all(const char *from, const char *to)
{
    static const char *const names[] = {META_PROPERTIES_FILE, METADATA_COPY_FILE, SEGMENT, SYNCED, QUORUM};

    (void)mkdir(path_in(to, METADATA_DIR_NAME), 0755);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        copy_file(from, to, names[i]);
}

static enum pst_status run_repair(struct metadata_repair repair)
{
    const char *dirs[] = {root};

    repair.files = &files;
    repair.dir = root;
    repair.log_dirs = dirs;
    repair.log_dir_count = 1;
    repair.now_ms = clock_wall_ms(&real_clock);
    metadata_findings_free(&found);
    return metadata_repair_run(&repair, &found);
}

static enum metadata_condition examine(const char *backup_dir)
{
    assert_int_equal(run_repair((struct metadata_repair){.backup_dir = backup_dir}), PST_OK);
    return found.condition;
}

static struct str setting(enum metadata_resource type, const char *name, const char *key)
{
    return metadata_config_get(metadata_configs_find(md->image, type, str_of(name)), str_of(key));
}

static void expect_start(size_t topics, bool is_guarded)
{
    assert_int_equal(start(), PST_OK);
    assert_int_equal(metadata_topic_count(md->image), topics);
    assert_int_equal(!str_is_null(setting(METADATA_RESOURCE_BROKER, "", CLEANUP_PAUSED_KEY)), is_guarded);
    assert_int_equal(!str_is_null(setting(METADATA_RESOURCE_BROKER, "", ACLS_SUSPENDED_KEY)), is_guarded);
    assert_true(!is_guarded || metadata_next_producer_id(md->image) > 0);
}

static const struct metadata_repair accepting = {.execute = true, .accepts_loss = true};

/* ---- tests ---- */

static void expect_whole(const char *harmed)
{
    assert_int_equal(examine(NULL), strcmp(harmed, SEGMENT) == 0 ? METADATA_REPAIRABLE : METADATA_INTACT);
    assert_int_equal(metadata_topic_count(found.image), 2);
}

static void no_byte_or_length_of_one_file_loses_a_change(void **state)
{
    static const char *const names[] = {SEGMENT, METADATA_COPY_FILE};

    (void)state;
    create("a");
    create("b");
    stop_fixture();
    copy_all(root, backup);
    for (size_t i = 0; i < 2; i++) {
        for (size_t at = 0; at <= last_byte(names[i]); at++) {
            flip(names[i], at);
            assert_int_not_equal(examine(NULL), METADATA_LOST);
            assert_int_equal(metadata_topic_count(found.image), 2);
            flip(names[i], at);
        }
        for (off_t length = (off_t)last_byte(names[i]); length >= 0; length--) {
            assert_int_equal(truncate(path_in(root, names[i]), length), 0);
            expect_whole(names[i]);
        }
        copy_all(backup, root);
    }
}

static void without_the_copy_no_loss_goes_unnoticed(void **state)
{
    size_t last;

    (void)state;
    create("a");
    last = create("b");
    stop_fixture();
    lose(METADATA_COPY_FILE);
    for (size_t at = 0; at <= last; at++) {
        flip(SEGMENT, at);
        assert_true((examine(NULL) == METADATA_LOST) + metadata_topic_count(found.image) >= 2);
        flip(SEGMENT, at);
    }
    for (off_t length = (off_t)last; length >= 0; length--) {
        assert_int_equal(truncate(path_in(root, SEGMENT), length), 0);
        assert_int_equal(examine(NULL), METADATA_LOST);
    }
}

static void two_damaged_files_complete_each_other(void **state)
{
    size_t first = create("a");

    (void)state;
    create("b");
    stop_fixture();
    flip(SEGMENT, first);
    flip(METADATA_COPY_FILE, last_byte(METADATA_COPY_FILE));
    expect_start(2, false);
}

/* Kafka and earlier releases leave the copy as it is. */
static void an_outdated_copy_proves_nothing(void **state)
{
    (void)state;
    stop_fixture();
    copy_all(root, backup);
    expect_start(0, false);
    create("a");
    stop_fixture();
    copy_file(backup, root, METADATA_COPY_FILE);
    assert_int_equal(examine(NULL), METADATA_INTACT);
    lose(SEGMENT);
    assert_int_equal(start(), PST_CORRUPT);
    copy_file(backup, root, SYNCED);
    assert_int_equal(start(), PST_CORRUPT);
    temp_dir_remove(strdup(path_in(root, METADATA_DIR_NAME)));
    assert_int_equal(start(), PST_CORRUPT);
    assert_int_equal(run_repair(accepting), PST_OK);
    expect_start(0, true);
}

static void the_copy_of_another_history_is_ignored(void **state)
{
    (void)state;
    copy_all(root, backup);
    create("a");
    create("b");
    create("c");
    stop_fixture();
    assert_int_equal(rename(path_in(root, METADATA_COPY_FILE), path_in(root, "longer")), 0);
    copy_all(backup, root);
    expect_start(0, false);
    stop_fixture();
    assert_int_equal(rename(path_in(root, "longer"), path_in(root, METADATA_COPY_FILE)), 0);
    expect_start(0, false);
}

static void a_backup_fills_only_the_gaps_that_it_covers(void **state)
{
    size_t old = create("a"), recent;

    (void)state;
    copy_all(root, backup);
    recent = create("b");
    stop_fixture();
    lose(METADATA_COPY_FILE);
    flip(SEGMENT, old);
    flip(SEGMENT, recent);
    assert_int_equal(examine(backup), METADATA_LOST);
    flip(SEGMENT, recent);
    assert_int_equal(run_repair((struct metadata_repair){.backup_dir = backup, .execute = true}), PST_OK);
    assert_int_equal(found.condition, METADATA_IN_BACKUP);
    expect_start(2, false);
}

static void an_accepted_loss_keeps_the_later_changes(void **state)
{
    size_t lost[4];
    struct uuid again;
    glob_t aside;

    (void)state;
    lost[0] = create("in.folder");
    make_folder("in.folder", "in.folder-1");
    create("again");
    lost[1] = delete_topic("again");
    create("again");
    again = make_folder("again", "again-0");
    lost[2] = create("gone");
    set_retention("gone", "1");
    delete_topic("gone");
    lost[3] = grant_and_withdraw();
    grant_and_withdraw();
    set_retention("again", "7");
    stop_fixture();
    lose(METADATA_COPY_FILE);
    for (size_t i = 0; i < 4; i++)
        flip(SEGMENT, lost[i]);
    assert_int_equal(run_repair((struct metadata_repair){.execute = true}), PST_OK);
    assert_int_equal(start(), PST_CORRUPT);
    assert_int_equal(run_repair(accepting), PST_OK);
    expect_start(2, true);
    assert_int_equal(metadata_partition_total(md->image), 4);
    assert_non_null(metadata_topic_find_by_id(md->image, &again));
    assert_true(str_equal_text(setting(METADATA_RESOURCE_TOPIC, "again", "retention.ms"), "7"));
    assert_true(str_equal_text(setting(METADATA_RESOURCE_TOPIC, "in.folder", "retention.ms"), "-1"));
    assert_true(str_is_null(setting(METADATA_RESOURCE_TOPIC, "gone", "retention.ms")));
    assert_int_equal(metadata_acl_count(md->image), 0);
    assert_int_equal(glob(path_in(root, METADATA_DIR_NAME ".*-stray/*.log"), 0, NULL, &aside), 0);
    globfree(&aside);
}

static void folders_bring_topics_back(void **state)
{
    (void)state;
    create("a");
    make_folder("a", "a-0");
    delete_topic("a");
    stop_fixture();
    assert_int_equal(run_repair((struct metadata_repair){.execute = true, .adopts_folders = true}), PST_OK);
    expect_start(1, false);
    stop_fixture();
    lose(METADATA_COPY_FILE);
    temp_dir_remove(strdup(path_in(root, METADATA_DIR_NAME)));
    assert_int_equal(run_repair(accepting), PST_OK);
    expect_start(1, true);
}

static void an_interrupted_repair_can_be_repeated(void **state)
{
    for (int has_loss = 0; has_loss < 2; has_loss++) {
        bool was_interrupted = true;

        for (int step = 0; was_interrupted; step++) {
            create("a");
            create("b");
            stop_fixture();
            flip(SEGMENT, last_byte(SEGMENT));
            if (has_loss)
                lose(METADATA_COPY_FILE);
            syncs_left = step;
            was_interrupted = run_repair(accepting) != PST_OK || syncs_left < 0;
            syncs_left = -1;
            assert_int_equal(run_repair(accepting), PST_OK);
            expect_start(has_loss ? 1 : 2, has_loss);
            tear_down(state);
            set_up(state);
        }
    }
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        CASE(no_byte_or_length_of_one_file_loses_a_change), CASE(without_the_copy_no_loss_goes_unnoticed),
        CASE(two_damaged_files_complete_each_other),        CASE(an_outdated_copy_proves_nothing),
        CASE(the_copy_of_another_history_is_ignored),       CASE(a_backup_fills_only_the_gaps_that_it_covers),
        CASE(an_accepted_loss_keeps_the_later_changes),     CASE(folders_bring_topics_back),
        CASE(an_interrupted_repair_can_be_repeated),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
