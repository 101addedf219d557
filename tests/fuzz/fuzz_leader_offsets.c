/* Other brokers' responses to the console's ListOffsets requests. A reported offset must be one that the
 * partition's leader has sent for that partition, without an error.
 *
 * Input: parts, each the body of a ListOffsets response. Topics "a" and "b" have three partitions, led by
 * brokers 2, 3 and 2. This file replaces the peers module and the metadata. */
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/peers.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/env.h"
#include "broker/core/request/leader_offsets.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include "msg/list_offsets.h"

#define TOPICS     2
#define PARTITIONS 3
#define GROUPS     2 /* groups that want the same offset */
#define UNKNOWN    INT64_MIN

static const char *const names[TOPICS] = {"a", "b"};
static struct metadata_partition partitions[PARTITIONS] = {{.leader = 2}, {.leader = 3}, {.leader = 2}};
static struct metadata_partition *by_index[PARTITIONS] = {&partitions[0], &partitions[1], &partitions[2]};
static const struct metadata_topic topic = {.partition_count = PARTITIONS, .partitions = by_index};
static struct wire_reader parts;
static int64_t sent[TOPICS][PARTITIONS];

const struct metadata_image *metadata_acquire(struct metadata *md)
{
    (void)md;
    return (const void *)&topic; /* opaque, and only passed back to the functions below */
}

void metadata_release(const struct metadata_image *image)
{
    (void)image;
}

const struct metadata_topic *metadata_topic_find(const struct metadata_image *image, struct str name)
{
    (void)image;
    (void)name;
    return &topic;
}

const struct metadata_topic *metadata_topic_find_by_id(const struct metadata_image *image,
                                                       const struct uuid *id)
{
    (void)image;
    (void)id;
    return &topic;
}

bool metadata_has_partition(const struct metadata_image *image, struct str name, int32_t partition)
{
    return partition < metadata_topic_find(image, name)->partition_count;
}

bool acls_may_be_stale(const struct api_env *api)
{
    (void)api;
    return false;
}

static void note_sent(int32_t leader, const struct list_offsets_response_topic_response *result)
{
    for (int t = 0; t < TOPICS; t++) {
        for (int32_t k = 0; k < result->partitions_count && str_equal_text(result->name, names[t]); k++) {
            int32_t index = result->partitions[k].partition_index;

            if (index >= 0 && index < PARTITIONS && partitions[index].leader == leader &&
                result->partitions[k].error_code == 0)
                sent[t][index] = result->partitions[k].offset;
        }
    }
}

void peers_send(struct peers *peers, int32_t broker_id, struct peer_request *request)
{
    struct arena *arena = arena_new(16u << 20);
    struct list_offsets_response response;
    struct str body = STR_LITERAL("");
    struct wire_reader reader;
    bool decoded;

    (void)peers;
    BUG_ON(arena == NULL);
    fuzz_next_part(&parts, &body);
    reader = wire_reader_of(body.at, body.length);
    decoded = message_decode(&list_offsets_response_schema, request->version_max, &reader, arena,
                             &response) == PST_OK;
    for (int32_t i = 0; decoded && i < response.topics_count; i++)
        note_sent(broker_id, &response.topics[i]);
    request->on_response(request, decoded ? LINK_ERR_NONE : LINK_ERR_TRANSPORT, "",
                         decoded ? &response : NULL);
    arena_free(arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct api_env env = {.node_id = 1, .peers = (void *)&parts /* non-NULL means a cluster */};
    int64_t received[TOPICS][PARTITIONS][GROUPS];
    struct leader_offsets offsets;

    parts = wire_reader_of(data, size);
    leader_offsets_begin(&offsets, &env, NULL);
    for (int i = 0; i < TOPICS * PARTITIONS * GROUPS; i++) {
        int t = i % TOPICS, p = i / TOPICS % PARTITIONS, asker = i / (TOPICS * PARTITIONS);

        sent[t][p] = received[t][p][asker] = UNKNOWN;
        BUG_ON(!leader_offsets_want(&offsets, str_of(names[t]), p, TIME_LATEST, &received[t][p][asker]));
    }
    leader_offsets_end(&offsets);
    for (int i = 0; i < TOPICS * PARTITIONS * GROUPS; i++) {
        int t = i % TOPICS, p = i / TOPICS % PARTITIONS, asker = i / (TOPICS * PARTITIONS);

        BUG_ON(received[t][p][asker] != sent[t][p]);
    }
    return 0;
}
