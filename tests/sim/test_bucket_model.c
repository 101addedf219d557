/* The rules of broker/services/backup/README.md, under crashes, restores, clones, old copies, elections and a
 * faulty store. PENSTOCK_BUCKET_SEEDS sets the number of random histories, and PENSTOCK_ROUNDS_PER_DAY the
 * pace of the year. */
#include "broker/services/backup/bucket_edits.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "tests/sim/bucket_world.h"

#include <fnmatch.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define HISTORIES  3
#define STEPS      150
#define ROUNDS_MAX 4096

/* A manifest that a broker has reported as published. */
struct known_round {
    struct manifest_name name;
    struct manifest_name base;
    int64_t period_ms;
    bool has_segments;
};

static struct model {
    uint64_t seed;
    struct world_history histories[HISTORIES];
    bool is_shelved[HISTORIES]; /* a copy of the disks that has not been started */
    bool has_clones;
    bool has_wrong_clock;
    bool was_full; /* an expired round may then lose its segments before its manifest */
    struct known_round rounds[ROUNDS_MAX];
    size_t round_count;
    unsigned depth;
    const char *awaited;
    void (*act)(void);
    struct manifest_index index;
    struct store_error error;
} model;

static struct world_history *const original = &model.histories[0], *const copy = &model.histories[1];

static unsigned roll(unsigned sides)
{
    return dice_roll(&memory.dice, sides);
}

static unsigned setting_or(const char *name, unsigned usual)
{
    const char *text = getenv(name);

    return text == NULL ? usual : (unsigned)strtoul(text, NULL, 10);
}

static void try_round(struct world_node *node)
{
    const struct publisher *publisher = &node->publisher;

    if (node->is_busy || world_round(node) != PST_OK)
        return;
    assert_true(model.round_count < ROUNDS_MAX);
    model.rounds[model.round_count++] =
        (struct known_round){publisher->last.name, publisher->note.base, node->history->period_ms,
                             !model.has_clones || !node->history->was_silent};
}

static void publish(struct world_history *history)
{
    for (unsigned i = 0; i < history->node_count; i++)
        try_round(&history->nodes[i]);
}

static void append(struct world_history *history)
{
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        history->topics[i].end += 10;
}

static void expire_all(struct world_history *history)
{
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        world_expire(&history->topics[i], history->topics[i].end);
}

static void run_for_days(struct world_history *history, unsigned days)
{
    for (unsigned i = 0; i < days; i++) {
        memory.now_ms += WORLD_DAY_MS;
        publish(history);
        world_sweep(&history->nodes[0]);
    }
}

/* The bucket begins with a segment, and with packs from before and after a full manifest. */
static void open_model(uint64_t seed, unsigned node_count)
{
    memory_store_open(seed);
    memset(&model, 0, sizeof model);
    model.seed = seed;
    model.index = (struct manifest_index){memory.store, WORLD_CLUSTER};
    world_begin(original, node_count);
    for (int i = 0; i < 2; i++) {
        world_upload(original, 0);
        append(original);
        publish(original);
    }
}

static void start_clone(void)
{
    model.has_clones = true;
    world_clone(original, copy);
}

/* ---- checks ---- */

/* Each round stays for its period, and is whole for as long as it stays. */
static void check_rounds(void)
{
    for (size_t i = model.round_count; i > 0; i--) {
        struct known_round *round = &model.rounds[i - 1];
        bool is_due = memory.now_ms - round->name.time_ms >=
                      (model.has_wrong_clock ? round->period_ms * 3 / 4 : round->period_ms);
        struct bucket_manifest manifest;
        enum pst_status status = bucket_manifest_get(memory.store, WORLD_CLUSTER, &round->base, &round->name,
                                                     &manifest, &model.error);

        if (status == PST_OK) {
            world_expect_whole(&manifest, round->has_segments && !(model.was_full && is_due));
        } else {
            assert_true(status == PST_NOT_FOUND && (!round->has_segments || is_due));
            *round = model.rounds[--model.round_count];
        }
        bucket_manifest_free(&manifest);
    }
}

static void close_model(void)
{
    assert_null(model.awaited);
    check_rounds();
    for (unsigned i = 0; i < HISTORIES; i++)
        world_end(&model.histories[i]);
    manifest_index_free(&model.index);
    memory_store_close();
}

static enum pst_status choose(struct run_id *head, int64_t at_ms, struct run_ids *ret)
{
    assert_int_equal(manifest_index_read(&model.index, &model.error), PST_OK);
    return manifest_index_choose(&model.index, &(struct run_ids){head, head != NULL}, at_ms, ret,
                                 &model.error);
}

/* A restore takes the last manifest of each broker of this history, and gets every partition's end. */
static void expect_restore_of(struct world_history *history, bool names_head)
{
    struct run_ids chosen;

    assert_int_equal(
        choose(names_head ? &history->nodes[0].publisher.last.name.id : NULL, INT64_MAX, &chosen), PST_OK);
    assert_int_equal(chosen.count, history->node_count);
    for (unsigned topic = 0; topic < WORLD_TOPICS; topic++) {
        const struct manifest_log *best = NULL;

        for (unsigned i = 0; i < history->node_count; i++) {
            const struct bucket_manifest *last = &history->nodes[i].publisher.last;
            const struct manifest_log *log = bucket_manifest_find(last, &history->topics[topic].id, 0);

            assert_true(run_ids_has(&chosen, last->name.id));
            best = manifest_log_outranks(log, best) ? log : best;
        }
        assert_int_equal(manifest_log_saved_end(best), history->topics[topic].end);
    }
    free(chosen.at);
}

