#include "broker/core/metadata/quorum_tail.h"

#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"
#include "tests/harness/c/lines.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define FETCH_VERSION         18
#define RESPONSE_HEADER_BYTES 5 /* correlation id, no tags */

/* ---- recorded responses of Apache Kafka's controllers ---- */

static int64_t number(const json_t *json, const char *key)
{
    return json_integer_value(json_object_get(json, key));
}

static void expect_advice(const struct quorum_tail *tail, const json_t *json, enum tail_advice advice)
{
    if (number(json, "error") != KAFKA_NONE)
        assert_int_equal(advice, tail->leader_id >= 0 ? TAIL_MOVE : TAIL_TRY_NEXT);
    else
        assert_int_equal(advice, number(json, "snapshot") >= 0 ? TAIL_SNAPSHOT : TAIL_CONTINUE);
}

static void take_recorded(char *line, size_t line_length, void *arg)
{
    json_t *json = json_loadb(line, line_length, 0, NULL);
    const char *hex = json_string_value(json_object_get(json, "response"));
    struct arena *arena = arena_new(1u << 20);
    struct snapshot_id snapshot = {-1, 0};
    struct quorum_tail tail;
    struct fetch_response response;
    struct wire_reader reader;
    struct frame_ref *frame;
    struct list committed;
    size_t length;
    uint8_t *bytes = hex_decode(hex, strlen(hex), &length);
    int64_t end = number(json, "end");
    int64_t mark = number(json, "highWatermark");

    (void)arg;
    frame = frame_ref_new(length);
    memcpy(frame->bytes, bytes, length);
    free(bytes);
    reader = wire_reader_of(frame->bytes + RESPONSE_HEADER_BYTES, length - RESPONSE_HEADER_BYTES);
    assert_int_equal(message_decode(&fetch_response_schema, FETCH_VERSION, &reader, arena, &response),
                     PST_OK);

    list_init(&committed);
    quorum_tail_init(&tail, (struct snapshot_id){number(json, "offset"), (int32_t)number(json, "lastEpoch")});
    tail.leader_epoch = (int32_t)number(json, "leaderEpoch");
    expect_advice(&tail, json, quorum_tail_take(&tail, &response, frame, &committed, &snapshot));
    assert_int_equal(tail.leader_id, number(json, "leader"));
    assert_int_equal(tail.leader_epoch, number(json, "newLeaderEpoch"));
    assert_int_equal(snapshot.offset, number(json, "snapshot"));
    assert_int_equal(tail.end_offset, end > 0 ? end : number(json, "offset"));
    assert_int_equal(tail.committed.offset, end > 0 && end <= mark ? end : number(json, "offset"));
    assert_int_equal(list_is_empty(&committed), end == 0 || end > mark);

    tail_batches_free(&committed);
    quorum_tail_drop(&tail);
    assert_int_equal(frame->count, 1);
    frame_ref_drop(frame);
    arena_free(arena);
    json_decref(json);
}

static void responses_of_real_controllers_are_understood(void **state)
{
    (void)state;
    assert_int_equal(lines_each("tests/vectors/controllers.jsonl.gz", take_recorded, NULL), 88);
}

/* ---- constructed responses ---- */

struct fixture {
    struct quorum_tail tail;
    struct fetch_response response;
    struct fetch_response_fetchable_topic_response topic;
    struct fetch_response_partition_data part;
    struct fetch_response_node_endpoint node;
    struct frame_ref *frame;
    struct list committed;
    struct snapshot_id snapshot;
};

static void begin_response(struct fixture *f, int64_t high_watermark)
{
    frame_ref_drop(f->frame);
    f->frame = frame_ref_new(4096);
    f->frame->length = 0;
    message_init(&fetch_response_schema, &f->response);
    message_init(&fetch_response_partition_data_schema, &f->part);
    f->part.high_watermark = high_watermark;
    f->part.current_leader.leader_id = 1;
    f->part.current_leader.leader_epoch = f->tail.leader_epoch;
    f->part.records.at = f->frame->bytes;
    f->topic =
        (struct fetch_response_fetchable_topic_response){.partitions = &f->part, .partitions_count = 1};
    f->response.responses = &f->topic;
    f->response.responses_count = 1;
}

