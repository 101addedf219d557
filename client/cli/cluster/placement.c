/* The planner first drops the replicas that must go, then adds the missing ones to the emptiest brokers, and
 * then moves replicas from the fullest to the emptiest broker for as long as the racks allow that.  Last, it
 * reorders the replicas to balance the preferred leaders, which copies no data. */
#include "client/cli/cluster/placement.h"

#include "common/arena.h"

#define NOBODY UINT32_MAX

/* A broker offers its replicas in several passes: those that only the plan has put there, which are free to
 * move; those whose move improves the spread of their topic; those whose move leaves it alone; any. */
enum offer_pass { OFFER_PLANNED, OFFER_BETTER_SPREAD, OFFER_SAME_SPREAD, OFFER_ANY, OFFER_PASSES };

struct planner {
    const struct placement *in;
    struct arena *arena;
    uint32_t *load;       /* replicas, by broker */
    uint32_t *topic_load; /* by topic and broker */
    uint32_t *in_rack;    /* by rack: replicas of the partition that is being looked at; otherwise zeros */
    uint32_t *counts;     /* by partition: its replicas so far */
    bool *is_settled;     /* by broker: nothing more can move to it in this round */
    /* For one round of moves: the partitions of broker B are offers[first_offer[B] ... first_offer[B
     * + 1]). */
    uint32_t *offers;
    size_t *first_offer;
    size_t *cursors; /* by source and target: how far the source's passes have got */
};

static uint32_t *topic_load_at(const struct planner *planner, uint32_t topic, uint32_t broker)
{
    return &planner->topic_load[(size_t)topic * planner->in->broker_count + broker];
}

static void count_placed(struct planner *planner, const struct placement_partition *partition,
                         uint32_t broker, int change)
{
    planner->load[broker] += (uint32_t)change;
    *topic_load_at(planner, partition->topic, broker) += (uint32_t)change;
}

static uint32_t *rack_count_of(const struct planner *planner, uint32_t broker)
{
    return &planner->in_rack[planner->in->brokers[broker].rack];
}

/* Call with 1 before using in_rack, and with -1 afterwards. */
static void tally_racks(struct planner *planner, size_t index, int change)
{
    for (uint32_t i = 0; i < planner->counts[index]; i++)
        *rack_count_of(planner, planner->in->partitions[index].after[i]) += (uint32_t)change;
}

/* ---- dropping and adding ---- */

static bool is_lagging_replica(const struct placement_partition *partition, uint32_t broker)
{
    for (uint32_t i = 0; i < partition->before_count && i < 32; i++)
        if (partition->before[i] == broker)
            return (partition->lagging >> i & 1) != 0;
    return false;
}

/* Returns the position of the replica that the partition misses least.  in_rack must be counted. */
static uint32_t choose_dropped(const struct planner *planner, size_t index)
{
    const struct placement_partition *partition = &planner->in->partitions[index];
    uint64_t highest = 0;
    uint32_t chosen = 0;

    for (uint32_t i = 0; i < planner->counts[index]; i++) {
        uint32_t broker = partition->after[i];
        uint64_t rank = (uint64_t)*rack_count_of(planner, broker) << 34 |
                        (uint64_t)is_lagging_replica(partition, broker) << 33 | (uint64_t)(i > 0) << 32 |
                        planner->load[broker];

        if (rank > highest) {
            highest = rank;
            chosen = i;
        }
    }
    return chosen;
}

/* Returns the best broker for another replica, or NOBODY.  in_rack must be counted. */
static uint32_t choose_added(const struct planner *planner, size_t index)
{
    const struct placement_partition *partition = &planner->in->partitions[index];
    uint32_t brokers = planner->in->broker_count, chosen = NOBODY;
    uint64_t lowest = UINT64_MAX;

    for (uint32_t i = 0; i < brokers; i++) {
        uint32_t broker =
            (uint32_t)((i + index) % brokers); /* so that ties do not always pair the same brokers */
        uint64_t rank = (uint64_t)*rack_count_of(planner, broker) << 52 |
                        (uint64_t)planner->load[broker] << 24 |
                        (*topic_load_at(planner, partition->topic, broker) & 0xffffff);

        if (rank < lowest && planner->in->brokers[broker].role == PLACEMENT_OPEN &&
            !placement_has(partition->after, planner->counts[index], broker)) {
            lowest = rank;
            chosen = broker;
        }
    }
    return chosen;
}

