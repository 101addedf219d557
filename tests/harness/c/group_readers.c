#include "tests/harness/c/group_readers.h"

#include "broker/core/group/consumer/consumer.h"
#include "broker/core/metadata/image/image_change.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "protocol/error_codes.h"

#include "msg/consumer_group_describe.h"
#include "msg/consumer_group_heartbeat.h"

#include <stdio.h>
#include <stdlib.h>

#define NAMES_MAX     64
#define PICTURE_BYTES (1u << 20)

/* ---- topics ---- */

static void end_turn(struct group_fixture *fixture)
{
    group_fixture_wait(fixture, 0);
}

static void begin(struct group_fixture *fixture, struct image_change *change)
{
    const struct metadata_image *base = fixture->shard->image;
    struct metadata_image *empty = base == NULL ? image_new() : NULL;

    BUG_ON(image_change_begin(base == NULL ? empty : base, change) != PST_OK);
    metadata_release(empty);
}

static void end(struct group_fixture *fixture, struct image_change *change)
{
    const struct metadata_image *before = fixture->shard->image;

    BUG_ON(image_change_finish(change) != PST_OK);
    change->next->offset++;
    shard_set_image(fixture->shard, change->next);
    change->next = NULL;
    image_change_end(change);
    metadata_release(before);
    end_turn(fixture);
}

/* Returns a unique topic id that sorts like the name. */
static struct uuid new_id(const char *name)
{
    static uint32_t made;
    struct uuid id = {{0}};

    memcpy(id.bytes, name, strnlen(name, 12));
    store_be32(id.bytes + 12, ++made);
    return id;
}

void topic_set(struct group_fixture *fixture, const char *name, int32_t partitions)
{
    const struct metadata_topic *topic =
        fixture->shard->image == NULL ? NULL : metadata_topic_find(fixture->shard->image, str_of(name));
    struct partition_counts counts = {.replicas = 1, .isr = 1};
    struct uuid id = topic == NULL ? new_id(name) : topic->id;
    int32_t known = topic == NULL ? 0 : topic->partition_count;
    struct image_change change;

    begin(fixture, &change);
    if (partitions == 0)
        BUG_ON(change_remove_topic(&change, &id) != PST_OK);
    if (topic == NULL)
        BUG_ON(change_add_topic(&change, str_of(name), &id) != PST_OK);
    for (int32_t p = known; p < partitions; p++) {
        struct metadata_partition *partition = partition_entry_new(&counts);

        BUG_ON(partition == NULL);
        partition->index = p;
        partition->leader = partition->replicas[0] = partition->isr[0] = 1;
        BUG_ON(change_put_partition(&change, &id, partition) != PST_OK);
    }
    end(fixture, &change);
}

struct uuid topic_id(const struct group_fixture *fixture, const char *name)
{
    return metadata_topic_find(fixture->shard->image, str_of(name))->id;
}

void topic_config(struct group_fixture *fixture, const char *group, const char *name, const char *value)
{
    struct image_change change;

    begin(fixture, &change);
    BUG_ON(change_set_config(&change, METADATA_RESOURCE_GROUP, str_of(group), str_of(name), str_of(value)) !=
           PST_OK);
    end(fixture, &change);
}

void restart_with_topics(struct group_fixture *fixture)
{
    const struct metadata_image *image = fixture->shard->image;

    group_fixture_restart(fixture);
    shard_set_image(fixture->shard, image);
    end_turn(fixture);
}

void topics_free(struct group_fixture *fixture)
{
    metadata_release(fixture->shard->image);
}

/* ---- requests ---- */

static int32_t split(const char *text, struct str names[NAMES_MAX])
{
    int32_t count = 0;

    if (text == NULL)
        return -1;
    while (*text != 0) {
        size_t length = strcspn(text, " ");

        BUG_ON(count == NAMES_MAX);
        names[count++] = str_of_bytes(text, length);
        text += length + (text[length] == ' ');
    }
    return count;
}

static void take_assignment(struct reader *member,
                            const struct consumer_group_heartbeat_response_assignment *assignment)
{
    struct partition_set set = {NULL, 0};
    size_t total = 0;

    for (int32_t t = 0; t < assignment->topic_partitions_count; t++)
        total += (size_t)assignment->topic_partitions[t].partitions_count;
    set.items = calloc(total + 1, sizeof *set.items);
    BUG_ON(set.items == NULL);
    for (int32_t t = 0; t < assignment->topic_partitions_count; t++)
        for (int32_t p = 0; p < assignment->topic_partitions[t].partitions_count; p++)
            set.items[set.count++] = (struct owned_partition){
                assignment->topic_partitions[t].topic_id, assignment->topic_partitions[t].partitions[p], 0};
    partition_set_sort(&set);
    BUG_ON(!member->holds_on && partition_set_assign(&member->owned, &set) != PST_OK);
    partition_set_free(&set);
}

static void fill_owned(const struct reader *member, struct arena *arena,
                       struct consumer_group_heartbeat_request *request)
{
    struct topic_partitions *topics =
        partition_set_by_topic(&member->owned, arena, &request->topic_partitions_count);

