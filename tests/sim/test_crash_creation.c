/* Power cuts and kills at every file operation of a new partition and its first records. The name of the
 * first epoch file has no sync of its own, nor has that of partition.metadata on a standalone broker. */
#include "broker/core/log/damage.h"
#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "common/os/folder.h"
#include "common/os/logger.h"
#include "tests/harness/c/manager_close.h"
#include "tests/harness/c/quiet_manager.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"
#include "tests/sim/sim_journal.h"

#include <stdlib.h>
#include <sys/stat.h>

#define TOPIC  STR_LITERAL("topic")
#define FOLDER "topic-0"
#define EPOCH  3

static const struct uuid topic_id = {{7}};
static struct log_fixture fixture;
static struct dice dice;
static char *image;
static int64_t acknowledged_end;
static bool is_created;
static bool is_watching;
static unsigned cuts_without_id, cuts_without_epochs;

static struct log *open_partition(struct log_manager *manager)
{
    struct log_wanted wanted = {.leader_epoch = EPOCH};

    log_manager_open(manager, TOPIC, &topic_id, &fixture.config, &wanted, 1);
    assert_int_equal(wanted.status, PST_OK);
    return log_manager_find(manager, TOPIC, 0);
}

/* The id is never torn, and a folder has it before it has a record. */
static void check_files(void)
{
    char folder[PATH_BYTES], path[PATH_BYTES];
    struct stat segment;
    struct uuid id;
    enum pst_status status = partition_metadata_load(path_join(folder, image, FOLDER), &id, NULL);

    if (status == PST_NOT_FOUND) {
        assert_true(stat(path_join(path, folder, "00000000000000000000.log"), &segment) != 0);
        assert_false(is_created && fixture.env.replicated);
        cuts_without_id += is_created;
    } else {
        assert_int_equal(status, PST_OK);
        assert_true(uuid_equal(&id, &topic_id));
    }
    if (stat(path_join(path, folder, EPOCH_CACHE_FILE), &segment) == 0) {
        struct epoch_cache *epochs = epoch_cache_new();
        const char *reason;

        assert_int_equal(epoch_cache_load(epochs, folder, &reason), PST_OK);
        assert_int_equal(epoch_cache_latest(epochs), EPOCH);
        epoch_cache_free(epochs);
    } else {
        cuts_without_epochs += acknowledged_end > 0;
    }
}

static void check_recovery(void)
{
    struct log_fixture after = fixture;
    struct log_manager *manager;
    struct loss loss;
    struct log *log;

    after.env.files = &unsynced_files;
    assert_int_equal(workers_new("", 1, &after.workers), PST_OK);
    after.env.workers = after.env.syncers = after.workers;
    manager = quiet_manager_new(&after, &(const char *){image}, 1, NULL);
    log = open_partition(manager);
    assert_false(log_is_short(log) || log_has_damage(log));
    assert_in_range(log_offsets(log).end, acknowledged_end, acknowledged_end + 1);
    if (log_offsets(log).end > 0) {
        assert_int_equal(epoch_cache_latest(log->epochs), EPOCH);
        assert_int_equal(epoch_cache_entry(log->epochs, 0).start_offset, 0);
    }
    assert_int_equal(loss_list_copy(log_dir_losses(log_manager_dir(manager, 0)), &loss, 1), 0);
    assert_int_equal(log_manager_close(manager), PST_OK);
    workers_free(after.workers);
}

static void cut_power(void *arg)
{
    static const enum crash_kind kinds[] = {CRASH_KILL,        CRASH_KEEPS_NOTHING, CRASH_KEEPS_NAMES,
                                            CRASH_TEARS_PAGES, CRASH_POWER,         CRASH_POWER,
                                            CRASH_POWER};

    (void)arg;
    for (size_t i = 0; is_watching && i < sizeof kinds / sizeof kinds[0]; i++) {
        crash_disk_image(image, kinds[i], &dice);
        check_files();
        check_recovery();
    }
}

static void acknowledge(struct log_flush_waiter *waiter, enum pst_status status)
{
    assert_int_equal(status, PST_OK);
    acknowledged_end = waiter->end_offset;
    cut_power(NULL);
}

static void write_record(struct log *log)
{
    struct log_flush_waiter waiter = {.end_offset = acknowledged_end + 1, .done = acknowledge};
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = EPOCH};
    uint8_t *bytes =
        batch_make(&(struct batch_spec){.count = 1, .value_bytes = 100, .timestamp_ms = FIXTURE_NOW_MS},
                   &append.size_bytes);

    append.bytes = bytes;
    log_append(log, &append, 1);
    assert_int_equal(append.outcome, APPEND_OK);
    log_flush_wait(log, &waiter);
    workers_drain(fixture.workers);
    assert_int_equal(acknowledged_end, waiter.end_offset);
    free(bytes);
}

static void create_and_write(bool is_replicated)
{
    struct log_manager *manager;
    struct log *log;

    dice = dice_of(1);
    acknowledged_end = 0;
    is_created = false;
    cuts_without_id = cuts_without_epochs = 0;
    image = temp_dir_make();
    log_fixture_init(&fixture);
    fixture.env.files = &crash_files;
    fixture.env.map_appends = false;
    fixture.env.replicated = is_replicated;
    fixture.config.is_durable = true;
    crash_disk_begin(fixture.root, cut_power, NULL);
    manager = quiet_manager_new(&fixture, &(const char *){fixture.root}, 1, NULL);
    is_watching = true;
    log = open_partition(manager);
    is_created = true;
    cut_power(NULL);
    write_record(log);
    assert_int_equal(log_offsets(log).recovery_point, 1);
    assert_int_equal(log_manager_checkpoint(manager), PST_OK);
    write_record(log);
    assert_int_equal(log_manager_close(manager), PST_OK);
    is_watching = false;

    /* Kafka and earlier releases find both files after a clean stop. */
    assert_true(cuts_without_epochs > 0);
    cuts_without_epochs = 0;
    crash_disk_image(image, CRASH_KEEPS_NOTHING, &dice);
    check_files();
    assert_int_equal(cuts_without_epochs, 0);
    crash_disk_end();
    log_fixture_free(&fixture);
    temp_dir_remove(image);
}

static void a_standalone_partition_gets_its_id_with_its_first_record_at_the_latest(void **state)
{
    (void)state;
    create_and_write(false);
    assert_true(cuts_without_id > 0);
}

static void a_replica_has_its_id_once_it_is_created(void **state)
{
    (void)state;
    create_and_write(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_standalone_partition_gets_its_id_with_its_first_record_at_the_latest),
        cmocka_unit_test(a_replica_has_its_id_once_it_is_created),
    };
    char *memory = crash_disk_in_memory();
    int failed;

    /* A case that fails inside a file operation leaves locks held, so the first failure ends the program. */
    setenv("CMOCKA_TEST_ABORT", "1", 1);
    logger_set_level(LOGGER_ERROR); /* truncated tails are expected here */
    journal_force_file_bytes(4 * JOURNAL_BLOCK_BYTES);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    temp_dir_remove(memory);
    return failed;
}
