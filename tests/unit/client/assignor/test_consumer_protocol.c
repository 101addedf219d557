/* The expected bytes come from kafka-clients 4.3.1.  A member in rack r1 subscribes to topics a and b, and
 * later owns a-0, a-2 and b-1 in generation 7. */
#include "client/assignor/consumer_protocol.h"

#include "client/assignor/plan.h"
#include "protocol/message.h"
#include "tests/harness/c/lines.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct {
    const char *strategy;
    const char *first; /* joining for the first time */
    const char *later;
} java[] = {
    {"range", "000300000002000161000162ffffffff00000000ffffffffffff",
     "000300000002000161000162ffffffff000000000000000700027231"},
    {"sticky", "000300000002000161000162ffffffff00000000ffffffffffff",
     "00030000000200016100016200000022000000020001610000000200000000000000020001620000"
     "00010000000100000007000000000000000700027231"},
    {"cooperative-sticky", "00030000000200016100016200000004ffffffff00000000ffffffffffff",
     "00030000000200016100016200000004000000070000000200016100000002000000000000000200"
     "016200000001000000010000000700027231"},
};
static const char java_assignment[] =
    "0003000000020001610000000200000000000000020001620000000100000001ffffffff";

static void expect_bytes(const struct buf *bytes, const char *hex)
{
    size_t length;
    uint8_t *wanted = hex_decode(hex, strlen(hex), &length);

    assert_int_equal(bytes->length, length);
    assert_memory_equal(bytes->at, wanted, length);
    free(wanted);
}

static void subscriptions_are_written_as_java_does(void **state)
{
    static const char *const topics[] = {"a", "b"};
    struct arena *arena = arena_new(1 << 20);
    struct partition_list owned = {0};

    (void)state;
    assert_true(partition_list_add(&owned, "a", 0) && partition_list_add(&owned, "a", 2) &&
                partition_list_add(&owned, "b", 1));
    for (size_t i = 0; i < sizeof java / sizeof java[0]; i++) {
        const struct strategy *strategy = strategy_find(str_of(java[i].strategy));
        struct partition_list nothing = {0};
        struct subscription first = {topics, 2, &nothing, -1, ""};
        struct subscription later = {topics, 2, &owned, 7, "r1"};
        struct buf bytes;

        buf_init(&bytes, 1 << 20);
        assert_int_equal(subscription_encode(&first, strategy, arena, &bytes), PST_OK);
        expect_bytes(&bytes, java[i].first);
        buf_reset(&bytes);
        assert_int_equal(subscription_encode(&later, strategy, arena, &bytes), PST_OK);
        expect_bytes(&bytes, java[i].later);
        buf_free(&bytes);
    }
    partition_list_free(&owned);
    arena_free(arena);
}

static void what_java_members_own_is_found_wherever_they_say_it(void **state)
{
    struct arena *arena = arena_new(1 << 20);

    (void)state;
    for (size_t i = 1; i < sizeof java / sizeof java[0]; i++) {
        struct consumer_protocol_subscription subscription;
        size_t length;
        uint8_t *bytes = hex_decode(java[i].later, strlen(java[i].later), &length);

        assert_int_equal(subscription_decode(str_of_bytes(bytes, length),
                                             strategy_find(str_of(java[i].strategy)), arena, &subscription),
                         PST_OK);
        assert_int_equal(subscription.topics_count, 2);
        assert_int_equal(subscription.generation_id, 7);
        assert_int_equal(subscription.owned_partitions_count, 2);
        assert_int_equal(subscription.owned_partitions[0].partitions_count, 2);
        assert_int_equal(subscription.owned_partitions[0].partitions[1], 2);
        assert_true(str_equal_text(subscription.owned_partitions[1].topic, "b"));
        free(bytes);
    }
    arena_free(arena);
}

static void assignments_are_written_as_java_does_and_read_back(void **state)
{
    static const struct strategy_topic topics[] = {{"a", 3}, {"b", 2}};
    static const struct strategy_partition partitions[] = {{0, 0}, {0, 2}, {1, 1}};
    struct arena *arena = arena_new(1 << 20);
    struct consumer_protocol_assignment assignment;
    struct buf bytes;

    (void)state;
    buf_init(&bytes, 1 << 20);
    assert_int_equal(assignment_encode(topics, partitions, 3, arena, &bytes), PST_OK);
    expect_bytes(&bytes, java_assignment);
    assert_int_equal(assignment_decode(buf_view(&bytes), arena, &assignment), PST_OK);
    assert_int_equal(assignment.assigned_partitions_count, 2);
    assert_int_equal(assignment.assigned_partitions[1].partitions[0], 1);
    assert_int_equal(assignment_decode(STR_LITERAL(""), arena, &assignment), PST_OK);
    assert_int_equal(assignment.assigned_partitions_count, 0);
    buf_free(&bytes);
    arena_free(arena);
}

/* A leader must assign partitions to the members whose subscriptions it can decode, whatever the others
 * send. */
static void a_plan_survives_any_truncation_of_a_subscription(void **state)
{
    size_t length;
    uint8_t *bytes = hex_decode(java[1].later, strlen(java[1].later), &length);

    (void)state;
    for (size_t cut = 0; cut <= length; cut++) {
        struct join_group_response_member members[2];
        struct join_group_response joined;
        struct sync_group_request request;
        struct plan *plan;

        message_init(&join_group_response_schema, &joined);
        joined.members = members;
        joined.members_count = 2;
        for (int i = 0; i < 2; i++) {
            message_init(&join_group_response_member_schema, &members[i]);
            members[i].member_id = i == 0 ? STR_LITERAL("whole") : STR_LITERAL("cut");
            members[i].metadata = str_of_bytes(bytes, i == 0 ? length : cut);
        }
        plan = plan_new(strategy_find(STR_LITERAL("sticky")), &joined);
        assert_non_null(plan);
        assert_int_equal(plan->group.topic_count, 2);
        for (size_t t = 0; t < 2; t++)
            plan->topics[t].partition_count = 3;
        message_init(&sync_group_request_schema, &request);
        assert_int_equal(plan_divide(plan, &request), PST_OK);
        assert_int_equal(request.assignments_count, 2);
        plan_free(plan);
    }
    free(bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(subscriptions_are_written_as_java_does),
        cmocka_unit_test(what_java_members_own_is_found_wherever_they_say_it),
        cmocka_unit_test(assignments_are_written_as_java_does_and_read_back),
        cmocka_unit_test(a_plan_survives_any_truncation_of_a_subscription),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
