#include "client/producer/batch_queue.h"

#include "protocol/error_codes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define BATCHES 8

struct fixture {
    struct batch_queue queue;
    struct batch batches[BATCHES];
    struct identity identity;
};

/* Queues batches of 10 records, numbered from 1, for a broker that already knows the producer. */
static void prepare(struct fixture *f, bool idempotent, bool serial, int queued)
{
    memset(f, 0, sizeof *f);
    batch_queue_init(&f->queue, idempotent, serial);
    f->identity = (struct identity){77, 0};
    f->queue.identity = f->identity;
    f->queue.accepted = true;
    for (int i = 0; i < BATCHES; i++) {
        list_init(&f->batches[i].link);
        f->batches[i].number = (uint64_t)(i + 1) << 32;
        f->batches[i].count = 10;
        f->batches[i].queue = &f->queue;
        if (i < queued)
            batch_queue_push(&f->queue, &f->batches[i]);
    }
}

static int index_of(const struct fixture *f, const struct batch *batch)
{
    return batch == NULL ? -1 : (int)(batch - f->batches);
}

/* Sends the next batch and returns its index, or -1 if none may be sent. */
static int send_next(struct fixture *f)
{
    struct batch *batch = batch_queue_next(&f->queue, &f->identity, 0);

    if (batch != NULL)
        batch_queue_sent(&f->queue, batch);
    return index_of(f, batch);
}

static enum batch_queue_verdict respond(struct fixture *f, int index, pst_err_t code)
{
    return batch_queue_handle_response(&f->queue, &f->batches[index], code, true);
}

static void nothing_goes_without_a_producer_id(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 1);
    f.identity.producer_id = NO_PRODUCER_ID;
    assert_int_equal(send_next(&f), -1);
    f.identity.producer_id = 77;
    assert_int_equal(send_next(&f), 0);
}

static void one_batch_is_in_flight_until_the_first_of_an_epoch_is_accepted(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 4);
    f.identity.epoch = 1;
    assert_int_equal(send_next(&f), 0);
    assert_int_equal(send_next(&f), -1);
    assert_int_equal(respond(&f, 0, KAFKA_UNKNOWN_TOPIC_OR_PARTITION), BATCH_QUEUE_RETRY);
    assert_int_equal(send_next(&f), 0);
    assert_int_equal(send_next(&f), -1);
    assert_int_equal(respond(&f, 0, PST_ERR_NONE), BATCH_QUEUE_DONE);
    for (int i = 1; i < 4; i++)
        assert_int_equal(send_next(&f), i);
}