static void drop_replica_at(struct planner *planner, size_t index, uint32_t position)
{
    struct placement_partition *partition = &planner->in->partitions[index];

    count_placed(planner, partition, partition->after[position], -1);
    --*rack_count_of(planner, partition->after[position]);
    planner->counts[index]--;
    memmove(&partition->after[position], &partition->after[position + 1],
            (planner->counts[index] - position) * sizeof *partition->after);
}

static void add_replica_on(struct planner *planner, size_t index, uint32_t broker)
{
    struct placement_partition *partition = &planner->in->partitions[index];

    partition->after[planner->counts[index]++] = broker;
    count_placed(planner, partition, broker, 1);
    ++*rack_count_of(planner, broker);
}

static void drop_unwanted_replicas(struct planner *planner, size_t index)
{
    const struct placement_partition *partition = &planner->in->partitions[index];

    tally_racks(planner, index, 1);
    for (uint32_t i = planner->counts[index]; i > 0; i--)
        if (planner->in->brokers[partition->after[i - 1]].role == PLACEMENT_LEAVING)
            drop_replica_at(planner, index, i - 1);
    while (planner->counts[index] > partition->after_count)
        drop_replica_at(planner, index, choose_dropped(planner, index));
    tally_racks(planner, index, -1);
}

/* Also moves replicas out of crowded racks in a rebalance.  Returns false if there are too few brokers. */
static bool add_missing_replicas(struct planner *planner, size_t index)
{
    const struct placement_partition *partition = &planner->in->partitions[index];
    uint32_t added;

    tally_racks(planner, index, 1);
    while (planner->counts[index] < partition->after_count &&
           (added = choose_added(planner, index)) != NOBODY)
        add_replica_on(planner, index, added);
    while (planner->in->rebalances && planner->counts[index] > 1) {
        uint32_t position = choose_dropped(planner, index);
        uint32_t crowd = *rack_count_of(planner, partition->after[position]);

        if (crowd < 2 || (added = choose_added(planner, index)) == NOBODY ||
            *rack_count_of(planner, added) + 2 > crowd)
            break;
        drop_replica_at(planner, index, position);
        add_replica_on(planner, index, added);
    }
    tally_racks(planner, index, -1);
    return planner->counts[index] == partition->after_count;
}

/* ---- balancing replicas ---- */

static bool is_planned_replica(const struct placement_partition *partition, uint32_t broker)
{
    return !placement_has(partition->before, partition->before_count, broker);
}

/* Lists the partitions in a scattered order, so that a broker gives away some of each topic. */
static void list_offers(struct planner *planner)
{
    const struct placement *in = planner->in;
    const uint64_t stride = 2654435761u; /* a prime above any partition count */
    size_t end = 0;

    for (uint32_t broker = 0; broker <= in->broker_count; broker++) {
        end += broker < in->broker_count ? planner->load[broker] : 0;
        planner->first_offer[broker] = end;
    }
    for (size_t i = 0; i < in->partition_count; i++) {
        size_t index = (size_t)(i * stride % in->partition_count);

        for (uint32_t k = 0; k < planner->counts[index]; k++)
            planner->offers[--planner->first_offer[in->partitions[index].after[k]]] = (uint32_t)index;
    }
}

