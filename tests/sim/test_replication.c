/* Several brokers replicate one partition under random faults, and no acknowledged record may be lost.
 *
 * The rules are the broker's (isr.h and leader_eligibility.h in broker/core/partition); clock, network, disks
 * and the controller are models. A seed drives all decisions, and the printed seed repeats a run. */
#include "common/minmax.h"
#include "tests/sim/model_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#define RUNS_DEFAULT 1000
#define ABSENCE_RUNS 200
#define OUTAGE_RUNS  100
#define CHAOS_MS     150000
#define PEACE_MS     120000 /* by then every replica must have all records */
/* Model followers fetch once per tick. With a smaller limit, a healthy one would sometimes leave the ISR. */
#define PEACE_LAG_MS 3000

static void fence_the_silent(void)
{
    for (int i = 0; i < world.brokers; i++)
        if (!world.controller.now.brokers[i].fenced &&
            world.now_ms - world.heartbeat_ms[i] > world.session_ms) {
            TRACE("broker %d is fenced", i);
            model_fence(&world.controller, i);
        }
}

static void reassign(void)
{
    struct model_ids replicas = {.count = 0};
    int32_t first = (int32_t)dice_roll(&world.dice, (uint32_t)world.brokers);
    int32_t count = world.controller.now.partition.replicas.count;

    /* An election that a broker has just requested could take the new replica: see
     * broker/core/partition/README.md. */
    if (world.controller.now.partition.leader == METADATA_NO_LEADER)
        return;
    if (count > world.brokers)
        count = world.brokers;
    for (int32_t i = 0; i < count; i++)
        replicas.at[replicas.count++] = (first + i) % world.brokers;
    model_reassign(&world.controller, &replicas);
}

/* One disk's content at an earlier time. */
static struct {
    int32_t broker; /* -1: there is no backup */
    int32_t unclean_epoch;
    int64_t high_watermark;
    int32_t high_watermark_epoch;
    struct model_absences absences;
    struct model_log log;
} backup;

static void take_backup(const struct model_broker *broker)
{
    backup.broker = broker->id;
    backup.unclean_epoch = world.controller.unclean_epoch;
    backup.high_watermark = broker->checkpointed_high_watermark;
    backup.high_watermark_epoch = broker->high_watermark_epoch;
    backup.absences = broker->saved_absences;
    model_log_copy(&backup.log, &broker->log);
}

/* The broker gets its backup if it has one, and otherwise an empty disk. */
static void replace_disk(struct model_broker *broker)
{
    if (broker->up)
        model_broker_stop(broker, false);
    TRACE("broker %d gets %s disk", broker->id, backup.broker == broker->id ? "an old" : "an empty");
    broker->marker_epoch = -1;
    broker->checkpointed_high_watermark = 0;
    model_log_begin(&broker->log);
    if (dice_hit(&world.dice, 2)) /* otherwise the metadata is on another disk */
        broker->saved_absences = backup.broker == broker->id ? backup.absences : (struct model_absences){0};
    if (backup.broker != broker->id)
        return;
    model_log_copy(&broker->log, &backup.log);
    model_log_recover(&broker->log, false, &world.dice);
    broker->checkpointed_high_watermark = backup.high_watermark;
    broker->high_watermark_epoch = backup.high_watermark_epoch;
    world.has_forked |= backup.unclean_epoch != world.controller.unclean_epoch;
    backup.broker = -1;
}

static void cut_power(void)
{
    for (int i = 0; i < world.brokers; i++)
        if (world.broker[i].up && !dice_hit(&world.dice, 5))
            model_broker_stop(&world.broker[i], false);
}

static void break_something(void)
{
    struct model_broker *broker = &world.broker[dice_roll(&world.dice, (uint32_t)world.brokers)];
    int32_t other = (int32_t)dice_roll(&world.dice, (uint32_t)world.brokers + 1);
    int64_t until_ms = world.now_ms + dice_roll(&world.dice, dice_hit(&world.dice, 3) ? 50000 : 5000);

    switch (dice_roll(&world.dice, 16)) {
    case 0:
    case 1:
        if (broker->up)
            model_broker_stop(broker, false);
        break;
    case 2:
        broker->leaving = broker->up && broker->started;
        break;
    case 3:
        broker->paused_ms = until_ms;
        break;
    case 4:
        if (dice_hit(&world.dice, 3))
            broker->failed = broker->up;
        break;
    case 5:
        reassign();
        break;
    case 6:
        model_elect_preferred(&world.controller);
        break;
    case 7:
        if (broker->replication.role == REPLICA_LEADER && broker->up && !broker->failed &&
            broker->replication.high_watermark > broker->log.start_offset) /* DeleteRecords */
            model_log_raise_start(
                &broker->log,
                broker->log.start_offset +
                    dice_roll(&world.dice,
                              (uint32_t)(broker->replication.high_watermark - broker->log.start_offset) + 1));
        break;
    case 8:
        cut_power();
        break;
    case 9:
        if (world.is_durable)
            cut_power();
        else if (dice_hit(&world.dice, 2))
            take_backup(broker);
        else
            replace_disk(broker);
        break;
    case 10:
        if (!world.is_durable && dice_hit(&world.dice, 10))
            model_force_election();
        break;
    default:
        other = other == world.brokers ? CONTROLLER : other;
        world.link_down_ms[broker->id][other] = until_ms;
        if (!dice_hit(&world.dice, 4))
            world.link_down_ms[other][broker->id] = until_ms;
        break;
    }
}

