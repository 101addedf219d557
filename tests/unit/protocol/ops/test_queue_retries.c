#include "protocol/ops/queue/parts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TIMEOUT_MS 600000

static bool skip_pause(struct request_sender *sender, int64_t wait_us)
{
    (void)sender;
    (void)wait_us;
    return true;
}

/* No time passes here, so each attempt moves the beginning back instead. */
static int count_retries(int64_t attempt_ms)
{
    struct request_sender sender = {.wait = skip_pause};
    struct queue_client client = {.sender = &sender, .timeout_ms = TIMEOUT_MS};
    int count = 0;

    for (struct queue_retries retries = {0}; queue_wait_for_retry(&client, &retries); count++)
        retries.began_us -= attempt_ms * 1000;
    return count;
}

static void slow_attempts_use_up_the_timeout_as_pauses_do(void **state)
{
    (void)state;
    assert_in_range(count_retries(0), 1200, 1220); /* most pauses take half a second */
    assert_int_equal(count_retries(TIMEOUT_MS * 2 / 5), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(slow_attempts_use_up_the_timeout_as_pauses_do)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