static void forget_other_heads(const struct world_history *history)
{
    assert_int_equal(manifest_index_read(&model.index, &model.error), PST_OK);
    for (size_t i = 0; i < model.index.series_count; i++) {
        const struct manifest_series *series = &model.index.series[i];

        if (series->is_kept || (manifest_series_is_head(series) &&
                                series->base.run != history->nodes[series->header.node_id].publisher.run))
            assert_int_equal(bucket_forget(&model.index, series->last->name.id, memory.now_ms, &model.error),
                             PST_OK);
    }
}

/* ---- random histories ---- */

static void change_copies(struct world_history *history)
{
    unsigned index = 1 + roll(HISTORIES - 1);
    struct world_history *other = &model.histories[index];

    if (other->node_count == 0) {
        world_clone(history, other);
        other->was_silent |= history->period_ms == 0;
        other->period_ms = roll(3) == 0 ? 0 : WORLD_PERIOD_MS;
        other->host = roll(2) == 0 ? "staging" : other->host;
        model.is_shelved[index] = roll(2) == 0;
    } else if (model.is_shelved[index]) {
        model.is_shelved[index] = false;
    } else if (model.depth == 0) {
        world_end(other);
    }
}

static void take_step(void)
{
    unsigned index = roll(HISTORIES), slot = roll(WORLD_TOPICS), step = roll(24);
    struct world_history *history = model.histories[index].node_count > 0 && !model.is_shelved[index]
                                        ? &model.histories[index]
                                        : original;
    struct world_node *node = &history->nodes[roll(history->node_count)];
    struct world_topic *topic = &history->topics[slot];

    topic->end += roll(20);
    if (step < 9) {
        try_round(node);
    } else if (step < 13) {
        world_sweep(node);
    } else if (step < 16) {
        world_upload(history, slot);
    } else if (step == 16) {
        world_expire(topic, topic->end - roll(40));
    } else if (step == 17 && !node->is_busy) {
        world_restart(node);
    } else if (step == 18) {
        topic->epoch++;
        topic->leader = roll(history->node_count);
    } else if (step == 19 && roll(2) == 0) {
        world_recreate_topic(history, slot);
    } else if (step == 20 && model.has_clones) {
        change_copies(history);
    } else if (step > 20) {
        memory_store_apply_late_puts();
        memory.now_ms += roll(30) == 0 ? WORLD_PERIOD_MS : roll(WORLD_DAY_MS);
    }
}

static void interleave(const char *verb, const char *key)
{
    (void)verb;
    (void)key;
    if (model.depth == 2 || roll(40) != 0)
        return;
    model.depth++;
    for (unsigned steps = 1 + roll(6); steps > 0; steps--)
        take_step();
    model.depth--;
}

/* The node first publishes, so that the restore replaces its only head. */
static void restore_round(struct known_round round, int32_t epoch)
{
    struct bucket_manifest manifest;

    memory.objects_max = 0;
    memory_store_apply_late_puts();
    for (int i = 0; i < 2; i++)
        publish(original);
    if (!round.has_segments || memory.now_ms - round.name.time_ms >= round.period_ms)
        return;
    assert_int_equal(
        bucket_manifest_get(memory.store, WORLD_CLUSTER, &round.base, &round.name, &manifest, &model.error),
        PST_OK);
    world_restore(original, &manifest, epoch);
    bucket_manifest_free(&manifest);
}

static void expect_only_named_segments(void)
{
    size_t named_count = 0;

    for (int day = 0; day < 18; day++) {
        run_for_days(original, 1);
        check_rounds();
    }
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        named_count += original->topics[i].uploaded.object_count;
    assert_int_equal(memory_store_count("c/topics/*"), named_count);
}

static void expect_no_garbage(void)
{
    forget_other_heads(original);
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        world_recreate_topic(original, i);
    run_for_days(original, 18);
    expect_restore_of(original, false);
    assert_int_equal(memory_store_count("c/packs/*") + memory_store_count("c/topics/*"), 0);
    assert_in_range(memory_store_count("*"), 1, 9 * original->node_count);
}

static void run_random_history(uint64_t seed)
{
    open_model(seed, seed % 2 == 0 ? 1 : 3);
    model.has_clones = seed % 8 >= 2;
    original->generation = TIER_FIRST_GENERATION + (seed % 3 != 0);
    for (unsigned i = 0; i < STEPS; i++) {
        memory.before = interleave;
        memory.fault_odds = 40;
        if (i % 15 == 0)
            memory.objects_max = roll(5) == 0 ? memory.objects.count : 0;
        model.was_full |= memory.objects_max != 0;
        take_step();
        memory.before = NULL;
        memory.fault_odds = 0;
        if (original->generation > TIER_FIRST_GENERATION && original->node_count == 1 &&
            model.round_count > 0 && roll(25) == 0)
            restore_round(model.rounds[roll((unsigned)model.round_count)], 1000 * ((int32_t)i + 1));
        if (i % 10 == 0)
            check_rounds();
    }
    memory.objects_max = 0;
    memory_store_apply_late_puts();
    for (unsigned i = 0; i < 3 * HISTORIES; i++)
        publish(&model.histories[i % HISTORIES]);
    for (unsigned i = 0; i < HISTORIES; i++)
        if (model.histories[i].node_count > 0)
            expect_restore_of(&model.histories[i], model.has_clones);
    check_rounds();
    if (!model.has_clones)
        expect_only_named_segments();
    expect_no_garbage();
    close_model();
}

static void every_round_of_a_random_history_can_be_restored(void **state)
{
    (void)state;
    for (unsigned i = 0; i < setting_or("PENSTOCK_BUCKET_SEEDS", 24); i++)
        run_random_history((uint64_t)setting_or("PENSTOCK_SEED", 0) + i);
}

