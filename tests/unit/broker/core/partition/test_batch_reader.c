/* Tests the reader's check of a part of a batch, and the limit on suspended readers. */
#include "broker/core/partition/batch_reader.h"
#include "common/crc32c.h"
#include "protocol/record_batch_builder.h"

#include "msg/fetch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct record_batch_builder *builder;
static struct str batch;

static int build_batch(void **state)
{
    const struct record_batch_settings settings = {.producer_id = NO_PRODUCER_ID, .size_max = 1000};

    (void)state;
    builder = record_batch_builder_new();
    record_batch_builder_reset(builder, &settings);
    assert_int_equal(record_batch_builder_add(builder, 1, str_null(), STR_LITERAL("value"), NULL, 0), PST_OK);
    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    return 0;
}

static int free_batch(void **state)
{
    (void)state;
    record_batch_builder_free(builder);
    return 0;
}

static void open_reader(struct batch_reader *reader, const void *bytes)
{
    const struct fetch_response_partition_data data = {.records = {.at = bytes, .length = batch.length}};

    *reader = BATCH_READER(.view = VIEW_END, .reads_headers = true);
    assert_int_equal(batch_reader_open_fetched(reader, &data), PST_OK);
}

static void a_damaged_part_is_refused(void **state)
{
    uint32_t length = (uint32_t)batch.length - RECORD_BATCH_HEADER_BYTES;
    uint32_t crc = crc32c(0, batch.at + RECORD_BATCH_HEADER_BYTES, length);
    uint8_t bytes[1000];

    (void)state;
    for (int is_damaged = 0; is_damaged < 2; is_damaged++) {
        struct batch_reader reader;
        struct str part;

        memcpy(bytes, batch.at, batch.length);
        bytes[batch.length - 2] ^= (uint8_t)is_damaged;
        open_reader(&reader, bytes);
        assert_int_equal(batch_reader_next(&reader), PST_OK);
        assert_int_equal(batch_reader_part(&reader, RECORD_BATCH_HEADER_BYTES, length, crc, &part),
                         is_damaged ? PST_CORRUPT : PST_OK);
        batch_reader_free(&reader);
    }
}

static bool suspend_new_reader(struct batch_reader *reader, struct work_account *account)
{
    open_reader(reader, batch.at);
    return batch_reader_suspend(reader, account);
}

static void a_user_has_few_suspended_readers(void **state)
{
    struct hashmap *accounts = hashmap_new();
    struct work_account *alice = work_account_get(accounts, STR_LITERAL("alice"));
    struct work_account *bob = work_account_get(accounts, STR_LITERAL("bob"));
    struct batch_reader readers[READERS_PER_USER_MAX + 1];
    struct batch_reader *last = &readers[READERS_PER_USER_MAX];

    (void)state;
    for (int i = 0; i < READERS_PER_USER_MAX; i++)
        assert_true(suspend_new_reader(&readers[i], alice));
    assert_false(suspend_new_reader(last, alice));
    assert_true(batch_reader_suspend(&readers[0], alice));
    assert_true(suspend_new_reader(last, bob));
    batch_reader_free(last);
    batch_reader_free(&readers[0]);
    assert_true(suspend_new_reader(last, alice));
    for (int i = 1; i <= READERS_PER_USER_MAX; i++)
        batch_reader_free(&readers[i]);
    assert_int_equal(memory_budget_used(), 0);
    work_account_unref(alice);
    work_account_unref(bob);
    hashmap_free(accounts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_part_is_refused),
        cmocka_unit_test(a_user_has_few_suspended_readers),
    };

    return cmocka_run_group_tests(tests, build_batch, free_batch);
}