/* Moves the partition's replica if this pass offers it, and if no rack gets more crowded. */
static bool try_replica_move(struct planner *planner, size_t index, enum offer_pass pass, uint32_t from,
                             uint32_t to)
{
    struct placement_partition *partition = &planner->in->partitions[index];
    const struct placement_broker *brokers = planner->in->brokers;
    uint32_t position = NOBODY, in_source_rack = 0, in_target_rack = 0;
    int64_t surplus = (int64_t)*topic_load_at(planner, partition->topic, from) -
                      *topic_load_at(planner, partition->topic, to);

    if (partition->is_fixed || (pass == OFFER_PLANNED && !is_planned_replica(partition, from)) ||
        (pass == OFFER_BETTER_SPREAD && surplus < 2) || (pass == OFFER_SAME_SPREAD && surplus < 1))
        return false;
    for (uint32_t i = 0; i < partition->after_count; i++) {
        if (partition->after[i] == to)
            return false;
        if (partition->after[i] == from)
            position = i;
        in_source_rack += brokers[partition->after[i]].rack == brokers[from].rack;
        in_target_rack += brokers[partition->after[i]].rack == brokers[to].rack;
    }
    if (position == NOBODY || (brokers[from].rack != brokers[to].rack && in_target_rack >= in_source_rack))
        return false;
    partition->after[position] = to;
    count_placed(planner, partition, from, -1);
    count_placed(planner, partition, to, 1);
    return true;
}

static size_t offers_end(const struct planner *planner, uint32_t from)
{
    return (planner->first_offer[from + 1] - planner->first_offer[from]) *
           (planner->in->rebalances ? OFFER_PASSES : 1);
}

static size_t *offer_cursor(const struct planner *planner, uint32_t from, uint32_t to)
{
    return &planner->cursors[(size_t)to * planner->in->broker_count + from];
}

static bool move_one_replica(struct planner *planner, uint32_t from, uint32_t to)
{
    size_t first = planner->first_offer[from], count = planner->first_offer[from + 1] - first;
    size_t *cursor = offer_cursor(planner, from, to), end = offers_end(planner, from);

    while (*cursor < end) {
        size_t at = (*cursor)++;

        if (try_replica_move(planner, planner->offers[first + at % count], (enum offer_pass)(at / count),
                             from, to))
            return true;
    }
    return false;
}

static uint32_t emptiest_target(const struct planner *planner)
{
    uint32_t found = NOBODY;

    for (uint32_t broker = 0; broker < planner->in->broker_count; broker++)
        if (!planner->is_settled[broker] && (found == NOBODY || planner->load[broker] < planner->load[found]))
            found = broker;
    return found;
}

static uint32_t fullest_source(const struct planner *planner, uint32_t to)
{
    uint32_t found = NOBODY, highest = planner->load[to] + 1;

    for (uint32_t broker = 0; broker < planner->in->broker_count; broker++) {
        if (planner->load[broker] > highest && planner->in->brokers[broker].role == PLACEMENT_OPEN &&
            *offer_cursor(planner, broker, to) < offers_end(planner, broker)) {
            highest = planner->load[broker];
            found = broker;
        }
    }
    return found;
}

/* Returns whether a replica has moved.  Every move lowers the sum of the squared loads, so the rounds end. */
static bool run_balancing_round(struct planner *planner)
{
    uint32_t brokers = planner->in->broker_count, to;
    bool has_moved = false;

    list_offers(planner);
    memset(planner->cursors, 0, (size_t)brokers * brokers * sizeof *planner->cursors);
    for (uint32_t broker = 0; broker < brokers; broker++)
        planner->is_settled[broker] = planner->in->brokers[broker].role != PLACEMENT_OPEN;
    while ((to = emptiest_target(planner)) != NOBODY) {
        uint32_t from = fullest_source(planner, to);

        if (from == NOBODY)
            planner->is_settled[to] = true;
        else if (move_one_replica(planner, from, to))
            has_moved = true;
    }
    return has_moved;
}

/* ---- balancing preferred leaders ----
 *
 * Broker A can pass a leadership to B if it leads a partition with a replica on B.  A chain of such steps
 * from a broker to one that leads at least two fewer improves the balance, and without such a chain the
 * balance is the best possible. */

