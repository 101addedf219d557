#include "broker/services/queue/queue_member.h"

#include "broker/services/http/context.h"
#include "broker/services/http/other_brokers.h"
#include "broker/services/queue/running_jobs.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "common/os/assertions.h"
#include "msg/find_coordinator.h"
#include "msg/share_group_heartbeat.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>

#define MEMBER_TICK_US           100000
#define HEARTBEAT_THREADS        4u
#define HEARTBEAT_VERSION        1
#define HEARTBEAT_TIMEOUT_MS     5000
#define HEARTBEAT_RETRY_MS       1000
#define HEARTBEAT_ARENA_BYTES    (16u << 20)
#define FIND_COORDINATOR_VERSION 3
#define MEMBER_KEY_BYTES_MAX     (1u << 20)
#define MEMBER_HOLD_MS_MAX       300000 /* unless can_check_jobs */
#define JOB_CHECK_TIMEOUT_MS     1000

/* A stopping broker begins no heartbeat after this time, and waits as long for one. */
#define STOP_LEAVE_MS            1000

/* ---- on a heartbeat thread ---- */

/* The first FindCoordinator of a cluster creates the topic of the groups. */
static void ask_for_group_coordinator(struct broker_client client, struct str group)
{
    const struct find_coordinator_request request = {.key = group};
    struct find_coordinator_response response;
    enum pst_status status;

    client.timeout_ms = PEER_CALL_MS;
    status = send_to_broker(&client, client.api->node_id, API_FIND_COORDINATOR, FIND_COORDINATOR_VERSION,
                            &request, &response);
    (void)status; /* the heartbeat shows the result */
}

static enum kafka_error send_member_heartbeat(struct queue_member *member, struct arena *arena,
                                              int timeout_ms)
{
    const struct broker_client client =
        http_broker_client(member->queues->admin, member->heartbeat.user, arena, timeout_ms);
    bool joins = member->heartbeat.epoch == SHARE_EPOCH_JOIN;
    const struct share_group_heartbeat_request request = {.group_id = member->group,
                                                          .member_id = str_of(member->id),
                                                          .member_epoch = member->heartbeat.epoch,
                                                          .subscribed_topic_names =
                                                              joins ? &member->topic : NULL,
                                                          .subscribed_topic_names_count = joins ? 1 : -1};
    struct share_group_heartbeat_response response;
    enum pst_status status;
    int32_t coordinator;

    if (joins)
        ask_for_group_coordinator(client, member->group);
    coordinator = other_coordinator_of(client.api, member->group);
    status = send_to_broker(&client, coordinator < 0 ? client.api->node_id : coordinator,
                            API_SHARE_GROUP_HEARTBEAT, HEARTBEAT_VERSION, &request, &response);
    if (status != PST_OK)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    member->heartbeat.epoch = response.member_epoch;
    member->heartbeat.interval_ms = response.heartbeat_interval_ms;
    return response.error_code;
}

static bool finds_no_running_job(const struct queue_member *member, struct arena *arena)
{
    const struct broker_client client =
        http_broker_client(member->queues->admin, member->heartbeat.user, arena, JOB_CHECK_TIMEOUT_MS);

    return !queue_may_have_running_jobs(&client, member->topic);
}

static void run_member_heartbeat(struct worker_job *job)
{
    struct queue_member *member = CONTAINER_OF(job, struct queue_member, heartbeat.job);
    int64_t stopped_ms = member->queues->stopped_ms;
    struct arena *arena = arena_new(HEARTBEAT_ARENA_BYTES);

    if (arena == NULL || (stopped_ms != 0 && queue_time_ms() - stopped_ms > STOP_LEAVE_MS))
        member->heartbeat.error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    else
        member->heartbeat.error =
            send_member_heartbeat(member, arena, stopped_ms != 0 ? STOP_LEAVE_MS : HEARTBEAT_TIMEOUT_MS);
    member->heartbeat.found_no_jobs = member->heartbeat.error == KAFKA_NONE &&
                                      member->heartbeat.checks_jobs && finds_no_running_job(member, arena);
    arena_free(arena);
    http_server_post(member->queues->server, &member->heartbeat.mail);
}

