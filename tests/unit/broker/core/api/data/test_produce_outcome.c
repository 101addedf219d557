/* The leaders that a Produce response names. The test stands in for the metadata of a cluster. */
#define leader_hints_find       fake_leader_hints_find
#define leader_hints_find_by_id fake_leader_hints_find_by_id
#include "broker/core/api/data/produce_outcome.c"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { EPOCH_BY_NAME = 1, EPOCH_BY_ID };

void leader_hints_find(struct leader_hints *hints, struct str topic, int32_t partition, int32_t *ret_id,
                       int32_t *ret_epoch)
{
    static struct metadata_endpoint endpoint = {.port = 1234};
    static struct leader_node node = {.id = 7, .endpoint = &endpoint};

    (void)topic, (void)partition;
    hints->nodes = &node;
    hints->count = 1;
    *ret_id = node.id;
    *ret_epoch = EPOCH_BY_NAME;
}

void leader_hints_find_by_id(struct leader_hints *hints, const struct uuid *topic_id, int32_t partition,
                             int32_t *ret_id, int32_t *ret_epoch)
{
    (void)topic_id;
    leader_hints_find(hints, str_null(), partition, ret_id, ret_epoch);
    *ret_epoch = EPOCH_BY_ID;
}

static void only_a_partition_that_has_moved_names_its_leader(void **state)
{
    static const struct {
        int16_t version;
        int32_t epoch;
    } rows[] = {{9, 0}, {10, EPOCH_BY_NAME}, {12, EPOCH_BY_NAME}, {13, EPOCH_BY_ID}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct call call = {.version = rows[i].version, .arena = arena_new(1 << 20)};
        partition_produce_response parts[] = {{.error_code = KAFKA_CORRUPT_MESSAGE},
                                              {.error_code = KAFKA_NOT_LEADER_OR_FOLLOWER}};
        struct produce_response_topic_produce_response topic = {.partition_responses = parts,
                                                                .partition_responses_count = 2};
        struct produce_response response = {.responses = &topic, .responses_count = 1};

        produce_name_leaders(&call, &response);
        assert_int_equal(parts[0].current_leader.leader_epoch, 0);
        assert_int_equal(parts[1].current_leader.leader_epoch, rows[i].epoch);
        assert_int_equal(response.node_endpoints_count, rows[i].epoch != 0);
        assert_true(rows[i].epoch == 0 ||
                    (response.node_endpoints->node_id == 7 && response.node_endpoints->port == 1234));
        arena_free(call.arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_partition_that_has_moved_names_its_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
