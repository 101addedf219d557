/* What apply reports, and what it still sends, when a request with several changes fails. */
#include "protocol/api.h"
#include "protocol/message_array.h"
#include "protocol/ops/apply/file.h"
#include "protocol/ops/apply/target.h"

#include "msg/create_acls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define BYTES_MAX (1u << 20)
#define UNKNOWN   "timed out; the change may have been made anyway\n"
#define TOPICS(partitions)                                                                                   \
    "topics: [{name: a, partitions: " partitions "}, {name: b, partitions: " partitions "}, "                \
    "{name: c, partitions: " partitions "}]"

static unsigned requests[API_CREATE_PARTITIONS + 1]; /* by API key */
static struct buf reports;

/* Refuses the first ACL of a request, and responds to nothing else. */
static enum kafka_error send_to_failing_cluster(struct request_sender *sender,
                                                const struct outgoing_request *outgoing)
{
    const struct create_acls_request *request = outgoing->request;
    struct create_acls_response *response = outgoing->response;

    requests[outgoing->api_key]++;
    sender->problem = "timed out";
    if (outgoing->api_key != API_CREATE_ACLS)
        return KAFKA_NETWORK_EXCEPTION;
    assert_true(MESSAGE_ARRAY(outgoing->arena, response->results, request->creations_count));
    response->results[0].error_code = KAFKA_INVALID_REQUEST;
    response->results[0].error_message = STR_LITERAL("refused");
    return KAFKA_NONE;
}

static bool refuse_to_wait(struct request_sender *sender, int64_t wait_us)
{
    (void)sender;
    (void)wait_us;
    return false;
}

static void note_report(struct apply_target *target, const struct apply_change *change,
                        enum kafka_error error)
{
    buf_printf(&reports, "%.*s: %.*s\n",
               STR_FORMAT(change->item->kind == APPLY_ACL ? change->item->acl.name : change->item->topic),
               STR_FORMAT(error == KAFKA_NONE ? STR_LITERAL("done") : buf_view(&target->problem)));
}

/* Returns the reports, which last until the next call. */
static const char *fail_to_change(const char *from, const char *to)
{
    static char text[4096];
    struct request_sender sender = {.send = send_to_failing_cluster, .wait = refuse_to_wait};
    struct apply_target target = {.sender = &sender, .report = note_report, .arena = arena_new(BYTES_MAX)};
    struct apply_items found = {0}, wanted = {0};
    struct apply_plan plan;

    memset(requests, 0, sizeof requests);
    buf_init(&reports, sizeof text - 1);
    buf_init(&target.problem, BYTES_MAX);
    assert_true(apply_file_parse(str_of(from), &found, &target.problem));
    assert_true(apply_file_parse(str_of(to), &wanted, &target.problem));
    assert_true(apply_plan_make(&wanted, &found, APPLY_TOPIC, &plan));
    assert_false(apply_target_change(&target, &plan));
    memcpy(text, reports.at, reports.length);
    text[reports.length] = '\0';
    free(plan.changes);
    apply_items_free(&found);
    apply_items_free(&wanted);
    buf_free(&target.problem);
    buf_free(&reports);
    arena_free(target.arena);
    return text;
}

static void each_change_of_a_request_without_a_response_is_reported(void **state)
{
    (void)state;
    assert_string_equal(fail_to_change("topics: []", TOPICS("1")), "a: " UNKNOWN "b: " UNKNOWN "c: " UNKNOWN);
    assert_string_equal(fail_to_change(TOPICS("1"), "topics: []"), "a: " UNKNOWN "b: " UNKNOWN "c: " UNKNOWN);
    assert_int_equal(requests[API_DELETE_TOPICS], 1);
}

static void no_topic_is_checked_after_one_that_may_not_grow(void **state)
{
    const char *text = fail_to_change(TOPICS("1"), TOPICS("2"));

    (void)state;
    assert_int_equal(requests[API_METADATA], 1);
    assert_true(str_starts_with(str_of(text), "a: the partitions of a cannot be read"));
    assert_string_equal(strchr(text, '\n'), "\n");
}

static void no_allow_follows_a_failed_deny(void **state)
{
    (void)state;
    assert_string_equal(fail_to_change("acls: []", "acls: [{allow: [u], operations: [read], topic: a},"
                                                   " {deny: [u], operations: [read], topic: b},"
                                                   " {deny: [u], operations: [read], topic: c}]"),
                        "b: refused (INVALID_REQUEST)\nc: done\n");
    assert_int_equal(requests[API_CREATE_ACLS], 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_change_of_a_request_without_a_response_is_reported),
        cmocka_unit_test(no_topic_is_checked_after_one_that_may_not_grow),
        cmocka_unit_test(no_allow_follows_a_failed_deny),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
