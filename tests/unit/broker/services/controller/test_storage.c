/* The controller's identity and the founding, when any file operation fails or is the last before a crash. */
#include "broker/services/controller/format.h"
#include "broker/services/controller/new_quorum.h"
#include "broker/services/controller/storage.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define LOG_FILE      "controller/__cluster_metadata-0/00000000000000000000.log"
#define SNAPSHOT_FILE "controller/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"

/* After this many changes all further ones fail, which is also what a crash leaves behind. */
static int changes_left;
static int change_error;

static bool change_fails(void)
{
    errno = change_error;
    return changes_left-- <= 0;
}

static ssize_t limited_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    return change_fails() ? -1 : posix_files.pwritev(fd, iov, count, offset);
}

static int limited_fsync(int fd)
{
    (void)fd;
    return change_fails() ? -1 : 0;
}

static int limited_rename(const char *from, const char *to)
{
    return change_fails() ? -1 : posix_files.rename(from, to);
}

struct node {
    char *dir;
    struct file_ops files;
    struct broker_options options;
    struct controller_storage storage;
};

static void make_node(struct node *node)
{
    node->dir = temp_dir_make();
    node->files = posix_files;
    node->files.pwritev = limited_pwritev;
    node->files.fsync = limited_fsync;
    node->files.rename = limited_rename;
    assert_int_equal(options_init(&node->options), PST_OK);
    assert_int_equal(options_set(&node->options, "penstock.cluster.id", "test", "", NULL), PST_OK);
}

static void remove_node(struct node *node)
{
    controller_storage_close(&node->storage);
    options_free(&node->options);
    temp_dir_remove(node->dir);
}

static bool open_node(struct node *node, int changes)
{
    struct buf messages;
    enum pst_status status;

    buf_init(&messages, 4096);
    changes_left = changes;
    status = controller_storage_open(&node->storage, &node->files, &node->options, node->dir, &messages);
    assert_int_equal(messages.length > 0, status != PST_OK);
    buf_free(&messages);
    return status == PST_OK;
}

/* Writes a log of batches with one record each. Returns the size of a batch. */
static uint32_t write_log(const struct node *node, unsigned count)
{
    uint32_t size;
    uint8_t *batch = batch_make(&(struct batch_spec){.count = 1}, &size);
    struct buf log;

    buf_init(&log, 1u << 20);
    for (unsigned i = 0; i < count; i++) {
        record_batch_set_offsets(batch, i, 1);
        buf_append(&log, batch, size);
    }
    file_put(path_in(node->dir, LOG_FILE), log.at, log.length);
    buf_free(&log);
    free(batch);
    return size;
}

static enum pst_status check_node(struct node *node)
{
    const char *reason;

    return controller_storage_check(&node->storage, &reason);
}

/* Makes a voter that has seen a log of three batches, and has been restarted. */
static uint32_t make_voter(struct node *node)
{
    uint32_t size;

    make_node(node);
    assert_true(open_node(node, INT_MAX));
    size = write_log(node, 3);
    controller_storage_watch(&node->storage);
    controller_storage_close(&node->storage);
    assert_true(open_node(node, INT_MAX));
    return size;
}

static void a_log_may_lose_only_what_was_never_seen(void **state)
{
    struct node node;
    uint32_t size = make_voter(&node);
    size_t length;
    char *bytes;

    (void)state;
    write_log(&node, 4);
    for (off_t kept = 4 * size; kept >= 0; kept--) {
        assert_int_equal(truncate(path_in(node.dir, LOG_FILE), kept), 0);
        assert_int_equal(check_node(&node), kept >= 3 * size ? PST_OK : PST_CORRUPT);
    }
    write_log(&node, 5);
    bytes = file_get(path_in(node.dir, LOG_FILE), &length);
    bytes[4 * size - 1] ^= 1; /* Kafka would cut off the intact batch after this one */
    file_put(path_in(node.dir, LOG_FILE), bytes, length);
    assert_int_equal(check_node(&node), PST_CORRUPT);
    free(bytes);
    remove_node(&node);
}

static void a_removed_segment_is_noticed_unless_a_later_one_follows(void **state)
{
    const char *later = "controller/__cluster_metadata-0/00000000000000000009.log";
    struct node node;

    (void)state;
    make_voter(&node);
    controller_storage_watch(&node.storage);
    assert_false(controller_storage_lacks_end(&node.storage));
    assert_int_equal(unlink(path_in(node.dir, LOG_FILE)), 0);
    controller_storage_watch(&node.storage);
    assert_true(controller_storage_lacks_end(&node.storage));
    file_put(path_in(node.dir, later), "", 0);
    controller_storage_watch(&node.storage);
    assert_false(controller_storage_lacks_end(&node.storage));
    assert_int_equal(unlink(path_in(node.dir, later)), 0);
    controller_storage_watch(&node.storage);
    assert_true(controller_storage_lacks_end(&node.storage));
    remove_node(&node);
}

