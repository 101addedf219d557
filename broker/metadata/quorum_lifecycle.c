#include "broker/metadata/quorum_lifecycle.h"

#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/broker_heartbeat.h"
#include "msg/broker_registration.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define REGISTRATION_VERSION  4       /* older versions omit features whose minimum level is 0 */
#define HEARTBEAT_VERSION_MIN 1       /* adds offline directories */
#define HEARTBEAT_VERSION_MAX 2       /* adds cordoned directories (Kafka 4.3) */
#define AGAIN_US              1000000 /* the backoff after a rejected registration */
#define HASTY_BEAT_US         50000   /* the heartbeat interval while catching up or shutting down */
/* other brokers learn of the new leaders within milliseconds, and send requests here until then */
#define LINGER_US             200000
/* stop waiting for a controlled shutdown after this long without a response */
#define LEAVING_SILENCE_US    5000000
#define MEMBER_TEXT_BYTES     400u

enum member_stage {
    MEMBER_OUTSIDE,
    MEMBER_REGISTERING,
    MEMBER_IN,
    MEMBER_LINGERING, /* leads no partition any more */
    MEMBER_GONE,      /* sends no more requests */
};

struct member {
    struct member_settings settings;
    enum member_stage stage;
    struct timer timer;
    struct peer_request request; /* one at a time */
    bool is_asking;              /* `request` is in flight */
    bool has_news;               /* send the next heartbeat as soon as `request` has ended */

    const struct metadata_registration *registration;
    struct uuid incarnation;
    int64_t dead_epoch; /* of a predecessor that has yet to be fenced; -1: none */
    struct broker_registration_request_listener *listeners;
    struct broker_registration_request_feature *features;
    struct broker_registration_request registration_body;
    int64_t register_by_us;
    bool told_of_session;
    char text[MEMBER_TEXT_BYTES];

    struct broker_heartbeat_request heartbeat;
    int64_t epoch;
    bool is_caught_up; /* the controllers know that this broker has seen its own registration */
    bool wants_clients;
    bool has_clients; /* according to the last heartbeat response */
    bool is_leaving;
    bool is_faulty; /* on_fault was called */
    int64_t leave_by_us;
    int64_t heard_us; /* the time of the last response, or of the start of the shutdown */
    int16_t refused;  /* the error of the last heartbeat */
    struct uuid offline[DIRECTORIES_MAX];
    unsigned offline_count;
    unsigned offline_told; /* how many of them the controllers have acknowledged */
    unsigned offline_sent; /* how many of them the heartbeat in flight reports */
    int64_t offline_tell_by_us;
    struct uuid cordoned[DIRECTORIES_MAX];
    unsigned cordoned_count;
};

/* The supported features. The controllers reject the registration if a feature that is missing here is
 * finalized above level 0. */
static const struct served_level served_levels[] = {
    {"metadata.version", METADATA_VERSION_MIN, METADATA_VERSION_MAX},
    {"kraft.version", 0, 1},
    {"transaction.version", 0, METADATA_TRANSACTION_VERSION},
    {"group.version", 0, METADATA_GROUP_VERSION},
    {"eligible.leader.replicas.version", 0, 1},
};
#define SERVED_LEVELS (sizeof served_levels / sizeof served_levels[0])

const struct served_level *member_served_levels(unsigned *ret_count)
{
    *ret_count = SERVED_LEVELS;
    return served_levels;
}

static struct reactor *reactor_of(const struct member *member)
{
    return peers_reactor(member->settings.peers);
}

static void arm_member(struct member *member, int64_t pause_us)
{
    reactor_arm(reactor_of(member), &member->timer, reactor_now_us(reactor_of(member)) + pause_us);
}

static void finish_leaving(struct member *member)
{
    member->stage = MEMBER_GONE;
    reactor_disarm(reactor_of(member), &member->timer);
    member->settings.on_left(member->settings.arg);
}

/* ---- registration ---- */

static void end_registration(struct member *member, int16_t error, int64_t epoch)
{
    member->stage = error == KAFKA_NONE ? MEMBER_IN : MEMBER_GONE;
    member->epoch = epoch;
    member->registration = NULL;
    member->settings.on_registered(member->settings.arg, error, member->text, epoch);
}

