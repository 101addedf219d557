/* Creating the directories of many partitions with shared syncs. */
#include "broker/core/log/files/partition_dirs.h"
#include "broker/core/log/files/partition_metadata.h"
#include "common/os/workers.h"
#include "tests/harness/c/log_fixture.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#define COUNT 5u

static const struct uuid new_id = {{7}};
static const struct uuid old_id = {{8}};
static struct partition_dir dirs[COUNT];
static unsigned syncs;
static unsigned failing_sync; /* 0: none */
static unsigned single_syncs;
static mode_t failing_type; /* of the files whose own sync fails; 0: none */

static unsigned count_with(const struct uuid *id)
{
    unsigned count = 0;

    for (unsigned i = 0; i < COUNT; i++) {
        struct uuid found;

        count += partition_metadata_load(dirs[i].path, &found, NULL) == PST_OK && uuid_equal(&found, id);
    }
    return count;
}

/* No file has its name before its bytes are durable, and all have it before the second sync. */
static int checking_sync(int fd)
{
    (void)fd;
    assert_int_equal(count_with(&new_id), syncs == 0 ? 0 : COUNT - 1);
    errno = EIO;
    return ++syncs == failing_sync ? -1 : 0;
}

static int counting_fsync(int fd)
{
    struct stat info;

    assert_int_equal(fstat(fd, &info), 0);
    single_syncs++;
    errno = EIO;
    return (info.st_mode & S_IFMT) == failing_type ? -1 : 0;
}

/* Directory 2 exists already and belongs to another topic.  Returns how many have the new id afterwards. */
static unsigned create(struct partition_dirs wanted, unsigned sync_to_fail, mode_t type_to_fail)
{
    struct file_ops files = posix_files;
    struct log_fixture fixture;
    unsigned count;

    log_fixture_init(&fixture);
    files.fsync = counting_fsync;
    syncs = single_syncs = 0;
    failing_sync = sync_to_fail;
    failing_type = type_to_fail;
    for (unsigned i = 0; i < COUNT; i++) {
        assert_true(asprintf(&dirs[i].path, "%s/many-%u", fixture.root, i) > 0);
        dirs[i].topic_id = new_id;
    }
    assert_int_equal(mkdir(dirs[2].path, 0755), 0);
    assert_int_equal(partition_metadata_save(&posix_files, dirs[2].path, &old_id), PST_OK);
    wanted.files = &files;
    assert_int_equal(workers_new("sync", 1, &wanted.syncers), PST_OK);
    wanted.root = fixture.root;
    wanted.dirs = dirs;
    wanted.count = COUNT;
    assert_int_equal(partition_dirs_create(&wanted), type_to_fail == S_IFDIR ? PST_IO : PST_OK);
    workers_free(wanted.syncers);
    assert_int_equal(count_with(&old_id), 1);
    count = count_with(&new_id);
    for (unsigned i = 0; i < COUNT; i++) {
        assert_int_equal(dirs[i].created, i != 2);
        free(dirs[i].path);
    }
    log_fixture_free(&fixture);
    return count;
}

static void two_syncs_serve_all(void **state)
{
    (void)state;
    assert_int_equal(create((struct partition_dirs){.sync = checking_sync}, 0, 0), COUNT - 1);
    assert_int_equal(syncs, 2);
    assert_int_equal(single_syncs, 0);
}

static void the_files_are_written_again_if_a_shared_sync_fails(void **state)
{
    (void)state;
    for (unsigned nth = 1; nth <= 2; nth++) {
        assert_int_equal(create((struct partition_dirs){.sync = checking_sync}, nth, 0), COUNT - 1);
        assert_int_equal(single_syncs, 1 + (COUNT - 1));
    }
}

static void the_folders_of_replicas_are_synced_too(void **state)
{
    (void)state;
    assert_int_equal(create((struct partition_dirs){.syncs_folders = true}, 0, 0), COUNT - 1);
    assert_int_equal(single_syncs, 1 + 2 * (COUNT - 1));
}

static void a_failed_sync_leaves_no_file_to_trust(void **state)
{
    (void)state;
    assert_int_equal(create((struct partition_dirs){.sync = checking_sync}, 1, S_IFREG), 0);
    assert_int_equal(create((struct partition_dirs){.sync = checking_sync}, 2, S_IFREG), 0);
    assert_int_equal(create((struct partition_dirs){.syncs_folders = true}, 0, S_IFDIR), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_syncs_serve_all),
        cmocka_unit_test(the_files_are_written_again_if_a_shared_sync_fails),
        cmocka_unit_test(the_folders_of_replicas_are_synced_too),
        cmocka_unit_test(a_failed_sync_leaves_no_file_to_trust),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
