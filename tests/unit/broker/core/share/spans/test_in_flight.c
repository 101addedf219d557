/* The in-flight records and their stored state against a model, a plain array with one cell for each offset.
 * Members acquire, acknowledge and disconnect at random, while locks run out, the log is compacted and
 * trimmed, and the leader restarts. The seed of a failure is printed. */
#include "broker/core/share/spans/in_flight.h"

#include "protocol/error_codes.h"
#include "tests/sim/dice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define OFFSETS 300
#define MEMBERS 3
#define SEEDS   200
#define STEPS   400

struct cell {
    int state;
    int count;
    uint64_t owner;
    int64_t due_ms;
};

struct world {
    uint64_t seed;
    struct dice dice;
    int64_t now_ms;
    struct delivery_rules rules;
    struct share_counts counts;
    struct in_flight flight;
    int64_t stored_start;
    struct state_batches stored;
    /* the model */
    struct cell cells[OFFSETS];
    struct cell durable[OFFSETS];
    int64_t end;
};

#define CHECK(world, condition)                                                                              \
    do {                                                                                                     \
        if (!(condition))                                                                                    \
            fail_msg("seed %llu: %s", (unsigned long long)(world)->seed, #condition);                        \
    } while (0)

static int64_t roll(struct world *world, int64_t sides)
{
    return dice_roll(&world->dice, (uint32_t)sides);
}

static bool is_cell_finished(const struct cell *cell)
{
    return cell->state == RECORD_ACKNOWLEDGED || cell->state == RECORD_ARCHIVED;
}

static bool is_cell_skipped(const struct cell *cell)
{
    return cell->state == RECORD_ARCHIVED && cell->count == 0;
}

static int64_t model_start(const struct world *world)
{
    int64_t start = 0;

    while (start < world->end && is_cell_finished(&world->cells[start]))
        start++;
    return start;
}

static void model_give_up(const struct world *world, struct cell *cell)
{
    *cell = (struct cell){world->rules.has_dead_letters ? RECORD_ARCHIVING : RECORD_ARCHIVED, cell->count};
}

static void model_release(const struct world *world, struct cell *cell, bool backs_off)
{
    int64_t backoff_ms =
        !backs_off || world->rules.backoff_count == 0 ? 0 : world->rules.backoff_ms[cell->count > 1];

    if (cell->count >= world->rules.delivery_count_limit)
        model_give_up(world, cell);
    else
        *cell = (struct cell){RECORD_AVAILABLE, cell->count, 0,
                              backoff_ms == 0 ? 0 : world->now_ms + backoff_ms + 1};
}

static void compare_with_model(struct world *world)
{
    struct in_flight *flight = &world->flight;
    int64_t by_state[RECORD_ARCHIVED + 1] = {0};
    int64_t ready = 0;
    int64_t entries = 0;
    int64_t next_due_ms = INT64_MAX;

    in_flight_settle(flight);
    CHECK(world, flight->start == model_start(world) && flight->end == world->end && !flight->is_broken);
    for (int64_t offset = flight->start; offset < flight->end; offset++) {
        const struct span *span = in_flight_find(flight, offset);
        const struct cell *cell = &world->cells[offset];

        CHECK(world,
              span->first <= offset && span->state == cell->state && span->delivery_count == cell->count);
        CHECK(world, span->owner == cell->owner && span->due_ms == cell->due_ms);
        by_state[cell->state]++;
        ready += cell->state == RECORD_AVAILABLE && cell->due_ms == 0;
        entries += !is_cell_finished(cell) || span->first == offset;
        if (cell->due_ms != 0 && cell->due_ms < next_due_ms)
            next_due_ms = cell->due_ms;
    }
    CHECK(world,
          memcmp(by_state, flight->by_state, sizeof by_state) == 0 && flight->next_due_ms == next_due_ms);
    CHECK(world, flight->ready == ready && flight->delayed == by_state[RECORD_AVAILABLE] - ready);
    CHECK(world, flight->entries == entries && (flight->is_dirty || world->stored.count <= entries));
}

/* Returns false if there is nothing to acquire. */
static bool acquire_some(struct world *world, uint64_t owner)
{
    const struct span *span = in_flight_next(&world->flight, world->flight.start, SPAN_READY);
    int64_t first = model_start(world);
    int64_t last;

    while (first < world->end &&
           (world->cells[first].state != RECORD_AVAILABLE || world->cells[first].due_ms != 0))
        first++;
    CHECK(world, first == (span == NULL ? world->end : span->first));
    if (span == NULL && (first == OFFSETS || in_flight_room(&world->flight) <= 0))
        return false;
    last = first + roll(world, 12);
    last = span != NULL && last > span->last ? span->last : last < OFFSETS ? last : OFFSETS - 1;
    CHECK(world, in_flight_acquire(&world->flight, first, last, owner, world->now_ms) ==
                     world->cells[first].count + 1);
    for (int64_t offset = first; offset <= last; offset++) {
        CHECK(world,
              !is_cell_finished(&world->durable[offset]) && world->durable[offset].state != RECORD_ARCHIVING);
        world->cells[offset] = (struct cell){RECORD_ACQUIRED, world->cells[offset].count + 1, owner,
                                             world->now_ms + world->rules.lock_duration_ms};
    }
    world->end = last >= world->end ? last + 1 : world->end;
    return true;
}

static void model_acknowledge(struct world *world, struct cell *cell, int8_t type)
{
    if (type == ACK_RELEASE)
        model_release(world, cell, true);
    else if (type == ACK_REJECT)
        model_give_up(world, cell);
    else if (type == ACK_RENEW)
        cell->due_ms = world->now_ms + world->rules.lock_duration_ms;
    else
        *cell = (struct cell){type == ACK_ACCEPT ? RECORD_ACKNOWLEDGED : RECORD_ARCHIVED, cell->count};
}

/* Most ranges belong to one member, and some reach too far. */
static void acknowledge_some(struct world *world)
{
    int64_t start = model_start(world);
    int8_t types[2][8];
    struct ack_batch batches[2];
    uint32_t count = 1 + (uint32_t)roll(world, 2);
    int64_t at = start + roll(world, world->end - start + 1) - (start > 0);
    uint64_t owner = at < OFFSETS && world->cells[at].owner != 0 ? world->cells[at].owner : 1;
    bool is_valid = true;

    for (uint32_t i = 0; i < count; i++) {
        int32_t size = 1 + (int32_t)roll(world, 1 + roll(world, 8));

        batches[i] = (struct ack_batch){at, at + size - 1, types[i], roll(world, 2) ? size : 1};
        for (int32_t k = 0; k < size; k++, at++) {
            types[i][k] = (int8_t)(roll(world, 2) ? ACK_ACCEPT : roll(world, ACK_RENEW + 1));
            is_valid &=
                at < start ||
                (at < world->end && (world->cells[at].owner == owner || is_cell_skipped(&world->cells[at])));
        }
        at += roll(world, 2);
    }
    CHECK(world, ack_batches_are_valid(batches, count, ACK_RENEW));
    CHECK(world, (in_flight_acknowledge(&world->flight, owner, batches, count, world->now_ms) ==
                  KAFKA_NONE) == is_valid);
    for (uint32_t i = 0; i < count && is_valid; i++) {
        for (at = batches[i].first; at <= batches[i].last; at++) {
            if (world->cells[at].state == RECORD_ACQUIRED)
                model_acknowledge(world, &world->cells[at],
                                  types[i][batches[i].type_count == 1 ? 0 : at - batches[i].first]);
        }
    }
}

static void disconnect(struct world *world, uint64_t owner)
{
    in_flight_release_all(&world->flight, owner, world->now_ms);
    for (int64_t offset = 0; offset < world->end; offset++) {
        if (world->cells[offset].owner == owner)
            model_release(world, &world->cells[offset], false);
    }
}

static void pass_time(struct world *world, int64_t ms)
{
    world->now_ms += ms;
    in_flight_tick(&world->flight, world->now_ms);
    for (struct cell *cell = world->cells; cell < world->cells + world->end; cell++) {
        if (cell->due_ms == 0 || cell->due_ms > world->now_ms)
            continue;
        cell->due_ms = 0;
        if (cell->state == RECORD_ACQUIRED)
            model_release(world, cell, true);
    }
}

/* Compaction removes offsets anywhere, and retention those at the start. */
static void remove_records(struct world *world)
{
    int64_t start = model_start(world);
    int64_t first = roll(world, 4) == 0 ? start : start + roll(world, world->end - start + 1);
    int64_t last = first + roll(world, 6);

    last = last < OFFSETS ? last : OFFSETS - 1;
    in_flight_skip(&world->flight, first, last);
    for (int64_t offset = first; offset <= last; offset++) {
        if (world->cells[offset].state == RECORD_AVAILABLE)
            world->cells[offset] = (struct cell){RECORD_ARCHIVED, world->cells[offset].count};
    }
    world->end = last >= world->end ? last + 1 : world->end;
}

static void write_dead_letters(struct world *world, int64_t last)
{
    in_flight_archive(&world->flight, 0, last);
    for (int64_t offset = 0; offset <= last; offset++) {
        if (world->cells[offset].state == RECORD_ARCHIVING)
            world->cells[offset].state = RECORD_ARCHIVED;
    }
}

static void store(struct world *world)
{
    uint32_t count;
    struct state_batch *changes = in_flight_take_changes(&world->flight, &count);

    world->stored_start = world->flight.start;
    CHECK(world, state_batches_are_valid(world->stored_start, changes, count));
    CHECK(world, state_batches_merge(&world->stored, changes, count, world->stored_start) == PST_OK);
    free(changes);
    for (int64_t offset = 0; offset < OFFSETS; offset++) {
        const struct cell *cell = &world->cells[offset];

        world->durable[offset] = cell->state == RECORD_ACQUIRED
                                     ? (struct cell){RECORD_AVAILABLE, cell->count - 1}
                                     : (struct cell){cell->state, cell->count, 0, cell->due_ms};
    }
}

static void restart(struct world *world)
{
    in_flight_free(&world->flight);
    world->flight = (struct in_flight){.rules = &world->rules, .counts = &world->counts};
    in_flight_load(&world->flight, world->stored_start, world->stored.at, world->stored.count, OFFSETS);
    memcpy(world->cells, world->durable, sizeof world->cells);
    world->end = OFFSETS;
    while (world->end > 0 && world->cells[world->end - 1].state == RECORD_AVAILABLE &&
           world->cells[world->end - 1].count == 0)
        world->end--;
    pass_time(world, 0); /* the end of a back-off is not stored */
}

static void take_step(struct world *world)
{
    int64_t step = roll(world, 40);

    if (step < 10)
        acquire_some(world, 1 + (uint64_t)roll(world, MEMBERS));
    else if (step < 27)
        acknowledge_some(world);
    else if (step < 31)
        store(world);
    else if (step < 35)
        pass_time(world, roll(world, 30));
    else if (step == 35)
        disconnect(world, 1 + (uint64_t)roll(world, MEMBERS));
    else if (step == 36)
        remove_records(world);
    else if (step < 39)
        write_dead_letters(world, roll(world, OFFSETS));
    else
        restart(world);
    compare_with_model(world);
}

/* Whatever has happened, every record is finished or can still be delivered. */
static void drain(struct world *world)
{
    for (int round = 0; world->flight.start < OFFSETS; round++) {
        CHECK(world, round < 20 * OFFSETS);
        if (!acquire_some(world, 1)) {
            pass_time(world, 1000);
            write_dead_letters(world, OFFSETS - 1);
        }
        compare_with_model(world);
    }
    store(world);
    CHECK(world, world->stored.count == 0);
}

static void the_spans_agree_with_an_array(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world = {.seed = seed, .dice = dice_of(seed), .now_ms = 1};

        world.rules = (struct delivery_rules){.lock_duration_ms = 200,
                                              .delivery_count_limit = 2 + (int32_t)(seed % 4),
                                              .max_record_locks = 60,
                                              .has_dead_letters = seed % 3 == 0,
                                              .backoff_count = seed % 5 < 2 ? 2 : 0,
                                              .backoff_ms = {(int32_t)(seed % 5) * 10, 40}};
        restart(&world);
        for (unsigned step = 0; step < STEPS; step++)
            take_step(&world);
        drain(&world);
        in_flight_free(&world.flight);
        free(world.stored.at);
    }
}

