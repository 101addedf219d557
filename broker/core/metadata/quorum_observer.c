#include "broker/core/metadata/quorum_observer.h"

#include "broker/core/options/cluster_options.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/health_report.h"
#include "protocol/link/resolver.h"

#include "msg/describe_quorum.h"
#include "msg/fetch_snapshot.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define FETCH_VERSION_MIN      17 /* Kafka 3.9 */
#define FETCH_VERSION_MAX      18 /* Kafka 4.1: responds as soon as records are committed */
#define FETCH_SNAPSHOT_VERSION 1
#define SNAPSHOT_PART_BYTES    (1 << 20)
#define SNAPSHOT_MAX           (1u << 30)
#define PAUSE_US               100000  /* before trying the next controller, and while the feed is full */
#define UNRESPONSIVE_US        1000000 /* how long to avoid a leader that has not responded */
#define SILENCE_WARNING_US     10000000
#define UNUSABLE_ROUNDS        3 /* rounds over all controllers before the start fails */

struct observer {
    struct observer_settings settings;
    struct controller_addresses bootstrap;
    unsigned next_bootstrap;
    struct quorum_tail tail;
    struct peer_connection *connection;
    char host[TAIL_HOST_BYTES]; /* the connection's current target */
    uint16_t port;
    bool has_read;           /* a Fetch has succeeded since the start */
    unsigned unusable_count; /* consecutive responses that this broker cannot use */
    /* the leader of this epoch has not responded; other controllers may name it until the next
     * election */
    int32_t unresponsive_epoch;
    int64_t unresponsive_until_us;
    bool is_at_leader; /* the target is the quorum leader, as far as this broker knows */
    struct timer timer;
    int64_t silent_since_us; /* 0: not silent */
    int64_t warned_us;
    _Atomic int64_t last_response_us; /* other threads read these two fields */
    _Atomic int64_t high_watermark;

    struct peer_request request; /* one at a time */
    struct tail_fetch fetch;
    int32_t replica_id; /* in fetches */
    bool is_no_voter;   /* this broker's node.id was checked against the voters */
    struct describe_quorum_request voters_request;
    struct describe_quorum_request_topic_data voters_topic;
    struct describe_quorum_request_partition_data voters_partition;
    struct fetch_snapshot_request snapshot_request;
    struct fetch_snapshot_request_topic_snapshot snapshot_topic;
    struct fetch_snapshot_request_partition_snapshot snapshot_part;
    struct snapshot_id snapshot; /* the snapshot being fetched */
    struct buf content;          /* its bytes so far */
};

static void fetch_metadata_records(struct observer *observer);

static int64_t observer_now_us(const struct observer *observer)
{
    return reactor_now_us(peers_reactor(observer->settings.peers));
}

/* ---- choosing a controller ---- */

/* A controller that has restarted answers some requests before it has read its log, and then knows no topic.
 * So admin requests wait until the observer has found a leader again. */
static void aim_observer(struct observer *observer, const char *host, uint16_t port)
{
    if (observer->is_at_leader)
        peers_doubt_controller(observer->settings.peers);
    observer->is_at_leader = false;
    if (observer->port == port && strcmp(observer->host, host) == 0)
        return;
    snprintf(observer->host, sizeof observer->host, "%s", host);
    observer->port = port;
    peer_connection_redirect(observer->connection, host, port);
}

static void fetch_metadata_later(struct observer *observer)
{
    reactor_arm(peers_reactor(observer->settings.peers), &observer->timer,
                observer_now_us(observer) + PAUSE_US);
}

static void on_observer_timer(struct timer *timer)
{
    fetch_metadata_records(CONTAINER_OF(timer, struct observer, timer));
}

/* Returns true if this is the address of a leader that has just failed to respond. */
static bool is_unresponsive_leader(const struct observer *observer, const char *host, uint16_t port)
{
    const struct quorum_tail *tail = &observer->tail;

    return tail->leader_epoch == observer->unresponsive_epoch && port == tail->leader_port &&
           strcmp(host, tail->leader_host) == 0 &&
           observer_now_us(observer) < observer->unresponsive_until_us;
}

