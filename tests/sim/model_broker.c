#include "tests/sim/model_world.h"

#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stddef.h>
#include <string.h>

struct world world;

/* ---- the network ---- */

static bool is_link_down(int32_t from, int32_t to)
{
    return world.link_down_ms[from][to] > world.now_ms;
}

static int64_t random_delay(void)
{
    if (world.peace || !dice_hit(&world.dice, 20))
        return 1 + dice_roll(&world.dice, 5);
    return dice_hit(&world.dice, 10) ? dice_roll(&world.dice, 40000) : dice_roll(&world.dice, 2000);
}

/* A broker's ISR proposals stay in order. If an earlier copy arrived after a later one was rejected, the
 * controller could accept it when the leader no longer expects that. Kafka's leaders rely on this order
 * too. */
static int64_t keep_order(const struct model_message *message, int64_t at_ms)
{
    int64_t *last_ms = &world.proposal_ms[message->from];

    if (message->kind != ALTER)
        return at_ms;
    if (*last_ms < at_ms)
        *last_ms = at_ms;
    return *last_ms;
}

static void model_put_message(const struct model_message *message, int64_t delay_ms)
{
    for (int i = 0; i < MESSAGES_MAX; i++) {
        if (world.deliveries[i].at_ms != FREE)
            continue;
        world.messages[i] = *message;
        world.deliveries[i] = (struct delivery){keep_order(message, world.now_ms + delay_ms), world.order++};
        if (world.deliveries[i].at_ms < world.next_ms)
            world.next_ms = world.deliveries[i].at_ms;
        return;
    }
}

static void send_message(struct model_message *message)
{
    if (is_link_down(message->from, message->to) || (!world.peace && dice_hit(&world.dice, 50)))
        return;
    message->incarnation = message->to == CONTROLLER ? 0 : world.broker[message->to].incarnation;
    model_put_message(message, random_delay());
    if (!world.peace && dice_hit(&world.dice, 50)) /* a retry although the first copy arrives */
        model_put_message(message, random_delay());
}

static struct model_message reply_to(const struct model_message *request, enum model_message_kind kind)
{
    return (struct model_message){
        .kind = kind, .from = request->to, .to = request->from, .serial = request->serial};
}

/* ---- a broker: what a partition does around the state machine ---- */

static struct replica_broker find_broker(void *arg, int32_t id)
{
    const struct model_broker *self = arg;
    const struct model_registration *known = &world.controller.versions[self->version].brokers[id];

    return (struct replica_broker){known->fenced ? -1 : known->epoch, known->leaving};
}

static void complete_acks(struct model_broker *broker)
{
    unsigned left = 0;

    for (unsigned i = 0; i < broker->pending_ack_count; i++) {
        const struct model_pending_ack *ack = &broker->pending_acks[i];

        if (ack->end_offset <= broker->replication.high_watermark)
            judge_acknowledged(broker, ack);
        else
            broker->pending_acks[left++] = *ack;
    }
    broker->pending_ack_count = left;
}

/* Makes the leader examine each follower's next fetch. */
static void invalidate_sessions(struct model_broker *leader)
{
    for (int i = 0; i < MODEL_BROKERS_MAX; i++)
        leader->watched[i].quiet = false;
}

static int64_t readable_end(const struct model_broker *broker)
{
    return world.is_durable ? broker->log.synced_offset : broker->log.end_offset;
}

static void move_high_watermark(struct model_broker *broker)
{
    if (!isr_advance_high_watermark(&broker->replication, &broker->env, readable_end(broker), world.now_ms))
        return;
    invalidate_sessions(broker);
    judge_high_watermark(broker);
    complete_acks(broker);
}