/* Returns true if the registration may succeed on a retry. */
static bool refusal_may_pass(int16_t error)
{
    return error == KAFKA_DUPLICATE_BROKER_REGISTRATION || error == KAFKA_REQUEST_TIMED_OUT ||
           error == KAFKA_NOT_CONTROLLER || error == KAFKA_UNKNOWN_SERVER_ERROR;
}

static const char *refusal_text(int16_t error)
{
    switch (error) {
    case KAFKA_DUPLICATE_BROKER_REGISTRATION:
        return "another broker with this node.id is in the cluster: give each broker a unique node.id";
    case KAFKA_INCONSISTENT_CLUSTER_ID:
        return "the controllers belong to another cluster than this broker's directories (cluster.id in "
               "meta.properties): correct controller.quorum.bootstrap.servers, or log.dirs";
    case KAFKA_INVALID_REGISTRATION:
        return "the controllers reject the log directories: a directory.id in meta.properties belongs to "
               "another broker, which happens when a directory is copied";
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        return "this broker is not authorized to register: allow its principal CLUSTER_ACTION on the "
               "cluster, or add it to super.users on the controllers";
    default:
        return kafka_error_text(error);
    }
}

static void send_heartbeat(struct member *member);

/* Sends one heartbeat with the predecessor's epoch. The heartbeat asks for fencing, because this broker
 * has not asked to be unfenced yet. The controllers reject it if another process has registered since. */
static void fence_predecessor(struct member *member)
{
    LOG_INFO("cluster.predecessor",
             "node=%" PRId32 " epoch=%" PRId64 " reason=\"the previous process of this broker has died\" "
             "effect=\"the controllers are asked to fence it\"",
             member->settings.node_id, member->dead_epoch);
    member->epoch = member->dead_epoch;
    member->dead_epoch = -1;
    send_heartbeat(member);
}

static void note_registration(struct peer_request *request, link_err_t error, const char *text,
                              const void *response)
{
    struct member *member = CONTAINER_OF(request, struct member, request);
    const struct broker_registration_response *answer = response;
    int16_t code = error == LINK_ERR_NONE ? answer->error_code : KAFKA_REQUEST_TIMED_OUT;

    member->is_asking = false;
    if (code == KAFKA_NONE) {
        LOG_INFO("cluster.registered", "node=%" PRId32 " epoch=%" PRId64, member->settings.node_id,
                 answer->broker_epoch);
        end_registration(member, KAFKA_NONE, answer->broker_epoch);
        arm_member(member, 0);
        return;
    }
    snprintf(member->text, sizeof member->text, "%s", error == LINK_ERR_NONE ? refusal_text(code) : text);
    if (error == LINK_ERR_CLOSED || error == LINK_ERR_UNSUPPORTED || member->is_leaving ||
        !refusal_may_pass(code) || reactor_now_us(reactor_of(member)) + AGAIN_US > member->register_by_us) {
        end_registration(member, code, -1);
        if (member->is_leaving)
            finish_leaving(member);
        return;
    }
    if (code == KAFKA_DUPLICATE_BROKER_REGISTRATION && !member->told_of_session)
        LOG_INFO("cluster.waits",
                 "node=%" PRId32
                 " reason=\"a broker with this node.id is still registered: either the previous process, "
                 "until broker.session.timeout.ms has passed, or another running broker\"",
                 member->settings.node_id);
    member->told_of_session = code == KAFKA_DUPLICATE_BROKER_REGISTRATION;
    if (code == KAFKA_DUPLICATE_BROKER_REGISTRATION && member->dead_epoch >= 0)
        fence_predecessor(member);
    else
        arm_member(member, AGAIN_US);
}

static void send_registration(struct member *member)
{
    int64_t timeout_ms = member->settings.options->controller_quorum_request_timeout_ms;

    member->request = (struct peer_request){.api_key = API_BROKER_REGISTRATION,
                                            .version_min = REGISTRATION_VERSION,
                                            .version_max = REGISTRATION_VERSION,
                                            .body = &member->registration_body,
                                            .timeout_ms = timeout_ms,
                                            .answered = note_registration};
    member->is_asking = true;
    peers_ask_controller(member->settings.peers, LINE_HEARTBEATS, &member->request);
}