static const struct controller_address *next_controller(struct observer *observer)
{
    const struct controller_address *next = NULL;

    for (unsigned tried = 0; tried < observer->bootstrap.count; tried++) {
        next = &observer->bootstrap.at[observer->next_bootstrap++ % observer->bootstrap.count];
        if (!is_unresponsive_leader(observer, next->host, next->port))
            break;
    }
    return next;
}

static const char *no_controller_help(const struct observer *observer, const char *why)
{
    if (strstr(why, RESOLVER_LOOKUP_TEXT) != NULL)
        return " help=\"check this machine's DNS, and the controllers' names in its settings\"";
    if (!options_run_controller(observer->settings.options))
        return "";
    return " help=\"" NO_CONTROLLER_HELP "\"";
}

static void try_next_controller(struct observer *observer, const char *why)
{
    const struct controller_address *next = next_controller(observer);
    int64_t now_us = observer_now_us(observer);

    if (observer->silent_since_us == 0)
        observer->silent_since_us = now_us;
    if (now_us - observer->silent_since_us >= SILENCE_WARNING_US &&
        now_us - observer->warned_us >= SILENCE_WARNING_US) {
        observer->warned_us = now_us;
        LOG_WARN("metadata.no_controller", "seconds=%" PRId64 " last=%s:%u reason=\"%s\"%s",
                 (now_us - observer->silent_since_us) / 1000000, observer->host, observer->port, why,
                 no_controller_help(observer, why));
    }
    aim_observer(observer, next->host, next->port);
    fetch_metadata_later(observer);
}

static void move_to_leader(struct observer *observer)
{
    const struct quorum_tail *tail = &observer->tail;

    if (is_unresponsive_leader(observer, tail->leader_host, tail->leader_port)) {
        try_next_controller(observer, "the other controllers still name a leader that does not respond");
        return;
    }
    aim_observer(observer, tail->leader_host, tail->leader_port);
    fetch_metadata_records(observer);
}

static void note_unresponsive_controller(struct observer *observer, const char *text)
{
    const struct quorum_tail *tail = &observer->tail;

    if (observer->port == tail->leader_port && strcmp(observer->host, tail->leader_host) == 0) {
        observer->unresponsive_epoch = tail->leader_epoch;
        observer->unresponsive_until_us = observer_now_us(observer) + UNRESPONSIVE_US;
    }
    try_next_controller(observer, text);
}

/* The controller is too old, belongs to another cluster, or has sent damaged records. A broker that has
 * already read metadata continues with it and keeps trying. A starting broker fails once all controllers
 * have been unusable for several rounds. */
static void skip_unusable_controller(struct observer *observer, const char *why)
{
    if (++observer->unusable_count >= UNUSABLE_ROUNDS * observer->bootstrap.count && !observer->has_read) {
        observer->settings.on_fault(observer->settings.arg, why);
        return;
    }
    if (observer->is_at_leader) { /* requests must not reach the process that now listens at this address */
        LOG_ERROR("metadata.controller.unusable", "address=%s:%u reason=\"%s\"", observer->host,
                  observer->port, why);
        peers_set_controller(observer->settings.peers, -1, NULL, 0);
    }
    note_unresponsive_controller(observer, why);
}

static void note_leading(struct observer *observer)
{
    struct quorum_tail *tail = &observer->tail;

    observer->silent_since_us = 0;
    observer->last_response_us = observer_now_us(observer);
    observer->high_watermark = tail->high_watermark;
    if (observer->is_at_leader)
        return;
    observer->is_at_leader = true;
    snprintf(tail->leader_host, sizeof tail->leader_host, "%s", observer->host);
    tail->leader_port = observer->port;
    LOG_INFO("metadata.controller", "node=%" PRId32 " address=%s:%u epoch=%" PRId32, observer->tail.leader_id,
             observer->host, observer->port, observer->tail.leader_epoch);
    peers_set_controller(observer->settings.peers, observer->tail.leader_id, observer->host, observer->port);
}

/* ---- checking this broker's node.id ---- */

/* The leader treats a Fetch with a voter's id as that voter's acknowledgement. The observer therefore
 * checks the voters before the first Fetch that carries the leader's epoch. A Fetch with epoch 0 only
 * discovers the leader. */

