/* The metadata log on a disk that loses power: a completed operation survives, and one in progress
 * survives entirely or not at all. */
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "common/arena.h"
#include "common/os/clock.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/metadata_operations.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/crash_disk.h"

#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define CRASHES_DEFAULT 1500
#define OPERATIONS      60
#define TOPICS          12u
#define SEEN_MAX        4096u

struct run {
    struct dice dice;
    struct metadata_settings settings;
    struct metadata *md;
    struct arena *arena;
    const char *image;
    uint64_t seen[SEEN_MAX]; /* the states that crashes during this operation have left */
    unsigned seen_count;
    int64_t ids_allocated_end; /* producer ids below were handed out */
    bool is_idle;              /* no operation is in progress, so either copy has everything */
    unsigned one_in;
    unsigned crashes;
};

/* ---- a hash of the metadata image ---- */

static uint64_t mix(uint64_t sum, struct str text)
{
    return (sum ^ str_hash(text)) * UINT64_C(0x9E3779B97F4A7C15);
}

static bool add_topic(void *arg, const struct metadata_topic *topic)
{
    uint64_t *sum = arg;

    *sum += mix((uint64_t)topic->partition_count, metadata_topic_name(topic));
    return true;
}

static bool add_configs(void *arg, const struct metadata_configs *configs)
{
    uint64_t *sum = arg;

    *sum += mix(mix(7, configs->name), metadata_config_get(configs, STR_LITERAL("retention.ms")));
    return true;
}

static uint64_t state_of(struct metadata *md)
{
    const struct metadata_image *image = metadata_acquire(md);
    uint64_t sum = 0;

    metadata_topic_each(image, add_topic, &sum);
    metadata_configs_each(image, add_configs, &sum);
    metadata_release(image);
    return sum;
}

/* ---- crashes ---- */

static void open_at(const struct metadata_settings *settings, struct metadata **ret)
{
    char *text = NULL;
    enum pst_status status = metadata_open(settings, ret, &text);

    if (status != PST_OK)
        fail_msg("metadata_open: %s", text == NULL ? pst_status_text(status) : text);
}

static void ids_allocated(struct metadata_op *op)
{
    (void)op; /* the result is ready when the call returns */
}

static void lose_files(const char *dir, const char *pattern)
{
    glob_t found;

    assert_int_equal(glob(path_in(dir, pattern), 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++)
        assert_int_equal(remove(found.gl_pathv[i]), 0);
    globfree(&found);
}

/* A repair sets the old files aside. */
static bool was_repaired(const char *dir)
{
    glob_t found;
    bool has_match = glob(path_in(dir, METADATA_DIR_NAME "?*"), 0, NULL, &found) == 0;

    globfree(&found);
    return has_match;
}

static void crash(struct run *run)
{
    struct metadata_settings settings = run->settings;
    struct metadata *md;
    struct metadata_op op = {.done = ids_allocated, .error = -1};
    const struct metadata_image *image;
    int64_t first_id;

    run->crashes++;
    crash_disk_image(run->image, dice_hit(&run->dice, 5) ? CRASH_KILL : CRASH_POWER, &run->dice);
    if (run->is_idle && dice_hit(&run->dice, 2))
        lose_files(run->image, dice_hit(&run->dice, 3) ? METADATA_COPY_FILE : METADATA_DIR_NAME "/0*");
    settings.dir = run->image;
    settings.files = &unsynced_files;
    open_at(&settings, &md);
    assert_true(run->is_idle || !was_repaired(run->image));
    assert_true(run->seen_count < SEEN_MAX);
    run->seen[run->seen_count++] = state_of(md);
    metadata_allocate_producer_ids(md, &first_id, &op);
    assert_int_equal(op.error, KAFKA_NONE);
    assert_true(first_id >= run->ids_allocated_end);
    image = metadata_acquire(md);
    assert_null(metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""))); /* no pause */
    metadata_release(image);
    metadata_close(md);
    if (run->is_idle)
        return;
    lose_files(run->image, METADATA_COPY_FILE); /* the start has given the log all that it took from there */
    open_at(&settings, &md);
    assert_true(state_of(md) == run->seen[run->seen_count - 1]);
    metadata_close(md);
}

static void before_step(void *arg)
{
    struct run *run = arg;

    if (run->one_in > 0 && dice_hit(&run->dice, run->one_in))
        crash(run);
}

/* ---- metadata operations ---- */

static struct str name_of(unsigned number, char to[16])
{
    snprintf(to, 16, "topic-%u", number % TOPICS);
    return str_of(to);
}

static enum kafka_error any_config(void *arg, enum metadata_resource type, struct str name,
                                   const struct metadata_config *configs, unsigned count, struct arena *arena,
                                   const char **ret_text)
{
    (void)arg;
    (void)type;
    (void)name;
    (void)configs;
    (void)count;
    (void)arena;
    (void)ret_text;
    return KAFKA_NONE;
}