static int name_last_seed(void **state)
{
    (void)state;
    print_message("the last seed was %u\n", (unsigned)model.seed);
    return 0;
}

/* ---- sequences that chance seldom finds ---- */

static void act_if_awaited(const char *verb, const char *key)
{
    if (model.awaited != NULL && fnmatch(model.awaited, tier_key_of("%s %s", verb, key).text, 0) == 0) {
        model.awaited = NULL;
        model.act();
    }
}

static void before(const char *pattern, void (*act)(void))
{
    model.awaited = pattern;
    model.act = act;
    memory.before = act_if_awaited;
}

static void a_clone_without_a_period_takes_nothing_from_the_original(void **state)
{
    struct run_ids chosen;

    (void)state;
    open_model(1, 1);
    start_clone();
    world_upload(original, 0);
    append(original);
    world_upload(original, 0);
    copy->period_ms = 0;
    append(copy);
    expire_all(copy);
    world_recreate_topic(copy, 1);
    run_for_days(copy, 6);
    publish(original);
    assert_int_equal(choose(NULL, INT64_MAX, &chosen), PST_BUSY);
    run_for_days(copy, 30);
    expect_restore_of(original, true);
    close_model();
}

/* The shelved copy's manifest is then about to expire. */
static void leave_copy_behind(void)
{
    start_clone();
    memory.now_ms += WORLD_DAY_MS;
    expire_all(original);
    publish(original);
    run_for_days(original, 6);
}

static void publish_copy(void)
{
    publish(copy);
}

static void run_original_for_a_day(void)
{
    run_for_days(original, 1);
}

static void sweep_while_copy_publishes(void)
{
    before("DELETE c/manifests/*", publish_copy);
    run_original_for_a_day();
}

static void an_old_copy_and_a_sweep_meet_in_either_order(void **state)
{
    (void)state;
    open_model(1, 1);
    leave_copy_behind();
    sweep_while_copy_publishes();
    close_model();
    open_model(1, 1);
    leave_copy_behind();
    before("PUT c/manifests/*", run_original_for_a_day);
    publish(copy);
    publish(copy);
    expect_restore_of(copy, true);
    close_model();
}

static void await_second_listing(void)
{
    before("PAGE c/manifests/", sweep_while_copy_publishes);
}

static void a_listing_may_miss_a_manifest_and_its_successor(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 32; seed++) {
        open_model(seed, 1);
        leave_copy_behind();
        before("PAGE c/", await_second_listing);
        world_sweep(&original->nodes[0]);
        close_model();
    }
}

static void a_sweep_spares_the_packs_of_a_first_round(void **state)
{
    (void)state;
    open_model(1, 1);
    start_clone();
    append(copy);
    before("PUT c/manifests/*-3-3", run_original_for_a_day);
    publish(copy);
    close_model();
}

static void a_round_keeps_the_packs_of_a_peer_and_what_a_truncation_has_cut_off(void **state)
{
    struct world_topic *topic = &original->topics[1];

    (void)state;
    open_model(1, 3);
    topic->leader = 0;
    topic->epoch++;
    publish(original);
    expire_all(original);
    for (int i = 0; i < 20; i++) { /* the new leader is silent */
        memory.now_ms += WORLD_DAY_MS;
        try_round(&original->nodes[1]);
        world_sweep(&original->nodes[1]);
    }
    close_model();
    open_model(1, 1);
    world_upload(original, 0);
    publish(original);
    start_clone();
    original->topics[0].end = 10;
    original->topics[0].uploaded.object_count--;
    publish(original);
    expire_all(copy);
    run_for_days(copy, 20);
    close_model();
}

static void fail_from_now_on(void)
{
    memory.fault_odds = 1;
}

static void a_clone_that_never_ends_a_round_leaves_nothing(void **state)
{
    (void)state;
    open_model(1, 1);
    start_clone();
    append(copy);
    before("PUT c/packs/*", fail_from_now_on);
    publish(copy);
    memory.fault_odds = 0;
    expect_no_garbage();
    close_model();
}

static void an_unreadable_manifest_stops_the_sweep(void **state)
{
    (void)state;
    open_model(1, 1);
    start_clone();
    publish(copy);
    model.round_count = 0;
    memory_store_put(bucket_manifest_key(WORLD_CLUSTER, &copy->nodes[0].publisher.last.name).text,
                     STR_LITERAL("damaged"));
    expire_all(original);
    run_for_days(original, 20);
    assert_int_equal(world_sweep(&original->nodes[0]), PST_CORRUPT);
    world_expect_whole(&copy->nodes[0].publisher.last, true);
    expect_no_garbage();
    close_model();
}

static void a_kept_manifest_stays_until_it_is_forgotten_and_holds_nothing_later(void **state)
{
    struct publisher *publisher = &original->nodes[0].publisher;
    struct run_id kept;

    (void)state;
    open_model(1, 1);
    kept = publisher->last.name.id;
    assert_true(run_ids_add(&publisher->kept, kept));
    for (int i = 0; i < 3; i++) {
        expire_all(original);
        append(original);
        world_upload(original, 0);
        run_for_days(original, 10);
        world_restart(&original->nodes[0]);
        publish(original);
    }
    expect_restore_of(original, false);
    assert_int_equal(memory_store_count("c/topics/*"), 2);
    assert_int_equal(memory_store_count("c/packs/*"), 3);
    check_rounds();
    assert_int_equal(bucket_forget(&model.index, kept, memory.now_ms, &model.error), PST_OK);
    expect_no_garbage();
    close_model();
}