void model_broker_produce(struct model_broker *broker)
{
    struct replication *replication = &broker->replication;
    bool all = !dice_hit(&world.dice, 4);

    if (replication->role != REPLICA_LEADER || broker->failed ||
        broker->log.end_offset == MODEL_RECORDS_MAX || (all && isr_is_under_min(replication)))
        return;
    model_log_append(&broker->log, replication->leader_epoch, world.next_value++);
    invalidate_sessions(broker);
    if (all && broker->pending_ack_count < PENDING_ACKS_MAX)
        broker->pending_acks[broker->pending_ack_count++] =
            (struct model_pending_ack){broker->log.end_offset, replication->leader_epoch,
                                       model_log_history(&broker->log, broker->log.end_offset)};
    if (isr_is_leader_only(replication))
        move_high_watermark(broker);
}

/* The replica was reassigned to another broker, so its log is deleted. */
static void forget_replica(struct model_broker *broker)
{
    model_log_begin(&broker->log);
    isr_free(&broker->replication);
    isr_init(&broker->replication, 0);
    broker->seen_high_watermark = broker->checkpointed_high_watermark = 0;
    broker->election.condition.loss = MARK_NONE;
}

void model_view_of(struct model_view *view, int version)
{
    struct model_partition *now = &world.controller.versions[version].partition;

    view->partition = (struct metadata_partition){.leader = now->leader,
                                                  .leader_epoch = now->leader_epoch,
                                                  .partition_epoch = now->partition_epoch,
                                                  .recovery_state = now->recovery_state,
                                                  .replica_count = now->replicas.count,
                                                  .isr_count = now->isr.count,
                                                  .eligible_count = now->elr.count,
                                                  .last_eligible_count = now->last_known_leader >= 0,
                                                  .replicas = now->replicas.at,
                                                  .isr = now->isr.at,
                                                  .eligible = now->elr.at,
                                                  .last_eligible = &now->last_known_leader,
                                                  .directories = view->directories};
    for (int32_t i = 0; i < now->replicas.count; i++) {
        enum replica_mark mark = now->marks[now->replicas.at[i]];

        view->directories[i] = mark == MARK_NONE ? (struct uuid){{1}} : replica_mark_id(mark);
    }
}

static void apply_metadata(struct model_broker *broker, int version)
{
    const struct model_partition *now = &world.controller.versions[version].partition;
    int32_t leader_epoch = broker->replication.leader_epoch;
    struct model_view view;
    enum role_change turn;

    model_view_of(&view, version);
    invalidate_sessions(broker);
    broker->version = version;
    turn = isr_assign(&broker->replication, &broker->env, &view.partition, world.controller.min_in_sync,
                      world.now_ms);
    if (broker->replication.leader_epoch < leader_epoch)
        judge_fails("the leader epoch goes back", broker);
    if (broker->replication.role != REPLICA_LEADER)
        broker->pending_ack_count = 0;
    if (!model_ids_have(&now->replicas, broker->id)) {
        forget_replica(broker);
        return;
    }
    if (turn == ROLE_BECOMES_LEADER) {
        TRACE("broker %d leads, epoch %d from %" PRId64, broker->id, now->leader_epoch,
              broker->log.end_offset);
        judge_candidates();
        model_log_become_leader(&broker->log, now->leader_epoch);
        isr_begin_epoch(&broker->replication, broker->log.end_offset);
    }
    move_high_watermark(broker);
}

void model_broker_stop(struct model_broker *broker, bool clean)
{
    TRACE("broker %d %s", broker->id, clean ? "stops" : "dies");
    broker->up = false;
    broker->starts_ms = world.now_ms + dice_roll(&world.dice, dice_hit(&world.dice, 5) ? 30000 : 1000);
    broker->marker_epoch = -1;
    if (clean && !broker->failed) {
        broker->log.synced_offset = broker->log.end_offset;
        broker->marker_epoch = broker->epoch;
    }
    world.crashes += !clean;
    isr_free(&broker->replication);
    broker->pending_ack_count = 0;
    model_log_recover(&broker->log, !clean && (world.is_durable || dice_hit(&world.dice, 2)), &world.dice);
}