/* ---- leaders ---- */

struct queue_leader *queue_member_leader(struct queue_member *member, int32_t id)
{
    struct queue_leader *leader;

    LIST_FOR_EACH (link, &member->leaders) {
        leader = CONTAINER_OF(link, struct queue_leader, link);
        if (leader->id == id)
            return leader;
    }
    leader = malloc(sizeof *leader);
    if (leader == NULL)
        return NULL;
    *leader = (struct queue_leader){.member = member, .id = id};
    list_push_back(&member->leaders, &leader->link);
    return leader;
}

/* Runs on the peers thread. */
static void close_leader_connection(struct mail *mail)
{
    struct queue_leader *leader = CONTAINER_OF(mail, struct queue_leader, closed);

    peer_connection_free(leader->connection);
    free(leader);
}

static void free_queue_leader(struct queue_leader *leader)
{
    leader->closed.deliver = close_leader_connection;
    if (leader->connection != NULL)
        peers_post(leader->member->queues->admin->api->peers, &leader->closed);
    else
        free(leader);
}

/* ---- membership ---- */

static void unlist_queue_member(struct queue_member *member)
{
    if (member->is_listed)
        hashmap_remove(member->queues->members, member->key);
    member->is_listed = false;
}

static void free_queue_member(struct queue_member *member)
{
    unlist_queue_member(member);
    list_remove(&member->link);
    LIST_FOR_EACH (link, &member->leaders)
        free_queue_leader(CONTAINER_OF(link, struct queue_leader, link));
    if (member->tick != NULL)
        event_free(member->tick);
    principal_unref(member->user);
    queues_note_ended(member->queues);
    free(member);
}

static bool is_member_idle(const struct queue_member *member)
{
    return member->references == 0 && queue_time_ms() - member->used_ms >= MEMBER_IDLE_MS;
}

/* A member does not learn of jobs that end at another broker. The leaders know, but tell only for a group
 * that has its topic's name, as a queue's has. */
static bool can_check_jobs(const struct queue_member *member)
{
    return str_equal(member->group, member->topic);
}

static bool is_final_join_error(enum kafka_error error)
{
    return error == KAFKA_GROUP_ID_NOT_FOUND || error == KAFKA_GROUP_MAX_SIZE_REACHED ||
           error == KAFKA_UNSUPPORTED_VERSION;
}

static bool is_membership_lost(enum kafka_error error)
{
    return error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_FENCED_MEMBER_EPOCH ||
           error == KAFKA_GROUP_ID_NOT_FOUND;
}

/* As with any share consumer, a coordinator that is away does not stop a member that has joined. */
static void take_heartbeat_result(struct queue_member *member)
{
    enum kafka_error error = member->heartbeat.error;

    if (error == KAFKA_NONE) {
        member->error = KAFKA_NONE;
        member->epoch = member->heartbeat.epoch;
        member->next_heartbeat_ms = queue_time_ms() + member->heartbeat.interval_ms;
    } else if (member->epoch == SHARE_EPOCH_JOIN) {
        member->error = error;
        member->is_refused = is_final_join_error(error);
    } else if (is_membership_lost(error)) {
        member->error = KAFKA_UNKNOWN_MEMBER_ID;
        member->epoch = SHARE_EPOCH_JOIN;
    } else {
        member->next_heartbeat_ms = queue_time_ms() + HEARTBEAT_RETRY_MS;
    }
    if (member->is_refused)
        unlist_queue_member(member);
}