/* Returns false if out of memory. */
static bool fill_registration(struct member *member)
{
    const struct metadata_registration *from = member->registration;
    struct broker_registration_request *body = &member->registration_body;

    free(member->listeners); /* from an earlier registration */
    free(member->features);
    member->listeners = calloc(from->endpoint_count + 1, sizeof *member->listeners);
    member->features = calloc(SERVED_LEVELS, sizeof *member->features);
    if (member->listeners == NULL || member->features == NULL)
        return false;
    for (unsigned i = 0; i < from->endpoint_count; i++)
        member->listeners[i] = (struct broker_registration_request_listener){
            .name = from->endpoints[i].name,
            .host = from->endpoints[i].host,
            .port = from->endpoints[i].port,
            .security_protocol = from->endpoints[i].security_protocol};
    for (unsigned i = 0; i < SERVED_LEVELS; i++)
        member->features[i] =
            (struct broker_registration_request_feature){.name = str_of(served_levels[i].name),
                                                         .min_supported_version = served_levels[i].min,
                                                         .max_supported_version = served_levels[i].max};
    message_init(&broker_registration_request_schema, body);
    body->broker_id = member->settings.node_id;
    body->cluster_id = str_of(member->settings.cluster_id);
    body->incarnation_id = member->incarnation;
    body->listeners = member->listeners;
    body->listeners_count = (int32_t)from->endpoint_count;
    body->features = member->features;
    body->features_count = (int32_t)SERVED_LEVELS;
    body->rack = from->rack;
    body->log_dirs = (struct uuid *)(uintptr_t)from->directories;
    body->log_dirs_count = (int32_t)from->directory_count;
    body->previous_broker_epoch = from->previous_broker_epoch;
    return true;
}

static void begin_registration(void *arg)
{
    struct member *member = arg;

    member->stage = MEMBER_REGISTERING;
    member->register_by_us = reactor_now_us(reactor_of(member)) +
                             member->settings.options->initial_broker_registration_timeout_ms * 1000;
    member->is_caught_up = false;
    reactor_disarm(reactor_of(member), &member->timer);
    if (fill_registration(member)) {
        if (!member->is_asking) /* otherwise it is sent when the heartbeat has ended */
            send_registration(member);
        return;
    }
    snprintf(member->text, sizeof member->text, "out of memory");
    end_registration(member, KAFKA_UNKNOWN_SERVER_ERROR, -1);
}

/* ---- heartbeats ---- */

static void note_refused_heartbeat(struct member *member, int16_t error)
{
    if (member->refused != error)
        LOG_ERROR("cluster.heartbeat", "node=%" PRId32 " epoch=%" PRId64 " reason=\"%s\"",
                  member->settings.node_id, member->epoch,
                  error == KAFKA_STALE_BROKER_EPOCH
                      ? "another broker has registered with this node.id, or this broker was unregistered: "
                        "stop one of the two, or restart this broker"
                      : kafka_error_text(error));
    member->refused = error;
}

static void note_fencing(struct member *member, bool is_fenced)
{
    if (member->has_clients && is_fenced && member->wants_clients && !member->is_leaving)
        LOG_WARN("cluster.fenced",
                 "node=%" PRId32 " reason=\"the controllers received no heartbeat in time\"",
                 member->settings.node_id);
    if (!member->has_clients && !is_fenced)
        LOG_INFO("cluster.serving", "node=%" PRId32 " epoch=%" PRId64, member->settings.node_id,
                 member->epoch);
    member->has_clients = !is_fenced;
}

static void take_broker_heartbeat(struct member *member, const struct broker_heartbeat_response *answer)
{
    member->heard_us = reactor_now_us(reactor_of(member));
    if (answer->error_code != KAFKA_NONE) {
        note_refused_heartbeat(member, answer->error_code);
        return;
    }
    member->refused = KAFKA_NONE;
    member->offline_told = member->offline_sent;
    note_fencing(member, answer->is_fenced);
    if (answer->is_caught_up && !member->is_caught_up) {
        member->is_caught_up = true;
        member->settings.on_caught_up(member->settings.arg);
    }
    if (member->is_leaving && answer->is_fenced)
        member->stage = MEMBER_LINGERING;
}