static void a_kept_manifest_outlasts_the_loss_of_the_inherited_one(void **state)
{
    struct publisher *publisher = &original->nodes[0].publisher;
    struct tier_key kept;

    (void)state;
    open_model(1, 1);
    kept = bucket_manifest_key(WORLD_CLUSTER, &publisher->last.name);
    assert_true(run_ids_add(&publisher->kept, publisher->last.name.id));
    run_for_days(original, 3);
    assert_int_equal(store_delete(memory.store,
                                  bucket_manifest_key(WORLD_CLUSTER, &publisher->note.base).text,
                                  &model.error),
                     PST_OK);
    world_restart(&original->nodes[0]);
    run_for_days(original, 20);
    assert_non_null(memory_store_find(kept.text));
    close_model();
}

static void an_earlier_release_keeps_its_objects_while_it_writes(void **state)
{
    struct tier_key report =
        backup_object_key("c/progress/1/", &(struct backup_object){.kind = BACKUP_REPORT});
    struct tier_key unknown =
        world_object_key(&(struct uuid){{1}}, &(struct tier_object){.next_offset = 1, .size_bytes = 40});

    (void)state;
    open_model(1, 1);
    memory_store_put(unknown.text, STR_LITERAL(""));
    expire_all(original);
    for (int i = 0; i < 3; i++) {
        memory_store_put(report.text, STR_LITERAL(""));
        run_for_days(original, 6);
    }
    assert_int_equal(memory_store_count("c/topics/*") + memory_store_count("c/progress/*"), 3);
    run_for_days(original, 2);
    assert_int_equal(memory_store_count("c/topics/*") + memory_store_count("c/progress/*"), 1);
    assert_non_null(memory_store_find(unknown.text));
    close_model();
}

static void put_old_copy(unsigned topic, int32_t partition, enum backup_kind kind)
{
    struct tier_key prefix =
        backup_copy_prefix(WORLD_CLUSTER, STR_LITERAL("t"), &original->topics[topic].id, partition);

    memory_store_put(backup_object_key(prefix.text, &(struct backup_object){.kind = kind}).text,
                     STR_LITERAL(""));
}

static void an_old_copy_stays_while_nothing_replaces_it(void **state)
{
    (void)state;
    open_model(1, 1);
    original->silence_ms = 2 * WORLD_PERIOD_MS;
    world_restart(&original->nodes[0]);
    put_old_copy(0, 0, BACKUP_LIST);
    put_old_copy(0, 1, BACKUP_LIST);
    put_old_copy(1, 0, BACKUP_LIST);
    put_old_copy(1, 0, BACKUP_KEEP);
    memory_store_put(backup_object_key("c/metadata/", &(struct backup_object){.kind = BACKUP_SNAPSHOT}).text,
                     STR_LITERAL(""));
    run_for_days(original, 10);
    assert_int_equal(memory_store_count("*/copies/*"), 4);
    run_for_days(original, 10);
    assert_int_equal(memory_store_count("*/copies/*"), 3);
    assert_int_equal(memory_store_count("c/metadata/*"), 1);
    close_model();
}

static void a_replaced_disk_leaves_a_head_only_while_its_records_are_missing(void **state)
{
    struct run_ids chosen;

    (void)state;
    open_model(1, 3);
    world_replace_disk(&original->nodes[1]);
    original->topics[1].end--;
    run_for_days(original, 3);
    assert_int_equal(choose(NULL, INT64_MAX, &chosen), PST_BUSY);
    original->topics[1].end++;
    run_for_days(original, 2);
    expect_restore_of(original, false);
    close_model();
}

static void a_start_does_not_read_every_series(void **state)
{
    (void)state;
    open_model(1, 1);
    for (int i = 0; i < 40; i++) {
        world_recreate_topic(original, 1);
        publish(original);
    }
    world_restart(&original->nodes[0]);
    memory.requests = 0;
    assert_int_equal(world_round(&original->nodes[0]), PST_OK);
    assert_in_range(memory.requests, 1, 20);
    close_model();
}

static void a_time_chooses_a_round_of_the_heads_own_history(void **state)
{
    struct run_id *head = &copy->nodes[0].publisher.last.name.id, shared;
    struct run_ids chosen;
    int64_t at_ms;

    (void)state;
    open_model(1, 1);
    shared = original->nodes[0].publisher.last.name.id;
    start_clone();
    publish(original);
    at_ms = memory.now_ms;
    run_for_days(copy, 1);
    assert_int_equal(choose(head, 0, &chosen), PST_NOT_FOUND);
    assert_int_equal(choose(head, at_ms, &chosen), PST_OK);
    assert_true(chosen.count == 1 && run_id_equal(chosen.at[0], shared));
    free(chosen.at);
    close_model();
}

/* ---- full stores, periods and clocks ---- */

static void run_busily_for_days(unsigned days)
{
    for (unsigned i = 0; i < days; i++) {
        append(original);
        run_for_days(original, 1);
    }
}

/* The store refuses even the empty object that marks the deleted topic. */
static void a_full_store_frees_what_has_expired_and_the_backup_goes_on(void **state)
{
    (void)state;
    for (int restarts = 0; restarts < 2; restarts++) {
        open_model(1, 1);
        for (int i = 0; i < 20; i++) {
            append(original);
            world_upload(original, 0);
        }
        world_recreate_topic(original, 0);
        publish(original);
        memory.objects_max = memory.objects.count - 10;
        if (restarts)
            world_restart(&original->nodes[0]);
        run_busily_for_days(6);
        assert_int_equal(memory_store_count("c/topics/*"), 21);
        run_busily_for_days(3);
        assert_int_equal(memory_store_count("c/topics/*"), 0);
        expect_restore_of(original, false);
        close_model();
    }
}