/* The broker dies just after sending this message, which arrives when it has restarted with fewer records. */
static void die_meanwhile(struct model_message *message, struct model_broker *broker)
{
    message->incarnation = message->to == CONTROLLER ? 0 : world.broker[message->to].incarnation;
    model_put_message(message, world.session_ms + dice_roll(&world.dice, 6000));
    model_broker_stop(broker, false);
}

/* ---- leader and follower ---- */

/* Whether the fetch session already has this position, so that the leader has nothing to examine. */
static bool is_quiet(const struct model_broker *leader, const struct follower_fetch *fetch)
{
    const struct model_watched *watched = &leader->watched[fetch->replica_id];
    const struct follower_fetch *last_fetch = &watched->last_fetch;

    return watched->quiet && watched->sent_start == leader->log.start_offset &&
           last_fetch->leader_epoch == fetch->leader_epoch && last_fetch->last_epoch == fetch->last_epoch &&
           last_fetch->broker_epoch == fetch->broker_epoch && last_fetch->offset == fetch->offset &&
           last_fetch->log_start_offset == fetch->log_start_offset;
}

static void watch_follower(struct model_broker *leader, const struct follower_fetch *fetch,
                           const struct model_message *reply)
{
    bool in_sync = false;

    for (int i = 0; i < leader->replication.follower_count; i++)
        in_sync |= leader->replication.followers[i].id == fetch->replica_id &&
                   leader->replication.followers[i].in_sync;
    leader->watched[fetch->replica_id] =
        (struct model_watched){.quiet = in_sync && reply->response.error == KAFKA_NONE &&
                                        reply->response.diverging_epoch < 0 && reply->record_count == 0,
                               .last_fetch = *fetch,
                               .sent_start = leader->log.start_offset};
}

static void handle_fetch(struct model_broker *leader, const struct model_message *request)
{
    const struct follower_fetch *fetch = &request->fetch;
    struct leader_log ours = {leader->log.start_offset, leader->log.end_offset,
                              model_log_epoch_end(&leader->log, fetch->last_epoch)};
    struct model_message reply = reply_to(request, FETCHED);
    struct epoch_end diverging;

    if (leader->failed)
        return;
    reply.response = (struct follow_response){
        .leader_epoch = fetch->leader_epoch, .offset = fetch->offset, .diverging_epoch = -1};
    reply.response.high_watermark = leader->replication.high_watermark;
    reply.response.log_start_offset = leader->log.start_offset;
    reply.history = model_log_history(&leader->log, fetch->offset);
    if (is_quiet(leader, fetch)) {
        send_message(&reply);
        return;
    }
    reply.response.error =
        isr_handle_fetch(&leader->replication, &leader->env, fetch, &ours, world.now_ms, &diverging);
    reply.response.diverging_epoch = diverging.epoch;
    reply.response.diverging_end_offset = diverging.end_offset;
    if (reply.response.error == KAFKA_NONE && diverging.epoch < 0) {
        move_high_watermark(leader);
        for (int64_t at = fetch->offset; at < leader->log.end_offset && reply.record_count < RECORDS_AT_ONCE;
             at++)
            reply.records[reply.record_count++] = leader->log.at[at];
    }
    reply.response.high_watermark = leader->replication.high_watermark;
    watch_follower(leader, fetch, &reply);
    if (reply.response.error == KAFKA_OFFSET_OUT_OF_RANGE) { /* the follower sends ListOffsets at once */
        reply.kind = ENDS;
        reply.leader_end = leader->log.end_offset;
        reply.history = model_log_history(&leader->log, leader->log.start_offset);
    }
    send_message(&reply);
}