static void refuse_node_id(struct observer *observer)
{
    char text[TAIL_TEXT_BYTES];

    snprintf(text, sizeof text,
             "node.id=%" PRId32
             " is the id of a controller: give this broker a node.id that no controller and no other "
             "broker has. If its log.dirs are new, delete meta.properties there, which holds the old id",
             observer->settings.node_id);
    observer->settings.on_fault(observer->settings.arg, text);
}

static bool knows_other_leader(const struct observer *observer)
{
    const struct quorum_tail *tail = &observer->tail;

    return tail->leader_host[0] != '\0' &&
           (observer->port != tail->leader_port || strcmp(observer->host, tail->leader_host) != 0);
}

static void note_voters(struct peer_request *request, link_err_t error, const char *text, const void *message)
{
    struct observer *observer = CONTAINER_OF(request, struct observer, request);
    const struct describe_quorum_response *response = message;
    const struct describe_quorum_response_partition_data *part = NULL;
    bool is_follower;

    if (error == LINK_ERR_CLOSED)
        return;
    if (error == LINK_ERR_NONE && response->topics_count == 1 && response->topics[0].partitions_count == 1)
        part = &response->topics[0].partitions[0];
    is_follower = part != NULL && part->error_code == KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (is_follower && knows_other_leader(observer)) {
        move_to_leader(observer);
        return;
    }
    if (is_follower || (error != LINK_ERR_NONE && error != LINK_ERR_UNSUPPORTED)) {
        quorum_tail_forget_leader(&observer->tail);
        try_next_controller(observer, part == NULL ? text : kafka_error_text(part->error_code));
        return;
    }
    for (int32_t i = 0; part != NULL && i < part->current_voters_count; i++) {
        if (part->current_voters[i].replica_id == observer->settings.node_id) {
            refuse_node_id(observer);
            return;
        }
    }
    observer->is_no_voter = true; /* also if the broker's principal may not describe the cluster */
    fetch_metadata_records(observer);
}

static void request_quorum_voters(struct observer *observer)
{
    if (observer->tail.leader_id == observer->settings.node_id) {
        refuse_node_id(observer);
        return;
    }
    observer->voters_topic =
        (struct describe_quorum_request_topic_data){.topic_name = STR_LITERAL("__cluster_metadata"),
                                                    .partitions = &observer->voters_partition,
                                                    .partitions_count = 1};
    message_init(&describe_quorum_request_schema, &observer->voters_request);
    observer->voters_request.topics = &observer->voters_topic;
    observer->voters_request.topics_count = 1;
    observer->request = (struct peer_request){
        .api_key = API_DESCRIBE_QUORUM,
        .version_max = message_version_max(&describe_quorum_request_schema),
        .body = &observer->voters_request,
        .timeout_ms = observer->settings.options->controller_quorum_request_timeout_ms,
        .on_response = note_voters,
    };
    peer_connection_send(observer->connection, &observer->request);
}

/* ---- snapshots ---- */

static void fetch_metadata_snapshot(struct observer *observer);

static const struct fetch_snapshot_response_partition_snapshot *
snapshot_part_of(const struct fetch_snapshot_response *response)
{
    return response->error_code == KAFKA_NONE && response->topics_count == 1 &&
                   response->topics[0].partitions_count == 1
               ? &response->topics[0].partitions[0]
               : NULL;
}

