/* Runs a request's handler on the node's real partitions, without a connection or threads. A test includes
 * the handler's headers, this file, and then the handler's source. What the handler does becomes a line of
 * text. */
#ifndef PENSTOCK_TESTS_SIM_NODE_FAKE_CALLS_H
#define PENSTOCK_TESTS_SIM_NODE_FAKE_CALLS_H

#include "broker/core/request/call.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/script_words.h"

static struct fake_calls {
    struct api_env env;
    const char *actions;
    struct call *waiting; /* for next_step */
    api_handler next_step;
    struct call *paused; /* for paused_step, until end_pause */
    api_handler paused_step;
    int32_t pause_ms;
    bool is_stopping;
    int step_length, step_checks; /* call_step_is_over is true at each check of this number; 0: never */
} calls;

static inline void note_action(const char *action)
{
    calls.actions = script_text("%s%s%s", calls.actions, *calls.actions == '\0' ? "" : ", ", action);
}

static inline void fake_handoff(const char *thread, struct call *call, api_handler handler)
{
    assert_null(calls.waiting);
    note_action(thread);
    calls.waiting = call;
    calls.next_step = handler;
}

static inline void fake_pause(struct call *call, int32_t ms, api_handler handler)
{
    assert_null(calls.paused);
    note_action("pause");
    calls.paused = call;
    calls.paused_step = handler;
    calls.pause_ms = ms;
}

static inline void end_pause(void)
{
    struct call *call = calls.paused;

    assert_non_null(call);
    calls.paused = NULL;
    node_pass_ms(calls.pause_ms);
    calls.paused_step(call);
}

static inline enum kafka_error fake_partition(struct str topic, int32_t index, struct partition **ret)
{
    bool is_found = partition_table_find(node.env.partition_table, topic, index, ret) == PST_OK;

    return is_found ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static inline void run_step(void)
{
    struct call *call = calls.waiting;

    calls.waiting = NULL;
    calls.next_step(call);
}

/* Runs all steps, and returns the actions since the last call. */
static inline const char *take_actions(void)
{
    const char *actions;

    for (node_settle(); calls.waiting != NULL; node_settle())
        run_step();
    actions = calls.actions;
    calls.actions = "";
    return actions;
}

static inline void fake_calls_open(void)
{
    node_open();
    calls = (struct fake_calls){
        .env = {.clock = node.env.clock, .metadata = node.env.metadata, .peers = node.env.peers},
        .actions = ""};
}

static inline struct call *new_call(void *request, int16_t version)
{
    struct call *call = arena_alloc(node.arena, sizeof *call);

    *call = (struct call){.env = &calls.env,
                          .arena = node.arena,
                          .request = request,
                          .version = version,
                          .request_bytes = 100,
                          .begun_us = node.disk.clock.now_us};
    return call;
}

#define assert_actions(text)                               assert_string_equal(take_actions(), text)

#define call_on_loop(call, handler)                        fake_handoff("loop", call, handler)
#define call_on_worker(call, handler)                      fake_handoff("worker", call, handler)
#define call_on_user_worker(call, handler)                 fake_handoff("user worker", call, handler)
#define call_on_user_worker_after(call, ms, handler)       fake_pause(call, ms, handler)
#define call_partition(call, operation, topic, index, ret) ((void)(call), fake_partition(topic, index, ret))
#define call_step_is_over(call)                            (calls.step_length > 0 && ++calls.step_checks % calls.step_length == 0)
#define call_fail(call, why)                               note_action(script_text("fail: %.18s", why))
#define user_workers_are_stopping(workers)                 calls.is_stopping

#endif