/* ---- a run ---- */

/* Returns -1 if no delivery is due. */
static int next_delivery(void)
{
    int next = -1;

    if (world.now_ms < world.next_ms)
        return -1;
    world.next_ms = FREE;
    for (int i = 0; i < MESSAGES_MAX; i++) {
        const struct delivery *delivery = &world.deliveries[i];

        if (delivery->at_ms <= world.now_ms && (next < 0 || delivery->at_ms < world.deliveries[next].at_ms ||
                                                (delivery->at_ms == world.deliveries[next].at_ms &&
                                                 delivery->order < world.deliveries[next].order)))
            next = i;
        if (delivery->at_ms < world.next_ms)
            world.next_ms = delivery->at_ms;
    }
    return next;
}

static void deliver_due(void)
{
    static struct model_message message;

    for (int i; (i = next_delivery()) >= 0;) {
        int32_t to = world.messages[i].to;

        if (to != CONTROLLER && world.broker[to].paused_ms > world.now_ms) {
            world.deliveries[i].at_ms = world.broker[to].paused_ms; /* the message waits in the socket */
            continue;
        }
        message = world.messages[i];
        world.deliveries[i].at_ms = FREE;
        model_deliver(&message);
    }
}

/* Some disks are so slow that the followers overtake their leader. */
static void end_some_rounds(void)
{
    for (int i = 0; i < world.brokers; i++) {
        struct model_broker *broker = &world.broker[i];
        bool is_slow = (world.seed >> i & 1) != 0;

        if (broker->up && !broker->failed && broker->paused_ms <= world.now_ms &&
            dice_hit(&world.dice, is_slow ? 20 : 2))
            model_broker_sync(broker);
    }
}

static void run_until(int64_t end_ms)
{
    for (; world.now_ms < end_ms; world.now_ms += 5) {
        deliver_due();
        for (int i = 0; i < world.brokers; i++)
            if (world.now_ms >= world.broker[i].tick_ms && world.now_ms >= world.broker[i].paused_ms)
                model_broker_tick(&world.broker[i]);
        if (dice_hit(&world.dice, 10)) {
            struct model_broker *broker = &world.broker[dice_roll(&world.dice, (uint32_t)world.brokers)];

            if (broker->up && broker->paused_ms <= world.now_ms)
                model_broker_produce(broker);
        }
        if (world.is_durable)
            end_some_rounds();
        if (dice_hit(&world.dice, 100))
            fence_the_silent();
        if (!world.peace && dice_hit(&world.dice, 600))
            break_something();
    }
}

/* With `is_typical` there are three brokers with a replica each. */
static void begin_run(uint64_t seed, bool is_typical, bool is_durable)
{
    int replicas;

    world.seed = seed;
    world.dice = dice_of(seed);
    world.now_ms = 0;
    world.peace = false;
    world.is_durable = is_durable;
    world.brokers = 2 + (int)dice_roll(&world.dice, MODEL_BROKERS_MAX - 1);
    /* Timeouts shorter than Kafka's 9 s and 30 s make more events overlap. */
    world.session_ms = 500 + dice_roll(&world.dice, dice_hit(&world.dice, 3) ? 9000 : 2000);
    world.lag_max_ms = 500 + dice_roll(&world.dice, dice_hit(&world.dice, 3) ? 30000 : 3000);
    replicas = 1 + (int)dice_roll(&world.dice, (uint32_t)(world.brokers < 4 ? world.brokers : 4));
    model_begin(&world.controller, world.brokers, replicas, 1 + (int32_t)dice_roll(&world.dice, 3));
    world.controller.elects_uncleanly = dice_hit(&world.dice, 10) && !is_durable;
    if (is_typical) {
        world.brokers = 3;
        world.lag_max_ms += PEACE_LAG_MS;
        model_begin(&world.controller, 3, 3, 2);
    }
    world.controller.on_unclean_election = judge_unclean_election;
    world.forced_epoch = -1;
    world.has_forked = false;
    backup.broker = -1;
    memset(world.link_down_ms, 0, sizeof world.link_down_ms);
    memset(world.proposal_ms, 0, sizeof world.proposal_ms);
    memset(world.published, 0, sizeof world.published);
    world.published_end = world.acknowledged_end = 0;
    world.published_since = -1;
    world.next_ms = FREE;
    for (int i = 0; i < MESSAGES_MAX; i++)
        world.deliveries[i].at_ms = FREE;
    for (int i = 0; i < world.brokers; i++) {
        model_broker_begin(&world.broker[i], i);
        world.heartbeat_ms[i] = 0;
    }
}

