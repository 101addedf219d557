#include "broker/services/controller/founding.h"

#include "broker/services/controller/format.h"
#include "broker/services/controller/new_quorum.h"
#include "broker/services/controller/node_query.h"
#include "common/crc32c.h"
#include "common/os/clock.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define FAST_PAUSE_MS      50
#define SLOW_PAUSE_MS      500
#define FAST_US            10000000 /* nodes that start together meet within this time */
#define LINGER_MS          200      /* the others learn of the founding without waiting for the JVM */
#define QUICK_TIMEOUT_MS   300      /* for the query that delays every start of a voter */
#define ABSENT_US          30000000 /* how long a new quorum waits for a minority, which may have newer metadata */
#define LOG_FIRST_US       1000000
#define LOG_EVERY_US       30000000
#define SNAPSHOT_BYTES_MAX (1u << 20)

enum founding_step { FOUNDING_WAIT, FOUNDING_JOIN, FOUNDING_FOUND, FOUNDING_YIELD };

struct founding {
    struct controller_addresses controllers;
    struct controller_listeners listeners;
    struct node_state self;
    const char *dir;
    bool is_alone; /* as in struct new_quorum_request */
    int64_t began_us;
    enum query_result results[CONTROLLERS_MAX];
    struct node_state states[CONTROLLERS_MAX];
    char reason[1024]; /* for the wait */
};

/* Nodes may spell the addresses differently, so only the ids count, in any order. */
static uint32_t quorum_checksum(const char *cluster_id, const struct controller_addresses *controllers)
{
    uint32_t sum = 0;
    char text[CLUSTER_ID_LENGTH_MAX + 16];

    for (unsigned i = 0; i < controllers->count; i++) {
        snprintf(text, sizeof text, "%s %" PRId32, cluster_id, controllers->at[i].id);
        sum += crc32c(0, text, strlen(text));
    }
    return sum;
}

static enum founding_step wait_because(struct founding *founding, unsigned i, const char *format, ...)
    PRINTF_LIKE(3, 4);
static enum founding_step wait_because(struct founding *founding, unsigned i, const char *format, ...)
{
    const struct controller_address *address = &founding->controllers.at[i];
    int length = snprintf(founding->reason, sizeof founding->reason, "%s:%u ", address->host, address->port);
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(founding->reason + length, sizeof founding->reason - (size_t)length, format, arguments);
    va_end(arguments);
    return FOUNDING_WAIT;
}

static bool is_own_state(const struct founding *founding, unsigned i)
{
    return founding->results[i] == QUERY_NODE &&
           uuid_equal(&founding->states[i].directory, &founding->self.directory);
}

/* Whether the listed node belongs to this cluster and has responded with that state. */
static bool has_past(const struct founding *founding, unsigned i, enum node_past past)
{
    return founding->results[i] == QUERY_NODE && founding->states[i].past == past &&
           founding->states[i].quorum == founding->self.quorum;
}

static bool has_quorum_at(const struct founding *founding, unsigned i)
{
    return founding->results[i] == QUERY_CONTROLLER || has_past(founding, i, NODE_VOTER);
}

/* A node that is known by its id need not be able to reach its own address. */
static void query_all_nodes(struct founding *founding)
{
    for (unsigned i = 0; i < founding->controllers.count; i++) {
        founding->results[i] =
            query_node(&founding->controllers.at[i], QUERY_TIMEOUT_MS, &founding->states[i]);
        if (founding->results[i] == QUERY_SILENT && founding->controllers.at[i].id == founding->self.id) {
            founding->results[i] = QUERY_NODE;
            founding->states[i] = founding->self;
        }
    }
}

/* Returns FOUNDING_FOUND if nothing about this node speaks against a new quorum. */
static enum founding_step judge_listed_node(struct founding *founding, unsigned i)
{
    const struct node_state *state = &founding->states[i];
    int32_t listed_id = founding->controllers.at[i].id;

