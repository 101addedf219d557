/* A Streams topology, as a member sends it and as the coordinator stores it. Every stored one must load. One
 * that is accepted must equal its own record, must stop asking for topics once they exist, and must get valid
 * assignments.
 *
 * Input: two bytes that seed the partition counts and the members, then the topology in its wire format. */
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/topologies.h"
#include "tests/sim/dice.h"

#include "msg/create_topics.h"
#include "msg/streams_group_describe.h"

#define MEMBERS                5
#define CREATED_PARTITIONS_MAX 64 /* of a topic */

static void describe(const struct topology *topology, struct arena *arena)
{
    struct streams_group_describe_response_topology copy;

    BUG_ON(message_copy(&streams_group_describe_response_topology_schema, 0,
                        topology_describe(topology, arena), arena, &copy) != PST_OK);
}

static void create_topics(struct topology *topology, struct dice *dice, struct arena *arena)
{
    struct create_topics_request create;
    const char *topics = "";

    for (const struct topology_topic *topic = topology->topics;
         topic < topology->topics + topology->topic_count; topic++)
        if (topic->is_source != dice_hit(dice, 16))
            topics =
                arena_printf(arena, "%s %.*s/%u", topics, STR_FORMAT(topic->name), 2 + dice_roll(dice, 3));
    configure_with_topics(topology, topics);
    BUG_ON(!topology_missing_topics(topology, arena, &create));
    for (int32_t i = 0; i < create.topics_count; i++) {
        BUG_ON(create.topics[i].num_partitions < 1);
        if (create.topics[i].num_partitions > CREATED_PARTITIONS_MAX)
            return;
        topics = arena_printf(arena, "%s %.*s/%d", topics, STR_FORMAT(create.topics[i].name),
                              create.topics[i].num_partitions);
    }
    configure_with_topics(topology, topics);
    BUG_ON(topology->status == TOPOLOGY_MISSING_INTERNAL_TOPICS);
}

static void assign(const struct topology *topology, struct dice *dice, struct arena *arena)
{
    struct sticky_member members[MEMBERS];

    for (int i = 0; i < MEMBERS; i++)
        members[i] = (struct sticky_member){{&"abcde"[i], 1}, {&"pqr"[dice_roll(dice, 3)], 1}};
    for (int32_t standbys = 3; standbys >= 0;
         standbys--) /* a member that returns brings a stale assignment */
        assign_and_verify(topology, members, 1 + dice_roll(dice, MEMBERS), standbys, arena);
}

static void use_as_request(struct str bytes, struct dice dice, struct arena *arena)
{
    struct streams_group_heartbeat_request_topology sent;
    struct streams_group_topology_value stored;
    char message[TOPOLOGY_TEXT_BYTES];
    struct topology *topology, *loaded;

    if (message_decode_copy(&streams_group_heartbeat_request_topology_schema, 0, bytes, arena, &sent) !=
            PST_OK ||
        topology_of_request(&sent, &topology, message) != KAFKA_NONE)
        return;
    BUG_ON(message_copy(&streams_group_topology_value_schema, 0, &topology->record, arena, &stored) !=
           PST_OK);
    loaded = topology_of_record(&stored);
    BUG_ON(!topology_equal(topology, loaded) || loaded->status == TOPOLOGY_INVALID);
    topology_free(topology);
    create_topics(loaded, &dice, arena);
    describe(loaded, arena);
    assign(loaded, &dice, arena);
    topology_free(loaded);
}

static void use_as_record(struct str bytes, struct arena *arena)
{
    struct streams_group_topology_value stored;
    struct topology *topology;

    if (message_decode_copy(&streams_group_topology_value_schema, 0, bytes, arena, &stored) != PST_OK)
        return;
    topology = topology_of_record(&stored);
    BUG_ON(topology == NULL);
    topology_configure(topology, NULL);
    describe(topology, arena);
    topology_free(topology);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena *arena;

    if (size < 2 || size > INT16_MAX)
        return 0;
    arena = arena_new(SIZE_MAX);
    use_as_request(str_of_bytes(data + 2, size - 2), dice_of(data[0] * 256u + data[1]), arena);
    use_as_record(str_of_bytes(data + 2, size - 2), arena);
    arena_free(arena);
    return 0;
}