static void member_heartbeat_ended(struct mail *mail)
{
    struct queue_member *member = CONTAINER_OF(mail, struct queue_member, heartbeat.mail);

    principal_unref(member->heartbeat.user);
    member->heartbeat.user = NULL;
    if (member->epoch == SHARE_EPOCH_LEFT) {
        free_queue_member(member);
        return;
    }
    if (member->heartbeat.found_no_jobs && member->used_ms == member->heartbeat.used_ms)
        member->held_count = 0;
    take_heartbeat_result(member);
    member->review(member);
}

/* The ordering keys give a user half of the threads. */
static void begin_member_heartbeat(struct queue_member *member)
{
    uint64_t key = str_hash(member->user->name) + str_hash(member->group) % (HEARTBEAT_THREADS / 2);

    member->heartbeat.user = principal_ref(member->user);
    member->heartbeat.epoch = member->epoch;
    member->heartbeat.used_ms = member->used_ms;
    member->heartbeat.checks_jobs =
        member->epoch != SHARE_EPOCH_LEFT && is_member_idle(member) && can_check_jobs(member);
    member->heartbeat.job = (struct worker_job){.run = run_member_heartbeat, .ordering_key = key};
    member->heartbeat.mail.deliver = member_heartbeat_ended;
    workers_submit(member->queues->heartbeats, &member->heartbeat.job);
}

static bool member_topic_exists(const struct queue_member *member)
{
    const struct metadata_image *image = metadata_acquire(member->queues->admin->api->metadata);
    bool exists = metadata_topic_find(image, member->topic) != NULL;

    metadata_release(image);
    return exists;
}

static bool member_holds_jobs(const struct queue_member *member)
{
    return member->held_count > 0 && queue_time_ms() < member->held_until_ms;
}

static bool is_member_unused(const struct queue_member *member)
{
    if (member->references > 0)
        return false;
    if (member->is_refused || member->queues->stopped_ms != 0 || !member_topic_exists(member))
        return true;
    return is_member_idle(member) && !member_holds_jobs(member);
}

static void on_member_tick(evutil_socket_t fd, short what, void *arg)
{
    struct queue_member *member = arg;

    (void)fd;
    (void)what;
    member->review(member);
    if (member->heartbeat.user != NULL)
        return;
    if (is_member_unused(member)) { /* even a join that has failed may have taken effect */
        unlist_queue_member(member);
        member->epoch = SHARE_EPOCH_LEFT;
        begin_member_heartbeat(member);
    } else if (!member->is_refused && queue_time_ms() >= member->next_heartbeat_ms) {
        begin_member_heartbeat(member);
    }
}

/* ---- the table ---- */

static bool has_room_for_member(const struct http_queues *queues, struct str user)
{
    unsigned all = 0;
    unsigned own = 0;

    LIST_FOR_EACH (link, &queues->all_members) {
        all++;
        own += str_equal(CONTAINER_OF(link, struct queue_member, link)->user->name, user);
    }
    return all < QUEUE_MEMBERS_MAX &&
           (own < QUEUE_MEMBERS_MAX / 2 || str_equal(user, principal_anonymous.name));
}

/* The key begins with the group and the topic. */
static void put_member_key(const struct member_name *name, struct buf *key)
{
    buf_append_str(key, name->group);
    buf_append_str(key, name->topic);
    buf_append_str(key, name->user->name);
    buf_put_be32(key, (uint32_t)name->group.length);
    buf_put_be32(key, (uint32_t)name->topic.length);
}

static struct queue_member *new_queue_member(struct http_queues *queues, const struct member_name *name,
                                             struct str key)
{
    struct queue_member *member = calloc(1, sizeof *member + key.length);
    struct uuid id = uuid_random();
    char id_text[UUID_TEXT_LENGTH + 1];