static void batches_in_any_order_merge_by_kafkas_rule(void **state)
{
    struct dice dice = dice_of(1);

    (void)state;
    for (unsigned round = 0; round < 2000; round++) {
        int rank[40] = {0}; /* 1 + 5 * count + state */
        struct state_batch batches[12] = {0};
        struct state_batches merged = {0};
        uint32_t older = dice_roll(&dice, 12);
        int64_t start = (int64_t)dice_roll(&dice, 12) - 1;

        for (struct state_batch *batch = batches; batch < batches + 12; batch++) {
            batch->first_offset = dice_roll(&dice, 32);
            batch->last_offset = batch->first_offset + dice_roll(&dice, 8);
            batch->delivery_state = (int8_t)(2 * dice_roll(&dice, 3));
            batch->delivery_count = (int16_t)dice_roll(&dice, 3);
            for (int64_t at = batch->first_offset > start ? batch->first_offset : start;
                 at <= batch->last_offset; at++) {
                int own = 1 + 5 * batch->delivery_count + batch->delivery_state;

                rank[at] = own > rank[at] ? own : rank[at];
            }
        }
        assert_int_equal(state_batches_merge(&merged, batches, older, -1), PST_OK);
        assert_int_equal(state_batches_merge(&merged, batches + older, 12 - older, start), PST_OK);
        for (const struct state_batch *batch = merged.at; batch < merged.at + merged.count; batch++) {
            int own = 1 + 5 * batch->delivery_count + batch->delivery_state;

            assert_true(batch == merged.at || batch[-1].last_offset < batch->first_offset);
            assert_int_not_equal(rank[batch->last_offset + 1], own);
            for (int64_t at = batch->first_offset; at <= batch->last_offset; at++) {
                assert_int_equal(rank[at], own);
                rank[at] = 0;
            }
        }
        for (unsigned at = 0; at < 40; at++)
            assert_int_equal(rank[at], 0);
        free(merged.at);
    }
}