/* The broker goes back to a round from before a deletion, one day before that round would expire. */
static void a_broker_whose_first_round_fails_keeps_the_segments_that_it_began_with(void **state)
{
    (void)state;
    for (int is_restored = 0; is_restored < 2; is_restored++) {
        struct bucket_manifest restored = {0};

        open_model(1, 1);
        start_clone();
        if (is_restored) {
            world_replace_disk(&copy->nodes[0]);
            assert_non_null(bucket_manifest_add_log(&restored, &copy->topics[0].id, 0));
            assert_int_equal(bucket_restored_save(&posix_files, copy->nodes[0].dir, &restored), PST_OK);
            bucket_manifest_free(&restored);
        }
        world_recreate_topic(original, 0);
        run_busily_for_days(6);
        memory.objects_max = 1;
        run_for_days(copy, 20);
        assert_int_equal(memory_store_count("c/topics/*"), 1);
        assert_int_equal(memory_store_count("c/manifests/*"), is_restored ? 1 : 3);
        close_model();
    }
}

/* A release without manifests has tiered a new topic. After the upgrade, the store takes only the opening. */
static void an_opening_without_a_round_drops_none_of_the_brokers_topics(void **state)
{
    struct tier_key key;

    (void)state;
    open_model(1, 1);
    world_recreate_topic(original, 1);
    key =
        world_object_key(&original->topics[1].id, &(struct tier_object){.next_offset = 1, .size_bytes = 40});
    memory_store_put(key.text, STR_LITERAL(""));
    memory.objects_max = memory.objects.count + 1;
    for (int i = 0; i < 2; i++) {
        world_restart(&original->nodes[0]);
        run_busily_for_days(9);
        memory.objects_max = 1;
    }
    assert_non_null(memory_store_find(key.text));
    close_model();
}

static void a_longer_period_keeps_what_still_exists(void **state)
{
    (void)state;
    open_model(1, 1);
    world_recreate_topic(original, 0);
    run_for_days(original, 1);
    start_clone();
    run_for_days(original, 5);
    original->period_ms = 30 * WORLD_DAY_MS;
    for (int i = 0; i < 24; i++) {
        run_for_days(original, 1);
        publish(copy); /* it still has the short period */
        world_sweep(&copy->nodes[0]);
    }
    assert_int_equal(memory_store_count("c/topics/*"), 1);
    run_for_days(original, 2);
    assert_int_equal(memory_store_count("c/topics/*"), 0);
    close_model();
}

static void a_shorter_period_leaves_no_round_behind(void **state)
{
    (void)state;
    open_model(1, 1);
    original->period_ms = WORLD_DAY_MS;
    original->silence_ms = WORLD_DAY_MS;
    run_for_days(original, 3);
    expect_no_garbage();
    close_model();
}

static void a_long_period_that_was_taken_back_keeps_only_its_own_rounds(void **state)
{
    (void)state;
    open_model(1, 1);
    original->period_ms = 60 * WORLD_DAY_MS;
    run_for_days(original, 1);
    original->period_ms = WORLD_PERIOD_MS;
    world_recreate_topic(original, 1);
    run_for_days(original, 1);
    append(original);
    world_upload(original, 1);
    world_recreate_topic(original, 1);
    world_recreate_topic(original, 0);
    assert_int_equal(memory_store_count("c/topics/*"), 2);
    run_for_days(original, 9);
    assert_int_equal(memory_store_count("c/topics/*"), 1);
    run_for_days(original, 48);
    assert_int_equal(memory_store_count("c/topics/*"), 1);
    run_for_days(original, 4);
    assert_int_equal(memory_store_count("c/topics/*"), 0);
    close_model();
}

static void one_wrong_clock_expires_no_history_and_leaves_no_garbage(void **state)
{
    static const int64_t skews_ms[] = {365 * WORLD_DAY_MS, -365 * WORLD_DAY_MS};

    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        open_model(1, 1);
        model.has_wrong_clock = true;
        run_busily_for_days(10);
        memory.skew_ms = skews_ms[i % 2];
        if (i >= 2)
            world_restart(&original->nodes[0]);
        run_busily_for_days(1);
        check_rounds();
        memory.skew_ms = 0;
        model.round_count--; /* the age of that round is unknown */
        run_busily_for_days(1);
        check_rounds();
        expect_no_garbage();
        close_model();
    }
}

/* ---- copies on other machines ---- */

/* Staging deletes a tiered topic while production is switched off. */
static void a_clone_keeps_the_last_round_of_a_silent_original_until_it_is_forgotten(void **state)
{
    (void)state;
    for (unsigned node_count = 1; node_count <= 3; node_count += 2) {
        open_model(1, node_count);
        start_clone();
        copy->host = "staging";
        if (node_count > 1)
            world_replace_disk(&copy->nodes[2]);
        run_for_days(copy, 1);
        world_recreate_topic(copy, 0);
        world_restart(&copy->nodes[0]);
        run_for_days(copy, 30);
        for (unsigned i = 0; i < node_count; i++) {
            const struct bucket_manifest *last = &original->nodes[i].publisher.last;

            assert_non_null(memory_store_find(bucket_manifest_key(WORLD_CLUSTER, &last->name).text));
            world_expect_whole(last, true);
        }
        forget_other_heads(copy);
        run_for_days(copy, 9);
        assert_int_equal(memory_store_count("c/topics/*"), 0);
        close_model();
    }
}

static void fail_before_check(void)
{
    before("GET c/manifests/*", fail_from_now_on);
}