/* Returns true if there is no point in waiting for the controllers to finish the controlled shutdown. */
static bool must_leave(const struct member *member)
{
    int64_t now_us = reactor_now_us(reactor_of(member));

    return member->is_leaving &&
           (member->refused == KAFKA_STALE_BROKER_EPOCH || now_us >= member->leave_by_us ||
            now_us >= member->heard_us + LEAVING_SILENCE_US);
}

static void note_heartbeat(struct peer_request *request, link_err_t error, const char *text,
                           const void *response)
{
    struct member *member = CONTAINER_OF(request, struct member, request);
    int64_t pause_us = member->settings.options->broker_heartbeat_interval_ms * 1000;

    (void)text; /* the connection has logged it */
    member->is_asking = false;
    if (member->stage == MEMBER_REGISTERING) { /* the heartbeat belonged to an earlier incarnation */
        arm_member(member, 0);
        return;
    }
    if (error == LINK_ERR_NONE)
        take_broker_heartbeat(member, response);
    if (must_leave(member) || (error == LINK_ERR_CLOSED && member->is_leaving)) {
        finish_leaving(member);
        return;
    }
    if (error == LINK_ERR_CLOSED)
        return;
    if (member->offline_told < member->offline_count && !member->is_faulty &&
        reactor_now_us(reactor_of(member)) >= member->offline_tell_by_us) {
        member->is_faulty = true;
        member->settings.on_fault(
            member->settings.arg,
            "a log directory has failed, and the failure could not be reported to a controller");
    }
    if (member->stage == MEMBER_LINGERING)
        pause_us = LINGER_US;
    else if (member->has_news)
        pause_us = 0;
    else if (member->is_leaving || !member->is_caught_up)
        pause_us = HASTY_BEAT_US;
    member->has_news = false;
    arm_member(member, pause_us);
}

static void send_heartbeat(struct member *member)
{
    const struct broker_options *options = member->settings.options;
    struct broker_heartbeat_request *body = &member->heartbeat;
    int64_t timeout_ms = options->controller_quorum_request_timeout_ms;

    if (member->is_leaving) {
        int64_t left_ms = (member->leave_by_us - reactor_now_us(reactor_of(member))) / 1000;

        timeout_ms = left_ms < 0 ? 0 : left_ms < timeout_ms ? left_ms : timeout_ms;
    }
    message_init(&broker_heartbeat_request_schema, body);
    body->broker_id = member->settings.node_id;
    body->broker_epoch = member->epoch;
    body->current_metadata_offset = member->settings.applied_offset(member->settings.arg);
    body->want_fence = !member->wants_clients;
    body->want_shut_down = member->is_leaving;
    body->offline_log_dirs = member->offline;
    body->offline_log_dirs_count = (int32_t)member->offline_count;
    member->offline_sent = member->offline_count;
    if (member->is_caught_up) { /* otherwise null, which means not reported */
        body->cordoned_log_dirs = member->cordoned;
        body->cordoned_log_dirs_count = (int32_t)member->cordoned_count;
    }
    member->request = (struct peer_request){.api_key = API_BROKER_HEARTBEAT,
                                            .version_min = HEARTBEAT_VERSION_MIN,
                                            .version_max = HEARTBEAT_VERSION_MAX,
                                            .body = body,
                                            .timeout_ms = timeout_ms,
                                            .answered = note_heartbeat};
    member->is_asking = true;
    peers_ask_controller(member->settings.peers, LINE_HEARTBEATS, &member->request);
}

static void on_member_timer(struct timer *timer)
{
    struct member *member = CONTAINER_OF(timer, struct member, timer);

    if (member->stage == MEMBER_REGISTERING)
        send_registration(member);
    else if (member->stage == MEMBER_IN)
        send_heartbeat(member);
    else if (member->stage == MEMBER_LINGERING)
        finish_leaving(member);
}

/* Sends the next heartbeat as soon as possible, because its content has changed. */
static void hurry(struct member *member)
{
    if (member->stage != MEMBER_IN)
        return;
    if (member->is_asking)
        member->has_news = true;
    else
        arm_member(member, 0);
}

/* ---- calls from other threads ---- */

