/* What a callback on the client's background thread may call. */
#include "tests/harness/c/stage.h"

#define VALUE_BYTES 20

static struct pst_client *client;
static struct pst_producer *producer;
static struct pst_consumer *consumer;
static struct pst_share_consumer *share;
static const char *topic;
static const char *accepted; /* a call that the library has not refused */
static pst_err_t mark_result = PST_ERR_SYSTEM;
static struct pst_error error;

#define REFUSED(call) (accepted = (call) == PST_ERR_INVALID_ARGUMENT ? accepted : #call)

static int open_stage(void **state)
{
    return stage_open(state, (const char *const[]){"group.initial.rebalance.delay.ms=0", NULL});
}

static void call_everything(const struct pst_delivery *delivery, void *arg)
{
    const struct pst_group_offsets *offsets;
    struct pst_share_message shared;
    const struct pst_topics *topics;
    struct pst_message message;
    int64_t low, high;
    size_t count;

    (void)arg;
    mark_result = pst_consumer_mark(consumer, delivery->tag, NULL);
    pst_message_release(delivery->tag);
    REFUSED(pst_describe_topics(client, &topic, 1, 1000, &topics, NULL));
    REFUSED(pst_watermarks(client, topic, 0, 1000, &low, &high, NULL));
    REFUSED(pst_consumer_committed(consumer, NULL, 0, 1000, &offsets, NULL));
    REFUSED(pst_consumer_commit(consumer, NULL, 0, 1000, NULL));
    REFUSED(pst_consumer_poll(consumer, PST_TIMEOUT_INFINITE, &message, NULL));
    REFUSED(pst_consumer_subscribe(consumer, NULL, 0, NULL, NULL, NULL));
    REFUSED(pst_consumer_close(consumer, 1000, NULL));
    REFUSED(pst_share_poll(share, PST_TIMEOUT_INFINITE, &shared, 1, &count, NULL));
    REFUSED(pst_share_commit(share, 1000, NULL));
    REFUSED(pst_share_consumer_close(share, 1000, NULL));
    REFUSED(pst_producer_flush(producer, 1000, NULL));
    REFUSED(pst_transaction_commit_consumed(producer, consumer, 1000, NULL));
    REFUSED(pst_transaction_abort_and_rewind(producer, consumer, 1000, NULL));
    pst_share_consumer_free(share);
    pst_consumer_free(consumer);
    pst_producer_free(producer);
    pst_client_free(client);
}

static void a_delivery_callback_may_mark_and_its_blocking_calls_fail(void **state)
{
    const struct pst_group_offsets *offsets;
    const struct pst_message *kept;
    struct pst_message message;

    client = client_open(*state, "group.id=callbacks", "auto.offset.reset=earliest",
                         "enable.auto.offset.store=false", "fetch.max.wait.ms=20", NULL);
    topic = topic_make(client, 1, NULL);
    put_all(client, topic, 0, 0, 1, VALUE_BYTES);
    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error));
    MUST(pst_consumer_poll(consumer, STAGE_WAIT_MS, &message, &error));
    MUST(pst_consumer_keep(consumer, &message, &kept, &error));
    MUST(pst_share_consumer_new(client, &share, &error));
    MUST(pst_share_subscribe(share, &topic, 1,
                             &error)); /* it never joins, because the group has another type */
    MUST(pst_producer_new(client, call_everything, NULL, &producer, &error));
    MUST(pst_produce(producer, &(struct pst_record){.topic = topic_make(client, 1, NULL)},
                     tag_of((uintptr_t)kept), &error));
    MUST(pst_producer_flush(producer, STAGE_WAIT_MS, &error));
    if (accepted != NULL)
        fail_msg("%s was not refused", accepted);
    assert_int_equal(mark_result, PST_ERR_NONE);
    MUST(pst_consumer_commit(consumer, NULL, 0, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_committed(consumer, NULL, 0, STAGE_WAIT_MS, &offsets, &error));
    assert_int_equal(offsets->offsets[0].offset, 1);
    pst_result_free(offsets);
    pst_share_consumer_free(share);
    pst_consumer_free(consumer);
    pst_producer_free(producer);
    pst_client_free(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_delivery_callback_may_mark_and_its_blocking_calls_fail),
    };

    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