struct handover {
    struct handover *next;
    struct placement_partition *partition;
};

struct leader_planner {
    const struct placement *in;
    struct arena *arena;
    uint32_t *leads;             /* by broker */
    struct handover **handovers; /* by leader and follower; outdated once the partition has another leader */
    uint32_t *came_from, *queue; /* of the search */
    bool *is_settled;
};

static void prefer_leader(struct placement_partition *partition, uint32_t broker)
{
    for (uint32_t i = 1; i < partition->after_count; i++) {
        if (partition->after[i] == broker) {
            memmove(&partition->after[1], &partition->after[0], i * sizeof *partition->after);
            partition->after[0] = broker;
        }
    }
}

static bool list_handovers(struct leader_planner *planner, struct placement_partition *partition)
{
    for (uint32_t i = 1; i < partition->after_count; i++) {
        struct handover **list =
            &planner
                 ->handovers[(size_t)partition->after[0] * planner->in->broker_count + partition->after[i]];
        struct handover *handover = arena_alloc(planner->arena, sizeof *handover);

        if (handover == NULL)
            return false;
        *handover = (struct handover){*list, partition};
        *list = handover;
    }
    return true;
}

/* Returns NULL if `from` leads no partition that `to` could lead. */
static struct placement_partition *find_handover(struct leader_planner *planner, uint32_t from, uint32_t to)
{
    struct handover **list = &planner->handovers[(size_t)from * planner->in->broker_count + to];

    while (*list != NULL && (*list)->partition->after[0] != from)
        *list = (*list)->next;
    return *list == NULL ? NULL : (*list)->partition;
}

/* Returns the broker with the fewest leaders that a chain from `start` reaches.  No broker that is not
 * settled has fewer than `fewest`. */
static uint32_t search_handovers(struct leader_planner *planner, uint32_t start, uint32_t fewest)
{
    uint32_t brokers = planner->in->broker_count, queued = 1, best = start;

    memset(planner->came_from, 0xff, brokers * sizeof *planner->came_from);
    planner->queue[0] = planner->came_from[start] = start;
    for (uint32_t at = 0; at < queued && planner->leads[best] > fewest; at++) {
        for (uint32_t to = 0; to < brokers; to++) {
            if (planner->came_from[to] != NOBODY || planner->is_settled[to] ||
                find_handover(planner, planner->queue[at], to) == NULL)
                continue;
            planner->came_from[to] = planner->queue[at];
            planner->queue[queued++] = to;
            if (planner->leads[to] < planner->leads[best])
                best = to;
        }
    }
    return best;
}

static bool even_out_leaders(struct leader_planner *planner)
{
    for (;;) {
        uint32_t busiest = NOBODY, fewest = UINT32_MAX, to;

        for (uint32_t broker = 0; broker < planner->in->broker_count; broker++) {
            if (planner->is_settled[broker])
                continue;
            if (busiest == NOBODY || planner->leads[broker] > planner->leads[busiest])
                busiest = broker;
            if (planner->leads[broker] < fewest)
                fewest = planner->leads[broker];
        }
        if (busiest == NOBODY || planner->leads[busiest] < fewest + 2)
            return true;
        to = search_handovers(planner, busiest, fewest);
        if (planner->leads[busiest] <
            planner->leads[to] + 2) { /* no chain leaves the brokers that were reached */
            for (uint32_t broker = 0; broker < planner->in->broker_count; broker++)
                planner->is_settled[broker] |= planner->came_from[broker] != NOBODY;
            continue;
        }
        planner->leads[busiest]--;
        planner->leads[to]++;
        for (; to != busiest; to = planner->came_from[to]) {
            struct placement_partition *partition = find_handover(planner, planner->came_from[to], to);

            prefer_leader(partition, to);
            if (!list_handovers(planner, partition))
                return false;
        }
    }
}