    request->topic_partitions =
        arena_array(arena, (size_t)request->topic_partitions_count, sizeof *request->topic_partitions);
    for (int32_t i = 0; i < request->topic_partitions_count; i++)
        request->topic_partitions[i] = (struct consumer_group_heartbeat_request_topic_partitions){
            topics[i].topic_id, topics[i].partitions, topics[i].count};
}

static enum kafka_error send(struct reader *member, int32_t epoch, const char *topics, const char *regex)
{
    struct arena *arena = arena_new(16u << 20);
    const struct consumer_group_heartbeat_response *response;
    struct consumer_group_heartbeat_request request;
    struct str names[NAMES_MAX];
    struct fixture_call *call;
    enum kafka_error error;

    message_init(&consumer_group_heartbeat_request_schema, &request);
    request.group_id = str_of(member->group);
    request.member_id = str_of(member->id);
    request.member_epoch = epoch;
    request.instance_id = str_of(member->instance);
    request.subscribed_topic_names = names;
    request.subscribed_topic_names_count = split(topics, names);
    request.subscribed_topic_regex = str_of(regex);
    if (epoch == 0) {
        request.server_assignor = str_of(member->assignor);
        request.rebalance_timeout_ms = member->rebalance_ms == 0 ? 60000 : member->rebalance_ms;
    }
    if (epoch >= 0)
        fill_owned(member, arena, &request);
    call = fixture_run(member->fixture, consumer_heartbeat, &request,
                       member->version == 0 ? 1 : member->version, &consumer_group_heartbeat_response_schema);
    response = call->response;
    error = call->error != KAFKA_NONE ? call->error : response->error_code;
    member->got_assignment = false;
    if (error == KAFKA_NONE) {
        member->epoch = response->member_epoch;
        member->heartbeat_ms = response->heartbeat_interval_ms;
        member->got_assignment = response->assignment != NULL;
        if (response->assignment != NULL)
            take_assignment(member, response->assignment);
    }
    fixture_call_free(call);
    arena_free(arena);
    return error;
}

enum kafka_error reader_beat(struct reader *member)
{
    bool joins = member->epoch == 0;

    return send(member, member->epoch, joins ? member->topics : NULL, joins ? member->regex : NULL);
}

enum kafka_error reader_change(struct reader *member, const char *topics, const char *regex)
{
    if (topics != NULL)
        member->topics = topics;
    if (regex != NULL)
        member->regex = regex;
    return send(member, member->epoch, topics, regex);
}

enum kafka_error reader_leave(struct reader *member, int32_t epoch)
{
    enum kafka_error error = send(member, epoch, NULL, NULL);

    reader_forget(member);
    return error;
}

void reader_forget(struct reader *member)
{
    member->epoch = 0;
    partition_set_free(&member->owned);
}

void reader_free(struct reader *member)
{
    partition_set_free(&member->owned);
}

void readers_settle(struct reader *members, size_t count)
{
    for (int round = 0; round < 50; round++) {
        bool changed = false;

        for (size_t i = 0; i < count; i++) {
            int32_t epoch = members[i].epoch;
            enum kafka_error error = reader_beat(&members[i]);

            if (error != KAFKA_NONE)
                fprintf(stderr, "%s: %s\n", members[i].id, kafka_error_name(error));
            BUG_ON(error != KAFKA_NONE);
            changed |= members[i].got_assignment || members[i].epoch != epoch;
        }
        if (!changed)
            return;
    }
    BUG_ON("the group never stabilizes");
}

const char *reader_owns(const struct reader *member)
{
    static char text[4096];
    size_t length = 0;
    const struct partition_set *set = &member->owned;

    text[0] = 0;
    for (size_t i = 0; i < set->count;) {
        const struct metadata_topic *topic =
            metadata_topic_find_by_id(member->fixture->shard->image, &set->items[i].topic_id);
        size_t last = i;

        while (last + 1 < set->count && uuid_equal(&set->items[last + 1].topic_id, &set->items[i].topic_id) &&
               set->items[last + 1].partition == set->items[last].partition + 1)
            last++;
        length += (size_t)snprintf(text + length, sizeof text - length, "%s%s:%d", i == 0 ? "" : " ",
                                   topic == NULL ? "?" : topic->name, set->items[i].partition);
        if (last > i)
            length +=
                (size_t)snprintf(text + length, sizeof text - length, "-%d", set->items[last].partition);
        i = last + 1;
    }
    return text;
}

static int compare_ids(const void *a, const void *b)
{
    const struct consumer_group_describe_response_member *left = a, *right = b;

    return str_compare(left->member_id, right->member_id);
}

char *group_picture(struct group_fixture *fixture, const char *group)
{
    struct str id = str_of(group);
    const struct message_schema *schema = &consumer_group_describe_response_described_group_schema;
    struct fixture_call *call = fixture_run(fixture, consumer_describe, &id, 1, schema);
    struct consumer_group_describe_response_described_group *described = call->response;
    struct buf text;
    char *copy;

    buf_init(&text, PICTURE_BYTES);
    if (described == NULL) {
        buf_append_text(&text, kafka_error_name(call->error));
    } else {
        if (described->members_count > 1)
            qsort(described->members, (size_t)described->members_count, sizeof *described->members,
                  compare_ids);
        message_format_json(schema, 1, described, &text);
    }
    copy = str_dup(buf_view(&text));
    buf_free(&text);
    fixture_call_free(call);
    return copy;
}
