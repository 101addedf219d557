/* Which entries of manifests show that a segment is abandoned (rule 12
 * of broker/services/backup/README.md). */
#include "broker/services/backup/bucket_needs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct manifest_header single = {.is_standalone = true, .has_backup = true};
static const struct manifest_header clustered = {.has_backup = true}, only_tiering = {0};
static const struct manifest_log leader = {.end_offset = 20, .has_copy = true, .leader_epoch = 6};
static const struct manifest_log without_copy = {.end_offset = 20};
static const struct tier_object segment = {.next_offset = 10, .uploader_epoch = 5};

/* Asks about `segment`, given one manifest for each entry. Their order must not matter. */
static bool is_abandoned(struct manifest_header header, struct manifest_log first, struct manifest_log second)
{
    struct manifest_log logs[] = {first, second};
    char name[TIER_OBJECT_NAME_BYTES];
    bool answers[2];

    tier_object_format(&segment, name);
    for (int order = 0; order < 2; order++) {
        struct bucket_needs needs;

        assert_true(bucket_needs_init(&needs));
        for (int i = 0; i < 2; i++) {
            struct bucket_manifest manifest = {.header = header, .logs = &logs[i ^ order], .log_count = 1};

            assert_true(bucket_needs_add(&needs, &manifest, NULL));
        }
        answers[order] =
            bucket_needs_is_abandoned(&needs, &(struct partition_key){.name = str_of(name)}, &segment);
        bucket_needs_free(&needs);
    }
    assert_int_equal(answers[0], answers[1]);
    return answers[0];
}

static void only_a_readable_follower_relies_on_the_copy_of_its_leader(void **state)
{
    (void)state;
    assert_true(is_abandoned(clustered, leader, without_copy));
    assert_false(is_abandoned(clustered, leader, (struct manifest_log){.end_offset = MANIFEST_UNKNOWN_END}));
    assert_false(is_abandoned(clustered, without_copy, without_copy));
    assert_false(is_abandoned(single, leader, without_copy));
    assert_false(is_abandoned(only_tiering, leader, without_copy));
}

static void each_copy_must_be_whole_and_from_a_later_leader(void **state)
{
    struct manifest_log uploader = leader, with_gap = leader;

    (void)state;
    uploader.leader_epoch = segment.uploader_epoch;
    with_gap.copy.local_start = 1;
    assert_true(is_abandoned(single, leader, leader));
    assert_false(is_abandoned(single, leader, uploader));
    assert_false(is_abandoned(clustered, leader, with_gap));
}

static void other_segments_must_cover_all_its_offsets(void **state)
{
    struct tier_object other = {.next_offset = 10};
    struct manifest_log tiered = {.end_offset = 20, .objects = &other, .object_count = 1};

    (void)state;
    assert_true(is_abandoned(only_tiering, tiered, tiered));
    assert_true(is_abandoned(single, tiered, leader));
    assert_false(is_abandoned(only_tiering, tiered, without_copy));
    other.next_offset = 9;
    assert_false(is_abandoned(only_tiering, tiered, tiered));
    other = segment;
    assert_false(is_abandoned(only_tiering, tiered, tiered));
}

static void only_a_manifest_with_all_logs_shows_that_a_partition_does_not_exist(void **state)
{
    struct partition_key key = {.id = {{7}}};

    (void)state;
    for (int has_all = 0; has_all < 2; has_all++) {
        struct bucket_manifest manifest = {.is_one_moment = has_all, .topics = &key.id, .topic_count = 1};
        struct bucket_needs needs;

        assert_true(bucket_needs_init(&needs) && bucket_needs_add(&needs, &manifest, NULL));
        assert_int_equal(bucket_needs_is_abandoned(&needs, &key, &segment), has_all);
        bucket_needs_free(&needs);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_readable_follower_relies_on_the_copy_of_its_leader),
        cmocka_unit_test(each_copy_must_be_whole_and_from_a_later_leader),
        cmocka_unit_test(other_segments_must_cover_all_its_offsets),
        cmocka_unit_test(only_a_manifest_with_all_logs_shows_that_a_partition_does_not_exist),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