static void a_long_list_is_changed_in_place_with_the_same_result(void **state)
{
    struct dice dice = dice_of(2);
    struct state_batches list = {0};
    struct state_batches copied = {0};
    unsigned moves = 0;

    (void)state;
    for (int64_t start = 0; start < 5000; start++) {
        uintptr_t before = (uintptr_t)list.at;
        struct state_batch changes[4] = {0};
        uint32_t count = dice_roll(&dice, 5);
        int64_t at = start - start % 50 + dice_roll(&dice, 4000);

        for (uint32_t i = 0; i < count; i++) {
            changes[i].first_offset = at + dice_roll(&dice, 3);
            changes[i].last_offset = changes[i].first_offset + dice_roll(&dice, start % 20 == 0 ? 60 : 3);
            changes[i].delivery_state = (int8_t)(2 * dice_roll(&dice, 3));
            changes[i].delivery_count = (int16_t)dice_roll(&dice, 3);
            changes[i].lock_owner = dice_roll(&dice, 2);
            at = changes[i].last_offset + 1;
        }
        copied.capacity = copied.count;
        assert_int_equal(state_batches_merge(&copied, changes, count, start), PST_OK);
        assert_int_equal(state_batches_merge(&list, changes, count, start), PST_OK);
        moves += (uintptr_t)list.at != before;
        assert_int_equal(list.count, copied.count);
        for (uint32_t i = 0; i < list.count; i++) {
            const struct state_batch *one = &list.at[i];
            const struct state_batch *other = &copied.at[i];

            assert_true(one->first_offset == other->first_offset && one->last_offset == other->last_offset &&
                        one->delivery_state == other->delivery_state &&
                        one->delivery_count == other->delivery_count && one->lock_owner == other->lock_owner);
        }
    }
    assert_true(moves < 500);
    free(list.at);
    free(copied.at);
}