static void at_most_five_batches_are_in_flight_with_consecutive_numbers(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, BATCHES);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(send_next(&f), i);
        assert_int_equal(f.batches[i].base_sequence, i * 10);
        assert_int_equal(f.batches[i].identity.producer_id, 77);
    }
    assert_int_equal(send_next(&f), -1);
    assert_int_equal(respond(&f, 0, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(send_next(&f), 5);
}

static void without_idempotence_the_limit_is_the_connections_and_serial_means_one(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, false, false, BATCHES);
    for (int i = 0; i < BATCHES; i++)
        assert_int_equal(send_next(&f), i);
    prepare(&f, false, true, BATCHES);
    assert_int_equal(send_next(&f), 0);
    assert_int_equal(send_next(&f), -1);
    assert_int_equal(respond(&f, 0, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(send_next(&f), 1);
}

static void nothing_follows_a_batch_that_is_larger_than_any_accepted_one(void **state)
{
    static const size_t sizes[] = {500, 500, 501, 100, 400, 100, 100};
    struct fixture f;

    (void)state;
    for (int idempotent = 0; idempotent < 2; idempotent++) {
        prepare(&f, idempotent, false, 7);
        for (int i = 0; i < 7; i++)
            f.batches[i].bytes.length = sizes[i];
        assert_int_equal(send_next(&f), 0);
        assert_int_equal(send_next(&f), -1);
        assert_int_equal(respond(&f, 0, PST_ERR_NONE), BATCH_QUEUE_DONE);
        assert_int_equal(send_next(&f), 1);
        assert_int_equal(send_next(&f), 2);
        assert_int_equal(send_next(&f), -1);
        assert_int_equal(respond(&f, 1, KAFKA_MESSAGE_TOO_LARGE), BATCH_QUEUE_SPLIT); /* a lower limit */
        assert_int_equal(respond(&f, 2, KAFKA_MESSAGE_TOO_LARGE), BATCH_QUEUE_SPLIT);
        assert_int_equal(send_next(&f), 3);
        assert_int_equal(send_next(&f), -1);
    }
}

static void a_part_fails_if_the_broker_has_written_a_later_batch(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 2);
    f.batches[0].is_part = true;
    assert_int_equal(send_next(&f), 0);
    assert_int_equal(send_next(&f), 1);
    assert_int_equal(respond(&f, 1, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(respond(&f, 0, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER), BATCH_QUEUE_FAIL);
}

static void sequence_numbers_wrap_to_zero(void **state)
{
    (void)state;
    assert_int_equal(batch_queue_sequence_after(INT32_MAX, 1), 0);
    assert_int_equal(batch_queue_sequence_after(INT32_MAX - 4, 10), 5);
    assert_int_equal(batch_queue_sequence_after(0, INT32_MAX), INT32_MAX);
}

static void a_lost_connection_sends_everything_again_in_order_with_the_same_numbers(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 5);
    for (int i = 0; i < 4; i++)
        assert_int_equal(send_next(&f), i);
    for (int i = 0; i < 4; i++)
        assert_int_equal(respond(&f, i, PST_ERR_TRANSPORT), BATCH_QUEUE_RETRY);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(send_next(&f), i);
        assert_int_equal(f.batches[i].base_sequence, i * 10);
        assert_int_equal(f.batches[i].attempts, 2);
        if (i < 3) /* a retried batch is sent alone, because the next one's result is also unknown */
            assert_int_equal(send_next(&f), -1);
        assert_int_equal(respond(&f, i, i == 0 ? KAFKA_DUPLICATE_SEQUENCE_NUMBER : PST_ERR_NONE),
                         BATCH_QUEUE_DONE);
    }
    assert_int_equal(send_next(&f), 4);
    assert_int_equal(f.batches[4].base_sequence, 40);
}

static void a_retried_batch_does_not_wait_for_later_batches(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 4);
    for (int i = 0; i < 3; i++)
        send_next(&f);
    assert_int_equal(respond(&f, 0, KAFKA_NOT_LEADER_OR_FOLLOWER), BATCH_QUEUE_RETRY);
    assert_int_equal(send_next(&f), 0); /* 1 and 2 are in flight and will be rejected */
    assert_int_equal(respond(&f, 1, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER), BATCH_QUEUE_RETRY);
    assert_int_equal(respond(&f, 2, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER), BATCH_QUEUE_RETRY);
    assert_false(f.queue.wants_epoch);
    assert_int_equal(send_next(&f), -1);
    assert_int_equal(respond(&f, 0, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(send_next(&f), 1);
    assert_int_equal(f.batches[1].base_sequence, 10);
}

static void a_batch_waiting_out_its_pause_holds_those_behind_it(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 2);
    send_next(&f);
    assert_int_equal(respond(&f, 0, PST_ERR_TRANSPORT), BATCH_QUEUE_RETRY);
    f.batches[0].retry_at_us = 1000;
    assert_null(batch_queue_next(&f.queue, &f.identity, 999));
    assert_ptr_equal(batch_queue_next(&f.queue, &f.identity, 1000), &f.batches[0]);
}

static void a_broker_that_lost_our_state_gets_a_new_epoch_from_zero(void **state)
{
    static const pst_err_t codes[] = {KAFKA_UNKNOWN_PRODUCER_ID, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER,
                                      KAFKA_INVALID_PRODUCER_EPOCH};

    (void)state;
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        struct fixture f;

        prepare(&f, true, false, 5);
        f.queue.identity = f.identity;
        f.queue.next_sequence = 500;
        for (int k = 0; k < 3; k++)
            assert_int_equal(send_next(&f), k);
        assert_int_equal(respond(&f, 0, codes[i]), BATCH_QUEUE_RETRY);
        assert_true(f.queue.wants_epoch);
        assert_int_equal(f.queue.wants_new_id, codes[i] == KAFKA_INVALID_PRODUCER_EPOCH);
        assert_int_equal(send_next(&f), -1); /* it needs a new epoch */
        f.identity.epoch = 1;
        assert_int_equal(send_next(&f), -1); /* two are still in flight */
        assert_int_equal(respond(&f, 1, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER), BATCH_QUEUE_RETRY);
        assert_int_equal(respond(&f, 2, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER), BATCH_QUEUE_RETRY);
        for (int k = 0; k < 5; k++) {
            assert_int_equal(send_next(&f), k);
            assert_int_equal(f.batches[k].base_sequence, k * 10);
            assert_int_equal(f.batches[k].identity.epoch, 1);
            assert_int_equal(respond(&f, k, PST_ERR_NONE), BATCH_QUEUE_DONE);
        }
    }
}

