#include "broker/core/api/admin/forced_election.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/net/loop.h"
#include "broker/core/replication/replica_query.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/session.h"
#include "common/compare.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/elect_leaders.h"

#include <stdlib.h>

#define QUERY_PAUSE_MS 250
#define WAIT_MAX_MS    20000

struct named_partition {
    struct str topic;
    int32_t index;
};

struct forced_election {
    struct call *call;
    const struct metadata_image *first_image; /* at the arrival of the request; the call holds it */
    struct named_partition *named;            /* sorted; NULL: the request is for all partitions */
    size_t named_count;
    int64_t deadline_us;
    struct replica_query query;
    struct loop_timer timer;
    struct forwarding forwarding;
};

/* ---- the partitions of the request ---- */

static int compare_named_partitions(const void *a, const void *b)
{
    const struct named_partition *left = a, *right = b;

    return compare_numbered_names(left->topic, left->index, right->topic, right->index);
}

static bool sort_named_partitions(struct forced_election *election)
{
    const struct elect_leaders_request *request = election->call->request;
    size_t count = 0;

    if (request->topic_partitions_count < 0)
        return true;
    for (int32_t i = 0; i < request->topic_partitions_count; i++)
        count += (size_t)request->topic_partitions[i].partitions_count;
    election->named = arena_array(election->call->arena, count, sizeof *election->named);
    if (election->named == NULL)
        return false;
    for (int32_t i = 0; i < request->topic_partitions_count; i++) {
        const struct elect_leaders_request_topic_partitions *topic = &request->topic_partitions[i];

        for (int32_t k = 0; k < topic->partitions_count; k++)
            election->named[election->named_count++] =
                (struct named_partition){topic->topic, topic->partitions[k]};
    }
    qsort(election->named, count, sizeof *election->named, compare_named_partitions);
    return true;
}

static bool was_leaderless(const struct forced_election *election, struct str name, int32_t index)
{
    return metadata_has_partition(election->first_image, name, index) &&
           metadata_topic_find(election->first_image, name)->partitions[index]->leader == METADATA_NO_LEADER;
}

static bool is_named_partition(struct replica_query *query, const struct metadata_topic *topic,
                               const struct metadata_partition *partition)
{
    const struct forced_election *election = CONTAINER_OF(query, struct forced_election, query);
    const struct named_partition key = {metadata_topic_name(topic), partition->index};

    return election->named == NULL || bsearch(&key, election->named, election->named_count, sizeof key,
                                              compare_named_partitions) != NULL;
}

/* ---- forwarding ---- */

/* The response for all partitions leaves out those that have a leader by now. Without memory they
 * stay out. */
static void add_elected_partitions(const struct forced_election *election,
                                   struct elect_leaders_response_replica_election_result *listed)
{
    const struct metadata_topic *topic = metadata_topic_find(election->first_image, listed->topic);
    struct elect_leaders_response_partition_result *results;
    int32_t count = listed->partition_result_count;
    size_t leaderless = 0;
    bool *is_listed;

    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++)
        leaderless += topic->partitions[i]->leader == METADATA_NO_LEADER;
    if (leaderless == 0)
        return;
    results = arena_array(election->call->arena, (size_t)count + leaderless, sizeof *results);
    is_listed = arena_array(election->call->arena, (size_t)topic->partition_count, sizeof *is_listed);
    if (results == NULL || is_listed == NULL)
        return;
    for (int32_t i = 0; i < count; i++) {
        results[i] = listed->partition_result[i];
        if (results[i].partition_id >= 0 && results[i].partition_id < topic->partition_count)
            is_listed[results[i].partition_id] = true;
    }
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (!is_listed[i] && topic->partitions[i]->leader == METADATA_NO_LEADER)
            results[count++] = (struct elect_leaders_response_partition_result){.partition_id = i,
                                                                                .error_message = str_null()};
    }
    listed->partition_result = results;
    listed->partition_result_count = count;
}

