/* Loads arbitrary __consumer_offsets records into a shard. The accepted state must serve members, and must
 * be unchanged after the shard's own records are loaded again. */
#include "broker/core/group/share/share.h"
#include "common/bug.h"
#include "protocol/error_codes.h"
#include "tests/fuzz/shard_records.h"
#include "tests/support/stream_threads.h"

#include "msg/share_group_heartbeat.h"
#include "msg/streams_group_describe.h"

#include <stdlib.h>

#define GROUPS_MAX 4 /* groups that are exercised */

static void join_as_share_member(struct group_fixture *fixture, const char *group)
{
    struct str topic = STR_LITERAL("foo");
    struct share_group_heartbeat_request request = {.group_id = str_of(group),
                                                    .member_id = STR_LITERAL("fuzz"),
                                                    .subscribed_topic_names = &topic,
                                                    .subscribed_topic_names_count = 1};
    struct share_heartbeat heartbeat = {.request = &request};

    fixture_call_free(
        fixture_run(fixture, share_group_heartbeat, &heartbeat, 1, &share_group_heartbeat_response_schema));
    group_fixture_wait(fixture, 60000);
}

/* The member's topology epoch is so low that the stored topology applies. */
static void join_as_streams_member(struct group_fixture *fixture, const char *group)
{
    struct stream_thread thread = {.fixture = fixture, .id = "fuzz", .port = 80, .is_deaf = true};
    struct streams_group_heartbeat_request *request = stream_request(&thread);

    request->group_id = str_of(group);
    request->topology->epoch = INT32_MIN;
    for (int i = 0; i < 3; i++) {
        fixture_call_free(fixture_run(fixture, streams_describe, &request->group_id, 0,
                                      &streams_group_describe_response_described_group_schema));
        stream_send(&thread, request);
        group_fixture_wait(fixture, 30000);
    }
}

static void serve(struct group_fixture *fixture, const char *group)
{
    struct reader reader = {
        .fixture = fixture, .group = group, .id = "fuzz", .topics = "foo", .rebalance_ms = 1000};
    char *picture;

    for (int i = 0; i < 3 && reader_beat(&reader) == KAFKA_NONE; i++)
        group_fixture_wait(fixture, 20000);
    if (share_group_find(fixture->shard, str_of(group)) != NULL)
        join_as_share_member(fixture, group);
    join_as_streams_member(fixture, group);
    picture = group_picture(fixture, group);
    free(picture);
    reader_free(&reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    struct group_fixture fixture;
    char *groups[GROUPS_MAX];
    size_t cursor = 0;
    int count = 0;
    struct str id;
    void *group;

    group_fixture_init(&fixture);
    topic_set(&fixture, "foo", 2);
    if (replay_records(&fixture, &reader)) {
        while (count < GROUPS_MAX && hashmap_next(group_table(fixture.shard)->groups, &cursor, &id, &group))
            groups[count++] = str_dup(id);
        while (count > 0) {
            serve(&fixture, groups[--count]);
            free(groups[count]);
        }
        restart_with_topics(&fixture);
    }
    topics_free(&fixture);
    group_fixture_free(&fixture);
    return 0;
}
