/* The leader of a classic group assigns partitions to members with arbitrary subscriptions.
 *
 * Input: one byte for the strategy and the partition count of every topic, then one part per member with
 * its subscription. The assignments must be decodable, and contain each partition at most once. */
#include "client/assignor/consumer_protocol.h"
#include "client/assignor/plan.h"
#include "common/bug.h"
#include "protocol/message.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#define MEMBERS_MAX 64

static void check_assignments(const struct plan *plan, const struct sync_group_request *request)
{
    struct arena *arena = arena_new(1 << 26);
    struct partition_list all = {0};
    size_t total = 0;

    for (int32_t m = 0; m < request->assignments_count; m++) {
        struct consumer_protocol_assignment assignment;

        BUG_ON(assignment_decode(request->assignments[m].assignment, arena, &assignment) != PST_OK);
        for (int32_t t = 0; t < assignment.assigned_partitions_count; t++) {
            const char *name = arena_str_dup(arena, assignment.assigned_partitions[t].topic);

            for (int32_t p = 0; p < assignment.assigned_partitions[t].partitions_count; p++, total++)
                BUG_ON(!partition_list_add(&all, name, assignment.assigned_partitions[t].partitions[p]));
        }
    }
    partition_list_sort(&all);
    BUG_ON(all.count != total);
    BUG_ON(request->assignments_count != (int32_t)plan->group.member_count);
    partition_list_free(&all);
    arena_free(arena);
}

/* For rack-aware assignment: members are in one of three racks or in none, and partitions in one or two. */
static void assign_racks(struct plan *plan, int32_t partitions)
{
    static const uint32_t racks[] = {0, 1, 2, 0};

    plan->group.rack_count = 3;
    for (size_t m = 0; m < plan->group.member_count; m++)
        plan->group.members[m].rack = m % 4 == 3 ? NO_RACK : (uint32_t)(m % 4);
    for (size_t t = 0; t < plan->group.topic_count; t++) {
        struct strategy_racks *of = arena_array(plan->group.arena, (size_t)partitions, sizeof *of);

        for (int32_t p = 0; p < partitions; p++)
            of[p] = (struct strategy_racks){racks + ((size_t)p + t) % 3, 1 + (uint32_t)p % 2};
        plan->topics[t].racks = of;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct join_group_response_member members[MEMBERS_MAX];
    struct wire_reader reader = wire_reader_of(data, size);
    uint8_t choice = wire_read_u8(&reader);
    struct join_group_response joined;
    struct sync_group_request request;
    char ids[MEMBERS_MAX][2];
    struct plan *plan;

    message_init(&join_group_response_schema, &joined);
    joined.members = members;
    while (joined.members_count < MEMBERS_MAX && reader.status == PST_OK) {
        struct str subscription;
        int32_t m = joined.members_count;

        if (!fuzz_next_part(&reader, &subscription))
            break;
        message_init(&join_group_response_member_schema, &members[m]);
        ids[m][0] = (char)('0' + m % 10);
        ids[m][1] = (char)('a' + m / 10);
        members[m].member_id = str_of_bytes(ids[m], 2);
        members[m].metadata = subscription;
        joined.members_count++;
    }
    plan = plan_new(&strategies[choice % STRATEGY_COUNT], &joined);
    BUG_ON(plan == NULL);
    for (size_t t = 0; t < plan->group.topic_count; t++)
        plan->topics[t].partition_count = choice / STRATEGY_COUNT;
    if (plan->racks != NULL)
        assign_racks(plan, choice / STRATEGY_COUNT);
    message_init(&sync_group_request_schema, &request);
    BUG_ON(plan_divide(plan, &request) != PST_OK);
    check_assignments(plan, &request);
    plan_free(plan);
    return 0;
}
