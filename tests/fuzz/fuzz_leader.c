/* A leader's responses to the fetcher of a follower with a real log. The log must keep its offsets in
 * order, and reopen with the same end offset.
 *
 * Input: parts, each one byte of enum event and the body of a response to the request in flight (Fetch 18
 * or ListOffsets 11). The partition is "t"-0 with topic id 01 00 ..., in leader epoch 0. The target
 * corrects the CRCs of batches. This file replaces the peers module. */
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/peers.h"
#include "broker/core/replication/fetcher.h"
#include "broker/core/replication/limits.h"
#include "common/bug.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/fetch.h"

#include <fcntl.h>
#include <stdlib.h>

#define FOLLOWER       1
#define LEADER         2
#define MAILS_MAX      8
#define PAUSE_MS       2000 /* longer than any backoff */
#define RESPONSE_BYTES (16u << 20)

enum event { RESPONSE, BROKEN_CONNECTION, RESPONSE_AFTER_NEW_EPOCH, EVENT_COUNT };

static const struct uuid topic_id = {.bytes = {1}};

/* ---- fake peers: they run on the main thread, while no worker runs ---- */

static struct reactor reactor;
static struct mail *mails[MAILS_MAX];
static _Atomic unsigned mail_count;
static struct peer_connection {
    struct peer_request *request; /* the request in flight, or NULL */
} lines[2];
static unsigned line_count;

struct reactor *peers_reactor(struct peers *peers)
{
    (void)peers;
    return &reactor;
}

void peers_post(struct peers *peers, struct mail *mail)
{
    unsigned index = atomic_fetch_add(&mail_count, 1);

    (void)peers;
    BUG_ON(index >= MAILS_MAX);
    mails[index] = mail;
}

struct peer_connection *peer_connection_to(struct peers *peers, int32_t broker_id)
{
    (void)peers;
    BUG_ON(broker_id != LEADER || line_count == 2);
    return &lines[line_count++];
}

void peer_connection_send(struct peer_connection *line, struct peer_request *request)
{
    BUG_ON(line->request != NULL);
    line->request = request;
}

void peer_connection_free(struct peer_connection *line)
{
    (void)line;
}

int64_t metadata_broker_epoch(const struct metadata *md)
{
    (void)md;
    return 1;
}

static void settle(struct workers *workers)
{
    workers_drain(workers);
    while (mail_count > 0) {
        struct mail *mail = mails[--mail_count];

        mail->deliver(mail);
        workers_drain(workers);
    }
}

static void pass_time(struct log_fixture *fixture, struct workers *workers)
{
    struct heap_node *first;

    manual_clock_advance_ms(&fixture->clock, PAUSE_MS);
    while ((first = heap_first(&reactor.timers)) != NULL && first->key <= reactor_now_us(&reactor)) {
        struct timer *timer = CONTAINER_OF(first, struct timer, node);

        heap_remove(&reactor.timers, first);
        timer->fire(timer);
        settle(workers);
    }
}

/* ---- the leader ---- */

static void seal_records(const struct fetch_response *response, struct frame_ref *frame)
{
    for (int32_t i = 0; i < response->responses_count; i++) {
        for (int32_t k = 0; k < response->responses[i].partitions_count; k++) {
            const struct wire_records *records = &response->responses[i].partitions[k].records;

            if (records->length > 0)
                fuzz_seal_batches(frame->bytes + (records->at - frame->bytes), records->length);
        }
    }
}

/* An empty or malformed body breaks the connection. */
static void respond(struct peer_connection *line, struct str body)
{
    struct peer_request *request = line->request;
    const struct message_schema *schema = api_find(request->api_key)->response;
    struct frame_ref *frame = frame_ref_new(body.length);
    struct arena *arena = arena_new(RESPONSE_BYTES);
    struct wire_reader reader;
    void *response;
    bool decoded;

    BUG_ON(frame == NULL || arena == NULL);
    memcpy(frame->bytes, body.at, body.length);
    reader = wire_reader_of(frame->bytes, body.length);
    response = arena_alloc(arena, message_struct_size(schema));
    decoded = message_decode(schema, request->version_max, &reader, arena, response) == PST_OK;
    if (decoded && request->api_key == API_FETCH)
        seal_records(response, frame);
    line->request = NULL;
    request->frame = frame;
    request->on_response(request, decoded ? LINK_ERR_NONE : LINK_ERR_TRANSPORT, "",
                         decoded ? response : NULL);
    frame_ref_drop(frame);
    arena_free(arena);
}

