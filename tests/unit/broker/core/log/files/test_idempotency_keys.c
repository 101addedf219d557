/* How long the producer state remembers the batches of idempotency keys. */
#include "broker/core/log/files/producer_state.h"
#include "protocol/idempotency_key.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define NOW_MS INT64_C(1800000000000)

/* Returns the offset that the sender learns. */
static int64_t send_key(struct producer_state *producers, uint64_t number, int64_t offset, int64_t time_ms)
{
    struct record_batch_info batch = {
        .base_offset = offset, .last_offset = offset, .max_timestamp_ms = time_ms};
    struct producer_duplicate duplicate;
    struct key_identity identity;
    enum producer_verdict verdict;

    assert_true(key_identity_of(STR_LITERAL("order"), number, &identity));
    batch.producer_id = identity.producer_id;
    batch.base_sequence = identity.sequence;
    verdict = producer_state_check(producers, &batch, APPEND_FROM_CLIENT, false, 0, &duplicate);
    if (verdict == PRODUCER_DUPLICATE)
        return duplicate.base_offset;
    assert_int_equal(verdict, PRODUCER_OK);
    assert_int_equal(producer_state_update(producers, &batch), PST_OK);
    return offset;
}

static size_t snapshot_bytes(struct producer_state *producers, int64_t loaded_ms)
{
    struct buf snapshot;
    size_t length;

    buf_init(&snapshot, PRODUCER_SNAPSHOT_BYTES_MAX);
    assert_int_equal(producer_snapshot_encode(producers, &snapshot), PST_OK);
    assert_int_equal(producer_snapshot_decode(producers, buf_view(&snapshot), loaded_ms), PST_OK);
    length = snapshot.length;
    buf_free(&snapshot);
    return length;
}

static void a_key_lasts_for_its_window_whatever_producers_do(void **state)
{
    struct producer_state *producers = producer_state_new(1);
    int64_t end_ms = NOW_MS + IDEMPOTENCY_WINDOW_MS;

    (void)state;
    assert_int_equal(send_key(producers, 0, 10, NOW_MS), 10);
    assert_int_equal(send_key(producers, 1, 11, end_ms + 2 * IDEMPOTENCY_SKEW_MS - 1), 11);
    assert_false(producer_state_expire(producers, end_ms, 100));
    snapshot_bytes(producers, end_ms);
    assert_false(producer_state_lacks_earlier(producers));
    assert_int_equal(send_key(producers, 0, 12, end_ms - 1), 10);
    assert_int_equal(send_key(producers, 0, 12, end_ms), 12);
    assert_int_equal(send_key(producers, 0, 13, end_ms), 12);
    producer_state_free(producers);
}

static void old_keys_go_and_none_is_a_producer(void **state)
{
    struct producer_state *producers = producer_state_new(INT32_MAX);
    size_t empty_bytes = snapshot_bytes(producers, 0);
    struct log_producer *listed;
    int64_t seconds = 0;
    unsigned count;

    (void)state;
    for (; seconds < 3000; seconds++)
        send_key(producers, (uint64_t)seconds, seconds, NOW_MS + seconds * 1000);
    assert_int_equal(snapshot_bytes(producers, 0), empty_bytes + IDEMPOTENCY_KEPT_MS / 1000 * 46);
    assert_int_equal(producer_state_list(producers, &listed, &count), PST_OK);
    assert_int_equal(count, 0);
    assert_false(producer_state_expire(producers, NOW_MS + seconds * 1000 + IDEMPOTENCY_KEPT_MS, 1000));
    assert_int_equal(snapshot_bytes(producers, 0), empty_bytes);
    producer_state_free(producers);
}

/* The SHA-256 of eight zero bytes and the key. */
static void the_hash_never_changes(void **state)
{
    struct key_identity identity;

    (void)state;
    assert_true(key_identity_of(STR_LITERAL("order"), 0, &identity));
    assert_int_equal(identity.producer_id, INT64_C(0x3b5fa153b1d1824f));
    assert_int_equal(identity.sequence, 0x3f9f246);
    assert_int_equal(key_sequence_of(identity, str_null(), STR_LITERAL("body"), NULL, 0, "delay"),
                     0x165b9dc4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_lasts_for_its_window_whatever_producers_do),
        cmocka_unit_test(old_keys_go_and_none_is_a_producer),
        cmocka_unit_test(the_hash_never_changes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