static void a_shortened_log_ends_the_identity_wherever_the_renewal_fails(void **state)
{
    bool is_renewed = false;

    (void)state;
    for (int changes = 0; !is_renewed; changes++) {
        struct node node;
        uint32_t size = make_voter(&node);
        struct uuid old = node.storage.meta.directory_id;

        change_error = changes % 2 == 0 ? EIO : ENOSPC;
        assert_int_equal(truncate(path_in(node.dir, LOG_FILE), size), 0);
        changes_left = changes;
        is_renewed = controller_storage_renew(&node.storage, LOGGER_DEBUG, "a test") == PST_OK;
        assert_true(is_renewed || check_node(&node) == PST_CORRUPT ||
                    !uuid_equal(&node.storage.meta.directory_id, &old));
        controller_storage_close(&node.storage);

        assert_true(open_node(&node, INT_MAX));
        if (check_node(&node) == PST_CORRUPT)
            assert_int_equal(controller_storage_renew(&node.storage, LOGGER_DEBUG, "a test"), PST_OK);
        assert_int_equal(node.storage.past, NODE_MEMBER); /* it has kept the old log */
        assert_false(uuid_equal(&node.storage.meta.directory_id, &old));
        remove_node(&node);
    }
}

static void a_lost_log_ends_the_identity_wherever_the_next_start_fails(void **state)
{
    bool has_opened = false;
    int changes;

    (void)state;
    for (changes = 0; !has_opened; changes++) {
        struct node node;
        struct uuid old;

        change_error = changes % 2 == 0 ? EIO : ENOSPC;
        make_node(&node);
        assert_true(open_node(&node, INT_MAX));
        old = node.storage.meta.directory_id;
        write_log(&node, 1);
        controller_storage_watch(&node.storage);
        controller_storage_close(&node.storage);
        assert_true(open_node(&node, 0)); /* a voter starts on a full disk */
        assert_true(node.storage.past == NODE_VOTER && uuid_equal(&node.storage.meta.directory_id, &old));
        controller_storage_close(&node.storage);

        temp_dir_remove(strdup(path_in(node.dir, "controller/__cluster_metadata-0")));
        has_opened = open_node(&node, changes);
        controller_storage_close(&node.storage);
        assert_true(open_node(&node, INT_MAX));
        assert_int_equal(node.storage.past, NODE_NEW);
        assert_false(uuid_equal(&node.storage.meta.directory_id, &old));
        remove_node(&node);
    }
    assert_true(changes > 5);
}

static void a_promoted_node_founds_with_its_metadata_and_only_once(void **state)
{
    bool has_founded = false;

    (void)state;
    for (int changes = 0; !has_founded; changes++) {
        struct node node;
        size_t length;
        char *text;

        change_error = changes % 2 == 0 ? EIO : ENOSPC;
        make_node(&node);
        assert_int_equal(mkdir(path_in(node.dir, "orders-0"), 0700), 0);
        assert_int_equal(mkdir(path_in(node.dir, "__cluster_metadata-0"), 0700), 0);
        file_put(path_in(node.dir, "__cluster_metadata-0/incarnation"), "", 0);
        file_put(path_in(node.dir, "bootstrap.checkpoint"), "topics", 6);
        assert_true(open_node(&node, INT_MAX));
        changes_left = changes;
        has_founded = controller_storage_found(&node.storage, STR_LITERAL("voters")) == PST_OK;
        controller_storage_close(&node.storage);

        assert_true(open_node(&node, INT_MAX));
        assert_int_equal(node.storage.past,
                         path_exists(path_in(node.dir, SNAPSHOT_FILE)) ? NODE_VOTER : NODE_PROMOTED);
        if (node.storage.past == NODE_PROMOTED)
            assert_int_equal(controller_storage_found(&node.storage, STR_LITERAL("voters")), PST_OK);
        text = file_get(path_in(node.dir, "controller/bootstrap.checkpoint"), &length);
        assert_string_equal(text, "topics");
        free(text);
        controller_storage_close(&node.storage);

        temp_dir_remove(strdup(path_in(node.dir, "controller")));
        assert_true(open_node(&node, INT_MAX));
        assert_int_equal(node.storage.past, NODE_MEMBER);
        remove_node(&node);
    }
}

