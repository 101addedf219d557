#include "tests/sim/node/node.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/journal.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/memory_budget.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/lockstep.h"
#include "tests/sim/node/network.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define TURNS_MAX   20000
#define MEMORY_DISK "/dev/shm"

struct sim_node node;
static struct buf events;

/* This replaces the logger, whose rate limit follows the real time. */
REDIRECTED(logger_event);

PRINTF_LIKE(4, 5)
void __wrap_logger_event(struct logger_site *site, enum logger_level level, const char *event,
                         const char *format, ...)
{
    bool were_allowed = faults_allow(false);
    char text[1024];
    va_list arguments;

    (void)site;
    (void)level;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    buf_printf(&events, "%s %s\n", event, text);
    printf("%s %s\n", event, text);
    faults_allow(were_allowed);
}

unsigned node_logged(const char *text)
{
    unsigned count = 0;

    for (const char *at = arena_str_dup(node.arena, buf_view(&events)); (at = strstr(at, text)) != NULL; at++)
        count++;
    return count;
}

char *node_take_events(void)
{
    char *text = arena_str_dup(node.arena, buf_view(&events));

    buf_reset(&events);
    return text;
}

static int64_t read_node_clock(const struct clock *clock)
{
    (void)clock;
    node.disk.clock.now_us += node.reading_us;
    return node.disk.clock.now_us;
}

/* A sweep creates and removes thousands of files. */
static void keep_files_in_memory(void)
{
    const char *scratch = getenv("TMPDIR");

    if ((scratch == NULL || !str_starts_with(str_of(scratch), MEMORY_DISK)) && access(MEMORY_DISK, W_OK) == 0)
        setenv("TMPDIR", MEMORY_DISK, 1);
}

void node_open(void)
{
    char *text = NULL;

    setlinebuf(stdout);
    keep_files_in_memory();
    setenv("CMOCKA_TEST_ABORT", "1", 1); /* cmocka cannot unwind the other threads */
    memset(&node, 0, sizeof node);
    buf_init(&events, 1 << 20);
    lockstep_begin(&node.disk.clock);
    log_fixture_init(&node.disk);
    node.disk.clock.clock.monotonic_us = read_node_clock;
    manual_clock_advance_ms(&node.disk.clock, 1000000);
    node.disk.env.replicated = true;
    node.disk.env.files = faults_files();
    node.arena = arena_new(1 << 30);
    node.env = (struct internal_producer){
        .clock = &node.disk.clock.clock, .peers = network_open(), .node_id = NODE_ID};
    assert_int_equal(options_init(&node.options), PST_OK);
    assert_int_equal(partition_table_new(&node.env.partition_table), PST_OK);
    assert_int_equal(log_dir_open(node.disk.env.files, node.disk.root, &node.dir, &text), PST_OK);
    node_metadata_open();
}

static void cancel_acks_of(struct partition *partition, void *arg)
{
    (void)arg;
    partition_cancel_all_acks(partition);
}

void node_stop(void)
{
    network_stop();
    workers_drain(node.disk.workers);
    partition_table_each(node.env.partition_table, cancel_acks_of, NULL);
}

void node_close(void)
{
    workers_drain(node.disk.workers);
    partition_table_free(node.env.partition_table);
    node_metadata_close();
    network_close();
    journal_close(node.dir);
    log_dir_close(node.dir);
    log_fixture_free(&node.disk);
    options_free(&node.options);
    arena_free(node.arena);
    buf_free(&events);
    assert_int_equal(memory_budget_used(), 0);
}

void node_settle(void)
{
    bool has_run = true;

    faults_allow(true);
    for (int turn = 0; has_run; turn++) {
        assert_true(turn < TURNS_MAX);
        has_run = lockstep_run_threads();
        has_run |= !node.holds_workers && lockstep_run_workers();
        has_run |= network_run();
    }
    faults_allow(false);
}

void node_pass_ms(int64_t ms)
{
    int64_t end_us = node.disk.clock.now_us + ms * 1000;

    for (node_settle(); node.disk.clock.now_us < end_us; node_settle()) {
        node.disk.clock.now_us = min_i64(end_us, min_i64(lockstep_next_us(), network_next_us()));
        node_repeat_syncs();
    }
}

int64_t node_wall_ms(void)
{
    return clock_wall_ms(node.env.clock);
}

struct partition *node_partition(const char *topic, int32_t index)
{
    struct partition *partition = NULL;

    assert_int_equal(partition_table_find(node.env.partition_table, str_of(topic), index, &partition),
                     PST_OK);
    partition_unref(partition);
    return partition;
}

struct log_offsets node_offsets(const char *topic, int32_t index)
{
    return log_offsets(partition_log(node_partition(topic, index)));
}

void node_replicate(const char *topic, int32_t index, int32_t follower)
{
    struct follower_fetch fetch = {.replica_id = follower,
                                   .leader_epoch = -1,
                                   .last_epoch = -1,
                                   .broker_epoch = BROKER_EPOCH(follower),
                                   .offset = node_offsets(topic, index).end};
    struct epoch_end diverging;

    assert_int_equal(partition_handle_follower_fetch(node_partition(topic, index), &fetch, &diverging),
                     KAFKA_NONE);
    node_settle();
}

struct fetcher_env node_fetcher_env(void)
{
    return (struct fetcher_env){.peers = node.env.peers,
                                .partition_table = node.env.partition_table,
                                .workers = node.disk.workers,
                                .metadata = node.env.metadata,
                                .clock = node.env.clock,
                                .options = &node.options,
                                .node_id = NODE_ID};
}