    if (member == NULL)
        return NULL;
    member->queues = queues;
    member->user = principal_ref(name->user);
    member->key = str_of_bytes(memcpy(member->text, key.at, key.length), key.length);
    member->group = str_of_bytes(member->text, name->group.length);
    member->topic = str_of_bytes(member->text + name->group.length, name->topic.length);
    member->error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    uuid_format(&id, id_text);
    snprintf(member->id, sizeof member->id, HTTP_MEMBER_PREFIX "%s", id_text);
    list_init(&member->leaders);
    list_init(&member->waiting);
    list_init(&member->queued);
    list_push_back(&queues->all_members, &member->link);
    queues->under_way++;
    return member;
}

static bool start_queue_member(struct queue_member *member)
{
    const struct timeval interval = {.tv_usec = MEMBER_TICK_US};
    struct http_queues *queues = member->queues;

    if (queues->heartbeats == NULL &&
        workers_new("http-member", HEARTBEAT_THREADS, &queues->heartbeats) != PST_OK)
        return false;
    member->tick = event_new(http_server_base(queues->server), -1, EV_PERSIST, on_member_tick, member);
    if (member->tick == NULL || event_add(member->tick, &interval) != 0 ||
        hashmap_put(queues->members, member->key, member) != PST_OK)
        return false;
    member->is_listed = true;
    begin_member_heartbeat(member);
    return true;
}

static enum kafka_error find_or_add_queue_member(struct http_queues *queues, const struct member_name *name,
                                                 struct str key, struct queue_member **ret)
{
    *ret = hashmap_get(queues->members, key);
    if (*ret != NULL)
        return KAFKA_NONE;
    if (!has_room_for_member(queues, name->user->name))
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    *ret = new_queue_member(queues, name, key);
    if (*ret == NULL)
        return QUEUE_NO_MEMORY;
    if (start_queue_member(*ret))
        return KAFKA_NONE;
    free_queue_member(*ret);
    return QUEUE_NO_MEMORY;
}

enum kafka_error queue_member_get(struct http_queues *queues, const struct member_name *name,
                                  void (*review)(struct queue_member *member), struct queue_member **ret)
{
    struct queue_member *member = NULL;
    enum kafka_error error = QUEUE_NO_MEMORY;
    struct buf key;

    ASSERT_OWNER(queues->server);
    buf_init(&key, MEMBER_KEY_BYTES_MAX);
    put_member_key(name, &key);
    if (key.status == PST_OK)
        error = find_or_add_queue_member(queues, name, buf_view(&key), &member);
    buf_free(&key);
    if (error != KAFKA_NONE)
        return error;
    principal_unref(member->user);
    member->user = principal_ref(name->user);
    member->review = review;
    member->references++;
    *ret = member;
    return KAFKA_NONE;
}

void queue_member_hold(struct queue_member *member, uint32_t count, int32_t lock_ms)
{
    if (member_holds_jobs(member))
        member->held_count += count;
    else
        member->held_count = count > 0 ? count : 1;
    if (lock_ms > MEMBER_HOLD_MS_MAX && !can_check_jobs(member))
        lock_ms = MEMBER_HOLD_MS_MAX;
    member->held_until_ms = max_i64(member->held_until_ms, queue_time_ms() + lock_ms);
}

void queue_member_settle(struct http_queues *queues, const struct member_name *name, uint32_t count)
{
    struct queue_member *member;
    struct buf key;

    ASSERT_OWNER(queues->server);
    buf_init(&key, MEMBER_KEY_BYTES_MAX);
    put_member_key(name, &key);
    if (key.status == PST_OK && (member = hashmap_get(queues->members, buf_view(&key))) != NULL)
        member->held_count -= (uint32_t)min_i64(count, member->held_count);
    buf_free(&key);
}

void queue_member_unref(struct queue_member *member)
{
    member->references--;
    member->used_ms = queue_time_ms();
}

void queue_members_wake(struct http_queues *queues)
{
    ASSERT_OWNER(queues->server);
    LIST_FOR_EACH (link, &queues->all_members)
        event_active(CONTAINER_OF(link, struct queue_member, link)->tick, EV_READ, 0);
}