static struct replica_broker find_live_broker(void *arg, int32_t broker_id)
{
    (void)arg;
    return (struct replica_broker){.epoch = broker_id};
}

static void follow(struct fetcher_env *fetching, struct log_fixture *fixture, struct partition *partition,
                   struct wire_reader parts)
{
    int32_t replicas[] = {LEADER, FOLLOWER};
    struct metadata_partition assigned = {
        .leader = LEADER, .replica_count = 2, .isr_count = 2, .replicas = replicas, .isr = replicas};
    struct fetcher *fetcher = fetcher_new(fetching, LEADER);
    struct str part;

    partition_assign(partition, &assigned, 1);
    BUG_ON(fetcher == NULL || fetcher_recheck(fetcher, &topic_id, 0) != PST_OK);
    settle(fetching->workers);
    BUG_ON(lines[0].request == NULL);
    for (unsigned turn = 0; fuzz_next_part(&parts, &part) && part.length > 0; turn++) {
        enum event event = (enum event)((uint8_t)part.at[0] % EVENT_COUNT);
        struct peer_connection *line =
            lines[turn % 2].request != NULL ? &lines[turn % 2] : &lines[1 - turn % 2];
        struct log_offsets offsets;

        if (event == RESPONSE_AFTER_NEW_EPOCH) {
            assigned.leader_epoch++;
            assigned.partition_epoch++;
            partition_assign(partition, &assigned, 1);
            BUG_ON(fetcher_recheck(fetcher, &topic_id, 0) != PST_OK);
            settle(fetching->workers);
        }
        if (line->request != NULL)
            respond(line, str_of_bytes(part.at + 1, event == BROKEN_CONNECTION ? 0 : part.length - 1));
        settle(fetching->workers);
        pass_time(fixture, fetching->workers);
        offsets = log_offsets(fixture->log);
        BUG_ON(offsets.start < 0 || offsets.start > offsets.high_watermark ||
               offsets.high_watermark > offsets.end);
    }
    fetcher_free(fetcher);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct broker_options options;
    static struct workers *workers;
    static struct log_fixture fixture;
    struct partition_env env = {
        .replicas = {.node_id = FOLLOWER, .lag_max_ms = 30000, .find_broker = find_live_broker},
        .clock = &fixture.clock.clock};
    struct copy_limits limits;
    struct fetcher_env fetching = {.limits = &limits,
                                   .clock = &fixture.clock.clock,
                                   .options = &options,
                                   .node_id = FOLLOWER,
                                   .fetch_version = 18,
                                   .ends_version = 11};
    struct partition *partition;
    int64_t end_offset;

    if (workers == NULL) {
        logger_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
        temp_dir_remove(fuzz_temp_dir()); /* also selects where the fixture's directory goes */
        BUG_ON(options_init(&options) != PST_OK || workers_new("fetch", 1, &workers) != PST_OK);
    }
    log_fixture_init(&fixture);
    fixture.env.replicated = true;
    fixture.config.segment_bytes = 1000;
    log_fixture_open(&fixture, true, 0);
    reactor = (struct reactor){.clock = &fixture.clock.clock, .epoll_fd = -1};
    memset(lines, 0, sizeof lines);
    line_count = 0;
    copy_limits_init(&limits, &fixture.clock.clock, &options);
    fetching.workers = workers;
    partition = partition_new(&env, STR_LITERAL("t"), &topic_id, 0, fixture.log);
    BUG_ON(partition == NULL || partition_table_new(&fetching.partition_table) != PST_OK ||
           partition_table_add(fetching.partition_table, partition) != PST_OK);

    follow(&fetching, &fixture, partition, wire_reader_of(data, size));

    partition_table_free(fetching.partition_table);
    copy_limits_free(&limits);
    heap_free(&reactor.timers);
    end_offset = log_offsets(fixture.log).end;
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, end_offset);
    BUG_ON(log_offsets(fixture.log).end != end_offset);
    log_fixture_free(&fixture);
    return 0;
}
