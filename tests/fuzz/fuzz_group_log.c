/* Loads arbitrary __consumer_offsets records into a shard. The accepted state must serve members, and must
 * be unchanged after the shard's own records are loaded again.
 *
 * Input: the records. The word BEATS may follow, and then parts that are each a byte and a
 * StreamsGroupHeartbeat or StreamsGroupTopologyDescriptionUpdate request. The byte says what happens before
 * the request. */
#include "broker/core/group/share/share.h"
#include "broker/core/group/streams/streams.h"
#include "broker/core/metadata/image/image.h"
#include "common/bug.h"
#include "protocol/error_codes.h"
#include "tests/fuzz/shard_records.h"
#include "tests/harness/c/stream_threads.h"

#include "msg/share_group_heartbeat.h"
#include "msg/streams_group_describe.h"
#include "msg/streams_group_topology_description_update.h"

#include <stdlib.h>

#define BEATS      "BEATS"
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

static void describe_streams_group(struct group_fixture *fixture, struct str group)
{
    fixture_call_free(fixture_run(fixture, streams_describe_with_description, &group, 1,
                                  &streams_group_describe_response_described_group_schema));
}

static void disturb(struct group_fixture *fixture, uint8_t event)
{
    fixture->options.group_streams_num_standby_replicas = event >> 4 & 1;
    if (event & 0x20)
        topic_set(fixture, "bar",
                  metadata_topic_find(fixture->shard->image, STR_LITERAL("bar")) == NULL ? 2 : 0);
    if (event & 0x40)
        topic_set(fixture, "foo", 3);
    if (event & 0x80)
        restart_with_topics(fixture);
    group_fixture_wait(fixture, (event & 0x0f) * 4000);
}

static void send_streams_request(struct group_fixture *fixture, struct str bytes, struct arena *arena)
{
    struct streams_group_heartbeat_request heartbeat;
    struct streams_group_topology_description_update_request update;

    if (message_decode_copy(&streams_group_heartbeat_request_schema, 1, bytes, arena, &heartbeat) == PST_OK) {
        fixture_call_free(
            fixture_run(fixture, streams_heartbeat, &heartbeat, 1, &streams_group_heartbeat_response_schema));
        describe_streams_group(fixture, heartbeat.group_id);
    } else if (message_decode_copy(&streams_group_topology_description_update_request_schema, 0, bytes, arena,
                                   &update) == PST_OK) {
        fixture_call_free(fixture_run(fixture, streams_update_description, &update, 0,
                                      &streams_group_topology_description_update_response_schema));
        describe_streams_group(fixture, update.group_id);
    }
}

static void send_streams_requests(struct group_fixture *fixture, struct wire_reader reader)
{
    struct arena *arena = arena_new(1 << 24);
    struct str part;

    while (fuzz_next_part(&reader, &part) && part.length > 0) {
        disturb(fixture, (uint8_t)part.at[0]);
        send_streams_request(fixture, str_of_bytes(part.at + 1, part.length - 1), arena);
        arena_clear(arena);
    }
    arena_free(arena);
}

/* The member's topology epoch is so low that the stored topology applies. */
static void join_as_streams_member(struct group_fixture *fixture, const char *group)
{
    struct stream_thread thread = {.fixture = fixture, .id = "fuzz", .port = 80, .is_deaf = true};
    struct streams_group_heartbeat_request *request = stream_request(&thread);

    request->group_id = str_of(group);
    request->topology->epoch = INT32_MIN;
    for (int i = 0; i < 3; i++) {
        describe_streams_group(fixture, request->group_id);
        stream_send(&thread, request);
        group_fixture_wait(fixture, 30000);
    }
}

static void serve(struct group_fixture *fixture, const char *group)
{
    struct reader reader = {
        .fixture = fixture, .group = group, .id = "fuzz", .topics = "foo", .rebalance_ms = 1000};
    char *picture;

    describe_streams_group(fixture, str_of(group));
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
    const uint8_t *beats = size == 0 ? NULL : memmem(data, size, BEATS, strlen(BEATS));
    size_t record_bytes = beats == NULL ? size : (size_t)(beats - data);
    struct wire_reader reader = wire_reader_of(data, record_bytes);
    struct group_fixture fixture;
    char *groups[GROUPS_MAX];
    size_t cursor = 0;
    int count = 0;
    struct str id;
    void *group;

    group_fixture_init(&fixture);
    fixture.syncs_at_once = true;
    topic_set(&fixture, "foo", 2);
    if (replay_records(&fixture, &reader)) {
        if (beats != NULL)
            send_streams_requests(&fixture,
                                  wire_reader_of(beats + strlen(BEATS), size - record_bytes - strlen(BEATS)));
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