static void add_batch(struct fixture *f, int64_t offset, int32_t epoch, int count)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct record_batch_settings settings = {.codec = COMPRESS_NONE,
                                             .base_offset = offset,
                                             .leader_epoch = epoch,
                                             .producer_id = NO_PRODUCER_ID,
                                             .producer_epoch = -1,
                                             .base_sequence = NO_SEQUENCE,
                                             .size_max = 4096};
    struct str batch;

    record_batch_builder_reset(builder, &settings);
    for (int i = 0; i < count; i++)
        assert_int_equal(record_batch_builder_add(builder, 0, str_null(), STR_LITERAL("x"), NULL, 0), PST_OK);
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    memcpy(f->frame->bytes + f->frame->length, batch.at, batch.length);
    f->frame->length += batch.length;
    f->part.records.length = f->frame->length;
    record_batch_builder_free(builder);
}

static enum tail_advice take(struct fixture *f)
{
    return quorum_tail_take(&f->tail, &f->response, f->frame, &f->committed, &f->snapshot);
}

static unsigned count_committed(struct fixture *f)
{
    unsigned count = 0;

    LIST_FOR_EACH (link, &f->committed)
        count++;
    tail_batches_free(&f->committed);
    return count;
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    list_init(&f->committed);
    quorum_tail_init(&f->tail, (struct snapshot_id){10, 2});
    f->tail.leader_epoch = 3;
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    tail_batches_free(&f->committed);
    quorum_tail_drop(&f->tail);
    frame_ref_drop(f->frame);
    free(f);
    return 0;
}

static void records_wait_until_they_are_committed(void **state)
{
    struct fixture *f = *state;

    begin_response(f, 12);
    add_batch(f, 10, 3, 2);
    add_batch(f, 12, 3, 3);
    assert_int_equal(take(f), TAIL_CONTINUE);
    assert_int_equal(count_committed(f), 1);
    assert_int_equal(f->tail.end_offset, 15);
    assert_int_equal(f->tail.committed.offset, 12);
    begin_response(f, 14); /* in the middle of the batch */
    assert_int_equal(take(f), TAIL_CONTINUE);
    assert_int_equal(count_committed(f), 0);
    begin_response(f, 15);
    assert_int_equal(take(f), TAIL_CONTINUE);
    assert_int_equal(count_committed(f), 1);
}

static void records_that_the_next_leader_lacks_are_truncated(void **state)
{
    struct fixture *f = *state;

    begin_response(f, 11);
    add_batch(f, 10, 3, 1);
    add_batch(f, 11, 3, 2);
    add_batch(f, 13, 4, 1);
    assert_int_equal(take(f), TAIL_CONTINUE);
    assert_int_equal(count_committed(f), 1);
    begin_response(f, 11);
    /* the leader has more of epoch 3 than the tail, and nothing of epoch 4 */
    f->part.diverging_epoch.epoch = 3;
    f->part.diverging_epoch.end_offset = 20;
    assert_int_equal(take(f), TAIL_CONTINUE);
    assert_int_equal(f->tail.end_offset, 13);
    assert_int_equal(f->tail.last_epoch, 3);
    f->part.diverging_epoch.epoch = 3;
    f->part.diverging_epoch.end_offset = 11;
    assert_int_equal(take(f), TAIL_CONTINUE);
    assert_int_equal(f->tail.end_offset, 11);
    assert_int_equal(f->tail.last_epoch, 3);
    /* nothing is left to truncate, so fetching again would loop forever */
    assert_int_equal(take(f), TAIL_DIVERGED);
}

