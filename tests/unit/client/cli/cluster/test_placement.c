/* Properties of the planner on random clusters.  A failure names its seed. */
#include "client/cli/cluster/placement.h"

#include "common/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define SEEDS        300
#define BROKERS_MAX  64
#define REPLICAS_MAX 5

#define EXPECT(condition)                                                                                    \
    do {                                                                                                     \
        if (!(condition))                                                                                    \
            fail_msg("seed %u: %s", world.seed, #condition);                                                 \
    } while (0)

static struct {
    unsigned seed;
    uint64_t random;
    struct placement plan;
    struct placement_broker brokers[BROKERS_MAX];
    uint32_t (*replicas)[2][REPLICAS_MAX]; /* by partition: before and after */
    int32_t old_load[BROKERS_MAX], load[BROKERS_MAX], leads[BROKERS_MAX];
    int32_t copies;
} world;

static uint32_t below(uint32_t limit)
{
    return (uint32_t)(random_next(&world.random) >> 33) % limit;
}

static void begin_world(unsigned seed)
{
    free(world.replicas);
    free(world.plan.partitions);
    memset(&world, 0, sizeof world);
    world.seed = seed;
    world.random = seed * 0x9e3779b97f4a7c15ull + 1;
}

/* The first `used` brokers hold the replicas.  A `factor` of 0 gives each partition a random one. */
static void fill_world(uint32_t brokers, uint32_t used, uint32_t racks, size_t partitions, uint32_t topics,
                       uint32_t factor)
{
    world.plan = (struct placement){world.brokers, brokers, calloc(partitions, sizeof *world.plan.partitions),
                                    partitions, topics};
    world.replicas = calloc(partitions, sizeof *world.replicas);
    for (uint32_t i = 0; i < brokers; i++)
        world.brokers[i].rack = i % racks;
    for (size_t i = 0; i < partitions; i++) {
        uint32_t count = factor > 0 ? factor : 1 + below(used < 4 ? used : 4), *before = world.replicas[i][0];

        for (uint32_t k = 0; k < count;) {
            before[k] = below(used);
            k += !placement_has(before, k, before[k]);
        }
        world.plan.partitions[i] = (struct placement_partition){.topic = (uint32_t)(i * topics / partitions),
                                                                .before = before,
                                                                .before_count = count,
                                                                .after = world.replicas[i][1],
                                                                .after_count = count};
    }
}

/* Plans, checks what holds for every plan, and counts. */
static void plan_world(void)
{
    size_t failed;

    EXPECT(placement_plan(&world.plan, &failed) == PLACEMENT_DONE);
    for (size_t i = 0; i < world.plan.partition_count; i++) {
        const struct placement_partition *partition = &world.plan.partitions[i];

        for (uint32_t k = 0; k < partition->before_count; k++)
            world.old_load[partition->before[k]]++;
        for (uint32_t k = 0; k < partition->after_count; k++) {
            uint32_t broker = partition->after[k];
            bool is_copy = !placement_has(partition->before, partition->before_count, broker);

            EXPECT(broker < world.plan.broker_count && !placement_has(partition->after, k, broker));
            EXPECT(partition->is_fixed ? broker == partition->before[k]
                                       : world.brokers[broker].role != PLACEMENT_LEAVING);
            EXPECT(!is_copy || world.brokers[broker].role == PLACEMENT_OPEN);
            world.load[broker]++;
            world.copies += is_copy;
        }
        world.leads[partition->after[0]]++;
    }
}

static int compare_descending(const void *a, const void *b)
{
    return *(const int32_t *)b - *(const int32_t *)a;
}

static int32_t spread_of(const int32_t *counts, uint32_t brokers)
{
    int32_t sorted[BROKERS_MAX];

    memcpy(sorted, counts, brokers * sizeof *counts);
    qsort(sorted, brokers, sizeof *sorted, compare_descending);
    return sorted[0] - sorted[brokers - 1];
}

static uint32_t racks_of(const uint32_t *replicas, uint32_t count)
{
    uint64_t racks = 0;

    for (uint32_t i = 0; i < count; i++)
        racks |= UINT64_C(1) << world.brokers[replicas[i]].rack;
    return (uint32_t)__builtin_popcountll(racks);
}

static void expect_a_second_plan_to_change_nothing(void)
{
    size_t failed;

    for (size_t i = 0; i < world.plan.partition_count; i++)
        memcpy(world.replicas[i][0], world.replicas[i][1], sizeof world.replicas[i][0]);
    EXPECT(placement_plan(&world.plan, &failed) == PLACEMENT_DONE);
    for (size_t i = 0; i < world.plan.partition_count; i++)
        EXPECT(memcmp(world.replicas[i][0], world.replicas[i][1], sizeof world.replicas[i][0]) == 0);
}

static void without_racks_a_rebalance_is_even_and_copies_the_minimum(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        int32_t total = 0, least = 0, brokers;

        begin_world(seed);
        brokers = 1 + (int32_t)below(12);
        fill_world((uint32_t)brokers, 1 + below((uint32_t)brokers), 1, 1 + below(200), 1 + below(20), 0);
        world.plan.rebalances = true;
        plan_world();
        EXPECT(spread_of(world.load, (uint32_t)brokers) <= 1);
        qsort(world.old_load, (size_t)brokers, sizeof *world.old_load, compare_descending);
        for (int32_t i = 0; i < brokers; i++)
            total += world.old_load[i];
        for (int32_t i = 0; i < brokers; i++) {
            int32_t share = total / brokers + (i < total % brokers);

            least += world.old_load[i] > share ? world.old_load[i] - share : 0;
        }
        EXPECT(world.copies == least);
        expect_a_second_plan_to_change_nothing();
    }
}