/* After any error the observer sends a Fetch again, whose response says how to continue. */
static void note_snapshot_part(struct peer_request *request, link_err_t error, const char *text,
                               const void *response)
{
    struct observer *observer = CONTAINER_OF(request, struct observer, request);
    const struct fetch_snapshot_response_partition_snapshot *part =
        error == LINK_ERR_NONE ? snapshot_part_of(response) : NULL;
    struct buf *content = &observer->content;

    if (error == LINK_ERR_CLOSED)
        return;
    if (part == NULL || part->error_code != KAFKA_NONE || part->position != (int64_t)content->length ||
        part->unaligned_records.length == 0 || part->size > (int64_t)SNAPSHOT_MAX) {
        buf_free(content);
        if (error != LINK_ERR_NONE)
            note_unresponsive_controller(observer, text);
        else
            fetch_metadata_later(observer);
        return;
    }
    buf_append(content, part->unaligned_records.at, part->unaligned_records.length);
    if (content->status != PST_OK) {
        buf_free(content);
        fetch_metadata_later(observer);
        return;
    }
    if ((int64_t)content->length < part->size) {
        fetch_metadata_snapshot(observer);
        return;
    }
    LOG_INFO("metadata.snapshot.fetched", "offset=%" PRId64 " bytes=%zu", observer->snapshot.offset,
             content->length);
    quorum_tail_restart(&observer->tail, observer->snapshot);
    observer->settings.take_snapshot(observer->settings.arg, observer->snapshot, content);
    fetch_metadata_records(observer);
}

static void fetch_metadata_snapshot(struct observer *observer)
{
    message_init(&fetch_snapshot_request_schema, &observer->snapshot_request);
    observer->snapshot_part = (struct fetch_snapshot_request_partition_snapshot){
        .current_leader_epoch = observer->tail.leader_epoch,
        .snapshot_id = {observer->snapshot.offset, observer->snapshot.epoch},
        .position = (int64_t)observer->content.length,
        .replica_directory_id = observer->settings.directory,
    };
    observer->snapshot_topic =
        (struct fetch_snapshot_request_topic_snapshot){.name = STR_LITERAL("__cluster_metadata"),
                                                       .partitions = &observer->snapshot_part,
                                                       .partitions_count = 1};
    observer->snapshot_request.cluster_id = str_of(observer->settings.cluster_id);
    observer->snapshot_request.replica_id = observer->replica_id;
    observer->snapshot_request.max_bytes = SNAPSHOT_PART_BYTES;
    observer->snapshot_request.topics = &observer->snapshot_topic;
    observer->snapshot_request.topics_count = 1;
    observer->request = (struct peer_request){
        .api_key = API_FETCH_SNAPSHOT,
        .version_min = FETCH_SNAPSHOT_VERSION,
        .version_max = FETCH_SNAPSHOT_VERSION,
        .body = &observer->snapshot_request,
        .timeout_ms = observer->settings.options->controller_quorum_request_timeout_ms,
        .on_response = note_snapshot_part,
    };
    peer_connection_send(observer->connection, &observer->request);
}

/* ---- records ---- */

/* The local copy comes from a different history, because the controllers were restored from an old backup.
 * Discards it and reads the log from the beginning. */
static void forget_copy(struct observer *observer)
{
    struct snapshot_id start = {0, 0};
    struct buf nothing = {0};

    LOG_WARN("metadata.copy", "reason=\"%s\" then=\"the metadata is fetched again from the beginning\"",
             observer->tail.text);
    quorum_tail_restart(&observer->tail, start);
    observer->settings.take_snapshot(observer->settings.arg, start, &nothing);
    fetch_metadata_records(observer);
}

static void note_records(struct peer_request *request, link_err_t error, const char *text,
                         const void *response)
{
    struct observer *observer = CONTAINER_OF(request, struct observer, request);
    struct quorum_tail *tail = &observer->tail;
    enum tail_advice advice;
    struct list committed;

    if (error == LINK_ERR_CLOSED)
        return;
    if (error == LINK_ERR_UNSUPPORTED) {
        skip_unusable_controller(observer, text);
        return;
    }
    if (error != LINK_ERR_NONE) {
        observer->unusable_count = 0;
        note_unresponsive_controller(observer, text);
        return;
    }
    list_init(&committed);
    advice = quorum_tail_take(tail, response, request->frame, &committed, &observer->snapshot);
    if (!list_is_empty(&committed))
        observer->settings.take_batches(observer->settings.arg, &committed);
    if (advice != TAIL_FAULT)
        observer->unusable_count = 0;
    switch (advice) {
    case TAIL_CONTINUE:
        observer->has_read = true;
        note_leading(observer);
        fetch_metadata_records(observer);
        return;
    case TAIL_REPEAT:
        fetch_metadata_records(observer);
        return;
    case TAIL_MOVE:
        move_to_leader(observer);
        return;
    case TAIL_TRY_NEXT:
        try_next_controller(observer, tail->text);
        return;
    case TAIL_SNAPSHOT:
        if (observer->has_read && observer->snapshot.offset >= NEW_QUORUM_OFFSET_GAP &&
            observer->snapshot.offset - NEW_QUORUM_OFFSET_GAP >= tail->end_offset) {
            /* A running broker would delete the topics that the snapshot lacks. A starting one keeps them. */
            observer->settings.on_fault(
                observer->settings.arg,
                "a new quorum has replaced the one that this broker followed: restart the broker");
            return;
        }
        note_leading(observer);
        buf_init(&observer->content, SNAPSHOT_MAX);
        fetch_metadata_snapshot(observer);
        return;
    case TAIL_DIVERGED:
        if (!observer->has_read) {
            forget_copy(observer);
            return;
        }
        observer->settings.on_fault(observer->settings.arg, tail->text);
        return;
    case TAIL_FAULT:
        skip_unusable_controller(observer, tail->text);
        return;
    }
}

