#include "protocol/api.h"
#include "protocol/ops/deletion/deletion.h"

#include "msg/delete_records.h"
#include "msg/list_offsets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* A topic with one partition. */
static struct metadata_response_partition partition;
static struct metadata_response_topic topic;
static int64_t start, end;

static enum kafka_error respond(struct request_sender *sender, const struct outgoing_request *outgoing)
{
    static struct list_offsets_response_partition_response listed;
    static struct list_offsets_response_topic_response listed_topic = {.partitions = &listed,
                                                                       .partitions_count = 1};
    static struct delete_records_response_partition_result deleted;
    static struct delete_records_response_topic_result deleted_topic = {.partitions = &deleted,
                                                                        .partitions_count = 1};

    (void)sender;
    if (outgoing->api_key == API_METADATA) {
        *(struct metadata_response *)outgoing->response =
            (struct metadata_response){.topics = &topic, .topics_count = 1};
    } else if (outgoing->broker != partition.leader_id) {
        return KAFKA_NETWORK_EXCEPTION;
    } else if (outgoing->api_key == API_LIST_OFFSETS) {
        listed.offset =
            ((struct list_offsets_request *)outgoing->request)->topics->partitions->timestamp == -2 ? start
                                                                                                    : end;
        listed_topic.name = topic.name;
        *(struct list_offsets_response *)outgoing->response =
            (struct list_offsets_response){.topics = &listed_topic, .topics_count = 1};
    } else {
        start = ((struct delete_records_request *)outgoing->request)->topics->partitions->offset;
        deleted.low_watermark = start;
        *(struct delete_records_response *)outgoing->response =
            (struct delete_records_response){.topics = &deleted_topic, .topics_count = 1};
    }
    return KAFKA_NONE;
}

static bool skip_pause(struct request_sender *sender, int64_t wait_us)
{
    (void)sender;
    (void)wait_us;
    return true;
}

/* Plans to delete all ten records. Before the execution, ten more arrive, and the leader changes. */
static enum kafka_error delete_after_change(bool is_created_again)
{
    struct request_sender sender = {.send = respond, .wait = skip_pause};
    struct records_client client = {&sender, arena_new(1 << 20), 600000};
    struct metadata_response_topic planned = {
        .name = STR_LITERAL("t"), .partitions = &partition, .partitions_count = 1};
    struct record_range *range;
    enum kafka_error error;

    topic = planned;
    start = 0;
    end = 10;
    range = record_deletion_plan(&client, &planned, &(struct deletion_end){0, -1, -1}, 1);
    assert_int_equal(range->cut, 10);
    end = 20;
    partition.leader_id++;
    topic.topic_id.bytes[0] = is_created_again;
    ranges_delete(&client, range, 1);
    error = range->error;
    arena_free(client.arena);
    return error;
}

static void a_new_leader_deletes_only_the_planned_offsets(void **state)
{
    (void)state;
    assert_int_equal(delete_after_change(false), KAFKA_NONE);
    assert_int_equal(start, 10);
}

static void a_later_topic_of_the_same_name_keeps_its_records(void **state)
{
    (void)state;
    assert_int_equal(delete_after_change(true), KAFKA_UNKNOWN_TOPIC_ID);
    assert_int_equal(start, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_new_leader_deletes_only_the_planned_offsets),
                                       cmocka_unit_test(a_later_topic_of_the_same_name_keeps_its_records)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