/* Takes all ready records, and lets their locks end. Returns their number. */
static int64_t lose_ready_records(struct world *world)
{
    int64_t count = world->flight.ready;
    const struct span *span;

    while ((span = in_flight_next(&world->flight, world->flight.start, SPAN_READY)) != NULL)
        in_flight_acquire(&world->flight, span->first, span->last, 1, world->now_ms);
    in_flight_tick(&world->flight, world->now_ms += world->rules.lock_duration_ms);
    in_flight_settle(&world->flight);
    return count;
}

static void a_queue_spreads_the_records_of_a_lost_session_and_counts_an_interrupted_delivery(void **state)
{
    struct crash_isolation isolation = {0};
    struct world world = {.now_ms = 1,
                          .rules = {.lock_duration_ms = 200,
                                    .delivery_count_limit = 3,
                                    .isolation = &isolation,
                                    .backoff_count = 1,
                                    .backoff_ms = {1000}}};
    struct in_flight *flight = &world.flight;

    (void)state;
    restart(&world);
    in_flight_acquire(flight, 0, OFFSETS - 1, 1, world.now_ms);
    in_flight_lose_all(flight, 1, world.now_ms);
    in_flight_tick(flight, world.now_ms += 1250);
    assert_in_range(flight->delayed, OFFSETS / 3, 2 * OFFSETS / 3);
    in_flight_tick(flight, world.now_ms += 251);
    assert_int_equal(in_flight_acquire(flight, 0, 0, 2, world.now_ms), 2);
    in_flight_settle(flight);
    store(&world);
    restart(&world);
    assert_int_equal(flight->suspects, 1);
    assert_int_equal(flight->ready, OFFSETS - 1);
    in_flight_free(flight);
    free(world.stored.at);
}

