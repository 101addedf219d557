#include "tests/sim/broker/scratch.h"

#include "tests/sim/broker/admin.h"
#include "tests/sim/broker/batches.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/life.h"
#include "tests/sim/broker/server.h"

#include "msg/delete_topics.h"

#include <inttypes.h>

#define BATCHES_MAX 3 /* before the removal, and again after it */

struct scratch_record {
    int64_t offset; /* -1 until a response gives it */
    bool is_removed;
};

static struct {
    enum {
        SCRATCH_ABSENT, /* or empty, after a creation without a response */
        SCRATCH_PRESENT,
        SCRATCH_DELETING, /* a deletion has no response */
    } state;
    unsigned count;
    struct scratch_record at[HISTORY_STEPS * 2 * BATCHES_MAX]; /* by their ids */
} * scratch;
LASTING(scratch)

#define FOR_EACH_SCRATCH_RECORD(name)                                                                        \
    for (struct scratch_record *name = scratch->at; name < scratch->at + scratch->count; name++)

static void check_scratch_record(const struct fetched_record *got)
{
    struct scratch_record *record;

    if (got->content.id >= scratch->count)
        finding("invented", "no client has written offset %" PRId64 " of " SCRATCH_TOPIC, got->offset);
    record = &scratch->at[got->content.id];
    if (record->is_removed)
        finding("removal undone", "record %u of " SCRATCH_TOPIC " is back", got->content.id);
    if (record->offset >= 0 && record->offset != got->offset)
        finding("doubled or moved", "record %u of " SCRATCH_TOPIC " has another offset too", got->content.id);
    record->offset = got->offset;
}

bool read_scratch_topic(struct client *client)
{
    struct fetched fetched = {.bytes_max = 1 << 20};
    unsigned read_count = 0, owed_count = 0;

    if (scratch->state != SCRATCH_PRESENT)
        return true;
    do {
        fetched.from = fetched.next;
        if (!fetch_batches(client, SCRATCH_TOPIC, &fetched))
            return false;
        for (unsigned i = 0; i < fetched.count; i++)
            check_scratch_record(&fetched.records[i]);
        read_count += fetched.count;
    } while (fetched.next < fetched.end && fetched.next > fetched.from);
    FOR_EACH_SCRATCH_RECORD(record)
    owed_count += !record->is_removed && record->offset >= 0;
    if (read_count != owed_count)
        finding("missing", SCRATCH_TOPIC " has %u of its %u records", read_count, owed_count);
    return true;
}

static bool delete_scratch_topic(struct client *client)
{
    struct delete_topics_request request = {.topic_names =
                                                &(struct str){SCRATCH_TOPIC, strlen(SCRATCH_TOPIC)},
                                            .topic_names_count = 1,
                                            .timeout_ms = REQUEST_TIMEOUT_MS};
    struct delete_topics_response response;

    trace("delete the topic " SCRATCH_TOPIC);
    scratch->state = SCRATCH_DELETING;
    if (!ask(client, API_DELETE_TOPICS, 5, &request, &response) ||
        !(response.responses->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
          succeeded("DeleteTopics", response.responses->error_code)))
        return false;
    scratch->state = SCRATCH_ABSENT;
    FOR_EACH_SCRATCH_RECORD(record)
    record->is_removed = true;
    REACHED(topics_deleted);
    return true;
}

static bool create_scratch_topic(struct client *client)
{
    static const struct fixed_config configs[] = {
        {"cleanup.policy", "delete"}, {"retention.ms", "-1"}, {"flush.messages", "1"}, {NULL}};

    if (scratch->state == SCRATCH_DELETING && !delete_scratch_topic(client))
        return false;
    if (scratch->state == SCRATCH_ABSENT && !create_fixed_topic(client, SCRATCH_TOPIC, configs))
        return false;
    scratch->state = SCRATCH_PRESENT;
    return true;
}

static bool write_scratch_records(struct client *client)
{
    static const int value_bytes[] = {10, 10, 300, 5000};
    struct outgoing_batch batch = {
        .topic = SCRATCH_TOPIC, .producer_id = -1, .epoch = -1, .sequence = -1, .count = 1};

    for (unsigned left = 1 + dice_roll(&client->dice, BATCHES_MAX); left > 0; left--) {
        struct scratch_record *record = &scratch->at[scratch->count];
        int64_t offset;

        record->offset = -1;
        batch.contents[0] = (struct content){.id = scratch->count++,
                                             .key = 's',
                                             .value_bytes = PICK(&client->dice, value_bytes),
                                             .timestamp_ms = wall_ms_at(now_us())};
        if (produce_batch(client, &batch, &offset) != KAFKA_NONE)
            return false;
        record->offset = offset;
    }
    return true;
}

/* Only a follower truncates, so this calls the log as a follower does. A single node would report a loss if
 * it crashed before its checkpoints are lowered; test_crash_follower has those crashes. */
static bool truncate_scratch_topic(struct client *client)
{
    int64_t offset = scratch->at[scratch->count - 1].offset - dice_roll(&client->dice, BATCHES_MAX);
    bool has_succeeded;

    if (offset < 0 || disk_was_full_since(NEVER) || !read_scratch_topic(client))
        return false;
    trace("truncate " SCRATCH_TOPIC " at offset %" PRId64, offset);
    life_hold_crashes(true);
    has_succeeded = server_truncate(SCRATCH_TOPIC, offset);
    life_hold_crashes(false);
    FOR_EACH_SCRATCH_RECORD(record)
    record->is_removed |= has_succeeded && record->offset >= offset;
    run->events[EVENT_truncations] += has_succeeded;
    return has_succeeded;
}

bool rewrite_scratch_topic(struct client *client)
{
    bool truncates = dice_hit(&client->dice, 2);

    if (!create_scratch_topic(client) || !write_scratch_records(client))
        return false;
    if (!truncates && dice_hit(&client->dice, 6))
        life_cut_power_before(1 + dice_roll(&client->dice, 40), &client->dice);
    if (!(truncates ? truncate_scratch_topic(client)
                    : delete_scratch_topic(client) && create_scratch_topic(client)) ||
        !write_scratch_records(client))
        return false;
    if (dice_hit(&client->dice, 3))
        life_cut_power_before(dice_roll(&client->dice, 8), &client->dice);
    return read_scratch_topic(client);
}
