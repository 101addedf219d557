#include "broker/request/health.h"
#include "broker/server/replica_dirs.h"
#include "protocol/error_codes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct health health;
static struct replica_dirs dirs;
static bool has_settled;
static bool has_next_pass;

static void note_settled(void *arg, const char *error)
{
    (void)arg;
    (void)error;
    has_settled = true;
}

static void refuse_request(struct worker_job *job)
{
    (void)job;
    dirs.op.error = KAFKA_STALE_BROKER_EPOCH;
    dirs.op.error_text = "the broker epoch has changed";
    dirs.op.done(&dirs.op);
    has_next_pass = dirs.is_queued;
    health.state = HEALTH_STOPPING; /* that pass would need metadata */
}

/* A starting broker has no ticks, so nothing else would begin another pass. */
static void a_start_goes_on_after_a_request_of_the_earlier_registration_fails(void **state)
{
    struct api_env env = {.health = &health};
    struct worker_job response = {.run = refuse_request};

    (void)state;
    assert_int_equal(workers_new("control", 1, &env.control), PST_OK);
    replica_dirs_init(&dirs, &env);
    dirs.is_in_flight = true;
    replica_dirs_settle(&dirs, note_settled, NULL);
    workers_drain(env.control);
    workers_submit(env.control, &response);
    workers_drain(env.control);
    workers_free(env.control);
    assert_false(has_settled);
    assert_true(has_next_pass);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_goes_on_after_a_request_of_the_earlier_registration_fails),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