void member_register(struct member *member, const struct metadata_registration *registration,
                     int64_t dead_epoch)
{
    member->registration = registration;
    member->dead_epoch = dead_epoch;
    member->incarnation = uuid_random();
    reactor_run(reactor_of(member), begin_registration, member);
}

static void begin_serving(void *arg)
{
    struct member *member = arg;

    member->wants_clients = true;
    hurry(member);
}

void member_unfence(struct member *member)
{
    reactor_run(reactor_of(member), begin_serving, member);
}

static void end_serving(void *arg)
{
    struct member *member = arg;

    member->wants_clients = false;
    hurry(member);
}

void member_fence(struct member *member)
{
    reactor_run(reactor_of(member), end_serving, member);
}

static void begin_leaving(void *arg)
{
    struct member *member = arg;

    member->is_leaving = true;
    member->heard_us = reactor_now_us(reactor_of(member));
    if (member->stage == MEMBER_IN) {
        hurry(member);
    } else if (member->stage != MEMBER_REGISTERING || !member->is_asking) {
        finish_leaving(member);
    } /* otherwise wait for the response, since the registration may succeed */
}

void member_leave(struct member *member, int64_t timeout_ms)
{
    member->leave_by_us = reactor_now_us(reactor_of(member)) + timeout_ms * 1000;
    reactor_run(reactor_of(member), begin_leaving, member);
}

struct offline_notice {
    struct mail mail;
    struct member *member;
    struct uuid directory;
};

static void deliver_offline(struct mail *mail)
{
    struct offline_notice *notice = CONTAINER_OF(mail, struct offline_notice, mail);
    struct member *member = notice->member;

    if (member->offline_told == member->offline_count)
        member->offline_tell_by_us =
            reactor_now_us(reactor_of(member)) + member->settings.options->log_dir_failure_timeout_ms * 1000;
    if (member->offline_count < DIRECTORIES_MAX)
        member->offline[member->offline_count++] = notice->directory;
    hurry(member);
    free(notice);
}

void member_note_offline(struct member *member, const struct uuid *directory)
{
    struct offline_notice *notice = malloc(sizeof *notice);

    if (notice == NULL) {
        LOG_ERROR("cluster.no_memory",
                  "reason=\"a failed log directory cannot be reported to the controllers\"");
        return;
    }
    *notice = (struct offline_notice){{.deliver = deliver_offline}, member, *directory};
    reactor_post(reactor_of(member), &notice->mail);
}

struct cordon_notice {
    struct mail mail;
    struct member *member;
    struct uuid directories[DIRECTORIES_MAX];
    unsigned count;
};

static void deliver_cordoned(struct mail *mail)
{
    struct cordon_notice *notice = CONTAINER_OF(mail, struct cordon_notice, mail);
    struct member *member = notice->member;
    bool is_new =
        notice->count != member->cordoned_count ||
        memcmp(notice->directories, member->cordoned, notice->count * sizeof *notice->directories) != 0;

    memcpy(member->cordoned, notice->directories, sizeof member->cordoned);
    member->cordoned_count = notice->count;
    if (is_new && member->is_caught_up)
        hurry(member);
    free(notice);
}

void member_note_cordoned(struct member *member, const struct uuid *directories, unsigned count)
{
    struct cordon_notice *notice = calloc(1, sizeof *notice);

    if (notice == NULL) {
        LOG_ERROR("cluster.no_memory",
                  "reason=\"cordoned log directories cannot be reported to the controllers\"");
        return;
    }
    notice->mail.deliver = deliver_cordoned;
    notice->member = member;
    notice->count = count;
    if (count > 0)
        memcpy(notice->directories, directories, count * sizeof *directories);
    reactor_post(reactor_of(member), &notice->mail);
}

/* ---- lifecycle ---- */

struct member *member_new(const struct member_settings *settings)
{
    struct member *member = calloc(1, sizeof *member);

    if (member == NULL)
        return NULL;
    member->settings = *settings;
    member->epoch = -1;
    timer_init(&member->timer, on_member_timer);
    return member;
}

void member_free(struct member *member)
{
    if (member == NULL)
        return;
    reactor_disarm(reactor_of(member), &member->timer);
    free(member->listeners);
    free(member->features);
    free(member);
}