static void truncate_log(struct model_broker *broker, int64_t offset)
{
    TRACE("broker %d cuts %" PRId64 " to %" PRId64, broker->id, broker->log.end_offset, offset);
    model_log_truncate(&broker->log, offset);
    isr_note_truncation(&broker->replication, broker->log.end_offset);
    if (broker->checkpointed_high_watermark > broker->log.end_offset)
        broker->checkpointed_high_watermark = broker->log.end_offset;
    judge_high_watermark(broker);
}

static void take_records(struct model_broker *broker, const struct model_message *reply)
{
    const struct follow_response *response = &reply->response;

    /* An empty log can begin anywhere. Records that the leader has deleted may differ, because the
     * follower deletes them too. */
    if (broker->log.end_offset > 0 && (broker->log.end_offset == broker->log.start_offset ||
                                       broker->log.end_offset == response->log_start_offset))
        broker->log.at[broker->log.end_offset - 1].history = reply->history;
    for (int i = 0; i < reply->record_count && reply->records[i].epoch <= response->leader_epoch; i++)
        if (!model_log_append_copy(&broker->log, &reply->records[i]))
            judge_fails("records follow another history", broker);
    if (isr_follow_high_watermark(&broker->replication, response->high_watermark, broker->log.end_offset))
        judge_high_watermark(broker);
    if (response->log_start_offset > broker->log.start_offset &&
        response->log_start_offset <= broker->replication.high_watermark)
        model_log_raise_start(&broker->log, response->log_start_offset);
}

static void take_response(struct model_broker *broker, const struct model_message *reply)
{
    const struct follow_response *response = &reply->response;
    enum follow_outcome outcome;

    if (reply->serial == broker->fetching.serial)
        broker->fetching.sent_ms = -1;
    else if (response->diverging_epoch >= 0) /* late records do no harm */
        return;
    if (!isr_follower_accepts(&broker->replication, response, broker->log.end_offset, &outcome)) {
        if (outcome != FOLLOW_CONTINUE)
            broker->fetching.wait_until_ms = world.now_ms + 1000;
    } else if (response->diverging_epoch >= 0) {
        const struct epoch_end leaders = {response->diverging_epoch, response->diverging_end_offset};
        const struct epoch_end ours = model_log_epoch_end(&broker->log, leaders.epoch);

        truncate_log(broker, isr_truncation_offset(&leaders, &ours, broker->log.end_offset));
    } else {
        take_records(broker, reply);
    }
}

static void take_ends(struct model_broker *broker, const struct model_message *reply)
{
    if (reply->serial != broker->fetching.serial)
        return;
    broker->fetching.sent_ms = -1;
    if (broker->replication.role != REPLICA_FOLLOWER ||
        broker->replication.leader_epoch != reply->response.leader_epoch ||
        broker->log.end_offset != reply->response.offset)
        return;
    if (reply->leader_end < broker->log.end_offset) {
        truncate_log(broker, reply->leader_end);
    } else if (reply->response.log_start_offset > broker->log.end_offset) {
        model_log_restart(&broker->log, reply->response.log_start_offset);
        broker->log.at[broker->log.end_offset - 1].history = reply->history;
        isr_note_truncation(&broker->replication, broker->log.end_offset);
    }
}

static bool may_send(const struct model_connection *connection)
{
    return world.now_ms >= connection->wait_until_ms &&
           (connection->sent_ms < 0 || world.now_ms - connection->sent_ms > REQUEST_MS);
}

static void fetch_more(struct model_broker *broker)
{
    const struct replication *replication = &broker->replication;
    struct model_message request = {.kind = FETCH, .from = broker->id, .to = replication->leader};

    if (replication->role != REPLICA_FOLLOWER || broker->failed || !may_send(&broker->fetching))
        return;
    if (readable_end(broker) < broker->log.end_offset) /* the fetch offset is an acknowledgement */
        return;
    request.serial = ++broker->fetching.serial;
    broker->fetching.sent_ms = world.now_ms;
    request.fetch = (struct follower_fetch){.replica_id = broker->id,
                                            .leader_epoch = replication->leader_epoch,
                                            .last_epoch = epoch_cache_latest(broker->log.epochs),
                                            .broker_epoch = broker->epoch,
                                            .offset = broker->log.end_offset,
                                            .log_start_offset = broker->log.start_offset};
    if (!world.peace && dice_hit(&world.dice, 500))
        die_meanwhile(&request, broker);
    else
        send_message(&request);
}