static void with_one_replication_factor_the_leaders_are_even(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        begin_world(seed);
        fill_world(4 + below(9), 3 + below(2), 1, 1 + below(200), 1 + below(20), 1 + below(3));
        world.plan.rebalances = true;
        plan_world();
        EXPECT(spread_of(world.leads, world.plan.broker_count) <= 1);
    }
}

static void a_rebalance_uses_all_racks_and_is_even_within_each(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        uint32_t racks, brokers;

        begin_world(seed);
        racks = 2 + below(3);
        brokers = racks + below(9);
        fill_world(brokers, 1 + below(brokers), racks, 1 + below(200), 1 + below(20), 0);
        world.plan.rebalances = true;
        plan_world();
        for (size_t i = 0; i < world.plan.partition_count; i++) {
            uint32_t count = world.plan.partitions[i].after_count;

            EXPECT(racks_of(world.replicas[i][1], count) == (count < racks ? count : racks));
        }
        for (uint32_t a = 0; a < brokers; a++)
            for (uint32_t b = a; b < brokers; b += racks)
                EXPECT(abs(world.load[a] - world.load[b]) <= 1);
        expect_a_second_plan_to_change_nothing();
    }
}

static void a_drain_copies_only_the_brokers_replicas_and_loses_no_rack(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        uint32_t leaving;

        begin_world(seed);
        fill_world(8 + below(5), 8, 1 + below(3), 1 + below(200), 1 + below(20), 0);
        leaving = below(8);
        world.brokers[leaving].role = PLACEMENT_LEAVING;
        world.brokers[(leaving + 1) % 8].role = PLACEMENT_CORDONED;
        if (world.brokers[leaving].rack == world.brokers[(leaving + 1) % 8].rack && seed % 2 == 0)
            world.brokers[(leaving + 1) % 8].role = PLACEMENT_OPEN;
        plan_world();
        EXPECT(world.copies == world.old_load[leaving]);
        for (size_t i = 0; i < world.plan.partition_count; i++) {
            const struct placement_partition *partition = &world.plan.partitions[i];

            EXPECT(partition->before[0] == leaving || partition->after[0] == partition->before[0]);
            EXPECT(world.brokers[leaving].rack == world.brokers[(leaving + 1) % 8].rack ||
                   racks_of(partition->after, partition->after_count) >=
                       racks_of(partition->before, partition->before_count));
        }
    }
}

static void a_new_replication_factor_only_adds_or_only_drops(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        int32_t added = 0;

        begin_world(seed);
        fill_world(5 + below(5), 1 + below(5), 1, 1 + below(200), 1 + below(20), 0);
        for (size_t i = 0; i < world.plan.partition_count; i++) {
            struct placement_partition *partition = &world.plan.partitions[i];

            partition->is_fixed = below(4) == 0;
            if (!partition->is_fixed)
                partition->after_count = 1 + below(REPLICAS_MAX);
            if (partition->after_count > partition->before_count)
                added += (int32_t)(partition->after_count - partition->before_count);
        }
        plan_world();
        EXPECT(world.copies == added);
        for (size_t i = 0; i < world.plan.partition_count; i++)
            EXPECT(world.replicas[i][1][0] == world.replicas[i][0][0]);
    }
}

static void a_lagging_replica_is_dropped_first_and_too_few_brokers_are_reported(void **state)
{
    size_t failed = 0;

    (void)state;
    begin_world(1);
    fill_world(3, 3, 1, 2, 1, 3);
    world.plan.partitions[0].lagging = 1;
    world.plan.partitions[0].after_count = 2;
    plan_world();
    EXPECT(!placement_has(world.replicas[0][1], 2, world.replicas[0][0][0]));
    world.brokers[0].role = PLACEMENT_LEAVING;
    EXPECT(placement_plan(&world.plan, &failed) == PLACEMENT_TOO_FEW_BROKERS && failed == 1);
}

static void a_new_broker_gets_a_share_of_every_topic(void **state)
{
    int32_t shares[10] = {0};

    (void)state;
    begin_world(1);
    fill_world(4, 3, 1, 1000, 10, 3);
    world.plan.rebalances = true;
    plan_world();
    for (size_t i = 0; i < 1000; i++)
        shares[i / 100] += placement_has(world.replicas[i][1], 3, 3);
    EXPECT(spread_of(shares, 10) <= 5);
}

/* Work that grows with the square of the partitions would run into the test's time limit. */
static void a_hundred_thousand_partitions_are_planned(void **state)
{
    (void)state;
    begin_world(1);
    fill_world(30, 24, 3, 100000, 5000, 3);
    world.plan.rebalances = true;
    plan_world();
    EXPECT(spread_of(world.load, 30) <= 1 && spread_of(world.leads, 30) <= 1);
    begin_world(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_racks_a_rebalance_is_even_and_copies_the_minimum),
        cmocka_unit_test(with_one_replication_factor_the_leaders_are_even),
        cmocka_unit_test(a_rebalance_uses_all_racks_and_is_even_within_each),
        cmocka_unit_test(a_drain_copies_only_the_brokers_replicas_and_loses_no_rack),
        cmocka_unit_test(a_new_replication_factor_only_adds_or_only_drops),
        cmocka_unit_test(a_lagging_replica_is_dropped_first_and_too_few_brokers_are_reported),
        cmocka_unit_test(a_new_broker_gets_a_share_of_every_topic),
        cmocka_unit_test(a_hundred_thousand_partitions_are_planned),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