/* Topics that already exist are rejected; the others are created together. */
static void create_topics(struct run *run)
{
    struct metadata_new_topic topics[3] = {0};
    char names[3][16];
    char number[16];
    unsigned first = dice_roll(&run->dice, TOPICS);
    struct metadata_config config = {.name = STR_LITERAL("retention.ms")};

    snprintf(number, sizeof number, "%u", dice_roll(&run->dice, 1000));
    config.value = str_of(number);
    for (unsigned i = 0; i < 3; i++)
        topics[i] = (struct metadata_new_topic){.name = name_of(first + i, names[i]),
                                                .partition_count = 1 + (int32_t)dice_roll(&run->dice, 5),
                                                .replication_factor = -1,
                                                .configs = &config,
                                                .config_count = 1};
    metadata_create_topics(run->md, topics, 3, false, run->arena, metadata_op_new());
}

static void delete_topic(struct run *run)
{
    char name[16];
    struct metadata_deleted_topic topic = {.name = name_of(dice_roll(&run->dice, TOPICS), name)};

    metadata_delete_topics(run->md, &topic, 1, run->arena, metadata_op_new());
}

static void add_partitions(struct run *run)
{
    char name[16];
    struct metadata_more_partitions more = {
        .name = name_of(dice_roll(&run->dice, TOPICS), name), .partition_count = 6, .assignment_count = -1};

    metadata_create_partitions(run->md, &more, 1, false, run->arena, metadata_op_new());
}

static void allocate_ids(struct run *run)
{
    int64_t first;

    metadata_allocate_producer_ids(run->md, &first, metadata_op_new());
    assert_int_equal(metadata_op_error(), KAFKA_NONE);
    run->ids_allocated_end = first + METADATA_PRODUCER_ID_BLOCK;
}

static void send_operation(struct run *run)
{
    uint64_t before = state_of(run->md);
    uint64_t after;

    run->seen_count = 0;
    switch (dice_roll(&run->dice, 8)) {
    case 0:
    case 1:
    case 2:
        create_topics(run);
        break;
    case 3:
    case 4:
        delete_topic(run);
        break;
    case 5:
        add_partitions(run);
        break;
    case 6:
        allocate_ids(run);
        break;
    default:
        assert_int_equal(metadata_snapshot(run->md), PST_OK);
        break;
    }
    after = state_of(run->md);
    for (unsigned i = 0; i < run->seen_count; i++)
        assert_true(run->seen[i] == before || run->seen[i] == after);
    run->seen_count = 0;
    run->is_idle = true;
    crash(run); /* the operation has completed, so it must survive */
    run->is_idle = false;
    assert_true(run->seen[0] == after);
    arena_clear(run->arena);
}

static void register_broker(struct run *run)
{
    struct metadata_endpoint endpoint = {STR_LITERAL("PLAINTEXT"), STR_LITERAL("127.0.0.1"), 9092, 0};
    struct uuid directory = {.bytes = {1, 2, 3}};
    struct metadata_registration registration = {
        .endpoints = &endpoint, .endpoint_count = 1, .directories = &directory, .directory_count = 1};

    metadata_register(run->md, &registration, metadata_op_new());
    assert_int_equal(metadata_op_error(), KAFKA_NONE);
}

static unsigned simulate(uint64_t seed, const char *image)
{
    struct run *run = calloc(1, sizeof *run);
    char *root = temp_dir_make();
    unsigned crashes;

    assert_non_null(run);
    run->dice = dice_of(seed);
    run->image = image;
    run->arena = arena_new(16u << 20);
    run->settings = (struct metadata_settings){.clock = &real_clock,
                                               .files = &crash_files,
                                               .dir = root,
                                               .cluster_id = "abcdefghijklmnopqrstuv",
                                               .node_id = 1,
                                               .rules = {NULL, any_config, NULL},
                                               .default_partitions = 3,
                                               .default_replication_factor = 1,
                                               .snapshot_bytes = 1000 + dice_roll(&run->dice, 5000)};
    crash_disk_begin(root, before_step, run);
    open_at(&run->settings, &run->md);
    register_broker(run);
    run->one_in = 4;
    for (int i = 0; i < OPERATIONS; i++)
        send_operation(run);
    run->one_in = 0;
    metadata_close(run->md);
    crashes = run->crashes;
    crash_disk_end();
    arena_free(run->arena);
    temp_dir_remove(root);
    free(run);
    return crashes;
}

static void metadata_operations_are_atomic(void **state)
{
    (void)state;
    crash_disk_repeat(simulate, CRASHES_DEFAULT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(metadata_operations_are_atomic),
    };
    char *memory = crash_disk_in_memory();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    temp_dir_remove(memory);
    return failed;
}