/* ---- AlterPartition ---- */

static void propose_isr(struct model_broker *broker)
{
    struct model_message request = {
        .kind = ALTER, .from = broker->id, .to = CONTROLLER, .broker_epoch = broker->epoch};
    struct model_broker *joining;

    if (broker->failed || !may_send(&broker->altering) ||
        !isr_get_proposal(&broker->replication, &broker->env, &request.proposal))
        return;
    request.serial = ++broker->altering.serial;
    broker->altering.sent_ms = world.now_ms;
    joining = &world.broker[request.proposal.members[request.proposal.count - 1].id];
    if (!world.peace && joining != broker && joining->up && dice_hit(&world.dice, 20))
        die_meanwhile(&request, joining);
    else
        send_message(&request);
}

static void handle_alter(const struct model_message *request)
{
    struct model_message reply = reply_to(request, ALTERED);

    reply.proposal = request->proposal;
    reply.error = model_alter_partition(&world.controller, request->from, request->broker_epoch,
                                        &request->proposal, &reply.committed);
    judge_candidates();
    send_message(&reply);
}

static void take_isr(struct model_broker *broker, const struct model_message *reply)
{
    const struct isr_committed committed = {.leader = reply->committed.leader,
                                            .leader_epoch = reply->committed.leader_epoch,
                                            .partition_epoch = reply->committed.partition_epoch,
                                            .recovery_state = reply->committed.recovery_state,
                                            .isr = reply->committed.isr.at,
                                            .isr_count = reply->committed.isr.count};

    if (reply->serial == broker->altering.serial)
        broker->altering.sent_ms = -1;
    broker->altering.wait_until_ms = world.now_ms + 50;
    isr_handle_response(&broker->replication, &reply->proposal, reply->error, &committed);
    move_high_watermark(broker);
    invalidate_sessions(broker);
}

/* ---- incarnations ---- */

void model_broker_begin(struct model_broker *broker, int32_t id)
{
    struct model_log log = broker->log;

    model_log_begin(&log);
    memset(broker, 0, offsetof(struct model_broker, log));
    memset(&broker->replication, 0, sizeof *broker - offsetof(struct model_broker, replication));
    broker->log.epochs = log.epochs;
    broker->log.start_offset = broker->log.end_offset = broker->log.synced_offset = broker->log.syncing_end =
        0;
    broker->id = id;
    broker->env = (struct isr_env){id, world.lag_max_ms, broker, find_broker};
    broker->epoch = id;
    broker->up = true;
    broker->fetching = broker->altering = (struct model_connection){.sent_ms = -1};
    isr_init(&broker->replication, 0);
    model_election_begin(broker, false);
}

static void start_broker(struct model_broker *broker)
{
    int64_t high_watermark = broker->checkpointed_high_watermark;

    if (!world.controller.now.brokers[broker->id].fenced)
        return; /* the previous incarnation's session has to expire first */
    model_register(&world.controller, broker->id, broker->marker_epoch == broker->epoch);
    broker->registered_version = world.controller.version_count - 1;
    broker->epoch = world.controller.now.brokers[broker->id].epoch;
    TRACE("broker %d starts, epoch %" PRId64 ", log %" PRId64 " to %" PRId64, broker->id, broker->epoch,
          broker->log.start_offset, broker->log.end_offset);
    broker->marker_epoch = -1; /* the marker is removed */
    broker->up = true;
    broker->started = broker->leaving = broker->failed = false;
    broker->incarnation++;
    invalidate_sessions(broker);
    if (world.is_durable && high_watermark > broker->log.end_offset)
        judge_fails("a durable broker reports a loss", broker);
    model_election_begin(broker, high_watermark > broker->log.end_offset);
    if (high_watermark > broker->log.end_offset)
        high_watermark = broker->log.end_offset;
    if (high_watermark < broker->log.start_offset)
        high_watermark = broker->log.start_offset;
    isr_init(&broker->replication, high_watermark);
    broker->seen_high_watermark = broker->checkpointed_high_watermark =
        high_watermark; /* a log that has become shorter may grow again */
    broker->fetching = broker->altering = (struct model_connection){.sent_ms = -1};
}