/* After the faults have ended, all replicas must be in sync and equal. */
static void judge_peace(void)
{
    const struct model_partition *partition = &world.controller.now.partition;
    const struct model_broker *leader = &world.broker[partition->leader < 0 ? 0 : partition->leader];

    if (partition->leader < 0)
        judge_fails("there is no leader in the end", leader);
    if (partition->isr.count != partition->replicas.count)
        judge_fails("not all replicas are in sync in the end", leader);
    if (leader->replication.role != REPLICA_LEADER || leader->pending_ack_count > 20)
        judge_fails("the leader does not serve in the end", leader);
    if (leader->replication.high_watermark < world.published_end ||
        model_log_history(&leader->log, world.published_end) != world.published[world.published_end])
        judge_fails("records are lost in the end", leader);
}

/* A follower that heartbeats but does not fetch must leave the ISR. */
static void judge_laggard(void)
{
    int32_t leader = world.controller.now.partition.leader;
    const struct model_ids *isr = &world.controller.now.partition.isr;
    int32_t laggard = isr->at[0] == leader ? isr->at[isr->count - 1] : isr->at[0];

    if (leader < 0 || laggard == leader)
        return;
    world.link_down_ms[laggard][leader] = FREE;
    run_until(world.now_ms + world.lag_max_ms + 5000);
    if (world.controller.now.partition.leader == leader && model_ids_have(isr, laggard))
        judge_fails("a lagging follower stays in the ISR", &world.broker[laggard]);
}

static void run_seed(uint64_t seed, bool is_durable)
{
    fprintf(stderr, "PENSTOCK_SEED=%" PRIu64 "\n", seed);
    begin_run(seed, false, is_durable);
    run_until(CHAOS_MS);
    world.peace = true;
    if (world.lag_max_ms < PEACE_LAG_MS)
        world.lag_max_ms = PEACE_LAG_MS;
    memset(world.link_down_ms, 0, sizeof world.link_down_ms);
    for (int i = 0; i < world.brokers; i++) {
        struct model_broker *broker = &world.broker[i];

        broker->paused_ms = 0;
        broker->env.lag_max_ms = world.lag_max_ms;
        if (broker->failed && broker->up)
            model_broker_stop(broker, false);
    }
    run_until(CHAOS_MS + PEACE_MS);
    judge_peace();
    judge_laggard();
    for (int i = 0; i < world.brokers; i++)
        isr_free(&world.broker[i].replication);
}

static void what_was_acknowledged_stays(void **state)
{
    const char *first = getenv("PENSTOCK_SEED");
    const char *wanted = getenv("PENSTOCK_CRASHES");
    uint64_t seed = first != NULL    ? strtoull(first, NULL, 10)
                    : wanted != NULL ? (uint64_t)time(NULL) * 1000003u
                                     : 1;
    long runs = wanted != NULL ? strtol(wanted, NULL, 10) / 10 : first != NULL ? 1 : RUNS_DEFAULT;

    (void)state;
    world.verbose = first != NULL && wanted == NULL;
    for (; runs > 0; runs--, seed++) {
        run_seed(seed, false);
        if (seed % 3 == 0)
            run_seed(seed, true);
    }
    world.verbose = false;
    printf("%u records acknowledged, %u crashes, %u elections by comparison, %u of them without a replica\n",
           world.acknowledged, world.crashes, world.compared, world.covered);
}

/* ---- an outage while one of three brokers is away ---- */

static void run_for(int64_t ms)
{
    run_until(world.now_ms + ms);
}

/* The broker is paused, cut off from the controller, killed or stopped, until call_back. */
static void send_away(struct model_broker *broker)
{
    switch (dice_roll(&world.dice, 4)) {
    case 0:
        broker->paused_ms = FREE;
        return;
    case 1:
        world.link_down_ms[broker->id][CONTROLLER] = world.link_down_ms[CONTROLLER][broker->id] = FREE;
        return;
    default:
        if (broker->up)
            model_broker_stop(broker, dice_hit(&world.dice, 2));
        broker->starts_ms = FREE;
    }
}

