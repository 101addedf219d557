/* A share consumer holds records with the same offset from several partitions and topics. */
#include "client/share/share_worker.h"
#include "tests/harness/c/stage.h"

#include <stdio.h>
#include <string.h>

#define TOPICS     2
#define PARTITIONS 2
#define RECORDS    (TOPICS * PARTITIONS)

static const char *const settings[] = {"offsets.topic.num.partitions=1",
                                       "share.coordinator.state.topic.num.partitions=1",
                                       "share.coordinator.write.timeout.ms=60000",
                                       "group.share.min.heartbeat.interval.ms=50",
                                       "group.share.heartbeat.interval.ms=50",
                                       "group.share.assignment.interval.ms=0",
                                       "group.share.max.record.lock.duration.ms=600000",
                                       "group.share.record.lock.duration.ms=600000",
                                       NULL};

static struct pst_error error;

static int open_stage(void **state)
{
    return stage_open(state, settings);
}

static bool is_finished(struct pst_client *client, const struct pst_message *record)
{
    const struct pst_share_offsets *found;
    int64_t lag = -1;

    MUST(pst_share_group_offsets(client, "workers", STAGE_WAIT_MS, &found, &error));
    for (size_t i = 0; i < found->count; i++)
        if (strcmp(found->offsets[i].topic, record->topic) == 0 &&
            found->offsets[i].partition == record->partition)
            lag = found->offsets[i].lag;
    pst_result_free(found);
    return lag == 0;
}

static void an_acknowledgement_finishes_only_its_own_record(void **state)
{
    struct pst_client *client = client_open(*state, "group.id=workers", "fetch.max.wait.ms=50", NULL);
    struct pst_share_message held[RECORDS];
    struct pst_share_consumer *consumer;
    char topics[TOPICS][128];

    for (int i = 0; i < TOPICS; i++) {
        snprintf(topics[i], sizeof topics[i], "%s", topic_make(client, PARTITIONS, NULL));
        for (int32_t partition = 0; partition < PARTITIONS; partition++) {
            struct pst_commit start = {.topic = topics[i], .partition = partition};

            MUST(pst_alter_share_group_offsets(client, "workers", &start, 1, STAGE_WAIT_MS, &error));
            assert_int_equal(start.outcome.code, 0);
            put_all(client, topics[i], partition, 0, 1, 20);
        }
    }
    MUST(pst_share_consumer_new(client, &consumer, &error));
    MUST(pst_share_subscribe(consumer, (const char *[]){topics[0], topics[1]}, TOPICS, &error));
    /* Unlike pst_share_poll, this call keeps the earlier records, so they need not arrive together. */
    for (size_t i = 0, count; i < RECORDS; i++)
        MUST(share_worker_poll(consumer, STAGE_WAIT_MS, 1, &held[i], 1, &count, &error));
    for (int accepted = RECORDS - 1; accepted >= 0; accepted--) {
        MUST(pst_share_acknowledge(consumer, &held[accepted], PST_ACK_ACCEPT, &error));
        MUST(pst_share_commit(consumer, STAGE_WAIT_MS, &error));
        for (int i = 0; i < RECORDS; i++) {
            assert_int_equal(share_worker_holds(consumer, &held[i]), i < accepted);
            assert_int_equal(is_finished(client, &held[i].record), i >= accepted);
        }
    }
    pst_share_consumer_free(consumer);
    pst_client_free(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_acknowledgement_finishes_only_its_own_record, stage_reset)};

    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