static void a_clone_that_stops_before_checking_its_first_manifest_still_keeps_the_original(void **state)
{
    struct bucket_note note;

    (void)state;
    for (int64_t birth_ns = 0; birth_ns < 2; birth_ns++) { /* the original's is unknown, or long ago */
        open_model(1, 1);
        start_clone();
        copy->host = "staging";
        assert_int_equal(bucket_note_load(copy->nodes[0].dir, &note), PST_OK);
        note.dir_birth_ns = birth_ns;
        assert_int_equal(bucket_note_save(&posix_files, copy->nodes[0].dir, &note), PST_OK);
        before("PUT c/manifests/*-[2-9]-[2-9]", fail_before_check);
        publish(copy);
        memory.fault_odds = 0;
        world_restart(&copy->nodes[0]);
        world_recreate_topic(copy, 0);
        run_for_days(copy, 20);
        world_expect_whole(&original->nodes[0].publisher.last, true);
        assert_int_equal(copy->nodes[0].publisher.kept.count, 2); /* one manifest, and its run */
        close_model();
    }
}

static void a_new_container_or_pod_on_the_same_disk_is_no_clone(void **state)
{
    static const struct {
        const char *hosts[2];
        bool is_clone;
    } cases[] = {{{"0123456789ab", "cdef01234567"}, false},
                 {{"log-7d9c6b5f48-x2k4z", "log-5b8d7c9f6-qw7rt"}, false},
                 {{"log-7d9c6b5f48-x2k4z", "dev-7d9c6b5f48-qw7rt"}, true},
                 {{"log-frankfurt-prd24", "log-frankfurt-tst24"}, true},
                 {{"penstock-0", "penstock-1"}, true}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        open_model(1, 1);
        for (int k = 0; k < 2; k++) {
            forget_other_heads(original);
            original->host = cases[i].hosts[k];
            world_restart(&original->nodes[0]);
            publish(original);
        }
        world_recreate_topic(original, 0);
        run_for_days(original, 9);
        assert_int_equal(memory_store_count("c/topics/*"), cases[i].is_clone);
        close_model();
    }
}

/* ---- restores ---- */

static void abandoned_segments_stay_as_long_as_their_rounds(void **state)
{
    (void)state;
    open_model(1, 1);
    append(original);
    world_upload(original, 0);
    restore_round(model.rounds[1], 1);
    run_for_days(original, 7);
    assert_int_equal(memory_store_count("c/topics/*"), 2);
    expect_only_named_segments();
    close_model();
}

static void a_segment_stays_if_only_the_middle_of_a_series_names_it(void **state)
{
    struct world_topic *topic = &original->topics[1];

    (void)state;
    open_model(1, 1);
    original->generation = TIER_FIRST_GENERATION + 1;
    world_upload(original, 1);
    topic->epoch++;
    topic->uploaded.object_count = 0; /* the next leader learns of the segment much later */
    for (int day = 0; day < 10; day++) {
        memory.now_ms += WORLD_DAY_MS;
        publish(original);
    }
    topic->uploaded.object_count = 1;
    publish(original);
    expire_all(original);
    publish(original);
    expect_only_named_segments();
    close_model();
}

static void a_segment_stays_while_its_broker_may_still_need_it(void **state)
{
    enum { IS_UPLOADER, HAS_NO_ROUND, HAS_GAP, CASES };
    struct world_topic *topic = &original->topics[1];

    (void)state;
    for (int i = 0; i < CASES; i++) {
        open_model(1, 1);
        original->generation = TIER_FIRST_GENERATION + 1;
        topic->epoch = i != IS_UPLOADER;
        if (i == HAS_GAP)
            topic->uploaded.start_offset = topic->end;
        run_for_days(original, 10);
        memory_store_put(
            world_object_key(&topic->id, &(struct tier_object){.next_offset = topic->end, .size_bytes = 40})
                .text,
            STR_LITERAL(""));
        memory.objects_max = i == HAS_NO_ROUND;
        run_for_days(original, 20);
        assert_int_equal(memory_store_count("c/topics/*"), 2);
        model.round_count = 0;
        close_model();
    }
}

static void an_unnamed_segment_stays_for_the_period_and_longer_without_evidence(void **state)
{
    enum { IS_ABANDONED, HAS_STRAY_FLAG, HAS_UNKNOWN_PARTITION, CASES };
    struct world_topic *topic = &original->topics[1];
    char name[TIER_OBJECT_NAME_BYTES];

    (void)state;
    for (int i = 0; i < CASES; i++) {
        struct tier_key prefix, key;

        open_model(1, 1); /* its rounds do not claim to have all partitions */
        original->generation = TIER_FIRST_GENERATION + 1;
        topic->epoch++;
        run_for_days(original, 20);
        prefix =
            tier_partition_prefix(WORLD_CLUSTER, STR_LITERAL("t"), &topic->id, i == HAS_UNKNOWN_PARTITION);
        tier_object_format(&(struct tier_object){.next_offset = topic->end, .size_bytes = 40}, name);
        key = tier_key_of("%s%s", prefix.text, name);
        memory_store_put(key.text, STR_LITERAL(""));
        if (i == HAS_STRAY_FLAG)
            memory_store_put(tier_key_of("%s" TIER_STRAY_PREFIX "%s", prefix.text, name).text,
                             STR_LITERAL(""));
        run_for_days(original, 6);
        assert_int_equal(memory_store_count(key.text), 1);
        run_for_days(original, 14);
        assert_int_equal(memory_store_count(key.text), i != IS_ABANDONED);
        close_model();
    }
}