static void call_back(struct model_broker *broker)
{
    broker->paused_ms = broker->starts_ms = 0;
    memset(world.link_down_ms, 0, sizeof world.link_down_ms);
}

static struct model_broker *begin_absence(uint64_t seed, int32_t min_in_sync)
{
    struct model_broker *away = &world.broker[seed % 3];

    begin_run(seed, true, false);
    world.controller.min_in_sync = min_in_sync;
    world.peace = true;
    run_for(3000);
    send_away(away);
    return away;
}

static void crash_others(const struct model_broker *away, bool replaces_disks)
{
    for (int i = 0; i < world.brokers; i++) {
        if (i != away->id && replaces_disks)
            replace_disk(&world.broker[i]);
        else if (i != away->id)
            model_broker_stop(&world.broker[i], false);
    }
    run_for(50000);
}

static void end_absence(struct model_broker *away)
{
    call_back(away);
    run_for(40000);
    judge_peace();
    for (int i = 0; i < world.brokers; i++)
        isr_free(&world.broker[i].replication);
}

static void an_election_does_not_wait_for_a_broker_that_left_long_ago(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= ABSENCE_RUNS / 4; seed++) {
        struct model_broker *away = begin_absence(seed, 2);

        run_for(45000);
        crash_others(away, false);
        if (world.controller.now.partition.leader < 0)
            judge_fails("the partition waits for a broker that left long ago", away);
        end_absence(away);
    }
}

/* The power fails before the others have synced what the absent broker has. */
static void an_election_waits_for_a_broker_that_has_just_left(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= ABSENCE_RUNS; seed++) {
        struct model_broker *away = begin_absence(seed, 2);

        run_for(world.session_ms + dice_roll(&world.dice, 3000));
        crash_others(away, false);
        end_absence(away);
    }
}

/* The others keep only the records that their notes require. */
static void the_shortest_log_that_is_accepted_has_the_committed_records(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= ABSENCE_RUNS; seed++) {
        struct model_broker *away = begin_absence(seed, 2 + (int32_t)(seed % 2));
        int64_t end_offset = INT64_MAX;

        run_for(world.session_ms + 5000);
        for (int i = 0; i < world.brokers; i++)
            if (world.broker[i].saved_absences.is_noted[away->id])
                end_offset = min_i64(end_offset, world.broker[i].saved_absences.of[away->id].end_offset);
        for (int i = 0; i < world.brokers; i++)
            if (i != away->id && end_offset < world.broker[i].log.end_offset)
                model_log_truncate(&world.broker[i].log, end_offset);
        crash_others(away, false);
        end_absence(away);
    }
}

static void a_backup_from_an_earlier_absence_proves_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= ABSENCE_RUNS / 4; seed++) {
        struct model_broker *away = begin_absence(seed, 2);

        run_for(15000);
        take_backup(&world.broker[(away->id + 1) % 3]);
        call_back(away);
        run_for(15000);
        send_away(away);
        run_for(15000);
        crash_others(away, true);
        end_absence(away);
    }
}

/* ---- a power cut of a durable cluster ---- */

/* Before some cuts a broker is away, or the leader has just changed. */
static void a_power_cut_of_all_durable_brokers_loses_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= OUTAGE_RUNS; seed++) {
        struct model_broker *away = &world.broker[seed % 3];

        begin_run(seed, true, true);
        world.peace = true;
        run_for(10000);
        if (world.acknowledged_end == 0)
            judge_fails("nothing is acknowledged", away);
        if (dice_hit(&world.dice, 3))
            send_away(away);
        else if (dice_hit(&world.dice, 2))
            away->leaving = true;
        run_for(dice_roll(&world.dice, 2 * (uint32_t)world.session_ms));
        for (int i = 0; i < world.brokers; i++)
            if (world.broker[i].up)
                model_broker_stop(&world.broker[i], false);
        run_for(35000);
        end_absence(away);
    }
}

static int free_logs(void **state)
{
    (void)state;
    for (int i = 0; i < MODEL_BROKERS_MAX; i++)
        model_log_free(&world.broker[i].log);
    model_log_free(&backup.log);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_acknowledged_stays),
        cmocka_unit_test(an_election_does_not_wait_for_a_broker_that_left_long_ago),
        cmocka_unit_test(an_election_waits_for_a_broker_that_has_just_left),
        cmocka_unit_test(the_shortest_log_that_is_accepted_has_the_committed_records),
        cmocka_unit_test(a_backup_from_an_earlier_absence_proves_nothing),
        cmocka_unit_test(a_power_cut_of_all_durable_brokers_loses_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, free_logs);
}