    if (founding->results[i] != QUERY_NODE)
        return wait_because(founding, i,
                            "does not respond; a new cluster begins when all its controllers run");
    if (state->quorum != founding->self.quorum)
        return wait_because(founding, i,
                            "has another cluster id or another list of controllers; make them equal");
    if (listed_id >= 0 && state->id != listed_id)
        return wait_because(founding, i, "has node.id=%" PRId32 ", not %" PRId32, state->id, listed_id);
    if (state->past == NODE_MEMBER)
        return wait_because(
            founding, i,
            "has partitions or an old metadata log, but no controller runs; start the nodes that "
            "still have their logs, or see penstock cluster recover-quorum --help, or empty log.dirs for a "
            "new cluster");
    for (unsigned k = 0; k < i; k++) {
        if (founding->states[k].id == state->id)
            return wait_because(founding, i, "has node.id=%" PRId32 ", like another listed node", state->id);
        if (founding->states[k].past == NODE_PROMOTED && state->past == NODE_PROMOTED)
            return wait_because(founding, i,
                                "was promoted, like another node; a cluster can begin with only one");
    }
    return FOUNDING_FOUND;
}

/* A promoted node is the founder, or else the one with the lowest id. */
static enum founding_step judge_founder(struct founding *founding)
{
    const struct node_state *states = founding->states;
    unsigned founder = 0;

    for (unsigned i = 0; i < founding->controllers.count; i++) {
        if (has_past(founding, i, NODE_RECOVERED))
            return wait_because(founding, i, "has yet to found the new quorum; its log says why");
    }
    for (unsigned i = 0; i < founding->controllers.count; i++) {
        if (judge_listed_node(founding, i) == FOUNDING_WAIT)
            return FOUNDING_WAIT;
        if (states[i].past == NODE_PROMOTED ||
            (states[founder].past != NODE_PROMOTED && states[i].id < states[founder].id))
            founder = i;
    }
    return is_own_state(founding, founder) ? FOUNDING_FOUND
                                           : wait_because(founding, founder, "has yet to found the cluster");
}

/* ---- a new quorum in place of a lost one ---- */

static bool has_newer_metadata(const struct node_state *a, const struct node_state *b)
{
    return raft_log_is_behind(b->source, a->source) ||
           (!raft_log_is_behind(a->source, b->source) && a->id < b->id);
}

/* Returns FOUNDING_FOUND if the listed node is silent, or has given up its part in the old quorum. */
static enum founding_step judge_other_survivor(struct founding *founding, unsigned i)
{
    if (has_quorum_at(founding, i))
        return wait_because(
            founding, i,
            "runs a controller, so no new quorum is founded; stop all other nodes and then start them, or "
            "if their quorum works, delete %s/" NEW_QUORUM_DIR " and restart this node",
            founding->dir);
    if (founding->results[i] == QUERY_NODE && founding->states[i].quorum != founding->self.quorum)
        return wait_because(founding, i,
                            "has another cluster id or another list of controllers; make them equal");
    if (has_past(founding, i, NODE_RECOVERED))
        return has_newer_metadata(&founding->states[i], &founding->self)
                   ? FOUNDING_YIELD
                   : wait_because(founding, i, "has yet to give up its older metadata");
    return FOUNDING_FOUND;
}

/* Once a majority has given up its logs, the rest cannot elect a leader of the old quorum. */
static enum founding_step judge_recovery(struct founding *founding)
{
    unsigned count = founding->controllers.count, silent_count = 0, silent = 0;
    bool is_listed = false;

    for (unsigned i = 0; i < count; i++) {
        enum founding_step step =
            is_own_state(founding, i) ? FOUNDING_FOUND : judge_other_survivor(founding, i);

        if (step != FOUNDING_FOUND)
            return step;
        if (is_own_state(founding, i))
            is_listed = true;
        if (founding->results[i] == QUERY_SILENT) {
            silent = i;
            silent_count++;
        }
    }
    if (!is_listed)
        return wait_because(founding, silent, "is not this node, and neither is any other listed address");
    if (silent_count == 0 || founding->is_alone ||
        (2 * silent_count < count && clock_monotonic_us(&real_clock) >= founding->began_us + ABSENT_US))
        return FOUNDING_FOUND;
    return wait_because(founding, silent,
                        "does not respond; a new quorum waits 30 seconds for all controllers, and then for a "
                        "majority, unless recover-quorum has had --alone");
}

