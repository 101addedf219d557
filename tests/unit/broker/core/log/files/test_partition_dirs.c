/* Creating the directories of many partitions with two syncs. */
#include "broker/core/log/files/partition_dirs.h"
#include "broker/core/log/files/partition_metadata.h"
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

/* Directory 2 exists already and belongs to another topic.  Returns how many have the new id afterwards. */
static unsigned create(unsigned sync_to_fail)
{
    struct log_fixture fixture;
    unsigned count;

    log_fixture_init(&fixture);
    syncs = 0;
    failing_sync = sync_to_fail;
    for (unsigned i = 0; i < COUNT; i++)
        assert_true(asprintf(&dirs[i].path, "%s/many-%u", fixture.root, i) > 0);
    assert_int_equal(mkdir(dirs[2].path, 0755), 0);
    assert_int_equal(partition_metadata_save(&posix_files, dirs[2].path, &old_id), PST_OK);
    partition_dirs_create(&posix_files, checking_sync, fixture.root, &new_id, dirs, COUNT);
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
    assert_int_equal(create(0), COUNT - 1);
    assert_int_equal(syncs, 2);
}

static void a_failed_sync_leaves_no_file_to_trust(void **state)
{
    (void)state;
    assert_int_equal(create(1), 0);
    assert_int_equal(create(2), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_syncs_serve_all),
        cmocka_unit_test(a_failed_sync_leaves_no_file_to_trust),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