static void a_batch_failed_for_good_ends_the_epoch_once_the_numbered_ones_are_through(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 4);
    send_next(&f);
    send_next(&f);
    assert_int_equal(respond(&f, 0, KAFKA_INVALID_RECORD), BATCH_QUEUE_FAIL);
    assert_int_equal(send_next(&f), -1); /* 2 has no sequence number and must not get one in this epoch */
    assert_int_equal(respond(&f, 1, PST_ERR_TRANSPORT), BATCH_QUEUE_RETRY);
    assert_int_equal(send_next(&f), 1); /* its result is unknown, so it keeps its number */
    assert_int_equal(f.batches[1].base_sequence, 10);
    assert_int_equal(respond(&f, 1, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(send_next(&f), -1);
    assert_true(f.queue.wants_epoch);
    f.identity.epoch = 1;
    assert_int_equal(send_next(&f), 2);
    assert_int_equal(f.batches[2].base_sequence, 0);
    assert_int_equal(f.batches[2].identity.epoch, 1);
}

static void a_numbered_batch_dropped_from_the_queue_ends_the_epoch_too(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 2);
    send_next(&f);
    assert_int_equal(respond(&f, 0, PST_ERR_TRANSPORT), BATCH_QUEUE_RETRY);
    batch_queue_drop(&f.queue, &f.batches[0]);
    assert_int_equal(send_next(&f), -1);
    assert_true(f.queue.wants_epoch);
    f.identity.epoch = 1;
    assert_int_equal(send_next(&f), 1);
    assert_int_equal(f.batches[1].base_sequence, 0);
}

static void no_new_batch_follows_a_retry_before_its_response(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 3);
    send_next(&f);
    assert_int_equal(respond(&f, 0, PST_ERR_TRANSPORT), BATCH_QUEUE_RETRY);
    assert_int_equal(send_next(&f), 0);
    assert_int_equal(send_next(&f), -1);
    assert_int_equal(respond(&f, 0, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(send_next(&f), 1);
    assert_int_equal(send_next(&f), 2);
}

static void a_batch_given_up_in_flight_makes_room_and_ends_the_epoch(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, true, 2);
    send_next(&f);
    assert_int_equal(send_next(&f), -1); /* one at a time */
    batch_queue_drop(&f.queue, &f.batches[0]);
    assert_int_equal(send_next(&f), -1);
    assert_true(f.queue.wants_epoch); /* it may still be written, so its number must not be reused */
    f.identity.epoch = 1;
    assert_int_equal(send_next(&f), 1);
    assert_int_equal(f.batches[1].base_sequence, 0);
    assert_int_equal(f.queue.flight_count, 1);
}