/* ---- deciding ---- */

static enum founding_step judge_responses(struct founding *founding)
{
    bool exists = false;

    for (unsigned i = 0; i < founding->controllers.count; i++) {
        /* joining would take the place of that node in the quorum */
        if (founding->controllers.at[i].id == founding->self.id && !is_own_state(founding, i))
            return wait_because(founding, i,
                                "is the address of node %" PRId32 ", but another process responds "
                                "there; give each node its own node.id",
                                founding->self.id);
        if (has_quorum_at(founding, i))
            exists = true;
    }
    if (founding->self.past == NODE_RECOVERED)
        return judge_recovery(founding);
    return exists ? FOUNDING_JOIN : judge_founder(founding);
}

/* The queries take time. If a second round finds the same directories, all were without a log at
 * one moment. */
static enum founding_step decide_founding(struct founding *founding)
{
    struct node_state first[CONTROLLERS_MAX];
    enum founding_step step;

    query_all_nodes(founding);
    step = judge_responses(founding);
    if (step != FOUNDING_FOUND)
        return step;
    memcpy(first, founding->states, sizeof first);
    query_all_nodes(founding);
    step = judge_responses(founding);
    for (unsigned i = 0; i < founding->controllers.count && step == FOUNDING_FOUND; i++) {
        if (founding->results[i] == QUERY_NODE &&
            !uuid_equal(&first[i].directory, &founding->states[i].directory))
            step = wait_because(founding, i, "has just been emptied");
    }
    return step;
}

/* A promoted node begins as the only voter: any other first leader would begin the log without
 * its metadata. */
static enum pst_status found_quorum(const struct founding *founding, struct controller_storage *storage)
{
    const char *listener = founding->listeners.bound.at[0].name;
    struct first_voter voters[CONTROLLERS_MAX] = {0};
    unsigned count = 0;
    struct buf snapshot;
    enum pst_status status;

    for (unsigned i = 0; i < founding->controllers.count; i++) {
        if (founding->self.past == NODE_NEW || is_own_state(founding, i))
            voters[count++] = (struct first_voter){founding->states[i].id, founding->states[i].directory,
                                                   &founding->controllers.at[i]};
    }
    buf_init(&snapshot, SNAPSHOT_BYTES_MAX);
    if (founding->self.past == NODE_RECOVERED) {
        status = new_quorum_found(storage, voters[0].address, listener);
    } else {
        status = format_voters(NULL, voters, count, listener, &snapshot);
        if (status == PST_OK)
            status = controller_storage_found(storage, buf_view(&snapshot));
    }
    if (status == PST_OK)
        LOG_INFO("controller.founded", "cluster=%s voters=%u", storage->meta.cluster_id, count);
    buf_free(&snapshot);
    return status;
}

static bool founding_is_stopped(int stop_fd, int pause_ms)
{
    return poll(&(struct pollfd){.fd = stop_fd, .events = POLLIN}, 1, pause_ms) > 0;
}

/* Returns FOUNDING_WAIT if the daemon stops. */
static enum founding_step await_founding_step(struct founding *founding, int stop_fd)
{
    int64_t log_at_us = founding->began_us + LOG_FIRST_US;
    char logged[sizeof founding->reason] = "";
    enum founding_step step;

    while ((step = decide_founding(founding)) == FOUNDING_WAIT) {
        int64_t now_us = clock_monotonic_us(&real_clock);

        if (now_us >= log_at_us || (logged[0] != '\0' && strcmp(logged, founding->reason) != 0)) {
            memcpy(logged, founding->reason, sizeof logged);
            LOG_WARN("controller.waits", "reason=\"%s\"", founding->reason);
            log_at_us = now_us + LOG_EVERY_US;
        }
        if (founding_is_stopped(stop_fd,
                                now_us < founding->began_us + FAST_US ? FAST_PAUSE_MS : SLOW_PAUSE_MS))
            break;
    }
    return step;
}