/* The chosen replica asks for its election itself, so the controller finds nothing left to do. */
static void respond_elected(struct forwarding *forwarding, enum kafka_error error, const void *message)
{
    const struct forced_election *election = CONTAINER_OF(forwarding, struct forced_election, forwarding);
    const struct elect_leaders_response *response = message;

    for (int32_t i = 0; error == KAFKA_NONE && i < response->replica_election_results_count; i++) {
        struct elect_leaders_response_replica_election_result *topic = &response->replica_election_results[i];

        if (election->named == NULL)
            add_elected_partitions(election, topic);
        for (int32_t k = 0; k < topic->partition_result_count; k++) {
            struct elect_leaders_response_partition_result *result = &topic->partition_result[k];

            if (result->error_code == KAFKA_ELECTION_NOT_NEEDED &&
                was_leaderless(election, topic->topic, result->partition_id)) {
                result->error_code = KAFKA_NONE;
                result->error_message = str_null();
            }
        }
    }
    forward_respond(forwarding, error, response);
}

static void forward_election(struct forced_election *election)
{
    election->forwarding = (struct forwarding){.call = election->call,
                                               .api_key = API_ELECT_LEADERS,
                                               .version = election->call->version,
                                               .body = election->call->request,
                                               .timeout_ms = FORWARD_TIMEOUT_MS,
                                               .on_response = respond_elected};
    forward_request(&election->forwarding);
}

/* ---- waiting for the replicas ---- */

static bool has_candidate(const struct replica_query *query)
{
    for (size_t i = 0; i < query->count; i++) {
        for (int32_t k = 0; k < query->partitions[i].partition->replica_count; k++) {
            enum replica_state state = query->partitions[i].reports[k].state;

            if (state != REPLICA_ABSENT && state != REPLICA_UNABLE)
                return true;
        }
    }
    return false;
}

static void cancel_forced_election(struct call *call)
{
    struct forced_election *election = call->state;

    loop_timer_stop(call->loop, &election->timer);
    call_discard(call);
}

static void continue_forced_election(struct call *call)
{
    struct forced_election *election = call->state;
    bool waits =
        has_candidate(&election->query) && clock_monotonic_us(call->env->clock) < election->deadline_us;

    replica_query_end(&election->query);
    if (!session_is_open(call->session)) {
        call_discard(call);
    } else if (waits) {
        call_set_cancel(call, cancel_forced_election);
        loop_timer_start(call->loop, &election->timer, QUERY_PAUSE_MS);
    } else {
        forward_election(election);
    }
}

static void replicas_forced(struct replica_query *query)
{
    call_on_loop(CONTAINER_OF(query, struct forced_election, query)->call, continue_forced_election);
}

static void force_replicas(struct loop_timer *timer)
{
    struct forced_election *election = CONTAINER_OF(timer, struct forced_election, timer);

    call_set_cancel(election->call, NULL);
    election->query.image = metadata_acquire(election->call->env->metadata);
    replica_query_start(&election->query);
}

void forced_election_forward(struct call *call)
{
    const struct elect_leaders_request *request = call->request;
    struct forced_election *election;

    /* The controller refuses a user without the permission. */
    if (request->election_type != ELECT_UNCLEAN || acls_may_be_stale(call->env) ||
        !call_may(call, call->row->operation, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        forward_call(call);
        return;
    }
    call->state = election = arena_alloc_zero(call->arena, sizeof *election);
    if (election != NULL)
        *election = (struct forced_election){.call = call, .first_image = call_image(call)};
    if (election == NULL || election->first_image == NULL || !sort_named_partitions(election)) {
        call_fail(call, "out of memory");
        return;
    }
    election->deadline_us = clock_monotonic_us(call->env->clock) + WAIT_MAX_MS * INT64_C(1000);
    election->query = (struct replica_query){.peers = call->env->peers,
                                             .forces_election = true,
                                             .wants = is_named_partition,
                                             .done = replicas_forced};
    loop_timer_init(&election->timer, force_replicas);
    force_replicas(&election->timer);
}