static void another_partitions_new_epoch_is_adopted_when_nothing_is_in_flight(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 3);
    send_next(&f);
    f.identity.epoch = 1;
    assert_int_equal(send_next(&f), -1);
    assert_int_equal(respond(&f, 0, PST_ERR_TRANSPORT), BATCH_QUEUE_RETRY);
    assert_int_equal(send_next(&f), 0); /* keeps its number from the old epoch */
    assert_int_equal(f.batches[0].identity.epoch, 0);
    assert_int_equal(respond(&f, 0, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(send_next(&f), 1);
    assert_int_equal(f.batches[1].identity.epoch, 1);
    assert_int_equal(f.batches[1].base_sequence, 0);
}

static void what_must_not_be_tried_again_fails(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 3);
    send_next(&f);
    assert_int_equal(respond(&f, 0, KAFKA_TOPIC_AUTHORIZATION_FAILED), BATCH_QUEUE_FAIL);
    prepare(&f, true, false, 3);
    send_next(&f);
    assert_int_equal(batch_queue_handle_response(&f.queue, &f.batches[0], PST_ERR_TRANSPORT, false),
                     BATCH_QUEUE_FAIL);
    prepare(&f, false, false, 3);
    send_next(&f);
    assert_int_equal(respond(&f, 0, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER), BATCH_QUEUE_FAIL);
    assert_false(f.queue.unresolved);
}

static void a_batch_too_large_is_split_unless_it_is_one_record(void **state)
{
    struct fixture f;

    (void)state;
    prepare(&f, true, false, 2);
    send_next(&f);
    assert_int_equal(respond(&f, 0, KAFKA_MESSAGE_TOO_LARGE), BATCH_QUEUE_SPLIT);
    /* its halves: records 0-4 and 5-9 */
    for (int i = 0; i < 2; i++) {
        struct batch *half = &f.batches[4 + i];

        half->number = f.batches[0].number + (uint64_t)(i * 5);
        half->count = 5;
        half->numbered = true;
        half->identity = f.batches[0].identity;
        half->base_sequence = i * 5;
    }
    batch_queue_requeue(&f.queue, &f.batches[5]);
    batch_queue_requeue(&f.queue, &f.batches[4]);
    assert_int_equal(send_next(&f), 4);
    assert_int_equal(respond(&f, 4, PST_ERR_NONE), BATCH_QUEUE_DONE);
    assert_int_equal(send_next(&f), 5);
    assert_int_equal(send_next(&f), 1);
    assert_int_equal(f.batches[1].base_sequence, 10);
    f.batches[5].count = 1;
    assert_int_equal(respond(&f, 5, KAFKA_MESSAGE_TOO_LARGE), BATCH_QUEUE_FAIL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_goes_without_a_producer_id),
        cmocka_unit_test(one_batch_is_in_flight_until_the_first_of_an_epoch_is_accepted),
        cmocka_unit_test(at_most_five_batches_are_in_flight_with_consecutive_numbers),
        cmocka_unit_test(without_idempotence_the_limit_is_the_connections_and_serial_means_one),
        cmocka_unit_test(nothing_follows_a_batch_that_is_larger_than_any_accepted_one),
        cmocka_unit_test(a_part_fails_if_the_broker_has_written_a_later_batch),
        cmocka_unit_test(sequence_numbers_wrap_to_zero),
        cmocka_unit_test(a_lost_connection_sends_everything_again_in_order_with_the_same_numbers),
        cmocka_unit_test(a_retried_batch_does_not_wait_for_later_batches),
        cmocka_unit_test(a_batch_waiting_out_its_pause_holds_those_behind_it),
        cmocka_unit_test(a_broker_that_lost_our_state_gets_a_new_epoch_from_zero),
        cmocka_unit_test(a_batch_failed_for_good_ends_the_epoch_once_the_numbered_ones_are_through),
        cmocka_unit_test(a_numbered_batch_dropped_from_the_queue_ends_the_epoch_too),
        cmocka_unit_test(no_new_batch_follows_a_retry_before_its_response),
        cmocka_unit_test(a_batch_given_up_in_flight_makes_room_and_ends_the_epoch),
        cmocka_unit_test(another_partitions_new_epoch_is_adopted_when_nothing_is_in_flight),
        cmocka_unit_test(what_must_not_be_tried_again_fails),
        cmocka_unit_test(a_batch_too_large_is_split_unless_it_is_one_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