/* Returns false if memory runs out. */
static bool balance_leaders(const struct placement *in, struct arena *arena)
{
    size_t brokers = in->broker_count;
    struct leader_planner planner = {.in = in,
                                     .arena = arena,
                                     .leads = arena_array(arena, brokers, sizeof(uint32_t)),
                                     .handovers =
                                         arena_array(arena, brokers * brokers, sizeof(struct handover *)),
                                     .came_from = arena_array(arena, brokers, sizeof(uint32_t)),
                                     .queue = arena_array(arena, brokers, sizeof(uint32_t)),
                                     .is_settled = arena_array(arena, brokers, sizeof(bool))};

    if (planner.leads == NULL || planner.handovers == NULL || planner.came_from == NULL ||
        planner.queue == NULL || planner.is_settled == NULL)
        return false;
    for (size_t i = 0; i < in->partition_count; i++) {
        struct placement_partition *partition = &in->partitions[i];

        if (partition->after_count == 0)
            continue;
        if (partition->before_count > 0)
            prefer_leader(partition, partition->before[0]);
        planner.leads[partition->after[0]]++;
        if (!partition->is_fixed &&
            (in->rebalances || partition->before_count == 0 || partition->after[0] != partition->before[0]) &&
            !list_handovers(&planner, partition))
            return false;
    }
    return even_out_leaders(&planner);
}

/* ---- the whole plan ---- */

static bool start_planner(struct planner *planner)
{
    const struct placement *in = planner->in;
    size_t brokers = in->broker_count, replicas = 0;

    for (size_t i = 0; i < in->partition_count; i++)
        replicas += in->partitions[i].after_count;
    planner->load = arena_array(planner->arena, brokers, sizeof(uint32_t));
    planner->topic_load = arena_array(planner->arena, brokers * in->topic_count, sizeof(uint32_t));
    planner->in_rack = arena_array(planner->arena, brokers, sizeof(uint32_t));
    planner->counts = arena_array(planner->arena, in->partition_count, sizeof(uint32_t));
    planner->is_settled = arena_array(planner->arena, brokers, sizeof(bool));
    planner->offers = arena_array(planner->arena, replicas, sizeof(uint32_t));
    planner->first_offer = arena_array(planner->arena, brokers + 1, sizeof(size_t));
    planner->cursors = arena_array(planner->arena, brokers * brokers, sizeof(size_t));
    return planner->load != NULL && planner->topic_load != NULL && planner->in_rack != NULL &&
           planner->counts != NULL && planner->is_settled != NULL && planner->offers != NULL &&
           planner->first_offer != NULL && planner->cursors != NULL;
}

static enum placement_result place_all_replicas(struct planner *planner, size_t *ret_partition)
{
    const struct placement *in = planner->in;

    for (size_t i = 0; i < in->partition_count; i++) {
        struct placement_partition *partition = &in->partitions[i];

        for (uint32_t k = 0; k < partition->before_count; k++) {
            partition->after[planner->counts[i]++] = partition->before[k];
            count_placed(planner, partition, partition->before[k], 1);
        }
    }
    for (size_t i = 0; i < in->partition_count; i++)
        if (!in->partitions[i].is_fixed)
            drop_unwanted_replicas(planner, i);
    for (size_t i = 0; i < in->partition_count; i++) {
        if (!in->partitions[i].is_fixed && !add_missing_replicas(planner, i)) {
            *ret_partition = i;
            return PLACEMENT_TOO_FEW_BROKERS;
        }
    }
    while (run_balancing_round(planner))
        continue;
    return balance_leaders(in, planner->arena) ? PLACEMENT_DONE : PLACEMENT_NO_MEMORY;
}

enum placement_result placement_plan(const struct placement *placement, size_t *ret_partition)
{
    struct planner planner = {.in = placement, .arena = arena_new(SIZE_MAX / 2)};
    enum placement_result result = PLACEMENT_NO_MEMORY;

    if (planner.arena != NULL && start_planner(&planner))
        result = place_all_replicas(&planner, ret_partition);
    arena_free(planner.arena);
    return result;
}