static void a_queue_spreads_lost_records_and_limits_their_wait_for_the_last_delivery(void **state)
{
    struct crash_isolation isolation = {0};
    struct world world = {.now_ms = 1,
                          .rules = {.lock_duration_ms = 200,
                                    .delivery_count_limit = 3,
                                    .isolation = &isolation,
                                    .backoff_count = 1,
                                    .backoff_ms = {1000}}};
    struct in_flight *flight = &world.flight;
    int64_t deadline_ms;

    (void)state;
    restart(&world);
    in_flight_extend(flight, OFFSETS - 1);
    for (int delivery = 1; delivery <= 2; delivery++) {
        assert_int_equal(lose_ready_records(&world), OFFSETS);
        in_flight_tick(flight, world.now_ms += 1000);
        assert_int_equal(flight->delayed, OFFSETS);
        in_flight_tick(flight, world.now_ms += 250);
        assert_in_range(flight->delayed, OFFSETS / 3, 2 * OFFSETS / 3);
        in_flight_tick(flight, world.now_ms += 251);
        assert_int_equal(flight->delayed, 0);
    }
    in_flight_defer_suspects(flight, world.now_ms);
    in_flight_settle(flight);
    store(&world);
    restart(&world);
    assert_int_equal(flight->suspects, OFFSETS); /* the wait has not become a back-off */

    deadline_ms = world.now_ms + 10 * 200;
    while (world.now_ms < deadline_ms) {
        in_flight_admit_suspect(flight);
        in_flight_defer_suspects(flight, world.now_ms);
        assert_int_equal(flight->delayed, 0);
        assert_int_equal(lose_ready_records(&world), 1);
    }
    assert_int_equal(lose_ready_records(&world), OFFSETS - 10);
    assert_int_equal(flight->start, OFFSETS);
    assert_int_equal(world.counts.delivered, 3 * OFFSETS);
    in_flight_free(flight);
    free(world.stored.at);
}

static void a_job_whose_deliveries_all_end_in_restarts_becomes_a_dead_letter(void **state)
{
    struct crash_isolation isolation = {0};
    struct world world = {.now_ms = 1,
                          .rules = {.lock_duration_ms = 200,
                                    .delivery_count_limit = 2,
                                    .has_dead_letters = true,
                                    .isolation = &isolation}};
    struct in_flight *flight = &world.flight;

    (void)state;
    restart(&world);
    for (int delivery = 1; delivery <= 2; delivery++) {
        assert_int_equal(in_flight_acquire(flight, 0, 0, 1, world.now_ms), delivery);
        in_flight_settle(flight);
        store(&world);
        restart(&world);
        in_flight_tick(flight, world.now_ms);
        assert_int_equal(flight->ready, delivery == 1);
        assert_int_equal(flight->by_state[RECORD_ARCHIVING], delivery == 2);
    }
    in_flight_free(flight);
    free(world.stored.at);
}

static void a_lost_worker_costs_no_other_worker_its_job(void **state)
{
    struct crash_isolation isolation = {0};
    struct world world = {
        .now_ms = 1000,
        .rules = {.lock_duration_ms = 200, .delivery_count_limit = 5, .isolation = &isolation}};
    struct in_flight *flight = &world.flight;

    (void)state;
    restart(&world);
    in_flight_acquire(flight, 0, 0, 1, world.now_ms);
    in_flight_acquire(flight, 1, 2, 2, world.now_ms);
    in_flight_lose_all(flight, 2, world.now_ms);
    assert_int_equal(in_flight_find(flight, 0)->owner, 1);
    assert_int_equal(flight->ready, 2);
    in_flight_free(flight);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_spans_agree_with_an_array),
        cmocka_unit_test(a_queue_spreads_the_records_of_a_lost_session_and_counts_an_interrupted_delivery),
        cmocka_unit_test(a_queue_spreads_lost_records_and_limits_their_wait_for_the_last_delivery),
        cmocka_unit_test(batches_in_any_order_merge_by_kafkas_rule),
        cmocka_unit_test(a_long_list_is_changed_in_place_with_the_same_result),
        cmocka_unit_test(a_job_whose_deliveries_all_end_in_restarts_becomes_a_dead_letter),
        cmocka_unit_test(a_lost_worker_costs_no_other_worker_its_job),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