static void fetch_metadata_records(struct observer *observer)
{
    const struct observer_settings *settings = &observer->settings;

    if (!settings->has_room(settings->arg)) {
        fetch_metadata_later(observer);
        return;
    }
    if (!observer->is_no_voter && observer->tail.leader_epoch > 0) {
        request_quorum_voters(observer);
        return;
    }
    quorum_tail_fill_request(&observer->tail, observer->replica_id, settings->cluster_id,
                             &settings->directory, &observer->fetch);
    observer->request =
        (struct peer_request){.api_key = API_FETCH,
                              .version_min = FETCH_VERSION_MIN,
                              .version_max = FETCH_VERSION_MAX,
                              .body = &observer->fetch.request,
                              .timeout_ms = settings->options->controller_quorum_fetch_timeout_ms,
                              .on_response = note_records};
    peer_connection_send(observer->connection, &observer->request);
}

/* ---- lifecycle ---- */

static void begin_observing(void *arg)
{
    struct observer *observer = arg;

    observer->connection =
        peer_connection_new(observer->settings.peers, PEER_CONTROLLER, observer->host, observer->port);
    if (observer->connection != NULL)
        fetch_metadata_records(observer);
}

enum pst_status observer_start(const struct observer_settings *settings, struct snapshot_id from,
                               struct observer **ret, struct buf *messages)
{
    struct observer *observer = calloc(1, sizeof *observer);
    enum pst_status status;

    if (observer == NULL)
        return PST_NOMEM;
    observer->settings = *settings;
    /* a broker that shares its id with its node's controller fetches as a consumer does */
    observer->is_no_voter = options_run_controller(settings->options);
    observer->replica_id = observer->is_no_voter ? -1 : settings->node_id;
    observer->last_response_us = observer_now_us(observer);
    quorum_tail_init(&observer->tail, from);
    timer_init(&observer->timer, on_observer_timer);
    status = options_controllers(settings->options, &observer->bootstrap, messages);
    if (status == PST_OK) {
        snprintf(observer->host, sizeof observer->host, "%s", observer->bootstrap.at[0].host);
        observer->port = observer->bootstrap.at[0].port;
        observer->next_bootstrap = 1;
        reactor_run(peers_reactor(settings->peers), begin_observing, observer);
        status = observer->connection == NULL ? PST_NOMEM : PST_OK;
    }
    if (status != PST_OK) {
        free(observer);
        return status;
    }
    *ret = observer;
    return PST_OK;
}

struct observer_progress observer_get_progress(const struct observer *observer)
{
    int64_t last_response_us = observer->last_response_us;

    return (struct observer_progress){.silence_us = observer_now_us(observer) - last_response_us,
                                      .high_watermark = observer->high_watermark};
}

void observer_free(struct observer *observer)
{
    if (observer == NULL)
        return;
    reactor_disarm(peers_reactor(observer->settings.peers), &observer->timer);
    peer_connection_free(observer->connection);
    quorum_tail_drop(&observer->tail);
    buf_free(&observer->content);
    free(observer);
}