/* Returns PST_AGAIN if the node is now ready to join. */
static enum pst_status give_up_request(struct controller_storage *storage)
{
    enum pst_status status =
        controller_storage_renew(storage, LOGGER_INFO, "another node has newer metadata");

    if (status == PST_OK)
        status = new_quorum_cancel(storage->files, storage->dir);
    return status == PST_OK ? PST_AGAIN : status;
}

static enum pst_status found_or_join(struct founding *founding, struct controller_storage *storage,
                                     int listen_fd, int stop_fd)
{
    struct query_responder *responder = query_responder_start(listen_fd, &founding->self);
    enum founding_step step;
    enum pst_status status;

    if (responder == NULL)
        return PST_NOMEM;
    step = await_founding_step(founding, stop_fd);
    if (step == FOUNDING_FOUND)
        status = found_quorum(founding, storage);
    else if (step == FOUNDING_YIELD)
        status = give_up_request(storage);
    else
        status = step == FOUNDING_JOIN ? PST_OK : PST_CLOSED;
    if (step == FOUNDING_JOIN)
        LOG_INFO("controller.joins", "cluster=%s", storage->meta.cluster_id);
    if (step == FOUNDING_FOUND && status == PST_OK) {
        query_responder_set_past(responder, NODE_VOTER);
        (void)founding_is_stopped(stop_fd, LINGER_MS);
    }
    query_responder_stop(responder);
    return status;
}

static enum pst_status begin_founding(struct founding *founding, const struct controller_storage *storage,
                                      const struct broker_options *options)
{
    struct new_quorum_request request;
    struct buf ignored;
    enum pst_status status;

    buf_init(&ignored, 0); /* options_check has reported any error */
    status = options_controllers(options, &founding->controllers, &ignored);
    if (status == PST_OK)
        status = options_controller_listeners(options, &founding->listeners, &ignored);
    buf_free(&ignored);
    if (status != PST_OK)
        return status;
    founding->dir = storage->dir;
    founding->began_us = clock_monotonic_us(&real_clock);
    founding->self =
        (struct node_state){.quorum = quorum_checksum(storage->meta.cluster_id, &founding->controllers),
                            .id = storage->meta.node_id,
                            .directory = storage->meta.directory_id,
                            .past = storage->past};
    status = new_quorum_find(storage->dir, &request);
    if (status == PST_OK) {
        founding->self.past = NODE_RECOVERED;
        founding->self.source = request.source;
        founding->is_alone = request.is_alone;
    }
    return status == PST_NOT_FOUND ? PST_OK : status;
}

enum pst_status founding_await(struct controller_storage *storage, const struct broker_options *options,
                               int listen_fd, int stop_fd)
{
    struct founding *founding = calloc(1, sizeof *founding);
    enum pst_status status = founding == NULL ? PST_NOMEM : PST_AGAIN;

    while (status == PST_AGAIN) {
        status = begin_founding(founding, storage, options);
        if (status == PST_OK)
            status = found_or_join(founding, storage, listen_fd, stop_fd);
    }
    free(founding);
    return status;
}

/* Whether a node waits to found a new quorum, and no controller runs. */
static bool is_new_quorum_due(struct founding *founding, int timeout_ms)
{
    bool is_due = false;

    for (unsigned i = 0; i < founding->controllers.count; i++) {
        if (founding->controllers.at[i].id == founding->self.id)
            continue;
        founding->results[i] = query_node(&founding->controllers.at[i], timeout_ms, &founding->states[i]);
        if (has_quorum_at(founding, i))
            return false;
        if (has_past(founding, i, NODE_RECOVERED))
            is_due = true;
    }
    return is_due;
}

enum pst_status founding_yield(struct controller_storage *storage, const struct broker_options *options)
{
    struct founding *founding = calloc(1, sizeof *founding);
    enum pst_status status = founding == NULL ? PST_NOMEM : begin_founding(founding, storage, options);

    if (status == PST_OK && is_new_quorum_due(founding, QUICK_TIMEOUT_MS) &&
        is_new_quorum_due(founding, QUERY_TIMEOUT_MS))
        status = controller_storage_renew(storage, LOGGER_WARN, "another node founds a new quorum");
    free(founding);
    return status;
}
