/* Each case breaks a rule in a child process, which a sanitizer build must stop with the right message.
 * Other builds must evaluate no assertion. */
#include "broker/core/log/log_internal.h"
#include "broker/core/net/loop.h"
#include "broker/core/partition/partition_internal.h"
#include "common/os/assertions.h"
#include "common/os/completion.h"
#include "protocol/link/reactor.h"
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static struct log_fixture fixture;
static struct completion delivered;

static struct workers *new_pool(void)
{
    struct workers *workers = NULL;

    assert_int_equal(workers_new("test", 1, &workers), PST_OK);
    return workers;
}

static void submit_twice(void)
{
    static _Atomic bool is_held = true;
    static struct worker_job job = {.held_while = &is_held};
    struct workers *workers = new_pool();

    workers_submit(workers, &job);
    workers_submit(workers, &job);
}

static void submit_to_a_closed_pool(void)
{
    static struct worker_job job;
    struct workers *workers = new_pool();

    workers_close(workers);
    workers_submit(workers, &job);
}

static void note_delivery(struct mail *mail)
{
    (void)mail;
    completion_signal(&delivered);
}

static void use_a_loop_from_outside(void)
{
    static struct mail mail = {.deliver = note_delivery};
    struct loop_timer timer;
    struct loop *loop = NULL;

    assert_int_equal(loop_new(0, &real_clock, &loop), PST_OK);
    assert_int_equal(loop_start(loop), PST_OK);
    loop_post(loop, &mail);
    completion_wait(&delivered);
    loop_timer_init(&timer, NULL);
    loop_timer_stop(loop, &timer);
}

static void use_a_reactor_from_outside(void)
{
    static struct reactor reactor = {.clock = &real_clock, .thread_name = "test"};
    static struct mail mail = {.deliver = note_delivery};
    struct timer timer;

    assert_int_equal(reactor_start(&reactor), PST_OK);
    reactor_post(&reactor, &mail);
    completion_wait(&delivered);
    timer_init(&timer, NULL);
    reactor_disarm(&reactor, &timer);
}

static void append_record(void)
{
    log_fixture_append(&fixture, &(struct batch_spec){.count = 1, .timestamp_ms = FIXTURE_NOW_MS});
}

static struct log *open_log(void)
{
    log_fixture_init(&fixture);
    log_fixture_open(&fixture, true, 0);
    append_record();
    return fixture.log;
}

static void commit_beyond_the_end(void)
{
    open_log()->high_watermark = 2;
    append_record();
}

static void claim_a_sync_beyond_the_end(void)
{
    open_log()->recovery_point = 2;
    append_record();
}

static struct partition *lead_with_a_pending_ack(void)
{
    static int32_t ids[] = {0, 1};
    static const struct uuid topic_id = {.bytes = {1}};
    static const struct partition_env env = {.clock = &real_clock};
    static struct pending_ack ack = {.end_offset = 5, .replicated = true};
    struct metadata_partition assigned = {.replica_count = 2, .isr_count = 2, .replicas = ids, .isr = ids};
    struct partition *partition = partition_new(&env, STR_LITERAL("t"), &topic_id, 0, open_log());

    partition_assign(partition, &assigned, 1);
    partition_await_ack(partition, &ack);
    return partition;
}

static void forget_a_committed_ack(void)
{
    struct partition *partition = lead_with_a_pending_ack();

    partition->replication.high_watermark = 5;
    partition_advance_high_watermark(partition);
}

static void keep_an_ack_of_an_earlier_leadership(void)
{
    struct partition *partition = lead_with_a_pending_ack();

    partition->replication.led_since = 1;
    partition_advance_high_watermark(partition);
}

static void expect_stop(void (*break_rule)(void), const char *message)
{
    char output[4096] = "";
    FILE *errors = tmpfile();
    pid_t child = fork();
    int status;

    if (child == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        dup2(fileno(errors), STDERR_FILENO);
        completion_init(&delivered);
        break_rule();
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(pread(fileno(errors), output, sizeof output - 1, 0) >= 0);
    fclose(errors);
    if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGABRT || strstr(output, message) == NULL)
        fail_msg("expected a stop at \"%s\", but got status %d and: %s", message, status, output);
}

static void only_a_sanitizer_build_stops_at_a_broken_rule(void **state)
{
    int evaluations = 0;

    (void)state;
    ASSERT(++evaluations > 0);
    assert_int_equal(evaluations, ASSERTIONS_ENABLED);
    if (!ASSERTIONS_ENABLED)
        return;
    expect_stop(submit_twice, "job->state == WORKER_JOB_IDLE");
    expect_stop(submit_to_a_closed_pool, "!is_closed");
    expect_stop(use_a_loop_from_outside, "thread_may_use(loop)");
    expect_stop(use_a_reactor_from_outside, "thread_may_use(reactor)");
    expect_stop(commit_beyond_the_end, "high_watermark <= log->end_offset");
    expect_stop(claim_a_sync_beyond_the_end, "recovery_point <= log->end_offset");
    expect_stop(forget_a_committed_ack, "ack->end_offset > replication->high_watermark");
    expect_stop(keep_an_ack_of_an_earlier_leadership, "led_since");
}

static void own_flag(void *may_use)
{
    thread_set_owned(may_use);
    *(bool *)may_use = thread_may_use(may_use);
}

static void give_up_flag(void *unused)
{
    (void)unused;
    thread_set_owned(NULL);
}

static void an_object_is_free_before_and_after_it_has_an_owner(void **state)
{
    struct workers *workers = new_pool();
    bool owner_may_use = false;

    (void)state;
    assert_true(thread_may_use(&owner_may_use));
    workers_call(workers, 0, own_flag, &owner_may_use);
    assert_true(owner_may_use);
    assert_false(thread_may_use(&owner_may_use));
    workers_call(workers, 0, give_up_flag, NULL);
    assert_true(thread_may_use(&owner_may_use));
    workers_free(workers);
}

int main(void)
{
    /* The forks come first, because TSan allows no threads in the child of a process with threads. */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_sanitizer_build_stops_at_a_broken_rule),
        cmocka_unit_test(an_object_is_free_before_and_after_it_has_an_owner),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