static void send_heartbeat(struct model_broker *broker)
{
    const struct model_registration *registration = &world.controller.now.brokers[broker->id];

    if (is_link_down(broker->id, CONTROLLER) || registration->epoch != broker->epoch)
        return;
    world.heartbeat_ms[broker->id] = world.now_ms;
    if (broker->failed && !registration->lost_directory)
        model_lose_directory(&world.controller, broker->id);
    if (broker->leaving && !registration->leaving)
        model_leave(&world.controller, broker->id);
    if (registration->fenced && !broker->leaving && broker->election.is_settled)
        model_unfence(&world.controller, broker->id);
    if (broker->leaving && world.controller.now.partition.leader != broker->id &&
        broker->version == world.controller.version_count - 1)
        model_broker_stop(broker, true);
}

static void fetch_metadata(struct model_broker *broker)
{
    int latest = world.controller.version_count - 1;
    int version = broker->version;

    if (is_link_down(CONTROLLER, broker->id))
        return;
    if (latest > version)
        version += 1 + (int)dice_roll(&world.dice, (uint32_t)(latest - version));
    if (version < broker->registered_version)
        version = broker->registered_version; /* the broker serves nothing before its registration */
    /* sometimes the same version again */
    if (version != broker->version || !broker->started || dice_hit(&world.dice, 10))
        apply_metadata(broker, version);
    broker->started = true;
}

void model_broker_tick(struct model_broker *broker)
{
    broker->tick_ms = world.now_ms + 50 + dice_roll(&world.dice, 200);
    if (!broker->up) {
        if (world.now_ms >= broker->starts_ms)
            start_broker(broker);
        return;
    }
    if (dice_hit(&world.dice, 3))
        fetch_metadata(broker);
    if (!broker->started)
        return;
    model_election_tick(broker);
    send_heartbeat(broker);
    if (!broker->up)
        return;
    isr_drop_lagging(&broker->replication, &broker->env, readable_end(broker), world.now_ms);
    move_high_watermark(broker);
    fetch_more(broker);
    propose_isr(broker);
    if (!world.is_durable && dice_hit(&world.dice, 20) && !broker->failed)
        broker->log.synced_offset = broker->log.end_offset;
    if (dice_hit(&world.dice, 20) && !broker->failed)
        broker->checkpointed_high_watermark =
            min_i64(broker->replication.high_watermark, readable_end(broker));
}

void model_broker_sync(struct model_broker *broker)
{
    int64_t before = broker->log.synced_offset;

    model_log_next_round(&broker->log);
    if (broker->log.synced_offset > before)
        move_high_watermark(broker);
}

void model_deliver(const struct model_message *message)
{
    struct model_broker *broker = &world.broker[message->to == CONTROLLER ? 0 : message->to];

    if (message->to == CONTROLLER) {
        handle_alter(message);
        return;
    }
    if (!broker->up || message->incarnation != broker->incarnation || !broker->started)
        return;
    switch (message->kind) {
    case FETCH:
        handle_fetch(broker, message);
        break;
    case FETCHED:
        if (!broker->failed)
            take_response(broker, message);
        break;
    case ENDS:
        if (!broker->failed)
            take_ends(broker, message);
        break;
    case ALTERED:
        take_isr(broker, message);
        break;
    case ALTER:
        break;
    }
}