#define RESTORED_MS INT64_C(1800000000000)

/* Gives the node a log that consists of a snapshot at offset 5, and opens it. */
static void make_survivor(struct node *node, struct metadata_source *ret)
{
    char reason[METADATA_REASON_MAX];
    struct buf snapshot;

    make_node(node);
    assert_true(open_node(node, INT_MAX));
    buf_init(&snapshot, 1u << 20);
    assert_int_equal(format_bootstrap(&node->options, KAFKA_RELEASE(4, 4), &snapshot), PST_OK);
    file_put(path_in(node->dir, "controller/__cluster_metadata-0/00000000000000000005-0000000001.checkpoint"),
             snapshot.at, snapshot.length);
    buf_free(&snapshot);
    assert_int_equal(metadata_source_read(path_in(node->dir, "controller/__cluster_metadata-0"), ret, reason),
                     PST_OK);
}

static bool request_new_quorum(struct node *node, const struct metadata_source *source, int64_t now_ms)
{
    struct buf reason;
    enum pst_status status;

    buf_init(&reason, 1000);
    status = new_quorum_request(&node->files, node->storage.dir, source, false, now_ms, &reason);
    buf_free(&reason);
    return status == PST_OK;
}

static bool found_new_quorum(struct node *node)
{
    return new_quorum_found(&node->storage, &(struct controller_address){.host = "a", .port = 1}, "C") ==
           PST_OK;
}

static void read_new_log(const struct node *node, struct metadata_source *ret)
{
    char reason[METADATA_REASON_MAX];

    assert_int_equal(metadata_source_read(path_in(node->dir, "controller/__cluster_metadata-0"), ret, reason),
                     PST_OK);
}

static void a_new_quorum_is_founded_whole_or_not_at_all(void **state)
{
    bool has_founded = false;

    (void)state;
    for (int changes = 0; !has_founded; changes++) {
        struct metadata_source old, now;
        struct new_quorum_request request;
        struct node node;
        struct uuid identity;
        bool is_requested;

        change_error = changes % 2 == 0 ? EIO : ENOSPC;
        make_survivor(&node, &old);
        identity = node.storage.meta.directory_id;
        changes_left = changes;
        is_requested = request_new_quorum(&node, &old, RESTORED_MS);
        has_founded = is_requested && found_new_quorum(&node);
        controller_storage_close(&node.storage);

        assert_true(open_node(&node, INT_MAX));
        if (new_quorum_find(node.storage.dir, &request) == PST_OK) {
            assert_false(has_founded);
            assert_int_equal(request.source.offset, 5);
            assert_true(is_requested = found_new_quorum(&node));
        }
        assert_int_equal(check_node(&node), PST_OK);
        read_new_log(&node, &now);
        assert_int_equal(uuid_equal(&node.storage.meta.directory_id, &identity), !is_requested);
        assert_int_equal(now.log.end.offset, is_requested ? RESTORED_MS * 1000 : 5);
        assert_int_equal(metadata_feature_count(now.image), metadata_feature_count(old.image));
        metadata_release(now.image);
        metadata_release(old.image);
        remove_node(&node);
    }
}

static void a_backup_that_is_restored_twice_gets_other_numbers(void **state)
{
    struct metadata_source old, first, second;
    struct node node;

    (void)state;
    make_survivor(&node, &old);
    assert_true(request_new_quorum(&node, &old, RESTORED_MS) && found_new_quorum(&node));
    read_new_log(&node, &first);
    assert_true(request_new_quorum(&node, &old, RESTORED_MS + 600000) && found_new_quorum(&node));
    read_new_log(&node, &second);
    assert_true(first.log.end.epoch > 1000000 && second.log.end.epoch >= first.log.end.epoch + 600);
    assert_true(second.log.end.offset > first.log.end.offset + 1000000);
    assert_true(metadata_next_producer_id(second.image) > metadata_next_producer_id(first.image) + 1000000);
    metadata_release(second.image);
    metadata_release(first.image);
    metadata_release(old.image);
    remove_node(&node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_may_lose_only_what_was_never_seen),
        cmocka_unit_test(a_removed_segment_is_noticed_unless_a_later_one_follows),
        cmocka_unit_test(a_shortened_log_ends_the_identity_wherever_the_renewal_fails),
        cmocka_unit_test(a_new_quorum_is_founded_whole_or_not_at_all),
        cmocka_unit_test(a_backup_that_is_restored_twice_gets_other_numbers),
        cmocka_unit_test(a_lost_log_ends_the_identity_wherever_the_next_start_fails),
        cmocka_unit_test(a_promoted_node_founds_with_its_metadata_and_only_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