static void the_state_of_a_deleted_topic_stays_as_long_as_its_rounds(void **state)
{
    (void)state;
    open_model(1, 1);
    for (int i = 0; i < 2; i++) { /* no round has the second topic */
        struct tier_key prefix = tier_topic_prefix(WORLD_CLUSTER, STR_LITERAL("t"), &original->topics[1].id);

        memory_store_put(tier_key_of("%sdeletion-0123456789abcdef", prefix.text).text, STR_LITERAL(""));
        world_recreate_topic(original, 1);
    }
    assert_true(run_ids_add(&original->nodes[0].publisher.kept, original->nodes[0].publisher.last.name.id));
    run_for_days(original, 6);
    assert_int_equal(memory_store_count("*/deletion-*"), 2);
    run_for_days(original, 6);
    assert_int_equal(memory_store_count("*/deletion-*"), 1);
    expect_no_garbage();
    close_model();
}

/* ---- erasing ---- */

static void erase_from_bucket(const struct uuid *id)
{
    const struct erased_topic topic = {"t", *id};

    assert_int_equal(bucket_erase_topics(&model.index, "t", &topic, 1, NULL, &model.error), PST_OK);
}

static void a_segment_that_arrives_after_an_erasure_goes_unless_its_topic_is_back(void **state)
{
    (void)state;
    for (int is_back = 0; is_back < 2; is_back++) {
        const struct world_topic *topic = &copy->topics[0];

        open_model(1, 1);
        start_clone();
        world_recreate_topic(original, 0);
        publish(original);
        assert_int_equal(manifest_index_read(&model.index, &model.error), PST_OK);
        erase_from_bucket(&topic->id);
        memory_store_put(world_object_key(&topic->id, topic->uploaded.objects).text, STR_LITERAL(""));
        if (is_back)
            publish(copy);
        for (int i = 0; i < 8; i++) /* unlike a real store, this one may list the segment before the flag */
            assert_int_equal(world_sweep(&original->nodes[0]), PST_OK);
        assert_int_equal(memory_store_count("c/topics/*"), is_back);
        model.round_count = 0;
        close_model();
    }
}

static void stop_before_manifest(void)
{
    memory.objects_max = 1;
}

/* The first run is killed in a later round, and the second one in its first. */
static void an_erasure_deletes_the_packs_of_a_killed_round(void **state)
{
    struct uuid id;

    (void)state;
    open_model(1, 1);
    id = original->topics[1].id;
    start_clone();
    for (int i = 0; i < 2; i++) {
        struct world_history *killed = i == 0 ? original : copy;

        killed->topics[1].end += 10;
        before(i == 0 ? "PUT c/manifests/*" : "PUT c/manifests/*-3-3", stop_before_manifest);
        publish(killed);
        memory.objects_max = 0;
    }
    world_restart(&original->nodes[0]);
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        world_recreate_topic(original, i);
    publish(original);
    model.round_count = 0;
    assert_int_equal(manifest_index_read(&model.index, &model.error), PST_OK);
    erase_from_bucket(&id);
    assert_int_equal(memory_store_count("c/packs/*"), 2); /* the other topics have parts in these */
    publish(copy);                                        /* if it was only slow, it notices the loss */
    publish(copy);
    world_expect_whole(&copy->nodes[0].publisher.last, true);
    model.round_count = 0;
    close_model();
}

/* ---- a store that often fails ---- */

static void expect_same_series(const struct manifest_series *found, const struct manifest_series *wanted)
{
    assert_true(run_id_equal(found->base, wanted->base));
    assert_int_equal(found->status, wanted->status);
    assert_int_equal(found->is_skipped, wanted->is_skipped);
    assert_int_equal(found->replaced_ms, wanted->replaced_ms);
    assert_int_equal(found->header.is_empty, wanted->header.is_empty);
    assert_int_equal(found->header.period_ms, wanted->header.period_ms);
    assert_int_equal(found->header.ancestors.count, wanted->header.ancestors.count);
    for (size_t i = 0; i < wanted->header.ancestors.count; i++)
        assert_true(run_ids_has(&found->header.ancestors, wanted->header.ancestors.at[i]));
}

/* One request in three fails, so a reading that always began again would never reach the last series. */
static void a_reading_in_many_attempts_finds_the_same_headers(void **state)
{
    (void)state;
    open_model(1, 1);
    for (int i = 0; i < 40; i++) {
        world_restart(&original->nodes[0]);
        append(original);
        publish(original);
    }
    for (int skips = 0; skips < 2; skips++) {
        struct manifest_index whole = {memory.store, WORLD_CLUSTER, .skips_replaced = skips};
        struct manifest_index in_parts = whole;
        unsigned failures = 0;

        assert_int_equal(manifest_index_read(&whole, &model.error), PST_OK);
        memory.fault_odds = 3;
        while (manifest_index_read(&in_parts, &model.error) != PST_OK)
            assert_true(++failures < 1000);
        memory.fault_odds = 0;
        assert_true(failures > 5);
        assert_int_equal(in_parts.spare_count, 0);
        assert_int_equal(in_parts.series_count, whole.series_count);
        for (size_t i = 0; i < whole.series_count; i++)
            expect_same_series(&in_parts.series[i], &whole.series[i]);
        manifest_index_free(&whole);
        manifest_index_free(&in_parts);
    }
    close_model();
}

/* ---- a year ---- */

enum { OBJECTS, STORED_BYTES, MEMORY_BYTES, START_REQUESTS, DAILY_REQUESTS, FIGURES };

/* One topic keeps a week, one is recreated weekly, and one is written only once. The broker
 * restarts daily. */