static void committed_records_are_never_truncated(void **state)
{
    struct fixture *f = *state;

    begin_response(f, 12);
    add_batch(f, 10, 3, 2);
    assert_int_equal(take(f), TAIL_CONTINUE);
    begin_response(f, 12);
    f->part.diverging_epoch.epoch = 2;
    f->part.diverging_epoch.end_offset = 9;
    assert_int_equal(take(f), TAIL_DIVERGED);
}

static void another_cluster_is_refused_with_what_to_correct(void **state)
{
    struct fixture *f = *state;

    begin_response(f, 0);
    f->response.error_code = KAFKA_INCONSISTENT_CLUSTER_ID;
    assert_int_equal(take(f), TAIL_FAULT);
    assert_non_null(strstr(f->tail.text, "controller.quorum.bootstrap.servers"));
}

static void damage_and_gaps_are_not_taken(void **state)
{
    struct fixture *f = *state;

    begin_response(f, 20);
    add_batch(f, 11, 3, 1);
    assert_int_equal(take(f), TAIL_FAULT);
    begin_response(f, 20);
    add_batch(f, 10, 3, 1);
    f->frame->bytes[f->frame->length - 2] ^= 1;
    assert_int_equal(take(f), TAIL_FAULT);
    assert_int_equal(f->tail.end_offset, 10);
    begin_response(f, 20);
    add_batch(f, 10, 3, 1);
    add_batch(f, 11, 3, 1);
    f->part.records.length -= 3; /* the response was full */
    assert_int_equal(take(f), TAIL_CONTINUE);
    assert_int_equal(f->tail.end_offset, 11);
}

static void the_leader_is_found_through_other_controllers(void **state)
{
    struct fixture *f = *state;

    begin_response(f, -1);
    f->part.error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    f->part.current_leader.leader_id = 7;
    f->part.current_leader.leader_epoch = 5;
    assert_int_equal(take(f), TAIL_TRY_NEXT); /* without an address */
    f->node = (struct fetch_response_node_endpoint){.node_id = 7, .host = STR_LITERAL("ctl"), .port = 9093};
    f->response.node_endpoints = &f->node;
    f->response.node_endpoints_count = 1;
    assert_int_equal(take(f), TAIL_MOVE);
    assert_string_equal(f->tail.leader_host, "ctl");
    assert_int_equal(f->tail.leader_epoch, 5);
    f->part.current_leader.leader_id = 8; /* from a controller with a stale epoch */
    f->part.current_leader.leader_epoch = 4;
    assert_int_equal(take(f), TAIL_MOVE);
    assert_int_equal(f->tail.leader_id, 7);
    f->part.error_code = KAFKA_UNKNOWN_LEADER_EPOCH; /* possibly from the former leader, with an empty log */
    assert_int_equal(take(f), TAIL_TRY_NEXT);
    assert_non_null(strstr(f->tail.text, "lost metadata"));
}

static void a_restarted_broker_stays_with_its_controller(void **state)
{
    struct fixture *f = *state;

    begin_response(f, -1);
    f->part.error_code = KAFKA_INVALID_REQUEST;
    f->part.current_leader.leader_id = 7;
    f->part.current_leader.leader_epoch = 5;
    f->node = (struct fetch_response_node_endpoint){.node_id = 7, .host = STR_LITERAL("ctl"), .port = 9093};
    f->response.node_endpoints = &f->node;
    f->response.node_endpoints_count = 1;
    assert_int_equal(take(f), TAIL_REPEAT);
    assert_int_equal(take(f), TAIL_TRY_NEXT); /* the epoch was not the cause */
}

int main(void)
{
#define ROW(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(responses_of_real_controllers_are_understood),
        ROW(records_wait_until_they_are_committed),
        ROW(records_that_the_next_leader_lacks_are_truncated),
        ROW(committed_records_are_never_truncated),
        ROW(another_cluster_is_refused_with_what_to_correct),
        ROW(damage_and_gaps_are_not_taken),
        ROW(the_leader_is_found_through_other_controllers),
        ROW(a_restarted_broker_stays_with_its_controller),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
