/* Checks that this broker can connect to every voter. A voter opens the connection for its own fetches, so
 * the quorum looks whole even if the voter's port is closed or its address is wrong. */
#include "broker/core/options/cluster_options.h"
#include "broker/core/options/controller_options.h"
#include "broker/core/peers/peers_internal.h"
#include "common/os/conditions.h"
#include "protocol/health_report.h"

#include "msg/describe_quorum.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PROBE_TIMEOUT_MS     10000
/* This pause follows a success. A failed probe is repeated with the next call. */
#define PROBE_AGAIN_US       INT64_C(10000000)
/* A starting controller fetches before it accepts connections. */
#define UNREACHABLE_AFTER_US INT64_C(15000000)
#define UNREACHABLE_FAILURES 3

struct voter_probe {
    struct list link; /* in peers->voter_probes */
    int32_t id;
    struct controller_address address;
    int64_t caught_up_ms;               /* in the last description, by the active controller's clock */
    bool is_listed;                     /* in the description that is being read */
    struct peer_connection *connection; /* NULL between two attempts */
    struct peer_request request;
    struct api_versions_request body;
    int64_t due_us;
    unsigned failures;        /* in a row, while the voter kept up with the active controller */
    int64_t failing_since_us; /* the last call that found no failure */
    char reason[CONDITION_TEXT_BYTES];
    struct condition unreachable;
};

static void end_voter_probe(struct peer_request *request, link_err_t error, const char *text,
                            const void *response)
{
    struct voter_probe *probe = CONTAINER_OF(request, struct voter_probe, request);

    (void)response;
    if (probe->connection == NULL) /* the probe is being freed */
        return;
    if (error == LINK_ERR_NONE) {
        probe->failures = 0;
        probe->due_us = reactor_now_us(&request->peers->reactor) + PROBE_AGAIN_US;
        condition_clear(&probe->unreachable);
    } else {
        probe->failures++;
        snprintf(probe->reason, sizeof probe->reason, "%s", text);
    }
    peer_connection_free(probe->connection);
    probe->connection = NULL;
}

/* A firewall may spare established connections, so each attempt opens a new one. */
static void send_voter_probe(struct peers *peers, struct voter_probe *probe)
{
    probe->connection = peer_connection_new(peers, PEER_CONTROLLER, probe->address.host, probe->address.port);
    if (probe->connection == NULL)
        return;
    peer_connection_mute(probe->connection);
    peers_fill_api_versions(&probe->body);
    probe->request = (struct peer_request){.api_key = API_API_VERSIONS,
                                           .version_max = 4,
                                           .body = &probe->body,
                                           .timeout_ms = PROBE_TIMEOUT_MS,
                                           .on_response = end_voter_probe};
    peer_connection_send(probe->connection, &probe->request);
}

static void free_voter_probe(struct voter_probe *probe)
{
    struct peer_connection *connection = probe->connection;

    probe->connection = NULL;
    peer_connection_free(connection);
    condition_clear(&probe->unreachable);
    list_remove(&probe->link);
    free(probe);
}

/* Returns NULL if out of memory. */
static struct voter_probe *probe_of_voter(struct peers *peers, int32_t id)
{
    struct voter_probe *probe;

    LIST_FOR_EACH (link, &peers->voter_probes) {
        probe = CONTAINER_OF(link, struct voter_probe, link);
        if (probe->id == id)
            return probe;
    }
    probe = calloc(1, sizeof *probe);
    if (probe == NULL)
        return NULL;
    probe->id = id;
    list_push_back(&peers->voter_probes, &probe->link);
    return probe;
}

/* Returns the voter's entry for the listener that this broker uses, or NULL. */
static const struct describe_quorum_response_listener *
find_voter_listener(const struct peers *peers, const struct describe_quorum_response *response, int32_t id)
{
    struct str names = str_of(peers->options->controller_listener_names), name;

    if (!str_next_item(&names, &name))
        return NULL;
    for (int32_t i = 0; i < response->nodes_count; i++)
        for (int32_t k = 0; response->nodes[i].node_id == id && k < response->nodes[i].listeners_count; k++)
            if (str_equal_any_case(response->nodes[i].listeners[k].name, name))
                return &response->nodes[i].listeners[k];
    return NULL;
}

/* A broker in another network may know the controllers only by the addresses in its own settings. It then
 * talks to the active controller although it cannot connect to that controller's registered address. */
static bool uses_unregistered_address(const struct peers *peers, const struct voter_probe *probe)
{
    const struct peer_notice *active = peers->controller.notice;

    return !options_run_controller(peers->options) && active != NULL && active->id == probe->id &&
           probe->failures > 0 &&
           (active->port != probe->address.port || strcmp(active->host, probe->address.host) != 0);
}

static void advance_voter_probe(struct peers *peers, struct voter_probe *probe, bool may_warn)
{
    int64_t now_us = reactor_now_us(&peers->reactor);

    if (probe->failures == 0)
        probe->failing_since_us = now_us;
    if (may_warn && probe->failures >= UNREACHABLE_FAILURES &&
        now_us - probe->failing_since_us >= UNREACHABLE_AFTER_US)
        condition_raise(&probe->unreachable, CHECK_CONTROLLER_UNREACHABLE,
                        "controller %" PRId32 " votes, but this broker cannot connect to it: %s", probe->id,
                        probe->reason);
    else
        condition_clear(&probe->unreachable);
    if (probe->connection == NULL && now_us >= probe->due_us)
        send_voter_probe(peers, probe);
}

void peers_probe_voters(struct peers *peers, const struct describe_quorum_response *response,
                        const struct describe_quorum_response_partition_data *quorum)
{
    bool may_warn = true;

    for (int32_t i = 0; i < quorum->current_voters_count; i++) {
        const struct describe_quorum_response_replica_state *voter = &quorum->current_voters[i];
        const struct describe_quorum_response_listener *listener =
            find_voter_listener(peers, response, voter->replica_id);
        struct voter_probe *probe = listener == NULL ? NULL : probe_of_voter(peers, voter->replica_id);

        if (probe == NULL)
            continue;
        probe->is_listed = true;
        snprintf(probe->address.host, sizeof probe->address.host, "%.*s", STR_FORMAT(listener->host));
        probe->address.port = listener->port;
        if (voter->last_caught_up_timestamp <= probe->caught_up_ms) /* a stopped voter has its own check */
            probe->failures = 0;
        probe->caught_up_ms = voter->last_caught_up_timestamp;
        may_warn &= !uses_unregistered_address(peers, probe);
    }
    for (struct list *link = peers->voter_probes.next; link != &peers->voter_probes;) {
        struct voter_probe *probe = CONTAINER_OF(link, struct voter_probe, link);

        link = link->next;
        if (probe->is_listed) {
            probe->is_listed = false;
            advance_voter_probe(peers, probe, may_warn);
        } else {
            free_voter_probe(probe);
        }
    }
}

void peers_close_voter_probes(struct peers *peers)
{
    while (!list_is_empty(&peers->voter_probes))
        free_voter_probe(CONTAINER_OF(peers->voter_probes.next, struct voter_probe, link));
}