static void run_day_of_year(unsigned day, unsigned rounds, int64_t figures[FIGURES])
{
    struct world_node *node = &original->nodes[0];
    const struct publisher *publisher = &node->publisher;

    world_restart(node);
    memory.requests = 0;
    for (unsigned i = 0; i < rounds; i++) {
        original->topics[0].end++;
        original->topics[1].end++;
        memory.now_ms += WORLD_DAY_MS / rounds;
        assert_int_equal(world_round(node), PST_OK);
        if (i == 0)
            figures[START_REQUESTS] = (int64_t)memory.requests;
    }
    world_upload(original, 0);
    world_expire(&original->topics[0], original->topics[0].end - 7 * (int64_t)rounds);
    if (day % 7 == 0)
        world_recreate_topic(original, 1);
    assert_int_equal(world_sweep(node), PST_OK);
    world_expect_whole(&publisher->last, true);
    figures[DAILY_REQUESTS] = (int64_t)memory.requests;
    figures[OBJECTS] = (int64_t)memory.objects.count;
    figures[MEMORY_BYTES] =
        (int64_t)(publisher->index.count * sizeof(struct listed_manifest) +
                  publisher->index.series_count *
                      (sizeof(struct manifest_series) + publisher->ancestors.count * sizeof(struct run_id)) +
                  publisher->base_content.length);
    for (size_t i = 0; i < memory.objects.count; i++)
        figures[STORED_BYTES] += (int64_t)memory.objects.at[i].size_bytes;
}

static void nothing_grows_in_a_year(void **state)
{
    static const char *const names[FIGURES] = {"objects", "stored bytes", "bytes of memory",
                                               "requests of a start", "requests of a day"};
    int64_t most[2][FIGURES] = {{0}};

    (void)state;
    open_model(1, 1);
    for (unsigned day = 0; day < 365; day++) {
        int64_t figures[FIGURES] = {0};

        run_day_of_year(day, setting_or("PENSTOCK_ROUNDS_PER_DAY", 12), figures);
        for (int i = 0; i < FIGURES; i++)
            most[day >= 40][i] = max_i64(most[day >= 40][i], figures[i]);
    }
    for (int i = 0; i < FIGURES; i++) {
        print_message("%s: at most %lld in 40 days, and %lld afterwards\n", names[i], (long long)most[0][i],
                      (long long)most[1][i]);
        assert_true(most[1][i] <= most[0][i] * 11 / 10);
    }
    close_model();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_clone_without_a_period_takes_nothing_from_the_original),
        cmocka_unit_test(an_old_copy_and_a_sweep_meet_in_either_order),
        cmocka_unit_test(a_listing_may_miss_a_manifest_and_its_successor),
        cmocka_unit_test(a_sweep_spares_the_packs_of_a_first_round),
        cmocka_unit_test(a_round_keeps_the_packs_of_a_peer_and_what_a_truncation_has_cut_off),
        cmocka_unit_test(a_clone_that_never_ends_a_round_leaves_nothing),
        cmocka_unit_test(an_unreadable_manifest_stops_the_sweep),
        cmocka_unit_test(a_kept_manifest_stays_until_it_is_forgotten_and_holds_nothing_later),
        cmocka_unit_test(a_kept_manifest_outlasts_the_loss_of_the_inherited_one),
        cmocka_unit_test(an_earlier_release_keeps_its_objects_while_it_writes),
        cmocka_unit_test(an_old_copy_stays_while_nothing_replaces_it),
        cmocka_unit_test(a_replaced_disk_leaves_a_head_only_while_its_records_are_missing),
        cmocka_unit_test(a_start_does_not_read_every_series),
        cmocka_unit_test(a_time_chooses_a_round_of_the_heads_own_history),
        cmocka_unit_test(a_full_store_frees_what_has_expired_and_the_backup_goes_on),
        cmocka_unit_test(a_broker_whose_first_round_fails_keeps_the_segments_that_it_began_with),
        cmocka_unit_test(an_opening_without_a_round_drops_none_of_the_brokers_topics),
        cmocka_unit_test(a_longer_period_keeps_what_still_exists),
        cmocka_unit_test(a_long_period_that_was_taken_back_keeps_only_its_own_rounds),
        cmocka_unit_test(a_shorter_period_leaves_no_round_behind),
        cmocka_unit_test(one_wrong_clock_expires_no_history_and_leaves_no_garbage),
        cmocka_unit_test(a_clone_keeps_the_last_round_of_a_silent_original_until_it_is_forgotten),
        cmocka_unit_test(a_clone_that_stops_before_checking_its_first_manifest_still_keeps_the_original),
        cmocka_unit_test(a_new_container_or_pod_on_the_same_disk_is_no_clone),
        cmocka_unit_test(abandoned_segments_stay_as_long_as_their_rounds),
        cmocka_unit_test(a_segment_stays_if_only_the_middle_of_a_series_names_it),
        cmocka_unit_test(a_segment_stays_while_its_broker_may_still_need_it),
        cmocka_unit_test(an_unnamed_segment_stays_for_the_period_and_longer_without_evidence),
        cmocka_unit_test(the_state_of_a_deleted_topic_stays_as_long_as_its_rounds),
        cmocka_unit_test(a_segment_that_arrives_after_an_erasure_goes_unless_its_topic_is_back),
        cmocka_unit_test(an_erasure_deletes_the_packs_of_a_killed_round),
        cmocka_unit_test(a_reading_in_many_attempts_finds_the_same_headers),
        cmocka_unit_test_teardown(every_round_of_a_random_history_can_be_restored, name_last_seed),
        cmocka_unit_test(nothing_grows_in_a_year),
    };

    logger_set_level(LOGGER_WARN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
