#include "tests/sim/node/sharing.h"

#include "broker/core/share/share_connection.h"
#include "tests/sim/node/faults.h"

#include <inttypes.h>
#include <stdlib.h>

struct sharing sharing;

static struct sharing_member {
    char id;
    int32_t epoch;
    struct share_connection *connection;
    const struct share_request *request; /* the last one */
    const char *result;
} members[SHARING_MEMBERS];
static unsigned open_count; /* of requests and calls */

static enum kafka_error find_shared_partition(struct share_request *request, const struct partition_key *key,
                                              struct partition **ret)
{
    (void)request;
    return partition_table_find_by_id(node.env.partition_table, &key->topic_id, key->index, ret) == PST_OK
               ? KAFKA_NONE
               : KAFKA_UNKNOWN_TOPIC_ID;
}

static void describe_share_part(const struct share_part *part, struct buf *text)
{
    if (part->error != KAFKA_NONE || part->ack_error != KAFKA_NONE)
        buf_append_text(text, kafka_error_name(part->error != KAFKA_NONE ? part->error : part->ack_error));
    assert_int_equal(part->acquired.range_count > 0,
                     part->acquired.slice.length_bytes + part->acquired.copies.length > 0);
    for (int32_t i = 0; i < part->acquired.range_count; i++) {
        const struct share_fetch_response_acquired_records *range = &part->acquired.ranges[i];

        buf_printf(text, "%s%" PRId64, i > 0 ? " " : "", range->first_offset);
        if (range->last_offset != range->first_offset)
            buf_printf(text, "-%" PRId64, range->last_offset);
        if (range->delivery_count != 1)
            buf_printf(text, "#%d", range->delivery_count);
    }
}

static void end_member_request(struct share_request *request)
{
    struct sharing_member *member = &members[request->member_id.at[0] - 'a'];
    bool were_allowed = faults_allow(false);
    struct buf text;

    buf_init(&text, 1 << 16);
    if (request->error != KAFKA_NONE) {
        buf_append_text(&text, kafka_error_name(request->error));
        member->epoch = SESSION_EPOCH_OPEN;
    }
    for (uint32_t i = 0; i < request->part_count && request->error == KAFKA_NONE; i++) {
        buf_append_text(&text, i > 0 ? "|" : "");
        describe_share_part(&request->parts[i], &text);
        segment_unref(request->parts[i].acquired.slice.segment);
    }
    if (member->request == request)
        member->result = arena_str_dup(node.arena, buf_view(&text));
    buf_free(&text);
    faults_allow(were_allowed);
    open_count--;
}

void sharing_open(void)
{
    struct shares_settings settings = {.clock = node.env.clock,
                                       .options = &node.options,
                                       .metadata = node.env.metadata,
                                       .partition_table = node.env.partition_table,
                                       .peers = node.env.peers,
                                       .workers = node.disk.workers,
                                       .control = node.disk.workers,
                                       .node_id = NODE_ID};

    memset(members, 0, sizeof members);
    sharing = (struct sharing){.next = {.arena = node.arena,
                                        .user = STR_LITERAL("alice"),
                                        .group_id = STR_LITERAL("g"),
                                        .wait_ms = SHARING_WAIT_MS,
                                        .bytes_min = 1,
                                        .bytes_max = 1 << 20,
                                        .records_max = 500,
                                        .find = find_shared_partition,
                                        .done = end_member_request}};
    assert_int_equal(shares_start(&settings, &sharing.shares), PST_OK);
}

void sharing_close(void)
{
    shares_begin_stop(sharing.shares);
    for (int i = 0; i < SHARING_MEMBERS; i++)
        sharing_disconnect((char)('a' + i));
    shares_stop(sharing.shares);
    node_stop();
    shares_drain(sharing.shares);
    assert_int_equal(open_count, 0);
    assert_int_equal(hashmap_count(sharing.shares->groups), 0);
    assert_int_equal(sharing.shares->session_partition_count | sharing.shares->session_unusable_count, 0);
    shares_free(sharing.shares);
    node_close();
}

void sharing_subscribe(const char *topic, int32_t index)
{
    sharing.keys[sharing.key_count++] = (struct partition_key){node_topic_id(topic), index};
}

static const char *send_as_member(char id, const struct ack_batch *acks)
{
    struct sharing_member *member = &members[id - 'a'];
    struct share_request *request = arena_alloc(node.arena, sizeof *request);

    if (member->connection == NULL)
        *member = (struct sharing_member){.id = id, .connection = share_connection_new(sharing.shares)};
    *request = sharing.next;
    request->sessions = &member->connection->sessions;
    request->member_id = str_of_bytes(&member->id, 1);
    request->session_epoch = member->epoch++;
    request->is_fetch = acks == NULL;
    request->is_renewal = acks != NULL && acks->types[0] == ACK_RENEW;
    request->part_count = acks == NULL ? sharing.key_count : 1;
    request->parts = arena_array(node.arena, request->part_count, sizeof *request->parts);
    for (uint32_t i = 0; i < request->part_count; i++)
        request->parts[i] =
            (struct share_part){.key = sharing.keys[i], .acks = acks, .ack_count = acks != NULL};
    member->request = request;
    member->result = "waits";
    open_count++;
    share_request_submit(sharing.shares, request);
    node_settle();
    return member->result;
}

const char *sharing_fetch(char member)
{
    return send_as_member(member, NULL);
}

const char *sharing_ack(char member, int64_t first, int64_t last, int8_t type)
{
    struct ack_batch *batch = arena_alloc(node.arena, sizeof *batch);

    *batch = (struct ack_batch){
        .first = first, .last = last, .types = memset(arena_alloc(node.arena, 1), type, 1), .type_count = 1};
    return send_as_member(member, batch);
}

const char *sharing_result(char member)
{
    return members[member - 'a'].result;
}

bool sharing_has_waited(char member)
{
    return members[member - 'a'].request->has_waited;
}

void sharing_disconnect(char member)
{
    share_connection_close(members[member - 'a'].connection);
    members[member - 'a'].connection = NULL;
    node_settle();
}

struct sharing_call {
    struct share_state_call call;
    struct share_state_item item;
    struct share_state_item result;
};

static void end_sharing_call(struct share_state_call *call)
{
    struct sharing_call *own = CONTAINER_OF(call, struct sharing_call, call);

    own->result = own->item;
    if (call->operation == SHARE_STATE_READ)
        assert_int_equal(arena_on_clear(node.arena, free, own->item.batches), PST_OK);
    open_count--;
}

const struct share_state_item *sharing_call(enum share_state_operation operation, const char *group,
                                            struct share_state_item item)
{
    struct sharing_call *own = arena_alloc(node.arena, sizeof *own);

    *own = (struct sharing_call){.call = {.operation = operation,
                                          .group_id = str_of(group),
                                          .items = &own->item,
                                          .item_count = 1,
                                          .timeout_ms = node.options.share_write_timeout_ms,
                                          .done = end_sharing_call},
                                 .item = item,
                                 .result.error = SHARING_PENDING};
    open_count++;
    share_state_submit(sharing.shares, &own->call);
    node_settle();
    return &own->result;
}

struct share_stats sharing_stats(void)
{
    struct share_stats stats;

    assert_true(share_stats_get(sharing.shares, node.arena, &stats));
    return stats;
}
